//! What senders of metrics bring.

use crate::Seeds;
use anyhow::Result;
use bytes::Bytes;
use prost::Message;
use regraft_fuzz::input::join;
use regraft_fuzz::received::{JSON, OTLP, START_S, WRITE_1, WRITE_2};
use regraft_wire::otlp::v1 as otlp;
use regraft_wire::prometheus::v1::native_histogram::Count;
use regraft_wire::prometheus::{v1, v2};
use std::io::Write as _;

/// Between two messages of a sender, and how many there are: enough for rates.
const APART_S: u8 = 60;
const MESSAGES: u64 = 4;
const NATIVE: &str = "http_request_duration_seconds";
const SERIES: [(&str, &str, f64); 8] = [
    ("http_requests_total", "code=200", 600.0),
    ("http_requests_total", "code=503", 60.0),
    ("http_request_duration_seconds_bucket", "le=0.5", 300.0),
    ("http_request_duration_seconds_bucket", "le=+Inf", 660.0),
    ("container_cpu_usage_seconds_total", "container=main", 30.0),
    ("container_cpu_cfs_periods_total", "container=main", 600.0),
    (
        "container_cpu_cfs_throttled_periods_total",
        "container=main",
        60.0,
    ),
    ("container_memory_working_set_bytes", "container=main", 9.0),
];

impl Seeds {
    pub(super) fn received(&self) -> Result<()> {
        let write = |name: &str, parts: [Vec<u8>; MESSAGES as usize]| {
            self.write("received", name, &join(&parts))
        };
        let times = [1, 2, 3, 4];
        write(
            "write-1",
            times.map(|time| part(WRITE_1, &written(time).encode_to_vec())),
        )?;
        write(
            "write-2",
            times.map(|time| part(WRITE_2, &written_2(time).encode_to_vec())),
        )?;
        for schema in [3, -2, -53] {
            let request = |time| v1::WriteRequest {
                series: vec![v1::Series {
                    labels: labels(NATIVE, "code=200"),
                    samples: Vec::new(),
                    histograms: vec![native(time, schema)],
                }],
            };
            let parts = times.map(|time| part(WRITE_1, &request(time).encode_to_vec()));
            write(&format!("native{schema}"), parts)?;
        }
        for (name, data) in [
            ("sums", sums as fn(u64) -> _),
            ("buckets", buckets),
            ("exponential", exponential),
        ] {
            write(
                name,
                times.map(|time| part(OTLP, &exported(data(time)).encode_to_vec())),
            )?;
            let json = |time| serde_json::to_vec(&exported(data(time)));
            let json = [json(1)?, json(2)?, json(3)?, json(4)?];
            write(&format!("{name}-json"), json.map(|json| part(JSON, &json)))?;
        }
        let body = written(1).encode_to_vec();
        let snappy = snap::raw::Encoder::new().compress_vec(&body)?;
        self.write("received", "snappy", &part(WRITE_1 + 1, &snappy))?;
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(&exported(sums(1)).encode_to_vec())?;
        self.write("received", "gzip", &part(OTLP + 2, &gzip.finish()?))
    }
}

fn part(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind, APART_S], body].concat()
}

fn time_ms(time: u64) -> i64 {
    (START_S + i64::from(APART_S) * i64::try_from(time).unwrap_or_default()) * 1000
}

fn labels(name: &str, label: &str) -> Vec<v1::Label> {
    let own = label.split_once('=').unwrap_or_default();
    let all = [
        ("__name__", name),
        ("namespace", "shop"),
        ("pod", "web-1-a"),
        own,
    ];
    let label = |(name, value): (&str, &str)| v1::Label {
        name: name.to_owned().into(),
        value: value.to_owned().into(),
    };
    all.map(label).into()
}

fn written(time: u64) -> v1::WriteRequest {
    let series = SERIES.iter().map(|(name, label, value)| v1::Series {
        labels: labels(name, label),
        samples: vec![v1::Sample {
            value: value * time as f64,
            time_ms: time_ms(time),
        }],
        histograms: Vec::new(),
    });
    v1::WriteRequest {
        series: series.collect(),
    }
}

