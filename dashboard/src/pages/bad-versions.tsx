// The image and chart versions that have failed anywhere in the fleet.

import { path, withQuery } from "../api/client";
import { useDocument } from "../api/document";
import type { BadVersionRow, PageOfBadVersionRow } from "../api/documents";
import { act } from "../api/session";
import { Action, MayAct } from "../parts/actions";
import { Badge } from "../parts/badge";
import { Confirmation } from "../parts/dialog";
import { Pager, Search } from "../parts/filters";
import { Loaded } from "../parts/notice";
import { Card, Page } from "../parts/page";
import { type Column, Table } from "../parts/table";
import { ApplicationLink, count, sentence, Words } from "../parts/text";
import { Age } from "../parts/time";
import { parameter } from "../shell/router";

const COLUMNS: Column<BadVersionRow>[] = [
  { title: "Version", kind: "name", cell: (row) => <Version row={row} /> },
  { title: "Status", cell: (row) => <Status row={row} /> },
  { title: "Running in", kind: "value", cell: (row) => (row.runningCount > 0 ? <RunningIn row={row} /> : null) },
  { title: "Marked", kind: "value", cell: ({ mark }) => <Age at={mark.at} /> },
  { title: "How it failed", kind: "text", cell: (row) => <Failure row={row} /> },
];
const CLEAR: Column<BadVersionRow> = { title: "Action", cell: (row) => (row.mayClear ? <Clear name={row.name} /> : null) };

export function BadVersionsPage() {
  const search = parameter("search");
  const reading = useDocument<PageOfBadVersionRow>(withQuery("/api/bad-versions", { search, offset: parameter("offset") }));
  const empty = search
    ? "No bad version matches. Change the search."
    : "No version is marked as bad. When a rollback ends a failure, regraft marks the version that it removed.";
  return (
    <Page title="Bad versions" below="Images and charts that failed and were reverted. regraft warns you if one comes back.">
      <Card
        title={reading.document ? count(reading.document.total, "bad version") : "Bad versions"}
        tools={<Search label="Search versions" />}
      >
        <Loaded reading={reading}>
          {(page) => (
            <>
              <Table
                label="Bad versions"
                columns={page.items.some((row) => row.mayClear) ? [...COLUMNS, CLEAR] : COLUMNS}
                rows={page.items}
                id={({ name, mark }) => `${mark.version.artifact} ${name}`}
                empty={empty}
              />
              <Pager page={page} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function Version({ row: { name, mark } }: { row: BadVersionRow }) {
  const end = name.lastIndexOf("/");
  return (
    <>
      {name.slice(end + 1)}
      <small>{mark.version.artifact === "chart" ? "Helm chart" : name.slice(0, Math.max(end, 0))}</small>
    </>
  );
}

function Status({ row: { mark, runningCount } }: { row: BadVersionRow }) {
  if (mark.isWeakened) {
    return <Badge tone="idle">Ran well since</Badge>;
  }
  return runningCount > 0 ? <Badge tone="bad">Still running</Badge> : <Badge tone="good">Not running</Badge>;
}

function RunningIn({ row: { runningIn, runningCount } }: { row: BadVersionRow }) {
  return (
    <>
      {runningIn.map(({ application, cluster }) => (
        <div key={`${application}/${cluster}`}>
          <ApplicationLink name={application} cluster={cluster} /> in {cluster}
        </div>
      ))}
      {runningCount > runningIn.length && `and ${runningCount - runningIn.length} more`}
    </>
  );
}

function Failure({ row: { mark } }: { row: BadVersionRow }) {
  const { symptom, origin } = mark;
  return (
    <>
      <Words>{sentence(symptom)}</Words>{" "}
      {origin ? (
        <>
          See <a href={path`/incidents/${origin.incident}`}>incident {origin.incident}</a> in {origin.cluster}.
        </>
      ) : (
        "It failed in an application that you cannot see."
      )}
    </>
  );
}

function Clear({ name }: { name: string }) {
  return (
    <MayAct.Provider value={true}>
      <Action label="Clear">
        {(close) => (
          <Confirmation
            title={`Clear ${name}?`}
            verb="Clear"
            asks="Reason"
            isDangerous
            send={(reason) => act("/api/bad-versions/clear", { version: name, reason })}
            onClose={close}
          >
            <p>
              regraft stops warning about this version and stops blocking it, for every team. Clear it only if the version did not
              cause the failure. The audit log records your name and your reason.
            </p>
          </Confirmation>
        )}
      </Action>
    </MayAct.Provider>
  );
}
