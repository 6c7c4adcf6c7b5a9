//! Applications that kustomize and Helm build, with real parts: a change anywhere below arrives, and a bad one is reverted in
//! an overlay, in a shared base and in the Application.

use crate::{APPLY_BOUND, CLUSTER, REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::fleet::{list, newest_incident};
use regraft_testbed::{Author, Fleet, FleetOptions, WorkClone, wait};
use serde_json::Value;

const FLEET: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu-west}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 3s, verifyFor: 4s, cooldown: 0s, maxActionsPerHour: 9, maxSameActionPerDay: 9, stormWorkloads: 1}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: shop}
spec: {path: apps/shop/production, clusters: [eu-west], namespace: default, mode: auto, prune: true, policy: quick, postBuild: {substitute: {domain: example.com}}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: outlet}
spec: {path: apps/shop/outlet, clusters: [eu-west], namespace: default, mode: auto, prune: true, policy: quick}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: mail}
spec: {path: charts/mail, clusters: [eu-west], namespace: default, mode: auto, prune: true, policy: quick, helm: {values: {size: large}}}
---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: wiki}
spec: {path: apps/wiki, clusters: [eu-west], namespace: default, prune: true, policy: quick}
";
const CONFIGURATION: &str = ".regraft/fleet.yaml";
const BASE: &str = "apps/shop/base/web.yaml";
const OVERLAY: &str = "apps/shop/production/kustomization.yaml";
const VALUES: &str = "charts/mail/values.yaml";

const FILES: [(&str, &str); 12] = [
    (
        "apps/shop/outlet/kustomization.yaml",
        "namePrefix: outlet-\nresources: [../base]\nlabels: [{pairs: {app: outlet}, includeSelectors: true}]\n",
    ),
    (CONFIGURATION, FLEET),
    (
        "apps/wiki/one.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: wiki-one}\n",
    ),
    (
        "apps/wiki/two.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: wiki-two}\n",
    ),
    (
        "apps/shop/base/kustomization.yaml",
        "resources: [web.yaml, settings.yaml]\n",
    ),
    (
        BASE,
        "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: registry.example/web:1
          env: []
",
    ),
    (
        "apps/shop/base/settings.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {colour: blue, domain: \"${domain}\"}\n",
    ),
    (
        OVERLAY,
        "namespace: default
namePrefix: production-
resources: [../base]
images:
  - name: registry.example/web
    newTag: \"2\" # released on Monday
",
    ),
    (
        "charts/mail/Chart.yaml",
        "apiVersion: v2\nname: mail\nversion: 1.0.0\n",
    ),
    (VALUES, "colour: blue\n"),
    ("charts/mail/README.md", "Sends mail.\n"),
    (
        "charts/mail/templates/settings.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: \"{{ .Release.Name }}-settings\"}\ndata: {colour: {{ .Values.colour }}, size: {{ .Values.size }}}\n",
    ),
];

struct Built {
    fleet: Fleet,
    person: WorkClone,
}

#[test]
fn what_kustomize_and_helm_build_is_applied_and_healed() {
    let seed = folder_with("built-seed", &FILES);
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 1,
        repository: seed.path(),
    };
    let fleet = Fleet::start("built", &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    let mut built = Built { fleet, person };
    built.fleet.wait_verified(SETTLE_BOUND).unwrap();
    assert_eq!(built.image(), "registry.example/web:2");
    built.options_of_the_application_count();

    built.changes_anywhere_arrive();
    regraft_testbed::one_by_one! {
        built.what_plain_manifests_gave_stays_until_a_person_confirms();
        built.a_bad_release_in_the_overlay_and_the_application_is_reverted();
        built.one_commit_repairs_both_readers_of_the_base();
        built.a_base_with_a_healthy_reader_is_proposed_merged_and_vetoed();
    }
}

impl Built {
    fn options_of_the_application_count(&mut self) {
        let value = |built: &mut Self, name: &str, field: &str| {
            let path = format!("/api/v1/namespaces/default/configmaps/{name}");
            built.get(&path).unwrap()["data"][field].clone()
        };
        assert_eq!(value(self, "production-settings", "domain"), "example.com");
        assert_eq!(value(self, "mail-settings", "size"), "large");
    }

    fn changes_anywhere_arrive(&mut self) {
        let colours = [
            (
                "apps/shop/base/settings.yaml",
                "default/configmaps/production-settings",
            ),
            (VALUES, "default/configmaps/mail-settings"),
        ];
        for (file, object) in colours {
            self.person.replace(file, "blue", "green").unwrap();
            self.person.publish("Paint it").unwrap();
            let path = format!("/api/v1/namespaces/{object}");
            self.until("the colour is live", |built| {
                let found = built.get(&path)?;
                match found["data"]["colour"] == "green" {
                    true => Ok(()),
                    false => Err(found.to_string()),
                }
            });
        }
        let file = "apps/shop/base/kustomization.yaml";
        self.person.replace(file, ", settings.yaml", "").unwrap();
        self.person.publish("Do without settings").unwrap();
        self.until("what left the base is pruned", |built| {
            match built.get("/api/v1/namespaces/default/configmaps/production-settings") {
                Ok(found) => Err(found.to_string()),
                Err(_) => Ok(()),
            }
        });
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
    }

