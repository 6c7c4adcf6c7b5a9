//! Sends applies, backs off after failures and in fights, and records the results.

use super::conflicts::ceded_warning;
use super::{
    APPLY_TIMEOUT_MS, FIGHT_WINDOW_MS, FIRST_BACKOFF_MS, InFlight, Inputs, MAX_BACKOFF_MS, Syncer,
};
use crate::deployed::sync_status;
use crate::queue::backoff_ms;
use crate::small_map::SmallMap;
use crate::{Effect, Level, ObservedCluster, Outbox, Sources, Target};
use regraft_diff::KnownEqual;
use regraft_model::apply::{ApplyFailure, ApplyOutcome, ApplyRequest, Retry, Written};
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::text::{SubjectError, truncate, without_repeats};
use regraft_model::{InvariantId, Location, Object, ObjectKey, SyncReason, Timestamp};
use std::collections::BTreeSet;

/// Most failures or objects that one status names.
const MAX_REPORTED: usize = 20;
/// Most bytes of that list: statuses are replicated.
const MAX_REPORTED_BYTES: usize = 16 * 1024;
/// Most objects that are named as waiting for one that failed.
const MAX_WAITING_NAMED: usize = 3;

impl Syncer {
    /// Records a drift correction. The first is immediate, and repeated ones back off.
    fn note_drift(&mut self, now: Timestamp) {
        let soon = self
            .corrected_at
            .is_some_and(|at| now.millis_since(at) < FIGHT_WINDOW_MS);
        self.fights = if soon {
            self.fights.saturating_add(1)
        } else {
            0
        };
        self.corrected_at = Some(now);
        if self.fights > 0 {
            let fight_pause = backoff_ms(self.fights, FIRST_BACKOFF_MS, MAX_BACKOFF_MS);
            self.backoff_until = Timestamp(now.0 + fight_pause);
        }
    }

    /// Caches the objects that the server returned, except those that were deleted since.
    fn note_written(&mut self, objects: Vec<(Object, Written)>, observed: &mut ObservedCluster) {
        for (object, written) in objects {
            let key = object.key();

            if written == Written::Unchanged {
                self.conflicts.forget_rounds(&key);
            }
            let sent = self.in_flight.as_ref();
            if sent.is_none_or(|sent| !sent.gone.contains(&key)) {
                self.known_equal.insert(key, KnownEqual::of(&object));
                observed.upsert(object);
            }
        }
    }

    /// Sends a request if the target may be written to now, and returns the sync status.
    pub(super) fn apply(
        &mut self,
        target: Target<'_>,
        was_synced: bool,
        work: Work,
        out: &mut Outbox,
    ) -> SyncStatus {
        let inputs = target.base().map(|rendered| Inputs {
            tree: rendered.tree.clone(),
            application: rendered.application.clone(),
        });
        let requested = target.state.syncs.get(&target.key.application);
        let requested = requested.map_or(0, |sync| sync.fence.0);
        let in_flight = self.in_flight.as_ref().filter(|sent| {
            // New inputs do not wait: the runner replaces the apply in flight.
            sent.inputs == inputs && target.now.millis_since(sent.since) < APPLY_TIMEOUT_MS
        });
        if let Some(sent) = in_flight {
            return sync_status(
                SyncState::OutOfSync,
                SyncReason::Applying,
                sent.writes.clone(),
            );
        }
        if !target.state.is_confirmed(target.now) {
            let message = "this member cannot confirm that its state is up to date, so it does not write to the cluster";
            out.queue.add_at(target.key, target.now);
            if !std::mem::replace(&mut self.awaits_proof, true) {
                out.prevented(InvariantId::I2);
            }
            return sync_status(SyncState::OutOfSync, "NotConfirmed", message);
        }
        if self.last_inputs != inputs {
            self.failed.clear();
            self.pods.clear();
        } else if requested <= self.last_sync_request
            && let Some(status) = self.paused(target, &work, out)
        {
            return status;
        }
        // Replacing pods is no drift correction.
        if was_synced && !work.request.only_replaces() {
            self.note_drift(target.now);
            let ceded = self
                .conflicts
                .record(target.now, FIGHT_WINDOW_MS, &work.out_of_sync);
            if !ceded.is_empty() {
                let subject = work.request.target.to_string();
                for (object, path) in &ceded {
                    out.log(Level::Warning, &subject, ceded_warning(object, path));
                }
                // The fight is over. The next apply notes the fields in their objects, and must not wait.
                self.backoff_until = target.now;
                out.queue.add_at(target.key, target.now);
                return sync_status(SyncState::OutOfSync, SyncReason::Applying, work.differs);
            }
        }
        self.last_sync_request = requested;
        self.last_inputs.clone_from(&inputs);
        self.send(target, inputs, work, out)
    }

