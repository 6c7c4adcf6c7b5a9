//! Known bugs that can be put back, to prove that the checkers see them.

use crate::ailments::Kind;
use regraft_engine::planted::Bug;
use std::fmt;
use std::str::FromStr;

/// A known bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PlantedBug {
    /// The runner commits without asking whether its lock still holds.
    StaleFence,
    /// The repo reads no trailers: neither before it commits nor in a history.
    NoTrailerCheck,
    /// The repo leaves the tip check to the server's fast-forward rule.
    TipResetUnnoticed,
    /// A render with problems prunes as if it were complete.
    PruneAfterProblems,
    /// Plans are made from clusters that cannot be seen.
    ActOnUnknown,
    /// After a restart a commit under way is planned again under another key.
    DoubleRevertAfterCrash,
    /// A person's revert of ours is forgotten.
    VetoForgotten,
    /// The storm guard is skipped.
    StormIgnored,
    /// The bad releases of two applications count as a storm.
    ReleasesAreStorm,
    /// A storm ends the incidents that it holds.
    StormIsFinal,
    /// What is to be proposed is committed.
    ConsentIgnored,
    /// A failure is put down to whatever was applied last.
    NewestBlamed,
    /// What a remote refused is pushed again and again.
    RefusalForgotten,
    /// A proposal that a person merged is taken for any other commit.
    MergeUnseen,
    /// The repo removes a proposal's branch without a look at who wrote its newest commit.
    RemovalUnchecked,
    /// The repo leaves symbolic links out.
    LinksUnread,
    /// What stands in the files and is not read counts as gone.
    UnreadIsGone,
    /// An object that moved is deleted by its old application.
    MovedIsGone,
    /// A kind that cannot be seen counts as listed.
    UnseenIsListed,
    /// A lost cluster counts as it was last seen.
    LostIsReady,
    /// While a source of metrics fails, its last values count as new.
    OldMetricsCount,
    /// Memory that grows counts as nearly full.
    GrowthIsFull,
    /// A trial builds no other application.
    ReadersUnseen,
    /// A poll of Alertmanager that fails counts as an answer without silences.
    UnknownIsUnsilenced,
    /// A node that just went down counts as down for long.
    BlipIsDown,
    /// The edge deletes the pods of a drain instead of evicting them.
    BudgetIgnored,
    /// A cordoned node counts as well.
    CordonedIsWell,
    /// The highest priority counts as the lowest.
    PriorityInverted,
    /// A pod that no node suits counts as one that lacks room.
    SelectorIgnored,
    /// A pod is evicted before it has a successor.
    SurgeSkipped,
    /// The edge reports a deletion that it never sent.
    BreakerStays,
    /// Throttling alone counts as slow answers.
    ThrottledIsSlow,
    /// Every crash counts as a kill for memory.
    CrashIsOom,
    /// Every security event counts as critical.
    NoiseIsIntrusion,
    /// Memory is read in the wrong unit.
    UsageInKilobytes,
    /// The free share of a volume counts as used.
    FreeIsUsed,
    /// An autoscaler that keeps scaling up counts as going up and down.
    RampIsThrash,
    /// A rung that did not help counts as taken back.
    RungLeft,
    /// A repair counts as in effect as soon as it is applied.
    JudgedEarly,
    /// Nothing looks for the harm of a repair.
    HarmIgnored,
    /// Every downgrade counts as safe.
    MigrationIgnored,
    /// A decision waits for every cluster.
    AwayBlocks,
    /// An approved repair waits for the locks of other applications.
    ApprovalQueues,
    /// An open incident does not page, however long it waits.
    SilentWait,
    /// A sick member keeps its targets, its incidents and the lead.
    SickKeepsWork,
    /// A verification needs no source of evidence.
    VerifiesUnseen,
    /// Views show ready pods as healthy, whatever their users get.
    GreenWhileFailing,
    /// A status leaves its blind spots out, so nobody hears of them.
    BlindSpotUnreported,
    /// The revert of a commit that switches a service off is pushed, and not proposed.
    SwitchOffReverted,
    /// The repo drops a commit's mark as intended.
    MarkUnread,
    /// A mark as intended lasts for one minute, whatever it says.
    MarkCutShort,
    /// Failed requests count as successes.
    ErrorsUnseen,
    /// The failed requests of a caller count as successes.
    CallerErrorsUnseen,
    /// Metrics go on showing the errors of a version that is gone.
    ErrorsLinger,
    /// A revert that brings no relief pages only when regraft gives up.
    UselessRevertSilent,
    /// A warning wakes people like a page.
    WarningsPage,
}

