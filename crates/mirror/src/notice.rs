//! The turns of an incident, as Events on its workloads.
//!
//! An Event's name follows from the incident, the workload and the turn. So a second member finds it, and creates no other.

use super::text::{Audience, time};
use data_encoding::HEXLOWER;
use regraft_api::{Story, after_colon};
use regraft_model::incident::OutcomeKind;
use regraft_model::text::{one_line, printable, truncate};
use regraft_model::time::Timestamp;
use regraft_model::{ObjectKey, StepReason};
use regraft_state::record::Veto;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;

/// An older turn gets no Event. Kubernetes forgets Events after an hour, and they must not come back then.
const RECENT_MS: i64 = 10 * 60 * 1000;
/// Most workloads of one incident that get Events.
const WORKLOADS_MAX: usize = 20;
/// With the pointer to the incident, a message stays within the 1 KiB of `events.k8s.io`.
const MESSAGE_BYTES_MAX: usize = 850;
/// Bytes of the digest in a name.
const DIGEST_BYTES: usize = 8;

/// One Event to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Notice {
    pub(super) name: String,
    pub(super) workload: ObjectKey,
    pub(super) at: Timestamp,
    kind: Kind,
    pub(super) reason: &'static str,
    pub(super) message: String,
}

/// The `type` of an Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Normal,
    Warning,
}

/// When, how bad, the reason, and the message.
type Turn = (Timestamp, Kind, &'static str, String);

impl Notice {
    pub(super) fn is_recent(&self, now: Timestamp) -> bool {
        now.millis_since(self.at) <= RECENT_MS
    }

    /// A core Event, still without its object and its source.
    pub(super) fn event(&self) -> Value {
        let kind = match self.kind {
            Kind::Normal => "Normal",
            Kind::Warning => "Warning",
        };
        json!({
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": self.name},
            "type": kind,
            "reason": self.reason,
            "message": self.message,
            "firstTimestamp": time(self.at),
            "lastTimestamp": time(self.at),
            "count": 1,
        })
    }
}

/// Every turn so far, on each workload that the story names. A node gets none, because an Event needs a namespace.
pub(super) fn notices(story: &Story, veto: Option<&Veto>, audience: Audience<'_>) -> Vec<Notice> {
    let workloads: BTreeSet<&ObjectKey> = story
        .seen
        .iter()
        .map(|it| &it.workload)
        .filter(|it| !it.namespace.is_empty())
        .collect();
    let turns = [
        Some(opened(story, audience)),
        proposed(story),
        committed(story),
        ended(story, audience),
        vetoed_later(story, veto),
    ];
    let mut notices = Vec::new();
    for (at, kind, reason, message) in turns.into_iter().flatten() {
        let message = truncate(&printable(&one_line(&message)), MESSAGE_BYTES_MAX);
        let message = format!(
            "{}. See incident {}.",
            message.trim_end_matches('.'),
            story.id
        );
        let all = workloads.iter().take(WORKLOADS_MAX);
        notices.extend(all.map(|&workload| Notice {
            name: name(story, workload, reason, audience),
            workload: workload.clone(),
            at,
            kind,
            reason,
            message: message.clone(),
        }));
    }
    notices
}

/// Events of one second are listed by name, so the name begins with the incident and the turn's rank.
fn name(story: &Story, workload: &ObjectKey, reason: &str, audience: Audience<'_>) -> String {
    let rank = match reason {
        "IncidentOpened" => 1,
        "RepairProposed" => 2,
        "RepairCommitted" => 3,
        _ => 4,
    };
    let attempt = match story.attempts.len() {
        earlier @ 1.. if matches!(rank, 2 | 3) => format!(" {}", earlier + 1),
        _ => String::new(),
    };
    let digest = Sha256::digest(format!(
        "{} {workload} {reason}{attempt}",
        audience.installation
    ));
    format!(
        "{}.{rank}{}",
        story.id,
        HEXLOWER.encode(&digest[..DIGEST_BYTES])
    )
}

/// A cluster may join an incident long after another one opened it.
fn opened(story: &Story, audience: Audience<'_>) -> Turn {
    let joined = story.joined.get(audience.cluster);
    let at = joined.copied().unwrap_or(story.opened_at);
    let signal = story.class.signal();
    let kind = match signal.is_some_and(|it| it.is_routine() || it.is_quiet()) {
        true => Kind::Normal,
        false => Kind::Warning,
    };
    let message = format!("regraft opened an incident: {}", story.title);
    (at, kind, "IncidentOpened", message)
}

fn proposed(story: &Story) -> Option<Turn> {
    let repair = story.repair.as_ref()?;
    let newest = story
        .timeline
        .rsplit(|step| step.is(StepReason::NextRung))
        .next()?;
    let step = newest.iter().find(|step| step.is(StepReason::Proposed))?;
    let message = format!("regraft proposed \"{}\". {}", repair.subject, story.why);
    Some((step.at, Kind::Warning, "RepairProposed", message))
}

fn committed(story: &Story) -> Option<Turn> {
    let repair = story.repair.as_ref()?;
    let message = format!(
        "Commit {} {}. {} {}",
        repair.commit.as_ref()?.short(),
        repair.change,
        story.why,
        repair.decided_by
    );
    Some((
        repair.committed_at?,
        Kind::Normal,
        "RepairCommitted",
        message,
    ))
}

fn ended(story: &Story, audience: Audience<'_>) -> Option<Turn> {
    let (kind, reason) = match story.outcome? {
        OutcomeKind::Verified => (Kind::Normal, "RepairVerified"),
        OutcomeKind::Vetoed => (Kind::Warning, "RepairVetoed"),
        OutcomeKind::Escalated => (Kind::Warning, "IncidentEscalated"),
        OutcomeKind::Expired => (Kind::Warning, "IncidentExpired"),
        OutcomeKind::Unverified => (Kind::Warning, "RepairUnverified"),
        OutcomeKind::Recovered | OutcomeKind::Superseded => (Kind::Normal, "IncidentEnded"),
    };
    let kind = story.unresolved.map_or(kind, |_| Kind::Warning);
    let detail = after_colon(&audience.message(&story.detail));
    Some((
        story.ended_at?,
        kind,
        reason,
        format!("{}{detail}", story.headline),
    ))
}

/// People can also forbid a repair after its incident has ended.
fn vetoed_later(story: &Story, veto: Option<&Veto>) -> Option<Turn> {
    let veto = veto.filter(|_| story.outcome != Some(OutcomeKind::Vetoed))?;
    let message = story.repair.as_ref()?.forbid.clone();
    Some((veto.at, Kind::Warning, "RepairVetoed", message))
}
