//! The record of a decision: enough of its [`Case`] to make it again.
//!
//! Guarantees: a record holds no file and no decrypted value. It names two revisions, and a replay reads and builds them again.
//! A record leaves out the rest of the fleet only if the decision without it is the same.

use crate::admission::Admissions;
use crate::case::{Basis, Case, Decision};
use crate::decide::decide;
use crate::edit::diff_hash;
use crate::git_host::GitHost;
use crate::guards::signals_of;
use crate::ladder::outcomes::has_outcome;
use crate::storm::Storm;
use crate::trial::{Trial, TrialRequest, Trials};
use regraft_model::finding::TargetStatus;
use regraft_model::git::History;
use regraft_model::plan::{Action, Rejected};
use regraft_model::source::{FileMode, SourceFile};
use regraft_model::{
    Application, ApplicationName, Fleet, GuardResult, Incident, Phase, Plan, Revision, Seconds,
    Timestamp, TreeId,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// `maxActionsPerHour` counts the commits of other applications for an hour, and a boundary for a day.
const HOUR: Seconds = Seconds(3600);
const DAY: Seconds = Seconds(24 * 3600);
/// Most trial builds of one replay; the engine keeps as many for an incident.
const MAX_TRIALS: usize = 128;

/// A decision, and its case without files. The fields are those of [`Case`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// The decision.
    pub decided: Decided,
    /// When it was made.
    pub now: Timestamp,
    /// The incident, as it was then.
    pub incident: Incident,
    /// Its application, as it was configured then.
    pub application: Application,
    /// The start of the history, exclusive.
    pub from: Revision,
    /// The end of the history.
    pub to: Revision,
    installation: String,
    fleet: Fleet,
    basis: Basis,
    knows_troubles: bool,
    #[serde(default)]
    knows_bots: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    definition: Option<(FileMode, String)>,
    statuses: Vec<TargetStatus>,
    incidents: Vec<Incident>,
    vetoes: BTreeSet<String>,
    closed: BTreeSet<(ApplicationName, TreeId)>,
    suspended: Option<String>,
    frozen: Option<String>,
    storm: Option<Storm>,
    has_trials: bool,
    #[serde(default)]
    admissions: Admissions,
}

/// A decision, as a record holds it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Decided {
    /// A plan.
    Plan(Box<Plan>),
    /// A person must take over.
    Escalation {
        /// The stable word.
        reason: String,
        /// For people.
        message: String,
        /// The results of the guards.
        guards: Vec<GuardResult>,
        /// The rejected alternatives.
        rejected: Vec<Rejected>,
    },
    /// Anything else, in words. Only a replay returns this.
    Other(String),
}

/// How much of the other applications a record holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// Their repairs that count for a limit, or for the order of the rules. The limits bound its size, in a storm too.
    Counted,
    /// Also their troubles, and their incidents of the last day.
    Troubled,
    /// Everything.
    All,
}

impl Record {
    /// Decides, and records it; none unless the decision is a plan or an escalation.
    #[must_use]
    pub fn of(case: &Case<'_>) -> Option<Self> {
        let decided = Decided::from(decide(case));
        if matches!(decided, Decided::Other(_)) {
            return None;
        }
        let smaller = [Scope::Counted, Scope::Troubled].into_iter();
        let found = smaller
            .map(|scope| Self::with(case, decided.clone(), scope))
            .find(|record| {
                Decided::from(record.decide(case.history, case.trials, case.git_host)) == decided
            });
        Some(found.unwrap_or_else(|| Self::with(case, decided, Scope::All)))
    }

    /// A case whose history is still to be read. [`Record::replay`] decides it. Any application may turn out to read its files.
    #[must_use]
    pub fn undecided(case: &Case<'_>) -> Self {
        Self::with(case, Decided::Other(String::new()), Scope::All)
    }

