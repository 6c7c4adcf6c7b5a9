//! Finds out which of the known metrics a store has.
//!
//! Guarantees: it needs only what the managed services of Google and Azure support. They list the values of no label but
//! `__name__`, and take no pattern for a metric's name.

use crate::answer::{label_sets, label_values};
use crate::ask::escaped;
use crate::attribution::TARGET_INFO;
use crate::checks::CHECK_METRICS;
use crate::error::Error;
use crate::family::Family;
use crate::io::IO_SOURCES;
use crate::prometheus::{Prometheus, range_path, seconds};
use crate::proxies::PROXIES;
use crate::query::{self, CPU, HELD, LIMITS, MEMORY, PERIODS, THROTTLED};
use crate::range::Range;
use crate::source::{CALL_SOURCES, PREFIXED, QUEUES};
use regraft_model::{Seconds, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A store has a metric if it had a sample within this time.
const LOOK_BACK: Seconds = Seconds(60 * 60);
/// Labels that tell clusters apart, by the habits of Prometheus, Mimir and OpenTelemetry.
pub(crate) const CLUSTER_LABELS: [&str; 4] =
    ["cluster", "cluster_name", "k8s_cluster", "k8s_cluster_name"];
/// Most clusters that an error names.
pub(crate) const MAX_NAMED: usize = 5;

/// The metrics of one cluster that queries can use.
pub(crate) async fn find(store: &Prometheus, range: Range) -> Result<Arc<BTreeSet<String>>, Error> {
    let mut names = match list(store, Some(&store.labels), range).await {
        Err(error) if is_unsupported(&error) => list(store, None, range).await?,
        names => names?,
    };
    let moment = Range {
        start: range.end,
        ..range
    };
    if let Some(metric) = [MEMORY, CPU].into_iter().find(|name| names.contains(*name)) {
        check_single_cluster(store, metric, moment).await?;
    }
    // A native histogram has no suffix. The quantiles of a summary have none either, also in a store without such histograms.
    let histograms = Family::all().map(|family| family.histogram);
    let native = Vec::from_iter(histograms.filter(|name| names.contains(name)));
    if !native.is_empty() {
        match store
            .get(range_path("histogram_count(vector(1))", moment))
            .await
        {
            Err(error) if is_unsupported(&error) => names.retain(|name| !native.contains(name)),
            answer => drop(answer?),
        }
    }
    Ok(Arc::new(names))
}

/// How many kinds of metrics a store has of workloads in the first of these namespaces.
pub(crate) async fn coverage(
    store: &Prometheus,
    namespaces: &BTreeSet<String>,
    range: Range,
) -> Result<usize, Error> {
    let groups = query::groups(namespaces);
    let namespaces = groups.first().map_or("", String::as_str);
    let matchers = format!("{}namespace=~\"{namespaces}\",", store.labels);
    Ok(query::given(&list(store, Some(&matchers), range).await?).len())
}

/// The known metrics that have series with these matchers, or else all metrics of the store.
async fn list(
    store: &Prometheus,
    matchers: Option<&str>,
    range: Range,
) -> Result<BTreeSet<String>, Error> {
    let selector = matchers.map(|matchers| format!("{{{matchers}__name__=~\"{}\"}}", pattern()));
    let selector = selector.map(|selector| format!("match[]={}&", escaped(&selector)));
    let path = format!(
        "/api/v1/label/__name__/values?{}start={}&end={}&partial_response=false&deny_partial_response=1",
        selector.unwrap_or_default(),
        seconds(Timestamp(range.start.0 - LOOK_BACK.as_millis())),
        seconds(range.end)
    );
    let names = label_values(&store.place, &store.get(path).await?)?;
    Ok(names.into_iter().collect())
}

/// Matches the name of each known metric.
fn pattern() -> String {
    let families = Vec::from_iter(Family::all());
    let of_requests = families.iter().flat_map(|family| {
        [
            family.requests.trim_end_matches("_count"),
            family.histogram.as_str(),
        ]
    });
    let suffixes = PREFIXED
        .iter()
        .map(|source| source.requests.trim_end_matches("_count"));
    let by_shape = format!(".*({})", Vec::from_iter(suffixes.chain(QUEUES)).join("|"));
    let mut stems = BTreeSet::from([CPU, MEMORY, HELD, PERIODS, THROTTLED, TARGET_INFO]);
    stems.extend(
        PROXIES
            .iter()
            .flat_map(|proxy| [proxy.heartbeat, proxy.requests]),
    );
    stems.extend(PROXIES.iter().filter_map(|proxy| proxy.no_route));
    stems.extend(CHECK_METRICS);
    stems.extend(LIMITS.map(|(name, _)| name));
    stems.extend(IO_SOURCES.iter().flat_map(|source| source.counters));
    stems.extend(CALL_SOURCES.iter().filter_map(|calls| calls.failures));
    stems.extend(of_requests.filter(|stem| !stem.is_empty()));
    format!(
        "({by_shape}|{})(_count|_sum|_bucket)?",
        Vec::from_iter(stems).join("|")
    )
}

/// Workloads of the same name in two clusters must not be added up.
async fn check_single_cluster(
    store: &Prometheus,
    metric: &str,
    moment: Range,
) -> Result<(), Error> {
    let (labels, by) = (&store.labels, CLUSTER_LABELS.join(","));
    let query = format!("count by({by})({metric}{{{labels}}})");
    let sets = label_sets(&store.place, &store.get(range_path(&query, moment)).await?)?;
    for label in CLUSTER_LABELS {
        let clusters = sets.iter().filter_map(|set| set.get(label));
        let clusters = BTreeSet::from_iter(clusters.map(String::as_str));
        if clusters.len() > 1 {
            return Err(Error::SeveralClusters {
                place: store.place.clone(),
                clusters: Vec::from_iter(clusters.into_iter().take(MAX_NAMED)).join(", "),
                label,
            });
        }
    }
    Ok(())
}

/// Whether the store refuses the form of a request.
fn is_unsupported(error: &Error) -> bool {
    matches!(
        error,
        Error::Refused {
            status: 400 | 422 | 501,
            ..
        }
    )
}
