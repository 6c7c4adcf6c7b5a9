//! The shop with the default times. Its metrics follow a script, and regraft's edits of its file land by themselves.

use super::shop::Shop;
use crate::world::configured_with;
use crate::world::git::{Answers, WEB, file};
use crate::world::metrics;
use crate::world::objects::{gone, listed, owner, running};
use regraft_engine::{Effect, Moment};
use regraft_model::git::CommitRequest;
use regraft_model::measure::{Gauge, Metric, Sample, Series};
use regraft_model::{Incident, Object, Timestamp};
use serde_json::{Value, json};

pub(crate) const MINUTE_MS: i64 = 60_000;
pub(crate) const MANIFEST: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: web:1
          env: [{name: STOCK, value: 'http://wms:8080'}]
          resources:
            limits: {cpu: 1, memory: 512Mi}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
";

/// The metrics of a workload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Vitals {
    pub(crate) requests: f64,
    pub(crate) latency: f64,
    pub(crate) cpu: f64,
    pub(crate) throttling: f64,
    pub(crate) share: f64,
}

pub(crate) const WELL: Vitals = Vitals {
    requests: 40.0,
    latency: 0.1,
    cpu: 0.4,
    throttling: 0.0,
    share: 0.4,
};

/// The inputs of a script.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now<'a> {
    /// Minutes since the script began, and since the newer of that and the last rollout.
    pub(crate) minutes: f64,
    pub(crate) age: f64,
    pub(crate) pods: f64,
    pub(crate) text: &'a str,
    /// The pod to measure; none for the workload as a whole.
    pub(crate) pod: Option<usize>,
}

pub(crate) struct MonitoredShop {
    shop: Shop,
    /// Each commit that regraft asked for, once, with its time.
    pub(crate) commits: Vec<(i64, CommitRequest)>,
    /// Whether the metrics source has values of single pods, and whether regraft asks for them.
    pub(crate) has_pods: bool,
    pub(crate) is_focused: bool,
    /// Whether pushes neither land nor get an answer.
    pub(crate) hangs: bool,
    /// The metrics of other workloads, by controller.
    pub(crate) others: Vec<(&'static str, Vitals)>,
    /// The share of the workload's requests that fail, if the source counts errors.
    pub(crate) error_share: Option<f64>,
    /// Changes each pod before the watch sends it.
    pub(crate) edit_pod: fn(&mut Value),
    /// The time between two readings of the workload. Pods get one every 15 s at least.
    pub(crate) interval_ms: i64,
    version: usize,
    rolled_out_at: i64,
    pods: Vec<Value>,
}

builds_on!(MonitoredShop, shop: Shop);

impl MonitoredShop {
    /// A verified shop with this file, whose policy has these fields.
    pub(crate) fn new(text: &str, policy: &str) -> Self {
        let mut shop = Shop::verified_with(", mode: auto");
        let policy = format!(
            "---\n{{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {{name: own}}, spec: {{{policy}}}}}"
        );
        shop.configuration = configured_with("mode: auto, policy: own") + &policy;
        shop.git.answers = Answers::Everything;
        shop.lists
            .extend(["Service", "PersistentVolumeClaim"].map(|kind| listed("v1", kind)));
        let first = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web-1-a", "namespace": "shop", "uid": "web-1-a"}});
        let mut shop = Self {
            shop,
            commits: Vec::new(),
            has_pods: true,
            is_focused: false,
            hangs: false,
            others: Vec::new(),
            error_share: None,
            edit_pod: |_| {},
            interval_ms: MINUTE_MS,
            version: 1,
            rolled_out_at: 0,
            pods: vec![first],
        };
        shop.push(text, "Open the shop\n");
        shop.pass(6 * MINUTE_MS);
        shop
    }

    /// Sends the history of the last hours.
    pub(crate) fn remember(&mut self, hours: i64, vitals: Vitals) -> &mut Self {
        self.remember_between(hours, 0, vitals)
    }

    /// The same from so many hours ago until so many.
    pub(crate) fn remember_between(&mut self, from: i64, until: i64, vitals: Vitals) -> &mut Self {
        let steps = (12 * until + 1..=12 * from).rev();
        let times = Vec::from_iter(steps.map(|step| self.now - step * 5 * MINUTE_MS));
        let series = self.series(&times, vitals);
        self.measure(Moment::Past, Ok(series));
        self
    }

