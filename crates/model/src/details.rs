//! The facts in an incident's messages that decisions need too.
//!
//! Guarantees: an incident that opened in format 5 has them as fields, and its wording decides nothing. An older incident has
//! only its messages until it ends, and only this module reads these facts from them.

use crate::finding::Finding;
use crate::id::{ApplicationName, BranchName, ClusterName, IncidentId, PlanId};
use crate::incident::{Class, Incident, Outcome};
use crate::plan::Action;
use crate::signal::Signal;
use crate::time::Timestamp;
use crate::timeline::StepReason;
use crate::{ObjectKey, Ratio};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The field of an alert in a finding's evidence, and its prefix in a signal's evidence.
pub const ALERT: &str = "alert";
/// The reason of an incident that ends without a page, because another one has paged for the same failure.
pub const ALREADY_PAGED: &str = "AlreadyPaged";

/// The newest value of each fact.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Details {
    /// The stable word for why the incident ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub end_reason: Option<String>,
    /// The branch that a proposal is being pushed to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proposing_on: Option<BranchName>,
    /// The branch that a proposal has reached.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proposed_on: Option<BranchName>,
    /// The Alertmanager whose silence held the incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silenced_in: Option<String>,
    /// When each cluster but the first joined it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub joined: BTreeMap<ClusterName, Timestamp>,
    /// The incident in which the reverted release failed again, after a person had brought it back; since format 6, as the next four.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_again_in: Option<IncidentId>,
    /// Whether the newest step `Replanned` has withdrawn a proposal, because the evidence had turned against it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub withdrawn: bool,
    /// Whether the newest wait says that users fail as before, although the repair is in effect.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub no_relief: bool,
    /// The worst failure of requests at any of its steps, if another symptom opened the incident.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failing_requests: Option<FailingRequests>,
    /// The incident whose page has stood in for this one's, while its failure went on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paged_in: Option<IncidentId>,
}

/// The service with the largest share of failing requests, of those that an incident affects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailingRequests {
    /// Its application.
    pub application: ApplicationName,
    /// Its cluster.
    pub cluster: ClusterName,
    /// Its workload.
    pub workload: ObjectKey,
    /// The share for people, as `62%`; absent if its source measures none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<String>,
    /// The size of the impact.
    pub size: Ratio,
    /// When they began to fail.
    pub since: Timestamp,
}

impl FailingRequests {
    /// The worse of two failures.
    #[must_use]
    pub fn worse(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        one.into_iter().chain(other).max_by_key(|it| it.size)
    }
}

/// One fact, which the executor sends with the transition whose message names it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Detail {
    /// Sets [`Details::end_reason`].
    EndReason(String),
    /// Sets [`Details::proposing_on`].
    ProposingOn(BranchName),
    /// Sets [`Details::silenced_in`].
    SilencedIn(String),
    /// Sets [`Details::withdrawn`].
    Withdrawn,
    /// Sets [`Details::no_relief`].
    NoRelief,
    /// Sets [`Details::paged_in`], and the end reason [`ALREADY_PAGED`].
    PagedIn(IncidentId),
}

impl Incident {
    /// Whether it ended for this reason.
    #[must_use]
    pub fn ended_for(&self, reason: &str) -> bool {
        self.outcome
            .as_ref()
            .is_some_and(|outcome| match &self.details {
                Some(details) => details.end_reason.as_deref() == Some(reason),
                None => Outcome::message_has_reason(&outcome.message, reason),
            })
    }

    /// The incident whose page has stood in for this one's.
    #[must_use]
    pub fn paged_in(&self) -> Option<&IncidentId> {
        self.details.as_ref()?.paged_in.as_ref()
    }

