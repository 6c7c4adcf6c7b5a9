//! Guards that do not depend on the repair: a person's pause, a frozen repository, a storm, the mode, an earlier failure.

use super::{passed, propose, refused, wait};
use crate::case::{Basis, Case};
use crate::message::INSTALLATION_TRAILER;
use regraft_model::text::{counted, one_line, truncate};
use regraft_model::{Commit, Guard, GuardResult, Mode};

/// A pause ends when a person resumes; until then the incident waits, at most until its own deadline.
pub(super) fn suspended(case: &Case<'_>) -> GuardResult {
    let by_git = case
        .application
        .suspend
        .then_some("suspended in its configuration; remove `suspend: true` in Git to resume");
    match case.suspended.or(by_git) {
        Some(why) => wait(
            Guard::Suspended,
            case.now,
            case.incident.deadline,
            format!("healing is paused ({why})"),
        ),
        None => passed(Guard::Suspended, "healing is not paused"),
    }
}

pub(super) fn frozen(case: &Case<'_>) -> GuardResult {
    match case.frozen {
        Some(why) => wait(
            Guard::Frozen,
            case.now,
            case.incident.deadline,
            format!(
                "healing of {} is frozen ({why})",
                case.application.repository
            ),
        ),
        None => passed(
            Guard::Frozen,
            "the configuration is valid and the history was not rewritten",
        ),
    }
}

/// I10. The incident waits, and names the commits that it would revert without the storm.
pub(super) fn storm(case: &Case<'_>, suspects: &[&Commit]) -> GuardResult {
    let Some(storm) = case.storm else {
        return passed(
            Guard::Storm,
            "regraft sees no mass failure (many workloads failing at once for an unknown reason)",
        );
    };
    let mut message = storm.reason.clone();
    if let Some((newest, earlier)) = suspects.split_last() {
        let subject = truncate(&one_line(&newest.short_subject()), 80);
        let revision = newest.revision.short();
        message += &format!("; the suspect is commit {revision} ({subject})");
        if !earlier.is_empty() {
            message += &format!(", with {}", counted(earlier.len(), "earlier commit"));
        }
    }
    wait(Guard::Storm, case.now, case.now, message)
}

pub(super) fn mode(case: &Case<'_>) -> GuardResult {
    match case.application.mode {
        Mode::Observe => passed(
            Guard::Mode,
            "the application is in observe mode, so regraft only reports what it would do",
        ),
        Mode::Propose => propose(Guard::Mode, "the application is in propose mode"),
        Mode::Auto => passed(Guard::Mode, "the application is in auto mode"),
    }
}

/// Two installations that repair the same files would not see each other's locks and vetoes.
pub(super) fn other_installation(case: &Case<'_>) -> GuardResult {
    let other = case.history.commits.iter().find_map(|commit| {
        let by = commit.trailer(INSTALLATION_TRAILER)?;
        (by != case.installation).then_some((commit, by))
    });
    match other {
        Some((commit, by)) => propose(
            Guard::OtherInstallation,
            format!(
                "commit {} was made by regraft installation {by}, not by this one ({}): only one installation may repair these files",
                commit.revision.short(),
                case.installation
            ),
        ),
        None => passed(
            Guard::OtherInstallation,
            "no other installation of regraft commits here",
        ),
    }
}

pub(super) fn ineffective(case: &Case<'_>) -> GuardResult {
    let inputs = (
        case.application.name.clone(),
        case.incident.suspect_tree.clone(),
    );
    let only_pages = case.incident.has_no_suspect() && case.basis == Basis::Verified;
    if case.closed.contains(&inputs) && !only_pages {
        refused(
            Guard::Ineffective,
            "an earlier repair of this configuration did not help, so regraft will not try again until someone commits a change",
        )
    } else {
        passed(
            Guard::Ineffective,
            "no earlier repair of this configuration has failed",
        )
    }
}
