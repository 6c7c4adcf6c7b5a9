//! Phase Open: turns evidence into a plan.

use super::intended::follow_mark;
use super::propose::{branch_for, propose_if_push_refused};
use super::review::keep_approval;
use super::storm::is_storm_wait;
use super::{DECIDE_AGAIN_MS, RETRY_MS, Remediation, Step, count_guards, end};
use crate::assess::{has_likely_cause, recovered_since};
use crate::deployed::Deployed;
use crate::{Bug, Feature, MemberState, Sources, compat, planted};
use regraft_model::details::Detail;
use regraft_model::finding::{AppliedInputs, Change, TargetStatus};
use regraft_model::git::{History, HistoryError};
use regraft_model::impact::Contrast;
use regraft_model::incident::OutcomeKind;
use regraft_model::plan::Delivery;
use regraft_model::sight::Sight;
use regraft_model::text::counted;
use regraft_model::waiting::{PUSH_DEADLINE, is_approval_pending};
use regraft_model::{
    Application, ClusterName, Diagnosis, Incident, InvariantId, Outcome, Plan, Revision,
    StepReason, TargetKey, Timestamp,
};
use regraft_remedy::{Basis, Case, Decision, decide, diagnose, last_working, owed, suspects};
use regraft_state::command::{Note, Transition};
use std::ops::ControlFlow;

/// When an incident is decided again, and what its last decision left to do.
#[derive(Debug, Default)]
pub(super) struct Decisions {
    pub(super) next_at: Timestamp,
    /// The head and the log index that the last one saw.
    pub(super) last_seen: Option<(Revision, u64)>,
    /// The reason of the escalation that this step decided on.
    pub(super) escalated_for: Option<String>,
    /// Since when the evidence has spoken against the incident's proposal.
    pub(super) cleared_since: Option<Timestamp>,
    /// Since when it has sufficed for a push.
    pub(super) pushable_since: Option<Timestamp>,
    /// The last step recorded a diagnosis, so the next one decides.
    diagnosis_recorded: bool,
}

impl Remediation {
    pub(super) fn step_open(&mut self, step: &mut Step<'_>) -> Option<Transition> {
        let (now, incident) = (step.now, step.incident);
        // A lock refusal concerns only the earlier plan.
        self.take_refusal();
        let is_tracing_leak = self.before_leak(step).is_some();
        if is_tracing_leak && self.reader.error.take().is_some() {
            // A restart needs no history.
            self.reader.is_too_long = true;
        }
        if let Some((error, message)) = self.reader.error.take() {
            // A merge of the proposal would bring back the commits that a person has removed.
            if is_approval_pending(incident) && error != HistoryError::Rewritten {
                return keep_approval(step, &message, vec![]);
            }
            return Some(end(OutcomeKind::Escalated, message, incident.blamed()));
        }
        let Some(history) = step.history_without_git().or_else(|| self.history(step)) else {
            return step.follow_silence();
        };
        let seen = Some((history.to.clone(), step.state.applied));
        if now < self.decisions.next_at && self.decisions.last_seen == seen {
            return None;
        }
        if let Some(note) = self.note_diagnosis(step, &history) {
            return Some(note);
        }
        let decision = self.decide_admitted(step, &history);
        // A queued revert becomes a proposal within seconds.
        let is_urgent =
            incident.is_queued() && incident.class.signal().is_none() && owed(incident).is_none();
        let is_urgent = is_urgent || (incident.class.is_failover() && decision.is_none());
        let retry_at = Timestamp(now.0 + if is_urgent { RETRY_MS } else { DECIDE_AGAIN_MS });
        self.decisions.next_at = match &decision {
            Some(Decision::Wait { until, .. }) => retry_at.min(*until),
            _ => retry_at,
        };
        self.decisions.last_seen = seen;
        self.follow(step, decision?)
    }

