//! The story of an incident, as a mirrored `Incident`. It holds no diff: readers of a cluster may not read the repository.

use super::collection::{Knowledge, Wanted};
use super::picture::Links;
use super::text::{Audience, ITEMS_MAX, line, lines, time, truth};
use regraft_api::{CommitDocument, Observation, Repair, Story, Unresolved, after_colon, answered};
use regraft_model::incident::{Grade, OutcomeKind, Phase};
use serde_json::{Value, json};

/// The fields of the status that quote commits.
pub(super) const FROM_GIT: [&str; 2] = ["why", "suspects"];

pub(super) fn object(story: &Story, links: &Links, audience: Audience<'_>) -> Wanted {
    let message = |text: &str| after_colon(&audience.message(text));
    let guards = story.guards.iter();
    let guards = guards.map(|it| {
        format!(
            "{} {}{}",
            it.guard,
            answered(&it.answer),
            message(&it.message)
        )
    });
    let rejected = story.rejected.iter();
    let rejected = rejected.map(|it| format!("{}{}", it.alternative, message(&it.message)));
    let newest = &story.timeline[story.timeline.len().saturating_sub(ITEMS_MAX)..];
    let timeline = newest.iter();
    let timeline =
        timeline.map(|it| format!("{} {}{}", time(it.at), it.reason, message(&it.message)));
    let status = json!({
        "application": story.application,
        "class": story.class,
        "phase": story.phase,
        "outcome": story.outcome,
        "severity": story.severity,
        "headline": line(&story.headline),
        "why": line(&story.why),
        "cause": story.diagnosis.as_ref().map(|it| it.cause),
        "rung": story.rung,
        "attempts": lines(story.attempts.iter().map(|it| audience.message(&it.line()))),
        "detail": audience.message(&story.detail),
        "next": line(&story.next),
        "openedAt": time(story.opened_at),
        "endedAt": story.ended_at.map(time),
        "evidence": lines(story.seen.iter().flat_map(evidence)),
        "suspects": lines(story.suspects.iter().take(ITEMS_MAX).map(suspect)),
        "repair": story.repair.as_ref().map(repair),
        "guards": lines(guards),
        "rejected": lines(rejected),
        "timeline": lines(timeline),
        "links": {
            "command": format!("regraft describe incident {}", story.id),
            "dashboard": links.dashboard.as_deref().map(line),
            "pullRequest": links.pull_request.as_deref().map(line),
        },
        "conditions": conditions(story),
    });
    let labels = audience.labels(&[
        ("application", story.application.as_str()),
        ("phase", story.phase.as_str()),
    ]);
    let wanted = Wanted::new(labels, status);
    let mut quoted = story.suspects.iter().take(ITEMS_MAX);
    match quoted.any(|it| it.author.is_empty()) {
        true => wanted.knowing(Knowledge::WithoutGit),
        false => wanted,
    }
}

fn evidence(seen: &Observation) -> impl Iterator<Item = String> {
    let fault = format!(
        "{}: {} since {}",
        seen.workload,
        seen.class,
        time(seen.since)
    );
    std::iter::once(fault).chain(seen.evidence.iter().cloned())
}

/// Without the author's mail address.
fn suspect(commit: &CommitDocument) -> String {
    let id = commit.revision.short();
    match commit.author.split(" <").next().unwrap_or_default() {
        "" => id.to_owned(),
        name => format!("{id} by {name}: {}", commit.subject),
    }
}

fn repair(repair: &Repair) -> Value {
    json!({
        "subject": line(&repair.subject),
        "change": line(&repair.change),
        "files": lines(repair.files.iter().cloned()),
        "commit": repair.commit,
        "proposal": repair.proposal,
        "decidedBy": line(&repair.decided_by),
        "howToForbid": line(&repair.forbid),
    })
}

fn conditions(story: &Story) -> Value {
    let is_committed =
        story.repair.as_ref().is_some_and(|it| it.commit.is_some()) || !story.attempts.is_empty();
    let needs_person = story.can_approve
        || story.severity == regraft_api::Severity::Critical
        || story.outcome == Some(OutcomeKind::Escalated)
        || story.unresolved == Some(Unresolved::Failing);
    let grade = story.hindsight.as_ref().map(|hindsight| hindsight.grade);
    let verified = match story.outcome {
        Some(OutcomeKind::Verified | OutcomeKind::Unverified) if grade == Some(Grade::Unknown) => {
            "Unknown"
        }
        outcome => truth(outcome == Some(OutcomeKind::Verified)),
    };
    let resolved = match story.unresolved {
        Some(Unresolved::Unknown) => "Unknown",
        unresolved => truth(story.phase == Phase::Ended && unresolved.is_none()),
    };
    json!([
        {"type": "NeedsPerson", "status": truth(needs_person)},
        {"type": "Committed", "status": truth(is_committed)},
        {"type": "Verified", "status": verified},
        {"type": "Ended", "status": truth(story.phase == Phase::Ended)},
        {"type": "Resolved", "status": resolved},
    ])
}
