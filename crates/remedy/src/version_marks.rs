//! The labels and annotations that follow a chart's version. A new version changes them on every workload, without releasing any.

use regraft_render::Rendered;
use serde_json::Value;

/// The labels in which charts name their version.
const LABELS: [&str; 3] = ["helm.sh/chart", "chart", "app.kubernetes.io/version"];
/// Begins the annotations with the hash of a template, which covers that template's labels.
const CHECKSUM: &str = "checksum/";
/// Where an object and its pods have labels.
const METADATA: [&str; 4] = [
    "/metadata",
    "/spec/template/metadata",
    "/spec/jobTemplate/metadata",
    "/spec/jobTemplate/spec/template/metadata",
];

/// The objects without these marks.
pub(crate) fn without_version_marks(rendered: &Rendered) -> Rendered {
    let mut rendered = rendered.clone();
    for manifest in &mut rendered.objects {
        for pointer in METADATA {
            if let Some(metadata) = manifest.object.0.pointer_mut(pointer) {
                remove(metadata, "labels", |key| LABELS.contains(&key));
                remove(metadata, "annotations", |key| key.starts_with(CHECKSUM));
            }
        }
    }
    rendered
}

fn remove(metadata: &mut Value, field: &str, is_mark: impl Fn(&str) -> bool) {
    if let Some(entries) = metadata.get_mut(field).and_then(Value::as_object_mut) {
        entries.retain(|key, _| !is_mark(key));
    }
}
