//! A shop of six applications: frontend -> api -> cart -> redis, and api -> payment -> flags. Times are the defaults.
//!
//! Every pod stays ready. A service answers 500 when its callee fails. The rates follow from the live objects, and span three
//! minutes as those of Prometheus do. Nothing measures redis and flags.

use super::services::{Services, deployment};
use crate::world::git::FLEET;
use crate::world::metrics;
use crate::world::objects::deployment_status;
use regraft_engine::{Event, Moment};
use regraft_model::config::MetricsSpec;
use regraft_model::measure::{Call, CallCount, Count, Counted, Counts, Metric, Series};
use regraft_model::probes::Requester;
use regraft_model::{Incident, Seconds, Timestamp};
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};

/// Each service, with the callees that its requests are spread over. An empty name is work that it does alone.
const CALLS: [(&str, &[&str]); 6] = [
    ("frontend", &["api"]),
    ("api", &["cart", "payment", ""]),
    ("cart", &["redis"]),
    ("payment", &["flags"]),
    ("redis", &[""]),
    ("flags", &[""]),
];
const MEASURED: [&str; 4] = ["frontend", "api", "cart", "payment"];
const VISITS_PER_S: f64 = 30.0;
const STEP_S: i64 = 5;
const WINDOW_STEPS: usize = 36;

/// Requests and errors a second, by the controller of the pods.
type Rates = BTreeMap<String, (f64, f64)>;

/// What the metrics source does instead of its work.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MetricsFault {
    Fails,
    Empty,
    /// It repeats its last reading.
    Stale,
    Hangs,
}

pub(crate) struct Storefront {
    services: Services,
    /// The services that reject their callers for a reason outside Git.
    pub(crate) locked: Vec<&'static str>,
    /// Whether callers reuse their connections, so that they do not notice a broken Service.
    pub(crate) keeps_connections: bool,
    /// The images whose pods answer 500, and those whose pods crash after the old ones have gone.
    pub(crate) failing_images: Vec<&'static str>,
    pub(crate) crashing_images: Vec<&'static str>,
    /// The callers with client metrics, each with its callee and the share of the calls that these show as rejected.
    pub(crate) measured_calls: Vec<(&'static str, &'static str, f64)>,
    /// Whether the source also has raw counters, which it scrapes every five seconds.
    pub(crate) has_counters: bool,
    pub(crate) metrics_fault: Option<MetricsFault>,
    /// The services whose series the source lacks.
    pub(crate) unscraped: Vec<&'static str>,
    /// The readings that a fault has kept from regraft.
    pub(crate) missed: Vec<Vec<Series>>,
    last_reading: Vec<Series>,
    /// The ReplicaSet of each service that has its pods.
    running: BTreeMap<&'static str, String>,
    window: VecDeque<Rates>,
    steps: usize,
}

builds_on!(Storefront, services: Services);

/// The file of a service. The image `bad` answers 500, `late` does so after its calls, `flaky` for a fifth of the requests,
/// `lossy` for 35% while it passes the others on, and `strict` answers 400.
pub(crate) fn manifest(name: &str, image: &str) -> String {
    let (_, callees) = CALLS.iter().find(|(known, _)| *known == name).unwrap();
    let urls = callees.iter().filter(|callee| !callee.is_empty());
    let urls = Vec::from_iter(urls.map(|callee| format!("http://{callee}:80"))).join(" ");
    let deployment = deployment(name, &format!("{name}:{image}"), &urls);
    format!(
        "{deployment}          ports: [{{containerPort: 8080}}]
      volumes: [{{name: settings, configMap: {{name: {name}}}}}]
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{mode: normal}}}}
---
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec:
  selector: {{app: {name}}}
  ports: [{{port: 80, targetPort: 8080}}]
"
    )
}

impl Storefront {
    /// The shop on its first day: it has served for an hour.
    pub(crate) fn open() -> Self {
        Self::running("auto", "1")
    }

    /// The same with a source that has raw counters, as Prometheus does.
    pub(crate) fn with_counters() -> Self {
        let mut shop = Self::open();
        shop.has_counters = true;
        shop.pass(600);
        shop
    }

