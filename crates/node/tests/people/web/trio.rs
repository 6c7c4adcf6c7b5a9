//! Three members and a cluster: people follow two incidents, decide on them, and lose members.

use data_encoding::BASE64;
use regraft_testbed::dashboard::{Events, Reply, Visitor};
use regraft_testbed::fleet::list;
use regraft_testbed::{Author, Fleet, FleetOptions, TestDir, WorkClone, wait};
use regraft_web::ROUTES;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

const BOUND: Duration = Duration::from_secs(90);
const TOKEN: &str = "only-for-tests-of-an-operator-0123456789";
const POLICY: &str = "apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: { name: demo }
spec: { confirmFor: 2s, verifyFor: 3s, cooldown: 0s }
";

const SECRET_FILE: &str = "apps/storefront/login.yaml";
/// In the first release, in the bad one, and in Git alone.
const PASSWORDS: [&str; 3] = ["first-for-tests", "second-for-tests", "third-for-tests"];

struct Stage {
    fleet: Fleet,
    person: WorkClone,
    /// Signed in at member 1.
    ada: Visitor,
}

#[test]
fn people_follow_and_decide_at_any_member_while_members_are_lost() {
    let mut stage = Stage::start();
    stage.every_member_shows_the_fleet_and_what_only_one_of_them_knows();
    let incidents = stage.an_open_page_hears_of_new_incidents();
    regraft_testbed::one_by_one! {
        stage.a_veto_needs_a_reason_and_the_audit_names_the_person(&incidents["catalog"]);
        stage.an_approval_names_the_diff(&incidents["storefront"]);
        stage.no_route_shows_the_value_of_a_secret(&incidents["storefront"]);
        stage.pages_of_the_audit_join_up();
        stage.a_link_works_once_among_all_members();
        stage.a_session_outlives_its_member_and_ends_everywhere();
        stage.a_member_without_a_majority_lets_people_look();
    }
}

impl Stage {
    fn start() -> Self {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/shop");
        let options = FleetOptions {
            clusters: &["eu-west"],
            members: 3,
            repository: &examples,
        };
        let dir = TestDir::new("web").unwrap();
        std::fs::write(dir.folder("regraft").unwrap().join("ada"), TOKEN).unwrap();
        let edit = |_, config: String| {
            let mut config: Value = serde_json::from_str(&config).unwrap();
            let token = json!({"name": "ada", "role": "operator", "tokenFile": "ada"});
            config["dashboard"] = json!({"tokens": [token]});
            config.to_string()
        };
        let fleet = Fleet::start_edited(dir, &options, &edit).unwrap();
        let person = fleet.git.work_clone(&Author::named("dana")).unwrap();
        let file = ".regraft/applications.yaml";
        let text = person.read(file).unwrap();
        let text = text.replace("[eu-west, us-east, ap-south]", "[eu-west]");
        let text = text.replace("mode: auto", "mode: propose");
        person.write(file, &text).unwrap();
        person.write(".regraft/policies.yaml", POLICY).unwrap();
        person.write(SECRET_FILE, &secret(PASSWORDS[0])).unwrap();
        person.publish("Propose repairs in one cluster").unwrap();
        // The first leader may take all applications, and spreads them seconds later. Their new members then connect.
        let are_spread = |found: &Value| {
            let members: BTreeSet<_> = list(found)
                .filter_map(|row| row["member"].as_u64())
                .collect();
            (members.len() == 3).then_some(()).ok_or(found.to_string())
        };
        fleet
            .wait_for(
                "each member has an application",
                BOUND,
                &["get", "applications"],
                are_spread,
            )
            .unwrap();
        fleet.wait_verified(BOUND).unwrap();
        let ada = Visitor::default();
        let mut stage = Self { fleet, person, ada };
        stage.ada = stage.signed_in(1);
        stage
    }

