//! Proposals as pull requests, commit statuses and dry runs: with a real Gitea, real clusters and three members.
//!
//! Each application is named for what people do with its proposal. The proposals wait side by side, to save time.

#![expect(
    clippy::print_stdout,
    reason = "`--nocapture` shows the texts and the times"
)]

mod authority;
mod dry_run;
mod gate;
mod outage;
mod proposals_behind;
mod stage;

use regraft_model::time::Timestamp;
use regraft_testbed::dashboard::Visitor;
use regraft_testbed::fleet::list;
use regraft_testbed::{Binary, Program};
use serde_json::{Value, json};
use stage::{DASHBOARD, Stage, manifest, until};
use std::collections::{BTreeMap, BTreeSet};

/// In mode `auto`, but the branch is protected.
const FIRST: &str = "merge";
const OTHERS: [&str; 7] = [
    "squash", "rebase", "queue", "close", "delete", "replan", "fix",
];

const MERGED: [&str; 4] = [FIRST, "squash", "rebase", "queue"];
/// A file of the pull request that a person opens.
const NEW: &str = "apps/fix/new.yaml";

type Pulls = BTreeMap<&'static str, Value>;

#[test]
fn proposals_are_pull_requests_and_what_people_do_there_counts() {
    let others = OTHERS.map(|name| (name, "near", "propose"));
    let mut stage = Stage::start(
        &[
            &[(FIRST, "near", "auto"), ("blog", "far", "propose")],
            &others[..],
        ]
        .concat(),
    );
    stage.the_command_checks_the_token();
    let theirs = stage.a_person_opens_a_pull_request_that_would_break();
    stage.a_healthy_commit_is_green();
    let first = stage.a_proposal_tells_its_story();
    stage.the_dry_run_finds_mistakes_and_writes_nothing(&theirs);
    let mut pulls = stage.a_killed_leader_leaves_one_pull_request_for_each_proposal();
    pulls.insert(FIRST, first);
    stage.people_close_one_and_delete_the_branch_of_another(&pulls);
    stage.push_to_their_branch(&[(NEW, &config_map("new"))]);
    stage.other_commits_end_one_proposal_and_renew_another(&pulls);
    stage.an_approval_merges_once_the_forge_allows_it(&pulls[FIRST]);
    stage.people_merge_in_every_way(&pulls);
    // Only one member works in the cluster `far`. Any other leader has to connect to it for the dry run.
    stage.wait_told(&theirs, "1 problem at");
    stage.push_to_their_branch(&[(
        &manifest("blog"),
        &stage.clone.read(&manifest("blog")).unwrap(),
    )]);
    stage.wait_for(&MERGED, "Verified");
    regraft_testbed::one_by_one! {
        stage.the_incident_names_the_user_who_merged();
        stage.only_the_closing_is_a_veto(&pulls);
        stage.a_dead_forge_delays_no_repair(&pulls["replan"]);
    }
    assert_eq!(
        stage
            .wait_told(&theirs, "no longer finds a problem at")
            .len(),
        1
    );
    stage.wait_dry_run_status(&theirs, "success");
    stage.nothing_is_said_twice(&pulls);
}

fn config_map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n")
}

impl Stage {
    fn the_command_checks_the_token(&self) {
        let config = self
            .installation
            .members()
            .next()
            .unwrap()
            .config()
            .to_owned();
        let program = Program::new(Binary::Regraft.path().unwrap()).env("REGRAFT_CONFIG", config);
        let tested: Value =
            serde_json::from_str(&program.args(["forge", "test", "-o", "json"]).run().unwrap())
                .unwrap();
        assert_eq!(
            (&tested[0]["user"], &tested[0]["project"]),
            (&json!("regraft"), &json!("acme/fleet"))
        );
    }

    fn wait_verified(&self) {
        until("every application is verified", || {
            let targets = self
                .installation
                .json(&["get", "applications"])
                .map_err(|it| it.to_string())?;
            let verified = list(&targets)
                .filter(|it| it["verified"].is_string())
                .count();
            (verified == OTHERS.len() + 2)
                .then_some(())
                .ok_or(targets.to_string())
        });
    }

    fn a_healthy_commit_is_green(&self) {
        self.wait_verified();
        let head = self.clone.head().unwrap();
        self.wait_status(&head, "regraft", "success");
        let status = self.wait_status(&head, "regraft/blog", "success");
        assert_eq!(
            status["target_url"],
            format!("{DASHBOARD}/applications/blog")
        );
    }

    fn break_image(&self, application: &str) {
        self.clone
            .replace(&manifest(application), ":1\n", ":crash\n")
            .unwrap();
        self.clone
            .commit(&format!("Release {application} for @bob, fixes #999"))
            .unwrap();
    }

