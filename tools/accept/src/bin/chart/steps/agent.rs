//! Pull mode: the chart's agent runs in a second cluster, and dials the members through one load balancer.
//!
//! The members' pods have no route to that cluster's API server.

use anyhow::Result;
use regraft_accept::report::Report;
use regraft_testbed::realnode::Network;
use serde_json::json;

use crate::image::REPOSITORY;
use crate::shop::{REPLICAS, SHOP};
use crate::site::{NAMESPACE, Site, until};
use crate::world::{MEMBERS, Release, World, is_healthy, require};

const EDGE: &str = "edge";
const APPLICATION: &str = "edge-shop";
const SECRET: &str = "regraft-agent-tls";
/// The chart's port for agents.
const AGENTS_PORT: u16 = 7601;

pub(super) fn play(world: &mut World, release: &mut Release, report: &mut Report) -> Result<()> {
    report.step("Add a cluster with an agent to the members' values");
    release.values["clusters"] = json!([{"name": EDGE, "agent": true}]);
    release.values["certificates"] = json!({"extraHosts": [Network::BALANCER]});
    release.values["networkPolicy"]["from"]["agents"] = json!("anywhere");
    require(
        report,
        "the members get ready without the agent",
        release.upgrade(&world.site),
    )?;
    let members = world.site.ready_pods(NAMESPACE, MEMBERS)?;
    let addresses: Vec<_> = members.into_iter().map(|pod| pod.address).collect();
    world.network.balance(&addresses)?;

    report.step("Start a second cluster, and install the agent there");
    let mut edge = Site::start(&world.network, &world.dir, EDGE, &world.image)?;
    edge.add_nodes(1)?;
    let played = manage(&edge, world, release, report);
    played.inspect_err(|_| eprintln!("In the agent's cluster:{}", edge.describe()))
}

fn manage(edge: &Site, world: &World, release: &Release, report: &mut Report) -> Result<()> {
    let person = &release.person;
    person.certs(&format!("agent {EDGE}"))?;
    edge.create_namespace()?;
    let secret = person.secret(&format!("agent-{EDGE}"), &person.read("ca.pem")?)?;
    edge.put_secret(SECRET, &secret)?;
    let values = json!({
        "image": {"repository": REPOSITORY},
        "role": "agent",
        "agent": {"addresses": [format!("{}:{AGENTS_PORT}", Network::BALANCER)], "secretName": SECRET},
    });
    let installed = edge.helm_chart("install regraft-agent --wait", &values);
    require(report, "the agent's pod gets ready", installed)?;

    world.shop.open_in(EDGE, APPLICATION)?;
    let synced = release.wait_synced(APPLICATION, is_healthy);
    require(
        report,
        "an application is Synced and Healthy through the agent",
        synced,
    )?;
    edge.ready_pods(SHOP, REPLICAS)?;

    let deployment = format!("/apis/apps/v1/namespaces/{SHOP}/deployments/web");
    edge.api().delete(&deployment)?;
    let restored = until("the Deployment is back", || {
        Ok(edge.api().get(&deployment)?)
    });
    require(
        report,
        "regraft restores a deleted object through the agent",
        restored,
    )
    .map(drop)
}
