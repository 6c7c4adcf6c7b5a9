//! The way from a member to one repository's forge: threads, pauses, the log and metrics.

use crate::serve::git::{self, Git};
use crate::serve::member::Member;
use crate::serve::probe::is_out_of_reach;
use regraft_config as config;
use regraft_engine::Probe;
use regraft_forge::status::{Budget, State, Status, Write};
use regraft_forge::{Error, Forge};
use regraft_model::Revision;
use regraft_model::time::Timestamp;
use regraft_model::words;
use regraft_process::{clock, failure};
use regraft_repo::{Credentials, Repository};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// The pause after a failure doubles from the first to the second.
const PAUSE_MS: (i64, i64) = (1000, 60_000);
/// How often a call that waits looks whether it may go.
const WAIT_PERIOD: Duration = Duration::from_millis(200);

words! {
    /// A loop of a repository, as the log and metrics name it.
    pub(super) enum Work {
        Proposals => "proposals",
        Statuses => "statuses",
        DryRuns => "dry_runs",
        Verdicts => "verdicts",
    }
}

/// One repository with a forge.
pub(super) struct Link {
    pub(super) member: Arc<Member>,
    pub(super) repository: config::Repository,
    pub(super) settings: config::Forge,
    pub(super) git: Git,
    /// Held while a thread uses the clone for reviews. A thread may outlast its term.
    review_clone: Arc<Mutex<()>>,
    forge: Arc<Forge>,
    /// The end of a rate limit.
    silent_until: Mutex<Timestamp>,
    failures: Mutex<BTreeMap<Work, ForgeFailure>>,
}

/// Why something failed, for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ForgeFailure {
    pub(super) error: String,
    pub(super) next: &'static str,
    /// Whether the forge would refuse this one request again.
    pub(super) is_objection: bool,
}

/// When something that failed is tried again.
#[derive(Debug, Default)]
pub(super) struct Retry {
    pub(super) failure: Option<ForgeFailure>,
    pause_ms: i64,
    again: Timestamp,
}

impl Link {
    pub(super) fn new(member: &Arc<Member>, repository: &config::Repository) -> Option<Self> {
        let settings = repository.forge.clone()?;
        Some(Self {
            git: member.git.get(&repository.name)?,
            member: Arc::clone(member),
            repository: repository.clone(),
            review_clone: Arc::default(),
            forge: Arc::new(settings.client()),
            settings,
            silent_until: Mutex::default(),
            failures: Mutex::default(),
        })
    }

    /// Whether regraft reads its `.regraft/`. It does not in a repository that it found through a deployer.
    pub(super) fn is_configured(&self) -> bool {
        self.member
            .config
            .repositories
            .iter()
            .any(|configured| configured.name == self.repository.name)
    }

    /// The address of a page of the dashboard, if people can reach it.
    pub(super) fn page(&self, path: &str) -> Option<String> {
        Some(
            self.member
                .config
                .dashboard
                .url
                .as_ref()?
                .join(path)
                .ok()?
                .into(),
        )
    }

    /// The state that the forge shows in the place of a status.
    pub(super) async fn shown(
        &self,
        work: Work,
        commit: &Revision,
        status: &Status,
    ) -> Result<Option<State>, ForgeFailure> {
        let commit = commit.clone();
        let all = self
            .call(work, move |forge| forge.statuses(&commit))
            .await?;
        Ok(all
            .into_iter()
            .find(|(context, _)| *context == status.context)
            .map(|(_, state)| state))
    }

    /// Writes a status once the budget pays for it.
    pub(super) async fn set_status(
        &self,
        work: Work,
        budget: &Mutex<Budget>,
        branch: String,
        write: Write,
    ) -> Result<(), ForgeFailure> {
        pay_for_status(budget).await;
        self.call(work, move |forge| {
            forge.set_status(&write.commit, &branch, &write.status)
        })
        .await
    }

    /// Whether only proposals should use what is left of the rate limit.
    pub(super) fn is_scarce(&self) -> bool {
        self.forge.is_scarce(clock::now())
    }

    /// Waits until this member leads and no rate limit holds.
    pub(super) async fn ready(&self) {
        while !self.member.leads() || clock::now() < *locked(&self.silent_until) {
            clock::pause(WAIT_PERIOD).await;
        }
    }

