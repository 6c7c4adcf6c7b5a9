//! `regraft retire-source`: regraft stops waiting for a source of evidence that will not come back.

use super::act::{agreed, not_confirmed, print_answer};
use super::names::{self, Resolve};
use super::{Failure, complete, print};
use clap::Args;
use clap::builder::PossibleValuesParser;
use clap_complete::engine::ArgValueCandidates;
use regraft_member::client::Client;
use regraft_model::sight::EvidenceSource;
use regraft_wire::admin::v1 as wire;

pub(super) const HELP: &str = "While a source that regraft had gives no evidence, regraft verifies nothing that depends on it, and gates stay pending.
`regraft doctor` lists such sources. Retire a source only if it will not come back. regraft then judges by the sources that are
left, and resolves its page. If the source does come back, regraft uses it again.";

#[derive(Args)]
pub(crate) struct RetireSourceArgs {
    /// The kind of source
    #[arg(value_parser = PossibleValuesParser::new(EvidenceSource::ALL.iter().map(|source| source.as_str())))]
    source: String,
    /// Its cluster, or for `git` its repository
    #[arg(add = ArgValueCandidates::new(complete::clusters))]
    place: String,
    /// Retire it for this application only
    #[arg(long, add = ArgValueCandidates::new(complete::applications))]
    application: Option<String>,
    /// The reason, for the audit log
    #[arg(long)]
    reason: Option<String>,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

impl Resolve for RetireSourceArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        if let Some(name) = &mut self.application {
            *name = names::whole_application(client, name).await?;
        }
        Ok(())
    }
}

pub(super) async fn run(mut client: Client, args: &RetireSourceArgs) -> Result<(), Failure> {
    if !args.yes {
        print(
            "Once you retire this source, regraft may mark a failing release as verified. It judges releases only by the sources that are left.\n",
        )?;
        if !agreed("Retire it?")? {
            return Err(not_confirmed());
        }
    }
    let request = wire::RetireSourceRequest {
        application: args.application.clone().unwrap_or_default(),
        source: args.source.clone(),
        place: args.place.clone(),
        reason: args.reason.clone().unwrap_or_default(),
    };
    print_answer(client.retire_source(request).await)
}
