//! Services that select no pod, though others run beside them.

use crate::evidence::item;
use regraft_model::finding::Template;
use regraft_model::{FailureClass, Object, Symptom, Timestamp};
use serde_json::Value;

/// Most pods whose labels the evidence lists.
const MAX_PODS: usize = 3;

/// The labels that a Service asks of its pods; none for one whose endpoints somebody else writes.
pub fn selector(service: &Object) -> Option<Vec<(&str, &str)>> {
    let wanted = service.0.pointer("/spec/selector")?.as_object()?;
    let labels = wanted.iter();
    let labels = labels.map(|(key, value)| Some((key.as_str(), value.as_str()?)));
    labels
        .collect::<Option<Vec<_>>>()
        .filter(|labels| !labels.is_empty())
}

/// The symptom of a Service whose selector matches none of the application's current pods.
pub fn selects_nothing(service: &Object, pods: &[&Object], now: Timestamp) -> Option<Symptom> {
    let wanted = selector(service)?;
    let matches = |pod: &&Object| {
        let mut wanted = wanted.iter();
        wanted.all(|(key, value)| pod.label(key) == Some(value))
    };
    if pods.is_empty() || pods.iter().any(matches) {
        return None;
    }
    let asked: Vec<_> = wanted
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    let mut evidence = vec![item(
        service.key(),
        now,
        ".spec.selector",
        &format!("{} matches none of {} pods", asked.join(","), pods.len()),
    )];
    evidence.extend(pods.iter().take(MAX_PODS).map(|pod| {
        let labels = pod.0.pointer("/metadata/labels").and_then(Value::as_object);
        let labels = labels.into_iter().flatten();
        let labels: Vec<_> = labels
            .filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?)))
            .collect();
        item(pod.key(), now, ".metadata.labels", &labels.join(","))
    }));
    Some(Symptom {
        workload: service.key(),
        class: FailureClass::NoEndpoints,
        template: Template::Newest,
        newest_template: Some(service.key()),
        evidence,
    })
}
