//! What pull requests hear of a bad release.

use crate::dialects::{merge_request, pull, user};
use crate::server::{ok, reply, scripted};
use regraft_api::{FailedVersion, Releases};
use regraft_forge::release::{tell_author, versions_status, with_failed_versions};
use regraft_forge::status::State;
use regraft_forge::{Forge, Kind};
use regraft_model::history::{Release, ReleaseBlame};
use regraft_model::version::Version;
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

#[test]
fn a_version_of_a_bad_release_is_said_to_have_failed_before_it_has_a_mark() {
    for (is_suspect, state, description) in [
        (
            true,
            State::Failure,
            "web 2 failed in this fleet: CrashLoopBackOff",
        ),
        (
            false,
            State::Success,
            "web 2 was part of a bad release in this fleet, but is not marked as bad",
        ),
    ] {
        let failed = FailedVersion {
            version: Version::of_image("acme/web:2").unwrap(),
            symptom: "CrashLoopBackOff".to_owned(),
            origin: None,
            is_suspect,
        };
        let status = with_failed_versions(versions_status(&[], 0), &[failed]);
        assert_eq!(
            (status.state, status.description.as_str()),
            (state, description)
        );
    }
}
