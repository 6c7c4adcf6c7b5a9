//! Short words for a refusal that only a person can end: which fields, and what to do next.

use kube::core::Status;
use kube::core::response::StatusCause;
use regraft_model::ObjectKey;
use regraft_model::workload::Pods;

/// Most fields that are named.
const MAX_NAMED_FIELDS: usize = 3;
/// Longest text of one cause that is shown in full; longer ones show whole structures.
const MAX_CAUSE_CHARS: usize = 200;

/// Kinds that hold data, or other objects: regraft never advises deleting them.
const HOLDERS: &[(&str, &str)] = &[
    ("", "PersistentVolumeClaim"),
    ("", "PersistentVolume"),
    ("", "Namespace"),
    ("apiextensions.k8s.io", "CustomResourceDefinition"),
];

/// What to do about fields that the server never changes.
pub(crate) fn immutable(key: &ObjectKey, causes: &[StatusCause]) -> String {
    let mut fields: Vec<&str> = causes
        .iter()
        .map(|cause| cause.field.as_str())
        .filter(|field| !field.is_empty())
        .collect();
    fields.dedup();
    let fields = match fields.as_slice() {
        [] => "one of its fields".to_owned(),
        fields => fields[..fields.len().min(MAX_NAMED_FIELDS)].join(", "),
    };
    let (group, kind) = (key.group.as_str(), key.kind.as_str());
    if HOLDERS.contains(&(group, kind)) {
        return format!(
            "{fields} cannot be changed; restore the old value in Git. Renaming the {kind} also works, but loses its data"
        );
    }
    let (options, effect) = match key.workload_kind().pods {
        Pods::Ordinal => (
            " --cascade=orphan",
            "its pods and volumes stay, and regraft",
        ),
        _ => ("", "regraft"),
    };
    format!(
        "{fields} cannot be changed; delete the {kind} (`{}{options}`), {effect} creates it again. Or rename it in Git",
        delete(key)
    )
}

/// Says whose permission is missing when the server forbids an impersonated request.
pub(crate) fn impersonated(message: &str, user: &str, status: &Status) -> String {
    match status.message.contains("cannot impersonate") {
        true => format!("{message}; grant regraft's own user `impersonate` on {user}"),
        false => format!("{message}; the application acts as {user}: check that account's roles"),
    }
}

/// The command that deletes an object.
pub(crate) fn delete(key: &ObjectKey) -> String {
    let kind = key.kind.to_lowercase();
    let kind = match key.group.as_str() {
        "" => kind,
        group => format!("{kind}.{group}"),
    };
    let name = quoted(&key.name);
    match key.namespace.as_str() {
        "" => format!("kubectl delete {kind} {name}"),
        namespace => format!("kubectl delete {kind} {name} -n {}", quoted(namespace)),
    }
}

/// The server's words without the structures that it quotes; none where they are short as they are.
pub(crate) fn shortened(status: &Status, causes: &[StatusCause]) -> Option<String> {
    if causes.is_empty() || status.message.chars().count() <= MAX_CAUSE_CHARS {
        return None;
    }
    let describe = |cause: &StatusCause| format!("{}: {}", cause.field, ending(&cause.message));
    let mut fields: Vec<String> = causes.iter().take(MAX_NAMED_FIELDS).map(describe).collect();
    if causes.len() > MAX_NAMED_FIELDS {
        fields.push(format!("and {} more", causes.len() - MAX_NAMED_FIELDS));
    }
    Some(fields.join("; "))
}

/// What stands behind a quoted structure: `Invalid value: {...}: field is immutable`.
fn ending(message: &str) -> &str {
    if message.chars().count() <= MAX_CAUSE_CHARS {
        return message;
    }
    let ends = ["}: ", "]: "].iter();
    let ends = ends.filter_map(|end| Some(message.rfind(end)? + end.len()));
    ends.max().map_or(message, |at| &message[at..])
}

/// A name as a shell takes it: some kinds have names with any character.
fn quoted(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:".contains(c);
    match name.chars().all(is_plain) {
        true => name.to_owned(),
        false => format!("'{}'", name.replace('\'', r"'\''")),
    }
}

/// The message for a write into a namespace that does not exist.
pub(crate) fn missing_namespace(namespace: &str) -> String {
    format!(
        "the namespace `{namespace}` does not exist; commit a Namespace, or set `namespace: {namespace}` and \
         `createNamespace: true` in the Application"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::key;
    use serde_json::json;

    fn told(key: &ObjectKey, field: &str) -> String {
        let cause = json!({"field": field, "message": "field is immutable"});
        immutable(key, &[serde_json::from_value(cause).unwrap()])
    }

    #[test]
    fn what_cannot_change_is_told_with_the_next_step() {
        insta::assert_snapshot!(told(&key("batch", "Job", "shop", "migrate"), "spec.template"), @"spec.template cannot be changed; delete the Job (`kubectl delete job.batch migrate -n shop`), regraft creates it again. Or rename it in Git");
        insta::assert_snapshot!(told(&key("", "Service", "shop", "web"), "spec.clusterIPs[0]"), @"spec.clusterIPs[0] cannot be changed; delete the Service (`kubectl delete service web -n shop`), regraft creates it again. Or rename it in Git");
        insta::assert_snapshot!(told(&key("apps", "StatefulSet", "shop", "db"), "spec"), @"spec cannot be changed; delete the StatefulSet (`kubectl delete statefulset.apps db -n shop --cascade=orphan`), its pods and volumes stay, and regraft creates it again. Or rename it in Git");
        insta::assert_snapshot!(told(&key("", "PersistentVolumeClaim", "shop", "data"), "spec"), @"spec cannot be changed; restore the old value in Git. Renaming the PersistentVolumeClaim also works, but loses its data");
    }

    #[test]
    fn a_command_means_the_object_whatever_its_name_is() {
        let role = key("rbac.authorization.k8s.io", "ClusterRole", "", "a; rm 'b'");
        let expected = r"kubectl delete clusterrole.rbac.authorization.k8s.io 'a; rm '\''b'\'''";
        assert_eq!(delete(&role), expected);
    }

    #[test]
    fn structures_that_the_server_quotes_are_left_out() {
        let quoted = format!("Invalid value: {{{}}}: must be short", "x".repeat(2000));
        let status = json!({"message": quoted, "details": {"causes": [{"field": "spec.a", "message": quoted}]}});
        let status: Status = serde_json::from_value(status).unwrap();
        let causes = &status.details.as_ref().unwrap().causes;
        assert_eq!(shortened(&status, causes).unwrap(), "spec.a: must be short");
        assert_eq!(shortened(&Status::failure("short", ""), causes), None);
    }
}
