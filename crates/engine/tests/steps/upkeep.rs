//! Missing resources, full volumes, wrong clocks and autoscalers that thrash.

use crate::desk::listed;
use crate::ward::{MANIFEST, MINUTE_MS, Vitals, WELL, Ward};
use regraft_engine::Event;
use regraft_model::Timestamp;
use regraft_model::apply::KindVersion;
use regraft_model::config::MetricsSpec;
use regraft_model::measure::{Gauge, Sample};
use serde_json::json;

const NOTHING: [&str; 0] = [];
pub(crate) const AUTOSCALER: &str = "---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 2
  maxReplicas: 10
";
const CLAIM: &str = "---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {resources: {requests: {storage: 10Gi}}}}
";

/// So many surveys with these gauges.
pub(crate) fn survey(ward: &mut Ward, times: usize, gauges: &[(&str, Gauge, f64)]) {
    let sample = |(name, gauge, value): &(&str, Gauge, f64)| Sample {
        namespace: if *gauge == Gauge::ClockOffset {
            ""
        } else {
            "shop"
        }
        .to_owned(),
        name: (*name).to_owned(),
        container: String::new(),
        gauge: *gauge,
        value: *value,
    };
    for _ in 0..times {
        ward.tell(Event::Surveyed {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            samples: gauges.iter().map(sample).collect(),
        });
        ward.pass(5 * MINUTE_MS);
    }
}

pub(crate) fn with_claim() -> Ward {
    let mut ward = Ward::new(&format!("{MANIFEST}{CLAIM}"), "");
    bind_claim(&mut ward);
    ward.pass(6 * MINUTE_MS);
    ward
}

fn bind_claim(ward: &mut Ward) {
    let mut claim = ward.shop.desk.would_ask(&json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "shop"}, "spec": {"resources": {"requests": {"storage": "10Gi"}}}}));
    claim["status"] = json!({"phase": "Bound", "capacity": {"storage": "10Gi"}});
    ward.shop.desk.cluster_sees(claim);
}

/// The shop without requests and limits.
pub(crate) fn bare() -> String {
    MANIFEST.replace(
        "          resources:\n            limits: {cpu: 1, memory: 512Mi}\n",
        "",
    )
}

#[test]
fn a_proposal_of_resources_outlasts_a_restart_with_its_values() {
    let mut ward = Ward::new(&bare(), "duties: [resources]");
    ward.remember(26, WELL).play(3, |_| WELL);
    let busier = Vitals { cpu: 0.5, ..WELL };
    ward.restart().remember(72, busier).play(10, |_| busier);
    assert_eq!(ward.stories(), ["MissingResources, resources: Proposed"]);
    assert_eq!(ward.commits.len(), 1);
    ward.shop.desk.escalate(&ward.incidents()[0].id);
    ward.restart().remember(72, busier).play(10, |_| busier);
    assert_eq!(ward.stories(), ["MissingResources, resources: Escalated"]);
    assert_eq!(ward.shop.status().signals.unwrap().len(), 1);
}

#[test]
fn a_proposal_for_a_filling_volume_outlasts_a_restart() {
    let filling = [
        ("data", Gauge::VolumeUsed, 0.9),
        ("data", Gauge::VolumeExpected, 1.2),
    ];
    let mut ward = with_claim();
    survey(&mut ward, 13, &filling);
    ward.restart();
    bind_claim(&mut ward);
    survey(&mut ward, 3, &filling);
    assert_eq!(ward.stories(), ["VolumeFull, volume shop/data: Proposed"]);
    survey(&mut ward, 2, &[("data", Gauge::VolumeUsed, 0.5)]);
    assert_eq!(ward.stories(), ["VolumeFull, volume shop/data: Recovered"]);
    let signals = ward.shop.status().signals;
    assert_eq!(signals, Some(vec![]), "the status shows that it is over");
}

#[test]
fn keda_gets_the_longer_window_in_its_scaled_object() {
    let scaled = "---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: web}
spec:
  scaleTargetRef: {name: web}
  maxReplicaCount: 10
";
    let text = format!("{}{scaled}", MANIFEST.replace("  replicas: 2\n", ""));
    let mut ward = Ward::new(MANIFEST, "");
    ward.shop
        .lists
        .push(listed(KindVersion::new("keda.sh/v1alpha1", "ScaledObject")));
    ward.push(&text, "Add KEDA\n");
    for wanted in [3, 9].repeat(4) {
        ward.shop.desk.cluster_sees(json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "keda-hpa-web", "namespace": "shop", "uid": "h",
                "ownerReferences": [{"kind": "ScaledObject", "name": "web", "uid": "s", "controller": true}]},
            "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "maxReplicas": 10},
            "status": {"desiredReplicas": wanted, "lastScaleTime": Timestamp(ward.shop.desk.now).to_rfc3339()}}));
        ward.pass(3 * MINUTE_MS);
    }
    let window = "  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          stabilizationWindowSeconds: 900
