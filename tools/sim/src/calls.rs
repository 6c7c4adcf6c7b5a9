//! Applications that call each other: shop -> cart -> mail. Half of a service's requests need its callee, and fail with it.

use crate::Options;
use crate::apart::is_drawn;
use crate::content::{Content, Flavour};
use crate::kube::Cluster;
use crate::past::runs;
use crate::people::Deed;
use crate::rng::Rng;
use crate::traffic::KNOWN_FOR_MS;
use crate::world::{EPOCH_MS, Occurrence, World};
use regraft_model::Timestamp;
use regraft_model::measure::{Call, CallCount, Series};

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6361_6c6c_7321_2121;
/// Share in percent of the worlds with load that have calls.
const SHARE: u32 = 50;
/// Share in percent of those worlds in which the callers have metrics of their calls.
const MEASURED_SHARE: u32 = 70;
/// Calls a second from each pod.
const RATE: f64 = 10.0;
const CHAIN: [&str; 3] = ["shop", "cart", "mail"];
/// The share of a service's requests that need its callee.
const PASSED_ON: f64 = 0.5;

/// The first revision is verified by then.
const FIRST_RELEASE_MS: i64 = 45_000;

/// The calls of one world.
#[derive(Clone, Debug, Default)]
pub(crate) struct Calls {
    pub(crate) are_there: bool,
    are_measured: bool,
    /// When a request last failed for a callee.
    failed_at: Option<i64>,
    /// A service that no call reaches, whatever its pods do, and since when.
    cut: Option<(&'static str, i64)>,
}

impl Calls {
    /// Worlds with a planted bug have none, so that each bug keeps its known seed.
    pub(crate) fn drawn(seed: u64, options: &Options, is_measured: bool) -> Self {
        let mut rng = Rng::new(seed ^ SALT);
        let is_wanted = is_drawn(&mut rng, SHARE, options, false);
        Self {
            are_there: is_wanted && is_measured && options.plant.is_none(),
            are_measured: rng.chance(MEASURED_SHARE),
            ..Self::default()
        }
    }

    /// Calls of which the callers have metrics.
    pub(crate) fn with_metrics() -> Self {
        Self {
            are_there: true,
            are_measured: true,
            ..Self::default()
        }
    }

    /// Every call to a service fails from this time on. The service need not run in the cluster.
    pub(crate) fn cut_off(&mut self, service: &'static str, since: i64) {
        self.cut = Some((service, since));
    }

    pub(crate) fn is_cut_off(&self, service: &str, now: i64) -> bool {
        self.cut
            .is_some_and(|(name, since)| name == service && now >= since)
    }

    /// The service that a workload calls.
    pub(crate) fn callee(&self, workload: &str) -> Option<&'static str> {
        let position = CHAIN.iter().position(|name| *name == workload)?;
        CHAIN.get(position + 1).copied().filter(|_| self.are_there)
    }

    /// The share of a workload's requests that fail for its callee.
    pub(crate) fn failing_share(&mut self, cluster: &Cluster, workload: &str, now: i64) -> f64 {
        let Some(name) = self.callee(workload) else {
            return 0.0;
        };
        if self.is_cut_off(name, now) {
            self.failed_at = Some(now);
            return PASSED_ON;
        }
        let mut objects = cluster.objects.values();
        let Some(callee) =
            objects.find(|object| object.kind() == "Deployment" && object.name() == name)
        else {
            return 0.0;
        };
        let running = runs(cluster, callee).into_iter().filter(|run| run.pods > 0);
        let own = running.map(|run| match run.flavour {
            Flavour::Faulty => 0.3,
            Flavour::Strict => 1.0,
            _ => 0.0,
        });
        let share = PASSED_ON * own.fold(self.failing_share(cluster, name, now), f64::max);
        if share > 0.0 {
            self.failed_at = Some(now);
        }
        share
    }

    /// The metrics of the callers in a cluster, if they have any.
    pub(crate) fn measure(&mut self, cluster: &Cluster, now: i64) -> Vec<Series<Call>> {
        let mut all = Vec::new();
        for workload in cluster.objects.values() {
            let is_caller = self.are_measured && workload.kind() == "Deployment";
            let Some(callee) = self.callee(workload.name()).filter(|_| is_caller) else {
                continue;
            };
            let failing = self.failing_share(cluster, workload.name(), now) / PASSED_ON;
            for run in runs(cluster, workload).iter().filter(|run| run.pods > 0) {
                #[expect(clippy::cast_precision_loss, reason = "a few pods")]
                let rate = RATE * run.pods as f64;
                let counts = [(CallCount::All, rate), (CallCount::Failed, rate * failing)];
                all.extend(counts.map(|(count, value)| Series {
                    namespace: workload.namespace().to_owned(),
                    controller: run.set.name.clone(),
                    metric: Call {
                        callee: format!("{callee}.{callee}.svc"),
                        count,
                    },
                    values: vec![(Timestamp(now), value)],
                }));
            }
        }
        all
    }

    /// Whether a workload was on the path of failing calls a moment ago. Its good release can then look like the cause.
    pub(crate) fn is_on_failing_path(&self, workload: &str, now: i64) -> bool {
        CHAIN.contains(&workload) && self.failed_at.is_some_and(|at| now < at + KNOWN_FOR_MS)
    }
}

impl World {
    /// Draws releases of callees that fail their callers. Some follow a good release of the caller, which regraft may blame.
    pub(crate) fn schedule_calls(&mut self, seed: u64) {
        let mut rng = Rng::new(seed ^ SALT.rotate_left(8));
        let mut at = FIRST_RELEASE_MS + rng.range(0, 20_000);
        while self.traffic.calls.are_there && at < self.scenario.chaos_ms {
            let caller = rng.below(self.scenario.applications.len().clamp(2, CHAIN.len()) - 1);
            let mut release = |before_ms: i64, service: &'static str, flavour| {
                let deed = Deed::ReleaseService { service, flavour };
                self.at(EPOCH_MS + at - before_ms, Occurrence::Do(deed));
            };
            if rng.chance(40) {
                release(rng.range(0, 15_000), CHAIN[caller], Flavour::Good);
            }
            let flavour = if rng.chance(70) {
                Flavour::Strict
            } else {
                Flavour::Faulty
            };
            release(0, CHAIN[caller + 1], flavour);
            at += rng.range(50_000, 90_000);
        }
    }

    /// Releases the workload that has the name of its application.
    pub(crate) fn release_service(&mut self, service: &str, flavour: Flavour) {
        let mut files = self.tip_contents(service).into_iter();
        let found = files.find_map(|(path, content)| match content {
            Content::Deployment(workload) if workload.name == service => Some((path, workload)),
            _ => None,
        });
        if let Some((path, workload)) = found {
            self.release(path, workload, flavour);
        }
    }
}
