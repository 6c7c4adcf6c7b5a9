//! Formats numbers for people, so that one number reads the same in every message, table and page.

use crate::measure::Metric;
use crate::time::Timestamp;

const KIB: f64 = 1024.0;
const MIB: f64 = 1024.0 * KIB;
const GIB: f64 = 1024.0 * MIB;

const SECOND_MS: i64 = 1000;
const MINUTE_MS: i64 = 60 * SECOND_MS;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Formats a share, where 1 is the whole: `35%`, `2.5%`, `<0.1%`.
///
/// Only nothing reads as `0%`, and a share below 1 never reads as `100%`. A share that is not a number reads as `-`.
#[must_use]
pub fn percent(share: f64) -> String {
    if !share.is_finite() {
        return "-".to_owned();
    }
    if share < 0.0 {
        return format!("-{}", percent(-share));
    }
    if share > 0.0 && share < 0.001 {
        return "<0.1%".to_owned();
    }
    let rounded = match share {
        ..0.1 => (share.abs() * 1000.0).round() / 10.0,
        0.1..1.0 => (share * 100.0).round().min(99.0),
        _ => (share * 100.0).round(),
    };
    format!("{rounded}%")
}

/// Formats a number with four significant digits.
#[must_use]
pub fn figure(value: f64) -> String {
    if value == 0.0 {
        return "0".to_owned();
    }
    let digits = match value.abs() {
        0.001..0.01 => 6,
        0.01..0.1 => 5,
        0.1..1.0 => 4,
        1.0..10.0 => 3,
        10.0..100.0 => 2,
        100.0..1000.0 => 1,
        1000.0..1e7 => return format!("{value:.0}"),
        _ => return format!("{value:.3e}"),
    };
    let text = format!("{value:.digits$}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Formats a measurement with three significant digits. Less than a thousandth reads as `0`.
#[must_use]
pub fn rounded(value: f64) -> String {
    if value.abs() < 1e-3 {
        return "0".to_owned();
    }
    figure(format!("{value:.2e}").parse().unwrap_or(value))
}

/// Formats the value of a metric in the unit that kubectl or Grafana would show: `71m`, `123ms`, `1.4Gi`, `1.3/s`.
#[must_use]
pub fn with_unit(metric: Metric, value: f64) -> String {
    // The lower edge of a usual range can be negative, but no metric can.
    let value = value.max(0.0);
    let (scaled, unit) = match metric {
        Metric::Requests
        | Metric::Errors
        | Metric::ProbeRequests
        | Metric::RequestsWithPath
        | Metric::RequestsWithoutPath
        | Metric::SidecarRequests
        | Metric::LostPackets
        | Metric::NodeLostPackets => (value, "/s"),
        Metric::DiskIo | Metric::NodeDiskIo if value < MIB => (value / KIB, "Ki/s"),
        Metric::DiskIo | Metric::NodeDiskIo => (value / MIB, "Mi/s"),
        Metric::Latency if value < 1.0 => (value * 1000.0, "ms"),
        Metric::Latency => (value, "s"),
        Metric::Cpu if value < 1.0 => return format!("{:.0}m", value * 1000.0),
        Metric::Cpu => (value, " cores"),
        Metric::Memory if value < GIB => (value / MIB, "Mi"),
        Metric::Memory => (value / GIB, "Gi"),
        Metric::Throttling
        | Metric::MemoryShare
        | Metric::DiskPressure
        | Metric::NodeDiskPressure => return percent(value),
        Metric::Pods => (value, ""),
    };
    format!("{}{unit}", rounded(scaled))
}

/// Joins two formatted figures to a range: `79m to 102m`, or one figure if both read the same.
#[must_use]
pub fn range(low: &str, high: &str) -> String {
    if low == high {
        return low.to_owned();
    }
    format!("{low} to {high}")
}

/// Formats the time since a moment as kubectl does: `5s`, `3m10s`, `2h5m`, `4d`. An unset moment reads as `-`.
#[must_use]
pub fn age(since: Timestamp, now: Timestamp) -> String {
    if since == Timestamp::default() {
        return "-".to_owned();
    }
    span(now.millis_since(since))
}

/// Formats a number of milliseconds like an [`age`].
#[must_use]
pub fn span(ms: i64) -> String {
    let (days, hours, minutes, seconds) =
        (ms / DAY_MS, ms / HOUR_MS, ms / MINUTE_MS, ms / SECOND_MS);
    match () {
        () if days >= 3 => format!("{days}d"),
        () if hours >= 10 => format!("{hours}h"),
        () if hours >= 1 => format!("{hours}h{}m", minutes % 60),
        () if minutes >= 10 => format!("{minutes}m"),
        () if minutes >= 1 => format!("{minutes}m{}s", seconds % 60),
        () => format!("{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentages_have_a_decimal_only_below_ten() {
        let shown = [0.3505, 0.1, 0.0996, 0.07, 0.0254, 0.001, 2.5, -0.25].map(percent);
        assert_eq!(
            shown,
            ["35%", "10%", "10%", "7%", "2.5%", "0.1%", "250%", "-25%"]
        );
    }

    #[test]
    fn a_part_never_reads_as_nothing_or_as_the_whole() {
        let shown = [0.0, -0.0, 1e-9, 0.0009, 0.9999, 1.0, f64::NAN].map(percent);
        assert_eq!(shown, ["0%", "0%", "<0.1%", "<0.1%", "99%", "100%", "-"]);
    }

    #[test]
    fn figures_have_four_significant_digits() {
        let shown = [0.0, 0.012_345_6, -2.5, 100.0, 1200.4, 2e7].map(figure);
        assert_eq!(shown, ["0", "0.01235", "-2.5", "100", "1200", "2.000e7"]);
    }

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
        assert_eq!(shown, ["71m", "2.5 cores", "123ms", "1.4Gi", "0/s", "25%"]);
    }

    #[test]
    fn a_range_whose_ends_read_the_same_is_one_figure() {
        let errors = |value| with_unit(Metric::Errors, value);
        assert_eq!(range(&errors(-0.2), &errors(1e-5)), "0/s");
        assert_eq!(range(&errors(0.5), &errors(1.25)), "0.5/s to 1.25/s");
    }

    #[test]
    fn ages_lose_precision_as_they_grow() {
        let now = Timestamp(10 * DAY_MS);
        let ages = [0, 59, 61, 599, 601, 3_700, 40_000, 300_000]
            .map(|seconds| age(Timestamp(now.0 - seconds * SECOND_MS), now));
        assert_eq!(
            ages,
            ["0s", "59s", "1m1s", "9m59s", "10m", "1h1m", "11h", "3d"]
        );
        assert_eq!(age(Timestamp(0), now), "-");
    }
}
