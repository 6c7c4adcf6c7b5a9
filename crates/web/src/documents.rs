//! The documents that only the dashboard reads; [`regraft_api`] has the others. The example `documents` prints the JSON Schema of
//! all of them, and the pages take their TypeScript types from it.

use crate::{Beat, Person};
use regraft_api::{
    IncidentRow, MemberDocument, Overview, Page, ProblemDocument, PullRequestDocument,
    RepositoryDocument, RevisionRow, Score, ServiceDocument, Story, TargetRow,
};
use regraft_model::alerts::ApplicationAlerts;
use regraft_model::{
    ApplicationName, ClusterName, Mode, Problem, RepositoryName, Timestamp, words,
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
}

/// The page of an incident.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IncidentDetail {
    /// The incident.
    pub story: Story,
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
}

/// The page of the score.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ScoreReport {
    /// The time that it covers, in words.
    pub period: String,
    /// The figures.
    pub score: Score,
}

/// The page of the members.
#[derive(Debug, Serialize, JsonSchema)]
pub struct MemberList {
    /// All members.
    pub items: Vec<MemberDocument>,
}
