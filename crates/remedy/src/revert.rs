//! Finds the suspect commits in a history, and the exact edits that revert them.
//!
//! Guarantees: the edits touch only files that suspects changed among the application's inputs. A file that nobody else changed
//! goes back to the last verified revision, except for the releases of other workloads in it. In any other file, only the
//! suspects' hunks go back. The failing workloads then have their verified inputs, apart from the changes of
//! [later commits that stay](crate::later_commits), and no change by another commit is lost.

use crate::case::{Basis, Case, Stop};
use crate::edit::restored;
use crate::history::{self, InputHistory, Inputs, OPTIONS, changed_paths, path_of, same_file};
use crate::hooks::{self, HookRuns, without_hooks};
use crate::later_commits::has_only_kept_changes;
use crate::options;
use crate::partial::{
    has_version_only_suspect, is_read_by_pods, revert_hunks, spare_other_workloads,
};
use crate::splice::{Sides, edit_of};
use regraft_model::plan::{Touch, Touched};
use regraft_model::sources::is_commit_id;
use regraft_model::text::{one_line, truncate};
use regraft_model::{Commit, Edit, Object, ObjectKey, SourceTree, TargetKey};
use regraft_render::Rendered;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// Objects that differ: as they are at the tip, and as they would be.
pub(crate) type Changes = BTreeMap<ObjectKey, (Option<Object>, Option<Object>)>;

/// A rollback, before its guards have run.
#[derive(Clone, Debug)]
pub(crate) struct Revert<'a> {
    /// The workloads it repairs.
    pub(crate) failing: BTreeSet<ObjectKey>,
    pub(crate) suspects: Vec<&'a Commit>,
    /// Commits after the last verified revision that stay.
    pub(crate) kept: Vec<&'a Commit>,
    /// Those of them that changed the failing workloads.
    pub(crate) kept_fixes: Vec<&'a Commit>,
    pub(crate) edits: Vec<Edit>,
    /// Whether the edits revert hunks, and so do not restore the verified files or documents.
    pub(crate) is_partial: bool,
    /// The hooks and Jobs that the suspects started.
    pub(crate) hook_runs: HookRuns,
    /// The objects that the edits create, change or delete.
    pub(crate) touched: Vec<Touched>,
    /// Objects as they are at the tip and as they would be, for the touched ones.
    pub(crate) objects: Changes,
    /// Whether hooks or waves would roll out another release than the verified one.
    pub(crate) mixes_releases: bool,
    /// The inputs that fail.
    pub(crate) suspect_inputs: Inputs,
    /// The inputs of the same workloads once it is committed.
    pub(crate) restored_inputs: Inputs,
    /// The cluster that refuses the whole revert, with its words, if this is the rest.
    pub(crate) refused: Option<String>,
}

/// Edits that give the failing workloads their verified inputs.
struct Restoration {
    edits: Vec<Edit>,
    /// The objects after the edits.
    after: Rendered,
    is_partial: bool,
}

/// Drafts the repair, or says why there is none.
pub(crate) fn draft<'a>(
    case: &Case<'a>,
    states: &InputHistory<'a>,
    failing: BTreeSet<ObjectKey>,
) -> Result<Revert<'a>, Stop> {
    let ends = render_ends(case)?;
    check_superseded(case, states)?;
    check_base_build(case, states)?;
    of_suspects(case, states, failing, ends)
}

/// The objects at the tip and at the base.
pub(crate) fn render_ends(case: &Case<'_>) -> Result<(Rendered, Rendered), Stop> {
    let tip = render_or_stop(case, &case.history.tip, "TipBroken", "the tip")?;
    let base = render_or_stop(
        case,
        &case.history.base,
        "BaseBroken",
        "the last verified revision",
    )?;
    Ok((tip, base))
}

