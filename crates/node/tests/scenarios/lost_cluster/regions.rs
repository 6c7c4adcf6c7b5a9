//! Three clusters on slow links, each with a member, and default times. The leader's region dies while a release fails.

use super::{PER_POD, reroute, wait_for_report, with_port, with_replicas};
use crate::folder_with;
use regraft_testbed::alongside::isolation;
use regraft_testbed::fleet::list;
use regraft_testbed::wan::{Links, Site, Tunnel, Wan};
use regraft_testbed::{
    Author, Fleet, FleetOptions, Flow, Inbox, Link, Prometheus, Reply, Stopwatch, TestDir, wait,
};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

/// In the order of the members and of the sites, which is that of the alphabet.
const CLUSTERS: [&str; 3] = ["ap", "eu", "us"];
const SERVICES: usize = 20;
/// The one whose release fails.
const BROKEN: &str = "service-07";
/// Git runs in none of the three regions.
const GIT_ROUND_TRIP: Duration = Duration::from_millis(150);
/// Each of the waits includes the default `verifyFor` of five minutes at most once.
const BOUND: Duration = Duration::from_secs(9 * 60);
/// Asking costs a process, and the three clusters need the processor.
const ASK_INTERVAL: Duration = Duration::from_secs(2);

/// The paths from each member to the other regions and to Git.
struct Network {
    tunnels: Mutex<Vec<Tunnel>>,
    /// All members share it, because they must agree on the repository's address.
    to_git: OnceLock<Link>,
    wan: Arc<Wan>,
    dir: PathBuf,
}

#[test]
#[ignore = "needs a network namespace"]
fn the_leaders_region_dies_while_a_release_fails() {
    isolation::test_in_namespace(|| {
        let names = Vec::from_iter((1..=SERVICES).map(|number| format!("service-{number:02}")));
        let (seed, dir) = (repository(&names), TestDir::new("lost-region").unwrap());
        let network = Network::start(dir.path());
        let accepted = json!({"status": "success"}).to_string();
        let inbox = Inbox::start(move |_| Reply::Status(202, accepted.clone())).unwrap();
        let options = FleetOptions {
            clusters: &CLUSTERS,
            members: 3,
            repository: seed.path(),
        };
        let configure = |id, config: String| network.configure(id, &config, &inbox.url("/pager"));
        let mut fleet = Fleet::start_edited(dir, &options, &configure).unwrap();
        let know = |plane| {
            let workloads = names.iter().map(|name| ("default", name.as_str()));
            Prometheus::start_knowing(
                (&network.dir, plane),
                (1, Duration::from_secs(30)),
                workloads,
                PER_POD,
            )
            .unwrap()
        };
        let _metrics = Vec::from_iter(fleet.clusters().map(know));
        wait_for(
            &fleet,
            "everything is verified",
            "applications",
            |targets| {
                list(targets)
                    .filter(|target| target["verified"].is_string())
                    .count()
                    == 3 * SERVICES
            },
        );
        wait_for_report(&fleet, BOUND);

        let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
        person
            .replace(
                &format!("{BROKEN}/all.yaml"),
                &format!("{BROKEN}:1"),
                &format!("{BROKEN}:crash-2"),
            )
            .unwrap();
        let release = person.publish("Release version 2").unwrap();
        wait_for(&fleet, "the release arrives", "applications", |targets| {
            list(targets)
                .filter(|target| target["name"] == BROKEN)
                .all(|target| target["revision"] == *release)
        });
        let leader = fleet.leader().unwrap();
        let lost = CLUSTERS[leader - 1];
        network.cut_off(Site::ALL[leader - 1]);
        fleet.member(leader).kill();
        fleet.cluster(lost).kill();
        let loss = Stopwatch::start();

        let repository = fleet.git.repository();
        let commits = |action| {
            repository
                .commits_with_trailer("Regraft-Action", action)
                .unwrap()
        };
        let first = || commits("failover").pop().ok_or("no commit yet".to_owned());
        let failover = wait::until_every(
            Duration::from_millis(500),
            "regraft commits replicas",
            BOUND,
            first,
        )
        .unwrap();
        println!(
            "from the loss of {lost} to the commit of replicas: {:.1} s",
            loss.seconds()
        );
        let incidents = wait_for(&fleet, "both repairs end", "incidents", |incidents| {
            list(incidents).any(|incident| incident["class"] != "Failover")
                && list(incidents).all(|incident| incident["phase"] == "Ended")
        });
        println!("{}", repository.show(&failover).unwrap());

        assert!(
            list(&incidents).all(|incident| incident["outcome"]["kind"] == "Verified"),
            "{incidents:#}"
        );
        assert_eq!(
            (commits("rollback").len(), commits("failover").len()),
            (1, 1)
        );
        for plane in fleet.clusters().filter(|plane| plane.name() != lost) {
            let deployments = plane
                .api()
                .get("/apis/apps/v1/namespaces/default/deployments")
                .unwrap();
            let ready = list(&deployments["items"]).map(|it| &it["status"]["readyReplicas"]);
            assert_eq!(Vec::from_iter(ready), [3; SERVICES], "in {}", plane.name());
        }
        let events = Vec::from_iter(inbox.letters("/pager").iter().map(|letter| letter.json()));
        let pages = events
            .iter()
            .filter(|event| event["event_action"] == "trigger");
        let pages = Vec::from_iter(pages.map(|page| page["payload"]["summary"].to_string()));
        assert!(pages.len() == 1 && pages[0].contains(lost), "{pages:#?}");
        network.wan.check().unwrap();
    });
}

