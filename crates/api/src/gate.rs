//! Whether a release may go on to the next stage.
//!
//! Guarantees: only the release's own verdict passes it. A later release that replaced it, such as its revert, does not. Nor
//! does any release pass a version that has not run.

use crate::history::Releases;
use regraft_model::history::{Release, ReleaseVerdict};
use regraft_model::{ApplicationName, ClusterName, Revision, words};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The gate never compares a version with an encrypted image, because its answer would confirm a guess.
const HIDDEN_VERSION: &str = "regraft cannot tell whether the version is deployed, because an image or the chart comes from an encrypted value";
const HIDDEN_VERSION_NEXT: &str =
    "to wait for an encrypted version, use --revision instead of --version";

words! {
    /// The answer of a gate, from the best to the worst.
    pub enum GateResult {
        /// The release is verified in each cluster.
        Passed => "passed",
        /// A cluster has no verdict yet.
        Pending => "pending",
        /// A cluster will never have a verdict that passes it.
        Inconclusive => "inconclusive",
        /// It is bad in a cluster.
        Failed => "failed",
    }
}

/// A question to a gate. It has either a revision or a version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GateQuery {
    /// The application.
    pub application: ApplicationName,
    /// A commit of its branch.
    pub revision: String,
    /// As `NAME:TAG`.
    pub version: String,
    /// All that the caller sees, if empty.
    pub clusters: Vec<ClusterName>,
    /// Whether `TooLittleTraffic` is inconclusive.
    pub requires_traffic: bool,
}

/// The release that a gate waits for.
#[derive(Clone, Debug)]
pub enum Awaited {
    /// That of an own commit, with the clusters that run a later one.
    Commit(Revision, BTreeSet<ClusterName>),
    /// That of the query's version.
    Version,
    /// regraft cannot tell yet, for this reason.
    Unknown(String),
}

/// The answer to `regraft gate`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GateDocument {
    /// The worst result of its clusters.
    pub result: GateResult,
    /// The reason for it.
    pub message: String,
    /// Each cluster.
    pub clusters: Vec<ClusterGate>,
}

/// A gate in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClusterGate {
    /// The cluster.
    pub cluster: ClusterName,
    /// Its result.
    pub result: GateResult,
    /// Absent until the release arrives.
    pub verdict: Option<ReleaseVerdict>,
    /// The reason for the result.
    pub message: String,
}

impl GateQuery {
    /// Judges all clusters of `releases`.
    #[must_use]
    pub fn answer(&self, awaited: &Awaited, releases: &Releases) -> GateDocument {
        let judge = |(cluster, own): (&ClusterName, &Vec<Release>)| {
            let release = match awaited {
                Awaited::Commit(commit, _) => own.iter().find(|release| {
                    releases.commit_of(release) == commit || release.revision == *commit
                }),
                Awaited::Version => self.release_of_version(own),
                Awaited::Unknown(_) => None,
            };
            let blind_spot = releases.blind_spots.get(cluster);
            let unseen = blind_spot.map_or_else(String::new, |cause| format!(", and {cause}"));
            let (result, message) = match (release, awaited) {
                (Some(release), _)
                    if release.verdict() == ReleaseVerdict::Pending
                        && let Some(id) = releases.suspicions.get(cluster) =>
                {
                    let message = format!("the release is a suspect in incident {id}");
                    (GateResult::Pending, message)
                }
                (Some(release), Awaited::Version)
                    if release.verdict().is_verified() && release.leaves_untried(&self.version) =>
                {
                    self.never_ran(release, own)
                }
                (Some(release), _) => (
                    self.result(release.verdict()),
                    releases.reason(cluster, release),
                ),
                (None, Awaited::Commit(_, ahead)) if ahead.contains(cluster) => (
                    GateResult::Inconclusive,
                    "a later release is running, and regraft has no result for this one".to_owned(),
                ),
                (None, Awaited::Unknown(why)) => (GateResult::Pending, format!("{why}{unseen}")),
                (None, Awaited::Version)
                    if releases.has_hidden_versions
                        && !releases.obstacles.contains_key(cluster) =>
                {
                    (
                        GateResult::Pending,
                        format!("{HIDDEN_VERSION}{unseen}; {HIDDEN_VERSION_NEXT}"),
                    )
                }
                (None, _) => {
                    let obstacle = releases.obstacles.get(cluster);
                    let why = obstacle.map_or(unseen, |why| crate::after_colon(why));
                    (
                        GateResult::Pending,
                        format!("the release is not deployed yet{why}"),
                    )
                }
            };
            ClusterGate {
                cluster: cluster.clone(),
                result,
                verdict: release.map(Release::verdict),
                message,
            }
        };
        let clusters = Vec::from_iter(releases.clusters.iter().map(judge));
        let (result, message) = match clusters.iter().max_by_key(|gate| gate.result) {
            Some(worst) => (
                worst.result,
                format!("{}: {}", worst.cluster, worst.message),
            ),
            None => (
                GateResult::Inconclusive,
                format!("{} does not run in any cluster", self.application),
            ),
        };
        GateDocument {
            result,
            message,
            clusters,
        }
    }

