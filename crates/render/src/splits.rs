//! The rules of routes that share their requests among several backends, by weights.

use crate::selects;
use regraft_model::field::Step;
use regraft_model::plan::Adjustment;
use regraft_model::workload::ROLLOUT;
use regraft_model::{FieldPath, Object, ObjectKey};
use serde_json::Value;

/// A kind of route with weights.
struct Kind {
    group: &'static str,
    kinds: &'static [&'static str],
    /// The lists of rules under `spec`.
    rules: &'static [&'static str],
    /// The list of backends in a rule.
    backends: &'static str,
    default_weight: u64,
}

const ISTIO: &str = "networking.istio.io";
const KINDS: [Kind; 2] = [
    Kind {
        group: ISTIO,
        kinds: &["VirtualService"],
        rules: &["http", "tls", "tcp"],
        backends: "route",
        default_weight: 0,
    },
    Kind {
        group: "gateway.networking.k8s.io",
        kinds: &["HTTPRoute", "GRPCRoute"],
        rules: &["rules"],
        backends: "backendRefs",
        default_weight: 1,
    },
];

/// One rule with at least two backends.
#[derive(Debug)]
pub struct Split {
    route: ObjectKey,
    /// In the order of the rule.
    pub backends: Vec<Backend>,
}

/// One backend of a rule.
#[derive(Debug)]
pub struct Backend {
    /// The only workload among the objects that gets its requests.
    pub workload: Option<ObjectKey>,
    /// The place of its weight in the route.
    pub field: FieldPath,
    /// Its weight, or the default.
    pub weight: u64,
    written: Value,
}

/// Whether an object of this kind can have weights.
#[must_use]
pub fn may_split(key: &ObjectKey) -> bool {
    kind_of(key).is_some()
}

/// The splits of a route. One whose weights a Rollout among the objects sets has none.
#[must_use]
pub fn splits(route: &Object, objects: &[Object]) -> Vec<Split> {
    let key = route.key();
    let Some(kind) = kind_of(&key).filter(|_| !objects.iter().any(|other| steers(other, route)))
    else {
        return Vec::new();
    };
    let mut all = Vec::new();
    for rules in kind.rules {
        for (index, rule) in route.list(&format!("/spec/{rules}")).iter().enumerate() {
            let backend = |(place, backend): (usize, &Value)| {
                let name = |name: &str| Step::Field(name.to_owned());
                let steps = [
                    name("spec"),
                    name(rules),
                    Step::At(index),
                    name(kind.backends),
                    Step::At(place),
                    name("weight"),
                ];
                Backend {
                    workload: workload_of(backend, route.namespace(), objects),
                    field: FieldPath::new(steps.into()),
                    weight: backend["weight"]
                        .as_u64()
                        .unwrap_or(kind.default_weight)
                        .min(u32::MAX.into()),
                    written: backend["weight"].clone(),
                }
            };
            let backends = rule[kind.backends].as_array().into_iter().flatten();
            let backends = Vec::from_iter(backends.enumerate().map(backend));
            if backends.len() > 1 {
                let route = key.clone();
                all.push(Split { route, backends });
            }
        }
    }
    all
}

