//! Watches the metrics of one service.
//!
//! Expected flow: [`Watch::observe`] for each scrape, in the order of time, with one value for each metric.
//!
//! Guarantees: a verdict uses no later samples. The same samples give the same bytes and verdicts on every platform, even
//! across a restore. [`BYTES_PER_METRIC_MAX`] and [`METRICS_MAX`] bound memory. No input panics. These give no verdict: values
//! that are not finite, duplicate or late samples, the samples after a gap, and constant metrics.

use super::alarm::{Change, Policy, SETTLING};
use super::baseline::{AnomalyScore, Band, Baseline, FEATURES, SAMPLES_MIN, is_number};
use super::cadence::{Arrival, Cadence};
use super::decay::Decay;
use super::maturity::Maturity;
use super::prior::{Prior, merge_tails};
use super::recurrence::Recurrence;
use super::settings::{Limits, Settings};
use super::summary::{Summary, is_reserved};
use super::tail::Tail;
use super::verdict::{Anomaly, Episode, Grade, MetricEvidence, Restraint, Unknown, Verdict};
use crate::Error;
use regraft_model::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Most metrics of a service: more of them make a verdict slower, hardly better.
pub const METRICS_MAX: usize = 256;
/// Longest name of a metric, in bytes.
pub const NAME_BYTES_MAX: usize = 128;
/// Most bytes of one metric, in memory and stored: a service's bytes divided by its metrics.
pub const BYTES_PER_METRIC_MAX: usize = 4096;
/// Scored rows needed before the service's score has a distribution.
const ROWS_MIN: u32 = 100;
/// The service's score is the mean of this share of its highest metric scores. One metric alone is often noise, and a fault
/// shows in several.
const TOP_SHARE: f64 = 0.25;
/// The weight of an anomalous sample in the histogram. The threshold must follow a lasting change, but slowly.
const ANOMALY_WEIGHT: f64 = 0.3;
/// A rollout explains anomalies for this long: pods start, caches fill and levels shift.
const ROLLOUT_MS: i64 = 30 * 60 * 1000;
/// A daily anomaly is an alarm again at this multiple of its highest recent score. Jobs vary.
const RECURRENCE_RATIO: f64 = 2.0;
/// Metrics named as evidence.
const EVIDENCE_MAX: usize = 5;

/// Whether a sample is learned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Learning {
    /// The sample updates the baselines.
    On,
    /// An incident is open: its samples must not become normal.
    Frozen,
}

/// The baselines and the anomaly detector of one service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Watch {
    pub(super) settings: Settings,
    pub(super) names: Vec<String>,
    pub(super) baselines: Vec<Baseline>,
    pub(super) cadence: Cadence,
    /// Follows from the settings and the cadence.
    #[serde(skip)]
    pub(super) pace: Decay,
    pub(super) tail: Tail,
    rows: u32,
    settling: u16,
    policy: Policy,
    pub(super) recurrence: Recurrence,
    rolled_out_ms: Option<i64>,
    learned_ms: Option<i64>,
    /// Empty between samples.
    #[serde(skip)]
    pub(super) strange: Vec<(usize, AnomalyScore)>,
}

impl Watch {
    /// A new watch for metrics with these names.
    ///
    /// # Errors
    /// [`Error::Settings`], [`Error::Metrics`] for none or more than [`METRICS_MAX`], [`Error::Name`] for one longer than
    /// [`NAME_BYTES_MAX`], [`Error::SameName`] for one that two metrics have.
    pub fn new(settings: Settings, mut names: Vec<String>) -> Result<Self, Error> {
        if let Some(problem) = settings.problem() {
            return Err(Error::Settings(problem));
        }
        if names.is_empty() || names.len() > METRICS_MAX {
            return Err(Error::Metrics(names.len()));
        }
        if let Some(name) = names.iter().find(|name| name.len() > NAME_BYTES_MAX) {
            return Err(Error::Name(name.len()));
        }
        if let Some(name) = duplicate(&names) {
            return Err(Error::SameName(name.to_owned()));
        }
        names.iter_mut().for_each(String::shrink_to_fit);
        names.shrink_to_fit();
        let cadence = Cadence::default();
        Ok(Self {
            pace: Decay::new(cadence.step_ms(), settings.history_days),
            settings,
            baselines: vec![Baseline::default(); names.len()],
            names,
            cadence,
            tail: Tail::default(),
            rows: 0,
            settling: 0,
            policy: Policy::default(),
            recurrence: Recurrence::default(),
            rolled_out_ms: None,
            learned_ms: None,
            strange: Vec::new(),
        })
    }

