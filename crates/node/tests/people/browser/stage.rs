//! A shop in two clusters, with three members and three days of metrics.

use regraft_testbed::dashboard::Crowd;
use regraft_testbed::{
    Author, Error, Fleet, FleetOptions, Load, Past, Port, Prometheus, TestDir, WorkClone,
    unix_time_s,
};
use serde::Deserialize;
use serde_json::{Value, json};
use std::f64::consts::TAU;
use std::path::Path;
use std::time::Duration;

/// It runs every application, and has the metrics.
const CLUSTER: &str = "eu-west";
/// It runs only cart and payments.
const SECOND_CLUSTER: &str = "us-east";
/// Until everything is applied, healthy and verified.
const SETTLE_BOUND: Duration = Duration::from_secs(90);
const DAY_S: u32 = 24 * 3600;
const SCRAPES: Duration = Duration::from_secs(5);
/// Names, roles and tokens.
const PEOPLE: [(&str, &str, &str); 2] = [
    (
        "ada",
        "operator",
        "only-for-tests-of-an-operator-0123456789",
    ),
    ("vic", "viewer", "only-for-tests-of-a-viewer-0123456789abc"),
];
const POLICY: &str = "apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: { name: demo }
spec:
  confirmFor: 2s
  verifyFor: 3s
  cooldown: 0s
  maxActionsPerHour: 50
  maxSameActionPerDay: 50
  links:
    - { title: Runbook, url: 'https://wiki.example.com/${application}' }
    - { title: Grafana, url: 'https://grafana.example.com/d/shop?from=${from}&to=${to}' }
";
const INGRESS: &str = "apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: shop }
spec:
  rules:
    - host: shop.example.com
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: storefront, port: { name: http } } } }
";

/// What the tests in the browser ask for. `dashboard/tests/stage.ts` is the other end.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Request {
    /// Replaces a text in a file, and pushes that.
    Commit {
        file: String,
        from: String,
        to: String,
        subject: String,
    },
    /// Replaces the newest commit by force.
    Rewrite,
    Regraft(Vec<String>),
    Verified,
    Kill(usize),
    Restart(usize),
    /// Starts a member with 10,000 targets, and gives a link that signs in there.
    Crowd,
}

pub(crate) struct Stage {
    crowd: Option<Crowd>,
    _metrics: (Load, Prometheus),
    fleet: Fleet,
    person: WorkClone,
    /// The tests run an OIDC provider there.
    provider: Port,
}

impl Stage {
    pub(crate) fn start() -> Self {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/shop");
        let options = FleetOptions {
            clusters: &[CLUSTER, SECOND_CLUSTER],
            members: 3,
            repository: &examples,
        };
        let (dir, provider) = (TestDir::new("browser").unwrap(), Port::reserve().unwrap());
        let secrets = dir.folder("regraft").unwrap();
        for (name, _, token) in PEOPLE {
            std::fs::write(secrets.join(name), token).unwrap();
        }
        std::fs::write(secrets.join("client-secret"), "only-for-tests").unwrap();
        let edit = |id, config: String| with_dashboard(id, &config, provider.number());
        let mut fleet = Fleet::start_edited(dir, &options, &edit).unwrap();
        let person = fleet.git.work_clone(&Author::named("Dana Developer"));
        let person = person.unwrap();
        configure(&person);
        let logs = fleet.cluster(CLUSTER).serve_logs(
            &["listening on :8080", "GET /products 200 <b>12ms</b>"],
            &["panic: no such table"],
        );
        logs.unwrap();
        Self {
            crowd: None,
            _metrics: measure(&mut fleet),
            fleet,
            person,
            provider,
        }
    }

    pub(crate) fn dir(&self) -> &Path {
        self.fleet.dir()
    }

    pub(crate) fn description(&self) -> Value {
        json!({
            "members": ([1, 2, 3].map(|id| self.fleet.installation().http(id))),
            "tokens": {"operator": PEOPLE[0].2, "viewer": PEOPLE[1].2},
            "issuer": issuer(self.provider.number()),
        })
    }

