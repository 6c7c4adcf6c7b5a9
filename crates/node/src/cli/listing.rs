//! Lists as tables.

use super::page::Page;
use super::table::{Shown, Width, one_line, or_dash, table, table_where};
use regraft_api::{
    ApplicationDocument, ClusterDocument, Contact, ListedIncident, MemberDocument, MetricsSource,
    ObjectDocument, RepositoryDocument, TargetState, Unresolved, after_colon, age, class_name,
    waiting, waiting_briefly,
};
use regraft_model::Cause;
use regraft_model::ability::AbilityKind;
use regraft_model::finding::SyncState;
use regraft_model::health::Health;
use regraft_model::impact::VerifiedBy;
use regraft_model::source::Revision;
use regraft_model::text::quoted;
use regraft_model::time::Timestamp;
use regraft_render::HEALING_STOPPED;
use regraft_state::record::{AuditEntry, Lock};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A silence is shown in milliseconds below this, and as an age from here on.
const LAST_CONTACT_MS_MAX: i64 = 1000;

/// When and how wide a table is looked at.
#[derive(Clone, Copy)]
pub(super) struct Look {
    pub(super) now: Timestamp,
    /// [`Width::Full`] also shows the columns that are left out otherwise.
    pub(super) width: Width,
}

impl Look {
    pub(super) fn indented(self) -> Self {
        Self {
            width: self.width.indented(),
            ..self
        }
    }
}

pub(super) fn applications(rows: Vec<ApplicationDocument>, look: Look) -> String {
    let Look { now, width } = look;
    let has_deployers = rows.iter().any(|row| row.deployer.is_some());
    table_where(
        width,
        [
            "NAME",
            "CLUSTER",
            "DEPLOYER",
            "MODE",
            "SYNC",
            "HEALTH",
            "AGE",
            "HEAD",
            "REVISION",
            "VERIFIED",
            "MEMBER",
            "INCIDENT",
            "REPOSITORY",
            "PATH",
            "MESSAGE",
        ],
        Shown {
            hidden: if has_deployers { &[] } else { &["DEPLOYER"] },
            only_full: &["HEAD", "VERIFIED", "MEMBER", "REPOSITORY", "PATH"],
            not_in_terminal: &[],
            give_way: &["REVISION", "DEPLOYER", "MODE", "AGE"],
        },
        rows.into_iter().map(|row| {
            let (health, since, message) = health_cells(&row, width);
            let verified = verified(&row);
            let incident = row.incident.or(row.unresolved_incident);
            [
                row.name.to_string(),
                row.cluster.to_string(),
                row.deployer
                    .map_or("regraft", |deployer| deployer.tool.as_str())
                    .to_owned(),
                row.mode.to_string(),
                row.sync.to_string(),
                health.to_owned(),
                age(since, now),
                short(row.head.as_ref()),
                short(row.revision.as_ref()),
                verified,
                row.member.map_or_else(dash, |id| id.to_string()),
                incident.map_or_else(dash, |id| id.to_string()),
                or_dash(row.repository.as_str()),
                row.path,
                message,
            ]
        }),
    )
}

/// The cells HEALTH, AGE and MESSAGE of a target. Scripts keep the words of `health` wherever those tell the truth.
fn health_cells(target: &ApplicationDocument, width: Width) -> (&'static str, Timestamp, String) {
    let is_terminal = matches!(width, Width::Columns(_));
    match target.state {
        Some(state) if target.is_corrected() || (is_terminal && state == TargetState::Failing) => (
            state.title(),
            target.state_since,
            target.state_message.clone(),
        ),
        Some(_) if is_terminal => (
            target.health.as_str(),
            target.since,
            target.state_message.clone(),
        ),
        _ => (target.health.as_str(), target.since, message(target)),
    }
}

/// `2 failing, 1 unknown`: the states that need a look, worst first. Empty if there is none.
pub(super) fn troubled(counts: &BTreeMap<TargetState, usize>) -> String {
    let troubled = counts.range(..=TargetState::Unknown);
    let parts: Vec<String> = troubled
        .map(|(state, count)| format!("{count} {state}"))
        .collect();
    parts.join(", ")
}

/// The message of a target. That of a synced one comes from its objects and pods.
pub(super) fn message(target: &ApplicationDocument) -> String {
    match target.sync {
        SyncState::Synced => quoted(&target.message),
        _ => target.message.clone(),
    }
}

