//! What a Prometheus remembers of pods from before it was started.

use std::fmt::Write as _;
use std::time::Duration;

use crate::clock;

/// As simulated pods use them.
const IDLE_CORES: f64 = 0.05;
const CORES_A_REQUEST: f64 = 0.005;
const MEMORY_BYTES: f64 = 100.0 * 1024.0 * 1024.0;

/// Prometheus shows the last value of a series that just ends for so long, and a bit more.
const FORGOTTEN_AFTER_S: i64 = 6 * 60;

/// Metrics that ended before this was made.
#[derive(Clone, Debug)]
pub struct Past {
    times_s: Vec<i64>,
    /// OpenMetrics.
    text: String,
}

impl Past {
    /// From so long ago until a few minutes ago, one value every `interval`.
    #[must_use]
    pub fn of(length: Duration, interval: Duration) -> Self {
        let seconds = |span: Duration| i64::try_from(span.as_secs()).unwrap_or(i64::MAX);
        let now_s = clock::unix_time_s();
        let interval_s = seconds(interval).max(1);
        // Samples fall between round times. On the edge of a query's window, one would change the result.
        let first_s = (now_s - seconds(length)) / interval_s * interval_s + interval_s / 2;
        let times_s = (0..).map(|step| first_s + step * interval_s);
        Self {
            times_s: times_s
                .take_while(|at_s| *at_s < now_s - FORGOTTEN_AFTER_S)
                .collect(),
            text: String::new(),
        }
    }

    /// When it ends, in Unix time.
    #[must_use]
    pub fn end_s(&self) -> i64 {
        self.times_s.last().copied().unwrap_or_default()
    }

    /// Adds a pod that served so many requests a second at each moment (Unix time in seconds).
    #[must_use]
    pub fn pod(self, (namespace, name): (&str, &str), rate: impl Fn(i64) -> f64) -> Self {
        let pod = format!("namespace=\"{namespace}\",pod=\"{name}\"");
        let container = format!("{pod},container=\"main\"");
        let cores = |at_s| IDLE_CORES + rate(at_s) * CORES_A_REQUEST;
        self.counter(&format!("http_requests_total{{{pod},code=\"200\"}}"), &rate)
            .counter(
                &format!("container_cpu_usage_seconds_total{{{container}}}"),
                cores,
            )
            .gauge(
                &format!("container_memory_working_set_bytes{{{container}}}"),
                |_| MEMORY_BYTES,
            )
    }

    /// Adds the pods of a Deployment. Each served up to `peak` requests a second, and up to a tenth fewer.
    #[must_use]
    pub fn deployment(self, (namespace, name): (&str, &str), pods: u8, peak: f64) -> Self {
        #[expect(clippy::cast_precision_loss, reason = "seconds of an hour")]
        let rate = |at_s: i64| peak * (0.9 + 0.1 * (at_s % 3600 - 1800).abs() as f64 / 1800.0);
        let suffixes = (b'b'..)
            .take(pods.into())
            .map(|letter| char::from(letter).to_string().repeat(5));
        suffixes.fold(self, |past, suffix| {
            past.pod((namespace, &format!("{name}-5d4f9-{suffix}")), rate)
        })
    }

    /// Adds a counter, `name{label="value"}`, that rose by so much a second.
    #[must_use]
    pub fn counter(self, series: &str, rate: impl Fn(i64) -> f64) -> Self {
        let mut before_s = self.times_s.first().copied().unwrap_or_default();
        let mut total = 0.0;
        self.add(series, |at_s| {
            #[expect(clippy::cast_precision_loss, reason = "minutes in seconds")]
            let span_s = (at_s - before_s) as f64;
            before_s = at_s;
            total += rate(at_s) * span_s;
            total
        })
    }

    /// Adds a gauge that had these values.
    #[must_use]
    pub fn gauge(self, series: &str, value: impl Fn(i64) -> f64) -> Self {
        self.add(series, value)
    }

    fn add(mut self, series: &str, mut value: impl FnMut(i64) -> f64) -> Self {
        for at_s in &self.times_s {
            // Writing into a String cannot fail.
            let _ = writeln!(self.text, "{series} {} {at_s}", value(*at_s));
        }
        self
    }

    /// As OpenMetrics.
    pub(crate) fn text(&self) -> String {
        format!("{}# EOF\n", self.text)
    }
}
