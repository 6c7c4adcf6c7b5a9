//! What the API server says about the objects of an incident.

use anyhow::Result;
use serde_json::Value;

use crate::world::World;

impl World<'_> {
    /// The objects of the namespace. `api` is `/api/v1` or `/apis/GROUP/VERSION`.
    pub(crate) fn objects(&self, api: &str, resource: &str) -> Result<Vec<Value>> {
        let path = format!("{api}/namespaces/{}/{resource}", self.namespace);
        Ok(items(self.api.get(&path)?["items"].take()))
    }

    pub(crate) fn nodes(&self) -> Result<Vec<Value>> {
        Ok(items(self.api.get("/api/v1/nodes")?["items"].take()))
    }

    /// The pods of the namespace, with those that are on their way out.
    pub(crate) fn all_pods(&self) -> Result<Vec<Value>> {
        // From the cache of the API server, which costs less.
        self.objects("/api/v1", "pods?resourceVersion=0")
    }

    /// The pods of a server that stay.
    pub(crate) fn pods_of(&self, server: &str) -> Result<Vec<Value>> {
        let mut pods = self.all_pods()?;
        pods.retain(|pod| is_of(pod, server) && stays(pod));
        Ok(pods)
    }

    /// The Deployment or StatefulSet of this name.
    pub(crate) fn workload(&self, name: &str) -> Result<Value> {
        let place = format!("/apis/apps/v1/namespaces/{}", self.namespace);
        let deployment = self.api.get(&format!("{place}/deployments/{name}"));
        match deployment {
            Ok(found) => Ok(found),
            Err(_) => Ok(self.api.get(&format!("{place}/statefulsets/{name}"))?),
        }
    }

    /// Ready addresses behind a Service.
    pub(crate) fn ready_addresses(&self, service: &str) -> Result<usize> {
        let own = format!("endpointslices?labelSelector=kubernetes.io%2Fservice-name%3D{service}");
        let slices = self.objects("/apis/discovery.k8s.io/v1", &own)?;
        let endpoints = slices.iter().flat_map(|slice| list(&slice["endpoints"]));
        Ok(endpoints
            .filter(|endpoint| endpoint["conditions"]["ready"] == true)
            .count())
    }

    /// Remembers which pods there are.
    pub(crate) fn remember_pods(&mut self) -> Result<()> {
        let pods = self.all_pods()?;
        let pods = pods.iter().filter(|pod| stays(pod));
        let named = pods.map(|pod| (name(pod).to_owned(), uid(pod).to_owned()));
        self.first_pods = named.collect();
        Ok(())
    }

    /// What the kubelet says about the containers that wait or have ended.
    pub(crate) fn last_words(&self) -> Result<String> {
        let mut lines = Vec::new();
        for pod in &self.all_pods()? {
            for status in containers(pod) {
                let states = [
                    &status["state"]["waiting"],
                    &status["lastState"]["terminated"],
                ];
                let states = states.into_iter().filter(|state| !state.is_null());
                lines.extend(states.map(|state| format!("{}: {state}", name(pod))));
            }
        }
        Ok(lines.join("\n"))
    }
}

pub(crate) fn items(list: Value) -> Vec<Value> {
    match list {
        Value::Array(items) => items,
        _ => Vec::new(),
    }
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

pub(crate) fn uid(object: &Value) -> &str {
    object["metadata"]["uid"].as_str().unwrap_or_default()
}

/// The statuses of a pod's containers.
pub(crate) fn containers(pod: &Value) -> &[Value] {
    list(&pod["status"]["containerStatuses"])
}

pub(crate) fn is_of(pod: &Value, server: &str) -> bool {
    pod["metadata"]["labels"]["app"] == server
}

/// Whether nobody has deleted it.
pub(crate) fn stays(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_null()
}

/// Whether a pod or a node serves.
pub(crate) fn is_ready(object: &Value) -> bool {
    has_condition(object, "Ready", "True")
}

pub(crate) fn has_condition(object: &Value, kind: &str, status: &str) -> bool {
    let mut conditions = list(&object["status"]["conditions"]).iter();
    conditions.any(|condition| condition["type"] == kind && condition["status"] == status)
}
