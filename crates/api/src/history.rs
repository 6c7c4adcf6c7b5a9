//! The releases of an application in all its clusters.

use crate::CommitDocument;
use regraft_model::figures::with_unit;
use regraft_model::history::{Comparison, Figures, Release, ReleaseVerdict};
use regraft_model::measure::Metric;
use regraft_model::text::counted;
use regraft_model::version::{BadVersion, VersionChange};
use regraft_model::workload::WorkloadKind;
use regraft_model::{
    ApplicationName, ClusterName, IncidentId, RepositoryName, Revision, Timestamp,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Most changes that the summary of a release lists.
const MAX_SUMMARY_CHANGES: usize = 4;

/// What the state and Git know of an application's releases.
#[derive(Clone, Debug, Default)]
pub struct Releases {
    /// Those of each cluster, newest first.
    pub clusters: BTreeMap<ClusterName, Vec<Release>>,
    /// The application's own commit behind the revision of a release.
    pub commits: BTreeMap<Revision, CommitDocument>,
    /// What Git shows that a release changed apart from its images, by the release's cluster and number.
    pub changes: BTreeMap<(ClusterName, u64), Vec<String>>,
    /// Why a cluster is not synced.
    pub obstacles: BTreeMap<ClusterName, String>,
    /// The open incidents that suspect the newest release of a cluster.
    pub suspicions: BTreeMap<ClusterName, IncidentId>,
    /// The source that regraft has lost for a cluster, and the cause, as a clause.
    pub blind_spots: BTreeMap<ClusterName, String>,
    /// Whether an image or the chart of the application comes from an encrypted value. No release lists such a version.
    pub has_hidden_versions: bool,
}

/// The answer to `regraft history`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryDocument {
    /// The application.
    pub application: ApplicationName,
    /// Newest first.
    pub releases: Vec<ReleaseDocument>,
    /// The versions of its images and charts that have failed in the fleet.
    pub bad_versions: Vec<BadVersion>,
}

/// One change of an application.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReleaseDocument {
    /// The application's own commit. Without an author, it only has the release's files.
    pub commit: CommitDocument,
    /// The repository of the commit; empty if regraft does not read it.
    pub repository: RepositoryName,
    /// What it changed, for people.
    pub summary: String,
    /// Its new versions.
    pub changes: Vec<VersionChange>,
    /// The worst verdict of its clusters.
    pub verdict: ReleaseVerdict,
    /// The clusters that it reached, in that order.
    pub arrivals: Vec<Arrival>,
}

/// A release in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Arrival {
    /// The cluster.
    pub cluster: ClusterName,
    /// When it arrived.
    pub at: Timestamp,
    /// Whether it still runs.
    pub is_running: bool,
    /// Its verdict.
    pub verdict: ReleaseVerdict,
    /// The reason for the verdict.
    pub message: String,
    /// The incident that blames it.
    pub incident: Option<IncidentId>,
    /// Its workloads before and after it.
    pub figures: Vec<Comparison>,
    /// The same for people.
    pub rows: Vec<FigureRow>,
}

/// One figure of a workload, with its unit. An unmeasured side is empty.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FigureRow {
    /// As `namespace/name`.
    pub workload: String,
    /// The name of the figure.
    pub figure: String,
    /// Before the release.
    pub before: String,
    /// After it.
    pub after: String,
}

type Shown = fn(&Figures) -> Option<String>;

const FIGURES: [(&str, Shown); 7] = [
    ("Successes", successes),
    ("Latency (p95)", |figures| figures.latency_us.map(duration)),
    ("CPU per request", |figures| {
        figures.cpu_per_request_us.map(duration)
    }),
    ("Memory per pod", |figures| figures.memory_kib.map(size)),
    ("Memory per request/s", |figures| {
        figures.memory_per_request_kib.map(size)
    }),
    ("Restarts", |figures| Some(figures.restarts?.to_string())),
    ("New error lines", |figures| {
        Some(figures.new_error_lines?.to_string())
    }),
];

impl Releases {
    /// The own commit of a release, or else its revision.
    #[must_use]
    pub fn commit_of<'a>(&'a self, release: &'a Release) -> &'a Revision {
        self.commits
            .get(release.credited())
            .map_or(release.credited(), |commit| &commit.revision)
    }

