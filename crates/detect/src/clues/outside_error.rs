//! Errors outside a pod that a failing container reports, in the messages of Go, libc, Node.js, Python and Java.

use super::{contains_any, registry};
use crate::container::ContainerStatus;
use crate::logs::{LastWords, Logs};
use regraft_model::text::redact;
use regraft_model::{FailureClass, Object, Timestamp};

/// Lines at the end of a log or a termination message that count. Earlier ones hold warnings that did no harm.
pub(super) const LAST_LINES: usize = 3;
/// Beginnings of the lines that come before a stack trace.
const HEADLINES: [&str; 5] = ["panic:", "fatal", "caused by:", "exception in", "error:"];
const EXPIRED: &[&str] = &[
    "certificate has expired",
    "cert_has_expired",
    "certificateexpiredexception",
    "tls: expired certificate",
];
/// The resolver answered that the name does not exist.
const UNKNOWN_HOST: &[&str] = &[
    "no such host",
    "enotfound",
    "name or service not known",
    "name does not resolve",
    "unknownhostexception",
];
/// The resolver did not answer, or answered with an error.
const RESOLVER: &[&str] = &[
    "temporary failure in name resolution",
    "eai_again",
    "server misbehaving",
    "servfail",
];
const UNREACHABLE: &[&str] = &[
    "connection refused",
    "econnrefused",
    "i/o timeout",
    "connection timed out",
    "etimedout",
    "no route to host",
    "network is unreachable",
    "connection reset",
];
/// A call got no answer in time. Such a line may be about a slow host, so it explains no crash.
const TIMED_OUT: &[&str] = &["timed out", "timeout", "deadline exceeded"];
/// Words that stand right before the name of a host that was not found.
const BEFORE_HOST: [&str; 4] = [
    "lookup ",
    "enotfound ",
    "host name \"",
    "unknownhostexception: ",
];
const OWN_POD: [&str; 3] = ["localhost", "127.0.0.1", "0.0.0.0"];

/// One kind of error outside a pod.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OutsideError {
    /// A registry does not answer.
    Registry(String),
    Resolver,
    /// The name may be empty.
    UnknownHost(String),
    /// `host:port`.
    Unreachable(String),
    Certificate,
    DiskFull,
}

/// A line of a failing container.
#[derive(Clone, Copy)]
pub(super) struct Message<'a> {
    pub(super) line: &'a str,
    /// A clue may quote the status of a pod, but no log.
    pub(super) is_from_log: bool,
}

/// The first such error in a pod's status or last words.
pub(crate) fn outside_error_of(pod: &Object, logs: &Logs, now: Timestamp) -> Option<OutsideError> {
    let registry = registry::troubled(pod).map(|host| OutsideError::Registry(host.to_owned()));
    let mut messages = last_words(pod, logs, now);
    registry.or_else(|| messages.find_map(|message| parse_error(message.line)))
}

/// The relevant lines of a pod's crashing containers: of the termination message and then of the log, the newest first.
pub(super) fn last_words<'a>(
    pod: &'a Object,
    logs: &'a Logs,
    now: Timestamp,
) -> impl Iterator<Item = Message<'a>> {
    let crashed = ContainerStatus::of(pod).filter(move |container| crashes(container, now));
    crashed.flat_map(move |container| {
        let message = container.last_end().and_then(|end| end["message"].as_str());
        let lines = message.unwrap_or_default().lines().rev().map(str::trim);
        let lines = lines.filter(|line| !line.is_empty()).enumerate();
        let in_status = lines.filter(|(from_end, line)| is_final_line(*from_end, line));
        let in_log = logs
            .last_words(pod, container.name())
            .into_iter()
            .flat_map(LastWords::lines);
        let may_be_log = container.message_may_be_log(pod);
        let all = in_status
            .map(move |(_, line)| (line, may_be_log))
            .chain(in_log.map(|line| (line, true)));
        all.map(|(line, is_from_log)| Message { line, is_from_log })
    })
}

/// Whether the last end of a container belongs to its present failure.
pub(crate) fn crashes(container: &ContainerStatus<'_>, now: Timestamp) -> bool {
    container.status["state"]["terminated"]["exitCode"].as_i64() > Some(0)
        || container.failure(now) == Some(FailureClass::CrashLoopBackOff)
        || (container.restarts() > 0
            && container.status["ready"] == false
            && container.ended_lately(now))
}

