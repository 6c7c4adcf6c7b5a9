//! The rendered difference of a repair, for its commit message: the diff of a values file does not show what a chart makes of it.
//!
//! Guarantees: of a Secret, and of an object that depends on a decrypted value, only the name appears. All lines are indented,
//! so forges show them as code, and none can be a trailer.

use crate::case::Case;
use crate::hooks::without_hooks;
use crate::message::cut;
use crate::revert::touched_objects;
use regraft_model::field::Step;
use regraft_model::text::{REDACTED, SecretValues, counted, one_line, redact_fields};
use regraft_model::{Application, ApplicationName, FieldPath, Object, Plan};
use regraft_render::{Rendered, manifests};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt::Write as _;

const HEADING: &str = "\nRendered difference:\n\n";
const INDENT: &str = "    ";
/// Most lines shown: plans are replicated, and people read them.
const MAX_LINES: usize = 60;
/// Longest line, in characters: an image with its digest fits.
const MAX_LINE_CHARS: usize = 160;

/// The lines of a plan's rendered difference; none for unshared plain manifests without a Secret.
pub fn rendered_difference(plan: &Plan) -> impl Iterator<Item = &str> {
    let (_, rest) = plan.message.split_once(HEADING).unwrap_or_default();
    rest.lines().map_while(|line| line.strip_prefix(INDENT))
}

/// Removes the rendered values of the applications that a reader may not see from a plan's message. Their names stay, because
/// the reader must know who else has to approve.
pub fn hide_rendered_values(plan: &mut Plan, may_see: impl Fn(&ApplicationName) -> bool) {
    let Some((before, rest)) = plan.message.split_once(HEADING) else {
        return;
    };
    let mut message = format!("{before}{HEADING}");
    let mut lines = rest.split_inclusive('\n').peekable();
    let mut is_shown = may_see(&plan.application);
    if !is_shown {
        let _ = writeln!(message, "{INDENT}Application {} changes", plan.application);
    }
    while let Some(line) = lines.next_if(|line| line.starts_with(INDENT)) {
        let text = line[INDENT.len()..].trim_end();
        let mut others = plan.also_changes.iter();
        let section = others.find(|name| text == changes_too(name) || text == may_change_too(name));
        if let Some(name) = section {
            is_shown = may_see(name);
        }
        if is_shown {
            message.push_str(line);
        } else if section.is_some() {
            let _ = writeln!(message, "{INDENT}{}", text.trim_end_matches(':'));
        }
    }
    message.extend(lines);
    plan.message = message;
}

/// Whether two plans have the same message, whichever rendered values [`hide_rendered_values`] has removed from either.
#[must_use]
pub fn has_same_message(one: &Plan, other: &Plan) -> bool {
    around_rendered_values(&one.message) == around_rendered_values(&other.message)
}

fn around_rendered_values(message: &str) -> (&str, Vec<&str>) {
    let (before, rest) = message.split_once(HEADING).unwrap_or((message, ""));
    let after = rest.lines().skip_while(|line| line.starts_with(INDENT));
    (before, after.collect())
}

fn changes_too(name: &ApplicationName) -> String {
    format!("Application {name} changes too:")
}

fn may_change_too(name: &ApplicationName) -> String {
    format!("Application {name} may change too")
}

/// Adds the paragraph to a commit message.
pub(crate) fn write(text: &mut String, case: &Case<'_>, plan: &Plan) {
    if !case.is_built() && plan.also_changes.is_empty() && !edits_a_secrets_file(case, plan) {
        return;
    }
    let Ok(edited) = case.after(&plan.edits) else {
        return;
    };
    let [before, after] =
        [&case.history.tip, &*edited].map(|files| manifests(case.application, files));
    let own = between(case.application, &before, &after);
    if own.is_none() && plan.also_changes.is_empty() {
        return;
    }
    let mut lines = own.unwrap_or_default();
    let readers = case.readers(&plan.edits);
    for name in &plan.also_changes {
        let reader = readers.iter().find(|reader| reader.name == *name);
        match reader.filter(|reader| !reader.difference.is_empty()) {
            Some(reader) => {
                lines.push(changes_too(name));
                lines.extend(reader.difference.iter().cloned());
            }
            None => lines.push(may_change_too(name)),
        }
    }
    text.push_str(HEADING);
    for line in lines.iter().take(MAX_LINES) {
        let line = line.replace(char::is_control, " ");
        let _ = writeln!(text, "{INDENT}{}", cut(&line, MAX_LINE_CHARS));
    }
    if lines.len() > MAX_LINES {
        let _ = writeln!(
            text,
            "{INDENT}and {}",
            counted(lines.len() - MAX_LINES, "more line")
        );
    }
}

