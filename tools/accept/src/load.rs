//! Writers that put records while something happens to the members, and the verdict on their acknowledged writes.
//!
//! - Expected flow: [`Load::start`], [`Load::phase`] before each step, [`Load::finish`].
//! - Guarantees: every write has its own key and value. The verdict compares each acknowledged write with a linearizable read.
//! - Assumptions: the writers use the default settings of the client library, so they see the pauses that a user's program
//!   sees. Each new connection resolves its address again, so an address may be a name whose IP changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use hyper_util::rt::TokioIo;
use regraft_client::{Client, ConnectError, Consistency, Range, Record, Session, Settings};
use regraft_identity::{Identity, Tls};
use regraft_testbed::{Stopwatch, unix_time_s};
use serde::Serialize;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use tonic::transport::{Endpoint, Uri};

pub use regraft_identity::TlsPaths;

/// Enough that a write is under way most of the time.
const WRITERS: u32 = 4;
/// Each writer begins at most one write in this time: 80 a second in all, which leaves two cores to the members.
const WRITE_INTERVAL: Duration = Duration::from_millis(50);
/// Writes of one writer: more than an hour of load, and a few tens of MiB in the members' state.
const WRITES_MAX: u32 = 100_000;
/// A session outlives every restart that a driver causes.
const SESSION_TTL: Duration = Duration::from_secs(60);
/// How long opening a session, and reading a page at the end, may take: members may have just started.
const PATIENCE: Duration = Duration::from_secs(30);

/// The members that take the load.
#[derive(Clone, Debug)]
pub struct Store {
    /// `cluster:` in their configuration.
    pub cluster: String,
    /// `HOST:PORT` of each `listen.store`, by the id in the member's certificate.
    pub addresses: BTreeMap<u64, String>,
    /// The authority, and the certificate of a client with the role operator or admin.
    pub tls: TlsPaths,
}

/// Running writers; dropping it ends them.
pub struct Load {
    client: Client,
    /// All keys of this load begin with it.
    prefix: String,
    watch: Stopwatch,
    /// Name and start of each phase.
    phases: Vec<(String, Duration)>,
    stop: CancellationToken,
    writers: Vec<JoinHandle<Result<Vec<Write>>>>,
    writes: Vec<Write>,
    stopped_at: Option<Duration>,
    runtime: Runtime,
}

/// What became of the writes.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The phases, in their order.
    pub phases: Vec<Phase>,
}

/// What became of the writes that ended during one phase.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Phase {
    /// Its name.
    pub name: String,
    /// How long it lasted.
    pub duration_s: f64,
    /// Writes that the members acknowledged.
    pub acknowledged: usize,
    /// Acknowledged writes whose record is gone.
    pub missing: usize,
    /// Acknowledged writes whose record has another value or revision.
    pub wrong: usize,
    /// Writes that ended with an error. They may have been done or not.
    pub failed: usize,
    /// The error of the last of them.
    pub last_error: Option<String>,
    /// The longest time in which no writer got an acknowledgement. A pause counts whole in each phase that it touches.
    pub longest_pause_s: f64,
}

#[derive(Clone, Debug)]
struct Write {
    key: String,
    ended_at: Duration,
    /// The acknowledged revision, or the error.
    outcome: Result<u64, String>,
}

struct Writer {
    number: u32,
    client: Client,
    session: Session,
    prefix: String,
    watch: Stopwatch,
    stop: CancellationToken,
}

impl Load {
    /// Opens the sessions, then starts the writers and the first phase.
    ///
    /// # Errors
    /// When the certificate files are unusable, or the members open no session in time.
    pub fn start(store: &Store, first_phase: &str) -> Result<Self> {
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build();
        let runtime = runtime.context("start the runtime of the load")?;
        let client = client(store)?;
        let open = || runtime.block_on(client.within(PATIENCE).open_session(SESSION_TTL));
        let sessions: Result<Vec<Session>, _> = (0..WRITERS).map(|_| open()).collect();
        let sessions = sessions.context("open the sessions of the load")?;
        // The id of a session is unique within one state, and the time tells states apart.
        let run = sessions.first().map_or(0, Session::id);
        let prefix = format!("accept/{}-{run}/", unix_time_s());
        let (watch, stop) = (Stopwatch::start(), CancellationToken::new());
        let writers = (0..).zip(sessions).map(|(number, session)| {
            let writer = Writer {
                number,
                client: client.clone(),
                session: session.within(Settings::default().deadline),
                prefix: prefix.clone(),
                watch,
                stop: stop.clone(),
            };
            runtime.spawn(writer.run())
        });
        Ok(Self {
            writers: writers.collect(),
            client,
            prefix,
            watch,
            phases: vec![(first_phase.to_owned(), Duration::ZERO)],
            stop,
            writes: Vec::new(),
            stopped_at: None,
            runtime,
        })
    }

    /// Ends the current phase and begins the next.
    pub fn phase(&mut self, name: &str) {
        self.phases.push((name.to_owned(), self.watch.elapsed()));
    }

