//! A real member that is killed while it builds an application.

use crate::support::{READY_BOUND, Single, wait_logged};
use regraft_testbed::git::Author;
use regraft_testbed::{GitServer, HttpOptions, wait};
use serde_json::json;

const FLEET: &str = "\
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: east}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Application, metadata: {name: shop}, spec: {path: shop, clusters: [east]}}
";
/// It keeps a build busy for all of its time.
const ENDLESS: &str =
    "{{ $all := until 100000 }}{{ range $all }}{{ range $all }}{{ end }}{{ end }}";
const SET_ASIDE: &str = "is set aside, because members died 2 times";

/// Waits until the member has marked the application at this commit as being read.
fn wait_reading(single: &Single, commit: &str) {
    let marked = wait::until("the member reads the application", READY_BOUND, || {
        let folder = single.folder.path().join("data/git/.inputs");
        let files = std::fs::read_dir(folder)
            .map_err(|error| error.to_string())?
            .flatten();
        let marks = files.filter(|file| file.file_name().to_string_lossy().starts_with("reading"));
        let mut texts = marks.filter_map(|mark| std::fs::read_to_string(mark.path()).ok());
        let is_marked = texts.any(|text| text.contains(commit) && text.contains("shop"));
        is_marked
            .then_some(())
            .ok_or_else(|| single.member.log_tail())
    });
    marked.unwrap();
}

#[test]
fn two_deaths_set_a_commit_aside_with_a_page_and_restarts_do_not() {
    let folder = tempfile::tempdir().unwrap();
    let git = GitServer::http(folder.path(), HttpOptions::default()).unwrap();
    let clone = git.work_clone(&Author::named("alice")).unwrap();
    clone.write(".regraft/fleet.yaml", FLEET).unwrap();
    clone
        .write(
            "shop/Chart.yaml",
            "{apiVersion: v2, name: shop, version: 1.0.0}",
        )
        .unwrap();
    clone.write("shop/templates/a.yaml", ENDLESS).unwrap();
    let commit = clone.commit("Begin").unwrap();
    clone.push().unwrap();
    let repository =
        json!({"name": "fleet", "url": git.url(), "branch": "main", "pollInterval": "1s"});
    let mut single = Single::start_with(&format!("repositories: [{repository}]\n"));

    for _ in 0..2 {
        wait_reading(&single, &commit);
        assert!(single.member.stop());
        single.member.restart().unwrap();
    }
    wait_reading(&single, &commit);
    single.member.kill();
    single.member.restart().unwrap();
    // From here on, the mark is no longer that of the killed process.
    single.wait_ready();
    wait_reading(&single, &commit);
    let log = |single: &Single| std::fs::read_to_string(single.member.log()).unwrap();
    assert!(!log(&single).contains("is set aside"));

    single.member.kill();
    single.member.restart().unwrap();
    wait_logged(single.member.log(), SET_ASIDE);
    let log = log(&single);
    let page = log.lines().find(|line| line.contains(SET_ASIDE)).unwrap();
    assert!(
        page.contains("regraft::page") && page.contains("application shop"),
        "{page}"
    );
    assert!(log.contains("Any new commit is read at once"));

    clone
        .write("README.md", "The chart is still slow.")
        .unwrap();
    let next = clone.publish("Try again").unwrap();
    wait_reading(&single, &next);
}
