//! Three members tell of two incidents. At first they cannot write memos. Later the leader dies while the chat hangs and the
//! pager refuses. One receiver hangs all the time.

use super::{BOUND, SECRET, accept, accepted, cut_off, receivers, wait_letter};
use regraft_model::Timestamp;
use regraft_outbound::{Client, Method, Request};
use regraft_testbed::fleet::newest_incident;
use regraft_testbed::{
    Alertmanager, Author, Fleet, FleetOptions, Inbox, Port, Reply, TestDir, WorkClone, wait,
};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const CLUSTER: &str = "eu-west";

struct Stage {
    fleet: Fleet,
    person: WorkClone,
    inbox: Inbox,
    alertmanager: Alertmanager,
    /// Whether the chat hangs at a proposal, and the pager refuses it.
    is_outage: Arc<AtomicBool>,
    /// The configuration with which member 3 reaches the others.
    third: String,
    _nowhere: [Port; 3],
}

#[test]
fn nothing_is_lost_and_nothing_doubled_when_the_leader_dies_while_receivers_fail() {
    let mut stage = Stage::start();
    let escalation = stage.a_page_goes_out_without_memos();
    stage.the_third_member_joins();
    let proposal = stage.the_leader_dies_during_a_page();
    stage.an_approval_and_a_recovery_resolve_the_pages(&proposal, &escalation);
    stage.each_change_was_told_once(&proposal, &escalation);
}

impl Stage {
    fn start() -> Self {
        let dir = TestDir::new("notify").unwrap();
        let is_outage = Arc::new(AtomicBool::new(false));
        let outage = Arc::clone(&is_outage);
        let inbox = Inbox::start(move |letter| {
            let is_hit =
                outage.load(Ordering::SeqCst) && letter.json().to_string().contains("proposes");
            match letter.path().split('/').nth(1) {
                Some("teams") => Reply::Hang,
                Some("chat") if is_hit => Reply::Hang,
                Some("pager") if is_hit => Reply::Status(503, String::new()),
                _ => accept(letter),
            }
        });
        let inbox = inbox.unwrap();
        let alertmanager = Alertmanager::start(dir.path()).unwrap();
        let mut receivers = receivers(dir.path(), &inbox);
        receivers.push(json!({"name": "alerts", "alertmanager": {"urls": [alertmanager.url(), inbox.url("/second")]}}));
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/shop");
        let options = FleetOptions {
            clusters: &[CLUSTER],
            members: 3,
            repository: &examples,
        };
        let (third, nowhere) = (
            RefCell::default(),
            [(); 3].map(|()| Port::reserve().unwrap()),
        );
        let fleet = Fleet::start_edited(dir, &options, &|id, config| {
            let mut config: Value = serde_json::from_str(&config).unwrap();
            config["notifications"] = json!({"receivers": receivers});
            config["dashboard"] = json!({"url": "http://127.0.0.1:7301"});
            if id == 3 {
                third.replace(config.to_string());
                cut_off(&mut config, &nowhere);
            }
            config.to_string()
        });
        let fleet = fleet.unwrap();
        let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
        let file = ".regraft/applications.yaml";
        let text = person
            .read(file)
            .unwrap()
            .replace("[eu-west, us-east, ap-south]", "[eu-west]");
        let (others, payments) = text.split_at(text.find("name: payments").unwrap());
        person
            .write(
                file,
                &(others.to_owned() + &payments.replacen("mode: auto", "mode: propose", 1)),
            )
            .unwrap();
        person
            .replace(".regraft/policies.yaml", "verifyFor: 8s", "verifyFor: 2s")
            .unwrap();
        person
            .replace(".regraft/policies.yaml", "confirmFor: 3s", "confirmFor: 1s")
            .unwrap();
        person.publish("One cluster, and short times").unwrap();
        fleet.wait_verified(BOUND).unwrap();
        Self {
            fleet,
            person,
            inbox,
            alertmanager,
            is_outage,
            third: third.take(),
            _nowhere: nowhere,
        }
    }

