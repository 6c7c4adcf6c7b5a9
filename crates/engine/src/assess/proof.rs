//! Delays a verification while ready pods prove nothing: until a CronJob has run, or a canary is promoted.
//!
//! Guarantees: every wait has a bound. A return to verified inputs waits only for its promotion.
//! Assumptions: after a restart, the inputs count as applied with the newest commit. That may delay a finding, but never causes one.

use super::health::{HealthContext, change_of};
use super::trouble::Ran;
use crate::small_map::SmallMap;
use regraft_detect::{Confirmation, Held};
use regraft_detect::{Proof, Release};
use regraft_model::finding::{Availability, Change, TargetStatus};
use regraft_model::finding::{Evidence, FailureClass, Symptom, Template};
use regraft_model::workload::Pods;
use regraft_model::{Object, ObjectKey, Policy, Seconds, Timestamp, Trouble};

/// The longest wait for Argo Rollouts or Flagger. A canary may pause until a person promotes it.
const MAX_ANALYSIS: Seconds = Seconds(24 * 3600);
/// Pods that were healthy for this long have served. Without a probe, a crashing pod is ready for moments.
const SERVED_AFTER: Seconds = Seconds(30);

/// The inputs of a target's workloads, and the proof that they lack.
#[derive(Debug, Default)]
pub(super) struct Proofs {
    applied: SmallMap<ObjectKey, (String, Applied)>,
    /// Until when the verification waits.
    pub(super) due: Option<Timestamp>,
}

/// How a workload got its inputs.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Applied {
    /// None until they are applied.
    pub(super) at: Option<Timestamp>,
    /// Whether it already failed with the inputs before them.
    pub(super) follows_failure: bool,
    /// Whether a pod served until they came.
    pub(super) follows_service: bool,
    serves: bool,
    /// Whether this member has seen no other inputs, as after a restart.
    is_first: bool,
    healthy_since: Option<Timestamp>,
    /// With these inputs, or with unverified ones before them.
    has_served: bool,
}

impl HealthContext<'_> {
    /// Helm's verdict on a changed workload. Its healthy pods are those of the previous release.
    pub(super) fn rollback_by_helm(
        &self,
        status: &TargetStatus,
        key: &ObjectKey,
        wanted: &Ran,
    ) -> Option<Held> {
        // Before the first verified revision, any workload may be the one.
        let is_suspect = || {
            status.verified.is_none() || change_of(status, key, &wanted.inputs) == Change::Changed
        };
        let (since, message) = self.rollout.rolled_back.filter(|_| is_suspect())?;
        let evidence = Evidence {
            object: self.application.deployer.as_ref()?.object.clone(),
            at: *since,
            field: "status.conditions[Remediated]".to_owned(),
            text: message.clone(),
        };
        let symptom = Symptom {
            workload: key.clone(),
            class: FailureClass::RolloutAborted,
            template: Template::Newest,
            newest_template: Some(key.clone()),
            evidence: vec![evidence],
        };
        Some(Held {
            symptom,
            since: *since,
            confirmation: Confirmation::Confirmed,
        })
    }

    /// A workload since its inputs were applied. Makes the verification wait if they are new and unproven.
    pub(super) fn release<'w>(
        &'w self,
        proofs: &mut Proofs,
        status: &TargetStatus,
        workload: &'w Object,
        wanted: &Ran,
        trouble: Option<&Trouble>,
    ) -> (Release<'w>, Applied) {
        let key = workload.key();
        let is_applied = self.is_settled || self.rollout.unsent.contains(&key);
        let now = Applied {
            at: wanted
                .applied
                .as_ref()
                .filter(|_| is_applied)
                .map(|applied| applied.at),
            follows_failure: trouble.is_some_and(|trouble| trouble.inputs != wanted.inputs),
            ..Applied::default()
        };
        let verified = status.verified_inputs.get(&key.to_string());
        let applied = proofs.track(&key, (&wanted.inputs, verified), now, self.served_before());
        let mut release = Release::new(self.observed.view_of(workload), applied.at);
        if super::untried::is_overdue(status, &key, &self.application.policy, self.now) {
            release = release.with_overdue_start();
        }
        let proof = release.proof();
        let is_new = change_of(status, &key, &wanted.inputs) == Change::Changed;
        if let Some(at) = applied.at
            && (is_new || (proof == Proof::InAnalysis && status.verified.is_some()))
        {
            proofs.require(proof, at, &self.application.policy);
        }
        (release, applied)
    }

    /// Records whether a workload serves, and says what it has done for its users since its inputs came.
    pub(super) fn availability(
        &self,
        proofs: &mut Proofs,
        release: &Release<'_>,
        is_healthy: bool,
    ) -> Availability {
        let workload = release.view.workload;
        let (_, known) = proofs
            .applied
            .get_or_insert_with(workload.key(), Default::default);
        known.has_served |= known
            .healthy_since
            .is_some_and(|since| since <= self.served_before());
        known.healthy_since = known
            .healthy_since
            .or(Some(self.now))
            .filter(|_| known.at.is_some() && (is_healthy || release.newest_pod_serves(self.now)));
        known.serves = release.serves(self.now);
        Availability {
            is_down: !known.serves && workload.workload_kind().pods != Pods::RunToCompletion,
            has_served: known.has_served,
            replaced_at: known.at.filter(|_| known.follows_service),
            only_old_pods_serve: self.runs_repair()
                && known.serves
                && !release.newest_pod_serves(self.now),
        }
    }

    /// Pods that have been healthy since this time have served.
    fn served_before(&self) -> Timestamp {
        let enough = SERVED_AFTER.min(self.application.policy.confirm_for);
        Timestamp(self.now.0 - enough.as_millis())
    }
}

impl Proofs {
    /// Starts a health check, and forgets the workloads that Git does not ask for any more.
    pub(super) fn begin(&mut self, is_wanted: impl Fn(&ObjectKey) -> bool) {
        self.applied.retain(|key, _| is_wanted(key));
        self.due = None;
    }

    /// Records a workload's inputs. Returns how they came: later commits that leave them alone change nothing.
    fn track(
        &mut self,
        key: &ObjectKey,
        (inputs, verified): (&str, Option<&String>),
        now: Applied,
        served_before: Timestamp,
    ) -> Applied {
        let (known, applied) = self
            .applied
            .get_or_insert_with(key.clone(), Default::default);
        if known != inputs {
            *applied = Applied {
                at: None,
                follows_service: applied.serves,
                is_first: known.is_empty(),
                has_served: applied.has_served && verified.is_some_and(|digest| *digest != *known),
                ..now
            };
            inputs.clone_into(known);
        }
        if applied.at.is_none() {
            applied.at = now.at;
            // Nobody knows what they did before this member looked.
            applied.has_served |= applied.is_first && now.at.is_some_and(|at| at <= served_before);
        }
        *applied
    }

    /// Makes the verification wait for the proof of inputs that were applied at this time.
    fn require(&mut self, proof: Proof, applied_at: Timestamp, policy: &Policy) {
        let bound = match proof {
            Proof::Given => return,
            Proof::Awaited => policy.rollout_wait,
            Proof::InAnalysis => MAX_ANALYSIS,
        };
        self.due = self.due.max(Some(applied_at.plus(bound)));
    }
}
