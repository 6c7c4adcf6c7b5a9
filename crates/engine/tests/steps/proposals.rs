//! Repairs that the server does not take, proposals that people merge, and the branches they leave.

use crate::desk::{Desk, FIRST, REPOSITORY, TREE, configured_with, listed, target};
use crate::{SECOND, THIRD};
use regraft_engine::{Effect, Event, Level};
use regraft_model::apply::KindVersion;
use regraft_model::finding::{Change, FailureClass, Finding, Symptom, Template};
use regraft_model::git::{CommitOutcome, History, Removal, RemovalOutcome};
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
const TEN_MINUTES_MS: i64 = 600_000;

fn commits(asked: &[Effect]) -> usize {
    let is_commit = |effect: &&Effect| matches!(effect, Effect::Commit { .. });
    asked.iter().filter(is_commit).count()
}

fn paged(asked: &[Effect], words: &str) -> bool {
    let is_it = |effect: &Effect| matches!(effect, Effect::Say { level: Level::Page, message, .. } if message.contains(words));
    asked.iter().any(is_it)
}

fn answer(desk: &mut Desk, incident: &IncidentId, outcome: CommitOutcome) -> Vec<Effect> {
    let key = desk.view().incidents[incident]
        .plan
        .as_ref()
        .unwrap()
        .id
        .0
        .clone();
    desk.tell(Event::Committed {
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
fn pushing() -> (Desk, IncidentId) {
    let mut desk = Desk::new("main");
    let incident = desk.with_incident(TREE, Seconds(3600));
    let asked = desk.planned(&incident, vec![]);
    assert_eq!(commits(&asked), 1, "{asked:?}");
    (desk, incident)
}

#[test]
fn a_protected_branch_is_asked_once_and_the_lock_is_given_back() {
    let (mut desk, incident) = pushing();
    let asked = answer(&mut desk, &incident, refused());
    assert_eq!(commits(&asked), 0, "{asked:?}");
    let known = &desk.view().incidents[&incident];
    assert_eq!((known.phase, known.lock), (Phase::Open, None));
    assert!(desk.view().locks.is_empty());
    let told = known.steps.iter().any(|step| step.message.contains(WORDS));
    assert!(told, "{:?}", known.steps);
    // Whoever takes over knows it, also of a plan that was on its way.
    let mut desk = desk.restarted("main");
    desk.wait(1000);
    let mut asked = desk.planned(&incident, vec![]);
    asked.extend(desk.wait(1000));
    assert_eq!(commits(&asked), 0, "{asked:?}");
    assert_eq!(desk.view().incidents[&incident].phase, Phase::Open);
}

#[test]
fn the_server_is_not_blamed_for_a_push_that_regraft_refuses() {
    let (mut desk, incident) = pushing();
    let reason = "regraft verifies this branch and has no signing key".to_owned();
    let expected = format!("regraft cannot push to main: {reason}");
    answer(&mut desk, &incident, CommitOutcome::Refused { reason });
    let steps = &desk.view().incidents[&incident].steps;
    assert!(steps.iter().any(|it| it.message == expected), "{steps:?}");
    let blames_server = steps.iter().any(|it| it.message.contains("the server"));
    assert!(!blames_server, "{steps:?}");
}

#[test]
fn a_hook_that_declines_is_asked_three_times() {
    let (mut desk, incident) = pushing();
    let mut pushes = 1;
    for _ in 0..60 {
        if desk.view().incidents[&incident].phase == Phase::Open {
            break;
        }
        let reason = "the hook declined".to_owned();
        answer(&mut desk, &incident, CommitOutcome::Declined { reason });
        let mut asked = vec![];
        while commits(&asked) == 0 && desk.view().incidents[&incident].phase == Phase::Locked {
            asked = desk.wait(1000);
        }
        pushes += commits(&asked);
    }
    assert_eq!(pushes, 3);
    assert_eq!(desk.view().incidents[&incident].phase, Phase::Open);
}

#[test]
fn a_remote_that_is_away_is_asked_less_and_less_often_and_told_of() {
    let (mut desk, incident) = pushing();
    let mut pushes = 1;
    for _ in 0..120 {
        let asked = desk.wait(1000);
        pushes += commits(&asked);
        if commits(&asked) > 0 || pushes == 1 {
            let reason = "Unreachable: no route".to_owned();
            answer(&mut desk, &incident, CommitOutcome::Failed { reason });
        }
    }
    assert!((8..=14).contains(&pushes), "{pushes}");
    let known = &desk.view().incidents[&incident];
    assert_eq!(known.phase, Phase::Locked);
    let waits_for = "the push to main to go through: Unreachable: no route";
    assert_eq!(known.waits_for, waits_for);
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
fn inputs(desk: &Desk, files: &SourceTree) -> BTreeMap<String, String> {
    let application = desk.view().application(&"web".into()).unwrap();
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
fn failing(mode: &str) -> (Desk, IncidentId, Vec<Effect>) {
    failing_with(mode, |_| {})
}

/// The same, after `build` has seen the tip of the history.
fn failing_with(mode: &str, build: fn(&mut SourceTree)) -> (Desk, IncidentId, Vec<Effect>) {
    let mut desk = Desk::new("main");
    desk.configuration = configured_with(&format!("mode: {mode}"));
    failing_at(desk, build)
}

/// The same at a desk with its own configuration.
pub(crate) fn failing_at(
    mut desk: Desk,
    build: fn(&mut SourceTree),
) -> (Desk, IncidentId, Vec<Effect>) {
    let (good, bad) = (deployment("good"), deployment("bad"));
    desk.until_applying();
    desk.apply_succeeds();
    desk.move_on(SECOND, &[("apps/web", "bad")]);
    desk.read_tree(SECOND, "bad", &bad);
    desk.tell(Event::Cluster {
        cluster: "eu".into(),
        event: listed(KindVersion::new("apps/v1", "Deployment")),
    });
    desk.sees_what_is_applied();
    desk.apply_succeeds();
    desk.cluster_sees(json!({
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
        findings: vec![finding(Timestamp(desk.now))],
        member: MemberId(1),
        fence: desk.view().assignments[&target()].fence,
        deadline: Timestamp(desk.now).plus(Seconds(3600)),
    });
    desk.replicate(&command);
    let incident = desk.view().incidents.keys().next().unwrap().clone();
    let asked = tell_history(&mut desk, &incident, &good, &bad, build);
    (desk, incident, asked)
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
    }
}

/// One commit brought the bad image.
fn tell_history(
    desk: &mut Desk,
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
        committed_at: Timestamp(desk.now),
        message: "Deploy".to_owned(),
        trailers: vec![],
        tree: tip.clone(),
    };
    desk.tell(Event::HistoryRead {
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
fn pushes(asked: &[Effect]) -> Vec<&str> {
    let pushes = asked.iter().filter_map(|effect| match effect {
        Effect::Commit { request, .. } => Some(request.push_to.as_str()),
        _ => None,
    });
    pushes.collect()
}

#[test]
fn what_a_protected_branch_does_not_take_is_proposed_with_the_servers_words() {
    let (mut desk, incident, asked) = failing("auto");
    assert_eq!(pushes(&asked), ["main"]);
    let mut asked = answer(&mut desk, &incident, refused());
    asked.extend(desk.wait(6000));
    let branch = format!("regraft/{incident}.1");
    assert_eq!(pushes(&asked), [branch.as_str()]);
    let asked = answer(&mut desk, &incident, CommitOutcome::Committed(THIRD.into()));
    assert!(paged(&asked, WORDS), "{asked:?}");
    desk.wait(1000);
    let known = &desk.view().incidents[&incident];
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
    desk.now += 1000;
    let mut asked = desk.replicate(&Command::Approve {
        incident: incident.clone(),
        diff_hash,
    });
    asked.extend(desk.wait(1000));
    assert_eq!(pushes(&asked), ["main"]);
}

#[test]
fn a_server_that_takes_no_proposal_either_leaves_it_to_a_person() {
    let (mut desk, incident, asked) = failing("propose");
    assert_eq!(pushes(&asked), [format!("regraft/{incident}.1")]);
    let asked = answer(&mut desk, &incident, refused());
    assert!(paged(&asked, WORDS) && paged(&asked, "allow regraft's user to push"));
    let escalated = Some(OutcomeKind::Escalated);
    assert_eq!(stands(&desk), (Phase::Ended, escalated));
}

#[test]
fn a_trial_that_fails_is_named_and_asked_for_again_and_nothing_is_pushed() {
    let (mut desk, incident, asked) = failing_with("auto", |tip| {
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
    let trials = |asked: Vec<Effect>| -> Vec<_> {
        assert!(pushes(&asked).is_empty());
        let trials = asked.into_iter().filter_map(|effect| match effect {
            Effect::Try { request, .. } => Some(request),
            _ => None,
        });
        trials.collect()
    };
    let first = trials(asked);
    assert_eq!(trials(desk.wait(6000)), [], "one is under way");
    desk.tell(Event::Tried {
        incident: incident.clone(),
        request: first[0].clone(),
        outcome: Err("the registry is down".to_owned()),
    });
    let waits_for = &desk.view().incidents[&incident].waits_for;
    assert_eq!(
        waits_for,
        "the repair cannot be built: the registry is down"
    );
    assert_eq!(trials(desk.wait(6000)), first);
}

/// A proposal that puts the good image back, beside a service in the same file.
struct Proposal {
    desk: Desk,
    incident: IncidentId,
    bad: String,
    good: String,
}

impl Proposal {
    fn new() -> Self {
        let mut desk = Desk::new("main");
        desk.raise_format();
        let incident = desk.with_incident(TREE, Seconds(3600));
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
                suspect_inputs: inputs(&desk, &tree(FIRST, &[(PATH, &bad)])),
                restored_inputs: inputs(&desk, &tree(FIRST, &[(PATH, &good)])),
                ..Rollback::default()
            }),
            delivery: Delivery::Propose,
            ..desk.plan(&incident, vec![edit])
        };
        assert_eq!(plan.undoes().suspect_inputs.len(), 1);
        desk.advance(
            &incident,
            Transition::Propose {
                pushed_to: format!("regraft/{}", plan.id).as_str().into(),
                plan: Box::new(plan),
                revision: "9".repeat(40).as_str().into(),
                deadline: Timestamp(desk.now).plus(Seconds(86_400)),
            },
        );
        Self {
            desk,
            incident,
            bad,
            good,
        }
    }

    /// A person's commit makes these files of the application.
    fn after(self, files: &[(&str, &str)]) -> Desk {
        self.after_commits(files, vec![])
    }

    fn after_commits(mut self, files: &[(&str, &str)], commits: Vec<Commit>) -> Desk {
        self.desk.move_on(SECOND, &[("apps/web", "changed")]);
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
        self.desk.tell(Event::HistoryRead {
            incident: self.incident,
            from: SECOND.into(),
            to: SECOND.into(),
            outcome,
        });
        self.desk
    }
}

fn stands(desk: &Desk) -> (Phase, Option<OutcomeKind>) {
    let incident = desk.view().incidents.values().next().unwrap();
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    (incident.phase, outcome)
}

#[test]
fn a_merged_proposal_goes_on_as_if_we_had_pushed_it() {
    let proposal = Proposal::new();
    let good = proposal.good.clone();
    let desk = proposal.after(&[(PATH, &good)]);
    assert_eq!(stands(&desk), (Phase::Committed, None));
    let incident = desk.view().incidents.values().next().unwrap();
    assert_eq!(incident.committed, Some(Revision::from(SECOND)));
    assert!(incident.is_approved(), "{:?}", incident.approval);
}

#[test]
fn the_clean_up_of_a_drill_is_no_merge_of_its_proposal() {
    let proposal = Proposal::new();
    let good = proposal.good.clone();
    let clean_up = Commit {
        revision: SECOND.into(),
        parent: Some(FIRST.into()),
        author: "Ada <ada@example.org>".to_owned(),
        committed_at: Timestamp(proposal.desk.now),
        message: "drill(web): end the drill".to_owned(),
        trailers: vec![("Regraft-Drill".to_owned(), "bad-image".to_owned())],
        tree: tree(SECOND, &[(PATH, &good)]),
    };
    let desk = proposal.after_commits(&[(PATH, &good)], vec![clean_up]);
    assert_eq!(stands(&desk), (Phase::Ended, Some(OutcomeKind::Superseded)));
}

#[test]
fn a_merge_beside_another_change_of_the_same_file_is_known_by_what_the_workloads_run_on() {
    let merged = deployment("good") + &service(8080);
    let desk = Proposal::new().after(&[(PATH, &merged)]);
    assert_eq!(stands(&desk), (Phase::Committed, None));
}

#[test]
fn a_commit_beside_a_proposal_leaves_it_as_it_is() {
    let proposal = Proposal::new();
    let bad = proposal.bad.clone();
    let desk = proposal.after(&[(PATH, &bad), (OTHER_PATH, &service(9090))]);
    assert_eq!(stands(&desk), (Phase::Proposed, None));
    // Git merges what is apart.
    let apart = deployment("bad") + &service(8080);
    let desk = Proposal::new().after(&[(PATH, &apart)]);
    assert_eq!(stands(&desk), (Phase::Proposed, None));
}

#[test]
fn a_proposal_that_cannot_be_merged_any_more_is_planned_again() {
    let conflict = deployment("bad").replace("image: web:bad", "image: web:bad # soon better");
    let desk = Proposal::new().after(&[(PATH, &(conflict + &service(80)))]);
    let incident = desk.view().incidents.values().next().unwrap();
    let mut steps = incident.steps.iter();
    let is_planned_again = steps.any(|step| step.reason == "Replanned");
    assert!(is_planned_again, "{:?}", incident.steps);
}

#[test]
fn another_image_ends_a_proposal() {
    let newer = deployment("newer") + &service(80);
    let desk = Proposal::new().after(&[(PATH, &newer)]);
    let superseded = Some(OutcomeKind::Superseded);
    assert_eq!(stands(&desk), (Phase::Ended, superseded));
}

fn tell_branches(desk: &mut Desk, branches: &[&str]) -> Vec<Effect> {
    let tips = branches.iter();
    let tips = tips.map(|name| (BranchName::from(*name), Revision::from(THIRD)));
    let mut asked = desk.tell(Event::Branches {
        repository: REPOSITORY.into(),
        tips: tips.collect(),
    });
    asked.extend(desk.wait(1000));
    asked
}

fn removals(asked: &[Effect]) -> Vec<Removal> {
    let removals = asked.iter().filter_map(|effect| match effect {
        Effect::Remove { removal, .. } => Some(removal.clone()),
        _ => None,
    });
    removals.collect()
}

fn removed(desk: &mut Desk, removal: Removal, outcome: RemovalOutcome) -> Vec<Effect> {
    desk.tell(Event::Removed {
        repository: REPOSITORY.into(),
        removal,
        outcome,
    })
}

#[test]
fn a_branch_goes_when_its_incident_has_ended_and_not_before() {
    let mut desk = Desk::new("main");
    let incident = desk.with_incident(TREE, Seconds(3600));
    let branch = format!("regraft/{incident}.1");
    let asked = tell_branches(&mut desk, &[&branch]);
    assert_eq!(removals(&asked), []);
    let asked = desk.replicate(&Command::Veto {
        incident: incident.clone(),
        fingerprint: None,
        reason: "no".to_owned(),
    });
    let [removal] = removals(&asked).try_into().unwrap();
    assert_eq!(
        (removal.branch.as_str(), removal.key.as_str()),
        (branch.as_str(), format!("{incident}.1").as_str())
    );
    removed(&mut desk, removal, RemovalOutcome::Removed);
    let asked = desk.wait(TEN_MINUTES_MS);
    assert_eq!(removals(&asked), [], "there is nothing to remove any more");
}

#[test]
fn branches_of_incidents_that_are_not_kept_any_more_go_and_those_to_come_stay() {
    let mut desk = Desk::new("main");
    desk.until_applying();
    let (old, new) = ("regraft/web-1.1", "regraft/web-100000.1");
    let asked = tell_branches(&mut desk, &[old, new, "regraft/notes"]);
    let [removal] = removals(&asked).try_into().unwrap();
    assert_eq!(removal.branch.as_str(), old);
    removed(&mut desk, removal, RemovalOutcome::Removed);
    assert_eq!(removals(&desk.wait(TEN_MINUTES_MS)), []);
}

#[test]
fn a_remote_that_keeps_a_branch_is_left_alone_after_three_tries() {
    for (outcome, tries) in [
        (
            RemovalOutcome::Refused {
                reason: "deletion prohibited".to_owned(),
            },
            3,
        ),
        (
            RemovalOutcome::Kept {
                reason: "Ada committed to it".to_owned(),
            },
            1,
        ),
    ] {
        let mut desk = Desk::new("main");
        desk.until_applying();
        let mut asked = tell_branches(&mut desk, &["regraft/web-1.1"]);
        let mut count = 0;
        for _ in 0..10 {
            for removal in removals(&asked) {
                count += 1;
                removed(&mut desk, removal, outcome.clone());
            }
            // The remote tells it again and again.
            asked = tell_branches(&mut desk, &["regraft/web-1.1"]);
            asked.extend(desk.wait(60_000));
        }
        assert_eq!(count, tries, "{outcome:?}");
    }
}
