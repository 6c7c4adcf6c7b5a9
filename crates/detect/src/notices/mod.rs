//! Signals that no action can answer: regraft names the cause and pages a person.
//!
//! Each function reports what it sees now. Its `since` is the last change of the affected objects, or now if they have no time.
//! The engine holds a notice for `confirmFor` before it counts.

mod certificate;
mod objects;
mod shortage;

pub use certificate::certificate_expiry;
pub use objects::{evicted, metrics_missing, stuck_terminating};
pub use shortage::{lost_endpoints, readiness_changed_at, shortage, unavailable};

use crate::clues::{normalize, quoted};
use regraft_model::{Clue, ObjectKey, Seconds, Signal, SignalClass, Timestamp};

/// People live with a symptom that has not changed for so long. It must not page after an upgrade.
const STANDING: Seconds = Seconds(24 * 3600);

fn is_standing(since: Timestamp, now: Timestamp) -> bool {
    now >= since.plus(STANDING)
}

/// Kubernetes moves pods off a lost node after five minutes, which is half of the default `rolloutWait`. New nodes come in
/// about the same time.
fn node_loss_wait(rollout_wait: Seconds) -> Seconds {
    Seconds(rollout_wait.0 / 2)
}

fn notice(
    about: &ObjectKey,
    class: SignalClass,
    since: Timestamp,
    evidence: &str,
    clues: Vec<Clue>,
) -> Signal {
    Signal {
        clues: normalize(clues),
        ..Signal::new(about, class, since, quoted(evidence))
    }
}
