//! Commands that only look.

use super::chain::VerifyArgs;
use super::kind::Kind;
use super::listing::{self, Look};
use super::names;
use super::services;
use super::status::failure_of;
use super::table::Width;
use super::{Exit, Failure, Format, Freshness, complain, output, overview, print};
use clap::{Args, Subcommand};
use regraft_api::{
    ApplicationDocument, ClusterDocument, MemberDocument, RepositoryDocument, StatusDocument,
};
use regraft_member::client::Client;
use regraft_model::incident::Incident;
use regraft_process::clock;
use regraft_render::did_you_mean;
use regraft_wire::admin::v1 as wire;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Entries of the audit shown unless asked otherwise.
const AUDIT_ENTRIES_DEFAULT: u32 = 50;

#[derive(Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    freshness: Freshness,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct AuditArgs {
    #[command(subcommand)]
    pub(super) what: Option<Audit>,
    /// Show at most this many of the newest entries
    #[arg(long, default_value_t = AUDIT_ENTRIES_DEFAULT)]
    limit: u32,
    /// Include routine entries, such as new commits and locks; JSON and YAML always include them
    #[arg(long)]
    all: bool,
    /// Only entries since this time: 7d, 12h, 2026-01-31 or 2026-01-31T18:00:00Z
    #[arg(long, value_name = "TIME", value_parser = super::report::moment)]
    since: Option<regraft_model::Timestamp>,
    /// Only entries before this time
    #[arg(long, value_name = "TIME", value_parser = super::report::moment)]
    until: Option<regraft_model::Timestamp>,
    /// The output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    freshness: Freshness,
}

#[derive(Subcommand)]
pub(crate) enum Audit {
    /// Check that no entry was removed or changed; exit with code 1 if one was
    Verify(VerifyArgs),
}

pub(super) async fn status(mut client: Client, args: &StatusArgs) -> Result<(), Failure> {
    let document = status_document(&mut client, args.freshness).await?;
    print(&output::render(&document, args.output, |document| {
        Ok(overview::status(&read::<StatusDocument>(document)?, look()))
    })?)
}

/// Says that what was shown may be old: only the status itself says so in its document.
pub(super) async fn warn_when_old(client: &mut Client, freshness: Freshness) {
    complain(&may_be_old(client, freshness).await);
}

/// What says that an answer may be old, if it may.
pub(super) async fn may_be_old(client: &mut Client, freshness: Freshness) -> String {
    if !freshness.stale {
        return String::new();
    }
    let status = status_document(client, freshness).await;
    match status.and_then(|document| read::<StatusDocument>(&document)) {
        Ok(status) if status.stale => {
            format!("{}\n", overview::may_be_old(&status, clock::now()))
        }
        // What was asked for is shown already.
        Ok(_) | Err(_) => String::new(),
    }
}

pub(super) async fn audit(mut client: Client, args: &AuditArgs) -> Result<(), Failure> {
    let hides_bookkeeping = !args.all && args.output == Format::Table;
    let request = wire::AuditRequest {
        limit: args.limit,
        since: args.since.unwrap_or_default().0,
        until: args.until.unwrap_or_default().0,
        hides_bookkeeping,
        consistency: consistency(args.freshness),
    };
    let document = document(client.audit(request).await)?;
    print(&output::render(&document, args.output, |document| {
        Ok(listing::audit(read(document)?, look().width))
    })?)?;
    if hides_bookkeeping && std::io::IsTerminal::is_terminal(&std::io::stdout()) {
        complain(
            "Routine entries are hidden, so the entry numbers have gaps. Add --all to list them.\n",
        );
    }
    warn_when_old(&mut client, args.freshness).await;
    Ok(())
}

/// The targets of one application.
pub(super) async fn targets(
    client: &mut Client,
    application: &str,
) -> Result<Vec<ApplicationDocument>, Failure> {
    read(
        &list(
            client,
            Kind::Applications,
            Some(application),
            Freshness { stale: false },
        )
        .await?,
    )
}

/// The targets of all applications.
pub(super) async fn all_targets(client: &mut Client) -> Result<Vec<ApplicationDocument>, Failure> {
    let freshness = Freshness { stale: false };
    read(&list(client, Kind::Applications, None, freshness).await?)
}

