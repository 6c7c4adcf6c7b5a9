//! Finds out what this member can do, and reports what it cannot (docs/adr/052).
//!
//! Expected flow: work fails or hangs -> `Probe` fails -> `Failing` is recorded -> the peers probe, and record `Able` -> its own
//! probes still fail -> `Sick` is recorded -> the leader moves the work (`fleet::fitness`).
//! Guarantees: only probes decide, because they are the same on every member. A member is sick only if it failed both before and
//! after a peer succeeded, in the order of the log, so neither the start nor the end of a common outage makes one sick. While all
//! is well, nothing is written.
//! Assumptions: the edge answers a probe that hangs with an error. It probes the disk by itself.

mod check;

use crate::cache::Connection;
use crate::event::ProposeOutcome;
use crate::{Effect, Event, Facts, Feature, Intent, Level, MemberState, Outbox, Probe};
use check::{Check, Peers};
use regraft_model::ability::{Ability, AbilityKind, Condition};
use regraft_model::git::{CommitOutcome, HistoryError};
use regraft_model::{ClusterName, Fence, IncidentId, RepositoryName, Timestamp};
use regraft_state::abilities::CHANGES_MAX;
use regraft_state::command::{Command, Response};
use std::collections::{BTreeMap, BTreeSet};

/// A request to Git without an answer is a reason for a probe after this time. Git itself gives up only after 30 s.
const STALLED_MS: i64 = 5000;
/// A follower needs Git only after a commit. It probes each repository once in so many of the leader's polls...
const POLLS_A_PROBE: i64 = 10;
/// ... and at most this often.
const MIN_ROUTINE_MS: i64 = 300_000;
/// A member that may not push waits this long for its peers to say whether they may.
const PEERS_ANSWER_MS: i64 = 60_000;
/// A member pages by itself if the failure of its disk is not recorded after this time, which outlasts an election.
const UNRECORDED_MS: i64 = 15_000;
/// It repeats that fault this often, because a fault that nobody reports counts as over.
const UNRECORDED_REPEAT_MS: i64 = 60_000;
/// If it still leads this long after a handover, it tries the next peer.
const HANDOVER_RETRY_MS: i64 = 10_000;

/// This member's knowledge of its own abilities.
#[derive(Debug, Default)]
pub(crate) struct Prober {
    /// At most one for each ability that the configuration calls for.
    checks: BTreeMap<Ability, Check>,
    /// When the oldest request to Git without an answer was made.
    unanswered: BTreeMap<Ability, Timestamp>,
    /// When a follower last had a routine probe of each repository.
    routine_at: BTreeMap<RepositoryName, Timestamp>,
    /// The clusters that have targets, as of this fence of the assignments.
    assigned_clusters: (Fence, BTreeSet<ClusterName>),
    unrecorded_disk: Option<UnrecordedDisk>,
}

/// A failure of the disk that this member's copy of the replicated state lacks.
#[derive(Debug)]
struct UnrecordedDisk {
    page_at: Timestamp,
    /// Whether the proposal under way reports it.
    is_proposed: bool,
    /// Whether the leader has said that the log has it.
    is_committed: bool,
    /// When to try the next handover; absent once one has succeeded.
    hand_over_at: Option<Timestamp>,
    handovers: usize,
}