    /// Judges the values of one moment, in the order of the names, then learns them. NaN is missing; missing values at the
    /// end may be left out.
    pub fn observe(&mut self, at: Timestamp, values: &[f64], learning: Learning) -> Verdict {
        match self.cadence.arrive(at.0) {
            Arrival::Late => return Verdict::Unknown(Unknown::OutOfOrder),
            Arrival::AfterGap => {
                self.settling = SETTLING;
                self.baselines.iter_mut().for_each(Baseline::interrupt);
            }
            Arrival::Next => {}
        }
        self.pace = self.pace.at(self.cadence.step_ms());
        let numbers = self.score_each(at.0, values);
        let verdict = match self.score() {
            None => self.without_score(at, numbers),
            Some(size) => self.judge(at, values, size, learning),
        };
        if learning == Learning::On {
            for (baseline, value) in self.baselines.iter_mut().zip(values) {
                if is_number(*value) {
                    baseline.learn(at.0, *value, &self.pace);
                    self.learned_ms = Some(at.0);
                }
            }
        }
        self.settling = self.settling.saturating_sub(1);
        self.strange.clear();
        verdict
    }

    /// Records a rollout or restart at this time. Anomalies soon after it are no alarms. A bad rollout shows in a
    /// [comparison](super::compare) of new pods with old ones.
    pub fn rolled_out(&mut self, at: Timestamp) {
        self.rolled_out_ms = Some(at.0);
    }

    /// The baselines to share with other clusters, without metrics that have too few samples. It does not change while learning
    /// is frozen.
    #[must_use]
    pub fn summary(&self) -> Summary {
        let metrics = self.names.iter().zip(&self.baselines);
        Summary {
            tail: (self.rows >= ROWS_MIN)
                .then(|| self.tail.shape(self.rows))
                .flatten(),
            metrics: metrics
                .filter(|(name, _)| !is_reserved(name))
                .filter_map(|(name, baseline)| Some((name.clone(), baseline.shape()?)))
                .collect(),
            carried: None,
        }
    }

    /// The time of the newest learned sample, which versions [`Self::summary`]; none before the first. Frozen, empty and late
    /// samples do not advance it. It follows a clock that was set back, so a wrong time does not persist.
    #[must_use]
    pub fn learned_until(&self) -> Option<Timestamp> {
        self.learned_ms.map(Timestamp)
    }

    /// Time of the newest sample, learned or not.
    #[must_use]
    pub fn last(&self) -> Option<Timestamp> {
        self.cadence.last_ms().map(Timestamp)
    }

    /// Whether [`Self::start_from`] would make use of peers now: it has a few samples of its own, and not many.
    #[must_use]
    pub fn wants_peers(&self) -> bool {
        self.baselines
            .iter()
            .any(|baseline| baseline.local_stats().is_some())
    }

    /// How many of its metrics can take part in an exchange with other clusters.
    #[must_use]
    pub fn maturity(&self) -> Maturity {
        self.baselines.iter().map(Baseline::maturity).sum()
    }

    /// Whether the peers' prior still outweighs the local samples of any metric.
    #[must_use]
    pub fn leans_on_peers(&self) -> bool {
        self.baselines.iter().any(Baseline::leans_on_peers)
    }

    /// Starts from the summaries of the same service in other clusters, ordered by cluster name. Each metric that wants peers
    /// adopts their merged prior once; local samples soon outweigh it. Returns how many metrics did.
    pub fn start_from(&mut self, peers: &[Summary]) -> usize {
        let Some(at_ms) = self.cadence.last_ms() else {
            return 0;
        };
        let step_ms = self.cadence.step_ms();
        let mut started = 0;
        for (name, baseline) in self.names.iter().zip(&mut self.baselines) {
            let known = peers.iter().filter_map(|peer| peer.metrics.get(name));
            let prior = baseline
                .local_stats()
                .and_then(|own| Prior::merge(own, known));
            if let Some(prior) = prior {
                baseline.adopt(&prior, at_ms, step_ms, &self.pace);
                started += 1;
            }
        }
        if started == 0 || self.rows > 0 {
            return started;
        }
        if let Some((shares, worth)) =
            merge_tails(peers.iter().filter_map(|peer| peer.tail.as_ref()))
        {
            self.tail.adopt(&shares, worth);
            self.rows = ROWS_MIN.min(worth as u32);
        }
        started
    }

