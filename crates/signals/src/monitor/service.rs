//! Passes each row of one workload's metrics to everything that learns from it or judges it.

use super::ahead::Ahead;
use super::close_up::CloseUp;
use super::custom::CustomMetrics;
use super::impact::ImpactTracker;
use super::io::Io;
use super::load::Load;
use super::memory::Memory;
use super::peak_load::PeakLoadHistory;
use super::recent::Recent;
use super::regression::Regression;
use super::rows::{Pods, Row};
use super::strain::StrainTracker;
use super::users::ProbeHistory;
use super::versions::Versions;
use super::{Moment, WATCHED, Workload, is_fresh};
use crate::metrics::{ForestWatch, Learning, Settings, Unknown, Verdict, Watch};
use regraft_model::ObjectKey;
use regraft_model::config::Detector;
use regraft_model::measure::Metric;
use regraft_model::time::{Seconds, Timestamp};

const THROTTLING: usize = WATCHED.len() - 1;

/// The metrics of one workload.
#[derive(Clone, Debug)]
pub(super) struct Service {
    pub(super) watch: Watch,
    /// Replaces the watch's verdict if the policy selects it.
    pub(super) forest: Option<Box<ForestWatch>>,
    /// The user's custom metrics.
    pub(super) own: Option<Box<CustomMetrics>>,
    pub(super) io: Option<Box<Io>>,
    pub(super) carried: PeakLoadHistory,
    pub(super) load: Load,
    pub(super) ahead: Ahead,
    pub(super) versions: Versions,
    pub(super) regression: Regression,
    pub(super) impact: ImpactTracker,
    pub(super) memory: Memory,
    pub(super) strained: StrainTracker,
    pub(super) recent: Recent,
    pub(super) close_up: CloseUp,
    pub(super) probes: ProbeHistory,
    pub(super) last: Option<(Timestamp, Row, Verdict)>,
    /// When its request rate was last measured.
    pub(super) load_seen_at: Option<Timestamp>,
    /// Whether its history is complete.
    pub(super) is_live: bool,
    /// The state restored at startup covers samples up to this time.
    pub(super) restored_until: Option<Timestamp>,
    /// Whether it adopted baselines from other clusters.
    pub(super) has_peers: bool,
}

impl Service {
    pub(super) fn new() -> Self {
        let names = WATCHED.iter().map(|metric| metric.as_str().to_owned());
        let watch = Watch::new(Settings::default(), names.collect());
        Self {
            watch: watch.expect("the default settings are good, and these names differ"),
            forest: None,
            own: None,
            io: None,
            carried: PeakLoadHistory::default(),
            load: Load::default(),
            ahead: Ahead::default(),
            versions: Versions::default(),
            regression: Regression::default(),
            impact: ImpactTracker::new(Default::default()),
            memory: Memory::new(),
            strained: StrainTracker::default(),
            recent: Recent::of(WATCHED),
            close_up: CloseUp::default(),
            probes: ProbeHistory::default(),
            last: None,
            load_seen_at: None,
            is_live: false,
            restored_until: None,
            has_peers: false,
        }
    }

    pub(super) fn is_restored(&self, at: Timestamp) -> bool {
        self.restored_until.is_some_and(|until| at <= until)
    }

    /// New pods are a rollout.
    fn follow_pods(&mut self, at: Timestamp, pods: &Pods<'_>, workload: &Workload) {
        if let Some(version) = self.versions.follow(at, pods, workload) {
            if !self.is_restored(at) {
                self.watch.rolled_out(at);
                self.memory.restarted(at, &version);
            }
            self.strained.rolled_out(at);
            self.impact.rolled_out(at, &version);
            // If all versions share one controller or one proxy, the rates still include the previous version.
            let settling = !workload.version.is_empty() || pods.has_proxy();
            self.regression
                .begin(at, version, settling, self.impact.last_hour());
        }
    }

