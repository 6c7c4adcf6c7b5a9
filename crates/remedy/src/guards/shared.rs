//! The guard SharedFiles: does another application read the same files?

use super::dangerous::MIXES_RELEASES;
use super::evidence::is_seen;
use super::{is_approved, passed, propose, refused, wait};
use crate::case::Case;
use crate::downgrade::one_way_for;
use crate::trial::Reader;
use regraft_model::finding::{Change, SyncState, TargetStatus};
use regraft_model::plan::Answer;
use regraft_model::{
    ApplicationName, Edit, Guard, GuardResult, Incident, Mode, Phase, SyncReason, TargetKey,
};
use std::collections::{BTreeMap, BTreeSet};

/// Most applications that the result names.
const MAX_NAMED: usize = 5;
const NO_READERS: &str = "no other application reads the changed files";

/// The state of another application that reads the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReaderState {
    /// It works with the files as they are, in at least one cluster.
    Healthy,
    /// Its mode, a pause or an ended incident leaves it to people.
    LeftToPeople,
    /// It fails, and the edits do not bring back its verified inputs.
    FailsOtherwise,
    /// It still rolls out the files, or is unseen for a moment.
    Unknown,
    /// It fails wherever it runs the files, and the edits repair it.
    Repaired,
    /// A staged rollout, a dependency or a window holds the files back, so it still runs the version that the edits restore.
    Spared,
    /// All of its clusters are away.
    Away,
}

impl ReaderState {
    /// Of several states, the one with the lowest rank decides.
    const fn rank(&self) -> u8 {
        match self {
            Self::Healthy => 0,
            Self::LeftToPeople => 1,
            Self::FailsOtherwise => 2,
            Self::Unknown => 3,
            Self::Repaired => 4,
            Self::Spared => 5,
            Self::Away => 6,
        }
    }
}

/// regraft pushes an edit of shared files only if it repairs every reader. One incident does that for all of them.
pub(super) fn shared_files(case: &Case<'_>, edits: &[Edit], diff_hash: &str) -> GuardResult {
    let (known, possible_readers) = match case.trial(edits) {
        Ok(trial) => (
            known_readers(case, &trial.readers, edits, diff_hash),
            trial.possible_readers.as_slice(),
        ),
        Err(_) => (shared_folders(case, edits), &[][..]),
    };
    if case.incident.was_made_worse() && known.answer != Answer::Refused {
        return passed(
            Guard::SharedFiles,
            "every application that reads these files returns to its state before the harmful repair",
        );
    }
    if known.answer != Answer::Passed || possible_readers.is_empty() {
        return known;
    }
    let names = named(possible_readers.iter());
    propose(
        Guard::SharedFiles,
        format!("the changed files may also be read by {names}, which regraft cannot build"),
    )
}

/// The result for the applications whose builds read an edited file.
fn known_readers(
    case: &Case<'_>,
    readers: &[Reader],
    edits: &[Edit],
    diff_hash: &str,
) -> GuardResult {
    let guard = Guard::SharedFiles;
    if let Some((name, problem)) = readers
        .iter()
        .find_map(|reader| Some((&reader.name, reader.breaks.as_ref()?)))
    {
        return refused(
            guard,
            format!("the repair would break the files of {name}, so make it by hand: {problem}"),
        );
    }
    let reader_states: Vec<_> = readers
        .iter()
        .map(|reader| (reader_state(case, reader), reader))
        .collect();
    let states = reader_states.iter().map(|(state, _)| *state);
    let Some(decisive) = states.min_by_key(ReaderState::rank) else {
        return passed(guard, NO_READERS);
    };
    let read_by = "the changed files are also read by";
    if case.incident.class.signal().is_some() {
        let names = named(readers.iter().map(|reader| &reader.name));
        if case.incident.class.is_failover()
            && readers.iter().all(|reader| fails_over(case, reader))
        {
            return passed(
                guard,
                format!("{read_by} {names}, which regraft may scale too"),
            );
        }
        return propose(guard, format!("{read_by} {names}"));
    }
    let may_wait = !is_approved(case, diff_hash) && !case.incident.carries_out_request();
    if may_wait && let Some(first) = goes_first(case, readers, edits) {
        let message = format!(
            "incident {} repairs the same files for {}",
            first.id, first.application
        );
        return wait(guard, case.now, first.deadline, message);
    }
    let names = named(
        reader_states
            .iter()
            .filter(|(state, _)| *state == decisive)
            .map(|(_, reader)| &reader.name),
    );
    let describe = |how: &str| format!("{read_by} {names}: {how}");
    let one_way = readers.iter().find_map(|reader| one_way_for(case, reader));
    match decisive {
        ReaderState::Healthy => propose(guard, describe("healthy with the current files")),
        ReaderState::LeftToPeople => propose(
            guard,
            describe(
                "regraft may not repair them by itself, because of their mode, their playbook or a suspension",
            ),
        ),
        ReaderState::FailsOtherwise => propose(
            guard,
            describe(
                "failing, and this repair would not restore their last verified configuration",
            ),
        ),
        ReaderState::Unknown if case.now < case.rollout_deadline() && may_wait => wait(
            guard,
            case.now,
            case.rollout_deadline(),
            format!("{read_by} {names}, whose health with these files is not known yet"),
        ),
        ReaderState::Unknown => propose(
            guard,
            describe("not known to work or to fail with these files"),
        ),
        ReaderState::Repaired | ReaderState::Spared | ReaderState::Away => match readers
            .iter()
            .find_map(|reader| Some((&reader.name, danger(case, reader)?)))
        {
            Some((name, danger)) => propose(guard, format!("it {danger} of {name}")),
            None if one_way.is_some() => propose(guard, one_way.unwrap_or_default()),
            None if decisive == ReaderState::Away => {
                passed(guard, describe("in clusters that regraft cannot see"))
            }
            None if decisive == ReaderState::Spared => passed(
                guard,
                describe("still waiting for the bad commit, and so not affected by the revert"),
            ),
            None => passed(
                guard,
                describe("failing too, and repaired by the same commit"),
            ),
        },
    }
}

