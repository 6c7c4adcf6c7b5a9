//! Compatibility with members of an older version. During an upgrade, the state keeps the newest format that all members
//! read, and no member may propose what another would drop or reject. No other module of the engine compares formats.

use crate::MemberState;
use regraft_model::boundary::Review;
use regraft_model::build_options::Options;
use regraft_model::config::{
    DeletionPolicy, Denials, Detector, Downgrades, HandsOff, MetricsSpec, Scaling,
};
use regraft_model::details::Detail;
use regraft_model::finding::{Availability, TargetStatus};
use regraft_model::incident::OutcomeKind;
use regraft_model::order::Order;
use regraft_model::plan::Action;
use regraft_model::playbook::Playbook;
use regraft_model::{Cause, Clue, Fleet, Incident, Issue, Policy, Remedy, TreeId};
use regraft_remedy::Decision;
use regraft_state::command::Transition;
pub(crate) use regraft_state::compat::Feature;
use std::borrow::Cow;

impl MemberState {
    /// Whether every member knows a feature.
    pub(crate) fn supports(&self, feature: Feature) -> bool {
        self.format >= feature.since()
    }

    /// Whether every member knows an action.
    pub(crate) fn knows(&self, action: Remedy) -> bool {
        match action {
            Remedy::RunRunbook => self.supports(Feature::OnCall),
            Remedy::ShiftTraffic | Remedy::ReplaceNode => self.supports(Feature::Rerouting),
            _ => true,
        }
    }
}

/// Whether every member reads a detail of this incident.
pub(crate) fn knows_detail(state: &MemberState, incident: &Incident, detail: &Detail) -> bool {
    let is_newer = matches!(
        detail,
        Detail::Withdrawn | Detail::NoRelief | Detail::PagedIn(_)
    );
    incident.details.is_some() && (!is_newer || state.supports(Feature::Intent))
}

/// A configuration without the fields that older members would drop: all members must record the same.
pub(crate) fn downgrade_fleet<'a>(state: &MemberState, fleet: &'a Fleet) -> Cow<'a, Fleet> {
    if state.supports(Feature::Intent) {
        return Cow::Borrowed(fleet);
    }
    let mut fleet = fleet.clone();
    for application in fleet.applications.values_mut() {
        downgrade_policy(state, &mut application.policy);
        // A member that falls back on this record must not apply other replicas.
        application.suspend |= !std::mem::take(&mut application.overrides).is_empty();
    }
    remove_unknown_actions(state, &mut fleet);
    if state.supports(Feature::Impact) {
        return Cow::Owned(fleet);
    }
    for application in fleet.applications.values_mut() {
        application.policy.alerts.clear();
        application.policy.bots.clear();
        application.policy.links.clear();
        application.links.clear();
        let playbook = &mut application.policy.playbook;
        playbook.runbooks.clear();
        playbook.rules.retain(|rule| rule.issue != Issue::Outage);
    }
    fleet.runbooks.clear();
    if state.supports(Feature::Policies) {
        return Cow::Owned(fleet);
    }
    fleet.health_checks.clear();
    // A member that falls back on this record heals nothing with it, so it needs no limits for healing.
    fleet.boundaries.clear();
    fleet.operations.clear();
    fleet.operation_files.clear();
    for cluster in fleet.clusters.values_mut() {
        cluster.metrics = MetricsSpec::default();
    }
    for application in fleet.applications.values_mut() {
        application.policy.scaling = Scaling::default();
        application.policy.detector = Detector::default();
        application.policy.playbook = Playbook::default();
        application.policy.review = Review::default();
        application.policy.duties.clear();
        // A member that falls back on this record must not apply out of order, or build without the options.
        application.suspend |= !application.order.is_nothing() || !application.build.is_nothing();
        application.order = Order::default();
        application.hands_off = HandsOff::default();
        if !std::mem::take(&mut application.access).is_unlimited() {
            // A member that falls back on this record must not apply or delete without the limits.
            application.suspend = true;
            application.deletion = DeletionPolicy::Orphan;
        }
        application.build = Options::default();
    }
    Cow::Owned(fleet)
}

