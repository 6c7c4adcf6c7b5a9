//! What an incident waits for. Each wait becomes one sentence, with its end and its way out.

use crate::explain::next_action;
use regraft_model::{Cause, Incident, Timestamp};
use std::fmt;

/// Its text follows "regraft waits for".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    /// A noun phrase.
    pub awaited: String,
    /// When it ends at the latest.
    pub until: Timestamp,
    /// A clause, to follow "because"; empty if the wait needs no reason.
    pub reason: String,
    /// An imperative.
    pub way_out: String,
}

impl Wait {
    /// A wait until the incident's deadline. A person ends it by treating the likeliest cause.
    #[must_use]
    pub fn new(incident: &Incident, awaited: impl Into<String>) -> Self {
        let cause = incident
            .diagnosis
            .as_ref()
            .and_then(|diagnosis| diagnosis.likeliest());
        let way_out = match cause.filter(|likeliest| likeliest.cause != Cause::Change) {
            _ if incident.class.signal().is_some() || incident.is_asked_for() => {
                "commit the change yourself".to_owned()
            }
            Some(cause) => next_action(cause),
            None if incident.committed.is_some() => "commit a fix".to_owned(),
            None => format!(
                "commit a fix, or run `regraft rollback {}`",
                incident.application
            ),
        };
        Self {
            awaited: awaited.into(),
            until: incident.deadline,
            reason: String::new(),
            way_out,
        }
    }

    /// The wait of a suspended application. A person's suspension has a reason, and a command that lifts it. Any other is in Git.
    #[must_use]
    pub fn suspended(incident: &Incident, by_person: Option<(String, String)>) -> Self {
        let wait = Self::new(incident, "a person");
        match by_person {
            Some((reason, command)) => wait.because(reason).way_out(format!("run {command}")),
            None => wait
                .because("the application is suspended in Git")
                .way_out("take `suspend: true` out of Git"),
        }
    }

    /// The same with a reason.
    #[must_use]
    pub fn because(self, reason: impl Into<String>) -> Self {
        let reason = reason.into();
        Self { reason, ..self }
    }

    /// The same with another end.
    #[must_use]
    pub fn until(self, until: Timestamp) -> Self {
        Self { until, ..self }
    }

    /// The same with another way out.
    #[must_use]
    pub fn way_out(self, way_out: impl Into<String>) -> Self {
        let way_out = way_out.into();
        Self { way_out, ..self }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} until {}", self.awaited, self.until)?;
        if !self.reason.is_empty() {
            write!(f, ", because {}", self.reason)?;
        }
        write!(f, "; to end the wait, {}", self.way_out)
    }
}
