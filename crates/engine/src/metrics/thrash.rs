//! The notice of a flapping autoscaler. It needs no metrics: the watch shows the autoscaler's desired replicas.

use super::replicas::workloads;
use crate::Target;
use regraft_model::{Cause, ObjectKey, Observation, Signal, SignalClass};

pub(crate) fn thrashing(target: Target<'_>) -> Vec<Signal> {
    let (Some(observed), Some(rendered)) = (target.observed, target.base()) else {
        return Vec::new();
    };
    let of = |key: &ObjectKey| {
        let evidence = observed.swings.get(key)?.thrash(target.now)?;
        Some(Signal {
            autoscaler: Some(observed.autoscaler_of(key)?.key),
            clues: vec![Observation::Reported.clue(Cause::Autoscaler, "", &evidence)],
            ..Signal::new(key, SignalClass::AutoscalerThrash, target.now, evidence)
        })
    };
    workloads(rendered).filter_map(of).collect()
}
