//! Sets aside an input that has killed a member twice. The parsers bound what they know of; this is for the rest, and for a
//! member with too little memory.
//!
//! Expected flow: a reader asks for a [`SetAside::refusal`], and holds a [`Reading`] until the input is dealt with. That leaves a
//! mark on the disk. A mark that the next process finds counts as a death.
//! Guarantees: a stop by a signal counts as none. After one death, an input is read apart from the other suspects, so that the
//! second death has one cause. Every pause ends, and a new commit is a new input. A refusal pages.
//! Assumptions: a supervisor starts a dead member again, with its data folder.

mod deaths;
mod exchange;
mod journal;
#[cfg(test)]
mod tests;

pub(super) use deaths::{GitInput, Part};
pub(super) use exchange::{exchange, follow};

use super::notify::MemberFaults;
use crate::log::PAGE;
use deaths::{DEATHS_TO_SET_ASIDE, Deaths};
use journal::Journal;
use regraft_model::{MemberId, Seconds, Timestamp};
use regraft_notify::Words;
use regraft_process::clock;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Inputs whose deaths a member keeps. One death leaves marks of all inputs in the engine's queue.
const OWN_MAX: usize = 512;
/// Records that a member publishes. With the longest names, this many fit into a memo.
const PUBLISHED_MAX: usize = 12;
/// A member that lives this long after it has read an input did not die of it.
const SURVIVED: Seconds = Seconds(120);
/// Longest wait for another suspect: one build may take most of it, and a download that hangs must not block all reads.
const TURN_BOUND: Duration = Duration::from_secs(60);
/// Members try a commit again this far apart, so that one dies of it instead of the majority.
const RETRY_GAP: Seconds = Seconds(60);
/// The last digit of a member's id is its place in that order.
const RETRY_PLACES: u64 = 10;

/// What a person does about an input that is set aside.
pub(super) const NEXT: &str = "look in the member's log and its container's events for the cause. Push a commit that corrects the files, or give the members more memory. Any new commit is read at once, so push an empty one if the files were not the cause";

/// The inputs that this member reads, and those that members died of. Clones share them.
#[derive(Clone)]
pub(super) struct SetAside(Arc<Shared>);

struct Shared {
    member: MemberId,
    journal: Journal,
    faults: MemberFaults,
    state: Mutex<State>,
    turn_ended: Condvar,
    /// Held for a whole exchange, so that a later one never loses to an earlier one.
    exchanging: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// Whether the member is stopping on purpose.
    is_closed: bool,
    next_number: u64,
    reading: BTreeMap<u64, Begun>,
    /// The oldest first.
    own: Vec<Deaths>,
    others: Vec<Deaths>,
    /// When this process last finished reading an input of `own`.
    finished: BTreeMap<GitInput, Timestamp>,
    /// The inputs that the log has a page for, with the end of their pause.
    logged: BTreeMap<GitInput, Timestamp>,
}

struct Begun {
    input: GitInput,
    at: Timestamp,
    is_suspect: bool,
}

/// An input is being read as long as this exists.
pub(super) struct Reading {
    set_aside: SetAside,
    number: u64,
}

impl SetAside {
    /// Counts a death for each input that the previous process was reading.
    pub(super) fn open(
        data_dir: &Path,
        member: MemberId,
        faults: MemberFaults,
        now: Timestamp,
    ) -> Self {
        let journal = Journal::open(data_dir);
        let (mut own, unfinished) = (journal.deaths(), journal.take_marks());
        if let Some(first) = unfinished.first() {
            tracing::warn!(
                count = unfinished.len(),
                next = "no action is needed; if members keep dying on the same files, regraft stops reading those files for a while",
                "this member was killed while it read {first}"
            );
        }
        own.retain(|deaths| !deaths.is_forgotten(now));
        for input in unfinished {
            let before = own.iter().position(|deaths| deaths.input == input);
            let count = before
                .map_or(0, |index| own.remove(index).count)
                .saturating_add(1);
            own.push(Deaths {
                input,
                count,
                last_at: now,
            });
        }
        own.drain(..own.len().saturating_sub(OWN_MAX));
        journal.keep_deaths(&own);
        Self(Arc::new(Shared {
            member,
            journal,
            faults,
            state: Mutex::new(State {
                own,
                ..State::default()
            }),
            turn_ended: Condvar::new(),
            exchanging: tokio::sync::Mutex::new(()),
        }))
    }

