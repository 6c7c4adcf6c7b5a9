//! The coverage of each application, and the registries that other tools' applications take their charts from.

use crate::serve::member::Member;
use regraft_api::{Check, CheckResult, Coverage, RepairLevel};
use regraft_model::sources::{NOT_ALLOWED, Source};
use regraft_model::text::counted;
use regraft_state::view::View;
use std::collections::BTreeMap;
use std::time::Duration;

/// Most applications in one answer, those with the least coverage first.
const MAX_APPLICATIONS: usize = 3000;
/// Most registries that are tried, each on a thread.
const MAX_REGISTRIES: usize = 64;
/// Time for one registry. The command line waits 30 s for all checks.
const REGISTRY_BOUND: Duration = Duration::from_secs(24);

pub(super) fn applications(view: &View) -> Vec<Check> {
    let applications = BTreeMap::from_iter(view.fleets().flat_map(|fleet| &fleet.applications));
    let mut all = Vec::from_iter(view.statuses.iter().filter_map(|(key, status)| {
        Some((
            key,
            Coverage::in_view(view, applications.get(&key.application)?, status),
        ))
    }));
    all.sort_by_cached_key(|(_, coverage)| {
        (
            coverage.reverts,
            coverage.adjusts,
            coverage.notices.clone(),
            coverage.next.clone(),
        )
    });
    let mut checks = Vec::from_iter(all.iter().take(MAX_APPLICATIONS).map(|(key, coverage)| {
        let result = if coverage.adjusts == RepairLevel::Page || coverage.notices.is_empty() {
            CheckResult::Warning
        } else {
            CheckResult::Ok
        };
        Check::problem(
            result,
            ("coverage", key),
            coverage.to_string(),
            &coverage.next,
        )
    }));
    if let Some(more @ 1..) = all.len().checked_sub(MAX_APPLICATIONS) {
        checks.push(Check::ok(
            "coverage",
            "others",
            format!(
                "`regraft get applications -o json` shows the coverage of {more} more applications"
            ),
        ));
    }
    checks
}

/// Downloads one chart of each registry.
pub(super) async fn registries(member: &Member) -> Vec<Check> {
    let mut by_url = BTreeMap::new();
    for source in member.engine.downloads().await.unwrap_or_default() {
        let (Source::Chart { url, .. } | Source::Git { url, .. }) = &source;
        by_url.entry(url.clone()).or_insert((source, 0)).1 += 1;
    }
    for (url, source) in member.git.builds().fetcher.asked() {
        by_url.entry(url).or_insert((source, 0));
    }
    let tries = by_url
        .into_iter()
        .take(MAX_REGISTRIES)
        .map(async |(url, (first, users))| {
            let fetcher = member.git.builds().fetcher.clone();
            let tried = tokio::time::timeout(
                REGISTRY_BOUND,
                tokio::task::spawn_blocking(move || fetcher.try_source(&first)),
            );
            let users = match users {
                0 => "a dependency, a base or an earlier revision".to_owned(),
                _ => counted(users, "application"),
            };
            let failed = |why: String| {
                Check::problem(
                    CheckResult::Failed,
                    ("source", &url),
                    why,
                    "check the URL, and its entry under `sources` in regraft.yaml",
                )
            };
            match tried.await {
                Ok(Ok(Ok(()))) => Check::ok(
                    "source",
                    &url,
                    format!("regraft can download from this source, which it needs for {users}"),
                ),
                Ok(Ok(Err(problem))) if problem.reason == NOT_ALLOWED => Check::problem(
                    CheckResult::Warning,
                    ("source", &url),
                    format!("regraft is not allowed to download from this source, so it cannot build {users}"),
                    problem.action,
                ),
                Ok(Ok(Err(problem))) => Check::problem(
                    CheckResult::Failed,
                    ("source", &url),
                    problem.message,
                    problem.action,
                ),
                _ => failed(format!(
                    "it did not answer within {} s",
                    REGISTRY_BOUND.as_secs()
                )),
            }
        });
    futures::future::join_all(tries).await
}
