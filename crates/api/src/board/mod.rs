//! The fleet in pages, worst first: what a dashboard shows of ten thousand targets without reading all of them.
//!
//! A [`Board`] holds only the order and the counts. It is made once for each change of the state, and all viewers share it.
//! Each page then makes the documents of its own rows.

mod audit;
mod grid;
mod incidents;
mod page;
mod targets;

pub use audit::{AuditFilter, AuditPage};
pub use grid::{Grid, GridCell, GridRow, GridVersion};
pub use incidents::{IncidentFilter, IncidentRow, IncidentState};
pub use page::{Page, Period, Search, Window};
pub use targets::{RevisionRow, TargetFilter, TargetRow, revisions};

use crate::state::{TargetState, TargetStates};
use crate::targets::target_names;
use crate::unresolved::unresolved;
use regraft_model::finding::SyncState;
use regraft_model::health::Health;
use regraft_model::id::{ApplicationName, ClusterName, IncidentId, TargetKey};
use regraft_model::incident::{Incident, Phase};
use regraft_state::record::Suspension;
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Most incidents in each list of the overview that asks for attention.
const OPEN_MAX: usize = 20;
/// Most ended incidents in the overview.
const ENDED_MAX: usize = 10;

/// The order of all targets and incidents of one view.
#[derive(Clone, Debug, Default)]
pub struct Board {
    /// Worst first, then those that harm users, then by name.
    targets: Vec<(TargetState, TargetKey)>,
    /// Open ones first, then ended ones that need attention, then the rest. Each group has its newest first.
    incidents: Vec<IncidentId>,
    needs_person: BTreeSet<IncidentId>,
    counts: Counts,
}

/// How the fleet stands, in numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Counts {
    /// Applications with a target.
    pub applications: usize,
    /// Clusters with a target.
    pub clusters: usize,
    /// All targets.
    pub targets: usize,
    /// Targets in each state, also in those that none has.
    pub states: BTreeMap<TargetState, usize>,
    /// Targets by health.
    pub health: BTreeMap<&'static str, usize>,
    /// Targets by sync state.
    pub sync: BTreeMap<&'static str, usize>,
}

/// The fleet at a glance.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Overview {
    /// The numbers.
    #[serde(flatten)]
    pub counts: Counts,
    /// Proposals, and ended incidents whose service is not well yet.
    pub needs_person: Vec<IncidentRow>,
    /// How many those are.
    pub needs_person_count: usize,
    /// The other open incidents.
    pub open: Vec<IncidentRow>,
    /// How many are open, proposals included.
    pub open_count: usize,
    /// The other incidents that ended last.
    pub ended: Vec<IncidentRow>,
    /// Everything that people paused.
    pub suspensions: Vec<Suspension>,
}

impl Board {
    /// Sorts and counts a view.
    #[must_use]
    pub fn of(view: &View) -> Self {
        let mut counts = Counts {
            states: TargetState::ALL.iter().map(|state| (*state, 0)).collect(),
            ..Counts::default()
        };
        let mut applications: BTreeSet<&ApplicationName> = BTreeSet::new();
        let mut clusters: BTreeSet<&ClusterName> = BTreeSet::new();
        let mut targets = Vec::new();
        let states = TargetStates::new(view);
        for (name, cluster) in target_names(view) {
            let key = TargetKey::new(name, cluster);
            let status = view.statuses.get(&key);
            let (health, sync) = status.map_or((Health::Unknown, SyncState::Unknown), |it| {
                (it.health, it.sync.state)
            });
            let explained = states.of(&key);
            *counts.states.entry(explained.state).or_default() += 1;
            *counts.health.entry(health.as_str()).or_default() += 1;
            *counts.sync.entry(sync.as_str()).or_default() += 1;
            applications.insert(name);
            clusters.insert(cluster);
            targets.push((explained.state, explained.harm.is_none(), key));
        }
        // Stable: the names are in order already.
        targets.sort_by_key(|(state, is_harmless, _)| (*state, *is_harmless));
        (counts.applications, counts.clusters) = (applications.len(), clusters.len());
        counts.targets = targets.len();
        let mut incidents: Vec<&Incident> = view.incidents.values().collect();
        incidents.sort_by_key(|it| std::cmp::Reverse(it.opened_at));
        let needs_person = needs_person(view, &incidents);
        incidents.sort_by_key(|incident| {
            let has_ended = !incident.is_open();
            (has_ended, has_ended && !needs_person.contains(&incident.id))
        });
        Self {
            targets: targets
                .into_iter()
                .map(|(state, _, key)| (state, key))
                .collect(),
            incidents: incidents.iter().map(|it| it.id.clone()).collect(),
            needs_person,
            counts,
        }
    }

    /// The fleet at a glance.
    #[must_use]
    pub fn overview(&self, view: &View) -> Overview {
        let all = self.incidents.iter();
        let all = all.filter_map(|id| view.incidents.get(id));
        let (urgent, others): (Vec<&Incident>, Vec<&Incident>) =
            all.partition(|it| self.needs_person.contains(&it.id));
        let (open, mut ended): (Vec<&Incident>, Vec<&Incident>) =
            others.into_iter().partition(|it| it.is_open());
        ended.sort_by_key(|it| std::cmp::Reverse(it.ended_at));
        let rows = |incidents: &[&Incident], most: usize| -> Vec<IncidentRow> {
            let shown = incidents.iter().take(most);
            shown.map(|it| self.row(view, it)).collect()
        };
        Overview {
            counts: self.counts.clone(),
            needs_person: rows(&urgent, OPEN_MAX),
            needs_person_count: urgent.len(),
            open: rows(&open, OPEN_MAX),
            open_count: view.incidents.values().filter(|it| it.is_open()).count(),
            ended: rows(&ended, ENDED_MAX),
            suspensions: view.suspensions.values().cloned().collect(),
        }
    }
}

/// Proposals without an approval, and blocked or unresolved incidents. One cause of an application is listed once, and not while
/// regraft works on it.
fn needs_person(view: &View, newest_first: &[&Incident]) -> BTreeSet<IncidentId> {
    let mut waiting = BTreeSet::new();
    let mut unfinished: Vec<&Incident> = Vec::new();
    for &incident in newest_first {
        let is_unresolved = unresolved(view, incident).is_some();
        let is_covered = || {
            unfinished.iter().any(|newer| {
                newer.application == incident.application
                    && newer.class.shares_cause(incident.class)
            })
        };
        let is_proposal = incident.phase == Phase::Proposed && !incident.is_approved();
        if is_proposal
            || regraft_model::waiting::is_blocked(incident)
            || (is_unresolved && !is_covered())
        {
            waiting.insert(incident.id.clone());
        }
        if is_unresolved || incident.is_open() {
            unfinished.push(incident);
        }
    }
    waiting
}
