//! The state as typed maps, for the engine and for people. It is built from the store, and follows its writes. The data of
//! sessions is separate: see [`sessions`].

mod restricted;
pub mod sessions;

use crate::abilities::AbilityReport;
use crate::record::{
    Assignment, AuditEntry, Baseline, Closed, ClusterIdentity, Configuration, Confirmation, Head,
    Lock, Retiring, Subject, Suspension, SyncRequest, Veto,
};
use crate::store::{Read, ReadError, Walk, Write};
use crate::table::{self, prefix, target_of};
use regraft_model::Fleet;
use regraft_model::ability::Ability;
use regraft_model::config::Application;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::id::{
    ApplicationName, ClusterName, Fence, IncidentId, MemberId, RepositoryName, TargetKey,
};
use regraft_model::incident::Incident;
use regraft_model::source::TreeId;
use regraft_model::time::Timestamp;
use regraft_model::version::{BadVersion, Version};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The tables of a view. It omits the large ones: baselines, releases, the audit chain and the data of sessions.
pub const TABLES: [&str; 19] = [
    prefix::LOST_REMOTES,
    prefix::RETIRED_SOURCES,
    prefix::BAD_VERSIONS,
    prefix::STAGED,
    prefix::HEADS,
    prefix::CONFIGURATIONS,
    prefix::CLUSTERS,
    prefix::ASSIGNMENTS,
    prefix::STATUSES,
    prefix::INCIDENTS,
    prefix::LOCKS,
    prefix::VETOES,
    prefix::CLOSED,
    prefix::SUSPENSIONS,
    prefix::CONFIRMATIONS,
    prefix::RETIRING,
    prefix::SYNCS,
    prefix::DISCOVERED,
    prefix::ABILITIES,
];

/// A typed mirror of the state.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct View {
    /// Id of the installation.
    pub installation: Option<String>,
    /// Fence of the newest `Assign` command.
    pub spread: Fence,
    /// The newest format that every member reads; 0 until one is recorded.
    pub format: u32,
    /// Heads.
    pub heads: BTreeMap<RepositoryName, Head>,
    /// Last valid configurations.
    pub configurations: BTreeMap<RepositoryName, Configuration>,
    /// The parts of configurations that are not complete yet.
    pub staged: BTreeMap<RepositoryName, BTreeMap<ApplicationName, crate::staging::Staged>>,
    /// Cluster identities.
    pub clusters: BTreeMap<ClusterName, ClusterIdentity>,
    /// The abilities that a member lacks, with the reports of all members about them.
    pub abilities: BTreeMap<Ability, BTreeMap<MemberId, AbilityReport>>,
    /// The member of each target.
    pub assignments: BTreeMap<TargetKey, Assignment>,
    /// The status of each target.
    pub statuses: BTreeMap<TargetKey, TargetStatus>,
    /// Incidents, open and ended.
    pub incidents: BTreeMap<IncidentId, Incident>,
    /// Locks by the incident that holds them.
    pub locks: BTreeMap<IncidentId, Lock>,
    /// The versions whose revert helped.
    pub bad_versions: BTreeMap<Version, BadVersion>,
    /// The remotes that the leader cannot fetch.
    pub lost_remotes: BTreeMap<RepositoryName, regraft_model::sight::BlindSpot>,
    /// The sources that operators have retired lately, by their keys.
    pub retired_sources: BTreeMap<String, crate::sight::RetiredSource>,
    /// Vetoes by fingerprint.
    pub vetoes: BTreeMap<String, Veto>,
    /// Inputs closed for healing.
    pub closed: BTreeMap<(ApplicationName, TreeId), Closed>,
    /// Suspensions by people.
    pub suspensions: BTreeMap<Subject, Suspension>,
    /// Confirmed deletions.
    pub confirmations: BTreeMap<TargetKey, Confirmation>,
    /// Applications that left Git.
    pub retiring: BTreeMap<ApplicationName, Retiring>,
    /// Requested syncs.
    pub syncs: BTreeMap<ApplicationName, SyncRequest>,
    /// The applications of Flux and Argo CD.
    pub discovered: Fleet,
    /// Whether [`View::restrict`] has cut it down. Documents then leave out all else that a member knows of the fleet.
    pub is_restricted: bool,
    /// Whether its reader lacks fresh proof that this is the majority's state. Documents then call no target healthy.
    pub is_stale: bool,
}

/// The baselines of a service.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Baselines {
    /// By cluster and metric.
    pub known: BTreeMap<ClusterName, BTreeMap<String, Baseline>>,
    /// Records that were skipped.
    pub unreadable: Vec<UnreadableRecord>,
}

