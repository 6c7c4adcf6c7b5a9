//! Commits that did not end a failure: which of them go back with its cause.

use super::scenario::{SETTINGS, Scenario, WEB, at, deployment, put, revision, settings, web};
use crate::edit::{diff_hash, restored_from};
use crate::history::{InputHistory, digests, inputs};
use crate::{Decision, Violation, check};
use regraft_model::finding::Template;
use regraft_model::impact::{InEffect, ObjectChange};
use regraft_model::plan::Delivery;
use regraft_model::{FailureClass, Plan};
use regraft_render::manifests;

const MEMORY: &str = "        resources:\n          limits:\n            memory: 1Gi\n";
const PROBE: &str = "        livenessProbe:\n          httpGet: {path: /wrong, port: 80}\n";

fn with(image: &str, more: &str) -> String {
    deployment("web", image) + more
}

/// Commits `a`, `b` and `c` of one file each. The failure began with `a`, and the pods of the last have failed for long enough.
fn failing_after(mut scenario: Scenario, files: &[(&str, String)]) -> Scenario {
    for (name, (path, text)) in "abc".chars().zip(files) {
        scenario.commit(name, "Change", &[(*path, Some(text.as_str()))]);
        scenario.seen_at(name);
    }
    scenario.knows_troubles = true;
    scenario.began_with('a');
    let tip = scenario.with(|case| InputHistory::of(case, &[web()].into()).tip().inputs.clone());
    for finding in scenario.incident.targets.values_mut().flatten() {
        finding.inputs = tip[&web()].clone().unwrap();
    }
    scenario
}

fn failing(files: &[(&str, String)]) -> Scenario {
    failing_after(Scenario::quiet(), files)
}

fn bad_image_and_more_memory() -> Scenario {
    failing(&[(WEB, with("2", "")), (WEB, with("2", MEMORY))])
}

/// regraft pushes the revert of these commits, and leaves this file of web.
#[track_caller]
fn check_pushed(scenario: &Scenario, reverted: &str, expected: &str) -> Plan {
    let plan = scenario.plan();
    assert_eq!(plan.delivery, Delivery::Push, "{:#?}", plan.guards);
    let reverted: Vec<_> = reverted.chars().map(revision).collect();
    assert_eq!(plan.undoes().suspects, reverted);
    let after = restored_from(&scenario.history, &plan.edits);
    assert_eq!(String::from_utf8_lossy(&after.files[WEB].bytes), expected);
    // The verification waits for these inputs.
    let built = inputs(&manifests(&scenario.application, &after), &[web()].into());
    assert_eq!(plan.undoes().restored_inputs, digests(&built));
    plan
}

#[test]
fn a_fix_of_another_field_stays() {
    let plan = check_pushed(&bad_image_and_more_memory(), "a", &with("1", MEMORY));
    let message = plan.message.replace('\n', " ");
    assert!(message.contains("It keeps bbbbbbbb"), "{message}");
}

#[test]
fn a_fix_of_the_same_field_goes_back_too() {
    let scenario = failing(&[(WEB, with("2", "")), (WEB, with("3", ""))]);
    check_pushed(&scenario, "ab", &with("1", ""));
    let scenario = failing(&[
        (WEB, with("2", "")),
        (WEB, with("2", MEMORY)),
        (WEB, with("3", MEMORY)),
    ]);
    check_pushed(&scenario, "ac", &with("1", MEMORY));
}

#[test]
fn a_release_after_a_bad_setting_stays_unless_its_image_cannot_be_pulled() {
    let mut scenario = failing(&[(SETTINGS, settings("bad")), (WEB, with("2", ""))]);
    check_pushed(&scenario, "a", &with("2", ""));
    for finding in scenario.incident.targets.values_mut().flatten() {
        finding.symptom.class = FailureClass::ImagePull;
    }
    check_pushed(&scenario, "ab", &with("1", ""));
}

#[test]
fn a_field_in_a_probe_that_the_cause_added_goes_back_with_it() {
    let patient = format!("{PROBE}          initialDelaySeconds: 60\n");
    let scenario = failing(&[(WEB, with("1", PROBE)), (WEB, with("1", &patient))]);
    check_pushed(&scenario, "ab", &with("1", ""));
}

#[test]
fn a_later_commit_to_the_same_file_of_settings_stays_if_it_changes_another_setting() {
    let file = |[first, second, workers]: [&str; 3]| {
        let block =
            |path, port| format!("    location {path} {{\n      pass web:{port};\n    }}\n");
        let (first, second) = (block("/a", first), block("/b", second));
        format!(
            "{}  proxy.conf: |\n{first}{second}    workers {workers};\n",
            settings("1")
        )
    };
    for (later, reverted, expected) in [
        (["81", "80", "4"], "a", ["80", "80", "4"]),
        (["81", "90", "2"], "a", ["80", "90", "2"]),
        (["82", "80", "2"], "ab", ["80", "80", "2"]),
    ] {
        let mut scenario = Scenario::quiet();
        for tree in [&mut scenario.history.base, &mut scenario.history.tip] {
            put(tree, SETTINGS, Some(&file(["80", "80", "2"])));
        }
        let files = [(SETTINGS, file(["81", "80", "2"])), (SETTINGS, file(later))];
        let scenario = failing_after(scenario, &files);
        let plan = check_pushed(&scenario, reverted, &with("1", ""));
        let after = restored_from(&scenario.history, &plan.edits);
        let text = String::from_utf8_lossy(&after.files[SETTINGS].bytes);
        assert_eq!(text, file(expected));
    }
}

