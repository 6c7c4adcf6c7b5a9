//! Partial reverts: edits that take some hunks of a file back and leave the others.
//!
//! Guarantees: a change by a commit that is no suspect stays. Every byte comes from a version of the same file.
//! Assumptions: the caller builds the edits, and checks that the failing workloads get their verified inputs.

use crate::admission::refusal;
use crate::case::{Case, Stop};
use crate::edit::diff_hash;
use crate::history::{self, InputHistory, OPTIONS, objects_of, same_file};
use crate::hooks::{is_run_once, without_hooks};
use crate::hunks::{Hunk, Text, hunks, keyed_hunks};
use crate::options;
use crate::revert::{Revert, touch, touched_objects};
use crate::splice::blob_id;
use crate::trial::affected;
use crate::version_marks::without_version_marks;
use regraft_model::git::History;
use regraft_model::plan::{Action, Rollback, assemble};
use regraft_model::source::FileMode;
use regraft_model::{BlobId, Edit, ObjectKey, SourceFile, SourceTree};
use regraft_render::{Rendered, is_encrypted, manifests};
use std::collections::BTreeSet;

/// Most hunks of a revert that regraft tries one by one. Each costs a build.
const MAX_TRIED_HUNKS: usize = 32;
/// Most parts of one edit, about two for each hunk. Plans are replicated.
const MAX_PARTS: usize = 512;

/// The edit that reverts the suspects' hunks in a file that other commits changed too; none if the file has to stay as it is.
pub(crate) fn revert_hunks(
    history: &History,
    states: &InputHistory<'_>,
    suspects: &[usize],
    path: &str,
) -> Option<Edit> {
    let real_path = match path {
        OPTIONS => &history.tip.definition.as_ref()?.location.file,
        path => path,
    };
    // The outer none is a file whose text the history lacks, the inner one a file that is not there.
    let text_in = |tree: &SourceTree| match file_in(tree, path) {
        Some(file) => version(history, real_path, &file.blob).map(|file| Some(Text::of(file))),
        None => Some(None),
    };
    let mut current = text_in(&history.tip)?;
    for (before, after) in changes_by_suspects(states, suspects, path)
        .into_iter()
        .rev()
    {
        let good = match path {
            OPTIONS => {
                let edit =
                    options::restore(after.definition.as_ref()?, before.definition.as_ref()?);
                Some(text_after(history, &edit?)?)
            }
            _ => text_in(before)?,
        };
        current = match (current, text_in(after)?, good) {
            (Some(current), Some(bad), good) if current.bytes == bad.bytes => good,
            (None, None, good) => good,
            // SOPS signs a file as a whole.
            (Some(current), Some(bad), Some(good)) if !is_encrypted(real_path, &bad.bytes) => {
                Some(current.merge(&bad, &good))
            }
            (current, ..) => current,
        };
    }
    let tip = file_in(&history.tip, path);
    let mode = tip.or(file_in(&history.base, path)).map(|file| file.mode);
    let unchanged = Edit {
        path: real_path.to_owned(),
        before: tip.map(|file| file.blob.clone()),
        after: None,
        mode: mode.unwrap_or_default(),
        parts: Vec::new(),
    };
    edit_to(&unchanged, current?)
}

