//! A channel that keeps only its newest value.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub(super) struct Sender<T> {
    value: Arc<Mutex<Option<T>>>,
    wake: mpsc::SyncSender<()>,
}

pub(super) struct Receiver<T> {
    value: Arc<Mutex<Option<T>>>,
    woken: mpsc::Receiver<()>,
}

pub(super) fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let (value, (wake, woken)) = (Arc::new(Mutex::new(None)), mpsc::sync_channel(1));
    let sender = Sender {
        value: Arc::clone(&value),
        wake,
    };
    (sender, Receiver { value, woken })
}

impl<T> Sender<T> {
    /// Replaces the value that waits.
    pub(super) fn send(&self, value: T) {
        *self.value.lock().unwrap_or_else(PoisonError::into_inner) = Some(value);
        // A full channel wakes the receiver too.
        let _ = self.wake.try_send(());
    }
}

impl<T> Receiver<T> {
    /// May time out early.
    pub(super) fn recv_timeout(&self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        self.woken.recv_timeout(timeout)?;
        let mut value = self.value.lock().unwrap_or_else(PoisonError::into_inner);
        value.take().ok_or(RecvTimeoutError::Timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_receiver_gets_the_newest_value_once_and_ends_with_the_sender() {
        let (sender, receiver) = channel();
        let receive = || receiver.recv_timeout(Duration::ZERO);
        sender.send(1);
        sender.send(2);
        assert_eq!(receive(), Ok(2));
        assert_eq!(receive(), Err(RecvTimeoutError::Timeout));
        sender.send(3);
        assert_eq!(receive(), Ok(3));
        drop(sender);
        assert_eq!(receive(), Err(RecvTimeoutError::Disconnected));
    }
}
