//! A thread on which the system's monotonic clock stands still. Only tests may link this crate.
//!
//! A paused tokio clock does not reach a library that calls [`std::time::Instant::now`]. The HTTP/2 library `h2` forgets a
//! cancelled stream after one real second, and then answers late frames instead of ignoring them. A busy machine thus changed
//! what simulated members sent each other.
//!
//! The crate replaces `clock_gettime` in the whole program. All other threads and clocks keep the real time.

/// `src/clock.c` looks for this name.
const THREAD_NAME: &str = "frozen-clock";

/// Runs `work` on a new thread, on which every [`std::time::Instant`] is the same.
///
/// # Panics
/// If `work` panics, or the thread cannot start.
pub fn run<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name(THREAD_NAME.to_owned());
        let thread = thread.spawn_scoped(scope, work);
        let ended = thread.expect("a test can start a thread").join();
        ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the clock is under test")]
mod tests {
    use std::time::Instant;

    #[test]
    fn the_clock_stands_still_on_its_thread_and_runs_on_the_others() {
        let before = Instant::now();
        let (first, second) = super::run(|| {
            let first = Instant::now();
            std::thread::yield_now();
            (first, Instant::now())
        });
        assert_eq!(first, second);
        assert!(before < first && first < Instant::now());
    }
}
