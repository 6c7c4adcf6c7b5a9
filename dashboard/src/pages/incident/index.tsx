// The story of an incident. Its sentences come from the member, as those of messages and pull requests do.

import { useRef } from "preact/hooks";
import { path } from "../../api/client";
import { useDocument } from "../../api/document";
import type { IncidentDetail, Story } from "../../api/documents";
import { Suspended } from "../../parts/actions";
import { AlertCard } from "../../parts/alerts";
import { IncidentState, State } from "../../parts/badge";
import { Deployer } from "../../parts/deployer";
import { Loaded } from "../../parts/notice";
import { Card, Facts, Page } from "../../parts/page";
import { ApplicationLink, OutsideLink, OwnWords, Repository, Revision, sentence, TeamLinks, Words } from "../../parts/text";
import { Age, Clock, span } from "../../parts/time";
import { Decisions } from "./decisions";
import { Diagnosis, Ladder } from "./diagnosis";
import { Evidence, Reasons, Suspects } from "./evidence";
import { Impact } from "./impact";
import { Metrics } from "./metrics";
import { Guards, Rejected, RepairCard } from "./repair";

export function IncidentPage({ id }: { id: string }) {
  const reading = useDocument<IncidentDetail>(path`/api/incidents/${id}`);
  const incident = useComplete(reading.document);
  const story = incident?.story;
  return (
    <Repository.Provider value={story?.repository ?? ""}>
      <Page
        title={story?.headline ?? `Incident ${id}`}
        above={
          <>
            <a href="/incidents">Incidents</a> / {id}
          </>
        }
        below={
          story && (
            <>
              <IncidentState of={story} /> {story.title}, opened <Age at={story.openedAt} />
            </>
          )
        }
        actions={incident && <Decisions incident={incident} />}
      >
        <Loaded reading={{ ...reading, document: incident }}>{(incident) => <Sections incident={incident} />}</Loaded>
      </Page>
    </Repository.Provider>
  );
}

/** The member leaves out the diff and the authors while Git is slow. Those of the same plan still hold. */
function useComplete(incident?: IncidentDetail): IncidentDetail | undefined {
  const complete = useRef<Story>(undefined);
  const [repair, known] = [incident?.story.repair, complete.current];
  if (repair?.diff) {
    complete.current = incident?.story;
  } else if (incident && repair && known?.repair?.plan === repair.plan && known.repair.diffHash === repair.diffHash) {
    const story = { ...incident.story, why: known.why, suspects: known.suspects, repair: { ...repair, diff: known.repair.diff } };
    return { ...incident, story };
  }
  return incident;
}

function Sections({ incident }: { incident: IncidentDetail }) {
  const { story } = incident;
  return (
    <>
      <Suspended suspension={incident.suspension} text={story.suspended} />
      <Impact incident={incident} />
      <Summary incident={incident} />
      <Metrics incident={incident} />
      <div class="columns">
        <div>
          <Reasons account={story.account} />
          <Suspects commits={story.suspects} />
          {story.repair && <RepairCard repair={story.repair} />}
          <Evidence seen={story.seen} />
          {story.diagnosis && <Diagnosis causes={story.diagnosis} />}
          <Ladder story={story} />
          <Guards guards={story.guards} />
          <Rejected alternatives={story.rejected} />
        </div>
        <div>
          <Timeline story={story} />
          <AlertCard of={incident.alerts} />
          <Details incident={incident} />
        </div>
      </div>
    </>
  );
}

function Summary({ incident: { story, pullRequest, situation } }: { incident: IncidentDetail }) {
  const told = (text: string) => text && <OwnWords>{sentence(text)}</OwnWords>;
  // A plain proposal waits for the same commands that its next step names.
  const detail = story.canApprove && story.timeline[story.timeline.length - 1]?.reason === "Proposed" ? "" : story.detail;
  const culprits = story.suspects.flatMap(({ revision, link }) => (link?.pullRequest ? [{ revision, link }] : []));
  // The veto of a committed repair has more to say than its command.
  const repeatsVeto = story.canApprove && story.next.includes("`regraft veto ");
  return (
    <Card title="Summary" class="summary" tools={<TeamLinks links={situation.links ?? []} />}>
      <Facts
        of={{
          "What happened": story.why && <Words>{story.why}</Words>,
          "Suspect change":
            culprits.length > 0 &&
            culprits.map(({ revision, link }) => (
              <p key={revision}>
                <OutsideLink url={link.url}>
                  #{link.pullRequest} {link.title}
                </OutsideLink>
              </p>
            )),
          Experiment: story.experiment && <Words>{story.experiment}</Words>,
          Decision: story.repair && <OwnWords>{story.repair.decidedBy}</OwnWords>,
          [story.endedAt ? "Outcome" : "Status"]: story.endedAt ? detail && <Words>{detail}</Words> : told(detail),
          Repair: pullRequest && (
            <OutsideLink url={pullRequest.url}>
              {story.canApprove ? "Review" : "See"} pull request #{pullRequest.number}
            </OutsideLink>
          ),
          "Next step": told(story.next),
          "Acknowledged by": story.acknowledgedBy,
          [story.outcome === "Vetoed" ? "Veto" : "If you disagree"]: story.repair && !repeatsVeto && (
            <OwnWords>{story.repair.forbid}</OwnWords>
          ),
        }}
      />
    </Card>
  );
}

function Timeline({ story }: { story: Story }) {
  // Each commit to a busy branch makes regraft plan the same step again.
  const texts = story.timeline.map(({ actor, reason, message }) => `${actor} ${reason} ${message}`);
  const steps = story.timeline.filter((_, index) => texts[index] !== texts[index - 1]);
  return (
    <Card title="Timeline">
      <ol class="timeline">
        {steps.map((step) => (
          <li>
            <div>
              <strong>{step.reason}</strong> <span>{step.actor}</span> <Clock at={step.at} />
            </div>
            <Words>{step.message}</Words>
          </li>
        ))}
      </ol>
    </Card>
  );
}

function Details({ incident: { story, mode, targets } }: { incident: IncidentDetail }) {
  const { repair, openedAt, endedAt } = story;
  return (
    <Card title="Details">
      <Facts
        of={{
          Application: <ApplicationLink name={story.application} />,
          "Deployed by": story.deployer && <Deployer of={story.deployer} />,
          Branch: story.repository && `${story.branch} of ${story.repository}`,
          Mode: mode,
          "Ended as": story.unresolved && story.outcome,
          "Failure began": <Clock at={story.since} />,
          Opened: <Clock at={openedAt} />,
          [story.unresolved ? "regraft stopped" : "Ended"]: endedAt && (
            <>
              <Clock at={endedAt} />, after {span(endedAt - (openedAt ?? endedAt))}
            </>
          ),
          Commit: repair?.commit && <Revision id={repair.commit} />,
          Proposal: repair?.proposal && <code>{repair.proposal}</code>,
          "Current state": targets.map((it) => (
            <p key={it.cluster}>
              <State word={it.state} /> in {it.cluster}
            </p>
          )),
        }}
      />
    </Card>
  );
}
