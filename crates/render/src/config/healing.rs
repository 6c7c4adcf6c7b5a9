//! The objects that steer healing: policies with their playbooks, and boundaries.
//!
//! Guarantees: a mistake never widens what regraft may do. A broken Playbook invalidates the policies that name it. A broken
//! Boundary, or a broken Playbook `default`, stops healing in the whole repository.

use super::{Draft, Names};
use crate::boundary::{boundary, healing_stopped, may_limit};
use crate::closest::did_you_mean;
use crate::fields::{Fields, Reader, excerpt};
use crate::playbook::playbook;
use crate::policy::policy;
use crate::reference::KINDS;
use crate::runbook::runbook;
use crate::yaml::{Node, problem};
use regraft_model::boundary::Boundary;
use regraft_model::playbook::Playbook;
use regraft_model::{Mode, Object, Policy, Problem, Severity};
use std::collections::BTreeMap;

/// The name of the Policy and of the Playbook that apply if no other is named.
const DEFAULT: &str = super::DEFAULT_POLICY;

/// The valid policies, with their modes.
pub(super) fn policies<'a>(
    drafts: &[Draft<'a>],
    names: &Names<'a>,
    problems: &mut Vec<Problem>,
) -> BTreeMap<&'a str, (Policy, Option<Mode>)> {
    let mut playbooks = BTreeMap::new();
    for draft in drafts.iter().filter(|draft| draft.kind == "Playbook") {
        let read = draft.read(problems, |reader, spec| {
            playbook(reader, draft.name, spec, |reader, name, at| {
                if !names.taken.contains_key(&("Runbook", name)) {
                    names.unknown(reader, "Runbook", name, at);
                }
            })
        });
        match read {
            Some(read) => drop(playbooks.insert(draft.name, read)),
            None => problems.extend(dropped(draft)),
        }
    }
    let mut policies = BTreeMap::new();
    for draft in drafts.iter().filter(|draft| draft.kind == "Policy") {
        let read = draft.read(problems, |reader, spec| {
            let (mut policy, mode) = policy(reader, draft.name, spec);
            policy.playbook = named_playbook(reader, spec, names, &playbooks);
            (policy, mode)
        });
        problems.extend(
            read.iter()
                .flat_map(|(policy, _)| unknown_clusters(draft, policy, names)),
        );
        policies.extend(read.map(|read| (draft.name, read)));
    }
    if let Some(playbook) = playbooks.remove(DEFAULT)
        && !names.taken.contains_key(&("Policy", DEFAULT))
    {
        let built_in = Policy {
            playbook,
            ..Policy::default()
        };
        policies.insert(DEFAULT, (built_in, None));
    }
    policies
}

/// The clusters of a `failover` that this repository lacks. They are no error: another repository, or Flux or Argo CD, may have them.
fn unknown_clusters(draft: &Draft<'_>, policy: &Policy, names: &Names<'_>) -> Vec<Problem> {
    let known = names.taken.keys().filter(|(kind, _)| *kind == "Cluster");
    let known = Vec::from_iter(known.map(|(_, name)| *name));
    let has_applications = names.taken.keys().any(|(kind, _)| *kind == "Application");
    let listed = policy
        .scaling
        .failover
        .iter()
        .flat_map(|failover| &failover.clusters);
    let unknown = listed
        .filter(|name| has_applications && !name.ends_with('*') && !known.contains(&name.as_str()));
    let warning = |name: &String| Problem {
        severity: Severity::Warning,
        ..problem(
            draft.location(),
            "NoSuchCluster",
            format!(
                "`spec.failover.clusters` lists `{}`, but this repository has no such Cluster{}",
                excerpt(name),
                did_you_mean(name, known.iter().copied())
            ),
            "correct the name, unless the cluster is defined elsewhere",
        )
    };
    unknown.map(warning).collect()
}

/// The objects of the runbooks that could be read.
pub(super) fn runbooks(
    drafts: &[Draft<'_>],
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, Object> {
    let drafts = drafts.iter().filter(|draft| draft.kind == "Runbook");
    let read = drafts.filter_map(|draft| {
        let object = draft.read(problems, |reader, spec| runbook(reader, draft.name, spec))??;
        Some((draft.name.to_owned(), object))
    });
    read.collect()
}

/// The boundaries that could be read.
pub(super) fn boundaries(
    drafts: &[Draft<'_>],
    names: &Names<'_>,
    unlisted: &[&str],
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, Boundary> {
    let mut boundaries = BTreeMap::new();
    for draft in drafts.iter().filter(|draft| draft.kind == "Boundary") {
        let read = draft.read(problems, |reader, spec| {
            boundary(reader, spec, |reader, kind, name, at| {
                if !unlisted.contains(&kind) && !names.taken.contains_key(&(kind, name)) {
                    names.unknown(reader, kind, name, at);
                }
            })
        });
        match read {
            Some(read) => drop(boundaries.insert(draft.name.to_owned(), read)),
            None => problems.extend(dropped(draft)),
        }
    }
    boundaries
}

/// Stops healing if a dropped object would have limited it without any reference to it.
pub(super) fn dropped(draft: &Draft<'_>) -> Option<Problem> {
    let limits = match draft.kind {
        "Playbook" => matches!(draft.name, DEFAULT | ""),
        kind => kind == "Boundary",
    };
    let why = format!("this {} has problems", draft.kind);
    limits.then(|| healing_stopped(draft.location(), &why))
}

/// Stops healing if a document of no known kind may have been meant to limit it.
pub(super) fn unknown(file: &str, node: &Node, draft: Option<&Draft<'_>>) -> Option<Problem> {
    if draft.is_some_and(|draft| KINDS.iter().any(|kind| kind.name == draft.kind)) {
        return None;
    }
    let why = "this document has an unknown kind, and it may be meant to restrict repairs";
    may_limit(&node.clone().into_value().to_string())
        .then(|| healing_stopped(node.at.of(file), why))
}

fn named_playbook(
    reader: &mut Reader<'_>,
    spec: Fields<'_>,
    names: &Names<'_>,
    playbooks: &BTreeMap<&str, Playbook>,
) -> Playbook {
    let (name, at) = reader
        .text(spec, "playbook")
        .unwrap_or((DEFAULT, spec.at()));
    let found = playbooks.get(name).cloned();
    if found.is_none() && name != DEFAULT {
        names.unknown(reader, "Playbook", name, at);
    }
    found.unwrap_or_default()
}
