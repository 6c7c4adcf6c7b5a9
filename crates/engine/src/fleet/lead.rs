//! The leader's work: polls remotes, records heads and configurations, and assigns targets. A sick leader hands it over.

use super::Sources;
use super::assign::{Rebalancing, assign_targets};
use super::branches::Branches;
use super::fitness::Fitness;
use crate::{Effect, Intent, Level, MemberState, Outbox, READ_RETRY_MS, TrackedRepository, compat};
use regraft_model::StepReason::{Committed, Proposing, Replanned};
use regraft_model::git::Relation;
use regraft_model::{MemberId, RepositoryName, Revision, Timestamp};
use regraft_state::abilities::CHANGES_MAX;
use regraft_state::command::{Command, HeadRelation, NewHead};
use std::collections::BTreeSet;

/// After this long without an answer, the leader considers a member dead and reassigns its work. More than
/// [`crate::CONFIRMED_MS`] plus the interval of its proofs: by then the member has stopped writing.
pub const SILENT_MS: u64 = 5000;
/// Shortest interval between two polls, when people request syncs or forges report pushes.
const MIN_POLL_MS: i64 = 1000;
/// Pause before a sick leader tries another handover. Writes stop for the moment that each one takes.
const HANDOVER_PAUSE_MS: u64 = 10_000;

/// The state of the leader's work.
#[derive(Debug)]
pub(crate) struct Leader {
    /// The id that it gives a new installation.
    installation: String,
    pub(super) branches: Branches,
    /// The live members at its last resync, and whether it had settled then.
    alive: BTreeSet<MemberId>,
    had_settled: bool,
    rebalancing: Rebalancing,
    /// When it last tried to hand the lead over, and to whom.
    handed_over: Option<(Timestamp, MemberId)>,
}

impl Leader {
    pub(crate) fn new(installation: String) -> Self {
        let branches = Branches::new();
        Self {
            installation,
            branches,
            alive: BTreeSet::new(),
            had_settled: false,
            rebalancing: Rebalancing::AnyTarget,
            handed_over: None,
        }
    }

    /// Whether the leader has settled since the last resync, or a member has fallen silent or come back. No event says so.
    pub(crate) fn is_behind(&self, state: &MemberState, now: Timestamp) -> bool {
        state.is_leader()
            && (self.alive != state.alive(now) || self.had_settled != state.has_settled(now))
    }

    pub(crate) fn lead(
        &mut self,
        state: &MemberState,
        sources: &mut Sources,
        now: Timestamp,
        out: &mut Outbox,
    ) {
        if !state.is_leader() {
            return;
        }
        (self.alive, self.had_settled) = (state.alive(now), state.has_settled(now));
        if state.installation.is_none() {
            let installation = self.installation.clone();
            let command = Command::Initialise { installation };
            out.propose(now, Intent::Initialise, command);
            return;
        }
        sources.poll_remotes(state, now, out);
        acknowledge_sync_requests(state, sources, now, out);
        record_configurations(state, sources, now, out);
        forget_repositories(state, sources, now, out);
        forget_abilities(state, now, out);
        let fitness = Fitness::new(state, sources, now);
        if fitness.is_anybody_sick() {
            self.rebalancing = Rebalancing::SparesFailures;
        }
        assign_targets(state, sources, &fitness, self.rebalancing, now, out);
        replace_executors(state, &fitness, now, out);
        self.remove_branches(state, sources, now, out);
        self.hand_over(state, &fitness, now, out);
    }

    /// Leaves the lead to a fitter member. A new leader waits until it knows which members are alive.
    fn hand_over(
        &mut self,
        state: &MemberState,
        fitness: &Fitness<'_>,
        now: Timestamp,
        out: &mut Outbox,
    ) {
        let is_recent = |(at, _): (Timestamp, _)| now.0.abs_diff(at.0) < HANDOVER_PAUSE_MS;
        if !state.has_settled(now) || self.handed_over.is_some_and(is_recent) {
            return;
        }
        // If a handover has failed, the next one goes to another member.
        let tried = self.handed_over.map(|(_, to)| to);
        let successors = fitness.successors_of_leader().into_iter();
        if let Some(to) = successors.min_by_key(|id| Some(*id) == tried) {
            self.handed_over = Some((now, to));
            let message = format!(
                "this member's self-check fails, so it asks member {to} to take over as leader"
            );
            out.log(Level::Warning, &format!("member/{}", state.member), message);
            out.push(Effect::HandOver { to });
        }
    }
}

impl Sources {
    pub(crate) fn pushed(&mut self, repository: &RepositoryName, out: &mut Outbox) {
        if let Some(tracked) = self.tracked.get_mut(repository) {
            out.queue.tick |= !std::mem::replace(&mut tracked.is_pushed, true);
        }
    }

