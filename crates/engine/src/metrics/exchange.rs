//! Shares the baselines of this member's workloads, and recalls those of new workloads.
//!
//! Expected flow: each round shares the workload that has waited longest (`ShareBaselines`), and recalls a few new ones (`Recall`
//! -> `Recalled`). Baselines of the same cluster come before those of peers, so a member that takes over a target continues from
//! them. A workload does not wait for its next turn once another of its metrics has enough samples.
//!
//! Guarantees: at most [`SHARES_A_MINUTE`] shares. If an hour is too short for all workloads, each is shared less often.
//! Assumptions: none; a lost share or answer is repeated.
//!
//! The state stores baselines by name. If two workloads of an application have the same name, only the first takes part.

use super::Metrics;
use super::replicas::workloads;
use crate::baselines::{own, peers, share_summary};
use crate::{Effect, Intent, Level, MemberState, Outbox, Sources};
use regraft_model::{ClusterName, ObjectKey, TargetKey, Timestamp};
use regraft_signals::metrics::Maturity;
use regraft_signals::monitor::Monitor;
use regraft_state::view::Baselines;
use std::collections::{BTreeMap, BTreeSet};

/// Most commands a minute that share baselines.
pub const SHARES_A_MINUTE: i64 = 30;
const EXCHANGE_MS: i64 = 60_000 / SHARES_A_MINUTE;
/// Time between two shares of one workload. Baselines change slowly.
const SHARE_AGAIN_MS: i64 = 3_600_000;
/// The same while there is nothing to share yet.
const NOTHING_YET_MS: i64 = 60_000;
/// Most workloads recalled in one round.
const RECALLS_A_ROUND: usize = 8;
/// Time between two recalls of one workload. A cluster may have shared it since.
const RECALL_AGAIN_MS: i64 = 300_000;

/// When each workload is shared and recalled next.
#[derive(Debug, Default)]
pub(crate) struct Exchange {
    next_at: Timestamp,
    /// Whether the last round found no workload with metrics, and none have come since.
    pub(super) is_idle: bool,
    due: BTreeMap<ClusterName, BTreeMap<ObjectKey, Due>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Due {
    share: Timestamp,
    recall: Timestamp,
    /// The workload's maturity at the last recall and the last share.
    exchanged: Maturity,
}

impl Due {
    /// Brings the recall or the share forward if more metrics can take part than last time.
    fn at(mut self, maturity: Maturity) -> Self {
        if maturity.comparable > self.exchanged.comparable {
            self.recall = Timestamp::default();
        }
        if maturity.shareable > self.exchanged.shareable {
            self.share = Timestamp::default();
        }
        self
    }
}

impl Metrics {
    /// Shares and requests the baselines that are due.
    pub(crate) fn exchange(
        &mut self,
        state: &MemberState,
        sources: &Sources,
        now: Timestamp,
        out: &mut Outbox,
    ) {
        if self.exchange.is_idle || now < self.exchange.next_at || !state.is_confirmed(now) {
            return;
        }
        self.exchange.next_at = Timestamp(now.0 + EXCHANGE_MS);
        let mut sharing: Option<(Timestamp, &TargetKey, &ObjectKey)> = None;
        let mut recalls = Vec::new();
        let mut is_idle = true;
        for (target, workload, monitor) in self.known_workloads(state, sources) {
            is_idle = false;
            let maturity = monitor.maturity(workload);
            let due = self.exchange.due(&target.cluster, workload).at(maturity);
            let is_first = sharing.is_none_or(|(first, ..)| due.share < first);
            if due.share <= now && is_first {
                sharing = Some((due.share, target, workload));
            }
            if due.recall <= now && recalls.len() < RECALLS_A_ROUND && monitor.wants_peers(workload)
            {
                recalls.push((target.clone(), workload.clone(), maturity));
            }
        }
        let sharing = sharing.map(|(_, target, workload)| (target.clone(), workload.clone()));
        self.exchange.is_idle = is_idle;
        let measured = &self.measured;
        self.exchange.forget(|cluster, workload| {
            let measured = measured.get(cluster);
            measured.is_none_or(|measured| !measured.monitor.knows(workload))
        });
        for (target, workload, maturity) in recalls {
            let due = self.exchange.due_mut(&target.cluster, &workload);
            due.recall = Timestamp(now.0 + RECALL_AGAIN_MS);
            due.exchanged.comparable = maturity.comparable;
            let namesakes = namesakes(state, &target, &workload);
            out.push(Effect::Recall {
                target,
                workload,
                namesakes,
            });
        }
        if let Some((target, workload)) = sharing {
            self.share(state, now, target, &workload, out);
        }
    }

