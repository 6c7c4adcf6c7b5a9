//! `Operation`: a task that members carry out once, or keep in effect while it is in Git.

use crate::fields::{Fields, Reader, excerpt};
use crate::spec;
use crate::yaml::{Content, Node, Position};
use regraft_model::operation::{Incarnation, Operation, Task};
use regraft_model::workload::DEPLOYMENT;
use regraft_model::{
    Application, ClusterName, Fleet, Object, ObjectKey, Problem, Seconds, Severity, Timestamp,
};

/// Longest name in Kubernetes, in bytes.
const MAX_NAME_BYTES: usize = 253;

/// Reads `spec`. An operation whose application or cluster has left gives a warning: an error would keep them from leaving.
pub(crate) fn operation(
    reader: &mut Reader<'_>,
    name: &str,
    fields: Fields<'_>,
    fleet: &Fleet,
    warnings: &mut Vec<Problem>,
) -> Option<Operation> {
    let named = reader.required(fields, "application");
    let application = named.and_then(|(name, _)| fleet.applications.get(&name.into()));
    let clusters = clusters(reader, fields);
    let expires_at = expires_at(reader, fields);
    let timeout = reader.duration(fields, "timeout", Seconds(1)..=Seconds(30 * 24 * 3600));
    let namespace = application.map_or("default", |app| &app.namespace);
    let task = task(reader, fields, namespace);
    let ((named, named_at), clusters, (task, task_at)) = (named?, clusters?, task?);
    let operation = Operation {
        name: name.to_owned(),
        application: named.into(),
        clusters: clusters.iter().map(|(name, _)| name.clone()).collect(),
        expires_at: expires_at?,
        timeout,
        task,
    };
    if let Some(refusal) = application.and_then(|app| operation.refusal(app)) {
        reader.fail(task_at, refusal.reason, refusal.message, refusal.action);
    }
    if fleet.operations.len() >= Operation::MAX {
        let message = format!("there are more than {} operations", Operation::MAX);
        reader.fail(
            fields.at(),
            "TooManyOperations",
            message,
            "delete those that have finished",
        );
    }
    let idle = idle(application, (named, named_at), &clusters);
    warnings.extend(idle.map(|(at, message)| Problem {
        location: at.of(reader.file),
        severity: Severity::Warning,
        reason: "UnknownReference".to_owned(),
        message,
        action: "correct the name, or delete this Operation from its file".to_owned(),
    }));
    Some(operation)
}

/// The first reference to an application or a cluster that cannot run the operation.
fn idle(
    application: Option<&Application>,
    (named, named_at): (&str, Position),
    clusters: &[(ClusterName, Position)],
) -> Option<(Position, String)> {
    let Some(application) = application else {
        let message = format!(
            "there is no valid Application `{}` to carry out the operation",
            excerpt(named)
        );
        return Some((named_at, message));
    };
    let (cluster, at) = clusters
        .iter()
        .find(|(name, _)| !application.clusters.contains(name))?;
    let cluster = excerpt(cluster.as_str());
    Some((
        *at,
        format!("application `{named}` does not run in `{cluster}`"),
    ))
}

fn clusters(reader: &mut Reader<'_>, fields: Fields<'_>) -> Option<Vec<(ClusterName, Position)>> {
    let is_empty = |node: &Node| node.content == Content::List(Vec::new());
    if fields.get("clusters").is_none_or(is_empty) {
        reader.missing(fields, "clusters");
        return None;
    }
    let listed = reader.texts(fields, "clusters")?.into_iter();
    Some(listed.map(|(name, at)| (name.into(), at)).collect())
}

fn expires_at(reader: &mut Reader<'_>, fields: Fields<'_>) -> Option<Timestamp> {
    let (text, at) = reader.required(fields, "expiresAt")?;
    let parsed = Timestamp::parse_rfc3339(text);
    if parsed.is_none() {
        let message = format!(
            "`spec.expiresAt` is `{}`, which is not a time",
            excerpt(text)
        );
        reader.fail(at, "NotATime", message, "write it as 2026-01-31T18:00:00Z");
    }
    parsed
}

/// `namespace` is the application's: workloads and pods are there unless they name another.
fn task(reader: &mut Reader<'_>, spec: Fields<'_>, namespace: &str) -> Option<(Task, Position)> {
    let node = present(reader, spec, "task")?;
    let names = spec::Task::NAMES;
    let known = reader.problems.len();
    let tasks = reader.fields(node, "spec.task", names)?;
    let mut written = names
        .iter()
        .filter_map(|name| Some((name, tasks.get(name)?)));
    let (Some((name, written)), None) = (written.next(), written.next()) else {
        if reader.problems.len() == known {
            let action = format!("write one of: {}", names.join(", "));
            reader.fail(
                node.at,
                "NotOneTask",
                "`spec.task` must have exactly one task",
                action,
            );
        }
        return None;
    };
    let path = format!("spec.task.{name}");
    let known = match *name {
        "cordon" | "drain" | "replaceNode" => spec::NodeTask::NAMES,
        "evict" => spec::Evict::NAMES,
        "replacePod" => spec::ReplacePod::NAMES,
        _ => spec::ObjectTask::NAMES,
    };
    let fields = reader.fields(written, &path, known)?;
    let mut parts = Parts {
        reader,
        fields,
        path: &path,
    };
    let task = match *name {
        "cordon" => Task::Cordon {
            node: parts.node()?,
        },
        "drain" => Task::Drain {
            node: parts.node()?,
        },
        "replaceNode" => Task::ReplaceNode {
            node: parts.node()?,
        },
        "evict" => {
            let (node, pods) = (parts.node(), parts.pods(namespace));
            Task::Evict {
                node: node?,
                pods: pods?,
            }
        }
        _ => parts.of_workload(name, namespace)?,
    };
    Some((task, node.at))
}

