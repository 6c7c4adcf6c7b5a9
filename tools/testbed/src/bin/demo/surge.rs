//! A surge of load, from the pods to a commit.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::{ControlPlane, Load, Past, Prometheus, wait};

use crate::facts::{Facts, Surge};
use crate::story::Story;
use crate::world::World;

pub(crate) const APPLICATION: &str = "storefront";
const MANIFEST: &str = "apps/storefront/deployment.yaml";
const CLUSTER: &str = "eu-west";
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
    load: Load,
    _prometheus: Prometheus,
}

impl Traffic {
    /// Usual load, and a Prometheus that remembers it.
    pub(crate) fn start(dir: &Path, clusters: &[ControlPlane]) -> Result<Self> {
        let cluster = clusters.iter().find(|it| it.name() == CLUSTER);
        let cluster = cluster.with_context(|| format!("there is no cluster {CLUSTER}"))?;
        let pods = ["aaaaa", "bbbbb", "ccccc"].map(|it| format!("{APPLICATION}-5d4f9-{it}"));
        let past = pods
            .iter()
            .fold(Past::of(DAYS * 24 * 60 * MINUTE, MINUTE), |past, pod| {
                past.pod((APPLICATION, pod), |_| USUAL)
            });
        let prometheus =
            Prometheus::start(dir, cluster, SCRAPES, Some(&past)).context("start Prometheus")?;
        prometheus.publish(cluster)?;
        let selector = format!("app.kubernetes.io/name={APPLICATION}");
        let load = Load::start(cluster, (APPLICATION, &selector), PODS * USUAL);
        Ok(Self {
            load,
            _prometheus: prometheus,
        })
    }
}

/// Four times the load gets four times the pods, by a commit.
pub(crate) fn load_rises_and_pods_follow(
    world: &mut World,
    story: &Story,
    facts: &mut Facts,
) -> Result<()> {
    story.act("Load rises fourfold: storefront gets more pods");
    story.quote(&world.regraft.regraft(&["get", "services", APPLICATION])?);
    let before = world.git.repository().file_at("main", MANIFEST)?;
    world.traffic.load.set(TIMES * PODS * USUAL);
    let mut surge = Surge {
        began_s: story.seconds(),
        ..Surge::default()
    };
    story.tell(&format!(
        "{CLUSTER}: {:.0} requests a second reach storefront, not {:.0}",
        TIMES * PODS * USUAL,
        PODS * USUAL
    ));
    let after = world.committed(
        "regraft raises the replicas",
        MANIFEST,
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
    let path = format!("/apis/apps/v1/namespaces/{APPLICATION}/deployments/{APPLICATION}");
    wait::until("all pods are ready", COMMIT_BOUND, || {
        let mut clusters = world.clusters.iter();
        let is_ready = |cluster: &ControlPlane| {
            cluster
                .api()
                .get(&path)
                .is_ok_and(|it| it["status"]["readyReplicas"] == 12)
        };
        match clusters.all(is_ready) {
            true => Ok(()),
            false => Err("pods are missing".to_owned()),
        }
    })?;
    surge.ready_s = story.seconds();
    story.tell("12 pods share the load; once it is gone for scaleBackAfter, another commit takes them back");
    facts.surge = Some(surge);
    Ok(())
}
