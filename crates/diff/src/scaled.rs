//! Autoscalers own `replicas`: the desired object of an autoscaled workload omits the field.

use crate::stamp::refresh_digest;
use regraft_model::object::FIELD_MANAGER;
use regraft_model::workload::DEPLOYMENT;
use regraft_model::{Object, ObjectKey};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// Workloads that the HorizontalPodAutoscalers and KEDA ScaledObjects among `objects` scale.
pub fn scale_targets<'a>(objects: impl IntoIterator<Item = &'a Object>) -> BTreeSet<ObjectKey> {
    objects.into_iter().filter_map(scale_target).collect()
}

/// The workload that an object scales; none if it is no autoscaler.
pub fn scale_target(object: &Object) -> Option<ObjectKey> {
    let default_api_version = match (object.group(), object.kind()) {
        ("autoscaling", "HorizontalPodAutoscaler") => "",
        // KEDA's documented defaults: apps/v1 Deployment.
        ("keda.sh", "ScaledObject") => "apps/v1",
        _ => return None,
    };
    let or = |text: &str, default: &str| if text.is_empty() { default } else { text }.to_owned();
    let name = object.text("/spec/scaleTargetRef/name");
    let api_version = or(
        object.text("/spec/scaleTargetRef/apiVersion"),
        default_api_version,
    );
    (!name.is_empty()).then(|| ObjectKey {
        group: api_version
            .split_once('/')
            .map_or(String::new(), |(group, _)| group.to_owned()),
        kind: or(object.text("/spec/scaleTargetRef/kind"), DEPLOYMENT.kind),
        namespace: object.namespace().to_owned(),
        name: name.to_owned(),
    })
}

/// The desired object, without `replicas` if it is in `scaled`. Comparisons, previews and applies all use this, so they
/// agree.
pub fn wanted<'a>(
    object: &'a Object,
    live: Option<&Object>,
    scaled: &BTreeSet<ObjectKey>,
) -> Cow<'a, Object> {
    scaled
        .contains(&object.key())
        .then(|| without_replicas(object, live))
        .flatten()
        .map_or(Cow::Borrowed(object), Cow::Owned)
}

/// An autoscaled workload without `replicas`; `None` if it does not set the field.
///
/// While regraft is the field's only manager, omitting it would reset it to one replica. So the live value is repeated until
/// the autoscaler owns it.
fn without_replicas(desired: &Object, live: Option<&Object>) -> Option<Object> {
    desired.0.pointer("/spec/replicas")?;
    let mut object = desired.clone();
    let spec = object.0.get_mut("spec")?.as_object_mut()?;
    spec.remove("replicas");
    refresh_digest(&mut object);
    if let Some(live) = live.filter(|live| is_only_manager(live)) {
        let replicas = live.0.pointer("/spec/replicas")?.clone();
        object
            .0
            .get_mut("spec")?
            .as_object_mut()?
            .insert("replicas".to_owned(), replicas);
    }
    Some(object)
}

fn is_only_manager(live: &Object) -> bool {
    let mut owners = live
        .list("/metadata/managedFields")
        .iter()
        .filter(|entry| entry.pointer("/fieldsV1/f:spec/f:replicas").is_some())
        .peekable();
    owners.peek().is_some()
        && owners.all(|entry| entry.get("manager").and_then(Value::as_str) == Some(FIELD_MANAGER))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn targets_of_both_kinds_of_autoscaler_are_found() {
        let hpa = Object(
            json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "h", "namespace": "shop"},
            "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"}}}),
        );
        let scaled = Object(
            json!({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject",
            "metadata": {"name": "s", "namespace": "shop"}, "spec": {"scaleTargetRef": {"name": "web"}}}),
        );
        let targets: Vec<_> = scale_targets([&hpa, &scaled])
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(
            targets,
            ["Deployment.apps shop/web", "StatefulSet.apps shop/db"]
        );
    }

    #[test]
    fn replicas_are_given_up_only_when_somebody_else_holds_them() {
        let desired =
            Object(json!({"kind": "Deployment", "metadata": {}, "spec": {"replicas": 2}}));
        let owned_by = |manager: &str| {
            Object(json!({"metadata": {"managedFields": [
                {"manager": manager, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]},
                "spec": {"replicas": 7}}))
        };
        let replicas = |live: Option<&Object>| {
            without_replicas(&desired, live).and_then(|object| object.number("/spec/replicas"))
        };
        assert_eq!(replicas(None), None);
        assert_eq!(replicas(Some(&owned_by("kube-controller-manager"))), None);
        assert_eq!(replicas(Some(&owned_by(FIELD_MANAGER))), Some(7));
    }

    #[test]
    fn only_what_is_scaled_is_wanted_without_replicas() {
        let deployment = |name: &str| {
            Object(json!({"apiVersion": "apps/v1", "kind": "Deployment",
                "metadata": {"name": name, "namespace": "shop"}, "spec": {"replicas": 2}}))
        };
        let (web, worker) = (deployment("web"), deployment("worker"));
        let scaled = BTreeSet::from([web.key()]);
        let replicas = |object: &Object| wanted(object, None, &scaled).number("/spec/replicas");
        assert_eq!(replicas(&web), None);
        assert_eq!(replicas(&worker), Some(2));
    }
}
