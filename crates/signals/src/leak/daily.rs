//! Memory that is higher each hour than a day before, with a limit near: such a leak cannot wait for a whole window.

use super::hours::Hour;
use super::thresholds::EVENNESS;
use super::trend::median;
use std::collections::VecDeque;

const DAY_HOURS: i32 = 24;
/// Hours that are compared with those of the day before: more than the flank of a daily season.
const COMPARED: usize = 12;
/// The newer half of them is above the older by this part of what the growth within a day makes of it. After a step it
/// is not, though all of them are above the day before.
const STILL: f64 = 0.5;

/// The hours, from the oldest that was compared, if each of the newest is higher than the same hour of the day before, and by
/// about as much, and higher than all that was before that day, and if they still grow.
pub(super) fn rising(window: &VecDeque<Hour>, highest_before: f32) -> Option<usize> {
    let newest = window.iter().rev().take(COMPARED);
    let pairs: Option<Vec<(&Hour, &Hour)>> = newest
        .map(|hour| {
            let before = hour.number.saturating_sub(DAY_HOURS);
            let at = window.binary_search_by_key(&before, |it| it.number).ok()?;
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
    let grows = level(newer) - level(older) >= STILL * usual * half_as_part_of_day;
    let first = pairs.last()?.0.number;
    let older = window.iter().filter(|hour| hour.number < first);
    let highest = older.map(|hour| hour.middle).fold(highest_before, f32::max);
    let is_new = pairs.iter().all(|(_, now)| now.middle > highest);
    let from = window.binary_search_by_key(&first, |it| it.number).ok()?;
    (is_even && grows && is_new).then_some(from)
}

fn level(pairs: &[(&Hour, &Hour)]) -> f64 {
    let mut values: Vec<f64> = pairs.iter().map(|(_, now)| f64::from(now.middle)).collect();
    median(&mut values)
}
