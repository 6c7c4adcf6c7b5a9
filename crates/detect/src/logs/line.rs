//! One line of a log: its message, whether it reports an error, and its template. Knows plain text, logfmt and JSON.

use crate::clues::is_in_name;
use regex::Regex;
use regraft_model::text::redact;
use serde_json::Value;
use std::sync::LazyLock;

/// Fields that hold the level.
const LEVEL_FIELDS: &[&str] = &[
    "level",
    "lvl",
    "severity",
    "levelname",
    "loglevel",
    "log.level",
    "@l",
];
/// Fields that hold the message, or its error.
const MESSAGE_FIELDS: &[&str] = &[
    "msg",
    "message",
    "event",
    "body",
    "@m",
    "@mt",
    "err",
    "error",
    "error.message",
    "exception",
];
/// Fields that tell what was called, and how it answered. The others hold ids and users' data.
const CALL_FIELDS: &[&str] = &[
    "service",
    "callee",
    "peer",
    "upstream",
    "target",
    "host",
    "addr",
    "address",
    "endpoint",
    "url",
    "status",
    "status_code",
    "code",
];
/// A plain line names its level within so many words, after its time and its thread.
const LEVEL_WITHIN_WORDS: usize = 8;
const ERROR_WORDS: &[&str] = &[
    "err",
    "fail",
    "failed",
    "failure",
    "fatal",
    "panic",
    "panicked",
    "cannot",
    "unable",
    "refused",
    "denied",
    "unreachable",
    "unavailable",
    "noauth",
    "wrongpass",
    "econnrefused",
    "econnreset",
    "enotfound",
    "etimedout",
];
const ERROR_PHRASES: &[&str] = &[
    "could not",
    "timed out",
    "i/o timeout",
    "deadline exceeded",
    "no such host",
    "connection reset",
];
/// Words that harmless lines use too.
const WARNING_WORDS: &[&str] = &[
    "timeout",
    "retrying",
    "invalid",
    "unauthorized",
    "forbidden",
    "rejected",
    "unexpected",
];
/// Words before an HTTP status. `1.1` ends the request of an access log.
const BEFORE_STATUS: &[&str] = &[
    "status",
    "status_code",
    "statuscode",
    "code",
    "answered",
    "responded",
    "http",
    "1.0",
    "1.1",
    "2.0",
];
/// `0 failed`, and `error=nil`.
const NONE_BEFORE: &[&str] = &["0", "no", "without"];
const NONE_AFTER: &[&str] = &["0", "nil", "null", "none", "false"];

