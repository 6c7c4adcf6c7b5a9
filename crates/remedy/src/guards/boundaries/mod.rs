//! Guard Boundaries: allow-lists, caps and critical services.
//!
//! Guarantees: a plan respects every boundary that covers anything that it changes. Giving back what regraft added is always
//! allowed. Caps do not limit a rollback: it restores what a person wrote.

mod caps;
mod reach;

pub(crate) use reach::also_changed;

use super::{is_below, passed, propose, refused};
use crate::case::{Case, Stop};
use reach::{Reach, of_counts, of_keys, reach_of, reach_of_repair};
use regraft_model::boundary::Boundary;
use regraft_model::plan::{Action, Answer, Count, Rescale};
use regraft_model::{Application, Edit, Fleet, Guard, GuardResult, ObjectKey, Remedy, Seconds};
use std::collections::{BTreeMap, BTreeSet};

const DAY: Seconds = Seconds(24 * 3600);
/// Most boundaries that a message names.
const MAX_NAMED: usize = 5;
/// The guard's message about a repair that lies outside every boundary.
pub(crate) const NO_BOUNDARY: &str = "no boundary applies to the repair";

/// The guard; silent in a repository without boundaries.
pub(crate) fn boundaries(case: &Case<'_>, action: &Action, edits: &[Edit]) -> Option<GuardResult> {
    if case.fleet.boundaries.is_empty() {
        return None;
    }
    let Some(remedy) = action.remedy() else {
        return Some(passed(
            Guard::Boundaries,
            "the repair only removes what regraft added",
        ));
    };
    let covering = covering(case.fleet, &reach_of(case, action, edits));
    if let Some(message) = first_breach(&covering, remedy, action) {
        return Some(refused(Guard::Boundaries, message));
    }
    let used_up = covering.iter().find_map(|(name, boundary)| {
        Some(format!("boundary {name} {}", is_used_up(case, boundary)?))
    });
    match used_up {
        // Like the daily limit of a Policy, it leaves the repair of a failure to a person.
        Some(message) if case.incident.class.signal().is_none() => {
            return Some(propose(Guard::Boundaries, message));
        }
        Some(message) => return Some(refused(Guard::Boundaries, message)),
        None => {}
    }
    if let Some((name, _)) = covering.iter().find(|(_, boundary)| boundary.critical) {
        let message = format!("boundary {name} is critical, so every repair requires approval");
        return Some(propose(Guard::Boundaries, message));
    }
    let allowances = covering.iter().take(MAX_NAMED).map(|(name, boundary)| {
        match caps::reached(boundary, action) {
            Some(cap) => format!("boundary {name} allows it, up to {cap}"),
            None => format!("boundary {name} allows it"),
        }
    });
    let message = if covering.is_empty() {
        NO_BOUNDARY.to_owned()
    } else {
        allowances.collect::<Vec<_>>().join("; ")
    };
    Some(passed(Guard::Boundaries, message))
}

/// The action with its values cut to the caps, where a smaller step remains.
pub(crate) fn within_caps(case: &Case<'_>, mut action: Action) -> Result<Action, Stop> {
    if case.fleet.boundaries.is_empty() || action.remedy().is_none() {
        return Ok(action);
    }
    for (_, boundary) in covering(case.fleet, &reach_of(case, &action, &[])) {
        caps::cut(boundary, &mut action);
    }
    let is_ahead = action.scale().is_some_and(|scale| scale.is_ahead());
    match is_ahead.then(|| boundaries(case, &action, &[])).flatten() {
        // Nothing is wrong yet, so nobody is paged.
        Some(result) if result.answer == Answer::Refused => {
            Err(Stop::superseded(case, &result.message))
        }
        _ => Ok(action),
    }
}

