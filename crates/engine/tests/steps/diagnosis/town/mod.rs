//! Several applications in one cluster of two nodes. Git and the API server answer by themselves; tests play the kubelets.

mod edges;

use crate::desk::{Desk, REPOSITORY, UID, listed};
use edges::revision;
use regraft_engine::Event;
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::{Cause, Incident, Object, Timestamp};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) const NODES: [&str; 2] = ["n1", "n2"];

/// The file of each application.
type Files = BTreeMap<String, String>;

pub(super) struct Town {
    pub(super) desk: Desk,
    /// Each commit with its message, oldest first.
    line: Vec<(Files, String)>,
    /// Live objects by kind and name.
    pub(super) live: BTreeMap<(String, String), Value>,
    /// The pod templates of each Deployment, oldest first.
    templates: BTreeMap<String, Vec<Value>>,
    /// The branches that regraft pushed to.
    pub(super) pushes: Vec<String>,
    /// Who was paged for, and with which words.
    pub(super) pages: Vec<(String, String)>,
}

/// A Deployment of two pods and its Service.
pub(super) fn server(name: &str, version: u32, calls: &str) -> String {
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
          image: r.example.com/{name}:{version}
          env: [{{name: CALLS, value: '{calls}'}}]
---
{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{selector: {{app: {name}}}}}}}
"
    )
}

impl Town {
    /// These applications run in the mode `auto`, and are verified.
    pub(super) fn of(applications: &[(&str, String)]) -> Self {
        Self::with("auto", "", applications)
    }

    /// The same in any mode. `policy` continues the policy's fields, and begins with a comma.
    pub(super) fn with(mode: &str, policy: &str, applications: &[(&str, String)]) -> Self {
        let mut desk = Desk::new("main");
        desk.members = 1;
        desk.raise_format();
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
        desk.configuration = documents.join("---\n");
        let files = applications
            .iter()
            .map(|(name, text)| ((*name).to_owned(), text.clone()));
        let mut town = Self {
            desk,
            line: vec![(files.collect(), "Open the town".to_owned())],
            live: BTreeMap::new(),
            templates: BTreeMap::new(),
            pushes: Vec::new(),
            pages: Vec::new(),
        };
        town.wait(3);
        town.connect();
        town.wait(30);
        let statuses = &town.desk.view().statuses;
        assert!(
            statuses.values().filter(|it| it.verified.is_some()).count() == applications.len(),
            "{statuses:?}"
        );
        town
    }

