//! Asks the admission of a cluster about the writes of a plan.
//!
//! Guarantees: every write is a dry run. An object gets the dry run of a sync, so it has an objection exactly if the sync would
//! be refused. A warning is no objection. A write that has to wait for another one, or for a disruption budget, is unasked.

use crate::classify::{failure, failure_of};
use crate::connection::Connection;
use crate::error::Error;
use crate::request::{self, Effect, Ownership};
use crate::traffic::{MAX_STAGE_IN_FLIGHT, Verb};
use crate::{Cluster, access, act, attempt, siblings};
use futures::future::{join, join_all};
use futures::{StreamExt, stream};
use regraft_model::Object;
use regraft_model::admission::{Ground, Objection};
use regraft_model::apply::{
    Act, ActRequest, ApplyFailure, DISRUPTION_BUDGET, KindVersion, Retry, StagedObject, Write,
};
use regraft_model::config::Conflicts;
use regraft_model::object::FIELD_MANAGER;

/// Reasons why an act has nothing left to do: its object has gone, or another has its name.
const OBSOLETE_ACT: [&str; 2] = ["NotFound", "Changed"];
/// Reasons of failures that are not transient, and are no answer about the object either.
const NO_ANSWER: [&str; 2] = ["Credentials", "Unauthorized"];

/// A dry run that did not succeed; none if that means nothing.
type Miss = Option<(Ground, String)>;

impl Cluster {
    /// As [`Cluster::admit_staged`], for objects that take their fields from any other manager.
    pub async fn admit(&self, objects: &[Object], acts: &ActRequest) -> Vec<Objection> {
        let staged = objects.iter().map(|object| StagedObject {
            object: object.clone(),
            conflicts: Conflicts::Force,
            leave: Vec::new(),
        });
        self.admit_staged(&staged.collect::<Vec<_>>(), acts).await
    }

    /// The objections to applying these objects, and to these acts. Both run within the limits of `acts`. Nothing is written.
    pub async fn admit_staged(
        &self,
        objects: &[StagedObject],
        acts: &ActRequest,
    ) -> Vec<Objection> {
        let misses = match self.link.connection() {
            Ok(connection) => {
                let applies =
                    stream::iter(objects).map(|staged| apply(&connection, staged, objects));
                let applies = applies.buffered(MAX_STAGE_IN_FLIGHT).collect::<Vec<_>>();
                let others = join_all(acts.acts.iter().map(|it| rehearse(&connection, acts, it)));
                let both = access::within(acts.access.clone(), join(applies, others));
                let (applies, others) = both.await;
                let all = applies.into_iter().chain(others);
                all.filter_map(|it| it.err().flatten()).collect()
            }
            Err(error) => vec![(Ground::Unanswered, error.to_string())],
        };
        let objection = |(ground, why): (_, String)| Objection::new(ground, &self.name, &why);
        misses.into_iter().map(objection).collect()
    }
}

async fn apply(
    connection: &Connection,
    staged: &StagedObject,
    all: &[StagedObject],
) -> Result<(), Miss> {
    let Err(failure) = attempt::try_out(connection, staged, Effect::DryRun).await else {
        return Ok(());
    };
    let key = staged.object.key();
    let objects = all.iter().map(|other| &other.object);
    let mut others = objects.filter(|other| other.key() != key);
    if let Some(needed) = others.find(|other| waits_for(&failure, &staged.object, other)) {
        let message = format!(
            "{key}: no dry run is possible until {} is applied",
            needed.key()
        );
        return Err(Some((Ground::Unasked, message)));
    }
    // The server reports a conflict before it asks any policy, and the failure of a Secret does not say who refused it.
    if failure.retry == Retry::Stalled
        && let Err(error) = force(connection, &staged.object).await
        && is_policy(&error)
    {
        return Err(Some(objection(
            Ground::Denied,
            &failure_of(&staged.object.0, Some(key), &error),
        )));
    }
    Err(Some(objection(ground(&failure), &failure)))
}

