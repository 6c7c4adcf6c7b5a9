//! `cargo xtask demo`: the whole promise with real parts, told as a story.
//!
//! ```text
//! World (clusters, Git, three members) -> acts (start, two repairs, a promotion, a surge, a leak, a new cluster, a lost region) -> Facts -> report
//! ```
//!
//! It ends with success only when everything that it tells held.
#![expect(clippy::print_stdout, reason = "a story is told on standard output")]

mod acts;
mod alongside;
mod facts;
mod memory;
mod newcomer;
mod promotion;
mod region;
mod repair;
mod story;
mod surge;
mod world;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::Parser;
use regraft_testbed::alongside::{Deployer, isolation};
use regraft_testbed::{TestDir, end_cleanly_on_signals};

use crate::facts::Facts;
use crate::story::Story;
use crate::world::World;

/// Clusters, a Git repository, three members: bad commits, a surge of load and a leak are answered by commits
#[derive(Parser)]
#[command(name = "demo")]
struct Options {
    /// Leave everything running until Enter or Ctrl-C, and print how to look at it
    #[arg(long)]
    keep: bool,
    /// Write the facts as JSON
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Instead, heal a bad release in one cluster that this tool deploys
    #[arg(long, value_enum, conflicts_with = "report")]
    deployer: Option<Deployer>,
}

fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("\nThe demo FAILED: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<()> {
    options.deployer.map_or(Ok(()), isolation::enter)?;
    let mut dir = TestDir::new("demo")?;
    end_cleanly_on_signals(dir.path().to_path_buf())?;
    let story = Story::begin();
    let mut facts = Facts::default();
    let result = match options.deployer {
        Some(deployer) => tell_alongside(&dir, &story, deployer, options),
        None => tell(&dir, &story, &mut facts, options),
    };
    facts.seconds = story.seconds();
    facts.held = result.is_ok();
    if let Some(file) = &options.report {
        let text = serde_json::to_string_pretty(&facts).context("write the facts as JSON")?;
        std::fs::write(file, format!("{text}\n"))
            .with_context(|| format!("write {}", file.display()))?;
    }
    if result.is_err() {
        dir.keep();
        println!("\nLogs and data are kept in {}", dir.path().display());
    }
    result
}

fn tell(dir: &TestDir, story: &Story, facts: &mut Facts, options: &Options) -> Result<()> {
    let mut world = World::start(dir.path(), story, facts)?;
    acts::everything_gets_healthy(&mut world, story, facts)?;
    newcomer::a_cluster_joins(dir.path(), &mut world, story, facts)?;
    acts::a_bad_commit_is_healed(&mut world, story, facts)?;
    acts::a_repair_survives_the_leader(&mut world, story, facts)?;
    promotion::a_bad_release_is_stopped(&mut world, story)?;
    surge::load_rises_and_pods_follow(&mut world, story, facts)?;
    memory::a_leak_is_replaced_before_it_kills(dir.path(), &mut world, story, facts)?;
    newcomer::it_knows_what_is_usual(&mut world, story, facts)?;
    region::the_leaders_cluster_is_lost(&mut world, story)?;
    world.measure(facts)?;
    story.conclude(&world, facts)?;
    if options.keep {
        story.invite(&world);
        wait_for_enter()?;
    }
    Ok(())
}

fn tell_alongside(
    dir: &TestDir,
    story: &Story,
    deployer: Deployer,
    options: &Options,
) -> Result<()> {
    let mut shop = alongside::Shop::start(dir.path(), deployer, story)?;
    let healed = shop.a_bad_release_is_healed(story);
    if options.keep {
        if let Err(error) = &healed {
            story.tell(&format!("FAILED: {error:#}"));
        }
        shop.invite(story)?;
        wait_for_enter()?;
    }
    healed
}

fn wait_for_enter() -> Result<()> {
    // Whatever comes, Enter or the end of the input, is the wish to end.
    let mut line = String::new();
    let read = std::io::stdin()
        .read_line(&mut line)
        .context("wait for Enter")?;
    if read == 0 {
        loop {
            // Without a terminal a signal ends it.
            std::thread::park();
        }
    }
    Ok(())
}
