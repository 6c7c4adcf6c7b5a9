//! Compares the answers of each service after a moment with those before it, scrape by scrape.
//!
//! ```text
//! Counts ──> points of each workload, by its pods and by its proxy ── compare ──> Decline ── releases nearby ──> Impact
//! ```
//!
//! Rates over minutes know the seasons, and blur an onset. Counts date it to seconds, and know only the last hour. So they find a
//! small decline only beside a release, and leave other server errors to the rates.
//! Guarantees: the restart of a release is never confirmed. An impact keeps its baseline until it ends, for at most a day.

mod compare;
mod points;
mod proxy;
#[cfg(test)]
mod tests;
mod trend;
mod unreached;

use super::rows::{by_workload, split_hash};
use super::users::ExpectedProbes;
use compare::{Decline, Shape};
use points::Point;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ObjectChange};
use regraft_model::measure::{Count, Counted, Counts, Series};
use regraft_model::{ObjectKey, Seconds, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How long points are kept, and how long with an impact.
const KEEP: Seconds = Seconds(3600);
const KEEP_WITH_IMPACT: Seconds = Seconds(24 * 3600);
/// Most points of one track. A long impact loses those in its middle.
const MAX_POINTS: usize = 2000;
/// Failures must outlast the start of new pods by this time.
const START_UP: Seconds = Seconds(20);
/// A release after the onset delays the confirmation by at most this time.
const LATER_RESTART: Seconds = Seconds(90);
/// A smaller share of requests counts only if it began with a release.
const NOTABLE_SHARE: f64 = 0.04;
/// Its first errors come within this time.
const FIRST_ERRORS: Seconds = Seconds(120);
/// An impact without new counts is forgotten after this time.
const STALE_FOR: Seconds = Seconds(900);
/// The evidence, in nats, that rejections have taken the place of successes: below this they are a crawler's.
const REFUTED: f64 = -3.0;
/// From this on, people hear of them in the hour after a release.
const LIKELY: f64 = 1.0;
/// From this on, they justify a push. Refusals that begin with a release only have to be likelier than not.
const CERTAIN: f64 = 2.5;
/// From this on, they count at any time.
const PROVEN: f64 = 7.0;

/// The counts of the workloads in one cluster.
#[derive(Debug, Default)]
pub struct Counters {
    tracks: BTreeMap<ObjectKey, [Track; 3]>,
    /// The proxies that report their own answers, as `namespace/name`.
    proxies: BTreeSet<String>,
}

/// What decides whether the decline of a workload counts.
pub struct CountContext<'a> {
    /// The workload's namespace.
    pub namespace: &'a str,
    /// How long an impact must last.
    pub confirm_for: Seconds,
    /// The recent changes near the workload.
    pub releases: &'a [NearbyChange],
    /// Whether it has reported failing requests.
    pub is_failing: bool,
    /// The impact for which an incident is open.
    pub blamed: Option<&'a Impact>,
    /// Whether its Service also leads to another workload, so that a proxy counts for neither.
    pub shares_address: bool,
    /// The requests that its pods get without any user.
    pub probes: ExpectedProbes,
}

/// A recent change that may reach a workload.
#[derive(Clone, Debug)]
pub struct NearbyChange {
    /// The change.
    pub change: ObjectChange,
    /// Since when its application has had ready pods; none while the first ones start.
    pub started_at: Option<Timestamp>,
}

/// Who measures a track.
#[derive(Clone, Copy, PartialEq, Eq)]
enum View {
    Pods,
    Proxy,
    Queue,
}

const VIEWS: [View; 3] = [View::Pods, View::Proxy, View::Queue];

#[derive(Debug, Default)]
struct Track {
    points: Vec<Point>,
    /// The end of the newest reading. Nothing was scraped between the last point and then.
    read_until: Timestamp,
    impact: Option<Impact>,
    /// The impact of its proxy's own answers on all services together. Only the busiest one reports it.
    proxy_impact: Option<Impact>,
    /// The known proxies that have passed its requests on. They stay, because a proxy drops the series of a broken route.
    proxies: BTreeSet<String>,
}