    pub(super) fn follow(&mut self, step: &mut Step<'_>, decision: Decision) -> Option<Transition> {
        if let ControlFlow::Break(instead) = step.hold_back(&decision) {
            return instead;
        }
        if let ControlFlow::Break(instead) = follow_mark(step, &decision) {
            return instead;
        }
        let incident = step.incident;
        match decision {
            Decision::Act(plan) => self.act(step, plan),
            Decision::Try(edits) => self.request_trial(step, edits),
            Decision::Wait {
                message, guards, ..
            } if is_storm_wait(&guards) => step.hold_for_storm(message, guards),
            Decision::Wait {
                message, guards, ..
            } => step.report(step.wait_for_guards(message, &guards), guards),
            Decision::AlreadyCommitted { revision } => {
                step.out.prevented(InvariantId::I11);
                Some(step.adopt(revision))
            }
            Decision::Superseded { by, message } => {
                if let Some(merged) = self.adopt_merge(step) {
                    return Some(merged);
                }
                if let ControlFlow::Break(instead) = step.await_newer_commit(&by) {
                    return instead;
                }
                let message = format!("{}: {message}", by.short());
                Some(end(OutcomeKind::Superseded, message, vec![]))
            }
            Decision::Escalate {
                reason,
                message,
                guards,
                ..
            } if is_approval_pending(incident) => {
                keep_approval(step, &format!("{reason}: {message}"), guards)
            }
            Decision::Escalate {
                reason,
                message,
                guards,
                rejected,
                paged_in,
            } => {
                count_guards(&guards, step.out);
                self.decisions.escalated_for = Some(reason.clone());
                let stand_in = paged_in.and_then(|other| step.stand_in(other));
                step.detail = stand_in.or_else(|| Some(Detail::EndReason(reason.clone())));
                Some(Transition::End {
                    outcome: if reason == regraft_remedy::ALREADY_PAGED {
                        OutcomeKind::Expired
                    } else {
                        OutcomeKind::Escalated
                    },
                    message: Outcome::message_with_reason(&reason, &message),
                    closed: incident.blamed(),
                    guards,
                    rejected,
                })
            }
        }
    }

    fn act(&mut self, step: &mut Step<'_>, plan: Box<Plan>) -> Option<Transition> {
        let incident = step.incident;
        let plan = propose_if_push_refused(incident, plan);
        let delivery = match plan.delivery {
            Delivery::Propose if step.state.is_planted(Bug::ConsentIgnored) => Delivery::Push,
            delivery => delivery,
        };
        match delivery {
            Delivery::Push => {
                let deadline = step.now.plus(PUSH_DEADLINE);
                Some(Transition::Plan { plan, deadline })
            }
            Delivery::Observe => {
                let deed = match plan.undoes().suspects.as_slice() {
                    [] => format!("commit this {}", plan.action),
                    [suspect] => format!("revert {}", suspect.short()),
                    all => format!("revert {}", counted(all.len(), "commit")),
                };
                let wait = step.wait_for(
                    "a person to approve",
                    format!("regraft would {deed}, but the application is in observe mode"),
                );
                let wait = wait.way_out(format!(
                    "run `regraft approve {} --diff {:.12}`",
                    incident.id, plan.diff_hash
                ));
                let known = incident
                    .plan
                    .as_ref()
                    .map(|known| (&known.parent, &known.diff_hash));
                (!step.shows(&wait) || known != Some((&plan.parent, &plan.diff_hash)))
                    .then(|| with_plan(StepReason::WouldAct, wait.to_string(), plan))
            }
            // The commit's result is matched against the incident's plan, so record the plan first.
            Delivery::Propose if incident.plan.as_ref() != Some(&*plan) => {
                let branch = branch_for(step.sources, incident, &plan);
                let wait = step.wait_for(format!("the push of {branch} for review"), "");
                let message = wait.to_string();
                step.detail = Some(Detail::ProposingOn(branch));
                Some(with_plan(StepReason::Proposing, message, plan))
            }
            Delivery::Propose => {
                let push_to = branch_for(step.sources, incident, &plan);
                self.commit(step, &plan, push_to, None);
                None
            }
        }
    }

    /// Records the diagnosis when its causes have changed. A flapping diagnosis delays no decision.
    fn note_diagnosis(&mut self, step: &Step<'_>, history: &History) -> Option<Transition> {
        let incident = step.incident;
        let diagnosis_recorded = std::mem::take(&mut self.decisions.diagnosis_recorded);
        let is_routine = incident
            .class
            .signal()
            .is_some_and(|class| class.is_ahead() || class.is_over());
        if diagnosis_recorded
            || is_routine
            || incident.request.is_some()
            || !step.state.supports(Feature::Notes)
        {
            return None;
        }
        let mut diagnosis = self.with_case(step, history, diagnose);
        let causes = |diagnosis: &Diagnosis| -> Vec<_> {
            let all = diagnosis.hypotheses.iter();
            all.map(|hypothesis| (hypothesis.cause, hypothesis.subject.clone()))
                .collect()
        };
        let is_known = |known: &Diagnosis| {
            // The evidence disappears when the symptom ends, so keep the recorded diagnosis.
            diagnosis.hypotheses.is_empty()
                || (known.cause, causes(known)) == (diagnosis.cause, causes(&diagnosis))
        };
        if incident.diagnosis.as_ref().is_some_and(is_known) {
            return None;
        }
        if step.state.supports(Feature::OnCall) {
            diagnosis.suspects = self.with_case(step, history, |case| suspects(case, &diagnosis));
        }
        self.decisions.diagnosis_recorded = true;
        Some(Transition::Note(Note::Diagnosis(diagnosis)))
    }

