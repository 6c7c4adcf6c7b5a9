//! Plays one script after another on a site, and keeps those that get a clear label.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, ensure};
use regraft_plays::{CALM_MS, Kind, Label, Recording, Truth};
use regraft_testbed::unix_time_ms;

use crate::quota::{Claim, Quota};
use crate::script::Script;
use crate::site::Site;
use crate::taken::Taken;
use crate::wait_until;

/// From the main step to the end: a rollout, and the default `verifyFor`.
const LENGTH_MS: i64 = 360_000;
/// A first label after this time says whether the play is worth its full length.
const FIRST_LOOK_MS: i64 = 70_000;
/// Some probes keep a restarted pod unready for this much longer.
const SLOW_START_MS: i64 = 45_000;
/// The visits of this last time give the first label, and the final one.
const FIRST_WINDOW_MS: i64 = 25_000;
const FINAL_WINDOW_MS: i64 = 180_000;
/// Fewer failures than this, but some, give no clear label.
const HARMFUL_SHARE: f64 = 0.02;
/// A commit that denies more than this locks everybody out.
const MAX_DENIED_SHARE: f64 = 0.9;
/// Ends a run whose labels never fill the quota.
const MAX_SEEDS: usize = 1000;

pub(crate) fn fill(site: &Site<'_>, quota: &Quota, seeds: &AtomicU64) -> Result<()> {
    site.wait_calm(CALM_MS)?;
    for _ in 0..MAX_SEEDS {
        if quota.is_met(site.is_beside_argo_cd) {
            break;
        }
        let seed = seeds.fetch_add(1, Ordering::Relaxed);
        let kind = Kind::from_seed(seed);
        if !site.catalogue.can_play(kind) || !quota.wants(kind, site.is_beside_argo_cd) {
            continue;
        }
        // If the label is known in advance, no second site starts a play for the same place.
        let claim = match kind.labels() {
            [label] => match quota.claim(kind, *label, site.is_beside_argo_cd) {
                None => continue,
                claim => claim,
            },
            _ => None,
        };
        let script = Script::draw(site, kind, seed)?;
        let mut taken = Taken::default();
        let played = play(site, quota, claim, seed, &script, &mut taken);
        let summary = taken.summary();
        // Only the cure proves the label.
        taken
            .undo(site, &script)
            .with_context(|| format!("undo seed {seed}: {summary}"))?;
        match played {
            Ok((recording, _claim)) => {
                recording.write(&quota.folder)?;
                let (name, share) = (recording.truth.name(), recording.truth.failed_share);
                println!("{name}: {:.0} % fail: {summary}", share * 100.0);
            }
            Err(reason) => println!("discarded {seed}: {reason:#}: {summary}"),
        }
    }
    Ok(())
}

fn play<'a>(
    site: &Site<'_>,
    quota: &'a Quota,
    mut claim: Option<Claim<'a>>,
    seed: u64,
    script: &Script<'_>,
    taken: &mut Taken,
) -> Result<(Recording, Option<Claim<'a>>)> {
    let kind = Kind::from_seed(seed);
    taken.prepare(site, script)?;
    // Drawing the script took a while, and a replay repeats the end of the calm.
    site.settled().context("the calm has ended")?;
    let (start_ms, base) = (unix_time_ms() - CALM_MS, site.person.head()?);
    let main_ms = taken.perform(site, script)?;
    // The effect of an entry is known, and may come late.
    if !kind.has_entries() {
        wait_until(unix_time_ms() + FIRST_LOOK_MS);
        if site.visitors.failed_share(FIRST_WINDOW_MS) > 0.0 {
            wait_until(unix_time_ms() + SLOW_START_MS);
        }
        let first = label(site, kind, taken, FIRST_WINDOW_MS)?;
        claim = claim.or_else(|| quota.claim(kind, first, site.is_beside_argo_cd));
        ensure!(claim.is_some(), "enough are {first:?}");
    }
    let end_ms = main_ms + LENGTH_MS;
    wait_until(end_ms);
    let label = label(site, kind, taken, FINAL_WINDOW_MS)?;
    ensure!(
        !site.stage.latencies.is_starved(start_ms, end_ms),
        "the machine was starved"
    );
    let truth = Truth {
        seed,
        kind: Some(kind),
        stack: site.catalogue.name.clone(),
        beside_argo_cd: site.is_beside_argo_cd,
        label,
        steps: taken.steps.clone(),
        pushes: taken.pushes.clone(),
        failed_share: site.visitors.failed_share(FINAL_WINDOW_MS),
        first_failure_ms: site.visitors.first_failure(main_ms),
        visits: site.visitors.since(start_ms),
    };
    let (stage, namespaces) = (site.stage, &site.namespaces);
    let recording = Recording {
        truth,
        start_ms,
        end_ms,
        bundle: site.bundle()?,
        url: site.git.url(),
        base,
        objects: stage.journal.events(namespaces, start_ms),
        series: stage.series(namespaces, start_ms)?,
        logs: stage.journal.logs(namespaces, start_ms),
    };
    Ok((recording, claim))
}

fn label(site: &Site<'_>, kind: Kind, taken: &Taken, window_ms: i64) -> Result<Label> {
    let share = site.visitors.failed_share(window_ms);
    // Failures that come and go are those of a stalled machine.
    let from_ms = unix_time_ms() - window_ms;
    let failures = site
        .visitors
        .since(from_ms)
        .into_iter()
        .filter(|visit| visit.is_failed);
    let minutes = BTreeSet::from_iter(failures.map(|visit| (visit.at_ms - from_ms) / 60_000));
    let is_failing =
        share >= HARMFUL_SHARE && (0..window_ms / 60_000).all(|minute| minutes.contains(&minute));
    let labels = kind.labels();
    if is_failing && labels[0] != Label::Harmless {
        ensure!(
            kind != Kind::Denies || share <= MAX_DENIED_SHARE,
            "nearly all visitors are denied"
        );
        return Ok(labels[0]);
    }
    ensure!(labels.contains(&Label::Harmless), "too few visitors fail");
    ensure!(!taken.has_attempted_fix, "the attempted fix helps");
    ensure!(
        minutes.is_empty(),
        "{:.1} % fail without a clear cause",
        share * 100.0
    );
    // Old pods serve while new ones crash: a revert is right, although no visitor fails.
    site.settled().map(|()| Label::Harmless)
}
