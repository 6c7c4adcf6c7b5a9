//! What runs now: the tree of a target down to its pods, with events, logs and manifests.
//!
//! Guarantees: every text from a cluster is redacted here, and a Secret or a decrypted object shows no value.

use crate::object::ObjectDocument;
use regraft_model::confidential::hidden;
use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::text::{SecretValues, one_line, redact, redact_fields, truncate};
use regraft_model::{Health, Object, ObjectKey, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Most events in an answer; the newest stay.
const MAX_EVENTS: usize = 200;
/// Longest line of a log, and longest message of an event, in bytes.
const MAX_LINE_BYTES: usize = 4096;
/// In place of a value.
const HIDDEN: &str = "(hidden)";
/// It repeats the whole object, with its values.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The objects of one application in one cluster, down to the pods.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TreeDocument {
    /// The application.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// Each object is followed by its descendants.
    pub nodes: Vec<NodeDocument>,
}

/// One object of a tree.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeDocument {
    /// Its name and its health.
    #[serde(flatten)]
    pub object: ObjectDocument,
    /// 0 for an object in Git, 1 for one that it owns, and so on.
    pub depth: usize,
    /// When it was created.
    pub created_at: Option<Timestamp>,
    /// Its ready pods, or a pod's ready containers.
    pub ready: Option<Ready>,
    /// The containers of a pod, those that initialise it first.
    pub containers: Vec<ContainerDocument>,
}

/// How many of the wanted pods or containers are ready. During a rollout, old pods count too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Ready {
    /// The ready ones.
    pub ready: usize,
    /// The wanted ones.
    pub wanted: usize,
}

/// One container of a pod.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ContainerDocument {
    /// Its name.
    pub name: String,
    /// The image that it runs, or tries to.
    pub image: String,
    /// Whether it is ready, or has initialised the pod.
    pub is_ready: bool,
    /// Whether it initialises the pod.
    pub is_init: bool,
    /// How often it was restarted.
    pub restarts: u64,
    /// Kubernetes' reason, such as `ImagePullBackOff`, while the container has never started. It has no log then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_started: Option<String>,
}

/// The events of a tree.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EventsDocument {
    /// The cluster.
    pub cluster: ClusterName,
    /// Oldest first.
    pub events: Vec<EventDocument>,
}

/// One event of Kubernetes, or one of regraft.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EventDocument {
    /// When it last happened.
    pub at: Timestamp,
    /// Whether its type is Warning.
    pub is_warning: bool,
    /// Its reason.
    pub reason: String,
    /// Its object, as `KIND/NAME`.
    pub object: String,
    /// Its message.
    pub message: String,
    /// How often it happened.
    pub count: u64,
}

/// The end of one container's log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LogsDocument {
    /// The cluster.
    pub cluster: ClusterName,
    /// The pod.
    pub pod: String,
    /// The container.
    pub container: String,
    /// Whether it is the log of the run before the last restart.
    pub is_previous: bool,
    /// Oldest first.
    pub lines: Vec<LogLine>,
    /// Whether the read met its limit, so that earlier lines may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut: bool,
}

/// One line of a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogLine {
    /// Its time in RFC 3339, with the kubelet's nanoseconds; empty if it has none.
    pub time: String,
    /// Its text, without secrets that regraft recognises.
    pub text: String,
    /// Whether the text has lost its end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut: bool,
}

/// One live object.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ManifestDocument {
    /// The object as YAML, without secrets and field managers.
    pub yaml: String,
}

impl TreeDocument {
    /// Joins nodes, each with its depth and its live object, and counts the ready pods below each.
    pub fn new(
        (application, cluster): (ApplicationName, ClusterName),
        nodes: impl Iterator<Item = (usize, ObjectDocument, Option<Object>)>,
    ) -> Self {
        let (mut nodes, wanted): (Vec<_>, Vec<_>) = nodes
            .map(|(depth, object, live)| {
                let wanted = live.as_ref().and_then(wanted_pods);
                (NodeDocument::new(depth, object, live.as_ref()), wanted)
            })
            .unzip();
        for (index, wanted) in wanted.into_iter().enumerate() {
            let pods = Vec::from_iter(descendants(&nodes, index).filter(|node| node.is_pod()));
            let ready = pods.iter().filter(|pod| pod.serves()).count();
            if let Some(wanted) = wanted {
                nodes[index].ready = Some(Ready { ready, wanted });
            }
        }
        Self {
            application,
            cluster,
            nodes,
        }
    }

