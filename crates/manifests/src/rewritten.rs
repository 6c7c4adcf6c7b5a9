//! Finds the commit that has replaced a revision in a force push.
//!
//! Guarantees: a replacement is on the branch, and gives the application exactly the inputs of the revision. Messages, authors
//! and the files of other applications play no part.

use crate::Reader;
use regraft_model::git::{History, HistoryError};
use regraft_model::same_files::SameFiles;
use regraft_model::{Application, Revision, SourceTree, TreeId};
use regraft_process::failure;
use regraft_remedy::Revisions;

/// Most changes of an application that one search goes back. Each may cost a build.
const MAX_SEARCHED_CHANGES: usize = 100;

impl Reader<'_> {
    /// Like [`Self::history`]. If the branch no longer has `from`, the history starts at the commit with the same files.
    pub fn history_of_same_files(
        &self,
        (from, files): (&Revision, &SameFiles),
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        match self.history(from, to, application) {
            Err(HistoryError::Rewritten) => {
                let found = self.replacement((from, files), to, application);
                let from = found.map_err(HistoryError::Unreadable)?;
                self.history(&from.ok_or(HistoryError::Rewritten)?, to, application)
            }
            history => history,
        }
    }

    /// The commit up to `start`, by first parents, that has the files of a revision; none if there is no such commit.
    pub fn replacement(
        &self,
        (revision, files): (&Revision, &SameFiles),
        start: &Revision,
        application: &Application,
    ) -> Result<Option<Revision>, String> {
        let mut files = files.clone();
        let is_local = self.repository.has(revision);
        if files.inputs.is_none() && is_local.map_err(|error| failure::chain(&error))? {
            let (_, tree) = self.read_as_configured(revision, application)?;
            // A folder that is missing identifies nothing.
            files.inputs = Some(tree.id).filter(|id| !id.0.is_empty());
        }
        let mut next = Some(start.clone());
        let states = std::iter::from_fn(|| {
            let at = next.take()?;
            let state = self.inputs_and_previous(&at, application);
            Some(state.map(|(inputs, previous)| {
                next = previous;
                (at, inputs)
            }))
        });
        files.find(states.take(MAX_SEARCHED_CHANGES))
    }

    /// The inputs at a revision, and the newest commit before it that may have others.
    fn inputs_and_previous(
        &self,
        at: &Revision,
        application: &Application,
    ) -> Result<(TreeId, Option<Revision>), String> {
        let (application, tree) = self.read_as_configured(at, application)?;
        let paths = tree.beyond.files.into_keys().chain(tree.beyond.folders);
        let change = self.newest_change(at, &application, paths.collect())?;
        Ok((tree.id, change.and_then(|commit| commit.parent)))
    }

    /// A member goes on with the last valid configuration of an application while that of a commit is broken.
    fn read_as_configured(
        &self,
        at: &Revision,
        application: &Application,
    ) -> Result<(Application, SourceTree), String> {
        let configured = self.as_configured(at, application)?;
        let configured = configured.unwrap_or_else(|| application.clone());
        let tree = Revisions::source(self, at, &configured)?;
        Ok((configured, tree))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Builds;
    use regraft_repo::{Config, Repository};
    use regraft_testbed::{Author, BareRepository, TestDir};
    use std::collections::BTreeMap;

    const FLEET: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Application, metadata: {name: plain}, spec: {path: base, clusters: [eu], exclude: [kustomization.yaml]}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Application, metadata: {name: built}, spec: {path: overlay, clusters: [eu]}}
";

    #[test]
    fn a_history_starts_at_the_same_files_in_a_clone_without_the_old_commit() {
        let dir = TestDir::new("rewritten").unwrap();
        let remote = BareRepository::create(&dir.path().join("fleet.git")).unwrap();
        let person = remote
            .clone_to(&dir.path().join("alice"), &Author::named("alice"))
            .unwrap();
        let builds = Builds::of_member(dir.path(), &[], BTreeMap::new(), &[]);
        let commit = |colour: &str| {
            let map = format!(
                "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: web, namespace: shop}}, data: {{colour: {colour}}}}}"
            );
            person.write("base/map.yaml", &map).unwrap();
            Revision(person.commit(colour).unwrap())
        };
        let fresh_clone = |name: &str| {
            person
                .git([
                    "push",
                    "--quiet",
                    "--force",
                    "origin",
                    "HEAD:refs/heads/main",
                ])
                .unwrap();
            let config = Config::new("fleet", remote.file_url(), "main", dir.path().join(name));
            let mut repository = Repository::open(config).unwrap();
            repository.fetch(None).unwrap();
            repository
        };
        person.write(".regraft/fleet.yaml", FLEET).unwrap();
        person
            .write("base/kustomization.yaml", "resources: [map.yaml]\n")
            .unwrap();
        person
            .write("overlay/kustomization.yaml", "resources: [../base]\n")
            .unwrap();
        commit("red");
        let squashed = commit("green");
        let verified = commit("blue");
        let old_clone = fresh_clone("old");
        person
            .git(["reset", "--quiet", "--soft", "HEAD~2"])
            .unwrap();
        let same = Revision(person.commit("Green and blue").unwrap());
        let bad = commit("black");
        let head = commit("blue");
        let new_clone = fresh_clone("new");
        assert!(!new_clone.has(&verified).unwrap());

        let [old, new] = [&old_clone, &new_clone].map(|repository| Reader {
            repository,
            builds: &builds,
        });
        let configuration = new_clone.configuration(&head).unwrap();
        let (fleet, problems) = regraft_render::configuration(&"fleet".into(), &configuration);
        assert_eq!(fleet.applications.len(), 2, "{problems:?}");
        for application in fleet.applications.values() {
            let history = |from: &Revision| {
                let files = SameFiles {
                    inputs: Some(old.source(from, application).unwrap().0),
                    followed_by: Some(new.source(&bad, application).unwrap().0),
                };
                new.history_of_same_files((from, &files), &head, application)
            };
            let found = history(&verified).unwrap();
            assert_eq!((&found.from, found.commits.len()), (&same, 2));
            assert_eq!(history(&squashed), Err(HistoryError::Rewritten));
        }
    }
}
