//! The versions that a revert takes back: which workloads belong together, and which may not survive it.
//!
//! A downgrade needs a person after a migration. Without signs of one, it does only if it stops all pods of a workload with state.
//!
//! Assumptions: manifests show a database only by the words in a pod's settings.

use crate::case::{Basis, Case};
use crate::explain::findings;
use crate::guards::status;
use crate::history::{InputHistory, find_object, objects_of};
use crate::hooks::{has_started, stops_release};
use crate::migration::{Migration, changes_version, has_logged_migration, migrations};
use crate::revert::{Changes, Revert, touched_objects};
use crate::trial::Reader;
use regraft_model::workload::Pods;
use regraft_model::{Application, Finding, IncidentId, Object, ObjectKey, Policy, TargetKey};
use regraft_render::{Rendered, manifests, references};
use std::collections::BTreeSet;

/// A word of a pod's settings names a database if it begins with one of these, or is `db` or `dsn`.
const DATABASE_WORDS: [&str; 14] = [
    "database",
    "datasource",
    "jdbc",
    "postgres",
    "pghost",
    "mysql",
    "mariadb",
    "mongo",
    "mssql",
    "sql",
    "cassandra",
    "migrat",
    "flyway",
    "liquibase",
];

/// The failing workloads, and those that a suspect raised with one of them from a common version to another. The old version of
/// one has never run with the new version of the other.
pub(crate) fn with_companions(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    failing: &BTreeSet<ObjectKey>,
) -> BTreeSet<ObjectKey> {
    let mut together = failing.clone();
    for index in states.suspects() {
        let [before, after] = [states.before(index), &states.after[index]]
            .map(|state| manifests(case.application, state.files));
        let changes = touched_objects(&before, &after);
        let raises = changes.iter().filter_map(|(key, (old, new))| {
            Some((key, version_changes(old.as_ref()?, new.as_ref()?)))
        });
        let (own, others): (Vec<_>, Vec<_>) = raises.partition(|(key, _)| failing.contains(key));
        let alike = others
            .into_iter()
            .filter(|(_, versions)| own.iter().any(|(_, own)| !own.is_disjoint(versions)));
        together.extend(alike.map(|(key, _)| key.clone()));
    }
    together
}

/// Why a revert may be one-way: the new version may have migrated its data, and the old one may refuse to start.
pub(crate) fn one_way(case: &Case<'_>, revert: &Revert<'_>) -> Option<String> {
    let (application, history) = (case.application, case.history);
    downgrades_of(&revert.objects).next()?;
    if let Some(incident) = harmful_return(case) {
        let revision = history.from.short();
        return Some(format!(
            "the return to {revision} made the failure worse in incident {incident}"
        ));
    }
    let tip = manifests(application, &history.tip);
    let base = manifests(application, &history.base);
    let migration = crossed(application, &revert.objects, &tip, &base)
        .into_iter()
        .find(|migration| has_run(case, revert, &tip, migration))
        .or_else(|| migration_in_between(case, revert, &base));
    if let Some(migration) = migration {
        return for_review(&application.policy, &migration.to_string());
    }
    if let Some((key, ..)) =
        downgrades_of(&revert.objects).find(|(key, ..)| has_logged_migration(case, key))
    {
        let reason = format!(
            "the downgrade of {key} may be one-way: its new pods have logged a migration, and the old version may not start on that data"
        );
        return for_review(&application.policy, &reason);
    }
    let all = Vec::from_iter(findings(case).map(|(_, finding)| finding));
    let mut risky = stopping_downgrades(&revert.objects)
        .filter(|(key, _)| case.basis == Basis::Earlier || has_served(&all, key));
    let (key, state) = risky.find_map(|(key, running)| Some((key, state_of(&tip, running)?)))?;
    warning(&case.application.policy, &key.to_string(), state)
}

/// An earlier incident whose revert to the same revision did harm. Its old version may not start on today's data.
fn harmful_return<'a>(case: &Case<'a>) -> Option<&'a IncidentId> {
    let incident = case.incidents.iter().find(|other| {
        let attempt = other.attempts.last().filter(|_| other.was_made_worse());
        other.application == case.application.name
            && attempt.is_some_and(|it| it.plan.undoes().restores == case.history.from)
    })?;
    Some(&incident.id)
}

/// The same for another application that reads the reverted files.
pub(crate) fn one_way_for(case: &Case<'_>, reader: &Reader) -> Option<String> {
    let application = case.fleet.applications.get(&reader.name)?;
    let statuses = application
        .clusters
        .iter()
        .filter_map(|cluster| case.statuses.get(&TargetKey::new(&reader.name, cluster)));
    let mut running = statuses
        .filter(|status| {
            status
                .applied
                .as_ref()
                .is_some_and(|applied| applied.tree == reader.tree)
        })
        .peekable();
    running.peek()?;
    let all = Vec::from_iter(running.flat_map(|status| &status.findings));
    let mut own = reader.migrations.iter();
    if let Some(migration) = own.find(|migration| !migration.never_started(&all)) {
        let reason = format!("in {}, {migration}", reader.name);
        return for_review(&application.policy, &reason);
    }
    let (key, state) = reader
        .stateful_downgrades
        .iter()
        .find(|(key, _)| has_served(&all, key))?;
    warning(
        &application.policy,
        &format!("{key} in {}", reader.name),
        state,
    )
}

