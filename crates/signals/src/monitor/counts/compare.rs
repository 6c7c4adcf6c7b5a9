//! Finds the moment at which the counts of one service got worse, and says whether that goes on.
//!
//! The test is a generalised likelihood ratio over all moments. Its threshold grows with their number, so it may be read after
//! every scrape.

use super::points::{BASELINE_S, Bad, MIN_LOST, Point, Sum, baseline, earlier, newest, thirds};
use crate::monitor::users::{Doubtful, ExpectedProbes, share_of_users};
use libm::log;
use regraft_model::figures::percent;
use regraft_model::impact::{Impact, ImpactStage, Rejection};
use regraft_model::measure::{LONGEST_SCRAPE, STEPS_AN_INTERVAL};
use regraft_model::{Seconds, Timestamp};
use std::mem::discriminant;
use std::ops::Range;

/// The evidence, in nats, for a change at one given moment, and for its end.
const CHANGE_NATS: f64 = 7.0;
const END_NATS: f64 = 4.0;
/// The evidence that successes fell later than rejections rose.
const LATER_FALL_NATS: f64 = 5.0;
/// A fall is so much likelier within this time of a change of the service's route.
const REROUTED_NATS: f64 = 2.5;
const REROUTED_WITHIN: Seconds = Seconds(20);
/// The least decline: so many answers, and this share of all beyond the usual one.
const MIN_ANSWERS: f64 = 5.0;
const MIN_SHARE: f64 = 0.005;
/// Failures have ended after this time without them.
const QUIET_S: f64 = 60.0;
/// Three bursts that begin within this time of each other are one failure.
const MAX_PERIOD_S: f64 = 90.0;
/// The size of a decline is that of this last time.
pub(super) const RECENT_S: f64 = 120.0;
/// Most ended failures that a search looks behind.
const MAX_EPISODES: usize = 4;
/// Traffic changes by about this share within minutes, beyond chance.
const DRIFT: f64 = 0.08;
/// Traffic is lost if less than this share is left, of at least [`MIN_LOST`] expected requests.
pub(super) const LEFT: f64 = 0.1;
/// A smaller share of successes may be probes that were taken for users.
const MIN_SERVED: f64 = 0.02;
/// If a larger share of the added answers has only a class, no second counter has their status.
const MOSTLY_UNSPECIFIED: f64 = 0.75;
/// A queue has grown if it is longer by this than twice its usual peak.
const MIN_BACKLOG: f64 = 10.0;

/// A change for the worse that goes on.
#[derive(Clone, Debug)]
pub(super) struct Decline {
    pub(super) shape: Shape,
    /// It began between these two.
    pub(super) not_before: Timestamp,
    pub(super) since: Timestamp,
    /// When it had begun, if it had its present size from the start.
    pub(super) likely_since: Option<Timestamp>,
    /// It still went on then.
    pub(super) until: Timestamp,
    pub(super) share: f64,
    /// Whether each third of its time shows it.
    pub(super) is_steady: bool,
    /// Whether most of the missing answers never passed the proxy.
    pub(super) is_unrouted: bool,
    /// The status of most added bad answers, if they are rejections.
    pub(super) rejection: Option<Rejection>,
    /// Whether the bad answers may be harmless: most are redirects, or they began before the successes fell.
    pub(super) is_doubtful: bool,
    pub(super) evidence: String,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Shape {
    Failures,
    /// With the evidence that they take the place of successes, and do not come on top of them.
    Rejections {
        nats: f64,
        are_refusals: bool,
    },
    Loss,
    Backlog,
}

impl Shape {
    fn is_like(self, other: Self) -> bool {
        match (self, other) {
            (
                Self::Rejections {
                    are_refusals: one, ..
                },
                Self::Rejections {
                    are_refusals: other,
                    ..
                },
            ) => one == other,
            _ => discriminant(&self) == discriminant(&other),
        }
    }
}

/// Points with a higher share of bad answers than their baseline.
struct Rise<'a> {
    baseline: &'a [Point],
    points: &'a [Point],
    bad: Bad,
}

