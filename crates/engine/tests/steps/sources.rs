//! What leaves one application's files and may be in another's, or in something that is not read.

use crate::replacing::plan;
use crate::scenarios::shop::{Shop, configuration, manifest};
use crate::world::git::{source_read, tree};
use crate::world::objects::running;
use crate::world::{
    CONFIGURATION, FOURTH, MANIFEST, REPOSITORY, SECOND, THIRD, World, is_applying, target,
};
use regraft_engine::Effect;
use regraft_model::apply::{ApplyRequest, ClusterEvent, KindVersion};
use regraft_model::finding::{Change, SyncState};
use regraft_model::id::TargetKey;
use regraft_model::incident::OutcomeKind;
use regraft_model::object::Object;
use regraft_model::source::Unread;
use serde_json::json;

/// Both applications may delete.
fn two_applications() -> String {
    let web = CONFIGURATION.replace("namespace: shop", "namespace: shop, prune: true");
    let api = web.split("---").last().unwrap_or_default();
    let api = api
        .replace("name: web", "name: api")
        .replace("apps/web", "apps/api");
    format!("{web}---{api}")
}

fn api() -> TargetKey {
    TargetKey::new(&"api".into(), &"eu".into())
}

/// The manifests but for one object.
fn without(name: &str) -> String {
    let documents = MANIFEST.split("---");
    let kept: Vec<_> = documents.filter(|it| !it.contains(name)).collect();
    kept.join("---")
}

fn one(name: &str) -> String {
    format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{a: '1'}}}}\n")
}

fn applied(effects: &[Effect]) -> Vec<&ApplyRequest> {
    let applied = effects.iter().filter_map(|effect| match effect {
        Effect::Apply(request) => Some(&**request),
        _ => None,
    });
    applied.collect()
}

fn reads(effects: &[Effect], name: &str) -> bool {
    let mut effects = effects.iter();
    effects.any(
        |effect| matches!(effect, Effect::Read { application, .. } if application.name.as_str() == name),
    )
}

impl World {
    /// The application `web` is live; `api` is another member's.
    fn with_a_neighbour() -> Self {
        let mut world = World::new();
        world.configuration = two_applications();
        world.start();
        world.apply_succeeds();
        world.assign_target(api(), 2);
        world.wait(1);
        world
    }

    fn commits(&mut self, revision: &str, web: &str, api: &str) -> Vec<Effect> {
        self.move_on(revision, &[("apps/web", web), ("apps/api", api)])
    }

    fn reads_api(&mut self, revision: &str, id: &str, text: &str) -> Vec<Effect> {
        self.send(source_read(
            "api",
            tree(revision, id, &[("apps/api/api.yaml", text)]),
        ))
    }

    fn sees_third_of(&mut self, application: &str) -> Vec<Effect> {
        self.see(json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {
                "name": "third", "namespace": "shop", "uid": "u", "resourceVersion": "7",
                "labels": {"regraft.dev/application": application},
                "annotations": {"regraft.dev/installation": "i"},
            },
            "data": {"a": "1"},
        }))
    }

    fn sync(&self, target: &TargetKey) -> (SyncState, String) {
        let sync = &self.view().statuses[target].sync;
        (sync.state, format!("{}: {}", sync.reason, sync.message))
    }
}

#[test]
fn an_object_that_moved_to_an_application_of_another_member_is_let_go_and_not_deleted() {
    let mut world = World::with_a_neighbour();
    world.commits(SECOND, "t2", "a2");
    let effects = world.read_tree(SECOND, "t2", &without("third"));
    assert!(reads(&effects, "api"), "{effects:?}");
    assert!(!is_applying(&effects), "nobody knows yet: {effects:?}");
    let effects = world.reads_api(SECOND, "a2", &one("third"));
    let pruned = applied(&effects)
        .iter()
        .any(|request| !request.prune.is_empty());
    assert!(!pruned, "{effects:?}");
    let (state, told) = world.sync(&target());
    assert_eq!(state, SyncState::Synced);
    assert_eq!(
        told,
        "HandedOver: ConfigMap shop/third is handed over to the application `api`, which defines it"
    );
    let effects = world.sees_third_of("api");
    let [request] = applied(&effects)[..] else {
        panic!("{effects:?}");
    };
    assert!(request.prune.is_empty() && request.orphan.is_empty());
    assert!(request.inventory.entries.len() < request.inventory_before.entries.len());
    world.apply_succeeds();
    assert_eq!(world.sync(&target()).1, "Synced: ");
}

#[test]
fn an_object_that_nobody_asks_for_is_deleted_once_that_is_known() {
    let mut world = World::with_a_neighbour();
    world.commits(SECOND, "t2", "a2");
    world.read_tree(SECOND, "t2", &without("third"));
    let effects = world.reads_api(SECOND, "a2", &one("fourth"));
    let [request] = applied(&effects)[..] else {
        panic!("{effects:?}");
    };
    assert_eq!(request.prune.len(), 1);
}

#[test]
fn an_object_that_a_broken_file_of_another_application_names_stays() {
    let mut world = World::with_a_neighbour();
    world.commits(SECOND, "t2", "a2");
    world.read_tree(SECOND, "t2", &without("third"));
    let broken = one("third").replace('}', "");
    let effects = world.reads_api(SECOND, "a2", &broken);
    let pruned = applied(&effects)
        .iter()
        .any(|request| !request.prune.is_empty());
    assert!(!pruned, "{effects:?}");
}

