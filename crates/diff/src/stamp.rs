//! Adds regraft's labels and annotations to desired objects, with a digest of their content.

use data_encoding::{BASE64, HEXLOWER};
use regraft_model::confidential::CONFIDENTIAL_ANNOTATION;
use regraft_model::id::ApplicationName;
use regraft_model::object::{APPLICATION_LABEL, DIGEST_ANNOTATION, INSTALLATION_ANNOTATION};
use regraft_model::{Object, ObjectKey};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use std::fmt::Write as _;

/// Bytes of the SHA-256 kept in a digest: enough against accidents, short enough for an annotation people see.
const DIGEST_BYTES: usize = 16;

/// Puts our label and annotations on desired objects. `stringData` of Secrets becomes `data`, because the server
/// keeps only that and server-side apply would otherwise never remove a key.
pub fn stamp(
    application: &ApplicationName,
    installation: &str,
    objects: Vec<Object>,
) -> Vec<Object> {
    objects
        .into_iter()
        .map(|object| stamp_one(application, installation, object))
        .collect()
}

/// SHA-256 in hex (first 16 bytes) of a desired object without our own marks. Key order does not matter.
pub fn digest(object: &Object) -> String {
    let mut bare = object.clone();
    for (section, key) in [
        ("labels", APPLICATION_LABEL),
        ("annotations", INSTALLATION_ANNOTATION),
        ("annotations", DIGEST_ANNOTATION),
    ] {
        unmark(&mut bare, section, key);
    }
    hash(&bare.0)
}

/// Updates the digest annotation, for example after fields were removed.
pub(crate) fn refresh_digest(object: &mut Object) {
    let digest = digest(object);
    mark(object, "annotations", DIGEST_ANNOTATION, &digest);
}

/// SHA-256 in hex (first 16 bytes) of a JSON value; key order does not matter.
pub(crate) fn hash(value: &Value) -> String {
    let mut text = String::new();
    canonical(value, &mut text);
    HEXLOWER.encode(&Sha256::digest(text.as_bytes())[..DIGEST_BYTES])
}

/// Digest of a sorted list of keys with a subject.
pub(crate) fn hash_keys(subject: &str, keys: &[ObjectKey]) -> String {
    let mut hasher = Sha256::new();
    hasher.update(subject.as_bytes());
    for key in keys {
        hasher.update([0]);
        hasher.update(key.to_string().as_bytes());
    }
    HEXLOWER.encode(&hasher.finalize()[..DIGEST_BYTES])
}

fn stamp_one(application: &ApplicationName, installation: &str, mut object: Object) -> Object {
    data_from_string_data(&mut object);
    refresh_digest(&mut object);
    if object.kind() == "Secret" && object.is_confidential() {
        // Tools show the annotations of Secrets. With the salt, a reader could test guesses against the digest.
        mark(&mut object, "annotations", CONFIDENTIAL_ANNOTATION, "true");
    }
    mark(
        &mut object,
        "labels",
        APPLICATION_LABEL,
        application.as_str(),
    );
    mark(
        &mut object,
        "annotations",
        INSTALLATION_ANNOTATION,
        installation,
    );
    object
}

pub(crate) fn mark(object: &mut Object, section: &str, key: &str, text: &str) {
    let metadata = child(&mut object.0, "metadata");
    if let Some(metadata) = metadata {
        if !metadata.get(section).is_some_and(Value::is_object) {
            metadata.insert(section.to_owned(), Value::Object(Map::new()));
        }
        if let Some(Value::Object(entries)) = metadata.get_mut(section) {
            entries.insert(key.to_owned(), Value::String(text.to_owned()));
        }
    }
}

fn unmark(object: &mut Object, section: &str, key: &str) {
    let Some(Value::Object(metadata)) = object.0.get_mut("metadata") else {
        return;
    };
    let Some(Value::Object(entries)) = metadata.get_mut(section) else {
        return;
    };
    entries.remove(key);
    if entries.is_empty() {
        metadata.remove(section);
    }
}

