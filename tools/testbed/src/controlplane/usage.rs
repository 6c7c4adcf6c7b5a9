//! What the pods of KWOK use and serve, as metrics for Prometheus.
//!
//! Annotations of a pod say it, also while it runs; in a template they are those of all its pods.
//!
//! | `testbed.regraft.dev/` | the pod |
//! |---|---|
//! | `requests: "40"` | serves 40 requests a second; each container uses 5 thousandths of a processor for each |
//! | `errors: "2"` | answers 2 a second of them with status 500 |
//! | `capacity: "50"` | serves 50 a second of them within 0.1 s; the others take up to a second |
//! | `memory: 200Mi` | each container holds 200 MiB, and not 100 |
//! | `leak: 60Mi` | each container holds 60 MiB more each minute |
//! | `limit: 1Gi` | each container is killed above 1 GiB: the memory limit of its metrics |
//!
//! All metrics are in one object: what is served under two paths is deleted again by the other one. Histograms of KWOK lose
//! their labels, so the buckets are counters.

use serde_json::{Value, json};

/// The objects as documents of KWOK's configuration file.
pub(super) fn configuration() -> String {
    format!("{}\n---\n{}\n", usage(), metrics())
}

/// What a container uses now, by names of our own besides `cpu` and `memory`.
fn usage() -> Value {
    let (requests, errors) = (number("requests"), number("errors"));
    let errors = format!("({errors} > {requests} ? {requests} : {errors})");
    let capacity = annotation("capacity", "double", "1e9");
    let memory = annotation("memory", "Quantity", "\"100Mi\"");
    let leak = annotation("leak", "Quantity", "\"0\"");
    let usage = json!({
        "cpu": {"expression": format!("0.05 + {requests} * 0.005")},
        "memory": {"expression": format!("{memory} + {leak} * (pod.SinceSecond() / 60.0)")},
        "limit": {"expression": annotation("limit", "Quantity", "\"0\"")},
        "requests": {"expression": requests},
        "answered": {"expression": format!("{requests} - {errors}")},
        "failed": {"expression": errors},
        "quick": {"expression": format!("{requests} > {capacity} ? {capacity} : {requests}")},
    });
    object(
        "ClusterResourceUsage",
        &json!({"usages": [{"usage": usage}]}),
    )
}

fn metrics() -> Value {
    // Requests reach a pod, not each of its containers.
    let of_pod = |usage| format!("pod.CumulativeUsage(\"{usage}\", pod.spec.containers[0].name)");
    let outcome =
        |usage, code| metric("http_requests_total", "pod", &of_pod(usage), ("code", code));
    let bucket = |usage, le| {
        let name = "http_request_duration_seconds_bucket";
        metric(name, "pod", &of_pod(usage), ("le", le))
    };
    let container = |name, value| metric(name, "container", value, ("container", "container.name"));
    let metrics = [
        outcome("answered", r#""200""#),
        outcome("failed", r#""500""#),
        bucket("quick", r#""0.1""#),
        bucket("requests", r#""1""#),
        bucket("requests", r#""+Inf""#),
        container(
            "container_cpu_usage_seconds_total",
            r#"pod.CumulativeUsage("cpu", container.name)"#,
        ),
        container(
            "container_memory_working_set_bytes",
            r#"pod.Usage("memory", container.name)"#,
        ),
        container(
            "container_spec_memory_limit_bytes",
            r#"pod.Usage("limit", container.name)"#,
        ),
    ];
    let path = "/metrics/nodes/{nodeName}/metrics/resource";
    object("Metric", &json!({"path": path, "metrics": metrics}))
}

fn number(name: &str) -> String {
    annotation(name, "double", "0.0")
}

/// An annotation of the pod as a value of this type.
fn annotation(name: &str, of_type: &str, absent: &str) -> String {
    let name = format!("\"testbed.regraft.dev/{name}\"");
    let given = format!("{name} in pod.metadata.annotations");
    format!("({given} ? {of_type}(pod.metadata.annotations[{name}]) : {of_type}({absent}))")
}

/// A metric with a value for each pod or container; the expression of the last label is CEL, too.
fn metric(name: &str, dimension: &str, value: &str, (label, of): (&str, &str)) -> Value {
    let kind = match name.ends_with("_bytes") {
        true => "gauge",
        false => "counter",
    };
    json!({
        "name": name,
        "help": name,
        "kind": kind,
        "dimension": dimension,
        "labels": [
            {"name": "namespace", "value": "pod.metadata.namespace"},
            {"name": "pod", "value": "pod.metadata.name"},
            {"name": label, "value": of},
        ],
        "value": value,
    })
}

fn object(kind: &str, spec: &Value) -> Value {
    json!({
        "apiVersion": "kwok.x-k8s.io/v1alpha1",
        "kind": kind,
        "metadata": {"name": "usage"},
        "spec": spec,
    })
}
