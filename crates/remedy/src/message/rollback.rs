//! The commit message of a rollback, and of the commit that undoes one.

use super::layout::wrap_with;
use super::{
    finish, in_words, list, paragraph, quote, result_of, statement, subject, write_impact,
    write_reasons,
};
use crate::account::{self, listed};
use crate::case::{Basis, Case};
use crate::explain::{blamed, diagnose};
use crate::ladder::owed;
use crate::revert::{Revert, short_revisions};
use crate::{bots, change_title, difference, hooks};
use regraft_model::plan::Touch;
use regraft_model::text::{counted, quoted};
use regraft_model::{Cause, Commit, Evidence, Plan};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Most items of evidence; the incident has all of it.
const MAX_EVIDENCE: usize = 4;
/// Most suspects described; all of them are in the trailers.
const MAX_SUSPECTS: usize = 5;
/// Each starts the line of a link. The label also keeps a title that ends in "fixes" from closing the pull request.
const PULL_REQUEST_LABEL: &str = "    Pull request: ";
const COMMIT_LABEL: &str = "    Commit: ";
/// Lines that continue a suspect's title are deeper, so that a title cannot pass for a link.
const TITLE_INDENT: &str = "      ";

/// The whole message of a rollback. Its guards and edits must be final.
pub(crate) fn write(case: &Case<'_>, revert: &Revert<'_>, plan: &Plan) -> String {
    let mut body = String::new();
    let links = if let Some(request) = &case.incident.request {
        let asked = format!("{} asked for this rollback", quote(&request.actor));
        let reason = statement(&request.reason);
        let asked = if reason.is_empty() {
            asked
        } else {
            format!("{asked}: {reason}")
        };
        paragraph(&mut body, &account::sentence(&asked));
        let heading = format!("It undoes {}:", these_changes(revert));
        write_suspects(&mut body, case, &heading, revert)
    } else {
        let leaking = revert
            .failing
            .first()
            .filter(|_| case.incident.class.signal().is_some());
        write_impact(&mut body, case, leaking);
        let links = write_blame(&mut body, case, revert);
        write_figures(&mut body, case);
        write_evidence(&mut body, case);
        links
    };
    paragraph(&mut body, &describe_change(case, revert, plan));
    write_bot(&mut body, plan);
    hooks::write(&mut body, revert);
    difference::write(&mut body, case, plan);
    finish(
        &subject::of_rollback(case, revert, plan),
        body,
        &links,
        case,
        plan,
    )
}

/// The whole message of a plan that undoes a rollback.
pub(crate) fn write_take_back(case: &Case<'_>, plan: &Plan) -> String {
    let Some(attempt) = owed(case.incident) else {
        return String::new();
    };
    let undo = format!("undo rollback {}", attempt.committed.short());
    let result = if case.incident.was_made_worse() {
        "made things worse"
    } else {
        "did not help"
    };
    let subject = subject::subject("heal", case, &[format!("{undo}, which {result}"), undo]);
    let mut body = String::new();
    write_impact(&mut body, case, None);
    paragraph(&mut body, &result_of(attempt));
    paragraph(
        &mut body,
        "This commit undoes that rollback, so the reverted changes are back.",
    );
    difference::write(&mut body, case, plan);
    finish(&subject, body, &[], case, plan)
}

/// The address in a plan's message of the newest change that it blames. Plans of older versions have none.
#[must_use]
pub fn suspect_url(plan: &Plan) -> Option<&str> {
    // The suspects are the first list. Later lists cite pods, and a wrapped line there can look like a link.
    let mut paragraphs = plan.message.split("\n\n");
    let (_, items) = paragraphs.find_map(|paragraph| paragraph.split_once("\n  - "))?;
    let suspects = &plan.undoes().suspects;
    if !suspects
        .iter()
        .any(|suspect| items.starts_with(suspect.short()))
    {
        return None;
    }
    items.lines().rev().find_map(|line| {
        let url = line.strip_prefix(PULL_REQUEST_LABEL);
        url.or_else(|| line.strip_prefix(COMMIT_LABEL))
    })
}

fn these_changes(revert: &Revert<'_>) -> String {
    match revert.suspects.len() {
        1 => "this change".to_owned(),
        count => format!("these {count} changes"),
    }
}

/// Writes the suspects and the reasons against them, and returns the lines with their links.
fn write_blame(text: &mut String, case: &Case<'_>, revert: &Revert<'_>) -> Vec<String> {
    let is_leak = case.incident.class.signal().is_some();
    let cause = if is_leak { Cause::Leak } else { Cause::Change };
    let mut hypotheses = diagnose(case).hypotheses.into_iter();
    let hypothesis = hypotheses.find(|hypothesis| hypothesis.cause == cause);
    let confidence = hypothesis.as_ref().map_or_else(String::new, |hypothesis| {
        format!(" ({} confidence)", hypothesis.confidence.as_percent())
    });
    let changes = these_changes(revert);
    let among = if revert.suspects.len() == 1 {
        ""
    } else {
        "among "
    };
    let heading = match case.basis {
        _ if is_leak => format!("The leak began with {changes}:"),
        Basis::Verified => format!("The likely cause is {among}{changes}{confidence}:"),
        Basis::Earlier => format!(
            "The failing revision was healthy at first, so the cause is not proven. It may be {among}{changes}{confidence}:"
        ),
    };
    let links = write_suspects(text, case, &heading, revert);
    if let Some(hypothesis) = hypothesis {
        write_reasons(text, case, &hypothesis);
    }
    links
}

