//! Not read is not gone: what leaves an application's files without leaving Git stays live, with real parts and three
//! members, so that the two applications of one cluster are worked on by different ones.

use crate::{APPLY_BOUND, CLUSTER, SETTLE_BOUND};
use regraft_testbed::fleet::list;
use regraft_testbed::{Author, Fleet, FleetOptions, TestDir, WorkClone, wait};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;

const FLEET: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu-west}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {verifyFor: 2s}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: left}
spec: {path: apps/left, clusters: [eu-west], namespace: default, prune: true, policy: quick}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: right}
spec: {path: apps/right, clusters: [eu-west], namespace: default, prune: true, policy: quick}
";

/// Long enough for a controller that would make a Job anew to do so several times.
const REPEAT_BOUND: Duration = Duration::from_secs(15);

struct Sources {
    fleet: Fleet,
    person: WorkClone,
}

#[test]
fn what_is_not_read_is_not_gone() {
    let seed = TestDir::new("sources-seed").unwrap();
    write(seed.path(), ".regraft/fleet.yaml", FLEET);
    for application in ["left", "right"] {
        for number in 0..8 {
            let name = format!("{application}-{number}");
            let file = format!("apps/{application}/{name}.yaml");
            write(seed.path(), &file, &map(&name));
        }
    }
    write(seed.path(), "apps/left/boards/board.yaml", &map("board"));
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 3,
        repository: seed.path(),
    };
    let fleet = Fleet::start("sources", &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    let mut sources = Sources { fleet, person };
    sources.fleet.wait_verified(SETTLE_BOUND).unwrap();

    regraft_testbed::one_by_one! {
        sources.an_object_moves_between_applications_of_two_members();
        sources.every_member_tells_where_metrics_come_from();
        sources.files_that_are_saved_or_linked_otherwise_are_read();
        sources.a_folder_that_became_a_submodule_keeps_its_objects();
        sources.what_controllers_write_is_left_to_them();
        sources.a_finalizer_is_named_until_it_lets_go();
        sources.the_default_namespace_is_let_go();
        sources.a_job_runs_once_also_when_its_member_changes();
    }
}

impl Sources {
    /// Only the member that works with its Deployment reads metrics: the others ask that one.
    fn every_member_tells_where_metrics_come_from(&mut self) {
        for member in 1..=3 {
            self.until("a member tells the source", |sources| {
                let question = ["get", "clusters", "-o", "wide"];
                let told = sources.fleet.ask(member, &question);
                let told = told.map_err(|error| error.to_string())?;
                match told.contains("metrics.k8s.io") {
                    true => Ok(()),
                    false => Err(told),
                }
            });
        }
    }

