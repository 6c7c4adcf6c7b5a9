//! Settles the conflicts of one apply: controllers keep their fields, and people's edits give way to Git.
//!
//! Expected flow: a dry run without force; on a conflict, read the object and merge it (`model::ownership`); force what remains.
//! Guarantees: a forced write names the resource version that was merged, so it overwrites no later write of a controller.
//! Errors: the server's refusal. Conflicts with Flux and Argo CD, and in objects that regraft has never applied, need
//! `conflicts: Force`. A conflict with a person's client that changes no value needs none.

use crate::adopt;
use crate::attempt::body;
use crate::classify::{Contenders, contenders};
use crate::connection::Connection;
use crate::discovery::Resource;
use crate::error::Error;
use crate::managed::Entry;
use crate::request::{self, Effect, Ownership};
use crate::traffic::Verb;
use crate::writers;
use regraft_model::Object;
use regraft_model::apply::StagedObject;
use regraft_model::config::Conflicts;
use regraft_model::object::{DIGEST_ANNOTATION, FIELD_MANAGER, INSTALLATION_ANNOTATION};
use regraft_model::ownership::{APPLIED_FIELDS_ANNOTATION, LEFT_FIELDS_ANNOTATION, to_apply};
use serde_json::Value;
use std::sync::Arc;
use writers::Scope;

/// An object that is ready to be applied.
pub(crate) struct Settled {
    /// With the values that other writers keep.
    pub(crate) staged: StagedObject,
    /// The resource version on which the apply takes fields by force; none if it needs no force.
    pub(crate) forced_on: Option<String>,
    /// The server's answer to the dry run.
    pub(crate) answer: Result<Value, Error>,
}

/// Sends dry runs until the object has no conflict that regraft may resolve. Errors: the live object cannot be read.
pub(crate) async fn settle(
    connection: &Connection,
    (resource, path): (&Arc<Resource>, &str),
    staged: &StagedObject,
) -> Result<Settled, Error> {
    let subject = &staged.object.key().to_string();
    let dry_run = move |object: &Object, ownership: Ownership| {
        let body = body(resource, object);
        async move {
            let request = request::apply(path, FIELD_MANAGER, body, Effect::DryRun, ownership)?;
            connection.call(Verb::DryRun, subject, request).await
        }
    };
    let mut live = None;
    if needs_live(staged) {
        live = connection.find(path, subject).await?.map(Object);
    }
    let mut object = merged(staged, live.as_ref());
    let mut answer = dry_run(&object, Ownership::Respect).await;
    let has_conflict = |error: &Error| contenders(error) != Contenders::None;
    if live.is_none() && answer.as_ref().is_err_and(has_conflict) {
        live = connection.find(path, subject).await?.map(Object);
        let unmerged = std::mem::replace(&mut object, merged(staged, live.as_ref()));
        if object != unmerged {
            answer = dry_run(&object, Ownership::Respect).await;
        }
    }
    let mut forced_on = None;
    if let (Err(error), Some(live)) = (&answer, &live) {
        let is_allowed = may_force(error, staged, live);
        if is_allowed || contenders(error) == Contenders::People {
            let forced = dry_run(&object, Ownership::Take).await;
            if is_allowed
                || forced
                    .as_ref()
                    .is_ok_and(|forced| keeps_values(&live.0, forced))
            {
                forced_on = Some(live.resource_version().to_owned());
                answer = forced;
            }
        }
    }
    let staged = StagedObject {
        object,
        conflicts: staged.conflicts,
        leave: staged.leave.clone(),
    };
    Ok(Settled {
        staged,
        forced_on,
        answer,
    })
}

/// Whether this installation has applied the object.
pub(crate) fn is_ours(desired: &Object, live: &Value) -> bool {
    let installation = desired.annotation(INSTALLATION_ANNOTATION);
    let applied_by = live["metadata"]["annotations"][INSTALLATION_ANNOTATION].as_str();
    installation.is_some() && installation == applied_by
}

/// Whether regraft has left fields to a controller. It may be their only owner, so no conflict would show them.
pub(crate) fn needs_live(staged: &StagedObject) -> bool {
    staged.object.annotation(LEFT_FIELDS_ANNOTATION).is_some()
}

/// The object to apply, with the values that controllers keep in the live one.
pub(crate) fn merged(staged: &StagedObject, live: Option<&Object>) -> Object {
    let desired = &staged.object;
    let Some(live) = live else {
        return to_apply(desired, None, &staged.leave);
    };
    let entries = writers::entries(&live.0["metadata"]["managedFields"]);
    // Without fingerprints, a field that regraft owns too has the value of an earlier commit.
    let knows_git = live.annotation(APPLIED_FIELDS_ANNOTATION).is_some()
        || live.annotation(DIGEST_ANNOTATION) == desired.annotation(DIGEST_ANNOTATION);
    let scope = if knows_git {
        Scope::All
    } else {
        Scope::NotSharedWithUs
    };
    let written = writers::controller_fields(&entries, scope);
    to_apply(desired, Some((live, &written)), &staged.leave)
}

/// Another GitOps tool would write its fields again, and an object that regraft never applied is somebody else's.
fn may_force(error: &Error, staged: &StagedObject, live: &Object) -> bool {
    match contenders(error) {
        Contenders::None => false,
        _ if staged.conflicts == Conflicts::Force => true,
        Contenders::Ourselves => true,
        Contenders::People => is_ours(&staged.object, &live.0),
        Contenders::Tools => false,
    }
}

/// Whether a forced apply leaves each field that it takes from others as it is. The server finds conflicts before it normalizes
/// values, so `annotations: {}`, `hostNetwork: false` and `cpu: 0.5` conflict with what it has stored of the same text.
fn keeps_values(live: &Value, forced: &Value) -> bool {
    let before = writers::entries(&live["metadata"]["managedFields"]);
    let after = writers::entries(&forced["metadata"]["managedFields"]);
    let keeps = |entry: &Entry| {
        let same = after.iter().find(|other| {
            (
                &other.manager,
                &other.operation,
                &other.api_version,
                &other.subresource,
            ) == (
                &entry.manager,
                &entry.operation,
                &entry.api_version,
                &entry.subresource,
            )
        });
        let kept = same.map_or(&Value::Null, |same| &same.fields);
        let mut lost = Vec::new();
        adopt::gather(
            &adopt::minus(&entry.fields, kept),
            &mut Vec::new(),
            &mut lost,
        );
        // Fields of another version have other names.
        let is_comparable = live["apiVersion"] == entry.api_version.as_str();
        lost.iter()
            .all(|path| is_comparable && path.value_in(live) == path.value_in(forced))
    };
    let mut others = before.iter().filter(|entry| !entry.is_ours());
    // Without entries, the server gives all fields to an owner that the live object does not show.
    !before.is_empty() && others.all(keeps)
}
