//! The deadline of an incident, with the waits of Flux or Argo CD.

use regraft_model::finding::TargetStatus;
use regraft_model::{Incident, Phase, Policy, Seconds, Timestamp, waiting};

/// The longest that a deployer's wait extends a repair's deadline. The repair holds its lock meanwhile.
const MAX_DELAY: Seconds = Seconds(2 * 3600);

/// When an incident times out. A committed repair has its time from the known end of a deployer's wait, or from its arrival.
/// `status` is that of the application's first cluster: an application of another tool has only one.
#[must_use]
pub fn deadline(incident: &Incident, policy: &Policy, status: Option<&TargetStatus>) -> Timestamp {
    let extended = status
        .filter(|_| incident.phase == Phase::Committed)
        .and_then(arrival)
        .filter(|at| *at <= incident.phase_since.plus(MAX_DELAY))
        .map(|at| at.plus(policy.verify_for).plus(policy.verify_deadline));
    waiting::deadline(incident, policy).max(extended.unwrap_or_default())
}

fn arrival(status: &TargetStatus) -> Option<Timestamp> {
    let obstacle = status.deployer.as_ref()?.obstacle.as_ref();
    let until = obstacle.and_then(|obstacle| obstacle.until);
    until.or(status.applied.as_ref().map(|applied| applied.at))
}