/// The revert of all commits of the history that changed the inputs of `failing`.
pub(crate) fn of_suspects<'a>(
    case: &Case<'a>,
    states: &InputHistory<'a>,
    failing: BTreeSet<ObjectKey>,
    (tip, base): (Rendered, Rendered),
) -> Result<Revert<'a>, Stop> {
    let suspects = states.suspects();
    if suspects.is_empty() && case.history.from == case.history.to {
        let why = "regraft knows no earlier healthy revision of the failing workloads to return to; check their newest release, and their dependencies";
        return Err(Stop::escalate("NoCommitToBlame", why.to_owned()));
    }
    if suspects.is_empty() {
        return Err(Stop::escalate(
            "NoCommitToBlame",
            format!(
                "no commit from {} to {} changed the manifests of the failing workloads; check their dependencies",
                case.history.from.short(),
                case.history.to.short()
            ),
        ));
    }
    // A failed hook holds back the rest of its release. Restored alone, it would let the rest go out.
    let release = |rendered: &Rendered| history::release(case.application, rendered);
    let is_ordered = release(&tip).or_else(|| release(&base)).is_some();
    let together = crate::downgrade::with_companions(case, states, &failing);
    let documents = if is_ordered {
        Vec::new()
    } else {
        let paths = suspect_paths(states);
        restore_documents(case, (&tip, &base), &together, &paths)
    };
    let mut restoration = revert_suspects(case, states, &failing, &documents)?;
    let needed = crate::partial::spare_other_applications(case, restoration.edits.clone())?;
    restoration.is_partial |= needed.iter().any(|edit| !restoration.edits.contains(edit));
    restoration.edits = needed;
    // Plain manifests are split by documents instead. A leak is reverted with its whole commit, or not at all.
    let is_divisible = case.is_built() || restoration.is_partial;
    if is_divisible
        && case.knows_troubles
        && case.incident.class.signal().is_none()
        && (!is_ordered || has_version_only_suspect(case, states, &failing))
    {
        let Restoration { edits, after, .. } = &restoration;
        let spared = spare_other_workloads(case, &together, edits, (&tip, after))?;
        if let Some((edits, after)) = spared {
            restoration = Restoration {
                edits,
                after,
                is_partial: true,
            };
        }
    }
    let mixes_releases = match (release(&restoration.after), release(&base)) {
        // The suspect brought the first hook, and later commits may rely on it.
        (None, None) => is_ordered && !touched_objects(&base, &restoration.after).is_empty(),
        (after, base) => after != base,
    };
    let objects = without_hooks(case.application, touched_objects(&tip, &restoration.after));
    let mut hook_runs = hooks::job_runs(case, &objects, &failing);
    if is_ordered || case.history.tip.reads.release {
        hook_runs.extend(hooks::runs(case, states, &failing));
    }
    let kept = (0..states.after.len()).filter(|index| !suspects.contains(index));
    let restored_inputs = history::inputs(&restoration.after, &failing);
    Ok(Revert {
        hook_runs,
        kept_fixes: states.kept_commits(),
        failing,
        suspects: states.suspect_commits(),
        kept: kept
            .filter_map(|index| states.after[index].commit)
            .collect(),
        edits: restoration.edits,
        is_partial: restoration.is_partial,
        touched: objects.iter().map(touch).collect(),
        objects,
        mixes_releases,
        suspect_inputs: states.tip().inputs.clone(),
        restored_inputs,
        refused: None,
    })
}

/// Reverts the suspects in each file that they changed. `documents` are the edits that restore single documents.
fn revert_suspects(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    failing: &BTreeSet<ObjectKey>,
    documents: &[Edit],
) -> Result<Restoration, Stop> {
    let suspects = states.suspects();
    let in_documents = |path: &str| documents.iter().find(|edit| edit.path == path).cloned();
    let (mut by_hunks, mut by_documents) = (Vec::new(), Vec::new());
    let (mut conflict, mut is_partial) = (None, false);
    for path in suspect_paths(states) {
        let document = in_documents(path);
        let Some(other) = other_change(states, &suspects, path) else {
            let edit = match document {
                Some(edit) => Some(edit),
                None => whole_file(case, states, path)?,
            };
            by_hunks.extend(edit.clone());
            by_documents.extend(edit);
            continue;
        };
        let stop = conflict.get_or_insert_with(|| conflict_with(other, path));
        if !case.knows_troubles {
            return Err(stop.clone());
        }
        let hunks = revert_hunks(case.history, states, &suspects, path);
        let is_same = |edit: &Edit| {
            hunks
                .as_ref()
                .is_some_and(|hunks| hunks.after == edit.after)
        };
        let same = document.clone().filter(is_same);
        is_partial |= same.is_none();
        by_hunks.extend(same.or(hunks.clone()));
        by_documents.extend(document.or(hunks));
    }
    // Hunks do not follow a document that a later commit has moved within its file.
    let fallback = (by_documents != by_hunks).then_some(by_documents);
    let mut failure = None;
    for mut edits in [by_hunks].into_iter().chain(fallback) {
        edits.sort_by(|one, other| one.path.cmp(&other.path));
        match prove(case, states, failing, &edits) {
            Ok(after) => {
                return Ok(Restoration {
                    edits,
                    after,
                    is_partial,
                });
            }
            Err(stop @ Stop::Try(_)) => return Err(stop),
            Err(stop) => failure = Some(stop),
        }
    }
    Err(conflict
        .or(failure)
        .unwrap_or_else(|| nothing_to_restore(case, states, &suspects)))
}

