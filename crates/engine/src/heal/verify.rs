//! Phase Committed: judges a repair once it is in effect.
//!
//! | Verdict | Next |
//! |---|---|
//! | not in effect | keep it, and page if it needs a person ([`super::effect`]) |
//! | worse | page, and take it back now ([`super::harm`]) |
//! | not seen | keep it, and wait for the source ([`super::unseen`]) |
//! | the same | take it back, and try the next suspect or rule ([`super::ladder`]) |
//! | better | keep it |

use super::decide::is_regression_over;
use super::ladder::{climb, has_next_rung, reverts_rung};
use super::operation::operation_of;
use super::{Remediation, Step, end};
use crate::deployed::has_effect;
use crate::{Bug, Feature, MemberState, Sources, compat};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{ImpactKind, VerifiedBy};
use regraft_model::incident::OutcomeKind;
use regraft_model::measure::SCRAPES;
use regraft_model::sight::Sight;
use regraft_model::text::counted;
use regraft_model::waiting::arrived_at;
use regraft_model::{
    Application, Class, ClusterName, Finding, Incident, ObjectKey, Plan, Ratio, Revision, Seconds,
    SignalClass, SourceTree, TargetKey, Timestamp, TreeId,
};
use regraft_state::command::Transition;
use std::collections::BTreeMap;

/// How far a leader's timestamp may be ahead of this member's clock and still count as normal skew.
const MAX_CLOCK_SKEW: Seconds = Seconds(60);

/// What the executor has seen since a commit.
#[derive(Debug, Default)]
pub(super) struct Verification {
    /// The application's tree after the commit.
    repaired: Option<TreeId>,
    /// Since when the repair is not in effect, and since when that needs a person.
    pub(super) held_since: Option<Timestamp>,
    pub(super) blocked_since: Option<Timestamp>,
    /// When a repaired workload last failed while another one was held up.
    excused_at: Option<Timestamp>,
    /// The largest share of failing requests before the repair was in effect, if this member saw it.
    pub(super) errors_before: Option<Ratio>,
    /// The share of each origin once its rates had stopped showing new errors of the replaced pods.
    pub(super) settled_errors: BTreeMap<(ClusterName, ObjectKey), Ratio>,
}

impl Remediation {
    /// Verifies the repair for as long as the head has it.
    pub(super) fn step_committed(
        &mut self,
        step: &mut Step<'_>,
        verification: &mut Verification,
    ) -> Option<Transition> {
        let (incident, application) = (step.incident, step.application);
        let (plan, committed) = (incident.plan.as_ref()?, incident.committed.as_ref()?);
        if let Some(lock) = step.state.locks.get(&incident.id).cloned() {
            self.renew_lease(step, &lock);
        }
        if operation_of(plan).is_some() {
            return self.step_operation(step, plan, committed);
        }
        if step.head()? == plan.parent {
            verification.errors_before = step.peak_errors();
            return None;
        }
        let tree = step.head_tree()?;
        let rendered = step.sources.rendered.get(&application.name);
        let is_undone = step.at_head().has_undone(plan, incident.phase_since);
        if (tree == incident.suspect_tree && incident.attempts.is_empty()) || is_undone {
            // A person or a bot undid the repair. `detect_vetoes` ends the incident; the repair has not failed.
            return None;
        }
        // Other commits to the application's folder do not matter while the repaired workloads keep the restored inputs.
        let as_restored = rendered
            .filter(|rendered| rendered.tree == tree)
            .is_some_and(|rendered| has_effect(plan, rendered));
        if as_restored || self.is_repair_at_head(step, verification, &tree)? {
            return step.verify(verification, plan, tree);
        }
        if is_being_read(step.sources, application, &tree) {
            // The files will show whether this commit reverts the repair.
            return None;
        }
        let message = format!(
            "a commit after {} changed the application's files: regraft now checks that commit instead of the repair",
            committed.short()
        );
        Some(end(OutcomeKind::Superseded, message, vec![]))
    }

