//! `Application`, with its policy and its clusters resolved.

use super::DEFAULT_POLICY;
use super::draft::{Draft, Names, check_name};
use crate::access::access;
use crate::fields::{Fields, Reader, excerpt};
use crate::hands_off::hands_off;
use crate::options::options;
use crate::order::order;
use crate::schedule::schedules;
use crate::sources::path_in;
use crate::yaml::Position;
use regraft_model::config::{Application, CONFIG_FOLDER, Fleet, Mode, Policy, Prune};
use regraft_model::sources::MAIN;
use regraft_model::{ApplicationName, ClusterName, RepositoryName};
use std::collections::BTreeSet;

pub(super) fn application(
    reader: &mut Reader<'_>,
    repository: &RepositoryName,
    draft: &Draft<'_>,
    fields: Fields<'_>,
    names: &Names<'_>,
    fleet: &Fleet,
) -> Option<Application> {
    let build = options(reader, fields);
    let path = match build.sources.named.get(MAIN) {
        Some(source) => Some(path_in(reader, fields, source)),
        None => reader
            .required(fields, "path")
            .and_then(|(path, at)| safe_path(reader, path, at)),
    };
    let clusters = clusters(reader, fields, names, fleet);
    let (mut policy, policy_mode) = named_policy(reader, fields, names);
    policy.scaling.schedules.extend(schedules(reader, fields));
    if let (Some(node), 1) = (fields.get("scaleSchedule"), policy.scaling.limit) {
        reader.fail(
            node.at,
            "ScalingIsOff",
            format!(
                "policy `{}` has `scaleLimit: 1`, which does not allow scaling up",
                policy.name
            ),
            "raise `scaleLimit`, or remove `spec.scaleSchedule`",
        );
    }
    let namespace = reader.text(fields, "namespace");
    if let Some((namespace, at)) = namespace {
        check_name(reader, "spec.namespace", namespace, at);
    }
    let namespace = namespace.map_or("default", |(namespace, _)| namespace);
    let mode = reader
        .word(fields, "mode")
        .or(policy_mode)
        .unwrap_or_default();
    let prune = match reader.flag(fields, "prune") {
        Some(true) => Prune::Delete,
        _ => Prune::Keep,
    };
    Some(Application {
        name: ApplicationName::from(draft.name),
        repository: repository.clone(),
        location: draft.location(),
        mode,
        prune,
        conflicts: reader.word(fields, "conflicts").unwrap_or_default(),
        suspend: reader.flag(fields, "suspend").unwrap_or_default(),
        deletion: reader.word(fields, "deletionPolicy").unwrap_or_default(),
        namespace: namespace.to_owned(),
        access: access(reader, fields, namespace),
        path: path?,
        order: order(reader, fields, clusters.as_deref()?),
        overrides: crate::overrides::overrides(reader, fields, clusters.as_deref()?),
        clusters: clusters?,
        policy,
        hands_off: hands_off(reader, fields),
        links: crate::links::links(reader, fields),
        deployer: None,
        build,
    })
}

/// An application's policy, and that policy's mode. Without a name it is `default`, which need not exist.
fn named_policy(
    reader: &mut Reader<'_>,
    fields: Fields<'_>,
    names: &Names<'_>,
) -> (Policy, Option<Mode>) {
    let named = reader.text(fields, "policy");
    let (name, at) = named.unwrap_or((DEFAULT_POLICY, fields.at()));
    if let Some(found) = names.policies.get(name) {
        return found.clone();
    }
    // A value of the wrong type is already reported.
    let is_readable = named.is_some() || fields.get("policy").is_none();
    let is_default = name == DEFAULT_POLICY && !names.taken.contains_key(&("Policy", name));
    if is_readable && !is_default {
        names.unknown(reader, "Policy", name, at);
    }
    Default::default()
}

fn clusters(
    reader: &mut Reader<'_>,
    fields: Fields<'_>,
    names: &Names<'_>,
    fleet: &Fleet,
) -> Option<Vec<ClusterName>> {
    if fields.get("clusters").is_none() {
        reader.missing(fields, "clusters");
        return None;
    }
    let listed = reader.texts(fields, "clusters")?;
    if listed.is_empty() {
        reader.missing(fields, "clusters");
    }
    let mut seen = BTreeSet::new();
    for (name, at) in &listed {
        if !seen.insert(*name) {
            reader.fail(
                *at,
                "DuplicateName",
                format!("`spec.clusters` lists `{}` twice", excerpt(name)),
                "remove one of the two",
            );
        } else if !fleet.clusters.contains_key(&ClusterName::from(*name)) {
            names.unknown(reader, "Cluster", name, *at);
        }
    }
    Some(seen.into_iter().map(ClusterName::from).collect())
}

/// The path without slashes at its ends; a problem when it leads out of the repository, or into our own folder.
fn safe_path(reader: &mut Reader<'_>, path: &str, at: Position) -> Option<String> {
    let parts: Vec<_> = path
        .split('/')
        .filter(|part| !part.is_empty() && *part != ".")
        .collect();
    let wrong = if path.starts_with('/') {
        "is absolute"
    } else if parts.contains(&"..") {
        "contains `..`"
    } else if path.contains(['\\', '\0', '\n']) {
        "contains characters that are not allowed in a path"
    } else if path.is_empty() {
        "is empty"
    } else if matches!(parts.first(), Some(&(CONFIG_FOLDER | ".git"))) {
        "is in a reserved folder"
    } else {
        return Some(parts.join("/"));
    };
    reader.fail(
        at,
        "UnsafePath",
        format!("`spec.path` `{}` {wrong}", excerpt(path)),
        "use a folder below the root of the repository, such as `apps/shop`",
    );
    None
}