    /// Stops the writers and reads all records back. Another call reads them again, for instance after a restore.
    ///
    /// # Errors
    /// When the members do not answer the reads, or the load ran for more than an hour.
    pub fn finish(&mut self) -> Result<Verdict> {
        self.stop.cancel();
        for writer in self.writers.drain(..) {
            let writes = self.runtime.block_on(writer).context("wait for a writer")?;
            self.writes.extend(writes?);
        }
        let end = *self.stopped_at.get_or_insert(self.watch.elapsed());
        let found = self.runtime.block_on(read_back(&self.client, &self.prefix));
        Ok(judge(&self.phases, end, &self.writes, &found?))
    }
}

impl Verdict {
    /// Writes that the members acknowledged.
    #[must_use]
    pub fn acknowledged(&self) -> usize {
        self.phases.iter().map(|phase| phase.acknowledged).sum()
    }

    /// Acknowledged writes that are missing or wrong.
    #[must_use]
    pub fn lost(&self) -> usize {
        self.phases.iter().map(Phase::lost).sum()
    }

    /// The first phase with this name.
    #[must_use]
    pub fn phase(&self, name: &str) -> Option<&Phase> {
        self.phases.iter().find(|phase| phase.name == name)
    }
}

impl Phase {
    /// Acknowledged writes that are missing or wrong.
    #[must_use]
    pub fn lost(&self) -> usize {
        self.missing + self.wrong
    }
}

impl Writer {
    /// Writes until it is stopped. A write that is under way then still ends.
    async fn run(mut self) -> Result<Vec<Write>> {
        // The writers take turns, so that the pause between two acknowledgements is short while all is well.
        let first = Instant::now() + WRITE_INTERVAL * self.number / WRITERS;
        let mut turns = tokio::time::interval_at(first, WRITE_INTERVAL);
        turns.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut writes = Vec::new();
        let mut count = 0;
        while self.stop.run_until_cancelled(turns.tick()).await.is_some() {
            count += 1;
            ensure!(
                count <= WRITES_MAX,
                "a writer reached its bound of {WRITES_MAX} writes: finish the load earlier"
            );
            let key = format!("{}{}/{count:06}", self.prefix, self.number);
            let outcome = self.put(&key).await.map_err(|error| error.to_string());
            writes.push(Write {
                key,
                ended_at: self.watch.elapsed(),
                outcome,
            });
        }
        Ok(writes)
    }

    async fn put(&mut self, key: &str) -> Result<u64, regraft_client::Error> {
        if self.session.loss().is_some() {
            self.session = self.client.open_session(SESSION_TTL).await?;
        }
        Ok(self.session.put(key, value_of(key)).await?.revision)
    }
}

fn client(store: &Store) -> Result<Client> {
    let tls = Tls::load(store.tls.clone()).context("read the certificate of the load")?;
    let (tls, cluster) = (Arc::new(tls), store.cluster.clone());
    let connect = move |node_id: u64, address: String| {
        let tls = Arc::clone(&tls);
        let member = Identity::Member {
            node_id,
            cluster_id: cluster.clone(),
        };
        let connector = tower::service_fn(move |_: Uri| {
            let (tls, address, member) = (Arc::clone(&tls), address.clone(), member.clone());
            async move { tls.connect(&address, &member).await.map(TokioIo::new) }
        });
        async move {
            // The URI only names the authority of the requests; the connector decides where they go.
            let endpoint = Endpoint::from_static("http://member");
            let endpoint = endpoint.connect_timeout(Settings::default().connect_timeout);
            Ok::<_, ConnectError>(endpoint.connect_with_connector(connector).await?)
        }
    };
    let addresses = store.addresses.clone();
    Ok(Client::new(addresses, connect, Settings::default()))
}

fn value_of(key: &str) -> String {
    format!("the value of {key}")
}

async fn read_back(client: &Client, prefix: &str) -> Result<BTreeMap<Vec<u8>, Record>> {
    let client = client.within(PATIENCE);
    let mut range = Range {
        prefix: prefix.into(),
        ..Range::default()
    };
    let mut found = BTreeMap::new();
    loop {
        let page = client.list(&range, Consistency::Linearizable).await;
        let page = page.context("read the records of the load back")?.value;
        found.extend(page.records.into_iter().map(|it| (it.key.clone(), it)));
        range.after = page.next;
        if range.after.is_none() {
            return Ok(found);
        }
    }
}

fn judge(
    phases: &[(String, Duration)],
    end: Duration,
    writes: &[Write],
    found: &BTreeMap<Vec<u8>, Record>,
) -> Verdict {
    let mut writes: Vec<&Write> = writes.iter().collect();
    writes.sort_by_key(|write| write.ended_at);
    let acknowledged = writes.iter().filter(|write| write.outcome.is_ok());
    let mut moments = vec![Duration::ZERO];
    moments.extend(acknowledged.map(|write| write.ended_at).chain([end]));
    let ends = phases.iter().skip(1).map(|(_, start)| *start).chain([end]);
    let phases = phases.iter().zip(ends).map(|((name, start), end)| {
        let pauses = moments.windows(2);
        let pauses = pauses.filter(|pause| pause[0] < end && pause[1] > *start);
        let longest = pauses.map(|pause| pause[1].saturating_sub(pause[0])).max();
        let mut phase = Phase {
            name: name.clone(),
            duration_s: end.saturating_sub(*start).as_secs_f64(),
            longest_pause_s: longest.unwrap_or_default().as_secs_f64(),
            ..Phase::default()
        };
        let span = *start..end;
        for write in writes.iter().filter(|write| span.contains(&write.ended_at)) {
            count(&mut phase, write, found.get(write.key.as_bytes()));
        }
        phase
    });
    Verdict {
        phases: phases.collect(),
    }
}

