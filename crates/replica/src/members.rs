//! Who the members are, and how that is changed while they run.
//!
//! ```text
//! add:     introduce (who is it, is it empty?) --> learner: gets the log, has no vote
//! promote: has it the log, does a majority of the new voters answer? --> voter, in the place of another or besides
//! remove:  does a majority of those that stay answer? --> gone
//! ```
//!
//! - Expected flow: a new member is added, gets the state, and is then given its vote; only the leader does any of it,
//!   any member can be asked.
//! - Guarantees: voters change by joint consensus, one change at a time; no change is begun that would leave the voters
//!   without a majority that answers. A confirmed change is committed, even if it was done already. A leader that
//!   died between the two entries of a change is succeeded by one that ends it.
//! - Errors: [`MembersError`] says what stands against a change, and what a person does next.

use crate::local::{Local, Raft, ReadIndexError};
use crate::network::Peers;
use crate::planted::{self, Bug};
use crate::types::Types;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{ChangeMembers, Instant as _, RaftMetrics};
use prost::Message as _;
use regraft_identity::check_member_id;
use regraft_state::command::Envelope;
use regraft_state::compat::Feature;
use regraft_state::operation::{NoteMembers, Operation, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// A learner that lacks more entries than this would hold commits up once it votes.
const BEHIND_ENTRIES_MAX: u64 = 1_000;
/// Who has answered within this is counted on.
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
/// How long a change may take until its outcome is called unknown.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Said of a change whose end was not seen.
const IN_DOUBT: &str = "asked for, and not seen to be done";
/// How often a leader looks whether a change was left half-done.
const CHORES_INTERVAL: Duration = Duration::from_secs(1);

type Change = ChangeMembers<u64, openraft::BasicNode>;

/// A change of the members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Sends the log to a new member, which does not vote yet. Done already when it is a member at this address.
    Add {
        /// Its id, never used before.
        id: u64,
        /// `host:port` of its Raft listener.
        address: String,
    },
    /// Gives a vote to a member that has the log. Done already when it votes.
    Promote {
        /// Which.
        id: u64,
        /// The voter whose place it takes.
        replaces: Option<u64>,
    },
    /// Removes a member. Done already when there is none of this id.
    Remove {
        /// Which.
        id: u64,
    },
    /// Hands leadership over. Done already when it leads.
    Lead {
        /// To whom.
        id: u64,
    },
}

/// The members were not changed, or perhaps not.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembersError {
    /// Nothing was changed: this member does not lead.
    #[error("only the leader can change the membership, and {}", leads(*leader))]
    NotLeader {
        /// Who does, when known.
        leader: Option<u64>,
    },
    /// Nothing was changed: may be tried again.
    #[error("{reason}")]
    Unavailable {
        /// Why.
        reason: String,
    },
    /// Nothing was changed: it must not be.
    #[error("{reason}")]
    Refused {
        /// What stands against it.
        reason: String,
        /// What a person does next.
        action: String,
    },
    /// It may be done, now or later: look before asking again.
    #[error("it is not known whether the membership was changed")]
    Unknown,
}

/// Carries a change out that `actor` asks for, if this member leads.
pub(crate) async fn change(
    local: &Local,
    peers: &Peers,
    actor: &str,
    change: MemberChange,
) -> Result<(), MembersError> {
    let metrics = local.raft.metrics().borrow_watched().clone();
    if metrics.current_leader != Some(peers.me) {
        return Err(MembersError::NotLeader {
            leader: metrics.current_leader,
        });
    }
    let known = Known::of(&metrics);
    // A handover or a commit takes a few round trips, as a new connection does.
    let timeout = peers.connection_timeout();
    let asked = match &change {
        MemberChange::Add { id, address } => known.add(peers, *id, address).await?,
        MemberChange::Promote { id, replaces } => known.promote(*id, *replaces)?,
        MemberChange::Remove { id } => known.remove(*id)?,
        MemberChange::Lead { id } => return lead(local, &known, *id, timeout).await,
    };
    let Some(asked) = asked else {
        return confirm(local, &metrics, timeout).await;
    };
    let applied = apply(&local.raft, asked).await;
    // It may be done later, and nobody would say so then.
    let is_in_doubt = matches!(applied, Err(MembersError::Unknown));
    if let Some(mut note) = note_of(change)
        && (applied.is_ok() || is_in_doubt)
    {
        if is_in_doubt {
            note.message = match note.message.is_empty() {
                true => IN_DOUBT.to_owned(),
                false => format!("{}; {IN_DOUBT}", note.message),
            };
        }
        enter(local, actor, note).await;
    }
    applied
}

