//! Series with the names and labels of real libraries and proxies, in a real Prometheus.
//!
//! Remote write brings them, because only it carries native histograms and names with dots.

use futures::FutureExt as _;
use prost::Message as _;
use regraft_model::config::{Hurts, OwnQuery};
use regraft_model::measure::{Metric, Series};
use regraft_model::{ObjectKey, Seconds, Timestamp};
use regraft_telemetry::{Ask, AskError, CountReader, Credentials, Prometheus, Range, direct};
use regraft_testbed::{Binary, Port, Process, Program, TestDir, unix_time_s, wait};
use regraft_wire::prometheus::v1::{self, native_histogram::Count};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;

/// Each serves 20 requests a second, of which two fail. The columns: the counter, its labels, those of a success and of a failure,
/// and the histogram with its unit. The 95th percentile is 0.55 s.
const SERVERS: &str = "
istio_requests_total | reporter=waypoint,namespace=shop,pod=waypoint-1-a,destination_service_namespace=shop,destination_service_name=ambient | response_code=200 | response_code=503 | istio_request_duration_milliseconds ms
istio_requests_total | reporter=source,namespace=istio,pod=gateway-1-a,destination_service_namespace=shop,destination_service_name=gated | response_code=200 | response_code=0 | istio_request_duration_milliseconds ms
grpc_server_handled_total | namespace=shop,pod=interceptor-1-a,grpc_type=unary | grpc_code=NotFound | grpc_code=Unavailable | grpc_server_handling_seconds s
grpc_server_call_duration_seconds_count | namespace=shop,pod=plugin-1-a | grpc_status=OK | grpc_status=INTERNAL | grpc_server_call_duration_seconds s
rpc_server_call_duration_seconds_count | namespace=shop,pod=rpc-1-a | rpc_response_status_code=OK | rpc_response_status_code=UNKNOWN | rpc_server_call_duration_seconds s
rpc_server_duration_milliseconds_count | namespace=shop,pod=both-1-a | rpc_grpc_status_code=0 | rpc_grpc_status_code=14 | rpc_server_duration_milliseconds ms
http_server_requests_seconds_count | namespace=shop,pod=both-1-a | status=200 | status=500 | http_server_requests_seconds s
grpc_server_processing_duration_seconds_count | namespace=shop,pod=quarkus-1-a | statusCode=OK | statusCode=INTERNAL | none
http_server_requests_seconds_count | namespace=shop,pod=spring-1-a | status=200 | status=500 | none
http_server_requests_total | namespace=shop,pod=rack-1-a | code=200 | code=500 | http_server_request_duration_seconds s
django_http_responses_total_by_status_total | namespace=shop,pod=django-1-a | status=200 | status=500 | django_http_requests_latency_seconds_by_view_method s
flask_http_request_duration_seconds_count | namespace=shop,pod=flask-1-a | status=200 | status=500 | flask_http_request_duration_seconds s
http_requests_total | namespace=shop,service=annotated,job=kubernetes-service-endpoints,instance=a:80 | code=200 | code=500 | http_request_duration_seconds s
http_requests_total | namespace=shop,pod=replicated-1-a,prometheus_replica=0 | code=200 | code=500 | none
http_requests_total | namespace=shop,pod=replicated-1-a,prometheus_replica=1 | code=200 | code=500 | none
http_server_request_duration_seconds_count | job=otlp,instance=1 | http_response_status_code=200 | http_response_status_code=500 | http_server_request_duration_seconds s
http_server_request_duration_seconds_count | job=shop/podless,instance=2 | http_response_status_code=200 | http_response_status_code=500 | http_server_request_duration_seconds s
http_server_duration_count | job=mimir,instance=3 | http_status_code=200 | http_status_code=500 | http_server_duration ms
http.server.request.duration_count | k8s.namespace.name=shop,k8s.pod.name=victoria-1-a | http.response.status_code=200 | http.response.status_code=500 | http.server.request.duration s
http.server.request.duration_seconds_count | k8s.namespace.name=shop,k8s.pod.name=dotted-1-a | http.response.status_code=200 | http.response.status_code=500 | http.server.request.duration_seconds s
http_server_requests_milliseconds_count | k8s_namespace_name=shop,k8s_pod_name=boot-1-a | status=200 | status=500 | http_server_requests_milliseconds ms
http_requests_total | kubernetes_namespace=shop,kubernetes_pod_name=azure-1-a | code=200 | code=500 | http_request_duration_seconds s
http.server.request.duration_count | k8s.namespace.name=bank,k8s.pod.name=stranger-1-a | http.response.status_code=200 | http.response.status_code=500 | none
nginx_ingress_controller_requests | namespace=ingress,pod=controller-1-a,service=metrics,ingress=a,exported_namespace=shop,exported_service=nginx-monitored | status=200 | status=502 | nginx_ingress_controller_request_duration_seconds s
nginx_ingress_controller_requests | namespace=shop,pod=controller-1-a,service=nginx-honored,ingress=b | status=200 | status=502 | nginx_ingress_controller_request_duration_seconds s
nginx_ingress_controller_requests | namespace=shop,pod=controller-1-a,service=nginx-honored,ingress=b,canary=shop-nginx-canary-80 | status=200 | status=502 | nginx_ingress_controller_request_duration_seconds s
nginx_ingress_controller_requests | namespace=ingress,pod=controller-1-a,service=nginx-pod,ingress=c,exported_namespace=shop | status=200 | status=502 | none
traefik_service_requests_total | service=shop-eu-traefik-web-80@kubernetes | code=200 | code=502 | traefik_service_request_duration_seconds s
envoy_cluster_upstream_rq_xx | envoy_cluster_name=httproute/shop/envoy/rule/0 | envoy_response_code_class=2 | envoy_response_code_class=5 | envoy_cluster_upstream_rq_time ms
traefik_service_requests_total | service=shop-code-0123456789abcdef0123@kubernetescrd | code=200 | code=502 | none
traefik_service_requests_total | service=httproute-shop-store-gw-edge-main-ep-web-0-0123456789abcdef0123@kubernetesgateway | code=200 | code=502 | none
mlflow_http_request_total | namespace=shop,pod=mlflow-1-a | status=200 | status=500 | mlflow_http_request_duration_seconds s
loki_request_duration_seconds_count | namespace=shop,pod=loki-1-a | status_code=200 | status_code=500 | loki_request_duration_seconds s
rails_requests_total | namespace=shop,pod=rails-1-a | status=200 | status=500 | rails_request_duration_seconds s
haproxy_backend_http_responses_total | namespace=edge,pod=haproxy-1-a,proxy=shop_svc_haproxy_http | code=2xx | code=5xx | none
haproxy_frontend_http_responses_total | namespace=shop,pod=balancer-1-a,proxy=main | code=2xx | code=5xx | none
haproxy_frontend_http_responses_total | namespace=shop,pod=balancer-1-a,proxy=stats | code=2xx | code=5xx | none
haproxy_frontend_http_responses_total | namespace=shop,pod=controller-1-a,proxy=https | code=2xx | code=5xx | none
billing_api_requests_total | namespace=shop,pod=billing-1-a | status=200 | status=500 | none
mailer_requests_total | namespace=shop,pod=caller-1-a | status=sent | status=bounced | none
promhttp_metric_handler_requests_total | namespace=shop,pod=caller-1-a | code=200 | code=500 | none
loki_s3_request_duration_seconds_count | namespace=shop,pod=caller-1-a | status_code=200 | status_code=500 | none
vault_client_http_requests_total | namespace=shop,pod=caller-1-a | code=200 | code=500 | none
rpc_server_duration_seconds_count | namespace=shop,pod=beyla-1-a | rpc_grpc_status_code=0 | rpc_grpc_status_code=14 | rpc_server_duration_seconds s
response_total | direction=inbound,namespace=shop,pod=linkerd-1-a,target_port=80,route_name=default | classification=success | classification=failure | none
response_total | direction=inbound,namespace=shop,pod=linkerd-1-a,target_port=80,route_name=probe | classification=success | classification=failure | none
response_total | direction=inbound,namespace=shop,pod=linkerd-1-a,target_port=4191 | classification=success | classification=failure | none
envoy_cluster_upstream_rq_xx | envoy_cluster_name=grpcroute/shop/envoy/rule/1/backend/0 | envoy_response_code_class=2 | envoy_response_code_class=5 | none
envoy_cluster_upstream_rq_xx | envoy_cluster_name=shop_contour_80 | envoy_response_code_class=4 | envoy_response_code_class=5 | none
";

