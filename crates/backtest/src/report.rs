//! Sets regraft's decisions beside people's commits, and lists what the backtest could not see.

use crate::Backtest;
use crate::findings::{Finding, Findings};
use crate::pods::Pods;
use crate::rollout::ASSUMED_WITHIN;
use crate::screen::{MAX_LENGTH, Screen};
use crate::timeline::{Release, Timeline};
use regraft_api::backtest::{ClusterBacktest, PastAction, PastRelease, Reaction};
use regraft_model::text::{counted, redact};
use regraft_model::{ObjectKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// Most applications that one sentence names.
const MAX_NAMED: usize = 5;

pub(crate) fn of(
    backtest: &Backtest,
    timelines: &[Timeline],
    (screen, pods): (&Screen, &Pods),
    mut findings: Findings,
) -> ClusterBacktest {
    let mut report = ClusterBacktest {
        cluster: backtest.cluster.clone(),
        ..ClusterBacktest::default()
    };
    let (mut uncounted, mut undated) = (Vec::new(), Vec::new());
    let mut gaps: BTreeMap<&String, Vec<&str>> = BTreeMap::new();

    for timeline in timelines
        .iter()
        .filter(|timeline| backtest.reports(timeline))
    {
        let name = &timeline.application.name;
        if let Some(gap) = &timeline.gap {
            gaps.entry(gap).or_default().push(name.as_str());
        }
        let releases = timeline.releases.iter().enumerate().skip(1);
        for (index, release) in releases.filter(|(_, release)| release.commit.at <= backtest.until)
        {
            report.releases += 1;
            let finding = findings
                .releases
                .remove(&(name.clone(), release.commit.revision.clone()));
            report
                .findings
                .extend(row(timeline, index, finding, backtest.until));
            if !release
                .changed
                .iter()
                .any(|key| screen.has_counts(&key.namespace, release.arrival.at))
            {
                uncounted.push(name.as_str());
            } else if release.arrival.is_assumed() {
                undated.push(name.as_str());
            }
        }
    }
    report.findings.sort_by_key(|release| release.commit.at);
    let about = |names: &[&str], text: &str| {
        (!names.is_empty()).then(|| {
            format!(
                "{} ({}): {text}",
                counted(names.len(), "release"),
                some_of(names)
            )
        })
    };
    report.unseen.extend(about(
        &uncounted,
        "Prometheus has no request counters of that namespace and time",
    ));
    report.unseen.extend(about(&undated, &format!("no new pod shows the arrival, so regraft assumes it within {ASSUMED_WITHIN} of the commit")));
    report.unseen.extend(
        gaps.iter()
            .map(|(gap, names)| format!("{}: {}", some_of(names), redact(gap))),
    );
    if !pods.shows_failures {
        report
            .unseen
            .push("pods that could not start: Prometheus has no kube-state-metrics".to_owned());
    }
    report
}

/// None for a release that neither regraft nor people objected to.
fn row(
    timeline: &Timeline,
    index: usize,
    finding: Option<Finding>,
    until: Timestamp,
) -> Option<PastRelease> {
    let (release, ended_at) = (
        &timeline.releases[index],
        finding.as_ref().and_then(|finding| finding.ended_at),
    );
    let deadline = ended_at
        .unwrap_or_default()
        .max(release.arrival.at.plus(MAX_LENGTH));
    let later = timeline.releases[index + 1..]
        .iter()
        .take_while(|later| later.commit.at <= deadline);
    let later = Vec::from_iter(later.filter(|later| !later.changed.is_disjoint(&release.changed)));
    let revert = later
        .iter()
        .find(|later| restores(later, release, &timeline.releases[index - 1]));
    let fix = later
        .iter()
        .rfind(|later| Some(later.commit.at) <= ended_at);
    let (people, answer) = match (revert, ended_at.filter(|at| *at <= until), fix) {
        (Some(revert), ..) if revert.is_repair => (Reaction::Healed, Some(revert)),
        (Some(revert), ..) => (Reaction::Reverted, Some(revert)),
        (_, None, _) => (Reaction::Unresolved, None),
        (.., None) => (Reaction::NoCommit, None),
        (.., fix) => (Reaction::Fixed, fix),
    };
    // People scale up and down all day, and a second try of a release undoes its revert.
    let is_routine = release.changed.iter().all(ObjectKey::is_scale)
        || matches!(&timeline.releases[..index], [.., good, bad] if restores(release, bad, good));
    let regraft = finding.map(|finding| finding.decision);
    let repair = regraft
        .as_ref()
        .filter(|decision| decision.action != PastAction::Page && people != Reaction::Healed);
    let saved_ms = repair.zip(answer).map(|(repair, answer)| {
        answer
            .commit
            .at
            .min(ended_at.unwrap_or(deadline))
            .millis_since(repair.at)
            .max(0)
    });
    (regraft.is_some() || (revert.is_some() && !is_routine)).then(|| PastRelease {
        application: timeline.application.name.clone(),
        commit: release.commit.clone(),
        summary: release.summary.clone(),
        regraft,
        people,
        people_commit: answer.map(|answer| answer.commit.clone()),
        minutes_saved: saved_ms.map(|ms| ms / 60_000),
    })
}

fn restores(later: &Release, release: &Release, earlier: &Release) -> bool {
    release
        .changed
        .iter()
        .all(|key| later.outline.digests.get(key) == earlier.outline.digests.get(key))
}

fn some_of(names: &[&str]) -> String {
    let names = Vec::from_iter(BTreeSet::from_iter(names.iter().copied()));
    match names.split_at_checked(MAX_NAMED) {
        Some((named, rest @ [_, ..])) => format!("{}, and {} more", named.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
