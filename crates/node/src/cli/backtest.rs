//! `regraft backtest`: the past releases that regraft would have reverted.

use super::names::{self, Resolve};
use super::page::Page;
use super::read::{document, look, read, written};
use super::report::moment;
use super::status::failure_of;
use super::table::table;
use super::{Exit, Failure, Format, complete, output, print};
use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use regraft_api::backtest::{
    BacktestUpdate, ClusterBacktest, Lack, PastAction, PastRelease, Reaction,
};
use regraft_api::span;
use regraft_member::client::Client;
use regraft_model::Timestamp;
use regraft_model::text::counted;
use regraft_process::clock;
use regraft_wire::admin::v1 as wire;
use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

pub(super) const HELP: &str = "A member compares your Git history with your metrics in Prometheus, and changes nothing. The exit code is 1 if a cluster has no result.";
const NEVER_SEEN: &str = "A backtest does not check latency, readiness, alerts, Jobs or removed applications, and reads logs only from a log store. It misses failures that begin more than 15 minutes after a release, and releases that were deployed days after their commit. It does not test the reverts, and ignores rate limits and Boundaries. `-o json` lists each release that it could not check.";
/// A log gets a line of progress this often.
const LOG_PERIOD: Duration = Duration::from_secs(5);
const CLEAR_LINE: &str = "\r\x1b[K";

#[derive(Args)]
pub(crate) struct BacktestArgs {
    /// The start, at most 90 days ago: 14d, 12h, 2026-01-31 or 2026-01-31T18:00:00Z
    #[arg(long, value_name = "TIME", value_parser = moment, default_value = "14d")]
    since: Timestamp,
    /// The end [default: now]
    #[arg(long, value_name = "TIME", value_parser = moment)]
    until: Option<Timestamp>,
    /// Only these applications, separated by commas
    #[arg(short, long, value_name = "NAME", value_delimiter = ',', add = ArgValueCandidates::new(complete::applications))]
    application: Vec<String>,
    /// Only these clusters, separated by commas
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = super::names::parse::cluster, add = ArgValueCandidates::new(complete::clusters))]
    cluster: Vec<String>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

impl Resolve for BacktestArgs {
    async fn resolve(&mut self, client: &mut Client) -> Result<(), Failure> {
        let is_alone = self.application.len() == 1 && self.cluster.is_empty();
        for name in &mut self.application {
            let selection = names::application(client, name).await?;
            *name = selection.application;
            if is_alone {
                self.cluster.extend(selection.cluster);
            }
        }
        Ok(())
    }
}

pub(super) async fn run(client: Client, args: &BacktestArgs) -> Result<(), Failure> {
    let clusters = collect(client, args).await;
    if std::io::stderr().is_terminal() {
        output::complain_after(CLEAR_LINE, "");
    }
    let clusters = clusters?;
    let answer = serde_json::json!({"since": args.since, "clusters": written(&clusters)?, "unseen": NEVER_SEEN});
    print(&output::render(&answer, args.output, |_| {
        let mut out = Page::new(look().width);
        let end = args.until.map_or("now".to_owned(), minute);
        out.line(&format!(
            "Releases from {} to {end} (UTC), judged as in auto mode",
            minute(args.since)
        ));
        clusters.iter().for_each(|cluster| write(&mut out, cluster));
        out.whole("");
        out.line(NEVER_SEEN);
        Ok(out.into_text())
    })?)?;
    let missing = clusters
        .iter()
        .find_map(|result| Some(format!("{}: {}", result.cluster, result.error.as_ref()?)));
    match missing.or_else(|| {
        clusters
            .is_empty()
            .then(|| "no application is running in a cluster yet".to_owned())
    }) {
        Some(why) => Err(Failure::new(
            Exit::Failed,
            "NoResult",
            why,
            "see `regraft get clusters`, or choose other clusters with --cluster",
        )),
        None => Ok(()),
    }
}