    /// The normal range of a metric at this time; none while too little is known, or for an index out of range.
    #[must_use]
    pub fn band(&self, metric: usize, at: Timestamp) -> Option<Band> {
        let baseline = self.baselines.get(metric)?;
        (baseline.count() >= SAMPLES_MIN).then(|| baseline.expects(at.0))
    }

    /// The value that a metric's season expects at this time; none without a season.
    pub(crate) fn seasonal(&self, metric: usize, at: Timestamp) -> Option<f64> {
        self.baselines.get(metric)?.seasonal(at.0)
    }

    /// Names of the metrics.
    #[must_use]
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Whether the decoded state is valid. A state that no samples lead to could produce NaN.
    pub(super) fn is_valid(&self) -> bool {
        let names = &self.names;
        self.settings.problem().is_none()
            && (1..=METRICS_MAX).contains(&names.len())
            && names.iter().all(|name| name.len() <= NAME_BYTES_MAX)
            && duplicate(names).is_none()
            && self.baselines.len() == names.len()
            && self.baselines.iter().all(Baseline::is_valid)
            && self.learned_ms.is_some()
                == self.baselines.iter().any(|baseline| baseline.count() > 0)
            && self.cadence.is_valid()
            && self.tail.is_valid()
            && self.settling <= SETTLING
            && self.policy.is_valid()
            && self.recurrence.is_valid()
    }

    /// Scores each metric. Returns whether any has a value.
    fn score_each(&mut self, at_ms: i64, values: &[f64]) -> Numbers {
        self.strange.reserve_exact(self.baselines.len());
        let mut numbers = Numbers::None;
        for (index, (baseline, value)) in self.baselines.iter().zip(values).enumerate() {
            if !is_number(*value) {
                continue;
            }
            numbers = Numbers::Some;
            let score = baseline.judge(at_ms, *value);
            self.strange.extend(score.map(|score| (index, score)));
        }
        numbers
    }

    /// How many of the highest scores count.
    fn top_count(&self) -> usize {
        ((self.strange.len() as f64 * TOP_SHARE).ceil() as usize).max(1)
    }

    /// Sorts the highest scores and returns their mean; none if no metric has a score.
    fn score(&mut self) -> Option<f64> {
        let by_size = |one: &(usize, AnomalyScore), other: &(usize, AnomalyScore)| {
            let sizes = other.1.size.total_cmp(&one.1.size);
            sizes.then(one.0.cmp(&other.0))
        };
        let top_count = self.top_count();
        if top_count < self.strange.len() {
            self.strange.select_nth_unstable_by(top_count - 1, by_size);
        }
        let highest = self.strange.get_mut(..top_count)?;
        highest.sort_unstable_by(by_size);
        Some(highest.iter().map(|(_, score)| score.size).sum::<f64>() / top_count as f64)
    }

    fn without_score(&mut self, at: Timestamp, numbers: Numbers) -> Verdict {
        self.policy.step(at.0, None, self.limits());
        let have = self.baselines.iter().map(Baseline::count).max();
        let have = have.unwrap_or_default();
        let need = SAMPLES_MIN + ROWS_MIN;
        Verdict::Unknown(match numbers {
            Numbers::None => Unknown::NoNumbers,
            Numbers::Some if have < SAMPLES_MIN => Unknown::TooLittleData { have, need },
            Numbers::Some => Unknown::NeverChanged,
        })
    }

