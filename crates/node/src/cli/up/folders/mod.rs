//! Turns the folders of a repository without `.regraft/` into Applications. `up` and `init` share it, so both write the same.
//!
//! ```text
//! Sources ─> candidates (name, namespace, objects) ─> the user's choice ─> fleet.yaml
//!                 └─> effect on a cluster ─> the list that the user chooses from
//! ```

pub(super) mod choice;
pub(super) mod effect;
pub(super) mod fleet_file;
mod names;

use super::{for_shell, usage};
use crate::cli::complain;
use clap::Args;
use regraft_manifests::{Sources, errors, of_spec};
use regraft_model::Object;
use regraft_model::config::{Conflicts, Fleet};
use regraft_model::problem::Problem;
use regraft_model::source::links::{is_within, resolved};
use regraft_model::text::{counted, one_line};
use regraft_process::failure::{Exit, Failure};
use regraft_render::{Deployable, base_folders, deployable_at, deployable_folders, did_you_mean};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Most folders that are built and listed. Each costs a build, and a dry run for each object.
const MAX_CANDIDATES: usize = 100;
/// Every cluster has these namespaces.
const BUILT_IN_NAMESPACES: [&str; 4] = ["default", "kube-node-lease", "kube-public", "kube-system"];
const HEADING: &str = "Repository without .regraft/";

#[derive(Args, Default)]
pub(super) struct FolderArgs {
    /// Deploy this folder, given from the repository's root; may be repeated [default: list the folders, and ask]
    #[arg(long = "path", value_name = "FOLDER", help_heading = HEADING)]
    paths: Vec<String>,
    /// The namespace for objects that do not specify one [default: the folder's own namespace, or `default`]
    #[arg(short, long, value_name = "NAME", help_heading = HEADING)]
    namespace: Option<String>,
    /// Let Git overwrite values that kubectl or Helm set in existing objects [default: report such a conflict, and leave the object]
    #[arg(long, help_heading = HEADING)]
    force_conflicts: bool,
}

/// A folder, with the Application that it would become.
pub(super) struct Candidate {
    pub(super) folder: Deployable,
    pub(super) name: String,
    pub(super) namespace: String,
    pub(super) conflicts: Conflicts,
    pub(super) build: Build,
}

pub(super) enum Build {
    Objects(Vec<Object>),
    /// It needs charts or bases from elsewhere. regraft downloads them only once the user has chosen the folder.
    NeedsDownloads,
    Failed(String),
}

impl FolderArgs {
    pub(super) fn is_empty(&self) -> bool {
        self.paths.is_empty() && self.namespace.is_none() && !self.force_conflicts
    }

    /// Whether these Applications have exactly the given folders and the given namespace.
    pub(super) fn agree_with(&self, fleet: &Fleet) -> Result<bool, Failure> {
        let deployed = BTreeSet::from_iter(
            fleet
                .applications
                .values()
                .map(|application| application.path.clone()),
        );
        Ok((self.paths.is_empty() || self.paths()? == deployed) && !self.changes_any(fleet)?)
    }

    /// The folders of `--path` that none of these Applications deploys.
    pub(super) fn new_paths(&self, fleet: &Fleet) -> Result<BTreeSet<String>, Failure> {
        let mut paths = self.paths()?;
        for application in fleet.applications.values() {
            paths.remove(&application.path);
        }
        Ok(paths)
    }

    /// Whether `--namespace` or `--force-conflicts` would change one of these Applications.
    pub(super) fn changes_any(&self, fleet: &Fleet) -> Result<bool, Failure> {
        let paths = self.paths()?;
        let mut named = fleet
            .applications
            .values()
            .filter(|application| paths.is_empty() || paths.contains(&application.path));
        Ok(named.any(|application| {
            let moves = self
                .namespace
                .as_ref()
                .is_some_and(|namespace| application.namespace != *namespace);
            moves || (self.force_conflicts && application.conflicts != Conflicts::Force)
        }))
    }

    /// The folders of `--path` as Applications write them: `./apps/shop/` is `apps/shop`, and `.` is the empty path.
    pub(super) fn paths(&self) -> Result<BTreeSet<String>, Failure> {
        let normal = |path: &String| {
            let path = path.trim().replace('\\', "/");
            if path.split('/').any(|name| name == "..") {
                let message = format!("--path `{path}` contains `..`");
                return Err(usage(
                    "UnsafePath",
                    message,
                    "give the folder's path relative to the repository's root",
                ));
            }
            Ok(resolved("", &path))
        };
        self.paths.iter().map(normal).collect()
    }
}

