//! Trials: real builds of the tip with edits applied. A decision requests one, and is made again with the result.

use crate::case::{Case, Stop};
use crate::edit::{diff_hash, restored_from};
use crate::guards::{dangers, is_included};
use crate::history::{self, Inputs, objects_of};
use crate::hooks::without_hooks;
use crate::revert::touched_objects;
use regraft_model::{
    Application, ApplicationName, Edit, Object, ObjectKey, Revision, SourceTree, TreeId,
};
use regraft_render::{Rendered, manifests};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The trials on one tip, by the [`diff_hash`] of their edits.
pub type Trials = BTreeMap<String, Trial>;

/// Edits to build.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrialRequest {
    /// The application to repair.
    pub application: Application,
    /// The other applications of its repository.
    pub others: Vec<Application>,
    /// Those of them whose slow builds still run. The trial waits only for one that may read an edited file.
    pub unbuilt: BTreeSet<ApplicationName>,
    /// The revision that the edits apply to.
    pub parent: Revision,
    /// The edits.
    pub edits: Vec<Edit>,
}

/// The result of edits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trial {
    /// The application after the edits.
    pub(crate) files: SourceTree,
    /// Whether they change more of `.regraft/` than the application's build options.
    pub(crate) reconfigures: bool,
    /// The other applications that read an edited file.
    pub(crate) readers: Vec<Reader>,
    /// The other applications that do not build, and may read an edited file.
    pub(crate) possible_readers: Vec<ApplicationName>,
}

/// The effect of edits on another application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reader {
    pub(crate) name: ApplicationName,
    /// Its inputs before the edits.
    pub(crate) tree: TreeId,
    /// Its inputs after the edits, if hooks or waves order its releases.
    pub(crate) ordered: Option<TreeId>,
    /// The error that the edits bring into its files.
    pub(crate) breaks: Option<String>,
    /// New digests of the workloads and Services whose inputs change, by their key as text.
    pub(crate) inputs: BTreeMap<String, String>,
    /// The first change of its objects that needs a person.
    pub(crate) danger: Option<String>,
    /// Its workloads whose downgrade may be one-way, each with its kind of state.
    pub(crate) stateful_downgrades: Vec<(ObjectKey, &'static str)>,
    /// The migrations that its downgrades would cross, if they have run.
    pub(crate) migrations: Vec<crate::migration::Migration>,
    /// Its changed and created objects, after the edits.
    pub(crate) changed: Vec<Object>,
    /// Its changed, created and deleted objects, and its workloads whose inputs change.
    pub(crate) affected: BTreeSet<ObjectKey>,
    /// The lines of its rendered difference.
    pub(crate) difference: Vec<String>,
}

impl Reader {
    pub(crate) fn of(application: &Application, before: &SourceTree, after: &SourceTree) -> Self {
        let (old, new) = (
            manifests(application, before),
            manifests(application, after),
        );
        // A stand-in is a workload or a Service without a spec.
        let has_stand_ins = after.why_not_built().is_some();
        let judged: BTreeSet<_> = objects_of(&new)
            .filter(|object| has_stand_ins || object.kind() == "Service" || object.rolls_out_pods())
            .map(|object| object.key())
            .collect();
        let inputs = changed_inputs(&old, &new, &judged);
        let touched = without_hooks(application, touched_objects(&old, &new));
        Self {
            name: application.name.clone(),
            tree: before.id.clone(),
            ordered: history::release(application, &old)
                .or_else(|| history::release(application, &new))
                .map(|_| after.id.clone()),
            breaks: history::error(&new).filter(|_| history::error(&old).is_none()),
            inputs: history::digests(&inputs),
            danger: dangers(&touched).into_iter().next(),
            stateful_downgrades: crate::downgrade::stateful_downgrades(&touched, &old),
            migrations: crate::downgrade::crossed(application, &touched, &old, &new),
            changed: touched
                .into_values()
                .filter_map(|(_, after)| after)
                .collect(),
            affected: affected(&old, &new),
            difference: crate::difference::between(application, &old, &new).unwrap_or_default(),
        }
    }
}

/// The objects that differ, and the workloads that read one of them.
pub(crate) fn affected(old: &Rendered, new: &Rendered) -> BTreeSet<ObjectKey> {
    let workloads = objects_of(new).filter(|object| object.rolls_out_pods());
    let workloads = workloads.map(Object::key).collect();
    let inputs = changed_inputs(old, new, &workloads);
    let touched = touched_objects(old, new).into_keys();
    touched.chain(inputs.into_keys()).collect()
}

fn changed_inputs(old: &Rendered, new: &Rendered, keys: &BTreeSet<ObjectKey>) -> Inputs {
    let (before, mut inputs) = (history::inputs(old, keys), history::inputs(new, keys));
    inputs.retain(|key, digest| before.get(key) != Some(digest));
    inputs
}

impl<'a> Case<'a> {
    /// Whether a tool builds the application at either end of the history.
    pub(crate) fn is_built(&self) -> bool {
        self.history.tip.built.is_some() || self.history.base.built.is_some()
    }

    /// The trial of edits, or the request for it.
    pub(crate) fn trial(&self, edits: &[Edit]) -> Result<&'a Trial, Stop> {
        let known = self.trials.and_then(|trials| trials.get(&diff_hash(edits)));
        known.ok_or_else(|| Stop::Try(edits.to_vec()))
    }

    /// The other applications that read an edited file. Without trials, regraft knows only their files in this application's
    /// folder.
    pub(crate) fn readers(&self, edits: &[Edit]) -> Cow<'a, [Reader]> {
        if let Ok(trial) = self.trial(edits) {
            return Cow::Borrowed(&trial.readers);
        }
        let others = self.fleet.applications.values().filter(|other| {
            other.name != self.application.name
                && edits.iter().any(|edit| is_included(&edit.path, other))
        });
        let read = |other| {
            Some(Reader::of(
                other,
                &self.history.tip,
                &*self.after(edits).ok()?,
            ))
        };
        others.filter_map(read).collect()
    }

    /// The application after edits. Plain manifests need a trial too where a build of another application may read them.
    pub(crate) fn after(&self, edits: &[Edit]) -> Result<Cow<'a, SourceTree>, Stop> {
        if self.is_built() || self.trials.is_some() {
            Ok(Cow::Borrowed(&self.trial(edits)?.files))
        } else {
            Ok(Cow::Owned(restored_from(self.history, edits)))
        }
    }
}
