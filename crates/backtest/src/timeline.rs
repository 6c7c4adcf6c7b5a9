//! Reads the releases of each application from the first parents of its branch.

use crate::rollout::{Arrival, Rollout};
use regraft_api::CommitDocument;
use regraft_detect::Census;
use regraft_engine::rerun::Outline;
use regraft_manifests::Reader;
use regraft_model::deployer::NOT_BUILT;
use regraft_model::packed::Packed;
use regraft_model::version::{Version, VersionChange};
use regraft_model::{
    Application, ApplicationName, Object, ObjectKey, Revision, Seconds, Severity, SourceTree,
    Timestamp, TreeId, history,
};
use regraft_remedy::{
    Migration, PLAN_TRAILER, Revisions, dangers, intended_effect, intended_for, migrations,
};
use regraft_repo::Error;
use std::collections::{BTreeMap, BTreeSet};

/// Most commits read for one application, and most releases of one cluster. A release holds some tens of KiB.
const MAX_COMMITS: usize = 2000;
const MAX_RELEASES: usize = 10_000;
/// Most applications in the parsed versions of `.regraft/` that stay in memory.
const MAX_PARSED: usize = 20_000;

/// The timelines of a cluster's applications.
#[derive(Default)]
pub struct Timelines {
    all: Vec<Timeline>,
    releases: usize,
    census: Census,
    parsed: BTreeMap<TreeId, BTreeMap<ApplicationName, Application>>,
}

/// The past of one application.
pub(crate) struct Timeline {
    pub(crate) application: Application,
    /// Oldest first. The first one is the baseline, and has no changes.
    pub(crate) releases: Vec<Release>,
    /// Why it is incomplete.
    pub(crate) gap: Option<String>,
}

pub(crate) struct Release {
    pub(crate) commit: CommitDocument,
    /// Whether regraft made the commit.
    pub(crate) is_repair: bool,
    /// For how long its author expects its effect, if the commit is marked as intended.
    pub(crate) intended_for: Option<Seconds>,
    pub(crate) outline: Outline,
    /// The objects that the outline needs, until it is connected.
    objects: Packed,
    pub(crate) changed: BTreeSet<ObjectKey>,
    /// All versions that it runs.
    running: BTreeSet<Version>,
    pub(crate) versions: Vec<VersionChange>,
    pub(crate) summary: String,
    /// Why its revert needs a person.
    pub(crate) danger: Option<String>,
    /// The migrations that its revert would cross, if they ran.
    pub(crate) migrations: Vec<Migration>,
    pub(crate) rollouts: Vec<Rollout>,
    pub(crate) arrival: Arrival,
}