    /// The status during a backoff, after a failure or in a fight.
    fn paused(&mut self, target: Target<'_>, work: &Work, out: &mut Outbox) -> Option<SyncStatus> {
        let observed = target.observed?;
        let replaces = work.request.only_replaces();
        let failed_before = if replaces {
            &mut self.pods
        } else {
            &mut self.failed
        };
        let fight_pause =
            (!replaces && self.backoff_until > target.now).then_some(self.backoff_until);
        let until = failed_before
            .paused_until(target.now, observed)
            .max(fight_pause)?;
        out.queue.add_at(target.key, until);
        Some(backoff_status(&failed_before.failures, work))
    }

    fn send(
        &mut self,
        target: Target<'_>,
        inputs: Option<Inputs>,
        work: Work,
        out: &mut Outbox,
    ) -> SyncStatus {
        let Work {
            mut request,
            differs,
            out_of_sync,
        } = work;
        self.awaits_proof = false;
        request.number = out.next_request();
        let name = &request.target.application;
        let retiring = target
            .state
            .retiring
            .get(name)
            .map(|retiring| &retiring.application);
        if let Some(application) = target.sources.application(name).or(retiring) {
            request.access = application.access.clone();
        }
        let replaces = request.only_replaces();
        self.in_flight = Some(InFlight {
            since: target.now,
            number: request.number,
            inputs,
            inventory: (!replaces).then(|| request.inventory.clone()),
            writes: differs.clone(),
            gone: BTreeSet::new(),
            rescaled: super::counts::only_rescaled(out_of_sync),
        });

        out.push(Effect::Apply(Box::new(request)));
        sync_status(SyncState::OutOfSync, SyncReason::Applying, differs)
    }

    pub(crate) fn applied(
        &mut self,
        sources: &Sources,
        now: Timestamp,
        mut outcome: ApplyOutcome,
        observed: &mut ObservedCluster,
        out: &mut Outbox,
    ) {
        let target = outcome.target.clone();
        if let Some(rendered) = sources.rendered.of(&target) {
            locate(&mut outcome.failures, &rendered.locations);
        }

        let is_equal = |(_, written): &(_, Written)| *written == Written::Unchanged;
        if outcome.objects.iter().any(is_equal) {
            out.prevented(InvariantId::I6);
        }
        let made: Vec<ObjectKey> = outcome
            .objects
            .iter()
            .map(|(object, _)| object.key())
            .collect();
        for key in outcome.pruned.iter().filter(|key| !made.contains(key)) {
            // The watch will report the deletion too.
            observed.evict(key);
        }
        self.note_written(outcome.objects, observed);
        // The result of a superseded apply only updates the cache.
        let sent = self.in_flight.take_if(|sent| sent.number == outcome.number);
        let Some(sent) = sent else {
            return;
        };

        let Some(inventory) = sent.inventory else {
            // It only replaced pods.
            return self.pods.record(now, outcome.failures, observed);
        };
        let succeeded = outcome.failures.is_empty();
        self.released = succeeded && inventory.entries.is_empty();
        if let Some(known) = observed.inventories.as_mut() {
            if succeeded {
                known.insert(target.application.0.clone(), inventory);
            } else if let Some(known) = known.get_mut(target.application.as_str()) {
                known.note_made(&inventory, &made);
            }
        }
        self.failed.record(now, outcome.failures, observed);
        if self.failed.tries() == 1 {
            for text in describe_all(&self.failed.failures) {
                out.log(Level::Warning, &target.to_string(), text);
            }
        }
    }
}

/// Adds the file and line to each failure that needs a person.
fn locate(failures: &mut [ApplyFailure], locations: &SmallMap<ObjectKey, Location>) {
    for failure in failures
        .iter_mut()
        .filter(|failure| failure.retry == Retry::Stalled)
    {
        let location = failure.key.as_ref().and_then(|key| locations.get(key));
        if let Some(location) = location {
            failure.message += &format!(" ({location})");
        }
    }
}

fn backoff_status(failures: &[ApplyFailure], work: &Work) -> SyncStatus {
    let Some(worst) = failures.iter().max_by_key(|failure| failure.retry) else {
        let message = format!(
            "another controller or user keeps changing a field that Git sets, so regraft restores it less and less often: \
             {}; remove the field from Git, or stop the other writer (`kubectl get -o yaml --show-managed-fields` shows who it is)",
            work.differs
        );
        return sync_status(SyncState::OutOfSync, "Fighting", message);
    };
    let state = match worst.retry {
        Retry::Stalled => SyncState::Blocked,
        Retry::Transient | Retry::Waiting => SyncState::OutOfSync,
    };
    let mut message = join_limited(describe_all(failures).into_iter(), "; ");
    if let Some(waiting) = waiting(failures, work) {
        message = format!("{message}; {waiting}");
    }
    sync_status(state, &worst.reason, message)
}

