//! Repairs that are hard to carry out, or to tell from failures: each is carried to its end.

use crate::expected::Expected::{Incidents, Keeps, Paged, Quotes, Repairs, Runs, Serves};
use crate::incident::{Incident, Sight, Step, incident};
use crate::manifests::{File, file, server, service, settings};
use crate::sightings::Sign;

pub(super) fn incidents() -> Vec<Incident> {
    vec![
        mounted(
            "mounted-config-map",
            "a mounted ConfigMap ends its pods",
            "ConfigMap",
        )
        .expect([Repairs(1), Incidents(&["Verified"]), Runs("web", "1.0")]),
        // What holds secrets is never changed without a person.
        mounted(
            "mounted-secret",
            "a mounted Secret ends its pods, a person agrees",
            "Secret",
        )
        .until(Sight::Decision)
        .step(Step::Approve)
        .expect([Repairs(1), Incidents(&["Verified"]), Runs("web", "1.0")]),
        stateful_set(),
        beside(
            "pending-load-balancer",
            "a Service waits for a load balancer that never comes",
            service("web", "LoadBalancer", "web"),
        ),
        beside(
            "pending-claim",
            "a claim waits for its first consumer",
            manifest(CLAIM),
        ),
        beside("suspended-job", "a Job is suspended", manifest(JOB)),
        blind_autoscaler(),
        two_in_one_file(),
        selector(),
        readiness(),
    ]
}

const CLAIM: &str = "apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {namespace}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: pictures
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: {namespace}
  resources: { requests: { storage: 1Gi } }
";

const JOB: &str = "apiVersion: batch/v1
kind: Job
metadata:
  name: import
spec:
  suspend: true
  template:
    spec:
      restartPolicy: Never
      containers:
        - { name: import, image: \"registry.example.com/shop:1.0\" }
";

const AUTOSCALER: &str = "apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web }
  minReplicas: 2
  maxReplicas: 4
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 80 } }
";

fn manifest(text: &str) -> File {
    file("web/more.yaml", &[&text])
}

/// Pods follow their mounted settings, and end because of them.
fn mounted(name: &'static str, about: &'static str, kind: &'static str) -> Incident {
    let currency = |value| settings(kind, "web", "currency", value);
    let web = server("web", "1.0").mounts(kind);
    incident(name, about, [web.file(), currency("EUR")])
        // Like the default, it outlasts the time that the kubelet takes to update the file.
        .policy("verifyFor", "20s")
        .until(Sight::Verified)
        .push("Sell in euros", [currency("EURO")])
}

/// Kubernetes does not replace a broken pod of a StatefulSet by itself, not even when its template is good again.
fn stateful_set() -> Incident {
    let orders = |tag| server("orders", tag).stateful().file();
    incident(
        "stateful-set",
        "a StatefulSet gets a broken image",
        [orders("1.0"), service("orders", "ClusterIP", "orders")],
    )
    .kind("change", "a rollback that leaves the broken pod")
    .until(Sight::Verified)
    .push("Release orders 2.0", [orders("2.0-crash")])
    .expect([
        Repairs(1),
        Incidents(&["Verified"]),
        Runs("orders", "1.0"),
        Keeps("orders-0"),
    ])
    .expect_alongside([
        Repairs(1),
        Paged,
        Quotes("kubectl delete pod"),
        Keeps("orders-0"),
    ])
}

/// Something that is never quite ready stands beside a server that gets a bad release.
fn beside(name: &'static str, about: &'static str, other: File) -> Incident {
    incident(name, about, [server("web", "1.0").file(), other])
        .until(Sight::Verified)
        .push("Release web 2.0", [server("web", "2.0-crash").file()])
        .expect([Repairs(1), Incidents(&["Verified"]), Runs("web", "1.0")])
}

/// The autoscaler has an incident of its own.
fn blind_autoscaler() -> Incident {
    let files = [server("web", "1.0").file(), manifest(AUTOSCALER)];
    incident("blind-autoscaler", "an autoscaler has no metrics", files)
        .until(Sight::Verified)
        .step(Step::Require(Paged))
        .push("Release web 2.0", [server("web", "2.0-crash").file()])
        .expect([Repairs(1), Incidents(&["Escalated", "Verified"])])
        .expect([Runs("web", "1.0")])
}

fn two_in_one_file() -> Incident {
    let both = |web, cart| {
        file(
            "shop/shop.yaml",
            &[&server("web", web), &server("cart", cart)],
        )
    };
    incident(
        "two-in-one-file",
        "one of two servers in a file gets a bad release",
        [both("1.0", "1.0")],
    )
    .until(Sight::Verified)
    .push("Release both", [both("2.0-crash", "1.1")])
    .expect([
        Repairs(1),
        Incidents(&["Verified"]),
        Runs("web", "1.0"),
        Runs("cart", "1.1"),
    ])
}

fn selector() -> Incident {
    let service = |selected| service("web", "ClusterIP", selected);
    incident(
        "selector-of-nothing",
        "a Service selects pods that are not there",
        [server("web", "1.0").file(), service("web")],
    )
    .kind("change", "a restart")
    .shows(Sign::AtOnce)
    .until(Sight::Verified)
    .push("Tidy up labels", [service("shop")])
    .expect([Repairs(1), Incidents(&["Verified"]), Serves("web")])
}

/// The pods stay ready long enough for the rollout to end on a busy machine, and too briefly to be verified.
fn readiness() -> Incident {
    let bad = server("web", "2.0").variable("SHOP_UNREADY_AFTER", "15s");
    incident(
        "readiness-lost",
        "a release rolls out and stops being ready",
        [server("web", "1.0").file()],
    )
    .kind("change", "to replace the pods")
    .policy("verifyFor", "30s")
    .until(Sight::Verified)
    .push("Release web 2.0", [bad.file()])
    .expect([Repairs(1), Incidents(&["Verified"]), Runs("web", "1.0")])
}