/// Why an ended incident is not resolved.
pub(super) const fn unresolved(state: Unresolved) -> &'static str {
    match state {
        Unresolved::Failing => "still failing",
        Unresolved::Unknown => "recovery not confirmed",
    }
}

/// A line for every repository whose newest configuration was refused.
pub(super) fn refused(rows: &[ApplicationDocument]) -> String {
    let refused: BTreeMap<_, _> = rows
        .iter()
        .filter_map(|row| Some((&row.repository, row.configuration.as_ref()?)))
        .collect();
    refused
        .into_iter()
        .map(|(repository, why)| match why.contains(HEALING_STOPPED) {
            true => format!("! {repository}: {why}\n"),
            false => format!("! {repository}: the newest configuration is invalid, so regraft keeps using the previous one: {why}\n"),
        })
        .collect()
}

pub(super) fn repositories(rows: Vec<RepositoryDocument>, look: Look) -> String {
    table(
        look.width,
        ["NAME", "BRANCH", "HEAD", "AGE", "APPLICATIONS", "MESSAGE"],
        rows.into_iter().map(|row| {
            [
                row.name.to_string(),
                row.branch.to_string(),
                short(row.head.as_ref()),
                age(row.recorded_at.unwrap_or_default(), look.now),
                row.applications.to_string(),
                match row.frozen {
                    Some(why) => format!("repairs are paused: {why}"),
                    None => row.message,
                },
            ]
        }),
    )
}

pub(super) fn clusters(rows: Vec<ClusterDocument>, look: Look) -> String {
    table_where(
        look.width,
        [
            "NAME",
            "CONNECTION",
            "VERSION",
            "APPLICATIONS",
            "UID",
            "METRICS",
            "MESSAGE",
        ],
        Shown {
            only_full: &["METRICS"],
            not_in_terminal: &["UID"],
            ..Shown::default()
        },
        rows.into_iter().map(|row| {
            let message = cluster_message(&row);
            [
                row.name.to_string(),
                match row.suspend {
                    true => "Suspended".to_owned(),
                    false => row.connection.to_string(),
                },
                or_dash(&row.version),
                row.applications.to_string(),
                row.uid.unwrap_or_else(dash),
                row.metrics.map_or_else(dash, |it| measured(&it, look.now)),
                message,
            ]
        }),
    )
}

/// A cluster that is `Ready` may be full of failing applications.
fn cluster_message(cluster: &ClusterDocument) -> String {
    match (cluster.message.as_str(), troubled(&cluster.states).as_str()) {
        (message, "") => message.to_owned(),
        ("", troubled) => format!("applications: {troubled}"),
        (message, troubled) => format!("{message}; applications: {troubled}"),
    }
}

/// Who gives metrics, and when it did last or why it does not.
fn measured(metrics: &MetricsSource, now: Timestamp) -> String {
    let source = or_dash(&metrics.source);
    match (metrics.message.as_str(), metrics.at) {
        ("", Some(at)) => format!("{source}, {} ago", age(at, now)),
        ("", None) => source,
        (why, _) => format!("{source}: {why}"),
    }
}

pub(super) fn incidents(mut rows: Vec<ListedIncident>, look: Look) -> String {
    rows.sort_by_key(|row| Reverse(row.opened_at));
    // Scripts read the class and the cause as the stored words.
    let is_terminal = matches!(look.width, Width::Columns(_));
    table_where(
        look.width,
        [
            "ID",
            "CLASS",
            "CAUSE",
            "PHASE",
            "OUTCOME",
            "AGE",
            "CLUSTERS",
            "EXECUTOR",
            "COMMIT",
            "WAITS FOR",
        ],
        Shown {
            not_in_terminal: &["EXECUTOR"],
            give_way: &["COMMIT", "CAUSE", "AGE"],
            ..Shown::default()
        },
        rows.into_iter().map(|row| {
            let clusters: Vec<&str> = row.targets.keys().map(|name| name.as_str()).collect();
            let cause = row.diagnosis.as_ref().map(|diagnosis| diagnosis.cause);
            [
                row.id.to_string(),
                if is_terminal {
                    class_name(&row)
                } else {
                    row.class.to_string()
                },
                match (cause, row.suspects()) {
                    (Some(Cause::Change), [one]) if is_terminal => {
                        format!("commit {}", one.short())
                    }
                    (Some(Cause::Change), _) if is_terminal => "a commit".to_owned(),
                    _ => cause.map_or_else(dash, |cause| cause.to_string()),
                },
                row.phase.to_string(),
                row.outcome
                    .as_ref()
                    .map_or_else(dash, |outcome| outcome.kind.to_string()),
                age(row.opened_at, look.now),
                clusters.join(","),
                row.executor.to_string(),
                short(row.repairs().last().map(|it| it.committed)),
                match row.unresolved {
                    Some(state) => format!("the service to recover ({})", unresolved(state)),
                    None if row.is_open() && is_terminal => waiting_briefly(&row),
                    None if row.is_open() => waiting(&row),
                    None => String::new(),
                },
            ]
        }),
    )
}

