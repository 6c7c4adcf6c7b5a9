//! What becomes of samples, as senders bring them.

use super::*;
use bytes::Bytes;
use prost::Message as _;
use regraft_model::measure::Metric;
use regraft_wire::otlp::v1 as otlp;
use regraft_wire::otlp::v1::metric::Data;
use regraft_wire::prometheus::{v1, v2};

const INTERVAL: Seconds = Seconds(60);
/// Some moment that reads fall on.
const START_S: i64 = 6_000_000;

/// The metrics of `shop`, read once a minute.
struct Shop(Received);

impl Shop {
    fn new() -> Self {
        Self::with_labels(&BTreeMap::new())
    }

    fn with_labels(labels: &BTreeMap<String, String>) -> Self {
        let mut received = Received::default();
        let namespaces = ["shop".to_owned()].into();
        received.look_after(namespaces, labels, INTERVAL, at(0));
        Self(received)
    }

    /// Samples of one moment from a Prometheus.
    fn write(&mut self, sender: usize, at_s: i64, samples: &[(&str, f64)]) {
        let message = written(at_s, samples);
        assert_eq!(self.0.take(sender, &message, at(at_s)), 0);
    }

    /// Points of OpenTelemetry for the container `main` of a pod.
    fn export(&mut self, at_s: i64, pod: &str, metrics: Vec<otlp::Metric>) {
        let body = exported(pod, metrics).encode_to_vec();
        let message = Message::read(Format::Otlp, body.into()).unwrap();
        assert_eq!(self.0.take(0, &message, at(at_s)), 0);
    }

    /// What is known some seconds after a moment.
    fn read(&mut self, at_s: i64) -> Vec<String> {
        self.read_some(at_s, |metric| !metric.is_part_of_requests())
    }

    fn read_some(&mut self, at_s: i64, is_wanted: fn(Metric) -> bool) -> Vec<String> {
        let read = self.0.read(at(at_s + 20)).unwrap();
        let told = read.iter().filter(|it| is_wanted(it.metric)).map(|it| {
            assert_eq!((it.namespace.as_str(), it.values.len()), ("shop", 1));
            format!("{} {} {:.2}", it.controller, it.metric, it.values[0].1)
        });
        told.collect()
    }

    fn problem(&mut self, at_s: i64) -> String {
        self.0.read(at(at_s + 20)).unwrap_err().to_string()
    }
}

fn at(at_s: i64) -> Timestamp {
    Timestamp((START_S + at_s) * 1000)
}

fn written(at_s: i64, samples: &[(&str, f64)]) -> Message {
    let body = request(at_s, samples).encode_to_vec();
    Message::read(Format::RemoteWrite1, body.into()).unwrap()
}

/// Series as people write them: `name{label="value"}`.
fn request(at_s: i64, samples: &[(&str, f64)]) -> v1::WriteRequest {
    let series = samples.iter().map(|(series, value)| {
        let (name, labels) = series.trim_end_matches('}').split_once('{').unwrap();
        let labels = labels.split(',').map(|it| it.split_once('=').unwrap());
        let labels = labels.map(|(name, value)| (name, value.trim_matches('"')));
        let label = |(name, value): (&str, &str)| v1::Label {
            name: name.to_owned().into(),
            value: value.to_owned().into(),
        };
        v1::Series {
            labels: [("__name__", name)]
                .into_iter()
                .chain(labels)
                .map(label)
                .collect(),
            samples: vec![v1::Sample {
                value: *value,
                time_ms: at(at_s).0,
            }],
            histograms: Vec::new(),
        }
    });
    v1::WriteRequest {
        series: series.collect(),
    }
}

