//! Ranks the changes that reached the failing path: by their place on it, by time, and by the contrast between pods and between
//! clusters.
//!
//! The place gives a change its odds, and each other observation multiplies them. A repair of the same outage that did not help
//! clears its suspects, and lowers their rank in later outages.

use super::Outage;
use super::experiment::Experiment;
use super::graph::Graph;
use super::last_working::before_impact;
use super::odds::Odds;
use super::outcomes::{demotion, reverted_by};
use super::place::Path;
use crate::bots::is_pushed_again;
use regraft_model::Observation::*;
use regraft_model::finding::{AppliedInputs, TargetStatus};
use regraft_model::impact::{Contrast, Impact, ImpactKind, MOUNT_DELAY, ObjectChange};
use regraft_model::{ApplicationName, Finding, Incident, ObjectKey, Ratio, Seconds, Timestamp};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Callers may fail for this long after a restart.
const RECONNECT: Seconds = Seconds(10);
/// Few requests may date an onset too early by this time.
const ONSET_ERROR: Seconds = Seconds(10);
/// Requests that succeed for so long have been seen in a whole scrape.
const WHOLE_SCRAPE: Seconds = Seconds(15);
/// A smaller share of failing requests does not show whether they came on top of the usual ones.
const MIN_CACHED: Ratio = Ratio::percent(10);
/// Logs and counts show a failing callee, a broken worker or a service without requests within this time.
const SLOW_EVIDENCE: Seconds = Seconds(120);
/// A sync may end this long after its first write.
pub(super) const SYNC: Seconds = Seconds(20);

/// The changes of one application that reached one service in the same way.
#[derive(Clone, Debug)]
pub(super) struct RankedChange {
    pub(super) application: ApplicationName,
    /// The change that weighs most.
    pub(super) change: ObjectChange,
    /// All of them.
    pub(super) changes: Vec<ObjectChange>,
    pub(super) odds: Odds,
    /// The revision to go back to, if it is not the verified one.
    pub(super) restores: Option<AppliedInputs>,
    /// The newest change of its service, if it came after the impact began.
    pub(super) later: Option<ObjectChange>,
    /// When the evidence can first tell whether it is the cause.
    pub(super) provable_from: Option<Timestamp>,
}

/// The suspects of an outage, the likeliest first.
pub(super) fn rank<'a>(
    outage: &Outage,
    graph: &Graph<'_>,
    experiment: &Experiment<'_>,
    incidents: impl Iterator<Item = &'a Incident>,
) -> Vec<RankedChange> {
    let path = Path::of(outage, graph);
    let restarted_at = end_of_restart(outage, graph);
    let incidents = Vec::from_iter(incidents);
    let cleared = cleared(outage, incidents.iter().copied());
    let mut found: BTreeMap<_, RankedChange> = BTreeMap::new();
    for status in &graph.statuses {
        let application = &status.key.application;
        let changes = status.traffic.changes.iter();
        let changes =
            changes.map(|change| as_first_pushed(application, change, outage, &incidents));
        let changes = changes.filter(|change| {
            (may_have_come_before(change, outage, restarted_at)
                || repaired_callee(change, outage, &incidents).is_some())
                && !is_held(status, change)
                && !cleared.contains(&(application, &change.object.to_string()))
        });
        for mut change in changes {
            // A removed route has not cut off the requests that still pass the proxy.
            let onset = outage.onset();
            if change.object.is_route()
                && !onset.is_unrouted
                && !matches!(
                    onset.kind,
                    ImpactKind::LostTraffic | ImpactKind::FailedChecks
                )
            {
                change.to_mut().cuts_off = false;
            }
            let change = &*change;
            let Some((service, tie, mut odds)) = path.weigh(status, change) else {
                continue;
            };
            let repaired = repaired_callee(change, outage, &incidents);
            match repaired {
                Some((callee, repaired_at)) => {
                    odds.add_about(DuringRepair, &callee.qualified_name());
                    // It may have been an attempt to fix the callee's failure, which its older pods had too.
                    if change.at <= repaired_at {
                        odds.remove(OldPodsToo);
                        let late = elapsed(outage.onset().since, change.at);
                        odds.add_about(SeenLate, &late.to_string());
                    }
                }
                None => weigh_time(&mut odds, change, outage, restarted_at),
            }
            if odds.has(ServedWell)
                && odds.has(CalleeFails)
                && outage.onset().has_dated_errors()
                && let Some(callee) = outage.broken_callees.first()
            {
                odds.add_about(CalleeFailsLater, callee);
            }
            // As an outage spreads, its origin moves. That must not bring a weak suspect back with a second page.
            if odds.has(ServedWell) && incidents.iter().any(|it| outage.was_left_unexplained(it)) {
                odds.add(PassedOver);
            }
            experiment.weigh(&mut odds, (status, change), outage);
            weigh_outcomes(&mut odds, change, outage, &incidents);
            if change.object.reaches_pods() && status.has_bad_version_from(change) {
                odds.add(BadVersion);
            }
            let provable_from =
                repaired.map(|(callee, _)| provable_from(change, callee, outage, graph));
            let suspect = RankedChange {
                provable_from: provable_from.max(doubt_settles_by(&odds, outage)),
                ..RankedChange::of(status, change, odds, outage)
            };
            let known = found.entry((
                application,
                service,
                // A harmless change beside the cause must not be reverted with it.
                (change.cuts_off, tie.is_direct(), suspect.odds.is_at_onset()),
                suspect.restores.as_ref().map(|inputs| inputs.at),
            ));
            known
                .and_modify(|known| known.add(suspect.clone()))
                .or_insert(suspect);
        }
    }
    // A later change of a service may be the fix, whichever of its suspects weighs most.
    let fixes = found.iter().filter_map(|((name, service, ..), suspect)| {
        Some(((*name, service.clone()), suspect.later.clone()?))
    });
    let mut fixes = Vec::from_iter(fixes);
    fixes.sort_by_key(|(_, later)| later.at);
    // The last entry for a service wins.
    let fixes = BTreeMap::from_iter(fixes);
    let with_fix = |((name, service, ..), suspect): ((_, _, _, _), RankedChange)| RankedChange {
        later: fixes.get(&(name, service)).cloned(),
        ..suspect
    };
    let mut ranked = Vec::from_iter(found.into_iter().map(with_fix));
    ranked.sort_by_key(|suspect| Reverse((suspect.odds.value(), suspect.change.at)));
    ranked
}