/// Whether a line may tell why its container ended. `from_end` is 0 for the last one.
pub(crate) fn is_final_line(from_end: usize, line: &str) -> bool {
    let line = line.to_lowercase();
    from_end < LAST_LINES || HEADLINES.iter().any(|headline| line.starts_with(headline))
}

pub(super) fn parse_error(line: &str) -> Option<OutsideError> {
    let line = &line.to_lowercase();
    // Go names the step that failed: `lookup db on 10.96.0.10:53: read udp ...: i/o timeout`.
    let is_lookup =
        line.contains(": lookup ") || (line.contains("lookup ") && line.contains(":53"));
    if contains_any(line, EXPIRED) {
        Some(OutsideError::Certificate)
    } else if contains_any(line, RESOLVER) || (is_lookup && contains_any(line, UNREACHABLE)) {
        Some(OutsideError::Resolver)
    } else if contains_any(line, UNKNOWN_HOST) {
        let rest = BEFORE_HOST
            .iter()
            .find_map(|prefix| line.split_once(prefix));
        let host = rest.and_then(|(_, rest)| rest.split(|c| !is_in_name(c)).next());
        Some(OutsideError::UnknownHost(
            host.unwrap_or_default().to_owned(),
        ))
    } else if contains_any(line, UNREACHABLE) {
        address(&redact(line)).map(|address| OutsideError::Unreachable(address.to_owned()))
    } else {
        contains_any(line, &["no space left on device", "enospc"]).then_some(OutsideError::DiskFull)
    }
}

/// The host that a line says its program could not reach, without a port. It is log text.
pub(crate) fn unreachable_host(line: &str) -> Option<String> {
    let line = &line.to_lowercase();
    match parse_error(line) {
        Some(OutsideError::UnknownHost(host)) if !host.is_empty() => return Some(host),
        Some(OutsideError::UnknownHost(_) | OutsideError::Unreachable(_)) => {}
        None if contains_any(line, UNREACHABLE) || contains_any(line, TIMED_OUT) => {}
        _ => return None,
    }
    // The address that was dialled comes last, because it is often only the IP address of the name in the URL.
    let in_python = || line.split_once("(host='").map(|(_, rest)| rest);
    let host = server(line).or_else(|| {
        let rest = in_python().or_else(|| address(line))?;
        rest.split(|c| !is_in_name(c)).next().map(str::to_owned)
    })?;
    (!OWN_POD.contains(&host.as_str())).then_some(host)
}

/// A name for a host in a log that may be replicated, because it does not reveal the host.
pub(crate) fn checksum_name(host: &str) -> String {
    let checksum = host.bytes().fold(0_u16, |sum, byte| {
        sum.wrapping_mul(251).wrapping_add(byte.into())
    });
    format!("outside host {checksum:04x}")
}

/// The host of the first URL in a line.
pub(super) fn server(line: &str) -> Option<String> {
    let line = redact(line);
    let (_, url) = line.split_once("://")?;
    let host = url.split(['/', ' ', '"']).next()?.rsplit('@').next()?;
    host.split(|c| !is_in_name(c))
        .next()
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
}

/// The last `host:port` of a line, unless it is the pod's own. Go writes the address that it dialled last.
fn address(line: &str) -> Option<&str> {
    let mut words = line.rsplit(|c| !is_in_name(c) && c != ':');
    let (host, word) = words.find_map(|word| {
        let word = word.trim_matches(':');
        let (host, port) = word.split_once(':')?;
        // Not a time of day, nor a line of a source file.
        let is_host = host.contains(|c: char| !c.is_ascii_digit()) && !is_source_file(host);
        (is_host && port.parse::<u16>().is_ok()).then_some((host, word))
    })?;
    (!OWN_POD.contains(&host)).then_some(word)
}

fn is_source_file(name: &str) -> bool {
    let extension = name.rsplit_once('.').map(|(_, extension)| extension);
    matches!(
        extension,
        Some(
            "go" | "rs"
                | "py"
                | "js"
                | "java"
                | "rb"
                | "c"
                | "cc"
                | "cpp"
                | "cs"
                | "ex"
                | "kt"
                | "php"
                | "scala"
                | "ts"
        )
    )
}

pub(crate) fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_')
}
