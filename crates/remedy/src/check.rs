//! Checks every invariant of a plan against the case, independently of the planner.

use crate::bots::check::check_bot_release;
use crate::case::Case;
use crate::edit::{diff_hash, restored};
use crate::explain::repaired;
use crate::guards;
use crate::history::{self, InputHistory, OPTIONS, changed_paths, objects_of, path_of, same_file};
use crate::later_commits::has_only_kept_changes;
use crate::message::{MAX_SUBJECT_CHARS, trailers};
use crate::partial::text_after;
use crate::revert::touched_objects;
use crate::splice::blob_id;
use regraft_model::plan::{Action, Answer, Delivery, Part};
use regraft_model::{Guard, Mode, ObjectKey, Plan, Revision};
use regraft_render::{Rendered, manifests};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// An invariant that a plan violates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Violation {
    /// Its incident, id, application, repository or branch are not those of the case.
    #[error("the repair was planned for another incident, application or branch")]
    AnotherCase,
    /// Its parent is not the tip (I3).
    #[error("the repair's parent is not the tip of the branch")]
    ParentIsNotTip,
    /// It does not restore the last verified revision.
    #[error("the revert does not restore the last verified revision")]
    RestoresAnotherRevision,
    /// It names no suspect.
    #[error("the revert lists no suspect commit")]
    NoSuspect,
    /// A suspect is not between the last verified revision and the tip.
    #[error(
        "suspect commit {0} is not between the last verified revision and the tip of the branch"
    )]
    SuspectOutsideHistory(Revision),
    /// It changes nothing.
    #[error("the repair changes nothing")]
    NoEdits,
    /// Two edits of one file, or not in order.
    #[error("the repair edits {0} twice, or lists the file out of order")]
    EditsOutOfOrder(String),
    /// It edits a file that is not the application's.
    #[error("the repair edits {0}, which is not one of the application's files")]
    OutsideApplication(String),
    /// It edits a file that no suspect changed.
    #[error("the revert edits {0}, which no suspect commit changed")]
    NotBySuspect(String),
    /// The content that it replaces is not the tip's.
    #[error("the repair is based on a version of {0} that differs from the tip of the branch")]
    StaleBefore(String),
    /// The content that it writes is not the last verified revision's.
    #[error("the revert would not restore {0} to its content at the last verified revision")]
    NotRestored(String),
    /// An edit that changes nothing.
    #[error("the repair's edit of {0} changes nothing")]
    EditWithoutChange(String),
    /// A file that a suspect changed stays as the suspect left it.
    #[error("the revert does not undo a suspect commit's change to {0}")]
    LeftUnrestored(String),
    /// A change by a commit that is no suspect would be lost.
    #[error("the revert would discard the change to {path} by commit {by}, which is not a suspect")]
    LosesChange {
        /// The file; the object if only a part of a file goes back.
        path: String,
        /// The commit.
        by: Revision,
    },
    /// The restored files cannot be rendered.
    #[error("the restored files cannot be rendered")]
    RestoredTreeBroken,
    /// A failing workload would not get its inputs of the last verified revision, apart from later commits that stay.
    #[error("the revert would not restore the configuration of {0} to the last verified revision")]
    InputsDiffer(ObjectKey),
    /// The hash is not that of the edits.
    #[error("the repair's diff hash does not match its edits")]
    WrongDiffHash,
    /// Not exactly the trailers it must have.
    #[error("the commit message does not have exactly the required trailers")]
    WrongTrailers,
    /// The subject is empty or too long.
    #[error("the commit subject is empty or too long")]
    BadSubject,
    /// A guard did not run, or ran twice.
    #[error("guard {0} did not run exactly once")]
    GuardNotAskedOnce(Guard),
    /// A guard refused, or waits.
    #[error("guard {0} refuses or delays the repair")]
    AgainstGuard(Guard),
    /// It goes further than mode, guards and approval allow.
    #[error(
        "the repair would be pushed or proposed, although the mode, a guard or a missing approval forbids that"
    )]
    DeliveredTooFar,
    /// No trial has built its edits.
    #[error("no trial build has checked the repair's edits")]
    NotBuilt,
    /// It treats a person's commit as a bot's.
    #[error("suspect commit {0} was not made by a bot")]
    NotByBot(Revision),
    /// An edit of a bot's configuration does not fit the tip, or changes anything else.
    #[error(
        "the repair may edit {0} only to make the bot skip the failed versions, but this edit changes something else or no longer applies"
    )]
    NotOnlySkips(String),
}

/// All violations of a plan; none for a valid one.
pub fn check(plan: &Plan, case: &Case<'_>) -> Vec<Violation> {
    let history = case.decision_history();
    let case = &Case {
        history: &history,
        ..case.clone()
    };
    let mut found = Vec::new();
    check_identity(plan, case, &mut found);
    check_edits(plan, case, &mut found);
    check_coverage(plan, case, &mut found);
    check_inputs(plan, case, &mut found);
    check_bot_release(plan, case, &mut found);
    check_metadata(plan, case, &mut found);
    found
}

