//! Remotes that take no push, and people who merge proposals: with a real Git server whose hook refuses, a cluster and a
//! member.

use crate::{APPLY_BOUND, REPAIR_BOUND, SETTLE_BOUND, examples_with_one_edited_member};
use regraft_testbed::fleet::newest_incident;
use regraft_testbed::{Fleet, WorkClone};
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;

/// What the forge says of its protected branch.
const WORDS: &str =
    "GitLab: You are not allowed to push code to protected branches on this project.";

/// The forge takes only branches whose names begin like this from regraft.
const PREFIX: &str = "fix/OPS-123-regraft-";

struct Forge {
    fleet: Fleet,
    person: WorkClone,
}

#[test]
fn a_protected_branch_gets_proposals_and_a_merge_of_any_kind_counts() {
    let (fleet, person) = examples_with_one_edited_member("review", &|_, config| {
        let mut config: Value = serde_json::from_str(&config).unwrap();
        config["repositories"][0]["proposalBranch"] = format!("{PREFIX}{{plan}}").into();
        format!("{config:#}\n")
    });
    let forge = Forge { fleet, person };
    forge.only_one_cluster();
    forge.fleet.wait_verified(SETTLE_BOUND).unwrap();

    forge.protect_the_branch();
    regraft_testbed::one_by_one! {
        forge.the_doctors_trial_push_passes_the_rule_for_branch_names();
        forge.a_squashed_merge_is_verified_and_its_branch_goes();
        forge.a_branch_with_a_persons_commit_stays_after_its_merge();
        forge.credentials_that_may_only_read_leave_it_to_a_person();
    }
}

impl Forge {
    fn only_one_cluster(&self) {
        let file = ".regraft/applications.yaml";
        let text = self.person.read(file).unwrap();
        let text = text.replace("[eu-west, us-east, ap-south]", "[eu-west]");
        self.person.write(file, &text).unwrap();
        self.person.publish("One cluster").unwrap();
    }