impl Split {
    /// Moves the weight of the failing workloads to the well ones, in their proportion. The sum stays. Empty without one of each.
    pub fn shift(
        &self,
        fails: impl Fn(&ObjectKey) -> bool,
        is_well: impl Fn(&ObjectKey) -> bool,
    ) -> Vec<Adjustment> {
        let having = |test: &dyn Fn(&ObjectKey) -> bool| {
            let all = self.backends.iter();
            Vec::from_iter(all.filter(|backend| backend.workload.as_ref().is_some_and(test)))
        };
        let (failing, mut well) = (having(&fails), having(&is_well));
        let sum =
            |backends: &[&Backend]| backends.iter().map(|backend| backend.weight).sum::<u64>();
        let (mut to_move, mut shares) = (sum(&failing), sum(&well));
        if to_move == 0 || well.is_empty() {
            return Vec::new();
        }
        // A backend without a weight gets requests only if no other can take them.
        well.retain(|backend| backend.weight > 0 || shares == 0);
        shares = well.iter().map(|backend| backend.weight.max(1)).sum();
        let raised = well.into_iter().map(|backend| {
            let more = to_move.saturating_mul(backend.weight.max(1)) / shares;
            (to_move, shares) = (to_move - more, shares - backend.weight.max(1));
            (backend, backend.weight + more)
        });
        let all = failing
            .into_iter()
            .map(|backend| (backend, 0))
            .chain(raised);
        let changed = all.filter(|(backend, weight)| backend.weight != *weight);
        let change = |(backend, weight): (&Backend, u64)| Adjustment {
            object: self.route.clone(),
            field: backend.field.clone(),
            from: backend.written.clone(),
            to: weight.into(),
        };
        changed.map(change).collect()
    }
}

fn kind_of(key: &ObjectKey) -> Option<&'static Kind> {
    let mut all = KINDS.iter();
    all.find(|kind| kind.group == key.group && kind.kinds.contains(&key.kind.as_str()))
}

/// Whether an object is a Rollout that names the route. Each of its providers has a field of its own for that.
fn steers(object: &Object, route: &Object) -> bool {
    fn names(value: &Value, route: &str) -> bool {
        match value {
            Value::String(text) => text.split('.').next() == route.split('.').next(),
            Value::Array(items) => items.iter().any(|item| names(item, route)),
            Value::Object(fields) => fields.values().any(|item| names(item, route)),
            _ => false,
        }
    }
    (object.group(), object.kind()) == (ROLLOUT.group, ROLLOUT.kind)
        && names(
            &object.0["spec"]["strategy"]["canary"]["trafficRouting"],
            route.name(),
        )
}

fn workload_of(backend: &Value, namespace: &str, objects: &[Object]) -> Option<ObjectKey> {
    let destination = &backend["destination"];
    let address = match destination["host"].as_str() {
        Some(host) => address_of(host, namespace)?,
        None if backend["kind"]
            .as_str()
            .is_some_and(|kind| kind != "Service") =>
        {
            return None;
        }
        None => (
            backend["namespace"].as_str().unwrap_or(namespace),
            backend["name"].as_str()?,
        ),
    };
    let service = objects.iter().find(|object| {
        (object.group(), object.kind()) == ("", "Service")
            && (object.namespace(), object.name()) == address
    })?;
    let labels = match destination["subset"].as_str() {
        Some(subset) => Some(subset_labels(address, subset, objects)?.as_object()?),
        None => None,
    };
    let mut selected = objects.iter().filter(|workload| {
        let own = &workload.pod_template()["metadata"]["labels"];
        workload.workload_kind().is_long_running()
            && selects(service, workload)
            && labels
                .into_iter()
                .flatten()
                .all(|(name, value)| own[name] == *value)
    });
    selected
        .next()
        .filter(|_| selected.next().is_none())
        .map(Object::key)
}

/// The namespace and the name of the Service that a host of Istio means.
fn address_of<'a>(host: &'a str, namespace: &'a str) -> Option<(&'a str, &'a str)> {
    match Vec::from_iter(host.split('.'))[..] {
        [name] => Some((namespace, name)),
        [name, namespace] | [name, namespace, "svc", ..] => Some((namespace, name)),
        _ => None,
    }
}

