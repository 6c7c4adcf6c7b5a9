//! `helm upgrade` to another tag and `helm rollback`, both under load.

use anyhow::{Result, ensure};
use regraft_accept::report::Report;
use serde_json::{Value, json};

use crate::image::{NEXT, REPOSITORY, VERSION};
use crate::person::authority;
use crate::site::{NAMESPACE, Site};
use crate::world::{MEMBERS, Release, World, require};

const PAUSE_BAR_S: f64 = 1.5;

pub(super) fn play(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    let site = &world.site;
    let before = authority(site)?;
    let mut load = release.start_load(site, report, "helm upgrade")?;

    report.step("Upgrade to another tag under load");
    let mut next = release.values.clone();
    next["image"]["tag"] = json!(NEXT);
    site.helm_chart("upgrade regraft --wait", &next)?;
    require(
        report,
        "helm upgrade replaces all members",
        all_run(site, NEXT),
    )?;
    release.wait_whole(site)?;

    report.step("Roll back under load");
    load.phase("helm rollback");
    site.helm("rollback regraft --wait")?;
    require(
        report,
        "helm rollback replaces all members",
        all_run(site, VERSION),
    )?;
    require(
        report,
        "the members keep their ids",
        release.wait_whole(site),
    )?;
    report.load(&load.finish()?, |_| Some(PAUSE_BAR_S));

    report.check(
        "the authority's Secret keeps its data",
        is_kept(site, &before),
    );
    let delivered = world.shop.deliver(site, "rolled back");
    require(report, "a commit arrives after the rollback", delivered)
}

/// Helm has waited, so this does not.
fn all_run(site: &Site, tag: &str) -> Result<()> {
    let pods = site.ready_pods(NAMESPACE, MEMBERS)?;
    let image = format!("{REPOSITORY}:{tag}");
    ensure!(
        pods.iter()
            .all(|pod| pod.image == image && pod.restarts == 0),
        "{pods:?}"
    );
    Ok(())
}

fn is_kept(site: &Site, before: &Value) -> Result<()> {
    ensure!(authority(site)? == *before, "it has another authority");
    Ok(())
}
