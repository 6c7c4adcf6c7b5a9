//! Dry runs that check a plan against each cluster's admission control before regraft commits it.

use crate::apply::Act;
use crate::config::Application;
use crate::id::ClusterName;
use crate::object::Object;
use crate::source::Revision;
use crate::text::{one_line, redact, truncate};
use serde::{Deserialize, Serialize};

/// All dry runs of one plan.
#[derive(Clone, Debug, PartialEq)]
pub struct AdmissionRequest {
    /// The plan's parent.
    pub parent: Revision,
    /// The plan's diff.
    pub diff_hash: String,
    /// The writes of each application that the plan changes.
    pub rehearsals: Vec<Rehearsal>,
}

/// The writes of one application.
#[derive(Clone, Debug, PartialEq)]
pub struct Rehearsal {
    /// The application. Its service account makes the requests.
    pub application: Application,
    /// The clusters that would get the writes.
    pub clusters: Vec<ClusterName>,
    /// The changed objects of its manifests.
    pub objects: Vec<Object>,
    /// The name of its operation; empty without one.
    pub operation: String,
    /// The acts of that operation.
    pub acts: Vec<Act>,
}

/// Why a dry run did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Objection {
    /// The kind of failure.
    pub ground: Ground,
    /// The cluster.
    pub cluster: ClusterName,
    /// The object and the API server's message.
    pub message: String,
}

/// The kinds of objections, most severe first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Ground {
    /// A webhook or a ValidatingAdmissionPolicy denies the write.
    Denied,
    /// The server refuses it for another reason: a permission, a quota, a missing kind, an invalid value.
    Unfit,
    /// The cluster, a webhook or the member that works there does not answer.
    Unanswered,
    /// regraft cannot send the dry run.
    Unasked,
}

impl Objection {
    /// Most bytes of a message. Kyverno and Gatekeeper list every broken rule.
    const MAX_BYTES: usize = 800;

    /// Redacts and truncates the message, so that it is safe to replicate.
    #[must_use]
    pub fn new(ground: Ground, cluster: &ClusterName, message: &str) -> Self {
        Self {
            ground,
            cluster: cluster.clone(),
            message: truncate(&one_line(&redact(message)), Self::MAX_BYTES),
        }
    }
}

/// Whether a result of a policy report is about the limits of containers, such as Kyverno's `require-requests-limits`.
#[must_use]
pub fn is_about_limits(result: &serde_json::Value) -> bool {
    let mut names = ["policy", "rule"]
        .into_iter()
        .filter_map(|field| result[field].as_str());
    names.any(|name| name.to_lowercase().contains("limits"))
}
