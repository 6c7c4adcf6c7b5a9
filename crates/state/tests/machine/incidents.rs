//! Incidents: opened once, moved on by their executor, decided on by people.

use crate::client::loose;
use crate::harness::{Machine, application, end, fault, fleet, head, plan_for, target, trouble};
use regraft_model::StepReason;
use regraft_model::details::Detail;
use regraft_model::finding::{AppliedInputs, TargetStatus};
use regraft_model::id::{IncidentId, MemberId};
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_model::plan::{Answer, Guard, GuardResult, Rejected};
use regraft_model::source::{Revision, TreeId};
use regraft_model::time::Timestamp;
use regraft_state::command::{
    Command, EFFECT_FORMAT, HeadRelation, RejectionReason, Response, STATUS_FORMAT, TROUBLE_FORMAT,
    Transition,
};
use regraft_state::operation::{RaiseFormat, Request};

#[test]
fn an_older_executor_changes_nothing_any_more() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    let old = machine.view.incidents[&id].executor_fence;
    machine.run(Command::AssignExecutor {
        incident: id.clone(),
        member: MemberId(2),
    });
    let before = machine.view.clone();
    let replan = end(OutcomeKind::Recovered, "", &[]);
    let late = Command::Advance {
        incident: id,
        fence: old,
        detail: None,
        failing_requests: None,
        transition: Box::new(replan),
    };
    assert_eq!(machine.refused(late), RejectionReason::StaleFence);
    assert_eq!(machine.view, before);
}

#[test]
fn the_same_fault_in_three_clusters_is_one_incident() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    for cluster in ["us", "ap"] {
        let fence = machine.assign("shop", cluster, 1);
        let answer = machine.run(fault("shop", cluster, "bad", fence));
        assert_eq!(
            answer,
            Response::Opened {
                incident: id.clone()
            }
        );
    }
    assert_eq!(machine.view.incidents.len(), 1);
    assert_eq!(machine.view.incidents[&id].targets.len(), 3);
}

#[test]
fn a_fault_of_other_inputs_waits_until_the_open_incident_ends() {
    let mut machine = Machine::default();
    machine.open("shop");
    let fence = machine.assign("shop", "us", 1);
    let other = fault("shop", "us", "other", fence);
    assert_eq!(machine.refused(other), RejectionReason::OtherIncidentOpen);
}

#[test]
fn an_incident_goes_through_its_phases_and_its_end_releases_the_lock() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    machine.plan(&id);
    machine.acquire(&id, 1);
    assert_eq!(machine.commit(&id), Response::Done);
    assert_eq!(machine.view.incidents[&id].phase, Phase::Committed);
    assert_eq!(
        machine.view.incidents[&id].committed_at,
        Some(Timestamp(machine.now))
    );
    machine.advance(&id, end(OutcomeKind::Escalated, "did not help", &["bad"]));
    assert!(machine.view.locks.is_empty());
    assert_eq!(machine.view.incidents[&id].phase, Phase::Ended);
    let fence = machine.assign("shop", "us", 1);
    let again = fault("shop", "us", "bad", fence);
    assert_eq!(machine.refused(again), RejectionReason::Closed);
}

