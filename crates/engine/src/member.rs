//! This member's copy of the replicated state, and its role. Every part reads it; only the engine's routes change it.

use crate::CONFIRMED_MS;
use crate::alerts::SentAlerts;
use crate::event::{Proof, Role};
use crate::fleet::SILENT_MS;
use crate::pull_requests::PullRequests;
use crate::security::Journals;
use regraft_model::apply::KindVersion;
use regraft_model::finding::SyncState;
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Impact, ImpactKind};
use regraft_model::operation::{Progress, Stage};
use regraft_model::{
    ApplicationName, ClusterName, Incident, MemberId, ObjectKey, SyncReason, TargetKey, Timestamp,
};
use regraft_remedy::{Outage, may_start_outage, outages_in};
use regraft_state::record::Assignment;
use regraft_state::store::Write;
use regraft_state::view::{UnreadableRecord, View};
use std::collections::{BTreeMap, BTreeSet};

/// How long the leader must have led before it evens the load out: members join one by one.
const SETTLED_MS: i64 = 5000;

/// The replicated state as far as this member has applied it. It dereferences to the [`View`].
#[derive(Debug, Default)]
pub(crate) struct MemberState {
    pub(crate) member: MemberId,
    view: View,
    /// The log index of the view.
    pub(crate) applied: u64,
    pub(crate) journals: Journals,
    pub(crate) sent_alerts: SentAlerts,
    pub(crate) pull_requests: PullRequests,
    /// Targets of all members that declare an object of another application.
    pub(crate) contesting: BTreeSet<TargetKey>,
    /// Targets of all members whose cluster does not answer.
    pub(crate) unreachable: BTreeSet<TargetKey>,
    /// Targets of all members that report rates of requests, or have lost them.
    measured: BTreeSet<(ClusterName, ApplicationName)>,
    /// Targets of all members with a failing service.
    troubled: BTreeSet<TargetKey>,
    /// The outages that the statuses show.
    pub(crate) outages: Vec<Outage>,
    /// The log index that the outages follow from.
    surveyed: u64,
    pub(crate) role: Role,
    /// The newest proof that the view has caught up with; the one in `role` may be ahead of it.
    proved: Option<Proof>,
    /// When the last proof was given, even if there is none now.
    proved_at: Timestamp,
    /// When it got its first proof after a time without a majority, or after its start.
    pub(crate) back_since: Timestamp,
    pub(crate) leading_since: Option<Timestamp>,
    #[cfg(feature = "planted")]
    pub(crate) planted: BTreeSet<crate::planted::Bug>,
}

impl std::ops::Deref for MemberState {
    type Target = View;

    fn deref(&self) -> &View {
        &self.view
    }
}

impl MemberState {
    pub(crate) fn new(member: MemberId) -> Self {
        Self {
            member,
            ..Self::default()
        }
    }

    /// Replaces the state with a snapshot, and returns the assignments from before.
    pub(crate) fn restore(
        &mut self,
        index: u64,
        pairs: &[(Vec<u8>, Vec<u8>)],
    ) -> Result<BTreeMap<TargetKey, Assignment>, UnreadableRecord> {
        (self.journals, self.sent_alerts, self.pull_requests) = Default::default();
        for (key, value) in pairs {
            self.journals.follow(key, Some(value));
            self.sent_alerts.follow(key, Some(value));
            self.pull_requests.follow(key, Some(value));
        }
        let view = View::restore(pairs.iter().map(|(key, value)| (&key[..], &value[..])))?;
        let before = std::mem::replace(&mut self.view, view).assignments;
        self.applied = index;
        (
            self.contesting,
            self.measured,
            self.troubled,
            self.unreachable,
        ) = Default::default();
        for target in Vec::from_iter(self.statuses.keys().cloned()) {
            self.index_status(&target);
        }
        self.catch_up_with_proof();
        Ok(before)
    }

    pub(crate) fn apply(&mut self, index: u64, writes: &[Write]) -> Result<(), UnreadableRecord> {
        self.applied = index;
        self.catch_up_with_proof();
        self.view.apply(writes)
    }

    /// Finds the outages again, if the state has changed.
    pub(crate) fn find_outages(&mut self) {
        if std::mem::replace(&mut self.surveyed, self.applied) != self.applied {
            let clusters = self.troubled.iter().map(|target| &target.cluster);
            let (statuses, incidents) = (&self.view.statuses, self.view.incidents.values());
            self.outages = outages_in(&clusters.collect(), statuses, incidents);
        }
    }

    pub(crate) fn statuses_in(&self, cluster: &ClusterName) -> impl Iterator<Item = &TargetStatus> {
        self.view
            .statuses
            .values()
            .filter(move |status| status.key.cluster == *cluster)
    }

