//! Compares only the fields that Git sets: every leaf of the desired object must have the same live value.

use serde_json::Value;

/// Most paths reported for one object; people read the first few, and a rewritten ConfigMap has thousands.
pub const MAX_PATHS: usize = 20;

/// Lists whose elements have an identity, with the fields that make it: the patch merge keys of the Kubernetes API
/// (`x-kubernetes-list-map-keys` in its OpenAPI schema). The first entry whose fields all elements have is used.
const MERGE_KEYS: &[(&str, &[&str])] = &[
    ("containers", &["name"]),
    ("initContainers", &["name"]),
    ("ephemeralContainers", &["name"]),
    ("env", &["name"]),
    ("volumes", &["name"]),
    ("volumeMounts", &["mountPath"]),
    ("volumeDevices", &["devicePath"]),
    ("ports", &["containerPort", "protocol"]),
    ("ports", &["containerPort"]),
    ("ports", &["port", "protocol"]),
    ("ports", &["port"]),
    ("imagePullSecrets", &["name"]),
    ("secrets", &["name"]),
    ("hostAliases", &["ip"]),
    ("resourceClaims", &["name"]),
    ("schedulingGates", &["name"]),
    (
        "topologySpreadConstraints",
        &["topologyKey", "whenUnsatisfiable"],
    ),
    ("ownerReferences", &["uid"]),
    ("conditions", &["type"]),
    ("webhooks", &["name"]),
];

/// Lists of scalars that are sets: others may add their own elements.
const SETS: &[&str] = &["finalizers"];

/// Paths (`.spec.template.spec.containers[name=web].image`) whose desired value is not live, at most [`MAX_PATHS`]. `null`
/// and empty collections match an absent field: the server does not store them.
pub fn differences(desired: &Value, live: &Value) -> Vec<String> {
    let mut paths = Vec::new();
    walk(desired, Some(live), "", &String::new, &mut paths);
    paths
}

/// Builds a path lazily: nearly all fields are equal, and need none.
type Path<'a> = &'a dyn Fn() -> String;

fn walk(
    desired: &Value,
    live: Option<&Value>,
    field: &str,
    path: Path<'_>,
    paths: &mut Vec<String>,
) {
    if paths.len() >= MAX_PATHS {
        return;
    }
    match (desired, live) {
        (desired, None | Some(Value::Null)) => missing(desired, path, paths),
        (Value::Null, Some(_)) => {}
        (Value::Object(desired), Some(Value::Object(live))) => {
            for (key, value) in desired {
                walk(value, live.get(key), key, &|| join(&path(), key), paths);
            }
        }
        (Value::Array(desired), Some(Value::Array(live))) => {
            walk_list(desired, live, field, path, paths);
        }
        (Value::Number(desired), Some(Value::Number(live))) => {
            if desired != live && desired.as_f64() != live.as_f64() {
                paths.push(path());
            }
        }
        (desired, Some(live)) if desired == live => {}
        _ => paths.push(path()),
    }
}

/// Reports the leaves of a value that is absent.
fn missing(desired: &Value, path: Path<'_>, paths: &mut Vec<String>) {
    match desired {
        Value::Null => {}
        Value::Object(desired) => {
            for (key, value) in desired {
                walk(value, None, key, &|| join(&path(), key), paths);
            }
        }
        Value::Array(desired) if desired.is_empty() => {}
        _ => paths.push(path()),
    }
}

fn walk_list(
    desired: &[Value],
    live: &[Value],
    field: &str,
    path: Path<'_>,
    paths: &mut Vec<String>,
) {
    if SETS.contains(&field) {
        if desired.iter().any(|item| !live.contains(item)) {
            paths.push(path());
        }
        return;
    }
    if let Some(keys) = merge_keys(field, desired, live) {
        for item in desired {
            let same = live
                .iter()
                .find(|other| keys.iter().all(|key| item.get(key) == other.get(key)));
            match same {
                Some(_) => walk(item, same, "", &|| element(&path(), item, keys), paths),
                None => paths.push(element(&path(), item, keys)),
            }
        }
        return;
    }
    if desired.len() != live.len() {
        paths.push(path());
        return;
    }
    for (index, (item, other)) in desired.iter().zip(live).enumerate() {
        walk(
            item,
            Some(other),
            "",
            &|| format!("{}[{index}]", path()),
            paths,
        );
    }
}

