//! Reads the metrics of workloads from one service.
//!
//! Expected flow: [`Prometheus::read`] for the newest moments, again and again; [`Prometheus::history`] once for what was.
//! Guarantees: the number of questions follows from the metrics, not from pods or workloads; they are asked one after
//! another; a part has at most [`MAX_VALUES`] values. Assumptions: [`Ask`] bounds each answer. Errors: then nothing is given;
//! the same question may be asked again.

use crate::answer::{self, Gathered};
use crate::ask::{Ask, escaped};
use crate::attribution::Scope;
use crate::error::Error;
use crate::proxies::{NGINX_HEARTBEAT, NGINX_REQUESTS};
use crate::range::{MAX_STEPS, Range};
use crate::{calls, gauges, names, query};
use bytes::Bytes;
use regraft_model::config::OwnQuery;
use regraft_model::measure::{Call, Gauge, Metric, Sample, Series};
use regraft_model::{ObjectKey, Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// Most values that are given at once, 16 bytes each.
const MAX_VALUES: usize = 2_000_000;
/// Most series of calls in one cluster: 3,000 controllers with ten callees each, and three counts.
const MAX_CALL_SERIES: usize = 90_000;
/// Steps of the first part of a history. A part is at most twice as long as the one before: an empty or small answer says
/// little about the server's work for the next one.
const FIRST_STEPS: i64 = 288;
/// Parts that keep their size after a failure. The failure may have had another cause, so they grow again later.
const PARTS_WITHOUT_GROWTH: u32 = 16;
/// How often it is asked again which metrics there are, while none is missing. One that is may come at any moment.
const LOOK_EVERY: Seconds = Seconds(10 * 60);

/// A service that speaks Prometheus' HTTP API.
pub struct Prometheus {
    ask: Ask,
    pub(crate) place: String,
    base: String,
    pub(crate) labels: String,
    /// A person's queries. Those for requests, errors and latency come before the built-in ones.
    own: Vec<OwnQuery>,
    known: Mutex<Option<Known>>,
}

/// Which metrics a service has.
#[derive(Clone)]
struct Known {
    at: Timestamp,
    /// Since when it has had these names.
    since: Timestamp,
    names: Arc<BTreeSet<String>>,
    /// Whether they give every metric.
    is_whole: bool,
}

impl Prometheus {
    /// A service that people know as `place`; `base` is what stands before `/api/v1` in its paths.
    pub fn new(ask: Ask, place: impl Into<String>, base: impl Into<String>) -> Self {
        Self {
            ask,
            place: place.into(),
            base: base.into(),
            labels: String::new(),
            own: Vec::new(),
            known: Mutex::new(None),
        }
    }

    /// Only series with these labels: one cluster in a service that has those of several.
    #[must_use]
    pub fn with_labels(mut self, labels: &BTreeMap<String, String>) -> Self {
        self.labels = query::labels(labels);
        self
    }

    /// Reads requests, errors and latency by those of a person's queries that have these names.
    #[must_use]
    pub fn with_queries(mut self, queries: &[OwnQuery]) -> Self {
        self.own = queries.to_vec();
        self
    }

    /// The same service, with its requests passed through `wrap`.
    #[must_use]
    pub fn through(&self, wrap: impl FnOnce(Ask) -> Ask) -> Self {
        Self {
            labels: self.labels.clone(),
            own: self.own.clone(),
            ..Self::new(wrap(Arc::clone(&self.ask)), &self.place, &self.base)
        }
    }

    /// All metrics of all workloads in these namespaces, for a few moments: a series for each controller and metric, in this
    /// order.
    ///
    /// # Errors
    /// [`Error::TooLarge`] for more than fits at once, which [`Self::history`] reads in parts; see [`Error`].
    pub async fn read(
        &self,
        namespaces: &BTreeSet<String>,
        range: Range,
    ) -> Result<Vec<Series>, Error> {
        let range = range.aligned();
        let names = match self.fresh(range.end) {
            Some(names) => names,
            None => {
                let names = names::find(self, range).await?;
                let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
                let same = known.take().filter(|known| known.names == names);
                *known = Some(Known {
                    at: range.end,
                    since: same.map_or(range.end, |known| known.since),
                    is_whole: is_whole(&names),
                    names: Arc::clone(&names),
                });
                names
            }
        };
        self.part(&names, namespaces, range).await
    }

    /// What a person's own query gives for each controller.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn own(&self, query: &OwnQuery, range: Range) -> Result<Vec<Series<String>>, Error> {
        let path = range_path(&query::own(query), range.aligned());
        answer::own(&self.place, &self.get(path).await?, &query.name)
    }

    /// The single pods of some workloads at the end of a range, by the metrics that [`Self::read`] found last.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn pods(
        &self,
        workloads: &BTreeSet<ObjectKey>,
        range: Range,
    ) -> Result<Vec<Sample>, Error> {
        let queries = gauges::of_pods(&self.known_names(), &self.labels, workloads, range.window);
        let mut samples = self.samples(queries, range.end).await?;
        // A query cannot select by labels with dots, so it also returns other pods.
        let prefixes: Vec<String> = workloads.iter().map(gauges::pod_prefix).collect();
        samples.retain(|sample| prefixes.iter().any(|start| sample.name.starts_with(start)));
        // The first query that measures a pod knows best.
        let mut seen = BTreeSet::new();
        samples.retain(|sample| {
            let Sample {
                namespace,
                name,
                container,
                gauge,
                ..
            } = sample.clone();
            seen.insert((namespace, name, container, gauge.as_str()))
        });
        Ok(samples)
    }

    /// The calls that workloads in these namespaces make, by the metrics that [`Self::read`] found last.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn calls(
        &self,
        namespaces: &BTreeSet<String>,
        range: Range,
    ) -> Result<Vec<Series<Call>>, Error> {
        let (names, range) = (self.known_names(), range.aligned());
        let mut series = Vec::new();
        for namespaces in query::groups(namespaces) {
            for query in calls::queries(&self.scope(&names, &namespaces, range)) {
                let body = self.get(range_path(&query, range)).await?;
                series.extend(answer::calls(&self.place, &body, &namespaces)?);
                if series.len() > MAX_CALL_SERIES {
                    return Err(Error::TooLarge {
                        place: self.place.clone(),
                    });
                }
            }
        }
        Ok(series)
    }

    /// The volumes in some namespaces, and the clocks of the nodes.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn survey(
        &self,
        namespaces: &BTreeSet<String>,
        at: Timestamp,
    ) -> Result<Vec<Sample>, Error> {
        self.samples(gauges::of_cluster(&self.labels, namespaces), at)
            .await
    }

    /// Whether an ingress-nginx runs, and has shown no sign in the last hour of counting the requests for hosts that it does not know.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn drops_unknown_hosts(&self, at: Timestamp) -> Result<bool, Error> {
        let labels = &self.labels;
        let count =
            |name: &str, only: &str| format!("count(last_over_time({name}{{{labels}{only}}}[1h]))");
        // `--metrics-per-host=false` removes the label, and `--metrics-per-undefined-host` shows requests without an Ingress.
        let query = format!(
            "{} unless {} unless {}",
            count(NGINX_HEARTBEAT, ""),
            count(NGINX_REQUESTS, r#"host="""#),
            count(NGINX_REQUESTS, r#"ingress="""#)
        );
        let body = self.get(range_path(&query, Range::at(at))).await?;
        Ok(!answer::label_sets(&self.place, &body)?.is_empty())
    }

    async fn samples(
        &self,
        queries: Vec<(Gauge, String)>,
        at: Timestamp,
    ) -> Result<Vec<Sample>, Error> {
        // The moment is not aligned: a close look wants the newest scrape.
        let moment = Range::at(at);
        let mut samples = Vec::new();
        for (gauge, query) in queries {
            let body = self.get(range_path(&query, moment)).await?;
            samples.extend(answer::samples(&self.place, &body, gauge)?);
        }
        Ok(samples)
    }

    /// [`Self::read`] for a long time, part by part.
    pub fn history(&self, namespaces: BTreeSet<String>, range: Range) -> History<'_> {
        History {
            service: self,
            namespaces,
            names: None,
            rest: range.aligned(),
            steps: FIRST_STEPS,
            parts_until_growth: 0,
        }
    }

    fn fresh(&self, now: Timestamp) -> Option<Arc<BTreeSet<String>>> {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let known = known.as_ref()?;
        // The names of a new installation come one after another, so the pauses grow from a minute.
        let pause_ms = known
            .at
            .millis_since(known.since)
            .clamp(60_000, LOOK_EVERY.as_millis());
        // A clock that was put back makes no knowledge last for ever.
        let is_fresh = (known.at.0..known.at.0.saturating_add(pause_ms)).contains(&now.0);
        (is_fresh && known.is_whole).then(|| Arc::clone(&known.names))
    }

    pub(crate) fn has_own_requests(&self) -> bool {
        self.own
            .iter()
            .any(|query| matches!(query.replaces(), Some(Metric::Requests | Metric::Errors)))
    }

    pub(crate) fn known_names(&self) -> Arc<BTreeSet<String>> {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let names = known.as_ref().map(|known| Arc::clone(&known.names));
        names.unwrap_or_default()
    }

    pub(crate) fn scope<'a>(
        &'a self,
        names: &'a BTreeSet<String>,
        namespaces: &'a str,
        range: Range,
    ) -> Scope<'a> {
        Scope {
            names,
            labels: &self.labels,
            namespaces,
            pods: None,
            counts_raw: false,
            window: range.window,
        }
    }

    async fn part(
        &self,
        names: &BTreeSet<String>,
        namespaces: &BTreeSet<String>,
        range: Range,
    ) -> Result<Vec<Series>, Error> {
        let too_large = || Error::TooLarge {
            place: self.place.clone(),
        };
        if range.steps() > MAX_STEPS {
            return Err(too_large());
        }
        let mut gathered = Gathered::default();
        let groups = query::groups(namespaces);
        for own in &self.own {
            if let Some(query) = query::replacement(own, &self.own) {
                // Other values in its place could look like a surge, so a failure ends the whole read.
                let place = format!("{}, for the query `{}`,", self.place, own.name);
                let body = self
                    .get_from(&place, range_path(&query.text, range))
                    .await?;
                gathered.add(&place, &body, &query, &groups.join("|"))?;
            }
        }
        for namespaces in &groups {
            for query in query::all(&self.scope(names, namespaces, range)) {
                let body = self.get(range_path(&query.text, range)).await?;
                gathered.add(&self.place, &body, &query, namespaces)?;
                if gathered.values() > MAX_VALUES {
                    return Err(too_large());
                }
            }
        }
        Ok(gathered.series())
    }

    pub(crate) async fn get(&self, path: String) -> Result<Bytes, Error> {
        self.get_from(&self.place, path).await
    }

    async fn get_from(&self, place: &str, path: String) -> Result<Bytes, Error> {
        let answer = (self.ask)(format!("{}{path}", self.base)).await;
        answer.map_err(|error| Error::asking(place, error))
    }
}

