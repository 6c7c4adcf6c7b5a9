//! The warning, and then the page, for a source of evidence that regraft has lost.

use crate::message::{Words, plain};
use crate::pages::page;
use crate::subject::{Kind, Subject, Turn};
use regraft_api::{Severity, sentence};
use regraft_model::time::Timestamp;
use regraft_state::sight::{LostSource, Urgency};
use regraft_state::view::View;
use std::collections::BTreeSet;

/// One subject for each source in each cluster or repository, however many applications depend on it.
pub(crate) fn subjects(view: &View, now: Timestamp) -> Vec<Subject> {
    let lost = view.lost_sources();
    lost.iter().filter_map(|lost| subject(lost, now)).collect()
}

fn subject(lost: &LostSource<'_>, now: Timestamp) -> Option<Subject> {
    let (turn, severity) = match lost.urgency(now) {
        Urgency::Blip => return None,
        Urgency::Warning => (Turn::Opened, Severity::Warning),
        Urgency::Page => (Turn::Escalated, Severity::Critical),
    };
    let words = Words {
        headline: format!("regraft cannot see {}", lost.name()),
        why: plain(&sentence(&lost.explanation())),
        next: format!("someone must {}.", lost.next_action()),
        ..Words::default()
    };
    let mut subject = Subject {
        turn,
        severity,
        peak: severity,
        ..page(Kind::BlindSpot, format!("sight/{}", lost.key()), words)
    };
    let targets = || lost.targets.iter();
    // The routes of each affected team take it.
    let applications = BTreeSet::from_iter(targets().map(|key| key.application.to_string()));
    subject.about.also_changes = Vec::from_iter(applications);
    subject.about.clusters = targets().map(|key| key.cluster.to_string()).collect();
    Some(subject)
}
