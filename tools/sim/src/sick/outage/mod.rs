//! Worlds in which one source of evidence fails, is empty, is stale or is slow, for one member or for all. A good or a bad release
//! comes before, during or after that outage. The Policy and the interval of the metrics are the defaults.
//!
//! | File | Job |
//! |---|---|
//! | `source` | breaks a source and restores it, and says who is blind |
//! | `metrics` | the source of metrics with its history, as the edge reads it |
//! | `story` | the order of the outage and the release, and the end of the world |

mod metrics;
mod source;
mod story;

pub(crate) use source::Blindness;

use crate::content::Flavour;
use crate::rng::Rng;
use metrics::Recordings;
use regraft_model::source::Revision;
use std::fmt;

/// The outage of a cluster, of its metrics or of its deployer hits this one.
const HIT: usize = 0;
/// Share in percent of the sources that come back.
const RETURNING_SHARE: u32 = 65;
/// From a restart to an outage that outlasts its page.
const LASTS_MS: (i64, i64) = (20_000, 660_000);
/// An earlier release has had its verdict, or its repair, before the outage begins.
const MAX_LEAD_MS: i64 = 480_000;
/// A later release meets an engine that has forgotten the outage.
const MAX_LAG_MS: i64 = 120_000;

/// What a member needs for its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Metrics,
    Git,
    Cluster,
    Deployer,
    Disk,
}

/// How a source breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Defect {
    Fails,
    Empty,
    Stale,
    Slow,
}

/// The members for which it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    One,
    All,
}

/// One kind of outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Case {
    pub(crate) source: Source,
    pub(crate) defect: Defect,
    pub(crate) scope: Scope,
}

/// What a seed asks for, and the ground truth about it. Times are the world's.
#[derive(Debug)]
pub(crate) struct Outage {
    pub(crate) case: Case,
    /// In a single cluster, no other one can show a failure.
    pub(super) clusters: usize,
    flavour: Flavour,
    /// The time from the start of the outage to the release, which is negative if the release comes first.
    release_after_ms: i64,
    /// Absent if the source never returns.
    lasts_ms: Option<i64>,
    /// Whether the source of metrics goes on recording while no member can read it.
    keeps_history: bool,
    /// It is chosen once everything is verified.
    begins_at: Option<i64>,
    /// The members that it hits, once it has begun.
    victims: Vec<usize>,
    returned_at: Option<i64>,
    pub(crate) released_at: Option<i64>,
    /// The tip that a stale mirror of the repository goes on showing.
    mirrored_tip: Option<Revision>,
    recordings: Recordings,
}

impl Case {
    /// Every combination that has a meaning.
    fn all() -> Vec<Self> {
        use Source::{Cluster, Deployer, Disk, Git, Metrics};
        let mut all = Vec::new();
        for scope in [Scope::All, Scope::One] {
            for defect in [Defect::Fails, Defect::Empty, Defect::Stale, Defect::Slow] {
                all.extend([Metrics, Git, Cluster, Deployer, Disk].map(|source| Self {
                    source,
                    defect,
                    scope,
                }));
            }
        }
        all.retain(|case| case.has_meaning());
        all
    }

    /// A member only writes to its disk, and all members read the same status of a deployer.
    fn has_meaning(self) -> bool {
        let is_about_content = matches!(self.defect, Defect::Empty | Defect::Stale);
        match self.source {
            Source::Disk => !is_about_content,
            Source::Deployer => !is_about_content || self.scope == Scope::All,
            Source::Metrics | Source::Git | Source::Cluster => true,
        }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = format!("{:?}/{:?}/{:?}", self.source, self.defect, self.scope);
        f.write_str(&name.to_lowercase())
    }
}

impl Outage {
    /// Consecutive turns take the cases in order.
    pub(super) fn drawn(turn: usize, rng: &mut Rng) -> Self {
        let cases = Case::all();
        let case = cases[turn % cases.len()];
        let span_ms = rng.range(LASTS_MS.0, LASTS_MS.1);
        let lasts_ms = rng.chance(RETURNING_SHARE).then_some(span_ms);
        let release_after_ms = match (rng.below(10), lasts_ms) {
            (0..=4, _) => -rng.range(1, MAX_LEAD_MS),
            (5, Some(lasts_ms)) => lasts_ms + rng.range(0, MAX_LAG_MS),
            _ => rng.range(0, span_ms),
        };
        let has_second_cluster = rng.chance(30) && case.source != Source::Deployer;
        let records = matches!(case.defect, Defect::Fails | Defect::Slow) && rng.chance(50);
        Self {
            case,
            clusters: 1 + usize::from(has_second_cluster),
            flavour: [Flavour::Good, Flavour::Crash, Flavour::Faulty][rng.below(3)],
            release_after_ms,
            lasts_ms,
            keeps_history: records || case.scope == Scope::One,
            begins_at: None,
            victims: Vec::new(),
            returned_at: None,
            released_at: None,
            mirrored_tip: None,
            recordings: Recordings::default(),
        }
    }

    /// Whether a member may be found sick. A source that is broken for all makes nobody sick, but each has a disk of its own.
    pub(super) fn may_sicken(&self, member: usize) -> bool {
        self.victims.contains(&member)
            && (self.case.scope == Scope::One || self.case.source == Source::Disk)
    }

    /// Whether the source is broken now.
    fn is_on(&self) -> bool {
        !self.victims.is_empty() && self.returned_at.is_none()
    }
}
