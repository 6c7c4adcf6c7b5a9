//! A repair is Verified, and graded right, only if regraft saw its trouble end.

use crate::upkeep::AUTOSCALER;
use crate::ward::{MANIFEST, MINUTE_MS, Now, Vitals, WELL, Ward};
use crate::yard::says;
use regraft_model::Timestamp;
use regraft_model::incident::{Grade, OutcomeKind};
use serde_json::json;

#[track_caller]
fn check(ward: &Ward, expected: (OutcomeKind, Grade), words: &str) {
    let incident = ward.incidents().remove(0);
    assert!(!incident.is_open(), "{:#?}", incident.steps);
    let outcome = incident.outcome.unwrap();
    says(&outcome.message, words);
    assert_eq!((outcome.kind, incident.hindsight.unwrap().grade), expected);
}

fn load(requests: f64) -> impl Fn(Now<'_>) -> Vitals {
    move |_| Vitals {
        requests,
        cpu: requests / 100.0,
        ..WELL
    }
}

/// regraft has just answered twice and a half the usual load with five pods.
fn scaled_up() -> Ward {
    let mut ward = Ward::new(MANIFEST, "scaleLimit: 20");
    ward.remember(72, WELL).play(2, |_| WELL);
    ward.play(4, load(100.0));
    assert_eq!(ward.subjects(), ["scale(web): web from 2 to 5 replicas"]);
    ward
}

#[test]
fn pods_that_carry_a_surge_are_verified() {
    let mut ward = scaled_up();
    ward.play(8, load(100.0));
    check(&ward, (OutcomeKind::Verified, Grade::Right), "healthy");
}

#[test]
fn a_surge_that_outgrows_its_repair_is_not_verified_and_gets_more_pods() {
    let mut ward = scaled_up();
    ward.play(25, load(300.0));
    let expected = (OutcomeKind::Unverified, Grade::Wrong);
    check(&ward, expected, "the trouble goes on in eu: 300 requests");
    assert_eq!(
        ward.subjects()[1..],
        ["scale(web): web from 5 to 15 replicas"]
    );
}

#[test]
fn without_metrics_regraft_cannot_tell_whether_a_surge_ended() {
    let mut ward = scaled_up();
    ward.pass(30 * MINUTE_MS);
    let expected = (OutcomeKind::Unverified, Grade::Unknown);
    check(&ward, expected, "cannot tell whether the trouble ended");
    assert_eq!(ward.commits.len(), 1);
}

#[test]
fn a_longer_window_is_verified_only_once_thrash_could_have_shown_again() {
    let autoscaled = format!("{}{AUTOSCALER}", MANIFEST.replace("  replicas: 2\n", ""));
    for (policy, expected, words) in [
        ("", (OutcomeKind::Unverified, Grade::Unknown), "cannot tell"),
        (
            "verifyDeadline: 40m",
            (OutcomeKind::Verified, Grade::Right),
            "healthy",
        ),
    ] {
        let mut ward = Ward::new(MANIFEST, policy);
        ward.push(&autoscaled, "Add an autoscaler\n");
        let mut autoscaler = ward.shop.desk.would_ask(&json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "minReplicas": 2, "maxReplicas": 10}}));
        for wanted in [3, 9].repeat(5) {
            if ward.text() == autoscaled {
                autoscaler["status"] = json!({"desiredReplicas": wanted, "lastScaleTime": Timestamp(ward.shop.desk.now).to_rfc3339(),
                    "conditions": [{"type": "AbleToScale", "status": "True"}]});
                ward.shop.desk.cluster_sees(autoscaler.clone());
            }
            ward.pass(3 * MINUTE_MS);
        }
        ward.pass(30 * MINUTE_MS);
        check(&ward, expected, words);
    }
}