#[test]
fn messages_decide_only_for_an_incident_from_before_format_5() {
    for (format, source) in [(STATUS_FORMAT, "text"), (EFFECT_FORMAT, "field")] {
        let mut machine = Machine::default();
        machine.operate(
            "member/1",
            loose(Request::RaiseFormat(RaiseFormat { format })),
        );
        let id = machine.open("shop");
        let plan = plan_for(&id, "shop");
        let plan_id = plan.id.clone();
        let branch = |prefix: &str| format!("{prefix}/{plan_id}");
        let mut advance = |transition, detail| {
            let fence = machine.view.incidents[&id].executor_fence;
            machine.run(Command::Advance {
                incident: id.clone(),
                fence,
                transition: Box::new(transition),
                detail,
                failing_requests: None,
            });
            machine.view.incidents[&id].clone()
        };
        let wait = |reason: StepReason, message: &str| Transition::Wait {
            reason: reason.to_string(),
            message: message.to_owned(),
            plan: None,
            guards: vec![],
            rejected: vec![],
        };
        let silenced = wait(
            StepReason::Silenced,
            "(silence 1 of Alertmanager text); to end the wait",
        );
        advance(silenced, Some(Detail::SilencedIn("field".to_owned())));
        let detail = Detail::ProposingOn(branch("field").as_str().into());
        let pushing = advance(wait(StepReason::Proposing, &branch("text")), Some(detail));
        assert_eq!(pushing.proposal_branch(&plan_id).as_str(), branch(source));
        assert_eq!(pushing.proposed_on(&plan_id), None);
        let proposal = Transition::Propose {
            plan: Box::new(plan),
            pushed_to: branch("pushed").as_str().into(),
            revision: Revision::from("c0ffee"),
            deadline: Timestamp(1),
        };
        advance(proposal, None);
        let detail = Detail::EndReason("field".to_owned());
        let ended = advance(end(OutcomeKind::Escalated, "text: look", &[]), Some(detail));
        assert_eq!(ended.proposal_branch(&plan_id).as_str(), branch("pushed"));
        assert_eq!(ended.proposed_on(&"shop-0.9".into()), None);
        for word in ["text", "field"] {
            assert_eq!(ended.ended_for(word), word == source);
            assert_eq!(ended.was_silenced_in(word), word == source);
        }
    }
}

#[test]
fn an_approval_of_another_diff_is_refused() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    let plan = Box::new(plan_for(&id, "shop"));
    machine.advance(
        &id,
        Transition::Propose {
            plan,
            pushed_to: "regraft/x".into(),
            revision: Revision::from("c0ffee"),
            deadline: Timestamp(1),
        },
    );
    let approve = |diff: &str| Command::Approve {
        incident: id.clone(),
        diff_hash: diff.into(),
    };
    assert_eq!(
        machine.refused(approve("other")),
        RejectionReason::DiffChanged
    );
    assert_eq!(machine.run(approve("diff")), Response::Done);
    assert_eq!(
        machine.view.incidents[&id].approval.as_ref().unwrap().actor,
        "member/1"
    );
}

#[test]
fn a_proposal_is_merged_or_planned_again_once_every_member_knows_how() {
    let adopt = || Transition::Adopt {
        revision: Revision::from("c0ffee"),
        deadline: Timestamp(1),
    };
    let replan = || Transition::Replan {
        message: "its files changed".to_owned(),
    };
    for (transition, phase) in [(adopt(), Phase::Committed), (replan(), Phase::Open)] {
        let mut machine = Machine::default();
        let id = machine.open("shop");
        let proposal = Transition::Propose {
            plan: Box::new(plan_for(&id, "shop")),
            pushed_to: "regraft/x".into(),
            revision: Revision::from("c0ffee"),
            deadline: Timestamp(1),
        };
        machine.advance(&id, proposal);
        let early = machine.advance(&id, transition.clone());
        assert!(matches!(early, Response::Rejected(_)), "{early:?}");
        let format = TROUBLE_FORMAT;
        machine.operate(
            "member/1",
            loose(Request::RaiseFormat(RaiseFormat { format })),
        );
        assert_eq!(machine.advance(&id, transition), Response::Done);
        let incident = &machine.view.incidents[&id];
        assert_eq!(incident.phase, phase);
        // Who merges has approved the diff.
        assert_eq!(incident.is_approved(), phase == Phase::Committed);
    }
}

