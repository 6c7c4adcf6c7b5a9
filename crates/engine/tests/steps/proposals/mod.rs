//! Repairs that the server does not take, proposals that people merge, and the branches they leave.

mod branches;
mod merging;
mod rebuilding;

use crate::scenarios::services::{Services, server};
use crate::world::git::Answers;
use crate::world::objects::listed;
use crate::world::{FIRST, REPOSITORY, SECOND, THIRD, TREE, World, configured_with, target};
use regraft_engine::{Effect, Event, Level};
use regraft_model::finding::{AppliedInputs, Change, FailureClass, Finding, Symptom, Template};
use regraft_model::git::{CommitOutcome, History, Relation, Removal, RemovalOutcome};
use regraft_model::health::Health;
use regraft_model::id::{BranchName, IncidentId, MemberId};
use regraft_model::incident::{OutcomeKind, Phase};
use regraft_model::object::{Object, ObjectKey};
use regraft_model::plan::{Action, Delivery, Edit, Plan, Rollback};
use regraft_model::source::{BlobId, Commit, FileMode, Revision, SourceFile, SourceTree, TreeId};
use regraft_model::time::{Seconds, Timestamp};
use regraft_render::{inputs_of, manifests};
use regraft_state::command::{Command, Fault, Transition};
use serde_json::json;
use std::collections::BTreeMap;

const WORDS: &str = "GH006: Protected branch update failed";
const PATH: &str = "apps/web/web.yaml";
const OTHER_PATH: &str = "apps/web/other.yaml";
const TEMPLATE: &str = "fix/OPS-1-regraft-{plan}";
const TEN_MINUTES_MS: i64 = 600_000;

fn commits(effects: &[Effect]) -> usize {
    let is_commit = |effect: &&Effect| matches!(effect, Effect::Commit { .. });
    effects.iter().filter(is_commit).count()
}

fn paged(effects: &[Effect], words: &str) -> bool {
    let is_it = |effect: &Effect| matches!(effect, Effect::Say { level: Level::Page, message, .. } if message.contains(words));
    effects.iter().any(is_it)
}

fn answer(world: &mut World, incident: &IncidentId, outcome: CommitOutcome) -> Vec<Effect> {
    let key = world.view().incidents[incident]
        .plan
        .as_ref()
        .unwrap()
        .id
        .0
        .clone();
    world.send(Event::Committed {
        push_to: world.push_target(incident),
        incident: incident.clone(),
        key,
        outcome,
    })
}

fn refused() -> CommitOutcome {
    let reason = WORDS.to_owned();
    CommitOutcome::Refused { reason }
}

/// An incident whose repair is being pushed to the tracked branch.
fn pushing() -> (World, IncidentId) {
    let mut world = World::new();
    let incident = world.with_incident(TREE, Seconds(3600));
    let effects = world.planned(&incident, vec![]);
    assert_eq!(commits(&effects), 1, "{effects:?}");
    (world, incident)
}

#[test]
fn a_protected_branch_is_asked_once_and_the_lock_is_given_back() {
    let (mut world, incident) = pushing();
    let effects = answer(&mut world, &incident, refused());
    assert_eq!(commits(&effects), 0, "{effects:?}");
    let known = &world.view().incidents[&incident];
    assert_eq!((known.phase, known.lock), (Phase::Open, None));
    assert!(world.view().locks.is_empty());
    let told = known.steps.iter().any(|step| step.message.contains(WORDS));
    assert!(told, "{:?}", known.steps);
    // Whoever takes over knows it, also of a plan that was on its way.
    world.restart();
    world.wait(1);
    let mut effects = world.planned(&incident, vec![]);
    effects.extend(world.wait(1));
    assert_eq!(commits(&effects), 0, "{effects:?}");
    assert_eq!(world.view().incidents[&incident].phase, Phase::Open);
}

#[test]
fn the_server_is_not_blamed_for_a_push_that_regraft_refuses() {
    let (mut world, incident) = pushing();
    let reason = "regraft verifies this branch and has no signing key".to_owned();
    let expected = format!("regraft cannot push to main: {reason}");
    answer(&mut world, &incident, CommitOutcome::Refused { reason });
    let steps = &world.view().incidents[&incident].steps;
    assert!(steps.iter().any(|it| it.message == expected), "{steps:?}");
    let blames_server = steps.iter().any(|it| it.message.contains("the server"));
    assert!(!blames_server, "{steps:?}");
}