    /// Restarts the member, which then knows nothing of the metrics.
    pub(crate) fn restart(&mut self) -> &mut Self {
        let deployment = self.deployment().clone();
        self.shop.restart();
        self.is_focused = false;
        self.wait(3);
        self.reconnect();
        self.see(deployment.clone());
        self.show_pods();
        for list in self.lists.clone() {
            self.cluster_event(list);
        }
        self.pass(5000);
        if self.cluster.applying.is_some() {
            self.apply_succeeds();
            self.see(deployment);
        }
        self
    }

    /// The application's file at the tip.
    pub(crate) fn text(&self) -> &str {
        &self.git.tip().files[WEB]
    }

    /// The next poll finds a commit, and the controllers follow it.
    pub(crate) fn push(&mut self, text: &str, message: &str) {
        let template = self.deployment()["spec"]["template"].clone();
        self.advance(MINUTE_MS);
        self.add_commit(text, message);
        let effects = self.sync_tip();
        if template != self.deployment()["spec"]["template"] {
            (self.version, self.rolled_out_at) = (self.version + 1, self.now);
        }
        self.show_pods();
        self.follow(&effects);
    }

    /// A commit changes only the configuration.
    pub(crate) fn push_configuration(&mut self, message: &str) {
        let text = self.text().to_owned();
        self.add_commit(&text, message);
        let effects = self.deliver_tip();
        self.follow(&effects);
    }

    pub(crate) fn pods(&self) -> &[Value] {
        &self.pods
    }

