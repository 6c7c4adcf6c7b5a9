//! Keeps a decisive clue for a while after its cause has gone.
//!
//! Pods recover later than the node, registry or service that they waited for. In between, a commit would look guilty.

use super::{decisive, normalize};
use crate::CRASH_LOOP_GRACE;
use regraft_model::{Clue, Finding, ObjectKey, Observation, Seconds, Timestamp};
use std::collections::BTreeMap;

/// The last decisive clue of each workload of a target.
#[derive(Debug, Default)]
pub struct RecoveryGrace(BTreeMap<ObjectKey, LastClue>);

#[derive(Debug)]
struct LastClue {
    /// Digest of the inputs that failed at that time.
    inputs: String,
    clue: Clue,
    /// Since when no finding shows it.
    ended: Option<Timestamp>,
}

impl RecoveryGrace {
    /// Restores a decisive clue that ended recently. A failure has to last `confirm_for` without one before it counts
    /// against a commit.
    pub fn prolong(&mut self, findings: &mut [Finding], now: Timestamp, confirm_for: Seconds) {
        // A container has to outlive its last run, and then its crash loop has to be missed for a while.
        let lasts = Seconds(confirm_for.0 + 2 * CRASH_LOOP_GRACE.0);
        self.0
            .retain(|_, last| now < last.ended.get_or_insert(now).plus(lasts));
        for finding in findings.iter() {
            if let Some(clue) = decisive(&finding.clues) {
                let last = LastClue {
                    inputs: finding.inputs.clone(),
                    clue: clue.clone(),
                    ended: None,
                };
                self.0.insert(finding.symptom.workload.clone(), last);
            }
        }
        for finding in findings
            .iter_mut()
            .filter(|finding| finding.outside.is_empty())
        {
            let known = self.0.get(&finding.symptom.workload);
            let known = known.filter(|last| last.ended.is_some() && last.inputs == finding.inputs);
            let Some(LastClue { clue, .. }) = known else {
                continue;
            };
            let over = Observation::JustEnded.naming(clue.cause, &clue.subject);
            finding.outside.clone_from(&clue.text);
            finding.clues.extend([clue.clone(), over]);
            finding.clues = normalize(std::mem::take(&mut finding.clues));
        }
    }
}