fn subset_labels<'a>(
    address: (&str, &str),
    subset: &str,
    objects: &'a [Object],
) -> Option<&'a Value> {
    let rules = objects.iter().filter(|rule| {
        (rule.group(), rule.kind()) == (ISTIO, "DestinationRule")
            && address_of(rule.text("/spec/host"), rule.namespace()) == Some(address)
    });
    let mut subsets = rules.flat_map(|rule| rule.list("/spec/subsets"));
    Some(&subsets.find(|known| known["name"] == subset)?["labels"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Object {
        Object(
            json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": "shop", "name": name}, "spec": spec}),
        )
    }

    /// The workloads `a`, `b` and `c`. Each has a Service, and is a subset of the Service `web`.
    fn shop() -> Vec<Object> {
        let subsets =
            ["a", "b", "c"].map(|name| json!({"name": name, "labels": {"version": name}}));
        let rule = json!({"host": "web.shop.svc.cluster.local", "subsets": subsets});
        let mut all = vec![
            object("v1", "Service", "web", json!({"selector": {"app": "web"}})),
            object("networking.istio.io/v1", "DestinationRule", "web", rule),
        ];
        for name in ["a", "b", "c"] {
            let template =
                json!({"template": {"metadata": {"labels": {"app": "web", "version": name}}}});
            all.push(object("apps/v1", "Deployment", name, template));
            all.push(object(
                "v1",
                "Service",
                name,
                json!({"selector": {"version": name}}),
            ));
        }
        all
    }

    fn virtual_service(weights: [u64; 3]) -> Object {
        let backend = |(subset, weight)| json!({"destination": {"host": "web", "subset": subset}, "weight": weight});
        let route = Vec::from_iter(["a", "b", "c"].into_iter().zip(weights).map(backend));
        object(
            "networking.istio.io/v1",
            "VirtualService",
            "site",
            json!({"http": [{"route": route}]}),
        )
    }

    /// The changes if `a` fails.
    fn shifted(route: &Object, objects: &[Object]) -> Vec<String> {
        let all = splits(route, objects).into_iter();
        let changes =
            all.flat_map(|split| split.shift(|key| key.name == "a", |key| key.name != "a"));
        changes
            .map(|change| format!("{} {} {}", change.field, change.from, change.to))
            .collect()
    }

    #[test]
    fn the_weight_goes_to_the_others_in_their_proportion() {
        for (before, after) in [
            ([10, 90, 0], [0, 100, 0]),
            ([34, 33, 33], [0, 50, 50]),
            ([25, 50, 25], [0, 66, 34]),
            ([100, 0, 0], [0, 50, 50]),
            ([0, 50, 50], [0, 50, 50]),
        ] {
            let changed = (0..3).filter(|at| before[*at] != after[*at]);
            let expected = changed.map(|at| {
                format!(
                    ".spec.http[0].route[{at}].weight {} {}",
                    before[at], after[at]
                )
            });
            assert_eq!(
                shifted(&virtual_service(before), &shop()),
                Vec::from_iter(expected)
            );
        }
    }

    #[test]
    fn a_backend_of_the_gateway_api_has_the_weight_one_by_default() {
        let rule = |other: Value| json!({"backendRefs": [{"name": "a"}, other]});
        let unknown = [
            json!({"name": "web"}),
            json!({"name": "b", "namespace": "pay"}),
            json!({"name": "b", "kind": "Bucket"}),
        ];
        let rules = Vec::from_iter([json!({"name": "b"})].into_iter().chain(unknown).map(rule));
        let route = object(
            "gateway.networking.k8s.io/v1",
            "HTTPRoute",
            "site",
            json!({"rules": rules}),
        );
        let expected = [
            ".spec.rules[0].backendRefs[0].weight null 0",
            ".spec.rules[0].backendRefs[1].weight null 2",
        ];
        assert_eq!(shifted(&route, &shop()), expected);
    }

    #[test]
    fn the_route_of_a_rollout_has_no_splits() {
        for (name, count) in [("site", 0), ("site.shop", 0), ("other", 1)] {
            let routing = json!({"istio": {"virtualService": {"name": name}}});
            let mut objects = shop();
            objects.push(object(
                "argoproj.io/v1alpha1",
                "Rollout",
                "web",
                json!({"strategy": {"canary": {"trafficRouting": routing}}}),
            ));
            assert_eq!(
                splits(&virtual_service([50, 50, 0]), &objects).len(),
                count,
                "{name}"
            );
        }
    }
}
