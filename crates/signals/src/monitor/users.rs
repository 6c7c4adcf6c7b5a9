//! The requests of a workload's users: all requests, less probes and scrapes.
//!
//! Guarantees: only requests that did not fail are subtracted by estimate, so an estimate never hides a failure. In doubt, a
//! request is a probe. Baselines and the measured share of errors keep the probes, because an estimate that is too high would turn
//! an evening into lost traffic, and steady errors into an outage.

use super::Monitor;
use super::rows::Row;
use regraft_model::measure::Metric;
use regraft_model::probes::{ProbeRates, Requester};
use regraft_model::{ObjectKey, Timestamp};
use std::collections::VecDeque;
use std::ops::Range;

/// Pods come and go between two readings, and the kubelet probes a new pod more often.
const MARGIN: f64 = 1.25;
/// Labels that show this share of the expected probes show all of them.
const SHOWN_SHARE: f64 = 0.75;
/// The least share of users. At zero, no harm would be small enough to end an impact.
const MIN_USER_SHARE: f64 = 0.025;
/// Most changes of a workload's probes that are kept. A rollout makes one for each reading.
const MAX_CHANGES: usize = 32;

/// The probes and scrapes a second that a workload's pods get.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ExpectedProbes {
    usual: f64,
    other: f64,
    scrapes: f64,
}

/// The probes of a workload since each change of its pods, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct ProbeHistory(VecDeque<(Timestamp, ProbeRates)>);

/// The successful requests that users may not have sent, by their [`Requester`].
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Doubtful {
    probes: f32,
    with_path: f32,
    without_path: f32,
    at_sidecar: f32,
    /// The redirects among all of them.
    redirects: f32,
}

impl Monitor {
    /// The mean probes of a workload in a period; none before its first live reading.
    #[must_use]
    pub fn probes(
        &self,
        workload: &ObjectKey,
        period: &Range<Timestamp>,
    ) -> Option<ExpectedProbes> {
        self.services.get(workload)?.probes.mean(period)
    }

    /// The requests a second of a workload's users, and the successful ones, if they were measured in this period.
    #[must_use]
    pub fn user_rates(
        &self,
        workload: &ObjectKey,
        period: &Range<Timestamp>,
        expected: ExpectedProbes,
    ) -> Option<(f64, f64)> {
        let (at, row, _) = self.services.get(workload)?.last.as_ref()?;
        user_rates(row, expected).filter(|_| period.contains(at))
    }
}

/// The share of a row's requests that users have sent.
pub(super) fn user_share(row: &Row, expected: ExpectedProbes) -> f64 {
    let both = user_rates(row, expected).zip(row.number(Metric::Requests));
    both.map_or(1.0, |((users, _), all)| share_of_users(users, all))
}

pub(super) fn share_of_users(users: f64, all: f64) -> f64 {
    if all > 0.0 {
        (users / all).clamp(MIN_USER_SHARE, 1.0)
    } else {
        1.0
    }
}

fn user_rates(row: &Row, expected: ExpectedProbes) -> Option<(f64, f64)> {
    let errors = row.number(Metric::Errors).unwrap_or_default();
    let successes = row.number(Metric::Requests)? - errors;
    let rate = |requester: Requester| {
        let value = requester.metric().and_then(|metric| row.number(metric));
        value.unwrap_or_default() as f32
    };
    let doubtful = Doubtful {
        probes: rate(Requester::Probe),
        with_path: rate(Requester::UserOrProbe),
        without_path: rate(Requester::Anyone),
        at_sidecar: rate(Requester::UserOrScraper),
        redirects: 0.0,
    };
    let successes = (successes - doubtful.explained(expected, 1.0)).max(0.0);
    Some((errors + successes, successes))
}

impl Doubtful {
    pub(super) fn add(&mut self, requester: Requester, successes: f32) {
        *match requester {
            Requester::User => return,
            Requester::UserOrScraper => &mut self.at_sidecar,
            Requester::UserOrProbe => &mut self.with_path,
            Requester::Anyone => &mut self.without_path,
            Requester::Probe => &mut self.probes,
        } += successes;
    }

    pub(super) fn add_redirects(&mut self, requester: Requester, redirects: f32) {
        self.add(requester, redirects);
        if matches!(requester, Requester::UserOrProbe | Requester::Anyone) {
            self.redirects += redirects;
        }
    }

    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            probes: self.probes + other.probes,
            with_path: self.with_path + other.with_path,
            without_path: self.without_path + other.without_path,
            at_sidecar: self.at_sidecar + other.at_sidecar,
            redirects: self.redirects + other.redirects,
        }
    }

    /// How many of them the probes and scrapes of so many seconds explain.
    pub(super) fn explained(self, expected: ExpectedProbes, seconds: f64) -> f64 {
        let [usual, other, scrapes] =
            [expected.usual, expected.other, expected.scrapes].map(|rate| rate * seconds);
        let (shown, without_path) = (f64::from(self.probes), f64::from(self.without_path));
        let hidden = if shown > 0.0 && shown >= SHOWN_SHARE * usual {
            0.0
        } else {
            (MARGIN * (usual + scrapes) - shown)
                .min(without_path)
                .max(0.0)
        };
        // The kubelet follows a redirect, so such a probe makes a second request.
        let followed = f64::from(self.redirects).min(MARGIN * (usual + other));
        let elsewhere =
            (MARGIN * other + followed).min(f64::from(self.with_path) + without_path - hidden);
        shown + hidden + elsewhere + (MARGIN * scrapes).min(f64::from(self.at_sidecar))
    }
}