    /// The position of an object, by any name that a view prints: `NAME`, `KIND/NAME`, `NAMESPACE/NAME`,
    /// `KIND/NAMESPACE/NAME` or `KIND NAMESPACE/NAME`. A kind may be in any case, and may have its group.
    #[must_use]
    pub fn position(&self, named: &str) -> Option<usize> {
        let find = |kind: Option<&str>, namespace: Option<&str>, name: &str| {
            self.nodes.iter().position(|NodeDocument { object, .. }| {
                let is_kind = |kind: &str| {
                    let (kind, group) = kind.split_once('.').unwrap_or((kind, &object.group));
                    object.kind.eq_ignore_ascii_case(kind) && object.group == group
                };
                object.name == name
                    && kind.is_none_or(is_kind)
                    && namespace.is_none_or(|namespace| object.namespace == namespace)
            })
        };
        match named.split(['/', ' ']).collect::<Vec<_>>()[..] {
            [name] => find(None, None, name),
            [first, name] => {
                find(Some(first), None, name).or_else(|| find(None, Some(first), name))
            }
            [kind, namespace, name] => find(Some(kind), Some(namespace), name),
            _ => None,
        }
    }

    /// An object and its descendants; all objects without one.
    #[must_use]
    pub fn below(&self, position: Option<usize>) -> &[NodeDocument] {
        match position {
            Some(first) => &self.nodes[first..=first + descendants(&self.nodes, first).count()],
            None => &self.nodes,
        }
    }

    /// The object in Git that an object belongs to.
    #[must_use]
    pub fn root_of(&self, position: usize) -> Option<&NodeDocument> {
        self.nodes[..=position].iter().rfind(|node| node.depth == 0)
    }
}

fn descendants(nodes: &[NodeDocument], index: usize) -> impl Iterator<Item = &NodeDocument> {
    let depth = nodes[index].depth;
    nodes[index + 1..]
        .iter()
        .take_while(move |node| node.depth > depth)
}

fn wanted_pods(object: &Object) -> Option<usize> {
    let wanted = object
        .number("/spec/replicas")
        .or_else(|| object.number("/status/desiredNumberScheduled"));
    usize::try_from(wanted?).ok()
}

impl NodeDocument {
    fn new(depth: usize, mut object: ObjectDocument, live: Option<&Object>) -> Self {
        object.message = redact(&object.message);
        let containers = live
            .filter(|_| object.kind == "Pod")
            .map(containers)
            .unwrap_or_default();
        let main = containers.iter().filter(|container| !container.is_init);
        let ready = Ready {
            ready: main.clone().filter(|container| container.is_ready).count(),
            wanted: main.count(),
        };
        Self {
            object,
            depth,
            created_at: live.and_then(|live| {
                Timestamp::parse_rfc3339(live.text("/metadata/creationTimestamp"))
            }),
            ready: (ready.wanted > 0).then_some(ready),
            containers,
        }
    }

    /// Its key.
    #[must_use]
    pub fn key(&self) -> ObjectKey {
        let ObjectDocument {
            group,
            kind,
            namespace,
            name,
            ..
        } = self.object.clone();
        ObjectKey {
            group,
            kind,
            namespace,
            name,
        }
    }

    fn is_pod(&self) -> bool {
        self.object.kind == "Pod"
    }

    fn serves(&self) -> bool {
        self.ready
            .is_some_and(|containers| containers.ready == containers.wanted)
    }

    /// The pod whose log most likely explains a failure: one that is not well, with the most restarts.
    #[must_use]
    pub fn worst_pod(nodes: &[Self]) -> Option<&Self> {
        let pods = nodes
            .iter()
            .rev()
            .filter(|node| !node.containers.is_empty());
        pods.max_by_key(|pod| {
            let restarts: u64 = pod
                .containers
                .iter()
                .map(|container| container.restarts)
                .sum();
            (pod.object.health != Health::Healthy, restarts)
        })
    }

