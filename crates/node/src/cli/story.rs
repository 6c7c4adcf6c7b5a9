//! The story of one incident, as a person reads it.

use super::listing::{self, Look};
use super::page::Page;

use regraft_api::{
    HASH_CHARS_SHOWN, IncidentDocument, Repair, Situation, Story, after_colon, answered, delivered,
    standing,
};
use regraft_model::Cause;
use regraft_model::finding::{Change, FailureClass, Finding};
use regraft_model::incident::{Grade, Incident};
use regraft_model::plan::{Action, Answer, Guard, GuardResult, Plan, Rejected};

use regraft_model::text::quoted;
use regraft_model::time::Timestamp;

/// Most lines of a committed diff in a summary.
const MAX_LINES: usize = 12;

/// How much of an incident is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// What a review needs, on one screen.
    Summary,
    All,
}

/// One incident, from what was seen to what comes next.
pub(super) fn incident(
    document: &IncidentDocument,
    situation: &Situation,
    look: Look,
    extent: Extent,
) -> String {
    let incident = &document.incident;
    let story = Story::of(document);
    let mut out = Page::new(look.width);
    out.line(&format!("Incident {}", incident.id));
    out.line(&format!("  {}", story.title));
    out.field("Status", standing(incident, look.now));
    if let Some(mode) = document.mode {
        out.field("Mode", mode);
    }
    if !incident.repository.as_str().is_empty() {
        let (repository, branch) = (&incident.repository, &incident.branch);
        out.field("Repository", format!("{repository}, branch {branch}"));
    }
    if let Some(deployer) = &story.deployer {
        out.field("Deployed by", deployer);
    }
    if extent == Extent::All {
        out.field("Handled by", format!("member {}", incident.executor));
    }
    if let Some(unresolved) = story.unresolved {
        out.line(&format!("  ! {}", listing::unresolved(unresolved)));
    }
    impact(&mut out, &story, situation);
    out.heading(&story.headline);
    cause(&mut out, &story);
    if !story.experiment.is_empty() {
        out.line(&format!(
            "  This happened during an experiment: {}",
            story.experiment
        ));
    }
    match extent {
        Extent::Summary => summary(&mut out, document, &story),
        Extent::All => details(&mut out, document, &story),
    }
    out.heading("What comes next");
    out.line(&format!("  {}", story.next));
    commands(&mut out, &story, situation);
    if extent == Extent::Summary {
        out.whole(&format!(
            "  {:<14}regraft describe incident {} --all",
            "Full details", incident.id
        ));
    }
    out.into_text()
}

/// The likely cause with its links, and what a reviewer must know.
fn cause(out: &mut Page, story: &Story) {
    let account = &story.account;
    if !account.cause.is_empty() {
        out.line(&format!("  {}", account.cause));
    }
    for suspect in &story.suspects {
        if let Some(link) = &suspect.link {
            let page = link
                .pull_request
                .map_or("Commit", |_| "Pull request of commit");
            out.whole(&format!(
                "  {page} {}: {}",
                suspect.revision.short(),
                link.url
            ));
        }
    }
    let notes = account.caveats.iter().chain([&account.obstacle]);
    for note in notes.filter(|note| !note.is_empty()) {
        out.line(&format!("  {note}"));
    }
}

fn figures(out: &mut Page, story: &Story) {
    if !story.account.figures.is_empty() {
        out.heading("Before and after the failure began");
    }
    for row in &story.account.figures {
        out.line(&format!(
            "  {}: {} before, {} after",
            row.name, row.before, row.after
        ));
    }
}

fn repair_link(out: &mut Page, document: &IncidentDocument) {
    if let Some(pull) = &document.pull_request {
        out.whole(&format!(
            "  regraft's pull request with this repair: {}",
            pull.url
        ));
    }
}

