//! Everything at a glance.

use crate::application::ApplicationDocument;
use crate::cluster::ClusterDocument;
use crate::incident::ListedIncident;
use crate::member::MemberDocument;
use crate::repository::RepositoryDocument;
use regraft_engine::Report;
use regraft_model::config::CONFIG_FOLDER;
use regraft_model::id::{ClusterName, MemberId, RepositoryName};
use regraft_model::problem::{Problem, Severity};
use regraft_model::time::Timestamp;
use regraft_state::record::{Head, Suspension};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The member and everything at a glance.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StatusDocument {
    /// The random id of the replicated state.
    pub installation: Option<String>,
    /// The answering member.
    pub member: MemberId,
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// When it started.
    pub started_at: Timestamp,
    /// Who leads, as far as it knows.
    pub leader: Option<MemberId>,
    /// Of the leader.
    pub term: u64,
    /// The log index that it has applied.
    pub applied: u64,
    /// When this member last had proof that its state is the majority's.
    pub confirmed_at: Option<Timestamp>,
    /// Whether all of this may be old: it was asked for without proof, and there was none lately.
    #[serde(default)]
    pub stale: bool,
    /// Of the tracked branches.
    pub heads: Vec<Head>,
    /// Of the trio.
    pub members: Vec<MemberDocument>,
    /// All that are known.
    pub clusters: Vec<ClusterDocument>,
    /// All, one for each cluster that they are in.
    pub applications: Vec<ApplicationDocument>,
    /// Newest first.
    pub incidents: Vec<ListedIncident>,
    /// Everything that people paused.
    pub suspensions: Vec<Suspension>,
    /// Of the member's configuration.
    #[serde(default)]
    pub repositories: Vec<RepositoryDocument>,
    /// What this member's engine waits for, and its problems; absent when it does not answer.
    pub report: Option<ReportDocument>,
}

/// What one member knows that the replicated state does not say.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReportDocument {
    /// Why a repository cannot be read.
    pub unreadable: BTreeMap<RepositoryName, String>,
    /// Problems of configuration and manifests.
    pub problems: BTreeMap<RepositoryName, Vec<Problem>>,
    /// Clusters this member works on, and why one cannot be seen.
    pub clusters: BTreeMap<ClusterName, Option<String>>,
    /// Number of targets this member works on.
    pub targets: usize,
    /// The log index this member has applied.
    pub applied: u64,
}

impl From<Report> for ReportDocument {
    fn from(report: Report) -> Self {
        Self {
            unreadable: report.unreadable,
            problems: report.problems,
            clusters: report.clusters,
            targets: report.targets,
            applied: report.applied,
        }
    }
}

impl ReportDocument {
    /// Why the newest configuration of a repository does not hold; `None` when it does.
    #[must_use]
    pub fn refused(&self, repository: &RepositoryName) -> Option<String> {
        let problems = self.problems.get(repository)?;
        let mut errors = problems.iter().filter(|problem| {
            problem.severity == Severity::Error && problem.location.file.starts_with(CONFIG_FOLDER)
        });
        let first = errors.next()?;
        let more = match errors.count() {
            0 => String::new(),
            count => format!(", and {count} more"),
        };
        Some(format!(
            "{}: {}: {}{more}",
            first.location, first.reason, first.message
        ))
    }

    /// The problems of the files in a folder.
    #[must_use]
    pub fn problems_in(&self, repository: &RepositoryName, folder: &str) -> Vec<Problem> {
        let folder = format!("{}/", folder.trim_end_matches('/'));
        let all = self.problems.get(repository).into_iter().flatten();
        all.filter(|problem| problem.location.file.starts_with(&folder))
            .cloned()
            .collect()
    }

    /// What is in the way of a repository's newest configuration; `None` when nothing is.
    #[must_use]
    pub fn trouble(&self, repository: &RepositoryName) -> Option<String> {
        let unreadable = self.unreadable.get(repository).cloned();
        unreadable.or_else(|| self.refused(repository))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn only_errors_of_the_configuration_refuse_it() {
        let problem = |file: &str, severity: &str| {
            json!({"location": {"file": file, "line": 16, "column": 10}, "severity": severity,
            "reason": "WrongType", "message": "a number stands where text belongs", "action": "quote it"})
        };
        let report = |problems: Value| -> ReportDocument {
            serde_json::from_value(json!({"problems": {"fleet": problems}})).unwrap()
        };
        let refused = |problems| report(problems).refused(&"fleet".into());
        assert_eq!(refused(json!([problem("apps/shop/a.yaml", "error")])), None);
        assert_eq!(
            refused(json!([problem(".regraft/a.yaml", "warning")])),
            None
        );
        assert_eq!(
            refused(json!([
                problem(".regraft/a.yaml", "error"),
                problem(".regraft/b.yaml", "error")
            ]))
            .unwrap(),
            ".regraft/a.yaml:16:10: WrongType: a number stands where text belongs, and 1 more"
        );
    }
}
