//! `regraft replay`: makes the decisions of an incident again, and compares.

use super::page::Page;
use super::read::{consistency, document, look, read};
use super::{Exit, Failure, Format, Freshness, complete, output, print};
use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use regraft_api::{ReplayDocument, ReplayResult, after_colon};
use regraft_member::client::Client;
use regraft_wire::admin::v1 as wire;

/// The exit codes of this command.
pub(super) const HELP: &str = "The exit code is 0 if every decision is the same, and 1 if one differs or cannot be replayed. \
It is 3 if a decision has no record, and 4 if a member that may have the record is unreachable.";

#[derive(Args)]
pub(crate) struct ReplayArgs {
    /// The incident, as `regraft get incidents` shows it
    #[arg(value_parser = super::names::parse::incident, add = ArgValueCandidates::new(complete::incidents))]
    incident: String,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    freshness: Freshness,
}

pub(super) async fn run(mut client: Client, args: &ReplayArgs) -> Result<(), Failure> {
    let request = wire::ReplayRequest {
        incident: args.incident.clone(),
        consistency: consistency(args.freshness),
        reach: wire::Reach::All.into(),
    };
    let document = document(client.replay(request).await)?;
    let replay: ReplayDocument = read(&document)?;
    print(&output::render(&document, args.output, |_| {
        Ok(page(&replay))
    })?)?;
    failure(&replay).map_or(Ok(()), Err)
}

fn page(replay: &ReplayDocument) -> String {
    let mut out = Page::new(look().width);
    for it in &replay.decisions {
        let made = it.member.zip(it.at);
        let made = made.map(|(member, at)| format!(", decided by member {member} at {at}"));
        let (made, why) = (made.unwrap_or_default(), after_colon(&it.message));
        out.line(&format!(
            "{} ({}{made}): {}{why}",
            it.decision, it.action, it.result
        ));
        for difference in &it.differences {
            out.line(&format!("  {}", difference.field));
            out.line(&format!("    recorded: {}", difference.recorded));
            out.line(&format!("    replayed: {}", difference.replayed));
        }
    }
    out.into_text()
}

fn failure(replay: &ReplayDocument) -> Option<Failure> {
    let has = |result| replay.decisions.iter().any(|it| it.result == result);
    let id = &replay.incident;
    let (exit, reason, message, next) = match () {
        () if has(ReplayResult::Different) => (
            Exit::Failed,
            "ReplayDiffers",
            format!("a replayed decision of {id} differs from the recorded one"),
            "if regraft, its builder and the downloaded sources have not changed since the decision, report this as a bug",
        ),
        () if has(ReplayResult::Failed) => (
            Exit::Failed,
            "CannotReplay",
            format!("regraft cannot replay a decision of {id}"),
            "fix the problem above, and try again",
        ),
        () if has(ReplayResult::NoRecord) && !replay.unreachable.is_empty() => (
            Exit::Unreachable,
            "Unreachable",
            format!(
                "a record of {id} may be on {}",
                replay.unreachable.join("; ")
            ),
            "try again when that member is running",
        ),
        () if replay.decisions.is_empty() => (
            Exit::NotFound,
            "NoRecord",
            format!("{id} has no repair decision or escalation to replay"),
            "see `regraft describe incident`",
        ),
        () if has(ReplayResult::NoRecord) => (
            Exit::NotFound,
            "NoRecord",
            format!(
                "at least one repair decision or escalation of {id} is not recorded on any member"
            ),
            "see `regraft describe incident`; decision records stay on the disk of the member that decided, and backups do not include them",
        ),
        () => return None,
    };
    Some(Failure::new(exit, reason, message, next))
}
