//! Reviews people's pull requests, for mistakes, for their effect, and for versions that have failed.
//!
//! Expected flow: list the open pull requests; for each new head, [`files`] checks what it changes, [`clusters`] asks for
//! dry runs, and one comment or a commit status shows the result.
//! Guarantees: nobody has reviewed such a head. It comes only from a branch of the repository itself, into a clone of its
//! own. Its builds get no key. Only those of another tool's applications download, from where the configuration allows.
//! Its dry runs have the limits of the tracked branch, and write nothing.
//! One pull request is reviewed at a time.

mod clusters;
mod dry_run_status;
mod effects;
mod files;
#[cfg(test)]
mod tests;
mod versions;

use super::link::{ForgeFailure, Link, Retry, Work, locked};
use crate::serve::git;
use crate::serve::live::Follower;
use crate::serve::set_aside::{self, GitInput, Part, Reading};
use dry_run_status::DryRunStatus;
use effects::Difference;
use regraft_forge::Pull;
use regraft_forge::dry_run::Review;
use regraft_forge::status::{Budget, State};
use regraft_model::source::Revision;
use regraft_process::clock;
use regraft_process::failure;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use versions::VersionCheck;

/// How often the pull requests are listed: 360 of GitHub's 5,000 calls an hour.
const PERIOD: Duration = Duration::from_secs(10);
/// Reviews before the list is read again.
const REVIEWS_MAX: usize = 5;
/// Longest pause before a review is repeated that lacked a cluster or a download.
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
    /// When a review lacked something, and the pause until the next.
    interrupted: Option<(Instant, Duration)>,
    versions: Option<VersionCheck>,
    dry_run: Option<DryRunStatus>,
    retry: Retry,
}

