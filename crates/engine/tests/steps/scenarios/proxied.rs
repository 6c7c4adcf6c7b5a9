//! `web` behind `proxy`, as two applications with default times. Every pod stays ready, and the test says what the counters count.

use super::services::{Services, server};
use crate::world::git::FLEET;
use crate::world::metrics::series;
use regraft_engine::{Event, Moment};
use regraft_model::config::MetricsSpec;
use regraft_model::measure::{Count, Counted, Counts, Metric};
use regraft_model::probes::Requester;
use regraft_model::{Seconds, Timestamp};
use std::collections::{BTreeMap, VecDeque};

/// The counters of the pods of `web`, those that the proxy keeps for its route to `web`, and the proxy's own.
pub(crate) const PODS: &str = "web-5d4f9";
pub(crate) const ROUTE: &str = "service/web";
pub(crate) const PROXY: &str = "proxy-5d4f9";
const STEP_S: i64 = 5;
/// Rates span three minutes, and are read once a minute.
const WINDOW_STEPS: usize = 36;
const READING_STEPS: usize = 12;

/// The owner of a counter, what it counts, and how many a second.
pub(crate) type Answer = (&'static str, Count, f64);

pub(crate) struct Proxied {
    services: Services,
    pub(crate) answers: Vec<Answer>,
    window: VecDeque<Vec<Answer>>,
    steps: usize,
}

builds_on!(Proxied, services: Services);

/// The file of `proxy` or `web`.
pub(crate) fn manifest(name: &str, version: u32) -> String {
    server(
        name,
        version,
        if name == "proxy" { "http://web:80" } else { "" },
    )
}

/// So many requests a second pass an ingress controller, and succeed.
pub(crate) fn succeeding(rate: f64) -> Vec<Answer> {
    vec![
        (PODS, Count::Succeeded, rate),
        (ROUTE, Count::Succeeded, rate),
        (PROXY, Count::Passed, rate),
    ]
}

impl Proxied {
    /// Both have given these answers for ten minutes.
    pub(crate) fn running(mode: &str, answers: Vec<Answer>) -> Self {
        let applications = ["proxy", "web"].map(|name| (name, manifest(name, 1)));
        let mut services = Services::with(mode, "", &applications);
        services.git.commit("Use the default times", |files| {
            let quick = "confirmFor: 5s, verifyFor: 10s, rolloutWait: 60s";
            let fleet = files[FLEET].replace(quick, "cooldown: 10m");
            files.insert(FLEET.to_owned(), fleet);
        });
        services.push(&[]);
        let mut shop = Self {
            services,
            window: vec![answers.clone(); WINDOW_STEPS].into(),
            answers,
            steps: 0,
        };
        shop.pass(600);
        shop
    }

    /// A person releases the second version of an application. The counters count these answers once it is rolled out.
    pub(crate) fn release(&mut self, name: &str, answers: Vec<Answer>) {
        self.git.commit("Release", |files| {
            files.insert(format!("apps/{name}/all.yaml"), manifest(name, 2));
        });
        self.roll_out(name, answers);
    }

    /// Starts the pods of the next template of an application, once Git's change has arrived.
    pub(crate) fn roll_out(&mut self, name: &str, answers: Vec<Answer>) {
        self.seconds_until(|shop| {
            shop.cluster
                .object(&format!("{}-n1", shop.set(name)))
                .is_none()
        });
        self.pass(STEP_S);
        self.settle(name);
        self.answers = answers;
    }

    pub(crate) fn pass(&mut self, seconds: i64) {
        for _ in 0..seconds / STEP_S {
            self.advance(STEP_S * 1000);
            self.window.pop_front();
            self.window.push_back(self.answers.clone());
            self.steps += 1;
            self.read_counters();
            if self.steps.is_multiple_of(READING_STEPS) {
                self.read_rates();
            }
        }
    }

    /// Lets time pass until a condition holds, and returns the seconds.
    #[track_caller]
    pub(crate) fn seconds_until(&mut self, holds: impl Fn(&Self) -> bool) -> i64 {
        let began = self.now;
        while !holds(self) {
            let statuses = &self.view().statuses;
            assert!(
                self.now < began + 1_800_000,
                "{:#?} {statuses:#?}",
                self.incidents()
            );
            self.pass(STEP_S);
        }
        (self.now - began) / 1000
    }

    fn read_counters(&mut self) {
        let now = Timestamp(self.now);
        let all = self.answers.iter().map(|&(owner, count, rate)| {
            let proxy = if owner == ROUTE {
                format!("shop/{PROXY}")
            } else {
                String::new()
            };
            let counted = Counted {
                count,
                proxy,
                requester: Requester::User,
            };
            series(owner, counted, vec![(now, (rate * STEP_S as f64).round())])
        });
        let counts = Counts {
            namespaces: ["shop".to_owned()].into(),
            after: Timestamp(now.0 - STEP_S * 1000),
            until: now,
            step: Seconds(STEP_S.unsigned_abs()),
            series: all.collect(),
        };
        self.send(Event::Counted {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            counts: vec![counts],
        });
    }

    /// Rates lack the answers that an ingress controller gives by itself.
    fn read_rates(&mut self) {
        let mut means: BTreeMap<&'static str, (f64, f64)> = BTreeMap::new();
        for &(owner, count, rate) in self.window.iter().flatten() {
            if !matches!(count, Count::Passed | Count::Blocked | Count::Unserved) {
                let (requests, errors) = means.entry(owner).or_default();
                *requests += rate / WINDOW_STEPS as f64;
                if count == Count::Failed {
                    *errors += rate / WINDOW_STEPS as f64;
                }
            }
        }
        let now = Timestamp(self.now);
        let all = means.into_iter().flat_map(|(owner, (requests, errors))| {
            [(Metric::Requests, requests), (Metric::Errors, errors)]
                .map(|(metric, rate)| series(owner, metric, vec![(now, rate)]))
        });
        self.measure(Moment::Now, Ok(all.collect()));
    }
}
