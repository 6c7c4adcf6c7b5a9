//! Brings the verdict on each release to its commit, and a bad one to its pull request.
//!
//! Guarantees: the comment comes before the status, so a new leader that finds the status has nothing left to do.

use super::link::{ForgeFailure, Link, Retry, Work};
use crate::serve::live::Follower;
use crate::serve::releases::{self, Commits};
use regraft_api::ReleaseDocument;
use regraft_forge::release;
use regraft_forge::status::{Budget, State, Write};
use regraft_model::history::{Release, ReleaseVerdict};
use regraft_model::{ApplicationName, ClusterName, Revision, Seconds, Timestamp};
use regraft_process::clock;
use regraft_state::view::View;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(2);
/// An older release is no news. A canary may wait for a day.
const MAX_AGE: Seconds = Seconds(2 * 24 * 3600);

/// All that can change the verdicts of one application.
#[derive(Clone, Default, PartialEq)]
struct Progress {
    releases: BTreeMap<ClusterName, (u64, ReleaseVerdict)>,
    last_step_at: Option<Timestamp>,
}

/// What the forge has of one application.
#[derive(Default)]
struct Reported {
    progress: Progress,
    verdicts: BTreeMap<Revision, ReleaseVerdict>,
    retry: Retry,
}

pub(super) async fn run(link: &Link, mut follower: Follower, budget: &Mutex<Budget>) {
    if !link.settings.commit_status {
        return;
    }
    let mut reported: BTreeMap<ApplicationName, Reported> = BTreeMap::new();
    loop {
        let current = follower.read(|view| progress(link, view));
        reported.retain(|name, _| current.contains_key(name));
        let mut is_behind = false;
        for (name, progress) in current {
            let known = reported.entry(name.clone()).or_default();
            if known.progress != progress && known.retry.is_due() && !link.is_scarce() {
                match report(link, budget, &name, &progress, &mut known.verdicts).await {
                    Ok(()) => (known.progress, known.retry) = (progress.clone(), Retry::default()),
                    Err(failure) => known.retry.failed(failure),
                }
            }
            is_behind |= known.progress != progress;
        }
        link.report(
            Work::Verdicts,
            reported
                .values()
                .find_map(|known| known.retry.failure.as_ref()),
        );
        clock::pause(PERIOD).await;
        if !is_behind {
            follower.changed().await;
        }
    }
}

/// The first release of a target is mostly what regraft found there, and nobody waits for its verdict.
fn is_news(link: &Link, release: &Release) -> bool {
    release.number > 1
        && release.repository == link.repository.name
        && clock::now() < release.at.plus(MAX_AGE)
}

fn progress(link: &Link, view: &View) -> BTreeMap<ApplicationName, Progress> {
    let mut all: BTreeMap<_, Progress> = BTreeMap::new();
    for (key, status) in &view.statuses {
        if let Some(release) = status
            .release
            .as_ref()
            .filter(|release| is_news(link, release))
        {
            let progress = all.entry(key.application.clone()).or_default();
            progress
                .releases
                .insert(key.cluster.clone(), (release.number, release.result));
        }
    }
    for incident in view.incidents.values() {
        if let Some(progress) = all.get_mut(&incident.application) {
            progress.last_step_at = progress
                .last_step_at
                .max(incident.steps.last().map(|step| step.at));
        }
    }
    all
}

async fn report(
    link: &Link,
    budget: &Mutex<Budget>,
    name: &ApplicationName,
    progress: &Progress,
    known: &mut BTreeMap<Revision, ReleaseVerdict>,
) -> Result<(), ForgeFailure> {
    let unread = |error: String| ForgeFailure {
        error,
        next: "see `regraft status`; regraft retries",
        is_objection: false,
    };
    let clusters = Vec::from_iter(progress.releases.keys().cloned());
    let mut releases =
        releases::read(&link.member, name, &clusters).map_err(|error| unread(error.to_string()))?;
    let commits = Commits::of(&link.member, name)
        .await
        .ok_or_else(|| unread(format!("this member has not read {name} yet")))?;
    for own in releases.clusters.values_mut() {
        // The release before the news shows whether the first of them had a commit.
        let news = own.iter().rposition(|release| is_news(link, release));
        own.truncate(news.map_or(0, |last| last + 2));
    }
    let explained = commits.explain(&mut releases).await;
    let commit_of = |release: &Release| {
        releases
            .commits
            .get(release.credited())
            .map(|commit| commit.revision.clone())
    };
    for own in releases.clusters.values_mut() {
        // A range of versions brings a release without a commit. The last author is not to blame for it.
        let authored = own.windows(2).filter(|pair| {
            is_news(link, &pair[0])
                && commit_of(&pair[0]).is_some()
                && commit_of(&pair[0]) != commit_of(&pair[1])
        });
        *own = authored.map(|pair| pair[0].clone()).collect();
    }
    let mut verdicts = BTreeMap::new();
    for release in releases.documents() {
        let (commit, verdict) = (release.commit.revision.clone(), release.verdict);
        if known.get(&commit) != Some(&verdict) {
            let is_withdrawn = releases
                .clusters
                .values()
                .flatten()
                .any(|own| own.is_withdrawn && *releases.commit_of(own) == commit);
            tell(link, budget, name, release, is_withdrawn).await?;
        }
        verdicts.insert(commit, verdict);
    }
    *known = verdicts;
    explained.map_err(unread)
}

async fn tell(
    link: &Link,
    budget: &Mutex<Budget>,
    name: &ApplicationName,
    release: ReleaseDocument,
    is_withdrawn: bool,
) -> Result<(), ForgeFailure> {
    let (commit, branch) = (
        release.commit.revision.clone(),
        link.repository.branch.to_string(),
    );
    let incident = release
        .arrivals
        .iter()
        .find_map(|arrival| arrival.incident.as_ref());
    let mut status = release::status(name, &release);
    status.link = link.page(&incident.map_or_else(
        || format!("applications/{name}"),
        |id| format!("incidents/{id}"),
    ));
    let shown = link.shown(Work::Verdicts, &commit, &status).await?;
    let concerns_failure = status.state == State::Failure || shown == Some(State::Failure);
    // The arrival of a release in its next cluster does not take a success back. A withdrawn verdict does.
    let is_result = status.state == State::Success || (is_withdrawn && shown.is_some());
    if shown == Some(status.state) || !(concerns_failure || is_result) {
        return Ok(());
    }
    let mut commented = Ok(());
    if concerns_failure {
        let (name, branch, page) = (name.clone(), branch.clone(), status.link.clone());
        commented = link
            .call(Work::Verdicts, move |forge| {
                release::tell_author(forge, &branch, &name, &release, page.as_deref())
            })
            .await;
    }
    // A locked pull request must not keep the status back.
    if commented
        .as_ref()
        .err()
        .is_none_or(|failure| failure.is_objection)
    {
        link.set_status(Work::Verdicts, budget, branch, Write { commit, status })
            .await?;
    }
    commented
}