/// A stored pair that this version cannot decode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("state record {key} cannot be read: {reason}")]
pub struct UnreadableRecord {
    /// Its key.
    pub key: String,
    /// The reason.
    pub reason: String,
}

impl From<UnreadableRecord> for ReadError {
    fn from(unreadable: UnreadableRecord) -> Self {
        Self(unreadable.to_string())
    }
}

impl View {
    /// Reads everything but sessions and audit. Errors: the store, or a record in it, cannot be read.
    pub fn read(read: &dyn Read) -> Result<Self, ReadError> {
        let mut view = Self::default();
        for key in [table::INSTALLATION, table::SPREAD, table::FORMAT] {
            if let Some(value) = read.get(key.as_bytes())? {
                view.put(key.as_bytes(), &value)?;
            }
        }
        for table in TABLES {
            let mut taken = Ok(());
            read.scan(table.as_bytes(), &mut |key, value| {
                taken = view.put(key, value);
                match taken {
                    Ok(()) => Walk::Continue,
                    Err(_) => Walk::Stop,
                }
            })?;
            taken?;
        }
        Ok(view)
    }

    /// Builds the view from every pair of the store. Errors: the first pair that this version cannot decode.
    pub fn restore<'a>(
        pairs: impl IntoIterator<Item = (&'a [u8], &'a [u8])>,
    ) -> Result<Self, UnreadableRecord> {
        let mut view = Self::default();
        for (key, value) in pairs {
            view.put(key, value)?;
        }
        Ok(view)
    }

    /// Applies one command's writes. Errors: the first write that this version cannot decode; those before it are applied.
    pub fn apply(&mut self, writes: &[Write]) -> Result<(), UnreadableRecord> {
        for write in writes {
            match write {
                Write::Put { key, value } => self.put(key, value)?,
                Write::Delete { key } => self.delete(key),
            }
        }
        Ok(())
    }

    /// An application's last valid configuration. If several repositories name it, the first wins.
    pub fn application(&self, name: &ApplicationName) -> Option<&Application> {
        self.fleets().find_map(|fleet| fleet.applications.get(name))
    }

    /// The last valid configuration of each repository, and then the discovered applications.
    pub fn fleets(&self) -> impl Iterator<Item = &Fleet> {
        let recorded = self.configurations.values().map(|recorded| &recorded.fleet);
        recorded.chain([&self.discovered])
    }

    /// An application's clusters, without those that Git pauses.
    pub fn active_clusters<'a>(
        &'a self,
        application: &'a Application,
    ) -> impl Iterator<Item = &'a ClusterName> {
        let recorded = self.configurations.get(&application.repository);
        recorded
            .map_or(&self.discovered, |recorded| &recorded.fleet)
            .active_clusters(application)
    }

    /// The suspension that covers an application: the global one, or its own.
    pub fn suspension_of(&self, application: &ApplicationName) -> Option<&Suspension> {
        let own = Subject::Application(application.clone());
        let all = self.suspensions.get(&Subject::All);
        all.or_else(|| self.suspensions.get(&own))
    }

    /// The mark of a version, unless a good verdict has weakened it.
    pub fn bad_version(&self, version: &Version) -> Option<&BadVersion> {
        self.bad_versions
            .get(version)
            .filter(|mark| !mark.is_weakened)
    }

    /// The open incidents of an application, one for each cause.
    pub fn open_incidents(&self, application: &ApplicationName) -> impl Iterator<Item = &Incident> {
        let all = self.incidents.values();
        all.filter(move |incident| incident.is_open() && incident.application == *application)
    }

    /// Why regraft opens no incident for the failures of a target; none if it does, or if one has paged for them.
    pub fn why_unattended(&self, status: &TargetStatus) -> Option<&'static str> {
        if status.is_held() {
            return Some("a commit is held");
        }
        let troubles = status
            .troubles
            .values()
            .filter(|_| status.sync.state == SyncState::Suspended);
        let since = troubles.map(|trouble| trouble.since).max()?;
        let is_known = self.incidents.values().any(|incident| {
            incident.application == status.key.application
                && (incident.is_open() || incident.has_paged_since(since))
        });
        (!is_known).then_some("it is suspended")
    }

    /// The open incident of an application. A failure comes before a signal.
    pub fn open_incident(&self, application: &ApplicationName) -> Option<&Incident> {
        self.open_incidents(application)
            .min_by_key(|incident| incident.class.signal().is_some())
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), UnreadableRecord> {
        if key.starts_with(prefix::RECORDS.as_bytes()) {
            // Clients' records are many, and their keys may be binary.
            return Ok(());
        }
        let key = String::from_utf8_lossy(key);
        let key = key.as_ref();
        if key == table::INSTALLATION {
            self.installation = Some(decode(key, value)?);
            return Ok(());
        }
        if key == table::SPREAD {
            self.spread = decode(key, value)?;
            return Ok(());
        }
        if key == table::FORMAT {
            self.format = decode(key, value)?;
            return Ok(());
        }
        let (table, rest) = split(key);
        match table {
            prefix::HEADS => {
                self.heads.insert(rest.into(), decode(key, value)?);
            }
            prefix::CONFIGURATIONS => {
                self.configurations.insert(rest.into(), decode(key, value)?);
            }
            prefix::STAGED => {
                let (repository, name) = rest.rsplit_once('/').unwrap_or_default();
                let staged = self.staged.entry(repository.into()).or_default();
                staged.insert(name.into(), decode(key, value)?);
            }
            prefix::CLUSTERS => {
                self.clusters.insert(rest.into(), decode(key, value)?);
            }
            prefix::ABILITIES => self.put_ability(decode(key, value)?),
            prefix::ASSIGNMENTS => {
                self.assignments
                    .insert(target_of(rest), decode(key, value)?);
            }
            prefix::STATUSES => {
                self.statuses.insert(target_of(rest), decode(key, value)?);
            }
            prefix::INCIDENTS => {
                self.incidents.insert(rest.into(), decode(key, value)?);
            }
            prefix::LOCKS => {
                self.locks.insert(rest.into(), decode(key, value)?);
            }
            prefix::BAD_VERSIONS => {
                let mark: BadVersion = decode(key, value)?;
                self.bad_versions.insert(mark.version.clone(), mark);
            }
            prefix::LOST_REMOTES => {
                self.lost_remotes.insert(rest.into(), decode(key, value)?);
            }
            prefix::RETIRED_SOURCES => {
                self.retired_sources
                    .insert(rest.to_owned(), decode(key, value)?);
            }
            prefix::VETOES => {
                self.vetoes.insert(rest.to_owned(), decode(key, value)?);
            }
            prefix::CLOSED => {
                let closed: Closed = decode(key, value)?;
                self.closed
                    .insert((closed.application.clone(), closed.tree.clone()), closed);
            }
            prefix::SUSPENSIONS => {
                let suspension: Suspension = decode(key, value)?;
                self.suspensions
                    .insert(suspension.subject.clone(), suspension);
            }
            prefix::CONFIRMATIONS => {
                self.confirmations
                    .insert(target_of(rest), decode(key, value)?);
            }
            prefix::RETIRING => {
                self.retiring.insert(rest.into(), decode(key, value)?);
            }
            prefix::DISCOVERED => {
                self.discovered
                    .applications
                    .insert(rest.into(), decode(key, value)?);
            }
            prefix::SYNCS => {
                self.syncs.insert(rest.into(), decode(key, value)?);
            }
            // Baselines, the audit chain and the data of sessions are read from the store on demand.
            _ => {}
        }
        Ok(())
    }

    fn delete(&mut self, key: &[u8]) {
        let key = String::from_utf8_lossy(key);
        let (table, rest) = split(key.as_ref());
        match table {
            prefix::HEADS => drop(self.heads.remove(&RepositoryName::from(rest))),
            prefix::CONFIGURATIONS => drop(self.configurations.remove(&RepositoryName::from(rest))),
            // They leave together.
            prefix::STAGED => {
                let (repository, _) = rest.rsplit_once('/').unwrap_or_default();
                self.staged.remove(&RepositoryName::from(repository));
            }
            prefix::CLUSTERS => drop(self.clusters.remove(&ClusterName::from(rest))),
            prefix::ABILITIES => self.delete_ability(&key),
            prefix::ASSIGNMENTS => drop(self.assignments.remove(&target_of(rest))),
            prefix::STATUSES => drop(self.statuses.remove(&target_of(rest))),
            prefix::INCIDENTS => drop(self.incidents.remove(&IncidentId::from(rest))),
            prefix::LOCKS => drop(self.locks.remove(&IncidentId::from(rest))),
            prefix::BAD_VERSIONS => self
                .bad_versions
                .retain(|version, _| table::bad_version(version) != key),
            prefix::LOST_REMOTES => drop(self.lost_remotes.remove(&RepositoryName::from(rest))),
            prefix::RETIRED_SOURCES => drop(self.retired_sources.remove(rest)),
            prefix::VETOES => drop(self.vetoes.remove(rest)),
            prefix::CLOSED => {
                let (application, tree) = rest.split_once('/').unwrap_or((rest, ""));
                self.closed
                    .remove(&(application.into(), TreeId(tree.to_owned())));
            }
            prefix::SUSPENSIONS => {
                self.suspensions
                    .retain(|subject, _| subject.to_string() != rest);
            }
            prefix::CONFIRMATIONS => drop(self.confirmations.remove(&target_of(rest))),
            prefix::RETIRING => drop(self.retiring.remove(&ApplicationName::from(rest))),
            prefix::DISCOVERED => drop(
                self.discovered
                    .applications
                    .remove(&ApplicationName::from(rest)),
            ),
            prefix::SYNCS => drop(self.syncs.remove(&ApplicationName::from(rest))),
            _ => {}
        }
    }
}

