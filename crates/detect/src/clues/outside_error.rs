//! Errors outside a pod that a failing container reports, in the messages of Go, libc, Node.js, Python and Java.

use super::{contains_any, registry};
use crate::container::ContainerStatus;
use regraft_model::text::redact;
use regraft_model::{FailureClass, Object, Timestamp};

/// Lines at the end of a termination message that count. It may hold 80 lines of log, with warnings that did no harm.
const LAST_LINES: usize = 3;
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

/// The first such error in a pod's status.
pub(crate) fn outside_error_of(pod: &Object, now: Timestamp) -> Option<OutsideError> {
    let registry = registry::troubled(pod).map(|host| OutsideError::Registry(host.to_owned()));
    registry.or_else(|| {
        termination_lines(pod, now)
            .into_iter()
            .find_map(parse_error)
    })
}

/// The relevant lines of the termination messages of a pod's crashing containers, the newest first.
pub(super) fn termination_lines(pod: &Object, now: Timestamp) -> Vec<&str> {
    let crashes = |container: &ContainerStatus<'_>| {
        container.status["state"]["terminated"]["exitCode"].as_i64() > Some(0)
            || container.failure(now) == Some(FailureClass::CrashLoopBackOff)
            || (container.restarts() > 0
                && container.status["ready"] == false
                && container.ended_lately(now))
    };
    let ends = ContainerStatus::of(pod).filter(crashes);
    let messages = ends.filter_map(|container| container.last_end()?["message"].as_str());
    let lines = messages.flat_map(|message| {
        let lines = message.lines().rev().map(str::trim);
        lines.filter(|line| !line.is_empty()).enumerate()
    });
    let relevant = lines.filter(|(from_end, line)| {
        let line = line.to_lowercase();
        *from_end < LAST_LINES || HEADLINES.iter().any(|headline| line.starts_with(headline))
    });
    relevant.map(|(_, line)| line).collect()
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
        Some("go" | "rs" | "py" | "js" | "java" | "rb" | "c")
    )
}

pub(super) fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_')
}
