//! Decides whether the newest version introduced a leak.
//!
//! The version is not to blame if memory grew before it too, or began to grow days later. More users or more data have that
//! effect too.

use super::memory::HOUR_MS;
use crate::leak::Leak;
use regraft_model::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// With a leaking version, memory grows this many times faster than before.
const GROWTH_RATIO: f64 = 4.0;
/// Hours in which new pods fill their caches.
const WARM_UP_HOURS: i64 = 12;
/// Growth must span this share of a version's lifetime. Growth that began much later has another cause.
const LIFETIME_SHARE: f64 = 0.7;

/// A version whose predecessor has a known memory growth rate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct NewestVersion {
    pub(super) version: String,
    at: Timestamp,
    /// The growth before the rollout, as a share of the limit per hour.
    pace_before: f64,
    /// The share of the limit in use after warm-up.
    start: Option<f32>,
    /// Whether its pods were replaced since, by the same or another version.
    is_replaced: bool,
}

impl NewestVersion {
    pub(super) fn after(pace_before: f64, at: Timestamp, version: &str) -> Self {
        Self {
            version: version.to_owned(),
            at,
            pace_before: pace_before.max(0.0),
            start: None,
            is_replaced: false,
        }
    }

    pub(super) fn replaced(&mut self) {
        self.is_replaced = true;
    }

    /// The time of its rollout, if its first pods still run.
    pub(super) fn rolled_out_at(&self) -> Option<Timestamp> {
        (!self.is_replaced).then_some(self.at)
    }

    /// Records the memory level after warm-up. `hours` holds the newest share of each recent hour.
    pub(super) fn settle(&mut self, hour: i64, hours: &VecDeque<(i64, f32)>) {
        let rollout_hour = self.at.0.div_euclid(HOUR_MS as i64);
        if self.start.is_some() || self.is_replaced || hour <= rollout_hour + WARM_UP_HOURS {
            return;
        }
        let own = hours.iter().filter(|(hour, _)| *hour > rollout_hour);
        let mut own: Vec<f32> = own.map(|(_, share)| *share).collect();
        own.sort_unstable_by(f32::total_cmp);
        self.start = own.get(own.len() / 2).copied();
    }

    /// Whether this version introduced the leak.
    pub(super) fn introduced(&self, now: Timestamp, leak: &Leak) -> bool {
        let is_new = leak.slope >= GROWTH_RATIO * self.pace_before;
        if self.is_replaced {
            return is_new;
        }
        let age_hours =
            now.0.saturating_sub(self.at.0) as f64 / HOUR_MS - WARM_UP_HOURS as f64 / 2.0;
        let growth_hours = |start: f32| (leak.level - f64::from(start)) / leak.slope;
        is_new
            && self
                .start
                .is_some_and(|start| growth_hours(start) >= LIFETIME_SHARE * age_hours)
    }
}
