//! The facts that a signal carries for its plan, each with its type.
//!
//! [`Signal::facts`] is their stored form, and only this module reads or writes its entries. A `String` that gives a reason is
//! for people: a decision asks only whether the signal has it.

use crate::object::ObjectKey;
use crate::plan::{Adjustment, Bound};
use crate::ratio::Ratio;
use crate::signal::Signal;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::str::FromStr;

/// One fact: its stored name, and the conversion of its value.
#[derive(Debug)]
pub struct Fact<T> {
    name: &'static str,
    read: fn(&str) -> Option<T>,
    write: fn(&T) -> String,
}

// Strained workloads and volumes.

/// The highest threshold of the playbook that the signal has reached.
pub const REACHED: Fact<Ratio> = Fact {
    name: "reached",
    read: |text| text.parse::<f64>().ok().map(Ratio::from),
    write: Ratio::to_string,
};
/// The replicas that the workload has now.
pub const PODS: Fact<u32> = plain("pods");
/// The bound of its autoscaler that has to rise for more pods.
pub const BOUND: Fact<Bound> = Fact {
    name: "bound",
    read: |text| {
        Bound::ALL
            .iter()
            .copied()
            .find(|bound| bound.as_str() == text)
    },
    write: Bound::to_string,
};
/// The Service that a circuit breaker would guard.
pub const SERVICE: Fact<String> = plain("service");
/// The requests that the breaker admits at once in each proxy.
pub const REQUESTS_AT_ONCE: Fact<u32> = plain("requestsAtOnce");
/// Why the workload can get no circuit breaker.
pub const NO_BREAKER: Fact<String> = plain("noBreaker");
/// The size that the volume has now, as a quantity of Kubernetes.
pub const CAPACITY: Fact<String> = plain("capacity");

// Lost clusters.

/// The clusters whose users come to this one.
pub const LOST: Fact<Vec<String>> = list("lost");

// Nodes.

/// Many nodes fail at once, and which ones.
pub const OUTAGE: Fact<String> = plain("outage");
/// Why the cluster cannot spare the node.
pub const INDISPENSABLE: Fact<String> = plain("indispensable");
/// Another node is out of service, and which one.
pub const BUSY: Fact<String> = plain("busy");
/// Why a drain becomes a cordon.
pub const CORDON_ONLY: Fact<String> = plain("cordonOnly");
/// Why the node's pods cannot all leave.
pub const NO_DRAIN: Fact<String> = plain("noDrain");
/// The namespaces whose pods a drain would evict.
pub const NAMESPACES: Fact<Vec<String>> = list("namespaces");
/// Why no eviction helps.
pub const NO_EVICTION: Fact<String> = plain("noEviction");
/// The object whose deletion replaces the node.
pub const MACHINE: Fact<ObjectKey> = json("machine");

// Routes.

/// The weights to change.
pub const WEIGHTS: Fact<Vec<Adjustment>> = json("weights");
/// Present if the failing backend has no ready pod, so that a ready one shows its recovery.
pub const HAD_NO_POD: Fact<bool> = plain("hadNoPod");
/// The plan that moved the weights.
pub const SHIFTED_BY: Fact<String> = plain("shiftedBy");
/// Why a person has to decide whether they move back.
pub const DOUBT: Fact<String> = plain("doubt");

// Pools of nodes.

/// Why the pool may still grow without regraft.
pub const GROWING: Fact<String> = plain("growing");
/// The number of nodes in the pool.
pub const NODES: Fact<usize> = plain("nodes");
/// The number of nodes that the pool lacks.
pub const MORE_NODES: Fact<usize> = plain("moreNodes");
/// The limits that a NodePool has nearly reached.
pub const LIMITS: Fact<Vec<String>> = list("limits");

// Security events.

/// The label selector that matches exactly the workload's pods.
pub const SELECTOR: Fact<Value> = plain("selector");
/// Why no NetworkPolicy can isolate the workload.
pub const NO_ISOLATION: Fact<String> = plain("obstacle");
/// The traffic that an isolation may leave open.
pub const ISOLATION_GAP: Fact<String> = plain("gap");

// Operations that are over.

