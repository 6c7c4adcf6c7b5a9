//! What it costs a member to follow the metrics of many workloads.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use regraft_model::measure::Series;
use regraft_model::{ObjectKey, Timestamp};
use regraft_signals::monitor::{Moment, Monitor, Workload};
use regraft_sim::metrics::{Month, Service};

use crate::pods::{PATIENCE, Pods, always_one_pod};

/// How much history is read by default, and its step.
const DAYS: u32 = 14;
const HISTORY_STEP_S: u32 = 300;
const DAY_STEPS: usize = 288;
/// Reads of what is new, one a minute.
const MINUTES: u32 = 60;
const MIB: f64 = 1024.0 * 1024.0;
const PAGE_BYTES: f64 = 4096.0;

/// Prints the time for the history and for each read after it, and the memory that all of it takes.
pub(crate) fn run(workloads: u32) -> Result<()> {
    let before = resident_mib()?;
    let mut followed = Followed::new(&Month {
        services: workloads,
        days: DAYS,
        step_s: HISTORY_STEP_S,
        ..Month::new(1)
    });
    for _ in 0..DAYS {
        followed.take(DAY_STEPS, Moment::Past);
    }
    println!(
        "{workloads} workloads: {:.1} s for the history of {DAYS} days",
        followed.spent.as_secs_f64()
    );
    let now = Month {
        services: workloads,
        days: 1,
        ..Month::new(1)
    };
    let start = now.start.0 + i64::from(DAYS) * 24 * 3_600_000;
    let mut followed = Followed {
        monitor: followed.monitor,
        ..Followed::new(&Month {
            start: Timestamp(start),
            ..now
        })
    };
    for _ in 0..MINUTES {
        followed.take(1, Moment::Now);
    }
    println!(
        "{:.1} ms for each read of what is new; {:.0} MiB of memory",
        1000.0 * followed.spent.as_secs_f64() / f64::from(MINUTES),
        resident_mib()? - before
    );
    restart(
        &followed.monitor.to_bytes(),
        workloads,
        Timestamp(start + i64::from(MINUTES) * 60_000),
    )
}

/// Prints the time for a start from the disk: the kept bytes, and the hours that a member reads back beside them.
fn restart(kept: &[u8], workloads: u32, now: Timestamp) -> Result<()> {
    let month = Month {
        services: workloads,
        days: DAYS + 1,
        step_s: HISTORY_STEP_S,
        ..Month::new(1)
    };
    let mut followed = Followed::new(&month);
    #[expect(clippy::disallowed_methods, reason = "time is what is measured here")]
    let began = Instant::now();
    followed.monitor = Monitor::from_bytes(kept)?;
    followed.spent = began.elapsed();
    let back = followed
        .monitor
        .reads_back(now, &followed.workloads)
        .context("a workload was not kept")?;
    let steps = |ms: i64| usize::try_from(ms / 1000 / i64::from(HISTORY_STEP_S));
    let skipped = steps(now.millis_since(month.start) - back.as_millis())?;
    for (_, service) in &mut followed.services {
        service.nth(skipped);
    }
    followed.take(steps(back.as_millis())?, Moment::Past);
    println!(
        "{:.1} s for a start from the disk, with {back} read back",
        followed.spent.as_secs_f64()
    );
    Ok(())
}

/// Workloads, and who follows them.
struct Followed {
    services: Vec<(Pods, Service)>,
    workloads: BTreeMap<ObjectKey, Workload>,
    monitor: Monitor,
    /// Without the time to make up what is measured.
    spent: Duration,
}

impl Followed {
    fn new(month: &Month) -> Self {
        let services = month.services().map(|it| (Pods::of(&it), it));
        let services: Vec<(Pods, Service)> = services.collect();
        let keys = services.iter().map(|(pods, _)| pods.key.clone());
        Self {
            workloads: keys.map(|key| (key, always_one_pod())).collect(),
            services,
            monitor: Monitor::default(),
            spent: Duration::ZERO,
        }
    }

    fn take(&mut self, steps: usize, moment: Moment) {
        let mut series: Vec<Series> = Vec::new();
        for (pods, service) in &mut self.services {
            let mut own: Vec<Series> = Vec::new();
            for row in service.take(steps) {
                for one in pods.series(&row) {
                    match own.iter_mut().find(|it| it.metric == one.metric) {
                        Some(known) => known.values.extend(one.values),
                        None => own.push(one),
                    }
                }
            }
            series.extend(own);
        }
        #[expect(clippy::disallowed_methods, reason = "time is what is measured here")]
        let began = Instant::now();
        self.monitor
            .take(&series, moment, PATIENCE, &self.workloads);
        self.spent += began.elapsed();
    }
}

fn resident_mib() -> Result<f64> {
    let text = std::fs::read_to_string("/proc/self/statm").context("read /proc/self/statm")?;
    let pages = text.split_whitespace().nth(1);
    let pages: f64 = pages.context("no resident pages")?.parse()?;
    Ok(pages * PAGE_BYTES / MIB)
}
