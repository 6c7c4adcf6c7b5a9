//! The stored steps of an incident, in words for people.

use crate::incident::HASH_CHARS_SHOWN;
use crate::words::{wait_in_words, with_plain_times};
use regraft_model::StepReason;
use regraft_model::incident::{Incident, Step};
use regraft_remedy::account::without_api_groups;

/// The length of a whole diff hash.
const HASH_CHARS: usize = 64;

pub(super) fn for_people(incident: &Incident, step: &Step) -> Step {
    // Before format 5, the message of a wait had no fixed form.
    let is_wait = incident.details.is_some()
        && StepReason::parse(&step.reason).is_some_and(StepReason::is_wait);
    let message = if is_wait {
        past_wait(&step.message)
    } else if step.is(StepReason::LockGranted) {
        // The state records a lock with its fence, which means nothing to a reader.
        "no other repair may run here until this one ends".to_owned()
    } else {
        let message = failure(incident, &step.message);
        with_short_hash(&with_plain_times(
            message.as_deref().unwrap_or(&step.message),
        ))
    };
    Step {
        message: without_api_groups(&message),
        ..step.clone()
    }
}

/// The way out of a past wait is stale advice. The story gives that of the current one.
fn past_wait(stored: &str) -> String {
    let wait = wait_in_words(stored);
    let parts = wait.rsplit_once("; to end the wait, ");
    format!(
        "waits for {}",
        parts.map_or(wait.as_str(), |(awaited, _)| awaited)
    )
}

/// A cluster's report as a sentence; none for any other message. The state stores `eu: Deployment.apps shop/web ImagePull`.
fn failure(incident: &Incident, message: &str) -> Option<String> {
    let (cluster, report) = message.split_once(": ")?;
    let mut targets = incident.targets.iter();
    let (_, findings) = targets.find(|(name, _)| name.as_str() == cluster)?;
    let clauses = report.split("; ").map(|part| {
        let (workload, class) = part.rsplit_once(' ')?;
        let mut known = findings.iter();
        let is_known = known.any(|finding| finding.failing().to_string() == workload);
        is_known.then(|| format!("{workload} fails with {class} in {cluster}"))
    });
    Some(clauses.collect::<Option<Vec<_>>>()?.join("; "))
}

fn with_short_hash(message: &str) -> String {
    let words = message.split(' ').map(|word| {
        let is_hash = word.len() == HASH_CHARS && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        if is_hash {
            &word[..HASH_CHARS_SHOWN]
        } else {
            word
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_has_no_stale_advice_and_no_whole_hash() {
        assert_eq!(
            past_wait("a push until 2027-01-15T08:06:00.250Z; to end the wait, commit a fix"),
            "waits for a push until 2027-01-15 08:06:00 UTC at the latest"
        );
        let proposed = format!("approve with diff {}", "d".repeat(HASH_CHARS));
        assert_eq!(with_short_hash(&proposed), "approve with diff dddddddddddd");
    }
}
