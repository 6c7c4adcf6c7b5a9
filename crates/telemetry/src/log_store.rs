//! Reads the lines of pods from Elasticsearch or OpenSearch, by the fields that Fluentd, Fluent Bit and Elastic's shippers write.
//!
//! Guarantees: a search gives at most [`MAX_LINES`] and [`MAX_BYTES`], and only lines of the namespace and the pods that it names. Names are
//! values in a JSON query, never part of a query string. The text is not redacted. Errors: a partial answer is one.

use crate::ask::{Ask, escaped};
use regraft_model::Timestamp;
use regraft_model::text::{one_line, redact, truncate};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// As many as regraft reads of a kubelet.
const MAX_LINES: usize = 500;
const MAX_BYTES: usize = 2 * 1024 * 1024;
/// Most bytes of a store's own words in an error.
const MAX_SAID_BYTES: usize = 300;
const TIME: &str = "@timestamp";
/// The fields that shippers add to a program's own.
const ENVELOPE: [&str; 8] = [
    TIME,
    "time",
    "kubernetes",
    "docker",
    "stream",
    "logtag",
    "_p",
    "tag",
];
/// Those that Filebeat and Elastic Agent add as well.
const ELASTIC_ENVELOPE: [&str; 11] = [
    "agent",
    "cloud",
    "container",
    "data_stream",
    "ecs",
    "elastic_agent",
    "event",
    "host",
    "input",
    "orchestrator",
    "tags",
];

/// The fields in which a shipper names the source of a line.
struct Shape {
    namespace: &'static str,
    pod: &'static str,
    container: &'static str,
    /// Gives the line as the program printed it.
    text_of: fn(Map<String, Value>) -> String,
}

/// The indices of one store may have several shapes. Each gets its own query, because a store limits a URL to 4 KiB.
const SHAPES: [Shape; 2] = [
    // Fluentd and Fluent Bit.
    Shape {
        namespace: "kubernetes.namespace_name",
        pod: "kubernetes.pod_name",
        container: "kubernetes.container_name",
        text_of,
    },
    // Filebeat and Elastic Agent.
    Shape {
        namespace: "kubernetes.namespace",
        pod: "kubernetes.pod.name",
        container: "kubernetes.container.name",
        text_of: elastic_text_of,
    },
];

/// The indices with the lines of one cluster.
#[derive(Clone)]
pub struct LogStore {
    ask: Ask,
    url: String,
    index: String,
    fields: BTreeMap<String, String>,
}

/// Which lines to read.
#[derive(Clone, Copy, Debug)]
pub struct LogSearch<'a> {
    /// The namespace of the pods.
    pub namespace: &'a str,
    /// The pods.
    pub pods: PodNames<'a>,
    /// The container; empty for all.
    pub container: &'a str,
    /// The time of the lines, with both ends.
    pub period: (Timestamp, Timestamp),
    /// Which lines to keep if there are too many.
    pub end: End,
}

/// One pod, or several.
#[derive(Clone, Copy, Debug)]
pub enum PodNames<'a> {
    /// The pod with this name.
    Exactly(&'a str),
    /// All whose names begin like this.
    Beginning(&'a str),
}

/// One end of a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The first lines.
    Oldest,
    /// The last lines.
    Newest,
}

/// The lines of one container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredLines {
    /// The name of its pod.
    pub pod: String,
    /// Its name.
    pub container: String,
    /// Oldest first. Each line begins with its time, as those of a kubelet do.
    pub text: String,
    /// Whether the search met its bound.
    pub is_cut: bool,
}

/// Why a store gave no lines.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the log store {url} {what}")]
pub struct LogStoreError {
    url: String,
    what: String,
}

impl LogStore {
    /// `index` may have commas and wildcards. `fields` select the cluster, if the indices hold several.
    pub fn new(ask: Ask, url: &str, index: &str, fields: &BTreeMap<String, String>) -> Self {
        Self {
            ask,
            url: url.to_owned(),
            index: index.to_owned(),
            fields: fields.clone(),
        }
    }

    /// The same store, with its requests passed through `wrap`.
    #[must_use]
    pub fn through(mut self, wrap: impl FnOnce(Ask) -> Ask) -> Self {
        self.ask = wrap(self.ask);
        self
    }

