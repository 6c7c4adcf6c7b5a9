//! `regraft get baselines`: which cluster knows how much of which workload.

use super::listing::Look;
use super::table;
use regraft_api::{BaselineDocument, age};
use regraft_signals::metrics::{CARRIED_ENTRY, SERVICE_ENTRY};

pub(super) fn table(rows: Vec<BaselineDocument>, look: Look) -> String {
    table::table(
        look.width,
        [
            "APPLICATION",
            "WORKLOAD",
            "CLUSTER",
            "METRIC",
            "SAMPLES",
            "AGE",
        ],
        rows.into_iter().map(|row| {
            let samples = row.samples.map(|samples| samples.to_string());
            [
                row.application.to_string(),
                row.workload,
                row.cluster.to_string(),
                match row.metric.as_str() {
                    SERVICE_ENTRY => "whole service".to_owned(),
                    CARRIED_ENTRY => "peak pod load".to_owned(),
                    metric => metric.to_owned(),
                },
                samples.unwrap_or_else(|| "unreadable".to_owned()),
                age(row.at, look.now),
            ]
        }),
    )
}
