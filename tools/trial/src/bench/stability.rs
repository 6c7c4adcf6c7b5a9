//! Whether three members keep their leader and answer every write, while nothing but their links is poor.
//!
//! Each member has writers at its own site. A writer never turns to another member, and every error counts as a failed write.
//! The members log each term that has a leader, so the count includes a leader that is elected again.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use comfy_table::{CellAlignment, Table, presets};
use futures::future::{join_all, try_join_all};
use regraft_testbed::{TestDir, end_cleanly_on_signals};
use serde::Serialize;

use super::value::Values;
use super::{Output, percentile_ms};
use crate::clock;
use crate::member::LEADER_MARK;
use crate::network::Network;
use crate::trio::{Certificates, Client, Kind, Placement, Trio};

const WRITERS_PER_MEMBER: usize = 4;
const VALUE_BYTES: usize = 256;
/// The pause between two writes of a writer, so that the CPU is not the limit.
const PAUSE: Duration = Duration::from_millis(20);
/// A write fails after this, the default deadline of regraft's client.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// How long, and on which links.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Minutes under writes
    #[arg(long, default_value_t = 2.0, value_parser = crate::torture::minutes)]
    minutes: f64,
    /// The links between the members, and the members' timeouts
    #[arg(long, value_enum, default_value_t = Network::Local)]
    network: Network,
    /// How figures are printed
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    first_leader: u64,
    leader_changes: usize,
    failed_writes: usize,
    members: Vec<Row>,
}

/// The writes at one member.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    member: usize,
    written: usize,
    failed: usize,
    p50_ms: f64,
    p99_ms: f64,
    max_ms: f64,
}

/// Writes and prints the report. Fails if the leader changed or a write failed.
pub(crate) async fn stability(options: &Options) -> Result<()> {
    let placement = Placement::enter(options.network)?;
    let mut dir = TestDir::new("stability")?;
    end_cleanly_on_signals(dir.path().to_path_buf())?;
    let measured = measure(options, &placement, &dir).await;
    let judged = measured.and_then(|report| {
        report.print(options.output)?;
        ensure!(report.leader_changes == 0, "the leader changed");
        ensure!(report.failed_writes == 0, "writes failed");
        Ok(())
    });
    judged.map_err(|error| {
        dir.keep();
        error.context(format!("logs are kept in {}", dir.path().display()))
    })
}

async fn measure(options: &Options, placement: &Placement, dir: &TestDir) -> Result<Report> {
    let certificates = Certificates::create(&dir.folder("certificates")?)?;
    let mut trio = Trio::start(Kind::Regraft, placement, dir.path(), &certificates).await?;
    let terms_before = terms_with_leader(&trio)?;
    let end = clock::now() + Duration::from_secs_f64(60.0 * options.minutes);
    let rows = (0..trio.members.len()).map(|at| write_at(&trio, at, end));
    let members = try_join_all(rows).await?;
    placement.check()?;
    for member in &mut trio.members {
        member.process.check()?;
    }
    let first_term = terms_before.last().context("no member logged a leader")?;
    Ok(Report {
        first_leader: trio.leader_id(),
        leader_changes: terms_with_leader(&trio)?.range(first_term + 1..).count(),
        failed_writes: members.iter().map(|row| row.failed).sum(),
        members,
    })
}

/// The terms in which any member has known a leader.
fn terms_with_leader(trio: &Trio) -> Result<BTreeSet<u64>> {
    let mut terms = BTreeSet::new();
    for member in &trio.members {
        for line in std::fs::read_to_string(member.process.log())?.lines() {
            if let Some((_, term)) = line.split_once(LEADER_MARK) {
                terms.insert(term.parse().with_context(|| format!("read {line:?}"))?);
            }
        }
    }
    Ok(terms)
}

async fn write_at(trio: &Trio, at: usize, end: Instant) -> Result<Row> {
    let member = at + 1;
    let clients = trio.clients_of(at, WRITERS_PER_MEMBER).await?;
    let writers = (0..)
        .zip(clients)
        .map(|(number, client)| write_until(client, member, number, end));
    let outcomes: Vec<Option<Duration>> = join_all(writers).await.concat();
    let mut latencies: Vec<Duration> = outcomes.iter().flatten().copied().collect();
    latencies.sort_unstable();
    Ok(Row {
        member,
        written: latencies.len(),
        failed: outcomes.len() - latencies.len(),
        p50_ms: percentile_ms(&latencies, 50),
        p99_ms: percentile_ms(&latencies, 99),
        max_ms: percentile_ms(&latencies, 100),
    })
}

/// Returns the latency of each write, or `None` for one that failed.
async fn write_until(
    mut client: Client,
    member: usize,
    number: u64,
    end: Instant,
) -> Vec<Option<Duration>> {
    let key = format!("{member}-{number}");
    let value = Values::new(number, VALUE_BYTES).next();
    let mut outcomes = Vec::new();
    while clock::now() < end {
        let began = clock::now();
        let put = tokio::time::timeout(WRITE_TIMEOUT, client.put(key.as_bytes(), &value)).await;
        match put.context("no answer").and_then(|answer| answer) {
            Ok(()) => outcomes.push(Some(began.elapsed())),
            Err(error) => {
                eprintln!("a write at member {member} failed: {error:#}");
                outcomes.push(None);
            }
        }
        clock::rest(PAUSE).await;
    }
    outcomes
}

impl Report {
    fn print(&self, output: Output) -> Result<()> {
        if output == Output::Json {
            println!("{}", serde_json::to_string_pretty(self)?);
            return Ok(());
        }
        let mut table = Table::new();
        table
            .load_style(presets::NOTHING)
            .set_header(["MEMBER", "WRITTEN", "FAILED", "P50 MS", "P99 MS", "MAX MS"]);
        for row in &self.members {
            let counts = [row.member, row.written, row.failed].map(|count| count.to_string());
            let times = [row.p50_ms, row.p99_ms, row.max_ms].map(|ms| format!("{ms:.1}"));
            table.add_row([counts, times].concat());
        }
        for column in table.column_iter_mut() {
            column.set_cell_alignment(CellAlignment::Right);
        }
        println!("{table}");
        println!("First leader: member {}", self.first_leader);
        println!("Changes of leader: {}", self.leader_changes);
        println!("Failed writes: {}", self.failed_writes);
        Ok(())
    }
}
