//! What a released version stored opens, whole: its data folder and its backup still hold all that it answered then, and
//! regraft recognises its commits. `tests/released/README.md` says how the fixtures were made.

mod answers;
mod followed;
mod history;
mod records;

use self::answers::compare;
use crate::support::{READY_BOUND, Single, command, regraft};
use hyper_util::rt::TokioIo;
use regraft_engine::baselines::peers;
use regraft_model::git::{CommitOutcome, CommitRequest};
use regraft_model::id::MemberId;
use regraft_model::incident::{Incident, Phase};
use regraft_model::plan::{Action, Plan};
use regraft_model::time::Timestamp;
use regraft_replica::backup::read_file;
use regraft_replica::certs::Identity;
use regraft_replica::{Tls, TlsPaths};
use regraft_repo::{Config, Permit, Repository};
use regraft_state::store::Memory;
use regraft_state::view::{self, View};
use regraft_testbed::{Member, MemberOptions, Port, wait};
use regraft_wire::store::v1::ListRequest;
use regraft_wire::store::v1::store_client::StoreClient;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use tonic::transport::Endpoint;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released");
/// The released commits. Each has a folder of fixtures.
const FIRST: &str = "70a775f";
const SECOND: &str = "ed6f6503";
const THIRD: &str = "ed48593d";
const FOURTH: &str = "626f6669";
/// Decisions after this time are those of today's member.
const SECOND_KILLED_AT: &str = "2026-12-26T19:13";
/// The cluster of members that they ran as.
const CLUSTER: &str = "testbed";

/// What the released version answered, by the question.
type Answers = BTreeMap<String, Value>;

/// What it left, with a member of today on it.
struct Released {
    answers: Answers,
    single: Single,
    store: Port,
    _raft: Port,
}

impl Released {
    /// Starts a member on `data` of `folder`, which has the repository and certificates beside it.
    fn start(release: &str, folder: tempfile::TempDir, data: &str) -> Self {
        let ports = [(); 3].map(|()| Port::reserve().unwrap());
        let options = MemberOptions {
            name: "alone".to_owned(),
            config: config(release, folder.path(), data, &ports),
            environment: Vec::new(),
        };
        let member = Member::start(folder.path(), &options).unwrap();
        let [raft, http, store] = ports;
        let mut answers = answers(folder.path());
        if release == FOURTH {
            answers.values_mut().for_each(history::keep_stored);
        }
        let mut single = Single {
            folder,
            member,
            http,
        };
        single.wait_ready();
        Self {
            answers,
            single,
            store,
            _raft: raft,
        }
    }

    /// Looks that every answer of then still holds.
    fn still_knows(&self) {
        // What was open then waited for longer than it may by now.
        wait::until("what waited has run out", READY_BOUND, || {
            let incidents = self.ask("get incidents");
            let mut all = incidents.as_array().unwrap().iter();
            match all.all(|it| it["phase"] == "Ended") {
                true => Ok(()),
                false => Err(incidents.to_string()),
            }
        })
        .unwrap();
        let mut differences = Vec::new();
        for (question, before) in &self.answers {
            let now = match question.as_str() {
                "records" => self.records(),
                "baselines" => self.baselines(),
                // The one repair that held a lock has run out.
                "get locks" => continue,
                question => self.ask(question),
            };
            compare(question, before, &now, &mut differences);
        }
        assert!(differences.is_empty(), "{}", differences.join("\n"));
    }

    fn ask(&self, question: &str) -> Value {
        let words: Vec<&str> = question.split(' ').chain(["-o", "json"]).collect();
        let answer = self.single.regraft(&words);
        assert_eq!(answer.code, 0, "{question}: {}", answer.err);
        answer.json()
    }

