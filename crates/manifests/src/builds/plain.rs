//! Plain manifests with `kustomize` or `postBuild` options, or with sources. The helper generates a kustomization for them.

use regraft_build::{Entry, Failure, Files, Found, Helm, Kustomize, Variables};
use regraft_model::config::Application;
use regraft_model::source::links::is_within;
use regraft_render::leaves_out;

/// Keeps excluded files out of the generated kustomization. Options can still name them.
pub(super) struct Included<'a> {
    pub(super) files: &'a dyn Files,
    pub(super) application: &'a Application,
}

impl Included<'_> {
    /// Whether a folder without a kustomization or a chart needs kustomize. With `helm` options, its chart is missing.
    pub(super) fn needs_kustomize(&self) -> bool {
        let options = &self.application.build;
        if self.is_fetched() {
            // `regraft import` names a release for each folder of another repository, which may be a chart.
            let release = options.helm.release.clone();
            return options.helm
                == Helm {
                    release,
                    ..Helm::default()
                };
        }
        options.helm == Helm::default()
            && (options.deployer.is_some()
                || options.kustomize != Kustomize::default()
                || options.variables != Variables::default())
            && !matches!(self.files.find(&self.application.path), Ok(Found::Nothing))
    }

    /// Whether the folder exists, and may hold files that only a build sees.
    pub(super) fn is_fetched(&self) -> bool {
        !self.application.build.sources.is_nothing()
            && !matches!(self.files.find(&self.application.path), Ok(Found::Nothing))
    }

    fn is_excluded(&self, path: &str) -> bool {
        is_within(path, &self.application.path) && leaves_out(self.application, path)
    }
}

impl Files for Included<'_> {
    fn find(&self, path: &str) -> Result<Found, Failure> {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let is_own_kustomization =
            folder == self.application.path && name.to_lowercase().starts_with("kustomization");
        match is_own_kustomization && self.is_excluded(path) {
            true => Ok(Found::Nothing),
            false => self.files.find(path),
        }
    }

    fn read(&self, at: &str) -> Result<Vec<u8>, Failure> {
        self.files.read(at)
    }

    fn list(&self, at: &str) -> Result<Vec<Entry>, Failure> {
        let mut entries = self.files.list(at)?;
        entries
            .retain(|it| !self.is_excluded(format!("{at}/{}", it.name).trim_start_matches("./")));
        Ok(entries)
    }
}
