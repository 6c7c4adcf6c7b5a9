//! Asks the server what it would make of one object.
//!
//! Guarantees: no value of an object changes here. Before an object is written, what people's clients own of it becomes
//! ours ([`adopt`]): a dry run says what goes away only then. A question ([`Effect::DryRun`]) leaves that as it is, too.
//! Errors: the server's refusal, in the words of the model.

use crate::access;
use crate::adopt::{self, Terms};
use crate::classify::{self, failure_of};
use crate::conflict;
use crate::connection::Connection;
use crate::discovery::Resource;
use crate::error::Error;
use crate::leftover::Leftover;
use crate::request::{self, Effect, Ownership};
use crate::traffic::Verb;
use bytes::Bytes;
use kube::client::Body;
use regraft_model::apply::{ApplyFailure, KindScope, KindVersion, StagedObject};
use regraft_model::config::Conflicts;
use regraft_model::field::FieldPath;
use regraft_model::object::FIELD_MANAGER;
use regraft_model::{Object, ObjectKey};
use serde_json::Value;
use std::sync::Arc;

/// How often fields are made ours in an object that changes meanwhile.
const MAX_WRITES: usize = 5;

/// An object that the server would take.
pub(crate) struct Tried {
    pub(crate) key: ObjectKey,
    pub(crate) path: String,
    /// As it was asked for, to try again if the live object changes.
    pub(crate) staged: StagedObject,
    pub(crate) body: Bytes,
    /// The resource version on which the write takes fields by force; none if it needs no force.
    pub(crate) forced_on: Option<String>,
    /// What has to be made ours before it is applied.
    pub(crate) leftover: Option<Leftover>,
    /// What the server would make of it.
    pub(crate) answer: Value,
}

/// The resource and the path of an object that the application may write.
pub(crate) async fn locate(
    connection: &Connection,
    object: &Object,
) -> Result<(Arc<Resource>, String), ApplyFailure> {
    let key = object.key();
    let to_failure = |error: Error| failure_of(&object.0, Some(object.key()), &error);
    let kind = KindVersion::of(object);
    let resource = connection.discovery.find(connection, &kind).await;
    let resource = resource.map_err(to_failure)?;
    if let Some(refusal) = access::refusal(&key, resource.scope) {
        return Err(refusal);
    }
    let path = request::object_path(&resource, &key).map_err(to_failure)?;
    Ok((resource, path))
}

/// Asks the server what it would make of an object; `then` says whether it is to be written afterwards.
pub(crate) async fn try_out(
    connection: &Connection,
    staged: &StagedObject,
    then: Effect,
) -> Result<Tried, ApplyFailure> {
    let key = staged.object.key();
    let to_failure = |error: Error| failure_of(&staged.object.0, Some(staged.object.key()), &error);
    let (resource, path) = locate(connection, &staged.object).await?;
    let settled = conflict::settle(connection, (&resource, &path), staged).await;
    let conflict::Settled {
        staged: merged,
        forced_on,
        mut answer,
    } = settled.map_err(to_failure)?;
    let asked = Asked {
        connection,
        path: &path,
        subject: key.to_string(),
        staged: &merged,
    };
    let body_of = |object: &Object| body(&resource, object);
    let ownership = if forced_on.is_some() || staged.conflicts == Conflicts::Force {
        Ownership::Take
    } else {
        Ownership::Respect
    };
    let mut body = body_of(&merged.object);
    answer = match then {
        Effect::Write => asked.adopted(&body, ownership, answer).await,
        Effect::DryRun => asked.without_added(answer).await,
    };
    let mut leftover = None;
    if let Err(error) = &answer
        && let Some(found) = Leftover::of(&merged.object, error)
        && let Ok(set) = asked.set(&found.patch).await
        && let Ok(rest) = asked.apply(body_of(&found.rest), ownership).await
    {
        answer = Ok(found.join(&set, rest));
        leftover = Some(found);
    }
    if let Some(version) = &forced_on {
        let mut object = merged.object;
        object.0["metadata"]["resourceVersion"] = version.as_str().into();
        body = body_of(&object);
    }
    Ok(Tried {
        answer: answer.map_err(to_failure)?,
        key,
        path,
        staged: staged.clone(),
        body,
        forced_on,
        leftover,
    })
}

/// Dry runs of one object.
struct Asked<'a> {
    connection: &'a Connection,
    path: &'a str,
    subject: String,
    staged: &'a StagedObject,
}

