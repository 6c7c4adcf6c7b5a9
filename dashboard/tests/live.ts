import assert from "node:assert/strict";
import type { BrowserContext, Page } from "playwright-core";
import { button, heading, link, scenario, sees, signIn } from "./browser";
import { inspect } from "./inspect";
import { ask, stage } from "./stage";

/** More than a browser has connections to one host. */
const TABS = 7;

scenario("all tabs share one stream, and another tab takes it over", async ({ page, context }) => {
  const streams = streamsOf(context);
  await signIn(page, "viewer", "/audit");
  await sees(page.getByRole("banner"), "Live");
  const others: Page[] = [];
  while (others.length < TABS - 1) {
    const other = await context.newPage();
    await other.goto(`${stage.members[0]}/incidents`);
    await sees(other.getByRole("banner"), "Live");
    others.push(other);
  }
  assert.equal(streams.length, 1);

  const takenOver = context.waitForEvent("request", (it) => it.url().endsWith("/api/stream"));
  await page.close();
  await takenOver;
  const last = others.at(-1) ?? assert.fail();
  await link(last, "Audit").click();
  await last.getByRole("row").nth(30).scrollIntoViewIfNeeded();
  await ask({ regraft: ["suspend", "cart", "--reason", "seen in every tab"] });
  await sees(last, "seen in every tab");
  assert(await last.evaluate(() => scrollY > 0), "an update leaves the page scrolled");
  assert.equal(streams.length, 2);
});

scenario("without Web Locks a tab has its own stream, and closes it while it is hidden", async ({ page, context }) => {
  await context.addInitScript(() => Reflect.deleteProperty(Navigator.prototype, "locks"));
  const streams = streamsOf(context);
  await signIn(page, "viewer");
  await sees(page, "seen in every tab");
  await sees(page.getByRole("banner"), "Live");
  // No tab of a headless browser is ever hidden.
  const setHidden = (value: boolean) => {
    Object.defineProperty(document, "hidden", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  };
  const closed = page.waitForEvent("requestfailed", (it) => it.url().endsWith("/api/stream"));
  await page.evaluate(setHidden, true);
  await closed;
  await ask({ regraft: ["resume", "cart"] });
  const opened = page.waitForRequest("**/api/stream");
  await page.evaluate(setHidden, false);
  await opened;
  await page.getByText("seen in every tab").first().waitFor({ state: "detached" });
  assert.equal(streams.length, 2);
});

scenario("the page tells of a member without a majority and of a killed one, and recovers by itself", async (visit) => {
  const { page } = visit;
  visit.expectFailed(/net::ERR_|status of (401|503)/);
  await signIn(page, "operator");
  await link(page, "cart").waitFor();
  await ask({ kill: 2 });
  await ask({ kill: 3 });
  await sees(page.getByRole("alert"), "Member 1 cannot reach a majority");
  // The member cannot know whether its last reports still hold.
  await link(page, /^cart in us-east: .* Unknown$/).waitFor();
  await link(page, "0 healthy").waitFor();

  await ask({ kill: 1 });
  await sees(page.getByRole("alert"), "The connection to the member is lost");
  await link(page, "cart").waitFor();
  await inspect(page, "lost");
  await button(page, "Suspend all").click();
  await page.getByLabel("Reason").fill("nobody hears it");
  await page.keyboard.press("Enter");
  await sees(page.getByRole("dialog"), "The member does not answer");
  await button(page, "Cancel").click();
  await link(page, "Members").click();
  await sees(page.getByRole("main"), "This page retries automatically");

  await ask({ restart: 1 });
  await ask({ restart: 2 });
  await sees(page.getByRole("banner"), "Live");
  await heading(page, "Members");
  await page.getByRole("row", { name: "this one" }).waitFor();
  assert.equal(await page.locator(".notice").count(), 0);
});

function streamsOf(context: BrowserContext): string[] {
  const streams: string[] = [];
  context.on("request", (it) => it.url().endsWith("/api/stream") && streams.push(it.url()));
  return streams;
}
