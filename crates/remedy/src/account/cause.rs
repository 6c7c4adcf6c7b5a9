//! A cause and the reasons for it, in whole sentences.

use super::{sentence, without_api_groups};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::{Cause, Incident};

/// Why regraft believes in a cause, and what speaks against it. Each item is a sentence.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reasons {
    /// The observations for the cause.
    pub supporting: Vec<String>,
    /// The observations against it.
    pub opposing: Vec<String>,
}

/// `The likely cause is a problem on node b (90% confidence).`
#[must_use]
pub fn likely_cause(hypothesis: &Hypothesis) -> String {
    format!(
        "The likely cause is {} ({} confidence).",
        cause_in_words(hypothesis),
        hypothesis.confidence.as_percent()
    )
}

/// A cause as a noun phrase, with its node, service or container.
#[must_use]
pub fn cause_in_words(hypothesis: &Hypothesis) -> String {
    let subject = hypothesis.subject.as_str();
    let named = |alone: &str, before_subject: &str| match subject {
        "" => alone.to_owned(),
        subject => format!("{before_subject} {subject}"),
    };
    let phrase = match hypothesis.cause {
        Cause::MemoryLimit => {
            return named(
                "a memory limit that is too low",
                "a memory limit that is too low for container",
            );
        }
        Cause::Probe => {
            return named(
                "a failing liveness probe",
                "the liveness probe of container",
            );
        }
        Cause::Finalizer => return named("a stuck finalizer", "the stuck finalizer"),
        Cause::Node => return named("a problem on a node", "a problem on node"),
        Cause::Dependency => return named("a failing dependency", "the dependency"),
        Cause::Registry => return named("the image registry", "the image registry"),
        Cause::Quota => return named("a ResourceQuota", "the ResourceQuota"),
        Cause::Load => "more load than the pods can handle",
        Cause::Autoscaler => "a misbehaving autoscaler",
        Cause::Resources => "missing or low resource requests",
        Cause::Security => "an attack or a policy violation",
        Cause::Leak => "a memory leak",
        Cause::CpuLimit => "a CPU limit that is too low",
        Cause::Process => "a problem inside the process",
        Cause::Neighbour => "a noisy neighbour on the node",
        Cause::Zone => "a failure of many nodes at once",
        Cause::Capacity => "a lack of node capacity",
        Cause::Taint => "tainted or cordoned nodes",
        Cause::Clock => "a wrong clock on a node",
        Cause::Dns => "a DNS failure",
        Cause::Certificate => "an expired or expiring certificate",
        Cause::Volume => "a full or unmountable volume",
        Cause::Metrics => "a broken metrics pipeline",
        Cause::Change => "a recent commit",
        Cause::Unknown => "unknown",
    };
    match subject {
        "" => phrase.to_owned(),
        subject => format!("{phrase}: {subject}"),
    }
}

/// The observations about a cause, without those that only repeat the incident's symptom.
#[must_use]
pub fn reasons(incident: &Incident, hypothesis: &Hypothesis) -> Reasons {
    let is_symptom = |text: &str| {
        let mut signals = incident.signals.values().flatten();
        signals.any(|signal| signal.evidence.starts_with(text))
    };
    let is_of_outage = incident.is_outage() && hypothesis.cause == Cause::Change;
    let sentences = |clues: &[String]| {
        let mut sentences = Vec::new();
        for clue in clues.iter().filter(|clue| !is_symptom(clue)) {
            if is_of_outage {
                sentences.extend(about_commit(clue));
            } else {
                sentences.push(sentence(&without_api_groups(clue)));
            }
        }
        sentences
    };
    Reasons {
        supporting: sentences(&hypothesis.evidence_for),
        opposing: sentences(&hypothesis.evidence_against),
    }
}

/// An outage stores all observations about its suspect as one clue: `commit 1a2b3c4d (Service shop/db): it cut off …; …`.
fn about_commit(clue: &str) -> impl Iterator<Item = String> {
    let named = clue
        .split_once("): ")
        .filter(|_| clue.starts_with("commit "));
    let clauses = named.map_or(clue, |(_, clauses)| clauses).split("; ");
    clauses.map(|clause| {
        if let Some(rest) = clause.strip_prefix("it ") {
            return sentence(&format!("the commit {rest}"));
        }
        match clause.strip_suffix(" after it") {
            Some(start) => sentence(&format!("{start} after the commit was deployed")),
            None => sentence(clause),
        }
    })
}
