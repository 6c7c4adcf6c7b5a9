//! Judges workloads by their synthetic checks.
//!
//! ```text
//! runs ────── track ──> streaks ───┐
//! statuses ── tie ────> workloads ─┴─ other checks of the prober ──> CheckVerdict
//! ```
//!
//! Guarantees: a check proves harm only if it passed steadily before, keeps failing now, and its prober can be trusted. A
//! prober is trusted if one of its checks of another workload passes meanwhile, or if it has no such check. A check that has
//! fallen silent proves neither harm nor recovery (I7).

#[cfg(test)]
mod tests;
mod tie;
mod track;

use regraft_model::checks::{Check, CheckProgram, CheckRuns};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage};
use regraft_model::{Seconds, Timestamp};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use tie::{Directory, Workloads};
use track::{Streak, Track};

/// Most checks of one cluster. The edge refuses a reading with more, so this only bounds checks that come and go.
const MAX_CHECKS: usize = 20_000;
/// A check without a run for so long is forgotten.
const FORGET_AFTER: Seconds = Seconds(2 * 3600);
/// A release waits so long for a silent check, or for [`LAG_PERIODS`] of a slow one. A removed check looks the same.
const MAX_WAIT: Seconds = Seconds(15 * 60);
/// One failure is a flap, and one pass after a failure may be one too.
const CONFIRMING_RUNS: u32 = 2;
/// A check that fails half of its runs by chance fails so many in a row once in a thousand.
const FLAKY_RUNS: u32 = 10;
/// The wait for the next run, and then the runs that confirm its result.
const LAG_PERIODS: u64 = 1 + CONFIRMING_RUNS as u64;
/// Scrapes are not exactly one interval apart.
const SCRAPE_JITTER: Seconds = Seconds(1);
/// By default, an old pod may answer for so long after its successor is ready.
const GRACE_PERIOD: Seconds = Seconds(30);
/// Most other checks that are asked about a prober, those with the newest passes first. It bounds the work in a large outage.
const MAX_WITNESSES: usize = 32;

/// The checks of one cluster.
#[derive(Debug, Default)]
pub struct Checks {
    tracks: BTreeMap<Check, Track>,
    /// The checks of each workload, by its `namespace/name`.
    tied: BTreeMap<String, Vec<Tied>>,
    read_at: Timestamp,
}

#[derive(Debug)]
struct Tied {
    check: Check,
    /// Whether it reaches other workloads too.
    is_shared: bool,
    prober: Prober,
}

/// What the other checks of a prober say about the failures of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Prober {
    /// Nothing speaks against it.
    Trusted,
    /// None of them has passed meanwhile, but some have not run yet.
    Unproven,
    /// They all fail too.
    Failing,
}

/// The times by which checks are judged.
#[derive(Clone, Copy, Debug)]
pub struct CheckTimes {
    /// The current time.
    pub now: Timestamp,
    /// How late a reading may be.
    pub patience: Seconds,
    /// How long a failure must last.
    pub confirm_for: Seconds,
}

/// What its checks say about a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckVerdict {
    /// It has no checks, or they prove nothing now.
    Unknown,
    /// Its checks pass.
    Passing,
    /// A check that used to pass fails.
    Failing(Box<Impact>),
    /// All of its checks have failed since their first known run, at this time.
    NeverPassed(Timestamp),
}

/// A check with what is known of it, while a reading is taken in.
struct Known<'a> {
    check: &'a Check,
    track: &'a Track,
    workloads: Workloads,
}

impl Checks {
    /// Takes in a reading, and ties the checks to the workloads that `statuses` report.
    pub fn take(
        &mut self,
        now: Timestamp,
        patience: Seconds,
        reading: Vec<CheckRuns>,
        statuses: &[&TargetStatus],
    ) {
        for CheckRuns { check, runs } in reading {
            if self.tracks.len() < MAX_CHECKS || self.tracks.contains_key(&check) {
                self.tracks.entry(check).or_default().extend(&runs);
            }
        }
        self.tracks
            .retain(|_, track| now < track.last_at().plus(FORGET_AFTER));
        self.read_at = now;
        self.tied = tie_all(&self.tracks, statuses, now, patience);
    }

