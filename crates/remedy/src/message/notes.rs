//! The notes of a commit message: which other clusters grow, and which actions rank lower. The story repeats them.

use super::{in_words, quote, wrap};
use crate::case::Case;
use crate::guards::signals_of;
use crate::ladder::outcomes::demoted;
use regraft_model::plan::{Purpose, Scale};
use regraft_model::{ClusterName, Plan, SignalClass};

const HEADING: &str = "\nNotes:\n\n";
const INDENT: &str = "    ";
/// Most names in one list.
const MAX_NAMED: usize = 5;
const SCALE_ALONE: &str = "To scale one cluster alone, give it its own Application with its own folder, overlay or values.";

/// The notes of a plan as one paragraph; none if it has none.
#[must_use]
pub fn notes(plan: &Plan) -> Option<String> {
    section(plan, HEADING)
}

/// The indented lines below a heading of a plan's message, as one paragraph.
pub(crate) fn section(plan: &Plan, heading: &str) -> Option<String> {
    let (_, rest) = plan.message.split_once(heading)?;
    let lines = rest.lines().map_while(|line| line.strip_prefix(INDENT));
    Some(lines.collect::<Vec<_>>().join(" "))
}

/// Adds the notes to a commit message.
pub(crate) fn write(text: &mut String, case: &Case<'_>, class: SignalClass, plan: &Plan) {
    let mut notes = lower_ranks(case, class, plan);
    if let Some(scale) = plan.action.scale().filter(|scale| scale.to > scale.from) {
        notes.extend(other_growth(case, class, plan, scale));
    }
    if !notes.is_empty() {
        text.push_str(HEADING);
    }
    for note in notes {
        wrap(text, INDENT, &note);
    }
}

/// A note for each action that has failed for the plan's workload.
fn lower_ranks(case: &Case<'_>, class: SignalClass, plan: &Plan) -> Vec<String> {
    let (Some(issue), Some(chosen), Some(workload)) =
        (class.issue(), plan.action.remedy(), plan.action.subject())
    else {
        return Vec::new();
    };
    let failures = demoted(case, issue, &workload).into_iter();
    let notes = failures.map(|(action, incident)| {
        let clusters = listed(incident.signals.keys().map(ClusterName::to_string));
        let again = if action == chosen {
            " The playbook has no other rule left, so regraft tries this action again."
        } else {
            ""
        };
        format!(
            "{action} ranks lower for {}: it did not help in {clusters} (incident {}).{again}",
            quote(&workload.name),
            incident.id
        )
    });
    notes.collect()
}

/// The note on the clusters that get pods without the need, and on other applications that read the value.
fn other_growth(case: &Case<'_>, class: SignalClass, plan: &Plan, scale: &Scale) -> Option<String> {
    let has_need = |cluster: &ClusterName| {
        scale.purpose == Purpose::Schedule
            || signals_of(case, class).any(|(other, signal)| {
                other == cluster && signal.workload == scale.workload && signal.replicas >= scale.to
            })
    };
    let own = case.application.clusters.iter();
    let own = Vec::from_iter(own.filter(|cluster| !has_need(cluster)));
    let readers = case.readers(&plan.edits);
    let others = readers
        .iter()
        .filter(|reader| !reader.changed.is_empty())
        .filter_map(|reader| case.fleet.applications.get(&reader.name))
        .map(|other| {
            let clusters = listed(other.clusters.iter().map(ClusterName::to_string));
            format!("{} ({clusters})", other.name)
        });
    let others = Vec::from_iter(others);
    let mut sentences = Vec::new();
    if !own.is_empty() {
        sentences.push(format!(
            "The clusters share this value, so {} also gets {} in {}.",
            quote(&scale.workload.name),
            scale.in_words(scale.to),
            listed(own.into_iter().map(ClusterName::to_string))
        ));
    }
    if !others.is_empty() {
        let others = listed(others.into_iter());
        sentences.push(format!("The same file also scales {others}."));
    }
    (!sentences.is_empty()).then(|| format!("{} {SCALE_ALONE}", sentences.join(" ")))
}

/// `a and b`, or the first names and the number of the others.
fn listed(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(MAX_NAMED);
    let more = (more > 0).then(|| format!("{more} more"));
    in_words(&Vec::from_iter(names.take(MAX_NAMED).chain(more)))
}
