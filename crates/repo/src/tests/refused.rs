//! Servers that let us read, and take no push.

use super::commit::{committed, proposal};
use super::http::Scene;
use super::world::{AT, always};
use super::{ssh, world};
use crate::Repository;
use regraft_model::git::CommitOutcome;

fn declined(outcome: CommitOutcome) -> String {
    match outcome {
        CommitOutcome::Declined { reason } => reason,
        other => panic!("{other:?}"),
    }
}

fn refused(outcome: CommitOutcome) -> String {
    match outcome {
        CommitOutcome::Refused { reason } => reason,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_protected_branch_is_told_in_the_servers_words_and_takes_a_proposal() {
    let scene = Scene::new();
    let say = "GitLab: You are not allowed to push code to protected branches on this project.";
    let script = format!(
        "while read old new name; do [ $name != refs/heads/main ] || {{ echo '{say}' >&2; exit 1; }}; done"
    );
    scene.world.hook("pre-receive", &script);
    let mut repository = scene.repository();
    let reason = refused(repository.commit(&scene.request(), AT, &always()));
    assert_eq!(reason, format!("{say} (pre-receive hook declined)"));
    assert_eq!(scene.world.tip("main"), scene.bad);
    let request = proposal(&scene.world, &scene.bad, &scene.good);
    let ours = committed(repository.commit(&request, AT, &always()));
    assert_eq!(scene.world.tip(request.push_to.as_str()), ours);
}

#[test]
fn a_hook_that_says_no_may_say_yes_another_time_and_repeats_no_secret() {
    for (name, verdict) in [
        ("pre-receive", "pre-receive hook declined"),
        ("update", "hook declined"),
    ] {
        let scene = Scene::new();
        let script = "echo 'main is frozen: s3cret' >&2; exit 1";
        scene.world.hook(name, script);
        let mut repository = scene.repository();
        let reason = declined(repository.commit(&scene.request(), AT, &always()));
        assert!(reason.starts_with("main is frozen: [redacted]"), "{reason}");
        assert!(reason.ends_with(&format!("({verdict})")), "{reason}");
        assert_eq!(scene.world.tip("main"), scene.bad);
        scene.world.hook(name, "exit 0");
        committed(repository.commit(&scene.request(), AT, &always()));
    }
}

#[test]
fn a_refused_push_to_a_branch_that_moved_meanwhile_loses_the_plan() {
    let scene = Scene::new();
    let world = &scene.world;
    world.git(&["commit", "-q", "--allow-empty", "-m", "Elsewhere"]);
    world.git(&["push", "-q", "origin", "HEAD:elsewhere"]);
    let script = "git update-ref refs/heads/main refs/heads/elsewhere; exit 1";
    // What a hook runs may not touch references while they are quarantined.
    world.hook(
        "pre-receive",
        &format!("unset GIT_QUARANTINE_PATH; {script}"),
    );
    let outcome = scene.repository().commit(&scene.request(), AT, &always());
    let tip = world.tip("elsewhere");
    assert_eq!(outcome, CommitOutcome::Lost { tip });
}

#[test]
fn credentials_that_may_only_read_are_told_over_http() {
    let scene = Scene::new();
    scene.world.there(&["config", "http.receivepack", "false"]);
    let mut repository = scene.repository();
    let reason = declined(repository.commit(&scene.request(), AT, &always()));
    assert!(
        reason.starts_with("authentication failed: ") && reason.contains("403"),
        "{reason}"
    );
    assert_eq!(scene.world.tip("main"), scene.bad);
}

#[test]
fn a_key_that_may_only_read_is_told_over_ssh() {
    let scene = ssh::Scene::new();
    let good = scene.world.change("apps/web/a.yaml", b"image: web:1\n");
    let bad = scene.world.change("apps/web/a.yaml", b"image: web:oops\n");
    let words = "ERROR: The key you are authenticating with has been marked as read only.";
    let guard = scene.world.folder.path().join("read-only.sh");
    let script = format!(
        "case \"$SSH_ORIGINAL_COMMAND\" in git-receive-pack*) echo '{words}' >&2; exit 1;; esac\n\
         exec sh -c \"$SSH_ORIGINAL_COMMAND\"\n"
    );
    std::fs::write(&guard, script).unwrap();
    let keys = scene.server.private_key().with_file_name("authorized_keys");
    let key = std::fs::read_to_string(&keys).unwrap();
    std::fs::write(&keys, format!("command=\"sh {}\" {key}", guard.display())).unwrap();
    let config = scene.config(scene.server.private_key(), scene.server.known_hosts());
    let mut repository = Repository::open(config).unwrap();
    repository.fetch(None).unwrap();
    let request = scene.world.request(&bad, &good);
    let reason = refused(repository.commit(&request, world::AT, &always()));
    assert!(reason.contains(words), "{reason}");
    assert_eq!(scene.world.tip("main"), bad);
}