#[test]
fn what_was_left_to_people_opens_again_only_for_a_failure_that_began_later() {
    // What members of before format 3 closed says nothing of when failures began: it stays closed until it has worked.
    for (closed_with, has_worked, opens) in [
        (None, false, false),
        (None, true, true),
        (Some(TROUBLE_FORMAT), false, true),
    ] {
        let mut machine = Machine::default();
        let raise = |machine: &mut Machine, format| {
            let request = Request::RaiseFormat(RaiseFormat { format });
            machine.operate("member/1", loose(request));
        };
        if let Some(format) = closed_with {
            raise(&mut machine, format);
        }
        let id = machine.open("shop");
        machine.advance(&id, end(OutcomeKind::Escalated, "look", &["bad"]));
        raise(&mut machine, TROUBLE_FORMAT);
        let fence = machine.assign("shop", "eu", 1);
        let verified = AppliedInputs {
            revision: Revision::from("good"),
            tree: TreeId("good".to_owned()),
            at: Timestamp(machine.now + 1),
        };
        let status = Box::new(TargetStatus {
            key: target("shop", "eu"),
            member: MemberId(1),
            fence,
            verified: has_worked.then_some(verified),
            ..TargetStatus::default()
        });
        machine.run(Command::Report { status });
        for (since, is_later) in [(-1, false), (1, true)] {
            let Command::OpenIncident(mut again) = fault("shop", "eu", "bad", fence) else {
                panic!("no fault");
            };
            for finding in &mut again.findings {
                finding.trouble = Some(trouble(machine.now + since));
            }
            let answer = machine.run(Command::OpenIncident(again));
            let is_open = matches!(answer, Response::Opened { .. });
            assert_eq!(is_open, is_later && opens, "{closed_with:?}: {answer:?}");
        }
    }
}

#[test]
fn a_veto_ends_the_incident_and_outlives_it() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    machine.run(Command::Veto {
        incident: id.clone(),
        fingerprint: Some("print".to_owned()),
        reason: "on purpose".to_owned(),
    });
    assert_eq!(
        machine.view.incidents[&id].outcome.as_ref().unwrap().kind,
        OutcomeKind::Vetoed
    );
    assert!(machine.view.vetoes.contains_key("print"));
}

#[test]
fn a_veto_of_a_repair_that_was_verified_is_a_step_of_its_incident() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    machine.advance(&id, end(OutcomeKind::Verified, "healthy", &[]));
    machine.run(Command::Veto {
        incident: id.clone(),
        fingerprint: Some("print".to_owned()),
        reason: "we want the new image".to_owned(),
    });
    let incident = &machine.view.incidents[&id];
    assert_eq!(
        incident.outcome.as_ref().unwrap().kind,
        OutcomeKind::Verified
    );
    let last = incident.steps.last().unwrap();
    assert_eq!(last.reason, "Vetoed");
    assert_eq!(
        last.message,
        "never again, by member/1: we want the new image"
    );
}

#[test]
fn an_incident_keeps_what_its_newest_decision_was_made_on() {
    let said = |reason: &str| GuardResult {
        guard: Guard::Evidence,
        answer: Answer::Passed,
        message: reason.to_owned(),
    };
    let alternative = |reason: &str| Rejected {
        alternative: "restart the pods".to_owned(),
        message: reason.to_owned(),
    };
    let wait = |guards: Vec<GuardResult>| Transition::Wait {
        reason: "Waiting".to_owned(),
        message: "for a cluster".to_owned(),
        plan: None,
        guards,
        rejected: vec![],
    };
    let mut machine = Machine::default();
    let id = machine.open("shop");
    machine.advance(&id, wait(vec![said("first")]));
    machine.advance(&id, wait(vec![]));
    let guards = |machine: &Machine| machine.view.incidents[&id].guards.clone();
    assert_eq!(guards(&machine), [said("first")], "no decision, no change");
    machine.advance(&id, wait(vec![said("many"); 100]));
    assert_eq!(guards(&machine).len(), Incident::MAX_GUARDS);
    machine.advance(
        &id,
        Transition::End {
            outcome: OutcomeKind::Escalated,
            message: String::new(),
            closed: vec![],
            guards: vec![said("last")],
            rejected: vec![alternative("it would not help"); 100],
        },
    );
    assert_eq!(guards(&machine), [said("last")]);
    assert_eq!(
        machine.view.incidents[&id].rejected.len(),
        Incident::MAX_REJECTED
    );
}

