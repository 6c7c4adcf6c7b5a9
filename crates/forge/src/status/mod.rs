//! Commit statuses: `regraft` for all applications of a head, and `regraft/NAME` for each.
//!
//! Guarantees: a target counts only once it has applied the head's own inputs, so an older commit's health never makes a
//! new one green. A status is written only when its state changes.

mod board;

pub use board::{Board, Budget, STATUSES_MAX, Write};

use crate::text::markdown::plain;
use regraft_api::{ExplainedState, TargetState};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::health::Health;
use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::source::{Revision, TreeId};
use regraft_model::text::counted;

/// The context of the summary, and the start of all others.
pub const SUMMARY: &str = "regraft";
/// GitHub refuses more than 140 characters.
const DESCRIPTION_BYTES_MAX: usize = 135;

/// How a commit does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// Applied and healthy.
    Success,
    /// Another commit followed before there was a verdict.
    Replaced,
    /// Not applied or not healthy yet.
    Pending,
    /// It cannot be applied, or the application is failing.
    Failure,
}

impl State {
    /// A higher rank is worse.
    const fn rank(self) -> u8 {
        match self {
            Self::Success => 0,
            Self::Replaced => 1,
            Self::Pending => 2,
            Self::Failure => 3,
        }
    }
}

/// One line under a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Its name.
    pub context: String,
    /// Its state.
    pub state: State,
    /// One short sentence.
    pub description: String,
    /// A page of the dashboard.
    pub link: Option<String>,
}

/// An application at a head.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Its status, without a link.
    pub status: Status,
    /// Whether the head changed it.
    pub is_changed: bool,
    /// Whether regraft has lost a source of evidence for it. That withdraws a success, as a mere rollout does not.
    pub has_blind_spot: bool,
}

impl Status {
    pub(crate) fn new(context: String, state: State, description: &str) -> Self {
        // GitHub refuses characters of four bytes.
        let description = description.replace(|c: char| c.len_utf8() == 4, "?");
        Self {
            context,
            state,
            description: plain(&description, DESCRIPTION_BYTES_MAX),
            link: None,
        }
    }
}

/// [`verdict_by`] for a caller that has only statuses, and no incidents.
#[must_use]
pub fn verdict(
    name: &ApplicationName,
    head: (&Revision, Option<&TreeId>),
    targets: &[(&ClusterName, Option<&TargetStatus>)],
) -> Verdict {
    verdict_by(name, head, targets, ExplainedState::of_status)
}

/// Judges an application by its worst cluster. `inputs` is absent if the head lacks its folder.
#[must_use]
pub fn verdict_by(
    name: &ApplicationName,
    (head, inputs): (&Revision, Option<&TreeId>),
    targets: &[(&ClusterName, Option<&TargetStatus>)],
    state_of: impl Fn(&TargetStatus) -> ExplainedState,
) -> Verdict {
    let judged = targets.iter().map(|(cluster, status)| match status {
        Some(status) => (cluster, judge(status, state_of(status), inputs)),
        None => (
            cluster,
            (
                State::Pending,
                "no member has reported its status yet".to_owned(),
            ),
        ),
    });
    let (state, description) = match judged.rev().max_by_key(|(_, (state, _))| state.rank()) {
        Some((cluster, (state, why))) if state != State::Success => {
            (state, format!("{cluster}: {why}"))
        }
        _ => (
            State::Success,
            format!("healthy in {}", counted(targets.len(), "cluster")),
        ),
    };
    let is_changed = targets.iter().any(|(_, status)| {
        let applied = status.and_then(|it| it.applied.as_ref());
        applied.is_none_or(|it| Some(&it.tree) != inputs || it.revision == *head)
    });
    Verdict {
        status: Status::new(format!("{SUMMARY}/{name}"), state, &description),
        is_changed,
        has_blind_spot: targets
            .iter()
            .any(|(_, status)| status.is_some_and(|status| !status.blind_spots.is_empty())),
    }
}

/// The status of all applications. `problem` is the first mistake in the head's configuration.
#[must_use]
pub fn summary(verdicts: &[Verdict], problem: Option<&str>) -> Status {
    let states = verdicts.iter().map(|verdict| verdict.status.state);
    let state = states
        .max_by_key(|state| state.rank())
        .unwrap_or(State::Success);
    let worst = verdicts.iter().filter(|it| it.status.state == state);
    let names: Vec<&str> = worst
        .filter_map(|it| Some(it.status.context.split_once('/')?.1))
        .collect();
    let all = counted(verdicts.len(), "application");
    let (state, description) = match (problem, state) {
        (Some(problem), _) => (State::Failure, problem.to_owned()),
        (None, State::Success) => (state, format!("{all} healthy")),
        (None, State::Failure) => (
            state,
            format!("{} of {all} failed: {}", names.len(), names.join(", ")),
        ),
        (None, _) => (state, format!("waiting for {}", names.join(", "))),
    };
    Status::new(SUMMARY.to_owned(), state, &description)
}

fn judge(
    status: &TargetStatus,
    explained: ExplainedState,
    inputs: Option<&TreeId>,
) -> (State, String) {
    let has_inputs = status
        .applied
        .as_ref()
        .is_some_and(|it| Some(&it.tree) == inputs);
    let ExplainedState { state, message, .. } = explained;
    let (sync, health) = (status.sync.message.clone(), status.health_message.clone());
    match status.sync.state {
        _ if status.is_held() && !has_inputs => (State::Pending, sync),
        SyncState::Blocked => (State::Failure, sync),
        SyncState::Synced if !has_inputs => (State::Pending, "not applied yet".to_owned()),
        _ if !has_inputs => (State::Pending, sync),
        _ if state == TargetState::Failing => (State::Failure, message),
        _ if state.corrects(status.sync.state, status.health) => (State::Pending, message),
        SyncState::Unreachable | SyncState::Unknown => (State::Pending, sync),
        _ if status.unfinished.is_some() => (State::Pending, sync),
        _ if matches!(status.health, Health::Healthy | Health::Suspended) => {
            (State::Success, String::new())
        }
        _ => (State::Pending, health),
    }
}
