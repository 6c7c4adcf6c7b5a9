//! `regraft get failover`: whether the fleet can lose each cluster.

use super::listing::Look;
use super::table;
use regraft_api::{FailoverAnswer, FailoverDocument};
use regraft_model::figures::figure;
use regraft_model::text::counted;
use std::collections::BTreeSet;

pub(super) fn table(rows: Vec<FailoverDocument>, look: Look) -> String {
    let header = [
        "LOST",
        "SERVICE",
        "CLUSTER",
        "PEAK REQ/S",
        "PODS",
        "NEEDED",
        "POSSIBLE",
        "MESSAGE",
    ];
    let cell = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let rows = rows.into_iter().map(|row| {
        [
            row.lost.to_string(),
            row.workload.qualified_name(),
            cell(row.cluster.map(|name| name.to_string())),
            cell(
                row.peak
                    .map(|peak| figure(peak.own_requests + peak.moved_requests)),
            ),
            cell(row.pods.map(|pods| pods.to_string())),
            cell(row.peak.map(|peak| peak.pods.to_string())),
            row.answer.to_string(),
            [row.obstacles, row.unknown, row.notes].concat().join("; "),
        ]
    });
    table::table(look.width, header, rows)
}

/// One line for each lost cluster.
pub(super) fn summary(rows: &[FailoverDocument]) -> String {
    let line = |rows: &[FailoverDocument]| {
        let services = |answer: FailoverAnswer| {
            let alike = rows.iter().filter(|row| row.answer == answer);
            BTreeSet::from_iter(alike.map(|row| &row.workload)).len()
        };
        let lost = &rows[0].lost;
        match (
            services(FailoverAnswer::No),
            services(FailoverAnswer::Unknown),
        ) {
            (0, 0) => format!("The fleet can lose {lost}.\n"),
            (0, unknown) => format!(
                "regraft cannot tell whether the fleet can lose {lost}: it lacks data for {}.\n",
                counted(unknown, "service")
            ),
            (short, _) => format!(
                "The fleet cannot lose {lost}: {} would lack pods.\n",
                counted(short, "service")
            ),
        }
    };
    rows.chunk_by(|one, other| one.lost == other.lost)
        .map(line)
        .collect()
}
