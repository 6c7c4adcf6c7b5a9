//! Requests the dry runs of a plan, and caches their results until the head changes.
//!
//! Guarantees: no plan leaves [`Remediation::decide_admitted`] before the clusters have answered for it. The answer is recent if the
//! plan is to be pushed, or is new to its incident.

use super::{DECIDE_AGAIN_MS, Remediation, Step};
use crate::{Effect, Outbox};
use regraft_model::admission::{AdmissionRequest, Ground, Objection};
use regraft_model::git::History;
use regraft_model::plan::Delivery;
use regraft_model::{Plan, Revision, TargetKey, Timestamp};
use regraft_remedy::{Admission, Admissions, Decision, admission_request};
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};

/// How long a passed dry run stays valid. Admission policies may change while a plan waits for approval or a rate limit.
pub(super) const RECENT_MS: i64 = 30_000;
/// An unanswered dry run is retried after this. The edge times out sooner.
const TIMEOUT_MS: i64 = 30_000;
/// Most answers kept for an incident: a few rules for each of its workloads.
const MAX_ANSWERS: usize = 256;

static NONE_YET: Admissions = Admissions::new();

/// The dry runs of one incident.
#[derive(Debug, Default)]
pub(super) struct DryRuns {
    /// The parent commit of their plans.
    parent: Revision,
    answers: Admissions,
    /// The requests that still lack an answer of some cluster.
    open: BTreeMap<String, PendingDryRun>,
}

#[derive(Debug)]
struct PendingDryRun {
    request: AdmissionRequest,
    /// When to retry it.
    retry_at: Timestamp,
    /// When the other clusters last answered.
    answered_at: Option<Timestamp>,
}

impl Remediation {
    /// The answers on the tip of a history.
    pub(super) fn admissions(&self, history: &History) -> &Admissions {
        let runs = Some(&self.dry_runs).filter(|runs| runs.parent == history.to);
        runs.map_or(&NONE_YET, |runs| &runs.answers)
    }

    /// The decision; none while the dry runs of its plan are under way.
    pub(super) fn decide_admitted(
        &mut self,
        step: &mut Step<'_>,
        history: &History,
    ) -> Option<Decision> {
        match step
            .incident
            .class
            .signal()
            .filter(|class| class.is_failover())
        {
            Some(class) => self.decide_parts(step, history, class),
            None => self.decide_alone(step, history),
        }
    }

    /// The same for the step's application alone.
    pub(super) fn decide_alone(
        &mut self,
        step: &mut Step<'_>,
        history: &History,
    ) -> Option<Decision> {
        let runs = &mut self.dry_runs;
        runs.renew(step, step.state, &history.to);
        let decision = self.decide_case(step, history);
        let Decision::Act(plan) = &decision else {
            return Some(decision);
        };
        let runs = &self.dry_runs;
        if runs.has_accepted(step, plan) {
            return Some(decision);
        }
        if runs.open.contains_key(&plan.diff_hash) {
            return None;
        }
        let request = self.with_case(step, history, |case| admission_request(case, plan));
        let Some(request) = request else {
            return Some(decision);
        };
        let runs = &mut self.dry_runs;
        runs.answers.remove(&request.diff_hash);
        let retry_at = send_dry_run(step, step.state, &request);
        let open = PendingDryRun {
            request,
            retry_at,
            answered_at: None,
        };
        runs.open.insert(plan.diff_hash.clone(), open);
        None
    }

    pub(crate) fn dry_run_finished(
        &mut self,
        now: Timestamp,
        request: &AdmissionRequest,
        mut objections: Vec<Objection>,
        out: &mut Outbox,
    ) {
        if self.dry_runs.parent != request.parent {
            return;
        }
        let (runs, hash) = (&mut self.dry_runs, &request.diff_hash);
        let Some(open) = runs.open.get_mut(hash) else {
            return;
        };
        objections.sort();
        // A refusal sorts first, and ends the wait for the other clusters.
        let is_unanswered = objections
            .first()
            .is_some_and(|first| first.ground == Ground::Unanswered);
        if is_unanswered {
            open.retry_at = Timestamp(now.0 + DECIDE_AGAIN_MS);
            open.answered_at = Some(now);
        } else {
            runs.open.remove(hash);
            runs.answers.remove(hash);
        }
        let clusters = request
            .rehearsals
            .iter()
            .flat_map(|rehearsal| &rehearsal.clusters);
        // Keep the first message of a wait, because each new text is a write to the state.
        runs.answers.entry(hash.clone()).or_insert(Admission {
            since: now,
            clusters: clusters.collect::<BTreeSet<_>>().len(),
            objections,
        });
        self.decisions.next_at = now;
        out.queue.incidents = true;
    }
}

impl DryRuns {
    /// Forgets the answers on another head, and repeats the requests that are due.
    fn renew(&mut self, step: &mut Step<'_>, view: &View, head: &Revision) {
        if self.parent != *head || self.answers.len() + self.open.len() >= MAX_ANSWERS {
            *self = Self {
                parent: head.clone(),
                ..Self::default()
            };
        }
        let now = step.now;
        if step.incident.is_approved() {
            // An approved plan outlives a refusal, and somebody may have changed the policy since.
            let open = &self.open;
            self.answers.retain(|hash, answer| {
                open.contains_key(hash) || now.millis_since(answer.since) < RECENT_MS
            });
        }
        for open in self.open.values_mut().filter(|open| open.retry_at <= now) {
            open.retry_at = send_dry_run(step, view, &open.request);
        }
    }

    /// Whether the plan's dry run is still valid.
    fn has_accepted(&self, step: &Step<'_>, plan: &Plan) -> bool {
        let known = step.incident.plan.as_ref();
        let is_reported = plan.delivery != Delivery::Push
            && known.is_some_and(|known| known.diff_hash == plan.diff_hash);
        let answer = self.answers.get(&plan.diff_hash);
        let answered_at = self
            .open
            .get(&plan.diff_hash)
            .and_then(|open| open.answered_at);
        let newest = answer.map(|answer| answered_at.unwrap_or(answer.since));
        newest.is_some_and(|at| is_reported || step.now.millis_since(at) < RECENT_MS)
    }
}

/// Sends a request, and returns the time of its retry.
fn send_dry_run(step: &mut Step<'_>, view: &View, request: &AdmissionRequest) -> Timestamp {
    let targets = request.rehearsals.iter().flat_map(|rehearsal| {
        let clusters = rehearsal.clusters.iter();
        clusters.map(|cluster| TargetKey::new(&rehearsal.application.name, cluster))
    });
    let assigned = targets.filter_map(|target| view.assignments.get(&target));
    step.out.push(Effect::Admit {
        incident: step.incident.id.clone(),
        request: Box::new(request.clone()),
        installation: view.installation.clone().unwrap_or_default(),
        holders: assigned
            .map(|assignment| (assignment.target.clone(), assignment.member))
            .collect(),
    });
    Timestamp(step.now.0 + TIMEOUT_MS)
}
