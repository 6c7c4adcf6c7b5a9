//! What one member's engine reports about itself.

use crate::config::CONFIG_FOLDER;
use crate::{ClusterName, Problem, RepositoryName, Severity};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One member's local status, which is not replicated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Report {
    /// Why a repository cannot be read.
    pub unreadable: BTreeMap<RepositoryName, String>,
    /// Problems of configuration and manifests.
    pub problems: BTreeMap<RepositoryName, Vec<Problem>>,
    /// The clusters that this member works on, each with an error if it is unreachable.
    pub clusters: BTreeMap<ClusterName, Option<String>>,
    /// Number of targets this member works on.
    pub targets: usize,
    /// The log index this member has applied.
    pub applied: u64,
}

impl Report {
    /// Why the newest configuration of a repository is invalid; `None` if it is valid.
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

    /// Why a repository's newest configuration is unreadable or invalid; `None` if it is neither.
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
        let report = |problems: Value| -> Report {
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
