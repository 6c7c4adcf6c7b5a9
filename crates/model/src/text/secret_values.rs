//! Redaction by value: a program may print a secret in words that no pattern recognises.
//!
//! Guarantees: the values stay in memory. [`SecretValues`] cannot be serialised, and its `Debug` shows only their number.
//! Assumptions: a text may already be on one line, redacted by patterns, or cut with `…`.

use super::fields::secrets_in;
use super::{ELLIPSIS, REDACTED, is_delimiter, is_sensitive, one_line};
use crate::Object;
use data_encoding::{BASE64, BASE64_NOPAD};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// A shorter value, such as `1` or `on`, is in every message.
const MIN_VALUE_BYTES: usize = 4;
/// A shorter value is hidden only as a whole word: `test` must leave `latest` alone.
const MIN_INFIX_BYTES: usize = 8;
/// The fields of statuses and views that quote clusters. Decisions read other fields.
const QUOTING_FIELDS: [&str; 5] = ["text", "evidence", "outside", "symptom", "yaml"];
/// Fields that identify something. Views show them even of a confidential object.
pub(super) const NAMING_FIELDS: [&str; 5] = ["apiVersion", "kind", "name", "namespace", "image"];
/// The fields of a workload that carry its settings. The others hold the words of Kubernetes.
const SETTING_FIELDS: [&str; 4] = ["value", "args", "command", "annotations"];

/// Secrets, in each spelling that a message may have. Their size is proportional to that of the objects, which rendering bounds.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecretValues(Arc<BTreeSet<String>>);

impl SecretValues {
    /// The values of the Secrets among these objects, and the settings of the objects that depend on a decrypted value.
    /// Any setting of those may be the decrypted one, unless `is_plain_in_git` finds it in a file.
    pub fn from_objects<'a>(
        objects: impl IntoIterator<Item = &'a Object>,
        is_plain_in_git: impl Fn(&str) -> bool,
    ) -> Self {
        let mut values: BTreeSet<String> = BTreeSet::new();
        // A database user often has the name of its application, and every status shows that name.
        let mut public = BTreeSet::from(["true", "false"]);
        for object in objects {
            public.extend([object.name(), object.namespace()]);
            if object.kind() == "Secret" {
                values.extend(secret_data(object).flat_map(|value| parts(&value)));
            } else if object.is_confidential() {
                let candidates = settings(object).into_iter().flat_map(parts);
                values.extend(candidates.filter(|part| !is_plain_in_git(part)));
            }
        }
        values.retain(|value| value.len() >= MIN_VALUE_BYTES && !public.contains(value.trim()));
        Self::from_values(values.iter().map(String::as_str))
    }

    /// Exactly these values, such as the password that a server was sent.
    pub fn from_values<'a>(values: impl IntoIterator<Item = &'a str>) -> Self {
        let spellings = values.into_iter().flat_map(|value| {
            let quoted = Value::from(value.trim()).to_string();
            [
                value.trim().to_owned(),
                one_line(value),
                quoted[1..quoted.len() - 1].to_owned(),
                BASE64.encode(value.as_bytes()),
                BASE64_NOPAD.encode(value.as_bytes()),
            ]
        });
        // This also drops the empty text, and keeps a second pass from changing the first one's marks.
        let spellings = spellings.filter(|spelling| !REDACTED.contains(spelling.as_str()));
        Self(Arc::new(spellings.collect()))
    }

    /// The values that patterns recognise in these documents.
    pub fn recognised_in<'a>(documents: impl IntoIterator<Item = &'a Value>) -> Self {
        let values = Vec::from_iter(documents.into_iter().flat_map(secrets_in));
        // A file may wrap a value at any of its spaces.
        let words = values.iter().flat_map(|value| value.split_whitespace());
        let all = values.iter().map(String::as_str).chain(words);
        Self::from_values(all.filter(|value| value.len() >= MIN_VALUE_BYTES))
    }

    /// The values of all these sets.
    pub fn union<'a>(sets: impl IntoIterator<Item = &'a Self>) -> Self {
        let sets: Vec<&Self> = sets.into_iter().collect();
        if let [only] = sets.as_slice() {
            return Self::clone(only);
        }
        let values = sets.iter().flat_map(|set| set.0.iter().cloned());
        Self(Arc::new(values.collect()))
    }

    /// Whether there is nothing to hide.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The text without these values. Values that overlap become one mark.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        if text.is_empty() {
            return String::new();
        }
        let cuts: Vec<usize> = text.match_indices(ELLIPSIS).map(|(at, _)| at).collect();
        let mut hidden = self.percent_encoded(text);
        for value in self.0.iter() {
            let whole = text.match_indices(value.as_str());
            let whole = whole.map(|(at, _)| at..at + value.len());
            hidden.extend(whole.filter(|at| value.len() >= MIN_INFIX_BYTES || is_word(text, at)));
            hidden.extend(
                cuts.iter()
                    .filter_map(|&cut| start_before(text, cut, value)),
            );
        }
        hidden.sort_by_key(|range| range.start);
        let mut shown = String::with_capacity(text.len());
        let mut end = 0;
        for range in hidden {
            if range.start >= end {
                shown.extend([&text[end..range.start], REDACTED]);
            }
            end = end.max(range.end);
        }
        shown + &text[end..]
    }

    /// The words that hold a value as a URL would. Programs differ in which characters they escape.
    fn percent_encoded(&self, text: &str) -> Vec<Range<usize>> {
        let (mut words, mut start) = (Vec::new(), 0);
        for piece in text.split_inclusive(is_delimiter) {
            let word = piece.trim_end_matches(is_delimiter);
            if word.contains('%') {
                let plain = percent_decode_str(word).decode_utf8_lossy();
                let of_form = plain.replace('+', " ");
                let mut values = self.0.iter().filter(|value| !word.contains(*value));
                if values.any(|value| plain.contains(value) || of_form.contains(value)) {
                    words.push(start..start + word.len());
                }
            }
            start += piece.len();
        }
        words
    }

    /// Redacts the messages and quotes anywhere in a document. Returns whether that changed it.
    pub fn redact_quotes(&self, document: &mut Value) -> bool {
        self.redact_field("", document)
    }

    fn redact_field(&self, name: &str, value: &mut Value) -> bool {
        let mut has_changed = false;
        match value {
            Value::String(text) if is_quote(name, text) => {
                let shown = self.redact(text);
                has_changed = shown != *text;
                *text = shown;
            }
            Value::Array(items) => {
                for item in items {
                    has_changed |= self.redact_field(name, item);
                }
            }
            Value::Object(fields) => {
                for (name, field) in fields {
                    has_changed |= self.redact_field(name, field);
                }
            }
            _ => {}
        }
        has_changed
    }
}

