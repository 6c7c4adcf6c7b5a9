//! The documents that people get for a view of the replicated state.

use crate::waits::with_wait;
use crate::{
    Board, Score, ScoreFilter, Situation, Story, TargetState, Verdict, escalated, incidents,
};
use regraft_model::config::{
    Application, ClusterSpec, Conflicts, DeletionPolicy, Fleet, HandsOff, Mode, Policy, Prune,
};
use regraft_model::finding::{AppliedInputs, FailureClass, SyncState, SyncStatus, TargetStatus};
use regraft_model::finding::{Change, Finding, Symptom, Template};
use regraft_model::health::Health;
use regraft_model::id::{Fence, LockScope, MemberId, PlanId, TargetKey};
use regraft_model::incident::Step;
use regraft_model::incident::{Incident, Outcome, OutcomeKind, Phase};
use regraft_model::plan::{Action, Delivery, Plan, Rollback};
use regraft_model::plan::{Answer, Guard, GuardResult};
use regraft_model::problem::Location;
use regraft_model::source::{Revision, TreeId};
use regraft_model::time::Timestamp;
use regraft_model::{ObjectKey, StepReason};
use regraft_model::{Signal, SignalClass};
use regraft_state::record::{Configuration, Lock, Subject, Suspension};
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};

fn storefront() -> Application {
    Application {
        overrides: std::collections::BTreeMap::new(),
        name: "storefront".into(),
        repository: "shop".into(),
        location: Location {
            file: ".regraft/fleet.yaml".to_owned(),
            line: 1,
            column: 1,
        },
        path: "apps/storefront".to_owned(),
        clusters: vec!["eu".into(), "us".into()],
        namespace: "shop".to_owned(),
        mode: Mode::Auto,
        prune: Prune::default(),
        conflicts: Conflicts::default(),
        suspend: false,
        deletion: DeletionPolicy::default(),
        policy: Policy::default(),
        hands_off: HandsOff::default(),
        deployer: None,
        access: Default::default(),
        order: Default::default(),
        build: Default::default(),
        links: Vec::new(),
    }
}

fn world() -> View {
    let storefront = storefront();
    let fleet = Fleet {
        clusters: BTreeMap::from([("eu".into(), ClusterSpec::default())]),
        applications: BTreeMap::from([(storefront.name.clone(), storefront)]),
        ..Fleet::default()
    };
    let configuration = Configuration {
        repository: "shop".into(),
        branch: "main".into(),
        revision: Revision("a".repeat(40)),
        fleet,
    };
    View {
        configurations: BTreeMap::from([("shop".into(), configuration)]),
        ..View::default()
    }
}

fn standing(view: &mut View, cluster: &str, tree: &str, sync: SyncState, health: Health) {
    let key = TargetKey {
        application: "storefront".into(),
        cluster: cluster.into(),
    };
    let status = TargetStatus {
        key: key.clone(),
        applied: Some(AppliedInputs {
            revision: Revision("c".repeat(40)),
            tree: TreeId(tree.to_owned()),
            at: Timestamp(1),
        }),
        sync: SyncStatus {
            state: sync,
            ..SyncStatus::default()
        },
        health,
        ..TargetStatus::default()
    };
    view.statuses.insert(key, status);
}

fn incident(phase: Phase) -> Incident {
    Incident {
        id: "storefront-41".into(),
        application: "storefront".into(),
        repository: "shop".into(),
        branch: "main".into(),
        class: FailureClass::ImagePull.into(),
        seen_at: Revision("b".repeat(40)),
        suspect_tree: TreeId("broken".to_owned()),
        targets: BTreeMap::new(),
        signals: BTreeMap::new(),
        opened_at: Timestamp(1_800_000_000_000),
        executor: MemberId(2),
        executor_fence: Fence(40),
        phase,
        phase_since: Timestamp(1_800_000_000_000),
        deadline: Timestamp(1_800_000_060_000),
        waits_for: String::new(),
        plan: None,
        guards: vec![],
        rejected: vec![],
        lock: None,
        committed: Some(Revision("c".repeat(40))),
        committed_at: None,
        approval: None,
        steps: vec![],
        outcome: None,
        ended_at: None,
        diagnosis: None,
        attempts: vec![],
        experiment: String::new(),
        hindsight: None,
        details: None,
        consent: None,
        request: None,
        proposed: None,
    }
}

#[track_caller]
fn check(view: &View, incident: &Incident, expected: &str) {
    assert_eq!(with_wait(view, incident).waits_for, expected);
}

