//! Drills and chaos experiments: statuses name them, incidents carry their tag, and baselines do not learn from them.
//!
//! regraft heals during an experiment as at any other time, because the experiment is there to test that.

use crate::{Feature, MemberState, Target};
use regraft_model::drill::DrillGround;
use regraft_model::{Incident, Phase, Seconds, TargetKey, Timestamp};
use regraft_state::command::{Note, Transition};
use std::collections::BTreeSet;

/// An experiment that shows later than this after an incident opened did not cause it.
const TAG_WITHIN: Seconds = Seconds(60);

/// See [`crate::Engine::drill_ground`].
pub(crate) fn drill_ground(target: Target<'_>) -> Option<DrillGround> {
    let observed = target.observed?;
    Some(observed.drill_ground(target.now, &namespaces_of(target)?))
}

/// The experiments under way in the namespaces of a target's workloads.
pub(crate) fn experiments(target: Target<'_>) -> Vec<String> {
    let observed = target
        .observed
        .filter(|_| target.state.supports(Feature::Notes));
    let both = observed.zip(namespaces_of(target));
    both.map(|(observed, namespaces)| observed.experiments(target.now, &namespaces))
        .unwrap_or_default()
}

/// The note that tags a new incident with an experiment in one of its clusters.
pub(crate) fn experiment_of(
    state: &MemberState,
    now: Timestamp,
    incident: &Incident,
) -> Option<Transition> {
    let is_new = incident.phase == Phase::Open && now <= incident.opened_at.plus(TAG_WITHIN);
    if !is_new || !incident.experiment.is_empty() {
        return None;
    }
    let name = incident.targets.keys().find_map(|cluster| {
        let key = TargetKey::new(&incident.application, cluster);
        state.statuses.get(&key)?.experiments.first()
    })?;
    Some(Transition::Note(Note::Experiment(name.clone())))
}

fn namespaces_of(target: Target<'_>) -> Option<BTreeSet<&str>> {
    let workloads = target.base()?.inputs.keys();
    Some(workloads.map(|key| key.namespace.as_str()).collect())
}
