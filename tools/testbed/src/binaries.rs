//! Where the programs are that the bootstrap or cargo built.

use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::sync::LazyLock;

use crate::error::Error;

/// A program that is built, not installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Binary {
    /// etcd, apiserver, controller-manager, scheduler and kubectl in one.
    ControlPlane,
    /// The nodes' stand-in.
    Kwok,
    /// OpenSSH's server.
    Sshd,
    /// The server that collects metrics.
    Prometheus,
    /// What writes a history for it.
    Promtool,
    /// The next major version of that server.
    Prometheus3,
    /// Another store of metrics.
    VictoriaMetrics,
    /// The folder with a Spring Boot program and its jars.
    Spring,
    /// The server that takes alerts and silences.
    Alertmanager,
    /// The program that runs checks for Prometheus.
    BlackboxExporter,
    /// The agent of a real node.
    Kubelet,
    /// Its container runtime, among the programs that belong to it.
    Containerd,
    /// The proxy that leads a node's Services to their pods.
    KubeProxy,
    /// Redis' server. Debian has it under the name of a tool, and the name by which it is started decides what it does.
    Redis,
    /// The server in the containers of tests; it makes their images, too.
    Shop,
    /// The DNS server of a cluster of real nodes.
    CoreDns,
    /// The command line of Helm.
    Helm,
    /// A forge, which is an OIDC provider too.
    Gitea,
    /// An OIDC provider.
    Dex,
    /// The jar of Kafka's broker, among those that it needs.
    Kafka,
    /// A module of a mail server in Python.
    Aiosmtpd,
    /// Flux's source-controller, beside its other controllers and their CRDs.
    Flux,
    /// All components of Argo CD in one, beside the programs that it needs.
    ArgoCd,
    /// Flagger, beside Argo Rollouts and the CRDs of both.
    Flagger,
    /// KEDA's operator, beside its metrics adapter and its CRDs.
    Keda,
    /// The OpenTelemetry Collector.
    Collector,
    /// The folder with OpenSearch and its Java.
    OpenSearch,
    /// Kyverno's admission controller, beside its reports controller and its manifests.
    Kyverno,
    /// The folder with the images of `tests/stacks`.
    StackImages,
    /// The product.
    Regraft,
    /// What it builds kustomize and Helm folders with.
    Builder,
}

impl Binary {
    /// Its path: the one in the environment; for regraft, else where cargo puts it.
    ///
    /// # Errors
    /// `MissingBinary` when it is not there.
    pub fn path(self) -> Result<PathBuf, Error> {
        let (name, variable) = match self {
            Self::ControlPlane => ("controlplane", "REGRAFT_CONTROLPLANE"),
            Self::Kwok => ("kwok", "REGRAFT_KWOK"),
            Self::Sshd => ("sshd", "REGRAFT_SSHD"),
            Self::Prometheus => ("prometheus", "REGRAFT_PROMETHEUS"),
            Self::Promtool => ("promtool", "REGRAFT_PROMTOOL"),
            Self::Prometheus3 => ("Prometheus 3", "REGRAFT_PROMETHEUS_3"),
            Self::VictoriaMetrics => ("victoria-metrics", "REGRAFT_VICTORIAMETRICS"),
            Self::Spring => ("the Spring Boot program", "REGRAFT_SPRING"),
            Self::Alertmanager => ("alertmanager", "REGRAFT_ALERTMANAGER"),
            Self::BlackboxExporter => ("blackbox-exporter", "REGRAFT_BLACKBOX_EXPORTER"),
            Self::Kubelet => ("kubelet", "REGRAFT_KUBELET"),
            Self::Containerd => ("containerd", "REGRAFT_CONTAINERD"),
            Self::KubeProxy => ("kube-proxy", "REGRAFT_KUBE_PROXY"),
            Self::Redis => ("redis", "REGRAFT_REDIS"),
            Self::Shop => ("shop", "REGRAFT_SHOP"),
            Self::CoreDns => ("coredns", "REGRAFT_COREDNS"),
            Self::Helm => ("helm", "REGRAFT_HELM"),
            Self::Gitea => ("gitea", "REGRAFT_GITEA"),
            Self::Dex => ("dex", "REGRAFT_DEX"),
            Self::Kafka => ("kafka", "REGRAFT_KAFKA"),
            Self::Aiosmtpd => ("aiosmtpd", "REGRAFT_AIOSMTPD"),
            Self::Flux => ("source-controller", "REGRAFT_FLUX"),
            Self::ArgoCd => ("argocd", "REGRAFT_ARGOCD"),
            Self::Flagger => ("flagger", "REGRAFT_FLAGGER"),
            Self::Keda => ("keda", "REGRAFT_KEDA"),
            Self::Collector => ("collector", "REGRAFT_COLLECTOR"),
            Self::OpenSearch => ("opensearch", "REGRAFT_OPENSEARCH"),
            Self::Kyverno => ("kyverno", "REGRAFT_KYVERNO"),
            Self::StackImages => ("the images of the stacks", "REGRAFT_STACK_IMAGES"),
            Self::Regraft => ("regraft", "REGRAFT_BINARY"),
            Self::Builder => ("regraft-builder", "REGRAFT_BUILDER"),
        };
        let built = || (self == Self::Regraft).then(|| target().join(name));
        let path = std::env::var_os(variable).map(PathBuf::from).or_else(built);
        path.filter(|path| path.exists())
            .ok_or(Error::MissingBinary { name, variable })
    }
}

/// The builder for tests that also run under plain `cargo test`. Unless xtask has named one, Go builds it, once.
///
/// # Panics
/// If Go is missing, or fails.
#[must_use]
pub fn builder() -> PathBuf {
    static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
        Binary::Builder.path().unwrap_or_else(|_| {
            let program = target().join("regraft-builder-for-tests");
            let built = Command::new("go")
                .current_dir(checkout().join("builder"))
                // With the settings of xtask, both share Go's compiled packages.
                .env("CGO_ENABLED", "0")
                .args([
                    "build",
                    "-trimpath",
                    "-buildvcs=false",
                    "-gcflags=all=-dwarf=false",
                    "-o",
                ])
                .args([program.as_os_str(), ".".as_ref()])
                .status();
            assert!(
                built.as_ref().is_ok_and(ExitStatus::success),
                "`go build` in builder/ failed: {built:?}"
            );
            program
        })
    });
    PROGRAM.clone()
}

/// The root of the checkout under test. At compile time, `CARGO_MANIFEST_DIR` may name a copy that tests must not write to.
///
/// # Panics
/// If neither cargo nor xtask has started the test.
#[must_use]
pub fn checkout() -> PathBuf {
    let folder = std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo and xtask set it");
    PathBuf::from(folder).join("../..")
}

/// The folder of cargo's binaries: tests run from its `deps`, the demo from itself.
fn target() -> PathBuf {
    let mut folder = std::env::current_exe().unwrap_or_default();
    folder.pop();
    if folder.ends_with("deps") {
        folder.pop();
    }
    folder
}