#[test]
fn an_object_is_taken_over_once_the_files_of_who_has_it_do_not_ask_for_it() {
    let mut world = World::with_a_neighbour();
    world.sees_third_of("api");
    world.commits(SECOND, "t2", "a2");
    let effects = world.read_tree(SECOND, "t2", MANIFEST);
    assert!(reads(&effects, "api"), "{effects:?}");
    let effects = world.reads_api(SECOND, "a2", &one("fourth"));
    let request = applied(&effects)[0];
    let staged = request.stages.iter().flat_map(|stage| &stage.objects);
    let names: Vec<_> = staged.map(|it| it.object.name()).collect();
    assert_eq!(names, ["third"]);
}

#[test]
fn a_folder_that_became_a_submodule_leaves_its_objects_and_a_question() {
    let mut world = World::new();
    world.configuration = CONFIGURATION.replace("namespace: shop", "namespace: shop, prune: true");
    world.start();
    world.apply_succeeds();
    let configuration = world.configuration.clone();
    world.reconfigure(&configuration);
    world.load_trees(REPOSITORY, SECOND, &configuration, &[("apps/web", "t2")]);
    let mut tree = tree(SECOND, "t2", &[("apps/web/web.yaml", &without("third"))]);
    tree.unread
        .insert("apps/web/boards".to_owned(), Unread::Submodule);
    let effects = world.send(source_read("web", tree));
    assert!(
        applied(&effects)
            .iter()
            .all(|request| request.prune.is_empty())
    );
    let status = world.status();
    assert_eq!(status.sync.reason, "DeleteNeedsConfirmation");
    assert!(
        status.sync.message.contains("is a submodule"),
        "{:?}",
        status.sync
    );
    assert_eq!(status.pending_deletion.unwrap().objects.len(), 1);
}

#[test]
fn a_job_that_ran_and_removed_itself_is_neither_missing_nor_made_again_by_the_next_member() {
    const JOB: &str = "{apiVersion: batch/v1, kind: Job, metadata: {name: move}, spec: {ttlSecondsAfterFinished: 5}}\n";
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    world.move_on(SECOND, &[("apps/web", "t2")]);
    world.read_tree(SECOND, "t2", &format!("{MANIFEST}---\n{JOB}"));
    let kind = KindVersion::new("batch/v1", "Job");
    let listed = ClusterEvent::Listed {
        kind: kind.clone(),
        scope: regraft_model::apply::KindScope::Namespaced,
    };
    let effects = world.cluster_event(listed);
    let request = applied(&effects)[0].clone();
    let staged = request.stages.iter().flat_map(|stage| &stage.objects);
    let job: Vec<Object> = staged.map(|it| it.object.clone()).collect();
    assert_eq!(job.len(), 1);
    assert_eq!(request.inventory.notes.ran.len(), 1);
    world.apply_succeeds();
    let gone = ClusterEvent::Gone {
        kind,
        key: job[0].key(),
    };
    let effects = world.cluster_event(gone);
    assert!(!is_applying(&effects), "{effects:?}");
    let status = &world.view().statuses[&target()];
    assert_eq!(status.sync.state, SyncState::Synced);
    assert_eq!(status.health, regraft_model::health::Health::Healthy);
}

#[test]
fn a_folder_that_is_gone_deletes_nothing_and_says_what_to_do() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    let mut effects = world.move_on(THIRD, &[("apps/WEB", "t2")]);
    // The message does not depend on the answer to the read.
    effects.extend(world.wait(11));
    assert!(!is_applying(&effects), "{effects:?}");
    let (state, told) = world.sync(&target());
    assert_eq!(state, SyncState::Blocked);
    assert!(!told.contains(".;"), "{told}");
    for part in [
        "there is no folder `apps/web`",
        "there is `apps/WEB`",
        "leaves the deployed objects in place",
    ] {
        assert!(told.contains(part), "{told}");
    }
    // Nobody has to wait for the cluster to hear of it.
    let reason = "it refuses connections".to_owned();
    world.cluster_event(ClusterEvent::Lost { reason });
    let (state, told) = world.sync(&target());
    assert_eq!(state, SyncState::Unreachable);
    assert!(
        told.contains("it refuses connections; there is no folder `apps/web`"),
        "{told}"
    );
}

#[test]
fn a_service_that_fails_is_healed_while_a_person_is_asked_about_deletions() {
    let mut shop = Shop::verified();
    shop.configuration = configuration(", prune: true");
    // Three of five objects leave with the commit that brings the image: more than may go unasked.
    let extra = format!(
        "{}---\n{}---\n{}---\n{}",
        manifest(1, 1),
        one("a"),
        one("b"),
        one("c")
    );
    shop.push(SECOND, "u", &extra);
    shop.wait(20);
    shop.push(THIRD, "v", &manifest(2, 1));
    let status = shop.status();
    assert_eq!(status.sync.reason, "DeleteNeedsConfirmation");
    shop.crash("2");
    shop.wait(5);
    assert_eq!(shop.changes(), [Change::Changed]);
    assert_eq!(shop.status().verified.unwrap().revision.0, SECOND);

    // The question stays, and the repair is verified all the same.
    let incident = shop.view().incidents.keys().next().unwrap().clone();
    let good = shop.status().verified_inputs;
    plan(&mut shop, &incident, good);
    shop.committed(&incident, FOURTH);
    shop.push(FOURTH, "w", &manifest(1, 1));
    shop.restarts = 0;
    shop.pod("3", running(), true);
    shop.wait(20);
    assert_eq!(shop.status().sync.reason, "DeleteNeedsConfirmation");
    let outcome = shop.view().incidents[&incident].outcome.clone();
    assert_eq!(outcome.unwrap().kind, OutcomeKind::Verified);
}
