//! The way back after all members are upgraded. The released version refuses data of a newer format, and restores its own backup.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use regraft_accept::load::Load;
use regraft_accept::report::Report;
use regraft_testbed::Stopwatch;

use crate::mixed;
use crate::shop::{self, OTHERS, SUSPENDED};
use crate::trio::{Ending, IDS, Version};
use crate::world::{Proposal, World};

/// The phase of the load whose writes the backup must hold.
pub(crate) const BEFORE_BACKUP: &str = "on the released version";
const DOWNGRADE: &str = "downgrade of the leader";
/// Exit code of a member that stops because going on could do damage.
const HALTED: i32 = 7;
/// A ConfigMap that only the new version has applied and listed in an inventory.
const ADDED_LATER: &str = "added-later";
/// A backup as a timer takes it.
const PLAIN_BACKUP: &str = "plain.backup";
/// After a restore, the released version applies the head of the backup until it has fetched the tip: it undoes later
/// commits, and prunes what they added. A backup that holds `suspend --all` prevents that.
const SUSPENDED_BACKUP: &str = "suspended.backup";

/// Takes both backups with the released version.
pub(crate) fn take_backups(world: &World, report: &Report) -> Result<()> {
    report.step("Take a backup, and another one while everything is suspended");
    world.trio.ask(&["backup", PLAIN_BACKUP])?;
    world
        .trio
        .ask(&["suspend", "--all", "--reason", "backup"])?;
    world.trio.ask(&["backup", SUSPENDED_BACKUP])?;
    world.trio.ask(&["resume", "--all"]).map(drop)
}

/// The released version goes on with data of its own format: as the leader after SIGTERM, and after a crash.
pub(crate) fn downgrade(world: &mut World, load: &mut Load, report: &mut Report) -> Result<()> {
    load.phase(DOWNGRADE);
    let id = world.trio.leader()?;
    mixed::replace(world, report, id, Version::Released)?;
    mixed::lead(world, id)?;
    report.check(
        "a downgraded member leads on the same format",
        world.wait_same_audit(),
    );

    load.phase("downgrade of a killed follower");
    let id = IDS.into_iter().find(|other| *other != id);
    let id = id.context("three members have a follower")?;
    report.step(&format!(
        "Kill member {id}, and start the released version on its data"
    ));
    world.trio.kill(id);
    world.trio.start(id, Version::Released)?;
    report.check(
        "a downgrade after a crash works on the same format",
        world.wait_same_audit(),
    );
    // The next steps need the new version's work.
    for id in IDS {
        mixed::replace(world, report, id, Version::New)?;
    }
    Ok(())
}

/// Starts the released version on data of a newer format: after SIGTERM, and after a crash.
pub(crate) fn refuse_downgrade(
    world: &mut World,
    load: &mut Load,
    report: &mut Report,
) -> Result<()> {
    load.phase(DOWNGRADE);
    let leader = world.trio.leader()?;
    report.step(&format!(
        "Stop member {leader}, the leader, and start the released version on its data"
    ));
    world.trio.stop(leader)?;
    let folder = world.trio.data_dir(leader);
    let before = promises(&folder)?;
    let ending = world.trio.start_in_vain(leader, Version::Released)?;
    let says = ["NewerData", "start the newer version again"];
    report.check(
        "a downgrade ends with code 7, and says what to do",
        is_refusal(&ending, &says),
    );
    let after = promises(&folder)?;
    report.check(
        "it overwrites nothing in the log, and keeps the member's identity",
        only_grew(&before, &after),
    );
    world.trio.start(leader, Version::New)?;

    // After a crash the state on disk may be older than the format, and only the log holds the raise.
    load.phase("refused downgrade of a killed follower");
    let leaders = [leader, world.trio.leader()?];
    let id = IDS.into_iter().find(|id| !leaders.contains(id));
    let id = id.context("three members have a follower")?;
    report.step(&format!(
        "Kill member {id}, and start the released version on its data"
    ));
    world.trio.kill(id);
    let ending = world.trio.start_in_vain(id, Version::Released)?;
    report.check(
        "a downgrade after a crash ends with code 7",
        is_refusal(&ending, &["format"]),
    );
    world.trio.start(id, Version::New)?;
    report.check(
        "the new version goes on with the refused data",
        world.wait_same_audit(),
    );
    Ok(())
}

