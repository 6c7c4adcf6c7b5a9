//! How services are asked: somebody else sends the requests.

use bytes::Bytes;
use futures::future::BoxFuture;
use std::fmt::Write as _;
use std::sync::Arc;
use thiserror::Error;

/// Sends a GET for a path with its query and gives the body of a 2xx answer: through an API server, or directly.
///
/// Whoever makes one bounds the time of a request, and its answer by [`MAX_ANSWER_BYTES`].
pub type Ask = Arc<dyn Fn(String) -> BoxFuture<'static, Result<Bytes, AskError>> + Send + Sync>;

/// Largest answer: about a million values, which take half of it in memory.
pub const MAX_ANSWER_BYTES: usize = 32 * 1024 * 1024;

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AskError {
    /// The service, or somebody before it, answered something else than 2xx.
    #[error("HTTP {status}: {said}")]
    Refused {
        /// HTTP status.
        status: u16,
        /// What it said, as it came.
        said: String,
    },
    /// The answer is larger than [`MAX_ANSWER_BYTES`].
    #[error("its response is too large")]
    TooLarge,
    /// None came.
    #[error("{reason}")]
    NoAnswer {
        /// Why, for people, without credentials.
        reason: String,
    },
    /// No way to a discovered service works.
    #[error("{reason}; {next}")]
    Blocked {
        /// How the last attempt failed.
        reason: String,
        /// What to open or to configure.
        next: String,
    },
}

/// Text as it may stand in a query.
pub(crate) fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len() + text.len() / 2);
    for byte in text.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
                escaped.push(char::from(byte));
            }
            // Writing into a String cannot fail.
            _ => drop(write!(escaped, "%{byte:02X}")),
        }
    }
    escaped
}
