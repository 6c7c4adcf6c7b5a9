//! A real VictoriaMetrics, which looks back for the last sample of a series in its own way.

use super::{LOOK_INTERVAL, SOON, newest, remembered, shop, survey};
use regraft_model::config::{Hurts, OwnQuery};
use regraft_model::workload::DEPLOYMENT;
use regraft_model::{Seconds, Timestamp};
use regraft_telemetry::{Credentials, Prometheus, Range, direct};
use regraft_testbed::{TestDir, VictoriaMetrics, wait};
use tokio::runtime::Runtime;

const LIMIT: &str =
    r#"container_spec_memory_limit_bytes{namespace="shop",pod="web-old-1",container="main"}"#;

#[test]
fn gauges_are_read_between_two_scrapes() {
    let runtime = Runtime::new().unwrap();
    let _inside = runtime.enter();
    let dir = TestDir::new("victoriametrics").unwrap();
    let server = VictoriaMetrics::start(dir.path()).unwrap();
    let past = remembered().gauge(LIMIT, |_| 200.0 * 1024.0 * 1024.0);
    server.import(&past).unwrap();
    let ask = direct(&server.url(), &Credentials::default()).unwrap();
    let client = Prometheus::new(ask, "VictoriaMetrics", "");
    // The last scrape is more than a step ago.
    let at_s = past.end_s() + 20;
    let range = Range {
        start: Timestamp(at_s * 1000),
        end: Timestamp(at_s * 1000),
        step: Seconds(10),
        window: Seconds(180),
    };
    let expected = [
        "spring requests 20.0",
        "spring errors 2.0",
        "web memory 104857600.0",
        "web pods 1.0",
        // Its limit is the last series of the import.
        "web memoryShare 0.5",
    ];
    wait::until_every(LOOK_INTERVAL, "the history is read", SOON, || {
        let read = runtime.block_on(client.read(&shop(), range));
        let values = newest(&read.map_err(|error| error.to_string())?);
        let is_there = |line: &&str| values.iter().any(|value| value == line);
        let has_volume = runtime
            .block_on(client.survey(&shop(), range.end))
            .is_ok_and(|samples| samples.len() == 3);
        (expected.iter().all(is_there) && has_volume)
            .then_some(())
            .ok_or_else(|| format!("volume and clock: {has_volume}, {values:#?}"))
    })
    .unwrap();
    survey(&runtime, &client, at_s);

    let workloads = [DEPLOYMENT.key("shop", "web-old")].into();
    let pods = runtime.block_on(client.pods(&workloads, range)).unwrap();
    let pods = pods
        .iter()
        .map(|pod| format!("{} {} {}", pod.name, pod.gauge, pod.value));
    assert_eq!(Vec::from_iter(pods), ["web-old-1 memoryShare 0.5"]);

    let query = OwnQuery {
        name: "limit".to_owned(),
        query: LIMIT.to_owned(),
        hurts: Hurts::Low,
    };
    let own = runtime.block_on(client.own(&query, range)).unwrap();
    assert_eq!(own.len(), 1);
}
