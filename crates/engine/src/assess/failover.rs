//! The notices of a target about lost clusters: it needs more pods for their users, or needs those no more.
//!
//! Guarantees: the need follows from the shared baselines, so it comes without metrics. A workload gets pods once for each loss.
//! No notice takes them back while the load needs them, or while metrics that would show that are missing.

use crate::baselines::own;
use crate::metrics::{DesiredReplicas, MinReplicas, min_replicas, workloads};
use crate::preconditions::suspended;
use crate::{Effect, Feature, Outbox, Target};
use regraft_model::config::Failover;
use regraft_model::figures::figure;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::measure::Metric;
use regraft_model::overrides::bounds_of;
use regraft_model::plan::{Bound, Count};
use regraft_model::text::counted;
use regraft_model::{
    ApplicationName, ClusterName, Health, ObjectKey, PlanId, Seconds, Signal, SignalClass,
    SyncReason, Timestamp, facts,
};
use regraft_remedy::before_failover;
use regraft_signals::failover::Loss;
use regraft_signals::metrics::Summary;
use regraft_state::view::Baselines;
use std::collections::{BTreeMap, BTreeSet};

/// The pods cover the highest usual load within this time. A later rise is a surge.
const AHEAD: Seconds = Seconds(3600);
/// The time between two requests for the baselines of a workload, while it needs them.
const RECALL_AGAIN: Seconds = Seconds(60);
/// The pods that stay may get this multiple of their peak load.
const LOAD_TOLERANCE: f64 = 1.05;
/// For this long after a failover, the shared baselines have not learned the load that moved.
const STILL_UNLEARNED: Seconds = Seconds(600);

/// The baselines of a target's workloads from before a loss. Later ones would have learned the load that moved.
#[derive(Debug, Default)]
pub(crate) struct SharedLoads(BTreeMap<ObjectKey, Recalled>);

#[derive(Debug, Default)]
struct Recalled {
    first_at: Option<Timestamp>,
    again_at: Timestamp,
    summaries: BTreeMap<ClusterName, Summary>,
}

/// The clusters between which the users of one workload move.
#[derive(Debug, Default)]
struct Peers {
    applications: BTreeSet<ApplicationName>,
    remaining: BTreeSet<ClusterName>,
    /// Unreachable, suspended, or not yet healthy again.
    out: BTreeSet<ClusterName>,
    /// The unreachable ones, each with the start of its loss.
    lost: BTreeMap<ClusterName, Timestamp>,
}

/// One workload of a target.
struct Workload<'a> {
    target: Target<'a>,
    key: &'a ObjectKey,
    minimum: MinReplicas,
    peers: Peers,
    shared: &'a BTreeMap<ClusterName, Summary>,
    /// When it first asked for those.
    recalled_at: Timestamp,
}

impl SharedLoads {
    /// Keeps the baselines of a workload if it has asked for them, and says whether it has.
    pub(crate) fn recalled(&mut self, workload: &ObjectKey, shared: &Baselines) -> bool {
        let Some(recalled) = self.0.get_mut(workload) else {
            return false;
        };
        for cluster in shared.known.keys() {
            let read = || own(&shared.known, cluster).0;
            recalled
                .summaries
                .entry(cluster.clone())
                .or_insert_with(read);
        }
        true
    }

    /// The notices that hold now. A workload whose Policy has lost its `failover` still gives its pods back.
    pub(super) fn notices(&mut self, target: Target<'_>, out: &mut Outbox) -> Vec<Signal> {
        let mut known = std::mem::take(&mut self.0);
        let (Some(rendered), Some(observed)) = (target.base(), target.observed) else {
            return Vec::new();
        };
        let failover = rendered.application.policy.scaling.failover.as_ref();
        let failover = failover.filter(|failover| failover.includes(&target.key.cluster));
        let may_need = failover.is_some() && !target.state.unreachable.is_empty();
        if !target.state.supports(Feature::Failover)
            || !(may_need || failovers(target).next().is_some())
        {
            return Vec::new();
        }
        let (git, autoscalers) = (
            DesiredReplicas::of(target, rendered),
            observed.autoscalers(),
        );
        let lost = target.state.lost_clusters();
        let of_workload = |key: &ObjectKey| {
            let minimum = min_replicas(target, &git, observed, autoscalers.get(key), key)?;
            let peers = failover
                .map(|failover| Peers::of(target, failover, &lost, key))
                .unwrap_or_default();
            if peers.lost.is_empty()
                && !is_raised(target, &git, minimum.autoscaler.as_ref().unwrap_or(key))
            {
                return None;
            }
            let mut recalled = known.remove(key).unwrap_or_default();
            if target.now >= recalled.again_at {
                recalled.again_at = target.now.plus(RECALL_AGAIN);
                out.push(Effect::Recall {
                    target: target.key.clone(),
                    workload: key.clone(),
                    namesakes: peers.applications.iter().cloned().collect(),
                });
            }
            let workload = Workload {
                target,
                key,
                minimum,
                peers,
                recalled_at: *recalled.first_at.get_or_insert(target.now),
                shared: &recalled.summaries,
            };
            let notice = workload.need().or_else(|| workload.end(&git));
            self.0.insert(key.clone(), recalled);
            notice
        };
        workloads(rendered).filter_map(of_workload).collect()
    }
}

