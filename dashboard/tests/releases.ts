import assert from "node:assert/strict";
import type { ClusterBacktest, PastRelease } from "../src/api/documents";
import { button, card, heading, link, scenario, sees, signIn } from "./browser";
import { inspect } from "./inspect";
import { ask } from "./stage";

const MINUTE_MS = 60_000;

scenario("a reverted version is listed as bad, and only an operator can clear it", async ({ page, context }) => {
  const row = page.getByRole("row", { name: "payments:crash-1.10.0" });
  await signIn(page, "viewer", "/bad-versions");
  await sees(row, "Not running");
  await link(row, /^incident payments-/).waitFor();
  assert.equal(await button(page, "Clear").count(), 0);

  // An open page would go on asking without its session.
  await page.goto("about:blank");
  await context.clearCookies();
  await signIn(page, "operator", "/bad-versions");
  await row.waitFor();
  await inspect(page, "bad-versions");
  await page.getByRole("searchbox").fill("crash");
  await card(page, "1 bad version").waitFor();
  await button(row, "Clear").click();
  await page.getByLabel("Reason").fill("the database was down");
  await button(page.getByRole("dialog"), "Clear").click();
  await sees(page, "No bad version matches");
  assert(!(await ask({ regraft: ["bad-versions"] })).includes("crash-1.10.0"));
  await link(page, "Audit").click();
  await sees(page.getByRole("row", { name: "token/ada" }), "the database was down");
});

scenario("a viewer runs a backtest, and its result outlasts a visit to another page", async ({ page, expectFailed }) => {
  expectFailed(/status of 404.*\/api\/backtest/);
  await signIn(page, "viewer", "/backtest?application=paymnts");
  await page.getByLabel("Period").selectOption("Last 24 hours");
  await button(page, "Run backtest").click();
  await sees(page.getByRole("alert"), "paymnts");

  await page.getByRole("textbox", { name: "Application" }).fill("");
  await button(page, "Run backtest").click();
  await link(page, "Members").click();
  await heading(page, "Members");
  await link(page, "Backtest").click();
  await sees(page, "Finished 2 of 2 clusters.");
  await sees(page, "No result for us-east");
  await sees(page.getByRole("row", { name: "crash-1.10.0" }), "regraft reverted it");
  await page.getByText("What the backtest could not see").click();
  await inspect(page, "backtest");
});

scenario("a backtest can be stopped, and one that is cut off does not pass for complete", async ({ page }) => {
  await signIn(page, "viewer", "/backtest");
  await page.route("**/api/backtest?*", () => {});
  await button(page, "Run backtest").click();
  await page.getByRole("progressbar").waitFor();
  const aborted = page.waitForEvent("requestfailed", (request) => request.url().includes("/api/backtest"));
  await button(page, "Stop").click();
  await aborted;
  await sees(page, "You stopped the backtest");

  // The tests' Prometheus has no failed requests in its past.
  const result: ClusterBacktest = {
    cluster: "eu-west",
    releases: 12,
    findings: [pastRelease("cart", "page", null), pastRelease("payments", "revert", 36)],
    unseen: [],
    unseenReleases: [],
    error: null,
  };
  const body = `event: started\ndata: {"clusters":["eu-west","us-east"]}\n\n:\n\nevent: cluster\ndata: ${JSON.stringify(result)}\n\n`;
  await page.route("**/api/backtest?*", (route) => route.fulfill({ contentType: "text/event-stream", body }));
  await button(page, "Run backtest").click();
  await sees(page.getByRole("alert"), "ended before the backtest had finished");
  await sees(page, "cover only 1 of 2 clusters");
  await sees(card(page, "Result"), "1, saving 36 min");
  assert.match(await page.getByRole("row").nth(1).innerText(), /payments.*Reverted.*after 4m.*A user reverted it.*after 40m/s);
  await inspect(page, "backtest-cut-off");
  await page.unrouteAll({ behavior: "ignoreErrors" });
});

function pastRelease(application: string, action: "revert" | "page", minutesSaved: number | null): PastRelease {
  const at = Date.now() - 600 * MINUTE_MS;
  const commit = { revision: "a".repeat(40), author: "", subject: `release ${application}`, at };
  return {
    application,
    commit,
    summary: `${application} 1.4.1 → 1.4.2`,
    regraft: { action, at: at + 4 * MINUTE_MS, impact: "35% of requests fail", reason: "the failure began with the new pods" },
    people: "reverted",
    peopleCommit: { ...commit, at: at + 40 * MINUTE_MS },
    minutesSaved,
  };
}
