//! What all viewers share. It exists from the first request until a minute after the last.

use super::{Dashboard, beat, news, unreadable};
use crate::serve::live::Follower;
use crate::serve::rights::Rights;
use futures::FutureExt as _;
use regraft_api::{Board, ClusterDocument, ReportDocument, RepositoryDocument};
use regraft_model::time::Timestamp;
use regraft_process::clock;
use regraft_state::view::View;
use regraft_web::{News, Refusal};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{broadcast, watch};

/// People move between pages; reading the whole state again for each would be slow.
const KEPT_MS: i64 = 60_000;
/// News that wait for the slowest stream. One that falls behind must read everything again.
const NEWS_QUEUE: usize = 16;
/// Time for the engine's first report. A busy engine must not hold the first page up.
const REPORT_BOUND: Duration = Duration::from_millis(50);

/// Most parts of the state that are kept for teams until its next change.
const PARTS_MAX: usize = 32;

pub(super) struct Viewers {
    sorted: Mutex<Sorted>,
    asked_at_ms: AtomicI64,
    /// Whether the member lacked a majority at the last request.
    is_stale: AtomicBool,
    pub(super) news: broadcast::Sender<News>,
    pub(super) reports: watch::Sender<Option<Arc<RepositoryReports>>>,
    /// With the time at which the members were asked.
    pub(super) clusters: tokio::sync::Mutex<Option<(Timestamp, Vec<ClusterDocument>)>>,
}

struct Sorted {
    follower: Follower,
    /// Made when somebody asks, not at each change.
    board: Option<Board>,
    /// The same for the parts that people see, by the names of their teams. The whole state is copied only while it is stale.
    parts: BTreeMap<Option<Vec<String>>, (View, Board)>,
    /// Whether `parts` were made without a majority.
    are_parts_stale: bool,
}

/// What the engine and the leader know of repositories, beyond the state.
#[derive(Default)]
pub(super) struct RepositoryReports {
    pub(super) report: ReportDocument,
    /// The repositories whose newest commit the leader refuses.
    pub(super) refused: Vec<RepositoryDocument>,
}

impl Dashboard {
    /// The first caller reads the whole state. Others wait for it without blocking a thread.
    pub(super) async fn viewers(&self) -> Result<Arc<Viewers>, Refusal> {
        let mut known = self.viewers.lock().await;
        let now_ms = clock::now().0;
        let is_stale = beat(&self.member).stale;
        if let Some(viewers) = known.upgrade() {
            viewers.asked_at_ms.store(now_ms, Ordering::Relaxed);
            viewers.is_stale.store(is_stale, Ordering::Relaxed);
            return Ok(viewers);
        }
        let follower = self.member.follow().map_err(unreadable)?;
        let viewers = Arc::new(Viewers {
            sorted: Mutex::new(Sorted {
                follower: follower.clone(),
                board: None,
                parts: BTreeMap::new(),
                are_parts_stale: is_stale,
            }),
            asked_at_ms: AtomicI64::new(now_ms),
            is_stale: AtomicBool::new(is_stale),
            news: broadcast::Sender::new(NEWS_QUEUE),
            reports: watch::Sender::new(None),
            clusters: tokio::sync::Mutex::default(),
        });
        *known = Arc::downgrade(&viewers);
        let publishing = news::publish(Arc::clone(&self.member), Arc::clone(&viewers), follower);
        clock::start(self.stop.clone().run_until_cancelled_owned(publishing));
        Ok(viewers)
    }
}

impl Viewers {
    /// Reads a person's part of the state, and its order. Changes wait meanwhile, so `read` must not take long.
    pub(super) fn read<T>(&self, rights: &Rights, read: impl FnOnce(&View, &Board) -> T) -> T {
        self.read_part(Some(rights).filter(|rights| !rights.sees_all()), read)
    }

    /// Reads the whole state. No answer may quote it without a look at the person's rights.
    pub(super) fn read_all<T>(&self, read: impl FnOnce(&View, &Board) -> T) -> T {
        self.read_part(None, read)
    }

    fn read_part<T>(&self, rights: Option<&Rights>, read: impl FnOnce(&View, &Board) -> T) -> T {
        let mut sorted = self.sorted.lock().unwrap_or_else(PoisonError::into_inner);
        let Sorted {
            follower,
            board,
            parts,
            are_parts_stale,
        } = &mut *sorted;
        // Unconstrained: a task that has used up its turn would otherwise miss the change.
        let changed = tokio::task::unconstrained(follower.changed());
        if changed.now_or_never().is_some() {
            *board = None;
            parts.clear();
        }
        let is_stale = self.is_stale.load(Ordering::Relaxed);
        if std::mem::replace(are_parts_stale, is_stale) != is_stale {
            parts.clear();
        }
        if rights.is_none() && !is_stale {
            return follower.read(|view| read(view, board.get_or_insert_with(|| Board::of(view))));
        }
        let teams = rights.map(Rights::team_names);
        if parts.len() >= PARTS_MAX && !parts.contains_key(&teams) {
            parts.pop_first();
        }
        let (view, board) = parts.entry(teams).or_insert_with(|| {
            let mut view = follower.read(View::clone);
            view.is_stale = is_stale;
            if let Some(rights) = rights {
                rights.restrict(&mut view);
            }
            let board = Board::of(&view);
            (view, board)
        });
        read(view, board)
    }

    pub(super) async fn reports(&self) -> Arc<RepositoryReports> {
        let mut reports = self.reports.subscribe();
        let known = tokio::time::timeout(REPORT_BOUND, reports.wait_for(Option::is_some)).await;
        let known = known.ok().and_then(Result::ok);
        known.and_then(|it| it.clone()).unwrap_or_default()
    }

    pub(super) fn are_gone(&self, now: Timestamp) -> bool {
        let asked_at = Timestamp(self.asked_at_ms.load(Ordering::Relaxed));
        self.news.receiver_count() == 0 && now.millis_since(asked_at) > KEPT_MS
    }
}
