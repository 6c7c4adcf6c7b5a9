//! Compares two outputs of a command, apart from what changes between runs.

use regex::Regex;
use std::sync::LazyLock;

/// The id of an incident or a plan. It contains a position in the Raft log.
pub(crate) const INCIDENT: &str = r"\b(shop|payments)-\d+(\.\d+)?\b";

/// Each pattern with its placeholder, in the order of replacement.
static VARYING: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let patterns = [
        (r"(?m)^Date: .*$", "DATE"),
        (r"\d{4}-\d\d-\d\dT?", "DATE"),
        (r"127\.0\.0\.1:\d+", "ADDRESS"),
        (r"\d\d:\d\d(:\d\d(\.\d+)?)?", "TIME"),
        // Kubernetes generates the names of ReplicaSets and pods from this alphabet.
        (r"-[b-df-hj-np-tv-xz24-9]{6,10}(-\w{5})?\b", "-POD"),
        (r"\b[0-9a-f]{7,64}\b", "HASH"),
        (INCIDENT, "INCIDENT"),
        (r"\b(\d+(\.\d+)?(ms|s|m|h|d))+\b", "DURATION"),
        (r"\b\d+\s+(second|minute|hour)s?\b", "DURATION"),
        // An incident of the demo lists the clusters that have reported the failure so far.
        (
            r"in\s+(ap-south|eu-west|us-east)((,|\s+and)\s+(eu-west|us-east))*",
            "in CLUSTERS",
        ),
        (r"(?i)\b(member|fence):?\s+\d+", "$1 NUMBER"),
    ];
    let compiled = patterns.map(|(pattern, name)| (Regex::new(pattern).unwrap(), name));
    compiled.into()
});
/// A share that is too small to print counts too: `<0.1%`.
static NUMBER: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"<?\d+([.,]\d+)*").unwrap());

/// Whether the numbers of an output are the same in every run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Numbers {
    Fixed,
    /// They come from live metrics, or count log entries.
    Measured,
}

/// The words of an output, with placeholders for those that vary. Column padding and line breaks depend on the length of
/// such words, so all white space is equal.
pub(crate) fn stable_words(output: &str, numbers: Numbers) -> String {
    let mut text = output.to_owned();
    for (pattern, placeholder) in VARYING.iter() {
        text = pattern.replace_all(&text, *placeholder).into_owned();
    }
    if numbers == Numbers::Measured {
        text = NUMBER.replace_all(&text, "NUMBER").into_owned();
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn ids_and_ages_may_differ_but_words_and_counts_may_not() {
    let shown = "shop-17   Proposed   9s   1a2b3c4d   1 of 2 pods: web-5d4f9c7b8-x2lqz";
    let is_equal =
        |actual: &str, numbers| stable_words(actual, numbers) == stable_words(shown, numbers);
    assert!(is_equal(
        "shop-104 Proposed 1m10s 00ffe912 1 of 2 pods:\nweb-66b7fd4c95-2kkrp",
        Numbers::Fixed
    ));
    assert!(!is_equal(
        &shown.replace("Proposed", "Waiting"),
        Numbers::Measured
    ));
    let other_count = shown.replace("1 of", "2 of");
    assert!(!is_equal(&other_count, Numbers::Fixed));
    assert!(is_equal(&other_count, Numbers::Measured));
    let bound = shown.replace("1 of", "<0.1 of");
    assert!(is_equal(&bound, Numbers::Measured));
}