    /// Plays a script. Pods get their readings only while regraft asks for them.
    pub(crate) fn play(&mut self, minutes: i64, script: impl Fn(Now<'_>) -> Vitals) {
        let began = self.now;
        let mut read_at = began;
        while self.now < began + minutes * MINUTE_MS {
            self.pass(self.interval_ms.min(MINUTE_MS / 4));
            let (at, text) = (self.now, self.text().to_owned());
            let now = Now {
                minutes: (at - began) as f64 / MINUTE_MS as f64,
                age: (at - began.max(self.rolled_out_at)) as f64 / MINUTE_MS as f64,
                pods: self.pods.len() as f64,
                text: &text,
                pod: None,
            };
            if at >= read_at + self.interval_ms {
                read_at = at;
                let series = self.series(&[at], script(now));
                let effects = self.measure(Moment::Now, Ok(series));
                self.follow(&effects);
            }
            if self.is_focused && self.has_pods {
                let of_pod = |(index, pod)| {
                    samples(
                        pod,
                        script(Now {
                            pod: Some(index),
                            ..now
                        }),
                    )
                };
                let samples = self.pods.iter().enumerate().flat_map(of_pod).collect();
                let effects = self.measure_pods(samples);
                self.follow(&effects);
            }
        }
    }

    /// Lets time pass without metrics.
    pub(crate) fn pass(&mut self, millis: i64) {
        for _ in 0..millis / 5000 {
            let effects = self.advance(5000);
            self.follow(&effects);
        }
    }

    /// The subjects of regraft's commits.
    pub(crate) fn subjects(&self) -> Vec<&str> {
        let commits = self.commits.iter();
        commits
            .filter_map(|(_, commit)| commit.message.lines().next())
            .collect()
    }

    /// Each incident with its cause and its end.
    pub(crate) fn stories(&self) -> Vec<String> {
        let story = |incident: &Incident| {
            let likeliest = incident
                .diagnosis
                .as_ref()
                .and_then(|diagnosis| diagnosis.likeliest());
            let cause = likeliest.map_or("unknown".to_owned(), |cause| {
                format!("{} {}", cause.cause, cause.subject)
            });
            let outcome = incident.outcome.as_ref();
            let end = outcome.map_or(incident.phase.to_string(), |outcome| {
                outcome.kind.to_string()
            });
            format!("{}, {}: {end}", incident.class, cause.trim_end())
        };
        self.incidents().iter().map(story).collect()
    }

    /// The application's file after a commit of regraft.
    pub(crate) fn made_by(&self, request: &CommitRequest) -> String {
        self.git.edited(request)[WEB].clone()
    }

    /// The watch sends as many pods of the newest version as the Deployment asks for. All other pods go.
    pub(crate) fn show_pods(&mut self) {
        let set = self.controller();
        let replicas = self.deployment()["spec"]["replicas"].as_u64().unwrap();
        self.shop.see(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "spec": {"replicas": replicas},
            "metadata": {"name": set, "namespace": "shop", "uid": set, "ownerReferences": owner("Deployment", "web"),
                "annotations": {"deployment.kubernetes.io/revision": self.version.to_string()}}}));
        let pod = |index: u64| {
            let name = format!("{set}-p{index}");
            let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": format!("node-{index}")},
                "metadata": {"name": name, "namespace": "shop", "uid": name, "labels": {"app": "web"},
                    "creationTimestamp": Timestamp(self.rolled_out_at).to_rfc3339(), "ownerReferences": owner("ReplicaSet", &set)},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}],
                    "containerStatuses": [{"name": "web", "ready": true, "restartCount": 0, "state": running()}]}});
            (self.edit_pod)(&mut pod);
            pod
        };
        let pods: Vec<Value> = (0..replicas).map(pod).collect();
        for pod in &pods {
            self.see(pod.clone());
        }
        for old in std::mem::replace(&mut self.pods, pods)
            .into_iter()
            .map(Object)
        {
            if self
                .pods
                .iter()
                .all(|pod| pod["metadata"]["name"] != old.name())
            {
                self.cluster_event(gone("v1", "Pod", old.key()));
            }
        }
    }

    /// The revision of the next commit. That of [`Self::new`] is `abc00000`, after the two of the shop.
    pub(crate) fn next_revision(&self) -> String {
        format!("{:08x}{:032x}", 0xABC0_0000 + self.git.commits.len() - 2, 0)
    }

    fn add_commit(&mut self, text: &str, message: &str) {
        let revision = self.next_revision();
        self.commit_as(&revision, &file(text).blob.0, text, message);
    }

    /// Notes whether regraft asks for single pods, and lands its edits of the file. An operation is only recorded.
    fn follow(&mut self, effects: &[Effect]) {
        for effect in effects {
            if let Effect::Focus { workloads, .. } = effect {
                self.is_focused = !workloads.is_empty();
            }
        }
        for request in std::mem::take(&mut self.git.requests) {
            if self
                .commits
                .iter()
                .any(|(_, known)| known.key == request.key)
            {
                continue;
            }
            self.commits.push((self.shop.now, request.clone()));
            if !self.hangs && request.push_to == request.branch && request.edits[0].path == WEB {
                let revision = self.next_revision();
                self.push_succeeds(&request.key, &revision);
                self.push(&self.made_by(&request), &request.message);
            }
        }
    }

    fn controller(&self) -> String {
        format!("web-bcdf{}", &"ghjklmnpq"[self.version..=self.version])
    }

    fn series(&self, times: &[i64], own: Vitals) -> Vec<Series> {
        let controller = self.controller();
        let others = self
            .others
            .iter()
            .map(|&(name, vitals)| (name, vitals, 1.0));
        let workloads = others.chain([(controller.as_str(), own, self.pods.len() as f64)]);
        let of_workload = |(controller, vitals, pods): (&str, Vitals, f64)| {
            let values = [
                (Metric::Requests, vitals.requests),
                (Metric::Latency, vitals.latency),
                (Metric::Cpu, vitals.cpu),
                (Metric::Throttling, vitals.throttling),
                (Metric::MemoryShare, vitals.share),
                (Metric::Memory, vitals.share * 512.0 * 1024.0 * 1024.0),
                (Metric::Pods, pods),
            ];
            values.map(|(metric, value)| {
                let values = times.iter().map(|at| (Timestamp(*at), value));
                metrics::series(controller, metric, values.collect())
            })
        };
        let errors = self.error_share.map(|share| {
            let values = times
                .iter()
                .map(|at| (Timestamp(*at), share * own.requests));
            metrics::series(&controller, Metric::Errors, values.collect())
        });
        workloads.flat_map(of_workload).chain(errors).collect()
    }
}

fn samples(pod: &Value, vitals: Vitals) -> [Sample; 3] {
    let gauges = [
        (Gauge::Latency, vitals.latency),
        (Gauge::MemoryShare, vitals.share),
        (Gauge::Throttling, vitals.throttling),
    ];
    gauges.map(|(gauge, value)| Sample {
        namespace: "shop".to_owned(),
        name: pod["metadata"]["name"].as_str().unwrap().to_owned(),
        container: "web".to_owned(),
        gauge,
        value,
    })
}
