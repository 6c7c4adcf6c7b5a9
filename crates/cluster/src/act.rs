//! Carries out the acts of an operation: read the object, ask the model for the write, send it.
//!
//! Guarantees: every write to an existing object has a UID precondition. A pod ends only through the Eviction API. Assumptions:
//! the caller retries. Errors: failures by object; a missing permission names the RBAC rule that grants it.

use crate::classify::failure;
use crate::connection::Connection;
use crate::discovery::Resource;
use crate::error::Error;
use crate::request::{self, Effect};
use crate::traffic::Verb;
use crate::{Cluster, access, failed};
use futures::future::join_all;
use kube::core::Status;
use regraft_model::apply::{
    Act, ActOutcome, ActRequest, ApplyFailure, DISRUPTION_BUDGET, NOT_OURS, Retry, Write,
};
use regraft_model::object::FIELD_MANAGER;
use regraft_model::text::redact;
use regraft_model::{Object, ObjectKey};
use serde_json::json;
use std::sync::Arc;

impl Cluster {
    /// Carries out the acts of one request. Safe to drop at any point, and to repeat.
    pub async fn act(&self, request: ActRequest) -> ActOutcome {
        let failures = match self.link.connection() {
            Ok(connection) => {
                let acts = request.acts.iter();
                let acts = join_all(acts.map(|act| carry_out(&connection, &request, act)));
                let results = access::within(request.access.clone(), acts).await;
                results.into_iter().filter_map(Result::err).collect()
            }
            Err(error) => vec![failure(None, &error)],
        };
        ActOutcome {
            number: request.number,
            target: request.target,
            failures,
        }
    }
}

/// Whether a PodDisruptionBudget refused an eviction. The status is 429, but the server is not busy.
pub(crate) fn is_budget(status: &Status) -> bool {
    status.code == 429 && status.message.contains("disruption budget")
}

async fn carry_out(
    connection: &Connection,
    request: &ActRequest,
    act: &Act,
) -> Result<(), ApplyFailure> {
    let key = act.key();
    let plain = |error: Error| failure(Some(act.key()), &error);
    let resource = match resource_of(connection, act).await {
        Err(Error::NoSuchKind { .. }) if matches!(act, Act::Delete(_)) => return Ok(()),
        found => found.map_err(plain)?,
    };
    let path = request::object_path(&resource, &key).map_err(plain)?;
    let live = connection.find(&path, &key.to_string()).await;
    let live = live
        .map_err(|error| explain_failure(&key, &resource, ("get", ""), &error))?
        .map(Object);
    let write = request.write(act, live.as_ref());
    let write = write.map_err(|why| failed(Some(key.clone()), Retry::Stalled, NOT_OURS, why))?;
    let Some(write) = write else {
        return Ok(());
    };
    match send(connection, (&path, &key), &write, Effect::Write).await {
        Ok(()) => {
            tracing::info!(operation = request.operation, target = %request.target, "{} {key}", act.verb());
            Ok(())
        }
        Err(error) if error.is_not_found() && live.is_some() => Ok(()),
        Err(error) => Err(explain_failure(&key, &resource, right(&write), &error)),
    }
}

/// Cluster API serves its Machines in other versions from release to release.
pub(crate) async fn resource_of(
    connection: &Connection,
    act: &Act,
) -> Result<Arc<Resource>, Error> {
    let found = connection.discovery.find(connection, &act.kind()).await;
    found.or_else(|error| match act {
        Act::Replace { machine, .. } => connection
            .discovery
            .in_any_version(&machine.group, &machine.kind)
            .ok_or(error),
        _ => Err(error),
    })
}

/// The verb and the subresource that RBAC must allow for a write.
pub(crate) fn right(write: &Write) -> (&'static str, &'static str) {
    match write {
        Write::Patch(_) => ("patch", ""),
        Write::Evict(_) => ("create", "/eviction"),
        Write::Create(_) => ("create", ""),
        Write::Delete(_) => ("delete", ""),
    }
}

/// Sends a write to the object at a path.
pub(crate) async fn send(
    connection: &Connection,
    (path, key): (&str, &ObjectKey),
    write: &Write,
    effect: Effect,
) -> Result<(), Error> {
    let create = |path: &str, object: &_| request::create(path, FIELD_MANAGER, object, effect);
    let (verb, request) = match write {
        Write::Patch(patch) => (
            Verb::Patch,
            request::merge(path, FIELD_MANAGER, patch, effect),
        ),
        Write::Evict(uid) => {
            let mut eviction = json!({
                "apiVersion": "policy/v1",
                "kind": "Eviction",
                "metadata": {"namespace": key.namespace, "name": key.name},
                "deleteOptions": {"preconditions": {"uid": uid}},
            });
            if effect == Effect::DryRun {
                eviction["deleteOptions"]["dryRun"] = json!(["All"]);
            }
            (Verb::Create, create(&format!("{path}/eviction"), &eviction))
        }
        Write::Create(object) => {
            let (collection, _) = path.rsplit_once('/').unwrap_or_default();
            (Verb::Create, create(collection, &object.0))
        }
        Write::Delete(uid) => (
            Verb::Delete,
            request::deletion(path, &json!({"uid": uid}), effect),
        ),
    };
    let verb = match effect {
        Effect::DryRun => Verb::DryRun,
        Effect::Write => verb,
    };
    let answer = connection.call(verb, &key.to_string(), request?).await;
    answer.map(drop)
}

/// The failure, with the budget that refuses or the rule that is missing.
pub(crate) fn explain_failure(
    key: &ObjectKey,
    resource: &Resource,
    (verb, subresource): (&str, &str),
    error: &Error,
) -> ApplyFailure {
    let mut explained = failure(Some(key.clone()), error);
    let Error::Refused { status, .. } = error else {
        return explained;
    };
    if is_budget(status) {
        let cause = crate::classify::causes(status).first();
        let message = redact(cause.map_or(&status.message, |it| &it.message));
        return failed(explained.key, Retry::Waiting, DISRUPTION_BUDGET, message);
    }
    if status.code == 403 && status.message.contains(&format!("cannot {verb} resource")) {
        // regraft reads as itself.
        let user = access::user().filter(|_| verb != "get");
        explained.message = format!(
            "{} lacks a permission; add this rule to its role: {{apiGroups: [\"{}\"], resources: [{}{subresource}], verbs: [{verb}]}}",
            user.as_deref().unwrap_or("regraft"),
            resource.api.group,
            resource.api.plural
        );
    }
    explained
}
