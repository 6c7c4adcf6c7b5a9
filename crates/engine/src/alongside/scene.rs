//! All that the parts of a follower read of one target.

use crate::cache::{Connection, ObservedCluster};
use crate::deployed::sync_status;
use crate::{Facts, Rendered, Target};
use regraft_alongside::{Allowed, Hub, Place, Settings, Signing, Unit, kinds};
use regraft_model::deployer::{Deployer, Obstacle, Side};
use regraft_model::finding::{SyncState, SyncStatus};
use regraft_model::{Application, ObjectKey, SyncReason};
use std::collections::{BTreeMap, BTreeSet};

/// A target with the deployer's object behind it.
pub(super) struct Scene<'a> {
    pub(super) target: Target<'a>,
    pub(super) application: &'a Application,
    pub(super) deployer: &'a Deployer,
    pub(super) settings: &'a Settings,
    pub(super) observed: &'a ObservedCluster,
    pub(super) hub: &'a Hub,
    pub(super) unit: &'a Unit,
    pub(super) places: BTreeMap<Side, Place>,
    /// Its objects of the watched kinds.
    pub(super) inventory: BTreeSet<ObjectKey>,
}

impl<'a> Scene<'a> {
    /// Fails with the target's status while the hub or the destination is not fully known (I7).
    pub(super) fn of(
        facts: Facts<'a>,
        target: Target<'a>,
        application: &'a Application,
        deployer: &'a Deployer,
    ) -> Result<Self, SyncStatus> {
        let unknown =
            |reason: &str, message: String| sync_status(SyncState::Unknown, reason, message);
        let Deployer {
            tool,
            cluster,
            object,
            ..
        } = deployer;
        let home = facts.cache.observed.get(cluster);
        if let Some(Connection::Lost { reason }) = home.map(|home| &home.connection) {
            return Err(sync_status(
                SyncState::Unreachable,
                "Unreachable",
                format!("{tool} runs in {cluster}: {reason}"),
            ));
        }
        let listing = || {
            unknown(
                SyncReason::Listing.as_str(),
                format!("regraft is still listing the objects of {tool} in {cluster}"),
            )
        };
        let (hub, observed) = home
            .and_then(ObservedCluster::listed_hub)
            .zip(target.observed)
            .ok_or_else(listing)?;
        if let Some((kind, reason)) = hub.unseen().find(|(kind, _)| *kind == object.kind) {
            return Err(unknown(
                SyncReason::KindUnseen.as_str(),
                format!("regraft cannot watch {kind} in {cluster}: {reason}"),
            ));
        }
        let unit = hub
            .unit(object)
            .ok_or_else(|| unknown("Leaving", format!("{object} no longer exists")))?;
        let mut inventory = inventory(unit, target.rendered(), Some(observed));
        inventory.retain(|key| observed.sees_operated(key).is_none_or(|seen| seen.is_ok()));
        inventory.retain(|key| observed.live.contains_key(key) || !is_upcoming(target, key));
        if let Some(gap) = observed.deployed_cache_gap(&inventory) {
            return Err(unknown(
                gap.reason,
                format!("{}: {}", target.key.cluster, gap.message),
            ));
        }
        Ok(Self {
            target,
            application,
            deployer,
            settings: &facts.sources.alongside,
            observed,
            hub,
            unit,
            places: hub.places(unit),
            inventory,
        })
    }

    /// Why regraft cannot see one of its custom resources that has pods.
    pub(super) fn unseen(&self) -> Option<String> {
        custom_resources(self.unit, self.target.rendered()).find_map(|key| {
            let own = || Some(self.observed.sees_operated(key)?.err()?.message);
            let why = self.observed.unseen_link(key).or_else(own)?;
            Some(format!(
                "regraft cannot verify releases, because it cannot see the pods of {key}: {why}"
            ))
        })
    }

    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        let access = self
            .deployer
            .remote()
            .and_then(|remote| self.settings.access(&remote.url));
        let signing = access.map_or(Signing::Unsigned, |(access, _)| access.signing);
        let mut obstacle = self.hub.obstacle(self.unit, signing, self.target.now)?;
        if self.settings.allowed.contains(&Allowed::Terminate) && self.unit.can_terminate(&obstacle)
        {
            obstacle.message +=
                ", and regraft also terminates that sync once it has committed a repair";
        }
        Some(obstacle)
    }

    /// The mistake in the unit's annotations.
    pub(super) fn mistake(&self) -> Option<String> {
        self.settings.healing(self.unit, None).err()
    }

    /// The repository that regraft follows, whether or not it may read it.
    pub(super) fn place(&self) -> Option<&Place> {
        self.places.get(&self.deployer.side)
    }
}

/// Argo CD lists a new workload before its sync. The verified release that still runs does not lack it.
fn is_upcoming(target: Target<'_>, key: &ObjectKey) -> bool {
    let name = key.to_string();
    target
        .reported()
        .zip(target.rendered())
        .is_some_and(|(status, running)| {
            key.workload_kind().is_long_running()
                && status
                    .verified
                    .as_ref()
                    .is_some_and(|verified| verified.tree == running.tree)
                && !status.verified_inputs.contains_key(&name)
                && !status.unsettled.unverified.contains(&name)
        })
}

/// A status may list an object late, or never.
pub(super) fn inventory(
    unit: &Unit,
    files: Option<&Rendered>,
    destination: Option<&ObservedCluster>,
) -> BTreeSet<ObjectKey> {
    let labelled = destination
        .into_iter()
        .flat_map(|observed| observed.deployed.labelled_for(&unit.key));
    let operated = custom_resources(unit, files).filter(|key| {
        destination.is_some_and(|observed| observed.deployed.operated_kind(key).is_some())
    });
    unit.inventory()
        .iter()
        .chain(labelled)
        .chain(operated)
        .cloned()
        .collect()
}

/// helm-controller before 1.5 lists no objects, so those of the build count.
pub(crate) fn custom_resources<'a>(
    unit: &'a Unit,
    files: Option<&'a Rendered>,
) -> impl Iterator<Item = &'a ObjectKey> {
    let listed = unit.custom_resources();
    let files = files.filter(|_| {
        unit.key.kind == "HelmRelease" && listed.is_empty() && unit.inventory().is_empty()
    });
    let built = files.into_iter().flat_map(|files| files.digests.keys());
    listed
        .iter()
        .chain(built.filter(|key| kinds::is_custom(key)))
}

/// Whether a commit that changes this object can be blamed for its failure.
pub(super) fn is_blamable(key: &ObjectKey) -> bool {
    key.workload_kind().is_healed || key.may_have_operator() || crate::assess::is_service(key)
}
