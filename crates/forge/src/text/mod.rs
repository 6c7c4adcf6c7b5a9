//! The title, the description and the comments of a proposal's pull request. The words come from its [`Story`].

pub(crate) mod markdown;
mod post_mortem;

pub use post_mortem::post_mortem;

use markdown::{Page, plain};
use regraft_api::{CommitDocument, EarlierRepair, HASH_CHARS_SHOWN, Repair, Story, answered};
use regraft_model::incident::Phase;
use regraft_model::plan::{Answer, GuardResult};

/// Longest description or comment: GitHub takes 65,536 characters, the others more. The bounds below stay under it.
pub const BODY_BYTES_MAX: usize = 65_000;
/// Longest title: the forges take 255 characters.
const TITLE_BYTES_MAX: usize = 200;
const DIFF_BYTES_MAX: usize = 16_000;
const RENDERED_BYTES_MAX: usize = 5000;
const EVIDENCE_BYTES_MAX: usize = 5000;
const DIAGNOSIS_BYTES_MAX: usize = 3000;
/// For each list.
const LIST_BYTES_MAX: usize = 3500;

/// A comment, and the key that keeps it from being written twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Names the change that it tells.
    pub key: String,
    /// Its Markdown, which begins with the key's marker.
    pub body: String,
}

/// The title. A squash merge makes it the subject of a commit.
#[must_use]
pub fn title(repair: &Repair) -> String {
    plain(&repair.subject, TITLE_BYTES_MAX)
}

/// The description of a proposal. `link` is its page in the dashboard.
#[must_use]
pub fn description(story: &Story, repair: &Repair, link: Option<&str>) -> String {
    let mut page = Page::new(&mark(story, repair));
    page.paragraph(&story.why);
    page.headline(&story.headline);
    if let Some(link) = link {
        page.link("Open the incident in the dashboard", link);
    }
    decision(&mut page, story, repair);
    page.heading("Change");
    page.paragraph(&format!("The repair {}.", repair.change));
    match repair.diff.is_empty() {
        true => page.list(&repair.files, LIST_BYTES_MAX),
        false => page.code("diff", &repair.diff, DIFF_BYTES_MAX),
    }
    if !repair.rendered.is_empty() {
        page.paragraph("The rendered manifests change like this:");
        page.code("diff", &rendered(repair), RENDERED_BYTES_MAX);
    }
    page.heading("Evidence");
    page.code("text", &evidence(story), EVIDENCE_BYTES_MAX);
    if let Some(causes) = &story.diagnosis {
        page.heading("Diagnosis");
        page.paragraph(&causes.summary);
        page.code("text", &causes.lines().join("\n"), DIAGNOSIS_BYTES_MAX);
    }
    if !story.suspects.is_empty() {
        page.heading("Suspect commits");
        page.list(
            &story.suspects.iter().map(suspect).collect::<Vec<_>>(),
            LIST_BYTES_MAX,
        );
    }
    reasoning(&mut page, story, repair);
    page.finish()
}

/// The comment for where the incident stands now; none while it only passes through a phase.
#[must_use]
pub fn note(story: &Story, repair: &Repair) -> Option<Note> {
    let (key, first) = match story.phase {
        Phase::Proposed if story.can_approve => (
            proposed_key(repair),
            format!(
                "regraft planned the repair again on {}, and updated this pull request.",
                repair.parent.short()
            ),
        ),
        Phase::Proposed => (
            format!("approved {}", version(repair)),
            repair.decided_by.clone(),
        ),
        Phase::Committed => {
            let commit = repair.commit.as_ref().map_or("", |it| it.short());
            let place = format!(
                "The repair is now on `{}`, as commit {commit}.",
                story.branch
            );
            (
                "committed".to_owned(),
                format!("{} {place}", repair.decided_by),
            )
        }
        Phase::Ended => {
            let outcome = story.outcome.map_or("Ended", |it| it.as_str());
            ("ended".to_owned(), format!("{outcome}: {}", story.detail))
        }
        Phase::Open | Phase::Planned | Phase::Locked => return None,
    };
    let mut page = Page::new(&marker(story, &key));
    page.headline(&story.headline);
    page.paragraph(&first);
    match story.phase {
        Phase::Proposed if !story.detail.is_empty() => {
            page.paragraph(&format!("regraft {}", story.detail))
        }
        // It names the person of a veto, or how to undo the commit.
        Phase::Ended if repair.commit.is_some() || !story.can_veto => {
            page.paragraph(&repair.forbid)
        }
        _ => {}
    }
    page.paragraph(&format!("Next: {}", story.next));
    let body = page.finish();
    Some(Note { key, body })
}

/// The comment on a pull request that was closed in a way that is no veto.
#[must_use]
pub fn no_veto(story: &Story, repair: &Repair, why: &str) -> Note {
    let key = format!("closed {}", version(repair));
    let mut page = Page::new(&marker(story, &key));
    page.headline("The proposal still waits for a decision");
    page.paragraph(&format!(
        "Closing this pull request did not count as a veto: {why}."
    ));
    page.paragraph(&format!("Next: {}", story.next));
    let body = page.finish();
    Note { key, body }
}

