//! Estimates a pod's capacity from its peak load: in this cluster, and in others while the local history is short.

use super::rows::Row;
use crate::metrics::{CARRIED_DAYS_MAX, CarriedDay, CarriedShape};
use regraft_model::measure::Metric;
use regraft_model::text::counted;
use regraft_model::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

const DAY_MS: i64 = 24 * 3600 * 1000;
/// Days that are remembered: every weekday twice.
const DAYS: usize = 14;
/// Past days needed for a baseline. The first may be partial.
const DAYS_MIN: usize = 2;
/// With this many local days, other clusters no longer count: every weekday once.
const DAYS_ENOUGH: usize = 7;
/// Consecutive samples that must reach a load. One spike proves no capacity.
const IN_A_ROW: usize = 3;
/// Local samples needed before adopting other clusters' peaks. By then the local load per pod is known.
const LOCAL_SAMPLES_MIN: u32 = 20;

const _: () = assert!(DAYS < CARRIED_DAYS_MAX);

/// The peak load per pod on each of the last days.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct PeakLoadHistory {
    days: VecDeque<Day>,
    last: VecDeque<[f64; 3]>,
    samples: u32,
    /// The peak in other clusters.
    elsewhere: Option<PeakLoad>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Day {
    number: i64,
    /// Requests a second and CPU cores, per pod.
    most: [f64; 2],
    /// Requests a second of all pods; 0 if the day came from another cluster or member.
    load: f64,
    /// Whether the day had a surge. Its ramps are not normal load.
    is_surge: bool,
}

/// The peak load of one pod.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct PeakLoad {
    /// Requests a second.
    pub(super) requests: f64,
    /// CPU cores; 0 if not measured.
    pub(super) cpu: f64,
    /// The days that the peak covers.
    days: usize,
    place: Place,
}

/// Where the peak was measured.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Place {
    Here,
    Elsewhere,
}

impl PeakLoadHistory {
    /// Learns the load per pod. If regraft chose the replicas from the known peak, the sample cannot raise that peak.
    pub(super) fn learn(&mut self, at: Timestamp, row: &Row, is_scaled_by_regraft: bool) {
        let pods = row.number(Metric::Pods).unwrap_or_default();
        let Some(requests) = row.number(Metric::Requests).filter(|_| pods >= 1.0) else {
            self.last.clear();
            return;
        };
        let cpu = row.number(Metric::Cpu).unwrap_or_default();
        if self.last.len() == IN_A_ROW {
            self.last.pop_front();
        }
        self.last.push_back([requests / pods, cpu / pods, requests]);
        self.samples = self.samples.saturating_add(1);
        if self.last.len() < IN_A_ROW {
            return;
        }
        let (usual, load) = (self.most(), self.load());
        let number = at.0.div_euclid(DAY_MS);
        if self.days.back().is_none_or(|day| day.number < number) {
            if self.days.len() > DAYS {
                self.days.pop_front();
            }
            self.days.push_back(Day {
                number,
                ..Day::default()
            });
        }
        if let Some(day) = self.days.back_mut() {
            let sustained = |index: usize| {
                let sustained = self.last.iter().map(|values| values[index]);
                sustained.fold(f64::INFINITY, f64::min)
            };
            day.raise([sustained(0), sustained(1)], sustained(2));
            if is_scaled_by_regraft || day.is_surge {
                day.limit(usual, load);
            }
        }
    }

    /// Marks today as a surge day, so that its ramps do not raise the peak.
    pub(super) fn mark_surge(&mut self) {
        let (usual, load) = (self.most(), self.load());
        if let Some(day) = self.days.back_mut() {
            day.is_surge = true;
            day.limit(usual, load);
        }
    }

    /// The highest peak of the local days and, until there are enough of them, of other clusters. The highest is the cautious
    /// choice: a higher capacity gives less reason to scale.
    pub(super) fn most(&self) -> Option<PeakLoad> {
        let own = peak_of_past_days(&self.days);
        let is_young = own.is_none_or(|own| own.days < DAYS_ENOUGH);
        let elsewhere = self.elsewhere.filter(|_| is_young);
        own.into_iter().chain(elsewhere).reduce(PeakLoad::max)
    }

    /// The second highest daily peak of total requests a second, without the newest day; none while the local history is short.
    /// It keeps a manual scale-down from looking like a surge.
    pub(super) fn load(&self) -> Option<f64> {
        let before = self.days.iter().rev().skip(1).map(|day| day.load);
        let mut loads: Vec<f64> = before.filter(|load| *load > 0.0).collect();
        loads.sort_unstable_by(|one, other| other.total_cmp(one));
        loads.get(1).copied()
    }

