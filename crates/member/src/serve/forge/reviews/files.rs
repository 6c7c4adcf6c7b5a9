//! What a branch changes, and the mistakes that it brings into configuration, manifests and builds.
//!
//! Both are measured against the commit where the branch left the tracked one. Older mistakes are not its author's.

use super::Coverage;
use super::effects::{Built, Difference, differences};
use crate::serve::git::Reader;
use regraft_forge::dry_run::Review;
use regraft_manifests::{Builds, errors, is_unfinished};
use regraft_model::config::{Application, Fleet};
use regraft_model::git::Snapshot;
use regraft_model::object::Object;
use regraft_model::problem::{Location, Problem, Severity};
use regraft_model::source::links::Lead;
use regraft_model::source::{Revision, TreeId};
use regraft_model::sources::{is_unavailable, lock_file};
use regraft_model::text::counted;
use regraft_model::version::{Artifact, Version};
use regraft_process::{clock, failure};
use regraft_render::{
    Rendered, RenderedObject, Wiring, checked_manifests, configuration, memory_bytes,
    wiring_problems,
};
use regraft_repo::{Error, Fetched, Repository};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time for the builds of one pull request. Applications whose folder changes come first.
const BUILD_BOUND: Duration = Duration::from_secs(60);
/// Changed applications that are kept for a dry run.
const CHANGES_MAX: usize = 20;
/// The memory of all that a review keeps of its applications. Each of them may be as large, and a pull request may have hundreds.
const KEPT_BYTES_MAX: usize = 192 << 20;
/// Mistakes that are kept; a comment has room for fewer.
const FINDINGS_MAX: usize = 200;
/// The text that stands for an encrypted value in a build without keys.
const PLACEHOLDER: &str = "encrypted";

/// A branch, as far as its files tell.
#[derive(Default)]
pub(super) struct Examined {
    pub(super) review: Review,
    pub(super) coverage: Coverage,
    pub(super) changes: Vec<Change>,
    /// A line for each change that found no room.
    pub(super) without_dry_run: Vec<String>,
    pub(super) differences: Vec<Difference>,
    /// The versions that it brings into an application.
    pub(super) versions: BTreeSet<Version>,
    /// The wiring of the compared applications, at the base and at the head.
    before: Vec<Wiring>,
    after: Vec<Wiring>,
    kept_bytes: usize,
}

/// An application whose objects change.
pub(super) struct Change {
    /// As the branch configures it. Nobody has reviewed that.
    pub(super) application: Application,
    pub(super) objects: Vec<Object>,
    /// The new and changed ones, without Secrets and without placeholders.
    pub(super) changed: Vec<RenderedObject>,
}

/// The applications that a repository has.
pub(super) struct Scope<'a> {
    /// Whether its `.regraft/` counts.
    pub(super) is_configured: bool,
    /// Those of other tools.
    pub(super) followed: &'a [Application],
    /// Has their builds of the tracked branch at hand. It builds nothing else.
    pub(super) tracked_builds: &'a Builds,
}

/// One of the two commits.
struct Side {
    snapshot: Snapshot,
    fleet: Fleet,
    problems: Vec<Problem>,
}

/// None if the branch is gone, or shares no commit with the tracked one.
pub(super) fn examine(
    repository: &mut Repository,
    builds: &Builds,
    scope: &Scope<'_>,
    branch: &str,
) -> Result<Option<Examined>, Error> {
    let Some(fork) = repository.fetch_branch(branch)? else {
        return Ok(None);
    };
    let Fetched::Head { revision: tracked } = repository.fetch(None)? else {
        return Ok(None);
    };
    let _open = repository.keep_open();
    let (base, head) = (
        Side::read(repository, scope, &fork.base)?,
        Side::read(repository, scope, &fork.tip)?,
    );
    let mut examined = Examined::default();
    examined.review.head = fork.tip;
    examined.add_new(errors(&head.problems), &base.problems);
    let mut applications: Vec<&Application> = head.fleet.applications.values().collect();
    applications.sort_by_key(|it| is_same_folder(it, &base, &head));
    let known = Reader {
        repository,
        builds: scope.tracked_builds,
    };
    applications.extend(scope.followed.iter().filter(|application| {
        may_change(&known, application, &tracked, [&base, &head]).unwrap_or(true)
    }));
    let (reader, started) = (Reader { repository, builds }, clock::instant());
    for (index, application) in applications.iter().enumerate() {
        if started.elapsed() > BUILD_BOUND {
            let left = counted(applications.len() - index, "application");
            examined.review.unchecked.push(format!(
                "{left}: the builds took more than {}s",
                BUILD_BOUND.as_secs()
            ));
            break;
        }
        if let Err(error) = examined.compare(&reader, application, &tracked, &base, &head) {
            // The error of another tool's build may quote values from the cluster.
            let why = application.deployer.as_ref().map_or_else(
                || failure::chain(&error),
                |_| "its build has not finished".to_owned(),
            );
            examined.skip(application, &why);
            examined.coverage = Coverage::Interrupted;
        }
    }
    examined.note_deleted(&reader, &base, &head);
    examined.check_wiring(&head);
    Ok(Some(examined))
}

