//! An incident in whole sentences: what users suffer, the likely cause, and the figures.
//!
//! The commit, the pull request and the page share these words. Everything here is derived from an incident when it is
//! displayed, and no decision reads it. The texts may cite pods and people, so each view still escapes them.

mod cause;
mod current;
mod figures;
mod impact;

pub use cause::{Reasons, cause_in_words, likely_cause, reasons};
pub(crate) use current::update_figures;
pub use current::{failing_clause, failing_requests, failing_sentence, update};
pub(crate) use figures::is_figure;
pub use figures::{Figure, figures};
pub use impact::{OOM_KILLED, Tense, class_name, impact, is_oom_killed, symptom, symptom_clusters};

use regraft_model::Timestamp;
use regraft_model::text::truncate;

/// Most names in a sentence.
const MAX_NAMES: usize = 3;
/// The words that may begin a clause of regraft. Any other first word may be a name, which must keep its case.
const FIRST_WORDS: [&str; 30] = [
    "a",
    "an",
    "another",
    "callers",
    "container",
    "each",
    "half",
    "healing",
    "it",
    "its",
    "latency",
    "many",
    "memory",
    "metrics",
    "more",
    "no",
    "nobody",
    "node",
    "nothing",
    "older",
    "one",
    "only",
    "pods",
    "requests",
    "several",
    "someone",
    "the",
    "there",
    "this",
    "traffic",
];

/// The built-in workloads, as stored texts name them and as people do.
const WORKLOAD_KINDS: [(&str, &str); 4] = [
    ("Deployment.apps ", "Deployment "),
    ("StatefulSet.apps ", "StatefulSet "),
    ("DaemonSet.apps ", "DaemonSet "),
    ("Job.batch ", "Job "),
];

/// `a`, `a and b`, `a, b, c and 2 more`.
pub fn listed(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(MAX_NAMES);
    let mut names: Vec<String> = names.take(MAX_NAMES).collect();
    names.extend((more > 0).then(|| format!("{more} more")));
    crate::message::in_words(&names)
}

/// Turns a clause into a sentence.
#[must_use]
pub fn sentence(clause: &str) -> String {
    let mut text = clause.trim().trim_end_matches('.').to_owned();
    if text.is_empty() {
        return text;
    }
    if text
        .split(' ')
        .next()
        .is_some_and(|word| FIRST_WORDS.contains(&word))
    {
        text[..1].make_ascii_uppercase();
    }
    text + "."
}

/// Drops the API group from the built-in workloads in a stored text: `Deployment shop/web`.
#[must_use]
pub fn without_api_groups(text: &str) -> String {
    let kinds = WORKLOAD_KINDS.iter();
    kinds.fold(text.to_owned(), |text, &(stored, plain)| {
        text.replace(stored, plain)
    })
}

/// `2026-01-31 12:00:00 UTC`.
#[must_use]
pub fn utc(at: Timestamp) -> String {
    let exact = at.to_rfc3339();
    let seconds = exact.split('.').next().unwrap_or_default();
    format!("{} UTC", seconds.replace('T', " "))
}

/// Shortens a text to its last whole sentence or clause that fits, or else to its last whole word. `…` marks the cut.
#[must_use]
pub fn shortened(text: &str, max_bytes: usize) -> String {
    const MARK: &str = " …";
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    let mut room = max_bytes.saturating_sub(MARK.len());
    while !text.is_char_boundary(room) {
        room -= 1;
    }
    let start = &text[..room];
    // A cut in the first half would lose more than a broken sentence does.
    let is_late = |end: &usize| *end >= room / 2;
    let clause = start.rfind(". ").max(start.rfind("; ")).map(|at| at + 1);
    match clause.filter(is_late).or(start.rfind(' ').filter(is_late)) {
        Some(end) => format!("{}{MARK}", &start[..end]),
        None => truncate(text, max_bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_keeps_the_case_of_a_name() {
        assert_eq!(sentence("the pods are ready"), "The pods are ready.");
        assert_eq!(sentence("traffic is high"), "Traffic is high.");
        assert_eq!(sentence("shop/web is slow."), "shop/web is slow.");
    }

    #[test]
    fn a_long_text_ends_after_a_whole_sentence_or_word() {
        let text = "The pods of web are crashing. The cause is unknown.";
        assert_eq!(shortened(text, text.len()), text);
        assert_eq!(shortened(text, 45), "The pods of web are crashing. …");
        assert_eq!(shortened(text, 26), "The pods of web are …");
        assert_eq!(shortened(&"ä".repeat(20), 10), "äää…");
    }
}
