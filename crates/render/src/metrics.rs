//! Where a Cluster's metrics come from.

use crate::fields::{Fields, Reader, excerpt};
use crate::spec;
use crate::yaml::Content;
use regraft_model::Seconds;
use regraft_model::config::{MetricsSpec, OwnQuery};
use regraft_model::measure::Metric;
use std::collections::BTreeMap;

/// Nothing is scraped more often, and a longer interval would miss surges.
const INTERVALS: std::ops::RangeInclusive<Seconds> = Seconds(5)..=Seconds(600);
/// Less than an hour gives no baseline, and few servers keep more than 60 days.
const HISTORIES: std::ops::RangeInclusive<Seconds> = Seconds(3600)..=Seconds(60 * 86_400);
/// Every read runs each of them.
const QUERIES_MAX: usize = 8;
/// Most bytes of a query: proxies reject a request line above 8 KiB, and URL encoding triples some bytes.
const QUERY_MAX: usize = 2048;
const NAME_MAX: usize = 32;

pub(crate) fn metrics(reader: &mut Reader<'_>, cluster: Fields<'_>) -> MetricsSpec {
    let mut metrics = MetricsSpec::default();
    let node = cluster.get("metrics");
    let Some(fields) =
        node.and_then(|node| reader.fields(node, "spec.metrics", spec::Metrics::NAMES))
    else {
        return metrics;
    };
    if let Some((url, at)) = reader.text(fields, "url") {
        if url.starts_with("http://") || url.starts_with("https://") {
            url.trim_end_matches('/').clone_into(&mut metrics.url)
        } else {
            reader.fail(
                at,
                "BadUrl",
                format!("`{}` is not an http or https URL", excerpt(url)),
                "write the address that a browser would open, `https://prometheus.example.com`",
            )
        }
    }
    if let Some((name, _)) = reader.text(fields, "credentials") {
        name.clone_into(&mut metrics.credentials);
    }
    metrics.labels = labels(reader, fields);
    if let Some(interval) = reader.duration(fields, "interval", INTERVALS) {
        metrics.interval = interval;
    }
    if let Some(history) = reader.duration(fields, "history", HISTORIES) {
        metrics.history = history;
    }
    metrics.queries = queries(reader, fields);
    metrics
}

/// Reads the custom queries.
fn queries(reader: &mut Reader<'_>, metrics: Fields<'_>) -> Vec<OwnQuery> {
    const PATH: &str = "spec.metrics.queries";
    let mut queries: Vec<OwnQuery> = Vec::new();
    let Some(node) = metrics.get("queries") else {
        return queries;
    };
    let Content::List(items) = &node.content else {
        reader.wrong_type(node, PATH, "a list, each with `name` and `query`");
        return queries;
    };
    if items.len() > QUERIES_MAX {
        reader.fail(
            node.at,
            "TooMany",
            format!("`{PATH}` has {} entries", items.len()),
            format!(
                "keep the {QUERIES_MAX} most useful ones; regraft runs each query at every interval"
            ),
        );
        return queries;
    }
    for item in items {
        let Some(fields) = reader.fields(item, "spec.metrics.queries[]", spec::Query::NAMES) else {
            continue;
        };
        let Some(query) = query(reader, fields) else {
            continue;
        };
        if queries.iter().any(|known| known.name == query.name) {
            reader.fail(
                item.at,
                "SameName",
                format!("two entries of `{PATH}` have the name `{}`", query.name),
                "give one of them another name",
            );
            continue;
        }
        queries.push(query);
    }
    queries
}

fn query(reader: &mut Reader<'_>, fields: Fields<'_>) -> Option<OwnQuery> {
    let name = reader.required(fields, "name");
    let query = reader.required(fields, "query");
    let hurts = reader.word(fields, "hurts");
    let ((name, named_at), (query, query_at)) = (name?, query?);
    if !is_label(name) || name.len() > NAME_MAX {
        let message = format!("`{}` is not a valid metric name", excerpt(name));
        let action = format!("write at most {NAME_MAX} letters, digits and `_`: `queue_length`");
        reader.fail(named_at, "BadName", message, action);
        return None;
    }
    let own = OwnQuery {
        name: name.to_owned(),
        query: query.trim().to_owned(),
        hurts: hurts.unwrap_or_default(),
    };
    // Released versions let a query take the names of the metrics for disks, the network, and parts of the requests.
    let is_taken = |metric: &Metric| {
        metric.as_str() == name && !metric.is_io() && !metric.is_part_of_requests()
    };
    if own.replaces().is_none() && Metric::ALL.iter().any(is_taken) {
        let message = format!("`{name}` is the name of a built-in metric");
        reader.fail(named_at, "SameName", message, "give it another name");
        return None;
    }
    if query.len() > QUERY_MAX {
        let message = format!("the query of `{name}` has {} bytes", query.len());
        let action = format!("shorten it to {QUERY_MAX} bytes, for example with a recording rule");
        reader.fail(query_at, "TooLong", message, action);
        return None;
    }
    Some(own)
}

/// Labels that every series of the cluster has.
fn labels(reader: &mut Reader<'_>, metrics: Fields<'_>) -> BTreeMap<String, String> {
    const PATH: &str = "spec.metrics.labels";
    let mut labels = BTreeMap::new();
    let Some(node) = metrics.get("labels") else {
        return labels;
    };
    let Content::Map(entries) = &node.content else {
        reader.wrong_type(node, PATH, "a map");
        return labels;
    };
    for (name, value) in entries {
        let path = format!("{PATH}.{}", excerpt(&name.text));
        let Some(text) = value.text() else {
            reader.wrong_type(value, &path, "text");
            continue;
        };
        if is_label(&name.text) {
            labels.insert(name.text.clone(), text.to_owned());
        } else {
            reader.fail(
                name.at,
                "BadLabel",
                format!("`{path}` is not a valid Prometheus label"),
                "write a name of letters, digits and `_`, as in `labels: {cluster: east}`",
            );
        }
    }
    labels
}

fn is_label(name: &str) -> bool {
    let mut letters = name.chars();
    letters
        .next()
        .is_some_and(|c| c.is_ascii_alphabetic() || c == '_')
        && letters.all(|c| c.is_ascii_alphanumeric() || c == '_')
}