    /// Whether the application's files at the head are those of the repair's commit; none while that is unknown.
    fn is_repair_at_head(
        &mut self,
        step: &mut Step<'_>,
        verification: &mut Verification,
        tree: &TreeId,
    ) -> Option<bool> {
        let incident = step.incident;
        let committed = incident.committed.clone()?;
        let is_ours = step.head()? == committed;
        if is_ours {
            verification.repaired = Some(tree.clone());
        }
        if let Some(repaired) = &verification.repaired {
            return Some(repaired == tree);
        }
        if self.reader.error.take().is_some() {
            // The head does not descend from the repair's commit, or is too far from it.
            return Some(false);
        }
        let history = self.history_since(step, committed)?;
        let is_unchanged = have_same_files(&history.base, &history.tip);
        if is_unchanged {
            verification.repaired = Some(tree.clone());
        }
        Some(is_unchanged)
    }
}

impl Step<'_> {
    /// Judges the repair by the clusters in sight; none while it is too early to say.
    fn verify(
        &mut self,
        verification: &mut Verification,
        plan: &Plan,
        tree: TreeId,
    ) -> Option<Transition> {
        let (state, incident) = (self.state, self.incident);
        let (away, clusters): (Vec<_>, Vec<_>) = self
            .judged_clusters()
            .into_iter()
            .partition(|cluster| self.skips(cluster));
        let statuses = clusters.iter().filter_map(|cluster| {
            state
                .statuses
                .get(&TargetKey::new(&plan.application, cluster))
        });
        let applied = Vec::from_iter(statuses.filter(|status| {
            status
                .applied
                .as_ref()
                .is_some_and(|applied| applied.tree == tree)
        }));
        if reverts_rung(incident, plan)
            && !incident.was_made_worse()
            && applied.len() == clusters.len()
        {
            return Some(climb(self, ""));
        }
        let mut serving = applied
            .iter()
            .filter(|status| self.holdup_of_objects(status, plan).is_none())
            .peekable();
        if serving.peek().is_none() {
            verification.errors_before = self.peak_errors();
        }
        if !reverts_rung(incident, plan)
            && !state.is_planted(Bug::HarmIgnored)
            && let Some(harm) = serving.find_map(|status| self.harm_in(verification, plan, status))
        {
            return self.answer_harm(plan, &harm);
        }
        if applied
            .iter()
            .any(|status| self.holdup_of_companion(status, plan).is_some())
        {
            verification.excused_at = Some(self.now);
        }
        let holdups = clusters
            .iter()
            .filter_map(|cluster| Some((cluster, self.holdup_in(cluster, plan, &tree)?)));
        if let Some((cluster, holdup)) = holdups.min_by_key(|(_, holdup)| !holdup.needs_person) {
            return self.await_effect(verification, cluster, holdup);
        }
        (verification.held_since, verification.blocked_since) = (None, None);
        if let Some(arrival) = self.arrival() {
            return Some(arrival);
        }
        if reverts_rung(incident, plan) {
            return self.after_harm(&applied);
        }
        let failure = applied
            .iter()
            .find_map(|status| Some((&status.key.cluster, self.failure_after(plan, status)?)));
        // A failure from before the arrival needs time to end: pods roll out, and crashed ones wait for their restart.
        let arrived = arrived_at(incident).max(verification.excused_at);
        let may_end = |finding: &Finding| {
            arrived.is_some_and(|at| {
                finding.since <= at && self.now < at.plus(self.application.policy.verify_for)
            })
        };
        match failure {
            Some((_, finding)) if may_end(finding) => None,
            Some((cluster, finding)) => self.judge_failure(plan, tree, cluster, finding),
            None => self.judge_recovery(plan, &applied, &away),
        }
    }

    fn judged_clusters(&self) -> Vec<ClusterName> {
        let all = self
            .fleet()
            .into_iter()
            .flat_map(|fleet| fleet.active_clusters(self.application));
        // A staged rollout may reach the other clusters days later.
        let is_due = |cluster: &&ClusterName| {
            self.application.order.is_nothing() || self.incident.targets.contains_key(cluster)
        };
        all.filter(is_due).cloned().collect()
    }

    /// Ends the incident once the take-back of a harmful repair has had its time. Until then, regraft replaces pods that hold it up.
    fn after_harm(&self, statuses: &[&TargetStatus]) -> Option<Transition> {
        let incident = self.incident;
        let is_back = statuses
            .iter()
            .all(|status| status.is_well_since().is_some());
        let (harm, commit) = (
            &incident.attempts.last()?.result,
            incident.committed.as_ref()?.short(),
        );
        let mut message = format!("{harm}; {commit} undid it");
        if incident.request.is_none() {
            message += ", and the original failure still needs a fix";
        }
        (is_back
            || self.now
                >= incident
                    .phase_since
                    .plus(self.application.policy.verify_for))
        .then(|| end(OutcomeKind::Escalated, message, incident.blamed()))
    }

    fn judge_failure(
        &self,
        plan: &Plan,
        tree: TreeId,
        cluster: &ClusterName,
        finding: &Finding,
    ) -> Option<Transition> {
        let incident = self.incident;
        if has_next_rung(incident) || self.fails_as_before(plan) {
            let (workload, class) = (&finding.symptom.workload, finding.symptom.class);
            return Some(climb(
                self,
                &format!("{workload} fails with {class} in {cluster}"),
            ));
        }
        let message = why_not_helped(incident.committed.as_ref()?, cluster, incident, finding);
        Some(end(
            OutcomeKind::Escalated,
            message,
            compat::closed_trees(self.state, incident, tree),
        ))
    }

    /// The verdict once the pods have been healthy for `verifyFor`.
    fn judge_recovery(
        &mut self,
        plan: &Plan,
        statuses: &[&TargetStatus],
        away: &[ClusterName],
    ) -> Option<Transition> {
        let (now, incident, verify_for) =
            (self.now, self.incident, self.application.policy.verify_for);
        // Ignore a timestamp from a clock that was far ahead. The time of the apply counts instead.
        let in_effect_at = Some(arrived_at(incident).unwrap_or(incident.phase_since));
        let mut healthy_since = in_effect_at
            .filter(|at| *at <= now.plus(MAX_CLOCK_SKEW))
            .unwrap_or_default();
        for status in statuses {
            let well_since = match self.sight_of_repair(plan, status) {
                Sight::Well(since) if is_regression_over(incident, &status.key.cluster, status) => {
                    since
                }
                // A source that is back within the window has held nothing up.
                Sight::NotSeen(Some(spot)) if now >= healthy_since.plus(verify_for) => {
                    let wait = self.wait_for_sight(spot);
                    return self.report(wait, vec![]);
                }
                Sight::Well(_) | Sight::Failing | Sight::NotSeen(_) => return None,
            };
            healthy_since = healthy_since
                .max(well_since)
                .max(status.applied.as_ref()?.at);
        }
        if statuses.is_empty() || now < healthy_since.plus(verify_for) {
            return None;
        }
        if let Some(target) = other_in_trouble(self.state, now, plan, incident.phase_since) {
            return self.report(
                self.wait_for(
                    format!("{target} to recover"),
                    "the same commit is meant to repair that application too",
                ),
                vec![],
            );
        }
        let (commit, seen) = (
            incident.committed.as_ref()?.short(),
            counted(statuses.len(), "cluster"),
        );
        let mut message = format!("{commit} is applied and healthy in {seen} for {verify_for}");
        if self.sees_only_pods(statuses) {
            message += " (ready pods only)";
        }
        if !away.is_empty() {
            let names = Vec::from_iter(away.iter().map(ClusterName::as_str)).join(", ");
            message +=
                &format!(" (regraft cannot see {names}, and checks the repair there when it can)");
        }
        if !self.is_impact_over() {
            return self.judge_by_impact(healthy_since, &message);
        }
        let next = self.after_repair(plan, message + &self.describe_recovery())?;
        let is_early = now < healthy_since.plus(rate_lag(self.sources, incident));
        let is_verified =
            matches!(next, Transition::End { outcome, .. } if outcome == OutcomeKind::Verified);
        (is_verified || !is_early).then_some(next)
    }

    /// Whether nothing but pods shows the recovery: the failure was theirs, and no measured request passes through them.
    fn sees_only_pods(&self, statuses: &[&TargetStatus]) -> bool {
        let is_unmeasured = |status: &&TargetStatus| {
            let mut services = status.traffic.services.iter();
            status.verified_by == Some(VerifiedBy::ReadyPods)
                && !services.any(|service| service.watched.contains(&ImpactKind::Errors))
        };
        matches!(self.incident.class, Class::Failure(class) if !class.is_measured())
            && statuses.iter().all(is_unmeasured)
    }

    /// Whether a revert has changed nothing for the failing pods of any cluster. The reverted commits are then not their cause.
    fn fails_as_before(&self, plan: &Plan) -> bool {
        let (incident, rollback) = (self.incident, plan.undoes());
        let is_unchanged = |status: &TargetStatus, before: &Finding| {
            let workload = before.symptom.workload.to_string();
            let mut findings = status.findings.iter();
            match findings.find(|now| now.symptom.workload == before.symptom.workload) {
                Some(now) => {
                    // The verdict of another controller may outlast its cause.
                    now.symptom.class == before.symptom.class
                        && !now.symptom.class.is_verdict()
                        && rollback.restored_inputs.get(&workload) == Some(&now.inputs)
                }
                // This cluster confirms the failure a moment later.
                None => status.troubles.contains_key(&workload),
            }
        };
        // Older members do not say whether the revert has reached the pods.
        self.state.supports(Feature::Serving)
            && matches!(incident.class, Class::Failure(_))
            && !incident.is_outage()
            && rollback.also_restores.is_empty()
            && incident.targets.iter().all(|(cluster, findings)| {
                let status = self.status_in(cluster);
                let mut repaired = findings.iter().filter(|before| is_repaired(plan, before));
                self.skips(cluster)
                    || repaired
                        .all(|before| status.is_some_and(|status| is_unchanged(status, before)))
            })
    }
}

