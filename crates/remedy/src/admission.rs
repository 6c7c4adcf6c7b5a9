//! The guard Admission: the dry runs that a plan needs, and the meaning of their results.
//!
//! Expected flow: the caller takes a decided plan, runs its [`admission_request`], adds the result to [`Case::admissions`], and
//! decides again. The guard is silent until then, so a plan that another guard holds back costs no request.
//! Guarantees: the guard passes only if every cluster in sight accepted every dry run. Any refusal or timeout stops that plan.
//! If regraft cannot dry-run a write, the plan continues without the guard, and [`unchecked`] says so.

use crate::actions::counts::in_cluster;
use crate::case::Case;
use crate::edit::diff_hash;
use crate::guards::{away, is_away, is_seen, result, signals_of, status};
use crate::history::find_object;
use crate::revert::touched_objects;
use regraft_model::admission::{AdmissionRequest, Ground, Objection, Rehearsal};
use regraft_model::apply::Act;
use regraft_model::facts;
use regraft_model::operation::{Incarnation, Operation, Task};
use regraft_model::plan::{Action, Answer, Count, Rejected};
use regraft_model::text::counted;
use regraft_model::{
    Application, ClusterName, Edit, Guard, GuardResult, Object, Plan, Seconds, Signal, TargetKey,
    Timestamp,
};
use regraft_render::manifests;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Most objects of one application in a dry run. Workloads come first, with the namespaces and kinds that others need.
const MAX_OBJECTS: usize = 200;
/// Shortest wait for a cluster or webhook that does not answer: its pod may be restarting.
const MIN_TIMEOUT: Seconds = Seconds(30);

/// The results on one tip, by the [`diff_hash`] of the edits.
pub type Admissions = BTreeMap<String, Admission>;

/// The results of one plan's dry runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Admission {
    /// When the first result arrived.
    pub since: Timestamp,
    /// How many clusters got a dry run.
    pub clusters: usize,
    /// The dry runs that did not succeed.
    pub objections: Vec<Objection>,
}

/// The dry runs of a plan; none if it writes nothing that could be tried.
pub fn admission_request(case: &Case<'_>, plan: &Plan) -> Option<AdmissionRequest> {
    let mut rehearsals = match &plan.action {
        Action::Operate(operation) => vec![Rehearsal {
            application: case.application.clone(),
            clusters: operation.clusters.clone(),
            objects: Vec::new(),
            operation: operation.name.clone(),
            acts: acts(case, operation),
        }],
        // The undo of an operation has to be tried, whatever an admission policy says.
        Action::TakeBack(back) if back.removes_operation() => Vec::new(),
        Action::Rescale(rescale) => of_counts(case, &rescale.counts),
        _ => of_manifests(case, plan).unwrap_or_default(),
    };
    // A dry run needs the right to write, which regraft lacks for the objects of other tools.
    rehearsals.retain(|dry_run| {
        dry_run.application.deployer.is_none()
            && !dry_run.clusters.is_empty()
            && dry_run.objects.len() + dry_run.acts.len() > 0
    });
    (!rehearsals.is_empty()).then(|| AdmissionRequest {
        parent: plan.parent.clone(),
        diff_hash: plan.diff_hash.clone(),
        rehearsals,
    })
}

/// The guard; silent until the dry runs have a result, and if a write is [`unchecked`].
pub(crate) fn guard(case: &Case<'_>, edits: &[Edit]) -> Option<GuardResult> {
    let mut admission = case.admissions.get(&diff_hash(edits))?.clone();
    // A cluster may go away during its dry run.
    admission
        .objections
        .retain(|objection| away(case).all(|cluster| *cluster != objection.cluster));
    let (answer, message) = if let Some(refusal) = refusal(case, edits) {
        (
            Answer::Refused,
            format!("the dry run is refused in {refusal}"),
        )
    } else if let Some(unanswered) = admission.first(Ground::Unanswered) {
        let timeout = case.application.policy.rollout_wait.max(MIN_TIMEOUT);
        let until = admission.since.plus(timeout);
        let answer = if case.now < until {
            Answer::Wait(until)
        } else {
            Answer::Refused
        };
        let message = format!("the dry run got no response in {unanswered}");
        (answer, message)
    } else if admission.objections.is_empty() {
        let clusters = counted(admission.clusters, "cluster");
        (
            Answer::Passed,
            format!("the dry run succeeds in {clusters}"),
        )
    } else {
        return None;
    };
    Some(result(Guard::Admission, answer, message))
}

/// The cluster that refuses these edits, with its words.
pub(crate) fn refusal(case: &Case<'_>, edits: &[Edit]) -> Option<String> {
    let admission = case.admissions.get(&diff_hash(edits))?;
    admission
        .first(Ground::Denied)
        .or_else(|| admission.first(Ground::Unfit))
}

/// Why a plan goes on without a complete dry run; none if it had one.
pub(crate) fn unchecked(case: &Case<'_>, diff_hash: &str) -> Option<Rejected> {
    let reason = case.admissions.get(diff_hash)?.first(Ground::Unasked)?;
    Some(Rejected {
        alternative: "wait for admission".to_owned(),
        message: format!("regraft could not do a dry run in {reason}"),
    })
}