fn verification(reason: &str) -> String {
    format!(
        "the verification of cccccccc until 2027-01-15T08:01:00.000Z, because {reason}; to end the wait, commit your own fix"
    )
}

#[test]
fn every_phase_but_the_last_has_a_wait_with_its_end_and_its_way_out() {
    let mut view = world();
    let until = "until 2027-01-15T08:01:00.000Z";
    let veto = "`regraft veto storefront-41 --reason WHY`";
    for (phase, awaited, way_out) in [
        (
            Phase::Open,
            "member 2 to make a plan",
            "commit a fix, or run `regraft rollback storefront`",
        ),
        (Phase::Planned, "its turn to commit", &format!("run {veto}")),
        (
            Phase::Locked,
            "member 2 to commit the plan",
            "check the Git server with `regraft doctor`",
        ),
        (
            Phase::Proposed,
            "a person to decide",
            &format!("run `regraft approve storefront-41 --diff HASH` or {veto}"),
        ),
    ] {
        let expected = format!("{awaited} {until}; to end the wait, {way_out}");
        let mut uncommitted = incident(phase);
        uncommitted.committed = None;
        check(&view, &uncommitted, &expected);
    }
    let committed = verification("the repair is not applied yet in eu, us");
    check(&view, &incident(Phase::Committed), &committed);
    let lock = Lock {
        scope: LockScope::Application("cart".into()),
        incident: "cart-12".into(),
        plan: PlanId::from("cart-12.1"),
        budget: 1,
        fence: Fence(12),
        granted_at: Timestamp(1),
        expires_at: Timestamp(2),
    };
    view.locks.insert("cart-12".into(), lock);
    let expected = format!(
        "its turn to commit {until}, because incident cart-12 is being repaired; to end the wait, run {veto}"
    );
    check(&view, &incident(Phase::Planned), &expected);

    let mut ended = incident(Phase::Ended);
    ended.waits_for = "more evidence".to_owned();
    check(&view, &ended, "");
    let mut open = incident(Phase::Open);
    open.waits_for = "more evidence".to_owned();
    check(&view, &open, "more evidence");
}

#[test]
fn no_hint_about_a_committed_repair_brings_the_failure_back() {
    let view = world();
    let mut verified = incident(Phase::Ended);
    verified.outcome = Some(regraft_model::incident::Outcome {
        kind: regraft_model::incident::OutcomeKind::Verified,
        message: String::new(),
    });
    for repaired in [incident(Phase::Committed), verified] {
        let document = crate::incident(&view, &repaired, String::new());
        let hints = format!("{} {}", document.incident.waits_for, crate::next(&document));
        for command in ["git revert", "regraft rollback", "regraft veto"] {
            assert!(!hints.contains(command), "{hints}");
        }
    }
}

#[test]
fn a_committed_repair_names_the_clusters_it_still_waits_for() {
    let mut view = world();
    let committed = incident(Phase::Committed);
    standing(
        &mut view,
        "eu",
        "broken",
        SyncState::Synced,
        Health::Healthy,
    );
    standing(
        &mut view,
        "us",
        "good",
        SyncState::Synced,
        Health::Progressing,
    );
    let expected = verification(
        "the repair is not applied yet in eu, and the application is not healthy yet in us",
    );
    check(&view, &committed, &expected);
    standing(
        &mut view,
        "eu",
        "good",
        SyncState::OutOfSync,
        Health::Healthy,
    );
    let expected = verification("the application is not healthy yet in eu, us");
    check(&view, &committed, &expected);
    standing(&mut view, "eu", "good", SyncState::Synced, Health::Healthy);
    standing(&mut view, "us", "good", SyncState::Synced, Health::Healthy);
    let expected = verification("the application has to stay healthy for 5m in eu, us");
    check(&view, &committed, &expected);
}

#[test]
fn what_is_suspended_waits_for_being_resumed() {
    let mut view = world();
    let subject = Subject::Application("storefront".into());
    let suspension = Suspension {
        subject: subject.clone(),
        reason: "maintenance".to_owned(),
        actor: "user/alice".to_owned(),
        at: Timestamp(1),
    };
    view.suspensions.insert(subject, suspension);
    check(
        &view,
        &incident(Phase::Committed),
        "a person until 2027-01-15T08:01:00.000Z, because user/alice suspended application/storefront at \
         1970-01-01T00:00:00.001Z: maintenance; to end the wait, run `regraft resume storefront`",
    );
}

