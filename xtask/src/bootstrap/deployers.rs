//! Real Flux and real Argo CD, for the tests of healing beside them.
//!
//! conda-forge has Argo CD ready in seconds; its Go module does not build outside its repository. Flux comes from Go modules,
//! which takes minutes, so it is built only on request.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::ValueEnum;

use super::conda::{self, Download};
use super::{Part, cache, go};
use crate::progress::Progress;
use crate::run;
use crate::workspace::Workspace;

const ARGOCD: Download = Download {
    name: "argocd",
    packages: &[
        "argocd-cli=3.4.3",
        "redis-server=8.8.0",
        "kustomize=5.8.1",
        "kubernetes-helm=3.19.0",
    ],
    files: &[
        "bin/argocd",
        "bin/redis-server",
        "bin/kustomize",
        "bin/helm",
    ],
};
const FLUX_MODULE: &str = "tests/flux";
const FLUX_CONTROLLERS: [&str; 3] = [
    "github.com/fluxcd/source-controller",
    "github.com/fluxcd/kustomize-controller",
    "github.com/fluxcd/helm-controller",
];
const FLUX_OPERATOR: &str = "github.com/controlplaneio-fluxcd/flux-operator";
/// The compiler optimises as in Flux's releases, because `bench peers` measures these programs.
const FLUX_FLAGS: &str = "-ldflags=-s -w";
const FLUX_BUILD_TIME: Duration = Duration::from_secs(12 * 60);

/// The tool that applies Git to a cluster instead of regraft.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Deployer {
    Flux,
    #[value(name = "argocd")]
    ArgoCd,
}

impl Deployer {
    /// The one that a driver's arguments ask for.
    pub(crate) fn named_in(args: &[String]) -> Option<Self> {
        let words = args.iter().flat_map(|arg| arg.split('='));
        let name = words.skip_while(|word| *word != "--deployer").nth(1)?;
        Self::from_str(name, false).ok()
    }

    /// The argument that asks a driver for it.
    pub(crate) fn argument(self) -> String {
        match self {
            Self::Flux => "--deployer=flux".to_owned(),
            Self::ArgoCd => "--deployer=argocd".to_owned(),
        }
    }

    pub(crate) fn part(self) -> Part {
        match self {
            Self::Flux => Part::Flux,
            Self::ArgoCd => Part::ArgoCd,
        }
    }

    /// Gives the variable by which the testbed finds one of its programs, and the others beside it; none if that takes a build.
    pub(super) fn find(self, workspace: &Workspace) -> Result<Vec<(String, PathBuf)>> {
        let (variable, program) = match self {
            Self::Flux => (
                "REGRAFT_FLUX",
                Some(flux_folder(workspace)?.join("source-controller")),
            ),
            Self::ArgoCd => (
                "REGRAFT_ARGOCD",
                conda::fetch(workspace, &ARGOCD)?.map(|folder| folder.join("argocd")),
            ),
        };
        let program = program.filter(|program| program.exists());
        Ok(Vec::from_iter(
            program.map(|program| (variable.to_owned(), program)),
        ))
    }

    /// Builds or fetches it. Gives the parts that a play beside it needs.
    pub(crate) fn require(self, workspace: &Workspace) -> Result<[Part; 3]> {
        if self == Self::Flux {
            let folder = flux_folder(workspace)?;
            let _lock = cache::lock(&workspace.cache, "flux")?;
            if !folder.exists() {
                build_flux(workspace, &folder)?;
            }
        }
        ensure!(
            !self.find(workspace)?.is_empty(),
            "Argo CD comes from conda-forge: put micromamba on the PATH, or use --deployer flux"
        );
        Ok([self.part(), Part::Builder, Part::SystemTools])
    }
}

fn flux_folder(workspace: &Workspace) -> Result<PathBuf> {
    let version = go::version_of(&workspace.root.join(FLUX_MODULE), FLUX_FLAGS)?;
    Ok(workspace.cache.join("flux").join(version))
}

/// Puts the controllers into the folder, and their CRDs into its `crds`.
fn build_flux(workspace: &Workspace, folder: &Path) -> Result<()> {
    let mut progress = Progress::start("Flux (once per machine)", FLUX_BUILD_TIME);
    let module = workspace.root.join(FLUX_MODULE);
    let temporary = folder.with_file_name("new");
    cache::fresh(&temporary)?;
    let mut compile = go::go(&module);
    let operator = format!("{FLUX_OPERATOR}/cmd/operator");
    compile
        .args(["build", "-mod=readonly", FLUX_FLAGS, "-o"])
        .arg(&temporary)
        .arg("-modfile")
        .arg(with_operator_page(
            &module,
            &folder.with_file_name("operator"),
        )?)
        .args(FLUX_CONTROLLERS)
        .arg(operator);
    let log = workspace.cache.join("logs/flux.log");
    run::watched(&mut compile, &log, &mut progress, || None)?;
    let list = [
        "list",
        "-m",
        "-f",
        "{{.Dir}}/config/crd/bases/.",
        FLUX_OPERATOR,
    ];
    for definitions in run::captured(go::go(&module).args(list).args(FLUX_CONTROLLERS))?.lines() {
        copy(definitions, &temporary.join("crds"))?;
    }
    std::fs::rename(&temporary, folder)
        .with_context(|| format!("put {} in place", folder.display()))?;
    progress.finish();
    Ok(())
}

/// Flux Operator embeds a web page that its module lacks. Gives a `go.mod` that names a copy with an empty page.
fn with_operator_page(module: &Path, scratch: &Path) -> Result<PathBuf> {
    cache::fresh(scratch)?;
    run::captured(go::go(module).args(["mod", "download", FLUX_OPERATOR]))?;
    let list = ["list", "-m", "-f", "{{.Dir}}/.", FLUX_OPERATOR];
    let (sources, file) = (scratch.join("sources"), scratch.join("go.mod"));
    copy(run::captured(go::go(module).args(list))?.trim(), &sources)?;
    std::fs::create_dir(sources.join("web/dist"))?;
    std::fs::write(sources.join("web/dist/index.html"), "")?;
    std::fs::copy(module.join("go.sum"), scratch.join("go.sum"))?;
    let required = std::fs::read_to_string(module.join("go.mod"))?;
    std::fs::write(
        &file,
        format!("{required}replace {FLUX_OPERATOR} => {sources:?}\n"),
    )?;
    Ok(file)
}

fn copy(folder: &str, to: &Path) -> Result<()> {
    let mut copy = Command::new("cp");
    run::captured(
        copy.args(["--recursive", "--no-preserve=mode", folder])
            .arg(to),
    )
    .map(drop)
}