    /// Decides again. `history` goes from [`Record::from`] to [`Record::to`], and `build` makes a trial build.
    /// The commit message of the result has no links, so compare it [without its prose](Decided::without_prose).
    ///
    /// # Errors
    /// That of a build.
    pub fn replay(
        &self,
        history: &History,
        mut build: impl FnMut(&TrialRequest) -> Result<Trial, String>,
    ) -> Result<Decided, String> {
        let mut trials = self.has_trials.then(Trials::new);
        for _ in 0..=MAX_TRIALS {
            let edits = match self.decide(history, trials.as_ref(), None) {
                Decision::Try(edits) => edits,
                decision => return Ok(decision.into()),
            };
            let others = self.fleet.applications.values();
            let others = others.filter(|other| other.name != self.application.name);
            let request = TrialRequest {
                application: self.application.clone(),
                others: others.cloned().collect(),
                unbuilt: Default::default(),
                parent: self.to.clone(),
                edits,
            };
            let trial = build(&request)?;
            let trials = trials.get_or_insert_default();
            trials.insert(diff_hash(&request.edits), trial);
        }
        Err(format!(
            "the repair needs more than {MAX_TRIALS} trial builds"
        ))
    }

    fn definition(&self) -> Option<SourceFile> {
        let (mode, text) = self.definition.clone()?;
        let (blob, bytes) = (crate::blob_id(text.as_bytes()), text.into_bytes());
        Some(SourceFile { blob, mode, bytes })
    }

    fn with(case: &Case<'_>, decided: Decided, scope: Scope) -> Self {
        let concerned = concerned(case);
        let is_whole = |name: &ApplicationName| scope == Scope::All || concerned.contains(name);
        let is_recent =
            |incident: &Incident| incident.ended_at.is_none_or(|at| case.now < at.plus(DAY));
        let statuses = case.statuses.values().filter(|status| {
            is_whole(&status.key.application) || (scope == Scope::Troubled && !is_healthy(status))
        });
        let incidents = case.incidents.iter().copied().filter(|incident| {
            is_whole(&incident.application)
                || is_counted(case, incident)
                || ranks_actions(case, incident)
                || (scope == Scope::Troubled && is_recent(incident))
        });
        let incidents: Vec<Incident> = incidents.cloned().collect();
        // The limits look up the clusters of an incident's application.
        let named: BTreeSet<_> = incidents
            .iter()
            .map(|incident| &incident.application)
            .collect();
        let fleet = case
            .fleet
            .with_applications(|name| is_whole(name) || named.contains(name));
        Self {
            decided,
            now: case.now,
            incident: case.incident.clone(),
            application: case.application.clone(),
            from: case.history.from.clone(),
            to: case.history.to.clone(),
            installation: case.installation.to_owned(),
            fleet,
            basis: case.basis,
            knows_troubles: case.knows_troubles,
            knows_bots: case.knows_bots,
            definition: case
                .definition
                .and_then(|file| Some((file.mode, String::from_utf8(file.bytes.clone()).ok()?))),
            statuses: statuses.cloned().collect(),
            incidents,
            vetoes: case.vetoes.clone(),
            closed: case.closed.clone(),
            suspended: case.suspended.map(str::to_owned),
            frozen: case.frozen.map(str::to_owned),
            storm: case.storm.cloned(),
            has_trials: case.trials.is_some(),
            admissions: case.admissions.clone(),
        }
    }

    fn decide(
        &self,
        history: &History,
        trials: Option<&Trials>,
        git_host: Option<&GitHost>,
    ) -> Decision {
        let statuses = self
            .statuses
            .iter()
            .map(|status| (status.key.clone(), status.clone()));
        decide(&Case {
            now: self.now,
            installation: &self.installation,
            incident: &self.incident,
            application: &self.application,
            fleet: &self.fleet,
            history,
            basis: self.basis,
            knows_troubles: self.knows_troubles,
            knows_bots: self.knows_bots,
            definition: self.definition().as_ref(),
            statuses: &statuses.collect(),
            incidents: &self.incidents.iter().collect::<Vec<_>>(),
            vetoes: &self.vetoes,
            closed: &self.closed,
            suspended: self.suspended.as_deref(),
            frozen: self.frozen.as_deref(),
            storm: self.storm.as_ref(),
            admissions: &self.admissions,
            git_host,
            trials,
        })
    }
}

