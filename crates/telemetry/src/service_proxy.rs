//! The way to a Service that [`discover`](crate::discover) has found: through the API server, or else by the Service's name.
//!
//! Firewalls often keep the control plane from the pods, as the usual security groups of EKS do. A member that runs in the
//! cluster then asks the Service itself. Any other member says what to open or to configure.
//!
//! Guarantees: an answer of the API server that denies regraft's user is final. A direct request carries no credentials.

use crate::ask::{Ask, AskError};
use crate::direct::{Credentials, direct};
use crate::discover::Found;
use crate::error::Error;
use bytes::Bytes;
use futures::FutureExt as _;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// How the API server begins its answer if it cannot connect to a pod.
const UNREACHED: &str = "error trying to reach service";
/// The namespaces of OpenShift's own monitoring, which serves only through its querier.
const OPENSHIFT_NAMESPACES: [&str; 2] =
    ["openshift-monitoring", "openshift-user-workload-monitoring"];
const OPENSHIFT_ADVICE: &str = "OpenShift's monitoring requires TLS and a token: add https://thanos-querier.openshift-monitoring.svc:9091 to `metrics` in regraft.yaml, as \"Metrics on OpenShift\" in docs/integrate/cloud.md shows";

/// Where a member runs, seen from a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Vantage {
    /// In one of its pods, so the names of its Services resolve.
    Inside,
    /// Anywhere else. The name of a Service would lead to another cluster, or nowhere.
    Outside,
}

/// Remembers the way to each Service of one cluster. A blocked way may take half a minute to fail.
#[derive(Clone)]
pub struct ServiceProxy {
    /// The way that worked last, by the Service's URL.
    ways: Arc<Mutex<BTreeMap<String, Way>>>,
    connect: fn(&str) -> Result<Ask, Error>,
}

#[derive(Clone)]
enum Way {
    ApiServer,
    Direct(Ask),
}

impl Default for ServiceProxy {
    fn default() -> Self {
        Self {
            ways: Arc::default(),
            connect: |url| direct(url, &Credentials::default()),
        }
    }
}

impl ServiceProxy {
    /// Wraps the way to an API server. Requests below the [`Found::base`] of these services get the fallback.
    pub fn wrap(&self, api: Ask, found: &[Found], vantage: Vantage) -> Ask {
        let mut ways = self.ways.lock().unwrap_or_else(PoisonError::into_inner);
        ways.retain(|url, _| found.iter().any(|service| service.url() == *url));
        let (proxy, found) = (self.clone(), found.to_vec());
        Arc::new(move |path: String| {
            let below = found.iter().find_map(|service| {
                Some((
                    service.clone(),
                    path.strip_prefix(&service.base())?.to_owned(),
                ))
            });
            let Some((service, path)) = below else {
                return api(path);
            };
            let (proxy, api) = (proxy.clone(), Arc::clone(&api));
            async move { proxy.get(&api, &service, vantage, path).await }.boxed()
        })
    }

    async fn get(
        &self,
        api: &Ask,
        service: &Found,
        vantage: Vantage,
        path: String,
    ) -> Result<Bytes, AskError> {
        let known = self.way(service);
        if let Some(Way::Direct(ask)) = &known {
            let answer = ask(path).await;
            if matches!(answer, Err(AskError::NoAnswer { .. })) {
                self.remember(service, None);
            }
            return answer;
        }
        let error = match api(format!("{}{path}", service.base())).await {
            Ok(body) => {
                self.remember(service, Some(Way::ApiServer));
                return Ok(body);
            }
            Err(error) => error,
        };
        if known.is_none() && OPENSHIFT_NAMESPACES.contains(&service.namespace.as_str()) {
            return Err(blocked(&error, OPENSHIFT_ADVICE.to_owned()));
        }
        if !may_be_blocked(&error) {
            return Err(error);
        }
        self.remember(service, None);
        // One failure of a way that has worked is more likely a slow query or a restart.
        if known.is_some() {
            return Err(error);
        }
        match vantage {
            Vantage::Inside => self.get_directly(service, path).await,
            Vantage::Outside => Err(blocked(&error, advice_outside(service))),
        }
    }

    async fn get_directly(&self, service: &Found, path: String) -> Result<Bytes, AskError> {
        let ask = (self.connect)(&service.url()).map_err(|error| AskError::NoAnswer {
            reason: error.to_string(),
        })?;
        match ask(path).await {
            Err(error @ AskError::NoAnswer { .. }) => Err(blocked(&error, advice_inside(service))),
            answer => {
                self.remember(service, Some(Way::Direct(ask)));
                answer
            }
        }
    }

    fn way(&self, service: &Found) -> Option<Way> {
        let ways = self.ways.lock().unwrap_or_else(PoisonError::into_inner);
        ways.get(&service.url()).cloned()
    }

    fn remember(&self, service: &Found, way: Option<Way>) {
        let mut ways = self.ways.lock().unwrap_or_else(PoisonError::into_inner);
        match way {
            Some(way) => ways.insert(service.url(), way),
            None => ways.remove(&service.url()),
        };
    }
}

/// A firewall that drops packets gives no answer at all.
fn may_be_blocked(error: &AskError) -> bool {
    match error {
        AskError::NoAnswer { .. } => true,
        AskError::Refused { status, said } => *status >= 500 && said.contains(UNREACHED),
        AskError::TooLarge | AskError::Blocked { .. } => false,
    }
}

