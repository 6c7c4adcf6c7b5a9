//! `regraft import`: Applications for the objects of Flux or Argo CD.

use super::{Failure, complain, print};
use clap::{Args, ValueEnum};
use regraft_import::{DEFAULT_CLUSTER, Options, Tool, import};
use std::path::PathBuf;

/// The exit codes of this command.
pub(super) const HELP: &str = "Exit code 0: nothing is left out. 1: the import left something out, and wrote the rest. \
    3: it has nothing to write.";

#[derive(Args)]
pub(crate) struct ImportArgs {
    /// Whose objects to take over
    #[arg(value_enum)]
    from: ToolArg,
    /// A working copy
    #[arg(value_name = "DIR", default_value = ".")]
    folder: PathBuf,
    /// The cluster of objects that are in no folder `clusters/NAME`, and name none
    #[arg(long, value_name = "NAME", default_value = DEFAULT_CLUSTER)]
    cluster: String,
    /// Print the file instead of writing it, with today's version of Applications that differ
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum ToolArg {
    Flux,
    Argocd,
}

pub(super) fn run(args: ImportArgs) -> Result<(), Failure> {
    let output = import(&Options {
        from: match args.from {
            ToolArg::Flux => Tool::Flux,
            ToolArg::Argocd => Tool::Argocd,
        },
        folder: args.folder,
        cluster: args.cluster,
        dry_run: args.dry_run,
    })?;
    print(&output.stdout)?;
    complain(&output.stderr);
    output.exit.map_or(Ok(()), |exit| Err(Failure::quiet(exit)))
}
