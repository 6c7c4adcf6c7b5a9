//! What is asked, in PromQL. Every query sums on the server, so that its answer has one series for each controller.

use crate::attribution::{Attributed, Scope, TARGET_INFO};
use crate::source::{SOURCES, Source, Unit};
use regraft_model::Seconds;
use regraft_model::config::{Hurts, OwnQuery};
use regraft_model::measure::Metric;
use std::collections::{BTreeMap, BTreeSet};

/// Labels of our own, which no service has: a label that is replaced could make two series one, and that is an error.
const CONTROLLER: &str = "regraft_controller";
const OUTCOME: &str = "regraft_outcome";
/// Most bytes of the names in one query, which may stand in it twice: proxies refuse a request line above 8 KiB.
const MAX_NAMESPACES_BYTES: usize = 2 * 1024;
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
pub(crate) const LIMITS: [(&str, &str); 2] = [
    ("container_spec_memory_limit_bytes", ""),
    ("kube_pod_container_resource_limits", "resource=\"memory\","),
];

/// What the rows of an answer mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gives {
    /// Values of this metric.
    Metric(Metric),
    /// Requests a second, apart by their outcome: those of all rows together, and the errors among them.
    Requests,
}

/// One question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Query {
    pub(crate) gives: Gives,
    /// PromQL.
    pub(crate) text: String,
}

/// Whose metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Selection<'a> {
    /// More labels that must fit, as PromQL with a comma behind each.
    pub(crate) labels: &'a str,
    /// Names with `|` between them.
    pub(crate) namespaces: String,
    /// Time over which rates are taken.
    pub(crate) window: Seconds,
}

/// All metrics that are asked for, if the service has them.
pub(crate) fn names() -> BTreeSet<&'static str> {
    let of_requests = SOURCES
        .iter()
        .flat_map(|source| [source.requests, source.latency]);
    of_requests
        .chain([CPU, MEMORY, HELD, PERIODS, THROTTLED, TARGET_INFO])
        .chain(LIMITS.map(|(name, _)| name))
        .collect()
}

/// A selector of the series that every workload has.
pub(crate) fn containers(labels: &str) -> String {
    format!("{{{labels}__name__=~\"{CPU}|{MEMORY}\"}}")
}

/// A selector of all series that are asked for, in the first of these namespaces.
pub(crate) fn of_namespaces(labels: &str, namespaces: &BTreeSet<String>) -> String {
    let names: Vec<&str> = names().into_iter().collect();
    let (names, groups) = (names.join("|"), groups(namespaces));
    let namespaces = groups.first().map_or("", String::as_str);
    format!("{{{labels}__name__=~\"{names}\",namespace=~\"{namespaces}\"}}")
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
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let can_be = |name: &&String| {
        (1..=MAX_NAMESPACE_BYTES).contains(&name.len()) && name.bytes().all(is_letter)
    };
    let mut groups: Vec<String> = Vec::new();
    for name in namespaces.iter().filter(can_be) {
        match groups.last_mut() {
            Some(group) if group.len() + 1 + name.len() <= MAX_NAMESPACES_BYTES => {
                group.push('|');
                group.push_str(name);
            }
            _ => groups.push(name.clone()),
        }
    }
    groups
}

/// The questions for a service that has these metrics. Where several give the same, the first one knows best.
pub(crate) fn all(names: &BTreeSet<String>, selection: &Selection) -> Vec<Query> {
    let has = |name: &str| names.contains(name);
    let mut queries = Vec::new();
    let mut add = |gives, text| {
        let query = Query { gives, text };
        // Two sources may tell latency by the same metric.
        if !queries.contains(&query) {
            queries.push(query);
        }
    };
    let scope = Scope {
        labels: selection.labels,
        namespaces: &selection.namespaces,
        pods: None,
        has_target_info: has(TARGET_INFO),
    };
    for source in &SOURCES {
        let rates = |counter: &str| {
            if !has(counter) {
                return Vec::new();
            }
            scope.attribute(source, |selector| selection.rate(counter, selector))
        };
        for rate in rates(source.requests) {
            add(Gives::Requests, requests(source, &rate));
        }
        for rate in rates(source.latency) {
            add(Gives::Metric(Metric::Latency), latency(source, &rate));
        }
    }
    if has(CPU) {
        add(Gives::Metric(Metric::Cpu), selection.cpu());
    }
    if has(MEMORY) {
        add(Gives::Metric(Metric::Memory), selection.memory());
        add(Gives::Metric(Metric::Pods), selection.pods());
    }
    let mut limits = LIMITS.iter().filter(|(name, _)| has(name) && has(MEMORY));
    if let Some((limit, only)) = limits.next() {
        let held = if has(HELD) { HELD } else { MEMORY };
        let text = selection.memory_share(held, limit, only);
        add(Gives::Metric(Metric::MemoryShare), text);
    }
    if has(PERIODS) && has(THROTTLED) {
        add(Gives::Metric(Metric::Throttling), selection.throttling());
    }
    queries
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
    let nobody = Selection {
        labels: "",
        namespaces: String::new(),
        window: Seconds(1),
    };
    let queries = all(names, &nobody).into_iter();
    let given = queries.flat_map(|query| match query.gives {
        Gives::Metric(metric) => vec![metric],
        Gives::Requests => vec![Metric::Requests, Metric::Errors],
    });
    given.collect()
}

