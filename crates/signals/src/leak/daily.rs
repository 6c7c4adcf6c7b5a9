//! The fast path for a near limit, which cannot wait for a whole window: each hour is higher than a day before.

use super::hours::Hour;
use super::thresholds::EVENNESS;
use super::trend::median;
use std::collections::VecDeque;

const DAY_HOURS: i32 = 24;
/// Hours compared with the previous day: more than the rising part of a daily cycle.
const COMPARED: usize = 12;
/// The newer half must exceed the older by this share of what the daily growth predicts. A step fails this test, although all
/// its hours are above the previous day.
const GROWTH_SHARE_MIN: f64 = 0.5;

/// The index of the oldest compared hour, if memory is rising. Each of the newest hours must exceed the same hour of the
/// previous day by a similar amount, be a new high, and still grow.
pub(super) fn rising(window: &VecDeque<Hour>, highest_before: f32) -> Option<usize> {
    let newest = window.iter().rev().take(COMPARED);
    let pairs: Option<Vec<(&Hour, &Hour)>> = newest
        .map(|hour| {
            let before = hour.number.saturating_sub(DAY_HOURS);
            let at = window
                .binary_search_by_key(&before, |hour| hour.number)
                .ok()?;
            Some((&window[at], hour))
        })
        .collect();
    let pairs = pairs.filter(|pairs| pairs.len() == COMPARED)?;
    let mut rises: Vec<f64> = pairs
        .iter()
        .map(|(before, now)| f64::from(now.middle) - f64::from(before.middle))
        .collect();
    rises.sort_unstable_by(f64::total_cmp);
    let usual = rises[COMPARED / 2];
    let is_even = usual > 0.0 && rises[0] >= EVENNESS * usual;
    let (newer, older) = pairs.split_at(COMPARED / 2);
    let half_as_part_of_day = (COMPARED / 2) as f64 / f64::from(DAY_HOURS);
    let grows = level(newer) - level(older) >= GROWTH_SHARE_MIN * usual * half_as_part_of_day;
    let first = pairs.last()?.0.number;
    let older = window.iter().filter(|hour| hour.number < first);
    let highest = older.map(|hour| hour.middle).fold(highest_before, f32::max);
    let is_new = pairs.iter().all(|(_, now)| now.middle > highest);
    let from = window
        .binary_search_by_key(&first, |hour| hour.number)
        .ok()?;
    (is_even && grows && is_new).then_some(from)
}

fn level(pairs: &[(&Hour, &Hour)]) -> f64 {
    let mut values: Vec<f64> = pairs.iter().map(|(_, now)| f64::from(now.middle)).collect();
    median(&mut values)
}
