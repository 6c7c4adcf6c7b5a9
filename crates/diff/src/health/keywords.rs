//! Classifies a keyword: a phase, a reason, or the type of a condition.
//!
//! Kinds without a rule still follow conventions: `ProvisioningFailed`, `NotReady`, `Succeeded`. A keyword is split at
//! capitals and punctuation. Sentences are not classified.

/// The meaning of a keyword.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    /// Healthy.
    Good,
    /// In progress or pending: `Creating`, `NotReady`.
    Busy,
    /// Suspended by a person.
    Paused,
    /// Failed.
    Bad,
    /// Missing.
    Gone,
    /// Unknown.
    Unknown,
}

/// Prefixes of parts that mean a failure in any position: `Failed`, `CreateFailure`, `ErrImagePull`.
const BAD: [&str; 26] = [
    "abort",
    "backoff",
    "broken",
    "conflict",
    "crash",
    "degraded",
    "denied",
    "err",
    "error",
    "exceeded",
    "expired",
    "fail",
    "fault",
    "incompatible",
    "invalid",
    "lost",
    "noncompliant",
    "red",
    "reject",
    "stall",
    "timeout",
    "unable",
    "unhealthy",
    "unreachable",
    "unsupported",
    "violat",
];
/// Last parts that mean healthy.
const GOOD: [&str; 34] = [
    "accepted",
    "active",
    "admitted",
    "applied",
    "attached",
    "available",
    "bound",
    "complete",
    "completed",
    "compliant",
    "configured",
    "connected",
    "created",
    "deployed",
    "done",
    "enabled",
    "established",
    "exists",
    "green",
    "healthy",
    "initialized",
    "installed",
    "ok",
    "online",
    "programmed",
    "provisioned",
    "ready",
    "reconciled",
    "running",
    "succeeded",
    "successful",
    "synced",
    "valid",
    "validated",
];
/// Parts that mean progress, besides those that end in `-ing`.
const BUSY: [&str; 10] = [
    "init",
    "new",
    "progress",
    "queued",
    "requested",
    "started",
    "submitted",
    "unavailable",
    "wait",
    "yellow",
];
const PAUSED: [&str; 6] = [
    "disabled",
    "halted",
    "hibernated",
    "paused",
    "stopped",
    "suspended",
];
const GONE: [&str; 2] = ["missing", "notfound"];
const UNSURE: [&str; 2] = ["inconclusive", "unknown"];
/// A longer text is a sentence.
const MAX_PARTS: usize = 6;

/// The meaning of a keyword, if it has one.
pub(super) fn tone(word: &str) -> Option<Tone> {
    let parts = parts(word);
    let last = parts.last()?;
    if word.contains(char::is_whitespace) || parts.len() > MAX_PARTS {
        return None;
    }
    let whole = parts.concat();
    let is = |list: &[&str]| list.contains(&last.as_str()) || list.contains(&whole.as_str());
    let is_negated =
        |at: usize| at > 0 && matches!(parts[at - 1].as_str(), "no" | "not" | "non" | "in");
    let is_bad = |part: &str| {
        BAD.iter()
            .any(|bad| part == *bad || bad.len() > 3 && part.starts_with(bad))
    };
    let bad = parts.iter().position(|part| is_bad(part));
    if is(&GONE) {
        Some(Tone::Gone)
    } else if let Some(at) = bad {
        Some(if is_negated(at) {
            Tone::Good
        } else {
            Tone::Bad
        })
    } else if is(&UNSURE) {
        Some(Tone::Unknown)
    } else if is(&GOOD) {
        // `NotReady`, `NotYetAvailable`.
        let is_not = parts.iter().any(|part| part == "not");
        Some(if is_not { Tone::Busy } else { Tone::Good })
    } else if is(&PAUSED) {
        Some(Tone::Paused)
    } else {
        let is_busy = |part: &String| is_ongoing(part) || BUSY.contains(&part.as_str());
        parts.iter().any(is_busy).then_some(Tone::Busy)
    }
}

/// Whether a part names an activity, such as `Cloning`. `Running` is a steady state.
pub(super) fn is_ongoing(part: &str) -> bool {
    part.len() > 5 && part.ends_with("ing") && part != "running"
}

/// `ProvisioningFailed` to `provisioning`, `failed`; `PROVISIONING` and `in-progress` as they are.
pub(super) fn parts(word: &str) -> Vec<String> {
    let (mut parts, mut part, mut before) = (Vec::new(), String::new(), ' ');
    for c in word.chars() {
        let boundary = !c.is_alphanumeric() || (c.is_uppercase() && before.is_lowercase());
        if boundary && !part.is_empty() {
            parts.push(std::mem::take(&mut part));
        }
        if c.is_alphanumeric() {
            part.extend(c.to_lowercase());
        }
        before = c;
    }
    if !part.is_empty() {
        parts.push(part);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_understood_by_their_parts_and_sentences_are_not() {
        for (word, expected) in [
            ("ProvisioningFailed", Some(Tone::Bad)),
            ("Failed", Some(Tone::Bad)),
            ("ErrImagePull", Some(Tone::Bad)),
            ("SUBMISSION_FAILED", Some(Tone::Bad)),
            ("NoErrors", Some(Tone::Good)),
            ("NotReady", Some(Tone::Busy)),
            ("PROVISIONING", Some(Tone::Busy)),
            ("in-progress", Some(Tone::Busy)),
            ("RolloutCompleted", Some(Tone::Good)),
            ("Running", Some(Tone::Good)),
            ("Cloning", Some(Tone::Busy)),
            ("Paused", Some(Tone::Paused)),
            ("NotFound", Some(Tone::Gone)),
            ("Unknown", Some(Tone::Unknown)),
            ("red", Some(Tone::Bad)),
            ("Redirected", None),
            ("NewReplicaSetAvailable", Some(Tone::Good)),
            ("MinimumReplicasUnavailable", Some(Tone::Busy)),
            ("Waiting for pods to be ready", None),
            ("Cluster in healthy state", None),
            ("Bananas", None),
            ("", None),
        ] {
            assert_eq!(tone(word), expected, "{word}");
        }
    }
}
