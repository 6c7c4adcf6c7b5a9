//! Proposes more nodes: more replicas in a MachineDeployment, or higher limits in a NodePool.

use super::fields::{GIBIBYTE, VALUES_STAY, path, set};
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use crate::history::objects_of;
use crate::nodes::cannot;
use regraft_model::node::{MAX_SIZE, NODE_POOL, max_size, pool_in};
use regraft_model::plan::Adjustment;
use regraft_model::{Incident, Object, Remedy, Signal, facts, quantity};
use regraft_render::manifests;
use serde_json::Value;

/// The factor by which a NodePool's limit grows. A pool at its limit then uses 80 % of the new one.
const LIMIT_STEP: f64 = 1.25;

pub(super) struct AddNodeCapacity;

impl Repair for AddNodeCapacity {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("add", "added", " nodes through"),
            take_back: Some(Verb::TAKE_BACK),
            timeout_may_approve: false,
            if_signal_lasts: IfSignalLasts::Wait,
            // A pool that can grow reports pending pods only after `rolloutWait`.
            provable_from: Some(|incident, policy| incident.opened_at.plus(policy.rollout_wait)),
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        if let Some(why) = facts::GROWING.of(signal) {
            let why =
                format!("{why}, yet the pods still wait: check the cluster autoscaler's logs");
            return Err(cannot(signal, &why));
        }
        let rendered = manifests(case.application, &case.history.tip);
        let pool = pool_in(objects_of(&rendered), &signal.workload).ok_or_else(|| {
        let name = &case.application.name;
        let why = format!("application {name} has no MachineDeployment or NodePool for these nodes: add nodes by hand");
        cannot(signal, &why)
    })?;
        let values = if pool.kind() == NODE_POOL.1 {
            limits(pool, signal)?
        } else {
            vec![machines(pool, signal)?]
        };
        let action = set(Remedy::AddNodeCapacity, signal, values);
        Ok(Draft::new(action).with_risk(Some("more nodes cost money".to_owned())))
    }

    fn advice(&self, _: &Incident) -> String {
        VALUES_STAY.to_owned()
    }
}

fn machines(pool: &Object, signal: &Signal) -> Result<Adjustment, Stop> {
    let nodes = facts::NODES.of(signal).unwrap_or(0);
    let more = facts::MORE_NODES.of(signal).unwrap_or(1);
    if let Some(max) = max_size(pool) {
        let to = max.saturating_add(more).to_string();
        return Ok(change_of_pool(
            pool,
            &["metadata", "annotations", MAX_SIZE],
            to.into(),
        ));
    }
    let replicas = pool
        .number("/spec/replicas")
        .and_then(|count| usize::try_from(count).ok());
    let key = pool.key();
    match replicas {
        None => Err(cannot(
            signal,
            &format!(
                "Git sets no `replicas` for {key}: add nodes in the tool that sets the node count"
            ),
        )),
        Some(replicas) if replicas > nodes => {
            let why = format!(
                "{key} already asks for {replicas} nodes, but only {nodes} exist: check why its Machines have not joined"
            );
            Err(cannot(signal, &why))
        }
        Some(replicas) => Ok(change_of_pool(
            pool,
            &["spec", "replicas"],
            replicas.saturating_add(more).into(),
        )),
    }
}

fn limits(pool: &Object, signal: &Signal) -> Result<Vec<Adjustment>, Stop> {
    if pool.number("/spec/replicas").is_some() {
        return Err(cannot(
            signal,
            &format!("raise `replicas` of {}", pool.key()),
        ));
    }
    let raise = |name: &str| {
        let from = &pool.0["spec"]["limits"][name];
        let raised = quantity::of(from)? * LIMIT_STEP;
        let to = match name {
            "memory" => format!("{:.0}Gi", (raised / GIBIBYTE).ceil()).into(),
            _ if from.is_number() => (raised.ceil() as u64).into(),
            _ => format!("{:.0}", raised.ceil()).into(),
        };
        Some(change_of_pool(pool, &["spec", "limits", name], to))
    };
    let names = facts::LIMITS.of(signal).unwrap_or_default();
    let values: Vec<Adjustment> = names.iter().filter_map(|name| raise(name)).collect();
    if values.is_empty() {
        Err(cannot(
            signal,
            &format!(
                "Git does not set the limit that {} has reached: raise that limit in the tool that sets it",
                pool.key()
            ),
        ))
    } else {
        Ok(values)
    }
}

fn change_of_pool(pool: &Object, names: &[&str], to: Value) -> Adjustment {
    let mut change = Adjustment {
        object: pool.key(),
        field: path(names),
        from: Value::Null,
        to,
    };
    change.from = change.value_in(pool);
    change
}
