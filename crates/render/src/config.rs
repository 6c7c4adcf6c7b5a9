//! `.regraft/*.yaml` to the fleet: clusters, applications, policies, boundaries, with every reference resolved.

mod application;
mod draft;
mod empty_lists;
mod folder;
mod healing;

use crate::duties::check_duties;
use crate::fields::{Fields, Reader};
use crate::health_check::health_check;
use crate::metrics::metrics;
use crate::operation::operation;
use crate::order::check_dependencies;
use crate::yaml::problem;
use application::application;
use draft::{Draft, Names, draft};
use regraft_model::config::{ClusterSpec, Fleet, Policy};
use regraft_model::operation::Operation;
use regraft_model::{ClusterName, Problem, RepositoryName, SourceTree};
use std::collections::BTreeMap;

/// Name of the policy of applications that name none: the built-in one unless the repository has its own.
const DEFAULT_POLICY: &str = "default";
/// Bytes of the copies of policies in all applications, which multiply a Policy as aliases would. Members could not record
/// even three quarters of it.
const MAX_POLICY_COPIES_BYTES: usize = 64 * 1024 * 1024;

/// Reads the configuration of a repository. Omits each object with a problem, and the objects that refer to it.
pub fn configuration(repository: &RepositoryName, files: &SourceTree) -> (Fleet, Vec<Problem>) {
    let (fleet, _, problems) = read(repository, files, &[]);
    (fleet, problems)
}

/// The Policies by name, with their modes.
pub type Policies = BTreeMap<String, (Policy, Option<regraft_model::Mode>)>;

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
        reader.report_to(&mut problems);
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
    applications(repository, &drafts, &names, &mut fleet, &mut problems);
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
    let warnings = empty_lists::warnings(&documents, &problems);
    problems.extend(warnings);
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

/// Reads the applications, once the clusters and the policies are known.
fn applications(
    repository: &RepositoryName,
    drafts: &[Draft<'_>],
    names: &Names<'_>,
    fleet: &mut Fleet,
    problems: &mut Vec<Problem>,
) {
    let policies = names.policies.iter();
    let sizes: BTreeMap<&str, usize> = policies
        .map(|(name, (policy, _))| (*name, policy_bytes(policy)))
        .collect();
    let mut copied_bytes = 0;
    for draft in drafts.iter().filter(|draft| draft.kind == "Application") {
        let read = draft.read(problems, |reader, fields| {
            application(reader, repository, draft, fields, names, fleet)
        });
        let Some(Some(application)) = read else {
            continue;
        };
        copied_bytes += sizes.get(application.policy.name.as_str()).unwrap_or(&0);
        if copied_bytes > MAX_POLICY_COPIES_BYTES {
            let message = format!(
                "regraft keeps a copy of the Policy for each Application, and with this Application the copies exceed {} MiB",
                MAX_POLICY_COPIES_BYTES >> 20
            );
            let action =
                "shorten the lists of the Policy, or move applications to another repository";
            problems.push(problem(
                draft.location(),
                "ConfigurationTooLarge",
                message,
                action,
            ));
            return;
        }
        fleet
            .applications
            .insert(application.name.clone(), application);
    }
}

/// About what one copy takes. `bots` is the only list without a limit of its own.
fn policy_bytes(policy: &Policy) -> usize {
    let text = serde_json::to_vec(policy).unwrap_or_default();
    text.len() + policy.bots.len() * size_of::<String>()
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
