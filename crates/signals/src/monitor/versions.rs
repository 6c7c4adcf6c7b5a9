//! Which versions of a workload run, by the controllers of its pods.

use super::Workload;
use super::rows::Pods;
use regraft_model::time::{Seconds, Timestamp};

/// A controller without pods for longer than this is gone. Metrics may miss a scrape or two.
const GONE_AFTER: Seconds = Seconds(900);
/// A placeholder for the previous inputs in Git.
const BEFORE: &str = "before";

/// The controllers that have pods, each with the moment when it had them last.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions {
    known: Vec<(String, Timestamp)>,
    /// The digest of the inputs in Git, if all versions share one controller.
    inputs: String,
}

impl Versions {
    /// Records which controllers have pods. Returns the controller of a new version, if one appeared.
    pub(super) fn follow(
        &mut self,
        at: Timestamp,
        pods: &Pods<'_>,
        workload: &Workload,
    ) -> Option<String> {
        let is_first = self.known.is_empty();
        let mut new_version = None;
        for name in pods.controllers() {
            match self.known.iter_mut().find(|(known, _)| known == name) {
                Some((_, last)) => *last = at,
                None => {
                    self.known.push((name.to_owned(), at));
                    new_version = Some(name);
                }
            }
        }
        // A controller seen right before a gap is not new after it.
        self.known
            .retain(|(_, last)| at.0.abs_diff(last.0) <= GONE_AFTER.0 * 1000);
        let inputs = self.inputs_at(at, workload);
        if self.inputs != inputs {
            let is_change = !self.inputs.is_empty();
            inputs.clone_into(&mut self.inputs);
            new_version = new_version.or_else(|| pods.controllers().next().filter(|_| is_change));
        }
        new_version.filter(|_| !is_first).map(str::to_owned)
    }

    /// The inputs in Git at a time. For history, only the newest inputs and their start are known.
    fn inputs_at<'w>(&self, at: Timestamp, workload: &'w Workload) -> &'w str {
        let is_past = workload.version_since.is_some_and(|since| at < since);
        let is_read = self.inputs.is_empty() || self.inputs == BEFORE;
        if is_past && is_read && !workload.version.is_empty() {
            BEFORE
        } else {
            &workload.version
        }
    }
}