    pub(super) fn decide_case(&self, step: &Step<'_>, history: &History) -> Decision {
        compat::downgrade_decision(step.state, self.with_case(step, history, decide))
    }

    /// Builds the `Case` for a decision, and passes it to `work`.
    pub(super) fn with_case<T>(
        &self,
        step: &Step<'_>,
        history: &History,
        work: impl FnOnce(&Case<'_>) -> T,
    ) -> T {
        let (now, incident, application) = (step.now, step.incident, step.application);
        let frozen = frozen(step.state, step.sources, application);
        let suspended = step.state.why_suspended(&application.name);
        let incidents = planted::hide_suspects(step.state);
        let mut incidents: Vec<&Incident> = incidents.values().collect();
        incidents.retain(|other| !step.replaces(other));
        let vetoes = step.state.vetoes.keys().cloned().collect();
        let closed = step.state.closed.keys().cloned().collect();
        let storm = step.storm();
        let statuses = planted::hide_unknown(step.state);
        let history = planted::hide_own_commits(step.state, incident, history);
        let fleet = step.sources.effective.get(&application.repository);
        let fleet = fleet
            .map(|effective| effective.fleet.clone())
            .unwrap_or_default();
        work(&Case {
            now,
            installation: step.state.installation.as_deref().unwrap_or_default(),
            incident: &planted::hide_last_rung(step.state, incident),
            application: &planted::hide_migrations(step.state, application),
            fleet: &fleet,
            history: &history,
            basis: basis(step.state, incident, application).0,
            knows_troubles: step.state.supports(Feature::Troubles),
            knows_bots: step.state.supports(Feature::Bots),
            definition: step.definition_of(application),
            statuses: &statuses,
            incidents: &incidents,
            vetoes: &vetoes,
            closed: &closed,
            suspended: suspended.as_deref(),
            frozen: frozen.as_deref(),
            storm: storm.as_ref(),
            trials: self.trials(step, &history),
            admissions: self.admissions(&history),
            git_host: step.sources.git_host(&application.repository),
        })
    }

    /// The history from the last inputs that were good in every target of the incident up to the head.
    pub(super) fn history(&mut self, step: &mut Step<'_>) -> Option<History> {
        let (incident, application) = (step.incident, step.application);
        if incident.class.signal().is_some() {
            // A signal has no suspect commits. The history only has to show regraft's own commit.
            let from = self.before_leak(step);
            return self.history_since(step, from.unwrap_or_else(|| incident.seen_at.clone()));
        }
        if let Some(attempt) = owed(incident) {
            return self.history_since(step, attempt.plan.parent.clone());
        }
        if let Some(request) = &incident.request {
            return self.history_since(step, request.to.clone());
        }
        let (_, from) = basis(step.state, incident, application);
        // Without a verified revision the history is empty, and remedy reports missing evidence (I7).
        let from = from.or_else(|| step.head())?;
        self.history_since(step, from)
    }
}

impl Step<'_> {
    /// Ends the incident if its workloads have recovered without a repair, on the same inputs or on new ones.
    pub(super) fn recovered(&self) -> Option<Transition> {
        let (now, incident, application) = (self.now, self.incident, self.application);
        if incident.targets.is_empty() || incident.request.is_some() || !self.is_impact_over() {
            return None;
        }
        let mut same_inputs = true;
        for (cluster, findings) in incident
            .targets
            .iter()
            .filter(|(cluster, _)| !self.skips(cluster))
        {
            let status = self.status_in(cluster)?;
            let deployed = Deployed::of(status);
            let recovered = recovered_since(findings, status).filter(|_| deployed.is_complete());
            let healthy_since = match status.sight_by(self.sources_of_failure(), recovered) {
                Sight::Well(since) => since,
                Sight::Failing | Sight::NotSeen(_) => return None,
            };
            if now < healthy_since.plus(application.policy.confirm_for)
                || !is_regression_over(incident, cluster, status)
            {
                return None;
            }
            same_inputs &= deployed.inputs?.tree == incident.suspect_tree;
        }
        let (outcome, inputs) = if same_inputs {
            (OutcomeKind::Recovered, "the same")
        } else {
            (OutcomeKind::Superseded, "other")
        };
        let message = format!(
            "every cluster that showed the failure is healthy again with {inputs} manifests"
        );
        Some(end(outcome, message, vec![]))
    }
}

