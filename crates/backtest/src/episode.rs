//! Replays the half hour around a disturbance scrape by scrape, as a member would have seen it.

use crate::findings::{Finding, Findings, decide};
use crate::screen::{STEP, Screen};
use crate::timeline::{Release, Timeline};
use crate::{Backtest, before};
use regraft_api::backtest::{PastAction, PastDecision};
use regraft_detect::logs::NewErrors;
use regraft_engine::LOOKS_AN_INTERVAL;
use regraft_engine::rerun::Rerun;
use regraft_model::measure::{Counted, Counts, STEPS_AN_INTERVAL, Series};
use regraft_model::{Issue, ObjectKey, Observation, Policy, Ratio, Seconds, TargetKey, Timestamp};
use regraft_remedy::{Disposition, Doubt, MANY_IN_CLUSTER, Outage, PrimeSuspect, Suspect};
use regraft_telemetry::Range;
use std::collections::BTreeSet;

/// An episode begins so long before the end of its first bad step, and ends so long after that and `confirmFor`.
const LEAD: Seconds = Seconds(1200);
const TAIL: Seconds = Seconds(480);
/// Its first reading is the baseline.
const BASELINE: Seconds = Seconds(600);
/// Below this confidence, the pods and logs that a backtest lacks would have decided.
const LIKELY: Ratio = Ratio::percent(80);

pub(crate) struct Episode<'a> {
    backtest: &'a Backtest,
    timelines: &'a [Timeline],
    /// Those of its range, in the order of their arrival.
    releases: Vec<(&'a Timeline, &'a Release)>,
    pub(crate) namespaces: BTreeSet<String>,
    pub(crate) range: Range,
}

impl<'a> Episode<'a> {
    /// One for each step in which something got worse that a recent release may have reached.
    pub(crate) fn all(
        backtest: &'a Backtest,
        timelines: &'a [Timeline],
        screen: &Screen,
    ) -> Vec<Self> {
        let releases = arrivals(timelines);
        let between = |from: Timestamp, to: Timestamp| {
            let [from, to] = [from, to]
                .map(|at| releases.partition_point(|(_, release)| release.arrival.at < at));
            &releases[from..to.max(from)]
        };
        let (disturbed, step) = (
            screen.disturbed(),
            Seconds((backtest.interval.0 / STEPS_AN_INTERVAL).max(1)),
        );
        let episode = |(&at, worse): (&Timestamp, &BTreeSet<String>)| {
            let (start, earlier) = (before(at, LEAD), between(before(at, LEAD), at));
            let confirm_for = earlier
                .iter()
                .filter(|(timeline, _)| backtest.reports(timeline))
                .map(|(timeline, _)| timeline.application.policy.confirm_for)
                .max()?;
            let end = at.plus(TAIL).plus(confirm_for).min(backtest.until);
            let changed = earlier
                .iter()
                .flat_map(|(_, release)| &release.changed)
                .map(|key| &key.namespace);
            let around = disturbed
                .range(start..=at.plus(STEP))
                .flat_map(|(_, namespaces)| namespaces);
            let episode = Self {
                backtest,
                timelines,
                releases: between(start, end).to_vec(),
                namespaces: changed.chain(around).cloned().collect(),
                range: Range {
                    start,
                    end,
                    step,
                    window: step,
                },
            };
            // A proxy's own errors may be meant for any service.
            let mut proxies = screen
                .proxies
                .iter()
                .filter_map(|proxy| proxy.split('/').next());
            let mut rerun = episode.begin();
            let mut reaches = |release| {
                episode.apply(&mut rerun, release);
                rerun.reaches(worse, &screen.proxies, at)
            };
            (proxies.any(|namespace| worse.contains(namespace)) || earlier.iter().any(&mut reaches))
                .then_some(episode)
        };
        disturbed.iter().filter_map(episode).collect()
    }

    /// Decides about the errors that a workload's new pods had logged by `now`.
    pub(crate) fn judge_errors(
        (backtest, timelines, screen): (&'a Backtest, &'a [Timeline], &Screen),
        (timeline, workload): (&Timeline, &ObjectKey),
        (errors, now): (NewErrors, Timestamp),
        findings: &mut Findings,
    ) {
        let start = before(now, LEAD).min(before(errors.since, BASELINE));
        let mut releases = arrivals(timelines);
        releases.retain(|(_, release)| (start..=now).contains(&release.arrival.at));
        let episode = Self {
            backtest,
            timelines,
            releases,
            namespaces: BTreeSet::new(),
            range: Range {
                start,
                end: now,
                step: STEP,
                window: STEP,
            },
        };
        let mut rerun = episode.begin();
        for release in &episode.releases {
            episode.apply(&mut rerun, release);
        }
        for outage in rerun.log(&episode.key(timeline), workload, errors) {
            episode.decide(&outage, now, screen, findings);
        }
    }

    pub(crate) fn judge(
        &self,
        series: &[Series<Counted>],
        screen: &Screen,
        findings: &mut Findings,
    ) {
        let (mut rerun, mut waiting) = (self.begin(), self.releases.iter().peekable());
        let interval = self.backtest.interval;
        let pace = Seconds(interval.0 / u64::from(LOOKS_AN_INTERVAL)).max(self.range.step);
        let (mut after, mut now) = (self.range.start, self.range.start.plus(BASELINE));
        while now <= self.range.end {
            while let Some(release) = waiting.next_if(|(_, release)| release.arrival.at <= now) {
                self.apply(&mut rerun, release);
            }
            for outage in rerun.count(self.counts(series, after, now)) {
                if outage.is_confirmed() && outage.pending_fix(now).is_none() {
                    self.decide(&outage, now, screen, findings);
                }
            }
            (after, now) = (before(now, interval), now.plus(pace));
        }
    }

