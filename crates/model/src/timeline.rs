//! The timeline of an incident, and the questions that decisions ask of it.
//!
//! Guarantees: a decision reads only the newest step of a reason, and [`Incident::drop_repeated_step`] keeps that one. A full
//! timeline therefore gives the same answers as an endless one.

use crate::incident::{Incident, OutcomeKind, Step};
use crate::{Timestamp, words};

words! {
    /// The reason of a step. The last step of an incident has the word of its [`crate::incident::OutcomeKind`] instead.
    pub enum StepReason {
        /// A cluster opened the incident.
        Opened => "Opened",
        /// Another cluster shows the fault.
        ClusterJoined => "ClusterJoined",
        /// Another member took the incident over.
        ExecutorChanged => "ExecutorChanged",
        /// The likeliest cause changed.
        Diagnosed => "Diagnosed",
        /// A drill or a chaos experiment runs at the same time.
        Experiment => "Experiment",
        /// The incident waits, and the message says why.
        Waiting => "Waiting",
        /// The mode `observe` keeps a plan from its commit.
        WouldAct => "WouldAct",
        /// A silence holds the repair, and pauses the deadline.
        Silenced => "Silenced",
        /// The silence is over.
        Unsilenced => "Unsilenced",
        /// A storm holds the repair, and pauses the deadline.
        StormHold => "StormHold",
        /// The storm is over.
        StormOver => "StormOver",
        /// The executor pushes a proposal.
        Proposing => "Proposing",
        /// A proposal waits for a person.
        Proposed => "Proposed",
        /// A person approved the proposal.
        Approved => "Approved",
        /// regraft cannot carry out the approval for now.
        ApprovalBlocked => "ApprovalBlocked",
        /// Nobody answered the proposal, and the policy lets it proceed.
        ReviewTimedOut => "ReviewTimedOut",
        /// A plan passed every guard.
        Planned => "Planned",
        /// The plan got its lock.
        LockGranted => "LockGranted",
        /// The server refuses a push to the tracked branch.
        PushRefused => "PushRefused",
        /// The executor gave the plan up, and decides again.
        Replanned => "Replanned",
        /// The repair is on the tracked branch.
        Committed => "Committed",
        /// The repair did not help, and the next attempt begins.
        NextRung => "NextRung",
        /// A person vetoed the repair, during the incident or after its end.
        Vetoed => "Vetoed",
        /// A person takes care of the incident, and needs no reminders; since format 4, as the next.
        Acknowledged => "Acknowledged",
        /// A person asked regraft to try again, and a new incident took over.
        Retried => "Retried",
        /// The fault has lasted too long, or nothing repairs it. regraft pages, and goes on.
        Paged => "Paged",
        /// The committed repair does not serve yet. That pauses the deadline.
        NotInEffect => "NotInEffect",
        /// It needs a person to get there. regraft pages, and keeps it.
        Stalled => "Stalled",
        /// It serves now, and its verification begins.
        InEffect => "InEffect",
        /// It has done harm. regraft pages, takes it back, and tries nothing else.
        MadeWorse => "MadeWorse",
        /// The leader may merge the pull request of the approved proposal.
        Merging => "Merging",
        /// Another workload of the application fails too, and has to wait. regraft pages, and goes on.
        AlsoFails => "AlsoFails",
        /// The failure is the effect of a commit that is marked as intended. That keeps pages back; since format 6, as the next.
        Intended => "Intended",
        /// The mark no longer covers the failure.
        IntentOver => "IntentOver",
    }
}

impl StepReason {
    /// Whether such a step pages, although the incident goes on.
    #[must_use]
    pub const fn pages(self) -> bool {
        use StepReason::*;
        matches!(
            self,
            StormHold | ApprovalBlocked | Paged | Stalled | MadeWorse | AlsoFails
        )
    }

    /// Whether the message of such a step follows "regraft waits for".
    #[must_use]
    pub const fn is_wait(self) -> bool {
        use StepReason::*;
        self.pages()
            || matches!(
                self,
                Waiting
                    | WouldAct
                    | Silenced
                    | Unsilenced
                    | StormOver
                    | Proposing
                    | NotInEffect
                    | InEffect
                    | Merging
                    | Intended
                    | IntentOver
            )
    }

    /// The reason with this stored word.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|known| known.as_str() == word)
    }
}

impl Step {
    /// Whether the step has this reason.
    #[must_use]
    pub fn is(&self, reason: StepReason) -> bool {
        self.reason == reason.as_str()
    }