fn remove_unknown_actions(state: &MemberState, fleet: &mut Fleet) {
    fleet
        .operations
        .retain(|_, operation| state.knows(operation.task.remedy()));
    for allowed in fleet
        .boundaries
        .values_mut()
        .filter_map(|boundary| boundary.allow.as_mut())
    {
        allowed.retain(|action| state.knows(*action));
    }
}

pub(crate) fn downgrade_policy(state: &MemberState, policy: &mut Policy) {
    if !state.supports(Feature::Intent) {
        policy.denials = Denials::default();
        policy.scaling.failover = None;
    }
    if !state.supports(Feature::Serving) {
        policy.downgrades = Downgrades::default();
        policy.hold_bad_versions = false;
        let rules = &mut policy.playbook.rules;
        rules.retain(|rule| rule.issue != Issue::FailingBackend);
        // Without its rule, the issue would get the shipped actions.
        for rule in rules.iter_mut().filter(|rule| !state.knows(rule.action)) {
            rule.action = Remedy::NotifyOncall;
        }
    }
}

pub(crate) fn downgrade_status(state: &MemberState, status: &mut TargetStatus) {
    if let Some(deployer) = status
        .deployer
        .as_mut()
        .filter(|_| !state.supports(Feature::Coverage))
    {
        (
            deployer.not_built,
            deployer.mismatch,
            deployer.unseen,
            deployer.hook,
        ) = Default::default();
        for change in deployer.changes.values_mut() {
            (change.is_untraced, change.images) = Default::default();
        }
    }
    if !state.supports(Feature::Checks) {
        for route in &mut status.traffic.routes {
            (route.entrances, route.is_canary) = (None, false);
        }
    }
    if !state.supports(Feature::OldPods) {
        for finding in &mut status.findings {
            finding.availability.only_old_pods_serve = false;
        }
    }
    if !state.supports(Feature::Serving) {
        (status.holdups, status.was_well, status.held_by) = Default::default();
        for finding in &mut status.findings {
            finding.availability = Availability::default();
        }
    }
}

pub(crate) fn downgrade_decision(state: &MemberState, mut decision: Decision) -> Decision {
    if let Decision::Act(plan) = &decision
        && plan
            .action
            .remedy()
            .is_some_and(|action| !state.knows(action))
    {
        return Decision::Escalate {
            reason: "NeedsAPerson".to_owned(),
            message: format!(
                "its action ({}) can start only once all members are upgraded",
                plan.action
            ),
            paged_in: None,
            guards: Vec::new(),
            rejected: Vec::new(),
        };
    }
    if !state.supports(Feature::Troubles)
        && let Decision::Act(plan) = &mut decision
        && let Action::Rollback(rollback) = &mut plan.action
    {
        rollback.restored_inputs.clear();
    }
    if !state.supports(Feature::Consent)
        && let Decision::Act(plan) = &mut decision
    {
        plan.also_changes.clear();
    }
    decision
}

/// Members before format 4 know taints only as a lack of capacity.
pub(crate) fn downgrade_clues(clues: &mut [Clue]) {
    for clue in clues.iter_mut().filter(|clue| clue.cause == Cause::Taint) {
        clue.cause = Cause::Capacity;
    }
}

/// The message and the hindsight of the incident still say what regraft saw.
pub(crate) fn downgrade_outcome(state: &MemberState, transition: &mut Transition) {
    if !state.supports(Feature::Unverified)
        && let Transition::End { outcome, .. } = transition
        && *outcome == OutcomeKind::Unverified
    {
        *outcome = OutcomeKind::Verified;
    }
}

/// The trees of an incident whose repair did not help. They exclude the restored tree: it is good, and is healed if it fails
/// later. Members before format 3 cannot distinguish that from the ongoing failure.
pub(crate) fn closed_trees(
    state: &MemberState,
    incident: &Incident,
    restored: TreeId,
) -> Vec<TreeId> {
    let mut closed = incident.blamed();
    if !state.supports(Feature::Troubles) {
        closed.push(restored);
    }
    closed
}
