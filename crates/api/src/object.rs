//! The objects of an application, as they are in its clusters.

use regraft_model::drill::DrillGround;
use regraft_model::health::Health;
use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::object::ObjectKey;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The objects of one application in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectsDocument {
    /// The application.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// Why they are not known; absent when they are.
    pub message: Option<String>,
    /// Worst first.
    pub objects: Vec<ObjectDocument>,
    /// The parts of the cluster that drills may use; absent when they are not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drills: Option<DrillGround>,
}

/// One object that Git says.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObjectDocument {
    /// Empty for the core API.
    pub group: String,
    /// Its kind.
    pub kind: String,
    /// Empty where its kind lives in none.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// How it is.
    pub health: Health,
    /// Stable word for why.
    pub reason: String,
    /// The same for people.
    pub message: String,
}

impl ObjectDocument {
    /// One object, judged.
    #[must_use]
    pub fn new(key: ObjectKey, health: Health, reason: String, message: String) -> Self {
        Self {
            group: key.group,
            kind: key.kind,
            namespace: key.namespace,
            name: key.name,
            health,
            reason,
            message,
        }
    }
}

impl ObjectsDocument {
    /// What is known of a target's objects, or why nothing is.
    #[must_use]
    pub fn new(
        application: ApplicationName,
        cluster: ClusterName,
        known: Result<Vec<ObjectDocument>, String>,
    ) -> Self {
        let (mut objects, message) = match known {
            Ok(objects) => (objects, None),
            Err(why) => (Vec::new(), Some(why)),
        };
        // Those that are alike stay in the order of their files.
        objects.sort_by_key(|object| urgency(object.health));
        Self {
            application,
            cluster,
            message,
            objects,
            drills: None,
        }
    }
}

/// What has to be looked at first comes first.
const fn urgency(health: Health) -> u8 {
    match health {
        Health::Degraded => 0,
        Health::Missing => 1,
        Health::Unknown => 2,
        Health::Progressing => 3,
        Health::Suspended => 4,
        Health::Healthy => 5,
    }
}
