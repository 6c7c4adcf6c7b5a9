//! Evidence has three values: well, failing, and not seen.
//!
//! A source that regraft never had is no blind spot: regraft then judges by the sources that it has. A source that it had, and
//! that now fails, is empty or is stale, leaves a [`BlindSpot`] in the status of each target that depends on it. Whoever
//! concludes from a status that a target is well asks for its [`Sight`].

use crate::config::Application;
use crate::finding::{FailureClass, TargetStatus};
use crate::id::ClusterName;
use crate::object::ObjectKey;
use crate::time::{Seconds, Timestamp};
use crate::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the evidence says about a target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Sight<'a> {
    /// regraft has seen it well, without a break since this time.
    Well(Timestamp),
    /// regraft sees that it fails, or that it has not become healthy yet.
    Failing,
    /// regraft cannot tell. Without a blind spot it is only about to look, as after a start.
    NotSeen(Option<&'a BlindSpot>),
}

words! {
    /// Where regraft gets evidence about a target.
    pub enum EvidenceSource {
        /// The cluster's API server.
        Cluster => "cluster",
        /// The application's repository.
        Git => "git",
        /// The status that Flux or Argo CD reports.
        Deployer => "deployer",
        /// The cluster's request metrics.
        Metrics => "metrics",
        /// The synthetic checks of its workloads.
        Checks => "checks",
    }
}

words! {
    /// How a source has stopped giving evidence.
    pub enum SourceFault {
        /// It answers with an error, or not in time.
        Failing => "failing",
        /// It answers, but without the data that it had before.
        Empty => "empty",
        /// It answers with data that no longer changes.
        Stale => "stale",
    }
}

/// A source that regraft had for a target, and that gives no evidence now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BlindSpot {
    /// The source.
    pub source: EvidenceSource,
    /// How it has stopped.
    pub fault: SourceFault,
    /// The time of its last evidence. For a source that reports only changes, the time at which regraft missed it.
    pub since: Timestamp,
    /// The source and the cause, as a clause for people. It is redacted, and stays the same while the cause does.
    pub message: String,
    /// The workloads that regraft cannot see. Empty if the whole target is affected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workloads: Vec<ObjectKey>,
}

/// What a target remembers of its sources. It is part of the status, so it outlasts a restart and a move to another member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SightRecord {
    /// The workloads that have had request metrics, by their key as text.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub measured: BTreeMap<String, RequestLoad>,
    /// Whether the Cluster specified their source. Removing that setting retires the source.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_configured: bool,
    /// When the last blind spot of the metrics ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub back_at: Option<Timestamp>,
    /// When regraft last verified a revision that replaced a verified one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verified_at: Option<Timestamp>,
    /// The newest period for which regraft has no request metrics, although their source is back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap: Option<MetricsGap>,
    /// The sources that an operator has retired, and that have given no evidence since. Retired metrics leave `measured` instead.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<EvidenceSource>,
    /// How the unverified release failed while regraft had no metrics, as a clause for people. That failure is over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed_failure: Option<String>,
    /// The failures that regraft was watching when it lost sight of the pods. Absent once it sees them again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interruption: Option<Interruption>,
}

/// A loss of sight in the middle of failures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Interruption {
    /// When the member lost sight.
    pub at: Timestamp,
    /// What it saw until then.
    pub failures: Vec<SeenFailure>,
}

/// How long regraft has watched a template fail in one way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SeenFailure {
    /// The workload.
    pub workload: ObjectKey,
    /// Its failing template.
    pub template: ObjectKey,
    /// How it fails.
    pub class: FailureClass,
    /// The time in which regraft saw it, without the breaks.
    pub seen_for: Seconds,
}

words! {
    /// The requests of a workload when they were measured last.
    pub enum RequestLoad {
        /// Few or none. Most programs export a counter only after its first request, so a restart may end its series.
        Idle => "idle",
        /// So many that its series cannot end by themselves.
        Busy => "busy",
    }
}

/// A period without request metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetricsGap {
    /// The last evidence before it.
    pub since: Timestamp,
    /// The first sample after it.
    pub until: Timestamp,
}

impl EvidenceSource {
    /// The cluster or the repository that has this source for an application in a cluster.
    #[must_use]
    pub fn place<'a>(self, application: &'a Application, cluster: &'a ClusterName) -> &'a str {
        match (self, &application.deployer) {
            (Self::Git, _) => application.repository.as_str(),
            (Self::Deployer, Some(deployer)) => deployer.cluster.as_str(),
            (Self::Cluster | Self::Deployer | Self::Metrics | Self::Checks, _) => cluster.as_str(),
        }
    }