    /// Judges a workload, given as `namespace/name`. `ready_since` says since when it has had a ready pod.
    pub fn judge(
        &self,
        workload: &str,
        times: CheckTimes,
        ready_since: impl Fn() -> Option<Timestamp>,
    ) -> CheckVerdict {
        let CheckTimes { now, patience, .. } = times;
        if now > self.read_at.plus(patience) {
            return CheckVerdict::Unknown;
        }
        let fresh = || {
            self.of(workload)
                .filter(move |(_, track)| track.is_fresh(now, patience))
        };
        let impacts = fresh().filter_map(|(tied, track)| impact(tied, track, times, &ready_since));
        if let Some(worst) =
            impacts.max_by_key(|impact| (impact.precedence(), Reverse(impact.since)))
        {
            return CheckVerdict::Failing(Box::new(worst));
        }
        if fresh().all(|(_, track)| track.passes.is_none()) {
            let first_at = fresh().map(|(_, track)| track.first_at).min();
            return first_at.map_or(CheckVerdict::Unknown, CheckVerdict::NeverPassed);
        }
        // A check that fell silent while it failed has not recovered.
        let mut established = self.of(workload).filter(|(_, track)| track.is_established);
        let have_all_passed = established.all(|(_, track)| {
            track.failures.is_none()
                && track
                    .passes
                    .is_some_and(|passes| passes.runs >= CONFIRMING_RUNS)
        });
        if have_all_passed && fresh().any(|(_, track)| track.is_established) {
            CheckVerdict::Passing
        } else {
            CheckVerdict::Unknown
        }
    }

    /// Whether a check that used to pass has yet to pass after a time. The wait for a silent check is bounded.
    #[must_use]
    pub fn await_pass(&self, workload: &str, after: Timestamp, now: Timestamp) -> bool {
        self.of(workload).any(|(tied, track)| {
            let Some(passes) = track.trusted_passes() else {
                return false;
            };
            let wait = MAX_WAIT.max(Seconds(LAG_PERIODS * track.period.0));
            // The failures of all checks may be those of the services after all.
            let last_news = match tied.prober {
                Prober::Trusted => passes.until,
                Prober::Unproven | Prober::Failing => track.last_at(),
            };
            (passes.until <= after || track.failures.is_some()) && now < last_news.plus(wait)
        })
    }

    /// The workloads that have checks, each with about how often those have run after a time.
    pub fn runs_after(
        &self,
        since: Timestamp,
        now: Timestamp,
    ) -> impl Iterator<Item = (&String, u64)> {
        self.tied.keys().map(move |workload| {
            let runs = self
                .of(workload)
                .map(|(_, track)| track.runs_after(since, now));
            (workload, runs.sum::<u64>())
        })
    }

    /// A check of a workload that fails together with all other checks of its prober, by the newest reading.
    #[must_use]
    pub fn failing_with_prober(&self, workload: &str, patience: Seconds) -> Option<&Check> {
        let failing = self.of(workload).filter(|(tied, track)| {
            tied.prober == Prober::Failing && track.is_fresh(self.read_at, patience)
        });
        failing.map(|(tied, _)| &tied.check).min()
    }

    /// Whether a check that counts was running for a workload at the newest reading.
    #[must_use]
    pub fn cover(&self, workload: &str, patience: Seconds) -> bool {
        self.of(workload)
            .any(|(_, track)| track.is_established && track.is_fresh(self.read_at, patience))
    }

    /// When the newest reading arrived, with or without runs.
    #[must_use]
    pub fn read_at(&self) -> Option<Timestamp> {
        Some(self.read_at).filter(|at| *at != Timestamp::default())
    }

    fn of(&self, workload: &str) -> impl Iterator<Item = (&Tied, &Track)> {
        let tied = self.tied.get(workload).into_iter().flatten();
        tied.filter_map(|tied| Some((tied, self.tracks.get(&tied.check)?)))
    }
}

