//! The score, as gauges over the ended incidents that the state keeps.
//!
//! A counter would fall when the state drops an incident, and `rate` would take that for a restart. Every member exports the same
//! values. The kept incidents bound the number of series.

use super::catalog::Catalog;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use regraft_api::{Score, ScoreFilter, ScoreRow, Tally};
use regraft_state::view::View;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// The name, the help and the value of each series of a row. A figure without data has no series.
type Figure = (&'static str, &'static str, fn(&Tally) -> Option<f64>);

const FIGURES: [Figure; 8] = [
    (
        "score_incidents",
        "Ended incidents that regraft still stores, by their last repair action",
        |it| Some(it.incidents.into()),
    ),
    (
        "score_right_actions",
        "Repair plans that helped, or would have helped, in the ended incidents that regraft still stores",
        |it| Some(it.right.into()),
    ),
    (
        "score_false_actions",
        "Repair plans that did not help, were vetoed or were not needed",
        |it| Some(it.false_actions.into()),
    ),
    (
        "score_unknown_actions",
        "Repair plans whose result is unknown",
        |it| Some(it.unknown.into()),
    ),
    (
        "score_precision_ratio",
        "Share of correct repair plans among those with a known result",
        |it| it.precision.map(f64::from),
    ),
    (
        "score_recoveries",
        "Incidents that ended with the fault resolved",
        |it| Some(it.recovered.into()),
    ),
    (
        "score_recovery_seconds",
        "Total time from fault to recovery of the resolved incidents",
        |it| Some(seconds(it.recovery_ms)),
    ),
    (
        "score_mttr_seconds",
        "Mean time from fault to recovery of the resolved incidents",
        |it| it.mttr_ms.map(seconds),
    ),
];

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ByAction {
    application: String,
    // Prometheus Operator gives every target the label `service`.
    workload: String,
    action: String,
    reach: &'static str,
    origin: &'static str,
}

#[derive(Default)]
pub(super) struct ScoreSeries {
    figures: [Family<ByAction, Gauge<f64, AtomicU64>>; FIGURES.len()],
    since_seconds: Gauge<f64, AtomicU64>,
}

impl ScoreSeries {
    pub(super) fn register(&self, registry: &mut Catalog) {
        for ((name, help, _), family) in FIGURES.iter().zip(&self.figures) {
            registry.register(name, help, family.clone());
        }
        registry.register(
            "score_since_timestamp_seconds",
            "Unix time from which the score is complete, because regraft has discarded older incidents; 0 if it has discarded none",
            self.since_seconds.clone(),
        );
    }

    pub(super) fn copy(&self, view: &View) {
        let score = Score::of(view.incidents.values(), &ScoreFilter::default());
        self.since_seconds
            .set(seconds(score.since.unwrap_or_default().0));
        self.figures.iter().for_each(Family::clear);
        for (origin, sheet) in [("real", score.real), ("drill", score.drills)] {
            for ScoreRow { key, tally } in sheet.services {
                let label = ByAction {
                    application: key.application,
                    workload: key.service,
                    action: key.action,
                    reach: key.reach.as_str(),
                    origin,
                };
                for ((.., value), family) in FIGURES.iter().zip(&self.figures) {
                    if let Some(value) = value(&tally) {
                        family.get_or_create(&label).set(value);
                    }
                }
            }
        }
    }
}

fn seconds(ms: i64) -> f64 {
    Duration::from_millis(ms.try_into().unwrap_or_default()).as_secs_f64()
}
