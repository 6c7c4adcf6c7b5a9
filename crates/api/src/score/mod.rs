//! How well regraft heals: precision, false actions and the mean time to recovery, from the ended incidents that the state keeps.
//!
//! Guarantees: `/metrics`, `regraft report` and the dashboard use this one computation. Drills never mix with real incidents.
//! Schedules, forecasts, clean-ups and manual rollbacks are no faults, and do not count.

mod grade;
mod verdict;

pub use grade::Reach;
pub(crate) use grade::graded;
pub(crate) use regraft_remedy::is_verified;
pub use verdict::{GroupVerdict, ModeChange, Trust, Verdict};

use regraft_model::SignalClass;
use regraft_model::id::ApplicationName;
use regraft_model::incident::{Grade, Incident, OutcomeKind};
use regraft_model::object::ObjectKey;
use regraft_model::plan::Plan;
use regraft_model::ratio::Ratio;
use regraft_model::time::Timestamp;
use regraft_state::MAX_ENDED_INCIDENTS;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The score of real incidents and of drills.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Score {
    /// It counts the incidents that ended from this moment on; absent if it counts all that there ever were.
    pub since: Option<Timestamp>,
    /// Whether the state may have dropped incidents that were asked for. `since` is then the end of the oldest one.
    pub is_cut: bool,
    /// Incidents that nobody caused on purpose.
    pub real: Sheet,
    /// Incidents during a drill or a chaos experiment.
    pub drills: Sheet,
}

/// The incidents that a score counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScoreFilter {
    /// Only those that ended at this moment or later.
    pub since: Option<Timestamp>,
    /// Only those that ended before this moment.
    pub until: Option<Timestamp>,
    /// Only those of this application.
    pub application: Option<ApplicationName>,
}

impl ScoreFilter {
    /// Whether an incident has ended in the wanted time, and was about a fault.
    fn counts(&self, incident: &Incident) -> bool {
        incident
            .ended_at
            .is_some_and(|at| Some(at) >= self.since && self.until.is_none_or(|until| at < until))
            && self
                .application
                .iter()
                .all(|name| *name == incident.application)
            && !incident.class.signal().is_some_and(SignalClass::is_routine)
            && incident.request.is_none()
    }
}

/// The figures of one kind of incidents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Sheet {
    /// All together.
    pub total: Tally,
    /// By action and reach. These rows name no service.
    pub actions: Vec<ScoreRow>,
    /// By service, action and reach.
    pub services: Vec<ScoreRow>,
}

/// The figures of one action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScoreRow {
    /// What it counts.
    #[serde(flatten)]
    pub key: ScoreKey,
    /// The figures.
    #[serde(flatten)]
    pub tally: Tally,
}

/// What a row counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScoreKey {
    /// The application.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub application: String,
    /// The name of the workload, or of the node.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub service: String,
    /// `rollback`, `scale up`; `none` for incidents without a plan.
    pub action: String,
    /// How far the plans came.
    pub reach: Reach,
}

/// Counts, and the figures that follow from them. An incident counts under its last action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Tally {
    /// Ended incidents.
    pub incidents: u32,
    /// Those that ended with the fault gone.
    pub recovered: u32,
    /// Their times to recovery, added up.
    pub recovery_ms: i64,
    /// The mean of those times; absent without a recovery.
    pub mttr_ms: Option<i64>,
    /// Plans that helped, or would have.
    pub right: u32,
    /// Plans that did not help, were vetoed or were not needed.
    pub false_actions: u32,
    /// Plans that nobody can judge.
    pub unknown: u32,
    /// The share of right plans among the judged ones; absent without any.
    pub precision: Option<Ratio>,
}

type Tallies = BTreeMap<ScoreKey, Tally>;

impl Score {
    /// Counts incidents. Give all that the state keeps: their number shows whether it has dropped some.
    pub fn of<'a>(incidents: impl IntoIterator<Item = &'a Incident>, filter: &ScoreFilter) -> Self {
        let ended = incidents.into_iter();
        let ended: Vec<(Timestamp, &Incident)> =
            ended.filter_map(|it| Some((it.ended_at?, it))).collect();
        let oldest = ended.iter().map(|(at, _)| *at).min();
        let horizon = oldest.filter(|_| ended.len() >= MAX_ENDED_INCIDENTS);
        let (mut real, mut drills) = (Tallies::new(), Tallies::new());
        for (_, incident) in ended {
            // A person's second try goes on with the same fault, and the first one committed nothing.
            let counts = filter.counts(incident) && !incident.is_retried();
            match (counts, incident.experiment.is_empty()) {
                (true, true) => count(incident, &mut real),
                (true, false) => count(incident, &mut drills),
                (false, _) => {}
            }
        }
        Self {
            since: horizon.max(filter.since),
            is_cut: horizon > filter.since,
            real: Sheet::of(real),
            drills: Sheet::of(drills),
        }
    }

    /// How far back it sees, in a sentence.
    #[must_use]
    pub fn period(&self) -> String {
        match self.since {
            Some(since) if self.is_cut => format!(
                "This report covers the incidents that ended since {since}. regraft keeps only the last {MAX_ENDED_INCIDENTS} ended incidents, so this report omits older ones."
            ),
            Some(since) => format!("This report covers the incidents that ended since {since}."),
            None => "This report covers all incidents that have ended.".to_owned(),
        }
    }
}