/// Whether a sync would succeed where this dry run failed, because it applies `other` first.
fn waits_for(failure: &ApplyFailure, object: &Object, other: &Object) -> bool {
    match other.kind() {
        "Namespace" => failure.reason == "NamespaceMissing" && other.name() == object.namespace(),
        "CustomResourceDefinition" => {
            (siblings::waits_for_its_kind(failure) || failure.reason == "Invalid")
                && (other.text("/spec/group"), other.text("/spec/names/kind"))
                    == (object.group(), object.kind())
        }
        _ => siblings::is_missed(failure, &other.key()),
    }
}

/// A dry run that takes all fields from their managers.
async fn force(connection: &Connection, object: &Object) -> Result<(), Error> {
    let (key, kind) = (object.key(), KindVersion::of(object));
    let resource = connection.discovery.find(connection, &kind).await?;
    if access::refusal(&key, resource.scope).is_some() {
        return Ok(());
    }
    let path = request::object_path(&resource, &key)?;
    let body = attempt::body(&resource, object);
    let request = request::apply(&path, FIELD_MANAGER, body, Effect::DryRun, Ownership::Take);
    let subject = key.to_string();
    let answer = connection.call(Verb::DryRun, &subject, request?).await;
    answer.map(drop)
}

/// Sends the write that the act would make now.
async fn rehearse(connection: &Connection, acts: &ActRequest, act: &Act) -> Result<(), Miss> {
    let key = act.key();
    let plain = |error: Error| missed(&error, &failure(Some(act.key()), &error));
    let resource = act::resource_of(connection, act).await.map_err(plain)?;
    let to_missed = |right, error: Error| {
        missed(
            &error,
            &act::explain_failure(&key, &resource, right, &error),
        )
    };
    let path = request::object_path(&resource, &key).map_err(plain)?;
    let live = connection.find(&path, &key.to_string()).await;
    let live = live
        .map_err(|error| to_missed(("get", ""), error))?
        .map(Object);
    let write = acts.write(act, live.as_ref());
    let Some(mut write) = write.map_err(|why| Some((Ground::Unfit, why)))? else {
        return Ok(());
    };
    // A heartbeat of the node must not end the dry run before its admission.
    if let Write::Patch(patch) = &mut write
        && let Some(metadata) = patch["metadata"].as_object_mut()
    {
        metadata.remove("resourceVersion");
    }
    let sent = act::send(connection, (&path, &key), &write, Effect::DryRun).await;
    sent.map_err(|error| to_missed(act::right(&write), error))
}

/// What the failure of an act means for a plan.
fn missed(error: &Error, failure: &ApplyFailure) -> Miss {
    let ground = match failure.reason.as_str() {
        _ if is_policy(error) => Ground::Denied,
        reason if OBSOLETE_ACT.contains(&reason) => return None,
        // The eviction waits until the budget allows it.
        DISRUPTION_BUDGET => Ground::Unasked,
        // The Eviction API never ends such a pod, and says so with a 500.
        _ if says(error, "more than one PodDisruptionBudget") => Ground::Unfit,
        _ => ground(failure),
    };
    Some(objection(ground, failure))
}

fn ground(failure: &ApplyFailure) -> Ground {
    match failure.retry {
        Retry::Transient => Ground::Unanswered,
        _ if NO_ANSWER.contains(&failure.reason.as_str()) => Ground::Unanswered,
        Retry::Waiting | Retry::Stalled => Ground::Unfit,
    }
}

fn objection(ground: Ground, failure: &ApplyFailure) -> (Ground, String) {
    let key = failure.key.clone().unwrap_or_default();
    (ground, format!("{key}: {}", failure.message))
}

fn is_policy(error: &Error) -> bool {
    (says(error, "ValidatingAdmissionPolicy") && says(error, "denied request"))
        || (says(error, "admission webhook") && says(error, "denied the request"))
}

fn says(error: &Error, words: &str) -> bool {
    matches!(error, Error::Refused { status, .. } if status.message.contains(words))
}
