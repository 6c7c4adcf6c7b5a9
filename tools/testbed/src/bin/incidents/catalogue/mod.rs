//! All incidents, by group.

mod autoscalers;
mod blame;
mod metrics;
mod nodes;
mod outside;
mod plain;
mod quiet;
mod security;
mod verification;

use anyhow::{Result, bail};

use crate::history::History;
use crate::incident::{Incident, Sight, Step, incident};
use crate::manifests::{File, Server, server};
use crate::sightings::Sign;
use crate::stage::Place;

/// The Deployment `web` in the API.
const WEB: &str = "/apis/apps/v1/namespaces/{namespace}/deployments/web";
/// Three times the usual visitors of two pods.
const SURGE: Step = Step::Visitors(&[21.0]);
/// Until rates no longer tell of the start of the visitors, and regraft has seen some usual values.
const SETTLE_S: u64 = 25;
/// Five minutes for the commit, and time to verify it.
const MEASURED_BOUND_S: u64 = 360;

/// Those with these names, or of groups with these names; without names all. `minutes` is how long a healthy stretch is.
pub(crate) fn choose(names: &[String], minutes: u64) -> Result<Vec<(&'static str, Incident)>> {
    let groups = [
        ("plain", plain::incidents()),
        ("outside", outside::incidents()?),
        ("metrics", metrics::incidents()),
        ("autoscalers", autoscalers::incidents()),
        ("nodes", nodes::incidents()),
        ("security", security::incidents()),
        ("blame", blame::incidents()),
        ("verification", verification::incidents()),
        ("quiet", quiet::incidents(minutes)),
    ];
    let all = groups
        .into_iter()
        .flat_map(|(group, incidents)| incidents.into_iter().map(move |it| (group, it)));
    let all: Vec<_> = all.collect();
    let is_called = |(group, incident): &(&'static str, Incident), name: &String| {
        *name == *group || *name == incident.name
    };
    if let Some(unknown) = names
        .iter()
        .find(|name| !all.iter().any(|it| is_called(it, name)))
    {
        bail!("there is no incident or group {unknown}; see --list");
    }
    let is_chosen = |it: &_| names.is_empty() || names.iter().any(|name| is_called(it, name));
    Ok(all.into_iter().filter(is_chosen).collect())
}

/// The server that [`History::CALM`] describes.
fn shop() -> Server {
    server("web", "1.0").variable("SHOP_HOLD_MIB", "16")
}

/// Begins an incident that only metrics will show.
fn visited(
    name: &'static str,
    about: &'static str,
    files: impl IntoIterator<Item = File>,
) -> Incident {
    let begun = incident(name, about, files).on(Place::Measured);
    let begun = begun.shows(Sign::Metrics).within(MEASURED_BOUND_S);
    begun.until(Sight::Verified)
}

/// The same, up to the moment when regraft knows what is usual for `web`.
fn measured(
    name: &'static str,
    about: &'static str,
    files: impl IntoIterator<Item = File>,
    history: History,
) -> Incident {
    let begun = visited(name, about, files).step(Step::Measure(history));
    begun.until(Sight::Measured).stay(SETTLE_S)
}

/// The same for a server that works so hard that [`SURGE`] calls for more pods.
fn loaded(name: &'static str, about: &'static str) -> Incident {
    let web = shop().variable("SHOP_CPU", "6ms");
    let history = History {
        cpu_ms: 6.0,
        ..History::CALM
    };
    measured(name, about, [web.file()], history)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_fit_into_paths_of_sockets() {
        let all = choose(&[], 1).unwrap();
        let names: std::collections::BTreeSet<_> = all.iter().map(|(_, it)| it.name).collect();
        assert_eq!(names.len(), all.len());
        let longest = names.iter().map(|name| name.len()).max();
        assert!(longest <= Some(30), "{longest:?}");
        assert!(all.iter().all(|(_, it)| !it.expected.is_empty()));
    }

    #[test]
    fn a_group_is_chosen_by_its_name_and_an_unknown_name_is_told() {
        assert!(choose(&["plain".to_owned()], 1).unwrap().len() > 1);
        assert!(choose(&["nonsense".to_owned()], 1).is_err());
    }
}
