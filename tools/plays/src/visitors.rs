//! The visitors of one site. They arrive at random, and judge each answer themselves.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use regraft_plays::{CALM_MS, Visit};
use regraft_testbed::{Stopwatch, unix_time_ms};
use serde_json::Value;
use ureq::unversioned::resolver::{ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};

use crate::catalogue::{Request, Stack};
use crate::{locked, text, wait_until};

const ORIGIN: &str = "https://site.example.com";
/// A visitor gives up after this time, which also bounds the visits under way.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Connections are kept for so many visits. A change of TLS settings reaches only new ones.
const VISITS_A_CONNECTION: u64 = 20;
/// Requests for missing pages, for each visit, without a crawler.
const STRAY_SHARE: f64 = 0.03;

/// Dropping it ends the visits.
#[derive(Default)]
pub(crate) struct Visitors(Arc<Tally>);

#[derive(Default)]
struct Tally {
    visits: Mutex<Vec<Visit>>,
    last_error: Mutex<String>,
    has_crawler: AtomicBool,
}

/// The times and seconds of the right answers of all sites.
#[derive(Clone, Default)]
pub(crate) struct Latencies(Arc<Mutex<Vec<(i64, f64)>>>);

/// A client with its captured values.
#[derive(Clone)]
pub(crate) struct Browser {
    ingress: Ingress,
    agent: ureq::Agent,
    stack: Arc<Stack>,
    latencies: Latencies,
    pub(crate) values: BTreeMap<String, String>,
}

/// Every name resolves to the ingress controller.
#[derive(Clone, Copy, Debug)]
struct Ingress(SocketAddr);

/// The error of an answer that has a status of success.
#[derive(Debug)]
struct WrongBody;

impl std::fmt::Display for WrongBody {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("the body is wrong")
    }
}

impl Visitors {
    pub(crate) fn start(&self, browser: Browser, seed: u64) {
        let tally = Arc::downgrade(&self.0);
        std::thread::spawn(move || arrive(browser, &tally, ChaCha8Rng::seed_from_u64(seed)));
    }

    pub(crate) fn start_crawler(&self) {
        self.0.has_crawler.store(true, Ordering::Relaxed);
    }

    pub(crate) fn stop_crawler(&self) {
        self.0.has_crawler.store(false, Ordering::Relaxed);
    }

    pub(crate) fn since(&self, from_ms: i64) -> Vec<Visit> {
        let visits = locked(&self.0.visits);
        visits
            .iter()
            .filter(|visit| visit.at_ms >= from_ms)
            .copied()
            .collect()
    }

    pub(crate) fn first_failure(&self, from_ms: i64) -> Option<i64> {
        let failed = self
            .since(from_ms)
            .into_iter()
            .filter(|visit| visit.is_failed);
        failed.map(|visit| visit.at_ms).min()
    }

    pub(crate) fn failed_share(&self, window_ms: i64) -> f64 {
        let visits = self.since(unix_time_ms() - window_ms);
        visits.iter().filter(|visit| visit.is_failed).count() as f64 / visits.len().max(1) as f64
    }

    pub(crate) fn last_error(&self) -> String {
        locked(&self.0.last_error).clone()
    }
}

fn arrive(mut browser: Browser, tally: &Weak<Tally>, mut random: ChaCha8Rng) {
    let mut next_ms = unix_time_ms();
    for count in 0.. {
        let pause_s = -random.gen_range(f64::EPSILON..1.0).ln() / browser.stack.visits_per_second;
        next_ms += (pause_s * 1000.0) as i64;
        wait_until(next_ms);
        let Some(tally) = tally.upgrade() else {
            return;
        };
        if count % VISITS_A_CONNECTION == 0 {
            browser.agent = browser.ingress.agent();
        }
        let mut browser = browser.clone();
        browser.values.extend([
            ("number".to_owned(), random.gen_range(0..10_000).to_string()),
            ("text".to_owned(), "word ".repeat(random.gen_range(1..800))),
        ]);
        let chosen = random.gen_range(0..browser.stack.visits.len());
        let has_stray = random.gen_bool(STRAY_SHARE) || tally.has_crawler.load(Ordering::Relaxed);
        std::thread::spawn(move || {
            let (at_ms, stack) = (unix_time_ms(), Arc::clone(&browser.stack));
            let outcome = stack.visits[chosen]
                .iter()
                .try_for_each(|request| browser.send(request));
            let error = outcome.as_ref().err();
            locked(&tally.visits).push(Visit {
                at_ms,
                is_failed: error.is_some(),
                has_wrong_body: error.is_some_and(|error| error.is::<WrongBody>()),
            });
            if let Err(error) = outcome {
                *locked(&tally.last_error) = format!("{error:#}");
            }
            if has_stray {
                let request = format!("GET {}", stack.missing);
                // Nobody expects an answer.
                let _ = browser.send(&Request {
                    request,
                    ..Request::default()
                });
            }
        });
    }
}

