//! Messages of OpenTelemetry, with the names that Prometheus has for them
//! (<https://opentelemetry.io/docs/specs/otel/compatibility/prometheus_and_openmetrics>). What regraft uses has few units.

use super::distribution::{Counts, Distribution, Names};
use super::exponential::{Exponential, float};
use super::labels::Labels;
use super::track::{Form, Value};
use super::{Found, kind};
use regraft_model::Timestamp;
use regraft_wire::otlp::v1::metric::Data;
use regraft_wire::otlp::v1::{
    Attribute, Buckets, ExponentialBuckets, ExportRequest, Metric, Number, Temporality, number,
    value,
};
use std::borrow::Cow;

/// Units with their names. Micrometer sends the name.
const UNITS: [(&str, &str); 3] = [("s", "seconds"), ("ms", "milliseconds"), ("By", "bytes")];
/// How the name of a counter ends.
const TOTAL: &str = "_total";
/// The bit that says that a series ends.
const ENDS: u32 = 1;

/// Gives the series of one resource and library.
struct Giver<'a, 't> {
    around: &'a Labels<'a>,
    take: &'t mut dyn FnMut(&Found),
}

pub(super) fn each(request: &ExportRequest, take: &mut dyn FnMut(&Found)) {
    for resource in &request.resources {
        let of_resource = resource.resource.as_ref();
        let mut around = Labels::default();
        put(&mut around, of_resource.map_or(&[], |it| &it.attributes));
        for scope in &resource.scopes {
            let mut within = Labels::within(&around);
            let library = scope.scope.as_ref().map_or("", |it| &it.name);
            within.push("otel_scope_name", library);
            let mut giver = Giver {
                around: &within,
                take: &mut *take,
            };
            scope.metrics.iter().for_each(|it| giver.metric(it));
        }
    }
}

/// How many points a message has.
pub(super) fn points(request: &ExportRequest) -> usize {
    let scopes = request.resources.iter().flat_map(|it| &it.scopes);
    let points = scopes.flat_map(|it| &it.metrics).map(|it| match &it.data {
        Some(Data::Gauge(gauge)) => gauge.points.len(),
        Some(Data::Sum(sum)) => sum.points.len(),
        Some(Data::Histogram(histogram)) => histogram.points.len(),
        Some(Data::Exponential(histogram)) => histogram.points.len(),
        None => 0,
    });
    points.sum()
}

impl Giver<'_, '_> {
    fn metric(&mut self, metric: &Metric) {
        let base = base(metric);
        match &metric.data {
            Some(Data::Gauge(gauge)) => self.numbers(&base, Form::Gauge, &gauge.points),
            Some(Data::Sum(sum)) => match (sum.is_monotonic, form(sum.temporality())) {
                (true, Some(form)) => {
                    let name = base.strip_suffix(TOTAL).unwrap_or(&base);
                    self.numbers(&format!("{name}{TOTAL}"), form, &sum.points);
                }
                // What rises and falls is a value of now.
                (false, Some(Form::Cumulative)) => self.numbers(&base, Form::Gauge, &sum.points),
                _ => {}
            },
            Some(Data::Histogram(histogram)) => {
                let points = histogram.points.iter().map(explicit);
                self.distributions(&base, form(histogram.temporality()), points);
            }
            Some(Data::Exponential(histogram)) => {
                let points = histogram.points.iter().map(exponential);
                self.distributions(&base, form(histogram.temporality()), points);
            }
            None => {}
        }
    }

    fn numbers(&mut self, name: &str, form: Form, points: &[Number]) {
        if !kind::is_wanted(name) {
            return;
        }
        for point in points {
            let mut labels = Labels::within(self.around);
            put(&mut labels, &point.attributes);
            let value = match (point.flags & ENDS != 0, &point.value) {
                (true, _) => Value::End,
                (false, Some(number::Value::AsDouble(value))) => Value::Number(*value),
                (false, Some(number::Value::AsInt(value))) => Value::Number(float(*value)),
                (false, None) => continue,
            };
            self.give(name, &labels, form, (time(point.time_unix_nano), value));
        }
    }