    fn an_object_moves_between_applications_of_two_members(&mut self) {
        let deployment = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: wanders}\nspec:\n  replicas: 1\n  \
            selector: {matchLabels: {app: w}}\n  template:\n    metadata: {labels: {app: w}}\n    spec: {containers: \
            [{name: w, image: w:1}]}\n";
        self.person
            .write("apps/left/wanders.yaml", deployment)
            .unwrap();
        self.publish("Add a Deployment");
        self.wait_settled();
        let path = "/apis/apps/v1/namespaces/default/deployments/wanders";
        let pods = "/api/v1/namespaces/default/pods?labelSelector=app%3Dw";
        let uid = |object: &Value| object["metadata"]["uid"].clone();
        let uids = |found: &Value| list(&found["items"]).map(uid).collect::<Vec<_>>();
        let (before, pods_before) = (uid(&self.get(path)), uids(&self.get(pods)));
        assert_eq!(pods_before.len(), 1);
        for (from, to) in [("left", "right"), ("right", "left")] {
            let file = |application: &str| format!("apps/{application}/wanders.yaml");
            self.person.git(["mv", &file(from), &file(to)]).unwrap();
            self.publish("Move it");
            self.wait_settled();
            let live = self.get(path);
            assert_eq!(live["metadata"]["labels"]["regraft.dev/application"], to);
            assert_eq!(uid(&live), before);
            assert_eq!(uids(&self.get(pods)), pods_before);
        }
    }

    fn files_that_are_saved_or_linked_otherwise_are_read(&mut self) {
        let uid = |sources: &mut Self, name: &str| {
            sources.get(&config_map(name))["metadata"]["uid"].clone()
        };
        let names = ["left-0", "left-1", "left-2"];
        let before = names.map(|name| uid(self, name));
        let file = |name: &str| format!("apps/left/{name}");
        self.person
            .git(["mv", &file("left-0.yaml"), &file("left-0.YAML")])
            .unwrap();
        self.person
            .git(["mv", &file("left-1.yaml"), "base.yaml"])
            .unwrap();
        let folder = self.person.path().join("apps/left");
        std::os::unix::fs::symlink("../../base.yaml", folder.join("left-1.yaml")).unwrap();
        let units = format!("\u{feff}{}", map("left-2"));
        let bytes: Vec<u8> = units.encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(folder.join("left-2.yaml"), bytes).unwrap();
        std::fs::write(folder.join("plan.png"), vec![7; 5 * 1024 * 1024]).unwrap();
        self.person
            .write(&file("docker-compose.yml"), "services: {}\n")
            .unwrap();
        self.publish("Save and link them otherwise");
        self.wait_settled();
        assert_eq!(names.map(|name| uid(self, name)), before);
        // A change behind the link is a change of the application.
        let changed = map("left-1").replace("key: \"1\"", "key: \"2\"");
        self.person.write("base.yaml", &changed).unwrap();
        self.publish("Change what a link leads to");
        self.until("the change behind the link is live", |sources| {
            let value = sources.get(&config_map("left-1"))["data"]["key"].clone();
            (value == "2").then_some(()).ok_or(value.to_string())
        });
    }

    fn a_folder_that_became_a_submodule_keeps_its_objects(&mut self) {
        self.person
            .git(["rm", "-q", "-r", "apps/left/boards"])
            .unwrap();
        let head = self.person.head().unwrap();
        let entry = format!("160000,{head},apps/left/boards");
        self.person
            .git(["update-index", "--add", "--cacheinfo", &entry])
            .unwrap();
        self.person
            .git(["commit", "-q", "-m", "Make it a submodule"])
            .unwrap();
        self.person.push().unwrap();
        let told = self.wait_for("left", |it| it["reason"] == "DeleteNeedsConfirmation");
        let message = told["message"].as_str().unwrap();
        assert!(
            message.contains("apps/left/boards` is a submodule"),
            "{message}"
        );
        self.get(&config_map("board"));
        self.person
            .git(["rm", "-q", "--cached", "apps/left/boards"])
            .unwrap();
        self.person
            .write("apps/left/boards/board.yaml", &map("board"))
            .unwrap();
        self.publish("Take the folder back");
        self.wait_settled();
    }

    fn what_controllers_write_is_left_to_them(&mut self) {
        let exported = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: exported\n  uid: 1-2\n  annotations: \
            {deployment.kubernetes.io/revision: \"1\"}\nspec:\n  selector: {matchLabels: {app: e}}\n  template:\n    \
            metadata: {labels: {app: e}}\n    spec: {containers: [{name: e, image: e:1}]}\n";
        let role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\n";
        let roles = format!(
            "{role}metadata: {{name: sources-all}}\naggregationRule: {{clusterRoleSelectors: [{{matchLabels: {{a: b}}}}]}}\n\
             rules: []\n---\n{role}metadata: {{name: sources-part, labels: {{a: b}}}}\n\
             rules: [{{apiGroups: [''], resources: [pods], verbs: [list]}}]\n"
        );
        self.person.write("apps/right/roles.yaml", &roles).unwrap();
        for image in ["e:1", "e:2"] {
            let text = exported.replace("e:1", image);
            self.person
                .write("apps/right/exported.yaml", &text)
                .unwrap();
            self.publish("Add what was exported");
            self.wait_settled();
        }
        let paths = [
            "/apis/apps/v1/namespaces/default/deployments/exported",
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/sources-all",
        ];
        assert_eq!(list(&self.get(paths[1])["rules"]).count(), 1);
        let versions = |sources: &mut Self| {
            paths.map(|path| sources.get(path)["metadata"]["resourceVersion"].clone())
        };
        let before = versions(self);
        let again = wait::until("somebody writes again", REPEAT_BOUND, || {
            let now = versions(self);
            (now != before)
                .then_some(())
                .ok_or_else(|| "nothing changes".to_owned())
        });
        assert!(again.is_err(), "both write for ever");
    }

    fn a_finalizer_is_named_until_it_lets_go(&mut self) {
        let file = "apps/left/held.yaml";
        let held = map("held").replace("name: held", "name: held, finalizers: [example.com/hold]");
        self.person.write(file, &held).unwrap();
        self.publish("Add one with a finalizer");
        self.wait_settled();
        self.person.remove(file).unwrap();
        self.publish("Remove it");
        let told = self.wait_for("left", |it| it["reason"] == "Terminating");
        let message = told["message"].as_str().unwrap();
        assert!(message.contains("example.com/hold"), "{message}");
        self.person
            .write("apps/left/late.yaml", &map("late"))
            .unwrap();
        self.publish("Add another one meanwhile");
        self.until("it arrives", |sources| sources.find(&config_map("late")));
        let patch = json!({"metadata": {"finalizers": null}}).to_string();
        self.fleet
            .cluster(CLUSTER)
            .kubectl(["patch", "configmap", "held", "--type=merge", "-p", &patch])
            .unwrap();
        self.wait_for("left", |it| it["reason"] == "Synced");
    }

    fn the_default_namespace_is_let_go(&mut self) {
        let file = "apps/left/default.yaml";
        let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: default}\n";
        self.person.write(file, namespace).unwrap();
        self.publish("Add the default Namespace");
        self.wait_settled();
        self.person.remove(file).unwrap();
        self.publish("Remove it");
        self.wait_settled();
        let labels = self.get("/api/v1/namespaces/default")["metadata"]["labels"].clone();
        assert_eq!(labels["regraft.dev/application"], Value::Null);
    }

    fn a_job_runs_once_also_when_its_member_changes(&mut self) {
        let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: move}\nspec:\n  ttlSecondsAfterFinished: 1\n  \
            template:\n    spec: {restartPolicy: Never, containers: [{name: m, image: m:1}]}\n";
        self.person.write("apps/right/job.yaml", job).unwrap();
        self.publish("Add a Job");
        let path = "/apis/batch/v1/namespaces/default/jobs/move";
        self.until("the Job is there", |sources| sources.find(path));
        self.until("the Job ran and is gone", |sources| {
            match sources.find(path) {
                Ok(()) => Err("it is still there".to_owned()),
                Err(_) => Ok(()),
            }
        });
        self.wait_settled();
        let member = self.wait_for("right", |_| true)["member"].as_u64().unwrap();
        let member = usize::try_from(member).unwrap();
        self.fleet.member(member).kill();
        self.wait_for("right", |it| {
            it["member"] != member && it["sync"] == "Synced"
        });
        let again = wait::until("the Job runs again", REPEAT_BOUND, || self.find(path));
        assert!(again.is_err(), "the Job runs again");
    }

    fn publish(&self, message: &str) {
        self.person.publish(message).unwrap();
    }

    fn get(&mut self, path: &str) -> Value {
        self.fleet.cluster(CLUSTER).api().get(path).unwrap()
    }

    fn find(&mut self, path: &str) -> Result<(), String> {
        let found = self.fleet.cluster(CLUSTER).api().get(path);
        found.map(drop).map_err(|error| error.to_string())
    }

    fn until<T>(&mut self, what: &str, mut look: impl FnMut(&mut Self) -> Result<T, String>) -> T {
        wait::until(what, APPLY_BOUND, || look(self)).unwrap()
    }

    /// Both applications are at the newest commit, healthy and verified.
    fn wait_settled(&self) {
        let head = self.person.head().unwrap();
        for name in ["left", "right"] {
            self.wait_for(name, |it| {
                it["head"] == head.as_str() && it["sync"] == "Synced" && it["reason"] == "Synced"
            });
        }
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
    }

    fn wait_for(&self, application: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        let question = ["get", "applications"];
        let look = |found: &Value| {
            let mut all = list(found);
            let it = all.find(|it| it["name"] == application && is_so(it));
            it.cloned().ok_or_else(|| found.to_string())
        };
        let what = format!("{application} is as it should be");
        self.fleet
            .wait_for(&what, SETTLE_BOUND, &question, look)
            .unwrap()
    }
}

fn map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata: {{key: \"1\"}}\n")
}

fn config_map(name: &str) -> String {
    format!("/api/v1/namespaces/default/configmaps/{name}")
}

fn write(folder: &Path, file: &str, text: &str) {
    let file = folder.join(file);
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    std::fs::write(file, text).unwrap();
}
