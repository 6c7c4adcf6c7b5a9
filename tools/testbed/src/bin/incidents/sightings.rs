//! When the fault first showed, what it did to the pods, and what regraft pushed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use regraft_testbed::Stopwatch;
use serde_json::Value;

use crate::configuration::CONFIRM_FOR_S;
use crate::ledger::Ledger;
use crate::objects::{containers, has_condition, is_ready, list, stays, uid};
use crate::verdict::{Source, Timing};
use crate::world::World;

/// Why a container waits while nothing is wrong.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// How a fault shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sign {
    /// A container fails, a pod loses its readiness, or it finds no node.
    Pods,
    /// A Deployment exceeds its progress deadline.
    Deadline,
    /// A node is not ready, or under pressure.
    Nodes,
    /// Kubernetes knows at once, or regraft is told.
    AtOnce,
    /// Only over time: in metrics, or in what an autoscaler does.
    Metrics,
}

/// Watches one incident. A look costs one or two requests.
pub(crate) struct Sightings {
    pub(crate) ledger: Ledger,
    /// Whether the kernel has killed a container for its memory.
    pub(crate) was_killed: bool,
    /// The fewest ready pods of each server since the fault.
    pub(crate) fewest_ready: BTreeMap<String, usize>,
    watch: Stopwatch,
    sign: Sign,
    ready: BTreeSet<String>,
    fails_now: bool,
    fault_s: Option<f64>,
    /// The last look that did not show the fault, so a measured time errs on the long side.
    unseen_s: f64,
    is_seen: bool,
}

impl Sightings {
    pub(crate) fn new(watch: Stopwatch, sign: Sign) -> Self {
        Self {
            ledger: Ledger::default(),
            was_killed: false,
            fewest_ready: BTreeMap::new(),
            watch,
            sign,
            ready: BTreeSet::new(),
            fails_now: false,
            fault_s: None,
            unseen_s: 0.0,
            is_seen: false,
        }
    }

    /// A step has just caused a fault. It starts the clock, unless regraft has answered an earlier one.
    pub(crate) fn begin(&mut self) {
        if self.ledger.actions.is_empty() {
            let now_s = self.watch.seconds();
            (self.fault_s, self.unseen_s, self.is_seen) = (Some(now_s), now_s, false);
            self.fewest_ready.clear();
        }
    }

    /// Looks once.
    pub(crate) fn look(&mut self, world: &mut World<'_>) -> Result<()> {
        self.ledger.look(&world.repository, self.watch)?;
        let now_s = self.watch.seconds();
        let mut pods = world.all_pods()?;
        if let Some(traffic) = &mut world.traffic {
            traffic.follow(&pods)?;
        }
        self.was_killed |= pods.iter().flat_map(containers).any(is_out_of_memory);
        pods.retain(stays);
        self.count_ready(&pods);
        // All are looked at: each one that is ready is remembered.
        self.fails_now = pods.iter().filter(|pod| self.fails(pod)).count() > 0;
        if self.fault_s.is_some() && !self.is_seen {
            self.is_seen = self.shows(world, &pods)?;
            if !self.is_seen {
                self.unseen_s = now_s;
            }
        }
        Ok(())
    }

    /// Whether a container failed when it was last looked.
    pub(crate) fn fails_now(&self) -> bool {
        self.fails_now
    }

    /// From the fault to the first commit or proposal.
    pub(crate) fn timing(&self) -> Option<Timing> {
        let (pushed_s, fault_s) = (self.ledger.actions.first()?.at_s, self.fault_s?);
        let by = match self.sign {
            Sign::Metrics => Source::Metrics,
            _ => Source::Kubernetes,
        };
        let confirmed_s = self.unseen_s.min(pushed_s) + f64::from(CONFIRM_FOR_S);
        Some(Timing {
            by,
            fault_to_commit_s: pushed_s - fault_s,
            after_confirm_s: pushed_s - confirmed_s,
        })
    }

    fn shows(&self, world: &World<'_>, pods: &[Value]) -> Result<bool> {
        Ok(match self.sign {
            Sign::Pods => {
                let is_unplaced = |pod| has_condition(pod, "PodScheduled", "False");
                self.fails_now || pods.iter().any(is_unplaced)
            }
            Sign::Deadline => {
                let deployments = world.objects("/apis/apps/v1", "deployments")?;
                let is_stuck = |it| has_condition(it, "Progressing", "False");
                deployments.iter().any(is_stuck)
            }
            Sign::Nodes => world.nodes()?.iter().any(is_troubled),
            Sign::AtOnce | Sign::Metrics => true,
        })
    }

    fn count_ready(&mut self, pods: &[Value]) {
        let mut ready: BTreeMap<&str, usize> = BTreeMap::new();
        for pod in pods {
            let server = pod["metadata"]["labels"]["app"].as_str();
            *ready.entry(server.unwrap_or_default()).or_default() += usize::from(is_ready(pod));
        }
        for (server, fewest) in &mut self.fewest_ready {
            *fewest = ready.remove(server.as_str()).unwrap_or(0).min(*fewest);
        }
        let new = ready.into_iter().map(|(it, count)| (it.to_owned(), count));
        self.fewest_ready.extend(new);
    }

    fn fails(&mut self, pod: &Value) -> bool {
        if is_ready(pod) {
            self.ready.insert(uid(pod).to_owned());
            return false;
        }
        let fails = |status: &Value| {
            let waits = status["state"]["waiting"]["reason"].as_str();
            // Between two crashes a container runs for a moment.
            let ends = ["state", "lastState"].map(|it| &status[it]["terminated"]);
            waits.is_some_and(|reason| !STARTING.contains(&reason))
                || ends.iter().any(|end| !end.is_null())
        };
        self.ready.contains(uid(pod)) || containers(pod).iter().any(fails)
    }
}

fn is_out_of_memory(status: &Value) -> bool {
    let mut ends = ["state", "lastState"].iter();
    ends.any(|it| status[it]["terminated"]["reason"] == "OOMKilled")
}

/// Only the condition `Ready` of a healthy node is true.
fn is_troubled(node: &Value) -> bool {
    let mut conditions = list(&node["status"]["conditions"]).iter();
    conditions.any(|it| (it["type"] == "Ready") != (it["status"] == "True"))
}