    /// The same in any mode, and with any tag for its images.
    pub(crate) fn running(mode: &str, tag: &str) -> Self {
        let applications = CALLS.map(|(name, _)| (name, manifest(name, tag)));
        Self::of(Services::with(mode, "", &applications))
    }

    /// The same as the one application `shop`.
    pub(crate) fn in_one_application(mode: &str) -> Self {
        let file = CALLS.map(|(name, _)| manifest(name, "1")).join("---\n");
        Self::of(Services::with(mode, "", &[("shop", file)]))
    }

    fn of(mut services: Services) -> Self {
        services.git.commit("Use the default times", |files| {
            let quick = "confirmFor: 5s, verifyFor: 10s, rolloutWait: 60s";
            let fleet = files[FLEET].replace(quick, "cooldown: 10m");
            files.insert(FLEET.to_owned(), fleet);
        });
        services.push(&[]);
        let mut shop = Self {
            running: CALLS.map(|(name, _)| (name, services.set(name))).into(),
            services,
            locked: Vec::new(),
            keeps_connections: false,
            failing_images: Vec::new(),
            crashing_images: Vec::new(),
            measured_calls: Vec::new(),
            has_counters: false,
            metrics_fault: None,
            unscraped: Vec::new(),
            missed: Vec::new(),
            last_reading: Vec::new(),
            window: VecDeque::new(),
            steps: 0,
        };
        shop.window = vec![shop.rates(); WINDOW_STEPS].into();
        let past = Vec::from_iter((1..=60).rev().map(|ago| shop.now - ago * 60_000));
        let history = shop.series(&past);
        shop.measure(Moment::Past, Ok(history));
        shop.pass(120);
        shop
    }

    /// A person commits the file of one service, and it is applied. Returns the short revision.
    pub(crate) fn commit(&mut self, name: &str, text: String) -> String {
        self.commit_as("Change", name, text)
    }

    /// The same with a commit message.
    pub(crate) fn commit_as(&mut self, message: &str, name: &str, text: String) -> String {
        self.git.commit(message, |files| {
            drop(files.insert(format!("apps/{name}/all.yaml"), text.clone()))
        });
        let revision = self.git.tip().revision.clone();
        self.seconds_until(|shop| {
            shop.view()
                .heads
                .values()
                .all(|head| head.revision == revision)
        });
        self.pass(STEP_S);
        revision.short().to_owned()
    }

    pub(crate) fn pass(&mut self, seconds: i64) {
        for _ in 0..seconds / STEP_S {
            self.advance(STEP_S * 1000);
            self.roll_out();
            let rates = self.rates();
            self.window.pop_front();
            self.window.push_back(rates);
            self.steps += 1;
            if self.has_counters && self.steps.is_multiple_of(3) {
                self.read_counters();
            }
            if self.steps.is_multiple_of(12) {
                self.read_metrics();
                self.read_calls();
            }
        }
    }

    fn read_calls(&mut self) {
        let mut series = Vec::new();
        for (caller, callee, share) in &self.measured_calls {
            for (count, rate) in [(CallCount::All, 10.0), (CallCount::Rejected, 10.0 * share)] {
                let callee = format!("{callee}.shop.svc.cluster.local");
                let values = vec![(Timestamp(self.now), rate)];
                let controller = self.controller(caller);
                series.push(metrics::series(&controller, Call { callee, count }, values));
            }
        }
        if !series.is_empty() {
            self.send(Event::MeasuredCalls {
                cluster: "eu".into(),
                spec: MetricsSpec::default(),
                series,
            });
        }
    }

    /// The name under which metrics know the newest pods of a service.
    fn controller(&self, name: &str) -> String {
        let version = self.cluster.replica_sets(name).len();
        format!("{name}-bcdf{}", &"ghjklmnpq"[version..=version])
    }

