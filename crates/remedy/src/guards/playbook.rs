//! Reports what the playbook says about a rollback.

use super::{passed, propose, refused};
use crate::case::Case;
use crate::disposition::RevertRule;
use crate::explain::{diagnose, in_words};
use regraft_model::{Guard, GuardResult, Issue, Ratio, Remedy};

/// A rollback whose rule lacks confidence goes to a person as a proposal. A playbook that pages first gets no rollback.
pub(crate) fn allows_rollback(case: &Case<'_>) -> GuardResult {
    let playbook = &case.application.policy.playbook;
    let issue = case.incident.class.issue().unwrap_or(Issue::BadRelease);
    let (diagnosis, name) = (diagnose(case), &playbook.name);
    let comparison = |needed: Ratio| {
        let confidence = diagnosis.confidence_in(Remedy::RollbackDeployment);
        format!(
            "regraft is {} sure that a commit is the cause; playbook {name} requires {} for {issue}",
            confidence.as_percent(),
            needed.as_percent()
        )
    };
    match RevertRule::find(playbook, issue, &diagnosis) {
        RevertRule::Met(needed) => passed(Guard::Playbook, comparison(needed)),
        RevertRule::Unmet(needed) => propose(Guard::Playbook, comparison(needed)),
        RevertRule::Missing => refused(
            Guard::Playbook,
            format!(
                "playbook {name} has no automatic repair for {issue}; {}",
                in_words(&diagnosis)
            ),
        ),
    }
}
