//! The text of an operation's file. The same operation gives the same bytes, so an approval outlives a replan.

use crate::message::wrap;
use regraft_model::ObjectKey;
use regraft_model::config::CONFIG_API_VERSION;
use regraft_model::operation::{Incarnation, Operation, Task};
use regraft_render::{Style, spelled};
use serde_json::Value;

/// The file that holds an operation.
#[must_use]
pub fn text(operation: &Operation) -> String {
    let mut text = String::new();
    wrap(&mut text, "# ", &describe_task(&operation.task));
    wrap(&mut text, "# ", &veto_note(&operation.task));
    let clusters = operation
        .clusters
        .iter()
        .map(|cluster| word(cluster.as_str()));
    let mut lines = vec![
        format!("apiVersion: {CONFIG_API_VERSION}"),
        "kind: Operation".to_owned(),
        "metadata:".to_owned(),
        format!("  name: {}", word(&operation.name)),
        "spec:".to_owned(),
        format!("  application: {}", word(operation.application.as_str())),
        format!("  clusters: [{}]", clusters.collect::<Vec<_>>().join(", ")),
        format!("  expiresAt: \"{}\"", operation.expires_at.to_rfc3339()),
    ];
    if let Some(timeout) = operation.timeout {
        lines.push(format!("  timeout: {timeout}"));
    }
    lines.push("  task:".to_owned());
    lines.extend(indented(indented(task(&operation.task))));
    text + &lines.join("\n") + "\n"
}

/// Describes a task, for people. The file has these words, so rewording them voids the approval of a waiting proposal.
pub(super) fn describe_task(task: &Task) -> String {
    match task {
        Task::Cordon { node } => format!("regraft cordons node {}. Its pods stay.", node.name),
        Task::Drain { node } => format!(
            "regraft cordons node {}, and evicts its pods once, within their disruption budgets.",
            node.name
        ),
        Task::ReplaceNode { node } => format!(
            "regraft deletes the machine of node {} once. Karpenter or Cluster API drains the node, and makes another.",
            node.name
        ),
        Task::Evict { node, .. } => format!(
            "regraft evicts the named pods from node {} once, within their disruption budgets.",
            node.name
        ),
        Task::ReplacePod { pod, .. } => format!(
            "regraft starts a successor of pod {}, and evicts the pod once the successor is ready.",
            pod.name
        ),
        Task::BreakCircuit { workload, object } => format!(
            "regraft keeps the DestinationRule {} as a circuit breaker for {workload}.",
            object.name()
        ),
        Task::Isolate { workload, object } => format!(
            "regraft keeps the NetworkPolicy {} to isolate {workload}.",
            object.name()
        ),
        Task::Run { workload, object } => format!(
            "regraft starts the {} {} once, as a runbook for {workload}.",
            object.kind(),
            object.name()
        ),
    }
}

/// Describes the effect of removing a task's file, for people.
pub(super) fn describe_undo(task: &Task) -> String {
    match task {
        Task::Cordon { .. } | Task::Drain { .. } => "uncordons the node".to_owned(),
        Task::ReplaceNode { .. } => {
            "keeps the machine only if regraft has not deleted it yet".to_owned()
        }
        Task::Evict { .. } => "stops the evictions".to_owned(),
        Task::ReplacePod { .. } => "keeps the pod if it still runs".to_owned(),
        Task::BreakCircuit { object, .. }
        | Task::Isolate { object, .. }
        | Task::Run { object, .. } => {
            format!("deletes the {}", object.kind())
        }
    }
}

fn veto_note(task: &Task) -> String {
    format!(
        "`git revert`, or deleting this file, {}. That is a veto: regraft never repeats this operation on {}.",
        describe_undo(task),
        task.subject()
    )
}

