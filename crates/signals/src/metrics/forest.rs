//! An isolation forest for one service, for people who know that method: `contamination` of the samples are strange.
//!
//! ```text
//! samples ──> steps of five minutes ──> 14 days of them ──> once a day: a forest
//!                       └─> against the last hour, and the same time yesterday ──> score ──> verdict
//! ```
//!
//! Levels say little to a forest, since services grow and have days: it looks at differences. Expected flow:
//! [`ForestWatch::observe`] beside [`Watch::observe`](super::Watch::observe), with the same values. Guarantees: the same samples
//! give the same verdicts; stored, it takes at most [`FOREST_BYTES_MAX`] for eight metrics, and some ten times that in memory.
//! Assumptions: few services ask for it, as it takes many times what a [`Watch`](super::Watch) does.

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

/// Most bytes of what a forest of eight metrics grows from.
pub const FOREST_BYTES_MAX: usize = 256 * 1024;
/// Share of the steps that is taken for strange.
const CONTAMINATION: f64 = 0.05;
/// The same samples give the same forest.
const SEED: u64 = 14;
const STEP_MS: i64 = 300_000;
const DAY: usize = 288;
const DAYS: usize = 14;
/// Steps that say what was a short time ago: an hour.
const RECENT: usize = 12;
/// Steps without which a forest would know one day only.
const KNOWN_MIN: usize = 2 * DAY;
/// Share of a metric's usual size below which a difference is none.
const FLOOR: f64 = 0.05;
/// What each metric is compared with.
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

/// What a forest says of the metrics of one service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ForestWatch {
    /// Steps that are over, oldest first.
    steps: VecDeque<Step>,
    /// The one that runs.
    open: Option<Step>,
    /// It takes ten times the room of the steps, from which it grows again.
    #[serde(skip)]
    grown: Option<Grown>,
    policy: Policy,
    verdict: Option<Told>,
}

/// A forest, and how strange the steps were that it was grown on.
#[derive(Clone, Debug, PartialEq)]
struct Grown {
    /// The step after which it was grown.
    at: i64,
    /// The usual size of each metric then.
    sizes: Vec<f64>,
    forest: IsolationForest<f32>,
    /// Lowest first.
    scores: Box<[f32]>,
}

/// What was said of the last step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Told {
    surprise: f64,
    /// Shares of the metrics in it, by index, greatest first; empty where it is usual.
    metrics: Vec<(usize, f32)>,
}

impl ForestWatch {
    /// One that knows nothing.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Takes in the values of one moment, in the order of the watch's names, and says what the last step that is over was like.
    pub fn observe(
        &mut self,
        at: Timestamp,
        values: &[f64],
        learning: Learning,
        watch: &Watch,
    ) -> Verdict {
        let number = at.0.div_euclid(STEP_MS);
        let is_over = self.open.as_ref().is_some_and(|open| open.number < number);
        let mut is_news = false;
        if let Some(step) = self.open.take_if(|_| is_over) {
            is_news = self.close(at, step, learning);
        }
        let open = self.open.get_or_insert_with(|| Step {
            number,
            samples: 0,
            values: vec![f32::NAN; watch.names().len()].into(),
        });
        open.add(values);
        self.say(at, is_news, watch)
    }

    /// Judges a step, then learns it; says whether an episode begins with it.
    fn close(&mut self, at: Timestamp, step: Step, learning: Learning) -> bool {
        self.verdict = self.grown.as_ref().map(|grown| {
            let row = self.compared(self.steps.len(), &step, &grown.sizes);
            grown.judge(&row)
        });
        let limits = settings().limits(1.0);
        let surprise = self.verdict.as_ref().map(|told| told.surprise);
        let change = self.policy.step(at.0, surprise, limits);
        if learning == Learning::On {
            let is_due = self
                .grown
                .as_ref()
                .is_none_or(|grown| step.number - grown.at >= DAY as i64);
            let (last, metrics) = (step.number, step.values.len());
            // A clock that was set back begins anew.
            if self.steps.back().is_some_and(|known| known.number >= last) {
                *self = Self::new();
            }
            if self.steps.len() == DAYS * DAY {
                self.steps.pop_front();
            }
            self.steps.push_back(step);
            if is_due && self.steps.len() >= KNOWN_MIN {
                self.grown = self.grow(last, metrics);
            }
        }
        matches!(change, Change::Suspicion | Change::Alarm)
    }

    fn grow(&self, at: i64, metrics: usize) -> Option<Grown> {
        let sizes = self.sizes(metrics);
        // The first day has no yesterday.
        let compared = (DAY..self.steps.len())
            .flat_map(|index| self.compared(index, &self.steps[index], &sizes));
        let rows = Array2::from_shape_vec(
            (self.steps.len() - DAY, metrics * COMPARISONS),
            compared.collect::<Vec<f32>>(),
        );
        let rows = rows.ok()?;
        let params = IsolationForest::params().seed(SEED);
        let forest = params.fit(&DatasetBase::from(rows.view())).ok()?;
        let mut scores = forest.scores(&rows).ok()?.to_vec();
        scores.sort_unstable_by(f32::total_cmp);
        Some(Grown {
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

    /// How each metric of a step, the one at this place, differs from the last hour and from yesterday.
    fn compared(&self, index: usize, step: &Step, sizes: &[f64]) -> Vec<f32> {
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
                let away = usual.map(|usual| {
                    (value - usual) / (usual.abs() + FLOOR * size).max(f64::MIN_POSITIVE)
                });
                row.push(away.unwrap_or(f64::NAN) as f32);
            }
        }
        row
    }

    fn say(&self, at: Timestamp, is_news: bool, watch: &Watch) -> Verdict {
        let Some(told) = &self.verdict else {
            let have = self.steps.len() as u32;
            let need = KNOWN_MIN as u32;
            return Verdict::Unknown(Unknown::TooLittleData { have, need });
        };
        let surprise = self.policy.mean().unwrap_or(told.surprise);
        let Some(since) = self.policy.since_ms() else {
            return Verdict::Usual { surprise };
        };
        let evidence = told.metrics.iter().filter_map(|(index, strangeness)| {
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
            episode: if is_news {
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

impl Grown {
    fn judge(&self, row: &[f32]) -> Told {
        let Ok(why) = self.forest.explain(row) else {
            return Told {
                surprise: 0.0,
                metrics: Vec::new(),
            };
        };
        let usual = self.scores.partition_point(|score| *score < why.score);
        let as_strange = (self.scores.len() - usual + 1) as f64;
        let shares = why.columns.chunks(COMPARISONS);
        let mut metrics: Vec<(usize, f32)> = shares
            .map(|shares| shares.iter().sum())
            .enumerate()
            .filter(|(_, share)| *share > 0.0)
            .collect();
        metrics.sort_by(|one, other| other.1.total_cmp(&one.1));
        metrics.truncate(EVIDENCE_MAX);
        Told {
            surprise: -libm::log(as_strange / (self.scores.len() + 1) as f64),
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