impl PlantedBug {
    /// All of them.
    pub const ALL: &[PlantedBug] = &[
        PlantedBug::StaleFence,
        PlantedBug::NoTrailerCheck,
        PlantedBug::TipResetUnnoticed,
        PlantedBug::PruneAfterProblems,
        PlantedBug::ActOnUnknown,
        PlantedBug::DoubleRevertAfterCrash,
        PlantedBug::VetoForgotten,
        PlantedBug::StormIgnored,
        PlantedBug::ReleasesAreStorm,
        PlantedBug::StormIsFinal,
        PlantedBug::ConsentIgnored,
        PlantedBug::NewestBlamed,
        PlantedBug::RefusalForgotten,
        PlantedBug::MergeUnseen,
        PlantedBug::RemovalUnchecked,
        PlantedBug::LinksUnread,
        PlantedBug::UnreadIsGone,
        PlantedBug::MovedIsGone,
        PlantedBug::UnseenIsListed,
        PlantedBug::LostIsReady,
        PlantedBug::OldMetricsCount,
        PlantedBug::GrowthIsFull,
        PlantedBug::ReadersUnseen,
        PlantedBug::UnknownIsUnsilenced,
        PlantedBug::BlipIsDown,
        PlantedBug::BudgetIgnored,
        PlantedBug::CordonedIsWell,
        PlantedBug::PriorityInverted,
        PlantedBug::SelectorIgnored,
        PlantedBug::SurgeSkipped,
        PlantedBug::BreakerStays,
        PlantedBug::ThrottledIsSlow,
        PlantedBug::CrashIsOom,
        PlantedBug::NoiseIsIntrusion,
        PlantedBug::UsageInKilobytes,
        PlantedBug::FreeIsUsed,
        PlantedBug::RampIsThrash,
        PlantedBug::RungLeft,
        PlantedBug::JudgedEarly,
        PlantedBug::HarmIgnored,
        PlantedBug::MigrationIgnored,
        PlantedBug::AwayBlocks,
        PlantedBug::ApprovalQueues,
        PlantedBug::SilentWait,
        PlantedBug::SickKeepsWork,
        PlantedBug::VerifiesUnseen,
        PlantedBug::GreenWhileFailing,
        PlantedBug::BlindSpotUnreported,
        PlantedBug::SwitchOffReverted,
        PlantedBug::MarkUnread,
        PlantedBug::MarkCutShort,
        PlantedBug::ErrorsUnseen,
        PlantedBug::CallerErrorsUnseen,
        PlantedBug::ErrorsLinger,
        PlantedBug::UselessRevertSilent,
        PlantedBug::WarningsPage,
    ];

    /// The ailment that shows it, if only one does.
    pub(crate) fn ailment(self) -> Option<Kind> {
        Some(match self {
            PlantedBug::BlipIsDown => Kind::Blip,
            PlantedBug::BudgetIgnored => Kind::MemoryPressure,
            PlantedBug::CordonedIsWell => Kind::DiskPressure,
            PlantedBug::PriorityInverted => Kind::Crowded,
            PlantedBug::SelectorIgnored => Kind::Misplaced,
            PlantedBug::SurgeSkipped => Kind::Leak,
            PlantedBug::BreakerStays | PlantedBug::RungLeft => Kind::Wedged,
            PlantedBug::ThrottledIsSlow => Kind::HeldBack,
            PlantedBug::CrashIsOom => Kind::Fragile,
            PlantedBug::NoiseIsIntrusion => Kind::Noisy,
            PlantedBug::UsageInKilobytes => Kind::Unbounded,
            PlantedBug::FreeIsUsed => Kind::Roomy,
            PlantedBug::RampIsThrash => Kind::Ramp,
            _ => return None,
        })
    }

    /// Whether only pushes that are refused, or people who merge, show it.
    pub(crate) fn is_about_reviews(self) -> bool {
        matches!(
            self,
            PlantedBug::RefusalForgotten | PlantedBug::MergeUnseen | PlantedBug::RemovalUnchecked
        )
    }

    /// Whether the worlds with several teams show it best.
    pub(crate) fn is_about_storms(self) -> bool {
        matches!(
            self,
            PlantedBug::StormIgnored | PlantedBug::ReleasesAreStorm | PlantedBug::StormIsFinal
        )
    }

