//! The members of the trio, as the answering one hears of them.

use crate::serve::member::Member;
use regraft_api::{Contact, MemberDocument, MemberRole, RoundTrip, SicknessDocument};
use regraft_engine::CONFIRMED_MS;
use regraft_model::id::MemberId;
use regraft_replica::{Report, Role, Status};
use regraft_state::view::View;
use std::collections::BTreeMap;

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
    let reports = member.replica.reports();
    let leaders = leaders_report(&status, &reports, proof);
    ids.into_iter()
        .map(|id| {
            let peer = peers.iter().find(|peer| peer.id.0 == id);
            let (is_member, contact) = (
                is_member(&status, id),
                contact(&status, &reports, proof, id),
            );
            let report = reports.get(&id);
            let round_trips = report.filter(|it| is_recent(it.age_ms)).into_iter();
            MemberDocument {
                id: MemberId(id),
                role: role(&status, contact, id),
                address: peer
                    .map(|peer| &peer.raft)
                    .or_else(|| status.members.get(&id))
                    .cloned()
                    .unwrap_or_default(),
                admin: peer.and_then(|peer| peer.admin.clone()),
                behind: leaders.and_then(|it| it.behind.get(&id).copied()),
                applied: (id == status.node_id).then_some(status.applied),
                contact,
                last_contact_ms: match id == status.node_id {
                    true => Some(0),
                    // A new leader has never heard from a dead member, but this one may have.
                    false => (leaders.and_then(|it| it.silent_ms.get(&id).copied()))
                        .or(report.map(|it| it.age_ms).filter(|ms| !is_recent(*ms))),
                },
                trouble: match is_member {
                    true => trouble_with(&status, proof, id),
                    false => Some(NO_MEMBER.to_owned()),
                },
                answering: id == status.node_id,
                full_disk: status.full_disk.clone().filter(|_| id == status.node_id),
                sicknesses: SicknessDocument::of_member(view, MemberId(id)),
                runs_in: report.and_then(|it| it.runs_in.clone()),
                network: report.and_then(|it| it.network),
                round_trips: round_trips
                    .flat_map(|it| &it.round_trips_ms)
                    .map(|(to, ms)| RoundTrip {
                        to: MemberId(*to),
                        ms: *ms,
                    })
                    .collect(),
            }
        })
        .collect()
}

/// Before it knows its members, a member believes its configuration.
fn is_member(status: &Status, id: u64) -> bool {
    status.members.is_empty() || status.members.contains_key(&id)
}

/// Followers seldom ask each other for anything, so an old error means nothing while there is proof of a majority.
fn trouble_with(status: &Status, proof: Proof, id: u64) -> Option<String> {
    let is_old = status.role != Role::Leader && status.leader != Some(id) && proof == Proof::Fresh;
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

fn is_recent(age_ms: u64) -> bool {
    age_ms <= CONFIRMED_MS.unsigned_abs()
}

/// The leader's view of the others, which all members show while they are in contact with it.
fn leaders_report<'a>(
    status: &Status,
    reports: &'a BTreeMap<u64, Report>,
    proof: Proof,
) -> Option<&'a Report> {
    let report = reports.get(&status.leader?)?;
    // A member that was elected after its last report has listed nobody.
    let is_current =
        proof == Proof::Fresh && is_recent(report.age_ms) && !report.silent_ms.is_empty();
    (status.role == Role::Leader || is_current).then_some(report)
}

/// Whether a member answers the leader, or else the pings of this one.
fn contact(status: &Status, reports: &BTreeMap<u64, Report>, proof: Proof, id: u64) -> Contact {
    // Proof comes by way of the leader.
    if id == status.node_id || (proof == Proof::Fresh && status.leader == Some(id)) {
        return Contact::Reachable;
    }
    if !is_member(status, id) {
        return Contact::Unknown;
    }
    let silent_ms = match (leaders_report(status, reports, proof), reports.get(&id)) {
        (Some(leaders), _) => leaders.silent_ms.get(&id).copied(),
        (None, Some(own)) => Some(own.age_ms),
        (None, None) => return Contact::Unknown,
    };
    match silent_ms.is_some_and(is_recent) {
        true => Contact::Reachable,
        false => Contact::Unreachable,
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
            contact_ms: BTreeMap::new(),
            troubles: BTreeMap::new(),
            full_disk: None,
            fatal: None,
        };
        let report = |age_ms, silent_ms: &[(u64, u64)]| Report {
            age_ms,
            silent_ms: silent_ms.iter().copied().collect(),
            ..Report::default()
        };
        let told = |status: &Status, proof, reports: Vec<(u64, Report)>| {
            let reports = BTreeMap::from_iter(reports);
            let told = [1, 2, 3, 4].map(|id| {
                let contact = contact(status, &reports, proof, id);
                format!("{} {contact}", role(status, contact, id))
            });
            told.join(", ")
        };
        let leads = status(Role::Leader, Some(1));
        assert_eq!(
            told(
                &leads,
                Proof::Fresh,
                vec![(1, report(0, &[(2, 40), (3, 60_000)]))]
            ),
            "leader Reachable, follower Reachable, unknown Unreachable, unknown Unreachable"
        );
        let follows = status(Role::Follower, Some(2));
        assert_eq!(
            told(
                &follows,
                Proof::Fresh,
                vec![(2, report(900, &[(1, 40), (3, 40), (4, 60_000)]))]
            ),
            "follower Reachable, leader Reachable, follower Reachable, unknown Unreachable"
        );
        assert_eq!(
            told(&follows, Proof::Fresh, vec![]),
            "follower Reachable, leader Reachable, unknown Unknown, unknown Unknown",
            "earlier versions send no reports"
        );
        let alone = status(Role::Candidate, None);
        assert_eq!(
            told(
                &alone,
                Proof::Old,
                vec![(2, report(900, &[])), (3, report(60_000, &[]))]
            ),
            "follower Reachable, follower Reachable, unknown Unreachable, unknown Unknown"
        );
    }
}
