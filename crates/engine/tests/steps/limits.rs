//! The limits of an application reach the cluster with every request.

use crate::world::{SECOND, TREE, World, configured_with, is_applying, target};

const LIMITED: &str = "serviceAccountName: deployer";

fn account(world: &World) -> Option<&str> {
    let account = world
        .cluster
        .applying
        .as_ref()?
        .access
        .service_account
        .as_ref()?;
    Some(&account.name)
}

#[test]
fn the_service_account_also_releases_the_objects_of_an_application_that_left_git() {
    let mut world = World::new();
    world.raise_format();
    world.configuration = configured_with(LIMITED);
    world.start();
    assert_eq!(account(&world), Some("deployer"));
    world.apply_succeeds();
    world.remove_application();
    world.wait(1);
    assert!(!world.cluster.applying.as_ref().unwrap().orphan.is_empty());
    assert_eq!(account(&world), Some("deployer"));
}

#[test]
fn a_broken_configuration_does_not_lift_limits_that_older_members_cannot_record() {
    let mut world = World::new();
    world.configuration = configured_with(LIMITED);
    world.start();
    world.apply_succeeds();
    world.reconfigure(&configured_with("serviceAccountName: []"));
    let changed = "{apiVersion: v1, kind: ConfigMap, metadata: {name: new}}";
    let mut effects = world.read_tree(SECOND, TREE, changed);
    effects.extend(world.wait(1));
    assert!(!is_applying(&effects));
}

#[test]
fn objects_that_a_new_allow_list_refuses_are_not_pruned() {
    let mut world = World::new();
    world.raise_format();
    world.start();
    world.apply_succeeds();
    let mut effects = world.reconfigure(&configured_with("prune: true, allowedKinds: [Service]"));
    effects.extend(world.read(SECOND));
    effects.extend(world.wait(1));
    assert!(!is_applying(&effects));
    let told = format!("{:?}", world.view().statuses[&target()].sync);
    assert!(
        told.contains("KindNotAllowed") && !told.contains("confirm-delete"),
        "{told}"
    );
}
