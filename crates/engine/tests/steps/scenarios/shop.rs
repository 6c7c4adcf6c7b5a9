//! A shop with one Deployment, whose pod reads its settings when it starts.

use crate::world::git::Answers;
use crate::world::objects::{deployment_status, listed, owner, running};
use crate::world::{World, configured_with, is_applying};
use regraft_engine::Effect;
use regraft_model::Timestamp;
use regraft_model::apply::ClusterEvent;
use regraft_model::finding::Change;
use serde_json::{Value, json};

/// Short times: a failure counts after three seconds, a revision is verified after five.
const POLICY: &str = "
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 3s, verifyFor: 5s}
";

/// The verified revision.
pub(crate) const GOOD: &str = "4444444444444444444444444444444444444444";

pub(crate) struct Shop {
    world: World,
    pub(crate) restarts: i64,
    /// How the container ended last.
    terminated: Value,
    /// The lists that the cluster completes after each commit.
    pub(crate) lists: Vec<ClusterEvent>,
    /// When the pod was created.
    pub(crate) created: &'static str,
    /// When its readiness changed last.
    ready_changed: Option<String>,
    /// The Deployment as its controller left it.
    deployment: Value,
    /// The HorizontalPodAutoscaler as it was applied last.
    autoscaler: Value,
}

builds_on!(Shop, world: World);

pub(crate) fn manifest(image: u32, setting: u32) -> String {
    format!(
        "
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings}}, data: {{a: '{setting}'}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  replicas: 1
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'web:{image}', envFrom: [{{configMapRef: {{name: settings}}}}]}}]}}
"
    )
}

/// The shop's configuration with more fields.
pub(crate) fn configuration(more: &str) -> String {
    format!(
        "{}{POLICY}",
        configured_with(&format!("policy: quick{more}"))
    )
}

impl Shop {
    /// Verified with the first image and setting.
    pub(crate) fn verified() -> Self {
        Self::verified_with("")
    }

    /// The same, with more fields in its configuration.
    pub(crate) fn verified_with(more: &str) -> Self {
        let mut shop = Self::unverified(more);
        shop.push(GOOD, "s", &manifest(1, 1));
        shop.pod("1", running(), true);
        shop.wait(20);
        assert!(shop.status().verified.is_some(), "{:?}", shop.status());
        shop
    }

    /// A verified shop in this mode whose Git answers for repairs. It takes proposals, and other pushes hang.
    pub(crate) fn repairable(mode: &str) -> Self {
        let mut shop = Self::verified_with(&format!(", mode: {mode}"));
        shop.git.answers = Answers::Repairs;
        shop
    }

    /// The shop before its first workload is pushed.
    pub(crate) fn unverified(more: &str) -> Self {
        let mut world = World::new();
        world.raise_format();
        world.configuration = configuration(more);
        world.start();
        world.apply_succeeds();
        Self {
            world,
            restarts: 0,
            terminated: json!({"exitCode": 1}),
            lists: vec![listed("apps/v1", "Deployment")],
            created: "2020-01-01T00:00:00Z",
            ready_changed: None,
            deployment: json!(null),
            autoscaler: json!(null),
        }
    }

    /// The next poll finds a commit with this tree id and file. Returns the effects that follow its apply.
    pub(crate) fn push(&mut self, revision: &str, tree: &str, text: &str) -> Vec<Effect> {
        self.advance(60_000);
        self.push_at_once(revision, tree, text)
    }

    /// The same without a wait for the next poll.
    pub(crate) fn push_at_once(&mut self, revision: &str, tree: &str, text: &str) -> Vec<Effect> {
        self.commit_as(revision, tree, text, &format!("Release {tree}\n"));
        self.sync_tip()
    }

    /// regraft reads and applies the newest commit.
    pub(super) fn sync_tip(&mut self) -> Vec<Effect> {
        let mut effects = self.deliver_tip();
        effects.extend(self.complete_lists());
        assert!(
            is_applying(&effects),
            "{effects:?} {:?}",
            self.status().sync
        );
        self.roll_out()
    }

    /// The connection breaks while the pod crashes. Returns the effects once a new one has listed everything.
    pub(crate) fn reconnected(&mut self) -> Vec<Effect> {
        let reason = "connection refused".to_owned();
        self.cluster_event(ClusterEvent::Lost { reason });
        self.reconnect();
        self.world.see(self.deployment.clone());
        self.crash("1");
        self.complete_lists();
        let mut effects = self.roll_out();
        effects.extend(self.wait(10));
        effects
    }

