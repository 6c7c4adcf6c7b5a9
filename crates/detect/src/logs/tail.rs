//! A piece of a container's log, reduced to its redacted error lines and its last words.

use super::line::{Line, Severity};
use super::migration::applies_migration;
use crate::clues::is_final_line;
use regraft_model::hash::hash_of;
use regraft_model::text::{one_line, redact, truncate};
use regraft_model::{Seconds, Timestamp};

/// A program prints the lines of one message within this time.
const SAME_WRITE_MS: i64 = 50;
/// A longer line is cut before it is parsed.
const MAX_LINE_BYTES: usize = 16 * 1024;
/// Longest message that is kept.
const MAX_MESSAGE_BYTES: usize = 400;
/// Lines that came longer before the last one are no last words.
const LAST_MOMENTS: Seconds = Seconds(10);
/// Most lines of last words.
const MAX_LAST_WORDS: usize = 8;

/// What regraft keeps of a piece of a log.
#[derive(Clone, Debug, Default)]
pub struct Tail {
    /// The time of its first line of any kind.
    pub(super) begins: Option<Timestamp>,
    pub(crate) errors: Vec<ErrorLine>,
    /// The other lines, each as a checksum of its first words.
    pub(super) ordinary: Vec<(Timestamp, u64)>,
    /// Whether a line names a level below warning.
    pub(super) has_info: bool,
    pub(super) last_words: LastWords,
    /// The time of its last line that reports a migration.
    pub(super) migrated_at: Option<Timestamp>,
    /// Whether newer lines may be missing.
    pub(super) may_lag: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct ErrorLine {
    pub(super) at: Timestamp,
    pub(super) severity: Severity,
    pub(crate) message: String,
}

/// The lines that may tell why a container ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastWords {
    /// The newest first.
    lines: Vec<ErrorLine>,
    /// Whether Go dumped its goroutines.
    pub(crate) has_panicked: bool,
}

impl Tail {
    /// Reads lines that begin with the kubelet's timestamps. None for a text without any: the kubelet sends its own errors in
    /// place of a log.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let stamped = text.lines().filter_map(|line| {
            let (stamp, line) = line.split_once(' ')?;
            Some((Timestamp::parse_rfc3339(stamp)?, line))
        });
        let stamped = Vec::from_iter(stamped);
        let (Some((begins, _)), Some((ends, _))) = (stamped.first(), stamped.last()) else {
            return text.is_empty().then(Self::default);
        };
        let statements = statements(&stamped);
        let errors = statements
            .iter()
            .filter(|(_, line)| line.severity > Severity::Info);
        let newest_first = statements.iter().rev().enumerate();
        let last = newest_first.filter(|(from_end, (at, line))| {
            *ends <= at.plus(LAST_MOMENTS) && is_final_line(*from_end, &line.message)
        });
        let mut error_at = None;
        // Lines without a level may continue an error, as a traceback does.
        let ordinary = statements.iter().filter(|(at, line)| {
            if line.severity != Severity::Info {
                error_at = Some(*at);
                return false;
            }
            line.level.is_some()
                || error_at.is_none_or(|error_at| at.millis_since(error_at) > SAME_WRITE_MS)
        });
        Some(Self {
            begins: Some(*begins),
            may_lag: false,
            migrated_at: stamped
                .iter()
                .rfind(|(_, line)| applies_migration(line))
                .map(|(at, _)| *at),
            ordinary: ordinary
                .map(|(at, line)| (*at, checksum(&line.message)))
                .collect(),
            has_info: statements
                .iter()
                .any(|(_, line)| line.level == Some(Severity::Info)),
            errors: errors.map(redacted).collect(),
            last_words: LastWords {
                lines: last
                    .take(MAX_LAST_WORDS)
                    .map(|(_, line)| redacted(line))
                    .collect(),
                has_panicked: stamped
                    .iter()
                    .any(|(_, line)| line.starts_with("goroutine ")),
            },
        })
    }

    /// The same lines, read from a copy that may lack the newest ones. They cannot show that a program is silent.
    #[must_use]
    pub fn lagging(self) -> Self {
        Self {
            may_lag: true,
            ..self
        }
    }

    /// Whether a line reports an error.
    #[must_use]
    pub fn has_errors(&self) -> bool {
        self.errors
            .iter()
            .any(|line| line.severity == Severity::Error)
    }
}

impl LastWords {
    /// The newest first.
    pub(crate) fn lines(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().map(|line| line.message.as_str())
    }

    /// Those that may report an error.
    pub(super) fn errors(&self) -> impl Iterator<Item = &str> {
        let errors = self
            .lines
            .iter()
            .filter(|line| line.severity > Severity::Info);
        errors.map(|line| line.message.as_str())
    }

    /// The line that tells people most.
    pub(super) fn summary(&self) -> Option<&str> {
        self.errors().chain(self.lines()).next()
    }
}

/// One line for each statement that logged. A stack trace leaves its headlines.
fn statements(stamped: &[(Timestamp, &str)]) -> Vec<(Timestamp, Line)> {
    let mut all = Vec::new();
    let mut lines = stamped.iter().peekable();
    while let Some((at, text)) = lines.next() {
        if text.is_empty() || is_indented(text) || is_frame(text) {
            continue;
        }
        let mut text = truncate(text, MAX_LINE_BYTES);
        // .NET writes the message below `fail: Category[0]`.
        if let Some((_, below)) =
            lines.next_if(|(_, next)| text.ends_with(']') && is_indented(next))
        {
            text = truncate(&format!("{text} {}", below.trim()), MAX_LINE_BYTES);
        }
        all.push((*at, Line::parse(&text)));
    }
    all
}

/// Lines of one statement begin alike, once their times and ids are left out.
fn checksum(message: &str) -> u64 {
    let words = message
        .split_whitespace()
        .filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
    hash_of(Vec::from_iter(words.take(3)))
}

fn is_indented(text: &str) -> bool {
    text.starts_with(char::is_whitespace)
}

/// The parts of Go's and Python's stack traces that are not indented.
fn is_frame(text: &str) -> bool {
    let is_call = text.ends_with(')')
        && text
            .split_once('(')
            .is_some_and(|(name, _)| !name.contains(' '));
    is_call
        || ["goroutine ", "created by ", "Traceback "]
            .iter()
            .any(|start| text.starts_with(start))
}

fn redacted((at, line): &(Timestamp, Line)) -> ErrorLine {
    ErrorLine {
        at: *at,
        severity: line.severity,
        message: truncate(&redact(&one_line(&line.message)), MAX_MESSAGE_BYTES),
    }
}
