//! Planted bugs that make a member misread what it is told.

use crate::plant::PlantedBug;
use regraft_engine::Event;
use regraft_model::Object;
use regraft_model::apply::ClusterEvent;
use regraft_model::measure::{Metric, Series};
use regraft_model::operation::is_unschedulable;
use serde_json::{Value, json};

impl PlantedBug {
    pub(crate) fn misread(self, event: &mut Event) {
        match event {
            Event::Cluster {
                event: ClusterEvent::Seen(object),
                ..
            } => self.misread_object(object),
            Event::Measured {
                outcome: Ok(all), ..
            } => self.misread_series(all),
            Event::Surveyed { samples, .. } if self == Self::FreeIsUsed => {
                for sample in samples {
                    sample.value = 1.0 - sample.value;
                }
            }
            _ => {}
        }
    }

    fn misread_object(self, object: &mut Object) {
        let replicas = object.number("/status/desiredReplicas").unwrap_or_default();
        let (pointer, value): (&str, Value) = match (self, object.kind()) {
            (Self::CordonedIsWell, "Node") if is_unschedulable(object) => (
                "/status/conditions",
                json!([{"type": "Ready", "status": "True"}]),
            ),
            (Self::PriorityInverted, "Pod") => (
                "/spec/priority",
                (-object.number("/spec/priority").unwrap_or_default()).into(),
            ),
            (Self::SelectorIgnored, "Pod") => ("/spec/nodeSelector", Value::Null),
            (Self::CrashIsOom, "Pod") => (
                "/status/containerStatuses/0/lastState/terminated/reason",
                "OOMKilled".into(),
            ),
            (Self::RampIsThrash, "HorizontalPodAutoscaler") => {
                ("/status/desiredReplicas", (2 + replicas % 2 * 6).into())
            }
            _ => return,
        };
        if let Some(field) = object.0.pointer_mut(pointer) {
            *field = value;
        }
    }

    fn misread_series(self, all: &mut [Series]) {
        let throttled = all.iter().filter(|it| it.metric == Metric::Throttling);
        let is_throttled = throttled
            .flat_map(|it| &it.values)
            .any(|(_, it)| *it > 0.25);
        for series in all {
            let times = match (self, series.metric) {
                (Self::ThrottledIsSlow, Metric::Latency) if is_throttled => 3.0,
                (Self::UsageInKilobytes, Metric::Memory) => 0.001,
                _ => continue,
            };
            series.values.iter_mut().for_each(|(_, it)| *it *= times);
        }
    }
}
