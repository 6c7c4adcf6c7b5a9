//! `regraft crds`: the objects that a cluster needs for the mirror. The chart installs the same files.

use super::{Failure, print};
use clap::Args;

const DEFINITIONS: &str = include_str!("../../../../deploy/chart/files/mirror/definitions.yaml");
const WRITER: &str = include_str!("../../../../deploy/chart/files/mirror/writer.yaml");
const POLICY: &str = include_str!("../../../../deploy/chart/files/mirror/policy.yaml");

pub(super) const HELP: &str =
    "regraft never installs these itself. Commit them to Git, or apply them with kubectl.
Then set `mirror: true` for the cluster in each member's configuration.";

#[derive(Args)]
pub(crate) struct CrdsArgs {
    /// Omit the admission policy that rejects manual edits; that policy needs Kubernetes 1.30 or later
    #[arg(long)]
    no_admission_policy: bool,
}

pub(super) fn run(args: &CrdsArgs) -> Result<(), Failure> {
    let mut files = vec![DEFINITIONS, WRITER];
    if !args.no_admission_policy {
        files.push(POLICY);
    }
    print(&files.join("---\n"))
}
