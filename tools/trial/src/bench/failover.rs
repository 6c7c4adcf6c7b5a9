//! How long a write takes, and how long no write is answered after the leader is killed.
//!
//! ```text
//! writers at each of the two others: put, put, put, (SIGKILL of the leader) ... put answered
//!                                                     |<--------- measured -------->|
//! ```
//!
//! Each time three new members of one kind, in turn. Writers ask one member each and wait for an answer only for a
//! moment, so that what is measured is the members' time and not that of a client which has to find another one; how long
//! our own client takes, which asks whomever it believes to lead, is measured beside it.
//!
//! In each round, etcd's leader moves to the site where regraft's leader was. All clients are at that site.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use comfy_table::{CellAlignment, Table, presets};
use regraft_client::{Client, Settings};
use regraft_testbed::{Signal, TestDir, end_cleanly_on_signals};
use serde::Serialize;
use tokio::task::JoinSet;

use super::value::Values;
use super::{Output, percentile_ms};
use crate::clock;
use crate::network::Network;
use crate::trio::{self, Certificates, Kind, Placement, Trio};

/// Between two writes: the members are not to be busy with them.
const BETWEEN: Duration = Duration::from_millis(2);
/// The size of the values of the sequential writes.
const VALUE_BYTES: usize = 256;
/// How long members write before their leader is killed.
const BEFORE: Duration = Duration::from_millis(1_500);
/// When measuring is given up.
const BOUND: Duration = Duration::from_secs(30);
/// Time to live of the session of our own client.
const TTL: Duration = Duration::from_secs(30);

/// How often.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Leaders of each kind that are killed; medians are told
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Sequential writes to the leader of each kind, before the first kill
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    writes: u32,
    /// The links between the members, and the timeouts of both kinds
    #[arg(long, value_enum, default_value_t = Network::Local)]
    network: Network,
    /// How figures are printed
    #[arg(short, long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

/// How the writers at one member probe for a new leader.
#[derive(Clone, Copy)]
struct Pace {
    /// They take turns, so a write starts every `interval / writers`.
    writers: u32,
    /// The shortest time between the starts of two writes of one writer.
    interval: Duration,
    /// How long a writer waits for an answer: longer than a write takes, and shorter than an election.
    timeout: Duration,
}

/// The times of one kind.
#[derive(Default)]
struct Times {
    writes: Vec<Duration>,
    failovers: Vec<Duration>,
    /// Through regraft's own client.
    client_failovers: Vec<Duration>,
}

/// One measurement of one kind.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    measurement: &'static str,
    kind: &'static str,
    count: usize,
    median_ms: f64,
    min_ms: f64,
    max_ms: f64,
    /// The median, divided by etcd's.
    ratio: f64,
}

impl Pace {
    fn new(network: Network) -> Self {
        match network {
            Network::Local => Self {
                writers: 1,
                interval: BETWEEN,
                timeout: Duration::from_millis(100),
            },
            // A write takes up to three long round trips, so one writer would notice the new leader up to a second late.
            Network::Regions => Self {
                writers: 20,
                interval: Duration::from_secs(1),
                timeout: Duration::from_secs(1),
            },
        }
    }
}

impl Row {
    /// Both lists are sorted.
    fn new(
        measurement: &'static str,
        kind: &'static str,
        times: &[Duration],
        etcd_times: &[Duration],
    ) -> Self {
        let median_ms = percentile_ms(times, 50);
        Self {
            measurement,
            kind,
            count: times.len(),
            median_ms,
            min_ms: percentile_ms(times, 0),
            max_ms: percentile_ms(times, 100),
            ratio: median_ms / percentile_ms(etcd_times, 50),
        }
    }
}

/// Kills leaders and prints.
pub(crate) async fn failover(options: &Options) -> Result<()> {
    let placement = Placement::enter(options.network)?;
    let mut dir = TestDir::new("failover")?;
    end_cleanly_on_signals(dir.path().to_path_buf())?;
    let measured = measure(options, &placement, &dir).await;
    match placement.check().and(measured) {
        Ok(rows) => print(&rows, options.output),
        Err(error) => {
            dir.keep();
            Err(error.context(format!("logs are kept in {}", dir.path().display())))
        }
    }
}

async fn measure(options: &Options, placement: &Placement, dir: &TestDir) -> Result<Vec<Row>> {
    let certificates = Certificates::create(&dir.folder("certificates")?)?;
    let (mut regraft, mut etcd) = (Times::default(), Times::default());
    for round in 0..options.rounds {
        let mut leader = 0;
        for (kind, times) in [(Kind::Regraft, &mut regraft), (Kind::Etcd, &mut etcd)] {
            let folder = dir.folder(&format!("{kind}-{round}"))?;
            let mut trio = Trio::start(kind, placement, &folder, &certificates).await?;
            if kind == Kind::Regraft {
                leader = trio.leader;
                placement.place_clients(trio.leader_id());
            } else {
                trio.move_etcd_leader(leader).await?;
            }
            if round == 0 {
                times.writes = write_sequentially(&trio, options.writes).await?;
            }
            let (failover, of_client) = kill_leader(trio, Pace::new(options.network)).await?;
            times.failovers.push(failover);
            times.client_failovers.extend(of_client);
        }
    }
    for times in [&mut regraft, &mut etcd] {
        times.writes.sort_unstable();
        times.failovers.sort_unstable();
        times.client_failovers.sort_unstable();
    }
    Ok(vec![
        Row::new("write", "etcd", &etcd.writes, &etcd.writes),
        Row::new("write", "regraft", &regraft.writes, &etcd.writes),
        Row::new("failover", "etcd", &etcd.failovers, &etcd.failovers),
        Row::new("failover", "regraft", &regraft.failovers, &etcd.failovers),
        Row::new(
            "failover",
            "regraft, its client",
            &regraft.client_failovers,
            &etcd.failovers,
        ),
    ])
}

