//! Recognises the ciphertext of SOPS, and keeps decrypted values out of problems.

use crate::excludes::Excludes;
use crate::foreign::is_foreign;
use crate::manifests::Rendered;
use crate::yaml::{Content, Node, YamlBudget, documents, text_of};
use regraft_model::version::Version;
use regraft_model::{Application, Problem, Severity, SourceFile, SourceTree};

/// How each encrypted value begins.
const CIPHER_MARK: &str = "ENC[AES256_GCM,data:";
/// Flux's annotation, with the value `disabled`, for a Secret whose reader decrypts it.
const KEEP_ENCRYPTED: &str = "kustomize.toolkit.fluxcd.io/decrypt";

/// Whether a manifest needs decryption.
#[must_use]
pub fn is_encrypted(file: &str, bytes: &[u8]) -> bool {
    needs_decryption(file, bytes, &mut YamlBudget::default())
}

/// The files of an application's folder that need decryption, with their paths. A document that does not fit into the
/// application's budget needs none, because rendering refuses it.
#[must_use]
pub fn encrypted_files<'a>(
    application: &Application,
    tree: &'a SourceTree,
) -> Vec<(&'a String, &'a SourceFile)> {
    // The patterns were validated with the configuration.
    let excludes = Excludes::new(&application.hands_off.files).unwrap_or_default();
    let mut budget = YamlBudget::default();
    let files = tree.files.iter().chain(&tree.beyond.files);
    let encrypted = files.filter(|(path, file)| {
        !excludes.has_file_of(application, path) && needs_decryption(path, &file.bytes, &mut budget)
    });
    encrypted.collect()
}

fn needs_decryption(file: &str, bytes: &[u8], budget: &mut YamlBudget) -> bool {
    if !text_of(bytes).is_ok_and(|text| text.contains("sops") || text.contains("Secret")) {
        return false;
    }
    let (nodes, _) = documents(file, bytes, budget);
    nodes
        .iter()
        .any(|node| !is_foreign(node) && holds_ciphertext(node))
}

/// Whether SOPS encrypted an object, or a value of a Secret. A whole SOPS file in a Secret is data for the Secret's reader.
pub(crate) fn holds_ciphertext(object: &Node) -> bool {
    let switch = || {
        object
            .get("metadata")?
            .get("annotations")?
            .get(KEEP_ENCRYPTED)?
            .text()
    };
    let is_kept = switch().is_some_and(|text| text.eq_ignore_ascii_case("disabled"));
    let is_secret = object.get("kind").and_then(Node::text) == Some("Secret");
    let mut values = texts(object, "data").chain(texts(object, "stringData"));
    object.get("sops").is_some()
        || is_secret && !is_kept && values.any(|text| text.starts_with(CIPHER_MARK))
}

fn texts<'a>(object: &'a Node, field: &str) -> impl Iterator<Item = &'a str> {
    let entries = match object.get(field).map(|node| &node.content) {
        Some(Content::Map(entries)) => entries.as_slice(),
        _ => &[],
    };
    entries.iter().filter_map(|(_, value)| value.text())
}

/// Redacts a problem of a confidential object. Its location and its reason stay.
pub(crate) fn withhold(problem: &mut Problem) {
    "the message is hidden, because it may quote a decrypted value"
        .clone_into(&mut problem.message);
    "run `regraft validate`; if it finds nothing, run it on a decrypted copy of the file"
        .clone_into(&mut problem.action);
}

/// Warns of each object whose version `holdBadVersions` cannot check.
pub(crate) fn warn_of_hidden_versions(
    application: &Application,
    tree: &SourceTree,
    rendered: &mut Rendered,
) {
    if !application.policy.hold_bad_versions || tree.secret_references.is_empty() {
        return;
    }
    for found in &rendered.objects {
        if Version::is_hidden_in(&found.object, tree) {
            rendered.problems.push(Problem {
                location: found.location.clone(),
                severity: Severity::Warning,
                reason: "VersionHidden".to_owned(),
                message: format!(
                    "an image or the chart of {} may come from an encrypted value, so `holdBadVersions` and `regraft gate --version` do not see it",
                    found.object.key()
                ),
                action: "keep images out of the encrypted values, and check that `regraft render` builds the application".to_owned(),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use data_encoding::BASE64;

    #[test]
    fn ciphertext_is_found_in_objects_and_in_the_values_of_secrets() {
        let file = BASE64.encode(format!("password: {CIPHER_MARK}x]").as_bytes());
        let kept = format!("metadata: {{annotations: {{{KEEP_ENCRYPTED}: disabled}}}}");
        for (text, expected) in [
            ("kind: ConfigMap\nsops: {}".to_owned(), true),
            ("values: {}\nsops: {}".to_owned(), false),
            ("kind: Secret\ndata: {sops: YQ==}".to_owned(), false),
            (
                format!("kind: Secret\nstringData: {{a: '{CIPHER_MARK}x]'}}"),
                true,
            ),
            (format!("kind: Secret\ndata: {{a: {file}}}"), false),
            (
                format!("kind: Secret\n{kept}\nstringData: {{a: '{CIPHER_MARK}x]'}}"),
                false,
            ),
        ] {
            assert_eq!(is_encrypted("a.yaml", text.as_bytes()), expected, "{text}");
        }
    }
}
