//! The commit message of a rollback: the failure, the suspects, and how to veto. It fits on a screen; the incident has the rest.
//!
//! Guarantees: the trailers are the last paragraph, and contain no foreign text. Text from clusters and commits is indented, on
//! one line, redacted and bounded, so it cannot be a trailer. No text before the trailers skips CI or refers to an issue.

pub(crate) mod notes;
pub(crate) mod values;

use crate::bots;
use crate::case::{Basis, Case};
use crate::difference;
use crate::directives::defused;
use crate::explain::blamed;
use crate::guards::signals_of;
use crate::hooks;
use crate::ladder::owed;
use crate::revert::Revert;
pub(crate) use regraft_model::git::{INCIDENT_TRAILER, INSTALLATION_TRAILER, PLAN_TRAILER};
use regraft_model::plan::{Action, Answer, Delivery, Footprint, Purpose, Touch};
use regraft_model::sources::is_commit_id;
use regraft_model::text::{counted, one_line, printable, quoted, redact, truncate};
use regraft_model::{ClusterName, Commit, Evidence, Guard, Mode, ObjectKey, Plan, SignalClass};
use std::collections::BTreeSet;
use std::fmt::Write as _;

pub(crate) const ACTION_TRAILER: &str = "Regraft-Action";
pub(crate) const REVERTS_TRAILER: &str = "Regraft-Reverts";

/// Longest subject, as `git log --oneline` and forges show it whole.
pub(crate) const MAX_SUBJECT_CHARS: usize = 72;
/// Where prose wraps.
const WRAP_CHARS: usize = 72;
/// Most lines of evidence; the incident has all of it.
const MAX_EVIDENCE: usize = 3;
/// Most suspects described; all of them are in the trailers.
const MAX_SUSPECTS: usize = 3;
/// Most objects named that change beside the failing ones; all of them are in the diff.
const MAX_OTHERS: usize = 3;
/// Most reasons named for needing an approval.
const MAX_REASONS: usize = 3;
/// Longest quoted text in bytes.
const MAX_QUOTE_BYTES: usize = 200;

/// The whole message of a plan. Its guards and edits must be final.
pub(crate) fn write(case: &Case<'_>, revert: &Revert<'_>, plan: &Plan) -> String {
    let mut text = subject(case, revert, plan);
    text.push_str("\n\n");
    write_failure(&mut text, case, revert);
    write_blame(&mut text, case, plan);
    write_suspects(&mut text, case, revert);
    write_other_repaired(&mut text, plan);
    write_bot(&mut text, plan);
    hooks::write(&mut text, revert);
    difference::write(&mut text, case, plan);
    write_approval(&mut text, case, plan);
    write_veto_hint(&mut text, case, plan);
    finish(&text, plan)
}

/// The whole message of a plan that takes a rollback back.
pub(crate) fn write_take_back(case: &Case<'_>, plan: &Plan) -> String {
    let Some(attempt) = owed(case.incident) else {
        return String::new();
    };
    let application = one_line(case.application.name.as_str());
    let mut text = format!(
        "heal({application}): take back the rollback {}\n\n",
        attempt.committed.short()
    );
    wrap(
        &mut text,
        "",
        &format!(
            "{}. This commit restores what that rollback reverted.",
            quote(&attempt.result)
        ),
    );
    difference::write(&mut text, case, plan);
    write_approval(&mut text, case, plan);
    write_veto_hint(&mut text, case, plan);
    finish(&text, plan)
}

/// Ends the message of any plan: it defuses the subject and the body, and adds the trailers.
pub(crate) fn finish(text: &str, plan: &Plan) -> String {
    let (subject, body) = text.split_once('\n').unwrap_or((text, ""));
    let subject = cut(&defused(subject), MAX_SUBJECT_CHARS);
    format!("{subject}\n{}{}", defused(body), trailers(plan))
}

/// The trailers of a plan, exactly as they end its message.
pub(crate) fn trailers(plan: &Plan) -> String {
    let mut text = format!(
        "{PLAN_TRAILER}: {}\n{INCIDENT_TRAILER}: {}\n{INSTALLATION_TRAILER}: {}\n{ACTION_TRAILER}: {}\n",
        one_line(plan.id.as_str()),
        one_line(plan.incident.as_str()),
        one_line(&plan.installation),
        plan.action
    );
    let reverted = match plan.action.footprint() {
        Footprint::Files(files) => files.suspects.as_slice(),
        Footprint::Value(_) | Footprint::Operation(_) => &[],
    };
    for suspect in reverted {
        let _ = writeln!(text, "{REVERTS_TRAILER}: {}", one_line(&suspect.0));
    }
    text
}

