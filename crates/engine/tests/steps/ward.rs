//! A shop under observation, with the default times: its metrics follow a script, and regraft's commits land by themselves.

use crate::desk::{Desk, REPOSITORY, configured_with, listed, listing};
use crate::load::measure;
use crate::shop::Shop;
use regraft_engine::{Effect, Event, Moment};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::config::MetricsSpec;
use regraft_model::git::{CommitOutcome, CommitRequest, History, HistoryError, Relation};
use regraft_model::measure::{Gauge, Metric, Sample, Series};
use regraft_model::plan::assemble;
use regraft_model::source::{Commit, Revision, SourceFile, SourceTree, TreeId};
use regraft_model::{Incident, IncidentId, Object, Timestamp};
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
const PATH: &str = "apps/web/web.yaml";

/// What the workload is measured with.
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

/// What a script goes by.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now<'a> {
    /// Minutes since the script began, and since the newer of that and the last rollout.
    pub(crate) minutes: f64,
    pub(crate) age: f64,
    pub(crate) pods: f64,
    pub(crate) text: &'a str,
    /// The pod of a close look; none for the workload as a whole.
    pub(crate) pod: Option<usize>,
}

pub(crate) struct Ward {
    pub(crate) shop: Shop,
    /// The commits on the branch, with the file of each.
    line: Vec<(Commit, String)>,
    /// What regraft wanted to commit, and when.
    pub(crate) commits: Vec<(i64, CommitRequest)>,
    /// Whether the source of metrics can tell single pods, and whether regraft asks for them.
    pub(crate) has_pods: bool,
    pub(crate) is_focused: bool,
    /// Whether pushes neither land nor get an answer.
    pub(crate) hangs: bool,
    /// Other workloads' figures, by their controllers.
    pub(crate) others: Vec<(&'static str, Vitals)>,
    /// Changes each pod before the cluster tells it.
    pub(crate) dress: fn(&mut Value),
    version: usize,
    rolled_out_at: i64,
    pods: Vec<Value>,
}

impl Ward {
    /// A verified shop with this file, whose policy has these fields.
    pub(crate) fn new(text: &str, policy: &str) -> Self {
        let mut shop = Shop::verified_with(", mode: auto");
        let policy = format!(
            "---\n{{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {{name: own}}, spec: {{{policy}}}}}"
        );
        shop.desk.configuration = configured_with("mode: auto, policy: own") + &policy;
        let kinds = ["Service", "PersistentVolumeClaim"];
        shop.lists
            .extend(kinds.map(|it| listed(KindVersion::new("v1", it))));
        let first = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web-1-a", "namespace": "shop", "uid": "web-1-a"}});
        let mut ward = Self {
            shop,
            line: Vec::new(),
            commits: Vec::new(),
            has_pods: true,
            is_focused: false,
            hangs: false,
            others: Vec::new(),
            dress: |_| {},
            version: 1,
            rolled_out_at: 0,
            pods: vec![first],
        };
        ward.push(text, "Open the shop\n");
        ward.pass(6 * MINUTE_MS);
        ward
    }

    /// The last hours had these figures.
    pub(crate) fn remember(&mut self, hours: i64, vitals: Vitals) -> &mut Self {
        self.remember_between(hours, 0, vitals)
    }

    /// The same from so many hours ago until so many.
    pub(crate) fn remember_between(&mut self, from: i64, until: i64, vitals: Vitals) -> &mut Self {
        let now = self.shop.desk.now;
        let times: Vec<i64> = (12 * until + 1..=12 * from)
            .rev()
            .map(|step| now - step * 5 * MINUTE_MS)
            .collect();
        let series = self.series(&times, vitals);
        measure(&mut self.shop, Moment::Past, Ok(series));
        self
    }

