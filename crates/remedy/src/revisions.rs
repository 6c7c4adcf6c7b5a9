//! Histories and trials of built applications, assembled from the revisions that the caller reads and builds.
//!
//! Guarantees: each revision is built with the options that its Application had then. All trees of a history list the same
//! paths, so a file is absent from one only if Git does not have it there.

use crate::history::is_broken;
use crate::trial::{Reader, Trial, TrialRequest};
use regraft_model::git::{History, HistoryError};
use regraft_model::source::links::is_within;
use regraft_model::source::links::{resolved, upward_paths};
use regraft_model::source::{Definition, FileMode};
use regraft_model::{
    Application, BlobId, Commit, Edit, Fleet, Location, Revision, Severity, SourceFile, SourceTree,
    TreeId,
};
use regraft_render::{KUSTOMIZATIONS, configuration, leaves_out};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Most objects of all commits of a history together.
const MAX_OBJECTS: usize = 50_000;
/// Most bytes of text that a history keeps. Later files come without their text, and can only be restored whole.
const MAX_TEXT_BYTES: usize = 16 * 1024 * 1024;
/// Largest file whose text a history keeps, in bytes. People write no larger ones.
const MAX_FILE_BYTES: usize = 1024 * 1024;
/// Most paths followed from an application that does not build. Beyond them, it may read any file.
const MAX_FOLLOWED_PATHS: usize = 256;

/// The inputs of an application at one revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reads {
    /// The id of its inputs.
    pub id: TreeId,
    /// The paths of the files among them.
    pub paths: BTreeSet<String>,
    /// Whether its build failed. It may then have stopped before it reached all of its files.
    pub is_partial: bool,
}