    /// Whether only the worlds with the default Policy show it.
    pub(crate) fn needs_defaults(self) -> bool {
        matches!(
            self,
            PlantedBug::JudgedEarly
                | PlantedBug::HarmIgnored
                | PlantedBug::MigrationIgnored
                | PlantedBug::AwayBlocks
                | PlantedBug::ApprovalQueues
                | PlantedBug::SilentWait
        )
    }

    /// Whether only the worlds with a sick member or an outage show it.
    pub(crate) fn needs_sickness(self) -> bool {
        matches!(
            self,
            PlantedBug::SickKeepsWork
                | PlantedBug::VerifiesUnseen
                | PlantedBug::GreenWhileFailing
                | PlantedBug::BlindSpotUnreported
        )
    }

    /// Whether only the worlds with a caller and its callee show it.
    pub(crate) fn needs_callers(self) -> bool {
        matches!(
            self,
            PlantedBug::SwitchOffReverted
                | PlantedBug::MarkUnread
                | PlantedBug::MarkCutShort
                | PlantedBug::ErrorsUnseen
                | PlantedBug::CallerErrorsUnseen
                | PlantedBug::ErrorsLinger
                | PlantedBug::UselessRevertSilent
                | PlantedBug::WarningsPage
        )
    }

    /// Whether only people who arrange files otherwise show it.
    pub(crate) fn is_about_arrangements(self) -> bool {
        matches!(
            self,
            PlantedBug::LinksUnread | PlantedBug::UnreadIsGone | PlantedBug::MovedIsGone
        )
    }

    /// Whether only members that lose sight of something show it.
    pub(crate) fn is_about_sight(self) -> bool {
        matches!(self, PlantedBug::UnseenIsListed | PlantedBug::LostIsReady)
    }

    /// The bug of the engine's stages that stands for it; none when it is in the runner, the repo or the views.
    pub(crate) fn in_engine(self) -> Option<Bug> {
        match self {
            PlantedBug::PruneAfterProblems => Some(Bug::PruneAfterProblems),
            PlantedBug::ActOnUnknown => Some(Bug::ActOnUnknown),
            PlantedBug::DoubleRevertAfterCrash => Some(Bug::DoubleRevertAfterCrash),
            PlantedBug::VetoForgotten => Some(Bug::VetoForgotten),
            PlantedBug::StormIgnored => Some(Bug::StormIgnored),
            PlantedBug::ReleasesAreStorm => Some(Bug::ReleasesAreStorm),
            PlantedBug::StormIsFinal => Some(Bug::StormIsFinal),
            PlantedBug::ConsentIgnored | PlantedBug::SwitchOffReverted => Some(Bug::ConsentIgnored),
            PlantedBug::NewestBlamed => Some(Bug::NewestBlamed),
            PlantedBug::RefusalForgotten => Some(Bug::RefusalForgotten),
            PlantedBug::MergeUnseen => Some(Bug::MergeUnseen),
            PlantedBug::UnreadIsGone => Some(Bug::UnreadIsGone),
            PlantedBug::MovedIsGone => Some(Bug::MovedIsGone),
            PlantedBug::UnseenIsListed => Some(Bug::UnseenIsListed),
            PlantedBug::LostIsReady => Some(Bug::LostIsReady),
            PlantedBug::OldMetricsCount => Some(Bug::OldMetricsCount),
            PlantedBug::GrowthIsFull => Some(Bug::GrowthIsFull),
            PlantedBug::RungLeft => Some(Bug::RungLeft),
            PlantedBug::JudgedEarly => Some(Bug::JudgedEarly),
            PlantedBug::HarmIgnored => Some(Bug::HarmIgnored),
            PlantedBug::MigrationIgnored => Some(Bug::MigrationIgnored),
            PlantedBug::AwayBlocks => Some(Bug::AwayBlocks),
            PlantedBug::ApprovalQueues => Some(Bug::ApprovalQueues),
            PlantedBug::SilentWait | PlantedBug::UselessRevertSilent => Some(Bug::SilentWait),
            PlantedBug::SickKeepsWork => Some(Bug::SickKeepsWork),
            PlantedBug::VerifiesUnseen => Some(Bug::VerifiesUnseen),
            PlantedBug::BlindSpotUnreported => Some(Bug::BlindSpotUnreported),
            _ => None,
        }
    }

