//! The one state of a target that every view shows.
//!
//! ```text
//! requests, incidents ─> harm ───┐
//! objects ───────────────────────┼─> failing? ─ no ─> not seen? ─ no ─> what sync state and health say
//! sources, members ────> doubt ──┘
//! ```
//!
//! Guarantees: failing beats not seen, and not seen is never healthy. The state follows from a [`View`] alone, so nothing is
//! stored, and no repair depends on it. `health` keeps describing only the objects.

mod doubt;
mod harm;

pub use doubt::is_changing_member;

use crate::targets::{not_reported, target_names};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::text::quoted;
use regraft_model::{ApplicationName, Health, Incident, TargetKey, Timestamp, words};
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};

words! {
    /// All that regraft knows of a target in one word, worst first.
    pub enum TargetState {
        /// Its users suffer, an object is degraded, or a workload has a confirmed failure.
        Failing => "failing",
        /// It cannot go on without a person or a commit.
        Blocked => "blocked",
        /// Its cluster does not answer.
        Unreachable => "unreachable",
        /// regraft cannot tell whether it is well.
        Unknown => "unknown",
        /// It is on its way to what Git says, or recovers from a failure.
        Progressing => "progressing",
        /// It is paused.
        Suspended => "suspended",
        /// It is synced, and every source of evidence that regraft has for it shows it well.
        Healthy => "healthy",
    }
}

/// The state of a target, with its reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplainedState {
    /// The state.
    pub state: TargetState,
    /// The reason for people, the worst part first. Text from outside is quoted.
    pub message: String,
    /// When that reason began; 0 if regraft cannot tell.
    pub since: Timestamp,
    /// How the target fails its users, in a sentence.
    pub harm: Option<String>,
}

/// Gives the states of many targets without searching all incidents for each.
#[derive(Debug)]
pub struct TargetStates<'a> {
    view: &'a View,
    /// Each incident is listed under its own application, and under those whose services fail in it.
    incidents: BTreeMap<&'a ApplicationName, Vec<&'a Incident>>,
    /// A planted bug.
    ignores_users: bool,
}

/// One part of the reason for a state.
struct Reason {
    text: String,
    since: Timestamp,
}

/// The state of one application in one cluster.
#[must_use]
pub fn target_state(view: &View, key: &TargetKey) -> ExplainedState {
    TargetStates::new(view).of(key)
}

/// The state of an application's worst target.
#[must_use]
pub fn application_state(view: &View, name: &ApplicationName) -> TargetState {
    let states = TargetStates::new(view);
    let targets = target_names(view).into_iter();
    let own = targets.filter(|(application, _)| *application == name);
    TargetState::worst(own.map(|(_, cluster)| states.of(&TargetKey::new(name, cluster)).state))
}

impl<'a> TargetStates<'a> {
    /// Indexes the incidents of a view.
    #[must_use]
    pub fn new(view: &'a View) -> Self {
        let mut incidents: BTreeMap<&ApplicationName, Vec<&Incident>> = BTreeMap::new();
        for incident in view.incidents.values() {
            let origins = incident.outages().map(|(_, blame)| &blame.application);
            let names: BTreeSet<&ApplicationName> =
                origins.chain([&incident.application]).collect();
            for name in names {
                incidents.entry(name).or_default().push(incident);
            }
        }
        Self {
            view,
            incidents,
            ignores_users: false,
        }
    }

    /// Puts a known bug back, to prove a checker of the simulation: ready pods count as healthy, whatever their users get.
    #[cfg(feature = "planted")]
    #[must_use]
    pub fn with_planted_bug(mut self) -> Self {
        self.ignores_users = true;
        self
    }

    /// The state of one target.
    #[must_use]
    pub fn of(&self, key: &TargetKey) -> ExplainedState {
        match self.view.statuses.get(key) {
            Some(status) => self.derive(status),
            None => self.derive(&not_reported(self.view, key)),
        }
    }

