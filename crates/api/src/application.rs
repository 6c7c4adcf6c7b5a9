//! Applications in their clusters.

use crate::incident::ListedIncident;
use crate::object::ObjectsDocument;
use crate::operation::OperationDocument;
use crate::state::{ExplainedState, TargetState, TargetStates};
use crate::status::{ReportDocument, StatusDocument};
use crate::targets::not_reported;
use crate::unresolved::newest_unresolved;
use crate::waits;
use regraft_model::config::{Application, Mode};
use regraft_model::finding::{PendingDeletion, SyncState};
use regraft_model::health::Health;
use regraft_model::id::{
    ApplicationName, ClusterName, Fence, IncidentId, MemberId, RepositoryName, TargetKey,
};
use regraft_model::impact::VerifiedBy;
use regraft_model::incident::{Incident, OutcomeKind};
use regraft_model::problem::Problem;
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use regraft_model::{SignalClass, SyncReason};
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// One application in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationDocument {
    /// Its name.
    pub name: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// Where it is configured.
    pub repository: RepositoryName,
    /// Its folder there.
    pub path: String,
    /// What healing may do.
    pub mode: Mode,
    /// Who works on it.
    pub member: Option<MemberId>,
    /// The tracked branch's tip.
    pub head: Option<Revision>,
    /// A revision with the inputs applied last.
    pub revision: Option<Revision>,
    /// How it stands to Git.
    pub sync: SyncState,
    /// Stable word for `sync`.
    pub reason: String,
    /// What `sync` waits for, or what decides `health`.
    pub message: String,
    /// Of its objects.
    pub health: Health,
    /// Since when `health` holds.
    pub since: Timestamp,
    /// All that regraft knows of it in one word: objects, requests, incidents and sight. Absent from an earlier version's answer.
    #[schemars(with = "TargetState")]
    pub state: Option<TargetState>,
    /// The reason for `state`.
    #[serde(default)]
    pub state_message: String,
    /// When that reason began, if regraft can tell.
    #[serde(default)]
    pub state_since: Timestamp,
    /// When `revision` was applied.
    pub applied_at: Option<Timestamp>,
    /// The last revision that was healthy for the verification window.
    pub verified: Option<Revision>,
    /// When it had been healthy for that long.
    pub verified_at: Option<Timestamp>,
    /// What regraft saw of it. Absent if an earlier version verified it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified_by: Option<VerifiedBy>,
    /// What regraft would notice and do. Absent until a member has reported on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<crate::Coverage>,
    /// How many it has.
    pub workloads: u32,
    /// Confirmed failures.
    pub failures: Vec<String>,
    /// The open incident.
    pub incident: Option<IncidentId>,
    /// The newest ended incident after which this target is not well yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unresolved_incident: Option<IncidentId>,
    /// Why a person paused it.
    pub suspended: Option<String>,
    /// What waits for a confirmation before it is deleted.
    pub pending_deletion: Option<PendingDeletion>,
    /// Fence of the newest requested sync it has answered.
    #[serde(default)]
    pub answered_sync: Fence,
    /// Why the newest configuration of its repository was refused, while the one before goes on.
    #[serde(default)]
    pub configuration: Option<String>,
    /// Its operations there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<OperationDocument>,
    /// The other tool that deploys it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployer: Option<DeployerDocument>,
    /// The other installations that have its objects.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub held_by: BTreeSet<String>,
}

impl ApplicationDocument {
    /// Its state. A member of an earlier version reports only on the objects.
    #[must_use]
    pub fn state(&self) -> TargetState {
        self.state
            .unwrap_or_else(|| TargetState::of_objects(self.sync, self.health))
    }

    /// Whether `sync` and `health` alone would give a reader the wrong idea.
    #[must_use]
    pub fn is_corrected(&self) -> bool {
        self.state().corrects(self.sync, self.health)
    }

    /// The word to show beside `sync`: its health, or the state that corrects it.
    #[must_use]
    pub fn health_word(&self) -> &'static str {
        self.state().health_word(self.sync, self.health)
    }

    /// Whether it is blocked because this installation has its objects.
    #[must_use]
    pub fn is_held_by(&self, installation: &str) -> bool {
        if self.held_by.is_empty() {
            message_names_owner(installation, &self.reason, &self.message)
        } else {
            self.held_by.contains(installation)
        }
    }
}

/// The object of Flux or Argo CD behind an application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeployerDocument {
    /// The controller.
    pub tool: regraft_model::deployer::Tool,
    /// The Kustomization, HelmRelease or Application.
    pub object: regraft_model::ObjectKey,
    /// The cluster that has this object.
    pub cluster: ClusterName,
}

