//! Repeats the recorded calm into the past, so that a member has a baseline and a verified revision when the play begins.

use regraft_plays::{CALM_MS, Log, Recording, Series};
use serde_json::Value;

/// The added time.
pub(crate) const PAST_MS: i64 = 15 * 60_000;
/// Only the end of the calm is repeated in logs: its start may hold a pod's first lines.
const LOG_PERIOD_MS: i64 = 60_000;
/// The added time shows the objects of the calm's end: at its start, the previous play may still replace pods.
/// Kubernetes rounds times down to seconds, so the last second belongs to the play.
const SETTLED_MS: i64 = CALM_MS - 1000;

pub(crate) fn prolong(recording: &mut Recording) {
    let start_ms = recording.start_ms;
    for event in &mut recording.objects {
        age(&mut event.object, start_ms + SETTLED_MS);
        if event.at_ms < start_ms + SETTLED_MS {
            event.at_ms = 0;
        }
    }
    for series in &mut recording.series {
        prolong_series(series, start_ms);
    }
    for log in &mut recording.logs {
        prolong_log(log, start_ms);
    }
}

/// Moves the times before `settled_ms` back by the added time.
fn age(value: &mut Value, settled_ms: i64) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| age(item, settled_ms)),
        Value::Object(fields) => fields.values_mut().for_each(|field| age(field, settled_ms)),
        Value::String(text) if text.ends_with('Z') => {
            if let Ok(at) = text.parse::<jiff::Timestamp>()
                && at.as_millisecond() < settled_ms
            {
                *text = (at - jiff::SignedDuration::from_millis(PAST_MS)).to_string();
            }
        }
        _ => {}
    }
}

/// A gauge repeats its values, and a counter its increases.
fn prolong_series(series: &mut Series, start_ms: i64) {
    let times = &series.times_ms;
    let calm = times.partition_point(|at_ms| *at_ms < start_ms + CALM_MS);
    // The series of a pod that the previous play removed has no past in this one.
    if calm < 2 || calm == times.len() && times[calm - 1] < start_ms + CALM_MS / 2 {
        return;
    }
    let is_counter = series.is_counter();
    let mut values: Vec<f64> = series
        .values
        .iter()
        .map(|value| value.parse().unwrap_or(f64::NAN))
        .collect();
    let (mut at_ms, mut value, mut past) = (times[0], values[0], Vec::new());
    for index in (1..calm).rev().cycle() {
        at_ms -= times[index] - times[index - 1];
        if at_ms < start_ms - PAST_MS {
            break;
        }
        let increase = (values[index] - values[index - 1]).max(0.0);
        value = if is_counter {
            value - increase
        } else {
            values[index]
        };
        past.push((at_ms, value));
    }
    series
        .times_ms
        .splice(..0, past.iter().rev().map(|(at_ms, _)| *at_ms));
    let added = if is_counter { values[0] - value } else { 0.0 };
    values.splice(..0, past.iter().rev().map(|(_, value)| *value));
    let before_reset = values
        .chunk_by_mut(|earlier, later| earlier <= later)
        .next();
    before_reset
        .into_iter()
        .flatten()
        .for_each(|value| *value += added);
    series.values = values.iter().map(f64::to_string).collect();
}

fn prolong_log(log: &mut Log, start_ms: i64) {
    let period = start_ms + CALM_MS - LOG_PERIOD_MS..start_ms + CALM_MS;
    let lines = log.lines.iter().filter(|(at_ms, _)| period.contains(at_ms));
    let copies = (0..PAST_MS / LOG_PERIOD_MS).rev().flat_map(|copy| {
        let back_ms = CALM_MS + copy * LOG_PERIOD_MS;
        lines
            .clone()
            .map(move |(at_ms, text)| (at_ms - back_ms, text.clone()))
    });
    let copies: Vec<_> = copies.collect();
    log.lines.splice(..0, copies);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_keeps_its_increases_and_its_reset() {
        let mut series = Series {
            labels: [("__name__".to_owned(), "requests_total".to_owned())].into(),
            times_ms: vec![0, 30_000, 60_000, 90_000, 120_000],
            values: ["5", "6", "9", "109", "2"].map(str::to_owned).into(),
        };
        prolong_series(&mut series, 0);
        assert_eq!(series.times_ms[0], -PAST_MS);
        assert_eq!(series.values[..3], ["5", "6", "9"]);
        assert_eq!(series.values[29..], ["62", "65", "66", "69", "169", "2"]);
    }
}