/// The same revert without the hunks that release other workloads, and its build. It is none unless that leaves all of those
/// workloads untouched, apart from the chart's version: half of a release is worse than the verified one.
pub(crate) fn spare_other_workloads(
    case: &Case<'_>,
    failing: &BTreeSet<ObjectKey>,
    edits: &[Edit],
    (tip, reverted): (&Rendered, &Rendered),
) -> Result<Option<(Vec<Edit>, Rendered)>, Stop> {
    let unmarked = without_version_marks(tip);
    let released = |after: &Rendered| affected(&unmarked, &without_version_marks(after));
    let changed = released(reverted);
    let others: BTreeSet<ObjectKey> = objects_of(tip)
        .filter(|object| !is_run_once(object))
        .filter(|object| object.pod_template().get("spec").is_some())
        .map(|object| object.key())
        .filter(|key| changed.contains(key) && !failing.contains(key))
        .collect();
    // A person may have approved the plan, so it keeps its extent.
    let planned = case
        .incident
        .plan
        .as_ref()
        .map(|plan| diff_hash(&plan.edits));
    let has_lock =
        case.application.deployer.is_some() && edits.iter().any(|edit| is_locked(edit, edits));
    if others.is_empty() || has_lock || planned == Some(diff_hash(edits)) {
        return Ok(None);
    }
    let statuses = case.statuses.values();
    let mut statuses = statuses.filter(|status| status.key.application == case.application.name);
    let are_troubled = statuses.any(|status| {
        others
            .iter()
            .any(|key| status.troubles.contains_key(&key.to_string()))
    });
    if are_troubled && planned.is_none() {
        return Ok(None);
    }
    let Some(narrowed) = without_hunks_of(case, (failing, &others), edits, reverted)? else {
        return Ok(None);
    };
    let Some(rendered) = build(case, &narrowed)? else {
        return Ok(None);
    };
    let hooks = tip.objects.iter().chain(&rendered.objects);
    let hooks = hooks.filter(|manifest| is_run_once(&manifest.object));
    let hooks: BTreeSet<ObjectKey> = hooks.map(|manifest| manifest.object.key()).collect();
    let is_own =
        |key: &ObjectKey| failing.contains(key) || is_read_by_pods(key) || hooks.contains(key);
    let is_complete = released(&rendered).iter().all(is_own)
        && history::inputs(&rendered, failing) == history::inputs(reverted, failing);
    Ok(is_complete.then_some((narrowed, rendered)))
}

/// The same revert without the files and hunks that change nothing for this application. A parent's files define many
/// children, and bots update several of them in one commit.
pub(crate) fn spare_other_applications(
    case: &Case<'_>,
    mut edits: Vec<Edit>,
) -> Result<Vec<Edit>, Stop> {
    if case.application.deployer.is_none() || edits.len() > MAX_TRIED_HUNKS {
        return Ok(edits);
    }
    let wanted = case.after(&edits)?.id.clone();
    let is_enough =
        |tried: &[Edit]| Ok::<_, Stop>(!tried.is_empty() && case.after(tried)?.id == wanted);
    let mut budget = MAX_TRIED_HUNKS;
    for index in (0..edits.len()).rev() {
        if is_locked(&edits[index], &edits) {
            continue;
        }
        let mut tried = edits.clone();
        let edit = tried.remove(index);
        if is_enough(&tried)? {
            edits = tried;
            continue;
        }
        let Some((old, new, mut needed)) =
            divide(case, &edit).filter(|(.., all)| all.len() <= budget)
        else {
            continue;
        };
        budget -= needed.len();
        for hunk in needed.clone() {
            let rest = old.with(&new, needed.iter().filter(|other| **other != hunk));
            let mut tried = edits.clone();
            tried.splice(index..=index, edit_to(&edit, rest));
            if tried.len() == edits.len() && is_enough(&tried)? {
                edits = tried;
                needed.retain(|other| *other != hunk);
            }
        }
    }
    Ok(edits)
}

/// Whether an edit is one of a chart's dependencies and their lock. Helm compares their digest, so both go back whole.
fn is_locked(edit: &Edit, all: &[Edit]) -> bool {
    let stem = edit
        .path
        .trim_end_matches(".yaml")
        .trim_end_matches(".lock");
    matches!(stem.rsplit('/').next(), Some("Chart" | "requirements"))
        && all.iter().any(|other| other.path == format!("{stem}.lock"))
}

/// The largest part of a revert that no cluster has refused; the revert itself if none refuses it, or if no part is left. The
/// caller's dry run of each answer leads to the next.
pub(crate) fn admissible_part<'a>(case: &Case<'a>, whole: Revert<'a>) -> Result<Revert<'a>, Stop> {
    let refusal_of = |revert: &Revert<'_>| {
        let bot = crate::bots::release(case, revert);
        refusal(
            case,
            &Action::Rollback(Rollback {
                bot,
                ..Rollback::default()
            })
            .with_bot_edits(&revert.edits),
        )
    };
    let refused = (!case.admissions.is_empty())
        .then(|| refusal_of(&whole))
        .flatten();
    if refused.is_none() {
        return Ok(whole);
    }
    let tip = manifests(case.application, &case.history.tip);
    for edits in parts_of(case, &whole.edits) {
        let Some(after) = build(case, &edits)? else {
            continue;
        };
        let objects = without_hooks(case.application, touched_objects(&tip, &after));
        let part = Revert {
            edits,
            is_partial: true,
            touched: objects.iter().map(touch).collect(),
            objects,
            restored_inputs: history::inputs(&after, &whole.failing),
            refused: refused.clone(),
            ..whole.clone()
        };
        if part.restored_inputs != part.suspect_inputs && refusal_of(&part).is_none() {
            return Ok(part);
        }
    }
    Ok(whole)
}

