//! The YAML documents of the configuration folder.

use crate::boundary::{healing_stopped, may_limit};
use crate::files::{Missed, files};
use crate::skipped::Place;
use crate::yaml::{Content, Node, YamlBudget, documents, problem};
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::source::is_manifest_name;
use regraft_model::source::links::Lost;
use regraft_model::{Location, Problem, Severity, SourceTree};
use std::collections::BTreeSet;

/// Most objects: five for each of the applications that a repository may have. Each can cause errors.
const MAX_OBJECTS: usize = 100_000;

/// All documents below the configuration folder.
pub(super) fn read(tree: &SourceTree) -> (Vec<(String, Node)>, Vec<Problem>) {
    let (mut all, mut problems, mut budget) = (Vec::new(), Vec::new(), YamlBudget::default());
    let files = files(tree, CONFIG_FOLDER);
    for (path, missed) in &files.missed {
        let mut problem = place(path).missed(missed).problem;
        if may_configure(path, missed) {
            // An unread application would seem to have been removed.
            problem.severity = Severity::Error;
        }
        problems.push(problem);
    }
    let mut taken = BTreeSet::new();
    for (path, found) in &files.found {
        let is_yaml = |path: &str| is_manifest_name(path) && !path.to_lowercase().ends_with("json");
        if !(is_yaml(path) || is_yaml(found.at)) || !taken.insert(found.at) {
            continue;
        }
        if let Some(size) = found.cut {
            let skipped = place(found.at).too_large(size, &found.file.bytes);
            problems.push(Problem {
                severity: Severity::Error,
                ..skipped.problem
            });
            continue;
        }
        if found.file.bytes.trim_ascii().is_empty() {
            problems.push(place(found.at).empty().problem);
            continue;
        }
        let (nodes, broken) = documents(found.at, &found.file.bytes, &mut budget);
        for broken in broken {
            if may_limit(&broken.text) {
                let why = "this document cannot be read, and it may be meant to restrict repairs";
                problems.push(healing_stopped(broken.problem.location.clone(), why));
            }
            problems.push(broken.problem);
        }
        let nodes = nodes
            .into_iter()
            .filter(|node| node.content != Content::Null);
        for node in nodes {
            if all.len() == MAX_OBJECTS {
                problems.extend(too_many_objects(node.at.of(found.at)));
                return (all, problems);
            }
            all.push((found.at.to_owned(), node));
        }
    }
    (all, problems)
}

/// The unread rest may hold a Boundary.
fn too_many_objects(location: Location) -> [Problem; 2] {
    let why = format!("{CONFIG_FOLDER} has more than {MAX_OBJECTS} objects");
    let action = "move applications to another repository";
    [
        healing_stopped(location.clone(), &why),
        problem(location, "TooManyObjects", why, action),
    ]
}

/// Whether an unread entry may hold configuration: its name is that of a manifest or a folder. A link out of the repository
/// never did.
fn may_configure(path: &str, missed: &Missed) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let is_folder = !name.trim_start_matches('.').contains('.');
    is_manifest_name(path) || (is_folder && *missed != Missed::Link(Lost::Outside))
}

fn place(path: &str) -> Place<'_> {
    Place {
        below: path,
        at: path,
    }
}