    /// A kustomization may leave out what was applied for years.
    fn what_plain_manifests_gave_stays_until_a_person_confirms(&mut self) {
        let file = "apps/wiki/kustomization.yaml";
        self.person.write(file, "resources: [one.yaml]\n").unwrap();
        self.person.publish("Use kustomize").unwrap();
        self.until("a person is asked", |built| {
            let found = built.fleet.ask_any(&["get", "applications"]);
            let found = found.map_err(|error| error.to_string())?;
            let wiki = list(&found).find(|it| it["name"] == "wiki");
            match wiki.is_some_and(|it| it["reason"] == "DeleteNeedsConfirmation") {
                true => Ok(()),
                false => Err(found.to_string()),
            }
        });
        let two = "/api/v1/namespaces/default/configmaps/wiki-two";
        self.get(two).unwrap();
        let all = "resources: [one.yaml, two.yaml]\n";
        self.person.write(file, all).unwrap();
        self.person.publish("Name both").unwrap();
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        self.get(two).unwrap();
    }

    fn a_bad_release_in_the_overlay_and_the_application_is_reverted(&mut self) {
        let good = self.person.read(OVERLAY).unwrap();
        self.person
            .replace(OVERLAY, "newTag: \"2\"", "newTag: crash-3")
            .unwrap();
        let fleet = FLEET.replace("size: large", "size: small");
        let images =
            "kustomize: {images: [{name: registry.example/web, newTag: crash-4}]}, postBuild";
        self.person
            .write(CONFIGURATION, &fleet.replace("postBuild", images))
            .unwrap();
        self.person.publish("Release 3").unwrap();
        let incident = self.fleet.wait_ended("shop", REPAIR_BOUND).unwrap();
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
        let repository = self.fleet.git.repository();
        assert_eq!(repository.file_at("main", OVERLAY).unwrap(), good);
        assert_eq!(repository.file_at("main", CONFIGURATION).unwrap(), fleet);
        assert_eq!(self.image(), "registry.example/web:2");
        self.person.pull().unwrap();
    }

    fn one_commit_repairs_both_readers_of_the_base(&mut self) {
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        let good = self.person.read(BASE).unwrap();
        let sidecar =
            "containers:\n        - name: log\n          image: registry.example/log:crash-1\n";
        self.person.replace(BASE, "containers:\n", sidecar).unwrap();
        let bad = self.person.publish("Add a sidecar").unwrap();
        let mut ends = ["outlet", "shop"].map(|name| {
            let incident = self.incident(name, &bad, "Ended");
            incident["outcome"]["kind"].as_str().unwrap().to_owned()
        });
        ends.sort();
        assert_eq!(ends, ["Superseded", "Verified"]);
        let repository = self.fleet.git.repository();
        assert_eq!(repository.log("%H").unwrap()[1], bad);
        assert_eq!(repository.file_at("main", BASE).unwrap(), good);
        self.person.pull().unwrap();
    }

    /// The shop's overlay sets a tag of its own.
    fn a_base_with_a_healthy_reader_is_proposed_merged_and_vetoed(&mut self) {
        self.fleet.wait_verified(SETTLE_BOUND).unwrap();
        self.person.replace(BASE, "web:1", "web:crash-5").unwrap();
        let bad = self.person.publish("Release 5").unwrap();
        let incident = self.incident("outlet", &bad, "Proposed");
        let id = incident["id"].as_str().unwrap();
        let branch = format!("regraft/{id}.1");
        let described = self
            .fleet
            .ask(1, &["describe", "incident", id, "--all"])
            .unwrap();
        for text in [
            described,
            self.fleet.git.repository().show(&branch).unwrap(),
        ] {
            let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
            let difference =
                "[name=web].image - registry.example/web:crash-5 + registry.example/web:1";
            assert!(
                words.contains("read by shop: healthy") && words.contains(difference),
                "{text}"
            );
        }
        self.person
            .git(["pull", "--ff-only", "origin", &branch])
            .unwrap();
        self.person.push().unwrap();
        let ended = self.incident("outlet", &bad, "Ended");
        assert_eq!(ended["outcome"]["kind"], "Verified", "{ended:#}");
        self.person.revert("HEAD").unwrap();
        self.person.push().unwrap();
        let vetoed =
            self.fleet
                .wait_for("the revert is a veto", REPAIR_BOUND, &["audit"], |found| {
                    let text = found.to_string();
                    text.contains("Veto").then_some(()).ok_or(text)
                });
        vetoed.unwrap();
    }

    /// Waits until the incident about a commit is in a phase.
    fn incident(&self, application: &str, commit: &str, phase: &str) -> Value {
        let what = format!("the incident of {application} is {phase}");
        let found = self
            .fleet
            .wait_for(&what, REPAIR_BOUND, &["get", "incidents"], |found| {
                let newest = newest_incident(found, application);
                let wanted = newest.filter(|it| it["seenAt"] == commit && it["phase"] == phase);
                wanted.cloned().ok_or_else(|| found.to_string())
            });
        found.unwrap()
    }

    fn get(&mut self, path: &str) -> Result<Value, String> {
        let found = self.fleet.cluster(CLUSTER).api().get(path);
        found.map_err(|error| error.to_string())
    }

    fn image(&mut self) -> String {
        let path = "/apis/apps/v1/namespaces/default/deployments/production-web";
        let found = self.get(path).unwrap();
        let mut containers = list(&found["spec"]["template"]["spec"]["containers"]);
        containers.next().unwrap()["image"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn until(&mut self, what: &str, mut look: impl FnMut(&mut Self) -> Result<(), String>) {
        wait::until(what, APPLY_BOUND, || look(self)).unwrap();
    }
}
