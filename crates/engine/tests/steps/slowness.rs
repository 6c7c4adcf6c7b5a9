//! Slow answers that no release explains: each cause gets its answer, and most get none.

use crate::scenarios::monitored::{MANIFEST, MINUTE_MS, MonitoredShop, Now, Vitals, WELL};
use regraft_model::Object;
use regraft_model::apply::{ClusterEvent, KindScope, KindVersion};
use serde_json::{Value, json};

const SCALED: &str = "scale(web): scale web up from 2 to 3 replicas";
const NOTHING: [&str; 0] = [];
const CALLEE: &str = "---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: wms}, spec: {replicas: 1, selector: {matchLabels: {app: wms}},
  template: {metadata: {labels: {app: wms}}, spec: {containers: [{name: wms, image: 'wms:1'}]}}}}
";

fn learned(text: &str, policy: &str) -> MonitoredShop {
    let mut shop = MonitoredShop::new(text, policy);
    shop.remember(72, WELL).play(2, |_| WELL);
    shop
}

fn slow(latency: f64) -> Vitals {
    Vitals { latency, ..WELL }
}

/// Half as many requests again, which two pods answer slowly.
fn crowded(now: Now<'_>) -> Vitals {
    Vitals {
        requests: 60.0,
        cpu: 0.6,
        ..slow(if now.pods > 2.0 { 0.1 } else { 0.3 })
    }
}

/// The pods spin, however many there are.
pub(crate) fn spinning(_: Now<'_>) -> Vitals {
    Vitals {
        cpu: 1.6,
        ..slow(1.2)
    }
}

pub(crate) fn with_istio(shop: &mut MonitoredShop) {
    shop.edit_pod = |pod| {
        pod["status"]["initContainerStatuses"] = json!([{"name": "istio-proxy", "ready": true, "started": true, "state": {"running": {}}}])
    };
    shop.show_pods();
    shop.cluster_event(ClusterEvent::Foreign(Box::new(ClusterEvent::Listed {
        kind: KindVersion::new("networking.istio.io/v1", "DestinationRule"),
        scope: KindScope::Namespaced,
    })));
}

/// The shop with a second workload, which has one pod on the first node.
fn with_other(text: &str) -> MonitoredShop {
    let mut shop = MonitoredShop::new(&format!("{text}{CALLEE}"), "");
    let mut other = shop.would_apply(&json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "wms", "namespace": "shop"},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "wms"}},
            "template": {"metadata": {"labels": {"app": "wms"}}, "spec": {"containers": [{"name": "wms", "image": "wms:1"}]}}}}));
    other["metadata"]["uid"] = json!("wms");
    other["status"] = shop.deployment()["status"].clone();
    for count in [
        "replicas",
        "updatedReplicas",
        "readyReplicas",
        "availableReplicas",
    ] {
        other["status"][count] = json!(1);
    }
    shop.see(other);
    shop.see(json!({"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node-0"},
        "metadata": {"name": "wms-bcdfg-a", "namespace": "shop", "uid": "wms-a",
            "ownerReferences": [{"kind": "Deployment", "name": "wms", "uid": "wms", "controller": true}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}));
    shop.others = vec![("wms-bcdfg", WELL)];
    shop.remember(72, WELL).play(12, |_| WELL);
    shop
}

#[test]
fn more_load_gets_more_pods_within_five_minutes_and_they_go_back() {
    let mut shop = learned(MANIFEST, "");
    let began = shop.now;
    shop.play(15, crowded);
    assert_eq!(shop.subjects(), [SCALED]);
    assert_eq!(shop.stories(), ["Slow, load: Verified"]);
    // A scrape may take another minute.
    assert!(shop.commits[0].0 - began < 4 * MINUTE_MS);
    assert!(!shop.is_focused);
    shop.play(35, |_| WELL);
    assert_eq!(shop.text(), MANIFEST);
}

#[test]
fn without_a_close_look_slowness_has_to_outlast_the_window_of_rates() {
    let mut shop = learned(MANIFEST, "");
    shop.has_pods = false;
    shop.play(5, crowded);
    assert_eq!(shop.stories(), NOTHING);
    shop.play(2, crowded);
    assert_eq!(shop.subjects(), [SCALED]);
}

#[test]
fn samples_of_single_pods_wait_for_a_reading_that_is_late() {
    let mut shop = learned(MANIFEST, "");
    shop.play(2, crowded);
    shop.interval_ms = 2 * MINUTE_MS;
    shop.play(1, crowded);
    assert_eq!(shop.stories(), NOTHING);
    shop.interval_ms = MINUTE_MS;
    shop.play(1, crowded);
    assert_eq!(shop.subjects(), [SCALED]);
}

