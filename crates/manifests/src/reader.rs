//! Reads applications, their histories and trial builds of their repairs from a clone.

use crate::{Builds, Made};
use regraft_model::config::{Application, CONFIG_FOLDER};
use regraft_model::git::{History, HistoryError};
use regraft_model::problem::Severity;
use regraft_model::source::{Revision, SourceFile, SourceTree, TreeId};
use regraft_model::sources::{is_unavailable, lock_file};
use regraft_model::{Commit, Object};
use regraft_process::failure;
use regraft_remedy::{BotSearch, Reads, Revisions, Trial, TrialRequest, built_history, try_out};
use regraft_repo::{Error, Repository};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Longest history looked at for an incident: more commits since the last verified revision are no small step back.
const HISTORY_COMMITS_MAX: usize = 200;

/// Most commits to shared files that the search for an own commit passes. Each costs a build.
const MAX_SHARED_COMMITS: usize = 20;

/// Reads and builds applications at revisions that are in a clone.
pub struct Reader<'a> {
    /// The clone.
    pub repository: &'a Repository,
    /// Runs kustomize and Helm.
    pub builds: &'a Builds,
}

impl Reader<'_> {
    /// The files of an application, with their build.
    pub fn source(
        &self,
        revision: &Revision,
        application: &Application,
    ) -> Result<(TreeId, SourceTree), Error> {
        if application.deployer.is_some() {
            let tree = self
                .builds
                .followed(self.repository, revision, application)?;
            return Ok((tree.id.clone(), tree));
        }
        let read = self.repository.read(revision, &application.path);
        let Some(made) = self.build(revision, application)? else {
            return read.map(|(id, tree)| (id, self.builds.decrypted(tree, application)));
        };
        let tree = match read {
            // The folder is in a source or a submodule.
            Err(Error::PathMissing { .. } | Error::NotAFolder { .. })
                if !application.build.sources.is_nothing() =>
            {
                SourceTree {
                    revision: revision.clone(),
                    ..SourceTree::default()
                }
            }
            read => read?.1,
        };
        let has_seed = !application.build.helm.seed_file.is_empty();
        let tree = SourceTree {
            versions: application.build.sources.charts().collect(),
            seeded_chart: has_seed.then(|| Arc::new(application.clone())),
            ..tree
        };
        Ok((made.id.clone(), made.of(tree, &application.path)))
    }

    /// What a tool makes of an application; nothing where its manifests are plain.
    pub fn build(
        &self,
        revision: &Revision,
        application: &Application,
    ) -> Result<Option<Made>, Error> {
        let tree = self.repository.tree(revision)?;
        let release = application.name.as_str();
        let made = self.builds.build(tree, application, release);
        let made = made.map_err(|error| Error::Request {
            problem: failure::chain(&error),
        })?;
        Ok(made.map(Made::for_clusters))
    }

    /// The files and the objects of an application, as it was configured at a revision. The objects are absent if regraft
    /// cannot build all of them.
    pub fn contents(
        &self,
        at: &Revision,
        application: &Application,
    ) -> Result<(SourceTree, Option<Vec<Object>>), String> {
        let configured = self.as_configured(at, application)?;
        let application = configured.as_ref().unwrap_or(application);
        let source = self.source(at, application);
        let (_, files) = source.map_err(|error| failure::chain(&error))?;
        let rendered = regraft_render::manifests(application, &files);
        let is_complete = rendered.problems.iter().all(|problem| {
            problem.severity != Severity::Error
                && problem.reason != regraft_model::deployer::NOT_BUILT
        });
        let objects = rendered.objects.into_iter().map(|rendered| rendered.object);
        Ok((files, is_complete.then(|| objects.collect())))
    }

    /// The commit that gave an application the inputs that it has at a revision; none if that is too far back.
    pub fn own_commit(
        &self,
        at: &Revision,
        application: &Application,
    ) -> Result<Option<Commit>, String> {
        let Some(application) = &self.as_configured(at, application)? else {
            return Ok(None);
        };
        let inputs =
            |at: &Revision, application: &Application| match self.inputs(at, application)? {
                // An empty id would equal that of every other failed read.
                reads if reads.is_partial && reads.id.0.is_empty() => Err(format!(
                    "regraft cannot build {} at {}",
                    application.name,
                    at.short()
                )),
                reads => Ok(reads),
            };
        let Reads { id, paths, .. } = inputs(at, application)?;
        let is_same = |at: &Revision| match self.as_configured(at, application)? {
            Some(before) => inputs(at, &before).map(|reads| reads.id == id),
            None => Ok(false),
        };
        let mut at = at.clone();
        for _ in 0..MAX_SHARED_COMMITS {
            let commit = self.newest_change(&at, application, paths.clone())?;
            match commit.as_ref().and_then(|commit| commit.parent.clone()) {
                Some(parent) if is_same(&parent)? => at = parent,
                _ => return Ok(commit),
            }
        }
        Ok(None)
    }

    /// The newest commit up to a revision that changed an application's folder, its definition, or the `paths` that it reads.
    pub fn newest_change(
        &self,
        at: &Revision,
        application: &Application,
        mut paths: BTreeSet<String>,
    ) -> Result<Option<Commit>, String> {
        match application.recipe() {
            Some(recipe) => paths.extend(recipe.source.paths.iter().cloned()),
            None if application.build.is_nothing() => paths.extend([application.path.clone()]),
            None => paths.extend([
                application.path.clone(),
                application.location.file.clone(),
                lock_file(&application.name),
            ]),
        }
        chained(
            self.repository
                .newest_change(at, &Vec::from_iter(paths.iter().map(String::as_str))),
        )
    }

    /// The path and the build options in `.regraft/` are inputs too.
    pub(crate) fn as_configured(
        &self,
        at: &Revision,
        application: &Application,
    ) -> Result<Option<Application>, String> {
        if application.deployer.is_some() {
            return Ok(Some(application.clone()));
        }
        let files = chained(self.repository.configuration(at))?;
        let (mut fleet, _) = regraft_render::configuration(&application.repository, &files);
        Ok(fleet.applications.remove(&application.name))
    }

    /// The changes of an application after one revision, up to another.
    pub fn history(
        &self,
        from: &Revision,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        let mut history = self.read_history(from, to, application)?;
        history.tip.chart_values = self
            .builds
            .chart_values(self.repository, to, application)
            .unwrap_or_default();
        Ok(self.with_bot_files(history, application))
    }

    /// A failed search must not hold the revert up. Without the files, regraft asks a person to tell the bot.
    fn with_bot_files(&self, mut history: History, application: &Application) -> History {
        if let Some(search) = BotSearch::of(application, &history) {
            let keeps = |path: &str, bytes: &[u8]| search.keeps(path, bytes);
            let found = self.repository.search(&history.to, BotSearch::reads, keeps);
            history.tip.bot_files = found.unwrap_or_default();
        }
        history
    }

    fn read_history(
        &self,
        from: &Revision,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        let unreadable = |error: Error| HistoryError::Unreadable(failure::chain(&error));
        let is_built = |revision| {
            Ok(application.deployer.is_some() || self.build(revision, application)?.is_some())
        };
        // A revision that a force push removed is reported as such.
        let was_built = self.repository.has(from).and_then(|has| match has {
            true => is_built(from),
            false => Ok(false),
        });
        if !was_built.map_err(unreadable)? && !is_built(to).map_err(unreadable)? {
            let path = &application.path;
            let history = self
                .repository
                .history(from, to, path, HISTORY_COMMITS_MAX)?;
            return Ok(self.builds.decrypted_history(history, application));
        }
        let line = self.repository.line(from, to)?;
        built_history(self, application, from, line, HISTORY_COMMITS_MAX)
    }

    /// Builds a revision with the edits of a repair.
    pub fn trial(&self, request: &TrialRequest) -> Result<Box<Trial>, String> {
        let edited = chained(self.repository.trial(&request.parent, &request.edits))?;
        try_out(self, request, &edited).map(Box::new)
    }
}