/// It looks as if a change were done already. So it is only when this member still leads, so that it knows all changes,
/// and when what it knows is committed.
async fn confirm(
    local: &Local,
    looked: &RaftMetrics<Types>,
    timeout: Duration,
) -> Result<(), MembersError> {
    if planted::has(Bug::ChangeConfirmedEarly) {
        return Ok(());
    }
    let read = local.read_index().await.map_err(|error| match error {
        ReadIndexError::NotLeader(leader) => MembersError::NotLeader { leader },
        ReadIndexError::Unavailable(reason) | ReadIndexError::Halted(reason) => {
            MembersError::Unavailable { reason }
        }
    })?;
    // A new leader's read point may be an entry that is not committed yet: what is applied is.
    let mut applied = local.state.applied();
    let waiting = applied.wait_for(|applied| *applied >= read);
    if !matches!(tokio::time::timeout(timeout, waiting).await, Ok(Ok(_))) {
        return Err(under_way());
    }
    let known = local.state.position().membership;
    let is_whole = known.membership().get_joint_config().len() == 1;
    match known.log_id() == looked.membership_config.log_id() && is_whole {
        true => Ok(()),
        false => Err(under_way()),
    }
}

/// What the audit says of a change.
fn note_of(change: MemberChange) -> Option<NoteMembers> {
    let (member, reason, message) = match change {
        MemberChange::Add { id, address } => {
            let message = format!("at {address}, without a vote yet");
            (id, "MemberAdded", message)
        }
        MemberChange::Promote { id, replaces } => {
            let message = replaces.map(|replaced| format!("in the place of member {replaced}"));
            (id, "MemberVotes", message.unwrap_or_default())
        }
        MemberChange::Remove { id } => (id, "MemberRemoved", String::new()),
        // No change of the members.
        MemberChange::Lead { .. } => return None,
    };
    Some(NoteMembers {
        member,
        reason: reason.to_owned(),
        message,
    })
}

/// Into the audit chain, in the name of who asked for it.
async fn enter(local: &Local, actor: &str, note: NoteMembers) {
    let (member, reason) = (note.member, note.reason.clone());
    tracing::info!(
        member,
        reason,
        note.message,
        actor,
        "the membership changed"
    );
    let raised = local.state.read(|read, _| regraft_state::format::of(read));
    if !matches!(raised, Ok(Ok(raised)) if raised >= Feature::MemberNotes.since()) {
        // A member of an older version would halt on it.
        return;
    }
    let operation = Operation {
        request: Some(Request::NoteMembers(note)),
        ..Operation::default()
    };
    let command = Envelope::of_operation(actor, operation).encode_to_vec();
    if let Err(error) = local.propose(command).await {
        tracing::warn!(member, reason, actor, %error, "cannot record a membership change in the audit log");
    }
}

/// What the leader knows of its members.
pub(crate) struct Known {
    me: u64,
    pub(crate) voters: BTreeSet<u64>,
    pub(crate) addresses: BTreeMap<u64, String>,
    /// Entries that each one lacks; only of those that have ever answered.
    behind: BTreeMap<u64, u64>,
    /// Who answered lately, this one among them.
    pub(crate) answering: BTreeSet<u64>,
}

