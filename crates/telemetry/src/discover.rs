//! Finds the service that has a cluster's metrics, by the labels of its Service.

use crate::ask::{Ask, escaped};
use crate::error::Error;
use crate::names;
use crate::prometheus::Prometheus;
use crate::range::Range;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

const NAME: &str = "app.kubernetes.io/name";
const COMPONENT: &str = "app.kubernetes.io/component";
const OPERATED: &str = "operated-prometheus";

/// A kind of service, and how to recognize it.
struct Product {
    title: &'static str,
    /// The labels of any of these.
    labels: &'static [&'static [(&'static str, &'static str)]],
    /// What its paths begin with.
    prefix: &'static str,
}

/// The best first: a Prometheus knows the cluster that it runs in, the others may have metrics of several.
const PRODUCTS: [Product; 5] = [
    Product {
        title: "Prometheus",
        labels: &[
            &[("app", "kube-prometheus-stack-prometheus")],
            &[(NAME, "prometheus")],
            &[("app", "prometheus"), ("component", "server")],
            &[("app", "prometheus-server")],
            &[("app", "prometheus-operator-prometheus")],
            &[("app", "prometheus-prometheus")],
            &[("app", "rancher-monitoring-prometheus")],
            // What the Prometheus operator makes for each.
            &[(OPERATED, "true")],
        ],
        prefix: "",
    },
    Product {
        title: "VictoriaMetrics",
        labels: &[&[(NAME, "vmsingle")], &[(NAME, "victoria-metrics-single")]],
        prefix: "",
    },
    Product {
        title: "VictoriaMetrics",
        labels: &[
            &[(NAME, "vmselect")],
            &[("app", "vmselect")],
            &[(NAME, "victoria-metrics-cluster"), (COMPONENT, "vmselect")],
        ],
        prefix: "/select/0/prometheus",
    },
    Product {
        title: "Thanos",
        labels: &[
            &[(NAME, "thanos-query")],
            &[(NAME, "thanos"), (COMPONENT, "query")],
            &[("app", "thanos-query")],
        ],
        prefix: "",
    },
    Product {
        title: "Mimir",
        labels: &[
            // The chart turns tenants on, and only its gateway names the default tenant.
            &[(NAME, "mimir"), (COMPONENT, "gateway")],
            &[(NAME, "mimir"), (COMPONENT, "nginx")],
            &[(NAME, "mimir"), (COMPONENT, "query-frontend")],
        ],
        prefix: "/prometheus",
    },
];

/// Where a cluster's metrics are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// What it is, for people.
    pub title: &'static str,
    /// Namespace of the Service.
    pub namespace: String,
    /// Its name.
    pub service: String,
    /// `https:` before the name of a service that speaks TLS, as the API server's proxy reads it.
    scheme: &'static str,
    port: u16,
    /// The number or the name of the port of its pods. Firewalls see that one.
    pub(crate) pod_port: String,
    prefix: &'static str,
}

impl Found {
    /// What stands before `/api/v1` in its paths at the API server.
    pub fn base(&self) -> String {
        let Self {
            namespace,
            service,
            scheme,
            port,
            prefix,
            ..
        } = self;
        format!("/api/v1/namespaces/{namespace}/services/{scheme}{service}:{port}/proxy{prefix}")
    }

    /// The same as a URL for the pods of its cluster.
    pub(crate) fn url(&self) -> String {
        let scheme = if self.scheme.is_empty() {
            "http:"
        } else {
            self.scheme
        };
        let (service, namespace) = (&self.service, &self.namespace);
        format!(
            "{scheme}//{service}.{namespace}.svc:{}{}",
            self.port, self.prefix
        )
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}/{})", self.title, self.namespace, self.service)
    }
}

#[derive(Deserialize)]
struct List {
    items: Vec<Service>,
}

