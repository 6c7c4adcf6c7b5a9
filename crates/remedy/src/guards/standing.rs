//! What stands, whatever the repair looks like: a person's pause, a frozen repository, a storm, the mode, a veto, a
//! repair that did not help.

use super::{passed, propose, refused, wait};
use crate::adjust::is_left_to_people;
use crate::case::Case;
use crate::draft::Draft;
use crate::edit::{adjustment_identity, fingerprint};
use crate::ladder::is_kept;
use crate::line::{Line, digests, inputs};
use crate::message::{ACTION_TRAILER, INSTALLATION_TRAILER, PLAN_TRAILER, while_same};
use regraft_model::plan::Action;
use regraft_model::text::{counted, one_line, truncate};
use regraft_model::{Commit, Edit, Guard, GuardResult, Incident, IncidentId, Mode, SourceTree};
use regraft_render::manifests;
use std::collections::BTreeSet;

/// A pause ends when a person resumes; until then the incident waits, at most until its own deadline.
pub(super) fn suspended(case: &Case<'_>) -> GuardResult {
    let by_git = case.application.suspend.then_some(
        "suspended in its configuration; a commit without `suspend: true` lets it go on",
    );
    match case.suspended.or(by_git) {
        Some(why) => wait(
            Guard::Suspended,
            case.now,
            case.incident.deadline,
            format!("healing is paused: {why}"),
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
                "healing of {} is frozen: {why}",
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
            "there is no storm of failures that this commit does not explain",
        );
    };
    let mut message = format!("the end of a storm: {}", storm.reason);
    if let Some((newest, earlier)) = suspects.split_last() {
        let subject = truncate(&one_line(newest.subject()), 80);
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
        Mode::Observe => passed(Guard::Mode, "mode observe: it only says what it would do"),
        Mode::Propose => propose(Guard::Mode, "mode propose: a person decides"),
        Mode::Auto => passed(Guard::Mode, "mode auto"),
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
                "{} is by regraft installation {by}, not by this one ({}): only one may repair here",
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

/// I9.
pub(super) fn veto(case: &Case<'_>, line: &Line<'_>, draft: &Draft<'_>) -> GuardResult {
    if case.vetoes.contains(&fingerprint(&draft.edits)) {
        return refused(
            Guard::Veto,
            "a person undid or forbade exactly this repair before",
        );
    }
    if let Some((incident, path)) = undoes_what_was_vetoed(case, line, draft) {
        return refused(
            Guard::Veto,
            format!(
                "it would also undo what {incident} was about in {path}, which a person forbade; fix the newest commit by \
                 hand"
            ),
        );
    }
    if let Some(incident) = inputs_put_back(case, draft) {
        return refused(
            Guard::Veto,
            format!(
                "{incident} was about exactly what these workloads run on, and somebody put that back or forbade its repair; \
                 fix it with a commit"
            ),
        );
    }
    if let Some(incident) = takes_vetoed_inputs_back(case, draft) {
        return refused(
            Guard::Veto,
            format!(
                "it would also undo what {incident} was about, which a person forbade; fix the newest commit by hand"
            ),
        );
    }
    match undone_since(case, draft).or_else(|| rolled_back_before(line, draft)) {
        Some((ours, path)) => refused(
            Guard::Veto,
            format!(
                "{} by regraft changed {path} in exactly this way before, and somebody put it back",
                ours.revision.short()
            ),
        ),
        None => passed(Guard::Veto, "nobody undid this repair before"),
    }
}

/// The same for a change of one value: it is forbidden for as long as Git has the same one.
pub(super) fn veto_of_adjustment(case: &Case<'_>, action: &Action) -> GuardResult {
    let is_vetoed = match action.scale().filter(|scale| scale.is_ahead()) {
        Some(scale) => is_left_to_people(case, scale),
        None => {
            let identity = adjustment_identity(&case.application.name, action);
            let changes = action.adjustments();
            case.vetoes.contains(&identity)
                || (action.remedy().is_some() && changes.iter().any(|it| is_kept(case, it)))
        }
    };
    match is_vetoed {
        true => refused(
            Guard::Veto,
            format!(
                "a person undid or forbade this; it stays so {}",
                while_same(action)
            ),
        ),
        false => passed(Guard::Veto, "nobody undid this repair before"),
    }
}

/// A repair that a person forbade and that this one would make on the way: it takes a file back to the same bytes, over
/// those that were to stay.
fn undoes_what_was_vetoed<'a>(
    case: &Case<'a>,
    line: &Line<'_>,
    draft: &Draft<'_>,
) -> Option<(&'a IncidentId, String)> {
    let stayed = |edit: &Edit| {
        line.after.iter().any(|point| {
            let file = point.files.file(&edit.path);
            file.map(|file| &file.blob) == edit.before.as_ref()
        })
    };
    let goes_back = |forbidden: &Edit| {
        let same = |edit: &Edit| edit.path == forbidden.path && edit.after == forbidden.after;
        draft.edits.iter().any(same) && stayed(forbidden)
    };
    let plans = case.incidents.iter();
    let plans = plans.filter_map(|incident| Some((&incident.id, incident.plan.as_ref()?)));
    plans
        .filter(|(_, plan)| {
            // A veto holds for a shared file, whichever application asks next.
            plan.repository == case.application.repository
                && case.vetoes.contains(&fingerprint(&plan.edits))
        })
        .find_map(|(id, plan)| {
            let edit = plan.edits.iter().find(|edit| goes_back(edit))?;
            Some((id, edit.path.clone()))
        })
}

/// The same by inputs: a partial revert makes other bytes after each commit to its file.
fn takes_vetoed_inputs_back<'a>(case: &Case<'a>, draft: &Draft<'_>) -> Option<&'a IncidentId> {
    let plans = case
        .incidents
        .iter()
        .copied()
        .filter_map(|incident| incident.plan.as_ref());
    let mut vetoed = plans
        .filter(|plan| {
            plan.application == case.application.name
                && !plan.undoes().restored_inputs.is_empty()
                && case.vetoes.contains(&fingerprint(&plan.edits))
        })
        .peekable();
    vetoed.peek()?;
    let after = manifests(case.application, &*case.after(&draft.edits).ok()?);
    let repeated = vetoed.find(|plan| {
        let rollback = plan.undoes();
        let keys = after.objects.iter().map(|one| one.object.key());
        let workloads: BTreeSet<_> = keys
            .filter(|key| rollback.restored_inputs.contains_key(&key.to_string()))
            .collect();
        digests(&inputs(&after, &workloads)) == rollback.restored_inputs && {
            let line = Line::of(case, &workloads);
            let mut suspects = line.suspects().into_iter();
            suspects.any(|index| digests(&line.after[index].inputs) == rollback.suspect_inputs)
        }
    });
    repeated.map(|plan| &plan.incident)
}

/// An earlier incident of the same inputs whose repair is on the branch, or that a person forbade: whatever else
/// changed in the files since, somebody wants these inputs.
fn inputs_put_back<'a>(case: &Case<'a>, draft: &Draft<'_>) -> Option<&'a IncidentId> {
    let failing = digests(&draft.suspect_inputs);
    case.incidents.iter().find_map(|incident| {
        let plan = incident.plan.as_ref()?;
        let is_other = incident.id != case.incident.id && plan.application == case.application.name;
        let is_settled = (may_be_committed(incident) && plan.branch == case.incident.branch)
            || case.vetoes.contains(&fingerprint(&plan.edits));
        let is_same = !failing.is_empty() && plan.undoes().suspect_inputs == failing;
        (is_other && is_settled && is_same).then_some(&incident.id)
    })
}

/// Whether the repair of an incident is on the branch, or was under way to it when the incident ended: the answer may have
/// been lost.
fn may_be_committed(incident: &Incident) -> bool {
    incident.committed.is_some() || incident.had_lock()
}

/// A commit of ours in the history that made a change the draft would make again: somebody undid it since, though
/// nobody may have lived to record the commit, or the veto.
fn undone_since<'a>(case: &Case<'a>, draft: &Draft<'a>) -> Option<(&'a Commit, String)> {
    let blob = |tree: &SourceTree, path: &str| tree.file(path).map(|file| file.blob.clone());
    let mut before = &case.history.base;
    for commit in &case.history.commits {
        if commit.trailer(PLAN_TRAILER).is_some() {
            let repeated = draft.edits.iter().find(|edit| {
                edit.before != edit.after
                    && blob(before, &edit.path) == edit.before
                    && blob(&commit.tree, &edit.path) == edit.after
            });
            if let Some(edit) = repeated {
                return Some((commit, edit.path.clone()));
            }
        }
        before = &commit.tree;
    }
    None
}

/// The same by inputs, for a file that other commits have changed since.
fn rolled_back_before<'a>(line: &Line<'a>, draft: &Draft<'_>) -> Option<(&'a Commit, String)> {
    let ours = line.after.iter().enumerate().find_map(|(index, point)| {
        point.commit.filter(|commit| {
            commit.trailer(ACTION_TRAILER) == Some("rollback")
                && line.before(index).inputs == draft.suspect_inputs
                && point.inputs == draft.restored_inputs
        })
    });
    Some((ours?, draft.edits.first()?.path.clone()))
}

pub(super) fn ineffective(case: &Case<'_>) -> GuardResult {
    let inputs = (
        case.application.name.clone(),
        case.incident.suspect_tree.clone(),
    );
    match case.closed.contains(&inputs) {
        true => refused(
            Guard::Ineffective,
            "a repair of these inputs did not help before; closed until a person commits",
        ),
        false => passed(
            Guard::Ineffective,
            "no repair of these inputs failed before",
        ),
    }
}
