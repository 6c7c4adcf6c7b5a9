//! The parts of a policy report that regraft keeps. Messages and properties may hold secrets, so they stay out.

use regraft_model::Timestamp;
use regraft_model::admission::is_about_limits;
use serde_json::Value;
use std::collections::BTreeSet;

/// The fields of a PolicyReport, and of its successor in `openreports.io`.
pub(crate) const FIELDS: &[&str] = &[
    "source",
    "scope.kind",
    "scope.namespace",
    "scope.name",
    "results.source",
    "results.policy",
    "results.rule",
    "results.result",
    "results.severity",
    "results.timestamp.seconds",
    "results.resources.kind",
    "results.resources.namespace",
    "results.resources.name",
];
const DAY_S: i64 = 24 * 3600;
/// The properties in which Falco gives the time of an event: nanoseconds since the epoch, or RFC 3339.
const FALCO_TIMES: [&str; 3] = ["evt.time", "evt.time.iso8601", "evt.rawtime"];

/// Keeps the failing results that are about limits or of at least medium severity, the newest first. Of equal results, it keeps
/// the first of each day.
pub(crate) fn sift(report: &mut Value) {
    let created = report["metadata"]["creationTimestamp"].as_str();
    let created_s = created.and_then(unix_seconds);
    let Some(results) = report.get_mut("results").and_then(Value::as_array_mut) else {
        return;
    };
    for result in results.iter_mut() {
        correct_timestamp(result, created_s);
    }
    let mut known = BTreeSet::new();
    results.retain(|result| {
        let counts = result["result"] == "fail"
            && (is_about_limits(result)
                || matches!(
                    result["severity"].as_str(),
                    Some("critical" | "high" | "medium")
                ));
        let day = result["timestamp"]["seconds"].as_i64().map(|it| it / DAY_S);
        let same = ["policy", "rule", "severity", "resources"];
        counts && known.insert((day, same.map(|it| result[it].to_string())))
    });
    results.reverse();
}

/// Falcosidekick writes the second of the minute in place of Unix time. The properties have the true time. Without them, the
/// report's creation stands in: a later guess would turn an old event into a new one.
fn correct_timestamp(result: &mut Value, created_s: Option<i64>) {
    let seconds = result["timestamp"]["seconds"].as_i64();
    if !seconds.is_some_and(|seconds| (0..60).contains(&seconds)) {
        return;
    }
    let property = |name: &&str| unix_seconds(result["properties"][*name].as_str()?);
    if let Some(seconds) = FALCO_TIMES.iter().find_map(property).or(created_s) {
        result["timestamp"]["seconds"] = seconds.into();
    }
}

/// Go may print the nanoseconds with an exponent.
fn unix_seconds(text: &str) -> Option<i64> {
    match text.parse::<f64>() {
        Ok(nanoseconds) => Some((nanoseconds / 1e9) as i64),
        Err(_) => Timestamp::parse_rfc3339(text).map(|time| time.0 / 1000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_second_of_the_minute_gives_way_to_the_time_of_the_event() {
        const CREATED_S: i64 = 1_769_860_800;
        for (seconds, properties, expected) in [
            (
                37,
                json!({"evt.time": "1769947237123456789"}),
                1_769_947_237,
            ),
            (
                37,
                json!({"evt.time": "1.7699472371234568e+18"}),
                1_769_947_237,
            ),
            (
                0,
                json!({"evt.time.iso8601": "2026-02-01T12:00:00.5Z"}),
                1_769_947_200,
            ),
            (37, json!({"evt.time": "12:00:37.123"}), CREATED_S),
            (59, json!(null), CREATED_S),
            (
                1_700_000_000,
                json!({"evt.time": "1769947237123456789"}),
                1_700_000_000,
            ),
        ] {
            let mut report = json!({"metadata": {"creationTimestamp": "2026-01-31T12:00:00Z"}, "results": [
                {"result": "fail", "severity": "critical", "timestamp": {"seconds": seconds}, "properties": properties}]});
            sift(&mut report);
            assert_eq!(
                report["results"][0]["timestamp"]["seconds"], expected,
                "{properties}"
            );
        }
    }
}
