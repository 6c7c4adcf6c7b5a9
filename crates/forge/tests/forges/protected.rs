//! The rules of protected branches, and merges into them.

use crate::dialects::{merge_request, pull};
use crate::server::{Reply, ok, reply, scripted};
use crate::{changed, commit, proposed};
use regraft_forge::{Kind, Merge, Protection, text};
use regraft_model::plan::Guard;
use serde_json::json;

fn merge(kind: Kind, script: Vec<(&str, Reply)>) -> Merge {
    scripted(kind, script, |forge| forge.merge(7, "main", &commit("f"))).unwrap()
}

fn not_allowed(message: &str) -> Reply {
    reply("405 Method Not Allowed", json!({"message": message}))
}

#[test]
fn github_merges_the_approved_commit_by_a_method_that_project_and_branch_allow() {
    let [first, second] = ["merge", "rebase"].map(|method| {
        format!(
            "PUT /pulls/7/merge {}",
            json!({"merge_method": method, "sha": commit("f")})
        )
    });
    let script = vec![
        ("GET /pulls/7", ok(pull("open"))),
        ("GET ", ok(json!({"allow_squash_merge": false}))),
        (first.as_str(), not_allowed("no merge commits")),
        (second.as_str(), ok(json!({"merged": true}))),
    ];
    assert_eq!(merge(Kind::GitHub, script), Merge::Done);
}

#[test]
fn forgejo_merges_or_still_checks_or_says_why_not() {
    let post = format!(
        "POST /pulls/7/merge {}",
        json!({"Do": "squash", "head_commit_id": commit("f")})
    );
    let project = json!({"allow_merge_commits": false, "allow_rebase": false, "allow_rebase_explicit": false, "allow_fast_forward_only_merge": false});
    for (answer, expected) in [
        (reply("200 OK", ""), Merge::Done),
        (not_allowed("Please try again later"), Merge::Checking),
        (
            not_allowed("no review"),
            Merge::Refused("the Git host refused regraft's merge (no review)".into()),
        ),
    ] {
        let script = vec![
            ("GET /pulls/7", ok(pull("open"))),
            ("GET ", ok(project.clone())),
            (post.as_str(), answer),
        ];
        assert_eq!(merge(Kind::Forgejo, script), expected);
    }
}

#[test]
fn gitlab_merges_after_its_checks_and_names_the_status_of_a_refusal() {
    let put = format!(
        "PUT /merge_requests/7/merge {}",
        json!({"sha": commit("f"), "squash": true})
    );
    let refused = "the Git host refused regraft's merge (405) in the status not_approved";
    for (status, answer, expected) in [
        ("ci_still_running", None, Merge::Checking),
        ("mergeable", Some(ok(json!({}))), Merge::Done),
        (
            "not_approved",
            Some(not_allowed("405")),
            Merge::Refused(refused.into()),
        ),
    ] {
        let mut request = merge_request("opened");
        request["detailed_merge_status"] = json!(status);
        request["squash_on_merge"] = json!(true);
        let mut script = vec![("GET /merge_requests/7", ok(request)); 2];
        script.extend(answer.map(|answer| (put.as_str(), answer)));
        assert_eq!(merge(Kind::GitLab, script), expected);
    }
}

#[test]
fn a_closed_retargeted_or_extended_pull_request_is_not_merged() {
    let (mut retargeted, mut extended) = (pull("open"), pull("open"));
    retargeted["base"]["ref"] = json!("release");
    extended["head"]["sha"] = json!(commit("e"));
    let with_tip = |digit: &str| {
        vec![
            ("GET /pulls/7", ok(extended.clone())),
            (
                "GET /branches/regraft/shop-42.1",
                ok(json!({"commit": {"sha": commit(digit)}})),
            ),
        ]
    };
    for script in [
        vec![("GET /pulls/7", ok(pull("closed")))],
        vec![("GET /pulls/7", ok(retargeted))],
    ] {
        assert!(matches!(merge(Kind::GitHub, script), Merge::Refused(_)));
    }
    let head = commit("e");
    assert_eq!(merge(Kind::GitHub, with_tip("e")), Merge::Changed { head });
    assert_eq!(merge(Kind::GitHub, with_tip("f")), Merge::Checking);
}

fn behind() -> Merge {
    Merge::Behind { tip: commit("c") }
}

fn refusal(message: &str) -> String {
    format!("the Git host refused regraft's merge ({message})")
}

