//! Tries a cluster on a connection of its own, whether or not this member works there.

use super::{Clusters, named, place_of};
use regraft_cluster::Prober;
use regraft_config::Way;

impl Clusters {
    /// Tries the cluster that has these credentials in the member's configuration.
    pub(in crate::serve) async fn probe(&self, credentials: &str) -> Result<(), String> {
        let access = self.access(credentials).ok_or_else(|| {
            format!("its configuration has no cluster credentials named `{credentials}`")
        })?;
        let prober = match access.way.clone() {
            Way::Kubeconfig(kubeconfig) => Prober::direct(kubeconfig),
            Way::Agent(namespace) => {
                Prober::through((&self.agents, access.name.as_str()), namespace)
            }
        };
        let outcome = prober.probe().await;
        outcome.map_err(|reason| named(&place_of(&access).server, &reason))
    }
}
