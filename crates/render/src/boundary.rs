//! `Boundary`: limits on repairs.

use crate::fields::{Fields, Reader, excerpt};
use crate::yaml::{Content, Position, problem};
use regraft_model::access::ANY;
use regraft_model::boundary::Boundary;
use regraft_model::{Location, Problem, quantity};
use std::collections::BTreeSet;

/// Reason of the problem that stops all healing in a repository: its limits are unknown.
pub const HEALING_STOPPED: &str = "HealingStopped";

/// Most names in one list: boundaries are replicated.
const MAX_NAMES: usize = 256;
/// Longest name of a workload.
const MAX_NAME_BYTES: usize = 253;
/// Below one mebibyte, somebody forgot the unit or wrote `m` for `Mi`.
const LEAST_MEMORY_BYTES: f64 = 1_048_576.0;
const LEAST_CPU_CORES: f64 = 0.001;

/// Reads `spec`. `check` reports a name without `*` that refers to no object of a kind.
pub(crate) fn boundary(
    reader: &mut Reader<'_>,
    spec: Fields<'_>,
    check: impl Fn(&mut Reader<'_>, &str, &str, Position),
) -> Boundary {
    let mut referring = |field, kind| {
        let named = names(reader, spec, field);
        for (name, at) in named.iter().filter(|(name, _)| !name.ends_with(ANY)) {
            check(reader, kind, name, *at);
        }
        named
    };
    let applications = referring("applications", "Application");
    let clusters = referring("clusters", "Cluster");
    Boundary {
        applications: set(applications),
        clusters: set(clusters),
        namespaces: set(names(reader, spec, "namespaces")),
        workloads: set(names(reader, spec, "workloads")),
        allow: reader.words(spec, "allow"),
        critical: reader.flag(spec, "critical").unwrap_or_default(),
        max_replicas: reader.number(spec, "maxReplicas", 1..=u32::MAX),
        max_memory: cap(
            reader,
            spec,
            "maxMemory",
            LEAST_MEMORY_BYTES,
            "`512Mi` or `2Gi`",
        ),
        max_cpu: cap(reader, spec, "maxCpu", LEAST_CPU_CORES, "`500m` or `2`"),
        max_actions_per_day: reader.number(spec, "maxActionsPerDay", 1..=u32::MAX),
    }
}

/// Whether a text that cannot be read may have been meant to limit healing.
pub(crate) fn may_limit(text: &str) -> bool {
    let text = text.to_lowercase();
    text.contains("boundar") || text.contains("playbook")
}

/// The problem that stops healing because of something at this place.
pub(crate) fn healing_stopped(location: Location, why: &str) -> Problem {
    problem(
        location,
        HEALING_STOPPED,
        format!("{why}, so regraft repairs nothing in this repository"),
        "correct the Boundary; until then, regraft still syncs the applications",
    )
}

fn set<'n, T: Ord + From<&'n str>>(names: Vec<(&'n str, Position)>) -> BTreeSet<T> {
    names.into_iter().map(|(name, _)| name.into()).collect()
}

fn names<'n>(reader: &mut Reader<'_>, spec: Fields<'n>, field: &str) -> Vec<(&'n str, Position)> {
    let mut names = reader.texts(spec, field).unwrap_or_default();
    if let Some((_, at)) = names.get(MAX_NAMES) {
        reader.fail(
            *at,
            "TooMany",
            format!("`spec.{field}` has {} names", names.len()),
            format!("list at most {MAX_NAMES} names, or use a prefix such as `shop-*`"),
        );
        return Vec::new();
    }
    let is_of_name = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
    names.retain(|(name, at)| {
        let is_valid = (1..=MAX_NAME_BYTES).contains(&name.len())
            && name
                .strip_suffix(ANY)
                .unwrap_or(name)
                .chars()
                .all(is_of_name);
        if !is_valid {
            let message = format!("`spec.{field}` has `{}`", excerpt(name));
            let action = "write a name such as `shop`, or a prefix such as `shop-*`";
            reader.fail(*at, "InvalidName", message, action);
        }
        is_valid
    });
    names
}

/// A quantity of Kubernetes, as it is written.
fn cap(
    reader: &mut Reader<'_>,
    spec: Fields<'_>,
    field: &str,
    least: f64,
    examples: &str,
) -> Option<String> {
    let node = spec.get(field)?;
    let text = match &node.content {
        Content::Number(number) => number.to_string(),
        _ => reader.text(spec, field)?.0.to_owned(),
    };
    if text.len() <= MAX_NAME_BYTES && quantity::parse(&text).is_some_and(|value| value >= least) {
        return Some(text);
    }
    reader.fail(
        node.at,
        "InvalidQuantity",
        format!("`spec.{field}` is `{}`", excerpt(&text)),
        format!("write it as {examples}"),
    );
    None
}