/// The objects after edits, if the failing workloads have their verified inputs among them, with the changes of the kept commits.
fn prove(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    failing: &BTreeSet<ObjectKey>,
    edits: &[Edit],
) -> Result<Rendered, Stop> {
    let suspects = states.suspects();
    if edits.is_empty() {
        return Err(nothing_to_restore(case, states, &suspects));
    }
    let files = case.after(edits)?;
    if edits
        .iter()
        .any(|edit| path_of(&case.history.tip, edit) == OPTIONS)
    {
        let is_restored = same_file(&files, &case.history.base, OPTIONS)
            || other_change(states, &suspects, OPTIONS).is_some();
        if case.trial(edits)?.reconfigures || !is_restored {
            return Err(cannot_restore_options(case, states));
        }
    }
    let after = render_or_stop(case, &files, "RestoreBroken", "the restored tree")?;
    let inputs = history::inputs(&after, failing);
    let is_restored = if states.kept.is_empty() {
        inputs == states.base.inputs
    } else {
        inputs != states.tip().inputs && has_only_kept_changes(case, states, &after)
    };
    if !is_restored {
        return Err(Stop::escalate(
            "RestoreInsufficient",
            format!(
                "restoring the suspects' files does not return the failing workloads to their state at {}",
                case.history.from.short()
            ),
        ));
    }
    Ok(after)
}

fn suspect_paths<'a>(states: &InputHistory<'a>) -> BTreeSet<&'a str> {
    let suspects = states.suspects().into_iter();
    suspects
        .flat_map(|index| changed_paths(states.before(index).files, states.after[index].files))
        .collect()
}

/// The edit that restores the Application's build options.
fn restored_options(case: &Case<'_>) -> Option<Edit> {
    let (tip, base) = (&case.history.tip.definition, &case.history.base.definition);
    options::restore(tip.as_ref()?, base.as_ref()?).filter(|_| case.knows_troubles)
}

fn cannot_restore_options(case: &Case<'_>, states: &InputHistory<'_>) -> Stop {
    let message = format!(
        "{}: regraft cannot restore the build options and leave the rest of the file as it is: revert {} yourself",
        case.application.location,
        short_revisions(&states.suspect_commits())
    );
    Stop::escalate("CannotEdit", message)
}

/// Why the suspects leave nothing to edit in the application's folder.
fn nothing_to_restore(case: &Case<'_>, states: &InputHistory<'_>, suspects: &[usize]) -> Stop {
    let linked = |&index: &usize| {
        let (before, after) = (states.before(index).files, states.after[index].files);
        let (before, after) = (&before.beyond.files, &after.beyond.files);
        let mut paths = before.keys().chain(after.keys());
        paths.find(|path| before.get(*path) != after.get(*path))
    };
    let Some(path) = suspects.iter().find_map(linked) else {
        if case.is_built() {
            let suspects = short_revisions(&states.suspect_commits());
            let message = format!(
                "the build changed through a link or a submodule, which regraft does not edit: revert {suspects} yourself"
            );
            return Stop::escalate("CannotEdit", message);
        }
        return Stop::escalate(
            "NothingToRestore",
            "there is nothing left to revert: the suspect commits are already undone, but another commit also changed the failing workloads; check that commit",
        );
    };
    let suspects = states.suspect_commits();
    Stop::escalate(
        "OutsideItsFolder",
        format!(
            "{path} is outside {}, and regraft does not edit files that other applications may use: revert {} yourself",
            case.application.path,
            short_revisions(&suspects)
        ),
    )
}

pub(crate) fn short_revisions(commits: &[&Commit]) -> String {
    let names: Vec<_> = commits
        .iter()
        .map(|commit| commit.revision.short())
        .collect();
    names.join(", ")
}

