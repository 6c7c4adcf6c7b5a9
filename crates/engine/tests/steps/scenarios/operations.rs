//! Git and the cluster answer by themselves. The application has two pods on node `a`, of four nodes.

use crate::world::cluster::Rollouts;
use crate::world::git::{Answers, FLEET, Remote, WEB};
use crate::world::objects::{owner, with};
use crate::world::{World, target};
use regraft_model::Timestamp;
use regraft_model::operation::{Progress, Stage};
use regraft_state::command::Command;
use serde_json::{Value, json};

pub(crate) const CONFIGURATION: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 3s, verifyFor: 20s, verifyDeadline: 2m, scaleBackAfter: 1m, cooldown: 0s, duties: [nodes]}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: web}
spec: {path: apps/web, clusters: [eu], namespace: shop, policy: quick, mode: auto}
";
const MANIFEST: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1'}]}
";

pub(crate) struct Operations(World);

builds_on!(Operations, 0: World);

impl Operations {
    pub(crate) fn new() -> Self {
        Self::configured(CONFIGURATION)
    }

    pub(crate) fn configured(configuration: &str) -> Self {
        let mut world = World::new();
        (world.git.answers, world.git.remote) = (Answers::Everything, Remote::Accepts);
        world.cluster.rollouts = Some(Rollouts::Instant);
        world.git.commit("", |files| {
            files.insert(FLEET.to_owned(), configuration.to_owned());
            files.insert(WEB.to_owned(), MANIFEST.to_owned());
        });
        world.raise_format();
        world.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}));
        for name in ["a", "b", "c", "d"] {
            world.put(node(name));
        }
        world.put(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "spec": {"replicas": 2}, "metadata": {
            "name": "web-h", "namespace": "shop", "uid": "web-h", "ownerReferences": owner("Deployment", "web"),
            "annotations": {"deployment.kubernetes.io/revision": "1"}}}));
        world.put(pod("web-1", "a"));
        world.put(pod("web-2", "a"));
        world.wait(5);
        world.until(|world| world.status().verified.is_some());
        Self(world)
    }

    /// Lets hours pass in which nothing happens.
    pub(crate) fn skip(&mut self, hours: i64) {
        self.now += hours * 3_600_000;
        self.wait(90);
    }

    /// Waits until an operation is at a stage, and returns its message.
    #[track_caller]
    pub(crate) fn reaches(&mut self, name: &str, stage: Stage) -> String {
        self.until(|world| progress(world, name).is_some_and(|progress| progress.stage == stage));
        progress(self, name).unwrap().message.clone()
    }

    /// A person commits an operation that expires in ten minutes.
    pub(crate) fn operate(&mut self, name: &str, task: &str) {
        let expires_at = Timestamp(self.now + 600_000);
        let text = format!(
            "apiVersion: regraft.dev/v1alpha1\nkind: Operation\nmetadata: {{name: {name}}}\n\
             spec: {{application: web, clusters: [eu], expiresAt: '{expires_at}', task: {{{task}}}}}\n"
        );
        self.commit(|files| drop(files.insert(format!(".regraft/{name}.yaml"), text)));
    }

    /// Restarts the member. The remote answers its new pushes.
    pub(crate) fn restart(&mut self) {
        self.git.remote = Remote::Accepts;
        self.0.restart();
    }

    /// Restores the state from a backup that knows no operation yet.
    pub(crate) fn restore(&mut self) {
        let mut status = Box::new(self.status());
        status.operations.clear();
        // The old engine must not see this report, or it would correct it.
        self.0
            .state
            .apply(&Command::Report { status }, Timestamp(self.0.now));
        self.0.restore();
    }

    /// The target goes to another member, and comes back under a new fence.
    pub(crate) fn take_over(&mut self) {
        self.assign(2);
        self.assign(1);
    }

    /// The condition MemoryPressure of node `a` changes now.
    pub(crate) fn pressure(&mut self, status: &str) {
        let mut patch = conditions(status);
        let now = Timestamp(self.now).to_rfc3339();
        patch["status"]["conditions"][1]["lastTransitionTime"] = now.into();
        self.patch("a", &patch);
    }
}

pub(crate) fn progress<'a>(world: &'a World, name: &str) -> Option<&'a Progress> {
    world.view().statuses.get(&target())?.operations.get(name)
}

fn conditions(pressure: &str) -> Value {
    let condition = |kind: &str, status: &str| json!({"type": kind, "status": status, "message": "low", "lastTransitionTime": "2023-11-14T00:00:00Z"});
    json!({"status": {"conditions": [condition("Ready", "True"), condition("MemoryPressure", pressure)]}})
}

pub(crate) fn node(name: &str) -> Value {
    let node = json!({"apiVersion": "v1", "kind": "Node", "spec": {},
        "metadata": {"name": name, "uid": format!("uid-{name}"), "creationTimestamp": "2020-01-01T00:00:00Z"},
        "status": {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}}});
    with(node, conditions("False"))
}

pub(crate) fn pod(name: &str, node: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "namespace": "shop", "uid": name, "creationTimestamp": "2020-01-01T00:00:00Z",
            "labels": {"app": "web", "pod-template-hash": "h"}, "ownerReferences": owner("ReplicaSet", "web-h")},
        "spec": {"nodeName": node, "containers": [{"name": "web", "image": "web:1"}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}],
            "containerStatuses": [{"name": "web", "ready": true, "restartCount": 0, "state": {"running": {}}}]}})
}
