//! `kind: Operation`: what a file may hold.

use crate::shop::tree;
use regraft_model::config::Fleet;
use regraft_model::{Problem, Severity};
use regraft_render::configuration;

const FLEET: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: shop, clusters: [east], namespace: shop, allowedNamespaces: [shop]}
";
const PATH: &str = ".regraft/operations/shop-7.1.yaml";
const ISOLATION: &str = "apiVersion: regraft.dev/v1alpha1
kind: Operation
metadata: {name: shop-7.1}
spec:
  application: shop
  clusters: [east]
  expiresAt: 2026-01-31T18:00:00Z
  task:
    isolate: {workload: {name: web}, object: {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: wall}}}
";

fn read(text: &str) -> (Fleet, Vec<Problem>) {
    configuration(
        &"fleet".into(),
        &tree(&[(".regraft/fleet.yaml", FLEET), (PATH, text)]),
    )
}

#[test]
fn an_operation_is_read_from_its_folder_however_an_editor_saved_it() {
    let (fleet, problems) = read(ISOLATION);
    assert_eq!(problems, []);
    let operation = &fleet.operations["shop-7.1"];
    assert_eq!(operation.task.object().unwrap().namespace(), "shop");
    assert_eq!(operation.incident(), Some("shop-7".into()));
    let saved = format!("\u{feff}# by hand\n{ISOLATION}").replace('\n', "\r\n");
    assert_eq!(read(&saved).0.operations, fleet.operations);
}

#[test]
fn regraft_may_remove_only_a_file_that_holds_nothing_else() {
    assert_eq!(read(ISOLATION).0.operation_files.len(), 1);
    let more = "---\n{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: west}}";
    assert_eq!(
        read(&format!("{ISOLATION}{more}")).0.operation_files.len(),
        0
    );
}

#[test]
fn an_operation_without_its_application_or_cluster_keeps_neither_from_leaving() {
    for (from, to) in [
        ("application: shop", "application: gone"),
        ("[east]", "[west]"),
    ] {
        let (fleet, problems) = read(&ISOLATION.replace(from, to));
        let severities: Vec<_> = problems.iter().map(|it| it.severity).collect();
        assert_eq!(
            (fleet.operations.len(), severities),
            (1, vec![Severity::Warning])
        );
    }
}

#[test]
fn an_operation_beyond_its_limits_is_refused_with_the_next_action() {
    let head = ISOLATION.split("    isolate").next().unwrap();
    let task = |task: &str| format!("{head}    {task}\n");
    let large = format!(
        "spec: {{a: {}}}, metadata: {{name: wall}}",
        "x".repeat(3000)
    );
    let texts = [
        ISOLATION.replace("NetworkPolicy", "Ingress"),
        ISOLATION.replace("{name: wall}", "{name: wall, namespace: bank}"),
        ISOLATION.replace("{name: web}", "{name: web, namespace: bank}"),
        ISOLATION.replace("metadata: {name: wall}", &large),
        ISOLATION.replace("2026-01-31T18:00:00Z", "tomorrow"),
        task("drain: {node: {name: a, uid: u}}"),
        task("drain: {node: {name: a}}"),
        task("drain: {node: {name: a/../b, uid: u}}"),
        task("drian: {node: {name: a, uid: u}}"),
        task("{cordon: {}, drain: {}}"),
        task("replacePod: {workload: {kind: StatefulSet, name: db}, pod: {name: db-0, uid: u}}"),
    ];
    let told = texts.map(|text| {
        let (fleet, problems) = read(&text);
        assert_eq!(
            (fleet.operations.len(), problems.len()),
            (0, 1),
            "{problems:?}"
        );
        problems[0].to_string().replace(PATH, "")
    });
    insta::assert_snapshot!(told.join("\n"), @"
    :9:5: KindNotAllowed: the operation's object is not a NetworkPolicy with a name (write a NetworkPolicy of `networking.k8s.io` with `metadata.name`)
    :9:5: NamespaceNotAllowed: NetworkPolicy.networking.k8s.io bank/wall is not in the namespace of Deployment.apps shop/web (write `namespace: shop`)
    :9:5: NamespaceNotAllowed: NetworkPolicy.networking.k8s.io bank/wall is outside the allowed namespaces (remove the object, or add `bank` to `allowedNamespaces` of the Application)
    :9:5: ObjectTooLarge: the NetworkPolicy has 3122 bytes, more than 2048 (move it to the application's manifests instead)
    :7:14: NotATime: `spec.expiresAt` is `tomorrow`, which is not a time (write it as 2026-01-31T18:00:00Z)
    :9:5: NoDuty: application `shop` may not run operations on nodes (add `duties: [nodes]` to its Policy, or delete the operation)
    :9:19: MissingField: `spec.task.drain.node.uid` is missing (add `spec.task.drain.node.uid`)
    :9:26: InvalidName: `name` is `a/../b`, which is not a valid name (copy it from `kubectl get -o yaml`)
    :9:5: UnknownField: `spec.task.drian` is not a known field; did you mean `drain`? (known fields: cordon, drain, evict, replacePod, breakCircuit, isolate, run, replaceNode)
    :9:5: NotOneTask: `spec.task` must have exactly one task (write one of: cordon, drain, evict, replacePod, breakCircuit, isolate, run, replaceNode)
    :9:5: NoSurge: StatefulSet.apps shop/db cannot start a new pod before the old one stops (set `workload` to a Deployment)
    ");
}