fn written_2(time: u64) -> v2::WriteRequest {
    let mut request = v2::WriteRequest {
        symbols: vec!["".into()],
        series: Vec::new(),
    };
    let mut refer = |label: v1::Label| {
        let next = u32::try_from(request.symbols.len()).unwrap_or_default();
        request.symbols.extend([label.name, label.value]);
        [next, next + 1]
    };
    for (name, own, histograms) in [
        ("http_requests_total", "code=500", Vec::new()),
        (NATIVE, "code=500", vec![native(time, 3)]),
    ] {
        let sample = v2::Sample {
            value: 60.0 * time as f64,
            time_ms: time_ms(time),
        };
        request.series.push(v2::Series {
            labels: labels(name, own).into_iter().flat_map(&mut refer).collect(),
            samples: vec![sample],
            histograms,
            exemplars: Vec::new(),
        });
    }
    request
}

fn native(time: u64, schema: i32) -> Bytes {
    let count = i64::try_from(time).unwrap_or_default() * 10;
    let histogram = v1::NativeHistogram {
        count: Some(Count::CountInt(time * 20)),
        schema,
        spans: vec![
            v1::Span {
                offset: 0,
                length: 1,
            },
            v1::Span {
                offset: 1,
                length: 1,
            },
        ],
        deltas: vec![count, 0],
        bounds: vec![0.1, 0.5, 1.0],
        time_ms: time_ms(time),
        ..v1::NativeHistogram::default()
    };
    histogram.encode_to_vec().into()
}

fn exported(metric: otlp::Metric) -> otlp::ExportRequest {
    let attribute = |(key, value): (&str, &str)| otlp::Attribute {
        key: key.to_owned(),
        value: Some(otlp::Value {
            value: Some(otlp::value::Value::Text(value.to_owned())),
        }),
    };
    let names = [
        ("k8s.namespace.name", "shop"),
        ("k8s.pod.name", "web-1-a"),
        ("k8s.container.name", "main"),
    ];
    otlp::ExportRequest {
        resources: vec![otlp::ResourceMetrics {
            resource: Some(otlp::Resource {
                attributes: names.map(attribute).into(),
            }),
            scopes: vec![otlp::ScopeMetrics {
                scope: None,
                metrics: vec![metric],
            }],
        }],
    }
}

fn metric(name: &str, data: otlp::metric::Data) -> otlp::Metric {
    otlp::Metric {
        name: name.to_owned(),
        unit: "s".to_owned(),
        data: Some(data),
    }
}

fn nanos(time: u64) -> u64 {
    time_ms(time).unsigned_abs() * 1_000_000
}

fn sums(time: u64) -> otlp::Metric {
    let sum = otlp::Sum {
        points: vec![otlp::Number {
            time_unix_nano: nanos(time),
            value: Some(otlp::number::Value::AsDouble(30.0 * time as f64)),
            ..otlp::Number::default()
        }],
        temporality: otlp::Temporality::Cumulative.into(),
        is_monotonic: true,
    };
    metric("container.cpu.time", otlp::metric::Data::Sum(sum))
}

fn buckets(time: u64) -> otlp::Metric {
    let histogram = otlp::Histogram {
        points: vec![otlp::Buckets {
            time_unix_nano: nanos(time),
            count: 60,
            counts: vec![30, 20, 10],
            bounds: vec![0.1, 1.0],
            ..otlp::Buckets::default()
        }],
        temporality: otlp::Temporality::Delta.into(),
    };
    let data = otlp::metric::Data::Histogram(histogram);
    metric("http.server.request.duration", data)
}

fn exponential(time: u64) -> otlp::Metric {
    let histogram = otlp::ExponentialHistogram {
        points: vec![otlp::ExponentialBuckets {
            time_unix_nano: nanos(time),
            count: 61 * time,
            scale: 5,
            zeros: time,
            positive: Some(otlp::IndexedCounts {
                offset: -40,
                counts: vec![30 * time, 0, 30 * time],
            }),
            ..otlp::ExponentialBuckets::default()
        }],
        temporality: otlp::Temporality::Cumulative.into(),
    };
    let data = otlp::metric::Data::Exponential(histogram);
    metric("http.server.request.duration", data)
}