    /// The member starts anew, and knows nothing of the metrics.
    pub(crate) fn restart(&mut self) -> &mut Self {
        let old = std::mem::replace(&mut self.shop.desk, Desk::new("main"));
        let configuration = old.configuration.clone();
        let (deployment, (head, text)) =
            (self.shop.deployment().clone(), self.line.last().unwrap());
        let (revision, tree) = (head.revision.0.as_str(), head.tree.id.0.as_str());
        let desk = &mut self.shop.desk;
        *desk = old.restarted("main");
        desk.configuration.clone_from(&configuration);
        let mut asked = desk.wait(1000);
        asked.extend(desk.tell(Event::Fetched {
            repository: REPOSITORY.into(),
            outcome: Ok((revision.into(), Some(Relation::Same))),
        }));
        asked.extend(desk.load_trees(
            REPOSITORY,
            revision,
            &configuration,
            listing(&[("apps/web", tree)]),
        ));
        asked.extend(desk.wait(1000));
        asked.extend(desk.read_tree(revision, tree, text));
        asked.extend(desk.wait(1000));
        asked.extend(desk.cluster_tells());
        asked.extend(desk.cluster_sees(deployment.clone()));
        self.is_focused = false;
        self.show_pods();
        for list in self.shop.lists.clone() {
            self.cluster_tells(list);
        }
        self.pass(5000);
        if self.shop.desk.applying.is_some() {
            asked.extend(self.shop.desk.apply_succeeds());
            asked.extend(self.shop.desk.cluster_sees(deployment));
        }
        self.answer(asked);
        self
    }

    pub(crate) fn text(&self) -> &str {
        self.line.last().map_or("", |(_, text)| text)
    }

    /// A commit lands, and the controllers follow it.
    pub(crate) fn push(&mut self, text: &str, message: &str) {
        let (revision, tree) = (self.next_revision(), format!("w{}", file(text).blob.0));
        let trailers = message.lines().filter(|it| it.starts_with("Regraft-"));
        let commit = Commit {
            revision: revision.clone(),
            parent: None,
            author: "Ada <ada@example.com>".to_owned(),
            committed_at: Timestamp(self.shop.desk.now),
            message: message.to_owned(),
            trailers: trailers
                .filter_map(|it| it.split_once(": "))
                .map(|(key, it)| (key.to_owned(), it.to_owned()))
                .collect(),
            tree: SourceTree {
                revision: revision.clone(),
                id: TreeId(tree.clone()),
                files: [(PATH.to_owned(), file(text))].into(),
                ..SourceTree::default()
            },
        };
        self.line.push((commit, text.to_owned()));
        let template = self.shop.deployment()["spec"]["template"].clone();
        let asked = self.shop.push(&revision.0, &tree, text);
        if template != self.shop.deployment()["spec"]["template"] {
            (self.version, self.rolled_out_at) = (self.version + 1, self.shop.desk.now);
        }
        self.show_pods();
        self.answer(asked);
    }

    /// A commit lands that changes only the desk's configuration.
    pub(crate) fn push_configuration(&mut self, message: &str) {
        let (mut commit, text) = self.line[self.line.len() - 1].clone();
        (commit.revision, commit.message) = (self.next_revision(), message.to_owned());
        let trees = listing(&[("apps/web", &commit.tree.id.0)]);
        let revision = commit.revision.clone();
        self.line.push((commit, text));
        let desk = &mut self.shop.desk;
        desk.tell(Event::Fetched {
            repository: REPOSITORY.into(),
            outcome: Ok((revision.clone(), Some(Relation::Descends))),
        });
        let asked = desk.load_trees(REPOSITORY, &revision.0, &desk.configuration.clone(), trees);
        self.answer(asked);
    }

    pub(crate) fn pods(&self) -> &[Value] {
        &self.pods
    }

