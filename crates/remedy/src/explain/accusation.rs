//! Turns the ranked suspects into the changes to revert, and says when a person has to decide.

use super::Outage;
use super::odds::Odds;
use super::suspects::RankedChange;
use crate::reasons::Doubt;
use regraft_model::Observation::*;
use regraft_model::impact::{Impact, ImpactKind, ObjectChange, Rejection};
use regraft_model::{ApplicationName, ObjectKey, Policy, Ratio, Revision, Seconds, Timestamp};
use std::collections::BTreeSet;

/// From these odds on, regraft proposes a revert. The playbook says from which confidence on it commits one.
const POSSIBLE: Ratio = Ratio::ONE;
/// From this confidence on, no other repair is tried beside the revert.
const LIKELY: Ratio = Ratio::percent(90);
/// Nothing tells a suspect apart from one that has this share of its odds, or that share if both took effect at the onset.
const CLOSE: Ratio = Ratio::percent(60);
const CLOSE_AT_ONSET: Ratio = Ratio::percent(20);
/// Most failed reverts that an accusation names.
const MAX_DEMOTIONS: usize = 2;

/// The changes that regraft would revert.
pub(super) struct Accusation<'a> {
    pub(super) suspect: &'a RankedChange,
    pub(super) objects: BTreeSet<ObjectKey>,
    /// The observations for the suspect, and the earlier outcomes that have changed the ranking.
    pub(super) reasons: String,
    /// That of the suspect, with all that the other suspects and the kind of impact add.
    pub(super) odds: Odds,
}

/// The commit that an outage points to, before any guard.
#[derive(Clone, Debug)]
pub struct PrimeSuspect {
    /// Its application.
    pub application: ApplicationName,
    /// The commit.
    pub revision: Revision,
    /// The confidence that a playbook reads.
    pub confidence: Ratio,
    /// The observations for it.
    pub reasons: String,
    /// Why a person has to decide, whatever the confidence.
    pub doubt: Option<Doubt>,
    /// Whether another cause fits the counts as well. Other doubts are about the commit's purpose.
    pub is_contested: bool,
}

impl Accusation<'_> {
    /// A doubt turns a push into a proposal, and never takes the suspect away.
    pub(super) fn confidence(&self) -> Ratio {
        self.odds.confidence().max(Ratio::percent(50))
    }

    pub(super) fn is_certain(&self) -> bool {
        self.odds.doubts().next().is_none() && self.odds.confidence() >= LIKELY
    }
}

impl Outage {
    /// The commit that regraft would revert.
    #[must_use]
    pub fn accused(&self) -> Option<PrimeSuspect> {
        let found = self.accusation()?;
        let has = |observation| found.odds.has(observation);
        let is_contested = [Rival, HiddenOnset, OneOfMany].into_iter().any(has)
            || (has(MayBeHarmless) && (has(AtCallee) || has(AtDependency)));
        Some(PrimeSuspect {
            application: found.suspect.application.clone(),
            revision: found.suspect.change.revision.clone(),
            confidence: found.confidence(),
            doubt: found.odds.doubts().next(),
            reasons: found.reasons,
            is_contested,
        })
    }

    /// The doubt that an access rule or a rate limit does what its author meant, unless the policy rules that out.
    #[must_use]
    pub fn denial(&self, policy: &Policy) -> Option<Doubt> {
        let mut impacts = [&self.origin.impact, self.onset()].into_iter();
        let denial = impacts.find(|impact| impact.is_denial)?;
        let doubt = match denial.rejection {
            // A proxy in front passes the same answers on, and may count their status.
            Some(Rejection::Unspecified) => {
                match self.failing().find_map(|it| it.impact.proven_rejection()) {
                    Some(Rejection::Other) => return None,
                    Some(Rejection::Denied) => MayDeny,
                    Some(Rejection::Unspecified) | None => MayHideDenial,
                }
            }
            None if denial.kind == ImpactKind::FailedChecks => MayDenyCheck,
            _ => MayDeny,
        };
        policy
            .denials
            .need_review()
            .then(|| Doubt::about(doubt, ""))
    }

