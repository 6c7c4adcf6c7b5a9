//! The commit message of a repair. `docs/reference/commits.md` describes it.
//!
//! Every message has the same order: the impact, the cause, the reasons, the figures, the change, what to do, and the details.
//! It stays true on the tracked branch for ever, so it speaks of the failure in the past and never asks for an approval.
//!
//! Guarantees: the trailers are the last paragraph, and contain no foreign text. Text from clusters and commits is redacted and
//! bounded, and starts no line that Git reads as a trailer. It skips no CI and refers to no issue.

pub(crate) mod counts;
mod layout;
pub(crate) mod notes;
pub(crate) mod rollback;
pub(crate) mod subject;
pub(crate) mod values;

pub(crate) use layout::{cut, in_words, list, paragraph, quote, statement, wrap};
pub(crate) use regraft_model::git::{INCIDENT_TRAILER, INSTALLATION_TRAILER, PLAN_TRAILER};

use crate::account::{self, Tense};
use crate::case::Case;
use crate::directives::defused;
use crate::guards::signals_of;
use regraft_model::diagnosis::Hypothesis;
use regraft_model::incident::Attempt;
use regraft_model::plan::{Action, Answer, Delivery, Footprint, Purpose};
use regraft_model::text::one_line;
use regraft_model::{Cause, ClusterName, Mode, ObjectKey, Plan};
use std::fmt::Write as _;

pub(crate) const ACTION_TRAILER: &str = "Regraft-Action";
pub(crate) const REVERTS_TRAILER: &str = "Regraft-Reverts";

/// Longest subject, as `git log --oneline` and Git hosts show it whole.
pub(crate) const MAX_SUBJECT_CHARS: usize = 72;
/// Most reasons for a cause, against it, and for needing an approval. The incident has all of them.
const MAX_REASONS: usize = 5;

/// Writes what users suffer. Signals and failing requests are described as their clusters report them now.
pub(crate) fn write_impact(text: &mut String, case: &Case<'_>, subject: Option<&ObjectKey>) {
    let mut incident = case.incident.clone();
    if let Some(class) = incident.class.signal() {
        incident.signals.clear();
        for (cluster, signal) in signals_of(case, class) {
            if subject.is_none_or(|subject| *subject == signal.workload) {
                let signals = incident.signals.entry(cluster.clone()).or_default();
                signals.push(signal.clone());
            }
        }
    }
    let failing = account::update(&mut incident, case.statuses);
    let mut impact = account::impact(&incident, subject, Tense::Past);
    if let Some(failing) = failing {
        impact = format!(
            "{} {impact}",
            account::failing_sentence(&failing, Tense::Past)
        );
    }
    paragraph(text, &statement(&impact));
}

/// Writes the cause that a plan treats, with its reasons; nothing if the plan treats no cause.
pub(crate) fn write_cause(text: &mut String, case: &Case<'_>, plan: &Plan) {
    let (Some(class), Some(remedy)) = (case.incident.class.signal(), plan.action.remedy()) else {
        return;
    };
    let mut signals = signals_of(case, class);
    let Some((_, signal)) = signals.find(|(_, signal)| plan.action.answers(signal)) else {
        return;
    };
    let mut hypotheses = crate::explain::of_signal(signal).hypotheses.into_iter();
    let is_treated = |cause: Cause| cause.remedies().contains(&remedy);
    if let Some(mut treated) = hypotheses.find(|hypothesis| is_treated(hypothesis.cause)) {
        paragraph(text, &statement(&account::likely_cause(&treated)));
        treated
            .evidence_for
            .retain(|reason| !signal.evidence.contains(reason));
        write_reasons(text, case, &treated);
    }
}

fn write_reasons(text: &mut String, case: &Case<'_>, hypothesis: &Hypothesis) {
    let mut reasons = account::reasons(case.incident, hypothesis);
    reasons.supporting.truncate(MAX_REASONS);
    reasons.opposing.truncate(MAX_REASONS);
    list(text, "Why regraft believes this:", &reasons.supporting);
    list(text, "What speaks against it:", &reasons.opposing);
}

/// Says why an earlier repair is undone.
pub(crate) fn result_of(attempt: &Attempt) -> String {
    let result = statement(&attempt.result);
    if result.starts_with(attempt.committed.short()) {
        return account::sentence(&format!("Commit {result}"));
    }
    account::sentence(&result)
}