fn subject(case: &Case<'_>, revert: &Revert<'_>, plan: &Plan) -> String {
    let application = one_line(case.application.name.as_str());
    let to = plan.undoes().restores.short();
    let below = |path: &str| {
        path.strip_prefix(&format!("{}/", case.application.path))
            .unwrap_or(path)
            .to_owned()
    };
    let mut candidates = Vec::new();
    match plan.edits.as_slice() {
        [edit] => candidates.push(below(&edit.path)),
        _ => candidates.extend(revert.failing.iter().next().map(|key| key.name.clone())),
    }
    candidates.push(counted(plan.edits.len(), "file"));
    let undone = match revert.suspects.as_slice() {
        [suspect] => suspect.revision.short().to_owned(),
        suspects => counted(suspects.len(), "commit"),
    };
    let action = |object: &str| {
        if revert.is_partial {
            format!("undo {undone} in {object}")
        } else {
            format!("restore {object} to {to}")
        }
    };
    telling_actions(case, revert, plan)
        .into_iter()
        .chain(candidates.iter().map(|object| action(object)))
        .map(|action| one_line(&format!("revert({application}): {action}")))
        .find(|subject| subject.chars().count() <= MAX_SUBJECT_CHARS)
        .unwrap_or_else(|| {
            let cut: String = application.chars().take(MAX_SUBJECT_CHARS / 2).collect();
            format!("revert({cut}…): {}", action("files"))
        })
}

/// Names a revert by its versions, or else by the subject of its suspect. The best comes first.
fn telling_actions(case: &Case<'_>, revert: &Revert<'_>, plan: &Plan) -> Vec<String> {
    let tag = |tag: &str| {
        if is_commit_id(tag) {
            format!("{tag:.8}")
        } else {
            tag.to_owned()
        }
    };
    let versions = plan.undoes().versions.iter().filter_map(|change| {
        Some(format!(
            "{} {} → {}",
            change.to.title(),
            tag(&change.to.tag),
            tag(change.from.as_ref()?)
        ))
    });
    let (versions, mut actions) = (Vec::from_iter(versions), Vec::new());
    if let [first, others @ ..] = versions.as_slice() {
        actions.push(format!("restore {}", versions.join(", ")));
        actions.push(format!("restore {first}, and {} more", others.len()));
    }
    // The replay of an older decision must give its old message.
    if let ([suspect], Some(_)) = (revert.suspects.as_slice(), &case.incident.details)
        && !suspect.subject().is_empty()
    {
        let room = MAX_SUBJECT_CHARS
            .saturating_sub(format!("revert({}): undo ''", case.application.name).len());
        actions.push(format!(
            "undo \"{}\"",
            cut(
                &quoted(&quote(&suspect.short_subject())),
                room.max(MAX_SUBJECT_CHARS / 4)
            )
        ));
    }
    actions
}

/// Writes a workload's signals, by cluster.
pub(crate) fn write_signals(
    text: &mut String,
    case: &Case<'_>,
    class: SignalClass,
    workload: &ObjectKey,
) {
    let signals = signals_of(case, class).filter(|(_, signal)| signal.workload == *workload);
    for (cluster, signal) in signals {
        let since = signal.since.to_rfc3339();
        let seen = format!("{cluster}, since {since}: {}.", quote(&signal.evidence));
        wrap(text, "", &seen);
    }
}

fn write_failure(text: &mut String, case: &Case<'_>, revert: &Revert<'_>) {
    if let Some(request) = &case.incident.request {
        let asked = format!("{} asked for this rollback.", quote(&request.actor));
        wrap(text, "", &asked);
        if !request.reason.is_empty() {
            wrap(text, "    ", &quote(&request.reason));
        }
        return;
    }
    if let Some(class) = case.incident.class.signal() {
        let leaking = revert.failing.iter();
        leaking.for_each(|workload| write_signals(text, case, class, workload));
        return;
    }
    let failing = BTreeSet::from_iter(blamed(case).map(|(_, finding)| finding.failing()));
    let workloads: Vec<_> = failing.iter().map(ToString::to_string).collect();
    let clusters: Vec<_> = case
        .incident
        .targets
        .keys()
        .map(ClusterName::as_str)
        .collect();
    let verb = if workloads.len() == 1 {
        "fails"
    } else {
        "fail"
    };
    let findings = || blamed(case).map(|(_, finding)| finding);
    let since = findings().map(|finding| finding.since).min();
    let since = since.map_or_else(String::new, |since| {
        format!(" since {}", since.to_rfc3339())
    });
    wrap(
        text,
        "",
        &format!(
            "{} {verb} with {} in {}{since}:",
            in_words(&workloads),
            case.incident.class,
            in_words(&clusters)
        ),
    );
    // Evidence from pods comes first: templates are in the diff.
    let mut seen: Vec<&Evidence> = findings()
        .flat_map(|finding| &finding.symptom.evidence)
        .collect();
    seen.sort_by_key(|seen| seen.object.kind != "Pod");
    let mut known = BTreeSet::new();
    seen.retain(|seen| known.insert(&seen.text));
    for seen in seen.into_iter().take(MAX_EVIDENCE) {
        let Evidence {
            object,
            text: detail,
            ..
        } = seen;
        let line = quote(&format!("{} {}: {detail}", object.kind, object.name));
        let _ = writeln!(text, "    {}", cut(&line, WRAP_CHARS - 4));
    }
}