impl Prober {
    /// Notes the results of work, before its own part gets them.
    pub(crate) fn note_event(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        event: &Event,
        out: &Outbox,
    ) {
        let repository_of = |id: &IncidentId| Some(&state.incidents.get(id)?.repository);
        match event {
            Event::Fetched {
                repository,
                outcome,
            } => self.answered(AbilityKind::Fetch, repository, outcome.is_ok()),
            Event::Loaded {
                repository,
                outcome,
                ..
            } => self.answered(AbilityKind::Fetch, repository, outcome.is_ok()),
            Event::HistoryRead {
                incident, outcome, ..
            } => {
                let is_read = !matches!(outcome, Err(HistoryError::Unreadable(_)));
                if let Some(repository) = repository_of(incident) {
                    self.answered(AbilityKind::Fetch, repository, is_read);
                }
            }
            Event::Committed {
                incident, outcome, ..
            } => {
                let is_pushed = !matches!(
                    outcome,
                    CommitOutcome::Failed { .. } | CommitOutcome::Declined { .. }
                );
                if let Some(repository) = repository_of(incident) {
                    self.answered(AbilityKind::Push, repository, is_pushed);
                }
            }
            Event::Measured {
                cluster,
                outcome: Err(_),
                ..
            } => self.suspect(Ability::new(AbilityKind::Metrics, cluster)),
            // A member whose disk has failed may never apply its own report.
            Event::Proposed {
                id,
                outcome:
                    ProposeOutcome::Answered {
                        response: Response::Done,
                        ..
                    },
            } if out.proposals.intent(*id) == Some(&Intent::Abilities(state.member)) => {
                if let Some(disk) = &mut self.unrecorded_disk {
                    disk.is_committed |= disk.is_proposed;
                }
            }
            Event::ClockSet => self.reset(now),
            _ => {}
        }
    }

    /// Notes the requests to Git, so that one that hangs leads to a probe.
    pub(crate) fn note_effects(&mut self, now: Timestamp, effects: &[Effect]) {
        for effect in effects {
            let ability = match effect {
                Effect::Fetch { repository, .. }
                | Effect::Load { repository, .. }
                | Effect::History { repository, .. } => {
                    Ability::new(AbilityKind::Fetch, repository)
                }
                Effect::Commit { request, .. } => {
                    Ability::new(AbilityKind::Push, &request.repository)
                }
                _ => continue,
            };
            self.unanswered.entry(ability).or_insert(now);
        }
    }

    /// Takes the result of a probe.
    pub(crate) fn probed(
        &mut self,
        state: &MemberState,
        now: Timestamp,
        ability: Ability,
        outcome: Result<(), String>,
        out: &mut Outbox,
    ) {
        self.resume(state, now);
        let check = self.checks.entry(ability.clone()).or_default();
        let was_sick = check.is_sick();
        match &outcome {
            Ok(()) => check.passed(now),
            Err(error) => check.failed(now, ability.kind, error),
        }
        if check.is_sick() == was_sick {
            return;
        }
        let subject = format!("member/{}", state.member);
        match &check.condition {
            Some(Condition::Sick { cause }) => {
                out.log(Level::Page, &subject, complaint(&ability, cause));
            }
            _ => {
                let message = format!("this member can {ability} again");
                out.log(Level::Info, &subject, message);
            }
        }
        if ability == Ability::DISK {
            self.unrecorded_disk = (!was_sick).then_some(UnrecordedDisk {
                page_at: Timestamp(now.0 + UNRECORDED_MS),
                is_proposed: false,
                is_committed: false,
                hand_over_at: Some(Timestamp(now.0 + UNRECORDED_MS)),
                handovers: 0,
            });
        }
    }

    /// Requests the probes that are due, and reports the conditions that have changed.
    pub(crate) fn advance(&mut self, facts: Facts<'_>, out: &mut Outbox) {
        let (state, now) = (facts.state, facts.now);
        self.resume(state, now);
        self.suspect_stalled(now);
        self.suspect_unseen_clusters(facts);
        self.suspect_old_samples(facts);
        self.suspect_routinely(facts);
        self.suspect_unconfigured(facts);
        for report in state.ability_reports() {
            if !report.condition.is_able() && !self.checks.contains_key(&report.ability) {
                self.checks.insert(report.ability.clone(), Check::default());
            }
        }
        self.drop_needless(facts);
        for (ability, check) in &mut self.checks {
            if check.begin(now, state.applied, peers_of(state, ability)) {
                out.push(Effect::Probe(Box::new(probe_of(facts, ability))));
            }
        }
        self.checks.retain(|_, check| !check.is_spent(now));
        self.report(state, now, out);
        self.page_for_disk(state, now, out);
    }