#[test]
fn a_spike_that_only_rates_still_show_is_nothing() {
    let mut shop = learned(MANIFEST, "");
    shop.play(12, |now| {
        match now.minutes <= now.pod.map_or(4.0, |_| 1.5) {
            true => crowded(now),
            false => WELL,
        }
    });
    assert_eq!(shop.stories(), NOTHING);
}

#[test]
fn pods_for_slowness_need_a_day_of_metrics_and_a_page_needs_fresh_ones() {
    let mut young = MonitoredShop::new(MANIFEST, "");
    young.remember(12, WELL).play(10, crowded);
    let mut blind = learned(MANIFEST, "");
    blind.play(2, crowded);
    blind.pass(15 * MINUTE_MS);
    assert_eq!(young.stories(), ["HighLatency, unknown: Escalated"]);
    assert_eq!(blind.stories(), NOTHING);
}

#[test]
fn slow_answers_during_an_outage_that_has_paged_page_nobody() {
    let mut shop = MonitoredShop::new(MANIFEST, "");
    shop.error_share = Some(0.0);
    shop.remember(72, WELL).play(2, |_| WELL);
    shop.error_share = Some(0.4);
    shop.play(10, |_| WELL);
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.stories());
    shop.play(60, spinning);
    let stories = shop.stories();
    assert!(
        stories.iter().any(|story| story.starts_with("Slow")),
        "{stories:?}"
    );
    assert_eq!(shop.pages.len(), 1, "{:?}", shop.pages);
}

#[test]
fn a_monday_that_is_as_slow_as_other_weekdays_is_no_incident() {
    let weekday = |latency| Vitals {
        requests: 120.0,
        cpu: 1.2,
        ..slow(latency)
    };
    let mut shop = MonitoredShop::new(MANIFEST, "");
    shop.remember_between(96, 50, weekday(0.3))
        .remember(50, WELL);
    shop.play(15, |_| weekday(0.3));
    assert_eq!(shop.stories(), NOTHING);
    shop.play(6, |_| weekday(2.0));
    assert_eq!(shop.stories(), ["Slow, unknown: Escalated"]);
}

#[test]
fn idle_pods_that_answer_slowly_get_no_more_pods() {
    let quiet = |requests, latency| Vitals {
        requests,
        cpu: 0.01,
        ..slow(latency)
    };
    let mut shop = MonitoredShop::new(MANIFEST, "");
    shop.remember(72, quiet(1.2, 0.1))
        .play(10, |_| quiet(1.8, 0.3));
    assert_eq!(shop.stories(), ["Slow, unknown: Escalated"]);
}

#[test]
fn a_surge_that_is_slow_is_one_incident() {
    let mut shop = learned(MANIFEST, "");
    shop.play(15, |now| Vitals {
        requests: 160.0,
        cpu: 1.6,
        ..crowded(now)
    });
    assert_eq!(shop.stories(), ["Surge, load: Verified"]);
}

#[test]
fn the_ladder_climbs_from_more_pods_to_a_restart_to_a_circuit_breaker() {
    let mut shop = learned(MANIFEST, "");
    with_istio(&mut shop);
    shop.play(40, spinning);
    let actions = shop
        .commits
        .iter()
        .filter_map(|(_, it)| it.message.rsplit_once("Regraft-Action: "));
    let actions: Vec<&str> = actions.filter_map(|(_, it)| it.lines().next()).collect();
    assert_eq!(
        actions,
        ["scale up", "take back", "restart", "break circuit"]
    );
    assert!(shop.text().contains("replicas: 2"));
    let plan = shop.incidents()[0].plan.clone().unwrap();
    let task = serde_json::to_value(&plan.action.operation().unwrap().task).unwrap();
    let rule: &Value = &task["breakCircuit"]["object"]["spec"];
    assert_eq!(rule["host"], "web");
    assert_eq!(
        rule["trafficPolicy"]["connectionPool"]["http"]["http2MaxRequests"],
        16
    );
}

const ONLY_BREAKER: &str = "playbook: breaker}}\n---\n{apiVersion: regraft.dev/v1alpha1, kind: Playbook, metadata: {name: breaker}, spec: {rules: [{issue: high_latency, action: enable_circuit_breaker, confidence: 0.6}]";

