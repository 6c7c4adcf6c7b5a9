//! The objects of a dry run, as a sync would send them.

use super::member::Member;
use regraft_model::apply::StagedObject;
use regraft_model::config::Application;
use regraft_model::id::ClusterName;
use regraft_model::object::{Object, ObjectKey};

/// What a sync would ask one cluster for.
pub(super) struct Staged {
    pub(super) objects: Vec<StagedObject>,
    pub(super) deletions: Vec<ObjectKey>,
}

/// Stamps all objects of an application, and leaves out hooks and the fields of others. None while the member stops.
pub(super) async fn staged(
    member: &Member,
    installation: &str,
    (application, cluster): (&Application, &ClusterName),
    objects: Vec<Object>,
) -> Option<Staged> {
    let objects = regraft_diff::stamp(&application.name, installation, objects);
    let wanted = member
        .engine
        .wanted(application.clone(), cluster.clone(), objects)
        .await?;
    let mut left = wanted.left;
    let objects = wanted.objects.into_iter().map(|object| StagedObject {
        leave: left.remove(&object.key()).unwrap_or_default(),
        object,
        conflicts: application.conflicts,
    });
    Some(Staged {
        objects: objects.collect(),
        deletions: wanted.deletions,
    })
}
