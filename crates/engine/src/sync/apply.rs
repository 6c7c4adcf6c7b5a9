//! Writes to a cluster: when, how often, and what came of them.

use super::rivals::left_to_others;
use super::{
    APPLY_FORGOTTEN_MS, FIGHT_WINDOW_MS, FIRST_BACKOFF_MS, InFlight, Inputs, MAX_BACKOFF_MS, Syncer,
};
use crate::deployed::sync_status;
use crate::queue::backoff_ms;
use crate::{Effect, Level, ObservedCluster, Outbox, Sources, Target};
use regraft_diff::KnownEqual;
use regraft_model::apply::{ApplyFailure, ApplyOutcome, ApplyRequest, Retry, Written};
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::text::truncate;
use regraft_model::{InvariantId, Location, Object, ObjectKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// Reason of a target that is being written to.
pub(super) const APPLYING: &str = "Applying";
/// Most failures or objects that one status names...
const MAX_REPORTED: usize = 20;
/// ... and most bytes of what it says of them: statuses are replicated.
const MAX_REPORTED_BYTES: usize = 16 * 1024;
/// Most objects that are named as waiting for one that failed.
const MAX_WAITING_NAMED: usize = 3;

impl Syncer {
    /// Nobody committed, yet it differs again: drift. Put back at once, but do not fight for ever.
    fn note_drift(&mut self, now: Timestamp) {
        let soon = self
            .corrected_at
            .is_some_and(|at| now.millis_since(at) < FIGHT_WINDOW_MS);
        self.fights = match soon {
            true => self.fights.saturating_add(1),
            false => 0,
        };
        self.corrected_at = Some(now);
        if self.fights > 0 {
            let calm = backoff_ms(self.fights, FIRST_BACKOFF_MS, MAX_BACKOFF_MS);
            self.backoff_until = Timestamp(now.0 + calm);
        }
    }

    /// Takes in what the server answered of each object, but not of what went away since.
    fn note_written(&mut self, objects: Vec<(Object, Written)>, observed: &mut ObservedCluster) {
        for (object, written) in objects {
            let key = object.key();

            if written == Written::Unchanged {
                self.rivals.forget_rounds(&key);
            }
            let sent = self.in_flight.as_ref();
            if sent.is_none_or(|sent| !sent.gone.contains(&key)) {
                self.known_equal.insert(key, KnownEqual::of(&object));
                observed.see(object);
            }
        }
    }

    /// Sends a request out when the target may be written to now; says how it stands.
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
        let asked = target.state.syncs.get(&target.key.application);
        let asked = asked.map_or(0, |sync| sync.fence.0);
        let under_way = self.in_flight.as_ref().filter(|sent| {
            // Other inputs do not wait for these: the runner lets them take their place.
            sent.inputs == inputs && target.now.millis_since(sent.since) < APPLY_FORGOTTEN_MS
        });
        if let Some(sent) = under_way {
            return sync_status(SyncState::OutOfSync, APPLYING, sent.writes.clone());
        }
        if !target.state.is_confirmed(target.now) {
            let message = "this member has no proof that its state is current: it does not write";
            out.queue.add_at(target.key, target.now);
            if !std::mem::replace(&mut self.unproven, true) {
                out.prevented(InvariantId::I2);
            }
            return sync_status(SyncState::OutOfSync, "NotConfirmed", message);
        }
        if self.tried != inputs {
            self.failed.clear();
            self.pods.clear();
        } else if asked <= self.tried_for
            && let Some(describe) = self.paused(target, &work, out)
        {
            return describe;
        }
        // Pods that are replaced are no drift.
        if was_synced && !work.request.only_replaces() {
            self.note_drift(target.now);
            let ceded = self
                .rivals
                .note(target.now, FIGHT_WINDOW_MS, &work.out_of_sync);
            if !ceded.is_empty() {
                let subject = work.request.target.to_string();
                for (object, path) in &ceded {
                    out.log(Level::Warning, &subject, left_to_others(object, path));
                }
                // The fight is over. The next apply notes the fields in their objects, and must not wait.
                self.backoff_until = target.now;
                out.queue.add_at(target.key, target.now);
                return sync_status(SyncState::OutOfSync, APPLYING, work.differs);
            }
        }
        self.tried_for = asked;
        self.tried.clone_from(&inputs);
        self.send(target, inputs, work, out)
    }

    /// What there is to say while nothing is tried, after a failure or in a fight.
    fn paused(&mut self, target: Target<'_>, work: &Work, out: &mut Outbox) -> Option<SyncStatus> {
        let observed = target.observed?;
        let replaces = work.request.only_replaces();
        let failed_before = match replaces {
            true => &mut self.pods,
            false => &mut self.failed,
        };
        let calm = (!replaces && self.backoff_until > target.now).then_some(self.backoff_until);
        let until = failed_before.left(target.now, observed).max(calm)?;
        out.queue.add_at(target.key, until);
        Some(failed(&failed_before.failures, work))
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
            ..
        } = work;
        self.unproven = false;
        request.number = out.next_request();
        let name = &request.target.application;
        let retiring = target.state.retiring.get(name).map(|it| &it.application);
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
        });

        out.push(Effect::Apply(Box::new(request)));
        sync_status(SyncState::OutOfSync, APPLYING, differs)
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
        let made: Vec<ObjectKey> = outcome.objects.iter().map(|(it, _)| it.key()).collect();
        for key in outcome.pruned.iter().filter(|key| !made.contains(key)) {
            // The watch will say so, too.
            observed.lose(key);
        }
        self.note_written(outcome.objects, observed);
        // The answer to an apply that another one has replaced settles nothing but what was seen.
        let sent = self.in_flight.take_if(|sent| sent.number == outcome.number);
        let Some(sent) = sent else {
            return;
        };

        let Some(inventory) = sent.inventory else {
            // It only replaced pods.
            return self.pods.note(now, outcome.failures, observed);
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
        self.failed.note(now, outcome.failures, observed);
        if self.failed.tries() == 1 {
            for failure in &self.failed.failures {
                out.log(Level::Warning, &target.to_string(), describe(failure));
            }
        }
    }
}

