//! The inputs of the failing workloads after each commit of the application's history.

use crate::case::Case;
use crate::hooks::never_runs;
use regraft_model::problem::Severity;
use regraft_model::workload::WorkloadKind;
use regraft_model::{Application, Commit, Edit, Object, ObjectKey, SourceTree, TreeId, Trouble};
use regraft_render::{Rendered, inputs_of, manifests, scale_of};
use std::collections::{BTreeMap, BTreeSet};

/// Counts as one more path of a built application, and names it in messages. The rest of its file does not count.
pub(crate) const OPTIONS: &str = "the Application's build configuration";

/// The digest of each failing workload's inputs; none if the workload does not exist.
pub(crate) type Inputs = BTreeMap<ObjectKey, Option<String>>;

/// One state of the application's files.
#[derive(Clone, Debug)]
pub(crate) struct InputState<'a> {
    /// The commit that made it, absent for the base.
    pub(crate) commit: Option<&'a Commit>,
    pub(crate) files: &'a SourceTree,
    pub(crate) inputs: Inputs,
}

/// The states from the last verified one to the tip, oldest first. There always is a base.
#[derive(Clone, Debug)]
pub(crate) struct InputHistory<'a> {
    pub(crate) base: InputState<'a>,
    pub(crate) after: Vec<InputState<'a>>,
    /// Indices of the commits that changed the inputs, and are no suspects: see [`crate::later_commits`].
    pub(crate) kept: BTreeSet<usize>,
}

impl<'a> InputHistory<'a> {
    pub(crate) fn of(case: &Case<'a>, failing: &BTreeSet<ObjectKey>) -> Self {
        let (history, application) = (case.history, case.application);
        let inputs_at = |files: &SourceTree| inputs(&manifests(application, files), failing);
        let base = InputState {
            commit: None,
            files: &history.base,
            inputs: inputs_at(&history.base),
        };
        let mut last = base.inputs.clone();
        let after = history.commits.iter().map(|commit| {
            // A build with errors is not applied, so the previous inputs keep running.
            if !is_broken(&commit.tree) {
                last = inputs_at(&commit.tree);
            }
            InputState {
                commit: Some(commit),
                files: &commit.tree,
                inputs: last.clone(),
            }
        });
        let after = after.collect();
        Self {
            base,
            after,
            kept: BTreeSet::new(),
        }
    }

    /// The last state.
    pub(crate) fn tip(&self) -> &InputState<'a> {
        self.after.last().unwrap_or(&self.base)
    }

    /// The state before the one at `index` of `after`.
    pub(crate) fn before(&self, index: usize) -> &InputState<'a> {
        match index {
            0 => &self.base,
            index => &self.after[index - 1],
        }
    }

    /// The state with this tree. A lookup by content finds it, whatever else was pushed with it.
    pub(crate) fn at(&self, tree: &TreeId) -> Option<&InputState<'a>> {
        let mut states = self.after.iter().rev().chain([&self.base]);
        states.find(|state| state.files.id == *tree)
    }

    /// The commits that changed a workload's inputs after its newest trouble began. They did not cause it, and may be somebody's
    /// fix. A trouble with an unknown start is skipped.
    pub(crate) fn since_trouble(&self, troubles: &[(&ObjectKey, &Trouble)]) -> Vec<&'a Commit> {
        let mut began: BTreeMap<&ObjectKey, usize> = BTreeMap::new();
        for (workload, trouble) in troubles {
            if trouble.applied.is_none() {
                continue;
            }
            let after = self.count_before(workload, trouble).unwrap_or(0);
            let newest = began.entry(workload).or_default();
            *newest = after.max(*newest);
        }
        let is_later = |index: &usize| {
            let (now, before) = (&self.after[*index].inputs, &self.before(*index).inputs);
            let mut began = began.iter();
            began.any(|(workload, first)| {
                index >= first && now.get(workload) != before.get(workload)
            })
        };
        let later = (0..self.after.len()).filter(is_later);
        later.filter_map(|index| self.after[index].commit).collect()
    }

    /// How many commits came before a trouble. None if it began before the base, or with inputs that a force push has removed.
    pub(crate) fn count_before(&self, workload: &ObjectKey, trouble: &Trouble) -> Option<usize> {
        let is_applied = |state: &InputState<'_>| match &trouble.applied {
            Some(applied) if applied.tree.0.is_empty() => state
                .commit
                .is_some_and(|commit| commit.revision == applied.revision),
            Some(applied) => state.files.id == applied.tree,
            None => false,
        };
        let has_inputs = |state: &InputState<'_>| {
            state.inputs.get(workload).and_then(Option::as_ref) == Some(&trouble.inputs)
        };
        self.count_up_to(is_applied)
            .or_else(|| self.count_up_to(has_inputs))
    }

    /// How many commits lead to the newest state that matches.
    fn count_up_to(&self, matches: impl Fn(&InputState<'a>) -> bool) -> Option<usize> {
        let count = self.after.iter().rposition(&matches).map(|index| index + 1);
        count.or_else(|| matches(&self.base).then_some(0))
    }

    /// Indices of the commits that changed the inputs since they last were those of the base, oldest first, without the kept ones.
    pub(crate) fn suspects(&self) -> Vec<usize> {
        let mut suspects = Vec::new();
        for (index, state) in self.after.iter().enumerate() {
            if state.inputs == self.base.inputs {
                suspects.clear();
            } else if state.inputs != self.before(index).inputs {
                // Commits that did not build went live with the commit that fixed the build.
                let broken = (0..index).rev();
                let broken = broken.take_while(|&earlier| is_broken(self.after[earlier].files));
                let first = broken.last().unwrap_or(index);
                suspects.extend(first..=index);
            }
        }
        suspects.retain(|index| !self.kept.contains(index));
        suspects
    }

    /// The commits that stay, although they changed the inputs.
    pub(crate) fn kept_commits(&self) -> Vec<&'a Commit> {
        let kept = self.kept.iter();
        kept.filter_map(|index| self.after[*index].commit).collect()
    }

    /// The commits of [`Self::suspects`].
    pub(crate) fn suspect_commits(&self) -> Vec<&'a Commit> {
        let suspects = self.suspects().into_iter();
        suspects
            .filter_map(|index| self.after[index].commit)
            .collect()
    }

    /// The last commit that changed the inputs.
    pub(crate) fn last_change(&self) -> Option<&'a Commit> {
        (0..self.after.len())
            .rev()
            .find(|&index| self.after[index].inputs != self.before(index).inputs)
            .and_then(|index| self.after[index].commit)
    }
}