    fn derive(&self, status: &TargetStatus) -> ExplainedState {
        let (view, sync) = (self.view, status.sync.state);
        let of_objects = TargetState::of_objects(sync, status.health);
        if self.ignores_users {
            return explained(of_objects, own_reasons(status));
        }
        let incidents = self.incidents.get(&status.key.application);
        let incidents = incidents.map_or(&[][..], Vec::as_slice);
        let doubts = doubt::lacks_of_sight(view, status);
        // The last report on a lost cluster proves nothing about the present.
        if sync != SyncState::Unreachable {
            let harm = harm::to_users(view, incidents, status);
            let sentence = harm.as_ref().map(|reason| reason.text.clone());
            let fault = harm::fault(view, incidents, status);
            if harm.is_some() || fault.is_some() {
                let reasons = harm.into_iter().chain(fault).chain(doubts);
                return ExplainedState {
                    harm: sentence,
                    ..explained(TargetState::Failing, reasons.chain(obstacle(status)))
                };
            }
        }
        if matches!(of_objects, TargetState::Unreachable | TargetState::Unknown) {
            return explained(of_objects, doubts.into_iter().chain(own_reasons(status)));
        }
        // Beside a doubt, "all objects match Git" would only reassure.
        let details = if of_objects == TargetState::Healthy {
            Vec::new()
        } else {
            own_reasons(status)
        };
        if !doubts.is_empty() {
            return explained(TargetState::Unknown, doubts.into_iter().chain(details));
        }
        let recovery = doubt::unconfirmed_recovery(view, incidents, status);
        let doubt = recovery
            .or_else(|| doubt::beginning_harm(status))
            .or_else(|| doubt::unconfirmed_failure(status))
            .or_else(|| doubt::unjudged_release(status));
        match doubt {
            Some((state, reason)) => explained(state, [reason].into_iter().chain(details)),
            None => explained(of_objects, own_reasons(status)),
        }
    }
}

impl ExplainedState {
    /// The state by one status alone, for a reader that has no view. It knows no incident, so prefer [`target_state`].
    #[must_use]
    pub fn of_status(status: &TargetStatus) -> Self {
        TargetStates::new(&View::default()).derive(status)
    }
}

impl TargetState {
    /// The worst of some states. Without any, regraft knows nothing.
    #[must_use]
    pub fn worst(states: impl IntoIterator<Item = Self>) -> Self {
        states.into_iter().min().unwrap_or(Self::Unknown)
    }

    /// Whether a reader of only the sync state and the health would come to another state.
    #[must_use]
    pub fn corrects(self, sync: SyncState, health: Health) -> bool {
        self != Self::of_objects(sync, health)
    }

    /// The word for a place that shows the health beside the sync state: this state, if it corrects those two.
    #[must_use]
    pub fn health_word(self, sync: SyncState, health: Health) -> &'static str {
        if self.corrects(sync, health) {
            self.title()
        } else {
            health.as_str()
        }
    }

    /// The word with a capital, as tables and Kubernetes write states.
    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::Failing => "Failing",
            Self::Blocked => "Blocked",
            Self::Unreachable => "Unreachable",
            Self::Unknown => "Unknown",
            Self::Progressing => "Progressing",
            Self::Suspended => "Suspended",
            Self::Healthy => "Healthy",
        }
    }

    /// What the objects alone say.
    pub(crate) const fn of_objects(sync: SyncState, health: Health) -> Self {
        match (health, sync) {
            (_, SyncState::Unreachable) => Self::Unreachable,
            (Health::Degraded, _) => Self::Failing,
            (_, SyncState::Blocked) => Self::Blocked,
            (_, SyncState::Suspended) | (Health::Suspended, SyncState::Synced) => Self::Suspended,
            (_, SyncState::Unknown) | (Health::Unknown, SyncState::Synced) => Self::Unknown,
            (Health::Healthy, SyncState::Synced) => Self::Healthy,
            _ => Self::Progressing,
        }
    }
}

impl Reason {
    fn new(text: impl Into<String>, since: Timestamp) -> Self {
        Self {
            text: text.into(),
            since,
        }
    }
}

/// What a status says of itself. The message of a synced target comes from its objects and pods.
fn own_reasons(status: &TargetStatus) -> Vec<Reason> {
    let text = match status.sync.state {
        SyncState::Synced if status.health_message.is_empty() => quoted(&status.sync.message),
        SyncState::Synced => quoted(&status.health_message),
        _ => status.sync.message.clone(),
    };
    let mut reasons = vec![Reason::new(text, status.health_since)];
    if status.workloads == 0
        && status.health == Health::Healthy
        && status.sync.state == SyncState::Synced
    {
        let text = "it has no workloads, so regraft has no pods or requests to check";
        reasons.push(Reason::new(text, status.health_since));
    }
    reasons
}

/// Why a target is not synced.
fn obstacle(status: &TargetStatus) -> Option<Reason> {
    (status.sync.state != SyncState::Synced)
        .then(|| Reason::new(status.sync.message.as_str(), status.health_since))
}

/// The first reason dates the state. A blind spot often has the words of the sync status, so each text appears once.
fn explained(state: TargetState, reasons: impl IntoIterator<Item = Reason>) -> ExplainedState {
    let (mut message, mut since) = (String::new(), None);
    for reason in reasons {
        since = since.or(Some(reason.since));
        let text = reason.text.trim_end_matches('.');
        if !message.contains(text) {
            if !message.is_empty() {
                message.push_str("; ");
            }
            message.push_str(text);
        }
    }
    ExplainedState {
        state,
        message,
        since: since.unwrap_or_default(),
        harm: None,
    }
}
