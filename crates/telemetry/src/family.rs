//! The metrics of one source as a store spells them, and their rates in PromQL.

use crate::attribution::{Scope, TARGET, label_replace};
use crate::query::{MAX_BY_SHAPE, is_plain_name};
use crate::source::{
    CALL_SOURCES, CLIENT_WORDS, Naming, PREFIXED, RESOURCE, SERVER_WORDS, SOURCES, Source,
};
use regraft_model::Seconds;
use regraft_model::measure::COUNTER_MEMORY;
use std::collections::BTreeSet;

/// Labels that tell the replicas of a Prometheus apart. Each replica has the same series.
pub(crate) const REPLICA_LABELS: [&str; 3] = ["prometheus_replica", "__replica__", "replica"];
/// The attributes of OpenTelemetry that queries read. VictoriaMetrics keeps their dots.
const DOTTED_LABELS: [&str; 15] = [
    "k8s.namespace.name",
    "k8s.pod.name",
    "http.response.status_code",
    "http.status_code",
    "http.route",
    "rpc.response.status_code",
    "rpc.grpc.status_code",
    "rpc.service",
    "rpc.method",
    "grpc.method",
    "grpc.status",
    "grpc.target",
    "server.address",
    "net.peer.name",
    "client.name",
];
/// Estimates the 95th percentile from the mean. It is exact for exponentially distributed durations, as in a simple queue.
/// Without it, a release that turns buckets on would look several times slower.
const P95_PER_MEAN: u32 = 3;

/// One spelling of a source.
pub(crate) struct Family {
    pub(crate) source: &'static Source,
    pub(crate) requests: String,
    pub(crate) histogram: String,
}

impl Family {
    /// Prometheus adds the unit to a name of OpenTelemetry. Mimir does not, and VictoriaMetrics also keeps the dots. Prometheus 3
    /// can keep the dots and add the unit.
    pub(crate) fn spellings(source: &'static Source) -> Vec<Self> {
        let mut all = vec![Self {
            source,
            requests: source.requests.to_owned(),
            histogram: source.histogram.to_owned(),
        }];
        if source.library.uses_otlp()
            && let Some((stem, unit)) = source.histogram.rsplit_once('_')
        {
            let dotted = stem.replace('_', ".");
            let stems = [stem.to_owned(), format!("{dotted}_{unit}"), dotted];
            all.extend(stems.map(|histogram| Self {
                source,
                requests: format!("{histogram}_count"),
                histogram,
            }));
        }
        all
    }

    /// Those that count the requests that workloads serve, the best first.
    pub(crate) fn of_servers(names: &BTreeSet<String>) -> impl Iterator<Item = Self> {
        // The names with `http` come first, so that others cannot use up their room.
        let prefixed = PREFIXED.iter().flat_map(|source| {
            names
                .iter()
                .filter_map(move |name| Self::with_prefix(source, name))
        });
        SOURCES
            .iter()
            .flat_map(Self::spellings)
            .chain(prefixed.take(MAX_BY_SHAPE))
    }