impl Examined {
    fn compare(
        &mut self,
        reader: &Reader<'_>,
        application: &Application,
        tracked: &Revision,
        base: &Side,
        head: &Side,
    ) -> Result<(), Error> {
        if application.deployer.is_some() {
            return self.compare_followed(reader, application, base, head);
        }
        let before = base.fleet.applications.get(&application.name);
        let known = BTreeSet::from_iter(
            before
                .iter()
                .flat_map(|before| before.build.sources.charts()),
        );
        self.versions.extend(
            application
                .build
                .sources
                .charts()
                .filter(|chart| !known.contains(chart)),
        );
        // A lock file and a submodule's commit say what regraft downloads, and with which credentials.
        let lock = |at: &Revision| file_id(reader, at, &lock_file(&application.name));
        let pins = lock(&head.snapshot.revision)?;
        if pins != lock(&base.snapshot.revision)? {
            self.skip(
                application,
                "the pull request changes its lock file, and regraft downloads nothing for a pull request",
            );
            return Ok(());
        }
        // The base proves nothing: a merge also brings commits into the history that nobody has reviewed one by one.
        let obstacle = if before
            .into_iter()
            .chain([application])
            .any(|it| it.build.sources.submodules)
        {
            Some("it reads submodules, and regraft downloads nothing for a pull request")
        } else if pins.is_some() && pins != lock(tracked)? {
            Some("the tracked branch has a different lock file; update this branch")
        } else {
            None
        };
        if let Some(why) = obstacle {
            if !is_same_folder(application, base, head) {
                self.skip(application, why);
            }
            return Ok(());
        }
        if is_configured_alike(before, application)
            && head.inputs(reader, application)? == base.inputs(reader, application)?
        {
            if let Ok(unchanged) = head.render(reader, application) {
                let wiring = Wiring::of(application, &unchanged);
                self.keep_wiring(application, Some(wiring.clone()), Some(wiring));
            }
            return Ok(());
        }
        let after = head.render(reader, application)?;
        let rendered = before
            .map(|before| base.render(reader, before))
            .transpose()?;
        let both = before.zip(rendered.as_ref());
        let old = both.map(|(before, rendered)| Wiring::of(before, rendered));
        self.keep_wiring(application, old, Some(Wiring::of(application, &after)));
        // The objects of a broken file are not deleted.
        if errors(&after.problems).count()
            <= rendered
                .iter()
                .flat_map(|before| errors(&before.problems))
                .count()
            && !after.problems.iter().any(is_of_machine)
        {
            self.note_effect(both, Some((application, &after)));
        }
        let before = rendered.unwrap_or_default();
        if let Some(problem) = after.problems.iter().find(|it| is_of_machine(it)) {
            self.skip(application, &problem.message);
            self.coverage = Coverage::Interrupted;
            return Ok(());
        }
        self.add_new(errors(&after.problems), &before.problems);
        self.keep(application, after, &before);
        Ok(())
    }

    /// Without a build, the definition of another tool's application still names versions.
    fn compare_followed(
        &mut self,
        reader: &Reader<'_>,
        application: &Application,
        base: &Side,
        head: &Side,
    ) -> Result<(), Error> {
        let [before, after] =
            [base, head].map(|side| reader.source(&side.snapshot.revision, application));
        let ((_, before), (_, after)) = (before?, after?);
        self.versions.extend(
            after
                .versions
                .iter()
                .filter(|version| !before.versions.contains(version))
                .cloned(),
        );
        let [old, new] =
            [&before, &after].map(|files| regraft_render::manifests(application, files));
        match after.why_not_built().or(before.why_not_built()) {
            _ if before.id == after.id => {}
            // The reason may quote values from the cluster.
            Some(_) => self.skip(
                application,
                "regraft cannot build the application, or the pull request removes it",
            ),
            // It may be another team's private chart.
            None if after.versions.iter().any(|new| {
                new.artifact == Artifact::Chart
                    && !before.versions.iter().any(|old| old.is_related(new))
            }) =>
            {
                self.skip(
                    application,
                    "the pull request switches it to a different chart",
                )
            }
            None => self.note_effect(Some((application, &old)), Some((application, &new))),
        }
        if old
            .problems
            .iter()
            .chain(&new.problems)
            .any(|problem| problem.reason == regraft_model::deployer::NOT_DOWNLOADED)
        {
            self.coverage = Coverage::Interrupted;
        }
        Ok(())
    }