fn count(phase: &mut Phase, write: &Write, found: Option<&Record>) {
    match (&write.outcome, found) {
        (Err(error), _) => {
            phase.failed += 1;
            phase.last_error = Some(error.clone());
        }
        (Ok(_), None) => {
            phase.acknowledged += 1;
            phase.missing += 1;
        }
        (Ok(revision), Some(record)) => {
            let is_right =
                record.revision == *revision && record.value == value_of(&write.key).as_bytes();
            phase.acknowledged += 1;
            phase.wrong += usize::from(!is_right);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_testbed::{Binary, Member, MemberOptions, Port, TestDir, wait};
    use serde_json::json;
    use std::process::Command;

    #[test]
    fn a_pause_counts_in_each_phase_that_it_touches_and_an_error_does_not_end_it() {
        let at = Duration::from_secs;
        let phases = [("a", 0), ("b", 10), ("c", 20), ("d", 30)];
        let phases = phases.map(|(name, start)| (name.to_owned(), at(start)));
        let write = |ended_s, outcome| Write {
            key: String::new(),
            ended_at: at(ended_s),
            outcome,
        };
        let mut writes = [29, 2, 7, 15, 20, 23, 25, 30]
            .map(|s| write(s, Ok(1)))
            .to_vec();
        writes.push(write(12, Err("no leader".to_owned())));
        let verdict = judge(&phases, at(40), &writes, &BTreeMap::new());
        let told = verdict.phases.iter();
        let told: Vec<_> = told
            .map(|it| (it.acknowledged, it.failed, it.longest_pause_s))
            .collect();
        assert_eq!(told, [(2, 0, 8.0), (1, 1, 8.0), (4, 0, 4.0), (1, 0, 10.0)]);
    }

    #[test]
    fn the_verdict_finds_a_deleted_and_a_changed_record_of_a_real_member() {
        let dir = TestDir::new("load").unwrap();
        let ports = [(); 3].map(|()| Port::reserve().unwrap());
        let (_member, store) = member(&dir, &ports);
        let mut load = Load::start(&store, "all").unwrap();
        let keys = wait::until("two records exist", PATIENCE, || {
            let found = load.runtime.block_on(read_back(&load.client, &load.prefix));
            let keys: Vec<_> = found.unwrap().into_keys().collect();
            (keys.len() >= 2).then_some(keys).ok_or_else(String::new)
        })
        .unwrap();
        let whole = load.finish().unwrap();
        assert!(whole.acknowledged() >= 2 && whole.lost() == 0, "{whole:?}");

        load.runtime.block_on(async {
            let session = load.client.open_session(SESSION_TTL).await.unwrap();
            session.delete(keys[0].clone()).await.unwrap();
            session.put(keys[1].clone(), "another").await.unwrap();
        });
        let damaged = load.finish().unwrap();
        assert_eq!((damaged.phases[0].missing, damaged.phases[0].wrong), (1, 1));
    }

    fn member(dir: &TestDir, ports: &[Port; 3]) -> (Member, Store) {
        let certificates: [&[&str]; 3] = [
            &["init", "--cluster", "load"],
            &["member", "1"],
            &["client", "writer"],
        ];
        for what in certificates {
            let mut certs = Command::new(Binary::Regraft.path().unwrap());
            let certs = certs.arg("certs").args(what).arg("--dir").arg(dir.path());
            let made = certs.output().unwrap();
            assert!(made.status.success(), "{made:?}");
        }
        let [raft, store, http] = ports.each_ref().map(Port::number);
        let config = json!({
            "member": {"id": 1}, "cluster": "load", "dataDir": "data",
            "listen": {"raft": format!("127.0.0.1:{raft}"), "store": format!("127.0.0.1:{store}"), "http": format!("127.0.0.1:{http}")},
            "tls": {"ca": "ca.pem", "cert": "member-1.pem", "key": "member-1-key.pem"},
        });
        let options = MemberOptions {
            name: "member".to_owned(),
            config: config.to_string(),
            environment: Vec::new(),
        };
        let store = Store {
            cluster: "load".to_owned(),
            addresses: BTreeMap::from([(1, format!("localhost:{store}"))]),
            tls: TlsPaths {
                ca: dir.path().join("ca.pem"),
                cert: dir.path().join("client-writer.pem"),
                key: dir.path().join("client-writer-key.pem"),
            },
        };
        (Member::start(dir.path(), &options).unwrap(), store)
    }
}