/// Series with their rise a second. Those named `target_info` and `*_bytes` or `*_limits` have that value instead.
const BESIDE_SERVERS: &str = "
target_info | job=otlp,instance=1,k8s_namespace_name=shop,k8s_pod_name=otlp-1-a | 1
target_info | job=mimir,instance=3,k8s_namespace_name=shop,k8s_pod_name=mimir-1-a | 1
http_server_requests_seconds_sum | namespace=shop,pod=spring-1-a,status=200 | 2
grpc_server_processing_duration_seconds_sum | namespace=shop,pod=quarkus-1-a,statusCode=OK | 2
http_server_request_duration_seconds_count | namespace=shop,pod=rack-1-a | 20
grpc_server_handled_total | namespace=shop,pod=interceptor-1-a,grpc_type=server_stream,grpc_code=OK | 7
container_memory_working_set_bytes | namespace=shop,pod=sidecar-1-a,container=main | 10
container_memory_working_set_bytes | namespace=shop,pod=sidecar-1-a,container=proxy | 90
kube_pod_container_resource_limits | namespace=shop,pod=sidecar-1-a,container=main,resource=memory | 100
kube_pod_init_container_resource_limits | namespace=shop,pod=sidecar-1-a,container=proxy,resource=memory | 100
";

const CLIENTS: &str = "
istio_requests_total | reporter=source,source_workload_namespace=shop,source_workload=istio,destination_service=pay.shop.svc.cluster.local,response_code=200 | 7
istio_requests_total | reporter=source,source_workload_namespace=shop,source_workload=istio,destination_service=pay.shop.svc.cluster.local,response_code=400 | 2
istio_requests_total | reporter=source,source_workload_namespace=shop,source_workload=istio,destination_service=pay.shop.svc.cluster.local,response_code=200,grpc_response_status=14 | 1
istio_requests_total | reporter=destination,source_workload_namespace=shop,source_workload=istio,destination_service=pay.shop.svc.cluster.local,response_code=200 | 7
response_total | direction=outbound,namespace=shop,pod=linkerd-1-a,dst_service=pay,dst_namespace=bank,status_code=200,classification=failure | 3
response_total | direction=outbound,namespace=shop,pod=linkerd-1-a,dst_service=pay,dst_namespace=bank,status_code=404,classification=success | 1
traces_service_graph_request_total | namespace=tracing,pod=tempo-0,client=tempo,server=pay | 10
traces_service_graph_request_failed_total | namespace=tracing,pod=tempo-0,client=tempo,server=pay | 4
traces_service_graph_request_total | client=connector,client_k8s_namespace_name=shop,server=pay,server_k8s_namespace_name=bank | 5
http_client_request_duration_seconds_count | job=otlp,instance=1,server_address=pay,http_response_status_code=200 | 6
http_client_request_duration_seconds_count | job=otlp,instance=1,server_address=pay,error_type=timeout | 2
target_info | job=otlp,instance=1,k8s_namespace_name=shop,k8s_pod_name=otlp-1-a | 1
http_client_duration_milliseconds_count | namespace=shop,pod=older-1-a,net_peer_name=pay,http_status_code=429 | 1
rpc_client_call_duration_seconds_count | namespace=shop,pod=rpc-1-a,server_address=pay,rpc_response_status_code=UNAVAILABLE | 1
rpc.client.duration_count | k8s.namespace.name=shop,k8s.pod.name=victoria-1-a,rpc.service=demo.PayService,rpc.grpc.status_code=3 | 1
grpc_client_attempt_duration_seconds_count | namespace=shop,pod=plugin-1-a,grpc_target=dns:///pay:50051,grpc_status=OK | 1
grpc_client_handled_total | namespace=shop,pod=interceptor-1-a,grpc_service=demo.PayService,grpc_code=DeadlineExceeded | 1
http_client_requests_seconds_count | namespace=shop,pod=spring-1-a,client_name=pay,status=CLIENT_ERROR | 1
http_client_requests_seconds_count | namespace=shop,pod=spring-1-a,client_name=idle,status=200 | 0
";

