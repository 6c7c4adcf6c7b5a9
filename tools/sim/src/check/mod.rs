//! The checkers: they watch the world and the log, never the engine's inside, and judge after every occurrence.

mod actions;
mod cluster;
mod failures;
mod git;
mod log;
mod metrics;
mod moves;
mod rest;
mod sight;
mod verdicts;

pub(crate) use log::CLOCKS_APART_MS;
pub(crate) use rest::is_settled;

use regraft_model::id::{IncidentId, TargetKey};
use regraft_model::object::ObjectKey;
use regraft_model::plan::{Action, Edit};
use regraft_model::source::Revision;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// What the checkers remember.
#[derive(Default)]
pub(crate) struct Checks {
    /// Heads the trio recorded, with the objects each application has there.
    pub(crate) heads: BTreeMap<Revision, BTreeMap<String, Vec<Value>>>,
    /// Commits of ours that reached the tracked branch.
    pub(crate) landed: Vec<Landed>,
    /// Proposals whose answer a member has taken in.
    acknowledged: BTreeSet<(String, u64)>,
    /// Proposals in the log.
    logged: BTreeSet<(String, u64)>,
    /// Newest fence granted so far.
    last_fence: u64,
    /// Targets that cannot be seen, with the index of the report that says so.
    unseen: BTreeMap<TargetKey, u64>,
    /// Those of them that may stay so for long.
    lost: BTreeMap<TargetKey, u64>,
    /// Deletions a person confirmed.
    confirmed: BTreeSet<TargetKey>,
    /// The objects that they were about.
    let_go: BTreeSet<(TargetKey, ObjectKey)>,
    /// Objects pruned for a target at a revision, and how many were in its inventory at first.
    pruned: BTreeMap<(TargetKey, Revision), (usize, usize)>,
    /// Log entries besides what clusters share of their metrics, which they do by the hour.
    decisions: usize,
    /// Those when the world came to rest.
    decisions_at_rest: usize,
    /// When each target got its newest verdict.
    verdicts: BTreeMap<TargetKey, i64>,
    /// Since when each cluster that is down has been so.
    pub(crate) down_since: BTreeMap<usize, i64>,
    failures: failures::Failures,
    /// What the seed reached, for the summary.
    pub(crate) tally: Tally,
}

/// A commit of ours on the tracked branch.
#[derive(Clone, Debug)]
pub(crate) struct Landed {
    pub(crate) incident: IncidentId,
    pub(crate) key: String,
    pub(crate) application: String,
    pub(crate) revision: Revision,
    pub(crate) edits: Vec<Edit>,
    pub(crate) at: i64,
    pub(crate) clusters: Vec<String>,
    /// What was done, if the trio knew the plan.
    pub(crate) action: Option<Action>,
    /// The incident's earlier attempts at that time.
    pub(crate) attempts: usize,
    pub(crate) is_approved: bool,
}

/// How much of the machinery a run has exercised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Incidents by how they ended.
    pub outcomes: BTreeMap<String, u64>,
    /// Commits of ours on the tracked branch.
    pub commits: u64,
    /// Those commits by their action.
    pub actions: BTreeMap<&'static str, u64>,
    /// The writes of operations by their verb.
    pub acts: BTreeMap<&'static str, u64>,
    /// Objects written to clusters.
    pub writes: u64,
    /// Objects deleted from clusters.
    pub prunes: u64,
    /// Vetoes recorded.
    pub vetoes: u64,
    /// Pushes that the remote refused.
    pub refusals: u64,
    /// Proposals that people merged.
    pub merges: u64,
    /// Branches of proposals that were removed.
    pub removals: u64,
    /// Objects that another application took over.
    pub handovers: u64,
    /// Kinds that members were told to be unseen.
    pub unseen: u64,
    /// Writes that were refused because credentials had ended.
    pub unauthorized: u64,
    /// Reports that say so.
    pub refused_tokens: u64,
    /// Workloads that got more pods for their load.
    pub scaled_up: u64,
    /// Workloads that gave them back.
    pub scaled_down: u64,
    /// Workloads that were restarted before their memory was full.
    pub restarted: u64,
    /// Containers that were killed for their memory.
    pub killed: u64,
    /// Versions that were reverted because they leak.
    pub leaks_reverted: u64,
    /// Versions that were reverted because they answer worse.
    pub answers_reverted: u64,
    /// Those that were reverted because another application answers worse.
    pub callees_reverted: u64,
    /// Shared bases that were reverted without a person.
    pub bases_reverted: u64,
    /// Bad releases that were healed in the worlds with several teams.
    pub releases_healed: u64,
    /// Incidents that were decided again after a storm.
    pub storms_outlasted: u64,
    /// The situations that the worlds with the default Policy reached.
    pub defaults: BTreeMap<&'static str, u64>,
    /// Their longest time from a release to its revert or proposal, without faults of members or a lagging cluster.
    pub slowest_answer_ms: i64,
    /// The worlds with a sick member or an outage, by their kind and by what they reached.
    pub sick: BTreeMap<&'static str, u64>,
    /// The worlds with an outage that ran to their end, by `source/fault/scope`.
    pub outages: BTreeMap<String, u64>,
    /// The worlds with a caller and its callee, by what they reached.
    pub callers: BTreeMap<&'static str, u64>,
    /// The worlds with a partition, by what they reached.
    pub partitions: BTreeMap<&'static str, u64>,
    /// Log entries.
    pub entries: u64,
}

impl Tally {
    /// Adds another run's figures.
    pub fn add(&mut self, other: &Tally) {
        for (outcome, count) in &other.outcomes {
            *self.outcomes.entry(outcome.clone()).or_default() += count;
        }
        for (case, count) in &other.outages {
            *self.outages.entry(case.clone()).or_default() += count;
        }
        for (own, others) in [
            (&mut self.actions, &other.actions),
            (&mut self.acts, &other.acts),
            (&mut self.defaults, &other.defaults),
            (&mut self.sick, &other.sick),
            (&mut self.callers, &other.callers),
            (&mut self.partitions, &other.partitions),
        ] {
            for (word, count) in others {
                *own.entry(word).or_default() += count;
            }
        }
        self.commits += other.commits;
        self.writes += other.writes;
        self.prunes += other.prunes;
        self.vetoes += other.vetoes;
        self.refusals += other.refusals;
        self.merges += other.merges;
        self.removals += other.removals;
        self.bases_reverted += other.bases_reverted;
        self.handovers += other.handovers;
        self.unseen += other.unseen;
        self.unauthorized += other.unauthorized;
        self.refused_tokens += other.refused_tokens;
        self.scaled_up += other.scaled_up;
        self.scaled_down += other.scaled_down;
        self.restarted += other.restarted;
        self.killed += other.killed;
        self.leaks_reverted += other.leaks_reverted;
        self.answers_reverted += other.answers_reverted;
        self.callees_reverted += other.callees_reverted;
        self.releases_healed += other.releases_healed;
        self.storms_outlasted += other.storms_outlasted;
        self.slowest_answer_ms = self.slowest_answer_ms.max(other.slowest_answer_ms);
        self.entries += other.entries;
    }
}

impl Checks {
    pub(crate) fn acknowledged(&mut self, client: String, sequence: u64) {
        self.acknowledged.insert((client, sequence));
    }

    /// The latest commit of ours, of one incident or of any.
    pub(crate) fn latest_landed(&self, incident: Option<&IncidentId>) -> Option<Landed> {
        self.landed
            .iter()
            .rev()
            .find(|landed| incident.is_none_or(|incident| landed.incident == *incident))
            .cloned()
    }
}