fn blocked(error: &AskError, next: String) -> AskError {
    AskError::Blocked {
        reason: error.to_string(),
        next,
    }
}

fn advice_inside(service: &Found) -> String {
    format!(
        "regraft has tried the API server's proxy and {}; if the service is running, allow regraft's pods to reach its port {} in the NetworkPolicies of the namespace {} and of regraft's namespace",
        service.url(),
        service.pod_port,
        service.namespace
    )
}

fn advice_outside(service: &Found) -> String {
    format!(
        "if the service is running, allow the control plane to reach its port {} in the nodes' firewall (on EKS, their security group) and in the NetworkPolicies of the namespace {}; or set `metrics.url` in the Cluster to an address that the members can reach, which inside that cluster is {}",
        service.pod_port,
        service.namespace,
        service.url()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::discover::discover;
    use serde_json::json;
    use std::sync::atomic::{AtomicUsize, Ordering};

    fn refused(status: u16, said: &str) -> AskError {
        let said = said.to_owned();
        AskError::Refused { status, said }
    }

    fn silence() -> AskError {
        let reason = "no response within 30s".to_owned();
        AskError::NoAnswer { reason }
    }

    fn answering(answer: Result<String, AskError>) -> Ask {
        Arc::new(move |_| std::future::ready(answer.clone().map(Bytes::from)).boxed())
    }

    /// A Service that answers with the URL of each request.
    fn echo(url: &str) -> Result<Ask, Error> {
        let url = url.to_owned();
        Ok(Arc::new(move |path| {
            std::future::ready(Ok(Bytes::from(format!("{url}{path}")))).boxed()
        }))
    }

    /// Asks the Prometheus of a namespace twice, behind an API server that fails like this. Returns the second answer or its
    /// error, and how often the API server was asked.
    async fn check(
        namespace: &str,
        failure: AskError,
        vantage: Vantage,
        connect: fn(&str) -> Result<Ask, Error>,
    ) -> (String, usize) {
        let metadata = json!({"name": "prometheus", "namespace": namespace, "labels": {"app": "prometheus-server"}});
        let ports = json!([{"name": "http", "port": 80, "targetPort": 9090}]);
        let list = json!({"items": [{"metadata": metadata, "spec": {"ports": ports}}]});
        let found = discover(&answering(Ok(list.to_string()))).await.unwrap();
        let asked = Arc::new(AtomicUsize::new(0));
        let (counter, failing) = (Arc::clone(&asked), answering(Err(failure)));
        let api: Ask = Arc::new(move |path| {
            counter.fetch_add(1, Ordering::Relaxed);
            failing(path)
        });
        let proxy = ServiceProxy {
            ways: Arc::default(),
            connect,
        };
        let mut outcome = String::new();
        for _ in 0..2 {
            let ask = proxy.wrap(Arc::clone(&api), &found, vantage);
            outcome = match ask(format!("{}/api/v1/query", found[0].base())).await {
                Ok(body) => String::from_utf8(body.to_vec()).unwrap(),
                Err(error) => Error::asking("Prometheus", error).to_string(),
            };
        }
        (outcome, asked.load(Ordering::Relaxed))
    }

    #[tokio::test]
    async fn a_member_inside_the_cluster_falls_back_to_the_name_of_the_service_and_stays_there() {
        let unreached = refused(503, "error trying to reach service: Address is not allowed");
        for failure in [silence(), unreached] {
            let expected = "http://prometheus.monitoring.svc:80/api/v1/query".to_owned();
            assert_eq!(
                check("monitoring", failure, Vantage::Inside, echo).await,
                (expected, 1)
            );
        }
    }

    #[tokio::test]
    async fn a_denied_permission_and_a_failed_query_have_no_fallback() {
        for failure in [refused(403, "forbidden"), refused(503, "query timed out")] {
            let expected = Error::asking("Prometheus", failure.clone()).to_string();
            assert_eq!(
                check("monitoring", failure, Vantage::Inside, echo).await,
                (expected, 2)
            );
        }
    }

    #[tokio::test]
    async fn a_member_outside_the_cluster_names_the_firewall_and_the_url() {
        let (error, _) = check("monitoring", silence(), Vantage::Outside, echo).await;
        insta::assert_snapshot!(error, @"regraft cannot reach Prometheus: no response within 30s; if the service is running, allow the control plane to reach its port 9090 in the nodes' firewall (on EKS, their security group) and in the NetworkPolicies of the namespace monitoring; or set `metrics.url` in the Cluster to an address that the members can reach, which inside that cluster is http://prometheus.monitoring.svc:80");
    }

    #[tokio::test]
    async fn a_network_policy_is_named_if_both_ways_are_blocked() {
        let (error, _) = check("monitoring", silence(), Vantage::Inside, |_| {
            Ok(answering(Err(silence())))
        })
        .await;
        assert!(
            error.contains("allow regraft's pods to reach its port 9090"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn openshift_gets_the_address_of_its_querier() {
        let failure = refused(400, "Client sent an HTTP request to an HTTPS server.");
        let (error, _) = check("openshift-monitoring", failure, Vantage::Inside, echo).await;
        assert!(error.ends_with(OPENSHIFT_ADVICE), "{error}");
    }
}