impl Known {
    pub(crate) fn of(metrics: &RaftMetrics<Types>) -> Self {
        let membership = metrics.membership_config.membership();
        let mut answering: BTreeSet<u64> = metrics
            .heartbeat
            .iter()
            .flatten()
            .filter(|(_, at)| at.is_some_and(|at| at.elapsed() < ANSWERED_WITHIN))
            .map(|(id, _)| *id)
            .collect();
        answering.insert(metrics.id);
        Self {
            me: metrics.id,
            voters: membership.voter_ids().collect(),
            addresses: membership
                .nodes()
                .map(|(id, node)| (*id, node.addr.clone()))
                .collect(),
            behind: behind(metrics),
            answering,
        }
    }

    /// What to change to add a member; nothing when it is one.
    async fn add(
        &self,
        peers: &Peers,
        id: u64,
        address: &str,
    ) -> Result<Option<Change>, MembersError> {
        match self.addresses.get(&id) {
            Some(had) if had == address => return Ok(None),
            Some(had) => {
                return refuse(
                    format!("member {id} already exists, at {had}"),
                    "give a new member an id that was never used; to move a member, remove it, then add it under a new id",
                );
            }
            None => {}
        }
        if check_member_id(id).is_err() {
            return refuse("member ids start at 1", "choose an id that was never used");
        }
        let is_same_seat = |other: u64| peers.ids.certified(other) == peers.ids.certified(id);
        let mut others = self.addresses.iter();
        if let Some((other, _)) =
            others.find(|(other, had)| *had == address && !is_same_seat(**other))
        {
            return refuse(
                format!("{address} is the address of member {other}"),
                "give the new member an address of its own",
            );
        }
        let introduced = peers.introduce(id, address).await.map_err(|reason| {
            let action = format!(
                "start member {id} with its own certificate, an empty data folder, and all members under `peers`; then try again"
            );
            MembersError::Refused { reason, action }
        })?;
        if introduced.known_otherwise {
            return refuse(
                format!("member {id} existed before, with a different data folder"),
                "start it with an empty data folder, an id that was never used, and a certificate for that id",
            );
        }
        if !introduced.voters.is_empty() {
            let voters: Vec<String> = introduced.voters.iter().map(u64::to_string).collect();
            return refuse(
                format!(
                    "member {id} already has its own Raft log, in which member {} is a voter",
                    voters.join(", ")
                ),
                "stop it, empty its data folder, list all members under its `peers`, and start it again; if an earlier attempt had begun to add it, also give it an id that was never used",
            );
        }
        let nodes = BTreeMap::from([(id, openraft::BasicNode::new(address))]);
        Ok(Some(Change::AddNodes(nodes)))
    }

    /// What to change to give a vote; nothing when it votes.
    fn promote(&self, id: u64, replaces: Option<u64>) -> Result<Option<Change>, MembersError> {
        self.check_promotion(id, replaces)?;
        let mut voters = self.voters.clone();
        voters.insert(id);
        if let Some(replaced) = replaces {
            voters.remove(&replaced);
        }
        if voters == self.voters {
            return Ok(None);
        }
        self.check_majority(&voters)?;
        Ok(Some(Change::ReplaceAllVoters(voters)))
    }

    /// What to change to remove a member; nothing when it is none.
    fn remove(&self, id: u64) -> Result<Option<Change>, MembersError> {
        if !self.addresses.contains_key(&id) {
            return Ok(None);
        }
        if !self.voters.contains(&id) {
            return Ok(Some(Change::RemoveNodes(BTreeSet::from([id]))));
        }
        if id == self.me {
            return Err(self.stays());
        }
        let mut voters = self.voters.clone();
        voters.remove(&id);
        self.check_majority(&voters)?;
        Ok(Some(Change::ReplaceAllVoters(voters)))
    }