/// Adds where an object is written that only a person can mend.
fn locate(failures: &mut [ApplyFailure], locations: &BTreeMap<ObjectKey, Location>) {
    for failure in failures.iter_mut().filter(|it| it.retry == Retry::Stalled) {
        let location = failure.key.as_ref().and_then(|key| locations.get(key));
        if let Some(location) = location {
            failure.message += &format!(" ({location})");
        }
    }
}

fn failed(failures: &[ApplyFailure], work: &Work) -> SyncStatus {
    let Some(worst) = failures.iter().max_by_key(|failure| failure.retry) else {
        let message = format!(
            "somebody else keeps changing what Git says, and regraft puts it back ever more rarely: {}; remove the field \
             from Git, or stop whoever writes it (`kubectl get -o yaml --show-managed-fields` names them)",
            work.differs
        );
        return sync_status(SyncState::OutOfSync, "Fighting", message);
    };
    let state = match worst.retry {
        Retry::Stalled => SyncState::Blocked,
        Retry::Transient | Retry::Waiting => SyncState::OutOfSync,
    };
    let mut message = first_of(failures.iter().map(describe), "; ");
    if let Some(waiting) = waiting(failures, work) {
        message = format!("{message}; {waiting}");
    }
    sync_status(state, &worst.reason, message)
}