    /// The origins in a cluster for which incidents are open, each with its impact.
    pub(crate) fn blamed_impacts(&self, cluster: &ClusterName) -> BTreeMap<&ObjectKey, &Impact> {
        let open = self
            .incidents
            .values()
            .filter(|incident| incident.is_open());
        let here = open
            .flat_map(Incident::outages)
            .filter(|(other, _)| *other == cluster);
        here.map(|(_, blame)| (&blame.origin, &blame.impact))
            .collect()
    }

    /// The statuses in a cluster that report rates of requests, or have lost them.
    pub(crate) fn measured_in(&self, cluster: &ClusterName) -> impl Iterator<Item = &TargetStatus> {
        let first = (cluster.clone(), ApplicationName::default());
        self.measured
            .range(first..)
            .take_while(move |(place, _)| place == cluster)
            .filter_map(|(cluster, name)| self.view.statuses.get(&TargetKey::new(name, cluster)))
    }

    /// Whether any target in a cluster reports rates of requests, or has lost them.
    pub(crate) fn is_measured(&self, cluster: &ClusterName) -> bool {
        let mut from_cluster = self.measured.range((cluster.clone(), "".into())..);
        from_cluster.next().is_some_and(|(next, _)| next == cluster)
    }

    /// Indexes a new status. Returns whether its target began or ceased to declare another application's object.
    pub(crate) fn index_status(&mut self, target: &TargetKey) -> bool {
        let status = self.view.statuses.get(target);
        let place = (target.cluster.clone(), target.application.clone());
        include(
            &mut self.measured,
            &place,
            status.filter(|status| has_rates(status) || status.has_had_metrics()),
        );
        include(
            &mut self.unreachable,
            target,
            status.filter(|status| status.sync.state == SyncState::Unreachable),
        );
        include(
            &mut self.troubled,
            target,
            status.filter(|status| may_start_outage(status)),
        );
        include(
            &mut self.contesting,
            target,
            status.filter(|status| contests(status)),
        )
    }

    /// The clusters that do not answer and of which regraft sees no target, each with the time when it lost sight of the last.
    pub(crate) fn lost_clusters(&self) -> BTreeMap<&ClusterName, Timestamp> {
        let unreachable = self.unreachable.iter();
        let mut lost =
            BTreeMap::from_iter(unreachable.map(|target| (&target.cluster, Timestamp::default())));
        for status in self.statuses.values() {
            if status.is_seen() && status.sync.state != SyncState::Suspended {
                lost.remove(&status.key.cluster);
            } else if let Some(since) = lost
                .get_mut(&status.key.cluster)
                .filter(|_| status.applied.is_some())
            {
                *since = status.health_since.max(*since);
            }
        }
        lost
    }

    /// Returns whether the new role calls for a full resync.
    pub(crate) fn set_role(&mut self, now: Timestamp, role: Role) -> bool {
        let same = (self.role.leader, &self.role.members) == (role.leader, &role.members);
        // The proof is renewed all the time; the ticks find silent members.
        let needs_resync = !same || !self.is_confirmed(now);
        self.role = role;
        self.catch_up_with_proof();
        self.leading_since = self.is_leader().then(|| self.leading_since.unwrap_or(now));
        needs_resync
    }

    /// The clock was set: proofs are invalid, and a leader's settling time restarts.
    pub(crate) fn reset(&mut self, now: Timestamp) {
        (self.role.confirmed, self.proved) = (None, None);
        self.leading_since = self.is_leader().then_some(now);
    }

    /// The targets of this member.
    pub(crate) fn my_targets(&self) -> impl Iterator<Item = &TargetKey> {
        self.assignments
            .values()
            .filter_map(|assignment| self.if_mine(assignment))
    }

    pub(crate) fn owns(&self, target: &TargetKey) -> bool {
        let assignment = self.assignments.get(target);
        assignment.is_some_and(|assignment| assignment.member == self.member)
    }

    /// Its targets of one application.
    pub(crate) fn my_targets_of(&self, name: &ApplicationName) -> impl Iterator<Item = &TargetKey> {
        self.assignments_of(name)
            .filter_map(|assignment| self.if_mine(assignment))
    }

    /// Its targets in one cluster.
    pub(crate) fn my_targets_in(&self, cluster: &ClusterName) -> impl Iterator<Item = &TargetKey> {
        let all = &self.assignments;
        // The first assignment of each application: no name lies between a name and the same with a NUL.
        let firsts = std::iter::successors(all.values().next(), |assignment| {
            let next = ApplicationName(format!("{}\0", assignment.target.application));
            self.assignments_from(next).next()
        });
        firsts.filter_map(move |assignment| {
            self.if_mine(all.get(&TargetKey::new(&assignment.target.application, cluster))?)
        })
    }

    /// The assignments of one application, to all members.
    pub(crate) fn assignments_of(
        &self,
        name: &ApplicationName,
    ) -> impl Iterator<Item = &Assignment> {
        let own = self.assignments_from(name.clone());
        own.take_while(move |assignment| assignment.target.application == *name)
    }

