//! The counts of one service, scrape by scrape, and their sums.

use crate::monitor::users::Doubtful;
use libm::log;
use regraft_model::measure::{COUNTER_MEMORY, Count, Counted};
use regraft_model::probes::Requester;
use regraft_model::{Seconds, Timestamp};

/// The baseline is at most so long, and at least so long.
pub(super) const BASELINE_S: f64 = 600.0;
const MIN_BASELINE_S: f64 = 30.0;
/// Fewer requests than this say nothing about a change of traffic.
pub(super) const MIN_LOST: f64 = 25.0;

/// The increases up to one scrape.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Point {
    /// The scrape came within `step_s` before this.
    pub(super) at: Timestamp,
    pub(super) step_s: f32,
    /// The time since the previous scrape.
    pub(super) span_s: f32,
    pub(super) succeeded: f32,
    pub(super) rejected: f32,
    pub(super) redirected: f32,
    pub(super) failed: f32,
    pub(super) unrouted: f32,
    /// Those of the rejected and unrouted ones that a crawler seldom gets.
    pub(super) refused: f32,
    /// Those of the refused ones that were not rejected at all: the client gave up, or no service answered the proxy.
    pub(super) unanswered: f32,
    /// The successes of all services behind its proxies.
    pub(super) passed: f32,
    /// Those of the refused ones that got 401, 403 or 429.
    pub(super) denied: f32,
    /// Those of the rejected and unrouted ones whose counter has only the class 4xx.
    pub(super) unspecified: f32,
    pub(super) waiting: f32,
    /// Those of the successes and redirects that may be probes.
    pub(super) doubtful: Doubtful,
    /// Those of the rejections and failures whose path shows them to be probes.
    pub(super) bad_probes: f32,
    /// No scrape came, because the proxy is gone.
    pub(super) is_unseen: bool,
}

/// Picks the bad answers of a point.
pub(super) type Bad = fn(&Point) -> f32;

#[derive(Clone, Copy, Default)]
pub(super) struct Sum {
    pub(super) good: f64,
    pub(super) bad: f64,
    pub(super) seconds: f64,
}

impl Point {
    pub(super) fn empty(at: Timestamp, step: Seconds) -> Self {
        let step_s = step.0 as f32;
        Self {
            at,
            step_s,
            ..Self::default()
        }
    }

    pub(super) fn unseen(at: Timestamp, step: Seconds) -> Self {
        Self {
            is_unseen: true,
            ..Self::empty(at, step)
        }
    }

    pub(super) fn add(&mut self, counted: &Counted, value: f64) {
        let (count, value) = (counted.count, value.max(0.0) as f32);
        let is_unanswered = matches!(count, Count::Abandoned | Count::Unserved);
        if is_unanswered {
            self.unanswered += value;
        }
        if is_unanswered
            || matches!(
                count,
                Count::Refused | Count::Blocked | Count::ClientErrorByProxy
            )
        {
            self.refused += value;
        }
        if matches!(count, Count::Denied | Count::DeniedByProxy) {
            self.refused += value;
            self.denied += value;
        }
        if matches!(count, Count::ClientError | Count::ClientErrorByProxy) {
            self.unspecified += value;
        }
        match (count, counted.requester) {
            (Count::Succeeded, requester) => self.doubtful.add(requester, value),
            (Count::Redirected, requester) => self.doubtful.add_redirects(requester, value),
            (_, Requester::Probe) => self.bad_probes += value,
            _ => {}
        }
        *match count {
            Count::Succeeded => &mut self.succeeded,
            Count::Rejected
            | Count::ClientError
            | Count::Refused
            | Count::Abandoned
            | Count::Denied => &mut self.rejected,
            Count::Redirected => &mut self.redirected,
            Count::Failed => &mut self.failed,
            Count::Unrouted
            | Count::Blocked
            | Count::DeniedByProxy
            | Count::ClientErrorByProxy
            | Count::Unserved => &mut self.unrouted,
            Count::Passed => &mut self.passed,
            Count::Waiting => &mut self.waiting,
        } += value;
    }