/// Whether a reader's Policy lets regraft give it more pods by itself when a cluster is lost.
fn fails_over(case: &Case<'_>, reader: &Reader) -> bool {
    let application = case.fleet.applications.get(&reader.name);
    application.is_some_and(|it| {
        it.policy.scaling.failover.is_some() && it.mode == Mode::Auto && !it.suspend
    })
}

/// The failing workloads of other applications that get their verified inputs back, with the digests of those.
pub(crate) fn also_restored(
    case: &Case<'_>,
    edits: &[Edit],
) -> BTreeMap<ApplicationName, BTreeMap<String, String>> {
    // Older members would drop them from the plan.
    let trial = case.trial(edits).ok().filter(|_| case.knows_troubles);
    let readers = trial.into_iter().flat_map(|trial| &trial.readers);
    let restored = readers.filter_map(|reader| {
        let statuses = statuses(case, reader).into_iter().flatten();
        let inputs: BTreeMap<_, _> = statuses
            .flat_map(|status| restored_in(status, reader))
            .collect();
        (!inputs.is_empty()).then(|| (reader.name.clone(), inputs))
    });
    restored.collect()
}

fn restored_in(status: &TargetStatus, reader: &Reader) -> Vec<(String, String)> {
    let blamed = status
        .findings
        .iter()
        .filter(|finding| finding.change == Change::Changed && finding.outside.is_empty());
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
        .flat_map(|application| case.fleet.active_clusters(application));
    clusters
        .map(|cluster| case.statuses.get(&TargetKey::new(&reader.name, cluster)))
        .collect()
}

fn reader_state(case: &Case<'_>, reader: &Reader) -> ReaderState {
    let Some(application) = case.fleet.applications.get(&reader.name) else {
        return ReaderState::Unknown;
    };
    let judge = |status: Option<&TargetStatus>| {
        if status?.sync.state == SyncState::Suspended {
            return Some(ReaderState::LeftToPeople);
        }
        if let Some(away) = status.filter(|status| status.is_away(case.now)) {
            let has_files = away
                .applied
                .as_ref()
                .is_some_and(|applied| applied.tree == reader.tree);
            return Some(if away.was_last_seen_well() && has_files {
                ReaderState::Healthy
            } else {
                ReaderState::Away
            });
        }
        let status = status.filter(|_| is_seen(status))?;
        if is_spared(status, reader) {
            return Some(ReaderState::Spared);
        }
        let applied = status
            .applied
            .as_ref()
            .filter(|applied| applied.tree == reader.tree)?;
        if status.findings.is_empty() {
            // Until its sync ends, the healthy pods may be those of the older files.
            let is_applying = status.sync.reason == SyncReason::Applying.as_str();
            let since = status
                .is_well_since()
                .filter(|_| status.troubles.is_empty() && !is_applying)?
                .max(applied.at);
            return (case.now >= since.plus(application.policy.confirm_for))
                .then_some(ReaderState::Healthy);
        }
        Some(if status.unbuilt_verified().is_some() {
            ReaderState::Unknown
        } else if restored_in(status, reader).is_empty() {
            ReaderState::FailsOtherwise
        } else {
            ReaderState::Repaired
        })
    };
    let is_left_to_people = application.mode != Mode::Auto
        || application.suspend
        || case
            .closed
            .contains(&(reader.name.clone(), reader.tree.clone()));
    let judged = statuses(case, reader)
        .into_iter()
        .map(|status| judge(status).unwrap_or(ReaderState::Unknown));
    judged
        .chain(is_left_to_people.then_some(ReaderState::LeftToPeople))
        .min_by_key(ReaderState::rank)
        .unwrap_or(ReaderState::LeftToPeople)
}

