//! Measures how much of the growth comes from a few steps, as when a pool or a cache allocates now and then.

use super::trend::median;

/// The number of steps counted.
const STEPS: usize = 4;
/// Hours before a step and after it whose medians are compared: one odd hour moves neither.
const AROUND: usize = 3;
/// The longest span of those hours, so one may be missing. Growth during a longer gap is unknown.
const SPAN_HOURS: f64 = 6.0;

/// The largest rises minus the deepest falls. Noise and seasons fall as steeply as they rise, so they cancel out. If nothing
/// falls, the smallest rises are added instead. The result is all of the growth if it came in a few steps, and two fifths if
/// memory grew evenly for 56 hours.
pub(super) fn growth(points: &[(f64, f64)]) -> f64 {
    let mut changes: Vec<(usize, f64)> = points
        .windows(2 * AROUND)
        .enumerate()
        .filter(|(_, hours)| hours[2 * AROUND - 1].0 - hours[0].0 <= SPAN_HOURS)
        .map(|(at, hours)| (at, level(&hours[AROUND..]) - level(&hours[..AROUND])))
        .collect();
    changes.sort_by(|(_, one), (_, other)| one.total_cmp(other));
    sum_of_first(changes.iter().rev()) + sum_of_first(changes.iter())
}

fn level(hours: &[(f64, f64)]) -> f64 {
    let mut values = [0.0; AROUND];
    for (value, (_, y)) in values.iter_mut().zip(hours) {
        *value = *y;
    }
    median(&mut values)
}

/// The sum of the first changes that do not overlap.
fn sum_of_first<'a>(changes: impl Iterator<Item = &'a (usize, f64)>) -> f64 {
    let mut taken: Vec<(usize, f64)> = Vec::with_capacity(STEPS);
    for (at, change) in changes {
        if taken.iter().all(|(other, _)| other.abs_diff(*at) >= AROUND) {
            taken.push((*at, *change));
        }
        if taken.len() == STEPS {
            break;
        }
    }
    taken.iter().map(|(_, change)| change).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What part of the growth by 56 the few steps hold, of 56 hours.
    fn part(value: impl Fn(f64) -> f64) -> f64 {
        let points: Vec<(f64, f64)> = (0..56)
            .map(|hour| (f64::from(hour), value(f64::from(hour))))
            .collect();
        growth(&points) / 56.0
    }

    #[test]
    fn a_few_steps_hold_all_of_the_growth_and_many_little() {
        let stairs = |hours: f64| part(|hour| (hour / hours).floor() * hours);
        assert!(stairs(14.0) > 0.7, "{}", stairs(14.0));
        assert!(stairs(4.0) < 0.6, "{}", stairs(4.0));
        let even = part(|hour| hour);
        assert!((0.4..0.45).contains(&even), "{even}");
    }

    #[test]
    fn what_falls_as_steeply_as_it_rises_is_no_step() {
        let season = part(|hour| 100.0 * (hour / 24.0 * std::f64::consts::TAU).sin());
        assert!(season.abs() < 0.3, "{season}");
    }

    #[test]
    fn growth_in_a_gap_is_no_step() {
        let points = (0..56)
            .filter(|hour| !(20..34).contains(hour))
            .map(|hour| (f64::from(hour), f64::from(hour)));
        let growth = growth(&points.collect::<Vec<_>>());
        assert!(growth < 0.45 * 56.0, "{growth}");
    }
}
