mod doubts;

use super::scenario::{
    API, SETTINGS, Scenario, WEB, application, at, deployment, finding, incident, put, repaired,
    revision, seconds, secret, settings,
};
use crate::{Decision, Storm};
use regraft_model::config::PartialFailure;
use regraft_model::finding::{Change, SyncState, Template};
use regraft_model::incident::{Approval, Outcome, OutcomeKind, Step};
use regraft_model::plan::{Action, Answer, Delivery, Rollback};
use regraft_model::{Evidence, Guard, GuardResult, Health, Mode, Phase, Plan, Timestamp, TreeId};

fn answer(guards: &[GuardResult], guard: Guard) -> GuardResult {
    guards
        .iter()
        .find(|one| one.guard == guard)
        .cloned()
        .unwrap_or_else(|| panic!("{guard} was not asked"))
}

/// A guard that is asked, whatever is decided.
pub(super) struct Asked(pub(super) Guard);

impl Asked {
    #[track_caller]
    pub(super) fn check(&self, scenario: &Scenario, expected: Answer, part: &str) {
        let guard = self.0;
        let decision = scenario.decide();
        let guards = match &decision {
            Decision::Act(plan) => &plan.guards,
            Decision::Wait { guards, .. } | Decision::Escalate { guards, .. } => guards,
            other => panic!("{other:?}"),
        };
        assert!(guards.iter().any(|one| one.guard == guard), "{decision:?}");
        let result = answer(guards, guard);
        assert_eq!(result.answer, expected, "{}", result.message);
        assert!(result.message.contains(part), "{}", result.message);
        match (expected, &decision) {
            (Answer::Refused, Decision::Escalate { reason, .. }) => {
                assert_eq!(*reason, guard.to_string());
            }
            (
                Answer::Wait(until),
                Decision::Wait {
                    until: asked,
                    message,
                    ..
                },
            ) => {
                assert_eq!((*asked, message.contains(part)), (until, true), "{message}");
            }
            (Answer::Propose, Decision::Act(plan)) => assert_eq!(plan.delivery, Delivery::Propose),
            (Answer::Passed, Decision::Act(plan)) => assert_eq!(plan.delivery, Delivery::Push),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_pause_or_a_freeze_is_waited_for() {
    let mut scenario = Scenario::bad_release();
    Asked(Guard::Suspended).check(&scenario, Answer::Passed, "not paused");
    scenario.suspended = Some("maintenance".to_owned());
    Asked(Guard::Suspended).check(&scenario, Answer::Wait(at(1800)), "maintenance");
    scenario.suspended = None;
    scenario.application.suspend = true;
    Asked(Guard::Suspended).check(&scenario, Answer::Wait(at(1800)), "configuration");
    scenario.application.suspend = false;
    scenario.frozen = Some("history was rewritten".to_owned());
    Asked(Guard::Frozen).check(&scenario, Answer::Wait(at(1800)), "history was rewritten");
    // A moment to ask again is never in the past.
    scenario.now = at(5000);
    Asked(Guard::Frozen).check(&scenario, Answer::Wait(at(5010)), "");
}

#[test]
fn in_a_storm_nothing_is_touched() {
    let mut scenario = Scenario::bad_release();
    scenario.storm = Some(Storm {
        reason: "12 workloads".to_owned(),
        clusters: Default::default(),
        failing: 12,
        total: 20,
    });
    let waits = Answer::Wait(scenario.now.plus(regraft_model::Seconds(10)));
    let named = "12 workloads; the suspect is commit aaaaaaaa";
    Asked(Guard::Storm).check(&scenario, waits, named);
    // What another guard would refuse may be the storm's doing.
    scenario.status("us-east", |status| {
        status.sync.state = SyncState::Unreachable
    });
    scenario.now = at(720);
    Asked(Guard::Storm).check(&scenario, Answer::Wait(at(730)), named);
}

#[test]
fn a_cluster_that_is_away_is_named_and_only_the_last_failing_one_is_waited_for() {
    let asked = Asked(Guard::Evidence);
    // The last has applied what Git says, and nobody sees its pods.
    for state in [
        SyncState::Unknown,
        SyncState::Unreachable,
        SyncState::Synced,
    ] {
        let mut scenario = Scenario::bad_release();
        let lose = |status: &mut regraft_model::finding::TargetStatus| {
            (status.sync.state, status.health, status.health_since) =
                (state, Health::Unknown, at(0));
            status.findings.clear();
        };
        scenario.status("us-east", lose);
        asked.check(
            &scenario,
            Answer::Passed,
            "cannot see us-east, and decides from the other clusters",
        );
        scenario.status("eu-west", lose);
        asked.check(&scenario, Answer::Wait(at(720)), "cannot see eu-west");
        scenario.now = at(720);
        asked.check(&scenario, Answer::Refused, "cannot see eu-west");
    }
    let mut scenario = Scenario::bad_release();
    scenario.statuses.pop_last();
    asked.check(&scenario, Answer::Wait(at(1800)), "us-east");
    // A cluster that a person paused is not asked.
    scenario
        .fleet
        .clusters
        .get_mut(&"us-east".into())
        .expect("known")
        .suspend = true;
    asked.check(&scenario, Answer::Passed, "all clusters (1)");
}

#[test]
fn a_cluster_that_was_seen_a_moment_ago_is_waited_for_however_old_the_incident_is() {
    for mode in [Mode::Observe, Mode::Propose, Mode::Auto] {
        let mut scenario = Scenario::bad_release();
        scenario.application.mode = mode;
        scenario.now = at(1500);
        scenario.status("us-east", |status| {
            status.sync.state = SyncState::Unknown;
            status.health_since = at(1499);
        });
        Asked(Guard::Evidence).check(&scenario, Answer::Wait(at(2099)), "us-east");
    }
}

#[test]
fn clusters_that_roll_the_suspect_out_are_waited_for() {
    let asked = Asked(Guard::PartialFailure);
    let mut scenario = Scenario::bad_release();
    asked.check(&scenario, Answer::Passed, "2 of 2");
    scenario.incident.targets.remove(&"us-east".into());
    // Its pods fail there, too; it only was not confirmed yet.
    asked.check(&scenario, Answer::Passed, "1 of 2");
    scenario.status("us-east", |status| status.health = Health::Progressing);
    asked.check(
        &scenario,
        Answer::Wait(at(720)),
        "still rolling out in us-east",
    );
    scenario.now = at(720);
    asked.check(&scenario, Answer::Passed, "1 of 2");
    // The suspect did not arrive there at all.
    scenario.now = at(125);
    scenario.status("us-east", |status| {
        let applied = status.applied.as_mut().expect("applied");
        (applied.tree, applied.revision) = (TreeId("old".to_owned()), revision('0'));
        status.health = Health::Healthy;
    });
    asked.check(
        &scenario,
        Answer::Wait(at(720)),
        "still rolling out in us-east",
    );
}

#[test]
fn a_suspect_that_is_healthy_elsewhere_is_left_to_a_person() {
    let asked = Asked(Guard::PartialFailure);
    let mut scenario = Scenario::bad_release();
    scenario.incident.targets.remove(&"us-east".into());
    scenario.status("us-east", |status| {
        status.health = Health::Healthy;
        status.health_since = at(60);
    });
    // Healthy for less time than a failure must hold.
    asked.check(&scenario, Answer::Wait(at(180)), "healthy");
    scenario.now = at(180);
    asked.check(&scenario, Answer::Propose, "healthy in us-east");
    let mut away = scenario.clone();
    away.status("us-east", |status| {
        status.sync.state = SyncState::Unreachable
    });
    asked.check(
        &away,
        Answer::Passed,
        "not known to be healthy in any cluster",
    );
    away.status("us-east", |status| status.was_well = true);
    asked.check(&away, Answer::Propose, "last seen healthy in us-east");
    scenario.application.policy.partial_failure = PartialFailure::Revert;
    asked.check(&scenario, Answer::Passed, "the policy says revert");
    // The same inputs under a later tree are the same suspect.
    scenario.application.policy.partial_failure = PartialFailure::Propose;
    scenario.commit(
        'b',
        "Release api 2",
        &[(API, Some(&deployment("api", "2")))],
    );
    scenario.status("us-east", |status| {
        let applied = status.applied.as_mut().expect("applied");
        (applied.tree, applied.revision) = (TreeId("tree-b".to_owned()), revision('b'));
    });
    asked.check(&scenario, Answer::Propose, "healthy in us-east");
}

#[test]
fn delicate_objects_are_left_to_a_person() {
    let check_change =
        |path: &str, before: Option<&str>, after: Option<&str>, expected: Answer, part: &str| {
            let mut scenario = Scenario::quiet();
            put(&mut scenario.history.base, path, before);
            scenario.history.tip = scenario.history.base.clone();
            scenario.commit(
                'a',
                "Release web 2",
                &[(WEB, Some(&deployment("web", "2"))), (path, after)],
            );
            scenario.seen_at('a');
            scenario.application.policy.downgrades = regraft_model::config::Downgrades::Safe;
            Asked(Guard::DangerousObjects).check(&scenario, expected, part);
        };
    let one = "apps/storefront/one.yaml";
    let role = |verb: &str| {
        format!(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {{name: r}}\nrules:\n- apiGroups: \
             [\"\"]\n  resources: [pods]\n  verbs: [{verb}]\n"
        )
    };
    let namespace = |label: &str| {
        format!(
            "apiVersion: v1\nkind: Namespace\nmetadata: {{name: shop, labels: {{a: {label}}}}}\n"
        )
    };
    let claim = |size: &str| {
        format!(
            "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: d}}\nspec: {{resources: {{requests: {{storage: {size}}}}}}}\n"
        )
    };
    let stateful = |size: &str, image: &str| {
        format!(
            "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {{name: db}}\nspec:\n  template: {{spec: {{containers: \
             [{{name: db, image: {image}}}]}}}}\n  volumeClaimTemplates:\n  - metadata: {{name: d}}\n    spec: \
             {{resources: {{requests: {{storage: {size}}}}}}}\n"
        )
    };
    check_change(
        SETTINGS,
        Some(&settings("1")),
        Some(&settings("2")),
        Answer::Passed,
        "changes 2 objects",
    );
    check_change(
        one,
        None,
        Some(&settings("1").replace("settings", "extra")),
        Answer::Propose,
        "deletes ConfigMap shop/extra",
    );
    check_change(
        one,
        Some(&secret("1")),
        Some(&secret("2")),
        Answer::Propose,
        "changes Secret shop/keys",
    );
    check_change(
        one,
        Some(&secret("1")),
        None,
        Answer::Propose,
        "creates Secret shop/keys",
    );
    check_change(
        one,
        Some(&role("get")),
        Some(&role("list")),
        Answer::Propose,
        "changes Role.rbac.authorization.k8s.io",
    );
    check_change(
        one,
        Some(&namespace("x")),
        Some(&namespace("z")),
        Answer::Propose,
        "changes Namespace shop",
    );
    check_change(
        one,
        Some(&claim("1Gi")),
        Some(&claim("2Gi")),
        Answer::Propose,
        "changes PersistentVolumeClaim",
    );
    check_change(
        one,
        Some(&stateful("1Gi", "a")),
        Some(&stateful("2Gi", "a")),
        Answer::Propose,
        "changes StatefulSet.apps shop/db",
    );
    check_change(
        one,
        Some(&stateful("1Gi", "a")),
        Some(&stateful("1Gi", "b")),
        Answer::Passed,
        "",
    );
}

#[test]
fn files_that_another_application_reads_are_left_to_a_person() {
    let asked = Asked(Guard::SharedFiles);
    for (path, expected) in [
        ("apps/storefront", Answer::Propose),
        ("apps", Answer::Propose),
        ("", Answer::Propose),
        ("apps/storefront/sub", Answer::Passed),
        ("apps/store", Answer::Passed),
        ("apps/cart", Answer::Passed),
    ] {
        let mut scenario = Scenario::bad_release();
        let other = application("cart", path);
        scenario
            .fleet
            .applications
            .insert(other.name.clone(), other);
        asked.check(&scenario, expected, "");
    }
    let mut scenario = Scenario::bad_release();
    let mut other = application("cart", "apps");
    other.repository = "elsewhere".into();
    scenario
        .fleet
        .applications
        .insert(other.name.clone(), other);
    asked.check(&scenario, Answer::Passed, "");
}

#[test]
fn an_application_at_the_root_does_not_read_the_folders_that_it_excludes() {
    let mut scenario = Scenario::bad_release();
    let mut root = application("cart", "");
    root.hands_off.files = vec!["apps/storefront/**".to_owned()];
    scenario.fleet.applications.insert(root.name.clone(), root);
    Asked(Guard::SharedFiles).check(&scenario, Answer::Passed, "");
}

#[test]
fn inputs_whose_repair_did_not_help_are_closed() {
    let asked = Asked(Guard::Ineffective);
    let mut scenario = Scenario::bad_release();
    scenario
        .closed
        .insert(("storefront".into(), TreeId("other".to_owned())));
    asked.check(&scenario, Answer::Passed, "");
    scenario
        .closed
        .insert(("storefront".into(), scenario.incident.suspect_tree.clone()));
    asked.check(&scenario, Answer::Refused, "until someone commits a change");
}

#[test]
fn a_persons_commit_of_a_proposed_change_holds_no_other_repair_up() {
    let mut scenario = Scenario::bad_release();
    let mut other = super::scenario::incident("cart-3", "cart");
    let merge = regraft_model::incident::Approval::by_merge(&"fix".into(), String::new(), at(0));
    (other.phase, other.approval) = (Phase::Committed, Some(merge));
    scenario.others = vec![other];
    Asked(Guard::ConcurrentRepairs).check(&scenario, Answer::Passed, "0 repairs under way");
}

#[test]
fn one_service_is_under_repair_at_a_time() {
    let asked = Asked(Guard::ConcurrentRepairs);
    let mut scenario = Scenario::bad_release();
    for (phase, is_under_way) in [
        (Phase::Open, false),
        (Phase::Planned, true),
        (Phase::Locked, true),
        (Phase::Committed, true),
        (Phase::Proposed, false),
        (Phase::Ended, false),
    ] {
        let mut other = super::scenario::incident("cart-3", "cart");
        (other.phase, other.deadline) = (phase, at(400));
        scenario.others = vec![other];
        let expected = if is_under_way {
            Answer::Wait(at(400))
        } else {
            Answer::Passed
        };
        asked.check(&scenario, expected, "(limit 1");
    }
    scenario.others[0].phase = Phase::Locked;
    scenario.application.policy.max_concurrent_repairs = 2;
    asked.check(&scenario, Answer::Passed, "1 repair under way (limit 2)");
}

#[test]
fn actions_in_an_hour_are_counted_in_each_cluster() {
    let asked = Asked(Guard::ActionRate);
    let mut scenario = Scenario::bad_release();
    let cart = application("cart", "apps/cart");
    scenario.fleet.applications.insert(cart.name.clone(), cart);
    scenario.others = vec![
        repaired("cart-1", "cart", -3000, Some(-2900)),
        repaired("cart-2", "cart", -2000, Some(-1900)),
        repaired("cart-0", "cart", -4000, Some(-3900)),
    ];
    asked.check(
        &scenario,
        Answer::Passed,
        "2 repairs in the last hour (limit 3)",
    );
    // A push may have landed before its executor died.
    let mut in_doubt = incident("cart-4", "cart");
    let step = |reason: &str| Step {
        at: at(100),
        actor: String::new(),
        reason: reason.to_owned(),
        message: String::new(),
    };
    in_doubt.steps = ["Planned", "LockGranted", "Replanned"].map(step).into();
    let mut doubtful = scenario.clone();
    doubtful.others.push(in_doubt);
    asked.check(
        &doubtful,
        Answer::Wait(at(600)),
        "3 repairs in the last hour",
    );
    doubtful.others[3].steps.push(step("Waiting"));
    asked.check(
        &doubtful,
        Answer::Passed,
        "2 repairs in the last hour (limit 3)",
    );
    scenario
        .others
        .push(repaired("cart-3", "cart", -1000, Some(-900)));
    asked.check(
        &scenario,
        Answer::Wait(at(600)),
        "3 repairs in the last hour in eu-west (limit 3",
    );
    scenario.now = at(600);
    asked.check(
        &scenario,
        Answer::Passed,
        "2 repairs in the last hour (limit 3)",
    );
    // Elsewhere does not count.
    scenario.now = at(125);
    for other in &mut scenario.others {
        other.targets = [("ap-south".into(), vec![])].into();
    }
    scenario
        .fleet
        .applications
        .get_mut(&"cart".into())
        .expect("known")
        .clusters = vec!["ap-south".into()];
    asked.check(
        &scenario,
        Answer::Passed,
        "0 repairs in the last hour (limit 3)",
    );
}

#[test]
fn no_proposal_waits_for_what_was_done_elsewhere() {
    for (mode, expected) in [
        (Mode::Observe, Some(Delivery::Observe)),
        (Mode::Propose, Some(Delivery::Propose)),
        (Mode::Auto, None),
    ] {
        let mut scenario = Scenario::bad_release();
        scenario.application.mode = mode;
        scenario.application.policy.max_actions_per_hour = 1;
        scenario.others = vec![repaired("cart-1", "cart", -300, None)];
        scenario.others[0].phase = Phase::Committed;
        let cart = application("cart", "apps/cart");
        scenario.fleet.applications.insert(cart.name.clone(), cart);
        let delivery = match scenario.decide() {
            Decision::Act(plan) => Some(plan.delivery),
            Decision::Wait { .. } => None,
            other => panic!("{other:?}"),
        };
        assert_eq!(delivery, expected, "{mode}");
    }
}

#[test]
fn the_same_action_is_done_twice_a_day_at_most() {
    let asked = Asked(Guard::SameAction);
    let mut scenario = Scenario::bad_release();
    scenario.application.policy.max_actions_per_hour = 100;
    scenario.others = vec![
        repaired("storefront-1", "storefront", -80_000, Some(-79_000)),
        repaired("cart-2", "cart", -70_000, Some(-69_000)),
    ];
    asked.check(
        &scenario,
        Answer::Passed,
        "1 rollback without approval in the last 24h (limit 2)",
    );
    scenario.others.push(repaired(
        "storefront-3",
        "storefront",
        -60_000,
        Some(-59_000),
    ));
    asked.check(
        &scenario,
        Answer::Propose,
        "2 rollbacks without approval in the last 24h (limit 2)",
    );
    scenario.now = Timestamp(at(-80_000).0 + 24 * 3600 * 1000);
    scenario.incident.opened_at = scenario.now;
    asked.check(
        &scenario,
        Answer::Passed,
        "1 rollback without approval in the last 24h (limit 2)",
    );
}

#[test]
fn a_repair_that_was_vetoed_while_its_push_was_on_its_way_counts() {
    let asked = Asked(Guard::SameAction);
    let mut scenario = Scenario::bad_release();
    scenario.application.policy.max_same_action_per_day = 1;
    let mut before = repaired("storefront-1", "storefront", -80_000, Some(-79_000));
    (before.committed, before.committed_at) = (None, None);
    before.outcome = Some(Outcome {
        kind: OutcomeKind::Vetoed,
        message: String::new(),
    });
    let step = |reason: &str| Step {
        at: at(-79_500),
        actor: "member/1".to_owned(),
        reason: reason.to_owned(),
        message: String::new(),
    };
    before.steps = vec![step("LockGranted"), step("ExecutorChanged")];
    scenario.others = vec![before];
    asked.check(
        &scenario,
        Answer::Propose,
        "1 rollback without approval in the last 24h (limit 1)",
    );
    // Its lock was released before: nothing was pushed.
    scenario.others[0].steps.push(step("Replanned"));
    asked.check(
        &scenario,
        Answer::Passed,
        "0 rollbacks without approval in the last 24h (limit 1)",
    );
}

#[test]
fn what_a_person_approved_is_not_counted_as_the_same_action() {
    let asked = Asked(Guard::SameAction);
    let mut scenario = Scenario::bad_release();
    scenario.application.policy.max_same_action_per_day = 1;
    let mut before = repaired("storefront-1", "storefront", -80_000, Some(-79_000));
    // An earlier release: the same inputs again would be a veto.
    before.plan = Some(Plan {
        action: Action::Rollback(Rollback::default()),
        ..scenario.plan()
    });
    scenario.others = vec![before];
    asked.check(
        &scenario,
        Answer::Propose,
        "without approval in the last 24h (limit 1), as many as maxSameActionPerDay of policy default",
    );
    scenario.others[0].approval = Some(Approval {
        actor: "user/bob".to_owned(),
        diff_hash: scenario.others[0].plan.clone().expect("a plan").diff_hash,
        at: at(-80_010),
    });
    asked.check(
        &scenario,
        Answer::Passed,
        "0 rollbacks without approval in the last 24h (limit 1)",
    );
}

#[test]
fn a_repair_is_followed_by_a_quiet_time() {
    let asked = Asked(Guard::Cooldown);
    let mut scenario = Scenario::bad_release();
    scenario.others = vec![repaired("storefront-1", "storefront", -600, Some(-300))];
    asked.check(&scenario, Answer::Wait(at(300)), "less than 10m ago");
    scenario.application.policy.cooldown = seconds(425);
    asked.check(&scenario, Answer::Passed, "");
    // An incident without a commit is none.
    scenario.application.policy.cooldown = seconds(600);
    scenario.others[0].committed = None;
    scenario.others[0].committed_at = None;
    asked.check(&scenario, Answer::Passed, "");
}

#[test]
fn no_is_stronger_than_later_and_no_limit_holds_a_proposal() {
    let mut scenario = Scenario::bad_release();
    scenario.others = vec![repaired("storefront-1", "storefront", -600, Some(-300))];
    assert!(matches!(scenario.decide(), Decision::Wait { .. }));
    let mut proposing = scenario.clone();
    proposing.application.mode = Mode::Propose;
    assert!(matches!(proposing.decide(), Decision::Act(_)));
    let inputs = (
        scenario.application.name.clone(),
        scenario.incident.suspect_tree.clone(),
    );
    scenario.closed.insert(inputs);
    assert!(matches!(
        scenario.decide(),
        Decision::Escalate { reason, .. } if reason == "Ineffective"
    ));
}

#[test]
fn another_installation_on_the_same_files_leaves_the_repair_to_a_person() {
    let mut scenario = Scenario::bad_release();
    let commit = scenario.commit('b', "revert(storefront): restore web.yaml", &[]);
    commit.trailers = vec![
        ("Regraft-Plan".to_owned(), "storefront-7.1".to_owned()),
        ("Regraft-Incident".to_owned(), "storefront-7".to_owned()),
        ("Regraft-Installation".to_owned(), "ffffffff".to_owned()),
    ];
    scenario.seen_at('b');
    assert_eq!(scenario.plan().delivery, Delivery::Propose);
    Asked(Guard::OtherInstallation).check(
        &scenario,
        Answer::Propose,
        "by regraft installation ffffffff",
    );
}

#[test]
fn what_failed_before_and_does_not_now_is_no_evidence() {
    let asked = Asked(Guard::Evidence);
    let mut scenario = Scenario::bad_release();
    for cluster in ["eu-west", "us-east"] {
        scenario.status(cluster, |status| status.health = Health::Progressing);
    }
    let part = "none of its workloads is failing right now";
    asked.check(&scenario, Answer::Wait(at(720)), part);
    let failing = finding("eu-west");
    scenario.status("eu-west", |status| status.findings = vec![failing]);
    let part = "only the new pods are failing";
    asked.check(&scenario, Answer::Passed, part);
}

#[test]
fn a_plan_says_in_which_mode_it_was_made() {
    for mode in [Mode::Observe, Mode::Propose, Mode::Auto] {
        let mut scenario = Scenario::bad_release();
        scenario.application.mode = mode;
        let Decision::Act(plan) = scenario.decide() else {
            panic!("{mode} plans");
        };
        assert_eq!(plan.mode, mode);
    }
}
