//! Whose doing a failure is, as members see it on pods and containers.

use crate::scenarios::shop::{GOOD, Shop, manifest};
use crate::world::objects::{listed, running};
use crate::world::{FIFTH, FOURTH, SECOND, THIRD, metrics};
use regraft_engine::{Effect, Event, Moment};
use regraft_model::config::{Hurts, MetricsSpec, OwnQuery};
use regraft_model::finding::{Change, FailureClass};
use regraft_model::incident::OutcomeKind;
use regraft_model::measure::Metric;
use regraft_model::time::Timestamp;
use serde_json::json;

#[test]
fn a_setting_that_came_after_a_failure_began_is_not_to_blame_for_it() {
    let mut shop = Shop::verified();
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Unchanged]);
    // Somebody tries another setting.
    shop.push(SECOND, "u", &manifest(1, 2));
    shop.wait(5);
    assert_eq!(shop.changes(), [], "no container has started with it yet");
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Unchanged], "it began without it");
    // Another image as well: new pods, the old trouble.
    shop.push(THIRD, "v", &manifest(2, 2));
    shop.crash("2");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Unchanged]);
}

#[test]
fn a_setting_that_crashes_the_next_start_is_to_blame() {
    let mut shop = Shop::verified();
    shop.push(SECOND, "u", &manifest(1, 2));
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Changed]);
}

#[test]
fn a_digest_of_an_older_regraft_is_no_change() {
    let mut shop = Shop::verified();
    let mut status = Box::new(shop.status());
    for digest in status.verified_inputs.values_mut() {
        *digest = "0".repeat(digest.len());
    }
    shop.replicate(&regraft_state::command::Command::Report { status });
    shop.wait(5);
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Unchanged]);
}

/// The files with a value of the setting.
type Settings = fn(u32) -> String;

fn mounted(setting: u32) -> String {
    let volumes = "volumes: [{name: settings, configMap: {name: settings}}], containers:";
    manifest(1, setting).replace("containers:", volumes)
}

#[test]
fn a_mounted_setting_is_to_blame_though_the_probe_fails_before_the_crash_shows() {
    // A running container never sees a new variable.
    let (in_a_file, in_a_variable): (Settings, Settings) = (mounted, |it| manifest(1, it));
    for (settings, unready_s, change) in [
        (in_a_file, 1, Change::Changed),
        (in_a_file, 120, Change::Unchanged),
        (in_a_variable, 1, Change::Unchanged),
    ] {
        let mut shop = Shop::verified();
        shop.push(SECOND, "u", &settings(3));
        shop.wait(10);
        shop.push(THIRD, "v", &settings(2));
        shop.lose_readiness("1");
        shop.wait(unready_s);
        assert_eq!(shop.status().troubles.len(), 1);
        shop.crash("1");
        shop.wait(5);
        assert_eq!(shop.changes(), [change], "after {unready_s} s");
    }
}

#[test]
fn a_setting_that_came_after_readiness_was_lost_is_not_to_blame_for_the_crash() {
    let mut shop = Shop::verified();
    shop.push(SECOND, "u", &mounted(1));
    shop.wait(10);
    // The next poll of Git is due.
    shop.advance(60_000);
    shop.lose_readiness("1");
    shop.wait(1);
    shop.push_at_once(THIRD, "v", &mounted(2));
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Unchanged]);
}

#[test]
fn a_release_is_to_blame_though_its_pod_fails_before_the_controller_writes_its_status() {
    let mut shop = Shop::verified();
    shop.push(SECOND, "u", &manifest(2, 1));
    let mut deployment = shop.deployment().clone();
    deployment["metadata"]["generation"] = 2.into();
    deployment["status"]["observedGeneration"] = 1.into();
    shop.see(deployment.clone());
    shop.crash("2");
    shop.wait(1);
    deployment["status"]["observedGeneration"] = 2.into();
    shop.see(deployment);
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Changed]);
}

#[test]
fn a_rollout_whose_pods_crash_is_listed_as_the_degraded_object() {
    let mut shop = Shop::verified();
    shop.push(SECOND, "u", &manifest(2, 1));
    let mut rolling = shop.deployment().clone();
    rolling["status"]["replicas"] = 99.into();
    shop.see(rolling);
    let told = |shop: &Shop| {
        let mut objects = shop.objects().into_iter();
        let found = objects.find(|it| it.key.kind == "Deployment").unwrap();
        found.health.to_string()
    };
    assert_eq!(told(&shop), "Progressing");
    shop.crash("2");
    shop.wait(5);
    assert_eq!(told(&shop), "Degraded");
}

#[test]
fn a_setting_that_was_verified_before_anything_read_it_leaves_the_way_back_open() {
    let mut shop = Shop::verified();
    shop.push(SECOND, "u", &manifest(1, 2));
    shop.wait(10);
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Unchanged]);
    let earlier = shop.status().earlier.into_values().next().unwrap();
    assert_eq!(earlier.verified.revision.0, GOOD);
    // What was committed since then is asked for: it may be the cause.
    let effects = shop.wait(20);
    let is_history = |it: &&Effect| matches!(it, Effect::History { from, .. } if from.0 == GOOD);
    assert!(effects.iter().any(|it| is_history(&it)), "{effects:?}");
}

