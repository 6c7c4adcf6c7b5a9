//! Hashes edits, and applies them to a tree.

use crate::partial::text_after;
use crate::splice::{assemble, blob_id};
use data_encoding::HEXLOWER;
use regraft_model::git::History;
use regraft_model::plan::{Action, Scale};
use regraft_model::source::FileMode;
use regraft_model::{ApplicationName, BlobId, Edit, ObjectKey, Plan, SourceFile, SourceTree};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The identity of a repair: SHA-256 in hex over path, blob before and blob after of its edits. A veto names it.
pub fn fingerprint(edits: &[Edit]) -> String {
    hash("regraft repair 1", edits, |_| "")
}

/// The identity of a plan, which a veto names. A rollback is identified by its edits; a change of one value by the value in Git
/// and the direction.
pub fn identity(plan: &Plan) -> String {
    match &plan.action {
        Action::Rollback(_) => fingerprint(&plan.edits),
        // This scale-up recurs daily, and a veto covers only that day.
        // Likewise, the veto of a failover covers one loss.
        action if action.is_failover() || action.scale().is_some_and(Scale::is_ahead) => {
            let incident = &plan.incident;
            HEXLOWER.encode(&Sha256::digest(format!("regraft scale ahead 1 {incident}")))
        }
        action => adjustment_identity(&plan.application, action),
    }
}

pub(crate) fn adjustment_identity(application: &ApplicationName, action: &Action) -> String {
    let text = match action {
        Action::Rollback(_) => "regraft rollback".to_owned(),
        Action::Scale(_) | Action::Rescale(_) => {
            let scale = action.scale().cloned().unwrap_or_default();
            let direction = if scale.to < scale.from { "down" } else { "up" };
            let (object, from) = (scale.object(), scale.from);
            format!("regraft scale 1 {application} {object} {direction} from {from}")
        }
        Action::Restart(restart) => {
            let (workload, images) = (&restart.workload, &restart.images);
            format!("regraft restart 1 {application} {workload} of {images}")
        }
        Action::MemoryLimit(limit) => {
            let (workload, container, from) = (&limit.workload, &limit.container, &limit.from);
            format!("regraft memory 1 {application} {workload} {container} from {from}")
        }
        Action::Set(setting) => {
            let from = setting
                .values
                .iter()
                .map(|change| format!("{} {}", change.field, change.from));
            let (remedy, subject) = (setting.remedy, &setting.subject);
            let from = from.collect::<Vec<_>>().join(", ");
            format!("regraft set 1 {application} {remedy} {subject} from {from}")
        }
        Action::Operate(operation) => {
            let (remedy, subject) = (operation.task.remedy(), operation.task.subject());
            // A node of the same name is another machine.
            let uid = operation.task.node().map_or("", |node| &node.uid);
            format!("regraft operate 1 {application} {remedy} {subject} {uid}")
        }
        Action::TakeBack(back) => match back.values.first() {
            Some(change) => return kept_identity(application, change),
            None => format!("regraft take back 1 {}", back.plan),
        },
    };
    HEXLOWER.encode(&Sha256::digest(text))
}

/// The identity of a take-back. It names only the value that the change starts from, so its veto stops a raise from there too.
pub(crate) fn kept_identity(
    application: &ApplicationName,
    change: &regraft_model::plan::Adjustment,
) -> String {
    let (object, field) = (&change.object, &change.field);
    // A quantity may be written as a number.
    let from = change.from.to_string().replace('"', "");
    let text = format!("regraft keep 1 {application} {object} {field} at {from}");
    HEXLOWER.encode(&Sha256::digest(text))
}

/// SHA-256 in hex of the edits, file modes included. An approval names it. It stays the same on another head as long as the files
/// do.
pub fn diff_hash(edits: &[Edit]) -> String {
    hash("regraft diff 1", edits, |edit| match edit.mode {
        FileMode::Regular => "100644",
        FileMode::Executable => "100755",
        FileMode::Link => "120000",
    })
}

