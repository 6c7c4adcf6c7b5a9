//! Judges the health of one target, verifies its revision, and reports its status. It writes to no cluster.

mod alerts;
mod backends;
mod calls;
mod changes;
mod checks;
mod diagnosis;
mod error_lines;
mod failing_requests;
mod failover;
mod figures;
mod health;
mod hook;
mod interruption;
mod missed;
mod nodes;
mod notices;
mod objects;
mod outside_hosts;
mod proof;
mod regression;
mod release;
mod requests;
pub mod rerun;
mod routes;
mod traffic;
pub(crate) mod tree;
mod trouble;
mod unsettled;
mod untried;
mod users;
mod verified;

pub use objects::ObjectHealth;

pub(crate) use error_lines::errors_since;
pub(crate) use failover::ends_failover;
pub(crate) use health::{has_likely_cause, is_service};
pub(crate) use objects::objects;
pub(crate) use traffic::has_news;
pub(crate) use unsettled::{recovered_since, well_since_for};

use crate::deployed::{Rollout, SyncResult};
use crate::experiments::experiments;
use crate::metrics::reportable_signals;
use crate::queue::answer_wait_ms;
use crate::{Feature, Intent, Level, Outbox, Target};
use nodes::claim;
use regraft_detect::Dwell;
use regraft_model::finding::{AppliedInputs, SyncState, SyncStatus, TargetStatus, Unsettled};
use regraft_model::{
    ApplicationName, Clue, Fence, Health, Incident, InvariantId, Mode, ObjectKey, Policy, Seconds,
    SignalClass, SyncReason, Timestamp, Trouble,
};
use regraft_state::command::Command;
use std::collections::{BTreeMap, BTreeSet};

/// The current release and two before it.
const MAX_RELEASES: usize = 3;

/// The factor by which the needed replicas must grow before they are reported again.
const REPORT_GROWTH: f64 = 1.25;

/// A status with only a new message is reported after this. Pod counts change all the time, and reports are replicated.
const MESSAGE_REFRESH_MS: i64 = 5_000;

/// From so many targets on, the first report of a target waits for its first sync.
const MANY_TARGETS: usize = 1000;

/// How long a member that starts may take to see a target again, before it reports it as Unknown.
const FIRST_LOOK: Seconds = Seconds(60);

/// Assesses one target. All of its state can be lost.
#[derive(Debug, Default)]
pub(crate) struct Assessor {
    dwell: Dwell,
    interrupted: interruption::Interrupted,
    recovery_grace: regraft_detect::clues::RecoveryGrace,
    health: Option<(Health, Timestamp)>,
    /// Since when every workload is healthy, and no other object has regressed.
    well_since: Option<Timestamp>,
    workloads: trouble::Workloads,
    proofs: proof::Proofs,
    unhealthy: unsettled::UnhealthyWorkloads,
    /// The troubles that were reported last, by the workload's key.
    troubles: Option<BTreeMap<String, Trouble>>,
    last_applied: changes::LastApplied,
    first_ready: changes::FirstReady,
    non_workloads: health::NonWorkloadHealth,
    /// The workloads whose leak is already logged.
    leaks: BTreeSet<ObjectKey>,
    noticed: notices::Noticed,
    pub(crate) shared_loads: failover::SharedLoads,
    sources: crate::sight::SourceTracker,
    /// People were paged for a failure that opens no incident.
    is_paged: bool,
    /// When it was last reported.
    reported_at: Timestamp,
    /// Since when its first report waits.
    unreported_since: Option<Timestamp>,
    /// Whether this member has known the target's state at all.
    has_known: bool,
}