    /// Plays a script: a reading each minute, and a close look each quarter of it while regraft asks for one.
    pub(crate) fn play(&mut self, minutes: i64, script: impl Fn(Now<'_>) -> Vitals) {
        let began = self.shop.desk.now;
        let mut read_at = began;
        while self.shop.desk.now < began + minutes * MINUTE_MS {
            self.pass(MINUTE_MS / 4);
            let (at, text) = (self.shop.desk.now, self.text().to_owned());
            let now = Now {
                minutes: (at - began) as f64 / MINUTE_MS as f64,
                age: (at - began.max(self.rolled_out_at)) as f64 / MINUTE_MS as f64,
                pods: self.pods.len() as f64,
                text: &text,
                pod: None,
            };
            if at >= read_at + MINUTE_MS {
                read_at = at;
                let series = self.series(&[at], script(now));
                let asked = measure(&mut self.shop, Moment::Now, Ok(series));
                self.answer(asked);
            }
            if self.is_focused && self.has_pods {
                let each = (0..self.pods.len()).map(|pod| {
                    (
                        pod,
                        script(Now {
                            pod: Some(pod),
                            ..now
                        }),
                    )
                });
                let samples = each
                    .flat_map(|(pod, vitals)| samples(&self.pods[pod], vitals))
                    .collect();
                self.tell(Event::MeasuredClosely {
                    cluster: "eu".into(),
                    spec: MetricsSpec::default(),
                    samples,
                });
            }
        }
    }

    /// Time goes on without metrics.
    pub(crate) fn pass(&mut self, millis: i64) {
        for _ in 0..millis / 5000 {
            let asked = self.shop.desk.wait(5000);
            self.answer(asked);
        }
    }

    pub(crate) fn tell(&mut self, event: Event) {
        let asked = self.shop.desk.tell(event);
        self.answer(asked);
    }

    pub(crate) fn cluster_tells(&mut self, event: ClusterEvent) {
        let cluster = "eu".into();
        self.tell(Event::Cluster { cluster, event });
    }

    /// The subjects of regraft's commits.
    pub(crate) fn subjects(&self) -> Vec<&str> {
        self.commits
            .iter()
            .filter_map(|(_, it)| it.message.lines().next())
            .collect()
    }

    pub(crate) fn incidents(&self) -> Vec<Incident> {
        let mut all: Vec<Incident> = self.shop.desk.view().incidents.values().cloned().collect();
        all.sort_by_key(|it| it.opened_at);
        all
    }

    /// Each incident with its cause and its end.
    pub(crate) fn stories(&self) -> Vec<String> {
        let story = |it: &Incident| {
            let likeliest = it.diagnosis.as_ref().and_then(|it| it.likeliest());
            let cause = likeliest.map_or("unknown".to_owned(), |it| {
                format!("{} {}", it.cause, it.subject)
            });
            let end = it
                .outcome
                .as_ref()
                .map_or(it.phase.to_string(), |it| it.kind.to_string());
            format!("{}, {}: {end}", it.class, cause.trim_end())
        };
        self.incidents().iter().map(story).collect()
    }

    /// The file that a commit of regraft makes.
    pub(crate) fn made_by(&self, request: &CommitRequest) -> String {
        let edit = &request.edits[0];
        let held = |blob: &_| {
            let mut texts = self.line.iter().rev().map(|(_, text)| text);
            texts
                .find(|it| file(it).blob == *blob)
                .map(String::as_bytes)
        };
        String::from_utf8(match edit.parts.is_empty() {
            true => held(edit.after.as_ref().unwrap()).unwrap().to_vec(),
            false => assemble(&edit.parts, held).unwrap(),
        })
        .unwrap()
    }

    /// The cluster has as many pods of the newest version as the Deployment asks for.
    pub(crate) fn show_pods(&mut self) {
        let (set, replicas) = (
            self.controller(),
            self.shop.deployment()["spec"]["replicas"].as_u64().unwrap(),
        );
        let owner = |kind: &str, name: &str| json!([{"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": true}]);
        self.shop.desk.cluster_sees(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "spec": {"replicas": replicas},
            "metadata": {"name": set, "namespace": "shop", "uid": set, "ownerReferences": owner("Deployment", "web"),
                "annotations": {"deployment.kubernetes.io/revision": self.version.to_string()}}}));
        let pod = |index: u64| {
            let name = format!("{set}-p{index}");
            let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": format!("node-{index}")},
                "metadata": {"name": name, "namespace": "shop", "uid": name, "labels": {"app": "web"},
                    "creationTimestamp": Timestamp(self.rolled_out_at).to_rfc3339(), "ownerReferences": owner("ReplicaSet", &set)},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}],
                    "containerStatuses": [{"name": "web", "ready": true, "restartCount": 0, "state": crate::shop::running()}]}});
            (self.dress)(&mut pod);
            pod
        };
        let pods: Vec<Value> = (0..replicas).map(pod).collect();
        for pod in &pods {
            self.shop.desk.cluster_sees(pod.clone());
        }
        for old in std::mem::replace(&mut self.pods, pods)
            .into_iter()
            .map(Object)
        {
            if !self
                .pods
                .iter()
                .any(|it| it["metadata"]["name"] == old.name())
            {
                let (kind, key) = (KindVersion::of(&old), old.key());
                self.cluster_tells(ClusterEvent::Gone { kind, key });
            }
        }
    }

    fn controller(&self) -> String {
        format!("web-bcdf{}", &"ghjklmnpq"[self.version..=self.version])
    }

    pub(crate) fn next_revision(&self) -> Revision {
        Revision(format!("{:08x}{:032x}", 0xABC0_0000 + self.line.len(), 0))
    }

    fn series(&self, times: &[i64], own: Vitals) -> Vec<Series> {
        let others = self
            .others
            .iter()
            .map(|(name, it)| ((*name).to_owned(), *it, 1.0));
        let all = others.chain([(self.controller(), own, self.pods.len() as f64)]);
        let of = |(controller, it, pods): (String, Vitals, f64)| {
            let values = [
                (Metric::Requests, it.requests),
                (Metric::Latency, it.latency),
                (Metric::Cpu, it.cpu),
                (Metric::Throttling, it.throttling),
                (Metric::MemoryShare, it.share),
                (Metric::Memory, it.share * 512.0 * 1024.0 * 1024.0),
                (Metric::Pods, pods),
            ];
            values.map(|(metric, value)| Series {
                namespace: "shop".to_owned(),
                controller: controller.clone(),
                metric,
                values: times.iter().map(|at| (Timestamp(*at), value)).collect(),
            })
        };
        all.flat_map(of).collect()
    }

    fn answer(&mut self, asked: Vec<Effect>) {
        for effect in asked {
            match effect {
                Effect::Focus { workloads, .. } => self.is_focused = !workloads.is_empty(),
                Effect::Fetch { .. } => self.tell(Event::Fetched {
                    repository: REPOSITORY.into(),
                    outcome: Ok((
                        self.line[self.line.len() - 1].0.revision.clone(),
                        Some(Relation::Same),
                    )),
                }),
                Effect::History {
                    incident, from, to, ..
                } => self.tell(Event::HistoryRead {
                    outcome: self
                        .history(&from, &to)
                        .ok_or(HistoryError::TooLong { limit: 1 }),
                    incident,
                    from,
                    to,
                }),
                Effect::Commit {
                    incident, request, ..
                } => self.commit(incident, *request),
                _ => {}
            }
        }
    }

    fn history(&self, from: &Revision, to: &Revision) -> Option<History> {
        let at = |revision: &Revision| {
            self.line
                .iter()
                .position(|(it, _)| it.revision == *revision)
        };
        let line = &self.line[at(from)?..=at(to)?];
        Some(History {
            from: from.clone(),
            to: to.clone(),
            base: line[0].0.tree.clone(),
            commits: line[1..].iter().map(|(it, _)| it.clone()).collect(),
            tip: line[line.len() - 1].0.tree.clone(),
        })
    }

    /// An edit of the file lands. A proposal stays on its branch, and an operation is only noted.
    fn commit(&mut self, incident: IncidentId, request: CommitRequest) {
        if self.commits.iter().any(|(_, it)| it.key == request.key) {
            return;
        }
        self.commits.push((self.shop.desk.now, request.clone()));
        let is_pushed = request.push_to == request.branch;
        if self.hangs || (is_pushed && request.edits[0].path != PATH) {
            return;
        }
        let revision = if is_pushed {
            self.next_revision()
        } else {
            Revision("f".repeat(40))
        };
        self.shop.desk.tell(Event::Committed {
            incident,
            key: request.key.clone(),
            outcome: CommitOutcome::Committed(revision),
        });
        if is_pushed {
            self.push(&self.made_by(&request), &request.message);
        }
    }
}

/// With the id that Git gives it: vetoes are told by that.
fn file(text: &str) -> SourceFile {
    SourceFile {
        blob: regraft_remedy::blob_id(text.as_bytes()),
        ..crate::desk::file(text)
    }
}

fn samples(pod: &Value, it: Vitals) -> [Sample; 3] {
    let gauges = [
        (Gauge::Latency, it.latency),
        (Gauge::MemoryShare, it.share),
        (Gauge::Throttling, it.throttling),
    ];
    gauges.map(|(gauge, value)| Sample {
        namespace: "shop".to_owned(),
        name: pod["metadata"]["name"].as_str().unwrap().to_owned(),
        container: "web".to_owned(),
        gauge,
        value,
    })
}
