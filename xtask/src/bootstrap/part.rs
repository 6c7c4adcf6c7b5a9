//! The parts that a command can ask for, and the usual sets of them.

use std::path::PathBuf;

use anyhow::Result;
use clap::ValueEnum;

use super::{
    Deployer, Prepared, alertmanager, blackbox, builder, controlplane, counterparts, dashboard,
    gitea, helm, node, opensearch, packages, prometheus, receivers, released, rocksdb, sops,
    spring, sshd,
};
use crate::workspace::Workspace;

/// A library, a server or a program. They are prepared in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Part {
    #[value(name = "rocksdb")]
    RocksDb,
    /// Debian's programs for networks, disks and signatures.
    SystemTools,
    ControlPlane,
    Prometheus,
    Builder,
    Helm,
    Sshd,
    Alertmanager,
    BlackboxExporter,
    Gitea,
    Kafka,
    Mail,
    Browser,
    Sops,
    /// Only if that takes no build.
    #[value(name = "argocd")]
    ArgoCd,
    /// Only if an earlier run has built it.
    Flux,
    Dex,
    #[value(name = "prometheus-3")]
    Prometheus3,
    #[value(name = "victoriametrics")]
    VictoriaMetrics,
    /// A small Spring Boot program.
    Spring,
    /// Argo Rollouts and Flagger.
    Delivery,
    Keda,
    /// The OpenTelemetry Collector.
    Collector,
    /// Only from conda-forge.
    #[value(name = "opensearch")]
    OpenSearch,
    Kyverno,
    Nodes,
    StackImages,
    Released,
}

/// A usual set of parts.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Parts {
    /// What compiling needs: RocksDB
    Build,
    /// What the demo needs: RocksDB, control plane, KWOK, Prometheus
    Demo,
    /// The same, with the builder, Helm and real nodes: what `incidents` and `accept chart` need
    Node,
    /// Everything that the tests of the crates need
    All,
}

impl Parts {
    /// The set with more parts.
    pub(crate) fn and(self, more: impl IntoIterator<Item = Part>) -> Vec<Part> {
        Vec::from(self).into_iter().chain(more).collect()
    }
}

impl From<Parts> for Vec<Part> {
    fn from(parts: Parts) -> Self {
        use Part::*;
        match parts {
            Parts::Build => vec![RocksDb],
            Parts::Demo => Parts::Build.and([ControlPlane, Prometheus]),
            Parts::Node => {
                Parts::Demo.and([SystemTools, Builder, Helm, Alertmanager, Gitea, Nodes])
            }
            Parts::All => Parts::Demo.and([
                SystemTools,
                Builder,
                Helm,
                Sshd,
                Alertmanager,
                Gitea,
                Kafka,
                Mail,
                Browser,
                Sops,
                ArgoCd,
                Flux,
            ]),
        }
    }
}

impl Part {
    pub(super) fn name(self) -> String {
        let value = self.to_possible_value();
        value
            .map(|value| value.get_name().to_owned())
            .unwrap_or_default()
    }

    /// Gives the variables by which others find it.
    pub(super) fn prepare(
        self,
        workspace: &Workspace,
        so_far: &Prepared,
    ) -> Result<Vec<(String, PathBuf)>> {
        match self {
            Self::RocksDb => rocksdb::fetch_or_build(workspace),
            Self::SystemTools => packages::install_missing(packages::TO_TEST).map(|()| Vec::new()),
            Self::ControlPlane => controlplane::build(workspace),
            Self::Prometheus => prometheus::find(workspace),
            Self::Builder => builder::build(workspace),
            Self::Helm => helm::find(workspace),
            Self::Sshd => sshd::find(workspace),
            Self::Alertmanager => alertmanager::find(workspace),
            Self::BlackboxExporter => blackbox::find(workspace),
            Self::Gitea => gitea::find(workspace),
            Self::Kafka => receivers::kafka(workspace),
            Self::Mail => receivers::mail(workspace),
            Self::Browser => dashboard::browser(workspace).map(|()| Vec::new()),
            Self::Sops => sops::find(workspace),
            Self::ArgoCd => Deployer::ArgoCd.find(workspace),
            Self::Flux => Deployer::Flux.find(workspace),
            Self::Dex => counterparts::DEX.build(workspace),
            Self::Prometheus3 => counterparts::PROMETHEUS_3.build(workspace),
            Self::VictoriaMetrics => counterparts::VICTORIAMETRICS.build(workspace),
            Self::Spring => spring::build(workspace),
            Self::Delivery => counterparts::DELIVERY.build(workspace),
            Self::Keda => counterparts::KEDA.build(workspace),
            Self::Collector => counterparts::COLLECTOR.build(workspace),
            Self::OpenSearch => opensearch::find(workspace),
            Self::Kyverno => counterparts::KYVERNO.build(workspace),
            Self::Nodes => node::build(workspace),
            Self::StackImages => node::stack_images(workspace),
            Self::Released => released::build(workspace, so_far),
        }
    }
}