/// The lock of an incident.
pub fn lock(read: &dyn Read, incident: &IncidentId) -> Result<Option<Lock>, ReadError> {
    record(read, &table::incident(prefix::LOCKS, incident))
}

/// The head of a repository.
pub fn head(read: &dyn Read, repository: &RepositoryName) -> Result<Option<Head>, ReadError> {
    record(read, &table::head(repository))
}

/// An incident.
pub fn incident(read: &dyn Read, id: &IncidentId) -> Result<Option<Incident>, ReadError> {
    record(read, &table::incident(prefix::INCIDENTS, id))
}

/// The suspension of exactly this subject.
pub fn suspension(read: &dyn Read, subject: &Subject) -> Result<Option<Suspension>, ReadError> {
    record(read, &table::suspension(subject))
}

/// Every cluster's baselines for a service. An unreadable record is skipped, since each is useful alone. Errors: the store
/// cannot be read.
pub fn baselines(
    read: &dyn Read,
    application: &ApplicationName,
    workload: &str,
) -> Result<Baselines, ReadError> {
    let mut services = baselines_below(read, &format!("{application}/{workload}/"))?;
    let service = services.pop_first();
    Ok(service.map(|(_, known)| known).unwrap_or_default())
}

/// The baselines of every service, by application and workload.
pub fn all_baselines(
    read: &dyn Read,
) -> Result<BTreeMap<(ApplicationName, String), Baselines>, ReadError> {
    baselines_below(read, "")
}

