//! The guards on budgets, rate limits and cooldowns (I8).
//!
//! Guarantees: limits hold only the pushes that regraft decides on by itself.

use super::{RETRY_AFTER, passed, propose, refused, wait};
use crate::case::Case;
use crate::storm::{count, failing_since};
use regraft_model::StepReason::{LockGranted, Planned, Replanned};
use regraft_model::impact::ImpactKind;
use regraft_model::incident::{Approval, Outcome, OutcomeKind};
use regraft_model::plan::{Action, Answer, Purpose};
use regraft_model::text::counted;
use regraft_model::waiting::is_stalled;
use regraft_model::{
    ApplicationName, ClusterName, Finding, Guard, GuardResult, Incident, Phase, Ratio, Seconds,
    SignalClass, Timestamp, Trouble,
};
use std::collections::BTreeSet;

const HOUR: Seconds = Seconds(3600);
const DAY: Seconds = Seconds(24 * 3600);
const TAKES_BACK: &str = "the repair only undoes an earlier one";
const FAILOVER: &str = "a failover waits for no other repair";
/// The guard Veto allows one such rollback for each that counted.
const REPEATS: &str = "it repeats a rollback that a bot undid";

/// A failure waits this long for a limit, or for a worse one to go first. A shorter wait is not worth a page.
const SHORT_WAIT: Seconds = Seconds(15);

/// The failures of releases that arrive together are confirmed within this time.
const SAME_TIME: Seconds = Seconds(3);

/// Passes the limits for a plan that they do not apply to.
pub(crate) fn lift_limits(results: &mut [GuardResult], why: &str) {
    for result in results {
        if result.guard.is_limit() && result.answer != Answer::Passed {
            *result = passed(result.guard, why);
        }
    }
}

/// Lets a person approve the repair of a failure that has waited for a limit.
pub(crate) fn propose_instead_of_waiting(case: &Case<'_>, results: &mut [GuardResult]) {
    let incident = case.incident;
    let is_due =
        incident.phase == Phase::Proposed || case.now >= incident.opened_at.plus(SHORT_WAIT);
    // The take-back of a repair that did no harm is not urgent.
    if is_due && incident.class.signal().is_none() && crate::owed(incident).is_none() {
        for result in results.iter_mut().filter(|result| result.guard.is_limit()) {
            if matches!(result.answer, Answer::Wait(_)) {
                result.answer = Answer::Propose;
            }
        }
    }
}

/// When the rate limit or the cooldown lets an action pass. The end of any other limit is not known in advance.
#[must_use]
pub fn limit_ends_at(case: &Case<'_>, action: &Action, guard: Guard) -> Option<Timestamp> {
    let results = [action_rate(case, action), cooldown(case, action)];
    results.into_iter().find_map(|result| match result.answer {
        Answer::Wait(until) if result.guard == guard => Some(until),
        _ => None,
    })
}

/// Budget of repairs under way in the whole fleet. The worst impact goes first.
pub(super) fn concurrent_repairs(case: &Case<'_>, action: &Action) -> GuardResult {
    if action.is_failover() {
        return passed(Guard::ConcurrentRepairs, FAILOVER);
    }
    let limit = case.application.policy.max_concurrent_repairs;
    let in_progress: Vec<&Incident> = case
        .incidents
        .iter()
        .copied()
        .filter(|other| other.id != case.incident.id && !other.class.is_failover())
        .filter(|other| match other.phase {
            Phase::Planned | Phase::Locked => true,
            // A merged proposal may be a person's own fix, and their commits hold no repair up.
            Phase::Committed if other.approval.as_ref().is_some_and(Approval::is_by_merge) => false,
            // Pods that start for load or memory block no other repair.
            // Since format 5, neither does a repair that waits for a person.
            Phase::Committed => {
                !(is_adjusted(other) || (is_stalled(other) && other.details.is_some()))
            }
            Phase::Open | Phase::Proposed => goes_first(case, other),
            Phase::Ended => false,
        })
        .collect();
    if count(in_progress.len()) + 1 == limit
        && let Some((other, until)) = unconfirmed_rival(case)
    {
        let reason =
            format!("{other} began to fail at the same time, and may need its repair first");
        return wait(Guard::ConcurrentRepairs, case.now, until, reason);
    }
    if count(in_progress.len()) < limit {
        return passed(
            Guard::ConcurrentRepairs,
            format!(
                "{} under way (limit {limit})",
                counted(in_progress.len(), "repair")
            ),
        );
    }
    let names: Vec<_> = in_progress.iter().map(|other| other.id.as_str()).collect();
    // They end by their deadlines at the latest. An earlier end triggers a new decision.
    let until = in_progress.iter().map(|other| other.deadline).min();
    wait(
        Guard::ConcurrentRepairs,
        case.now,
        until.unwrap_or(case.now.plus(RETRY_AFTER)),
        format!(
            "regraft repairs {} first (limit {limit}, maxConcurrentRepairs of policy {})",
            crate::message::in_words(&names),
            case.application.policy.name,
        ),
    )
}