impl Asked<'_> {
    fn terms(&self) -> Terms<'_> {
        Terms {
            leave: &self.staged.leave,
            conflicts: self.staged.conflicts,
        }
    }

    /// Flux and Argo CD lose their fields only at the takeover. Afterwards they may share the object on purpose.
    fn terms_for(&self, live: &Value) -> Terms<'_> {
        match self.is_ours(live) {
            true => self.terms().for_clients(),
            false => self.terms(),
        }
    }

    async fn apply(&self, body: Bytes, ownership: Ownership) -> Result<Value, Error> {
        let request = request::apply(self.path, FIELD_MANAGER, body, Effect::DryRun, ownership)?;
        self.call(Verb::DryRun, request).await
    }

    async fn set(&self, patch: &Value) -> Result<Value, Error> {
        let request = request::merge(self.path, FIELD_MANAGER, patch, Effect::DryRun)?;
        self.call(Verb::DryRun, request).await
    }

    async fn call(&self, verb: Verb, request: http::Request<Body>) -> Result<Value, Error> {
        self.connection.call(verb, &self.subject, request).await
    }

    /// The answer once the fields of people's clients are ours. It is asked for again only where there are any.
    async fn adopted(
        &self,
        body: &Bytes,
        ownership: Ownership,
        answer: Result<Value, Error>,
    ) -> Result<Value, Error> {
        let may_help = match &answer {
            Ok(object) => adopt::is_needed(object, self.terms()),
            // Two ports of one name, the old one a client's.
            Err(error) => error.is_invalid(),
        };
        let live = match may_help {
            true => self.connection.get(self.path, &self.subject).await,
            false => return answer,
        };
        let Ok(mut live) = live else {
            return answer;
        };
        if answer.is_err() && ownership == Ownership::Respect && !self.is_ours(&live) {
            return answer;
        }
        let Some(written) = self.adopt(&mut live, &[]).await? else {
            return answer;
        };
        let again = self.apply(body.clone(), ownership).await;
        let fixed = again.as_ref().err().map(fixed_fields).unwrap_or_default();
        if fixed.is_empty() {
            return again;
        }
        // What cannot change is left as it is: nobody owns it any more.
        live["metadata"]["resourceVersion"] = written["metadata"]["resourceVersion"].clone();
        match self.adopt(&mut live, &fixed).await? {
            Some(_) => self.apply(body.clone(), ownership).await,
            None => again,
        }
    }

    /// Makes the fields of clients ours; none where there are no such fields.
    async fn adopt(&self, live: &mut Value, fixed: &[FieldPath]) -> Result<Option<Value>, Error> {
        let mut writes = 0;
        loop {
            let Some(patch) = adopt::patch(live, self.terms_for(live), fixed) else {
                return Ok(None);
            };
            writes += 1;
            match self.write(&patch).await {
                // Its controller was faster, as after each change of a template.
                Err(error) if error.is_conflict() && writes < MAX_WRITES => {
                    let now = self.connection.get(self.path, &self.subject).await?;
                    match fixed.is_empty() {
                        true => *live = now,
                        // Whose these fields were is known from before.
                        false => {
                            let version = &now["metadata"]["resourceVersion"];
                            live["metadata"]["resourceVersion"] = version.clone();
                        }
                    }
                }
                other => return other.map(Some),
            }
        }
    }

    async fn write(&self, patch: &Value) -> Result<Value, Error> {
        let request = request::merge(self.path, FIELD_MANAGER, patch, Effect::Write)?;
        self.call(Verb::Patch, request).await
    }

    /// The answer without what people's clients added, which an apply would take out.
    async fn without_added(&self, answer: Result<Value, Error>) -> Result<Value, Error> {
        let (mut object, added) = match answer {
            Ok(object) => {
                let mut added = adopt::added_to(&object, self.terms());
                if added != adopt::added_to(&object, self.terms().for_clients()) {
                    // The answer to a dry run always has our annotation.
                    let live = self.connection.get(self.path, &self.subject).await?;
                    added = adopt::added_to(&object, self.terms_for(&live));
                }
                (object, added)
            }
            Err(error) if error.is_invalid() => self.over_live().await.ok_or(error)?,
            Err(error) => return Err(error),
        };
        if added.is_empty() || object["metadata"]["resourceVersion"].is_null() {
            return Ok(object);
        }
        added.iter().for_each(|path| path.remove(&mut object));
        // The server fills in its defaults again.
        let request = request::replace(self.path, FIELD_MANAGER, &object, Effect::DryRun)?;
        Ok(self.call(Verb::DryRun, request).await.unwrap_or(object))
    }

    /// The object with our lists in place of those it has, and what people's clients added to it; none where they added
    /// nothing. The server refuses some lists of theirs and ours together: two ports without a name.
    async fn over_live(&self) -> Option<(Value, Vec<FieldPath>)> {
        let live = self.connection.get(self.path, &self.subject).await.ok()?;
        let added = adopt::added_to(&live, self.terms_for(&live));
        if added.is_empty() {
            return None;
        }
        let mut object = self.set(&self.staged.object.0).await.ok()?;
        // A patch takes nothing out.
        for path in adopt::own(&live, &self.staged.leave) {
            path.repeat(&self.staged.object.0, &mut object);
        }
        Some((object, added))
    }

    fn is_ours(&self, live: &Value) -> bool {
        conflict::is_ours(&self.staged.object, live)
    }
}

/// The fields that cannot change, where that is all that a refusal is about.
fn fixed_fields(error: &Error) -> Vec<FieldPath> {
    let Error::Refused { status, .. } = error else {
        return Vec::new();
    };
    let fields = classify::causes(status).iter();
    let fields = fields.filter_map(|cause| FieldPath::parse(&cause.field).ok());
    match classify::is_immutable(status) {
        true => fields.collect(),
        false => Vec::new(),
    }
}

/// The bytes to apply. A namespace means nothing to objects of the cluster, and the server refuses it there.
pub(crate) fn body(resource: &Arc<Resource>, object: &Object) -> Bytes {
    let text = if resource.scope == KindScope::Cluster && !object.namespace().is_empty() {
        let mut object = object.0.clone();
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("namespace");
        }
        object.to_string()
    } else {
        object.0.to_string()
    };
    Bytes::from(text.into_bytes())
}