/// Each series has a sample a minute for so many minutes.
const MINUTES: u32 = 8;

struct Store {
    runtime: Runtime,
    ask: Ask,
    range: Range,
    port: Port,
    _process: Process,
    _dir: TestDir,
}

impl Store {
    fn start() -> Self {
        let (dir, port) = (
            TestDir::new("instrumentations").unwrap(),
            Port::reserve().unwrap(),
        );
        let config = dir.path().join("prometheus.json");
        std::fs::write(&config, "{}").unwrap();
        let program = Program::new(Binary::Prometheus.path().unwrap()).args([
            "--enable-feature=native-histograms".to_owned(),
            "--web.enable-remote-write-receiver".to_owned(),
            format!("--config.file={}", config.display()),
            format!("--storage.tsdb.path={}", dir.path().join("data").display()),
            format!("--web.listen-address=127.0.0.1:{}", port.number()),
        ]);
        let process = Process::start("prometheus", &program, &dir.path().join("log")).unwrap();
        let (runtime, url) = (
            Runtime::new().unwrap(),
            format!("http://127.0.0.1:{}", port.number()),
        );
        let ask = runtime
            .block_on(async { direct(&url, &Credentials::default()) })
            .unwrap();
        wait::until("Prometheus is ready", Duration::from_secs(60), || {
            let answer = runtime.block_on(ask("/-/ready".to_owned()));
            answer.map(drop).map_err(|error| error.to_string())
        })
        .unwrap();
        let end = Timestamp(unix_time_s() * 1000);
        let range = Range {
            start: end,
            end,
            step: Seconds(1),
            window: Seconds(300),
        };
        Self {
            runtime,
            ask,
            range,
            port,
            _process: process,
            _dir: dir,
        }
    }

