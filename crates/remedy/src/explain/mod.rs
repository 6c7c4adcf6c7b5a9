//! Finds the cause of symptoms, on one graph and with the weights of [`regraft_model::Observation`].
//!
//! ```text
//!                    ┌─ impact: origin ── suspects: place, odds ── Outage ─┐
//! statuses ── graph ─┼─ failing pods: victims ── own_change ── doubts ─────┴─ assess ──> Assessment
//!                    └─ a slow workload: latency, bottleneck ──> clues for the playbook
//! ```
//!
//! Guarantees: an outage follows from the replicated state alone, so all members find the same. Each failing service belongs to
//! an outage. Only changes that came before the impact are suspects.

mod accusation;
mod affected;
mod assessment;
mod attempted_fix;
mod blame;
pub(crate) mod bottleneck;
mod diagnosis;
mod doubts;
mod experiment;
mod finding;
mod graph;
mod incidents;
mod intended;
mod last_working;
mod latency;
mod odds;
mod outcomes;
mod own_change;
mod ownership;
mod page;
mod place;
mod reconsider;
mod shared;
mod siblings;
mod suspects;
#[cfg(test)]
mod tests;
mod unexplained;
mod victims;

pub use accusation::PrimeSuspect;
pub(crate) use affected::{affected_by, has_current_errors};
pub(crate) use assessment::assess;
pub(crate) use blame::{began_with_blamed, blamed, findings, repaired, suspect_objects, troubles};
pub use diagnosis::{diagnose, suspects};
pub(crate) use diagnosis::{in_words, of_signal};
pub use graph::{Graph, may_start_outage};
pub use incidents::{Recovery, is_failure_over, recovery};
pub use last_working::last_working;
pub use latency::Slow;
pub(crate) use own_change::{current, external_cause, external_cause_in, only_release_fails};
pub(crate) use ownership::page_for_same_outage;
pub use ownership::{Told, is_covered, is_repaired_by, people_know};
pub use page::next_action;
pub(crate) use page::{Explained, page, page_once};
pub use reconsider::evidence_against_proposal;
pub(crate) use reconsider::with_current_clues;
pub use unexplained::MANY_IN_CLUSTER;
pub(crate) use victims::outside;

use experiment::Experiment;
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ObjectChange};
use regraft_model::waiting::MAX_SUFFERING;
use regraft_model::{ApplicationName, ClusterName, Incident, ObjectKey, TargetKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use suspects::RankedChange;

/// The services of one cluster that fail for one reason.
#[derive(Clone, Debug)]
pub struct Outage {
    /// The cluster.
    pub cluster: ClusterName,
    /// The deepest failing service.
    pub origin: Failing,
    /// The services that fail because of it.
    pub victims: Vec<Failing>,
    /// The origins of the outages that were joined to this one. They are victims too.
    joined: Vec<String>,
    /// The victims that fail beside the origin, on a callee or a queue that they share with it.
    siblings: BTreeSet<ObjectKey>,
    /// The services below the origin that are unreachable, or whose calls fail. They report no impact themselves.
    broken_callees: BTreeSet<String>,
    /// All services that the origin calls, directly or through others.
    callees: BTreeSet<String>,
    /// The services that the broken callees call in turn.
    beyond_broken: BTreeSet<String>,
    /// For stalled work, the workloads that call the origin or its callees. The origin may only be the queue's exporter.
    queue_users: BTreeSet<String>,
    /// The origin and the broken callees, if their pods are unhealthy. An incident about those pods may follow.
    unhealthy: BTreeSet<ObjectKey>,
    /// The service on the failing path whose restart is the last to settle, and when it does.
    restart: Option<(Timestamp, String)>,
    /// Whether many other services began to fail with it, without a suspect.
    is_one_of_many: bool,
    /// Whether the origin runs the first release that regraft saw in this cluster, and that was never verified.
    is_first_release: bool,
    /// The likeliest first.
    suspects: Vec<RankedChange>,
}

/// A service with its impact.
#[derive(Clone, Debug)]
pub struct Failing {
    /// Its application.
    pub application: ApplicationName,
    /// Its workload.
    pub workload: ObjectKey,
    /// Its impact.
    pub impact: Impact,
}

/// The outages of a fleet.
#[must_use]
pub fn outages<'a>(
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    incidents: impl Iterator<Item = &'a Incident> + Clone,
) -> Vec<Outage> {
    let troubled = statuses.values().filter(|status| may_start_outage(status));
    let clusters = troubled.map(|status| &status.key.cluster);
    outages_in(&clusters.collect(), statuses, incidents)
}

