//! Memory that has grown for days, and new pods before it is full.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::{ControlPlane, Past, Prometheus};
use serde_json::json;

use crate::facts::{Facts, Leak};
use crate::story::Story;
use crate::surge::SCRAPES;
use crate::world::World;

const APPLICATION: &str = "cart";
const MANIFEST: &str = "apps/cart/cart.yaml";
const CLUSTER: &str = "us-east";
const PODS: [&str; 2] = ["cart-0", "cart-1"];
const MIB: f64 = 1024.0 * 1024.0;
const LIMIT_MIB: f64 = 256.0;
/// Share of the limit that is held now, after an hourly hundredth of it for three days.
const HELD: f64 = 0.95;
const AN_HOUR: f64 = 0.01;
const DAYS: u32 = 3;
const HOUR_S: f64 = 3600.0;
/// From the first look at the metrics to the commit: some seconds.
const COMMIT_BOUND: Duration = Duration::from_secs(60);

/// Pods are replaced hours before the kernel would kill them.
pub(crate) fn a_leak_is_replaced_before_it_kills(
    dir: &Path,
    world: &mut World,
    story: &Story,
    facts: &mut Facts,
) -> Result<()> {
    story.act("The cart leaks memory: its pods are replaced before it is full");
    let cluster = world.clusters.iter().find(|it| it.name() == CLUSTER);
    let cluster = cluster.with_context(|| format!("there is no cluster {CLUSTER}"))?;
    let before = world.git.repository().file_at("main", MANIFEST)?;
    let prometheus = leaking(dir, cluster)?;
    let mut leak = Leak {
        seen_s: story.seconds(),
        ..Leak::default()
    };
    story.tell(&format!(
        "a Prometheus in {CLUSTER} has seen cart's memory grow by 1% of its limit an hour, up to {:.0}%",
        100.0 * HELD
    ));
    let after = world.committed("regraft restarts the cart", MANIFEST, &before, COMMIT_BOUND)?;
    leak.committed_s = story.seconds();
    ensure!(
        after.contains("regraft.dev/restartedAt"),
        "something else than a restart was committed: {after}"
    );
    story.tell("regraft commits; git show:");
    story.quote(&world.git.repository().show("main")?);
    facts.leak = Some(leak);
    world.prometheus.push(prometheus);
    Ok(())
}

/// Gives the pods the memory that they have grown to, and starts a Prometheus that saw it grow.
fn leaking(dir: &Path, cluster: &ControlPlane) -> Result<Prometheus> {
    let mebibytes = |share: f64| format!("{:.0}Mi", share * LIMIT_MIB);
    let held = json!({"metadata": {"annotations": {
        "testbed.regraft.dev/memory": mebibytes(HELD),
        "testbed.regraft.dev/limit": mebibytes(1.0),
    }}});
    let minute = Duration::from_secs(60);
    let mut past = Past::of(DAYS * 24 * 60 * minute, minute);
    let now_s = past.end_s();
    for pod in PODS {
        let path = format!("/api/v1/namespaces/{APPLICATION}/pods/{pod}");
        cluster.api().merge(&path, &held)?;
        let labels =
            format!("namespace=\"{APPLICATION}\",pod=\"{pod}\",container=\"{APPLICATION}\"");
        #[expect(clippy::cast_precision_loss, reason = "days in seconds")]
        let share = |at_s: i64| HELD - AN_HOUR * (now_s - at_s) as f64 / HOUR_S;
        past = past
            .gauge(
                &format!("container_memory_working_set_bytes{{{labels}}}"),
                |at_s| share(at_s) * LIMIT_MIB * MIB,
            )
            .gauge(
                &format!("container_spec_memory_limit_bytes{{{labels}}}"),
                |_| LIMIT_MIB * MIB,
            );
    }
    let prometheus =
        Prometheus::start(dir, cluster, SCRAPES, Some(&past)).context("start Prometheus")?;
    prometheus.publish(cluster)?;
    Ok(prometheus)
}