    /// Why an input must not be read now. People get a page as long as readers keep asking for it.
    pub(super) fn refusal(&self, input: &GitInput, now: Timestamp) -> Option<String> {
        let mut state = self.state();
        let deaths = state.against(input)?;
        let place = self.0.member.0 % RETRY_PLACES;
        let retry_at = deaths.retry_at()?.plus(Seconds(place * RETRY_GAP.0));
        if now >= retry_at {
            return None;
        }
        let is_new = state.logged.insert(input.clone(), retry_at) != Some(retry_at);
        drop(state);
        let consequence = match input.part {
            Part::Configuration => "applies none of this commit's changes",
            Part::Application(_) => "neither syncs nor repairs the application",
            Part::PullRequest(_) | Part::MergeQueue => "does not review it",
        };
        let why = format!(
            "{input} is set aside, because members died {} times while they read it. Until it tries again at {retry_at}, regraft {consequence}",
            deaths.count
        );
        let subject = format!("input/{}/{}", input.revision.short(), input.repository);
        if is_new {
            tracing::error!(target: PAGE, subject, next = NEXT, "{why}");
        }
        let words = Words {
            headline: format!("regraft has set aside {input}"),
            why: format!("{why}."),
            next: format!("{NEXT}."),
            ..Words::default()
        };
        self.0.faults.report_in(&subject, &words);
        Some(why)
    }

    /// Marks an input as being read. A suspect first waits for the other suspects, so this may block.
    pub(super) fn begin(&self, input: GitInput) -> Reading {
        let state = self.state();
        let is_suspect = state.against(&input).is_some();
        let must_wait =
            |state: &mut State| is_suspect && state.reading.values().any(|begun| begun.is_suspect);
        let waited = self
            .0
            .turn_ended
            .wait_timeout_while(state, TURN_BOUND, must_wait);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let number = state.next_number;
        state.next_number += 1;
        if !state.is_closed {
            self.0.journal.mark(number, &input);
            let at = clock::now();
            state.reading.insert(
                number,
                Begun {
                    input,
                    at,
                    is_suspect,
                },
            );
        }
        Reading {
            set_aside: self.clone(),
            number,
        }
    }

    /// The member stops on purpose: whatever it is still reading did not kill it.
    pub(super) fn close(&self) {
        let mut state = self.state();
        state.is_closed = true;
        for number in std::mem::take(&mut state.reading).into_keys() {
            self.0.journal.unmark(number);
        }
        self.0.turn_ended.notify_all();
    }

    /// Forgets old deaths, and those of inputs that this member has survived since. The end of a read is not enough: the next
    /// step with the same input may be the one that kills.
    fn forgive(&self, now: Timestamp) {
        let mut state = self.state();
        let State {
            own,
            finished,
            reading,
            logged,
            ..
        } = &mut *state;
        let count = own.len();
        own.retain(|deaths| {
            let is_survived = finished
                .get(&deaths.input)
                .is_some_and(|at| now >= at.plus(SURVIVED));
            let is_read = reading.values().any(|begun| begun.input == deaths.input);
            !deaths.is_forgotten(now) && (is_read || !is_survived)
        });
        logged.retain(|_, retry_at| now < *retry_at);
        if own.len() < count {
            finished.retain(|input, _| own.iter().any(|deaths| deaths.input == *input));
            self.0.journal.keep_deaths(own);
        }
    }

    fn hear(&self, others: Vec<Deaths>) {
        self.state().others = others;
    }

    /// What the other members must know, the newest first. A review counts as a death until it has ended: the next leader
    /// begins before a dead one can report.
    fn to_publish(&self) -> Vec<Deaths> {
        let state = self.state();
        let reviews = state
            .reading
            .values()
            .filter(|begun| begun.input.is_pull_request());
        let reviews = reviews.map(|begun| Deaths {
            input: begun.input.clone(),
            count: 1,
            last_at: begun.at,
        });
        let own = state.own.iter().rev();
        let own = own
            .filter(|deaths| deaths.input.is_pull_request() || deaths.count >= DEATHS_TO_SET_ASIDE);
        reviews.chain(own.cloned()).take(PUBLISHED_MAX).collect()
    }

    /// Each change under the lock is one step, so a panic leaves nothing half done.
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn against(&self, input: &GitInput) -> Option<Deaths> {
        Deaths::against(input, self.own.iter().chain(&self.others))
    }
}

impl Drop for Reading {
    fn drop(&mut self) {
        let shared = &self.set_aside.0;
        let mut state = self.set_aside.state();
        let Some(Begun { input, .. }) = state.reading.remove(&self.number) else {
            return;
        };
        shared.journal.unmark(self.number);
        if state.own.iter().any(|deaths| deaths.input == input) {
            state.finished.insert(input, clock::now());
        }
        shared.turn_ended.notify_all();
    }
}
