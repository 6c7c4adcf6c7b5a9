//! How a question is refused: a stable word, the reason, one next action.

use crate::serve::propose::{Undecided, UndecidedKind};
use axum::http::StatusCode;
use prost::Message as _;
use regraft_model::id::IncidentId;
use regraft_render::did_you_mean;
use regraft_replica::{BackupError, BarrierError, MembersError};
use regraft_state::command::{Rejection, RejectionReason};
use regraft_state::store::ReadError;
use regraft_wire::admin::v1 as wire;
use tonic::{Code, Status};

/// An election takes a second; what lasts is a lost quorum.
const NO_LEADER_ACTION: &str = "try again in a second. If the error persists, the members have lost their quorum: find the missing members with `regraft get members --stale`, and start them";
const AFTER_HALT_ACTION: &str = "use another member, and check this member's log";

/// A question that is not answered.
#[derive(Clone, Debug)]
pub(in crate::serve) struct Refusal {
    code: Code,
    reason: String,
    message: String,
    action: String,
}

impl Refusal {
    pub(super) fn not_found(message: String, action: impl Into<String>) -> Self {
        Self::new(Code::NotFound, "NotFound", message, action)
    }

    /// Nothing has this name. The message suggests the closest known one.
    pub(super) fn unknown<'a>(
        what: &str,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
        action: impl Into<String>,
    ) -> Self {
        let meant = did_you_mean(name, known);
        Self::not_found(format!("there is no {what} `{name}`{meant}"), action)
    }

    pub(super) fn forbidden(message: String, action: impl Into<String>) -> Self {
        Self::new(Code::PermissionDenied, "Forbidden", message, action)
    }

    pub(super) fn invalid(message: impl Into<String>, action: impl Into<String>) -> Self {
        Self::new(Code::InvalidArgument, "Invalid", message.into(), action)
    }

    pub(super) fn suspended(message: String, action: impl Into<String>) -> Self {
        Self::new(Code::FailedPrecondition, "Suspended", message, action)
    }

    pub(super) fn ambiguous(message: String, action: impl Into<String>) -> Self {
        Self::new(
            Code::FailedPrecondition,
            "AmbiguousApplication",
            message,
            action,
        )
    }

    /// The same, with the incident that it is about in what comes next.
    pub(super) fn about(mut self, incident: &IncidentId) -> Self {
        let look = format!("`regraft describe incident {incident}`");
        match self.reason.as_str() {
            "WrongPhase" => self.action = format!("see {look}"),
            "DiffChanged" => {
                self.action =
                    format!("review the current diff with {look}, and pass its hash to --diff");
            }
            _ => {}
        }
        self
    }

    pub(super) fn failed(message: String) -> Self {
        Self::new(
            Code::Internal,
            "Failed",
            message,
            "see the member's log for details",
        )
    }

    /// The request is well-formed, but the state of things does not allow it.
    pub(super) fn not_possible(reason: &str, message: String, action: impl Into<String>) -> Self {
        Self::new(Code::FailedPrecondition, reason, message, action)
    }

    /// Whether the member that knows the answer could not be asked.
    pub(super) fn is_unseen(&self) -> bool {
        self.reason == "Unseen"
    }

    /// The refusal of another member; none if the call itself failed.
    pub(super) fn of_peer(status: &Status) -> Option<Self> {
        let problem =
            <regraft_wire::admin::v1::Problem as prost::Message>::decode(status.details()).ok();
        let problem = problem.filter(|problem| !problem.reason.is_empty())?;
        Some(Self::new(
            status.code(),
            &problem.reason,
            problem.message,
            problem.action,
        ))
    }

    fn new(code: Code, reason: &str, message: String, action: impl Into<String>) -> Self {
        Self {
            code,
            reason: reason.to_owned(),
            message,
            action: action.into(),
        }
    }
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        let problem = wire::Problem {
            reason: refusal.reason,
            message: refusal.message.clone(),
            action: refusal.action,
        };
        Status::with_details(
            refusal.code,
            refusal.message,
            problem.encode_to_vec().into(),
        )
    }
}