fn present<'n>(reader: &mut Reader<'_>, fields: Fields<'n>, name: &str) -> Option<&'n Node> {
    let node = fields.get(name);
    if node.is_none() {
        reader.missing(fields, name);
    }
    node
}

/// Reads the fields of one task.
struct Parts<'a, 'r> {
    reader: &'a mut Reader<'r>,
    fields: Fields<'a>,
    path: &'a str,
}

impl Parts<'_, '_> {
    fn of_workload(&mut self, task: &str, namespace: &str) -> Option<Task> {
        let workload = self.workload(namespace)?;
        if task == "replacePod" {
            let pod = present(self.reader, self.fields, "pod")?;
            let pod = self.incarnation(pod, "pod", Some(&workload.namespace))?;
            return Some(Task::ReplacePod { workload, pod });
        }
        let object = self.object(&workload.namespace)?;
        Some(match task {
            "isolate" => Task::Isolate { workload, object },
            "run" => Task::Run { workload, object },
            _ => Task::BreakCircuit { workload, object },
        })
    }

    fn node(&mut self) -> Option<Incarnation> {
        let node = present(self.reader, self.fields, "node")?;
        self.incarnation(node, "node", None)
    }

    fn pods(&mut self, namespace: &str) -> Option<Vec<Incarnation>> {
        let node = present(self.reader, self.fields, "pods")?;
        let Content::List(items) = &node.content else {
            self.reader
                .wrong_type(node, &format!("{}.pods", self.path), "a list of pods");
            return None;
        };
        let pods = items.iter();
        pods.map(|pod| self.incarnation(pod, "pods[]", Some(namespace)))
            .collect()
    }

    /// A pod has a default namespace; a node has none.
    fn incarnation(
        &mut self,
        node: &Node,
        field: &str,
        namespace: Option<&str>,
    ) -> Option<Incarnation> {
        let path = format!("{}.{field}", self.path);
        let known = namespace.map_or(spec::Node::NAMES, |_| spec::Pod::NAMES);
        let fields = self.reader.fields(node, &path, known)?;
        let (name, uid) = (
            self.name(fields, "name", None),
            self.name(fields, "uid", None),
        );
        let namespace = match namespace {
            Some(_) => self.name(fields, "namespace", namespace)?,
            None => String::new(),
        };
        Some(Incarnation {
            namespace,
            name: name?,
            uid: uid?,
        })
    }

    fn workload(&mut self, namespace: &str) -> Option<ObjectKey> {
        let node = present(self.reader, self.fields, "workload")?;
        let path = format!("{}.workload", self.path);
        let fields = self.reader.fields(node, &path, spec::Workload::NAMES)?;
        let group = self
            .reader
            .text(fields, "group")
            .map_or(DEPLOYMENT.group, |(group, _)| group);
        Some(ObjectKey {
            group: group.to_owned(),
            kind: self.name(fields, "kind", Some(DEPLOYMENT.kind))?,
            namespace: self.name(fields, "namespace", Some(namespace))?,
            name: self.name(fields, "name", None)?,
        })
    }

    fn object(&mut self, namespace: &str) -> Option<Object> {
        let node = present(self.reader, self.fields, "object")?;
        let path = format!("{}.object", self.path);
        self.reader.fields(node, &path, spec::Object::NAMES)?;
        let mut object = node.clone().into_value();
        if let Some(metadata) = object
            .get_mut("metadata")
            .and_then(|value| value.as_object_mut())
        {
            metadata.entry("namespace").or_insert(namespace.into());
        }
        Some(Object(object))
    }

    /// A name, a kind or a UID. It becomes part of paths and messages.
    fn name(&mut self, fields: Fields<'_>, field: &str, default: Option<&str>) -> Option<String> {
        if let (None, Some(default)) = (fields.get(field), default) {
            return Some(default.to_owned());
        }
        let (text, at) = self.reader.required(fields, field)?;
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:".contains(c);
        if text.len() > MAX_NAME_BYTES || !text.chars().all(is_plain) {
            let message = format!(
                "`{field}` is `{}`, which is not a valid name",
                excerpt(text)
            );
            self.reader.fail(
                at,
                "InvalidName",
                message,
                "copy it from `kubectl get -o yaml`",
            );
            return None;
        }
        Some(text.to_owned())
    }
}
