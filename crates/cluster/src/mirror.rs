//! The requests of the mirror: regraft's own custom resources, and Events on workloads.
//!
//! Expected flow: [`Mirror::open`], then requests while [`Mirror::keep`] runs. After a failure that is no answer of the
//! server, the caller opens another one.
//! Guarantees: it can write only the kinds of [`MirrorKind`] and create Events (I1). It has a connection of its own, so its
//! load and its failures never reach an apply. It replaces or deletes only the version of an object that the caller saw.
//! Errors: see [`Error`].

use crate::agent::Agents;
use crate::connection::{Connection, KubeconfigSource};
use crate::discovery::Resource;
use crate::error::{Error, chain};
use crate::request::{self, Effect, escaped};
use crate::route::Source;
use crate::traffic::Verb;
use crate::watched::Watched;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use kube::Api;
use kube::core::GroupVersionKind;
use kube::core::discovery::ApiResource;
use kube::runtime::watcher::{self, Event, watcher};
use regraft_model::ObjectKey;
use serde_json::{Value, json};
use std::sync::Arc;

/// The API group of mirrored objects. It differs from that of `.regraft/`, so that nothing takes one for the other.
pub const MIRROR_GROUP: &str = "mirror.regraft.dev";
/// The source of regraft's Events. The watch on warnings leaves it out, so they never come back as evidence.
pub(crate) const EVENT_SOURCE: &str = "regraft";

const VERSION: &str = "v1alpha1";
/// The admission policy knows the mirror by this name.
const FIELD_MANAGER: &str = "regraft-mirror";
/// Objects in one answer of a list.
const PAGE_SIZE: u32 = 250;

/// A kind of [`MIRROR_GROUP`]. Both are cluster-scoped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MirrorKind {
    /// An application in this cluster.
    Application,
    /// An incident that this cluster shows.
    Incident,
}

/// What a watch reports.
#[derive(Debug)]
pub enum MirrorChange {
    /// An object exists.
    Seen(Value),
    /// An object was deleted.
    Gone(Value),
    /// Every object that existed at the start has been reported.
    Listed,
}

/// One connection of the mirror to one cluster.
pub struct Mirror {
    connection: Connection,
    uid: String,
}

impl MirrorKind {
    /// The name of its resource.
    #[must_use]
    pub const fn plural(self) -> &'static str {
        match self {
            Self::Application => "applications",
            Self::Incident => "incidents",
        }
    }

    fn api(self) -> ApiResource {
        let kind = match self {
            Self::Application => "Application",
            Self::Incident => "Incident",
        };
        let kind = GroupVersionKind::gvk(MIRROR_GROUP, VERSION, kind);
        ApiResource::from_gvk_with_plural(&kind, self.plural())
    }

    fn collection(self) -> String {
        format!("/apis/{MIRROR_GROUP}/{VERSION}/{}", self.plural())
    }

    /// The path of an object, and its name for messages.
    fn place(self, metadata: &Value) -> (String, String) {
        let name = metadata["name"].as_str().unwrap_or_default();
        let path = format!("{}/{}", self.collection(), escaped(name));
        (path, format!("{}.{MIRROR_GROUP} {name}", self.plural()))
    }

    fn object(self, metadata: &Value, status: &Value) -> Value {
        let api = self.api();
        json!({"apiVersion": api.api_version, "kind": api.kind, "metadata": metadata, "status": status})
    }
}

impl Mirror {
    /// Connects with a kubeconfig.
    pub async fn open(kubeconfig: KubeconfigSource) -> Result<Self, Error> {
        Self::open_from(&Source::Kubeconfig(kubeconfig)).await
    }

    /// Connects through the agent named `agent`, which may see only `namespace` if one is given.
    pub async fn open_through(
        (agents, agent): (&Agents, &str),
        namespace: Option<String>,
    ) -> Result<Self, Error> {
        let source = Source::Agent {
            agents: agents.clone(),
            name: agent.to_owned(),
            namespace,
        };
        Self::open_from(&source).await
    }

    async fn open_from(source: &Source) -> Result<Self, Error> {
        let (connection, identity) = Connection::open(source, &Arc::default()).await?;
        let uid = identity.uid;
        Ok(Self { connection, uid })
    }

    /// The identity of the cluster, as `ClusterEvent::Ready` gives it.
    #[must_use]
    pub fn uid(&self) -> &str {
        &self.uid
    }

    /// Whether the credentials reach only one namespace, and so no cluster-scoped object.
    #[must_use]
    pub fn is_narrow(&self) -> bool {
        self.connection.reach.is_narrow()
    }

    /// Renews the credentials. Returns when the connection is lost.
    pub async fn keep(&self) -> Error {
        let connection = &self.connection;
        let kept = connection.unless_lost(connection.keep_credentials()).await;
        kept.err().unwrap_or_else(|| Error::NotConnected {
            reason: "regraft cannot renew the credentials".to_owned(),
        })
    }

