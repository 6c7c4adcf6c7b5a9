use super::scenario::{API, Scenario, WEB, at, deployment, put};
use crate::{Decision, intended_effect, intended_for};
use regraft_model::config::Denials;
use regraft_model::plan::Delivery;
use regraft_model::waiting::end_of_intent;
use regraft_model::{Object, Policy, Seconds};
use serde_json::{Value, json};

/// A release that breaks web, with this text below its subject.
fn release_with(body: &str) -> Scenario {
    let mut scenario = Scenario::bad_release();
    scenario.history.commits[0].message = format!("Release web 2\n\n{body}\n");
    scenario
}

#[track_caller]
fn check_proposed(scenario: &Scenario, reason: &str) {
    let plan = scenario.plan();
    assert_eq!(plan.delivery, Delivery::Propose);
    let mut guards = plan.guards.iter();
    assert!(
        guards.any(|result| result.message.contains(reason)),
        "{:?}",
        plan.guards
    );
}

#[test]
fn a_mark_lasts_an_hour_unless_it_names_a_time_of_at_most_a_day() {
    for (body, seconds) in [
        ("Regraft-Intended: backup", Some(3600)),
        ("Regraft-Intended:", Some(3600)),
        ("regraft-intended: 1h30m, for the backup", Some(5400)),
        ("Regraft-Intended: 30d", Some(86_400)),
        ("Regraft-Intended: 10min", Some(600)),
        ("Regraft-Intended: 1.5H", Some(5400)),
        ("Regraft-Intended: 4 hours and 5 minutes.", Some(14_700)),
        ("Regraft-Intended: 2h 3 shards move", Some(7200)),
        ("Regraft-Intended: 2 databases move", Some(3600)),
        (
            "Regraft-Intended: 2h\n\nCo-authored-by: A <a@b>",
            Some(7200),
        ),
        ("Regraft-Intended: no", None),
        ("> Regraft-Intended: 2h", None),
        ("It is intended.", None),
    ] {
        let span = intended_for(&release_with(body).history.commits[0]);
        assert_eq!(span, seconds.map(Seconds), "{body}");
    }
}

#[test]
fn the_failing_pods_of_a_marked_commit_wait_and_then_get_a_proposal() {
    let mut scenario = release_with("Regraft-Intended: 5m");
    let Decision::Wait { guards, until, .. } = scenario.decide() else {
        panic!("{:?}", scenario.decide());
    };
    assert_eq!(end_of_intent(&guards), Some(until));
    assert!(until <= at(300), "{until}");
    scenario.now = until;
    check_proposed(&scenario, "marked it as intended");
}

#[test]
fn a_commit_that_also_switches_something_off_gets_a_proposal_while_that_is_off() {
    let (web, api) = (deployment("web", "2"), deployment("api", "1"));
    let stopped = api.replace("replicas: 1", "replicas: 0");
    for (text, reason) in [(Some(stopped.as_str()), "to zero"), (None, "removes")] {
        let mut scenario = Scenario::quiet();
        scenario.commit('a', "Stop api", &[(API, text), (WEB, Some(web.as_str()))]);
        scenario.seen_at('a');
        check_proposed(&scenario, reason);
    }
    let mut scenario = Scenario::quiet();
    scenario.commit('a', "Stop api", &[(API, Some(stopped.as_str()))]);
    scenario.commit('b', "Release web 2", &[(WEB, Some(web.as_str()))]);
    scenario.seen_at('b');
    assert_eq!(scenario.plan().delivery, Delivery::Push);
}

#[test]
fn the_removal_of_a_route_looks_intended_if_the_message_speaks_of_one() {
    const ROUTE: &str = "apps/storefront/ingress.yaml";
    let ingress = "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: web}\n";
    let web = deployment("web", "2");
    for (subject, expected) in [
        ("Take the shop offline", Delivery::Propose),
        ("Release web 2", Delivery::Push),
    ] {
        let mut scenario = Scenario::quiet();
        put(&mut scenario.history.base, ROUTE, Some(ingress));
        scenario.history.tip = scenario.history.base.clone();
        scenario.commit('b', subject, &[(ROUTE, None), (WEB, Some(web.as_str()))]);
        scenario.seen_at('b');
        assert_eq!(scenario.plan().delivery, expected, "{subject}");
    }
}

/// The first word of the effect of a release that changes an object from `before` to `now`, or removes it.
fn effect(kind: &str, before: Value, now: Option<Value>, denials: Denials) -> Option<String> {
    let (api, kind) = kind.split_once(' ').unwrap();
    let object = |mut fields: Value| {
        fields["apiVersion"] = json!(api);
        fields["kind"] = json!(kind);
        fields["metadata"]["name"] = json!("x");
        Object(fields)
    };
    let before = object(before);
    let revert = [(before.key(), (now.map(object), Some(before)))].into();
    let policy = Policy {
        denials,
        ..Policy::default()
    };
    let effect = intended_effect(&revert, &policy)?;
    effect.split(' ').next().map(str::to_owned)
}

#[test]
fn the_kin_of_zero_replicas_look_intended_too() {
    let spec = |spec: Value| Some(json!({ "spec": spec }));
    let annotated =
        |key: &str, value: &str| Some(json!({"metadata": {"annotations": {key: value}}}));
    let limited = annotated("nginx.ingress.kubernetes.io/limit-rps", "5");
    for (kind, now, expected) in [
        (
            "apps/v1 StatefulSet",
            spec(json!({"replicas": 0})),
            Some("scales"),
        ),
        ("apps/v1 StatefulSet", spec(json!({"replicas": 1})), None),
        (
            "batch/v1 CronJob",
            spec(json!({"suspend": true})),
            Some("suspends"),
        ),
        ("batch/v1 CronJob", spec(json!({"suspend": false})), None),
        (
            "v1 ResourceQuota",
            spec(json!({"hard": {"pods": "0"}})),
            Some("scales"),
        ),
        (
            "postgresql.cnpg.io/v1 Cluster",
            annotated("cnpg.io/hibernation", "on"),
            Some("suspends"),
        ),
        (
            "kafka.strimzi.io/v1beta2 KafkaConnector",
            spec(json!({"state": "stopped"})),
            Some("suspends"),
        ),
        (
            "elasticsearch.k8s.elastic.co/v1 Elasticsearch",
            spec(json!({"nodeSets": [{"name": "default", "count": 0}]})),
            Some("scales"),
        ),
        ("argoproj.io/v1alpha1 Application", None, Some("removes")),
        ("batch/v1 Job", None, None),
        (
            "apps/v1 DaemonSet",
            spec(json!({"template": {"spec": {"nodeSelector": {"off": "true"}}}})),
            Some("takes"),
        ),
        (
            "v1 ConfigMap",
            Some(json!({"data": {"nginx.conf": "location / {\nlimit_req zone=one;\n}"}})),
            Some("sets"),
        ),
        ("v1 Service", None, None),
        (
            "networking.k8s.io/v1 Ingress",
            limited.clone(),
            Some("sets"),
        ),
    ] {
        let found = effect(kind, json!({}), now, Denials::Review);
        assert_eq!(found.as_deref(), expected, "{kind}");
    }
    let ingress = "networking.k8s.io/v1 Ingress";
    assert_eq!(effect(ingress, json!({}), limited, Denials::Revert), None);
    let parked = json!({"spec": {"replicas": 0}});
    let released = spec(json!({"replicas": 0, "minReadySeconds": 1}));
    assert_eq!(
        effect("apps/v1 Deployment", parked, released, Denials::Review),
        None
    );
}
