//! Releases: what templates see, and which hooks run. The fleet fills `$REVISION` and the like into manifests, as Helm would.

use crate::waves::{NOTHING, Shop, job};
use crate::world::git::file;
use crate::world::{MANIFEST, World};
use regraft_engine::Event;
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::plan::{Action, Delivery, Rollback};
use regraft_model::source::{BlobId, Built, SourceFile, SourceTree, TreeId};
use regraft_model::{Location, Mode, Object, Plan, Seconds};
use regraft_render::{note_build_method, values_of};
use regraft_sim::fleet::{configured, deployment};
use regraft_state::command::{Command, Transition};
use std::sync::Arc;

const WEB: &str = "write Deployment web";

/// A Deployment whose pods carry a text.
fn web(tag: &str, text: &str) -> String {
    let labels = "labels: {app: web}}\n    spec";
    let annotated = format!("annotations: {{seen: '{text}'}}, {labels}");
    deployment("web", tag).replace(labels, &annotated)
}

fn helm_job(name: &str, events: &str) -> String {
    job(name, &format!("helm.sh/hook: '{events}'"))
}

fn helm_map(name: &str, events: &str, policy: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, annotations: {{helm.sh/hook: '{events}', helm.sh/hook-delete-policy: '{policy}'}}}}}}\n"
    )
}

impl Shop {
    /// The text that the pods carry.
    fn seen(&mut self) -> String {
        let mut seen = String::new();
        self.0.edit("eu", "web", |web| {
            seen = web.text("/spec/template/metadata/annotations/seen").into();
            Some(web)
        });
        seen
    }

    fn configure(&mut self, name: &str, spec: &str) -> Vec<String> {
        let spec = format!("path: shop, clusters: [eu], prune: true, {spec}");
        let objects = configured("Cluster", "eu", "") + &configured("Application", name, &spec);
        self.0.commit([(".regraft/fleet.yaml".to_owned(), objects)]);
        self.changes()
    }

    /// Gives the open incident a plan to restore the verified inputs. Its commit is then under way.
    fn plan_rollback(&mut self) {
        let mut status = self.0.status("shop", "eu");
        status
            .verified_inputs
            .retain(|key, _| key.ends_with("/web"));
        let incident = self.0.view().incidents.values().next().unwrap().clone();
        let plan = Plan {
            id: format!("{}.1", incident.id).as_str().into(),
            installation: self.0.view().installation.clone().unwrap(),
            incident: incident.id.clone(),
            application: incident.application,
            repository: incident.repository,
            branch: incident.branch,
            action: Action::Rollback(Rollback {
                restored_inputs: status.verified_inputs,
                ..Rollback::default()
            }),
            parent: incident.seen_at,
            edits: vec![],
            message: String::new(),
            diff_hash: "diff".to_owned(),
            mode: Mode::Auto,
            delivery: Delivery::Push,
            guards: vec![],
            rejected: vec![],
            choice: None,
            also_changes: Default::default(),
            chart_version: None,
        };
        self.0.command(&Command::Advance {
            incident: incident.id,
            fence: incident.executor_fence,
            detail: None,
            failing_requests: None,
            transition: Box::new(Transition::Plan {
                plan: Box::new(plan),
                deadline: incident.deadline,
            }),
        });
        self.0.wait(Seconds(2));
    }
}

#[test]
fn templates_see_each_release_and_nothing_else_changes_their_objects() {
    let chart = |tag| [web(tag, "$OCCASION $REVISION $VERSION $TIME")];
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&chart("1")), [WEB]);
    let first = shop.seen();
    let first_time = first.strip_prefix("install 1 v1.34.0 2026-").unwrap();
    assert_eq!(
        shop.commit(&[chart("1").concat() + "# The shop.\n"]),
        NOTHING
    );
    shop.0.upgrade("eu", "v1.35.1");
    shop.0.commit([("other/a.txt".to_owned(), String::new())]);
    assert_eq!(shop.changes(), NOTHING);
    assert_eq!(shop.restart(), NOTHING);
    assert_eq!(shop.delete("web"), [WEB]);
    assert_eq!(shop.seen(), first);

    assert_eq!(shop.commit(&chart("2")), [WEB]);
    let second = shop.seen();
    assert!(second.strip_prefix("upgrade 2 v1.35.1 2026-").unwrap() > first_time);
    assert_eq!(shop.commit(&chart("1")), [WEB]);
    assert!(shop.seen().starts_with("upgrade 3 "));
    assert_eq!(shop.told(), "Healthy, Synced: ");
}

