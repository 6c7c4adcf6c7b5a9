//! Custom health checks: `HealthCheck` of `regraft.dev/v1alpha1`, with the fields of Flux's
//! `healthCheckExprs`.

use serde::{Deserialize, Serialize};

/// Expressions of the Common Expression Language (CEL) over one object. The first that holds decides, in the order of the
/// fields here; when none does, the object is in progress. An empty one never holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HealthCheck {
    /// Group and version of the checked objects. The version is ignored; `*.example.com/v1` matches all groups
    /// below `example.com`.
    pub api_version: String,
    /// Their kind. `*` matches every kind of the group, and `*Route` matches by suffix.
    pub kind: String,
    /// True if the object is suspended.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub suspended: String,
    /// True if it is progressing.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub in_progress: String,
    /// True if it has failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub failed: String,
    /// True if its health is unknown, and waiting does not help.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unknown: String,
    /// True if it is healthy.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub current: String,
    /// A human-readable message; that of the deciding condition when empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
}

impl HealthCheck {
    /// Its expressions by the names of their fields.
    pub fn expressions(&self) -> [(&'static str, &str); 6] {
        [
            ("suspended", &self.suspended),
            ("inProgress", &self.in_progress),
            ("failed", &self.failed),
            ("unknown", &self.unknown),
            ("current", &self.current),
            ("message", &self.message),
        ]
    }

    /// The group of the checked objects, empty for the core group.
    pub fn group(&self) -> &str {
        let parts = self.api_version.split_once('/');
        parts.map_or("", |(group, _)| group)
    }
}
