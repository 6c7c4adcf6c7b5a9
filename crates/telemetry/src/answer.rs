//! Answers of Prometheus' HTTP API, read without a copy of the whole.

use crate::error::Error;
use crate::past::PodSeries;
use crate::query::{Gives, Query};
use crate::source::Protocol;
use regraft_model::Timestamp;
use regraft_model::measure::{Call, Count, Counted, Gauge, Metric, SERVICE_PREFIX, Sample, Series};
use regraft_model::probes::Requester;
use serde::Deserialize;
use serde::de::{Deserializer, SeqAccess, Visitor};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::ops::Add as _;

/// Values with their times, oldest first.
type Values = Vec<(Timestamp, f64)>;
/// The labels of a series, by name.
type AllLabels = BTreeMap<String, String>;
/// Values by namespace, controller and metric.
type Found<M = Metric, V = Values> = BTreeMap<(String, String, M), V>;

/// Longest name of a callee: a DNS name with a scheme and a port.
const MAX_CALLEE_BYTES: usize = 300;

/// What was found so far.
#[derive(Debug, Default)]
pub(crate) struct Gathered {
    found: Found<Metric, (Protocol, Values)>,
    values: usize,
}

impl Gathered {
    /// Adds the answer to a range query, as far as it is about these namespaces. An earlier answer about the same controller
    /// and metric stays, unless one is about HTTP and the other about gRPC.
    pub(crate) fn add(
        &mut self,
        place: &str,
        body: &[u8],
        query: &Query,
        namespaces: &str,
    ) -> Result<(), Error> {
        let mut found = Found::new();
        for row in matrix(place, body)?.result {
            if row.is_named() && row.may_be_in(namespaces) {
                row.put(query, &mut found);
            }
        }
        // The parts of the requests come from the source of the requests.
        found.retain(|(namespace, controller, metric), _| {
            let requests = (namespace.clone(), controller.clone(), Metric::Requests);
            let known = self.found.get(&requests);
            !metric.is_part_of_requests()
                || known.is_none_or(|(protocol, _)| protocol.complements(query.protocol))
        });
        for (key, values) in found {
            let together: fn(f64, f64) -> f64 = if key.2 == Metric::Latency {
                f64::max
            } else {
                f64::add
            };
            match self.found.entry(key) {
                Entry::Vacant(free) => {
                    self.values += values.len();
                    free.insert((query.protocol, values));
                }
                Entry::Occupied(known) => {
                    let (protocol, known) = known.into_mut();
                    if protocol.complements(query.protocol) {
                        *protocol = Protocol::All;
                        merge(known, &values, together);
                    }
                }
            }
        }
        Ok(())
    }

    /// How many values there are.
    pub(crate) fn values(&self) -> usize {
        self.values
    }

    /// All of them.
    pub(crate) fn series(self) -> Vec<Series> {
        let series = self.found.into_iter();
        let series = series.map(|((namespace, controller, metric), (_, values))| Series {
            namespace,
            controller,
            metric,
            values,
        });
        series.collect()
    }
}

/// What a person's own query gives, under its name.
pub(crate) fn own(place: &str, body: &[u8], name: &str) -> Result<Vec<Series<String>>, Error> {
    let rows = matrix(place, body)?.result.into_iter();
    let told = rows.filter(Row::is_named);
    let series = told.map(|row| Series {
        namespace: row.metric.namespace.into_owned(),
        controller: row.metric.controller.into_owned(),
        metric: name.to_owned(),
        values: row.values.0,
    });
    Ok(series.collect())
}

/// The calls of the callers in these namespaces, and of those without a known namespace.
pub(crate) fn calls(
    place: &str,
    body: &[u8],
    namespaces: &str,
) -> Result<Vec<Series<Call>>, Error> {
    let mut series = Vec::new();
    for row in matrix(place, body)?.result {
        let labels = &row.metric;
        let is_wanted = labels.namespace.is_empty() || row.is_in(namespaces);
        if !row.is_named() || !is_wanted || !(1..=MAX_CALLEE_BYTES).contains(&labels.callee.len()) {
            continue;
        }
        let callee = match labels.callee_namespace.as_ref() {
            "" => labels.callee.to_string(),
            namespace => format!("{}.{namespace}.svc", labels.callee),
        };
        series.extend(
            crate::calls::counts(&labels.outcome)
                .iter()
                .map(|count| Series {
                    namespace: labels.namespace.to_string(),
                    controller: labels.controller.to_string(),
                    metric: Call {
                        callee: callee.clone(),
                        count: *count,
                    },
                    values: row.values.0.clone(),
                }),
        );
    }
    Ok(series)
}