fn summary(out: &mut Page, document: &IncidentDocument, story: &Story) {
    let findings = document
        .incident
        .targets
        .values()
        .flatten()
        .flat_map(|finding| &finding.symptom.evidence);
    let first = findings.min_by_key(|evidence| evidence.object.kind != "Pod");
    if let Some(evidence) = first
        && story.account.figures.is_empty()
        && !story.why.contains(&evidence.text)
    {
        out.line(&format!(
            "  {}{}",
            evidence.object,
            after_colon(&quoted(&evidence.text))
        ));
    }
    let account = &story.account;
    if !story.suspects.is_empty() && !account.confidence.is_empty() {
        out.heading(&format!(
            "Why regraft believes this ({} confidence)",
            account.confidence
        ));
        for reason in &account.reasons {
            out.line(&format!("  {reason}"));
        }
        for doubt in &account.doubts {
            out.line(&format!("  But: {doubt}"));
        }
    } else if let Some(causes) = &story.diagnosis
        && causes.cause != Cause::Unknown
        && !story.why.contains(&causes.summary)
    {
        out.line(&format!("  {}", causes.summary));
    }
    figures(out, story);
    attempts(out, story);
    if let Some(repair) = &story.repair {
        let commit = repair
            .commit
            .as_ref()
            .map(|commit| format!(" {}", commit.short()));
        out.heading(&format!(
            "Repair{}: {}",
            commit.unwrap_or_default(),
            repair.subject
        ));
        repair_link(out, document);
        let is_header = |line: &&str| {
            ["diff --git ", "index "]
                .iter()
                .any(|start| line.starts_with(start))
        };
        let mut values = repair.rendered.iter().filter_map(|line| {
            let line = line.trim_start();
            line.strip_prefix("- ").or(line.strip_prefix("+ "))
        });
        let repeats_diff =
            values.clone().count() == 2 && values.all(|value| repair.diff.contains(value));
        let rendered = repair.rendered.iter().filter(|_| !repeats_diff);
        let diff = repair.diff.lines().filter(|line| !is_header(line));
        let mut lines = Vec::from_iter(diff.chain(rendered.map(String::as_str)));
        // Nobody should approve a diff of which they saw only a part.
        let shown = if repair.commit.is_some() {
            MAX_LINES
        } else {
            lines.len()
        };
        if lines.len() > shown {
            lines.retain(|line| !line.starts_with(' ') || !repair.diff.contains(line));
        }
        lines
            .iter()
            .take(shown)
            .for_each(|line| out.whole(&format!("    {line}")));
        if lines.len() > shown {
            out.line(&format!("    ({} more lines)", lines.len() - shown));
        }
    }
    // The headline and the field Mode already say what the mode does to the repair.
    let objections = story
        .guards
        .iter()
        .filter(|result| result.answer != Answer::Passed && result.guard != Guard::Mode);
    guards(out, &objections.cloned().collect::<Vec<_>>(), &[]);
}

fn details(out: &mut Page, document: &IncidentDocument, story: &Story) {
    let incident = &document.incident;
    figures(out, story);
    timeline(out, story);
    evidence(out, incident);
    diagnosis(out, story);
    attempts(out, story);
    match incident.plan.as_ref().zip(story.repair.as_ref()) {
        Some((plan, repair)) => self::plan(out, plan, repair),
        None if !story.attempts.is_empty() => {}
        None => {
            let what = match incident.is_open() {
                true => "No plan yet",
                false => "No plan was made",
            };
            out.heading(what);
        }
    }
    repair_link(out, document);
    guards(out, &story.guards, &story.rejected);
    if let Some(lock) = &document.lock {
        out.heading("Lock");
        out.line(&format!(
            "  this repair has locked {} until {}",
            lock.scope, lock.expires_at
        ));
    }
    if let Some(hindsight) = &story.hindsight {
        out.heading("Hindsight");
        let answer = match hindsight.grade {
            Grade::Right => "Yes",
            Grade::Wrong => "No",
            Grade::Unknown => "Unknown",
        };
        let message = &hindsight.message;
        out.line(&format!("  Was the last repair right? {answer}: {message}"));
    }
}

/// The symptom comes first: request metrics alone say nothing of crashing pods.
fn impact(out: &mut Page, story: &Story, situation: &Situation) {
    let symptom = &story.account.impact;
    if !symptom.is_empty() || !situation.impact.is_empty() {
        out.heading("Impact");
    }
    if !symptom.is_empty() {
        out.line(&format!("  {symptom}"));
    }
    for row in &situation.impact {
        let workload = row.workload.qualified_name();
        out.line(&format!(
            "  {workload} in {}: {}",
            row.cluster,
            row.summary()
        ));
    }
    for call in situation.calls.iter().filter(|call| call.is_failing) {
        out.line(&format!(
            "  The failure affects calls from {} to {}.",
            call.from, call.to
        ));
    }
}

/// What the person on call can do now.
fn commands(out: &mut Page, story: &Story, situation: &Situation) {
    let (id, name) = (&story.id, &story.application);
    if let Some(person) = &story.acknowledged_by {
        out.line(&format!("  {person} has acknowledged this incident."));
    }
    let hash = story
        .repair
        .as_ref()
        .and_then(|repair| repair.diff_hash.get(..HASH_CHARS_SHOWN));
    let (is_live, do_now) = (
        situation.can_acknowledge || story.acknowledged_by.is_some(),
        situation.can_do_now && situation.can_retry,
    );
    // A container that never starts has no log.
    let never_starts = [FailureClass::ImagePull, FailureClass::ContainerConfig];
    let details = if never_starts.map(Into::into).contains(&story.class) {
        "events"
    } else {
        "logs"
    };
    for (is_possible, purpose, command) in [
        (
            do_now,
            "Do it now",
            format!("regraft retry {id} --diff {}", hash.unwrap_or_default()),
        ),
        (
            situation.can_retry,
            "Try again",
            format!("regraft retry {id}"),
        ),
        (
            situation.can_acknowledge,
            "Acknowledge",
            format!("regraft acknowledge {id}"),
        ),
        (
            is_live && !situation.impact.is_empty(),
            "See the pods",
            format!("regraft tree {name}; regraft {details} {name}"),
        ),
    ] {
        if is_possible {
            out.whole(&format!("  {purpose:<14}{command}"));
        }
    }
    for link in &situation.links {
        out.whole(&format!("  {}: {}", link.title, link.url));
    }
}