    fn check_promotion(&self, id: u64, replaces: Option<u64>) -> Result<(), MembersError> {
        if !self.addresses.contains_key(&id) {
            return Err(no_member(id));
        }
        match replaces {
            Some(replaced) if replaced == self.me => return Err(self.stays()),
            Some(replaced) if !self.voters.contains(&replaced) && !self.voters.contains(&id) => {
                return refuse(
                    format!("member {replaced}, which it should replace, is not a voter"),
                    "list the voters with `regraft get members`",
                );
            }
            _ => {}
        }
        match self.behind.get(&id) {
            _ if self.voters.contains(&id) => Ok(()),
            None => Err(MembersError::Unavailable {
                reason: format!("member {id} has not responded yet"),
            }),
            Some(behind) if *behind > BEHIND_ENTRIES_MAX => Err(MembersError::Unavailable {
                reason: format!("member {id} is still {behind} log entries behind"),
            }),
            Some(_) => Ok(()),
        }
    }

    /// Why this one, which leads, keeps its vote.
    fn stays(&self) -> MembersError {
        let (reason, action) = match (self.addresses.len(), self.voters.len()) {
            (..=1, _) => (
                "is the last member, and cannot be removed",
                "to shut it down, stop `regraft serve`",
            ),
            (_, ..=1) => (
                "is the only voter",
                "add another voter first, with `regraft members add ID HOST:PORT`",
            ),
            _ => (
                "is the leader",
                "make another member the leader first, with `regraft members lead ID`",
            ),
        };
        MembersError::Refused {
            reason: format!("member {} {reason}", self.me),
            action: action.to_owned(),
        }
    }

    /// Whether those that would vote could decide anything.
    fn check_majority(&self, voters: &BTreeSet<u64>) -> Result<(), MembersError> {
        let answering = voters.intersection(&self.answering).count();
        if answering > voters.len() / 2 {
            return Ok(());
        }
        let silent: Vec<String> = voters
            .difference(&self.answering)
            .map(u64::to_string)
            .collect();
        refuse(
            format!(
                "only {answering} of the {} remaining voters respond, which is not a majority; there is no response from member {}",
                voters.len(),
                silent.join(", ")
            ),
            "bring the unreachable members back first",
        )
    }
}

/// Entries that each member lacks, as far as it has ever answered this leader.
pub(crate) fn behind(metrics: &RaftMetrics<Types>) -> BTreeMap<u64, u64> {
    let last = metrics.last_log_index.unwrap_or_default();
    let replication = metrics.replication.iter().flatten();
    replication
        .filter_map(|(id, matched)| {
            let matched = matched.as_ref()?.index;
            Some((*id, last.saturating_sub(matched)))
        })
        .collect()
}

async fn lead(
    local: &Local,
    known: &Known,
    id: u64,
    timeout: Duration,
) -> Result<(), MembersError> {
    if id == known.me {
        return Ok(());
    }
    if !known.addresses.contains_key(&id) {
        return Err(no_member(id));
    }
    if !known.voters.contains(&id) {
        return refuse(
            format!("member {id} is not a voter"),
            "make it a voter first, with `regraft members add ID HOST:PORT`",
        );
    }
    if !known.answering.contains(&id) {
        return Err(MembersError::Unavailable {
            reason: format!("member {id} does not respond"),
        });
    }
    let transferred = local.raft.trigger().transfer_leader(id).await;
    transferred.map_err(|fatal| MembersError::Unavailable {
        reason: fatal.to_string(),
    })?;
    let leads = local
        .raft
        .wait(Some(timeout))
        .metrics(
            |metrics| metrics.current_leader == Some(id),
            "the other leads",
        )
        .await;
    leads.map(drop).map_err(|_| MembersError::Unknown)
}

/// Voters that lose their vote leave altogether.
async fn apply(raft: &Raft, change: Change) -> Result<(), MembersError> {
    let changing = raft.change_membership(change, false);
    match tokio::time::timeout(CHANGE_TIMEOUT, changing).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RaftError::APIError(error))) => Err(not_changed(error)),
        Ok(Err(RaftError::Fatal(fatal))) => Err(MembersError::Unavailable {
            reason: fatal.to_string(),
        }),
        Err(_) => Err(MembersError::Unknown),
    }
}

