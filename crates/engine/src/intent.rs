//! The purpose of a proposal. At most one proposal is in flight for each intent.

use regraft_model::{
    ApplicationName, ClusterName, IncidentId, MemberId, RepositoryName, TargetKey,
};
use std::fmt;

/// The purpose of a proposal. It is the subject of the log line if the proposal fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Intent {
    /// Name the installation.
    Initialise,
    /// Record a head.
    Head(RepositoryName),
    /// Record whether a remote can be fetched.
    Remote(RepositoryName),
    /// Record a configuration.
    Configuration(RepositoryName),
    /// Acknowledge a sync request after a poll.
    RemoteAsked(ApplicationName),
    /// Record the applications of other tools.
    Discovered,
    /// Assign targets to members.
    Assign,
    /// Report the abilities of a member.
    Abilities(MemberId),
    /// Give an incident to another member.
    Executor(IncidentId),
    /// Register a cluster.
    Cluster(ClusterName),
    /// Report a target's status.
    Report(TargetKey),
    /// Share the baselines of a target's workload with other clusters.
    Share(TargetKey),
    /// Report that a target has no objects left.
    Retired(TargetKey),
    /// Open or join an incident.
    Open(TargetKey),
    /// Advance an incident.
    Incident(IncidentId),
    /// Renew an incident's lock.
    Renew(IncidentId),
    /// Record a veto.
    Veto(IncidentId),
}

impl fmt::Display for Intent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Intent::Initialise => f.write_str("initialise"),
            Intent::Head(repository) => write!(f, "head/{repository}"),
            Intent::Remote(repository) => write!(f, "remote/{repository}"),
            Intent::Configuration(repository) => write!(f, "configuration/{repository}"),
            Intent::RemoteAsked(application) => write!(f, "asked/{application}"),
            Intent::Discovered => f.write_str("discovered"),
            Intent::Assign => f.write_str("assign"),
            Intent::Abilities(member) => write!(f, "abilities/{member}"),
            Intent::Executor(incident) => write!(f, "executor/{incident}"),
            Intent::Cluster(cluster) => write!(f, "cluster/{cluster}"),
            Intent::Report(target) => write!(f, "report/{target}"),
            Intent::Share(target) => write!(f, "baselines/{target}"),
            Intent::Retired(target) => write!(f, "retired/{target}"),
            Intent::Open(target) => write!(f, "open/{target}"),
            Intent::Incident(incident) => write!(f, "incident/{incident}"),
            Intent::Renew(incident) => write!(f, "renew/{incident}"),
            Intent::Veto(incident) => write!(f, "veto/{incident}"),
        }
    }
}
