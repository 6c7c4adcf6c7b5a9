//! Git work of one repository, on threads of its own: libgit2 blocks, and a slow remote must delay no other. One thread talks
//! to the remote, one loads and builds new heads, and one or two read applications. A slow chart thus delays no fetch or push.

mod inputs;
mod lanes;
mod load;
mod loaded;
mod newest;
mod own_commits;
mod probe;
mod read;
mod release_changes;
mod reload;
mod replacements;
mod replay;
mod repositories;
mod searches;
mod trial_push;
mod work;
mod worker;

pub(super) use loaded::Loaded;
pub(super) use probe::Access;
pub(super) use regraft_manifests::Reader;
pub(super) use repositories::Repositories;
pub(super) use work::{BUSY, Work};

use super::engine::Engine;
use super::gate::Gate;
use super::metrics::{GitOperation, Metrics};
use super::set_aside::SetAside;
use regraft_api::ProblemDocument;
use regraft_config as config;
use regraft_manifests::Builds;
use regraft_model::config::Application;
use regraft_model::id::{BranchName, RepositoryName};
use regraft_model::plan::Edit;
use regraft_model::source::{Revision, SourceTree};
use regraft_process::clock;
use regraft_process::failure::{self, Exit, Failure};
use regraft_repo::{Credentials, Error, Repository};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use tokio::sync::oneshot;

/// Work that waits for one repository: a read of each of a thousand applications. A queue takes its room at once, so it holds boxes.
const QUEUE_WORK: usize = 1024;

/// The answer to work that panicked.
const PANICKED: &str = "regraft has a bug. Report it, with the panic from the member's log.";

/// Folder of the clones, below the data folder.
const CLONES: &str = "git";
/// The same for the clones that hold people's branches. No repository's name begins with a dot.
pub(super) const REVIEW_CLONES: &str = "git/.reviews";

/// A repository's queue.
#[derive(Clone)]
pub(super) struct Git {
    pub(super) config: Arc<config::Repository>,
    queue: mpsc::SyncSender<Box<Work>>,
    reads: lanes::Lane,
    obstacles: Obstacles,
    repository: Repository,
    builds: Arc<Builds>,
    loaded: LastLoad,
    own_commits: Arc<own_commits::OwnCommits>,
    release_changes: Arc<release_changes::ReleaseChanges>,
    replacements: Arc<replacements::Replacements>,
}

/// Present only if the repository has a forge.
type LastLoad = Option<Arc<Mutex<Option<Arc<Loaded>>>>>;

/// Why each operation failed when it was last tried.
type Obstacles = Arc<Mutex<BTreeMap<GitOperation, ProblemDocument>>>;

/// Whether a member is the one that asks remotes for their tips.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Asks {
    Remotes,
    Nobody,
}

/// What the threads of all repositories use.
#[derive(Clone)]
pub(super) struct Shared {
    pub(super) data_dir: std::path::PathBuf,
    pub(super) gate: Arc<Gate>,
    pub(super) engine: Engine,
    pub(super) metrics: Metrics,
    pub(super) builds: Arc<Builds>,
    pub(super) set_aside: SetAside,
}

/// Whether a repository's `.regraft/` counts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trusted {
    Configuration,
    Nothing,
}

