//! Gives a cluster the replica counts that its Application sets for it.
//!
//! Guarantees: the counts are no release, so nothing holds them back. While a commit is held back, regraft writes only the counts,
//! and never one that this commit brings.

use crate::{Effect, Level, Outbox, Target};
use regraft_diff::stamp;
use regraft_model::apply::{Act, ActOutcome, ActRequest};
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::overrides::{Override, bounds_of};
use regraft_model::plan::{Bound, Count};
use regraft_model::{Application, ClusterName, Object, ObjectKey, Seconds, Timestamp};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The time for a write and for its watch event, before it is repeated.
const RETRY_AFTER: Seconds = Seconds(10);

/// The objects with the counts of a cluster. `installation` is absent for objects without regraft's marks.
pub(crate) fn with_counts<'a>(
    mut objects: Cow<'a, [Object]>,
    (application, cluster): (&Application, &ClusterName),
    installation: Option<&str>,
) -> Cow<'a, [Object]> {
    let Some(counts) = application.overrides.get(cluster) else {
        return objects;
    };
    for index in 0..objects.len() {
        if let Some(changed) = counts.applied_to(&objects[index]) {
            objects.to_mut()[index] = match installation {
                Some(installation) => {
                    stamp(&application.name, installation, vec![changed]).remove(0)
                }
                None => changed,
            };
        }
    }
    objects
}

/// Whether an object differs because its Application has other counts now. Drift leaves the digest as it is.
pub(super) fn has_new_count(key: &ObjectKey, paths: &[String]) -> bool {
    paths.iter().any(|path| is_count(key, path))
        && paths.iter().any(|path| path.contains(DIGEST_ANNOTATION))
}

/// The objects that have a new count, and differ in nothing else.
pub(super) fn only_rescaled(out_of_sync: Vec<(ObjectKey, Vec<String>)>) -> BTreeSet<ObjectKey> {
    let rescaled = out_of_sync.into_iter().filter(|(key, paths)| {
        has_new_count(key, paths)
            && paths
                .iter()
                .all(|path| is_count(key, path) || path.contains(DIGEST_ANNOTATION))
    });
    rescaled.map(|(key, _)| key).collect()
}

fn is_count(key: &ObjectKey, path: &str) -> bool {
    let mut fields = bounds_of(key).iter().map(|bound| bound.field(key));
    fields.any(|field| path.strip_prefix(".spec.") == Some(field))
}

/// Writes the counts of a target that waits for a commit. All of its state can be lost.
#[derive(Debug, Default)]
pub(crate) struct HeldCounts {
    /// The number of the request under way.
    sent: Option<u64>,
    retry_at: Timestamp,
    /// The last failure, which is logged once.
    failure: Option<String>,
}

impl HeldCounts {
    pub(super) fn write(&mut self, target: Target<'_>, out: &mut Outbox) {
        let Some(request) = request(target) else {
            self.retry_at = Timestamp::default();
            return;
        };
        if target.now >= self.retry_at && target.state.is_confirmed(target.now) {
            let number = out.next_request();
            (self.sent, self.retry_at) = (Some(number), target.now.plus(RETRY_AFTER));
            out.push(Effect::Act(Box::new(ActRequest { number, ..request })));
        }
        out.queue.add_at(target.key, self.retry_at);
    }

    pub(crate) fn is_writing(&self) -> bool {
        self.sent.is_some()
    }

    pub(crate) fn acted(&mut self, outcome: &ActOutcome, out: &mut Outbox) {
        if self.sent.take_if(|sent| *sent == outcome.number).is_none() {
            return;
        }
        let failure = outcome
            .failures
            .first()
            .map(|failure| failure.message.clone());
        if let Some(message) = failure.as_ref().filter(|_| failure != self.failure) {
            let message = format!("regraft cannot set the replicas of this cluster: {message}");
            out.log(Level::Warning, &outcome.target.to_string(), message);
        }
        self.failure = failure;
    }
}

/// The writes that are due; none if every live object has its counts.
fn request(target: Target<'_>) -> Option<ActRequest> {
    let (rendered, observed) = (target.rendered()?, target.observed?);
    let none = Override::default();
    let counts = rendered.application.overrides.get(&target.key.cluster);
    let rescaled = rescaled_since_apply(target);
    if counts.is_none() && rescaled.is_empty() {
        return None;
    }
    let counts = counts.unwrap_or(&none);
    let act = |written: &Object| {
        let key = written.key();
        let live = observed
            .live
            .get(&key)
            .filter(|_| !observed.scaled.contains(&key))?;
        let changed = bounds_of(&key).iter().filter_map(|&bound| {
            let count = wanted(counts, &rescaled, (written, live), bound);
            (count != bound.of(live)).then(|| (bound.field(&key).to_owned(), count))
        });
        let counts = BTreeMap::from_iter(changed);
        (!counts.is_empty()).then(|| Act::Scale {
            object: key.clone(),
            api_version: written.text("/apiVersion").to_owned(),
            counts,
        })
    };
    let acts = Vec::from_iter(rendered.objects.iter().filter_map(act));
    (!acts.is_empty()).then(|| ActRequest {
        target: target.key.clone(),
        revision: rendered.revision.clone(),
        installation: rendered.installation.clone(),
        access: rendered.application.access.clone(),
        acts,
        ..ActRequest::default()
    })
}

/// The count for a live object. Its present count stands in for that of the manifests, which the held commit may change.
fn wanted(
    counts: &Override,
    rescaled: &[&Count],
    (written, live): (&Object, &Object),
    bound: Bound,
) -> u32 {
    let (at_head, present) = (counts.count(written, bound), bound.of(live));
    let was_added = rescaled.iter().any(|Count { scale, .. }| {
        let ends = (scale.from.min(scale.to), scale.from.max(scale.to));
        (scale.object(), scale.bound, ends) == (&written.key(), bound, (at_head, present))
    });
    if was_added {
        at_head
    } else {
        counts.count(live, bound)
    }
}

/// The counts that regraft has committed for a target since its last release.
fn rescaled_since_apply<'a>(target: Target<'a>) -> Vec<&'a Count> {
    let applied = target.reported().and_then(|status| status.applied.as_ref());
    let incidents = target.state.incidents.values();
    let repairs = incidents.flat_map(|incident| incident.repairs());
    let recent = repairs.filter(|repair| applied.is_some_and(|applied| applied.at <= repair.at));
    let counts = recent.flat_map(|repair| repair.plan.action.counts());
    counts.filter(|count| count.target == *target.key).collect()
}