impl Counters {
    /// Replaces the known counts from the start of these on, and judges them. It forgets all workloads but these.
    pub fn take(&mut self, counts: &Counts, workloads: &BTreeMap<&ObjectKey, CountContext<'_>>) {
        self.tracks.retain(|key, _| workloads.contains_key(key));
        let mut own_answers: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for series in counts
            .series
            .iter()
            .filter(|series| View::of(series).is_none())
        {
            let proxy = format!("{}/{}", series.namespace, without_hash(&series.controller));
            own_answers.entry(proxy).or_default().push(series);
        }
        self.proxies.extend(own_answers.keys().cloned());
        let found = by_workload(&counts.series, workloads.keys().copied());
        for key in found.keys() {
            self.tracks.entry(ObjectKey::clone(key)).or_default();
        }
        let read = self
            .tracks
            .iter_mut()
            .filter(|(key, _)| counts.namespaces.contains(&key.namespace));
        for (key, tracks) in read {
            let (context, series) = (
                &workloads[key],
                found.get(key).map_or(&[][..], Vec::as_slice),
            );
            for (track, view) in tracks.iter_mut().zip(VIEWS) {
                let mut own = Vec::from_iter(
                    series
                        .iter()
                        .copied()
                        .filter(|series| View::of(series) == Some(view)),
                );
                if own.is_empty()
                    && (track.points.is_empty() || (view == View::Proxy && context.shares_address))
                {
                    *track = Track::default();
                    continue;
                }
                let proxies = match view {
                    View::Proxy => track.learn_proxies(&own, &self.proxies),
                    View::Pods | View::Queue => BTreeSet::new(),
                };
                // Without the series of a route, a proxy's own answers show that it is still scraped.
                own.extend(
                    proxies
                        .iter()
                        .filter_map(|proxy| own_answers.get(proxy))
                        .flatten(),
                );
                track.replace(counts, &own);
                if context.has_removed_any_of(&proxies) {
                    track.fill_silence(counts);
                }
                track.judge(view, context, &proxies);
            }
            let [pods, proxy, _] = tracks;
            if let Some(mut impact) = proxy.impact.take() {
                impact.is_unreached = unreached::are_pods_unreached(pods, proxy, &impact, context);
                proxy.impact = Some(impact);
            }
        }
        self.judge_proxies(counts, workloads);
    }

    /// The known proxies, as `namespace/name`.
    #[must_use]
    pub fn proxies(&self) -> &BTreeSet<String> {
        &self.proxies
    }

    /// The answers to a workload's users in a period of the last hour, and the successful ones. Of its pods and its proxy, the
    /// one that saw more counts.
    #[must_use]
    pub fn answers(
        &self,
        workload: &ObjectKey,
        period: &Range<Timestamp>,
        probes: ExpectedProbes,
    ) -> Option<(f64, f64)> {
        let tracks = self
            .tracks
            .get(workload)?
            .iter()
            .zip(VIEWS)
            .filter(|(_, view)| *view != View::Queue);
        let sums = tracks.filter_map(|(track, _)| {
            let [start, end] = [period.start, period.end]
                .map(|limit| track.points.partition_point(|point| point.at < limit));
            (start < end).then(|| compare::answers_to_users(&track.points[start..end], probes))
        });
        sums.max_by(|one, other| one.0.total_cmp(&other.0))
    }

    /// The last scrape of a workload's pods or its proxy, if the counts show that none has followed for longer than `patience`.
    #[must_use]
    pub fn unscraped_since(&self, workload: &ObjectKey, patience: Seconds) -> Option<Timestamp> {
        let tracks = self.tracks.get(workload)?.iter().zip(VIEWS);
        let (scraped_at, read_until) = tracks
            .filter(|(_, view)| *view != View::Queue)
            .filter_map(|(track, _)| Some((track.points.last()?.at, track.read_until)))
            .max()?;
        (scraped_at.plus(patience) < read_until).then_some(scraped_at)
    }

    /// Whether fresh counts show more server errors than usual, however few, and whenever they began.
    #[must_use]
    pub fn fails_above_baseline(
        &self,
        workload: &ObjectKey,
        now: Timestamp,
        patience: Seconds,
    ) -> bool {
        let mut tracks = self.tracks.get(workload).into_iter().flatten();
        tracks.any(|track| {
            let newest = track.points.last();
            newest.is_some_and(|point| super::is_fresh(point.at, now, patience))
                && compare::fails_above_baseline(&track.points)
        })
    }

    /// Whether any workload has counts.
    #[must_use]
    pub fn has_counts(&self) -> bool {
        !self.tracks.is_empty()
    }