/// Metrics of the container `main` of a pod.
fn exported(pod: &str, metrics: Vec<otlp::Metric>) -> otlp::ExportRequest {
    let names = [
        ("k8s.namespace.name", "shop"),
        ("k8s.pod.name", pod),
        ("k8s.container.name", "main"),
    ];
    let scope = otlp::ScopeMetrics {
        scope: None,
        metrics,
    };
    otlp::ExportRequest {
        resources: vec![otlp::ResourceMetrics {
            resource: Some(otlp::Resource {
                attributes: names.map(|(key, value)| text(key, value)).into(),
            }),
            scopes: vec![scope],
        }],
    }
}

fn text(key: &str, value: &str) -> otlp::Attribute {
    attribute(key, otlp::value::Value::Text(value.to_owned()))
}

fn attribute(key: &str, value: otlp::value::Value) -> otlp::Attribute {
    otlp::Attribute {
        key: key.to_owned(),
        value: Some(otlp::Value { value: Some(value) }),
    }
}

fn metric(name: &str, unit: &str, data: Data) -> otlp::Metric {
    otlp::Metric {
        name: name.to_owned(),
        unit: unit.to_owned(),
        data: Some(data),
    }
}

fn number(at_s: i64, value: f64) -> otlp::Number {
    otlp::Number {
        time_unix_nano: nanos(at_s),
        value: Some(otlp::number::Value::AsDouble(value)),
        ..otlp::Number::default()
    }
}

fn nanos(at_s: i64) -> u64 {
    u64::try_from(at(at_s).0).unwrap() * 1_000_000
}

const OK: &str = r#"http_requests_total{namespace="shop",pod="web-5d4f9-a",code="200"}"#;
const FAILED: &str = r#"http_requests_total{namespace="shop",pod="web-5d4f9-a",code="503"}"#;
const OTHER: &str = r#"http_requests_total{namespace="shop",pod="web-5d4f9-b",code="200"}"#;