    /// Sends the counts of the last three steps. The rates at the start of a step hold until its end.
    fn read_counters(&mut self) {
        let mut counts: BTreeMap<(&String, bool), Vec<(Timestamp, f64)>> = BTreeMap::new();
        for (ago, rates) in (0..3).rev().zip(self.window.iter().skip(WINDOW_STEPS - 4)) {
            let at = Timestamp(self.now - ago * STEP_S * 1000);
            for (controller, &(requests, errors)) in rates {
                for (has_failed, rate) in [(false, requests - errors), (true, errors)] {
                    let count = (rate * STEP_S as f64).round();
                    let values = counts.entry((controller, has_failed)).or_default();
                    values.push((at, count));
                }
            }
        }
        counts
            .retain(|(controller, _), _| MEASURED.iter().any(|name| controller.starts_with(name)));
        let series = counts
            .into_iter()
            .map(|((controller, has_failed), values)| {
                let counted = Counted {
                    count: if has_failed {
                        Count::Failed
                    } else {
                        Count::Succeeded
                    },
                    proxy: String::new(),
                    requester: Requester::default(),
                };
                metrics::series(controller, counted, values)
            });
        let counts = Counts {
            namespaces: ["shop".to_owned()].into(),
            after: Timestamp(self.now - 3 * STEP_S * 1000),
            until: Timestamp(self.now),
            step: Seconds(STEP_S.unsigned_abs()),
            series: series.collect(),
        };
        self.send(Event::Counted {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            counts: vec![counts],
        });
    }

    fn read_metrics(&mut self) {
        let mut series = self.series(&[self.now]);
        series.retain(|one| {
            !self
                .unscraped
                .iter()
                .any(|name| one.controller.starts_with(name))
        });
        match self.metrics_fault {
            Some(_) => self.missed.push(series),
            None => self.last_reading = series,
        }
        let outcome = match self.metrics_fault {
            None | Some(MetricsFault::Stale) => Ok(self.last_reading.clone()),
            Some(MetricsFault::Fails) => Err("connection refused".to_owned()),
            Some(MetricsFault::Empty) => Ok(Vec::new()),
            Some(MetricsFault::Hangs) => return,
        };
        self.measure(Moment::Now, outcome);
    }

    /// Lets time pass until a condition holds, and returns the seconds.
    #[track_caller]
    pub(crate) fn seconds_until(&mut self, holds: impl Fn(&Self) -> bool) -> i64 {
        let began = self.now;
        while !holds(self) {
            assert!(
                self.now < began + 1_800_000,
                "{:#?} {:#?}",
                self.incidents(),
                self.view().statuses
            );
            self.pass(STEP_S);
        }
        (self.now - began) / 1000
    }

    /// The share of the visitors whose request fails now.
    pub(crate) fn failing_share(&self) -> f64 {
        self.call("frontend", 1.0, &mut Rates::new())
    }

    /// The subjects of regraft's commits, up to the revision that they name.
    pub(crate) fn repairs(&self) -> Vec<String> {
        let requests = self.git.requests.iter();
        let subject = |message: &str| message.split(' ').take(2).collect::<Vec<_>>().join(" ");
        let describe = |request: &regraft_model::git::CommitRequest| {
            let proposed = if request.push_to == request.branch {
                ""
            } else {
                "proposed "
            };
            format!("{proposed}{}", subject(&request.message))
        };
        requests.map(describe).collect()
    }

    /// Each incident with its application and its end.
    pub(crate) fn stories(&self) -> Vec<String> {
        let story = |incident: &Incident| {
            let outcome = incident
                .outcome
                .as_ref()
                .map(|outcome| outcome.kind.to_string());
            format!(
                "{}: {}",
                incident.application,
                outcome.unwrap_or(incident.phase.to_string())
            )
        };
        self.incidents().iter().map(story).collect()
    }

    fn live(&self, kind: &str, name: &str) -> Option<&Value> {
        let mut objects = self.cluster.of_kind(kind);
        objects.find(|object| object["metadata"]["name"] == name)
    }

    fn image(&self, name: &str) -> &str {
        let pod = &self.live("Deployment", name).unwrap()["spec"]["template"]["spec"];
        pod["containers"][0]["image"].as_str().unwrap()
    }

