//! Reads the results of synthetic checks: `probe_success` of the blackbox exporter, and the counters of Gatus.
//!
//! Expected flow: [`CheckReader::read`] once an interval. The first reading goes back by [`HISTORY`], and each later one to the
//! last that succeeded. It reads raw samples, because a query with steps would repeat one run as if it were several.
//! Guarantees: the name of a check has no user, password or query.

use crate::answer;
use crate::ask::escaped;
use crate::error::{Error, told};
use crate::prometheus::{Prometheus, seconds};
use crate::status::DENIED;
use http::Uri;
use regraft_model::checks::{Check, CheckProgram, CheckRun, CheckRuns, CheckTarget};
use regraft_model::hash::hash_of;
use regraft_model::{Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

const PROBE_SUCCESS: &str = "probe_success";
/// Gatus also has a gauge, but only in newer versions, and a gauge does not show how often a check has run.
const GATUS_RESULTS: &str = "gatus_results_total";
const PROBE_STATUS: &str = "probe_http_status_code";
pub(crate) const CHECK_METRICS: [&str; 3] = [PROBE_SUCCESS, GATUS_RESULTS, PROBE_STATUS];

/// The label with which users tie a check to `NAMESPACE/NAME`. Any other value ties it to nothing.
const WORKLOAD_LABEL: &str = "regraft_workload";
/// These labels change when a prober restarts, or differ between the replicas that run one check.
const REPLICA_LABELS: [&str; 6] = [
    "pod",
    "node",
    "container",
    "prometheus_replica",
    "replica",
    "__replica__",
];
/// The blackbox exporter's port. An `instance` with it names the prober.
const EXPORTER_PORT: &str = ":9115";

/// A commit is a suspect for an hour, and its checks must have passed before that.
const HISTORY: Seconds = Seconds(2 * 3600);
/// Readings overlap by this: samples may arrive late, and a counter needs the scrape before.
const OVERLAP: Seconds = Seconds(5 * 60);
/// The most time that one query adds, so that its answer fits with [`MAX_SERIES`] scraped every 15 seconds.
const PART: Seconds = Seconds(20 * 60);
/// Most series of one metric.
const MAX_SERIES: usize = 10_000;

type Labels = BTreeMap<String, String>;
/// Samples, oldest first.
type Samples = Vec<(Timestamp, f64)>;
/// The scrapes in which each check got 401, 403 or 429.
type Denials = BTreeMap<Check, BTreeSet<Timestamp>>;

/// Reads the checks of one cluster.
#[derive(Debug, Default)]
pub struct CheckReader {
    /// The end of the last reading of each metric.
    read_until: BTreeMap<&'static str, Timestamp>,
}

impl CheckReader {
    /// The runs since the last reading, by the metrics that [`Prometheus::read`] found last. A check may be listed more than once,
    /// the older runs first.
    ///
    /// # Errors
    /// See [`Error`]. The next reading then begins where this one did.
    pub async fn read(
        &mut self,
        service: &Prometheus,
        now: Timestamp,
    ) -> Result<Vec<CheckRuns>, Error> {
        let names = service.known_names();
        let mut read_until = BTreeMap::new();
        let mut all = Vec::new();
        for metric in [PROBE_SUCCESS, GATUS_RESULTS] {
            if !names.contains(metric) {
                continue;
            }
            let oldest = Timestamp(now.0 - HISTORY.as_millis());
            let mut from = self
                .read_until
                .get(metric)
                .map_or(oldest, |until| oldest.max(*until));
            loop {
                let until = now.min(from.plus(PART));
                let series = raw_samples(service, metric, from, until).await?;
                let mut results = series.iter().flat_map(|(_, samples)| samples);
                let has_failures = results.any(|(_, value)| *value == 0.0);
                all.extend(match metric {
                    GATUS_RESULTS => gatus_runs(series),
                    _ if has_failures && names.contains(PROBE_STATUS) => {
                        let statuses = raw_samples(service, PROBE_STATUS, from, until).await?;
                        probe_runs(series, &denials(statuses))
                    }
                    _ => probe_runs(series, &Denials::new()),
                });
                if until == now {
                    break;
                }
                from = until;
            }
            read_until.insert(metric, now);
        }
        self.read_until = read_until;
        Ok(all)
    }
}

async fn raw_samples(
    service: &Prometheus,
    metric: &str,
    from: Timestamp,
    until: Timestamp,
) -> Result<Vec<(Labels, Samples)>, Error> {
    let window_s = until.millis_since(from).unsigned_abs() / 1000 + OVERLAP.0;
    let query = format!("{metric}{{{}}}[{window_s}s]", service.labels);
    let path = format!(
        "/api/v1/query?query={}&time={}&partial_response=false&deny_partial_response=1&latency_offset=1ms",
        escaped(&query),
        seconds(until)
    );
    let series = answer::labelled(&service.place, &service.get(path).await?)?;
    if series.len() > MAX_SERIES {
        return Err(Error::TooLarge {
            place: service.place.clone(),
        });
    }
    Ok(series)
}

fn denials(statuses: Vec<(Labels, Samples)>) -> Denials {
    let denied = Vec::from_iter(DENIED.split('|').flat_map(str::parse::<f64>));
    let mut denials = Denials::new();
    for (labels, samples) in statuses {
        let samples = samples.into_iter();
        let times = samples.filter_map(|(at, status)| denied.contains(&status).then_some(at));
        denials.entry(probe(labels)).or_default().extend(times);
    }
    denials
}

/// The exporter runs a check at each scrape.
fn probe_runs(series: Vec<(Labels, Samples)>, denials: &Denials) -> Vec<CheckRuns> {
    let mut checks: BTreeMap<Check, Vec<CheckRun>> = BTreeMap::new();
    for (labels, samples) in series {
        let check = probe(labels);
        let denied_at = denials.get(&check);
        let runs = samples.into_iter().map(|(at, value)| CheckRun {
            at,
            has_passed: value > 0.0,
            is_denied: value == 0.0 && denied_at.is_some_and(|times| times.contains(&at)),
            count: 1,
        });
        checks.entry(check).or_default().extend(runs);
    }
    checks.into_iter().map(in_order).collect()
}

/// Gatus runs a check at its own pace, and has one counter for each result. A counter appears with its first run.
fn gatus_runs(series: Vec<(Labels, Samples)>) -> Vec<CheckRuns> {
    let mut counters: BTreeMap<Check, Vec<(bool, Samples)>> = BTreeMap::new();
    for (labels, samples) in series {
        let has_passed = label(&labels, "success") == "true";
        counters
            .entry(gatus_endpoint(&labels))
            .or_default()
            .push((has_passed, samples));
    }
    let runs_of = |(check, counters): (Check, Vec<(bool, Samples)>)| {
        // A counter that begins before the second scrape may only have been cut off by the query.
        let second_scrapes = counters
            .iter()
            .filter_map(|(_, samples)| Some(samples.get(1)?.0));
        let second_scrape = second_scrapes.min();
        let mut runs = Vec::new();
        for (has_passed, samples) in counters {
            let run = |at: Timestamp, count: u32| CheckRun {
                at,
                has_passed,
                is_denied: false,
                count,
            };
            let first = samples.first().map(|(at, _)| *at);
            let first = first.filter(|at| second_scrape.is_some_and(|second| second <= *at));
            runs.extend(first.map(|at| run(at, 1)));
            for pair in samples.windows(2) {
                let growth = pair[1].1 - pair[0].1;
                if growth >= 1.0 {
                    runs.push(run(pair[1].0, growth as u32));
                }
            }
        }
        in_order((check, runs))
    };
    counters.into_iter().map(runs_of).collect()
}

/// Joins the runs of one scrape. If they have both results, their order is unknown, so they prove no failure.
fn in_order((check, mut runs): (Check, Vec<CheckRun>)) -> CheckRuns {
    runs.sort_by_key(|run| run.at);
    runs.dedup_by(|next, kept| {
        let is_same_scrape = next.at == kept.at;
        if is_same_scrape {
            kept.has_passed |= next.has_passed;
            kept.count = kept.count.saturating_add(next.count);
        }
        is_same_scrape
    });
    CheckRuns { check, runs }
}

fn probe(mut labels: Labels) -> Check {
    labels.retain(|name, _| name != "__name__" && !REPLICA_LABELS.contains(&name.as_str()));
    if label(&labels, "instance").ends_with(EXPORTER_PORT) {
        labels.remove("instance");
    }
    let job = label(&labels, "job");
    let address = first_label(&labels, &["instance", "target"]);
    let namespace = first_label(&labels, &["namespace", "kubernetes_namespace"]);
    let (name, mut targets) =
        parse_address(address, namespace).unwrap_or_else(|| (job.to_owned(), Vec::new()));
    // A ServiceMonitor adds `endpoint`, and the namespace and the Service of the exporter itself.
    if !labels.contains_key("endpoint") && !namespace.is_empty() {
        let qualified = |names: &[&str]| {
            let name = Some(first_label(&labels, names)).filter(|name| !name.is_empty())?;
            Some(format!("{namespace}/{name}"))
        };
        targets.extend(qualified(&["service", "kubernetes_name"]).map(CheckTarget::Service));
        targets.extend(qualified(&["ingress", "kubernetes_name"]).map(CheckTarget::Ingress));
    }
    Check {
        program: CheckProgram::Blackbox,
        // The Prometheus operator makes a job for each Probe, and no label names the exporter that they share.
        prober: if job.starts_with("probe/") {
            "probe"
        } else {
            job
        }
        .to_owned(),
        name: told(&name),
        // Labels may hold secrets, so a check keeps only their hash.
        variant: hash_of(&labels),
        targets: specified(&labels).unwrap_or(targets),
    }
}

/// The metrics of Gatus have no address, so only the group and the name can point to a workload.
fn gatus_endpoint(labels: &Labels) -> Check {
    let (group, name) = (label(labels, "group"), label(labels, "name"));
    let as_object_name = |text: &str| text.trim().to_lowercase().replace(' ', "-");
    let mut targets = vec![
        CheckTarget::Service(format!(
            "{}/{}",
            as_object_name(group),
            as_object_name(name)
        )),
        CheckTarget::Name(as_object_name(name)),
    ];
    if name.contains('.') {
        targets.extend(
            parse_address(name, "")
                .into_iter()
                .flat_map(|(_, targets)| targets),
        );
    }
    Check {
        program: CheckProgram::Gatus,
        prober: label(labels, "job").to_owned(),
        name: told(format!("{group}/{name}").trim_start_matches('/')),
        variant: hash_of(label(labels, "key")),
        targets: specified(labels).unwrap_or(targets),
    }
}

fn specified(labels: &Labels) -> Option<Vec<CheckTarget>> {
    let value = labels.get(WORKLOAD_LABEL)?;
    let workload = value
        .contains('/')
        .then(|| CheckTarget::Specified(value.clone()));
    Some(workload.into_iter().collect())
}

/// An address for people, and what it may lead to. A bare host is a Service in `namespace`.
fn parse_address(address: &str, namespace: &str) -> Option<(String, Vec<CheckTarget>)> {
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let uri: Uri = format!("http://{rest}").parse().ok()?;
    let host = uri.host()?.trim_end_matches('.').to_ascii_lowercase();
    let mut name = match scheme {
        "" => host.clone(),
        scheme => format!("{scheme}://{host}"),
    };
    name.extend(uri.port_u16().map(|port| format!(":{port}")));
    name.push_str(uri.path().trim_end_matches('/'));
    let parts = Vec::from_iter(host.split('.'));
    let service = match parts[..] {
        [service] => Some(format!("{namespace}/{service}")),
        [service, namespace]
        | [service, namespace, "svc", ..]
        | [_, service, namespace, "svc", ..] => Some(format!("{namespace}/{service}")),
        _ => None,
    };
    let mut targets = vec![CheckTarget::Url {
        host,
        path: uri.path().to_owned(),
    }];
    targets.extend(service.map(CheckTarget::Service));
    Some((name, targets))
}

fn label<'a>(labels: &'a Labels, name: &str) -> &'a str {
    labels.get(name).map_or("", String::as_str)
}

