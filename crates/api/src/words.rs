//! What is said of an incident in a sentence, and how long ago something was, wherever people look.

use crate::advice;
use crate::incident::{HASH_CHARS_SHOWN, IncidentDocument};
use crate::unresolved::Unresolved;
use crate::waits;
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_model::plan::{Answer, Delivery};
use regraft_model::text::quoted;
use regraft_model::time::Timestamp;
use regraft_remedy::account::utc;

pub use regraft_model::figures::{age, span};

/// The length of a moment in a stored text.
const MOMENT_BYTES: usize = "2026-01-31T12:00:00.250Z".len();

/// Where an incident stands, and since when.
#[must_use]
pub fn standing(incident: &Incident, now: Timestamp) -> String {
    match (&incident.outcome, incident.ended_at) {
        (Some(outcome), Some(ended)) => format!(
            "{} {} ago (it took {}){}",
            outcome.kind,
            age(ended, now),
            age(incident.opened_at, ended),
            after_colon(&with_plain_times(&quoted(&outcome.message)))
        ),
        _ => format!(
            "{} for {}, opened {} ago{}",
            incident.phase,
            age(incident.phase_since, now),
            age(incident.opened_at, now),
            if incident.waits_for.is_empty() {
                String::new()
            } else {
                format!(", waiting for {}", waiting_briefly(incident))
            }
        ),
    }
}

/// What an incident waits for. The executor's words may cite anybody, so only regraft's request for a decision keeps its commands.
#[must_use]
pub fn waiting(incident: &Incident) -> String {
    if awaits_decision(incident) {
        wait_in_words(&incident.waits_for)
    } else {
        wait_in_words(&quoted(&incident.waits_for))
    }
}

/// A stored wait for people. Its time is a deadline: most waits end sooner.
pub(crate) fn wait_in_words(wait: &str) -> String {
    let deadline_end = wait.match_indices(" until ").find_map(|(at, until)| {
        let start = at + until.len();
        leading_moment(&wait[start..])?;
        let end = start + MOMENT_BYTES;
        wait[end..].starts_with([',', ';']).then_some(end)
    });
    let mut wait = wait.to_owned();
    if let Some(end) = deadline_end {
        wait.insert_str(end, " at the latest");
    }
    with_plain_times(&wait)
}

/// Writes each moment in a stored text as [`utc`] does.
pub(crate) fn with_plain_times(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        if let Some(moment) = leading_moment(rest) {
            plain.push_str(&utc(moment));
            rest = &rest[MOMENT_BYTES..];
        } else {
            plain.push(first);
            rest = &rest[first.len_utf8()..];
        }
    }
    plain
}

/// The moment that a text begins with, exactly as regraft stores one.
fn leading_moment(text: &str) -> Option<Timestamp> {
    let start = text.get(..MOMENT_BYTES)?;
    Timestamp::parse_rfc3339(start).filter(|moment| moment.to_rfc3339() == start)
}

/// Like [`waiting`], but a request for a decision leaves out its commands and its deadline, which [`next`] gives.
#[must_use]
pub fn waiting_briefly(incident: &Incident) -> String {
    if awaits_decision(incident) {
        format!("approval by {}", waits::approver(incident, "an operator"))
    } else {
        waiting(incident)
    }
}

fn awaits_decision(incident: &Incident) -> bool {
    let request = waits::decision(incident);
    // An older member has another placeholder for the reason.
    let wait = incident.waits_for.replace("--reason ...", "--reason WHY");
    request.reason.is_empty() && wait == request.to_string()
}

