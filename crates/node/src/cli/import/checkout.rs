//! The working copy that an import reads.

use super::fields::{list, text, text_or};
use crate::cli::Failure;
use crate::cli::sources::{Sources, errors, manifest_files, of_spec};
use regraft_model::Problem;
use regraft_model::config::CONFIG_FOLDER;
use regraft_render::values_of;
use serde_json::Value;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

pub(super) use regraft_render::KUSTOMIZATIONS;

/// An object, and the file that it comes from.
#[derive(Clone, PartialEq)]
pub(super) struct Found {
    pub(super) file: String,
    pub(super) object: Value,
}

pub(super) struct Checkout<'a> {
    pub(super) sources: &'a Sources,
    /// All documents of its YAML and JSON files, before any build.
    pub(super) written: Vec<Found>,
    /// Templates of charts that mention the tool's Applications.
    pub(super) templates: Vec<String>,
    /// For a file or folder, the places in `written` of the kustomizations that name it.
    included: BTreeMap<String, Vec<usize>>,
    /// The one branch that regraft will track.
    tracked: &'a str,
    /// The revisions of this repository that the objects follow, as far as the import has seen them.
    followed: RefCell<BTreeSet<String>>,
}

impl Found {
    pub(super) fn group(&self) -> &str {
        text(&self.object["apiVersion"])
            .split_once('/')
            .map_or("", |(group, _)| group)
    }

    pub(super) fn kind(&self) -> &str {
        text(&self.object["kind"])
    }

    pub(super) fn name(&self) -> &str {
        text(&self.object["metadata"]["name"])
    }

    pub(super) fn namespace(&self) -> &str {
        text_or(&self.object["metadata"]["namespace"], "default")
    }

    pub(super) fn spec(&self) -> &Value {
        &self.object["spec"]
    }

    pub(super) fn folder(&self) -> &str {
        self.file.rsplit_once('/').map_or("", |(folder, _)| folder)
    }

    /// The folder below `clusters/`; all folders down to `flux-system/`, if Flux is installed deeper.
    pub(super) fn cluster(&self) -> Option<String> {
        let parts = self.folder().split('/').skip_while(|it| *it != "clusters");
        let parts: Vec<&str> = parts.skip(1).collect();
        let depth = parts.iter().position(|it| *it == "flux-system");
        Some(parts.get(..depth.unwrap_or(1))?.join("-")).filter(|it| !it.is_empty())
    }
}

impl<'a> Checkout<'a> {
    /// Adds a line to `left` for each broken file that mentions the tool's group.
    pub(super) fn read(
        sources: &'a Sources,
        group: &str,
        left: &mut BTreeSet<String>,
    ) -> Result<Self, Failure> {
        let (mut written, mut templates) = (Vec::new(), Vec::new());
        for (file, text) in manifest_files(sources)? {
            let chart = file.split_once("templates/").map(|(chart, _)| chart);
            let is_template =
                chart.is_some_and(|it| sources.root().join(it).join("Chart.yaml").is_file());
            if is_template && text.contains(group) && text.contains("\nkind: Application") {
                templates.push(file.clone());
            }
            if is_template || file.starts_with(CONFIG_FOLDER) {
                continue;
            }
            let (objects, problems) = values_of(&file, text.as_bytes());
            if let Some(problem) = problems.first().filter(|_| text.contains(group)) {
                left.insert(format!(
                    "{}: not read: {}",
                    problem.location, problem.message
                ));
            }
            written.extend(objects.into_iter().map(|object| Found {
                file: file.clone(),
                object,
            }));
        }
        Ok(Self {
            sources,
            included: included(&written),
            written,
            templates,
            tracked: sources
                .branch()
                .filter(|it| *it != "HEAD")
                .unwrap_or("main"),
            followed: RefCell::default(),
        })
    }