/// The tip with the edits applied. Their content comes from `base`, or from parts of both trees and new text. An edit with
/// missing content changes nothing. This builds nothing: a [`crate::Trial`] does that.
pub fn restored(tip: &SourceTree, base: &SourceTree, edits: &[Edit]) -> SourceTree {
    let mut tree = tip.clone();
    tree.built = None;
    tree.decrypted.extend(base.decrypted.clone());
    for edit in edits {
        match &edit.after {
            None => {
                tree.files.remove(&edit.path);
            }
            Some(blob) => {
                let whole = base.files.get(&edit.path).filter(|file| file.blob == *blob);
                if let Some(file) = whole.cloned().or_else(|| spliced(tip, base, edit, blob)) {
                    tree.files.insert(edit.path.clone(), file);
                }
            }
        }
    }
    tree
}

/// As [`restored`], with parts from any version of a file in the history.
pub(crate) fn restored_from(history: &History, edits: &[Edit]) -> SourceTree {
    let mut tree = restored(&history.tip, &history.base, edits);
    for commit in &history.commits {
        tree.decrypted.extend(commit.tree.decrypted.clone());
    }
    for edit in edits.iter().filter(|edit| !edit.parts.is_empty()) {
        if let Some(text) = text_after(history, edit) {
            let file = SourceFile {
                blob: blob_id(&text.bytes),
                mode: edit.mode,
                bytes: text.bytes,
            };
            tree.files.insert(edit.path.clone(), file);
        }
    }
    tree
}

/// A file assembled from parts.
fn spliced(tip: &SourceTree, base: &SourceTree, edit: &Edit, blob: &BlobId) -> Option<SourceFile> {
    let sides = [tip, base].map(|tree| tree.files.get(&edit.path));
    let sides: Vec<&SourceFile> = sides.into_iter().flatten().collect();
    let bytes = assemble(&edit.parts, &sides)?;
    (blob_id(&bytes) == *blob).then(|| SourceFile {
        blob: blob.clone(),
        mode: edit.mode,
        bytes,
    })
}

/// Whether `tip` has a file again that a committed plan replaced: a veto (I9). `tip` holds the files that the application reads.
pub fn undone(plan: &Plan, tip: &SourceTree) -> bool {
    plan.edits.iter().any(|edit| is_undone(edit, tip))
}

/// Whether a tree has the file that an edit replaces.
pub(crate) fn is_undone(edit: &Edit, tree: &SourceTree) -> bool {
    edit.before != edit.after && blob_at(tree, &edit.path) == edit.before.as_ref()
}

pub(crate) fn blob_at<'a>(tree: &'a SourceTree, path: &str) -> Option<&'a BlobId> {
    tree.file(path).map(|file| &file.blob)
}

/// Whether the workloads that a committed plan repaired have their failing inputs again, whatever else changed in their files:
/// also a veto (I9). `inputs` are the digests of the application's workloads by their keys.
pub fn inputs_are_back<'a>(
    plan: &Plan,
    inputs: impl IntoIterator<Item = (&'a ObjectKey, &'a String)>,
) -> bool {
    let inputs = inputs.into_iter();
    let now: BTreeMap<String, &String> = inputs
        .map(|(workload, digest)| (workload.to_string(), digest))
        .collect();
    let failed = &plan.undoes().suspect_inputs;
    !failed.is_empty()
        && failed
            .iter()
            .all(|(workload, digest)| now.get(workload) == Some(&digest))
}

fn hash(domain: &str, edits: &[Edit], mode: impl Fn(&Edit) -> &'static str) -> String {
    let mut sorted: Vec<_> = edits.iter().collect();
    sorted.sort();
    let mut hasher = Sha256::new();
    let mut feed = |text: &str| {
        // The length prefix keeps different lists from hashing the same.
        hasher.update((text.len() as u64).to_be_bytes());
        hasher.update(text.as_bytes());
    };
    feed(domain);
    for edit in sorted {
        feed(&edit.path);
        for blob in [&edit.before, &edit.after] {
            feed(blob.as_ref().map_or("absent", |BlobId(hex)| hex));
        }
        feed(mode(edit));
    }
    HEXLOWER.encode(&hasher.finalize())
}