/// A bot can push a reverted release again before its impact has ended. That change counts from the start of the impact.
fn as_first_pushed<'c>(
    application: &ApplicationName,
    change: &'c ObjectChange,
    outage: &Outage,
    incidents: &[&Incident],
) -> Cow<'c, ObjectChange> {
    let at = outage.onset().since;
    let reverted_it = |incident: &&Incident| {
        incident.application == *application
            && incident.committed_at >= Some(at)
            && is_pushed_again(incident, change)
    };
    if change.at > at && incidents.iter().any(reverted_it) {
        Cow::Owned(ObjectChange {
            at,
            in_effect: None,
            ..change.clone()
        })
    } else {
        Cow::Borrowed(change)
    }
}

/// The objects whose revert has not ended this outage.
fn cleared<'a>(
    outage: &Outage,
    incidents: impl Iterator<Item = &'a Incident>,
) -> BTreeSet<(&'a ApplicationName, &'a String)> {
    let since = outage.origin.impact.since;
    let tried = incidents.flat_map(|incident| {
        let attempts = incident
            .attempts
            .iter()
            .filter(move |attempt| attempt.committed_at >= since);
        let reverted = attempts.flat_map(|attempt| reverted_by(&attempt.plan));
        reverted.map(|object| (&incident.application, object))
    });
    tried.collect()
}

/// The end of a restart at the onset. Its failures are expected, and hide the beginning of those that outlast it.
fn end_of_restart(outage: &Outage, graph: &Graph<'_>) -> Option<Timestamp> {
    let changes = graph
        .statuses
        .iter()
        .flat_map(|status| status.traffic.unverified());
    let restarts = changes.filter(|change| {
        let is_on_path = outage.has(&change.object) || outage.is_below(&change.object);
        is_on_path && change.coincides_with(outage.onset())
    });
    let ends = restarts.filter_map(ObjectChange::restarted_at);
    ends.max().map(|end| end.plus(RECONNECT))
}

/// The callee whose failure has hidden the onset of this outage, and the time of its repair. For a release of the origin that
/// came before that repair showed, metrics have one unbroken failure.
fn repaired_callee<'a>(
    change: &ObjectChange,
    outage: &Outage,
    incidents: &[&'a Incident],
) -> Option<(&'a ObjectKey, Timestamp)> {
    let onset = outage.onset();
    if change.object != outage.origin.workload || change.precedes(onset) {
        return None;
    }
    incidents.iter().find_map(|incident| {
        let at = incident.committed_at?;
        let findings = incident.targets.get(&outage.cluster)?.iter();
        let mut repaired = findings.map(Finding::failing);
        let callee = repaired.find(|workload| outage.is_below(workload))?;
        (change.at <= at.plus(onset.lag)).then_some((callee, at))
    })
}

