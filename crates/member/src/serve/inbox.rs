//! The engine's queues. The replicated state has one of its own.
//!
//! Waiting senders take turns. In a single queue, the state would get one turn beside thousands of finished applies. The engine
//! would then fall behind its proofs, and stop all writes.
//!
//! Guarantees: a batch takes from both queues. Each queue keeps its order. A call runs after the events that were queued before it.

use super::set_aside::Reading;
use regraft_engine::Event;
use std::task::Poll;
use tokio::sync::mpsc;

/// Inputs that wait; then their senders wait. One may hold all objects of an application.
const QUEUE_INPUTS: usize = 128;
/// The same for the state: about a second of the log at its fastest.
const QUEUE_STATE: usize = 4096;

/// Runs between two batches of events.
pub(super) type Call = Box<dyn FnOnce(&mut regraft_engine::Engine) + Send>;

pub(super) enum Input {
    Event(Box<Event>),
    Call(Call),
    /// Ends once the events before it are handled.
    Reading(Reading),
    End,
}

/// The sending end. Inputs after the end of the engine go nowhere.
#[derive(Clone)]
pub(super) struct Sender {
    state: mpsc::Sender<Input>,
    others: mpsc::Sender<Input>,
}

/// The receiving end.
pub(super) struct Inbox {
    state: mpsc::Receiver<Input>,
    others: mpsc::Receiver<Input>,
}

/// Events that share one decision, and the call that waits for them.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) events: Vec<Event>,
    pub(super) call: Option<Call>,
    pub(super) readings: Vec<Reading>,
    pub(super) is_last: bool,
}

pub(super) fn channel() -> (Sender, Inbox) {
    let (to_state, state) = mpsc::channel(QUEUE_STATE);
    let (to_others, others) = mpsc::channel(QUEUE_INPUTS);
    let sender = Sender {
        state: to_state,
        others: to_others,
    };
    (sender, Inbox { state, others })
}

impl Sender {
    pub(super) async fn send(&self, input: Input) {
        let _ = self.queue_of(&input).send(input).await;
    }

    pub(super) fn send_blocking(&self, input: Input) {
        let _ = self.queue_of(&input).blocking_send(input);
    }

    fn queue_of(&self, input: &Input) -> &mpsc::Sender<Input> {
        let Input::Event(event) = input else {
            return &self.others;
        };
        match **event {
            Event::Restored { .. }
            | Event::Replicated { .. }
            | Event::Proposed { .. }
            | Event::Role(_)
            | Event::Tick => &self.state,
            _ => &self.others,
        }
    }
}

impl Inbox {
    /// Blocks until there is an input.
    pub(super) fn next_batch(&mut self) -> Batch {
        let first = std::future::poll_fn(|context| match self.others.poll_recv(context) {
            Poll::Pending => self.state.poll_recv(context),
            ready => ready,
        });
        let mut batch = Batch::default();
        batch.add(futures::executor::block_on(first).unwrap_or(Input::End));
        while batch.call.is_none()
            && batch.events.len() < QUEUE_INPUTS
            && let Ok(input) = self.others.try_recv()
        {
            batch.add(input);
        }
        // The state comes last: it may close a connection whose events were queued before.
        let state = std::iter::from_fn(|| self.state.try_recv().ok());
        state.take(QUEUE_STATE).for_each(|input| batch.add(input));
        batch
    }
}

impl Batch {
    fn add(&mut self, input: Input) {
        match input {
            Input::Event(event) => self.events.push(*event),
            Input::Call(call) => self.call = Some(call),
            Input::Reading(reading) => self.readings.push(reading),
            Input::End => self.is_last = true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    /// Whether the event found room at once.
    fn offer(sender: &Sender, event: Event) -> bool {
        let sent = sender.send(Input::Event(Box::new(event)));
        sent.now_or_never().is_some()
    }

    fn entry(index: u64) -> Event {
        let writes = Vec::new();
        Event::Replicated { index, writes }
    }

    fn indexes(batch: &Batch) -> Vec<u64> {
        let entries = batch.events.iter().filter_map(|event| match event {
            Event::Replicated { index, .. } => Some(*index),
            _ => None,
        });
        entries.collect()
    }

    #[test]
    fn the_state_arrives_whole_and_in_order_while_other_senders_wait() {
        let (sender, mut inbox) = channel();
        let queued = (0..1000).filter(|_| offer(&sender, Event::Pushed("fleet".into())));
        assert_eq!(queued.count(), QUEUE_INPUTS);
        assert!((0..1000).all(|index| offer(&sender, entry(index))));
        let batch = inbox.next_batch();
        assert_eq!(indexes(&batch), Vec::from_iter(0..1000));
        assert_eq!(batch.events.len(), QUEUE_INPUTS + 1000);
    }

    #[test]
    fn each_call_ends_a_batch_that_has_the_events_before_it() {
        let (sender, mut inbox) = channel();
        assert!(offer(&sender, entry(1)));
        for _ in 0..2 {
            sender.send_blocking(Input::Call(Box::new(|_| ())));
        }
        for expected in [vec![1], vec![]] {
            let batch = inbox.next_batch();
            assert_eq!(indexes(&batch), expected);
            assert!(batch.call.is_some() && !batch.is_last);
        }
        drop(sender);
        assert!(inbox.next_batch().is_last);
    }
}
