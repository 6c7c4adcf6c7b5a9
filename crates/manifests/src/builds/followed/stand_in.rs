//! Stand-ins for what regraft cannot build. Each workload is one object that holds a digest of the application's files, so
//! blame and reverts work as for a build in which every file matters to every workload.

use super::{Blobs, Reading, failed};
use regraft_alongside::named_object;
use regraft_model::deployer::{NOT_BUILT, NOT_DOWNLOADED};
use regraft_model::source::Built;
use regraft_model::source::links::{Lead, resolved};
use regraft_model::{BlobId, Problem, Severity};
use regraft_render::KUSTOMIZATIONS;
use regraft_repo::Error;
use std::collections::BTreeSet;

/// Most files and folders of one application.
const MAX_PATHS: usize = 10_000;

impl Reading<'_> {
    pub(super) fn stand_ins(&self, digest: &str, why: String) -> Built {
        let location = &self.application.location;
        let objects = self.recipe.workloads.iter().map(|key| {
            let mut object = named_object(key);
            object.0["metadata"]["annotations"]["files"] = digest.into();
            (object, location.clone())
        });
        let warning = Problem {
            location: location.clone(),
            severity: Severity::Warning,
            reason: NOT_BUILT.to_owned(),
            message: why,
            action: "no action is needed; without a build, regraft compares the values that run in the cluster with the commits"
                .to_owned(),
        };
        let retried = self.lacks_source.get().then(|| Problem {
            reason: NOT_DOWNLOADED.to_owned(),
            ..warning.clone()
        });
        Built {
            objects: objects.collect(),
            problems: [warning].into_iter().chain(retried).collect(),
        }
    }

    /// The files at or below some paths, and those that their kustomizations, charts and Jsonnet reach with `..`.
    pub(super) fn files_below(&self, paths: &[String]) -> Result<Blobs, Error> {
        let tree = self.repository.tree(self.revision)?;
        let (mut open, mut seen, mut files) = (paths.to_vec(), BTreeSet::new(), Blobs::new());
        while let Some(path) = open.pop() {
            if seen.len() > MAX_PATHS {
                return Err(failed(format!(
                    "the application has more than {MAX_PATHS} files and folders"
                )));
            }
            match tree.lead(&path)? {
                Lead::Folder(at) if seen.insert(at.clone()) => {
                    open.extend(tree.names(&at)?.iter().map(|(name, _)| resolved(&at, name)))
                }
                Lead::File(at) if !at.ends_with(".md") && seen.insert(at.clone()) => {
                    let (folder, name) = at.rsplit_once('/').unwrap_or(("", &at));
                    if KUSTOMIZATIONS.contains(&name)
                        || name == "Chart.yaml"
                        || name.ends_with("sonnet")
                    {
                        open.extend(regraft_model::source::links::upward_paths(
                            folder,
                            &String::from_utf8_lossy(&tree.bytes(&at)?),
                        ));
                    }
                    files.insert(at.clone(), BlobId(tree.id(&at)?));
                }
                _ => {}
            }
        }
        Ok(files)
    }
}
