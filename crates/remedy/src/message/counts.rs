//! The message of a commit that scales the remaining clusters after the loss of one, or takes that back.

use super::subject::subject_in;
use super::{finish, in_words, list, paragraph};
use crate::case::Case;
use regraft_model::plan::{Action, Count, Rescale};
use regraft_model::text::counted;
use regraft_model::{ClusterName, Plan};
use std::collections::BTreeSet;

/// Most workloads that a message lists. The diff has all of them.
const MAX_LISTED: usize = 100;

pub(crate) fn write(case: &Case<'_>, plan: &Plan) -> String {
    let Action::Rescale(rescale) = &plan.action else {
        return String::new();
    };
    let lost = in_words(&Vec::from_iter(
        rescale.lost.iter().map(ClusterName::as_str),
    ));
    let remaining = BTreeSet::from_iter(
        rescale
            .counts
            .iter()
            .map(|count| count.target.cluster.as_str()),
    );
    let remaining = in_words(&Vec::from_iter(remaining));
    let (workloads, mut body) = (workloads(rescale), String::new());
    let descriptions = if rescale.is_raise() {
        let after = case.application.policy.scaling.back_after;
        let [is, its, has] = match rescale.lost.len() {
            1 => ["is", "its", "has"],
            _ => ["are", "their", "have"],
        };
        paragraph(
            &mut body,
            &format!(
                "regraft cannot reach {lost}, and expects {its} users in {remaining}. The new counts cover the usual load of the next hour."
            ),
        );
        list(&mut body, "This commit scales:", &lines(case, rescale));
        paragraph(
            &mut body,
            &format!(
                "regraft scales back {after} after {lost} {has} returned, or if the load has not come for that long. It moves no traffic."
            ),
        );
        vec![
            format!("scale up {workloads}, because {lost} {is} lost"),
            format!("scale up {workloads}"),
        ]
    } else {
        paragraph(
            &mut body,
            &format!(
                "The pods that regraft added in {remaining} for a lost cluster are no longer needed."
            ),
        );
        list(&mut body, "This commit scales:", &lines(case, rescale));
        vec![
            format!("scale {workloads} back after a failover"),
            format!("scale {workloads} back"),
        ]
    };
    finish(
        &subject_in("scale", "failover", &descriptions),
        body,
        &[],
        case,
        plan,
    )
}

/// The name of its only workload, or their number.
fn workloads(rescale: &Rescale) -> String {
    let all = BTreeSet::from_iter(rescale.counts.iter().map(|count| &count.scale.workload));
    match all.first() {
        Some(only) if all.len() == 1 => only.name.clone(),
        _ => counted(all.len(), "workload"),
    }
}

/// A line for each workload in each cluster, with its evidence.
fn lines(case: &Case<'_>, rescale: &Rescale) -> Vec<String> {
    let line = |counts: &[Count]| {
        let Count { target, scale, .. } = &counts[0];
        let mut line = counts[0].in_words();
        for other in &counts[1..] {
            line += &format!(
                ", and from {} to {}",
                other.scale.from,
                other.scale.in_words(other.scale.to)
            );
        }
        let mut notices = case
            .statuses
            .get(target)
            .into_iter()
            .flat_map(|status| &status.notices);
        if let Some(signal) =
            notices.find(|signal| signal.class.is_failover() && signal.workload == scale.workload)
        {
            line += &format!(": {}", signal.evidence);
            if counts
                .iter()
                .all(|count| count.scale.is_raise() && count.scale.to < signal.replicas)
            {
                line += &format!(
                    "; a limit allows fewer than the {} pods that it needs",
                    signal.replicas
                );
            }
        }
        line
    };
    let is_same = |one: &Count, other: &Count| {
        (&one.target, &one.scale.workload) == (&other.target, &other.scale.workload)
    };
    let mut lines = Vec::from_iter(rescale.counts.chunk_by(is_same).map(line));
    if lines.len() > MAX_LISTED {
        let more = lines.split_off(MAX_LISTED).len();
        lines.push(format!("and {more} more"));
    }
    lines
}