fn repository(names: &[String]) -> TestDir {
    let resource = |kind: &str, name: &str, spec: &str| {
        format!(
            "---\napiVersion: regraft.dev/v1alpha1\nkind: {kind}\nmetadata:\n  name: {name}\nspec:\n{spec}"
        )
    };
    let mut settings = resource(
        "Policy",
        "default",
        "  failover:\n    clusters: [ap, eu, us]\n",
    );
    settings.extend(CLUSTERS.map(|name| {
        format!(
            "---\n{{apiVersion: regraft.dev/v1alpha1, kind: Cluster, metadata: {{name: {name}}}}}\n"
        )
    }));
    let application = |name: &String| {
        resource(
            "Application",
            name,
            &format!("  path: {name}\n  clusters: [ap, eu, us]\n  mode: auto\n"),
        )
    };
    let serving = format!(
        "    metadata:\n      annotations: {{testbed.regraft.dev/requests: '{}'}}\n",
        0.95 * PER_POD
    );
    let manifest = |name: &String| {
        (
            format!("{name}/all.yaml"),
            with_replicas(name, 2).replace("    metadata:\n", &serving),
        )
    };
    let mut files = Vec::from_iter(names.iter().map(manifest));
    files.push((".regraft/settings.yaml".to_owned(), settings));
    files.push((
        super::APPLICATIONS.to_owned(),
        names.iter().map(application).collect(),
    ));
    folder_with(
        "lost-region-seed",
        &Vec::from_iter(
            files
                .iter()
                .map(|(path, text)| (path.as_str(), text.as_str())),
        ),
    )
}

fn wait_for(fleet: &Fleet, what: &str, kind: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    let found = wait::until_every(ASK_INTERVAL, what, BOUND, || {
        let answer = fleet
            .ask_any(&["get", kind])
            .map_err(|error| error.to_string())?;
        if is_so(&answer) {
            Ok(answer)
        } else {
            Err(format!("{answer:#}"))
        }
    });
    found.unwrap()
}

impl Network {
    fn start(dir: &Path) -> Self {
        std::fs::write(dir.join("routing-key"), "only-for-tests").unwrap();
        Self {
            tunnels: Mutex::default(),
            to_git: OnceLock::new(),
            wan: Arc::new(Wan::start(Links::REGIONS).unwrap()),
            dir: dir.to_owned(),
        }
    }

    /// Places a member in its region.
    fn configure(&self, id: u64, config: &str, pager: &str) -> String {
        let mut config: Value = serde_json::from_str(config).unwrap();
        let own = usize::try_from(id).unwrap() - 1;
        config["network"] = json!("regions");
        config["member"]["runsIn"] = json!(CLUSTERS[own]);
        let pager = json!({"url": pager, "routingKeyFile": self.dir.join("routing-key")});
        config["notifications"] = json!({"receivers": [{"name": "pager", "pagerduty": pager}]});
        for (index, other) in (0..3).filter(|other| *other != own).enumerate() {
            let lead = |port| self.tunnel([Site::ALL[own], Site::ALL[other]], port);
            with_port(&mut config["peers"][index]["raft"], lead);
            with_port(&mut config["peers"][index]["admin"], lead);
            reroute(
                &mut config["clusters"][other],
                &self
                    .dir
                    .join(format!("{id}-{}.kubeconfig", CLUSTERS[other])),
                lead,
            );
        }
        let repository = config["repositories"][0].as_object_mut().unwrap();
        repository.remove("pollInterval");
        let (origin, name) = repository["url"]
            .as_str()
            .unwrap()
            .rsplit_once('/')
            .unwrap();
        let (mut origin, name) = (json!(origin), name.to_owned());
        with_port(&mut origin, |port| self.link_to_git(port));
        repository["url"] = json!(format!("{}/{name}", origin.as_str().unwrap()));
        config.to_string()
    }

    fn tunnel(&self, sites: [Site; 2], port: u16) -> u16 {
        let tunnel = Tunnel::start(&self.wan, sites, port).unwrap();
        let port = tunnel.port();
        self.tunnels.lock().unwrap().push(tunnel);
        port
    }

    fn link_to_git(&self, port: u16) -> u16 {
        let link = self.to_git.get_or_init(|| Link::start(port).unwrap());
        link.set_round_trip(GIT_ROUND_TRIP);
        link.port()
    }

    /// Nothing answers from there any more, not even with a reset.
    fn cut_off(&self, site: Site) {
        let tunnels = self.tunnels.lock().unwrap();
        for tunnel in tunnels.iter().filter(|tunnel| tunnel.sites.contains(&site)) {
            tunnel.set(Flow::Hanging);
        }
    }
}