impl std::fmt::Display for DeployerDocument {
    /// `Flux (HelmRelease shop/web in hub)`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (tool, object, cluster) = (self.tool, &self.object, &self.cluster);
        let (kind, namespace, name) = (&object.kind, &object.namespace, &object.name);
        write!(f, "{tool} ({kind} {namespace}/{name} in {cluster})")
    }
}

impl DeployerDocument {
    /// None if regraft deploys the application itself.
    #[must_use]
    pub fn of(application: &Application) -> Option<Self> {
        let deployer = application.deployer.as_ref()?;
        Some(Self {
            tool: deployer.tool,
            object: deployer.object.clone(),
            cluster: deployer.cluster.clone(),
        })
    }
}

/// One application and all that is known of it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationStory {
    /// Its name.
    pub name: ApplicationName,
    /// The state of its worst target.
    pub state: Option<TargetState>,
    /// One for each of its clusters.
    pub targets: Vec<ApplicationDocument>,
    /// Newest first.
    pub incidents: Vec<ListedIncident>,
    /// Of the files in its folder.
    pub problems: Vec<Problem>,
    /// Its objects in each of its clusters.
    #[serde(default)]
    pub objects: Vec<ObjectsDocument>,
}

impl ApplicationStory {
    /// What a member's status says about an application, given its targets.
    #[must_use]
    pub fn of(targets: Vec<ApplicationDocument>, status: StatusDocument) -> Self {
        let name = targets
            .first()
            .map(|it| it.name.clone())
            .unwrap_or_default();
        let report = status.report.unwrap_or_default();
        let problems = targets
            .first()
            .map(|target| report.problems_in(&target.repository, &target.path));
        let incidents = status
            .incidents
            .into_iter()
            .filter(|incident| incident.application == name)
            .collect();
        Self {
            name,
            state: Some(TargetState::worst(
                targets.iter().map(ApplicationDocument::state),
            )),
            targets,
            incidents,
            problems: problems.unwrap_or_default(),
            objects: Vec::new(),
        }
    }
}

/// One document for each application and cluster, those that left Git and are being cleared included.
#[must_use]
pub fn applications(view: &View) -> Vec<ApplicationDocument> {
    documents(view, |_| true)
}

/// The documents of one application, by cluster.
#[must_use]
pub fn targets_of(view: &View, name: &ApplicationName) -> Vec<ApplicationDocument> {
    documents(view, |application| application.name == *name)
}

fn documents(view: &View, is_wanted: impl Fn(&Application) -> bool) -> Vec<ApplicationDocument> {
    let configured = view.fleets().flat_map(|fleet| fleet.applications.values());
    let configured = configured.flat_map(|application| {
        application
            .clusters
            .iter()
            .map(move |cluster| (application, cluster))
    });
    let retiring = view.retiring.values().flat_map(|it| {
        it.clusters
            .iter()
            .map(move |cluster| (&it.application, cluster))
    });
    let states = TargetStates::new(view);
    let mut incidents = BTreeMap::new();
    let mut found: BTreeMap<TargetKey, ApplicationDocument> = BTreeMap::new();
    for (application, cluster) in retiring.chain(configured).filter(|(it, _)| is_wanted(it)) {
        let key = TargetKey {
            application: application.name.clone(),
            cluster: cluster.clone(),
        };
        let own = incidents.entry(&application.name);
        let own = own.or_insert_with(|| incidents_of(view, &application.name));
        let document = target(view, application, &key, own, states.of(&key));
        found.insert(key, document);
    }
    found.into_values().collect()
}

/// Whether a status from before format 5, which names it only in its message, is blocked by this installation.
#[must_use]
pub fn message_names_owner(installation: &str, reason: &str, message: &str) -> bool {
    reason == SyncReason::ForeignInstallation.as_str()
        && message.contains(&format!("`{installation}`"))
}

/// Says of every application whose newest configuration was refused why.
pub fn refused(rows: &mut [ApplicationDocument], report: Option<&ReportDocument>) {
    for row in rows {
        row.configuration = report.and_then(|report| report.refused(&row.repository));
    }
}

