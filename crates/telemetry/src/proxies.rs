//! The table of ingress controllers: how each one counts the answers that it gives by itself.

/// How an ingress controller shows the answers that it gives by itself.
pub(crate) struct OwnAnswers {
    /// A metric that each of its scrapes has, and the matchers that tell a gateway from a sidecar.
    pub(crate) heartbeat: &'static str,
    pub(crate) gateways: &'static str,
    /// The counter with those answers, the matchers for each sort of them, and its label with the status.
    pub(crate) requests: &'static str,
    pub(crate) only: &'static [&'static str],
    pub(crate) status: &'static str,
    /// The counter of its services' answers, if the first one has those too.
    pub(crate) routed: Option<&'static str>,
    /// The counter of the requests without a route, if the status is only a class, and that class includes them.
    pub(crate) no_route: Option<&'static str>,
}

pub(crate) const NGINX_HEARTBEAT: &str = "nginx_ingress_controller_build_info";
pub(crate) const NGINX_REQUESTS: &str = "nginx_ingress_controller_requests";
/// The listeners of Envoy Gateway and of Contour.
const ENVOY_LISTENERS: &str = r#"envoy_http_conn_manager_prefix=~"https?-[0-9]+|ingress_https?","#;
/// The frontends of the two ingress controllers for HAProxy.
const HAPROXY_FRONTENDS: &str = r#"proxy=~"(_front_)?https?","#;

pub(crate) const PROXIES: [OwnAnswers; 4] = [
    OwnAnswers {
        heartbeat: "traefik_config_reloads_total",
        gateways: "",
        requests: "traefik_entrypoint_requests_total",
        only: &[""],
        status: "code",
        routed: Some("traefik_service_requests_total"),
        no_route: None,
    },
    OwnAnswers {
        heartbeat: NGINX_HEARTBEAT,
        gateways: "",
        requests: NGINX_REQUESTS,
        // An unknown host, which only `--metrics-per-host=false` shows, and an unknown path of a known one. A scrape may fill in
        // the Service of its target.
        only: &[
            r#"ingress="","#,
            r#"exported_service="",service=~"|.*-controller-metrics","#,
        ],
        status: "status",
        routed: None,
        no_route: None,
    },
    OwnAnswers {
        heartbeat: "envoy_http_downstream_rq_total",
        gateways: ENVOY_LISTENERS,
        requests: "envoy_http_downstream_rq_xx",
        only: &[ENVOY_LISTENERS],
        status: "envoy_response_code_class",
        routed: Some("envoy_cluster_upstream_rq_xx"),
        no_route: Some("envoy_http_no_route"),
    },
    // A request without a route goes to a default backend, which counts its 404.
    OwnAnswers {
        heartbeat: "haproxy_frontend_http_requests_total",
        gateways: HAPROXY_FRONTENDS,
        requests: "haproxy_frontend_http_responses_total",
        only: &[HAPROXY_FRONTENDS],
        status: "code",
        routed: Some("haproxy_backend_http_responses_total"),
        no_route: None,
    },
];