/// The edits without some of their hunks and files: without one, without two, and then each by itself.
pub(crate) fn parts_of(case: &Case<'_>, edits: &[Edit]) -> Vec<Vec<Edit>> {
    let divided = Vec::from_iter(edits.iter().map(|edit| divide_by(case, edit, keyed_hunks)));
    let sizes = divided
        .iter()
        .map(|file| file.as_ref().map_or(1, |(.., all)| all.len()));
    let count = sizes.sum::<usize>();
    let pairs = (0..count).flat_map(|one| (0..one).map(move |other| vec![one, other]));
    let few = (0..count)
        .map(|one| vec![one])
        .chain(pairs)
        .take(MAX_TRIED_HUNKS);
    let most = (0..count.min(MAX_TRIED_HUNKS))
        .map(|kept| Vec::from_iter((0..count).filter(|piece| *piece != kept)));
    let without = |left_out: Vec<usize>| {
        let mut pieces = 0..;
        let mut is_kept = || {
            pieces
                .next()
                .is_some_and(|piece| !left_out.contains(&piece))
        };
        Vec::from_iter(
            edits
                .iter()
                .zip(&divided)
                .filter_map(|(edit, file)| match file {
                    Some((old, new, all)) => {
                        edit_to(edit, old.with(new, all.iter().filter(|_| is_kept())))
                    }
                    None => is_kept().then(|| edit.clone()),
                }),
        )
    };
    few.chain(most)
        .map(without)
        .filter(|part| !part.is_empty())
        .collect()
}

/// A file before and after an edit, and its hunks; none unless it has several that can be reverted one by one.
fn divide(case: &Case<'_>, edit: &Edit) -> Option<(Text, Text, Vec<Hunk>)> {
    divide_by(case, edit, hunks)
}

fn divide_by(
    case: &Case<'_>,
    edit: &Edit,
    split: fn(&[u8], &[u8]) -> Vec<Hunk>,
) -> Option<(Text, Text, Vec<Hunk>)> {
    let old = Text::of(version(case.history, &edit.path, edit.before.as_ref()?)?);
    let new = text_after(case.history, edit)?;
    let all = split(&old.bytes, &new.bytes);
    (all.len() > 1 && !is_encrypted(&edit.path, &old.bytes)).then_some((old, new, all))
}

/// Whether a commit is a suspect only because its chart version shows on the failing workloads.
pub(crate) fn has_version_only_suspect(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    failing: &BTreeSet<ObjectKey>,
) -> bool {
    let inputs = |files: &SourceTree| {
        let rendered = history::render(case.application, files).ok()?;
        Some(history::inputs(&without_version_marks(&rendered), failing))
    };
    states.suspects().into_iter().any(|index| {
        let before = inputs(states.before(index).files);
        before.is_some() && before == inputs(states.after[index].files)
    })
}

/// Whether an object is of a kind that counts among a workload's inputs.
pub(crate) fn is_read_by_pods(key: &ObjectKey) -> bool {
    key.group.is_empty() && matches!(key.kind.as_str(), "ConfigMap" | "Secret" | "ServiceAccount")
}

/// The file that an edit makes; none if the history lacks the text of a part.
pub(crate) fn text_after(history: &History, edit: &Edit) -> Option<Text> {
    if edit.parts.is_empty() {
        return version(history, &edit.path, edit.after.as_ref()?).map(Text::of);
    }
    let held = |blob: &BlobId| version(history, &edit.path, blob).map(|file| file.bytes.as_slice());
    Some(Text {
        bytes: assemble(&edit.parts, held).ok()?,
        parts: edit.parts.clone(),
    })
}

