// What users notice: the first thing that a person on call needs.

import { useState } from "preact/hooks";
import { path, withQuery } from "../../api/client";
import { useDocument } from "../../api/document";
import type { Call, ImpactRow, IncidentDetail, MetricDocument, ObjectKey, ServiceDetail, Story } from "../../api/documents";
import type { Mark } from "../../parts/chart";
import { Card } from "../../parts/page";
import { setPeriod, usePeriod } from "../../parts/period";
import { Legend, Plot, STEP_MS, within } from "../../parts/plot";
import { type Column, Table } from "../../parts/table";
import { short } from "../../parts/text";
import { Age, Clock, now } from "../../parts/time";
import { keyOf } from "../application/inspector";
import { Graph } from "./graph";

/** The plots show half of the incident's time before and after it, and at least this much. */
const MARGIN_MIN_MS = 30_000;
const PLOTS_MAX = 2;

interface Place {
  application: string;
  cluster: string;
  workload: ObjectKey;
  since: number | null;
}

const COLUMNS: Column<ImpactRow>[] = [
  { title: "Workload", kind: "name", cell: ({ workload }) => `${workload.namespace}/${workload.name}` },
  { title: "Cluster", cell: ({ cluster }) => cluster },
  { title: "Requests", kind: "text", cell: ({ requests }) => <strong>{requests}</strong> },
  {
    title: "Pods that serve",
    kind: "value",
    cell: ({ pods }) => (pods ? <strong>{`${pods.ready} (${pods.wanted} wanted)`}</strong> : null),
  },
  {
    title: "Since",
    kind: "value",
    cell: ({ since }) => (
      <>
        <Clock at={since} />, <Age at={since} />
      </>
    ),
  },
  {
    title: "Look at",
    cell: ({ application, cluster, workload }) => {
      const page = (query: object) => withQuery(path`/applications/${application}`, { cluster, ...query });
      return (
        <span class="links">
          <a href={page({})}>Pods</a>
          <a href={page({ object: keyOf(workload), tab: "logs" })}>Logs</a>
          <a href={page({ object: keyOf(workload), tab: "events" })}>Events</a>
        </span>
      );
    },
  },
];

export function Impact({ incident: { story, situation } }: { incident: IncidentDetail }) {
  const { impact = [], calls = [] } = situation;
  const seen = story.seen.map((observation) => ({ ...observation, application: story.application }));
  const places = new Map<string, Place>(
    [...seen, ...impact].map((place) => [`${place.workload.name} in ${place.cluster}`, place]),
  );
  const [plotted, setPlotted] = useState("");
  const name = places.has(plotted) ? plotted : ([...places.keys()][0] ?? "");
  const place = places.get(name);
  const choice = places.size > 1 && (
    <label class="choice">
      Plots of
      <select value={name} onChange={(event) => setPlotted(event.currentTarget.value)}>
        {[...places.keys()].map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </label>
  );
  const isUrgent = story.severity === "critical" || story.unresolved === "failing";
  return place ? (
    <Card title="Impact" tools={choice} class={isUrgent ? "urgent" : ""}>
      <Table
        label="Impact"
        columns={COLUMNS}
        rows={impact}
        id={({ cluster, workload }) => `${cluster}/${keyOf(workload)}`}
        empty={story.endedAt ? "The incident is over, and regraft measured no harm to requests." : "Users notice nothing so far."}
      />
      <Plots key={name} story={story} place={place} />
      {calls.some(({ isFailing }: Call) => isFailing) && <Graph calls={calls} origins={impact} />}
    </Card>
  ) : null;
}

/** Without metrics for the time of the incident, it shows nothing. */
function Plots({ story, place }: { story: Story; place: Place }) {
  const page = withQuery(path`/services/${place.application}/${place.workload.name}`, { cluster: place.cluster });
  const detail = useDocument<ServiceDetail>(`/api${page}`, "beats").document;
  const zoomed = usePeriod();
  const at = now();
  const [began, end] = [place.since || story.openedAt || at, story.endedAt || at];
  const suspect = story.suspects[0];
  const arrival = detail?.deployments.find(({ revision }) => revision === suspect?.revision);
  const moments: [number | null | undefined, string][] = [
    [arrival?.at ?? suspect?.at, `Suspect ${short(suspect?.revision ?? "")}`],
    [began, "Fault began"],
    [story.repair?.committedAt, "Repair committed"],
    [story.endedAt, story.outcome ?? "Ended"],
  ];
  const marks = moments.flatMap(([at, label]): Mark[] => (at ? [{ at, label }] : []));
  const start = Math.min(began, arrival?.at ?? began);
  const margin = Math.max((end - start) / 2, MARGIN_MIN_MS);
  const period = zoomed.since ? zoomed : { since: start - margin, until: Math.min(end + margin, at) };
  // A point covers the step after it, and the step before the fault still shows how it began.
  const covers = ({ course = [] }: MetricDocument) =>
    course.some((point) => point.value !== null && point.at + 2 * STEP_MS >= began && point.at <= end);
  // A single point shows no course.
  const hasLine = ({ course = [], samples = [] }: MetricDocument) =>
    course.length + samples.length > 1 && course.some(({ value }) => value);
  const metrics = mostTelling(detail?.service?.metrics.filter(covers).filter(hasLine) ?? [], story.class);
  return metrics.length === 0 ? null : (
    <>
      <div class="plots">
        {metrics.map((metric) => (
          <Plot key={metric.name} metric={metric} course={within(metric, period, marks, at)} />
        ))}
      </div>
      <div class="note">
        <Legend hasForecast={false} />
        <span class="links">
          {zoomed.since && (
            <button type="button" onClick={() => setPeriod("", "")}>
              Zoom out
            </button>
          )}
          <a href={page}>All metrics of this service</a>
        </span>
      </div>
    </>
  );
}

/** The metric that names the fault comes first; the others keep the member's order. */
function mostTelling(metrics: MetricDocument[], fault: string): MetricDocument[] {
  const word = /Leak|Memory|OOM/i.test(fault) ? "memory" : (/error|latency/i.exec(fault)?.[0].toLowerCase() ?? "requests");
  const rank = (metric: MetricDocument) => Number(!metric.name.startsWith(word));
  return metrics.toSorted((a, b) => rank(a) - rank(b)).slice(0, PLOTS_MAX);
}