    /// Whether the newest counts lack the errors that rates still show.
    #[must_use]
    pub fn show_end_of(&self, workload: &ObjectKey, impact: &Impact) -> bool {
        let tracks = self.tracks.get(workload).into_iter().flatten();
        let mut served = tracks
            .filter(|track| track.points.iter().any(Point::has_successes))
            .peekable();
        impact.kind == ImpactKind::Errors
            && served.peek().is_some()
            && served.all(|track| compare::have_failures_ended(&track.points, impact))
    }

    /// The kinds of impact that the counts of a workload would show, and those that they show.
    #[must_use]
    pub fn impact(
        &self,
        workload: &ObjectKey,
        now: Timestamp,
        patience: Seconds,
    ) -> super::ImpactReport {
        let mut report = super::ImpactReport::default();
        for (track, view) in self.tracks.get(workload).into_iter().flatten().zip(VIEWS) {
            let is_within = |span| {
                track
                    .points
                    .last()
                    .is_some_and(|point| super::is_fresh(point.at, now, span))
            };
            if !is_within(patience) {
                // Nothing shows its end, so it holds verification back, and asks for no repair.
                let stale = track.impacts().filter(|_| is_within(STALE_FOR));
                report.impacts.extend(stale.map(|impact| Impact {
                    stage: ImpactStage::Ending,
                    ..impact
                }));
                continue;
            }
            if view == View::Queue {
                report.watched.push(ImpactKind::StalledWork);
            } else if track.points.iter().any(Point::has_successes) {
                report
                    .watched
                    .extend([ImpactKind::Errors, ImpactKind::LostTraffic]);
            }
            report.impacts.extend(track.impacts());
        }
        report
    }
}

/// Adds the refusals beside server errors to their share, because users suffer from both.
fn with_refusals(mut impact: Impact, declines: &[Decline]) -> Impact {
    let has_both = |decline: &&Decline| {
        matches!(decline.shape, Shape::Rejections { are_refusals, .. } if are_refusals)
            && decline.share > f64::from(impact.size)
    };
    let are_server_errors = impact.kind == ImpactKind::Errors && impact.rejection.is_none();
    if let Some(both) = declines.iter().find(has_both).filter(|_| are_server_errors) {
        (impact.size, impact.evidence) = (both.share.into(), both.evidence.clone());
    }
    impact
}

fn without_hash(controller: &str) -> &str {
    split_hash(controller).map_or(controller, |(name, _)| name)
}

impl View {
    fn of(series: &Series<Counted>) -> Option<Self> {
        match series.metric.count {
            Count::Unrouted
            | Count::Blocked
            | Count::DeniedByProxy
            | Count::ClientErrorByProxy
            | Count::Unserved
            | Count::Passed => None,
            Count::Waiting => Some(Self::Queue),
            _ if series.service().is_some() => Some(Self::Proxy),
            _ => Some(Self::Pods),
        }
    }
}

impl Track {
    fn impacts(&self) -> impl Iterator<Item = Impact> {
        self.impact.iter().chain(&self.proxy_impact).cloned()
    }

    /// The proxies in front of its workload; all known ones, until a series names one of them.
    fn learn_proxies(
        &mut self,
        series: &[&Series<Counted>],
        known: &BTreeSet<String>,
    ) -> BTreeSet<String> {
        let named = series
            .iter()
            .filter_map(|series| known.get(without_hash(&series.metric.proxy)));
        self.proxies.extend(named.cloned());
        if self.proxies.is_empty() {
            known.clone()
        } else {
            self.proxies.clone()
        }
    }

    fn replace(&mut self, counts: &Counts, series: &[&Series<Counted>]) {
        let mut new: BTreeMap<Timestamp, Point> = BTreeMap::new();
        for series in series {
            for &(at, value) in &series.values {
                let point = new
                    .entry(at)
                    .or_insert_with(|| Point::empty(at, counts.step));
                point.add(&series.metric, value);
            }
        }
        self.read_until = counts.until;
        let keep = if self.impact.is_some() || self.proxy_impact.is_some() {
            KEEP_WITH_IMPACT
        } else {
            KEEP
        };
        self.points
            .retain(|point| point.at <= counts.after && counts.until <= point.at.plus(keep));
        for point in new.into_values() {
            self.points.push(point.following(&self.points));
        }
        if self.points.len() > MAX_POINTS {
            self.points
                .drain(MAX_POINTS / 2..self.points.len() - MAX_POINTS / 2);
        }
    }