    fn every_member_shows_the_fleet_and_what_only_one_of_them_knows(&mut self) {
        let all = self.fleet.ask_any(&["get", "applications"]).unwrap();
        for id in 1..=3 {
            let is_ready = |clusters: &Value| clusters["items"][0]["connection"] == "Ready";
            self.wait(id, "clusters?search=eu-west", is_ready);
        }
        for id in 1..=3 {
            let overview = self.read(id, "overview");
            assert_eq!(overview["targets"], list(&all).count(), "{overview}");
            assert_eq!(overview["member"], id);
            let objects = self.read(id, "applications/storefront/objects");
            let mut kinds = list(&objects["objects"]).map(|it| &it["kind"]);
            assert!(kinds.any(|it| it == "Deployment"), "{objects}");
            let service = self.read(id, "services/storefront/storefront?cluster=eu-west");
            assert_eq!(
                service["service"]["name"], "storefront/storefront",
                "{service}"
            );
            let drift = self.read(id, "applications/storefront/drift");
            assert_eq!(drift["outcome"], "Same", "{drift}");
        }
        for (path, meant) in [
            ("applications/storefrnt", "did you mean `storefront`"),
            (
                "applications/storefront/drift?cluster=eu-wst",
                "did you mean `eu-west`",
            ),
        ] {
            let refused = self.get(1, path);
            assert!(
                refused.status == 404 && refused.text.contains(meant),
                "{refused:?}"
            );
        }
    }

    /// Gives their ids by application.
    fn an_open_page_hears_of_new_incidents(&mut self) -> BTreeMap<String, String> {
        let mut events = self.events(&self.ada, 2);
        for application in ["storefront", "catalog"] {
            let file = format!("apps/{application}/deployment.yaml");
            let text = self.person.read(&file).unwrap();
            let line = text.lines().find(|it| it.contains("image: ")).unwrap();
            let crashing = format!("{}:crash", line.rsplit_once(':').unwrap().0);
            self.person.replace(&file, line, &crashing).unwrap();
        }
        self.person
            .write(SECRET_FILE, &secret(PASSWORDS[1]))
            .unwrap();
        self.person.publish("Ship <b>2.0</b>").unwrap();
        let mut incidents = BTreeMap::new();
        while incidents.len() < 2 {
            let changed = next(&mut events, |_, it| it["opened"][0].is_object());
            let text = |value: &Value| value.as_str().unwrap().to_owned();
            let opened = list(&changed["opened"]);
            incidents.extend(opened.map(|it| (text(&it["application"]), text(&it["id"]))));
        }
        self.wait(2, "overview", |it| it["needsPersonCount"] == 2);
        let worst = self.read(2, "targets?limit=2");
        let worst = list(&worst["items"]).map(|it| format!("{} {}", it["name"], it["state"]));
        let worst = worst.collect::<Vec<_>>().join(", ").replace('"', "");
        assert_eq!(worst, "catalog failing, storefront failing");
        incidents
    }

    fn a_veto_needs_a_reason_and_the_audit_names_the_person(&mut self, id: &str) {
        let veto = format!("incidents/{id}/veto");
        let refused = self.post(3, &veto, json!({"reason": " "}));
        assert!(refused.status == 400 && refused.text.contains("needs a reason"));
        assert_eq!(
            self.post(3, &veto, json!({"reason": "I mend it"})).status,
            200
        );
        let history = "audit?application=catalog&search=token/ada";
        let history = self.wait(3, history, |it| it["items"][0].is_object());
        assert_eq!(history["items"][0]["actor"], "token/ada");
        assert!(history.to_string().contains("I mend it"), "{history}");
    }

