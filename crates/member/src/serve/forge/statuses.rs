//! Shows on the head of the tracked branch how its applications do. `regraft_forge::status` decides what to write.

use super::link::{ForgeFailure, Link, Retry, Work, locked};
use crate::serve::git::Loaded;
use crate::serve::live::Follower;
use futures::FutureExt as _;
use regraft_api::TargetStates;
use regraft_forge::status::{self, Board, Budget, Status, Verdict};
use regraft_model::id::TargetKey;
use regraft_process::clock;
use regraft_state::view::View;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Changes within this time are judged as one.
const PERIOD: Duration = Duration::from_secs(1);
/// Targets still report on the commit before for a moment. A head that lasts less gets no status.
const SETTLE_MS: i64 = 2000;
/// Writes before the applications are judged again.
const WRITES_MAX: usize = 10;

/// How the applications do at one head.
struct Judged {
    loaded: Arc<Loaded>,
    summary: Status,
    verdicts: Vec<Verdict>,
}

pub(super) async fn run(link: &Link, mut follower: Follower, budget: &Mutex<Budget>) {
    if !link.settings.commit_status || !link.is_configured() {
        return;
    }
    let (mut board, mut retry) = (Board::default(), Retry::default());
    let mut judged: Option<Judged> = None;
    loop {
        clock::pause(PERIOD).await;
        let Some(loaded) = link
            .git
            .loaded()
            .filter(|_| retry.is_due() && !link.is_scarce())
        else {
            continue;
        };
        let has_changed = follower.changed().now_or_never().is_some();
        if has_changed
            || judged
                .as_ref()
                .is_none_or(|it| !Arc::ptr_eq(&it.loaded, &loaded))
        {
            judged = follower.read(|view| judge(link, view, loaded));
        }
        let Some(judged) = &judged else {
            continue;
        };
        match write(link, &mut board, judged, budget).await {
            Ok(Calls::None) => {}
            Ok(Calls::Succeeded) => retry.succeeded(),
            Err(failure) => retry.failed(failure),
        }
        link.report(Work::Statuses, retry.failure.as_ref());
    }
}

/// Only a call shows that a forge works again.
enum Calls {
    None,
    Succeeded,
}

async fn write(
    link: &Link,
    board: &mut Board,
    judged: &Judged,
    budget: &Mutex<Budget>,
) -> Result<Calls, ForgeFailure> {
    let head = judged.loaded.revision.clone();
    let mut calls = Calls::None;
    if *board.head() != head {
        let commit = head.clone();
        let shown = link
            .call(Work::Statuses, move |forge| forge.statuses(&commit))
            .await?;
        board.turn_to(head, shown);
        calls = Calls::Succeeded;
    }
    for _ in 0..WRITES_MAX {
        let next = board.next(
            &judged.summary,
            &judged.verdicts,
            &mut locked(budget),
            clock::now(),
        );
        let Some(next) = next else {
            break;
        };
        let (write, branch) = (next.clone(), link.repository.branch.clone());
        let written = link.call(Work::Statuses, move |forge| {
            forge.set_status(&write.commit, branch.as_str(), &write.status)
        });
        let is_summary = next.commit == *board.head() && next.status.context == status::SUMMARY;
        match written.await {
            // One status that the forge objects to must not hold up the others. A token without the right fails at the
            // summary, which is retried.
            Err(failure) if failure.is_objection && !is_summary => {
                board.written(&next);
                return Err(failure);
            }
            Err(failure) => return Err(failure),
            Ok(()) => board.written(&next),
        }
        calls = Calls::Succeeded;
    }
    Ok(calls)
}

/// None until this member has loaded the recorded head, and that has settled.
fn judge(link: &Link, view: &View, loaded: Arc<Loaded>) -> Option<Judged> {
    let head = view.heads.get(&link.repository.name)?;
    if head.revision != loaded.revision || clock::now().millis_since(head.recorded_at) < SETTLE_MS {
        return None;
    }
    let applications = loaded
        .applications
        .iter()
        .filter(|it| !it.clusters.is_empty());
    let states = TargetStates::new(view);
    let verdicts = applications.map(|it| {
        let status = |cluster| view.statuses.get(&TargetKey::new(&it.name, cluster));
        let targets: Vec<_> = it
            .clusters
            .iter()
            .map(|cluster| (cluster, status(cluster)))
            .collect();
        let inputs = (&head.revision, it.inputs.as_ref());
        let mut verdict =
            status::verdict_by(&it.name, inputs, &targets, |status| states.of(&status.key));
        verdict.status.link = link.page(&format!("applications/{}", it.name));
        verdict
    });
    let verdicts: Vec<Verdict> = verdicts.collect();
    let mut summary = status::summary(&verdicts, loaded.problem.as_deref());
    summary.link = link.page("");
    Some(Judged {
        loaded,
        summary,
        verdicts,
    })
}
