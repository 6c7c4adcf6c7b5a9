//! What an empty list means in `.regraft/`.

use crate::empty_lists::{EmptyKey, Lists, WhenEmpty};
use crate::reference::Document;
use crate::yaml::{MAX_ERRORS, Node};
use regraft_model::{Problem, Severity};
use std::collections::BTreeSet;

static LISTS: Lists = Lists::in_schema_of::<Document>();

/// The warnings for the files without errors. In the others, an error may already name the list.
pub(super) fn warnings(documents: &[(String, Node)], problems: &[Problem]) -> Vec<Problem> {
    let errors = problems
        .iter()
        .filter(|problem| problem.severity == Severity::Error);
    let invalid: BTreeSet<&String> = errors.map(|error| &error.location.file).collect();
    let valid = documents.iter().filter(|(file, _)| !invalid.contains(file));
    let warnings = valid.flat_map(|(file, node)| {
        let kind = node.get("kind").and_then(Node::text).unwrap_or_default();
        LISTS.warnings_in(file, node, &|key: &EmptyKey<'_>| meaning(kind, key))
    });
    warnings.take(MAX_ERRORS).collect()
}

fn meaning(kind: &str, key: &EmptyKey<'_>) -> Option<WhenEmpty> {
    match (kind, key.path) {
        // `[]` is the documented way to allow nothing, and needs no warning.
        ("Application", "spec.allowedKinds" | "spec.allowedNamespaces")
        | ("Boundary", "spec.allow") => key.is_null.then_some(WhenEmpty::GrantsNothing),
        ("Application", "spec.syncWindows[].clusters")
        | (
            "Boundary",
            "spec.applications" | "spec.namespaces" | "spec.clusters" | "spec.workloads",
        ) => Some(WhenEmpty::MatchesAll),
        _ => None,
    }
}
