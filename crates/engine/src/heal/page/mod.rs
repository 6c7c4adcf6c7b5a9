//! The gate for all pages of incidents: when an open one pages, and which steps wake a person.
//!
//! Guarantees: a confirmed failure pages once nothing has repaired it for [`MAX_IDLE`], or once users have felt it for
//! [`MAX_SUFFERING`], or once a repair is in effect and brings no relief. The second clock belongs to the fault: no wait, take-back or later incident resets it. A fault pages again
//! only if it asks something new of people. Silences and the mode `observe` keep these pages back.

mod next_failure;

use super::commit::refusal_of;
use super::review::proceeds_on_timeout;
use super::{PhaseState, Remediation, Step, ladder, propose, waiting_step};
use crate::alerts::HoldKind;
use crate::assess::recovered_since;
use crate::{Bug, Facts, Level, Outbox};
use regraft_model::details::Detail;
use regraft_model::incident::OutcomeKind;
use regraft_model::waiting::{
    MAX_SUFFERING, can_page, intended_until, is_blocked, is_silenced, standing_page,
};
use regraft_model::{
    Finding, Incident, Mode, Phase, Plan, Seconds, SignalClass, StepReason, Timestamp, Trouble,
};
use regraft_remedy::account::{self, Tense};
use regraft_remedy::{Outage, Recovery, is_covered, people_know, recovery, suspect_url};
use regraft_state::command::Transition;

/// How long a confirmed failure may go without a repair or a page. The rest of a minute is for the page's way.
pub(super) const MAX_IDLE: Seconds = Seconds(45);
/// An incident has this long for its first decision, whose page says more.
const FIRST_DECISION: Seconds = Seconds(10);

impl Remediation {
    /// The page of an incident that must not stay silent any longer.
    pub(super) fn due_page(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let pager = Pager { step };
        let page = self
            .page_for_fault(&pager)
            .or_else(|| pager.page_for_next_failure())
            .or_else(|| pager.page_for_first_failed_requests())
            .or_else(|| pager.page_for_unintended_outage());
        let page = page.filter(|_| pager.may_page())?;
        if self.is_unrelieved(step.incident) {
            step.detail = Some(Detail::NoRelief);
        }
        Some(page)
    }

    /// Whether the repair is in effect, and users fail as before.
    fn is_unrelieved(&self, incident: &Incident) -> bool {
        incident.phase == Phase::Committed
            && matches!(&self.phase, PhaseState::Committed(verification) if verification.is_unrelieved)
    }

    fn page_for_fault(&mut self, pager: &Pager<'_>) -> Option<Transition> {
        let step = pager.step;
        let (now, incident) = (step.now, step.incident);
        if intended_until(incident).is_some_and(|until| now < until.plus(MAX_IDLE)) {
            return None;
        }
        let is_urgent = match incident.class.signal() {
            None => pager.is_confirmed(),
            // The users of a lost cluster are coming. An approval ends the wait that the incident still shows.
            Some(class) => {
                let approval = incident.approval.as_ref();
                class == SignalClass::Failover
                    && !incident.waits_for.is_empty()
                    && approval.is_none_or(|approval| now >= approval.at.plus(MAX_IDLE))
            }
        };
        let is_idle = incident.phase != Phase::Committed && is_urgent;
        // An outage opens its incident before it is confirmed.
        let first = if incident.is_outage() || incident.repairs().next().is_some() {
            now
        } else {
            incident.opened_at
        };
        self.idle_since = is_idle.then(|| self.idle_since.unwrap_or(first));
        // The end of a silence, or of a mark as intended, starts a new decision.
        let ends = [StepReason::Unsilenced, StepReason::IntentOver].into_iter();
        let ends = ends.filter_map(|reason| incident.newest_step(reason));
        let start = ends.map(|step| step.at).max().unwrap_or(incident.opened_at);
        let is_unrelieved = self.is_unrelieved(incident);
        let is_due = self
            .idle_since
            .is_some_and(|since| now >= since.max(start).plus(MAX_IDLE))
            || is_unrelieved
            || (pager.is_felt_too_long() && now >= start.plus(FIRST_DECISION));
        // A person who has approved a proposal believes that it helps.
        let is_news = if is_unrelieved && incident.newest_step(StepReason::Proposed).is_some() {
            standing_page(incident).is_none()
        } else {
            !pager.has_paged()
        };
        if !(is_due && is_news) || step.state.is_planted(Bug::SilentWait) {
            return None;
        }
        if incident.phase == Phase::Open && self.with_case(step, &step.empty_history(), is_covered)
        {
            return None;
        }
        let wait = match incident.phase {
            _ if !incident.waits_for.is_empty() => {
                return Some(waiting_step(StepReason::Paged, &incident.waits_for, vec![]));
            }
            Phase::Committed => {
                let origin = pager.outages().next().map(|outage| {
                    let (origin, cluster) = (&outage.origin, &outage.cluster);
                    format!(
                        " ({} in {cluster}: {})",
                        origin.workload.qualified_name(),
                        origin.impact.evidence
                    )
                });
                let verdict = if is_unrelieved {
                    "the repair is in effect but has not helped, and "
                } else {
                    ""
                };
                let origin = origin.unwrap_or_default();
                step.wait_for(
                    "its result",
                    format!("{verdict}users are still affected{origin}"),
                )
            }
            _ => step.wait_for(
                "its commit",
                "regraft is still waiting for Git, a build or a dry run",
            ),
        };
        Some(waiting_step(StepReason::Paged, wait, vec![]))
    }
}