impl Revisions for Reader<'_> {
    /// Only committed files: a repair cannot edit a configuration outside of Git.
    fn configuration(&self, at: &Revision) -> Result<SourceTree, String> {
        or_empty(at, self.repository.read(at, CONFIG_FOLDER))
    }

    fn inputs(&self, at: &Revision, of: &Application) -> Result<Reads, String> {
        if of.deployer.is_some() {
            // An application that cannot be read must not hold up the repairs of others.
            let read = Reader::source(self, at, of);
            let (is_partial, (id, tree)) = (read.is_err(), read.unwrap_or_default());
            return Ok(Reads {
                id,
                paths: tree.beyond.files.into_keys().collect(),
                is_partial,
            });
        }
        if let Some(made) = chained(self.build(at, of))? {
            let problems = &made.built.problems;
            return Ok(Reads {
                id: made.id.clone(),
                paths: made.reads().map(|(path, _)| path.clone()).collect(),
                is_partial: problems
                    .iter()
                    .any(|it| it.severity == Severity::Error || is_unavailable(it)),
            });
        }
        let tree = match self.repository.read(at, &of.path) {
            // No member applies such a folder, and it must not hold up the repairs of others.
            Err(Error::TooLarge { .. }) => SourceTree::default(),
            read => or_empty(at, read)?,
        };
        let paths = tree.files.into_keys().chain(tree.beyond.files.into_keys());
        Ok(Reads {
            id: tree.id,
            paths: paths.collect(),
            is_partial: false,
        })
    }

    fn source(&self, at: &Revision, of: &Application) -> Result<SourceTree, String> {
        let tree = or_empty(at, Reader::source(self, at, of))?;
        let problems = tree.built.as_ref().map_or(&[][..], |it| &it.problems);
        // A source that is not fetched yet says nothing about the commit.
        match problems.iter().find(|it| is_unavailable(it)) {
            Some(problem) => Err(problem.to_string()),
            None => Ok(tree),
        }
    }

    fn listed(
        &self,
        at: &Revision,
        paths: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, SourceFile>, String> {
        chained(self.repository.listed(at, paths))
    }

    fn bytes(&self, at: &Revision, path: &str) -> Result<Vec<u8>, String> {
        chained(self.repository.tree(at).and_then(|tree| tree.bytes(path)))
    }
}

/// A folder that is not there has no files.
fn or_empty(
    at: &Revision,
    read: Result<(TreeId, SourceTree), Error>,
) -> Result<SourceTree, String> {
    match read {
        Err(Error::PathMissing { .. } | Error::NotAFolder { .. }) => Ok(SourceTree {
            revision: at.clone(),
            ..SourceTree::default()
        }),
        read => chained(read).map(|(_, tree)| tree),
    }
}

fn chained<T>(outcome: Result<T, Error>) -> Result<T, String> {
    outcome.map_err(|error| failure::chain(&error))
}