    fn the_incident_names_the_user_who_merged(&self) {
        let incident = &self.wait_for(&["squash"], "Verified")[0];
        let describe = ["describe", "incident", incident["id"].as_str().unwrap()];
        until("the incident names alice", || {
            let told = self
                .installation
                .json(&describe)
                .map_err(|it| it.to_string())?;
            let is_named = told["pullRequest"]["mergedBy"] == "alice";
            is_named.then_some(()).ok_or(told.to_string())
        });
        let audit = self
            .installation
            .json(&["audit", "--limit", "1000"])
            .unwrap();
        let merge = list(&audit)
            .find(|entry| entry["reason"] == "Merged" && entry["subject"] == incident["id"]);
        assert_eq!(merge.unwrap()["actor"], "gitea/alice");
    }

    fn the_dashboard_links_to(&self, pull: &Value, incident: &str) {
        let member = self.installation.http(1).unwrap();
        let link = self.installation.regraft(&["dashboard", "--url", &member]);
        let mut visitor = Visitor::default();
        visitor.open_link(&link.unwrap()).unwrap();
        let expected = json!({"url": pull["html_url"], "number": pull["number"]});
        until("the dashboard links to the pull request", || {
            let reply = visitor.get(&format!("{member}/api/incidents/{incident}"));
            let reply = reply.unwrap();
            let is_linked = reply.json()["pullRequest"] == expected;
            is_linked.then_some(()).ok_or(reply.text)
        });
    }

    fn a_proposal_tells_its_story(&self) -> Value {
        self.break_image(FIRST);
        self.push();
        let incident = &self.wait_for(&[FIRST], "Proposed")[0];
        let pull = until("it has its reviewers", || {
            let pull = self.pull_of(incident);
            let reviewers: BTreeSet<_> = list(&pull["requested_reviewers"])
                .map(|it| it["login"].as_str().unwrap())
                .collect();
            (reviewers == ["alice", "bob"].into())
                .then(|| pull.clone())
                .ok_or(pull.to_string())
        });
        assert_eq!(pull["labels"][0]["name"], "regraft");
        let id = incident["id"].as_str().unwrap();
        self.the_dashboard_links_to(&pull, id);
        let (veto, link) = (
            format!("regraft veto {id}"),
            format!("{DASHBOARD}/incidents/{id}"),
        );
        let body = until("it has its diff", || {
            let body = self.pull_of(incident)["body"].as_str().unwrap().to_owned();
            body.contains("+        - image: shop/merge:1")
                .then(|| body.clone())
                .ok_or(body)
        });
        println!("{}\n{body}", pull["title"]);
        for words in [
            "CrashLoopBackOff",
            "protected branch",
            "Release merge",
            &veto,
            &link,
        ] {
            assert!(body.contains(words), "{words}: {body}");
        }
        self.wait_status(&self.clone.head().unwrap(), "regraft/merge", "failure");
        // A branch may require this status, so a repair needs it too.
        self.wait_dry_run_status(&pull, "success");
        self.print_times(incident);
        pull
    }

    fn print_times(&self, incident: &Value) {
        let at = |text: &str| Timestamp::parse_rfc3339(text).unwrap();
        let id = format!("incident={} ", incident["id"].as_str().unwrap());
        let opened = until("the log names the pull request", || {
            let logs = self.logs();
            let is_it = |it: &&str| it.contains("has a pull request") && it.contains(&id);
            let line = logs.lines().find(is_it).ok_or_else(|| logs.clone())?;
            Ok(at(line.split(' ').next().unwrap()))
        });
        let proposed = list(&incident["steps"])
            .find(|it| it["reason"] == "Proposed")
            .unwrap();
        let since = |moment: &Value| opened.millis_since(at(moment.as_str().unwrap()));
        let (proposal, start) = (since(&proposed["at"]), since(&incident["openedAt"]));
        println!(
            "the pull request came {proposal} ms after the proposal, and {start} ms after the incident was opened"
        );
    }

    fn a_killed_leader_leaves_one_pull_request_for_each_proposal(&mut self) -> Pulls {
        OTHERS.iter().for_each(|it| self.break_image(it));
        self.push();
        let leader = self.installation.leader().unwrap();
        until("a second proposal has its pull request", || {
            self.call("GET", "/issues/3", &Value::Null)
        });
        let member = self.installation.member(leader).unwrap();
        member.kill();
        member.restart().unwrap();
        let incidents = self.wait_for(&OTHERS, "Proposed");
        let pulls = incidents.iter().map(|it| self.pull_of(it));
        let pulls = OTHERS.into_iter().zip(pulls).collect();
        incidents.iter().for_each(|it| self.print_times(it));
        pulls
    }

    fn close(&self, pull: &Value) {
        self.call(
            "PATCH",
            &format!("/pulls/{}", pull["number"]),
            &json!({"state": "closed"}),
        )
        .unwrap();
    }

    fn people_close_one_and_delete_the_branch_of_another(&self, pulls: &Pulls) {
        self.close(&pulls["close"]);
        let branch = pulls["delete"]["head"]["ref"].as_str().unwrap();
        self.clone
            .git(["push", "--quiet", "origin", "--delete", branch])
            .unwrap();
    }

