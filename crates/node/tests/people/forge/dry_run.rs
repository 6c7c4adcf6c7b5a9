//! A person's pull request with a mistake in a file, and one that only a cluster finds.

use super::NEW;
use super::stage::{Stage, manifest};
use serde_json::{Value, json};

impl Stage {
    /// Only the cluster knows that a selector is immutable.
    pub(crate) fn a_person_opens_a_pull_request_that_would_break(&self) -> Value {
        self.clone.git(["branch", "theirs"]).unwrap();
        let relabelled = self
            .clone
            .read(&manifest("blog"))
            .unwrap()
            .replace("app: blog", "app: news");
        let broken = "apiVersion: v1\nkind: ConfigMap\nmetadata: [\n";
        self.push_to_their_branch(&[(&manifest("blog"), &relabelled), (NEW, broken)]);
        self.call(
            "POST",
            "/pulls",
            &json!({"head": "theirs", "base": "main", "title": "News"}),
        )
        .unwrap()
    }

    pub(crate) fn push_to_their_branch(&self, files: &[(&str, &str)]) {
        self.clone.git(["checkout", "--quiet", "theirs"]).unwrap();
        for (file, text) in files {
            self.clone.write(file, text).unwrap();
        }
        self.clone.commit("Work on the news").unwrap();
        self.clone
            .git(["push", "--quiet", "origin", "theirs"])
            .unwrap();
        self.clone.git(["checkout", "--quiet", "main"]).unwrap();
    }

    /// Waits for the status of the dry run on the newest commit of a pull request, and gives its description.
    pub(crate) fn wait_dry_run_status(&self, pull: &Value, state: &str) -> String {
        let pull = self.get(&format!("/pulls/{}", pull["number"]));
        let head = pull["head"]["sha"].as_str().unwrap();
        let status = self.wait_status(head, "regraft-dry-run", state);
        status["description"].as_str().unwrap().to_owned()
    }

    pub(crate) fn the_dry_run_finds_mistakes_and_writes_nothing(&self, theirs: &Value) {
        let comment = &self.wait_told(theirs, "2 problems at")[0];
        println!("{comment}");
        for words in [
            "`apps/blog/web.yaml:1:1`: Immutable in far",
            "`apps/fix/new.yaml:3:",
        ] {
            assert!(comment.contains(words), "{comment}");
        }
        assert_eq!(
            self.wait_dry_run_status(theirs, "failure"),
            "2 problems, first Immutable at apps/blog/web.yaml:1:1"
        );
        let far = self.clusters.iter().find(|it| it.name() == "far").unwrap();
        let blog = far
            .api()
            .get("/apis/apps/v1/namespaces/default/deployments/blog")
            .unwrap();
        assert_eq!(blog["metadata"]["generation"], 1);
    }
}
