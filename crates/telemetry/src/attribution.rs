//! Finds the pod that served the requests of a series, in PromQL.
//!
//! A scrape labels each series with the pod that exposed it. For an OpenTelemetry Collector, that is the wrong pod. The collector
//! names the right one in `target_info`, which has the same `job` and `instance` as the series.
//!
//! Guarantees: a relayed series never counts for the collector. It counts for nobody unless `target_info` names exactly one pod,
//! or its service has the name of the workload that exposes it, as with a collector in a sidecar.

use crate::source::Source;

/// The metric that holds the resource attributes of OpenTelemetry.
pub(crate) const TARGET_INFO: &str = "target_info";
/// The labels that a series shares with its `target_info`. A scrape without `honor_labels` adds the prefix `exported_`.
const TARGET: &str = "namespace,pod,job,instance,exported_job,exported_instance";
/// The labels that `target_info` has for the pod that served.
const NAMESPACE: &str = "k8s_namespace_name";
const POD: &str = "k8s_pod_name";
/// Finds the service in a relayed `job`, which is `service.namespace/service.name`.
const SERVICE_OF_JOB: &str = "(?:.*/)?(.+)";
/// Finds the workload in a pod's name. The hash of a ReplicaSet has no vowels.
const WORKLOAD_OF_POD: &str = "(.+?)(?:-[bcdfghjklmnpqrstvwxz2-9]{5,10})?-[a-z0-9]+";

/// The pods that a query is about.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Scope<'a> {
    /// More labels that must fit, as PromQL with a comma behind each.
    pub(crate) labels: &'a str,
    /// A pattern of their namespaces.
    pub(crate) namespaces: &'a str,
    /// A pattern of their names; none for all.
    pub(crate) pods: Option<&'a str>,
    /// Whether the service has [`TARGET_INFO`].
    pub(crate) has_target_info: bool,
}

/// An expression whose series name the pod that served.
#[derive(Clone, Debug)]
pub(crate) struct Attributed {
    /// PromQL.
    pub(crate) series: String,
    /// The label with the pod's namespace.
    pub(crate) namespace: &'static str,
    /// The label with its name.
    pub(crate) pod: &'static str,
}

impl Scope<'_> {
    /// The series that pods expose themselves, then those that a collector relays. `rate` makes PromQL of a selector's labels.
    pub(crate) fn attribute(
        &self,
        source: &Source,
        rate: impl Fn(&str) -> String,
    ) -> Vec<Attributed> {
        let Self { labels, .. } = self;
        let Source {
            only,
            namespace,
            pod,
            ..
        } = *source;
        let mut own = Attributed {
            series: rate(&format!("{labels}{only}{}", self.selector(namespace, pod))),
            namespace,
            pod,
        };
        let Some(relayed) = source.relayed.filter(|_| self.has_target_info) else {
            return vec![own];
        };
        own.series = format!(
            "{} unless on({TARGET})({})",
            own.series,
            self.relayed_targets()
        );
        let (rates, owners) = (rate(&format!("{labels}{relayed}")), self.owners());
        let joined = Attributed {
            series: format!("{rates}*on({TARGET})group_left({NAMESPACE},{POD})({owners})"),
            namespace: NAMESPACE,
            pod: POD,
        };
        vec![own, joined]
    }

    fn selector(&self, namespace: &str, pod: &str) -> String {
        let pods = self.pods.map(|pods| format!(",{pod}=~\"{pods}\""));
        format!(
            "{namespace}=~\"{}\"{}",
            self.namespaces,
            pods.unwrap_or_default()
        )
    }

    /// The targets that a pod relays. With `honor_labels`, they name another pod, or their `job` and `instance` differ from
    /// those of every scrape.
    fn relayed_targets(&self) -> String {
        let labels = self.labels;
        let scrapes = format!("up{{{labels}pod!=\"\"}}");
        let named = format!("{TARGET_INFO}{{{labels}{POD}!=\"\",pod!=\"\"}}");
        let exposing = label_replace(&format!("max by({TARGET})({named})"), POD, "pod", "(.+)");
        format!(
            "{TARGET_INFO}{{{labels}exported_job!=\"\"}} or ({named} unless on({TARGET},{POD}){exposing}) \
             or ({TARGET_INFO}{{{labels}pod!=\"\"}} \
             and on(namespace,pod){scrapes} unless on(job,instance){scrapes})"
        )
    }

    /// The pod of each target. Two pods for one target would make the whole query fail, so such a target has none.
    fn owners(&self) -> String {
        let labels = self.labels;
        let pods = |selector: &str| {
            format!(
                "max by({TARGET},{NAMESPACE},{POD})({TARGET_INFO}{{{labels}{POD}!=\"\",{selector}}})"
            )
        };
        let (wanted, all) = (pods(&self.selector(NAMESPACE, POD)), pods(""));
        let sidecars = self.sidecars();
        format!(
            "({wanted} and on({TARGET})(count by({TARGET})({all})==1)) or ({sidecars} unless on({TARGET})({all}))"
        )
    }

    /// The relayed targets whose service has the name of the workload that exposes them, each with that pod.
    fn sidecars(&self) -> String {
        let (labels, selector) = (self.labels, self.selector("namespace", "pod"));
        let targets = format!("{TARGET_INFO}{{{labels}{selector}}}");
        let relayed = format!("{targets} and on({TARGET})({})", self.relayed_targets());
        let honored = label_replace(&relayed, "workload", "job", SERVICE_OF_JOB);
        let by_service = label_replace(&honored, "workload", "exported_job", SERVICE_OF_JOB);
        let by_pod = label_replace(&targets, "workload", "pod", WORKLOAD_OF_POD);
        let own = format!("max by({TARGET})({by_service} and on(namespace,pod,workload){by_pod})");
        let own = label_replace(&own, NAMESPACE, "namespace", "(.+)");
        label_replace(&own, POD, "pod", "(.+)")
    }
}

/// Sets the label `to` to the first group of `pattern`, where the label `from` matches it.
fn label_replace(series: &str, to: &str, from: &str, pattern: &str) -> String {
    format!(r#"label_replace({series},"{to}","$1","{from}","{pattern}")"#)
}
