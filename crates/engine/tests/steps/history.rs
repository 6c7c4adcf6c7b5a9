//! The verdicts on releases, and the fleet's memory of bad versions.

use crate::scenarios::services::{Services, deployment};
use crate::scenarios::storefront::{MetricsFault, Storefront, manifest};
use crate::world::objects::deployment_status;
use crate::world::{World, assert_contains};
use regraft_model::TargetKey;
use regraft_model::history::Release;
use regraft_model::version::Version;
use regraft_state::command::Command;

fn releases(world: &World, name: &str) -> Vec<Release> {
    regraft_state::history::releases(
        &world.state.store,
        &TargetKey::new(&name.into(), &"eu".into()),
    )
    .unwrap()
}

/// Oldest first, without the installation.
fn verdicts(world: &World, name: &str) -> Vec<String> {
    releases(world, name)
        .iter()
        .rev()
        .skip(1)
        .map(|release| format!("{}: {}", release.summary(), release.verdict()))
        .collect()
}

fn marks(world: &World) -> Vec<(String, bool)> {
    world
        .view()
        .bad_versions
        .values()
        .map(|mark| (mark.version.to_string(), mark.is_weakened))
        .collect()
}

#[test]
fn each_release_gets_a_verdict_with_its_figures() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.commit("cart", manifest("cart", "3"));
    shop.commit(
        "redis",
        manifest("redis", "1").replace("replicas: 2", "replicas: 2\n  minReadySeconds: 1"),
    );
    shop.pass(600);
    shop.commit("cart", manifest("cart", "bad"));
    shop.pass(1200);
    assert_eq!(
        verdicts(&shop, "cart"),
        [
            "cart 1 → 2: Replaced",
            "cart 2 → 3: Good",
            "cart 3 → bad: Bad",
            "cart bad → 3: Good"
        ]
    );
    // Only raw counts show that the requests of callers reach it, and this shop has none.
    assert_eq!(
        verdicts(&shop, "redis"),
        ["Deployment redis: TooLittleTraffic"]
    );
    assert_eq!(verdicts(&shop, "api"), [""; 0]);
    let figures = &releases(&shop, "cart")[1].figures[0];
    assert_eq!(figures.before.successes, figures.before.requests);
    assert!(
        figures.after.successes.unwrap() < figures.after.requests.unwrap() * 9 / 10,
        "{figures:?}"
    );
    assert_eq!(marks(&shop), [("cart:bad".to_owned(), false)]);
    assert_contains(
        &shop.git.requests[0].message,
        "revert(cart): roll back cart from bad to 3\n",
    );
}

#[test]
fn a_revert_that_did_not_help_leaves_no_blame_and_no_mark() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "2"));
    shop.failing_images = vec!["cart:1", "cart:2"];
    shop.seconds_until(|shop| shop.git.requests.len() == 2);
    shop.pass(900);
    assert_eq!(verdicts(&shop, "cart")[0], "cart 1 → 2: Replaced");
    assert!(
        releases(&shop, "cart")
            .iter()
            .rev()
            .skip(1)
            .all(|release| !release.result.is_verified())
    );
    assert_eq!(marks(&shop), []);
}

#[test]
fn a_good_verdict_elsewhere_weakens_a_mark() {
    let mut shop = Storefront::open();
    shop.commit("cart", manifest("cart", "bad"));
    shop.pass(1200);
    shop.commit(
        "payment",
        manifest("payment", "1").replace("payment:1", "cart:bad"),
    );
    assert!(releases(&shop, "payment")[0].has_bad_version);
    shop.pass(600);
    assert_eq!(marks(&shop), [("cart:bad".to_owned(), true)]);
}

/// `web:2` has crashed in `staging`, and is now pushed for `production`.
fn promoted_after_revert(policy: &str) -> Services {
    let file =
        |name: &'static str, tag: u32| (name, deployment(name, &format!("acme/web:{tag}"), ""));
    let mut world = Services::with("auto", policy, &[file("staging", 1), file("production", 1)]);
    world.push(&[file("staging", 2)]);
    world.crash("staging", "panic");
    world.until(|world| releases(world, "staging").len() == 3);
    world.settle("staging");
    world.until(|world| !marks(world).is_empty());
    world.restart();
    world.push(&[file("production", 2)]);
    world.wait(5);
    world
}

#[test]
fn an_earlier_failure_counts_against_a_version_that_arrives_again() {
    let mut world = promoted_after_revert("");
    world.crash("production", "panic");
    world.until(|world| releases(world, "production").len() == 3);
    assert_contains(
        &format!("{:?}", world.incidents_of("production")[0].diagnosis),
        "its version has failed before",
    );
    assert_eq!(verdicts(&world, "production")[0], "web 1 → 2: Bad");
    assert_eq!(
        releases(&world, "production")[1].figures[0].after.restarts,
        Some(4)
    );
}

#[test]
fn a_policy_holds_a_bad_version_until_a_person_clears_it() {
    let mut world = promoted_after_revert(", holdBadVersions: true");
    let sync = &world.view().statuses[&TargetKey::new(&"production".into(), &"eu".into())].sync;
    assert_contains(
        &sync.message,
        "web 2 failed in this fleet, and its revert helped: CrashLoopBackOff",
    );
    assert_eq!(verdicts(&world, "production"), [""; 0]);

    let mut part = world.view().clone();
    part.restrict(|application, _| application.name.as_str() == "production");
    assert_eq!(
        Vec::from_iter(part.bad_versions.values().map(|mark| &mark.origin)),
        [&None]
    );
    part.restrict(|_, _| false);
    assert!(part.bad_versions.is_empty());

    world.replicate(&Command::ClearVersion {
        version: Version::of_image("acme/web:2").unwrap(),
        reason: "the database was down".to_owned(),
    });
    world.wait(2);
    world.settle("production");
    world.wait(30);
    assert_eq!(
        verdicts(&world, "production"),
        ["web 1 → 2: TooLittleTraffic"]
    );
}