#[test]
fn counters_become_rates_of_all_pods_of_a_controller() {
    let mut shop = Shop::new();
    for minute in 0..5 {
        let seconds = (60 * minute) as f64;
        let samples = [
            (OK, 18.0 * seconds),
            (FAILED, 2.0 * seconds),
            (OTHER, 10.0 * seconds),
        ];
        shop.write(0, 60 * minute - 7, &samples);
        // Somebody else's, and of no use.
        let others = [
            (
                r#"http_requests_total{namespace="pay",pod="web-5d4f9-a",code="200"}"#,
                seconds,
            ),
            (r#"up{namespace="shop",pod="web-5d4f9-a"}"#, 1.0),
        ];
        shop.write(0, 60 * minute - 7, &others);
    }
    assert_eq!(shop.0.series, 3);
    let expected = ["web-5d4f9 requests 30.00", "web-5d4f9 errors 2.00"];
    assert_eq!(shop.read(240), expected);
    assert_eq!(shop.0.senders(at(240)), 1);
}

#[test]
fn a_counter_that_began_anew_loses_nothing_but_its_last_seconds() {
    let mut shop = Shop::new();
    for (minute, total) in [0.0, 600.0, 1200.0, 600.0, 1200.0].into_iter().enumerate() {
        shop.write(0, 60 * minute as i64, &[(OK, total)]);
    }
    assert_eq!(shop.read(240)[0], "web-5d4f9 requests 10.00");
}

#[test]
fn a_pair_that_looks_at_the_same_counts_once_and_one_of_them_is_enough() {
    let mut shop = Shop::new();
    let replica = |name: &str| OK.replace("code", &format!("prometheus_replica=\"{name}\",code"));
    let (a, b) = (replica("a"), replica("b"));
    for minute in 0..8 {
        let total = (600 * minute) as f64;
        shop.write(0, 60 * minute, &[(&a, total)]);
        shop.write(1, 60 * minute + 1, &[(OK, total + 10.0)]);
        // The third one stops after a while.
        if minute < 4 {
            shop.write(0, 60 * minute + 3, &[(&b, total + 30.0)]);
        }
        if minute > 2 {
            let read = shop.read(60 * minute);
            assert_eq!(read[0], "web-5d4f9 requests 10.00", "minute {minute}");
        }
    }
    assert_eq!(shop.0.senders(at(480)), 2);
}

#[test]
fn two_clocks_that_differ_a_little_make_no_restart() {
    let mut shop = Shop::new();
    for minute in 0..4 {
        let total = 1_000_000.0 + (600 * minute) as f64;
        shop.write(0, 60 * minute, &[(OK, total)]);
        shop.write(0, 60 * minute + 2, &[(OK, total - 5.0)]);
    }
    assert_eq!(shop.read(180)[0], "web-5d4f9 requests 10.00");
}

#[test]
fn where_a_part_is_missing_there_is_no_sum() {
    let mut shop = Shop::new();
    let mut known = Vec::new();
    for minute in 0..10 {
        let total = (600 * minute) as f64;
        shop.write(0, 60 * minute, &[(OTHER, total)]);
        // One of two pods is not heard of any more, and nobody says that it ended.
        if minute < 5 {
            shop.write(0, 60 * minute, &[(OK, total)]);
        }
        let read = shop.read(60 * minute).first().cloned();
        let rate = read.map(|it| it.replace("web-5d4f9 requests ", ""));
        known.push(rate.unwrap_or_else(|| "none".to_owned()));
    }
    insta::assert_snapshot!(known.join(" "), @"none none none 20.00 20.00 20.00 none 10.00 10.00 10.00");
}

#[test]
fn who_says_that_a_series_ended_is_believed_at_once() {
    const MEMORY: &str =
        r#"container_memory_working_set_bytes{namespace="shop",pod="web-1-a",container="main"}"#;
    let other = MEMORY.replace("web-1-a", "web-1-b");
    let mut shop = Shop::new();
    shop.write(0, 0, &[(MEMORY, 50.0), (&other, 40.0)]);
    assert_eq!(shop.read(0), ["web-1 memory 50.00", "web-1 pods 2.00"]);
    shop.write(
        0,
        60,
        &[(MEMORY, f64::from_bits(write::STALE)), (&other, 40.0)],
    );
    assert_eq!(shop.read(60), ["web-1 memory 40.00", "web-1 pods 1.00"]);
}

#[test]
fn nothing_is_said_of_a_moment_that_nothing_came_from() {
    let mut shop = Shop::new();
    insta::assert_snapshot!(shop.problem(0), @"this member has received no metrics yet; check the senders' address and token");
    for minute in 0..4 {
        shop.write(0, 60 * minute, &[(OK, (600 * minute) as f64)]);
    }
    let newest = |shop: &mut Shop, at_s| shop.0.read(at(at_s)).unwrap()[0].values[0].0;
    assert_eq!(newest(&mut shop, 200), at(180));
    assert_eq!(newest(&mut shop, 400), at(180));
    insta::assert_snapshot!(shop.problem(600), @"no metrics have arrived since 1970-03-11T10:43:00.000Z; check that the senders run and can reach this member");
}

#[test]
fn what_senders_leave_out_is_told() {
    let mut shop = Shop::new();
    let nameless = r#"http_requests_total{namespace="shop",code="200"}"#;
    shop.write(0, 400, &[(nameless, 1.0)]);
    insta::assert_snapshot!(shop.problem(400), @"the received metrics have no pod names; add the attributes k8s.namespace.name and k8s.pod.name, or the labels namespace and pod");
    let mut shop = Shop::new();
    shop.write(0, 400, &[(r#"up{job="a"}"#, 1.0)]);
    insta::assert_snapshot!(shop.problem(400), @r#"regraft receives no usable metrics for these workloads; see "Metrics that are sent" in docs/integrate/metrics.md"#);
    let mut shop = Shop::new();
    assert_eq!(shop.0.take(0, &written(0, &[(OK, 1.0)]), at(900)), 0);
    insta::assert_snapshot!(shop.problem(900), @"
    the received timestamps differ from this member's clock by minutes; check the clocks, and the senders' queues
    ");
}

#[test]
fn who_sends_too_seldom_for_rates_is_told() {
    let mut shop = Shop::new();
    for time in 0..5 {
        shop.write(0, 120 * time, &[(OK, (600 * time) as f64)]);
    }
    insta::assert_snapshot!(shop.problem(480), @"metrics arrive too rarely to compute rates; send at least every 1m, or raise `metrics.interval` in the Cluster object");
}

#[test]
fn metrics_of_several_clusters_are_not_summed_up() {
    let of = |cluster: &str| OK.replace("code", &format!("cluster=\"{cluster}\",code"));
    let (east, west) = (of("east"), of("west"));
    let labels = BTreeMap::from([("cluster".to_owned(), "east".to_owned())]);
    let mut shops = [Shop::new(), Shop::with_labels(&labels)];
    for shop in &mut shops {
        for minute in 0..4 {
            let total = (600 * minute) as f64;
            shop.write(0, 60 * minute, &[(&east, total), (&west, total)]);
        }
    }
    let [all, east] = &mut shops;
    insta::assert_snapshot!(all.problem(180), @"its sender has metrics of several clusters (east, west); choose one under `spec.metrics` of the Cluster object, as in `labels: {cluster: NAME}`");
    assert_eq!(east.read(180)[0], "web-5d4f9 requests 10.00");
}

#[test]
fn requests_of_opentelemetry_are_the_same_as_deltas_and_as_totals() {
    let bounds = vec![0.1, 1.0];
    let point = |at_s, counts: [u64; 3], status| otlp::Buckets {
        time_unix_nano: nanos(at_s),
        count: counts.iter().sum(),
        counts: counts.into(),
        bounds: bounds.clone(),
        attributes: vec![attribute(
            "http.response.status_code",
            otlp::value::Value::Integer(status),
        )],
        flags: 0,
    };
    let mut answers = Vec::new();
    for temporality in [otlp::Temporality::Delta, otlp::Temporality::Cumulative] {
        let mut shop = Shop::new();
        for minute in 1..6_u64 {
            let at_s = 60 * i64::try_from(minute).unwrap();
            let times = if temporality == otlp::Temporality::Delta {
                1
            } else {
                minute
            };
            let points = vec![
                point(at_s, [540 * times, 60 * times, 0], 200),
                point(at_s, [0, 60 * times, 0], 500),
            ];
            let histogram = Data::Histogram(otlp::Histogram {
                points,
                temporality: temporality.into(),
            });
            let latency = metric("http.server.request.duration", "s", histogram);
            shop.export(at_s, "web-5d4f9-a", vec![latency]);
        }
        answers.push(shop.read(300));
    }
    assert_eq!(answers[0], answers[1]);
    insta::assert_snapshot!(answers[0].join("\n"), @"
    web-5d4f9 requests 11.00
    web-5d4f9 errors 1.00
    web-5d4f9 latency 0.75
    ");
}

#[test]
fn an_exponential_histogram_that_becomes_coarser_stays_the_same_one() {
    let mut shop = Shop::new();
    for minute in 1..6_i64 {
        // 600 requests a minute took between .25 and .5 s.
        let scale = if minute < 3 { 3 } else { 2 };
        let buckets = 1 << scale;
        let count = 600 * u64::try_from(minute).unwrap();
        let point = otlp::ExponentialBuckets {
            time_unix_nano: nanos(60 * minute),
            count,
            scale,
            positive: Some(otlp::IndexedCounts {
                offset: -2 * buckets,
                counts: vec![
                    count / u64::try_from(buckets).unwrap();
                    usize::try_from(buckets).unwrap()
                ],
            }),
            ..otlp::ExponentialBuckets::default()
        };
        let histogram = Data::Exponential(otlp::ExponentialHistogram {
            points: vec![point],
            temporality: otlp::Temporality::Cumulative.into(),
        });
        let latency = metric("http.server.request.duration", "s", histogram);
        shop.export(60 * minute, "web-5d4f9-a", vec![latency]);
    }
    insta::assert_snapshot!(shop.read(300).join("\n"), @"
    web-5d4f9 requests 10.00
    web-5d4f9 latency 0.48
    ");
}

/// Native histograms of one moment: of 11 requests a second, one takes more than half a second.
fn native(at_s: i64, schema: i32, ends: bool) -> v1::NativeHistogram {
    use v1::native_histogram::Count;
    let time_ms = at(at_s).0;
    if ends {
        return v1::NativeHistogram {
            sum: f64::from_bits(write::STALE),
            time_ms,
            ..v1::NativeHistogram::default()
        };
    }
    let (fast, slow) = (10 * at_s, at_s);
    let is_custom = schema < -4;
    v1::NativeHistogram {
        count: Some(Count::CountInt(u64::try_from(fast + slow).unwrap())),
        schema,
        // They end at 1/4 and 1.
        spans: vec![
            v1::Span {
                offset: if is_custom { 0 } else { -2 << schema },
                length: 1,
            },
            v1::Span {
                offset: if is_custom { 1 } else { (2 << schema) - 1 },
                length: 1,
            },
        ],
        deltas: vec![fast, slow - fast],
        bounds: if is_custom {
            vec![0.25, 0.5, 1.0]
        } else {
            Vec::new()
        },
        time_ms,
        ..v1::NativeHistogram::default()
    }
}

/// The same in version 2.0.
fn newer(request: v1::WriteRequest) -> v2::WriteRequest {
    let mut newer = v2::WriteRequest::default();
    for series in request.series {
        let first = newer.symbols.len();
        let labels = series.labels.into_iter();
        newer
            .symbols
            .extend(labels.flat_map(|it| [it.name, it.value]));
        let labels = first..newer.symbols.len();
        newer.series.push(v2::Series {
            labels: labels.map(|symbol| symbol.try_into().unwrap()).collect(),
            histograms: series.histograms,
            ..v2::Series::default()
        });
    }
    newer
}

#[test]
fn native_histograms_give_requests_and_their_latency_also_when_one_ends() {
    let mut answers = Vec::new();
    for schema in [0, 3, -53] {
        let mut shop = Shop::new();
        for minute in 1..8 {
            let pod = |name: &str, ends| {
                let mut request = request(60 * minute, &[(&OK.replace("-a", name), 0.0)]);
                let series = &mut request.series[0];
                series.labels[0].value = "http_request_duration_seconds".into();
                series.samples.clear();
                series.histograms = vec![native(60 * minute, schema, ends).encode_to_vec().into()];
                request.series.remove(0)
            };
            let series = vec![pod("-a", false), pod("-b", minute > 4)];
            let request = v1::WriteRequest { series };
            // Both versions say the same.
            let message = match minute % 2 {
                0 => Message::read(Format::RemoteWrite1, request.encode_to_vec().into()),
                _ => Message::read(Format::RemoteWrite2, newer(request).encode_to_vec().into()),
            };
            let message = message.unwrap();
            assert_eq!(shop.0.take(0, &message, at(60 * minute)), 0);
            if minute > 3 {
                answers.push(format!("{schema}: {}", shop.read(60 * minute).join(", ")));
            }
        }
    }
    insta::assert_snapshot!(answers.join("\n"), @"
    0: web-5d4f9 requests 22.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.68
    0: web-5d4f9 requests 22.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.68
    0: web-5d4f9 requests 11.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.68
    0: web-5d4f9 requests 11.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.68
    3: web-5d4f9 requests 22.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.95
    3: web-5d4f9 requests 22.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.95
    3: web-5d4f9 requests 11.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.95
    3: web-5d4f9 requests 11.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.95
    -53: web-5d4f9 requests 22.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.72
    -53: web-5d4f9 requests 22.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.72
    -53: web-5d4f9 requests 11.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.72
    -53: web-5d4f9 requests 11.00, web-5d4f9 errors 0.00, web-5d4f9 latency 0.72
    ");
}

#[test]
fn the_receivers_of_a_collector_say_what_containers_use() {
    let mut shop = Shop::new();
    for minute in 1..6 {
        let at_s = 60 * minute;
        let gauge = |name: &str, value| {
            let points = vec![number(at_s, value)];
            metric(name, "By", Data::Gauge(otlp::Gauge { points }))
        };
        let cores = |name: &str, cores: f64| {
            let sum = otlp::Sum {
                points: vec![number(at_s, cores * at_s as f64)],
                temporality: otlp::Temporality::Cumulative.into(),
                is_monotonic: true,
            };
            metric(name, "s", Data::Sum(sum))
        };
        let metrics = vec![
            cores("container.cpu.time", 0.5),
            cores("k8s.pod.cpu.time", 0.6),
            gauge("container.memory.working_set", 80.0),
            gauge("container.memory.rss", 60.0),
            gauge("k8s.pod.memory.working_set", 85.0),
            gauge("k8s.container.memory_limit", 100.0),
        ];
        shop.export(at_s, "web-5d4f9-a", metrics);
        let whole = vec![
            cores("k8s.pod.cpu.time", 0.6),
            gauge("k8s.pod.memory.working_set", 85.0),
        ];
        shop.export(at_s, "db-0", whole);
    }
    insta::assert_snapshot!(shop.read(300).join("\n"), @"
    db cpu 0.60
    db memory 85.00
    db pods 1.00
    web-5d4f9 cpu 0.50
    web-5d4f9 memory 80.00
    web-5d4f9 pods 1.00
    web-5d4f9 memoryShare 0.60
    ");
}

#[test]
fn a_series_more_than_there_is_room_for_leaves_no_metrics() {
    let mut shop = Shop::new();
    shop.0.series = MAX_SERIES;
    assert_eq!(shop.0.take(0, &written(0, &[(OK, 1.0)]), at(0)), 1);
    insta::assert_snapshot!(shop.problem(0), @"more than 300000 series arrive for these workloads, so regraft ignores them all; send fewer labels or buckets (a native or exponential histogram is treated as 25 series)");
}

#[test]
fn a_body_that_would_become_too_large_is_refused() {
    let large = vec![0; MAX_UNPACKED_BYTES + 1];
    let snappy = snap::raw::Encoder::new().compress_vec(&large).unwrap();
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    std::io::Write::write_all(&mut gzip, &large).unwrap();
    let bodies = [
        (Packing::Plain, large),
        (Packing::Snappy, snappy),
        (Packing::Gzip, gzip.finish().unwrap()),
    ];
    for (packing, body) in bodies {
        assert_eq!(unpack(packing, body.into()), Err(Unreadable::TooLarge));
    }
    for packing in [Packing::Snappy, Packing::Gzip] {
        let refused = unpack(packing, "plain".into());
        assert!(
            matches!(refused, Err(Unreadable::Packed { .. })),
            "{refused:?}"
        );
    }
}

#[test]
fn who_begins_to_send_adds_nothing_until_the_window_is_whole() {
    let mut shop = Shop::new();
    let mut known = Vec::new();
    for minute in 0..10 {
        let total = 1_000_000.0 + (600 * minute) as f64;
        shop.write(0, 60 * minute, &[(OK, total)]);
        if minute >= 5 {
            shop.write(1, 60 * minute, &[(OTHER, total)]);
        }
        let read = shop.read(60 * minute).first().cloned();
        let rate = read.map(|it| it.replace("web-5d4f9 requests ", ""));
        known.push(rate.unwrap_or_else(|| "none".to_owned()));
    }
    insta::assert_snapshot!(known.join(" "), @"none none none 10.00 10.00 none none none 20.00 20.00");
}

/// Bytes of messages with some of them changed, by a generator that always gives the same.
fn damaged(messages: &[Vec<u8>], state: &mut u64) -> Vec<u8> {
    let mut next = |below: usize| {
        *state ^= *state << 13;
        *state ^= *state >> 7;
        *state ^= *state << 17;
        usize::try_from(*state % u64::try_from(below).unwrap()).unwrap()
    };
    let mut bytes = messages[next(messages.len())].clone();
    for _ in 0..=next(4) {
        let place = next(bytes.len());
        bytes[place] = u8::try_from(next(256)).unwrap();
    }
    bytes
}

#[test]
fn a_damaged_message_is_refused_or_gives_finite_numbers() {
    let points = |at_s| vec![number(at_s, 5.0)];
    let exponential = otlp::ExponentialBuckets {
        time_unix_nano: nanos(60),
        count: 30,
        scale: 3,
        positive: Some(otlp::IndexedCounts {
            offset: -16,
            counts: vec![10, 20],
        }),
        ..otlp::ExponentialBuckets::default()
    };
    let temporality = otlp::Temporality::Cumulative.into();
    let data = [
        Data::Gauge(otlp::Gauge { points: points(60) }),
        Data::Sum(otlp::Sum {
            points: points(60),
            temporality,
            is_monotonic: true,
        }),
        Data::Exponential(otlp::ExponentialHistogram {
            points: vec![exponential],
            temporality,
        }),
    ];
    let names = [
        ("container.memory.rss", "By"),
        ("container.cpu.time", "s"),
        ("http.server.request.duration", "s"),
    ];
    let metrics = names.iter().zip(data);
    let metrics = metrics.map(|((name, unit), data)| metric(name, unit, data));
    let sent = exported("web-5d4f9-a", metrics.collect()).encode_to_vec();
    let written = request(60, &[(OK, 3.0), (FAILED, 1.0)]).encode_to_vec();
    let messages = [sent, written];
    let mut state = 0x2545_f491_4f6c_dd1d;
    let mut shop = Shop::new();
    let mut read = 0;
    for round in 0..20_000_i64 {
        let bytes = Bytes::from(damaged(&messages, &mut state));
        for format in [Format::Otlp, Format::RemoteWrite1, Format::RemoteWrite2] {
            if let Ok(message) = Message::read(format, bytes.clone()) {
                shop.0.take(0, &message, at(60));
                read += 1;
            }
        }
        if round % 1000 == 0 {
            let series = shop.0.read(at(80)).unwrap_or_default();
            assert!(series.iter().all(|it| it.values[0].1.is_finite()));
        }
    }
    assert!(read > 10_000, "{read}");
}

#[test]
fn the_milliseconds_of_micrometer_count_and_its_probes_are_told_apart() {
    let mut shop = Shop::new();
    for minute in 1..6_u64 {
        let at_s = 60 * i64::try_from(minute).unwrap();
        let point = |uri: &str, status: &str, rate: u64| otlp::Buckets {
            time_unix_nano: nanos(at_s),
            count: 60 * rate * minute,
            attributes: vec![text("uri", uri), text("status", status)],
            ..otlp::Buckets::default()
        };
        let histogram = otlp::Histogram {
            points: vec![
                point("/actuator/health/**", "200", 8),
                point("/actuator/health/**", "503", 1),
                point("/orders/{id}", "200", 4),
                point("/**", "404", 2),
            ],
            temporality: otlp::Temporality::Cumulative.into(),
        };
        let data = Data::Histogram(histogram);
        let metrics = vec![metric("http.server.requests", "milliseconds", data)];
        shop.export(at_s, "web-1-a", metrics);
    }
    assert_eq!(
        shop.read_some(300, |_| true),
        [
            "web-1 requests 15.00",
            "web-1 errors 1.00",
            "web-1 probeRequests 8.00",
            "web-1 requestsWithPath 4.00",
            "web-1 requestsWithoutPath 2.00",
        ]
    );
}