/// The workloads with state that get other images while no pod serves, each with its kind of state.
pub(crate) fn stateful_downgrades(
    changes: &Changes,
    tip: &Rendered,
) -> Vec<(ObjectKey, &'static str)> {
    stopping_downgrades(changes)
        .filter_map(|(key, running)| Some((key.clone(), state_of(tip, running)?)))
        .collect()
}

/// The migrations of a release that these changes would cross, if they have run.
pub(crate) fn crossed(
    application: &Application,
    changes: &Changes,
    release: &Rendered,
    earlier: &Rendered,
) -> Vec<Migration> {
    let release: Vec<&Object> = objects_of(release).collect();
    let earlier: Vec<&Object> = objects_of(earlier).collect();
    migrations(application, changes, &release, &earlier)
}

/// Whether a migration of the tip may have run in any cluster. The clusters may share their data.
fn has_run(case: &Case<'_>, revert: &Revert<'_>, tip: &Rendered, migration: &Migration) -> bool {
    if case.basis == Basis::Earlier {
        return true;
    }
    let mut failing = revert.failing.iter();
    let is_stopped = failing.all(|key| stops_release(tip, key));
    let is_reached = !migration.is_hook || has_started(&revert.hook_runs, &migration.runner);
    let mut clusters = case.application.clusters.iter();
    is_reached
        && clusters.any(|cluster| {
            let status = status(case, cluster);
            let Some(known) = case.incident.targets.get(cluster) else {
                return status.is_some_and(|status| {
                    let applied = status.applied.as_ref();
                    applied.is_some_and(|applied| applied.tree == case.history.tip.id)
                        && status.is_well_since().is_some()
                });
            };
            let current = status.into_iter().flat_map(|status| &status.findings);
            let findings: Vec<&Finding> = known.iter().chain(current).collect();
            // Behind a failed hook, the old version still runs. The revert then downgrades nothing.
            !is_stopped && !migration.never_started(&findings)
        })
}

/// A migration of a commit between the restored and the running one. An attempted fix may have removed its signs. For another version
/// than the running one, no finding says any more whether it ran.
fn migration_in_between(
    case: &Case<'_>,
    revert: &Revert<'_>,
    base: &Rendered,
) -> Option<Migration> {
    let (_, earlier) = case.history.commits.split_last()?;
    earlier.iter().find_map(|commit| {
        let release = manifests(case.application, &commit.tree);
        let (mut changes, mut is_other_version) = (Changes::new(), false);
        for (key, running, restored) in downgrades_of(&revert.objects) {
            if let Some(between) = find_object(&release, key)
                && changes_version(between, restored)
            {
                is_other_version |= changes_version(running, between);
                changes.insert(key.clone(), (Some(between.clone()), Some(restored.clone())));
            }
        }
        let mut all = crossed(case.application, &changes, &release, base).into_iter();
        all.rfind(|migration| is_other_version || has_run(case, revert, &release, migration))
    })
}

/// The objects that get another version, each as it runs and as it would be restored.
fn downgrades_of(changes: &Changes) -> impl Iterator<Item = (&ObjectKey, &Object, &Object)> {
    changes.iter().filter_map(|(key, (running, restored))| {
        let (running, restored) = (running.as_ref()?, restored.as_ref()?);
        changes_version(running, restored).then_some((key, running, restored))
    })
}

/// The running workloads that get another version while no pod serves.
fn stopping_downgrades(changes: &Changes) -> impl Iterator<Item = (&ObjectKey, &Object)> {
    downgrades_of(changes)
        .filter(|(_, _, restored)| stops_all_pods(restored))
        .map(|(key, running, _)| (key, running))
}

fn warning(policy: &Policy, workload: &str, state: &str) -> Option<String> {
    let reason = format!(
        "the downgrade of {workload} may be one-way: the new version has run with {state}, and may have migrated its data. No pod would keep serving if the old version cannot start"
    );
    for_review(policy, &reason)
}

fn for_review(policy: &Policy, reason: &str) -> Option<String> {
    let name = &policy.name;
    let text = format!("{reason} (`downgrades: Safe` in policy {name} allows it)");
    policy.downgrades.need_review().then_some(text)
}

/// Only pods that failed from their start have served nobody.
fn has_served(findings: &[&Finding], workload: &ObjectKey) -> bool {
    let mut of_pods = findings
        .iter()
        .filter(|finding| finding.failing() == workload && !finding.symptom.class.is_measured())
        .peekable();
    of_pods.peek().is_none() || of_pods.any(|finding| finding.availability.has_served)
}

