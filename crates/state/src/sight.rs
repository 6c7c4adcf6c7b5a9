//! The sources of evidence that regraft has lost, and those that operators have retired.
//!
//! Guarantees: the blind spots of all targets at one source are one [`LostSource`]. The log, notifications, `doctor` and metrics
//! all read that, so they agree on what is lost and how urgent it is.

use crate::audit;
use crate::command::Response;
use crate::machine::Halt;
use crate::table::prefix;
use crate::transaction::Transaction;
use crate::view::View;
use regraft_model::sight::{BlindSpot, EvidenceSource, SourceFault};
use regraft_model::text::counted;
use regraft_model::waiting::intended_until;
use regraft_model::{
    ApplicationName, ClusterName, Incident, Mode, ObjectKey, RepositoryName, Seconds, TargetKey,
    Timestamp,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// People hear of a source that has been lost for this long. The restart of a Prometheus or of an API server takes less.
pub const WARN_AFTER: Seconds = Seconds(180);
/// It pages after this time. A failure takes up to four minutes to confirm, either before the loss or after it, and must reach a
/// person within ten.
pub const PAGE_AFTER: Seconds = Seconds(300);
/// Each target takes a retirement into its status at its next reconcile, so the record is needed only for a while.
const RETIREMENT_KEPT_FOR: Seconds = Seconds(24 * 3600);
/// Most applications that a message lists.
const MAX_NAMED: usize = 3;

/// An operator's decision that a source will not come back. It ends the blind spots that began before it, and no later one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RetiredSource {
    /// The source.
    pub source: EvidenceSource,
    /// Its cluster or repository.
    pub place: String,
    /// The only application that loses it; absent for all.
    pub application: Option<ApplicationName>,
    /// When the operator decided.
    pub at: Timestamp,
}

/// One source in one cluster or repository that gives no evidence.
#[derive(Clone, Debug)]
pub struct LostSource<'a> {
    /// Its cluster or repository.
    pub place: &'a str,
    /// The oldest of its blind spots.
    pub spot: &'a BlindSpot,
    /// The targets that depend on it.
    pub targets: Vec<&'a TargetKey>,
    /// Whether any of its targets is worth a page. regraft pages for no application that it only observes, and not twice for one
    /// outage.
    may_page: bool,
    /// Whether it hides the pods or the requests of an unverified release. The loss may then have cut the confirmation of a failure
    /// short, which starts again after so long a break.
    hides_release: bool,
}

/// How much a lost source asks of people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// It may be back in a moment.
    Blip,
    /// Somebody should look at it.
    Warning,
    /// Somebody must look at it now.
    Page,
}

impl View {
    /// The sources that give no evidence, each once for its cluster or repository.
    #[must_use]
    pub fn lost_sources(&self) -> Vec<LostSource<'_>> {
        let (mut lost, explained) = (BTreeMap::new(), self.explained_losses());
        for (key, status) in &self.statuses {
            for spot in &status.blind_spots {
                let Some(application) = self.application(&key.application) else {
                    continue;
                };
                let place = spot.source.place(application, &key.cluster);
                let source = lost.entry((spot.source, place)).or_insert(LostSource {
                    place,
                    spot,
                    targets: Vec::new(),
                    may_page: false,
                    hides_release: false,
                });
                if spot.since < source.spot.since {
                    source.spot = spot;
                }
                source.targets.push(key);
                let may_page = application.mode != Mode::Observe
                    && !self.is_part_of_known_outage(key, spot, &explained);
                source.may_page |= may_page;
                source.hides_release |= may_page
                    && spot.source != EvidenceSource::Git
                    && status.verified.is_some()
                    && status.verified != status.applied;
            }
        }
        lost.into_values().collect()
    }

    /// The open incidents in a cluster that need no further page: they have paged, or an author has marked their failure as intended.
    fn known_incidents(&self, cluster: &ClusterName) -> impl Iterator<Item = &Incident> + Clone {
        self.incidents.values().filter(move |it| {
            it.is_open()
                && it.targets.contains_key(cluster)
                && (it.has_paged_since(it.opened_at) || intended_until(it).is_some())
        })
    }

    /// Whether only workloads have lost their metrics that fail in such an incident. A broken program often stops exporting them.
    /// If they stay lost after the incident, that is news.
    fn hides_only_known_failures(&self, cluster: &ClusterName, spot: &BlindSpot) -> bool {
        let is_failing = |workload: &ObjectKey| {
            let mut findings = self
                .known_incidents(cluster)
                .flat_map(|it| &it.targets[cluster]);
            findings.any(|it| it.symptom.workload == *workload || it.outage_has(workload))
        };
        spot.workloads.iter().all(is_failing)
    }

    /// The clusters in which workloads have lost their metrics, each with whether known failures explain all of that.
    fn explained_losses(&self) -> BTreeMap<&ClusterName, bool> {
        let mut clusters = BTreeMap::new();
        for (key, status) in &self.statuses {
            let spots = status.blind_spots.iter();
            for spot in
                spots.filter(|it| it.source == EvidenceSource::Metrics && !it.workloads.is_empty())
            {
                *clusters.entry(&key.cluster).or_insert(true) &=
                    self.hides_only_known_failures(&key.cluster, spot);
            }
        }
        clusters
    }

    /// Whether a blind spot is only an effect of an outage that people know of.
    fn is_part_of_known_outage(
        &self,
        key: &TargetKey,
        spot: &BlindSpot,
        explained: &BTreeMap<&ClusterName, bool>,
    ) -> bool {
        if spot.source != EvidenceSource::Metrics {
            return false;
        }
        if !spot.workloads.is_empty() {
            return self.hides_only_known_failures(&key.cluster, spot);
        }
        // A proxy or a database has no metrics of its own, and depends on those of the services next to it.
        let mut known = self.known_incidents(&key.cluster);
        spot.fault == SourceFault::Empty
            && (explained.get(&key.cluster) == Some(&true)
                || known.any(|it| it.application == key.application))
    }

    /// Whether an operator has retired the source of a blind spot for an application.
    #[must_use]
    pub fn is_retired(&self, spot: &BlindSpot, place: &str, application: &ApplicationName) -> bool {
        self.retired_sources.values().any(|retired| {
            (retired.source, retired.place.as_str()) == (spot.source, place)
                && retired.application.iter().all(|name| name == application)
                && spot.since <= retired.at
        })
    }
}