/// The one thing that comes next, and who does it.
#[must_use]
pub fn next(document: &IncidentDocument) -> String {
    let incident = &document.incident;
    let id = &incident.id;
    let hash = incident
        .plan
        .as_ref()
        .map(|plan| {
            plan.diff_hash
                .get(..HASH_CHARS_SHOWN)
                .unwrap_or(&plan.diff_hash)
        })
        .unwrap_or_default();
    if document.suspended.is_some() && incident.is_open() {
        return format!(
            "repairs are suspended. To resume them, run `regraft resume {}` or `regraft resume --all`",
            incident.application
        );
    }
    if regraft_model::waiting::is_silenced(incident) {
        return format!(
            "a silence in Alertmanager pauses this repair. Expire the silence or commit a fix; regraft gives up at {}",
            utc(incident.deadline)
        );
    }
    match incident.phase {
        Phase::Ended => after_end(document),
        _ if regraft_model::waiting::is_held_by_storm(incident) => {
            "many workloads are failing, so look for a shared cause. regraft resumes repairs when fewer of them fail."
                .to_owned()
        }
        Phase::Proposed if regraft_model::waiting::is_approval_blocked(incident) => format!(
            "someone with permission to merge into {} must merge the proposal, or remove what blocks regraft's merge, before {}",
            incident.branch,
            utc(incident.deadline)
        ),
        Phase::Proposed if incident.is_approved() => format!(
            "regraft will commit the approved repair once its guards and the Git server allow it, or give up at {}",
            utc(incident.deadline)
        ),
        Phase::Proposed if incident.is_queued() => format!(
            "regraft will commit the repair once its rate limits allow it. `regraft approve {id} --diff {hash}` commits it now."
        ),
        Phase::Proposed => format!(
            "{} must run `regraft approve {id} --diff {hash}` or `regraft veto {id} --reason WHY`, before {}",
            waits::approver(incident, "someone"),
            utc(incident.deadline)
        ),
        Phase::Open if incident.is_observed() && !incident.is_approved() => format!(
            "fix the failure yourself, or let regraft commit this repair with `regraft approve {id} --diff {hash}`"
        ),
        _ if incident.was_made_worse() => advice::left_to_people(incident),
        _ if regraft_model::waiting::is_stalled(incident) => format!(
            "the repair is committed, but someone must unblock its deployment. regraft will then verify it, or give up at {}",
            utc(incident.deadline)
        ),
        Phase::Open => format!(
            "regraft will decide again when something changes, or give up at {}",
            utc(incident.deadline)
        ),
        Phase::Planned | Phase::Locked if regraft_model::waiting::is_blocked(incident) => format!(
            "regraft will commit the repair as soon as it can. Commit a fix if that is too late, or stop the repair with \
             `regraft veto {id} --reason WHY`"
        ),
        _ if regraft_model::waiting::has_not_helped(incident) => {
            "look for another cause now. regraft keeps checking the repair, and may undo it.".to_owned()
        }
        Phase::Planned | Phase::Locked => {
            format!("regraft is about to commit the repair; to stop it, run `regraft veto {id} --reason WHY`")
        }
        Phase::Committed => format!(
            "regraft is checking that every cluster stays healthy. If it cannot verify that by {}, it gives up.",
            utc(incident.deadline)
        ),
    }
}

fn after_end(document: &IncidentDocument) -> String {
    let incident = &document.incident;
    let outcome = incident.outcome.as_ref().map(|outcome| outcome.kind);
    let mut targets = document.targets.iter();
    let open = targets.find_map(|target| target.incident.as_ref());
    if outcome == Some(OutcomeKind::Vetoed) || incident.is_vetoed() {
        if incident.may_be_pushing() {
            return format!("watch the branch. {}", advice::late_push(incident));
        }
        return match document.unresolved {
            Some(_) => advice::vetoed(incident),
            None => "nothing. regraft will not repeat this repair.".to_owned(),
        };
    }
    match (outcome, document.unresolved, open) {
        _ if incident.is_retried() => {
            let retried = incident.newest_step(regraft_model::StepReason::Retried);
            retried
                .map(|step| format!("{}.", quoted(&step.message)))
                .unwrap_or_default()
        }
        (_, Some(_), None) if crate::situation::has_plan_to_retry(incident) => {
            let hash = incident.plan.iter().flat_map(|plan| plan.diff_hash.chars());
            let hash = String::from_iter(hash.take(crate::HASH_CHARS_SHOWN));
            format!(
                "{} `regraft retry {} --diff {hash}` commits the repair that regraft planned.",
                advice::left_to_people(incident),
                incident.id
            )
        }
        (Some(OutcomeKind::Escalated | OutcomeKind::Expired), ..) => {
            advice::left_to_people(incident)
        }
        (_, Some(_), Some(open)) => {
            format!("regraft continues in a new incident; see `regraft describe incident {open}`")
        }
        (Some(OutcomeKind::Verified), None, _) | (Some(OutcomeKind::Unverified), ..) => {
            advice::verified(incident)
        }
        (_, Some(Unresolved::Failing), None) => advice::left_to_people(incident),
        (_, Some(Unresolved::Unknown), None) => format!(
            "check that the application has recovered, with `regraft describe application {}`.",
            incident.application
        ),
        _ => "nothing.".to_owned(),
    }
}

/// What a guard answered.
#[must_use]
pub fn answered(answer: &Answer) -> String {
    match answer {
        Answer::Passed => "passed".to_owned(),
        Answer::Wait(until) => format!("wait until {}", utc(*until)),
        Answer::Propose => "propose".to_owned(),
        Answer::Refused => "refused".to_owned(),
    }
}

/// What becomes of a plan.
#[must_use]
pub const fn delivered(delivery: Delivery) -> &'static str {
    match delivery {
        Delivery::Observe => "(not committed in observe mode)",
        Delivery::Propose => "on a separate branch, for review",
        Delivery::Push => "as a commit on the tracked branch",
    }
}

/// What follows a colon, with it; nothing where nothing follows.
#[must_use]
pub fn after_colon(text: &str) -> String {
    match text {
        "" => String::new(),
        text => format!(": {text}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_a_wait_is_a_deadline_without_milliseconds() {
        let stored = "é until 2027-01-15T08:06:00.250Z, because ada froze it at 2027-01-15T07:00:00.000Z; to end the wait, push";
        assert_eq!(
            wait_in_words(stored),
            "é until 2027-01-15 08:06:00 UTC at the latest, because ada froze it at 2027-01-15 07:00:00 UTC; to end the wait, push"
        );
        assert_eq!(wait_in_words("a lock until noon"), "a lock until noon");
    }
}