/// For this long after a repair, rates still include the replaced pods. Scrapes and reads add an interval each.
fn rate_lag(sources: &Sources, incident: &Incident) -> Seconds {
    let is_measured = incident
        .class
        .signal()
        .is_some_and(SignalClass::is_measured);
    let clusters = incident.signals.keys().filter(|_| is_measured);
    let interval = clusters
        .map(|cluster| sources.metrics_of(cluster).interval.0)
        .max();
    Seconds((SCRAPES + 2) * interval.unwrap_or_default())
}

/// A target of another repaired application that has been failing since before the commit.
fn other_in_trouble<'a>(
    state: &'a MemberState,
    now: Timestamp,
    plan: &Plan,
    committed_at: Timestamp,
) -> Option<&'a TargetKey> {
    let others = &plan.undoes().also_restores;
    let mut statuses = state
        .statuses
        .values()
        .filter(|status| !status.is_away(now));
    let found = statuses.find(|status| {
        let workloads = others
            .get(&status.key.application)
            .into_iter()
            .flat_map(BTreeMap::keys);
        workloads
            .filter_map(|workload| status.troubles.get(workload))
            .any(|trouble| trouble.since < committed_at)
    });
    found.map(|status| &status.key)
}

fn why_not_helped(
    committed: &Revision,
    cluster: &ClusterName,
    incident: &Incident,
    finding: &Finding,
) -> String {
    let workload = &finding.symptom.workload;
    let (committed, class) = (committed.short(), finding.symptom.class);
    let scaled = incident.plan.as_ref().and_then(|plan| plan.action.scale());
    match (incident.class.signal(), scaled) {
        _ if incident.request.is_some() => format!(
            "{committed} is applied in {cluster}, and {workload} fails with {class}; the rollback stays"
        ),
        (None, _) => format!(
            "{committed} is applied in {cluster}, and {workload} still fails with {class}; the commit stays, because it restores the last working state"
        ),
        (Some(_), Some(_)) => format!(
            "{committed} is applied in {cluster}, and {workload} fails with {class}; the added replicas stay until the load drops"
        ),
        (Some(_), None) => format!(
            "{committed} is applied in {cluster}, and {workload} fails with {class}; the commit stays"
        ),
    }
}

/// Whether this member has yet to read this tree of the application.
fn is_being_read(sources: &Sources, application: &Application, tree: &TreeId) -> bool {
    let known = sources.rendered.get(&application.name);
    known.is_some_and(|rendered| rendered.tree != *tree)
        && !sources.unreadable_files.contains_key(&application.name)
}

/// Whether a finding concerns a workload that the plan repaired. An older plan names none, and covers all.
pub(super) fn is_repaired(plan: &Plan, finding: &Finding) -> bool {
    let workload = finding.symptom.workload.to_string();
    if let Some(adjusted) = plan.action.subject() {
        return adjusted == finding.symptom.workload;
    }
    let failed = &plan.undoes().suspect_inputs;
    failed.is_empty() || failed.contains_key(&workload)
}

fn have_same_files(one: &SourceTree, other: &SourceTree) -> bool {
    let listed = |tree: &SourceTree| -> Vec<_> {
        let files = tree.files.iter();
        files
            .map(|(path, file)| (path.clone(), file.blob.clone(), file.mode))
            .collect()
    };
    let options = [one, other].map(|tree| Some(&tree.definition.as_ref()?.options));
    listed(one) == listed(other) && options[0] == options[1]
}