/// Builds the revert without each hunk in turn, and drops those that change other workloads and no failing one.
fn without_hunks_of(
    case: &Case<'_>,
    (failing, others): (&BTreeSet<ObjectKey>, &BTreeSet<ObjectKey>),
    edits: &[Edit],
    reverted: &Rendered,
) -> Result<Option<Vec<Edit>>, Stop> {
    let divisible = edits.iter().enumerate().filter_map(|(index, edit)| {
        divide(case, edit).map(|(old, new, all)| (index, old, new, all))
    });
    let divisible: Vec<(usize, Text, Text, Vec<Hunk>)> = divisible.collect();
    if divisible.iter().map(|(.., all)| all.len()).sum::<usize>() > MAX_TRIED_HUNKS {
        return Ok(None);
    }
    let mut narrowed = edits.to_vec();
    for (index, old, new, all) in &divisible {
        let mut needed = Vec::new();
        for hunk in all {
            let rest = old.with(new, all.iter().filter(|other| *other != hunk));
            let mut tried = edits.to_vec();
            let Some(edit) = edit_to(&edits[*index], rest) else {
                return Ok(None);
            };
            tried[*index] = edit;
            let changed = build(case, &tried)?.map(|built| affected(reverted, &built));
            if !changed.is_some_and(|keys| keys.is_disjoint(failing) && !keys.is_disjoint(others)) {
                needed.push(hunk);
            }
        }
        if needed.len() < all.len() {
            let Some(edit) = edit_to(&edits[*index], old.with(new, needed)) else {
                return Ok(None);
            };
            narrowed[*index] = edit;
        }
    }
    Ok((narrowed != edits).then_some(narrowed))
}

/// The objects after edits; none if they do not build, or change more of `.regraft/` than build options.
pub(crate) fn build(case: &Case<'_>, edits: &[Edit]) -> Result<Option<Rendered>, Stop> {
    let files = case.after(edits)?;
    let reconfigures = case.trial(edits).is_ok_and(|trial| trial.reconfigures);
    Ok(history::render(case.application, &files)
        .ok()
        .filter(|_| !reconfigures))
}

/// Another edit of the same file; none if it changes nothing, leaves nothing, or has too many parts.
fn edit_to(edit: &Edit, text: Text) -> Option<Edit> {
    let after = Some(blob_id(&text.bytes));
    (after != edit.before && (1..=MAX_PARTS).contains(&text.parts.len())).then(|| Edit {
        after,
        parts: text.parts,
        ..edit.clone()
    })
}

/// The states before and after each run of suspects that changed a file, oldest first.
fn changes_by_suspects<'a>(
    states: &InputHistory<'a>,
    suspects: &[usize],
    path: &str,
) -> Vec<(&'a SourceTree, &'a SourceTree)> {
    let changes: Vec<usize> = (0..states.after.len())
        .filter(|&index| !same_file(states.before(index).files, states.after[index].files, path))
        .collect();
    changes
        .chunk_by(|one, next| suspects.contains(one) == suspects.contains(next))
        .filter_map(|run| Some((*run.first()?, *run.last()?)))
        .filter(|(first, _)| suspects.contains(first))
        .map(|(first, last)| (states.before(first).files, states.after[last].files))
        .collect()
}

fn file_in<'t>(tree: &'t SourceTree, path: &str) -> Option<&'t SourceFile> {
    match path {
        OPTIONS => tree.definition.as_ref().map(|definition| &definition.file),
        path => tree.files.get(path),
    }
}

/// A version of a text file. In the history of a built application, only one tree holds its bytes.
pub(crate) fn version<'h>(
    history: &'h History,
    path: &str,
    blob: &BlobId,
) -> Option<&'h SourceFile> {
    let commits = history.commits.iter().map(|commit| &commit.tree);
    let trees = [&history.tip, &history.base].into_iter().chain(commits);
    let mut files = trees
        .flat_map(|tree| [file_in(tree, path), file_in(tree, OPTIONS)])
        .flatten();
    files.find(|file| {
        file.blob == *blob
            && file.mode != FileMode::Link
            && (!file.bytes.is_empty() || *blob == blob_id(b""))
            && str::from_utf8(&file.bytes).is_ok()
    })
}