/// The lines for one application; none if regraft cannot build it.
pub(crate) fn between(
    application: &Application,
    before: &Rendered,
    after: &Rendered,
) -> Option<Vec<String>> {
    // Stand-ins hold no field of the real objects.
    if before
        .problems
        .iter()
        .any(|problem| problem.reason == regraft_model::deployer::NOT_BUILT)
    {
        return None;
    }
    // A chart may put the value of a Secret into other objects too. Those that depend on a decrypted value show only their name.
    let objects = before.objects.iter().chain(&after.objects);
    let secrets = SecretValues::from_objects(objects.map(|found| &found.object), |_| true);
    let mut lines = Vec::new();
    for (key, sides) in without_hooks(application, touched_objects(before, after)) {
        match sides {
            (None, _) => lines.push(format!("{key}: created")),
            (_, None) => lines.push(format!("{key}: deleted")),
            (Some(old), Some(new)) if is_hidden(&old) || is_hidden(&new) => {
                lines.push(format!("{key}: changed; its values are secret"));
            }
            (Some(old), Some(new)) => {
                lines.push(key.to_string());
                let mut redacted = [old.0.clone(), new.0.clone()];
                for object in &mut redacted {
                    redact_fields(object, &secrets);
                }
                compare(&mut lines, &mut Vec::new(), [&old.0, &new.0], &redacted);
            }
        }
    }
    Some(lines)
}

/// People see no diff of such a file, so they need the difference of its other objects.
fn edits_a_secrets_file(case: &Case<'_>, plan: &Plan) -> bool {
    let is_edited = |file: &str| plan.edits.iter().any(|edit| edit.path == file);
    let mut objects = manifests(case.application, &case.history.tip)
        .objects
        .into_iter();
    objects.any(|found| is_hidden(&found.object) && is_edited(&found.location.file))
}

fn is_hidden(object: &Object) -> bool {
    object.kind() == "Secret" || object.is_confidential()
}

/// Adds each single value that differs, below its path. Null stands for an absent value. The texts come from the `redacted`
/// objects, because only a whole object shows which argument follows `--password`.
fn compare(
    lines: &mut Vec<String>,
    path: &mut Vec<Step>,
    [old, new]: [&Value; 2],
    redacted: &[Value; 2],
) {
    if old == new {
        return;
    }
    let (before, after) = (children(old), children(new));
    let steps: BTreeSet<&Step> = before.iter().chain(&after).map(|(step, _)| step).collect();
    let known = lines.len();
    for step in &steps {
        let [old, new] = [&before, &after].map(|all| {
            let found = all.iter().find(|(other, _)| other == *step);
            found.map_or(&Value::Null, |(_, value)| *value)
        });
        path.push((*step).clone());
        compare(lines, path, [old, new], redacted);
        path.pop();
    }
    let field = FieldPath::new(path.clone());
    if steps.is_empty() {
        lines.push(format!("  {field}"));
        let (old, new) = (
            shown(path, old, &redacted[0]),
            shown(path, new, &redacted[1]),
        );
        for (sign, own, other) in [('-', &old, &new), ('+', &new, &old)] {
            // Of a text with many lines, only those that differ.
            let others: BTreeSet<&str> = other.lines().collect();
            let differing = own
                .lines()
                .filter(|line| !own.contains('\n') || !others.contains(line));
            lines.extend(differing.map(|line| format!("  {sign} {}", one_line(line))));
        }
    } else if lines.len() == known {
        lines.push(format!("  {field}: in another order"));
    }
}

/// The fields of a map, or the elements of a list: by name if each has its own.
fn children(value: &Value) -> Vec<(Step, &Value)> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| (Step::Field(name.clone()), value))
            .collect(),
        Value::Array(items) => {
            let names: BTreeSet<_> = items
                .iter()
                .filter_map(|item| item["name"].as_str())
                .collect();
            let step = |at, item: &Value| match item["name"].as_str() {
                Some(name) if names.len() == items.len() => {
                    Step::Element(vec![("name".to_owned(), name.to_owned())])
                }
                _ => Step::At(at),
            };
            items
                .iter()
                .enumerate()
                .map(|(at, item)| (step(at, item), item))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// The text of a value, as the redacted object has it.
fn shown(path: &[Step], value: &Value, redacted: &Value) -> String {
    if value.is_null() {
        return String::new();
    }
    let found = path.iter().try_fold(redacted, |parent, step| {
        let child = children(parent)
            .into_iter()
            .find(|(other, _)| other == step);
        child.map(|(_, child)| child)
    });
    match found {
        Some(Value::String(text)) if !text.is_empty() => text.clone(),
        Some(other) => other.to_string(),
        // Redaction has changed the name of an element on the path.
        None => REDACTED.to_owned(),
    }
}
