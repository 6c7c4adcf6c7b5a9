//! The registry of metrics, which also describes each one for the reference.

use prometheus_client::encoding::{EncodeLabelSet, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Metric, Registry, Unit};
use std::fmt::Debug;
use std::hash::Hash;

/// Declares sets of labels.
macro_rules! labels {
    ($($set:ident { $($label:ident: $kind:ty),+ })+) => {$(
        #[derive(Clone, Debug, Default, PartialEq, Eq, Hash, prometheus_client::encoding::EncodeLabelSet)]
        pub(super) struct $set {
            $(pub(super) $label: $kind,)+
        }
    )+};
}

/// Declares a group of metrics and its method `register`. A field has a name, perhaps a unit, and a help text; a field without
/// them is another group.
macro_rules! series {
    ($group:ident { $($field:ident: $kind:ty $(=> $($about:expr),+)?;)+ }) => {
        #[derive(Default)]
        pub(super) struct $group {
            $(pub(super) $field: $kind,)+
        }

        impl $group {
            pub(super) fn register(&self, catalog: &mut Catalog) {
                $(series!(@add catalog, self.$field $($(, $about)+)?);)+
            }
        }
    };
    (@add $catalog:ident, $group:expr) => {
        $group.register($catalog)
    };
    (@add $catalog:ident, $metric:expr, $name:expr, $help:expr) => {
        $catalog.register($name, $help, $metric.clone())
    };
    (@add $catalog:ident, $metric:expr, $name:expr, $unit:expr, $help:expr) => {
        $catalog.register_with_unit($name, $help, $unit, $metric.clone())
    };
}

pub(super) use {labels, series};

/// All metrics of a member.
#[derive(Default)]
pub(super) struct Catalog {
    pub(super) registry: Registry,
    pub(super) descriptions: Vec<MetricDescription>,
}

/// One metric as people query it.
pub struct MetricDescription {
    /// With its unit, and with `_total` for a counter.
    pub name: String,
    /// Counter, gauge or histogram.
    pub kind: MetricType,
    /// The names of its labels.
    pub labels: Vec<String>,
    /// Its meaning.
    pub help: &'static str,
}

impl Catalog {
    /// Adds the metric `regraft_NAME`.
    pub(super) fn register(&mut self, name: &str, help: &'static str, metric: impl Labelled) {
        let name = format!("regraft_{name}");
        self.describe(name.clone(), help, &metric);
        self.registry.register(name, help, metric);
    }

    /// Adds a metric under its whole name, which gets the unit as a suffix.
    pub(super) fn register_with_unit(
        &mut self,
        name: &str,
        help: &'static str,
        unit: Unit,
        metric: impl Labelled,
    ) {
        self.describe(format!("{name}_{}", unit.as_str()), help, &metric);
        self.registry.register_with_unit(name, help, unit, metric);
    }

    fn describe<M: Labelled>(&mut self, mut name: String, help: &'static str, metric: &M) {
        let kind = metric.metric_type();
        if matches!(kind, MetricType::Counter) {
            name += "_total";
        }
        self.descriptions.push(MetricDescription {
            name,
            kind,
            labels: M::labels(),
            help,
        });
    }
}

/// A metric that knows the names of its labels.
pub(super) trait Labelled: Metric {
    fn labels() -> Vec<String> {
        Vec::new()
    }
}

impl<N, A> Labelled for Gauge<N, A> where Self: Metric {}

impl<N, A> Labelled for Counter<N, A> where Self: Metric {}

impl<L, M> Labelled for Family<L, M>
where
    Self: Metric,
    L: Clone + Debug + Default + Eq + Hash + EncodeLabelSet + Send + Sync + 'static,
{
    /// The library shows the names only in a series.
    fn labels() -> Vec<String> {
        let (family, mut registry) = (Family::<L, Gauge>::default(), Registry::default());
        family.get_or_create(&L::default()).set(0);
        registry.register("sample", "", family);
        let mut series = String::new();
        // Writing to a string does not fail.
        let _ = text::encode(&mut series, &registry);
        let labels = series.split(['{', '}']).nth(1).unwrap_or_default();
        let names = labels.split(',').filter_map(|label| label.split_once('='));
        names.map(|(name, _)| name.to_owned()).collect()
    }
}