/// Names the objects that wait for a failed one.
fn waiting(failures: &[ApplyFailure], work: &Work) -> Option<String> {
    let failed: BTreeSet<&ObjectKey> = failures
        .iter()
        .filter_map(|failure| failure.key.as_ref())
        .collect();
    let objects = work.out_of_sync.iter().map(|(key, _)| key);
    let rest = objects.filter(|key| !failed.contains(key));
    let rest: Vec<String> = rest.map(ToString::to_string).collect();
    let named = rest.len().min(MAX_WAITING_NAMED);
    let names = rest[..named].join(", ");
    match (failed.is_empty() || rest.is_empty(), rest.len() - named) {
        (true, _) => None,
        (_, 0) if named == 1 => Some(format!("{names} is blocked by this error")),
        (_, 0) => Some(format!("{names} are blocked by this error")),
        (_, more) => Some(format!("{names} and {more} more are blocked by this error")),
    }
}

/// Joins the first texts of a list and counts the rest: statuses are replicated.
fn join_limited(texts: impl ExactSizeIterator<Item = String>, separator: &str) -> String {
    let more = texts.len().saturating_sub(MAX_REPORTED);
    let mut texts: Vec<_> = texts.take(MAX_REPORTED).collect();
    if more > 0 {
        texts.push(format!("and {more} more"));
    }
    truncate(&texts.join(separator), MAX_REPORTED_BYTES)
}

/// Describes each distinct failure once. A missing namespace, for example, fails every object in it.
fn describe_all(failures: &[ApplyFailure]) -> Vec<String> {
    without_repeats(failures.iter().map(|failure| {
        let subject = failure.key.as_ref().map(ToString::to_string);
        let mut cause = without_location(&failure.message).to_owned();
        if let Some(key) = &failure.key {
            // The API server quotes the object's name in its message.
            cause = cause.replace(&format!("\"{}\" is ", key.name), "");
        }
        SubjectError {
            subject: subject.unwrap_or_default(),
            cause: format!("{}: {cause}", failure.reason),
            text: describe(failure),
        }
    }))
}

/// A message without the `(file:line:column)` that [`locate`] adds.
fn without_location(message: &str) -> &str {
    let is_location =
        |end: &str| end.ends_with(')') && end.contains(['/', ':']) && !end.contains(' ');
    match message.rsplit_once(" (") {
        Some((start, end)) if is_location(end) => start,
        _ => message,
    }
}

fn describe(failure: &ApplyFailure) -> String {
    let ApplyFailure {
        reason, message, ..
    } = failure;
    match &failure.key {
        Some(key) => format!("{key}: {reason}: {message}"),
        None => format!("{reason}: {message}"),
    }
}

/// The pending writes of a target.
pub(super) struct Work {
    request: ApplyRequest,
    /// The objects to write, with the paths that differ.
    out_of_sync: Vec<(ObjectKey, Vec<String>)>,
    /// Describes the writes, replacements and deletions.
    differs: String,
}

impl Work {
    pub(super) fn new(request: ApplyRequest, out_of_sync: Vec<(ObjectKey, Vec<String>)>) -> Self {
        let written = out_of_sync.iter().map(|(key, paths)| {
            // The digest changes with every other field, and tells a person nothing.
            let mut fields = paths
                .iter()
                .filter(|path| !path.contains(DIGEST_ANNOTATION));
            match (fields.next().or(paths.first()), fields.next()) {
                (None, _) => key.to_string(),
                (Some(path), None) => format!("{key} ({path})"),
                (Some(path), Some(_)) => format!("{key} ({path} and more)"),
            }
        });
        let pods = request.replace.iter();
        let replaced = pods.map(|pod| format!("replace Pod {}/{}", pod.namespace, pod.name));
        let deleted = request.prune.iter().map(|(key, _)| format!("delete {key}"));
        let all: Vec<_> = written.chain(replaced).chain(deleted).collect();
        let differs = join_limited(all.into_iter(), ", ");
        Self {
            request,
            out_of_sync,
            differs,
        }
    }