    fn note_effect(&mut self, before: Built<'_>, after: Built<'_>) {
        let [old, new] = [before, after].map(|side| {
            BTreeSet::from_iter(
                side.iter()
                    .flat_map(|(_, rendered)| &rendered.objects)
                    .flat_map(|found| Version::all_in(&found.object)),
            )
        });
        self.versions.extend(&new - &old);
        let Some((application, _)) = after.or(before) else {
            return;
        };
        let differences = differences(before, after);
        if self.has_room(differences.iter().map(Difference::memory_bytes).sum()) {
            self.differences.extend(differences);
        } else {
            self.skip(application, &too_large("show its effect"));
        }
    }

    fn keep_wiring(&mut self, application: &Application, old: Option<Wiring>, new: Option<Wiring>) {
        if self.has_room(old.iter().chain(&new).map(Wiring::memory_bytes).sum()) {
            self.before.extend(old);
            self.after.extend(new);
        } else {
            self.skip(application, &too_large("check its references"));
        }
    }

    /// Takes so many bytes of the review's memory, if they are left.
    fn has_room(&mut self, bytes: usize) -> bool {
        let has_room = self.kept_bytes + bytes <= KEPT_BYTES_MAX;
        if has_room {
            self.kept_bytes += bytes;
        }
        has_room
    }

    /// After a mistake in the configuration, a missing application is not a deleted one.
    fn note_deleted(&mut self, reader: &Reader<'_>, base: &Side, head: &Side) {
        let downloads = |application: &Application| {
            let pins = file_id(
                reader,
                &base.snapshot.revision,
                &lock_file(&application.name),
            );
            application.build.sources.submodules || !matches!(pins, Ok(None))
        };
        let deleted = base.fleet.applications.values().filter(|application| {
            errors(&head.problems).next().is_none()
                && !head.fleet.applications.contains_key(&application.name)
                && !downloads(application)
        });
        for application in deleted {
            if let Ok(rendered) = base.render(reader, application) {
                self.keep_wiring(application, Some(Wiring::of(application, &rendered)), None);
                self.note_effect(Some((application, &rendered)), None);
            }
        }
    }

    /// Finds mistakes between applications. An unchecked or misconfigured one may have the object or the port.
    fn check_wiring(&mut self, head: &Side) {
        let (before, after) = (
            std::mem::take(&mut self.before),
            std::mem::take(&mut self.after),
        );
        if self.review.unchecked.is_empty() && errors(&head.problems).next().is_none() {
            self.add_new(
                &wiring_problems(&before, &after),
                &wiring_problems(&[], &before),
            );
        }
    }

    /// A mistake that only moved to another line is not new.
    fn add_new<'a>(&mut self, problems: impl IntoIterator<Item = &'a Problem>, before: &[Problem]) {
        let words = |it: &Problem| {
            (
                it.location.file.clone(),
                it.reason.clone(),
                it.message.clone(),
            )
        };
        let known: BTreeSet<_> = before.iter().map(words).collect();
        let room = FINDINGS_MAX.saturating_sub(self.review.findings.len());
        for problem in problems
            .into_iter()
            .filter(|it| !known.contains(&words(it)))
            .take(room)
        {
            self.review.add(problem.clone(), None);
        }
    }

    fn keep(&mut self, application: &Application, after: Rendered, before: &Rendered) {
        let has_placeholders = after.problems.iter().any(|it| it.reason == "NotDecrypted");
        let known: std::collections::BTreeMap<_, _> = before
            .objects
            .iter()
            .map(|it| (it.object.key(), &it.object))
            .collect();
        let is_sent = |it: &&RenderedObject| {
            let (key, object) = (it.object.key(), &it.object);
            let is_unreal = has_placeholders && object.0.to_string().contains(PLACEHOLDER);
            known.get(&key) != Some(&object) && key.kind != "Secret" && !is_unreal
        };
        let changed = Vec::from_iter(after.objects.iter().filter(is_sent));
        if changed.is_empty() {
            return;
        }
        if self.changes.len() == CHANGES_MAX {
            return self.without_dry_run.push(format!(
                "{}: regraft dry-runs at most {CHANGES_MAX} applications",
                application.name
            ));
        }
        let kept = after.objects.iter().chain(changed.iter().copied());
        if !self.has_room(kept.map(|it| memory_bytes(&it.object.0)).sum()) {
            let line = format!("{}: {}", application.name, too_large("dry-run it"));
            return self.without_dry_run.push(line);
        }
        let changed = changed.into_iter().cloned().collect();
        self.changes.push(Change {
            application: application.clone(),
            objects: after.objects.into_iter().map(|it| it.object).collect(),
            changed,
        });
    }

    pub(super) fn skip(&mut self, application: &Application, why: &str) {
        self.review
            .unchecked
            .push(format!("{}: {why}", application.name));
    }
}

