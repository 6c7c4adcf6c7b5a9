//! Reads the metrics of clusters, for as long as the engine asks for them: their history, and what is new. Where senders
//! bring them there is no history: what is usual then comes from this member's own registers, and from other clusters.

mod backfill;
mod counter;
mod gap;
mod probe;

use super::clusters::Clusters;
use super::engine::Engine;
use super::receive::Receiver;
use backfill::{Backfill, Recipient};
use counter::Counter;
use futures::FutureExt as _;
use gap::GapFinder;
use regraft_config::MetricsService;
use regraft_engine::{Event, LOOKS_AN_INTERVAL, Moment, SURVEY_INTERVALS};
use regraft_model::ObjectKey;
use regraft_model::config::MetricsSpec;
use regraft_model::id::{ApplicationName, ClusterName};
use regraft_model::measure::{SCRAPES, Series};
use regraft_model::text::counted;
use regraft_model::time::{Seconds, Timestamp};
use regraft_process::clock;
use regraft_process::failure::chain;
use regraft_telemetry::{
    Ask, AskError, CheckReader, Credentials, Datadog, Error, Found, Prometheus, Range,
    ServiceProxy, Store, choose, direct, discover, resource_metrics,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::{CancellationToken, DropGuard};

/// The message if no sender is configured.
const NO_SENDER: &str =
    "this member's configuration has no entry for the cluster in `receive.senders`";

/// The first calls of a cluster are compared with those of so long ago.
const CALLS_BASELINE: Seconds = Seconds(3600);

/// Namespaces with the applications that have workloads there.
type Namespaces = BTreeMap<String, BTreeSet<ApplicationName>>;

/// The clusters whose metrics are read.
pub(super) struct Meter {
    services: Arc<[MetricsService]>,
    receiver: Arc<Receiver>,
    clusters: Arc<Clusters>,
    engine: Engine,
    runtime: tokio::runtime::Handle,
    histories: Arc<Semaphore>,
    followed: Mutex<BTreeMap<ClusterName, Followed>>,
}

struct Followed {
    spec: MetricsSpec,
    service: watch::Receiver<Option<Arc<Prometheus>>>,
    namespaces: watch::Sender<Namespaces>,
    suspects: watch::Sender<BTreeSet<ObjectKey>>,
    counted_closely: watch::Sender<BTreeSet<String>>,
    _current: DropGuard,
}

impl Meter {
    /// Must be called inside the runtime.
    pub(super) fn new(
        clusters: Arc<Clusters>,
        engine: Engine,
        services: Vec<MetricsService>,
        receiver: Arc<Receiver>,
    ) -> Self {
        Self {
            services: services.into(),
            receiver,
            clusters,
            engine,
            runtime: tokio::runtime::Handle::current(),
            histories: Arc::new(Semaphore::new(1)),
            followed: Mutex::default(),
        }
    }

    /// Reads the metrics of exactly these namespaces of a cluster from now on.
    /// At first only so much is read `back`.
    pub(super) fn follow(
        &self,
        cluster: ClusterName,
        spec: MetricsSpec,
        namespaces: Namespaces,
        back: Seconds,
    ) {
        let mut followed = self.followed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = followed.get(&cluster).filter(|known| known.spec == spec) {
            known.namespaces.send_replace(namespaces);
            return;
        }
        self.receiver.forget(&cluster);
        let (namespaces, wanted) = watch::channel(namespaces);
        let (suspects, focused) = watch::channel(BTreeSet::new());
        let counted_closely = watch::Sender::new(BTreeSet::new());
        let current = CancellationToken::new();
        let recipient = Recipient {
            engine: self.engine.clone(),
            cluster: cluster.clone(),
            spec: spec.clone(),
            turns: Arc::clone(&self.histories),
        };
        let service = watch::Sender::new(None);
        let counter = Counter {
            engine: self.engine.clone(),
            cluster: cluster.clone(),
            spec: spec.clone(),
            service: service.subscribe(),
            namespaces: wanted.clone(),
            focus: counted_closely.subscribe(),
            problem: watch::Sender::new(None),
        };
        let reader = Reader {
            services: Arc::clone(&self.services),
            receiver: Arc::clone(&self.receiver),
            cluster: cluster.clone(),
            spec: spec.clone(),
            namespaces: wanted,
            suspects: focused,
            counted_service: service.clone(),
            count_problem: counter.problem.subscribe(),
            close_problem: None,
            survey_problem: None,
            clusters: Arc::clone(&self.clusters),
            engine: self.engine.clone(),
            source: None,
            is_in_doubt: false,
            has_calls_baseline: false,
            checks: CheckReader::default(),
            proxy: ServiceProxy::default(),
            place: String::new(),
            backfill: Backfill::new(recipient, back),
            gaps: GapFinder::default(),
        };
        let _runtime = self.runtime.enter();
        clock::start(current.clone().run_until_cancelled_owned(reader.run()));
        clock::start(current.clone().run_until_cancelled_owned(counter.run()));
        let _current = current.drop_guard();
        followed.insert(
            cluster,
            Followed {
                spec,
                service: service.subscribe(),
                namespaces,
                suspects,
                counted_closely,
                _current,
            },
        );
    }

    /// Looks closely at exactly these workloads of a cluster from now on.
    pub(super) fn focus(&self, cluster: &ClusterName, workloads: BTreeSet<ObjectKey>) {
        let followed = self.followed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = followed.get(cluster) {
            known.suspects.send_replace(workloads);
        }
    }

    /// Reads the counts of exactly these namespaces scrape by scrape from now on.
    pub(super) fn count_closely(&self, cluster: &ClusterName, namespaces: BTreeSet<String>) {
        let followed = self.followed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = followed.get(cluster) {
            known.counted_closely.send_replace(namespaces);
        }
    }

    /// The Prometheus of a cluster with its interval, if this member reads one.
    pub(super) fn service(&self, cluster: &ClusterName) -> Option<(Arc<Prometheus>, Seconds)> {
        let followed = self.followed.lock().unwrap_or_else(PoisonError::into_inner);
        let known = followed.get(cluster)?;
        Some((known.service.borrow().clone()?, known.spec.interval))
    }

    pub(super) fn leave(&self, cluster: &ClusterName) {
        let mut followed = self.followed.lock().unwrap_or_else(PoisonError::into_inner);
        followed.remove(cluster);
        self.receiver.forget(cluster);
    }
}

/// Where metrics come from.
enum Source {
    /// A service like Prometheus.
    Service(Arc<Prometheus>),
    /// Datadog, for requests, errors and latency.
    Datadog(Arc<Datadog>),
    /// Senders, which bring them.
    Senders,
    /// `metrics.k8s.io`: processors and memory of this moment.
    Resources(Ask),
}

/// Who reads the metrics of one cluster.
struct Reader {
    /// Services that want credentials.
    services: Arc<[MetricsService]>,
    receiver: Arc<Receiver>,
    cluster: ClusterName,
    spec: MetricsSpec,
    namespaces: watch::Receiver<Namespaces>,
    suspects: watch::Receiver<BTreeSet<ObjectKey>>,
    counted_service: watch::Sender<Option<Arc<Prometheus>>>,
    count_problem: watch::Receiver<Option<String>>,
    /// Why the newest close look failed, and the newest survey.
    close_problem: Option<String>,
    survey_problem: Option<String>,
    clusters: Arc<Clusters>,
    engine: Engine,
    source: Option<Source>,
    /// Whether it knew nothing of the workloads when it was read last.
    is_in_doubt: bool,
    /// Whether it has asked for earlier calls.
    has_calls_baseline: bool,
    checks: CheckReader,
    proxy: ServiceProxy,
    /// What it is, for people.
    place: String,
    backfill: Backfill,
    gaps: GapFinder,
}

impl Reader {
    async fn run(mut self) {
        let interval = Duration::from_secs(self.spec.interval.0);
        let mut readings = clock::ticker(interval);
        let mut looks = clock::ticker(interval / LOOKS_AN_INTERVAL);
        let mut surveys = clock::ticker(interval * SURVEY_INTERVALS);
        // The first reading finds the source.
        readings.tick().await;
        self.read_all().await;
        loop {
            tokio::select! {
                _ = readings.tick() => self.read_all().await,
                _ = looks.tick() => self.close_problem = self.look_closely().await.err(),
                _ = surveys.tick() => self.survey_problem = self.survey().await.err(),
            }
        }
    }

    async fn read_all(&mut self) {
        let outcome = self.read().await;
        self.counted_service.send_replace(match &self.source {
            Some(Source::Service(service)) => Some(Arc::clone(service)),
            _ => None,
        });
        // Neither calls nor custom metrics hold up anything else.
        let own = if outcome.is_ok() {
            let calls = self.read_calls().await;
            let checks = self.read_checks().await;
            self.read_own().await.and(calls).and(checks).err()
        } else {
            None
        };
        let aside = self.close_problem.as_ref().or(self.survey_problem.as_ref());
        let count_problem = self.count_problem.borrow().clone();
        let aside = self.backfill.problem().or(aside).or(count_problem.as_ref());
        let problem = outcome.as_ref().err().or(own.as_ref()).or(aside);
        let (clusters, place) = (&self.clusters, &self.place);
        clusters.note_metrics(&self.cluster, place, problem.map(String::as_str));
        if let Err(problem) = outcome {
            self.tell(Moment::Now, Err(problem)).await;
        }
    }

    /// Reads the single pods of the suspects.
    async fn look_closely(&self) -> Result<(), String> {
        let suspects = self.suspects.borrow().clone();
        let (Some(Source::Service(service)), false) = (&self.source, suspects.is_empty()) else {
            return Ok(());
        };
        let samples = service.pods(&suspects, self.newest()).await;
        let event = Event::MeasuredClosely {
            cluster: self.cluster.clone(),
            spec: self.spec.clone(),
            samples: samples.map_err(|error| format!("cannot read per-pod metrics: {error}"))?,
        };
        self.engine.tell(event).await;
        Ok(())
    }

    /// Reads volumes and clocks.
    async fn survey(&self) -> Result<(), String> {
        let Some(Source::Service(service)) = &self.source else {
            return Ok(());
        };
        let namespaces = self.namespaces.borrow().keys().cloned().collect();
        let samples = service.survey(&namespaces, clock::now()).await;
        let event = Event::Surveyed {
            cluster: self.cluster.clone(),
            spec: self.spec.clone(),
            samples: samples
                .map_err(|error| format!("cannot read volume and clock metrics: {error}"))?,
        };
        self.engine.tell(event).await;
        Ok(())
    }

    async fn read(&mut self) -> Result<(), String> {
        let wanted = self.namespaces.borrow_and_update().clone();
        // After an error the service may be another one, and so may one that knows nothing.
        let source = match self.source.take().filter(|_| !self.is_in_doubt) {
            Some(source) => source,
            None => self.find().await?,
        };
        let series = match source {
            Source::Service(service) => {
                let series = self.read_store(service.clone(), &wanted).await;
                let series = series.map_err(|error| error.to_string())?;
                self.source = Some(Source::Service(service));
                self.is_in_doubt = series.is_empty();
                self.tell_early(series, &wanted).await
            }
            Source::Datadog(datadog) => {
                let series = self.read_store(datadog.clone(), &wanted).await;
                // It knows how long to wait for its rate limit. After another error the keys may be new ones.
                if matches!(series, Ok(_) | Err(Error::Refused { status: 429, .. })) {
                    self.source = Some(Source::Datadog(datadog));
                }
                let mut series = series.map_err(|error| error.to_string())?;
                self.add_resources(&mut series).await;
                // Traces name no namespace, so one history counts for all.
                if !self.backfill.is_complete("", &wanted) {
                    self.tell(Moment::Early, Ok(std::mem::take(&mut series)))
                        .await;
                }
                series
            }
            Source::Senders => self.read_received(&wanted)?,
            // A better source may come, so this one is not kept.
            Source::Resources(api) => {
                let read = resource_metrics(&api, clock::now()).await;
                read.map_err(|error| error.to_string())?
            }
        };
        self.tell(Moment::Now, Ok(series)).await;
        Ok(())
    }

    async fn read_store(
        &mut self,
        store: Arc<dyn Store>,
        wanted: &Namespaces,
    ) -> Result<Vec<Series>, Error> {
        self.backfill.advance(&store, wanted).await;
        let namespaces = wanted.keys().cloned().collect();
        let series = store.newest(&namespaces, self.newest()).await?;
        let gap = self.gaps.before(&series, self.newest());
        // A live value would put an incomplete history to use.
        if let Some(gap) = gap.filter(|_| self.backfill.is_complete("", wanted)) {
            match gap::read(store.as_ref(), namespaces, gap).await {
                Ok(parts) => {
                    for part in parts {
                        self.tell(Moment::Now, Ok(part)).await;
                    }
                }
                Err(error) => {
                    tracing::warn!(cluster = %self.cluster, %error, "cannot read the history of a gap in the metrics");
                }
            }
        }
        Ok(series)
    }

    /// Tells the series whose history is incomplete, and returns the others.
    async fn tell_early(&self, series: Vec<Series>, wanted: &Namespaces) -> Vec<Series> {
        let (ready, early): (Vec<_>, Vec<_>) = series
            .into_iter()
            .partition(|series| self.backfill.is_complete(&series.namespace, wanted));
        if !early.is_empty() {
            self.tell(Moment::Early, Ok(early)).await;
        }
        ready
    }

    /// Adds processors and memory to the moment of a reading that has neither. A cluster need not measure them.
    async fn add_resources(&self, series: &mut Vec<Series>) {
        let moment = series.first().and_then(|one| Some(one.values.last()?.0));
        for mut one in resource_metrics(&self.api(), clock::now())
            .await
            .unwrap_or_default()
        {
            one.values
                .iter_mut()
                .for_each(|(time, _)| *time = moment.unwrap_or(*time));
            series.push(one);
        }
    }

    fn read_received(&mut self, wanted: &Namespaces) -> Result<Vec<Series>, String> {
        let mut received = self.receiver.of(&self.cluster).ok_or(NO_SENDER)?;
        let now = clock::now();
        let (namespaces, spec) = (wanted.keys().cloned().collect(), &self.spec);
        received.look_after(namespaces, &spec.labels, spec.interval, now);
        self.place = match received.senders(now) {
            0 => "received".to_owned(),
            senders => format!("received from {}", counted(senders, "sender")),
        };
        received.read(now).map_err(|error| error.to_string())
    }

    /// Reads the calls between services.
    async fn read_calls(&mut self) -> Result<(), String> {
        let now = self.newest();
        if !std::mem::replace(&mut self.has_calls_baseline, true) {
            let start = Timestamp(now.start.0 - CALLS_BASELINE.as_millis());
            // Without it, the first live values become the baseline.
            let _ = self
                .report_calls(Range {
                    start,
                    end: start,
                    ..now
                })
                .await;
        }
        self.report_calls(now).await
    }

    async fn report_calls(&self, moment: Range) -> Result<(), String> {
        let Some(Source::Service(service)) = &self.source else {
            return Ok(());
        };
        let namespaces = self.namespaces.borrow().keys().cloned().collect();
        let series = service.calls(&namespaces, moment).await;
        let series = series.map_err(|error| {
            format!("cannot read the metrics of calls between services: {error}")
        })?;
        if !series.is_empty() {
            let (cluster, spec) = (self.cluster.clone(), self.spec.clone());
            self.engine
                .tell(Event::MeasuredCalls {
                    cluster,
                    spec,
                    series,
                })
                .await;
        }
        Ok(())
    }

    /// Reads the runs of synthetic checks.
    async fn read_checks(&mut self) -> Result<(), String> {
        let Some(Source::Service(service)) = &self.source else {
            return Ok(());
        };
        let reading = self.checks.read(service, clock::now()).await;
        let reading = reading
            .map_err(|error| format!("cannot read the results of synthetic checks: {error}"))?;
        // An empty reading tells checks that were removed from checks that cannot be read.
        let event = Event::Checked {
            cluster: self.cluster.clone(),
            spec: self.spec.clone(),
            reading,
        };
        self.engine.tell(event).await;
        Ok(())
    }

    /// Runs people's own queries. A failing one is reported, and the others count.
    async fn read_own(&self) -> Result<(), String> {
        if self.spec.queries.is_empty() {
            return Ok(());
        }
        let Some(Source::Service(service)) = &self.source else {
            return Err("custom `queries` need Prometheus or a compatible service".to_owned());
        };
        let (mut series, mut outcome) = (Vec::new(), Ok(()));
        for query in &self.spec.custom_queries() {
            match service.own(query, self.newest()).await {
                Ok(read) if read.is_empty() => {
                    outcome = Err(format!(
                        "the query `{}` returns no series with the labels `namespace` and `pod`",
                        query.name
                    ));
                }
                Ok(read) => series.extend(read),
                Err(error) => outcome = Err(format!("the query `{}`: {error}", query.name)),
            }
        }
        let event = Event::MeasuredOwn {
            cluster: self.cluster.clone(),
            spec: self.spec.clone(),
            series,
        };
        self.engine.tell(event).await;
        outcome
    }

    /// This moment.
    fn newest(&self) -> Range {
        let (now, interval) = (clock::now(), self.spec.interval);
        Range {
            start: now,
            end: now,
            step: interval,
            window: Seconds(interval.0 * SCRAPES),
        }
    }

    /// The service that the configuration names; else the senders; else a service that is found in the cluster; else the
    /// cluster itself.
    async fn find(&mut self) -> Result<Source, String> {
        if let Some((url, credentials)) = Self::address(&self.spec, &self.services)? {
            let ask = direct(&url, &credentials).map_err(|error| error.to_string())?;
            self.place = url;
            let named = self
                .services
                .iter()
                .find(|it| it.name == self.spec.credentials);
            let Some(spans) = named.and_then(|service| service.datadog_spans.as_ref()) else {
                return Ok(self.service(ask, ""));
            };
            let datadog = Datadog::new(ask, &self.place, spans, &self.spec.labels);
            return Ok(Source::Datadog(Arc::new(
                datadog.map_err(|error| error.to_string())?,
            )));
        }
        if self.receiver.of(&self.cluster).is_some() {
            return Ok(Source::Senders);
        }
        let api = self.api();
        let found = discover(&api).await.map_err(|error| error.to_string())?;
        let api = self
            .proxy
            .wrap(api, &found, self.clusters.vantage(&self.cluster));
        Ok(match self.best(&api, found).await {
            Some(found) => {
                let place = found.to_string();
                if self.place != place {
                    // Another one may remember more.
                    self.backfill.forget();
                    self.place = place;
                }
                self.service(api, found.base())
            }
            None => {
                "metrics.k8s.io".clone_into(&mut self.place);
                self.backfill.forget();
                Source::Resources(api)
            }
        })
    }

    /// The service to read. One that was chosen stays, while it knows anything.
    async fn best(&self, api: &Ask, mut found: Vec<Found>) -> Option<Found> {
        let same = found.iter().position(|it| it.to_string() == self.place);
        if let Some(same) = same.filter(|_| !self.is_in_doubt) {
            return Some(found.swap_remove(same));
        }
        let wanted = self.namespaces.borrow().keys().cloned().collect();
        choose(api, found, &self.spec.labels, &wanted, self.newest()).await
    }

    /// Where the configuration says that the metrics are, and what is wanted there.
    fn address(
        spec: &MetricsSpec,
        services: &[MetricsService],
    ) -> Result<Option<(String, Credentials)>, String> {
        let MetricsSpec {
            url, credentials, ..
        } = spec;
        if credentials.is_empty() {
            let url = Some(url).filter(|url| !url.is_empty());
            return Ok(url.map(|url| (url.clone(), Credentials::default())));
        }
        let mut known = services.iter();
        let service = known.find(|it| it.name == *credentials).ok_or_else(|| {
            format!("`{credentials}` is missing under `metrics` in this member's regraft.yaml: add it, and restart the member")
        })?;
        let url = if url.is_empty() { &service.url } else { url };
        if !service.is_at(url) {
            return Err(format!(
                "regraft sends the credentials `{credentials}` only to {}, but the Cluster specifies {url}; correct one of the two URLs",
                service.url
            ));
        }
        let credentials = service.credentials().map_err(|error| chain(&error))?;
        Ok(Some((url.clone(), credentials)))
    }

    fn service(&self, ask: Ask, base: impl Into<String>) -> Source {
        let service = Prometheus::new(ask, &*self.place, base).with_queries(&self.spec.queries);
        Source::Service(Arc::new(service.with_labels(&self.spec.labels)))
    }

    /// Asks the cluster's API server.
    fn api(&self) -> Ask {
        let (clusters, cluster) = (Arc::clone(&self.clusters), self.cluster.clone());
        Arc::new(move |path| {
            let (clusters, cluster) = (Arc::clone(&clusters), cluster.clone());
            async move { clusters.get(&cluster, &path).await.map_err(refused) }.boxed()
        })
    }

    async fn tell(&self, moment: Moment, outcome: Result<Vec<Series>, String>) {
        let cluster = self.cluster.clone();
        let event = Event::Measured {
            cluster,
            spec: self.spec.clone(),
            moment,
            outcome,
        };
        self.engine.tell(event).await;
    }
}

fn refused(error: regraft_cluster::Error) -> AskError {
    match error {
        regraft_cluster::Error::Refused { status, .. } => AskError::Refused {
            status: status.code,
            said: status.message,
        },
        regraft_cluster::Error::TooLarge { .. } => AskError::TooLarge,
        error => AskError::NoAnswer {
            reason: chain(&error),
        },
    }
}
