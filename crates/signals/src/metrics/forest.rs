//! An isolation forest for one service, for teams that prefer this method. It flags the `contamination` share of samples.
//!
//! ```text
//! samples ──> steps of five minutes ──> 14 days of them ──> once a day: a forest
//!                       └─> against the last hour, and the same time yesterday ──> score ──> verdict
//! ```
//!
//! The features are differences, because levels change with growth and the time of day. Expected flow: call
//! [`ForestWatch::observe`] beside [`Watch::observe`](super::Watch::observe), with the same values. Guarantees: the same
//! samples give the same verdicts. Eight metrics take at most [`FOREST_BYTES_MAX`] stored, and about ten times that in memory.
//! Assumptions: few services use it, as it costs far more than a [`Watch`](super::Watch).

use super::alarm::{Change, Policy};
use super::baseline::is_number;
use super::settings::{Settings, Threshold};
use super::verdict::{Anomaly, Episode, Grade, MetricEvidence, Unknown, Verdict};
use super::watch::{Learning, Watch};
use isotree::IsolationForest;
use linfa::DatasetBase;
use linfa::traits::Fit as _;
use ndarray::Array2;
use regraft_model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The most bytes of training data for a forest of eight metrics.
pub const FOREST_BYTES_MAX: usize = 256 * 1024;
/// The share of steps that counts as anomalous.
const CONTAMINATION: f64 = 0.05;
/// The same samples give the same forest.
const SEED: u64 = 14;
const STEP_MS: i64 = 300_000;
const DAY: usize = 288;
const DAYS: usize = 14;
/// Steps in the recent mean: an hour.
const RECENT: usize = 12;
/// Steps needed for the first forest. With fewer it would train on less than a day.
const STEPS_MIN: usize = 2 * DAY;
/// Differences below this share of a metric's usual size are negligible.
const FLOOR: f64 = 0.05;
/// Features per metric: against the last hour, and against yesterday.
const COMPARISONS: usize = 2;
/// Metrics named as evidence.
const EVIDENCE_MAX: usize = 3;

/// The mean values of one step; NaN where there was none.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Step {
    /// Steps since 1970.
    number: i64,
    samples: u32,
    values: Box<[f32]>,
}

/// Judges the metrics of one service with an isolation forest.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ForestWatch {
    /// Closed steps, oldest first.
    steps: VecDeque<Step>,
    /// The current step.
    open: Option<Step>,
    /// Not stored: it is ten times the size of the steps, and is refitted from them.
    #[serde(skip)]
    grown: Option<Fitted>,
    policy: Policy,
    verdict: Option<StepScore>,
}

/// A forest and the scores of its training steps.
#[derive(Clone, Debug, PartialEq)]
struct Fitted {
    /// The step after which it was fitted.
    at: i64,
    /// The usual size of each metric then.
    sizes: Vec<f64>,
    forest: IsolationForest<f32>,
    /// Lowest first.
    scores: Box<[f32]>,
}

/// The result for the last step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct StepScore {
    surprise: f64,
    /// Each metric's contribution, by index, largest first; empty for a normal step.
    metrics: Vec<(usize, f32)>,
}

impl ForestWatch {
    /// An untrained forest.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds one scrape, in the order of the watch's names. Returns the verdict on the last closed step.
    pub fn observe(
        &mut self,
        at: Timestamp,
        values: &[f64],
        learning: Learning,
        watch: &Watch,
    ) -> Verdict {
        let number = at.0.div_euclid(STEP_MS);
        let is_over = self.open.as_ref().is_some_and(|open| open.number < number);
        let mut begins = false;
        if let Some(step) = self.open.take_if(|_| is_over) {
            begins = self.close(at, step, learning);
        }
        let open = self.open.get_or_insert_with(|| Step {
            number,
            samples: 0,
            values: vec![f32::NAN; watch.names().len()].into(),
        });
        open.add(values);
        self.current_verdict(at, begins, watch)
    }

    /// Judges a step, then learns it. Returns whether it begins an episode.
    fn close(&mut self, at: Timestamp, step: Step, learning: Learning) -> bool {
        self.verdict = self.grown.as_ref().map(|grown| {
            let row = self.features(self.steps.len(), &step, &grown.sizes);
            grown.judge(&row)
        });
        let limits = settings().limits(1.0);
        let surprise = self.verdict.as_ref().map(|score| score.surprise);
        let change = self.policy.step(at.0, surprise, limits);
        if learning == Learning::On {
            let is_due = self
                .grown
                .as_ref()
                .is_none_or(|grown| step.number - grown.at >= DAY as i64);
            let (last, metrics) = (step.number, step.values.len());
            // Start over if the clock was set back.
            if self.steps.back().is_some_and(|known| known.number >= last) {
                *self = Self::new();
            }
            if self.steps.len() == DAYS * DAY {
                self.steps.pop_front();
            }
            self.steps.push_back(step);
            if is_due && self.steps.len() >= STEPS_MIN {
                self.grown = self.fit(last, metrics);
            }
        }
        matches!(change, Change::Suspicion | Change::Alarm)
    }

