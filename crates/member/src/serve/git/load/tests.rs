//! Loads of a real repository, built by the real helper.

use super::{Previous, Progress, Reader};
use crate::serve::git::read::whole;
use regraft_manifests::Builds;
use regraft_model::git::Snapshot;
use regraft_model::{Application, ApplicationName, Revision, TreeId};
use regraft_repo::{Config, Repository};
use regraft_testbed::{Author, BareRepository, TestDir, WorkClone};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

/// Ends a held build, so that a load that waits for it fails the test instead of hanging.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// In the order of their builds. `overlay` reads `base/`, and `plain` has no kustomization.
const APPLICATIONS: [&str; 4] = ["first", "overlay", "own", "plain"];
const KUSTOMIZATION: &str = "resources: [map.yaml]\n";

struct World {
    person: WorkClone,
    repository: Repository,
    builds: Arc<Builds>,
    previous: Option<Previous>,
    _dir: TestDir,
}

impl World {
    fn new() -> Self {
        let dir = TestDir::new("load").unwrap();
        let remote = BareRepository::create(&dir.path().join("fleet.git")).unwrap();
        let person = remote.clone_to(&dir.path().join("alice"), &Author::named("alice"));
        let config = Config::new("fleet", remote.file_url(), "main", dir.path().join("clone"));
        let world = Self {
            person: person.unwrap(),
            repository: Repository::open(config).unwrap(),
            builds: Arc::new(Builds::of_member(dir.path(), &[], BTreeMap::new(), &[])),
            previous: None,
            _dir: dir,
        };
        world.write(".regraft/fleet.yaml", &fleet("shop"));
        for folder in ["base", "first", "own"] {
            world.write(&format!("{folder}/kustomization.yaml"), KUSTOMIZATION);
            world.write(&format!("{folder}/map.yaml"), &map("one"));
        }
        world.write("overlay/kustomization.yaml", "resources: [../base]\n");
        world.write("plain/map.yaml", &map("one"));
        world
    }

    fn write(&self, path: &str, text: &str) {
        self.person.write(path, text).unwrap();
    }

    /// Commits the files, and loads that commit.
    fn load(
        &mut self,
        before_build: impl Fn(&str) + Send + Sync + 'static,
        mut announce: impl FnMut(&Snapshot),
    ) -> Snapshot {
        let progress = Progress {
            announce: &mut announce,
            is_outdated: &|| false,
        };
        let snapshot = self.load_with(before_build, progress);
        assert!(snapshot.unbuilt.is_empty(), "the last snapshot is whole");
        snapshot
    }

    fn load_with(
        &mut self,
        before_build: impl Fn(&str) + Send + Sync + 'static,
        progress: Progress<'_>,
    ) -> Snapshot {
        let revision = Revision(self.person.commit("Change").unwrap());
        let push = ["push", "--quiet", "origin", "HEAD:refs/heads/main"];
        self.person.git(push).unwrap();
        self.repository.ensure(&revision).unwrap();
        let mut snapshot = self.repository.snapshot(&revision).unwrap();
        let name = &self.repository.config().name;
        let mut previous = Previous::or_parse(self.previous.take(), name, &snapshot.config);
        assert_eq!(previous.fleet.applications.len(), APPLICATIONS.len());
        let (repository, builds) = (self.repository.clone(), Arc::clone(&self.builds));
        let build = move |application: &Application| {
            before_build(application.name.as_str());
            let reader = Reader {
                repository: &repository,
                builds: &builds,
            };
            super::inputs(&reader, &revision, application)
        };
        let loaded = previous.complete(&mut snapshot, &[], &self.repository, build, progress);
        assert!(!loaded.unwrap(), "no build lacks a source");
        self.previous = Some(previous);
        snapshot
    }

    /// Loads a commit, and names the applications that it has built.
    fn rebuilt(&mut self) -> Vec<String> {
        let (sender, names) = mpsc::channel();
        let snapshot = self.load(move |name| sender.send(name.to_owned()).unwrap(), |_| {});
        self.check(&snapshot, &APPLICATIONS);
        let mut names = Vec::from_iter(names.try_iter());
        names.sort();
        names
    }

    /// Each of these applications is named as unbuilt, or has the id that its read gives.
    fn check(&self, snapshot: &Snapshot, names: &[&str]) {
        let fleet = &self.previous.as_ref().unwrap().fleet;
        for name in names.iter().map(|name| ApplicationName::from(*name)) {
            if snapshot.unbuilt.contains(&name) {
                continue;
            }
            let application = &fleet.applications[&name];
            let read = self.reader().source(&snapshot.revision, application);
            let (id, _) = whole(read.unwrap()).unwrap();
            let folder = snapshot.trees.get(&application.path);
            assert_eq!(snapshot.built.get(&name).or(folder), Some(&id), "{name}");
        }
    }

    fn reader(&self) -> Reader<'_> {
        Reader {
            repository: &self.repository,
            builds: &self.builds,
        }
    }
}