impl From<ProbeRates> for ExpectedProbes {
    fn from(rates: ProbeRates) -> Self {
        let per_second = |per_hour: u64| per_hour as f64 / 3600.0;
        Self {
            usual: per_second(rates.usual_per_hour),
            other: per_second(rates.other_per_hour),
            scrapes: per_second(rates.scrapes_per_hour),
        }
    }
}

impl ProbeHistory {
    pub(super) fn record(&mut self, at: Timestamp, rates: ProbeRates) {
        if self.0.back().is_none_or(|(_, last)| *last != rates) {
            if self.0.len() == MAX_CHANGES {
                self.0.pop_front();
            }
            self.0.push_back((at, rates));
        }
    }

    /// The oldest rates also stand for the time before them.
    fn mean(&self, period: &Range<Timestamp>) -> Option<ExpectedProbes> {
        self.0.front()?;
        let length_ms = period.end.millis_since(period.start).max(1) as f64;
        let (mut mean, mut until) = (ExpectedProbes::default(), period.end);
        for (index, (at, rates)) in self.0.iter().enumerate().rev() {
            let since = if index == 0 {
                period.start
            } else {
                (*at).max(period.start).min(until)
            };
            let weight = until.millis_since(since).max(0) as f64 / length_ms;
            let rates = ExpectedProbes::from(*rates);
            mean.usual += weight * rates.usual;
            mean.other += weight * rates.other;
            mean.scrapes += weight * rates.scrapes;
            until = since;
        }
        Some(mean)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In 300 seconds: 60 probes of a usual path, and at most 40 scrapes.
    const POD: ProbeRates = ProbeRates {
        usual_per_hour: 720,
        other_per_hour: 0,
        scrapes_per_hour: 480,
    };
    /// The same with its probes at `/`.
    const AT_ROOT: ProbeRates = ProbeRates {
        usual_per_hour: 0,
        other_per_hour: 720,
        ..POD
    };

    #[test]
    fn an_estimate_is_subtracted_only_from_requests_that_may_be_probes() {
        use Requester::{Anyone, Probe, User, UserOrProbe, UserOrScraper};
        for (rates, requests, users) in [
            (POD, &[(User, 40.0)][..], 40.0),
            (POD, &[(Probe, 900.0), (UserOrProbe, 40.0)][..], 40.0),
            (POD, &[(Probe, 70.0), (Anyone, 40.0)][..], 40.0),
            // Its probes use another port.
            (POD, &[(UserOrProbe, 40.0)][..], 40.0),
            (POD, &[(Anyone, 100.0)][..], 0.0),
            (POD, &[(Anyone, 165.0)][..], 40.0),
            // Only the scrapes have a label.
            (POD, &[(Probe, 20.0), (Anyone, 60.0)][..], 0.0),
            (AT_ROOT, &[(Probe, 20.0), (UserOrProbe, 60.0)][..], 0.0),
            (POD, &[(UserOrScraper, 90.0)][..], 40.0),
        ] {
            let (mut doubtful, mut all) = (Doubtful::default(), 0.0_f64);
            for (requester, count) in requests {
                doubtful.add(*requester, *count);
                all += f64::from(*count);
            }
            let left = all - doubtful.explained(rates.into(), 300.0);
            assert_eq!(left.round(), users, "{requests:?}");
        }
    }

    #[test]
    fn a_probe_that_is_redirected_counts_twice() {
        let mut doubtful = Doubtful::default();
        doubtful.add_redirects(Requester::Anyone, 60.0);
        doubtful.add(Requester::UserOrProbe, 60.0);
        assert_eq!(doubtful.explained(AT_ROOT.into(), 300.0).round(), 120.0);
    }

    #[test]
    fn pods_that_are_gone_explain_the_requests_of_their_time() {
        let mut history = ProbeHistory::default();
        for (at_s, usual_per_hour) in [(100, 36_000), (200, 3600)] {
            let rates = ProbeRates {
                usual_per_hour,
                ..POD
            };
            history.record(Timestamp(at_s * 1000), rates);
        }
        for (start_s, expected) in [(0, 5.5), (300, 1.0)] {
            let mean = history.mean(&(Timestamp(start_s * 1000)..Timestamp(400_000)));
            assert_eq!(mean.unwrap().usual, expected);
        }
    }
}
