//! Repeats the end of a recording into the future, so that a replay shows whether regraft verifies a harmful commit.
//! Objects keep their last state.

use regraft_plays::{Log, Recording, Series};

/// The added time. A recording has six minutes after its main step. An attempted fix may come 90 s into them, and a verdict
/// takes its rollout, the default `verifyFor` of five minutes, and 90 s more for a ConfigMap.
const FUTURE_MS: i64 = 360_000;
/// The repeated time, which is a multiple of each scrape interval.
const PERIOD_MS: i64 = 120_000;
/// A series without a sample in this last time has ended. The longest scrape interval is 30 s.
const STALE_MS: i64 = 35_000;

pub(crate) fn prolong(recording: &mut Recording) {
    let end_ms = recording.end_ms;
    for series in &mut recording.series {
        prolong_series(series, end_ms);
    }
    for log in &mut recording.logs {
        prolong_log(log, end_ms);
    }
    recording.end_ms += FUTURE_MS;
}

/// A gauge repeats its values, and a counter its increases. A series that rises at each scrape is a counter by any name.
fn prolong_series(series: &mut Series, end_ms: i64) {
    let first = series
        .times_ms
        .partition_point(|at_ms| *at_ms < end_ms - PERIOD_MS);
    let times = series.times_ms[first..].to_vec();
    let [_, .., mut at_ms] = times[..] else {
        return;
    };
    if at_ms < end_ms - STALE_MS {
        return;
    }
    let values: Vec<f64> = series.values[first..]
        .iter()
        .map(|value| value.parse().unwrap_or(f64::NAN))
        .collect();
    let is_counter = series.is_counter() || values.is_sorted_by(|earlier, later| earlier < later);
    let mut value = values[values.len() - 1];
    for index in (1..times.len()).cycle() {
        at_ms += times[index] - times[index - 1];
        if at_ms > end_ms + FUTURE_MS {
            break;
        }
        value = if is_counter {
            value + (values[index] - values[index - 1]).max(0.0)
        } else {
            values[index]
        };
        series.times_ms.push(at_ms);
        series.values.push(value.to_string());
    }
}

fn prolong_log(log: &mut Log, end_ms: i64) {
    log.lines.retain(|(at_ms, _)| *at_ms < end_ms);
    let mut period = log.lines.clone();
    period.retain(|(at_ms, _)| *at_ms >= end_ms - PERIOD_MS);
    for copy in 1..=FUTURE_MS / PERIOD_MS {
        let lines = period.iter();
        log.lines
            .extend(lines.map(|(at_ms, text)| (at_ms + copy * PERIOD_MS, text.clone())));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first four added values of a series whose last sample is at 60 s.
    fn check(name: &str, values: [&str; 3], end_ms: i64, expected: &[&str]) {
        let mut series = Series {
            labels: [("__name__".to_owned(), name.to_owned())].into(),
            times_ms: vec![0, 30_000, 60_000],
            values: values.map(str::to_owned).into(),
        };
        prolong_series(&mut series, end_ms);
        let added: Vec<_> = series.values.iter().skip(3).take(4).cloned().collect();
        assert_eq!(added, expected);
    }

    #[test]
    fn a_counter_keeps_rising_and_a_gauge_repeats() {
        check("a_total", ["5", "5", "8"], 60_000, &["8", "11", "11", "14"]);
        check("uptime", ["1", "2", "3"], 60_000, &["4", "5", "6", "7"]);
        check("queue", ["5", "5", "8"], 60_000, &["5", "8", "5", "8"]);
    }

    #[test]
    fn the_series_of_a_deleted_pod_stays_ended() {
        check("a_total", ["5", "5", "8"], 100_000, &[]);
    }
}