    /// Calls the forge, once it is [`Self::ready`].
    pub(super) async fn call<T: Send + 'static>(
        &self,
        work: Work,
        call: impl FnOnce(&Forge) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, ForgeFailure> {
        self.ready().await;
        let forge = Arc::clone(&self.forge);
        let answer = self.on_thread(move || call(&forge)).await?;
        answer.map_err(|error| {
            self.member
                .metrics
                .forge_failed(&self.repository.name, work.as_str());
            if is_out_of_reach(&error) && self.member.config.members.len() > 1 {
                let probe = Probe::GitHost(self.repository.name.clone());
                self.member.probes.request(probe);
            }
            let failure = ForgeFailure {
                error: failure::chain(&error),
                next: self.settings.next_action(&error),
                is_objection: error.is_objection(),
            };
            if let Some(until) = error.silence_until(clock::now()) {
                *locked(&self.silent_until) = until;
                // The loop's next call waits, perhaps before the loop reports.
                self.report(work, Some(&failure));
            }
            failure
        })
    }

    /// Runs blocking work on a new thread. A member that stops does not wait for it, so it must not hold the member.
    pub(super) async fn on_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ForgeFailure> {
        let (reply, answer) = oneshot::channel();
        let name = format!("forge-{}", self.repository.name);
        let failed = |error: String, next| ForgeFailure {
            error,
            next,
            is_objection: false,
        };
        clock::start_thread(name, move || drop(reply.send(work()))).map_err(|error| {
            failed(
                format!("cannot start a thread: {error}"),
                "raise the limit on threads (`ulimit -u`, or the container's PID limit)",
            )
        })?;
        let next = "please report this with the log";
        answer
            .await
            .map_err(|_| failed("a thread stopped without a result".to_owned(), next))
    }

    /// Runs blocking work in the clone for branches that nobody has reviewed. `action` follows "cannot" in a failure.
    pub(super) async fn in_review_clone<T: Send + 'static>(
        &self,
        action: String,
        work: impl FnOnce(&mut Repository) -> Result<T, regraft_repo::Error> + Send + 'static,
    ) -> Result<T, ForgeFailure> {
        let (config, clone) = (self.repository.clone(), Arc::clone(&self.review_clone));
        let folder = self.member.config.data_dir.join(git::REVIEW_CLONES);
        let done = self.on_thread(move || -> Result<T, regraft_repo::Error> {
            let _alone = locked(&clone);
            let mut repository = git::open(&config, &folder)?;
            repository.replace_credentials(Credentials::load(&config.credentials)?)?;
            work(&mut repository)
        });
        done.await?.map_err(|error| ForgeFailure {
            error: format!("cannot {action}: {}", failure::chain(&error)),
            next: error.next_action(),
            is_objection: false,
        })
    }

    /// Says how a loop does now. The log gets each failure once, and its end.
    pub(super) fn report(&self, work: Work, failure: Option<&ForgeFailure>) {
        let repository = &self.repository.name;
        self.member
            .metrics
            .forge_failing(repository, work.as_str(), failure.is_some());
        let mut failures = locked(&self.failures);
        match failure {
            Some(failure) if failures.get(&work) != Some(failure) => {
                let ForgeFailure { error, next, .. } = failure;
                tracing::warn!(%repository, %work, error, next, "requests to the Git host are failing");
                failures.insert(work, failure.clone());
            }
            None if failures.remove(&work).is_some() => {
                tracing::info!(%repository, %work, "requests to the Git host are succeeding again");
            }
            _ => {}
        }
    }

    /// Only the leader knows how a forge does.
    pub(super) fn forget_failures(&self) {
        for (work, _) in std::mem::take(&mut *locked(&self.failures)) {
            self.member
                .metrics
                .forge_failing(&self.repository.name, work.as_str(), false);
        }
    }
}

impl Retry {
    pub(super) fn is_due(&self) -> bool {
        // The clock may have been set back.
        !(1..=self.pause_ms).contains(&self.again.millis_since(clock::now()))
    }

    pub(super) fn failed(&mut self, failure: ForgeFailure) {
        self.pause_ms = (self.pause_ms * 2).clamp(PAUSE_MS.0, PAUSE_MS.1);
        self.again = Timestamp(clock::now().0 + self.pause_ms);
        self.failure = Some(failure);
    }

    pub(super) fn succeeded(&mut self) {
        *self = Self::default();
    }
}

/// Waits until the budget pays for one status.
pub(super) async fn pay_for_status(budget: &Mutex<Budget>) {
    while !locked(budget).spend(clock::now()) {
        clock::pause(WAIT_PERIOD).await;
    }
}

/// Each change under a lock is one step, so a panic leaves nothing half done.
pub(super) fn locked<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}
