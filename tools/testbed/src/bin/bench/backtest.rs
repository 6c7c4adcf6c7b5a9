//! The time, the memory and the queries of one backtest.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::past_releases::{PastReleases, Shape};
use regraft_testbed::{Binary, Program, Prometheus, Stopwatch};
use serde_json::Value;

use crate::figures::peak_mib;

const BOUND: Duration = Duration::from_secs(1800);

pub(crate) fn backtest(dir: &Path, shape: Shape) -> Result<()> {
    println!("writing {} days of {} services", shape.days, shape.services);
    let mut past = PastReleases::start(dir, shape, 1)?;
    let mut command = Program::new(Binary::Regraft.path()?).args([
        "backtest",
        "-o",
        "json",
        &format!("--since={}d", shape.days),
    ]);
    for (name, value) in past.regraft.environment() {
        command = command.env(name, value);
    }
    let mut usage = || past.regraft.member(1)?.usage().context("the member ended");
    let (before, asked, watch) = (usage()?, queries(&past.prometheus)?, Stopwatch::start());
    let answer: Value = serde_json::from_str(&command.within(BOUND).run()?)?;
    let (seconds, after, asked) = (
        watch.seconds(),
        usage()?,
        queries(&past.prometheus)? - asked,
    );
    let result = &answer["clusters"][0];
    println!(
        "{} releases in {seconds:.0} s, with {:.0} processor seconds of the member",
        result["releases"],
        after.cpu_s - before.cpu_s
    );
    println!(
        "peak memory of the member: {:.0} MiB, and {:.0} before",
        peak_mib(&after),
        peak_mib(&before)
    );
    println!("{asked} queries, {:.1} a second", asked / seconds);
    let findings = result["findings"].as_array().into_iter().flatten();
    let reverted = findings.filter(|release| release["regraft"]["action"] == "revert");
    let reverted =
        Vec::from_iter(reverted.filter_map(|release| release["commit"]["subject"].as_str()));
    ensure!(
        reverted == past.bad,
        "the bad releases are {:?}, but regraft found {reverted:?}",
        past.bad
    );
    println!(
        "it would have reverted exactly the {} bad releases",
        reverted.len()
    );
    Ok(())
}

fn queries(prometheus: &Prometheus) -> Result<f64> {
    let own = prometheus.get("/metrics", &[])?;
    let counters = own.lines().filter(|line| {
        line.starts_with("prometheus_http_requests_total") && line.contains("/api/v1/")
    });
    Ok(counters
        .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
        .sum())
}
