//! Generates the manual's table from [`disposition`], with one assessment for each row.

use super::*;
use crate::reasons::WaitReason;
use regraft_model::playbook::Rule;
use regraft_model::{Observation, Timestamp};

const PAGE: &str = include_str!("../../../../docs/heal/will-it-revert.md");

fn pending(reason: WaitReason) -> Pending {
    Pending::until(Timestamp(1), reason)
}

/// A failure with a suspect that regraft is sure of, after an edit.
fn suspect(edit: impl FnOnce(&mut Suspect)) -> Assessment {
    let mut suspect = Suspect::with_confidence(Issue::BadRelease, Ratio::percent(99));
    edit(&mut suspect);
    Assessment::new(Culprit::Commit(suspect))
}

fn owned_by(owner: Owner) -> Assessment {
    Assessment {
        owner,
        ..suspect(|_| {})
    }
}

fn in_words(disposition: &Disposition) -> &'static str {
    match disposition {
        Disposition::Revert => "pushes the revert",
        Disposition::Propose(_) => "proposes the revert",
        Disposition::Wait(_) => "waits, and decides again",
        Disposition::Page(PageReason::AlreadyPaged(_)) => "ends the incident without a second page",
        Disposition::Page(_) => "pages you",
        Disposition::Superseded(_) => "ends the incident",
    }
}

/// The situations in the order in which [`disposition`] checks them.
fn situations() -> Vec<(&'static str, Assessment)> {
    let other = || IncidentId::from("shop-7");
    let doubt = || vec![Doubt::about(Observation::Rival, "another commit")];
    let unseen = pending(WaitReason::ClustersUnseen("eu-west".to_owned()));
    let overdue = Pending {
        is_overdue: true,
        ..unseen.clone()
    };
    let no_commit = PageReason::NoCommitToBlame(String::new());
    vec![
        (
            "A newer commit has replaced the suspect.",
            Assessment::new(Culprit::Replaced),
        ),
        (
            "Another incident is about the same outage, and has the suspect or came first.",
            owned_by(Owner::TakenOver(other())),
        ),
        (
            "Another incident has paged you for the same failure.",
            owned_by(Owner::AlreadyPaged(other())),
        ),
        (
            "The failure is the effect of a commit that is [marked as intended](intended-changes.md#mark-a-commit-as-intended), and the mark has not expired.",
            Assessment::new(Culprit::Intended(pending(WaitReason::Intended(None)))),
        ),
        (
            "Another incident is working on the same failure.",
            owned_by(Owner::Other(pending(WaitReason::OtherIncident(other())))),
        ),
        (
            "The cause is not clear yet, for example because a commit that may be the fix has just arrived.",
            Assessment::new(Culprit::Unclear(pending(WaitReason::NotConfirmed))),
        ),
        (
            "No commit is to blame, or there is no [verified revision](#verified-revisions) to return to.",
            Assessment::new(Culprit::NoCommit(no_commit)),
        ),
        (
            "A commit is the suspect, but regraft has no fresh evidence that the failure continues.",
            suspect(|suspect| suspect.missing_evidence = Some(unseen)),
        ),
        (
            "That evidence has not come within `rolloutWait`.",
            suspect(|suspect| suspect.missing_evidence = Some(overdue)),
        ),
        (
            "Requests were failing before the suspect was deployed, and older pods still run.",
            suspect(|suspect| (suspect.doubts, suspect.is_contested) = (doubt(), true)),
        ),
        (
            "The suspect was verified, and an unchanged workload began to fail at the same time.",
            suspect(|suspect| (suspect.doubts, suspect.is_contested) = (doubt(), true)),
        ),
        (
            "Your [playbook](policies.md#playbooks) has no rule that reverts for this kind of failure.",
            suspect(|suspect| suspect.issue = Issue::CrashLoop),
        ),
        (
            "regraft has a [doubt](#doubts) about the suspect.",
            suspect(|suspect| suspect.doubts = doubt()),
        ),
        (
            "regraft's confidence in the suspect is below what the playbook asks for, by default 90%.",
            suspect(|suspect| suspect.diagnosis.hypotheses[0].confidence = Ratio::percent(89)),
        ),
        ("None of the above applies.", suspect(|_| {})),
    ]
}

#[test]
fn the_manual_prints_what_the_disposition_decides() {
    let shipped = Playbook::default();
    let pages = shipped
        .rules_for(Issue::CrashLoop)
        .filter(|rule| rule.action == Remedy::NotifyOncall);
    let rules: Vec<Rule> = pages.cloned().collect();
    let playbook = Playbook {
        rules,
        ..shipped.clone()
    };
    let mut table = "| Situation | regraft |\n|---|---|\n".to_owned();
    for (situation, assessment) in situations() {
        let action = in_words(&disposition(&assessment, &playbook));
        table += &format!("| {situation} | {action} |\n");
    }
    assert!(
        PAGE.contains(&table),
        "docs/heal/will-it-revert.md must contain:\n{table}"
    );
}
