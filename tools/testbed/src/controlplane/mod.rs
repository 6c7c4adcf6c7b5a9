//! A whole Kubernetes control plane with nodes that KWOK plays.
//!
//! Expected flow: `start` -> ready in about five seconds -> `api`, `kubectl`,
//! `kubeconfig` -> drop. `kill` and `restart` make a cluster die and come back
//! with its data; `freeze` and `thaw` make it hang.

mod audit;
mod credentials;
mod flags;
mod logs;
mod pool;
mod services;
mod stages;
mod usage;
mod wipe;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use serde_json::{Value, json};

pub use self::audit::{ApiRequests, AuditMark, WriteAttempt};
use self::flags::Numbers;
use self::pool::Lease;
pub use self::pool::serve_pool;
use self::services::Relay;
use crate::binaries::Binary;
use crate::error::Error;
use crate::https::ApiClient;
use crate::pki::{self, Authority};
use crate::ports::Port;
use crate::process::{self, Process, Program, Signal, Usage};
use crate::wait;

/// Four to five seconds alone on two cores; much more while compilers run beside it.
const READY_BOUND: Duration = Duration::from_secs(120);
/// The user of regraft's credentials: the name that `requests_of` filters by.
const REGRAFT_USER: &str = "regraft";

/// What to start.
#[derive(Clone, Debug)]
pub struct StartOptions {
    /// Name of the cluster, of its folder and of its kubeconfig's context.
    pub name: String,
    /// How many nodes KWOK plays. Without any there is no KWOK, and a real node may join.
    pub nodes: usize,
}

impl StartOptions {
    /// A cluster with three nodes.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            nodes: 3,
        }
    }
}

/// A running control plane. Dropping it ends all its servers, unless they are shared.
#[derive(Debug)]
pub struct ControlPlane {
    name: String,
    dir: PathBuf,
    binary: PathBuf,
    api: ApiClient,
    audited_api: ApiClient,
    servers: Vec<Server>,
    relay: OnceLock<Relay>,
    numbers: Numbers,
    // Held so that a killed control plane finds its ports free at its restart.
    _ports: Vec<Port>,
    /// If the servers are the pool's.
    lease: Option<Lease>,
}

#[derive(Debug)]
struct Server {
    name: &'static str,
    program: Program,
    process: Option<Process>,
}

/// Starts [shared](ControlPlane::shared) control planes side by side, in a folder each.
///
/// # Errors
/// The first one's that did not get ready.
pub fn start_fleet(dir: &Path, names: &[&str]) -> Result<Vec<ControlPlane>, Error> {
    std::thread::scope(|scope| {
        let starting: Vec<_> = names
            .iter()
            .map(|name| scope.spawn(|| ControlPlane::shared(dir, name)))
            .collect();
        let started: Vec<_> = starting
            .into_iter()
            .map(|thread| thread.join().expect("starting does not panic"))
            .collect();
        started.into_iter().collect()
    })
}

impl ControlPlane {
    /// Starts one in a folder of its name below `dir`, and waits until its nodes are ready.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when a server does not get ready.
    pub fn start(dir: &Path, options: &StartOptions) -> Result<Self, Error> {
        let binary = Binary::ControlPlane.path()?;
        let dir = dir.join(&options.name);
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let ports: Vec<Port> = (0..6).map(|_| Port::reserve()).collect::<Result<_, _>>()?;
        let numbers = Numbers {
            etcd: ports[0].number(),
            etcd_peers: ports[1].number(),
            api: ports[2].number(),
            controllers: ports[3].number(),
            scheduler: ports[4].number(),
            kwok: ports[5].number(),
        };
        write_files(&dir, &options.name, numbers)?;
        let (api, audited_api) = credentials::clients(&dir, numbers.api)?;
        let apiserver = flags::apiserver(&binary, &dir, numbers);
        let apiserver = match options.nodes {
            // The API server reaches a real node and its pods by itself, but no server knows the node's name.
            0 => apiserver.args(["--kubelet-preferred-address-types=InternalIP"]),
            _ => apiserver.args([services::flag(&dir)]),
        };
        let mut programs = vec![
            ("etcd", flags::etcd(&binary, &dir, numbers)),
            ("apiserver", apiserver),
            (
                "controller-manager",
                flags::controller_manager(&binary, &dir, numbers),
            ),
            ("scheduler", flags::scheduler(&binary, &dir, numbers)),
        ];
        if options.nodes > 0 {
            programs.push(("kwok", flags::kwok(&Binary::Kwok.path()?, &dir, numbers)));
        }
        let servers = programs
            .into_iter()
            .map(|(name, program)| Server {
                name,
                program,
                process: None,
            })
            .collect();
        let mut plane = Self {
            name: options.name.clone(),
            dir,
            binary,
            api,
            audited_api,
            servers,
            relay: OnceLock::new(),
            numbers,
            _ports: ports,
            lease: None,
        };
        plane.restart()?;
        plane.create_nodes(options.nodes)?;
        Ok(plane)
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Credentials of a person who may do everything.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.dir.join("admin.kubeconfig")
    }