fn stops_all_pods(workload: &Object) -> bool {
    let replicas = workload.desired_pods();
    let strategy = &workload.0["spec"]["strategy"];
    // With a traffic router, a canary keeps its stable pods.
    let canary = strategy
        .get("canary")
        .filter(|canary| canary["trafficRouting"].is_null());
    let update = canary.unwrap_or(&strategy["rollingUpdate"]);
    let (surge, unavailable) = (&update["maxSurge"], &update["maxUnavailable"]);
    match workload.workload_kind().pods {
        Pods::Ordinal => replicas == 1,
        Pods::Interchangeable => {
            workload.recreates_pods()
                || *unavailable == "100%"
                || unavailable.as_i64() >= Some(replicas)
                || (replicas == 1 && (*surge == 0 || *surge == "0%"))
        }
        Pods::OnePerNode | Pods::RunToCompletion | Pods::Unknown => false,
    }
}

fn state_of(tip: &Rendered, workload: &Object) -> Option<&'static str> {
    let mut volumes = workload.pod_list("volumes").iter();
    if workload.claims_volumes()
        || volumes.any(|volume| volume["hostPath"].is_object() || volume["nfs"].is_object())
    {
        return Some("a volume");
    }
    let read = references(workload);
    // A SealedSecret or an ExternalSecret shows the keys of the Secret that it makes.
    let is_read = |object: &&Object| {
        let made = object.0["spec"]["target"]["name"].as_str();
        read.iter().any(|(kind, name)| {
            object.kind().ends_with(*kind) && *name == made.unwrap_or(object.name())
        })
    };
    let settings = objects_of(tip).filter(is_read).map(|object| &object.0);
    let mut texts = settings
        .chain([workload.pod_spec()])
        .map(|value| value.to_string().replace("\\n", " ").to_lowercase());
    let names_database = |word: &str| {
        matches!(word, "db" | "dsn") || DATABASE_WORDS.iter().any(|start| word.starts_with(start))
    };
    texts
        .any(|text| {
            text.split(|letter: char| !letter.is_alphanumeric())
                .any(names_database)
        })
        .then_some("a database")
}

/// The old and the new tag of each container whose tag changes.
fn version_changes<'a>(old: &'a Object, new: &'a Object) -> BTreeSet<(&'a str, &'a str)> {
    let tag = |image: &'a str| {
        let name = image.split('@').next()?.rsplit('/').next()?;
        Some(name.split_once(':')?.1.trim_start_matches('v'))
    };
    let pairs = images(old).filter_map(|(container, before)| {
        let (_, after) = images(new).find(|(other, _)| *other == container)?;
        tag(before).zip(tag(after))
    });
    let versions = pairs.map(|(before, after)| without_variant(before, after));
    versions.filter(|(before, after)| before != after).collect()
}

/// A word that stays before or after the version names a variant, as in `api-1.4` or `2.7.0-cuda`.
fn without_variant<'a>(before: &'a str, after: &'a str) -> (&'a str, &'a str) {
    match before.split_once('-').zip(after.split_once('-')) {
        Some(((old, variant), (new, same))) if variant == same => (old, new),
        Some(((variant, old), (same, new)))
            if variant == same && variant.starts_with(char::is_alphabetic) =>
        {
            without_variant(old.trim_start_matches('v'), new.trim_start_matches('v'))
        }
        _ => (before, after),
    }
}

/// The name and the image of each container.
fn images(workload: &Object) -> impl Iterator<Item = (&str, &str)> {
    let containers = ["initContainers", "containers"]
        .into_iter()
        .flat_map(|field| workload.pod_list(field));
    containers.filter_map(|container| container["name"].as_str().zip(container["image"].as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_variant_of_an_image_is_no_part_of_its_version() {
        for (before, after, expected) in [
            ("2.7.0-cuda", "2.8.0-cuda", ("2.7.0", "2.8.0")),
            ("api-1.4", "api-1.5", ("1.4", "1.5")),
            ("api-v1.4-slim", "api-v1.5-slim", ("1.4", "1.5")),
            ("1.4-rc1", "1.4-rc2", ("1.4-rc1", "1.4-rc2")),
        ] {
            assert_eq!(without_variant(before, after), expected);
        }
    }

    #[test]
    fn a_rolling_update_stops_all_pods_if_it_has_no_room_for_another() {
        for (replicas, update, expected) in [
            (1, json!({}), false),
            (1, json!({"maxSurge": 0}), true),
            (1, json!({"maxSurge": "0%", "maxUnavailable": "50%"}), true),
            (2, json!({"maxSurge": 0}), false),
            (2, json!({"maxUnavailable": 2}), true),
        ] {
            for (api, kind, strategy) in [
                ("apps/v1", "Deployment", "rollingUpdate"),
                ("argoproj.io/v1alpha1", "Rollout", "canary"),
            ] {
                let workload = Object(json!({"apiVersion": api, "kind": kind,
                    "spec": {"replicas": replicas, "strategy": {strategy: update}}}));
                assert_eq!(stops_all_pods(&workload), expected, "{workload:?}");
            }
        }
    }
}
