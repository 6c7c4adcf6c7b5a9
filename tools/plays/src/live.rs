//! Plays scripts while a real member heals. It shows what a replay cannot: the real time, and what follows a push.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use regraft_plays::{Kind, Recording, recordings};
use serde_json::{Value, json};

use crate::Options;
use crate::catalogue::Catalogue;
use crate::judge::{self, Reaction};
use crate::site::{Deployer, Site};
use crate::stage::Stage;

/// So many recordings are played again without `--jobs`.
const DEFAULT_JOBS: usize = 12;

struct Play {
    stack: String,
    kind: Kind,
    seed: u64,
}

/// None if the play has failed. A play that has passed has a reaction if its commit was harmful.
type PlayResult = Option<Option<Reaction>>;

pub(crate) fn play_all(options: &Options, dir: &Path) -> Result<()> {
    let plays = if options.kinds.is_empty() {
        recorded(options)?
    } else {
        drawn(options)?
    };
    let policies = policies(options);
    let count = plays.len() * policies.len();
    let stage = Stage::start(dir, count)?;
    let work = |number: usize| {
        let Play { stack, kind, seed } = &plays[number % plays.len()];
        let policy = &policies[number / plays.len()];
        let deployer = if options.argo_cd {
            Deployer::Alongside(policy)
        } else {
            Deployer::Healing(policy)
        };
        let name = format!("{stack}-{seed} on site {number}");
        let site = Site::start(&stage, number, stack, deployer);
        site.and_then(|site| judge::play(&site, &name, *kind, *seed))
            .inspect_err(|error| println!("{name}: {error:#}"))
    };
    let results: Vec<PlayResult> = std::thread::scope(|scope| {
        let threads = (0..count).map(|number| scope.spawn(move || work(number)));
        let threads = Vec::from_iter(threads).into_iter();
        threads.map(|thread| thread.join().ok()?.ok()).collect()
    });
    for (policy, results) in policies.iter().zip(results.chunks(plays.len())) {
        println!("with the Policy {policy}:");
        print_score(results);
    }
    let failed = results.iter().filter(|result| result.is_none()).count();
    ensure!(failed == 0, "{failed} of {count} plays failed");
    Ok(())
}

/// The `spec` of each Policy that the plays run with.
fn policies(options: &Options) -> Vec<Value> {
    if options.confirm_for.is_empty() {
        return vec![json!({"mode": "auto"})];
    }
    let policy = |time| json!({"mode": "auto", "confirmFor": time});
    options.confirm_for.iter().map(policy).collect()
}

fn print_score(results: &[PlayResult]) {
    let failed = results.iter().filter(|result| result.is_none()).count();
    let mut reactions: Vec<_> = results.iter().flatten().flatten().collect();
    reactions.sort_by_key(|reaction| reaction.after_s);
    let pushed = reactions.iter().filter(|reaction| reaction.is_pushed);
    println!("  {} of {} reverts pushed", pushed.count(), reactions.len());
    // A failed play counts as the slowest.
    if let Some(median) = reactions.get((reactions.len() + failed) / 2) {
        println!(
            "  first failed visit to the commit: median {} s",
            median.after_s
        );
    }
}

/// One harmful recording for each job, in the order of their seeds.
fn recorded(options: &Options) -> Result<Vec<Play>> {
    let mut plays = Vec::new();
    for file in recordings(&options.folder)? {
        if file
            .file_name()
            .is_some_and(|name| name.to_string_lossy().starts_with("harmful"))
        {
            let truth = Recording::read(&file)?.truth;
            plays.push(Play {
                kind: truth.kind(),
                seed: truth.seed,
                stack: truth.stack,
            });
        }
    }
    plays.retain(|play| play.seed >= options.seed);
    plays.sort_by_key(|play| play.seed);
    plays.truncate(options.jobs.map_or(DEFAULT_JOBS, usize::from));
    ensure!(!plays.is_empty(), "no harmful recording has such a seed");
    Ok(plays)
}

/// The kinds take turns, and so do the stacks that can play a kind.
fn drawn(options: &Options) -> Result<Vec<Play>> {
    let (catalogues, kinds) = (options.catalogues()?, &options.kinds);
    let jobs = options.jobs.map_or(kinds.len(), usize::from);
    let play = |(job, seed): (usize, u64)| -> Result<Play> {
        let kind = kinds[job % kinds.len()];
        let able: Vec<&Catalogue> = catalogues
            .iter()
            .filter(|catalogue| catalogue.can_play(kind))
            .collect();
        let turn = job / kinds.len() + usize::try_from(options.seed)?;
        let index = turn.checked_rem(able.len());
        let index = index.with_context(|| format!("no stack can play {kind:?}"))?;
        Ok(Play {
            stack: able[index].name.clone(),
            kind,
            seed,
        })
    };
    (0..jobs).zip(options.seed..).map(play).collect()
}
