//! The guard Deployer: will Flux or Argo CD apply the commit, and how well is the repair proved?
//!
//! | Proof | Answer |
//! |---|---|
//! | a trial build restores the inputs, and the build matches the cluster | push |
//! | one commit brought the changed live values, and the revert touches nothing else | push |
//! | only time and path point to the commits | propose |
//! | only the deployer's history names the release to go back to | propose |
//! | the change came from no commit | page |

use super::{passed, propose, refused, status};
use crate::case::{Case, Stop};
use crate::chart_version::{self, Ignored};
use crate::explain::{findings, suspect_objects};
use crate::hunks::hunks;
use crate::partial::{text_after, version};
use crate::pipeline::Change;
use crate::reasons::PageReason;
use crate::revert::Revert;
use regraft_model::deployer::{DeployerStatus, ObstacleKind, word_marks};
use regraft_model::plan::Action;
use regraft_model::{Edit, Guard, GuardResult, finding};
use std::collections::BTreeSet;

/// The reason of the page for a change that came from no commit.
pub const CHANGED_OUTSIDE_GIT: &str = "ChangedOutsideGit";
/// The reason of the page for a hook that stops a release, if no revert of it would help.
pub const HOOK_FAILED: &str = "HookFailed";

/// Silent for regraft's own applications.
pub(super) fn check(case: &Case<'_>, change: &Change<'_>) -> Option<GuardResult> {
    let deployer = reported(case)?;
    let obstacle = deployer
        .obstacle
        .as_ref()
        .map(|obstacle| (obstacle.kind, obstacle.to_string()));
    let obstacle = obstacle
        .filter(|(kind, _)| *kind != ObstacleKind::Delay)
        .or_else(|| Some((ObstacleKind::NeedsPerson, ignored_edit(case, change)?)));
    let unbuilt = case
        .history
        .tip
        .why_not_built()
        .or(case.history.base.why_not_built())
        .map(|why| format!("regraft cannot build the application, because {why}"))
        .or_else(|| {
            Some(format!(
                "regraft cannot rely on its build, because {}",
                deployer.mismatch.as_ref()?
            ))
        });
    // The story keeps the delay, which the status forgets.
    let proved = |proof: &str| match &deployer.obstacle {
        Some(delay) => passed(Guard::Deployer, format!("{proof}; {}", delay.message)),
        None => passed(Guard::Deployer, proof),
    };
    Some(match (obstacle, unbuilt, change.revert) {
        (Some((ObstacleKind::HandsOff, message)), ..) => refused(Guard::Deployer, message),
        (Some((ObstacleKind::NeedsPerson, message)), ..) => propose(Guard::Deployer, message),
        (.., Some(_)) if deployer.previous.is_some() => propose(
            Guard::Deployer,
            format!(
                "regraft has verified no revision yet; {} is an earlier release in the history of Flux or Argo CD",
                case.history.from.short()
            ),
        ),
        (_, None, _) => proved("a trial build confirms the repair"),
        (_, Some(_), None) if matches!(change.action, Action::TakeBack(_)) => {
            proved("it undoes regraft's own commit")
        }
        (_, Some(why), None) => propose(Guard::Deployer, why),
        (_, Some(_), Some((_, revert))) if undoes_only_live_values(case, deployer, revert) => {
            proved(
                "a single commit introduced the changed values, and the revert touches nothing else",
            )
        }
        (_, Some(why), Some(_)) => propose(
            Guard::Deployer,
            format!("only the commit's timing and path suggest that it is the cause; {why}"),
        ),
    })
}