pub(super) async fn run(link: &Link, follower: Follower, budget: &Mutex<Budget>) {
    let reviews_all = comments(link) || link.settings.dry_run_status;
    if !reviews_all && !link.settings.commit_status {
        return;
    }
    let mut reviewed: BTreeMap<u64, Reviewed> = BTreeMap::new();
    let mut listing = Retry::default();
    loop {
        let has_failed_one = reviewed
            .values()
            .flat_map(|known| &known.versions)
            .any(|check| check.shown == Some(State::Failure));
        let is_needed = reviews_all || has_failed_one || versions::is_exposed(link, &follower);
        if is_needed && listing.is_due() && !link.is_scarce() {
            let turn = locked(budget).turn_to_list(clock::now());
            clock::pause(
                Duration::from_millis(turn.millis_since(clock::now()).unsigned_abs()).min(AGAIN),
            )
            .await;
            let base = link.repository.branch.clone();
            match link
                .call(Work::DryRuns, move |forge| forge.open_pulls(base.as_str()))
                .await
            {
                Ok(pulls) => {
                    listing.succeeded();
                    review_some(link, &follower, budget, &pulls, &mut reviewed).await;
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

fn comments(link: &Link) -> bool {
    link.settings.dry_run_comments || link.settings.effect_comments
}

async fn review_some(
    link: &Link,
    follower: &Follower,
    budget: &Mutex<Budget>,
    pulls: &[Pull],
    reviewed: &mut BTreeMap<u64, Reviewed>,
) {
    reviewed.retain(|number, _| pulls.iter().any(|pull| pull.number == *number));
    let mut reviews = 0;
    for pull in pulls {
        let known = reviewed.entry(pull.number).or_default();
        if !known.retry.is_due() {
            continue;
        }
        let is_due = known.head != pull.head
            || known
                .interrupted
                .is_some_and(|(at, pause)| at.elapsed() >= pause);
        let mut outcome = Ok(());
        if is_due && reviews < REVIEWS_MAX {
            reviews += 1;
            outcome = known.review(link, follower, pull).await;
        }
        if let Some(check) = known
            .versions
            .as_mut()
            .filter(|_| link.settings.commit_status)
        {
            outcome = outcome.and(check.report(link, follower, budget, &pull.branch).await);
        }
        if let Some(status) = &mut known.dry_run {
            outcome = outcome.and(status.report(link, budget, &pull.branch).await);
        }
        match outcome {
            Ok(()) => known.retry.succeeded(),
            Err(failure) => known.retry.failed(failure),
        }
    }
}

impl Reviewed {
    /// A proposal of regraft's own gets no comment. It gets the statuses, which a branch may require. No cluster is asked
    /// about it, because a lost one would then hold up the repair.
    async fn review(
        &mut self,
        link: &Link,
        follower: &Follower,
        pull: &Pull,
    ) -> Result<(), ForgeFailure> {
        let mut coverage = Coverage::Final;
        if let Some(mut examined) = examine(link, follower, pull).await? {
            self.versions = Some(VersionCheck {
                commit: examined.review.head.clone(),
                versions: std::mem::take(&mut examined.versions),
                unchecked: examined.review.unchecked.len(),
                is_interrupted: examined.coverage == Coverage::Interrupted,
                shown: None,
            });
            let settings = &link.settings;
            let is_proposal = link
                .repository
                .branch_template
                .plan_of(&pull.branch)
                .is_some();
            // A cluster's refusal may quote a live object, so only `dryRunComments` puts it into the comment.
            let without_clusters = (!settings.dry_run_comments).then(|| examined.review.clone());
            if !is_proposal && (settings.dry_run_comments || settings.dry_run_status) {
                clusters::dry_run(link, follower, &mut examined).await;
            }
            coverage = examined.coverage;
            if settings.dry_run_status {
                self.dry_run = Some(DryRunStatus::new(&examined.review, coverage));
            }
            if comments(link) && !is_proposal {
                let review = without_clusters.unwrap_or(examined.review);
                comment(link, follower, pull.number, review, examined.differences).await?;
            }
        }
        let pause = self
            .interrupted
            .filter(|_| self.head == pull.head)
            .map_or(PERIOD, |(_, pause)| AGAIN.min(pause * 2));
        self.interrupted = (coverage == Coverage::Interrupted).then(|| (clock::instant(), pause));
        self.head = pull.head.clone();
        Ok(())
    }
}

async fn examine(
    link: &Link,
    follower: &Follower,
    pull: &Pull,
) -> Result<Option<files::Examined>, ForgeFailure> {
    let (config, branch, is_configured) = (
        link.repository.clone(),
        pull.branch.clone(),
        link.is_configured(),
    );
    let folder = link.member.config.data_dir.join(git::REVIEW_CLONES);
    let names: Vec<_> = follower.read(|view| {
        let followed = view
            .discovered
            .applications
            .values()
            .filter(|application| application.repository == config.name);
        followed
            .map(|application| application.name.clone())
            .collect()
    });
    let followed = link.member.engine.applications(names.clone()).await;
    if followed.len() < names.len() {
        return Err(ForgeFailure {
            error: "this member has not read the applications of Flux or Argo CD yet".to_owned(),
            next: "no action is needed; regraft will retry",
            is_objection: false,
        });
    }
    let (tracked, clone) = (link.git.clone(), Arc::clone(&link.review_clone));
    let reading = begin_reading(link, pull).await?;
    let examined = link.on_thread(move || {
        // The thread goes on if this member loses the lead.
        let _reading = reading;
        let _alone = locked(&clone);
        let mut repository = git::open(&config, &folder)?;
        repository.replace_credentials(regraft_repo::Credentials::load(&config.credentials)?)?;
        let scope = files::Scope {
            is_configured,
            followed: &followed,
            tracked_builds: tracked.builds(),
        };
        files::examine(
            &mut repository,
            &tracked.builds().without_keys(),
            &scope,
            &branch,
        )
    });
    examined.await?.map_err(|error| ForgeFailure {
        error: format!(
            "cannot review pull request {}: {}",
            pull.number,
            failure::chain(&error)
        ),
        next: error.next_action(),
        is_objection: false,
    })
}

/// Tells the other members before the review begins: if it kills this one, the next leader takes over within seconds.
async fn begin_reading(link: &Link, pull: &Pull) -> Result<Reading, ForgeFailure> {
    let input = GitInput {
        repository: link.repository.name.clone(),
        revision: pull.head.clone(),
        part: Part::PullRequest(pull.number),
    };
    set_aside::exchange(&link.member).await;
    let inputs = link.member.set_aside.clone();
    if let Some(error) = inputs.refusal(&input, clock::now()) {
        return Err(ForgeFailure {
            error,
            next: set_aside::NEXT,
            is_objection: false,
        });
    }
    let reading = link.on_thread(move || inputs.begin(input)).await?;
    set_aside::exchange(&link.member).await;
    Ok(reading)
}

async fn comment(
    link: &Link,
    follower: &Follower,
    number: u64,
    mut review: Review,
    differences: Vec<Difference>,
) -> Result<(), ForgeFailure> {
    review.shows_effects = link.settings.effect_comments;
    if review.shows_effects {
        review.effects = follower.read(|view| {
            differences
                .into_iter()
                .map(|difference| difference.with_callers(view))
                .collect()
        });
    }
    link.call(Work::DryRuns, move |forge| review.tell(forge, number))
        .await
}
