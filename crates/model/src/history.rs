//! A release is one change of an application's inputs that reached one cluster. All of this is recorded since format 5.

use crate::parked::ParkedWorkload;
use crate::text::counted;
use crate::version::{Version, VersionChange};
use crate::{IncidentId, RepositoryName, Revision, Timestamp, TreeId, words};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Most changes that a summary names.
const MAX_NAMED: usize = 3;

/// One release. A target's status has the newest, and the state keeps the earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Release {
    /// Counts the releases of its target, from 1. The first one is what regraft found or installed.
    pub number: u64,
    /// The repository of `revision`; empty if regraft has only the live objects.
    pub repository: RepositoryName,
    /// A commit with its inputs. Another application's commit may have followed its own.
    pub revision: Revision,
    /// Its inputs.
    pub tree: TreeId,
    /// When it arrived.
    pub at: Timestamp,
    /// Its new versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<VersionChange>,
    /// The first objects that it changed, as `Kind name` or `deleted Kind name`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub objects: Vec<String>,
    /// Whether one of its new versions was known to be bad when it arrived.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_bad_version: bool,
    /// The target's own verdict. It is never `Bad`; see [`Release::verdict`].
    pub result: ReleaseVerdict,
    /// Whether regraft has withdrawn a verdict, because its metrics had ended before it; since format 6. The next verdict clears it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_withdrawn: bool,
    /// The incident that blames it. Only the state's copy has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blame: Option<ReleaseBlame>,
    /// Its workloads before and after it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub figures: Vec<Comparison>,
    /// The versions that its verdict leaves out, because they have not run. An earlier release may have brought them; since
    /// format 6, as the next.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub untried: Vec<Version>,
    /// The first workloads that keep those versions, or its own changes, from running.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parked: Vec<ParkedWorkload>,
    /// All versions that run. Only the status has them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<Version>,
}

words! {
    /// How a release did, from the best to the worst.
    #[derive(Default)]
    pub enum ReleaseVerdict {
        /// It stayed healthy, and its requests succeeded.
        Good => "Good",
        /// It stayed healthy, but regraft saw too few requests to tell more.
        TooLittleTraffic => "TooLittleTraffic",
        /// Another release came before a verdict.
        Replaced => "Replaced",
        /// regraft is still watching it.
        #[default]
        Pending => "Pending",
        /// An incident blames it.
        Bad => "Bad",
    }
}

/// Why a release is bad.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseBlame {
    /// The incident.
    pub incident: IncidentId,
    /// How the release failed.
    pub symptom: String,
    /// The newest suspect, if the release's own commit is none: one sync may bring several commits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<Revision>,
}

/// One workload before and after a release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Comparison {
    /// As `namespace/name`.
    pub workload: String,
    /// Up to the arrival.
    pub before: Figures,
    /// From the arrival up to the verdict.
    pub after: Figures,
}

/// The measurements of a workload. Whole numbers replicate exactly. An absent figure was not measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Figures {
    /// The number of requests, without probes and scrapes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub requests: Option<u64>,
    /// Those that succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub successes: Option<u64>,
    /// The 95th percentile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency_us: Option<u32>,
    /// Processor time for each request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_per_request_us: Option<u32>,
    /// The memory of the largest pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_kib: Option<u32>,
    /// The memory of all pods, for each request a second.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_per_request_kib: Option<u32>,
    /// Restarts of containers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restarts: Option<u32>,
    /// The lines in one pod of an error that the old pods did not log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_error_lines: Option<u32>,
}

impl Figures {
    /// So many successes show, with 95 % confidence, that less than a tenth of the requests fail.
    pub const MIN_REQUESTS: u64 = 30;
}

impl Release {
    /// Most versions of one application.
    pub const MAX_VERSIONS: usize = 64;

    /// Its verdict.
    #[must_use]
    pub fn verdict(&self) -> ReleaseVerdict {
        self.blame
            .as_ref()
            .map_or(self.result, |_| ReleaseVerdict::Bad)
    }

    /// Whether the version `NAME:TAG` is deployed with it, and has not run.
    #[must_use]
    pub fn leaves_untried(&self, version: &str) -> bool {
        let mut untried = self.untried.iter();
        untried.any(|untried| untried.is_meant_by(version))
    }

    /// Says which of its workloads do not run; none if all that matter do.
    #[must_use]
    pub fn why_untried(&self) -> Option<String> {
        let parked = Vec::from_iter(self.parked.iter().map(ToString::to_string));
        match parked.as_slice() {
            [] => None,
            [only] => Some(format!(
                "{only}, so its newest change has no result until it runs"
            )),
            all => Some(format!(
                "{}, so their newest changes have no result until they run",
                all.join(" and ")
            )),
        }
    }

    /// The revision whose author answers for it.
    #[must_use]
    pub fn credited(&self) -> &Revision {
        let suspect = self.blame.as_ref().and_then(|blame| blame.commit.as_ref());
        suspect.unwrap_or(&self.revision)
    }

    /// Takes the versions that run now. Without a build, they show only once the deployer has written them.
    pub fn set_versions(&mut self, versions: &BTreeSet<Version>) {
        let mut before = BTreeSet::from_iter(self.versions.drain(..));
        for VersionChange { from, to } in self.changes.drain(..) {
            before.remove(&to);
            before.extend(from.map(|tag| Version { tag, ..to }));
        }
        let versions = BTreeSet::from_iter(versions.iter().take(Self::MAX_VERSIONS).cloned());
        self.changes = VersionChange::between(&before, &versions);
        self.versions.extend(versions);
    }

    /// What it changed: `web 1.4.1 → 1.4.2`, or else the objects.
    #[must_use]
    pub fn summary(&self) -> String {
        let versions = Vec::from_iter(self.changes.iter().map(ToString::to_string));
        let all = if versions.is_empty() {
            &self.objects
        } else {
            &versions
        };
        match all.split_at_checked(MAX_NAMED) {
            Some((named, rest @ [_, ..])) => {
                format!("{}, and {}", named.join(", "), counted(rest.len(), "other"))
            }
            _ => all.join(", "),
        }
    }
}

impl ReleaseVerdict {
    /// Whether the release stayed healthy for the verification window.
    #[must_use]
    pub const fn is_verified(self) -> bool {
        matches!(self, Self::Good | Self::TooLittleTraffic)
    }
}
