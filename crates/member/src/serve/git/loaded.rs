//! What the newest load found, for commit statuses. The replicated state does not say what a head asks of an application.

use regraft_model::config::Fleet;
use regraft_model::git::Snapshot;
use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::problem::{Problem, Severity};
use regraft_model::source::{Revision, TreeId};

/// One revision of a repository.
pub(in crate::serve) struct Loaded {
    pub(in crate::serve) revision: Revision,
    /// Without those that Git suspends.
    pub(in crate::serve) applications: Vec<Asked>,
    /// The first error in its configuration.
    pub(in crate::serve) problem: Option<String>,
}

/// What a revision asks of one application.
pub(in crate::serve) struct Asked {
    pub(in crate::serve) name: ApplicationName,
    /// Absent if its folder is missing.
    pub(in crate::serve) inputs: Option<TreeId>,
    /// Without those that Git suspends.
    pub(in crate::serve) clusters: Vec<ClusterName>,
}

impl Loaded {
    pub(super) fn of(snapshot: &Snapshot, fleet: &Fleet, problems: &[Problem]) -> Self {
        let applications = fleet.applications.values().filter(|it| !it.suspend);
        let applications = applications.map(|it| Asked {
            name: it.name.clone(),
            inputs: snapshot
                .built
                .get(&it.name)
                .or(snapshot.trees.get(&it.path))
                .cloned(),
            clusters: fleet.active_clusters(it).cloned().collect(),
        });
        let error = problems.iter().find(|it| it.severity == Severity::Error);
        Self {
            revision: snapshot.revision.clone(),
            applications: applications.collect(),
            problem: error.map(ToString::to_string),
        }
    }
}
