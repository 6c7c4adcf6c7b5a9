// The fleet at a glance, worst first.

import { path, withQuery } from "../../api/client";
import { useDocument } from "../../api/document";
import type { FleetSummary, Grid as GridDocument, PageOfTargetRow, RepositoryDocument } from "../../api/documents";
import { act } from "../../api/session";
import { Action, Actions, Pause, SuspensionNotice } from "../../parts/actions";
import { toneOf } from "../../parts/badge";
import { Confirmation } from "../../parts/dialog";
import { Chip, Choice, filtered, Pager, Search } from "../../parts/filters";
import { Icon } from "../../parts/icon";
import { IncidentList } from "../../parts/incidents";
import { Loaded, Notice } from "../../parts/notice";
import { Card, Page } from "../../parts/page";
import { TARGET_STATES, TargetTable } from "../../parts/targets";
import { count, OwnWords, sentence, Words } from "../../parts/text";
import { parameter } from "../../shell/router";
import { Grid } from "./grid";

/** Rows of each list above the table: a storm must not push the fleet off the page. */
const SHOWN_MAX = 5;
/** Applications on a page of the grid. */
const GRID_ROWS = 25;
const VIEWS: [string, string][] = [
  ["", "Grid"],
  ["list", "List"],
];

export function FleetPage() {
  const overview = useDocument<FleetSummary>("/api/overview");
  const fleet = overview.document;
  const isSuspended = fleet?.suspensions.some((it) => it.subject === "all") ?? false;
  return (
    <Page
      title="Fleet"
      below={fleet && `${count(fleet.applications, "application")} in ${count(fleet.clusters, "cluster")}`}
      actions={
        fleet && (
          <Actions>
            <Pause isSuspended={isSuspended} />
          </Actions>
        )
      }
    >
      <Loaded reading={overview}>{(fleet) => <Glance fleet={fleet} />}</Loaded>
      <Targets isHidden={!fleet} />
      {fleet && (
        <Card title="Recent incidents" tools={<a href="/incidents">All incidents</a>}>
          <IncidentList rows={fleet.ended.slice(0, SHOWN_MAX)} empty="No incident has ended yet." />
        </Card>
      )}
    </Page>
  );
}

function Glance({ fleet }: { fleet: FleetSummary }) {
  const wideFirst = fleet.suspensions.toSorted((a, b) => Number(b.subject === "all") - Number(a.subject === "all"));
  return (
    <>
      {fleet.repositories.map((it) => (
        <RepositoryTrouble key={it.name} repository={it} />
      ))}
      {wideFirst.slice(0, SHOWN_MAX).map((it) => (
        <SuspensionNotice key={JSON.stringify(it.subject)} suspension={it} />
      ))}
      {fleet.needsPersonCount > 0 && (
        <Card
          title="Needs attention"
          class="urgent"
          tools={fleet.needsPersonCount > SHOWN_MAX && <a href="/incidents?state=needsPerson">All {fleet.needsPersonCount}</a>}
        >
          <IncidentList rows={fleet.needsPerson.slice(0, SHOWN_MAX)} />
        </Card>
      )}
      {fleet.open.length > 0 && (
        <Card title="Open incidents" tools={<a href="/incidents?state=open">All open incidents ({fleet.openCount})</a>}>
          <IncidentList rows={fleet.open.slice(0, SHOWN_MAX)} />
        </Card>
      )}
      <Counts fleet={fleet} />
    </>
  );
}

function RepositoryTrouble({ repository }: { repository: RepositoryDocument }) {
  const { name, frozen, message, problem } = repository;
  const thaw = (close: () => void) => (
    <Confirmation
      title={`Resume repairs in ${name}?`}
      verb="Resume"
      send={() => act(path`/api/repositories/${name}/resume`)}
      onClose={close}
    >
      <p>regraft accepts the history of the branch as it is now, and starts repairing again.</p>
    </Confirmation>
  );
  return (
    <>
      {message && (
        <Notice tone="bad">
          <strong>Repository {name}:</strong> <Words>{message}</Words> <OwnWords>{sentence(problem?.action ?? "")}</OwnWords>
        </Notice>
      )}
      {frozen && (
        <Notice tone="warn" action={<Action label="Resume repairs">{thaw}</Action>}>
          <strong>Repairs are paused in repository {name}:</strong> <Words>{frozen}</Words>
        </Notice>
      )}
    </>
  );
}

function Counts({ fleet }: { fleet: FleetSummary }) {
  const tile = (state: string, number: number) => (
    <a
      key={state}
      href={filtered("state", state)}
      class={state && number > 0 ? toneOf(state) : "none"}
      aria-current={parameter("state") === state ? "true" : undefined}
    >
      <strong>{number.toLocaleString("en")}</strong>{" "}
      <span>
        {state && <Icon name={toneOf(state)} />}
        {state || "in total"}
      </span>
    </a>
  );
  return (
    <nav class="counts" aria-label="Applications in each cluster, by state">
      {tile("", fleet.targets)}
      {TARGET_STATES.map((state) => tile(state, fleet.states[state] ?? 0))}
    </nav>
  );
}

/** It loads at the same time as the overview, but appears only below it, so nothing jumps. */
function Targets({ isHidden }: { isHidden: boolean }) {
  const tools = (
    <div class="tools">
      <Chip name="state" />
      <Chip name="cluster" />
      <Choice name="view" label="View" options={VIEWS} />
      <Search label="Search applications and clusters" />
    </div>
  );
  const table = parameter("view") === "list" ? <TargetList /> : <TargetGrid />;
  return (
    <div hidden={isHidden}>
      <Card title="Applications by cluster" tools={!isHidden && tools}>
        {table}
      </Card>
    </div>
  );
}

function TargetGrid() {
  const query = { ...filters(), offset: parameter("offset"), clusterOffset: parameter("clusterOffset"), limit: GRID_ROWS };
  const reading = useDocument<GridDocument>(withQuery("/api/grid", query));
  return <Loaded reading={reading}>{(grid) => <Grid grid={grid} empty={emptyText(grid.rows.total)} />}</Loaded>;
}

function TargetList() {
  const reading = useDocument<PageOfTargetRow>(withQuery("/api/targets", { ...filters(), offset: parameter("offset") }));
  return (
    <Loaded reading={reading}>
      {(page) => (
        <>
          <TargetTable of="fleet" rows={page.items} empty={emptyText(page.total)} />
          <Pager page={page} />
        </>
      )}
    </Loaded>
  );
}

function filters() {
  return { search: parameter("search"), state: parameter("state"), cluster: parameter("cluster") };
}

function emptyText(total: number): string {
  return Object.values(filters()).some(Boolean) || total > 0
    ? "No application matches. Change the search, or remove a filter."
    : "regraft manages no application yet. Commit an Application to `.regraft/` in your repository.";
}