/// Reads whether the failure of an incident shows, for how long, and whether people have heard of it.
struct Pager<'a> {
    step: &'a Step<'a>,
}

impl Pager<'_> {
    fn outages(&self) -> impl Iterator<Item = &Outage> {
        let all = self.step.state.outages.iter();
        all.filter(|outage| outage.concerns(self.step.incident))
    }

    /// The current findings of the workloads that the incident is about.
    fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.step
            .incident
            .targets
            .iter()
            .flat_map(|(cluster, known)| {
                let current = self
                    .step
                    .status_in(cluster)
                    .into_iter()
                    .flat_map(|status| &status.findings);
                current.filter(|finding| {
                    self.step.incident.request.is_some()
                        || known
                            .iter()
                            .any(|known| known.failing() == finding.failing())
                })
            })
    }

    /// Whether the failure shows now, or did until its clusters went away.
    fn is_confirmed(&self) -> bool {
        self.findings().next().is_some()
            || self.troubles().any(|(finding, _)| finding.outage.is_none())
            || self.outages().any(Outage::is_confirmed)
            || self.step.clusters_in_sight().next().is_none()
    }

    /// The incident's findings whose pods are not well yet. A rollout and a new member hide the current findings for a while.
    fn troubles(&self) -> impl Iterator<Item = (&Finding, &Trouble)> {
        self.step
            .incident
            .targets
            .iter()
            .flat_map(|(cluster, known)| {
                let status = self.step.status_in(cluster).filter(|status| {
                    recovered_since(known, status).is_none() && !self.step.skips(cluster)
                });
                known.iter().filter_map(move |finding| {
                    Some((
                        finding,
                        status?.troubles.get(&finding.failing().to_string())?,
                    ))
                })
            })
    }

    fn is_felt_too_long(&self) -> bool {
        let is_down = self.findings().any(|finding| finding.availability.is_down);
        self.outages()
            .any(|outage| outage.is_overdue(self.step.now))
            || self.troubles().any(|(finding, trouble)| {
                (is_down || finding.availability.is_down)
                    && self.step.now >= trouble.since.plus(MAX_SUFFERING)
            })
    }

    /// Whether this incident has paged, or an earlier one for the same fault.
    fn has_paged(&self) -> bool {
        let troubles = self
            .findings()
            .filter_map(|finding| finding.trouble.as_ref());
        let began = troubles.map(|trouble| trouble.since).max();
        let own = self.step.incident;
        let mut earlier = self
            .step
            .state
            .incidents
            .values()
            .filter(|other| !other.is_open() && !other.is_retried());
        own.has_paged_since(Timestamp::default())
            || earlier.any(|other| {
                let is_alike =
                    other.application == own.application && other.class.shares_cause(own.class);
                let is_heard = self
                    .step
                    .sources
                    .application(&other.application)
                    .is_some_and(|found| found.mode != Mode::Observe);
                (is_alike && began.is_some_and(|since| people_know(other, since).is_some()))
                    || (is_heard && self.outages().any(|outage| outage.was_paged_by(other)))
            })
    }

    fn may_page(&self) -> bool {
        let incident = self.step.incident;
        let is_muted = self
            .step
            .alert_hold(None)
            .is_some_and(|hold| matches!(hold.kind, HoldKind::Silenced | HoldKind::Starting));
        can_page(incident)
            && !(is_muted || is_silenced(incident))
            && (self.step.application.mode != Mode::Observe || incident.is_asked_for())
    }
}