/// Why the edits need a person for a reader that they would otherwise repair.
fn danger<'r>(case: &Case<'_>, reader: &'r Reader) -> Option<&'r str> {
    let mut verified = statuses(case, reader)
        .into_iter()
        .filter_map(|status| status?.verified.as_ref());
    let is_mix = reader
        .ordered
        .as_ref()
        .is_some_and(|tree| !verified.any(|inputs| inputs.tree == *tree));
    reader
        .danger
        .as_deref()
        .or(is_mix.then_some(MIXES_RELEASES))
}

fn is_spared(status: &TargetStatus, reader: &Reader) -> bool {
    let [applied, verified] =
        [&status.applied, &status.verified].map(|inputs| Some(&inputs.as_ref()?.tree));
    let mut restored = reader.inputs.iter();
    status.is_held()
        && applied == verified
        && !reader.inputs.is_empty()
        && restored.all(|(workload, digest)| status.verified_inputs.get(workload) == Some(digest))
}

/// The incident of another reader that repairs the same files first. All executors use one order, so no two wait for each other:
/// incidents with a plan in progress, then the oldest.
fn goes_first<'a>(case: &Case<'a>, readers: &[Reader], edits: &[Edit]) -> Option<&'a Incident> {
    let order = |other: &'a Incident| (other.phase == Phase::Open, other.opened_at, &other.id);
    let restored = also_restored(case, edits);
    let is_same = |other: &Edit| {
        edits
            .iter()
            .any(|edit| (&edit.path, &edit.before) == (&other.path, &other.before))
    };
    let repairs = |other: &&'a Incident| {
        let application = case.fleet.applications.get(&other.application);
        other.is_open()
            && (other.request.is_none() || other.awaited_applications().is_empty())
            && other.class.signal().is_none()
            && order(other) < order(case.incident)
            && readers
                .iter()
                .any(|reader| reader.name == other.application)
            && application.is_some_and(|application| application.mode != Mode::Observe)
            && match &other.plan {
                Some(plan) => plan.edits.iter().any(is_same),
                // It may wait as long for a rollout, and then needs a moment to plan.
                None => {
                    let deadline = case
                        .rollout_deadline()
                        .plus(case.application.policy.rollout_wait);
                    restored.contains_key(&other.application) && case.now < deadline
                }
            }
    };
    case.incidents
        .iter()
        .copied()
        .filter(repairs)
        .min_by_key(|incident| order(incident))
}

fn named<'r>(readers: impl Iterator<Item = &'r ApplicationName>) -> String {
    let names: Vec<_> = readers.map(|name| name.as_str()).collect();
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
        .filter(|other| edits.iter().any(|edit| is_included(&edit.path, other)))
        .map(|other| other.name.as_str())
        .collect();
    if readers.is_empty() {
        return passed(Guard::SharedFiles, NO_READERS);
    }
    let readers: Vec<_> = readers.into_iter().collect();
    propose(
        Guard::SharedFiles,
        format!("the changed files are also read by {}", readers.join(", ")),
    )
}

/// Whether a file lies in an application's folder, and the application does not exclude it.
pub(crate) fn is_included(path: &str, application: &regraft_model::Application) -> bool {
    is_below(path, &application.path) && !regraft_render::leaves_out(application, path)
}

/// Whether a file lies in a directory; the empty path is the repository's root.
pub(crate) fn is_below(path: &str, directory: &str) -> bool {
    directory.is_empty()
        || path
            .strip_prefix(directory)
            .is_some_and(|rest| rest.starts_with('/'))
}