impl From<Refusal> for regraft_web::Refusal {
    fn from(refusal: Refusal) -> Self {
        let status = match refusal.code {
            Code::InvalidArgument => StatusCode::BAD_REQUEST,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::AlreadyExists | Code::FailedPrecondition => StatusCode::CONFLICT,
            Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(status, &refusal.reason, refusal.message, refusal.action)
    }
}

/// The dashboard cannot make a sign-in link now.
impl From<regraft_web::Refusal> for Refusal {
    fn from(regraft_web::Refusal { problem, .. }: regraft_web::Refusal) -> Self {
        let code = Code::Unavailable;
        Self::new(code, &problem.reason, problem.message, problem.action)
    }
}

impl From<BarrierError> for Refusal {
    fn from(error: BarrierError) -> Self {
        match &error {
            BarrierError::Unavailable { .. } => Self::new(
                Code::Unavailable,
                "NoLeader",
                error.to_string(),
                format!(
                    "{NO_LEADER_ACTION}; `--stale` shows this member's own data, which may be out of date"
                ),
            ),
            BarrierError::Halted { .. } => Self::new(
                Code::Unavailable,
                "Halted",
                error.to_string(),
                AFTER_HALT_ACTION,
            ),
        }
    }
}

impl From<BackupError> for Refusal {
    fn from(error: BackupError) -> Self {
        let again =
            |reason, action| Self::new(Code::Unavailable, reason, error.to_string(), action);
        match &error {
            BackupError::NotFresh(BarrierError::Unavailable { .. }) => Self::new(
                Code::Unavailable,
                "NoLeader",
                error.to_string(),
                format!("no backup was taken: {NO_LEADER_ACTION}"),
            ),
            BackupError::NotFresh(BarrierError::Halted { .. }) => {
                again("Halted", AFTER_HALT_ACTION)
            }
            BackupError::Busy => again(
                "Busy",
                "wait for the other backup to finish, or use another member",
            ),
            BackupError::Empty => again("Empty", "try again when `regraft status` shows a leader"),
            BackupError::Freeze { .. } => Self::failed(regraft_process::failure::chain(&error)),
        }
    }
}

impl From<MembersError> for Refusal {
    fn from(error: MembersError) -> Self {
        let message = error.to_string();
        match error {
            MembersError::NotLeader { .. } => Self::new(
                Code::Unavailable,
                "NoLeader",
                message,
                format!("nothing was changed: {NO_LEADER_ACTION}"),
            ),
            MembersError::Unavailable { .. } => Self::new(
                Code::Unavailable,
                "NotYet",
                message,
                "nothing was changed: try again",
            ),
            MembersError::Refused { action, .. } => {
                Self::new(Code::FailedPrecondition, "MembersRefused", message, action)
            }
            MembersError::Unknown => Self::new(
                Code::DeadlineExceeded,
                "OutcomeUnknown",
                message,
                "check `regraft get members` before you retry",
            ),
        }
    }
}

impl From<ReadError> for Refusal {
    fn from(error: ReadError) -> Self {
        Self::failed(error.to_string())
    }
}

impl From<Undecided> for Refusal {
    fn from(undecided: Undecided) -> Self {
        let (code, reason, action) = match undecided.kind {
            UndecidedKind::NotProposed => (
                Code::Unavailable,
                "NotProposed",
                "nothing was changed: try again in a second",
            ),
            UndecidedKind::Invalid => (
                Code::InvalidArgument,
                "Invalid",
                "nothing was changed: split the request into smaller ones",
            ),
            UndecidedKind::Unknown => (
                Code::DeadlineExceeded,
                "OutcomeUnknown",
                "check with `regraft audit` whether it took effect before you retry",
            ),
            UndecidedKind::Halted => (Code::Unavailable, "Halted", AFTER_HALT_ACTION),
        };
        Self::new(code, reason, undecided.reason, action)
    }
}

impl From<Rejection> for Refusal {
    fn from(rejection: Rejection) -> Self {
        let code = match rejection.reason {
            RejectionReason::NotFound => Code::NotFound,
            RejectionReason::AlreadyDone => Code::AlreadyExists,
            _ => Code::FailedPrecondition,
        };
        let action = match rejection.reason {
            RejectionReason::NotFound => {
                "see `regraft get incidents` or `regraft get applications`"
            }
            RejectionReason::DiffChanged => "review the current diff, and pass its hash",
            RejectionReason::Suspended => "resume the application first with `regraft resume`",
            RejectionReason::WrongPhase
            | RejectionReason::OtherIncidentOpen
            | RejectionReason::Closed => "see `regraft get incidents`",
            RejectionReason::AlreadyDone => "nothing needs to be done",
            RejectionReason::AlreadyReconciles => {
                "remove these applications from Git, retry, and add them back. Their objects stay in the clusters unless they have `deletionPolicy: Delete`"
            }
            RejectionReason::OutOfBounds => "split the request into smaller ones",
            RejectionReason::Busy | RejectionReason::LockExpired => {
                "see `regraft get locks`, and try again when the other repair has ended"
            }
            RejectionReason::ClusterChanged => {
                "see `regraft get clusters`; if the cluster was recreated, run `regraft forget-cluster NAME`"
            }
            RejectionReason::StaleFence
            | RejectionReason::HeadMoved
            | RejectionReason::StaleSequence => {
                "the state has changed, so the command had no effect; review and retry"
            }
        };
        Self::new(
            code,
            rejection.reason.as_str(),
            rejection.explanation(),
            action,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_by_the_phase_names_the_incident_to_look_at() {
        let rejection = Rejection {
            reason: RejectionReason::WrongPhase,
            message: "shop-1 is Ended: only a proposal can be approved".to_owned(),
        };
        let refusal = Refusal::from(rejection).about(&"shop-1".into());
        assert_eq!(refusal.action, "see `regraft describe incident shop-1`");
    }

    #[test]
    fn a_wrong_hash_is_answered_with_the_command_that_shows_the_right_one() {
        let rejection = Rejection {
            reason: RejectionReason::DiffChanged,
            message: "the diff has another hash".to_owned(),
        };
        let refusal = Refusal::from(rejection).about(&"shop-1".into());
        assert_eq!(
            refusal.action,
            "review the current diff with `regraft describe incident shop-1`, and pass its hash to --diff"
        );
    }

    #[test]
    fn a_wrong_name_is_answered_with_the_one_that_was_meant() {
        let message_for = |name| {
            let known = ["storefront", "checkout"];
            Refusal::unknown("application", name, known, "").message
        };
        assert_eq!(
            message_for("storefrnt"),
            "there is no application `storefrnt`; did you mean `storefront`?"
        );
        assert_eq!(message_for("billing"), "there is no application `billing`");
    }
}
