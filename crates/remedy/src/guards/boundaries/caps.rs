//! The caps of a boundary: replicas, memory and CPU.

use crate::set::unquoted;
use regraft_model::boundary::Boundary;
use regraft_model::field::Step;
use regraft_model::plan::{Action, Adjustment, Count};
use regraft_model::quantity;
use serde_json::Value;

/// A cap, and a change that it limits.
struct Capped {
    /// The field of the boundary.
    field: &'static str,
    cap: Value,
    change: Adjustment,
}

impl Capped {
    fn exceeds(&self) -> bool {
        let to = quantity::of(&self.change.to);
        to > quantity::of(&self.cap) && to > quantity::of(&self.change.from)
    }

    /// Whether the cap is above the present value.
    fn leaves_room(&self) -> bool {
        quantity::of(&self.cap) > quantity::of(&self.change.from)
    }

    fn describe(&self) -> String {
        format!("{} ({})", unquoted(&self.cap), self.field)
    }
}

/// Lowers the values of an action to the caps that leave room for a step.
pub(super) fn cut(boundary: &Boundary, action: &mut Action) {
    if let (Action::Rescale(rescale), Some(cap)) = (&mut *action, boundary.max_replicas) {
        return cut_counts(&mut rescale.counts, cap);
    }
    let over = capped(boundary, action).into_iter();
    // A first limit comes from measured usage: less than that would kill or throttle the pods.
    for cap in over.filter(|cap| cap.exceeds() && cap.leaves_room() && !cap.change.from.is_null()) {
        match action {
            Action::Scale(scale) => scale.to = boundary.max_replicas.unwrap_or(scale.to),
            Action::MemoryLimit(limit) => limit.to = unquoted(&cap.cap),
            Action::Set(setting) => {
                let values = setting.values.iter_mut();
                for value in values.filter(|value| **value == cap.change) {
                    value.to = cap.cap.clone();
                }
            }
            Action::Rollback(_)
            | Action::Restart(_)
            | Action::Operate(_)
            | Action::TakeBack(_)
            | Action::Rescale(_) => {}
        }
    }
}

/// Drops the counts that are at the cap already, unless no other is left.
fn cut_counts(counts: &mut Vec<Count>, cap: u32) {
    let has_room = |count: &Count| count.scale.from < cap;
    if counts.iter().any(has_room) {
        counts.retain(has_room);
        for Count { scale, floor, .. } in counts {
            scale.to = scale.to.min(cap);
            floor.iter_mut().for_each(|floor| floor.to = Some(scale.to));
        }
    }
}

/// How an action breaks a cap.
pub(super) fn breach(boundary: &Boundary, action: &Action) -> Option<String> {
    let over = capped(boundary, action).into_iter().find(Capped::exceeds)?;
    Some(format!(
        "allows at most {}, and {} needs {}",
        over.describe(),
        over.change.object,
        unquoted(&over.change.to)
    ))
}

/// The cap that an action goes up to.
pub(super) fn reached(boundary: &Boundary, action: &Action) -> Option<String> {
    let mut all = capped(boundary, action).into_iter();
    all.find(|limit| limit.change.to == limit.cap)
        .map(|limit| limit.describe())
}

fn capped(boundary: &Boundary, action: &Action) -> Vec<Capped> {
    let capped = |change: Adjustment| {
        let steps = change.field.steps().iter().filter_map(Step::field);
        let steps: Vec<_> = steps.collect();
        let (field, cap) = match steps.as_slice() {
            _ if action.scale().is_some() => ("maxReplicas", boundary.max_replicas?.into()),
            [.., resources, _, name] if resources == "resources" && name == "memory" => {
                ("maxMemory", boundary.max_memory.clone()?.into())
            }
            [.., resources, _, name] if resources == "resources" && name == "cpu" => {
                ("maxCpu", boundary.max_cpu.clone()?.into())
            }
            _ => return None,
        };
        Some(Capped { field, cap, change })
    };
    let changes = action.adjustments().into_iter();
    changes.filter_map(capped).collect()
}