    /// Turns a push that the server turned down into one to try again, while a peer may have the permission that this member lacks.
    /// The leader then gives the incident to that peer, before it becomes a proposal.
    pub(crate) fn leave_push_to_peers(
        &self,
        state: &MemberState,
        now: Timestamp,
        incident: &IncidentId,
        outcome: CommitOutcome,
    ) -> CommitOutcome {
        let Some(incident) = state.incidents.get(incident) else {
            return outcome;
        };
        let ability = Ability::new(AbilityKind::Push, &incident.repository);
        let since = self.checks.get(&ability).and_then(Check::lacking_since);
        let Some(since) = since.filter(|_| compares(state)) else {
            return outcome;
        };
        let mut peers = state.role.members.iter().filter(|id| **id != state.member);
        let may_peer_push = peers.any(|peer| match state.report_of(*peer, &ability) {
            Some(report) => report.condition.is_able(),
            None => now.millis_since(since) < PEERS_ANSWER_MS,
        });
        match outcome {
            CommitOutcome::Refused { reason } | CommitOutcome::Declined { reason }
                if may_peer_push =>
            {
                CommitOutcome::Failed { reason }
            }
            other => other,
        }
    }

    fn answered(&mut self, kind: AbilityKind, repository: &RepositoryName, is_done: bool) {
        let ability = Ability::new(kind, repository);
        self.unanswered.remove(&ability);
        if !is_done {
            self.suspect(ability);
        }
    }

    fn suspect(&mut self, ability: Ability) {
        // Every push begins with a fetch.
        if ability.kind == AbilityKind::Push {
            self.suspect(Ability::new(AbilityKind::Fetch, &ability.subject));
        }
        self.checks.entry(ability).or_default().is_suspect = true;
    }

    fn suspect_stalled(&mut self, now: Timestamp) {
        let is_stalled =
            |_: &Ability, since: &mut Timestamp| now.millis_since(*since) >= STALLED_MS;
        for (ability, _) in Vec::from_iter(self.unanswered.extract_if(.., is_stalled)) {
            self.suspect(ability);
        }
    }

    /// Suspects the clusters that this member has lost, or whose pods it cannot watch.
    fn suspect_unseen_clusters(&mut self, facts: Facts<'_>) {
        for (cluster, observed) in &facts.cache.observed {
            if matches!(observed.connection, Connection::Lost { .. })
                || observed
                    .pod_cache_gap()
                    .is_some_and(|gap| !gap.is_listing())
            {
                self.suspect(Ability::new(AbilityKind::Cluster, cluster));
            }
        }
    }

    /// Suspects the sources that answer this member without the request rates that they used to have, or with old ones.
    fn suspect_old_samples(&mut self, facts: Facts<'_>) {
        for (cluster, measured) in &facts.metrics.measured {
            if measured.problem.is_empty() && measured.readings.has_only_old_samples() {
                self.suspect(Ability::new(AbilityKind::Samples, cluster));
            }
        }
    }

    fn suspect_routinely(&mut self, facts: Facts<'_>) {
        let (sources, now) = (facts.sources, facts.now);
        if facts.state.is_leader() {
            return self.routine_at.clear();
        }
        self.routine_at
            .retain(|name, _| sources.tracked.contains_key(name));
        for repository in sources.repositories() {
            let period_ms = repository.poll.as_millis().saturating_mul(POLLS_A_PROBE);
            let at = self
                .routine_at
                .entry(repository.name.clone())
                .or_insert(now);
            if now.millis_since(*at) >= period_ms.max(MIN_ROUTINE_MS) {
                *at = now;
                self.suspect(Ability::new(AbilityKind::Fetch, &repository.name));
            }
        }
    }