#[test]
fn a_rollback_by_regraft_runs_no_hook_and_restores_the_pods_of_the_verified_release() {
    let chart = |tag| {
        [
            helm_job("migrate", "pre-upgrade"),
            web(tag, "$REVISION $TIME"),
        ]
    };
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&chart("1")), [WEB]);
    let verified = shop.seen();
    assert_eq!(shop.commit(&chart("2-crash")), ["write Job migrate"]);
    assert_eq!(shop.end("migrate", "Complete"), [WEB]);
    shop.plan_rollback();
    assert_eq!(shop.commit(&chart("1")), [WEB]);
    assert_eq!(shop.seen(), verified);
    assert_eq!(shop.restart(), NOTHING);

    let again = ["delete Job migrate", "write Job migrate"];
    assert_eq!(shop.commit(&chart("3")), again);
    assert_eq!(shop.end("migrate", "Complete"), [WEB]);
    assert!(shop.seen().starts_with("4 "));
    assert_eq!(shop.commit(&chart("1")), again, "a person goes back");
}

#[test]
fn a_renamed_application_runs_no_hook_until_its_next_release() {
    let chart = |tag| {
        [
            helm_job("seed", "post-install"),
            helm_job("migrate", "pre-upgrade"),
            deployment("web", tag),
        ]
    };
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&chart("1")), [WEB, "write Job seed"]);
    shop.end("seed", "Complete");
    shop.delete("seed");
    assert_eq!(shop.configure("store", ""), [WEB]);
    assert_eq!(shop.commit(&chart("2")), ["write Job migrate"]);
}

#[test]
fn a_commit_during_the_install_repeats_only_the_install_hooks_that_failed() {
    let chart = |tag| {
        [
            helm_job("create", "pre-install"),
            helm_job("seed", "post-install"),
            deployment("web", tag),
        ]
    };
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&chart("1")), ["write Job create"]);
    assert_eq!(shop.end("create", "Complete"), [WEB, "write Job seed"]);
    shop.end("seed", "Failed");
    assert_eq!(
        shop.commit(&chart("2")),
        [WEB, "delete Job seed", "write Job seed"]
    );
}

#[test]
fn hooks_that_do_not_run_follow_their_occasion_and_their_delete_policy() {
    let chart = |tag| {
        [
            helm_map("first", "pre-install", ""),
            helm_map("rights", "pre-install,pre-upgrade", "hook-succeeded"),
            helm_map("script", "pre-upgrade", "before-hook-creation"),
            helm_job("setup", "pre-install,pre-upgrade"),
            deployment("web", tag),
        ]
    };
    let (write, delete) = ("write ConfigMap rights", "delete ConfigMap rights");
    let mut shop = Shop::new();
    assert_eq!(
        shop.commit(&chart("1")),
        ["write ConfigMap first", write, "write Job setup"]
    );
    assert_eq!(shop.end("setup", "Complete"), [WEB, delete]);
    assert_eq!(shop.restart(), NOTHING);
    assert_eq!(shop.told(), "Healthy, Synced: ");

    let script = "write ConfigMap script";
    assert_eq!(
        shop.commit(&chart("2")),
        [write, script, "delete Job setup", "write Job setup"]
    );
    assert_eq!(shop.end("setup", "Failed"), [delete]);
    assert_eq!(shop.delete("setup"), [write, "write Job setup"]);
    assert_eq!(shop.end("setup", "Complete"), [WEB, delete]);
    assert_eq!(
        shop.commit(&chart("3"))[..3],
        [write, "delete ConfigMap script", script]
    );
}

#[test]
fn a_failed_hook_that_its_policy_deletes_runs_again_only_after_a_commit() {
    let marks = "helm.sh/hook: pre-install, helm.sh/hook-delete-policy: hook-failed";
    let chart = |comment: &str| [job("create", marks), deployment("web", "1") + comment];
    let mut shop = Shop::new();
    shop.commit(&chart(""));
    assert_eq!(shop.end("create", "Failed"), ["delete Job create"]);
    assert_eq!(shop.restart(), NOTHING);
    assert!(shop.told().contains("HookFailed"), "{}", shop.told());
    assert_eq!(shop.commit(&chart("# again\n")), ["write Job create"]);
}

