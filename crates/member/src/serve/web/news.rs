//! Notifies open pages that something changed. One task does it for all of them.

use super::beat;
use super::viewers::{RepositoryReports, Viewers};
use crate::serve::live::Follower;
use crate::serve::member::Member;
use crate::serve::{admin, documents};
use regraft_model::id::IncidentId;
use regraft_model::incident::{Phase, Step};
use regraft_process::clock;
use regraft_state::view::View;
use regraft_web::{Changed, News};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Shortest time between two events: each makes every open page read again.
const INCIDENTS_PERIOD: Duration = Duration::from_millis(200);
/// The same for changes that concern no incident. A rollout changes targets all the time.
const OTHERS_PERIOD_MS: i64 = 1000;
/// Longest silence: proxies close quiet connections, and pages notice a dead one.
const BEAT_PERIOD_MS: i64 = 5000;
/// A lost majority or a new leader shows within this time.
const LOOK_PERIOD: Duration = Duration::from_millis(250);
/// How often the engine and the leader are asked about repositories.
const REPORTS_PERIOD: Duration = Duration::from_secs(5);

/// Enough of each incident to see that its story went on.
type Marks = BTreeMap<IncidentId, (Phase, Option<Step>)>;

/// Runs until the viewers are gone. It misses no change after the call.
pub(super) fn publish(
    member: Arc<Member>,
    viewers: Arc<Viewers>,
    follower: Follower,
) -> impl Future<Output = ()> {
    let known = follower.read(marks);
    async move {
        tokio::select! {
            () = beats(&member, &viewers) => {}
            () = changes(&viewers, follower, known) => {}
            () = reports(&member, &viewers) => {}
        }
    }
}

async fn beats(member: &Member, viewers: &Viewers) {
    let (mut last_sent, mut ticker) = (beat(member), clock::ticker(LOOK_PERIOD));
    loop {
        ticker.tick().await;
        let beat = beat(member);
        if viewers.are_gone(beat.now) {
            return;
        }
        let is_due = (beat.now.0 - last_sent.now.0).abs() >= BEAT_PERIOD_MS;
        if beat.stale != last_sent.stale {
            // The states of the targets follow the majority, although nothing was written.
            send(viewers, News::Changed(Arc::default()));
        }
        if is_due || (beat.stale, beat.leader) != (last_sent.stale, last_sent.leader) {
            send(viewers, News::Beat(beat));
            last_sent = beat;
        }
    }
}

async fn changes(viewers: &Viewers, mut follower: Follower, mut known: Marks) {
    let (mut sent_at_ms, mut is_held_back) = (0, false);
    loop {
        if !is_held_back {
            follower.changed().await;
        }
        let marks = follower.read(marks);
        let changed = marks.iter().filter(|(id, it)| known.get(id) != Some(it));
        let incidents: Vec<IncidentId> = changed.map(|(id, _)| id.clone()).collect();
        let now_ms = clock::now().0;
        is_held_back = incidents.is_empty() && (now_ms - sent_at_ms).abs() < OTHERS_PERIOD_MS;
        if !is_held_back {
            let new = incidents.iter().filter(|id| !known.contains_key(id));
            let rows = new.filter_map(|id| {
                viewers.read_all(|view, board| Some(board.row(view, view.incidents.get(id)?)))
            });
            let opened = rows.collect();
            let changed = Arc::new(Changed { incidents, opened });
            send(viewers, News::Changed(changed));
            sent_at_ms = now_ms;
        }
        known = marks;
        clock::pause(INCIDENTS_PERIOD).await;
    }
}

async fn reports(member: &Member, viewers: &Viewers) {
    let (mut last_sent, mut ticker) = (None, clock::ticker(REPORTS_PERIOD));
    loop {
        ticker.tick().await;
        let report = member.engine.report().await;
        let report = report.unwrap_or_default();
        let mut refused = documents::repositories(&View::default(), member, Some(&report));
        admin::leader::add_problems(member, &mut refused).await;
        refused.retain(|it| it.problem.is_some());
        let messages: Vec<String> = refused.iter().map(|it| it.message.clone()).collect();
        let found = (messages, report.problems.clone());
        let reports = Arc::new(RepositoryReports { report, refused });
        viewers.reports.send_replace(Some(reports));
        if last_sent.replace(found.clone()).unwrap_or_default() != found {
            send(viewers, News::Changed(Arc::default()));
        }
    }
}

fn marks(view: &View) -> Marks {
    let all = view.incidents.iter();
    all.map(|(id, it)| (id.clone(), (it.phase, it.steps.last().cloned())))
        .collect()
}

fn send(viewers: &Viewers, news: News) {
    // It fails only while no stream is open.
    let _ = viewers.news.send(news);
}