/// All that is wrong with the answers. `rerouted` has the times at which the service's routes may have changed.
pub(super) fn answers(points: &[Point], rerouted: &[Timestamp]) -> Vec<Decline> {
    let failures = Rise::find(points, |point| point.failed);
    let failures = failures.filter(|rise| rise.now().share() >= 2.0 * rise.before().share());
    let loss = loss(points);
    let rejected = |bad: Bad, are_refusals| {
        let mut rise = Rise::find(points, bad).filter(Rise::has_rejections)?;
        if failures.is_none() {
            rise.skip_failures(points);
        }
        let fall = rise.later_fall(rerouted).filter(|_| loss.is_none());
        rise.points = &rise.points[fall.unwrap_or(0)..];
        let mut decline = rise.decline(Shape::Rejections {
            nats: rise.replaces_successes(),
            are_refusals,
        });
        if fall.is_some() {
            // Some of the bad answers are meant for others, so only the successes give the size.
            let (now, usual) = (rise.now().good_rate(), rise.before().good_rate());
            decline.share = decline.share.min(1.0 - now / usual);
            let verb = rise.verb();
            decline.evidence =
                format!("requests {verb}: {now:.1} a second succeed, usually {usual:.1}");
            decline.is_doubtful = true;
        }
        Some(decline)
    };
    // Many usual redirects and 404s would hide a few refusals.
    let refusals = rejected(|point| point.failed + point.refused, true);
    // The success of a form is a redirect, so its failure leaves the first sum as it was.
    let mut rejections =
        rejected(|point| point.failed + point.turned_away(), false).or_else(|| {
            rejected(
                |point| point.failed + point.rejected + point.unrouted,
                false,
            )
        });
    // A crawler may have come first.
    if let Some((decline, loss)) = rejections.as_mut().zip(loss.as_ref())
        && decline.since < loss.not_before
    {
        (decline.not_before, decline.since) = (loss.not_before, loss.since);
    }
    let failures = failures.map(|rise| rise.decline(Shape::Failures));
    [failures, refusals, rejections, loss]
        .into_iter()
        .flatten()
        .collect()
}

/// Judges a decline that began in a restart by the other scrapes. The restart's own failures say nothing about its release.
pub(super) fn without_restart(
    points: &[Point],
    decline: Decline,
    restart: &Range<Timestamp>,
) -> Decline {
    let (during, others): (Vec<Point>, Vec<Point>) = points
        .iter()
        .partition(|point| point.at > restart.start && point.began() < restart.end);
    let Some(last) = during.last() else {
        return decline;
    };
    match answers(&others, &[])
        .into_iter()
        .find(|other| other.shape.is_like(decline.shape))
    {
        Some(later) if later.not_before > last.at => later,
        Some(_) => decline,
        None => Decline {
            is_steady: false,
            ..decline
        },
    }
}

/// Whether the newest points have far fewer failures than an impact. A confirmed one needs enough requests to end.
pub(super) fn have_failures_ended(points: &[Point], impact: &Impact) -> bool {
    let [now, usual] =
        [QUIET_S, BASELINE_S].map(|seconds| Sum::of(newest(points, seconds), |point| point.failed));
    let expected =
        f64::from(impact.size).max(usual.share()) * (usual.good + usual.bad) * now.seconds
            / usual.seconds.max(1.0);
    (expected >= MIN_ANSWERS || impact.stage != ImpactStage::Confirmed) && now.bad < LEFT * expected
}

/// Whether more of the newest requests fail than in the best earlier period. The time just before a release may have failed too.
pub(super) fn fails_above_baseline(points: &[Point]) -> bool {
    let failed: Bad = |point| (point.failed - point.bad_probes).max(0.0);
    let recent = newest(points, RECENT_S);
    let now = Sum::of(recent, failed);
    let mut earlier = &points[..points.len() - recent.len()];
    while let Some(period) = baseline(earlier) {
        let usual = Sum::of(period, failed);
        if now.exceeds(usual) >= CHANGE_NATS
            && now.share() >= (usual.share() + MIN_SHARE).max(2.0 * usual.share())
        {
            return true;
        }
        earlier = &earlier[..earlier.len() - period.len()];
    }
    false
}

/// Whether points that lack the time before an impact still show it, as after a takeover.
pub(super) fn continues(points: &[Point], impact: &Impact) -> bool {
    let before = points.partition_point(|point| Some(point.at) <= impact.not_before);
    let now = Sum::of(newest(points, RECENT_S), |point| {
        point.failed + point.turned_away()
    });
    impact.has_dated_errors()
        && baseline(&points[..before]).is_none()
        && now.share() > 0.75 * f64::from(impact.size)
}

