//! Finds the pod or the Service that a series is about, in PromQL.
//!
//! A scrape labels each series with the pod that exposed it. For an OpenTelemetry Collector, that is the wrong pod. The collector
//! names the right one in `target_info`, which has the same `job` and `instance` as the series.
//!
//! Guarantees: a relayed series never counts for the collector. It counts for nobody unless `target_info` names exactly one pod,
//! or its service has the name of the workload that exposes it, as with a collector in a sidecar.

use crate::ask::escaped;
use crate::family::Family;
use crate::source::{NAMESPACES, Naming};
use regraft_model::Seconds;
use regraft_model::measure::SERVICE_PREFIX;
use std::collections::BTreeSet;

/// Labels of our own, which no store has: replacing a label could make two series one, and that is an error.
pub(crate) const NAMESPACE: &str = "regraft_namespace";
pub(crate) const CONTROLLER: &str = "regraft_controller";
pub(crate) const POD: &str = "regraft_pod";

/// The metric that holds the resource attributes of OpenTelemetry.
pub(crate) const TARGET_INFO: &str = "target_info";
/// The labels that a series shares with its `target_info`. A scrape without `honor_labels` adds the prefix `exported_`.
pub(crate) const TARGET: &str = "namespace,pod,job,instance,exported_job,exported_instance";
/// The labels that `target_info` has for the pod that served.
const INFO_NAMESPACE: &str = "k8s_namespace_name";
const INFO_POD: &str = "k8s_pod_name";
/// Finds the service in a relayed `job`, which is `service.namespace/service.name`.
const SERVICE_OF_JOB: &str = "(?:.*/)?(.+)";
/// Finds the workload in a pod's name. The hash of a ReplicaSet has no vowels.
const WORKLOAD_OF_POD: &str = "(.+?)(?:-[bcdfghjklmnpqrstvwxz2-9]{5,10})?-[a-z0-9]+";

/// Most bytes, once escaped, of the namings in one query. With all that a query adds, its request line stays below the 8 KiB that
/// proxies allow.
const MAX_NAMINGS_BYTES: usize = 4650;

/// The pods that a query is about.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    /// The metrics that the store has.
    pub(crate) names: &'a BTreeSet<String>,
    /// More labels that must fit, as PromQL with a comma behind each.
    pub(crate) labels: &'a str,
    /// Their namespaces, with `|` between them. Some queries cannot select by it, and return others too.
    pub(crate) namespaces: &'a str,
    /// A pattern of their names, for a query about single pods; none for whole controllers.
    pub(crate) pods: Option<&'a str>,
    /// The time over which rates are taken.
    pub(crate) window: Seconds,
    /// Whether the increases of counters take the place of their rates.
    pub(crate) counts_raw: bool,
}

