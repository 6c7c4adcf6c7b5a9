//! The application's history as the failing workloads saw it: what each commit made of their inputs.

use crate::case::Case;
use crate::hooks::never_runs;
use regraft_model::problem::Severity;
use regraft_model::workload::WorkloadKind;
use regraft_model::{Application, Commit, Edit, ObjectKey, SourceTree, TreeId, Trouble};
use regraft_render::{Rendered, inputs_of, manifests};
use std::collections::{BTreeMap, BTreeSet};

/// Counts as one more path of a built application, and names it in messages. The rest of its file does not count.
pub(crate) const OPTIONS: &str = "the Application's build configuration";

/// Digest of each failing workload's inputs, absent where the workload is not there.
pub(crate) type Inputs = BTreeMap<ObjectKey, Option<String>>;

/// One state of the application's files.
#[derive(Clone, Debug)]
pub(crate) struct Point<'a> {
    /// The commit that made it, absent for the base.
    pub(crate) commit: Option<&'a Commit>,
    pub(crate) files: &'a SourceTree,
    pub(crate) inputs: Inputs,
}

/// The states from the last verified one to the tip, oldest first. There always is a base.
#[derive(Clone, Debug)]
pub(crate) struct Line<'a> {
    pub(crate) base: Point<'a>,
    pub(crate) after: Vec<Point<'a>>,
}

impl<'a> Line<'a> {
    pub(crate) fn of(case: &Case<'a>, failing: &BTreeSet<ObjectKey>) -> Self {
        let (history, application) = (case.history, case.application);
        let inputs_at = |files: &SourceTree| inputs(&manifests(application, files), failing);
        let base = Point {
            commit: None,
            files: &history.base,
            inputs: inputs_at(&history.base),
        };
        let mut last = base.inputs.clone();
        let after = history.commits.iter().map(|commit| {
            // Of a build with errors nothing is applied: what ran before goes on.
            if !is_broken(&commit.tree) {
                last = inputs_at(&commit.tree);
            }
            Point {
                commit: Some(commit),
                files: &commit.tree,
                inputs: last.clone(),
            }
        });
        let after = after.collect();
        Self { base, after }
    }

    /// The last state.
    pub(crate) fn tip(&self) -> &Point<'a> {
        self.after.last().unwrap_or(&self.base)
    }

    /// The state before the one at `index` of `after`.
    pub(crate) fn before(&self, index: usize) -> &Point<'a> {
        match index {
            0 => &self.base,
            index => &self.after[index - 1],
        }
    }

    /// The state with these files. Whatever else was pushed with them, what was applied is found by what it is.
    pub(crate) fn at(&self, tree: &TreeId) -> Option<&Point<'a>> {
        let mut states = self.after.iter().rev().chain([&self.base]);
        states.find(|point| point.files.id == *tree)
    }

    /// The commits that changed the inputs of a workload after its newest trouble had begun: they did not cause it, and may
    /// be somebody's fix. None where it is not known how the trouble began.
    pub(crate) fn since_trouble(&self, troubles: &[(&ObjectKey, &Trouble)]) -> Vec<&'a Commit> {
        let mut began: BTreeMap<&ObjectKey, usize> = BTreeMap::new();
        for (workload, trouble) in troubles {
            let Some(applied) = &trouble.applied else {
                continue;
            };
            let has_files = |point: &Point<'_>| point.files.id == applied.tree;
            let has_inputs = |point: &Point<'_>| {
                point.inputs.get(workload).and_then(Option::as_ref) == Some(&trouble.inputs)
            };
            // A force push can take the applied commit off the branch. If its inputs are gone too, every commit is later.
            let after = self.count_up_to(has_files);
            let after = after.or_else(|| self.count_up_to(has_inputs)).unwrap_or(0);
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

    /// How many commits lead to the newest state that matches.
    fn count_up_to(&self, matches: impl Fn(&Point<'a>) -> bool) -> Option<usize> {
        let count = self.after.iter().rposition(&matches).map(|index| index + 1);
        count.or_else(|| matches(&self.base).then_some(0))
    }

    /// Indices of the commits that changed the inputs since they last were those of the base, oldest first.
    pub(crate) fn suspects(&self) -> Vec<usize> {
        let mut suspects = Vec::new();
        for (index, point) in self.after.iter().enumerate() {
            if point.inputs == self.base.inputs {
                suspects.clear();
            } else if point.inputs != self.before(index).inputs {
                // What could not be built arrived with the commit that mended it.
                let broken = (0..index).rev();
                let broken = broken.take_while(|&it| is_broken(self.after[it].files));
                let first = broken.last().unwrap_or(index);
                suspects.extend(first..=index);
            }
        }
        suspects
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

/// The digests of the failing workloads' inputs in a rendering.
pub(crate) fn inputs(rendered: &Rendered, failing: &BTreeSet<ObjectKey>) -> Inputs {
    let objects: Vec<_> = rendered.objects.iter().map(|one| &one.object).collect();
    failing
        .iter()
        .map(|key| {
            let workload = objects.iter().find(|object| object.key() == *key);
            let inputs = workload.map(|workload| inputs_of(workload, &objects));
            (
                key.clone(),
                inputs.or_else(|| job_of_release(rendered, key)),
            )
        })
        .collect()
}

/// A chart may give a Job only at an upgrade, or name it by its revision. Such a Job runs on the release as a whole.
fn job_of_release(rendered: &Rendered, key: &ObjectKey) -> Option<String> {
    (WorkloadKind::named(&key.kind).runs_once() && !rendered.reads.is_nothing()).then(|| {
        let objects = rendered.objects.iter().map(|it| it.object.clone());
        regraft_diff::waves::shape(&objects.collect::<Vec<_>>())
    })
}

/// Inputs by the workload's key as text; without workloads that are not there.
pub(crate) fn digests(inputs: &Inputs) -> BTreeMap<String, String> {
    let there = inputs.iter();
    there
        .filter_map(|(key, digest)| Some((key.to_string(), digest.clone()?)))
        .collect()
}

/// Renders files and says what is wrong with them, if that keeps objects out.
pub(crate) fn render(application: &Application, files: &SourceTree) -> Result<Rendered, String> {
    let rendered = manifests(application, files);
    error(&rendered).map_or(Ok(rendered), Err)
}

/// The digest for which hooks run once; none without waves, and without hooks that run.
pub(crate) fn release(application: &Application, rendered: &Rendered) -> Option<String> {
    let objects: Vec<_> = rendered
        .objects
        .iter()
        .filter(|one| !never_runs(&one.object))
        .map(|it| it.object.clone())
        .collect();
    regraft_diff::waves::release(&objects)
        .filter(|_| application.hands_off.waves_and_hooks.are_followed())
}

/// The first problem that keeps objects out.
pub(crate) fn error(rendered: &Rendered) -> Option<String> {
    let mut problems = rendered.problems.iter();
    problems
        .find(|it| it.severity == Severity::Error)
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
        let [one, other] = [one, other].map(|it| it.definition.as_ref().map(|it| &it.options));
        return one == other;
    }
    let identity = |tree: &SourceTree| {
        tree.files
            .get(path)
            .map(|file| (file.blob.clone(), file.mode))
    };
    identity(one) == identity(other)
}
