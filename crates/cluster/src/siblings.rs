//! Objects of a stage that others of it need: a Pod and its new ServiceAccount.
//!
//! A dry run of both together refuses the Pod, for nothing is written yet. What a refusal names as missing, and the stage
//! would create, is created first; then the refused ones are asked for again, as repeated `kubectl apply` does.

use regraft_model::ObjectKey;
use regraft_model::apply::{ApplyFailure, NO_SUCH_KIND};

/// Whether the server has no such kind. The object waits for it alone: who brings the kind may be in the same stage, such
/// as an operator or a ConstraintTemplate.
pub(crate) fn waits_for_its_kind(failure: &ApplyFailure) -> bool {
    failure.reason == NO_SUCH_KIND
}

/// Whether a refusal says that this object is not there: `serviceaccount "robot" not found`.
pub(crate) fn is_missed(failure: &ApplyFailure, object: &ObjectKey) -> bool {
    let missing = format!("\"{}\" not found", object.name);
    let kind = object.kind.to_lowercase();
    failure.message.match_indices(&missing).any(|(at, _)| {
        let before = failure.message[..at].trim_end();
        let word = before
            .rsplit(char::is_whitespace)
            .next()
            .unwrap_or_default();
        word.to_lowercase().starts_with(&kind)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::apply::Retry;

    #[test]
    fn a_refusal_names_what_is_missing() {
        let failure = |message: &str| ApplyFailure {
            key: None,
            retry: Retry::Stalled,
            reason: "Forbidden".to_owned(),
            message: message.to_owned(),
        };
        let object = |kind: &str, name: &str| ObjectKey {
            kind: kind.to_owned(),
            name: name.to_owned(),
            ..ObjectKey::default()
        };
        let pod = "pods \"web\" is forbidden: error looking up service account shop/robot: serviceaccount \"robot\" not found";
        for (message, kind, name, expected) in [
            (pod, "ServiceAccount", "robot", true),
            (pod, "Secret", "robot", false),
            (pod, "Pod", "web", false),
            ("configmaps \"web\" not found", "ConfigMap", "web", true),
            (
                "Deployment.apps \"web\" is invalid: spec.replicas",
                "Service",
                "web",
                false,
            ),
        ] {
            assert_eq!(
                is_missed(&failure(message), &object(kind, name)),
                expected,
                "{message} {kind}"
            );
        }
    }
}
