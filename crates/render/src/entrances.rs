//! The hosts and paths at which an Ingress or an HTTPRoute takes plain requests.
//!
//! A rule without a host, or with a wildcard, is left out: it would claim addresses that somebody else serves.

use regraft_model::Object;
use regraft_model::impact::Entrance;
use serde_json::Value;
use std::collections::BTreeSet;

/// A path that has one of these characters is a pattern.
const PATTERN_CHARACTERS: [char; 8] = ['(', '[', '{', '*', '+', '?', '$', '\\'];
/// A match with one of these fields takes only special requests.
const CONDITIONS: [&str; 2] = ["headers", "queryParams"];

/// `services` gives the Services that a part of the route leads to.
pub(crate) fn entrances(
    route: &Object,
    services: impl Fn(&Value) -> BTreeSet<String>,
) -> Vec<Entrance> {
    let mut all = Vec::new();
    for rule in route.list("/spec/rules") {
        for path in items(&rule["http"]["paths"]) {
            let is_exact = path["pathType"] == "Exact";
            all.extend(entrance(
                &rule["host"],
                &path["path"],
                is_exact,
                services(path),
            ));
        }
        if route.kind() != "HTTPRoute" {
            continue;
        }
        // A rule without matches takes every path.
        let every_path = [Value::Null];
        let matches = match items(&rule["matches"]) {
            [] => &every_path[..],
            matches => matches,
        };
        for path in matches
            .iter()
            .filter(|one| is_plain(one))
            .map(|one| &one["path"])
        {
            let is_exact = path["type"] == "Exact";
            let hosts = route.list("/spec/hostnames").iter();
            all.extend(
                hosts.filter_map(|host| entrance(host, &path["value"], is_exact, services(rule))),
            );
        }
        if all.len() >= Entrance::MAX {
            break;
        }
    }
    all.truncate(Entrance::MAX);
    all
}

fn entrance(
    host: &Value,
    path: &Value,
    is_exact: bool,
    services: BTreeSet<String>,
) -> Option<Entrance> {
    let host = host
        .as_str()
        .filter(|host| !host.is_empty() && !host.starts_with('*'))?;
    let path = path.as_str().unwrap_or("/");
    let path = match path.split_once(PATTERN_CHARACTERS) {
        _ if is_exact => path,
        // A pattern stands for the paths below its literal start.
        Some((start, _)) => start.trim_end_matches(['.', '/']),
        None => path.trim_end_matches('/'),
    };
    Some(Entrance {
        host: host.to_ascii_lowercase(),
        path: path.to_owned(),
        is_exact,
        services,
    })
}

fn is_plain(request_match: &Value) -> bool {
    let method = request_match["method"].as_str();
    method.is_none_or(|method| method == "GET")
        && CONDITIONS
            .iter()
            .all(|field| items(&request_match[*field]).is_empty())
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use crate::route_of;
    use regraft_model::Object;
    use serde_json::{Value, json};

    fn check(kind: &str, spec: Value) -> Vec<String> {
        let metadata = json!({"name": "site", "namespace": "shop"});
        let route = route_of(&Object(
            json!({"kind": kind, "metadata": metadata, "spec": spec}),
        ));
        let entrances = route.entrances.unwrap().into_iter();
        let described = entrances.map(|entrance| {
            let below = if entrance.is_exact { "" } else { "/…" };
            let services = Vec::from_iter(entrance.services).join(" ");
            format!("{}{}{below} {services}", entrance.host, entrance.path)
        });
        described.collect()
    }

    #[test]
    fn an_ingress_has_an_entrance_for_each_path_of_each_named_host() {
        let path = |path: &str, kind: &str, name: &str| json!({"path": path, "pathType": kind, "backend": {"service": {"name": name}}});
        let http = json!({"paths": [
            path("/", "Prefix", "web"),
            path("/login/", "Exact", "auth"),
            path("/api(/|$)(.*)", "ImplementationSpecific", "api"),
        ]});
        let rules = json!([{"host": "shop.test", "http": http}, {"host": "*.shop.test", "http": http}, {"http": http}]);
        assert_eq!(
            check("Ingress", json!({"rules": rules})),
            [
                "shop.test/… shop/web",
                "shop.test/login/ shop/auth",
                "shop.test/api/… shop/api"
            ]
        );
    }

    #[test]
    fn an_http_route_has_no_entrance_for_requests_with_special_headers() {
        let path = json!({"type": "PathPrefix", "value": "/api"});
        let rules = json!([
            {"matches": [{"path": path, "headers": [{"name": "canary", "value": "1"}]}], "backendRefs": [{"name": "next"}]},
            {"matches": [{"path": path}], "backendRefs": [{"name": "api", "namespace": "core"}]},
            {"backendRefs": [{"name": "web"}]},
        ]);
        assert_eq!(
            check(
                "HTTPRoute",
                json!({"hostnames": ["shop.test"], "rules": rules})
            ),
            ["shop.test/api/… core/api", "shop.test/… shop/web"]
        );
    }
}
