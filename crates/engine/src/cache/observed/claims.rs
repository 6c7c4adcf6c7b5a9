//! Volume claims that get no volume.

use super::ObservedCluster;
use regraft_model::{Object, Seconds, Timestamp};

/// Reason of the event about a claim whose class is missing or cannot provide a volume.
pub(super) const PROVISIONING_FAILED: &str = "ProvisioningFailed";
/// A failure is over if its event is older. Kubernetes repeats the event of a lasting one at least every five minutes.
const FAILURE_LASTS: Seconds = Seconds(360);

impl ObservedCluster {
    /// The message of a recent event that says why a claim gets no volume.
    pub(crate) fn provisioning_failure(&self, now: Timestamp, claim: &Object) -> Option<&str> {
        let is_recent = |event: &&Object| {
            let last = Timestamp::parse_rfc3339(event.text("/lastTimestamp"));
            last.is_none_or(|last| now < last.plus(FAILURE_LASTS))
        };
        let mut events = self.events.of(claim).filter(is_recent);
        let failure = events.find(|event| event.text("/reason") == PROVISIONING_FAILED)?;
        Some(failure.text("/message"))
    }
}
