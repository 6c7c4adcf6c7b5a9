//! What members report about their own abilities. Since format 6.
//!
//! The table is empty while every member can do its work. A member reports an ability that it lacks, and its peers then report
//! whether they have it.

use crate::audit;
use crate::command::{RejectionReason, Response};
use crate::machine::{Halt, rejected};
use crate::table;
use crate::transaction::Transaction;
use crate::view::View;

use regraft_model::ability::{Ability, Condition};
use regraft_model::{MemberId, Timestamp};
use serde::{Deserialize, Serialize};

/// Most changes in one command. With the longest names and causes, it takes 200 KiB.
pub const CHANGES_MAX: usize = 256;
/// Longest cause of a sickness: Raft carries little, and the member's log has the whole error.
pub const CAUSE_BYTES_MAX: usize = 400;

/// One member's condition in one ability.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AbilityReport {
    /// The member.
    pub member: MemberId,
    /// The ability.
    pub ability: Ability,
    /// The condition.
    pub condition: Condition,
    /// The log index that recorded this condition.
    pub index: u64,
    /// The time of that entry.
    pub since: Timestamp,
}

/// An ability that a member lacks although a peer has had it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sickness<'a> {
    /// The member.
    pub member: MemberId,
    /// The ability.
    pub ability: &'a Ability,
    /// The error of the member's probe.
    pub cause: &'a str,
    /// When it was recorded.
    pub since: Timestamp,
}

impl View {
    /// The reports of all members about one ability.
    pub fn reports_of(&self, ability: &Ability) -> impl Iterator<Item = &AbilityReport> + use<'_> {
        let all = self.abilities.get(ability).into_iter();
        all.flat_map(|reports| reports.values())
    }

    /// The report of one member about one ability.
    pub fn report_of(&self, member: MemberId, ability: &Ability) -> Option<&AbilityReport> {
        self.abilities.get(ability)?.get(&member)
    }

    /// The reports of all members about all abilities, the gravest kind first.
    pub fn ability_reports(&self) -> impl Iterator<Item = &AbilityReport> {
        self.abilities.values().flat_map(|reports| reports.values())
    }

    /// The sicknesses of all members, the gravest kind first.
    pub fn sicknesses(&self) -> impl Iterator<Item = Sickness<'_>> {
        self.ability_reports()
            .filter_map(|report| match &report.condition {
                Condition::Sick { cause } => Some(Sickness {
                    member: report.member,
                    ability: &report.ability,
                    cause,
                    since: report.since,
                }),
                Condition::Able { .. } | Condition::Failing => None,
            })
    }

    pub(crate) fn put_ability(&mut self, report: AbilityReport) {
        let reports = self.abilities.entry(report.ability.clone()).or_default();
        reports.insert(report.member, report);
    }

    /// Deletes the report under a key of [`table::prefix::ABILITIES`].
    pub(crate) fn delete_ability(&mut self, key: &str) {
        self.abilities.retain(|ability, reports| {
            if key.ends_with(&ability.subject) {
                reports.retain(|member, _| table::ability(*member, ability) != key);
            }
            !reports.is_empty()
        });
    }
}

/// Records the conditions of a member, and deletes those that it withdraws. The audit records each sickness and its end.
pub(crate) fn report(
    transaction: &mut Transaction<'_>,
    member: MemberId,
    changes: Vec<(Ability, Option<Condition>)>,
) -> Result<Response, Halt> {
    let is_too_long = |condition: &Option<Condition>| match condition {
        Some(Condition::Sick { cause }) => cause.len() > CAUSE_BYTES_MAX,
        _ => false,
    };
    if changes.len() > CHANGES_MAX || changes.iter().any(|(_, condition)| is_too_long(condition)) {
        let message = format!(
            "a member reports at most {CHANGES_MAX} abilities at once, with causes of at most {CAUSE_BYTES_MAX} bytes"
        );
        return Ok(rejected(RejectionReason::OutOfBounds, message));
    }
    let subject = format!("member/{member}");
    for (ability, condition) in changes {
        let key = table::ability(member, &ability);
        let before = transaction.get::<AbilityReport>(&key)?;
        let before = before.map(|report| report.condition);
        // A member that cannot apply the log repeats its report.
        if before == condition {
            continue;
        }
        let was_sick = before.as_ref().is_some_and(Condition::is_sick);
        let is_sick = condition.as_ref().is_some_and(Condition::is_sick);
        if is_sick && !was_sick {
            let message = format!("it cannot {ability}");
            audit::append(transaction, "MemberSick", &subject, message)?;
        } else if was_sick && !is_sick {
            let message = format!("it can {ability} again, or no longer needs to");
            audit::append(transaction, "MemberRecovered", &subject, message)?;
        }
        let Some(condition) = condition else {
            transaction.delete(key);
            continue;
        };
        let report = AbilityReport {
            member,
            ability,
            condition,
            index: transaction.index,
            since: transaction.now,
        };
        transaction.put(key, &report)?;
    }
    Ok(Response::Done)
}
