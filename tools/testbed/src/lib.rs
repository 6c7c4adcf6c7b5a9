//! The real things on this machine, for tests and demo alike: Kubernetes
//! control planes, Git servers over http and ssh, members of regraft.
//!
//! ```text
//! TestDir ─┬─ ControlPlane   etcd, apiserver, controller-manager, scheduler, KWOK (one Process each)
//!          ├─ RealCluster    a control plane with real kubelets and real containers, in namespaces of its own
//!          ├─ Prometheus     metrics of the pods that KWOK plays; Load gives them requests, Past a history
//!          ├─ Alertmanager   takes alerts and silences, and notifies nobody
//!          ├─ BlackboxExporter  runs the checks that Prometheus asks for
//!          ├─ Collector      turns traces into span metrics
//!          ├─ OpenSearch     a store of logs
//!          ├─ GitServer      bare repository behind http (git http-backend), holdable pushes
//!          ├─ SshServer      the same repository behind sshd
//!          ├─ Gitea          a forge with pull requests, and an OIDC provider
//!          ├─ Dex            another OIDC provider
//!          ├─ alongside      real Flux or real Argo CD for a control plane
//!          ├─ Addon          the controllers of another project, for a control plane
//!          ├─ Link           a network path that breaks or hangs; SmallDisk is a disk that fills up
//!          ├─ wan            three sites, whose links delay and lose packets
//!          ├─ Member         `regraft serve`, killed and restarted by pid
//!          ├─ Installation   one or three members with their certificates, and a person's command line
//!          └─ Fleet          all of them at once
//! ```
//!
//! Everything listens on 127.0.0.1 only, or in a network namespace of its own.
//! Dropping a value ends what it started,
//! also while a test panics; what a killed test process leaves behind is ended
//! by the kernel (`setpriv --pdeathsig`). Nothing here fakes a server, and
//! nothing here is part of the product.

mod addon;
pub mod alertmanager;
pub mod alongside;
mod binaries;
mod blackbox;
mod chain;
pub mod charts;
mod clock;
mod collector;
mod controlplane;
pub mod dashboard;
mod dex;
mod dir;
mod disk;
mod error;
pub mod fleet;
pub mod git;
pub mod gitea;
mod https;
mod inbox;
mod installation;
mod interrupt;
mod kafka;
pub mod keda;
mod kinds;
pub mod kyverno;
mod link;
mod load;
mod mail;
mod member;
mod opensearch;
mod past;
pub mod past_releases;
mod pki;
mod ports;
mod process;
mod prometheus;
pub mod realnode;
mod spring;
mod victoriametrics;
pub mod wait;
pub mod wan;
mod webhook;

pub use addon::Addon;
pub use alertmanager::Alertmanager;
pub use binaries::{Binary, builder, checkout};
pub use blackbox::BlackboxExporter;
pub use chain::Chain;
pub use clock::{Stopwatch, unix_time_ms, unix_time_s};
pub use collector::Collector;
pub use controlplane::{
    ApiRequests, AuditMark, ControlPlane, StartOptions, WriteAttempt, serve_pool, start_fleet,
};
pub use dex::Dex;
pub use dir::TestDir;
pub use disk::SmallDisk;
pub use error::Error;
pub use fleet::{Fleet, FleetOptions};
pub use git::{
    Author, BareRepository, Credentials, GitServer, HoldPoint, HttpOptions, RequestCounts,
    SshServer, WorkClone,
};
pub use https::{ApiClient, Response};
pub use inbox::{Inbox, Letter, Reply};
pub use installation::{Installation, InstallationOptions};
pub use interrupt::end_cleanly_on_signals;
pub use kafka::KafkaBroker;
pub use kinds::definition;
pub use link::{Flow, Link};
pub use load::Load;
pub use mail::MailServer;
pub use member::{Member, MemberOptions};
pub use opensearch::OpenSearch;
pub use past::Past;
pub use ports::Port;
pub use process::{Process, Program, Signal, Usage};
pub use prometheus::Prometheus;
pub use realnode::RealCluster;
pub use spring::SpringBoot;
pub use victoriametrics::VictoriaMetrics;
pub use webhook::Webhook;