#[test]
fn a_failure_that_people_were_told_of_is_told_again_only_after_it_was_over() {
    let mut shop = Shop::verified();
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.incidents().len(), 1);
    let incident = shop.view().incidents.keys().next().unwrap().clone();
    shop.escalate(&incident);
    shop.crash("1");
    shop.wait(30);
    assert_eq!(shop.incidents().len(), 1, "it is the same failure");
    shop.restarts = 0;
    shop.pod("1", running(), true);
    shop.wait(10);
    shop.crash("1");
    shop.wait(5);
    assert_eq!(shop.incidents().len(), 2, "it worked in between");
}

#[test]
fn an_escalation_names_what_people_measure_themselves_where_it_hurts() {
    let mut shop = Shop::verified();
    let cluster = "metadata: {name: eu}\n";
    let queries = "spec: {metrics: {queries: [{name: queue, query: queue_length}]}}\n";
    let configuration = &shop.configuration;
    shop.configuration = configuration.replacen(cluster, &format!("{cluster}{queries}"), 1);
    shop.push(SECOND, "measured", &manifest(1, 2));
    shop.wait(10);
    let spec = MetricsSpec {
        queries: vec![OwnQuery {
            name: "queue".to_owned(),
            query: "queue_length".to_owned(),
            hurts: Hurts::High,
        }],
        ..MetricsSpec::default()
    };
    let series = |now: i64, minutes: i64, value: fn(i64) -> f64| {
        let values = (0..minutes).map(|minute| {
            let at = now - (minutes - 1 - minute) * 60_000;
            (Timestamp(at), value(minute))
        });
        values.collect::<Vec<_>>()
    };
    let now = shop.now;
    shop.send(Event::Measured {
        cluster: "eu".into(),
        spec: spec.clone(),
        moment: Moment::Now,
        outcome: Ok(vec![metrics::series(
            "web-5d4f9",
            Metric::Cpu,
            series(now, 1, |_| 0.1),
        )]),
    });
    let measure = |shop: &mut Shop, minutes, value| {
        let values = series(shop.now, minutes, value);
        shop.send(Event::MeasuredOwn {
            cluster: "eu".into(),
            spec: spec.clone(),
            series: vec![metrics::series("web-5d4f9", "queue".to_owned(), values)],
        });
    };
    measure(&mut shop, 400, |minute| 40.0 + (minute * 7 % 10) as f64);
    shop.crash("1");
    let outcome = (0..70).find_map(|_| {
        shop.wait(60);
        measure(&mut shop, 1, |_| 400.0);
        let mut incidents = shop.view().incidents.values();
        incidents.find_map(|it| it.outcome.clone())
    });
    let outcome = outcome.unwrap();
    assert_eq!(outcome.kind, OutcomeKind::Escalated);
    let told = "; queue of shop/web in eu is 400, usually ";
    assert!(outcome.message.contains(told), "{}", outcome.message);
}

fn service(app: &str) -> String {
    format!(
        "{}---\n{{apiVersion: v1, kind: Service, metadata: {{name: web}}, spec: {{selector: {{app: {app}}}}}}}\n",
        manifest(1, 1)
    )
}

#[test]
fn a_service_may_select_the_pods_of_another_application() {
    let mut shop = Shop::verified();
    shop.lists.push(listed("v1", "Service"));
    shop.push(SECOND, "own", &service("web"));
    shop.wait(10);
    shop.see(json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "cart-a", "namespace": "shop", "uid": "cart-a", "labels": {"app": "cart"}}}));
    shop.push(THIRD, "other", &service("cart"));
    shop.wait(10);
    assert_eq!((shop.changes(), shop.incidents().len()), (vec![], 0));
}

#[test]
fn a_service_that_selects_nothing_since_a_commit_is_a_failure_each_time() {
    let mut shop = Shop::verified();
    let services = listed("v1", "Service");
    shop.lists.push(services);
    for (round, good, bad) in [(1, SECOND, THIRD), (2, FOURTH, FIFTH)] {
        shop.push(good, "good", &service("web"));
        shop.wait(10);
        assert_eq!(shop.changes(), []);
        shop.push(bad, "bad", &service("wbe"));
        shop.wait(5);
        let findings = shop.status().findings;
        let classes: Vec<_> = findings.iter().map(|it| it.symptom.class).collect();
        assert_eq!(classes, [FailureClass::NoEndpoints]);
        assert_eq!(shop.incidents().len(), round);
        let open = shop.view().open_incident(&"web".into());
        let open = open.unwrap().id.clone();
        shop.escalate(&open);
        shop.wait(30);
        assert_eq!(shop.incidents().len(), round, "people were told");
    }
}

#[test]
fn a_member_that_starts_anew_knows_how_a_failure_began() {
    let mut shop = Shop::verified();
    shop.crash("1");
    shop.wait(1);
    let trouble = shop.status().troubles.into_values().next().unwrap();
    assert_eq!(trouble.applied.unwrap().revision.0, GOOD);
    assert!(trouble.since > Timestamp(0));
}
