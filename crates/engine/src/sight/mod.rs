//! Finds the blind spots of a target: the sources that regraft had for it, and that give no evidence now.
//!
//! ```text
//! connection, watches ─┐
//! remote, head ────────┼─ Loss ── outlasts its patience ─┐
//! synthetic checks ────┤                                 │
//! deployer's object ───┘                                 ├─> blind spots ─> status ─> `Sight` of every reader
//! readings of metrics ── `metrics` ──────────────────────┘                     └────> `announce`, notifications
//! ```
//!
//! Guarantees: a blind spot keeps its start through restarts and moves, and ends only on evidence or by a person's decision. A
//! source that a target never had is no blind spot. Nothing is recorded before all members read format 6.
//! Assumptions: the Git edge ends a fetch that hangs with an error.

mod announce;
mod checks;
mod gap;
mod metrics;

pub(crate) use announce::Announcer;

use crate::cache::Connection;
use crate::{Feature, Outbox, Target};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::sight::{BlindSpot, EvidenceSource, SourceFault};
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::{Evidence, Seconds, SyncReason, Timestamp};
use regraft_state::sight::WARN_AFTER;

/// How long a source may take for its first answer, or for a new commit.
pub(crate) const SLOW_AFTER: Seconds = Seconds(60);

/// A source gives no evidence at this moment.
#[derive(Clone, Debug)]
pub(crate) struct Loss {
    fault: SourceFault,
    message: String,
    /// It is a blind spot once it has lasted for this time. An error needs none.
    patience: Seconds,
}

/// Follows the sources of one target. All of its state can be lost.
#[derive(Debug, Default)]
pub(crate) struct SourceTracker {
    /// The losses that are no blind spots yet, at most one for each source.
    waits: Vec<Wait>,
}

#[derive(Debug)]
struct Wait {
    source: EvidenceSource,
    /// Another message is another wait: the source has moved on.
    message: String,
    since: Timestamp,
}

impl Loss {
    /// The message names the source.
    pub(crate) fn new(fault: SourceFault, message: &str) -> Self {
        Self {
            fault,
            message: truncate(&redact(&one_line(message)), Evidence::MAX_TEXT_BYTES),
            patience: Seconds(0),
        }
    }

    /// The same for something that is normal for a while.
    pub(crate) fn after(self, patience: Seconds) -> Self {
        Self { patience, ..self }
    }

    pub(crate) fn into_blind_spot(self, source: EvidenceSource, since: Timestamp) -> BlindSpot {
        BlindSpot {
            source,
            fault: self.fault,
            since,
            message: self.message,
            workloads: Vec::new(),
        }
    }
}

impl SourceTracker {
    /// Gives a status its blind spots, and draws the consequences of a gap in its metrics. `deployer` is the follower's finding.
    pub(crate) fn follow(
        &mut self,
        target: Target<'_>,
        (before, status): (&TargetStatus, &mut TargetStatus),
        deployer: Option<Loss>,
        out: &mut Outbox,
    ) {
        if !target.state.supports(Feature::Sight) {
            return;
        }
        let mut record = gap::recall(target, before);
        record
            .missed_failure
            .take_if(|_| before.applied != status.applied);
        let mut spots = Vec::new();
        if is_attended(target, status) {
            let losses = [
                (
                    EvidenceSource::Cluster,
                    cluster_loss(target, status, deployer.as_ref()),
                ),
                (EvidenceSource::Git, git_loss(target, status)),
                (EvidenceSource::Deployer, deployer),
                (EvidenceSource::Checks, checks::loss(target, before)),
            ];
            for (source, loss) in losses {
                // A retirement lasts until the source gives evidence again. Its next loss is a new one.
                if loss.is_none() && status.is_seen() && !is_hidden(target, source, status) {
                    record.retired.retain(|retired| *retired != source);
                }
                if record.retired.contains(&source) {
                    continue;
                }
                match self.blind_spot(target, (before, status), (source, loss), out) {
                    Some(spot) if is_retired(target, &spot) => record.retired.push(source),
                    spot => spots.extend(spot),
                }
            }
            let known = before.blind_spot(EvidenceSource::Metrics);
            spots.extend(metrics::blind_spot(target, status, known, &mut record));
            if !status.is_seen() {
                drop_effects_of_lost_cluster(&mut spots);
            }
        } else {
            self.waits.clear();
        }
        status.blind_spots = spots;
        status.sight_record = Some(Box::new(record));
        gap::withdraw_verdict(status);
        gap::mark_onsets(target, status);
    }

    /// The blind spot that a loss begins or continues.
    fn blind_spot(
        &mut self,
        target: Target<'_>,
        (before, status): (&TargetStatus, &TargetStatus),
        (source, loss): (EvidenceSource, Option<Loss>),
        out: &mut Outbox,
    ) -> Option<BlindSpot> {
        let (now, known) = (target.now, before.blind_spot(source));
        let index = self.waits.iter().position(|wait| wait.source == source);
        let wait = index.map(|index| self.waits.swap_remove(index));
        let Some(loss) = loss else {
            return known.filter(|_| is_hidden(target, source, status)).cloned();
        };
        let is_error = loss.patience == Seconds(0);
        match known {
            Some(known) if is_error => Some(loss.into_blind_spot(source, known.since.min(now))),
            // Each new attempt begins with a wait. The last error says more.
            Some(known) => Some(known.clone()),
            None if !before.is_seen() && status.applied.is_none() => None,
            None if is_error => Some(loss.into_blind_spot(source, now)),
            None => {
                let same = wait.filter(|wait| wait.message == loss.message);
                let since = same.map_or(now, |wait| wait.since.min(now));
                let (due, message) = (since.plus(loss.patience), loss.message.clone());
                self.waits.push(Wait {
                    source,
                    message,
                    since,
                });
                if now < due {
                    out.queue.add_at(target.key, due);
                    return None;
                }
                Some(loss.into_blind_spot(source, since))
            }
        }
    }
}