    fn connect(&mut self) {
        let (uid, version) = (UID.to_owned(), "v1.34.2".to_owned());
        self.tell(ClusterEvent::Ready { uid, version });
        for object in self.live.clone().into_values() {
            self.see(object);
        }
        let ours = ["Namespace", "Service", "ConfigMap", "Secret"].map(|it| ("v1", it));
        let kinds = KindVersion::ALWAYS_WATCHED
            .into_iter()
            .chain(ours)
            .chain([("apps/v1", "Deployment")]);
        for (version, kind) in kinds {
            self.tell(listed(KindVersion::new(version, kind)));
        }
        self.see(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}));
        for node in NODES {
            self.node(node, "True");
        }
        self.tell(ClusterEvent::Inventories(BTreeMap::new()));
    }

    /// The member starts anew, and lists the cluster.
    pub(super) fn restart(&mut self) {
        self.desk = std::mem::replace(&mut self.desk, Desk::new("main")).restarted_as_before();
        self.wait(3);
        self.connect();
    }

    pub(super) fn wait(&mut self, seconds: i64) {
        for _ in 0..seconds {
            let asked = self.desk.wait(1000);
            self.answer(asked);
        }
    }

    /// A person's commit; it is applied when this returns.
    pub(super) fn push(&mut self, changed: &[(&str, String)]) {
        let mut files = self.line.last().unwrap().0.clone();
        files.extend(
            changed
                .iter()
                .map(|(name, text)| ((*name).to_owned(), text.clone())),
        );
        self.line.push((files, "Release".to_owned()));
        while self.desk.view().heads[&REPOSITORY.into()].revision != revision(self.line.len() - 1) {
            self.wait(1);
        }
        self.wait(1);
    }

    /// What Git has for an application.
    pub(super) fn file(&self, application: &str) -> &str {
        &self.line.last().unwrap().0[application]
    }

    pub(super) fn now(&self) -> String {
        Timestamp(self.desk.now).to_rfc3339()
    }

    pub(super) fn node(&mut self, name: &str, ready: &str) {
        self.see(
            json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name},
            "status": {"conditions": [{"type": "Ready", "status": ready}]}}),
        );
    }

    /// The name of the newest ReplicaSet.
    pub(super) fn set(&self, name: &str) -> String {
        format!("{name}-{}", self.templates[name].len())
    }

    /// The pod of the newest template on a node, whose container has this status. Returns its name.
    pub(super) fn pod(&mut self, name: &str, node: &str, mut container: Value) -> String {
        let (set, now) = (self.set(name), self.now());
        let spec = &self.templates[name].last().unwrap()["spec"];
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
        self.see(json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": pod, "namespace": "shop", "uid": pod, "creationTimestamp": now,
                "labels": {"app": name, "pod-template-hash": set}, "ownerReferences": owner("ReplicaSet", &set)},
            "spec": {"nodeName": node},
            "status": {"phase": phase, "containerStatuses": [container],
                "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": now}]}}));
        pod
    }

    /// Both pods of the newest template get this status.
    pub(super) fn pods(&mut self, name: &str, container: &Value) {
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
    pub(super) fn crashing(&self, words: &str) -> Value {
        let end = json!({"exitCode": 1, "reason": "Error", "message": words, "startedAt": self.now(), "finishedAt": self.now()});
        json!({"ready": false, "restartCount": 2, "state": {"waiting": {"reason": "CrashLoopBackOff"}},
            "lastState": {"terminated": end}})
    }

    pub(super) fn crash(&mut self, name: &str, words: &str) {
        self.pods(name, &self.crashing(words));
    }

    /// The pods of all older templates go.
    pub(super) fn drop_older_pods(&mut self, name: &str) {
        let newest = self.set(name);
        let is_older = |it: &&Value| {
            let labels = &it["metadata"]["labels"];
            it["kind"] == "Pod" && labels["app"] == name && labels["pod-template-hash"] != newest
        };
        let older: Vec<Object> = self
            .live
            .values()
            .filter(is_older)
            .cloned()
            .map(Object)
            .collect();
        for pod in older {
            self.live.remove(&("Pod".to_owned(), pod.name().to_owned()));
            let (kind, key) = (KindVersion::of(&pod), pod.key());
            self.tell(ClusterEvent::Gone { kind, key });
        }
    }

    /// The newest template is rolled out.
    pub(super) fn settle(&mut self, name: &str) {
        self.pods(name, &ready());
        self.drop_older_pods(name);
        self.change("Deployment", name, |it| {
            it["status"] = status(2, "True", "NewReplicaSetAvailable")
        });
    }

    /// The rollout has passed its deadline.
    pub(super) fn give_up(&mut self, name: &str) {
        self.change("Deployment", name, |it| {
            it["status"] = status(3, "False", "ProgressDeadlineExceeded")
        });
    }

    pub(super) fn warn(&mut self, pod: &str, reason: &str, message: &str) {
        self.see(json!({"apiVersion": "v1", "kind": "Event", "type": "Warning", "reason": reason, "message": message,
            "metadata": {"name": format!("{pod}.1"), "namespace": "shop"}, "lastTimestamp": self.now(),
            "involvedObject": {"kind": "Pod", "namespace": "shop", "name": pod, "uid": pod}}));
    }

    pub(super) fn change(&mut self, kind: &str, name: &str, edit: impl FnOnce(&mut Value)) {
        let mut object = self.live[&(kind.to_owned(), name.to_owned())].clone();
        edit(&mut object);
        self.see(object);
    }

    pub(super) fn see(&mut self, object: Value) {
        let object = Object(object);
        self.live.insert(
            (object.kind().to_owned(), object.name().to_owned()),
            object.0.clone(),
        );
        self.tell(ClusterEvent::Seen(object));
    }

    pub(super) fn incidents(&self, application: &str) -> Vec<Incident> {
        let all = self.desk.view().incidents.values();
        all.filter(|it| it.application.as_str() == application)
            .cloned()
            .collect()
    }

    /// The cause and its subject in the only incident of an application.
    pub(super) fn cause(&self, application: &str) -> (Cause, String) {
        let [incident] = &self.incidents(application)[..] else {
            unreachable!("{:?}", self.incidents(application));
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

    pub(super) fn tell(&mut self, event: ClusterEvent) {
        let asked = self.desk.tell(Event::Cluster {
            cluster: "eu".into(),
            event,
        });
        self.answer(asked);
    }
}

pub(super) fn ready() -> Value {
    json!({"ready": true, "restartCount": 0, "state": {"running": {"startedAt": "2020-01-01T00:00:00Z"}}})
}

/// It was ready before, and is not now.
pub(super) fn unready() -> Value {
    json!({"ready": false, "restartCount": 0, "state": ready()["state"]})
}

pub(super) fn waiting(reason: &str, message: &str) -> Value {
    json!({"ready": false, "state": {"waiting": {"reason": reason, "message": message}}})
}

fn status(replicas: u32, progressing: &str, reason: &str) -> Value {
    json!({"replicas": replicas, "updatedReplicas": 2, "readyReplicas": 2, "availableReplicas": 2, "conditions": [
        {"type": "Available", "status": "True"}, {"type": "Progressing", "status": progressing, "reason": reason}]})
}

fn owner(kind: &str, name: &str) -> Value {
    json!([{"kind": kind, "name": name, "uid": name, "controller": true}])
}