pub(super) fn objects(rows: Vec<ObjectDocument>, look: Look) -> String {
    table(
        look.width,
        ["KIND", "NAME", "HEALTH", "REASON", "MESSAGE"],
        rows.into_iter().map(|row| {
            [
                match row.group.as_str() {
                    "" => row.kind,
                    group => format!("{}.{group}", row.kind),
                },
                match row.namespace.as_str() {
                    "" => row.name,
                    namespace => format!("{namespace}/{}", row.name),
                },
                row.health.to_string(),
                row.reason,
                match row.health {
                    // What is well needs no words.
                    Health::Healthy => String::new(),
                    _ => quoted(&row.message),
                },
            ]
        }),
    )
}

pub(super) fn locks(rows: Vec<Lock>, look: Look) -> String {
    table_where(
        look.width,
        ["SCOPE", "FENCE", "INCIDENT", "PLAN", "AGE", "EXPIRES IN"],
        Shown {
            give_way: &["PLAN", "FENCE"],
            ..Shown::default()
        },
        rows.into_iter().map(|row| {
            [
                row.scope.to_string(),
                row.fence.to_string(),
                row.incident.to_string(),
                row.plan.to_string(),
                age(row.granted_at, look.now),
                match look.now < row.expires_at {
                    true => age(look.now, row.expires_at),
                    false => "expired".to_owned(),
                },
            ]
        }),
    )
}

pub(super) fn members(rows: Vec<MemberDocument>, look: Look) -> String {
    let troubles = rows.iter().filter_map(|row| {
        let trouble = row.trouble.as_deref()?;
        Some(format!("member {}: {}\n", row.id, one_line(trouble)))
    });
    let troubles: String = troubles.collect();
    let table = members_table(rows, look);
    format!("{table}{troubles}")
}

/// Round trips up to this long are those of one site, and not worth a column.
const NEAR_MS: u64 = 10;

/// As `2=80ms,3=150ms`. It has no spaces, because scripts count columns.
fn round_trips(all: &[regraft_api::RoundTrip]) -> String {
    let cells = Vec::from_iter(all.iter().map(|it| format!("{}={}ms", it.to, it.ms)));
    if cells.is_empty() {
        dash()
    } else {
        cells.join(",")
    }
}

fn members_table(rows: Vec<MemberDocument>, look: Look) -> String {
    let is_spread = rows
        .iter()
        .any(|row| row.runs_in.is_some() || row.round_trips.iter().any(|it| it.ms > NEAR_MS));
    table_where(
        look.width,
        [
            "ID",
            "ROLE",
            "CONTACT",
            "ADDRESS",
            "ADMIN",
            "LOG INDEX",
            "BEHIND",
            "LAST CONTACT",
            "RUNS IN",
            "ROUND TRIPS",
        ],
        Shown {
            hidden: if is_spread {
                &[]
            } else {
                &["RUNS IN", "ROUND TRIPS"]
            },
            not_in_terminal: &["ADMIN"],
            give_way: if is_spread {
                &["BEHIND", "LOG INDEX", "LAST CONTACT", "ADDRESS"]
            } else {
                &["BEHIND", "LOG INDEX"]
            },
            ..Shown::default()
        },
        rows.into_iter().map(|row| {
            [
                format!("{}{}", row.id, if row.answering { "*" } else { "" }),
                row.role.to_string(),
                row.contact.to_string(),
                row.address,
                row.admin.unwrap_or_else(dash),
                row.applied.map_or_else(dash, |index| index.to_string()),
                row.behind.map_or_else(dash, |behind| behind.to_string()),
                last_contact(row.contact, row.last_contact_ms),
                row.runs_in
                    .map_or_else(dash, |cluster| one_line(cluster.as_str())),
                round_trips(&row.round_trips),
            ]
        }),
    )
}

