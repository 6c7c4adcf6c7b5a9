//! People who try something while a workload fails for a reason outside Git, and whether that is taken back.

use crate::content::{Content, Flavour};
use crate::git::StoredCommit;
use crate::people::Deed;
use crate::plant::PlantedBug;
use crate::world::{Occurrence, World};
use regraft_model::plan::Plan;
use regraft_model::source::Revision;
use std::collections::BTreeSet;

/// Promised beside the invariants.
const FIXES_STAY: &str =
    "blame: what was committed after a failure began is not reverted without a person";
/// A failure this old has been seen by everybody who sees the cluster.
const PLAIN_MS: i64 = 15_000;

impl World {
    /// Somebody may try a change on a workload that fails, after having looked at it for a while; the trouble then goes
    /// on for longer, which is returned.
    pub(crate) fn expect_mitigation(&mut self, workload: &str) -> i64 {
        // Only this shows who blames the newest commit.
        let is_planted = self.plant == Some(PlantedBug::NewestBlamed);
        if !self.rng.chance(60) && !is_planted {
            return 0;
        }
        let delay = self.rng.range(PLAIN_MS + 2_000, PLAIN_MS + 12_000);
        let workload = workload.to_owned();
        self.after(delay, Occurrence::Do(Deed::Mitigate { workload }));
        delay + 30_000
    }

    /// A change of the template that makes nothing worse, and may be what helps.
    pub(crate) fn mitigate(&mut self, workload: &str) {
        let application = workload.strip_suffix("-worker").unwrap_or(workload);
        let files = self.tip_contents(application).into_iter();
        let deployment = files.into_iter().find_map(|(path, content)| match content {
            Content::Deployment(found) if found.name == workload => Some((path, found)),
            _ => None,
        });
        let Some((path, mut deployment)) = deployment else {
            return;
        };
        deployment.note += 1;
        let blob = self.remote.store.blob(Content::Deployment(deployment));
        let message = format!("Try something for {workload}");
        self.change(&message, [(path, Some(blob))]);
    }

    /// A commit that came while the workloads had been failing for long, in every cluster of the incident, did not make
    /// them fail. If it releases an image that fails by itself, or changes the same field as a reverted commit from
    /// before the failure, it may go back too (docs/adr/013).
    pub(crate) fn check_blame(&mut self, plan: &Plan) {
        let Some(incident) = self.raft.view.incidents.get(&plan.incident) else {
            return;
        };
        if incident.approval.is_some() {
            return;
        }
        let failing = incident.targets.iter().flat_map(|(name, findings)| {
            let cluster = self.cluster_number(name);
            findings
                .iter()
                .map(move |it| (cluster, &it.symptom.workload))
        });
        let since: Option<Vec<i64>> = failing
            .map(|(cluster, workload)| {
                let cluster = &self.clusters[cluster?];
                cluster.failing_since.get(workload).copied()
            })
            .collect();
        let Some(began) = since.and_then(|since| since.into_iter().max()) else {
            return;
        };
        let suspects = plan.undoes().suspects.iter();
        let fields_of_cause: BTreeSet<(String, &str)> = suspects
            .filter_map(|revision| self.remote.store.get(revision))
            .filter(|commit| commit.at <= began + PLAIN_MS)
            .flat_map(|commit| self.changed_fields(commit))
            .collect();
        let came_later = |revision: &&Revision| {
            let commit = self.remote.store.get(revision);
            commit.is_some_and(|it| {
                it.at > began + PLAIN_MS
                    && self.is_new(it, began)
                    && self.is_undone(it, plan)
                    && !self.releases_broken_image(it)
                    && !self
                        .changed_fields(it)
                        .iter()
                        .any(|field| fields_of_cause.contains(field))
            })
        };
        if let Some(innocent) = plan.undoes().suspects.iter().find(came_later) {
            let message = format!(
                "{} reverts {}, which came when everything had been failing for long",
                plan.id,
                innocent.short()
            );
            self.fail_promise(None, FIXES_STAY, message);
        }
    }

    /// The fields of pod templates that a commit changes, each with the name of its workload.
    fn changed_fields(&self, commit: &StoredCommit) -> Vec<(String, &'static str)> {
        let store = &self.remote.store;
        let parent = commit.parent.as_ref().and_then(|parent| store.get(parent));
        let mut fields = Vec::new();
        for (path, blob) in commit.files.iter() {
            let old = parent.and_then(|parent| store.content(parent.files.get(path)?));
            let (Some(Content::Deployment(old)), Some(Content::Deployment(new))) =
                (old, store.content(blob))
            else {
                continue;
            };
            if old.image != new.image {
                fields.push((new.name.clone(), "image"));
            }
            if old.note != new.note {
                fields.push((new.name.clone(), "note"));
            }
        }
        fields
    }

    /// Whether a commit gives a workload a new image whose pods fail for ever.
    fn releases_broken_image(&self, commit: &StoredCommit) -> bool {
        let store = &self.remote.store;
        let image =
            |commit: &StoredCommit, path: &String| match store.content(commit.files.get(path)?)? {
                Content::Deployment(workload) => Some(workload.image.clone()),
                _ => None,
            };
        let parent = commit.parent.as_ref().and_then(|parent| store.get(parent));
        commit.files.keys().any(|path| {
            let new = image(commit, path)
                .filter(|new| parent.and_then(|it| image(it, path)) != Some(new.clone()));
            new.is_some_and(|new| {
                Flavour::BAD.contains(&new.flavour) || new.flavour == Flavour::Picky
            })
        })
    }

    /// Whether a plan changes files that differ from those before a commit. If none does, people have undone it themselves.
    fn is_undone(&self, commit: &StoredCommit, plan: &Plan) -> bool {
        let parent = commit
            .parent
            .as_ref()
            .and_then(|it| self.remote.store.get(it));
        let mut edits = plan.edits.iter();
        edits.any(|edit| parent.is_none_or(|it| it.files.get(&edit.path) != edit.before.as_ref()))
    }

    /// Whether a commit changes workloads, other than to what Git said at a moment. One that was amended, that moves files
    /// or that puts back a folder has a new time and the old content.
    fn is_new(&self, commit: &StoredCommit, then: i64) -> bool {
        let store = &self.remote.store;
        let workloads = |commit: &StoredCommit| {
            let files = commit.files.values();
            let of_workloads =
                files.filter(|blob| matches!(store.content(blob), Some(Content::Deployment(_))));
            of_workloads.cloned().collect::<BTreeSet<_>>()
        };
        let parent = commit.parent.as_ref().and_then(|parent| store.get(parent));
        let (before, now) = (parent.map(workloads).unwrap_or_default(), workloads(commit));
        let mut line = store.line(&commit.revision);
        let said = line
            .find(|it| it.at <= then)
            .map(workloads)
            .unwrap_or_default();
        let only_removes = now.is_subset(&before) && now != before;
        let mut added = now.difference(&before);
        !commit.message.ends_with("(amended)")
            && (only_removes || added.any(|blob| !said.contains(blob)))
    }
}
