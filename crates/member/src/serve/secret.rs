//! Which files and values people are not shown, although they may read what regraft does with them.

use regraft_model::text::SecretValues;
use serde_json::Value;
use std::cell::RefCell;

/// A diff without the files that may hold a Secret, and without the secrets in the others. Its readers may have no access to
/// Git. `diff` asks its argument about both sides of each file.
pub(super) fn redacted_diff<E>(
    diff: impl FnOnce(&dyn Fn(&[u8]) -> bool) -> Result<String, E>,
) -> Result<String, E> {
    let secrets = RefCell::new(Vec::new());
    let text = diff(&|bytes| {
        let is_hidden = may_be_in(bytes);
        if !is_hidden {
            secrets.borrow_mut().push(secrets_of(bytes));
        }
        is_hidden
    })?;
    Ok(SecretValues::union(&secrets.into_inner()).redact(&text))
}

/// A hunk may begin between the name of a variable and its value, so this reads the whole file.
fn secrets_of(bytes: &[u8]) -> SecretValues {
    let (mut documents, problems) = regraft_render::values_of("", bytes);
    if !problems.is_empty() {
        documents.push(String::from_utf8_lossy(bytes).into());
    }
    SecretValues::recognised_in(&documents)
}

/// Whether a file may hold a Secret: some object in it is one, or it is neither YAML nor a template of other kinds. A
/// reference to a Secret by its kind counts too: better to hide too much.
fn may_be_in(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return true;
    };
    // An env file or a key for a generator reads as one text.
    let hides = |document: &Value| document.is_string() || is_in(document);
    match serde_saphyr::from_multiple::<Value>(text) {
        Ok(documents) => documents.iter().any(hides),
        Err(_) => !is_template_without_secrets(text),
    }
}

/// A Helm template is no YAML. Each of its documents has to spell out its kind.
fn is_template_without_secrets(text: &str) -> bool {
    let is_harmless = |kind: &str| {
        let kind = kind.trim().trim_matches(['"', '\'']);
        !kind.is_empty()
            && kind.chars().all(char::is_alphanumeric)
            && !["Secret", "List", "Kustomization"].contains(&kind)
    };
    let is_plain = |document: &str| {
        let mut kinds = document.lines().filter_map(|line| line.split_once("kind:"));
        let has_kind = kinds.clone().any(|(before, _)| before.is_empty());
        let has_no_fields = document
            .lines()
            .map(str::trim)
            .all(|line| line.is_empty() || (line.starts_with("{{") && line.ends_with("}}")));
        kinds.all(|(_, kind)| is_harmless(kind)) && (has_kind || has_no_fields)
    };
    text.contains("{{") && text.contains("kind:") && text.split("\n---").all(is_plain)
}

fn is_in(value: &Value) -> bool {
    match value {
        Value::Object(map) => {
            map.get("kind").is_some_and(|kind| kind == "Secret")
                || map.contains_key("secretGenerator")
                || map.values().any(is_in)
        }
        Value::Array(items) => items.iter().any(is_in),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diff_loses_the_secrets_of_its_files_and_keeps_the_rest() {
        let file = "kind: Pod\nargs:\n- --password\n- quince\nenv:\n- name: DB_PASSWORD\n  value: marmalade\n";
        let diff = redacted_diff(|hides| {
            assert!(!hides(file.as_bytes()));
            Ok::<_, ()>("-- quince\n   value: marmalade\n+image: web:2\n".to_owned())
        });
        let expected = "-- [redacted]\n   value: [redacted]\n+image: web:2\n";
        assert_eq!(diff.unwrap(), expected);
    }

    #[test]
    fn a_wrapped_command_loses_each_secret_and_nothing_else() {
        let file =
            "args:\n- run --password 'quince\n  jelly' --fast\n  --token marmalade; migrate\n";
        let diff = redacted_diff(|hides| {
            assert!(!hides(file.as_bytes()));
            Ok::<_, ()>(file.to_owned())
        });
        let expected = "args:\n- run --password '[redacted]\n  [redacted]' --fast\n  --token [redacted]; migrate\n";
        assert_eq!(diff.unwrap(), expected);
    }

    #[test]
    fn a_secret_is_found_wherever_it_is() {
        for (text, is_hidden) in [
            ("", false),
            ("secretGenerator: [{name: db, literals: [a=b]}]\n", true),
            ("USER=shop\nWORD=b\n", true),
            ("kind: Deployment\nspec: {}\n", false),
            (
                "kind: Deployment\n---\nkind: ConfigMap\ndata: {kind: x}\n",
                false,
            ),
            ("kind: Secret\ndata: {}\n", true),
            ("kind: \"\\x53ecret\"\n", true),
            ("{\"kind\": \"Secret\"}", true),
            ("kind: Deployment\n---\nkind: Secret\n", true),
            ("kind: List\nitems:\n  - kind: Secret\n", true),
            ("kind: ConfigMap\n---\nbroken: [\n", true),
            (
                "{{- if .a }}\n---\nkind: Deployment\nname: {{ .b }}-c\n{{- end }}\n",
                false,
            ),
            ("kind: Service\r\nname: {{ .b }}-c\r\n", false),
            (
                "kind: Service\n---\nkind: 'Secret'\nname: {{ .b }}-c\n",
                true,
            ),
            (
                "kind: Service\n---\n{{ include \"head\" . }}\ndata: {a: b}\n",
                true,
            ),
            ("kind: {{ .a }}\nname: {{ .b }}-c\n", true),
            ("{{ define \"word\" }}b{{ end }}\n", true),
        ] {
            assert_eq!(may_be_in(text.as_bytes()), is_hidden, "{text}");
        }
        assert!(may_be_in(&[0xff, 0xfe]));
    }
}
