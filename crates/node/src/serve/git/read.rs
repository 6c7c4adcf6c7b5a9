//! What is read of revisions that are here: configurations and applications. Folders of kustomize and Helm are built.

use super::Worker;
use super::reload::Incomplete;
use crate::build::Made;
use crate::failure;
use regraft_model::config::Application;
use regraft_model::git::Snapshot;
use regraft_model::problem::Severity;
use regraft_model::source::{Revision, SourceTree, TreeId};
use regraft_model::sources::is_unavailable;
use regraft_render::configuration;
use regraft_repo::Error;

/// What a member can apply: of a build that went wrong it knows nothing.
pub(super) fn whole((id, tree): (TreeId, SourceTree)) -> Result<(TreeId, SourceTree), String> {
    let problems = tree.built.iter().flat_map(|built| &built.problems);
    let errors = problems.filter(|problem| problem.severity == Severity::Error);
    let errors: Vec<_> = errors.map(ToString::to_string).collect();
    match errors.is_empty() {
        true => Ok((id, tree)),
        false => Err(errors.join("; ")),
    }
}

impl Worker {
    pub(super) fn load(
        &mut self,
        revision: &Revision,
        mut recorded: Vec<Application>,
    ) -> Result<Snapshot, Error> {
        self.ensure(revision)?;
        let mut snapshot = self.repository.snapshot(revision)?;
        let (fleet, _) = configuration(&self.name, &snapshot.config);
        recorded.retain(|it| !fleet.applications.contains_key(&it.name));
        let (progress, mut lacks_source) = (self.builds.fetcher.progress(), false);
        for application in fleet.applications.values().chain(&recorded) {
            let id = match self.build(revision, application) {
                Ok(made) => made.map(|made| {
                    lacks_source |= made.built.problems.iter().any(is_unavailable);
                    made.id
                }),
                // Whoever reads it is told why; the others go on.
                Err(_) => Some(TreeId(revision.0.clone())),
            };
            let name = application.name.clone();
            snapshot.built.extend(id.map(|id| (name, id)));
        }
        self.incomplete = lacks_source.then(|| Incomplete {
            revision: revision.clone(),
            recorded,
            progress,
        });
        Ok(snapshot)
    }

    pub(super) fn read(
        &mut self,
        revision: &Revision,
        application: &Application,
    ) -> Result<(TreeId, SourceTree), Error> {
        self.ensure(revision)?;
        self.source(revision, application)
    }

    pub(super) fn source(
        &self,
        revision: &Revision,
        application: &Application,
    ) -> Result<(TreeId, SourceTree), Error> {
        let read = self.repository.read(revision, &application.path);
        let Some(made) = self.build(revision, application)? else {
            return read.map(|(id, tree)| (id, self.builds.decrypted(tree, application)));
        };
        let tree = match read {
            // The folder is in a source or a submodule.
            Err(Error::PathMissing { .. } | Error::NotAFolder { .. })
                if !application.build.sources.is_nothing() =>
            {
                SourceTree {
                    revision: revision.clone(),
                    ..SourceTree::default()
                }
            }
            read => read?.1,
        };
        Ok((made.id.clone(), made.of(tree, &application.path)))
    }

    /// What a tool makes of an application; nothing where its manifests are plain.
    pub(super) fn build(
        &self,
        revision: &Revision,
        application: &Application,
    ) -> Result<Option<Made>, Error> {
        let tree = self.repository.tree(revision)?;
        let release = application.name.as_str();
        let made = self.builds.build(tree, application, release);
        let made = made.map_err(|error| Error::Request {
            problem: failure::chain(&error),
        })?;
        Ok(made.map(Made::for_clusters))
    }
}
