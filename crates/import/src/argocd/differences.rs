//! `ignoreDifferences` of an Application.

use crate::Notes;
use crate::fields::{is_set, list, only, push, set, text};
use regraft_model::field::{FieldPath, Step};
use serde_json::{Value, json};

pub(super) fn add(rules: &Value, spec: &mut Value, notes: &mut Notes) -> Result<(), String> {
    for rule in list(rules) {
        let known = "group kind name namespace jsonPointers jqPathExpressions";
        only(rule, "spec.ignoreDifferences[]", known)?;
        let mut ours = json!({});
        set(&mut ours, "jsonPointers", &rule["jsonPointers"]);
        for expression in list(&rule["jqPathExpressions"]).iter().map(text) {
            let path = field_path(expression).ok_or_else(|| {
                format!("regraft does not run jq, and `{expression}` in `jqPathExpressions` is not a plain field path")
            })?;
            push(&mut ours, "fields", json!(path.to_string()));
        }
        // A rule without fields ignores nothing.
        if !is_set(&ours) {
            continue;
        }
        for field in ["group", "kind", "name"]
            .into_iter()
            .filter(|it| rule[it] != "*")
        {
            if text(&rule[field]).contains(['*', '?', '[', '{']) {
                return Err(format!(
                    "regraft's `ignoreDifferences` does not support patterns, and `{field}` is a pattern"
                ));
            }
            set(&mut ours, field, &rule[field]);
        }
        if is_set(&rule["namespace"]) && rule["namespace"] != spec["namespace"] {
            notes.insert("regraft's `ignoreDifferences` applies to all namespaces, so the import dropped the rule's `namespace`".to_owned());
        }
        push(spec, "ignoreDifferences", ours);
    }
    Ok(())
}

/// The path of a jq expression that has only fields, elements, and `select(.key == "text")` for the elements of a list.
fn field_path(expression: &str) -> Option<FieldPath> {
    let (mut steps, mut rest) = (Vec::<Step>::new(), expression.trim());
    rest.starts_with('.').then_some(())?;
    while !rest.is_empty() {
        rest = if let Some(after) = rest.strip_prefix('?') {
            after
        } else if let Some(piped) = rest.trim_start().strip_prefix('|').map(str::trim_start) {
            match piped.strip_prefix("select(") {
                Some(call) => {
                    let (condition, after) = call.split_once(')')?;
                    steps.pop().filter(|step| *step == Step::Every)?;
                    steps.push(element(condition)?);
                    after
                }
                None => piped.starts_with('.').then_some(piped)?,
            }
        } else {
            let (step, after) = step(rest)?;
            steps.push(step);
            after
        };
    }
    // All elements of a list or a map are the whole of it.
    steps.pop_if(|step| *step == Step::Every);
    (!steps.is_empty()).then(|| FieldPath::new(steps))
}

/// The first step of a path, and the rest.
fn step(path: &str) -> Option<(Step, &str)> {
    if let Some(inner) = path.trim_start_matches('.').strip_prefix('[') {
        if inner.starts_with('"') {
            let (name, after) = quoted(inner)?;
            return Some((Step::Field(name), after.strip_prefix(']')?));
        }
        return match inner.split_once(']')? {
            ("", after) => Some((Step::Every, after)),
            (index, after) => Some((Step::At(index.parse().ok()?), after)),
        };
    }
    let field = path.strip_prefix('.')?;
    if field.starts_with('"') {
        return quoted(field).map(|(name, after)| (Step::Field(name), after));
    }
    let (name, after) = field.split_at(field.find(|c| !is_in_name(c)).unwrap_or(field.len()));
    (!name.is_empty()).then(|| (Step::Field(name.to_owned()), after))
}

fn element(condition: &str) -> Option<Step> {
    let (key, value) = condition.split_once("==")?;
    let key = key.trim().strip_prefix('.')?;
    let value: String = serde_json::from_str(value.trim()).ok()?;
    let is_plain = !key.is_empty() && key.chars().all(is_in_name) && !value.contains([',', ']']);
    is_plain.then(|| Step::Element(vec![(key.to_owned(), value)]))
}

fn quoted(text: &str) -> Option<(String, &str)> {
    let (name, after) = text.strip_prefix('"')?.split_once('"')?;
    (!name.contains('\\')).then(|| (name.to_owned(), after))
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_jq_expressions_that_are_paths_become_fields() {
        for (expression, expected) in [
            (".spec.replicas", Some(".spec.replicas")),
            (
                ".webhooks[]?.clientConfig.caBundle",
                Some(".webhooks[*].clientConfig.caBundle"),
            ),
            (".webhooks[0].name", Some(".webhooks[0].name")),
            (r#".data."tls.crt""#, Some(r#".data["tls.crt"]"#)),
            (r#".data.["tls.crt"]"#, Some(r#".data["tls.crt"]"#)),
            (".data[]", Some(".data")),
            (
                r#".env[] | select(.name == "A") | .value"#,
                Some(".env[name=A].value"),
            ),
            (r#". | select(.kind == "A").spec"#, None),
            (r#".env[] | select(.name != "A")"#, None),
            (r#".env[] | select(.name == "A" or .name == "B")"#, None),
            (".a, .b", None),
            (".a | length", None),
            ("..|.a", None),
            (".", None),
        ] {
            let path = field_path(expression).map(|path| path.to_string());
            assert_eq!(path.as_deref(), expected, "{expression}");
        }
    }
}