#[test]
fn a_breaker_limits_each_proxy_and_changes_no_routing() {
    // 30 requests are usually under way. At ten times the latency, each of 3 pods has 100, and each of 8 has 37.
    let busy = |vitals| Vitals {
        requests: 240.0,
        ..vitals
    };
    for (pods, limit) in [(3, 40), (8, 30)] {
        let manifest = MANIFEST.replace("replicas: 2", &format!("replicas: {pods}"));
        let mut shop = MonitoredShop::new(&manifest, ONLY_BREAKER);
        let usual = busy(slow(0.125));
        shop.remember(30, usual).play(2, |_| usual);
        with_istio(&mut shop);
        shop.play(6, |now| busy(spinning(now)));
        let plan = shop.incidents()[0].plan.clone().unwrap();
        let task = serde_json::to_value(&plan.action.operation().unwrap().task).unwrap();
        assert_eq!(
            task["breakCircuit"]["object"]["spec"]["trafficPolicy"],
            json!({"connectionPool": {"tcp": {"maxConnections": limit},
                "http": {"http1MaxPendingRequests": limit, "http2MaxRequests": limit}}})
        );
    }
}

#[test]
fn a_host_with_a_rule_of_its_own_or_without_istio_gets_no_breaker() {
    let mut covered = learned(MANIFEST, ONLY_BREAKER);
    with_istio(&mut covered);
    let rule = json!({"apiVersion": "networking.istio.io/v1", "kind": "DestinationRule",
        "metadata": {"name": "tls", "namespace": "istio-system"}, "spec": {"host": "*.local"}});
    covered.cluster_event(ClusterEvent::Foreign(Box::new(ClusterEvent::Seen(Object(
        rule,
    )))));
    for (mut shop, why) in [
        (covered, "istio-system/tls already covers Service web"),
        (learned(MANIFEST, ONLY_BREAKER), "no Istio sidecar"),
    ] {
        shop.play(6, spinning);
        let outcome = shop.incidents()[0].outcome.clone().unwrap();
        assert!(
            shop.commits.is_empty() && outcome.message.contains(why),
            "{outcome:?}"
        );
    }
}

#[test]
fn latency_that_creeps_up_pages_first_and_then_gets_a_restart_but_no_pods() {
    let mut shop = learned(MANIFEST, "");
    shop.play(75, |now| {
        slow(if now.age < now.minutes {
            0.1
        } else {
            0.1 + 0.008 * now.age
        })
    });
    assert_eq!(
        shop.subjects(),
        ["restart(web): restart web because it responds slowly"]
    );
    assert_eq!(
        shop.stories(),
        ["Slow, process: Escalated", "Slow, process: Verified"]
    );
}

#[test]
fn a_step_at_the_usual_load_pages_once_and_teaches_no_baseline() {
    let mut shop = learned(MANIFEST, "");
    shop.play(5 * 60, |_| slow(2.0));
    assert_eq!(shop.stories(), ["Slow, unknown: Escalated"]);
    assert_eq!(shop.subjects(), NOTHING);
    assert_eq!(shop.status().signals.unwrap().len(), 1);
}

#[test]
fn a_slow_callee_is_named_and_its_caller_left_alone() {
    let mut shop = with_other(MANIFEST);
    shop.others[0].1.latency = 1.0;
    shop.play(15, spinning);
    assert_eq!(shop.subjects(), NOTHING);
    assert_eq!(shop.stories(), ["Slow, dependency shop/wms: Escalated"]);
}

#[test]
fn a_caller_that_retries_gets_pods_only_once_its_callee_is_well() {
    let retrying = |_: Now<'_>| Vitals {
        requests: 4.0 * WELL.requests,
        cpu: 4.0 * WELL.cpu,
        ..slow(1.2)
    };
    let mut shop = with_other(MANIFEST);
    shop.others[0].1.latency = 1.0;
    shop.play(12, retrying);
    let is_surge = |text: &str| text.starts_with("Surge");
    let signals = shop.status().signals.unwrap();
    assert!(signals.iter().any(|signal| is_surge(signal.class.as_str())));
    let stories = shop.stories();
    assert!(!stories.iter().any(|story| is_surge(story)), "{stories:?}");
    assert_eq!(shop.subjects(), NOTHING);
    shop.others[0].1 = WELL;
    shop.play(10, retrying);
    let scaled = ["scale(web): scale web up from 2 to 8 replicas"];
    assert_eq!(shop.subjects(), scaled, "{:?}", shop.stories());
}

#[test]
fn a_busy_neighbour_is_named_and_its_victim_left_alone() {
    let mut shop = with_other(&MANIFEST.replace("http://wms:8080", "none"));
    shop.others[0].1.cpu = 6.0;
    shop.play(10, |now| slow(if now.pod == Some(1) { 0.1 } else { 1.0 }));
    assert_eq!(shop.subjects(), NOTHING);
    assert_eq!(shop.stories(), ["Slow, neighbour shop/wms: Escalated"]);
}

