// An application in one cluster.

import { useEffect, useRef, useState } from "preact/hooks";
import { type Answer, get, path, withQuery } from "../../api/client";
import { useDocument } from "../../api/document";
import type { DiffDocument, ServiceDocument, ServicesDocument } from "../../api/documents";
import { State } from "../../parts/badge";
import { Diff } from "../../parts/diff";
import { withErrorRate } from "../../parts/errors";
import { ClusterChoice } from "../../parts/filters";
import { FoldedTable } from "../../parts/folded";
import { Empty, Failure, Loaded } from "../../parts/notice";
import { Card } from "../../parts/page";
import type { Column } from "../../parts/table";
import { count, sentence, Words } from "../../parts/text";
import { Clock, now } from "../../parts/time";
import { isAverage, unitOf } from "../../parts/units";
import { Events, type Place } from "./inspector";
import { Tree } from "./tree";

/** The states of a service that need a look, worst first. */
const ABNORMAL: ServiceDocument["state"][] = ["Unusual", "Suspicious"];

export function InCluster({ clusters, ...place }: Place & { clusters: string[] }) {
  const { cluster } = place;
  const [start, shown] = [useRef<HTMLDivElement>(null), useRef(cluster)];
  // A person can choose the cluster in a table far above.
  useEffect(() => {
    if (shown.current !== cluster) {
      shown.current = cluster;
      start.current?.scrollIntoView({ block: "nearest" });
    }
  }, [cluster]);
  return (
    <>
      <div ref={start}>
        <Card title={`Objects in ${cluster}`} tools={<ClusterChoice clusters={clusters} chosen={cluster} />}>
          <Tree key={cluster} place={place} />
        </Card>
      </div>
      <ServiceCard key={`services/${cluster}`} {...place} />
      <Card title={`Events in ${cluster}`}>
        <Events key={cluster} place={place} />
      </Card>
    </>
  );
}

function ServiceCard({ name, cluster }: Place) {
  const reading = useDocument<ServicesDocument>(withQuery(path`/api/applications/${name}/services`, { cluster }), "beats");
  const link = ({ workload }: ServiceDocument) => (
    <a href={withQuery(path`/services/${name}/${workload.name}`, { cluster })}>
      {name}/{workload.name}
    </a>
  );
  const columns: Column<ServiceDocument>[] = [
    { title: "Service", kind: "name", cell: link },
    { title: "Metrics", cell: (it) => <State word={it.state} /> },
    { title: "Replicas", kind: "value", cell: (it) => it.replicas },
    ...["requests", "errorRate", "latency", "memory"].map(metricColumn),
    { title: "Message", kind: "text", cell: (it) => <Words>{it.message}</Words> },
  ];
  const services = reading.document?.services ?? [];
  const abnormal = ABNORMAL.flatMap((state) => services.filter((service) => service.state === state));
  const others = services.filter((service) => !abnormal.includes(service));
  const unjudged = others.filter((service) => service.state !== "Usual").length;
  const rest = [
    others.length > unjudged && `Metrics are normal for ${count(others.length - unjudged, "service")}.`,
    unjudged > 0 && `regraft has too few metrics to judge ${count(unjudged, "service")}.`,
  ];
  return (
    <Card title={`Services in ${cluster}`}>
      <Loaded reading={reading}>
        {({ message }) => (
          <FoldedTable
            label="Services"
            columns={columns}
            rows={[...abnormal, ...others]}
            problems={abnormal}
            restTone={unjudged > 0 ? "idle" : "good"}
            rest={() => rest.filter(Boolean).join(" ")}
            id={({ workload }) => [workload.kind, workload.namespace, workload.name].join("/")}
            empty={sentence(message ?? "the application has no workloads, so there are no metrics")}
          />
        )}
      </Loaded>
    </Card>
  );
}

function metricColumn(metric: string): Column<ServiceDocument> {
  const { title, format } = unitOf(metric);
  const cell = (service: ServiceDocument) => {
    const found = withErrorRate(service.metrics).find((it) => it.name === metric);
    return found ? format(found.value) : null;
  };
  return { title: isAverage(metric) ? `${title} (average)` : title, kind: "value", cell };
}

/** A comparison costs dry runs in the cluster, so it waits for a click. */
export function DriftCard({ name, cluster }: Place) {
  const [compared, setCompared] = useState<{ at: number; answer: Answer<DiffDocument> }>();
  const [isComparing, setComparing] = useState(false);
  const compare = async () => {
    if (!isComparing) {
      setComparing(true);
      const answer = await get<DiffDocument>(withQuery(path`/api/applications/${name}/drift`, { cluster }));
      setCompared({ at: now(), answer });
      setComparing(false);
    }
  };
  const drift = compared?.answer.document;
  return (
    <Card
      title={`Drift in ${cluster}`}
      tools={
        <button type="button" aria-disabled={isComparing} onClick={compare}>
          {isComparing ? "Comparing…" : "Compare with Git"}
        </button>
      }
    >
      {!compared && <Empty>Compare the cluster with Git to see what a sync would change. The comparison changes nothing.</Empty>}
      {compared?.answer.problem && <Failure problem={compared.answer.problem} />}
      <div role="status">
        {drift && (
          <p class="lead">
            <State word={drift.outcome} /> <Words>{sentence(drift.summary)}</Words> Compared at <Clock at={compared.at} />.
          </p>
        )}
      </div>
      {drift?.objects.map((it) => (
        <div key={it.object} class="block">
          <h3>
            {it.change === "unknown" ? "regraft cannot compare" : `A sync ${it.change}`} {it.object}
          </h3>
          <Diff text={it.diff} label={`Difference of ${it.object}`} />
        </div>
      ))}
    </Card>
  );
}