fn task(task: &Task) -> Vec<String> {
    let (name, fields) = match task {
        Task::Cordon { node } => ("cordon", vec![format!("node: {}", incarnation(node))]),
        Task::Drain { node } => ("drain", vec![format!("node: {}", incarnation(node))]),
        Task::ReplaceNode { node } => ("replaceNode", vec![format!("node: {}", incarnation(node))]),
        Task::Evict { node, pods } => {
            let mut fields = vec![format!("node: {}", incarnation(node)), "pods:".to_owned()];
            fields.extend(pods.iter().map(|pod| format!("  - {}", incarnation(pod))));
            ("evict", fields)
        }
        Task::ReplacePod { workload, pod } => (
            "replacePod",
            vec![key(workload), format!("pod: {}", incarnation(pod))],
        ),
        Task::BreakCircuit { workload, object } => (
            "breakCircuit",
            [vec![key(workload)], entry("object", &object.0)].concat(),
        ),
        Task::Run { workload, object } => (
            "run",
            [vec![key(workload)], entry("object", &object.0)].concat(),
        ),
        Task::Isolate { workload, object } => (
            "isolate",
            [vec![key(workload)], entry("object", &object.0)].concat(),
        ),
    };
    [vec![format!("{name}:")], indented(fields)].concat()
}

fn incarnation(identity: &Incarnation) -> String {
    let namespace = match identity.namespace.as_str() {
        "" => String::new(),
        namespace => format!("namespace: {}, ", word(namespace)),
    };
    format!(
        "{{{namespace}name: {}, uid: {}}}",
        word(&identity.name),
        word(&identity.uid)
    )
}

fn key(workload: &ObjectKey) -> String {
    let group = match workload.group.as_str() {
        "apps" => String::new(),
        group => format!("group: {}, ", word(group)),
    };
    let [kind, namespace, name] =
        [&workload.kind, &workload.namespace, &workload.name].map(|text| word(text));
    format!("workload: {{{group}kind: {kind}, namespace: {namespace}, name: {name}}}")
}

/// A key with its value, in block style.
fn entry(key: &str, value: &Value) -> Vec<String> {
    match block(value) {
        Some(lines) => [vec![format!("{}:", word(key))], indented(lines)].concat(),
        None => vec![format!("{}: {}", word(key), spelled(value, Style::Plain))],
    }
}

/// The lines of a map or a list; none if the value fits beside its key.
fn block(value: &Value) -> Option<Vec<String>> {
    let lines: Vec<String> = match value {
        Value::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_by_key(|(key, _)| *key);
            fields
                .into_iter()
                .flat_map(|(key, value)| entry(key, value))
                .collect()
        }
        Value::Array(items) => items.iter().flat_map(item).collect(),
        _ => Vec::new(),
    };
    (!lines.is_empty()).then_some(lines)
}

fn item(value: &Value) -> Vec<String> {
    let lines = block(value).unwrap_or_else(|| vec![spelled(value, Style::Plain)]);
    let marks = std::iter::once("- ").chain(std::iter::repeat("  "));
    marks
        .zip(lines)
        .map(|(mark, line)| format!("{mark}{line}"))
        .collect()
}

fn indented(lines: Vec<String>) -> Vec<String> {
    lines.into_iter().map(|line| format!("  {line}")).collect()
}

fn word(text: &str) -> String {
    spelled(&text.into(), Style::Plain)
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::Timestamp;

    fn file(task: Task) -> String {
        text(&Operation {
            name: "shop-1".to_owned(),
            application: "shop".into(),
            clusters: vec!["eu".into()],
            expires_at: Timestamp(0),
            timeout: None,
            task,
        })
    }

    #[test]
    fn a_file_has_the_bytes_that_released_versions_wrote() {
        let named = || Incarnation {
            namespace: String::new(),
            name: "a".to_owned(),
            uid: "uid-a".to_owned(),
        };
        let expected = r#"# regraft deletes the machine of node a once. Karpenter or Cluster API
# drains the node, and makes another.
# `git revert`, or deleting this file, keeps the machine only if regraft
# has not deleted it yet. That is a veto: regraft never repeats this
# operation on Node a.
apiVersion: regraft.dev/v1alpha1
kind: Operation
metadata:
  name: shop-1
spec:
  application: shop
  clusters: [eu]
  expiresAt: "1970-01-01T00:00:00.000Z"
  task:
    replaceNode:
      node: {name: a, uid: uid-a}
"#;
        assert_eq!(file(Task::ReplaceNode { node: named() }), expected);
        let workload = ObjectKey {
            group: "apps".to_owned(),
            kind: "Deployment".to_owned(),
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
        };
        let replaced = file(Task::ReplacePod {
            workload,
            pod: named(),
        });
        let comment = "# regraft starts a successor of pod a, and evicts the pod once the\n# successor is ready.\n";
        assert!(replaced.starts_with(comment), "{replaced}");
    }
}