#[test]
fn incidents_are_listed_newest_first() {
    let mut view = world();
    for (id, opened) in [("a-1", 10), ("b-2", 30), ("c-3", 20), ("d-4", 30)] {
        let mut incident = incident(Phase::Ended);
        incident.id = id.into();
        incident.opened_at = Timestamp(opened);
        view.incidents.insert(incident.id.clone(), incident);
    }
    let rows = incidents(&view);
    let ids: Vec<&str> = rows.iter().map(|row| row.id.as_str()).collect();
    assert_eq!(ids, ["b-2", "d-4", "c-3", "a-1"]);
}

fn plan(mode: Mode) -> Plan {
    Plan {
        id: "cart-12.1".into(),
        installation: "i".to_owned(),
        incident: "cart-12".into(),
        application: "storefront".into(),
        repository: "shop".into(),
        branch: "main".into(),
        action: Action::Rollback(Rollback {
            also_restores: Default::default(),
            bot: None,
            versions: Vec::new(),
            restores: Revision("a".repeat(40)),
            suspects: vec![],
            suspect_inputs: BTreeMap::new(),
            restored_inputs: Default::default(),
        }),
        parent: Revision("b".repeat(40)),
        edits: vec![],
        message: String::new(),
        diff_hash: "d".repeat(64),
        mode,
        delivery: Delivery::Propose,
        guards: vec![],
        rejected: vec![],
        choice: None,
        also_changes: Default::default(),
        chart_version: None,
    }
}

#[test]
fn an_ended_incident_has_the_mode_it_was_decided_in() {
    let view = world();
    let mode = |incident: &Incident| crate::incident(&view, incident, String::new()).mode;
    assert_eq!(mode(&incident(Phase::Open)), Some(Mode::Auto));
    let mut ended = incident(Phase::Ended);
    assert_eq!(mode(&ended), None, "the mode of today decided nothing then");
    ended.plan = Some(plan(Mode::Propose));
    assert_eq!(mode(&ended), Some(Mode::Propose));
}

fn of(application: &str, opened_at: i64, outcome: Option<OutcomeKind>) -> Incident {
    Incident {
        id: format!("{application}-{opened_at}").as_str().into(),
        application: application.into(),
        opened_at: Timestamp(opened_at),
        outcome: outcome.map(|kind| Outcome {
            kind,
            message: String::new(),
        }),
        ..incident(Phase::Ended)
    }
}

fn status(application: &str, health: Health) -> TargetStatus {
    TargetStatus {
        key: TargetKey::new(&application.into(), &"eu".into()),
        health,
        ..TargetStatus::default()
    }
}

fn finding(workload: &str) -> Finding {
    let symptom = Symptom {
        workload: ObjectKey {
            group: "apps".into(),
            kind: "Deployment".into(),
            namespace: "shop".into(),
            name: workload.into(),
        },
        class: FailureClass::ImagePull,
        template: Template::Newest,
        newest_template: None,
        evidence: vec![],
    };
    Finding {
        symptom,
        since: Timestamp(1),
        change: Change::Changed,
        inputs: String::new(),
        trouble: None,
        outside: String::new(),
        clues: vec![],
        availability: Default::default(),
        alerts: Vec::new(),
        outage: None,
    }
}

#[test]
fn an_escalated_incident_shows_the_clusters_that_fail_alike_later() {
    let mut view = world();
    let mut escalated = of("storefront", 2, Some(OutcomeKind::Escalated));
    escalated.ended_at = Some(Timestamp(3));
    escalated.targets = BTreeMap::from([("eu".into(), vec![finding("web")])]);
    for (cluster, workload) in [("eu", "web"), ("us", "web"), ("asia", "cart")] {
        let status = TargetStatus {
            key: TargetKey::new(&"storefront".into(), &cluster.into()),
            findings: vec![finding(workload)],
            ..status("storefront", Health::Degraded)
        };
        view.statuses.insert(status.key.clone(), status);
    }
    let story = Story::of(&crate::incident(&view, &escalated, String::new()));
    assert_eq!(story.title, "storefront in eu and us: ImagePull");
    let situation = Situation::of(&view, &escalated);
    let clusters = situation.impact.iter().map(|row| row.cluster.as_str());
    assert_eq!(Vec::from_iter(clusters), ["eu", "us"]);
    assert!(situation.can_roll_back);

    escalated.guards = vec![GuardResult {
        guard: Guard::Boundaries,
        answer: Answer::Refused,
        message: String::new(),
    }];
    assert!(!Situation::of(&view, &escalated).can_roll_back);
    let row = Board::of(&view).row(&view, &escalated);
    assert_eq!(row.cluster_count, 2);
}