/// Completes the message of any plan: what to do, the details, and the trailers.
///
/// `links` are regraft's own lines with an address. Everything else is defused.
pub(crate) fn finish(
    subject: &str,
    mut body: String,
    links: &[String],
    case: &Case<'_>,
    plan: &Plan,
) -> String {
    paragraph(&mut body, &what_to_do(case, plan));
    paragraph(&mut body, "Details:");
    for detail in details(case, plan) {
        layout::wrap_with(&mut body, "  - ", "    ", &detail);
    }
    // A command stays on one line, so that people can copy it.
    let _ = writeln!(
        body,
        "  - Full report: regraft describe incident {}",
        case.incident.id
    );
    let mut message = format!("{}\n", cut(&defused(subject), MAX_SUBJECT_CHARS));
    let mut rest = body.as_str();
    for link in links {
        if let Some((before, after)) = rest.split_once(link) {
            message.extend([defused(before).as_str(), link]);
            rest = after;
        }
    }
    format!("{message}{}\n{}", defused(rest), trailers(plan))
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
        Footprint::Value(_) | Footprint::Operation(_) | Footprint::Counts(_) => &[],
    };
    for suspect in reverted {
        let _ = writeln!(text, "{REVERTS_TRAILER}: {}", one_line(&suspect.0));
    }
    text
}

fn what_to_do(case: &Case<'_>, plan: &Plan) -> String {
    let is_request = case.incident.request.is_some();
    let consequence = match &plan.action {
        Action::Rollback(_) if is_request => {
            return "To release the change again, fix it in a new commit.".to_owned();
        }
        Action::Rollback(_) => {
            return "To release the change again, fix it in a new commit. Revert this commit only if regraft blamed the \
                    wrong change; regraft will not repeat the rollback."
                .to_owned();
        }
        Action::TakeBack(back) if back.files.is_some() => "leave the rollback in place".to_owned(),
        Action::TakeBack(back) if back.removes_operation() => "not repeat it".to_owned(),
        action => format!("not repeat it {}", veto_duration(action)),
    };
    format!("If this commit is a mistake, revert it. regraft will then {consequence}.")
}

/// Who approved the plan and why it needed that, and which clusters the decision lacks.
fn details(case: &Case<'_>, plan: &Plan) -> Vec<String> {
    let objections = plan
        .guards
        .iter()
        .filter(|result| result.answer == Answer::Propose);
    let objections = objections.take(MAX_REASONS).map(|result| {
        let need = if result.guard.is_limit() {
            "had to wait"
        } else {
            "needed approval"
        };
        account::sentence(&format!(
            "The repair {need} because {}",
            statement(&result.message)
        ))
    });
    let mut details: Vec<String> = objections.collect();
    let approval = case.incident.approval.as_ref();
    if let Some(approval) = approval.filter(|_| plan.delivery == Delivery::Push) {
        let actor = quote(&approval.actor);
        if !approval.is_by_person() {
            details.push(
                "Nobody answered the proposal in time, so the policy approved it.".to_owned(),
            );
        } else if !details.is_empty() {
            details.push(format!("Approved by {actor}."));
        } else if plan.mode == Mode::Observe && case.incident.request.is_none() {
            // In `observe` mode, no guard asks for the approval.
            details.push(format!("{actor} asked for this repair."));
        }
    }
    let away: Vec<_> = crate::guards::away(case).map(ClusterName::as_str).collect();
    if !away.is_empty() && !plan.action.is_failover() {
        let away = in_words(&away);
        details.push(format!(
            "regraft could not see {away}, and decided from the other clusters."
        ));
    }
    details
}

/// How long a veto of a change of one value lasts.
pub(crate) fn veto_duration(action: &Action) -> String {
    match action {
        Action::Rollback(_) => String::new(),
        Action::Scale(_) | Action::Rescale(_) => {
            let scale = action.scale().cloned().unwrap_or_default();
            match scale.purpose {
                Purpose::Forecast if scale.is_raise() => "until the next day".to_owned(),
                Purpose::Schedule if scale.is_raise() => {
                    "until the schedule starts again".to_owned()
                }
                Purpose::Failover if scale.is_raise() => "until a cluster is lost again".to_owned(),
                _ => format!("while Git specifies {}", scale.in_words(scale.from)),
            }
        }
        Action::Restart(restart) => format!("while the images are {}", restart.images),
        Action::MemoryLimit(limit) => format!("while the limit in Git is {}", limit.from),
        Action::Set(_) => "while Git has the same values".to_owned(),
        Action::Operate(operation) => format!("for {}", operation.task.subject()),
        Action::TakeBack(back) if back.values.is_empty() => "at all".to_owned(),
        Action::TakeBack(_) => "while Git has the same value".to_owned(),
    }
}
