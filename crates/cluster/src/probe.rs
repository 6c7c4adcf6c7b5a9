//! Tries a cluster once, for a member that may have no work there.

use crate::agent::Agents;
use crate::connection::{Connection, KubeconfigSource};
use crate::error::Error;
use crate::route::Source;
use std::sync::Arc;

/// The way to a cluster, without a connection.
pub struct Prober(Source);

impl Prober {
    /// By the credentials in a kubeconfig.
    pub fn direct(kubeconfig: KubeconfigSource) -> Self {
        Self(Source::Kubeconfig(kubeconfig))
    }

    /// Through the agent named `agent`, which may see only `namespace` if one is given.
    pub fn through((agents, agent): (&Agents, &str), namespace: Option<String>) -> Self {
        Self(Source::Agent {
            agents: agents.clone(),
            name: agent.to_owned(),
            namespace,
        })
    }

    /// Connects as a [`crate::Cluster`] does, and lists one pod. It watches nothing, and writes nothing.
    ///
    /// # Errors
    /// Why that failed, without credentials.
    pub async fn probe(&self) -> Result<(), String> {
        let listed = self.list_pod().await;
        listed.map_err(|error| self.0.explain(&error))
    }

    async fn list_pod(&self) -> Result<(), Error> {
        let traffic = Arc::default();
        let (connection, _) = Connection::open(&self.0, &traffic).await?;
        let path = if connection.reach.is_narrow() {
            format!(
                "/api/v1/namespaces/{}/pods?limit=1",
                connection.reach.home()
            )
        } else {
            "/api/v1/pods?limit=1".to_owned()
        };
        connection.get(&path, "pods").await.map(drop)
    }
}