/// The folders of `--path`, or else all that can be deployed.
pub(super) fn candidates(sources: &Sources, args: &FolderArgs) -> Result<Vec<Candidate>, Failure> {
    let paths = args.paths()?;
    let folders = if paths.is_empty() {
        search(sources)?
    } else {
        let named = paths.iter().map(|path| named_folder(sources, path));
        named.collect::<Result<_, _>>()?
    };
    if folders.len() > 1 {
        complain(&format!("Building {}\n", counted(folders.len(), "folder")));
    }
    let repository = names::of_repository(sources);
    let mut candidates = Vec::new();
    for folder in folders {
        let name = names::of_folder(&repository, &folder.path);
        candidates.push(Candidate::new(sources, folder, name, args)?);
    }
    Ok(candidates)
}

fn search(sources: &Sources) -> Result<Vec<Deployable>, Failure> {
    const ACTION: &str = "name the folder with your manifests: --path FOLDER";
    let files = sources.files_below("").map_err(|failure| {
        failure.and(usage(
            "NoFolder",
            "regraft cannot search the whole repository",
            ACTION,
        ))
    })?;
    let folders = deployable_folders(&files);
    if folders.is_empty() {
        return Err(usage(
            "NotConfigured",
            "found no Kubernetes manifests, kustomization or chart in the repository",
            "check the repository and the branch",
        ));
    }
    if folders.len() > MAX_CANDIDATES {
        let message = format!(
            "the repository has {} deployable folders, and regraft lists at most {MAX_CANDIDATES}",
            folders.len()
        );
        return Err(usage("NoFolder", message, ACTION));
    }
    let bases = base_folders(&files);
    if !bases.is_empty() {
        complain(&format!(
            "Skipping {}, which other folders use as a base. To deploy one of these, name it with --path.\n",
            one_line(
                &bases
                    .iter()
                    .map(|path| shown(path))
                    .collect::<Vec<_>>()
                    .join(", ")
            )
        ));
    }
    Ok(folders)
}

fn named_folder(sources: &Sources, path: &str) -> Result<Deployable, Failure> {
    const ACTION: &str = "leave --path out to list the folders that regraft can deploy";
    if sources.folders(path).next().is_none() {
        let suggestion = did_you_mean(path, sources.folders("").map(String::as_str));
        let message = format!("the repository has no folder `{path}`{suggestion}");
        return Err(Failure::new(Exit::NotFound, "PathMissing", message, ACTION));
    }
    let files = sources.files_below(path)?;
    deployable_at(&files, path).ok_or_else(|| {
        let mut below = deployable_folders(&files)
            .into_iter()
            .map(|folder| folder.path);
        let action = match below.find(|inner| is_within(inner, path)) {
            Some(inner) => format!(
                "name a folder below it, such as --path {}",
                for_shell(Path::new(&inner))
            ),
            None => ACTION.to_owned(),
        };
        let message = format!(
            "`{}` has no manifests, kustomization or chart of its own",
            shown(path)
        );
        usage("NothingToApply", message, action)
    })
}

impl Candidate {
    /// Without `--namespace`, the objects of a first build show which namespace the folder is meant for.
    fn new(
        sources: &Sources,
        folder: Deployable,
        name: String,
        args: &FolderArgs,
    ) -> Result<Self, Failure> {
        let namespace = args.namespace.as_deref();
        let first = namespace.unwrap_or(BUILT_IN_NAMESPACES[0]);
        let mut build = Build::new(sources, &folder, &name, first)?;
        let namespace = match (&build, namespace) {
            (Build::Objects(objects), None) => own_namespace(objects).unwrap_or(first).to_owned(),
            _ => first.to_owned(),
        };
        if namespace != first {
            build = Build::new(sources, &folder, &name, &namespace)?;
        }
        Ok(Self {
            folder,
            name,
            namespace,
            conflicts: if args.force_conflicts {
                Conflicts::Force
            } else {
                Conflicts::default()
            },
            build,
        })
    }

    /// Whether a new cluster would lack the namespace. It depends only on Git, so `up` and `init` agree.
    pub(super) fn creates_namespace(&self) -> bool {
        let is_in_git = match &self.build {
            Build::Objects(objects) => namespaces(objects).any(|name| name == self.namespace),
            Build::NeedsDownloads | Build::Failed(_) => false,
        };
        !is_in_git && !BUILT_IN_NAMESPACES.contains(&self.namespace.as_str())
    }
}

