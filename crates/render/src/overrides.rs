//! `overrides` of an Application: the replica counts of single clusters.

use crate::closest::did_you_mean;
use crate::fields::{Fields, Reader, excerpt};
use crate::manifests::RenderedObject;
use crate::spec;
use crate::yaml::problem;
use regraft_model::overrides::{Counts, Override, bounds_of};
use regraft_model::{Application, ClusterName, Problem, Severity};
use std::collections::{BTreeMap, BTreeSet};

/// A larger replica count is a mistake.
const MAX_REPLICAS: u32 = 100_000;
/// Most entries of each map.
const MAX_ENTRIES: usize = 1000;

/// Reads them for an application that runs in `clusters`.
pub(crate) fn overrides(
    reader: &mut Reader<'_>,
    spec: Fields<'_>,
    clusters: &[ClusterName],
) -> BTreeMap<ClusterName, Override> {
    let mut overrides = BTreeMap::new();
    let Some(all) = bounded_map(reader, spec, "overrides", "spec.overrides") else {
        return overrides;
    };
    for (name, at) in all.keys() {
        let path = format!("spec.overrides.{}", excerpt(name));
        let found = all
            .get(name)
            .and_then(|node| reader.fields(node, &path, spec::Override::NAMES));
        let read = found
            .map(|fields| of_cluster(reader, fields, &path))
            .unwrap_or_default();
        if clusters.contains(&name.into()) {
            overrides.insert(name.into(), read);
        } else if read.at_least == Counts::default() {
            // A cluster may leave while it has regraft's floors. They are no mistake of a person.
            let meant = did_you_mean(name, clusters.iter().map(ClusterName::as_str));
            let message = format!("`{}` is not in `spec.clusters`{meant}", excerpt(name));
            reader.fail(
                at,
                "UnknownReference",
                message,
                "write a cluster of this application, or remove the entry",
            );
        }
    }
    overrides
}

fn of_cluster(reader: &mut Reader<'_>, fields: Fields<'_>, path: &str) -> Override {
    let below = format!("{path}.atLeast");
    let floors = fields
        .get("atLeast")
        .and_then(|node| reader.fields(node, &below, spec::Floors::NAMES));
    Override {
        exact: counts(reader, fields, path),
        at_least: floors
            .map(|floors| counts(reader, floors, &below))
            .unwrap_or_default(),
    }
}

fn counts(reader: &mut Reader<'_>, fields: Fields<'_>, path: &str) -> Counts {
    let mut read = |field: &str| {
        let path = format!("{path}.{field}");
        let Some(names) = bounded_map(reader, fields, field, &path) else {
            return BTreeMap::new();
        };
        let count = |(name, _)| {
            Some((
                String::from(name),
                reader.number(names, name, 0..=MAX_REPLICAS)?,
            ))
        };
        names.keys().filter_map(count).collect()
    };
    Counts {
        replicas: read("replicas"),
        min_replicas: read("minReplicas"),
        max_replicas: read("maxReplicas"),
    }
}

fn bounded_map<'n>(
    reader: &mut Reader<'_>,
    fields: Fields<'n>,
    field: &str,
    path: &'n str,
) -> Option<Fields<'n>> {
    let map = reader.any_fields(fields.get(field)?, path)?;
    if map.keys().len() > MAX_ENTRIES {
        let message = format!("`{path}` has more than {MAX_ENTRIES} entries");
        reader.fail(map.at(), "TooManyEntries", message, "split the application");
        return None;
    }
    Some(map)
}

/// Counts that name no object of the application: they do nothing.
pub(crate) fn strays(application: &Application, objects: &[RenderedObject]) -> Vec<Problem> {
    let mut problems = Vec::new();
    if application.overrides.is_empty() {
        return problems;
    }
    let mut known: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for RenderedObject { object, .. } in objects {
        let key = object.key();
        for &bound in bounds_of(&key) {
            known
                .entry(Counts::field(&key, bound))
                .or_default()
                .insert(object.name());
        }
    }
    for (cluster, Override { exact, .. }) in &application.overrides {
        let fields = [
            ("replicas", "workload", &exact.replicas),
            ("minReplicas", "autoscaler", &exact.min_replicas),
            ("maxReplicas", "autoscaler", &exact.max_replicas),
        ];
        for (field, kind, counts) in fields {
            let names = known.entry(field).or_default();
            for name in counts.keys().filter(|name| !names.contains(name.as_str())) {
                let message = format!(
                    "`overrides.{cluster}.{field}` lists `{}`, but `{}` has no such {kind}{}",
                    excerpt(name),
                    application.path,
                    did_you_mean(name, names.iter().copied())
                );
                let action = "correct the name, or remove the entry";
                problems.push(Problem {
                    severity: Severity::Warning,
                    ..problem(
                        application.location.clone(),
                        "NoSuchWorkload",
                        message,
                        action,
                    )
                });
            }
        }
    }
    problems
}
