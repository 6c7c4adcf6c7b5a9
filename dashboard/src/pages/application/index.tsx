// One application: its clusters, and for one of them its objects, services and drift.

import { useRef } from "preact/hooks";
import { path, withQuery } from "../../api/client";
import { useDocument } from "../../api/document";
import type { ApplicationDetail, AuditPage, PageOfTargetRow } from "../../api/documents";
import { act } from "../../api/session";
import { Action, Actions, ApplicationPause, Suspended } from "../../parts/actions";
import { AlertCard } from "../../parts/alerts";
import { Deployer } from "../../parts/deployer";
import { Confirmation } from "../../parts/dialog";
import { Pager } from "../../parts/filters";
import { IncidentList } from "../../parts/incidents";
import { Loaded, Notice } from "../../parts/notice";
import { Card, Page } from "../../parts/page";
import { RollBack } from "../../parts/rollback";
import { TargetTable } from "../../parts/targets";
import { OwnWords, Repository, sentence, TeamLinks, Words } from "../../parts/text";
import { parameter } from "../../shell/router";
import { AuditTable } from "../audit";
import { InCluster } from "./cluster";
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
      {deployer ? (
        <>
          Deployed by <Deployer of={deployer} />
        </>
      ) : (
        <>
          <code>{application.path}</code> in repository {application.repository}
        </>
      )}
      , in the mode <code>{application.mode}</code>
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
            <p>regraft fetches the branch now, and applies what differs in each cluster.</p>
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
      <Targets name={name} />
      {incidents.length > 0 && (
        <Card title="Incidents" tools={<a href={withQuery("/incidents", { application: name })}>All its incidents</a>}>
          <IncidentList rows={incidents.slice(0, SHOWN_MAX / 2)} />
        </Card>
      )}
      <AlertCard of={application.alerts} />
      <Releases name={name} />
      {cluster && (
        <InCluster
          name={name}
          cluster={cluster}
          clusters={clusters}
          tool={deployer?.tool}
          mayReadLogs={application.may.readLogs}
        />
      )}
      <History name={name} />
    </>
  );
}

function Targets({ name }: { name: string }) {
  const targets = useDocument<PageOfTargetRow>(
    withQuery("/api/targets", { application: name, offset: parameter("offset"), limit: SHOWN_MAX }),
  );
  return (
    <Card title="Clusters">
      <Loaded reading={targets}>
        {(page) => (
          <>
            <TargetTable of="application" rows={page.items} empty="It runs nowhere. Add a cluster to its Application." />
            <div class="card-heading">
              <h2>Coverage</h2>
            </div>
            <CoverageTable rows={page.items} />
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
    <Card title="History" tools={<a href={withQuery("/audit", { application: name })}>All its history</a>}>
      <Loaded reading={audit}>
        {({ items }) => <AuditTable rows={items} empty="Nothing so far. Incidents, drift, syncs and suspensions appear here." />}
      </Loaded>
    </Card>
  );
}
