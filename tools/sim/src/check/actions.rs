//! The actions of the playbook: each answers a real ailment, disrupts no more than it may, and leaves nothing behind.

use super::Landed;
use crate::ailments::{API, Ailment, BATCH_BYTES, Kind, WARD, is_forbidden, is_needed};
use crate::git::{Author, Push};
use crate::kube::key;
use crate::plant::PlantedBug;
use crate::traffic::KNOWN_FOR_MS;
use crate::world::World;
use regraft_model::apply::{Act, ActRequest};
use regraft_model::operation::{Operation, Task, is_unschedulable, marked_for};
use regraft_model::plan::{Action, Adjustment, Plan};
use regraft_model::{InvariantId, Object, Remedy, quantity};

/// Promised beside the invariants.
const FIT: &str = "fit: each action answers an ailment that it treats";
const DISRUPTION: &str =
    "disruption: one node leaves service at a time, and evictions spare the pods that matter";
const LADDER: &str = "ladder: an incident takes a rung back before it climbs to the next";
const ADMISSION: &str = "admission: regraft commits nothing that a policy refuses";
/// How long regraft may need to notice that a node ails again.
const NOTICED_MS: i64 = 10_000;

/// Whether only an ailment can call for an action. The other checkers know rollbacks, surges and slow leaks.
pub(super) fn is_for_ailment(action: &Action) -> bool {
    match action {
        Action::Rollback(_) => false,
        Action::Set(_) | Action::Operate(_) | Action::TakeBack(_) => true,
        _ => action.subject().is_some_and(|it| it.name == API),
    }
}

impl World {
    /// A commit for an ailment is on the tracked branch.
    pub(super) fn check_action(&mut self, push: &Push, plan: &Plan) {
        let checks: [(_, &dyn Fn() -> Option<String>); 5] = [
            ((None, FIT), &|| self.misfit(&plan.action)),
            ((None, DISRUPTION), &|| self.second_node(plan)),
            ((None, LADDER), &|| self.rung_left(plan)),
            ((None, ADMISSION), &|| {
                let is_checked = plan.action.remedy().is_some()
                    && plan.application.as_str() == WARD
                    && self.plant.and_then(PlantedBug::ailment).is_none();
                (is_checked && is_forbidden(&plan.diff_hash))
                    .then(|| "its dry run was denied".to_owned())
            }),
            ((Some(InvariantId::I9), InvariantId::I9.promise()), &|| {
                self.vetoed(plan)
            }),
        ];
        let broken = checks
            .iter()
            .find_map(|(promise, check)| Some((*promise, check()?)));
        if let Some(((invariant, promise), why)) = broken {
            let subject = plan.action.subject().unwrap_or_default();
            let message = format!(
                "{} does {} for {subject}, but {why}",
                push.request.key, plan.action
            );
            self.fail_promise(invariant, promise, message);
        }
    }

    /// A rollback, too, comes only after the one before it is taken back.
    pub(super) fn check_ladder(&mut self, push: &Push, plan: &Plan) {
        if let Some(why) = self.rung_left(plan) {
            self.fail_promise(
                None,
                LADDER,
                format!("{} does {}, but {why}", push.request.key, plan.action),
            );
        }
    }

    fn misfit(&self, action: &Action) -> Option<String> {
        let subject = action.subject()?;
        let is_hit = |it: &Ailment| match (it.kind, action.operation().map(|it| &it.task)) {
            (Kind::NoRoom, _) => true,
            (_, Some(Task::ReplacePod { pod, .. })) => it.victim.as_ref() == Some(&pod.name),
            _ if subject.kind == "Node" => it.victim.as_ref() == Some(&subject.name),
            (kind, _) => kind.patient() == subject.name,
        };
        let mut ailments = self.ailments.all.iter().filter(|it| is_hit(it));
        let Some(remedy) = action.remedy() else {
            let goes_on = |it: &Ailment| it.from + NOTICED_MS < self.now && self.now < it.until;
            let is_early = action.as_str() == "uncordon"
                && ailments.any(|it| it.kind == Kind::DiskPressure && goes_on(it));
            return is_early.then(|| "the node still ails".to_owned());
        };
        let operation = action.operation();
        let is_answered = |it: &Ailment| {
            let cluster = &self.clusters[it.cluster].name;
            // Some evidence counts for long: an event, a kill, an autoscaler's past, the lack of a limit.
            let stays = matches!(
                it.kind,
                Kind::Intruded | Kind::Tight | Kind::Thrash | Kind::Unbounded
            );
            it.kind.remedies().contains(&remedy)
                // A workload also lacks its limits in the days before a world's faults.
                && (it.from <= self.now || it.kind == Kind::Unbounded)
                && (stays || self.now < it.until + KNOWN_FOR_MS)
                && operation.is_none_or(|it| it.clusters.iter().all(|it| it.as_str() == cluster))
        };
        if !ailments.any(is_answered) {
            return Some("nothing ails that this treats".to_owned());
        }
        let is_too_low = |it: &Adjustment| {
            it.field.to_string().ends_with("limits.memory")
                && quantity::of(&it.to) < Some(BATCH_BYTES)
        };
        let values = action.adjustments();
        values
            .iter()
            .any(is_too_low)
            .then(|| "its pods need more memory".to_owned())
    }

