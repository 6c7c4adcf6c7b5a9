//! Does another application read the same files?

use super::dangerous::MIXES_RELEASES;
use super::evidence::is_seen;
use super::{is_approved, passed, propose, refused, wait};
use crate::case::Case;
use crate::edit::diff_hash;
use crate::trial::Reader;
use regraft_model::finding::{Change, SyncState, TargetStatus};
use regraft_model::plan::Answer;
use regraft_model::{ApplicationName, Edit, Guard, GuardResult, Incident, Mode, Phase, TargetKey};
use std::collections::{BTreeMap, BTreeSet};

/// Most applications named in the answer.
const MAX_NAMED: usize = 5;
const NO_READERS: &str = "no other application reads the files it changes";

/// How another reader of the files stands. The first of these decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    /// It works with the files as they are, in at least one cluster.
    Well,
    /// Its mode, a pause or an ended incident leaves it to people.
    LeftToPeople,
    /// It fails, and the edits do not bring back its verified inputs.
    FailsOtherwise,
    /// It still rolls the files out, or cannot be seen.
    Unknown,
    /// It fails wherever it runs the files, and the edits repair it.
    Repaired,
    /// A staged rollout, a dependency or a window keeps the files from it: it still runs what the edits restore.
    Spared,
}

/// regraft pushes an edit of shared files only if it repairs every reader. One incident does that for all of them.
pub(super) fn shared_files(case: &Case<'_>, edits: &[Edit]) -> GuardResult {
    let Ok(trial) = case.trial(edits) else {
        return shared_folders(case, edits);
    };
    let known = known_readers(case, &trial.readers, edits);
    if known.answer != Answer::Passed || trial.possible_readers.is_empty() {
        return known;
    }
    let names = named(trial.possible_readers.iter());
    propose(
        Guard::SharedFiles,
        format!("the files it changes may also be read by {names}, which regraft cannot build"),
    )
}

/// The answer for the applications whose builds read an edited file.
fn known_readers(case: &Case<'_>, readers: &[Reader], edits: &[Edit]) -> GuardResult {
    let guard = Guard::SharedFiles;
    if let Some((name, problem)) = readers
        .iter()
        .find_map(|it| Some((&it.name, it.breaks.as_ref()?)))
    {
        return refused(
            guard,
            format!("the repair would break the files of {name}, so make it by hand: {problem}"),
        );
    }
    let standings: Vec<_> = readers.iter().map(|it| (standing(case, it), it)).collect();
    let Some(decisive) = standings.iter().map(|(it, _)| *it).min() else {
        return passed(guard, NO_READERS);
    };
    let read_by = "the files it changes are also read by";
    if case.incident.class.signal().is_some() {
        let names = named(readers.iter().map(|it| &it.name));
        return propose(guard, format!("{read_by} {names}"));
    }
    if let Some(first) = goes_first(case, readers, edits) {
        let message = format!(
            "{} fails of the same files, and incident {} repairs them",
            first.application, first.id
        );
        return wait(guard, case.now, first.deadline, message);
    }
    let names = named(
        standings
            .iter()
            .filter(|(it, _)| *it == decisive)
            .map(|(_, it)| &it.name),
    );
    let told = |how: &str| format!("{read_by} {names}: {how}");
    match decisive {
        Standing::Well => propose(guard, told("healthy with them")),
        Standing::LeftToPeople => propose(
            guard,
            told("not in mode auto, suspended, or left to a person"),
        ),
        Standing::FailsOtherwise => propose(
            guard,
            told("failing, and this does not restore what was verified"),
        ),
        Standing::Unknown
            if case.now < case.rollout_deadline() && !is_approved(case, &diff_hash(edits)) =>
        {
            wait(
                guard,
                case.now,
                case.rollout_deadline(),
                told("not known yet to work or to fail with them"),
            )
        }
        Standing::Unknown => propose(guard, told("not known to work or to fail with them")),
        Standing::Repaired | Standing::Spared => match readers
            .iter()
            .find_map(|it| Some((&it.name, danger(case, it)?)))
        {
            Some((name, danger)) => propose(guard, format!("it {danger} of {name}")),
            None if decisive == Standing::Spared => {
                passed(guard, told("held back from the bad commit"))
            }
            None => passed(guard, told("failing too, and repaired by the same commit")),
        },
    }
}

/// The failing workloads of other applications that get their verified inputs back, with the digests of those.
pub(crate) fn also_restored(
    case: &Case<'_>,
    edits: &[Edit],
) -> BTreeMap<ApplicationName, BTreeMap<String, String>> {
    // Older members would drop them from the plan.
    let trial = case.trial(edits).ok().filter(|_| case.knows_troubles);
    let readers = trial.into_iter().flat_map(|it| &it.readers);
    let restored = readers.filter_map(|reader| {
        let statuses = statuses(case, reader).into_iter().flatten();
        let inputs: BTreeMap<_, _> = statuses.flat_map(|it| restored_in(it, reader)).collect();
        (!inputs.is_empty()).then(|| (reader.name.clone(), inputs))
    });
    restored.collect()
}

fn restored_in(status: &TargetStatus, reader: &Reader) -> Vec<(String, String)> {
    let blamed = status
        .findings
        .iter()
        .filter(|it| it.change == Change::Changed && it.outside.is_empty());
    let restored = blamed.filter_map(|finding| {
        let workload = finding.symptom.workload.to_string();
        let digest = reader.inputs.get(&workload)?;
        (status.verified_inputs.get(&workload) == Some(digest)).then(|| (workload, digest.clone()))
    });
    restored.collect()
}

