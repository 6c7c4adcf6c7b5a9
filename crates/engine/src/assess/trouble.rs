//! Tracks since when a workload is unhealthy, and which inputs it ran on when that began.
//!
//! Expected flow: [`Workloads::observe`] for every observation of a workload. It keeps the trouble that the status carries.
//! Guarantees: inputs that are applied during a trouble did not cause it. A failure counts against inputs only if a pod or a
//! container that started with them shows it.
//! Assumptions: a restarted member gets the reported troubles. It treats containers that it did not see start as old ones, which
//! may delay a finding, but never causes one.

use super::Assessor;
use crate::Target;
use crate::deployed::rollback_of;
use crate::small_map::SmallMap;
use regraft_detect::{Runs, WorkloadView};
use regraft_model::apply::PodToReplace;
use regraft_model::finding::AppliedInputs;
use regraft_model::{FailureClass, Object, ObjectKey, Seconds, Timestamp, Trouble};

/// The kubelet's longest back-off, with a margin. A container that has not restarted by then never will.
const RESTART_WITHIN: Seconds = Seconds(330);
/// A container that ends fails its readiness probe first. Its next start has failed within this time too, or never does.
const CRASH_WITHIN: Seconds = Seconds(60);
/// So many releases in a row that fail are one lasting failure, however quickly they replace each other.
const FAILED_RELEASES: u8 = 3;

/// The workloads of a target.
#[derive(Debug, Default)]
pub(crate) struct Workloads {
    known: SmallMap<ObjectKey, Tracked>,
}

/// One workload since its inputs changed.
#[derive(Debug)]
struct Tracked {
    /// Digest of the inputs that Git asks for.
    inputs: String,
    /// The inputs before them.
    before: Option<Ran>,
    /// The containers that had started when they came.
    runs: Runs,
    /// When they came.
    changed_at: Timestamp,
    well_since: Option<Timestamp>,
    /// Whether its trouble began under these inputs, with nothing but lost readiness, in pods that see new settings as they run.
    began_unready: bool,
    /// How many inputs in a row have failed in the same way, the time when the last of them came, and that way.
    failed_releases: (u8, Timestamp, Option<FailureClass>),
    /// The containers and the revision at the last observation, if regraft learns of new inputs only after they run.
    last_seen: Option<(Runs, Option<AppliedInputs>)>,
}

/// Inputs, and the revision that they were applied with.
#[derive(Clone, Debug)]
pub(super) struct Ran {
    /// Digest of the workload's inputs.
    pub(super) inputs: String,
    /// The revision that was applied then.
    pub(super) applied: Option<AppliedInputs>,
}

/// One observation of a workload.
pub(super) struct SeenWorkload<'a> {
    pub(super) now: Timestamp,
    pub(super) key: &'a ObjectKey,
    pub(super) view: &'a WorkloadView<'a>,
    /// The inputs in Git.
    pub(super) wanted: Ran,
    /// The newest fully applied revision.
    pub(super) applied: Option<AppliedInputs>,
    /// Whether `wanted` has not been sent to the cluster yet.
    pub(super) is_unsent: bool,
    /// Whether `wanted` may have started pods before regraft knew of it.
    pub(super) learns_late: bool,
    /// Since when it fails, if it does.
    pub(super) fails_since: Option<Timestamp>,
    /// Its newest failure.
    pub(super) class: Option<FailureClass>,
    /// Whether nothing fails but readiness.
    pub(super) is_only_unready: bool,
    /// Whether a controller has found that `wanted` fails.
    pub(super) has_verdict: bool,
    /// Whether a rollout has left it without a ready pod.
    pub(super) is_down: bool,
    /// Whether it is healthy.
    pub(super) is_healthy: bool,
    /// How long it must be healthy before a trouble is over.
    pub(super) quiet: Seconds,
}