/// Returns the latency of each write.
async fn write_sequentially(trio: &Trio, count: u32) -> Result<Vec<Duration>> {
    let mut client = trio.client(trio.connect().await?).await?;
    let mut values = Values::new(1, VALUE_BYTES);
    let mut latencies = Vec::new();
    for number in 0..count {
        let (key, value) = (format!("sequential-{number}"), values.next());
        let began = clock::now();
        client.put(key.as_bytes(), &value).await?;
        latencies.push(began.elapsed());
    }
    Ok(latencies)
}

/// Gives how long no write was answered, and how long our own client waited, where there is one.
async fn kill_leader(trio: Trio, pace: Pace) -> Result<(Duration, Option<Duration>)> {
    let trio = Arc::new(trio);
    let (killed, mut kill) = (tokio::sync::watch::channel(None), JoinSet::new());
    for at in (0..trio.members.len()).filter(|at| *at != trio.leader) {
        let clients = trio.clients_of(at, pace.writers as usize).await?;
        for (number, client) in (0..).zip(clients) {
            let killed = killed.1.clone();
            kill.spawn(async move {
                clock::rest(pace.interval * number / pace.writers).await;
                let key = format!("{at}-{number}");
                let answered = write_until_answered(client, &key, pace, &killed).await;
                answered.map(Who::Plain)
            });
        }
    }
    if trio.kind == Kind::Regraft {
        let (trio, killed) = (Arc::clone(&trio), killed.1.clone());
        kill.spawn(async move { ask_until_answered(&trio, &killed).await.map(Who::Client) });
    }
    clock::rest(BEFORE).await;
    let still_leads = trio.find_leader().await? == trio.leader;
    ensure!(
        still_leads,
        "{} changed its leader before the kill",
        trio.kind
    );
    let leader = trio.members.get(trio.leader).context("nobody leads")?;
    leader.process.signal(Signal::Kill);
    let at = clock::now();
    killed.0.send_replace(Some(at));
    let (mut plain, mut of_client): (Option<Duration>, _) = (None, None);
    while let Some(answered) = kill.join_next().await {
        match answered?? {
            Who::Plain(when) => {
                let took = when.saturating_duration_since(at);
                plain = Some(plain.map_or(took, |other| other.min(took)));
            }
            Who::Client(when) => of_client = Some(when.saturating_duration_since(at)),
        }
    }
    Ok((plain.context("nobody wrote")?, of_client))
}

/// Whose write was answered, and when.
enum Who {
    Plain(Instant),
    Client(Instant),
}

type Killed = tokio::sync::watch::Receiver<Option<Instant>>;

/// Writes at one member; gives when the first write was answered that began after the leader was killed.
async fn write_until_answered(
    mut client: trio::Client,
    key: &str,
    pace: Pace,
    killed: &Killed,
) -> Result<Instant> {
    loop {
        let began = clock::now();
        let was_killed = *killed.borrow();
        if was_killed.is_some_and(|killed| began.saturating_duration_since(killed) > BOUND) {
            bail!("no write was answered within {} s", BOUND.as_secs())
        }
        let put = tokio::time::timeout(pace.timeout, client.put(key.as_bytes(), b"v")).await;
        if matches!(put, Ok(Ok(()))) && was_killed.is_some() {
            return Ok(clock::now());
        }
        clock::rest(pace.interval.saturating_sub(began.elapsed())).await;
    }
}

/// No answer of a killed leader takes longer.
const LAST_ANSWER: Duration = Duration::from_millis(400);

/// Writes by our own client; gives when the first write was answered after the leader was killed.
async fn ask_until_answered(trio: &Trio, killed: &Killed) -> Result<Instant> {
    let tls = Arc::clone(trio.tls.first().context("no certificate")?);
    let connect = move |_: u64, address: String| {
        let tls = Arc::clone(&tls);
        async move { Ok(trio::connect(&tls, address.parse()?).await?) }
    };
    let addresses = (1..).zip(
        trio.members
            .iter()
            .map(|member| member.address().to_string()),
    );
    let client = Client::new(addresses.collect(), connect, Settings::default());
    let session = client.open_session(TTL).await?;
    loop {
        let was_killed = killed.borrow().is_some();
        session.within(BOUND).put("client", "v").await?;
        // The client is at the leader's site, so that member's last answers arrive at once.
        let has_waited = killed.borrow().is_some_and(|at| at.elapsed() > LAST_ANSWER);
        if was_killed || has_waited {
            return Ok(clock::now());
        }
        clock::rest(BETWEEN).await;
    }
}

fn print(rows: &[Row], output: Output) -> Result<()> {
    if output == Output::Json {
        println!("{}", serde_json::to_string_pretty(rows)?);
        return Ok(());
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header([
        "MEASUREMENT",
        "KIND",
        "COUNT",
        "MEDIAN MS",
        "LEAST",
        "MOST",
        "RATIO TO ETCD",
    ]);
    for row in rows {
        table.add_row([
            row.measurement.to_owned(),
            row.kind.to_owned(),
            row.count.to_string(),
            format!("{:.1}", row.median_ms),
            format!("{:.1}", row.min_ms),
            format!("{:.1}", row.max_ms),
            format!("{:.2}", row.ratio),
        ]);
    }
    for column in table.column_iter_mut().skip(2) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    println!("{table}");
    Ok(())
}
