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

#[test]
fn a_policy_that_holds_bad_versions_warns_of_an_encrypted_image() {
    let pod = Object(json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web", "annotations": {(CONFIDENTIAL_ANNOTATION): "salt"}},
        "spec": {"containers": [{"name": "web", "image": "private:7"}]},
    }));
    let built = Built {
        objects: vec![(pod, Location::default())],
        problems: Vec::new(),
    };
    let mut files = tree(&[("apps/shop/a.yaml", "kind: Pod\nsops: {}")]);
    files.decrypted.insert(BlobId::default(), Arc::new(built));
    files.secret_references.insert("private:7".to_owned());
    let mut application = application();
    assert!(manifests(&application, &files).problems.is_empty());
    application.policy.hold_bad_versions = true;
    let warning = manifests(&application, &files).problems[0].to_string();
    assert!(
        warning.contains("VersionHidden") && !warning.contains("private"),
        "{warning}"
    );
}
