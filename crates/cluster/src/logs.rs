//! Reads pieces of the logs of containers.
//!
//! Guarantees: each read is bounded in bytes and time, and the reads of a cluster in number and rate. They hold up no other
//! request, and a node that does not answer is no sign that the cluster is lost. Errors: see [`Error`]; nothing is retried.

use crate::Cluster;
use crate::connection::Connection;
use crate::error::Error;
use crate::get::exchange;
use crate::request::escaped;
use crate::task::{locked, pause};
use crate::traffic::Verb;
use regraft_model::Seconds;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// Most bytes and lines of one read.
const MAX_BYTES: usize = 256 * 1024;
const MAX_LINES: usize = 500;
/// The kubelet cuts a log at its end. If long lines fill the bytes, the newest ones are read again, fewer each time.
const FEWER_LINES: [usize; 3] = [30, 5, 1];
/// The bytes and the time of a read for a person: 500 lines of 4 KiB, which is all that views show of a line.
const LONG_READ: (usize, Duration) = (2 * 1024 * 1024, Duration::from_secs(10));
/// Most reads of a cluster at the same time.
const MAX_IN_FLIGHT: usize = 8;
/// The time between two reads of a cluster: 40 a second.
const SPACING: Duration = Duration::from_millis(25);
/// Time for one read, with its wait for its turn.
const READ_WITHIN: Duration = Duration::from_secs(3);

/// A piece of one container's log.
#[derive(Clone, Copy, Debug)]
pub struct LogQuery<'a> {
    /// The namespace of the pod.
    pub namespace: &'a str,
    /// The name of the pod.
    pub pod: &'a str,
    /// The name of the container.
    pub container: &'a str,
    /// The lines.
    pub lines: LogLines,
}

/// Which lines of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLines {
    /// The last ones of the current run.
    Last,
    /// The last ones of the previous run.
    LastOfPrevious,
    /// The first ones from so long ago on.
    From(Seconds),
}

/// The end of a log.
#[derive(Clone, Debug)]
pub struct LogTail {
    /// Its lines, each with its time; not redacted.
    pub text: String,
    /// Whether the read met a bound, so that earlier lines may be missing.
    pub is_cut: bool,
}

/// Limits the reads of one cluster.
pub(crate) struct LogLimiter {
    in_flight: Semaphore,
    /// The earliest start of the next read.
    next: Mutex<Option<Instant>>,
}

impl Cluster {
    /// Reads at most 256 KiB of a log. Each line begins with its time. The text is not redacted.
    ///
    /// # Errors
    /// [`Error::Refused`] without the right `pods/log`, or for a container that has not run; [`Error::TimedOut`] after 3 s, or
    /// at once if too many reads wait.
    pub async fn read_log(&self, query: LogQuery<'_>) -> Result<String, Error> {
        read(&*self.link.connection()?, &self.logs, query).await
    }

    /// The same for a person: at most 2 MiB, within 10 s.
    ///
    /// # Errors
    /// As [`Cluster::read_log`].
    pub async fn read_long_log(&self, query: LogQuery<'_>) -> Result<LogTail, Error> {
        read_tail(&*self.link.connection()?, &self.logs, query, LONG_READ).await
    }
}

pub(crate) async fn read(
    connection: &Connection,
    limiter: &LogLimiter,
    query: LogQuery<'_>,
) -> Result<String, Error> {
    let tail = read_tail(connection, limiter, query, (MAX_BYTES, READ_WITHIN)).await?;
    Ok(tail.text)
}

async fn read_tail(
    connection: &Connection,
    limiter: &LogLimiter,
    query: LogQuery<'_>,
    (max_bytes, within): (usize, Duration),
) -> Result<LogTail, Error> {
    let (namespace, pod) = (escaped(query.namespace), escaped(query.pod));
    let subject = format!("/api/v1/namespaces/{namespace}/pods/{pod}/log");
    let timed_out = || Error::TimedOut {
        verb: Verb::Get.word(),
        subject: subject.clone(),
        after_s: within.as_secs(),
    };
    let path = |lines: usize| {
        let part = match query.lines {
            LogLines::Last => format!("tailLines={lines}"),
            LogLines::LastOfPrevious => format!("tailLines={lines}&previous=true"),
            LogLines::From(ago) => format!("sinceSeconds={}", ago.0.max(1)),
        };
        format!(
            "{subject}?container={}&timestamps=true&limitBytes={max_bytes}&{part}",
            escaped(query.container)
        )
    };
    let turn = limiter.reserve().ok_or_else(timed_out)?;
    let work = async {
        pause(turn).await;
        let _permit = limiter.in_flight.acquire().await;
        // The limit of a kubelet is not exact.
        let mut body = exchange(connection, &path(MAX_LINES), &subject, 2 * max_bytes).await?;
        let is_full = body.len() >= max_bytes;
        let of_long_read = (max_bytes > MAX_BYTES).then_some(MAX_LINES / 4);
        for lines in of_long_read.into_iter().chain(FEWER_LINES) {
            if body.len() >= max_bytes && !matches!(query.lines, LogLines::From(_)) {
                body = exchange(connection, &path(lines), &subject, 2 * max_bytes).await?;
            }
        }
        let text = String::from_utf8_lossy(&body).into_owned();
        let is_cut = is_full || text.lines().count() >= MAX_LINES;
        Ok(LogTail { text, is_cut })
    };
    let answer = connection
        .unless_lost(tokio::time::timeout(within, work))
        .await?;
    answer.unwrap_or_else(|_elapsed| Err(timed_out()))
}

