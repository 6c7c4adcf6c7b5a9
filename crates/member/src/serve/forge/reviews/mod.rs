//! Reviews people's pull requests, for mistakes, for their effect, and for versions that have failed.
//!
//! Expected flow: list the open pull requests; for each new head, [`files`] checks what it changes, [`clusters`] asks for
//! dry runs, and one comment or a commit status shows the result. A merge queue waits for the same statuses on its own branches.
//! Guarantees: nobody has reviewed such a head. It comes only from a branch of the repository itself, into a clone of its
//! own. Its builds get no key. Only those of another tool's applications download, from where the configuration allows.
//! Its dry runs have the limits of the tracked branch, and write nothing.
//! One pull request is reviewed at a time.

mod clusters;
mod dry_run_status;
mod effects;
mod files;
mod shown;
#[cfg(test)]
mod tests;
mod versions;

use super::link::{ForgeFailure, Link, Retry, Work, locked};
use crate::serve::live::Follower;
use crate::serve::set_aside::{self, GitInput, Part, Reading};
use dry_run_status::DryRunStatus;
use effects::Difference;
use regraft_forge::dry_run::Review;
use regraft_forge::status::Budget;
use regraft_forge::{Candidate, Error, Forge, Kind};
use regraft_model::source::Revision;
use regraft_process::clock;
use shown::ShownStatus;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use versions::VersionCheck;

/// How often the pull requests and the merge queue are listed: 720 of GitHub's 5,000 calls an hour.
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

/// The pull request and the branch of a candidate.
type CandidateKey = (Option<u64>, String);

/// The last review of a candidate.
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
    let mut reviewed: BTreeMap<CandidateKey, Reviewed> = BTreeMap::new();
    let mut listing = Retry::default();
    let mut queue_listing = Retry::default();
    let has_queue = link.settings.project.kind == Kind::GitHub
        && (link.settings.commit_status || link.settings.dry_run_status);
    loop {
        let has_failed_one = reviewed
            .values()
            .flat_map(|known| &known.versions)
            .any(|check| check.shown.is_failure());
        let is_needed = reviews_all || has_failed_one || versions::is_exposed(link, &follower);
        if is_needed && listing.is_due() && !link.is_scarce() {
            if let Some(pulls) = list(link, budget, &mut listing, open_pulls).await {
                // The queue goes first, because it drops a pull request whose statuses come late.
                let mut candidates = Vec::new();
                if has_queue && queue_listing.is_due() {
                    let queued = list(link, budget, &mut queue_listing, Forge::merge_queue).await;
                    candidates = queued.unwrap_or_default();
                }
                candidates.extend(pulls);
                review_some(link, &follower, budget, &candidates, &mut reviewed).await;
            }
            let mut retries = [&listing, &queue_listing]
                .into_iter()
                .chain(reviewed.values().map(|it| &it.retry));
            link.report(Work::DryRuns, retries.find_map(|it| it.failure.as_ref()));
        }
        clock::pause(PERIOD).await;
    }
}

/// Lists candidates for the tracked branch, once it is this repository's turn. A failure goes into `retry`.
async fn list(
    link: &Link,
    budget: &Mutex<Budget>,
    retry: &mut Retry,
    call: impl FnOnce(&Forge, &str) -> Result<Vec<Candidate>, Error> + Send + 'static,
) -> Option<Vec<Candidate>> {
    let turn = locked(budget).turn_to_list(clock::now());
    let pause = Duration::from_millis(turn.millis_since(clock::now()).unsigned_abs());
    clock::pause(pause.min(AGAIN)).await;
    let base = link.repository.branch.clone();
    let listed = link.call(Work::DryRuns, move |forge| call(forge, base.as_str()));
    match listed.await {
        Ok(candidates) => {
            retry.succeeded();
            Some(candidates)
        }
        Err(failure) => {
            retry.failed(failure);
            None
        }
    }
}

fn open_pulls(forge: &Forge, base: &str) -> Result<Vec<Candidate>, Error> {
    let pulls = forge.open_pulls(base)?;
    Ok(pulls.into_iter().map(Candidate::from).collect())
}

fn comments(link: &Link) -> bool {
    link.settings.dry_run_comments || link.settings.effect_comments
}

async fn review_some(
    link: &Link,
    follower: &Follower,
    budget: &Mutex<Budget>,
    candidates: &[Candidate],
    reviewed: &mut BTreeMap<CandidateKey, Reviewed>,
) {
    reviewed.retain(|known, _| candidates.iter().any(|candidate| key(candidate) == *known));
    let mut reviews = 0;
    for candidate in candidates {
        let known = reviewed.entry(key(candidate)).or_default();
        if !known.retry.is_due() {
            continue;
        }
        let is_due = known.head != candidate.head
            || known
                .interrupted
                .is_some_and(|(at, pause)| at.elapsed() >= pause);
        let mut outcome = Ok(());
        if is_due && reviews < REVIEWS_MAX {
            reviews += 1;
            outcome = known.review(link, follower, candidate).await;
        }
        match outcome.and(known.report(link, follower, budget, candidate).await) {
            Ok(()) => known.retry.succeeded(),
            Err(failure) => known.retry.failed(failure),
        }
    }
}

