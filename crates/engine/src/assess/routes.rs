//! The routes of a target, as a part of the service graph.

use super::changes::are_recorded;
use crate::{Feature, Target};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Entrance, Route, Traffic};
use regraft_render::route_of;
use std::collections::BTreeSet;

/// A changed route keeps what it led to before: the change may be what turned it away.
pub(super) fn routes(
    target: Target<'_>,
    before: &TargetStatus,
    status: &TargetStatus,
) -> Vec<Route> {
    let known = &before.traffic.routes;
    // The report of an older release has no hosts, and the next change must find them there.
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

/// Whether a canary Ingress divides the requests of these Services' host, so that its weight may explain their loss.
pub(super) fn has_canary<'a>(
    statuses: impl Iterator<Item = &'a TargetStatus>,
    addresses: &BTreeSet<String>,
) -> bool {
    let routes = Vec::from_iter(statuses.flat_map(|status| &status.traffic.routes));
    let mut own = routes.iter().filter(|route| {
        let mut backends = route.backends.values().flatten();
        backends.any(|service| addresses.contains(service))
    });
    own.any(|route| {
        let mut others = routes.iter();
        others.any(|other| {
            other.is_canary
                && other
                    .hosts()
                    .any(|host| route.hosts().any(|own| own == host))
        })
    })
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
            let [current, dropped] = [false, true].map(|is_dropped| Entrance {
                is_dropped,
                ..entrance.clone()
            });
            let is_listed = entrances.contains(&current) || entrances.contains(&dropped);
            if entrances.len() < Entrance::MAX && !is_listed {
                entrances.push(dropped);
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

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::Object;
    use serde_json::json;

    #[test]
    fn a_canary_may_take_or_return_the_requests_of_its_host_only() {
        let ingress = |service: &str, host: &str, is_canary: bool| {
            let annotations = json!({"nginx.ingress.kubernetes.io/canary": is_canary.to_string()});
            let paths = json!([{"backend": {"service": {"name": service}}}]);
            route_of(&Object(json!({"kind": "Ingress",
                "metadata": {"name": service, "namespace": "shop", "annotations": annotations},
                "spec": {"rules": [{"host": host, "http": {"paths": paths}}]}})))
        };
        let mut status = TargetStatus::default();
        status.traffic.routes = vec![
            ingress("web", "shop.test", false),
            ingress("next", "shop.test", true),
            ingress("blog", "blog.test", false),
        ];
        let shares = ["shop/web", "shop/next", "shop/blog"]
            .map(|name| has_canary([&status].into_iter(), &[name.to_owned()].into()));
        assert_eq!(shares, [true, true, false]);
    }

    #[test]
    fn a_changed_route_remembers_a_host_until_it_serves_it_again() {
        let route = |host: &str| Route {
            entrances: Some(vec![Entrance::of_host(host)]),
            ..Route::default()
        };
        let mut routes = vec![route("shop.test")];
        for (host, dropped) in [
            ("sohp.test", &["shop.test"][..]),
            ("sohp.test", &["shop.test"][..]),
            ("*.test", &[][..]),
        ] {
            routes = with_earlier(vec![route(host)], routes.iter());
            assert_eq!(Vec::from_iter(routes[0].dropped_hosts()), dropped);
        }
    }
}