/// Another application whose failure is about to open an incident, and until when to leave the last free turn to it. Only a
/// failure whose older pods still serve waits for that.
fn unconfirmed_rival<'a>(case: &Case<'a>) -> Option<(&'a ApplicationName, Timestamp)> {
    let incident = case.incident;
    let until = incident.opened_at.plus(SAME_TIME);
    let began = incident.targets.values().flatten().map(failing_since).min();
    let began = began.filter(|_| case.now < until && harm(incident) == 0)?;
    let is_together = |trouble: &Trouble| {
        trouble.since <= began.plus(SAME_TIME) && began <= trouble.since.plus(SAME_TIME)
    };
    let rival = case.statuses.values().find(|status| {
        status.troubles.values().any(is_together)
            && !of_application(case, &status.key.application).any(|other| other.is_open())
    })?;
    Some((&rival.key.application, until))
}

/// Whether a worse failure is about to take a free turn. If it does not, others soon may.
fn goes_first(case: &Case<'_>, other: &Incident) -> bool {
    let is_undecided = other.guards.is_empty() && other.phase == Phase::Open;
    let turns = case
        .incidents
        .iter()
        .filter(|earlier| earlier.had_lock() && other.is_queued());
    // A turn comes when a repair ends, or leaves the window of the rate limit.
    let turns = turns.flat_map(|earlier| {
        let expired = counted_repairs(earlier).map(|repair| repair.at.plus(HOUR));
        let expired = expired.filter(|at| *at <= case.now);
        expired.chain(earlier.steps.last().map(|step| step.at))
    });
    (is_undecided || other.is_queued())
        && harm(other) > harm(case.incident)
        && case.now < turns.fold(other.opened_at, Timestamp::max).plus(SHORT_WAIT)
}

/// The share of its service that users lose, summed over an incident's workloads and clusters.
fn harm(incident: &Incident) -> u64 {
    let share = |finding: &Finding| match finding.outage.as_ref().map(|blame| &blame.impact) {
        None if finding.availability.is_down => Ratio::ONE,
        None => Ratio::default(),
        Some(impact) if matches!(impact.kind, ImpactKind::Errors | ImpactKind::LostTraffic) => {
            impact.peak
        }
        Some(impact) if matches!(impact.kind, ImpactKind::Pods | ImpactKind::FailedChecks) => {
            Ratio::ONE
        }
        // Slow answers, alerts and error lines give no share.
        Some(_) => Ratio::percent(5),
    };
    let findings = incident.targets.values().flatten();
    findings.map(|finding| u64::from(share(finding).0)).sum()
}

/// Limits actions of this kind in the last hour in each cluster. Kinds count separately, so that scaling blocks no rollback.
pub(super) fn action_rate(case: &Case<'_>, action: &Action) -> GuardResult {
    if let Some(why) = uncounted(action) {
        return passed(Guard::ActionRate, why);
    }
    let limit = case.application.policy.max_actions_per_hour;
    let mut most = 0;
    for cluster in &case.application.clusters {
        let mut times: Vec<Timestamp> = case
            .incidents
            .iter()
            .filter(|incident| shares_budget(case, incident) && touches(case, incident, cluster))
            .filter(|incident| !shares_its_count(case, incident))
            .flat_map(|incident| counted_repairs(incident).chain(pending(case, incident)))
            .filter(|repair| repair.is_like(action))
            .map(|repair| repair.at)
            .filter(|at| case.now.millis_since(*at) < HOUR.as_millis())
            .collect();
        times.sort_unstable();
        if count(times.len()) >= limit {
            // Wait until enough of them have left the window for one more to fit.
            let leaves = times.len().saturating_sub(limit.max(1) as usize);
            let until = times.get(leaves).copied().unwrap_or(case.now).plus(HOUR);
            return wait(
                Guard::ActionRate,
                case.now,
                until,
                format!(
                    "regraft made {} in the last hour in {cluster} (limit {limit}, maxActionsPerHour of policy {})",
                    counted(times.len(), "repair"),
                    case.application.policy.name
                ),
            );
        }
        most = most.max(times.len());
    }
    passed(
        Guard::ActionRate,
        format!(
            "{} in the last hour (limit {limit})",
            counted(most, "repair")
        ),
    )
}

