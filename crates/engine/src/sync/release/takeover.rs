//! Continues a release that Helm, Flux, Argo CD or an Application of another name installed.
//!
//! The evidence is a live object of Git, or a record under the release's name. If Git gives the objects that are live, regraft
//! continues that release and runs no hook. Otherwise the first sync is an upgrade.

use super::{full_name, helm_name};
use crate::{Rendered, Target};
use regraft_diff::leaf::differences;
use regraft_diff::order::is_dangerous;
use regraft_diff::waves::is_hook;
use regraft_model::order::Occasion;
use regraft_model::release::{
    ChartContext, Inspection, Predecessor, PredecessorQuery, Release, ReleaseValues,
};
use regraft_model::workload::WorkloadKind;
use regraft_model::{Object, Seconds, SourceTree, Timestamp};
use serde_json::json;
use std::sync::Arc;

/// Holds the release values that the templates saw. Renaming an Application drops its inventory but keeps its objects.
const RELEASE_ANNOTATION: &str = "regraft.dev/helm-release";
/// Most objects that serve as evidence of an install: each first sync reads them.
const MAX_WITNESSES: usize = 20;
/// How far the clock of an API server may be behind that of a member.
const CLOCK_SKEW: Seconds = Seconds(5);
/// Most other objects that are compared at a takeover.
const MAX_COMPARED: usize = 200;

pub(super) fn predecessor_query(target: Target<'_>, base: &Rendered) -> PredecessorQuery {
    let placed = target
        .observed
        .map(|observed| observed.placed(&base.objects));
    let objects = placed.as_deref().unwrap_or(&base.objects);
    let has_workload = objects.iter().any(is_lasting_workload);
    // A generated password differs from the live one, and a Job may be gone.
    let compared = objects.iter();
    let may_differ = |kind| kind == "Secret" || WorkloadKind::named(kind).runs_once();
    let compared = compared.filter(|object| !is_hook(object) && !may_differ(object.kind()));
    let (witnesses, others): (Vec<&Object>, Vec<&Object>) =
        compared.partition(|object| is_witness(object, has_workload));
    let entry = |object: &&Object| (object.key(), object.api_version().to_owned());
    let others = witnesses.iter().skip(MAX_WITNESSES).chain(&others);
    let (name, namespace) = (helm_name(&base.application), &base.application.namespace);
    // A record under a name that two Applications share may be the other one's.
    let mut neighbours = target.sources.neighbours_of(target.key);
    let is_shared =
        neighbours.any(|other| helm_name(other) == name && other.namespace == *namespace);
    PredecessorQuery {
        name: if is_shared { "" } else { name }.to_owned(),
        namespace: namespace.clone(),
        witnesses: witnesses.iter().take(MAX_WITNESSES).map(entry).collect(),
        others: others.take(MAX_COMPARED).map(entry).collect(),
    }
}

/// Whether the objects that look like a predecessor's come from the [`first_write`] of this application.
pub(super) fn is_own_first_write(target: Target<'_>, inspection: &Inspection) -> bool {
    let inventory = target.inventory();
    let first = inventory.and_then(|inventory| inventory.notes.release.as_deref());
    let first = first.filter(|release| release.number == 0);
    let (Some(first), Some(predecessor)) = (first, &inspection.predecessor) else {
        return false;
    };
    let live = || predecessor.objects.values().flatten();
    let has_workload = live().any(is_lasting_workload);
    let is_later = |object: &Object| {
        let created = Timestamp::parse_rfc3339(object.text("/metadata/creationTimestamp"));
        created.is_some_and(|created| created.plus(CLOCK_SKEW) >= first.seen_at)
    };
    let mut witnesses = live().filter(|object| is_witness(object, has_workload));
    predecessor.helm_revision.is_none() && witnesses.all(is_later)
}

