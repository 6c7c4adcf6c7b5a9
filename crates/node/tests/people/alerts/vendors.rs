//! The webhook templates of the manual, with a real member, API server and Git. The vendors are mocks written from their documents.

use super::stage::{BOUND, CLUSTER};
use regraft_testbed::fleet::newest_incident;
use regraft_testbed::{Author, Fleet, FleetOptions, Port, TestDir};
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;

const PAGE: &str = include_str!("../../../../../docs/integrate/vendors.md");
const TOKEN: &str = "of-vendors";

const CONFIGURATION: &str = "
{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {name: eu-west}}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: quick}
spec: {confirmFor: 1s, cooldown: 0s, verifyFor: 15s, alerts: [{name: Datadog}, {name: Dynatrace}, {name: NewRelic}]}
";
const APPLICATION: &str = "---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: NAME}
spec: {path: apps/NAME, namespace: NAME, clusters: [eu-west], policy: quick, mode: auto}
";
const MANIFEST: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: NAME}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: 'registry.example.com/NAME:1'}]
";

const VENDORS: [Vendor; 3] = [
    Vendor {
        heading: "Datadog",
        application: "cart",
        status: "$ALERT_TRANSITION",
        start: "Triggered",
        end: "Recovered",
        variables: &[
            ("$ID", "8112"),
            ("$ALERT_ID", "4711"),
            ("$ALERT_SCOPE", "kube_deployment:web, kube_namespace:cart"),
            ("$TAGS[kube_namespace]", "cart"),
            ("$TAGS[kube_deployment]", "web"),
            ("$TAGS[service]", ""),
        ],
    },
    Vendor {
        heading: "Dynatrace",
        application: "shop",
        status: "{State}",
        start: "OPEN",
        end: "RESOLVED",
        variables: &[
            ("{PID}", "-411_1700000000000V2"),
            ("{ProblemID}", "P-23111"),
        ],
    },
    Vendor {
        heading: "New Relic",
        application: "search",
        status: "{{json state}}",
        start: "\"ACTIVATED\"",
        end: "\"CLOSED\"",
        variables: &[
            (
                "{{json issueId}}",
                "\"0b9c41d7-52e6-4a38-9f10-7c3d5e8a6b21\"",
            ),
            ("{{#if accumulations.tag.namespace}}", ""),
            ("{{escape accumulations.tag.namespace.[0]}}", "search"),
            ("{{#if accumulations.tag.workload}}", ""),
            ("{{escape accumulations.tag.workload.[0]}}", "web"),
            ("{{/if}}", ""),
        ],
    },
];

/// A vendor that watches one application.
struct Vendor {
    /// Of its template in the manual.
    heading: &'static str,
    application: &'static str,
    /// The variable for the status. `start` and `end` are its values.
    status: &'static str,
    start: &'static str,
    end: &'static str,
    variables: &'static [(&'static str, &'static str)],
}

pub(super) fn play() {
    let port = Port::reserve().unwrap();
    let mut fleet = start(&port);
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    fleet.wait_verified(BOUND).unwrap();
    for vendor in &VENDORS {
        let name = vendor.application;
        let release = MANIFEST.replace("NAME:1", "NAME:2").replace("NAME", name);
        let file = format!("apps/{name}/web.yaml");
        person.pull().unwrap();
        person.write(&file, &release).unwrap();
        person.publish(&format!("Release {name}")).unwrap();
        wait_for_generation(&mut fleet, name, 2);

        vendor.notify(&port, vendor.start);
        let is_reverted = |incidents: &Value| {
            let newest = newest_incident(incidents, name);
            let reverted = newest.filter(|incident| incident["committed"].is_string());
            reverted.map(drop).ok_or_else(|| format!("{incidents:#}"))
        };
        fleet
            .wait_for("a revert", BOUND, &["get", "incidents"], is_reverted)
            .unwrap();
        wait_for_generation(&mut fleet, name, 3);

        vendor.notify(&port, vendor.end);
        let incident = fleet.wait_ended(name, BOUND).unwrap();
        assert_eq!(incident["class"], "AlertFiring", "{incident:#}");
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    }
}

impl Vendor {
    fn notify(&self, port: &Port, status: &str) {
        let heading = format!("\n### {}\n", self.heading);
        let (_, section) = PAGE.split_once(&heading).unwrap();
        let block = section.split("```").nth(1).unwrap();
        let (_, template) = block.split_once('\n').unwrap();
        let mut body = template.replace(self.status, status);
        for &(variable, value) in self.variables {
            body = body.replace(variable, value);
        }
        let length = body.len();
        let request = format!(
            "POST /v1/alerts HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: Bearer {TOKEN}\r\n\
             Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
        );
        let mut stream = TcpStream::connect(("127.0.0.1", port.number())).unwrap();
        stream.set_read_timeout(Some(BOUND)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert!(
            answer.starts_with("HTTP/1.1 202") && answer.contains("recorded"),
            "{body}\n{answer}"
        );
    }
}

fn start(port: &Port) -> Fleet {
    let dir = TestDir::new("vendors").unwrap();
    let repository = dir.path().join("seed");
    let write = |path: &str, text: &str| {
        let path = dir.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        path
    };
    let mut configuration = CONFIGURATION.to_owned();
    for vendor in &VENDORS {
        let name = vendor.application;
        configuration += &APPLICATION.replace("NAME", name);
        let file = format!("seed/apps/{name}/web.yaml");
        write(&file, &MANIFEST.replace("NAME", name));
    }
    write("seed/.regraft/fleet.yaml", &configuration);
    let sender = json!({"cluster": CLUSTER, "sends": "alerts", "tokenFile": write("token", TOKEN)});
    let receive = json!({"listen": format!("127.0.0.1:{}", port.number()), "senders": [sender]});
    let edit = |_, config: String| {
        let mut config: Value = serde_json::from_str(&config).unwrap();
        config["receive"] = receive.clone();
        config.to_string()
    };
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 1,
        repository: &repository,
    };
    Fleet::start_edited(dir, &options, &edit).unwrap()
}

fn wait_for_generation(fleet: &mut Fleet, namespace: &str, generation: u8) {
    let line = format!(
        "-n {namespace} wait deployment/web --for=jsonpath={{.status.observedGeneration}}={generation} --timeout=90s"
    );
    fleet.cluster(CLUSTER).kubectl(line.split(' ')).unwrap();
}