/// The name of the operation.
pub const OPERATION: Fact<String> = plain("operation");
/// Present if the removal of its file changes nothing in any cluster.
pub const ONLY_TIDIES: Fact<bool> = plain("onlyTidies");

/// The values that a `MissingResources` signal asks for, by their path below `resources`. It has no other facts.
#[must_use]
pub fn resources(signal: &Signal) -> &BTreeMap<String, String> {
    &signal.facts
}

/// Sets the values that [`resources`] returns.
pub fn set_resources(signal: &mut Signal, values: BTreeMap<String, String>) {
    signal.facts = values;
}

impl<T> Fact<T> {
    /// Its value in a signal.
    #[must_use]
    pub fn of(&self, signal: &Signal) -> Option<T> {
        (self.read)(signal.facts.get(self.name)?)
    }

    /// Whether a signal has it.
    #[must_use]
    pub fn is_in(&self, signal: &Signal) -> bool {
        signal.facts.contains_key(self.name)
    }

    /// Puts it into a signal. `None` leaves the signal as it is.
    pub fn set(&self, signal: &mut Signal, value: impl Into<Option<T>>) {
        if let Some(value) = value.into() {
            let text = (self.write)(&value);
            signal.facts.insert(self.name.to_owned(), text);
        }
    }
}

const fn plain<T: FromStr + ToString>(name: &'static str) -> Fact<T> {
    Fact {
        name,
        read: |text| text.parse().ok(),
        write: T::to_string,
    }
}

const fn json<T: Serialize + DeserializeOwned>(name: &'static str) -> Fact<T> {
    Fact {
        name,
        read: |text| serde_json::from_str(text).ok(),
        write: |value| serde_json::to_string(value).unwrap_or_default(),
    }
}

const fn list(name: &'static str) -> Fact<Vec<String>> {
    Fact {
        name,
        read: |text| Some(text.split_terminator(',').map(str::to_owned).collect()),
        write: |items| items.join(","),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Object, SignalClass, Timestamp};
    use std::fmt::Debug;

    #[track_caller]
    fn check<T: Clone + Debug + PartialEq>(fact: &Fact<T>, value: T, name: &str, text: &str) {
        let key = Object(Value::Null).key();
        let mut signal = Signal::new(&key, SignalClass::Slow, Timestamp(0), String::new());
        fact.set(&mut signal, None);
        assert!(!fact.is_in(&signal));
        fact.set(&mut signal, value.clone());
        assert_eq!(signal.facts, [(name.into(), text.into())].into());
        assert_eq!(fact.of(&signal), Some(value));
    }

    #[test]
    fn facts_keep_their_stored_names_and_forms() {
        check(&REACHED, Ratio::percent(85), "reached", "0.85");
        check(&PODS, 3, "pods", "3");
        check(&BOUND, Bound::Least, "bound", "least");
        check(&REQUESTS_AT_ONCE, 16, "requestsAtOnce", "16");
        check(&NAMESPACES, vec![], "namespaces", "");
        check(&NODES, 4, "nodes", "4");
        check(&MORE_NODES, 1, "moreNodes", "1");
        check(
            &LIMITS,
            vec!["cpu".into(), "memory".into()],
            "limits",
            "cpu,memory",
        );
        check(
            &SELECTOR,
            serde_json::json!({"a": "b"}),
            "selector",
            r#"{"a":"b"}"#,
        );
        check(&ONLY_TIDIES, true, "onlyTidies", "true");
        for (fact, name) in [
            (SERVICE, "service"),
            (NO_BREAKER, "noBreaker"),
            (CAPACITY, "capacity"),
            (OUTAGE, "outage"),
            (INDISPENSABLE, "indispensable"),
            (BUSY, "busy"),
            (CORDON_ONLY, "cordonOnly"),
            (NO_DRAIN, "noDrain"),
            (NO_EVICTION, "noEviction"),
            (GROWING, "growing"),
            (NO_ISOLATION, "obstacle"),
            (ISOLATION_GAP, "gap"),
            (OPERATION, "operation"),
        ] {
            check(&fact, "a, b".to_owned(), name, "a, b");
        }
    }
}