/// Metrics and checks often fail a moment before regraft notices that their whole cluster is gone. That is one loss, with one page.
fn drop_effects_of_lost_cluster(spots: &mut Vec<BlindSpot>) {
    let cluster = spots
        .iter()
        .find(|spot| spot.source == EvidenceSource::Cluster);
    if let Some(lost_at) = cluster.map(|spot| spot.since) {
        spots.retain(|spot| {
            let is_measured = matches!(
                spot.source,
                EvidenceSource::Metrics | EvidenceSource::Checks
            );
            !is_measured || spot.since.plus(WARN_AFTER) <= lost_at
        });
    }
}

/// Whether the newest reading of metrics or checks changes what a target has reported.
pub(crate) fn has_news(target: Target<'_>) -> bool {
    let Some(reported) = target.reported() else {
        return false;
    };
    let Some(before) = reported.sight_record.as_deref() else {
        return false;
    };
    if !is_attended(target, reported) {
        return false;
    }
    let (known, mut record) = (reported.blind_spot(EvidenceSource::Metrics), before.clone());
    let spot = metrics::blind_spot(target, reported, known, &mut record);
    let had_lost_checks = reported.blind_spot(EvidenceSource::Checks).is_some()
        || before.retired.contains(&EvidenceSource::Checks);
    spot.as_ref() != known
        || record != *before
        || checks::loss(target, reported).is_some() != had_lost_checks
}

/// A suspended target is a person's concern, and one that has left Git has no release to verify.
fn is_attended(target: Target<'_>, status: &TargetStatus) -> bool {
    status.sync.state != SyncState::Suspended && !target.is_retiring()
}

/// Whether the absence of a loss proves nothing, because regraft cannot look at the source.
fn is_hidden(target: Target<'_>, source: EvidenceSource, status: &TargetStatus) -> bool {
    match source {
        EvidenceSource::Deployer => !status.is_seen(),
        EvidenceSource::Checks => checks::are_unread(target, status),
        EvidenceSource::Cluster | EvidenceSource::Git | EvidenceSource::Metrics => false,
    }
}

fn is_retired(target: Target<'_>, spot: &BlindSpot) -> bool {
    target.application().is_some_and(|application| {
        let place = spot.source.place(application, &target.key.cluster);
        target.state.is_retired(spot, place, &application.name)
    })
}

/// The cluster of a target. `deployer` explains a status that is unknown because of the deployer's own objects.
fn cluster_loss(
    target: Target<'_>,
    status: &TargetStatus,
    deployer: Option<&Loss>,
) -> Option<Loss> {
    let cluster = &target.key.cluster;
    let slow = || {
        let message = format!("the cluster {cluster} does not answer in time");
        Loss::new(SourceFault::Failing, &message).after(SLOW_AFTER)
    };
    let stale = |cause: &str| {
        let message = format!("regraft's view of the cluster {cluster} is out of date: {cause}");
        Loss::new(SourceFault::Stale, &message)
    };
    let Some(observed) = target.observed else {
        return Some(slow());
    };
    match &observed.connection {
        Connection::Unknown => Some(slow()),
        Connection::Lost { reason } => {
            let message = format!("regraft cannot reach the cluster {cluster}: {reason}");
            Some(Loss::new(SourceFault::Failing, &message))
        }
        Connection::Up { .. } if status.is_seen() || deployer.is_some() => None,
        Connection::Up { .. } if status.sync.is(SyncReason::Listing) => Some(slow()),
        Connection::Up { .. } if status.sync.is(SyncReason::KindUnseen) => {
            Some(stale(&status.sync.message))
        }
        Connection::Up { .. } => match observed.pod_cache_gap() {
            Some(_) if status.workloads == 0 => None,
            Some(gap) if gap.is_listing() => Some(slow()),
            Some(gap) => Some(stale(&gap.message)),
            None => None,
        },
    }
}

/// The repository of a target: the leader cannot fetch it, or this member cannot read the head that the leader has recorded.
fn git_loss(target: Target<'_>, status: &TargetStatus) -> Option<Loss> {
    let repository = &target.application()?.repository;
    if let Some(lost) = target.state.lost_remotes.get(repository) {
        return Some(Loss::new(lost.fault, &lost.message));
    }
    let head = target.state.heads.get(repository)?;
    let tracked = target.sources.tracked.get(repository)?;
    let is_awaited = tracked.unreadable.is_some() || status.sync.is(SyncReason::RevisionNotRead);
    (is_awaited && tracked.revision() != Some(&head.revision)).then(|| {
        let message = format!(
            "regraft has not been able to read the newest commit of the repository {repository}"
        );
        Loss::new(SourceFault::Stale, &message).after(SLOW_AFTER)
    })
}
