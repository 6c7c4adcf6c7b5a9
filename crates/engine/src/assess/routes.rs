//! The routes of a target, as a part of the service graph.

use super::changes::are_recorded;
use crate::{Feature, Target};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Entrance, Route, Traffic};
use regraft_render::route_of;

/// A changed route keeps what it led to before: the change may be what turned it away.
pub(super) fn routes(
    target: Target<'_>,
    before: &TargetStatus,
    status: &TargetStatus,
) -> Vec<Route> {
    let known = &before.traffic.routes;
    let is_outdated = target.state.supports(Feature::Checks)
        && known.iter().any(|route| route.entrances.is_none());
    let is_steady = !known.is_empty()
        && !is_outdated
        && status.verified == status.applied
        && before.traffic.changes.is_empty();
    let Some(rendered) = target.rendered().filter(|_| !is_steady) else {
        return known.clone();
    };
    let mut routes = Vec::new();
    if rendered.locations.keys().any(|key| key.is_route()) {
        routes.extend(
            rendered
                .objects
                .iter()
                .filter(|object| object.key().is_route())
                .map(route_of),
        );
    }
    let is_applied = are_recorded(status, rendered);
    let is_changed = |route: &&Route| {
        !is_applied
            || status
                .traffic
                .changes
                .iter()
                .any(|change| change.object == route.object)
    };
    with_earlier(routes, known.iter().filter(is_changed))
}

/// Adds what the `changed` routes led to before.
pub(super) fn with_earlier<'a>(
    mut routes: Vec<Route>,
    changed: impl Iterator<Item = &'a Route>,
) -> Vec<Route> {
    for old in changed {
        let Some(new) = routes.iter_mut().find(|new| new.object == old.object) else {
            routes.push(Route {
                entrances: Some(old.entrances.clone().unwrap_or_default()),
                ..old.clone()
            });
            continue;
        };
        new.uses.extend(old.uses.iter().cloned());
        let entrances = new.entrances.get_or_insert_default();
        for entrance in old.entrances.iter().flatten() {
            if entrances.len() < Entrance::MAX && !entrances.contains(entrance) {
                entrances.push(entrance.clone());
            }
        }
        for (rule, services) in &old.backends {
            let now = new
                .backends
                .entry(rule.clone())
                .or_insert_with(|| services.clone());
            if rule.ends_with("/rule") {
                now.extend(services.iter().cloned());
            } else if !rule.contains('/') {
                // A rule that is named by its match has the same requests, and their baseline is with its earlier backend.
                now.clone_from(services);
            }
        }
    }
    routes.truncate(Traffic::MAX_ROUTES);
    routes
}
