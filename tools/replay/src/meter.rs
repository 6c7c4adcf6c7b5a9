//! Sends a member's queries, at a member's pace, to a real Prometheus that has the recorded samples.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;

use anyhow::Result;
use futures::FutureExt;
use futures::executor::block_on;
use regraft_engine::{Event, LOOKS_AN_INTERVAL, Moment};
use regraft_model::config::MetricsSpec;
use regraft_model::measure::SCRAPES;
use regraft_model::{ObjectKey, Seconds, Timestamp};
use regraft_plays::{CLUSTER, Series};
use regraft_telemetry::{AskError, CheckReader, CountReader, Prometheus, Range};

pub(crate) struct Meter {
    pub(crate) service: Prometheus,
    pub(crate) spec: MetricsSpec,
    pub(crate) namespaces: BTreeSet<String>,
    counts: CountReader,
    checks: CheckReader,
    pub(crate) counted_closely: BTreeSet<String>,
    pub(crate) focus: BTreeSet<ObjectKey>,
    /// The looks so far, and the time of the next.
    looks: u32,
    due: Timestamp,
}

impl Meter {
    pub(crate) fn start(dir: &Path, series: &[Series]) -> Result<Self> {
        let server = regraft_testbed::Prometheus::start_serving(dir, &open_metrics(series)?)?;
        let ask = move |path: String| {
            let answer = server.get(&path, &[]).map(Into::into);
            let answer = answer.map_err(|error| AskError::NoAnswer {
                reason: format!("{error:?}"),
            });
            std::future::ready(answer).boxed()
        };
        Ok(Self {
            service: Prometheus::new(Arc::new(ask), "the recording", ""),
            spec: MetricsSpec::default(),
            namespaces: BTreeSet::new(),
            focus: BTreeSet::new(),
            counts: CountReader::default(),
            checks: CheckReader::default(),
            counted_closely: BTreeSet::new(),
            looks: 0,
            due: Timestamp::default(),
        })
    }

    pub(crate) fn advance(&mut self, now: Timestamp) -> Result<Vec<Event>> {
        let mut events = Vec::new();
        if self.namespaces.is_empty() || now < self.due {
            return Ok(events);
        }
        let (spec, step) = (&self.spec, self.spec.interval);
        let range = Range {
            start: now,
            end: now,
            step,
            window: Seconds(step.0 * SCRAPES),
        };
        if self.looks.is_multiple_of(LOOKS_AN_INTERVAL) {
            let outcome = Ok(block_on(self.service.read(&self.namespaces, range))?);
            events.push(Event::Measured {
                cluster: CLUSTER.into(),
                spec: spec.clone(),
                moment: Moment::Now,
                outcome,
            });
            let series = block_on(self.service.calls(&self.namespaces, range))?;
            events.push(Event::MeasuredCalls {
                cluster: CLUSTER.into(),
                spec: spec.clone(),
                series,
            });
            let reading = block_on(self.checks.read(&self.service, now))?;
            if !reading.is_empty() {
                events.push(Event::Checked {
                    cluster: CLUSTER.into(),
                    spec: spec.clone(),
                    reading,
                });
            }
        }
        if !self.focus.is_empty() {
            let samples = block_on(self.service.pods(&self.focus, range))?;
            events.push(Event::MeasuredClosely {
                cluster: CLUSTER.into(),
                spec: spec.clone(),
                samples,
            });
        }
        let counts = block_on(self.counts.read(
            &self.service,
            (&self.namespaces, &self.counted_closely),
            step,
            now,
        ))?;
        events.push(Event::Counted {
            cluster: CLUSTER.into(),
            spec: spec.clone(),
            counts,
        });
        self.looks += 1;
        self.due = Timestamp(now.0 + step.as_millis() / i64::from(LOOKS_AN_INTERVAL));
        Ok(events)
    }
}

fn open_metrics(all: &[Series]) -> Result<String> {
    let mut text = String::new();
    for series in all {
        let labels = series.labels.iter().filter(|(name, _)| *name != "__name__");
        let labels: Vec<_> = labels
            .map(|(name, value)| format!("{name}={value:?}"))
            .collect();
        let name = format!("{}{{{}}}", series.labels["__name__"], labels.join(","));
        for (at_ms, value) in series.times_ms.iter().zip(&series.values) {
            writeln!(text, "{name} {value} {at_ms}e-3")?;
        }
    }
    Ok(text + "# EOF\n")
}