fn timeline(out: &mut Page, story: &Story) {
    out.heading("Timeline");
    // Each commit to a busy branch makes regraft plan the same step again.
    let mut steps = Vec::from_iter(&story.timeline);
    steps.dedup_by_key(|step| (&step.actor, &step.reason, &step.message));
    for step in steps {
        let seconds = incident_seconds(story.opened_at, step.at);
        out.row(
            &format!("  {} {seconds:>9}  {:<18} ", step.at, step.reason),
            &format!("{} ({})", step.message, step.actor),
        );
    }
}

fn incident_seconds(opened: Timestamp, at: Timestamp) -> String {
    let ms = at.0.saturating_sub(opened.0);
    format!(
        "{}{}.{:03}s",
        if ms < 0 { "-" } else { "+" },
        ms.abs() / 1000,
        ms.abs() % 1000
    )
}

fn evidence(out: &mut Page, incident: &Incident) {
    out.heading("Evidence");
    out.line(&format!(
        "  first seen while the branch was at commit {}",
        incident.seen_at.short()
    ));
    signals(out, incident);
    for (cluster, findings) in &incident.targets {
        for finding in findings {
            let Finding {
                symptom,
                since,
                change,
                ..
            } = finding;
            out.line(&format!(
                "  {cluster}: {} fails with {} since {since}",
                finding.failing(),
                symptom.class
            ));
            // The finding of an outage says only whether a commit is blamed.
            if finding.outage.is_none() {
                out.line(match change {
                    Change::Changed => "    its manifests changed after it was last healthy",
                    Change::Unchanged => {
                        "    its manifests have not changed since it was last healthy"
                    }
                    Change::Unknown => {
                        "    regraft cannot tell whether a change of its manifests is the cause"
                    }
                });
            }
            for evidence in &symptom.evidence {
                out.line(&format!(
                    "    {} {}{}",
                    evidence.object,
                    evidence.field,
                    after_colon(&quoted(&evidence.text))
                ));
            }
        }
    }
}

/// What metrics say, which is no failure.
fn signals(out: &mut Page, incident: &Incident) {
    for (cluster, signals) in &incident.signals {
        for signal in signals {
            out.line(&format!(
                "  {cluster}: {} since {}: {}",
                signal.workload,
                signal.since,
                quoted(&signal.evidence)
            ));
        }
    }
}

fn diagnosis(out: &mut Page, story: &Story) {
    if let Some(causes) = &story.diagnosis {
        out.heading("Diagnosis");
        out.line(&format!("  {}", causes.summary));
        out.notes("  ", &causes.lines().join("\n"));
    }
}

fn attempts(out: &mut Page, story: &Story) {
    if !story.attempts.is_empty() {
        out.heading("Earlier attempts");
    }
    for attempt in &story.attempts {
        out.line(&format!("  {}", attempt.line()));
    }
}

fn plan(out: &mut Page, plan: &Plan, repair: &Repair) {
    let whereto = delivered(plan.delivery);
    out.heading(&format!("Plan {}: {} {whereto}", plan.id, plan.action));
    out.line(&format!("  {}", repair.change));
    out.line(&format!("  based on commit {}", plan.parent.short()));
    if !repair.rule.is_empty() {
        out.line(&format!("  chosen by the rule {}", repair.rule));
    }
    for suspect in &plan.undoes().suspects {
        out.line(&format!("  undoes {}", suspect.0));
    }
    if let Some(commit) = &repair.commit {
        out.line(&format!("  committed as {}", commit.0));
    }
    out.line(&format!("  hash of the diff: {}", plan.diff_hash));
    if repair.diff.is_empty() {
        for edit in &plan.commit_edits() {
            let what = match (&plan.action, &edit.after) {
                (Action::Rollback(_), Some(_)) => "restores",
                (_, None) => "deletes",
                _ => "changes",
            };
            out.line(&format!("  {what} {}", edit.path));
        }
    }
    for diff_line in repair.diff.lines() {
        out.whole(&format!("    {diff_line}"));
    }
    for (index, line) in repair.rendered.iter().enumerate() {
        if index == 0 {
            out.heading("Rendered difference");
        }
        out.whole(&format!("  {line}"));
    }
}

/// What was asked and what was thought of; nothing where nothing was.
fn guards(out: &mut Page, guards: &[GuardResult], rejected: &[Rejected]) {
    if guards.is_empty() && rejected.is_empty() {
        return;
    }
    out.heading("Guards (safety checks)");
    for guard in guards {
        let answer = answered(&guard.answer);
        let head = format!("  {:<18} {answer:<9} ", guard.guard.to_string());
        out.row(&head, &guard.message);
    }
    if !rejected.is_empty() {
        out.heading("Rejected alternatives");
    }
    for rejected in rejected {
        out.line(&format!("  {}: {}", rejected.alternative, rejected.message));
    }
}
