//! Why a member does not start, with its exit code and the next action.

use regraft_process::failure::{Exit, Failure};
use regraft_replica::Error;

/// What a person does about a member that halted.
pub(super) const AFTER_HALT: &str =
    "do not delete anything: read the log, and see docs/run/troubleshooting.md#a-halted-member";

pub(super) fn not_started(error: &Error) -> Failure {
    let (exit, reason, action) = match error {
        Error::ForeignDisk { .. } => (
            Exit::Usage,
            "ForeignData",
            "set `dataDir` to this member's own folder, or correct `member.id` (the member) and `cluster` (its installation) in regraft.yaml",
        ),
        Error::HalfRestored { .. } => (
            Exit::Usage,
            "HalfRestored",
            "run the same `regraft restore` again; it starts from the beginning",
        ),
        Error::WrongCertificate { .. } => (
            Exit::Usage,
            "BadCertificate",
            "correct `member.id` and `cluster`, or create this member's certificate with `regraft certs member ID`",
        ),
        Error::ReadCertificate { .. } | Error::Tls { .. } => (
            Exit::Usage,
            "BadCertificate",
            "create this member's certificate with `regraft certs member ID`",
        ),
        Error::DatabaseInUse { .. } => (
            Exit::Failed,
            "DataInUse",
            "check whether another member is running on this `dataDir`",
        ),
        Error::DiskFull { .. } => (
            Exit::Failed,
            "DiskFull",
            "free up space on the disk of `dataDir`, and start this member again",
        ),
        Error::OpenDatabase { .. } => (
            Exit::Failed,
            "CannotOpen",
            "check the disk of `dataDir` and that this member may write to it; then start the member again",
        ),
        Error::Listen { .. } => (
            Exit::Failed,
            "CannotListen",
            "stop the process that already listens on that address, or change `listen.raft`",
        ),
        Error::NewerDisk { .. } => (
            Exit::Halted,
            "NewerData",
            "start the version of regraft that last ran on this folder, or a newer one; to downgrade, restore a backup that the older version made",
        ),
        Error::Halted { .. } | Error::DamagedDatabase { .. } => {
            (Exit::Halted, "Halted", AFTER_HALT)
        }
        _ => (Exit::Failed, "CannotStart", "see the log for details"),
    };
    Failure::of(exit, reason, error, action)
}