    /// Whether [`Self::start_from`] would use the peaks of other clusters.
    pub(super) fn wants_peers(&self) -> bool {
        self.samples >= LOCAL_SAMPLES_MIN
            && self.elsewhere.is_none()
            && peak_of_past_days(&self.days).is_none()
    }

    /// Adopts the peak of other clusters, or the local peak so far if that is higher.
    pub(super) fn start_from<'a>(&mut self, peers: impl Iterator<Item = &'a CarriedShape>) {
        if !self.wants_peers() {
            return;
        }
        let shared = peers.filter_map(|shape| peak_of_past_days(&days_of(shape)));
        let here = peak_of(self.days.iter());
        self.elsewhere = shared
            .reduce(PeakLoad::max)
            .map(|shared| PeakLoad {
                place: Place::Elsewhere,
                ..shared
            })
            .map(|shared| here.map_or(shared, |here| shared.max(here)));
    }

    /// Restores the days that this cluster shared earlier.
    pub(super) fn restore(&mut self, shared: &CarriedShape) {
        let Some(newest) = self.days.back().map(|day| day.number) else {
            return;
        };
        for day in days_of(shared) {
            if !(0..=DAYS as i64).contains(&(newest - day.number)) {
                continue;
            }
            match self
                .days
                .iter_mut()
                .find(|known| known.number == day.number)
            {
                Some(known) => known.raise(day.most, day.load),
                None => self.days.push_back(day),
            }
        }
        self.days.make_contiguous().sort_by_key(|day| day.number);
        self.samples = self.samples.max(shared.samples);
    }

    /// The days to share with other clusters: only local ones.
    pub(super) fn shape(&self) -> Option<CarriedShape> {
        let day = |day: &Day| {
            Some(CarriedDay {
                number: i32::try_from(day.number).ok()?,
                requests: day.most[0] as f32,
                cpu: day.most[1] as f32,
            })
        };
        let days: Vec<_> = self.days.iter().filter_map(day).collect();
        (!days.is_empty()).then_some(CarriedShape {
            samples: self.samples,
            days,
        })
    }
}

impl Day {
    fn raise(&mut self, values: [f64; 2], load: f64) {
        for (most, value) in self.most.iter_mut().zip(values) {
            *most = most.max(value);
        }
        self.load = self.load.max(load);
    }

    /// Caps the day at the previous peaks.
    fn limit(&mut self, usual: Option<PeakLoad>, load: Option<f64>) {
        if let Some(usual) = usual {
            self.most = [
                self.most[0].min(usual.requests),
                self.most[1].min(usual.cpu),
            ];
        }
        self.load = self.load.min(load.unwrap_or(f64::INFINITY));
    }
}

impl PeakLoad {
    /// Whether every weekday is known.
    pub(super) fn is_week(&self) -> bool {
        self.days >= DAYS_ENOUGH
    }

    /// Describes how long and where the peak was measured.
    pub(super) fn span(&self) -> String {
        let days = counted(self.days, "day");
        match self.place {
            Place::Here => days,
            Place::Elsewhere => format!("{days} in other clusters"),
        }
    }

    /// The greater one of each figure.
    fn max(self, other: Self) -> Self {
        let more = if other.requests > self.requests {
            other
        } else {
            self
        };
        Self {
            cpu: self.cpu.max(other.cpu),
            ..more
        }
    }
}

/// The peak of all days but the newest. A slowly rising load must not raise its own baseline.
fn peak_of_past_days(days: &VecDeque<Day>) -> Option<PeakLoad> {
    let known = days.len().checked_sub(1)?;
    (known >= DAYS_MIN)
        .then(|| peak_of(days.iter().take(known)))
        .flatten()
}

fn peak_of<'a>(days: impl ExactSizeIterator<Item = &'a Day>) -> Option<PeakLoad> {
    let count = days.len();
    let [requests, cpu] = days.fold([0.0_f64; 2], |[requests, cpu], day| {
        [requests.max(day.most[0]), cpu.max(day.most[1])]
    });
    (requests > 0.0).then_some(PeakLoad {
        requests,
        cpu,
        days: count,
        place: Place::Here,
    })
}

fn days_of(shape: &CarriedShape) -> VecDeque<Day> {
    let days = shape.days.iter();
    let day = |day: &CarriedDay| Day {
        number: i64::from(day.number),
        most: [f64::from(day.requests), f64::from(day.cpu)],
        ..Day::default()
    };
    days.map(day).collect()
}
