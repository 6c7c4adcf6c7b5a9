import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import type { IncidentDetail } from "../src/api/documents";
import { button, card, confirm, editAnswers, hasFocus, heading, link, scenario, sees, signIn } from "./browser";
import { inspect } from "./inspect";
import { ask, incidentOf, release } from "./stage";

/** It has no space and no quote, so it also fits into the name of an image. */
const MARKUP = "<img/src=x/onerror=alert(1)>";
const DAY_MS = 86_400_000;

scenario("incidents appear on the open page, and take neither its focus nor its search", async ({ page }) => {
  await signIn(page, "operator");
  await ask("verified");
  await sees(card(page, "Recent incidents"), "No incident has ended yet");
  const search = page.getByRole("searchbox");
  await search.fill("eu-west");
  const appeared = page.evaluate(whenLinked, "/incidents/storefront");

  await release("storefront", "4.12.0", "nopull-4.13.0", "storefront: release 4.13.0");
  const appearedAt = await appeared;
  const { id, openedAt } = await incidentOf("storefront");
  console.log(`from the opening of an incident to its line on the page: ${appearedAt - Date.parse(openedAt)} ms`);
  await sees(page.getByRole("log"), `New incident ${id}`);
  await link(page, /^regraft rolled back storefront/).waitFor();
  await release("payments", "1.9.4", "crash-1.10.0", "payments: retry declined cards");
  await link(card(page, "Needs attention"), "regraft proposes to roll back payments").waitFor();
  await link(page, "regraft rolled back storefront, and verified it").waitFor();
  await hasFocus(search);
  assert.equal(await search.inputValue(), "eu-west");

  await search.fill("");
  await search.blur();
  await sees(page.getByRole("row").nth(1), "payments");
  for (const cell of [
    /^payments in eu-west: crash-1\.10\.0 Failing$/,
    /^payments in us-east: crash-1\.10\.0 Failing$/,
    /^storefront in eu-west: 4\.12\.0 Healthy$/,
    /^cart in us-east: 3\.0\.1 Healthy$/,
  ]) {
    await link(page, cell).waitFor();
  }
  assert.equal(await link(page, /^storefront in us-east/).count(), 0);
  await inspect(page, "fleet");
  await link(page, /^payments in us-east/).click();
  await sees(card(page, "Objects in us-east").getByRole("row").nth(3), "payments:crash-1.10.0");
  await sees(page.locator(".below"), "Failing");
  await inspect(page, "application-failing");
  await link(page, "Clusters").click();
  await sees(page.getByRole("row", { name: "us-east" }), "1 failing");
});

scenario("one click tells a new user why storefront was rolled back, by whom, and how to forbid it", async ({ page }) => {
  await signIn(page, "operator");
  await link(page, /rolled back storefront/).click();
  await hasFocus(page.getByRole("heading", { level: 1 }));
  const summary = card(page, "Summary");
  await sees(summary, /pods of storefront were unable to pull their image in eu-west.*release 4\.13\.0.*by Dana Developer/);
  await sees(summary, /regraft \(member \d\) decided by itself/);
  await sees(summary, /stops regraft from making this repair again/);
  const box = await summary.boundingBox();
  assert(box && box.y + box.height < 900, "the answers need no scrolling");

  const boxes = page.getByRole("figure", { name: "Path of the failure" }).locator(".node > strong");
  assert.deepEqual(await boxes.allInnerTexts(), ["storefront/shop", "storefront/storefront", "storefront: release 4.13.0"]);

  await sees(card(page, "Repair").locator(".file"), /^apps\/storefront\/deployment\.yaml\s$/);
  await sees(card(page, "Suspect commit"), "dana.developer@example.com");
  await sees(card(page, "Repair").locator(".removed"), "storefront:nopull-4.13.0");
  await sees(card(page, "Repair").locator(".added"), "storefront:4.12.0");
  await sees(card(page, "Why regraft believes this"), /\d+% confidence$/);
  await sees(card(page, "Evidence"), /pull.* image/);
  await page.getByText("Guards that passed").click();
  await sees(page.getByRole("row", { name: "Storm" }), "Passed");
  await page.getByText("Guards that passed").click();
  await sees(card(page, "Timeline"), "Verified");
  await page
    .getByRole("img", { name: /^Requests from .* Suspect \w+ \w+: .* Failure began: .* Repair committed: .* Verified: / })
    .waitFor();
  await inspect(page, "incident");

  await button(page, "Veto").click();
  await sees(page.getByRole("dialog"), "a veto keeps the commit");
  await inspect(page, "dialog-veto");
  await page.keyboard.press("Escape");
  await hasFocus(button(page, "Veto"));
});