/// The record of a first sync whose files have mistakes. It is no release: the file with the mistake may hold install hooks.
pub(super) fn first_write(now: Timestamp) -> Box<Release> {
    Box::new(Release {
        seen_at: now,
        ..Release::default()
    })
}

/// Whether an object exists only while its application is installed. People create namespaces and accounts before an install,
/// and volumes outlast an uninstall.
fn is_witness(object: &Object, has_workload: bool) -> bool {
    if has_workload {
        return is_lasting_workload(object);
    }
    !is_hook(object)
        && !is_dangerous(&object.key())
        && !object.is_kept()
        && object.kind() != "ServiceAccount"
}

fn is_lasting_workload(object: &Object) -> bool {
    let is_scheduled = WorkloadKind::named(object.kind()).is_scheduled();
    (object.workload_kind().is_long_running() || is_scheduled) && !is_hook(object)
}

/// The release that an inspection found, without its objects.
pub(super) fn predecessor_release(
    base: &Rendered,
    inspection: &Inspection,
    seen_at: Timestamp,
) -> Option<Release> {
    let values = values_of(inspection.predecessor.as_ref()?);
    let cluster = base.files.reads.cluster.then_some(&inspection.capabilities);
    Some(Release {
        name: full_name(&base.application),
        number: values.revision,
        id: format!("{}-{}", values.revision, seen_at.0),
        seen_at,
        is_finished: true,
        context: ChartContext {
            release: values,
            cluster: cluster.cloned(),
        },
        ..Release::default()
    })
}

/// The release values that a predecessor's templates saw. Helm's time is unknown.
fn values_of(predecessor: &Predecessor) -> ReleaseValues {
    let of_helm = predecessor.helm_revision.map(|revision| ReleaseValues {
        occasion: match revision {
            1 => Occasion::Install,
            _ => Occasion::Upgrade,
        },
        revision,
        ..ReleaseValues::default()
    });
    let live = predecessor.objects.values().flatten();
    let annotated = live.filter_map(|object| object.annotation(RELEASE_ANNOTATION));
    let annotated = annotated.filter_map(|text| serde_json::from_str::<ReleaseValues>(text).ok());
    let newest = annotated
        .chain(of_helm)
        .max_by_key(|values| (values.revision, values.time));
    newest.unwrap_or_default()
}

/// Whether the predecessor left the objects of a build. Tools add their own metadata, and autoscalers change replicas.
pub(super) fn is_live(built: &Rendered, inspection: &Inspection) -> bool {
    let Some(predecessor) = &inspection.predecessor else {
        return false;
    };
    built
        .objects
        .iter()
        .all(|object| match predecessor.objects.get(&object.key()) {
            None => true,
            Some(None) => false,
            Some(Some(live)) => {
                let mut desired = object.0.clone();
                desired["metadata"] = json!({});
                let paths = differences(&desired, &live.0);
                paths.iter().all(|path| path == ".spec.replicas")
            }
        })
}

/// Marks the objects by which a successor will find this release. No pod template changes.
pub(super) fn annotate_release(files: &mut SourceTree, values: ReleaseValues) {
    let built = files.built.as_mut();
    let Some(built) = built.filter(|_| values != ReleaseValues::default()) else {
        return;
    };
    let objects = &mut Arc::make_mut(built).objects;
    let has_workload = objects
        .iter()
        .any(|(object, _)| is_lasting_workload(object));
    for (object, _) in objects {
        // Operators copy the annotations of their objects to pods.
        let is_safe = has_workload || matches!(object.kind(), "ConfigMap" | "Service");
        if !is_safe || !is_witness(object, has_workload) {
            continue;
        }
        let metadata = object
            .0
            .get_mut("metadata")
            .filter(|metadata| metadata.is_object());
        let annotations = metadata.map(|metadata| &mut metadata["annotations"]);
        if let Some(annotations) =
            annotations.filter(|annotations| annotations.is_object() || annotations.is_null())
        {
            annotations[RELEASE_ANNOTATION] = json!(values).to_string().into();
        }
    }
}
