//! Reads what a new release has to know: what the server serves, and whether somebody installed the application before.
//!
//! Guarantees: it writes nothing, and reads only the labels of Helm's records, which hold passwords.
//! Errors: an object that cannot be read fails the inspection, because its absence would run the install hooks. Helm's records
//! are optional: a member may lack the right to list Secrets.

use crate::connection::Connection;
use crate::error::{Error, chain};
use crate::traffic::{MAX_STAGE_IN_FLIGHT, Verb};
use crate::{Cluster, former, release, request};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use regraft_model::release::{
    Capabilities, InspectRequest, Inspection, Predecessor, PredecessorQuery,
};
use regraft_model::{Object, ObjectKey};
use serde_json::Value;
use std::collections::BTreeMap;

/// Flux stores a release in the namespace of its HelmRelease, which this label of each object names.
const FLUX_NAMESPACE_LABEL: &str = "helm.toolkit.fluxcd.io/namespace";

impl Cluster {
    /// Answers what a new release has to know.
    ///
    /// # Errors
    /// The error chain of a request that failed.
    pub async fn inspect(&self, request: &InspectRequest) -> Result<Inspection, String> {
        let inspection = async { inspect(&*self.link.connection()?, request).await };
        inspection.await.map_err(|error: Error| chain(&error))
    }
}

async fn inspect(connection: &Connection, request: &InspectRequest) -> Result<Inspection, Error> {
    let version = connection.get("/version", "the server's version").await?;
    let version = version["gitVersion"].as_str().unwrap_or_default();
    let capabilities = Capabilities {
        version: version.to_owned(),
        apis: connection.discovery.current_apis(connection).await?,
    };
    let predecessor = match &request.predecessor {
        Some(query) => predecessor(connection, query).await?,
        None => None,
    };
    Ok(Inspection {
        capabilities,
        predecessor,
    })
}

async fn predecessor(
    connection: &Connection,
    query: &PredecessorQuery,
) -> Result<Option<Predecessor>, Error> {
    let mut objects = read(connection, &query.witnesses).await?;
    let witness = objects.values().flatten().next();
    let annotation = |key: &str| witness.and_then(|it| it.annotation(key));
    let name = annotation("meta.helm.sh/release-name").unwrap_or(&query.name);
    let namespace = annotation("meta.helm.sh/release-namespace").unwrap_or(&query.namespace);
    let mut helm_revision = stored_revision(connection, namespace, name).await?;
    if helm_revision.is_none()
        && let Some(namespace) = witness.and_then(|it| it.label(FLUX_NAMESPACE_LABEL))
    {
        helm_revision = stored_revision(connection, namespace, name).await?;
    }
    if !query.name.is_empty() {
        let former = former::revision(connection, &query.namespace, &query.name).await?;
        helm_revision = helm_revision.max(former);
    }
    if witness.is_none() && helm_revision.is_none() {
        return Ok(None);
    }
    objects.extend(read(connection, &query.others).await?);
    Ok(Some(Predecessor {
        helm_revision,
        objects,
    }))
}

async fn read(
    connection: &Connection,
    keys: &[(ObjectKey, String)],
) -> Result<BTreeMap<ObjectKey, Option<Object>>, Error> {
    let reads = keys.iter().map(|(key, version)| async move {
        let live = release::find(connection, key, version).await?;
        let live = live.map(|(_, live)| live);
        let live = live.filter(|it| it.text("/metadata/deletionTimestamp").is_empty());
        Ok::<_, Error>((key.clone(), live))
    });
    let reads: Vec<_> = reads.collect();
    let reads = stream::iter(reads).buffered(MAX_STAGE_IN_FLIGHT);
    reads.try_collect().await
}

/// The newest revision of an installed release, from the Secrets in which Helm stores it.
async fn stored_revision(
    connection: &Connection,
    namespace: &str,
    name: &str,
) -> Result<Option<u32>, Error> {
    let path = format!(
        "/api/v1/namespaces/{}/secrets?labelSelector={}",
        request::escaped(namespace),
        request::escaped(&format!("owner=helm,name={name}"))
    );
    let list = list_if_allowed(connection, &path, "Helm's releases").await?;
    Ok(installed_revision(&list))
}

/// The metadata of a list; null if the server refuses it.
pub(crate) async fn list_if_allowed(
    connection: &Connection,
    path: &str,
    subject: &str,
) -> Result<Value, Error> {
    let request = request::list_metadata(path, subject)?;
    match connection.call(Verb::List, subject, request).await {
        Err(Error::Refused { status, .. }) if matches!(status.code, 400 | 403 | 404) => {
            Ok(Value::Null)
        }
        other => other,
    }
}

/// None if the install never succeeded, or the release was uninstalled with `--keep-history`.
fn installed_revision(list: &Value) -> Option<u32> {
    let records = list["items"].as_array()?.iter().filter_map(|item| {
        let labels = &item["metadata"]["labels"];
        let revision: u32 = labels["version"].as_str()?.parse().ok()?;
        Some((revision, labels["status"].as_str()?))
    });
    let records: BTreeMap<u32, &str> = records.collect();
    let mut statuses = records.values().rev();
    let last_settled =
        statuses.find(|it| matches!(**it, "deployed" | "superseded" | "uninstalled"));
    let newest = records.keys().next_back().copied();
    newest.filter(|_| last_settled.is_some_and(|it| *it != "uninstalled"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_release_is_installed_from_its_first_success_until_its_uninstall() {
        let check = |statuses: &[&str]| {
            let items = statuses.iter().zip(9..).map(|(status, revision): (_, u32)| {
                json!({"metadata": {"labels": {"version": revision.to_string(), "status": status}}})
            });
            installed_revision(&json!({"items": items.collect::<Vec<_>>()}))
        };
        assert_eq!(check(&[]), None);
        assert_eq!(check(&["failed"]), None);
        assert_eq!(check(&["superseded", "deployed"]), Some(10));
        assert_eq!(check(&["deployed", "failed"]), Some(10));
        assert_eq!(check(&["superseded", "uninstalled"]), None);
    }
}