    /// Suspects the repositories of this member's targets that its own configuration lacks. It never asks Git for those, so no
    /// work would fail.
    fn suspect_unconfigured(&mut self, facts: Facts<'_>) {
        let (state, tracked) = (facts.state, &facts.sources.tracked);
        for repository in state.heads.keys().filter(|it| !tracked.contains_key(*it)) {
            let own = state.my_targets();
            let mut own = own.filter_map(|target| state.application(&target.application));
            if own.any(|application| application.repository == *repository) {
                self.suspect(Ability::new(AbilityKind::Fetch, repository));
            }
        }
    }

    /// After a restart, a member stays sick until its probes have shown otherwise.
    fn resume(&mut self, state: &MemberState, now: Timestamp) {
        let own = state
            .ability_reports()
            .filter(|report| report.member == state.member && !report.condition.is_able());
        for report in own {
            if self.checks.get(&report.ability).is_none_or(Check::is_new) {
                let check = Check::resumed(report.condition.clone(), now);
                self.checks.insert(report.ability.clone(), check);
            }
        }
    }

    /// Forgets the abilities that no work calls for, such as that of a removed cluster.
    fn drop_needless(&mut self, facts: Facts<'_>) {
        let (state, sources) = (facts.state, facts.sources);
        if self.checks.keys().all(|ability| *ability == Ability::DISK) {
            return;
        }
        if self.assigned_clusters.0 != state.spread {
            let clusters = BTreeSet::from_iter(state.assignments.keys().map(|key| &key.cluster));
            self.assigned_clusters = (state.spread, clusters.into_iter().cloned().collect());
        }
        let assigned = &self.assigned_clusters.1;
        self.checks.retain(|ability, check| {
            let cluster = || ClusterName::from(ability.subject.as_str());
            let repository = RepositoryName::from(ability.subject.as_str());
            let is_tracked =
                sources.tracked.contains_key(&repository) || state.heads.contains_key(&repository);
            match ability.kind {
                AbilityKind::Disk => true,
                _ if !compares(state) => false,
                AbilityKind::Cluster => {
                    assigned.contains(&cluster()) || sources.alongside.hubs.contains(&cluster())
                }
                AbilityKind::Metrics | AbilityKind::Samples => assigned.contains(&cluster()),
                AbilityKind::Fetch | AbilityKind::GitHost => is_tracked,
                // Credentials that may only read are enough for most installations, as long as all members have the same.
                AbilityKind::Push => {
                    let mut incidents = state.incidents.values();
                    let mut reports = state.reports_of(ability);
                    is_tracked
                        && (check.is_sick()
                            || reports.any(|report| report.condition.is_sick())
                            || incidents
                                .any(|open| open.is_open() && open.repository == repository))
                }
            }
        });
    }

    fn report(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        let (member, intent) = (state.member, Intent::Abilities(state.member));
        let may_report = state.supports(Feature::Abilities) && state.role.members.contains(&member);
        if !may_report || out.proposals.is_pending(now, &intent) {
            return;
        }
        let reported = state
            .ability_reports()
            .filter(|report| report.member == member)
            .map(|report| &report.ability);
        let abilities = BTreeSet::from_iter(reported.chain(self.checks.keys()));
        let changes = abilities.into_iter().filter_map(|ability| {
            let known = self.checks.get(ability);
            let known = known.and_then(|check| check.condition.as_ref());
            let recorded = state.report_of(member, ability);
            (known != recorded.map(|report| &report.condition))
                .then(|| (ability.clone(), known.cloned()))
        });
        let changes = Vec::from_iter(changes.take(CHANGES_MAX));
        if let Some(disk) = &mut self.unrecorded_disk {
            disk.is_proposed = changes.iter().any(|(ability, _)| *ability == Ability::DISK);
        }
        if !changes.is_empty() {
            out.propose(now, intent, Command::ReportAbilities { member, changes });
        }
    }