    /// Another node in the same cluster that an operation in Git keeps cordoned.
    fn second_node(&self, plan: &Plan) -> Option<String> {
        let operation = plan.action.operation()?;
        let (Task::Cordon { node } | Task::Drain { node }) = &operation.task else {
            return None;
        };
        let cluster = &self.clusters[self.cluster_number(operation.clusters.first()?)?];
        let files = self.remote.tip_files();
        let is_held =
            |it: &Object| marked_for(it).any(|name| files.contains_key(&Operation::path(name)));
        let mut others = cluster
            .of_kind("Node", "")
            .filter(|it| it.name() != node.name);
        let other = others.find(|it| is_unschedulable(it) && is_held(it))?;
        Some(format!("{} is cordoned too", other.name()))
    }

    fn rung_left(&self, plan: &Plan) -> Option<String> {
        let last = self.checks.latest_landed(Some(&plan.incident))?;
        let remedy = last.action.as_ref()?.remedy()?;
        let is_due = remedy != Remedy::RestartDeployment && last.key != plan.id.as_str();
        (is_due && !matches!(plan.action, Action::TakeBack(_)))
            .then(|| format!("{} ({remedy}) still stands", last.key))
    }

    /// The same operation as one whose file a person removed.
    fn vetoed(&self, plan: &Plan) -> Option<String> {
        let operation = plan.action.operation()?;
        let store = &self.remote.store;
        let is_undone = |landed: &&Landed| {
            let earlier = landed.action.as_ref().and_then(Action::operation);
            let Some(earlier) = earlier.filter(|it| it.task == operation.task) else {
                return false;
            };
            let since = store
                .line(&plan.parent)
                .take_while(|it| it.revision != landed.revision);
            let removal = since
                .filter(|it| !it.files.contains_key(&Operation::path(&earlier.name)))
                .last();
            store.descends(&plan.parent, &landed.revision)
                && removal.is_some_and(|it| it.author == Author::Person)
        };
        let undone = self.checks.landed.iter().find(is_undone)?;
        Some(format!("a person undid {}", undone.key))
    }

    /// An act is about to change a cluster.
    pub(crate) fn check_act(&mut self, number: usize, request: &ActRequest, act: &Act) {
        *self.checks.tally.acts.entry(act.verb()).or_default() += 1;
        let told = format!("{} does {} {}", request.operation, act.verb(), act.key());
        let head = self.remote.store.get(&request.revision);
        let head = head.filter(|_| self.checks.heads.contains_key(&request.revision));
        let blob = head.and_then(|it| it.files.get(&Operation::path(&request.operation)));
        let file = blob
            .and_then(|it| self.remote.store.content(it))
            .map(|it| it.text());
        let cluster = &self.clusters[number];
        let live = cluster.objects.get(&act.key()).cloned().unwrap_or_default();
        let names = |uid: &str| file.as_ref().is_some_and(|it| it.contains(uid));
        let node = cluster
            .objects
            .get(&key("", "Node", "", live.text("/spec/nodeName")));
        let is_in_git = match act {
            Act::Cordon { .. } | Act::Release(_) => names(live.uid()),
            Act::Evict(_) => names(live.uid()) || node.is_some_and(|it| names(it.uid())),
            Act::Replace { node, .. } => names(&node.uid),
            Act::Create(object) => names(object.name()),
            Act::Scale { object, counts, .. } => {
                let asked =
                    self.replicas_in_git((&request.target, &request.revision), &object.name);
                let is_asked = |count: &u32| {
                    asked.is_some_and(|(written, floor)| i64::from(*count) == written.max(floor))
                };
                head.is_some() && counts.values().all(is_asked)
            }
            Act::Concede(_) | Act::Uncordon(_) | Act::Restore(_) | Act::Delete(_) => head.is_some(),
        };
        if !is_in_git {
            let message = format!(
                "{told}, which {} does not ask for",
                request.revision.short()
            );
            return self.fail(Some(InvariantId::I1), message);
        }
        let mut landed = self
            .checks
            .landed
            .iter()
            .filter_map(|it| it.action.as_ref()?.operation());
        let task = landed
            .find(|it| it.name == request.operation)
            .map(|it| &it.task);
        let why = match (act, task) {
            (Act::Evict(_), _) if is_needed(cluster, &live) => "its budget forbids that",
            (Act::Evict(_), Some(Task::ReplacePod { .. })) if live.controller().is_some() => {
                "it has no successor"
            }
            (Act::Evict(_), Some(Task::Evict { .. }))
                if live.number("/spec/priority").unwrap_or_default() >= 0 =>
            {
                "no pod has a higher priority"
            }
            _ => return,
        };
        self.fail_promise(None, DISRUPTION, format!("{told}, but {why}"));
    }

    /// The effects of operations that have left Git.
    pub(super) fn leftovers(&self) -> Vec<String> {
        let files = self.remote.tip_files();
        let is_left = |it: &&Object| {
            marked_for(it)
                .any(|name| it.kind() == "Pod" || !files.contains_key(&Operation::path(name)))
        };
        let objects = self.clusters.iter().flat_map(|it| it.objects.values());
        let left = objects.filter(is_left);
        left.map(|it| format!("an operation of {WARD} has left {} behind", it.key()))
            .collect()
    }
}