/// The answers to users, and the successful ones. A proxy's own answers may be meant for any service.
pub(super) fn answers_to_users(points: &[Point], probes: ExpectedProbes) -> (f64, f64) {
    let sum = Sum::of(points, |point| {
        point.rejected + point.failed - point.bad_probes
    });
    let redirected = Sum::of(points, |point| point.redirected).bad;
    let doubtful = points.iter().map(|point| point.doubtful);
    let doubtful = doubtful.fold(Doubtful::default(), Doubtful::plus);
    let good = (sum.good + redirected - doubtful.explained(probes, sum.seconds)).max(0.0);
    (good + sum.bad.max(0.0), good)
}

/// The share of the newest answers that went to users.
pub(super) fn user_share(points: &[Point], probes: ExpectedProbes) -> f64 {
    let points = newest(points, RECENT_S);
    let all = Sum::of(points, |point| {
        point.rejected + point.failed + point.redirected
    });
    share_of_users(answers_to_users(points, probes).0, all.good + all.bad)
}

/// Whether an access rule or a rate limit may explain a decline. It lets other requests of users succeed. Until a whole scrape has
/// followed the onset, they are taken to.
pub(super) fn may_be_denial(points: &[Point], decline: &Decline, probes: ExpectedProbes) -> bool {
    if matches!(decline.rejection, None | Some(Rejection::Other)) {
        return false;
    }
    let points = newest(points, QUIET_S);
    let points = &points[points.partition_point(|point| point.began() < decline.since)..];
    let (all, good) = answers_to_users(points, probes);
    points.is_empty() || good >= (MIN_SERVED * all).max(1.0)
}

/// Successes that have stopped.
fn loss(points: &[Point]) -> Option<Decline> {
    let good = |points: &[Point]| Sum::of(points, |_| 0.0);
    let mean = good(points).good_rate();
    let start = 1 + points.iter().rposition(|point| {
        point.succeeded > 1.0 && good(&[*point]).good_rate() > 2.0 * LEFT * mean
    })?;
    let (last, now) = (points[start - 1], good(&points[start..]));
    // The end of a burst loses nothing.
    let usual = thirds(baseline(&points[..start])?)
        .map(|third| good(third).good_rate())
        .reduce(f64::min)?;
    let expected = usual * now.seconds;
    let next = points.get(start)?;
    (expected >= MIN_LOST && now.good < LEFT * expected).then(|| Decline {
        shape: Shape::Loss,
        not_before: last.began(),
        since: if next.is_unseen {
            next.at
        } else {
            earlier(last.at, -(3.0 + f64::from(next.succeeded)) / usual)
        },
        likely_since: None,
        until: points[points.len() - 1].at,
        share: 1.0 - now.good / expected,
        is_steady: true,
        is_unrouted: true,
        rejection: None,
        is_doubtful: false,
        evidence: format!(
            "{:.1} requests a second succeed, usually {usual:.1}",
            now.good_rate()
        ),
    })
}

/// A steady part of the requests that has not arrived since a moment, as if one of several hosts or paths were lost.
pub(super) fn partial_loss(points: &[Point], since: Timestamp) -> Option<Decline> {
    let (before, after) = points.split_at(points.partition_point(|point| point.at <= since));
    let (before, after) = (baseline(before)?, after.get(1..)?);
    // The proxy's own answers may be meant for any of its services.
    let all = |points: &[Point]| {
        Sum::of(points, |point| {
            point.failed + point.rejected + point.redirected
        })
    };
    let rate =
        |points: &[Point]| (all(points).good + all(points).bad) / all(points).seconds.max(1.0);
    let usual = thirds(before).map(rate).reduce(f64::min)?;
    let now = thirds(after)
        .chain([newest(after, QUIET_S)])
        .map(rate)
        .reduce(f64::max)?;
    let variance = usual / all(after).seconds.max(1.0) + DRIFT * usual * DRIFT * usual;
    let (until, lost) = (after.last()?.at, usual - now);
    (lost * lost.abs() > 2.0 * END_NATS * variance).then(|| Decline {
        shape: Shape::Loss,
        not_before: since,
        since,
        likely_since: None,
        until,
        share: lost / usual,
        is_steady: true,
        is_unrouted: true,
        rejection: None,
        is_doubtful: false,
        evidence: format!("{now:.1} requests a second arrive, usually {usual:.1}"),
    })
}