    pub(crate) fn perform(&mut self, request: Request) -> Result<String, Error> {
        let done = |()| String::new();
        match request {
            Request::Commit {
                file,
                from,
                to,
                subject,
            } => {
                self.person.pull()?;
                self.person.replace(&file, &from, &to)?;
                self.person.publish(&subject)
            }
            Request::Rewrite => {
                self.person.pull()?;
                self.person.git(["commit", "--amend", "-m", "Reworded"])?;
                self.person.force_push().map(done)
            }
            Request::Regraft(words) => {
                let words: Vec<&str> = words.iter().map(String::as_str).collect();
                self.fleet.installation().regraft(&words)
            }
            Request::Verified => self.fleet.wait_verified(SETTLE_BOUND).map(done),
            Request::Kill(id) => {
                self.fleet.member(id).kill();
                Ok(String::new())
            }
            Request::Restart(id) => self.fleet.member(id).restart().map(done),
            Request::Crowd => {
                let dir = self.fleet.dir().join("crowd");
                let crowd = self
                    .crowd
                    .take()
                    .map_or_else(|| Crowd::start(&dir, 100, 100), Ok)?;
                let crowd = self.crowd.insert(crowd);
                crowd.installation.regraft(&["dashboard", "-o", "json"])
            }
        }
    }
}

/// Member 2 offers single sign-on too. The sessions of member 3 are short.
fn with_dashboard(id: u64, config: &str, provider: u16) -> String {
    let mut config: Value = serde_json::from_str(config).unwrap();
    let tokens =
        PEOPLE.map(|(name, role, _)| json!({"name": name, "role": role, "tokenFile": name}));
    let mut dashboard = json!({"tokens": tokens});
    if id == 2 {
        let address = config["listen"]["http"].as_str().unwrap();
        dashboard["url"] = json!(format!("http://{address}"));
        dashboard["oidc"] = json!({
            "issuer": issuer(provider),
            "clientId": "regraft",
            "clientSecretFile": "client-secret",
            "roles": {"operator": {"groups": ["sre"]}},
        });
    }
    if id == 3 {
        dashboard["sessionDuration"] = json!("4s");
    }
    config["dashboard"] = dashboard;
    config["teams"] =
        json!([{"name": "sre", "users": ["token/ada"], "role": "operator", "logs": true}]);
    config.to_string()
}

/// To a browser, `localhost` is another site than the members' `127.0.0.1`.
fn issuer(port: u16) -> String {
    format!("http://localhost:{port}")
}

/// Short times, and a route to storefront. regraft only proposes the repairs of payments and catalog.
fn configure(person: &WorkClone) {
    let file = ".regraft/applications.yaml";
    let text = person.read(file).unwrap();
    let applications = text.split_inclusive("---\n").map(|application| {
        let is_one_of = |names: [&str; 2]| {
            names
                .iter()
                .any(|name| application.contains(&format!("name: {name}")))
        };
        let clusters = if is_one_of(["cart", "payments"]) {
            "[eu-west, us-east]"
        } else {
            "[eu-west]"
        };
        let mode = if is_one_of(["catalog", "payments"]) {
            "mode: propose"
        } else {
            "mode: auto"
        };
        application
            .replace("[eu-west, us-east, ap-south]", clusters)
            .replace("mode: auto", mode)
    });
    let text: String = applications.collect();
    person.write(file, &text).unwrap();
    person
        .write("apps/storefront/ingress.yaml", INGRESS)
        .unwrap();
    person.write(".regraft/policies.yaml", POLICY).unwrap();
    person.publish("Configure the shop").unwrap();
}

/// The three pods of storefront have a daily wave, and had a burst five hours ago.
fn measure(fleet: &mut Fleet) -> (Load, Prometheus) {
    let now_s = unix_time_s();
    let rate = |at_s: i64| {
        let ago_s = f64::from(i32::try_from(now_s - at_s).unwrap());
        let wave = 7.0 * (TAU * ago_s / f64::from(DAY_S)).sin();
        let noise = 0.8 * (ago_s / 431.0).sin() + 0.6 * (ago_s / 173.0).sin();
        let is_burst = (18_000.0..19_500.0).contains(&ago_s);
        20.0 + wave + noise + if is_burst { 35.0 } else { 0.0 }
    };
    let past = Past::of(
        Duration::from_secs(u64::from(3 * DAY_S)),
        Duration::from_secs(60),
    );
    let pods = ["aaaaa", "bbbbb", "ccccc"].map(|it| format!("storefront-5d4f9-{it}"));
    let past = pods
        .iter()
        .fold(past, |past, pod| past.pod(("storefront", pod), rate));
    let dir = fleet.dir().to_owned();
    let plane = fleet.cluster(CLUSTER);
    let prometheus = Prometheus::start(&dir, plane, SCRAPES, Some(&past)).unwrap();
    prometheus.publish(plane).unwrap();
    let pods = ("storefront", "app.kubernetes.io/name=storefront");
    (Load::start(plane, pods, 3.0 * rate(now_s)), prometheus)
}
