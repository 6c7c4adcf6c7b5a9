//! The notes of an inventory: completed runs, and the files that gave objects.

use crate::compare::Desired;
use regraft_model::inventory::{Doubt, Files, Holds, Notes};
use regraft_model::object::DIGEST_ANNOTATION;
use regraft_model::source::links::is_within;
use regraft_model::{Object, ObjectKey};

/// The digest of an object that deletes itself when it completes; none for other objects. Its absence is no drift, and it
/// runs once for each change.
pub fn runs_once(object: &Object) -> Option<String> {
    let pointer = match (object.group(), object.kind()) {
        _ if object.workload_kind().runs_once() => "/spec/ttlSecondsAfterFinished",
        ("argoproj.io", "Workflow") => "/spec/ttlStrategy",
        // Kubernetes removes them all after a while.
        ("certificates.k8s.io", "CertificateSigningRequest") => "/spec",
        _ => return None,
    };
    object.0.pointer(pointer).filter(|value| !value.is_null())?;
    object.annotation(DIGEST_ANNOTATION).map(str::to_owned)
}

/// The notes on files after a request. Unless `settled`, they keep the earlier files, which show what may be missing by
/// mistake.
pub(crate) fn files_after(desired: &Desired<'_>, before: &Notes, settled: bool) -> Option<Files> {
    let marks = desired.doubts.iter().map(|doubt| doubt.mark.clone());
    let now = Files {
        gave: desired.sources.clone(),
        gave_none: marks.collect(),
    };
    if settled {
        return Some(now);
    }
    let before = before.files.as_ref()?;
    Some(Files {
        gave: before.gave.union(&now.gave).cloned().collect(),
        gave_none: &before.gave_none & &now.gave_none,
    })
}

/// Puts every missing object in doubt if the folder was built by another method before. A source that begins with a slash
/// names a build method. A nested folder that left Git as a whole raises no doubt.
pub(crate) fn changed_build(desired: &Desired<'_>, notes: &Notes) -> Option<Doubt> {
    let mut before = notes.files.as_ref()?.gave.iter();
    let is_still_there = |folder: &str| {
        let mut now = desired.sources.iter();
        now.any(|source| nested_folder(source) == Some(folder))
    };
    let method = before.find(|source| {
        source.starts_with('/')
            && !desired.sources.contains(*source)
            && nested_folder(source).is_none_or(is_still_there)
    })?;
    Some(Doubt {
        path: nested_folder(method).unwrap_or_default().to_owned(),
        mark: method.clone(),
        why: "is no longer built in the same way".to_owned(),
        holds: Holds::Anything,
    })
}

/// The folder of `/built/METHOD/FOLDER`; none for the method of the application's own folder.
fn nested_folder(source: &str) -> Option<&str> {
    let (_, folder) = source.strip_prefix("/built/")?.split_once('/')?;
    Some(folder)
}

/// The reason to doubt that a stale object has really left Git.
pub(crate) fn doubt_about<'a>(
    doubts: &'a [Doubt],
    notes: &Notes,
    key: &ObjectKey,
) -> Option<&'a Doubt> {
    let files = notes.files.as_ref();
    doubts.iter().find(|doubt| {
        let is_known = files.is_some_and(|files| files.gave_none.contains(&doubt.mark));
        match &doubt.holds {
            Holds::These(objects) => objects.contains(key),
            Holds::Anything => !is_known,
            Holds::Nothing => {
                let gave = |files: &Files| {
                    files
                        .gave
                        .iter()
                        .any(|source| is_within(source, &doubt.path))
                };
                !is_known && files.is_none_or(gave)
            }
        }
    })
}