/// A reader's status in each of its clusters that is not paused.
fn statuses<'a>(case: &Case<'a>, reader: &Reader) -> Vec<Option<&'a TargetStatus>> {
    let application = case.fleet.applications.get(&reader.name);
    let clusters = application
        .into_iter()
        .flat_map(|it| case.fleet.active_clusters(it));
    clusters
        .map(|it| case.statuses.get(&TargetKey::new(&reader.name, it)))
        .collect()
}

fn standing(case: &Case<'_>, reader: &Reader) -> Standing {
    let Some(application) = case.fleet.applications.get(&reader.name) else {
        return Standing::Unknown;
    };
    let judge = |status: Option<&TargetStatus>| {
        if status?.sync.state == SyncState::Suspended {
            return Some(Standing::LeftToPeople);
        }
        let status = status.filter(|_| is_seen(status))?;
        if is_spared(status, reader) {
            return Some(Standing::Spared);
        }
        let applied = status
            .applied
            .as_ref()
            .filter(|it| it.tree == reader.tree)?;
        if status.findings.is_empty() {
            let since = status
                .is_well_since()
                .filter(|_| status.troubles.is_empty())?
                .max(applied.at);
            return (case.now >= since.plus(application.policy.confirm_for))
                .then_some(Standing::Well);
        }
        Some(match restored_in(status, reader).is_empty() {
            true => Standing::FailsOtherwise,
            false => Standing::Repaired,
        })
    };
    let is_left = application.mode != Mode::Auto
        || application.suspend
        || case
            .closed
            .contains(&(reader.name.clone(), reader.tree.clone()));
    let judged = statuses(case, reader)
        .into_iter()
        .map(|it| judge(it).unwrap_or(Standing::Unknown));
    judged
        .chain(is_left.then_some(Standing::LeftToPeople))
        .min()
        .unwrap_or(Standing::LeftToPeople)
}

/// Why the edits need a person for a reader that they would otherwise repair.
fn danger<'r>(case: &Case<'_>, reader: &'r Reader) -> Option<&'r str> {
    let mut verified = statuses(case, reader)
        .into_iter()
        .filter_map(|it| it?.verified.as_ref());
    let is_mix = reader
        .ordered
        .as_ref()
        .is_some_and(|tree| !verified.any(|it| it.tree == *tree));
    reader
        .danger
        .as_deref()
        .or(is_mix.then_some(MIXES_RELEASES))
}

fn is_spared(status: &TargetStatus, reader: &Reader) -> bool {
    let [applied, verified] =
        [&status.applied, &status.verified].map(|it| it.as_ref().map(|it| &it.tree));
    let mut restored = reader.inputs.iter();
    status.is_held()
        && applied == verified
        && !reader.inputs.is_empty()
        && restored.all(|(workload, digest)| status.verified_inputs.get(workload) == Some(digest))
}

/// The incident of another reader that repairs the same files. All executors put incidents into one order, so no two wait
/// for each other: those whose plan is under way, then the oldest.
fn goes_first<'a>(case: &Case<'a>, readers: &[Reader], edits: &[Edit]) -> Option<&'a Incident> {
    if is_approved(case, &diff_hash(edits)) {
        return None;
    }
    let place = |it: &'a Incident| (it.phase == Phase::Open, it.opened_at, &it.id);
    let restored = also_restored(case, edits);
    let is_same = |other: &Edit| {
        edits
            .iter()
            .any(|it| (&it.path, &it.before) == (&other.path, &other.before))
    };
    let repairs = |other: &&'a Incident| {
        let application = case.fleet.applications.get(&other.application);
        other.is_open()
            && other.class.signal().is_none()
            && place(other) < place(case.incident)
            && readers.iter().any(|it| it.name == other.application)
            && application.is_some_and(|it| it.mode != Mode::Observe)
            && match &other.plan {
                Some(plan) => plan.edits.iter().any(is_same),
                // It may wait as long for a rollout, and then needs a moment to plan.
                None => {
                    let patience = case
                        .rollout_deadline()
                        .plus(case.application.policy.rollout_wait);
                    restored.contains_key(&other.application) && case.now < patience
                }
            }
    };
    case.incidents
        .iter()
        .copied()
        .filter(repairs)
        .min_by_key(|it| place(it))
}

fn named<'r>(readers: impl Iterator<Item = &'r ApplicationName>) -> String {
    let names: Vec<_> = readers.map(|it| it.as_str()).collect();
    match names.len().saturating_sub(MAX_NAMED) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names[..MAX_NAMED].join(", ")),
    }
}

/// Without builds, an edit changes another application if it lies below that one's path.
fn shared_folders(case: &Case<'_>, edits: &[Edit]) -> GuardResult {
    let readers: BTreeSet<&str> = case
        .fleet
        .applications
        .values()
        .filter(|other| {
            other.name != case.application.name && other.repository == case.application.repository
        })
        .filter(|other| edits.iter().any(|edit| is_below(&edit.path, &other.path)))
        .map(|other| other.name.as_str())
        .collect();
    if readers.is_empty() {
        return passed(Guard::SharedFiles, NO_READERS);
    }
    let readers: Vec<_> = readers.into_iter().collect();
    propose(
        Guard::SharedFiles,
        format!(
            "the files it changes are also read by {}",
            readers.join(", ")
        ),
    )
}

/// Whether a file lies in a directory; the empty path is the repository's root.
pub(crate) fn is_below(path: &str, directory: &str) -> bool {
    directory.is_empty()
        || path
            .strip_prefix(directory)
            .is_some_and(|rest| rest.starts_with('/'))
}