/// A queue that has left its usual lengths, and does not drain. A level one holds dead letters, unless it `may_be_full`.
pub(super) fn backlog(points: &[Point], may_be_full: bool) -> Option<Decline> {
    let peak = |points: &[Point]| {
        points
            .iter()
            .map(|point| f64::from(point.waiting))
            .fold(0.0, f64::max)
    };
    let last = points.last()?;
    // Dead letters stay for good.
    let floor = points.iter().map(|point| point.waiting).reduce(f32::min)?;
    let is_low = |point: &Point| point.waiting - floor <= (last.waiting - floor) / 20.0;
    let grows = |index: &usize| points[index - 1].waiting < points[*index].waiting;
    let start = 1 + (1..=points.iter().rposition(is_low)?).rfind(|index| !grows(index))?;
    let (usual, length) = (peak(baseline(&points[..start])?), f64::from(last.waiting));
    let first = points.get(start)?;
    let drains = length < 0.75 * peak(&points[start..])
        || (!may_be_full && last.waiting <= newest(points, RECENT_S)[0].waiting);
    (length >= 2.0 * usual - f64::from(floor) + MIN_BACKLOG && !drains).then(|| Decline {
        shape: Shape::Backlog,
        not_before: points[start - 1].began(),
        since: first.at,
        likely_since: None,
        until: last.at,
        share: 0.0,
        is_steady: thirds(&points[start..])
            .map(peak)
            .is_sorted_by(|earlier, later| earlier < later),
        is_unrouted: false,
        rejection: None,
        is_doubtful: false,
        evidence: format!("it reports {length:.0} waiting jobs, usually at most {usual:.0}"),
    })
}

impl<'a> Rise<'a> {
    /// A large failure that has ended must not hide a smaller one after it.
    fn find(mut all: &'a [Point], bad: Bad) -> Option<Self> {
        for _ in 0..MAX_EPISODES {
            if let Some(rise) = Self::at_best_split(all, bad) {
                return Some(rise);
            }
            let whole = Sum::of(all, bad);
            let stands_out = |point: &Point| Sum::of(&[*point], bad).exceeds(whole) >= CHANGE_NATS;
            all = &all[1 + all.iter().rposition(stands_out)?..];
        }
        None
    }

    fn at_best_split(all: &'a [Point], bad: Bad) -> Option<Self> {
        let (whole, mut before) = (Sum::of(all, bad), Sum::default());
        let splits = all.iter().map(|point| {
            let nats = whole.minus(before).exceeds(before);
            before = before.plus(point, bad);
            nats
        });
        let (start, _) = splits
            .enumerate()
            .filter(|(_, nats)| *nats > 0.0)
            .max_by(|one, other| one.1.total_cmp(&other.1))?;
        let mut rise = Self {
            baseline: baseline(&all[..start])?,
            points: &all[start..],
            bad,
        };
        rise.skip_recoveries();
        let (before, now) = (rise.before(), rise.now());
        let newest = rise.points.iter().rposition(|point| bad(point) > 0.0)?;
        let quiet_s = Sum::of(&rise.points[newest + 1..], bad).seconds;
        let is_significant = now.exceeds(before) >= CHANGE_NATS + log(all.len() as f64);
        let is_over =
            quiet_s > QUIET_S && quiet_s * now.bad / (now.seconds - quiet_s) > 2.0 * END_NATS;
        (is_significant
            && now.bad >= MIN_ANSWERS
            && now.share() >= before.share() + MIN_SHARE
            && !is_over)
            .then_some(rise)
    }