/// An incident that had its lock, and then waited for more steps than its timeline keeps.
fn with_full_timeline(format: u32) -> Incident {
    let mut machine = Machine::default();
    machine.operate(
        "member/1",
        loose(Request::RaiseFormat(RaiseFormat { format })),
    );
    let id = machine.open("shop");
    machine.plan(&id);
    machine.acquire(&id, 1);
    let rare = [
        StepReason::PushRefused,
        StepReason::Silenced,
        StepReason::Unsilenced,
        StepReason::StormOver,
    ];
    let frequent = [StepReason::Waiting, StepReason::StormHold].repeat(Incident::MAX_STEPS);
    for reason in rare.into_iter().chain(frequent) {
        let wait = Transition::Wait {
            reason: reason.to_string(),
            message: String::new(),
            plan: None,
            guards: vec![],
            rejected: vec![],
        };
        assert_eq!(machine.advance(&id, wait), Response::Done);
    }
    let incident = machine.view.incidents[&id].clone();
    assert_eq!(incident.steps.len(), Incident::MAX_STEPS);
    assert!(incident.steps[0].is(StepReason::Opened));
    incident
}

#[test]
fn a_full_timeline_keeps_the_steps_that_decisions_read() {
    use StepReason::{PushRefused, Silenced, StormHold, StormOver, Unsilenced};
    let incident = with_full_timeline(STATUS_FORMAT);
    assert!(incident.had_lock());
    assert!(incident.newest_step(PushRefused).is_some());
    assert!(incident.step_in_force(Unsilenced, Silenced).is_some());
    assert!(incident.step_in_force(StormHold, StormOver).is_some());
    assert!(incident.step_in_force(StormOver, StormHold).is_none());
}

#[test]
fn beside_an_older_member_a_full_timeline_drops_the_same_steps_as_that_member() {
    assert!(!with_full_timeline(TROUBLE_FORMAT).had_lock());
}

fn propose_shared(machine: &mut Machine, id: &IncidentId, others: &[&str]) {
    let mut plan = Box::new(plan_for(id, "shop"));
    plan.also_changes = others.iter().map(|&name| name.into()).collect();
    let propose = Transition::Propose {
        plan,
        pushed_to: "regraft/x".into(),
        revision: Revision::from("c0ffee"),
        deadline: Timestamp(1),
    };
    assert_eq!(machine.advance(id, propose), Response::Done);
}

#[test]
fn teams_approve_together_and_not_for_an_application_that_joins_later() {
    let mut machine = Machine::default();
    let id = machine.open("shop");
    let approve_for = |machine: &mut Machine, name: &str| {
        machine.run(Command::OnBehalfOf {
            applications: [name.into()].into(),
            command: Box::new(Command::Approve {
                incident: id.clone(),
                diff_hash: "diff".into(),
            }),
        });
        machine.view.incidents[&id].is_approved()
    };
    propose_shared(&mut machine, &id, &["cart"]);
    assert!(!approve_for(&mut machine, "shop"));
    assert!(approve_for(&mut machine, "cart"));
    machine.plan(&id);
    machine.advance(
        &id,
        Transition::Replan {
            message: String::new(),
        },
    );
    propose_shared(&mut machine, &id, &["cart", "pay"]);
    assert!(!machine.view.incidents[&id].is_approved());
    assert_eq!(machine.view.incidents[&id].awaited_applications(), ["pay"]);
    assert!(approve_for(&mut machine, "pay"));
}

#[test]
fn a_team_sees_an_incident_that_changes_its_application_without_the_findings() {
    let mut machine = Machine::default();
    machine.run(head("a", None, HeadRelation::First));
    machine.run(Command::RecordConfiguration {
        repository: "fleet".into(),
        branch: "main".into(),
        revision: Revision::from("a"),
        fleet: fleet(&["shop", "cart", "pay"].map(|name| application(name, &["eu"]))),
    });
    let id = machine.open("shop");
    propose_shared(&mut machine, &id, &["cart"]);
    let targets = ["shop", "cart", "pay"].map(|name| {
        let mut view = machine.view.clone();
        view.restrict(|application, _| application.name.as_str() == name);
        view.incidents
            .get(&id)
            .map(|incident| incident.targets.len())
    });
    assert_eq!(targets, [Some(1), Some(0), None]);
}
