//! Which cluster knows how much of which workload.

use super::read;
use super::refusal::Refusal;
use crate::serve::member::Member;
use crate::serve::state;
use regraft_api::BaselineDocument;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use regraft_model::time::Timestamp;
use regraft_signals::metrics::Summary;
use regraft_state::record::Baseline;
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use std::collections::BTreeMap;

/// All of them, or those of an application (`shop`), or of a workload (`shop/web`).
pub(super) fn baselines(
    member: &Member,
    view: &View,
    name: &str,
) -> Result<wire::Document, Refusal> {
    let mut rows = Vec::new();
    for ((application, workload), shared) in state::all_baselines(&member.replica)? {
        let is_seen = |cluster| {
            !view.is_restricted
                || view
                    .assignments
                    .contains_key(&TargetKey::new(&application, cluster))
        };
        for (cluster, baselines) in shared.known.iter().filter(|(cluster, _)| is_seen(cluster)) {
            rows.extend(documents(&application, &workload, cluster, baselines));
        }
    }
    if !name.is_empty() {
        let known: Vec<_> = rows.iter().map(|row| row.name.clone()).collect();
        rows.retain(|row| row.name == name || row.application.as_str() == name);
        if rows.is_empty() {
            let action = "a cluster shares the baselines of a workload once it has 200 samples; `regraft get services` shows how many it has";
            let mut targets = view.assignments.keys();
            if targets.any(|target| target.application.as_str() == name) {
                let message = format!("no cluster has shared baselines of {name} yet");
                return Err(Refusal::not_found(message, action));
            }
            let known = known.iter().map(String::as_str);
            return Err(Refusal::unknown("baseline", name, known, action));
        }
    }
    read::document(member, &rows)
}

fn documents(
    application: &ApplicationName,
    workload: &str,
    cluster: &ClusterName,
    baselines: &BTreeMap<String, Baseline>,
) -> Vec<BaselineDocument> {
    let entries = baselines.iter();
    // What cannot be read has no samples.
    let (summary, _) =
        Summary::read(entries.map(|(metric, it)| (metric.as_str(), it.summary.as_slice())));
    let document = |(metric, baseline): (&String, &Baseline)| BaselineDocument {
        name: format!("{application}/{workload}"),
        application: application.clone(),
        workload: workload.to_owned(),
        cluster: cluster.clone(),
        metric: metric.clone(),
        samples: summary.samples(metric),
        at: Timestamp(i64::try_from(baseline.version).unwrap_or(i64::MAX)),
    };
    baselines.iter().map(document).collect()
}
