//! Finds the release before a failing one in the deployer's history, while regraft has verified none.
//!
//! Guarantees: if older pods still serve, the release has their images and settings. A person approves the way back to it.

use super::old_build::OldBuild;
use super::release::Release;
use super::scene::Scene;
use crate::fleet::Rendered;
use crate::{Feature, Outbox};
use regraft_detect::{is_live, is_ready};
use regraft_model::deployer::{PreviousRelease, SETTINGS_MARK, settings_mark};
use regraft_model::workload::REPLICA_SET;
use regraft_model::{Object, ObjectKey, Revision};
use std::collections::BTreeSet;

/// Tries of one revision. A force push may have removed it.
const MAX_FAILURES: u32 = 3;

/// The search for one target.
#[derive(Debug, Default)]
pub(super) struct PreviousSearch {
    pub(super) build: OldBuild,
    rejected: Vec<Revision>,
    found: Option<PreviousRelease>,
    /// Whether findings have to wait for the result.
    pub(super) is_running: bool,
}

impl PreviousSearch {
    pub(super) fn find(
        &mut self,
        scene: &Scene<'_>,
        running: &Rendered,
        release: &Release,
        out: &mut Outbox,
    ) -> Option<PreviousRelease> {
        let target = scene.target;
        let status = target
            .reported()
            .filter(|status| status.verified.is_none() && target.state.supports(Feature::Coverage));
        let Some(status) = status.filter(|status| {
            !status.troubles.is_empty() || target.open_incidents().next().is_some()
        }) else {
            // Helm's rollback counts at once, so its finding would come before the search.
            *self = Self {
                is_running: status.is_some() && release.rolled_back.is_some(),
                ..Self::default()
            };
            return None;
        };
        self.found = self
            .found
            .take()
            .or_else(|| status.deployer.as_ref()?.previous.clone());
        let failing = Vec::from_iter(
            running
                .digests
                .keys()
                .filter(|key| status.troubles.contains_key(&key.to_string())),
        );
        self.is_running = false;
        for revision in scene.hub.history(scene.unit, &scene.place()?.origin) {
            if self.found.is_some()
                || revision == running.revision
                || self.rejected.contains(&revision)
            {
                continue;
            }
            match self.build.get(scene, &revision, out) {
                Some(earlier) => self.found = judge(scene, &failing, running, &earlier),
                None if self.build.failures < MAX_FAILURES => {
                    self.is_running = true;
                    return None;
                }
                None => {}
            }
            self.build = OldBuild::default();
            self.rejected.push(revision);
        }
        self.found.clone()
    }
}

fn judge(
    scene: &Scene<'_>,
    failing: &[&ObjectKey],
    running: &Rendered,
    earlier: &Rendered,
) -> Option<PreviousRelease> {
    let known = failing
        .iter()
        .filter_map(|key| earlier.digests.get_key_value(*key));
    let changed =
        Vec::from_iter(known.filter(|(key, digest)| running.digests.get(*key) != Some(digest)));
    let mut workloads = earlier
        .objects
        .iter()
        .filter(|object| changed.iter().any(|(key, _)| **key == object.key()));
    let fits_pods = earlier.is_stand_in()
        || workloads.all(|workload| {
            fits_ready_pods(scene, workload)
                && fits_old_set(scene, running, workload) != Some(false)
        });
    (fits_pods && !changed.is_empty()).then(|| PreviousRelease {
        revision: earlier.revision.clone(),
        inputs: changed
            .iter()
            .map(|(key, digest)| (key.to_string(), (*digest).clone()))
            .collect(),
    })
}

/// Whether a ready pod has the images of an earlier template, or no pod is ready.
fn fits_ready_pods(scene: &Scene<'_>, earlier: &Object) -> bool {
    let live = scene.observed.live.get(&earlier.key()).into_iter();
    let pods = live.flat_map(|live| scene.observed.view_of(live).pods);
    let mut ready = pods.filter(|pod| is_live(pod) && is_ready(pod)).peekable();
    let wanted = images(earlier.pod_list("containers"));
    ready.peek().is_none()
        || ready.any(|pod| wanted.is_subset(&images(pod.list("/spec/containers"))))
}

/// Whether an earlier template may be that of the ReplicaSet that serves beside the failing one; none without such a pair.
fn fits_old_set(scene: &Scene<'_>, running: &Rendered, earlier: &Object) -> Option<bool> {
    let key = earlier.key();
    let (live, failing) = (
        scene.observed.live.get(&key)?,
        running.objects.iter().find(|object| object.key() == key)?,
    );
    let mut sets = scene.observed.view_of(live).replica_sets;
    sets.retain(|set| set.kind() == REPLICA_SET.kind && set.number("/spec/replicas") > Some(0));
    let mut serving = sets
        .iter()
        .filter(|set| sets.len() > 1 && set.number("/status/readyReplicas") > Some(0))
        .peekable();
    serving.peek()?;
    let mark = |workload: &Object| u64::from(settings_mark(workload.pod_template()));
    // Unknown and random values give a build other marks than the cluster.
    let fits = mark(failing) != mark(live)
        || serving
            .any(|set| set.0["spec"][SETTINGS_MARK].as_u64().unwrap_or_default() == mark(earlier));
    Some(fits && earlier.pod_template() != failing.pod_template())
}

/// A webhook may have changed their registry.
fn images(containers: &[serde_json::Value]) -> BTreeSet<&str> {
    containers
        .iter()
        .filter_map(|container| container["image"].as_str()?.rsplit('/').next())
        .collect()
}
