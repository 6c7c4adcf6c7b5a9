//! The rights of a member beside a deployer, and the check that it tried to write nothing else.

use serde_json::{Value, json};

use crate::controlplane::{AuditMark, ControlPlane, WriteAttempt};
use crate::error::Error;
use crate::https::ApiClient;

/// The resources that a member lists and watches, by API group.
const WATCHED: [(&str, &str); 13] = [
    (
        "",
        "pods events nodes namespaces services persistentvolumeclaims",
    ),
    ("apps", "deployments replicasets statefulsets daemonsets"),
    ("batch", "jobs cronjobs"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("networking.k8s.io", "networkpolicies"),
    ("apiextensions.k8s.io", "customresourcedefinitions"),
    (
        "argoproj.io",
        "applications applicationsets appprojects rollouts",
    ),
    ("flagger.app", "canaries"),
    ("keda.sh", "scaledobjects"),
    (
        "fluxcd.controlplane.io",
        "resourcesets resourcesetinputproviders",
    ),
    (
        "source.toolkit.fluxcd.io",
        "gitrepositories ocirepositories externalartifacts helmrepositories helmcharts",
    ),
    ("kustomize.toolkit.fluxcd.io", "kustomizations"),
    ("helm.toolkit.fluxcd.io", "helmreleases"),
];
const PATCHED: [(&str, &str); 3] = [
    ("argoproj.io", "applications applicationsets"),
    (
        "source.toolkit.fluxcd.io",
        "gitrepositories ocirepositories",
    ),
    ("helm.toolkit.fluxcd.io", "helmreleases"),
];

/// A member's user in the cluster. Neither can read Secrets or ConfigMaps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum User {
    /// It only reads.
    Observer,
    /// It may also ask for a refresh, and terminate a sync.
    Healer,
}

impl User {
    /// Its name in the cluster and in the audit log.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Observer => "observer",
            Self::Healer => "healer",
        }
    }
}

/// The writes since `from` that a member must not try, also those that the API server refused.
///
/// # Errors
/// When the audit log cannot be read.
pub fn forbidden_writes(plane: &ControlPlane, from: AuditMark) -> Result<Vec<String>, Error> {
    let mut attempts = plane.requests_of(User::Healer.name(), from)?.attempts;
    attempts.retain(|attempt| !is_allowed(attempt));
    attempts.extend(plane.requests_of(User::Observer.name(), from)?.attempts);
    Ok(attempts.iter().map(ToString::to_string).collect())
}

fn is_allowed(attempt: &WriteAttempt) -> bool {
    attempt.verb == "patch" && may_set(&attempt.resource, "", &attempt.patch)
}

/// Whether every field of a merge patch below `path` belongs to a refresh or a termination.
fn may_set(resource: &str, path: &str, value: &Value) -> bool {
    if let Some(fields) = value.as_object().filter(|fields| !fields.is_empty()) {
        let mut fields = fields.iter();
        return fields.all(|(key, value)| may_set(resource, &format!("{path} {key}"), value));
    }
    let field = path.strip_prefix(" metadata annotations ").unwrap_or(path);
    match (resource, field) {
        ("applications", " status operationState phase") => value == "Terminating",
        // These two are preconditions.
        (_, " metadata resourceVersion" | " metadata uid")
        | ("applications", "argocd.argoproj.io/refresh" | "argocd.argoproj.io/hydrate")
        | ("applicationsets", "argocd.argoproj.io/application-set-refresh")
        | (
            "gitrepositories" | "ocirepositories" | "helmreleases",
            "reconcile.fluxcd.io/requestedAt",
        ) => true,
        _ => false,
    }
}

pub(super) fn grant(api: &ApiClient) -> Result<(), Error> {
    let rule = |(group, resources): (&str, &str), verbs: &[&str]| {
        let resources: Vec<&str> = resources.split(' ').collect();
        json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
    };
    let mut reads = Vec::from(WATCHED.map(|kinds| rule(kinds, &["list", "watch"])));
    reads.push(rule(("", "pods pods/log namespaces"), &["get"]));
    let patches = PATCHED.map(|kinds| rule(kinds, &["get", "patch"]));
    let all = [reads.as_slice(), &patches].concat();
    for (user, rules) in [(User::Observer, reads), (User::Healer, all)] {
        let (name, rbac) = (user.name(), "/apis/rbac.authorization.k8s.io/v1");
        let role = json!({"metadata": {"name": name}, "rules": rules});
        api.create(&format!("{rbac}/clusterroles"), &role)?;
        let binding = json!({
            "metadata": {"name": name},
            "roleRef": {"kind": "ClusterRole", "name": name},
            "subjects": [{"kind": "User", "name": name}],
        });
        api.create(&format!("{rbac}/clusterrolebindings"), &binding)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(resource: &str, patch: &Value, expected: bool) {
        assert_eq!(may_set(resource, "", patch), expected, "{resource} {patch}");
    }

    #[test]
    fn only_a_refresh_and_a_termination_are_allowed() {
        let mut refresh =
            json!({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}});
        check("applications", &refresh, true);
        check("deployments", &refresh, false);
        refresh["spec"] = json!({"syncPolicy": null});
        check("applications", &refresh, false);
        let phase = |phase| json!({"status": {"operationState": {"phase": phase}}});
        check("applications", &phase("Terminating"), true);
        check("applications", &phase("Succeeded"), false);
        check("applications", &json!({"operation": {"sync": {}}}), false);
        // The audit log has no body of a request that RBAC refused.
        check("applications", &Value::Null, false);
    }
}
