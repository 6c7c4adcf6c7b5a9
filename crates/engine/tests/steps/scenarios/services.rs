//! Several applications in one cluster of two nodes. Git and the API server answer by themselves; the test plays the kubelets.

use crate::world::cluster::Rollouts;
use crate::world::git::{Answers, FLEET, Files, Remote};
use crate::world::objects::{deployment_status, owner, running};
use crate::world::{REPOSITORY, World};
use regraft_model::{Cause, Incident, Timestamp};
use serde_json::{Value, json};

pub(crate) const NODES: [&str; 2] = ["n1", "n2"];

pub(crate) struct Services(World);

builds_on!(Services, 0: World);

/// A Deployment of two pods and its Service.
pub(crate) fn server(name: &str, version: u32, calls: &str) -> String {
    let deployment = deployment(name, &format!("r.example.com/{name}:{version}"), calls);
    format!(
        "{deployment}---
{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{selector: {{app: {name}}}}}}}
"
    )
}

/// It ends in its container, so that more lines can follow.
pub(crate) fn deployment(name: &str, image: &str, calls: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      containers:
        - name: main
          image: {image}
          env: [{{name: CALLS, value: '{calls}'}}]
"
    )
}

impl Services {
    /// These applications run in the mode `auto`, and are verified.
    pub(crate) fn of(applications: &[(&str, String)]) -> Self {
        Self::with("auto", "", applications)
    }