    fn complete_lists(&mut self) -> Vec<Effect> {
        let lists = self.lists.clone().into_iter();
        let mut effects = Vec::from_iter(lists.flat_map(|list| self.cluster_event(list)));
        effects.extend(self.advance(100));
        effects
    }

    /// The apply under way succeeds, and the controller reports the Deployment as rolled out.
    fn roll_out(&mut self) -> Vec<Effect> {
        let deployment = self.cluster.staged_kind("Deployment");
        if let Some(autoscaler) = self.cluster.staged_kind("HorizontalPodAutoscaler") {
            self.autoscaler = autoscaler;
        }
        let mut effects = self.apply_succeeds();
        if let Some(mut web) = deployment {
            web["metadata"]["uid"] = json!("web");
            if web["spec"]["replicas"].is_null() {
                // The autoscaler owns the replicas, and keeps them.
                web["spec"]["replicas"] = self.deployment["spec"]["replicas"].clone();
            }
            let replicas = web["spec"]["replicas"].as_u64().unwrap();
            web["status"] = deployment_status(replicas, replicas, "NewReplicaSetAvailable");
            self.deployment = web.clone();
            effects.extend(self.see(web));
        }
        effects
    }

    pub(crate) fn deployment(&self) -> &Value {
        &self.deployment
    }

    /// The autoscaler runs so many replicas, and wants more than it may or not.
    pub(crate) fn autoscaler_runs(&mut self, replicas: u32, wants_more: bool) {
        let (limited, reason) = if wants_more {
            ("True", "TooManyReplicas")
        } else {
            ("False", "DesiredWithinRange")
        };
        let mut autoscaler = self.autoscaler.clone();
        autoscaler["status"] = json!({"currentReplicas": replicas, "conditions": [
            {"type": "AbleToScale", "status": "True", "reason": "ReadyForNewScale"},
            {"type": "ScalingLimited", "status": limited, "reason": reason}]});
        self.world.see(autoscaler);
    }

    /// The only pod of a template.
    pub(crate) fn pod(&mut self, template: &str, state: Value, ready: bool) {
        let name = format!("web-{template}");
        self.world.see(json!({
            "apiVersion": "apps/v1", "kind": "ReplicaSet",
            "metadata": {"name": name, "namespace": "shop", "uid": name,
                "annotations": {"deployment.kubernetes.io/revision": template},
                "ownerReferences": owner("Deployment", "web")},
            "spec": {"replicas": 1}}));
        let crash = json!({"terminated": self.terminated});
        self.world.see(json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": format!("{name}-a"), "namespace": "shop", "uid": format!("{name}-a"),
                "labels": {"app": "web"},
                "creationTimestamp": self.created,
                "ownerReferences": owner("ReplicaSet", &name)},
            "status": {"phase": "Running",
                "conditions": [{"type": "Ready", "status": if ready { "True" } else { "False" },
                    "lastTransitionTime": self.ready_changed}],
                "containerStatuses": [{"name": "web", "restartCount": self.restarts, "ready": ready,
                    "state": state, "lastState": if self.restarts > 0 { crash } else { json!({}) }}]}}));
    }

    /// Its container still runs, and fails its readiness probe.
    pub(crate) fn lose_readiness(&mut self, template: &str) {
        self.ready_changed = Some(Timestamp(self.now).to_rfc3339());
        self.pod(template, running(), false);
    }

    /// It crashed once more and waits for its next start.
    pub(crate) fn crash(&mut self, template: &str) {
        self.restarts += 1;
        self.pod(
            template,
            json!({"waiting": {"reason": "CrashLoopBackOff"}}),
            false,
        );
    }

    /// The kernel killed its container twice for its memory; it runs again.
    pub(crate) fn killed(&mut self, template: &str) {
        self.restarts += 2;
        let at = Timestamp(self.now - 60_000).to_rfc3339();
        self.terminated = json!({"exitCode": 137, "reason": "OOMKilled", "finishedAt": at});
        self.pod(template, running(), true);
    }

    /// For each finding, whether its workload changed since it was verified.
    pub(crate) fn changes(&self) -> Vec<Change> {
        self.status()
            .findings
            .iter()
            .map(|finding| finding.change)
            .collect()
    }
}