fn check_identity(plan: &Plan, case: &Case<'_>, found: &mut Vec<Violation>) {
    let same_case = plan.incident == case.incident.id
        && plan.id == case.plan_id()
        && plan.application == case.application.name
        && plan.application == case.incident.application
        && plan.repository == case.incident.repository
        && plan.branch == case.incident.branch;
    if !same_case {
        found.push(Violation::AnotherCase);
    }
    if plan.parent != case.history.to {
        found.push(Violation::ParentIsNotTip);
    }
    let Action::Rollback(rollback) = &plan.action else {
        return;
    };
    if rollback.restores != case.history.from {
        found.push(Violation::RestoresAnotherRevision);
    }
    if rollback.suspects.is_empty() {
        found.push(Violation::NoSuspect);
    }
    let unknown = |revision: &&Revision| {
        !case
            .history
            .commits
            .iter()
            .any(|commit| commit.revision == **revision)
    };
    found.extend(
        rollback
            .suspects
            .iter()
            .filter(unknown)
            .cloned()
            .map(Violation::SuspectOutsideHistory),
    );
}

fn check_edits(plan: &Plan, case: &Case<'_>, found: &mut Vec<Violation>) {
    if plan.edits.is_empty() {
        found.push(Violation::NoEdits);
    }
    for pair in plan.edits.windows(2) {
        if pair[0].path >= pair[1].path {
            found.push(Violation::EditsOutOfOrder(pair[1].path.clone()));
        }
    }
    let (base, tip) = (&case.history.base, &case.history.tip);
    for edit in &plan.edits {
        let path = || edit.path.clone();
        let blob_in =
            |tree: &regraft_model::SourceTree| tree.file(&edit.path).map(|file| file.blob.clone());
        let is_read = case.is_built() && blob_in(tip).or_else(|| blob_in(base)).is_some();
        if !is_read && !guards::is_below(&edit.path, &case.application.path) {
            found.push(Violation::OutsideApplication(path()));
        }
        if edit.before != blob_in(tip) {
            found.push(Violation::StaleBefore(path()));
        }
        let mode = base.files.get(&edit.path).map(|file| file.mode);
        let is_restored = if edit.parts.is_empty() {
            edit.after == blob_in(base) && mode.is_none_or(|mode| mode == edit.mode)
        } else {
            is_from_history(edit, case)
        };
        let reconfigures = path_of(tip, edit) == OPTIONS
            && !case
                .trial(&plan.edits)
                .is_ok_and(|trial| !trial.reconfigures && !same_file(&trial.files, tip, OPTIONS));
        if !is_restored || reconfigures {
            found.push(Violation::NotRestored(path()));
        }
        let is_unchanged = if edit.parts.is_empty() {
            same_file(base, tip, &edit.path)
        } else {
            edit.before == edit.after
        };
        if is_unchanged {
            found.push(Violation::EditWithoutChange(path()));
        }
    }
}

/// Whether an edit's parts make its blob, from versions of the same file and the separators between fields.
fn is_from_history(edit: &regraft_model::Edit, case: &Case<'_>) -> bool {
    let is_held = |part: &Part| match part {
        Part::Held { .. } => true,
        Part::New { text } => text.chars().all(|c| c == ',' || c.is_whitespace()),
    };
    let made = text_after(case.history, edit).map(|text| blob_id(&text.bytes));
    made.is_some() && made == edit.after && edit.parts.iter().all(is_held)
}

/// Checks a plain manifest that only suspects changed: each object must be the tip's or the verified one.
fn check_documents(edit: &regraft_model::Edit, case: &Case<'_>) -> Option<Violation> {
    let (tip, base) = (&case.history.tip, &case.history.base);
    let after = restored(tip, base, std::slice::from_ref(edit));
    let not_restored = Some(Violation::NotRestored(edit.path.clone()));
    if after.files.get(&edit.path).map(|file| &file.blob) != edit.after.as_ref() {
        return not_restored;
    }
    let objects = |tree| -> BTreeMap<ObjectKey, regraft_model::Object> {
        let rendered = manifests(case.application, tree).objects.into_iter();
        rendered
            .map(|manifest| (manifest.object.key(), manifest.object))
            .collect()
    };
    let (after, tip, base) = (objects(&after), objects(tip), objects(base));
    // A workload that had no replicas keeps those of the tip.
    let is_restarted = |key: &ObjectKey| {
        let mut stopped = after.get(key)?.clone();
        *stopped.0.pointer_mut(key.workload_kind().replicas)? = Value::from(0);
        Some(base.get(key) == Some(&stopped))
    };
    let is_kept = |key: &ObjectKey| {
        after.get(key) == tip.get(key)
            || after.get(key) == base.get(key)
            || is_restarted(key) == Some(true)
    };
    let all_there = after.keys().eq(tip.keys()) && after.keys().all(is_kept);
    (!all_there).then_some(not_restored).flatten()
}

