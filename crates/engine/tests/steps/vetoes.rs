//! A person reverts a repair, and the same trouble comes back. The filter `revert_is_a_veto` also runs the tests of the other
//! actions.

use crate::desk::listed;
use crate::slowness::with_istio;
use crate::upkeep::{survey, with_claim};
use crate::ward::{MANIFEST, MINUTE_MS, Now, Vitals, WELL, Ward};
use crate::yard::{node, pod};
use regraft_engine::Event;
use regraft_model::apply::KindVersion;
use regraft_model::git::CommitOutcome;
use regraft_model::measure::Gauge;
use regraft_model::plan::assemble;
use regraft_model::{Phase, Timestamp};
use serde_json::json;

/// Most rounds of a trouble.
const ROUNDS: usize = 40;

/// A shop with a day of metrics, whose playbook has one rule. No cooldown holds a second repair back.
fn ruled(issue: &str, action: &str) -> Ward {
    let policy = format!(
        "cooldown: 0s, playbook: one}}}}\n---\n{{apiVersion: regraft.dev/v1alpha1, kind: Playbook, metadata: {{name: one}}, \
         spec: {{rules: [{{issue: {issue}, action: {action}, confidence: 0.5}}]"
    );
    let mut ward = Ward::new(MANIFEST, &policy);
    ward.remember(26, WELL).play(2, |_| WELL);
    ward
}

/// Plays a trouble until regraft commits or proposes an action. A person merges and reverts that, and the trouble comes back.
#[track_caller]
fn check(mut ward: Ward, action: &str, trouble: impl Fn(&mut Ward, usize)) {
    let (text, configuration) = (ward.text().to_owned(), ward.shop.desk.configuration.clone());
    (0..ROUNDS).find(|round| {
        trouble(&mut ward, *round);
        !ward.commits.is_empty()
    });
    assert_eq!(ward.commits.len(), 1, "{:#?}", ward.incidents());
    let request = ward.commits[0].1.clone();
    let trailer = format!("Regraft-Action: {action}\n");
    assert!(request.message.contains(&trailer), "{}", request.message);
    if request.edits[0].path.starts_with(".regraft") {
        let file = assemble(&request.edits[0].parts, |_| None).unwrap();
        ward.shop.desk.configuration += &format!("\n---\n{}", str::from_utf8(&file).unwrap());
        ward.tell(Event::Committed {
            incident: ward.incidents().pop().unwrap().id,
            key: request.key,
            outcome: CommitOutcome::Committed(ward.next_revision()),
        });
        ward.push_configuration(&request.message);
    } else if request.push_to != request.branch {
        ward.push(&ward.made_by(&request), &request.message);
    }
    ward.pass(MINUTE_MS);
    ward.shop.desk.configuration = configuration;
    match ward.text() == text {
        true => ward.push_configuration("Revert\n"),
        false => ward.push(&text, "Revert\n"),
    }
    ward.play(30, |_| WELL);
    assert_eq!(ward.shop.desk.view().vetoes.len(), 1);
    (0..ROUNDS).for_each(|round| trouble(&mut ward, round));
    assert_eq!(ward.commits.len(), 1, "{:?}", ward.subjects());
    if action == "set resources" {
        // A standing fact opens no second incident.
        return assert_eq!(ward.stories(), ["MissingResources, resources: Vetoed"]);
    }
    let last = ward.incidents().pop().unwrap();
    let told = format!("{:?} {:?}", last.outcome, last.rejected);
    assert!(
        told.contains("a person undid"),
        "{:?} {told}",
        ward.stories()
    );
}

fn spins(ward: &mut Ward, _: usize) {
    ward.play(1, |_| Vitals {
        cpu: 1.6,
        latency: 1.2,
        ..WELL
    });
}

#[test]
fn a_revert_is_a_veto_of_more_pods() {
    check(ruled("high_latency", "scale_horizontal"), "scale up", spins);
}

#[test]
fn a_revert_is_a_veto_of_a_push_that_landed_after_its_incident() {
    for (lands, commits) in [(true, 1), (false, 2)] {
        let mut ward = ruled("high_latency", "scale_horizontal");
        ward.hangs = true;
        (0..ROUNDS).for_each(|round| spins(&mut ward, round));
        let first = ward.incidents().remove(0);
        assert_eq!((first.is_open(), &first.committed), (false, &None));
        ward.hangs = false;
        let request = ward.commits[0].1.clone();
        let message = if lands { &request.message } else { "Try\n" };
        ward.push(&ward.made_by(&request), message);
        ward.push(MANIFEST, "Revert\n");
        ward.play(30, |_| WELL);
        (0..ROUNDS).find(|round| {
            spins(&mut ward, *round);
            ward.commits.len() > 1
        });
        assert_eq!(ward.commits.len(), commits, "{:?}", ward.stories());
        assert_eq!(ward.shop.desk.view().vetoes.len(), usize::from(lands));
    }
}