async fn collect(mut client: Client, args: &BacktestArgs) -> Result<Vec<ClusterBacktest>, Failure> {
    let request = wire::BacktestRequest {
        since: args.since.0,
        until: args.until.unwrap_or_default().0,
        clusters: args.cluster.clone(),
        applications: args.application.clone(),
    };
    let mut updates = client
        .backtest(request)
        .await
        .map_err(|status| failure_of(&status))?
        .into_inner();
    let (mut clusters, mut logged_at) = (Vec::new(), None::<Instant>);
    while let Some(update) = updates.message().await.transpose() {
        match read(&document(update.map(tonic::Response::new))?)? {
            BacktestUpdate::Cluster(result) => clusters.push(result),
            BacktestUpdate::Progress(text) if std::io::stderr().is_terminal() => {
                output::complain_after(CLEAR_LINE, &text)
            }
            BacktestUpdate::Progress(text)
                if logged_at.is_none_or(|at| at.elapsed() >= LOG_PERIOD) =>
            {
                output::complain(&format!("{text}\n"));
                logged_at = Some(clock::instant());
            }
            BacktestUpdate::Progress(_) => {}
        }
    }
    Ok(clusters)
}

fn write(out: &mut Page, result: &ClusterBacktest) {
    let ClusterBacktest {
        cluster, findings, ..
    } = result;
    if let Some(error) = &result.error {
        out.heading(&format!("{cluster}: no result"));
        return out.row("  ", error);
    }
    out.heading(&format!(
        "{cluster}: {}",
        counted(result.releases, "release")
    ));
    for (action, verb, bound) in [
        (PastAction::Revert, "reverted", ""),
        (PastAction::Propose, "proposed to revert", "up to "),
    ] {
        let own = Vec::from_iter(findings.iter().filter(|release| {
            release
                .regraft
                .iter()
                .any(|decision| decision.action == action)
        }));
        let saved = own
            .iter()
            .filter_map(|release| release.minutes_saved)
            .reduce(i64::saturating_add);
        let saved = saved
            .map(|minutes| format!(", and saved {bound}{minutes} min"))
            .unwrap_or_default();
        out.row(
            "  ",
            &format!("regraft would have {verb} {}{saved}.", own.len()),
        );
    }
    if !findings.is_empty() {
        let columns = [
            "COMMITTED",
            "APPLICATION",
            "COMMIT",
            "REGRAFT WOULD",
            "WHAT HAPPENED",
            "SAVED",
            "CHANGE",
        ];
        out.whole("");
        out.indented(&table(
            look().width.indented(),
            columns,
            findings.iter().map(|release| row(release, result)),
        ));
        out.whole("");
    }
    for release in findings {
        if let Some(decision) = &release.regraft {
            out.row(
                &format!("  {}  ", release.commit.revision.short()),
                &format!(
                    "{}: {}; {}",
                    release.application, decision.impact, decision.reason
                ),
            );
        }
    }
    result
        .unseen
        .iter()
        .for_each(|text| out.row("  Not seen  ", text));
}

fn minute(at: Timestamp) -> String {
    at.to_rfc3339()
        .replace('T', " ")
        .chars()
        .take("2026-01-31 18:00".len())
        .collect()
}

fn row(release: &PastRelease, result: &ClusterBacktest) -> [String; 7] {
    let is_unseen = result.unseen_releases.iter().any(|unseen| {
        unseen.reason != Lack::Arrival
            && (&unseen.application, &unseen.commit.revision)
                == (&release.application, &release.commit.revision)
    });
    let undecided = if is_unseen { "not seen" } else { "nothing" };
    let after = |what: &str, at: Timestamp| {
        format!("{what} after {}", span(at.millis_since(release.commit.at)))
    };
    [
        minute(release.commit.at),
        release.application.to_string(),
        release.commit.revision.short().to_owned(),
        release
            .regraft
            .as_ref()
            .map_or(undecided.to_owned(), |decision| {
                after(decision.action.as_str(), decision.at)
            }),
        match (&release.people_commit, release.people) {
            (Some(commit), reaction) => after(reaction.as_str(), commit.at),
            (None, Reaction::NoCommit) => "ended without a commit".to_owned(),
            (None, reaction) => reaction.to_string(),
        },
        release
            .minutes_saved
            .map_or("-".to_owned(), |minutes| format!("{minutes} min")),
        release.summary.clone(),
    ]
}
