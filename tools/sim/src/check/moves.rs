//! What people arrange otherwise stays in the cluster (I5): what links still give, what may be in something that is not
//! read, and what another application has taken over.

use crate::content::{Application, Content};
use crate::git::{REPOSITORY, entries};
use crate::world::World;
use regraft_model::InvariantId;
use regraft_model::apply::ApplyRequest;
use regraft_model::id::TargetKey;
use regraft_model::object::{APPLICATION_LABEL, Object, ObjectKey};
use regraft_model::source::Revision;
use std::collections::BTreeSet;

/// Promised beside the invariants.
const HANDOVER: &str = "handover: an object that moves to another application stays as it is";

impl World {
    /// Why an object may still be in Git though no file that is read gives it: where it was last, something stands that
    /// nobody reads, and no person said that it may go.
    pub(super) fn may_be_unread(
        &self,
        target: &TargetKey,
        revision: &Revision,
        key: &ObjectKey,
    ) -> Option<String> {
        if self.checks.let_go.contains(&(target.clone(), key.clone())) {
            return None;
        }
        let store = &self.remote.store;
        let folder = format!("apps/{}", target.application);
        let now = store.given(&store.get(revision)?.files, &folder);
        if now.unread.is_empty() {
            return None;
        }
        let place = store
            .line(revision)
            .find_map(|commit| store.place_of(&store.given(&commit.files, &folder), key))?;
        let mut unread = now.unread.into_iter();
        let unread = unread.find(|at| place == *at || place.starts_with(&format!("{at}/")))?;
        Some(format!("which may be in {unread}, where it was last"))
    }

    /// An engine asks for deletions: no application asks for these objects at the head that it knows. What the server
    /// never took is not there to be deleted.
    pub(super) fn check_unclaimed(&mut self, member: usize, request: &ApplyRequest) {
        let engine = self.members[member].engine.as_ref();
        let head = engine.and_then(|engine| engine.view().heads.get(&REPOSITORY.into()));
        let Some(revision) = head.map(|head| head.revision.clone()) else {
            return;
        };
        let cluster = &request.target.cluster.0;
        let live = self.clusters.iter().find(|it| it.name == *cluster);
        let is_ours = |key: &ObjectKey| {
            let object = live.and_then(|live| live.objects.get(key));
            let label = object.and_then(|object| object.label(APPLICATION_LABEL));
            label == Some(request.target.application.as_str())
        };
        let pruned = request.prune.iter().map(|(key, _)| key);
        let pruned: BTreeSet<&ObjectKey> = pruned.filter(|key| is_ours(key)).collect();
        let claimed = self.applications_at(&revision).into_iter().find_map(|it| {
            let objects = self.checks.heads.get(&revision)?.get(&it.name)?;
            let mut keys = objects.iter().map(|object| Object(object.clone()).key());
            let key = keys.find(|key| it.clusters.contains(cluster) && pruned.contains(key))?;
            Some((it.name.clone(), key))
        });
        if let Some((name, key)) = claimed {
            let message = format!(
                "{} is to lose {key}, which {name} asks for at {}",
                request.target,
                revision.short()
            );
            self.fail(Some(InvariantId::I5), message);
        }
    }

    /// An apply changed a live object: where only its application is another one, nothing else may be.
    pub(crate) fn check_handover(&mut self, before: &Object, after: &Object) {
        let application = |object: &Object| object.label(APPLICATION_LABEL).map(str::to_owned);
        if application(before).is_none_or(|before| application(after) == Some(before)) {
            return;
        }
        self.checks.tally.handovers += 1;
        let generation = |object: &Object| object.number("/metadata/generation");
        let is_same = before.0["spec"] == after.0["spec"];
        if before.uid() != after.uid() || (is_same && generation(before) != generation(after)) {
            let message = format!("{} is not what it was before it moved", after.key());
            self.fail_promise(None, HANDOVER, message);
        }
    }

    fn applications_at(&self, revision: &Revision) -> Vec<&Application> {
        let store = &self.remote.store;
        let files = store.get(revision).map(|commit| &commit.files);
        let configured = files
            .into_iter()
            .flat_map(|files| entries(files, ".regraft"));
        configured
            .filter_map(|(_, blob)| match store.content(blob) {
                Some(Content::Application(application)) => Some(application),
                _ => None,
            })
            .collect()
    }
}