    /// The same in any mode. `policy` continues the policy's fields, and begins with a comma.
    pub(crate) fn with(mode: &str, policy: &str, applications: &[(&str, String)]) -> Self {
        let mut world = World::new();
        world.members = 1;
        world.raise_format();
        let head = "apiVersion: regraft.dev/v1alpha1\nkind:";
        let mut documents = vec![
            format!("{head} Cluster\nmetadata: {{name: eu}}\n"),
            format!(
                "{head} Policy\nmetadata: {{name: quick}}\nspec: {{confirmFor: 5s, verifyFor: 10s, rolloutWait: 60s{policy}}}\n"
            ),
        ];
        documents.extend(applications.iter().map(|(name, _)| {
            let spec = format!(
                "path: apps/{name}, clusters: [eu], namespace: shop, mode: {mode}, policy: quick"
            );
            format!("{head} Application\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n")
        }));
        (world.git.answers, world.git.remote) = (Answers::Everything, Remote::Accepts);
        world.git.commit("Start", |files| {
            files.insert(FLEET.to_owned(), documents.join("---\n"));
            write(files, applications);
        });
        let mut world = Self(world);
        world.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}));
        for node in NODES {
            world.node(node, "True");
        }
        world.connect_late();
        world.wait(1);
        for name in names(world.cluster.of_kind("Deployment")) {
            world.settle(&name);
        }
        world.wait(29);
        let statuses = &world.view().statuses;
        let verified = statuses.values().filter(|status| status.verified.is_some());
        assert_eq!(verified.count(), applications.len(), "{statuses:?}");
        world
    }

    /// Restarts the member. Git loses its first requests, and the cluster connects late.
    pub(crate) fn restart(&mut self) {
        (self.git.answers, self.cluster.rollouts) = (Answers::Nothing, None);
        self.0.restart();
        self.git.answers = Answers::Everything;
        self.connect_late();
    }

    fn connect_late(&mut self) {
        self.wait(3);
        self.cluster.rollouts = Some(Rollouts::Pending);
        self.connect();
    }

    /// A person commits the files of these applications. They are applied when this returns.
    pub(crate) fn push(&mut self, changed: &[(&str, String)]) {
        self.git.commit("Release", |files| write(files, changed));
        self.until(|world| {
            world.view().heads[&REPOSITORY.into()].revision == world.git.tip().revision
        });
        self.wait(1);
    }

    /// The file of an application at the tip.
    pub(crate) fn file(&self, application: &str) -> &str {
        &self.git.tip().files[&path(application)]
    }

    /// The current time, as Kubernetes writes it.
    pub(crate) fn time(&self) -> String {
        Timestamp(self.now).to_rfc3339()
    }

    pub(crate) fn node(&mut self, name: &str, ready: &str) {
        self.put(
            json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name},
            "status": {"conditions": [{"type": "Ready", "status": ready}]}}),
        );
    }

    /// The name of the newest ReplicaSet.
    pub(crate) fn set(&self, name: &str) -> String {
        format!("{name}-{}", self.cluster.replica_sets(name).len())
    }

    /// The pod of the newest template on a node, whose container has this status. Returns its name.
    pub(crate) fn pod(&mut self, name: &str, node: &str, mut container: Value) -> String {
        let (set, now) = (self.set(name), self.time());
        let spec = &self.cluster.object(&set).unwrap()["spec"]["template"]["spec"];
        container["name"] = json!("main");
        container["image"] = spec["containers"][0]["image"].clone();
        let ready = if container["ready"] == true {
            "True"
        } else {
            "False"
        };
        let phase = if container["restartCount"].is_null() {
            "Pending"
        } else {
            "Running"
        };
        let pod = format!("{set}-{node}");
        self.put(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": pod, "namespace": "shop", "uid": pod, "creationTimestamp": now,
                "labels": {"app": name, "pod-template-hash": set}, "ownerReferences": owner("ReplicaSet", &set)},
            "spec": {"nodeName": node},
            "status": {"phase": phase, "containerStatuses": [container],
                "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": now}]}}));
        pod
    }

    /// Both pods of the newest template get this status.
    pub(crate) fn pods(&mut self, name: &str, container: &Value) {
        let ready = if container["ready"] == true { 2 } else { 0 };
        self.change("Deployment", name, |it| {
            it["status"]["readyReplicas"] = json!(ready);
            it["status"]["availableReplicas"] = json!(ready);
        });
        for node in NODES {
            self.pod(name, node, container.clone());
        }
    }

    /// A container that crashed just now with these last words.
    pub(crate) fn crashing(&self, words: &str) -> Value {
        let end = json!({"exitCode": 1, "reason": "Error", "message": words, "startedAt": self.time(), "finishedAt": self.time()});
        json!({"ready": false, "restartCount": 2, "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": end}})
    }

    pub(crate) fn crash(&mut self, name: &str, words: &str) {
        self.pods(name, &self.crashing(words));
    }

    /// Deletes the pods of all older templates.
    pub(crate) fn drop_older_pods(&mut self, name: &str) {
        let newest = self.set(name);
        let is_older = |pod: &&Value| {
            let labels = &pod["metadata"]["labels"];
            labels["app"] == name && labels["pod-template-hash"] != newest
        };
        for pod in names(self.cluster.of_kind("Pod").filter(is_older)) {
            self.delete(&pod);
        }
    }

    /// The newest template is rolled out.
    pub(crate) fn settle(&mut self, name: &str) {
        self.pods(name, &ready());
        self.drop_older_pods(name);
        self.change("Deployment", name, |it| {
            it["status"] = deployment_status(2, 2, "NewReplicaSetAvailable")
        });
    }

    /// The rollout has passed its deadline.
    pub(crate) fn give_up(&mut self, name: &str) {
        self.change("Deployment", name, |it| {
            it["status"] = deployment_status(3, 2, "ProgressDeadlineExceeded")
        });
    }

    pub(crate) fn warn(&mut self, pod: &str, reason: &str, message: &str) {
        let now = self.time();
        self.put(json!({"apiVersion": "v1", "kind": "Event", "type": "Warning", "reason": reason, "message": message,
            "metadata": {"name": format!("{pod}.1"), "namespace": "shop"}, "lastTimestamp": now,
            "involvedObject": {"kind": "Pod", "namespace": "shop", "name": pod, "uid": pod}}));
    }

    pub(crate) fn incidents_of(&self, application: &str) -> Vec<Incident> {
        let mut incidents = self.incidents();
        incidents.retain(|incident| incident.application.as_str() == application);
        incidents
    }

    /// The cause and its subject in the only incident of an application.
    pub(crate) fn cause(&self, application: &str) -> (Cause, String) {
        let [incident] = &self.incidents_of(application)[..] else {
            unreachable!("{:?}", self.incidents_of(application));
        };
        let diagnosis = incident.diagnosis.as_ref().unwrap();
        (
            diagnosis.cause,
            diagnosis
                .likeliest()
                .map(|it| it.subject.clone())
                .unwrap_or_default(),
        )
    }
}

pub(crate) fn ready() -> Value {
    json!({"ready": true, "restartCount": 0, "state": running()})
}

/// It was ready before, and is not now.
pub(crate) fn unready() -> Value {
    json!({"ready": false, "restartCount": 0, "state": running()})
}

pub(crate) fn waiting(reason: &str, message: &str) -> Value {
    json!({"ready": false, "state": {"waiting": {"reason": reason, "message": message}}})
}

fn path(application: &str) -> String {
    format!("apps/{application}/all.yaml")
}

fn write(files: &mut Files, applications: &[(&str, String)]) {
    files.extend(
        applications
            .iter()
            .map(|(name, text)| (path(name), text.clone())),
    );
}

fn names<'a>(objects: impl Iterator<Item = &'a Value>) -> Vec<String> {
    let names = objects.filter_map(|object| object["metadata"]["name"].as_str());
    names.map(str::to_owned).collect()
}