fn first_label<'a>(labels: &'a Labels, names: &[&str]) -> &'a str {
    let value = names.iter().find_map(|name| labels.get(*name));
    value.map_or("", String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `a=1 b=2`.
    fn labels(text: &str) -> Labels {
        let pairs = text.split(' ').map(|pair| pair.split_once('=').unwrap());
        pairs
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn described(check: &Check) -> String {
        let targets = check.targets.iter().map(|target| match target {
            CheckTarget::Specified(name) => format!("specified {name}"),
            CheckTarget::Url { host, path } => format!("url {host}{path}"),
            CheckTarget::Service(name) => format!("service {name}"),
            CheckTarget::Ingress(name) => format!("ingress {name}"),
            CheckTarget::Name(name) => format!("name {name}"),
        });
        format!("{}: {}", check.name, Vec::from_iter(targets).join(", "))
    }

    #[test]
    fn the_labels_of_each_usual_setup_say_what_a_probe_calls() {
        for (text, expected) in [
            // A Probe with static targets.
            (
                "job=probe/shop/web namespace=shop instance=http://web.shop.svc.cluster.local:8080/health",
                "http://web.shop.svc.cluster.local:8080/health: url web.shop.svc.cluster.local/health, service shop/web",
            ),
            (
                "namespace=shop instance=web:80",
                "web:80: url web/, service shop/web",
            ),
            // A Probe of Ingresses.
            (
                "namespace=shop ingress=site instance=https://www.shop.test/cart",
                "https://www.shop.test/cart: url www.shop.test/cart, ingress shop/site",
            ),
            // The exporter's chart.
            (
                "namespace=monitoring service=blackbox endpoint=http target=shop instance=https://www.shop.test",
                "https://www.shop.test: url www.shop.test/",
            ),
            // The discovery of Services.
            (
                "namespace=shop service=web instance=10.0.0.7:80",
                "10.0.0.7:80: url 10.0.0.7/, service shop/web",
            ),
            (
                "instance=blackbox:9115 target=db-0.db.shop.svc:5432",
                "db-0.db.shop.svc:5432: url db-0.db.shop.svc/, service shop/db",
            ),
            (
                "regraft_workload=shop/web instance=https://me:hunter2@www.shop.test/a?key=hunter2",
                "https://www.shop.test/a: specified shop/web",
            ),
            ("regraft_workload=none instance=web.shop", "web.shop: "),
            ("job=odd instance=<>", "odd: "),
        ] {
            assert_eq!(described(&probe(labels(text))), expected);
        }
    }

    #[test]
    fn a_probe_outlives_the_pod_of_its_exporter_and_differs_by_its_module() {
        let with = |more: &str| probe(labels(&format!("instance=web.shop {more}")));
        assert_eq!(with("pod=a"), with("pod=b"));
        assert_ne!(with("module=ipv4"), with("module=ipv6"));
    }

    #[test]
    fn a_gatus_check_is_known_by_its_group_and_name_and_not_by_the_pod_of_gatus() {
        for (text, expected) in [
            (
                "namespace=monitoring service=gatus group=Shop name=Web",
                "Shop/Web: service shop/web, name web",
            ),
            (
                "name=storefront regraft_workload=shop/web",
                "storefront: specified shop/web",
            ),
        ] {
            assert_eq!(described(&gatus_endpoint(&labels(text))), expected);
        }
    }

    #[test]
    fn each_rise_of_a_gatus_counter_is_one_run() {
        let counter = |success: &str, first_scrape: i64, values: &[f64]| {
            let samples = (first_scrape..).map(Timestamp).zip(values.iter().copied());
            (
                labels(&format!("key=_web name=web success={success}")),
                Vec::from_iter(samples),
            )
        };
        let results = |series: Vec<(Labels, Samples)>| {
            let runs = gatus_runs(series).remove(0).runs;
            Vec::from_iter(runs.into_iter().map(|run| (run.at.0, run.has_passed)))
        };
        let passes = || counter("true", 0, &[7.0, 8.0, 8.0, 8.0, 8.0, 8.0]);
        // The first failure makes its counter.
        assert_eq!(
            results(vec![passes(), counter("false", 3, &[1.0, 1.0, 2.0])]),
            [(1, true), (3, false), (5, false)]
        );
        // Failures of last week are no runs of today.
        assert_eq!(
            results(vec![passes(), counter("false", 0, &[4.0; 6])]),
            [(1, true)]
        );
    }
}
