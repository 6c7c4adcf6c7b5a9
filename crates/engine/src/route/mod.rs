//! Routes each event to its part, and queues the work that follows. No route decides anything.

mod alongside;
mod checks;
mod cluster;
mod git;
mod metrics;
mod replicated;

use crate::assess::has_news;
use crate::event::Event;
use crate::queue::round_ms;
use crate::{Engine, Feature};
use regraft_model::Timestamp;

/// Periods of the full resync while something is in progress, and otherwise. Its cost grows with the applications.
const RESYNC_BUSY_MS: i64 = 1000;
const RESYNC_IDLE_MS: i64 = 10_000;
/// In a large fleet, the busy period is so many times the delay of a requested resync.
const DELAYS_A_BUSY_PERIOD: i64 = 4;
/// An idle member with many applications resyncs only so often in each round of their turns.
const RESYNCS_A_ROUND: i64 = 6;

impl Engine {
    /// Queues the targets whose Policy names alerts, and whose status no longer fits those.
    pub(crate) fn enqueue_alerted(&mut self, now: Timestamp) {
        if !self.state.supports(Feature::Impact) {
            return;
        }
        let facts = self.facts(now);
        let changed = self.state.my_targets().filter(|key| {
            let target = facts.target(key);
            let application = target.application();
            application.is_some_and(|application| !application.policy.alerts.is_empty())
                && has_news(target)
        });
        let changed = Vec::from_iter(changed.cloned());
        self.out.queue.targets.extend(changed);
    }

    pub(crate) fn route(&mut self, now: Timestamp, event: Event) {
        let Self {
            state,
            sources,
            leader,
            metrics,
            targets,
            healer,
            out,
            ..
        } = self;
        match event {
            Event::Tick => self.tick(now),
            Event::ClockSet => self.clock_set(now),
            Event::Restored { index, pairs } => self.restored(now, index, &pairs),
            Event::Replicated { index, writes } => self.replicated(now, index, &writes),
            Event::Role(role) => {
                self.discovery.is_due |= state.role.leader != role.leader;
                out.queue.resync_now |= state.role.leader != role.leader;
                out.queue.resync |= state.set_role(now, role);
            }
            Event::BranchFound { origin, outcome } => {
                self.discovery.branch_found(origin, outcome, out)
            }
            Event::Proposed { id, outcome } => self.proposed(now, id, outcome),
            Event::Probed { ability, outcome } => self.probed(now, ability, outcome),
            Event::Pushed(repository) => sources.pushed(&repository, out),
            Event::Fetched {
                repository,
                outcome,
            } => sources.fetched(state, now, &repository, outcome, out),
            Event::Branches { repository, tips } => leader.branches_listed(&repository, tips),
            Event::Removed {
                repository,
                removal,
                outcome,
            } => leader.branch_removed(now, &repository, &removal, outcome, out),
            Event::Loaded {
                repository,
                revision,
                outcome,
            } => {
                if sources.loaded(state, now, &repository, &revision, outcome, out) {
                    self.enqueue_changed();
                }
            }
            Event::SourceRead {
                application,
                revision,
                outcome,
            } => {
                sources.source_read(state, now, &application, revision, outcome, out);
                self.resync_unless_watched(&application);
            }
            Event::Cluster { cluster, event } => self.cluster_event(now, &cluster, event),
            Event::LogsRead { request, tails } => self.logs_read(now, &request, tails),
            Event::Applied(outcome) => self.applied(now, outcome),
            Event::Built { request, outcome } => {
                if let Some(parts) = targets.get_mut(&request.target) {
                    parts.built(sources, now, &request, outcome, out);
                }
            }
            Event::FileRead { request, outcome } => {
                let parts = targets.get_mut(&request.target);
                if let Some(follower) = parts.and_then(|parts| parts.follower.as_mut()) {
                    follower.file_read(&request, outcome);
                    out.queue.targets.insert(request.target.clone());
                }
            }
            Event::Inspected {
                target,
                number,
                outcome,
            } => {
                if let Some(parts) = targets.get_mut(&target) {
                    parts
                        .sync
                        .release
                        .inspected(now, &target, number, outcome, out);
                }
            }
            Event::Acted(outcome) => {
                if let Some(parts) = targets.get_mut(&outcome.target) {
                    parts.operate.acted(now, &outcome, out);
                    parts.sync.held_counts.acted(&outcome, out);
                }
            }
            Event::Measured {
                cluster,
                spec,
                moment,
                outcome,
            } => self.measured(now, &cluster, &spec, moment, outcome),
            Event::MeasuredOwn {
                cluster,
                spec,
                series,
            } => self.measured_own(now, &cluster, &spec, &series),
            Event::MeasuredCalls {
                cluster,
                spec,
                series,
            } => self.measured_calls(now, &cluster, &spec, series),
            Event::MeasuredClosely {
                cluster,
                spec,
                samples,
            } => self.measured_closely(now, &cluster, &spec, &samples),
            Event::Counted {
                cluster,
                spec,
                counts,
            } => self.counted(now, &cluster, &spec, counts),
            Event::Checked {
                cluster,
                spec,
                reading,
            } => self.checked(now, &cluster, &spec, reading),
            Event::Surveyed {
                cluster,
                spec,
                samples,
            } => self.surveyed(now, &cluster, &spec, &samples),
            Event::Kept { cluster, bytes } => metrics.restore(now, cluster, &bytes, out),
            Event::Recalled {
                target,
                workload,
                told: baselines,
            } => {
                metrics.recalled(&target, &workload, &baselines, out);
                if let Some(parts) = targets.get_mut(&target)
                    && parts.assess.shared_loads.recalled(&workload, &baselines)
                {
                    out.queue.targets.insert(target);
                }
            }
            Event::HistoryRead {
                incident,
                from,
                to,
                outcome,
            } => {
                healer.authors_read(&incident, (&from, &to), &outcome, out);
                if let Some(remediation) = healer.remediation(&incident) {
                    remediation.history_read(now, &from, &to, outcome, out);
                }
            }
            Event::Tried {
                incident,
                request,
                outcome,
            } => {
                if let Some(remediation) = healer.remediation(&incident) {
                    remediation.trial_finished(now, &request, outcome, out);
                }
            }
            Event::Admitted {
                incident,
                request,
                objections,
            } => {
                if let Some(remediation) = healer.remediation(&incident) {
                    remediation.dry_run_finished(now, &request, objections, out);
                }
            }
            Event::Committed {
                push_to,
                incident,
                key,
                outcome,
            } => self.committed(now, &incident, (&key, &push_to), outcome),
        }
    }

