//! The title, the description and the comments of a proposal's pull request. The words come from its [`Story`].

pub(crate) mod markdown;
mod post_mortem;

pub use post_mortem::post_mortem;

use markdown::{Page, plain};
use regraft_api::{Causes, HASH_CHARS_SHOWN, Repair, Story, sentence, utc};
use regraft_model::incident::{Class, Phase};
use regraft_model::plan::Answer;

/// Longest description or comment: GitHub takes 65,536 characters, the others more. The bounds below stay under it.
pub const BODY_BYTES_MAX: usize = 65_000;
/// Longest title: the forges take 255 characters.
const TITLE_BYTES_MAX: usize = 200;
const DIFF_BYTES_MAX: usize = 16_000;
const RENDERED_BYTES_MAX: usize = 5000;
const EVIDENCE_BYTES_MAX: usize = 5000;
const DIAGNOSIS_BYTES_MAX: usize = 3000;
/// For each list of files, commits, caveats and safety checks.
const LIST_BYTES_MAX: usize = 3500;
/// For each other list.
const SHORT_LIST_BYTES_MAX: usize = 1600;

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

/// The description of a proposal: the impact, the cause, the reasons, the figures, the diff, and what to do. The rest is
/// folded. `link` is its page in the dashboard.
#[must_use]
pub fn description(story: &Story, repair: &Repair, link: Option<&str>) -> String {
    let account = &story.account;
    let mut page = Page::new(&mark(story, repair));
    if !account.impact.is_empty() {
        page.headline(&account.impact);
    }
    cause(&mut page, story);
    if !account.figures.is_empty() {
        page.heading("Before and after the failure began");
        page.figures(&account.figures, SHORT_LIST_BYTES_MAX);
    }
    change(&mut page, story, repair);
    decision(&mut page, story, repair);
    if let Some(link) = link {
        page.link("Open the incident in the dashboard", link);
    }
    if !story.seen.is_empty() {
        page.folded("Evidence", |page| {
            page.code("text", &evidence(story), EVIDENCE_BYTES_MAX)
        });
    }
    page.folded("How regraft decided", |page| reasoning(page, story, repair));
    page.finish()
}

fn cause(page: &mut Page, story: &Story) {
    let account = &story.account;
    if account.cause.is_empty() {
        return;
    }
    page.heading("Cause");
    let confidence = match account.confidence.as_str() {
        "" => String::new(),
        confidence => format!(" ({confidence} confidence)"),
    };
    page.paragraph(&match story.suspects.len() {
        _ if matches!(story.class, Class::Request(_)) => {
            format!("{} The rollback undoes:", account.cause)
        }
        0 => account.cause.clone(),
        1 => format!("The likely cause is this change{confidence}:"),
        count => format!("The likely cause is among these {count} changes{confidence}:"),
    });
    if !story.suspects.is_empty() {
        page.commits(&story.suspects, LIST_BYTES_MAX);
    }
    page.introduced(
        "Why regraft believes this:",
        &account.reasons,
        SHORT_LIST_BYTES_MAX,
    );
    page.introduced(
        "What speaks against it:",
        &account.doubts,
        SHORT_LIST_BYTES_MAX,
    );
}

fn change(page: &mut Page, story: &Story, repair: &Repair) {
    page.heading("Repair");
    page.paragraph(&format!("This pull request {}.", repair.change));
    if repair.diff.is_empty() {
        page.list(&repair.files, LIST_BYTES_MAX);
    } else {
        page.code("diff", &repair.diff, DIFF_BYTES_MAX);
    }
    if !repair.rendered.is_empty() {
        page.paragraph("The rendered manifests change like this:");
        page.code("diff", &rendered(repair), RENDERED_BYTES_MAX);
    }
    page.introduced("Before you merge:", &story.account.caveats, LIST_BYTES_MAX);
}

