//! Writes the inputs that a search begins with, made by the real encoders: `cargo run -p regraft-fuzz --example seeds -- FOLDER`.
//! Their names begin with `seed-`. Those of certificates differ each time, for their keys do.

mod files;
mod members;
mod received;

use anyhow::{Context as _, Result};
use prost::Message;
use regraft_fuzz::input::join;
use regraft_state::apply;
use regraft_state::command::{COMMAND_FORMAT, Envelope, Stamped};
use regraft_state::operation::{
    Acquire, Budget, CloseSession, Delete, ExpireSession, NoteMembers, OpenSession, Operation, Put,
    RaiseFormat, Release, Request, Wait,
};
use regraft_state::store::Memory;
use regraft_wire::store::v1 as store;
use std::path::PathBuf;

/// A log of commands of format 1.
const COMMANDS: &str = include_str!("../../../../crates/state/tests/machine/format-1.txt");
/// One of each command that is not in it; the letter before each is its client.
const MORE: &[&str] = &[
    r#"{"recordHead":{"repository":"fleet","branch":"main","revision":"aa","previous":null,"relation":"first"}}"#,
    r#"{"recordHead":{"repository":"fleet","branch":"main","revision":"bb","previous":"aa","relation":"descends"}}"#,
    r#"{"recordHead":{"repository":"fleet","branch":"main","revision":"cc","previous":"bb","relation":"rewritten"}}"#,
    r#"{"recordConfiguration":{"repository":"fleet","branch":"main","revision":"cc","fleet":{"clusters":{},"applications":{}}}}"#,
    r#"{"assign":{"after":0,"grants":[[{"application":"shop","cluster":"eu"},1]],"revoked":[]}}"#,
    r#"{"shareBaselines":{"target":{"application":"shop","cluster":"eu"},"member":1,"fence":5,"workload":"web","entries":{"cpu":{"version":7,"summary":"AQID"}}}}"#,
    r#"{"remoteAsked":{"application":"shop","fence":6}}"#,
    r#"{"confirmDelete":{"target":{"application":"shop","cluster":"eu"},"token":"t"}}"#,
    r#"{"retired":{"target":{"application":"shop","cluster":"eu"}}}"#,
    r#"{"resume":{"subject":{"repository":"fleet"}}}"#,
    r#"{"forgetCluster":{"cluster":"eu"}}"#,
    r#"{"forgetRepository":{"repository":"fleet"}}"#,
];
/// What may come after the log's first entries, which open incidents 4 and 5, plan, and lock.
const AFTER: &[&str] = &[
    r#"{"renew":{"incident":"shop-4","fence":4,"lease":"2m"}}"#,
    r#"{"approve":{"incident":"shop-4","diffHash":"diff"}}"#,
    r#"{"assignExecutor":{"incident":"cart-5","member":1}}"#,
    r#"{"advance":{"incident":"shop-4","fence":4,"transition":{"commit":{"revision":"c0","lock":8,"deadline":600000}}}}"#,
    r#"{"recordVeto":{"incident":"shop-4","fingerprint":"f","revision":"c1"}}"#,
    r#"{"advance":{"incident":"shop-4","fence":4,"transition":{"end":{"outcome":"verified","message":"m","closed":["bad"],"guards":[],"rejected":[]}}}}"#,
    r#"{"advance":{"incident":"cart-5","fence":5,"transition":{"replan":{"message":"m"}}}}"#,
    r#"{"advance":{"incident":"cart-5","fence":5,"transition":{"wait":{"reason":"r","message":"m","plan":null,"guards":[],"rejected":[]}}}}"#,
    r#"{"veto":{"incident":"cart-5","fingerprint":null,"reason":"no"}}"#,
];

struct Seeds {
    folder: PathBuf,
}

fn main() -> Result<()> {
    let folder = std::env::args()
        .nth(1)
        .context("name the folder of the corpus")?;
    let seeds = Seeds {
        folder: folder.into(),
    };
    seeds.commands()?;
    seeds.requests()?;
    seeds.stored()?;
    seeds.snapshots()?;
    seeds.wire()?;
    seeds.wal()?;
    seeds.certificates()?;
    seeds.received()
}

impl Seeds {
    fn write(&self, target: &str, name: &str, input: &[u8]) -> Result<()> {
        let folder = self.folder.join(target);
        std::fs::create_dir_all(&folder)?;
        let path = folder.join(format!("seed-{name}"));
        std::fs::write(&path, input).with_context(|| format!("write {}", path.display()))
    }