    fn distributions<'p>(
        &mut self,
        base: &str,
        form: Option<Form>,
        points: impl Iterator<Item = (&'p [Attribute], Distribution)>,
    ) {
        let Some((form, names)) = form.zip(Names::of(base)) else {
            return;
        };
        for (attributes, distribution) in points {
            let mut labels = Labels::within(self.around);
            put(&mut labels, attributes);
            distribution.give(&names, &labels, form, &mut *self.take);
        }
    }

    fn give(&mut self, name: &str, labels: &Labels, form: Form, sample: (Timestamp, Value)) {
        (self.take)(&Found {
            name,
            labels,
            form,
            samples: &[sample],
            exponential: None,
        });
    }
}

fn explicit(point: &Buckets) -> (&[Attribute], Distribution) {
    let mut below = 0_u64;
    let bounds = point.counts.iter().zip(&point.bounds);
    let bounds = bounds.map(|(count, until)| {
        below = below.saturating_add(*count);
        (*until, float(below))
    });
    let distribution = Distribution {
        at: time(point.time_unix_nano),
        ends: point.flags & ENDS != 0,
        all: float(point.count),
        counts: Counts::Below(bounds.collect()),
    };
    (&point.attributes, distribution)
}

fn exponential(point: &ExponentialBuckets) -> (&[Attribute], Distribution) {
    let positive = point.positive.as_ref();
    let (offset, counts) = positive.map_or((0, &[][..]), |it| (it.offset, &it.counts));
    // The bucket with the index 0 begins at 1 here, and ends there in Prometheus.
    let buckets = (i64::from(offset) + 1..).zip(counts.iter().map(|count| float(*count)));
    let zeros = (point.zero_until, float(point.zeros));
    let counts = Exponential::new(point.scale, zeros, buckets);
    let distribution = Distribution {
        at: time(point.time_unix_nano),
        ends: point.flags & ENDS != 0,
        all: float(point.count),
        counts: counts.map_or(Counts::Below(Vec::new()), Counts::Exponential),
    };
    (&point.attributes, distribution)
}

fn form(temporality: Temporality) -> Option<Form> {
    match temporality {
        Temporality::Unspecified => None,
        Temporality::Delta => Some(Form::Delta),
        Temporality::Cumulative => Some(Form::Cumulative),
    }
}

/// The name with its unit, where it does not say that already.
fn base(metric: &Metric) -> String {
    let name = plain(&metric.name);
    let unit = UNITS
        .iter()
        .find(|(symbol, name)| *symbol == metric.unit || *name == metric.unit);
    match unit {
        Some((_, unit)) if !name.split('_').any(|word| word == *unit) => {
            match name.strip_suffix(TOTAL) {
                Some(name) => format!("{name}_{unit}{TOTAL}"),
                None => format!("{name}_{unit}"),
            }
        }
        _ => name.into_owned(),
    }
}

fn put<'a>(labels: &mut Labels<'a>, attributes: &'a [Attribute]) {
    for attribute in attributes {
        let value: Cow<str> = match attribute.value.as_ref().and_then(|it| it.value.as_ref()) {
            Some(value::Value::Text(text)) => text.into(),
            Some(value::Value::Flag(flag)) => flag.to_string().into(),
            Some(value::Value::Integer(integer)) => integer.to_string().into(),
            Some(value::Value::Number(number)) => number.to_string().into(),
            None => continue,
        };
        labels.push(plain(&attribute.key), value);
    }
}

/// A name without letters that Prometheus' names did not have.
fn plain(name: &str) -> Cow<'_, str> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '_' || letter == ':';
    if name.chars().all(is_plain) {
        return name.into();
    }
    let mut plain = String::with_capacity(name.len());
    for letter in name.chars() {
        match is_plain(letter) {
            true => plain.push(letter),
            false if plain.ends_with('_') => {}
            false => plain.push('_'),
        }
    }
    plain.into()
}

fn time(unix_nano: u64) -> Timestamp {
    Timestamp(i64::try_from(unix_nano / 1_000_000).unwrap_or(i64::MAX))
}
