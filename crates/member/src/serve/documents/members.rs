//! The members of the trio, as the answering one hears of them.

use crate::serve::member::Member;
use regraft_api::{Contact, MemberDocument, MemberRole, SicknessDocument};
use regraft_engine::CONFIRMED_MS;
use regraft_model::id::MemberId;
use regraft_replica::{Role, Status};
use regraft_state::view::View;

/// Said of who is in the configuration of the answering member only.
const NO_MEMBER: &str = "this peer is not in the Raft group; remove it from `peers`, or add it with `regraft members add`";

/// Every member of the configuration, and those of the trio besides.
pub(in crate::serve) fn members(view: &View, member: &Member, asked: Asked) -> Vec<MemberDocument> {
    let status = member.replica.status();
    let peers = member.peers();
    let mut ids: Vec<u64> = peers
        .iter()
        .map(|peer| peer.id.0)
        .chain(status.members.keys().copied())
        .collect();
    ids.sort_unstable();
    ids.dedup();
    let proof = proof(member, asked);
    ids.into_iter()
        .map(|id| {
            let peer = peers.iter().find(|peer| peer.id.0 == id);
            let (is_member, contact) = (is_member(&status, id), contact(&status, proof, id));
            MemberDocument {
                id: MemberId(id),
                role: role(&status, contact, id),
                address: peer
                    .map(|peer| &peer.raft)
                    .or_else(|| status.members.get(&id))
                    .cloned()
                    .unwrap_or_default(),
                admin: peer.and_then(|peer| peer.admin.clone()),
                behind: status.behind.get(&id).copied(),
                applied: (id == status.node_id).then_some(status.applied),
                contact,
                last_contact_ms: match id == status.node_id {
                    true => Some(0),
                    false => status.contact_ms.get(&id).copied().flatten(),
                },
                trouble: match is_member {
                    true => trouble_with(&status, proof, contact, id),
                    false => Some(NO_MEMBER.to_owned()),
                },
                answering: id == status.node_id,
                full_disk: status.full_disk.clone().filter(|_| id == status.node_id),
                sicknesses: SicknessDocument::of_member(view, MemberId(id)),
            }
        })
        .collect()
}

/// Before it knows its members, a member believes its configuration.
fn is_member(status: &Status, id: u64) -> bool {
    status.members.is_empty() || status.members.contains_key(&id)
}

/// Followers seldom contact each other, so an old error means nothing while there is proof of a majority.
fn trouble_with(status: &Status, proof: Proof, contact: Contact, id: u64) -> Option<String> {
    let is_old = contact == Contact::Unknown && proof == Proof::Fresh;
    status.troubles.get(&id).filter(|_| !is_old).cloned()
}

/// How fresh an answer was asked for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::serve) enum Asked {
    /// With proof that it is the majority's.
    WithProof,
    /// What the member has.
    AsItIs,
}

/// Whether this member has proof that its state is the majority's.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    Fresh,
    Old,
}

/// An answer that was asked for with proof has just had it.
pub(super) fn proof(member: &Member, asked: Asked) -> Proof {
    let now = regraft_process::clock::now();
    let age_ms = member.confirmed_at().map(|at| now.millis_since(at));
    match asked == Asked::WithProof || age_ms.is_some_and(|age_ms| age_ms <= CONFIRMED_MS) {
        true => Proof::Fresh,
        false => Proof::Old,
    }
}

/// What the answering member hears of a member.
fn contact(status: &Status, proof: Proof, id: u64) -> Contact {
    if id == status.node_id {
        return Contact::Reachable;
    }
    if !is_member(status, id) {
        return Contact::Unknown;
    }
    if status.role == Role::Leader {
        let silent_ms = status.contact_ms.get(&id).copied().flatten();
        let silent_ms = silent_ms.and_then(|ms| i64::try_from(ms).ok());
        return match silent_ms.is_some_and(|ms| ms <= CONFIRMED_MS) {
            true => Contact::Reachable,
            false => Contact::Unreachable,
        };
    }
    // Proof comes by way of the leader.
    match proof == Proof::Fresh && status.leader == Some(id) {
        true => Contact::Reachable,
        false => Contact::Unknown,
    }
}

/// What a member is, as far as it is heard of.
fn role(status: &Status, contact: Contact, id: u64) -> MemberRole {
    match contact {
        _ if !is_member(status, id) => MemberRole::None,
        _ if status.members.contains_key(&id) && !status.voters.contains(&id) => {
            MemberRole::Learner
        }
        Contact::Reachable if status.leader == Some(id) => MemberRole::Leader,
        Contact::Reachable => MemberRole::Follower,
        Contact::Unreachable | Contact::Unknown => MemberRole::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_member_is_what_the_answering_one_hears_of_it() {
        let status = |role, leader| Status {
            members: Default::default(),
            behind: Default::default(),
            node_id: 1,
            role,
            term: 3,
            leader,
            voters: [1, 2, 3].into(),
            applied: 0,
            last_log: 0,
            snapshot: 0,
            purged: 0,
            recovered: true,
            contact_ms: [(2, Some(40)), (3, Some(60_000)), (4, None)].into(),
            troubles: BTreeMap::new(),
            full_disk: None,
            fatal: None,
        };
        let told = |status: &Status, proof| {
            let told = [1, 2, 3, 4].map(|id| {
                let contact = contact(status, proof, id);
                format!("{} {contact}", role(status, contact, id))
            });
            told.join(", ")
        };
        let leads = status(Role::Leader, Some(1));
        assert_eq!(
            told(&leads, Proof::Fresh),
            "leader Reachable, follower Reachable, unknown Unreachable, unknown Unreachable"
        );
        let follows = status(Role::Follower, Some(2));
        assert_eq!(
            told(&follows, Proof::Fresh),
            "follower Reachable, leader Reachable, unknown Unknown, unknown Unknown"
        );
        assert_eq!(
            told(&follows, Proof::Old),
            "follower Reachable, unknown Unknown, unknown Unknown, unknown Unknown"
        );
        let alone = status(Role::Candidate, None);
        assert_eq!(
            told(&alone, Proof::Old),
            "follower Reachable, unknown Unknown, unknown Unknown, unknown Unknown"
        );
    }
}
