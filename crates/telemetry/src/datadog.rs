//! Reads the requests, errors and latency of services from Datadog's trace metrics.
//!
//! Guarantees: a reading is one request, and so is each day of a history. It takes another one only when a span has its first
//! requests. After HTTP 429 no reading follows for a pause that doubles. Tags and span names cannot change the query.
//! Assumptions: traces name no namespace. The reader of a history pauses after an error.

use crate::ask::{Ask, escaped};
use crate::error::Error;
use crate::range::Range;
use crate::store::{Part, Store};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _};
use regraft_model::measure::{Metric, SERVICE_PREFIX, Series};
use regraft_model::probes::Requester;
use regraft_model::{Seconds, Timestamp};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The spans with which common tracers begin a request. A service counts by the first that it has.
const SPANS: &[&str] = &[
    "http.server.request",
    "servlet.request",
    "aspnet_core.request",
    "express.request",
    "rack.request",
    "django.request",
    "flask.request",
    "fastapi.request",
    "grpc.server",
    "fastify.request",
    "koa.request",
    "hapi.request",
    "restify.request",
    "hono.request",
    "connect.request",
    "next.request",
    "starlette.request",
    "tornado.request",
    "falcon.request",
    "pyramid.request",
    "sanic.request",
    "laravel.request",
    "symfony.request",
    "aspnet.request",
    "akka-http.request",
    // A program with one of the spans above may have these two only for a second port with its health checks.
    "netty.request",
    "web.request",
    CLIENT_SPAN,
];
/// Go's servers make this span, and so do the clients of most languages. It counts only for a service that never had another.
const CLIENT_SPAN: &str = "http.request";
/// Selects a server's own among those spans.
const OF_SERVERS: &str = "span.kind:server";
/// Datadog widens the step of an answer that would have many more points.
const MAX_POINTS: i64 = 288;
/// Late points still change a period that ended so recently.
const SETTLES_IN: Seconds = Seconds(30);
const MAX_PAUSE: Seconds = Seconds(600);

/// The traces of one cluster in a Datadog organization.
pub struct Datadog {
    ask: Ask,
    place: String,
    spans: Vec<Span>,
    /// The places of the spans that have had requests. Asking for the errors and latency of all would make the URL too long.
    used: Mutex<BTreeSet<usize>>,
    /// Whether the hits by resource have been too many for one answer.
    has_too_many_resources: AtomicBool,
    pause: Mutex<Option<Pause>>,
    /// The services that had another span than [`CLIENT_SPAN`].
    servers: Mutex<BTreeSet<String>>,
}

/// A span with which requests begin.
struct Span {
    name: String,
    /// The tags that select its requests in the cluster.
    tags: String,
}

/// What one query asks about a span.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Figure {
    Hits,
    Errors,
    Latency,
    /// The name of a resource has its path, as in `get_/healthz`.
    HitsByResource,
}

/// What Datadog has of one span of a service.
#[derive(Default)]
struct Measured {
    hits: Values,
    errors: Values,
    latency: Values,
    /// The hits with the path of a probe, and those with another path.
    probes: Values,
    with_path: Values,
}

/// The spans of each service, by their place.
type Services = BTreeMap<String, BTreeMap<usize, Measured>>;

/// The time without requests after a refusal.
struct Pause {
    length: Seconds,
    until: Timestamp,
    cause: Error,
}

#[derive(Deserialize)]
struct Answer {
    status: String,
    error: Option<String>,
    #[serde(default)]
    series: Vec<Points>,
}

#[derive(Deserialize)]
struct Points {
    query_index: usize,
    scope: String,
    /// The start of each period in milliseconds, and its value.
    pointlist: Vec<(f64, Option<f64>)>,
}

type Values = BTreeMap<Timestamp, f64>;