#[test]
fn a_push_that_landed_unnoticed_is_adopted_though_the_trouble_is_over() {
    let mut ward = ruled("high_latency", "scale_horizontal");
    ward.hangs = true;
    (0..ROUNDS).find(|round| {
        spins(&mut ward, *round);
        !ward.commits.is_empty()
    });
    (0..ROUNDS).find(|_| {
        ward.play(1, |_| WELL);
        ward.incidents()[0].phase == Phase::Open
    });
    let request = ward.commits[0].1.clone();
    ward.push(&ward.made_by(&request), &request.message);
    ward.play(10, |_| WELL);
    assert!(
        ward.incidents()[0].committed.is_some(),
        "{:?}",
        ward.stories()
    );
}

#[test]
fn a_revert_is_a_veto_of_a_restart() {
    check(
        ruled("high_latency", "restart_deployment"),
        "restart",
        spins,
    );
}

#[test]
fn a_revert_is_a_veto_of_a_circuit_breaker() {
    let mut ward = ruled("high_latency", "enable_circuit_breaker");
    with_istio(&mut ward);
    check(ward, "break circuit", spins);
}

#[test]
fn a_revert_is_a_veto_of_a_replaced_pod() {
    let ward = ruled("high_memory_usage", "restart_pod");
    check(ward, "replace pod", |ward, round| {
        let share = (0.4 + 0.018 * round as f64).min(0.99);
        ward.play(1, |now: Now<'_>| match now.pod {
            Some(0) => WELL,
            _ => Vitals { share, ..WELL },
        });
    });
}

#[test]
fn a_revert_is_a_veto_of_a_higher_memory_limit() {
    let ward = Ward::new(MANIFEST, "cooldown: 0s");
    check(ward, "raise memory limit", |ward, round| {
        if round == 0 {
            let killed = json!({"exitCode": 137, "reason": "OOMKilled", "finishedAt": Timestamp(ward.shop.desk.now).to_rfc3339()});
            for mut pod in ward.pods().to_vec() {
                let status = &mut pod["status"]["containerStatuses"][0];
                status["restartCount"] = json!(2);
                status["lastState"] = json!({"terminated": killed});
                ward.shop.desk.cluster_sees(pod);
            }
        }
        ward.play(1, |_| Vitals { share: 0.9, ..WELL });
    });
}

#[test]
fn a_revert_is_a_veto_of_requests_and_limits() {
    let resources = "          resources:\n            limits: {cpu: 1, memory: 512Mi}\n";
    let mut ward = Ward::new(
        &MANIFEST.replace(resources, ""),
        "cooldown: 0s, duties: [resources]",
    );
    ward.remember(26, WELL);
    check(ward, "set resources", |ward, _| ward.play(1, |_| WELL));
}

#[test]
fn a_revert_is_a_veto_of_a_larger_volume() {
    check(with_claim(), "grow volume", |ward, _| {
        survey(ward, 1, &[("data", Gauge::VolumeUsed, 0.98)]);
    });
}

#[test]
fn a_revert_is_a_veto_of_more_nodes() {
    let version = "cluster.x-k8s.io/v1beta1";
    let mut ward = Ward::new(MANIFEST, "cooldown: 0s, duties: [nodes]");
    ward.shop
        .lists
        .push(listed(KindVersion::new(version, "MachineDeployment")));
    let machines = format!(
        "{{apiVersion: {version}, kind: MachineDeployment, metadata: {{name: workers}}, spec: {{replicas: 2}}}}"
    );
    ward.push(&format!("{MANIFEST}---\n{machines}\n"), "Add machines\n");
    ward.pass(6 * MINUTE_MS);
    check(ward, "add nodes", |ward, round| {
        let memory = if round == 0 { "1Gi" } else { "7500Mi" };
        for name in ["node-0", "node-1"] {
            ward.shop.desk.cluster_sees(node(name));
            ward.shop
                .desk
                .cluster_sees(pod(&format!("api-{name}"), name, memory));
        }
        ward.pass(MINUTE_MS);
    });
}
