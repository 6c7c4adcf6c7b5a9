//! `regraft reference`: the pages of the docs that come from the code.

mod commands;
mod metrics;

use crate::cli::output;
use regraft_config::reference;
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
    /// The JSON Schema of `regraft.yaml`, for editors
    MemberSchema,
    /// The JSON Schema of the files in `.regraft/`, for editors
    RepositorySchema,
}

pub(super) fn run(page: Page) -> Result<(), Failure> {
    output::print(&match page {
        Page::Configuration => reference::page(),
        Page::Commands => commands::page(),
        Page::Metrics => metrics::page(),
        Page::MemberSchema => reference::member_schema(),
        Page::RepositorySchema => reference::repository_schema(),
    })
}