fn requests(source: &Source, rate: &Attributed) -> String {
    let (namespace, pod, rate) = (rate.namespace, rate.pod, &rate.series);
    let outcomes: Vec<&str> = source.outcomes.iter().map(|(label, _)| *label).collect();
    let outcomes = outcomes.join(",");
    // Two jobs may scrape the same port of a pod: what both tell counts once.
    let told = format!("sum by({namespace},{pod},instance,job,{outcomes})({rate})");
    let told = format!("max by({namespace},{pod},instance,{outcomes})({told})");
    let mut each = format!("sum by({namespace},{pod},{outcomes})({told})");
    for (label, pattern) in source.outcomes {
        // `known` for an answer, `known5` for one that is the server's fault, nothing where the outcome is not told.
        each = format!("label_replace({each},\"{OUTCOME}\",\"known$1\",\"{label}\",\"{pattern}\")");
    }
    let each = by_controller(&each, pod);
    format!("sum by({namespace},{CONTROLLER},{OUTCOME})({each})")
}

fn latency(source: &Source, rate: &Attributed) -> String {
    let (namespace, pod, rate) = (rate.namespace, rate.pod, &rate.series);
    let each = by_controller(&format!("sum by({namespace},{pod},le)({rate})"), pod);
    let quantile = format!("histogram_quantile(0.95,sum by({namespace},{CONTROLLER},le)({each}))");
    match source.unit {
        Unit::Seconds => quantile,
        Unit::Milliseconds => format!("{quantile}/1000"),
    }
}

impl Selection<'_> {
    fn cpu(&self) -> String {
        let rate = self.rate(CPU, &self.of_containers());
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

    /// Each container is killed at its own limit; one without any is left out.
    fn memory_share(&self, held: &str, limit: &str, only: &str) -> String {
        let containers = self.of_containers();
        let used = format!("max by(namespace,pod,container)({held}{{{containers}}})");
        let limit = format!("max by(namespace,pod,container)({limit}{{{only}{containers}}}>0)");
        let each = by_controller(&format!("max by(namespace,pod)({used}/{limit})"), "pod");
        format!("max by(namespace,{CONTROLLER})({each})")
    }

    fn pods(&self) -> String {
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
            let rate = self.rate(counter, &self.of_containers());
            let each = by_controller(&format!("sum by(namespace,pod)({rate})"), "pod");
            format!("sum by(namespace,{CONTROLLER})({each})")
        };
        format!("{}/{}", sum(THROTTLED), sum(PERIODS))
    }

    fn rate(&self, counter: &str, selector: &str) -> String {
        format!("rate({counter}{{{selector}}}[{}s])", self.window.0)
    }

    /// Without the rows of whole pods and of the containers that only hold a pod's network.
    fn of_containers(&self) -> String {
        let Self {
            labels, namespaces, ..
        } = self;
        format!("{labels}namespace=~\"{namespaces}\",container!=\"\",container!=\"POD\"")
    }
}

/// With the controller of each pod: the pod's name without its last part.
fn by_controller(each: &str, pod: &str) -> String {
    format!("label_replace({each},\"{CONTROLLER}\",\"$1\",\"{pod}\",\"(.+)-[^-]+\")")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn asked(names: &[&str]) -> Vec<Query> {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let selection = Selection {
            labels: &labels(&[("cluster".to_owned(), r#"ea"st"#.to_owned())].into()),
            namespaces: "pay|shop".to_owned(),
            window: Seconds(60),
        };
        all(&names, &selection)
    }

    #[test]
    fn queries_are_made_of_what_a_service_has() {
        assert_eq!(asked(&["up", THROTTLED]), []);
        let queries = asked(&["http_requests_total", MEMORY]);
        let gives: Vec<Gives> = queries.iter().map(|query| query.gives).collect();
        let expected = [Metric::Memory, Metric::Pods].map(Gives::Metric);
        assert_eq!(gives, [vec![Gives::Requests], expected.into()].concat());
        let of_limits = asked(&[MEMORY, "kube_pod_container_resource_limits"]);
        insta::assert_snapshot!(of_limits[2].text, @"
        max by(namespace,regraft_controller)(label_replace(max by(namespace,pod)(max by(namespace,pod,container)(container_memory_working_set_bytes{cluster=\"ea\\\"st\",namespace=~\"pay|shop\",container!=\"\",container!=\"POD\"})/max by(namespace,pod,container)(kube_pod_container_resource_limits{resource=\"memory\",cluster=\"ea\\\"st\",namespace=~\"pay|shop\",container!=\"\",container!=\"POD\"}>0)),\"regraft_controller\",\"$1\",\"pod\",\"(.+)-[^-]+\"))
        ");
        insta::assert_snapshot!(queries[0].text, @r#"sum by(namespace,regraft_controller,regraft_outcome)(label_replace(label_replace(label_replace(label_replace(sum by(namespace,pod,code,status,status_code)(max by(namespace,pod,instance,code,status,status_code)(sum by(namespace,pod,instance,job,code,status,status_code)(rate(http_requests_total{cluster="ea\"st",namespace=~"pay|shop"}[60s])))),"regraft_outcome","known$1","code","[1-4]..|(5).."),"regraft_outcome","known$1","status","[1-4]..|(5).."),"regraft_outcome","known$1","status_code","[1-4]..|(5).."),"regraft_controller","$1","pod","(.+)-[^-]+"))"#);
        insta::assert_snapshot!(queries[1].text, @r#"max by(namespace,regraft_controller)(label_replace(sum by(namespace,pod)(max by(namespace,pod,container)(container_memory_working_set_bytes{cluster="ea\"st",namespace=~"pay|shop",container!="",container!="POD"})),"regraft_controller","$1","pod","(.+)-[^-]+"))"#);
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
        assert_eq!(groups.len(), 3);
        assert!(
            groups
                .iter()
                .all(|group| group.len() <= MAX_NAMESPACES_BYTES)
        );
        assert_eq!(groups.join("|").split('|').count(), 100);
    }
}
