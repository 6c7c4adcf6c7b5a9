//! Pages that only this member's engine sees. A memo brings each to the leader, which sends it once for all members.

use super::{FAULTS, direct};
use crate::serve::member::Member;
use crate::serve::memos::{self, Unwritten};
use regraft_model::time::Timestamp;
use regraft_notify::{MemberFault, Style, Subjects, Words};
use regraft_process::clock;
use regraft_state::store::ReadError;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;

/// Most faults at a time. More of them have one cause, and the log has them all.
const FAULTS_MAX: usize = 32;
/// A fault that goes on renews its memo this often.
const RENEW_MS: i64 = 300_000;
/// Pause between two rounds: the engine may report a fault every second.
const ROUND_GAP: Duration = Duration::from_secs(5);

/// The faults that wait for [`relay`]. Clones share them.
#[derive(Clone, Default)]
pub(in crate::serve) struct MemberFaults(Arc<(Mutex<BTreeMap<String, MemberFault>>, Notify)>);

impl MemberFaults {
    /// Takes a fault of the engine. It never waits.
    pub(in crate::serve) fn report(&self, subject: &str, message: &str) {
        let words = Words {
            headline: format!("A member of regraft needs attention: {subject}"),
            why: message.to_owned(),
            next: "someone must follow the steps for this message under \"What pages a person\" in docs/run/troubleshooting.md."
                .to_owned(),
            ..Words::default()
        };
        self.report_in(subject, &words);
    }

    /// Takes a fault that brings its own words. It never waits.
    pub(in crate::serve) fn report_in(&self, subject: &str, words: &Words) {
        self.keep(MemberFault::new(subject, words, clock::now()));
    }

    fn keep(&self, fault: MemberFault) {
        let mut waiting = self.waiting();
        if waiting.len() < FAULTS_MAX {
            waiting.entry(fault.key.clone()).or_insert(fault);
        }
        self.0.1.notify_one();
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<String, MemberFault>> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Stores each fault for the leader. If that fails, this member sends it, once to each receiver.
pub(super) async fn relay(member: Arc<Member>) {
    // By fault and receiver, with the newest report.
    let mut delivered: BTreeMap<(String, String), Timestamp> = BTreeMap::new();
    loop {
        member.faults.0.1.notified().await;
        let faults = std::mem::take(&mut *member.faults.waiting());
        delivered.retain(|_, at| clock::now() < at.plus(MemberFault::QUIET));
        for (key, mut fault) in faults {
            let reported = fault.clone();
            fault.words.why = format!("Member {}: {}", member.config.member, fault.words.why);
            if store(&member, &fault).await.is_ok() {
                continue;
            }
            let mut due = Vec::new();
            for receiver in &member.config.notifications {
                let delivered_at = delivered.get_mut(&(key.clone(), receiver.name.clone()));
                if is_due(delivered_at, receiver.channel.style(), fault.seen_at) {
                    due.push(receiver);
                }
            }
            let outcomes = direct::send(&member.config.cluster, due, &fault).await;
            let is_whole = outcomes.iter().all(|(_, is_delivered)| *is_delivered);
            let reached = outcomes
                .into_iter()
                .filter(|(_, is_delivered)| *is_delivered);
            delivered.extend(reached.map(|(name, _)| ((key.clone(), name), fault.seen_at)));
            if !is_whole && clock::now() < fault.seen_at.plus(MemberFault::QUIET) {
                member.faults.keep(reported);
            }
        }
        clock::pause(ROUND_GAP).await;
    }
}

/// Whether a receiver needs a fault that no memo carries. It gets it once, but Alertmanager would end the alert after an hour.
pub(super) fn is_due(
    delivered_at: Option<&mut Timestamp>,
    style: Style,
    seen_at: Timestamp,
) -> bool {
    match delivered_at {
        Some(at) if style == Style::Alerts => seen_at.millis_since(*at) >= RENEW_MS,
        Some(at) => {
            *at = seen_at;
            false
        }
        None => true,
    }
}

/// The faults of all members. The leader deletes those that nobody reports any more.
pub(super) async fn standing(member: &Member) -> Result<Subjects, ReadError> {
    let mut subjects = Subjects::new();
    for (memo, kept) in memos::list::<serde_json::Value>(member, FAULTS)? {
        let fault = serde_json::from_value::<MemberFault>(kept.value).ok();
        let is_standing =
            |it: &MemberFault| clock::now().0 < it.seen_at.plus(MemberFault::QUIET).0 + RENEW_MS;
        if let Some(fault) = fault.filter(is_standing) {
            subjects.insert(fault.key.clone(), fault.subject());
        } else if let Err(error) = memos::delete(member, &memo, kept.revision).await {
            tracing::debug!(%error, memo, "cannot delete the record of a resolved fault");
        }
    }
    Ok(subjects)
}

async fn store(member: &Member, fault: &MemberFault) -> Result<(), Unwritten> {
    let unreadable = |error: ReadError| Unwritten::Failed(error.to_string());
    if member.leads() {
        // A leader that cannot read the state notifies nobody.
        member.follow().map_err(unreadable)?;
    }
    let memo = format!("{FAULTS}{}", fault.key);
    let known = memos::get::<MemberFault>(member, &memo).map_err(unreadable)?;
    let is_covered = match &known {
        Some(known) => fault.seen_at.millis_since(known.value.seen_at) < RENEW_MS,
        None => {
            memos::list::<IgnoredAny>(member, FAULTS)
                .map_err(unreadable)?
                .len()
                >= FAULTS_MAX
        }
    };
    if is_covered {
        return Ok(());
    }
    match memos::put(member, &memo, known.map(|it| it.revision), fault).await {
        // Another member has the same fault.
        Ok(_) | Err(Unwritten::Changed) => Ok(()),
        Err(failed) => Err(failed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_without_a_memo_rings_once_and_stays_alive_in_alertmanager() {
        for (style, expected) in [(Style::Pager, None), (Style::Alerts, Some(5))] {
            let mut delivered_at = Timestamp(0);
            let again = (1..120)
                .find(|minute| is_due(Some(&mut delivered_at), style, Timestamp(minute * 60_000)));
            assert_eq!(again, expected);
        }
    }
}