/// Returns the lines with links.
fn write_suspects(
    text: &mut String,
    case: &Case<'_>,
    heading: &str,
    revert: &Revert<'_>,
) -> Vec<String> {
    paragraph(text, heading);
    let mut links = Vec::new();
    for commit in revert.suspects.iter().take(MAX_SUSPECTS) {
        wrap_with(text, "  - ", TITLE_INDENT, &described(commit));
        if let Some(link) = case.git_host.map(|host| host.link(commit)) {
            let label = link
                .pull_request
                .map_or(COMMIT_LABEL, |_| PULL_REQUEST_LABEL);
            let line = format!("{label}{}\n", link.url);
            text.push_str(&line);
            links.push(line);
        }
    }
    let more = revert.suspects.len().saturating_sub(MAX_SUSPECTS);
    if more > 0 {
        let _ = writeln!(text, "  - and {}", counted(more, "more commit"));
    }
    links
}

/// `1a2b3c4d "Release web 2" by Ada`.
fn described(commit: &Commit) -> String {
    let mut text = commit.revision.short().to_owned();
    let title = quoted(&quote(&change_title(commit)));
    if !title.is_empty() {
        let _ = write!(text, " \"{title}\"");
    }
    let author = quoted(&quote(commit.author.split(" <").next().unwrap_or_default()));
    if !author.is_empty() {
        let _ = write!(text, " by {author}");
    }
    text
}

fn write_figures(text: &mut String, case: &Case<'_>) {
    let mut incident = case.incident.clone();
    account::update_figures(&mut incident, case.statuses);
    let figures = account::figures(&incident).into_iter();
    let figures =
        figures.map(|row| format!("{}: {} before, {} after", row.name, row.before, row.after));
    list(
        text,
        "Before and after the failure began:",
        &figures.collect::<Vec<_>>(),
    );
}

/// Writes the evidence that the figures lack. That from pods comes first, because the diff shows the templates.
fn write_evidence(text: &mut String, case: &Case<'_>) {
    let evidence = blamed(case).flat_map(|(_, finding)| &finding.symptom.evidence);
    let mut evidence: Vec<&Evidence> = evidence
        .filter(|item| !account::is_figure(&item.text))
        .collect();
    evidence.sort_by_key(|item| item.object.kind != "Pod");
    let mut known = BTreeSet::new();
    evidence.retain(|item| known.insert(&item.text));
    let lines = evidence.iter().take(MAX_EVIDENCE);
    let lines =
        lines.map(|item| format!("{} {}: {}", item.object.kind, item.object.name, item.text));
    list(text, "Evidence:", &lines.collect::<Vec<_>>());
}

fn describe_change(case: &Case<'_>, revert: &Revert<'_>, plan: &Plan) -> String {
    let from = case.history.from.short();
    let revision = match case.basis {
        _ if case.incident.request.is_some() => from.to_owned(),
        _ if case.incident.class.signal().is_some() => {
            format!("{from}, the last revision without the leak")
        }
        Basis::Verified => format!("{from}, the last healthy revision"),
        Basis::Earlier => format!("{from}, the healthy revision before"),
    };
    let files = counted(plan.edits.len(), "file");
    let mut sentences = vec![if revert.is_partial {
        format!(
            "This commit restores parts of {files} to {revision}. The other changes there stay."
        )
    } else {
        format!("This commit restores {files} to {revision}.")
    }];
    if !revert.kept_fixes.is_empty() {
        sentences.push(format!(
            "It keeps {}, which changed other fields after the failure began. That combination has never run, so regraft verifies it like any release.",
            short_revisions(&revert.kept_fixes)
        ));
    }
    let others = revert
        .touched
        .iter()
        .filter(|touched| !revert.failing.contains(&touched.key));
    let others = others.map(|touched| match touched.how {
        Touch::Changes => format!("changes {}", touched.key),
        Touch::Creates => format!("recreates {}", touched.key),
        Touch::Deletes => format!("deletes {}", touched.key),
    });
    let others: Vec<String> = others.collect();
    if !others.is_empty() {
        sentences.push(format!(
            "It also {}.",
            statement(&listed(others.into_iter()))
        ));
    }
    let repaired: Vec<_> = plan
        .undoes()
        .also_restores
        .keys()
        .map(|name| name.as_str())
        .collect();
    if !repaired.is_empty() {
        sentences.push(format!(
            "It also repairs {}.",
            statement(&in_words(&repaired))
        ));
    }
    sentences.join(" ")
}

/// Says what keeps a bot from pushing the release again.
fn write_bot(text: &mut String, plan: &Plan) {
    let Some(release) = plan.action.bot_release() else {
        return;
    };
    let (author, versions) = (quoted(&release.author), bots::named(release));
    let mut sentences = Vec::new();
    if let Some(first) = &release.repeats {
        sentences.push(format!("{author} pushed {versions} again after {first}. regraft will not revert it a third time."));
    }
    if !release.edits.is_empty() {
        let paths: Vec<_> = release.edits.iter().map(|edit| &edit.path).collect();
        let paths = quote(&in_words(&paths));
        sentences.push(format!(
            "This commit also tells {author} to skip {versions}, in {paths}."
        ));
    }
    if let Some(advice) = &release.advice {
        sentences.push(format!("To keep {author} from pushing it again, {advice}."));
    }
    paragraph(text, &sentences.join(" "));
}
