//! The recent events of one namespace. Members replicate it, so it is small, and a repeat leaves it unchanged.

use super::SecurityEvent;
use regraft_model::{ClusterName, Timestamp};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// The events of one namespace in one cluster, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// At most [`Journal::MAX_EVENTS`].
    pub events: Vec<SecurityEvent>,
}

/// The result of adding an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Added {
    /// The journal has changed.
    New,
    /// The journal already has this rule for this pod.
    Repeat,
    /// The journal is full of events that matter at least as much.
    Full,
}

impl Journal {
    /// Most events. With the longest names, they still fit into one memo.
    pub const MAX_EVENTS: usize = 16;
    /// The start of each journal's key among the memos.
    pub const KEYS: &str = "security/";

    /// The key of a namespace's journal.
    #[must_use]
    pub fn key(cluster: &ClusterName, namespace: &str) -> String {
        format!("{}{cluster}/{namespace}", Self::KEYS)
    }

    /// Adds an event, and drops those that have expired by its time.
    ///
    /// In a full journal, the event displaces one of a lower priority, or one of the same priority whose rule has more
    /// entries. So a noisy rule hides no other.
    pub fn add(&mut self, event: SecurityEvent) -> Added {
        self.events.retain(|known| !known.has_expired(event.at));
        let covers =
            |known: &SecurityEvent| known.repeats(&event) && known.priority >= event.priority;
        if self.events.iter().any(covers) {
            return Added::Repeat;
        }
        self.events.retain(|known| !known.repeats(&event));
        if self.events.len() >= Self::MAX_EVENTS {
            let entries = |rule: &str| {
                self.events
                    .iter()
                    .filter(|known| known.rule == rule)
                    .count()
            };
            let worth = |known: &SecurityEvent| (known.priority, Reverse(entries(&known.rule)));
            let own = (event.priority, Reverse(entries(&event.rule) + 1));
            let newest_first = self.events.iter().map(worth).enumerate().rev();
            match newest_first.min_by_key(|(_, worth)| *worth) {
                Some((place, least)) if least < own => drop(self.events.remove(place)),
                _ => return Added::Full,
            }
        }
        self.events.push(event);
        Added::New
    }

    /// Whether no event counts any more.
    #[must_use]
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.events.iter().all(|event| event.has_expired(now))
    }
}