    /// Lists all objects of a kind, then reports their changes. Start another watch after an error.
    #[must_use]
    pub fn watch(&self, kind: MirrorKind) -> BoxStream<'static, Result<MirrorChange, Error>> {
        let api = Api::<Watched>::all_with(self.connection.client.clone(), &kind.api());
        let events = watcher(api, watcher::Config::default().page_size(PAGE_SIZE));
        let changes = events.try_filter_map(|event| {
            std::future::ready(Ok(match event {
                Event::Init => None,
                Event::InitApply(it) | Event::Apply(it) => Some(MirrorChange::Seen(it.value)),
                Event::Delete(it) => Some(MirrorChange::Gone(it.value)),
                Event::InitDone => Some(MirrorChange::Listed),
            }))
        });
        changes.map_err(move |it| unwatched(kind, &it)).boxed()
    }

    /// Creates an object. Gives what the server stored.
    pub async fn create(
        &self,
        kind: MirrorKind,
        metadata: &Value,
        status: &Value,
    ) -> Result<Value, Error> {
        let (_, subject) = kind.place(metadata);
        let object = kind.object(metadata, status);
        let request = request::create(&kind.collection(), FIELD_MANAGER, &object, Effect::Write)?;
        self.connection.call(Verb::Create, &subject, request).await
    }

    /// Replaces the version of an object that `metadata` names. Gives what the server stored.
    pub async fn replace(
        &self,
        kind: MirrorKind,
        metadata: &Value,
        status: &Value,
    ) -> Result<Value, Error> {
        let (path, subject) = kind.place(metadata);
        let object = kind.object(metadata, status);
        let request = request::replace(&path, FIELD_MANAGER, &object, Effect::Write)?;
        self.connection.call(Verb::Update, &subject, request).await
    }

    /// Deletes the version of an object that `metadata` names.
    pub async fn delete(&self, kind: MirrorKind, metadata: &Value) -> Result<(), Error> {
        let (path, subject) = kind.place(metadata);
        let seen = json!({"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]});
        let request = request::delete(&path, &seen)?;
        let answer = self.connection.call(Verb::Delete, &subject, request).await;
        answer.map(drop)
    }

    /// Creates the core Event `event` on an object, unless an Event has its name already or the object is gone. Gives
    /// whether it did.
    pub async fn record(&self, on: &ObjectKey, mut event: Value) -> Result<bool, Error> {
        // Kubernetes keeps the Events of cluster-scoped objects there.
        let namespace = match on.namespace.as_str() {
            "" => "default",
            namespace => namespace,
        };
        let events = format!("/api/v1/namespaces/{}/events", escaped(namespace));
        let name = event["metadata"]["name"].as_str().unwrap_or_default();
        let subject = format!("Event {namespace}/{name}");
        let path = format!("{events}/{}", escaped(name));
        if self.connection.find(&path, &subject).await?.is_some() {
            return Ok(false);
        }
        let Some(reference) = self.reference(on).await? else {
            return Ok(false);
        };
        event["involvedObject"] = reference;
        event["source"] = json!({"component": EVENT_SOURCE});
        event["reportingComponent"] = EVENT_SOURCE.into();
        let request = request::create(&events, FIELD_MANAGER, &event, Effect::Write)?;
        match self.connection.call(Verb::Create, &subject, request).await {
            Err(error) if error.is_conflict() || error.is_not_found() => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    /// `kubectl describe` finds Events by the UID of their object.
    async fn reference(&self, key: &ObjectKey) -> Result<Option<Value>, Error> {
        let Some(resource) = self.resource(key).await? else {
            return Ok(None);
        };
        let path = request::object_path(&resource, key)?;
        let found = self.connection.find(&path, &key.to_string()).await?;
        Ok(found.map(|object| {
            json!({
                "apiVersion": resource.api.api_version,
                "kind": key.kind,
                "namespace": key.namespace,
                "name": key.name,
                "uid": object["metadata"]["uid"],
            })
        }))
    }

    async fn resource(&self, key: &ObjectKey) -> Result<Option<Arc<Resource>>, Error> {
        let discovery = &self.connection.discovery;
        if discovery.in_any_version(&key.group, &key.kind).is_none() {
            discovery.refresh(&self.connection).await?;
        }
        Ok(discovery.in_any_version(&key.group, &key.kind))
    }
}

fn unwatched(kind: MirrorKind, error: &watcher::Error) -> Error {
    let verb = Verb::Watch.word();
    let subject = format!("{}.{MIRROR_GROUP}", kind.plural());
    match crate::follow::status(error) {
        Some(status) => Error::Refused {
            verb,
            subject,
            status: Box::new(status.clone()),
        },
        None => Error::Unreachable {
            verb,
            subject,
            reason: chain(error),
        },
    }
}
