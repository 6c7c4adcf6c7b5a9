//! Detects load surges: a workload has too few pods for its load.
//!
//! More pods help when each gets more requests than its known peak, and uses more CPU for them. A throttled pod cannot show its
//! full demand. More CPU for the same requests is another fault, which scaling would hide; so is a majority of failed requests.
//! A manual scale-down is not a surge. An autoscaler adds pods by itself, so there is no signal until it reaches its maximum.
//! The load per pod still stays out of the baseline while it catches up.

use super::peak_load::{PeakLoad, PeakLoadHistory};
use super::rows::Row;
use super::{Scaler, Workload};
use regraft_model::figures::{figure, percent};
use regraft_model::measure::Metric;
use regraft_model::text::counted;
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{ObjectKey, Signal, SignalClass};

/// A surge begins at this multiple of the peak load per pod, and ends at that one.
pub(super) const SURGE_RATIO: f64 = 2.0;
const SURGE_END_RATIO: f64 = 1.5;
/// The required multiple of the peak CPU per pod, and the same for throttled pods.
const CPU_RATIO: f64 = 1.2;
const THROTTLED_CPU_RATIO: f64 = 0.95;
/// The required multiple of the usual total load. It rules out a manual scale-down.
const TOTAL_LOAD_RATIO: f64 = 1.1;
/// Pods count as throttled from this share of the time, and until it falls below that one.
const THROTTLED_SHARE: f64 = 0.25;
const THROTTLED_END_SHARE: f64 = 0.12;
/// A lower ratio begins a surge if the pods are unusually throttled.
const THROTTLED_SURGE_RATIO: f64 = 1.1;
/// Fewer requests a second never need a second pod, whatever the baseline.
pub(super) const REQUESTS_MIN: f64 = 1.0;
/// Nor does a load that uses fewer CPU cores per pod than this.
const CPU_MIN: f64 = 0.05;
/// Above this error rate more pods do not help: a dependency is down, and clients retry.
const ERROR_RATE_MAX: f64 = 0.5;
/// The error rate can rule out a surge only for this long after its start.
const ONSET: Seconds = Seconds(300);
/// An autoscaler that has added too few pods after this time will not add more.
const AUTOSCALER_TIMEOUT: Seconds = Seconds(600);
/// A load that lasts longer becomes the baseline: the team has accepted it.
const NORMAL_AFTER: Seconds = Seconds(24 * 3600);
/// A pod may get this multiple of its peak load. Smaller differences do not matter.
pub(super) const LOAD_TOLERANCE: f64 = 1.05;
/// A surge keeps its replicas while it needs this share of them. Retries that have ended must not count.
const STILL_NEEDED: f64 = 0.7;
/// A pod without requests uses at most this share of its peak CPU. More is work that the requests do not show.
const IDLE_SHARE_MAX: f64 = 0.5;
/// A larger replica count is a mistake.
const REPLICAS_MAX: f64 = 100_000.0;

/// The load signals of a workload.
#[derive(Clone, Debug, Default)]
pub(super) struct Load {
    surge: Option<Signal>,
    over: Option<Signal>,
    /// An autoscaler is adding pods for the surge.
    is_autoscaling: bool,
    /// The busiest moment of a surge, until its pods have gone.
    busiest: Option<PodLoad>,
}

/// The load of an average pod.
#[derive(Clone, Copy, Debug)]
struct PodLoad {
    /// Requests a second.
    requests: f64,
    /// CPU cores.
    cpu: f64,
}

impl PodLoad {
    /// The CPU that a pod would use without requests, on the line through this load and a clearly higher one.
    fn idle_cpu(self, higher: Self) -> Option<f64> {
        (higher.requests > SURGE_END_RATIO * self.requests).then(|| {
            let per_request = (higher.cpu - self.cpu) / (higher.requests - self.requests);
            self.cpu - per_request * self.requests
        })
    }
}

impl Load {
    pub(super) fn signals(&self) -> impl Iterator<Item = &Signal> {
        let surge = self.surge.iter().filter(|_| !self.is_autoscaling);
        surge.chain(&self.over)
    }

    /// Whether a sample at this time belongs to a surge, and must stay out of the baselines.
    pub(super) fn is_surge(&self, at: Timestamp) -> bool {
        let surge = self.surge.as_ref();
        surge.is_some_and(|surge| at <= surge.since.plus(NORMAL_AFTER))
    }

    pub(super) fn surge_since(&self) -> Option<Timestamp> {
        self.surge.as_ref().map(|surge| surge.since)
    }