/// Reads and builds revisions of one repository. An error is a chain of causes without secrets; a later call may succeed.
pub trait Revisions {
    /// The files of `.regraft/`.
    fn configuration(&self, at: &Revision) -> Result<SourceTree, String>;
    /// An application's inputs.
    fn inputs(&self, at: &Revision, of: &Application) -> Result<Reads, String>;
    /// An application as members read it; without files if its folder is missing.
    fn source(&self, at: &Revision, of: &Application) -> Result<SourceTree, String>;
    /// Blob and mode of each path that is a file, without its bytes.
    fn listed(
        &self,
        at: &Revision,
        paths: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, String>;
    /// The bytes of a file.
    fn bytes(&self, at: &Revision, path: &str) -> Result<Vec<u8>, String>;
}

/// An application with the build options of one revision.
#[derive(Clone)]
struct Configured {
    /// The id of `.regraft/`: most commits leave it alone.
    folder: Option<TreeId>,
    application: Application,
    definition: Option<Arc<Definition>>,
}

/// The history of a built application. `log` has all commits after `from`, oldest first; at most `limit` of them may concern it.
///
/// # Errors
/// See [`HistoryError`].
pub fn built_history(
    revisions: &impl Revisions,
    application: &Application,
    from: &Revision,
    log: Vec<Commit>,
    limit: usize,
) -> Result<History, HistoryError> {
    let unreadable = HistoryError::Unreadable;
    let to = log.last().map_or(from, |commit| &commit.revision).clone();
    let newest = Configured::of(application)
        .at(revisions, &to)
        .map_err(unreadable)?;
    let oldest = newest.at(revisions, from).map_err(unreadable)?;
    let Reads { mut paths, .. } = revisions
        .inputs(from, &oldest.application)
        .map_err(unreadable)?;
    let mut configured = Arc::clone(&oldest);
    let mut steps = Vec::new();
    for commit in log {
        let next = configured
            .at(revisions, &commit.revision)
            .map_err(unreadable)?;
        let inputs = revisions.inputs(&commit.revision, &next.application);
        let reads = inputs.map_err(unreadable)?;
        paths.extend(reads.paths);
        configured = next;
        steps.push((commit, reads.id));
    }
    // The Application's file is never restored whole, even if a chart at the root reads it.
    for definition in [&oldest, &newest]
        .into_iter()
        .flat_map(|configured| &configured.definition)
    {
        paths.remove(&definition.location.file);
    }
    let mut trees = Trees {
        paths,
        seen: BTreeSet::new(),
        room_bytes: MAX_TEXT_BYTES,
    };
    let tip = trees.read(revisions, &to, &newest).map_err(unreadable)?;
    let base = trees.read(revisions, from, &oldest).map_err(unreadable)?;
    let listed = revisions.listed(from, &trees.paths).map_err(unreadable)?;
    let (mut last, mut configured) = ((base.id.clone(), listed), oldest);
    let (mut commits, mut room) = (Vec::new(), MAX_OBJECTS);
    for (commit, id) in steps {
        let at = &commit.revision;
        // A commit may change a file before any build reads it. That change is not the next commit's.
        let now = (id, revisions.listed(at, &trees.paths).map_err(unreadable)?);
        if now == last {
            continue;
        }
        last = now;
        configured = configured.at(revisions, at).map_err(unreadable)?;
        let tree = trees.read(revisions, at, &configured).map_err(unreadable)?;
        let objects = tree.built.as_ref().map_or(0, |built| built.objects.len());
        let left = room.checked_sub(objects).filter(|_| commits.len() < limit);
        room = left.ok_or(HistoryError::TooLong {
            limit: commits.len(),
        })?;
        commits.push(Commit { tree, ..commit });
    }
    Ok(History {
        from: from.clone(),
        to,
        base,
        commits,
        tip,
    })
}

/// Builds the application and all other readers of the edited files. `edited` is the request's parent with its edits.
///
/// # Errors
/// Those of [`Revisions`].
pub fn try_out(
    revisions: &impl Revisions,
    request: &TrialRequest,
    edited: &Revision,
) -> Result<Trial, String> {
    let TrialRequest {
        application,
        parent,
        ..
    } = request;
    let configured = Configured::of(application).at(revisions, edited)?;
    let mut files = revisions.source(edited, &configured.application)?;
    files.definition.clone_from(&configured.definition);
    let (before, after) = (
        revisions.configuration(parent)?,
        revisions.configuration(edited)?,
    );
    let reconfigures =
        before.id != after.id && rest_of(application, &before) != rest_of(application, &after);
    // Most wrong guesses of a value's place end here, and cost one build.
    let is_useless = is_broken(&files)
        || (files.built.is_some() && files.built == revisions.source(parent, application)?.built);
    let (mut readers, mut possible_readers) = (Vec::new(), Vec::new());
    for other in request
        .others
        .iter()
        .filter(|other| !is_useless && !other.is_preview())
    {
        if other.deployer.is_some() && other.recipe().is_none() {
            possible_readers.push(other.name.clone());
            continue;
        }
        if request.unbuilt.contains(&other.name) && !may_read(revisions, request, other) {
            continue;
        }
        let reads = revisions.inputs(parent, other)?;
        let is_concerned = request
            .edits
            .iter()
            .any(|edit| concerns(edit, other, &reads.paths));
        if is_concerned && revisions.inputs(edited, other)?.id != reads.id {
            let (before, after) = (
                revisions.source(parent, other)?,
                revisions.source(edited, other)?,
            );
            let reader = Reader::of(other, &before, &after);
            // A link or a build may still read an excluded file, so the objects have the last word.
            let is_excluded = request
                .edits
                .iter()
                .all(|edit| !is_within(&edit.path, &other.path) || leaves_out(other, &edit.path));
            let is_spared = is_excluded
                && after.built.is_none()
                && after.beyond.files.is_empty()
                && reader.affected.is_empty()
                && reader.breaks.is_none();
            readers.extend((!is_spared).then_some(reader));
        } else if reads.is_partial && may_read(revisions, request, other) {
            possible_readers.push(other.name.clone());
        }
    }
    Ok(Trial {
        files,
        reconfigures,
        readers,
        possible_readers,
    })
}

/// Whether an application reads the file of an edit, or may find it once it is there.
fn concerns(edit: &Edit, application: &Application, reads: &BTreeSet<String>) -> bool {
    let is_beside = |path: &String| {
        is_within(
            &edit.path,
            path.rsplit_once('/').map_or("", |(folder, _)| folder),
        )
    };
    match edit.before {
        Some(_) => reads.contains(&edit.path),
        None => is_within(&edit.path, &application.path) || reads.iter().any(is_beside),
    }
}

/// Whether an application that does not build may read an edited file. Only the repaired application's build options are
/// safe from it, and files in the repaired application's folder to which it names no path.
fn may_read(revisions: &impl Revisions, request: &TrialRequest, other: &Application) -> bool {
    let own = &request.application;
    let mut paths = request.edits.iter().map(|edit| edit.path.as_str());
    paths.any(|path| {
        path != own.location.file
            && (!is_within(path, &own.path)
                || is_within(&other.path, &own.path)
                || leads_to(revisions, &request.parent, other, path).unwrap_or(true))
    })
}

/// Whether an application's folder, its values files, or the `..` paths in its kustomizations and charts lead to a file.
/// It searches text, because these files may not parse.
fn leads_to(
    revisions: &impl Revisions,
    at: &Revision,
    application: &Application,
    file: &str,
) -> Result<bool, String> {
    let values = application.build.helm.values_files.iter();
    let mut open: Vec<String> = values
        .map(|values_file| resolved(&application.path, values_file))
        .collect();
    open.push(application.path.clone());
    let mut seen = BTreeSet::new();
    while let Some(path) = open.pop() {
        if is_within(file, &path) || seen.len() > MAX_FOLLOWED_PATHS {
            return Ok(true);
        }
        if !seen.insert(path.clone()) {
            continue;
        }
        let names = KUSTOMIZATIONS.into_iter().chain(["Chart.yaml"]);
        let names: BTreeSet<String> = names.map(|name| resolved(&path, name)).collect();
        for found in revisions.listed(at, &names)?.keys() {
            let bytes = revisions.bytes(at, found)?;
            let text = String::from_utf8_lossy(&bytes);
            open.extend(upward_paths(&path, &text));
        }
    }
    Ok(false)
}

/// A configuration without line numbers and without one application's build options, and the number of its errors.
fn rest_of(application: &Application, files: &SourceTree) -> (Fleet, usize) {
    let (mut fleet, problems) = configuration(&application.repository, files);
    for other in fleet.applications.values_mut() {
        other.location = Location::default();
        if other.name == application.name {
            other.build = Default::default();
        }
    }
    (
        fleet,
        problems
            .iter()
            .filter(|problem| problem.severity == Severity::Error)
            .count(),
    )
}

impl Configured {
    fn of(application: &Application) -> Arc<Self> {
        Arc::new(Self {
            folder: None,
            application: application.clone(),
            definition: None,
        })
    }