/// The outages in the clusters that have a target which [may start one](may_start_outage).
#[must_use]
pub fn outages_in<'a>(
    clusters: &BTreeSet<&ClusterName>,
    statuses: &BTreeMap<TargetKey, TargetStatus>,
    incidents: impl Iterator<Item = &'a Incident> + Clone,
) -> Vec<Outage> {
    if clusters.is_empty() {
        return Vec::new();
    }
    let mut by_cluster = BTreeMap::from_iter(clusters.iter().map(|name| (*name, Vec::new())));
    for status in statuses
        .values()
        .filter(|status| !status.traffic.is_empty())
    {
        if let Some(targets) = by_cluster.get_mut(&status.key.cluster) {
            targets.push(status);
        }
    }
    let graphs = by_cluster.into_iter().map(|(cluster, targets)| {
        let graph = Graph::of(targets);
        (graph.outages(cluster), graph)
    });
    let graphs = Vec::from_iter(graphs);
    let all = graphs.iter().flat_map(|(found, _)| found);
    let origins = all.map(|outage| &outage.origin.workload).collect();
    let experiment = Experiment::of(statuses, &origins);
    let in_cluster = |(mut found, graph): (Vec<Outage>, Graph<'_>)| {
        for outage in &mut found {
            outage.suspects = suspects::rank(outage, &graph, &experiment, incidents.clone());
        }
        let mut found = siblings::merge(shared::merge(found), &graph);
        // Failing pods have their own incident. The graph adds only victims and suspects.
        found.retain(|outage| outage.hurts_users() || outage.prime_suspect().is_some());
        unexplained::merge(found)
    };
    graphs.into_iter().flat_map(in_cluster).collect()
}

/// Whether two impacts began so close to each other that their sources cannot tell the order.
fn began_together(one: &Impact, other: &Impact) -> bool {
    began_by(one, other) && began_by(other, one)
}

/// Whether an impact began before another one, or together with it.
fn began_by(one: &Impact, other: &Impact) -> bool {
    one.since.millis_since(other.since) <= one.lag.max(other.lag).as_millis()
}

impl Failing {
    /// Whether a namespace is its own, or that of a proxy which sees it fail.
    fn is_near(&self, namespace: &str) -> bool {
        self.workload.namespace == namespace
            || self
                .impact
                .proxies
                .iter()
                .any(|proxy| proxy.split('/').next() == Some(namespace))
    }
}

impl Outage {
    /// The origin, and then the victims.
    pub fn failing(&self) -> impl Iterator<Item = &Failing> {
        std::iter::once(&self.origin).chain(&self.victims)
    }

    /// The workloads that the graph has ordered into cause and effect. The others only began to fail at the same time.
    pub fn traced(&self) -> impl Iterator<Item = &ObjectKey> {
        let all = self.failing().map(|failing| &failing.workload);
        all.filter(|workload| !self.joined.contains(&workload.qualified_name()))
    }

    /// The impact that dates it best. A victim may have counts, and the origin only pods or logs.
    fn onset(&self) -> &Impact {
        let own = &self.origin.impact;
        let mut all = self.failing().map(|failing| &failing.impact);
        let is_same = |other: &Impact| {
            other.not_before <= Some(own.since) && own.since <= other.since.plus(siblings::TOGETHER)
        };
        all.find(|impact| impact.has_dated_errors() && is_same(impact))
            .unwrap_or(own)
    }