    /// Whether a surge explains the current strain, and regraft or an autoscaler handles it.
    pub(super) fn explains_strain(&self, at: Timestamp) -> bool {
        let is_handled =
            |since: Timestamp| !self.is_autoscaling || at <= since.plus(AUTOSCALER_TIMEOUT);
        self.surge_since().is_some_and(is_handled)
    }

    /// Keeps the start of a surge, but has the next sample recompute its replicas.
    pub(super) fn reset_replicas(&mut self) {
        if let Some(surge) = &mut self.surge {
            surge.replicas = 0;
        }
    }

    /// Withdraws the end of a surge, because more load is expected.
    pub(super) fn cancel_end(&mut self) {
        self.over = None;
    }

    pub(super) fn judge(
        &mut self,
        key: &ObjectKey,
        at: Timestamp,
        row: &Row,
        (carried, usual_throttling): (&PeakLoadHistory, f64),
        workload: &Workload,
    ) {
        let (requests, most) = (row.number(Metric::Requests), carried.most());
        let can_help = workload.scaler != Scaler::Other;
        let (Some(requests), Some(most), true) = (requests, most, can_help) else {
            *self = Self::default();
            return;
        };
        let is_autoscaling = matches!(
            workload.scaler,
            Scaler::Autoscaler {
                is_at_maximum: false,
                ..
            }
        );
        if is_autoscaling != self.is_autoscaling {
            (self.surge, self.is_autoscaling) = (None, is_autoscaling);
        }
        // Pods that are starting or briefly missing are no reason to add more.
        let desired = if is_autoscaling { 0 } else { workload.replicas };
        let measured = row.number(Metric::Pods).unwrap_or_default();
        let snapshot = Snapshot {
            key,
            at,
            requests,
            errors: row.number(Metric::Errors).unwrap_or_default(),
            cpu: row.number(Metric::Cpu),
            throttling: row.number(Metric::Throttling).unwrap_or_default(),
            usual_throttling,
            usual: carried.load(),
            pods: measured.max(f64::from(desired)).max(1.0),
            running: measured.max(1.0),
            most,
            workload,
        };
        self.surge = snapshot.surge(self.surge.take());
        let has_surged = self.surge.is_some() || workload.raised_from.is_some();
        // Throttled pods hide part of their demand.
        let present = snapshot
            .pod_load()
            .filter(|_| snapshot.throttling < THROTTLED_END_SHARE);
        let known = self
            .busiest
            .into_iter()
            .chain(present)
            .filter(|_| has_surged);
        self.busiest = known.max_by(|one, other| one.cpu.total_cmp(&other.cpu));
        self.over = snapshot.end(self.over.take(), self.busiest);
    }
}

/// The load of a workload at one moment.
struct Snapshot<'a> {
    key: &'a ObjectKey,
    at: Timestamp,
    /// Requests a second.
    requests: f64,
    /// Failed requests a second.
    errors: f64,
    /// CPU cores in use, if measured.
    cpu: Option<f64>,
    /// Share of the time in which the pods are throttled.
    throttling: f64,
    usual_throttling: f64,
    pods: f64,
    /// Those of the pods that have metrics.
    running: f64,
    /// The usual requests a second of all pods, if known.
    usual: Option<f64>,
    most: PeakLoad,
    workload: &'a Workload,
}