    /// A later commit may have fixed the settings of a version. Otherwise the release that brought it counts.
    fn release_of_version<'a>(&self, releases: &'a [Release]) -> Option<&'a Release> {
        let running = releases.first().filter(|release| {
            release
                .versions
                .iter()
                .any(|version| version.is_meant_by(&self.version))
        });
        let first = releases.iter().find(|release| {
            release
                .changes
                .iter()
                .any(|change| change.to.is_meant_by(&self.version))
        });
        let has_run = |release: &Release| !release.leaves_untried(&self.version);
        let has_fix = running
            .is_some_and(|release| release.verdict() == ReleaseVerdict::Good && has_run(release));
        first
            .filter(|release| !has_fix && release.verdict() != ReleaseVerdict::Replaced)
            .filter(|release| has_run(release) || release.verdict() == ReleaseVerdict::Bad)
            .or(running)
            .or(first)
    }

    /// The answer for a version that a verified release has left out. `own` has the newest release first.
    fn never_ran(&self, release: &Release, own: &[Release]) -> (GateResult, String) {
        let mut deployed = own.iter().take(1);
        if !deployed.any(|newest| newest.leaves_untried(&self.version)) {
            let message = "a later release replaced the version before regraft had a result for it";
            return (GateResult::Inconclusive, message.to_owned());
        }
        let message = release.why_untried().unwrap_or_else(|| {
            "regraft is still verifying the first release with this version".to_owned()
        });
        (GateResult::Pending, message)
    }

    fn result(&self, verdict: ReleaseVerdict) -> GateResult {
        match verdict {
            ReleaseVerdict::TooLittleTraffic if self.requires_traffic => GateResult::Inconclusive,
            ReleaseVerdict::Good | ReleaseVerdict::TooLittleTraffic => GateResult::Passed,
            ReleaseVerdict::Pending => GateResult::Pending,
            ReleaseVerdict::Replaced => GateResult::Inconclusive,
            ReleaseVerdict::Bad => GateResult::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::GateResult::*;
    use super::*;
    use regraft_model::parked::{ParkedWorkload, Parking};
    use regraft_model::version::Version;
    use regraft_model::workload::DEPLOYMENT;

    /// Each cluster has its tags, oldest first. A tag is also the commit.
    fn check(clusters: &[&[(&str, ReleaseVerdict)]], requires_traffic: bool) -> GateResult {
        let mut releases = Releases::default();
        for (index, history) in clusters.iter().enumerate() {
            let own = history.iter().rev().map(|&(tag, result)| {
                let mut release = Release {
                    revision: tag.into(),
                    result,
                    ..Release::default()
                };
                release.set_versions(
                    &Version::of_image(&format!("acme/web:{tag}"))
                        .into_iter()
                        .collect(),
                );
                release
            });
            releases
                .clusters
                .insert(index.to_string().into(), own.collect());
        }
        let query = GateQuery {
            version: "web:2".to_owned(),
            requires_traffic,
            ..GateQuery::default()
        };
        let result = query
            .answer(&Awaited::Commit("2".into(), BTreeSet::new()), &releases)
            .result;
        assert_eq!(query.answer(&Awaited::Version, &releases).result, result);
        result
    }

    #[test]
    fn only_its_own_verdict_in_every_cluster_passes_a_release() {
        use ReleaseVerdict::{Bad, Good, Replaced, TooLittleTraffic};
        assert_eq!(
            check(
                &[&[("2", Good), ("3", Bad)], &[("2", TooLittleTraffic)]],
                false
            ),
            Passed
        );
        assert_eq!(check(&[&[("2", TooLittleTraffic)]], true), Inconclusive);
        assert_eq!(check(&[&[("2", Good)], &[("1", Good)]], false), Pending);
        assert_eq!(check(&[&[("2", Bad), ("1", Good)], &[]], false), Failed);
        assert_eq!(
            check(&[&[("2", Replaced), ("1", Good)]], false),
            Inconclusive
        );
        assert_eq!(check(&[], false), Inconclusive);
    }

    /// Oldest first: each release has its tag of `worker`, its verdict, and whether that version has run.
    fn check_worker(history: &[(&str, ReleaseVerdict, bool)]) -> GateDocument {
        let mut own: Vec<Release> = Vec::new();
        for &(tag, result, has_run) in history {
            let versions = BTreeSet::from_iter(Version::of_image(&format!("worker:{tag}")));
            let before = own.first().map(|release| release.versions.clone());
            let mut release = Release {
                result,
                versions: before.unwrap_or_default(),
                ..Release::default()
            };
            release.set_versions(&versions);
            if !has_run {
                release.untried.extend(versions);
                release.parked.push(ParkedWorkload {
                    workload: DEPLOYMENT.key("shop", "worker"),
                    parking: Parking::ScaledToZero,
                });
            }
            own.insert(0, release);
        }
        let mut releases = Releases::default();
        releases.clusters.insert("eu".into(), own);
        let query = GateQuery {
            version: "worker:2".to_owned(),
            ..GateQuery::default()
        };
        query.answer(&Awaited::Version, &releases)
    }

    #[test]
    fn no_release_passes_a_version_that_has_not_run() {
        use ReleaseVerdict::{Bad, Good, Replaced};
        let result = |history: &[(&str, ReleaseVerdict, bool)]| check_worker(history).result;
        assert_eq!(result(&[("2", Good, false)]), Pending);
        assert_eq!(result(&[("2", Good, false), ("2", Good, true)]), Passed);
        assert_eq!(result(&[("2", Bad, true), ("2", Good, false)]), Failed);
        assert_eq!(
            result(&[("2", Good, false), ("3", Good, true)]),
            Inconclusive
        );
        let later = check_worker(&[("2", Replaced, false), ("2", Good, false)]);
        assert_eq!(
            (later.result, later.message.as_str()),
            (
                Pending,
                "eu: Deployment worker is scaled to zero, so its newest change has no result until it runs"
            )
        );
    }

    #[test]
    fn a_gate_says_that_an_encrypted_image_may_hide_its_version() {
        let releases = Releases {
            clusters: [("eu".into(), vec![Release::default()])].into(),
            has_hidden_versions: true,
            ..Releases::default()
        };
        let query = GateQuery {
            version: "web:2".to_owned(),
            ..GateQuery::default()
        };
        let GateDocument {
            result, message, ..
        } = query.answer(&Awaited::Version, &releases);
        assert_eq!(result, Pending);
        assert!(
            message.contains("an encrypted value") && message.contains("--revision"),
            "{message}"
        );
    }

    #[test]
    fn a_pending_gate_says_which_source_regraft_has_lost() {
        let cause = "regraft cannot read the metrics of eu: connection refused";
        let answer = |result, commit: &str| {
            let release = Release {
                revision: "2".into(),
                result,
                ..Release::default()
            };
            let releases = Releases {
                clusters: [("eu".into(), vec![release])].into(),
                blind_spots: [("eu".into(), cause.to_owned())].into(),
                ..Releases::default()
            };
            let awaited = Awaited::Commit(commit.into(), BTreeSet::new());
            let gate = GateQuery::default().answer(&awaited, &releases);
            (gate.result, gate.message)
        };
        let unverified = format!("eu: the release is not verified, because {cause}");
        assert_eq!(answer(ReleaseVerdict::Pending, "2"), (Pending, unverified));
        let missing = format!("eu: the release is not deployed yet, and {cause}");
        assert_eq!(answer(ReleaseVerdict::Good, "3"), (Pending, missing));
        // regraft saw all of this release before it lost the source.
        assert_eq!(answer(ReleaseVerdict::Good, "2").0, Passed);
        let (_, by_pods) = answer(ReleaseVerdict::TooLittleTraffic, "2");
        assert!(by_pods.ends_with("(ready pods only)"), "{by_pods}");
    }
}
