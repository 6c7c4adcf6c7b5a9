import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Page } from "playwright-core";
import { button, card, heading, link, scenario, sees } from "./browser";
import { inspect } from "./inspect";
import { ask } from "./stage";

const LOADS = 5;
const TARGETS = 10_000;
/** Between two looks at how many targets the member has reported. */
const PAUSE_MS = 20_000;
/** The reports come in bursts, because the member waits before it tries a cluster again. */
const MAX_LOOKS_WITHOUT_PROGRESS = 8;

scenario(
  "a visitor on loopback pages and searches 10,000 targets, and signs in by a link",
  async ({ page, context, expectFailed }) => {
    // The member reaches none of these clusters.
    expectFailed(/status of 409.*\/(tree|events)\?/);
    // The shop's members would disturb the measurement.
    await ask({ kill: 1 });
    await ask({ kill: 2 });
    const { url } = JSON.parse(await ask("crowd"));
    await context.addInitScript(markFirstRow);
    await openWhenAllAreReported(page, new URL(url).origin);
    await sees(page, "1–25 of 100");
    assert.equal(await page.getByRole("row").count(), 26);
    await sees(page.getByRole("row").nth(1), "Unreachable in 100 of 100 clusters");
    await sees(page, "Sign in as an operator");
    assert(await button(page, "Suspend all").isDisabled());
    await inspect(page, "fleet-10000");

    const times: number[] = [];
    while (times.length < LOADS) {
      await page.reload();
      await page.locator("tbody tr").first().waitFor();
      times.push(await page.evaluate(() => Math.round(performance.getEntriesByName("first row")[0]?.startTime ?? Number.NaN)));
    }
    console.log(`from the navigation to the first page of 10,000 targets: ${times.join(", ")} ms`);

    await button(page, "Next clusters").click();
    await sees(page, "7–12 of 100 clusters");
    await link(page, /^app-00 in edge-06:/).waitFor();
    await button(page, "Next").click();
    await link(page, /^app-25 in edge-00:/).waitFor();
    await page.getByRole("searchbox").fill("edge-97");
    await link(page, /^app-00 in edge-97:/).waitFor();
    assert.equal(await page.getByRole("columnheader").count(), 3);

    await page.getByRole("searchbox").fill("");
    await page.getByRole("combobox", { name: "View" }).selectOption("List");
    await sees(page, "1–50 of 10,000");
    await button(page, "Next").click();
    await sees(page, "51–100 of 10,000");
    await page.getByRole("searchbox").fill("app-42");
    await sees(page, "1–50 of 100");
    await page.getByRole("searchbox").fill("app-42 edge-07");
    await page.getByRole("row").nth(2).waitFor({ state: "detached" });
    await link(page, "app-42").click();
    await sees(card(page, "Clusters"), "1–10 of 100");
    await card(page, "Objects in edge-07").waitFor();
    await page.getByRole("combobox", { name: "Cluster" }).selectOption("edge-99");
    await card(page, "Objects in edge-99").waitFor();

    // The first link may have expired.
    await page.goto(JSON.parse(await ask("crowd")).url);
    await heading(page, "Fleet");
    assert(await button(page, "Suspend all").isEnabled());
  },
  "crowd",
);

/**
 * How fast the member reports depends on the other tests, so this fails only if it makes no progress.
 * The page is closed between two looks, because an open page makes the member list all targets again and again.
 */
async function openWhenAllAreReported(page: Page, origin: string): Promise<void> {
  let [reported, looksWithoutProgress] = [0, 0];
  while (reported < TARGETS) {
    await page.goto("about:blank");
    await sleep(PAUSE_MS);
    await page.goto(origin);
    const count = Number((await link(page, /^[\d,]+ unreachable$/).innerText()).replace(/\D/g, ""));
    looksWithoutProgress = count > reported ? 0 : looksWithoutProgress + 1;
    assert(looksWithoutProgress < MAX_LOOKS_WITHOUT_PROGRESS, `the member has stopped at ${count} of ${TARGETS} targets`);
    reported = Math.max(reported, count);
  }
}

/** Runs in the page. */
function markFirstRow(): void {
  const observer = new MutationObserver(() => {
    if (document.querySelector("tbody tr")) {
      performance.mark("first row");
      observer.disconnect();
    }
  });
  observer.observe(document, { childList: true, subtree: true });
}
