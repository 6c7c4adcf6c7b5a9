//! The comment on the pull request of a bad release.

use crate::dialects::{merge_request, pull, user};
use crate::server::{ok, reply, scripted};
use regraft_api::Releases;
use regraft_forge::release::tell_author;
use regraft_forge::{Forge, Kind};
use regraft_model::history::{Release, ReleaseBlame};
use serde_json::json;

fn tell(forge: &Forge) {
    let blame = Some(ReleaseBlame {
        incident: "shop-7".into(),
        symptom: "CrashLoopBackOff".to_owned(),
        commit: None,
    });
    let release = Release {
        revision: "abc".into(),
        blame,
        ..Release::default()
    };
    let releases = Releases {
        clusters: [("eu".into(), vec![release])].into(),
        ..Releases::default()
    };
    tell_author(
        forge,
        "main",
        &"shop".into(),
        &releases.documents()[0],
        None,
    )
    .unwrap();
}

#[test]
fn a_second_application_joins_the_one_comment() {
    let mut merged = pull("closed");
    merged["merged_at"] = json!("2027-01-01T00:00:00Z");
    let first = json!({"id": 5, "user": user("regraft"), "body": "<!-- regraft verdict -->\n<!-- regraft release of cart -->\n"});
    let script = vec![
        ("GET /commits/abc/pulls", ok(json!([merged]))),
        (
            "GET /issues/7/comments?per_page=50&page=1",
            ok(json!([first])),
        ),
        ("GET (site)/user", ok(user("regraft"))),
        (r#"PATCH /issues/comments/5 {"body":"…"}"#, ok(json!({}))),
    ];
    scripted(Kind::GitHub, script, tell);
}

#[test]
fn a_commit_without_a_merged_pull_request_gets_no_comment() {
    scripted(
        Kind::GitLab,
        vec![(
            "GET /repository/commits/abc/merge_requests",
            ok(json!([merge_request("opened")])),
        )],
        tell,
    );
    scripted(
        Kind::Gitea,
        vec![("GET /commits/abc/pull", reply("404 Not Found", "{}"))],
        tell,
    );
}