impl Timelines {
    /// Reads an application from a clone and its head, back to the release that ran at `since`.
    pub fn read(
        &mut self,
        application: Application,
        git: Option<(&Reader<'_>, &Revision)>,
        since: Timestamp,
    ) {
        let mut timeline = Timeline {
            application,
            releases: Vec::new(),
            gap: None,
        };
        let git = git.ok_or_else(|| "regraft does not read its repository".to_owned());
        if let Err(why) = git.and_then(|git| self.walk(&mut timeline, git, since)) {
            timeline.gap = Some(why);
        }
        timeline.releases.reverse();
        self.all.push(timeline);
    }

    /// Joins them into a graph, now that all Services are known.
    pub(crate) fn connect(mut self) -> Vec<Timeline> {
        for release in self
            .all
            .iter_mut()
            .flat_map(|timeline| &mut timeline.releases)
        {
            release
                .outline
                .connect(&std::mem::take(&mut release.objects), &self.census);
        }
        self.all
    }

    fn walk(
        &mut self,
        timeline: &mut Timeline,
        (reader, head): (&Reader<'_>, &Revision),
        since: Timestamp,
    ) -> Result<(), String> {
        let (mut at, mut newer, mut has_stand_ins) = (head.clone(), Vec::new(), None);
        for _ in 0..MAX_COMMITS {
            let Some(application) = self.as_configured(reader, &at, &timeline.application)? else {
                return Ok(());
            };
            let files = Revisions::source(reader, &at, &application)?;
            let paths = files.beyond.files.keys().cloned().collect();
            let commit = reader.newest_change(&at, &application, paths)?;
            let parent = commit
                .as_ref()
                .filter(|commit| commit.committed_at >= since)
                .and_then(|commit| commit.parent.clone());
            let is_repair = commit
                .iter()
                .any(|commit| commit.trailer(PLAN_TRAILER).is_some());
            let intended_for = commit.as_ref().and_then(intended_for);
            let commit = commit.map_or_else(|| CommitDocument::unknown(at), CommitDocument::from);
            let rendered = regraft_render::manifests(&application, &files);
            let is_stand_in = rendered
                .problems
                .iter()
                .any(|problem| problem.reason == NOT_BUILT);
            // Stand-ins compare only with each other.
            let is_comparable = *has_stand_ins.get_or_insert(is_stand_in) == is_stand_in;
            let mut problems = rendered.problems.iter();
            if let Some(problem) = problems
                .find(|problem| problem.severity == Severity::Error || problem.reason == NOT_BUILT)
            {
                timeline.gap = Some(format!(
                    "regraft cannot build {}: {}",
                    commit.revision.short(),
                    problem.message
                ));
            }
            // No deployer applies a commit that does not build.
            if is_comparable
                && rendered
                    .problems
                    .iter()
                    .all(|problem| problem.severity != Severity::Error)
            {
                let objects =
                    Vec::from_iter(rendered.objects.into_iter().map(|found| found.object));
                let older = Release {
                    is_repair,
                    intended_for,
                    ..Release::new(commit, &objects, &files)
                };
                self.add_older(timeline, older, (&objects, &newer));
                newer = objects;
            }
            match parent {
                Some(parent) if self.releases < MAX_RELEASES => at = parent,
                Some(_) => break,
                None => return Ok(()),
            }
        }
        Err(format!(
            "regraft reads at most {MAX_COMMITS} commits of an application, and {MAX_RELEASES} releases of a cluster; use a later --since"
        ))
    }

    fn add_older(
        &mut self,
        timeline: &mut Timeline,
        older: Release,
        (objects, newer): (&[Object], &[Object]),
    ) {
        timeline
            .releases
            .pop_if(|release| release.outline.digests == older.outline.digests);
        if let Some(release) = timeline
            .releases
            .last_mut()
            .filter(|release| release.changed.is_empty())
        {
            release.compare(&timeline.application, &older, (objects, newer));
            self.releases += 1;
        }
        for service in objects.iter().filter(|object| object.kind() == "Service") {
            self.census.replace(None, Some(service));
        }
        timeline.releases.push(older);
    }

    /// A folder is mostly older than its entry in `.regraft/`, so today's entry stands in. None before the folder existed.
    fn as_configured(
        &mut self,
        reader: &Reader<'_>,
        at: &Revision,
        today: &Application,
    ) -> Result<Option<Application>, String> {
        if today.deployer.is_some() {
            let paths = today
                .recipe()
                .map_or(&[][..], |recipe| &recipe.source.paths);
            let is_missing = |path: &String| {
                matches!(
                    reader.repository.read(at, path),
                    Err(Error::PathMissing { .. })
                )
            };
            return Ok((paths.is_empty() || !paths.iter().all(is_missing)).then(|| today.clone()));
        }
        if self.parsed.values().map(BTreeMap::len).sum::<usize>() > MAX_PARSED {
            self.parsed.pop_last();
        }
        let files = reader.configuration(at)?;
        let parse = || {
            regraft_render::configuration(&today.repository, &files)
                .0
                .applications
        };
        let then = self
            .parsed
            .entry(files.id.clone())
            .or_insert_with(parse)
            .get(&today.name);
        Ok(then
            .or_else(|| {
                reader
                    .repository
                    .read(at, &today.path)
                    .is_ok()
                    .then_some(today)
            })
            .cloned())
    }
}

impl Timeline {
    pub(crate) fn workloads(&self) -> impl Iterator<Item = &ObjectKey> {
        self.releases
            .iter()
            .flat_map(|release| release.outline.workloads())
    }
}

impl Release {
    fn new(commit: CommitDocument, objects: &[Object], files: &SourceTree) -> Self {
        let versions = objects
            .iter()
            .map(|object| Version::public_in(object, files));
        let running = versions.flatten().collect();
        let mut outline = Outline::default();
        outline.digests = regraft_render::digests_of(&Vec::from_iter(objects));
        let needed = objects
            .iter()
            .filter(|object| Outline::needs(&object.key()));
        let mut objects = Packed::new(needed.cloned().collect());
        objects.pack();
        Self {
            arrival: Arrival::assumed(commit.at),
            commit,
            outline,
            objects,
            changed: BTreeSet::new(),
            running,
            versions: Vec::new(),
            summary: String::new(),
            danger: None,
            migrations: Vec::new(),
            is_repair: false,
            intended_for: None,
            rollouts: Vec::new(),
        }
    }

    fn compare(
        &mut self,
        application: &Application,
        older: &Self,
        (old, new): (&[Object], &[Object]),
    ) {
        let (from, to) = (&older.outline.digests, &self.outline.digests);
        self.changed = from
            .keys()
            .chain(to.keys())
            .filter(|key| from.get(key) != to.get(key))
            .cloned()
            .collect();
        let [old, new] = [old, new].map(|objects| {
            BTreeMap::from_iter(objects.iter().map(|object| (object.key(), object)))
        });
        let workloads = self
            .changed
            .iter()
            .filter(|key| key.workload_kind().is_long_running());
        self.rollouts = workloads
            .filter_map(|key| Some(Rollout::of(old.get(key).copied(), new.get(key)?)))
            .collect();
        let edited = old
            .keys()
            .chain(new.keys())
            .filter(|key| old.get(key) != new.get(key));
        let revert = BTreeMap::from_iter(edited.map(|key| {
            (
                key.clone(),
                (
                    new.get(key).copied().cloned(),
                    old.get(key).copied().cloned(),
                ),
            )
        }));
        let marked = self
            .intended_for
            .map(|_| "its author marked it as intended".to_owned());
        let effect = intended_effect(&revert, &application.policy)
            .map(|effect| format!("it {effect}, which looks intended"));
        let danger = dangers(&revert)
            .first()
            .map(|danger| format!("its revert {danger}"));
        let release: Vec<&Object> = new.values().copied().collect();
        let earlier: Vec<&Object> = old.values().copied().collect();
        self.migrations = migrations(application, &revert, &release, &earlier);
        self.danger = marked.or(danger).or(effect);
        let named = history::Release {
            changes: VersionChange::between(&older.running, &self.running),
            objects: revert
                .keys()
                .map(|key| format!("{} {}", key.kind, key.name))
                .collect(),
            ..Default::default()
        };
        (self.summary, self.versions) = (named.summary(), named.changes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Timeline {
        /// The releases of the Deployment `shop/web`, each with its minute and its image.
        pub(crate) fn of_images(images: &[(i64, &str)]) -> Self {
            Self::with_init_containers(images, &[])
        }

        /// The same with init containers of these names, which run the same image.
        pub(crate) fn with_init_containers(images: &[(i64, &str)], names: &[&str]) -> Self {
            Self::of_releases(images, names, None)
        }

        /// The same with commits that are marked as intended for this time.
        pub(crate) fn with_mark(images: &[(i64, &str)], mark: Option<Seconds>) -> Self {
            Self::of_releases(images, &[], mark)
        }

        fn of_releases(
            images: &[(i64, &str)],
            names: &[&str],
            intended_for: Option<Seconds>,
        ) -> Self {
            let mut timeline = Self {
                application: Application::default(),
                releases: Vec::new(),
                gap: None,
            };
            let (mut all, mut newer) = (Timelines::default(), Vec::new());
            for (minute, image) in images.iter().rev() {
                let init: Vec<_> = names
                    .iter()
                    .map(|name| serde_json::json!({"name": name, "image": image}))
                    .collect();
                let objects = vec![Object(serde_json::json!({
                    "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"},
                    "spec": {"template": {"spec": {"initContainers": init, "containers": [{"name": "web", "image": image}]}}},
                }))];
                let commit = CommitDocument {
                    at: Timestamp(minute * 60_000),
                    ..CommitDocument::unknown(Revision(minute.to_string()))
                };
                all.add_older(
                    &mut timeline,
                    Release {
                        intended_for,
                        ..Release::new(commit, &objects, &SourceTree::default())
                    },
                    (&objects, &newer),
                );
                newer = objects;
            }
            timeline.releases.reverse();
            all.all.push(timeline);
            all.connect().remove(0)
        }
    }
}