    pub(super) fn possible_suspects(&self) -> impl Iterator<Item = &RankedChange> {
        self.suspects
            .iter()
            .take_while(|suspect| suspect.odds.value() >= POSSIBLE)
    }

    pub(super) fn prime_suspect(&self) -> Option<&RankedChange> {
        self.possible_suspects().next()
    }

    /// A commit that has changed the prime suspect's objects again, so recently that metrics cannot show whether it is the fix.
    #[must_use]
    pub fn pending_fix(&self, now: Timestamp) -> Option<&Revision> {
        let lag = self.origin.impact.lag;
        let due = |later: &ObjectChange| match later.in_effect {
            // Counts show a fix far sooner than rates.
            Some(effect) if self.onset().has_dated_errors() => {
                effect.until.plus(Seconds(lag.0 / 4))
            }
            Some(effect) => effect.until.plus(lag),
            // A doubt takes the place of this wait if its rollout does not end.
            None => later.at.plus(lag),
        };
        let pending = self.later_changes().find(|&later| now < due(later))?;
        Some(&pending.revision)
    }

    /// The prime suspect, and the suspects that its revert includes.
    pub(super) fn accused_together(&self) -> impl Iterator<Item = &RankedChange> {
        let prime = self.prime_suspect();
        let all = self.suspects.iter();
        all.filter(move |other| prime.is_some_and(|prime| prime.takes_along(other)))
    }

