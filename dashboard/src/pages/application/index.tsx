// One application: its clusters, and for one of them its objects, services and drift.

import { useRef } from "preact/hooks";
import { path, withQuery } from "../../api/client";
import { type Reading, useDocument } from "../../api/document";
import type { ApplicationDetail, AuditPage, PageOfTargetRow } from "../../api/documents";
import { act } from "../../api/session";
import { Action, Actions, ApplicationPause, Suspended } from "../../parts/actions";
import { AlertCard } from "../../parts/alerts";
import { State } from "../../parts/badge";
import { Deployer } from "../../parts/deployer";
import { Confirmation } from "../../parts/dialog";
import { Pager } from "../../parts/filters";
import { IncidentList } from "../../parts/incidents";
import { Loaded, Notice } from "../../parts/notice";
import { Card, Fold, Page } from "../../parts/page";
import { RollBack } from "../../parts/rollback";
import { TargetTable } from "../../parts/targets";
import { OwnWords, Repository, sentence, TeamLinks, Words } from "../../parts/text";
import { parameter } from "../../shell/router";
import { AuditTable } from "../audit";
import { DriftCard, InCluster } from "./cluster";
import { CoverageTable } from "./coverage";
import { Releases } from "./releases";

/** Rows of each list on this page; links lead to the rest. */
const SHOWN_MAX = 10;

export function ApplicationPage({ name }: { name: string }) {
  const reading = useDocument<ApplicationDetail>(path`/api/applications/${name}`);
  const known = reading.document;
  return (
    <Repository.Provider value={known?.repository ?? ""}>
      <Page
        title={name}
        above={
          <>
            <a href="/">Fleet</a> / Application
          </>
        }
        below={known && <Origin application={known} />}
        actions={known && <Buttons application={known} />}
      >
        <Loaded reading={reading}>{(application) => <Sections application={application} />}</Loaded>
      </Page>
    </Repository.Provider>
  );
}

const deployerOf = (application: ApplicationDetail) => application.targets.items[0]?.deployer;

function Origin({ application }: { application: ApplicationDetail }) {
  const deployer = deployerOf(application);
  return (
    <span>
      <State word={application.state} />{" "}
      {deployer ? (
        <>
          Deployed by <Deployer of={deployer} />
        </>
      ) : (
        <>
          <code>{application.path}</code> in repository {application.repository}
        </>
      )}
      , in <code>{application.mode}</code> mode
    </span>
  );
}

function Buttons({ application }: { application: ApplicationDetail }) {
  const { name, suspension } = application;
  return (
    <Actions mayAct={application.may.act}>
      <RollBack application={name} />
      <Action label="Sync" isHidden={Boolean(deployerOf(application))}>
        {(close) => (
          <Confirmation
            title={`Sync ${name}?`}
            verb="Sync"
            send={() => act(path`/api/applications/${name}/sync`)}
            onClose={close}
          >
            <p>regraft fetches the branch now, and applies any differences to each cluster.</p>
          </Confirmation>
        )}
      </Action>
      <ApplicationPause name={name} suspension={suspension} />
    </Actions>
  );
}

function Sections({ application }: { application: ApplicationDetail }) {
  const { name, clusters, incidents, problems } = application;
  const deployer = deployerOf(application);
  // The worst cluster at first. It must not change while somebody reads.
  const worst = useRef(clusters[0]).current;
  const cluster = [parameter("cluster"), worst].find((it) => it && clusters.includes(it)) ?? clusters[0];
  const place = cluster ? { name, cluster, mayReadLogs: application.may.readLogs } : undefined;
  const targets = useDocument<PageOfTargetRow>(
    withQuery("/api/targets", { application: name, offset: parameter("offset"), limit: SHOWN_MAX }),
  );
  const current = incidents.filter((incident) => !incident.endedAt || incident.needsPerson);
  const past = incidents.filter((incident) => !current.includes(incident));
  const allIncidents = <a href={withQuery("/incidents", { application: name })}>All incidents</a>;
  return (
    <>
      <TeamLinks links={application.links} />
      <Suspended suspension={application.suspension} text={application.suspended} />
      {problems.slice(0, SHOWN_MAX).map((it) => (
        <Notice tone={it.severity === "error" ? "bad" : "warn"}>
          <code>
            {it.location.file}
            {it.location.line > 0 && `:${it.location.line}`}
          </code>{" "}
          <Words>{`${sentence(it.message)} ${sentence(it.action)}`}</Words>
        </Notice>
      ))}
      {problems.length > SHOWN_MAX && (
        <Notice tone="warn">
          <OwnWords>{`\`regraft describe application ${name}\` lists all ${problems.length} problems.`}</OwnWords>
        </Notice>
      )}
      {current.length > 0 && (
        <Card title="Current incidents" class="urgent" tools={allIncidents}>
          <IncidentList rows={current.slice(0, SHOWN_MAX / 2)} />
        </Card>
      )}
      <Targets reading={targets} />
      {place && <InCluster {...place} clusters={clusters} />}
      <AlertCard of={application.alerts} />
      <Releases name={name} />
      {past.length > 0 && (
        <Card title="Past incidents" tools={allIncidents}>
          <IncidentList rows={past.slice(0, SHOWN_MAX / 2)} />
        </Card>
      )}
      {/* regraft knows no drift of an application that another tool deploys. */}
      {place && !deployer && <DriftCard key={cluster} {...place} />}
      <Fold title="Coverage" tools="What regraft can detect and repair here">
        <Loaded reading={targets}>{(page) => <CoverageTable rows={page.items} />}</Loaded>
      </Fold>
      <History name={name} />
    </>
  );
}

function Targets({ reading }: { reading: Reading<PageOfTargetRow> }) {
  return (
    <Card title="Clusters">
      <Loaded reading={reading}>
        {(page) => (
          <>
            <TargetTable
              of="application"
              rows={page.items}
              empty="It is not deployed anywhere. Add a cluster to its Application."
            />
            <Pager page={page} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

function History({ name }: { name: string }) {
  const audit = useDocument<AuditPage>(withQuery("/api/audit", { application: name, limit: SHOWN_MAX, bookkeeping: "false" }));
  return (
    <Card title="History" tools={<a href={withQuery("/audit", { application: name })}>Full history</a>}>
      <Loaded reading={audit}>
        {({ items }) => <AuditTable rows={items} empty="No entries yet. Incidents, drift, syncs and suspensions appear here." />}
      </Loaded>
    </Card>
  );
}
