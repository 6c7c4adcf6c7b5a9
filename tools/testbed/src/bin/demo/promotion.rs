//! A release fails in one cluster, and never reaches the next.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::story::Story;
use crate::surge::{CLUSTER, SEARCH};
use crate::world::World;

const NEXT: &str = "us-east";
const GOOD: &str = "4.12.0";
const BAD: &str = "4.13.0";
/// The pods are simulated, so an annotation makes 8 of their 20 requests a second fail.
const TEMPLATE: &str = "  template:\n    metadata:\n";
const BUG: &str = "      annotations: { testbed.regraft.dev/errors: \"8\" }\n";
/// From the push to the verified revert: a minute on a quiet machine.
const BOUND: Duration = Duration::from_secs(180);

pub(crate) fn a_bad_release_is_stopped(world: &mut World, story: &Story) -> Result<()> {
    story.act(&format!(
        "A release fails its users in {CLUSTER}, and is stopped before {NEXT}"
    ));
    let (first, next) = (format!("{SEARCH}-{CLUSTER}"), format!("{SEARCH}-{NEXT}"));
    release(world, story, CLUSTER)?;
    story.tell("its pods get ready, and 40 % of their requests fail");
    wait(world, &["history", &first], |history| {
        history["releases"][1]["verdict"] == "Bad"
    })?;
    story.tell("regraft has reverted it");
    wait(world, &["bad-versions"], |marks| {
        marks
            .as_array()
            .into_iter()
            .flatten()
            .any(|mark| mark["version"]["tag"] == BAD)
    })?;
    story.tell(&format!("the requests succeed again, so the whole fleet knows the version as bad; regraft history {first}:"));
    story.quote(&world.regraft.regraft(&["history", &first])?);

    let promotion = release(world, story, NEXT)?;
    wait(world, &["get", "applications", &next], |target| {
        target.to_string().contains("BadVersion")
    })?;
    story.quote(&world.regraft.regraft(&["get", "applications", &next])?);
    let good = world.clusters_with_image(
        SEARCH,
        &format!("registry.example.com/shop/{SEARCH}:{GOOD}"),
    );
    ensure!(
        good == world.clusters.len(),
        "only {good} clusters run {GOOD}"
    );
    world.person.revert(&promotion)?;
    world.person.push()?;
    story.tell(&format!(
        "{NEXT} still runs {GOOD}, and Dana takes the promotion back"
    ));
    Ok(())
}

fn release(world: &World, story: &Story, cluster: &str) -> Result<String> {
    let (person, file) = (
        &world.person,
        format!("apps/{SEARCH}/{cluster}/deployment.yaml"),
    );
    person.pull()?;
    person.replace(&file, GOOD, BAD)?;
    person.replace(&file, TEMPLATE, &format!("{TEMPLATE}{BUG}"))?;
    let message = format!("Release {SEARCH} {BAD} in {cluster}");
    story.tell(&format!("Dana pushes \"{message}\""));
    Ok(person.publish(&message)?)
}

fn wait(world: &mut World, command: &[&str], holds: impl Fn(&Value) -> bool) -> Result<()> {
    let what = format!("`regraft {}` shows the release as bad", command.join(" "));
    Ok(world.regraft.wait_for(&what, BOUND, |regraft| {
        let answer = regraft.json(command).map_err(|error| error.to_string())?;
        holds(&answer)
            .then_some(())
            .ok_or_else(|| answer.to_string())
    })?)
}