    /// All records, as a program is answered.
    fn records(&self) -> Value {
        let certs = self.single.folder.path().join("certs");
        let tls = Tls::load(TlsPaths {
            ca: certs.join("ca.pem"),
            cert: certs.join("client-alice.pem"),
            key: certs.join("client-alice-key.pem"),
        });
        let (tls, address) = (
            Arc::new(tls.unwrap()),
            format!("127.0.0.1:{}", self.store.number()),
        );
        let connector = tower::service_fn(move |_: tonic::transport::Uri| {
            let (tls, address) = (Arc::clone(&tls), address.clone());
            async move {
                let member = Identity::Member {
                    node_id: 1,
                    cluster_id: CLUSTER.to_owned(),
                };
                tls.connect(&address, &member).await.map(TokioIo::new)
            }
        });
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let listed = runtime.block_on(async {
            let endpoint = Endpoint::from_static("http://member");
            let channel = endpoint.connect_with_connector(connector).await.unwrap();
            StoreClient::new(channel).list(ListRequest::default()).await
        });
        let records = listed.unwrap().into_inner().records;
        let told = records.iter().map(|it| {
            json!({
                "key": String::from_utf8_lossy(&it.key), "value": it.value.to_vec(), "revision": it.revision,
                "created": it.created, "version": it.version,
            })
        });
        told.collect()
    }

    /// What clusters know of a service: no command shows it.
    fn baselines(&self) -> Value {
        let file = self.single.folder.path().join("now.backup");
        let taken = ["backup", file.to_str().unwrap(), "--force"];
        let taken = self.single.regraft(&taken);
        assert_eq!(taken.code, 0, "{}", taken.err);
        let state = pairs(&file);
        let known = view::baselines(&state, &"storefront".into(), "storefront").unwrap();
        assert!(known.unreadable.is_empty(), "{:?}", known.unreadable);
        let (peers, unusable) = peers(&known.known, &"another".into());
        assert_eq!((peers.len(), unusable), (1, vec![]));
        serde_json::to_value(known.known).unwrap()
    }
}

/// What the released version left, in a folder of its own, with certificates for members of today.
fn unpacked(release: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for file in std::fs::read_dir(Path::new(FIXTURES).join(release)).unwrap() {
        let file = file.unwrap();
        let name = file.file_name().into_string().unwrap();
        std::fs::copy(file.path(), folder.path().join(&name)).unwrap();
        if name.contains(".tar.") {
            run("tar", folder.path(), &["--extract", "--file", &name]);
        }
    }
    let clone = ["clone", "--quiet", "--mirror", "fleet.bundle", "fleet.git"];
    run("git", folder.path(), &clone);
    let certs = folder.path().join("certs");
    for what in [
        &["init", "--cluster", CLUSTER][..],
        &["member", "1"],
        &["client", "alice"],
    ] {
        let made = regraft(&[&["certs"], what, &["--dir", certs.to_str().unwrap()]].concat());
        assert_eq!(made.code, 0, "{}", made.err);
    }
    folder
}

fn run(program: &str, folder: &Path, arguments: &[&str]) {
    let mut command = Command::new(program);
    let done = command.current_dir(folder).args(arguments).output();
    let done = done.unwrap();
    let told = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{program} {arguments:?}: {told}");
}

fn config(release: &str, folder: &Path, data: &str, [raft, http, store]: &[Port; 3]) -> String {
    let address = |port: &Port| format!("127.0.0.1:{}", port.number());
    let mut config = json!({
        "member": {"id": 1}, "cluster": CLUSTER, "dataDir": data,
        "listen": {"raft": address(raft), "http": address(http), "store": address(store)},
        "tls": {"ca": "certs/ca.pem", "cert": "certs/member-1.pem", "key": "certs/member-1-key.pem"},
        "repositories": [{
            "name": "fleet", "url": format!("file://{}", folder.join("fleet.git").display()), "branch": "main",
        }],
    });
    if release == THIRD {
        followed::configure(folder, &mut config);
    }
    config.to_string()
}

fn answers(folder: &Path) -> Answers {
    let text = std::fs::read_to_string(folder.join("answers.json"));
    serde_json::from_str(&text.unwrap()).unwrap()
}

fn pairs(backup: &Path) -> Memory {
    let mut memory = Memory::default();
    let read = read_file(backup, &mut |key, value| {
        memory.0.insert(key.to_vec(), value.to_vec());
        Ok(())
    });
    read.unwrap();
    memory
}

#[test]
fn the_data_of_the_first_release_opens_whole() {
    Released::start(FIRST, unpacked(FIRST), "data-1").still_knows();
}

