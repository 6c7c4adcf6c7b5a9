//! The lists without entries in the member's configuration, and in `.regraft/` of its repositories.

use crate::serve::member::Member;
use regraft_api::{Check, CheckResult};
use regraft_model::Problem;
use regraft_render::EMPTY_LIST;

pub(super) async fn checks(member: &Member) -> Vec<Check> {
    let report = member.engine.report().await;
    let in_git = report.iter().flat_map(|report| &report.problems);
    let in_git = in_git.flat_map(|(repository, problems)| {
        let place = move |problem: &Problem| format!("{} in {repository}", problem.location);
        problems
            .iter()
            .map(move |problem| (place(problem), problem))
    });
    let own = member.config.warnings.iter();
    own.map(|problem| (problem.location.to_string(), problem))
        .chain(in_git)
        .filter(|(_, problem)| problem.reason == EMPTY_LIST)
        .map(|(place, problem)| {
            Check::problem(
                CheckResult::Warning,
                ("configuration", place),
                &problem.message,
                &problem.action,
            )
        })
        .collect()
}