/// When the errors that a repaired callee has caused are out of the metrics. Counts show that far sooner than rates.
fn provable_from(
    change: &ObjectChange,
    callee: &ObjectKey,
    outage: &Outage,
    graph: &Graph<'_>,
) -> Timestamp {
    let onset = outage.onset();
    let node = graph.nodes.get(&callee.qualified_name());
    let well_since = node.and_then(|node| node.status.is_well_since());
    let since = well_since.map_or(change.at.plus(onset.lag), |at| at.max(change.at));
    let divisor = if onset.has_dated_errors() { 2 } else { 1 };
    since.plus(Seconds(onset.lag.0 / divisor))
}

/// When slower evidence has had its time to settle a doubt. Error lines, timeouts and missing requests show later than errors do.
fn doubt_settles_by(odds: &Odds, outage: &Outage) -> Option<Timestamp> {
    let (origin, onset) = (&outage.origin.impact, outage.onset());
    let may_be_paused = origin.kind == ImpactKind::StalledWork && !origin.has_error_lines;
    let mut doubts = [ServedWell, SeenLate, MayKeepAddress].into_iter();
    (may_be_paused || doubts.any(|doubt| odds.has(doubt)))
        .then(|| onset.since.plus(onset.lag.min(SLOW_EVIDENCE)))
}

fn may_have_come_before(
    change: &ObjectChange,
    outage: &Outage,
    restarted_at: Option<Timestamp>,
) -> bool {
    let onset = outage.onset();
    let may_be_seen_late = onset.not_before.is_some()
        && !change.object.reaches_pods()
        && change.at <= onset.since.plus(SYNC);
    (change.precedes(onset) || may_be_seen_late || Some(change.at) <= restarted_at)
        && (onset.since <= change.at.plus(ObjectChange::MAX_AGE) || change.shares_gap_with(onset))
}

/// Whether a change is a deletion that still waits for a person.
fn is_held(status: &TargetStatus, change: &ObjectChange) -> bool {
    let pending = status.pending_deletion.as_ref();
    pending.is_some_and(|pending| pending.objects.contains(&change.object))
}

fn weigh_time(
    odds: &mut Odds,
    change: &ObjectChange,
    outage: &Outage,
    restarted_at: Option<Timestamp>,
) {
    let impact = outage.onset();
    // The end of a gap dates nothing: no request was seen to succeed after the change.
    if change.shares_gap_with(impact) {
        return odds.add(InMetricsGap);
    }
    if had_passed(change, outage) {
        return odds.add(Verified);
    }
    if change.coincides_with(impact) {
        return match impact.likely_since {
            // A cut does harm, whatever else has failed shortly before.
            Some(likely) if likely.plus(Impact::RESTART) < change.at && !change.disconnects() => {
                odds.add_about(LikelyLater, &elapsed(likely, change.at).to_string())
            }
            _ if is_only_victim(odds, outage) => {}
            _ => odds.add(Coincides),
        };
    }
    if !change.precedes(impact) {
        let doubt = if Some(change.at) <= restarted_at {
            DuringRestart
        } else {
            SeenLate
        };
        return odds.add_about(doubt, &elapsed(impact.since, change.at).to_string());
    }
    // Open connections outlast a cut, a rate limit begins with its burst, and a quota meets only the next pod.
    let may_lag = change.disconnects() || odds.has(ProxyRefuses) || odds.has(RefusesPods);
    match change.in_effect.zip(impact.not_before).filter(|_| !may_lag) {
        // A pod logs before it is ready.
        Some((effect, _))
            if impact.since < effect.from && impact.kind == ImpactKind::ErrorLines => {}
        Some((effect, _))
            if impact.since < effect.from && effect.from <= impact.since.plus(ONSET_ERROR) =>
        {
            return odds.add_about(SeenLate, &elapsed(impact.since, effect.from).to_string());
        }
        Some((effect, _)) if impact.since < effect.from => return odds.add(BeforeNewPods),
        Some(_) if change.is_just_before(impact) && !is_only_victim(odds, outage) => {
            return odds.add(JustAfter);
        }
        Some(_) if let Some(cache) = cache_in_front(outage).filter(|_| odds.has(AtOrigin)) => {
            return odds.add_about(HiddenByCache, &cache.qualified_name());
        }
        Some((effect, not_before)) => {
            let served_for = elapsed(effect.until, not_before);
            odds.add_about(ServedWell, &served_for.to_string());
            if served_for >= WHOLE_SCRAPE && odds.is_at_silent_callee() {
                odds.add(CalleeServedWell);
            }
        }
        None => {}
    }
    let before = elapsed(change.at, impact.since);
    // A slow rollout shows its fault late, and then in the new pods.
    let is_soon =
        before <= Seconds(impact.lag.0 + MOUNT_DELAY.0) || impact.contrast == Contrast::NewPods;
    odds.add_about(if is_soon { Soon } else { Late }, &before.to_string());
}

