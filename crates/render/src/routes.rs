//! Where a route leads, and which middlewares and TLS settings it uses.

use crate::entrances::entrances;
use data_encoding::HEXLOWER;
use regraft_model::Object;
use regraft_model::impact::Route;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// Most rules of one route, and most Services of one rule: routes are replicated.
const MAX_EACH: usize = 32;

/// The place of a [route](regraft_model::ObjectKey::is_route) in the service graph.
#[must_use]
pub fn route_of(object: &Object) -> Route {
    let (name, spec) = (object.name(), &object.0["spec"]);
    let qualified = |reference: &Value| {
        let namespace = reference["namespace"]
            .as_str()
            .unwrap_or(object.namespace());
        Some(format!("{namespace}/{}", reference["name"].as_str()?))
    };
    let services = |rule: &Value| -> BTreeSet<String> {
        let references = below(rule, &["service", "services", "backendRefs"]).into_iter();
        references.filter_map(qualified).take(MAX_EACH).collect()
    };
    let rules = object
        .list("/spec/routes")
        .iter()
        .chain(object.list("/spec/rules"));
    let rules = rules.enumerate().take(MAX_EACH).map(|(index, rule)| {
        // Traefik names a rule by a digest of its match, Envoy Gateway by its place.
        let name = match rule["match"].as_str() {
            Some(text) => format!("{name}-{}", HEXLOWER.encode(&Sha256::digest(text)[..10])),
            None => format!("{name}/rule/{index}"),
        };
        (name, services(rule))
    });
    let used = below(
        spec,
        &[
            "middlewares",
            "options",
            "store",
            "extensionRef",
            "parentRefs",
        ],
    );
    let local = below(spec, &["secretName", "serversTransport"])
        .into_iter()
        .filter_map(Value::as_str);
    let annotated = ["middlewares", "tls.options"]
        .into_iter()
        .filter_map(|key| {
            object.annotation(&format!("traefik.ingress.kubernetes.io/router.{key}"))
        });
    let annotated = annotated
        .flat_map(|list| list.split(','))
        .filter_map(|reference| {
            let name = reference.trim().strip_prefix(object.namespace())?;
            name.strip_prefix('-')?.split('@').next()
        });
    let local = local
        .chain(annotated)
        .map(|name| format!("{}/{name}", object.namespace()));
    Route {
        object: object.key(),
        backends: rules
            .chain([(format!("{name}/rule"), services(spec))])
            .collect(),
        uses: used
            .into_iter()
            .filter_map(qualified)
            .chain(local)
            .take(MAX_EACH)
            .collect(),
        entrances: Some(entrances(object, services)),
        is_canary: object.annotation("nginx.ingress.kubernetes.io/canary") == Some("true"),
    }
}

/// The values of these fields at any depth; of a list, its items.
fn below<'a>(value: &'a Value, names: &[&str]) -> Vec<&'a Value> {
    let of_field = |(name, field): (&String, &'a Value)| match field {
        _ if !names.contains(&name.as_str()) => below(field, names),
        Value::Array(items) => items.iter().collect(),
        _ => vec![field],
    };
    match value {
        Value::Array(items) => items.iter().flat_map(|item| below(item, names)).collect(),
        Value::Object(fields) => fields.iter().flat_map(of_field).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_kind_of_route_lists_its_hosts() {
        for (kind, spec, expected) in [
            ("Ingress", json!({"rules": [{"host": "a.test"}]}), "a.test"),
            ("Ingress", json!({"rules": [{}]}), "*"),
            (
                "HTTPRoute",
                json!({"hostnames": ["a.test"], "rules": [{}]}),
                "a.test",
            ),
            ("HTTPRoute", json!({"rules": [{}]}), "*"),
            (
                "HTTPProxy",
                json!({"virtualhost": {"fqdn": "a.test"}}),
                "a.test",
            ),
            (
                "IngressRoute",
                json!({"routes": [{"match": "Host(`a.test`) && Path(`/`)"}]}),
                "a.test",
            ),
        ] {
            let route = route_of(&Object(json!({"kind": kind, "spec": spec})));
            assert_eq!(Vec::from_iter(route.hosts()), [expected], "{spec}");
        }
    }

    #[test]
    fn each_kind_of_route_names_its_services_and_its_parts() {
        let (web, limit) = (json!({"name": "web"}), json!({"name": "limit"}));
        for spec in [
            json!({"rules": [{"http": {"paths": [{"backend": {"service": web}}]}}], "tls": [{"secretName": "limit"}]}),
            json!({"routes": [{"match": "Path(`/`)", "services": [web], "middlewares": [limit]}]}),
            json!({"routes": [{"services": [web]}], "tls": {"options": limit}}),
            json!({"rules": [{"backendRefs": [web], "filters": [{"extensionRef": limit}]}]}),
        ] {
            let route = route_of(&Object(
                json!({"metadata": {"name": "site", "namespace": "shop"}, "spec": spec}),
            ));
            assert_eq!(
                Vec::from_iter(route.backends.values().flatten()),
                ["shop/web"; 2],
                "{spec}"
            );
            assert_eq!(Vec::from_iter(route.uses), ["shop/limit"], "{spec}");
        }
    }
}