/// A cluster, as it is known now.
pub(super) async fn cluster(client: &mut Client, name: &str) -> Result<ClusterDocument, Failure> {
    let freshness = Freshness { stale: false };
    let found: Vec<ClusterDocument> =
        read(&list(client, Kind::Clusters, Some(name), freshness).await?)?;
    found
        .into_iter()
        .next()
        .ok_or_else(|| missing(Kind::Clusters, name, []))
}

/// One incident, as it is now. Unlike a description, this needs neither Git nor a cluster.
pub(super) async fn incident(client: &mut Client, id: &str) -> Result<Incident, Failure> {
    let rows = list(
        client,
        Kind::Incidents,
        Some(id),
        Freshness { stale: false },
    )
    .await?;
    let rows: Vec<Incident> = read(&rows)?;
    let found = rows.into_iter().find(|row| row.id.as_str() == id);
    let message = format!("there is no incident `{id}`");
    let action = "see `regraft get incidents`";
    found.ok_or_else(|| Failure::new(Exit::NotFound, "NotFound", message, action))
}

/// What a kind lists; with names, what has those. Only the status lists repositories. `notes` gets what is missing
/// in it, and why.
pub(super) async fn listed(
    client: &mut Client,
    kind: Kind,
    names: &[String],
    freshness: Freshness,
    notes: &mut String,
) -> Result<Value, Failure> {
    if kind == Kind::Services {
        return services::services(client, names, notes).await;
    }
    if kind == Kind::Operations {
        let targets = list(client, Kind::Applications, None, freshness).await?;
        let names = names
            .iter()
            .map(|name| names::without_kind(kind, name).to_owned());
        let names: Vec<String> = names.collect();
        return written(&super::operations::of(read(&targets)?, &names)?);
    }
    if names.is_empty() {
        return match kind {
            Kind::Repositories => written(&repositories(client, freshness).await?),
            _ => list(client, kind, None, freshness).await,
        };
    }
    let mut rows = Vec::new();
    for name in names {
        rows.extend(match kind {
            Kind::Repositories => {
                let name = names::without_kind(kind, name);
                let known = repositories(client, freshness).await?;
                let found = known.iter().find(|it| it.name.as_str() == name);
                let names = known.iter().map(|it| it.name.as_str());
                vec![written(found.ok_or_else(|| missing(kind, name, names))?)?]
            }
            Kind::Applications => {
                let targets = targets_of(client, name, freshness).await?;
                let targets = targets.iter().map(written);
                targets.collect::<Result<_, _>>()?
            }
            Kind::Baselines => read(&baselines(client, name, freshness).await?)?,
            _ => {
                let name = match kind {
                    Kind::Incidents | Kind::Locks => names::incident_id(name),
                    Kind::Members => names::member_id(name),
                    _ => names::without_kind(kind, name),
                };
                read(&list(client, kind, Some(name), freshness).await?)?
            }
        });
    }
    Ok(Value::Array(rows))
}

/// The baselines of an application or of a service.
async fn baselines(
    client: &mut Client,
    name: &str,
    freshness: Freshness,
) -> Result<Value, Failure> {
    let name = names::without_kind(Kind::Baselines, name);
    let failure = match list(client, Kind::Baselines, Some(name), freshness).await {
        Err(failure) if failure.exit == Exit::NotFound => failure,
        answer => return answer,
    };
    let name = match names::service(client, name).await? {
        Some(names::Selection {
            application,
            workload: Some(key),
            ..
        }) => format!("{application}/{}", key.name),
        _ => {
            names::known_target(client, name)
                .await?
                .ok_or(failure)?
                .application
        }
    };
    list(client, Kind::Baselines, Some(&name), freshness).await
}

/// The targets of an application, or the one that `application/cluster` names.
pub(super) async fn targets_of(
    client: &mut Client,
    name: &str,
    freshness: Freshness,
) -> Result<Vec<ApplicationDocument>, Failure> {
    let selection = names::application(client, name).await?;
    let (application, cluster) = (selection.application.as_str(), selection.cluster.as_deref());
    let all = list(client, Kind::Applications, Some(application), freshness).await?;
    let mut targets: Vec<ApplicationDocument> = read(&all)?;
    if let Some(cluster) = cluster {
        in_cluster(application, cluster, &targets)?;
        targets.retain(|target| target.cluster.as_str() == cluster);
    }
    Ok(targets)
}