    fn an_approval_names_the_diff(&mut self, id: &str) {
        let page = format!("incidents/{id}");
        let told = self.wait(2, &page, |it| {
            it["story"]["suspects"][0]["subject"] == "Ship <b>2.0</b>"
        });
        let repair = &told["story"]["repair"];
        assert!(
            repair["diff"].as_str().unwrap().contains(":crash"),
            "{told}"
        );
        assert_eq!(told["targets"][0]["cluster"], "eu-west");
        let approve = format!("{page}/approve");
        let refused = self.post(2, &approve, json!({"diffHash": "0".repeat(64)}));
        assert_eq!(
            (refused.status, &refused.json()["reason"]),
            (409, &json!("DiffChanged"))
        );
        let approved = self.post(2, &approve, json!({"diffHash": repair["diffHash"]}));
        assert_eq!(approved.status, 200, "{approved:?}");
        let told = self.wait(2, &page, |it| it["story"]["repair"]["commit"].is_string());
        let repair = &told["story"]["repair"];
        assert!(repair["decidedBy"].as_str().unwrap().contains("token/ada"));
        let audit = self.fleet.ask_any(&["audit"]).unwrap();
        assert!(list(&audit).any(|it| it["actor"] == "token/ada" && it["subject"] == id));
        let is_applied = |it: &Value| {
            let newest = &it["revisions"][0];
            newest["commit"]["subject"] == repair["subject"] && newest["applied"] == 1
        };
        let application = self.wait(2, "applications/storefront", is_applied);
        assert_eq!(application["incidents"][0]["id"], id);
    }

    fn no_route_shows_the_value_of_a_secret(&mut self, id: &str) {
        let suspended = self.post(2, "applications/storefront/suspend", json!({}));
        assert_eq!(suspended.status, 200, "{suspended:?}");
        self.person.pull().unwrap();
        self.person
            .write(SECRET_FILE, &secret(PASSWORDS[2]))
            .unwrap();
        self.person.publish("Change the password").unwrap();
        self.wait(2, "applications/storefront/drift", |it| {
            it.to_string().contains("(hidden, differs)")
        });
        self.wait(2, &format!("incidents/{id}"), |it| {
            it["story"]["repair"]["diff"]
                .to_string()
                .contains(SECRET_FILE)
        });
        let reads = ROUTES.iter().filter(|it| it.method == "GET");
        let paths = reads.filter_map(|it| it.path.strip_prefix("/api/"));
        for path in paths.filter(|it| *it != "stream") {
            let path = path.replace("{id}", id).replace("{workload}", "{name}");
            let path = path
                .replace("{name}", "storefront")
                .replace("/gate", "/gate?version=storefront:1")
                .replace("/manifest", "/manifest?object=secret/login");
            let reply = self.get(2, &path);
            // Ada has no right to logs, and a suspended application takes no rollback.
            let is_refused = path.ends_with("/logs") || path.ends_with("/rollback");
            assert_eq!(reply.status != 200, is_refused, "{path}: {reply:?}");
            let told = reply.text;
            for password in PASSWORDS {
                let forms = [password.to_owned(), BASE64.encode(password.as_bytes())];
                assert!(!forms.iter().any(|it| told.contains(it)), "{path}: {told}");
            }
        }
    }

    fn pages_of_the_audit_join_up(&mut self) {
        let (mut numbers, mut before) = (Vec::new(), Some(String::new()));
        while let Some(number) = before {
            let page = self.read(1, &format!("audit?limit=4&before={number}"));
            numbers.extend(list(&page["items"]).map(|it| it["number"].as_u64().unwrap()));
            before = page["next"].as_u64().map(|it| it.to_string());
        }
        assert!(numbers.len() > 8);
        assert_eq!(numbers, (1..=numbers[0]).rev().collect::<Vec<_>>());
    }

    fn a_link_works_once_among_all_members(&self) {
        let link = self.fleet.ask(1, &["dashboard", "--url", &self.url(2)]);
        let link = link.unwrap();
        let session = Visitor::default().open_link(&link).unwrap().json();
        assert!(session["name"].as_str().unwrap().starts_with("user/"));
        let again = Visitor::default().open_link(&link.replace(&self.url(2), &self.url(3)));
        assert_eq!(again.unwrap().json()["reason"], "LinkExpired");
    }