impl Default for LogLimiter {
    fn default() -> Self {
        Self {
            in_flight: Semaphore::new(MAX_IN_FLIGHT),
            next: Mutex::default(),
        }
    }
}

impl LogLimiter {
    /// The wait until the next free turn; none if that leaves too little time for the read.
    fn reserve(&self) -> Option<Duration> {
        let (now, mut next) = (Instant::now(), locked(&self.next));
        let turn = next.map_or(now, |next| next.max(now));
        let wait = Some(turn - now).filter(|wait| *wait < READ_WITHIN / 2)?;
        *next = Some(turn + SPACING);
        Some(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::{self, Answer, Server};
    use serde_json::json;

    const PATH: &str = "GET /api/v1/namespaces/shop/pods/web-1/log";

    /// The result of a read, and the queries that the server got.
    async fn check(
        lines: LogLines,
        answer: fn(&str) -> Answer,
    ) -> (Result<String, Error>, Vec<String>) {
        let server = Server::start(move |asked| {
            if asked.line.starts_with(PATH) {
                answer(&asked.line)
            } else {
                fake::basics(asked, "one", 1)
            }
        });
        let connection = server.connect().await;
        let query = LogQuery {
            namespace: "shop",
            pod: "web-1",
            container: "a&b",
            lines,
        };
        let result = read(&connection, &LogLimiter::default(), query).await;
        assert!(!connection.breaker.is_failing());
        let asked = server.asked(PATH).into_iter();
        (
            result,
            asked
                .map(|line| line.replace(PATH, "").replace(" HTTP/1.1", ""))
                .collect(),
        )
    }

    #[tokio::test]
    async fn each_read_names_its_bounds() {
        for (lines, part) in [
            (LogLines::Last, "tailLines=500"),
            (LogLines::LastOfPrevious, "tailLines=500&previous=true"),
            (LogLines::From(Seconds(90)), "sinceSeconds=90"),
        ] {
            let (text, asked) = check(lines, |_| Answer::Json(200, json!(7))).await;
            assert_eq!(text.unwrap(), "7");
            assert_eq!(
                asked,
                [format!(
                    "?container=a%26b&timestamps=true&limitBytes=262144&{part}"
                )]
            );
        }
    }

    #[tokio::test]
    async fn a_tail_that_lost_its_end_is_read_again_with_fewer_lines() {
        let answer = |line: &str| {
            let is_few = line.contains("tailLines=30");
            Answer::Json(
                200,
                if is_few {
                    json!(7)
                } else {
                    json!("x".repeat(MAX_BYTES))
                },
            )
        };
        assert_eq!(check(LogLines::Last, answer).await.0.unwrap(), "7");
    }

    #[tokio::test]
    async fn a_refusal_a_flood_and_a_silent_node_fail_only_their_read() {
        let (refused, _) = check(LogLines::Last, |_| {
            fake::refusal(403, "cannot get resource \"pods/log\"")
        })
        .await;
        assert!(refused.unwrap_err().is_forbidden());
        let (flood, _) = check(LogLines::Last, |_| {
            Answer::Json(200, json!("x".repeat(2 * MAX_BYTES)))
        })
        .await;
        assert!(matches!(flood, Err(Error::TooLarge { .. })));
        let (silent, _) = check(LogLines::Last, |_| Answer::Watch).await;
        assert!(matches!(silent, Err(Error::TimedOut { .. })));
    }

    #[tokio::test(start_paused = true)]
    async fn reads_are_spaced_and_those_that_would_wait_too_long_fail_at_once() {
        let limiter = LogLimiter::default();
        let waits = Vec::from_iter((0..1000).filter_map(|_| limiter.reserve()));
        assert_eq!(
            (waits.len(), waits[0], waits[2]),
            (60, Duration::ZERO, 2 * SPACING)
        );
    }

    #[tokio::test]
    async fn a_person_gets_long_lines_and_the_last_line_after_a_huge_one() {
        for (bytes, expected) in [(300_000, (300_002, false)), (LONG_READ.0, (1, true))] {
            let server = Server::start(move |asked| {
                if !asked.line.starts_with(PATH) {
                    fake::basics(asked, "one", 1)
                } else if asked.line.contains("tailLines=1") {
                    Answer::Json(200, json!(7))
                } else {
                    Answer::Json(200, json!("x".repeat(bytes)))
                }
            });
            let (connection, limiter) = (server.connect().await, LogLimiter::default());
            let query = LogQuery {
                namespace: "shop",
                pod: "web-1",
                container: "main",
                lines: LogLines::Last,
            };
            let tail = read_tail(&connection, &limiter, query, LONG_READ)
                .await
                .unwrap();
            assert_eq!((tail.text.len(), tail.is_cut), expected);
        }
    }
}