/// The raw counts of each controller. `requester` gives the sender of the requests with a path.
pub(crate) fn counts(
    place: &str,
    body: &[u8],
    requester: impl Fn(&str) -> Requester,
) -> Result<Vec<Series<Counted>>, Error> {
    let rows = matrix(place, body)?
        .result
        .into_iter()
        .filter(Row::is_named);
    let series = rows.filter_map(|row| {
        let count = *Count::ALL
            .iter()
            .find(|count| count.as_str() == row.metric.outcome)?;
        Some(Series {
            metric: Counted {
                count,
                requester: requester(&row.metric.path),
                proxy: row.metric.proxy.into_owned(),
            },
            namespace: row.metric.namespace.into_owned(),
            controller: row.metric.controller.into_owned(),
            values: row.values.0,
        })
    });
    Ok(series.collect())
}

/// The labels of each series.
pub(crate) fn label_sets(place: &str, body: &[u8]) -> Result<Vec<BTreeMap<String, String>>, Error> {
    #[derive(Deserialize)]
    struct Data {
        result: Vec<Labelled>,
    }
    #[derive(Deserialize)]
    struct Labelled {
        metric: BTreeMap<String, String>,
    }
    let data: Data = read(place, body)?;
    Ok(data.result.into_iter().map(|row| row.metric).collect())
}

/// All labels of each series, with its values.
pub(crate) fn labelled(place: &str, body: &[u8]) -> Result<Vec<(AllLabels, Values)>, Error> {
    #[derive(Deserialize)]
    struct Data {
        result: Vec<Labelled>,
    }
    #[derive(Deserialize)]
    struct Labelled {
        metric: AllLabels,
        #[serde(default)]
        values: Numbers,
    }
    let data: Data = read(place, body)?;
    Ok(data
        .result
        .into_iter()
        .map(|row| (row.metric, row.values.0))
        .collect())
}

/// The newest value of each pod, container, claim or node.
pub(crate) fn samples(place: &str, body: &[u8], gauge: Gauge) -> Result<Vec<Sample>, Error> {
    let sample = |row: Row<'_>| {
        let it = row.metric;
        let mut names = [it.pod, it.persistentvolumeclaim, it.node, it.instance].into_iter();
        Some(Sample {
            namespace: it.namespace.into_owned(),
            name: names.find(|it| !it.is_empty())?.into_owned(),
            container: it.container.into_owned(),
            gauge,
            value: row.values.0.last()?.1,
        })
    };
    Ok(matrix(place, body)?
        .result
        .into_iter()
        .filter_map(sample)
        .collect())
}

/// The values of each pod or container.
pub(crate) fn pods(place: &str, body: &[u8]) -> Result<Vec<PodSeries>, Error> {
    let series = matrix(place, body)?
        .result
        .into_iter()
        .map(|row| PodSeries {
            namespace: row.metric.namespace.into_owned(),
            pod: row.metric.pod.into_owned(),
            container: row.metric.container.into_owned(),
            reason: row.metric.reason.into_owned(),
            values: row.values.0,
        });
    Ok(series.collect())
}

/// The values that a label has.
pub(crate) fn label_values(place: &str, body: &[u8]) -> Result<Vec<String>, Error> {
    read(place, body)
}

/// What every answer is wrapped in.
#[derive(Deserialize)]
struct Answer<'a, T> {
    #[serde(borrow)]
    status: Cow<'a, str>,
    /// VictoriaMetrics tells it where a store did not answer.
    #[serde(default, rename = "isPartial")]
    is_partial: bool,
    /// Prometheus tells here where a store behind it did not answer, and what it thinks of the query.
    #[serde(borrow, default)]
    warnings: Vec<Cow<'a, str>>,
    data: Option<T>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Matrix<'a> {
    #[serde(borrow, rename = "resultType")]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    result: Vec<Row<'a>>,
}

#[derive(Deserialize)]
struct Row<'a> {
    #[serde(borrow)]
    metric: Labels<'a>,
    #[serde(default)]
    values: Numbers,
}