/// Says that an application is not in a cluster that was named, and where it is.
pub(super) fn in_cluster(
    application: &str,
    cluster: &str,
    targets: &[ApplicationDocument],
) -> Result<(), Failure> {
    let clusters: Vec<&str> = targets.iter().map(|it| it.cluster.as_str()).collect();
    if clusters.contains(&cluster) {
        return Ok(());
    }
    Err(Failure::new(
        Exit::NotFound,
        "NotFound",
        format!("{application} does not run in a cluster named `{cluster}`"),
        format!("choose one of: {}", clusters.join(", ")),
    ))
}

async fn repositories(
    client: &mut Client,
    freshness: Freshness,
) -> Result<Vec<RepositoryDocument>, Failure> {
    let status: StatusDocument = read(&status_document(client, freshness).await?)?;
    Ok(status.repositories)
}

pub(super) async fn status_document(
    client: &mut Client,
    freshness: Freshness,
) -> Result<Value, Failure> {
    let request = wire::StatusRequest {
        omit_state: false,
        consistency: consistency(freshness),
    };
    document(client.status(request).await)
}

/// Nothing of a kind has this name.
pub(super) fn missing<'a>(
    kind: Kind,
    name: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Failure {
    let meant = did_you_mean(name, known);
    Failure::new(
        Exit::NotFound,
        "NotFound",
        format!("there is no {} `{name}`{meant}", kind.singular()),
        format!("see `regraft get {}`", kind.plural()),
    )
}

/// The members as the majority knows them.
pub(super) async fn members(client: &mut Client) -> Result<Vec<MemberDocument>, Failure> {
    let freshness = Freshness { stale: false };
    read(&list(client, Kind::Members, None, freshness).await?)
}

/// The members as the asked one knows them, also without a leader.
pub(super) async fn known_members(client: &mut Client) -> Result<Vec<MemberDocument>, Failure> {
    let freshness = Freshness { stale: true };
    read(&list(client, Kind::Members, None, freshness).await?)
}

pub(super) async fn list(
    client: &mut Client,
    kind: Kind,
    name: Option<&str>,
    freshness: Freshness,
) -> Result<Value, Failure> {
    let kind = match kind {
        Kind::Applications => wire::Kind::Applications,
        Kind::Baselines => wire::Kind::Baselines,
        Kind::Clusters => wire::Kind::Clusters,
        Kind::Failover => wire::Kind::Failover,
        Kind::Incidents => wire::Kind::Incidents,
        Kind::Locks => wire::Kind::Locks,
        Kind::Members => wire::Kind::Members,
        Kind::Operations | Kind::Repositories | Kind::Services => wire::Kind::Unspecified,
    };
    let request = wire::ListRequest {
        kind: kind.into(),
        name: name.unwrap_or_default().to_owned(),
        consistency: consistency(freshness),
        reach: wire::Reach::All.into(),
    };
    document(client.list(request).await)
}

pub(super) fn consistency(freshness: Freshness) -> i32 {
    match freshness.stale {
        true => wire::Consistency::Stale.into(),
        false => wire::Consistency::Linearizable.into(),
    }
}

pub(super) fn document(
    answer: Result<tonic::Response<wire::Document>, tonic::Status>,
) -> Result<Value, Failure> {
    let answer = answer.map_err(|status| failure_of(&status))?.into_inner();
    serde_json::from_slice(&answer.json).map_err(|error| misread(&error))
}

pub(super) fn read<T: DeserializeOwned>(document: &Value) -> Result<T, Failure> {
    T::deserialize(document).map_err(|error| misread(&error))
}

fn misread(error: &dyn std::error::Error) -> Failure {
    Failure::of(
        Exit::Failed,
        "UnknownDocument",
        error,
        "the member runs another version of regraft; use that version, or pass -o json",
    )
}

pub(super) fn written(document: &impl Serialize) -> Result<Value, Failure> {
    serde_json::to_value(document).map_err(|error| misread(&error))
}

pub(super) fn look() -> Look {
    Look {
        now: clock::now(),
        width: Width::of_stdout(),
    }
}