fn child<'a>(value: &'a mut Value, key: &str) -> Option<&'a mut Map<String, Value>> {
    let object = value.as_object_mut()?;
    if !object.get(key).is_some_and(Value::is_object) {
        object.insert(key.to_owned(), Value::Object(Map::new()));
    }
    object.get_mut(key)?.as_object_mut()
}

fn data_from_string_data(object: &mut Object) {
    if object.kind() != "Secret" || !object.group().is_empty() {
        return;
    }
    let Some(secret) = object.0.as_object_mut() else {
        return;
    };
    let Some(Value::Object(texts)) = secret.remove("stringData") else {
        return;
    };
    let (texts, others): (Map<_, _>, Map<_, _>) = texts
        .into_iter()
        .partition(|(_, text)| text.is_string() || text.is_null());
    if !others.is_empty() {
        // Keeps values that are no strings, so that the server rejects them. Dropping them would delete the keys from the
        // Secret.
        secret.insert("stringData".to_owned(), Value::Object(others));
    }
    let Some(data) = child(&mut object.0, "data") else {
        return;
    };
    for (key, text) in texts {
        let text = text.as_str().unwrap_or_default();
        data.insert(key, Value::String(BASE64.encode(text.as_bytes())));
    }
}

fn canonical(value: &Value, out: &mut String) {
    match value {
        Value::Object(map) => {
            let mut keys: Vec<_> = map.iter().collect();
            keys.sort_by_key(|(key, _)| *key);
            out.push('{');
            for (key, child) in keys {
                let _ = write!(out, "{}:", Value::String(key.clone()));
                canonical(child, out);
                out.push(',');
            }
            out.push('}');
        }
        Value::Array(items) => {
            out.push('[');
            for item in items {
                canonical(item, out);
                out.push(',');
            }
            out.push(']');
        }
        scalar => {
            let _ = write!(out, "{scalar}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_stamped_object_carries_application_installation_and_digest() {
        let stamped = stamp(
            &"shop".into(),
            "blue",
            vec![Object(
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}),
            )],
        );
        assert_eq!(stamped[0].label(APPLICATION_LABEL), Some("shop"));
        assert_eq!(stamped[0].annotation(INSTALLATION_ANNOTATION), Some("blue"));
        assert_eq!(
            stamped[0].annotation(DIGEST_ANNOTATION),
            Some(digest(&stamped[0]).as_str())
        );
    }

    #[test]
    fn the_digest_ignores_key_order_and_our_own_marks_and_sees_every_value() {
        let one = Object(json!({"kind": "A", "metadata": {"name": "a"}, "spec": {"x": 1, "y": 2}}));
        let same =
            Object(json!({"spec": {"y": 2, "x": 1}, "metadata": {"name": "a"}, "kind": "A"}));
        let other =
            Object(json!({"kind": "A", "metadata": {"name": "a"}, "spec": {"x": 1, "y": "2"}}));
        assert_eq!(digest(&one), digest(&same));
        assert_ne!(digest(&one), digest(&other));
        let stamped = stamp(&"a".into(), "i", vec![one.clone()]);
        assert_eq!(digest(&stamped[0]), digest(&one));
    }

    #[test]
    fn string_data_of_a_secret_becomes_data() {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"},
            "data": {"kept": "eA=="}, "stringData": {"p": "password", "e": "", "a": "ab"}});
        let stamped = stamp(&"a".into(), "i", vec![Object(secret)]);
        assert_eq!(
            stamped[0].0["data"],
            json!({"kept": "eA==", "p": "cGFzc3dvcmQ=", "e": "", "a": "YWI="})
        );
        assert_eq!(stamped[0].0.get("stringData"), None);
    }

    #[test]
    fn no_key_of_a_secret_is_lost_whatever_its_value_is() {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"},
            "stringData": {"none": null, "port": 5432}});
        let stamped = stamp(&"a".into(), "i", vec![Object(secret)]);
        assert_eq!(stamped[0].0["data"], json!({"none": ""}));
        assert_eq!(stamped[0].0["stringData"], json!({"port": 5432}));
    }
}
