//! A fourth cluster, which knows what is usual before it could have learned it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use regraft_testbed::{Load, Prometheus};

use crate::facts::{Facts, Newcomer};
use crate::story::Story;
use crate::surge::{APPLICATION, PODS, SCRAPES, USUAL};
use crate::world::{NEWCOMER, World};

/// It measures for a minute and a half before it takes over what others know.
const JUDGED_BOUND: Duration = Duration::from_secs(150);
const APPLICATIONS: &str = ".regraft/applications.yaml";
const CLUSTERS: &str = ".regraft/clusters.yaml";

/// A commit gives storefront another cluster, which nobody has seen before.
pub(crate) fn a_cluster_joins(
    dir: &Path,
    world: &mut World,
    story: &Story,
    facts: &mut Facts,
) -> Result<()> {
    story.act(&format!("{NEWCOMER} joins the fleet"));
    let prometheus =
        Prometheus::start(dir, &world.newcomer, SCRAPES, None).context("start Prometheus")?;
    prometheus.publish(&world.newcomer)?;
    world.prometheus.push(prometheus);
    let selector = format!("app.kubernetes.io/name={APPLICATION}");
    let load = Load::start(&world.newcomer, (APPLICATION, &selector), PODS * USUAL);
    world.loads.push(load);
    world.person.pull()?;
    let text = world.person.read(CLUSTERS)?;
    let added = format!(
        "{text}---\napiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata:\n  name: {NEWCOMER}\nspec:\n  metrics: {{interval: {}s}}\n",
        SCRAPES.as_secs()
    );
    world.person.write(CLUSTERS, &added)?;
    let text = world.person.read(APPLICATIONS)?;
    let first = "clusters: [eu-west, us-east, ap-south]";
    let wider = format!("clusters: [eu-west, us-east, ap-south, {NEWCOMER}]");
    world
        .person
        .write(APPLICATIONS, &text.replacen(first, &wider, 1))?;
    world
        .person
        .publish(&format!("Run storefront in {NEWCOMER}"))?;
    facts.newcomer = Some(Newcomer {
        joined_s: story.seconds(),
        judged_s: 0.0,
    });
    story.tell("a commit names it, and gives it storefront; its Prometheus is as new as itself");
    Ok(())
}

/// What other clusters know is what it judges by.
pub(crate) fn it_knows_what_is_usual(
    world: &mut World,
    story: &Story,
    facts: &mut Facts,
) -> Result<()> {
    story.act(&format!("{NEWCOMER} judges by what its peers know"));
    world
        .regraft
        .wait_for("it knows what is usual", JUDGED_BOUND, |regraft| {
            let known = regraft.json(&["get", "services", APPLICATION]);
            let known = known.map_err(|error| error.to_string())?;
            let mut services = known.as_array().into_iter().flatten();
            let own = services.find(|it| it["cluster"] == NEWCOMER);
            match own {
                Some(own) if own["experience"] == "Peers" && own["state"] != "Learning" => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })?;
    if let Some(newcomer) = &mut facts.newcomer {
        newcomer.judged_s = story.seconds();
        story.tell(&format!(
            "{:.0} s after it joined; alone it would learn for two days",
            newcomer.judged_s - newcomer.joined_s
        ));
    }
    story.quote(&world.regraft.regraft(&["get", "services", APPLICATION])?);
    Ok(())
}
