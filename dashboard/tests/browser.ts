// Chromium, and what every test expects of every page: no error, no violation of the CSP, no request to another origin.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { test } from "node:test";
import { type Browser, type BrowserContext, chromium, type Locator, type Page } from "playwright-core";
import { stage } from "./stage";

/** Until a page shows what a test waits for. It includes a whole repair on a busy machine. */
const WAIT_MS = 60_000;
const FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  // This replaces Playwright's list. The popups of the address bar cost a renderer for each window.
  "--disable-features=HttpsUpgrades,MediaRouter,OptimizationHints,PaintHolding,Translate,WebUIOmniboxPopup,WebUIOmniboxAimPopup",
];

let browser: Browser | undefined;

export interface Visit {
  context: BrowserContext;
  page: Page;
  /** Chromium logs each failed request as an error. A test names those that it causes. */
  expectFailed: (request: RegExp) => void;
}

/** A test with a browser profile of its own. A run plays the tests of one group. */
export function scenario(name: string, body: (visit: Visit) => Promise<void>, group: typeof stage.group = "shop"): void {
  if (group !== stage.group) {
    return;
  }
  void test(name, async () => {
    browser ??= await chromium.launch({ executablePath: executable(), args: FLAGS });
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
    context.setDefaultTimeout(WAIT_MS);
    const complaints = watch(context);
    const expected = [/status of 401.*\/api\/session$/];
    const page = await context.newPage();
    try {
      await body({ context, page, expectFailed: (request) => expected.push(request) });
      const isExpected = (text: string) => text.startsWith("Failed to load resource") && expected.some((it) => it.test(text));
      assert.deepEqual(
        complaints.filter((it) => !isExpected(it)),
        [],
      );
    } catch (error) {
      const shown = page.isClosed() ? "" : await page.locator("body").innerText();
      console.log(`${page.url()} shows:\n${shown}\n${complaints.join("\n")}`);
      throw error;
    } finally {
      await context.close();
    }
  });
}

export async function closeBrowser(): Promise<void> {
  await browser?.close();
}

/** Chromium reports a violation of the CSP as an error in the console. */
function watch(context: BrowserContext): string[] {
  const complaints: string[] = [];
  context.on("console", (it) => it.type() === "error" && complaints.push(`${it.text()} at ${it.location().url}`));
  context.on("weberror", (it) => complaints.push(`uncaught: ${it.error().stack}`));
  context.on("dialog", (it) => {
    complaints.push(`a script opened a dialog: ${it.message()}`);
    void it.dismiss();
  });
  context.on("request", (it) => {
    if (!it.isNavigationRequest() && new URL(it.url()).origin !== new URL(it.frame().url()).origin) {
      complaints.push(`a request to another origin: ${it.url()}`);
    }
  });
  return complaints;
}

function executable(): string {
  const onPath = (process.env.PATH ?? "").split(delimiter).map((folder) => join(folder, "chromium"));
  const found = process.env.REGRAFT_CHROMIUM ?? onPath.find(existsSync);
  assert(found, "chromium is not on the PATH: run `cargo xtask bootstrap`, or set REGRAFT_CHROMIUM");
  return found;
}

/** Opens a page, and signs in on the way as a person does. */
export async function signIn(page: Page, role: "operator" | "viewer", path = "/", member = stage.members[0]): Promise<void> {
  await page.goto(member + path);
  await page.getByLabel("Token").fill(stage.tokens[role]);
  await button(page, "Sign in with the token").click();
  await page.getByRole("navigation", { name: "Pages" }).waitFor();
}

export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole("button", { name, exact: true });
}

export function link(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole("link", { name, exact: true });
}

export function card(page: Page, name: string | RegExp): Locator {
  return page.getByRole("region", { name, exact: true });
}

export function heading(page: Page, name: string | RegExp): Promise<void> {
  return page.getByRole("heading", { level: 1, name, exact: true }).waitFor();
}

/** Waits until a text is visible. */
export function sees(within: Page | Locator, text: string | RegExp): Promise<void> {
  return within.getByText(text).filter({ visible: true }).first().waitFor();
}

/** Clicks a button of the page, and confirms its dialog. */
export async function confirm(page: Page, name: string, reason?: string): Promise<void> {
  await button(page, name).click();
  const dialog = page.getByRole("dialog");
  if (reason) {
    await dialog.getByLabel("Reason").fill(reason);
  }
  await dialog.locator("[type=submit]").click();
  await dialog.waitFor({ state: "detached" });
}

/** Shows all rows of a card, whether or not some are healthy and folded. */
export async function unfold(within: Locator): Promise<void> {
  const showAll = button(within, "Show all");
  await showAll.or(within.getByRole("table")).first().waitFor();
  if (await showAll.count()) {
    await showAll.click();
  }
}

/** Changes the member's answers on their way, for what the tests' fleet cannot show. */
export async function editAnswers<T>(page: Page, url: string, edit: (document: T) => unknown): Promise<void> {
  await page.route(url, async (route) => {
    const response = await route.fetch();
    const json = await response.json();
    if (response.ok()) {
      edit(json);
    }
    await route.fulfill({ status: response.status(), json });
  });
}

export function hasFocus(element: Locator): Promise<void> {
  return element.and(element.page().locator(":focus")).waitFor();
}
