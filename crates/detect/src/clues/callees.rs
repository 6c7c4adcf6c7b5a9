//! The Services that a workload names: in its environment, arguments, ConfigMaps and Secrets, or in its errors.

use super::outside_error::is_in_name;
use super::{Scene, containers};
use crate::Census;
use regex::Regex;
use regraft_model::Object;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// Most bytes of a workload's settings that are searched for names.
const MAX_SETTINGS_BYTES: usize = 64 * 1024;
/// Most Services looked up for one workload.
const MAX_CALLEES: usize = 64;

/// `(namespace, name)` of a Service.
pub(super) type Callee = (String, String);

/// The Services that the workload's settings name.
pub(super) fn in_settings(scene: &Scene<'_>) -> BTreeSet<Callee> {
    let all = containers(scene.view.workload.pod_spec());
    let own = all.flat_map(|container| {
        let variables = items(&container["env"]).map(|variable| &variable["value"]);
        variables
            .chain(items(&container["command"]))
            .chain(items(&container["args"]))
    });
    let (secrets, maps): (Vec<&Object>, Vec<_>) = scene
        .config_maps
        .iter()
        .partition(|object| object.kind() == "Secret");
    let maps = maps.iter().filter_map(|map| map.0["data"].as_object());
    let texts = own
        .chain(maps.flat_map(|data| data.values()))
        .filter_map(Value::as_str);
    let mut left = MAX_SETTINGS_BYTES;
    let fitting = texts.filter(|text| {
        let fits = text.len() <= left;
        left -= if fits { text.len() } else { 0 };
        fits
    });
    let mut found = in_texts(scene, fitting);
    found.extend(
        secrets
            .into_iter()
            .flat_map(|secret| in_secret(scene, secret)),
    );
    found
}

/// Only a word in the place of a host counts, and only if the cluster has that Service. So no password can become a name.
fn in_secret(scene: &Scene<'_>, secret: &Object) -> BTreeSet<Callee> {
    let mut found = in_texts(scene, hosts_in(secret).iter().map(String::as_str));
    found.retain(|(namespace, name)| scene.census.knows_service(namespace, name));
    found
}

fn hosts_in(secret: &Object) -> BTreeSet<String> {
    static HOST: LazyLock<Regex> = LazyLock::new(|| {
        // A `'` is part of a password, unless a separator follows it.
        let url = r#"://(?:(?:[^\s"']|'[^\s",;\])}])*'?@)?"#;
        let key = r#"(?:host|hostname|addr|address|server|endpoint)s?["']?\s*[=:]\s*["']?"#;
        let host = format!(r"(?i)(?:{url}|@tcp\(|{key}(?:\w+{url})?)([a-z0-9.-]+(?::\d+)?)");
        Regex::new(&host).expect("the tests compile it")
    });
    let entries = |field: &str| secret.0[field].as_object().into_iter().flatten();
    let plain =
        entries("stringData").filter_map(|(key, value)| Some((key, value.as_str()?.to_owned())));
    let decoded = entries("data").filter_map(|(key, value)| {
        // Kustomize breaks long values into lines.
        let bytes = data_encoding::BASE64_MIME_PERMISSIVE
            .decode(value.as_str()?.as_bytes())
            .ok()?;
        Some((key, String::from_utf8(bytes).ok()?))
    });
    let all = plain
        .chain(decoded)
        .filter(|(_, value)| value.len() <= MAX_SETTINGS_BYTES);
    let text = String::from_iter(all.map(|(key, value)| format!("{key}={value}\n")));
    let has_port = |word: &&str| {
        word.split_once(':')
            .is_some_and(|(host, port)| host.chars().all(is_in_name) && port.parse::<u16>().is_ok())
    };
    let addresses = text.split(|c: char| c.is_whitespace() || "=,;\"'[]".contains(c));
    let hosts = HOST.captures_iter(&text).map(|found| found[1].to_owned());
    hosts
        .chain(addresses.filter(has_port).map(str::to_owned))
        .collect()
}

