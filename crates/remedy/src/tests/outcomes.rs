//! An action that failed for a service ranks lower there.

use super::scale::load;
use super::scenario::{Scenario, application, at, repaired, revision};
use crate::{Decision, Record, notes};
use regraft_model::incident::{Attempt, Class, Grade, Hindsight, OutcomeKind};
use regraft_model::plan::Action;
use regraft_model::playbook::Rule;
use regraft_model::{Cause, Clue, Incident, Issue, Ratio, Remedy, SignalClass};

const DAY: i64 = 24 * 3600;
const SCALE: &str = "scale up";
const RESTART: &str = "restart";

/// web is slow in both clusters, and the rules for more pods and for a restart both fit.
fn slow() -> Scenario {
    let mut scenario = load(SignalClass::Slow, None, 8);
    let statuses = scenario.statuses.values_mut();
    for signal in statuses.flat_map(|status| status.signals.iter_mut().flatten()) {
        signal.severity = Some(Ratio::percent(600));
        let clues = [Cause::Load, Cause::Process].map(|cause| Clue::of(cause, "", 90, "it spins"));
        signal.clues = clues.to_vec();
    }
    scenario
}

/// An incident of another cluster's application, whose scale-up of web was verified.
fn helped(days_ago: i64) -> Incident {
    let (id, time) = (format!("web-ap-{days_ago}"), -days_ago * DAY);
    let mut incident = repaired(&id, "web-ap", time, Some(time + 600));
    incident.class = Class::Signal(SignalClass::Slow);
    incident.signals.insert("ap-south".into(), vec![]);
    incident.targets.clear();
    incident.plan = Some(slow().plan());
    incident
}

/// The same, but the scale-up did not help, and a person was paged.
fn failed(days_ago: i64) -> Incident {
    let mut incident = helped(days_ago);
    incident.attempts.push(Attempt {
        plan: incident.plan.take().unwrap(),
        committed: revision('f'),
        committed_at: incident.committed_at.take().unwrap(),
        approval: None,
        result: "it did not help".to_owned(),
    });
    incident.committed = None;
    ending(incident, OutcomeKind::Escalated)
}

fn ending(mut incident: Incident, kind: OutcomeKind) -> Incident {
    incident.outcome.as_mut().unwrap().kind = kind;
    incident
}

/// The scale-up stays in Git, with this grade.
fn graded(days_ago: i64, grade: Grade) -> Incident {
    let message = String::new();
    Incident {
        hindsight: Some(Hindsight { grade, message }),
        ..ending(helped(days_ago), OutcomeKind::Unverified)
    }
}

fn after(earlier: &[Incident]) -> Scenario {
    Scenario {
        others: earlier.to_vec(),
        ..slow()
    }
}

#[track_caller]
fn check(earlier: &[Incident], action: &str) {
    let plan = after(earlier).plan();
    assert_eq!(plan.action.as_str(), action);
    assert_eq!(notes(&plan).is_some(), action != SCALE, "{}", plan.message);
}

#[test]
fn an_action_that_failed_ranks_lower_in_the_application_of_another_cluster() {
    check(&[], SCALE);
    check(&[failed(2)], RESTART);
    check(&[graded(2, Grade::Wrong)], RESTART);
    check(&[graded(2, Grade::Unknown)], SCALE);
    let plan = after(&[failed(2)]).plan();
    let note =
        "scale_horizontal ranks lower for web: it did not help in ap-south (incident web-ap-2).";
    assert_eq!(notes(&plan).as_deref(), Some(note));
    assert!(
        plan.message
            .contains("\nNotes:\n\n    scale_horizontal ranks")
    );
}

#[test]
fn a_later_success_or_a_week_restores_the_rank() {
    check(&[failed(3), helped(2)], SCALE);
    check(&[helped(3), failed(2)], RESTART);
    check(&[failed(3), graded(2, Grade::Unknown)], RESTART);
    check(&[failed(6)], RESTART);
    check(&[failed(7)], SCALE);
}

#[test]
fn pods_ahead_of_load_prove_nothing() {
    let mut ahead = helped(2);
    ahead.class = Class::Signal(SignalClass::LoadAhead);
    check(&[failed(3), ahead], RESTART);
}

#[test]
fn other_services_and_vetoed_incidents_change_no_rank() {
    let mut other = failed(2);
    if let Action::Scale(scale) = &mut other.attempts[0].plan.action {
        scale.workload.namespace = "outlet".to_owned();
    }
    check(&[other], SCALE);
    check(&[ending(failed(2), OutcomeKind::Vetoed)], SCALE);
}

#[test]
fn a_failed_action_is_still_tried_before_a_page() {
    let mut scenario = after(&[failed(2)]);
    let rule = |action| Rule {
        issue: Issue::HighLatency,
        action,
        threshold: None,
        confidence: Ratio::percent(50),
    };
    let actions = [
        Remedy::ScaleHorizontal,
        Remedy::NotifyOncall,
        Remedy::RestartDeployment,
    ];
    scenario.application.policy.playbook.rules = actions.map(rule).to_vec();
    let plan = scenario.plan();
    assert_eq!(plan.action.as_str(), SCALE);
    assert!(
        notes(&plan)
            .unwrap()
            .ends_with("regraft tries this action again.")
    );
}

#[test]
fn the_failed_action_follows_if_the_others_do_not_help() {
    let mut scenario = after(&[failed(2)]);
    let plan = scenario.plan();
    scenario.incident.attempts.push(Attempt {
        plan,
        committed: revision('e'),
        committed_at: at(0),
        approval: None,
        result: "it did not help".to_owned(),
    });
    assert!(matches!(scenario.decide(), Decision::Act(plan) if plan.action.as_str() == SCALE));
}

#[test]
fn a_record_holds_the_outcome_and_not_the_rest_of_the_fleet() {
    let mut scenario = after(&[failed(2)]);
    let unrelated = application("unrelated", "apps/unrelated");
    let applications = &mut scenario.fleet.applications;
    applications.insert(unrelated.name.clone(), unrelated);
    let stored = serde_json::to_string(&scenario.with(Record::of).unwrap()).unwrap();
    assert!(!stored.contains("unrelated"));
    let record: Record = serde_json::from_str(&stored).unwrap();
    let replayed = record.replay(&scenario.history, |_| Err("no build".to_owned()));
    assert_eq!(replayed, Ok(scenario.decide().into()));
}