    /// Restarts all timers: proofs, deadlines and backoffs from the old clock are invalid (I7).
    fn clock_set(&mut self, now: Timestamp) {
        self.abandon_applies(|_| true);
        for (key, parts) in &mut self.targets {
            parts.interrupt(now);
            parts.sync.reset(now);
            parts.assess.reset(now);
            self.out.queue.reschedule(key, now);
        }
        self.state.reset(now);
        self.out.queue.resync_now = true;
        self.sources.poll_now(|_| true);
        self.metrics.reset();
        self.healer.reset();
        self.out.in_flight.clear();
        self.out.proposals.forget();
        self.out.queue.add_all(&self.state);
    }

    /// Due work runs at each tick. A full resync, which makes up for lost events, runs once in a while.
    fn tick(&mut self, now: Timestamp) {
        self.out.proposals.expire(now);
        let (is_wanted, delay_ms) = (self.out.queue.resync_soon, self.resync_delay_ms());
        let period_ms = if is_wanted && delay_ms == 0 {
            0
        } else if !is_wanted && self.is_idle(now) {
            RESYNC_IDLE_MS.max(round_ms(self.state.assignments.len()) / RESYNCS_A_ROUND)
        } else {
            RESYNC_BUSY_MS.max(DELAYS_A_BUSY_PERIOD * delay_ms)
        };
        let queue = &mut self.out.queue;
        queue.tick = true;
        queue.resync_now |= now.millis_since(self.resynced_at) >= period_ms;
        queue.resync_now |= self.leader.is_behind(&self.state, now);
    }

    /// Whether time alone changes nothing soon: no request is open, no member is silent, and the leader is not new.
    fn is_idle(&self, now: Timestamp) -> bool {
        let state = &self.state;
        let is_old = |since| now.millis_since(since) > RESYNC_IDLE_MS;
        self.out.in_flight.is_empty()
            && self.sources.are_readable()
            && (!state.is_leader() || state.alive(now).len() == state.role.members.len())
            && state.leading_since.is_none_or(is_old)
    }
}
