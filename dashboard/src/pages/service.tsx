// The metrics of one workload in one cluster.

import { path, withQuery } from "../api/client";
import { useDocument } from "../api/document";
import type { ServiceDetail, ServiceDocument } from "../api/documents";
import { State } from "../parts/badge";
import { ClusterChoice } from "../parts/filters";
import { Empty, Loaded, Notice } from "../parts/notice";
import { Card, Facts, Page } from "../parts/page";
import { Legend, Plot, withGaps } from "../parts/plot";
import { type Column, Table } from "../parts/table";
import { ApplicationLink, sentence, Words } from "../parts/text";
import { Age, now } from "../parts/time";
import { plain, range } from "../parts/units";
import { parameter } from "../shell/router";

const EXPERIENCE = {
  Own: "Its own history in this cluster",
  Peers: "Mostly its history in other clusters, because it is new here",
};

const OWN: Column<NonNullable<ServiceDocument["own"]>[number]>[] = [
  { title: "Query", kind: "name", cell: (it) => it.name },
  { title: "State", cell: (it) => <State word={it.unusual ? "Unusual" : it.usual ? "Usual" : "Learning"} /> },
  { title: "Value", kind: "value", cell: (it) => plain(it.value) },
  { title: "Usual", kind: "value", cell: (it) => (it.usual ? range(it.usual, plain) : null) },
];

export function ServicePage({ application, workload }: { application: string; workload: string }) {
  const cluster = parameter("cluster");
  const reading = useDocument<ServiceDetail>(withQuery(path`/api/services/${application}/${workload}`, { cluster }), "beats");
  const known = reading.document;
  return (
    <Page
      title={`${application}/${workload}`}
      above={
        <>
          <a href="/">Fleet</a> / <ApplicationLink name={application} cluster={known?.cluster} /> / Service
        </>
      }
      actions={known && <ClusterChoice clusters={known.clusters} chosen={known.cluster} />}
    >
      <Loaded reading={reading}>
        {({ service, message, cluster }) =>
          service ? (
            <Metrics key={cluster} service={service} />
          ) : (
            <Notice tone="idle">
              <Words>{sentence(message ?? "regraft knows no such workload")}</Words> The page of the application lists its
              services.
            </Notice>
          )
        }
      </Loaded>
    </Page>
  );
}

function Metrics({ service }: { service: ServiceDocument }) {
  const { workload, metrics, own = [] } = service;
  const at = now();
  const marks = [{ at, label: "Now" }];
  return (
    <>
      {service.signals.map((it) => (
        <Notice key={it.class} tone="warn">
          <strong>{it.class}</strong> began <Age at={it.since} />: <Words>{it.evidence}</Words>
        </Notice>
      ))}
      <Card title="State" class="strip" tools={<State word={service.state} />}>
        {service.message
          .split("\n")
          .filter((line) => line.trim())
          .map((line) => (
            <p class="lead" key={line}>
              <Words>{sentence(line.trim())}</Words>
            </p>
          ))}
        <Facts
          of={{
            Workload: `${workload.kind} ${workload.namespace}/${workload.name}`,
            Replicas: String(service.replicas),
            Restarts: String(service.restarts),
            Measured: <Age at={service.at} />,
            "Judged by": metrics.length > 0 && EXPERIENCE[service.experience],
          }}
        />
      </Card>
      <Card title="The last twelve hours, and the next two" tools={metrics.length > 0 && <Legend hasForecast />}>
        {metrics.length === 0 ? (
          <Empty>
            regraft has no metrics of this workload. Run a Prometheus in the cluster, or set `metrics.url` in its Cluster.
          </Empty>
        ) : (
          <>
            <div class="plots">
              {metrics.map((it) => (
                <Plot key={it.name} metric={it} course={{ points: withGaps(it.course), marks, now: at }} />
              ))}
            </div>
            <p class="note">Each point is the highest value of five minutes.</p>
          </>
        )}
      </Card>
      {own.length > 0 && (
        <Card title="Your own metrics">
          <Table label="Your own metrics" columns={OWN} rows={own} id={(it) => it.name} empty="" />
        </Card>
      )}
    </>
  );
}