fn fleet(namespace: &str) -> String {
    let start = "---\napiVersion: regraft.dev/v1alpha1\nkind";
    let applications = APPLICATIONS.map(|name| {
        format!(
            "{start}: Application\nmetadata: {{name: {name}}}\nspec: {{path: {name}, namespace: {namespace}, clusters: [eu]}}\n"
        )
    });
    let applications = applications.concat();
    format!("{start}: Cluster\nmetadata: {{name: eu}}\n{applications}")
}

fn map(value: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata: {{a: {value}}}\n")
}

#[test]
fn a_held_build_delays_no_other_application_and_is_named_as_unbuilt() {
    let mut world = World::new();
    // The second load keeps the id of `own` from the first.
    for value in ["two", "three"] {
        world.write("first/map.yaml", &map(value));
        let (release, released) = mpsc::channel::<()>();
        let (released, mut partials) = (Mutex::new(released), Vec::<Snapshot>::new());
        let lacks_only_first = |snapshot: &Snapshot| {
            let unbuilt = snapshot.unbuilt.iter();
            unbuilt.map(ApplicationName::as_str).eq(["first"])
        };
        let last = world.load(
            move |name| {
                if name == "first" {
                    let _ = released.lock().unwrap().recv_timeout(GIVE_UP_AFTER);
                }
            },
            |partial| {
                partials.push(partial.clone());
                if lacks_only_first(partial) {
                    release.send(()).unwrap();
                }
            },
        );
        assert!(
            partials.iter().any(lacks_only_first),
            "the load waited for its slowest build"
        );
        for snapshot in partials.iter().chain([&last]) {
            assert!(!snapshot.unbuilt.contains(&ApplicationName::from("plain")));
            world.check(snapshot, &APPLICATIONS);
        }
    }
}

#[test]
fn a_newer_head_overtakes_a_held_build_which_runs_only_once_at_a_time() {
    let mut world = World::new();
    let (release, released) = mpsc::channel::<()>();
    let (released, (starts, started)) = (Arc::new(Mutex::new(released)), mpsc::channel());
    for value in ["two", "three", "four"] {
        world.write("own/map.yaml", &map(value));
        let (released, starts) = (Arc::clone(&released), starts.clone());
        let hold = move |name: &str| {
            if name == "first" {
                starts.send(()).unwrap();
                let _ = released.lock().unwrap().recv_timeout(GIVE_UP_AFTER);
            }
        };
        let lacks_one = Cell::new(false);
        let progress = Progress {
            announce: &mut |partial| lacks_one.set(partial.unbuilt.len() == 1),
            is_outdated: &|| lacks_one.get(),
        };
        let snapshot = world.load_with(hold, progress);
        assert_eq!(snapshot.unbuilt, ["first".into()].into());
        world.check(&snapshot, &APPLICATIONS);
    }
    release.send(()).unwrap();
    world.write("notes.txt", "No application reads this.");
    assert_eq!(world.rebuilt(), ["first", "overlay"]);
    assert_eq!(started.try_iter().count(), 1);
}

#[test]
fn a_newer_head_overtakes_more_held_builds_than_there_are_helpers() {
    let mut world = World::new();
    let (_release, released) = mpsc::channel::<()>();
    let released = Mutex::new(released);
    let hold = move |_: &str| {
        let _ = released.lock().unwrap().recv_timeout(GIVE_UP_AFTER);
    };
    let progress = Progress {
        announce: &mut |_| {},
        is_outdated: &|| true,
    };
    let snapshot = world.load_with(hold, progress);
    let held = ["first", "overlay", "own"].map(ApplicationName::from);
    assert_eq!(snapshot.unbuilt, held.into());
}

#[test]
fn a_load_builds_only_the_applications_that_a_commit_may_have_changed() {
    let mut world = World::new();
    assert_eq!(world.rebuilt(), ["first", "overlay", "own"]);
    world.write("base/map.yaml", &map("two"));
    assert_eq!(world.rebuilt(), ["overlay"]);
    world.write("own/map.yaml", &map("two"));
    assert_eq!(world.rebuilt(), ["overlay", "own"]);
    world.write("plain/kustomization.yaml", KUSTOMIZATION);
    assert_eq!(world.rebuilt(), ["overlay", "plain"]);
    world.write(".regraft/fleet.yaml", &fleet("other"));
    assert_eq!(world.rebuilt(), APPLICATIONS);
}

#[test]
fn a_load_ends_although_one_build_panics_and_one_fails() {
    let mut world = World::new();
    world.write("overlay/kustomization.yaml", "resources: [../later]\n");
    let snapshot = world.load(|name| assert_ne!(name, "first", "planted panic"), |_| {});
    world.check(&snapshot, &["own", "plain"]);
    let id = snapshot.built.get(&ApplicationName::from("first"));
    assert_eq!(id, Some(&TreeId(snapshot.revision.0.clone())));

    // The next load tries both again, although their folders are the same.
    world.write("later/kustomization.yaml", KUSTOMIZATION);
    world.write("later/map.yaml", &map("one"));
    assert_eq!(world.rebuilt(), ["first", "overlay"]);
}