    /// The first container that is not ready, or else the first main one.
    #[must_use]
    pub fn worst_container(&self) -> Option<&ContainerDocument> {
        let mut all = self.containers.iter();
        let unready = all.clone().find(|container| !container.is_ready);
        unready.or_else(|| all.find(|container| !container.is_init))
    }
}

fn containers(pod: &Object) -> Vec<ContainerDocument> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let lists = [
        (
            "/spec/initContainers",
            "/status/initContainerStatuses",
            true,
        ),
        ("/spec/containers", "/status/containerStatuses", false),
    ];
    let mut found = Vec::new();
    for (specs, statuses, is_init) in lists {
        let (specs, statuses) = (pod.list(specs), pod.list(statuses));
        for named in if specs.is_empty() { statuses } else { specs } {
            let status = statuses
                .iter()
                .find(|status| status["name"] == named["name"])
                .unwrap_or(&Value::Null);
            // A runtime may report only the digest.
            let running = Some(text(&status["image"]))
                .filter(|image| !image.is_empty() && !image.starts_with("sha256:"));
            let restarts = status["restartCount"].as_u64().unwrap_or_default();
            let has_run = restarts > 0 || status["lastState"]["terminated"].is_object();
            let waiting = status["state"]["waiting"]["reason"].as_str();
            found.push(ContainerDocument {
                name: text(&named["name"]),
                image: running.unwrap_or_else(|| text(&named["image"])),
                is_ready: status["ready"] == true,
                is_init,
                restarts,
                not_started: if has_run {
                    None
                } else {
                    waiting.map(str::to_owned)
                },
            });
        }
    }
    found
}

impl EventsDocument {
    /// The events of these nodes, also those of their pods that are gone, beside regraft's `own`.
    #[must_use]
    pub fn new(
        cluster: ClusterName,
        nodes: &[NodeDocument],
        all: &[Object],
        own: Vec<EventDocument>,
    ) -> Self {
        let keys = nodes
            .iter()
            .map(|NodeDocument { object, .. }| (&*object.kind, &*object.namespace, &*object.name));
        let keys = std::collections::BTreeSet::from_iter(keys);
        let is_ours = |event: &&Object| {
            let [kind, namespace, name] = ["kind", "namespace", "name"]
                .map(|field| event.text(&format!("/involvedObject/{field}")));
            let owner = name
                .rsplit_once('-')
                .filter(|_| kind == "Pod")
                .map(|(owner, _)| owner);
            let is_owner = |node: &NodeDocument| {
                node.ready.is_some()
                    && node.object.namespace == namespace
                    && Some(&*node.object.name) == owner
                    && node.depth > 0
            };
            keys.contains(&(kind, namespace, name)) || nodes.iter().any(is_owner)
        };
        let mut events =
            Vec::from_iter(all.iter().filter(is_ours).map(EventDocument::of).chain(own));
        events.sort_by_key(|event| event.at);
        events.drain(..events.len().saturating_sub(MAX_EVENTS));
        Self { cluster, events }
    }
}

impl EventDocument {
    fn of(event: &Object) -> Self {
        let times = [
            "/series/lastObservedTime",
            "/lastTimestamp",
            "/eventTime",
            "/metadata/creationTimestamp",
        ];
        let count = event
            .number("/series/count")
            .or_else(|| event.number("/count"));
        Self {
            at: times
                .iter()
                .find_map(|field| Timestamp::parse_rfc3339(event.text(field)))
                .unwrap_or_default(),
            is_warning: event.text("/type") == "Warning",
            reason: one_line(event.text("/reason")),
            object: format!(
                "{}/{}",
                event.text("/involvedObject/kind"),
                event.text("/involvedObject/name")
            ),
            message: truncate(&redact(&one_line(event.text("/message"))), MAX_LINE_BYTES),
            count: count.map_or(1, i64::unsigned_abs),
        }
    }
}