    /// Marks the following samples as live. A gap clears the signals.
    pub(super) fn go_live(&mut self, at: Timestamp, patience: Seconds) {
        if !self.is_live {
            self.is_live = true;
            self.load.reset_replicas();
        } else if let Some((last, _, _)) = &self.last
            && !is_fresh(*last, at, patience)
        {
            self.load = Load::default();
            self.strained.forget();
        }
    }

    pub(super) fn take(
        &mut self,
        key: &ObjectKey,
        at: Timestamp,
        pods: &Pods<'_>,
        moment: Moment,
        workload: &Workload,
    ) {
        let is_new = self.last.as_ref().is_none_or(|(last, _, _)| at > *last);
        if !is_new {
            return;
        }
        let row = pods.all();
        self.follow_pods(at, pods, workload);
        if moment != Moment::Past && row.number(Metric::Requests).is_some() {
            self.load_seen_at = Some(at);
            self.probes.record(at, workload.impact.probes);
        }
        if moment != Moment::Past && workload.is_tested {
            return self.skip_load_test(at, row, workload.detector);
        }
        let is_overloaded = self.is_overloaded(&row);
        self.regression
            .take(at, pods, (self.carried.most(), is_overloaded));
        let share = row.number(Metric::MemoryShare);
        if let Some(share) = share.filter(|_| !self.is_restored(at)) {
            self.memory.take(key, at, share);
        }
        // Today's incident does not apply to historical samples.
        let workload = &match moment {
            Moment::Early | Moment::Now => workload.clone(),
            Moment::Past => workload.before(),
        };
        let throttling = self.watch.band(THROTTLING, at);
        let throttling = throttling.map_or(0.0, |band| band.high);
        self.load
            .judge(key, at, &row, (&self.carried, throttling), workload);
        if self.load.is_surge(at) && !self.is_restored(at) {
            self.carried.mark_surge();
        }
        self.ahead
            .take(key, at, &row, &self.carried, workload, &mut self.load);
        self.judge_impact(at, (pods, &row), moment, workload);
        self.judge_strain(at, &row, workload);
        let is_fault = self.regression.worse().is_some()
            || self.strained.freezes_baselines(at)
            || self.impact.freezes_baselines(at);
        let learning = if self.load.is_surge(at) || is_fault {
            Learning::Frozen
        } else {
            workload.learning
        };
        let verdict = self.judge(at, &row, learning, workload.detector);
        if learning == Learning::On && !self.is_restored(at) {
            self.carried.learn(at, &row, workload.raised_from.is_some());
        }
        if learning != Learning::On {
            self.close_up.note_fault();
        }
        self.close_up.take(at, &row, super::is_alarm(&verdict));
        self.io = self.io.take().or_else(|| Io::for_row(&row));
        if let Some(io) = &mut self.io {
            io.take(at, &row, learning, &verdict);
        }
        self.recent.take(at, &row, &verdict);
        self.last = Some((at, row, verdict));
    }

    /// A load test updates no baseline and leaves no signal.
    fn skip_load_test(&mut self, at: Timestamp, row: Row, detector: Detector) {
        self.load = Load::default();
        self.strained.forget();
        self.impact.forget();
        let verdict = self.judge(at, &row, Learning::Frozen, detector);
        self.recent.take(at, &row, &verdict);
        self.last = Some((at, row, verdict));
    }

    fn judge(
        &mut self,
        at: Timestamp,
        row: &Row,
        learning: Learning,
        detector: Detector,
    ) -> Verdict {
        if self.is_restored(at) {
            return Verdict::Unknown(Unknown::OutOfOrder);
        }
        let values = &WATCHED.map(|metric| row.number(metric).unwrap_or(f64::NAN));
        let verdict = self.watch.observe(at, values, learning);
        match detector {
            Detector::Seasonal => {
                self.forest = None;
                verdict
            }
            Detector::Forest => {
                let forest = self.forest.get_or_insert_default();
                forest.observe(at, values, learning, &self.watch)
            }
        }
    }
}