#[test]
fn github_tells_a_branch_that_is_behind_from_checks_that_run_or_fail() {
    let put = format!(
        "PUT /pulls/7/merge {}",
        json!({"merge_method": "merge", "sha": commit("f")})
    );
    let project = json!({"allow_squash_merge": false, "allow_rebase_merge": false});
    let missing = "2 of 2 required status checks are expected.";
    let failing = "Required status check \"test\" is failing.";
    for (state, message, expected) in [
        ("behind", missing, behind()),
        ("blocked", missing, Merge::AwaitsChecks(refusal(missing))),
        ("blocked", failing, Merge::Refused(refusal(failing))),
    ] {
        let mut request = pull("open");
        request["mergeable_state"] = json!(state);
        let mut script = vec![
            ("GET /pulls/7", ok(request.clone())),
            ("GET ", ok(project.clone())),
            (put.as_str(), not_allowed(message)),
            ("GET /pulls/7", ok(request)),
        ];
        if expected == behind() {
            let main = json!({"commit": {"sha": commit("c")}});
            script.push(("GET /branches/main", ok(main)));
        }
        assert_eq!(merge(Kind::GitHub, script), expected);
    }
}

#[test]
fn gitlab_tells_a_branch_that_is_behind_from_a_pipeline_that_is_missing_or_failed() {
    let mut request = merge_request("opened");
    request["detailed_merge_status"] = json!("need_rebase");
    let mut script = vec![("GET /merge_requests/7", ok(request.clone())); 2];
    let main = json!({"commit": {"id": commit("c")}});
    script.push(("GET /repository/branches/main", ok(main)));
    assert_eq!(merge(Kind::GitLab, script), behind());
    let put = format!(
        "PUT /merge_requests/7/merge {}",
        json!({"sha": commit("f"), "squash": false})
    );
    let why = refusal("405") + " in the status ci_must_pass";
    for (pipeline, expected) in [
        (json!(null), Merge::AwaitsChecks(why.clone())),
        (json!({"status": "failed"}), Merge::Refused(why)),
    ] {
        request["detailed_merge_status"] = json!("ci_must_pass");
        request["head_pipeline"] = pipeline;
        let mut script = vec![("GET /merge_requests/7", ok(request.clone())); 2];
        script.push((put.as_str(), not_allowed("405")));
        assert_eq!(merge(Kind::GitLab, script), expected);
    }
}

#[test]
fn forgejo_finds_a_branch_behind_by_its_rule_or_by_the_only_merge_method() {
    let post = format!(
        "POST /pulls/7/merge {}",
        json!({"Do": "fast-forward-only", "head_commit_id": commit("f")})
    );
    let project = json!({"allow_merge_commits": false, "allow_squash_merge": false, "allow_rebase": false, "allow_rebase_explicit": false});
    let outdated = "not allowed to merge [reason: The head branch is behind the base branch]";
    for (fork_point, answer) in [("a", None), ("b", Some(not_allowed(outdated)))] {
        let mut request = pull("open");
        request["merge_base"] = json!(commit(fork_point));
        let mut script = vec![
            ("GET /pulls/7", ok(request.clone())),
            ("GET ", ok(project.clone())),
            ("GET /pulls/7", ok(request)),
        ];
        script.extend(answer.map(|answer| (post.as_str(), answer)));
        let main = json!({"commit": {"id": commit("c")}});
        script.push(("GET /branches/main", ok(main)));
        assert_eq!(merge(Kind::Forgejo, script), behind());
    }
}

#[test]
fn the_rules_of_a_branch_are_read_as_far_as_the_token_may() {
    let hidden = || reply("403 Forbidden", "{}");
    let github = vec![
        ("GET /branches/main", ok(json!({"protected": true}))),
        (
            "GET /rules/branches/main?per_page=50",
            ok(json!([{"type": "required_signatures"}])),
        ),
        ("GET /branches/main/protection", hidden()),
    ];
    let gitlab = vec![
        (
            "GET /repository/branches/main",
            ok(json!({"protected": true, "can_push": true})),
        ),
        (
            "GET /push_rule",
            ok(json!({"reject_unsigned_commits": true})),
        ),
    ];
    let forgejo = vec![
        (
            "GET /branches/main",
            ok(json!({"protected": true, "required_approvals": 1})),
        ),
        ("GET /branch_protections/main", hidden()),
    ];
    for (kind, script, [restricts_pushes, restricts_merges, requires_signatures]) in [
        (Kind::GitHub, github, [true, false, true]),
        (Kind::GitLab, gitlab, [false, false, true]),
        (Kind::Forgejo, forgejo, [true, true, false]),
    ] {
        let expected = Protection {
            restricts_pushes,
            restricts_merges,
            requires_signatures,
        };
        assert_eq!(
            scripted(kind, script, |forge| forge.protection("main")),
            Ok(expected)
        );
    }
}

#[test]
fn only_a_queued_repair_says_that_it_needs_no_approval() {
    let queued = changed(|story, _| story.guards[1].guard = Guard::Cooldown);
    for (story, is_queued) in [(queued, true), (proposed(), false)] {
        let body = text::description(&story, story.repair.as_ref().unwrap(), None);
        assert_eq!(body.contains("by itself"), is_queued, "{body}");
        assert_ne!(body.contains("needs your approval"), is_queued, "{body}");
    }
}