    /// The reason for the verdict on a release in a cluster.
    pub(crate) fn reason(&self, cluster: &ClusterName, release: &Release) -> String {
        match self.blind_spots.get(cluster) {
            Some(cause) if release.verdict() == ReleaseVerdict::Pending => {
                format!("the release is not verified, because {cause}")
            }
            _ => explanation(release),
        }
    }

    /// One document for each change, newest first.
    #[must_use]
    pub fn documents(&self) -> Vec<ReleaseDocument> {
        let all = self.clusters.iter().flat_map(|(cluster, releases)| {
            releases.iter().enumerate().map(|(index, release)| {
                (
                    release,
                    Arrival {
                        is_running: index == 0,
                        ..Arrival::of(cluster, release, self.reason(cluster, release))
                    },
                )
            })
        });
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(release, _)| release.at);
        let mut documents = BTreeMap::new();
        for (release, arrival) in all {
            let document = documents
                .entry((self.commit_of(release), &release.tree))
                .or_insert_with(|| self.document(&arrival.cluster, release));
            document.verdict = document.verdict.max(arrival.verdict);
            document.arrivals.push(arrival);
        }
        let mut documents = Vec::from_iter(documents.into_values());
        documents
            .sort_by_key(|document| Reverse(document.arrivals.first().map(|arrival| arrival.at)));
        documents
    }

    fn document(&self, cluster: &ClusterName, release: &Release) -> ReleaseDocument {
        let unknown = || CommitDocument::unknown(release.credited().clone());
        ReleaseDocument {
            commit: self
                .commits
                .get(release.credited())
                .cloned()
                .unwrap_or_else(unknown),
            repository: release.repository.clone(),
            summary: summary(
                release,
                self.changes.get(&(cluster.clone(), release.number)),
            ),
            changes: release.changes.clone(),
            verdict: release.verdict(),
            arrivals: Vec::new(),
        }
    }
}

impl Arrival {
    fn of(cluster: &ClusterName, release: &Release, message: String) -> Self {
        Self {
            cluster: cluster.clone(),
            at: release.at,
            is_running: false,
            verdict: release.verdict(),
            message,
            incident: release.blame.as_ref().map(|blame| blame.incident.clone()),
            figures: release.figures.clone(),
            rows: release.figures.iter().flat_map(rows).collect(),
        }
    }
}

/// The new versions of a release, followed by its other changes. Without Git, these are the objects that the state lists.
fn summary(release: &Release, from_git: Option<&Vec<String>>) -> String {
    let mut changes: Vec<String> = release.changes.iter().map(ToString::to_string).collect();
    let has_versions = !changes.is_empty();
    match from_git.filter(|others| has_versions || !others.is_empty()) {
        Some(others) => changes.extend_from_slice(others),
        None => {
            // A new version already explains its workload.
            let is_explained = |object: &&String| {
                let mut workloads = release.changes.iter().map(|change| change.to.title());
                workloads.any(|name| {
                    object.split_once(' ').is_some_and(|(kind, rest)| {
                        rest == name && (kind == "Service" || WorkloadKind::find(kind).is_some())
                    })
                })
            };
            changes.extend(
                release
                    .objects
                    .iter()
                    .filter(|object| !is_explained(object))
                    .cloned(),
            );
        }
    }
    if changes.is_empty() && release.number == 1 {
        return "the first release that regraft saw".to_owned();
    }
    let more = changes
        .split_off(changes.len().min(MAX_SUMMARY_CHANGES))
        .len();
    if more > 0 {
        changes.push(format!("and {}", counted(more, "more change")));
    }
    changes.join("; ")
}

/// What a release itself says about its verdict.
fn explanation(release: &Release) -> String {
    let why_untried = release.why_untried();
    match (release.verdict(), why_untried) {
        (ReleaseVerdict::Bad | ReleaseVerdict::Replaced, _) | (_, None) => reason(release),
        (_, Some(why)) => format!("{}; {why}", reason(release)),
    }
}