impl Workloads {
    /// Records an observation of a workload, and returns its trouble.
    pub(super) fn observe(
        &mut self,
        seen: &SeenWorkload<'_>,
        trouble: Option<Trouble>,
    ) -> Option<Trouble> {
        let trouble = trouble.filter(|trouble| !self.is_released_again(seen, trouble));
        let known = self.track(seen);
        known.well_since = if seen.is_healthy {
            known.well_since.or(Some(seen.now))
        } else {
            None
        };
        let (count, counted_at, class) = known.failed_releases;
        if seen.is_healthy {
            known.failed_releases = Default::default();
        } else if counted_at != known.changed_at
            && seen.fails_since.is_some()
            && !seen.is_only_unready
            && known.fails_since_change(seen)
        {
            let count = if class == seen.class { count } else { 0 };
            known.failed_releases = (count.saturating_add(1), known.changed_at, seen.class);
        }
        match (trouble, seen.fails_since) {
            (Some(trouble), _) if known.fails_with_new_inputs(seen, &trouble) => {
                known.began_unready = false;
                Some(seen.wanted.clone().failing_since(trouble.since))
            }
            (Some(trouble), _) => {
                let quiet = known.well_since.map(|since| since.plus(seen.quiet));
                let is_over = quiet.is_some_and(|over| over <= seen.now);
                (!is_over).then_some(trouble)
            }
            // A new pod can fail before a busy controller writes its status. Until then its template is unknown.
            (None, Some(since))
                if seen.now < since.plus(seen.quiet) && known.runs.await_controller(seen.view) =>
            {
                None
            }
            (None, Some(since)) => {
                known.began_unready =
                    seen.is_only_unready && !seen.is_unsent && seen.view.mounts_settings();
                Some(known.ran_when_it_failed(seen).failing_since(since))
            }
            (None, None) => None,
        }
    }

    /// Whether a workload's failure counts against its current inputs.
    pub(super) fn blames_inputs(&self, seen: &SeenWorkload<'_>, trouble: Option<&Trouble>) -> bool {
        let Some(known) = self.known.get(seen.key) else {
            return false;
        };
        trouble.is_none_or(|trouble| trouble.inputs == known.inputs)
            || known.fails_since_change(seen)
            || seen.now >= known.changed_at.plus(RESTART_WITHIN)
    }

    /// Whether one failing release has followed the other for `confirmFor`. Each new template would start that time anew.
    pub(super) fn keeps_failing(&self, seen: &SeenWorkload<'_>, trouble: Option<&Trouble>) -> bool {
        self.known
            .get(seen.key)
            .zip(trouble)
            .is_some_and(|(known, trouble)| {
                let (count, counted_at, _) = known.failed_releases;
                count >= FAILED_RELEASES
                    && counted_at == known.changed_at
                    && seen.now >= trouble.since.plus(seen.quiet)
            })
    }

    /// The trouble that metrics show since a moment. They can arrive late, so it may be older than the inputs.
    pub(super) fn began_at(&self, seen: &SeenWorkload<'_>, since: Timestamp) -> Trouble {
        let known = self.known.get(seen.key);
        let before =
            known.and_then(|known| known.before.as_ref().filter(|_| since < known.changed_at));
        before.unwrap_or(&seen.wanted).clone().failing_since(since)
    }

    /// The containers that had started when a workload's inputs came, and whether this member saw that change. If not, they may
    /// have started with the new inputs.
    pub(super) fn runs_before(&self, workload: &ObjectKey) -> Option<(&Runs, bool)> {
        let known = self.known.get(workload)?;
        Some((&known.runs, known.before.is_some()))
    }

    /// When a trouble may end without an event.
    pub(super) fn next_deadline(&self, now: Timestamp, quiet: Seconds) -> Option<Timestamp> {
        let known = self.known.values();
        let over = known.filter_map(|known| Some(known.well_since?.plus(quiet)));
        over.filter(|at| *at > now).min()
    }

    /// Forgets the workloads that Git does not ask for any more.
    pub(super) fn keep_only(&mut self, is_wanted: impl Fn(&ObjectKey) -> bool) {
        self.known.retain(|key, _| is_wanted(key));
    }

    /// The connection was lost, so containers may have started unseen.
    pub(crate) fn interrupt(&mut self) {
        self.known.clear();
    }

