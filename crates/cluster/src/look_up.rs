//! Reads for people: whole objects, the events of a namespace, and regraft's own rights. They need only the right to list.

use crate::Cluster;
use crate::error::Error;
use crate::request::{self, Effect, escaped, object_path};
use crate::traffic::Verb;
use regraft_model::object::FIELD_MANAGER;
use regraft_model::{Object, ObjectKey};
use serde_json::{Value, json};

/// Events in one answer.
const PAGE_SIZE: usize = 500;
/// Pages of one namespace. Kubernetes keeps an event for an hour.
const MAX_PAGES: usize = 10;

impl Cluster {
    /// An object as the API server has it; none if it or its kind does not exist.
    ///
    /// # Errors
    /// The cluster is not connected, or refuses.
    pub async fn live_object(&self, key: &ObjectKey) -> Result<Option<Object>, Error> {
        let connection = self.link.connection()?;
        let Some(resource) = connection.discovery.in_any_version(&key.group, &key.kind) else {
            return Ok(None);
        };
        let path = object_path(&resource, key)?;
        let (collection, _) = path.rsplit_once('/').unwrap_or_default();
        let path = format!(
            "{collection}?fieldSelector=metadata.name%3D{}",
            escaped(&key.name)
        );
        let mut list = connection.get(&path, &key.to_string()).await?;
        Ok(take_items(&mut list).pop().map(|mut object| {
            // The items of a list lack these.
            object.0["apiVersion"] = json!(resource.api.api_version);
            object.0["kind"] = json!(resource.api.kind);
            object
        }))
    }

    /// Passes each object of a kind in all namespaces to `take`; none if the server lacks the kind.
    ///
    /// # Errors
    /// The cluster is not connected, or refuses.
    pub async fn each_object(
        &self,
        group: &str,
        kind: &str,
        take: impl FnMut(Object),
    ) -> Result<(), Error> {
        crate::reader::each_object(&*self.link.connection()?, (group, kind), take).await
    }

    /// Whether regraft may use a verb on a resource in a namespace, as `kubectl auth can-i VERB RESOURCE.GROUP/SUBRESOURCE` says.
    ///
    /// # Errors
    /// The cluster is not connected, or refuses the question.
    pub async fn can(&self, verb: &str, resource: &str, namespace: &str) -> Result<bool, Error> {
        let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        let (resource, group) = resource.split_once('.').unwrap_or((resource, ""));
        let review = json!({
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {
                "verb": verb, "group": group, "resource": resource, "subresource": subresource, "namespace": namespace,
            }},
        });
        let path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
        let request = request::create(path, FIELD_MANAGER, &review, Effect::Write)?;
        let answer = self
            .link
            .connection()?
            .call(Verb::Get, "its own permissions", request)
            .await?;
        Ok(answer["status"]["allowed"] == true)
    }

    /// The events of a namespace, at most 5,000.
    ///
    /// # Errors
    /// The cluster is not connected, or refuses.
    pub async fn events_in(&self, namespace: &str) -> Result<Vec<Object>, Error> {
        let connection = self.link.connection()?;
        let (namespace, mut events, mut next) = (escaped(namespace), Vec::new(), String::new());
        for _ in 0..MAX_PAGES {
            let path =
                format!("/api/v1/namespaces/{namespace}/events?limit={PAGE_SIZE}&continue={next}");
            let mut page = connection.get(&path, "events").await?;
            events.extend(take_items(&mut page));
            next = escaped(page["metadata"]["continue"].as_str().unwrap_or_default());
            if next.is_empty() {
                break;
            }
        }
        Ok(events)
    }
}

pub(crate) fn take_items(list: &mut Value) -> Vec<Object> {
    match list.get_mut("items").map(Value::take) {
        Some(Value::Array(items)) => items
            .into_iter()
            .filter(Value::is_object)
            .map(Object)
            .collect(),
        _ => Vec::new(),
    }
}