fn reason(release: &Release) -> String {
    let busiest = release
        .figures
        .iter()
        .map(|comparison| comparison.after)
        .max_by_key(|after| after.requests)
        .unwrap_or_default();
    match (&release.blame, release.result) {
        (Some(blame), _) => format!("{} (incident {})", blame.symptom, blame.incident),
        (_, ReleaseVerdict::Good) => match successes(&busiest) {
            Some(share) => format!("{share} requests succeeded"),
            None => "the requests that depend on it succeeded".to_owned(),
        },
        (_, ReleaseVerdict::TooLittleTraffic) => match busiest.requests {
            Some(requests) if requests >= Figures::MIN_REQUESTS => format!(
                "the release stayed healthy, but the metrics do not show whether its own pods served the {requests} requests; see `regraft doctor`"
            ),
            Some(requests) => format!(
                "the release stayed healthy, but had too little traffic to tell whether it is good (requests: {requests})"
            ),
            None => {
                "the release stayed healthy, but regraft has no request metrics for it (ready pods only)".to_owned()
            }
        },
        (_, ReleaseVerdict::Replaced) => {
            "another release replaced it before regraft could verify it".to_owned()
        }
        (_, ReleaseVerdict::Pending) if release.is_withdrawn => {
            "regraft has withdrawn its result for this release, because the metrics had already stopped when it decided".to_owned()
        }
        (_, ReleaseVerdict::Pending | ReleaseVerdict::Bad) => match successes(&busiest) {
            Some(share) if busiest.successes < busiest.requests => {
                format!("regraft is still verifying the release; only {share} requests succeeded")
            }
            _ => "regraft is still verifying the release".to_owned(),
        },
    }
}

fn rows(comparison: &Comparison) -> impl Iterator<Item = FigureRow> {
    let rows = FIGURES.iter().map(|(figure, shown)| FigureRow {
        workload: comparison.workload.clone(),
        figure: (*figure).to_owned(),
        before: shown(&comparison.before).unwrap_or_default(),
        after: shown(&comparison.after).unwrap_or_default(),
    });
    rows.filter(|row| !row.before.is_empty() || !row.after.is_empty())
}

/// The share has one decimal and is rounded down, because a fall from 99.9% to 98.6% is fourteen times the errors.
fn successes(figures: &Figures) -> Option<String> {
    let requests = figures.requests.filter(|requests| *requests > 0)?;
    let per_mille = figures.successes?.saturating_mul(1000) / requests;
    Some(format!("{}% of {requests}", per_mille as f64 / 10.0))
}

fn duration(micros: u32) -> String {
    with_unit(Metric::Latency, f64::from(micros) / 1e6)
}

fn size(kib: u32) -> String {
    match kib {
        ..1024 => format!("{kib}Ki"),
        _ => with_unit(Metric::Memory, f64::from(kib) * 1024.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::version::Version;

    #[track_caller]
    fn check(image: Option<&str>, objects: &[&str], from_git: Option<&[&str]>, expected: &str) {
        let owned = |texts: &[&str]| texts.iter().map(ToString::to_string).collect::<Vec<_>>();
        let mut release = Release {
            number: 2,
            objects: owned(objects),
            versions: Version::of_image("acme/web:1").into_iter().collect(),
            ..Release::default()
        };
        let running = Version::of_image(image.unwrap_or("acme/web:1"));
        release.set_versions(&running.into_iter().collect());
        assert_eq!(summary(&release, from_git.map(owned).as_ref()), expected);
    }

    #[test]
    fn a_summary_has_the_versions_and_every_other_change() {
        let (image, objects) = (Some("acme/web:2"), ["ConfigMap flags", "Deployment web"]);
        check(image, &objects, None, "web 1 → 2; ConfigMap flags");
        check(image, &objects, Some(&[]), "web 1 → 2");
        let scaled = "Deployment web: replicas 2 → 4";
        check(image, &[], Some(&[scaled]), &format!("web 1 → 2; {scaled}"));
        check(None, &objects, Some(&[]), "ConfigMap flags; Deployment web");
        check(
            None,
            &[],
            Some(&["a", "b", "c", "d", "e"]),
            "a; b; c; d; and 1 more change",
        );
    }

    #[test]
    fn a_share_of_successes_has_one_decimal_and_is_rounded_down() {
        let share = |ok| {
            let (requests, successes) = (Some(2000), Some(ok));
            super::successes(&Figures {
                requests,
                successes,
                ..Figures::default()
            })
        };
        assert_eq!(share(701).unwrap(), "35% of 2000");
        assert_eq!(share(1999).unwrap(), "99.9% of 2000");
        assert_eq!(share(1973).unwrap(), "98.6% of 2000");
        assert_eq!(share(2000).unwrap(), "100% of 2000");
    }
}
