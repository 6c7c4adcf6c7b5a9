//! `regraft reference`: the pages of the docs that come from the code.

mod commands;
mod configuration;
mod metrics;

use crate::cli::output;
use regraft_process::failure::Failure;

/// A page of the reference.
#[derive(Clone, Copy, Default, clap::ValueEnum)]
pub(super) enum Page {
    /// Every field of `regraft.yaml` and `.regraft/`
    #[default]
    Configuration,
    /// Every command and option
    Commands,
    /// Every metric of a member
    Metrics,
}

pub(super) fn run(page: Page) -> Result<(), Failure> {
    output::print(&match page {
        Page::Configuration => configuration::page(),
        Page::Commands => commands::page(),
        Page::Metrics => metrics::page(),
    })
}