impl Admission {
    /// The first objection of a kind, and the number of other clusters that have one.
    fn first(&self, ground: Ground) -> Option<String> {
        let objections = self.objections.iter();
        let mut objections = objections
            .filter(|objection| objection.ground == ground)
            .peekable();
        let first = *objections.peek()?;
        let clusters: BTreeSet<_> = objections.map(|objection| &objection.cluster).collect();
        Some(match clusters.len() - 1 {
            0 => format!("{}: {}", first.cluster, first.message),
            others => {
                let others = counted(others, "other cluster");
                format!("{} and {others}: {}", first.cluster, first.message)
            }
        })
    }
}

/// The objects that edits change, in the repaired application and in all others that read the files.
fn of_manifests(case: &Case<'_>, plan: &Plan) -> Option<Vec<Rehearsal>> {
    let application = case.application;
    let after = manifests(application, &*case.after(&plan.edits).ok()?);
    let changes = touched_objects(&manifests(application, &case.history.tip), &after);
    let changed = changes.into_values().filter_map(|(_, after)| after);
    let mut own = rehearsal(case, application, changed.collect());
    own.clusters.retain(|cluster| !is_away(case, cluster));
    if let Action::Rollback(_) = plan.action {
        own.clusters.retain(|cluster| !runs_base(case, cluster));
    }
    let readers = case.readers(&plan.edits);
    let others = readers.iter().filter_map(|reader| {
        let application = case.fleet.applications.get(&reader.name)?;
        let mut theirs = rehearsal(case, application, reader.changed.clone());
        let status =
            |cluster: &ClusterName| case.statuses.get(&TargetKey::new(&reader.name, cluster));
        theirs.clusters.retain(|cluster| is_seen(status(cluster)));
        Some(theirs)
    });
    Some([own].into_iter().chain(others).collect())
}

/// The objects with their new counts. A cluster that waits for a commit has other objects than the head.
fn of_counts(case: &Case<'_>, counts: &[Count]) -> Vec<Rehearsal> {
    let rendered = manifests(case.application, &case.history.tip);
    let of_cluster = |counts: &[Count]| {
        let cluster = &counts[0].target.cluster;
        let mut objects = BTreeMap::new();
        for Count { scale, .. } in counts {
            let key = scale.object();
            let written = in_cluster(case.application, cluster, find_object(&rendered, key)?);
            let object = objects.entry(key).or_insert_with(|| written.into_owned());
            let spec = object.0.get_mut("spec")?.as_object_mut()?;
            spec.insert(scale.bound.field(key).to_owned(), scale.to.into());
        }
        let is_held = status(case, cluster)?.is_held();
        (!is_held).then(|| Rehearsal {
            clusters: vec![cluster.clone()],
            ..rehearsal(case, case.application, objects.into_values().collect())
        })
    };
    counts
        .chunk_by(|one, other| one.target == other.target)
        .filter_map(of_cluster)
        .collect()
}

fn rehearsal(case: &Case<'_>, application: &Application, mut objects: Vec<Object>) -> Rehearsal {
    objects.sort_by_key(|object| {
        object.0.pointer("/spec/template").is_none()
            && !matches!(object.kind(), "Namespace" | "CustomResourceDefinition")
    });
    objects.truncate(MAX_OBJECTS);
    Rehearsal {
        application: application.clone(),
        clusters: case.fleet.active_clusters(application).cloned().collect(),
        objects,
        operation: String::new(),
        acts: Vec::new(),
    }
}

/// Whether a cluster never got the suspects, so that their rollback writes nothing there.
fn runs_base(case: &Case<'_>, cluster: &ClusterName) -> bool {
    let applied = status(case, cluster).and_then(|status| status.applied.as_ref());
    !case.incident.targets.contains_key(cluster)
        && applied.is_some_and(|applied| applied.tree == case.history.base.id)
}

fn acts(case: &Case<'_>, operation: &Operation) -> Vec<Act> {
    let cordon = |node: &Incarnation| Act::Cordon {
        node: node.clone(),
        at: case.now,
    };
    match &operation.task {
        Task::Cordon { node } => vec![cordon(node)],
        Task::Drain { node } => {
            let pods = signal_of(case, operation).into_iter();
            let pods = pods.flat_map(|signal| &signal.pods).take(Task::MAX_PODS);
            let evictions = pods.cloned().map(Act::Evict);
            [cordon(node)].into_iter().chain(evictions).collect()
        }
        Task::ReplaceNode { node } => {
            let machine = signal_of(case, operation).and_then(|signal| facts::MACHINE.of(signal));
            Vec::from_iter(machine.map(|machine| Act::Replace {
                node: node.clone(),
                machine,
            }))
        }
        Task::Evict { pods, .. } => pods.iter().cloned().map(Act::Evict).collect(),
        Task::ReplacePod { pod, .. } => vec![Act::Release(pod.clone()), Act::Evict(pod.clone())],
        Task::BreakCircuit { object, .. }
        | Task::Isolate { object, .. }
        | Task::Run { object, .. } => {
            vec![Act::Create(object.clone())]
        }
    }
}

/// The signal that an operation on a node treats.
pub(crate) fn signal_of<'a>(case: &'a Case<'_>, operation: &Operation) -> Option<&'a Signal> {
    let node = operation.task.subject().name;
    let mut signals = signals_of(case, case.incident.class.signal()?);
    let found = signals.find(|(cluster, signal)| {
        let is_there = signal.node.as_ref().is_some_and(|named| named.name == node);
        is_there && operation.clusters.contains(cluster)
    });
    found.map(|(_, signal)| signal)
}