    /// Plays the Deployment controller and the kubelets.
    fn roll_out(&mut self) {
        for (name, _) in CALLS {
            let is_stopped = self.live("Deployment", name).unwrap()["spec"]["replicas"] == 0;
            let wanted = if is_stopped {
                String::new()
            } else {
                self.set(name)
            };
            let old = self.running.insert(name, wanted.clone()).unwrap();
            if old != wanted && is_stopped {
                self.change("Deployment", name, |live| {
                    live["status"] = deployment_status(0, 0, "NewReplicaSetAvailable")
                });
                for node in super::services::NODES {
                    self.delete(&format!("{old}-{node}"));
                }
            } else if old != wanted && self.crashing_images.contains(&self.image(name)) {
                self.drop_older_pods(name);
                self.crash(name, "the schema is newer than this version");
            } else if old != wanted {
                self.settle(name);
            }
        }
    }

    fn rates(&self) -> Rates {
        let mut rates = Rates::new();
        self.call("frontend", VISITS_PER_S, &mut rates);
        rates
    }

    /// Sends requests to a service, and returns how many of them fail for the caller.
    fn call(&self, name: &str, requests: f64, rates: &mut Rates) -> f64 {
        let Some((_, callees)) = CALLS.iter().find(|(known, _)| *known == name) else {
            return 0.0;
        };
        let image = self.image(name);
        if self.running[name].is_empty() || self.crashing_images.contains(&image) {
            return requests;
        }
        let controller = self.controller(name);
        let service = self
            .live("Service", name)
            .filter(|service| service["spec"]["selector"]["app"] == name);
        let port = service.map(|service| &service["spec"]["ports"][0]["targetPort"]);
        if port.is_none_or(|port| port != 8080) && !self.keeps_connections {
            rates.entry(controller).or_default();
            return requests;
        }
        let is = |tag: &str| image == format!("{name}:{tag}");
        let is_misconfigured = self.live("ConfigMap", name).unwrap()["data"]["mode"] != "normal";
        let each = requests / callees.len() as f64;
        let (errors, failed) = if is("strict") || self.locked.contains(&name) {
            (0.0, requests)
        } else if is("late") {
            for callee in *callees {
                self.call(callee, each, rates);
            }
            (requests, requests)
        } else if is("lossy") {
            let passed = |callee: &&str| self.call(callee, 0.65 * each, rates);
            let failed = 0.35 * requests + callees.iter().map(passed).sum::<f64>();
            (failed, failed)
        } else if is("flaky") {
            (requests / 5.0, requests / 5.0)
        } else if is("bad") || is_misconfigured || self.failing_images.contains(&image) {
            (requests, requests)
        } else {
            let failed = callees
                .iter()
                .map(|callee| self.call(callee, each, rates))
                .sum();
            (failed, failed)
        };
        rates.insert(controller, (requests, errors));
        failed
    }

    fn series(&self, times: &[i64]) -> Vec<Series> {
        let mut means = Rates::new();
        for (controller, (requests, errors)) in self.window.iter().flatten() {
            let mean = means.entry(controller.clone()).or_default();
            mean.0 += requests / WINDOW_STEPS as f64;
            mean.1 += errors / WINDOW_STEPS as f64;
        }
        means.retain(|controller, _| MEASURED.iter().any(|name| controller.starts_with(name)));
        let of_controller = |(controller, (requests, errors)): (String, (f64, f64))| {
            [
                (Metric::Requests, requests),
                (Metric::Errors, errors),
                (Metric::Pods, 2.0),
            ]
            .map(|(metric, value)| {
                // Visitors do not come like clockwork.
                let noise = |at: i64| {
                    if metric == Metric::Pods {
                        1.0
                    } else {
                        0.97 + 0.006 * (at / 60_000 * 7 % 11) as f64
                    }
                };
                metrics::series(
                    &controller,
                    metric,
                    times
                        .iter()
                        .map(|&at| (Timestamp(at), value * noise(at)))
                        .collect(),
                )
            })
        };
        means.into_iter().flat_map(of_controller).collect()
    }
}