    fn assignments_from(&self, application: ApplicationName) -> impl Iterator<Item = &Assignment> {
        let first = TargetKey {
            application,
            cluster: ClusterName::default(),
        };
        self.assignments
            .range(first..)
            .map(|(_, assignment)| assignment)
    }

    fn if_mine<'a>(&self, assignment: &'a Assignment) -> Option<&'a TargetKey> {
        (assignment.member == self.member).then_some(&assignment.target)
    }

    /// The live members, as far as the leader knows. A new leader gives each member [`SILENT_MS`] to answer.
    pub(crate) fn alive(&self, now: Timestamp) -> BTreeSet<MemberId> {
        let is_new_leader = self
            .leading_since
            .is_some_and(|since| now.millis_since(since).unsigned_abs() < SILENT_MS);
        let is_alive = |member: &&MemberId| match self.role.silent_ms.get(member) {
            _ if **member == self.member => true,
            Some(silent) => *silent < SILENT_MS,
            None => is_new_leader,
        };
        self.role.members.iter().filter(is_alive).copied().collect()
    }

    pub(crate) fn has_settled(&self, now: Timestamp) -> bool {
        self.leading_since
            .is_some_and(|since| now.millis_since(since) >= SETTLED_MS)
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.role.leader == Some(self.member)
    }

    /// Accepts the newest proof once the view has reached its index.
    fn catch_up_with_proof(&mut self) {
        let is_reached = |proof: Proof| self.applied >= proof.index;
        if self.role.confirmed.is_none_or(is_reached) {
            if let Some(proof) = self.role.confirmed {
                let gap = proof
                    .at
                    .0
                    .abs_diff(std::mem::replace(&mut self.proved_at, proof.at).0);
                if gap > SILENT_MS {
                    self.back_since = proof.at;
                }
            }
            self.proved = self.role.confirmed;
        }
    }

    /// Whether this member may still write to the outside: its state was the majority's a moment ago.
    pub(crate) fn is_confirmed(&self, now: Timestamp) -> bool {
        // A proof from the future means that the clock was set back.
        self.proved
            .is_some_and(|proof| proof.at <= now && now.millis_since(proof.at) < CONFIRMED_MS)
    }

    /// The branch that an application's incidents name. Another tool's application has incidents even without one.
    pub(crate) fn branch_of(
        &self,
        application: &regraft_model::Application,
    ) -> Option<regraft_model::BranchName> {
        match &application.deployer {
            Some(deployer) => Some(
                deployer
                    .remote()
                    .map(|remote| remote.branch.clone())
                    .unwrap_or_default(),
            ),
            None => Some(self.heads.get(&application.repository)?.branch.clone()),
        }
    }

    /// Whether this member works on an application.
    pub(crate) fn is_mine(&self, name: &ApplicationName) -> bool {
        self.my_targets_of(name).next().is_some()
    }

    /// Why a person suspended an application, and how to resume it.
    pub(crate) fn why_suspended(&self, application: &ApplicationName) -> Option<String> {
        let suspension = self.suspension_of(application)?;
        let lifted_by = suspension.lifted_by();
        Some(format!("{suspension}; run {lifted_by} to resume"))
    }

    /// Whether an operation of a target may still have an effect in its cluster.
    pub(crate) fn has_operations(&self, target: &TargetKey) -> bool {
        self.recorded_operations(target).next().is_some()
    }

    /// The kinds of the objects that the operations of a target keep.
    pub(crate) fn operation_kinds(&self, target: &TargetKey) -> impl Iterator<Item = KindVersion> {
        let recorded = self.recorded_operations(target);
        recorded.filter_map(|progress| progress.operation.task.object().map(KindVersion::of))
    }

    fn recorded_operations(&self, target: &TargetKey) -> impl Iterator<Item = &Progress> {
        let status = self.statuses.get(target);
        let all = status
            .into_iter()
            .flat_map(|status| status.operations.values());
        all.filter(|progress| progress.stage != Stage::Undone)
    }
}

/// Keeps a key in an index while it has a status. Returns whether the index changed.
fn include<K: Ord + Clone>(
    index: &mut BTreeSet<K>,
    key: &K,
    status: Option<&TargetStatus>,
) -> bool {
    match status {
        Some(_) => index.insert(key.clone()),
        None => index.remove(key),
    }
}

/// Logs do not count: regraft reads them only for a while, and they show no harm to callers.
fn has_rates(status: &TargetStatus) -> bool {
    let services = status.traffic.services.iter();
    let mut watched = services.flat_map(|service| &service.watched);
    watched.any(|kind| !matches!(kind, ImpactKind::ErrorLines | ImpactKind::StalledWork))
}

/// Whether a target declares an object of another application.
fn contests(status: &TargetStatus) -> bool {
    status.sync.is(SyncReason::OtherApplication)
}