impl Side {
    fn read(
        repository: &Repository,
        scope: &Scope<'_>,
        revision: &Revision,
    ) -> Result<Self, Error> {
        let snapshot = repository.snapshot(revision)?;
        let (fleet, problems) = if scope.is_configured {
            configuration(&repository.config().name, &snapshot.config)
        } else {
            Default::default()
        };
        Ok(Self {
            snapshot,
            fleet,
            problems,
        })
    }

    /// Only a build tells which files it reads.
    fn inputs(
        &self,
        reader: &Reader<'_>,
        application: &Application,
    ) -> Result<Option<TreeId>, Error> {
        let built = reader
            .build(&self.snapshot.revision, application)?
            .map(|it| it.id);
        Ok(built.or_else(|| self.snapshot.trees.get(&application.path).cloned()))
    }

    fn render(&self, reader: &Reader<'_>, application: &Application) -> Result<Rendered, Error> {
        match reader.source(&self.snapshot.revision, application) {
            Ok((_, files)) => Ok(checked_manifests(application, &files)),
            Err(Error::PathMissing { .. } | Error::NotAFolder { .. }) => Ok(Rendered {
                problems: vec![Problem {
                    location: application.location.clone(),
                    severity: Severity::Error,
                    reason: "PathMissing".to_owned(),
                    message: format!("there is no folder `{}`", application.path),
                    action: "correct `spec.path`, or add the folder".to_owned(),
                }],
                ..Rendered::default()
            }),
            Err(error) => Err(error),
        }
    }
}

fn too_large(task: &str) -> String {
    let limit = KEPT_BYTES_MAX >> 20;
    format!(
        "regraft cannot {task}, because the applications take more than {limit} MiB of memory together"
    )
}

/// Whether a branch changes a file of another tool's application.
fn may_change(
    reader: &Reader<'_>,
    application: &Application,
    tracked: &Revision,
    sides: [&Side; 2],
) -> Result<bool, Error> {
    let mut folders = application
        .recipe()
        .into_iter()
        .flat_map(|recipe| recipe.source.paths.iter().chain(&recipe.parent.paths));
    if folders.any(|path| sides[0].snapshot.trees.get(path) != sides[1].snapshot.trees.get(path)) {
        return Ok(true);
    }
    let files = reader
        .source(tracked, application)?
        .1
        .beyond
        .files
        .into_keys()
        .collect();
    let [before, after] =
        sides.map(|side| reader.repository.listed(&side.snapshot.revision, &files));
    Ok(before? != after?)
}

fn file_id(reader: &Reader<'_>, at: &Revision, path: &str) -> Result<Option<String>, Error> {
    let tree = reader.repository.tree(at)?;
    match tree.lead(path)? {
        Lead::File(at) => tree.id(&at).map(Some),
        Lead::Folder(_) | Lead::Nowhere(_) => Ok(None),
    }
}

fn is_same_folder(application: &Application, base: &Side, head: &Side) -> bool {
    let tree = |side: &Side| side.snapshot.trees.get(&application.path).cloned();
    is_configured_alike(base.fleet.applications.get(&application.name), application)
        && tree(base) == tree(head)
}

/// An edit above an application moves it in its file, and changes nothing.
fn is_configured_alike(before: Option<&Application>, after: &Application) -> bool {
    let unplaced = |it: &Application| Application {
        location: Location::default(),
        ..it.clone()
    };
    before.is_some_and(|it| unplaced(it) == unplaced(after))
}

/// Whether a problem says nothing about the commit.
fn is_of_machine(problem: &Problem) -> bool {
    is_unavailable(problem) || is_unfinished(problem) || problem.reason.starts_with("Builder")
}