    /// The newest of these incidents that has committed the revert of the release that fails in this one.
    pub fn earlier_revert<'a>(&self, all: impl IntoIterator<Item = &'a Self>) -> Option<&'a Self> {
        if !matches!(self.class, Class::Failure(_)) {
            return None;
        }
        let has_reverted = |earlier: &&Self| {
            let action = earlier.plan.as_ref().map(|plan| &plan.action);
            let (Some(Action::Rollback(rollback)), Some(_)) = (action, &earlier.committed) else {
                return false;
            };
            let has_same_inputs = self.targets.values().flatten().any(|finding| {
                let workload = finding.symptom.workload.to_string();
                rollback.suspect_inputs.get(&workload) == Some(&finding.inputs)
            });
            earlier.id != self.id
                && earlier.application == self.application
                && (has_same_inputs || earlier.suspect_tree == self.suspect_tree)
        };
        let reverts = all.into_iter().filter(has_reverted);
        reverts.max_by_key(|earlier| earlier.committed_at)
    }

    /// Whether its newest silence is one of this Alertmanager.
    #[must_use]
    pub fn was_silenced_in(&self, alertmanager: &str) -> bool {
        self.newest_step(StepReason::Silenced)
            .is_some_and(|step| match &self.details {
                Some(details) => details.silenced_in.as_deref() == Some(alertmanager),
                None => message_names_alertmanager(&step.message, alertmanager),
            })
    }

    /// When a cluster joined it; none for the cluster that opened it.
    #[must_use]
    pub fn joined_at(&self, cluster: &ClusterName) -> Option<Timestamp> {
        if let Some(details) = &self.details {
            return details.joined.get(cluster).copied();
        }
        let start = format!("{cluster}:");
        let mut steps = self.steps.iter();
        let step = steps
            .find(|step| step.is(StepReason::ClusterJoined) && step.message.starts_with(&start));
        step.map(|step| step.at)
    }

    /// The branch of the newest step `Proposed` or `Proposing`, if it is named after this plan.
    pub(crate) fn branch_of(&self, reason: StepReason, plan: &PlanId) -> Option<BranchName> {
        let is_of_plan = |name: &str| name.ends_with(plan.as_str());
        let Some(details) = &self.details else {
            let mut words = self.newest_step(reason)?.message.split([' ', ';']);
            return words.find(|word| is_of_plan(word)).map(BranchName::from);
        };
        let branch = match reason {
            StepReason::Proposed => &details.proposed_on,
            _ => &details.proposing_on,
        };
        branch.clone().filter(|branch| is_of_plan(branch.as_str()))
    }
}

impl Outcome {
    /// Whether [`Outcome::message_with_reason`] made a message for this reason.
    #[must_use]
    pub fn message_has_reason(message: &str, reason: &str) -> bool {
        message.starts_with(&Self::message_with_reason(reason, ""))
    }
}

/// Whether a message cites a silence of this Alertmanager.
#[must_use]
pub fn message_names_alertmanager(message: &str, alertmanager: &str) -> bool {
    message.contains(&format!(" of Alertmanager {alertmanager})"))
}

/// The names of the alerts in the evidence of one cluster.
#[must_use]
pub fn alert_names<'a>(findings: &'a [Finding], signals: &'a [Signal]) -> Vec<&'a str> {
    let names = findings.iter().flat_map(|finding| &finding.alerts);
    let names = names.chain(signals.iter().flat_map(|signal| &signal.alerts));
    let names = Vec::from_iter(names.map(String::as_str));
    if !names.is_empty() {
        return names;
    }
    // Evidence from before format 5 has only their texts.
    let evidence = findings
        .iter()
        .flat_map(|finding| &finding.symptom.evidence);
    let texts = evidence
        .filter(|evidence| evidence.field == ALERT)
        .map(|evidence| evidence.text.as_str());
    let of_signals = signals
        .iter()
        .flat_map(|signal| signal.evidence.split("; alert ").skip(1));
    let name = |text: &'a str| Some(text.split_once(" fires since ")?.0);
    texts.chain(of_signals).filter_map(name).collect()
}
