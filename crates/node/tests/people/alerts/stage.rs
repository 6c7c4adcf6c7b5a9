//! The real parts, and what the scenario does with them.

use super::monitoring;
use regraft_testbed::fleet::newest_incident;
use regraft_testbed::{
    Alertmanager, Author, Fleet, FleetOptions, Port, Prometheus, TestDir, WorkClone, unix_time_s,
    wait,
};
use serde_json::{Value, json};
use std::time::Duration;

/// Until anything happens that the scenario waits for.
pub(crate) const BOUND: Duration = Duration::from_secs(90);
pub(crate) const CLUSTER: &str = "eu-west";
const SHOP: &str = "apps/shop/web.yaml";

const CONFIGURATION: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu-west}}
---
{apiVersion: regraft.dev/v1alpha1, kind: Policy, metadata: {name: quick}, spec: {confirmFor: 1s, cooldown: 0s, POLICY}}
";

pub(crate) struct Stage {
    pub(crate) prometheus: Prometheus,
    pub(crate) alertmanager: Alertmanager,
    pub(crate) started_s: i64,
    person: WorkClone,
    /// The forge and the first instance of the Alertmanager, which are down.
    _dead: Port,
    pub(crate) fleet: Fleet,
}

impl Stage {
    /// The applications `shop` and `cart` are verified. `policy` has more fields of their Policy.
    pub(crate) fn start(policy: &str) -> Self {
        let (dir, files) = (TestDir::new("alerts").unwrap(), repository(policy));
        let alertmanager = Alertmanager::start(dir.path()).unwrap();
        let (url, dead) = (alertmanager.url(), Port::reserve().unwrap());
        let edit = |_, config: String| {
            let mut config: Value = serde_json::from_str(&config).unwrap();
            let urls = [format!("http://127.0.0.1:{}", dead.number()), url.clone()];
            config["alertmanagers"] = json!([{"name": "main", "urls": urls, "interval": "1s"}]);
            let receiver = json!({"name": "main", "alertmanager": {"urls": [url]}});
            config["notifications"] = json!({"receivers": [receiver]});
            let forge =
                json!({"kind": "gitea", "url": urls[0], "project": "a/b", "tokenFile": "password"});
            config["repositories"][0]["forge"] = forge;
            config.to_string()
        };
        let options = FleetOptions {
            clusters: &[CLUSTER],
            members: 3,
            repository: files.path(),
        };
        let fleet = Fleet::start_edited(dir, &options, &edit).unwrap();
        let started_s = unix_time_s();
        let prometheus = monitoring::prometheus(&fleet);
        let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
        fleet.wait_verified(BOUND).unwrap();
        Self {
            prometheus,
            alertmanager,
            started_s,
            person,
            _dead: dead,
            fleet,
        }
    }

    /// Releases an image of the shop. The Git server holds no push of this person.
    pub(crate) fn release(&self, tag: &str) {
        self.person.pull().unwrap();
        self.person.write(SHOP, &manifest("shop", tag)).unwrap();
        self.person.publish(&format!("Try {tag}")).unwrap();
    }

    /// Pushes a release together with a later commit to another file. Returns the release's commit.
    pub(crate) fn release_unnoticed(&self, tag: &str) -> String {
        self.person.write(SHOP, &manifest("shop", tag)).unwrap();
        let release = self.person.commit(&format!("Try {tag}")).unwrap();
        self.person.write("README.md", "The shop\n").unwrap();
        self.person.publish("Describe the shop").unwrap();
        release
    }

    /// Counts regraft's commits on the tracked branch.
    pub(crate) fn commits(&self) -> usize {
        let repository = self.fleet.git.repository();
        let commits = repository.commits_with_trailer("Regraft-Action", "rollback");
        commits.unwrap().len()
    }

    pub(crate) fn wait_for_commits(&self, count: usize) {
        let is_reached = || match self.commits() {
            found if found == count => Ok(()),
            found => Err(format!("{found} commits")),
        };
        wait::until("the repair is pushed", BOUND, is_reached).unwrap();
    }

    /// Waits until the newest incident of an application says something, and no push is under way.
    pub(crate) fn wait_for_incident(&self, application: &str, words: &str) -> Value {
        let look = |incidents: &Value| {
            let newest = newest_incident(incidents, application).ok_or("no incident")?;
            let said = ["waitsFor", "outcome", "targets"].map(|it| newest[it].to_string());
            let is_at_rest = newest["phase"] == "Open" || newest["phase"] == "Ended";
            match is_at_rest && said.concat().contains(words) {
                true => Ok(newest.clone()),
                false => Err(format!("{newest:#}")),
            }
        };
        let question = ["get", "incidents"];
        self.fleet.wait_for(words, BOUND, &question, look).unwrap()
    }

    pub(crate) fn wait_for_own_alert(&self) -> Value {
        let look = || {
            let alerts = self.alertmanager.alerts().unwrap();
            let own = alerts.iter().find(|it| it["labels"]["source"] == "regraft");
            own.cloned().ok_or_else(|| format!("{alerts:?}"))
        };
        wait::until("regraft's alert arrives", BOUND, look).unwrap()
    }

    /// Waits until a query has a result.
    pub(crate) fn wait_until(&self, query: &str) {
        monitoring::wait_for(&self.prometheus, "query", &[("query", query)]);
    }
}

fn repository(policy: &str) -> TestDir {
    let folder = TestDir::new("alerts-files").unwrap();
    let mut configuration = CONFIGURATION.replace("POLICY", policy);
    let write = |file: &str, text: &str| {
        let file = folder.path().join(file);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    };
    for name in ["shop", "cart"] {
        configuration += &format!(
            "---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {{name: {name}}}
spec: {{path: apps/{name}, namespace: {name}, clusters: [{CLUSTER}], policy: quick, mode: auto}}
"
        );
        write(&format!("apps/{name}/web.yaml"), &manifest(name, "1"));
    }
    write(".regraft/fleet.yaml", &configuration);
    folder
}

fn manifest(name: &str, tag: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers: [{{name: web, image: 'registry.example.com/{name}:{tag}'}}]
"
    )
}