    /// Loads the baselines that clusters shared for a workload.
    pub(crate) fn recalled(
        &mut self,
        target: &TargetKey,
        workload: &ObjectKey,
        shared: &Baselines,
        out: &mut Outbox,
    ) {
        let Some(measured) = self.measured.get_mut(&target.cluster) else {
            return;
        };
        let (own, mut unusable) = own(&shared.known, &target.cluster);
        let (peers, more) = peers(&shared.known, &target.cluster);
        measured.monitor.start_from(workload, &own, &peers);
        unusable.extend(more);
        let unreadable = shared.unreadable.iter().map(ToString::to_string);
        let unusable = unusable
            .iter()
            .map(|entry| format!("{entry}: {}", entry.error));
        let mut problems = unreadable.chain(unusable);
        if let Some(problem) = problems.next() {
            let more = match problems.count() {
                0 => String::new(),
                more => format!(" (and {more} more)"),
            };
            let subject = format!("{target}/{}", workload.name);
            let message = format!("{problem}{more}; regraft uses the remaining baselines");
            out.log(Level::Info, &subject, message);
        }
    }

    fn share(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        target: TargetKey,
        workload: &ObjectKey,
        out: &mut Outbox,
    ) {
        let intent = Intent::Share(target.clone());
        if out.proposals.is_pending(now, &intent) {
            return;
        }
        let measured = self.measured.get(&target.cluster);
        let summary = measured.and_then(|measured| measured.monitor.summary(workload));
        let assignment = state.assignments.get(&target);
        let command = summary
            .zip(assignment)
            .and_then(|((until, summary), assignment)| {
                // The few metrics of a workload fit into one command.
                let mut commands =
                    share_summary(assignment, &workload.name, until, &summary).into_iter();
                commands.next()
            });
        let again = match command {
            Some(_) => SHARE_AGAIN_MS,
            None => NOTHING_YET_MS,
        };
        let maturity = measured.map(|measured| measured.monitor.maturity(workload));
        let due = self.exchange.due_mut(&target.cluster, workload);
        due.share = Timestamp(now.0 + again);
        due.exchanged.shareable = maturity.unwrap_or_default().shareable;
        if let Some(command) = command {
            out.propose(now, intent, command);
        }
    }

    /// The workloads that this member has metrics of.
    fn known_workloads<'a>(
        &'a self,
        state: &'a MemberState,
        sources: &'a Sources,
    ) -> impl Iterator<Item = (&'a TargetKey, &'a ObjectKey, &'a Monitor)> {
        let targets = state.my_targets().filter_map(|target| {
            let rendered = sources.rendered.running(&target.application)?;
            let measured = self.measured.get(&target.cluster)?;
            Some((target, rendered, &measured.monitor))
        });
        targets.flat_map(|(target, rendered, monitor)| {
            let mut names = BTreeSet::new();
            workloads(rendered)
                .filter(move |key| names.insert(key.name.as_str()) && monitor.knows(key))
                .map(move |key| (target, key, monitor))
        })
    }
}

impl Exchange {
    fn due(&self, cluster: &ClusterName, workload: &ObjectKey) -> Due {
        let due = self.due.get(cluster).and_then(|due| due.get(workload));
        due.copied().unwrap_or_default()
    }

    fn due_mut(&mut self, cluster: &ClusterName, workload: &ObjectKey) -> &mut Due {
        let due = self.due.entry(cluster.clone()).or_default();
        due.entry(workload.clone()).or_default()
    }

    fn forget(&mut self, is_gone: impl Fn(&ClusterName, &ObjectKey) -> bool) {
        self.due.retain(|cluster, due| {
            due.retain(|workload, _| !is_gone(cluster, workload));
            !due.is_empty()
        });
    }
}

/// Flux and Argo CD have one application for each cluster. Those with the same workload are peers, also of regraft's own.
fn namesakes(
    state: &MemberState,
    target: &TargetKey,
    workload: &ObjectKey,
) -> Vec<regraft_model::ApplicationName> {
    let discovered = &state.discovered.applications;
    if discovered.is_empty() {
        return Vec::new();
    }
    let (workload, is_discovered) = (
        workload.to_string(),
        discovered.contains_key(&target.application),
    );
    let peers = state.statuses.values().filter(|status| {
        status.key.cluster != target.cluster
            && (is_discovered || status.deployer.is_some())
            && status.verified_inputs.contains_key(&workload)
    });
    Vec::from_iter(BTreeSet::from_iter(
        peers.map(|status| status.key.application.clone()),
    ))
}