    /// The application at another revision. Without a valid Application there, these options stay, as they do for members.
    fn at(
        self: &Arc<Self>,
        revisions: &impl Revisions,
        at: &Revision,
    ) -> Result<Arc<Self>, String> {
        if self.application.deployer.is_some() {
            return Ok(Arc::clone(self));
        }
        let files = revisions.configuration(at)?;
        if self.folder.as_ref() == Some(&files.id) {
            return Ok(Arc::clone(self));
        }
        let mut next = Self::clone(self);
        let (mut fleet, _) = configuration(&self.application.repository, &files);
        if let Some(found) = fleet.applications.remove(&self.application.name)
            && let Some(file) = files.file(&found.location.file)
        {
            next.application.build.clone_from(&found.build);
            next.definition = Some(Arc::new(Definition {
                file: file.clone(),
                location: found.location,
                options: found.build,
            }));
        }
        next.folder = Some(files.id);
        Ok(Arc::new(next))
    }
}

/// Reads the trees of one history.
struct Trees {
    /// The files that any of its builds read.
    paths: BTreeSet<String>,
    /// Only the first tree with a file keeps its text.
    seen: BTreeSet<(String, BlobId)>,
    room_bytes: usize,
}

impl Trees {
    fn read(
        &mut self,
        revisions: &impl Revisions,
        at: &Revision,
        configured: &Configured,
    ) -> Result<SourceTree, String> {
        let mut tree = revisions.source(at, &configured.application)?;
        let mut files = revisions.listed(at, &self.paths)?;
        for (path, file) in &mut files {
            if let (None, Some(plain)) = (&tree.built, tree.file(path)) {
                file.clone_from(plain);
            } else if file.mode != FileMode::Link
                && self.seen.insert((path.clone(), file.blob.clone()))
            {
                let bytes = revisions.bytes(at, path)?;
                if bytes.len() <= MAX_FILE_BYTES.min(self.room_bytes)
                    && str::from_utf8(&bytes).is_ok()
                {
                    self.room_bytes -= bytes.len();
                    file.bytes = bytes;
                }
            }
        }
        tree.files = files;
        tree.definition.clone_from(&configured.definition);
        Ok(tree)
    }
}
