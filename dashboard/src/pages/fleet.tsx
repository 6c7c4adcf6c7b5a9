// The fleet at a glance, worst first.

import { path, withQuery } from "../api/client";
import { useDocument } from "../api/document";
import type { FleetSummary, PageOfTargetRow, RepositoryDocument, TargetState } from "../api/documents";
import { act } from "../api/session";
import { Action, Actions, Pause, SuspensionNotice } from "../parts/actions";
import { toneOf } from "../parts/badge";
import { Confirmation } from "../parts/dialog";
import { Chip, filtered, Pager, Search } from "../parts/filters";
import { Icon } from "../parts/icon";
import { IncidentList } from "../parts/incidents";
import { Loaded, Notice } from "../parts/notice";
import { Card, Page } from "../parts/page";
import { TargetTable } from "../parts/targets";
import { count, OwnWords, sentence, Words } from "../parts/text";
import { parameter } from "../shell/router";

/** Rows of each list above the table: a storm must not push the fleet off the page. */
const SHOWN_MAX = 5;
/** Worst first. */
const TARGET_STATES: TargetState[] = ["failing", "blocked", "unreachable", "unknown", "progressing", "suspended", "healthy"];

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
    </Page>
  );
}

function Glance({ fleet }: { fleet: FleetSummary }) {
  const others = [...fleet.open, ...fleet.ended].slice(0, SHOWN_MAX);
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
          title="Needs a person"
          class="urgent"
          tools={fleet.needsPersonCount > SHOWN_MAX && <a href="/incidents?state=needsPerson">All {fleet.needsPersonCount}</a>}
        >
          <IncidentList rows={fleet.needsPerson.slice(0, SHOWN_MAX)} />
        </Card>
      )}
      {(others.length > 0 || fleet.needsPersonCount === 0) && (
        <Card
          title="Open and recent incidents"
          tools={<a href="/incidents">All incidents{fleet.openCount > 0 && ` (${fleet.openCount} open)`}</a>}
        >
          <IncidentList rows={others} empty="No incident so far. When a workload fails, its story appears here." />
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
      title={`Resume healing in ${name}?`}
      verb="Resume"
      send={() => act(path`/api/repositories/${name}/resume`)}
      onClose={close}
    >
      <p>regraft accepts the history of the branch as it is now, and repairs again.</p>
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
        <Notice tone="warn" action={<Action label="Resume healing">{thaw}</Action>}>
          <strong>Healing is frozen in repository {name}:</strong> <Words>{frozen}</Words>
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
        {state || "all targets"}
      </span>
    </a>
  );
  return (
    <nav class="counts" aria-label="Targets by state">
      {tile("", fleet.targets)}
      {TARGET_STATES.map((state) => tile(state, fleet.states[state] ?? 0))}
    </nav>
  );
}

/** It loads beside the overview, but appears only below it, so nothing jumps. */
function Targets({ isHidden }: { isHidden: boolean }) {
  const filters = { search: parameter("search"), state: parameter("state"), cluster: parameter("cluster") };
  const targets = useDocument<PageOfTargetRow>(withQuery("/api/targets", { ...filters, offset: parameter("offset") }));
  const empty =
    Object.values(filters).some(Boolean) || targets.document?.total
      ? "No target matches. Change the search, or remove a filter."
      : "regraft manages nothing yet. Commit an Application to `.regraft/` in your repository.";
  const tools = (
    <div class="tools">
      <Chip name="state" />
      <Chip name="cluster" />
      <Search label="Search applications and clusters" />
    </div>
  );
  return isHidden ? null : (
    <Card title="Applications by cluster" tools={tools}>
      <Loaded reading={targets}>
        {(page) => (
          <>
            <TargetTable of="fleet" rows={page.items} empty={empty} />
            <Pager page={page} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
