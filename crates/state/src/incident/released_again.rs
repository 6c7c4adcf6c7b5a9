//! Links a revert to the next failure of its release. A person's veto still holds then, but the revert was right.

use crate::compat::Feature;
use crate::machine::Halt;
use crate::table::{self, prefix};
use crate::transaction::Transaction;
use regraft_model::plan::Answer;
use regraft_model::{Guard, Incident};

/// Tells the earlier incident about one that ends because regraft would repeat its revert, and may not.
pub(super) fn note(transaction: &mut Transaction<'_>, ending: &Incident) -> Result<(), Halt> {
    let mut guards = ending.guards.iter();
    let is_refused =
        guards.any(|result| (result.guard, result.answer) == (Guard::Veto, Answer::Refused));
    if !is_refused || !transaction.supports(Feature::Rewrites)? {
        return Ok(());
    }
    let all = transaction.all::<Incident>(prefix::INCIDENTS)?;
    let Some(earlier) = ending.earlier_revert(all.iter().map(|(_, incident)| incident)) else {
        return Ok(());
    };
    let mut earlier = earlier.clone();
    if let Some(details) = &mut earlier.details {
        details.failed_again_in = Some(ending.id.clone());
    }
    transaction.put(table::incident(prefix::INCIDENTS, &earlier.id), &earlier)
}