/// Says what ties a commit to an outage: the failing service may belong to another application.
fn write_blame(text: &mut String, case: &Case<'_>, plan: &Plan) {
    let mut results = plan.guards.iter().filter(|_| case.incident.is_outage());
    if let Some(evidence) =
        results.find(|result| (result.guard, result.answer) == (Guard::Evidence, Answer::Passed))
    {
        text.push('\n');
        wrap(
            text,
            "",
            &format!(
                "Judging by the calls between services, {}.",
                printable(&one_line(&evidence.message))
            ),
        );
    }
}

fn write_suspects(text: &mut String, case: &Case<'_>, revert: &Revert<'_>) {
    let why = match case.basis {
        _ if case.incident.class.signal().is_some() => format!(
            "The last revision without the leak is {}. This commit undoes:",
            case.history.from.short()
        ),
        _ if case.incident.request.is_some() => format!(
            "It goes back to {}. This commit undoes:",
            case.history.from.short()
        ),
        Basis::Verified => format!(
            "The last healthy revision is {}. This commit undoes:",
            case.history.from.short()
        ),
        Basis::Earlier => "What runs now was healthy before, so no commit is proven to be the cause. This commit undoes \
                           what may have caused it:"
            .to_owned(),
    };
    text.push('\n');
    wrap(text, "", &why);
    for commit in revert.suspects.iter().take(MAX_SUSPECTS) {
        let _ = writeln!(text, "    {}", cut(&described(commit), WRAP_CHARS - 4));
    }
    let more = revert.suspects.len().saturating_sub(MAX_SUSPECTS);
    if more > 0 {
        let _ = writeln!(text, "    and {more} more");
    }
    if revert.is_partial {
        wrap(text, "", "The other changes in these files stay.");
    }
    let others = revert.touched.iter();
    let others: Vec<String> = others
        .filter(|touched| !revert.failing.contains(&touched.key))
        .map(|touched| match touched.how {
            Touch::Changes => touched.key.to_string(),
            Touch::Creates => format!("{} (comes back)", touched.key),
            Touch::Deletes => format!("{} (deleted)", touched.key),
        })
        .collect();
    let more = match others.len().saturating_sub(MAX_OTHERS) {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    if !others.is_empty() {
        let named = others[..others.len().min(MAX_OTHERS)].join(", ");
        wrap(
            text,
            "",
            &format!("Other objects that change: {}{more}.", quote(&named)),
        );
    }
}

fn write_other_repaired(text: &mut String, plan: &Plan) {
    let others: Vec<_> = plan
        .undoes()
        .also_restores
        .keys()
        .map(|name| name.as_str())
        .collect();
    if !others.is_empty() {
        wrap(
            text,
            "",
            &format!("It also repairs {}.", quote(&in_words(&others))),
        );
    }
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
        let paths = Vec::from_iter(release.edits.iter().map(|edit| &edit.path));
        let paths = quote(&in_words(&paths));
        sentences.push(format!(
            "This commit also tells {author} to skip {versions}, in {paths}."
        ));
    }
    if let Some(advice) = &release.advice {
        sentences.push(format!("To keep {author} from pushing it again, {advice}."));
    }
    if !sentences.is_empty() {
        text.push('\n');
        wrap(text, "", &sentences.join(" "));
    }
}