impl LostSource<'_> {
    /// Its name in logs and alerts: `metrics/eu`.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}/{}", self.spot.source, self.place)
    }

    /// What it is, for people: `the metrics of eu`.
    #[must_use]
    pub fn name(&self) -> String {
        self.spot.source.describe(self.place)
    }

    /// How much it asks of people at this time.
    #[must_use]
    pub fn urgency(&self, now: Timestamp) -> Urgency {
        if now < self.spot.since.plus(WARN_AFTER) {
            Urgency::Blip
        } else if self.hides_release {
            Urgency::Page
        } else if now < self.spot.since.plus(PAGE_AFTER) || !self.may_page {
            Urgency::Warning
        } else {
            Urgency::Page
        }
    }

    /// The cause and its effect, as a clause.
    #[must_use]
    pub fn explanation(&self) -> String {
        let names = BTreeSet::from_iter(self.targets.iter().map(|key| key.application.as_str()));
        let mut listed = Vec::from_iter(names.iter().copied().take(MAX_NAMED)).join(", ");
        if names.len() > MAX_NAMED {
            listed += &format!(
                " and {}",
                counted(names.len() - MAX_NAMED, "other application")
            );
        }
        format!(
            "{}; since {}, regraft may miss failures of {listed}, and verifies none of their releases",
            self.spot.message, self.spot.since
        )
    }

    /// What a person can do, as an imperative.
    #[must_use]
    pub fn next_action(&self) -> String {
        let (source, place) = (self.spot.source, self.place);
        let repair = match source {
            EvidenceSource::Cluster => {
                format!("restore access to the cluster (see `regraft describe cluster {place}`)")
            }
            EvidenceSource::Git => {
                "restore access to the repository (see `regraft get repositories`)".to_owned()
            }
            EvidenceSource::Deployer => {
                format!("check that the controllers of Flux or Argo CD in {place} are running")
            }
            EvidenceSource::Checks => {
                "check the services themselves, then the prober, its DNS and the ingress controller"
                    .to_owned()
            }
            EvidenceSource::Metrics => {
                "restore the metrics (see `regraft get services`)".to_owned()
            }
        };
        format!(
            "{repair}, or run `regraft retire-source {source} {place}` if the loss is permanent"
        )
    }
}

/// Records that the leader cannot fetch a repository, or can again.
pub(crate) fn record_remote(
    transaction: &mut Transaction<'_>,
    repository: &RepositoryName,
    blind_spot: Option<&BlindSpot>,
) -> Result<Response, Halt> {
    match blind_spot {
        Some(spot) => transaction.put(remote_key(repository), spot)?,
        None => forget_remote(transaction, repository)?,
    }
    Ok(Response::Done)
}

pub(crate) fn forget_remote(
    transaction: &mut Transaction<'_>,
    repository: &RepositoryName,
) -> Result<(), Halt> {
    let key = remote_key(repository);
    if transaction.has(key.as_bytes())? {
        transaction.delete(key);
    }
    Ok(())
}

pub(crate) fn retire(
    transaction: &mut Transaction<'_>,
    (source, place): (EvidenceSource, String),
    application: Option<ApplicationName>,
    reason: &str,
) -> Result<Response, Halt> {
    let at = transaction.now;
    for (key, known) in transaction.all::<RetiredSource>(prefix::RETIRED_SOURCES)? {
        if known.at.plus(RETIREMENT_KEPT_FOR) < at {
            transaction.delete(key);
        }
    }
    let name = application.as_ref().map(ApplicationName::as_str);
    let subject = format!("{source}/{place}");
    let mut message = format!("for {}", name.unwrap_or("all applications"));
    if !reason.is_empty() {
        message += &format!(": {reason}");
    }
    audit::append(transaction, "SourceRetired", &subject, message)?;
    let key = format!(
        "{}{subject}/{}",
        prefix::RETIRED_SOURCES,
        name.unwrap_or_default()
    );
    let retired = RetiredSource {
        source,
        place,
        application,
        at,
    };
    transaction.put(key, &retired)?;
    Ok(Response::Done)
}

fn remote_key(repository: &RepositoryName) -> String {
    format!("{}{repository}", prefix::LOST_REMOTES)
}