fn render_or_stop(
    case: &Case<'_>,
    files: &SourceTree,
    reason: &'static str,
    subject: &str,
) -> Result<Rendered, Stop> {
    history::render(case.application, files).map_err(|problem| {
        Stop::escalate(reason, format!("{subject} cannot be rendered: {problem}"))
    })
}

/// A history is built with today's path and namespace. If the last verified revision now gives other objects than were
/// verified, no restored file brings those back.
pub(crate) fn check_base_build(case: &Case<'_>, states: &InputHistory<'_>) -> Result<(), Stop> {
    if case.history.tip.built.is_none() || case.basis != Basis::Verified {
        return Ok(());
    }
    let targets = case.incident.targets.keys();
    let name = &case.application.name;
    let verified = targets.filter_map(|cluster| case.statuses.get(&TargetKey::new(name, cluster)));
    let verified = verified.filter(|status| {
        status
            .verified
            .as_ref()
            .is_some_and(|verified| case.history.starts_at(verified))
    });
    let verified: Vec<_> = verified.map(|status| &status.verified_inputs).collect();
    for (workload, digest) in &states.base.inputs {
        let key = workload.to_string();
        let mut known = verified
            .iter()
            .filter_map(|inputs| inputs.get(&key))
            .peekable();
        if known.peek().is_some() && !known.any(|known| Some(known) == digest.as_ref()) {
            let (location, moved) = (&case.application.location, resolved_version(case));
            let hint = match moved {
                Some(version) => format!(
                    "a range or a branch in {location} now resolves to version {version}; pin the version that worked, and check the commits since {}",
                    case.history.from.short()
                ),
                None => format!("check whether `path` or `namespace` changed in {location}"),
            };
            let reason = if moved.is_some_and(|version| !is_commit_id(version)) {
                crate::CHANGED_OUTSIDE_GIT
            } else {
                "BuiltOtherwise"
            };
            return Err(Stop::escalate(
                reason,
                format!(
                    "the last verified revision now renders {workload} differently than when it was verified: {hint}"
                ),
            ));
        }
    }
    Ok(())
}

/// The version of a chart, or the commit of another repository, that a deployer has chosen.
pub(crate) fn resolved_version<'a>(case: &Case<'a>) -> Option<&'a str> {
    let (_, version) = case
        .application
        .recipe()?
        .lineage
        .first()?
        .versions
        .first()?;
    Some(version)
}

/// Whether a commit after the failure was seen changed the failing workloads: it may be the fix.
fn check_superseded(case: &Case<'_>, states: &InputHistory<'_>) -> Result<(), Stop> {
    let Some(last) = states.last_change() else {
        return Ok(());
    };
    let by = |message: String| Stop::Superseded {
        by: last.revision.clone(),
        message,
    };
    if states.tip().inputs == states.base.inputs {
        let actor = match last.trailer(crate::INCIDENT_TRAILER) {
            Some(incident) => format!("regraft's repair in {incident}"),
            None => "this commit".to_owned(),
        };
        let restored = format!(
            "{actor} has already restored the failing workloads to {}",
            case.history.from.short()
        );
        // A new incident would find the same, again and again.
        let fails_with_them = crate::explain::findings(case).any(|(_, finding)| {
            let inputs = states.tip().inputs.get(&finding.symptom.workload);
            finding.outage.is_none()
                && inputs.is_some_and(|inputs| inputs.as_ref() == Some(&finding.inputs))
        });
        return Err(if fails_with_them {
            Stop::escalate(
                "NothingHelped",
                format!("{restored}, and they fail with that revision too"),
            )
        } else {
            by(restored)
        });
    }
    // The failing tree is missing from the history after a change of the application's path. The tip differs from it then too.
    let seen = states.at(&case.incident.suspect_tree);
    if seen.is_none_or(|seen| seen.inputs != states.tip().inputs) {
        return Err(by(format!(
            "the failing workloads were changed after the failure was seen at {}",
            case.incident.seen_at.short()
        )));
    }
    Ok(())
}

/// The newest commit that is no suspect, and whose change would be lost if the whole file went back.
fn other_change<'a>(
    states: &InputHistory<'a>,
    suspects: &[usize],
    path: &str,
) -> Option<&'a Commit> {
    let first = suspects.first().copied().unwrap_or(0);
    let lost = (0..states.after.len()).rev().find(|&index| {
        let (before, after) = (states.before(index).files, states.after[index].files);
        let changed = !suspects.contains(&index) && !same_file(before, after, path);
        // Before the first suspect, only changes that survived until it count.
        let left = if index < first {
            states.before(first).files
        } else {
            after
        };
        changed && !same_file(left, states.base.files, path)
    });
    states.after[lost?].commit
}

