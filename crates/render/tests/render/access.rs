//! The service account and the allow-lists of an Application.

use crate::shop::tree;
use regraft_model::{Application, Problem, Severity};
use regraft_render::{checked_manifests, configuration, manifests};

const OBJECTS: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: home}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: near, namespace: shop-test}}
---
{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: ConfigMap, metadata: {name: far, namespace: bank}}]}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: bank}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: role, namespace: shop}}
---
{apiVersion: example.com/v1, kind: ConfigMap, metadata: {name: custom}}
";

fn configured(fields: &str) -> Result<Application, Vec<Problem>> {
    let text = format!(
        "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{name: east}}\n---\n\
         apiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata: {{name: shop}}\n\
         spec: {{path: apps/shop, clusters: [east], namespace: shop, {fields}}}\n"
    );
    let (fleet, problems) = configuration(&"fleet".into(), &tree(&[(".regraft/a.yaml", &text)]));
    fleet.applications.into_values().next().ok_or(problems)
}

#[test]
fn an_application_keeps_only_the_objects_that_its_lists_allow() {
    for (fields, expected) in [
        ("", "home near far shop bank role custom"),
        ("allowedKinds: []", ""),
        ("allowedNamespaces: []", ""),
        ("allowedKinds: ", ""),
        ("allowedNamespaces: null", ""),
        ("allowedKinds: [ConfigMap]", "home near far"),
        ("allowedKinds: [ConfigMap.example.com]", "custom"),
        (
            "allowedKinds: ['*.example.com', ClusterRole]",
            "role custom",
        ),
        ("allowedNamespaces: [shop]", "home shop custom"),
        ("allowedNamespaces: [shop-*]", "near"),
        (
            "allowedNamespaces: [shop], allowedKinds: ['*', ClusterRole]",
            "home shop role custom",
        ),
        (
            "allowedNamespaces: [shop], allowedKinds: [Namespace]",
            "shop",
        ),
    ] {
        let files = tree(&[("apps/shop/all.yaml", OBJECTS)]);
        let rendered = manifests(&configured(fields).unwrap(), &files);
        let names: Vec<_> = rendered.objects.iter().map(|it| it.object.name()).collect();
        assert_eq!(names.join(" "), expected, "{fields}");
    }
}

#[test]
fn a_refusal_names_file_and_line_and_stops_pruning() {
    let application = configured("allowedNamespaces: [shop, bank]").unwrap();
    let rendered = checked_manifests(&application, &tree(&[("apps/shop/all.yaml", OBJECTS)]));
    let problems = rendered.problems.iter();
    let errors = problems.filter(|it| it.severity == Severity::Error);
    let errors: Vec<_> = errors.map(ToString::to_string).collect();
    insta::assert_snapshot!(errors.join("\n"), @r"
    apps/shop/all.yaml:3:1: NamespaceNotAllowed: ConfigMap shop-test/near is outside the allowed namespaces (remove the object, or add `shop-test` to `allowedNamespaces` of the Application)
    apps/shop/all.yaml:11:1: KindNotAllowed: ClusterRole.rbac.authorization.k8s.io role is cluster-scoped, and the application is limited to namespaces (remove the object, or add `ClusterRole` to `allowedKinds` of the Application)
    ");
    // If the file came from another application, that one must not delete the object either.
    assert!(rendered.unclear.contains("near"));
}

#[test]
fn a_service_account_lives_in_the_namespace_of_the_application_unless_it_names_one() {
    for (text, namespace) in [("deployer", "shop"), ("tenants/deployer", "tenants")] {
        let application = configured(&format!("serviceAccountName: {text}")).unwrap();
        let account = application.access.service_account.unwrap();
        assert_eq!(
            (&*account.namespace, &*account.name),
            (namespace, "deployer")
        );
    }
}

#[test]
fn a_mistake_in_a_limit_leaves_the_application_out() {
    for fields in [
        "serviceAccountName: ''",
        "serviceAccountName: 'system:admin'",
        "serviceAccountName: a/b/c",
        "allowedKinds: [deployments]",
        "allowedKinds: [apps/Deployment]",
        "allowedKinds: Deployment",
        "allowedNamespaces: ['*-shop']",
    ] {
        let problems = configured(fields).unwrap_err();
        assert_eq!(problems[0].location.line, 8, "{fields}");
    }
}