#[test]
fn a_later_change_of_another_argument_stays() {
    let arguments = |port: &str, workers: &str| {
        let lines =
            format!("        - --port\n        - \"{port}\"\n        - --workers={workers}\n");
        with("1", &format!("        args:\n{lines}"))
    };
    for (later, reverted, workers) in [(("81", "4"), "a", "4"), (("82", "2"), "ab", "2")] {
        let mut scenario = Scenario::quiet();
        for tree in [&mut scenario.history.base, &mut scenario.history.tip] {
            put(tree, WEB, Some(&arguments("80", "2")));
        }
        let files = [
            (WEB, arguments("81", "2")),
            (WEB, arguments(later.0, later.1)),
        ];
        let scenario = failing_after(scenario, &files);
        check_pushed(&scenario, reverted, &arguments("80", workers));
    }
}

#[test]
fn a_checksum_that_both_commits_change_is_not_their_common_field() {
    let both = |sum: &str, value: &str, other: &str| {
        let marks = format!("      annotations:\n        checksum/settings: {sum}\n      labels:");
        let workload = with("1", "").replace("      labels:", &marks);
        format!("{workload}---\n{}  other: {other}\n", settings(value))
    };
    let mut scenario = Scenario::quiet();
    for tree in [&mut scenario.history.base, &mut scenario.history.tip] {
        put(tree, SETTINGS, None);
        put(tree, WEB, Some(&both("x", "1", "one")));
    }
    let files = [
        (WEB, both("w", "bad", "one")),
        (WEB, both("z", "bad", "two")),
    ];
    check_pushed(
        &failing_after(scenario, &files),
        "a",
        &both("z", "1", "two"),
    );
}

#[test]
fn a_later_commit_is_only_proposed_once_a_person_has_undone_the_cause() {
    let scenario = failing(&[
        (WEB, with("2", "")),
        (WEB, with("2", MEMORY)),
        (WEB, with("1", MEMORY)),
    ]);
    let plan = scenario.plan();
    assert_eq!(plan.delivery, Delivery::Propose);
    let mut reasons = plan.guards.iter().map(|guard| &guard.message);
    assert!(reasons.any(|reason| reason.contains("also undoes bbbbbbbb")));
}

#[test]
fn regraft_waits_while_a_fix_has_not_had_its_time() {
    let mut scenario = bad_image_and_more_memory();
    for status in scenario.statuses.values_mut() {
        status.applied.as_mut().unwrap().at = at(100);
    }
    let decision = scenario.decide();
    let waits = matches!(decision, Decision::Wait { until, .. } if until == at(220));
    assert!(waits, "{decision:?}");
    scenario.now = at(220);
    check_pushed(&scenario, "a", &with("1", MEMORY));
}

#[test]
fn the_failing_pods_that_a_fix_replaces_do_not_clear_the_release_that_they_run() {
    let delivery = |in_effect: Option<InEffect>| {
        let mut scenario = bad_image_and_more_memory();
        for finding in scenario.incident.targets.values_mut().flatten() {
            finding.symptom.template = Template::AlsoOlder;
        }
        let change = |name: char, seconds: i64, in_effect: Option<InEffect>| ObjectChange {
            object: web(),
            before: "old".to_owned(),
            revision: revision(name),
            at: at(seconds),
            cuts_off: false,
            drops_port: false,
            has_new_settings: false,
            verification: None,
            in_effect,
            previous: None,
        };
        for status in scenario.statuses.values_mut() {
            status.traffic.changes = vec![change('a', -20, in_effect), change('b', 4, None)];
        }
        scenario.plan().delivery
    };
    let rolled_out = InEffect {
        from: at(-15),
        until: at(-5),
        is_in_place: false,
    };
    assert_eq!(delivery(Some(rolled_out)), Delivery::Push);
    // The older pods may be those of the verified revision.
    assert_eq!(delivery(None), Delivery::Propose);
}

#[test]
fn the_checker_finds_a_revert_that_leaves_the_cause_beside_the_fix() {
    let scenario = bad_image_and_more_memory();
    let mut plan = scenario.plan();
    plan.edits.clear();
    plan.diff_hash = diff_hash(&plan.edits);
    let violations = scenario.with(|case| check(&plan, case));
    assert!(violations.contains(&Violation::InputsDiffer(web())));
}
