//! The hosts of a route, and the paths at which an Ingress or an HTTPRoute takes plain requests.

use regraft_model::Object;
use regraft_model::impact::Entrance;
use serde_json::Value;
use std::collections::BTreeSet;

/// A path that has one of these characters is a pattern.
const PATTERN_CHARACTERS: [char; 8] = ['(', '[', '{', '*', '+', '?', '$', '\\'];
/// A match with one of these fields takes only special requests.
const CONDITIONS: [&str; 2] = ["headers", "queryParams"];
/// Longest DNS name. It bounds paths too: routes are replicated.
const MAX_NAME_BYTES: usize = 253;

/// `services` gives the Services that a part of the route leads to.
pub(crate) fn entrances(
    route: &Object,
    services: impl Fn(&Value) -> BTreeSet<String>,
) -> Vec<Entrance> {
    let no_rule = [Value::Null];
    let rules = match (route.list("/spec/rules"), route.list("/spec/routes")) {
        ([], []) => &no_rule[..],
        ([], rules) | (rules, _) => rules,
    };
    let mut all = Vec::new();
    for rule in rules.iter().take(Entrance::MAX) {
        let paths = paths(route, rule, &services);
        for host in hosts(route, rule) {
            for path in &paths {
                let entrance = Entrance {
                    host: host.to_ascii_lowercase(),
                    ..path.clone()
                };
                if all.len() == Entrance::MAX {
                    return all;
                }
                if !all.contains(&entrance) {
                    all.push(entrance);
                }
            }
        }
    }
    all
}

/// The hosts of a rule. One without a host takes any.
fn hosts<'a>(route: &'a Object, rule: &'a Value) -> Vec<&'a str> {
    let of_traefik = rule["match"].as_str().unwrap_or_default().split("Host(`");
    let of_traefik = of_traefik.skip(1).filter_map(|rest| rest.split('`').next());
    let fields = [&rule["host"], &route.0["spec"]["virtualhost"]["fqdn"]];
    let listed = route.list("/spec/hostnames").iter().chain(fields);
    let all = listed.filter_map(Value::as_str).chain(of_traefik);
    let valid = all.filter(|host| (1..=MAX_NAME_BYTES).contains(&host.len()));
    let mut hosts = Vec::from_iter(valid.take(Entrance::MAX));
    if hosts.is_empty() {
        hosts.push("*");
    }
    hosts
}

/// The entrances of a rule, without their host. There is at least one.
fn paths(
    route: &Object,
    rule: &Value,
    services: &impl Fn(&Value) -> BTreeSet<String>,
) -> Vec<Entrance> {
    let of_ingress = items(&rule["http"]["paths"]).iter();
    let of_ingress = of_ingress
        .filter_map(|path| entrance(&path["path"], path["pathType"] == "Exact", services(path)));
    // A rule without matches takes every path.
    let every_path = [Value::Null];
    let matches = match items(&rule["matches"]) {
        [] => &every_path[..],
        matches => matches,
    };
    let of_gateway = matches
        .iter()
        .filter(|one| route.kind() == "HTTPRoute" && is_plain(one))
        .map(|one| &one["path"])
        .filter_map(|path| entrance(&path["value"], path["type"] == "Exact", services(rule)));
    let mut all = Vec::from_iter(of_ingress.chain(of_gateway).take(Entrance::MAX));
    if all.is_empty() {
        all.push(Entrance::of_host(""));
    }
    all
}

fn entrance(path: &Value, is_exact: bool, services: BTreeSet<String>) -> Option<Entrance> {
    let path = path.as_str().unwrap_or("/");
    let path = match path.split_once(PATTERN_CHARACTERS) {
        _ if is_exact => path,
        // A pattern stands for the paths below its literal start.
        Some((start, _)) => start.trim_end_matches(['.', '/']),
        None => path.trim_end_matches('/'),
    };
    (path.len() <= MAX_NAME_BYTES).then(|| Entrance {
        path: path.to_owned(),
        is_exact,
        services,
        ..Entrance::default()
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
        // No check has a wildcard as its host, or an empty path.
        let named = entrances.filter(|entrance| {
            let has_path = !entrance.is_exact || !entrance.path.is_empty();
            has_path && !entrance.host.starts_with('*')
        });
        let described = named.map(|entrance| {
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
