//! A rung that regraft cannot judge, cannot take back, or may not take back.

use crate::ward::{MANIFEST, MINUTE_MS, Now, Vitals, WELL, Ward};
use crate::yard::says;
use regraft_model::Guard;
use regraft_model::Incident;
use regraft_model::admission::{Ground, Objection};
use regraft_model::incident::Grade;
use regraft_model::plan::Answer;
use regraft_state::command::Command;

/// The pods spin, however many there are.
fn spinning(now: Now<'_>) -> Vitals {
    Vitals {
        cpu: 0.8 * now.pods,
        latency: 1.2,
        ..WELL
    }
}

fn raised() -> String {
    MANIFEST.replace("replicas: 2", "replicas: 8")
}

/// regraft has just committed eight pods.
fn scaled_up() -> Ward {
    let mut ward = Ward::new(MANIFEST, "");
    ward.remember(72, WELL).play(2, |_| WELL);
    ward.play(4, spinning);
    assert_eq!(ward.text(), raised());
    ward
}

fn outcome(incident: &Incident) -> String {
    assert!(!incident.is_open(), "{:#?}", incident.steps);
    let outcome = incident.outcome.as_ref().unwrap();
    format!("{}: {}", outcome.kind, outcome.message)
}

/// The slowness ends and comes back, and a veto keeps the eight pods.
#[track_caller]
fn check_left_alone(mut ward: Ward) {
    says(&outcome(&ward.incidents()[0]), "Vetoed");
    ward.play(40, |_| WELL);
    ward.play(8, spinning);
    assert_eq!(ward.text(), raised(), "{:?}", ward.stories());
    let guards = ward.incidents().pop().unwrap().guards;
    let is_veto = guards
        .iter()
        .any(|it| (it.guard, it.answer) == (Guard::Veto, Answer::Refused));
    assert!(is_veto, "{:?}", ward.stories());
}

#[test]
fn pods_that_nobody_can_judge_stay_and_a_person_is_paged() {
    let mut ward = scaled_up();
    ward.pass(30 * MINUTE_MS);
    assert_eq!(ward.text(), raised());
    says(
        &outcome(&ward.incidents()[0]),
        "Escalated: regraft has no fresh metrics",
    );
    let hindsight = ward.incidents().remove(0).hindsight;
    assert_eq!(hindsight.unwrap().grade, Grade::Unknown);
}

#[test]
fn the_page_names_a_rung_that_did_not_go_back_and_its_pods_go_once_all_is_well() {
    let mut ward = scaled_up();
    ward.shop.desk.admission = |_| Some(vec![Objection::new(Ground::Denied, &"eu".into(), "no")]);
    ward.play(8, spinning);
    says(
        &outcome(&ward.incidents()[0]),
        "(scale up) did not help, and regraft has not taken it back: it set `.spec.replicas` of Deployment.apps shop/web from 2 to 8",
    );
    ward.shop.desk.admission = |_| Some(Vec::new());
    ward.play(40, |_| WELL);
    assert_eq!(ward.text(), MANIFEST);
}

#[test]
fn a_veto_of_a_pending_take_back_stops_the_next_raise() {
    let mut ward = scaled_up();
    ward.shop.desk.admission = |_| None;
    ward.play(8, spinning);
    let incident = ward.incidents().remove(0);
    ward.shop.desk.replicate(&Command::Veto {
        fingerprint: Some(regraft_remedy::identity(&incident.attempts[0].plan)),
        incident: incident.id,
        reason: "it needs them".to_owned(),
    });
    ward.shop.desk.admission = |_| Some(Vec::new());
    check_left_alone(ward);
}

#[test]
fn a_revert_of_a_take_back_stops_the_next_raise() {
    let mut ward = scaled_up();
    // Only the take-back gets its answer, so no restart follows.
    ward.shop.desk.admission = |request| {
        let object = request.rehearsals[0].objects.first()?;
        object
            .0
            .pointer("/spec/template/metadata/annotations")
            .is_none()
            .then(Vec::new)
    };
    ward.play(8, spinning);
    assert_eq!(ward.text(), MANIFEST);
    ward.push(&raised(), "Revert the take-back\n");
    ward.shop.desk.admission = |_| Some(Vec::new());
    check_left_alone(ward);
}

#[test]
fn a_rung_stays_while_rates_still_tell_of_the_time_before_it() {
    let mut ward = Ward::new(MANIFEST, "verifyFor: 30s");
    ward.remember(72, WELL).play(2, |_| WELL);
    ward.play(4, spinning);
    ward.play(3, spinning);
    assert_eq!(ward.text(), raised(), "{:?}", ward.stories());
    ward.play(4, |_| WELL);
    says(&outcome(&ward.incidents()[0]), "Verified");
}