impl Build {
    fn new(
        sources: &Sources,
        folder: &Deployable,
        name: &str,
        namespace: &str,
    ) -> Result<Self, Failure> {
        let spec =
            json!({"path": shown(&folder.path), "namespace": namespace, "exclude": folder.exclude});
        let application = of_spec(&spec)
            .map_err(|problem| usage(&problem.reason, problem.message, problem.action))?;
        let rendered = match sources.render(&application, Some(name)) {
            Ok(rendered) => rendered,
            Err(failure) => {
                let (message, _) = failure.first().unwrap_or_default();
                return Ok(Self::Failed(message.to_owned()));
            }
        };
        let first: Option<&Problem> = errors(&rendered.problems).next();
        Ok(match first {
            Some(problem) if problem.reason == "NotLocked" => Self::NeedsDownloads,
            // The Application is in no file yet.
            Some(problem) if problem.location == application.location => {
                Self::Failed(problem.message.clone())
            }
            Some(problem) => Self::Failed(format!("{}: {}", problem.location, problem.message)),
            None => Self::Objects(
                rendered
                    .objects
                    .into_iter()
                    .map(|built| built.object)
                    .collect(),
            ),
        })
    }
}

/// The only Namespace among the objects. Otherwise the namespace of most objects, if every object specifies one.
fn own_namespace(objects: &[Object]) -> Option<&str> {
    if let [only] = Vec::from_iter(namespaces(objects)).as_slice() {
        return Some(only);
    }
    let mut counts = BTreeMap::<&str, usize>::new();
    for object in objects
        .iter()
        .filter(|object| !object.namespace().is_empty())
    {
        *counts.entry(object.namespace()).or_default() += 1;
    }
    if counts.contains_key(BUILT_IN_NAMESPACES[0]) {
        return None;
    }
    let most_used = counts.into_iter().max_by_key(|(_, count)| *count);
    most_used.map(|(name, _)| name)
}

fn namespaces(objects: &[Object]) -> impl Iterator<Item = &str> {
    let is_namespace = |object: &&Object| (object.group(), object.kind()) == ("", "Namespace");
    objects.iter().filter(is_namespace).map(Object::name)
}

/// A path as users write it.
pub(super) fn shown(path: &str) -> &str {
    if path.is_empty() { "." } else { path }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::cli::shared_by_tests::folder_of;

    pub(in crate::cli::up) fn service(metadata: &str) -> String {
        format!("apiVersion: v1\nkind: Service\nmetadata: {{{metadata}}}\n")
    }

    pub(in crate::cli::up) fn found(
        files: &[(&str, &str)],
        paths: &[&str],
    ) -> Result<Vec<Candidate>, Failure> {
        let folder = folder_of(files);
        let args = FolderArgs {
            paths: paths.iter().map(|path| (*path).to_owned()).collect(),
            ..FolderArgs::default()
        };
        candidates(&Sources::read(folder.path())?, &args)
    }

    #[test]
    fn a_folder_gets_its_own_namespace_and_creates_it_unless_git_does() {
        let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: blog}\n";
        let (plain, placed) = (service("name: web"), service("name: web, namespace: shop"));
        let files = [
            ("blog/namespace.yaml", namespace),
            ("blog/web.yaml", &plain),
            ("plain/web.yaml", &plain),
            ("shop/web.yaml", &placed),
        ];
        let candidates = found(&files, &[]).unwrap();
        let namespaces = candidates
            .iter()
            .map(|candidate| (candidate.namespace.as_str(), candidate.creates_namespace()));
        assert_eq!(
            Vec::from_iter(namespaces),
            [("blog", false), ("default", false), ("shop", true)]
        );
    }

    #[test]
    fn a_path_works_as_people_type_it_or_gets_a_reason() {
        let web = service("name: web");
        let files = [("apps/shop/web.yaml", web.as_str()), ("docs/index.md", "")];
        for typed in ["./apps/shop/", "/apps/shop", r"apps\shop", " apps//shop"] {
            assert_eq!(found(&files, &[typed]).unwrap()[0].folder.path, "apps/shop");
        }
        let refusals = ["apps/shp", "docs", "../shop"]
            .map(|path| found(&files, &[path]).err().unwrap().to_string());
        insta::assert_snapshot!(refusals.concat(), @"
        error: PathMissing: the repository has no folder `apps/shp`; did you mean `apps/shop`?
          next: leave --path out to list the folders that regraft can deploy
        error: NothingToApply: `docs` has no manifests, kustomization or chart of its own
          next: leave --path out to list the folders that regraft can deploy
        error: UnsafePath: --path `../shop` contains `..`
          next: give the folder's path relative to the repository's root
        ");
    }
}
