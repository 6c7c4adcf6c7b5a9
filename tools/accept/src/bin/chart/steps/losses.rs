//! A process, a pod, a node and a volume are lost under load, one after the other.

use anyhow::{Context as _, Result, ensure};
use regraft_accept::report::Report;
use regraft_testbed::Stopwatch;

use crate::site::{Pod, Site, until};
use crate::world::{REJOIN_STEP, Release, World, require};

/// The pod whose volume is lost. A careless bootstrap would let the first one start a new state alone.
const FIRST: usize = 0;
/// The pod whose node is lost.
const SECOND: usize = 1;

type Loss = fn(&mut World, &mut Release, &mut Report) -> Result<()>;

const LOSSES: [(&str, Loss); 5] = [
    ("the leader's process is killed", kill_process),
    ("the leader's pod is deleted by force", delete_pod),
    ("the leader's node is killed", kill_node),
    ("the volume of regraft-0 is lost", lose_volume),
    ("the volume of regraft-0 is lost again", lose_volume),
];

pub(super) fn play(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    let mut load = release.start_load(&world.site, report, LOSSES[0].0)?;
    for (place, (name, loss)) in LOSSES.into_iter().enumerate() {
        report.step(&format!("Under load, {name}"));
        if place > 0 {
            load.phase(name);
        }
        loss(world, release, report)?;
        let whole = release.wait_whole(&world.site);
        require(
            report,
            &format!("{name}, and the members {:?} vote", release.ids),
            whole,
        )?;
    }
    report.load(&load.finish()?, |_| None);
    let delivered = world.shop.deliver(&world.site, "survived");
    require(report, "a commit arrives after all losses", delivered)
}

fn kill_process(world: &mut World, release: &mut Release, _: &mut Report) -> Result<()> {
    let (ordinal, _) = release.leader()?;
    let old = world.site.member(ordinal)?;
    let mut nodes = world.site.cluster.nodes().iter();
    let node = nodes.find(|node| node.name() == old.node);
    let container = old
        .container
        .as_deref()
        .context("the leader has no container")?;
    node.context("find the leader's node")?
        .kill_container(container)?;
    wait_replaced(&world.site, ordinal, &old)
}

fn delete_pod(world: &mut World, release: &mut Release, _: &mut Report) -> Result<()> {
    let (ordinal, _) = release.leader()?;
    let old = world.site.member(ordinal)?;
    world
        .site
        .kubectl(&format!("delete pod {} --force --grace-period=0", old.name))?;
    wait_replaced(&world.site, ordinal, &old)
}

/// A new node replaces the lost one, as in a cloud.
fn kill_node(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    let site = &mut world.site;
    let old = site.member(SECOND)?;
    let id = release.ids[SECOND];
    site.kubectl(&format!("exec {} -- regraft members lead {id}", old.name))?;
    ensure!(release.leader()?.0 == SECOND, "member {id} does not lead");
    site.cluster.kill_node(&old.node)?;
    let delivered = world.shop.deliver(site, "a node is gone");
    require(report, "the other two members deliver a commit", delivered)?;

    site.kubectl(&format!("delete node {}", old.node))?;
    site.add_nodes(1)?;
    // Kubernetes removes the pods of a deleted node after about a minute.
    until("Kubernetes replaces the pod of the lost node", || {
        ensure!(
            site.member(SECOND)?.uid != old.uid,
            "the old pod is still there"
        );
        Ok(())
    })?;
    replace_volume(site, release, report, SECOND)
}

fn lose_volume(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    replace_volume(&world.site, release, report, FIRST)
}

fn replace_volume(
    site: &Site,
    release: &mut Release,
    report: &mut Report,
    ordinal: usize,
) -> Result<()> {
    let old = site.member(ordinal)?;
    let watch = Stopwatch::start();
    site.kubectl(&format!("delete pvc data-{} --wait=false", old.name))?;
    site.kubectl(&format!("delete pod {}", old.name))?;
    release.ids[ordinal] += REJOIN_STEP;
    release.wait_whole(site)?;
    let name = format!(
        "from the deleted claim to the vote of member {}",
        release.ids[ordinal]
    );
    report.figure(&name, watch.seconds(), "s", None);
    Ok(())
}

/// The old container may still look ready for a moment.
fn wait_replaced(site: &Site, ordinal: usize, old: &Pod) -> Result<()> {
    until("another container runs", || {
        let new = site.member(ordinal)?;
        ensure!(
            new.container.is_some() && new.container != old.container,
            "{new:?}"
        );
        Ok(())
    })
}
