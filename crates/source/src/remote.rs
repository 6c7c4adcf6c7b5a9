//! The remote bases, files and charts that the kustomizations of an application name.
//!
//! ```text
//! $operator@0123456789abcdef/    the mount of one repository, file or chart
//! $remote:ADDRESS                a link into that mount: the builder parses no address
//! ```
//!
//! Assumptions: the build reports files that are missing or broken, so the search skips them.

use crate::chart::digest_of;
use crate::error::problem;
use crate::upstream::{Upstream, is_address, parse};
use crate::wanted::{join, read, refuse_secret};
use regraft_build::{Files, Found, Helm, Kustomize, Tool, Variables, tool_of};
use regraft_model::config::Application;
use regraft_model::sources::{Source, is_plain_name, mount_point};
use regraft_model::{Location, Problem};
use regraft_render::{Dependency, KUSTOMIZATIONS, kustomization, leaves_out};
use std::collections::{BTreeSet, VecDeque};

/// Begins the path of a link. The builder has the same text.
pub(crate) const LINK: &str = "$remote:";
/// Repositories, files and charts of one application: each is a download.
const MAX_REMOTES: usize = 64;
/// Remote bases that lead to each other. A member needs one more build for each level.
const MAX_DEPTH: usize = 8;
/// Folders that the search enters. No build finishes that many in its time.
const MAX_FOLDERS: usize = 10_000;
/// Hex digits in the name of a mount. The builder recognizes mounts by them.
const ID_DIGITS: usize = 16;

/// One address in a kustomization.
pub(crate) struct Remote {
    pub(crate) upstream: Upstream,
    pub(crate) location: Location,
    /// The path that the builder asks for.
    pub(crate) link: String,
    /// Where the upstream is mounted. A new pin does not change it.
    pub(crate) root: String,
    /// Where the link leads.
    pub(crate) target: String,
}

/// An entry of a kustomization.
enum Named {
    Local(String),
    Remote(Box<Remote>),
}

/// Calls `mount` for each address, and searches its content too if `mount` says that it is here.
pub(crate) fn search(
    files: &dyn Files,
    application: &Application,
    mount: &mut dyn FnMut(&Remote) -> bool,
) -> Vec<Problem> {
    let (mut problems, mut folders, mut roots) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
    let first = entry_points(files, application).into_iter();
    let mut waiting: VecDeque<_> = first.map(|named| (named, 0)).collect();
    while let Some((named, depth)) = waiting.pop_front() {
        match named {
            Err(invalid) => problems.push(invalid),
            Ok(Named::Local(path)) => {
                let Ok(Found::Folder { at }) = files.find(&path) else {
                    continue;
                };
                if folders.len() < MAX_FOLDERS && folders.insert(at.clone()) {
                    let inner = named_in(files, &at).into_iter();
                    waiting.extend(inner.map(|named| (named, depth)));
                }
            }
            Ok(Named::Remote(remote)) => {
                roots.insert(remote.root.clone());
                if roots.len() > MAX_REMOTES || depth >= MAX_DEPTH {
                    problems.push(remote.out_of_range());
                    break;
                }
                if mount(&remote) && matches!(remote.upstream, Upstream::Source(Source::Git { .. }))
                {
                    problems.extend(remote.missing_folder(files));
                    waiting.push_back((Ok(Named::Local(remote.target.clone())), depth + 1));
                }
            }
        }
    }
    problems
}

/// Whether a path is in the mount of a [`Remote`].
pub(crate) fn is_in_remote(path: &str) -> bool {
    let root = path.split('/').next().unwrap_or(path);
    let id = root.rsplit_once('@').map(|(_, id)| id.len());
    root.starts_with('$') && id == Some(ID_DIGITS)
}

impl Remote {
    fn named(upstream: Upstream, path: &str, address: &str, location: Location) -> Named {
        let name = match &upstream {
            Upstream::Source(Source::Chart { name, .. }) => name.as_str(),
            Upstream::Source(Source::Git { url, .. }) | Upstream::File(url) => {
                url.rsplit('/').next().unwrap_or_default()
            }
        };
        // kustomize refuses two dots within a name.
        let is_usable = is_plain_name(name) && !name.contains("..");
        let name = if is_usable { name } else { "remote" };
        let digest = digest_of(upstream.to_string().as_bytes());
        let id = &digest[digest.len() - ID_DIGITS..];
        let root = mount_point(&format!("{name}@{id}"));
        Named::Remote(Box::new(Self {
            link: format!("{LINK}{address}"),
            target: join(&root, path),
            root,
            upstream,
            location,
        }))
    }

    fn out_of_range(&self) -> Problem {
        let message = format!(
            "the application has more than {MAX_REMOTES} remote bases, files and charts, or more than {MAX_DEPTH} levels of them"
        );
        let action = "split the application, or copy the remote files into your repository";
        problem(self.location.clone(), "OutOfRange", &message, action)
    }

    fn missing_folder(&self, files: &dyn Files) -> Option<Problem> {
        let Ok(Found::Nothing | Found::File { .. }) = files.find(&self.target) else {
            return None;
        };
        let folder = self.target.split_once('/').map_or("", |(_, folder)| folder);
        let message = format!("{} has no folder `{folder}`", self.upstream);
        let action = "correct the path; a submodule needs `submodules: true` in the Application";
        Some(problem(
            self.location.clone(),
            "PathMissing",
            &message,
            action,
        ))
    }
}

