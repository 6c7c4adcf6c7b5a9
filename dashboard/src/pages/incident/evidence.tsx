// What regraft saw, and the commits that it blames.

import { useState } from "preact/hooks";
import { path, withQuery } from "../../api/client";
import { useDocument } from "../../api/document";
import type { CommitDocument, MetricDocument, Observation, ServiceDetail, Story } from "../../api/documents";
import type { Mark } from "../../parts/chart";
import { Empty, Loaded } from "../../parts/notice";
import { Card } from "../../parts/page";
import { Legend, Plot, STEP_MS, withGaps } from "../../parts/plot";
import { Revision, sentence } from "../../parts/text";
import { Age, Clock, now } from "../../parts/time";

/** Observations shown at first: the same fault in 500 clusters reads the same 500 times. */
const OBSERVATIONS_MAX = 3;
/** The plots show this much before the fault, and after the end. */
const [BEFORE_MS, AFTER_MS] = [2 * 3_600_000, 30 * 60_000];
const PLOTS_MAX = 4;

export function Suspects({ commits }: { commits: CommitDocument[] }) {
  return commits.length === 0 ? null : (
    <Card title={commits.length === 1 ? "The suspect commit" : "The suspect commits"}>
      <ul class="items">
        {commits.map((it) => (
          <li key={it.revision}>
            <Revision id={it.revision} /> <strong>{it.subject}</strong>
            <p>
              {it.author ? (
                <>
                  {it.author} committed it <Age at={it.at} />
                </>
              ) : (
                "The member cannot read this commit from Git now."
              )}
            </p>
          </li>
        ))}
      </ul>
    </Card>
  );
}

export function Evidence({ story }: { story: Story }) {
  const [showsAll, setShowsAll] = useState(false);
  const [plotted, setPlotted] = useState("");
  const places = new Map(story.seen.map((it) => [`${it.workload.name} in ${it.cluster}`, it]));
  const place = places.has(plotted) ? plotted : ([...places.keys()][0] ?? "");
  const chosen = places.get(place);
  const more = story.seen.length > OBSERVATIONS_MAX && (
    <button type="button" onClick={() => setShowsAll(!showsAll)}>
      {showsAll ? "Show fewer" : `Show all ${story.seen.length}`}
    </button>
  );
  const choice = places.size > 1 && (
    <label class="choice">
      Workload
      <select value={place} onChange={(event) => setPlotted(event.currentTarget.value)}>
        {[...places.keys()].map((it) => (
          <option key={it}>{it}</option>
        ))}
      </select>
    </label>
  );
  return chosen ? (
    <>
      <Card title="What regraft saw" tools={more}>
        <ul class="items">
          {story.seen.slice(0, showsAll ? undefined : OBSERVATIONS_MAX).map((it) => (
            <Seen observation={it} />
          ))}
        </ul>
      </Card>
      <Card title={`Metrics of ${place}`} tools={choice}>
        <Plots key={place} story={story} seen={chosen} />
      </Card>
    </>
  ) : null;
}

function Seen({ observation: { workload, cluster, since, evidence, class: fault } }: { observation: Observation }) {
  return (
    <li>
      <strong>{fault}</strong> of {workload.kind} {workload.namespace}/{workload.name} in {cluster}, since <Clock at={since} />
      <ul class="evidence">
        {evidence.map((line) => (
          <li>{line}</li>
        ))}
      </ul>
    </li>
  );
}

function Plots({ story, seen }: { story: Story; seen: Observation }) {
  const page = withQuery(path`/services/${story.application}/${seen.workload.name}`, { cluster: seen.cluster });
  const reading = useDocument<ServiceDetail>(`/api${page}`, "beats");
  const at = now();
  const [opened, end] = [story.openedAt ?? at, story.endedAt || at];
  const began = seen.since || opened;
  const moments: [number | null | undefined, string][] = [
    [began, "Fault began"],
    [story.repair?.committedAt, "Repair committed"],
    [story.endedAt, story.outcome ?? "Ended"],
  ];
  const course = (metric: MetricDocument) => {
    const points = withGaps(metric.course).filter((it) => it.at >= began - BEFORE_MS && it.at <= end + AFTER_MS);
    const marks = moments.flatMap(([at, label]): Mark[] => (at && at >= (points[0]?.at ?? 0) ? [{ at, label }] : []));
    return { points, marks, now: at };
  };
  // A point covers the step after it, and the step before the fault still shows how it began.
  const covers = ({ course = [] }: MetricDocument) =>
    course.some((it) => it.value !== null && it.at + 2 * STEP_MS >= began && it.at <= end);
  return (
    <Loaded reading={reading}>
      {({ service, message }) => {
        const metrics = mostTelling(service?.metrics.filter(covers) ?? [], seen.class);
        if (metrics.length === 0) {
          const why = service?.metrics.length ? "regraft keeps the last twelve hours" : (message ?? service?.message ?? "");
          return <Empty>{`There are no metrics for the time of this incident. ${sentence(why)}`}</Empty>;
        }
        return (
          <>
            <div class="plots">
              {metrics.map((it) => (
                <Plot key={it.name} metric={it} course={course(it)} />
              ))}
            </div>
            <div class="note">
              <Legend hasForecast={end + AFTER_MS > at} />
              <a href={page}>All metrics of this service</a>
            </div>
          </>
        );
      }}
    </Loaded>
  );
}

/** The metric that names the fault comes first; the others keep the member's order. */
function mostTelling(metrics: MetricDocument[], fault: string): MetricDocument[] {
  const word = /Leak|Memory|OOM/i.test(fault) ? "memory" : (/error|latency/i.exec(fault)?.[0].toLowerCase() ?? "requests");
  const rank = (metric: MetricDocument) => Number(!metric.name.startsWith(word));
  return metrics.toSorted((a, b) => rank(a) - rank(b)).slice(0, PLOTS_MAX);
}