/// Whether a tool could not build it.
pub(crate) fn is_broken(files: &SourceTree) -> bool {
    let mut problems = files.built.iter().flat_map(|built| &built.problems);
    problems.any(|problem| problem.severity == Severity::Error)
}

/// The rendered object with this key.
pub(crate) fn find_object<'r>(rendered: &'r Rendered, key: &ObjectKey) -> Option<&'r Object> {
    objects_of(rendered).find(|object| object.key() == *key)
}

pub(crate) fn objects_of(rendered: &Rendered) -> impl Iterator<Item = &Object> + Clone {
    rendered.objects.iter().map(|manifest| &manifest.object)
}

/// The digests of the failing workloads' inputs in a rendering.
pub(crate) fn inputs(rendered: &Rendered, failing: &BTreeSet<ObjectKey>) -> Inputs {
    let objects: Vec<_> = objects_of(rendered).collect();
    failing
        .iter()
        .map(|key| {
            let workload = find_object(rendered, key);
            let inputs = workload.map(|workload| inputs_of(workload, &objects));
            let scale = || {
                let mut scales = objects
                    .iter()
                    .filter(|_| key.is_scale())
                    .filter_map(|object| scale_of(object));
                scales.find_map(|(scale, replicas)| (scale == *key).then_some(replicas))
            };
            (
                key.clone(),
                inputs
                    .or_else(scale)
                    .or_else(|| job_of_release(rendered, key)),
            )
        })
        .collect()
}

/// A chart may render a Job only at an upgrade, or name it by its revision. The inputs of such a Job are the whole release.
fn job_of_release(rendered: &Rendered, key: &ObjectKey) -> Option<String> {
    (WorkloadKind::named(&key.kind).runs_once() && !rendered.reads.is_nothing()).then(|| {
        let objects = objects_of(rendered).cloned();
        regraft_diff::waves::shape(&objects.collect::<Vec<_>>())
    })
}

/// The inputs of the workloads that exist, by their keys as text.
pub(crate) fn digests(inputs: &Inputs) -> BTreeMap<String, String> {
    inputs
        .iter()
        .filter_map(|(key, digest)| Some((key.to_string(), digest.clone()?)))
        .collect()
}

/// Renders files. The error is the first problem that drops objects.
pub(crate) fn render(application: &Application, files: &SourceTree) -> Result<Rendered, String> {
    let rendered = manifests(application, files);
    error(&rendered).map_or(Ok(rendered), Err)
}

/// The digest for which hooks run once; none without waves, and without hooks that run.
pub(crate) fn release(application: &Application, rendered: &Rendered) -> Option<String> {
    let objects: Vec<_> = rendered
        .objects
        .iter()
        .filter(|manifest| !never_runs(&manifest.object))
        .map(|manifest| manifest.object.clone())
        .collect();
    regraft_diff::waves::release(&objects)
        .filter(|_| application.hands_off.waves_and_hooks.are_followed())
}

/// The first problem that drops objects.
pub(crate) fn error(rendered: &Rendered) -> Option<String> {
    let mut problems = rendered.problems.iter();
    problems
        .find(|problem| problem.severity == Severity::Error)
        .map(ToString::to_string)
}

/// The path that an edit of the tip changes, as [`changed_paths`] names it.
pub(crate) fn path_of<'e>(tip: &SourceTree, edit: &'e Edit) -> &'e str {
    match &tip.definition {
        Some(definition) if definition.location.file == edit.path => OPTIONS,
        _ => &edit.path,
    }
}

/// Paths whose content or mode differs between two states, in order.
pub(crate) fn changed_paths<'t>(
    before: &'t SourceTree,
    after: &'t SourceTree,
) -> BTreeSet<&'t str> {
    before
        .files
        .keys()
        .chain(after.files.keys())
        .map(String::as_str)
        .chain([OPTIONS])
        .filter(|path| !same_file(before, after, path))
        .collect()
}

/// Whether a path is the same in two states, absent included.
pub(crate) fn same_file(one: &SourceTree, other: &SourceTree, path: &str) -> bool {
    if path == OPTIONS {
        let [one, other] = [one, other].map(|tree| Some(&tree.definition.as_ref()?.options));
        return one == other;
    }
    let identity = |tree: &SourceTree| {
        tree.files
            .get(path)
            .map(|file| (file.blob.clone(), file.mode))
    };
    identity(one) == identity(other)
}