impl LogLine {
    /// Splits a log whose lines begin with their times.
    #[must_use]
    pub fn all(log: &str) -> Vec<Self> {
        let mut is_in_key = false;
        let lines = log.lines().map(|line| {
            let stamped = line
                .split_once(' ')
                .filter(|(time, _)| Timestamp::parse_rfc3339(time).is_some());
            let (time, mut text) = stamped.unwrap_or(("", line));
            let marks = |mark: &str| text.contains(mark) && text.contains("PRIVATE KEY");
            let (begins, ends) = (marks("-----BEGIN"), marks("-----END"));
            if is_in_key {
                text = HIDDEN;
            }
            is_in_key = (is_in_key || begins) && !ends;
            let text = redact(&without_colours(text));
            Self {
                time: time.to_owned(),
                text: truncate(&text, MAX_LINE_BYTES),
                is_cut: text.len() > MAX_LINE_BYTES,
            }
        });
        lines.collect()
    }
}

/// A live object without secrets. `root` is the object in Git that it belongs to: a pod repeats that one's values.
#[must_use]
pub fn shown_object(mut object: Object, root: &Object) -> Value {
    let is_secret = |object: &Object| object.is_confidential() || object.kind() == "Secret";
    let hides_all = is_secret(&object) || is_secret(root);
    if let Some(metadata) = object.0.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
        let annotations = metadata
            .get_mut("annotations")
            .and_then(Value::as_object_mut);
        annotations.map(|annotations| annotations.remove(LAST_APPLIED));
    }
    if hides_all {
        return hidden(&object.0, None);
    }
    redact_fields(&mut object.0, &SecretValues::default());
    object.0
}

/// Hides the data of a ConfigMap and the values of variables. Another deployer may have decrypted or substituted them.
pub fn hide_settings(value: &mut Value) {
    if value["kind"] == "ConfigMap" {
        *value = hidden(value, None);
    } else if let Value::Object(fields) = value {
        let variables = fields
            .get_mut("env")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten();
        for value in variables.filter_map(|variable| variable.get_mut("value")) {
            *value = HIDDEN.into();
        }
        fields.values_mut().for_each(hide_settings);
    } else if let Value::Array(items) = value {
        items.iter_mut().for_each(hide_settings);
    }
}