/// Writes which clusters the decision lacks, and why the plan needs an approval, or who gave it.
pub(crate) fn write_approval(text: &mut String, case: &Case<'_>, plan: &Plan) {
    let away = Vec::from_iter(crate::guards::away(case).map(ClusterName::as_str));
    if !away.is_empty() {
        text.push('\n');
        wrap(
            text,
            "",
            &format!(
                "regraft cannot see {}, and decided on the other clusters.",
                in_words(&away)
            ),
        );
    }
    let open = plan
        .guards
        .iter()
        .filter(|result| result.answer == Answer::Propose);
    let open: Vec<String> = open.map(|guard| quote(&guard.message)).collect();
    let approval = case.incident.approval.as_ref();
    if open.is_empty() {
        // In the mode `observe`, no guard asks for the approval.
        let is_asked = plan.mode == Mode::Observe && plan.delivery == Delivery::Push;
        if let Some(approval) = approval.filter(|_| is_asked && case.incident.request.is_none()) {
            text.push('\n');
            wrap(
                text,
                "",
                &format!("{} asked for this repair.", quote(&approval.actor)),
            );
        }
        return;
    }
    text.push('\n');
    match approval.filter(|_| plan.delivery == Delivery::Push) {
        Some(approval) if !approval.is_by_person() => {
            wrap(
                text,
                "",
                "Nobody answered in time, and the policy lets it proceed:",
            );
        }
        Some(approval) => wrap(
            text,
            "",
            &format!("Approved by {}:", quote(&approval.actor)),
        ),
        None => wrap(text, "", "This needs approval because:"),
    }
    for reason in open.iter().take(MAX_REASONS) {
        wrap_with(text, "- ", "  ", reason);
    }
}

/// How long a veto of a change of one value holds.
pub(crate) fn veto_duration(action: &Action) -> String {
    match action {
        Action::Rollback(_) => String::new(),
        Action::Scale(scale) => match scale.purpose {
            Purpose::Forecast if scale.to > scale.from => "until the next day".to_owned(),
            Purpose::Schedule if scale.to > scale.from => {
                "until the schedule starts again".to_owned()
            }
            _ => format!("while Git asks for {}", scale.in_words(scale.from)),
        },
        Action::Restart(restart) => format!("while the images are {}", restart.images),
        Action::MemoryLimit(limit) => format!("while the limit in Git is {}", limit.from),
        Action::Set(_) => "while Git has the same values".to_owned(),
        Action::Operate(operation) => format!("for {}", operation.task.subject()),
        Action::TakeBack(back) if back.values.is_empty() => "at all".to_owned(),
        Action::TakeBack(_) => "while Git has the same value".to_owned(),
    }
}

pub(crate) fn write_veto_hint(text: &mut String, case: &Case<'_>, plan: &Plan) {
    text.push('\n');
    let incident = &case.incident.id;
    let never = match &plan.action {
        Action::Rollback(_) => "regraft then never repeats this repair".to_owned(),
        Action::TakeBack(back) if back.files.is_some() => {
            "the rollback then stays in place".to_owned()
        }
        Action::Operate(operation) => format!(
            "regraft then never repeats this operation on {}",
            operation.task.subject()
        ),
        action => format!("regraft then does not repeat it {}", veto_duration(action)),
    };
    let words = match plan.delivery {
        Delivery::Push | Delivery::Observe => format!(
            "To veto, `git revert` this commit; {never}. Details: `regraft describe incident {incident}`."
        ),
        Delivery::Propose => format!(
            "To accept, merge this commit or run `regraft approve {incident} --diff {}`. To veto, run `regraft veto {incident} --reason \
             WHY`. Details: `regraft describe incident {incident}`.",
            plan.diff_hash.get(..12).unwrap_or(&plan.diff_hash),
        ),
    };
    wrap(text, "", &words);
    text.push('\n');
}

fn described(commit: &Commit) -> String {
    let subject = match commit.short_subject() {
        subject if subject.is_empty() => "(no subject)".to_owned(),
        subject => subject,
    };
    format!(
        "{} {} ({})",
        commit.revision.short(),
        defused(&quoted(&quote(&subject))),
        quoted(&quote(&commit.author))
    )
}

/// Foreign text, made safe: one line, redacted, bounded.
pub(crate) fn quote(text: &str) -> String {
    truncate(&printable(&redact(&one_line(text))), MAX_QUOTE_BYTES)
}

pub(crate) fn in_words<T: AsRef<str>>(names: &[T]) -> String {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    match names.as_slice() {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [all @ .., last] => format!("{} and {last}", all.join(", ")),
    }
}

/// Truncates text to a number of characters, so that it fits on one line.
pub(crate) fn cut(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        None => text.to_owned(),
        Some(_) => text.chars().take(max_chars - 1).chain(['…']).collect(),
    }
}

pub(crate) fn wrap(text: &mut String, indent: &str, words: &str) {
    wrap_with(text, indent, indent, words);
}

fn wrap_with(text: &mut String, first: &str, rest: &str, words: &str) {
    let mut width = 0;
    for word in words.split_whitespace() {
        let length = word.chars().count();
        if width == 0 {
            text.push_str(first);
            width = first.chars().count();
        } else if width + 1 + length > WRAP_CHARS {
            text.push('\n');
            text.push_str(rest);
            width = rest.chars().count();
        } else {
            text.push(' ');
            width += 1;
        }
        text.push_str(word);
        width += length;
    }
    text.push('\n');
}
