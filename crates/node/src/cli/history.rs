//! `regraft history` and `regraft bad-versions`: past releases, and the versions that failed.

use super::page::Page;
use super::read::{self, consistency, document, look, read, written};
use super::table::{or_dash, table};
use super::{Exit, Failure, Format, Freshness, act, complete, names, output, print};
use clap::{Args, Subcommand};
use clap_complete::engine::ArgValueCandidates;
use regraft_api::{ApplicationDocument, HistoryDocument, ReleaseDocument, age};
use regraft_member::client::Client;
use regraft_model::Revision;
use regraft_model::version::BadVersion;
use regraft_wire::admin::v1 as wire;

/// An empty list must not read as if no version had failed.
const NO_MARKS: &str = "No version is marked as bad. regraft marks a version once its revert has helped; \
                        `regraft history NAME` lists every release that failed.\n";

#[derive(Args)]
pub(crate) struct HistoryArgs {
    /// The application
    #[arg(add = ArgValueCandidates::new(complete::applications))]
    application: String,
    /// Show the release of this commit, with its metrics before and after
    #[arg(long, value_name = "COMMIT")]
    revision: Option<String>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    freshness: Freshness,
}

#[derive(Args)]
pub(crate) struct BadVersionsArgs {
    #[command(subcommand)]
    action: Option<Action>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    freshness: Freshness,
}

#[derive(Subcommand)]
enum Action {
    /// Remove a version from the list, so that it can be released again
    Clear {
        /// NAME:TAG, as `regraft bad-versions` shows it
        #[arg(value_name = "VERSION")]
        name: String,
        /// The reason, for the audit log
        #[arg(long)]
        reason: String,
    },
}

pub(super) async fn history(mut client: Client, args: &HistoryArgs) -> Result<(), Failure> {
    let selection = names::application(&mut client, &args.application).await?;
    names::check_cluster(&mut client, &selection).await?;
    let name = &selection.application;
    let request = wire::HistoryRequest {
        application: name.clone(),
        consistency: consistency(args.freshness),
    };
    let mut history: HistoryDocument = read(&document(client.history(request).await)?)?;
    history.releases.retain_mut(|release| {
        release
            .arrivals
            .retain(|arrival| selection.has_cluster(&arrival.cluster));
        !release.arrivals.is_empty()
    });
    if let Some(start) = &args.revision {
        let targets = read::targets_of(&mut client, name, args.freshness).await?;
        let prefix = start.to_lowercase();
        history
            .releases
            .retain(|release| has_revision(release, &prefix, &targets));
        if history.releases.is_empty() {
            return Err(Failure::new(
                Exit::NotFound,
                "NotFound",
                format!("{name} has no release with the commit `{start}`"),
                format!("see `regraft history {name}`"),
            ));
        }
    }
    print(&output::render(&written(&history)?, args.output, |_| {
        Ok(match args.revision {
            Some(_) => history.releases.iter().map(details).collect(),
            None => list(&history),
        })
    })?)?;
    read::warn_when_old(&mut client, args.freshness).await;
    Ok(())
}

/// Whether a commit stands for a release. `regraft get applications` may show a later commit that left the application unchanged.
fn has_revision(release: &ReleaseDocument, prefix: &str, targets: &[ApplicationDocument]) -> bool {
    let is_meant = |revision: &Revision| revision.0.starts_with(prefix);
    is_meant(&release.commit.revision)
        || release.arrivals.iter().any(|arrival| {
            let target = targets
                .iter()
                .find(|target| target.cluster == arrival.cluster);
            target.is_some_and(|target| {
                let is_verified = target.verified_at == Some(arrival.at);
                (arrival.is_running && target.revision.as_ref().is_some_and(is_meant))
                    || (is_verified && target.verified.as_ref().is_some_and(is_meant))
            })
        })
}

pub(super) async fn bad_versions(
    mut client: Client,
    args: &BadVersionsArgs,
) -> Result<(), Failure> {
    if let Some(Action::Clear { name, reason }) = &args.action {
        let request = wire::ClearVersionRequest {
            version: name.clone(),
            reason: reason.clone(),
        };
        return print(&format!(
            "{}\n",
            act::accepted(client.clear_version(request).await, "bad-versions")?.message
        ));
    }
    let request = wire::BadVersionsRequest {
        consistency: consistency(args.freshness),
    };
    print(&output::render(
        &document(client.bad_versions(request).await)?,
        args.output,
        |marks| {
            Ok(match read::<Vec<BadVersion>>(marks)?.as_slice() {
                [] => NO_MARKS.to_owned(),
                marks => marks_table(marks),
            })
        },
    )?)?;
    read::warn_when_old(&mut client, args.freshness).await;
    Ok(())
}

fn list(history: &HistoryDocument) -> String {
    let (name, look) = (&history.application, look());
    if history.releases.is_empty() {
        return format!(
            "No release of {name} has been deployed yet; see `regraft describe application {name}`.\n"
        );
    }
    let rows = history.releases.iter().flat_map(|release| {
        let commit = &release.commit;
        release.arrivals.iter().map(|arrival| {
            [
                commit.revision.short().to_owned(),
                arrival.cluster.to_string(),
                age(arrival.at, look.now),
                arrival.verdict.to_string(),
                or_dash(commit.author.split(" <").next().unwrap_or_default()),
                or_dash(if release.summary.is_empty() {
                    &commit.subject
                } else {
                    &release.summary
                }),
            ]
        })
    });
    let mut text = table(
        look.width,
        [
            "COMMIT", "CLUSTER", "ARRIVED", "VERDICT", "AUTHOR", "CHANGE",
        ],
        rows,
    );
    if !history.bad_versions.is_empty() {
        text = text + "\n" + &marks_table(&history.bad_versions);
    }
    format!(
        "{text}\n`regraft history {name} --revision COMMIT` compares the metrics before and after a release.\n"
    )
}

fn details(release: &ReleaseDocument) -> String {
    let width = look().width;
    let mut out = Page::new(width);
    out.line(&format!("Release {}", release.commit.revision.0));
    out.field("Subject", or_dash(&release.commit.subject));
    out.field("Author", or_dash(&release.commit.author));
    out.field("Change", or_dash(&release.summary));
    for arrival in &release.arrivals {
        out.heading(&format!("{}: {}", arrival.cluster, arrival.verdict));
        out.field("Deployed", arrival.at);
        out.field("Reason", &arrival.message);
        let rows = arrival.rows.iter().map(|row| {
            [&row.workload, &row.figure, &row.before, &row.after].map(|cell| or_dash(cell))
        });
        if !arrival.rows.is_empty() {
            out.indented(&table(
                width.indented(),
                ["WORKLOAD", "FIGURE", "BEFORE", "AFTER"],
                rows,
            ));
        }
    }
    out.into_text()
}

fn marks_table(marks: &[BadVersion]) -> String {
    let look = look();
    let rows = marks.iter().map(|mark| {
        [
            mark.version.to_string(),
            if mark.is_weakened { "weakened" } else { "bad" }.to_owned(),
            age(mark.at, look.now),
            or_dash(
                mark.origin
                    .as_ref()
                    .map_or("", |origin| origin.incident.as_str()),
            ),
            mark.symptom.clone(),
        ]
    });
    table(
        look.width,
        ["FAILED VERSION", "STATE", "AGE", "INCIDENT", "SYMPTOM"],
        rows,
    )
}
