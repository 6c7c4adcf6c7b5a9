//! Applications and ApplicationSets that exist only as values, from which a chart such as `argocd-apps` makes them.

use super::walk::Walk;
use crate::checkout::Checkout;
use crate::fields::{entries, is_set, list, listed, text};
use crate::{Import, Tool};
use regraft_model::source::links::is_within;
use serde_json::Value;
use std::collections::BTreeSet;

pub(super) const SAVE_THEM: &str = "render them with `helm template`, save the output as `root.yaml` in this working copy, and import again";

/// Names the files whose values define objects that the import has seen nowhere else.
pub(super) fn leave_unrendered(copy: &Checkout<'_>, walks: &[Walk], import: &mut Import) {
    let followed = walks.iter().flat_map(|walk| &walk.followed);
    let known: BTreeSet<String> = followed.map(|it| it.found.id()).collect();
    let rendered: BTreeSet<&String> = walks.iter().flat_map(|walk| &walk.rendered).collect();
    for found in copy.written.iter().filter(|it| !copy.tool.deploys(it)) {
        let mut objects = defined_in(&found.object);
        objects.retain(|id| !known.contains(id));
        if !objects.is_empty() && !rendered.iter().any(|path| is_within(&found.file, path)) {
            import.left.insert(format!(
                "{}: not read: its values define {} for a chart that the import does not build; {SAVE_THEM}",
                found.file,
                listed(objects.into_iter())
            ));
        }
    }
}

/// The kinds and names of the objects that values define. The parser bounds their depth.
pub(super) fn defined_in(values: &Value) -> Vec<String> {
    let mut objects = Vec::new();
    let is_object = text(&values["apiVersion"]).starts_with(Tool::Argocd.group())
        && Tool::Argocd.kinds().contains(&text(&values["kind"]))
        && is_set(&values["spec"]);
    if is_object {
        let (kind, name) = (text(&values["kind"]), text(&values["metadata"]["name"]));
        return vec![format!("{kind} {name}")];
    }
    for (key, inner) in entries(values) {
        let (kind, mark) = match key.to_lowercase().as_str() {
            "applications" | "additionalapplications" => ("Application", "destination"),
            "applicationsets" => ("ApplicationSet", "generators"),
            _ => {
                objects.extend(defined_in(inner));
                continue;
            }
        };
        let by_key = entries(inner).map(|(name, item)| (name.as_str(), item));
        let by_name = list(inner).iter().map(|item| (text(&item["name"]), item));
        let items = by_key
            .chain(by_name)
            .filter(|(_, item)| is_set(&item[mark]));
        objects.extend(items.map(|(name, _)| format!("{kind} {name}")));
    }
    objects.extend(list(values).iter().flat_map(defined_in));
    objects
}
