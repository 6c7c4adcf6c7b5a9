//! `regraft gate`: waits for the verdict on a release, and answers with its exit code.

use super::names::{self, Resolve};
use super::read::{document, look, read};
use super::table::table;
use super::{Exit, Failure, Format, complete, output, print};
use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use regraft_api::{GateDocument, GateResult};
use regraft_member::client::Client;
use regraft_process::clock;
use regraft_wire::admin::v1 as wire;
use std::time::Duration;

pub(super) const HELP: &str = "The exit code is 0 if the release has passed in every cluster, 1 if it has failed in any, and 6 if there is no result in time.";

const POLL_PERIOD: Duration = Duration::from_secs(2);

#[derive(Args)]
pub(crate) struct GateArgs {
    /// The application
    #[arg(add = ArgValueCandidates::new(complete::applications))]
    application: String,
    /// Wait for the release of this commit, or of the last commit before it that changed the application
    #[arg(
        long,
        value_name = "COMMIT",
        required_unless_present = "tag",
        conflicts_with = "tag"
    )]
    revision: Option<String>,
    /// Wait for the release of this version of an image or chart
    #[arg(long = "version", value_name = "NAME:TAG")]
    tag: Option<String>,
    /// Only these clusters, separated by commas [default: all the application's clusters]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = super::names::parse::cluster, add = ArgValueCandidates::new(complete::clusters))]
    cluster: Vec<String>,
    /// Do not pass a release that had too little traffic to tell whether it is good
    #[arg(long)]
    require_traffic: bool,
    /// How long to wait; 0s checks once
    #[arg(long, value_name = "DURATION", default_value = "30m", value_parser = super::sync::seconds)]
    timeout: u64,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

impl Resolve for GateArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        let selection = names::application(client, &self.application).await?;
        self.application = selection.application;
        let named = selection
            .cluster
            .filter(|named| !self.cluster.contains(named));
        self.cluster.extend(named);
        Ok(())
    }
}

pub(super) async fn run(mut client: Client, args: &GateArgs) -> Result<(), Failure> {
    let answer = wait(&mut client, args).await?;
    let gate: GateDocument = read(&answer)?;
    print(&output::render(&answer, args.output, |_| {
        let rows = gate.clusters.iter().map(|row| {
            [
                row.cluster.to_string(),
                row.result.to_string(),
                row.message.clone(),
            ]
        });
        Ok(table(look().width, ["CLUSTER", "RESULT", "REASON"], rows))
    })?)?;
    let (exit, reason) = match gate.result {
        GateResult::Passed => return Ok(()),
        GateResult::Failed => (Exit::Failed, "BadRelease"),
        GateResult::Inconclusive => (Exit::Unknown, "Inconclusive"),
        GateResult::Pending => (Exit::Unknown, "NoVerdictYet"),
    };
    Err(Failure::new(
        exit,
        reason,
        gate.message,
        format!("see `regraft history {}`", args.application),
    ))
}

/// An election or a restart of the member must not fail a pipeline that has time left.
async fn wait(client: &mut Client, args: &GateArgs) -> Result<serde_json::Value, Failure> {
    let request = wire::GateRequest {
        application: args.application.clone(),
        revision: args.revision.clone().unwrap_or_default(),
        version: args.tag.clone().unwrap_or_default(),
        clusters: args.cluster.clone(),
        requires_traffic: args.require_traffic,
    };
    let (started, mut shown) = (clock::instant(), String::new());
    loop {
        let answer = document(client.gate(request.clone()).await);
        let why = match answer.as_ref().map(read::<GateDocument>) {
            _ if started.elapsed().as_secs() >= args.timeout => return answer,
            Ok(Ok(gate)) if gate.result == GateResult::Pending => gate.message,
            Err(failure) if failure.exit == Exit::Unreachable => {
                "the member, which is not responding".to_owned()
            }
            _ => return answer,
        };
        if why != shown {
            output::complain(&format!("Waiting for {why}\n"));
            shown = why;
        }
        clock::pause(POLL_PERIOD).await;
    }
}
