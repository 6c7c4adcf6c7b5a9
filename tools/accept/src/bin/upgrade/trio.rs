//! Three members that each run one of two versions on the same configuration and data, and both command lines.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use regraft_accept::load::{Store, TlsPaths};
use regraft_testbed::{Binary, Port, Process, Program, wait};
use serde_json::{Value, json};

use crate::shop::CLUSTER;

/// Ids of the members.
pub(crate) const IDS: [u64; 3] = [1, 2, 3];
/// `cluster:` of the members.
const TRIO: &str = "upgrade";
/// How long a member may take to get ready, or to refuse its start, on a busy machine.
const START_BOUND: Duration = Duration::from_secs(60);
/// How long one probe may take.
const PROBE_BOUND: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    Released,
    New,
}

/// Dropping it kills the members.
pub(crate) struct Trio {
    dir: PathBuf,
    released: PathBuf,
    new: PathBuf,
    ports: BTreeMap<u64, Ports>,
    running: BTreeMap<u64, Process>,
}

/// How a member ended that was expected not to run.
pub(crate) struct Ending {
    pub(crate) code: Option<i32>,
    pub(crate) log: String,
}

struct Ports {
    raft: Port,
    admin: Port,
    store: Port,
    http: Port,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Released => "released",
            Self::New => "new",
        })
    }
}

impl Trio {
    /// Writes certificates with the released version, and configurations that it reads. Starts nothing.
    pub(crate) fn configure(
        dir: PathBuf,
        released: PathBuf,
        repository: &str,
        kubeconfig: &Path,
    ) -> Result<Self> {
        std::fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
        let mut trio = Self {
            dir,
            released,
            new: Binary::Regraft.path()?,
            ports: BTreeMap::new(),
            running: BTreeMap::new(),
        };
        let certs = |args: &[&str]| trio.run(Version::Released, &[&["certs"], args].concat());
        certs(&["init", "--cluster", TRIO])?;
        certs(&["client", "admin", "--role", "admin"])?;
        for id in IDS {
            certs(&["member", &id.to_string()])?;
        }
        for id in IDS {
            let ports = Ports {
                raft: Port::reserve()?,
                admin: Port::reserve()?,
                store: Port::reserve()?,
                http: Port::reserve()?,
            };
            trio.ports.insert(id, ports);
        }
        for id in IDS {
            let config = format!("{:#}\n", trio.config(id, repository, kubeconfig));
            let path = trio.dir.join(config_file(id));
            std::fs::write(&path, config).with_context(|| format!("write {}", path.display()))?;
        }
        Ok(trio)
    }

    pub(crate) fn store(&self) -> Store {
        let ports = self.ports.iter();
        Store {
            cluster: TRIO.to_owned(),
            addresses: ports.map(|(id, it)| (*id, address(&it.store))).collect(),
            tls: self.client_files(),
        }
    }

    pub(crate) fn data_dir(&self, id: u64) -> PathBuf {
        self.dir.join(format!("data-{id}"))
    }

    /// Starts all members that do not run, and waits until each is ready.
    pub(crate) fn start_all(&mut self, version: Version) -> Result<()> {
        for id in IDS {
            if !self.running.contains_key(&id) {
                self.launch(id, version)?;
            }
        }
        IDS.into_iter().try_for_each(|id| self.wait_ready(id))
    }

    /// Starts one member, and waits until it is ready.
    pub(crate) fn start(&mut self, id: u64, version: Version) -> Result<()> {
        self.launch(id, version)?;
        self.wait_ready(id)
    }

    /// Starts a member that must refuse its data, and waits until it has ended.
    pub(crate) fn start_in_vain(&self, id: u64, version: Version) -> Result<Ending> {
        let log = self.dir.join(format!("member-{id}-refused.log"));
        let mut process = Process::start("the refused member", &self.serve(id, version), &log)?;
        let what = format!("the {version} member {id} ends");
        let status = wait::until(&what, START_BOUND, || {
            process.ended().ok_or_else(|| process.log_tail())
        })?;
        Ok(Ending {
            code: status.code(),
            log: process.log_tail(),
        })
    }

    /// Sends SIGTERM. The member must end with success.
    pub(crate) fn stop(&mut self, id: u64) -> Result<()> {
        let process = self.running.remove(&id);
        let mut process = process.with_context(|| format!("member {id} does not run"))?;
        process.check()?;
        match process.stop() {
            Some(status) if status.success() => Ok(()),
            Some(status) => bail!("member {id} ended with {status}:\n{}", process.log_tail()),
            None => bail!("member {id} ignored SIGTERM:\n{}", process.log_tail()),
        }
    }