/// A long time in parts, the oldest first.
pub struct History<'a> {
    service: &'a Prometheus,
    namespaces: BTreeSet<String>,
    names: Option<Arc<BTreeSet<String>>>,
    rest: Range,
    steps: i64,
    parts_until_growth: u32,
}

impl History<'_> {
    /// The first moment that has not been read.
    #[must_use]
    pub fn position(&self) -> Timestamp {
        self.rest.start
    }

    /// The next part; none after the last one. After an error the same part may be asked for again.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn next(&mut self) -> Result<Option<Vec<Series>>, Error> {
        if self.rest.steps() == 0 {
            return Ok(None);
        }
        let names = match &self.names {
            Some(names) => Arc::clone(names),
            None => {
                let names = self.find_names().await?;
                Arc::clone(self.names.insert(names))
            }
        };
        loop {
            let part = self.rest.first(self.steps);
            match self.service.part(&names, &self.namespaces, part).await {
                // It halves at most as often as the steps have digits in binary.
                Err(error) if error.may_be_overload() && part.steps() > 1 => {
                    self.steps = part.steps() / 2;
                    self.parts_until_growth = PARTS_WITHOUT_GROWTH;
                }
                Err(error) => return Err(error),
                Ok(read) => {
                    let growth = if self.parts_until_growth == 0 { 2 } else { 1 };
                    self.parts_until_growth = self.parts_until_growth.saturating_sub(1);
                    self.rest = self.rest.after(&part);
                    self.steps = steps_after(&read, part.steps()).min(growth * part.steps());
                    return Ok(Some(read));
                }
            }
        }
    }

    /// The metrics of the whole range, or those of its end if that search is too much for the service.
    async fn find_names(&self) -> Result<Arc<BTreeSet<String>>, Error> {
        match names::find(self.service, self.rest).await {
            Err(error) if error.may_be_overload() => {
                let start = self.rest.end;
                names::find(self.service, Range { start, ..self.rest }).await
            }
            names => names,
        }
    }
}