impl std::fmt::Debug for SecretValues {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "SecretValues({})", self.0.len())
    }
}

/// A `reason` is either a stable word or a sentence.
fn is_quote(field: &str, text: &str) -> bool {
    QUOTING_FIELDS.contains(&field)
        || field.ends_with("message")
        || field.ends_with("Message")
        || (field == "reason" && text.contains(' '))
}

fn is_word(text: &str, at: &Range<usize>) -> bool {
    !text[..at.start].ends_with(char::is_alphanumeric)
        && !text[at.end..].starts_with(char::is_alphanumeric)
}

/// The start of a value that the text was cut in.
fn start_before(text: &str, cut: usize, value: &str) -> Option<Range<usize>> {
    let mut lengths = (MIN_VALUE_BYTES..=value.len().min(cut)).rev();
    let length = lengths.find(|&length| {
        value
            .get(..length)
            .is_some_and(|start| text[..cut].ends_with(start))
    })?;
    Some(cut - length..cut)
}

/// The values of a Secret. Binary data stays in base64, as programs print it.
fn secret_data(secret: &Object) -> impl Iterator<Item = String> {
    let texts = |field: &str| {
        let entries = secret.0[field].as_object().into_iter().flatten();
        entries
            .filter_map(|(_, value)| value.as_str())
            .collect::<Vec<_>>()
    };
    let decoded = texts("data").into_iter().map(|encoded| {
        let compact: String = encoded.split_whitespace().collect();
        let bytes = BASE64.decode(compact.as_bytes()).ok();
        let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
        text.unwrap_or(compact)
    });
    decoded.chain(texts("stringData").into_iter().map(str::to_owned))
}

/// The texts of a confidential object that a decrypted value may have gone into.
fn settings(object: &Object) -> Vec<&str> {
    let is_workload = !object.pod_list("containers").is_empty();
    let mut found = Vec::new();
    for (name, field) in object.0.as_object().into_iter().flatten() {
        let takes_all = !is_workload && name != "metadata";
        collect_texts(name, field, takes_all, &mut found);
    }
    found
}

fn collect_texts<'a>(name: &str, value: &'a Value, takes_all: bool, found: &mut Vec<&'a str>) {
    let takes_all = takes_all || SETTING_FIELDS.contains(&name);
    match value {
        Value::String(text) if takes_all && !NAMING_FIELDS.contains(&name) => found.push(text),
        Value::Array(items) => {
            for item in items {
                collect_texts(name, item, takes_all, found);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                collect_texts(name, field, takes_all, found);
            }
        }
        _ => {}
    }
}

