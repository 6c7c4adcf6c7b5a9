//! Readings of the metrics source of `eu`. A test sends each one itself.

use super::World;
use regraft_engine::{Effect, Event, Moment};
use regraft_model::Timestamp;
use regraft_model::config::MetricsSpec;
use regraft_model::measure::{Sample, Series};

impl World {
    /// Sends the current values of workloads, or their history.
    pub(crate) fn measure(
        &mut self,
        moment: Moment,
        outcome: Result<Vec<Series>, String>,
    ) -> Vec<Effect> {
        self.send(Event::Measured {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            moment,
            outcome,
        })
    }

    /// Sends the values of single pods.
    pub(crate) fn measure_pods(&mut self, samples: Vec<Sample>) -> Vec<Effect> {
        self.send(Event::MeasuredClosely {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            samples,
        })
    }

    /// Sends the values of volumes and nodes.
    pub(crate) fn survey(&mut self, samples: Vec<Sample>) -> Vec<Effect> {
        self.send(Event::Surveyed {
            cluster: "eu".into(),
            spec: MetricsSpec::default(),
            samples,
        })
    }
}

/// One metric of the pods of a controller in the namespace `shop`.
pub(crate) fn series<M>(controller: &str, metric: M, values: Vec<(Timestamp, f64)>) -> Series<M> {
    Series {
        namespace: "shop".to_owned(),
        controller: controller.to_owned(),
        metric,
        values,
    }
}