/// Checks that the edits cover exactly the suspects' changes, and lose no others.
fn check_coverage(plan: &Plan, case: &Case<'_>, found: &mut Vec<Violation>) {
    let (base, tip) = (&case.history.base, &case.history.tip);
    let edited: BTreeSet<&str> = plan.edits.iter().map(|edit| path_of(tip, edit)).collect();
    let is_spliced = |path: &str| {
        let mut spliced = plan.edits.iter().filter(|edit| !edit.parts.is_empty());
        spliced.any(|edit| path_of(tip, edit) == path)
    };
    let mut by_suspects: BTreeSet<&str> = BTreeSet::new();
    let mut foreign: Vec<(&Revision, &str)> = Vec::new();
    let mut before = base;
    for commit in &case.history.commits {
        let changed = changed_paths(before, &commit.tree);
        if plan.undoes().suspects.contains(&commit.revision) {
            by_suspects.extend(changed);
        } else {
            // Another commit's change is lost, unless it was undone before the first suspect or was itself a restore.
            let before_suspects = by_suspects.is_empty();
            foreign.retain(|(_, path)| !before_suspects || !changed.contains(path));
            foreign.extend(
                changed
                    .into_iter()
                    .filter(|path| !same_file(&commit.tree, base, path))
                    .map(|path| (&commit.revision, path)),
            );
        }
        before = &commit.tree;
    }
    for path in edited.difference(&by_suspects) {
        found.push(Violation::NotBySuspect((*path).to_owned()));
    }
    for path in by_suspects.difference(&edited) {
        // Later commits may have replaced all that the suspects wrote.
        let is_shared = foreign.iter().any(|(_, other)| other == path);
        // The files of a parent also define its other children.
        let may_be_foreign = case.application.deployer.is_some();
        let may_keep_replicas = || crate::parked::was_scaled_to_zero(case, &repaired(case));
        if !same_file(base, tip, path) && !is_shared && !may_be_foreign && !may_keep_replicas() {
            found.push(Violation::LeftUnrestored((*path).to_owned()));
        }
    }
    if foreign.iter().any(|(_, path)| is_spliced(path)) {
        found.extend(lost_values(plan, case));
    } else if !case.is_built() && !foreign.iter().any(|(_, path)| by_suspects.contains(path)) {
        let spliced = plan.edits.iter().filter(|edit| !edit.parts.is_empty());
        found.extend(spliced.filter_map(|edit| check_documents(edit, case)));
    }
    found.extend(
        foreign
            .into_iter()
            .filter(|(_, path)| edited.contains(path) && !is_spliced(path))
            .map(|(by, path)| Violation::LosesChange {
                path: path.to_owned(),
                by: by.clone(),
            }),
    );
}

/// The single values of objects, by object and path.
pub(crate) type Values = BTreeMap<(ObjectKey, String), Value>;

/// The commits that are no suspects, and whose value a partial revert would replace with the one before it. This compares
/// built objects, so it does not rely on the merge of texts.
fn lost_values(plan: &Plan, case: &Case<'_>) -> BTreeSet<Violation> {
    let render = |tree: &regraft_model::SourceTree| history::render(case.application, tree).ok();
    let after = case.after(&plan.edits).ok().and_then(|tree| render(&tree));
    let (Some(base), Some(tip), Some(after)) =
        (render(&case.history.base), render(&case.history.tip), after)
    else {
        return BTreeSet::new();
    };
    let mut changed = touched_objects(&tip, &after);
    changed.retain(|_, (_, after)| after.is_some());
    let values = |rendered: &Rendered| {
        let mut values = Values::new();
        for object in objects_of(rendered) {
            if changed.contains_key(&object.key()) {
                flatten(&mut values, &object.key(), "", &object.0);
            }
        }
        values
    };
    let mut replaced = BTreeMap::new();
    let mut before = values(&base);
    for commit in &case.history.commits {
        let Some(now) = render(&commit.tree).map(|rendered| values(&rendered)) else {
            continue;
        };
        for field in before
            .keys()
            .chain(now.keys())
            .filter(|field| before.get(*field) != now.get(*field))
        {
            if plan.undoes().suspects.contains(&commit.revision) {
                replaced.remove(field);
            } else {
                replaced.insert(
                    field.clone(),
                    (before.get(field).cloned(), &commit.revision),
                );
            }
        }
        before = now;
    }
    let after = values(&after);
    replaced
        .into_iter()
        .filter(|(field, (old, _))| after.get(field) == old.as_ref())
        .map(|((object, _), (_, by))| Violation::LosesChange {
            path: object.to_string(),
            by: by.clone(),
        })
        .collect()
}