/// Applications that were handed to a person, and are not healthy yet: their newest incident was escalated. Also
/// those with an open incident that is blocked.
#[must_use]
pub fn escalated(view: &View) -> BTreeSet<ApplicationName> {
    let mut newest: BTreeMap<&ApplicationName, &Incident> = BTreeMap::new();
    for incident in view.incidents.values().filter(|it| !is_quiet(it)) {
        let known = newest.entry(&incident.application).or_insert(incident);
        if incident.opened_at > known.opened_at {
            *known = incident;
        }
    }
    let is_healthy = |name: &ApplicationName| {
        let mut statuses = view.statuses.values();
        statuses.all(|it| it.key.application != *name || it.health == Health::Healthy)
    };
    let ended = newest.into_iter().filter(|(name, incident)| {
        let outcome = incident.outcome.as_ref();
        outcome.is_some_and(|it| it.kind == OutcomeKind::Escalated)
            && (!is_healthy(name) || goes_on(view, incident))
    });
    let incidents = view.incidents.values();
    let blocked = incidents.filter(|incident| regraft_model::waiting::is_blocked(incident));
    let blocked = blocked.map(|incident| incident.application.clone());
    ended.map(|(name, _)| name.clone()).chain(blocked).collect()
}

/// Whether it is a suggestion or a clean-up. Such an incident hides no escalation.
fn is_quiet(incident: &Incident) -> bool {
    incident.class.signal().is_some_and(SignalClass::is_quiet)
}

/// Whether a cluster still shows a symptom that leaves the application Healthy, such as a node under pressure.
fn goes_on(view: &View, incident: &Incident) -> bool {
    // Load, leaks and kills for memory count only by health: people's alert rules rely on that.
    let class = incident.class.signal().filter(|class| {
        use SignalClass::{AtMaximum, Leak, OutOfMemory, Surge, SurgeOver};
        !class.is_ahead() && !matches!(class, Surge | AtMaximum | SurgeOver | Leak | OutOfMemory)
    });
    incident.signals.keys().any(|cluster| {
        let status = view
            .statuses
            .get(&TargetKey::new(&incident.application, cluster));
        let signals = status
            .zip(class)
            .and_then(|(it, class)| it.signals_of(class));
        signals
            .into_iter()
            .flatten()
            .any(|it| Some(it.since) <= incident.ended_at)
    })
}

/// The open and the ended incidents of an application.
pub(crate) fn incidents_of<'a>(view: &'a View, name: &ApplicationName) -> Vec<&'a Incident> {
    let all = view.incidents.values();
    all.filter(|incident| incident.application == *name)
        .collect()
}

pub(crate) fn target(
    view: &View,
    application: &Application,
    key: &TargetKey,
    incidents: &[&Incident],
    state: ExplainedState,
) -> ApplicationDocument {
    let reported = view.statuses.get(key);
    let unresolved = reported.and_then(|status| newest_unresolved(view, incidents, status));
    // A failure goes before what only metrics say.
    let open = incidents.iter().filter(|incident| incident.is_open());
    let open = open.min_by_key(|incident| incident.class.signal().is_some());
    let status = reported.cloned().unwrap_or_else(|| not_reported(view, key));
    let message = match status.sync.state {
        SyncState::Synced if !status.health_message.is_empty() => status.health_message,
        _ => status.sync.message,
    };
    ApplicationDocument {
        coverage: reported.map(|status| crate::Coverage::in_view(view, application, status)),
        name: key.application.clone(),
        cluster: key.cluster.clone(),
        repository: application.repository.clone(),
        path: application.path.clone(),
        mode: application.mode,
        member: view
            .assignments
            .get(key)
            .map(|assignment| assignment.member),
        head: view
            .heads
            .get(&application.repository)
            .map(|head| head.revision.clone()),
        revision: status
            .applied
            .as_ref()
            .map(|applied| applied.revision.clone()),
        sync: status.sync.state,
        reason: status.sync.reason,
        message,
        health: status.health,
        since: status.health_since,
        state: Some(state.state),
        state_message: state.message,
        state_since: state.since,
        applied_at: status.applied.map(|applied| applied.at),
        verified_by: status.verified.as_ref().and(status.verified_by),
        verified_at: status.verified.as_ref().map(|verified| verified.at),
        verified: status.verified.map(|verified| verified.revision),
        workloads: status.workloads,
        failures: status
            .findings
            .iter()
            .map(|finding| format!("{}: {}", finding.symptom.workload, finding.symptom.class))
            .collect(),
        incident: open.map(|incident| incident.id.clone()),
        unresolved_incident: unresolved.map(|incident| incident.id.clone()),
        suspended: waits::suspended(view, application).map(|it| it.why),
        pending_deletion: status.pending_deletion,
        answered_sync: status.answered_sync,
        held_by: status.held_by,
        configuration: None,
        deployer: DeployerDocument::of(application),
        operations: view
            .statuses
            .get(key)
            .map(OperationDocument::all_of)
            .unwrap_or_default(),
    }
}