fn tie_all(
    tracks: &BTreeMap<Check, Track>,
    statuses: &[&TargetStatus],
    now: Timestamp,
    patience: Seconds,
) -> BTreeMap<String, Vec<Tied>> {
    let directory = Directory::new(statuses, tracks.keys());
    let mut all = Vec::from_iter(tracks.iter().map(|(check, track)| Known {
        check,
        track,
        workloads: directory.tie(check),
    }));
    all.sort_by_key(|known| Reverse(known.track.passes.map(|passes| passes.until)));
    // Each witness is listed under its prober, and under its program alone.
    let mut witnesses: BTreeMap<(CheckProgram, Option<&str>), Vec<&Known<'_>>> = BTreeMap::new();
    for known in &all {
        if known.track.is_established && known.track.is_fresh(now, patience) {
            for prober in [Some(known.check.prober.as_str()), None] {
                witnesses
                    .entry((known.check.program, prober))
                    .or_default()
                    .push(known);
            }
        }
    }
    let mut tied: BTreeMap<String, Vec<Tied>> = BTreeMap::new();
    for known in all.iter().filter(|known| !known.workloads.is_empty()) {
        // One prober may serve many jobs, each with the checks of a single workload.
        let prober = [Some(known.check.prober.as_str()), None]
            .into_iter()
            .find_map(|prober| judge_prober(known, witnesses.get(&(known.check.program, prober))?));
        for workload in &known.workloads {
            tied.entry(workload.clone()).or_default().push(Tied {
                check: known.check.clone(),
                is_shared: known.workloads.len() > 1,
                prober: prober.unwrap_or(Prober::Trusted),
            });
        }
    }
    tied
}

/// None if the check does not fail, or if no witness was passing when it began to.
fn judge_prober(known: &Known<'_>, witnesses: &[&Known<'_>]) -> Option<Prober> {
    let failures = known
        .track
        .failures
        .filter(|_| known.track.is_established)?;
    let others = witnesses
        .iter()
        .filter(|other| other.workloads.is_disjoint(&known.workloads));
    let mut verdict = None;
    for other in others.take(MAX_WITNESSES) {
        let Some(passes) = other.track.passes else {
            continue;
        };
        // Its last pass speaks for the prober until it has missed two runs.
        let vouches_until = passes.until.plus(Seconds(2 * other.track.period.0));
        // After an outage of the prober, the witness may pass again before the check has had its turn.
        let has_passed_meanwhile = passes.until > failures.since && passes.since < failures.until;
        if has_passed_meanwhile && failures.until <= vouches_until {
            return Some(Prober::Trusted);
        }
        match other.track.failures {
            None => verdict = Some(Prober::Unproven),
            // A sick prober may miss runs before it fails them, so the first failures are compared, not the last passes.
            Some(theirs) if failures.since <= theirs.since.plus(other.track.period) => {
                verdict = verdict.or(Some(Prober::Failing));
            }
            Some(_) => {}
        }
    }
    verdict
}

fn impact(
    tied: &Tied,
    track: &Track,
    times: CheckTimes,
    ready_since: impl Fn() -> Option<Timestamp>,
) -> Option<Impact> {
    let (passes, failures) = track.trusted_passes().zip(track.failures)?;
    if tied.prober != Prober::Trusted || (track.was_flaky && failures.runs < FLAKY_RUNS) {
        return None;
    }
    let stage = if !has_lasted(failures, failures.since, times.confirm_for) {
        ImpactStage::Beginning
    } else if ready_since().is_some_and(|ready| !has_lasted(failures, ready, times.confirm_for)) {
        // The failures may be those of a slow restart, which the next run will show to be over.
        ImpactStage::Lasting
    } else {
        ImpactStage::Confirmed
    };
    let evidence = format!(
        "{} used to pass, and has been failing since {}",
        tied.check, failures.since
    );
    Some(Impact {
        // A scrape of Gatus shows a pass some time after it.
        not_before: Some(Timestamp(
            passes.until.0 - track.period.max(GRACE_PERIOD).as_millis(),
        )),
        lag: Seconds(LAG_PERIODS * track.period.0),
        is_shared: tied.is_shared,
        is_denial: track.is_denied(),
        ..Impact::new(ImpactKind::FailedChecks, stage, failures.since, evidence)
    })
}

fn has_lasted(failures: Streak, from: Timestamp, confirm_for: Seconds) -> bool {
    failures.runs >= CONFIRMING_RUNS && failures.until.plus(SCRAPE_JITTER) >= from.plus(confirm_for)
}
