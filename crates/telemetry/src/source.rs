//! The table of instrumentations: who counts requests, under which names, and how a series names its workload.

use crate::proxies::NGINX_REQUESTS;
use crate::status::{
    CLASSIFICATION, CLIENT_HTTP, GRPC, GRPC_NAMES, HTTP, HTTP_CLASS, ISTIO_HTTP, OTEL_SPAN,
    Outcomes, SPAN,
};

/// In the pattern of a [`Naming::Encoded`], stands for the namespaces of a query.
pub(crate) const NAMESPACES: &str = "NAMESPACES";

/// The metrics that one library or proxy writes about requests.
pub(crate) struct Source {
    /// The counter of requests.
    pub(crate) requests: &'static str,
    /// Its labels with the status of a request. The last one with a known value counts.
    pub(crate) outcomes: Outcomes,
    /// The histogram of their durations, without `_bucket`; empty if it has none.
    pub(crate) histogram: &'static str,
    /// Matchers that select the meant series, each followed by a comma.
    pub(crate) only: &'static str,
    pub(crate) namings: &'static [Naming],
    /// Selects the series that a collector may have relayed under its own `namespace` and `pod`; none if no collector does.
    pub(crate) relayed: Option<&'static str>,
    pub(crate) protocol: Protocol,
    pub(crate) library: Library,
    pub(crate) sees: Sees,
}

/// Whose requests a source counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sees {
    /// It stands in front of the pods.
    Users,
    /// It is a sidecar. Scrapes pass it too, but the kubelet's probes do not, or have labels of their own.
    Scrapes,
    /// It is the program, and counts probes and scrapes too. These labels may hold the path of a request.
    Probes(&'static [&'static str]),
}

/// How a series names its workload. `only` selects the series that do it this way.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Naming {
    /// Two labels name a pod.
    Pod {
        only: &'static str,
        namespace: &'static str,
        name: &'static str,
    },
    /// Two labels name a Service or a workload.
    Service {
        only: &'static str,
        namespace: &'static str,
        name: &'static str,
    },
    /// One label names a Service or a workload. The pattern captures the namespace, then the name.
    Encoded {
        only: &'static str,
        label: &'static str,
        pattern: &'static str,
    },
}

/// The requests that a source sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    All,
    Http,
    Grpc,
}

/// The habits of a library that change a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Library {
    /// Each store spells its names in another way.
    OpenTelemetry,
    /// Its timers have buckets only on request.
    Micrometer,
    /// Micrometer that pushes OTLP has the habits of both.
    MicrometerOtlp,
    Other,
}

/// The metrics that a client or a proxy writes about calls. Its series name the caller.
pub(crate) struct CallSource {
    pub(crate) source: Source,
    /// The labels with the callee's host or gRPC service. The last one with a value counts.
    pub(crate) callee: &'static [&'static str],
    /// The label with the callee's namespace, if the name lacks it.
    pub(crate) callee_namespace: Option<&'static str>,
    /// A counter of failures, for a source without statuses.
    pub(crate) failures: Option<&'static str>,
}

impl Source {
    /// How many units of its histogram make a second.
    pub(crate) fn units_per_second(&self) -> f64 {
        let suffixes = ["_milliseconds", "_ms", "_rq_time"];
        let mut suffixes = suffixes.iter();
        if suffixes.any(|suffix| self.histogram.ends_with(suffix)) {
            1000.0
        } else {
            1.0
        }
    }
}

impl Library {
    /// Whether its metrics reach a store as OTLP.
    pub(crate) fn uses_otlp(self) -> bool {
        matches!(self, Self::OpenTelemetry | Self::MicrometerOtlp)
    }

    /// Whether some programs may lack the buckets that others in the same store have.
    pub(crate) fn may_lack_buckets(self) -> bool {
        matches!(self, Self::Micrometer | Self::MicrometerOtlp)
    }
}

impl Protocol {
    /// Whether two sources see different requests, so that their values add up.
    pub(crate) fn complements(self, other: Self) -> bool {
        self != other && self != Self::All && other != Self::All
    }
}