#[test]
fn hooks_with_one_name_each_run_at_their_time() {
    let chart = |tag| {
        [
            helm_job("announce", "post-install").replace("tools", "installed"),
            helm_job("announce", "pre-upgrade").replace("tools", "upgrading"),
            helm_job("announce", "post-upgrade").replace("tools", "upgraded"),
            deployment("web", tag),
        ]
    };
    let image = |shop: &mut Shop| {
        let mut image = String::new();
        shop.0.edit("eu", "announce", |job| {
            image = job.list("/spec/template/spec/containers")[0]["image"].to_string();
            Some(job)
        });
        image.replace('"', "")
    };
    let (delete, write) = ("delete Job announce", "write Job announce");
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&chart("1")), [WEB, write]);
    assert_eq!(image(&mut shop), "installed");
    assert_eq!(shop.end("announce", "Complete"), NOTHING);
    assert_eq!(shop.commit(&chart("2")), [delete, write]);
    assert_eq!(image(&mut shop), "upgrading");
    assert_eq!(shop.end("announce", "Complete"), [WEB, delete, write]);
    assert_eq!(image(&mut shop), "upgraded");
    assert_eq!(shop.end("announce", "Complete"), NOTHING);
    assert_eq!(shop.told(), "Healthy, Synced: ");
}

#[test]
fn a_wait_for_pods_names_the_hook_behind_it_and_a_way_out_that_also_upgrades() {
    let chart = |tag| {
        [
            helm_job("migrate", "post-install,post-upgrade"),
            helm_job("seed", "post-install"),
            deployment("web", tag),
        ]
    };
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&chart("1-missing")), [WEB]);
    let way_out = "Job.batch default/migrate is waiting for it; if that order is wrong, set `wavesAndHooks: Ignore` in the Application";
    let message = shop.0.status("shop", "eu").sync.message;
    assert!(message.ends_with(way_out), "{message}");
    assert_eq!(
        shop.configure("shop", "wavesAndHooks: Ignore"),
        ["write Job migrate", "write Job seed"]
    );
    shop.end("migrate", "Complete");
    shop.end("seed", "Complete");
    assert_eq!(
        shop.commit(&chart("2-missing")),
        [WEB, "delete Job migrate", "write Job migrate"]
    );
}

#[test]
fn what_a_partial_rollback_leaves_of_a_release_still_gets_its_hook() {
    let chart = |web, api| {
        [
            helm_job("migrate", "post-upgrade"),
            deployment("api", api),
            deployment("web", web),
        ]
    };
    let mut shop = Shop::new();
    shop.commit(&chart("1", "1"));
    assert_eq!(
        shop.commit(&chart("2-crash", "2")),
        ["write Deployment api", WEB]
    );
    shop.plan_rollback();
    assert_eq!(shop.commit(&chart("1", "2")), [WEB, "write Job migrate"]);
}

#[test]
fn a_mistake_in_the_only_hook_skips_neither_the_install_nor_a_migration() {
    let broken = || "---\napiVersion: batch/v1\nkind: Job\n".to_owned();
    let hook = || helm_job("migrate", "pre-install,pre-upgrade");
    let mut shop = Shop::new();
    assert_eq!(shop.commit(&[broken(), deployment("web", "1")]), [WEB]);
    assert_eq!(
        shop.commit(&[hook(), deployment("web", "1")]),
        ["write Job migrate"]
    );
    shop.end("migrate", "Complete");
    assert_eq!(shop.commit(&[broken(), deployment("web", "2")]), NOTHING);
    assert_eq!(shop.commit(&[hook(), deployment("web", "1")]), NOTHING);
}