impl Assessor {
    /// Derives the health, the findings and the signals of a target, and verifies its revision when that is due.
    pub(crate) fn assess(
        &mut self,
        target: Target<'_>,
        before: &TargetStatus,
        result: SyncResult,
        rollout: Rollout<'_>,
        out: &mut Outbox,
    ) -> Option<TargetStatus> {
        let assignment = target.state.assignments.get(target.key)?;
        let mut status = TargetStatus {
            key: target.key.clone(),
            member: assignment.member,
            fence: assignment.fence,
            sync: result.sync,
            pending_deletion: result.pending_deletion,
            holdups: result.holdups,
            held_by: result.held_by,
            applied: before.applied.clone(),
            unfinished: before.unfinished,
            releases: before.releases.clone(),
            release: before.release.clone(),
            verified: before.verified.clone(),
            verified_by: before.verified_by,
            verified_inputs: before.verified_inputs.clone(),
            earlier: before.earlier.clone(),
            untried: before.untried.clone(),
            troubles: before.troubles.clone(),
            unsettled: Unsettled {
                others_well_since: None,
                ..before.unsettled.clone()
            },
            workloads: before.workloads,
            ..TargetStatus::default()
        };
        let applied_at = result
            .observed
            .as_ref()
            .map_or(target.now, |observed| observed.at);
        let well_before = result
            .observed
            .as_ref()
            .and_then(|observed| observed.well_since);
        verified::follow_deployer(target, before, result.observed, &mut status);
        verified::renew_digests(target, &mut status);
        if result.in_sync_with.is_some() && result.unfinished.is_none() {
            note_release(target, &mut status);
        }
        if let Some((revision, tree)) = result.in_sync_with
            && (
                status.applied.as_ref().map(|applied| &applied.tree),
                before.unfinished,
            ) != (Some(&tree), result.unfinished)
        {
            status.unfinished = result.unfinished;
            status.applied = Some(AppliedInputs {
                revision,
                tree,
                at: applied_at,
            });
            self.health = None;
            self.well_since = None;
            self.unhealthy.interrupt();
        }
        self.follow_first_reading(target, before, &mut status);
        self.interrupted.follow(before, &status);
        status.answered_sync = answered_sync(target, &status.sync, before.answered_sync);
        let token = |status: &TargetStatus| Some(status.pending_deletion.as_ref()?.token.clone());
        if status.pending_deletion.is_some() && token(before) != token(&status) {
            out.prevented(InvariantId::I5);
        }
        match why_health_unknown(target, status.sync.state) {
            Some(why) => self.mark_unknown(target.now, why, &mut status),
            None => self.check_health(target, rollout, &mut status),
        }
        status.signals = reportable_signals(target, status.sync.state);
        let mut changed = BTreeSet::new();
        if target.state.supports(Feature::Impact) {
            status.traffic.changes = changes::recent_changes(target, before);
            changed = self.last_applied.follow(target, before, &mut status);
            status.traffic.services = traffic::services(target, before, &status);
        }
        if target.state.supports(Feature::Onsets) {
            if !rollout.awaits_write {
                changes::note_effect(target, &mut status, &mut self.first_ready);
            }
            status.traffic.routes = routes::routes(target, before, &status);
        }
        if !status.is_seen() && !before.is_seen() && target.reported().is_some() {
            // Another error, or another member, does not begin the absence anew.
            status.health_since = status.health_since.min(before.health_since);
        }
        status.was_well = !status.is_seen() && (before.was_well || is_well(before));
        crate::compat::downgrade_status(target.state, &mut status);
        self.sources
            .follow(target, (before, &mut status), result.deployer_loss, out);
        self.interrupted.report(&mut status);
        if let Some(at) = untried::observe(target, before, &mut status) {
            out.queue.add_at(target.key, at);
        }
        self.verify_and_schedule(target, &mut status, well_before, out);
        untried::settle(&mut status);
        if target.state.supports(Feature::History)
            && let Some(at) = release::follow(target, &mut status, &changed)
        {
            out.queue.add_at(target.key, at);
        }
        crate::planted::hide_blind_spots(target.state, &mut status);
        Some(status)
    }

    /// The first reading of Git gives a running revision other digests. That is no release, so its failures need not show anew.
    fn follow_first_reading(
        &mut self,
        target: Target<'_>,
        before: &TargetStatus,
        status: &mut TargetStatus,
    ) {
        let is_read = |status: &TargetStatus| Some(status.deployer.as_ref()?.repository.is_some());
        let (None | Some(false), Some(true), Some(rendered)) =
            (is_read(before), is_read(status), target.rendered())
        else {
            return;
        };
        self.workloads.interrupt();
        let troubles = self.troubles.as_mut().unwrap_or(&mut status.troubles);
        for (key, inputs) in rendered.inputs.iter() {
            if let Some(trouble) = troubles.get_mut(&key.to_string())
                && let Some(applied) = &mut trouble.applied
                && applied.revision == rendered.revision
            {
                applied.tree.clone_from(&rendered.tree);
                trouble.inputs.clone_from(inputs);
            }
        }
    }