#[derive(Deserialize)]
struct Labels<'a> {
    #[serde(borrow, default, alias = "regraft_namespace")]
    namespace: Cow<'a, str>,
    #[serde(borrow, default, rename = "regraft_controller")]
    controller: Cow<'a, str>,
    #[serde(borrow, default, rename = "regraft_answer")]
    outcome: Cow<'a, str>,
    #[serde(borrow, default, rename = "regraft_path")]
    path: Cow<'a, str>,
    #[serde(borrow, default, rename = "regraft_proxy")]
    proxy: Cow<'a, str>,
    #[serde(borrow, default, rename = "regraft_callee")]
    callee: Cow<'a, str>,
    #[serde(borrow, default, rename = "regraft_callee_namespace")]
    callee_namespace: Cow<'a, str>,
    #[serde(borrow, default, alias = "regraft_pod")]
    pod: Cow<'a, str>,
    #[serde(borrow, default)]
    container: Cow<'a, str>,
    #[serde(borrow, default)]
    reason: Cow<'a, str>,
    #[serde(borrow, default)]
    persistentvolumeclaim: Cow<'a, str>,
    #[serde(borrow, default)]
    node: Cow<'a, str>,
    #[serde(borrow, default)]
    instance: Cow<'a, str>,
}

/// `[[1435781430.781,"1"],…]` without what is no finite number.
#[derive(Default)]
struct Numbers(Values);

fn matrix<'a>(place: &str, body: &'a [u8]) -> Result<Matrix<'a>, Error> {
    let matrix: Matrix = read(place, body)?;
    if matrix.kind != "matrix" {
        let what = format!("a {} instead of a matrix", matrix.kind);
        return Err(Error::unreadable(place, &what));
    }
    Ok(matrix)
}

fn read<'a, T: Deserialize<'a>>(place: &str, body: &'a [u8]) -> Result<T, Error> {
    let answer: Answer<T> =
        serde_json::from_slice(body).map_err(|error| Error::reading(place, body, &error))?;
    let is_of_query = |it: &Cow<'_, str>| it.starts_with("PromQL ");
    if answer.is_partial || !answer.warnings.iter().all(is_of_query) {
        return Err(Error::Partial {
            place: place.to_owned(),
        });
    }
    match (answer.status.as_ref(), answer.data) {
        ("success", Some(data)) => Ok(data),
        ("success", None) => Err(Error::unreadable(place, "no data")),
        _ => Err(Error::failed(place, &answer.error.unwrap_or_default())),
    }
}

impl Row<'_> {
    /// Whether it has a controller and values.
    fn is_named(&self) -> bool {
        !self.metric.controller.is_empty() && !self.values.0.is_empty()
    }

    /// `namespaces` has `|` between the names.
    fn is_in(&self, namespaces: &str) -> bool {
        namespaces
            .split('|')
            .any(|name| name == self.metric.namespace)
    }

    /// A service without a namespace may be in any.
    fn may_be_in(&self, namespaces: &str) -> bool {
        let is_service = self.metric.controller.starts_with(SERVICE_PREFIX);
        self.is_in(namespaces) || (is_service && self.metric.namespace.is_empty())
    }

    fn put(self, query: &Query, found: &mut Found) {
        let Labels {
            namespace,
            controller,
            outcome,
            path,
            ..
        } = self.metric;
        let values = self.values.0;
        let mut add = |metric, values: &[(Timestamp, f64)]| {
            let key = (namespace.to_string(), controller.to_string(), metric);
            merge(found.entry(key).or_default(), values, f64::add);
        };
        match query.gives {
            // A person's query may count probes too.
            Gives::Metric(Metric::Requests) => {
                add(Metric::Requests, &values);
                add(Metric::RequestsWithoutPath, &values);
            }
            Gives::Metric(metric) => add(metric, &values),
            Gives::Requests(sees) => {
                add(Metric::Requests, &values);
                let has_failed = !matches!(outcome.as_ref(), "" | "known");
                let part = sees.requester_of_label(query.protocol, &path).metric();
                if let Some(part) = part.filter(|_| !has_failed) {
                    add(part, &values);
                }
                // Where no outcome is told, nobody knows whether there were errors.
                if let Some(failure) = outcome.strip_prefix("known") {
                    let share = if failure.is_empty() { 0.0 } else { 1.0 };
                    let errors: Values = values.iter().map(|(at, it)| (*at, it * share)).collect();
                    add(Metric::Errors, &errors);
                }
            }
        }
    }
}

