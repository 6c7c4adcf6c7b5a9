//! The members of a trio.

use regraft_model::ability::AbilityKind;
use regraft_model::id::{ClusterName, MemberId};
use regraft_model::network::Network;
use regraft_model::time::Timestamp;
use regraft_model::words;
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One member.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberDocument {
    /// Its id.
    pub id: MemberId,
    /// What it is in the trio.
    pub role: MemberRole,
    /// Where the other members reach it.
    pub address: String,
    /// Where people reach it.
    pub admin: Option<String>,
    /// Entries of the leader's log that it lacks, when the answering member can tell.
    #[serde(default)]
    pub behind: Option<u64>,
    /// Log index it is known to have, when the answering member can tell.
    pub applied: Option<u64>,
    /// Whether it is heard of, as far as the answering member can tell.
    #[serde(default)]
    pub contact: Contact,
    /// The time since the leader last heard of it.
    pub last_contact_ms: Option<u64>,
    /// What stood against the answering member's last try to reach it, until it answers again.
    #[serde(default)]
    pub trouble: Option<String>,
    /// Whether it is the answering member.
    pub answering: bool,
    /// What its disk has no room for, so that it accepts nothing; only it knows.
    #[serde(default)]
    pub full_disk: Option<String>,
    /// What it cannot do although another member can, the gravest first. Its affected work goes to other members.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sicknesses: Vec<SicknessDocument>,
    /// The Kubernetes cluster that it runs in, if its configuration says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs_in: Option<ClusterName>,
    /// Its setting `network`; absent if it has never answered, or runs an earlier version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<Network>,
    /// The round trips that it measures to the other members.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub round_trips: Vec<RoundTrip>,
}

/// The shortest round trip to a member within the last ten seconds.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoundTrip {
    /// That member.
    pub to: MemberId,
    /// In milliseconds.
    pub ms: u64,
}

/// Something that a member cannot do although another member can.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SicknessDocument {
    /// The kind of ability that it lacks.
    pub ability: AbilityKind,
    /// The cluster or the repository; empty for the disk.
    pub subject: String,
    /// When it was recorded.
    pub since: Timestamp,
    /// What the member cannot do, and why. It follows the member's name.
    pub message: String,
    /// What to do about it.
    pub next: String,
}

impl SicknessDocument {
    /// The sicknesses of one member.
    #[must_use]
    pub fn of_member(view: &View, member: MemberId) -> Vec<Self> {
        let own = view
            .sicknesses()
            .filter(|sickness| sickness.member == member);
        let own = Vec::from_iter(own);
        // A fetch writes to the disk, so a full one explains the other failures.
        let disk = own.iter().find(|it| it.ability.kind == AbilityKind::Disk);
        own.iter()
            .map(|sickness| Self {
                ability: sickness.ability.kind,
                subject: sickness.ability.subject.clone(),
                since: sickness.since,
                message: format!("cannot {}: {}", sickness.ability, sickness.cause),
                next: disk.unwrap_or(sickness).ability.next_action().to_owned(),
            })
            .collect()
    }
}

words! {
    /// What a member is in the trio.
    pub enum MemberRole {
        /// It decides the order of the log.
        Leader => "leader",
        /// It has a vote, and follows.
        Follower => "follower",
        /// It gets the log, and has no vote.
        Learner => "learner",
        /// Nothing is heard of it.
        Unknown => "unknown",
        /// The answering member's configuration names it, and it is no member: not any more, or not yet.
        None => "none",
    }
}

words! {
    /// Whether a member is heard of.
    #[derive(Default)]
    pub enum Contact {
        /// The answering member has no word of it, as when it runs an earlier version.
        #[default]
        Unknown => "Unknown",
        /// It answers.
        Reachable => "Reachable",
        /// It has not answered for three seconds.
        Unreachable => "Unreachable",
    }
}
