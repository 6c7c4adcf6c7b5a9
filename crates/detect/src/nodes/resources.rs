//! Amounts of the resources that the scheduler counts on every node.

use regraft_model::quantity;
use serde_json::Value;
use std::iter::Sum;
use std::ops::{Add, Sub};

/// CPU, memory and places for pods. Sums saturate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Resources {
    pub(super) memory_bytes: i64,
    pub(super) cpu_millis: i64,
    pub(super) pods: i64,
}

impl Resources {
    /// From a map such as `requests` or `allocatable`.
    pub(super) fn of(map: &Value) -> Self {
        let amount = |name: &str, times: f64| {
            quantity::of(&map[name]).map_or(0, |value| (value * times).round() as i64)
        };
        Self {
            memory_bytes: amount("memory", 1.0),
            cpu_millis: amount("cpu", 1000.0),
            pods: amount("pods", 1.0),
        }
    }

    /// Each amount with its name.
    pub(super) fn named(self) -> [(&'static str, i64); 3] {
        [
            ("cpu", self.cpu_millis),
            ("memory", self.memory_bytes),
            ("pods", self.pods),
        ]
    }

    /// Whether these amounts suffice for a request. A node that is overcommitted in one resource still takes a pod without it.
    pub(super) fn holds(self, request: Self) -> bool {
        let mut pairs = self.named().into_iter().zip(request.named());
        pairs.all(|((_, has), (_, needs))| needs == 0 || needs <= has)
    }

    pub(super) fn each(self, other: Self, combine: fn(i64, i64) -> i64) -> Self {
        Self {
            memory_bytes: combine(self.memory_bytes, other.memory_bytes),
            cpu_millis: combine(self.cpu_millis, other.cpu_millis),
            pods: combine(self.pods, other.pods),
        }
    }
}

impl Add for Resources {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.each(other, i64::saturating_add)
    }
}

impl Sub for Resources {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        self.each(other, i64::saturating_sub)
    }
}

impl Sum for Resources {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), Add::add)
    }
}

/// Bytes for people.
pub(super) fn mebibytes(bytes: i64) -> String {
    format!("{} MiB", bytes >> 20)
}
