//! Who counts the requests of workloads, and under which names.

/// Metrics that one program or mesh writes about requests.
pub(crate) struct Source {
    /// Counts requests.
    pub(crate) requests: &'static str,
    /// Its labels that tell how a request ended, with a pattern of the outcomes that are known. What the pattern captures
    /// is a failure of the server.
    pub(crate) outcomes: &'static [(&'static str, &'static str)],
    /// Histogram of the time that requests took.
    pub(crate) latency: &'static str,
    /// Its unit.
    pub(crate) unit: Unit,
    /// Which of the rows are meant, as PromQL.
    pub(crate) only: &'static str,
    /// Label with the namespace of the pod that served.
    pub(crate) namespace: &'static str,
    /// Label with its name.
    pub(crate) pod: &'static str,
    /// Selects the rows that a collector may have relayed under its own `namespace` and `pod`; none if no collector does.
    pub(crate) relayed: Option<&'static str>,
}

/// Unit of a latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Seconds,
    Milliseconds,
}

/// An HTTP status, also as `5xx`.
const HTTP: &str = "[1-4]..|(5)..";
/// A status of gRPC, whose HTTP status is nearly always 200. OpenTelemetry takes the same ones for failures of the server.
const GRPC: &str = "0|1|3|[5-9]|10|11|16|(2|4|12|13|14|15)";
/// How Linkerd judges answers.
const CLASSIFICATION: &str = "success|(f)ailure";

/// Whether a value tells a failure of the server, by the pattern of its label; none where it tells nothing.
pub(crate) fn is_failure(pattern: &str, value: &str) -> Option<bool> {
    match (pattern, value.as_bytes()) {
        (HTTP, [b'1'..=b'4', _, _]) | (CLASSIFICATION, b"success") => Some(false),
        (HTTP, [b'5', _, _]) | (CLASSIFICATION, b"failure") => Some(true),
        (GRPC, b"2" | b"4" | b"12" | b"13" | b"14" | b"15") => Some(true),
        (GRPC, [b'0'..=b'9'] | b"10" | b"11" | b"16") => Some(false),
        _ => None,
    }
}

/// The best first: a mesh sees every request, and counts those alike that programs in different languages serve.
pub(crate) const SOURCES: [Source; 9] = [
    // Istio with sidecars. Waypoints report their own pods, so they are left out.
    Source {
        requests: "istio_requests_total",
        outcomes: &[("response_code", HTTP), ("grpc_response_status", GRPC)],
        latency: "istio_request_duration_milliseconds_bucket",
        unit: Unit::Milliseconds,
        only: r#"reporter="destination","#,
        relayed: None,
        namespace: "namespace",
        pod: "pod",
    },
    // Linkerd.
    Source {
        requests: "response_total",
        outcomes: &[("classification", CLASSIFICATION)],
        latency: "response_latency_ms_bucket",
        unit: Unit::Milliseconds,
        only: r#"direction="inbound","#,
        relayed: None,
        namespace: "namespace",
        pod: "pod",
    },
    // OpenTelemetry through a collector: `namespace` and `pod` may be those of the collector.
    Source {
        only: "",
        namespace: "k8s_namespace_name",
        pod: "k8s_pod_name",
        relayed: None,
        ..OPENTELEMETRY
    },
    OPENTELEMETRY,
    // OpenTelemetry before its names for HTTP were stable.
    Source {
        only: "",
        namespace: "k8s_namespace_name",
        pod: "k8s_pod_name",
        relayed: None,
        ..OPENTELEMETRY_OLD
    },
    OPENTELEMETRY_OLD,
    // Micrometer, which Spring Boot brings.
    Source {
        requests: "http_server_requests_seconds_count",
        outcomes: &[("status", HTTP)],
        latency: "http_server_requests_seconds_bucket",
        ..PROGRAM
    },
    // The names that Prometheus' own documentation uses.
    PROGRAM,
    Source {
        requests: "http_request_duration_seconds_count",
        ..PROGRAM
    },
];

const OPENTELEMETRY: Source = Source {
    requests: "http_server_request_duration_seconds_count",
    outcomes: &[("http_response_status_code", HTTP)],
    latency: "http_server_request_duration_seconds_bucket",
    unit: Unit::Seconds,
    // A collector labels each row with a `job`, which a scrape renames. An SDK sets none.
    only: r#"k8s_pod_name="",exported_job="","#,
    relayed: Some(r#"k8s_pod_name="","#),
    namespace: "namespace",
    pod: "pod",
};

const OPENTELEMETRY_OLD: Source = Source {
    requests: "http_server_duration_milliseconds_count",
    outcomes: &[("http_status_code", HTTP)],
    latency: "http_server_duration_milliseconds_bucket",
    unit: Unit::Milliseconds,
    ..OPENTELEMETRY
};

const PROGRAM: Source = Source {
    requests: "http_requests_total",
    outcomes: &[("code", HTTP), ("status", HTTP), ("status_code", HTTP)],
    latency: "http_request_duration_seconds_bucket",
    unit: Unit::Seconds,
    only: "",
    relayed: Some(r#"exported_job!="","#),
    namespace: "namespace",
    pod: "pod",
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_of_grpc_are_those_of_the_server() {
        let failures: Vec<u32> = (0..=16)
            .filter(|status| is_failure(GRPC, &status.to_string()) == Some(true))
            .collect();
        assert_eq!(failures, [2, 4, 12, 13, 14, 15]);
        // Of requests without gRPC, and of a status that nobody knows.
        assert_eq!(["", "17"].map(|it| is_failure(GRPC, it)), [None, None]);
    }
}
