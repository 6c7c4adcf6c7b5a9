//! A bad image is committed, and the members in their pods revert it.

use anyhow::{Result, ensure};
use regraft_accept::report::Report;
use regraft_testbed::Stopwatch;

use crate::shop::{GOOD_IMAGE, REPLICAS, SHOP};
use crate::site::until;
use crate::world::{Release, World, is_healthy, require};

pub(super) fn play(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    report.step("Commit an image that crashes");
    world.shop.release_bad_image()?;
    let watch = Stopwatch::start();
    let reverted = until("regraft commits a revert", || world.shop.is_reverted());
    require(report, "regraft reverts the bad image", reverted)?;
    report.figure(
        "from the bad commit to its revert",
        watch.seconds(),
        "s",
        None,
    );

    let healed = until("only ready pods of the good image run", || {
        let pods = world.site.ready_pods(SHOP, REPLICAS)?;
        ensure!(pods.iter().all(|pod| pod.image == GOOD_IMAGE), "{pods:?}");
        Ok(())
    });
    require(report, "the shop's pods are healthy again", healed)?;
    release.wait_synced(SHOP, |it| is_healthy(it) && it["incident"].is_null())?;
    report.check("the incident ends as Verified", is_verified(release));
    Ok(())
}

fn is_verified(release: &Release) -> Result<()> {
    let incidents = release.person.get(0, "incidents")?;
    let outcomes: Vec<_> = incidents.iter().map(|it| &it["outcome"]["kind"]).collect();
    ensure!(outcomes == ["Verified"], "{incidents:?}");
    Ok(())
}