/// The Services that some texts name.
pub(super) fn in_texts<'t>(
    scene: &Scene<'_>,
    texts: impl Iterator<Item = &'t str>,
) -> BTreeSet<Callee> {
    let (census, own) = (scene.census, scene.view.workload.namespace());
    let mut found = BTreeSet::new();
    for callee in texts
        .flat_map(words)
        .filter_map(|word| callee(census, own, word))
    {
        found.insert(callee);
        if found.len() == MAX_CALLEES {
            break;
        }
    }
    found
}

/// The Services, as `namespace/name`, that a line of a log names, and that the cluster or `calls` has. No other word of a log
/// may be replicated.
pub(crate) fn known_callees(
    census: &Census,
    own: &str,
    calls: &BTreeSet<String>,
    line: &str,
) -> Vec<String> {
    let known = |word: &str| {
        let by_host = callee(census, own, word).and_then(|(namespace, name)| {
            let callee = format!("{namespace}/{name}");
            (calls.contains(&callee) || census.knows_service(&namespace, &name)).then_some(callee)
        });
        let name = word.trim_matches([':', '.']);
        let is_named = |callee: &&String| callee.split_once('/').unzip().1 == Some(name);
        by_host.or_else(|| calls.iter().find(is_named).cloned())
    };
    words(&line.to_lowercase()).filter_map(known).collect()
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c| !is_in_name(c) && c != ':')
}

/// A word names a Service as `db`, `db:5432`, `db.shop.svc`, `DB_SERVICE_HOST` or by its cluster IP.
fn callee(census: &Census, own: &str, word: &str) -> Option<Callee> {
    let mut parts = word.trim_matches(':').split(':');
    let host = parts.next()?.trim_end_matches('.');
    let has_port = parts.next().is_some_and(|port| port.parse::<u16>().is_ok());
    if let Some(name) = host.strip_suffix("_SERVICE_HOST") {
        return Some((own.to_owned(), name.to_lowercase().replace('_', "-")));
    }
    if host.contains('.') && !host.contains(|c: char| c.is_ascii_alphabetic()) {
        return census.service_at(host).cloned();
    }
    let labels: Vec<&str> = host.split('.').collect();
    let (namespace, name, is_host) = match labels[..] {
        [name] => (own, name, has_port),
        // The second is one pod of a StatefulSet.
        [name, namespace, "svc", ..] | [_, name, namespace, "svc", ..] => (namespace, name, true),
        [_, name] if census.has_service(own, name) => (own, name, true),
        [name, namespace] => (namespace, name, has_port),
        _ => return None,
    };
    // Any word may happen to be the name of a workload.
    let is_name = name.starts_with(|c: char| c.is_ascii_lowercase());
    (is_name && (is_host || census.has_service(namespace, name)))
        .then(|| (namespace.to_owned(), name.to_owned()))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_gives_only_its_hosts() {
        let plain = serde_json::json!({
            "DB_HOST": "pool",
            "PASSWORD": "redis",
            "BROKERS": "kafka-a:9092,kafka-b:9092",
            "json": r#"{"a":"amqp://app:cart@mq/","b":"nats://app:cart@bus"}"#,
            "quoted": "['redis://:it's@jobs/0','redis://:cart'@results/1']",
            "dsn": "app:cart@tcp(mysql:3306)/shop",
            "url": "postgres://app:p@ss@db.shop:5432/orders?password=cart",
        });
        let encoded = data_encoding::BASE64_MIME
            .encode(b"[cache]\r\nHOST = redis://:cart@cache:6379/0\r\nKEY = cart");
        let secret = Object(serde_json::json!({"stringData": plain, "data": {"app.ini": encoded}}));
        assert_eq!(
            Vec::from_iter(hosts_in(&secret)).join(" "),
            "bus cache:6379 db.shop:5432 jobs kafka-a:9092 kafka-b:9092 mq mysql:3306 pool results"
        );
    }
}