/// The folders and addresses that a build gives to kustomize.
fn entry_points(files: &dyn Files, application: &Application) -> Vec<Result<Named, Problem>> {
    let Application { path, build, .. } = application;
    let has_options = build.deployer.is_some()
        || build.kustomize != Kustomize::default()
        || build.variables != Variables::default();
    let is_built = !build.sources.is_nothing() || (has_options && build.helm == Helm::default());
    let tool = tool_of(files, path).ok().flatten();
    let folders = match tool.filter(|(_, file)| !leaves_out(application, file)) {
        Some((Tool::Kustomize, _)) => vec![path.clone()],
        None if is_built => kustomizations_below(files, application),
        Some(_) => Vec::new(),
        None => return Vec::new(),
    };
    let components = build.kustomize.components.iter();
    let components = components.map(|name| entry(path, name, application.location.clone()));
    let folders = folders.into_iter().map(|folder| Ok(Named::Local(folder)));
    folders.chain(components).collect()
}

/// The folders that a generated kustomization takes in with their own kustomization.
fn kustomizations_below(files: &dyn Files, application: &Application) -> Vec<String> {
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    let mut waiting = vec![application.path.clone()];
    while let Some(folder) = waiting.pop() {
        let Ok(Found::Folder { at }) = files.find(&folder) else {
            continue;
        };
        if seen.len() >= MAX_FOLDERS || !seen.insert(at.clone()) {
            continue;
        }
        let entries = files.list(&at).unwrap_or_default();
        let mut names = entries.iter().map(|entry| entry.name.as_str());
        if folder != application.path && names.any(|name| KUSTOMIZATIONS.contains(&name)) {
            found.push(at);
            continue;
        }
        let inner = entries
            .iter()
            .filter(|entry| entry.is_folder && !entry.name.starts_with('.'))
            .map(|entry| join(&folder, &entry.name));
        waiting.extend(inner.filter(|path| !leaves_out(application, path)));
    }
    found
}

/// The entries of the kustomization in a folder.
fn named_in(files: &dyn Files, folder: &str) -> Vec<Result<Named, Problem>> {
    let written = KUSTOMIZATIONS.iter().find_map(|name| {
        let file = join(folder, name);
        let bytes = read(files, &file).ok().flatten()?;
        Some(kustomization(&file, &bytes))
    });
    let Some(written) = written else {
        return Vec::new();
    };
    let mut all = Vec::new();
    for (name, location) in written.bases {
        all.push(entry(folder, &name, location));
    }
    for name in written.plugins.iter().filter(|name| !name.contains(':')) {
        all.push(Ok(Named::Local(join(folder, name))));
    }
    let home = join(folder, &written.chart_home);
    for wanted in written.charts {
        if !wanted.repository.is_empty() && !is_committed(files, &home, &wanted) {
            all.push(chart(wanted));
        }
    }
    all
}

fn entry(folder: &str, name: &str, location: Location) -> Result<Named, Problem> {
    if !is_address(name) {
        return Ok(Named::Local(join(folder, name)));
    }
    let address = name.strip_prefix("git::").unwrap_or(name);
    refuse_secret(address, &location)?;
    let Some((upstream, path)) = parse(address) else {
        let message = "the URL must point to a folder in a Git repository, or to a file; a file's URL cannot have a query string";
        let action =
            "write it as `https://HOST/REPOSITORY//FOLDER?ref=TAG` or `https://HOST/FILE.yaml`";
        return Err(problem(location, "BadUrl", message, action));
    };
    Ok(Remote::named(upstream, &path, name, location))
}

/// kustomize downloads a chart only if its folder is absent.
fn is_committed(files: &dyn Files, home: &str, chart: &Dependency) -> bool {
    let Dependency { name, version, .. } = chart;
    let folder = if version.is_empty() {
        name.clone()
    } else {
        format!("{name}-{version}/{name}")
    };
    matches!(files.find(&join(home, &folder)), Ok(Found::Folder { .. }))
}

fn chart(wanted: Dependency) -> Result<Named, Problem> {
    let Dependency {
        name,
        version,
        repository,
        location,
    } = wanted;
    refuse_secret(&repository, &location)?;
    let has_scheme = matches!(
        repository.split_once("://"),
        Some(("oci" | "https" | "http", _))
    );
    if !has_scheme || repository.contains(['?', '#']) || !is_plain_name(&name) {
        let message = "`repo` and `name` do not identify a chart in a repository";
        let action = "begin `repo` with oci:// or https://, remove its query string, and write only the chart's name in `name`";
        return Err(problem(location, "BadUrl", message, action));
    }
    let address = format!("chart {name} {version} of {repository}");
    let source = Source::Chart {
        url: repository.trim_end_matches('/').to_owned(),
        name,
        version: if version.is_empty() {
            "*".to_owned()
        } else {
            version
        },
    };
    Ok(Remote::named(
        Upstream::Source(source),
        "",
        &address,
        location,
    ))
}