/// Whether a boundary keeps a rollback from also changing an object in the file of a bot.
pub(crate) fn is_protected(case: &Case<'_>, path: &str, object: &ObjectKey) -> bool {
    let all = case.fleet.applications.values();
    let owners = all.filter(|application| is_below(path, &application.path));
    let reach = owners.chain([case.application]).map(|application| {
        let mut key = object.clone();
        if key.namespace.is_empty() {
            key.namespace.clone_from(&application.namespace);
        }
        of_keys(application, [key].into())
    });
    // A person reviews the whole commit if the repaired workloads are critical too.
    let failing = of_keys(case.application, crate::explain::repaired(case));
    covering(case.fleet, &Vec::from_iter(reach))
        .iter()
        .any(|(_, boundary)| {
            (boundary.critical && !failing.is_within(boundary))
                || forbids(boundary, Remedy::RollbackDeployment).is_some()
        })
}

/// `allow` and `critical` of the boundaries that limit the repairs of these workloads.
pub fn boundaries_around<'k>(
    fleet: &Fleet,
    application: &Application,
    workloads: impl Iterator<Item = &'k ObjectKey>,
) -> BTreeMap<String, Box<Boundary>> {
    let reach = std::cell::LazyCell::new(|| of_keys(application, workloads.cloned().collect()));
    let limiting = fleet.boundaries.iter().filter(|(_, boundary)| {
        (boundary.critical || boundary.allow.is_some()) && reach.is_within(boundary)
    });
    let limits = |boundary: &Boundary| Boundary {
        allow: boundary.allow.clone(),
        critical: boundary.critical,
        ..Boundary::default()
    };
    limiting
        .take(MAX_NAMED)
        .map(|(name, boundary)| (name.clone(), Box::new(limits(boundary))))
        .collect()
}

/// How a boundary would keep regraft from raising a count in full.
#[must_use]
pub fn boundary_against(fleet: &Fleet, count: &Count) -> Option<String> {
    let action = Action::Rescale(Rescale {
        counts: vec![count.clone()],
        lost: BTreeSet::new(),
    });
    let (remedy, reach) = (action.remedy()?, of_counts(action.counts()));
    first_breach(&covering(fleet, &reach), remedy, &action)
}

/// The first boundary that forbids an action or caps it, and why.
fn first_breach(
    covering: &[(&String, &Boundary)],
    remedy: Remedy,
    action: &Action,
) -> Option<String> {
    covering.iter().find_map(|(name, boundary)| {
        let breach = forbids(boundary, remedy).or_else(|| caps::breach(boundary, action))?;
        Some(format!("boundary {name} {breach}"))
    })
}

fn covering<'a>(fleet: &'a Fleet, reach: &[Reach<'_>]) -> Vec<(&'a String, &'a Boundary)> {
    let all = fleet.boundaries.iter();
    all.filter(|(_, boundary)| reach.iter().any(|part| part.is_within(boundary)))
        .collect()
}

fn forbids(boundary: &Boundary, remedy: Remedy) -> Option<String> {
    let allowed = boundary.allow.as_ref()?;
    if allowed.contains(&remedy) {
        return None;
    }
    let words: Vec<&str> = allowed.iter().map(|action| action.as_str()).collect();
    Some(if words.is_empty() {
        "allows no action".to_owned()
    } else {
        format!("does not allow {remedy}, only {}", words.join(", "))
    })
}

/// Why the boundary allows no more repairs today.
fn is_used_up(case: &Case<'_>, boundary: &Boundary) -> Option<String> {
    let limit = boundary.max_actions_per_day?;
    let repairs = case.incidents.iter().flat_map(|incident| {
        let repairs = incident.repairs();
        repairs.map(move |repair| (incident, repair))
    });
    let done = repairs
        .filter(|(_, repair)| {
            case.now < repair.at.plus(DAY) && repair.plan.action.remedy().is_some()
        })
        .filter(|(incident, repair)| {
            let reach = reach_of_repair(case, incident, repair.plan);
            reach.iter().any(|part| part.is_within(boundary))
        })
        .count();
    (done >= limit as usize).then(|| {
        format!(
            "has reached its limit of repairs: {done} in the last 24h (maxActionsPerDay is {limit})"
        )
    })
}
