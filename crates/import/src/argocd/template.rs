//! Fills the template of an ApplicationSet. Of Go's templates it knows fields, pipelines and a few functions; anything else
//! is an error, never a guess.

use crate::fields::is_set;
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    /// `{{path.basename}}`.
    Plain,
    /// `{{ .path.basename | lower }}`.
    Go,
}

impl Syntax {
    pub(super) fn fill(self, template: &Value, parameters: &Value) -> Result<Value, String> {
        let mut unknown = None;
        let filled = replaced(template, &mut |action| {
            let value = self.evaluate(action, parameters);
            // Argo CD passes such text on, for the templates of a chart.
            let is_for_others =
                self == Self::Plain && (action.contains(['$', ' ']) || action.starts_with('.'));
            if value.is_none() && !is_for_others {
                unknown.get_or_insert_with(|| {
                    format!("the import cannot fill in `{{{{ {action} }}}}`")
                });
            }
            value
        });
        unknown.map_or(Ok(filled), Err)
    }

    /// Leaves the other actions for later.
    pub(super) fn fill_known(self, template: &Value, parameters: &Value) -> Value {
        replaced(template, &mut |action| self.evaluate(action, parameters))
    }

    fn evaluate(self, action: &str, parameters: &Value) -> Option<String> {
        if self == Self::Plain {
            return flat(parameters).remove(action);
        }
        let mut piped = None;
        for command in action.split('|') {
            let mut words = command.split_whitespace();
            let first = words.next()?;
            let mut arguments = words
                .map(|it| operand(it, parameters))
                .collect::<Option<Vec<_>>>()?;
            arguments.extend(piped);
            piped = Some(match arguments.is_empty() {
                true => operand(first, parameters)?,
                false => call(first, &arguments)?,
            });
        }
        printed(&piped?)
    }
}

/// All values as text, by their keys joined with dots.
pub(super) fn flat(value: &Value) -> BTreeMap<String, String> {
    let inner: Vec<(String, &Value)> = match value {
        Value::Object(all) => all.iter().map(|(key, it)| (key.clone(), it)).collect(),
        Value::Array(all) => all
            .iter()
            .enumerate()
            .map(|(at, it)| (at.to_string(), it))
            .collect(),
        _ => Vec::new(),
    };
    let mut all = BTreeMap::new();
    for (key, value) in inner {
        all.extend(
            flat(value)
                .into_iter()
                .map(|(rest, it)| (format!("{key}.{rest}"), it)),
        );
        all.extend(printed(value).map(|it| (key, it)));
    }
    all
}

/// A DNS name, as Argo CD's `normalize` gives it.
pub(super) fn normalized(name: &str) -> String {
    let plain = name
        .to_lowercase()
        .replace(|it: char| !it.is_ascii_alphanumeric() && it != '.', "-");
    plain.trim_matches(['-', '.']).to_owned()
}

type Evaluate<'a> = dyn FnMut(&str) -> Option<String> + 'a;

fn replaced(template: &Value, evaluate: &mut Evaluate<'_>) -> Value {
    match template {
        Value::String(text) => json!(replaced_text(text, evaluate)),
        Value::Array(all) => all.iter().map(|it| replaced(it, evaluate)).collect(),
        Value::Object(all) => all
            .iter()
            .map(|(key, it)| (replaced_text(key, evaluate), replaced(it, evaluate)))
            .collect(),
        other => other.clone(),
    }
}

fn replaced_text(mut rest: &str, evaluate: &mut Evaluate<'_>) -> String {
    let mut text = String::new();
    while let Some((before, inner)) = rest.split_once("{{")
        && let Some((action, after)) = inner.split_once("}}")
    {
        text += before;
        text += &evaluate(action.trim()).unwrap_or_else(|| ["{{", action, "}}"].concat());
        rest = after;
    }
    text + rest
}

fn operand(word: &str, parameters: &Value) -> Option<Value> {
    match word.strip_prefix('.') {
        Some(path) => Some(
            path.split_terminator('.')
                .fold(parameters, |it, key| &it[key])
                .clone(),
        ),
        None => serde_json::from_str(word).ok(),
    }
}

fn call(function: &str, arguments: &[Value]) -> Option<Value> {
    use Value::{Number, String as Text};
    Some(match (function, arguments) {
        ("index", [of, Text(key)]) => of[key].clone(),
        ("index", [of, Number(at)]) => of.get(usize::try_from(at.as_u64()?).ok()?)?.clone(),
        ("default", [default, given]) if !is_set(given) || *given == 0 => default.clone(),
        ("default", [_, given]) => given.clone(),
        ("lower", [Text(it)]) => json!(it.to_lowercase()),
        ("upper", [Text(it)]) => json!(it.to_uppercase()),
        ("normalize", [Text(it)]) => json!(normalized(it)),
        ("replace", [Text(old), Text(new), Text(it)]) => json!(it.replace(old, new)),
        ("trimPrefix", [Text(part), Text(it)]) => json!(it.strip_prefix(part).unwrap_or(it)),
        ("trimSuffix", [Text(part), Text(it)]) => json!(it.strip_suffix(part).unwrap_or(it)),
        _ => return None,
    })
}

fn printed(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    }
}
