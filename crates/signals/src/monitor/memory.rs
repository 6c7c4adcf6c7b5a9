//! Whether the memory of a workload grows towards its limit, and whether that came with a version.

use super::is_fresh;
use super::newest::Newest;
use crate::leak::{Detector, Leak, Verdict};
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{Cause, Clue, ObjectKey, Ratio, Signal, SignalClass};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A limit that is further away than this interests nobody yet.
const SOON_HOURS: f64 = 72.0;
/// Hours that have to be alike for memory to be flat: one that fills up between two kills is not.
const FLAT_HOURS: usize = 24;
/// By how much they may differ, and how many of them may do as they like.
const FLAT: f32 = 1.3;
const OUTLIERS: usize = 2;
/// How long what is known of a version holds while its containers are killed.
const CALM_FOR: Seconds = Seconds(24 * 3600);
/// Where less than this part is left of what a leak held, its pods started anew: nobody has to restart them.
const FREED: f64 = 0.5;
/// A leak that was not seen for so long is over.
const OVER_HOURS: f64 = 3.0;
pub(super) const HOUR_MS: f64 = 3_600_000.0;

/// The memory of a workload's fullest container, as a share of its limit.
#[derive(Clone, Debug)]
pub(super) struct Memory {
    detector: Detector,
    leak: Option<Signal>,
    /// When `leak` was told: once an hour is often enough.
    told_at: Timestamp,
    /// The share that it held then.
    told: f64,
    is_flat: bool,
    /// When it was last known that this version does not leak.
    calm_at: Option<Timestamp>,
    /// When it was measured last, and the share.
    last: Option<(Timestamp, f64)>,
    /// The newest share of each of the last hours.
    hours: VecDeque<(i64, f32)>,
    /// The newest version that came while enough was known of the one before.
    newest: Option<Newest>,
}

/// What of it takes days to learn.
#[derive(Serialize, Deserialize)]
pub(super) struct MemoryKept {
    detector: Detector,
    hours: VecDeque<(i64, f32)>,
    newest: Option<Newest>,
}

impl Memory {
    pub(super) fn kept(&self) -> MemoryKept {
        MemoryKept {
            detector: self.detector.clone(),
            hours: self.hours.clone(),
            newest: self.newest.clone(),
        }
    }

    pub(super) fn from_kept(kept: MemoryKept) -> Self {
        Self {
            detector: kept.detector,
            hours: kept.hours,
            newest: kept.newest,
            ..Self::new()
        }
    }

    pub(super) fn new() -> Self {
        Self {
            detector: Detector::new(Some(1.0)),
            leak: None,
            told_at: Timestamp(0),
            told: 0.0,
            is_flat: false,
            calm_at: None,
            last: None,
            hours: VecDeque::new(),
            newest: None,
        }
    }

    /// Whether it is measured now.
    pub(super) fn is_known(&self, now: Timestamp, patience: Seconds) -> bool {
        self.last
            .is_some_and(|(last, _)| is_fresh(last, now, patience))
    }

    pub(super) fn leak(&self, now: Timestamp, patience: Seconds) -> Option<&Signal> {
        let leak = self.leak.as_ref();
        let holds = self
            .last
            .is_some_and(|(_, share)| share >= FREED * self.told);
        leak.filter(|_| holds && self.is_known(now, patience))
    }

    /// Whether enough is known to say that nothing leaks.
    pub(super) fn is_flat(&self, now: Timestamp, patience: Seconds) -> bool {
        self.is_flat && self.is_even() && self.is_known(now, patience)
    }

    /// Whether it was known within the last day that this version does not leak. A container that was killed since begins with
    /// little, and says nothing of that for a while.
    pub(super) fn is_calm(&self, now: Timestamp, patience: Seconds) -> bool {
        let calm_at = self.calm_at;
        let is_recent = calm_at.is_some_and(|at| is_fresh(at, now, CALM_FOR));
        is_recent && self.is_known(now, patience)
    }

    fn is_even(&self) -> bool {
        let mut shares: Vec<f32> = self.hours.iter().map(|(_, share)| *share).collect();
        shares.sort_unstable_by(f32::total_cmp);
        let highest = shares.len().checked_sub(1 + OUTLIERS);
        let lowest = shares.get(OUTLIERS);
        let ends = highest.and_then(|at| shares.get(at)).zip(lowest);
        ends.is_some_and(|(high, low)| *high <= FLAT * low)
    }

    /// New pods of a version begin with little.
    pub(super) fn restarted(&mut self, at: Timestamp, version: &str) {
        let pace = self.detector.pace();
        match pace.filter(|_| self.leak.is_none()) {
            Some(pace) => self.newest = Some(Newest::after(pace, at, version)),
            // It grew already, or nobody knows: what grows from now on may have come with either version.
            None => self.newest.iter_mut().for_each(Newest::replaced),
        }
        self.detector.restarted();
        (self.leak, self.is_flat, self.calm_at) = (None, false, None);
    }

    pub(super) fn take(&mut self, key: &ObjectKey, at: Timestamp, share: f64) {
        let verdict = self.detector.observe(at, share);
        self.is_flat = verdict == Verdict::Nothing;
        self.calm_at = match verdict {
            Verdict::Nothing => Some(at),
            Verdict::Leak(_) => None,
            _ => self.calm_at,
        };
        self.last = Some((at, share));
        let hour = at.0.div_euclid(HOUR_MS as i64);
        match self.hours.back_mut() {
            Some((last, known)) if *last == hour => *known = share as f32,
            _ => {
                if self.hours.len() == FLAT_HOURS {
                    self.hours.pop_front();
                }
                if let Some(newest) = &mut self.newest {
                    newest.settle(hour, &self.hours);
                }
                self.hours.push_back((hour, share as f32));
            }
        }
        let told = at.0.abs_diff(self.told_at.0) as f64 / HOUR_MS;
        let Verdict::Leak(leak) = verdict else {
            self.leak = self.leak.take().filter(|_| told < OVER_HOURS);
            return;
        };
        // What the kernel has just freed is told again once it grows.
        let is_full = share >= FREED * leak.level;
        if is_full && (self.leak.is_none() || told >= 1.0) {
            let newest = self.newest.as_ref().filter(|it| it.brought(at, &leak));
            self.leak = signal(key, at, &leak, newest);
            (self.told_at, self.told) = (at, share);
        }
    }
}

fn signal(key: &ObjectKey, at: Timestamp, leak: &Leak, newest: Option<&Newest>) -> Option<Signal> {
    let exhaustion = leak.exhaustion.filter(|it| it.hours <= SOON_HOURS)?;
    let limit_at = Timestamp(at.0.saturating_add((exhaustion.hours * HOUR_MS) as i64));
    let before = newest.map(|newest| {
        let version = &newest.version;
        format!("; it did not grow before the rollout of {version}")
    });
    let evidence = format!(
        "memory grows by {:.1}% of its limit an hour, and is at {:.0}%: it is full in {:.0} hours{}",
        100.0 * leak.slope,
        100.0 * leak.observed,
        exhaustion.hours,
        before.unwrap_or_default(),
    );
    Some(Signal {
        limit_at: Some(limit_at),
        // It counts as full: regraft acts only when that is near.
        severity: Some(Ratio::ONE),
        clues: vec![
            Clue::of(
                Cause::Leak,
                "",
                95,
                "memory has grown steadily for more than a day",
            ),
            Clue::against(Cause::MemoryLimit, 95, "a higher limit would fill up too"),
        ],
        rolled_out_at: newest.and_then(Newest::rolled_out_at),
        ..Signal::new(key, SignalClass::Leak, leak.since, evidence)
    })
}
