//! Values of metrics as people read them: with a name, a unit and three digits.

use super::baseline::Band;
use regraft_model::measure::Metric;

const MIB: f64 = 1024.0 * 1024.0;

/// "CPU is 71m, usually 79m to 102m". A metric of a person's own has no unit.
pub(crate) fn against_usual(name: &str, value: f64, usual: Band) -> String {
    let metric = Metric::ALL
        .iter()
        .copied()
        .find(|metric| metric.as_str() == name);
    let show = |value: f64| {
        metric.map_or_else(
            || rounded(value),
            |metric| with_unit(metric, value.max(0.0)),
        )
    };
    let subject = metric.map_or(name, |metric| subject(metric));
    let (value, low, high) = (show(value), show(usual.low), show(usual.high));
    if low == high {
        return format!("{subject} is {value}, usually {low}");
    }
    format!("{subject} is {value}, usually {low} to {high}")
}

/// A value in the unit that kubectl or Grafana would show.
fn with_unit(metric: Metric, value: f64) -> String {
    let (factor, unit) = match metric {
        Metric::Requests | Metric::Errors | Metric::LostPackets | Metric::NodeLostPackets => {
            (1.0, "/s")
        }
        Metric::DiskIo | Metric::NodeDiskIo => (1.0 / MIB, "Mi/s"),
        Metric::Latency if value < 1.0 => (1000.0, "ms"),
        Metric::Latency => (1.0, "s"),
        Metric::Cpu if value < 1.0 => return format!("{:.0}m", value * 1000.0),
        Metric::Cpu => (1.0, " cores"),
        Metric::Memory if value < 1024.0 * MIB => (1.0 / MIB, "Mi"),
        Metric::Memory => (1.0 / MIB / 1024.0, "Gi"),
        Metric::Throttling
        | Metric::MemoryShare
        | Metric::DiskPressure
        | Metric::NodeDiskPressure => (100.0, " %"),
        Metric::Pods => (1.0, ""),
    };
    format!("{}{unit}", rounded(value * factor))
}

const fn subject(metric: Metric) -> &'static str {
    match metric {
        Metric::Requests => "the request rate",
        Metric::Errors => "the error rate",
        Metric::Latency => "latency",
        Metric::Cpu => "CPU",
        Metric::Memory => "memory",
        Metric::Throttling => "CPU throttling",
        Metric::Pods => "the number of pods",
        Metric::MemoryShare => "the used share of the memory limit",
        Metric::DiskIo => "disk I/O",
        Metric::DiskPressure => "the wait for disks",
        Metric::LostPackets => "packet loss",
        Metric::NodeDiskIo => "disk I/O on a node",
        Metric::NodeDiskPressure => "the wait for disks on a node",
        Metric::NodeLostPackets => "packet loss on a node",
    }
}

fn rounded(value: f64) -> String {
    let three_digits = format!("{value:.2e}").parse().unwrap_or(value);
    super::figure(if value.abs() < 1e-3 {
        0.0
    } else {
        three_digits
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_the_units_of_kubectl() {
        let shown = [
            (Metric::Cpu, 0.070_69),
            (Metric::Cpu, 2.5),
            (Metric::Latency, 0.123_45),
            (Metric::Memory, 1.5e9),
            (Metric::Errors, 1e-9),
            (Metric::Throttling, 0.25),
        ];
        let shown = shown.map(|(metric, value)| with_unit(metric, value));
        assert_eq!(shown, ["71m", "2.5 cores", "123ms", "1.4Gi", "0/s", "25 %"]);
    }
}