impl Peers {
    /// The same workload counts in every application whose Policy lets its users move from that cluster.
    fn of(
        target: Target<'_>,
        failover: &Failover,
        lost: &BTreeMap<&ClusterName, Timestamp>,
        workload: &ObjectKey,
    ) -> Self {
        let (mut peers, state, workload) = (Self::default(), target.state, workload.to_string());
        let moves_users = |status: &&TargetStatus| {
            let theirs = || {
                state
                    .application(&status.key.application)?
                    .policy
                    .scaling
                    .failover
                    .as_ref()
            };
            status.runs(&workload)
                && failover.includes(&status.key.cluster)
                && theirs().is_some_and(|theirs| theirs.includes(&status.key.cluster))
        };
        for status in state.statuses.values().filter(moves_users) {
            let cluster = &status.key.cluster;
            // People suspend a dead cluster to let rollouts go on. Its status would show a resumption only later.
            let key = &status.key;
            let is_suspended = state
                .application(&key.application)
                .and_then(|application| suspended(Target { key, ..target }, application))
                .is_some();
            peers.applications.insert(status.key.application.clone());
            if let Some(since) = lost.get(cluster) {
                peers.lost.insert(cluster.clone(), *since);
            } else if !is_suspended {
                peers.remaining.insert(cluster.clone());
            }
            if lost.contains_key(cluster) || is_suspended || status.health == Health::Degraded {
                peers.out.insert(cluster.clone());
            }
        }
        peers
    }
}

impl Workload<'_> {
    /// The notice that it needs more pods. It counts once the newest loss has lasted for the Policy's time.
    fn need(&self) -> Option<Signal> {
        let (target, minimum) = (self.target, &self.minimum);
        let since = *self.peers.lost.values().max()?;
        // A cluster that has just returned still finds itself reported as lost.
        if self.peers.lost.contains_key(&target.key.cluster)
            || failovers(target).any(|(at, count)| at >= since && count.scale.workload == *self.key)
        {
            return None;
        }
        let lost = self.peers.lost.keys().cloned().collect();
        let need = self
            .loss(&lost)
            .need(&target.key.cluster, minimum.replicas, since, AHEAD)?;
        let lost = Vec::from_iter(lost.iter().map(ClusterName::to_string));
        let evidence = format!(
            "it expects {} requests a second from {}, beside its own {}; one pod has handled {}",
            figure(need.moved),
            lost.join(" and "),
            figure(need.own),
            figure(need.per_pod),
        );
        let mut signal = self.signal(SignalClass::Failover, since, need.pods, evidence);
        facts::LOST.set(&mut signal, lost);
        (need.pods > minimum.replicas).then_some(signal)
    }

    /// The notice that the pods of a failover can go.
    fn end(&self, git: &DesiredReplicas<'_>) -> Option<Signal> {
        let (target, key) = (self.target, self.key);
        let object = self.minimum.autoscaler.as_ref().unwrap_or(key);
        let before = |bound: Bound| {
            let count = git.count(object, bound)?;
            before_failover(
                target.state.incidents.values(),
                target.key,
                object,
                bound,
                count,
            )
        };
        let left = bounds_of(object)
            .iter()
            .rev()
            .find_map(|bound| before(*bound))?;
        let most = before(Bound::Most).or(git.count(object, Bound::Most))?;
        let monitor = target.measured.map(|measured| &measured.monitor);
        let fresh = Timestamp(target.now.0 - target.patience().as_millis())..Timestamp(i64::MAX);
        let requests = monitor.and_then(|monitor| monitor.value(key, Metric::Requests, &fresh));
        let shared = self.shared.values().filter_map(Summary::peak_per_pod);
        let per_pod = shared
            .chain(monitor.and_then(|monitor| monitor.carried(key)))
            .reduce(f64::max);
        let is_needed = requests.zip(per_pod).is_some_and(|(requests, per_pod)| {
            let carried = (per_pod * f64::from(most)).max(self.load_before().unwrap_or(0.0));
            requests > LOAD_TOLERANCE * carried
        });
        if is_needed
            || monitor.is_some_and(|monitor| monitor.has_lost(key, target.now, target.patience()))
        {
            return None;
        }
        let reason = if self.peers.out.is_empty() {
            "no cluster is lost any more"
        } else if self.loss(&self.peers.out).has_arrived(
            &target.key.cluster,
            requests?,
            target.now,
        )? {
            return None;
        } else {
            "the users of the lost cluster have not come"
        };
        let evidence = format!(
            "{reason}, so it needs only {}",
            counted(left as usize, "pod")
        );
        Some(self.signal(SignalClass::FailoverOver, target.now, left, evidence))
    }

    /// The cluster's usual load when the failover began. A person chose the earlier count for that load, so it needs no more pods.
    fn load_before(&self) -> Option<f64> {
        let own = failovers(self.target).filter(|(_, count)| count.scale.workload == *self.key);
        let began = own.map(|(at, _)| at).max()?;
        let usual = self.shared.get(&self.target.key.cluster)?;
        (self.recalled_at <= began.plus(STILL_UNLEARNED)).then(|| usual.usual_requests(began))?
    }

    fn loss<'l>(&'l self, lost: &'l BTreeSet<ClusterName>) -> Loss<'l> {
        Loss {
            shared: self.shared,
            lost,
            remaining: &self.peers.remaining,
        }
    }

    fn signal(
        &self,
        class: SignalClass,
        since: Timestamp,
        replicas: u32,
        evidence: String,
    ) -> Signal {
        Signal::of_load(
            self.key,
            self.minimum.autoscaler.as_ref(),
            class,
            since,
            replicas,
            evidence,
        )
    }
}