    pub(crate) fn fetched(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        repository: &RepositoryName,
        outcome: Result<(Revision, Option<Relation>), String>,
        out: &mut Outbox,
    ) {
        out.in_flight.remove(&format!("fetch/{repository}"));
        let Some(tracked) = self.tracked.get_mut(repository) else {
            return;
        };
        let error = outcome.as_ref().err().map(String::as_str);
        tracked.note_fetch((state, now), repository, error, out);
        let (revision, relation) = match outcome {
            Ok(found) => found,
            Err(reason) => {
                let known = tracked.unreadable.replace(reason.clone());
                if known.as_ref() != Some(&reason) {
                    out.log(Level::Warning, repository.as_str(), reason);
                }
                return;
            }
        };
        tracked.unreadable = None;
        tracked.remote_tip = Some((tracked.polled_index, revision.clone()));
        out.queue.resync |= state.syncs.values().any(|request| !request.asked);
        let previous = self.tracked_head(state, repository);
        let Some(tracked) = self.tracked.get(repository) else {
            return;
        };
        if tracked.polled_head != previous {
            // The relation refers to another head. The next poll corrects that.
            return;
        }
        let head = state.heads.get(repository);
        let is_restored = head.is_some_and(|head| head.restored);
        let relation = match (relation, &previous) {
            (_, None) => HeadRelation::First,
            // Recording it again says that the head of the backup is still the tip.
            (Some(Relation::Same), _) if is_restored => HeadRelation::Descends,
            (Some(Relation::Same), _) => return,
            (Some(Relation::Descends), _) => HeadRelation::Descends,
            (Some(Relation::Rewritten), _) => HeadRelation::Rewritten,
            (None, Some(_)) => return,
        };
        let branch = self.branch_of(repository);
        let command = Command::RecordHead(NewHead {
            repository: repository.clone(),
            branch,
            revision,
            previous,
            relation,
        });
        out.propose(now, Intent::Head(repository.clone()), command);
    }

    /// The recorded head, unless it belongs to a branch that is no longer tracked.
    fn tracked_head(&self, state: &MemberState, repository: &RepositoryName) -> Option<Revision> {
        let head = state.heads.get(repository)?;
        (head.branch == self.branch_of(repository)).then(|| head.revision.clone())
    }

    pub(crate) fn poll_remotes(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        let applied = state.applied;
        for TrackedRepository {
            name: repository,
            poll,
            ..
        } in self.repositories.clone()
        {
            let requested = self.requested(state, &repository);
            let repaired_at = repaired_by_others(state, &repository);
            let Some(tracked) = self.tracked.get_mut(&repository) else {
                continue;
            };
            if repaired_at > tracked.repaired_at {
                (tracked.repaired_at, tracked.is_pushed) = (repaired_at, true);
            }
            let poll = match tracked.unreadable {
                Some(_) => poll.as_millis().max(READ_RETRY_MS),
                None => poll.as_millis(),
            };
            let is_requested = requested.is_some_and(|index| index > tracked.polled_index);
            let poll = if is_requested || tracked.is_pushed {
                poll.min(MIN_POLL_MS)
            } else {
                poll
            };
            let due = tracked
                .polled_at
                .is_none_or(|at| now.millis_since(at) >= poll);
            if !due || !out.may_request(now, format!("fetch/{repository}")) {
                continue;
            }
            let known = self.tracked_head(state, &repository);
            if let Some(tracked) = self.tracked.get_mut(&repository) {
                tracked.polled_at = Some(now);
                tracked.is_pushed = false;
                tracked.polled_index = applied;
                tracked.polled_head.clone_from(&known);
            }
            out.push(Effect::Fetch { repository, known });
        }
    }

    /// The log index of the newest sync request that waits for a poll of this repository.
    fn requested(&self, state: &MemberState, repository: &RepositoryName) -> Option<u64> {
        let waiting = state.syncs.values().filter(|request| !request.asked);
        waiting
            .filter(|request| {
                let application = self.application(&request.application);
                application.is_some_and(|application| application.repository == *repository)
            })
            .map(|request| request.fence.0)
            .max()
    }
}

/// When another member last committed a repair, or may have lost a push to a newer tip. Neither must wait for the next poll.
fn repaired_by_others(state: &MemberState, repository: &RepositoryName) -> Option<Timestamp> {
    let open = state
        .incidents
        .values()
        .filter(|incident| incident.is_open());
    open.filter(|incident| incident.repository == *repository && incident.executor != state.member)
        .flat_map(|incident| {
            [Committed, Replanned, Proposing].map(|reason| incident.newest_step(reason))
        })
        .filter_map(|step| Some(step?.at))
        .max()
}