    /// Many programs put their own name before a usual one, as in `mlflow_http_request_total`.
    fn with_prefix(source: &'static Source, name: &str) -> Option<Self> {
        let prefix = name.strip_suffix(source.requests)?;
        // Without `http` in the name, a second word mostly names a callee, as in `loki_s3_`.
        let names_callee = !source.requests.contains("http")
            && prefix
                .split_once('_')
                .is_some_and(|(_, rest)| !SERVER_WORDS.contains(&rest));
        let is_about_calls =
            names_callee || prefix.split('_').any(|word| CLIENT_WORDS.contains(&word));
        let is_known = SOURCES.iter().any(|known| known.requests == name);
        (is_plain_name(name) && !is_about_calls && !is_known).then(|| Self {
            source,
            requests: name.to_owned(),
            histogram: format!("{prefix}{}", source.histogram),
        })
    }

    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let clients = CALL_SOURCES.iter().map(|calls| &calls.source);
        SOURCES.iter().chain(clients).flat_map(Self::spellings)
    }

    /// Whether its labels have dots. No syntax for such a matcher works in every store, so its queries have none.
    pub(crate) fn is_dotted(&self) -> bool {
        self.requests.contains('.')
    }

    pub(crate) fn namings(&self) -> &'static [Naming] {
        if self.is_dotted() {
            &[RESOURCE]
        } else {
            self.source.namings
        }
    }

    /// Requests a second, with the labels of their status and those in `keep`. Empty if the store lacks the metric.
    pub(crate) fn request_rates(&self, scope: &Scope<'_>, keep: &[&str]) -> Vec<String> {
        let outcomes = self.source.outcomes.iter().map(|(label, _)| *label);
        let keep: Vec<&str> = outcomes.chain(keep.iter().copied()).collect();
        let is_native = !scope.counts_raw
            && scope.has(&self.histogram)
            && self.requests.strip_suffix("_count") == Some(&self.histogram);
        let has_counter = scope.has(&self.requests);
        if !has_counter && !is_native {
            return Vec::new();
        }
        scope.attribute(self, |selector| {
            let rate = |metric: &str| self.rate(scope, metric, selector, &keep);
            either([
                has_counter.then(|| rate(&self.requests)),
                is_native.then(|| format!("histogram_count({})", rate(&self.histogram))),
            ])
        })
    }

    /// The same for a server, with the label [`PATH`](crate::requesters::PATH).
    pub(crate) fn rates_by_path(&self, scope: &Scope<'_>) -> Vec<String> {
        let rates = self.request_rates(scope, self.source.path_labels());
        let with_path = |rates: &String| self.source.with_path(rates);
        rates.iter().map(with_path).collect()
    }

    /// Queries for the 95th percentile of latency in seconds, with the labels `by`. The best first.
    pub(crate) fn latencies(&self, scope: &Scope<'_>, by: &str) -> Vec<String> {
        let [bucket, sum, count] =
            ["bucket", "sum", "count"].map(|part| format!("{}_{part}", self.histogram));
        let mut queries = Vec::new();
        if scope.has(&bucket) {
            // VictoriaMetrics stores the buckets of an exponential histogram by `vmrange`.
            let rates = |selector: &str| self.rate(scope, &bucket, selector, &["le", "vmrange"]);
            let quantile =
                |rates| format!("histogram_quantile(0.95,sum by({by},le,vmrange)({rates}))");
            queries.extend(scope.attribute(self, rates).into_iter().map(quantile));
        }
        let may_lack_buckets = self.source.library.may_lack_buckets() || !scope.has(&bucket);
        let has_mean = may_lack_buckets && scope.has(&sum) && scope.has(&count);
        let is_native = scope.has(&self.histogram);
        if has_mean || is_native {
            // Older versions of Prometheus cannot relabel or join native histograms, so each pod's percentile comes first.
            let of_pods = |selector: &str| {
                let rate = |metric: &str| self.rate(scope, metric, selector, &[]);
                either([
                    is_native
                        .then(|| format!("histogram_quantile(0.95,{})>0", rate(&self.histogram))),
                    has_mean.then(|| format!("{P95_PER_MEAN}*{}/{}>0", rate(&sum), rate(&count))),
                ])
            };
            let mean = |of_pods| format!("avg by({by})({of_pods})");
            queries.extend(scope.attribute(self, of_pods).into_iter().map(mean));
        }
        let units = self.source.units_per_second();
        let in_seconds = |query| format!("{query}/{units}");
        queries.into_iter().map(in_seconds).collect()
    }

    /// The rate of a metric for each target, with the labels that name its workload and those in `keep`.
    fn rate(&self, scope: &Scope<'_>, metric: &str, selector: &str, keep: &[&str]) -> String {
        let named = self.namings().iter().flat_map(|naming| match *naming {
            Naming::Pod {
                namespace, name, ..
            }
            | Naming::Service {
                namespace, name, ..
            } => [namespace, name],
            Naming::Encoded { label, .. } => [label, label],
        });
        let labels = TARGET.split(',').chain(REPLICA_LABELS).chain(named);
        let mut labels: BTreeSet<&str> = labels.collect();
        labels.extend(keep.iter().copied());
        let series = if self.is_dotted() {
            format!("{{{}__name__=\"{metric}\"}}", scope.labels)
        } else {
            format!("{metric}{{{selector}}}")
        };
        // `irate` takes the last two scrapes, so a short spike of one pod is soon over. Few stores have it for native histograms.
        let is_instant = scope.pods.is_some() && metric != self.histogram;
        let function = if is_instant { "irate" } else { "rate" };
        let mut rate = if scope.counts_raw {
            increase(&series, scope.window)
        } else {
            format!("{function}({series}[{}s])", scope.window.0)
        };
        for dotted in DOTTED_LABELS.iter().filter(|_| self.is_dotted()) {
            let plain = dotted.replace('.', "_");
            if labels.contains(plain.as_str()) {
                rate = label_replace(&rate, &plain, "$1", dotted, "(.+)");
            }
        }
        format!("sum by({})({rate})", Vec::from_iter(labels).join(","))
    }
}

/// What counters have gained in a step. PromQL's `increase` extrapolates, and misses the first value of a new series.
pub(crate) fn increase(series: &str, step: Seconds) -> String {
    let (once, step) = (format!("max without({})", REPLICA_LABELS.join(",")), step.0);
    let now = format!("{once}(last_over_time({series}[{step}s]))");
    let before = format!(
        "{once}(last_over_time({series}[{}s] offset {step}s))",
        COUNTER_MEMORY.0
    );
    format!("({now}-{before}>=0 or {now})")
}

/// The series of the first expression, and those of the second that it lacks.
fn either(choices: [Option<String>; 2]) -> String {
    let choices: Vec<String> = choices.into_iter().flatten().collect();
    format!("({})", choices.join(" or "))
}