/// The revision where the search for causes starts: the oldest verified one of the incident's targets. If that revision itself
/// fails, the search starts at the verified one that it recently replaced. A finding may name another one.
fn basis(
    state: &MemberState,
    incident: &Incident,
    application: &Application,
) -> (Basis, Option<Revision>) {
    let status = |cluster: &ClusterName| {
        let key = TargetKey::new(&application.name, cluster);
        state.statuses.get(&key)
    };
    let findings = incident.targets.iter();
    let findings =
        findings.flat_map(|(cluster, all)| all.iter().map(move |finding| (cluster, finding)));
    let mut earlier: Vec<AppliedInputs> = Vec::new();
    let mut is_likely = true;
    for (cluster, finding) in findings {
        let workload = &finding.symptom.workload;
        let began = finding
            .trouble
            .as_ref()
            .map_or(finding.since, |trouble| trouble.since);
        let known = status(cluster).filter(|status| {
            let follows_version = finding.outage.as_ref().is_none_or(|blame| {
                matches!(
                    blame.impact.contrast,
                    Contrast::NewPods | Contrast::NewPodsLater
                )
            });
            finding.change == Change::Unchanged
                && follows_version
                && incident.attempts.is_empty()
                && has_likely_cause(status, workload, began)
        });
        let known = known.and_then(|status| status.earlier.get(&workload.to_string()));
        is_likely &= known.is_some();
        earlier.extend(known.map(|known| known.verified.clone()));
    }
    let oldest = |all: Vec<AppliedInputs>| {
        let oldest = all.into_iter().min_by_key(|applied| applied.at);
        oldest.map(|applied| applied.revision)
    };
    if is_likely && !earlier.is_empty() {
        return (Basis::Earlier, oldest(earlier));
    }
    let mut working = Vec::new();
    for (cluster, findings) in &incident.targets {
        let status = status(cluster);
        let named = Vec::from_iter(
            findings
                .iter()
                .filter_map(|finding| last_working(status, finding)),
        );
        if named.is_empty() || named.len() < findings.len() {
            working.extend(status.and_then(|status| status.verified.clone()));
        }
        working.extend(named);
    }
    (Basis::Verified, oldest(working))
}

/// Why healing is frozen for an application's repository.
pub(super) fn frozen(
    state: &MemberState,
    sources: &Sources,
    application: &Application,
) -> Option<String> {
    let head = state.heads.get(&application.repository)?;
    if let Some(reason) = &head.frozen {
        return Some(reason.clone());
    }
    if sources.configured_in(&application.name).len() > 1 {
        return Some("more than one repository configures the application".to_owned());
    }
    let effective = sources.effective.get(&application.repository)?;
    let Some(why) = effective.kept.get(&application.name) else {
        return effective.stopped.clone();
    };
    Some(format!(
        "the application's configuration is invalid, so regraft keeps using the last valid one: {why}"
    ))
}

/// Whether metrics show that every measured finding is over. Missing metrics prove nothing.
pub(super) fn is_regression_over(
    incident: &Incident,
    cluster: &ClusterName,
    status: &TargetStatus,
) -> bool {
    let findings = incident.targets.get(cluster).into_iter().flatten();
    let mut measured =
        findings.filter(|finding| finding.symptom.class.is_measured() && finding.outage.is_none());
    measured.all(|finding| {
        let workload = finding.symptom.workload.to_string();
        status.signals.is_some() && !status.troubles.contains_key(&workload)
    })
}

/// A `Wait` transition that records the plan.
fn with_plan(reason: StepReason, message: String, plan: Box<Plan>) -> Transition {
    Transition::Wait {
        reason: reason.to_string(),
        message,
        guards: plan.guards.clone(),
        rejected: plan.rejected.clone(),
        plan: Some(plan),
    }
}