/// Limits how often the same action runs on an application in a day. Approved repairs do not count: they are no sign of a loop.
pub(super) fn same_action(case: &Case<'_>, action: &Action) -> GuardResult {
    let limit = case.application.policy.max_same_action_per_day;
    if let Some(why) = uncounted(action) {
        return passed(Guard::SameAction, why);
    }
    let done = of_application(case, &case.application.name)
        .flat_map(counted_repairs)
        .filter(|repair| !repair.is_approved && repair.is_like(action))
        .filter(|repair| !repair.is_of_another_subject(action))
        .filter(|repair| case.now.millis_since(repair.at) < DAY.as_millis())
        .count();
    let named = match action {
        Action::Rollback(_) => "rollback",
        Action::Scale(_) | Action::Rescale(_) => match action.scale() {
            Some(scale) if !scale.is_raise() => "scale-down",
            Some(scale) if scale.is_ahead() => "predictive scale-up",
            _ if action.is_failover() => "failover",
            _ => "scale-up",
        },
        Action::Restart(_) => "restart",
        Action::MemoryLimit(_) => "memory increase",
        Action::Set(_) | Action::Operate(_) | Action::TakeBack(_) => "similar repair",
    };
    let reason = format!(
        "{} without approval in the last 24h (limit {limit})",
        counted(done, named)
    );
    if count(done) < limit {
        passed(Guard::SameAction, reason)
    } else if case.incident.class.signal().is_none() {
        let name = &case.application.policy.name;
        propose(
            Guard::SameAction,
            format!(
                "regraft made {reason}, as many as maxSameActionPerDay of policy {name} allows"
            ),
        )
    } else {
        refused(
            Guard::SameAction,
            format!(
                "{reason}, so regraft makes no more: commit the change yourself, or raise maxSameActionPerDay of policy {}",
                case.application.policy.name
            ),
        )
    }
}

/// A rollback waits only after another rollback, and a workload only after its own repair. Scaling ahead of load starts no
/// cooldown, because nothing was wrong.
pub(super) fn cooldown(case: &Case<'_>, action: &Action) -> GuardResult {
    let cooldown = case.application.policy.cooldown;
    if let Action::TakeBack(_) = action {
        return passed(Guard::Cooldown, TAKES_BACK);
    }
    if action.repeats().is_some() {
        return passed(Guard::Cooldown, REPEATS);
    }
    if action.is_failover() {
        return passed(Guard::Cooldown, FAILOVER);
    }
    if crate::owed(case.incident).is_some() {
        return passed(Guard::Cooldown, TAKES_BACK);
    }
    let until = of_application(case, &case.application.name)
        .filter(|other| other.id != case.incident.id)
        .filter(|other| !other.class.signal().is_some_and(SignalClass::is_ahead))
        .filter(|other| other.committed.is_some() || !other.attempts.is_empty())
        .filter(|other| action.subject().is_some() || !is_adjusted(other))
        .filter(|other| !counted_repairs(other).any(|repair| repair.is_of_another_subject(action)))
        .filter_map(|other| other.ended_at)
        .map(|ended_at| ended_at.plus(cooldown))
        .max();
    let of = match action.subject() {
        Some(_) => "workload",
        None => "application",
    };
    match until.filter(|until| *until > case.now) {
        Some(until) => wait(
            Guard::Cooldown,
            case.now,
            until,
            format!(
                "a repair of this {of} ended less than {cooldown} ago (cooldown of policy {})",
                case.application.policy.name
            ),
        ),
        None => passed(
            Guard::Cooldown,
            format!("no repair of this {of} ended within {cooldown}"),
        ),
    }
}

/// Whether an incident's repair changes one value of a workload.
fn is_adjusted(incident: &Incident) -> bool {
    let mut plans = incident
        .attempts
        .iter()
        .map(|attempt| &attempt.plan)
        .chain(&incident.plan);
    plans.any(|plan| plan.action.subject().is_some())
}

/// Why no rate limits an action.
fn uncounted(action: &Action) -> Option<&'static str> {
    match action {
        _ if action
            .scales()
            .any(|scale| scale.purpose == Purpose::Schedule) =>
        {
            Some("a configured schedule requires it")
        }
        Action::TakeBack(_) => Some(TAKES_BACK),
        Action::Rescale(rescale) if !rescale.is_raise() => Some(TAKES_BACK),
        _ => action.repeats().map(|_| REPEATS),
    }
}

/// A commit that counts towards the rates.
struct CountedRepair<'a> {
    /// Absent if regraft found the commit without its plan.
    action: Option<&'a Action>,
    at: Timestamp,
    is_approved: bool,
}