    /// A failed disk may keep its own report out of the log, so the member then pages by itself.
    fn page_for_disk(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        let recorded = state.report_of(state.member, &Ability::DISK);
        self.unrecorded_disk.take_if(|_| recorded.is_some());
        let condition = self.checks.get(&Ability::DISK);
        let condition = condition.and_then(|check| check.condition.as_ref());
        let (Some(disk), Some(Condition::Sick { cause })) = (&mut self.unrecorded_disk, condition)
        else {
            return;
        };
        disk.hand_over(state, now, out);
        if now < disk.page_at {
            return;
        }
        disk.page_at = Timestamp(now.0 + UNRECORDED_REPEAT_MS);
        if !disk.is_committed {
            let subject = format!("{}/disk", state.member);
            out.log(Level::Fault, &subject, complaint(&Ability::DISK, cause));
        }
    }

    fn reset(&mut self, now: Timestamp) {
        self.checks.values_mut().for_each(|check| check.reset(now));
        self.unanswered.clear();
        self.routine_at.clear();
        if let Some(disk) = &mut self.unrecorded_disk {
            disk.page_at = Timestamp(now.0 + UNRECORDED_MS);
            disk.hand_over_at = disk.hand_over_at.map(|_| disk.page_at);
        }
    }
}

impl UnrecordedDisk {
    /// Tries one peer after the other until this member has left the lead. It leaves only once: the other disks may have failed too.
    fn hand_over(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        if !state.is_leader() {
            self.hand_over_at.take_if(|_| self.handovers > 0);
        } else if self.hand_over_at.is_some_and(|at| now >= at) {
            let alive = state.alive(now);
            let peers = alive.iter().filter(|id| **id != state.member);
            if let Some(&to) = peers.cycle().nth(self.handovers) {
                self.handovers += 1;
                self.hand_over_at = Some(Timestamp(now.0 + HANDOVER_RETRY_MS));
                out.push(Effect::HandOver { to });
            }
        }
    }
}

/// Whether this member has peers to compare itself with, and all of them read the reports.
fn compares(state: &MemberState) -> bool {
    let members = &state.role.members;
    state.supports(Feature::Abilities) && members.len() > 1 && members.contains(&state.member)
}

fn peers_of(state: &MemberState, ability: &Ability) -> Peers {
    let mut peers = Peers::default();
    if *ability == Ability::DISK {
        return peers;
    }
    let own = state.report_of(state.member, ability);
    let own = own.filter(|report| report.condition == Condition::Failing);
    let others = state.reports_of(ability);
    for report in others.filter(|report| report.member != state.member) {
        match report.condition {
            Condition::Able { after } => {
                peers.has_outdone |= own.is_some_and(|own| own.index <= after);
            }
            Condition::Failing => {
                peers.is_lacked = true;
                peers.failing_at = peers.failing_at.max(Some(report.index));
            }
            Condition::Sick { .. } => peers.is_lacked = true,
        }
    }
    peers
}

fn probe_of(facts: Facts<'_>, ability: &Ability) -> Probe {
    let name = ability.subject.as_str();
    match ability.kind {
        AbilityKind::Disk => Probe::Disk,
        AbilityKind::Cluster => {
            let cluster = ClusterName::from(name);
            let named = facts.sources.credentials_of(&cluster);
            let credentials = named.into_keys().next().unwrap_or(name).to_owned();
            Probe::Cluster {
                cluster,
                credentials,
            }
        }
        AbilityKind::Fetch => Probe::Fetch(name.into()),
        AbilityKind::Push => Probe::Push(name.into()),
        AbilityKind::GitHost => Probe::GitHost(name.into()),
        AbilityKind::Samples => Probe::Samples {
            cluster: name.into(),
            spec: facts.sources.metrics_of(&name.into()),
        },
        AbilityKind::Metrics => Probe::Metrics {
            cluster: name.into(),
            spec: facts.sources.metrics_of(&name.into()),
        },
    }
}

fn complaint(ability: &Ability, cause: &str) -> String {
    let next = ability.next_action();
    format!("this member cannot {ability}: {cause}; {next}")
}
