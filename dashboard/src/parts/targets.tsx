import { path } from "../api/client";
import type { TargetRow, TargetState } from "../api/documents";
import { hereWith } from "../shell/router";
import { State } from "./badge";
import { type Column, Table } from "./table";
import { ApplicationLink, Revision, Words } from "./text";
import { Age } from "./time";

/** Worst first. */
export const TARGET_STATES: TargetState[] = [
  "failing",
  "blocked",
  "unreachable",
  "unknown",
  "progressing",
  "suspended",
  "healthy",
];

const STANDING: Column<TargetRow>[] = [
  { title: "State", cell: (target) => <State word={target.state} /> },
  { title: "Sync", cell: (it) => <State word={it.sync} /> },
  { title: "Revision", kind: "value", cell: (it) => it.revision && <Revision id={it.revision} repository={it.repository} /> },
];

const DEPLOYER: Column<TargetRow> = { title: "Deployer", cell: (it) => it.deployer?.tool ?? "regraft" };

const MESSAGE: Column<TargetRow> = { title: "Message", kind: "text", cell: (target) => <TargetMessage of={target} /> };

const COLUMNS: Record<"fleet" | "application", Column<TargetRow>[]> = {
  fleet: [
    { title: "Application", kind: "name", cell: (it) => <ApplicationLink name={it.name} cluster={it.cluster} /> },
    { title: "Cluster", cell: (it) => it.cluster },
    DEPLOYER,
    ...STANDING,
    { title: "Mode", kind: "value", cell: (it) => it.mode },
    MESSAGE,
  ],
  application: [
    { title: "Cluster", kind: "name", cell: (it) => <a href={hereWith({ cluster: it.cluster })}>{it.cluster}</a> },
    ...STANDING,
    {
      title: "Last verified",
      kind: "value",
      cell: (it) =>
        it.verified && (
          <>
            <Revision id={it.verified} />
            {it.verifiedBy === "readyPods" && " (by readiness only)"}
          </>
        ),
    },
    { title: "Since", kind: "value", cell: (it) => <Age at={it.stateSince} /> },
    MESSAGE,
  ],
};

export function TargetTable({ of, rows, empty }: { of: keyof typeof COLUMNS; rows: TargetRow[]; empty: string }) {
  const columns = COLUMNS[of].filter((column) => column !== DEPLOYER || rows.some((row) => row.deployer));
  return <Table label="Targets" columns={columns} rows={rows} id={(it) => `${it.name}/${it.cluster}`} empty={empty} />;
}

export function TargetMessage({ of: target }: { of: TargetRow }) {
  const incident = target.incident ?? target.unresolvedIncident;
  const note = target.suspended || target.configuration;
  return (
    <>
      {incident && <a href={path`/incidents/${incident}`}>Incident {incident}</a>}
      <p>
        <Words>{target.stateMessage}</Words>
      </p>
      {note && !target.stateMessage.includes(note) && (
        <p>
          <Words>{note}</Words>
        </p>
      )}
    </>
  );
}