    /// The containers that have lines. The one with the first line from the wanted end comes first.
    ///
    /// # Errors
    /// The store does not answer, refuses, or has not searched all of its shards.
    pub async fn search(&self, search: LogSearch<'_>) -> Result<Vec<StoredLines>, LogStoreError> {
        let mut hits = Vec::new();
        for shape in SHAPES {
            let query = self.query(shape.filters(search), search.period, search.end, MAX_LINES);
            hits.extend(self.hits(query).await?);
        }
        // The sort is stable, so the lines of one millisecond keep their order.
        hits.sort_by_key(|hit| {
            let at = hit["sort"][0].as_i64().unwrap_or_default();
            if search.end == End::Oldest {
                at
            } else {
                at.saturating_neg()
            }
        });
        Ok(by_container(search, hits))
    }

    /// Whether the cluster has any line in a period that a search could find.
    ///
    /// # Errors
    /// As [`Self::search`].
    pub async fn has_lines(&self, period: (Timestamp, Timestamp)) -> Result<bool, LogStoreError> {
        let exists = |field: &str| json!({"exists": {"field": field}});
        for shape in SHAPES {
            let of_any_pod = vec![exists(shape.namespace), exists(shape.pod)];
            let query = self.query(of_any_pod, period, End::Newest, 1);
            if !self.hits(query).await?.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn hits(&self, query: Value) -> Result<Vec<Value>, LogStoreError> {
        let failed = |what: String| LogStoreError {
            url: self.url.clone(),
            what: truncate(&one_line(&redact(&what)), MAX_SAID_BYTES),
        };
        let path = format!(
            "/{}/_search?ignore_unavailable=true&source_content_type=application%2Fjson&source={}",
            escaped(&self.index),
            escaped(&query.to_string())
        );
        let body = (self.ask)(path).await;
        let body = body.map_err(|error| failed(format!("returns no log lines: {error}")))?;
        let mut answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        if answer["timed_out"] == true || answer["_shards"]["failed"].as_u64() > Some(0) {
            return Err(failed(
                "has not searched all shards; check its health".to_owned(),
            ));
        }
        if answer["_shards"]["total"] == 0 {
            return Err(failed(format!(
                "has no index `{}`; correct `index`",
                self.index
            )));
        }
        match answer.pointer_mut("/hits/hits").map(Value::take) {
            Some(Value::Array(hits)) => Ok(self.without_own_fields(hits)),
            _ => Err(failed(
                "does not respond like Elasticsearch; correct `url`".to_owned(),
            )),
        }
    }

    /// The fields that select the cluster are no part of a line.
    fn without_own_fields(&self, mut hits: Vec<Value>) -> Vec<Value> {
        let records = hits
            .iter_mut()
            .filter_map(|hit| hit.get_mut("_source")?.as_object_mut());
        records.for_each(|record| record.retain(|field, _| !self.fields.contains_key(field)));
        hits
    }

    fn query(
        &self,
        mut filters: Vec<Value>,
        (from, until): (Timestamp, Timestamp),
        end: End,
        size: usize,
    ) -> Value {
        filters.push(
            json!({"range": {TIME: {"gte": from.0, "lte": until.0, "format": "epoch_millis"}}}),
        );
        filters.extend(
            self.fields
                .iter()
                .map(|(field, value)| whole("term", field, value)),
        );
        let order = if end == End::Oldest { "asc" } else { "desc" };
        // Without `_doc`, the lines of one millisecond would come oldest first in both orders.
        json!({
            "size": size,
            "track_total_hits": false,
            "_source": {"excludes": ["kubernetes.*labels", "kubernetes.annotations"]},
            "sort": [{TIME: {"order": order, "unmapped_type": "date"}}, {"_doc": order}],
            "query": {"bool": {"filter": filters}},
        })
    }
}

impl Shape {
    fn filters(&self, search: LogSearch<'_>) -> Vec<Value> {
        let mut filters = vec![
            whole("term", self.namespace, search.namespace),
            match search.pods {
                PodNames::Exactly(name) => whole("term", self.pod, name),
                PodNames::Beginning(start) => whole("prefix", self.pod, start),
            },
        ];
        if !search.container.is_empty() {
            filters.push(whole("term", self.container, search.container));
        }
        filters
    }
}

/// Compares the whole value of a field. Without a template, a store splits a text into words, and keeps it whole in `keyword`.
fn whole(comparison: &str, field: &str, value: &str) -> Value {
    let keyword = format!("{field}.keyword");
    let own =
        json!({"filter": {comparison: {field: value}}, "must_not": {"exists": {"field": keyword}}});
    json!({"bool": {"should": [{comparison: {keyword: value}}, {"bool": own}]}})
}

fn by_container(search: LogSearch<'_>, hits: Vec<Value>) -> Vec<StoredLines> {
    let mut is_cut = hits.len() >= MAX_LINES;
    let records = hits.into_iter().filter_map(|hit| record_of(search, hit));
    let lines = records.flat_map(|(place, at, text)| {
        let mut lines = Vec::from_iter(text.lines());
        if search.end == End::Newest {
            lines.reverse();
        }
        let (stamp, lines) = (at.to_rfc3339(), lines.into_iter().take(MAX_LINES + 1));
        Vec::from_iter(lines.map(|line| (place.clone(), format!("{stamp} {line}\n"))))
    });
    let (mut all, mut bytes): (Vec<(_, Vec<String>)>, _) = (Vec::new(), 0);
    for (count, (place, line)) in lines.enumerate() {
        bytes += line.len();
        if count == MAX_LINES || bytes > MAX_BYTES {
            is_cut = true;
            break;
        }
        match all.iter_mut().find(|(known, _)| *known == place) {
            Some((_, lines)) => lines.push(line),
            None => all.push((place, vec![line])),
        }
    }
    let joined = |((pod, container), mut lines): ((String, String), Vec<String>)| {
        if search.end == End::Newest {
            lines.reverse();
        }
        StoredLines {
            pod,
            container,
            text: lines.concat(),
            is_cut,
        }
    };
    all.into_iter().map(joined).collect()
}

/// The pod and the container of a hit, its time and its text. A field that is only a text also matches by single words.
fn record_of(
    search: LogSearch<'_>,
    mut hit: Value,
) -> Option<((String, String), Timestamp, String)> {
    let Value::Object(record) = hit.get_mut("_source")?.take() else {
        return None;
    };
    let name = |field: &str| {
        let mut keys = field.split('.');
        let top = record.get(keys.next()?)?;
        Some(
            keys.fold(top, |value, key| &value[key])
                .as_str()?
                .to_owned(),
        )
    };
    let shape = SHAPES.iter().find(|shape| name(shape.pod).is_some())?;
    let (pod, container) = (name(shape.pod)?, name(shape.container).unwrap_or_default());
    let is_wanted = name(shape.namespace)? == search.namespace
        && ["", container.as_str()].contains(&search.container)
        && match search.pods {
            PodNames::Exactly(name) => pod == name,
            PodNames::Beginning(start) => pod.starts_with(start),
        };
    let at = Timestamp(hit["sort"][0].as_i64()?);
    let written = record.get(TIME).and_then(Value::as_str);
    let at = written.and_then(Timestamp::parse_rfc3339).unwrap_or(at);
    is_wanted.then(|| ((pod, container), at, (shape.text_of)(record)))
}

/// The line as the program printed it. A shipper may have put the fields of a JSON line in its place.
fn text_of(mut record: Map<String, Value>) -> String {
    record.retain(|field, _| !ENVELOPE.contains(&field.as_str()));
    let message = record.get("message").filter(|_| record.len() == 1);
    match record.get("log").or(message).and_then(Value::as_str) {
        Some(text) => text.to_owned(),
        None => Value::Object(record).to_string(),
    }
}

/// Elastic's shippers describe the log file in `log`. The program's own level is there too, if they have decoded its JSON.
fn elastic_text_of(mut record: Map<String, Value>) -> String {
    record.retain(|field, _| !ELASTIC_ENVELOPE.contains(&field.as_str()));
    if let Some(level) = record
        .remove("log")
        .and_then(|log| log.get("level").cloned())
    {
        record.entry("level").or_insert(level);
    }
    text_of(record)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use std::sync::Arc;

    async fn check(answer: Value) -> Result<Vec<String>, String> {
        // A store answers each query only with the hits of its shape.
        let ask: Ask = Arc::new(move |path: String| {
            let mut answer = answer.clone();
            if let Some(Value::Array(hits)) = answer.pointer_mut("/hits/hits") {
                hits.retain(|hit| {
                    hit["_source"]["kubernetes"]["pod"].is_object()
                        == path.contains("kubernetes.pod.name")
                });
            }
            std::future::ready(Ok(answer.to_string().into())).boxed()
        });
        let search = LogSearch {
            namespace: "shop",
            pods: PodNames::Exactly("web"),
            container: "",
            period: Default::default(),
            end: End::Newest,
        };
        let found = LogStore::new(ask, "http://logs", "logs-*", &BTreeMap::new())
            .search(search)
            .await;
        let found = found.map_err(|error| error.to_string())?;
        Ok(found.into_iter().map(|lines| lines.text).collect())
    }

    #[tokio::test]
    async fn only_the_named_pods_lines_come_as_they_were_printed() {
        let hit = |namespace: &str, at: i64, mut record: Value| {
            record["kubernetes"] =
                json!({"namespace_name": namespace, "pod_name": "web", "container_name": "main"});
            record["stream"] = "stdout".into();
            json!({"_source": record, "sort": [at]})
        };
        let hits = [
            hit("shop-staging", 4000, json!({"log": "of another team"})),
            hit("shop", 3000, json!({"level": "error", "message": "merged"})),
            hit("shop", 2000, json!({"message": "two\nlines"})),
            hit("shop", 1005, json!({"log": "plain\n"})),
        ];
        let expected = "1970-01-01T00:00:01.005Z plain\n1970-01-01T00:00:02.000Z two\n1970-01-01T00:00:02.000Z lines\n\
            1970-01-01T00:00:03.000Z {\"level\":\"error\",\"message\":\"merged\"}\n";
        assert_eq!(
            check(json!({"hits": {"hits": hits}})).await.unwrap(),
            [expected]
        );
    }

    #[tokio::test]
    async fn the_lines_of_elastics_shippers_come_without_their_envelope() {
        let hit = |namespace: &str, at: i64, message: &str, log: Value| {
            let kubernetes = json!({"namespace": namespace, "pod": {"name": "web"}, "container": {"name": "main"}});
            let record = json!({"message": message, "log": log, "kubernetes": kubernetes, "stream": "stdout",
                "agent": {"type": "filebeat"}, "ecs": {"version": "8.0.0"}, "host": {"name": "n1"}, "input": {"type": "filestream"}});
            json!({"_source": record, "sort": [at]})
        };
        let hits = [
            hit(
                "shop-staging",
                3000,
                "of another team",
                json!({"offset": 9}),
            ),
            hit(
                "shop",
                2000,
                "decoded",
                json!({"offset": 6, "level": "error"}),
            ),
            hit("shop", 1000, "plain", json!({"offset": 0})),
        ];
        let found = check(json!({"hits": {"hits": hits}})).await.unwrap();
        let (plain, decoded) = found[0].split_once("1970-01-01T00:00:02.000Z ").unwrap();
        assert_eq!(plain, "1970-01-01T00:00:01.000Z plain\n");
        assert_eq!(
            serde_json::from_str::<Value>(decoded).unwrap(),
            json!({"level": "error", "message": "decoded"})
        );
    }

    #[tokio::test]
    async fn a_record_of_many_lines_is_cut_to_the_newest() {
        let kubernetes = json!({"namespace_name": "shop", "pod_name": "web"});
        for (line, expected) in [("x".to_owned(), MAX_LINES), ("x".repeat(MAX_BYTES / 4), 4)] {
            let log = format!("{line}\n").repeat(2 * expected) + "last";
            let hit = json!({"_source": {"log": log, "kubernetes": kubernetes}, "sort": [0]});
            let found = check(json!({"hits": {"hits": [hit]}})).await.unwrap();
            assert_eq!(found[0].lines().count(), expected);
            assert!(found[0].ends_with(" last\n"));
        }
    }

    #[tokio::test]
    async fn a_partial_or_foreign_answer_is_an_error_with_a_next_action() {
        for (answer, expected) in [
            (
                json!({"timed_out": true, "hits": {"hits": []}}),
                "check its health",
            ),
            (
                json!({"_shards": {"total": 2, "failed": 1}, "hits": {"hits": []}}),
                "check its health",
            ),
            (
                json!({"_shards": {"total": 0}, "hits": {"hits": []}}),
                "has no index `logs-*`",
            ),
            (json!("<html>"), "correct `url`"),
        ] {
            let error = check(answer).await.unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