    /// Checks the spec of an Application, and gives its objects. One that needs a download gives none.
    pub(super) fn objects(&self, spec: &Value) -> Result<Vec<Found>, String> {
        let application = of_spec(spec).map_err(|problem| problem.message)?;
        if !application.build.sources.is_nothing() {
            return Ok(Vec::new());
        }
        let rendered = self.sources.render(&application, None);
        let rendered = rendered.map_err(|it| regraft_model::text::one_line(&it.to_string()))?;
        let error = errors(&rendered.problems).find(|it| it.reason != "NotLocked");
        if let Some(Problem {
            location, message, ..
        }) = error
        {
            return Err(match location.file.starts_with(CONFIG_FOLDER) {
                true => message.clone(),
                false => format!("{location}: {message}"),
            });
        }
        let objects = rendered.objects.into_iter();
        Ok(objects
            .map(|it| Found {
                file: it.location.file,
                object: it.object.0,
            })
            .collect())
    }

    /// The outermost kustomizations that include a file. People may apply these by hand, with their patches.
    pub(super) fn overlays_of(&self, found: &Found) -> Vec<&Found> {
        let including = |path: &str| {
            let places = self.included.get(path).into_iter().flatten();
            places.map(|at| &self.written[*at]).collect::<Vec<_>>()
        };
        let (mut outermost, mut seen) = (Vec::new(), BTreeSet::new());
        let mut waiting = including(&found.file);
        while let Some(next) = waiting.pop() {
            if seen.insert(&next.file) {
                let above = including(next.folder());
                outermost.extend(above.is_empty().then_some(next));
                waiting.extend(above);
            }
        }
        outermost
    }

    /// Whether a folder has one of these files.
    pub(super) fn has(&self, folder: &str, names: &[&str]) -> bool {
        let is_there = |name: &&str| self.sources.root().join(folder).join(name).is_file();
        names.iter().any(is_there)
    }

    /// Whether a URL names this repository. Without remotes, it does if `path` is here.
    pub(super) fn is_this(&self, url: &str, path: &str) -> bool {
        match self.sources.remotes() {
            [] => self.sources.root().join(normal(path)).exists(),
            remotes => remotes.iter().any(|it| repository(it) == repository(url)),
        }
    }

    /// Whether regraft will track this branch. Remembers that an object follows it.
    pub(super) fn is_tracked(&self, branch: &str) -> bool {
        let branch = branch.trim_start_matches("refs/heads/");
        self.followed.borrow_mut().insert(branch.to_owned());
        self.means_tracked(branch)
    }

    fn means_tracked(&self, branch: &str) -> bool {
        branch == self.tracked || matches!((branch, self.tracked), ("" | "HEAD", "main" | "master"))
    }

    /// Tracks the main branch if no object followed the current one, as on a branch for the migration. Tells whether the
    /// import has to start over.
    pub(super) fn fall_back_to_main(&mut self) -> bool {
        let followed = self.followed.borrow();
        if followed.is_empty() || followed.iter().any(|it| self.means_tracked(it)) {
            return false;
        }
        let main = ["main", "master"]
            .into_iter()
            .find(|it| followed.contains(*it))
            .unwrap_or("main");
        std::mem::replace(&mut self.tracked, main) != main
    }

    /// Names the tracked branch if objects also follow other revisions.
    pub(super) fn branch_note(&self) -> Option<String> {
        let has_others = self
            .followed
            .borrow()
            .iter()
            .any(|it| !self.means_tracked(it));
        has_others.then(|| {
            format!(
                "note: let regraft track `{}`; other revisions of this repository became sources",
                self.tracked
            )
        })
    }
}

fn included(written: &[Found]) -> BTreeMap<String, Vec<usize>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (at, found) in written.iter().enumerate() {
        if KUSTOMIZATIONS.contains(&found.file.rsplit('/').next().unwrap_or_default()) {
            for name in ["resources", "bases", "components"]
                .iter()
                .flat_map(|it| list(&found.object[it]))
            {
                all.entry(normal(&format!("{}/{}", found.folder(), text(name))))
                    .or_default()
                    .push(at);
            }
        }
    }
    all
}

/// A path from the root, without `.`, `..` and slashes at its ends.
pub(super) fn normal(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/').filter(|part| !matches!(*part, "" | ".")) {
        match part {
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Owner and name, which tell a repository from others however it is reached.
fn repository(url: &str) -> String {
    let url = url.trim_end_matches('/').trim_end_matches(".git");
    let parts: Vec<&str> = url.rsplit(['/', ':']).take(2).collect();
    parts.join("/").to_lowercase()
}