    fn commands(&self) -> Result<()> {
        let log = log();
        for count in [1, 4, 12, 24] {
            let parts = &log[..count.min(log.len())];
            self.write("commands", &format!("log-{count}"), &join(parts))?;
        }
        self.write("commands", "log-end", &join(&log[log.len() - 12..]))?;
        for (number, after) in AFTER.iter().enumerate() {
            let mut parts = log[..12].to_vec();
            parts.push(command(number, after));
            self.write("commands", &format!("after-{number}"), &join(&parts))?;
        }
        let parts: Vec<Vec<u8>> = AFTER
            .iter()
            .enumerate()
            .map(|(n, it)| command(n, it))
            .collect();
        self.write(
            "commands",
            "after",
            &join(&[log[..12].to_vec(), parts].concat()),
        )?;
        for (number, text) in MORE.iter().enumerate() {
            let name = format!("command-{number}");
            self.write("commands", &name, &command(number, text))?;
        }
        let parts: Vec<Vec<u8>> = MORE
            .iter()
            .enumerate()
            .map(|(n, it)| command(n, it))
            .collect();
        self.write("commands", "commands", &join(&parts))?;
        let operations: Vec<Vec<u8>> = operations()
            .iter()
            .map(|it| [b"O\x01\x01", it.encode_to_vec().as_slice()].concat())
            .collect();
        self.write("commands", "operations", &join(&operations))?;
        let both = [operations[..1].to_vec(), log[..8].to_vec()].concat();
        self.write("commands", "formats", &join(&both))?;
        let envelope = Envelope::of_operation("user/a", operations_of_nobody());
        let envelope = [b"E\x01", envelope.encode_to_vec().as_slice()].concat();
        self.write("commands", "envelope", &envelope)?;
        let entry = Stamped {
            stamped_ms: 1,
            command: envelope[2..].to_vec(),
        };
        self.write("commands", "entry", &entry.encode_to_vec())
    }

    fn requests(&self) -> Result<()> {
        let id = Some(store::RequestId::default());
        let open = request(b'o', 1, &store::OpenSessionRequest { ttl_ms: 10_000 });
        let put = |expected| store::PutRequest {
            id,
            key: "a/b".into(),
            value: "value".into(),
            expected,
        };
        let delete = store::DeleteRequest {
            id,
            key: b"a/b".to_vec(),
            expected: None,
        };
        let list = store::ListRequest {
            prefix: b"a".to_vec(),
            limit: 1,
            ..store::ListRequest::default()
        };
        let records = [
            open.clone(),
            request(b'p', 1, &put(None)),
            request(b'p', 1, &put(Some(0))),
            request(b'p', 2, &put(Some(2))),
            request(b'l', 1, &list),
            request(b'd', 1, &delete),
            request(b'l', 1, &store::ListRequest::default()),
        ];
        self.write("requests", "records", &join(&records))?;
        let acquire = |scope: &str, permits, queue| store::AcquireRequest {
            id,
            scope: scope.to_owned(),
            permits,
            budgets: vec![store::Budget {
                level: "fleet".to_owned(),
                most: 2,
            }],
            queue,
        };
        let release = |scope: &str| store::ReleaseRequest {
            id,
            scope: scope.to_owned(),
        };
        let mut locks = vec![open.clone()];
        for scope in [
            "fleet",
            "cluster/eu",
            "namespace/eu/shop",
            "service/eu/shop/cart",
            "application/cart",
            "named/a/b",
        ] {
            let name = scope.replace('/', "-");
            let parts = [
                open.clone(),
                request(b'a', 1, &acquire(scope, 1, false)),
                open.clone(),
                request(b'a', 1, &acquire(scope, 1, true)),
                request(b'r', 1, &release(scope)),
                request(b'c', 1, &store::CloseSessionRequest { session: 1 }),
            ];
            self.write("requests", &format!("lock-{name}"), &join(&parts))?;
            locks.push(request(b'a', 1, &acquire(scope, 2, true)));
        }
        locks.push(request(b'c', 1, &store::CloseSessionRequest { session: 0 }));
        self.write("requests", "locks", &join(&locks))
    }