    /// Whether the inputs of a trouble have just come back to a workload that was healthy on others. If they fail again, that is a
    /// new fault, however short the recovery was: it needs a page of its own.
    fn is_released_again(&self, seen: &SeenWorkload<'_>, trouble: &Trouble) -> bool {
        self.known.get(seen.key).is_some_and(|known| {
            known.well_since.is_some()
                && known.inputs != trouble.inputs
                && seen.wanted.inputs == trouble.inputs
        })
    }

    fn track(&mut self, seen: &SeenWorkload<'_>) -> &mut Tracked {
        let fresh = || Tracked {
            inputs: seen.wanted.inputs.clone(),
            before: None,
            runs: Runs::of(seen.view),
            changed_at: seen.now,
            well_since: None,
            began_unready: false,
            failed_releases: Default::default(),
            last_seen: None,
        };
        let known = self.known.get_or_insert_with(seen.key.clone(), fresh);
        let last_seen = std::mem::replace(
            &mut known.last_seen,
            seen.learns_late
                .then(|| (Runs::of(seen.view), seen.applied.clone())),
        );
        if known.inputs != seen.wanted.inputs {
            let inputs = std::mem::replace(&mut known.inputs, seen.wanted.inputs.clone());
            let applied_at = seen
                .applied
                .as_ref()
                .filter(|_| seen.learns_late)
                .map(|applied| applied.at);
            let (runs, applied) =
                last_seen.unwrap_or_else(|| (Runs::of(seen.view), seen.applied.clone()));
            known.before = Some(Ran { inputs, applied });
            known.began_unready = false;
            (known.runs, known.changed_at) = (runs, applied_at.unwrap_or(seen.now));
        } else if seen.is_unsent && known.before.is_some() {
            (known.runs, known.changed_at) = (Runs::of(seen.view), seen.now);
        }
        known
    }
}

impl Ran {
    fn failing_since(self, since: Timestamp) -> Trouble {
        Trouble {
            since,
            inputs: self.inputs,
            applied: self.applied,
        }
    }
}

impl Tracked {
    /// Whether something fails that started with the current inputs.
    fn fails_since_change(&self, seen: &SeenWorkload<'_>) -> bool {
        seen.has_verdict || self.runs.show_failure_since(seen.view, seen.now)
    }

    /// Whether the lost readiness of old runs was only their end, and the runs with the new inputs fail. A mounted file does that.
    fn fails_with_new_inputs(&self, seen: &SeenWorkload<'_>, trouble: &Trouble) -> bool {
        self.began_unready
            && trouble.inputs != self.inputs
            && seen.now < trouble.since.plus(CRASH_WITHIN)
            && self.fails_since_change(seen)
    }

    /// The inputs of a workload that begins to fail now.
    fn ran_when_it_failed(&self, seen: &SeenWorkload<'_>) -> Ran {
        match &self.before {
            Some(before) if !self.fails_since_change(seen) => before.clone(),
            _ => seen.wanted.clone(),
        }
    }
}

impl Assessor {
    /// The pods that hold up a committed rollback, and that no controller replaces.
    pub(crate) fn left_behind(&self, target: Target<'_>) -> Vec<PodToReplace> {
        let parts = (target.rendered(), target.observed);
        let (Some(rendered), Some(observed)) = parts else {
            return Vec::new();
        };
        let Some((repair, restored)) = rollback_of(target.state, rendered) else {
            return Vec::new();
        };
        let committed_at = repair.committed_at;
        let repaired = rendered
            .inputs
            .keys()
            .filter(|key| restored.contains_key(&key.to_string()));
        let mut pods = Vec::new();
        for key in repaired {
            let (Some(workload), Some((runs, is_exact))) =
                (observed.live.get(key), self.workloads.runs_before(key))
            else {
                continue;
            };
            let view = observed.view_of(workload);
            let is_older = |pod: &&Object| {
                let created = Timestamp::parse_rfc3339(pod.text("/metadata/creationTimestamp"));
                is_exact || created.is_some_and(|created| Some(created) < committed_at)
            };
            let left = runs
                .left_behind(&view, target.now)
                .into_iter()
                .filter(is_older);
            pods.extend(left.map(PodToReplace::from));
        }
        pods
    }
}
