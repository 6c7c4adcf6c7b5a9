//! Reviews people's pull requests, and comments on those that would break something.
//!
//! Expected flow: list the open pull requests; for each new head, [`files`] checks what it changes, [`clusters`] asks for
//! dry runs, and one comment shows the result.
//! Guarantees: nobody has reviewed such a head. It comes only from a branch of the repository itself, into a clone of its
//! own. Its builds get no key and no new source. Its dry runs have the limits of the tracked branch, and write nothing.
//! One pull request is reviewed at a time.

mod clusters;
mod files;
#[cfg(test)]
mod tests;

use super::link::{ForgeFailure, Link, Retry, Work, locked};
use crate::serve::git;
use crate::serve::live::Follower;
use regraft_forge::Pull;
use regraft_model::source::Revision;
use regraft_process::clock;
use regraft_process::failure;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often the pull requests are listed: 360 of GitHub's 5,000 calls an hour.
const PERIOD: Duration = Duration::from_secs(10);
/// Reviews before the list is read again.
const REVIEWS_MAX: usize = 5;
/// Pause before a review is repeated that lacked a cluster or a download.
const AGAIN: Duration = Duration::from_secs(600);

/// Whether repeating a review may find more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Coverage {
    #[default]
    Final,
    Interrupted,
}

/// The last review of a pull request.
#[derive(Default)]
struct Reviewed {
    head: Revision,
    interrupted_at: Option<Instant>,
    retry: Retry,
}

pub(super) async fn run(link: &Link, follower: Follower) {
    if !link.settings.dry_run_comments {
        return;
    }
    let mut reviewed: BTreeMap<u64, Reviewed> = BTreeMap::new();
    let mut listing = Retry::default();
    loop {
        if listing.is_due() && !link.is_scarce() {
            let base = link.repository.branch.clone();
            match link
                .call(Work::DryRuns, move |forge| forge.open_pulls(base.as_str()))
                .await
            {
                Ok(pulls) => {
                    listing.succeeded();
                    review_some(link, &follower, &pulls, &mut reviewed).await;
                }
                Err(failure) => listing.failed(failure),
            }
            let mut retries =
                std::iter::once(&listing).chain(reviewed.values().map(|it| &it.retry));
            link.report(Work::DryRuns, retries.find_map(|it| it.failure.as_ref()));
        }
        clock::pause(PERIOD).await;
    }
}

async fn review_some(
    link: &Link,
    follower: &Follower,
    pulls: &[Pull],
    reviewed: &mut BTreeMap<u64, Reviewed>,
) {
    reviewed.retain(|number, _| pulls.iter().any(|it| it.number == *number));
    let is_due = |pull: &&Pull| {
        let is_again = |it: &Reviewed| {
            it.head != pull.head || it.interrupted_at.is_some_and(|at| at.elapsed() >= AGAIN)
        };
        let known = reviewed.get(&pull.number);
        link.repository
            .branch_template
            .plan_of(&pull.branch)
            .is_none()
            && known.is_none_or(|it| it.retry.is_due() && is_again(it))
    };
    let due: Vec<&Pull> = pulls.iter().filter(is_due).take(REVIEWS_MAX).collect();
    for pull in due {
        let outcome = review(link, follower, pull).await;
        let known = reviewed.entry(pull.number).or_default();
        match outcome {
            Ok(coverage) => {
                known.head = pull.head.clone();
                known.interrupted_at = (coverage == Coverage::Interrupted).then(clock::instant);
                known.retry.succeeded();
            }
            Err(failure) => known.retry.failed(failure),
        }
    }
}

async fn review(link: &Link, follower: &Follower, pull: &Pull) -> Result<Coverage, ForgeFailure> {
    let (config, branch, number) = (link.repository.clone(), pull.branch.clone(), pull.number);
    let folder = link.member.config.data_dir.join(git::REVIEW_CLONES);
    let (builds, clone) = (
        link.git.builds().without_keys(),
        Arc::clone(&link.review_clone),
    );
    let examined = link.on_thread(move || {
        let _alone = locked(&clone);
        let mut repository = git::open(&config, &folder)?;
        repository.replace_credentials(regraft_repo::Credentials::load(&config.credentials)?)?;
        files::examine(&mut repository, &builds, &branch)
    });
    let examined = examined.await?.map_err(|error| ForgeFailure {
        error: format!(
            "cannot review pull request {number}: {}",
            failure::chain(&error)
        ),
        next: error.next_action(),
        is_objection: false,
    })?;
    let Some(mut examined) = examined else {
        return Ok(Coverage::Final);
    };
    clusters::dry_run(link, follower, &mut examined).await;
    let (review, coverage) = (examined.review, examined.coverage);
    link.call(Work::DryRuns, move |forge| review.tell(forge, number))
        .await?;
    Ok(coverage)
}