    /// Sends SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) {
        self.running.remove(&id);
    }

    /// Fails if a member ended by itself.
    pub(crate) fn check(&mut self) -> Result<()> {
        Ok(self.running.values_mut().try_for_each(Process::check)?)
    }

    /// Makes a member's data folder from a backup.
    pub(crate) fn restore(&self, id: u64, version: Version, backup: &str) -> Result<()> {
        self.run(version, &["restore", backup, "--config", &config_file(id)])
            .map(drop)
    }

    /// Runs the command line of a version against one member.
    pub(crate) fn ask_at(&self, id: u64, version: Version, args: &[&str]) -> Result<String> {
        let TlsPaths { ca, cert, key } = self.client_files();
        let mut command = self.command(version, args);
        command.env("REGRAFT_ADDRESS", address(&self.ports[&id].admin));
        command.envs([
            ("REGRAFT_CA", ca),
            ("REGRAFT_CERT", cert),
            ("REGRAFT_KEY", key),
        ]);
        output(&mut command)
            .with_context(|| format!("{version} `regraft {}` at member {id}", args.join(" ")))
    }

    /// Runs the released command line against a running member. A person upgrades it last, so it must work throughout.
    pub(crate) fn ask(&self, args: &[&str]) -> Result<String> {
        let id = self.running.keys().next().context("no member runs")?;
        self.ask_at(*id, Version::Released, args)
    }

    /// The same with `-o json`.
    pub(crate) fn json(&self, args: &[&str]) -> Result<Value> {
        let answer = self.ask(&[args, &["-o", "json"]].concat())?;
        serde_json::from_str(&answer).with_context(|| format!("read `regraft {}`", args.join(" ")))
    }

    pub(crate) fn leader(&self) -> Result<u64> {
        let status = self.json(&["status"])?;
        let leader = status["leader"].as_u64();
        leader.with_context(|| format!("no member leads: {status}"))
    }

    /// Starts one member without waiting for it.
    pub(crate) fn launch(&mut self, id: u64, version: Version) -> Result<()> {
        let name = format!("the {version} member {id}");
        let log = self.dir.join(format!("member-{id}.log"));
        let process = Process::start(&name, &self.serve(id, version), &log)?;
        self.running.insert(id, process);
        Ok(())
    }

    fn wait_ready(&mut self, id: u64) -> Result<()> {
        let url = format!("http://{}/readyz", address(&self.ports[&id].http));
        let config = ureq::Agent::config_builder().proxy(None);
        let agent: ureq::Agent = config.timeout_global(Some(PROBE_BOUND)).build().into();
        wait::until(&format!("member {id} is ready"), START_BOUND, || {
            if let Err(ended) = self.check() {
                return Ok(Err(ended));
            }
            let answer = agent.get(&url).call();
            answer.map(|_| Ok(())).map_err(|error| error.to_string())
        })?
    }

    fn serve(&self, id: u64, version: Version) -> Program {
        let program = Program::new(self.binary(version)).current_dir(&self.dir);
        program.args(["serve", "--config", &config_file(id)])
    }

    fn run(&self, version: Version, args: &[&str]) -> Result<String> {
        let done = output(&mut self.command(version, args));
        done.with_context(|| format!("{version} `regraft {}`", args.join(" ")))
    }

    fn command(&self, version: Version, args: &[&str]) -> Command {
        let mut command = Command::new(self.binary(version));
        command.current_dir(&self.dir).args(args);
        // The person who runs this may have an installation of their own.
        command.env_remove("REGRAFT_CONFIG");
        command
    }

    fn binary(&self, version: Version) -> &Path {
        match version {
            Version::Released => &self.released,
            Version::New => &self.new,
        }
    }

    fn client_files(&self) -> TlsPaths {
        TlsPaths {
            ca: self.dir.join("certs/ca.pem"),
            cert: self.dir.join("certs/client-admin.pem"),
            key: self.dir.join("certs/client-admin-key.pem"),
        }
    }

    fn config(&self, id: u64, repository: &str, kubeconfig: &Path) -> Value {
        let Ports {
            raft,
            admin,
            store,
            http,
        } = &self.ports[&id];
        let peers = self.ports.iter().map(|(id, ports)| {
            json!({"id": id, "raft": address(&ports.raft), "admin": address(&ports.admin)})
        });
        json!({
            "member": {"id": id},
            "cluster": TRIO,
            "dataDir": self.data_dir(id),
            "listen": {"raft": address(raft), "admin": address(admin), "store": address(store), "http": address(http)},
            "peers": peers.collect::<Vec<_>>(),
            "tls": {
                "ca": "certs/ca.pem",
                "cert": format!("certs/member-{id}.pem"),
                "key": format!("certs/member-{id}-key.pem"),
            },
            "repositories": [{"name": "fleet", "url": repository, "branch": "main", "pollInterval": "1s"}],
            "clusters": [{"name": CLUSTER, "kubeconfig": kubeconfig}],
        })
    }
}

fn config_file(id: u64) -> String {
    format!("member-{id}.yaml")
}

fn address(port: &Port) -> String {
    format!("127.0.0.1:{}", port.number())
}

fn output(command: &mut Command) -> Result<String> {
    let done = command.stdin(Stdio::null()).output().context("start it")?;
    let told = String::from_utf8_lossy(&done.stdout).into_owned();
    let complaint = String::from_utf8_lossy(&done.stderr);
    ensure!(
        done.status.success(),
        "{}: {}{}",
        done.status,
        told.trim(),
        complaint.trim()
    );
    Ok(told)
}