    /// Nobody scrapes a proxy that is gone, and no request passes it.
    fn fill_silence(&mut self, counts: &Counts) {
        const SCRAPE: Seconds = Seconds(30);
        while let Some(last) = self
            .points
            .last()
            .filter(|last| last.at.plus(SCRAPE) <= counts.until)
        {
            self.points
                .push(Point::unseen(last.at.plus(SCRAPE), counts.step).following(&self.points));
        }
    }

    fn judge(&mut self, view: View, context: &CountContext<'_>, proxies: &BTreeSet<String>) {
        let mut declines = match view {
            View::Queue => {
                let may_be_full = self.impact.iter().any(|known| {
                    known.stage == ImpactStage::Confirmed
                        && context
                            .unverified()
                            .any(|change| change.coincides_with(known))
                });
                Vec::from_iter(compare::backlog(&self.points, may_be_full))
            }
            View::Pods | View::Proxy => {
                let dated = |decline| context.without_restart(&self.points, decline);
                let own = context
                    .reroutings()
                    .filter(|change| change.object.namespace == context.namespace);
                compare::answers(&self.points, &Vec::from_iter(own.map(|change| change.at)))
                    .into_iter()
                    .map(dated)
                    .collect()
            }
        };
        if view == View::Proxy {
            let known = self.impact.iter().filter(|known| {
                (known.kind, known.stage) == (ImpactKind::LostTraffic, ImpactStage::Confirmed)
            });
            let mut onsets = known
                .map(|known| (known.since, f64::from(known.size)))
                .chain(context.reroutings().map(|change| (change.at, 0.0)));
            // A smaller loss after a repair is the evening's.
            declines.extend(onsets.find_map(|(since, size)| {
                compare::partial_loss(&self.points, since)
                    .filter(|decline| decline.share >= 0.75 * size)
            }));
        }
        let user_share = compare::user_share(&self.points, context.probes);
        let impacts = declines.iter().filter_map(|decline| {
            let (known, nats) = (self.impact.as_ref(), context.nats_for_unrouted());
            let mut impact = context.impact_of(decline, user_share, known, nats)?;
            impact.is_unrouted = decline.is_unrouted && !proxies.is_empty();
            impact.is_denial = compare::may_be_denial(&self.points, decline, context.probes);
            impact.proxies.clone_from(proxies);
            if impact.has_dated_errors() {
                impact.trend = trend::since(&self.points, decline);
            }
            Some(impact)
        });
        // Of two equals the first counts: a server's error says more than a rejection.
        let found = impacts.rev().max_by_key(Impact::precedence);
        let found = found.map(|found| with_refusals(found, &declines));
        self.impact = found.or_else(|| {
            context
                .blamed
                .filter(|blamed| compare::continues(&self.points, blamed))
                .cloned()
        });
    }
}

