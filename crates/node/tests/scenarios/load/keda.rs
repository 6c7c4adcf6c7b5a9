//! Real KEDA and the cluster's own autoscaler follow a surge up to their maximum, and regraft raises it.

use super::USUAL;
use crate::{CLUSTER, SETTLE_BOUND, Stage, examples_with_one_member};
use regraft_testbed::alongside::isolation;
use regraft_testbed::fleet::list;
use regraft_testbed::keda;
use serde_json::Value;
use std::time::Duration;

const FILE: &str = "apps/storefront/scaler.yaml";
const AUTOSCALER: &str =
    "/apis/autoscaling/v2/namespaces/storefront/horizontalpodautoscalers/keda-hpa-storefront";
const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/storefront/deployments/storefront";
/// The autoscaler takes a step every 15 s, and its query lags by 30 s.
const SCALE_BOUND: Duration = Duration::from_secs(180);
const MAXIMUM: u64 = 4;
/// The trigger asks for ten pods, but the autoscaler tolerates a tenth fewer.
const PODS_MIN: u64 = 8;
/// The default `scaleLimit` allows four times the maximum.
const LIMIT: u64 = 4 * MAXIMUM;

#[test]
#[ignore = "needs a network namespace"]
fn a_surge_at_the_maximum_of_a_scaled_object_raises_it_by_a_commit() {
    isolation::test_in_namespace(|| {
        let (fleet, person) = examples_with_one_member("keda");
        let mut stage = Stage { fleet, person };
        stage.only_one_cluster_and_three_modes();
        let dir = stage.fleet.dir().to_owned();
        let _keda = keda::start(&dir, stage.fleet.cluster(CLUSTER)).unwrap();
        let (prometheus, load) = stage.serve_the_usual_load();
        let scaler = |maximum| scaled_object(&prometheus.url(), maximum);
        stage.person.write(FILE, &scaler(MAXIMUM)).unwrap();
        let before = stage.person.publish("Scale with KEDA").unwrap();
        stage.wait_for_object(
            "the autoscaler gets KEDA's metric",
            AUTOSCALER,
            |autoscaler| {
                list(&autoscaler["status"]["conditions"]).any(|condition| {
                    condition["type"] == "ScalingActive" && condition["status"] == "True"
                })
            },
        );
        stage.fleet.wait_verified(SETTLE_BOUND).unwrap();

        load.set(12.0 * USUAL);
        stage.wait_for_object(
            "pods beyond the old maximum run",
            DEPLOYMENT,
            |deployment| deployment["status"]["readyReplicas"].as_u64() >= Some(PODS_MIN),
        );
        let repository = stage.fleet.git.repository();
        let changed = repository.git(["diff", "--name-only", &before, "main"]);
        assert_eq!(changed.unwrap().trim(), FILE);
        let raised = repository.file_at("main", FILE).unwrap();
        assert!(
            (PODS_MIN..=LIMIT).any(|maximum| raised == scaler(maximum)),
            "{raised}"
        );
        let incident = stage.fleet.wait_ended("storefront", SCALE_BOUND).unwrap();
        assert_eq!(incident["class"], "AtMaximum", "{incident:#}");
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    });
}

fn scaled_object(prometheus: &str, maximum: u64) -> String {
    format!(
        "apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: storefront
spec:
  scaleTargetRef:
    name: storefront
  minReplicaCount: 3
  maxReplicaCount: {maximum}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {prometheus}
        query: 'sum(rate(http_requests_total{{namespace=\"storefront\"}}[30s]))'
        threshold: '25'
"
    )
}

impl Stage {
    /// On giving up, it shows the object's status and regraft's incidents.
    fn wait_for_object(&self, what: &str, path: &str, is_so: impl Fn(&Value) -> bool) {
        let plane = self.fleet.clusters().next().unwrap();
        let look = |incidents: &Value| {
            let object = plane.api().get(path).map_err(|error| error.to_string())?;
            is_so(&object)
                .then_some(())
                .ok_or_else(|| format!("{}; incidents: {incidents:#}", object["status"]))
        };
        self.fleet
            .wait_for(what, SCALE_BOUND, &["get", "incidents"], look)
            .unwrap();
    }
}
