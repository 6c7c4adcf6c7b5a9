//! Loads of a real repository, built by the real helper.

use super::{Previous, Reader};
use crate::serve::git::read::whole;
use regraft_manifests::Builds;
use regraft_model::git::Snapshot;
use regraft_model::{Application, ApplicationName, Revision, TreeId};
use regraft_repo::{Config, Repository};
use regraft_testbed::{Author, BareRepository, TestDir, WorkClone};
use std::collections::BTreeMap;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

/// Ends a held build, so that a load that waits for it fails the test instead of hanging.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// In the order of their builds. `overlay` reads `base/`, and `plain` has no kustomization.
const APPLICATIONS: [&str; 4] = ["first", "overlay", "own", "plain"];
const KUSTOMIZATION: &str = "resources: [map.yaml]\n";

struct World {
    person: WorkClone,
    repository: Repository,
    builds: Builds,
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
            builds: Builds::of_member(dir.path(), &[], BTreeMap::new(), &[]),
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
        before_build: impl Fn(&str) + Sync,
        announce: impl FnMut(&Snapshot),
    ) -> Snapshot {
        let revision = Revision(self.person.commit("Change").unwrap());
        let push = ["push", "--quiet", "origin", "HEAD:refs/heads/main"];
        self.person.git(push).unwrap();
        self.repository.ensure(&revision).unwrap();
        let mut snapshot = self.repository.snapshot(&revision).unwrap();
        let name = &self.repository.config().name;
        let mut previous = Previous::or_parse(self.previous.take(), name, &snapshot.config);
        assert_eq!(previous.fleet.applications.len(), APPLICATIONS.len());
        let reader = self.reader();
        let build = |application: &Application| {
            before_build(application.name.as_str());
            super::inputs(&reader, &revision, application)
        };
        let loaded = previous.complete(&mut snapshot, &[], &self.repository, build, announce);
        assert!(!loaded.unwrap(), "no build lacks a source");
        assert!(snapshot.unbuilt.is_empty(), "the last snapshot is whole");
        self.previous = Some(previous);
        snapshot
    }

    /// Loads a commit, and names the applications that it has built.
    fn rebuilt(&mut self) -> Vec<String> {
        let names = Mutex::new(Vec::new());
        let snapshot = self.load(|name| names.lock().unwrap().push(name.to_owned()), |_| {});
        self.check(&snapshot, &APPLICATIONS);
        let mut names = names.into_inner().unwrap();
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
            |name| {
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