/// Logs a transition that ends an incident, or asks for a person.
pub(super) fn announce(
    facts: Facts<'_>,
    incident: &Incident,
    transition: &Transition,
    out: &mut Outbox,
) {
    let is_quiet = incident.class.signal().is_some_and(SignalClass::is_quiet);
    let application = facts.sources.application(&incident.application);
    let observes = application.is_some_and(|found| found.mode == Mode::Observe)
        && !incident.is_asked_for()
        && !matches!(transition, Transition::Propose { .. });
    let page = |is_news: bool| {
        if is_news && !observes && !is_quiet {
            Level::Page
        } else {
            Level::Warning
        }
    };
    let is_first = standing_page(incident).is_none();
    let (level, text) = match transition {
        Transition::End {
            outcome, message, ..
        } => {
            let level = match outcome {
                OutcomeKind::Escalated => page(is_first && !has_withdrawn_proposal(incident)),
                OutcomeKind::Unverified => Level::Warning,
                _ => Level::Info,
            };
            (level, format!("{outcome}: {message}"))
        }
        Transition::Propose {
            plan,
            pushed_to,
            deadline,
            ..
        } => {
            let mut text = propose::announcement(incident, plan, pushed_to, *deadline);
            if proceeds_on_timeout(facts.state, facts.sources, incident, plan) {
                text.push_str("; if nobody decides in time, regraft commits the repair");
            }
            (
                // An approved one pages only if its merge needs a person.
                if is_quiet || (incident.is_approved() && refusal_of(incident).is_some()) {
                    Level::Info
                } else {
                    // A repair that has lost its turn, or whose push was refused, is proposed again.
                    let is_repeated = incident.is_queued() || refusal_of(incident).is_some();
                    page(
                        is_first
                            && !(is_repeated && incident.has_paged_since(Timestamp::default())),
                    )
                },
                text,
            )
        }
        Transition::Wait {
            reason, message, ..
        } => {
            match StepReason::parse(reason) {
                Some(StepReason::Stalled | StepReason::MadeWorse | StepReason::AlsoFails) => {}
                Some(reason) if reason.pages() && can_page(incident) && !is_blocked(incident) => {}
                _ => return,
            }
            let unreverted = ladder::unreverted_rung(incident).map(|text| format!("; {text}"));
            (
                page(true),
                format!(
                    "Blocked: the repair waits for {message}{}",
                    unreverted.unwrap_or_default()
                ),
            )
        }
        _ => return,
    };
    let plan = match transition {
        Transition::Propose { plan, .. } => Some(&**plan),
        _ => incident.plan.as_ref(),
    };
    let text = match level {
        Level::Page => with_impact(facts, incident, plan, &text),
        _ => text,
    };
    out.log(level, incident.id.as_str(), text);
}

/// Whether regraft has paged with a proposal, and has taken that back by itself. The fault is still the same.
fn has_withdrawn_proposal(incident: &Incident) -> bool {
    incident.phase == Phase::Open
        && incident.approval.is_none()
        && incident.repairs().next().is_none()
        && incident.newest_step(StepReason::Proposed).is_some()
}

/// A page begins with what users suffer, and with the change that regraft blames.
fn with_impact(facts: Facts<'_>, incident: &Incident, plan: Option<&Plan>, news: &str) -> String {
    let subject = plan.and_then(|plan| plan.action.subject());
    let mut parts = Vec::new();
    let mut current = incident.clone();
    if let Some(failing) = account::update(&mut current, &facts.state.statuses) {
        let clause = account::failing_clause(&failing, Tense::Present);
        parts.push(format!("{clause} in {}.", failing.cluster));
    }
    // After a repair, the incident's evidence may be out of date, and the news has the current state.
    let mut outages = incident.outages();
    let goes_on = outages.any(|(cluster, blame)| {
        matches!(
            recovery(&facts.state.statuses, cluster, blame),
            Recovery::None(_)
        )
    });
    let tense = if incident.repairs().next().is_some() && !goes_on {
        Tense::Past
    } else {
        Tense::Present
    };
    if let Some(symptom) = account::symptom(&current, subject.as_ref(), tense) {
        let clusters = account::symptom_clusters(&current, subject.as_ref());
        let clusters = account::listed(clusters.into_iter());
        parts.push(format!("{symptom} in {clusters}."));
    }
    let suspects = plan.map_or(incident.suspects(), |plan| &plan.undoes().suspects);
    if !suspects.is_empty() && incident.committed.is_none() && incident.request.is_none() {
        let commits = account::listed(suspects.iter().map(|commit| commit.short().to_owned()));
        let among = if suspects.len() == 1 {
            "commit"
        } else {
            "among commits"
        };
        let link = plan.and_then(suspect_url).map(|url| format!(" ({url})"));
        parts.push(format!(
            "The likely cause is {among} {commits}{}.",
            link.unwrap_or_default()
        ));
    }
    parts.push(news.to_owned());
    parts.join(" ")
}