    /// The word for the command line.
    pub fn word(self) -> &'static str {
        match self {
            PlantedBug::StaleFence => "stale-fence",
            PlantedBug::NoTrailerCheck => "no-trailer-check",
            PlantedBug::TipResetUnnoticed => "tip-reset-unnoticed",
            PlantedBug::PruneAfterProblems => "prune-after-problems",
            PlantedBug::ActOnUnknown => "act-on-unknown",
            PlantedBug::DoubleRevertAfterCrash => "double-revert-after-crash",
            PlantedBug::VetoForgotten => "veto-forgotten",
            PlantedBug::StormIgnored => "storm-ignored",
            PlantedBug::ReleasesAreStorm => "releases-are-storm",
            PlantedBug::StormIsFinal => "storm-is-final",
            PlantedBug::ConsentIgnored => "consent-ignored",
            PlantedBug::NewestBlamed => "newest-blamed",
            PlantedBug::RefusalForgotten => "refusal-forgotten",
            PlantedBug::MergeUnseen => "merge-unseen",
            PlantedBug::RemovalUnchecked => "removal-unchecked",
            PlantedBug::LinksUnread => "links-unread",
            PlantedBug::UnreadIsGone => "unread-is-gone",
            PlantedBug::MovedIsGone => "moved-is-gone",
            PlantedBug::UnseenIsListed => "unseen-is-listed",
            PlantedBug::LostIsReady => "lost-is-ready",
            PlantedBug::OldMetricsCount => "old-metrics-count",
            PlantedBug::GrowthIsFull => "growth-is-full",
            PlantedBug::ReadersUnseen => "readers-unseen",
            PlantedBug::UnknownIsUnsilenced => "unknown-is-unsilenced",
            PlantedBug::BlipIsDown => "blip-is-down",
            PlantedBug::BudgetIgnored => "budget-ignored",
            PlantedBug::CordonedIsWell => "cordoned-is-well",
            PlantedBug::PriorityInverted => "priority-inverted",
            PlantedBug::SelectorIgnored => "selector-ignored",
            PlantedBug::SurgeSkipped => "surge-skipped",
            PlantedBug::BreakerStays => "breaker-stays",
            PlantedBug::ThrottledIsSlow => "throttled-is-slow",
            PlantedBug::CrashIsOom => "crash-is-oom",
            PlantedBug::NoiseIsIntrusion => "noise-is-intrusion",
            PlantedBug::UsageInKilobytes => "usage-in-kilobytes",
            PlantedBug::FreeIsUsed => "free-is-used",
            PlantedBug::RampIsThrash => "ramp-is-thrash",
            PlantedBug::RungLeft => "rung-left",
            PlantedBug::JudgedEarly => "judged-early",
            PlantedBug::HarmIgnored => "harm-ignored",
            PlantedBug::MigrationIgnored => "migration-ignored",
            PlantedBug::AwayBlocks => "away-blocks",
            PlantedBug::ApprovalQueues => "approval-queues",
            PlantedBug::SilentWait => "silent-wait",
            PlantedBug::SickKeepsWork => "sick-keeps-work",
            PlantedBug::VerifiesUnseen => "verifies-unseen",
            PlantedBug::GreenWhileFailing => "green-while-failing",
            PlantedBug::BlindSpotUnreported => "blind-spot-unreported",
            PlantedBug::SwitchOffReverted => "switch-off-reverted",
            PlantedBug::MarkUnread => "mark-unread",
            PlantedBug::MarkCutShort => "mark-cut-short",
            PlantedBug::ErrorsUnseen => "errors-unseen",
            PlantedBug::CallerErrorsUnseen => "caller-errors-unseen",
            PlantedBug::ErrorsLinger => "errors-linger",
            PlantedBug::UselessRevertSilent => "useless-revert-silent",
            PlantedBug::WarningsPage => "warnings-page",
        }
    }
}

impl fmt::Display for PlantedBug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl FromStr for PlantedBug {
    type Err = UnknownBug;

    fn from_str(word: &str) -> Result<Self, Self::Err> {
        PlantedBug::ALL
            .iter()
            .copied()
            .find(|bug| bug.word() == word)
            .ok_or_else(|| UnknownBug(word.to_owned()))
    }
}

/// A word that names no planted bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownBug(String);

impl fmt::Display for UnknownBug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known: Vec<_> = PlantedBug::ALL.iter().map(|bug| bug.word()).collect();
        write!(
            f,
            "no planted bug is called `{}`; known: {}",
            self.0,
            known.join(", ")
        )
    }
}

impl std::error::Error for UnknownBug {}
