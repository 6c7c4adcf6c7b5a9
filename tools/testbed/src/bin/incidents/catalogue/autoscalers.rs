//! Trouble of real HorizontalPodAutoscalers. A stand-in for a metrics adapter tells them the rate of the visitors.

use std::time::Duration;

use super::{measured, shop};
use crate::expected::Expected::{Commits, Ends, Has, Paged, Ready};
use crate::history::History;
use crate::incident::{Incident, Sight, Step, incident};
use crate::manifests::{File, file, server};
use crate::sightings::Sign;
use crate::stage::{Build, Place};

const AUTOSCALER: &str = "/apis/autoscaling/v2/namespaces/{namespace}/horizontalpodautoscalers/web";

pub(super) fn incidents() -> Vec<Incident> {
    vec![at_maximum(), thrash(), blind()]
}

/// One pod for each four requests a second. Kubernetes' own window is 300 s.
fn autoscaler(maximum: u32, window_s: u32) -> File {
    let text = format!(
        "apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
spec:
  scaleTargetRef: {{ apiVersion: apps/v1, kind: Deployment, name: web }}
  minReplicas: 2
  maxReplicas: {maximum}
  behavior:
    scaleDown:
      stabilizationWindowSeconds: {window_s}
  metrics:
    - type: External
      external: {{ metric: {{ name: requests }}, target: {{ type: AverageValue, averageValue: 4 }} }}
"
    );
    file("web/autoscaler.yaml", &[&text])
}

/// The adapter answers before the autoscaler first asks.
fn served(mut begun: Incident) -> Incident {
    let first = [Step::Visitors(&[7.0]), Step::ServeExternalMetrics];
    begun.steps.splice(..0, first);
    begun
}

fn at_maximum() -> Incident {
    let web = shop().autoscaled().variable("SHOP_CPU", "7ms");
    let history = History {
        cpu_ms: 7.0,
        ..History::CALM
    };
    let about =
        "a surge needs more pods than the autoscaler may run (stand-in: its metrics adapter)";
    let files = [web.file(), autoscaler(3, 300)];
    served(measured("autoscaler-at-maximum", about, files, history))
        .on(Place::Own(1, Build::Measured))
        .kind("load", "a restart, or to set the replicas")
        .step(Step::Visitors(&[28.0]))
        .expect([Commits(&["scale up"]), Ends("Verified"), Ready("web", 6, 8)])
        .vetoed(Has(AUTOSCALER, "/spec/maxReplicas", "3"), 60)
}

fn thrash() -> Incident {
    let window = "/spec/behavior/scaleDown/stabilizationWindowSeconds";
    served(incident(
        "autoscaler-thrash",
        "an autoscaler follows each wave of visitors (stand-in: its metrics adapter)",
        [server("web", "1.0").autoscaled().file(), autoscaler(4, 0)],
    ))
    .on(Place::Own(1, Build::Usual))
    .kind("autoscaler", "to pin the replicas")
    .shows(Sign::Metrics)
    .until(Sight::Verified)
    .step(Step::Visitors(&[4.0, 16.0]))
    .within(300)
    .expect([Commits(&["stabilise autoscaler"]), Ends("Unverified")])
    // regraft counts the reversals anew under the old window.
    .vetoed_and_repeated(
        Has(AUTOSCALER, window, "0"),
        [Step::Stay(Duration::from_secs(90)), Step::Require(Paged)],
        10,
    )
}

fn blind() -> Incident {
    incident(
        "metrics-missing",
        "an autoscaler gets no metrics",
        [server("web", "1.0").autoscaled().file(), autoscaler(4, 300)],
    )
    .kind("metrics", "to scale")
    .expect([Paged, Ready("web", 2, 2)])
}