    /// Completes a status with its notices and claims, and proposes it if it has changed.
    pub(crate) fn update_status(
        &mut self,
        target: Target<'_>,
        before: &TargetStatus,
        status: &mut TargetStatus,
        out: &mut Outbox,
    ) {
        self.notice(target, before, status, out);
        status.rescaled = failover::rescaled(target);
        status.new_workloads =
            failover::new_workloads(target, status).unwrap_or_else(|| before.new_workloads.clone());
        status.lacks_nodes = nodes::lacks_nodes(target);
        status.experiments = experiments(target);
        claim(target, status);
        let intent = Intent::Report(target.key.clone());
        // A report in flight will replace `before`.
        let has_changed =
            out.proposals.is_pending(target.now, &intent) || !is_equivalent(before, status);
        self.warn_of_leaks(status, out);
        self.page(target, status, out);
        if self.awaits_first_sync(target, status, out)
            || self.keeps_last_status(target, status, out)
        {
            return;
        }
        if has_changed || self.is_message_stale(target, before, status, out) {
            self.reported_at = target.now;
            let status = Box::new(status.clone());
            out.propose(target.now, intent, Command::Report { status });
        }
    }

    /// Whether the first report still waits. "Being read" and "applying" would triple the log entries of a large first sync.
    fn awaits_first_sync(
        &mut self,
        target: Target<'_>,
        status: &TargetStatus,
        out: &mut Outbox,
    ) -> bool {
        let targets = target.state.assignments.len();
        let is_only_queued = status.operations.is_empty()
            && (status.sync.is(SyncReason::NotReadYet) || status.sync.is(SyncReason::Applying));
        if targets < MANY_TARGETS || !is_only_queued || target.reported().is_some() {
            return false;
        }
        let since = self.unreported_since.get_or_insert(target.now);
        let due = Timestamp(since.0 + answer_wait_ms(targets));
        if target.now < due {
            out.queue.add_at(target.key, due);
        }
        target.now < due
    }

    /// Whether the last report stands while a member that has just started reads Git and the cluster. It does only for a
    /// target at rest that gates no commit, and that no open incident is about (I7).
    fn keeps_last_status(
        &mut self,
        target: Target<'_>,
        status: &TargetStatus,
        out: &mut Outbox,
    ) -> bool {
        self.has_known |= status.sync.state != SyncState::Unknown;
        let is_at_rest = |last: &TargetStatus| {
            (last.sync.state, last.health) == (SyncState::Synced, Health::Healthy)
                && last.verified == last.applied
                && last.operations.is_empty()
                && last.notices.is_empty()
                && last.signals.as_ref().is_none_or(Vec::is_empty)
                && is_well(last)
        };
        let name = &target.key.application;
        let is_about_it = |incident: &Incident| {
            let mut origins = incident.outages().map(|(_, blame)| &blame.application);
            incident.is_open() && (incident.application == *name || origins.any(|it| it == name))
        };
        let mut configurations = target.sources.effective.values();
        if self.has_known
            || !target.reported().is_some_and(is_at_rest)
            || configurations.any(|effective| effective.gating.contains(name))
            || target.state.incidents.values().any(is_about_it)
        {
            return false;
        }
        let due = self
            .unreported_since
            .get_or_insert(target.now)
            .plus(FIRST_LOOK);
        if target.now < due {
            out.queue.add_at(target.key, due);
        }
        target.now < due
    }

    /// Whether the reported message is stale, although nothing has changed that a decision reads.
    fn is_message_stale(
        &self,
        target: Target<'_>,
        before: &TargetStatus,
        status: &TargetStatus,
        out: &mut Outbox,
    ) -> bool {
        if before.health_message == status.health_message {
            return false;
        }
        let due = Timestamp(self.reported_at.0 + MESSAGE_REFRESH_MS);
        if target.now < due {
            out.queue.add_at(target.key, due);
        }
        target.now >= due
    }

