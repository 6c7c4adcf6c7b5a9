//! Files in Git: what regraft accepts takes memory in proportion to its bytes, and a refusal names its file.

use crate::input::split;
use regraft_model::{SourceFile, SourceTree};
use regraft_render::{configuration, encrypted_files, is_over_budget};
use serde_json::Value;

const FLEET: &str = "\
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Application, metadata: {name: shop}, spec: {path: shop, clusters: [east]}}
";
/// The text that aliases may repeat, as the documentation gives it.
const REPEATED_BYTES: usize = 16 << 20;
/// Beyond that, aliases repeat twice the memory of what is written, and one byte can write a map.
const BYTES_FOR_EACH_BYTE: usize = 2_048;

/// Reads the parts of an input as the files of one application, and of one `.regraft/`.
pub fn manifests(input: &[u8]) {
    read_files(&split(input));
}

/// The same for any number of files. Returns whether regraft refused one for its size.
pub fn read_files(files: &[&[u8]]) -> bool {
    let repository = "fleet".into();
    let (fleet, _) = configuration(&repository, &tree(".regraft", &[FLEET.as_bytes()]));
    let Some(application) = fleet.applications.values().next() else {
        panic!("the application is not valid");
    };
    drop(configuration(&repository, &tree(".regraft", files)));
    let tree = tree(&application.path, files);
    drop(encrypted_files(application, &tree));
    let rendered = regraft_render::checked_manifests(application, &tree);

    let written: usize = files.iter().map(|file| file.len()).sum();
    let kept: usize = rendered
        .objects
        .iter()
        .map(|found| text_bytes(&found.object.0))
        .sum();
    assert!(
        kept <= REPEATED_BYTES + BYTES_FOR_EACH_BYTE * written,
        "{written} bytes became {kept}"
    );
    let refusals = Vec::from_iter(
        rendered
            .problems
            .iter()
            .filter(|problem| is_over_budget(problem)),
    );
    for refusal in &refusals {
        assert!(tree.files.contains_key(&refusal.location.file), "{refusal}");
    }
    !refusals.is_empty()
}

fn tree(folder: &str, files: &[&[u8]]) -> SourceTree {
    let files = files.iter().enumerate().map(|(number, bytes)| {
        let file = SourceFile {
            blob: Default::default(),
            mode: Default::default(),
            bytes: bytes.to_vec(),
        };
        (format!("{folder}/{number}.yaml"), file)
    });
    SourceTree {
        files: files.collect(),
        ..SourceTree::default()
    }
}

fn text_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(text_bytes).sum(),
        Value::Object(entries) => entries
            .iter()
            .map(|(key, value)| key.len() + text_bytes(value))
            .sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}