static LOGFMT_PAIR: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(?:^| )([A-Za-z_.@]+)=(?:"((?:[^"\\]|\\.)*)"|([^ ]*))"#));
/// The path of a URL, or one that stands alone.
static PATH: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(://[^/ "]*|^|[ "'(=])/[A-Za-z][^ "]*"#));
/// The query of a URL, which may hold a token. A `?` before an `@` is part of a password.
static QUERY: LazyLock<Regex> = LazyLock::new(|| pattern(r#"(://[^ "]*)\?[^ "@]*([ "]|$)"#));

/// How bad a line is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Info,
    /// It may be about an error. That can name a failing call, but never counts against a release.
    Warning,
    Error,
}

/// A line without its format.
pub(super) struct Line {
    pub(super) severity: Severity,
    /// The level that the line names itself.
    pub(super) level: Option<Severity>,
    /// It may still hold secrets.
    pub(super) message: String,
}

type Fields = Vec<(String, String)>;

impl Line {
    pub(super) fn parse(text: &str) -> Self {
        let (level, mut message) = match json_fields(text).or_else(|| logfmt_fields(text)) {
            Some(fields) => level_and_message(&fields),
            None => (plain_level(text), text.to_owned()),
        };
        // A `/` in a URL's password would pass for a path, and leave the password's start behind.
        if message.contains("://") && message.contains('@') {
            message = redact(&message);
        }
        let message = PATH.replace_all(&message, "${1}/…");
        let message = QUERY.replace_all(&message, "${1}?…${2}").into_owned();
        let by_words = severity_of_words(&message.to_lowercase());
        let severity = match level {
            // The program knows best, but its words may still name a failing call.
            Some(level) => level.max(by_words.min(Severity::Warning)),
            None => by_words,
        };
        Self {
            severity,
            level,
            message,
        }
    }
}

/// A message without what differs between two lines of one statement: each word with a digit becomes `#`. An HTTP status
/// stays, and `service` gives the name for a word that stands for a Service.
pub(crate) fn template(message: &str, service: impl Fn(&str) -> Option<String>) -> String {
    let (mut template, mut previous) = (String::new(), String::new());
    for piece in message.split_inclusive(|c| !is_in_name(c)) {
        let word = piece.trim_end_matches(|c| !is_in_name(c));
        if !word.contains(|c: char| c.is_ascii_digit()) || status(&previous, word).is_some() {
            template.push_str(word);
        } else {
            template.push_str(service(word).as_deref().unwrap_or("#"));
        }
        template.push_str(&piece[word.len()..]);
        if !word.is_empty() {
            previous = word.to_lowercase();
        }
    }
    // What is left of the time.
    template
        .trim_start_matches(['#', '/', ':', '+', ' '])
        .to_owned()
}

fn json_fields(text: &str) -> Option<Fields> {
    let object: serde_json::Map<String, Value> = serde_json::from_str(text).ok()?;
    let field = |(key, value): (String, Value)| {
        let value = match value {
            Value::String(text) => text,
            Value::Number(number) => number.to_string(),
            // An error with its type and its stack.
            other => other["message"].as_str()?.to_owned(),
        };
        Some((key.to_lowercase(), value))
    };
    Some(object.into_iter().filter_map(field).collect())
}

fn logfmt_fields(text: &str) -> Option<Fields> {
    let pairs = LOGFMT_PAIR.captures_iter(text).filter_map(|pair| {
        let value = pair.get(2).or(pair.get(3))?.as_str();
        Some((pair[1].to_lowercase(), value.replace("\\\"", "\"")))
    });
    let starts_with_pair = text.split(' ').next()?.contains('=');
    let fields = starts_with_pair.then(|| Fields::from_iter(pairs))?;
    let has_message = fields
        .iter()
        .any(|(key, _)| MESSAGE_FIELDS.contains(&key.as_str()));
    has_message.then_some(fields)
}

fn level_and_message(fields: &Fields) -> (Option<Severity>, String) {
    let value = |name: &str| {
        let (_, value) = fields.iter().find(|(key, _)| key == name)?;
        // Stack traces follow the first line.
        value.lines().next()
    };
    let level = LEVEL_FIELDS.iter().find_map(|&name| match value(name)? {
        // The numbers of pino and Bunyan.
        "10" | "20" | "30" => Some(Severity::Info),
        "40" => Some(Severity::Warning),
        "50" | "60" => Some(Severity::Error),
        word => level_of(word),
    });
    let texts = Vec::from_iter(MESSAGE_FIELDS.iter().filter_map(|&name| value(name)));
    let call = CALL_FIELDS
        .iter()
        .filter_map(|&name| Some(format!(" {name}={}", value(name)?)));
    (level, texts.join(": ") + &String::from_iter(call))
}

fn plain_level(text: &str) -> Option<Severity> {
    // klog: `E0131 12:00:00.000000`.
    let is_klog = text
        .get(1..5)
        .is_some_and(|day| day.bytes().all(|byte| byte.is_ascii_digit()));
    match text.bytes().next().filter(|_| is_klog) {
        Some(b'I') => return Some(Severity::Info),
        Some(b'W') => return Some(Severity::Warning),
        Some(b'E' | b'F') => return Some(Severity::Error),
        _ => {}
    }
    // In small letters and without a mark, it is a word of the message.
    let mut words = text.split_whitespace().take(LEVEL_WITHIN_WORDS);
    words.find_map(|word| {
        let bare = word.split([':', '/']).next()?.trim_matches(['[', ']']);
        let level = level_of(bare)?;
        let is_marked = word.starts_with('[') || (word.ends_with(':') && level != Severity::Error);
        (is_marked || bare == bare.to_uppercase()).then_some(level)
    })
}

fn level_of(word: &str) -> Option<Severity> {
    match word.to_lowercase().as_str() {
        "trace" | "debug" | "dbug" | "dbg" | "info" | "inf" | "information" | "notice" => {
            Some(Severity::Info)
        }
        "warn" | "warning" | "wrn" => Some(Severity::Warning),
        "error" | "err" | "eror" | "severe" | "crit" | "critical" | "fatal" | "panic" => {
            Some(Severity::Error)
        }
        _ => None,
    }
}

/// `message` is in small letters.
fn severity_of_words(message: &str) -> Severity {
    if ERROR_PHRASES.iter().any(|phrase| message.contains(phrase)) {
        return Severity::Error;
    }
    let words = message
        .split(|c| !is_in_name(c))
        .map(|word| word.trim_matches('.'));
    let words = words.filter(|word| !word.is_empty());
    let words = Vec::from_iter([""].into_iter().chain(words).chain([""]));
    let severities = words.windows(3).map(|around| {
        let (before, word, after) = (around[0], around[1], around[2]);
        // `ValueError` is one, and the setting `on_error` is none.
        let is_error =
            (word.ends_with("error") || word.ends_with("exception")) && !word.contains(['_', '-']);
        if NONE_BEFORE.contains(&before) || NONE_AFTER.contains(&after) {
            status(before, word).unwrap_or(Severity::Info)
        } else if is_error || ERROR_WORDS.contains(&word) {
            Severity::Error
        } else if WARNING_WORDS.contains(&word) {
            Severity::Warning
        } else {
            status(before, word).unwrap_or(Severity::Info)
        }
    });
    severities.max().unwrap_or(Severity::Info)
}

/// The severity of a word that is an HTTP status of 400 or more.
fn status(before: &str, word: &str) -> Option<Severity> {
    match word
        .parse::<u16>()
        .ok()
        .filter(|_| BEFORE_STATUS.contains(&before))?
    {
        400..500 => Some(Severity::Warning),
        500..600 => Some(Severity::Error),
        _ => None,
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the tests compile each pattern")
}
