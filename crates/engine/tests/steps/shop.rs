//! A verified shop, and what happens to its pods.

use crate::desk::{Desk, REPOSITORY, configured_with, listed, listing, target};
use regraft_engine::{Effect, Event};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::git::Relation;
use regraft_model::time::Timestamp;
use serde_json::{Value, json};

/// Short times: a failure counts after three seconds, a revision is verified after five.
const POLICY: &str = "
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 3s, verifyFor: 5s}
";

pub(crate) const GOOD: &str = "4444444444444444444444444444444444444444";

/// A shop whose pods read their settings when they start.
pub(crate) struct Shop {
    pub(crate) desk: Desk,
    pub(crate) restarts: i64,
    /// How its container ended last.
    ended: Value,
    /// Kinds whose first list is complete.
    pub(crate) lists: Vec<ClusterEvent>,
    /// When its pods were created.
    pub(crate) created: &'static str,
    /// When their readiness changed last.
    ready_changed: Option<String>,
    /// The Deployment as its controller left it.
    deployment: Value,
    /// Its HorizontalPodAutoscaler as it was applied last.
    autoscaler: Value,
}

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

    /// Before its first workload is pushed.
    pub(crate) fn unverified(more: &str) -> Self {
        let mut desk = Desk::new("main");
        desk.raise_format();
        desk.configuration = configuration(more);
        desk.until_applying();
        desk.apply_succeeds();
        Self {
            desk,
            restarts: 0,
            ended: json!({"exitCode": 1}),
            lists: vec![listed(KindVersion::new("apps/v1", "Deployment"))],
            created: "2020-01-01T00:00:00Z",
            ready_changed: None,
            deployment: json!(null),
            autoscaler: json!(null),
        }
    }

    fn read(&mut self, revision: &str, tree: &str, text: &str) {
        let mut asked = self.desk.read_tree(revision, tree, text);
        asked.extend(self.tell_lists());
        assert!(
            asked.iter().any(|it| matches!(it, Effect::Apply(_))),
            "{asked:?} {:?}",
            self.status().sync
        );
    }

    fn tell_lists(&mut self) -> Vec<Effect> {
        let lists = self.lists.clone().into_iter();
        let mut asked: Vec<_> = lists.flat_map(|list| self.tell(list)).collect();
        asked.extend(self.desk.wait(100));
        asked
    }

    fn tell(&mut self, event: ClusterEvent) -> Vec<Effect> {
        self.desk.tell(Event::Cluster {
            cluster: "eu".into(),
            event,
        })
    }

    /// The connection is lost while the pod crashes, and made anew; what is asked for once everything is listed.
    pub(crate) fn reconnected(&mut self) -> Vec<Effect> {
        self.tell(ClusterEvent::Lost {
            reason: "connection refused".to_owned(),
        });
        self.desk.cluster_tells();
        self.desk.cluster_sees(self.deployment.clone());
        self.crash("1");
        self.tell_lists();
        let mut asked = self.applied();
        asked.extend(self.wait(10));
        asked
    }

    /// A commit changes the application's files; what is asked for once they are applied.
    pub(crate) fn push(&mut self, revision: &str, tree: &str, text: &str) -> Vec<Effect> {
        self.desk.wait(60_000);
        self.push_at_once(revision, tree, text)
    }

    /// The same without a wait for the next poll.
    pub(crate) fn push_at_once(&mut self, revision: &str, tree: &str, text: &str) -> Vec<Effect> {
        self.desk.tell(Event::Fetched {
            repository: REPOSITORY.into(),
            outcome: Ok((revision.into(), Some(Relation::Descends))),
        });
        let trees = listing(&[("apps/web", tree)]);
        let configuration = self.desk.configuration.clone();
        self.desk
            .load_trees(REPOSITORY, revision, &configuration, trees);
        self.read(revision, tree, text);
        self.applied()
    }

    /// The apply under way succeeds, and the controller has rolled out what it wrote; what is asked for then.
    fn applied(&mut self) -> Vec<Effect> {
        let has_deployment = self.desk.is_applying("Deployment");
        let mut web = match has_deployment {
            true => self.desk.wanted("Deployment"),
            false => json!(null),
        };
        if self.desk.is_applying("HorizontalPodAutoscaler") {
            self.autoscaler = self.desk.wanted("HorizontalPodAutoscaler");
        }
        let mut asked = self.desk.apply_succeeds();
        if has_deployment {
            web["metadata"]["uid"] = json!("web");
            if web["spec"]["replicas"].is_null() {
                // They are left to the autoscaler, which found these.
                web["spec"]["replicas"] = self.deployment["spec"]["replicas"].clone();
            }
            let all = web["spec"]["replicas"].clone();
            web["status"] = json!({"replicas": all, "updatedReplicas": all, "readyReplicas": all, "availableReplicas": all,
                "conditions": [
                    {"type": "Available", "status": "True"},
                    {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}]});
            self.deployment = web.clone();
            asked.extend(self.desk.cluster_sees(web));
        }
        asked
    }

    pub(crate) fn deployment(&self) -> &Value {
        &self.deployment
    }

    /// The autoscaler runs so many replicas, and wants more than it may or not.
    pub(crate) fn autoscaler_runs(&mut self, replicas: u32, wants_more: bool) {
        let (limited, reason) = match wants_more {
            true => ("True", "TooManyReplicas"),
            false => ("False", "DesiredWithinRange"),
        };
        let mut autoscaler = self.autoscaler.clone();
        autoscaler["status"] = json!({"currentReplicas": replicas, "conditions": [
            {"type": "AbleToScale", "status": "True", "reason": "ReadyForNewScale"},
            {"type": "ScalingLimited", "status": limited, "reason": reason}]});
        self.desk.cluster_sees(autoscaler);
    }

    /// The only pod of a template.
    pub(crate) fn pod(&mut self, template: &str, state: Value, ready: bool) {
        let name = format!("web-{template}");
        let owner = |kind: &str, name: &str, uid: &str| json!([{"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": uid, "controller": true}]);
        self.desk.cluster_sees(json!({
            "apiVersion": "apps/v1", "kind": "ReplicaSet",
            "metadata": {"name": name, "namespace": "shop", "uid": name,
                "annotations": {"deployment.kubernetes.io/revision": template},
                "ownerReferences": owner("Deployment", "web", "web")},
            "spec": {"replicas": 1}}));
        let crash = json!({"terminated": self.ended});
        self.desk.cluster_sees(json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": format!("{name}-a"), "namespace": "shop", "uid": format!("{name}-a"),
                "labels": {"app": "web"},
                "creationTimestamp": self.created,
                "ownerReferences": owner("ReplicaSet", &name, &name)},
            "status": {"phase": "Running",
                "conditions": [{"type": "Ready", "status": if ready { "True" } else { "False" },
                    "lastTransitionTime": self.ready_changed}],
                "containerStatuses": [{"name": "web", "restartCount": self.restarts, "ready": ready,
                    "state": state, "lastState": if self.restarts > 0 { crash } else { json!({}) }}]}}));
    }

    /// Its container still runs, and fails its readiness probe.
    pub(crate) fn lose_readiness(&mut self, template: &str) {
        self.ready_changed = Some(Timestamp(self.desk.now).to_rfc3339());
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
        let at = Timestamp(self.desk.now - 60_000).to_rfc3339();
        self.ended = json!({"exitCode": 137, "reason": "OOMKilled", "finishedAt": at});
        self.pod(template, running(), true);
    }

    pub(crate) fn wait(&mut self, seconds: i64) -> Vec<Effect> {
        (0..seconds).flat_map(|_| self.desk.wait(1000)).collect()
    }

    pub(crate) fn status(&self) -> TargetStatus {
        self.desk.view().statuses[&target()].clone()
    }

    pub(crate) fn changes(&self) -> Vec<Change> {
        self.status().findings.iter().map(|it| it.change).collect()
    }

    pub(crate) fn incidents(&self) -> usize {
        self.desk.view().incidents.len()
    }
}

pub(crate) fn running() -> Value {
    json!({"running": {"startedAt": "2020-01-01T00:00:00Z"}})
}
