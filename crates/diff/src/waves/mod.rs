//! Waves and hooks: the part of a comparison that regraft may write now.
//!
//! Expected flow: the caller compares again after each change. Each comparison writes the first wave that has work, once all
//! earlier waves are healthy. Pruning comes last.
//! Guarantees: only the cluster and the inventory hold the progress. So another member can go on, and a newer commit ends
//! every wait for health.

mod hook;
mod marks;

pub use marks::{is_hook_annotation, is_passing, misleading_mark, release};

use crate::compare::{
    ClusterState, Comparison, Complete, Demand, Desired, demand, finish, foreign_inventory,
};
use marks::{Role, Wave, role};
use regraft_model::apply::{Inventory, StagedObject};
use regraft_model::config::Prune;
use regraft_model::object::APPLICATION_LABEL;
use regraft_model::order::Occasion;
use regraft_model::{Health, Object, ObjectKey, TreeId};
use std::collections::{BTreeMap, BTreeSet};

/// Kinds that often become healthy only after the pods of a later wave, or never: no wave waits for them.
const NOT_AWAITED: [&str; 4] = [
    "HorizontalPodAutoscaler",
    "Ingress",
    "PersistentVolumeClaim",
    "Service",
];

/// The sync that the waves belong to.
#[derive(Clone, Copy)]
pub struct Progress<'a> {
    /// The [`release`] of the desired objects.
    pub release: &'a str,
    /// The inputs that they come from.
    pub inputs: &'a TreeId,
    /// None if the cluster completed this release before: then nothing waits, and no hook runs.
    pub occasion: Option<Occasion>,
    /// Whether a container of a live hook runs.
    pub is_at_work: &'a dyn Fn(&Object) -> bool,
    /// The health of a live object.
    pub judge: &'a dyn Fn(&Object) -> Health,
}

/// The sync goes on after the request, if there is one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unfinished {
    /// The wave and the object that the rest waits for.
    pub message: String,
    /// Whether only a person or a commit ends the wait.
    pub is_stuck: bool,
    /// Objects of later waves that differ from Git.
    pub later: BTreeSet<ObjectKey>,
}

/// One object's need, from the least pressing to the most.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Nothing,
    /// It is written, and has this health.
    Health(Health),
    Time(String),
    Write,
    /// An earlier run has its name.
    Delete,
    Person(String),
}

struct Step<'a> {
    wave: Wave,
    object: &'a Object,
    need: Need,
}

/// As [`crate::compare()`], for objects that have a [`release`].
pub fn compare_in_waves(
    desired: &Desired<'_>,
    cluster: &ClusterState<'_>,
    inventory: &Inventory,
    confirmation: Option<&str>,
    progress: &Progress<'_>,
) -> (Comparison, Option<Unfinished>) {
    if let Some(blocked) = foreign_inventory(desired, inventory) {
        return (blocked, None);
    }
    let (mut demand, mut comparison) = demand(desired, cluster, inventory);
    let differing = demand
        .staged
        .drain(..)
        .map(|it| (it.object.key(), it))
        .collect();
    let mut waves = Waves {
        desired,
        cluster,
        inventory,
        progress,
        differing,
        demand,
    };
    let objects = desired.objects.iter();
    let mut steps: Vec<Step<'_>> = objects.filter_map(|object| waves.step(object)).collect();
    let left = inventory
        .entries
        .keys()
        .filter(|key| !waves.demand.wanted.contains(key));
    let left: Vec<&Object> = left.filter_map(|key| cluster.live.get(key)).collect();
    steps.extend(left.iter().filter_map(|live| waves.step_of_left(live)));
    let prunes = desired.application.prune == Prune::Delete && !left.is_empty();
    let awaited = progress.occasion.and_then(|_| awaited(&steps, prunes));
    let mut later = BTreeSet::new();
    for step in steps.iter().filter(|step| step.has_work()) {
        if awaited.is_some_and(|awaited| step.wave > awaited.wave) {
            waves.keep_note(&step.object.key());
            later.insert(step.object.key());
        } else {
            waves.take(step);
        }
    }
    let mut paths = BTreeMap::from_iter(comparison.out_of_sync);
    let written = waves.demand.staged.iter().map(|it| it.object.key());
    comparison.out_of_sync = written
        .map(|key| paths.remove_entry(&key).unwrap_or((key, vec![])))
        .collect();
    // The old objects stay until the new ones are there.
    let complete = awaited.map_or(desired.complete, |_| Complete::WithProblems);
    let desired = Desired {
        complete,
        ..*desired
    };
    let comparison = finish(
        &desired,
        cluster,
        inventory,
        confirmation,
        waves.demand,
        comparison,
    );
    (comparison, awaited.map(|step| step.unfinished(later)))
}

