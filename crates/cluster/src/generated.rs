//! Reads the live objects that may hold passwords or keys which a chart generated.
//!
//! Guarantees: an application reads only objects that it may write, because its chart can copy their values elsewhere.
//! Errors: any failure but a missing object or kind. A password that was not read must not count as absent.

use crate::classify::failure;
use crate::connection::Connection;
use crate::error::Error;
use crate::request::{self, Effect};
use crate::traffic::{MAX_STAGE_IN_FLIGHT, Verb};
use crate::{Cluster, access, trim};
use futures::{StreamExt, TryStreamExt, stream};
use regraft_model::access::Access;
use regraft_model::apply::{ApplyFailure, KindVersion};
use regraft_model::object::FIELD_MANAGER;
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};

impl Cluster {
    /// Reads the objects that exist, without their status and the server's bookkeeping. It asks the server, because no
    /// watch shows an object before regraft takes it over.
    ///
    /// # Errors
    /// The first object that cannot be read, or that `access` does not allow to write.
    pub async fn read_existing(
        &self,
        access: Access,
        objects: &[(KindVersion, ObjectKey)],
    ) -> Result<Vec<Object>, ApplyFailure> {
        let connection = self.link.connection();
        let connection = connection.map_err(|error| failure(None, &error))?;
        let reads = stream::iter(objects)
            .map(|(kind, key)| async {
                match read(&connection, kind, key).await {
                    Err(Error::NoSuchKind { .. }) => Ok(None),
                    Err(error) if error.is_not_found() => Ok(None),
                    other => other.map_err(|error| failure(Some(key.clone()), &error)),
                }
            })
            .buffered(MAX_STAGE_IN_FLIGHT);
        let found: Vec<Option<Object>> = access::within(access, reads.try_collect()).await?;
        Ok(found.into_iter().flatten().collect())
    }
}

async fn read(
    connection: &Connection,
    kind: &KindVersion,
    key: &ObjectKey,
) -> Result<Option<Object>, Error> {
    let resource = connection.discovery.find(connection, kind).await?;
    if access::refusal(key, resource.scope).is_some() {
        // The apply reports the refusal, and writes nothing to this object.
        return Ok(None);
    }
    let (path, subject) = (request::object_path(&resource, key)?, key.to_string());
    let mut live = connection.get(&path, &subject).await?;
    if access::user().is_some() {
        // Reads use the member's own user. A dry run proves the right of the application's service account.
        let request = request::merge(&path, FIELD_MANAGER, &json!({}), Effect::DryRun)?;
        connection.call(Verb::DryRun, &subject, request).await?;
    }
    trim::owned(&mut live);
    if let Some(metadata) = live.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
        metadata.remove("resourceVersion");
    }
    if let Some(fields) = live.as_object_mut() {
        fields.remove("status");
    }
    Ok(Some(Object(live)))
}
