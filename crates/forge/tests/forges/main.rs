//! The decisions and texts of this crate, and its calls against servers that answer in the forges' documented shapes.
//! The tests of `regraft` run a real Gitea.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]

mod calls;
mod closings;
mod crashes;
mod decisions;
mod dialects;
mod ladders;
mod owners;
mod projects;
mod protected;
mod releases;
mod review_statuses;
mod server;
mod statuses;
mod texts;

use proptest::test_runner::{Config, RngSeed};
use regraft_api::{CommitDocument, Observation, Repair, Severity, Story};
use regraft_forge::proposal::{Case, Progress, Tending};
use regraft_forge::{Error, Forge};
use regraft_model::finding::FailureClass;
use regraft_model::incident::{OutcomeKind, Phase};
use regraft_model::object::ObjectKey;
use regraft_model::plan::{Answer, Delivery, Guard, GuardResult, Rejected};
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;

const OPENED_AT: Timestamp = Timestamp(1_800_000_000_000);
/// Of every proposal; rounds count their time from 0.
const DEADLINE: Timestamp = Timestamp(1_800_000);
const BRANCH: &str = "regraft/shop-42.1";

fn seeded() -> Config {
    Config {
        rng_seed: RngSeed::Fixed(24),
        failure_persistence: None,
        cases: 128,
        ..Config::default()
    }
}

fn commit(digit: &str) -> Revision {
    Revision(digit.repeat(40))
}

/// A rollback that waits for a person.
fn proposed() -> Story {
    let guard = |guard, answer, message: &str| GuardResult {
        guard,
        answer,
        message: message.to_owned(),
    };
    Story {
        joined: Default::default(),
        id: "shop-42".into(),
        application: "shop".into(),
        deployer: None,
        repository: "fleet".into(),
        branch: "main".into(),
        clusters: vec!["eu-west".into()],
        class: FailureClass::ImagePull.into(),
        phase: Phase::Proposed,
        outcome: None,
        unresolved: None,
        severity: Severity::Critical,
        title: "shop in eu-west: ImagePull".into(),
        headline: "regraft proposes to roll back shop".into(),
        why: "The pods of web are unable to pull their image in eu-west. The likely cause is commit bbbbbbbb (\"Release 2\") by alice.".into(),
        account: regraft_api::Account {
            impact: "The pods of web are unable to pull their image in eu-west, since 2027-01-15 08:00:00 UTC.".into(),
            cause: "The likely cause is commit bbbbbbbb (\"Release 2\") by alice.".into(),
            confidence: "92%".into(),
            reasons: vec!["A commit changed Deployment shop/web before it failed.".into()],
            ..Default::default()
        },
        detail: String::new(),
        since: OPENED_AT,
        opened_at: OPENED_AT,
        ended_at: None,
        seen: vec![Observation {
            cluster: "eu-west".into(),
            workload: ObjectKey {
                group: "apps".into(),
                kind: "Deployment".into(),
                namespace: "shop".into(),
                name: "web".into(),
            },
            class: FailureClass::ImagePull.into(),
            since: OPENED_AT,
            evidence: vec!["Pod shop/web-1 .status: cannot pull shop/web:2".into()],
        }],
        suspects: vec![CommitDocument {
            revision: commit("b"),
            author: "alice <alice@example.com>".into(),
            subject: "Release 2".into(),
            at: OPENED_AT,
            link: Some(regraft_api::CommitLink {
                url: "https://git.example.com/acme/fleet/pulls/12".into(),
                pull_request: Some(12),
                title: "Release 2".into(),
            }),
        }],
        diagnosis: None,
        rung: regraft_model::playbook::Rung::RollBack,
        attempts: Vec::new(),
        experiment: String::new(),
        hindsight: None,
        repair: Some(Repair {
            rule: String::new(),
            plan: "shop-42.1".into(),
            action: "rollback".into(),
            subject: "Roll back shop".into(),
            change: "restores 1 file to its state at commit aaaaaaaa".into(),
            delivery: Delivery::Propose,
            proposal: Some(BRANCH.into()),
            parent: commit("b"),
            commit: None,
            committed_at: None,
            decided_by: "regraft asked for approval.".into(),
            forbid: "`regraft veto shop-42 --reason WHY` rejects this repair.".into(),
            files: vec!["apps/shop/web.yaml".into()],
            diff: "--- a/apps/shop/web.yaml\n+++ b/apps/shop/web.yaml\n@@ -1 +1 @@\n-image: shop/web:2\n+image: shop/web:1\n".into(),
            diff_hash: "d".repeat(64),
            rendered: ["Deployment.apps shop/web", "  .spec.image", "  - shop/web:2", "  + shop/web:1"].map(String::from).into(),
        }),
        guards: vec![
            guard(Guard::Evidence, Answer::Passed, "1 of 1 clusters reported"),
            guard(Guard::Mode, Answer::Propose, "the application is in propose mode"),
        ],
        rejected: vec![Rejected { alternative: "restart".into(), message: "the image stays the same".into() }],
        timeline: Vec::new(),
        next: "someone must run `regraft approve shop-42 --diff dddddddddddd` or `regraft veto shop-42 --reason WHY`".into(),
        suspended: None,
        can_approve: true,
        can_veto: true, acknowledged_by: None,
    }
}

/// The same story, changed.
fn changed(change: impl FnOnce(&mut Story, &mut Repair)) -> Story {
    let mut story = proposed();
    let mut repair = story.repair.take().unwrap();
    change(&mut story, &mut repair);
    story.repair = Some(repair);
    story
}

fn replanned() -> Story {
    changed(|_, repair| repair.parent = commit("c"))
}

fn committed() -> Story {
    changed(|story, repair| {
        (story.phase, story.can_approve, repair.commit) =
            (Phase::Committed, false, Some(commit("e")));
        story.headline = "regraft rolled back shop, and is checking the result".into();
        story.next = "regraft watches until every cluster has stayed healthy".into();
        repair.decided_by = "operator approved it.".into();
    })
}

fn superseded() -> Story {
    changed(|story, _| {
        (story.phase, story.can_approve, story.outcome) =
            (Phase::Ended, false, Some(OutcomeKind::Superseded));
        story.headline = "Another commit changed shop first".into();
        story.detail = "a commit changed the manifests of the failing workloads".into();
        story.next = "nothing.".into();
    })
}

/// Takes steps until the round is over, and gives all that were no plain [`Progress::More`].
fn round(
    tending: &mut Tending,
    forge: &Forge,
    story: Story,
    now_ms: i64,
) -> Result<Vec<Progress>, Error> {
    let plan = story.repair.as_ref().map(|repair| repair.plan.as_str());
    let branch = format!("regraft/{}", plan.unwrap_or_default());
    let case = Case {
        story,
        branch: branch.as_str().into(),
        head: Some(commit("c")),
        deadline: DEADLINE,
        link: None,
        labels: vec!["regraft".into()],
        reviewers: Vec::new(),
        asks_owners: true,
    };
    let files = |at: &Revision, path: &str| {
        Ok(match path {
            _ if *at == commit("e") => return Err("the commit is not here".to_owned()),
            "apps/shop/web.yaml" => Some(at.0.clone().into_bytes()),
            "CODEOWNERS" => Some(b"apps/shop/web.yaml @alice @acme/sre @gone\n".to_vec()),
            _ => None,
        })
    };
    tending.begin();
    let mut told = Vec::new();
    loop {
        match tending.step(forge, &case, &files, Timestamp(now_ms))? {
            Progress::More => {}
            warning @ Progress::Warning(_) => told.push(warning),
            last => return Ok([told, vec![last]].concat()),
        }
    }
}
