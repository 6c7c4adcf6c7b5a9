//! Probes of the right to push, and the progress of a fetch.

use super::http::Scene;

#[test]
fn a_probe_of_a_push_runs_no_hook_and_changes_nothing() {
    let scene = Scene::new();
    scene.world.hook("pre-receive", "exit 1");
    let before = scene.world.there(&["for-each-ref"]);
    scene.repository().probe_push().unwrap();
    assert_eq!(scene.world.there(&["for-each-ref"]), before);
}

#[test]
fn a_probe_of_a_push_fails_with_credentials_that_may_only_read() {
    let scene = Scene::new();
    scene.world.there(&["config", "http.receivepack", "false"]);
    assert!(scene.repository().probe_push().is_err());
}

#[test]
fn a_fetch_shows_progress_only_while_objects_arrive() {
    let scene = Scene::new();
    let mut repository = scene.repository();
    let cloned = repository.progress();
    assert!(cloned > 0);
    repository.fetch(Some(&scene.bad)).unwrap();
    assert_eq!(repository.progress(), cloned);
}