/// The page for a failure whose change regraft has seen in the cluster, but cannot revert.
pub(crate) fn outside_git(case: &Case<'_>) -> Option<PageReason> {
    let deployer = reported(case)?;
    let failing = findings(case).flat_map(|(_, finding)| suspect_objects(finding));
    let changes =
        Vec::from_iter(failing.filter_map(|key| deployer.changes.get_key_value(&key.to_string())));
    if let Some((hook, failure)) = deployer.hook.as_deref()
        && findings(case).all(|(_, finding)| {
            finding.symptom.workload == *hook && finding.change != finding::Change::Changed
        })
    {
        let revision = case.incident.seen_at.short();
        return Some(PageReason::HookFailed(format!(
            "the release {revision} cannot finish, because {failure}"
        )));
    }
    let by_hand = changes.iter().find_map(|(key, change)| {
        Some((
            key,
            &change.summary,
            change.author.as_ref()?,
            change.is_untraced,
        ))
    });
    if let Some((key, summary, author, true)) = by_hand {
        return Some(PageReason::CommitNotFound(format!(
            "{key} {summary}, and regraft cannot trace that to a commit; the change was made by {author}"
        )));
    }
    if let Some((key, summary, author, _)) = by_hand {
        return Some(PageReason::ChangedOutsideGit(format!(
            "{key} {summary} without a commit, so regraft has nothing to revert; the change was made by {author}"
        )));
    }
    let has = |change| {
        findings(case).any(|(_, finding)| finding.change == change && finding.outside.is_empty())
    };
    let (reason, why): (fn(String) -> PageReason, _) = if has(finding::Change::Changed) {
        if deployer.repository.is_some() {
            return None;
        }
        (PageReason::NoRepository, deployer.unread.clone())
    } else if has(finding::Change::Unknown) && !changes.is_empty() {
        let window = case.application.policy.verify_for;
        (
            PageReason::NoVerifiedRevision,
            format!("regraft knows no earlier revision that was healthy for {window}"),
        )
    } else {
        return None;
    };
    let (tool, revision) = (
        case.application.deployer.as_ref()?.tool,
        case.incident.seen_at.short(),
    );
    let change = changes
        .first()
        .map(|(key, change)| format!(": {key} {}", change.summary))
        .unwrap_or_default();
    Some(reason(format!(
        "the application has been failing since {tool} applied {revision}{change}; revert that yourself, because {why}"
    )))
}

/// Why regraft cannot commit a drafted action for another tool's application.
pub(crate) fn cannot_edit(case: &Case<'_>, action: Option<&Action>) -> Option<Stop> {
    let (deployer, tool) = (reported(case)?, case.application.deployer.as_ref()?.tool);
    let message = match case.history.tip.why_not_built() {
        _ if matches!(action, Some(Action::Operate(_))) => {
            format!(
                "{tool} deploys this application, so regraft does not change its cluster directly"
            )
        }
        _ if deployer.repository.is_none() => deployer.unread.clone(),
        why => format!(
            "regraft changes a value only if a build confirms the edit, and {}",
            why?
        ),
    };
    Some(Stop::escalate("CannotEdit", message))
}

pub(crate) fn reported<'a>(case: &Case<'a>) -> Option<&'a DeployerStatus> {
    status(case, case.application.clusters.first()?)?
        .deployer
        .as_deref()
}

/// Why Flux would ignore an edit inside a chart, and what helps.
fn ignored_edit(case: &Case<'_>, change: &Change<'_>) -> Option<String> {
    let Ignored { path, chart } = chart_version::ignored(case, &change.edits)?;
    let advice = match chart_version::raised(case, &change.edits) {
        Some(_) if case.incident.was_made_worse() => return None,
        Some(_) => format!(
            ", so the repair also raises the version in {chart}; with `reconcileStrategy: Revision`, that is not needed"
        ),
        None => format!("; also raise `version` in {chart}, or set `reconcileStrategy: Revision`"),
    };
    Some(format!(
        "Flux ignores the edit of {path} until the chart's version changes{advice}"
    ))
}

fn undoes_only_live_values(
    case: &Case<'_>,
    deployer: &DeployerStatus,
    revert: &Revert<'_>,
) -> bool {
    let changes = revert
        .failing
        .iter()
        .filter_map(|key| deployer.changes.get(&key.to_string()));
    let live = BTreeSet::from_iter(
        changes
            .flat_map(|change| &change.marks)
            .copied()
            .chain(word_marks(&deployer.version)),
    );
    let is_live = |words: &BTreeSet<u32>| !words.is_empty() && words.is_subset(&live);
    revert.suspects.len() == 1
        && revert
            .edits
            .iter()
            .all(|edit| removed_words(case, edit).is_some_and(|all| all.iter().all(is_live)))
}

/// The words that each hunk of an edit takes out; none if it creates or deletes a file.
fn removed_words(case: &Case<'_>, edit: &Edit) -> Option<Vec<BTreeSet<u32>>> {
    let old = &version(case.history, &edit.path, edit.before.as_ref()?)?.bytes;
    let new = text_after(case.history, edit)?.bytes;
    let marks = |bytes: &[u8]| BTreeSet::from_iter(word_marks(&String::from_utf8_lossy(bytes)));
    let all = hunks(old, &new).into_iter();
    Some(
        all.map(|hunk| &marks(&old[hunk.old]) - &marks(&new[hunk.new]))
            .collect(),
    )
}
