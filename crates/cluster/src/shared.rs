//! A Secret that several members share, and that the first of them fills.

use crate::connection::KubeconfigSource;
use crate::error::Error;
use crate::route::{Answers, Route};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::PostParams;
use std::collections::BTreeMap;
use std::time::Duration;

/// Time for reading and filling.
const DONE_WITHIN: Duration = Duration::from_secs(10);

/// A Secret that exists, and may be empty. It takes the rights `get` and `update`.
#[derive(Clone, Debug)]
pub struct SharedSecret {
    /// The way to its cluster.
    pub kubeconfig: KubeconfigSource,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl SharedSecret {
    /// Its texts by key. An empty Secret gets `first`, unless somebody else is quicker: then it gives theirs.
    ///
    /// # Errors
    /// When the API server does not answer, or refuses.
    pub async fn read_or_fill(
        &self,
        first: BTreeMap<String, String>,
    ) -> Result<BTreeMap<String, String>, Error> {
        let done = tokio::time::timeout(DONE_WITHIN, self.exchange(first)).await;
        let secret = done.map_err(|_| Error::TimedOut {
            verb: "get",
            subject: self.subject(),
            after_s: DONE_WITHIN.as_secs(),
        })??;
        let text = |(key, ByteString(bytes))| (key, String::from_utf8_lossy(&bytes).into_owned());
        Ok(secret.data.into_iter().flatten().map(text).collect())
    }

    async fn exchange(&self, first: BTreeMap<String, String>) -> Result<Secret, Error> {
        let route = Route::direct(&self.kubeconfig, Answers::Unpacked).await?;
        let api: Api<Secret> = Api::namespaced(route.client, &self.namespace);
        let failed = |verb| move |error| Error::request(verb, self.subject(), error);
        let mut secret = api.get(&self.name).await.map_err(failed("get"))?;
        if first.is_empty() || secret.data.as_ref().is_some_and(|data| !data.is_empty()) {
            return Ok(secret);
        }
        secret.string_data = Some(first);
        // It carries the version that was read, so the server takes one writer only.
        let written = api
            .replace(&self.name, &PostParams::default(), &secret)
            .await;
        match written.map_err(failed("update")) {
            Err(error) if error.is_conflict() => api.get(&self.name).await.map_err(failed("get")),
            written => written,
        }
    }

    fn subject(&self) -> String {
        format!("Secret {}/{}", self.namespace, self.name)
    }
}
