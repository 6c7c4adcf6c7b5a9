//! The recording of one play: the world, and not regraft's view of it. So it outlives changes of queries and events.
//!
//! ```text
//! start ─ calm ─> first event ─ commits, an accident, visitors ─> end        (then the undoing, which gives the label)
//! ```
//!
//! Times are milliseconds since the Unix epoch. A file is JSON, packed by `xz`.

mod kind;
mod undone;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use regraft_testbed::Program;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use crate::kind::Kind;
pub use crate::undone::undone_by;

/// The name of the cluster in all plays.
pub const CLUSTER: &str = "production";
/// A recording begins with this long a calm. It is a multiple of each scrape interval.
pub const CALM_MS: i64 = 90_000;

/// Everything that happened in the namespaces of one stack.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Recording {
    /// What was done, and its effect on visitors.
    pub truth: Truth,
    /// The start of the calm.
    pub start_ms: i64,
    /// The last recorded moment.
    pub end_ms: i64,
    /// The repository as a Git bundle, in Base64.
    pub bundle: String,
    /// Its address in Argo CD's objects.
    pub url: String,
    /// Its tip at the start.
    pub base: String,
    /// All objects at the start, and then their changes.
    pub objects: Vec<WatchEvent>,
    /// The scraped samples.
    pub series: Vec<Series>,
    /// The logs of all containers.
    pub logs: Vec<Log>,
}

/// The facts by which a play is judged. regraft sees none of them but the commits.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Truth {
    /// It decides all choices of the play.
    pub seed: u64,
    /// Absent in older recordings; see [`Truth::kind`].
    #[serde(default)]
    pub kind: Option<Kind>,
    /// The name of the stack.
    pub stack: String,
    /// Whether Argo CD deploys.
    pub beside_argo_cd: bool,
    /// The visitors' verdict.
    pub label: Label,
    /// Each step, with its time.
    pub steps: Vec<(i64, String)>,
    /// The commits, oldest first.
    pub pushes: Vec<Push>,
    /// The share of visits that failed in the last minutes.
    pub failed_share: f64,
    /// The first failed visit since the change or the accident.
    pub first_failure_ms: Option<i64>,
    /// All visits.
    pub visits: Vec<Visit>,
}

/// The visitors' verdict on a play.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Label {
    /// They fail, and the revert of the generated commit cures them.
    Harmful,
    /// They do not fail, or only while pods restart.
    Harmless,
    /// They fail because a person meant the generated commit, and its revert cures them.
    Meant,
    /// They fail although all commits are good: after an accident, or because a caller keeps an old address.
    Outside,
}

/// A commit on the tracked branch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Push {
    /// When it was pushed.
    pub at_ms: i64,
    /// Its id.
    pub commit: String,
    /// The file that it changes, or the main one of several.
    pub file: String,
    /// Whether it is the main change, or an attempted fix of the same line. Only such a commit can be harmful.
    pub is_generated: bool,
}

/// One visit.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Visit {
    /// When it began.
    pub at_ms: i64,
    /// Whether an answer was missing, late or wrong.
    pub is_failed: bool,
    /// Whether it failed although the status said success. Older recordings do not tell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_wrong_body: bool,
}

/// One event of a watch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WatchEvent {
    /// When it arrived.
    pub at_ms: i64,
    /// Whether the object is gone.
    pub is_deleted: bool,
    /// The whole object.
    pub object: Value,
}

/// The samples of one time series.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Series {
    /// With `__name__`.
    pub labels: BTreeMap<String, String>,
    /// When each sample was scraped.
    pub times_ms: Vec<i64>,
    /// As Prometheus writes them.
    pub values: Vec<String>,
}

/// The log of one run of a container.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Log {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's UID.
    pub uid: String,
    /// The container's name.
    pub container: String,
    /// The container's restarts before this run.
    pub restarts: u64,
    /// Each with its time.
    pub lines: Vec<(i64, String)>,
}

/// The recordings in a folder, in the order of their names.
///
/// # Errors
/// If the folder cannot be read.
pub fn recordings(folder: &Path) -> Result<Vec<PathBuf>> {
    let files = std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    let mut files: Vec<_> = files.flatten().map(|file| file.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "xz"));
    files.sort();
    Ok(files)
}

impl Recording {
    /// Reads a file.
    ///
    /// # Errors
    /// If it is no recording, or `xz` is missing.
    pub fn read(path: &Path) -> Result<Self> {
        let unpack = Program::new("xz").args(["--decompress", "--stdout"]);
        let text = unpack.args([path]).run()?;
        serde_json::from_str(&text).with_context(|| format!("read {}", path.display()))
    }

    /// Writes it into a folder, as `NAME.json.xz`.
    ///
    /// # Errors
    /// If the file cannot be written, or `xz` is missing.
    pub fn write(&self, folder: &Path) -> Result<()> {
        let path = folder.join(format!("{}.json", self.truth.name()));
        std::fs::write(&path, serde_json::to_vec(self)?)
            .with_context(|| format!("write {}", path.display()))?;
        Program::new("xz").args([path]).run()?;
        Ok(())
    }
}

impl Series {
    /// Whether its name says that it only rises.
    #[must_use]
    pub fn is_counter(&self) -> bool {
        let mut suffixes = ["_total", "_count", "_sum", "_bucket"].into_iter();
        suffixes.any(|suffix| self.labels["__name__"].ends_with(suffix))
    }
}

impl Truth {
    /// `LABEL-DEPLOYER-STACK-SEED`.
    #[must_use]
    pub fn name(&self) -> String {
        let group = self.label.group(self.beside_argo_cd);
        format!("{group}-{}-{}", self.stack, self.seed)
    }

    /// The kind of the play.
    #[must_use]
    pub fn kind(&self) -> Kind {
        self.kind.unwrap_or_else(|| Kind::from_seed(self.seed))
    }

    /// Whether most failed visits got an error or no answer, and not just a wrong body.
    #[must_use]
    pub fn has_errors(&self) -> bool {
        let failed = self.visits.iter().filter(|visit| visit.is_failed);
        let wrong_bodies = failed.clone().filter(|visit| visit.has_wrong_body);
        2 * wrong_bodies.count() < failed.count()
    }

    /// The commit that makes visitors fail, by mistake or on purpose.
    #[must_use]
    pub fn culprit(&self) -> Option<&Push> {
        let generated = self.pushes.iter().find(|push| push.is_generated);
        generated.filter(|_| matches!(self.label, Label::Harmful | Label::Meant))
    }
}

impl Label {
    /// `LABEL-DEPLOYER`.
    #[must_use]
    pub fn group(self, beside_argo_cd: bool) -> String {
        let deployer = if beside_argo_cd { "argocd" } else { "own" };
        format!("{self:?}-{deployer}").to_lowercase()
    }
}
