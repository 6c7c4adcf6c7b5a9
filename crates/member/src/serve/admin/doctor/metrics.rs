//! The checks of settings that make request metrics misleading, although regraft can read them.

use crate::serve::member::Member;
use regraft_api::Check;
use regraft_api::CheckResult::Warning;
use regraft_model::ClusterName;
use regraft_model::config::MetricsSpec;
use regraft_process::clock;
use regraft_state::view::View;
use std::time::Duration;

/// Time for a metrics service. Another member waits 20 s for all checks of this one.
const QUERY_BOUND: Duration = Duration::from_secs(10);

/// A warning for each cluster whose Datadog tags also select another one.
pub(super) fn shared_tags(member: &Member, view: &View) -> Vec<Check> {
    let is_datadog = |spec: &MetricsSpec| {
        let mut services = member.config.metrics.iter();
        services.any(|service| service.name == spec.credentials && service.datadog_spans.is_some())
    };
    let clusters = view.fleets().flat_map(|fleet| &fleet.clusters);
    let specs = clusters.map(|(name, cluster)| (name, &cluster.metrics));
    check_tags(&Vec::from_iter(specs.filter(|(_, spec)| is_datadog(spec))))
}

fn check_tags(clusters: &[(&ClusterName, &MetricsSpec)]) -> Vec<Check> {
    let check = |&(name, spec): &(&ClusterName, &MetricsSpec)| {
        let mut others = clusters.iter();
        let (other, _) = others.find(|(other, theirs)| *other != name && spec.includes(theirs))?;
        Some(Check::problem(
            Warning,
            ("metrics", name),
            format!(
                "its Datadog tags also select the requests of {other}, so that cluster's failures appear in this one too, and regraft cannot rate any release in this cluster as Good"
            ),
            "make `kube_cluster_name` an additional primary tag in Datadog, and add it to `metrics.labels` of each Cluster",
        ))
    };
    clusters.iter().filter_map(check).collect()
}

/// A warning if the cluster's ingress-nginx drops some requests from its metrics.
pub(super) async fn unknown_hosts(member: &Member, cluster: &ClusterName) -> Option<Check> {
    let (service, _) = member.meter.service(cluster)?;
    let asking = tokio::time::timeout(QUERY_BOUND, service.drops_unknown_hosts(clock::now()));
    // The check of the cluster's connection reports a service that fails.
    matches!(asking.await, Ok(Ok(true))).then(|| {
        Check::problem(
            Warning,
            ("metrics", cluster),
            "ingress-nginx leaves wildcard and unknown hosts out of its metrics, so regraft cannot see the traffic of a wildcard Ingress, or the 404s that a mistyped host causes",
            "start ingress-nginx with `--metrics-per-host=false`",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_that_select_another_cluster_are_pointed_out() {
        let spec = |tags: &[(&str, &str)]| MetricsSpec {
            credentials: "datadog".to_owned(),
            labels: tags
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            ..MetricsSpec::default()
        };
        let names = ["east", "west", "north", "staging"].map(ClusterName::from);
        let specs = [
            spec(&[("env", "prod")]),
            spec(&[("env", "prod")]),
            spec(&[("env", "prod"), ("kube_cluster_name", "north")]),
            spec(&[("env", "staging")]),
        ];
        let checks = check_tags(&Vec::from_iter(names.iter().zip(&specs)));
        let warned = Vec::from_iter(checks.iter().map(|check| check.subject.as_str()));
        assert_eq!(warned, ["east", "west"]);
    }
}
