//! The post-mortem of an incident, as a Markdown file to commit.
//!
//! Guarantees: the same story gives the same bytes. It quotes no file and no mail address, and the words of others stay text.

use super::markdown::Page;
use super::{alternatives, evidence};
use regraft_api::{CommitDocument, Story, after_colon, age, sentence, utc};
use regraft_model::incident::Grade;
use regraft_model::plan::{Answer, Delivery};
use regraft_model::text::redact_prose;
use regraft_model::time::Timestamp;

/// For each part. An incident's 100 steps fit.
const PART_BYTES_MAX: usize = 128 * 1024;

/// Writes it.
#[must_use]
pub fn post_mortem(story: &Story) -> String {
    let mut page = Page::titled(&format!("Post-mortem of {}: {}", story.id, story.title));
    let account = &story.account;
    page.paragraph(&redact_prose(&account.impact));
    page.headline(&story.headline);
    page.paragraph(&redact_prose(&sentence(&story.detail)));
    cause(&mut page, story);
    if !account.figures.is_empty() {
        page.heading("Before and after the failure began");
        page.figures(&account.figures, PART_BYTES_MAX);
    }
    ladder(&mut page, story);
    list(&mut page, "Times", times(story));
    page.heading("Follow-up");
    page.paragraph(&match (&story.hindsight, story.ended_at) {
        (Some(hindsight), _) => redact_prose(&match hindsight.grade {
            Grade::Unknown => format!(
                "It is unknown whether the last repair was right: {}.",
                hindsight.message
            ),
            grade => format!("The last repair was {grade}: {}.", hindsight.message),
        }),
        (None, Some(_)) => String::new(),
        (None, None) => "The incident is still open.".to_owned(),
    });
    page.paragraph(&format!("Next: {}", story.next));
    page.folded("Evidence, safety checks and timeline", |page| {
        details(page, story)
    });
    page.finish()
}

fn cause(page: &mut Page, story: &Story) {
    let account = &story.account;
    page.heading("Cause");
    page.paragraph(&redact_prose(match account.cause.as_str() {
        "" => "regraft recorded no cause.",
        cause => cause,
    }));
    for link in story
        .suspects
        .iter()
        .filter_map(|commit| commit.link.as_ref())
    {
        page.link(
            link.pull_request
                .map_or("Open the commit", |_| "Open the pull request"),
            &link.url,
        );
    }
    page.introduced(
        "Why regraft believes this:",
        &redacted(account.reasons.clone()),
        PART_BYTES_MAX,
    );
    page.introduced(
        "What speaks against it:",
        &redacted(account.doubts.clone()),
        PART_BYTES_MAX,
    );
}

fn details(page: &mut Page, story: &Story) {
    list(page, "Incident", summary(story));
    page.heading("Evidence");
    let seen = redacted(evidence(story).lines().map(str::to_owned));
    page.code("text", &seen.join("\n"), PART_BYTES_MAX);
    if let Some(causes) = &story.diagnosis {
        page.heading("Causes that regraft considered");
        page.code("text", &redacted(causes.lines()).join("\n"), PART_BYTES_MAX);
    }
    let suspects = story.suspects.iter();
    list(
        page,
        "Suspect commits",
        suspects.map(CommitDocument::in_words),
    );
    let checks = story.guards.iter().map(|result| {
        let answer = match result.answer {
            Answer::Passed => "Passed",
            Answer::Wait(_) => "Delayed the repair",
            Answer::Propose => "Required approval",
            Answer::Refused => "Refused the repair",
        };
        format!("{answer}: {}", result.message)
    });
    list(page, "Safety checks", checks);
    list(page, "Rejected alternatives", alternatives(story));
    let steps = story.timeline.iter();
    let steps = steps.map(|it| {
        format!(
            "{} {} ({}){}",
            utc(it.at),
            it.reason,
            it.actor,
            after_colon(&it.message)
        )
    });
    list(page, "Timeline", steps);
}

fn summary(story: &Story) -> Vec<String> {
    let clusters: Vec<&str> = story.clusters.iter().map(|it| it.as_str()).collect();
    let standing = story.outcome.map_or(story.phase.as_str(), |it| it.as_str());
    let mut facts = vec![
        format!(
            "Application: {}, from `{}` of {}",
            story.application, story.branch, story.repository
        ),
        format!("Clusters: {}", clusters.join(", ")),
        format!("Status: {standing}"),
    ];
    if !story.experiment.is_empty() {
        facts.push(format!("During the experiment {}", story.experiment));
    }
    facts
}

fn times(story: &Story) -> Vec<String> {
    let commit = story.repair.as_ref().and_then(|it| it.committed_at);
    let first_commit = story.attempts.first().map(|it| it.at).or(commit);
    let after = |(what, at): (&str, Option<Timestamp>)| {
        at.map(|at| format!("{what}: {}, after {}", utc(at), age(story.since, at)))
    };
    let later = [
        ("Incident opened", Some(story.opened_at)),
        ("First repair committed", first_commit),
        ("Incident ended", story.ended_at),
    ];
    let began = format!("Problem began: {}", utc(story.since));
    let later = later.into_iter().filter_map(after);
    std::iter::once(began).chain(later).collect()
}

fn ladder(page: &mut Page, story: &Story) {
    page.heading("Repairs");
    if story.attempts.is_empty() && story.repair.is_none() {
        page.paragraph("regraft planned no repair.");
    }
    let rule = |rule: &str| (!rule.is_empty()).then(|| format!("Rule: {rule}"));
    for it in &story.attempts {
        page.headline(&format!("{}: {}", it.plan, it.action));
        let facts = [
            Some(format!("It {}.", it.change)),
            rule(&it.rule),
            Some(format!("Commit: {}, at {}", it.commit, utc(it.at))),
            Some(format!("Result: {}", it.result)),
        ];
        page.list(&redacted(facts.into_iter().flatten()), PART_BYTES_MAX);
    }
    if let Some(it) = &story.repair {
        page.headline(&format!("{}: {}", it.plan, it.action));
        let commit = it.commit.as_ref().zip(it.committed_at);
        let uncommitted = || match it.delivery {
            Delivery::Observe => {
                "Not committed, because the application was in observe mode".to_owned()
            }
            Delivery::Propose => "Proposed for review, and not merged".to_owned(),
            Delivery::Push => "Not committed".to_owned(),
        };
        let facts = [
            Some(format!("It {}.", it.change)),
            rule(&it.rule),
            Some(format!("Files: {}", it.files.join(", "))),
            Some(commit.map_or_else(uncommitted, |(id, at)| {
                format!("Commit: {id}, at {}", utc(at))
            })),
            Some(it.decided_by.clone()),
        ];
        let facts = facts
            .into_iter()
            .flatten()
            .chain(story.account.caveats.clone());
        page.list(&redacted(facts), PART_BYTES_MAX);
    }
}

/// A part with its heading; nothing without items.
fn list(page: &mut Page, heading: &'static str, items: impl IntoIterator<Item = String>) {
    let items = redacted(items);
    if !items.is_empty() {
        page.heading(heading);
        page.list(&items, PART_BYTES_MAX);
    }
}

fn redacted(lines: impl IntoIterator<Item = String>) -> Vec<String> {
    lines.into_iter().map(|it| redact_prose(&it)).collect()
}
