//! The page of metrics, from the registry of a member.

use regraft_member::serve::describe_metrics;
use std::fmt::Write as _;

const HEAD: &str = "\
# Metrics reference

Each member serves these metrics at `/metrics`. A metric with labels appears with its first series.
`regraft reference metrics` prints this page.

| Metric | Type | Labels | Meaning |
|---|---|---|---|
";

pub(super) fn page() -> String {
    let mut page = HEAD.to_owned();
    for metric in describe_metrics() {
        let (name, kind, help) = (&metric.name, metric.kind.as_str(), metric.help);
        let labels = metric.labels.join(", ");
        let _ = writeln!(page, "| `{name}` | {kind} | {labels} | {help} |");
    }
    page
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_metric_has_the_name_and_the_labels_that_a_query_needs() {
        let page = super::page();
        for row in [
            "| `regraft_applies_total` | counter | cluster, result | ",
            "| `regraft_confirmed_timestamp_seconds` | gauge |  | ",
            "| `regraft_notifications_total` | counter | receiver, outcome | ",
            "| `process_cpu_seconds_total` | counter |  | ",
        ] {
            assert!(page.contains(row), "{row} in {page}");
        }
    }
}
