//! The objects for people: Ingress and HTTPRoutes, the mirror's definitions, alert rules and the Grafana dashboard.

use crate::files::regraft;
use crate::helm::{AGENT, GATEWAY, OPERATORS, PEOPLE, Release, items, root};
use serde_json::{Value, json};

#[test]
fn the_ingress_leads_to_the_listener_without_metrics() {
    let release = Release::render(&["-f", PEOPLE]);
    let backend = json!({"service": {"name": "regraft-dashboard", "port": {"name": "http"}}});
    let paths = json!([{"path": "/", "pathType": "Prefix", "backend": backend}]);
    assert_eq!(
        release.named("Ingress", "regraft-dashboard")["spec"]["rules"],
        json!([{"host": "regraft.example.com", "http": {"paths": paths}}])
    );
    assert_eq!(
        release.named("Service", "regraft-dashboard")["spec"]["ports"],
        json!([{"name": "http", "port": 7301, "targetPort": "dashboard", "protocol": "TCP"}])
    );
    let port = json!({"name": "dashboard", "containerPort": 7302, "protocol": "TCP"});
    assert!(items(&release.pod()["spec"]["containers"][0]["ports"]).contains(&port));
    let file: Value = serde_saphyr::from_str(release.member_files()[0]).unwrap();
    assert_eq!(file["listen"]["dashboard"], "0.0.0.0:7302");
    assert!(!Release::render(&[]).member_files()[0].contains("7302"));
}

#[test]
fn the_dashboard_keeps_its_endpoints_without_a_majority() {
    let release = Release::render(&["-f", PEOPLE]);
    let service = &release.named("Service", "regraft-dashboard")["spec"];
    assert_eq!(service["publishNotReadyAddresses"], true);
}

#[test]
fn the_ingress_has_a_tls_block_unless_it_is_turned_off() {
    let tls = |value: &str| {
        let set = format!("--set=dashboard.ingress.tlsSecretName=,dashboard.ingress.tls={value}");
        let capitals = "--set=dashboard.url=https://Regraft.Example.com";
        let release = Release::render(&["-f", PEOPLE, &set, capitals]);
        release.named("Ingress", "regraft-dashboard")["spec"]["tls"].clone()
    };
    assert_eq!(tls("true"), json!([{"hosts": ["regraft.example.com"]}]));
    assert_eq!(tls("null"), tls("true"));
    assert_eq!(tls("false"), Value::Null);
}

#[test]
fn each_http_route_leads_to_the_port_of_its_service() {
    let release = Release::render(&["-f", GATEWAY]);
    for (name, gateway, host, path) in [
        ("regraft-dashboard", "internal", "regraft.example.com", "/"),
        ("regraft-webhook", "public", "hooks.example.com", "/webhook"),
    ] {
        let route = &release.named("HTTPRoute", name)["spec"];
        assert_eq!(route["parentRefs"][0]["name"], gateway);
        assert_eq!(route["hostnames"], json!([host]));
        let rule = &route["rules"][0];
        let prefix = json!({"type": "PathPrefix", "value": path});
        assert_eq!(rule["matches"], json!([{"path": prefix}]));
        let port = &release.named("Service", name)["spec"]["ports"][0]["port"];
        assert_eq!(rule["backendRefs"], json!([{"name": name, "port": port}]));
    }
    let route = &release.named("HTTPRoute", "regraft-dashboard")["spec"];
    assert_eq!(route["rules"][0]["timeouts"]["request"], "0s");
}

#[test]
fn the_chart_installs_the_definitions_that_regraft_prints() {
    let printed = |arguments: &[&str]| {
        let Release(mut objects) =
            Release::parse(&String::from_utf8(regraft(arguments).stdout).unwrap());
        objects.retain(|it| it["metadata"]["name"] != "regraft-mirror-write");
        objects
    };
    let check = |arguments: &[&str], expected: &[Value]| {
        let Release(mut objects) = Release::render(arguments);
        objects.retain(|it| it["metadata"]["labels"]["app.kubernetes.io/part-of"] == "regraft");
        assert_eq!(objects.len(), expected.len(), "{arguments:?}");
        assert!(
            expected.iter().all(|it| objects.contains(it)),
            "{arguments:?}"
        );
    };
    let (all, old) = (
        printed(&["crds"]),
        printed(&["crds", "--no-admission-policy"]),
    );
    assert_eq!((all.len(), old.len()), (5, 3));
    let (on, new) = ("--set=mirror.enabled=true", "--kube-version=v1.30.2-eks-1");
    check(&[new], &[]);
    check(&[on], &old);
    check(&[on, new], &all);
    check(&[on, new, "-f", AGENT], &all);
    check(&[on, new, "--set=mirror.admissionPolicy=false"], &old);
    check(&[on, new, "--set=mirror.definitions=false"], &[]);
}

#[test]
fn the_rules_and_the_grafana_dashboard_arrive_unchanged() {
    let release = Release::render(&["-f", OPERATORS]);
    let source = |name: &str| {
        std::fs::read_to_string(root().join("deploy/chart/files/monitoring").join(name)).unwrap()
    };
    let rules: Value = serde_saphyr::from_str(&source("rules.yaml")).unwrap();
    assert_eq!(release.named("PrometheusRule", "regraft")["spec"], rules);
    let map = release.named("ConfigMap", "regraft-grafana");
    assert_eq!(map["metadata"]["labels"]["grafana_dashboard"], "1");
    assert_eq!(map["data"]["regraft.json"], source("dashboard.json"));
}