/// Combines values with those of the same times. Both are in order.
fn merge(sum: &mut Values, values: &[(Timestamp, f64)], together: fn(f64, f64) -> f64) {
    sum.extend_from_slice(values);
    // Two runs in order: this only merges them.
    sum.sort_by_key(|(at, _)| *at);
    sum.dedup_by(|next, kept| {
        let is_same = next.0 == kept.0;
        if is_same {
            kept.1 = together(kept.1, next.1);
        }
        is_same
    });
}

impl<'de> Deserialize<'de> for Numbers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Pairs)
    }
}

/// Reads pairs of a time in seconds and a number as text.
struct Pairs;

impl<'de> Visitor<'de> for Pairs {
    type Value = Numbers;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("pairs of a time and a value")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut pairs: A) -> Result<Numbers, A::Error> {
        let mut values = Values::new();
        while let Some((at_s, value)) = pairs.next_element::<(f64, &str)>()? {
            let value: f64 = value.parse().map_err(serde::de::Error::custom)?;
            if value.is_finite() {
                #[expect(clippy::cast_possible_truncation, reason = "saturates")]
                let at = Timestamp((at_s * 1000.0).round() as i64);
                values.push((at, value));
            }
        }
        Ok(Numbers(values))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::Sees;

    const OF_PROXY: Gives = Gives::Requests(Sees::Users);
    const OF_PROGRAM: Gives = Gives::Requests(Sees::Probes(&[]));

    fn gather(answers: &[(Gives, &str)]) -> Result<Vec<String>, Error> {
        let mut gathered = Gathered::default();
        for (gives, body) in answers {
            let query = Query {
                gives: *gives,
                protocol: Protocol::All,
                text: String::new(),
            };
            gathered.add("Prometheus", body.as_bytes(), &query, "a|shop")?;
        }
        let told = |it: &Series| {
            let values: Vec<_> = it
                .values
                .iter()
                .map(|(at, value)| format!("{}:{value}", at.0))
                .collect();
            format!(
                "{}/{} {} {}",
                it.namespace,
                it.controller,
                it.metric,
                values.join(" ")
            )
        };
        Ok(gathered.series().iter().map(told).collect())
    }

    fn matrix(rows: &str) -> String {
        format!(r#"{{"status":"success","data":{{"resultType":"matrix","result":[{rows}]}}}}"#)
    }

    #[test]
    fn requests_are_summed_and_errors_are_known_only_where_outcomes_are() {
        let rows = matrix(
            r#"{"metric":{"namespace":"shop","regraft_controller":"web-5d4f9","regraft_answer":"known"},
                "values":[[60,"30"],[120.5,"40"],[180,"50"]]},
               {"metric":{"namespace":"shop","regraft_controller":"web-5d4f9","regraft_answer":"known5"},
                "values":[[120.5,"2"]]},
               {"metric":{"regraft_namespace":"shop","regraft_controller":"api-1"},"values":[[60,"7"]]},
               {"metric":{"namespace":"shop"},"values":[[60,"1"]]}"#,
        );
        let expected = [
            "shop/api-1 requests 60000:7",
            "shop/web-5d4f9 requests 60000:30 120500:42 180000:50",
            "shop/web-5d4f9 errors 60000:0 120500:2 180000:0",
        ];
        assert_eq!(gather(&[(OF_PROXY, &rows)]).unwrap(), expected);
    }

    #[test]
    fn the_first_source_wins_for_each_controller() {
        let row = |name: &str, value: u8| {
            format!(
                r#"{{"metric":{{"namespace":"a","regraft_controller":"{name}"}},"values":[[1,"{value}"]]}}"#
            )
        };
        let (mesh, program) = (
            matrix(&row("web", 1)),
            matrix(&[row("web", 2), row("db", 3)].join(",")),
        );
        let found = gather(&[(OF_PROXY, &mesh), (OF_PROXY, &program)]);
        assert_eq!(
            found.unwrap(),
            ["a/db requests 1000:3", "a/web requests 1000:1"]
        );
    }

    #[test]
    fn only_the_source_of_the_requests_says_which_of_them_are_probes() {
        let row = |outcome: &str, path: &str, value: u8| {
            format!(
                r#"{{"metric":{{"namespace":"a","regraft_controller":"web","regraft_answer":"{outcome}","regraft_path":"{path}"}},"values":[[1,"{value}"]]}}"#
            )
        };
        let rows = [
            row("known", "probe", 8),
            row("known503", "probe", 1),
            row("known", "/", 4),
            row("known", "", 2),
        ];
        let (program, proxy) = (matrix(&rows.join(",")), matrix(&row("known", "", 5)));
        assert_eq!(
            gather(&[(OF_PROGRAM, &program)]).unwrap(),
            [
                "a/web requests 1000:15",
                "a/web errors 1000:1",
                "a/web probeRequests 1000:8",
                "a/web requestsWithPath 1000:4",
                "a/web requestsWithoutPath 1000:2",
            ]
        );
        assert_eq!(
            gather(&[(OF_PROXY, &proxy), (OF_PROGRAM, &program)]).unwrap(),
            ["a/web requests 1000:5", "a/web errors 1000:0"]
        );
    }

    #[test]
    fn a_value_that_is_no_finite_number_is_left_out() {
        let rows = matrix(
            r#"{"metric":{"namespace":"a","regraft_controller":"web"},"values":[[1,"NaN"],[2,"+Inf"],[3,"-Inf"],[4,"1e-3"]]},
               {"metric":{"namespace":"a","regraft_controller":"idle"},"values":[[1,"NaN"]]},
               {"metric":{"namespace":"a","regraft_controller":"native"},"histograms":[[1,{"count":"1"}]]}"#,
        );
        let found = gather(&[(Gives::Metric(Metric::Latency), &rows)]);
        assert_eq!(found.unwrap(), ["a/web latency 4000:0.001"]);
    }

    #[test]
    fn what_services_add_to_their_answers_is_no_obstacle() {
        let victoria = r#"{"status":"success","isPartial":false,"data":{"resultType":"matrix","result":[]},"stats":{"seriesFetched":"0","executionTimeMsec":1}}"#;
        let prometheus = r#"{"status":"success","data":{"resultType":"matrix","result":[]},"warnings":["PromQL warning: a \"quoted\" one"],"infos":["b"]}"#;
        for body in [victoria, prometheus] {
            assert_eq!(gather(&[(OF_PROXY, body)]).unwrap(), Vec::<String>::new());
        }
    }

    #[test]
    fn what_is_no_whole_answer_gives_nothing_but_an_error() {
        let refused = |body: &str| gather(&[(OF_PROXY, body)]).unwrap_err().to_string();
        let partial = matrix("").replace("\"data\"", "\"isPartial\":true,\"data\"");
        let lost = matrix("").replace(
            "\"data\"",
            "\"warnings\":[\"remote_read: HTTP 503\"],\"data\"",
        );
        assert_eq!(refused(&lost), refused(&partial));
        insta::assert_snapshot!(refused(&partial), @"Prometheus returns partial data, so regraft ignores it; check which of its stores is down");
        insta::assert_snapshot!(refused("\n<!DOCTYPE html><title>Sign in</title>"), @"Prometheus answers with a web page, perhaps a login page; use an address without a login page");
        insta::assert_snapshot!(refused(&matrix("")[..40]), @"Prometheus answers with an unreadable body: EOF while parsing an object at line 1 column 40; check that this address serves the Prometheus HTTP API");
        insta::assert_snapshot!(refused(r#"{"status":"error","errorType":"internal","error":"expanding series: disk"}"#), @"Prometheus returns no metrics: expanding series: disk (HTTP 200); see its log");
        insta::assert_snapshot!(refused(r#"{"status":"success","data":{"resultType":"vector","result":[]}}"#), @"Prometheus answers with a vector instead of a matrix; check that this address serves the Prometheus HTTP API");
        insta::assert_snapshot!(refused(r#"{"kind":"Status","status":"Failure","code":404}"#), @"Prometheus returns no metrics: its response has no error message (HTTP 200); see its log");
        insta::assert_snapshot!(refused(""), @"Prometheus answers with an unreadable body: EOF while parsing a value at line 1 column 0; check that this address serves the Prometheus HTTP API");
    }
}
