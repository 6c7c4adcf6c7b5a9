//! Alerts and silences of applications: alerts are evidence, and silences hold repairs.
//!
//! ```text
//! Answer { alerts, silences } ─> Alertmanager ─┬─ alerts_of(Subject, cluster) ─> alerts, the closest first
//!                                              └─ hold(Subject) ─> why nothing is repaired now
//! CloudEvent ── event::read ─> SentAlert (replicated) ─> Alert
//! ```
//!
//! Guarantees: only an alert that a Policy names opens an incident. Unknown silences are not "no silences": they hold repairs too, unless people
//! configure otherwise. Every foreign text is on one line and bounded, and free text is redacted.

mod alert;
mod alertmanager;
pub mod event;
mod hold;
mod labels;
mod matcher;
mod silence;

pub use alert::{Alert, Tie};
pub use alertmanager::{Alertmanager, Answer, Coverage, Reach, WhenUnreachable};
pub use hold::{Hold, HoldKind, hold};
pub use labels::is_pod_of;
pub use matcher::{Matcher, Operator};
pub use silence::Silence;

use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::object::ObjectKey;
use regraft_model::text::{one_line, redact, truncate};
use std::collections::{BTreeMap, BTreeSet};

/// Longest name of an alert, a silence or a person.
const NAME_BYTES_MAX: usize = 80;
/// Longest summary or comment: it fits into one piece of evidence, with a name and a time.
const TEXT_BYTES_MAX: usize = 240;
/// Most text that is searched for secrets. The rest is cut off anyway.
const READ_BYTES_MAX: usize = 4096;

/// An application, as the labels of alerts and silences can name it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subject {
    /// Its name.
    pub application: ApplicationName,
    /// Its default namespace, which counts only while it has no `workloads`.
    pub namespace: String,
    /// The clusters that a commit to it reaches.
    pub clusters: BTreeSet<ClusterName>,
    /// The failing ones among them.
    pub failing: BTreeSet<ClusterName>,
    /// The workloads concerned, each with the names of some of its pods.
    pub workloads: BTreeMap<ObjectKey, BTreeSet<String>>,
}

/// A foreign name. It is not redacted, because long names and ids look like keys.
fn named(name: &str) -> String {
    one_line(&truncate(name, NAME_BYTES_MAX))
}

/// Foreign prose.
fn quoted(text: &str) -> String {
    let text = one_line(&redact(&truncate(text, READ_BYTES_MAX)));
    truncate(&text, TEXT_BYTES_MAX)
}