#[test]
fn a_hook_that_declines_is_asked_three_times() {
    let (mut world, incident) = pushing();
    let mut pushes = 1;
    for _ in 0..60 {
        if world.view().incidents[&incident].phase == Phase::Open {
            break;
        }
        let reason = "the hook declined".to_owned();
        answer(&mut world, &incident, CommitOutcome::Declined { reason });
        let mut effects = vec![];
        while commits(&effects) == 0 && world.view().incidents[&incident].phase == Phase::Locked {
            effects = world.wait(1);
        }
        pushes += commits(&effects);
    }
    assert_eq!(pushes, 3);
    assert_eq!(world.view().incidents[&incident].phase, Phase::Open);
}

#[test]
fn a_remote_that_is_away_is_asked_less_and_less_often_and_told_of() {
    let (mut world, incident) = pushing();
    let mut pushes = 1;
    for _ in 0..120 {
        let effects = world.wait(1);
        pushes += commits(&effects);
        if commits(&effects) > 0 || pushes == 1 {
            let reason = "Unreachable: no route".to_owned();
            answer(&mut world, &incident, CommitOutcome::Failed { reason });
        }
    }
    assert!((8..=14).contains(&pushes), "{pushes}");
    let known = &world.view().incidents[&incident];
    assert_eq!(known.phase, Phase::Locked);
    let reason = "because it fails: Unreachable: no route";
    assert!(known.waits_for.contains(reason), "{}", known.waits_for);
}

fn deployment(image: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\nspec:\n  selector:\n    matchLabels: {{app: web}}\n  \
         template:\n    metadata:\n      labels: {{app: web}}\n    spec:\n      containers:\n        - name: web\n          \
         image: web:{image}\n"
    )
}

fn service(port: u16) -> String {
    format!(
        "---\napiVersion: v1\nkind: Service\nmetadata:\n  name: web\nspec:\n  selector: {{app: web}}\n  ports:\n    - port: {port}\n"
    )
}

fn blob(text: &str) -> BlobId {
    BlobId(text.to_owned())
}

fn tree(revision: &str, files: &[(&str, &str)]) -> SourceTree {
    let files = files.iter().map(|(path, text)| {
        let file = SourceFile {
            blob: blob(text),
            mode: FileMode::Regular,
            bytes: text.as_bytes().to_vec(),
        };
        ((*path).to_owned(), file)
    });
    SourceTree {
        revision: revision.into(),
        id: TreeId(if revision == FIRST { TREE } else { "bad" }.to_owned()),
        files: files.collect(),
        ..SourceTree::default()
    }
}

/// What the workloads of an application run on.
fn inputs(world: &World, files: &SourceTree) -> BTreeMap<String, String> {
    let application = world.view().application(&"web".into()).unwrap();
    let rendered = manifests(application, files);
    let objects: Vec<&Object> = rendered.objects.iter().map(|one| &one.object).collect();
    let workloads = objects
        .iter()
        .filter(|object| object.kind() == "Deployment");
    workloads
        .map(|object| (object.key().to_string(), inputs_of(object, &objects)))
        .collect()
}

/// A release that fails, in an application of this mode; and what is asked for once all is known of it.
fn failing(mode: &str) -> (World, IncidentId, Vec<Effect>) {
    failing_with(mode, |_| {})
}

/// The same, after `build` has seen the tip of the history.
fn failing_with(mode: &str, build: fn(&mut SourceTree)) -> (World, IncidentId, Vec<Effect>) {
    let mut world = World::new();
    world.configuration = configured_with(&format!("mode: {mode}"));
    failing_at(world, build)
}

/// The same at a world with its own configuration.
pub(crate) fn failing_at(
    mut world: World,
    build: fn(&mut SourceTree),
) -> (World, IncidentId, Vec<Effect>) {
    let (good, bad) = (deployment("good"), deployment("bad"));
    world.start();
    world.apply_succeeds();
    world.move_on(SECOND, &[("apps/web", "bad")]);
    world.read_tree(SECOND, "bad", &bad);
    world.cluster_event(listed("apps/v1", "Deployment"));
    world.see_staged();
    world.apply_succeeds();
    world.see(json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {
            "name": "web", "namespace": "shop", "uid": "u", "resourceVersion": "7", "generation": 1,
            "labels": {"regraft.dev/application": "web"}, "annotations": {"regraft.dev/installation": "i"},
        },
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": {
            "metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web:bad"}]}}},
        "status": {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "unavailableReplicas": 1,
            "conditions": [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]},
    }));
    let command = Command::OpenIncident(Fault {
        application: "web".into(),
        repository: REPOSITORY.into(),
        branch: "main".into(),
        class: FailureClass::CrashLoopBackOff.into(),
        signals: vec![],
        seen_at: SECOND.into(),
        suspect_tree: TreeId("bad".to_owned()),
        cluster: "eu".into(),
        findings: vec![finding(Timestamp(world.now))],
        member: MemberId(1),
        fence: world.view().assignments[&target()].fence,
        deadline: Timestamp(world.now).plus(Seconds(3600)),
    });
    world.replicate(&command);
    let incident = world.view().incidents.keys().next().unwrap().clone();
    let effects = tell_history(&mut world, &incident, &good, &bad, build);
    (world, incident, effects)
}

