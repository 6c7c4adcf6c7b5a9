//! The table of metrics for disks and the network: those of pods from the kubelet, and those of their nodes from node-exporter.

use crate::attribution::{CONTROLLER, Scope, by_controller, label_replace};
use crate::family::REPLICA_LABELS;
use crate::query::MEMORY;
use regraft_model::measure::Metric;

/// A node's name or address, as both the kubelet's and the exporter's series give it.
const NODE: &str = "regraft_node";
/// The host in an `instance`.
const HOST: &str = "(.+?)(?::[0-9]+)?";

/// The sum of some counters.
pub(crate) struct IoSource {
    pub(crate) metric: Metric,
    pub(crate) counters: &'static [&'static str],
    level: Level,
}

#[derive(Clone, Copy)]
enum Level {
    /// All containers together.
    Containers,
    WorstContainer,
    /// The containers of a pod share its network.
    Pods,
    WorstNode,
}

pub(crate) const IO_SOURCES: [IoSource; 6] = [
    IoSource {
        metric: Metric::DiskIo,
        counters: &[
            "container_fs_reads_bytes_total",
            "container_fs_writes_bytes_total",
        ],
        level: Level::Containers,
    },
    IoSource {
        metric: Metric::DiskPressure,
        counters: &["container_pressure_io_waiting_seconds_total"],
        level: Level::WorstContainer,
    },
    IoSource {
        metric: Metric::LostPackets,
        counters: &[
            "container_network_receive_errors_total",
            "container_network_transmit_errors_total",
            "container_network_receive_packets_dropped_total",
            "container_network_transmit_packets_dropped_total",
        ],
        level: Level::Pods,
    },
    IoSource {
        metric: Metric::NodeDiskIo,
        counters: &[
            "node_disk_read_bytes_total",
            "node_disk_written_bytes_total",
        ],
        level: Level::WorstNode,
    },
    IoSource {
        metric: Metric::NodeDiskPressure,
        counters: &["node_pressure_io_waiting_seconds_total"],
        level: Level::WorstNode,
    },
    IoSource {
        metric: Metric::NodeLostPackets,
        counters: &[
            "node_network_receive_errs_total",
            "node_network_transmit_errs_total",
            "node_network_receive_drop_total",
            "node_network_transmit_drop_total",
        ],
        level: Level::WorstNode,
    },
];

impl IoSource {
    /// Its PromQL; none if the store lacks its counters.
    pub(crate) fn query(&self, scope: &Scope<'_>) -> Option<String> {
        let (labels, window) = (scope.labels, scope.window.0);
        let selector = match self.level {
            Level::Containers | Level::WorstContainer => scope.of_containers(),
            Level::Pods => format!("{labels}namespace=~\"{}\",pod!=\"\"", scope.namespaces),
            Level::WorstNode => format!("{labels}device!=\"lo\""),
        };
        let known = self.counters.iter().filter(|counter| scope.has(counter));
        let rates = known.map(|counter| format!("rate({counter}{{{selector}}}[{window}s])"));
        let rates = rates.reduce(|all, rate| format!("{all}+{rate}"))?;
        // Two jobs may scrape the same kubelet.
        let of_pods = |together: &str, each: &str| {
            let each = by_controller(&format!("max by(namespace,pod,{each})({rates})"), "pod");
            format!("{together} by(namespace,{CONTROLLER})({each})")
        };
        match self.level {
            Level::Containers => Some(of_pods("sum", "container,device")),
            Level::WorstContainer => Some(of_pods("max", "container")),
            Level::Pods => Some(of_pods("sum", "interface")),
            Level::WorstNode => scope.has(MEMORY).then(|| of_worst_node(scope, &rates)),
        }
    }
}

/// Charts label a node by its name or by its address. So a pod's node counts under both, and an exporter under one.
fn of_worst_node(scope: &Scope<'_>, rates: &str) -> String {
    let by_name = |series: &str| label_replace(series, NODE, "$1", "node", "(.+)");
    let by_address = |series: &str| label_replace(series, NODE, "$1", "instance", HOST);
    let replicas = REPLICA_LABELS.join(",");
    let nodes = by_name(&by_address(&format!(
        "sum by(node,instance,job,{replicas})({rates})"
    )));
    let containers = scope.of_containers();
    let pods = format!("group by(namespace,pod,node,instance)({MEMORY}{{{containers}}})");
    let pods = by_controller(
        &format!("{} or {}", by_name(&pods), by_address(&pods)),
        "pod",
    );
    format!(
        "max by(namespace,{CONTROLLER})(group by(namespace,{CONTROLLER},{NODE})({pods})\
         *on({NODE})group_left()max by({NODE})({nodes}))"
    )
}
