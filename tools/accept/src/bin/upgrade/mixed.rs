//! The steps in which the members run different versions, and what waits through them.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use regraft_accept::load::Load;
use regraft_accept::report::Report;
use regraft_state::command::NEWEST_FORMAT;
use regraft_testbed::Stopwatch;
use regraft_testbed::fleet::list;

use crate::shop::{self, BAD, BROKEN, OTHERS, SUSPENDED};
use crate::trio::{IDS, Version};
use crate::world::{Proposal, World};

const UPGRADE_ONE: &str = "upgrade of one member";
const ROLL_BACK: &str = "rollback of the leader";
const UPGRADE_ALL: &str = "rolling upgrade";
/// The phases of the load that have a bar.
pub(crate) const RESTARTS: [&str; 3] = [UPGRADE_ONE, ROLL_BACK, UPGRADE_ALL];
/// A ConfigMap that Git has, and that the suspension keeps from the cluster.
const HELD_BACK: &str = "held-back";

/// Suspends one application and breaks another; gives its incident.
pub(crate) fn prepare(world: &mut World, report: &mut Report) -> Result<Proposal> {
    report.step("Suspend an application, commit to it, and break another one");
    world
        .trio
        .ask(&["suspend", SUSPENDED, "--reason", "stocktaking"])?;
    shop::write_config_map(&world.clone, SUSPENDED, HELD_BACK)?;
    world.clone.publish("Add settings that have to wait")?;
    world.break_release(BROKEN, BAD)
}

/// The executor of the open incident is upgraded, leads, and heals. Then it runs the released version on what it wrote.
pub(crate) fn upgrade_one_and_roll_back(
    world: &mut World,
    load: &mut Load,
    report: &mut Report,
    incident: &Proposal,
) -> Result<()> {
    let id = incident.executor;
    load.phase(UPGRADE_ONE);
    replace(world, report, id, Version::New)?;
    lead(world, id)?;

    load.phase("with mixed versions");
    let application = world.wait_for("the upgraded member has an application", |world| {
        let all = world.trio.json(&["get", "applications"])?;
        let is_its = |name: &&str| list(&all).any(|it| it["name"] == *name && it["member"] == id);
        OTHERS.into_iter().find(is_its).context("it has none")
    })?;
    report.step(&format!(
        "Break {application} twice while member {id} leads and manages it"
    ));
    let first = world.break_release(application, BAD)?;
    ensure!(
        first.executor == id,
        "member {} took {}",
        first.executor,
        first.id
    );
    report.check(
        "an upgraded leader heals among released members",
        world.approve(&first),
    );
    world.wait_verified([application])?;
    let second = world.break_release(application, "crash-2")?;
    ensure!(
        second.executor == id,
        "member {} took {}",
        second.executor,
        second.id
    );
    report.check(
        "mixed versions hold the same audit chain",
        world.wait_same_audit(),
    );
    let unraised = (world.format()? == world.released_format).then_some(());
    report.check(
        "the format stays while a released member runs",
        unraised.context("it was raised"),
    );

    lead(world, id)?;
    load.phase(ROLL_BACK);
    replace(world, report, id, Version::Released)?;
    load.phase("after the rollback");
    report.check(
        "released members carry out a plan of the new version",
        world.approve(&second),
    );
    world.wait_verified(OTHERS)?;
    report.check(
        "the open incident outlasts the rollback",
        world.still_waits(incident),
    );
    Ok(())
}

/// Upgrades the leader first, and then whichever released member leads: the worst order for writers.
pub(crate) fn upgrade_all(
    world: &mut World,
    load: &mut Load,
    report: &mut Report,
    incident: &Proposal,
) -> Result<()> {
    let mark = world.mark()?;
    load.phase(UPGRADE_ALL);
    let watch = Stopwatch::start();
    let mut released = BTreeSet::from(IDS);
    while let Some(&first) = released.first() {
        let id = released.take(&world.trio.leader()?).unwrap_or(first);
        released.remove(&id);
        replace(world, report, id, Version::New)?;
    }
    world.wait_for("the state has the newest format", |world| {
        let format = world.format()?;
        ensure!(format == NEWEST_FORMAT, "it has format {format}");
        Ok(())
    })?;
    report.figure(
        "rolling upgrade, until the state has the newest format",
        watch.seconds(),
        "s",
        None,
    );

    world.sync(OTHERS)?;
    let untouched = world.untouched_since(&mark);
    report.check(
        "the upgrade restarts no pod and rewrites no object",
        untouched,
    );
    report.check(
        "the open incident outlasts the upgrade",
        world.still_waits(incident),
    );
    report.check("the suspension outlasts the upgrade", is_suspended(world));
    report.check(
        "the upgraded members hold the same whole audit chain",
        world.wait_same_audit(),
    );
    report.check(
        "both command lines work with the upgraded members",
        read_everything(world, incident),
    );
    Ok(())
}

/// Approves the incident and ends the suspension.
pub(crate) fn finish_what_waited(
    world: &mut World,
    report: &mut Report,
    incident: &Proposal,
) -> Result<()> {
    report.step(&format!("Approve {}, and resume {SUSPENDED}", incident.id));
    let verified = world.approve(incident);
    report.check(
        "the incident of the released version ends Verified, with one commit",
        verified,
    );
    ensure!(
        !world.has_config_map(SUSPENDED, HELD_BACK)?,
        "{SUSPENDED} was synced while it was suspended"
    );
    world.trio.ask(&["resume", SUSPENDED])?;
    world.sync([SUSPENDED])?;
    let arrived = world.has_config_map(SUSPENDED, HELD_BACK)?.then_some(());
    report.check(
        "the held commit arrives after `resume`",
        arrived.context("its ConfigMap is missing"),
    );
    Ok(())
}

/// One step of an upgrade or a rollback: SIGTERM, the other binary, `/readyz`.
pub(crate) fn replace(world: &mut World, report: &Report, id: u64, version: Version) -> Result<()> {
    let role = match world.trio.leader()? == id {
        true => "the leader",
        false => "a follower",
    };
    report.step(&format!(
        "Restart member {id}, {role}, with the {version} version"
    ));
    world.trio.stop(id)?;
    world.trio.start(id, version)
}

pub(crate) fn lead(world: &mut World, id: u64) -> Result<()> {
    world.trio.ask(&["members", "lead", &id.to_string()])?;
    world.wait_for("leadership has moved", |world| {
        let leader = world.trio.leader()?;
        ensure!(leader == id, "member {leader} leads");
        Ok(())
    })
}

fn is_suspended(world: &World) -> Result<()> {
    let described = world.trio.json(&["describe", "application", SUSPENDED])?;
    let target = &described["targets"][0];
    ensure!(target["suspended"].is_string(), "{target}");
    ensure!(
        !world.has_config_map(SUSPENDED, HELD_BACK)?,
        "the held commit was applied"
    );
    Ok(())
}

/// Asks for tables: for those a command line has to understand the documents, while it only passes JSON on.
fn read_everything(world: &World, incident: &Proposal) -> Result<()> {
    let questions: [&[&str]; 11] = [
        &["status"],
        &["get", "applications"],
        &["get", "clusters"],
        &["get", "incidents"],
        &["get", "locks"],
        &["get", "members"],
        &["get", "repositories"],
        &["describe", "application", BROKEN],
        &["describe", "incident", &incident.id],
        &["diff", OTHERS[0]],
        &["audit"],
    ];
    for version in [Version::Released, Version::New] {
        for (question, id) in questions.iter().zip(IDS.into_iter().cycle()) {
            world.trio.ask_at(id, version, question)?;
        }
    }
    Ok(())
}
