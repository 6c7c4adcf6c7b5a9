//! What a person reads: facts on standard output, progress and errors on standard error.

use std::io::Write;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use crate::clock::Stopwatch;

static LAST_LINE: LazyLock<Mutex<Stopwatch>> = LazyLock::new(|| Mutex::new(Stopwatch::start()));

/// One line of result.
pub(crate) fn line(text: &str) {
    write(std::io::stdout().lock(), text);
}

/// One line about what is going on.
pub(crate) fn note(text: &str) {
    write(std::io::stderr().lock(), text);
}

/// Why the command failed.
pub(crate) fn error(text: &str) {
    note(&format!("error: {text}"));
}

/// The time since the last line.
pub(crate) fn silence() -> Duration {
    let last = LAST_LINE.lock().unwrap_or_else(PoisonError::into_inner);
    last.elapsed()
}

fn write(mut stream: impl Write, text: &str) {
    // A closed pipe (`cargo xtask verify | head`) is the reader's choice.
    let _ = writeln!(stream, "{text}");
    *LAST_LINE.lock().unwrap_or_else(PoisonError::into_inner) = Stopwatch::start();
}
