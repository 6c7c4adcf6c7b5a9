//! Approved repairs on a branch that requires a check, and takes only pull requests that are up to date.

use super::stage::{Stage, until};
use regraft_testbed::fleet::list;
use serde_json::{Value, json};

const REBUILT: &str = "rebuilt";
const UPDATED: &str = "updated";

#[test]
fn an_approved_repair_is_merged_although_the_branch_has_moved() {
    let stage = Stage::start(&[(REBUILT, "near", "propose"), (UPDATED, "far", "propose")]);
    until("both applications are verified", || {
        let targets = stage.installation.json(&["get", "applications"]);
        let targets = targets.map_err(|error| error.to_string())?;
        let verified = list(&targets).filter(|target| target["verified"].is_string());
        (verified.count() == 2)
            .then_some(())
            .ok_or(targets.to_string())
    });
    let rule = json!({"block_on_outdated_branch": true, "enable_status_check": true, "status_check_contexts": ["ci"]});
    stage
        .call("PATCH", "/branch_protections/main", &rule)
        .unwrap();
    stage.break_image(REBUILT);
    stage.break_image(UPDATED);
    stage.push();
    let incidents = stage.wait_for(&[REBUILT, UPDATED], "Proposed");
    stage.regraft_rebuilds_the_diff_and_waits_for_the_check(&incidents[0]);
    stage.a_person_updates_the_branch_and_the_approval_covers_it(&incidents[1]);
    stage.wait_for(&[REBUILT, UPDATED], "Verified");
}

impl Stage {
    fn regraft_rebuilds_the_diff_and_waits_for_the_check(&self, incident: &Value) {
        self.pull_of(incident);
        self.approve_and_wait_for_the_merge(REBUILT, incident);
        let first = self.head_of(incident);
        // Gitea compares the branches some time after a push, and would accept regraft's merge until then.
        let shut = self.gate.shut();
        // No webhook tells the members of this commit.
        self.clone.write("NOTES.md", "Unrelated.\n").unwrap();
        let moved = self.clone.commit("Add notes").unwrap();
        self.clone.push().unwrap();
        self.pass_check(&first);
        until("Gitea finds the pull request behind", || {
            let path = format!("/pulls/{}/merge", self.pull_of(incident)["number"]);
            // With another head than the pull request's, this merge cannot succeed.
            let merge = json!({"Do": "merge", "head_commit_id": moved});
            let refusal = self.call("POST", &path, &merge).unwrap_err();
            refusal
                .contains("behind the base branch")
                .then_some(())
                .ok_or(refusal)
        });
        drop(shut);
        let second = until("the proposal has a new commit", || {
            let head = self.head_of(incident);
            (head != first).then(|| head.clone()).ok_or(head)
        });
        let commit = self.get(&format!("/git/commits/{second}"));
        assert_eq!(commit["parents"][0]["sha"], moved.as_str());
        assert_eq!(self.pull_of(incident)["merged"], false);
        self.pass_check(&second);
        self.wait_merged_by_regraft(incident);
    }

    /// The merge of the first repair has left this one behind.
    fn a_person_updates_the_branch_and_the_approval_covers_it(&self, incident: &Value) {
        let own = self.head_of(incident);
        let update = format!(
            "/pulls/{}/update?style=merge",
            self.pull_of(incident)["number"]
        );
        let theirs = until("Gitea updates the branch", || {
            let head = self.head_of(incident);
            if head != own {
                return Ok(head);
            }
            self.call("POST", &update, &json!({}))?;
            Err(head)
        });
        self.approve_and_wait_for_the_merge(UPDATED, incident);
        assert_eq!(self.head_of(incident), theirs);
        self.pass_check(&theirs);
        self.wait_merged_by_regraft(incident);
    }

    fn approve_and_wait_for_the_merge(&self, application: &str, incident: &Value) {
        let id = incident["id"].as_str().unwrap();
        let hash = incident["plan"]["diffHash"].as_str().unwrap();
        self.installation
            .regraft(&["approve", id, "--diff", hash])
            .unwrap();
        until("regraft waits for Gitea", || {
            let wait = self.wait_for(&[application], "Proposed")[0]["waitsFor"].to_string();
            wait.contains("the Git host to merge")
                .then_some(())
                .ok_or(wait)
        });
    }

    fn head_of(&self, incident: &Value) -> String {
        let pull = self.pull_of(incident);
        pull["head"]["sha"].as_str().unwrap().to_owned()
    }

    fn pass_check(&self, commit: &str) {
        let status = json!({"context": "ci", "state": "success"});
        self.call("POST", &format!("/statuses/{commit}"), &status)
            .unwrap();
    }

    fn wait_merged_by_regraft(&self, incident: &Value) {
        until("regraft has merged it", || {
            let pull = self.pull_of(incident);
            let is_merged = pull["merged_by"]["login"] == "regraft";
            is_merged.then_some(()).ok_or(pull.to_string())
        });
    }
}