#[derive(Deserialize)]
struct Service {
    metadata: Metadata,
    spec: Spec,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
    namespace: String,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Spec {
    #[serde(default)]
    ports: Vec<Port>,
}

#[derive(Deserialize)]
struct Port {
    #[serde(default)]
    name: String,
    port: u16,
    #[serde(default, rename = "targetPort")]
    target_port: serde_json::Value,
}

/// The services with metrics that a cluster has, the best first, asked of its API server.
///
/// # Errors
/// See [`Error`]; the right to `list` `services` is needed.
pub async fn discover(api: &Ask) -> Result<Vec<Found>, Error> {
    const PLACE: &str = "the API server";
    let mut services = Vec::new();
    // A selector cannot say "or" about two labels.
    for label in [NAME, "app", OPERATED] {
        let selector = format!("{label} in ({})", values_of(label).join(","));
        let path = format!("/api/v1/services?labelSelector={}", escaped(&selector));
        let answer = api(path)
            .await
            .map_err(|error| Error::asking(PLACE, error))?;
        let list: List = serde_json::from_slice(&answer)
            .map_err(|error| Error::reading(PLACE, &answer, &error))?;
        services.extend(list.items);
    }
    let mut found: Vec<Found> = Vec::new();
    for one in PRODUCTS.iter().flat_map(|product| product.among(&services)) {
        if !found.iter().any(|it| it.base() == one.base()) {
            found.push(one);
        }
    }
    Ok(found)
}

/// The one of several services that knows most of the workloads in these namespaces; the first where none knows any.
/// One that does not answer is not the one.
pub async fn choose(
    api: &Ask,
    mut found: Vec<Found>,
    labels: &BTreeMap<String, String>,
    namespaces: &BTreeSet<String>,
    range: Range,
) -> Option<Found> {
    let (mut most, mut best) = (0, 0);
    for (index, one) in found.iter().enumerate().filter(|_| found.len() > 1) {
        let service = Prometheus::new(Arc::clone(api), one.to_string(), one.base());
        let service = service.with_labels(labels);
        let known = names::coverage(&service, namespaces, range).await;
        let known = known.unwrap_or_default();
        if known > most {
            (most, best) = (known, index);
        }
    }
    (best < found.len()).then(|| found.swap_remove(best))
}

/// All values of a label by which a service is recognized.
fn values_of(label: &str) -> Vec<&'static str> {
    let labels = PRODUCTS.iter().flat_map(|product| product.labels);
    let labels = labels.flat_map(|labels| labels.iter());
    let mut values: Vec<&str> = labels
        .filter(|(key, _)| *key == label)
        .map(|(_, value)| *value)
        .collect();
    values.sort_unstable();
    values.dedup();
    values
}

impl Product {
    /// Its services among these, those with the surest labels first.
    fn among(&self, services: &[Service]) -> Vec<Found> {
        let of = |labels: &&[(&str, &str)]| {
            let has = |it: &&Service| {
                let has = |(key, value): &(&str, &str)| {
                    it.metadata.labels.get(*key).is_some_and(|it| it == value)
                };
                labels.iter().all(has)
            };
            let mut found: Vec<&Service> = services.iter().filter(has).collect();
            // Always in the same order.
            found.sort_by_key(|it| (&it.metadata.namespace, &it.metadata.name));
            found
        };
        let found = self.labels.iter().flat_map(of);
        found.filter_map(|service| self.at(service)).collect()
    }

    fn at(&self, service: &Service) -> Option<Found> {
        let port = service.port()?;
        Some(Found {
            title: self.title,
            namespace: service.metadata.namespace.clone(),
            service: service.metadata.name.clone(),
            scheme: if port.name.starts_with("https") {
                "https:"
            } else {
                ""
            },
            port: port.port,
            pod_port: match &port.target_port {
                serde_json::Value::String(name) => format!("`{name}`"),
                serde_json::Value::Number(number) => number.to_string(),
                _ => port.port.to_string(),
            },
            prefix: self.prefix,
        })
    }
}

