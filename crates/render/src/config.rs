//! `.regraft/*.yaml` to the fleet: clusters, applications, policies, boundaries, with every reference resolved.

mod application;
mod draft;
mod folder;
mod healing;

use crate::duties::check_duties;
use crate::fields::{Fields, Reader};
use crate::health_check::health_check;
use crate::metrics::metrics;
use crate::operation::operation;
use crate::order::check_dependencies;
use application::application;
use draft::{Draft, Names, draft};
use regraft_model::config::{ClusterSpec, Fleet};
use regraft_model::operation::Operation;
use regraft_model::{ClusterName, Problem, RepositoryName, SourceTree};

/// Name of the policy of applications that name none: the built-in one unless the repository has its own.
const DEFAULT_POLICY: &str = "default";

/// Reads the configuration of a repository. Omits each object with a problem, and the objects that refer to it.
pub fn configuration(repository: &RepositoryName, files: &SourceTree) -> (Fleet, Vec<Problem>) {
    let (fleet, _, problems) = read(repository, files, &[]);
    (fleet, problems)
}

/// The Policies by name, with their modes.
pub type Policies =
    std::collections::BTreeMap<String, (regraft_model::Policy, Option<regraft_model::Mode>)>;

/// Reads the policy file for the applications of Flux and Argo CD, which no file lists.
pub fn with_policies(
    repository: &RepositoryName,
    files: &SourceTree,
) -> (Fleet, Policies, Vec<Problem>) {
    read(repository, files, &["Application"])
}

/// A boundary may name any object of the `unlisted` kinds.
fn read(
    repository: &RepositoryName,
    files: &SourceTree,
    unlisted: &[&str],
) -> (Fleet, Policies, Vec<Problem>) {
    let (documents, mut problems) = folder::read(files);
    let mut drafts = Vec::new();
    for (file, node) in &documents {
        let mut reader = Reader::new(file);
        let draft = draft(&mut reader, file, node);
        problems.extend(healing::unknown(file, node, draft.as_ref()));
        drafts.extend(draft);
        problems.append(&mut reader.problems);
    }
    let mut names = Names::default();
    let mut fleet = Fleet::default();
    // A document with a correct kind claims its name first.
    drafts.sort_by_key(|draft| draft.is_meant);
    drafts.retain(|draft| {
        let is_first = names.claim(draft, &mut problems);
        problems.extend(healing::dropped(draft).filter(|_| !is_first));
        is_first
    });
    names.policies = healing::policies(&drafts, &names, &mut problems);
    for draft in drafts.iter().filter(|draft| draft.kind == "Cluster") {
        let spec = draft.read(&mut problems, |reader, fields| {
            cluster(reader, draft.name, fields)
        });
        if let Some(spec) = spec {
            fleet.clusters.insert(ClusterName::from(draft.name), spec);
        }
    }
    for draft in drafts.iter().filter(|draft| draft.kind == "Application") {
        let read = draft.read(&mut problems, |reader, fields| {
            application(reader, repository, draft, fields, &names, &fleet)
        });
        if let Some(Some(application)) = read {
            fleet
                .applications
                .insert(application.name.clone(), application);
        }
    }
    for draft in drafts.iter().filter(|draft| draft.kind == "HealthCheck") {
        let read = draft.read(&mut problems, |reader, fields| {
            health_check(reader, fields, &fleet.health_checks)
        });
        let named = read.flatten().map(|check| (draft.name.to_owned(), check));
        fleet.health_checks.extend(named);
    }
    let is_written = |name: &str| names.taken.contains_key(&("Application", name));
    problems.extend(check_dependencies(&mut fleet, is_written));
    problems.extend(check_duties(&mut fleet));
    fleet.boundaries = healing::boundaries(&drafts, &names, unlisted, &mut problems);
    fleet.runbooks = healing::runbooks(&drafts, &mut problems);
    operations(&drafts, files, &mut fleet, &mut problems);
    problems.sort();
    let policies = names.policies.into_iter();
    (
        fleet,
        policies
            .map(|(name, policy)| (name.to_owned(), policy))
            .collect(),
        problems,
    )
}

/// Reads the operations, once the applications are known.
fn operations(
    drafts: &[Draft<'_>],
    files: &SourceTree,
    fleet: &mut Fleet,
    problems: &mut Vec<Problem>,
) {
    for draft in drafts.iter().filter(|draft| draft.kind == "Operation") {
        let mut warnings = Vec::new();
        let read = draft.read(problems, |reader, fields| {
            operation(reader, draft.name, fields, fleet, &mut warnings)
        });
        problems.append(&mut warnings);
        let Some(Some(read)) = read else {
            continue;
        };
        let path = Operation::path(draft.name);
        let is_alone = || drafts.iter().filter(|other| other.file == path).count() == 1;
        if let Some(file) = files.files.get(&path)
            && draft.file == path
            && is_alone()
        {
            let blob = file.blob.clone();
            fleet.operation_files.insert(read.name.clone(), blob);
        }
        fleet.operations.insert(read.name.clone(), read);
    }
}

fn cluster(reader: &mut Reader<'_>, name: &str, fields: Fields<'_>) -> ClusterSpec {
    let credentials = reader
        .text(fields, "credentials")
        .map_or(name, |(text, _)| text);
    ClusterSpec {
        credentials: credentials.to_owned(),
        suspend: reader.flag(fields, "suspend").unwrap_or_default(),
        metrics: metrics(reader, fields),
    }
}
