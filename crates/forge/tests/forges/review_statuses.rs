//! The statuses of a review in GitLab's pipelines, and on the branches of GitHub's merge queue.

use crate::server::{Reply, ok, reply, scripted};
use regraft_forge::status::{State, Status};
use regraft_forge::{Candidate, Forge, Kind};
use serde_json::{Value, json};

const REQUEST: &str = "GET /merge_requests/7";
const NOTES: &str = "GET /merge_requests/7/notes?per_page=50&page=1";
const NEW_NOTE: &str = r#"POST /merge_requests/7/notes {"body":"…"}"#;
const PUSHES: &str = "GET /pipelines?source=push&per_page=1";
const REQUEST_PIPELINES: &str = "GET /pipelines?source=merge_request_event&per_page=1";
const CI_FILE: &str = "GET /repository/files/.gitlab-ci.yml?ref=abc";

fn status(state: State) -> Status {
    Status {
        context: "regraft-versions".into(),
        state,
        description: "web:2".into(),
        link: None,
    }
}

fn candidate() -> Candidate {
    Candidate {
        pull: Some(7),
        branch: "bump".into(),
        head: "abc".into(),
    }
}

fn pipeline(commit: &str, reference: &str, state: &str) -> Value {
    json!({"id": 41, "sha": commit, "ref": reference, "status": state})
}

fn with_pipeline(pipeline: &Value) -> (&'static str, Reply) {
    (
        REQUEST,
        ok(json!({"sha": "abc", "head_pipeline": pipeline})),
    )
}

fn post(commit: &str, reference: &str, state: &str) -> String {
    format!(
        r#"POST /statuses/{commit} {{"description":"web:2","name":"regraft-versions","pipeline_id":41,"ref":"{reference}","state":"{state}"}}"#
    )
}

fn set(script: Vec<(&str, Reply)>, state: State) {
    let result = scripted(Kind::GitLab, script, |forge| {
        let target = forge.status_target(&candidate())?.unwrap();
        forge.set_status_at(&target, &status(state))
    });
    assert_eq!(result, Ok(()));
}

#[test]
fn a_status_goes_into_the_head_pipeline_by_its_commit_ref_and_id() {
    for (commit, reference) in [
        ("abc", "bump"),
        ("abc", "refs/merge-requests/7/head"),
        ("def", "refs/merge-requests/7/merge"),
        ("def", "refs/merge-requests/7/train"),
    ] {
        let post = post(commit, reference, "failed");
        let script = vec![
            with_pipeline(&pipeline(commit, reference, "running")),
            (post.as_str(), ok(json!({}))),
            (NOTES, ok(json!([]))),
        ];
        set(script, State::Failure);
    }
}

#[test]
fn without_a_usable_pipeline_a_failure_is_a_comment_and_a_success_creates_nothing() {
    for pipeline in [
        Value::Null,
        pipeline("old", "refs/merge-requests/7/head", "success"),
        pipeline("abc", "bump", "skipped"),
    ] {
        let mut script = vec![
            with_pipeline(&pipeline),
            (PUSHES, ok(json!([{"id": 1}]))),
            (NOTES, ok(json!([]))),
        ];
        set(script.clone(), State::Success);
        script.push((NEW_NOTE, ok(json!({}))));
        set(script, State::Failure);
    }
}

#[test]
fn a_status_makes_a_pipeline_only_where_ci_has_never_run_and_is_not_set_up() {
    let none = || ok(json!([]));
    let unused = [(PUSHES, none()), (REQUEST_PIPELINES, none())];
    let without_ci = [
        (CI_FILE, reply("404 Not Found", "{}")),
        (
            r#"POST /statuses/abc {"description":"web:2","name":"regraft-versions","ref":"bump","state":"success"}"#,
            ok(json!({})),
        ),
        (
            "GET /repository/commits/abc/statuses?ref=bump&name=regraft-versions&per_page=50&page=1",
            none(),
        ),
    ];
    for calls in [
        [&unused[..], &without_ci[..]].concat(),
        [&unused[..], &[(CI_FILE, ok(json!({})))][..]].concat(),
        vec![
            (PUSHES, none()),
            (REQUEST_PIPELINES, ok(json!([{"id": 1}]))),
        ],
        vec![(PUSHES, reply("403 Forbidden", "{}"))],
    ] {
        let mut script = vec![with_pipeline(&Value::Null)];
        script.extend(calls);
        script.push((NOTES, none()));
        set(script, State::Success);
    }
}

