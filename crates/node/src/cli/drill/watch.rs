//! Follows a drill through the members.

use super::report::{Report, Verdict};
use crate::cli::kind::Kind;
use crate::cli::status::failure_of;
use crate::cli::{Exit, Failure, Freshness, complain, read};
use regraft_member::client::Client;
use regraft_model::drill::Drill;
use regraft_model::finding::SyncState;
use regraft_model::{ApplicationName, Incident, Seconds};
use regraft_process::clock;
use regraft_wire::admin::v1 as wire;
use std::time::Duration;

/// How often it asks.
const POLL_PERIOD: Duration = Duration::from_millis(500);
/// How long one answer may take.
const ANSWER_BOUND: Duration = Duration::from_secs(10);
/// How long the clusters may take to apply the clean-up.
const APPLY_BOUND: Seconds = Seconds(300);

/// Fills the report until it has a verdict. A member that is away for a while ends no drill.
pub(super) async fn until_answered(client: &mut Client, drill: Drill, report: &mut Report) {
    let mut printed = String::new();
    let mut is_fetched = false;
    loop {
        let look = async {
            if !is_fetched {
                is_fetched = fetch_now(client, &report.application).await.is_ok();
            }
            incidents(client, drill).await
        };
        let waits_for = match tokio::time::timeout(ANSWER_BOUND, look).await {
            Ok(Ok(incidents)) => report.follow(&incidents),
            Ok(Err(failure)) => Some(failure.first().map_or("", |(why, _)| why).to_owned()),
            Err(_) => Some("the member is not responding".to_owned()),
        };
        let Some(waits_for) = waits_for else {
            return;
        };
        if clock::now() >= drill.until {
            return report.end(
                Verdict::TimedOut,
                format!("the drill timed out: {waits_for}"),
            );
        }
        if waits_for != printed {
            complain(&format!(
                "{:>5}s  {waits_for}\n",
                clock::now().millis_since(report.started_at) / 1000
            ));
            printed = waits_for;
        }
        clock::pause(POLL_PERIOD).await;
    }
}

/// The incidents with a drill's tag, oldest first.
async fn incidents(client: &mut Client, drill: Drill) -> Result<Vec<Incident>, Failure> {
    let fresh = Freshness { stale: false };
    let all = read::listed(client, Kind::Incidents, &[], fresh, &mut String::new()).await?;
    let all: Vec<Incident> = read::read(&all)?;
    let tag = drill.tag();
    Ok(all
        .into_iter()
        .rev()
        .filter(|it| it.experiment == tag)
        .collect())
}

/// Asks for a sync, so that the members do not wait for their next poll. Gives its fence.
async fn fetch_now(client: &mut Client, application: &ApplicationName) -> Result<u64, Failure> {
    let request = wire::SyncRequest {
        application: application.to_string(),
    };
    let answer = client.sync(request).await;
    Ok(answer.map_err(|it| failure_of(&it))?.into_inner().index)
}

/// Waits until every cluster has applied the clean-up.
pub(super) async fn until_applied(
    client: &mut Client,
    application: &ApplicationName,
) -> Result<(), Failure> {
    let applied = async {
        let fence = fetch_now(client, application).await?;
        loop {
            let targets = read::targets(client, application.as_str()).await?;
            if targets.iter().all(|it| it.answered_sync.0 >= fence) {
                let blocked = targets.into_iter().find(|it| it.sync != SyncState::Synced);
                return Ok::<_, Failure>(
                    blocked.map(|it| format!("{} is {}: {}", it.cluster, it.sync, it.message)),
                );
            }
            clock::pause(POLL_PERIOD).await;
        }
    };
    let why = match tokio::time::timeout(Duration::from_secs(APPLY_BOUND.0), applied).await {
        Ok(Ok(None)) => return Ok(()),
        Ok(Ok(Some(why))) => why,
        Ok(Err(failure)) => failure.first().map_or("", |(why, _)| why).to_owned(),
        Err(_) => format!("it was not applied within {APPLY_BOUND}"),
    };
    Err(Failure::new(
        Exit::Unknown,
        "CleanUpNotApplied",
        format!(
            "the commit that ends the drill is in Git, but may not be applied in every cluster: {why}"
        ),
        format!("see `regraft describe application {application}`"),
    ))
}
