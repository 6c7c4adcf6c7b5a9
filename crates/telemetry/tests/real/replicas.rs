//! Raw counts from two replicas of a real Prometheus, behind a Service that picks one for each request.

use super::shop;
use regraft_model::{Seconds, Timestamp};
use regraft_telemetry::{Ask, CountReader, Credentials, Prometheus, Range, direct};
use regraft_testbed::{Prometheus as Server, TestDir, unix_time_s};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::runtime::Runtime;

const SCRAPE_S: i64 = 30;
const REQUESTS_A_SCRAPE: i64 = 300;
/// When each replica scrapes. No scrape is on the edge of a step, where versions of Prometheus differ.
const OFFSETS_S: [i64; 2] = [7, 22];
/// Both replicas answer, then only the first, then only the second, each for this time.
const PHASE_S: i64 = 300;

#[test]
fn each_scrape_counts_once_with_two_replicas_of_prometheus_2() {
    check(|dir, samples| Server::start_serving(dir, samples).unwrap());
}

#[test]
fn each_scrape_counts_once_with_two_replicas_of_prometheus_3() {
    check(|dir, samples| Server::start_version_3(dir, "{}", Some(samples)).unwrap());
}

fn check(start: impl Fn(&Path, &str) -> Server) {
    let runtime = Runtime::new().unwrap();
    let _inside = runtime.enter();
    let dir = TestDir::new("replicas").unwrap();
    let start_s = (unix_time_s() - 3600) / 60 * 60;
    let servers = OFFSETS_S.map(|offset_s| {
        let folder = dir.path().join(offset_s.to_string());
        start(&folder, &scrapes(start_s + offset_s))
    });
    let replicas = servers
        .each_ref()
        .map(|server| direct(&server.url(), &Credentials::default()).unwrap());
    let phase = Arc::new(AtomicUsize::new(0));
    let (current, requests) = (Arc::clone(&phase), AtomicUsize::new(0));
    let service: Ask = Arc::new(move |path| {
        let replica = match current.load(Ordering::Relaxed) {
            0 => usize::from(requests.fetch_add(1, Ordering::Relaxed).is_multiple_of(3)),
            later => later - 1,
        };
        replicas[replica](path)
    });
    let (client, namespaces) = (Prometheus::new(service, "Prometheus", ""), shop());
    let at = |after_s: i64| Timestamp((start_s + 120 + after_s) * 1000);
    let first = Range {
        start: at(0),
        end: at(0),
        step: Seconds(60),
        window: Seconds(180),
    };
    runtime.block_on(client.read(&namespaces, first)).unwrap();
    let (mut reader, mut joined) = (CountReader::default(), BTreeMap::<Timestamp, f64>::new());
    for after_s in (0..3 * PHASE_S).step_by(15) {
        phase.store((after_s / PHASE_S) as usize, Ordering::Relaxed);
        let reading = reader.read(
            &client,
            (&namespaces, &namespaces),
            Seconds(60),
            at(after_s),
        );
        for counts in runtime.block_on(reading).unwrap() {
            // The monitor joins them in the same way.
            joined.retain(|at, _| *at <= counts.after);
            joined.extend(counts.series.into_iter().flat_map(|series| series.values));
        }
        let times = Vec::from_iter(joined.keys().map(|at| at.0 / 1000 - start_s));
        let is_regular = times.windows(2).all(|pair| pair[1] - pair[0] == SCRAPE_S);
        assert!(is_regular, "after {after_s} s: {times:?}");
        let total = (120 + after_s) / SCRAPE_S * REQUESTS_A_SCRAPE;
        let error = joined.values().sum::<f64>() - total as f64;
        assert!((0.0..=REQUESTS_A_SCRAPE as f64).contains(&error), "{error}");
    }
}

/// Twenty minutes of one counter, as OpenMetrics.
fn scrapes(first_s: i64) -> String {
    let series = r#"http_requests_total{namespace="shop",pod="web-1-a",code="200"}"#;
    let lines = (0..40).map(|number| {
        let (total, at_s) = (
            REQUESTS_A_SCRAPE * (number + 1),
            first_s + SCRAPE_S * number,
        );
        format!("{series} {total} {at_s}\n")
    });
    Vec::from_iter(lines).concat() + "# EOF\n"
}