#[test]
fn a_policy_holds_a_bad_version_in_a_workload_that_has_a_decrypted_value() {
    let file = |name: &'static str, tag: u32| {
        let marked = format!("{{name: {name}, annotations: {{regraft.dev/confidential: salt}}}}");
        let text = deployment(name, &format!("acme/web:{tag}"), "");
        (name, text.replace(&format!("{{name: {name}}}"), &marked))
    };
    let files = [file("staging", 1), file("production", 1)];
    let mut world = Services::with("auto", ", holdBadVersions: true", &files);
    world.push(&[file("staging", 2)]);
    world.crash("staging", "panic");
    world.until(|world| releases(world, "staging").len() == 3);
    world.settle("staging");
    world.until(|world| !marks(world).is_empty());
    assert_eq!(verdicts(&world, "staging")[0], "web 1 → 2: Bad");
    world.push(&[file("production", 2)]);
    world.wait(5);
    let key = TargetKey::new(&"production".into(), &"eu".into());
    assert_contains(
        &world.view().statuses[&key].sync.message,
        "web 2 failed in this fleet",
    );
}

#[test]
fn a_second_try_arrives_where_the_version_failed_and_nowhere_else() {
    let mut world = promoted_after_revert(", holdBadVersions: true");
    world.push(&[("staging", deployment("staging", "acme/web:2", ""))]);
    world.until(|world| releases(world, "staging").len() == 4);
    world.wait(5);
    assert_eq!(marks(&world), [("acme/web:2".to_owned(), false)]);
    assert_eq!(verdicts(&world, "production"), [""; 0]);
}

#[test]
fn a_veto_by_command_clears_the_mark_and_the_verdict() {
    let mut world = promoted_after_revert("");
    let incident = world.incidents_of("staging")[0].id.clone();
    world.replicate(&Command::Veto {
        incident,
        fingerprint: None,
        reason: "the database was down".to_owned(),
    });
    assert_eq!(marks(&world), []);
    assert_eq!(verdicts(&world, "staging")[0], "web 1 → 2: Replaced");
}

#[test]
fn a_revert_by_people_marks_the_version_too() {
    let file = |image| [("web", deployment("web", image, ""))];
    let mut world = Services::with("observe", "", &file("web:1"));
    world.push(&file("web:2"));
    world.crash("web", "panic");
    world.until(|world| verdicts(world, "web") == ["web 1 → 2: Bad"]);
    world.push(&file("web:1"));
    world.settle("web");
    assert_eq!(marks(&world), []);
    world.until(|world| marks(world) == [("web:2".to_owned(), false)]);
}

#[test]
fn a_version_without_replicas_does_not_pass() {
    let mut world = Services::with("observe", "", &[("web", deployment("web", "web:1", ""))]);
    world.push(&[(
        "web",
        deployment("web", "web:2", "").replace("replicas: 2", "replicas: 0"),
    )]);
    world.drop_older_pods("web");
    world.change("Deployment", "web", |web| {
        web["status"] = deployment_status(0, 0, "NewReplicaSetAvailable")
    });
    world.until(|world| {
        world
            .view()
            .statuses
            .values()
            .all(|status| status.verified == status.applied)
    });
    assert_eq!(verdicts(&world, "web"), ["web 1 → 2: Pending"]);
}

#[test]
fn the_suspect_answers_for_a_release_that_brought_two_commits() {
    let mut shop = Storefront::open();
    let notes = "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes}, data: {a: b}}\n";
    shop.git.commit("Break the cart", |files| {
        drop(files.insert("apps/cart/all.yaml".to_owned(), manifest("cart", "bad")))
    });
    let culprit = shop.git.tip().revision.clone();
    shop.git.commit("Add notes", |files| {
        drop(files.insert("apps/cart/notes.yaml".to_owned(), notes.to_owned()))
    });
    shop.pass(1200);
    let bad = &releases(&shop, "cart")[1];
    assert_ne!(bad.revision, culprit);
    assert_eq!(*bad.credited(), culprit, "{bad:?}");
}

#[test]
fn a_release_names_the_workload_that_it_deletes() {
    let web = deployment("web", "web:1", "");
    let both = format!("{web}\n---\n{}", deployment("front", "web:1", ""));
    let mut world = Services::with("observe", "", &[("web", both)]);
    world.push(&[("web", web)]);
    world.until(|world| releases(world, "web").len() == 2);
    assert_eq!(
        releases(&world, "web")[0].summary(),
        "deleted Deployment front"
    );
}

#[test]
fn a_member_that_starts_without_metrics_keeps_the_figures_of_a_pending_release() {
    let mut shop = Storefront::with_counters();
    shop.commit("cart", manifest("cart", "2"));
    shop.pass(120);
    shop.metrics_fault = Some(MetricsFault::Fails);
    shop.pass(60);
    let counted = |shop: &Storefront| releases(shop, "cart")[0].figures[0].after.requests;
    assert!(counted(&shop) > Some(0));
    shop.restart();
    shop.pass(300);
    assert!(counted(&shop) > Some(0));
}
