//! Plain manifests that a member decrypted.

use crate::shop::{application, tree};
use regraft_model::confidential::CONFIDENTIAL_ANNOTATION;
use regraft_model::source::{BlobId, Built};
use regraft_model::{Location, Object};
use regraft_render::manifests;
use serde_json::json;
use std::sync::Arc;

#[test]
fn a_problem_of_a_decrypted_object_names_its_file_and_quotes_no_value() {
    let secret = Object(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "a", "annotations": {(CONFIDENTIAL_ANNOTATION): "salt"}},
        "stringData": {"pin": 4711},
    }));
    let built = Built {
        objects: vec![(secret, Location::default())],
        problems: Vec::new(),
    };
    let mut files = tree(&[("apps/shop/a.yaml", "kind: Secret\nsops: {}")]);
    files.decrypted.insert(BlobId::default(), Arc::new(built));
    let told = manifests(&application(), &files).problems[0].to_string();
    assert!(
        told.starts_with("apps/shop/a.yaml")
            && told.contains("is hidden")
            && !told.contains("4711"),
        "{told}"
    );
}