    fn stored(&self) -> Result<()> {
        let mut machine = Memory::default();
        let mut index = 0;
        let log = log();
        let operations = operations()
            .into_iter()
            .map(|it| entry_of(Envelope::of_operation("user/ada", it)));
        for entry in operations.chain(entries()) {
            index += 1;
            machine.write(apply(&machine, index, &entry)?.batch);
            let is_wanted = [3, 9, 20].contains(&index) || index as usize == log.len();
            if is_wanted {
                let parts: Vec<Vec<u8>> = machine
                    .0
                    .iter()
                    .map(|(key, value)| pair(key, value))
                    .collect();
                let parts = &parts[..parts.len().min(40)];
                self.write("stored", &format!("after-{index}"), &join(parts))?;
            }
        }
        for (number, (key, value)) in machine.0.iter().enumerate() {
            if number % 3 == 0 && value.len() < 2_000 {
                self.write("stored", &format!("pair-{number}"), &pair(key, value))?;
            }
        }
        Ok(())
    }
}

/// The entries of the log as parts of an input.
fn log() -> Vec<Vec<u8>> {
    let lines = COMMANDS
        .lines()
        .filter_map(|line| line.strip_prefix("entry "));
    let fields = lines.filter_map(|line| line.splitn(5, ' ').collect::<Vec<_>>().try_into().ok());
    fields
        .map(|[_, client, sequence, _, text]: [&str; 5]| {
            let client = client.as_bytes().get(7).map_or(0, |digit| digit - b'0');
            let sequence = sequence.parse::<u8>().unwrap_or(u8::MAX);
            [&[b'J', client, sequence, 1], text.as_bytes()].concat()
        })
        .collect()
}

/// The same as entries.
fn entries() -> impl Iterator<Item = Vec<u8>> {
    log().into_iter().map(|part| {
        entry_of(Envelope {
            client: format!("client-{}", part[1]),
            sequence: part[2].into(),
            actor: "member/1".to_owned(),
            format: COMMAND_FORMAT,
            command: part[4..].to_vec(),
            operation: None,
        })
    })
}

fn entry_of(envelope: Envelope) -> Vec<u8> {
    Stamped {
        stamped_ms: 1_000,
        command: envelope.encode_to_vec(),
    }
    .encode_to_vec()
}

fn command(number: usize, text: &str) -> Vec<u8> {
    let sequence = u8::try_from(100 + number).unwrap_or(u8::MAX);
    [&[b'J', 1, sequence, 1], text.as_bytes()].concat()
}

fn operations() -> Vec<Operation> {
    let within = |sequence, request| Operation {
        sequence,
        request: Some(request),
        ..Operation::default()
    };
    let outside = |request| Operation {
        request: Some(request),
        ..Operation::default()
    };
    let acquire = |scope: &str| Acquire {
        scope: scope.to_owned(),
        permits: 1,
        budgets: vec![Budget {
            level: "fleet".to_owned(),
            most: 2,
        }],
        wait: Wait::Queue.into(),
    };
    vec![
        outside(Request::OpenSession(OpenSession { ttl_ms: 10_000 })),
        within(
            1,
            Request::Put(Put {
                key: "key".into(),
                value: "value".into(),
                expected: None,
            }),
        ),
        within(2, Request::Acquire(acquire("cluster/eu"))),
        outside(Request::OpenSession(OpenSession { ttl_ms: 10_000 })),
        within(1, Request::Acquire(acquire("service/eu/shop/cart"))),
        within(
            2,
            Request::Delete(Delete {
                key: "key".into(),
                expected: Some(2),
            }),
        ),
        within(
            3,
            Request::Release(Release {
                scope: "service/eu/shop/cart".to_owned(),
            }),
        ),
        operations_of_nobody(),
        outside(Request::RaiseFormat(RaiseFormat { format: 2 })),
        outside(Request::ExpireSession(ExpireSession {
            session: 1,
            last_heard: 100,
        })),
        outside(Request::CloseSession(CloseSession { session: 4 })),
    ]
}

fn operations_of_nobody() -> Operation {
    let note = NoteMembers {
        member: 2,
        reason: "MemberAdded".to_owned(),
        message: "m".to_owned(),
    };
    Operation {
        request: Some(Request::NoteMembers(note)),
        ..Operation::default()
    }
}

fn request(method: u8, actor: u8, message: &impl Message) -> Vec<u8> {
    [&[method, actor], message.encode_to_vec().as_slice()].concat()
}

/// A pair of a state as a part of an input, with no letter for its table: its key has all of it.
fn pair(key: &[u8], value: &[u8]) -> Vec<u8> {
    let no_table = b'A' + 31;
    [&[no_table], key, b"=", value].concat()
}