    /// The prime suspect, with the changes of its application that nothing tells apart from it.
    pub(super) fn accusation(&self) -> Option<Accusation<'_>> {
        let suspect = self.prime_suspect()?;
        let changes = self.accused_together().flat_map(|own| &own.changes);
        let mut odds = suspect.odds.clone();
        if let Some(rival) = self
            .suspects
            .iter()
            .find_map(|other| self.rival_in(other, suspect))
        {
            odds.add_about(Rival, &rival);
        }
        // One that is in effect has been seen not to help, once `pending_fix` is over.
        if let Some(later) = self.later_changes().find(|later| later.in_effect.is_none()) {
            odds.add_about(PossibleFix, later.revision.short());
        }
        self.add_doubts(&mut odds, suspect);
        let demotions = self
            .suspects
            .iter()
            .filter_map(|other| other.odds.demotion.as_deref());
        let reasons = suspect
            .odds
            .evidence_for()
            .chain(demotions.take(MAX_DEMOTIONS));
        Some(Accusation {
            suspect,
            reasons: Vec::from_iter(reasons).join("; "),
            objects: changes.map(|change| change.object.clone()).collect(),
            odds,
        })
    }

    /// Names a suspect's change that the evidence does not tell apart from that of the prime one.
    fn rival_in(&self, other: &RankedChange, prime: &RankedChange) -> Option<String> {
        let is_other_commit = |change: &ObjectChange| change.revision != prime.change.revision;
        if prime.takes_along(other) {
            // Two cuts go back together. So do any two releases with rates alone, which never tell them apart.
            self.onset().not_before?;
            let change = other.changes.iter().find(|change| {
                is_other_commit(change) && !(change.cuts_off && prime.change.cuts_off)
            })?;
            return Some(format!(
                "commit {} ({})",
                change.revision.short(),
                change.object
            ));
        }
        // The revert of an object takes its earlier changes back too, unless it returns to a release between them.
        let is_undone_too = |change: &&ObjectChange| {
            let mut own = prime.changes.iter();
            is_other_commit(change)
                && change.verification.is_none()
                && prime
                    .restores
                    .as_ref()
                    .is_none_or(|kept| kept.at < change.at)
                && own.any(|own| own.object == change.object && change.at < own.at)
        };
        if self.onset().has_dated_errors()
            && other.application == prime.application
            && !prime.change.cuts_off
            && let Some(change) = other.changes.iter().find(is_undone_too)
        {
            return Some(format!(
                "commit {} ({})",
                change.revision.short(),
                change.object
            ));
        }
        let is_as_likely = prime.is_close_to(other)
            && !prime.shares_revert_with(other)
            && !other.odds.has(Verified)
            && (other.application != prime.application || is_other_commit(&other.change));
        // Its low odds clear nothing if they only say that it may have come after the onset.
        let is_unordered = (other.odds.has(SeenLate) || other.odds.has(DuringRestart))
            && other.odds.value() >= POSSIBLE
            && is_other_commit(&other.change)
            && !prime.change.cuts_off;
        (is_as_likely || is_unordered)
            .then(|| format!("{} of {}", other.named(), other.application))
    }

    fn add_doubts(&self, odds: &mut Odds, suspect: &RankedChange) {
        let (impact, change) = (&self.origin.impact, &suspect.change);
        // A check goes on calling a service that nobody uses any more.
        let is_switched_off = impact.kind == ImpactKind::FailedChecks
            && change.object == self.origin.workload.scale();
        // Users who keep asking for a service that still runs have not been moved away from it.
        let is_unused_route =
            change.object.is_route() && !impact.has_dated_errors() && !odds.has(Misrouted);
        let is_removal = change.cuts_off
            && (is_unused_route || change.object == self.origin.workload || is_switched_off);
        let is_only_slow = self
            .failing()
            .all(|failing| failing.impact.kind == ImpactKind::Latency);
        let is_silent_callee =
            (odds.has(AtCallee) || odds.has(AtDependency)) && !odds.has(OthersFailToCall);
        // Clients do not all move to a new host in the second in which the old one ends.
        let strands_users = (odds.has(DropsHost) && odds.has(Coincides))
            || odds.has(BreaksRoute)
            || odds.has(Misrouted);
        // A worker that somebody has paused logs no errors.
        let is_worker_broken = self.failing().any(|it| it.impact.has_error_lines);
        // A version that has seen no request cannot have failed one. Its settings may have moved its port.
        let is_never_reached = (odds.has(AtStarvedCallee)
            || (odds.has(AtOrigin) && (impact.is_unrouted || impact.is_unreached)))
            && !self.unhealthy.contains(&change.object)
            && suspect.changes.iter().all(|change| {
                change.object.workload_kind().is_long_running() && !change.disconnects()
            });
        let doubts = [
            (NeverReached, is_never_reached),
            (
                HiddenOnset,
                is_silent_callee && suspect.has_slow_restart_at_onset(),
            ),
            (OneOfMany, self.is_one_of_many),
            (
                MayMoveTraffic,
                impact.kind == ImpactKind::LostTraffic && !strands_users,
            ),
            (
                MayPauseWork,
                impact.kind == ImpactKind::StalledWork && !is_worker_broken,
            ),
            (MayRetire, is_removal && self.victims.is_empty()),
            (MayBeHarmless, impact.is_uncertain),
            (NoRequestFails, change.cuts_off && is_only_slow),
        ];
        doubts
            .into_iter()
            .filter(|(_, holds)| *holds)
            .for_each(|(doubt, _)| odds.add_about(doubt, &change.object.qualified_name()));
    }
}

impl RankedChange {
    fn is_close_to(&self, other: &Self) -> bool {
        let is_at_onset = other.odds.is_at_onset() || other.odds.has(DuringRestart);
        let share = if is_at_onset { CLOSE_AT_ONSET } else { CLOSE };
        other.odds.value() > self.odds.value().times(share)
    }

    /// One revert takes one application back to one revision.
    fn shares_revert_with(&self, other: &Self) -> bool {
        other.application == self.application && other.restores == self.restores
    }

    /// Whether its revert includes another suspect. Git alone proves that a cut does harm, so that takes only other cuts along.
    fn takes_along(&self, other: &Self) -> bool {
        self.is_close_to(other)
            && self.shares_revert_with(other)
            && (other.change.cuts_off || !self.change.cuts_off)
    }

    /// New settings break callers far more often than an accident falls into their restart.
    fn has_slow_restart_at_onset(&self) -> bool {
        if self.changes.iter().any(ObjectChange::changes_settings) {
            return false;
        }
        let is_slow = |change: &ObjectChange| {
            change.in_effect.is_some_and(|effect| !effect.is_in_place)
                && change.restarted_at() > Some(change.at.plus(Impact::RESTART))
        };
        self.odds.has(Coincides) && self.changes.iter().any(is_slow)
    }
}
