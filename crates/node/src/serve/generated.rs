//! Keeps the passwords, keys and certificates that a cluster has, when regraft writes a chart that generates them.
//!
//! Expected flow: read the live objects that depend on the chart's seed, build the chart again with them, and put the
//! differences into the staged objects.
//! Guarantees: after any failure nothing is written. The live values go only to the builder and back to their cluster.

use super::git::Git;
use crate::clock;
use regraft_cluster::Cluster;
use regraft_diff::{keep_generated, stamp};
use regraft_model::apply::{ApplyFailure, KindVersion, Retry, StagedObject};
use regraft_model::build::Existing;
use regraft_model::config::Application;
use regraft_model::{Object, ObjectKey, Revision, Severity};
use regraft_render::manifests;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The builder gets the time in whole days, so that it can reuse its result.
const DAY_S: i64 = 24 * 60 * 60;

/// A chart with a seed, at the revision that is being applied.
pub(super) struct SeededChart {
    /// Absent if this member's configuration lacks the repository.
    pub(super) git: Option<Git>,
    pub(super) application: Arc<Application>,
    pub(super) revision: Revision,
}

impl SeededChart {
    /// Changes the staged objects. `earlier` are the objects of the last release: a password may have moved out of one.
    pub(super) async fn keep_existing(
        &self,
        cluster: &Cluster,
        mut staged: Vec<&mut StagedObject>,
        earlier: Vec<ObjectKey>,
    ) -> Result<(), ApplyFailure> {
        staged.retain(|staged| staged.object.is_confidential());
        if staged.is_empty() {
            return Ok(());
        }
        let seeded = self.build(None).await?;
        let mut wanted: Vec<_> = seeded
            .iter()
            .map(|(key, object)| (KindVersion::of(object), key.clone()))
            .collect();
        let secrets = earlier.into_iter().filter(|key| {
            key.group.is_empty() && key.kind == "Secret" && !seeded.contains_key(key)
        });
        wanted.extend(secrets.map(|key| (KindVersion::new("v1", "Secret"), key)));
        let access = self.application.access.clone();
        let live = cluster.read_existing(access, &wanted).await?;
        if live.is_empty() {
            return Ok(());
        }
        let existing = Existing {
            objects: live.into_iter().map(|object| object.0).collect(),
            now_s: clock::now().0 / 1000 / DAY_S * DAY_S,
        };
        let kept = self.build(Some(existing)).await?;
        for staged in staged {
            let key = staged.object.key();
            // Only the server knows that a custom kind has no namespace.
            let is_same = |built: &&ObjectKey| {
                (&built.group, &built.kind, &built.name) == (&key.group, &key.kind, &key.name)
                    && (key.namespace.is_empty() || key.namespace == built.namespace)
            };
            let built = seeded.keys().find(is_same);
            if let Some((seeded, kept)) = built.and_then(|key| seeded.get(key).zip(kept.get(key))) {
                keep_generated(staged, seeded, kept);
            }
        }
        Ok(())
    }

    /// The stamped objects that depend on a secret.
    async fn build(
        &self,
        existing: Option<Existing>,
    ) -> Result<BTreeMap<ObjectKey, Object>, ApplyFailure> {
        let unreadable = |message: String| ApplyFailure {
            key: None,
            retry: Retry::Transient,
            reason: "SourceUnreadable".to_owned(),
            message,
        };
        let git = self.git.as_ref();
        let git = git.ok_or_else(|| unreadable("this member lacks the repository".to_owned()))?;
        let mut application = Application::clone(&self.application);
        application.build.existing = existing;
        let files = git.files(self.revision.clone(), application).await;
        let files = files.map_err(unreadable)?;
        let mut problems = files.built.iter().flat_map(|built| &built.problems);
        if let Some(problem) = problems.find(|problem| problem.severity == Severity::Error) {
            return Err(ApplyFailure {
                key: None,
                // A person may delete the object, without a commit.
                retry: Retry::Waiting,
                reason: problem.reason.clone(),
                message: format!(
                    "{}: {}; {}",
                    problem.location, problem.message, problem.action
                ),
            });
        }
        let rendered = manifests(&self.application, &files).objects.into_iter();
        let objects = rendered.map(|rendered| rendered.object);
        let objects = objects.filter(Object::is_confidential).collect();
        let stamped = stamp(&self.application.name, "", objects).into_iter();
        Ok(stamped.map(|object| (object.key(), object)).collect())
    }
}