impl CountContext<'_> {
    fn has_removed_any_of(&self, workloads: &BTreeSet<String>) -> bool {
        let mut changes = self.releases.iter().map(|release| &release.change);
        changes.any(|change| {
            change.cuts_off
                && change.object.kind != "Service"
                && workloads.contains(&change.object.qualified_name())
        })
    }

    /// Rare errors may begin with a pause.
    fn has_just_released(&self, impact: &Impact) -> bool {
        self.releases.iter().any(|release| {
            release.change.precedes(impact)
                && impact.not_before <= release.started_at.map(|at| at.plus(FIRST_ERRORS))
        })
    }

    fn unverified(&self) -> impl Iterator<Item = &ObjectChange> {
        let changes = self.releases.iter().map(|release| &release.change);
        changes.filter(|change| change.verification.is_none())
    }

    /// The changes that may keep requests from arriving.
    fn reroutings(&self) -> impl Iterator<Item = &ObjectChange> {
        self.unverified()
            .filter(|change| change.object.is_route() || change.object.may_be_part_of_route())
    }

    /// The evidence that a proxy's own answers need, since they may be meant for any of its services. A change of pods does not
    /// point to this one, and a change in another namespace hardly does.
    fn nats_for_unrouted(&self) -> f64 {
        let objects = self.releases.iter().map(|release| &release.change.object);
        let needed = objects.filter(|object| !object.reaches_pods());
        needed
            .map(|object| {
                if object.namespace == self.namespace {
                    REFUTED
                } else {
                    LIKELY
                }
            })
            .fold(PROVEN, f64::min)
    }

    fn without_restart(&self, points: &[Point], decline: Decline) -> Decline {
        match self.restart_at(&decline) {
            Some(restart) => compare::without_restart(points, decline, &restart),
            None => decline,
        }
    }

    /// The time around an onset in which a release had stopped its old pods, and had no new ones yet.
    fn restart_at(&self, decline: &Decline) -> Option<Range<Timestamp>> {
        let mut restarts = self.releases.iter().filter_map(|release| {
            let end = release.change.restarted_at().and(release.started_at)?;
            Some(release.change.at..end).filter(|restart| !restart.is_empty())
        });
        restarts.find(|restart| {
            restart.start <= decline.since.plus(ObjectChange::SLACK)
                && decline.not_before <= restart.end.plus(ObjectChange::SLACK)
        })
    }

    /// A later restart may continue the failures of an earlier one. In a busy cluster, that doubt must end.
    fn outlasts_restarts(&self, decline: &Decline, impact: &Impact) -> bool {
        let due = decline.since.plus(self.confirm_for);
        let matters = |change: &ObjectChange| {
            change.precedes(impact) || (change.at < due && decline.until < due.plus(LATER_RESTART))
        };
        let mut releases = self
            .releases
            .iter()
            .filter(|release| release.change.object.reaches_pods() && matters(&release.change));
        releases.all(|release| {
            release
                .started_at
                .is_some_and(|at| decline.until >= at.plus(START_UP))
        })
    }

    fn impact_of(
        &self,
        decline: &Decline,
        user_share: f64,
        known: Option<&Impact>,
        nats_for_unrouted: f64,
    ) -> Option<Impact> {
        let kind = match decline.shape {
            Shape::Failures | Shape::Rejections { .. } => ImpactKind::Errors,
            Shape::Loss => ImpactKind::LostTraffic,
            Shape::Backlog => ImpactKind::StalledWork,
        };
        let mut impact = Impact {
            size: decline.share.into(),
            rejection: decline.rejection,
            not_before: Some(decline.not_before),
            likely_since: decline
                .likely_since
                .filter(|likely| likely.plus(Impact::RESTART) < decline.since),
            ..Impact::new(
                kind,
                ImpactStage::Beginning,
                decline.since,
                decline.evidence.clone(),
            )
        };
        let coincides = self
            .releases
            .iter()
            .any(|release| release.change.coincides_with(&impact));
        if let Shape::Rejections { nats, are_refusals } = decline.shape {
            let was_certain = known.is_some_and(|known| {
                known.has_dated_errors() && known.stage == ImpactStage::Confirmed
            });
            let needed = if are_refusals && (coincides || was_certain) {
                0.0
            } else {
                CERTAIN
            };
            impact.is_uncertain = nats < needed || decline.is_doubtful;
        }
        // A revert ends the change, and must not end the impact with it.
        let was_confirmed = known.is_some_and(|known| {
            known.kind == kind
                && known.stage == ImpactStage::Confirmed
                && known.is_uncertain >= impact.is_uncertain
        });
        let has_release = was_confirmed || coincides;
        let is_watched = was_confirmed || self.is_failing || !self.releases.is_empty();
        let is_notable = match decline.shape {
            // Probes dilute refusals, which only counts show. Rates look after failures, and a crawler's 404s are no users'.
            Shape::Rejections {
                are_refusals: true, ..
            } => decline.share >= user_share * NOTABLE_SHARE,
            _ => decline.share >= NOTABLE_SHARE,
        };
        let counts = match decline.shape {
            Shape::Failures => {
                has_release || self.has_just_released(&impact) || (is_watched && is_notable)
            }
            Shape::Rejections { nats, .. } => {
                let needed = if decline.is_unrouted && !was_confirmed {
                    nats_for_unrouted
                } else if is_watched {
                    REFUTED
                } else {
                    PROVEN
                };
                is_notable && nats >= needed
            }
            Shape::Loss => has_release,
            Shape::Backlog => {
                has_release || self.unverified().any(|change| change.precedes(&impact))
            }
        };
        // The first reading may be a coarse one. It brings the workload into focus.
        let has_lasted = known.is_some()
            && decline.until >= decline.since.plus(self.confirm_for)
            && decline.is_steady;
        let is_likely = !matches!(decline.shape, Shape::Rejections { nats, .. } if nats < LIKELY);
        let goes_on = was_confirmed && known.is_some_and(|known| decline.not_before <= known.since);
        if goes_on
            || (has_lasted
                && self.outlasts_restarts(decline, &impact)
                && (has_release || is_likely))
        {
            impact.stage = ImpactStage::Confirmed;
        }
        counts.then_some(impact)
    }
}
