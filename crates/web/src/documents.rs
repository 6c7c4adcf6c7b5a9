//! The documents that only the dashboard reads; [`regraft_api`] has the others. The example `documents` prints the JSON Schema of
//! all of them, and the pages take their TypeScript types from it.

use crate::{Beat, Person};
use regraft_api::{
    FailurePath, IncidentRow, MemberDocument, Overview, Page, ProblemDocument, PullRequestDocument,
    RepositoryDocument, RevisionRow, Score, ServiceDocument, Situation, Story, TargetRow,
    TargetState, Verdict,
};
use regraft_model::alerts::ApplicationAlerts;
use regraft_model::link::Link;
use regraft_model::{
    ApplicationName, ClusterName, Mode, Problem, RepositoryName, Revision, Timestamp, words,
};
use regraft_state::record::Suspension;
use schemars::JsonSchema;
use serde::Serialize;

/// What a page knows of its visitor.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SessionDocument {
    #[serde(flatten)]
    pub(crate) person: Person,
    pub(crate) via: Via,
    pub(crate) csrf: String,
    pub(crate) expires_at: Option<Timestamp>,
}

words! {
    /// How a visitor was identified.
    pub(crate) enum Via {
        Token => "token",
        Oidc => "oidc",
        Link => "link",
        Bearer => "bearer",
        Loopback => "loopback",
    }
}

/// The ways to sign in, and why the last attempt failed at the provider.
#[derive(Debug, Serialize, JsonSchema)]
pub struct SignInWays {
    pub(crate) token: bool,
    pub(crate) oidc: bool,
    pub(crate) problem: Option<ProblemDocument>,
}

/// The page of the fleet.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FleetSummary {
    /// The fleet at a glance.
    #[serde(flatten)]
    pub overview: Overview,
    /// The member that answers.
    #[serde(flatten)]
    pub beat: Beat,
    /// The name of the replicated cluster.
    pub name: String,
    /// The member's version.
    pub version: &'static str,
    /// When the member last proved that its state is the majority's.
    pub confirmed_at: Option<Timestamp>,
    /// The tracked branches.
    pub repositories: Vec<RepositoryDocument>,
}

/// The page of an application.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ApplicationDetail {
    /// Its name.
    pub name: ApplicationName,
    /// The state of its worst target.
    pub state: TargetState,
    /// The repository that holds it.
    pub repository: RepositoryName,
    /// The folder of its manifests.
    pub path: String,
    /// What healing may do.
    pub mode: Mode,
    /// Why it is suspended, by a command or in Git.
    pub suspended: Option<String>,
    /// The command that suspended it.
    pub suspension: Option<Suspension>,
    /// Its clusters, worst first.
    pub clusters: Vec<ClusterName>,
    /// Its first targets.
    pub targets: Page<TargetRow>,
    /// The problems in its files.
    pub problems: Vec<Problem>,
    /// Its first incidents.
    pub incidents: Vec<IncidentRow>,
    /// Its alerts and silences.
    pub alerts: ApplicationAlerts,
    /// The revisions that its clusters run.
    pub revisions: Vec<RevisionRow>,
    /// The team's own pages.
    pub links: Vec<Link>,
    /// What the visitor may do with it.
    pub may: Permissions,
}

/// What a visitor may do with an application, beside reading.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Permissions {
    /// Approve, veto, roll back, suspend and sync.
    pub act: bool,
    /// Read the logs of its pods, in some cluster.
    pub read_logs: bool,
}

/// The page of an incident.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IncidentDetail {
    /// The incident.
    pub story: Story,
    /// Its impact, its failing path, and what people can do.
    pub situation: Situation,
    /// The routes and callers in front of its failing services.
    pub path: Option<FailurePath>,
    /// What the visitor may do with its application.
    pub may: Permissions,
    /// The mode of its application.
    pub mode: Option<Mode>,
    /// The command that suspended its application.
    pub suspension: Option<Suspension>,
    /// The pull request of its proposal.
    pub pull_request: Option<PullRequestDocument>,
    /// The first targets that it affects.
    pub targets: Vec<TargetRow>,
    /// The alerts and silences of its application.
    pub alerts: ApplicationAlerts,
}

/// The page of a workload in one cluster.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ServiceDetail {
    /// Its application.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// All clusters of the application.
    pub clusters: Vec<ClusterName>,
    /// Why the workload or its metrics are missing.
    pub message: Option<String>,
    /// The workload.
    pub service: Option<ServiceDocument>,
    /// The commits that reached the application in this cluster lately, oldest first.
    pub deployments: Vec<Deployment>,
}

/// A commit reached a cluster.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct Deployment {
    /// When.
    pub at: Timestamp,
    /// The commit.
    pub revision: Revision,
}

/// The page of the score.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ScoreReport {
    /// The time that it covers, in words.
    pub period: String,
    /// The figures.
    pub score: Score,
    /// The verdict on each application that had an incident, or on the one that was asked for.
    pub verdicts: Vec<Verdict>,
}

/// The page of the members.
#[derive(Debug, Serialize, JsonSchema)]
pub struct MemberList {
    /// All members.
    pub items: Vec<MemberDocument>,
}