impl Browser {
    pub(crate) fn new(ingress: SocketAddr, stack: &Stack, latencies: &Latencies) -> Self {
        Self {
            ingress: Ingress(ingress),
            agent: Ingress(ingress).agent(),
            stack: Arc::new(stack.clone()),
            latencies: latencies.clone(),
            values: BTreeMap::new(),
        }
    }

    pub(crate) fn send(&mut self, request: &Request) -> Result<()> {
        self.send_within(TIMEOUT, request)
    }

    pub(crate) fn send_within(&mut self, timeout: Duration, request: &Request) -> Result<()> {
        wait_until(unix_time_ms() + request.after_seconds * 1000);
        let line = self.fill(&request.request);
        let (method, path) = line.split_once(' ').context("a request lacks its method")?;
        let url = format!("{ORIGIN}{}", path.trim_start_matches(ORIGIN));
        let mut head = ureq::http::Request::builder().method(method).uri(url);
        if !request.anonymous {
            head = head.header("Authorization", self.fill(&self.stack.authorization));
        }
        let head = head.header("Content-Type", "application/json");
        let whole = self
            .agent
            .configure_request(head.body(self.fill(&request.body))?);
        let watch = Stopwatch::start();
        let answer = self.agent.run(whole.timeout_global(Some(timeout)).build());
        let mut answer = answer.with_context(|| line.clone())?;
        let (status, body) = (answer.status(), answer.body_mut().read_to_string()?);
        ensure!(status.is_success(), "{line}: {status}: {body:.200}");
        if !body.contains(&request.expect) {
            return Err(anyhow!("{line}: {status}: {body:.200}").context(WrongBody));
        }
        locked(&self.latencies.0).push((unix_time_ms(), watch.seconds()));
        for (name, place) in &request.capture {
            let value = if let Some(header) = answer.headers().get(place) {
                header.to_str()?.to_owned()
            } else {
                let body: Value = serde_json::from_str(&body)?;
                text(body.pointer(place).context("the answer lacks a value")?).to_owned()
            };
            self.values.insert(name.clone(), value);
        }
        Ok(())
    }

    fn fill(&self, template: &str) -> String {
        self.values
            .iter()
            .fold(template.to_owned(), |text, (name, value)| {
                text.replace(&format!("{{{name}}}"), value)
            })
    }
}

impl Latencies {
    /// Whether the median of all sites was ever twice that of the calm. One site's fault does not move it that far.
    pub(crate) fn is_starved(&self, start_ms: i64, end_ms: i64) -> bool {
        let all = locked(&self.0);
        let median = |from_ms: i64| {
            let place = |limit_ms| all.partition_point(|(at_ms, _)| *at_ms < limit_ms);
            let mut window = all[place(from_ms)..place(from_ms + CALM_MS)].to_vec();
            window.sort_by(|left, right| left.1.total_cmp(&right.1));
            window
                .get(window.len() / 2)
                .map_or(0.0, |(_, seconds)| *seconds)
        };
        let calm = median(start_ms);
        let mut windows = 1..(end_ms - start_ms) / CALM_MS;
        windows.any(|window| median(start_ms + window * CALM_MS) > 2.0 * calm)
    }
}

impl Ingress {
    /// It accepts the certificate that Traefik makes for itself.
    fn agent(self) -> ureq::Agent {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = ureq::tls::TlsConfig::builder().disable_verification(true);
        let config = ureq::Agent::config_builder()
            .tls_config(tls.unversioned_rustls_crypto_provider(provider).build())
            .proxy(None)
            .max_redirects(0)
            .http_status_as_error(false);
        ureq::Agent::with_parts(config.build(), DefaultConnector::new(), self)
    }
}

impl Resolver for Ingress {
    fn resolve(
        &self,
        _: &ureq::http::Uri,
        _: &ureq::config::Config,
        _: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        let mut addresses = self.empty();
        addresses.push(self.0);
        Ok(addresses)
    }
}
