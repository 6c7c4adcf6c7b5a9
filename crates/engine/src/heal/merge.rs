//! How other people's commits affect a proposal.
//!
//! Guarantees: a merge is recognised by its files, whatever its method or message. If the outcome is unclear, the proposal is
//! superseded, and the new commit is judged by itself.

use crate::Rendered;
use crate::deployed::{runs_on, value_of};
use regraft_model::git::History;
use regraft_model::plan::{Footprint, assemble};
use regraft_model::{Application, BlobId, Edit, Plan, Revision, SourceFile, SourceTree};
use std::borrow::Cow;
use std::ops::Range;

/// The state of a proposal at a head.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ProposalState {
    /// The workloads still have their failing inputs, and the branch can be merged.
    Mergeable,
    /// The tracked branch has the repair, since this commit at the latest.
    Merged(Revision),
    /// The workloads still have their failing inputs, but a change to this file conflicts with the repair.
    Conflicting(String),
    /// The workloads have other inputs.
    Superseded,
}

/// The state of a proposal at the tip of a history that contains its parent.
pub(super) fn proposal_state(
    plan: &Plan,
    application: &Application,
    history: &History,
) -> ProposalState {
    let tip = &history.tip;
    let rendered = Rendered::new(application, "", tip.id.clone(), tip.clone());
    let (is_merged, is_unchanged) = match plan.action.footprint() {
        Footprint::Value(change) => {
            let value = value_of(&rendered, &change);
            (
                value.as_ref() == Some(&change.to),
                value.as_ref() == Some(&change.from),
            )
        }
        Footprint::Files(rollback) => (
            has_edits(plan, tip) || runs_on(&rollback.restored_inputs, &rendered),
            runs_on(&rollback.suspect_inputs, &rendered),
        ),
        // No other commit conflicts with the file of an operation, and `adopt_operation` sees its merge.
        // Counts may be those of other applications, and `adopt_counts` sees their merge.
        Footprint::Operation(_) | Footprint::Counts(_) => return ProposalState::Mergeable,
    };
    if is_merged {
        ProposalState::Merged(last_change(history))
    } else if is_unchanged {
        can_be_merged(plan, history)
    } else {
        ProposalState::Superseded
    }
}

fn can_be_merged(plan: &Plan, history: &History) -> ProposalState {
    match plan
        .commit_edits()
        .iter()
        .find(|edit| !can_merge(edit, history))
    {
        Some(edit) => ProposalState::Conflicting(edit.path.clone()),
        None => ProposalState::Mergeable,
    }
}

/// Whether the files contain every edit of the plan.
pub(super) fn has_edits(plan: &Plan, files: &SourceTree) -> bool {
    let has = |edit: &Edit| {
        let file = file_at(files, &edit.path);
        file.map(|file| &file.blob) == edit.after.as_ref()
            && file.is_none_or(|file| file.mode == edit.mode)
    };
    !plan.edits.is_empty() && (plan.edits.iter().all(has) || plan.commit_edits().iter().all(has))
}

fn file_at<'t>(tree: &'t SourceTree, path: &str) -> Option<&'t SourceFile> {
    tree.file(path).or_else(|| tree.bot_files.get(path))
}

/// The last commit that changed the application: from there on its files are those of the tip.
pub(super) fn last_change(history: &History) -> Revision {
    let last = history.commits.last().map(|commit| &commit.revision);
    last.unwrap_or(&history.to).clone()
}

/// Whether Git can merge an edit: the file is unchanged since, or changed only in other lines.
fn can_merge(edit: &Edit, history: &History) -> bool {
    let now = file_at(&history.tip, &edit.path);
    let blob = now.map(|file| &file.blob);
    if blob == edit.before.as_ref() || blob == edit.after.as_ref() {
        return true;
    }
    let before = edit.before.as_ref().and_then(|blob| bytes(history, blob));
    let (Some(now), Some(before), Some(after)) = (now, before, edited_bytes(edit, history)) else {
        return false;
    };
    let (ours, theirs) = (changed(before, &after), changed(before, &now.bytes));
    // Adjacent changes conflict too.
    ours.end < theirs.start || theirs.end < ours.start
}

/// The content of the file after an edit.
fn edited_bytes<'h>(edit: &Edit, history: &'h History) -> Option<Cow<'h, [u8]>> {
    if edit.parts.is_empty() {
        return bytes(history, edit.after.as_ref()?).map(Cow::Borrowed);
    }
    let made = assemble(&edit.parts, |blob| bytes(history, blob));
    made.ok().map(Cow::Owned)
}

fn bytes<'h>(history: &'h History, blob: &BlobId) -> Option<&'h [u8]> {
    let commits = history.commits.iter().map(|commit| &commit.tree);
    let mut files = commits
        .chain([&history.base, &history.tip])
        .flat_map(|tree| {
            tree.files
                .values()
                .chain(tree.definition.as_ref().map(|definition| &definition.file))
        });
    // For a built application, only one tree holds the text of a file.
    files
        .find(|file| file.blob == *blob && !file.bytes.is_empty())
        .map(|file| file.bytes.as_slice())
}

/// The lines of `before` that another version changed, from the first to the last.
fn changed(before: &[u8], other: &[u8]) -> Range<usize> {
    let (before, other) = (lines(before), lines(other));
    let pairs = before.iter().zip(&other);
    let start = pairs.take_while(|(one, another)| one == another).count();
    let (before_rest, other_rest) = (&before[start..], &other[start..]);
    let pairs = before_rest.iter().rev().zip(other_rest.iter().rev());
    let end = pairs.take_while(|(one, another)| one == another).count();
    start..before.len() - end
}

fn lines(text: &[u8]) -> Vec<&[u8]> {
    text.split_inclusive(|byte| *byte == b'\n').collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_lines_are_those_between_what_is_the_same_before_and_after_them() {
        let check = |before: &str, other: &str, expected: Range<usize>| {
            let found = changed(before.as_bytes(), other.as_bytes());
            assert_eq!(found, expected, "{before:?} {other:?}");
        };
        check("a\nb\nc\n", "a\nx\nc\n", 1..2);
        check("a\nb\nc\n", "a\nb\nc\nd\n", 3..3);
        check("a\nb\nc\n", "a\nc\n", 1..2);
        check("a\na\n", "a\na\na\n", 2..2);
        check("a\nb", "a\nb\n", 1..2);
        check("", "a\n", 0..0);
    }
}
