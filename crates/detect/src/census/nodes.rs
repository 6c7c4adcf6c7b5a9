//! The nodes on which failures gather.

use super::Census;
use crate::nodes::NodeProblem;

/// Fewest workloads that make a node bad. One workload may have one unlucky pod.
const BAD_NODE_WORKLOADS: usize = 2;

impl Census {
    /// The ready nodes on which several workloads fail that work elsewhere, with those workloads as `namespace/name`.
    pub fn bad_nodes(&self) -> impl Iterator<Item = (&str, Vec<&str>)> {
        let nodes = self.failing.keys().map(String::as_str);
        let ready = nodes.filter(|node| self.roster.problem(node) != Some(NodeProblem::NotReady));
        let all = ready.map(|node| (node, self.victims_on(node)));
        all.filter(|(_, victims)| victims.len() >= BAD_NODE_WORKLOADS)
    }

    /// The workloads with a template that fails only on this node, and is ready on another one; sorted.
    #[must_use]
    pub fn victims_on(&self, node: &str) -> Vec<&str> {
        let failing = self.failing.get(node).into_iter().flatten();
        let victims = failing.filter(|key| {
            self.groups.get(*key).is_some_and(|group| {
                group.failing_on.iter().all(|name| **name == *node)
                    && group.ready_on.iter().any(|name| **name != *node)
            })
        });
        let mut workloads: Vec<&str> = victims.map(|key| &*key.workload).collect();
        workloads.dedup();
        workloads
    }

    pub(crate) fn is_bad_node(&self, node: &str) -> bool {
        self.victims_on(node).len() >= BAD_NODE_WORKLOADS
    }
}