    /// Verifies the applied revision when that is due, and sets the time of the next reconcile.
    fn verify_and_schedule(
        &mut self,
        target: Target<'_>,
        status: &mut TargetStatus,
        well_before: Option<Timestamp>,
        out: &mut Outbox,
    ) {
        let is_steady = status.sync.state == SyncState::Synced && status.health == Health::Healthy;
        if is_steady {
            let has_schedules = target
                .application()
                .is_some_and(|application| !application.policy.scaling.schedules.is_empty());
            // Operations and schedules follow the clock alone.
            let peers = if has_schedules || !status.operations.is_empty() {
                1
            } else {
                target.state.assignments.len()
            };
            out.queue.relax(target.key, target.now, peers);
        }
        let quiet = confirm_for(target, &status.key.application);
        if let Some(at) = self.workloads.next_deadline(target.now, quiet) {
            out.queue.add_at(target.key, at);
        }
        if let Some(at) = verified::verify_revision(target, status, well_before, self.proofs.due) {
            out.queue.add_at(target.key, at);
        }
        // A deadline in the past could not be handled now, so it must not requeue the target.
        let deadline = self.dwell.next_deadline();
        if let Some(deadline) = deadline.filter(|deadline| *deadline > target.now) {
            out.queue.add_at(target.key, deadline);
        }
    }

    /// Pages once for a failure that opens no incident: of a hook, or of a workload that is suspended or whose commit is held.
    fn page(&mut self, target: Target<'_>, status: &TargetStatus, out: &mut Outbox) {
        let SyncStatus { state, message, .. } = &status.sync;
        let confirm_for = confirm_for(target, &status.key.application);
        let mut troubles = status.troubles.iter();
        let lasting = troubles.find(|(_, trouble)| target.now >= trouble.since.plus(confirm_for));
        let page = match lasting
            .and_then(|(workload, _)| Some((workload, target.state.why_unattended(status)?)))
        {
            _ if *state == SyncState::Unknown => return,
            // A trouble outlasts its failure for a while.
            Some(_) if status.well_since.is_some() => return,
            Some((workload, why)) => Some(format!(
                "{workload} is failing, and regraft does not repair it while {why}: {message}"
            )),
            None if status.sync.is(SyncReason::HookFailed) => Some(message.clone()),
            None => None,
        };
        let was_paged = std::mem::replace(&mut self.is_paged, page.is_some());
        let level = match target.application().map(|application| application.mode) {
            Some(Mode::Observe) => Level::Warning,
            _ => Level::Page,
        };
        if let Some(page) = page.filter(|_| !was_paged) {
            out.log(level, &status.key.to_string(), page);
        }
    }
}

fn is_well(status: &TargetStatus) -> bool {
    let mut services = status.traffic.services.iter();
    status.is_well_since().is_some()
        && status.troubles.is_empty()
        && services.all(|service| service.impact.is_none())
}

fn confirm_for(target: Target<'_>, application: &ApplicationName) -> Seconds {
    let application = target.sources.application(application);
    application.map_or(Policy::default().confirm_for, |application| {
        application.policy.confirm_for
    })
}

/// Why the health of a target's workloads is unknown, although the cluster and Git are readable. The sync goes on.
fn why_health_unknown(target: Target<'_>, state: SyncState) -> Option<String> {
    let rendered = target.rendered()?;
    let is_unseen = matches!(state, SyncState::Unknown | SyncState::Unreachable);
    if rendered.inputs.is_empty() || is_unseen {
        return None;
    }
    let gap = target.observed?.pod_cache_gap()?;
    Some(if gap.is_listing() {
        gap.message
    } else {
        format!("regraft cannot repair anything here: {}", gap.message)
    })
}

/// The newest requested sync that a target in this state has answered.
fn answered_sync(target: Target<'_>, sync: &SyncStatus, before: Fence) -> Fence {
    // A sync that still fails, or whose result is unknown, has not answered the request.
    let settled = matches!(sync.state, SyncState::Synced | SyncState::Blocked);
    let request = target.state.syncs.get(&target.key.application);
    let answered = request.filter(|request| settled && request.asked);
    answered.map_or(before, |request| before.max(request.fence))
}

impl Assessor {
    /// A workload was written: its new template starts with a clean record.
    pub(crate) fn forget(&mut self, workload: &ObjectKey) {
        self.dwell.forget(workload);
        self.health = None;
    }