/// The counts that failovers have raised in a target, each with the time of its commit.
fn failovers<'a>(target: Target<'a>) -> impl Iterator<Item = (Timestamp, &'a Count)> {
    let incidents = target.state.incidents.values();
    let raising =
        incidents.filter(|incident| incident.class.signal() == Some(SignalClass::Failover));
    let repairs = raising.flat_map(|incident| incident.repairs());
    let counts = repairs.flat_map(|repair| {
        repair
            .plan
            .action
            .counts()
            .iter()
            .map(move |count| (repair.at, count))
    });
    counts.filter(move |(_, count)| count.target == *target.key)
}

/// Whether an object has a count from a failover.
fn is_raised(target: Target<'_>, git: &DesiredReplicas<'_>, object: &ObjectKey) -> bool {
    bounds_of(object).iter().any(|&bound| {
        let (incidents, count) = (target.state.incidents.values(), git.count(object, bound));
        count.is_some_and(|count| {
            before_failover(incidents, target.key, object, bound, count).is_some()
        })
    })
}

/// Whether a signal would remove pods that a failover added. Only the end of that failover may. The monitor learns of that end
/// with its next reading, and asks for the same count until then.
pub(crate) fn ends_failover(
    target: Target<'_>,
    git: &DesiredReplicas<'_>,
    signal: &Signal,
) -> bool {
    let object = signal.autoscaler.as_ref().unwrap_or(&signal.workload);
    let has_ended = || {
        let is_same = |(_, count): (_, &Count)| {
            (count.scale.object(), count.scale.from) == (object, signal.replicas)
        };
        git.replicas(object) == Some(signal.replicas) && failovers(target).any(is_same)
    };
    signal.class.is_over() && (is_raised(target, git, object) || has_ended())
}

/// The running workloads that no verification has listed yet; none while regraft cannot see them. Their users move too.
pub(super) fn new_workloads(target: Target<'_>, status: &TargetStatus) -> Option<BTreeSet<String>> {
    let is_seen = !matches!(
        status.sync.state,
        SyncState::Unknown | SyncState::Unreachable | SyncState::Suspended
    );
    // An apply is not reported workload by workload.
    let is_settled = is_seen && !status.sync.is(SyncReason::Applying);
    let observed = target
        .observed
        .filter(|_| is_settled && target.state.supports(Feature::Failover))?;
    let running = workloads(target.base()?)
        .filter(|key| !bounds_of(key).is_empty() && observed.live.contains_key(key));
    let names = running.map(ToString::to_string);
    Some(
        names
            .filter(|name| !status.verified_inputs.contains_key(name))
            .collect(),
    )
}

/// The plans of open incidents whose counts the live objects of a target have, with enough ready pods.
pub(super) fn rescaled(target: Target<'_>) -> BTreeSet<PlanId> {
    let live = |key: &ObjectKey| target.observed?.live.get(key);
    let is_in_effect = |Count { scale, .. }: &Count| {
        let Some(count) = live(scale.object()).map(|object| scale.bound.of(object)) else {
            return false;
        };
        let starts_pods = scale.autoscaler.is_none() || scale.bound == Bound::Least;
        let ready =
            live(&scale.workload).and_then(|workload| workload.number("/status/readyReplicas"));
        match scale.is_raise() {
            true => count >= scale.to && (!starts_pods || ready >= Some(scale.to.into())),
            false => count <= scale.to,
        }
    };
    let open = target
        .state
        .incidents
        .values()
        .filter(|incident| incident.is_open());
    let plans = open
        .filter_map(|incident| incident.plan.as_ref())
        .filter(|plan| {
            let mut own = plan
                .action
                .counts()
                .iter()
                .filter(|count| count.target == *target.key)
                .peekable();
            own.peek().is_some() && own.all(is_in_effect)
        });
    plans.map(|plan| plan.id.clone()).collect()
}
