//! Hooks among the manifests.

use crate::manifests::RenderedObject;
use crate::yaml::{Content, Node, problem};
use regraft_diff::waves::{is_hook_annotation, misleading_mark};
use regraft_model::{Problem, Severity};

/// Turns the `generateName` of a hook into its name: regraft deletes each run before the next one.
pub(crate) fn name_hook(object: &mut Node) {
    let Content::Map(fields) = &mut object.content else {
        return;
    };
    let Some((_, metadata)) = fields.iter_mut().find(|(key, _)| key.text == "metadata") else {
        return;
    };
    let is_hook = match metadata.get("annotations").map(|it| &it.content) {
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

/// A warning for a wave or a hook that regraft does not follow.
pub(crate) fn check_marks(found: &RenderedObject) -> Option<Problem> {
    let (message, action) = misleading_mark(&found.object)?;
    Some(Problem {
        severity: Severity::Warning,
        ..problem(found.location.clone(), "IgnoredOrder", message, action)
    })
}