impl Sheet {
    fn of(services: Tallies) -> Self {
        let (mut total, mut actions) = (Tally::default(), Tallies::new());
        for (key, tally) in &services {
            let key = ScoreKey {
                application: String::new(),
                service: String::new(),
                ..key.clone()
            };
            actions.entry(key).or_default().add(tally);
            total.add(tally);
        }
        let rows = |all: Tallies| all.into_iter().map(|(key, tally)| ScoreRow { key, tally });
        Self {
            total,
            actions: rows(actions).collect(),
            services: rows(services).collect(),
        }
    }
}

impl Tally {
    fn add(&mut self, other: &Self) {
        self.incidents += other.incidents;
        self.recovered += other.recovered;
        self.recovery_ms = self.recovery_ms.saturating_add(other.recovery_ms);
        self.right += other.right;
        self.false_actions += other.false_actions;
        self.unknown += other.unknown;
        self.mttr_ms = self.recovery_ms.checked_div(self.recovered.into());
        let judged = self.right + self.false_actions;
        self.precision = (self.right * Ratio::ONE.0).checked_div(judged).map(Ratio);
    }
}

fn count(incident: &Incident, tallies: &mut Tallies) {
    let mut last = key(incident, None, Reach::Nothing);
    for it in graded(incident) {
        let is = |grade| u32::from(it.hindsight.grade == grade);
        last = key(incident, Some(it.plan), it.reach);
        tallies.entry(last.clone()).or_default().add(&Tally {
            right: is(Grade::Right),
            false_actions: is(Grade::Wrong),
            unknown: is(Grade::Unknown),
            ..Tally::default()
        });
    }
    let recovery_ms = recovery_ms(incident);
    tallies.entry(last).or_default().add(&Tally {
        incidents: 1,
        recovered: recovery_ms.is_some().into(),
        recovery_ms: recovery_ms.unwrap_or_default(),
        ..Tally::default()
    });
}

fn key(incident: &Incident, plan: Option<&Plan>, reach: Reach) -> ScoreKey {
    let first = faults(incident).min().map(|(_, it)| it.clone());
    let subject = plan.and_then(|it| it.action.subject()).or(first);
    ScoreKey {
        application: incident.application.to_string(),
        service: subject.map(|it| it.name).unwrap_or_default(),
        action: plan.map_or("none", |it| it.action.as_str()).to_owned(),
        reach,
    }
}

/// The time from the first sign of the fault to the end of its incident; none unless the fault was gone by then.
pub(crate) fn recovery_ms(incident: &Incident) -> Option<i64> {
    let is_by_hand = || {
        graded(incident)
            .iter()
            .any(|it| it.hindsight.grade == Grade::Right)
    };
    let has_recovered = match incident.outcome.as_ref()?.kind {
        OutcomeKind::Recovered => true,
        OutcomeKind::Verified | OutcomeKind::Unverified => is_verified(incident),
        OutcomeKind::Superseded => is_by_hand(),
        OutcomeKind::Vetoed | OutcomeKind::Escalated | OutcomeKind::Expired => false,
    };
    let began = match incident.class.signal() {
        Some(class) if class.is_quiet() => return None,
        // Memory grows for days before it is a fault.
        Some(SignalClass::Leak) => None,
        _ => faults(incident).map(|(since, _)| since).min(),
    };
    let began = began.unwrap_or(incident.opened_at).min(incident.opened_at);
    Some(incident.ended_at?.millis_since(began)).filter(|_| has_recovered)
}

/// Since when each object shows the fault.
fn faults(incident: &Incident) -> impl Iterator<Item = (Timestamp, &ObjectKey)> {
    let findings = incident.targets.values().flatten();
    let signals = incident.signals.values().flatten();
    let findings = findings.map(|it| (it.since, &it.symptom.workload));
    findings.chain(signals.map(|it| (it.since, &it.workload)))
}
