//! The limits of an application reach the cluster with every request.

use crate::desk::{Desk, configured_with, target};
use crate::{SECOND, is_applying};

const LIMITED: &str = "serviceAccountName: deployer";

fn account(desk: &Desk) -> Option<&str> {
    let account = desk.applying.as_ref()?.access.service_account.as_ref()?;
    Some(&account.name)
}

#[test]
fn the_service_account_also_releases_the_objects_of_an_application_that_left_git() {
    let mut desk = Desk::new("main");
    desk.raise_format();
    desk.configuration = configured_with(LIMITED);
    desk.until_applying();
    assert_eq!(account(&desk), Some("deployer"));
    desk.apply_succeeds();
    desk.leave();
    desk.wait(1000);
    assert!(!desk.applying.as_ref().unwrap().orphan.is_empty());
    assert_eq!(account(&desk), Some("deployer"));
}

#[test]
fn a_broken_configuration_does_not_lift_limits_that_older_members_cannot_record() {
    let mut desk = Desk::new("main");
    desk.configuration = configured_with(LIMITED);
    desk.until_applying();
    desk.apply_succeeds();
    desk.reconfigure(&configured_with("serviceAccountName: []"));
    let changed = "{apiVersion: v1, kind: ConfigMap, metadata: {name: new}}";
    let mut asked = desk.read_tree(SECOND, crate::TREE, changed);
    asked.extend(desk.wait(1000));
    assert!(!is_applying(&asked));
}

#[test]
fn objects_that_a_new_allow_list_refuses_are_not_pruned() {
    let mut desk = Desk::new("main");
    desk.raise_format();
    desk.until_applying();
    desk.apply_succeeds();
    let mut asked = desk.reconfigure(&configured_with("prune: true, allowedKinds: [Service]"));
    asked.extend(desk.read(SECOND));
    asked.extend(desk.wait(1000));
    assert!(!is_applying(&asked));
    let told = format!("{:?}", desk.view().statuses[&target()].sync);
    assert!(
        told.contains("KindNotAllowed") && !told.contains("confirm-delete"),
        "{told}"
    );
}
