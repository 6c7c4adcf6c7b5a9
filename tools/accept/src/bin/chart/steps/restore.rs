//! A backup by `kubectl exec`, the loss of all volumes, and a restore.

use std::path::Path;

use anyhow::{Result, ensure};
use regraft_accept::load::Verdict;
use regraft_accept::report::Report;
use regraft_testbed::{Binary, Program};

use crate::shop::SHOP;
use crate::site::{NAMESPACE, Site, until};
use crate::world::{FIRST_IDS, MEMBERS, Release, World, is_healthy, require};

pub(super) fn play(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    let site = &world.site;
    let mut load = release.start_load(site, report, "before the backup")?;
    report.step("Write records, and take a backup");
    world.shop.deliver(site, "before the backup")?;
    load.finish()?;
    let backup = world.dir.join("state.backup");
    require(
        report,
        "kubectl exec gives a whole backup",
        take(site, &backup),
    )?;

    report.step("Delete all volumes, and restore");
    site.helm("uninstall regraft --wait")?;
    site.kubectl("delete pvc --selector app.kubernetes.io/instance=regraft")?;
    site.helm_chart("install regraft --set awaitRestore=true", &release.values)?;
    require(report, "each pod takes the backup", restore(site, &backup))?;
    release.ids = FIRST_IDS;
    require(report, "the restored members vote", release.upgrade(site))?;

    report.check("all records are restored", is_complete(&load.finish()?));
    release.wait_synced(SHOP, is_healthy)?;
    let delivered = world.shop.deliver(site, "restored");
    require(
        report,
        "the restored members still own their applications",
        delivered,
    )
}

fn take(site: &Site, backup: &Path) -> Result<()> {
    let exec = site.kubectl_program("exec regraft-0 -- regraft backup -");
    exec.output(backup).run()?;
    let verify = Program::new(Binary::Regraft.path()?).args(["backup", "--verify"]);
    verify.args([backup]).run()?;
    Ok(())
}

fn restore(site: &Site, backup: &Path) -> Result<()> {
    let pods = until("the new pods run", || {
        let pods = site.pods(NAMESPACE)?;
        let running = pods.iter().filter(|pod| pod.container.is_some());
        ensure!(running.count() == MEMBERS, "{pods:?}");
        Ok(pods)
    })?;
    for name in pods.iter().map(|pod| &pod.name) {
        let exec = format!("exec -i {name} -- regraft restore - --config /etc/regraft/{name}.yaml");
        site.kubectl_program(&exec).input(backup).run()?;
    }
    Ok(())
}

fn is_complete(verdict: &Verdict) -> Result<()> {
    let (written, lost) = (verdict.acknowledged(), verdict.lost());
    ensure!(
        written > 0 && lost == 0,
        "{lost} of {written} are missing or wrong"
    );
    Ok(())
}
