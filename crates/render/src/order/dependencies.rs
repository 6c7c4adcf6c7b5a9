//! `dependsOn`: the applications that go first.

use super::MAX_ENTRIES;
use crate::closest::did_you_mean;
use crate::fields::{Fields, Reader, excerpt};
use crate::spec;
use crate::yaml::{Node, problem};
use regraft_model::order::Dependency;
use regraft_model::{Application, ApplicationName, Fleet, Problem};
use std::collections::{BTreeMap, BTreeSet};

/// Most applications of a cycle that a message names.
const MAX_NAMED: usize = 8;

/// Each entry is a name, or a map as in Flux.
pub(super) fn read(reader: &mut Reader<'_>, spec: Fields<'_>) -> Vec<Dependency> {
    let items = reader.list(spec, "dependsOn", MAX_ENTRIES).iter();
    items.filter_map(|item| dependency(reader, item)).collect()
}

fn dependency(reader: &mut Reader<'_>, item: &Node) -> Option<Dependency> {
    let (name, cluster) = match item.text() {
        Some(name) => (name, None),
        None => {
            let fields = reader.fields(item, "spec.dependsOn[]", spec::Dependency::NAMES)?;
            let cluster = reader.text(fields, "cluster");
            (reader.required(fields, "name")?.0, cluster)
        }
    };
    Some(Dependency {
        name: name.into(),
        cluster: cluster.map(|(name, _)| name.into()),
    })
}

/// Removes the applications that would wait for ever. `is_written` also knows the applications that have problems.
pub(crate) fn check_dependencies(
    fleet: &mut Fleet,
    is_written: impl Fn(&str) -> bool,
) -> Vec<Problem> {
    let mut wrong = cycles(fleet);
    for application in fleet.applications.values() {
        let all = application.order.depends_on.iter();
        let unmet = all.filter_map(|needed| unmet(fleet, application, needed, &is_written));
        wrong.extend(unmet.map(|problem| (application.name.clone(), problem)));
    }
    for (name, _) in &wrong {
        fleet.applications.remove(name);
    }
    wrong.into_iter().map(|(_, problem)| problem).collect()
}

fn unmet(
    fleet: &Fleet,
    application: &Application,
    Dependency { name, cluster }: &Dependency,
    is_written: impl Fn(&str) -> bool,
) -> Option<Problem> {
    let (wrong, action) = match fleet.applications.get(name) {
        None if is_written(name.as_str()) => return None,
        None => {
            let known = fleet.applications.keys().map(ApplicationName::as_str);
            let meant = did_you_mean(name.as_str(), known);
            let wrong = format!("is not an Application of this repository{meant}");
            (wrong, "correct the name, or remove it")
        }
        Some(other) => {
            let needed = cluster
                .as_ref()
                .map_or(&*application.clusters, std::slice::from_ref);
            let missing = needed.iter().find(|name| !other.clusters.contains(name))?;
            let wrong = format!("does not run in `{}`", excerpt(missing.as_str()));
            (
                wrong,
                "specify one of its clusters: `{name: NAME, cluster: CLUSTER}`",
            )
        }
    };
    let message = format!(
        "`spec.dependsOn` lists `{}`, which {wrong}",
        excerpt(name.as_str())
    );
    Some(problem(
        application.location.clone(),
        "UnknownReference",
        message,
        action,
    ))
}

/// One application of each cycle, by a depth-first search.
fn cycles(fleet: &Fleet) -> Vec<(ApplicationName, Problem)> {
    let (mut found, mut visited) = (Vec::new(), BTreeSet::new());
    for start in fleet.applications.values() {
        if !visited.insert(&start.name) {
            continue;
        }
        let mut path = vec![(start, start.order.depends_on.iter())];
        let mut depths = BTreeMap::from([(&start.name, 0)]);
        while let Some((application, rest)) = path.last_mut() {
            let application = *application;
            let Some(Dependency { name, .. }) = rest.next() else {
                depths.remove(&application.name);
                path.pop();
                continue;
            };
            if let Some(&depth) = depths.get(name) {
                let others = path[depth..].iter().map(|(app, _)| app.name.as_str());
                found.push((application.name.clone(), cycle(application, others)));
            } else if let (Some(next), true) = (fleet.applications.get(name), visited.insert(name))
            {
                depths.insert(name, path.len());
                path.push((next, next.order.depends_on.iter()));
            }
        }
    }
    found
}

fn cycle<'a>(application: &Application, mut others: impl Iterator<Item = &'a str>) -> Problem {
    let mut named: Vec<_> = others.by_ref().take(MAX_NAMED).collect();
    named.extend(others.next().map(|_| "..."));
    problem(
        application.location.clone(),
        "DependencyCycle",
        format!(
            "`spec.dependsOn` forms a cycle: {} -> {}",
            application.name,
            named.join(" -> ")
        ),
        "remove one of these dependencies; to deploy one application cluster by cluster, use `rollout`",
    )
}