    /// The first scrape after a long gap holds a counter's whole life, so it counts nothing. If only one pod was away, the size
    /// shows that.
    pub(super) fn following(self, earlier: &[Self]) -> Self {
        let [own, usual] = [&[self][..], newest(earlier, BASELINE_S)]
            .map(|points| Sum::of(points, |point| point.failed + point.rejected));
        let is_spike = own.good + own.bad > 2.0 * (usual.good + usual.bad) + MIN_LOST
            && usual.seconds >= BASELINE_S / 2.0;
        let previous = earlier
            .last()
            .filter(|previous| !is_spike || previous.span_s == 0.0);
        let Self {
            at,
            step_s,
            waiting,
            ..
        } = self;
        match previous.filter(|previous| at <= previous.at.plus(COUNTER_MEMORY)) {
            Some(previous) => Self {
                span_s: at.millis_since(previous.at) as f32 / 1000.0,
                ..self
            },
            None => Self {
                at,
                step_s,
                waiting,
                ..Self::default()
            },
        }
    }

    /// The same scrape as the proxy saw it, with the successes of all its services.
    pub(super) fn at_proxy(&self) -> Self {
        Self {
            succeeded: self.passed,
            redirected: 0.0,
            ..*self
        }
    }

    pub(super) fn has_successes(&self) -> bool {
        self.succeeded > 0.0
    }

    fn has_answers(&self) -> bool {
        self.succeeded + self.failed + self.rejected + self.redirected > 0.0
    }

    pub(super) fn turned_away(self) -> f32 {
        self.rejected + self.redirected + self.unrouted
    }

    pub(super) fn began(self) -> Timestamp {
        earlier(self.at, f64::from(self.span_s + self.step_s))
    }
}

impl Sum {
    pub(super) fn of(points: &[Point], bad: Bad) -> Self {
        points
            .iter()
            .fold(Self::default(), |sum, point| sum.plus(point, bad))
    }

    pub(super) fn plus(self, point: &Point, bad: Bad) -> Self {
        Self {
            good: self.good + f64::from(point.succeeded),
            bad: self.bad + f64::from(bad(point)),
            seconds: self.seconds + f64::from(point.span_s),
        }
    }

    pub(super) fn minus(self, part: Self) -> Self {
        Self {
            good: self.good - part.good,
            bad: self.bad - part.bad,
            seconds: self.seconds - part.seconds,
        }
    }

    pub(super) fn share(self) -> f64 {
        self.bad / (self.bad + self.good).max(1.0)
    }

    pub(super) fn good_rate(self) -> f64 {
        self.good / self.seconds.max(1.0)
    }

    /// The evidence, in nats, that its share of bad answers is higher than that of another sum.
    pub(super) fn exceeds(self, other: Self) -> f64 {
        let term = |count: f64| if count > 0.0 { count * log(count) } else { 0.0 };
        let likelihood = |good: f64, bad: f64| term(good) + term(bad) - term(good + bad);
        if self.share() <= other.share() {
            return 0.0;
        }
        likelihood(self.good, self.bad) + likelihood(other.good, other.bad)
            - likelihood(self.good + other.good, self.bad + other.bad)
    }
}

/// The time before a service's first answer is no part of its baseline. A proxy is scraped before its services get requests.
pub(super) fn baseline(before: &[Point]) -> Option<&[Point]> {
    let first = before.iter().position(Point::has_answers).unwrap_or(0);
    Some(newest(&before[first..], BASELINE_S))
        .filter(|points| Sum::of(points, |_| 0.0).seconds >= MIN_BASELINE_S)
}

pub(super) fn newest(points: &[Point], seconds: f64) -> &[Point] {
    let from = points.last().map(|last| earlier(last.at, seconds));
    &points[points.partition_point(|point| Some(point.at) <= from)..]
}

pub(super) fn thirds(points: &[Point]) -> impl Iterator<Item = &[Point]> {
    let all = (0..3).map(|third| &points[third * points.len() / 3..(third + 1) * points.len() / 3]);
    all.filter(|third| !third.is_empty())
}

pub(super) fn earlier(at: Timestamp, seconds: f64) -> Timestamp {
    Timestamp(at.0.saturating_sub((seconds * 1000.0) as i64))
}