    /// Whether it asks for a person.
    #[must_use]
    pub fn is_page(&self) -> bool {
        StepReason::parse(&self.reason).is_some_and(StepReason::pages)
            || self.is(StepReason::Proposed)
            || self.reason == OutcomeKind::Escalated.as_str()
    }
}

impl Incident {
    /// The newest step with this reason.
    #[must_use]
    pub fn newest_step(&self, reason: StepReason) -> Option<&Step> {
        self.steps.iter().rfind(|step| step.is(reason))
    }

    /// The newest step with this reason, unless a step with the reason `ended_by` came after it.
    #[must_use]
    pub fn step_in_force(&self, reason: StepReason, ended_by: StepReason) -> Option<&Step> {
        let mut steps = self.steps.iter();
        let newest = steps.rfind(|step| step.is(reason) || step.is(ended_by));
        newest.filter(|step| step.is(reason))
    }

    /// Whether a plan of the incident ever had its lock. Its push may have landed, even if no commit is recorded.
    #[must_use]
    pub fn had_lock(&self) -> bool {
        self.newest_step(StepReason::LockGranted).is_some()
    }

    /// Whether its newest plan has had its lock, and nothing says what became of the push.
    #[must_use]
    pub fn may_be_pushing(&self) -> bool {
        [StepReason::Committed, StepReason::Replanned]
            .into_iter()
            .all(|ended_by| {
                self.step_in_force(StepReason::LockGranted, ended_by)
                    .is_some()
            })
    }

    /// Whether a person vetoed the incident, during it or after its end.
    #[must_use]
    pub fn is_vetoed(&self) -> bool {
        self.newest_step(StepReason::Vetoed).is_some()
    }

    /// Whether it has asked for a person at this time or later.
    #[must_use]
    pub fn has_paged_since(&self, since: Timestamp) -> bool {
        self.steps
            .iter()
            .any(|step| step.at >= since && step.is_page())
    }

    /// Whether one of its repairs has done harm.
    #[must_use]
    pub fn was_made_worse(&self) -> bool {
        self.newest_step(StepReason::MadeWorse).is_some()
    }

    /// Whether a person handed its fault to a new incident.
    #[must_use]
    pub fn is_retried(&self) -> bool {
        self.newest_step(StepReason::Retried).is_some()
    }

    /// The step in which a person acknowledged it, unless it has asked for a person again since.
    #[must_use]
    pub fn acknowledgement(&self) -> Option<&Step> {
        let asks_again = |step: &Step| match StepReason::parse(&step.reason) {
            // The person who takes care of a fault knows that it lasts.
            Some(StepReason::Paged) => false,
            // Members before format 5 do not know these, and the state machine must agree with them.
            Some(StepReason::Stalled | StepReason::MadeWorse | StepReason::AlsoFails) => {
                self.details.is_some()
            }
            Some(StepReason::Approved) => !self.awaited_applications().is_empty(),
            _ => step.is_page(),
        };
        let mut later = self.steps.iter().rev().take_while(|step| !asks_again(step));
        later.find(|step| step.is(StepReason::Acknowledged))
    }

    /// Makes room in a full timeline: drops the oldest step whose reason comes again later. The first step says why the incident
    /// exists, and each `NextRung` separates two attempts, so these stay.
    pub fn drop_repeated_step(&mut self) {
        let is_repeated = |&index: &usize| {
            let (step, later) = (&self.steps[index], &self.steps[index + 1..]);
            !step.is(StepReason::NextRung) && later.iter().any(|next| next.reason == step.reason)
        };
        // There are far fewer reasons than steps, but the bound must hold for any words.
        let index = (1..self.steps.len()).find(is_repeated).unwrap_or(1);
        if index < self.steps.len() {
            self.steps.remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::StepReason;
    use crate::incident::OutcomeKind;

    #[test]
    fn the_stored_words_of_reasons_stay() {
        let stored = "Opened ClusterJoined ExecutorChanged Diagnosed Experiment Waiting WouldAct Silenced Unsilenced StormHold \
            StormOver Proposing Proposed Approved ApprovalBlocked ReviewTimedOut Planned LockGranted PushRefused Replanned \
            Committed NextRung Vetoed Acknowledged Retried Paged NotInEffect Stalled InEffect MadeWorse Merging AlsoFails \
            Intended IntentOver";
        let reasons = stored.split(' ').map(StepReason::parse);
        assert_eq!(Option::from_iter(reasons), Some(StepReason::ALL.to_vec()));
    }

    #[test]
    fn an_incident_that_ends_as_vetoed_has_the_step_of_a_veto() {
        assert_eq!(OutcomeKind::Vetoed.as_str(), StepReason::Vetoed.as_str());
    }
}
