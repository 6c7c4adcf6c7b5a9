//! Finds out whether the status of Flux or Argo CD is still evidence.

use super::scene::Scene;
use crate::Facts;
use crate::cache::Connection;
use crate::sight::{Loss, SLOW_AFTER};
use regraft_alongside::{Phase, StatusReport};
use regraft_model::deployer::{Deployer, Side};
use regraft_model::sight::SourceFault;
use regraft_model::{ClusterName, Seconds};

/// A controller that runs reports on a changed object within this time, also after a restart.
const REPORTS_WITHIN: Seconds = Seconds(120);
/// It notices a commit within two polls and this time, in which it may work on other objects.
const QUEUE_TIME: Seconds = Seconds(600);

/// Why regraft cannot read the deployer's object for a target in `destination`. The loss of that cluster is reported by itself.
pub(super) fn unreadable(
    facts: Facts<'_>,
    deployer: &Deployer,
    destination: &ClusterName,
) -> Option<Loss> {
    let Deployer {
        tool,
        cluster,
        object,
        ..
    } = deployer;
    let failing = |cause: &str| {
        let message = format!("regraft cannot read the status of {tool} in {cluster}: {cause}");
        Loss::new(SourceFault::Failing, &message)
    };
    let home = facts.cache.observed.get(cluster);
    if let Some(hub) = home.and_then(|home| home.listed_hub()) {
        let (_, reason) = hub.unseen().find(|(kind, _)| *kind == object.kind)?;
        return Some(failing(reason));
    }
    match home.map(|home| &home.connection) {
        None | Some(Connection::Unknown | Connection::Lost { .. }) if cluster == destination => {
            None
        }
        Some(Connection::Lost { reason }) => Some(failing(reason)),
        _ => Some(failing("the cluster does not answer in time").after(SLOW_AFTER)),
    }
}

/// Why the deployer's status may be out of date. `is_behind` says whether the head has other files than the cluster runs.
pub(super) fn overdue(scene: &Scene<'_>, is_behind: bool) -> Option<Loss> {
    let (unit, tool) = (scene.unit, scene.unit.tool);
    let (fault, message) = match unit.status_report(scene.target.now) {
        StatusReport::Missing => (
            SourceFault::Empty,
            format!("{tool} reports no status for {}", unit.key),
        ),
        StatusReport::Outdated => (
            SourceFault::Stale,
            format!(
                "{tool} has not yet reconciled the latest change to {}",
                unit.key
            ),
        ),
        StatusReport::Current if is_behind => return unnoticed_commit(scene),
        StatusReport::Current => return None,
    };
    Some(Loss::new(fault, &message).after(REPORTS_WITHIN))
}

/// An idle deployer that nothing holds up, and that still names an earlier commit.
fn unnoticed_commit(scene: &Scene<'_>) -> Option<Loss> {
    let (unit, target) = (scene.unit, scene.target);
    let (poll, commit) = (scene.hub.poll_interval(unit)?, unit.commit()?);
    let head = target.state.heads.get(&scene.application.repository)?;
    let is_held_up = scene
        .obstacle()
        .is_some_and(|obstacle| obstacle.until.is_none_or(|until| target.now <= until));
    let is_idle = *unit.phase() == Phase::Applied && !is_held_up;
    (is_idle && scene.deployer.side == Side::Source && commit != head.revision).then(|| {
        let message = format!(
            "{} still reports the commit {} for {}, although the branch has newer files",
            unit.tool,
            commit.short(),
            unit.key
        );
        let patience = Seconds(poll.0.saturating_mul(2).saturating_add(QUEUE_TIME.0));
        Loss::new(SourceFault::Stale, &message).after(patience)
    })
}
