//! Asks the members whether an application is fit for a drill, and what its clusters allow.

use super::refused;
use crate::cli::kind::Kind;
use crate::cli::{Exit, Failure, Freshness, read};
use regraft_api::{ApplicationDocument, ObjectsDocument, RepositoryDocument, StatusDocument};
use regraft_member::client::Client;
use regraft_model::drill::{ALLOWED, ChaosTool, DRILLS_LABEL, DrillGround};
use regraft_model::finding::SyncState;
use regraft_model::{Application, ClusterName, Health, Incident};
use regraft_process::clock;
use regraft_wire::admin::v1 as wire;
use std::collections::BTreeMap;

/// A healthy and verified application, as the members see it.
pub(super) struct Ground {
    pub(super) repository: RepositoryDocument,
    clusters: BTreeMap<ClusterName, DrillGround>,
}

impl Ground {
    pub(super) async fn ask(client: &mut Client, application: &str) -> Result<Self, Failure> {
        let targets = read::targets(client, application).await?;
        let see = format!("see `regraft describe application {application}`");
        if let Some((target, why)) = targets.iter().find_map(|it| Some((it, unfit(it)?))) {
            let message = format!("{application} in {} {why}", target.cluster);
            return Err(refused(
                "NotReady",
                message,
                format!(
                    "wait until the application is healthy and regraft has verified its release; {see}"
                ),
            ));
        }
        let status = read::status_document(client, Freshness { stale: false }).await?;
        let mut repositories = read::read::<StatusDocument>(&status)?
            .repositories
            .into_iter();
        let repository =
            repositories.find(|it| targets.iter().any(|target| target.repository == it.name));
        let repository = repository.ok_or_else(|| {
            refused(
                "NotReady",
                format!("{application} does not run in any cluster"),
                &see,
            )
        })?;
        let mistake = targets.iter().find_map(|it| it.configuration.as_ref());
        if let Some(why) = repository.frozen.as_ref().or(mistake) {
            let message = format!("repairs are paused in {}: {why}", repository.name);
            return Err(refused("NotReady", message, "see `regraft status`"));
        }
        let request = wire::ObjectsRequest {
            application: application.to_owned(),
            reach: wire::Reach::All.into(),
        };
        let listed: Vec<ObjectsDocument> =
            read::read(&read::document(client.objects(request).await)?)?;
        let mut clusters = BTreeMap::new();
        for target in listed {
            let (cluster, why) = (target.cluster, target.message);
            let Some(ground) = target.drills else {
                let why = why.unwrap_or_else(|| {
                    "the member that manages it runs an older version of regraft".to_owned()
                });
                let message = format!("regraft cannot tell whether {cluster} allows drills: {why}");
                return Err(Failure::new(Exit::Unreachable, "NotKnown", message, see));
            };
            if let Some(name) = ground.experiments.first() {
                let message = format!("the experiment {name} is still running in {cluster}");
                return Err(refused(
                    "OtherExperiment",
                    message,
                    "wait until it has ended",
                ));
            }
            clusters.insert(cluster, ground);
        }
        Ok(Self {
            repository,
            clusters,
        })
    }

    pub(super) fn clusters(&self) -> Vec<&str> {
        self.clusters.keys().map(ClusterName::as_str).collect()
    }

    pub(super) fn needs_signature(&self) -> bool {
        self.clusters.values().any(|it| it.needs_signature)
    }

    /// Whether every cluster has a tool.
    pub(super) fn has(&self, tool: ChaosTool) -> bool {
        self.clusters.values().all(|it| it.tools.contains(&tool))
    }

    /// A commit reaches all clusters, so each has to allow it.
    pub(super) fn check_namespace(&self, namespace: &str) -> Result<(), Failure> {
        match self
            .clusters
            .iter()
            .find(|(_, it)| !it.namespaces.contains(namespace))
        {
            None => Ok(()),
            Some((cluster, _)) => Err(refused(
                "DrillsNotAllowed",
                format!("the namespace {namespace} in {cluster} does not allow drills"),
                format!(
                    "to allow drills there, give the Namespace the label `{DRILLS_LABEL}: {ALLOWED}`"
                ),
            )),
        }
    }

    pub(super) fn check_node(&self, node: &str) -> Result<(), Failure> {
        match self
            .clusters
            .iter()
            .find(|(_, it)| !it.nodes.contains(node))
        {
            None => Ok(()),
            Some((cluster, _)) => Err(refused(
                "DrillsNotAllowed",
                format!("{cluster} has no ready node {node} that allows drills"),
                format!(
                    "if you can afford to lose all its pods, run `kubectl label node {node} {DRILLS_LABEL}={ALLOWED}`"
                ),
            )),
        }
    }
}

/// Refuses while the cooldown after an earlier drill would hold the repair back, and the fault would stay.
pub(super) async fn check_cooldown(
    client: &mut Client,
    application: &Application,
) -> Result<(), Failure> {
    let fresh = Freshness { stale: false };
    let all = read::listed(client, Kind::Incidents, &[], fresh, &mut String::new()).await?;
    let all: Vec<Incident> = read::read(&all)?;
    let drills = all
        .iter()
        .filter(|it| it.application == application.name && it.is_drill());
    let repaired = drills.filter(|it| it.committed.is_some());
    let newest = repaired.filter_map(|it| Some((it.ended_at?, &it.id))).max();
    let newest = newest.map(|(at, id)| (at.plus(application.policy.cooldown), id));
    match newest.filter(|(until, _)| *until > clock::now()) {
        None => Ok(()),
        Some((until, id)) => Err(refused(
            "Cooldown",
            format!(
                "regraft is in its cooldown after the drill {id}, so it would not repair another fault before {until}"
            ),
            "wait until then, or shorten `cooldown` in the Policy",
        )),
    }
}

/// Why a drill would prove nothing now, or make real trouble worse.
fn unfit(target: &ApplicationDocument) -> Option<String> {
    Some(match (&target.suspended, &target.incident) {
        (Some(why), _) => format!("is suspended: {why}"),
        (_, Some(incident)) => format!("has the open incident {incident}"),
        _ if (target.sync, target.health) != (SyncState::Synced, Health::Healthy) => {
            format!("is {} and {}", target.sync, target.health)
        }
        _ if target.is_corrected() => {
            format!("is {}: {}", target.state(), target.state_message)
        }
        _ if target.verified.is_none() || target.verified != target.revision => {
            "runs a revision that is not verified yet".to_owned()
        }
        _ => return None,
    })
}