";
    assert_eq!(ward.text(), format!("{text}{window}"));
}

#[test]
fn missing_resources_are_proposed_after_a_day_and_only_on_request() {
    let bare = bare();
    let after = |hours, policy| {
        let mut ward = Ward::new(&bare, policy);
        ward.remember(hours, WELL).play(3, |_| WELL);
        ward
    };
    assert_eq!(
        [
            after(26, "").stories(),
            after(20, "duties: [resources]").stories()
        ],
        [NOTHING; 2]
    );
    let ward = after(26, "duties: [resources]");
    assert_eq!(ward.stories(), ["MissingResources, resources: Proposed"]);
    let (_, proposal) = &ward.commits[0];
    let values = "web:1
          resources:
            requests:
              memory: 240Mi
              cpu: 210m
            limits:
              memory: 416Mi
";
    let made = ward.made_by(proposal);
    assert_eq!(made.lines().count(), bare.lines().count() + 6, "{made}");
    let lines: Vec<&str> = made.lines().collect();
    assert!(
        values.lines().skip(1).all(|it| lines.contains(&it)),
        "{made}"
    );
    assert!(
        proposal
            .message
            .contains("[name=web].resources.limits.memory: unset -> 416Mi"),
        "{}",
        proposal.message
    );
}

#[test]
fn a_full_volume_gets_a_proposal_and_one_that_only_is_large_nothing() {
    let (used, expected) = (("data", Gauge::VolumeUsed, 0.9), |share| {
        ("data", Gauge::VolumeExpected, share)
    });
    let mut ward = with_claim();
    survey(
        &mut ward,
        14,
        &[
            used,
            expected(0.92),
            ("of-another", Gauge::VolumeUsed, 0.99),
        ],
    );
    survey(&mut ward, 11, &[used, expected(1.2)]);
    assert_eq!(ward.stories(), NOTHING);
    survey(&mut ward, 2, &[used, expected(1.2)]);
    let mut full = with_claim();
    survey(&mut full, 2, &[("data", Gauge::VolumeUsed, 0.98)]);
    for ward in [ward, full] {
        assert_eq!(ward.stories(), ["VolumeFull, volume shop/data: Proposed"]);
        assert_eq!(
            ward.made_by(&ward.commits[0].1),
            ward.text().replace("10Gi", "15Gi")
        );
    }
}

#[test]
fn a_wrong_clock_pages_the_application_that_looks_after_the_nodes() {
    let after = |policy| {
        let mut ward = Ward::new(MANIFEST, policy);
        ward.shop.desk.cluster_sees(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node-0", "uid": "n"},
            "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.7"}], "conditions": [{"type": "Ready", "status": "True"}]}}));
        survey(&mut ward, 3, &[("10.0.0.7:9100", Gauge::ClockOffset, 0.4)]);
        ward.stories()
    };
    assert_eq!(after(""), NOTHING);
    assert_eq!(
        after("duties: [nodes]"),
        ["ClockSkew, clock node-0: Escalated"]
    );
}

#[test]
fn only_an_autoscaler_that_thrashes_gets_a_longer_window_and_a_revert_is_a_veto() {
    let autoscaled = format!("{}{AUTOSCALER}", MANIFEST.replace("  replicas: 2\n", ""));
    let mut ward = Ward::new(MANIFEST, "");
    ward.push(&autoscaled, "Add an autoscaler\n");
    let swing = |ward: &mut Ward, replicas: [u32; 2]| {
        let mut autoscaler = ward.shop.desk.would_ask(&json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "minReplicas": 2, "maxReplicas": 10}}));
        for wanted in replicas.repeat(5) {
            if ward.text() == autoscaled {
                autoscaler["status"] = json!({"desiredReplicas": wanted, "lastScaleTime": Timestamp(ward.shop.desk.now).to_rfc3339(),
                    "conditions": [{"type": "AbleToScale", "status": "True"}]});
                ward.shop.desk.cluster_sees(autoscaler.clone());
            }
            ward.pass(3 * MINUTE_MS);
        }
    };
    swing(&mut ward, [8, 9]);
    assert_eq!(ward.stories(), NOTHING);
    swing(&mut ward, [3, 9]);
    let window = "  behavior:\n    scaleDown:\n      stabilizationWindowSeconds: 900\n";
    assert_eq!(ward.text(), format!("{autoscaled}{window}"));
    ward.push(&autoscaled, "Revert the window\n");
    swing(&mut ward, [3, 9]);
    assert_eq!(
        (ward.commits.len(), ward.shop.desk.view().vetoes.len()),
        (1, 1)
    );
}