impl Scope<'_> {
    pub(crate) fn has(&self, metric: &str) -> bool {
        self.names.contains(metric)
    }

    /// Expressions for the series that name their workload themselves, then one for those that a collector relays. Their series
    /// have [`NAMESPACE`], [`CONTROLLER`] and, if known, [`POD`]. `values` makes PromQL of a selector's matchers.
    pub(crate) fn attribute(
        &self,
        family: &Family,
        values: impl Fn(&str) -> String,
    ) -> Vec<String> {
        let (labels, only) = (self.labels, family.source.only);
        let values = |matchers: &str| values(&format!("{labels}{only}{matchers}"));
        let can_join = self.has(TARGET_INFO) && !family.is_dotted();
        let relayed = family.source.relayed.filter(|_| can_join);
        let named = family.namings().iter().filter_map(|naming| match *naming {
            Naming::Pod {
                only,
                namespace,
                name,
            } => {
                let (namespaces, pods) = (self.namespaces, self.pods.unwrap_or(".+"));
                let mut own = values(&format!(
                    "{only}{namespace}=~\"{namespaces}\",{name}=~\"{pods}\""
                ));
                if relayed.is_some() && name != INFO_POD {
                    let targets = if name == "pod" {
                        self.relayed_targets()
                    } else {
                        // Only `target_info` shows that a pod under other labels is a collector.
                        format!("{TARGET_INFO}{{{labels}{INFO_POD}!=\"\"}}")
                    };
                    own = format!("{own} unless on({TARGET})({targets})");
                }
                Some(of_pod(&own, namespace, name))
            }
            _ if self.pods.is_some() => None,
            Naming::Service {
                only,
                namespace,
                name,
            } => {
                let own = values(&format!(
                    "{only}{namespace}=~\"{}\",{name}!=\"\"",
                    self.namespaces
                ));
                let own = label_replace(&own, NAMESPACE, "$1", namespace, "(.+)");
                Some(of_service(&own, name))
            }
            Naming::Encoded {
                only,
                label,
                pattern,
            } => {
                let own = values(&format!(
                    "{only}{label}=~\"{}\"",
                    pattern.replace(NAMESPACES, ".+")
                ));
                Some(self.decode(&own, label, pattern))
            }
        });
        let named = packed(named);
        let joined = relayed.map(|relayed| {
            let (rates, owners) = (values(relayed), self.owners());
            let joined =
                format!("{rates}*on({TARGET})group_left({INFO_NAMESPACE},{INFO_POD})({owners})");
            of_pod(&joined, INFO_NAMESPACE, INFO_POD)
        });
        named.into_iter().chain(joined).collect()
    }

    /// Reads the namespace and the Service from one label.
    fn decode(&self, series: &str, label: &str, pattern: &str) -> String {
        // In reverse order, `shop-eu` gets its chance before `shop`.
        let namespaces = Vec::from_iter(self.namespaces.rsplit('|')).join("|");
        let pattern = pattern.replace(NAMESPACES, &namespaces);
        let series = label_replace(series, NAMESPACE, "$1", label, &pattern);
        label_replace(
            &series,
            CONTROLLER,
            &format!("{SERVICE_PREFIX}$2"),
            label,
            &pattern,
        )
    }

    /// A matcher of the pods' names. It leaves the namespaces out, because a request has no room to repeat them.
    fn pods_named(&self, label: &str) -> String {
        format!("{label}=~\"{}\"", self.pods.unwrap_or(".+"))
    }

    /// The targets that a pod relays. With `honor_labels`, they name another pod, or their `job` and `instance` differ from
    /// those of every scrape.
    fn relayed_targets(&self) -> String {
        let labels = self.labels;
        let scrapes = format!("up{{{labels}pod!=\"\"}}");
        let named = format!("{TARGET_INFO}{{{labels}{INFO_POD}!=\"\",pod!=\"\"}}");
        let exposing = label_replace(
            &format!("max by({TARGET})({named})"),
            INFO_POD,
            "$1",
            "pod",
            "(.+)",
        );
        format!(
            "{TARGET_INFO}{{{labels}exported_job!=\"\"}} or ({named} unless on({TARGET},{INFO_POD}){exposing}) \
             or ({TARGET_INFO}{{{labels}pod!=\"\"}} \
             and on(namespace,pod){scrapes} unless on(job,instance){scrapes})"
        )
    }

    /// The pod of each target. Two pods for one target would make the whole query fail, so such a target has none.
    fn owners(&self) -> String {
        let labels = self.labels;
        let pods = |selector: &str| {
            format!(
                "max by({TARGET},{INFO_NAMESPACE},{INFO_POD})({TARGET_INFO}{{{labels}{INFO_POD}!=\"\",{selector}}})"
            )
        };
        let (wanted, all) = (pods(&self.pods_named(INFO_POD)), pods(""));
        let sidecars = self.sidecars();
        format!(
            "({wanted} and on({TARGET})(count by({TARGET})({all})==1)) or ({sidecars} unless on({TARGET})({all}))"
        )
    }

    /// The relayed targets whose service has the name of the workload that exposes them, each with that pod.
    fn sidecars(&self) -> String {
        let (labels, selector) = (self.labels, self.pods_named("pod"));
        let targets = format!("{TARGET_INFO}{{{labels}{selector}}}");
        let relayed = format!("{targets} and on({TARGET})({})", self.relayed_targets());
        let honored = label_replace(&relayed, "workload", "$1", "job", SERVICE_OF_JOB);
        let by_service = label_replace(&honored, "workload", "$1", "exported_job", SERVICE_OF_JOB);
        let by_pod = label_replace(&targets, "workload", "$1", "pod", WORKLOAD_OF_POD);
        let own = format!("max by({TARGET})({by_service} and on(namespace,pod,workload){by_pod})");
        let own = label_replace(&own, INFO_NAMESPACE, "$1", "namespace", "(.+)");
        label_replace(&own, INFO_POD, "$1", "pod", "(.+)")
    }
}

/// Joins alternatives into as few expressions as fit into a request.
fn packed(alternatives: impl Iterator<Item = String>) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for next in alternatives {
        match all.last_mut() {
            Some(last) if escaped(last).len() + escaped(&next).len() <= MAX_NAMINGS_BYTES => {
                last.push_str(" or ");
                last.push_str(&next);
            }
            _ => all.push(next),
        }
    }
    all
}

/// Labels series with the pod that two of their labels name, and with its controller.
pub(crate) fn of_pod(series: &str, namespace: &str, pod: &str) -> String {
    let series = label_replace(series, NAMESPACE, "$1", namespace, "(.+)");
    by_controller(&label_replace(&series, POD, "$1", pod, "(.+)"), pod)
}

/// Labels series with the Service that one of their labels names.
pub(crate) fn of_service(series: &str, service: &str) -> String {
    label_replace(
        series,
        CONTROLLER,
        &format!("{SERVICE_PREFIX}$1"),
        service,
        "(.+)",
    )
}

/// Labels series with the controller of their pod: the pod's name without its last part.
pub(crate) fn by_controller(series: &str, pod: &str) -> String {
    label_replace(series, CONTROLLER, "$1", pod, "(.+)-[^-]+")
}

/// Sets the label `to`, where the label `from` matches the pattern. `value` may name the pattern's groups.
pub(crate) fn label_replace(
    series: &str,
    to: &str,
    value: &str,
    from: &str,
    pattern: &str,
) -> String {
    format!(r#"label_replace({series},"{to}","{value}","{from}","{pattern}")"#)
}