/// The step that the sync waits for: a hook, or an object before the last work. Pruning is work after all waves.
fn awaited<'s, 'a>(steps: &'s [Step<'a>], prunes: bool) -> Option<&'s Step<'a>> {
    let last = steps
        .iter()
        .filter(|it| it.has_work())
        .map(|it| it.wave)
        .max();
    let open = steps.iter().filter(|it| it.need != Need::Nothing);
    let open = open.filter(|it| prunes || Some(it.wave) < last || is_passing(it.object));
    open.min_by_key(|it| (it.wave, std::cmp::Reverse(&it.need)))
}

impl Step<'_> {
    fn has_work(&self) -> bool {
        !matches!(self.need, Need::Nothing | Need::Health(_))
    }

    fn unfinished(&self, later: BTreeSet<ObjectKey>) -> Unfinished {
        let state = match &self.need {
            Need::Health(health) => format!("is {health}"),
            Need::Time(state) | Need::Person(state) => state.clone(),
            Need::Nothing | Need::Write | Need::Delete => "is being applied".to_owned(),
        };
        Unfinished {
            message: format!("{}: {} {state}", self.wave, self.object.key()),
            is_stuck: matches!(self.need, Need::Person(_)),
            later,
        }
    }
}

/// Narrows the demand of all objects down to the waves that are due.
struct Waves<'a> {
    desired: &'a Desired<'a>,
    cluster: &'a ClusterState<'a>,
    inventory: &'a Inventory,
    progress: &'a Progress<'a>,
    /// The writes of a sync without waves.
    differing: BTreeMap<ObjectKey, StagedObject>,
    demand: Demand,
}

impl Waves<'_> {
    /// The need of an object; none for a hook that is done or skipped.
    fn step<'o>(&mut self, object: &'o Object) -> Option<Step<'o>> {
        let (key, progress) = (object.key(), self.progress);
        let (live, differs) = (
            self.cluster.live.get(&key),
            self.differing.contains_key(&key),
        );
        let owner = Some(self.desired.application.name.as_str());
        let is_foreign = live.is_some_and(|it| it.label(APPLICATION_LABEL) != owner);
        let noted = self.inventory.notes.ran.get(&key);
        let is_noted = noted.is_some_and(|it| it == progress.release);
        let step = |wave, need| Some(Step { wave, object, need });
        match role(object, progress.occasion.unwrap_or(Occasion::Upgrade)) {
            Role::Stays(wave) if differs => return step(wave, Need::Write),
            Role::Stays(wave) => {
                let awaited = live.filter(|it| !NOT_AWAITED.contains(&it.kind()));
                let health = awaited
                    .map(progress.judge)
                    .filter(|it| *it > Health::Suspended);
                return step(wave, health.map_or(Need::Nothing, Need::Health));
            }
            Role::Runs(wave) if progress.occasion.is_some() && !is_noted => {
                let need = match (is_foreign, differs) {
                    (false, _) => hook::need(live, progress),
                    (true, true) => Need::Write,
                    (true, false) => Need::Time("belongs to somebody else".to_owned()),
                };
                if need != Need::Nothing {
                    self.keep_note(&key);
                    return step(wave, need);
                }
            }
            Role::Runs(_) | Role::Skipped => {}
        }
        if is_noted && !is_foreign && live.is_some_and(|it| hook::is_left_over(it, progress)) {
            self.delete(object);
        }
        self.demand.ran.insert(key, progress.release.to_owned());
        None
    }

    /// Keeps a hook that left Git while it is at work: its successor may only have another name.
    fn step_of_left<'o>(&mut self, live: &'o Object) -> Option<Step<'o>> {
        hook::is_working(live, self.progress).then(|| {
            self.demand.wanted.insert(live.key());
            self.demand
                .after
                .insert(live.key(), live.api_version().to_owned());
            Step {
                wave: Wave::FIRST,
                object: live,
                need: hook::need(Some(live), self.progress),
            }
        })
    }

    fn take(&mut self, step: &Step<'_>) {
        match step.need {
            Need::Write if is_passing(step.object) => self.demand.staged.push(StagedObject {
                object: hook::started(step.object, self.progress),
                conflicts: self.desired.application.conflicts,
                leave: Vec::new(),
            }),
            Need::Write => self
                .demand
                .staged
                .extend(self.differing.remove(&step.object.key())),
            Need::Delete => self.delete(step.object),
            _ => {}
        }
    }

    fn delete(&mut self, hook: &Object) {
        self.demand
            .spent
            .push((hook.key(), hook.api_version().to_owned()));
    }

    /// The object has not run yet: the inventory keeps the note of its earlier run.
    fn keep_note(&mut self, key: &ObjectKey) {
        match self.inventory.notes.ran.get(key) {
            Some(noted) => self.demand.ran.insert(key.clone(), noted.clone()),
            None => self.demand.ran.remove(key),
        };
    }
}