    /// Credentials for regraft: a user of its own, so that its requests can be told apart.
    #[must_use]
    pub fn regraft_kubeconfig(&self) -> PathBuf {
        self.dir.join("regraft.kubeconfig")
    }

    /// Credentials of another of its users, such as an [`alongside::User`](crate::alongside::User).
    #[must_use]
    pub fn kubeconfig_of(&self, user: &str) -> PathBuf {
        self.dir.join(format!("{user}.kubeconfig"))
    }

    /// Credentials of a real node.
    pub(crate) fn node_kubeconfig(&self) -> PathBuf {
        self.dir.join("node.kubeconfig")
    }

    /// The port of its API server on 127.0.0.1.
    pub(crate) fn api_port(&self) -> u16 {
        self.numbers.api
    }

    /// Where KWOK tells which metrics it serves, for `http_sd_configs` of Prometheus.
    #[must_use]
    pub fn targets_url(&self) -> String {
        let port = self.numbers.kwok;
        format!("http://127.0.0.1:{port}/discovery/prometheus")
    }

    /// Speaks to its API; these requests are not in the audit log.
    #[must_use]
    pub fn api(&self) -> &ApiClient {
        &self.api
    }

    /// The same as the user `admin`, whose requests cost the server a line in the audit log, as regraft's do.
    #[must_use]
    pub fn audited_api(&self) -> &ApiClient {
        &self.audited_api
    }

    /// Runs kubectl as the admin and gives what it prints.
    ///
    /// # Errors
    /// `Command` with its output when it fails.
    pub fn kubectl<'a>(&self, args: impl IntoIterator<Item = &'a str>) -> Result<String, Error> {
        process::run(&self.kubectl_program().args(args))
    }

    /// kubectl as the admin, still without a command.
    #[must_use]
    pub fn kubectl_program(&self) -> Program {
        Program::new(&self.binary)
            .args([
                "kubectl".to_owned(),
                format!("--kubeconfig={}", self.kubeconfig().display()),
            ])
            .env("KUBECACHEDIR", self.dir.join("kubectl-cache"))
    }

    /// Where the audit log ends now.
    #[must_use]
    pub fn audit_mark(&self) -> AuditMark {
        audit::mark(&self.dir.join("audit.log"))
    }

    /// What `who` (a user, or the beginning of a user agent) asked for since `from`.
    ///
    /// # Errors
    /// When the audit log cannot be read.
    pub fn requests_of(&self, who: &str, mut from: AuditMark) -> Result<ApiRequests, Error> {
        self.follow_requests_of(who, &mut from)
    }

    /// The same, but the next call with this mark gives only newer requests. Times still count from the mark's moment.
    ///
    /// # Errors
    /// When the audit log cannot be read.
    pub fn follow_requests_of(
        &self,
        who: &str,
        from: &mut AuditMark,
    ) -> Result<ApiRequests, Error> {
        audit::requests(&self.dir.join("audit.log"), from, who)
    }

    /// What regraft asked for since `from`, with the credentials of `regraft_kubeconfig`.
    ///
    /// # Errors
    /// When the audit log cannot be read.
    pub fn regraft_requests(&self, from: AuditMark) -> Result<ApiRequests, Error> {
        self.requests_of(REGRAFT_USER, from)
    }

    /// Kills all servers at once, as a lost region does.
    pub fn kill(&mut self) {
        self.assert_own();
        for server in &mut self.servers {
            server.process = None;
        }
    }

    /// Starts all servers that do not run, on the data and ports they had, and waits until they are ready.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` when a server does not get ready.
    pub fn restart(&mut self) -> Result<(), Error> {
        self.assert_own();
        self.start_servers(&["etcd", "apiserver"])?;
        self.wait_ready()?;
        self.start_servers(&["controller-manager", "scheduler", "kwok"])
    }

    /// Kills the API server alone, starts it again and waits until it is ready.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` when it does not get ready.
    pub fn restart_api_server(&mut self) -> Result<(), Error> {
        let mut servers = self.servers.iter_mut();
        if let Some(server) = servers.find(|server| server.name == "apiserver") {
            server.process = None;
        }
        self.restart()
    }

    /// Makes the API server hang: connections open, nothing answers.
    pub fn freeze(&self) {
        self.signal("apiserver", Signal::Freeze);
    }

    /// Ends the hanging.
    pub fn thaw(&self) {
        self.signal("apiserver", Signal::Thaw);
    }

    /// Memory and processor time of each running server.
    #[must_use]
    pub fn usage(&self) -> Vec<(&'static str, Usage)> {
        let of = |server: &Server| Some((server.name, server.process.as_ref()?.usage()?));
        self.servers.iter().filter_map(of).collect()
    }

    /// Process ids of its servers.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.servers
            .iter()
            .filter_map(|server| server.process.as_ref())
            .map(Process::pid)
            .collect()
    }

    fn assert_own(&self) {
        assert!(
            self.lease.is_none(),
            "the servers of {} are shared: use ControlPlane::start",
            self.name
        );
    }

    fn start_servers(&mut self, names: &[&str]) -> Result<(), Error> {
        for server in self
            .servers
            .iter_mut()
            .filter(|server| names.contains(&server.name))
        {
            if server.process.is_none() {
                let log = self.dir.join(format!("{}.log", server.name));
                server.process = Some(Process::start(server.name, &server.program, &log)?);
            }
        }
        Ok(())
    }

    fn wait_ready(&mut self) -> Result<(), Error> {
        let Self {
            api, servers, name, ..
        } = self;
        let mut ended = None;
        wait::until(
            &format!("the API server of {name} is ready"),
            READY_BOUND,
            || {
                for process in servers
                    .iter_mut()
                    .filter_map(|server| server.process.as_mut())
                {
                    if let Err(error) = process.check() {
                        ended = Some(error);
                        return Ok(());
                    }
                }
                match api.request("GET", "/readyz", None) {
                    Ok(answer) if answer.status == 200 => Ok(()),
                    Ok(answer) => Err(answer.body),
                    Err(error) => Err(format!("{error:?}")),
                }
            },
        )?;
        ended.map_or(Ok(()), Err)
    }

    fn create_nodes(&self, count: usize) -> Result<(), Error> {
        for number in 1..=count {
            self.api
                .create("/api/v1/nodes", &node(&format!("node-{number}")))?;
        }
        wait::until(
            &format!("the nodes of {} are ready", self.name),
            READY_BOUND,
            || {
                let nodes = self
                    .api
                    .get("/api/v1/nodes")
                    .map_err(|error| error.to_string())?;
                let ready = nodes["items"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter(|node| is_ready(node))
                    .count();
                if ready == count {
                    Ok(())
                } else {
                    Err(format!("{ready} of {count} nodes are ready"))
                }
            },
        )
    }

    fn signal(&self, name: &str, signal: Signal) {
        self.assert_own();
        for server in self.servers.iter().filter(|server| server.name == name) {
            if let Some(process) = &server.process {
                process.signal(signal);
            }
        }
    }
}