#[test]
fn a_workload_without_pods_is_failing_and_its_incident_shows_every_cluster() {
    let mut view = world();
    let (class, evidence) = (SignalClass::Unavailable, "0 of 2 pods are ready".to_owned());
    let signal = Signal::new(
        &finding("web").symptom.workload,
        class,
        Timestamp(1),
        evidence,
    );
    for cluster in ["eu", "us"] {
        let status = TargetStatus {
            key: TargetKey::new(&"storefront".into(), &cluster.into()),
            notices: vec![signal.clone()],
            sync: SyncStatus {
                state: SyncState::Synced,
                ..SyncStatus::default()
            },
            ..status("storefront", Health::Progressing)
        };
        view.statuses.insert(status.key.clone(), status);
    }
    let open = Incident {
        class: regraft_model::Class::Signal(class),
        signals: BTreeMap::from([("eu".into(), vec![signal])]),
        ..incident(Phase::Open)
    };
    view.incidents.insert(open.id.clone(), open.clone());
    assert_eq!(
        Story::of(&crate::incident(&view, &open, String::new())).why,
        "web was short of ready pods in eu and us, starting at 1970-01-01 00:00:00 UTC. In eu: 0 of 2 pods are ready."
    );
    let counts = Board::of(&view).overview(&view).counts;
    assert_eq!(counts.states[&TargetState::Failing], 1);
}

#[test]
fn a_verdict_names_the_guard_that_refused_before_one_that_waited() {
    let result = |guard, answer| GuardResult {
        guard,
        answer,
        message: String::new(),
    };
    let refused = Incident {
        ended_at: Some(Timestamp(3)),
        committed: None,
        guards: vec![
            result(Guard::PartialFailure, Answer::Wait(Timestamp(9))),
            result(Guard::Boundaries, Answer::Refused),
        ],
        ..of("storefront", 1, Some(OutcomeKind::Escalated))
    };
    let verdict = Verdict::of(
        &storefront(),
        None,
        [&refused].into_iter(),
        &ScoreFilter::default(),
    );
    assert_eq!(
        Vec::from_iter(verdict.held_back.keys()),
        ["a Boundary forbade it"]
    );
}

#[test]
fn two_tries_of_one_fault_count_as_one_incident() {
    let mut tries = [1, 2].map(|at| Incident {
        ended_at: Some(Timestamp(3)),
        committed: None,
        ..of("storefront", at, Some(OutcomeKind::Escalated))
    });
    tries[0].steps.push(Step {
        at: Timestamp(2),
        actor: "alice".to_owned(),
        reason: StepReason::Retried.as_str().to_owned(),
        message: String::new(),
    });
    let filter = ScoreFilter::default();
    let verdict = Verdict::of(&storefront(), None, tries.iter(), &filter);
    let total = Score::of(&tries, &filter).real.total;
    assert_eq!((total.incidents, verdict.incidents), (1, 1));
}

#[test]
fn an_application_is_escalated_from_its_newest_incident_until_it_is_healthy() {
    let mut view = View::default();
    let incidents = [
        of("broken", 1, Some(OutcomeKind::Verified)),
        of("broken", 2, Some(OutcomeKind::Escalated)),
        of("mended", 1, Some(OutcomeKind::Escalated)),
        of("again", 1, Some(OutcomeKind::Escalated)),
        of("again", 2, None),
    ];
    view.incidents = incidents.map(|it| (it.id.clone(), it)).into();
    let statuses = [
        status("broken", Health::Degraded),
        status("mended", Health::Healthy),
        status("again", Health::Degraded),
    ];
    view.statuses = statuses.map(|it| (it.key.clone(), it)).into();
    assert_eq!(escalated(&view), BTreeSet::from(["broken".into()]));
}

#[test]
fn an_application_counts_as_escalated_while_a_storm_holds_its_repair() {
    let mut held = incident(Phase::Open);
    held.steps.push(regraft_model::incident::Step {
        at: held.phase_since,
        actor: "member/1".to_owned(),
        reason: regraft_model::StepReason::StormHold.to_string(),
        message: String::new(),
    });
    let mut view = View::default();
    view.incidents.insert(held.id.clone(), held.clone());
    assert_eq!(escalated(&view), BTreeSet::from([held.application]));
    let overview = crate::Board::of(&view).overview(&view);
    assert_eq!(overview.needs_person_count, 1);
}