/// A list counts as one value unless its items have names: positions move when a revert removes an item.
pub(crate) fn flatten(values: &mut Values, object: &ObjectKey, path: &str, value: &Value) {
    let children: Option<Vec<(&str, &Value)>> = match value {
        Value::Object(fields) => Some(
            fields
                .iter()
                .map(|(name, field)| (name.as_str(), field))
                .collect(),
        ),
        Value::Array(items) => items
            .iter()
            .map(|item| Some((item["name"].as_str()?, item)))
            .collect(),
        _ => None,
    };
    let Some(children) = children else {
        values.insert((object.clone(), path.to_owned()), value.clone());
        return;
    };
    for (name, child) in children {
        flatten(values, object, &format!("{path}/{name}"), child);
    }
}

fn check_inputs(plan: &Plan, case: &Case<'_>, found: &mut Vec<Violation>) {
    let failing = repaired(case);
    let Ok(tree) = case.after(&plan.edits) else {
        return found.push(Violation::NotBuilt);
    };
    match history::render(case.application, &tree) {
        Err(_) => found.push(Violation::RestoredTreeBroken),
        Ok(rendered) => {
            let good = manifests(case.application, &case.history.base);
            let good = history::inputs(&good, &failing);
            let mut differing = history::inputs(&rendered, &failing);
            differing.retain(|key, digest| good.get(key) != Some(&*digest));
            if !differing.is_empty() && !keeps_later_commits(plan, case, &failing, &rendered) {
                found.extend(differing.into_keys().map(Violation::InputsDiffer));
            }
        }
    }
}

/// Whether the failing workloads differ from the last verified revision only by commits that followed the plan's first suspect.
fn keeps_later_commits(
    plan: &Plan,
    case: &Case<'_>,
    failing: &BTreeSet<ObjectKey>,
    after: &Rendered,
) -> bool {
    let mut states = InputHistory::of(case, failing);
    let (reverted, kept): (BTreeSet<usize>, BTreeSet<usize>) =
        states.suspects().into_iter().partition(|index| {
            let revision = &case.history.commits[*index].revision;
            plan.undoes().suspects.contains(revision)
        });
    let ends = reverted.first().zip(kept.first());
    let are_later = ends.is_some_and(|(suspect, other)| suspect < other);
    states.kept = kept;
    are_later && has_only_kept_changes(case, &states, after)
}

fn check_metadata(plan: &Plan, case: &Case<'_>, found: &mut Vec<Violation>) {
    if plan.diff_hash != diff_hash(&plan.commit_edits()) {
        found.push(Violation::WrongDiffHash);
    }
    let last_paragraph = plan.message.trim_end().rsplit("\n\n").next();
    if last_paragraph != Some(trailers(plan).trim_end()) {
        found.push(Violation::WrongTrailers);
    }
    let subject = plan.message.lines().next().unwrap_or_default();
    if subject.is_empty() || subject.chars().count() > MAX_SUBJECT_CHARS {
        found.push(Violation::BadSubject);
    }
    for &guard in Guard::ALL {
        let results: Vec<_> = plan
            .guards
            .iter()
            .filter(|result| result.guard == guard)
            .collect();
        // The guards added in format 3 report only on the plans that concern them.
        let may_be_silent = matches!(
            guard,
            Guard::Playbook
                | Guard::Boundaries
                | Guard::HandsOff
                | Guard::Nodes
                | Guard::Admission
                | Guard::Deployer
        );
        // With older members, they report as guard Mode.
        let may_repeat = guard == Guard::Mode && !case.knows_troubles;
        if (results.len() > 1 && !may_repeat) || (results.is_empty() && !may_be_silent) {
            found.push(Violation::GuardNotAskedOnce(guard));
        }
        if !results
            .iter()
            .all(|result| matches!(result.answer, Answer::Passed | Answer::Propose))
        {
            found.push(Violation::AgainstGuard(guard));
        }
    }
    let needs_person = guards::needs_person(case, &plan.guards, &plan.diff_hash);
    let allowed = match plan.delivery {
        Delivery::Observe => true,
        Delivery::Propose => {
            case.application.mode != Mode::Observe || case.incident.consent.is_some()
        }
        Delivery::Push if guards::is_approved(case, &plan.diff_hash) => {
            guards::has_rights(case, &plan.diff_hash, &plan.also_changes)
        }
        Delivery::Push => {
            case.application.mode != Mode::Observe
                && case.incident.request.is_none()
                && !needs_person
        }
    };
    if !allowed {
        found.push(Violation::DeliveredTooFar);
    }
}