#[test]
fn a_failure_that_the_pipeline_refuses_is_a_comment_until_the_status_passes() {
    let running = pipeline("abc", "bump", "running");
    let [failed, passed] = ["failed", "success"].map(|state| post("abc", "bump", state));
    let script = vec![
        with_pipeline(&running),
        (failed.as_str(), reply("403 Forbidden", "{}")),
        (NOTES, ok(json!([]))),
        (NEW_NOTE, ok(json!({}))),
    ];
    set(script, State::Failure);
    let user = json!({"id": 2, "username": "regraft"});
    let note =
        json!({"id": 5, "author": user, "body": "<!-- regraft status regraft-versions -->\nfails"});
    let script = vec![
        with_pipeline(&running),
        (passed.as_str(), ok(json!({}))),
        (NOTES, ok(json!([note]))),
        ("GET (site)/user", ok(user)),
        (
            r#"PUT /merge_requests/7/notes/5 {"body":"…"}"#,
            ok(json!({})),
        ),
    ];
    set(script, State::Success);
}

#[test]
fn a_status_in_an_earlier_pipeline_does_not_count_for_the_head_pipeline() {
    for (id, expected) in [(40, None), (41, Some(State::Failure))] {
        let script = vec![
            with_pipeline(&pipeline("abc", "bump", "running")),
            (
                "GET /repository/commits/abc/statuses?ref=bump&name=regraft-versions&per_page=50&page=1",
                ok(json!([{"name": "regraft-versions", "status": "failed", "pipeline_id": id}])),
            ),
        ];
        let state = scripted(Kind::GitLab, script, |forge| {
            let target = forge.status_target(&candidate())?.unwrap();
            forge.state_at(&target, "regraft-versions")
        });
        assert_eq!(state, Ok(expected));
    }
}

#[test]
fn the_review_of_an_earlier_commit_reaches_no_pipeline() {
    let request = json!({"sha": "new", "head_pipeline": pipeline("new", "bump", "running")});
    let target = scripted(Kind::GitLab, vec![(REQUEST, ok(request))], |forge| {
        forge.status_target(&candidate())
    });
    assert_eq!(target, Ok(None));
}

#[test]
fn the_commits_of_githubs_merge_queue_get_the_status() {
    let branch = "gh-readonly-queue/env/prod/pr-7-0a1b";
    let reference = |name: &str, commit: &str| json!({"ref": format!("refs/heads/{name}"), "object": {"type": "commit", "sha": commit}});
    let script = vec![
        (
            "GET /git/matching-refs/heads/gh-readonly-queue/env/prod/pr-",
            ok(json!([
                reference(branch, "def"),
                reference("gh-readonly-queue/env/prod/pr-test/pr-8-0a1b", "123"),
            ])),
        ),
        (
            r#"POST /statuses/def {"context":"regraft-versions","description":"web:2","state":"success"}"#,
            ok(json!({})),
        ),
    ];
    scripted(Kind::GitHub, script, |forge| {
        let queued = forge.merge_queue("env/prod").unwrap();
        let expected = Candidate {
            pull: None,
            branch: branch.into(),
            head: "def".into(),
        };
        assert_eq!(queued, [expected]);
        let target = forge.status_target(&queued[0]).unwrap().unwrap();
        assert_eq!(
            forge.set_status_at(&target, &status(State::Success)),
            Ok(())
        );
    });
    let list = |forge: &Forge| forge.merge_queue("main");
    assert_eq!(scripted(Kind::Gitea, vec![], list), Ok(vec![]));
}
