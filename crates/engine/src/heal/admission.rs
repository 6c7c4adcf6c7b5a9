//! Asks the edge for the dry runs of a plan, and keeps their answers while the head stays.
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

/// How long an acceptance counts. Policies change while a plan waits for a person or a rate.
const RECENT_MS: i64 = 30_000;
/// Pause before dry runs are repeated whose answer never came. The edge gives up sooner.
const LOST_MS: i64 = 30_000;
/// Most answers kept for an incident: a few rules for each of its workloads.
const MAX_ANSWERS: usize = 256;

static NONE_YET: Admissions = Admissions::new();

/// The dry runs of one incident.
#[derive(Debug, Default)]
pub(super) struct DryRuns {
    /// The head under their plans.
    parent: Revision,
    answers: Admissions,
    /// The requests that still lack an answer of some cluster.
    open: BTreeMap<String, Open>,
}

#[derive(Debug)]
struct Open {
    request: AdmissionRequest,
    /// When it is sent again.
    again: Timestamp,
    /// When the other clusters last answered.
    heard_at: Option<Timestamp>,
}

impl Remediation {
    /// The answers on the tip of a history.
    pub(super) fn admissions(&self, history: &History) -> &Admissions {
        let runs = Some(&self.dry_runs).filter(|it| it.parent == history.to);
        runs.map_or(&NONE_YET, |it| &it.answers)
    }

    /// The decision; none while the dry runs of its plan are under way.
    pub(super) fn decide_admitted(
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
        let again = ask(step, step.state, &request);
        let open = Open {
            request,
            again,
            heard_at: None,
        };
        runs.open.insert(plan.diff_hash.clone(), open);
        None
    }

    pub(crate) fn admitted(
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
            open.again = Timestamp(now.0 + DECIDE_AGAIN_MS);
            open.heard_at = Some(now);
        } else {
            runs.open.remove(hash);
            runs.answers.remove(hash);
        }
        let clusters = request.rehearsals.iter().flat_map(|it| &it.clusters);
        // A wait keeps its first words, because each new text is a write to the state.
        runs.answers.entry(hash.clone()).or_insert(Admission {
            since: now,
            clusters: clusters.collect::<BTreeSet<_>>().len(),
            objections,
        });
        self.decide_at = now;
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
        for open in self.open.values_mut().filter(|it| it.again <= now) {
            open.again = ask(step, view, &open.request);
        }
    }

    /// Whether the answer with which a plan was decided still counts.
    fn has_accepted(&self, step: &Step<'_>, plan: &Plan) -> bool {
        let known = step.incident.plan.as_ref();
        let is_reported = plan.delivery != Delivery::Push
            && known.is_some_and(|it| it.diff_hash == plan.diff_hash);
        let answer = self.answers.get(&plan.diff_hash);
        let heard_at = self.open.get(&plan.diff_hash).and_then(|it| it.heard_at);
        let newest = answer.map(|it| heard_at.unwrap_or(it.since));
        newest.is_some_and(|at| is_reported || step.now.millis_since(at) < RECENT_MS)
    }
}

/// Sends a request, and returns when to repeat it without an answer.
fn ask(step: &mut Step<'_>, view: &View, request: &AdmissionRequest) -> Timestamp {
    let targets = request.rehearsals.iter().flat_map(|it| {
        let clusters = it.clusters.iter();
        clusters.map(|cluster| TargetKey::new(&it.application.name, cluster))
    });
    let assigned = targets.filter_map(|it| view.assignments.get(&it));
    step.out.push(Effect::Admit {
        incident: step.incident.id.clone(),
        request: Box::new(request.clone()),
        installation: view.installation.clone().unwrap_or_default(),
        holders: assigned.map(|it| (it.target.clone(), it.member)).collect(),
    });
    Timestamp(step.now.0 + LOST_MS)
}
