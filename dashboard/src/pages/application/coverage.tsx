// What regraft would notice of an application in each cluster, and what it could do.

import type { TargetRow } from "../../api/documents";
import { type Column, Table } from "../../parts/table";
import { OwnWords } from "../../parts/text";

const COLUMNS: Column<TargetRow>[] = [
  { title: "Cluster", kind: "name", cell: (row) => row.cluster },
  { title: "Detects", kind: "value", cell: (row) => row.coverage?.notices.join(", ") || `nothing: ${whyBlind(row)}` },
  { title: "Reverts", kind: "value", cell: (row) => row.coverage?.reverts },
  { title: "Scaling, limits, restarts", kind: "value", cell: (row) => row.coverage?.adjusts },
  { title: "Next step", kind: "text", cell: (row) => <OwnWords>{row.coverage?.next ?? ""}</OwnWords> },
];

function whyBlind({ sync, health, workloads }: TargetRow): string {
  const isSeen = sync !== "Unknown" && sync !== "Unreachable" && health !== "Unknown";
  return isSeen && workloads === 0 ? "it has no pods" : "regraft cannot see it in this cluster";
}

export function CoverageTable({ rows }: { rows: TargetRow[] }) {
  const reported = rows.filter((row) => row.coverage);
  return (
    <Table
      label="Coverage"
      columns={COLUMNS}
      rows={reported}
      id={(row) => row.cluster}
      empty="No member has reported on this application yet."
    />
  );
}