    fn times(&self) -> impl Iterator<Item = (i64, u32)> {
        let end = self.range.end.0;
        (1..=MINUTES).map(move |minute| (end - i64::from(MINUTES - minute) * 60_000, minute * 60))
    }

    fn floats(&self, name: &str, labels: &str, rate: f64) -> v1::Series {
        let is_gauge = ["_info", "_bytes", "_limits"]
            .iter()
            .any(|end| name.ends_with(end));
        let sample = |(time_ms, age_s): (i64, u32)| v1::Sample {
            value: if is_gauge {
                rate
            } else {
                rate * f64::from(age_s)
            },
            time_ms,
        };
        v1::Series {
            samples: self.times().map(sample).collect(),
            ..labelled(name, labels)
        }
    }

    /// Requests that took between 0.25 and 0.5 s.
    fn native(&self, name: &str, labels: &str, rate: u32) -> v1::Series {
        let histogram = |(time_ms, age_s): (i64, u32)| {
            let histogram = v1::NativeHistogram {
                count: Some(Count::CountInt(u64::from(rate * age_s))),
                spans: vec![v1::Span {
                    offset: -1,
                    length: 1,
                }],
                deltas: vec![i64::from(rate * age_s)],
                time_ms,
                ..v1::NativeHistogram::default()
            };
            histogram.encode_to_vec().into()
        };
        v1::Series {
            histograms: self.times().map(histogram).collect(),
            ..labelled(name, labels)
        }
    }

    fn table(&self, table: &str) -> Vec<v1::Series> {
        let series =
            |[name, labels, rate]: [&str; 3]| self.floats(name, labels, rate.parse().unwrap());
        rows(table).map(series).collect()
    }

    fn servers(&self) -> Vec<v1::Series> {
        let mut all = self.table(BESIDE_SERVERS);
        for [counter, labels, success, failure, histogram] in rows(SERVERS) {
            all.push(self.floats(counter, &format!("{labels},{success}"), 18.0));
            all.push(self.floats(counter, &format!("{labels},{failure}"), 2.0));
            let (name, bounds) = match histogram.split_once(' ') {
                Some((name, "s")) => (name, ["0.1", "1", "+Inf"]),
                Some((name, _)) => (name, ["100", "1000", "+Inf"]),
                None => continue,
            };
            // The buckets of a histogram have the labels of its count.
            let labels = if counter.strip_suffix("_count") == Some(name) {
                format!("{labels},{success}")
            } else {
                labels.to_owned()
            };
            for (le, rate) in bounds.into_iter().zip([18.0, 20.0, 20.0]) {
                all.push(self.floats(
                    &format!("{name}_bucket"),
                    &format!("{labels},le={le}"),
                    rate,
                ));
            }
        }
        for (status, rate) in [(200, 18), (500, 2)] {
            let labels =
                format!("namespace=shop,pod=native-1-a,http_response_status_code={status}");
            all.push(self.native("http_server_request_duration_seconds", &labels, rate));
        }
        all
    }

    fn write(&self, series: Vec<v1::Series>) {
        let body = v1::WriteRequest { series }.encode_to_vec();
        let body = snap::raw::Encoder::new().compress_vec(&body).unwrap();
        let head = format!(
            "POST /api/v1/write HTTP/1.0\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        let mut stream = TcpStream::connect(("127.0.0.1", self.port.number())).unwrap();
        stream
            .write_all(&[head.into_bytes(), body].concat())
            .unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with("HTTP/1.0 204"), "{answer}");
    }

    fn client(&self) -> Prometheus {
        Prometheus::new(Arc::clone(&self.ask), "Prometheus", "")
    }

    /// A line for each controller.
    fn read(&self, client: &Prometheus) -> String {
        self.read_some(client, |metric| !metric.is_part_of_requests())
    }

    fn read_some(&self, client: &Prometheus, is_wanted: fn(Metric) -> bool) -> String {
        let mut series = self
            .runtime
            .block_on(client.read(&namespaces(), self.range))
            .unwrap();
        series.retain(|one| is_wanted(one.metric));
        lines(&series, |metric| (String::new(), metric.to_string()))
    }
}

fn namespaces() -> BTreeSet<String> {
    ["shop", "shop-eu"].map(str::to_owned).into()
}

fn rows<const N: usize>(table: &str) -> impl Iterator<Item = [&str; N]> {
    let rows = table.trim().lines();
    rows.map(|row| Vec::from_iter(row.split(" | ")).try_into().unwrap())
}

fn labelled(name: &str, labels: &str) -> v1::Series {
    let pairs = labels.split(',').map(|pair| pair.split_once('=').unwrap());
    let sorted = BTreeMap::from_iter(pairs.chain([("__name__", name)]));
    let label = |(name, value): (&str, &str)| v1::Label {
        name: name.to_owned().into(),
        value: value.to_owned().into(),
    };
    v1::Series {
        labels: sorted.into_iter().map(label).collect(),
        ..v1::Series::default()
    }
}