    fn a_page_goes_out_without_memos(&mut self) -> String {
        let fault = "testbed.regraft.dev/fault=crash";
        let annotate = [
            "-n",
            "cart",
            "annotate",
            "pods",
            "--all",
            fault,
            "--overwrite",
        ];
        self.fleet.cluster(CLUSTER).kubectl(annotate).unwrap();
        wait_letter(&self.inbox, "/pager", &["cart needs attention"]);
        assert!(self.logs().contains("cannot record sent notifications"));
        self.incident("cart")["id"].as_str().unwrap().to_owned()
    }

    fn the_third_member_joins(&mut self) {
        let third = self.fleet.member(3);
        third.kill();
        std::fs::write(third.config(), &self.third).unwrap();
        third.restart().unwrap();
        let answers = || {
            self.fleet
                .ask(3, &["get", "incidents"])
                .map_err(|it| it.to_string())
        };
        wait::until("member 3 has joined", BOUND, answers).unwrap();
    }

    #[expect(clippy::print_stdout, reason = "times are shown, never asserted")]
    fn the_leader_dies_during_a_page(&mut self) -> String {
        self.is_outage.store(true, Ordering::SeqCst);
        let file = "apps/payments/deployment.yaml";
        let good = self.person.read(file).unwrap();
        let image = good
            .lines()
            .find_map(|it| it.trim().strip_prefix("image: "))
            .unwrap();
        self.person
            .replace(file, image, "registry.example.com/shop/payments:nopull-1")
            .unwrap();
        self.person.publish("payments: tell <!channel>").unwrap();
        for path in ["/hook", "/pager", "/chat", "/second"] {
            wait_letter(
                &self.inbox,
                path,
                &["proposes to roll back payments", "by alice"],
            );
        }
        let leader = self.fleet.leader().unwrap();
        self.wait_metrics(
            leader,
            &[
                r#"regraft_notifications_due{receiver="hook"} 0"#,
                r#"regraft_notifications_due{receiver="pager"} 1"#,
                r#"regraft_notifications_total{receiver="pager",outcome="delivered"} 1"#,
            ],
        );
        let refreshes = accepted(&self.inbox, "/second", "cart needs attention").len();
        self.fleet.member(leader).kill();
        self.is_outage.store(false, Ordering::SeqCst);

        wait_letter(&self.inbox, "/chat", &["proposes", "may be a repeat"]);
        let leader = self.fleet.leader().unwrap();
        self.wait_metrics(
            leader,
            &[r#"regraft_notifications_total{receiver="pager",outcome="delivered"} 1"#],
        );
        let is_refreshed = || match accepted(&self.inbox, "/second", "cart needs attention").len() {
            count if count > refreshes => Ok(()),
            count => Err(format!("{count} requests")),
        };
        wait::until(
            "the new leader keeps the older alert firing",
            BOUND,
            is_refreshed,
        )
        .unwrap();
        let incident = self.incident("payments");
        let opened_at = Timestamp::parse_rfc3339(incident["openedAt"].as_str().unwrap()).unwrap();
        for path in ["/hook", "/chat", "/second"] {
            let arrived = wait_letter(&self.inbox, path, &["payments"]).at.as_millis();
            println!(
                "{path}: {} ms after openedAt",
                i64::try_from(arrived).unwrap() - opened_at.0
            );
        }
        incident["id"].as_str().unwrap().to_owned()
    }

    fn an_approval_and_a_recovery_resolve_the_pages(&mut self, proposal: &str, escalation: &str) {
        let labels = |application: &str, incident: &str| {
            json!({
                "alertname": "RegraftIncident", "source": "regraft", "trio": "testbed", "severity": "critical",
                "application": application, "namespace": application, "cluster": CLUSTER, "incident": incident,
            })
        };
        self.wait_alerts(&[labels("cart", escalation), labels("payments", proposal)]);
        let hash = self.incident("payments")["plan"]["diffHash"]
            .as_str()
            .unwrap()
            .to_owned();
        self.fleet
            .installation()
            .regraft(&["approve", proposal, "--diff", &hash])
            .unwrap();
        wait_letter(&self.inbox, "/pager", &["resolve", proposal]);
        assert_eq!(
            accepted(&self.inbox, "/pager", escalation).len(),
            1,
            "cart is still broken"
        );
        let delete = [
            "-n",
            "cart",
            "delete",
            "pods",
            "--all",
            "--grace-period",
            "0",
            "--force",
        ];
        self.fleet.cluster(CLUSTER).kubectl(delete).unwrap();
        wait_letter(&self.inbox, "/pager", &["resolve", escalation]);
        for (path, end) in [
            ("/chat", "The escalation of cart is over"),
            ("/chat", "rolled back payments, and verified it"),
            ("/hook", "dev.regraft.incident.resolved"),
            ("/hook", "dev.regraft.incident.ended"),
        ] {
            wait_letter(&self.inbox, path, &[end]);
        }
        self.wait_alerts(&[]);
    }

    fn each_change_was_told_once(&self, proposal: &str, escalation: &str) {
        let events = accepted(&self.inbox, "/hook", "");
        let ids: Vec<&str> = events.iter().map(|it| it["id"].as_str().unwrap()).collect();
        assert_eq!(ids.len(), BTreeSet::from_iter(&ids).len(), "{ids:#?}");
        for incident in [proposal, escalation] {
            let events = accepted(&self.inbox, "/pager", incident);
            let actions: Vec<&Value> = events.iter().map(|it| &it["event_action"]).collect();
            assert_eq!(actions, ["trigger", "resolve"]);
            assert_eq!(events[0]["dedup_key"], events[1]["dedup_key"]);
            let link = events[0]["links"][0]["href"].as_str().unwrap();
            assert!(link.ends_with(&format!("/incidents/{incident}")), "{link}");
        }
        for headline in [
            "cart needs attention",
            "proposes to roll back",
            "cart is over",
            "and verified it",
        ] {
            assert_eq!(
                accepted(&self.inbox, "/chat", headline).len(),
                1,
                "{headline}"
            );
        }
        let logs = self.logs();
        assert_eq!(logs.matches("answers 503").count(), 1, "{logs}");
        assert!(!logs.contains(SECRET));
    }

    fn incident(&self, application: &str) -> Value {
        let newest = |all: &Value| {
            newest_incident(all, application)
                .cloned()
                .ok_or_else(String::new)
        };
        self.fleet
            .wait_for("it has an incident", BOUND, &["get", "incidents"], newest)
            .unwrap()
    }

    fn logs(&self) -> String {
        let members = self.fleet.installation().members();
        members
            .map(|it| std::fs::read_to_string(it.log()).unwrap())
            .collect()
    }

    fn wait_alerts(&self, expected: &[Value]) {
        let look = || {
            let alerts = self.alertmanager.alerts().unwrap();
            let mut labels: Vec<Value> = alerts.iter().map(|it| it["labels"].clone()).collect();
            labels.sort_by_key(|it| it["application"].to_string());
            (labels == expected)
                .then_some(())
                .ok_or_else(|| format!("{labels:?}"))
        };
        wait::until("Alertmanager has the alerts", BOUND, look).unwrap();
    }

    fn wait_metrics(&self, member: usize, lines: &[&str]) {
        let http = self
            .fleet
            .installation()
            .http(member.try_into().unwrap())
            .unwrap();
        let request = Request::new(Method::GET, format!("{http}/metrics").parse().unwrap());
        let look = || {
            let text = String::from_utf8(Client::default().send(&request).unwrap().body).unwrap();
            let ours: Vec<&str> = text
                .lines()
                .filter(|it| it.starts_with("regraft_notifications"))
                .collect();
            lines
                .iter()
                .all(|it| ours.contains(it))
                .then_some(())
                .ok_or_else(|| ours.join("\n"))
        };
        wait::until("the metrics show it", BOUND, look).unwrap();
    }
}