impl Snapshot<'_> {
    /// The signal for a surge. `known` is the previous signal.
    fn surge(&self, known: Option<Signal>) -> Option<Signal> {
        let class = match &self.workload.scaler {
            Scaler::Git => SignalClass::Surge,
            Scaler::Autoscaler { .. } => SignalClass::AtMaximum,
            Scaler::Other => return None,
        };
        // A surge from before this member started continues under any scaler, with recomputed replicas.
        let known = known.filter(|known| known.class == class || known.replicas == 0);
        let is_throttled = match known {
            Some(_) => self.throttling >= THROTTLED_END_SHARE.max(self.usual_throttling / 2.0),
            None => self.throttling >= THROTTLED_SHARE.max(self.usual_throttling),
        };
        let ratio = match known {
            // With less than a week of history, this could be a weekly peak.
            _ if is_throttled && self.most.is_week() => THROTTLED_SURGE_RATIO,
            Some(_) => SURGE_END_RATIO,
            None => SURGE_RATIO,
        };
        let per_pod = self.requests / self.pods;
        let is_more = per_pod > ratio * self.most.requests
            && self
                .usual
                .is_none_or(|usual| self.requests > TOTAL_LOAD_RATIO * usual);
        // Overloaded pods fail requests too, but later.
        let is_new = known
            .as_ref()
            .is_none_or(|signal| self.at < signal.since.plus(ONSET));
        let is_failing = is_new && self.errors > ERROR_RATE_MAX * self.requests;
        if self.is_small() || !is_more || is_failing || !self.is_busier(is_throttled) {
            return None;
        }
        let mut needed = self.requests / (LOAD_TOLERANCE * self.most.requests);
        if is_throttled {
            // Throttling hides part of the demand.
            needed = needed.max(self.pods * (1.0 / (1.0 - self.throttling)).min(2.0));
        }
        let needed = needed.ceil().min(REPLICAS_MAX);
        let still_fits = |known: &Signal| {
            let replicas = f64::from(known.replicas);
            (STILL_NEEDED * replicas..=replicas).contains(&needed)
        };
        if known.as_ref().is_some_and(still_fits) {
            return known;
        }
        let evidence = format!(
            "{} requests a second, {} for each of {}; before this, a pod's peak was {} a second in the last {}{}",
            figure(self.requests),
            figure(per_pod),
            self.describe_pods(),
            figure(self.most.requests),
            self.most.span(),
            if is_throttled {
                format!(
                    "; their CPU is throttled {} of the time",
                    percent(self.throttling)
                )
            } else {
                String::new()
            },
        );
        let since = known.map_or(self.at, |known| known.since);
        Some(self.signal(class, since, needed as u32, evidence))
    }

    /// Whether no number of pods would make a difference.
    fn is_small(&self) -> bool {
        let is_idle = self.cpu.is_some_and(|cpu| cpu < CPU_MIN * self.pods);
        self.requests < REQUESTS_MIN || is_idle
    }

    fn is_busier(&self, is_throttled: bool) -> bool {
        let ratio = if is_throttled || self.throttling >= THROTTLED_SHARE {
            THROTTLED_CPU_RATIO
        } else {
            CPU_RATIO
        };
        match self.cpu {
            Some(cpu) if self.most.cpu > 0.0 => cpu / self.pods > ratio * self.most.cpu,
            _ => true,
        }
    }

    fn pod_load(&self) -> Option<PodLoad> {
        Some(PodLoad {
            requests: self.requests / self.running,
            cpu: self.cpu? / self.running,
        })
    }

    /// The CPU that goes with the pods beyond `left`, because they use it without any request.
    fn idle_cpu_beyond(&self, left: u32, busiest: Option<PodLoad>) -> f64 {
        let idle = self
            .pod_load()
            .zip(busiest)
            .and_then(|(present, busiest)| present.idle_cpu(busiest));
        let idle = idle.filter(|idle| (0.0..=IDLE_SHARE_MAX * self.most.cpu).contains(idle));
        idle.unwrap_or_default() * (self.running - f64::from(left)).max(0.0)
    }

    /// The signal for the end of a surge that regraft scaled for. `known` is the previous signal.
    fn end(&self, known: Option<Signal>, busiest: Option<PodLoad>) -> Option<Signal> {
        let from = self.workload.raised_from?;
        let fits = |used: f64, carried: f64| used <= LOAD_TOLERANCE * carried * f64::from(from);
        let cpu_fits = match self.cpu {
            Some(cpu) if self.most.cpu > 0.0 => {
                fits(cpu - self.idle_cpu_beyond(from, busiest), self.most.cpu)
            }
            _ => true,
        };
        if !cpu_fits || !fits(self.requests, self.most.requests) {
            return None;
        }
        if known.as_ref().is_some_and(|known| known.replicas == from) {
            return known;
        }
        let evidence = format!(
            "{} requests a second; one pod has handled {} before, so the workload needs only {}",
            figure(self.requests),
            figure(self.most.requests),
            counted(from as usize, "pod"),
        );
        Some(self.signal(SignalClass::SurgeOver, self.at, from, evidence))
    }

    fn signal(
        &self,
        class: SignalClass,
        since: Timestamp,
        replicas: u32,
        evidence: String,
    ) -> Signal {
        let autoscaler = self.workload.scaler.autoscaler();
        Signal::of_load(self.key, autoscaler, class, since, replicas, evidence)
    }

    fn describe_pods(&self) -> String {
        let pods = counted(self.pods as usize, "pod");
        match self.workload.scaler.autoscaler() {
            Some(key) => format!("{pods} ({} {} is at its maximum)", key.kind, key.name),
            None => pods,
        }
    }
}