/// The comment for where the incident stands now; none while it only passes through a phase.
#[must_use]
pub fn note(story: &Story, repair: &Repair) -> Option<Note> {
    let (key, first) = match story.phase {
        Phase::Proposed if story.can_approve => (
            proposed_key(repair),
            format!(
                "`{}` has moved to {}, so regraft updated this pull request.",
                story.branch,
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
            let outcome = story
                .outcome
                .map(|outcome| format!("{outcome}: "))
                .unwrap_or_default();
            (
                "ended".to_owned(),
                sentence(&format!("{outcome}{}", story.detail)),
            )
        }
        Phase::Open | Phase::Planned | Phase::Locked => return None,
    };
    let mut page = Page::new(&marker(story, &key));
    page.headline(&story.headline);
    page.paragraph(&first);
    match story.phase {
        Phase::Proposed if !story.detail.is_empty() => {
            page.paragraph(&sentence(&format!("regraft {}", story.detail)))
        }
        // It says who vetoed the repair.
        Phase::Ended if !story.can_veto => page.paragraph(&repair.forbid),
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
    page.headline("The repair still needs a decision");
    page.paragraph(&format!(
        "Closing this pull request did not reject the repair, because {why}."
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
    page.heading("What to do");
    let objections = story
        .guards
        .iter()
        .filter(|result| result.answer != Answer::Passed);
    let objections: Vec<String> = objections.map(|result| sentence(&result.message)).collect();
    let introduction = if is_queued(story) {
        "Unless you decide first, regraft pushes this repair by itself when its limits allow. It is waiting because:"
    } else {
        "regraft needs your approval because:"
    };
    let accept = format!(
        "To accept the repair, merge this pull request (squash and rebase work too), or run `regraft approve {} --diff {}`. \
         regraft then checks that it helped.",
        story.id,
        hash(repair)
    );
    let veto = format!(
        "To reject it, close this pull request and keep its branch, or run `regraft veto {} --reason WHY`. That is a veto, \
         and cannot be undone.",
        story.id
    );
    page.list(&[accept, veto], LIST_BYTES_MAX);
    page.introduced(introduction, &objections, LIST_BYTES_MAX);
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
    let ids = format!("This is repair {} of incident {}.", repair.plan, story.id);
    let rule = (!repair.rule.is_empty()).then(|| format!("The playbook chose {}.", repair.rule));
    let during = (!story.experiment.is_empty()).then(|| {
        format!(
            "The incident began during an experiment: {}.",
            story.experiment
        )
    });
    let earlier = story
        .attempts
        .iter()
        .map(|attempt| sentence(&attempt.line()));
    let facts: Vec<String> = [ids]
        .into_iter()
        .chain(rule)
        .chain(during)
        .chain(earlier)
        .collect();
    page.list(&facts, SHORT_LIST_BYTES_MAX);
    if let Some(causes) = story
        .diagnosis
        .as_ref()
        .map(Causes::lines)
        .filter(|lines| !lines.is_empty())
    {
        page.paragraph("Causes that regraft considered:");
        page.code("text", &causes.join("\n"), DIAGNOSIS_BYTES_MAX);
    }
    page.introduced(
        "Alternatives that regraft rejected:",
        &alternatives(story),
        SHORT_LIST_BYTES_MAX,
    );
    let passed = story
        .guards
        .iter()
        .filter(|result| result.answer == Answer::Passed);
    let passed: Vec<String> = passed.map(|result| sentence(&result.message)).collect();
    page.introduced("Safety checks that passed:", &passed, LIST_BYTES_MAX);
}

fn alternatives(story: &Story) -> Vec<String> {
    let rejected = story.rejected.iter();
    rejected
        .map(|rejected| format!("{}: {}", rejected.alternative, rejected.message))
        .collect()
}

fn evidence(story: &Story) -> String {
    let mut text = String::new();
    for seen in &story.seen {
        let (workload, cluster, since) = (&seen.workload, &seen.cluster, utc(seen.since));
        text.push_str(&format!("{workload} in {cluster}, since {since}:\n"));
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

pub(crate) fn hash(repair: &Repair) -> &str {
    let hash = &repair.diff_hash;
    hash.get(..HASH_CHARS_SHOWN).unwrap_or(hash)
}
