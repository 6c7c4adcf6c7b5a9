//! Go programs of other projects that plays meet. Each set is the `tool` directives of a module below `tests`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};

use super::{cache, go};
use crate::progress::Progress;
use crate::run;
use crate::workspace::Workspace;

/// Nobody measures these programs, so the compiler neither optimises nor inlines.
const FLAGS: [&str; 2] = ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"];

pub(super) const DEX: Counterpart = Counterpart {
    name: "dex",
    title: "Dex",
    usual_time: Duration::from_secs(60),
    variable: "REGRAFT_DEX",
    program: "dex",
    manifests: &[],
};

pub(super) const PROMETHEUS_3: Counterpart = Counterpart {
    name: "prometheus-3",
    title: "Prometheus 3",
    usual_time: Duration::from_secs(3 * 60),
    variable: "REGRAFT_PROMETHEUS_3",
    program: "prometheus",
    manifests: &[],
};

pub(super) const VICTORIAMETRICS: Counterpart = Counterpart {
    name: "victoriametrics",
    title: "VictoriaMetrics",
    usual_time: Duration::from_secs(60),
    variable: "REGRAFT_VICTORIAMETRICS",
    program: "victoria-metrics",
    manifests: &[],
};

pub(super) const DELIVERY: Counterpart = Counterpart {
    name: "delivery",
    title: "Argo Rollouts and Flagger",
    usual_time: Duration::from_secs(6 * 60),
    variable: "REGRAFT_FLAGGER",
    program: "flagger",
    manifests: &[
        (
            "github.com/argoproj/argo-rollouts",
            "manifests/crds/*crd.yaml",
        ),
        ("github.com/fluxcd/flagger", "artifacts/flagger/*crd.yaml"),
    ],
};

pub(super) const KEDA: Counterpart = Counterpart {
    name: "keda",
    title: "KEDA",
    usual_time: Duration::from_secs(10 * 60),
    variable: "REGRAFT_KEDA",
    program: "operator",
    manifests: &[("github.com/kedacore/keda/v2", "config/crd/bases/*.yaml")],
};

pub(super) const COLLECTOR: Counterpart = Counterpart {
    name: "collector",
    title: "OpenTelemetry Collector",
    usual_time: Duration::from_secs(2 * 60),
    variable: "REGRAFT_COLLECTOR",
    program: "collector",
    manifests: &[],
};

pub(super) const KYVERNO: Counterpart = Counterpart {
    name: "kyverno",
    title: "Kyverno",
    usual_time: Duration::from_secs(8 * 60),
    variable: "REGRAFT_KYVERNO",
    program: "kyverno",
    // The whole installation, which has the CRDs.
    manifests: &[(
        "github.com/kyverno/kyverno",
        "config/install-latest-testing.yaml",
    )],
};

/// Programs that are built together, into one folder.
pub(super) struct Counterpart {
    /// Its folder below `tests`, and in the cache.
    name: &'static str,
    title: &'static str,
    usual_time: Duration,
    /// The testbed finds `program` by it, and the others beside that.
    variable: &'static str,
    program: &'static str,
    /// Each Go module, and a shell pattern for its files with CRDs. They go into the folder `crds`.
    manifests: &'static [(&'static str, &'static str)],
}

impl Counterpart {
    /// Builds it unless the cache has it. Gives its variable.
    pub(super) fn build(&self, workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
        let module = workspace.root.join("tests").join(self.name);
        let version = go::version_of(&module, &FLAGS.concat())?;
        let folder = workspace.cache.join(self.name).join(version);
        let _lock = cache::lock(&workspace.cache, self.name)?;
        if !folder.exists() {
            self.compile(workspace, &module, &folder)?;
        }
        Ok(vec![(self.variable.to_owned(), folder.join(self.program))])
    }

    fn compile(&self, workspace: &Workspace, module: &Path, folder: &Path) -> Result<()> {
        let title = format!("{} (once per machine)", self.title);
        let mut progress = Progress::start(&title, self.usual_time);
        let temporary = folder.with_file_name("new");
        cache::fresh(&temporary)?;
        let mut compiler = go::go(module);
        compiler
            // The tag leaves the SDKs of all clouds out of Prometheus, a third of its packages. No other program knows it.
            .args(["build", "-mod=readonly", "-tags=remove_all_sd"])
            .args(FLAGS)
            .arg("-o")
            .arg(&temporary)
            .arg("tool");
        let log = workspace.cache.join(format!("logs/{}.log", self.name));
        run::watched(&mut compiler, &log, &mut progress, || None)?;
        for &(name, pattern) in self.manifests {
            let root = run::captured(go::go(module).args(["list", "-m", "-f", "{{.Dir}}", name]))?;
            let mut copy = Command::new("sh");
            copy.args(["-c", r#"install -D -m 644 -t "$0" "$1"/$2"#])
                .arg(temporary.join("crds"))
                .args([root.trim(), pattern]);
            run::captured(&mut copy)?;
        }
        std::fs::rename(&temporary, folder)
            .with_context(|| format!("put {} in place", folder.display()))?;
        progress.finish();
        Ok(())
    }
}
