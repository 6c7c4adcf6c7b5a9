//! Whether the synthetic checks of a target's workloads still give evidence.
//!
//! A check that ends while its source answers is no loss: a removed check looks the same.

use super::Loss;
use crate::Target;
use crate::metrics::workloads;
use regraft_model::ObjectKey;
use regraft_model::finding::TargetStatus;
use regraft_model::sight::{EvidenceSource, SourceFault};

/// Their results cannot be read, or they fail together with all others of their prober. `before` is the last report.
pub(super) fn loss(target: Target<'_>, before: &TargetStatus) -> Option<Loss> {
    let (checks, patience) = (&target.measured?.checks, target.patience());
    let mut names = workloads(target.base()?).map(ObjectKey::qualified_name);
    if target.now > checks.read_at()?.plus(patience) {
        // The checks come with the metrics, and one page is enough for both.
        let is_reported = before.blind_spot(EvidenceSource::Metrics).is_some();
        return (!is_reported && names.any(|name| checks.cover(&name, patience))).then(|| {
            let cluster = &target.key.cluster;
            let message = format!(
                "regraft cannot read the results of the synthetic checks from the metrics of {cluster}"
            );
            Loss::new(SourceFault::Failing, &message)
        });
    }
    let check = names.find_map(|name| checks.failing_with_prober(&name, patience))?;
    let message = format!(
        "{check} is failing, and so are all other checks of its prober, so regraft cannot tell whether the prober or the services are down"
    );
    Some(Loss::new(SourceFault::Failing, &message))
}

/// Whether a member that has taken a target over still waits for its first reading of checks.
pub(super) fn are_unread(target: Target<'_>, status: &TargetStatus) -> bool {
    match (target.measured, target.base()) {
        (Some(measured), Some(_)) => {
            measured.checks.read_at().is_none()
                && (!measured.problem.is_empty()
                    || target.now <= measured.since.plus(target.patience()))
        }
        _ => status.workloads > 0,
    }
}
