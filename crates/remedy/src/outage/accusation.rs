//! Turns the ranked suspects into the changes to revert, and says when a person has to decide.

use super::Outage;
use super::suspects::{Suspect, had_passed};
use regraft_model::impact::{ImpactKind, ObjectChange};
use regraft_model::{ObjectKey, Ratio, Revision, Timestamp};
use std::collections::BTreeSet;

/// From this weight on, regraft proposes a revert.
const POSSIBLE: Ratio = Ratio::percent(40);
/// From this weight on, it commits one.
const LIKELY: Ratio = Ratio::percent(50);
/// Nothing tells two suspects apart whose weights are closer.
const MARGIN: Ratio = Ratio::percent(15);
/// Most failed reverts that an accusation names.
const MAX_DEMOTIONS: usize = 2;

/// The changes that regraft would revert.
pub(super) struct Accusation<'a> {
    pub(super) suspect: &'a Suspect,
    pub(super) objects: BTreeSet<ObjectKey>,
    /// The observations for the suspect, and the earlier outcomes that have changed the ranking.
    pub(super) reasons: String,
    /// Why a person has to decide.
    pub(super) doubt: Option<String>,
}

impl Outage {
    pub(super) fn possible_suspects(&self) -> impl Iterator<Item = &Suspect> {
        self.suspects
            .iter()
            .take_while(|suspect| suspect.weight.value >= POSSIBLE)
    }

    pub(super) fn prime_suspect(&self) -> Option<&Suspect> {
        self.possible_suspects().next()
    }

    /// A commit that has changed the prime suspect's objects again, so recently that metrics cannot show whether it is the fix.
    pub(super) fn pending_fix(&self, now: Timestamp) -> Option<&Revision> {
        let later = self.prime_suspect()?.later.as_ref()?;
        (now < later.at.plus(self.origin.impact.lag)).then_some(&later.revision)
    }

    /// The prime suspect, with the changes of its application that nothing tells apart from it.
    pub(super) fn accusation(&self) -> Option<Accusation<'_>> {
        let suspect = self.prime_suspect()?;
        let is_close = |other: &&Suspect| other.weight.value.0 + MARGIN.0 > suspect.weight.value.0;
        let close = self.suspects.iter().take_while(is_close);
        let (mut own, mut rivals): (Vec<_>, Vec<_>) =
            close.partition(|other| other.application == suspect.application);
        // One revert goes back to one revision.
        own.retain(|own| own.change.replaced() == suspect.change.replaced());
        // Git alone proves that such a change does harm.
        own.retain(|own| own.change.cuts_off || !suspect.change.cuts_off);
        rivals.retain(|rival| !had_passed(&rival.change, self));
        let objects = own.iter().flat_map(|own| own.objects.iter().cloned());
        let later = own.iter().find_map(|own| own.later.as_ref());
        let rival = rivals.first().map(|rival| {
            format!(
                "{} of {} is as likely a cause",
                rival.named(),
                rival.application
            )
        });
        let fix = later.map(|ObjectChange { revision, .. }| {
            format!(
                "{} changed what fails after it had begun to fail, and may be somebody's fix",
                revision.short()
            )
        });
        let demotions = self.suspects.iter();
        let demotions = demotions.filter_map(|other| other.weight.demotion.as_ref());
        let reasons = suspect
            .weight
            .evidence_for
            .iter()
            .chain(demotions.take(MAX_DEMOTIONS));
        Some(Accusation {
            suspect,
            reasons: Vec::from_iter(reasons.map(String::as_str)).join("; "),
            objects: objects.collect(),
            doubt: rival.or(fix).or_else(|| self.doubt_about(suspect)),
        })
    }

    fn doubt_about(&self, suspect: &Suspect) -> Option<String> {
        if self.is_one_of_many {
            Some("many other services began to fail at the same time, without a change".to_owned())
        } else if self.origin.impact.kind == ImpactKind::LostTraffic {
            Some(
                "no request is seen to fail, and the commit may be meant to move the traffic"
                    .to_owned(),
            )
        } else if suspect.weight.value < LIKELY || had_passed(&suspect.change, self) {
            let against = suspect.weight.evidence_against.iter();
            let text = format!("{} is only a possible cause", suspect.named());
            Some(against.fold(text, |text, against| format!("{text}; {against}")))
        } else {
            None
        }
    }
}
