//! Reads a cluster once, for commands that run without a member. It watches nothing, and changes nothing.

use crate::access;
use crate::connection::{Connection, KubeconfigSource};
use crate::error::Error;
use crate::look_up::take_items;
use crate::preview::{self, Preview};
use crate::request::{self, Effect, Ownership, escaped};
use crate::route::Source;
use crate::traffic::Verb;
use regraft_model::Object;
use regraft_model::access::Access;
use regraft_model::apply::{KindVersion, StagedObject};
use regraft_model::object::FIELD_MANAGER;
use std::sync::Arc;

/// Objects in one answer. An Application with its history can have 100 KiB.
const PAGE_SIZE: usize = 250;
/// Pages of one list: 100,000 objects.
const MAX_PAGES: usize = 400;

/// Lists a kind in all namespaces, one page at a time.
pub(crate) async fn each_object(
    connection: &Connection,
    (group, kind): (&str, &str),
    mut take: impl FnMut(Object),
) -> Result<(), Error> {
    let Some(resource) = connection.discovery.in_any_version(group, kind) else {
        return Ok(());
    };
    let (version, plural) = (&resource.api.api_version, &resource.api.plural);
    let (root, mut next) = (if group.is_empty() { "api" } else { "apis" }, String::new());
    for _ in 0..MAX_PAGES {
        let path = format!("/{root}/{version}/{plural}?limit={PAGE_SIZE}&continue={next}");
        let mut page = connection.get(&path, plural).await?;
        for mut object in take_items(&mut page) {
            // The items of a built-in kind lack these.
            object.0["apiVersion"] = version.as_str().into();
            object.0["kind"] = kind.into();
            take(object);
        }
        next = escaped(page["metadata"]["continue"].as_str().unwrap_or_default());
        if next.is_empty() {
            return Ok(());
        }
    }
    Err(Error::Unreachable {
        verb: Verb::Get.word(),
        subject: plural.clone(),
        reason: format!("the list has more than {MAX_PAGES} pages"),
    })
}

/// One connection, with a person's rights.
pub struct Reader(Connection);

impl Reader {
    /// Connects with a kubeconfig.
    pub async fn open(kubeconfig: KubeconfigSource) -> Result<Self, Error> {
        let (connection, _) =
            Connection::open(&Source::Kubeconfig(kubeconfig), &Arc::default()).await?;
        Ok(Self(connection))
    }

    /// The objects of a custom kind in all namespaces; none if the server lacks the kind.
    pub async fn list(&self, group: &str, kind: &str) -> Result<Vec<Object>, Error> {
        let mut objects = Vec::new();
        each_object(&self.0, (group, kind), |object| objects.push(object)).await?;
        Ok(objects)
    }

    /// The live object with the kind, version and name of this one.
    pub async fn get(&self, like: &Object) -> Result<Option<Object>, Error> {
        match self.path_of(like).await {
            Err(Error::NoSuchKind { .. }) => Ok(None),
            path => Ok(self
                .0
                .find(&path?, &like.key().to_string())
                .await?
                .map(Object)),
        }
    }

    /// The object as it would be after a forced apply.
    pub async fn dry_run(&self, object: &Object) -> Result<Object, Error> {
        let (path, body) = (self.path_of(object).await?, object.0.to_string().into());
        let request = request::apply(&path, FIELD_MANAGER, body, Effect::DryRun, Ownership::Take)?;
        self.0
            .call(Verb::DryRun, &object.key().to_string(), request)
            .await
            .map(Object)
    }

    /// What a member with these limits would make of the objects, next to the live ones.
    pub async fn preview(&self, access: Access, objects: Vec<StagedObject>) -> Vec<Preview> {
        access::within(access, preview::run(&self.0, objects)).await
    }

    async fn path_of(&self, object: &Object) -> Result<String, Error> {
        let resource = self
            .0
            .discovery
            .find(&self.0, &KindVersion::of(object))
            .await?;
        request::object_path(&resource, &object.key())
    }
}
