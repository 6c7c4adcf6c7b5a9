//! Logs each lost source: a warning, then a page, and its end. Notifications follow from the same state by themselves.
//!
//! Guarantees: only the leader logs, once for all targets of a source. A new leader repeats what is still lost.

use crate::{Level, MemberState, Outbox};
use regraft_model::Timestamp;
use regraft_state::sight::Urgency;
use std::collections::BTreeMap;

/// The lost sources that this member has logged, by their keys, each with its name and its last level.
#[derive(Debug, Default)]
pub(crate) struct Announcer(BTreeMap<String, (String, Urgency)>);

impl Announcer {
    pub(crate) fn announce(&mut self, state: &MemberState, now: Timestamp, out: &mut Outbox) {
        let mut ended = std::mem::take(&mut self.0);
        if !state.is_leader() {
            return;
        }
        for lost in state.lost_sources() {
            let (key, urgency) = (lost.key(), lost.urgency(now));
            let level = match urgency {
                Urgency::Blip => continue,
                Urgency::Warning => Level::Warning,
                Urgency::Page => Level::Page,
            };
            if ended.remove(&key).is_none_or(|(_, known)| known != urgency) {
                let message = format!("{}; {}", lost.explanation(), lost.next_action());
                out.log(level, &key, message);
            }
            self.0.insert(key, (lost.name(), urgency));
        }
        for (key, (name, _)) in ended {
            out.log(
                Level::Info,
                &key,
                format!("regraft can see {name} again, or no longer needs to"),
            );
        }
    }
}
