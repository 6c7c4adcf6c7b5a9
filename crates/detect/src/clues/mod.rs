//! Observations for and against the causes of a failure: workload, pods, node, dependency, change.
//!
//! Guarantees: a clue is decisive only if it explains the failure without a commit. A commit that asks for something new,
//! such as more memory, another registry or another host, is not excused by its own symptom. Weights and subjects hold no
//! counts or times, so they stay the same while the failure does.

mod callees;
mod dependency;

mod outside_error;
mod placement;
mod pods;
mod recovery;
mod registry;

pub(crate) use callees::known_callees;
pub(crate) use outside_error::{
    OutsideError, checksum_name, crashes, is_final_line, is_in_name, outside_error_of,
    unreachable_host,
};
pub(crate) use placement::{refused_creation, unhealthy_node};
pub use recovery::RecoveryGrace;
#[doc(hidden)]
pub use recovery::RecoveryGrace as Excuses;

use crate::census::Census;
use crate::container::ContainerStatus;
use crate::view::{Age, WorkloadView, is_ready};
use regraft_model::diagnosis::Layer;
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::{Cause, Clue, Object, Observation, Ratio, Timestamp};
use serde_json::Value;
use std::cmp::Reverse;

/// From this weight on, a clue about a node or a dependency rules commits out.
const DECISIVE: u32 = 80;
/// Longest text of a clue, in bytes: clues are replicated.
const MAX_TEXT_BYTES: usize = 240;
/// Longest subject, in bytes.
const MAX_SUBJECT_BYTES: usize = 128;

/// A failing workload in its cluster.
#[derive(Clone, Debug)]
pub struct Scene<'a> {
    /// The workload.
    pub view: &'a WorkloadView<'a>,
    /// The rest of the cluster.
    pub census: &'a Census,
    /// The ConfigMaps and Secrets that its pods read.
    pub config_maps: Vec<&'a Object>,
    /// How close a commit came to the failure.
    pub suspect: Suspect,
    /// When the failure began.
    pub since: Timestamp,
    /// Now.
    pub now: Timestamp,
}

/// How close a commit came to a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suspect {
    /// The workload fails with inputs that were never verified.
    Unverified,
    /// Its inputs were verified, but came not long before the failure.
    Recent,
    /// No commit came near it.
    Nobody,
}

/// The clues of a failure, the heaviest first.
#[must_use]
pub fn clues(scene: &Scene<'_>) -> Vec<Clue> {
    let pods = scene.failing_pods();
    let mut clues = placement::clues(scene, &pods);
    clues.extend(dependency::clues(scene, &pods));
    clues.extend(pods::clues(scene, &pods));
    normalize(clues)
}

/// The clue that explains a failure without any commit.
#[must_use]
pub fn decisive(clues: &[Clue]) -> Option<&Clue> {
    clues.iter().find(|clue| {
        let is_outside = matches!(clue.cause.layer(), Some(Layer::Node | Layer::Dependency));
        is_outside && !clue.against && clue.weight >= Ratio::percent(DECISIVE)
    })
}

/// Sorts clues, drops repetitions, and makes them fit for replication.
pub(crate) fn normalize(mut clues: Vec<Clue>) -> Vec<Clue> {
    clues.sort_by(|one, other| order(one).cmp(&order(other)));
    clues.dedup_by(|one, other| order(one) == order(other));
    clues.truncate(Clue::MAX_EACH);
    for clue in &mut clues {
        clue.text = quoted(&clue.text);
        clue.subject = truncate(&one_line(&clue.subject), MAX_SUBJECT_BYTES);
    }
    clues
}

/// A text from a cluster, fit for replication.
pub(crate) fn quoted(text: &str) -> String {
    truncate(&redact(&one_line(text)), MAX_TEXT_BYTES)
}

fn order(clue: &Clue) -> (Reverse<Ratio>, Cause, &str) {
    (Reverse(clue.weight), clue.cause, &clue.subject)
}

impl<'a> Scene<'a> {
    /// The Services that the workload's settings name, as namespace and name.
    #[must_use]
    pub fn callees(&self) -> std::collections::BTreeSet<(String, String)> {
        callees::in_settings(self)
    }

    /// The pods of the newest template that fail; without any, those of older templates.
    fn failing_pods(&self) -> Vec<&'a Object> {
        let view = self.view;
        let is_failing = |pod: &&Object| {
            !is_ready(pod)
                || ContainerStatus::of(pod)
                    .any(|container| view.failure(pod, container, self.now).is_some())
        };
        let mut pods: Vec<&Object> = view.live_pods().filter(is_failing).collect();
        if pods.iter().any(|pod| view.age(pod) == Age::Newest) {
            pods.retain(|pod| view.age(pod) == Age::Newest);
        }
        pods
    }

    /// `namespace/name` of the workload.
    fn workload(&self) -> String {
        let workload = self.view.workload;
        format!("{}/{}", workload.namespace(), workload.name())
    }

    /// Whether a suspect commit changed a part of the pod template; none if no older template is left to compare with.
    fn commit_changed<T: PartialEq>(&self, part: impl Fn(&Value) -> T) -> Option<bool> {
        if self.suspect != Suspect::Unverified {
            return Some(false);
        }
        let part = |set: &Object| part(set.pod_spec());
        let newest = self.view.newest_replica_set()?;
        let before = *self.view.older_replica_sets().first()?;
        Some(part(newest) != part(before))
    }
}

/// An observation rules out no commit that may have brought it.
fn unless_commit(observation: Observation, may_be_commit: bool) -> Observation {
    if may_be_commit {
        Observation::FitsCommitToo
    } else {
        observation
    }
}

/// The containers of a pod's spec.
fn containers(spec: &Value) -> impl Iterator<Item = &Value> {
    let lists = [&spec["initContainers"], &spec["containers"]];
    lists.into_iter().filter_map(Value::as_array).flatten()
}

fn contains_any(text: &str, any_of: &[&str]) -> bool {
    let text = text.to_lowercase();
    any_of.iter().any(|words| text.contains(words))
}
