//! A surge of load in one cluster, from the pods to a commit that scales only that cluster.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::{ControlPlane, Load, Past, Prometheus, WorkClone, wait};

use crate::facts::{Facts, Surge};
use crate::story::Story;
use crate::world::{CLUSTERS, World};

/// One Application for all clusters. Its load stays normal, and a new cluster learns it.
pub(crate) const APPLICATION: &str = "storefront";
/// A copy of it with an Application and a folder for each cluster. It gets the surge.
pub(crate) const SEARCH: &str = "search";
const FILES: [&str; 4] = ["namespace", "settings", "service", "deployment"];
pub(crate) const CLUSTER: &str = "eu-west";
/// Requests a second that each pod has served for three days.
pub(crate) const USUAL: f64 = 20.0;
pub(crate) const PODS: f64 = 3.0;
const TIMES: f64 = 4.0;
const DAYS: u32 = 3;
const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const SCRAPES: Duration = Duration::from_secs(5);
/// From the first request too many to the commit: half a minute on a quiet machine.
const COMMIT_BOUND: Duration = Duration::from_secs(90);

/// What a cluster's pods have to do, and who measures it.
pub(crate) struct Traffic {
    search: Load,
    _storefront: Load,
    _prometheus: Prometheus,
}

impl Traffic {
    /// Usual load, and a Prometheus that remembers it.
    pub(crate) fn start(dir: &Path, clusters: &[ControlPlane]) -> Result<Self> {
        let cluster = clusters.iter().find(|it| it.name() == CLUSTER);
        let cluster = cluster.with_context(|| format!("there is no cluster {CLUSTER}"))?;
        let mut past = Past::of(DAYS * 24 * 60 * MINUTE, MINUTE);
        for service in [APPLICATION, SEARCH] {
            for pod in ["aaaaa", "bbbbb", "ccccc"] {
                past = past.pod((service, &format!("{service}-5d4f9-{pod}")), |_| USUAL);
            }
        }
        let prometheus =
            Prometheus::start(dir, cluster, SCRAPES, Some(&past)).context("start Prometheus")?;
        prometheus.publish(cluster)?;
        let load = |service: &str| {
            let selector = format!("app.kubernetes.io/name={service}");
            Load::start(cluster, (service, &selector), PODS * USUAL)
        };
        Ok(Self {
            search: load(SEARCH),
            _storefront: load(APPLICATION),
            _prometheus: prometheus,
        })
    }
}

/// Commits the service `search`, so that each cluster has its own number of replicas in Git.
pub(crate) fn add_search(person: &WorkClone) -> Result<()> {
    for cluster in CLUSTERS {
        let folder = format!("apps/{SEARCH}/{cluster}");
        for file in FILES {
            let text = person.read(&format!("apps/{APPLICATION}/{file}.yaml"))?;
            person.write(
                &format!("{folder}/{file}.yaml"),
                &text.replace(APPLICATION, SEARCH),
            )?;
        }
        let application = format!(
            "apiVersion: regraft.dev/v1alpha1\nkind: Application\nmetadata:\n  name: {SEARCH}-{cluster}\nspec:\n  path: {folder}\n  \
             namespace: {SEARCH}\n  clusters: [{cluster}]\n  policy: demo\n  mode: auto\n  prune: true\n"
        );
        person.write(&format!(".regraft/{SEARCH}-{cluster}.yaml"), &application)?;
    }
    person.replace(
        ".regraft/policies.yaml",
        "spec:\n",
        "spec:\n  holdBadVersions: true\n",
    )?;
    person.publish("Add search, with an Application for each cluster")?;
    Ok(())
}

/// Four times the load gets four times the pods, by a commit. The other clusters keep theirs.
pub(crate) fn load_rises_and_pods_follow(
    world: &mut World,
    story: &Story,
    facts: &mut Facts,
) -> Result<()> {
    story.act(&format!(
        "Load rises fourfold in {CLUSTER}: {SEARCH} gets more pods there"
    ));
    let application = format!("{SEARCH}-{CLUSTER}");
    story.quote(&world.regraft.regraft(&["get", "services", &application])?);
    let manifest = format!("apps/{SEARCH}/{CLUSTER}/deployment.yaml");
    let before = world.git.repository().file_at("main", &manifest)?;
    world.traffic.search.set(TIMES * PODS * USUAL);
    let mut surge = Surge {
        began_s: story.seconds(),
        ..Surge::default()
    };
    story.tell(&format!(
        "{CLUSTER}: {:.0} requests a second reach {SEARCH}, not {:.0}",
        TIMES * PODS * USUAL,
        PODS * USUAL
    ));
    let after = world.committed(
        "regraft raises the replicas",
        &manifest,
        &before,
        COMMIT_BOUND,
    )?;
    surge.committed_s = story.seconds();
    ensure!(
        after == before.replace("replicas: 3", "replicas: 12"),
        "something else than the number of replicas changed: {after}"
    );
    story.tell("regraft commits; git show:");
    story.quote(&world.git.repository().show("main")?);
    let path = format!("/apis/apps/v1/namespaces/{SEARCH}/deployments/{SEARCH}");
    wait::until("all pods are ready", COMMIT_BOUND, || {
        let mut clusters = world.clusters.iter();
        let is_ready = |cluster: &ControlPlane| {
            let pods = if cluster.name() == CLUSTER { 12 } else { 3 };
            let deployment = cluster.api().get(&path);
            deployment.is_ok_and(|found| found["status"]["readyReplicas"] == pods)
        };
        match clusters.all(is_ready) {
            true => Ok(()),
            false => Err("a cluster has another number of pods".to_owned()),
        }
    })?;
    surge.ready_s = story.seconds();
    story.tell(&format!(
        "12 pods share the load in {CLUSTER}, and the other clusters keep 3"
    ));
    story.tell("once the load is gone for scaleBackAfter, another commit takes the pods back");
    facts.surge = Some(surge);
    Ok(())
}
