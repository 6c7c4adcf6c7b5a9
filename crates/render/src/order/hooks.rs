//! Hooks among the manifests.

use crate::manifests::RenderedObject;
use crate::yaml::{Content, Node, problem};
use regraft_diff::waves::{
    is_hook, is_hook_annotation, may_share_name, misleading_mark, precedence,
};
use regraft_model::{ObjectKey, Problem, Severity};
use std::collections::{BTreeMap, BTreeSet};

/// Turns the `generateName` of a hook into its name: regraft deletes each run before the next one.
pub(crate) fn name_hook(object: &mut Node) {
    let Content::Map(fields) = &mut object.content else {
        return;
    };
    let Some((_, metadata)) = fields.iter_mut().find(|(key, _)| key.text == "metadata") else {
        return;
    };
    let is_hook = match metadata.get("annotations").map(|node| &node.content) {
        Some(Content::Map(all)) => all.iter().any(|(key, _)| is_hook_annotation(&key.text)),
        _ => false,
    };
    if is_hook
        && metadata.get("name").is_none()
        && let Content::Map(fields) = &mut metadata.content
        && let Some((key, value)) = fields
            .iter_mut()
            .find(|(key, _)| key.text == "generateName")
        && let Content::Text(name) = &mut value.content
    {
        "name".clone_into(&mut key.text);
        name.truncate(name.trim_end_matches(['-', '.']).len());
    }
}

/// Splits off the hooks that share their name with a hook of another occasion or phase. For each name, the upgrade hook
/// stays. Hooks that would run at the same time stay too: they are duplicates.
pub(crate) fn split_namesakes(found: &mut Vec<RenderedObject>) -> Vec<RenderedObject> {
    let mut by_key = BTreeMap::<ObjectKey, Vec<usize>>::new();
    for (index, rendered) in found.iter().enumerate() {
        if is_hook(&rendered.object) {
            by_key.entry(rendered.object.key()).or_default().push(index);
        }
    }
    let mut namesakes = BTreeSet::new();
    for mut indices in by_key.into_values() {
        if may_share_name(indices.iter().map(|index| &found[*index].object)) {
            indices.sort_by_key(|index| precedence(&found[*index].object));
            namesakes.extend(indices.into_iter().skip(1));
        }
    }
    let mut indices = 0_usize..;
    let is_namesake = |_: &mut RenderedObject| {
        indices
            .next()
            .is_some_and(|index| namesakes.contains(&index))
    };
    found.extract_if(.., is_namesake).collect()
}

/// A warning for a wave or a hook that regraft does not follow.
pub(crate) fn check_marks(found: &RenderedObject) -> Option<Problem> {
    let (message, action) = misleading_mark(&found.object)?;
    Some(Problem {
        severity: Severity::Warning,
        ..problem(found.location.clone(), "IgnoredOrder", message, action)
    })
}
