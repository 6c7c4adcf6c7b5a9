//! The parts of the demo: clusters, a Git server, three members.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use regraft_testbed::{
    AuditMark, Author, ControlPlane, GitServer, HttpOptions, Installation, InstallationOptions,
    Load, Prometheus, WorkClone, start_fleet, wait,
};
use serde_json::Value;

use crate::facts::{Api, Facts, MemberUse};
use crate::story::Story;
use crate::surge::{Traffic, add_search};

/// The clusters of `tests/shop`.
pub(crate) const CLUSTERS: [&str; 3] = ["eu-west", "us-east", "ap-south"];
/// A cluster that joins them later.
pub(crate) const NEWCOMER: &str = "sa-east";
const MEMBERS: u64 = 3;
/// A new trio elects in well under two seconds; the rest is for a busy machine.
const LEADER_BOUND: Duration = Duration::from_secs(60);
/// The shortest that a member accepts: the demo has no webhook.
const POLL_INTERVAL_S: u64 = 1;
const MIB: f64 = 1024.0 * 1024.0;

/// Everything that runs. Members end first, clusters last.
pub(crate) struct World {
    pub(crate) regraft: Installation,
    pub(crate) git: GitServer,
    pub(crate) person: WorkClone,
    pub(crate) traffic: Traffic,
    /// What reaches other clusters, and who measures it there.
    pub(crate) loads: Vec<Load>,
    pub(crate) prometheus: Vec<Prometheus>,
    pub(crate) newcomer: ControlPlane,
    pub(crate) clusters: Vec<ControlPlane>,
}

impl World {
    /// Starts it all.
    pub(crate) fn start(dir: &Path, story: &Story, facts: &mut Facts) -> Result<Self> {
        story.act("Three clusters, a Git repository, three members");
        let names: Vec<&str> = CLUSTERS.into_iter().chain([NEWCOMER]).collect();
        let mut clusters = start_fleet(dir, &names).context("start the control planes")?;
        for cluster in &clusters {
            cluster.serve_logs(&["this pod is simulated"], &["this pod was simulated"])?;
        }
        let newcomer = clusters.pop().context("no cluster was started")?;
        facts.start.clusters_ready_s = story.seconds();
        story.tell(&format!(
            "{} are ready: etcd, API server, controller manager, scheduler and three nodes each",
            CLUSTERS.join(", ")
        ));
        let traffic = Traffic::start(dir, &clusters)?;
        story.tell("a Prometheus in eu-west knows the load of three days");
        let git = GitServer::http(dir, HttpOptions::default()).context("start the Git server")?;
        git.seed(&examples()?)
            .context("fill the repository from tests/shop")?;
        let person = git.work_clone(&Author::named("Dana Developer"))?;
        add_search(&person).context("add the service search")?;
        story.tell(&format!(
            "Git serves {} with the shop of tests/shop/, and a search service for each cluster",
            git.url()
        ));
        let options = InstallationOptions {
            members: MEMBERS,
            repository: git.url(),
            credentials: None,
            poll_interval_s: POLL_INTERVAL_S,
            clusters: clusters
                .iter()
                .chain([&newcomer])
                .map(|it| (it.name().to_owned(), it.regraft_kubeconfig()))
                .collect(),
            log_level: "info".to_owned(),
        };
        let mut regraft =
            Installation::start_edited(&dir.join("regraft"), &options, &in_its_region)
                .context("start the members")?;
        let leader = regraft.wait_leader(LEADER_BOUND)?;
        facts.start.leader_elected_s = story.seconds();
        story.tell(&format!(
            "three members, one for each region, speak mTLS on loopback; member {leader} leads"
        ));
        Ok(Self {
            regraft,
            git,
            person,
            traffic,
            loads: Vec::new(),
            prometheus: Vec::new(),
            newcomer,
            clusters,
        })
    }

    /// The application's documents, one per cluster.
    pub(crate) fn targets(
        regraft: &Installation,
        application: Option<&str>,
    ) -> Result<Vec<Value>, String> {
        let mut args = vec!["get", "applications"];
        args.extend(application);
        let listed = regraft.json(&args).map_err(|error| error.to_string())?;
        Ok(listed.as_array().cloned().unwrap_or_default())
    }

    /// The text of a file once a commit has changed it.
    pub(crate) fn committed(
        &self,
        what: &str,
        file: &str,
        before: &str,
        bound: Duration,
    ) -> Result<String> {
        let changed = wait::until(what, bound, || {
            let now = self.git.repository().file_at("main", file);
            let now = now.map_err(|error| error.to_string())?;
            match now == before {
                true => Err(format!("{file} is as before")),
                false => Ok(now),
            }
        })?;
        Ok(changed)
    }

    /// Clusters whose Deployment has this image, and how many there are.
    pub(crate) fn clusters_with_image(&self, application: &str, image: &str) -> usize {
        let path = format!("/apis/apps/v1/namespaces/{application}/deployments/{application}");
        let has = |cluster: &&ControlPlane| {
            cluster.api().get(&path).is_ok_and(|deployment| {
                deployment["spec"]["template"]["spec"]["containers"][0]["image"] == *image
            })
        };
        self.clusters.iter().filter(has).count()
    }

    /// The first waiting reason among the application's containers, in any cluster.
    pub(crate) fn visible_fault(&self, application: &str) -> Option<(String, String)> {
        let path = format!("/api/v1/namespaces/{application}/pods");
        self.clusters.iter().find_map(|cluster| {
            let pods = cluster.api().get(&path).ok()?;
            let reason = pods["items"].as_array()?.iter().find_map(|pod| {
                pod["status"]["containerStatuses"][0]["state"]["waiting"]["reason"]
                    .as_str()
                    .map(str::to_owned)
            })?;
            Some((cluster.name().to_owned(), reason))
        })
    }

    /// What the API servers and members counted.
    pub(crate) fn measure(&self, facts: &mut Facts) -> Result<()> {
        for cluster in &self.clusters {
            let requests = cluster.regraft_requests(AuditMark::default())?;
            let api = Api {
                writes: requests.writes,
                requests_by_verb: requests.by_verb,
            };
            facts.api.insert(cluster.name().to_owned(), api);
        }
        for member in self.regraft.members() {
            let Some(usage) = member.usage() else {
                bail!("{} does not run at the end", member.name())
            };
            #[expect(clippy::cast_precision_loss, reason = "a few MiB")]
            let resident_mib = usage.resident_bytes as f64 / MIB;
            facts.members.push(MemberUse {
                name: member.name().to_owned(),
                resident_mib,
                cpu_s: usage.cpu_s,
            });
        }
        facts.log = self.git.repository().log("%h %an: %s")?;
        Ok(())
    }

    /// Kubeconfigs of a person, by cluster.
    pub(crate) fn kubeconfigs(&self) -> BTreeMap<&str, PathBuf> {
        self.clusters
            .iter()
            .map(|cluster| (cluster.name(), cluster.kubeconfig()))
            .collect()
    }
}

/// Gives member 1 the first of the clusters, and so on.
fn in_its_region(id: u64, config: String) -> String {
    let cluster = (1..).zip(CLUSTERS).find(|(number, _)| *number == id);
    let place = cluster.map(|(_, name)| format!("\"member\": {{\n    \"runsIn\": \"{name}\","));
    place.map_or(config.clone(), |place| {
        config.replacen("\"member\": {", &place, 1)
    })
}

/// Of the checkout the demo runs in.
fn examples() -> Result<PathBuf> {
    Path::new("tests/shop")
        .canonicalize()
        .context("find tests/shop: start the demo in a checkout, as `cargo xtask demo`")
}