fn conflict_with(commit: &Commit, path: &str) -> Stop {
    let message = format!(
        "{path} was also changed by {} ({}), which is not a suspect and would be lost; repair it by hand",
        commit.revision.short(),
        truncate(&one_line(&commit.short_subject()), 80),
    );
    Stop::escalate("Conflict", message)
}

/// The edit that restores a file, or the build options; none if the tip has the verified ones.
fn whole_file(
    case: &Case<'_>,
    states: &InputHistory<'_>,
    path: &str,
) -> Result<Option<Edit>, Stop> {
    let (base, tip) = (&case.history.base, &case.history.tip);
    if same_file(base, tip, path) {
        return Ok(None);
    }
    if path == OPTIONS {
        return restored_options(case)
            .map(Some)
            .ok_or_else(|| cannot_restore_options(case, states));
    }
    let (before, after) = (tip.files.get(path), base.files.get(path));
    Ok(Some(Edit {
        path: path.to_owned(),
        before: before.map(|file| file.blob.clone()),
        after: after.map(|file| file.blob.clone()),
        mode: after.or(before).map(|file| file.mode).unwrap_or_default(),
        parts: Vec::new(),
    }))
}

/// The edits that restore single documents, in files whose other documents have to stay.
fn restore_documents(
    case: &Case<'_>,
    (tip, base): (&Rendered, &Rendered),
    together: &BTreeSet<ObjectKey>,
    paths: &BTreeSet<&str>,
) -> Vec<Edit> {
    let (before, after) = (&case.history.tip.files, &case.history.base.files);
    let inputs_after = |edit: &Edit| {
        let files = restored(
            &case.history.tip,
            &case.history.base,
            std::slice::from_ref(edit),
        );
        let rendered = history::render(case.application, &files).ok()?;
        Some(history::inputs(&rendered, together))
    };
    let edit = |path: &&str| {
        let (old, good) = (before.get(*path)?, after.get(*path)?);
        let sides = Sides {
            path,
            tip: (old, tip),
            base: (good, base),
        };
        let changed = sides.changed();
        let own: BTreeSet<ObjectKey> = changed.intersection(together).cloned().collect();
        let with_read = changed
            .iter()
            .filter(|key| is_read_by_pods(key))
            .chain(&own)
            .cloned()
            .collect();
        // The fewest documents that do as much for the workloads as the whole file.
        let whole = Edit {
            path: (*path).to_owned(),
            before: Some(old.blob.clone()),
            after: Some(good.blob.clone()),
            mode: good.mode,
            parts: Vec::new(),
        };
        let wanted = LazyCell::new(|| {
            inputs_after(&whole).unwrap_or_else(|| history::inputs(base, together))
        });
        [own, with_read]
            .into_iter()
            .find_map(|back: BTreeSet<ObjectKey>| {
                if back.is_empty() || back == changed {
                    return None;
                }
                let parts = sides.with_restored(&back)?;
                let edit = edit_of(path, &[old, good], parts)?;
                (inputs_after(&edit)? == *wanted).then_some(edit)
            })
    };
    if case.knows_troubles && !case.is_built() {
        paths.iter().filter_map(edit).collect()
    } else {
        Vec::new()
    }
}

pub(crate) fn touched_objects(tip: &Rendered, after: &Rendered) -> Changes {
    let mut objects: BTreeMap<_, (Option<Object>, Option<Object>)> = BTreeMap::new();
    for manifest in &tip.objects {
        objects.entry(manifest.object.key()).or_default().0 = Some(manifest.object.clone());
    }
    for manifest in &after.objects {
        objects.entry(manifest.object.key()).or_default().1 = Some(manifest.object.clone());
    }
    objects.retain(|_, (before, after)| before != after);
    objects
}

pub(crate) fn touch(
    (key, (before, after)): (&ObjectKey, &(Option<Object>, Option<Object>)),
) -> Touched {
    Touched {
        key: key.clone(),
        how: match (before, after) {
            (None, _) => Touch::Creates,
            (_, None) => Touch::Deletes,
            _ => Touch::Changes,
        },
    }
}