/// Acknowledges the sync requests for which a later poll has confirmed the recorded head.
fn acknowledge_sync_requests(
    state: &MemberState,
    sources: &Sources,
    now: Timestamp,
    out: &mut Outbox,
) {
    for request in state.syncs.values().filter(|request| !request.asked) {
        let Some(application) = sources.application(&request.application) else {
            continue;
        };
        let head = sources.tracked_head(state, &application.repository);
        let tracked = sources.tracked.get(&application.repository);
        let remote_tip = tracked.and_then(|tracked| tracked.remote_tip.as_ref());
        if let (Some(head), Some((index, tip))) = (head, remote_tip)
            && head == *tip
            && *index >= request.fence.0
        {
            let (application, fence) = (request.application.clone(), request.fence);
            let intent = Intent::RemoteAsked(application.clone());
            out.propose(now, intent, Command::RemoteAsked { application, fence });
        }
    }
}

fn record_configurations(state: &MemberState, sources: &Sources, now: Timestamp, out: &mut Outbox) {
    for (repository, head) in &state.heads {
        let Some(tracked) = sources.at_head(state, repository) else {
            continue;
        };
        if let Some(refusal) = &tracked.refusal
            && out.may_request(now, format!("refusal/{repository}"))
        {
            let message = format!("regraft keeps the previous configuration: {refusal}");
            out.log(Level::Fault, repository.as_str(), message);
        }
        // The next step of a large configuration takes time to work out.
        if out
            .proposals
            .is_pending(now, &Intent::Configuration(repository.clone()))
        {
            continue;
        }
        let recorded = state.configurations.get(repository);
        let fleet = compat::downgrade_fleet(state, &tracked.recordable);
        let known = recorded.is_some_and(|known| known.fleet == *fleet);
        if tracked.is_valid() && !known {
            let command = if state.supports(regraft_state::compat::Feature::Staging) {
                regraft_state::staging::next_command(state, head, &fleet)
            } else {
                Command::RecordConfiguration {
                    repository: repository.clone(),
                    branch: head.branch.clone(),
                    revision: head.revision.clone(),
                    fleet: fleet.into_owned(),
                }
            };
            out.propose(now, Intent::Configuration(repository.clone()), command);
        }
    }
}

/// Deletes the records of repositories that are no longer configured; otherwise they would stay in effect for ever.
fn forget_repositories(state: &MemberState, sources: &Sources, now: Timestamp, out: &mut Outbox) {
    // Members are reconfigured one by one, so a brief leader must not decide this.
    if !state.has_settled(now) {
        return;
    }
    let recorded = state.heads.keys().chain(state.configurations.keys());
    let left: BTreeSet<RepositoryName> = recorded
        .filter(|name| !sources.tracked.contains_key(*name))
        .cloned()
        .collect();
    for repository in left {
        let intent = Intent::Head(repository.clone());
        if !out.proposals.is_pending(now, &intent) {
            let message = "this repository is no longer configured; regraft stops managing its \
             applications, and leaves their objects in the clusters";
            out.log(Level::Warning, repository.as_str(), message.to_owned());
        }
        out.propose(now, intent, Command::ForgetRepository { repository });
    }
}

/// Deletes the reports of removed members, which would otherwise page for ever.
fn forget_abilities(state: &MemberState, now: Timestamp, out: &mut Outbox) {
    let mut reporters = state.ability_reports().map(|report| report.member);
    let removed = reporters.find(|member| !state.role.members.contains(member));
    let Some(member) = removed.filter(|_| state.has_settled(now)) else {
        return;
    };
    let reports = state
        .ability_reports()
        .filter(|report| report.member == member);
    let changes = reports.map(|report| (report.ability.clone(), None));
    let changes = changes.take(CHANGES_MAX).collect();
    let command = Command::ReportAbilities { member, changes };
    out.propose(now, Intent::Abilities(member), command);
}

/// Gives the incidents of dead and sick members to the fittest, preferably to one that works on the application.
fn replace_executors(state: &MemberState, fitness: &Fitness<'_>, now: Timestamp, out: &mut Outbox) {
    for incident in state
        .incidents
        .values()
        .filter(|incident| incident.is_open())
    {
        let successors = fitness.successors_of_executor(incident);
        let mut holders = state
            .assignments_of(&incident.application)
            .map(|assignment| assignment.member);
        let holder = holders.find(|member| successors.contains(member));
        if let Some(member) = holder.or_else(|| successors.first().copied()) {
            let incident = incident.id.clone();
            let intent = Intent::Executor(incident.clone());
            out.propose(now, intent, Command::AssignExecutor { incident, member });
        }
    }
}