impl Datadog {
    /// `tags` select the cluster. Without `spans`, it reads those of common tracers.
    ///
    /// # Errors
    /// There is no tag, or a text could not stand in a query.
    pub fn new(
        ask: Ask,
        url: &str,
        spans: &[String],
        tags: &BTreeMap<String, String>,
    ) -> Result<Self, Error> {
        let wrong = |reason: String| Error::Address {
            url: url.to_owned(),
            reason,
        };
        if tags.is_empty() {
            let advice = "select this cluster's traces under `spec.metrics` of the Cluster object, as in `labels: {env: prod, kube_cluster_name: NAME}`";
            return Err(wrong(advice.to_owned()));
        }
        let tags = Vec::from_iter(tags.iter().map(|(key, value)| format!("{key}:{value}")));
        let is_plain = |letter: char| letter.is_alphanumeric() || "_-:./".contains(letter);
        if let Some(text) = tags
            .iter()
            .chain(spans)
            .find(|text| !text.chars().all(is_plain))
        {
            return Err(wrong(format!(
                "{text:?} is not a valid Datadog tag or span name; use letters, digits and `_-:./`"
            )));
        }
        let tags = tags.join(",");
        let span = |name: &str, tags: String| Span {
            name: name.to_owned(),
            tags,
        };
        let usual = SPANS.iter().map(|&name| match name {
            CLIENT_SPAN => span(name, format!("{tags},{OF_SERVERS}")),
            _ => span(name, tags.clone()),
        });
        // People list only the spans that they know to be their servers'.
        let spans: Vec<Span> = match spans {
            [] => usual.collect(),
            given => given.iter().map(|name| span(name, tags.clone())).collect(),
        };
        Ok(Self {
            ask,
            place: url.to_owned(),
            spans,
            used: Mutex::default(),
            has_too_many_resources: AtomicBool::new(false),
            pause: Mutex::default(),
            servers: Mutex::default(),
        })
    }

    /// The periods that end at the moments of an aligned range.
    async fn read(&self, range: Range) -> Result<Vec<Series>, Error> {
        // Each round but the last finds a new span, or gives up the resources.
        let services = loop {
            let asked = self.used().clone();
            // A day of each resource would be too much, and no verdict reads the past.
            let by_resource =
                range.steps() == 1 && !self.has_too_many_resources.load(Ordering::Relaxed);
            match self.read_spans(&asked, by_resource, range).await {
                Err(Error::TooLarge { .. }) if by_resource => {
                    self.has_too_many_resources.store(true, Ordering::Relaxed);
                }
                Err(error) => return Err(error),
                Ok(services) => {
                    let found = services.values().flat_map(BTreeMap::keys).copied();
                    let found = BTreeSet::from_iter(found);
                    if found.is_subset(&asked) {
                        break services;
                    }
                    self.used().extend(found);
                }
            }
        };
        let mut servers = self.servers.lock().unwrap_or_else(PoisonError::into_inner);
        let counts = |service: &str, span: usize| {
            if self.spans[span].name == CLIENT_SPAN {
                return !servers.contains(service);
            }
            servers.insert(service.to_owned());
            true
        };
        Ok(series(services, range, counts))
    }

    fn used(&self) -> MutexGuard<'_, BTreeSet<usize>> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The hits of all spans, and the other figures of the `used` ones.
    async fn read_spans(
        &self,
        used: &BTreeSet<usize>,
        by_resource: bool,
        range: Range,
    ) -> Result<Services, Error> {
        let mut asked = Vec::from_iter((0..self.spans.len()).map(|span| (span, Figure::Hits)));
        for &span in used {
            asked.extend([(span, Figure::Errors), (span, Figure::Latency)]);
            asked.extend(by_resource.then_some((span, Figure::HitsByResource)));
        }
        let mut queries = Vec::new();
        for &(span, figure) in &asked {
            queries.push(self.spans[span].query(figure, range.step));
        }
        let path = format!(
            "/api/v1/query?from={}&to={}&query={}",
            (range.start.0 - range.step.as_millis()) / 1000,
            range.end.0 / 1000,
            escaped(&queries.join(","))
        );
        let body = (self.ask)(path).await;
        let body = body.map_err(|error| Error::asking(&self.place, error))?;
        let answer: Answer = serde_json::from_slice(&body).map_err(|_| Error::Unreadable {
            place: self.place.clone(),
            what: "something other than Datadog series".to_owned(),
            next: "use the API address of your site, such as https://api.datadoghq.eu",
        })?;
        if answer.status != "ok" {
            return Err(Error::failed(
                &self.place,
                &answer.error.unwrap_or_default(),
            ));
        }
        Ok(by_service(answer.series, &asked, range))
    }

