//! `helm install` with the defaults and one repository.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use regraft_accept::report::Report;
use regraft_testbed::Stopwatch;
use regraft_testbed::realnode::container_usage;

use crate::person::Person;
use crate::shop::SHOP;
use crate::site::{Pod, Site};
use crate::world::{FIRST_IDS, MEMBERS, Release, World, is_healthy, require};

const FIRST_SYNC_BAR_S: f64 = 30.0;
const RESIDENT_BAR_MIB: f64 = 64.0;
const MIB: f64 = 1024.0 * 1024.0;

pub(super) fn play(world: &mut World, report: &mut Report) -> Result<Release> {
    world.clear(report)?;
    let (site, values) = (&world.site, world.prepare()?);
    report.step("Install the chart");
    let watch = Stopwatch::start();
    site.helm_chart("install regraft", &values)?;
    let release = Release {
        values,
        person: Person::with_authority_of(site, &world.dir.join("certs"))?,
        ids: FIRST_IDS,
    };
    let synced = release.wait_synced(SHOP, |_| true);
    require(
        report,
        "the chart syncs an application from a restricted namespace",
        synced,
    )?;
    let name = "from helm install to the first Synced application";
    report.figure(name, watch.seconds(), "s", Some(FIRST_SYNC_BAR_S));

    let pods = require(
        report,
        "the members 1, 2 and 3 vote",
        release.wait_whole(site),
    )?;
    report.check(
        "each member has its own node, and none restarted",
        are_spread(&pods),
    );
    report.check("the command line works by kubectl exec", answers_exec(site));
    release.wait_synced(SHOP, |it| is_healthy(it) && it["verified"].is_string())?;
    let name = "resident memory of the largest member at rest";
    report.figure(name, largest_mib(&pods)?, "MiB", Some(RESIDENT_BAR_MIB));

    let built = world.shop.deliver(site, "installed");
    require(report, "a member builds a kustomization in its pod", built)?;
    Ok(release)
}

fn are_spread(pods: &[Pod]) -> Result<()> {
    let nodes: BTreeSet<_> = pods.iter().map(|pod| &pod.node).collect();
    let none_restarted = pods.iter().all(|pod| pod.restarts == 0);
    ensure!(nodes.len() == MEMBERS && none_restarted, "{pods:?}");
    Ok(())
}

fn answers_exec(site: &Site) -> Result<()> {
    let table = site.kubectl("exec regraft-0 -- regraft get applications")?;
    ensure!(table.contains(SHOP), "it printed {table:?}");
    Ok(())
}

fn largest_mib(pods: &[Pod]) -> Result<f64> {
    let mut largest = 0;
    for pod in pods {
        let usage = pod.container.as_deref().and_then(container_usage);
        let usage = usage.with_context(|| format!("find the process of {}", pod.name))?;
        largest = largest.max(usage.resident_bytes);
    }
    Ok(largest as f64 / MIB)
}