    /// Begins after the last stretch that was well. Failures before it, as those of a restart, are another matter.
    fn skip_recoveries(&mut self) {
        let (before, bad) = (self.before(), self.bad);
        let usual = (before.bad + 0.5) / (before.bad + before.good + 1.0);
        let raised = self.now().share().min(0.9).max(usual);
        let nats_for_well = |point: &Point| {
            f64::from(point.succeeded) * log((1.0 - usual) / (1.0 - raised))
                - f64::from(bad(point)) * log(raised / usual)
        };
        let (mut start, mut nats, mut bursts) = (0, 0.0, Vec::new());
        for (index, point) in self.points.iter().enumerate() {
            let own = nats_for_well(point);
            nats = f64::max(0.0, nats + own);
            if nats >= END_NATS + 2.0 * log((index + 1 - start) as f64)
                || (index == start && own >= 0.0)
            {
                bursts.extend((index > start).then_some(start));
                (start, nats) = (index + 1, 0.0);
            }
        }
        // Refusals that keep coming back are a limit for each minute. Bursts of a server's errors may be a slow rollout.
        let pause_s = |from: usize, to: usize| Sum::of(&self.points[from..to], bad).seconds;
        let series = bursts
            .chunk_by(|one, next| pause_s(*one, *next) <= MAX_PERIOD_S)
            .next_back();
        if let Some(&[first, _, .., last]) = series
            && pause_s(last, start) <= MAX_PERIOD_S
            && 2.0 * self.added(|point| point.refused) > self.added(bad)
        {
            start = first;
        }
        self.points = &self.points[start..];
    }

    /// Begins with the rejections, if they have followed an outage of server errors without a pause. They are a second fault.
    fn skip_failures(&mut self, all: &'a [Point]) {
        let alone: [Bad; 2] = [|point| point.refused, |point| point.turned_away()];
        let Some(own) = alone.into_iter().find_map(|bad| Self::find(all, bad)) else {
            return;
        };
        let earlier = &self.points[..self.points.len().saturating_sub(own.points.len())];
        let failed = Sum::of(earlier, |point| point.failed);
        if failed.seconds >= RECENT_S && 2.0 * failed.bad > Sum::of(earlier, self.bad).bad {
            self.points = own.points;
        }
    }

    fn before(&self) -> Sum {
        Sum::of(self.baseline, self.bad)
    }

    fn now(&self) -> Sum {
        Sum::of(self.points, self.bad)
    }

    /// The answers a second of one sort, beyond the usual ones.
    fn added(&self, sort: Bad) -> f64 {
        let [now, before] = [self.points, self.baseline].map(|points| Sum::of(points, sort));
        now.bad / now.seconds - before.bad / before.seconds
    }