fn not_changed(error: ClientWriteError<Types>) -> MembersError {
    match error {
        ClientWriteError::ForwardToLeader(other) => MembersError::NotLeader {
            leader: other.leader_id,
        },
        ClientWriteError::LogEntryDiscarded(_) => MembersError::Unknown,
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_)) => {
            under_way()
        }
        other => MembersError::Refused {
            reason: other.to_string(),
            action: "list the members with `regraft get members`".to_owned(),
        },
    }
}

fn refuse<T>(reason: impl Into<String>, action: &str) -> Result<T, MembersError> {
    Err(MembersError::Refused {
        reason: reason.into(),
        action: action.to_owned(),
    })
}

fn under_way() -> MembersError {
    MembersError::Unavailable {
        reason: "another membership change is in progress".to_owned(),
    }
}

fn no_member(id: u64) -> MembersError {
    MembersError::Refused {
        reason: format!("there is no member {id}"),
        action: "list the members with `regraft get members`".to_owned(),
    }
}

fn leads(leader: Option<u64>) -> String {
    match leader {
        Some(leader) => format!("member {leader} is the leader"),
        None => "there is no known leader".to_owned(),
    }
}

/// While this member leads: ends a change of voters that an earlier leader left half-done.
pub(crate) async fn follow(local: Arc<Local>, stop: CancellationToken) {
    let mut every = tokio::time::interval(CHORES_INTERVAL);
    every.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut seen = None;
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            _ = every.tick() => {}
        }
        let metrics = local.raft.metrics().borrow_watched().clone();
        let membership = &metrics.membership_config;
        let joint = membership.membership().get_joint_config();
        let half_done = match joint.as_slice() {
            _ if planted::has(Bug::HalfDoneStays) => None,
            [_, target] if local.leads().is_some() => Some((*membership.log_id(), target.clone())),
            _ => None,
        };
        // Seen twice: whoever began it is not about to end it.
        if let Some((_, target)) = half_done.as_ref().filter(|_| seen == half_done) {
            let ended = apply(&local.raft, Change::ReplaceAllVoters(target.clone()));
            match ended.await {
                Ok(()) => {
                    let voters: Vec<String> = target.iter().map(u64::to_string).collect();
                    let note = NoteMembers {
                        member: metrics.id,
                        reason: "MembersChangeEnded".to_owned(),
                        message: format!(
                            "what an earlier leader began: {} vote now",
                            voters.join(", ")
                        ),
                    };
                    enter(&local, &format!("member-{}", metrics.id), note).await;
                }
                Err(error) => tracing::debug!(%error, "cannot finish a membership change yet"),
            }
        }
        seen = half_done;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The answer of member 1 to a request to remove itself.
    #[track_caller]
    fn check(voters: &[u64], learners: &[u64], expected: &str) {
        let ids = voters.iter().chain(learners).copied();
        let known = Known {
            me: 1,
            voters: voters.iter().copied().collect(),
            addresses: ids
                .clone()
                .map(|id| (id, format!("eu-{id}:7101")))
                .collect(),
            behind: BTreeMap::new(),
            answering: ids.collect(),
        };
        let Err(MembersError::Refused { reason, action }) = known.remove(1) else {
            panic!("it is not refused");
        };
        assert_eq!(format!("{reason}: {action}"), expected);
    }

    #[test]
    fn the_leader_names_what_must_happen_before_it_leaves() {
        check(
            &[1],
            &[],
            "member 1 is the last member, and cannot be removed: to shut it down, stop `regraft serve`",
        );
        check(
            &[1],
            &[2],
            "member 1 is the only voter: add another voter first, with `regraft members add ID HOST:PORT`",
        );
        check(
            &[1, 2, 3],
            &[],
            "member 1 is the leader: make another member the leader first, with `regraft members lead ID`",
        );
    }
}
