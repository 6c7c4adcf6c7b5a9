//! What is asked, in PromQL. Every query sums on the server, so that its answer has one series for each controller.

use crate::attribution::{
    CONTROLLER, NAMESPACE, POD, Scope, by_controller, label_replace, of_pod, of_service,
};
use crate::family::{Family, REPLICA_LABELS};
use crate::io::IO_SOURCES;
use crate::requesters::PATH;
use crate::source::{Protocol, Sees, Source};
use regraft_model::Seconds;
use regraft_model::config::{Hurts, OwnQuery};
use regraft_model::measure::Metric;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const OUTCOME: &str = "regraft_answer";
/// Most bytes of the names in one query, which may stand in it four times: proxies refuse a request line above 8 KiB.
const MAX_NAMESPACES_BYTES: usize = 1024;
/// Most metrics of one sort that are recognised by the end of their name. Each takes queries of its own.
pub(crate) const MAX_BY_SHAPE: usize = 32;
/// Longest name of a namespace.
const MAX_NAMESPACE_BYTES: usize = 63;

pub(crate) const CPU: &str = "container_cpu_usage_seconds_total";
pub(crate) const MEMORY: &str = "container_memory_working_set_bytes";
/// Memory that the kernel cannot take back, unlike the files that the working set counts as well: a database fills its limit with
/// those, and is never killed for them.
pub(crate) const HELD: &str = "container_memory_rss";
pub(crate) const PERIODS: &str = "container_cpu_cfs_periods_total";
pub(crate) const THROTTLED: &str = "container_cpu_cfs_throttled_periods_total";
/// Who tells the memory limits of containers, with more labels that must fit: the kubelet, or kube-state-metrics.
pub(crate) const LIMITS: [(&str, &str); 3] = [
    ("container_spec_memory_limit_bytes", ""),
    ("kube_pod_container_resource_limits", "resource=\"memory\","),
    // Native sidecars are init containers.
    (
        "kube_pod_init_container_resource_limits",
        "resource=\"memory\",",
    ),
];

/// What the rows of an answer mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gives {
    /// Values of this metric.
    Metric(Metric),
    /// Requests a second, apart by their outcome and their path: those of all rows together, the errors among them, and the part of
    /// each sender that a source with this view tells apart.
    Requests(Sees),
}

/// One question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Query {
    pub(crate) gives: Gives,
    pub(crate) protocol: Protocol,
    /// PromQL.
    pub(crate) text: String,
}