fn key(candidate: &Candidate) -> CandidateKey {
    (candidate.pull, candidate.branch.clone())
}

impl Reviewed {
    /// Brings the statuses of the last review to the place where the forge looks for them now.
    async fn report(
        &mut self,
        link: &Link,
        follower: &Follower,
        budget: &Mutex<Budget>,
        candidate: &Candidate,
    ) -> Result<(), ForgeFailure> {
        let has_statuses = link.settings.commit_status || link.settings.dry_run_status;
        let Some(versions) = self.versions.as_mut().filter(|_| has_statuses) else {
            return Ok(());
        };
        let examined = Candidate {
            head: versions.commit.clone(),
            ..candidate.clone()
        };
        let target = link.call(Work::DryRuns, move |forge| forge.status_target(&examined));
        let Some(target) = target.await? else {
            return Ok(());
        };
        let mut outcome = Ok(());
        if link.settings.commit_status {
            outcome = versions.report(link, follower, budget, &target).await;
        }
        if let Some(status) = &mut self.dry_run {
            outcome = outcome.and(status.report(link, budget, &target).await);
        }
        outcome
    }

    /// A proposal of regraft's own gets no comment. It gets the statuses, which a branch may require. No cluster is asked
    /// about it, because a lost one would then hold up the repair. The same goes for a branch of the merge queue, which may
    /// also have commits from forks.
    async fn review(
        &mut self,
        link: &Link,
        follower: &Follower,
        candidate: &Candidate,
    ) -> Result<(), ForgeFailure> {
        let mut coverage = Coverage::Final;
        if let Some(mut examined) = examine(link, follower, candidate).await? {
            self.versions = Some(VersionCheck {
                commit: examined.review.head.clone(),
                versions: std::mem::take(&mut examined.versions),
                unchecked: examined.review.unchecked.len(),
                is_interrupted: examined.coverage == Coverage::Interrupted,
                shown: ShownStatus::default(),
            });
            let settings = &link.settings;
            let is_proposal = link
                .repository
                .branch_template
                .plan_of(&candidate.branch)
                .is_some();
            let persons_pull = candidate.pull.filter(|_| !is_proposal);
            // A cluster's refusal may quote a live object, so only `dryRunComments` puts it into the comment.
            let without_clusters = (!settings.dry_run_comments).then(|| examined.review.clone());
            if persons_pull.is_some() && (settings.dry_run_comments || settings.dry_run_status) {
                clusters::dry_run(link, follower, &mut examined).await;
            }
            if candidate.pull.is_none() {
                let skipped = "regraft does not dry-run commits in the merge queue";
                examined.review.unchecked.push(skipped.to_owned());
            }
            coverage = examined.coverage;
            if settings.dry_run_status {
                self.dry_run = Some(DryRunStatus::new(&examined.review, coverage));
            }
            if comments(link)
                && let Some(number) = persons_pull
            {
                let review = without_clusters.unwrap_or(examined.review);
                comment(link, follower, number, review, examined.differences).await?;
            }
        }
        let pause = self
            .interrupted
            .filter(|_| self.head == candidate.head)
            .map_or(PERIOD, |(_, pause)| AGAIN.min(pause * 2));
        self.interrupted = (coverage == Coverage::Interrupted).then(|| (clock::instant(), pause));
        self.head = candidate.head.clone();
        Ok(())
    }
}

async fn examine(
    link: &Link,
    follower: &Follower,
    candidate: &Candidate,
) -> Result<Option<files::Examined>, ForgeFailure> {
    let names: Vec<_> = follower.read(|view| {
        let followed = view
            .discovered
            .applications
            .values()
            .filter(|application| application.repository == link.repository.name);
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
    let action = match candidate.pull {
        Some(number) => format!("review pull request {number}"),
        None => format!("review {}", candidate.branch),
    };
    let tracked = link.git.clone();
    let branch = candidate.branch.clone();
    let is_configured = link.is_configured();
    let reading = begin_reading(link, candidate).await?;
    link.in_review_clone(action, move |repository| {
        // The thread goes on if this member loses the lead.
        let _reading = reading;
        let scope = files::Scope {
            is_configured,
            followed: &followed,
            tracked_builds: tracked.builds(),
        };
        files::examine(
            repository,
            &tracked.builds().without_keys(),
            &scope,
            &branch,
        )
    })
    .await
}

/// Tells the other members before the review begins: if it kills this one, the next leader takes over within seconds.
async fn begin_reading(link: &Link, candidate: &Candidate) -> Result<Reading, ForgeFailure> {
    let input = GitInput {
        repository: link.repository.name.clone(),
        revision: candidate.head.clone(),
        part: candidate.pull.map_or(Part::MergeQueue, Part::PullRequest),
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