fn node(name: &str) -> Value {
    let resources =
        json!({"cpu": "64", "memory": "256Gi", "ephemeral-storage": "1Ti", "pods": "1000"});
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": name,
            "annotations": {"kwok.x-k8s.io/node": "fake"},
            "labels": {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"},
        },
        "status": {"allocatable": resources, "capacity": resources},
    })
}

/// Whether a node takes pods.
pub(crate) fn is_ready(node: &Value) -> bool {
    let conditions = node["status"]["conditions"].as_array();
    // A node that the scheduler still avoids is of no use yet.
    let tainted = node["spec"]["taints"]
        .as_array()
        .is_some_and(|taints| !taints.is_empty());
    !tainted
        && conditions
            .into_iter()
            .flatten()
            .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}

fn write_files(dir: &Path, name: &str, ports: Numbers) -> Result<(), Error> {
    let write = |file: &str, text: &str| {
        let path = dir.join(file);
        std::fs::write(&path, text).map_err(Error::file("write", &path))
    };
    let authority = Authority::new(&format!("{name} authority"))?;
    let server = authority.server(
        "kube-apiserver",
        &[
            "127.0.0.1",
            "10.96.0.1",
            "localhost",
            "kubernetes.default.svc",
        ],
    )?;
    let proxy_authority = Authority::new(&format!("{name} proxy authority"))?;
    let proxy = proxy_authority.client("aggregator", None)?;
    let (token_key, token_public) = pki::token_key()?;
    write("ca.crt", &authority.certificate_pem)?;
    write("ca.key", &authority.key_pem)?;
    write("server.crt", &server.certificate_pem)?;
    write("server.key", &server.key_pem)?;
    write("proxy-ca.crt", &proxy_authority.certificate_pem)?;
    write("proxy.crt", &proxy.certificate_pem)?;
    write("proxy.key", &proxy.key_pem)?;
    write("tokens.key", &token_key)?;
    write("tokens.pub", &token_public)?;
    write("audit-policy.yaml", flags::AUDIT_POLICY)?;
    let kwok = [
        stages::configuration(),
        usage::configuration(),
        logs::configuration(dir),
    ];
    write("stages.yaml", &kwok.join("---\n"))?;
    write(services::FILE, &services::configuration(dir))?;
    credentials::write(dir, name, ports.api, &authority)
}