impl Decided {
    /// The decision without its texts for people, which each version may word differently. The edits, the trailers, the
    /// reason and the answer of each guard stay.
    #[must_use]
    pub fn without_prose(mut self) -> Self {
        let (guards, rejected) = match &mut self {
            Self::Plan(plan) => {
                let trailers = plan.message.trim_end().rsplit("\n\n").next();
                plan.message = trailers.unwrap_or_default().to_owned();
                let files = match &mut plan.action {
                    Action::Rollback(rollback) => Some(rollback),
                    Action::TakeBack(back) => back.files.as_deref_mut(),
                    _ => None,
                };
                if let Some(advice) = files.and_then(|files| files.bot.as_mut()?.advice.as_mut()) {
                    advice.clear();
                }
                (&mut plan.guards, &mut plan.rejected)
            }
            Self::Escalation {
                message,
                guards,
                rejected,
                ..
            } => {
                message.clear();
                (guards, rejected)
            }
            Self::Other(_) => return self,
        };
        for result in guards {
            result.message.clear();
        }
        for rejected in rejected {
            rejected.alternative.clear();
            rejected.message.clear();
        }
        self
    }
}

impl From<Decision> for Decided {
    fn from(decision: Decision) -> Self {
        match decision {
            Decision::Act(plan) => Self::Plan(plan),
            Decision::Escalate {
                reason,
                message,
                guards,
                rejected,
                ..
            } => Self::Escalation {
                reason,
                message,
                guards,
                rejected,
            },
            Decision::Wait { message, .. } => Self::Other(format!("wait: {message}")),
            Decision::Superseded { message, .. } => Self::Other(format!("superseded: {message}")),
            Decision::AlreadyCommitted { revision } => {
                Self::Other(format!("already committed as {}", revision.short()))
            }
            _ => Self::Other("run a trial build or a dry run of other edits first".to_owned()),
        }
    }
}

/// The incident's application, and those that read a file of a trial.
fn concerned<'a>(case: &Case<'a>) -> BTreeSet<&'a ApplicationName> {
    let trials = case.trials.into_iter().flat_map(Trials::values);
    let readers = trials.flat_map(|trial| {
        let sure = trial.readers.iter().map(|reader| &reader.name);
        sure.chain(&trial.possible_readers)
    });
    readers.chain([&case.application.name]).collect()
}

/// Whether an incident may count for a limit on the repairs of other applications.
fn is_counted(case: &Case<'_>, incident: &Incident) -> bool {
    let mut boundaries = case.fleet.boundaries.values();
    let counts_for = if boundaries.any(|boundary| boundary.max_actions_per_day.is_some()) {
        DAY
    } else {
        HOUR
    };
    matches!(
        incident.phase,
        Phase::Planned | Phase::Locked | Phase::Committed
    ) || incident
        .repairs()
        .any(|repair| case.now < repair.at.plus(counts_for))
}

/// Whether an incident has an outcome for a workload that this decision may repair.
fn ranks_actions(case: &Case<'_>, incident: &Incident) -> bool {
    case.incident.class.signal().is_some_and(|class| {
        signals_of(case, class).any(|(_, signal)| has_outcome(case, incident, &signal.workload))
    })
}

fn is_healthy(status: &TargetStatus) -> bool {
    status.findings.is_empty()
        && status.traffic.changes.is_empty()
        && status
            .traffic
            .services
            .iter()
            .all(|service| service.impact.is_none())
        && status.notices.is_empty()
        && status.operations.is_empty()
        && status.signals.as_ref().is_none_or(Vec::is_empty)
}
