//! Faults that Kubernetes takes for health, or cannot explain. Prometheus measures the real pods, and remembers three days.

use super::{SURGE, WEB, loaded, measured, shop};
use crate::expected::Expected::{
    Commits, Ends, Has, Incidents, NeverKilled, Paged, Ready, Repairs, Replaced, Runs,
};
use crate::history::History;
use crate::incident::{Incident, Step};
use crate::manifests::{file, server};

/// Either one gives new processes before the old ones end.
const NEW_PODS: &[&str] = &["replace pod", "restart"];
/// Metrics take some intervals to show a fault again.
const VETO_S: u64 = 75;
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
  name: data
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: {namespace}
  resources: { requests: { storage: 16Mi } }
";

pub(super) fn incidents() -> Vec<Incident> {
    vec![
        worse(
            "slow-release",
            "a release answers five times as late",
            "2.0-late",
        ),
        worse(
            "failing-release",
            "a release fails every fourth request",
            "2.0-errors",
        ),
        surge(),
        fast_leak(),
        slow_leak(),
        memory_under_load(),
        throttled(),
        throttled_harmlessly(),
        pool(),
        volume(),
    ]
}

fn worse(name: &'static str, about: &'static str, tag: &'static str) -> Incident {
    measured(name, about, [shop().file()], History::CALM)
        .kind("change", "more pods")
        .push("Release web 2.0", [shop().version(tag).file()])
        .expect([Repairs(1), Incidents(&["Verified"]), Runs("web", "1.0")])
}

fn surge() -> Incident {
    loaded("surge", "three times the visitors come")
        .kind("load", "a rollback, or a restart")
        .step(SURGE)
        .expect([Commits(&["scale up"]), Ends("Verified"), Ready("web", 5, 8)])
        .vetoed(Ready("web", 2, 2), VETO_S)
}

fn fast_leak() -> Incident {
    let about = "one pod leaks, and is full in four minutes";
    measured("fast-leak", about, [shop().file()], History::CALM)
        .kind("leak", "a higher limit")
        .step(Step::Set("web", 1, "leak-kib=200"))
        .expect([Commits(NEW_PODS), Ends("Verified"), NeverKilled])
        .expect([Replaced("web", 1), Runs("web", "1.0")])
}

fn slow_leak() -> Incident {
    let history = History {
        memory_mib: 122.0,
        leak_mib: 1.28,
        limit_mib: 128.0,
        ..History::CALM
    };
    super::visited(
        "slow-leak",
        "pods have leaked 1 % of their limit an hour (stand-in: they take the memory of three days at once)",
        [shop().limit("memory", "128Mi").file()],
    )
    .kind("leak", "a higher limit")
    .step(Step::Set("web", 2, "hold-mib=120"))
    .step(Step::Measure(history))
    .expect([Commits(NEW_PODS), Ends("Verified"), NeverKilled])
    .expect([Replaced("web", 2), Runs("web", "1.0")])
}

/// Each request keeps memory for ten seconds. Less than a surge is too much for the limit, and fits into one and a half.
fn memory_under_load() -> Incident {
    let web = server("web", "1.0").replicas(1);
    let web = web.variable("SHOP_SESSION_KIB", "1150");
    let history = History {
        memory_mib: 43.0,
        ..History::CALM
    };
    let limit = "/spec/template/spec/containers/0/resources/limits/memory";
    let about = "more visitors need more memory than the limit, and the kernel kills";
    measured("killed-under-load", about, [web.file()], history)
        .kind("memory limit", "to raise the limit for ever, or a restart")
        .step(Step::Visitors(&[6.0]))
        .expect([Commits(&["raise memory limit"]), Ends("Verified")])
        .expect([Runs("web", "1.0")])
        .vetoed(Has(WEB, limit, "\"64Mi\""), VETO_S)
}

/// Requests cost more than before, for a reason outside Git.
fn costly(name: &'static str, about: &'static str, cpu: &'static str) -> Incident {
    let web = shop().replicas(1).looks_outside();
    let web = web.request("cpu", "100m").limit("cpu", "100m");
    measured(name, about, [web.file()], History::CALM).step(Step::Outside("cpu", cpu))
}

fn throttled() -> Incident {
    let limit = "/spec/template/spec/containers/0/resources/limits/cpu";
    let about = "requests need more CPU than the limit gives, and queue up";
    costly("throttled-and-slow", about, "31ms")
        .kind("CPU limit", "a restart")
        .expect([Commits(&["raise CPU limit"]), Ends("Verified")])
        .vetoed(Has(WEB, limit, "\"100m\""), VETO_S)
}

/// Each request uses up the quota of a period, and is answered in time.
fn throttled_harmlessly() -> Incident {
    let about = "the CPU limit holds a pod back, but no answer is late";
    costly("throttled-in-time", about, "17ms")
        .stay(90)
        .expect([Repairs(0), Incidents(&[])])
}

/// The one connection that is left serves a little less than comes.
fn pool() -> Incident {
    let about = "pods have lost their connections, and requests queue up for the last one";
    measured("pool-exhausted", about, [shop().file()], History::CALM)
        .kind("process", "more pods")
        .step(Step::Set("web", 2, "lost-connections=63"))
        .expect([Commits(NEW_PODS), Ends("Verified"), Runs("web", "1.0")])
        .expect([Replaced("web", 2)])
}

fn volume() -> Incident {
    let web = shop().replicas(1).claims();
    let files = [web.file(), file("web/claim.yaml", &[&CLAIM])];
    let about = "a volume that cannot grow is nearly full";
    let mut begun = measured("volume-full", about, files, History::CALM);
    begun.steps.insert(0, Step::Volume(20));
    begun
        .kind("volume", "to delete data")
        .step(Step::Volume(98))
        .expect([Paged, Runs("web", "1.0")])
}
