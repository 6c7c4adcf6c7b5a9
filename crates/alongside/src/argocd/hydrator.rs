//! The dry commit behind a commit that Argo CD's source hydrator has rendered.

use crate::{resolved, text, url};
use regraft_model::sources::is_commit_id;
use regraft_model::{Object, Revision};
use serde_json::Value;

/// The hydrator writes this file next to the manifests whenever they change.
const METADATA: &str = "hydrator.metadata";

/// A synced commit that the hydrator did not make itself. With `hydrateTo`, a merge or a pipeline promotes its commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Promotion {
    /// The commit.
    pub commit: Revision,
    /// The branch that Argo CD syncs.
    pub branch: String,
    /// The file that names the dry commit.
    pub metadata: String,
    /// Whether that branch is in another repository than the dry source.
    pub is_elsewhere: bool,
}

impl Promotion {
    /// None if the Application's status names the dry commit of `synced`, or if nobody promotes its commits.
    pub(super) fn of(object: &Object, synced: &str) -> Option<Self> {
        let hydrator = &object.0["spec"]["sourceHydrator"];
        let is_promoted = !hydrator["hydrateTo"].is_null()
            && is_commit_id(synced)
            && dry_revision(object, synced).is_empty();
        is_promoted.then(|| {
            let source = &hydrator["syncSource"];
            let dry = url::identity(text(&hydrator["drySource"]["repoURL"]));
            Self {
                commit: synced.into(),
                branch: text(&source["targetBranch"]).to_owned(),
                metadata: resolved(text(&source["path"]), METADATA),
                is_elsewhere: source["repoURL"]
                    .as_str()
                    .is_some_and(|own| !own.is_empty() && url::identity(own) != dry),
            }
        })
    }

    /// The dry commit in the bytes of the file [`metadata`](Self::metadata).
    #[must_use]
    pub fn dry_commit(metadata: &[u8]) -> Option<Revision> {
        let metadata: Value = serde_json::from_slice(metadata).ok()?;
        let commit = text(&metadata["drySha"]);
        is_commit_id(commit).then(|| commit.into())
    }
}

/// The commit that a hydrated one was made from; empty if the status does not say.
pub(super) fn dry_revision<'a>(object: &'a Object, revision: &'a str) -> &'a str {
    let last = &object.0["status"]["sourceHydrator"]["lastSuccessfulOperation"];
    match &object.0["spec"]["sourceHydrator"] {
        Value::Null => revision,
        _ if last["hydratedSHA"] == revision => text(&last["drySHA"]),
        _ => "",
    }
}