fn baselines_below(
    read: &dyn Read,
    start: &str,
) -> Result<BTreeMap<(ApplicationName, String), Baselines>, ReadError> {
    let mut services: BTreeMap<_, Baselines> = BTreeMap::new();
    let start = format!("{}{start}", prefix::BASELINES);
    read.scan(start.as_bytes(), &mut |key, value| {
        let key = String::from_utf8_lossy(key);
        let rest = key.strip_prefix(prefix::BASELINES).unwrap_or(&key);
        if let Some(of) = table::baseline_of(rest) {
            let service = (of.application.into(), of.workload.to_owned());
            let baselines = services.entry(service).or_default();
            match decode(&key, value) {
                Ok(baseline) => {
                    let cluster = baselines.known.entry(of.cluster).or_default();
                    cluster.insert(of.metric.to_owned(), baseline);
                }
                Err(unreadable) => baselines.unreadable.push(unreadable),
            }
        }
        Walk::Continue
    })?;
    Ok(services)
}

/// When a target first reported its status; none before format 4.
pub fn watched_since(read: &dyn Read, target: &TargetKey) -> Result<Option<Timestamp>, ReadError> {
    record(read, &table::target(prefix::WATCHED, target))
}

/// The newest leader timestamp among the applied commands.
pub fn time(read: &dyn Read) -> Result<Timestamp, ReadError> {
    Ok(record(read, table::TIME)?.unwrap_or_default())
}

/// The whole audit chain, oldest first.
pub fn audit(read: &dyn Read) -> Result<Vec<AuditEntry>, ReadError> {
    let mut entries = Vec::new();
    read.scan(prefix::AUDIT.as_bytes(), &mut |key, value| {
        entries.push(decode(&String::from_utf8_lossy(key), value));
        Walk::Continue
    })?;
    entries
        .into_iter()
        .collect::<Result<_, UnreadableRecord>>()
        .map_err(ReadError::from)
}

fn record<T: DeserializeOwned>(read: &dyn Read, key: &str) -> Result<Option<T>, ReadError> {
    read.get(key.as_bytes())?
        .map(|value| decode(key, &value).map_err(ReadError::from))
        .transpose()
}

fn split(key: &str) -> (&str, &str) {
    let end = key.find('/').map_or(key.len(), |slash| slash + 1);
    key.split_at(end)
}

fn decode<T: DeserializeOwned>(key: &str, value: &[u8]) -> Result<T, UnreadableRecord> {
    serde_json::from_slice(value).map_err(|error| UnreadableRecord {
        key: key.to_owned(),
        reason: error.to_string(),
    })
}