    fn an_approval_merges_once_the_forge_allows_it(&self, pull: &Value) {
        let require_reviews = |count: u8| {
            let rule = json!({"required_approvals": count});
            self.call("PATCH", "/branch_protections/main", &rule)
                .unwrap();
        };
        require_reviews(1);
        let checks = self.installation.regraft(&["doctor", "-o", "json"]);
        let checks = checks.unwrap_or_else(|error| error.to_string());
        assert!(
            checks.contains("somebody must merge the pull request"),
            "{checks}"
        );
        let incident = &self.wait_for(&[FIRST], "Proposed")[0];
        let id = incident["id"].as_str().unwrap();
        let hash = incident["plan"]["diffHash"].as_str().unwrap();
        let answer = self
            .installation
            .regraft(&["approve", id, "--diff", hash])
            .unwrap();
        assert!(answer.contains("regraft is waiting for"), "{answer}");
        until("the wait has the refusal and the link", || {
            let wait = self.wait_for(&[FIRST], "Proposed")[0]["waitsFor"].to_string();
            let is_complete = wait.contains("refused regraft's merge")
                && wait.contains(pull["html_url"].as_str().unwrap());
            is_complete.then_some(()).ok_or(wait)
        });
        require_reviews(0);
        until("regraft has merged it", || {
            let pull = self.get(&format!("/pulls/{}", pull["number"]));
            (pull["merged_by"]["login"] == "regraft")
                .then_some(())
                .ok_or(pull.to_string())
        });
    }

    /// No webhook tells the members of these merges.
    fn people_merge_in_every_way(&self, pulls: &Pulls) {
        for style in ["squash", "rebase"] {
            let path = format!("/pulls/{}", pulls[style]["number"]);
            // Gitea refuses while it checks for conflicts. It can lose that check, and starts it again when somebody looks.
            until("Gitea merges", || {
                self.call("GET", &path, &Value::Null)?;
                self.call("POST", &format!("{path}/merge"), &json!({"Do": style}))
            });
        }
        // A merge queue tests the proposal beside another change, moves `main` there, and closes the pull request.
        let git = |arguments: &[&str]| self.clone.git(arguments.iter().copied()).unwrap();
        self.clone.pull().unwrap();
        git(&["checkout", "--quiet", "-b", "queue/main"]);
        self.clone
            .write("apps/queue/NOTES.md", "Ahead in the queue.\n")
            .unwrap();
        self.clone.commit("Add notes").unwrap();
        git(&[
            "fetch",
            "--quiet",
            "origin",
            pulls["queue"]["head"]["ref"].as_str().unwrap(),
        ]);
        git(&["merge", "--quiet", "--squash", "FETCH_HEAD"]);
        self.clone.commit("Queued change").unwrap();
        git(&["push", "--quiet", "origin", "HEAD:main"]);
        git(&["checkout", "--quiet", "main"]);
        self.close(&pulls["queue"]);
    }

    fn other_commits_end_one_proposal_and_renew_another(&self, pulls: &Pulls) {
        self.clone.pull().unwrap();
        self.clone
            .replace(&manifest("fix"), ":crash", ":2")
            .unwrap();
        self.clone.commit("Mend the release").unwrap();
        // The workload stays the same, but the changes now enclose those of the repair.
        let enclosed = [
            config_map("above"),
            self.clone.read(&manifest("replan")).unwrap(),
            config_map("below"),
        ];
        self.clone
            .write(&manifest("replan"), &enclosed.join("---\n"))
            .unwrap();
        let parent = self.clone.commit("Add settings").unwrap();
        self.push();
        self.wait_told(&pulls["fix"], "Superseded: a commit changed");
        self.wait_told(&pulls["replan"], "so regraft updated this pull request");
        let renewed = self.get(&format!("/pulls/{}", pulls["replan"]["number"]));
        assert!(
            renewed["body"].as_str().unwrap().contains(&parent[..8]),
            "{renewed:#}"
        );
    }

    fn only_the_closing_is_a_veto(&self, pulls: &Pulls) {
        let comments = self.wait_told(&pulls["close"], "Vetoed: alice closed pull request");
        assert!(
            comments[0].contains("gitea/alice vetoed this repair"),
            "{comments:?}"
        );
        self.wait_told(&pulls["delete"], "its branch was deleted");
        self.wait_for(&["delete"], "Proposed");
    }

    fn nothing_is_said_twice(&self, pulls: &Pulls) {
        for name in MERGED {
            println!("{}", self.wait_told(&pulls[name], "Verified: ").join("\n"));
        }
        // Every suspect commit mentions bob, and he owns the files of one proposal.
        let told = self
            .gitea
            .call(&self.bob, "GET", "/notifications", None)
            .unwrap();
        assert_eq!(list(&told).count(), 1, "{told:#}");
        let all = self.get("/issues?type=pulls&state=all&limit=50");
        assert_eq!(list(&all).count(), pulls.len() + 1, "{all:#}");
        for pull in list(&all).filter(|it| it["title"] != "News") {
            let comments = self.comments(pull);
            let markers: BTreeSet<_> = comments.iter().map(|it| it.lines().next()).collect();
            assert_eq!(markers.len(), comments.len(), "{comments:?}");
            assert_eq!(pull["state"], "closed", "{pull:#}");
        }
    }
}