/// As many steps as give half of what fits, if there is as much at each as in this part.
fn steps_after(read: &[Series], steps: i64) -> i64 {
    let values: usize = read.iter().map(|series| series.values.len()).sum();
    let values = i64::try_from(values).unwrap_or(i64::MAX).max(1);
    let fits = i64::try_from(MAX_VALUES / 2).unwrap_or(i64::MAX);
    (fits.saturating_mul(steps) / values).clamp(1, MAX_STEPS)
}

/// Whether a service with these gives every metric that a repair needs.
fn is_whole(names: &BTreeSet<String>) -> bool {
    let given = query::given(names);
    let is_enough =
        |metric: &Metric| metric.is_io() || metric.is_part_of_requests() || given.contains(metric);
    Metric::ALL.iter().all(is_enough)
}

/// VictoriaMetrics would keep the newest half minute to itself without `latency_offset`; the others do not know it.
///
/// If a range ends where it starts, VictoriaMetrics looks back only one step for a series' last sample. In any longer range it looks
/// back as far as the series' scrapes are apart. A millisecond more adds no moment, and unlike `last_over_time` it also covers
/// people's own queries, and lets an ended series end at once.
pub(crate) fn range_path(query: &str, range: Range) -> String {
    let end = range.end.max(Timestamp(range.start.0 + 1));
    format!(
        "/api/v1/query_range?query={}&start={}&end={}&step={}&partial_response=false&deny_partial_response=1&latency_offset=1ms",
        escaped(query),
        seconds(range.start),
        seconds(end),
        range.step.0
    )
}