fn merge_keys(field: &str, desired: &[Value], live: &[Value]) -> Option<&'static [&'static str]> {
    let identified = |keys: &[&str], items: &[Value]| {
        items
            .iter()
            .all(|item| keys.iter().all(|key| item.get(key).is_some()))
    };
    MERGE_KEYS
        .iter()
        .find(|(name, keys)| {
            *name == field
                && identified(keys, desired)
                && identified(keys, live)
                && distinct(keys, desired)
        })
        .map(|(_, keys)| *keys)
}

/// Two elements with the same identity cannot be matched (the server keeps duplicates of `env`, for one).
fn distinct(keys: &[&str], items: &[Value]) -> bool {
    items.iter().enumerate().all(|(index, item)| {
        !items[..index]
            .iter()
            .any(|before| keys.iter().all(|key| before.get(key) == item.get(key)))
    })
}

fn join(path: &str, key: &str) -> String {
    let plain = key
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-');
    if plain {
        format!("{path}.{key}")
    } else {
        format!("{path}[{key:?}]")
    }
}

fn element(path: &str, item: &Value, keys: &[&str]) -> String {
    let identity: Vec<_> = keys
        .iter()
        .map(|key| match &item[*key] {
            Value::String(text) => format!("{key}={text}"),
            other => format!("{key}={other}"),
        })
        .collect();
    format!("{path}[{}]", identity.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[track_caller]
    fn check(desired: Value, live: Value, expected: &[&str]) {
        assert_eq!(differences(&desired, &live), expected);
    }

    #[test]
    fn what_the_server_added_is_no_difference() {
        check(
            json!({"spec": {"replicas": 2}}),
            json!({"spec": {"replicas": 2, "paused": false}, "status": {}}),
            &[],
        );
        check(
            json!({"spec": {"rules": [{"host": "a"}]}}),
            json!({"spec": {"rules": [{"host": "a", "extra": 1}]}}),
            &[],
        );
    }

    #[test]
    fn a_changed_or_missing_leaf_is_named_by_its_path() {
        check(
            json!({"spec": {"replicas": 2}}),
            json!({"spec": {"replicas": 3}}),
            &[".spec.replicas"],
        );
        check(
            json!({"metadata": {"annotations": {"a.b/c": "x"}}}),
            json!({"metadata": {}}),
            &[".metadata.annotations[\"a.b/c\"]"],
        );
        check(json!({"v": "8080"}), json!({"v": 8080}), &[".v"]);
    }

    #[test]
    fn containers_and_ports_are_matched_by_their_merge_keys_in_any_order() {
        let live = json!({"containers": [{"name": "sidecar", "image": "s"},
            {"name": "web", "image": "old", "ports": [{"containerPort": 1, "protocol": "TCP"}]}]});
        check(
            json!({"containers": [{"name": "web", "image": "old", "ports": [{"containerPort": 1}]}]}),
            live.clone(),
            &[],
        );
        check(
            json!({"containers": [{"name": "web", "image": "new"}]}),
            live.clone(),
            &[".containers[name=web].image"],
        );
        check(
            json!({"containers": [{"name": "gone", "image": "x"}]}),
            live,
            &[".containers[name=gone]"],
        );
    }

    #[test]
    fn other_lists_are_compared_whole_and_in_order() {
        check(
            json!({"args": ["a", "b"]}),
            json!({"args": ["b", "a"]}),
            &[".args[0]", ".args[1]"],
        );
        check(
            json!({"args": ["a"]}),
            json!({"args": ["a", "b"]}),
            &[".args"],
        );
    }

    #[test]
    fn null_and_empty_want_nothing() {
        check(
            json!({"a": null, "b": {}, "c": [], "d": {"e": null}}),
            json!({}),
            &[],
        );
        check(json!({"a": {}}), json!({"a": {"b": 1}}), &[]);
        check(json!({"a": 1.0}), json!({"a": 1}), &[]);
        check(
            json!({"finalizers": ["a"]}),
            json!({"finalizers": ["b", "a"]}),
            &[],
        );
    }

    #[test]
    fn the_number_of_paths_is_bounded() {
        let desired: serde_json::Map<_, _> =
            (0..100).map(|i| (format!("k{i}"), json!(i))).collect();
        assert_eq!(
            differences(&Value::Object(desired), &json!({})).len(),
            MAX_PATHS
        );
    }
}