    /// The status of drift that the application only wants reported.
    pub(super) fn drift_warning(&self) -> SyncStatus {
        let message = format!(
            "the cluster has drifted from Git, and regraft only reports that (`drift: Warn`): {}; run `regraft sync` to correct it",
            self.differs
        );
        sync_status(SyncState::OutOfSync, "Drifted", message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::apply::PodToReplace;

    #[test]
    fn the_summary_names_the_first_path_of_each_object() {
        let key = |name: &str| ObjectKey {
            group: "apps".to_owned(),
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
        };
        let paths = |paths: &[&str]| paths.iter().map(|path| (*path).to_owned()).collect();
        let digest = format!(".metadata.annotations[\"{DIGEST_ANNOTATION}\"]");
        let differs = [
            (key("new"), paths(&[])),
            (key("web"), paths(&[&digest, ".spec.replicas"])),
            (key("api"), paths(&[".spec.paused", ".spec.replicas"])),
        ];
        let request = ApplyRequest {
            prune: vec![(key("old"), "apps/v1".to_owned())],
            replace: vec![PodToReplace {
                namespace: "shop".to_owned(),
                name: "web-1".to_owned(),
                uid: "u".to_owned(),
                version: "1".to_owned(),
            }],
            ..ApplyRequest::default()
        };
        assert_eq!(
            Work::new(request, differs.to_vec()).differs,
            "Deployment.apps shop/new, Deployment.apps shop/web (.spec.replicas), Deployment.apps shop/api \
             (.spec.paused and more), replace Pod shop/web-1, delete Deployment.apps shop/old"
        );
        assert_eq!(Work::new(ApplyRequest::default(), vec![]).differs, "");
    }

    #[test]
    fn a_failure_names_the_objects_that_wait_for_it() {
        let key = |name: &str| ObjectKey {
            kind: "ConfigMap".to_owned(),
            name: name.to_owned(),
            ..ObjectKey::default()
        };
        let describe = |failing: Option<ObjectKey>, names: &[&str]| {
            let failure = ApplyFailure {
                key: failing,
                retry: Retry::Stalled,
                reason: "Immutable".to_owned(),
                message: "delete it".to_owned(),
            };
            let differs: Vec<_> = names.iter().map(|name| (key(name), vec![])).collect();
            let work = Work::new(ApplyRequest::default(), differs);
            backoff_status(&[failure], &work).message
        };
        let alone = "ConfigMap a: Immutable: delete it";
        assert_eq!(describe(Some(key("a")), &["a"]), alone);
        assert_eq!(
            describe(Some(key("a")), &["a", "b"]),
            format!("{alone}; ConfigMap b is blocked by this error")
        );
        assert_eq!(
            describe(Some(key("a")), &["a", "b", "c", "d", "e", "f"]),
            format!(
                "{alone}; ConfigMap b, ConfigMap c, ConfigMap d and 2 more are blocked by this error"
            )
        );
        assert_eq!(describe(None, &["a", "b"]), "Immutable: delete it");
    }

    #[test]
    fn an_error_of_twenty_objects_is_reported_once() {
        let failure = |number: usize| ApplyFailure {
            key: Some(ObjectKey {
                kind: "ConfigMap".to_owned(),
                name: format!("m{number}"),
                ..ObjectKey::default()
            }),
            retry: Retry::Stalled,
            reason: "Forbidden".to_owned(),
            message: format!("configmaps \"m{number}\" is forbidden (m{number}.yaml:1:1)"),
        };
        let failures: Vec<_> = (0..20).map(failure).collect();
        let work = Work::new(ApplyRequest::default(), vec![]);
        assert_eq!(
            backoff_status(&failures, &work).message,
            "ConfigMap m0: Forbidden: configmaps \"m0\" is forbidden (m0.yaml:1:1) \
             (also for ConfigMap m1, ConfigMap m2 and 17 more)"
        );
    }

    #[test]
    fn a_status_names_the_first_failures_and_counts_the_rest() {
        let failure = |message: String| ApplyFailure {
            key: None,
            retry: Retry::Stalled,
            reason: "Invalid".to_owned(),
            message,
        };
        let work = Work::new(ApplyRequest::default(), vec![]);
        let few: Vec<_> = (0..20).map(|at| failure(at.to_string())).collect();
        let message = backoff_status(&few, &work).message;
        assert!(message.ends_with("; Invalid: 19"), "{message}");
        let many: Vec<_> = (0..3_000).map(|at| failure(at.to_string())).collect();
        let message = backoff_status(&many, &work).message;
        assert!(
            message.ends_with("; Invalid: 19; and 2980 more"),
            "{message}"
        );
        let long: Vec<_> = (0..20).map(|at| failure("x".repeat(2_000 + at))).collect();
        assert!(backoff_status(&long, &work).message.len() <= MAX_REPORTED_BYTES);
    }
}