    /// The source of a target that the sentence has named, for people: `its metrics`.
    #[must_use]
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Cluster => "its API server",
            Self::Git => "its repository",
            Self::Deployer => "the status of its deployer",
            Self::Metrics => "its metrics",
            Self::Checks => "its synthetic checks",
        }
    }

    /// The source at a place, for people: `the metrics of eu`.
    #[must_use]
    pub fn describe(self, place: &str) -> String {
        match self {
            Self::Cluster => format!("the cluster {place}"),
            Self::Git => format!("the repository {place}"),
            Self::Deployer => format!("the status of Flux or Argo CD in {place}"),
            Self::Metrics => format!("the metrics of {place}"),
            Self::Checks => format!("the synthetic checks of {place}"),
        }
    }
}

impl BlindSpot {
    /// Whether it hides a workload.
    #[must_use]
    pub fn hides(&self, workload: &ObjectKey) -> bool {
        self.workloads.is_empty() || self.workloads.contains(workload)
    }
}

impl TargetStatus {
    /// How its unverified release failed while regraft had no metrics, as a clause for people.
    #[must_use]
    pub fn missed_failure(&self) -> Option<&str> {
        self.sight_record.as_ref()?.missed_failure.as_deref()
    }
}

impl SightRecord {
    /// Whether a workload was busy when it was measured last.
    #[must_use]
    pub fn has_busy_workload(&self) -> bool {
        self.measured
            .values()
            .any(|load| *load == RequestLoad::Busy)
    }
}

impl TargetStatus {
    /// What all of its sources say about its workloads.
    pub fn sight(&self) -> Sight<'_> {
        self.sight_by(EvidenceSource::ALL, self.is_well_since())
    }

    /// The same for a conclusion that depends only on `sources`, and that the cluster supports since `well_since`. A failure that
    /// regraft sees counts, whatever else it cannot see.
    pub fn sight_by(&self, sources: &[EvidenceSource], well_since: Option<Timestamp>) -> Sight<'_> {
        let mut spots = self.blind_spots.iter();
        let spot = spots.find(|spot| sources.contains(&spot.source));
        match (well_since, spot) {
            (None, _) if self.is_seen() => Sight::Failing,
            (None, _) | (Some(_), Some(_)) => Sight::NotSeen(spot),
            (Some(since), None) => match self.metrics_gap() {
                Some(gap) if sources.contains(&EvidenceSource::Metrics) => {
                    Sight::Well(since.max(gap.until))
                }
                _ => Sight::Well(since),
            },
        }
    }

    /// The blind spot of one source.
    #[must_use]
    pub fn blind_spot(&self, source: EvidenceSource) -> Option<&BlindSpot> {
        self.blind_spots.iter().find(|spot| spot.source == source)
    }

    /// Whether regraft has lost the request metrics of a workload.
    #[must_use]
    pub fn has_lost_metrics_of(&self, workload: &ObjectKey) -> bool {
        self.blind_spot(EvidenceSource::Metrics)
            .is_some_and(|spot| spot.hides(workload))
    }

    /// Whether any of its workloads has had request metrics that nobody has retired.
    #[must_use]
    pub fn has_had_metrics(&self) -> bool {
        self.sight_record
            .as_ref()
            .is_some_and(|record| !record.measured.is_empty())
    }

    /// See [`SightRecord::gap`].
    #[must_use]
    pub fn metrics_gap(&self) -> Option<MetricsGap> {
        self.sight_record.as_ref()?.gap
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Health;
    use crate::finding::SyncState;

    fn blind(health: Health) -> TargetStatus {
        let mut status = TargetStatus {
            health,
            blind_spots: vec![BlindSpot {
                source: EvidenceSource::Metrics,
                fault: SourceFault::Failing,
                since: Timestamp(5),
                message: String::new(),
                workloads: Vec::new(),
            }],
            ..TargetStatus::default()
        };
        status.sync.state = SyncState::Synced;
        status
    }

    #[test]
    fn a_blind_spot_hides_health_from_those_who_need_its_source_and_hides_no_failure() {
        let status = blind(Health::Healthy);
        assert_eq!(status.sight(), Sight::NotSeen(status.blind_spots.first()));
        let by_pods = status.sight_by(&[EvidenceSource::Cluster], status.is_well_since());
        assert_eq!(by_pods, Sight::Well(Timestamp(0)));
        assert_eq!(blind(Health::Degraded).sight(), Sight::Failing);
    }

    #[test]
    fn the_time_in_a_gap_does_not_count_as_healthy() {
        let mut status = blind(Health::Healthy);
        status.blind_spots.clear();
        status.sight_record.get_or_insert_default().gap = Some(MetricsGap {
            since: Timestamp(5),
            until: Timestamp(9),
        });
        assert_eq!(status.sight(), Sight::Well(Timestamp(9)));
    }
}