#[test]
fn the_data_of_the_second_release_opens_whole_and_its_decisions_can_be_replayed() {
    let released = Released::start(SECOND, unpacked(SECOND), "data-1");
    released.still_knows();
    let mut replayed = 0;
    for incident in released.ask("get incidents").as_array().unwrap() {
        let id = incident["id"].as_str().unwrap();
        let replay = released.single.regraft(&["replay", id, "-o", "json"]);
        for decision in replay.json()["decisions"].as_array().unwrap() {
            // A newer version may decide otherwise, but it has to read the record.
            assert_ne!(decision["result"], "failed", "{decision:#}");
            let made_at = decision["at"].as_str();
            replayed += usize::from(made_at.is_some_and(|time| time < SECOND_KILLED_AT));
        }
    }
    assert_eq!(replayed, 67, "the folder has so many records");
}

#[test]
fn a_backup_of_the_first_release_is_whole_and_can_be_restored() {
    check_restore(FIRST);
}

#[test]
fn a_backup_of_the_second_release_is_whole_and_can_be_restored() {
    check_restore(SECOND);
}

#[test]
fn regraft_recognises_the_commits_of_the_first_two_releases() {
    // The first has two that are recorded, and one that is not.
    assert_eq!(recognised_commits(FIRST), 3);
    assert_eq!(recognised_commits(SECOND), 29);
}

fn check_restore(release: &str) {
    let folder = unpacked(release);
    let file = folder.path().join("state.backup");
    let checked = command().args(["backup", "--verify"]).arg(&file).output();
    let checked = checked.unwrap();
    assert!(checked.status.success(), "{checked:?}");
    let ports = [(); 3].map(|()| Port::reserve().unwrap());
    let new = folder.path().join("new.yaml");
    std::fs::write(&new, config(release, folder.path(), "restored", &ports)).unwrap();
    let (file, new) = (file.to_str().unwrap(), new.to_str().unwrap());
    let restored = regraft(&["restore", file, "--config", new]);
    assert_eq!(restored.code, 0, "{}", restored.err);
    if release == THIRD {
        // A restored member would fetch the repository again, but its server is gone.
        let [old, new] = ["data-1/git", "restored/git"].map(|git| folder.path().join(git));
        std::fs::rename(old, new).unwrap();
    }
    Released::start(release, folder, "restored").still_knows();
}

/// Commits each pushed plan again, and counts them. The repository has to answer that it has the commit already.
fn recognised_commits(release: &str) -> usize {
    let folder = unpacked(release);
    let view = View::read(&pairs(&folder.path().join("state.backup"))).unwrap();
    let url = format!("file://{}", folder.path().join("fleet.git").display());
    let clone = folder.path().join("clone");
    let name = view.heads.keys().next().unwrap().to_string();
    let mut repository = Repository::open(Config::new(name.as_str(), url, "main", clone)).unwrap();
    let never: Permit = Arc::new(|| Err("it is committed already".to_owned()));
    let mut found = 0;
    for incident in view.incidents.values() {
        assert_eq!(incident.executor, MemberId(1));
        let recorded = incident.repairs();
        let recorded = recorded.map(|repair| (repair.plan, Some(repair.committed)));
        let unrecorded = incident.plan.iter().map(|plan| (plan, None));
        let unrecorded = unrecorded.filter(|_| incident.phase == Phase::Locked);
        for (plan, committed) in recorded.chain(unrecorded) {
            let outcome = repository.commit(&request(incident, plan), Timestamp(0), &never);
            let CommitOutcome::AlreadyThere(revision) = outcome else {
                panic!("{}: {outcome:?}", plan.id);
            };
            assert!(committed.is_none_or(|it| *it == revision), "{}", plan.id);
            found += 1;
        }
    }
    found
}

fn request(incident: &Incident, plan: &Plan) -> CommitRequest {
    let plan = plan.clone();
    CommitRequest {
        search_from: match plan.action {
            Action::Rollback(rollback) => rollback.restores,
            _ => incident.seen_at.clone(),
        },
        repository: plan.repository,
        push_to: plan.branch.clone(),
        replaces: None,
        branch: plan.branch,
        parent: plan.parent,
        edits: plan.edits,
        message: plan.message,
        key: plan.id.0,
        installation: plan.installation,
    }
}