fn finding(since: Timestamp) -> Finding {
    Finding {
        symptom: Symptom {
            workload: ObjectKey {
                group: "apps".to_owned(),
                kind: "Deployment".to_owned(),
                namespace: "shop".to_owned(),
                name: "web".to_owned(),
            },
            class: FailureClass::CrashLoopBackOff,
            template: Template::Newest,
            newest_template: None,
            evidence: vec![],
        },
        since,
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

/// One commit brought the bad image.
fn tell_history(
    world: &mut World,
    incident: &IncidentId,
    good: &str,
    bad: &str,
    build: fn(&mut SourceTree),
) -> Vec<Effect> {
    let mut tip = tree(SECOND, &[(PATH, bad)]);
    build(&mut tip);
    let commit = Commit {
        revision: SECOND.into(),
        parent: Some(FIRST.into()),
        author: "Ada <ada@example.org>".to_owned(),
        committer: "Ada <ada@example.org>".to_owned(),
        branch_author: None,
        committed_at: Timestamp(world.now),
        message: "Deploy".to_owned(),
        trailers: vec![],
        tree: tip.clone(),
    };
    world.send(Event::HistoryRead {
        incident: incident.clone(),
        from: SECOND.into(),
        to: SECOND.into(),
        outcome: Ok(History {
            from: SECOND.into(),
            to: SECOND.into(),
            base: tree(FIRST, &[(PATH, good)]),
            commits: vec![commit],
            tip,
        }),
    })
}

/// Where pushes are to go.
fn pushes(effects: &[Effect]) -> Vec<&str> {
    let pushes = effects.iter().filter_map(|effect| match effect {
        Effect::Commit { request, .. } => Some(request.push_to.as_str()),
        _ => None,
    });
    pushes.collect()
}

#[test]
fn what_a_protected_branch_does_not_take_is_proposed_with_the_servers_words() {
    let (mut world, incident, effects) = failing("auto");
    assert_eq!(pushes(&effects), ["main"]);
    let mut effects = answer(&mut world, &incident, refused());
    effects.extend(world.advance(6000));
    let branch = format!("regraft/{incident}.1");
    assert_eq!(pushes(&effects), [branch.as_str()]);
    let effects = answer(
        &mut world,
        &incident,
        CommitOutcome::Committed(THIRD.into()),
    );
    assert!(paged(&effects, WORDS), "{effects:?}");
    world.wait(1);
    let known = &world.view().incidents[&incident];
    assert_eq!(known.phase, Phase::Proposed);
    assert!(
        known
            .waits_for
            .starts_with(&format!("a person to merge {branch}"))
            && known.waits_for.contains(WORDS),
        "{}",
        known.waits_for
    );
    // Who approves it asks for another try: the push may be allowed by now.
    let diff_hash = known.plan.as_ref().unwrap().diff_hash.clone();
    world.now += 1000;
    let mut effects = world.replicate(&Command::Approve {
        incident: incident.clone(),
        diff_hash,
    });
    effects.extend(world.wait(1));
    assert_eq!(pushes(&effects), ["main"]);
}

#[test]
fn a_template_names_a_proposals_branch_and_the_incident_keeps_the_name() {
    let mut world = World::with_branch_template(TEMPLATE);
    world.configuration = configured_with("mode: propose");
    let (mut world, incident, effects) = failing_at(world, |_| {});
    let branch = format!("fix/OPS-1-regraft-{incident}.1");
    assert_eq!(pushes(&effects), [branch.as_str()]);
    let recorded = |world: &World| {
        let known = &world.view().incidents[&incident];
        known.proposal_branch(&known.plan.as_ref().unwrap().id).0
    };
    assert_eq!(recorded(&world), branch, "while it is being pushed");
    let pushed = CommitOutcome::Committed(THIRD.into());
    let effects = answer(&mut world, &incident, pushed);
    assert!(paged(&effects, &branch), "{effects:?}");
    // This member has no template.
    world.restart();
    let known = &world.view().incidents[&incident];
    let proposed_on = known.proposed_on(&known.plan.as_ref().unwrap().id);
    assert_eq!(proposed_on, Some(BranchName(branch)));
}

#[test]
fn a_server_that_takes_no_proposal_either_leaves_it_to_a_person() {
    let (mut world, incident, effects) = failing("propose");
    assert_eq!(pushes(&effects), [format!("regraft/{incident}.1")]);
    let effects = answer(&mut world, &incident, refused());
    assert!(paged(&effects, WORDS) && paged(&effects, "allow regraft's user to push"));
    let escalated = Some(OutcomeKind::Escalated);
    assert_eq!(stands(&world), (Phase::Ended, escalated));
}

#[test]
fn a_trial_that_fails_is_named_and_asked_for_again_and_nothing_is_pushed() {
    let (mut world, incident, effects) = failing_with("auto", |tip| {
        let objects = regraft_render::values(PATH, &tip.files[PATH].bytes).into_iter();
        let objects = objects
            .map(|(at, it)| (regraft_model::Object(it), at))
            .collect();
        tip.built = Some(
            regraft_model::source::Built {
                objects,
                problems: vec![],
            }
            .into(),
        );
    });
    let trials = |effects: Vec<Effect>| -> Vec<_> {
        assert!(pushes(&effects).is_empty());
        let trials = effects.into_iter().filter_map(|effect| match effect {
            Effect::Try { request, .. } => Some(request),
            _ => None,
        });
        trials.collect()
    };
    let first = trials(effects);
    assert_eq!(trials(world.advance(6000)), [], "one is under way");
    world.send(Event::Tried {
        incident: incident.clone(),
        request: first[0].clone(),
        outcome: Err("the registry is down".to_owned()),
    });
    let waits_for = &world.view().incidents[&incident].waits_for;
    crate::world::assert_contains(
        waits_for,
        "the repair cannot be built: the registry is down",
    );
    assert_eq!(trials(world.advance(6000)), first);
}

/// A proposal that puts the good image back, beside a service in the same file.
struct Proposal {
    world: World,
    incident: IncidentId,
    bad: String,
    good: String,
}

impl Proposal {
    fn new() -> Self {
        let mut world = World::new();
        world.raise_format();
        let incident = world.with_incident(TREE, Seconds(3600));
        let bad = deployment("bad") + &service(80);
        let good = deployment("good") + &service(80);
        let edit = Edit {
            path: PATH.to_owned(),
            before: Some(blob(&bad)),
            after: Some(blob(&good)),
            mode: FileMode::Regular,
            parts: vec![],
        };
        let plan = Plan {
            action: Action::Rollback(Rollback {
                suspect_inputs: inputs(&world, &tree(FIRST, &[(PATH, &bad)])),
                restored_inputs: inputs(&world, &tree(FIRST, &[(PATH, &good)])),
                ..Rollback::default()
            }),
            delivery: Delivery::Propose,
            ..world.plan(&incident, vec![edit])
        };
        assert_eq!(plan.undoes().suspect_inputs.len(), 1);
        world.transition(
            &incident,
            Transition::Propose {
                pushed_to: format!("regraft/{}", plan.id).as_str().into(),
                plan: Box::new(plan),
                revision: "9".repeat(40).as_str().into(),
                deadline: Timestamp(world.now).plus(Seconds(86_400)),
            },
        );
        Self {
            world,
            incident,
            bad,
            good,
        }
    }

    /// A person's commit makes these files of the application.
    fn after(self, files: &[(&str, &str)]) -> World {
        self.after_commits(files, vec![])
    }

    fn after_commits(mut self, files: &[(&str, &str)], commits: Vec<Commit>) -> World {
        self.world.move_on(SECOND, &[("apps/web", "changed")]);
        let tip = tree(SECOND, files);
        let outcome = Ok(History {
            from: SECOND.into(),
            to: SECOND.into(),
            base: tree(
                FIRST,
                &[(PATH, &self.bad), ("apps/web/good.yaml", &self.good)],
            ),
            commits,
            tip,
        });
        self.world.send(Event::HistoryRead {
            incident: self.incident,
            from: SECOND.into(),
            to: SECOND.into(),
            outcome,
        });
        self.world
    }
}

fn stands(world: &World) -> (Phase, Option<OutcomeKind>) {
    let incident = world.view().incidents.values().next().unwrap();
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    (incident.phase, outcome)
}

#[test]
fn a_merged_proposal_goes_on_as_if_we_had_pushed_it() {
    let proposal = Proposal::new();
    let good = proposal.good.clone();
    let world = proposal.after(&[(PATH, &good)]);
    assert_eq!(stands(&world), (Phase::Committed, None));
    let incident = world.view().incidents.values().next().unwrap();
    assert_eq!(incident.committed, Some(Revision::from(SECOND)));
    assert!(incident.is_approved(), "{:?}", incident.approval);
}

#[test]
fn a_member_that_has_not_read_a_merge_keeps_the_proposal_open() {
    let mut world = Services::with("propose", "", &[("web", server("web", 1, ""))]);
    world.push(&[("web", server("web", 2, ""))]);
    world.crash("web", "");
    world.until(|world| !world.git.requests.is_empty());
    // Another member applies the merge and reports the recovery. This one only learns its revision.
    world.git.answers = Answers::Repairs;
    let proposal = world.git.proposals().remove(0);
    let merge = world.git.merge(&proposal, "Merge");
    world.wait(60);
    world.fetched(&merge.0, Relation::Descends);
    world.members = 3;
    world.wait(1);
    world.assign(2);
    let mut status = world.status();
    let held = &world.view().assignments[&target()];
    (status.member, status.fence) = (held.member, held.fence);
    (status.health, status.health_since) = (Health::Healthy, Timestamp(world.now));
    status.findings.clear();
    status.troubles.clear();
    status.applied = status.verified.clone().map(|verified| AppliedInputs {
        revision: merge.clone(),
        at: Timestamp(world.now),
        ..verified
    });
    world.replicate(&Command::Report {
        status: Box::new(status),
    });
    world.wait(10);
    assert_eq!(world.view().heads[&REPOSITORY.into()].revision, merge);
    assert_eq!(
        (world.status().member, world.status().health),
        (MemberId(2), Health::Healthy)
    );
    assert_eq!(stands(&world), (Phase::Proposed, None));
    world.git.answers = Answers::Everything;
    world.until(|world| stands(world).0 != Phase::Proposed);
    assert_eq!(world.newest_incident().committed, Some(merge));
}

#[test]
fn the_clean_up_of_a_drill_is_no_merge_of_its_proposal() {
    let proposal = Proposal::new();
    let good = proposal.good.clone();
    let clean_up = Commit {
        revision: SECOND.into(),
        parent: Some(FIRST.into()),
        author: "Ada <ada@example.org>".to_owned(),
        committer: "Ada <ada@example.org>".to_owned(),
        branch_author: None,
        committed_at: Timestamp(proposal.world.now),
        message: "drill(web): end the drill".to_owned(),
        trailers: vec![("Regraft-Drill".to_owned(), "bad-image".to_owned())],
        tree: tree(SECOND, &[(PATH, &good)]),
    };
    let world = proposal.after_commits(&[(PATH, &good)], vec![clean_up]);
    assert_eq!(
        stands(&world),
        (Phase::Ended, Some(OutcomeKind::Superseded))
    );
}

#[test]
fn a_merge_beside_another_change_of_the_same_file_is_known_by_what_the_workloads_run_on() {
    let merged = deployment("good") + &service(8080);
    let world = Proposal::new().after(&[(PATH, &merged)]);
    assert_eq!(stands(&world), (Phase::Committed, None));
}

#[test]
fn a_commit_beside_a_proposal_leaves_it_as_it_is() {
    let proposal = Proposal::new();
    let bad = proposal.bad.clone();
    let world = proposal.after(&[(PATH, &bad), (OTHER_PATH, &service(9090))]);
    assert_eq!(stands(&world), (Phase::Proposed, None));
    // Git merges what is apart.
    let apart = deployment("bad") + &service(8080);
    let world = Proposal::new().after(&[(PATH, &apart)]);
    assert_eq!(stands(&world), (Phase::Proposed, None));
}

#[test]
fn a_proposal_that_cannot_be_merged_any_more_is_planned_again() {
    let conflict = deployment("bad").replace("image: web:bad", "image: web:bad # soon better");
    let world = Proposal::new().after(&[(PATH, &(conflict + &service(80)))]);
    let incident = world.view().incidents.values().next().unwrap();
    let mut steps = incident.steps.iter();
    let is_planned_again = steps.any(|step| step.reason == "Replanned");
    assert!(is_planned_again, "{:?}", incident.steps);
}

#[test]
fn another_image_ends_a_proposal() {
    let newer = deployment("newer") + &service(80);
    let world = Proposal::new().after(&[(PATH, &newer)]);
    let superseded = Some(OutcomeKind::Superseded);
    assert_eq!(stands(&world), (Phase::Ended, superseded));
}