/// A time as services read it.
pub(crate) fn seconds(time: Timestamp) -> String {
    format!("{}.{:03}", time.0.div_euclid(1000), time.0.rem_euclid(1000))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ask::AskError;
    use futures::FutureExt as _;

    /// Metrics of a service where nothing is missing.
    const ALL: &str = r#"["http_requests_total","http_request_duration_seconds_bucket","container_cpu_usage_seconds_total",
        "container_memory_working_set_bytes","container_spec_memory_limit_bytes","container_cpu_cfs_periods_total",
        "container_cpu_cfs_throttled_periods_total"]"#;

    /// A service and what it was asked.
    struct Service {
        asked: Arc<Mutex<Vec<String>>>,
        prometheus: Prometheus,
    }

    /// One that has these metrics of these clusters. Values are the times in seconds. It refuses more than 100 steps.
    fn service(names: &'static str, clusters: &'static str) -> Service {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let heard = Arc::clone(&asked);
        let ask: Ask = Arc::new(move |path: String| {
            heard.lock().unwrap().push(path.clone());
            let data = match path.split('?').next() {
                Some("/proxy/api/v1/label/__name__/values") => Ok(names.to_owned()),
                _ if path.contains("k8s_cluster") => Ok(format!(r#"{{"result":{clusters}}}"#)),
                _ => matrix(&path),
            };
            let answer = data.map(|data| format!(r#"{{"status":"success","data":{data}}}"#).into());
            std::future::ready(answer).boxed()
        });
        let prometheus = Prometheus::new(ask, "Prometheus of east", "/proxy");
        Service { asked, prometheus }
    }

    fn number(path: &str, key: &str) -> i64 {
        let value = path.split(['?', '&']).find_map(|it| it.strip_prefix(key));
        value.unwrap().split('.').next().unwrap().parse().unwrap()
    }

    fn matrix(path: &str) -> Result<String, AskError> {
        let of = |key| number(path, key);
        let (start, end, step) = (of("start="), of("end="), of("step="));
        if (end - start) / step >= 100 {
            return Err(AskError::TooLarge);
        }
        let moments = (start..=end).step_by(usize::try_from(step).unwrap());
        let values: Vec<_> = moments.map(|at| format!(r#"[{at},"{at}"]"#)).collect();
        let labels = r#"{"namespace":"shop","regraft_controller":"web-1"}"#;
        Ok(format!(
            r#"{{"resultType":"matrix","result":[{{"metric":{labels},"values":[{}]}}]}}"#,
            values.join(",")
        ))
    }

    fn minutes(start: i64, end: i64) -> Range {
        Range {
            start: Timestamp(start * 60_000),
            end: Timestamp(end * 60_000),
            step: Seconds(60),
            window: Seconds(120),
        }
    }

    fn shop() -> BTreeSet<String> {
        ["shop".to_owned()].into()
    }

    #[tokio::test]
    async fn a_read_asks_for_what_is_there_and_looks_often_only_for_what_is_missing() {
        // After 0, 1, 2, 4, 8, 16 and 26 minutes.
        for (names, looks) in [(ALL, 7), (r#"["http_requests_total"]"#, 30)] {
            let Service { asked, prometheus } = service(names, "[]");
            for minute in 1000..1030 {
                let read = prometheus
                    .read(&shop(), minutes(minute, minute))
                    .await
                    .unwrap();
                let at = (Timestamp(minute * 60_000), 60.0 * minute as f64);
                assert!(!read.is_empty() && read.iter().all(|series| series.values == [at]));
            }
            let asked = asked.lock().unwrap();
            let found = asked.iter().filter(|path| path.contains("/__name__/"));
            assert_eq!(found.count(), looks);
        }
    }

    #[tokio::test]
    async fn a_history_comes_in_parts_that_fit_and_holds_each_moment_once() {
        let Service { prometheus, .. } = service(ALL, "[]");
        let mut history = prometheus.history(shop(), minutes(1, 500));
        let mut seen = Vec::new();
        while let Some(read) = history.next().await.unwrap() {
            let values = &read[0].values;
            assert!(values.len() <= 100);
            seen.extend(values.iter().map(|(at, _)| at.0 / 60_000));
        }
        assert_eq!(seen, (1..=500).collect::<Vec<_>>());
    }

    /// The steps of each query for two weeks, from a service whose answers are empty, and which fails above 600 steps.
    async fn steps_asked(failure: AskError) -> (Vec<i64>, Result<(), Error>) {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let recorded = Arc::clone(&asked);
        let ask: Ask = Arc::new(move |path: String| {
            let data = if path.contains("/query_range") {
                let steps = (number(&path, "end=") - number(&path, "start=")) / 60 + 1;
                recorded.lock().unwrap().push(steps);
                (steps <= 600).then_some(r#"{"resultType":"matrix","result":[]}"#)
            } else {
                Some(r#"["http_requests_total"]"#)
            };
            let answer = data.map(|data| format!(r#"{{"status":"success","data":{data}}}"#).into());
            std::future::ready(answer.ok_or_else(|| failure.clone())).boxed()
        });
        let prometheus = Prometheus::new(ask, "Prometheus", "");
        let mut history = prometheus.history(shop(), minutes(1, 4032));
        let outcome = loop {
            match history.next().await {
                Ok(Some(_)) => {}
                end => break end.map(drop),
            }
        };
        let steps = asked.lock().unwrap().clone();
        (steps, outcome)
    }

    #[tokio::test]
    async fn a_part_at_most_doubles_and_is_halved_after_a_timeout() {
        let refused = |status| AskError::Refused {
            status,
            said: String::new(),
        };
        let silence = AskError::NoAnswer {
            reason: "no response within 30s".to_owned(),
        };
        for failure in [refused(503), refused(504), refused(422), silence] {
            let expected = vec![288, 576, 1152, 576, 576, 576, 576, 576, 288];
            assert_eq!(steps_asked(failure).await, (expected, Ok(())));
        }
        let (steps, outcome) = steps_asked(refused(401)).await;
        assert_eq!((steps, outcome.is_err()), (vec![288, 576, 1152], true));
    }

    #[tokio::test]
    async fn only_series_with_the_labels_of_the_cluster_are_asked_for() {
        let Service { asked, prometheus } = service(ALL, r#"[{"metric":{"cluster":"east"}}]"#);
        let labels = BTreeMap::from([("cluster".to_owned(), "east".to_owned())]);
        let prometheus = prometheus.with_labels(&labels);
        prometheus.read(&shop(), minutes(1, 1)).await.unwrap();
        let asked = asked.lock().unwrap();
        let label = escaped("cluster=\"east\"");
        assert!(
            asked.len() > 3 && asked.iter().all(|it| it.contains(&label)),
            "{asked:?}"
        );
    }

    #[tokio::test]
    async fn a_service_with_several_clusters_is_told_and_not_summed_up() {
        let clusters = r#"[{"metric":{"k8s_cluster":"west"}},{"metric":{"k8s_cluster":"east"}},{"metric":{}}]"#;
        let Service { prometheus, .. } = service(ALL, clusters);
        let error = prometheus.read(&shop(), minutes(1, 1)).await.unwrap_err();
        insta::assert_snapshot!(error, @"Prometheus of east has metrics of several clusters (east, west); choose one under `spec.metrics` of the Cluster object, as in `labels: {k8s_cluster: NAME}`");
    }
}