/// Commits a chart with a hook and always the same objects. Returns whether regraft creates the hook.
fn runs_hook(world: &mut World, commit: u32, chart_yaml: &str, readme: &str) -> bool {
    let (revision, id) = (format!("{commit:040}"), TreeId(format!("chart-{commit}")));
    world.move_on(&revision, &[("apps/web", &id.0)]);
    let manifests = MANIFEST.to_owned() + &helm_map("script", "pre-upgrade", "hook-succeeded");
    let (objects, _) = values_of("all.yaml", manifests.as_bytes());
    let objects = objects
        .into_iter()
        .map(|object| (Object(object), Location::default()));
    let files = [("Chart.yaml", chart_yaml), ("README.md", readme)].map(|(name, text)| {
        let blob = BlobId(text.to_owned());
        (format!("apps/web/{name}"), SourceFile { blob, ..file("") })
    });
    let mut tree = SourceTree {
        revision: revision.as_str().into(),
        id: id.clone(),
        files: files.into(),
        built: Some(Arc::new(Built {
            objects: objects.collect(),
            problems: Vec::new(),
        })),
        ..SourceTree::default()
    };
    note_build_method(&mut tree, "chart");
    world.send(Event::SourceRead {
        application: "web".into(),
        revision: revision.as_str().into(),
        outcome: Ok((id, tree)),
    });
    let mut has_run = false;
    for _ in 0..5 {
        world.wait(1);
        let Some(request) = world.cluster.applying.clone() else {
            continue;
        };
        let mut written = request.stages.iter().flat_map(|stage| &stage.objects);
        has_run |= written.any(|staged| staged.object.name() == "script");
        world.apply_succeeds();
        for (key, _) in request.prune {
            let kind = KindVersion::new("v1", "ConfigMap");
            world.cluster_event(ClusterEvent::Gone { kind, key });
        }
    }
    has_run
}

#[test]
fn a_new_chart_version_runs_the_upgrade_hooks_although_no_object_changes() {
    let mut world = World::new();
    world.start();
    world.apply_succeeds();
    assert!(runs_hook(&mut world, 1, "version: 1.0.0", "A shop."));
    assert!(!runs_hook(&mut world, 2, "version: 1.0.0", "The shop."));
    assert!(runs_hook(&mut world, 3, "version: 1.1.0", "The shop."));
    assert!(!runs_hook(&mut world, 4, "version: 1.1.0", "Our shop."));
}

fn plain(kind: &str, name: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: {kind}, metadata: {{name: {name}}}}}\n")
}

/// A release that waits for pods which never start, if the tag says so.
fn first_release(tag: &str) -> Vec<String> {
    vec![
        plain("ConfigMap", "a"),
        plain("ConfigMap", "b"),
        plain("ConfigMap", "c"),
        deployment("old", tag),
        helm_job("seed", "post-install"),
    ]
}

#[test]
fn what_an_unfinished_first_sync_created_leaves_without_a_confirmation() {
    for hooks in [String::new(), helm_job("seed", "post-install")] {
        let mut shop = Shop::new();
        shop.commit(&first_release("1-missing"));
        shop.restart();
        let changes = shop.commit(&[deployment("web", "1"), hooks.clone()]);
        let changes = if hooks.is_empty() {
            changes
        } else {
            shop.end("seed", "Complete")
        };
        let deleted = changes
            .iter()
            .filter(|change| change.starts_with("delete") && !change.contains("Job"));
        assert_eq!(deleted.count(), 4, "{changes:?}");
        assert_eq!(shop.told(), "Healthy, Synced: ");
    }
}

#[test]
fn adopted_objects_claims_and_the_objects_of_a_finished_sync_need_a_confirmation() {
    let waiting = |mut shop: Shop, name: &str| {
        shop.commit(&[deployment("web", "1")]);
        let pending = shop.0.status(name, "eu").pending_deletion.unwrap();
        let names = pending.objects.into_iter().map(|key| key.name);
        names.collect::<Vec<_>>().join(" ")
    };
    let mut shop = Shop::new();
    shop.commit(&first_release("1"));
    shop.end("seed", "Complete");
    assert_eq!(waiting(shop, "shop"), "a b c old seed");

    let mut shop = Shop::new();
    let claim = plain("PersistentVolumeClaim", "data");
    shop.commit(&[first_release("1-missing").concat(), claim]);
    assert_eq!(waiting(shop, "shop"), "data");

    let mut shop = Shop::new();
    shop.commit(&first_release("1")[..3]);
    shop.0.commit([(
        "shop/all.yaml".to_owned(),
        first_release("1-missing").concat(),
    )]);
    shop.configure("store", "");
    assert_eq!(waiting(shop, "store"), "a b c seed");
}
