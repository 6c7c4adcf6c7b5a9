// How well regraft heals, by action and by service.

import { withQuery } from "../api/client";
import { useDocument } from "../api/document";
import type { ScoreReport, ScoreRow, Sheet } from "../api/documents";
import { Chip } from "../parts/filters";
import { Loaded } from "../parts/notice";
import { Card, Facts, Page } from "../parts/page";
import { type Column, Table } from "../parts/table";
import { count, Words } from "../parts/text";
import { span } from "../parts/time";
import { parameter } from "../shell/router";

const FIGURES: Column<ScoreRow>[] = [
  { title: "Reach", kind: "value", cell: (it) => (it.reach === "none" ? null : it.reach) },
  { title: "Incidents", kind: "value", cell: (it) => it.incidents },
  { title: "Right", kind: "value", cell: (it) => it.right },
  { title: "False", kind: "value", cell: (it) => it.falseActions },
  { title: "Unknown", kind: "value", cell: (it) => it.unknown },
  { title: "Precision", kind: "value", cell: (it) => it.precision },
  { title: "MTTR", kind: "value", cell: (it) => (it.mttrMs === null ? null : span(it.mttrMs)) },
];
const BY_ACTION: Column<ScoreRow>[] = [{ title: "Action", kind: "name", cell: (it) => it.action }, ...FIGURES];
const BY_SERVICE: Column<ScoreRow>[] = [
  {
    title: "Service",
    kind: "name",
    cell: ({ application, service }) => <a href={withQuery("/incidents", { application })}>{`${application}/${service}`}</a>,
  },
  { title: "Action", kind: "value", cell: (it) => it.action },
  ...FIGURES,
];

export function ScorePage() {
  const reading = useDocument<ScoreReport>(withQuery("/api/score", { application: parameter("application") }));
  return (
    <Page
      title="Score"
      below={reading.document && <Words>{reading.document.period}</Words>}
      actions={<Chip name="application" />}
    >
      <Loaded reading={reading}>
        {({ score }) => (
          <>
            <Figures title="Real incidents" sheet={score.real} />
            {score.drills.total.incidents > 0 && <Figures title="Drills" sheet={score.drills} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Figures({ title, sheet: { total, actions, services } }: { title: string; sheet: Sheet }) {
  const table = (by: string, columns: Column<ScoreRow>[], rows: ScoreRow[]) => (
    <Card title={`${title} by ${by}`}>
      <Table
        label={`${title} by ${by}`}
        columns={columns}
        rows={rows}
        id={(it) => [it.application, it.service, it.action, it.reach].join()}
        empty="No incident has ended yet. In the mode observe, regraft also scores what it would have done."
      />
    </Card>
  );
  return (
    <>
      <Card title={title} class="strip">
        <Facts
          of={{
            Ended: count(total.incidents, "incident"),
            Recovered: String(total.recovered),
            "Mean time to recovery": total.mttrMs !== null && span(total.mttrMs),
            Precision: total.precision !== null && String(total.precision),
            "False actions": String(total.falseActions),
          }}
        />
      </Card>
      {table("action", BY_ACTION, actions)}
      {services.length > 0 && table("service", BY_SERVICE, services)}
    </>
  );
}