impl Service {
    /// The port for HTTP: the first one with such a name, or else the first.
    fn port(&self) -> Option<&Port> {
        let is = |port: &&Port, words: &[&str]| words.iter().any(|it| port.name.contains(it));
        let others = ["grpc", "reload"];
        let mut ports = self.spec.ports.iter().filter(|port| !is(port, &others));
        let first = ports.clone().next();
        ports.find(|port| is(port, &["http", "web"])).or(first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures::FutureExt as _;
    use serde_json::{Value, json};
    use std::sync::Arc;

    fn service(name: &str, labels: &Value, ports: &[(&str, u16)]) -> Value {
        let ports: Vec<_> = ports
            .iter()
            .map(|(name, port)| json!({"name": name, "port": port, "protocol": "TCP"}))
            .collect();
        json!({"metadata": {"name": name, "namespace": "monitoring", "labels": labels}, "spec": {"ports": ports}})
    }

    /// What is found among services that an API server tells for each of the selectors, the best first.
    async fn found(services: &[Value]) -> String {
        let answer = Bytes::from(json!({"kind": "ServiceList", "items": services}).to_string());
        let api: Ask = Arc::new(move |_| std::future::ready(Ok(answer.clone())).boxed());
        let found = discover(&api).await.unwrap().into_iter();
        let mut found = found.map(|found| format!("{found}: {}", found.base()));
        let best = found.next().unwrap_or_else(|| "nothing".to_owned());
        match found.count() {
            0 => best,
            others => format!("{best}, and {others} more"),
        }
    }

    #[tokio::test]
    async fn services_are_found_by_the_labels_that_their_charts_give() {
        let stack = json!({"app": "kube-prometheus-stack-prometheus"});
        let stack = service(
            "stack-prometheus",
            &stack,
            &[("reloader-web", 8080), ("http-web", 9090)],
        );
        let thanos = json!({NAME: "thanos", COMPONENT: "query"});
        let thanos = service("query", &thanos, &[("grpc", 10901), ("http", 10902)]);
        let store = json!({NAME: "thanos", COMPONENT: "storegateway"});
        let store = service("store", &store, &[("http", 10902)]);
        let select = service(
            "vmselect-main",
            &json!({NAME: "vmselect"}),
            &[("http", 8481)],
        );
        let mimir = json!({NAME: "mimir", COMPONENT: "query-frontend"});
        let mimir = service("mimir", &mimir, &[("http-metrics", 8080), ("grpc", 9095)]);
        let secure = service(
            "prometheus-k8s",
            &json!({NAME: "prometheus"}),
            &[("https", 9091)],
        );
        let operated = service(
            "prometheus-operated",
            &json!({OPERATED: "true"}),
            &[("http-web", 9090)],
        );
        let gateway = json!({NAME: "mimir", COMPONENT: "gateway"});
        let gateway = service(
            "mimir-gateway",
            &gateway,
            &[("http-metrics", 80), ("legacy-http-metrics", 8080)],
        );
        let chart = json!({NAME: "victoria-metrics-cluster", COMPONENT: "vmselect"});
        let chart = service("vm-vmselect", &chart, &[("http", 8481)]);
        let mut told = Vec::new();
        for services in [
            vec![thanos.clone(), stack],
            vec![thanos, store.clone(), mimir.clone()],
            vec![select],
            vec![chart],
            vec![mimir.clone(), gateway],
            vec![mimir],
            vec![secure],
            vec![operated],
            vec![store],
        ] {
            told.push(found(&services).await);
        }
        insta::assert_snapshot!(told.join("\n"), @r"
        Prometheus (monitoring/stack-prometheus): /api/v1/namespaces/monitoring/services/stack-prometheus:9090/proxy, and 1 more
        Thanos (monitoring/query): /api/v1/namespaces/monitoring/services/query:10902/proxy, and 1 more
        VictoriaMetrics (monitoring/vmselect-main): /api/v1/namespaces/monitoring/services/vmselect-main:8481/proxy/select/0/prometheus
        VictoriaMetrics (monitoring/vm-vmselect): /api/v1/namespaces/monitoring/services/vm-vmselect:8481/proxy/select/0/prometheus
        Mimir (monitoring/mimir-gateway): /api/v1/namespaces/monitoring/services/mimir-gateway:80/proxy/prometheus, and 1 more
        Mimir (monitoring/mimir): /api/v1/namespaces/monitoring/services/mimir:8080/proxy/prometheus
        Prometheus (monitoring/prometheus-k8s): /api/v1/namespaces/monitoring/services/https:prometheus-k8s:9091/proxy
        Prometheus (monitoring/prometheus-operated): /api/v1/namespaces/monitoring/services/prometheus-operated:9090/proxy
        nothing
        ");
    }
}