    async fn read_newest(&self, moment: Range) -> Result<Vec<Series>, Error> {
        let lock = || self.pause.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pause) = lock().as_ref().filter(|pause| moment.end < pause.until) {
            return Err(pause.cause.clone());
        }
        // With a longer wait than a step, the engine would take the values for stale.
        let end = Timestamp(moment.end.0 - SETTLES_IN.min(moment.step).as_millis());
        let read = self
            .read(
                Range {
                    start: end,
                    end,
                    ..moment
                }
                .aligned(),
            )
            .await;
        let mut pause = lock();
        let length = pause.take().map_or(moment.step, |pause| pause.length);
        if let Err(cause @ Error::Refused { status: 429, .. }) = &read {
            let length = Seconds(2 * length.0).min(MAX_PAUSE);
            *pause = Some(Pause {
                length,
                until: moment.end.plus(length),
                cause: cause.clone(),
            });
        }
        read
    }
}

impl Store for Datadog {
    fn newest<'a>(
        &'a self,
        _: &'a BTreeSet<String>,
        moment: Range,
    ) -> BoxFuture<'a, Result<Vec<Series>, Error>> {
        self.read_newest(moment).boxed()
    }

    fn parts(&self, _: BTreeSet<String>, range: Range) -> BoxStream<'_, Part> {
        let parts = futures::stream::unfold(range.aligned(), move |rest| async move {
            let part = Some(rest.first(MAX_POINTS)).filter(|_| rest.steps() > 0)?;
            let read = self.read(part).await;
            let rest = if read.is_ok() {
                rest.after(&part)
            } else {
                rest
            };
            Some(((read, rest.start), rest))
        });
        parts.boxed()
    }
}

impl Span {
    fn query(&self, figure: Figure, step: Seconds) -> String {
        let (Self { name, tags }, step) = (self, step.0);
        let count = |metric: &str, by: &str| {
            format!("sum:trace.{name}.{metric}{{{tags}}} by {{{by}}}.as_count().rollup(sum,{step})")
        };
        match figure {
            Figure::Hits => count("hits", "service"),
            Figure::Errors => count("errors", "service"),
            Figure::Latency => format!("p95:trace.{name}{{{tags}}} by {{service}}.rollup({step})"),
            Figure::HitsByResource => count("hits", "service,resource_name"),
        }
    }
}

/// Sorts the answers to the `asked` queries.
fn by_service(answered: Vec<Points>, asked: &[(usize, Figure)], range: Range) -> Services {
    let mut services = Services::new();
    for points in answered {
        let tag = |key: &str| {
            let mut tags = points.scope.split(',');
            tags.find_map(|tag| tag.strip_prefix(key))
        };
        let Some((service, &(span, figure))) = tag("service:").zip(asked.get(points.query_index))
        else {
            continue;
        };
        let spans = services.entry(service.to_owned()).or_default();
        let measured = spans.entry(span).or_default();
        let resource = tag("resource_name:").unwrap_or_default();
        // Datadog has replaced the space between the method and the path.
        let path = resource.replacen("_/", " /", 1);
        let values = match (figure, Requester::of_path(&path)) {
            (Figure::Hits, _) => &mut measured.hits,
            (Figure::Errors, _) => &mut measured.errors,
            (Figure::Latency, _) => &mut measured.latency,
            (Figure::HitsByResource, Requester::Probe) => &mut measured.probes,
            (Figure::HitsByResource, Requester::UserOrProbe) => &mut measured.with_path,
            (Figure::HitsByResource, _) => continue,
        };
        for (start, value) in &points.pointlist {
            let end = Timestamp(*start as i64).plus(range.step);
            if let Some(value) = value.filter(|_| (range.start..=range.end).contains(&end)) {
                *values.entry(end).or_default() += value;
            }
        }
    }
    services
}

/// The metrics of each service, by its first span with requests, if that `counts`.
fn series(
    services: Services,
    range: Range,
    mut counts: impl FnMut(&str, usize) -> bool,
) -> Vec<Series> {
    let mut all = Vec::new();
    for (service, spans) in services {
        let first = spans.into_iter().find(|(_, span)| !span.hits.is_empty());
        let Some((_, measured)) = first.filter(|(span, _)| counts(&service, *span)) else {
            continue;
        };
        let metrics = measured.metrics(range.step).into_iter();
        all.extend(metrics.map(|(metric, values)| Series {
            namespace: String::new(),
            controller: format!("{SERVICE_PREFIX}{service}"),
            metric,
            values,
        }));
    }
    all
}