    fn judge(&mut self, at: Timestamp, values: &[f64], size: f64, learning: Learning) -> Verdict {
        let limits = self.limits();
        let known = self.rows >= ROWS_MIN;
        let is_evidence = known && self.settling == 0;
        let surprise = if known { self.tail.surprise(size) } else { 0.0 };
        if learning == Learning::On && self.settling == 0 {
            let share = if surprise > limits.suspicion {
                ANOMALY_WEIGHT
            } else {
                1.0
            };
            self.tail.learn(size, share, &self.pace);
            self.rows = self.rows.saturating_add(1);
        }
        let restrained = self.restrained(at.0, limits);
        let was_open = self.policy.since_ms().is_some();
        let change = self
            .policy
            .step(at.0, is_evidence.then_some(surprise), restrained.limits);
        if learning == Learning::On && is_evidence {
            self.recurrence.learn(at.0, surprise);
        }
        if !known {
            let (have, need) = (SAMPLES_MIN + self.rows, SAMPLES_MIN + ROWS_MIN);
            return Verdict::Unknown(Unknown::TooLittleData { have, need });
        }
        if !is_evidence {
            let settling = u32::from(self.settling);
            return Verdict::Unknown(Unknown::Gap { settling });
        }
        let episode = match change {
            Change::Quiet => return Verdict::Usual { surprise },
            Change::Suspicion => Episode::Begins,
            Change::Alarm if was_open => Episode::Rises,
            Change::Alarm => Episode::Begins,
            Change::GoesOn => Episode::GoesOn,
        };
        let mean = self.policy.mean().unwrap_or(surprise);
        let grade = if self.policy.is_alarm() {
            Grade::Alarm
        } else {
            Grade::Suspicion
        };
        let is_restrained = grade == Grade::Suspicion && mean > limits.alarm;
        Verdict::Strange(Box::new(Anomaly {
            episode,
            grade,
            restraint: restrained.why.filter(|_| is_restrained),
            since: Timestamp(self.policy.since_ms().unwrap_or(at.0)),
            at,
            surprise: mean,
            threshold: limits.alarm,
            metrics: self.evidence(at.0, values),
        }))
    }

    fn limits(&self) -> Limits {
        self.settings.limits(self.pace.samples_a_month())
    }

    /// The limits at this time. A rollout or a daily recurrence raises the alarm limit.
    fn restrained(&self, at_ms: i64, limits: Limits) -> Restrained {
        let since_rollout = self
            .rolled_out_ms
            .map(|rollout_ms| at_ms.saturating_sub(rollout_ms));
        if since_rollout.is_some_and(|elapsed_ms| (0..ROLLOUT_MS).contains(&elapsed_ms)) {
            return Restrained {
                limits: Limits {
                    alarm: f64::INFINITY,
                    ..limits
                },
                why: Some(Restraint::RolledOut),
            };
        }
        let recurs = self.recurrence.expects(at_ms, limits.suspicion);
        let worse = recurs.map(|usual| usual + self.tail.surprise_of_times(RECURRENCE_RATIO));
        Restrained {
            limits: Limits {
                alarm: worse.unwrap_or_default().max(limits.alarm),
                ..limits
            },
            why: recurs.map(|_| Restraint::Recurs),
        }
    }

    /// The most anomalous metrics, as [`Self::score`] has sorted them.
    fn evidence(&self, at_ms: i64, values: &[f64]) -> Vec<MetricEvidence> {
        let highest = self.strange.iter().take(self.top_count().min(EVIDENCE_MAX));
        highest
            .map(|(index, score)| {
                let baseline = &self.baselines[*index];
                let mut features: Vec<_> = FEATURES
                    .into_iter()
                    .zip(score.features)
                    .filter_map(|(feature, size)| Some((feature, size?)))
                    .collect();
                features.sort_by(|one, other| other.1.abs().total_cmp(&one.1.abs()));
                MetricEvidence {
                    metric: self.names[*index].clone(),
                    observed: values[*index],
                    before: baseline.before(),
                    band: baseline.expects(at_ms),
                    strangeness: score.size,
                    features,
                }
            })
            .collect()
    }
}

/// Raised limits, with the reason.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Restrained {
    limits: Limits,
    why: Option<Restraint>,
}

/// Whether any metric has a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Numbers {
    None,
    Some,
}

/// A name that two metrics have.
fn duplicate(names: &[String]) -> Option<&str> {
    let mut known = BTreeSet::new();
    let mut names = names.iter().map(String::as_str);
    names.find(|name| !known.insert(*name))
}
