//! Incidents in lists.

use super::{Board, Page, Period, Search, Window};
use crate::incident::{IncidentDocument, vetoable};
use crate::story::{Severity, Story};
use crate::unresolved::{Unresolved, unresolved};
use regraft_model::id::{ApplicationName, ClusterName, IncidentId};
use regraft_model::incident::{Class, Incident, OutcomeKind, Phase};
use regraft_model::time::Timestamp;
use regraft_model::words;
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::Serialize;

/// Most clusters that a row names.
const CLUSTERS_MAX: usize = 5;

/// The head of a [`Story`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IncidentRow {
    /// The incident.
    pub id: IncidentId,
    /// Its application.
    pub application: ApplicationName,
    /// The first of its clusters.
    pub clusters: Vec<ClusterName>,
    /// How many clusters show it.
    pub cluster_count: usize,
    /// The kind of fault.
    pub class: Class,
    /// Where it stands.
    pub phase: Phase,
    /// How it ended.
    pub outcome: Option<OutcomeKind>,
    /// Present if it has ended, and its service is not well yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unresolved: Option<Unresolved>,
    /// How much it asks of people.
    pub severity: Severity,
    /// The fault.
    pub title: String,
    /// The newest turn.
    pub headline: String,
    /// The fault and its suspects, without their authors.
    pub why: String,
    /// The drill or chaos experiment that ran at the same time.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub experiment: String,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// When it ended.
    pub ended_at: Option<Timestamp>,
    /// Whether a proposal waits for an approval.
    pub can_approve: bool,
    /// Whether nothing gets better without a person.
    pub needs_person: bool,
}

words! {
    /// Kinds of incidents that people look for.
    pub enum IncidentState {
        /// It has not ended.
        Open => "open",
        /// It has ended.
        Ended => "ended",
        /// Nothing gets better without a person.
        NeedsPerson => "needsPerson",
    }
}

/// Which incidents are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IncidentFilter {
    /// In the id, the class, the cause, the outcome and the names of clusters.
    pub search: Search,
    /// Only of this application.
    pub application: Option<ApplicationName>,
    /// Only in this cluster.
    pub cluster: Option<ClusterName>,
    /// Only of this kind.
    pub state: Option<IncidentState>,
    /// Only those that were open in this time.
    pub period: Period,
}

impl Board {
    /// A page of incidents: open ones first, then newest first.
    #[must_use]
    pub fn incidents(
        &self,
        view: &View,
        filter: &IncidentFilter,
        window: Window,
    ) -> Page<IncidentRow> {
        let all = self.incidents.iter();
        let all = all.filter_map(|id| view.incidents.get(id));
        let wanted = all.filter(|incident| self.is_wanted(filter, incident));
        window.page(wanted, |incident| Some(self.row(view, incident)))
    }

    /// One incident in a list.
    #[must_use]
    pub fn row(&self, view: &View, incident: &Incident) -> IncidentRow {
        let mode = view.application(&incident.application).map(|it| it.mode);
        let decided_in = vetoable(incident).filter(|_| !incident.is_open());
        let spread = crate::spread::with_spread(view, incident.clone());
        let (current, failing_requests) = crate::incident::with_current_impact(view, spread);
        let mut story = Story::of(&IncidentDocument {
            pull_request: None,
            incident: current,
            failing_requests,
            mode: decided_in.map(|plan| plan.mode).or(mode),
            lock: None,
            suspended: None,
            targets: Vec::new(),
            diff: String::new(),
            suspects: Vec::new(),
            veto: None,
            unresolved: unresolved(view, incident),
        });
        let cluster_count = story.clusters.len();
        story.clusters.truncate(CLUSTERS_MAX);
        IncidentRow {
            needs_person: self.needs_person.contains(&story.id),
            id: story.id,
            application: story.application,
            clusters: story.clusters,
            cluster_count,
            class: story.class,
            phase: story.phase,
            outcome: story.outcome,
            unresolved: story.unresolved,
            severity: story.severity,
            title: story.title,
            headline: story.headline,
            why: story.why,
            experiment: story.experiment,
            opened_at: story.opened_at,
            ended_at: story.ended_at,
            can_approve: story.can_approve,
        }
    }

    fn is_wanted(&self, filter: &IncidentFilter, incident: &Incident) -> bool {
        let is_in_state = match filter.state {
            None => true,
            Some(IncidentState::Open) => incident.is_open(),
            Some(IncidentState::Ended) => !incident.is_open(),
            Some(IncidentState::NeedsPerson) => self.needs_person.contains(&incident.id),
        };
        let clusters = || incident.targets.keys().chain(incident.signals.keys());
        let class = incident.class.to_string();
        let outcome = incident.outcome.iter().map(|it| it.kind.as_str());
        let texts = [incident.id.as_str(), &class].into_iter().chain(outcome);
        let texts = texts.chain(incident.diagnosis.iter().map(|it| it.cause.as_str()));
        let texts: Vec<&str> = texts.chain(clusters().map(|it| it.as_str())).collect();
        is_in_state
            && filter
                .period
                .overlaps(incident.opened_at, incident.ended_at)
            && (filter.application.iter()).all(|it| *it == incident.application)
            && (filter.cluster.iter()).all(|wanted| clusters().any(|it| it == wanted))
            && filter.search.finds(&texts)
    }
}