/// Labels as PromQL.
pub(crate) fn labels(labels: &BTreeMap<String, String>) -> String {
    let label = |(name, value): (&String, &String)| {
        let value = value.replace('\\', r"\\").replace('"', r#"\""#);
        format!("{name}=\"{}\",", value.replace('\n', r"\n"))
    };
    labels.iter().map(label).collect()
}

/// Namespaces as queries name them, in as few groups as fit. A name that no namespace can have has no metrics.
pub(crate) fn groups(namespaces: &BTreeSet<String>) -> Vec<String> {
    groups_within(namespaces, MAX_NAMESPACES_BYTES)
}

/// Whether a metric's name may stand in a query as it is.
pub(crate) fn is_plain_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

pub(crate) fn groups_within(namespaces: &BTreeSet<String>, max_bytes: usize) -> Vec<String> {
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let can_be = |name: &&String| {
        (1..=MAX_NAMESPACE_BYTES).contains(&name.len()) && name.bytes().all(is_letter)
    };
    let mut groups: Vec<String> = Vec::new();
    for name in namespaces.iter().filter(can_be) {
        match groups.last_mut() {
            Some(group) if group.len() + 1 + name.len() <= max_bytes => {
                group.push('|');
                group.push_str(name);
            }
            _ => groups.push(name.clone()),
        }
    }
    groups
}

/// The queries for the metrics that a store has. Where several give the same, the first one knows best.
pub(crate) fn all(scope: &Scope<'_>) -> Vec<Query> {
    let mut queries = Vec::new();
    let mut add = |gives, protocol, text| {
        let query = Query {
            gives,
            protocol,
            text,
        };
        // Two sources may share a histogram.
        if !queries.contains(&query) {
            queries.push(query);
        }
    };
    for family in Family::of_servers(scope.names) {
        let protocol = family.source.protocol;
        for rates in family.rates_by_path(scope) {
            add(
                Gives::Requests(family.source.sees),
                protocol,
                requests(family.source, rates),
            );
        }
        for text in family.latencies(scope, &format!("{NAMESPACE},{CONTROLLER}")) {
            add(Gives::Metric(Metric::Latency), protocol, text);
        }
    }
    let mut add = |metric, text| add(Gives::Metric(metric), Protocol::All, text);
    if scope.has(CPU) {
        add(Metric::Cpu, scope.cpu());
    }
    if scope.has(MEMORY) {
        add(Metric::Memory, scope.memory());
        add(Metric::Pods, scope.pod_count());
    }
    if let Some(shares) = scope.memory_shares() {
        let each = by_controller(&format!("max by(namespace,pod)({shares})"), "pod");
        add(
            Metric::MemoryShare,
            format!("max by(namespace,{CONTROLLER})({each})"),
        );
    }
    if scope.has(PERIODS) && scope.has(THROTTLED) {
        add(Metric::Throttling, scope.throttling());
    }
    for source in &IO_SOURCES {
        if let Some(text) = source.query(scope) {
            add(source.metric, text);
        }
    }
    queries
}

/// A person's query for requests, errors or latency, by controller; none for a custom metric. `all` are that person's queries.
pub(crate) fn replacement(query: &OwnQuery, all: &[OwnQuery]) -> Option<Query> {
    let metric = query.replaces()?;
    let by_controller = |query: &OwnQuery| {
        let together = if metric == Metric::Latency {
            "avg"
        } else {
            "sum"
        };
        // A comment at its end must not take the rest with it.
        let each = format!("{together} by(namespace,pod,service)({}\n)", query.query);
        let each = of_pod(&of_service(&each, "service"), "namespace", "pod");
        format!("{together} by({NAMESPACE},{CONTROLLER})({each})")
    };
    let mut text = by_controller(query);
    let mut others = all.iter().filter(|_| metric == Metric::Errors);
    if let Some(requests) = others.find(|other| other.replaces() == Some(Metric::Requests)) {
        // A counter of errors often has no series before the first error.
        text = format!("{text} or 0*{}", by_controller(requests));
    }
    Some(Query {
        gives: Gives::Metric(metric),
        protocol: Protocol::All,
        text,
    })
}

/// A query of a person's own, by controller: of all pods the one that is worst off.
pub(crate) fn own(query: &OwnQuery) -> String {
    let worst = match query.hurts {
        Hurts::High => "max",
        Hurts::Low => "min",
    };
    // A comment at its end must not take the rest with it.
    let each = by_controller(
        &format!("{worst} by(namespace,pod)({}\n)", query.query),
        "pod",
    );
    format!("{worst} by(namespace,{CONTROLLER})({each})")
}

/// The metrics that a service gives with these.
pub(crate) fn given(names: &BTreeSet<String>) -> BTreeSet<Metric> {
    // They are the same whoever is asked about.
    let nobody = Scope {
        names,
        labels: "",
        namespaces: "",
        pods: None,
        counts_raw: false,
        window: Seconds(1),
    };
    let queries = all(&nobody).into_iter();
    let given = queries.flat_map(|query| match query.gives {
        Gives::Metric(metric) => vec![metric],
        Gives::Requests(_) => vec![Metric::Requests, Metric::Errors],
    });
    given.collect()
}

fn requests(source: &Source, mut rates: String) -> String {
    for (label, statuses) in source.outcomes {
        // `known` for a response, more behind it for a failure of the server, and nothing for an unknown status.
        let pattern = format!("{}|({})", statuses.served, statuses.failed);
        rates = label_replace(&rates, OUTCOME, "known$1", label, &pattern);
    }
    without_duplicates(
        &format!("{NAMESPACE},{CONTROLLER},{OUTCOME},{PATH}"),
        &rates,
    )
}

/// Sums rates by some labels. Two jobs, or two replicas of Prometheus, may scrape the same target: it counts once.
pub(crate) fn without_duplicates(by: &str, rates: &str) -> String {
    let replicas = REPLICA_LABELS.join(",");
    let scraped = format!("sum by({by},{POD},instance,job,{replicas})({rates})");
    format!("sum by({by})(max by({by},{POD},instance)({scraped}))")
}

impl Scope<'_> {
    fn cpu(&self) -> String {
        let rate = self.rate(CPU);
        // Two jobs may scrape the same kubelet, and a container that restarted has two rows for a while.
        let each = by_controller(&format!("max by(namespace,pod,container)({rate})"), "pod");
        format!("sum by(namespace,{CONTROLLER})({each})")
    }

    fn memory(&self) -> String {
        let container = format!(
            "max by(namespace,pod,container)({MEMORY}{{{}}})",
            self.of_containers()
        );
        let each = by_controller(&format!("sum by(namespace,pod)({container})"), "pod");
        format!("max by(namespace,{CONTROLLER})({each})")
    }

    /// The share of its memory limit that each container holds. One without a limit is left out.
    pub(crate) fn memory_shares(&self) -> Option<String> {
        let containers = self.of_containers();
        let limits = LIMITS.iter().filter(|(name, _)| self.has(name));
        let limits = limits.map(|(name, only)| format!("{name}{{{only}{containers}}}>0"));
        let limits = Vec::from_iter(limits).join(" or ");
        let held = if self.has(HELD) { HELD } else { MEMORY };
        let each = "max by(namespace,pod,container)";
        (self.has(MEMORY) && !limits.is_empty())
            .then(|| format!("{each}({held}{{{containers}}})/{each}({limits})"))
    }

    fn pod_count(&self) -> String {
        let pod = format!(
            "max by(namespace,pod)({MEMORY}{{{}}})",
            self.of_containers()
        );
        format!(
            "count by(namespace,{CONTROLLER})({})",
            by_controller(&pod, "pod")
        )
    }

    fn throttling(&self) -> String {
        let sum = |counter| {
            let rate = self.rate(counter);
            let each = by_controller(&format!("sum by(namespace,pod)({rate})"), "pod");
            format!("sum by(namespace,{CONTROLLER})({each})")
        };
        format!("{}/{}", sum(THROTTLED), sum(PERIODS))
    }

    pub(crate) fn rate(&self, counter: &str) -> String {
        let containers = self.of_containers();
        format!("rate({counter}{{{containers}}}[{}s])", self.window.0)
    }

    /// Without the rows of whole pods and of the containers that only hold a pod's network.
    pub(crate) fn of_containers(&self) -> String {
        let Self {
            labels, namespaces, ..
        } = self;
        let pods = self
            .pods
            .map(|pods| format!("pod=~\"{pods}\","))
            .unwrap_or_default();
        format!("{labels}namespace=~\"{namespaces}\",{pods}container!=\"\",container!=\"POD\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(names: &[&str]) -> Vec<Query> {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        all(&Scope {
            names: &names,
            labels: &labels(&[("cluster".to_owned(), r#"ea"st"#.to_owned())].into()),
            namespaces: "pay|shop",
            pods: None,
            counts_raw: false,
            window: Seconds(60),
        })
    }

    #[test]
    fn queries_are_made_of_what_a_service_has() {
        assert_eq!(asked(&["up", THROTTLED]), []);
        let queries = asked(&["http_requests_total", MEMORY]);
        let gives: Vec<Gives> = queries.iter().map(|query| query.gives).collect();
        let expected = [Metric::Memory, Metric::Pods].map(Gives::Metric);
        assert!(matches!(gives[0], Gives::Requests(_)));
        assert_eq!(gives[1..], expected);
        let of_limits = asked(&[MEMORY, "kube_pod_container_resource_limits"]);
        insta::assert_snapshot!(of_limits[2].text, @"
        max by(namespace,regraft_controller)(label_replace(max by(namespace,pod)(max by(namespace,pod,container)(container_memory_working_set_bytes{cluster=\"ea\\\"st\",namespace=~\"pay|shop\",container!=\"\",container!=\"POD\"})/max by(namespace,pod,container)(kube_pod_container_resource_limits{resource=\"memory\",cluster=\"ea\\\"st\",namespace=~\"pay|shop\",container!=\"\",container!=\"POD\"}>0)),\"regraft_controller\",\"$1\",\"pod\",\"(.+)-[^-]+\"))
        ");
        insta::assert_snapshot!(queries[1].text, @r#"max by(namespace,regraft_controller)(label_replace(sum by(namespace,pod)(max by(namespace,pod,container)(container_memory_working_set_bytes{cluster="ea\"st",namespace=~"pay|shop",container!="",container!="POD"})),"regraft_controller","$1","pod","(.+)-[^-]+"))"#);
    }

    #[test]
    fn a_family_takes_few_queries_and_each_fits_into_a_request() {
        let namespaces = (0..200)
            .map(|number| format!("namespace-{number}"))
            .collect();
        let groups = groups(&namespaces);
        for family in Family::of_servers(&BTreeSet::new()) {
            let parts =
                ["_bucket", "_sum", "_count"].map(|part| format!("{}{part}", family.histogram));
            let mut names = BTreeSet::from(parts);
            names.extend([family.requests.clone(), "target_info".to_owned()]);
            let scope = Scope {
                names: &names,
                labels: "",
                namespaces: &groups[0],
                pods: None,
                counts_raw: false,
                window: Seconds(60),
            };
            let own = family.request_rates(&scope, &[]).len() + family.latencies(&scope, "").len();
            assert!((1..=12).contains(&own), "{}: {own}", family.requests);
            let lengths = all(&scope)
                .into_iter()
                .map(|query| crate::ask::escaped(&query.text).len());
            let longest = lengths.max().unwrap();
            assert!(longest < 7800, "{}: {longest}", family.requests);
        }
    }

    #[test]
    fn a_persons_own_query_tells_of_the_pod_that_is_worst_off() {
        let query = OwnQuery {
            name: "free".to_owned(),
            query: "pool_free # of 100".to_owned(),
            hurts: Hurts::Low,
        };
        insta::assert_snapshot!(own(&query), @"
        min by(namespace,regraft_controller)(label_replace(min by(namespace,pod)(pool_free # of 100
        ),\"regraft_controller\",\"$1\",\"pod\",\"(.+)-[^-]+\"))
        ");
    }

    #[test]
    fn namespaces_are_asked_for_in_groups_that_fit_into_a_request() {
        let mut names: BTreeSet<String> = (0..100).map(|number| format!("{number:0>40}")).collect();
        names.extend(["a\"}".to_owned(), "x".repeat(64), String::new()]);
        let groups = groups(&names);
        assert_eq!(groups.len(), 4);
        assert!(
            groups
                .iter()
                .all(|group| group.len() <= MAX_NAMESPACES_BYTES)
        );
        assert_eq!(groups.join("|").split('|').count(), 100);
    }
}
