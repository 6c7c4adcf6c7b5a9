import { withQuery } from "../api/client";
import { useDocument } from "../api/document";
import type { ClusterDocument, PageOfClusterDocument } from "../api/documents";
import { Badge, State, toneOf } from "../parts/badge";
import { Pager, Search } from "../parts/filters";
import { Loaded } from "../parts/notice";
import { Card, Page } from "../parts/page";
import { type Column, Table } from "../parts/table";
import { TARGET_STATES } from "../parts/targets";
import { count, Words } from "../parts/text";
import { Age } from "../parts/time";
import { parameter } from "../shell/router";

const COLUMNS: Column<ClusterDocument>[] = [
  { title: "Cluster", kind: "name", cell: (it) => <a href={withQuery("/", { cluster: it.name })}>{it.name}</a> },
  {
    title: "Connection",
    cell: (it) => (
      <>
        <State word={it.connection} /> {it.suspend && <State word="Suspended" />}
      </>
    ),
  },
  { title: "Kubernetes", kind: "value", cell: (it) => it.version || null },
  { title: "Applications", cell: (cluster) => <Applications cluster={cluster} /> },
  { title: "Metrics last read", kind: "value", cell: (it) => (it.metrics?.at ? <Age at={it.metrics.at} /> : null) },
  {
    title: "Message",
    kind: "text",
    cell: (it) => <Words>{it.message || it.metrics?.message || it.metrics?.source || ""}</Words>,
  },
];

/** A cluster that is ready may be full of failing applications. */
function Applications({ cluster: { applications, states } }: { cluster: ClusterDocument }) {
  if (applications === 0) {
    return <span>none</span>;
  }
  return (
    <>
      {TARGET_STATES.filter((state) => states[state]).map((state) => (
        <span key={state}>
          <Badge tone={toneOf(state)}>{`${states[state]} ${state}`}</Badge>{" "}
        </span>
      ))}
    </>
  );
}

export function ClustersPage() {
  const search = parameter("search");
  const clusters = useDocument<PageOfClusterDocument>(
    withQuery("/api/clusters", { search, offset: parameter("offset") }),
    "beats",
  );
  const empty = search
    ? "No cluster matches. Change the search."
    : "No cluster yet. Commit a Cluster to `.regraft/` in your repository.";
  return (
    <Page title="Clusters" below="Unreachable clusters come first, then those with failing applications">
      <Card
        title={clusters.document ? count(clusters.document.total, "cluster") : "Clusters"}
        tools={<Search label="Search clusters" />}
      >
        <Loaded reading={clusters}>
          {(page) => (
            <>
              <Table label="Clusters" columns={COLUMNS} rows={page.items} id={(it) => it.name} empty={empty} />
              <Pager page={page} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