/// Opens the local clone and starts its thread.
fn start(config: &config::Repository, trusted: Trusted, shared: &Shared) -> Result<Git, Failure> {
    let Shared {
        data_dir,
        gate,
        engine,
        metrics,
        builds,
        set_aside,
    } = shared.clone();
    let repository = open(config, &data_dir.join(CLONES))
        .map_err(|error| Failure::of(Exit::Usage, error.reason(), &error, error.next_action()))?;
    let (sender, queue) = mpsc::sync_channel::<Box<Work>>(QUEUE_WORK);
    let mut talker = Worker {
        role: Role::Talks,
        trusted,
        name: config.name.clone(),
        url: config.url.clone(),
        branch: config.branch.clone(),
        obstacles: Obstacles::default(),
        loaded: config.forge.as_ref().map(|_| Arc::default()),
        source: config.credentials.clone(),
        repository,
        has_proposals: false,
        incomplete: Arc::default(),
        heads: Arc::default(),
        previous: Arc::default(),
        wanted: Arc::default(),
        slow: lanes::SlowApplications::default(),
        gate,
        engine,
        metrics,
        builds,
        set_aside,
    };
    let mut loader = Worker {
        role: Role::Reads,
        ..talker.clone()
    };
    let mut lanes = lanes::Lanes::start(loader.clone())?;
    let git = Git {
        config: Arc::new(config.clone()),
        queue: sender,
        reads: lanes.usual.clone(),
        obstacles: Arc::clone(&talker.obstacles),
        repository: talker.repository.clone(),
        builds: Arc::clone(&talker.builds),
        own_commits: Arc::default(),
        replacements: Arc::default(),
        release_changes: Arc::default(),
        loaded: talker.loaded.clone(),
    };
    // The engine repeats its request while a load is slow. Each holds all applications, and only the newest counts.
    let (loads, loading) = newest::channel::<Work>();
    thread(format!("load-{}", config.name), move || {
        while let Some(work) = loader.next_load(&loading) {
            let _open = loader.repository.keep_open();
            loader.perform_read(work);
        }
    })?;
    thread(format!("git-{}", config.name), move || {
        for work in queue
            .iter()
            .map(|work| *work)
            .filter(|work| !work.is_abandoned())
        {
            let ensured = work.reads().map(|revision| talker.ensure(revision));
            match (ensured, work) {
                (Some(Ok(())), work @ Work::Load { .. }) => {
                    *talker.wanted() = work.reads().cloned();
                    loads.send(work);
                }
                (Some(Err(error)), Work::Load { revision, .. }) => {
                    talker.fail_load(revision, error)
                }
                (Some(Ok(())), work) => talker.hand_on(lanes.of(&work), work),
                (_, work) => talker.perform(work),
            }
        }
    })?;
    Ok(git)
}

fn thread(name: String, work: impl FnOnce() + Send + 'static) -> Result<(), Failure> {
    let started = clock::start_thread(name, work);
    started.map(drop).map_err(|error| {
        Failure::of(
            Exit::Failed,
            "NoThread",
            &error,
            "check the limit on threads (`ulimit -u`, or the container's PID limit)",
        )
    })
}

impl Git {
    /// Queues work; gives it back when there is no room.
    pub(super) fn ask(&self, work: Work) -> Result<(), Box<Work>> {
        self.queue
            .try_send(Box::new(work))
            .map_err(|error| match error {
                mpsc::TrySendError::Full(work) | mpsc::TrySendError::Disconnected(work) => work,
            })
    }

    /// Reads for a person. A revision that is already here waits for no fetch and no push.
    async fn query<T>(
        &self,
        work: impl FnOnce(oneshot::Sender<Result<T, String>>) -> Work,
    ) -> Result<T, String> {
        let (reply, answer) = oneshot::channel();
        let work = Box::new(work(reply));
        let (clone, revision) = (self.reader(), work.reads().cloned());
        let has = move || revision.is_some_and(|wanted| clone.has(&wanted).unwrap_or(false));
        let is_here = tokio::task::spawn_blocking(has).await.unwrap_or(false);
        let queue = if is_here { &self.reads } else { &self.queue };
        queue.try_send(work).map_err(|_| BUSY.to_owned())?;
        answer.await.map_err(|_| BUSY.to_owned())?
    }

    /// The clone, to read commits that are here on a thread of the caller's.
    pub(super) fn reader(&self) -> Repository {
        self.repository.clone()
    }

    pub(super) fn builds(&self) -> &Builds {
        &self.builds
    }