/// What is above all to be known of members.
pub(super) fn full_disks(rows: &[MemberDocument]) -> String {
    rows.iter()
        .filter_map(|row| Some((row.id, row.full_disk.as_ref()?)))
        .map(|(id, why)| {
            format!("! the disk of member {id} is full: {why}; the member is paused until you free space\n")
        })
        .collect()
}

/// What members cannot do although their peers can.
pub(super) fn sicknesses(rows: &[MemberDocument]) -> String {
    let all = rows.iter().flat_map(|row| {
        let sicknesses = row.sicknesses.iter();
        // The line of a full disk says the same.
        sicknesses
            .filter(move |sickness| {
                sickness.ability != AbilityKind::Disk || row.full_disk.is_none()
            })
            .map(move |sickness| (row.id, sickness))
    });
    all.map(|(id, sickness)| {
        let line = format!("! member {id} {}; {}", sickness.message, sickness.next);
        one_line(&line) + "\n"
    })
    .collect()
}

fn last_contact(contact: Contact, ms: Option<u64>) -> String {
    match (contact, ms.and_then(|ms| i64::try_from(ms).ok())) {
        (_, Some(ms)) if ms < LAST_CONTACT_MS_MAX => format!("{ms}ms"),
        (_, Some(ms)) => age(Timestamp(1), Timestamp(1 + ms)),
        (Contact::Unreachable, None) => "never".to_owned(),
        (Contact::Reachable | Contact::Unknown, None) => dash(),
    }
}

fn dash() -> String {
    "-".to_owned()
}

pub(super) fn short(revision: Option<&Revision>) -> String {
    revision.map_or_else(dash, |revision| revision.short().to_owned())
}

/// The verified revision. It says so if regraft saw no requests.
pub(super) fn verified(target: &ApplicationDocument) -> String {
    let revision = short(target.verified.as_ref());
    match target.verified_by {
        Some(VerifiedBy::ReadyPods) => format!("{revision} (ready pods only)"),
        _ => revision,
    }
}

/// Least room for the message of an entry beside its other columns.
const MESSAGE_CHARS_MIN: usize = 40;

/// Never cut: who reads a chronicle wants all of it. Where a terminal is too narrow, what it was about and what was said go
/// into lines of their own.
pub(super) fn audit(entries: Vec<AuditEntry>, width: Width) -> String {
    let rows: Vec<[String; 6]> = entries.into_iter().map(columns_of).collect();
    let headers = ["NUMBER", "AT", "ACTOR", "REASON", "SUBJECT", "MESSAGE"];
    let whole = table(Width::Endless, headers, rows.clone());
    let Width::Columns(columns) = width else {
        return whole;
    };
    let header = whole.lines().next().unwrap_or_default();
    let beside = header.chars().count() - headers[5].len();
    if whole.lines().all(|line| line.chars().count() <= columns) {
        return whole;
    }
    let mut page = Page::new(width);
    if beside + MESSAGE_CHARS_MIN <= columns {
        for line in whole.lines() {
            let message = line
                .char_indices()
                .nth(beside)
                .map_or(line.len(), |it| it.0);
            page.row(&line[..message], &line[message..]);
        }
        return page.into_text();
    }
    let heads = rows
        .iter()
        .map(|row| [0, 1, 2, 3].map(|column| row[column].clone()));
    let heads = table(Width::Endless, ["NUMBER", "AT", "ACTOR", "REASON"], heads);
    let mut heads = heads.lines();
    page.whole(heads.next().unwrap_or_default());
    for (head, [.., subject, message]) in heads.zip(&rows) {
        page.whole(head);
        page.line(&format!("    {subject}{}", after_colon(&one_line(message))));
    }
    page.into_text()
}

fn columns_of(entry: AuditEntry) -> [String; 6] {
    [
        entry.number.to_string(),
        entry.at.to_rfc3339(),
        quoted(&entry.actor),
        entry.reason,
        entry.subject,
        quoted(&entry.message),
    ]
}