#[test]
fn an_autoscaler_gets_a_higher_minimum_and_loses_it_again() {
    let autoscaled = format!(
        "{}{}",
        MANIFEST.replace("  replicas: 2\n", ""),
        crate::upkeep::AUTOSCALER
    );
    let mut shop = MonitoredShop::new(MANIFEST, "");
    shop.push(&autoscaled, "Add an autoscaler\n");
    shop.autoscaler_runs(2, false);
    shop.remember(26, WELL).play(12, |_| WELL);
    // The baseline has learned the higher load by the end.
    shop.play(6 * 60, |now| {
        crowded(Now {
            pods: if now.text == autoscaled { 2.0 } else { 3.0 },
            ..now
        })
    });
    assert_eq!(
        shop.text(),
        autoscaled.replace("minReplicas: 2", "minReplicas: 3")
    );
    assert_eq!(shop.commits.len(), 1);
    shop.play(35, |_| WELL);
    assert_eq!(shop.text(), autoscaled);
}

#[test]
fn throttling_raises_the_cpu_limit_only_with_slow_answers_and_a_revert_is_a_veto() {
    let mut shop = learned(MANIFEST, "");
    shop.play(10, |_| Vitals {
        throttling: 0.6,
        ..WELL
    });
    assert_eq!(shop.stories(), NOTHING);
    let throttled = |now: Now<'_>| match now.text == MANIFEST {
        true => Vitals {
            throttling: 0.6,
            ..slow(0.4)
        },
        false => WELL,
    };
    shop.play(20, throttled);
    assert_eq!(shop.text(), MANIFEST.replace("cpu: 1,", "cpu: 1500m,"));
    assert_eq!(shop.stories(), ["Throttled, CPU limit: Verified"]);
    shop.push(MANIFEST, "Revert the limit\n");
    shop.play(40, throttled);
    assert_eq!((shop.commits.len(), shop.view().vetoes.len()), (1, 1));
}

#[test]
fn a_cpu_limit_that_does_not_help_goes_back_and_is_no_veto() {
    let mut shop = learned(MANIFEST, "");
    shop.play(30, |_| Vitals {
        throttling: 0.6,
        ..slow(0.4)
    });
    assert_eq!(
        shop.subjects(),
        [
            "heal(web): raise the CPU limit of web from 1 to 1500m",
            "heal(web): undo the CPU limit increase of web"
        ]
    );
    assert_eq!(shop.text(), MANIFEST);
    assert!(shop.view().vetoes.is_empty());
}

#[test]
fn a_policy_caps_the_cpu_limit() {
    let mut shop = learned(MANIFEST, "scaleCpuLimit: 1");
    shop.play(6, |_| Vitals {
        throttling: 0.6,
        ..slow(0.4)
    });
    assert_eq!(shop.subjects(), NOTHING);
    assert_eq!(shop.stories(), ["Throttled, CPU limit: Escalated"]);
}

#[test]
fn slowness_that_came_with_a_release_gets_no_pods() {
    let mut shop = MonitoredShop::new(MANIFEST, "");
    shop.remember(25, WELL).play(2, |_| WELL);
    shop.push(&MANIFEST.replace("web:1", "web:2.0"), "Release 2.0\n");
    shop.play(25, spinning);
    // The script stays slow, so the revert does not help.
    let subjects = [
        "revert(web): roll back web from 2.0 to 1",
        "heal(web): undo rollback abc00002, which did not help",
    ];
    assert_eq!(shop.subjects(), subjects);
}

#[test]
fn slow_answers_that_outlast_their_revert_for_a_while_open_no_second_incident() {
    let mut shop = learned(MANIFEST, "");
    shop.push(&MANIFEST.replace("web:1", "web:2.0"), "Release 2.0\n");
    shop.play(25, |now| {
        let is_slow = now.text.contains("web:2.0") || now.age < 4.0;
        if is_slow { slow(0.5) } else { WELL }
    });
    assert_eq!(shop.stories(), ["HighLatency, change: Verified"]);
}

#[test]
fn load_that_shows_after_its_latency_is_not_blamed_on_a_recent_release() {
    let mut shop = learned(MANIFEST, "");
    shop.push(&MANIFEST.replace("web:1", "web:2.0"), "Release 2.0\n");
    shop.play(20, |_| WELL);
    shop.play(1, |_| slow(0.3));
    shop.play(15, |now| Vitals {
        requests: 70.0,
        ..crowded(now)
    });
    assert_eq!(
        shop.subjects(),
        ["scale(web): scale web up from 2 to 4 replicas"]
    );
}

#[test]
fn slowness_that_is_not_confirmed_again_after_a_gap_verifies_no_repair() {
    let mut shop = learned(MANIFEST, "");
    shop.play(4, spinning);
    shop.pass(6 * MINUTE_MS);
    shop.play(2, spinning);
    assert_eq!(shop.stories(), ["Slow, process: Committed"]);
    shop.play(3, spinning);
    assert_eq!(shop.subjects()[1], "heal(web): undo the scale-up of web");
}