    fn a_session_outlives_its_member_and_ends_everywhere(&mut self) {
        let mut leaving = self.signed_in(1);
        let mut events = self.events(&leaving, 3);
        self.fleet.member(1).kill();
        let has_leader = |it: &Value| it["stale"] == false && it["leader"].as_u64() > Some(1);
        self.wait(2, "overview", has_leader);
        let sign_out = format!("{}/api/sign-out", self.url(2));
        let mut copy = leaving.clone();
        assert_eq!(leaving.post(&sign_out, &json!({})).unwrap().status, 200);
        let suspended = self.post(3, "applications/catalog/suspend", json!({}));
        assert_eq!(suspended.status, 200, "{suspended:?}");
        assert_eq!(
            next(&mut events, |name, _| name == "end")["reason"],
            "SessionEnded"
        );
        let refused = copy.get(&format!("{}/api/overview", self.url(3)));
        assert_eq!(refused.unwrap().status, 401);
    }

    fn a_member_without_a_majority_lets_people_look(&mut self) {
        let mut events = self.events(&self.ada, 3);
        self.fleet.member(2).kill();
        next(&mut events, |_, it| it["stale"] == true);
        let suspended = self.get(3, "applications/catalog");
        assert_eq!(suspended.header("regraft-stale"), Some("true"));
        assert_eq!(suspended.json()["suspension"]["actor"], "token/ada");
        self.ada = self.signed_in(3);
        assert_eq!(self.read(3, "overview")["stale"], true);
        let refused = self.post(3, "applications/catalog/resume", json!({}));
        assert_eq!(
            (refused.status, &refused.json()["reason"]),
            (503, &json!("NoLeader"))
        );
    }

    fn url(&self, id: u64) -> String {
        self.fleet.installation().http(id).unwrap()
    }

    fn signed_in(&self, id: u64) -> Visitor {
        let mut visitor = Visitor::default();
        let sign_in = format!("{}/api/sign-in", self.url(id));
        let reply = visitor.post(&sign_in, &json!({"token": TOKEN})).unwrap();
        assert_eq!(reply.status, 200, "{reply:?}");
        visitor
    }

    fn events(&self, visitor: &Visitor, id: u64) -> Events {
        let mut events = visitor.events(&self.url(id)).unwrap();
        assert_eq!(events.receive().unwrap().0, "beat");
        events
    }

    fn get(&mut self, id: u64, path: &str) -> Reply {
        let url = format!("{}/api/{path}", self.url(id));
        self.ada.get(&url).unwrap()
    }

    fn post(&mut self, id: u64, path: &str, body: Value) -> Reply {
        let url = format!("{}/api/{path}", self.url(id));
        self.ada.post(&url, &body).unwrap()
    }

    fn read(&mut self, id: u64, path: &str) -> Value {
        let reply = self.get(id, path);
        assert_eq!(reply.status, 200, "{path}: {}", reply.text);
        reply.json()
    }

    fn wait(&mut self, id: u64, path: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let shown = wait::until(path, BOUND, || {
            let document = self.read(id, path);
            holds(&document)
                .then(|| document.clone())
                .ok_or(document.to_string())
        });
        shown.unwrap_or_else(|error| panic!("{error}"))
    }
}

fn secret(password: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: login}}\nstringData: {{password: {password}}}\n"
    )
}

/// The data of the first wanted event.
fn next(events: &mut Events, is_wanted: impl Fn(&str, &Value) -> bool) -> Value {
    let found = wait::until_every(Duration::ZERO, "the event", BOUND, || {
        let (name, data) = events.receive().unwrap();
        is_wanted(&name, &data)
            .then(|| data.clone())
            .ok_or(format!("{name} {data}"))
    });
    found.unwrap_or_else(|error| panic!("{error}"))
}