/// A caller that used to answer the failing requests itself. Its own successes have fallen, while those of the origin have kept
/// pace with its traffic. Retries would add failures too, but the origin would lose successes to them.
fn cache_in_front(outage: &Outage) -> Option<&ObjectKey> {
    let origin = &outage.origin.impact;
    let (share, successes) = (f64::from(origin.size), f64::from(origin.trend?.successes));
    let cache = outage.victims.iter().find(|caller| {
        // Chance blurs the comparison unless most of the caller's requests go to the origin.
        let is_main_caller = f64::from(caller.impact.size) >= share / 2.0
            && outage.traced().any(|key| *key == caller.workload)
            && !outage.siblings.contains(&caller.workload);
        let expected = caller.impact.trend.map(|trend| f64::from(trend.requests));
        is_main_caller && expected.is_some_and(|rate| successes >= rate * (1.0 - share / 3.0))
    })?;
    (origin.size >= MIN_CACHED).then_some(&cache.workload)
}

/// Whether only time ties a caller's change to the failure of its callee. The callers of a queue are its workers, and no victims.
fn is_only_victim(odds: &Odds, outage: &Outage) -> bool {
    odds.has(AtCaller)
        && !odds.has(NewPods)
        && !odds.has(MoreCalls)
        && outage.origin.impact.kind != ImpactKind::StalledWork
}

/// A sole strong suspect stays strong enough for a revert. Git alone proves that a change which cuts callers off does harm.
fn weigh_outcomes(
    odds: &mut Odds,
    change: &ObjectChange,
    outage: &Outage,
    incidents: &[&Incident],
) {
    if let Some(text) = demotion(outage, &change.object, incidents).filter(|_| !change.cuts_off) {
        odds.add(RevertFailed);
        odds.demotion = Some(text);
    }
}

/// Whether a change was verified while all was well. Late metrics may also let one pass that has already begun to harm.
fn had_passed(change: &ObjectChange, outage: &Outage) -> bool {
    let verification = change.verification.as_ref();
    verification.is_some_and(|verification| verification.at < outage.origin.impact.since)
}

pub(super) fn elapsed(from: Timestamp, to: Timestamp) -> Seconds {
    Seconds(to.millis_since(from).max(0).unsigned_abs() / 1000)
}

impl RankedChange {
    fn of(status: &TargetStatus, change: &ObjectChange, odds: Odds, outage: &Outage) -> Self {
        let mut changes = status.traffic.changes.iter();
        let later = changes.rfind(|other| {
            other.object == change.object
                && !other.precedes(outage.onset())
                && other.revision != change.revision
        });
        Self {
            application: status.key.application.clone(),
            change: change.clone(),
            changes: vec![change.clone()],
            odds,
            restores: change
                .replaced()
                .cloned()
                .or_else(|| before_impact(status, change, outage.onset())),
            later: later.cloned(),
            provable_from: None,
        }
    }

    /// Takes in another change of the same service. A workload stands for the settings that changed with it.
    fn add(&mut self, other: Self) {
        self.changes.extend(other.changes);
        self.provable_from = self.provable_from.max(other.provable_from);
        let later = self.later.take().into_iter().chain(other.later);
        self.later = later.max_by_key(|change| change.at);
        let rank =
            |odds: &Odds, change: &ObjectChange| (odds.value(), !change.object.holds_settings());
        if rank(&other.odds, &other.change) > rank(&self.odds, &self.change) {
            (self.odds, self.change) = (other.odds, other.change);
        }
    }

    /// `commit 1a2b3c4d (Service shop/payment)`.
    pub(super) fn named(&self) -> String {
        let ObjectChange {
            object, revision, ..
        } = &self.change;
        if object.is_scale() {
            format!(
                "commit {} (the replicas of {})",
                revision.short(),
                object.qualified_name()
            )
        } else {
            format!("commit {} ({object})", revision.short())
        }
    }
}
