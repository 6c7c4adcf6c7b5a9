//! Values of metrics as people read them: with a name, a unit and three digits.

use super::baseline::Band;
use regraft_model::figures::{range, rounded, with_unit};
use regraft_model::measure::Metric;

/// "CPU is 71m, usually 79m to 102m". A custom metric has no unit.
pub(crate) fn against_usual(name: &str, value: f64, usual: Band) -> String {
    let metric = Metric::ALL
        .iter()
        .copied()
        .find(|metric| metric.as_str() == name);
    let show =
        |value: f64| metric.map_or_else(|| rounded(value), |metric| with_unit(metric, value));
    let subject = metric.map_or(name, |metric| subject(metric));
    let usual = range(&show(usual.low), &show(usual.high));
    format!("{subject} is {}, usually {usual}", show(value))
}

const fn subject(metric: Metric) -> &'static str {
    match metric {
        Metric::Requests
        | Metric::ProbeRequests
        | Metric::RequestsWithPath
        | Metric::RequestsWithoutPath
        | Metric::SidecarRequests => "the request rate",
        Metric::Errors => "the error rate",
        Metric::Latency => "latency",
        Metric::Cpu => "CPU",
        Metric::Memory => "memory",
        Metric::Throttling => "CPU throttling",
        Metric::Pods => "the number of pods",
        Metric::MemoryShare => "memory use as a share of the limit",
        Metric::DiskIo => "disk I/O",
        Metric::DiskPressure => "disk wait time",
        Metric::LostPackets => "packet loss",
        Metric::NodeDiskIo => "disk I/O on a node",
        Metric::NodeDiskPressure => "disk wait time on a node",
        Metric::NodeLostPackets => "packet loss on a node",
    }
}