    /// Whether a workload is one of its failing services.
    #[must_use]
    pub fn has(&self, workload: &ObjectKey) -> bool {
        self.failing().any(|failing| failing.workload == *workload)
    }

    /// How far it is proven: as far as any of its services, unless the origin recovers.
    fn stage(&self) -> ImpactStage {
        let has = |stage| self.failing().any(|failing| failing.impact.stage == stage);
        match self.origin.impact.stage {
            ImpactStage::Ending => ImpactStage::Ending,
            _ if has(ImpactStage::Confirmed) => ImpactStage::Confirmed,
            _ if has(ImpactStage::Lasting) => ImpactStage::Lasting,
            _ => ImpactStage::Beginning,
        }
    }

    /// Whether regraft may act on it.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.stage() == ImpactStage::Confirmed
    }

    /// Whether users have felt it for so long that people must hear of it.
    #[must_use]
    pub fn is_overdue(&self, now: Timestamp) -> bool {
        self.is_confirmed()
            && self.hurts_users()
            && now >= self.origin.impact.since.plus(MAX_SUFFERING)
    }

    /// Whether the prime suspect is a change of an application.
    #[must_use]
    pub fn accuses(&self, application: &ApplicationName) -> bool {
        self.prime_suspect()
            .is_some_and(|suspect| suspect.application == *application)
    }

    /// Whether an application has the prime suspect or, without one, the origin.
    #[must_use]
    pub fn belongs_to(&self, application: &ApplicationName) -> bool {
        let suspect = self.prime_suspect().map(|suspect| &suspect.application);
        suspect.unwrap_or(&self.origin.application) == application
    }

    /// Whether an application's revision must not be verified now: it has a suspect, or its own requests fail. Load and a
    /// callee's fault do not count against it, and a repair for load needs a verified revision.
    #[must_use]
    pub fn casts_doubt_on(&self, application: &ApplicationName) -> bool {
        let Failing { impact, .. } = &self.origin;
        let fails_itself = self.origin.application == *application
            && impact.kind.fails_requests()
            && !impact.is_overloaded;
        fails_itself
            || self
                .possible_suspects()
                .any(|suspect| suspect.application == *application)
    }

    /// Whether it began after a change and near it, and nothing else is known to be its cause. No other cause clears a release
    /// whose own workload began to fail as it took effect.
    #[must_use]
    pub fn is_unexplained_after(&self, change: &ObjectChange) -> bool {
        let namespace = &change.object.namespace;
        let is_felt = |failing: &&Failing| {
            let impact = &failing.impact;
            change.precedes(impact)
                && !impact.is_overloaded
                && !matches!(impact.kind, ImpactKind::Latency | ImpactKind::Pods)
        };
        let is_below = self
            .callees
            .iter()
            .any(|callee| callee.split('/').next() == Some(namespace));
        let is_explained = self.accusation().is_some_and(|found| found.is_certain());
        self.failing().filter(is_felt).any(|failing| {
            (failing.workload == change.object && change.coincides_with(&failing.impact))
                || (!is_explained && (is_below || failing.is_near(namespace)))
        })
    }

    /// Whether more pods or a restart of a workload would only treat a symptom: its callee or a commit is the cause.
    #[must_use]
    pub fn explains_strain_of(&self, workload: &ObjectKey) -> bool {
        let is_certain = self.accusation().is_some_and(|found| found.is_certain());
        let is_caller = self.origin.workload != *workload && !self.is_one_of_many;
        self.has(workload) && (is_caller || is_certain)
    }

    fn hurts_users(&self) -> bool {
        self.failing()
            .any(|failing| failing.impact.kind != ImpactKind::Pods)
    }
}