    /// What happens to most of the added requests, for people.
    fn verb(&self) -> &'static str {
        if 2.0 * self.added(|point| point.failed + point.unanswered) >= self.added(self.bad) {
            "fail"
        } else {
            "are rejected"
        }
    }

    /// Two proxies may count the same answers. The one with the whole status knows better.
    fn rejection(&self) -> Rejection {
        let all = self.added(self.bad);
        let unspecified = self.added(|point| point.unspecified).max(0.0);
        if unspecified > (MOSTLY_UNSPECIFIED * all).max(0.0) {
            Rejection::Unspecified
        } else if 2.0 * self.added(|point| point.denied) > all - unspecified {
            Rejection::Denied
        } else {
            Rejection::Other
        }
    }

    fn has_rejections(&self) -> bool {
        let all = self.added(self.bad);
        all - self.added(|point| point.failed) > 0.1 * all.abs()
    }

    /// The first point with fewer successes, if they outlasted the first bad answers. Those were a crawler's, or the proxy's
    /// answers for another service.
    fn later_fall(&self, rerouted: &[Timestamp]) -> Option<usize> {
        let (usual, whole) = (self.before().good_rate(), self.now());
        let nats_for_fall = |sum: Sum| {
            let rate = sum.good_rate().clamp(f64::EPSILON, usual.max(f64::EPSILON));
            sum.good * log(rate / usual.max(rate)) + (usual - rate) * sum.seconds
        };
        let mut first = Sum::default();
        let splits = self.points.iter().enumerate().filter_map(|(index, point)| {
            first = first.plus(point, self.bad);
            // Only the service's own scrapes end a period.
            point.has_successes().then_some((index + 1, first))
        });
        let weighed = splits.map(|(at, first)| {
            let mut gaps_ms = rerouted
                .iter()
                .map(|time| self.points[at - 1].at.millis_since(*time));
            let is_rerouted =
                gaps_ms.any(|gap_ms| (-REROUTED_WITHIN.as_millis()..=0).contains(&gap_ms));
            let prior = if is_rerouted { REROUTED_NATS } else { 0.0 };
            (nats_for_fall(whole.minus(first)) + prior, at, first)
        });
        let (nats, at, first) = weighed.max_by(|one, other| one.0.total_cmp(&other.0))?;
        let rest = whole.minus(first);
        (nats >= nats_for_fall(whole) + LATER_FALL_NATS
            && usual - first.good_rate() < self.added(self.bad).min(usual) / 2.0
            && rest.good_rate() < (1.0 - 2.0 * DRIFT) * usual
            && rest.bad >= MIN_ANSWERS)
            .then_some(at)
    }

    /// The log-likelihood ratio of "successes fell by the added answers" to "they stayed".
    fn replaces_successes(&self) -> f64 {
        let (before, now) = (self.before(), self.now());
        let usual = before.good_rate();
        // A usual redirect, as after a form, is a success too.
        let lost = usual - now.good_rate() - self.added(|point| point.redirected).min(0.0);
        let added = self.added(self.bad).min(usual);
        let variance = usual / now.seconds + usual / before.seconds + DRIFT * usual * DRIFT * usual;
        // A crawler may add to a real loss.
        let by_itself = lost * lost.abs() / (2.0 * variance) - CHANGE_NATS;
        (added * (lost - added / 2.0) / variance).max(by_itself)
    }

    /// Several pods are scraped at different times, so their sum shows a step as a ramp, and its start later.
    fn with_ramp(&self, delay_s: f64) -> f64 {
        let step_s = self.points[0].step_s;
        let mut pairs = self.baseline.windows(2).take(4);
        let is_one_target = pairs.all(|pair| {
            pair[0].span_s > 2.0 * step_s && (pair[0].span_s - pair[1].span_s).abs() <= step_s
        });
        let longest_scrape_s =
            (LONGEST_SCRAPE.0 as f64).min(f64::from(step_s) * STEPS_AN_INTERVAL as f64);
        if is_one_target {
            delay_s
        } else {
            delay_s.max((2.0 * longest_scrape_s * delay_s).sqrt())
        }
    }

    /// The scrape that proves the rise, if the bad answers of the first one may be usual ones.
    fn late_proof(&self) -> Option<Timestamp> {
        let (before, mut sum) = (self.before(), Sum::default());
        let proof = self.points.iter().position(|point| {
            sum = sum.plus(point, self.bad);
            sum.exceeds(before) >= END_NATS
        })?;
        (proof > 0).then(|| {
            earlier(
                self.points[proof].at,
                f64::from(self.points[proof].span_s) / 2.0,
            )
        })
    }

    fn decline(&self, shape: Shape) -> Decline {
        let (before, now, bad) = (self.before(), self.now(), self.bad);
        let (first, rate) = (self.points[0], now.bad / now.seconds);
        // The number of bad answers in the first scrape says for how long they had come.
        let count = f64::from(bad(&first));
        let [least_s, most_s] =
            [-2.0, 2.0].map(|deviations| (count + deviations * (count.sqrt() + 0.5)) / rate);
        let (span_s, step_s) = (f64::from(first.span_s), f64::from(first.step_s));
        // So does the number of successes: the decline may have been larger at first.
        let well_s = f64::from(first.succeeded) / before.good_rate().max(f64::EPSILON);
        let last = *self
            .points
            .iter()
            .rfind(|point| bad(point) > 0.0)
            .unwrap_or(&first);
        let is_full = Sum::of(&[last], bad).share() >= 0.7 * now.share();
        let share = Sum::of(newest(self.points, RECENT_S), bad).share();
        let verb = if matches!(shape, Shape::Failures) {
            "fail"
        } else {
            self.verb()
        };
        Decline {
            shape,
            not_before: earlier(
                first.at,
                step_s + self.with_ramp(most_s.min(span_s + 3.0 / rate)),
            ),
            since: self
                .late_proof()
                .unwrap_or(earlier(first.at, least_s.min(span_s - well_s).max(0.0))),
            likely_since: self
                .late_proof()
                .is_none()
                .then(|| earlier(first.at, least_s.min(span_s))),
            until: if is_full { last.at } else { last.began() },
            share: (share - before.share()).max(0.0),
            is_steady: thirds(self.points)
                .all(|third| Sum::of(third, bad).share() >= before.share() + MIN_SHARE / 2.0),
            rejection: matches!(shape, Shape::Rejections { .. }).then(|| self.rejection()),
            is_doubtful: 2.0 * self.added(|point| point.redirected) > self.added(bad),
            is_unrouted: 2.0 * self.added(|point| point.unrouted) > self.added(bad),
            evidence: format!(
                "{} of requests {verb}, usually {}",
                percent(share),
                percent(before.share())
            ),
        }
    }
}