    fn decide(
        &self,
        outage: &Outage,
        now: Timestamp,
        screen: &Screen,
        findings: &mut Findings,
    ) -> Option<()> {
        let (mut suspect, origin) = (outage.accused()?, &outage.origin);
        findings
            .accuses_first(outage, &suspect, now)
            .then_some(())?;
        let (timeline, release) = self.releases.iter().find(|(timeline, release)| {
            timeline.application.name == suspect.application
                && release.commit.revision == suspect.revision
        })?;
        if let Some(doubt) = outage.denial(&timeline.application.policy) {
            suspect.doubt.get_or_insert(doubt);
        }
        if began_later(outage, release) {
            suspect.is_contested = true;
            let text = "most failures began only after its rollout";
            let doubt = Doubt::new(Observation::ServedWell, text);
            suspect.doubt.get_or_insert(doubt);
        }
        // A member learns of failures far from a release by their rates, which a backtest does not read.
        let mut others = screen.failing_with(origin.impact.since);
        others.retain(|other| {
            outage
                .failing()
                .all(|failing| failing.workload.namespace != **other)
        });
        if others.len() >= MANY_IN_CLUSTER {
            suspect.is_contested = true;
            let text = format!(
                "requests began to fail in {} other namespaces too",
                others.len()
            );
            suspect.doubt = Some(Doubt::new(Observation::OneOfMany, text));
        }
        let (action, reason) = action(suspect, &timeline.application.policy);
        let impact = format!(
            "{}: {}",
            origin.workload.qualified_name(),
            origin.impact.evidence
        );
        let finding = Finding {
            decision: PastDecision {
                action,
                at: now,
                impact,
                reason,
            },
            end: screen
                .end_of(&origin.workload, origin.impact.since)
                .map(|end| before(end, STEP)..end),
            pods_fail_with: None,
        };
        findings.add(timeline, release, finding);
        Some(())
    }

    fn begin(&self) -> Rerun<'a> {
        let mut rerun = Rerun::new(self.backtest.interval);
        for timeline in self.timelines {
            let running = timeline
                .releases
                .iter()
                .rfind(|release| release.arrival.at < self.range.start);
            if let Some(release) = running.or(timeline.releases.first()) {
                rerun.add(
                    &self.key(timeline),
                    &timeline.application.policy,
                    &release.outline,
                );
            }
        }
        rerun
    }

    fn apply(&self, rerun: &mut Rerun<'a>, (timeline, release): &(&'a Timeline, &'a Release)) {
        rerun.apply(
            &self.key(timeline),
            &release.outline,
            (&release.commit.revision, release.arrival.at),
            release.arrival.in_effect,
        );
    }

    fn key(&self, timeline: &Timeline) -> TargetKey {
        TargetKey::new(&timeline.application.name, &self.backtest.cluster)
    }

    fn counts(&self, all: &[Series<Counted>], after: Timestamp, until: Timestamp) -> Counts {
        let cut = |series: &Series<Counted>| {
            let [from, to] =
                [after, until].map(|end| series.values.partition_point(|(at, _)| *at <= end));
            (from < to).then(|| Series {
                namespace: series.namespace.clone(),
                controller: series.controller.clone(),
                metric: series.metric.clone(),
                values: series.values[from..to].to_vec(),
            })
        };
        Counts {
            namespaces: self.namespaces.clone(),
            after,
            until,
            step: self.range.step,
            series: all.iter().filter_map(cut).collect(),
        }
    }
}

/// The releases of the period, in the order of their arrival.
pub(crate) fn arrivals(timelines: &[Timeline]) -> Vec<(&Timeline, &Release)> {
    let releases = timelines
        .iter()
        .flat_map(|timeline| std::iter::repeat(timeline).zip(timeline.releases.iter().skip(1)));
    let mut releases = Vec::from_iter(releases);
    releases.sort_by_key(|(_, release)| release.arrival.at);
    releases
}

/// A pod that stops answering its scrapes shows only the few failures of the restart before. Its callers date the real onset.
fn began_later(outage: &Outage, release: &Release) -> bool {
    let mut larger = outage
        .victims
        .iter()
        .map(|victim| &victim.impact)
        .filter(|impact| {
            impact.has_dated_errors()
                && impact.size > outage.origin.impact.size.times(Ratio::percent(200))
        });
    release
        .arrival
        .in_effect
        .is_some_and(|effect| larger.any(|impact| impact.not_before > Some(effect.until)))
}

fn action(suspect: PrimeSuspect, policy: &Policy) -> (PastAction, String) {
    let assessed = Suspect {
        doubts: suspect.doubt.iter().cloned().collect(),
        is_contested: suspect.is_contested,
        ..Suspect::with_confidence(Issue::BadRelease, suspect.confidence)
    };
    let action = match decide(assessed, policy) {
        Disposition::Revert => PastAction::Revert,
        Disposition::Propose(_) if suspect.confidence >= LIKELY => PastAction::Propose,
        _ => PastAction::Page,
    };
    let doubt = suspect
        .doubt
        .filter(|doubt| !suspect.reasons.contains(&doubt.text))
        .map(|doubt| format!(", but {}", doubt.text))
        .unwrap_or_default();
    (
        action,
        format!(
            "{}{doubt} (confidence {})",
            suspect.reasons,
            suspect.confidence.as_percent()
        ),
    )
}
