import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import type { IncidentDetail, MetricDocument, PointDocument, ServiceDetail, TreeDocument } from "../src/api/documents";
import { percent } from "../src/parts/units";
import { button, card, editAnswers, link, scenario, sees, signIn } from "./browser";
import { inspect } from "./inspect";
import { ask, incidentOf, release } from "./stage";

scenario("an application shows its failing pod before any Service, and folds what is healthy", async ({ page }) => {
  await editAnswers(page, "**/api/applications/catalog/tree?*", ({ nodes }: TreeDocument) => {
    const service = nodes.find(({ kind }) => kind === "Service") ?? assert.fail("catalog has a Service");
    nodes.unshift(...Array.from({ length: 15 }, (_, index) => ({ ...service, name: `healthy-${index}` })));
    nodes.unshift({ ...service, name: "no-endpoints", health: "Degraded" });
  });
  await signIn(page, "viewer", "/applications/catalog");
  const objects = card(page, "Objects in eu-west");
  await sees(objects, /^\d+ other objects are healthy/);
  const kinds = () => objects.locator("[data-title=Kind]").allInnerTexts();
  assert.deepEqual(await kinds(), ["Deployment", "ReplicaSet", "Pod", "Service"]);
  await button(objects, "Show all").click();
  await sees(objects, "healthy-14");
  assert.deepEqual((await kinds()).slice(0, 3), ["Deployment", "ReplicaSet", "Pod"]);
  await page.unrouteAll({ behavior: "wait" });
});

scenario("a crowded path stays small, and no edge crosses a box", async ({ page }) => {
  const { id } = await incidentOf("catalog");
  // The tests' services fail no requests.
  await editAnswers(page, `**/api/incidents/${id}`, ({ path, situation }: IncidentDetail) => {
    Object.assign(situation.impact[0] ?? {}, { failedShare: 0.35, requests: "35% of its requests fail." });
    const route = (kind: string, name: string, to: string) => ({ route: { group: "", kind, namespace: "edge", name }, to });
    Object.assign(path ?? assert.fail("the incident has a path"), {
      routes: [route("Ingress", "shop", "storefront/storefront"), route("HTTPRoute", "partners", "catalog/catalog")],
      calls: [
        { from: "storefront/storefront", to: "catalog/catalog", isFailing: true },
        ...["cart", "search", "feed"].map((name) => ({ from: `${name}/${name}`, to: "catalog/catalog", isFailing: false })),
        { from: "catalog/catalog", to: "catalog/postgres", isFailing: true },
        { from: "catalog/catalog", to: "storefront/storefront", isFailing: true },
      ],
    });
  });
  await signIn(page, "viewer", `/incidents/${id}`);
  const graph = page.getByRole("figure", { name: "Path of the failure" });
  await sees(graph, "and 3 more");
  assert.deepEqual(
    await graph
      .locator(".node > strong")
      .allInnerTexts()
      .then((names) => names.map((name) => name.slice(0, 21))),
    ["edge/shop", "storefront/storefront", "edge/partners", "catalog/catalog", "catalog: <img/src=x/o", "catalog/postgres"],
  );
  assert.equal(await graph.locator(".reached").count(), 3, "only a box with an incoming edge has an arrow");
  await assertApart(page, ".path svg", ".node");
  await inspect(page, "incident-graph");
  await page.unrouteAll({ behavior: "wait" });
});

scenario("errors are plotted in percent, and no label touches a plot or another label", async ({ page }) => {
  assert.deepEqual([0, 0.0004, 0.004, 0.3505, 0.999, 1].map(percent), ["0%", "<0.1%", "0.4%", "35%", "99%", "100%"]);
  await editAnswers(page, "**/api/services/storefront/storefront*", ({ service }: ServiceDetail) => {
    const metrics = service?.metrics.filter(({ name }) => name !== "errors") ?? [];
    const requests = metrics.find(({ name }) => name === "requests") ?? assert.fail("storefront has requests");
    const failed = (points: PointDocument[] = []) =>
      points.map(({ at, value }) => ({ at, value: value && value * 0.35, usual: null }));
    const { value, course, samples } = requests;
    const errors: MetricDocument = {
      name: "errors",
      value: value * 0.35,
      usual: null,
      course: failed(course),
      samples: failed(samples),
    };
    Object.assign(service ?? {}, { metrics: [requests, errors] });
  });
  await signIn(page, "viewer", `/incidents/${(await incidentOf("storefront")).id}`);
  await page.getByRole("img", { name: /^Errors from .*: 35%\. / }).waitFor();
  await sees(page.getByRole("figure", { name: "Errors" }), "35%");
  await sees(page.getByRole("figure", { name: "Errors" }), "recent average");
  await sees(page.getByRole("list", { name: "Marks in the plots" }), "Repair committed");
  await page.locator(".pins .pin").first().waitFor();
  await assertApart(page, ".pins .pin, .marks li", "canvas, .pins .pin");
  await page.unrouteAll({ behavior: "wait" });
});

scenario("a release that fails requests shows its errors rise and fall", async ({ page }) => {
  await signIn(page, "viewer");
  // storefront calls catalog, so regraft could blame catalog's open failure for the errors.
  await release("catalog", "nopull-<img/src=x/onerror=alert(1)>", "2.7.3", "catalog: go back to 2.7.3");
  await link(page, /^catalog in eu-west: 2\.7\.3 Healthy$/).waitFor();
  await ask("verified");
  const template = "  template:\n    metadata:\n";
  // The pods are simulated, so an annotation makes 7 of each pod's 20 requests a second fail.
  const failing = `${template}      annotations: { testbed.regraft.dev/errors: "7" }\n`;
  const subject = "storefront: cache the product pages";
  const commit = await ask({ commit: { file: "apps/storefront/deployment.yaml", from: template, to: failing, subject } });
  await page
    .getByRole("listitem")
    .filter({ hasText: commit.slice(0, 8) })
    .getByRole("link")
    .click();
  await sees(page.locator(".below"), "Verified");
  // The rate rises and falls over a few samples, so its peak is anywhere up to about 35%.
  await page.getByRole("img", { name: /^Errors from .*: 0% to [1-4]\d%\. / }).waitFor();
  await inspect(page, "incident-errors");
});

/** No element of the first kind overlaps another element of the second kind, on a phone or on a wide screen. */
async function assertApart(page: Page, first: string, second: string): Promise<void> {
  for (const width of [390, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    const overlaps = await page.evaluate(findOverlaps, [first, second]);
    assert.deepEqual(overlaps, [], `at ${width} px`);
  }
}

/** Runs in the page. */
async function findOverlaps(selectors: string[]): Promise<string[]> {
  for (let frame = 0; frame < 5; frame++) {
    await new Promise(requestAnimationFrame);
  }
  const [first = [], second = []] = selectors.map((selector) => [...document.querySelectorAll(selector)]);
  if (first.length === 0 || second.length === 0) {
    return ["nothing to compare"];
  }
  const overlap = (one: Element, other: Element) => {
    const [a, b] = [one.getBoundingClientRect(), other.getBoundingClientRect()];
    return a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom && b.top + 1 < a.bottom;
  };
  return first.flatMap((one) =>
    second.filter((other) => other !== one && overlap(one, other)).map((other) => `${one.outerHTML} ${other.outerHTML}`),
  );
}