scenario("a viewer sees why the buttons are off, and they do nothing", async ({ page }) => {
  await signIn(page, "viewer", `/incidents/${(await incidentOf("payments")).id}`);
  await sees(page, "These buttons need the operator role");
  for (const name of ["Approve", "Veto", "Suspend"]) {
    assert(await button(page, name).isDisabled(), name);
    await button(page, name).click({ force: true });
    assert.equal(await page.getByRole("dialog").count(), 0, name);
  }
});

scenario("a story shows alerts and built objects, and no plot without metrics", async ({ page }) => {
  const { id } = await incidentOf("payments");
  const since = Date.now() - DAY_MS;
  const edit = await editStory(page, id);
  edit((incident) => {
    const { story } = incident;
    Object.assign(story, { endedAt: since + 60_000, seen: story.seen.map((it) => ({ ...it, since })) });
    Object.assign(story.repair ?? {}, { rendered: ["Deployment.apps shop/web", "  .spec.replicas", "  - 3", "  + 12"] });
    Object.assign(story.suspects[0] ?? {}, {
      link: { url: "https://git.example.com/pulls/412", pullRequest: 412, title: "Retry" },
    });
    story.account.doubts = [MARKUP];
    story.account.figures = [{ name: "Failed requests to payments in eu-west", before: "0.4%", after: "35%" }];
    incident.alerts = {
      alertmanagers: [{ name: "main", problem: null }],
      alerts: [
        {
          alertmanager: "main",
          workload: null,
          name: "PaymentsFail",
          severity: "critical",
          summary: MARKUP,
          since,
          cluster: "eu-west",
          silenced: false,
        },
      ],
      silences: [
        {
          alertmanager: "main",
          id: "1",
          author: "ada",
          comment: "migration",
          until: since + 2 * DAY_MS,
          matchers: 'namespace="payments"',
        },
      ],
      hold: "ada silenced payments in eu-west",
    };
  });
  await signIn(page, "viewer", `/incidents/${id}`);

  await sees(page.getByRole("figure", { name: "Rendered difference" }).locator(".added"), "+ 12");
  await sees(card(page, "Current alerts and silences"), MARKUP);
  await sees(card(page, "Why regraft believes this"), MARKUP);
  await page.getByRole("row", { name: /^Failed requests .*0\.4%.*35%$/ }).waitFor();
  assert.equal(await link(page, /^Pull request #412/).getAttribute("href"), "https://git.example.com/pulls/412");
  assert.equal(await link(card(page, "Summary"), /^#412/).getAttribute("href"), "https://git.example.com/pulls/412");
  assert.equal(await page.locator(".plot").count(), 0);
  await inspect(page, "incident-viewer");
  await page.unrouteAll({ behavior: "wait" });
});

scenario("nobody approves a diff that the page has not shown", async ({ page, expectFailed }) => {
  const { id } = await incidentOf("payments");
  const edit = await editStory(page, id);
  edit(({ story }) => story.repair && Object.assign(story.repair, { diff: "" }));
  await signIn(page, "operator", `/incidents/${id}`);
  await sees(page, "You can approve once the member has read the diff");
  assert(await button(page, "Approve").isDisabled());

  edit(({ story }) => story.repair && Object.assign(story.repair, { diff: "+older\u202e\n", diffHash: "0".repeat(64) }));
  await ask({ regraft: ["sync", "cart"] });
  await button(page, "Approve").click();
  const dialog = page.getByRole("dialog");
  await sees(dialog, "+older⟨U+202E⟩");
  expectFailed(/status of 409.*approve$/);
  await button(dialog, "Approve").click();
  await dialog.locator(".notice.bad").waitFor();

  edit((incident) => Object.assign(incident, { pullRequest: { url: "javascript:alert(1)", number: 7 } }));
  await ask({ regraft: ["sync", "cart"] });
  await sees(dialog, "The proposal has changed");
  await sees(dialog, "+older");
  assert(await button(dialog, "Approve").isDisabled());
  await button(dialog, "Show the new diff").click();
  await sees(dialog, "payments:crash-1.10.0");
  assert(await button(dialog, "Approve").isEnabled());
  await button(dialog, "Cancel").click();
  await sees(page, "Review pull request #7");
  assert.equal(await link(page, /pull request/).count(), 0);
  assert.equal((await incidentOf("payments")).approval, null);

  edit((incident) => Object.assign(incident, { pullRequest: { url: "https://git.example.com/pulls/7", number: 7 } }));
  await page.reload();
  assert.equal(await link(page, /pull request #7/).getAttribute("href"), "https://git.example.com/pulls/7");
  await page.unrouteAll({ behavior: "wait" });
});

scenario("an operator approves a proposal, and the story goes on by itself", async ({ page }) => {
  await signIn(page, "operator", `/incidents/${(await incidentOf("payments")).id}`);
  await sees(card(page, "Repair"), "payments:crash-1.10.0");
  const boxes = page.getByRole("figure", { name: "Path of the failure" }).locator(".node > strong");
  const path = ["storefront/shop", "storefront/storefront", "payments/payments", "payments: retry declined cards"];
  assert.deepEqual(await boxes.allInnerTexts(), path);
  await inspect(page, "incident-proposal");
  await button(page, "Approve").click();
  await inspect(page, "dialog-approve");
  await button(page.getByRole("dialog"), "Approve").click();
  await heading(page, /^regraft rolled back payments/);
  await sees(card(page, "Summary"), "token/ada approved it");
  assert.equal(await button(page, "Approve").count(), 0);
  assert.equal((await incidentOf("payments")).approval?.actor, "token/ada");
});

scenario("markup in a commit, in a pod's message and in a veto stays text", async ({ page }) => {
  await signIn(page, "operator");
  await release("catalog", "2.7.3", `nopull-${MARKUP}`, `catalog: ${MARKUP} ${"long".repeat(30)}`);
  await link(page, "regraft proposes to roll back catalog").click();
  for (const name of ["Summary", "Suspect commit", "Repair", "Evidence"]) {
    await sees(card(page, name), MARKUP);
  }
  await button(page, "Veto").click();
  await button(page.getByRole("dialog"), "Veto").click();
  await page.getByLabel("Reason").and(page.locator(":invalid:focus")).waitFor();
  await button(page, "Cancel").click();

  await confirm(page, "Veto", `on purpose ${MARKUP} \u202e \`reboot\``);
  await heading(page, /^Someone vetoed the repair of catalog; catalog is still failing/);
  await sees(page, "Still failing");
  assert.equal(await page.locator("code", { hasText: "reboot" }).count(), 0);
  assert(!(await page.locator("main").innerText()).includes("\u202e"));
  await sees(card(page, "Timeline"), `on purpose ${MARKUP}`);
  assert.equal((await incidentOf("catalog")).outcome?.kind, "Vetoed");
  assert.equal(await page.locator("main img").count(), 0);
  await inspect(page, "incident-vetoed");
  await link(page, "Audit").click();
  await sees(page.getByRole("row", { name: "token/ada" }), `on purpose ${MARKUP}`);
  assert.equal(await page.locator("main img").count(), 0);
});

/** Runs in the page. Gives the time at which a link to this path appears. */
function whenLinked(path: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const look = () => document.querySelector(`.incidents a[href^="${path}"]`) && resolve(Date.now());
    new MutationObserver(look).observe(document.body, { childList: true, subtree: true });
    setTimeout(() => reject(new Error(`no link to ${path} appeared`)), 60_000);
  });
}

/** Changes the member's answers on their way. A test cannot wait for a slow Git, a new plan or the next day. */
async function editStory(page: Page, id: string): Promise<(edit: (incident: IncidentDetail) => unknown) => void> {
  let current: (incident: IncidentDetail) => unknown;
  await editAnswers(page, `**/api/incidents/${id}`, (incident: IncidentDetail) => current(incident));
  return (edit) => {
    current = edit;
  };
}
