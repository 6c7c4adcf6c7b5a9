//! A single member from `deploy/manifests`, without Helm.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use regraft_accept::report::Report;

use crate::shop::{SHOP, Shop};
use crate::site::{DEPLOY, NAMESPACE, Site, until};
use crate::world::{World, application, is_healthy, require};

/// The address that people replace with that of their repository.
const EXAMPLE_URL: &str = "https://git.example.com/fleet.git";

pub(super) fn play(world: &mut World, report: &mut Report) -> Result<()> {
    world.clear(report)?;
    report.step("Apply the plain manifests of one member");
    let site = &world.site;
    let text = std::fs::read_to_string(Path::new(DEPLOY).join("manifests/one-member.yaml"));
    let text = text.context("read deploy/manifests/one-member.yaml")?;
    let edited = world.dir.join("one-member.yaml");
    std::fs::write(&edited, text.replace(EXAMPLE_URL, &world.shop.url))
        .context("write the manifests")?;
    // Without `--namespace`: the objects name their own.
    let kubectl = site.cluster.plane().kubectl_program();
    kubectl.args(["apply", "--filename"]).args([edited]).run()?;
    Shop::share_password(site)?;
    require(
        report,
        "one member from the plain manifests syncs an application",
        wait_synced(site),
    )?;

    site.kubectl("delete pod regraft-0")?;
    require(
        report,
        "a new pod goes on with the single member's volume",
        wait_synced(site),
    )
}

/// A member with an empty volume would find the application Blocked: it belongs to another installation.
fn wait_synced(site: &Site) -> Result<()> {
    until("the shop is Synced and Healthy", || {
        site.ready_pods(NAMESPACE, 1)?;
        let rows = site.kubectl("exec regraft-0 -- regraft get applications --output=json")?;
        let row = application(serde_json::from_str(&rows)?, SHOP)?;
        ensure!(row["sync"] == "Synced" && is_healthy(&row), "{row}");
        Ok(())
    })
}
