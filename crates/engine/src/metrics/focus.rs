//! The ladder's first rung: frequent samples of the single pods of suspect workloads.
//!
//! Expected flow: a reading -> `Focus` with the suspects -> `MeasuredClosely`, several times an interval, until none is left.
//! Guarantees: at most [`MAX_SUSPECTS`] workloads of a cluster are in focus. These samples confirm signals and name pods. They
//! start no signal, and change no baseline.

use super::replicas::workloads;
use super::strain::{open_strain_classes, reported_signals};
use super::{Measured, memory};
use crate::{Effect, Facts, Feature, Outbox, Target};
use regraft_model::measure::Sample;
use regraft_model::{ClusterName, ObjectKey, SignalClass, Timestamp};
use std::collections::BTreeSet;

/// Samples of a suspect's pods in one interval.
pub const LOOKS_AN_INTERVAL: u32 = 4;
/// Most workloads of a cluster in focus. More at once are a storm, and the metrics service has enough to do then.
const MAX_SUSPECTS: usize = 8;

impl Measured {
    /// Notifies the edge when the suspects of a cluster change.
    pub(crate) fn focus(
        &mut self,
        cluster: &ClusterName,
        workloads: BTreeSet<ObjectKey>,
        out: &mut Outbox,
    ) {
        if self.suspects != workloads {
            self.suspects.clone_from(&workloads);
            let cluster = cluster.clone();
            out.push(Effect::Focus { cluster, workloads });
        }
    }

    /// Records samples of the suspects, and returns the suspects.
    pub(crate) fn take_closely(
        &mut self,
        now: Timestamp,
        samples: &[Sample],
    ) -> BTreeSet<ObjectKey> {
        self.monitor
            .take_closely(now, samples, self.suspects.iter());
        self.suspects.clone()
    }
}

/// The workloads of a cluster that most need samples of their pods.
pub(crate) fn top_suspects(facts: Facts<'_>, cluster: &ClusterName) -> BTreeSet<ObjectKey> {
    let keys = facts.state.my_targets_in(cluster);
    let keys = keys.filter(|_| facts.state.supports(Feature::Signals));
    let mut ranked = Vec::from_iter(keys.flat_map(|key| suspects(facts.target(key))));
    ranked.sort();
    let top = ranked.into_iter().take(MAX_SUSPECTS);
    top.map(|(_, key)| key.clone()).collect()
}

/// The suspects of a target, with their rank: those under repair come first, those left to a person last.
fn suspects<'a>(target: Target<'a>) -> Vec<(u8, &'a ObjectKey)> {
    let (Some(measured), Some(rendered)) = (target.measured, target.base()) else {
        return Vec::new();
    };
    let patience = target.patience();
    let rank = |key: &'a ObjectKey| {
        if open_strain_classes(target, key).next().is_some() {
            return Some((0, key));
        }
        let strain = measured.monitor.strain(key, target.now, patience);
        let is_full = strain
            .fullness
            .is_some_and(|fullness| memory::is_suspect(fullness) || is_killed(target, key));
        let mut reported = reported_signals(target).iter();
        let is_reported = reported
            .any(|signal| signal.workload == *key && signal.class != SignalClass::MissingResources);
        (strain.slowness.is_some() || is_full).then_some((1 + u8::from(is_reported), key))
    };
    workloads(rendered).filter_map(rank).collect()
}

fn is_killed(target: Target<'_>, key: &ObjectKey) -> bool {
    let view = target
        .observed
        .and_then(|observed| Some(observed.view_of(observed.live.get(key)?)));
    view.is_some_and(|view| regraft_detect::killed_for_memory(&view, target.now).is_some())
}