/// What is not written because something else failed.
fn waiting(failures: &[ApplyFailure], work: &Work) -> Option<String> {
    let failed: BTreeSet<&ObjectKey> = failures.iter().filter_map(|it| it.key.as_ref()).collect();
    let objects = work.out_of_sync.iter().map(|(key, _)| key);
    let rest = objects.filter(|key| !failed.contains(key));
    let rest: Vec<String> = rest.map(ToString::to_string).collect();
    let named = rest.len().min(MAX_WAITING_NAMED);
    let names = rest[..named].join(", ");
    match (failed.is_empty() || rest.is_empty(), rest.len() - named) {
        (true, _) => None,
        (_, 0) if named == 1 => Some(format!("{names} waits for that")),
        (_, 0) => Some(format!("{names} wait for that")),
        (_, more) => Some(format!("{names} and {more} more wait for that")),
    }
}

/// The first texts of a list, and how many more there are: a status is replicated.
fn first_of(texts: impl ExactSizeIterator<Item = String>, separator: &str) -> String {
    let more = texts.len().saturating_sub(MAX_REPORTED);
    let mut describe: Vec<_> = texts.take(MAX_REPORTED).collect();
    if more > 0 {
        describe.push(format!("and {more} more"));
    }
    truncate(&describe.join(separator), MAX_REPORTED_BYTES)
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

/// What a target lacks.
pub(super) struct Work {
    request: ApplyRequest,
    /// What is to be written, with the paths that differ.
    out_of_sync: Vec<(ObjectKey, Vec<String>)>,
    /// What differs, what is replaced and what is deleted, for people.
    differs: String,
}

impl Work {
    pub(super) fn new(request: ApplyRequest, out_of_sync: Vec<(ObjectKey, Vec<String>)>) -> Self {
        let written = out_of_sync
            .iter()
            .map(|(key, paths)| match paths.as_slice() {
                [] => key.to_string(),
                [path] => format!("{key} ({path})"),
                [path, ..] => format!("{key} ({path} and more)"),
            });
        let pods = request.replace.iter();
        let replaced = pods.map(|pod| format!("replace Pod {}/{}", pod.namespace, pod.name));
        let deleted = request.prune.iter().map(|(key, _)| format!("delete {key}"));
        let all: Vec<_> = written.chain(replaced).chain(deleted).collect();
        let differs = first_of(all.into_iter(), ", ");
        Self {
            request,
            out_of_sync,
            differs,
        }
    }

    /// The status of drift that the application only wants reported.
    pub(super) fn left_alone(&self) -> SyncStatus {
        let message = format!(
            "changed by nobody's commit, and left as it is (`drift: Warn`): {}; `regraft sync` puts it back",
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
    fn what_differs_is_told_with_the_first_path_of_each_object() {
        let key = |name: &str| ObjectKey {
            group: "apps".to_owned(),
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
        };
        let paths = |paths: &[&str]| paths.iter().map(|it| (*it).to_owned()).collect();
        let differs = [
            (key("new"), paths(&[])),
            (key("web"), paths(&[".spec.replicas"])),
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
    fn what_waits_for_an_object_that_failed_is_named_with_it() {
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
            failed(&[failure], &work).message
        };
        let alone = "ConfigMap a: Immutable: delete it";
        assert_eq!(describe(Some(key("a")), &["a"]), alone);
        assert_eq!(
            describe(Some(key("a")), &["a", "b"]),
            format!("{alone}; ConfigMap b waits for that")
        );
        assert_eq!(
            describe(Some(key("a")), &["a", "b", "c", "d", "e", "f"]),
            format!("{alone}; ConfigMap b, ConfigMap c, ConfigMap d and 2 more wait for that")
        );
        assert_eq!(describe(None, &["a", "b"]), "Immutable: delete it");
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
        let describe = failed(&few, &work).message;
        assert!(describe.ends_with("; Invalid: 19"), "{describe}");
        let many: Vec<_> = (0..3_000).map(|at| failure(at.to_string())).collect();
        let describe = failed(&many, &work).message;
        assert!(
            describe.ends_with("; Invalid: 19; and 2980 more"),
            "{describe}"
        );
        let long = vec![failure("x".repeat(2_000)); 20];
        assert!(failed(&long, &work).message.len() <= MAX_REPORTED_BYTES);
    }
}