impl CountedRepair<'_> {
    fn is_like(&self, action: &Action) -> bool {
        self.action
            .is_none_or(|done| done.as_str() == action.as_str() && done.repeats().is_none())
    }

    /// Load reaches all workloads of an application at once, so each has its own count. So has a cluster that scales alone.
    fn is_of_another_subject(&self, action: &Action) -> bool {
        let both = self.action.and_then(Action::subject).zip(action.subject());
        let clusters = |action: &Action| {
            BTreeSet::from_iter(
                action
                    .counts()
                    .iter()
                    .map(|count| count.target.cluster.clone()),
            )
        };
        let (here, there) = (
            clusters(action),
            self.action.map(clusters).unwrap_or_default(),
        );
        let is_elsewhere = !here.is_empty() && !there.is_empty() && here.is_disjoint(&there);
        !action.is_failover()
            && (is_elsewhere || both.is_some_and(|(done, subject)| done != subject))
    }
}

fn counted_repairs(incident: &Incident) -> impl Iterator<Item = CountedRepair<'_>> {
    let earlier = incident.repairs().take(incident.attempts.len());
    let earlier = earlier.map(|repair| CountedRepair {
        action: Some(&repair.plan.action),
        at: repair.at,
        is_approved: repair.is_approved,
    });
    earlier.chain(acted_at(incident).map(|at| CountedRepair {
        action: incident.plan.as_ref().map(|plan| &plan.action),
        at,
        is_approved: incident.is_approved(),
    }))
}

/// The repair of another incident that is about to land, or may have landed: its executor died with the lock, and the next one
/// has not read the branch yet.
fn pending<'a>(case: &Case<'_>, incident: &'a Incident) -> Option<CountedRepair<'a>> {
    let is_pending = match incident.phase {
        Phase::Planned | Phase::Locked => true,
        Phase::Open => {
            incident.steps.last().is_some_and(|last| last.is(Replanned))
                && incident.step_in_force(LockGranted, Planned).is_some()
        }
        Phase::Proposed | Phase::Committed | Phase::Ended => false,
    };
    (is_pending && incident.id != case.incident.id).then(|| CountedRepair {
        action: incident.plan.as_ref().map(|plan| &plan.action),
        at: case.now,
        is_approved: incident.is_approved(),
    })
}

fn of_application<'a>(
    case: &Case<'a>,
    name: &'a ApplicationName,
) -> impl Iterator<Item = &'a Incident> + use<'a> {
    let is_drill = case.incident.is_drill();
    case.incidents
        .iter()
        .copied()
        .filter(move |incident| incident.concerns(name) && incident.is_drill() == is_drill)
}

/// The commits for one loss of a cluster count once. Only the first counts, and it does not hold the others up.
fn shares_its_count(case: &Case<'_>, incident: &Incident) -> bool {
    let lost_at = |incident: &Incident| {
        let signals = incident.signals.values().flatten();
        let losses = signals.filter(|signal| signal.class == SignalClass::Failover);
        losses.map(|signal| signal.since).max()
    };
    let loss = lost_at(incident);
    let came_first = |other: &&Incident| {
        lost_at(other) == loss && acted_at(other).is_some() && acted_at(other) < acted_at(incident)
    };
    loss.is_some() && (loss == lost_at(case.incident) || case.incidents.iter().any(came_first))
}

/// Drills have their own counts, so they use up nothing that a real repair needs.
fn shares_budget(case: &Case<'_>, incident: &Incident) -> bool {
    incident.is_drill() == case.incident.is_drill()
}

/// When an incident's repair was committed. A veto may end the incident during the push. Nobody then checks whether it landed, so
/// it counts.
fn acted_at(incident: &Incident) -> Option<Timestamp> {
    let is_vetoed = |outcome: &Outcome| outcome.kind == OutcomeKind::Vetoed;
    let may_have_landed = || incident.step_in_force(LockGranted, Replanned).is_some();
    let vetoed_at = incident
        .ended_at
        .filter(|_| incident.outcome.as_ref().is_some_and(is_vetoed) && may_have_landed());
    incident.committed_at.or(vetoed_at)
}

/// Whether an incident's repair reaches a cluster: this repository runs its application there.
fn touches(case: &Case<'_>, incident: &Incident, cluster: &ClusterName) -> bool {
    let mut counts = incident.plan.iter().flat_map(|plan| plan.action.counts());
    incident.targets.contains_key(cluster)
        || counts.any(|count| count.target.cluster == *cluster)
        || case
            .fleet
            .applications
            .get(&incident.application)
            .is_some_and(|application| application.clusters.contains(cluster))
}