/// The key of the note that a description replaces while it is new.
pub(crate) fn proposed_key(repair: &Repair) -> String {
    format!("proposed {}", version(repair))
}

/// Tells one planning of a repair from the next: the plan keeps its id and its branch.
pub(crate) fn version(repair: &Repair) -> String {
    format!("{}/{}", repair.parent.short(), hash(repair))
}

/// The start of every marker of this incident. Another installation may have used its id, but not in the same moment.
pub(crate) fn marker_start(story: &Story) -> String {
    format!("<!-- regraft {} {} ", story.id, story.opened_at.0)
}

pub(crate) fn marker(story: &Story, key: &str) -> String {
    format!("{}{key} -->", marker_start(story))
}

/// The first line of a description. One that lacks the diff is written again once Git gives that.
pub(crate) fn mark(story: &Story, repair: &Repair) -> String {
    let lack = if repair.diff.is_empty() {
        " without diff"
    } else {
        ""
    };
    marker(story, &format!("{}{lack}", version(repair)))
}

fn decision(page: &mut Page, story: &Story, repair: &Repair) {
    page.heading("Your decision");
    if is_queued(story) {
        page.paragraph("Only limits hold this repair back. Unless you decide first, regraft pushes it by itself when they allow that.");
    }
    let accept = format!(
        "To accept, merge this pull request (squash and rebase work too), or run `regraft approve {} --diff {}`. regraft then verifies the repair.",
        story.id,
        hash(repair)
    );
    let veto = format!(
        "To veto, close this pull request and keep its branch, or run `regraft veto {} --reason WHY`. You cannot take a veto back.",
        story.id
    );
    page.list(&[accept, veto], LIST_BYTES_MAX);
}

fn is_queued(story: &Story) -> bool {
    let objections = || {
        story
            .guards
            .iter()
            .filter(|result| result.answer != Answer::Passed)
    };
    objections().count() > 0 && objections().all(|result| result.guard.is_limit())
}

fn reasoning(page: &mut Page, story: &Story, repair: &Repair) {
    let told =
        |it: &GuardResult| format!("{} ({}): {}", it.guard, answered(&it.answer), it.message);
    let guards = |has_passed: bool| -> Vec<String> {
        let all = story.guards.iter();
        all.filter(|it| (it.answer == Answer::Passed) == has_passed)
            .map(told)
            .collect()
    };
    let (objecting, passed) = (guards(false), guards(true));
    page.heading("Reasoning");
    let rule = (!repair.rule.is_empty()).then(|| format!("The playbook's rule: {}", repair.rule));
    let during = (!story.experiment.is_empty())
        .then(|| format!("During an experiment: {}", story.experiment));
    let earlier = story.attempts.iter().map(EarlierRepair::line);
    let facts: Vec<String> = rule.into_iter().chain(during).chain(earlier).collect();
    if !facts.is_empty() {
        page.list(&facts, LIST_BYTES_MAX);
    }
    if !objecting.is_empty() {
        page.paragraph(if is_queued(story) {
            "These limits delay it:"
        } else {
            "These safety checks require approval:"
        });
        page.list(&objecting, LIST_BYTES_MAX);
    }
    if !story.rejected.is_empty() {
        let rejected = story.rejected.iter();
        let rejected = rejected.map(|it| format!("{}: {}", it.alternative, it.message));
        page.paragraph("regraft rejected these alternatives:");
        page.list(&rejected.collect::<Vec<_>>(), LIST_BYTES_MAX);
    }
    page.folded("Guards that passed", |page| {
        page.list(&passed, LIST_BYTES_MAX)
    });
}

fn evidence(story: &Story) -> String {
    let mut text = String::new();
    for seen in &story.seen {
        let (workload, cluster) = (&seen.workload, &seen.cluster);
        text.push_str(&format!(
            "{workload} in {cluster}: {} since {}\n",
            seen.class, seen.since
        ));
        text.extend(seen.evidence.iter().map(|line| format!("  {line}\n")));
    }
    text
}

/// Forges colour a line only if its sign comes first.
fn rendered(repair: &Repair) -> String {
    let line = |it: &String| match it.trim_start() {
        signed if signed.starts_with(['-', '+']) => format!("{signed}\n"),
        _ => format!("{it}\n"),
    };
    repair.rendered.iter().map(line).collect()
}

/// Forges link a bare id to its commit.
fn suspect(commit: &CommitDocument) -> String {
    match commit.author.split(" <").next().unwrap_or_default() {
        "" => commit.revision.to_string(),
        name => format!(
            "{} {} ({name}, {})",
            commit.revision, commit.subject, commit.at
        ),
    }
}

fn hash(repair: &Repair) -> &str {
    let hash = &repair.diff_hash;
    hash.get(..HASH_CHARS_SHOWN).unwrap_or(hash)
}