/// Restores the backups of the released version into a cluster that the new one has changed since: with each version.
pub(crate) fn restore(
    world: &mut World,
    load: &mut Load,
    report: &mut Report,
    incident: &Proposal,
) -> Result<()> {
    let application = OTHERS[0];
    shop::write_config_map(&world.clone, application, ADDED_LATER)?;
    world.clone.publish("Add settings with the new version")?;
    world.sync([application])?;
    ensure!(
        world.has_config_map(application, ADDED_LATER)?,
        "the new version did not apply {ADDED_LATER}"
    );

    for (version, backup) in [
        (Version::New, PLAIN_BACKUP),
        (Version::Released, SUSPENDED_BACKUP),
    ] {
        let mark = world.mark()?;
        replace_all(world, report, version, backup, incident.executor)?;
        let mut check = |what, result| {
            report.check(
                &format!("restored with the {version} version: {what}"),
                result,
            )
        };
        // Both backups bring this suspension back.
        world.trio.ask(&["resume", SUSPENDED])?;
        let synced = world.sync(shop::applications());
        check(
            "all applications are Synced and Healthy",
            synced.and_then(|()| world.wait_verified(shop::applications())),
        );
        let ended = world.wait_ended(incident);
        check(
            "the incident ends without a second commit",
            ended.and_then(|_| world.has_one_repair(incident)),
        );
        check(
            "no pod restarts, and no object is rewritten",
            world.untouched_since(&mark),
        );
        check(
            "the writes before the backup are there, and no later ones",
            holds_the_backup(load),
        );
    }

    world
        .clone
        .remove(&shop::config_map_file(application, ADDED_LATER))?;
    world
        .clone
        .publish("Remove the settings with the released version")?;
    let pruned = world.wait_for("the ConfigMap is pruned", |world| {
        ensure!(
            !world.has_config_map(application, ADDED_LATER)?,
            "it exists"
        );
        Ok(())
    });
    report.check(
        "the released version prunes by an inventory of the new one",
        pruned,
    );
    Ok(())
}

fn replace_all(
    world: &mut World,
    report: &mut Report,
    version: Version,
    backup: &str,
    first: u64,
) -> Result<()> {
    report.step(&format!(
        "Stop all members, and restore {backup} with the {version} version"
    ));
    let watch = Stopwatch::start();
    IDS.into_iter().try_for_each(|id| world.trio.stop(id))?;
    for id in IDS {
        let folder = world.trio.data_dir(id);
        let aside = folder.with_extension(format!("before-{backup}"));
        std::fs::rename(&folder, aside).with_context(|| format!("move {}", folder.display()))?;
        world.trio.restore(id, version, backup)?;
    }
    // The worst order: when the others come, one member could apply the backup's head before any leader has fetched.
    world.trio.launch(first, version)?;
    world.wait_for("the first member is connected to the cluster", |world| {
        let clusters = world.trio.json(&["get", "clusters", "--stale"])?;
        ensure!(clusters[0]["connection"] == "Ready", "{clusters}");
        Ok(())
    })?;
    world.trio.start_all(version)?;
    let name =
        format!("restore with the {version} version, from the first stop until all are ready");
    report.figure(&name, watch.seconds(), "s", None);
    if backup == SUSPENDED_BACKUP {
        world.wait_for("the members have recorded the tip", |world| {
            let head = world.trio.json(&["get", "repositories"])?[0]["head"].take();
            ensure!(head == world.clone.head()?.as_str(), "the head is {head}");
            Ok(())
        })?;
        world.trio.ask(&["resume", "--all"])?;
    }
    Ok(())
}

fn is_refusal(ending: &Ending, says: &[&str]) -> Result<()> {
    let Ending { code, log } = ending;
    ensure!(*code == Some(HALTED), "it ended with {code:?}:\n{log}");
    ensure!(says.iter().all(|it| log.contains(it)), "it said:\n{log}");
    Ok(())
}

/// The files that hold what a member has promised: its identity, its vote and its log. RocksDB rewrites its own files at
/// each open, so the audit chain and the load judge the state instead.
fn promises(data_dir: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let log = data_dir.join("wal");
    let mut files = vec![data_dir.join("member.json")];
    for entry in std::fs::read_dir(&log).with_context(|| format!("list {}", log.display()))? {
        files.push(entry?.path());
    }
    let read = files.into_iter().map(|file| {
        let bytes = std::fs::read(&file).with_context(|| format!("read {}", file.display()))?;
        Ok((file, bytes))
    });
    read.collect()
}

/// Each start appends an empty batch to the log. A segment ends in zeros, which later batches replace.
fn only_grew(
    before: &BTreeMap<PathBuf, Vec<u8>>,
    after: &BTreeMap<PathBuf, Vec<u8>>,
) -> Result<()> {
    for (file, bytes) in before {
        let used = bytes
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |last| last + 1);
        let is_kept = after
            .get(file)
            .is_some_and(|now| now.starts_with(&bytes[..used]));
        ensure!(used == 0 || is_kept, "{} changed", file.display());
    }
    Ok(())
}

fn holds_the_backup(load: &mut Load) -> Result<()> {
    let verdict = load.finish()?;
    let phase = |name| verdict.phase(name).context("the load has this phase");
    let (before, after) = (phase(BEFORE_BACKUP)?, phase(DOWNGRADE)?);
    ensure!(before.acknowledged > 0 && before.lost() == 0, "{before:?}");
    ensure!(after.missing == after.acknowledged, "{after:?}");
    Ok(())
}
