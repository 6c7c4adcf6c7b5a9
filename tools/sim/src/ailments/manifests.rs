//! The files of the application that ailments befall.

use super::NODES;
use crate::content::{Content, DEADLINE_S};
use crate::git::Tree;
use crate::world::World;
use regraft_model::source::BlobId;
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The application, and its namespace.
pub(crate) const WARD: &str = "ward";
/// Its workload with limits, a Service, a sidecar and a disruption budget of one pod.
pub(crate) const API: &str = "api";
pub(super) const API_REPLICAS: u32 = 3;
pub(super) const API_CPU: &str = "500m";
pub(super) const API_MEMORY: &str = "256Mi";
/// Its workload with an autoscaler and a low priority, and without resources.
pub(crate) const BATCH: &str = "batch";
/// The memory that one of those pods needs.
pub(crate) const BATCH_BYTES: f64 = 200e6;
pub(super) const CLAIM: &str = "data";
pub(super) const CLAIM_SIZE: &str = "10Gi";
pub(super) const POOL: &str = "workers";

impl World {
    /// Adds them to the first commit.
    pub(crate) fn found_ward(&mut self, files: &mut Tree) {
        files.extend(self.ward_files(|_| true));
    }

    /// Brings back those that got lost while people arranged files.
    pub(crate) fn restore_ward(&mut self) {
        let names = self.application_names();
        let contents = names.iter().flat_map(|it| self.tip_contents(it));
        let objects = contents.filter_map(|(_, it)| it.object().map(Object));
        let present: BTreeSet<ObjectKey> = objects.map(|it| it.key()).collect();
        let lost = self.ward_files(|it| !present.contains(&it.key()));
        let edits = lost.into_iter().map(|(path, blob)| (path, Some(blob)));
        self.change("Bring the ward back", edits);
    }

    fn ward_files(&mut self, is_wanted: impl Fn(&Object) -> bool) -> Vec<(String, BlobId)> {
        let objects = objects().map(Object).into_iter();
        let wanted = objects.filter(|it| self.ailments.are_there() && is_wanted(it));
        let file = |it: Object| {
            let path = format!("apps/{WARD}/{}-{}.json", it.name(), it.kind());
            (
                path,
                self.remote
                    .store
                    .blob(Content::Json(format!("{:#}\n", it.0))),
            )
        };
        wanted.map(file).collect()
    }
}

fn objects() -> [Value; 6] {
    let mut api = deployment(API, 0);
    api["spec"]["replicas"] = API_REPLICAS.into();
    api["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({
        "requests": {"cpu": "100m", "memory": "64Mi"},
        "limits": {"cpu": API_CPU, "memory": API_MEMORY},
    });
    let scales = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": BATCH});
    [
        api,
        deployment(BATCH, -10),
        object(
            ("v1", "Service"),
            API,
            &json!({"selector": {"app": API}, "ports": [{"name": "http", "port": 80}]}),
        ),
        object(
            ("autoscaling/v2", "HorizontalPodAutoscaler"),
            BATCH,
            &json!({"scaleTargetRef": scales, "minReplicas": 1, "maxReplicas": 1000}),
        ),
        object(
            ("v1", "PersistentVolumeClaim"),
            CLAIM,
            &json!({"resources": {"requests": {"storage": CLAIM_SIZE}}}),
        ),
        object(
            ("cluster.x-k8s.io/v1beta1", "MachineDeployment"),
            POOL,
            &json!({"replicas": NODES}),
        ),
    ]
}

fn deployment(name: &str, priority: i64) -> Value {
    let container = json!({"name": "main", "image": format!("registry.local/{name}:v1"), "env": [{"name": "NOTE", "value": "0"}]});
    let spec = json!({
        "progressDeadlineSeconds": DEADLINE_S,
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": {"priority": priority, "containers": [container]}},
    });
    object(("apps/v1", "Deployment"), name, &spec)
}

fn object((version, kind): (&str, &str), name: &str, spec: &Value) -> Value {
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": WARD}, "spec": spec})
}