/// `words` gives the rest of a line's title, and the name of a value.
fn lines<M>(series: &[Series<M>], words: impl Fn(&M) -> (String, String)) -> String {
    let mut lines: BTreeMap<String, BTreeMap<String, f64>> = BTreeMap::new();
    for one in series {
        let (title, name) = words(&one.metric);
        let line = lines.entry(format!("{} {}{title}", one.namespace, one.controller));
        *line.or_default().entry(name).or_default() += one.values[0].1;
    }
    let line = |(title, values): (String, BTreeMap<String, f64>)| {
        let values = values
            .iter()
            .map(|(name, value)| format!("{name} {value:.2}"));
        format!("{}: {}", title.trim(), Vec::from_iter(values).join(", "))
    };
    Vec::from_iter(lines.into_iter().map(line)).join("\n")
}

#[test]
fn each_instrumentation_gives_requests_errors_and_latency() {
    let store = Store::start();
    store.write(store.servers());
    let client = store.client();
    insta::assert_snapshot!(store.read(&client), @r"
    shop azure-1: errors 2.00, latency 0.55, requests 20.00
    shop balancer-1: errors 2.00, requests 20.00
    shop beyla-1: errors 2.00, latency 0.55, requests 20.00
    shop billing-1: errors 2.00, requests 20.00
    shop boot-1: errors 2.00, latency 0.55, requests 20.00
    shop both-1: errors 4.00, latency 0.55, requests 40.00
    shop django-1: errors 2.00, latency 0.55, requests 20.00
    shop dotted-1: errors 2.00, latency 0.55, requests 20.00
    shop flask-1: errors 2.00, latency 0.55, requests 20.00
    shop interceptor-1: errors 2.00, latency 0.55, requests 20.00
    shop linkerd-1: errors 2.00, requests 20.00
    shop loki-1: errors 2.00, latency 0.55, requests 20.00
    shop mimir-1: errors 2.00, latency 0.55, requests 20.00
    shop mlflow-1: errors 2.00, latency 0.55, requests 20.00
    shop native-1: errors 2.00, latency 0.49, requests 20.00
    shop otlp-1: errors 2.00, latency 0.55, requests 20.00
    shop plugin-1: errors 2.00, latency 0.55, requests 20.00
    shop quarkus-1: errors 2.00, latency 0.30, requests 20.00
    shop rack-1: errors 2.00, latency 0.55, requests 20.00
    shop rails-1: errors 2.00, latency 0.55, requests 20.00
    shop replicated-1: errors 2.00, requests 20.00
    shop rpc-1: errors 2.00, latency 0.55, requests 20.00
    shop service/ambient: errors 2.00, latency 0.55, requests 20.00
    shop service/annotated: errors 2.00, latency 0.55, requests 20.00
    shop service/code-0123456789abcdef0123: errors 2.00, requests 20.00
    shop service/contour: errors 2.00, requests 20.00
    shop service/envoy/rule/0: errors 2.00, latency 0.55, requests 20.00
    shop service/envoy/rule/1: errors 2.00, requests 20.00
    shop service/gated: errors 2.00, latency 0.55, requests 20.00
    shop service/haproxy: errors 2.00, requests 20.00
    shop service/nginx-canary: errors 2.00, latency 0.55, requests 20.00
    shop service/nginx-honored: errors 2.00, latency 0.55, requests 20.00
    shop service/nginx-monitored: errors 2.00, latency 0.55, requests 20.00
    shop service/nginx-pod: errors 2.00, requests 20.00
    shop service/podless: errors 2.00, latency 0.55, requests 20.00
    shop service/store: errors 2.00, requests 20.00
    shop sidecar-1: memory 100.00, memoryShare 0.90, pods 1.00
    shop spring-1: errors 2.00, latency 0.30, requests 20.00
    shop victoria-1: errors 2.00, latency 0.55, requests 20.00
    shop-eu service/traefik-web: errors 2.00, latency 0.55, requests 20.00
    ");
    let workloads = ["native", "spring", "victoria"].map(|name| ObjectKey {
        namespace: "shop".to_owned(),
        name: name.to_owned(),
        ..ObjectKey::default()
    });
    let pods = store
        .runtime
        .block_on(client.pods(&workloads.into(), store.range))
        .unwrap();
    let pods = BTreeSet::from_iter(
        pods.iter()
            .map(|pod| format!("{} {:.2}", pod.name, pod.value)),
    );
    assert_eq!(
        Vec::from_iter(pods),
        ["native-1-a 0.49", "spring-1-a 0.30", "victoria-1-a 0.55"]
    );
}

#[test]
fn a_managed_store_needs_no_pattern_of_names_no_label_values_and_no_native_histograms() {
    let store = Store::start();
    store.write(store.servers());
    let ask = Arc::clone(&store.ask);
    let managed: Ask = Arc::new(move |path: String| {
        let lists_a_label = path.contains("/label/") && !path.contains("/label/__name__/");
        if lists_a_label || path.contains("__name__%3D~") || path.contains("histogram_count") {
            let said = "not supported".to_owned();
            return std::future::ready(Err(AskError::Refused { status: 400, said })).boxed();
        }
        ask(path)
    });
    let all = store.read(&store.client());
    let classic = Vec::from_iter(all.lines().filter(|line| !line.contains("native")));
    assert_eq!(
        store.read(&Prometheus::new(managed, "Google", "")),
        classic.join("\n")
    );
}

#[test]
fn only_the_families_of_a_store_are_queried_and_two_clusters_are_refused() {
    let store = Store::start();
    store.write(store.table(
        "
flask_http_request_duration_seconds_count | namespace=shop,pod=web-1-a | 1
container_memory_working_set_bytes | cluster=east,namespace=shop,pod=web-1-a,container=main | 1",
    ));
    let (ask, count) = (Arc::clone(&store.ask), Arc::new(AtomicUsize::new(0)));
    let counted = Arc::clone(&count);
    let counting: Ask = Arc::new(move |path| {
        counted.fetch_add(1, Ordering::Relaxed);
        ask(path)
    });
    let client = Prometheus::new(counting, "Prometheus", "");
    store.read(&client);
    store
        .runtime
        .block_on(client.calls(&namespaces(), store.range))
        .unwrap();
    // The names, the clusters, requests, memory and pods.
    assert_eq!(count.load(Ordering::Relaxed), 5);
    store.write(store.table("container_memory_working_set_bytes | cluster=west | 1"));
    let error = store
        .runtime
        .block_on(client.read(&namespaces(), store.range))
        .unwrap_err();
    assert!(
        error.to_string().contains("clusters (east, west)"),
        "{error}"
    );
}

#[test]
fn own_queries_come_before_the_built_in_ones() {
    let store = Store::start();
    store.write(store.table(
        "
http_requests_total | namespace=shop,pod=worker-1-a,code=500 | 1
http_requests_total | namespace=shop,pod=web-1-a,code=200 | 3
jobs_total | namespace=shop,pod=worker-1-a,result=done | 9
jobs_total | namespace=shop,pod=worker-1-b,result=done | 9
jobs_total | namespace=shop,pod=worker-1-b,result=failed | 2
jobs_total | namespace=shop,service=mailer,result=done | 5",
    ));
    let own = |name: &str, query: &str| OwnQuery {
        name: name.to_owned(),
        query: query.to_owned(),
        hurts: Hurts::High,
    };
    let queries = [
        own("requests", "rate(jobs_total[5m]) # all of them"),
        own("errors", r#"rate(jobs_total{result="failed"}[5m])"#),
        own("latency", "0*jobs_total+0.25"),
        own("queue", "not PromQL"),
    ];
    insta::assert_snapshot!(store.read(&store.client().with_queries(&queries)), @r"
    shop service/mailer: errors 0.00, latency 0.25, requests 5.00
    shop web-1: errors 0.00, requests 3.00
    shop worker-1: errors 2.00, latency 0.25, requests 20.00
    ");
    let broken = store.client().with_queries(&[own("errors", "not PromQL")]);
    let error = store
        .runtime
        .block_on(broken.read(&namespaces(), store.range))
        .unwrap_err();
    assert!(
        error
            .to_string()
            .starts_with("Prometheus, for the query `errors`, returns no"),
        "{error}"
    );
}

#[test]
fn calls_come_from_meshes_service_graphs_and_clients() {
    let store = Store::start();
    store.write(store.table(CLIENTS));
    let client = store.client();
    store.read(&client);
    let calls = store
        .runtime
        .block_on(client.calls(&namespaces(), store.range))
        .unwrap();
    let lines = lines(&calls, |call| {
        (format!(" > {}", call.callee), format!("{:?}", call.count))
    });
    insta::assert_snapshot!(lines, @r"
    service/tempo > pay: All 10.00, Failed 4.00
    shop interceptor-1 > demo.PayService: All 1.00, Failed 1.00
    shop linkerd-1 > pay.bank.svc: All 4.00, Failed 3.00, Rejected 1.00
    shop older-1 > pay: All 1.00, Rejected 1.00
    shop otlp-1 > pay: All 8.00, Failed 2.00
    shop plugin-1 > dns:///pay:50051: All 1.00
    shop rpc-1 > pay: All 1.00, Failed 1.00
    shop service/connector > pay.bank.svc: All 5.00
    shop service/istio > pay.shop.svc.cluster.local: All 10.00, Failed 1.00, Rejected 2.00
    shop spring-1 > pay: All 1.00, Failed 1.00
    shop victoria-1 > demo.PayService: All 1.00, Rejected 1.00
    ");
}

#[test]
fn raw_counts_have_a_first_error_the_answers_of_the_proxy_itself_and_queues() {
    let store = Store::start();
    let mut all = store.table("
http_requests_total | namespace=shop,pod=web-1-a,code=500 | 0.05
http_requests_total | namespace=shop,pod=web-1-a,code=200,job=pods | 2
http_requests_total | namespace=shop,pod=web-1-a,code=200,job=endpoints | 2
http_requests_total | namespace=shop,pod=web-1-a,code=403 | 1
rabbitmq_queue_messages_ready | namespace=shop,pod=broker-1-a | 2
rabbitmq_queue_messages_ready | namespace=shop,pod=broker-1-b | 0.1
rq_jobs | namespace=shop,pod=rq-1-a,status=queued | 1
rq_jobs | namespace=shop,pod=rq-1-a,status=finished | 9
envoy_http_downstream_rq_total | namespace=edge,pod=envoy-1-a,envoy_http_conn_manager_prefix=http-10080 | 3
envoy_http_downstream_rq_xx | namespace=edge,pod=envoy-1-a,envoy_http_conn_manager_prefix=http-10080,envoy_response_code_class=4 | 3
envoy_cluster_upstream_rq_xx | namespace=edge,pod=envoy-1-a,envoy_cluster_name=shop_cart_80,envoy_response_code_class=4 | 1
envoy_cluster_upstream_rq_xx | namespace=edge,pod=envoy-1-a,envoy_cluster_name=shop_cart_80,envoy_response_code_class=3 | 2
envoy_cluster_upstream_rq_xx | namespace=shop,pod=sidecar-1-a,envoy_cluster_name=local,envoy_response_code_class=4 | 1
nginx_ingress_controller_requests | namespace=edge,pod=nginx-1-a,ingress=web,status=404 | 1
celery_queue_length | namespace=shop,pod=exporter-1-a | 1
celery_queue_length | namespace=shop,pod=exporter-1-a,queue=mail | 1
nginx_ingress_controller_build_info | namespace=edge,pod=nginx-1-a | 0
nginx_ingress_controller_requests | namespace=edge,pod=nginx-1-a,status=404 | 2
envoy_http_no_route | namespace=edge,pod=envoy-1-a,envoy_http_conn_manager_prefix=http-10080 | 0.5
haproxy_frontend_http_requests_total | namespace=edge,pod=haproxy-1-a,proxy=https | 7
haproxy_frontend_http_responses_total | namespace=edge,pod=haproxy-1-a,proxy=https,code=2xx | 4
haproxy_frontend_http_responses_total | namespace=edge,pod=haproxy-1-a,proxy=https,code=4xx | 3
haproxy_backend_http_responses_total | namespace=edge,pod=haproxy-1-a,proxy=_error404,code=4xx | 2
traefik_entrypoint_requests_total | namespace=edge,pod=traefik-1-a,code=200 | 5
traefik_entrypoint_requests_total | namespace=edge,pod=traefik-1-a,code=503 | 2
http_requests_total | namespace=shop,pod=web-1-a,code=499 | 3
http_requests_total | namespace=shop,pod=web-1-a,code=413 | 4
traefik_entrypoint_requests_total | namespace=edge,pod=traefik-1-a,code=400 | 4
traefik_entrypoint_requests_total | namespace=edge,pod=traefik-1-a,code=404 | 1
traefik_config_reloads_total | namespace=edge,pod=traefik-1-a | 0
traefik_entrypoint_requests_total | namespace=edge,pod=traefik-1-a,code=429 | 3
traefik_entrypoint_requests_total | namespace=edge,pod=traefik-1-a,code=403 | 1
traefik_service_requests_total | namespace=edge,pod=traefik-1-a,service=shop-web-80@kubernetes,code=403 | 1");
    // The counter of errors appears with the last scrape.
    all[0].samples.drain(..MINUTES as usize - 1);
    // The broker's node with the long queue is not scraped last.
    all[4]
        .samples
        .iter_mut()
        .for_each(|sample| sample.time_ms -= 30_000);
    store.write(all);
    let (client, namespaces, mut reader) = (store.client(), namespaces(), CountReader::default());
    store.read(&client);
    let now = store.range.end.plus(Seconds(10));
    let counts = reader.read(&client, (&namespaces, &namespaces), Seconds(60), now);
    let mut series = store.runtime.block_on(counts).unwrap().remove(0).series;
    for one in &mut series {
        // Prometheus 2 shows a scrape on the edge of two steps in both. It counts in the first.
        one.values.retain(|(_, value)| *value > 0.0);
        one.values.reverse();
    }
    // Each scrape of a proxy gives a value, also without an answer of its own.
    series.retain(|one| !one.values.is_empty());
    insta::assert_snapshot!(lines(&series, |counted| (String::new(), counted.count.to_string())), @r"
    edge envoy-1: blocked4 90.00, unrouted 30.00
    edge haproxy-1: blocked4 60.00, passed 240.00
    edge nginx-1: unrouted 180.00
    edge traefik-1: blocked 240.00, deniedByProxy 180.00, passed 300.00, unrouted 60.00, unserved 120.00
    shop broker-1: waiting 960.00
    shop exporter-1: waiting 960.00
    shop rq-1: waiting 480.00
    shop service/cart: redirected 120.00, rejected4 60.00
    shop service/web: denied 60.00
    shop web-1: denied 60.00, failed 24.00, refused 240.00, refused499 180.00, succeeded 120.00
    ");
    let proxy_of = |name: &str| {
        let found = series.iter().find(|one| one.controller == name);
        found.unwrap().metric.proxy.as_str()
    };
    assert_eq!(
        ["service/web", "web-1"].map(proxy_of),
        ["edge/traefik-1", ""]
    );
}

const PATHS: &str = "
http_server_requests_seconds_count | namespace=shop,pod=spring-1-a,status=200,uri=/actuator/health/** | 8
http_server_requests_seconds_count | namespace=shop,pod=spring-1-a,status=503,uri=/actuator/health/** | 1
http_server_requests_seconds_count | namespace=shop,pod=spring-1-a,status=200,uri=/health/records | 4
http_server_requests_seconds_count | namespace=shop,pod=spring-1-a,status=404,uri=/** | 2
http_requests_total | namespace=shop,pod=operated-1-a,code=200,endpoint=metrics,exported_endpoint=/Healthz/ | 3
http_requests_total | namespace=shop,pod=operated-1-a,code=200,endpoint=metrics | 1
traces_span_metrics_duration_seconds_count | k8s_namespace_name=shop,k8s_pod_name=traced-1-a,span_kind=SPAN_KIND_SERVER,span_name=GET /ready | 1
grpc_server_handled_total | namespace=shop,pod=grpc-1-a,grpc_type=unary,grpc_code=OK,grpc_service=grpc.health.v1.Health | 1
grpc_server_handled_total | namespace=shop,pod=grpc-1-a,grpc_type=unary,grpc_code=OK,grpc_service=shop.Cart | 2
istio_requests_total | reporter=destination,namespace=shop,pod=meshed-1-a,response_code=200 | 5
http_requests_total | namespace=shop,pod=meshed-1-a,code=200,path=/healthz | 9
nginx_ingress_controller_requests | namespace=shop,service=web,ingress=a,status=200,path=/healthz | 6
";

#[test]
fn rates_and_counts_say_who_may_have_sent_the_requests() {
    let store = Store::start();
    store.write(store.table(PATHS));
    let client = store.client();
    insta::assert_snapshot!(store.read_some(&client, |_| true), @r"
    shop grpc-1: errors 0.00, probeRequests 1.00, requests 3.00
    shop meshed-1: errors 0.00, requests 5.00, sidecarRequests 5.00
    shop operated-1: errors 0.00, probeRequests 3.00, requests 4.00, requestsWithoutPath 1.00
    shop service/web: errors 0.00, requests 6.00
    shop spring-1: errors 1.00, probeRequests 8.00, requests 15.00, requestsWithPath 4.00, requestsWithoutPath 2.00
    shop traced-1: errors 0.00, probeRequests 1.00, requests 1.00
    ");
    let (namespaces, mut reader) = (namespaces(), CountReader::default());
    let counts = reader.read(
        &client,
        (&namespaces, &namespaces),
        Seconds(60),
        store.range.end,
    );
    let series = store.runtime.block_on(counts).unwrap().remove(0).series;
    let of_spring = series.iter().filter(|one| one.controller == "spring-1");
    let sorts = of_spring.map(|one| format!("{} {:?}", one.metric.count, one.metric.requester));
    assert_eq!(
        Vec::from_iter(BTreeSet::from_iter(sorts)),
        [
            "failed Probe",
            "rejected Anyone",
            "succeeded Probe",
            "succeeded UserOrProbe"
        ]
    );
}

#[test]
fn an_ingress_nginx_that_labels_by_host_drops_unknown_hosts() {
    let store = Store::start();
    let client = store.client();
    for (row, expected) in [
        ("http_requests_total | pod=web-1-a | 1", false),
        ("nginx_ingress_controller_build_info | pod=a | 1", true),
        (
            "nginx_ingress_controller_requests | ingress=a,host=a.test | 1",
            true,
        ),
        ("nginx_ingress_controller_requests | ingress=a | 1", false),
    ] {
        store.write(store.table(row));
        let asking = client.drops_unknown_hosts(store.range.end);
        assert_eq!(store.runtime.block_on(asking), Ok(expected), "{row}");
    }
}
