//! Downgrades across a migration, in a rolling update.

use crate::scenarios::services::{Services, server, waiting};
use crate::world::assert_contains;
use regraft_model::Phase;
use serde_json::json;

/// The file of `web`, whose pods begin with an init container.
fn release(version: u32, init: &str, init_image: &str) -> [(&'static str, String); 1] {
    let containers = format!(
        "      initContainers: [{{name: {init}, image: 'r.example.com/{init_image}:{version}'}}]\n      containers:\n"
    );
    let file = server("web", version, "postgres://orders/web");
    [("web", file.replace("      containers:\n", &containers))]
}

#[test]
fn a_downgrade_is_proposed_only_if_a_migration_may_have_run() {
    for (init, image, failure, phase) in [
        ("db-migration", "web", "CrashLoopBackOff", Phase::Proposed),
        (
            "db-migration",
            "web",
            "CreateContainerConfigError",
            Phase::Proposed,
        ),
        (
            "db-migration",
            "schema",
            "ImagePullBackOff",
            Phase::Proposed,
        ),
        ("db-migration", "web", "ImagePullBackOff", Phase::Committed),
        ("wait-for-db", "web", "CrashLoopBackOff", Phase::Committed),
    ] {
        let mut shop = Services::of(&release(1, init, image));
        shop.push(&release(2, init, image));
        if failure == "CrashLoopBackOff" {
            shop.crash("web", "panic");
        } else {
            shop.pods("web", &waiting(failure, "not found"));
        }
        shop.await_phase("web", phase);
        let proposals = usize::from(phase == Phase::Proposed);
        assert_eq!(
            shop.git.proposals().len(),
            proposals,
            "{init} {image} {failure}"
        );
        if phase == Phase::Proposed {
            assert_contains(
                &format!("{:?}", shop.incident("web").guards),
                "init container db-migration",
            );
        }
    }
}

#[test]
fn a_revert_of_settings_is_pushed_although_the_pods_migrate() {
    let [(name, file)] = release(1, "db-migration", "web");
    let mut shop = Services::of(&[(name, file.clone())]);
    shop.push(&[(name, file.replace("orders/web", "orders/typo"))]);
    shop.crash("web", "panic");
    shop.await_phase("web", Phase::Committed);
    assert_eq!(shop.file("web"), file);
}

#[test]
fn a_migration_counts_although_the_image_of_the_next_release_is_missing() {
    let mut shop = Services::of(&release(1, "db-migration", "web"));
    shop.push(&release(2, "db-migration", "web"));
    shop.crash("web", "panic");
    shop.push(&release(3, "db-migration", "web"));
    shop.pods("web", &waiting("ImagePullBackOff", "not found"));
    shop.await_phase("web", Phase::Proposed);
    assert_contains(
        &format!("{:?}", shop.incident("web").guards),
        "may be one-way",
    );
}

#[test]
fn a_revert_whose_version_cannot_start_is_taken_back_while_an_old_pod_serves() {
    let mut shop = Services::of(&[("web", server("web", 1, ""))]);
    shop.push(&[("web", server("web", 2, ""))]);
    shop.pods("web", &waiting("CreateContainerError", "no such user"));
    shop.await_phase("web", Phase::Committed);
    shop.wait(3);
    shop.crash("web", "the schema is too new");
    shop.wait(60);
    let steps = shop.incident("web").steps;
    assert_eq!(shop.file("web"), server("web", 2, ""), "{steps:#?}");
    let pages = format!("{:?}", shop.pages);
    assert_contains(
        &pages,
        "cannot start in eu (CrashLoopBackOff), and only pods from before",
    );
    assert!(!pages.contains("the commit stays"), "{pages}");
    shop.push(&[("web", server("web", 3, ""))]);
    shop.crash("web", "panic");
    shop.wait(60);
    let incidents = format!("{:?}", shop.incidents());
    assert_contains(&incidents, "made the failure worse in incident");
}

#[test]
fn a_downgrade_is_proposed_if_the_new_pods_have_logged_a_migration() {
    let applied = "INFO  [alembic.runtime.migration] Running upgrade 1f3a -> 9c2e, add orders";
    let nothing = "Schema \"public\" is up to date. No migration necessary.";
    for (line, phase) in [(applied, Phase::Proposed), (nothing, Phase::Committed)] {
        let mut shop = Services::of(&[("web", server("web", 1, ""))]);
        shop.engine.enable_logs();
        // The migration of the old version does not count.
        shop.print("web-1", applied, -600..-599);
        shop.push(&[("web", server("web", 2, ""))]);
        shop.print("web-2-n1", line, 0..1);
        shop.crash("web", "panic");
        shop.await_phase("web", phase);
        let guards = format!("{:?}", shop.incident("web").guards);
        assert_eq!(
            guards.contains("have logged a migration"),
            phase == Phase::Proposed,
            "{guards}"
        );
        assert!(!guards.contains("add orders"), "{guards}");
    }
}

#[test]
fn a_migration_counts_although_an_attempted_fix_has_removed_its_container() {
    let plain = |version| [("web", server("web", version, "postgres://orders/web"))];
    let mut shop = Services::of(&plain(1));
    shop.push(&release(2, "db-migration", "web"));
    shop.crash("web", "panic");
    shop.push(&plain(2));
    shop.crash("web", "panic");
    shop.wait(60);
    assert_eq!(shop.file("web"), plain(2)[0].1);
    assert_contains(
        &format!("{:?}", shop.incident("web").guards),
        "init container db-migration",
    );
}

#[test]
fn the_log_of_a_finished_init_container_shows_a_migration() {
    let mut shop = Services::of(&release(1, "setup", "web"));
    shop.engine.enable_logs();
    shop.push(&release(2, "setup", "web"));
    let line = "INFO  [alembic.runtime.migration] Running upgrade 1f3a -> 9c2e, add orders";
    shop.print("web-2-n1", line, 0..1);
    // The main container never runs, so it has no log.
    shop.pods("web", &waiting("CreateContainerError", "no such user"));
    let end = json!({"terminated": {"exitCode": 0, "finishedAt": shop.time()}});
    shop.change("Pod", "web-2-n1", |pod| {
        pod["status"]["initContainerStatuses"] =
            json!([{"name": "setup", "restartCount": 0, "state": end}]);
    });
    shop.await_phase("web", Phase::Proposed);
    assert_contains(
        &format!("{:?}", shop.incident("web").guards),
        "have logged a migration",
    );
}