    /// The revision that was loaded last, if the repository has a forge.
    pub(super) fn loaded(&self) -> Option<Arc<Loaded>> {
        let loaded = self.loaded.as_ref()?.lock();
        loaded.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Why the repository cannot be read. That a remote is away is known only while its tip is asked for.
    pub(super) fn problem(&self, asks: Asks) -> Option<ProblemDocument> {
        let obstacles = self
            .obstacles
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let mut known = obstacles
            .iter()
            .filter(|(operation, _)| asks == Asks::Remotes || **operation != GitOperation::Fetch);
        known.next().map(|(_, problem)| problem.clone())
    }

    /// Whether the log has a line of ours about what this message says.
    pub(super) fn has_logged(&self, message: &str) -> bool {
        self.obstacles
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .values()
            .any(|problem| message.starts_with(&problem.message))
    }

    /// The unified diff of a plan's edits.
    pub(super) async fn diff_text(
        &self,
        parent: Revision,
        edits: Vec<Edit>,
    ) -> Result<String, String> {
        self.query(|reply| Work::DiffText {
            parent,
            edits,
            reply,
        })
        .await
    }

    /// The author and the message of a commit.
    pub(super) async fn about(&self, revision: Revision) -> Result<regraft_model::Commit, String> {
        self.query(|reply| Work::About { revision, reply }).await
    }

    /// A commit for people, with the link to its pull request.
    pub(super) fn document(&self, commit: regraft_model::Commit) -> regraft_api::CommitDocument {
        regraft_api::CommitDocument::on_host(commit, git_host(&self.config).as_ref())
    }

    /// The commit of the head's history whose id begins with a text.
    pub(super) async fn resolve(
        &self,
        start: String,
        head: Revision,
    ) -> Result<regraft_model::Commit, String> {
        self.query(|reply| Work::Resolve { start, head, reply })
            .await
    }

    /// The files of an application.
    pub(super) async fn files(
        &self,
        revision: Revision,
        application: Application,
    ) -> Result<SourceTree, String> {
        self.query(|reply| Work::Files {
            revision,
            application: Box::new(application),
            reply,
        })
        .await
    }
}

/// What a thread does with the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// It fetches and pushes.
    Talks,
    /// It reads revisions that are here.
    Reads,
}

#[derive(Clone)]
struct Worker {
    role: Role,
    trusted: Trusted,
    name: RepositoryName,
    url: String,
    branch: BranchName,
    obstacles: Obstacles,
    loaded: LastLoad,
    source: regraft_repo::CredentialsSource,
    repository: Repository,
    /// Whether the engine knows of branches for proposals.
    has_proposals: bool,
    /// The newest load, if it lacked a source.
    incomplete: Arc<Mutex<Option<reload::Incomplete>>>,
    heads: Arc<Mutex<read::Heads>>,
    previous: Arc<Mutex<Option<load::Previous>>>,
    wanted: Arc<Mutex<Option<Revision>>>,
    slow: lanes::SlowApplications,
    gate: Arc<Gate>,
    engine: Engine,
    metrics: Metrics,
    builds: Arc<Builds>,
    set_aside: SetAside,
}

/// The chain of causes as one sentence, before another one.
fn sentence(error: &Error) -> String {
    let chain = failure::chain(error);
    format!("{}.", chain.trim_end_matches('.'))
}

/// The web pages of a repository.
pub(super) fn git_host(config: &config::Repository) -> Option<regraft_api::GitHost> {
    match &config.forge {
        Some(forge) => forge.project.git_host(&config.url),
        None => regraft_api::GitHost::of_remote(&config.url, None),
    }
}

/// Opens a repository's clone in a folder of clones.
pub(super) fn open(config: &config::Repository, clones: &Path) -> Result<Repository, Error> {
    let folder = clones.join(config.name.as_str());
    let mut opened = regraft_repo::Config::new(
        config.name.clone(),
        config.url.clone(),
        config.branch.clone(),
        folder,
    );
    // The first exchange with the remote gets an issued token.
    if !config.credentials.is_issued() {
        opened.credentials = Credentials::load(&config.credentials)?;
    }
    opened.verifier = config.trust.verify.clone().map(|keys| keys as _);
    opened.signer = config.trust.sign.clone().map(|key| key as _);
    opened.certificate_authority = config.ca.clone();
    opened.author = config.identity();
    opened.message_template = config.message_template.clone();
    opened.branch_template = config.branch_template.clone();
    if let Some(folder) = &config.default_config {
        opened.default_config = folder.files.clone();
    }
    Repository::open(opened)
}
