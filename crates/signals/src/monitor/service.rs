//! Passes each row of one workload's metrics to everything that learns from it or judges it.

use super::ahead::Ahead;
use super::answers::Answers;
use super::carried::Carried;
use super::load::Load;
use super::memory::Memory;
use super::own::Own;
use super::recent::Recent;
use super::rows::{Pods, Row};
use super::strain::Strained;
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
    /// Says what is strange in place of the watch, where people ask for it.
    pub(super) forest: Option<Box<ForestWatch>>,
    /// What people measure beside.
    pub(super) own: Option<Box<Own>>,
    pub(super) carried: Carried,
    pub(super) load: Load,
    pub(super) ahead: Ahead,
    pub(super) versions: Versions,
    pub(super) answers: Answers,
    pub(super) memory: Memory,
    pub(super) strained: Strained,
    pub(super) recent: Recent,
    pub(super) last: Option<(Timestamp, Row, Verdict)>,
    /// When its load was known last.
    pub(super) told_at: Option<Timestamp>,
    /// Whether its history is complete.
    pub(super) is_live: bool,
    /// What takes days to learn is known until then, from before this member started.
    pub(super) kept_until: Option<Timestamp>,
    /// Whether other clusters told what is usual.
    pub(super) has_peers: bool,
}

impl Service {
    pub(super) fn new() -> Self {
        let names = WATCHED.iter().map(|it| it.as_str().to_owned());
        let watch = Watch::new(Settings::default(), names.collect());
        Self {
            watch: watch.expect("the default settings are good, and these names differ"),
            forest: None,
            own: None,
            carried: Carried::default(),
            load: Load::default(),
            ahead: Ahead::default(),
            versions: Versions::default(),
            answers: Answers::default(),
            memory: Memory::new(),
            strained: Strained::default(),
            recent: Recent::default(),
            last: None,
            told_at: None,
            is_live: false,
            kept_until: None,
            has_peers: false,
        }
    }

    pub(super) fn is_kept(&self, at: Timestamp) -> bool {
        self.kept_until.is_some_and(|until| at <= until)
    }

    /// New pods are a rollout.
    fn follow_pods(&mut self, at: Timestamp, pods: &Pods<'_>, workload: &Workload) {
        if let Some(version) = self.versions.follow(at, pods, workload) {
            if !self.is_kept(at) {
                self.watch.rolled_out(at);
                self.memory.restarted(at, &version);
            }
            self.strained.rolled_out(at);
            // Where all versions have one controller, rates still tell of the one before.
            self.answers
                .begin(at, version, !workload.version.is_empty());
        }
    }

    /// What follows is new. What was said before a gap does not hold.
    pub(super) fn go_live(&mut self, at: Timestamp, patience: Seconds) {
        if !self.is_live {
            self.is_live = true;
            self.load.forget_need();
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
            self.told_at = Some(at);
        }
        if moment != Moment::Past && workload.is_tested {
            return self.sit_out(at, row, workload.detector);
        }
        self.answers.take(at, pods, self.carried.most());
        let share = row.number(Metric::MemoryShare);
        if let Some(share) = share.filter(|_| !self.is_kept(at)) {
            self.memory.take(key, at, share);
        }
        // An incident of today says nothing of the days before.
        let workload = &match moment {
            Moment::Early | Moment::Now => workload.clone(),
            Moment::Past => workload.before(),
        };
        let held_back = self.watch.band(THROTTLING, at);
        let held_back = held_back.map_or(0.0, |band| band.high);
        self.load
            .judge(key, at, &row, (&self.carried, held_back), workload);
        if self.load.is_surge(at) && !self.is_kept(at) {
            self.carried.surges();
        }
        self.ahead
            .take(key, at, &row, &self.carried, workload, &mut self.load);
        self.judge_strain(at, &row, workload);
        let is_fault = self.answers.worse().is_some() || self.strained.is_news(at);
        let learning = match self.load.is_surge(at) || is_fault {
            true => Learning::Frozen,
            false => workload.learning,
        };
        let verdict = self.judge(at, &row, learning, workload.detector);
        if learning == Learning::On && !self.is_kept(at) {
            self.carried.learn(at, &row, workload.raised_from.is_some());
        }
        self.recent.take(at, &row, &verdict);
        self.last = Some((at, row, verdict));
    }

    /// What a load test shows is not learned, and nothing lasts from it.
    fn sit_out(&mut self, at: Timestamp, row: Row, detector: Detector) {
        self.load = Load::default();
        self.strained.forget();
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
        if self.is_kept(at) {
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