/// A value, and the parts of it that a program may print alone: the lines and settings of a file, and the password of a URL.
fn parts(value: &str) -> Vec<String> {
    let document = serde_json::from_str::<Value>(value).unwrap_or_default();
    let mut pieces = Vec::new();
    collect_texts("", &document, true, &mut pieces);
    pieces.extend(value.lines().map(str::trim));
    let mut parts = vec![value];
    for piece in pieces {
        // The patterns hide a value after `password=` only up to its first delimiter.
        let rest = piece.split_once(is_delimiter).map(|(_, rest)| rest);
        let setting = piece
            .split_once(['=', ':'])
            .map(|(_, setting)| unquoted(setting));
        let long = [Some(piece), rest, setting].into_iter().flatten();
        parts.extend(long.filter(|part| part.len() >= MIN_INFIX_BYTES));
        parts.extend(piece.split([';', '&', '?']).filter_map(|pair| {
            let (key, secret) = pair.split_once(['=', ':'])?;
            is_sensitive(key.trim()).then(|| unquoted(secret))
        }));
        parts.extend(url_password(piece));
    }
    parts.into_iter().map(str::to_owned).collect()
}

fn unquoted(text: &str) -> &str {
    text.trim_matches([' ', '"', '\'', ','])
}

fn url_password(url: &str) -> Option<&str> {
    let (user, _) = url.split_once("://")?.1.rsplit_once('@')?;
    Some(user.split_once(':').map_or(user, |(_, password)| password))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::confidential::CONFIDENTIAL_ANNOTATION;
    use crate::text::{redact, truncate};
    use serde_json::json;

    fn secrets(values: &[&str]) -> SecretValues {
        let secret = |value: &&str| {
            let data = json!({"key": BASE64.encode(value.as_bytes())});
            Object(json!({"kind": "Secret", "metadata": {"name": "orders"}, "data": data}))
        };
        let objects: Vec<Object> = values.iter().map(secret).collect();
        SecretValues::from_objects(&objects, |_| false)
    }

    #[test]
    fn a_value_of_a_secret_is_hidden_in_each_spelling() {
        for (value, printed) in [
            ("marmalade", "marmalade"),
            ("marmalade", "bWFybWFsYWRl"),
            ("qu\"in&ce/jam pot", "qu%22in%26ce/jam+pot"),
            ("quince\n", "quince"),
            ("quince\n", "cXVpbmNlCg=="),
            ("a\"quoted\"word", r#"a\"quoted\"word"#),
            ("postgres://app:quince@db/app", "quince"),
            ("user: app\npassword: 'quince'\n", "quince"),
            ("Server=db;Password=quince;Pooling=true", "quince"),
            (r#"{"auths": {"db": {"word": "marmalade"}}}"#, "marmalade"),
        ] {
            let known = secrets(&[value]);
            let shown = known.redact(&format!("cannot log in with {printed}, giving up"));
            assert_eq!(shown, "cannot log in with [redacted], giving up", "{value}");
            assert_eq!(known.redact(&shown), shown);
        }
    }

    #[test]
    fn nothing_is_left_of_a_value_that_was_cut_or_partly_redacted() {
        let known = secrets(&["orange marmalade jar", "marmalade jar lid"]);
        for (text, expected) in [
            (truncate("got orange marmalade jar", 17), "got [redacted]…"),
            (
                redact("password=orange marmalade jar"),
                "password=[redacted] [redacted]",
            ),
            ("orange marmalade jar lid".to_owned(), "[redacted]"),
        ] {
            assert_eq!(known.redact(&text), expected);
        }
    }

    #[test]
    fn names_switches_and_parts_of_words_stay_readable() {
        let known = secrets(&["orders", "true", "1", "test"]);
        let text = "orders:latest exits with 1: true";
        assert_eq!(known.redact(text), text);
        assert_eq!(known.redact("mode test"), "mode [redacted]");
        assert!(!format!("{known:?}").contains("test"));
    }

    #[test]
    fn a_decrypted_setting_is_hidden_and_a_plain_one_is_not() {
        let env =
            json!([{"name": "A", "value": "marmalade"}, {"name": "B", "value": "production"}]);
        let container = json!({"image": "shop/web:2", "imagePullPolicy": "Always", "env": env});
        let workload = Object(json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "annotations": {(CONFIDENTIAL_ANNOTATION): "salt"}},
            "spec": {"template": {"spec": {"containers": [container]}}},
        }));
        let known = SecretValues::from_objects([&workload], |text| text == "production");
        assert_eq!(
            known.redact("shop/web:2 Always production marmalade"),
            "shop/web:2 Always production [redacted]"
        );
    }
}