    /// The cluster went away or came back.
    pub(crate) fn interrupt(&mut self, now: Timestamp) {
        self.forget_pods(now);
        self.noticed = notices::Noticed::default();
        // The reported troubles stay valid, unless a person forgets the cluster.
        self.troubles = None;
    }

    /// The clock jumped.
    pub(crate) fn reset(&mut self, now: Timestamp) {
        self.reported_at = self.reported_at.min(now);
        self.unreported_since = None;
        self.interrupted.discard();
    }

    /// Pods cannot be seen, so earlier observations are no evidence until a new one agrees with them (I7).
    fn forget_pods(&mut self, now: Timestamp) {
        self.interrupted.begin(&self.dwell, now);
        self.dwell.interrupt();
        self.workloads.interrupt();
        self.unhealthy.interrupt();
        (self.health, self.well_since) = (None, None);
    }

    fn mark_unknown(&mut self, now: Timestamp, why: String, status: &mut TargetStatus) {
        self.forget_pods(now);
        status.health = Health::Unknown;
        status.health_since = now;
        status.health_message = why;
    }

    /// Warns once of each leak.
    fn warn_of_leaks(&mut self, status: &TargetStatus, out: &mut Outbox) {
        let Some(signals) = &status.signals else {
            return;
        };
        let leaks = signals
            .iter()
            .filter(|signal| signal.class == SignalClass::Leak);
        for leak in leaks
            .clone()
            .filter(|leak| !self.leaks.contains(&leak.workload))
        {
            let reported = format!("{}: {}", leak.workload, leak.evidence);
            out.log(Level::Warning, &status.key.to_string(), reported);
        }
        self.leaks = leaks.map(|leak| leak.workload.clone()).collect();
    }
}

/// Whether two statuses differ in nothing that matters. Evidence changes with every restart of a pod, so it is reported once.
fn is_equivalent(before: &TargetStatus, now: &TargetStatus) -> bool {
    let bare = |status: &TargetStatus| {
        let mut bare = status.clone();
        let clear_texts =
            |clues: &mut Vec<Clue>| clues.iter_mut().for_each(|clue| clue.text.clear());
        for finding in &mut bare.findings {
            clear_texts(&mut finding.clues);
            finding.symptom.evidence.clear();
            finding.since = Timestamp(0);
            finding.trouble = None;
            // The clues carry the same information.
            finding.outside.clear();
        }
        // Other members need to know only how long a target has been Healthy.
        if bare.health != Health::Healthy {
            bare.health_since = Timestamp(0);
        }
        bare.health_message.clear();
        bare.traffic.services.clear();
        // Figures change with every scrape, so they travel with other news.
        if let Some(release) = &mut bare.release {
            release.figures.clear();
        }
        // An expired change is no suspect, so it can leave with the next report.
        let changes = &mut bare.traffic.changes;
        changes.retain(|change| change.verification.is_none());
        // A leak's evidence changes once an hour, and people wait for it.
        let signals = bare.signals.iter_mut().flatten().chain(&mut bare.notices);
        for signal in signals.filter(|signal| signal.class != SignalClass::Leak) {
            signal.evidence.clear();
            clear_texts(&mut signal.clues);
            if signal.class != SignalClass::SurgeOver {
                signal.replicas = 0;
            }
        }
        bare
    };
    let signals = |status: &TargetStatus| status.signals.clone().unwrap_or_default();
    let mut needs = signals(before).into_iter().zip(signals(now));
    let (known, services) = (&before.traffic.services, &now.traffic.services);
    bare(before) == bare(now)
        && known.len() == services.len()
        && known
            .iter()
            .zip(services)
            .all(|(known, service)| traffic::is_equivalent(known, service))
        && needs.all(|(reported, now)| {
            f64::from(now.replicas) <= f64::from(reported.replicas) * REPORT_GROWTH
        })
}

/// Records that a target has completed the release in Git.
fn note_release(target: Target<'_>, status: &mut TargetStatus) {
    let rendered = target.rendered();
    if let Some(release) = rendered.and_then(|rendered| rendered.release.as_ref())
        && target.state.supports(Feature::Waves)
    {
        status.releases.retain(|known| known != release);
        status.releases.push(release.clone());
        status
            .releases
            .drain(..status.releases.len().saturating_sub(MAX_RELEASES));
    }
}