    /// The forge takes pushes to the tracked branch from people alone, and has a rule for the names of other branches.
    fn protect_the_branch(&self) {
        let hook = self.fleet.git.repository().path().join("hooks/pre-receive");
        std::fs::create_dir_all(hook.parent().unwrap()).unwrap();
        let script = format!(
            "#!/bin/sh\n[ \"$REMOTE_USER\" = regraft ] || exit 0\nwhile read old new name; do\n  \
             [ \"$name\" != refs/heads/main ] || {{ echo '{WORDS}' >&2; exit 1; }}\n  \
             case \"$name\" in refs/heads/{PREFIX}*) ;; *) echo 'bad branch name' >&2; exit 1;; esac\ndone\n"
        );
        std::fs::write(&hook, script).unwrap();
        std::fs::set_permissions(&hook, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn the_doctors_trial_push_passes_the_rule_for_branch_names(&self) {
        // Another check may fail. The error then has the whole output.
        let answer = self.fleet.ask(1, &["doctor", "-o", "json"]);
        let checks = answer.unwrap_or_else(|error| error.to_string());
        assert!(
            checks.contains("pushed and deleted a scratch branch"),
            "{checks}"
        );
    }

    fn a_squashed_merge_is_verified_and_its_branch_goes(&self) {
        let before = self.fleet.git.counts().receive_pack;
        let good = self.break_image("storefront");
        let (id, branch) = self.proposed("storefront");
        let pushes = self.fleet.git.counts().receive_pack - before;
        assert_eq!(pushes, 2, "one to the branch, one for review");
        let story = self
            .fleet
            .ask(1, &["describe", "incident", &id, "--all"])
            .unwrap();
        assert!(story.contains(WORDS), "{story}");
        let default_name = format!("regraft/{id}");
        assert!(
            story.contains(&branch) && !story.contains(&default_name),
            "{story}"
        );
        let locks = self.fleet.ask_any(&["get", "locks"]).unwrap();
        assert_eq!(locks.as_array().map(Vec::len), Some(0), "{locks}");

        self.person
            .git(["fetch", "--quiet", "origin", &branch])
            .unwrap();
        self.person
            .git(["merge", "--squash", "FETCH_HEAD"])
            .unwrap();
        self.person.publish("The old image does it (#12)").unwrap();
        assert_eq!(self.person.read(&manifest("storefront")).unwrap(), good);
        let incident = self.fleet.wait_ended("storefront", REPAIR_BOUND).unwrap();
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
        assert_eq!(incident["committed"], self.person.head().unwrap().as_str());
        self.wait_for_branch(&branch, false);
    }

    fn a_branch_with_a_persons_commit_stays_after_its_merge(&self) {
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        self.break_image("catalog");
        let (_, branch) = self.proposed("catalog");
        let person = &self.person;
        // A commit beside it ends nothing.
        person
            .write("apps/catalog/NOTES.md", "We look at it.\n")
            .unwrap();
        person.publish("catalog: say that somebody looks").unwrap();
        person.git(["fetch", "--quiet", "origin", &branch]).unwrap();
        person.git(["checkout", "--quiet", "FETCH_HEAD"]).unwrap();
        person
            .write("apps/catalog/WHY.md", "It crashed.\n")
            .unwrap();
        person.commit("catalog: say why").unwrap();
        person
            .git(["push", "--quiet", "origin", &format!("HEAD:{branch}")])
            .unwrap();
        let theirs = person.head().unwrap();
        person.git(["checkout", "--quiet", "main"]).unwrap();
        let message = "Merge the repair of the catalog";
        person
            .git(["merge", "--quiet", "--no-ff", "--message", message, &theirs])
            .unwrap();
        person.push().unwrap();
        let incident = self.fleet.wait_ended("catalog", REPAIR_BOUND).unwrap();
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
        // The member asks the remote every second, and has looked at the branch by then.
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        let tip = self.fleet.git.repository().tip(&branch).unwrap();
        assert_eq!(tip, theirs);
    }

    fn credentials_that_may_only_read_leave_it_to_a_person(&self) {
        let repository = self.fleet.git.repository();
        repository
            .git(["config", "http.receivepack", "false"])
            .unwrap();
        let good = self.break_image("payments");
        let incident = self.fleet.wait_ended("payments", REPAIR_BOUND).unwrap();
        let outcome = &incident["outcome"];
        assert_eq!(outcome["kind"], "Escalated", "{incident:#}");
        let message = outcome["message"].as_str().unwrap();
        assert!(
            message.contains("403") && message.contains("allow regraft's user to push"),
            "{message}"
        );
        self.person.write(&manifest("payments"), &good).unwrap();
        self.person.publish("payments: by hand").unwrap();
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
    }

    /// Publishes an image that crashes; gives the manifest as it was.
    fn break_image(&self, application: &str) -> String {
        self.person.pull().unwrap();
        let file = manifest(application);
        let good = self.person.read(&file).unwrap();
        let line = good.lines().find(|line| line.contains("image: ")).unwrap();
        let (image, _) = line.rsplit_once(':').unwrap();
        let crashing = format!("{image}:crash-for-review");
        self.person.replace(&file, line, &crashing).unwrap();
        let message = format!("{application}: a new image");
        self.person.publish(&message).unwrap();
        good
    }

    /// The proposal that waits for a person, by incident and branch.
    fn proposed(&self, application: &str) -> (String, String) {
        let look = |incidents: &Value| {
            let newest = newest_incident(incidents, application).ok_or("no incident")?;
            match newest["phase"] == "Proposed" && newest["waitsFor"].as_str().is_some() {
                true => Ok(newest.clone()),
                false => Err(format!("{newest:#}")),
            }
        };
        let question = ["get", "incidents"];
        let incident = self
            .fleet
            .wait_for("it is proposed", REPAIR_BOUND, &question, look)
            .unwrap();
        let plan = incident["plan"]["id"].as_str().unwrap();
        let branch = format!("{PREFIX}{plan}");
        self.wait_for_branch(&branch, true);
        (incident["id"].as_str().unwrap().to_owned(), branch)
    }

    fn wait_for_branch(&self, branch: &str, is_wanted: bool) {
        let look = |_: &Value| {
            let branches = self.fleet.git.repository().branches().unwrap();
            match branches.iter().any(|name| name == branch) == is_wanted {
                true => Ok(()),
                false => Err(branches.join(", ")),
            }
        };
        let question = ["get", "incidents"];
        self.fleet
            .wait_for("the branch is as wanted", APPLY_BOUND, &question, look)
            .unwrap();
    }
}

fn manifest(application: &str) -> String {
    format!("apps/{application}/deployment.yaml")
}