    fn fit(&self, at: i64, metrics: usize) -> Option<Fitted> {
        let sizes = self.sizes(metrics);
        // The first day has no yesterday.
        let features = (DAY..self.steps.len())
            .flat_map(|index| self.features(index, &self.steps[index], &sizes));
        let rows = Array2::from_shape_vec(
            (self.steps.len() - DAY, metrics * COMPARISONS),
            features.collect::<Vec<f32>>(),
        );
        let rows = rows.ok()?;
        let params = IsolationForest::params().seed(SEED);
        let forest = params.fit(&DatasetBase::from(rows.view())).ok()?;
        let mut scores = forest.scores(&rows).ok()?.to_vec();
        scores.sort_unstable_by(f32::total_cmp);
        Some(Fitted {
            at,
            sizes,
            forest,
            scores: scores.into(),
        })
    }

    /// The usual size of each metric.
    fn sizes(&self, metrics: usize) -> Vec<f64> {
        let size = |metric: usize| {
            let values = self.steps.iter().map(|step| f64::from(step.values[metric]));
            mean(values.map(f64::abs)).unwrap_or_default()
        };
        (0..metrics).map(size).collect()
    }

    /// How each metric of the step at `index` differs from the last hour and from yesterday.
    fn features(&self, index: usize, step: &Step, sizes: &[f64]) -> Vec<f32> {
        let before = |from: usize, to: usize, metric: usize| {
            let steps = self.steps.range(from..to.min(self.steps.len()));
            mean(steps.map(|step| f64::from(step.values[metric])))
        };
        let mut row = Vec::with_capacity(sizes.len() * COMPARISONS);
        for (metric, size) in sizes.iter().enumerate() {
            let value = f64::from(step.values[metric]);
            let recent = before(index.saturating_sub(RECENT), index, metric);
            let yesterday = index
                .checked_sub(DAY)
                .and_then(|then| before(then.saturating_sub(1), then + 2, metric));
            for usual in [recent, yesterday] {
                let difference = usual.map(|usual| {
                    (value - usual) / (usual.abs() + FLOOR * size).max(f64::MIN_POSITIVE)
                });
                row.push(difference.unwrap_or(f64::NAN) as f32);
            }
        }
        row
    }

    fn current_verdict(&self, at: Timestamp, begins: bool, watch: &Watch) -> Verdict {
        let Some(score) = &self.verdict else {
            let have = self.steps.len() as u32;
            let need = STEPS_MIN as u32;
            return Verdict::Unknown(Unknown::TooLittleData { have, need });
        };
        let surprise = self.policy.mean().unwrap_or(score.surprise);
        let Some(since) = self.policy.since_ms() else {
            return Verdict::Usual { surprise };
        };
        let evidence = score.metrics.iter().filter_map(|(index, strangeness)| {
            let open = self.steps.back()?;
            let band = watch.band(*index, at)?;
            Some(MetricEvidence {
                metric: watch.names().get(*index)?.clone(),
                observed: f64::from(*open.values.get(*index)?),
                before: None,
                band,
                strangeness: f64::from(*strangeness),
                features: Vec::new(),
            })
        });
        Verdict::Strange(Box::new(Anomaly {
            episode: if begins {
                Episode::Begins
            } else {
                Episode::GoesOn
            },
            grade: Grade::Alarm,
            restraint: None,
            since: Timestamp(since),
            at,
            surprise,
            threshold: settings().limits(1.0).alarm,
            metrics: evidence.collect(),
        }))
    }
}

impl Step {
    fn add(&mut self, values: &[f64]) {
        self.samples = self.samples.saturating_add(1);
        for (mean, value) in self.values.iter_mut().zip(values) {
            if is_number(*value) {
                let known = if mean.is_nan() {
                    *value
                } else {
                    f64::from(*mean)
                };
                *mean = (known + (value - known) / f64::from(self.samples)) as f32;
            }
        }
    }
}

impl Fitted {
    fn judge(&self, row: &[f32]) -> StepScore {
        let Ok(explanation) = self.forest.explain(row) else {
            return StepScore {
                surprise: 0.0,
                metrics: Vec::new(),
            };
        };
        let usual = self
            .scores
            .partition_point(|score| *score < explanation.score);
        let as_anomalous = (self.scores.len() - usual + 1) as f64;
        let shares = explanation.columns.chunks(COMPARISONS);
        let mut metrics: Vec<(usize, f32)> = shares
            .map(|shares| shares.iter().sum())
            .enumerate()
            .filter(|(_, share)| *share > 0.0)
            .collect();
        metrics.sort_by(|one, other| other.1.total_cmp(&one.1));
        metrics.truncate(EVIDENCE_MAX);
        StepScore {
            surprise: -libm::log(as_anomalous / (self.scores.len() + 1) as f64),
            metrics,
        }
    }
}

fn settings() -> Settings {
    Settings {
        threshold: Threshold::Contamination(CONTAMINATION),
        ..Settings::default()
    }
}

fn mean(values: impl Iterator<Item = f64>) -> Option<f64> {
    let (sum, count) = values
        .filter(|value| value.is_finite())
        .fold((0.0, 0.0), |(sum, count), value| (sum + value, count + 1.0));
    (count > 0.0).then(|| sum / count)
}
