use super::*;
use crate::confidential::CONFIDENTIAL_ANNOTATION;
use serde_json::json;

fn object(api_version: &str, kind: &str, mut rest: Value) -> Object {
    (rest["apiVersion"], rest["kind"]) = (json!(api_version), json!(kind));
    rest["metadata"]["name"] = json!("web");
    Object(rest)
}

fn service(selector: Value) -> Object {
    object("v1", "Service", json!({"spec": {"selector": selector}}))
}

fn path(text: &str) -> FieldPath {
    FieldPath::parse(text).unwrap()
}

/// regraft applies `before`, a controller writes a field, and regraft applies `after`.
fn applied(before: &Object, (field, value): (&str, Value), after: &Object) -> Object {
    let mut live = to_apply(before, None, &[]);
    *Place::find(&mut live.0, &path(field)).unwrap().0 = value;
    let written = [ControllerField {
        manager: "controller".to_owned(),
        path: path(field),
    }];
    to_apply(after, Some((&live, &written)), &[])
}

#[test]
fn a_map_that_a_controller_wrote_is_merged_key_by_key() {
    let before = service(json!({"app": "web", "tier": "a"}));
    let check = |live: Value, git: Value, expected: Value| {
        let merged = applied(&before, (".spec.selector", live), &service(git));
        assert_eq!(merged.0["spec"]["selector"], expected);
    };
    let extended = json!({"app": "web", "tier": "a", "hash": "1"});
    let unchanged = json!({"app": "web", "tier": "a"});
    check(extended.clone(), unchanged.clone(), extended.clone());
    let changed = json!({"app": "web", "tier": "b"});
    let both = json!({"app": "web", "tier": "b", "hash": "1"});
    check(extended.clone(), changed, both);
    let fewer = json!({"app": "web", "hash": "1"});
    check(extended, json!({"app": "web"}), fewer);
    let replaced = json!({"app": "web-primary"});
    check(replaced.clone(), unchanged, replaced);
}

#[test]
fn a_key_stays_left_after_regraft_has_become_the_only_owner_of_its_map() {
    let git = service(json!({"app": "web", "tier": "b"}));
    let written = (".spec.selector", json!({"app": "web-primary"}));
    let live = applied(&service(json!({"app": "web"})), written, &git);
    let next = |git: &Object| to_apply(git, Some((&live, &[])), &[]);
    let expected = json!({"app": "web-primary", "tier": "b"});
    assert_eq!(next(&git).0["spec"]["selector"], expected);
    let changed = next(&service(json!({"app": "shop", "tier": "b"})));
    assert_eq!(changed.text("/spec/selector/app"), "shop");
    assert_eq!(changed.annotation(LEFT_FIELDS_ANNOTATION), None);
}

#[test]
fn a_field_of_a_list_item_stays_when_git_changes_its_siblings() {
    let hooks = |timeout: u32| {
        let hook =
            json!({"name": "a", "timeoutSeconds": timeout, "clientConfig": {"caBundle": "eA=="}});
        object("example.com/v1", "Hooks", json!({"webhooks": [hook]}))
    };
    let written = (".webhooks[name=a].clientConfig.caBundle", json!("Y2E="));
    let merged = applied(&hooks(5), written, &hooks(9));
    assert_eq!(merged.text("/webhooks/0/clientConfig/caBundle"), "Y2E=");
    assert_eq!(merged.number("/webhooks/0/timeoutSeconds"), Some(9));
}

#[test]
fn one_write_takes_no_image_setting_or_permission_from_git_but_fills_a_placeholder() {
    let pod = json!({"spec": {"containers": [{"name": "a", "image": "web:1"}]}});
    let web = object("apps/v1", "Deployment", json!({"spec": {"template": pod}}));
    let secret = object("v1", "Secret", json!({"data": {"set": "eA==", "ca": ""}}));
    let rules = json!({"rules": [{"verbs": ["get"]}]});
    let role = object("rbac.authorization.k8s.io/v1", "Role", rules);
    for (git, field, stays) in [
        (&web, ".spec.template.spec.containers[name=a].image", false),
        (&secret, ".data.set", false),
        (&secret, ".data.ca", true),
        (&role, ".rules", false),
    ] {
        let merged = applied(git, (field, json!("other")), git);
        let value = path(field).value_in(&merged.0);
        assert_eq!(value == Some(&json!("other")), stays, "{field}");
    }
}

#[test]
fn no_annotation_depends_on_a_decrypted_value() {
    let annotations = |password: &str| {
        let metadata = json!({"annotations": {(CONFIDENTIAL_ANNOTATION): "true"}});
        let rest = json!({"metadata": metadata, "data": {"password": password}});
        let mut secret = object("v1", "Secret", rest);
        carry_left_fields(&mut secret, &Object::default(), &[path(".data.password")]);
        assert_eq!(left_fields(&secret), [path(".data.password")]);
        to_apply(&secret, None, &[]).0["metadata"]["annotations"].clone()
    };
    assert_eq!(annotations("b25l"), annotations("dHdv"));
}

#[test]
fn git_takes_replicas_back_once_no_autoscaler_has_a_say_in_them() {
    let git = object("apps/v1", "Deployment", json!({"spec": {"replicas": 2}}));
    let mut live = to_apply(&git, None, &[path(".spec.replicas")]);
    live.0["spec"]["replicas"] = json!(7);
    let written = [ControllerField {
        manager: "kube-controller-manager".to_owned(),
        path: path(".spec.replicas"),
    }];
    assert_eq!(merge(&git, &live, &written, &[]).object, git);
}

#[test]
fn the_stored_form_of_fingerprints_never_changes() {
    let applied = to_apply(&service(json!({"app": "web"})), None, &[]);
    assert_eq!(
        applied.annotation(APPLIED_FIELDS_ANNOTATION),
        Some("05ee23d13dfd60621ad13dfdaa50ce000000c80346000000c85734000000")
    );
}