/// The best first: a mesh sees every request, a program sees its own, and an ingress sees only those from outside.
pub(crate) const SOURCES: &[Source] = &[
    Source {
        histogram: "istio_request_duration_milliseconds",
        namings: &[
            scraped(r#"reporter="destination","#),
            // Waypoints and gateways measure for workloads without a sidecar.
            Naming::Service {
                only: r#"reporter=~"waypoint|source","#,
                namespace: "destination_service_namespace",
                name: "destination_service_name",
            },
        ],
        sees: Sees::Scrapes,
        ..ISTIO
    },
    // Linkerd, without its admin port and the kubelet's probes.
    Source {
        histogram: "response_latency_ms",
        namings: &[scraped(
            r#"direction="inbound",target_port!="4191",route_name!="probe","#,
        )],
        sees: Sees::Scrapes,
        ..proxy("response_total", &[("classification", CLASSIFICATION)])
    },
    opentelemetry(
        "http_server_request_duration_seconds_count",
        &[("http_response_status_code", HTTP)],
    ),
    // OpenTelemetry before its names for HTTP were stable.
    opentelemetry(
        "http_server_duration_milliseconds_count",
        &[("http_status_code", HTTP)],
    ),
    // Spring Boot and Quarkus.
    micrometer("http_server_requests_seconds_count", &[("status", HTTP)]),
    // Spring Boot's starter for OpenTelemetry.
    micrometer_otlp(
        "http_server_requests_milliseconds_count",
        &[("status", HTTP)],
    ),
    // The names in Prometheus' own documentation.
    Source {
        histogram: "http_request_duration_seconds",
        ..program("http_requests_total", STATUS_LABELS)
    },
    program("http_request_duration_seconds_count", STATUS_LABELS),
    // Rack. Its histogram has the name of OpenTelemetry's, without a status.
    program("http_server_requests_total", &[("code", HTTP)]),
    Source {
        histogram: "django_http_requests_latency_seconds_by_view_method",
        ..program(
            "django_http_responses_total_by_status_total",
            &[("status", HTTP)],
        )
    },
    program(
        "flask_http_request_duration_seconds_count",
        &[("status", HTTP)],
    ),
    // Yabeda.
    Source {
        histogram: "rails_request_duration_seconds",
        ..program("rails_requests_total", &[("status", HTTP)])
    },
    // A standalone HAProxy. Its frontends also count the answers that no backend gave.
    Source {
        only: OWN_HAPROXY_FRONTENDS,
        namings: &[scraped("")],
        relayed: None,
        sees: Sees::Probes(&[]),
        ..program("haproxy_frontend_http_responses_total", &[("code", HTTP)])
    },
    // The interceptors of grpc-ecosystem. The duration of a stream is no latency.
    grpc(Source {
        histogram: "grpc_server_handling_seconds",
        only: r#"grpc_type="unary","#,
        ..program("grpc_server_handled_total", &[("grpc_code", GRPC_NAMES)])
    }),
    // gRPC's own plugin for OpenTelemetry.
    grpc(opentelemetry(
        "grpc_server_call_duration_seconds_count",
        &[("grpc_status", GRPC_NAMES)],
    )),
    grpc(opentelemetry(
        "rpc_server_call_duration_seconds_count",
        &[("rpc_response_status_code", GRPC_NAMES)],
    )),
    grpc(opentelemetry(
        "rpc_server_duration_milliseconds_count",
        &[("rpc_grpc_status_code", GRPC)],
    )),
    // Beyla.
    grpc(Source {
        library: Library::Other,
        ..opentelemetry(
            "rpc_server_duration_seconds_count",
            &[("rpc_grpc_status_code", GRPC)],
        )
    }),
    grpc(micrometer(
        "grpc_server_processing_duration_seconds_count",
        &[("statusCode", GRPC_NAMES)],
    )),
    // The Collector's connector, in either unit. Traces may be sampled, so a program's own counters come first.
    spans("traces_span_metrics_duration_milliseconds_count"),
    spans("traces_span_metrics_duration_seconds_count"),
    // Tempo's generator.
    Source {
        histogram: "traces_spanmetrics_latency",
        namings: &[
            RESOURCE,
            service(r#"k8s_pod_name="","#, "k8s_namespace_name", "service"),
            without_namespace("service"),
        ],
        ..spans("traces_spanmetrics_calls_total")
    },
    // A scrape adds the prefix `exported_` to the labels that its target has too. A request that a canary Ingress takes keeps the
    // Service of the main one, and only `canary` names its backend.
    Source {
        histogram: "nginx_ingress_controller_request_duration_seconds",
        only: r#"ingress!="","#,
        namings: &[
            service(r#"canary=~"-?","#, "exported_namespace", "exported_service"),
            service(
                r#"canary=~"-?",exported_service="","#,
                "exported_namespace",
                "service",
            ),
            service(
                r#"canary=~"-?",exported_namespace="","#,
                "namespace",
                "service",
            ),
            encoded("canary", NGINX_UPSTREAM),
        ],
        ..proxy(NGINX_REQUESTS, &[("status", HTTP)])
    },
    Source {
        histogram: "traefik_service_request_duration_seconds",
        namings: &[
            encoded("exported_service", TRAEFIK_SERVICE),
            encoded("service", TRAEFIK_SERVICE),
        ],
        ..proxy("traefik_service_requests_total", &[("code", HTTP)])
    },
    // The controllers for HAProxy name a backend after a Service and its port.
    Source {
        namings: &[encoded("proxy", "([^_]+)_(?:svc_)?([^_]+)_[^_]+")],
        ..proxy("haproxy_backend_http_responses_total", &[("code", HTTP)])
    },
    // Envoy Gateway names a rule of an HTTPRoute, Contour a Service and its port.
    Source {
        histogram: "envoy_cluster_upstream_rq_time",
        namings: &[
            encoded(
                "envoy_cluster_name",
                "(?:http|grpc)route/([^/]+)/([^/]+/rule/[0-9]+)(?:/backend/[0-9]+)?",
            ),
            encoded("envoy_cluster_name", "([^_/]+)_([^_/]+)_[0-9]+"),
        ],
        ..proxy(
            "envoy_cluster_upstream_rq_xx",
            &[("envoy_response_code_class", HTTP_CLASS)],
        )
    },
];

/// The usual names that count behind any prefix.
pub(crate) const PREFIXED: &[Source] = &[
    program("_http_request_duration_seconds_count", STATUS_LABELS),
    Source {
        histogram: "_http_request_duration_seconds",
        ..program("_http_requests_total", STATUS_LABELS)
    },
    Source {
        histogram: "_http_request_duration_seconds",
        ..program("_http_request_total", STATUS_LABELS)
    },
    // Starlette, and the servers of Grafana.
    Source {
        only: r#"status_code=~"[1-5]..","#,
        ..program("_request_duration_seconds_count", STATUS_LABELS)
    },
    // Only its status tells such a counter from one of other requests.
    with_status(r#"code=~"[1-5]..","#),
    with_status(r#"status=~"[1-5]..","#),
    with_status(r#"status_code=~"[1-5]..","#),
];
/// After a program's name, one of these words still means its own requests.
pub(crate) const SERVER_WORDS: [&str; 4] = ["api", "app", "server", "web"];
/// A prefix with one of these words counts a program's calls to others.
pub(crate) const CLIENT_WORDS: [&str; 5] =
    ["client", "outbound", "outgoing", "upstream", "external"];

/// The ends of the names of metrics for jobs or messages that wait.
pub(crate) const QUEUES: [&str; 11] = [
    "_queue_length",
    "_queue_depth",
    "_queue_backlog",
    "_queue_messages_ready",
    "_consumergroup_lag",
    "_consumer_lag",
    "_records_lag_max",
    "_consumer_num_pending",
    "_jobs_waiting_count",
    "redis_key_size",
    "rq_jobs",
];

/// All of them count: a service often has clients of several kinds.
pub(crate) const CALL_SOURCES: &[CallSource] = &[
    calls(
        &["destination_service"],
        Source {
            namings: &[service(
                r#"reporter=~"waypoint|source","#,
                "source_workload_namespace",
                "source_workload",
            )],
            ..ISTIO
        },
    ),
    CallSource {
        callee_namespace: Some("dst_namespace"),
        ..calls(
            &["dst_service"],
            Source {
                namings: &[scraped(r#"direction="outbound","#)],
                ..proxy(
                    "response_total",
                    &[("status_code", HTTP), ("classification", CLASSIFICATION)],
                )
            },
        )
    },
    // The service graph of Tempo and of OpenTelemetry's connector. It has namespaces only as optional dimensions.
    CallSource {
        callee: &["server"],
        callee_namespace: Some("server_k8s_namespace_name"),
        failures: Some("traces_service_graph_request_failed_total"),
        source: Source {
            namings: &[
                service("", "client_k8s_namespace_name", "client"),
                Naming::Encoded {
                    only: r#"client_k8s_namespace_name="","#,
                    label: "client",
                    pattern: "()(.+)",
                },
            ],
            ..proxy("traces_service_graph_request_total", &[])
        },
    },
    calls(
        &["server_address"],
        opentelemetry(
            "http_client_request_duration_seconds_count",
            &[("http_response_status_code", CLIENT_HTTP)],
        ),
    ),
    calls(
        &["net_peer_name"],
        opentelemetry(
            "http_client_duration_milliseconds_count",
            &[("http_status_code", CLIENT_HTTP)],
        ),
    ),
    calls(
        &["server_address"],
        opentelemetry(
            "rpc_client_call_duration_seconds_count",
            &[("rpc_response_status_code", GRPC_NAMES)],
        ),
    ),
    calls(
        &["rpc_service", "net_peer_name", "server_address"],
        opentelemetry(
            "rpc_client_duration_milliseconds_count",
            &[("rpc_grpc_status_code", GRPC)],
        ),
    ),
    calls(
        &["grpc_target"],
        opentelemetry(
            "grpc_client_attempt_duration_seconds_count",
            &[("grpc_status", GRPC_NAMES)],
        ),
    ),
    calls(
        &["grpc_service"],
        program("grpc_client_handled_total", &[("grpc_code", GRPC_NAMES)]),
    ),
    calls(
        &["clientName", "client_name"],
        micrometer(
            "http_client_requests_seconds_count",
            &[("status", CLIENT_HTTP)],
        ),
    ),
    calls(
        &["client_name"],
        micrometer_otlp(
            "http_client_requests_milliseconds_count",
            &[("status", CLIENT_HTTP)],
        ),
    ),
];

const ISTIO: Source = proxy(
    "istio_requests_total",
    &[
        ("response_code", ISTIO_HTTP),
        ("grpc_response_status", GRPC),
    ],
);
/// All but the frontends of the ingress controllers for HAProxy, whose errors belong to their backends, and those for monitoring.
const OWN_HAPROXY_FRONTENDS: &str = concat!(
    r#"proxy!="http",proxy!="https",proxy!="_front_http",proxy!="_front_https","#,
    r#"proxy!="stats",proxy!="metrics",proxy!="prometheus",proxy!="healthz","#,
);
const STATUS_LABELS: Outcomes = &[("code", HTTP), ("status", HTTP), ("status_code", HTTP)];
/// `NAMESPACE-SERVICE-PORT@PROVIDER`, or `NAMESPACE-ROUTE-DIGEST` for an IngressRoute, or `httproute-NAMESPACE-ROUTE-gw-…`.
const TRAEFIK_SERVICE: &str = "(?:(?:http|grpc)route-)?(NAMESPACES)-(.+?)(?:-gw-.+-ep-.+|(?:-http)?-[^-]{1,15})?@kubernetes(?:gateway|crd|ingressnginx)?";
/// `NAMESPACE-SERVICE-PORT`. A port has a number, or a name such as `web` or `http-web`.
const NGINX_UPSTREAM: &str = "(NAMESPACES)-(.+?)(?:-http)?-[^-]+";
/// Where libraries put the path. The Prometheus operator takes `endpoint` for the name of a port.
const PATH_LABELS: &[&str] = &[
    "handler",
    "path",
    "route",
    "uri",
    "url",
    "endpoint",
    "exported_endpoint",
];
/// Where they put the name of a gRPC service.
const GRPC_LABELS: &[&str] = &[
    "grpc_service",
    "grpc_method",
    "rpc_service",
    "rpc_method",
    "service",
    "exported_service",
];

/// OpenTelemetry's resource attributes, as labels.
pub(crate) const RESOURCE: Naming = Naming::Pod {
    only: "",
    namespace: "k8s_namespace_name",
    name: "k8s_pod_name",
};
/// Prometheus' chart scrapes an annotated Service without a label for the pod.
const ANNOTATED_SERVICE: Naming = service(
    r#"pod="",exported_job="",job=~"kubernetes-service-endpoints.*","#,
    "namespace",
    "service",
);
/// Azure's agent, and the older configurations of Prometheus that it follows, scrape an annotated pod under other labels.
const ANNOTATED_POD: Naming = Naming::Pod {
    only: r#"pod="",k8s_pod_name="",exported_job="","#,
    namespace: "kubernetes_namespace",
    name: "kubernetes_pod_name",
};
const PROGRAM_NAMINGS: &[Naming] = &[scraped(""), ANNOTATED_SERVICE, ANNOTATED_POD];
const OPENTELEMETRY_NAMINGS: &[Naming] = &[
    RESOURCE,
    // A collector labels each series with a `job`, which a scrape renames. An SDK sets none.
    scraped(r#"k8s_pod_name="",exported_job="","#),
    ANNOTATED_SERVICE,
    ANNOTATED_POD,
    // OTLP without a pod: the job is `service.namespace/service.name`.
    Naming::Encoded {
        only: r#"pod="",namespace="",k8s_pod_name="",kubernetes_pod_name="","#,
        label: "job",
        pattern: "([^/]+)/([^/]+)",
    },
];
const SPAN_NAMINGS: &[Naming] = &[
    RESOURCE,
    service(r#"k8s_pod_name="","#, "k8s_namespace_name", "service_name"),
    without_namespace("service_name"),
];

const fn spans(requests: &'static str) -> Source {
    Source {
        only: r#"span_kind="SPAN_KIND_SERVER","#,
        namings: SPAN_NAMINGS,
        relayed: Some(r#"k8s_pod_name="","#),
        sees: Sees::Probes(&["span_name", "http_route"]),
        ..proxy(
            requests,
            &[("otel_status_code", OTEL_SPAN), ("status_code", SPAN)],
        )
    }
}

/// A service of traces that name no namespace.
const fn without_namespace(label: &'static str) -> Naming {
    Naming::Encoded {
        only: r#"k8s_namespace_name="","#,
        label,
        pattern: "()(.+)",
    }
}

const fn proxy(requests: &'static str, outcomes: Outcomes) -> Source {
    Source {
        requests,
        outcomes,
        histogram: histogram_of(requests),
        only: "",
        namings: &[],
        relayed: None,
        protocol: Protocol::All,
        library: Library::Other,
        sees: Sees::Users,
    }
}

const fn program(requests: &'static str, outcomes: Outcomes) -> Source {
    Source {
        namings: PROGRAM_NAMINGS,
        relayed: Some(r#"exported_job!="","#),
        protocol: Protocol::Http,
        sees: Sees::Probes(PATH_LABELS),
        ..proxy(requests, outcomes)
    }
}

const fn with_status(only: &'static str) -> Source {
    Source {
        histogram: "_request_duration_seconds",
        only,
        ..program("_requests_total", STATUS_LABELS)
    }
}

const fn micrometer(requests: &'static str, outcomes: Outcomes) -> Source {
    Source {
        library: Library::Micrometer,
        sees: Sees::Probes(&["uri"]),
        ..program(requests, outcomes)
    }
}

const fn micrometer_otlp(requests: &'static str, outcomes: Outcomes) -> Source {
    Source {
        library: Library::MicrometerOtlp,
        sees: Sees::Probes(&["uri"]),
        ..opentelemetry(requests, outcomes)
    }
}

const fn opentelemetry(requests: &'static str, outcomes: Outcomes) -> Source {
    Source {
        namings: OPENTELEMETRY_NAMINGS,
        relayed: Some(r#"k8s_pod_name="","#),
        library: Library::OpenTelemetry,
        sees: Sees::Probes(&["http_route"]),
        ..program(requests, outcomes)
    }
}

const fn grpc(source: Source) -> Source {
    Source {
        protocol: Protocol::Grpc,
        sees: Sees::Probes(GRPC_LABELS),
        ..source
    }
}

const fn calls(callee: &'static [&'static str], source: Source) -> CallSource {
    CallSource {
        source,
        callee,
        callee_namespace: None,
        failures: None,
    }
}

/// The histogram of a counter that ends in `_count`; empty for another counter.
const fn histogram_of(counter: &'static str) -> &'static str {
    match counter.as_bytes() {
        [name @ .., b'_', b'c', b'o', b'u', b'n', b't'] => counter.split_at(name.len()).0,
        _ => "",
    }
}

/// The labels that a scrape gives each series of a pod.
const fn scraped(only: &'static str) -> Naming {
    Naming::Pod {
        only,
        namespace: "namespace",
        name: "pod",
    }
}

const fn service(only: &'static str, namespace: &'static str, name: &'static str) -> Naming {
    Naming::Service {
        only,
        namespace,
        name,
    }
}

const fn encoded(label: &'static str, pattern: &'static str) -> Naming {
    Naming::Encoded {
        only: "",
        label,
        pattern,
    }
}