impl Measured {
    /// Datadog leaves out errors where there are none. The hits of a resource include its errors, and the parts do not.
    fn metrics(self, step: Seconds) -> BTreeMap<Metric, Vec<(Timestamp, f64)>> {
        let mut all: BTreeMap<Metric, Vec<(Timestamp, f64)>> = BTreeMap::new();
        for (at, &hits) in &self.hits {
            let [errors, probes, with_path] = [&self.errors, &self.probes, &self.with_path]
                .map(|values| values.get(at).copied().unwrap_or_default());
            let successes = hits - errors;
            let without_path = (hits - probes - with_path).min(successes - probes).max(0.0);
            let parts = [
                (Metric::ProbeRequests, probes.min(successes)),
                (Metric::RequestsWithPath, successes - probes - without_path),
                (Metric::RequestsWithoutPath, without_path),
            ];
            let parts = parts.into_iter().filter(|(_, count)| *count > 0.0);
            let whole = [(Metric::Requests, hits), (Metric::Errors, errors)];
            for (metric, count) in whole.into_iter().chain(parts) {
                let rate = count / step.0 as f64;
                all.entry(metric).or_default().push((*at, rate));
            }
        }
        if !self.latency.is_empty() {
            all.insert(Metric::Latency, Vec::from_iter(self.latency));
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ask::AskError;
    use serde_json::{Value, json};
    use std::sync::Arc;

    type Asked = Arc<Mutex<Vec<String>>>;

    /// A text in a query, with the scope of a series that answers it and the start and the value of its points.
    type Row = (&'static str, &'static str, &'static [(f64, f64)]);

    /// A Datadog that has these series, and whose answers with resources are too large unless it `has_room`.
    fn serving(rows: &'static [Row], spans: &[String], has_room: bool) -> (Datadog, Asked) {
        let asked = Asked::default();
        let heard = Arc::clone(&asked);
        let ask: Ask = Arc::new(move |path: String| {
            let mut series = Vec::new();
            for (index, query) in path.split("%29%2C").enumerate() {
                let fitting = rows.iter().filter(|row| query.contains(&escaped(row.0)));
                series.extend(fitting.map(|(_, scope, points)| {
                    json!({"query_index": index, "scope": scope, "pointlist": points})
                }));
            }
            let answer = if has_room || !path.contains("resource_name") {
                Ok(json!({"status": "ok", "series": series}).to_string().into())
            } else {
                Err(AskError::TooLarge)
            };
            heard.lock().unwrap().push(path);
            std::future::ready(answer).boxed()
        });
        let tags = BTreeMap::from([("env".to_owned(), "prod".to_owned())]);
        (Datadog::new(ask, "Datadog", spans, &tags).unwrap(), asked)
    }

    /// The values of the last settled minute.
    async fn newest(datadog: &Datadog, now_s: i64) -> Vec<String> {
        let read = datadog.read_newest(seconds(now_s, now_s, 60)).await;
        let line = |one: &Series| {
            let [(at, value)] = one.values[..] else {
                panic!("{one:?}");
            };
            assert_eq!(at.0, (now_s - 30) / 60 * 60_000);
            format!("{} {} {value}", one.service().unwrap(), one.metric)
        };
        read.unwrap().iter().map(line).collect()
    }

    fn datadog(answer: Result<Value, u16>, env: &str) -> (Result<Datadog, Error>, Asked) {
        let asked = Asked::default();
        let heard = Arc::clone(&asked);
        let ask: Ask = Arc::new(move |path| {
            heard.lock().unwrap().push(path);
            let refused = |status| AskError::Refused {
                status,
                said: String::new(),
            };
            std::future::ready(
                answer
                    .clone()
                    .map(|body| body.to_string().into())
                    .map_err(refused),
            )
            .boxed()
        });
        let tags = BTreeMap::from([("env".to_owned(), env.to_owned())]);
        (Datadog::new(ask, "Datadog", &[], &tags), asked)
    }

    fn seconds(start: i64, end: i64, step: u64) -> Range {
        Range {
            start: Timestamp(start * 1000),
            end: Timestamp(end * 1000),
            step: Seconds(step),
            window: Seconds(step),
        }
    }

    #[rustfmt::skip]
    const SHOP: &[Row] = &[
        ("fastify.request.hits{env:prod} by {service}", "env:prod,service:web", &[(480e3, 600.0), (540e3, 1.0)]),
        ("fastify.request.errors{", "env:prod,service:web", &[(480e3, 60.0)]),
        ("p95:trace.fastify.request{", "env:prod,service:web", &[(480e3, 0.25)]),
        ("fastify.request.hits{env:prod} by {service,", "resource_name:get_/healthz,service:web", &[(480e3, 300.0)]),
        ("fastify.request.hits{env:prod} by {service,", "resource_name:get_/orders/:id,service:web", &[(480e3, 180.0)]),
        ("fastify.request.hits{env:prod} by {service,", "resource_name:get,service:web", &[(480e3, 120.0)]),
        ("web.request.hits{env:prod} by {service}", "env:prod,service:web", &[(480e3, 6000.0)]),
    ];

    #[tokio::test]
    async fn a_reading_has_the_last_settled_minute_of_each_services_first_span() {
        let (datadog, asked) = serving(SHOP, &[], true);
        for requests in [2, 3] {
            let expected = [
                "web requests 10",
                "web errors 1",
                "web latency 0.25",
                "web probeRequests 5",
                "web requestsWithPath 2",
                "web requestsWithoutPath 2",
            ];
            assert_eq!(newest(&datadog, 610).await, expected);
            assert_eq!(asked.lock().unwrap().len(), requests);
        }
        assert!(asked.lock().unwrap().iter().all(|path| path.len() < 6000));
    }

    #[tokio::test]
    async fn with_too_many_resources_any_request_may_be_a_probe() {
        let (datadog, _) = serving(SHOP, &[], false);
        let read = newest(&datadog, 610).await;
        assert_eq!(read[3..], ["web requestsWithoutPath 9"]);
    }

    #[tokio::test]
    async fn a_services_own_calls_are_not_its_requests() {
        #[rustfmt::skip]
        const CALLING: &[Row] = &[
            ("trace.http.request.hits{env:prod} by {service}", "service:worker", &[(480e3, 60.0)]),
            ("http.request.hits{env:prod,span.kind:server} by {service}", "service:go", &[(480e3, 60.0)]),
        ];
        for (spans, expected) in [
            (vec![], "go requests 1"),
            (vec![CLIENT_SPAN.to_owned()], "worker requests 1"),
        ] {
            let mut read = newest(&serving(CALLING, &spans, true).0, 610).await;
            read.retain(|line| line.contains(" requests "));
            assert_eq!(read, [expected]);
        }
    }

    #[tokio::test]
    async fn a_server_without_requests_does_not_count_its_own_calls() {
        #[rustfmt::skip]
        const QUIET: &[Row] = &[
            ("servlet.request.hits{env:prod} by {service}", "service:web", &[(480e3, 60.0)]),
            ("http.request.hits{env:prod} by {service}", "service:web", &[(480e3, 60.0), (540e3, 60.0)]),
        ];
        let spans = ["servlet.request", CLIENT_SPAN].map(str::to_owned);
        let (datadog, _) = serving(QUIET, &spans, true);
        for (now_s, expected) in [(610, 3), (670, 0)] {
            assert_eq!(newest(&datadog, now_s).await.len(), expected);
        }
    }

    #[tokio::test]
    async fn two_weeks_take_a_request_a_day() {
        let (datadog, asked) = datadog(Ok(json!({"status": "ok"})), "prod");
        let datadog = datadog.unwrap();
        let parts = datadog.parts(BTreeSet::new(), seconds(300, 14 * 86_400, 300));
        assert_eq!(parts.count().await, 14);
        assert!(asked.lock().unwrap()[1].starts_with("/api/v1/query?from=86400&to=172800&"));
    }

    #[tokio::test]
    async fn after_a_rate_limit_the_pauses_double() {
        let (datadog, asked) = datadog(Err(429), "prod");
        let (datadog, mut minutes) = (datadog.unwrap(), Vec::new());
        for minute in 100..140 {
            assert!(
                datadog
                    .read_newest(seconds(60 * minute, 60 * minute, 60))
                    .await
                    .is_err()
            );
            minutes.extend(asked.lock().unwrap().pop().map(|_| minute));
        }
        assert_eq!(minutes, [100, 102, 106, 114, 124, 134]);
    }

    #[tokio::test]
    async fn an_error_in_an_answer_and_a_tag_that_would_change_the_query_are_told() {
        let (failing, _) = datadog(
            Ok(json!({"status": "error", "error": "unknown aggregator"})),
            "prod",
        );
        let error = failing
            .unwrap()
            .read_newest(seconds(600, 600, 60))
            .await
            .unwrap_err();
        assert!(error.to_string().contains("unknown aggregator"), "{error}");
        assert!(datadog(Err(500), "prod} by {host").0.is_err());
    }
}