/// Drops the sequences that colour a terminal. Other control characters stay, and views spell them out.
fn without_colours(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let end = part.trim_start_matches(|c: char| c.is_ascii_digit() || ";:".contains(c));
        match end.strip_prefix(['m', 'K']) {
            Some(rest) => text + rest,
            None => text + "\u{1b}[" + part,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_container_that_never_ran_says_why_it_has_not_started() {
        let waiting = |reason: &str, restarts: u64| json!({"name": reason, "restartCount": restarts, "state": {"waiting": {"reason": reason}}});
        let statuses = [
            waiting("ImagePullBackOff", 0),
            waiting("CrashLoopBackOff", 2),
        ];
        let pod = Object(json!({"status": {"containerStatuses": statuses}}));
        let reasons = containers(&pod)
            .into_iter()
            .map(|container| container.not_started);
        let expected = [Some("ImagePullBackOff".to_owned()), None];
        assert_eq!(reasons.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn an_object_is_found_by_every_name_that_a_view_prints() {
        let node = |group: &str, kind: &str| {
            json!({"group": group, "kind": kind, "namespace": "shop", "name": "web", "health": "Healthy", "reason": "",
                "message": "", "depth": 0, "containers": []})
        };
        let nodes = [node("", "Service"), node("apps", "Deployment")];
        let tree = json!({"application": "shop", "cluster": "eu", "nodes": nodes});
        let tree: TreeDocument = serde_json::from_value(tree).unwrap();
        for (name, position) in [
            ("shop/web", Some(0)),
            ("deployment/web", Some(1)),
            ("Deployment.apps/web", Some(1)),
            ("Deployment.apps shop/web", Some(1)),
            ("Deployment.other/web", None),
            ("other/web", None),
        ] {
            assert_eq!(tree.position(name), position, "{name}");
        }
    }

    #[test]
    fn a_manifest_shows_no_secret() {
        let container = json!({
            "image": "shop:1.2",
            "args": ["--password", "hunter2-a", "--token=hunter2-b", "--port", "80"],
            "env": [{"name": "DB_PASSWORD", "value": "hunter2-c"}, {"name": "DB", "value": "postgres://shop:hunter2-d@db/shop"}],
        });
        let metadata =
            json!({"name": "web", "managedFields": [], "annotations": {LAST_APPLIED: "hunter2-e"}});
        let pod = Object(
            json!({"kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}),
        );
        let shown = shown_object(pod.clone(), &pod).to_string();
        assert!(
            !shown.contains("hunter2") && !shown.contains("managedFields"),
            "{shown}"
        );
        assert!(
            shown.contains("shop:1.2") && shown.contains(r#""--port","80""#),
            "{shown}"
        );

        let secret = Object(
            json!({"kind": "Secret", "metadata": {"name": "web"}, "data": {"colour": "cmVk"}}),
        );
        assert_eq!(
            shown_object(secret.clone(), &secret)["data"]["colour"],
            "(hidden)"
        );
        assert!(!shown_object(pod, &secret).to_string().contains("shop:1.2"));
    }

    #[test]
    fn a_secret_value_is_hidden_with_all_its_words_and_lines() {
        let mark = |word: &str| format!("-----{word} PRIVATE KEY-----");
        let key = format!("{}\nhunter2\n{}\n", mark("BEGIN"), mark("END"));
        let data =
            json!({"tls.key": key, "password": "one hunter2\nhunter2", "colour": "dark red"});
        let mut settings = Object(json!({"kind": "ConfigMap", "data": data}));
        settings.0["data"]["app.yaml"] =
            "db.password=one hunter2\nsecret: |\n  hunter2\n\n  hunter2\nport: 5432\n".into();
        let shown = shown_object(settings.clone(), &settings).to_string();
        assert!(
            shown.contains("dark red")
                && shown.contains("port: 5432")
                && !shown.contains("hunter2"),
            "{shown}"
        );
    }

    #[test]
    fn another_deployers_settings_are_hidden() {
        let mut pod = json!({"spec": {"containers": [{"image": "shop:1.2", "env": [{"name": "COLOUR", "value": "red"}]}]}});
        let mut settings = json!({"kind": "ConfigMap", "data": {"colour": "red"}});
        hide_settings(&mut pod);
        hide_settings(&mut settings);
        let shown = format!("{pod} {settings}");
        assert!(
            shown.contains("shop:1.2") && shown.contains("COLOUR") && !shown.contains("red"),
            "{shown}"
        );
    }

    #[test]
    fn a_private_key_in_a_log_is_hidden_to_its_last_line() {
        let mark = |word: &str| format!("-----{word} PRIVATE KEY-----");
        let lines = LogLine::all(&format!(
            "{}\nshort==\n{}\nready\n",
            mark("BEGIN"),
            mark("END")
        ));
        assert_eq!((&*lines[1].text, &*lines[3].text), (HIDDEN, "ready"));
    }

    #[test]
    fn a_log_line_keeps_its_time_and_loses_its_secrets() {
        let lines = LogLine::all(
            "2026-01-31T18:00:00.123456789Z connecting with password=hunter2\nno time\n",
        );
        assert_eq!(lines[0].time, "2026-01-31T18:00:00.123456789Z");
        assert!(lines[0].text.starts_with("connecting") && !lines[0].text.contains("hunter2"));
        assert_eq!((&*lines[1].time, &*lines[1].text), ("", "no time"));
    }

    #[test]
    fn a_long_log_line_is_marked_as_cut() {
        let lines = LogLine::all(&format!("{}\nready\n", "word ".repeat(1000)));
        assert_eq!((lines[0].is_cut, lines[1].is_cut), (true, false));
    }

    #[test]
    fn a_log_loses_its_colours_before_it_is_redacted() {
        let lines =
            LogLine::all("\u{1b}[1;31mERR\u{1b}[0m \u{1b}[36mpassword=\u{1b}[mhunter2 \u{1b}[2J");
        assert_eq!(lines[0].text, "ERR password=[redacted] \u{1b}[2J");
    }
}
