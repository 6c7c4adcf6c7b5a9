//! Real Flux or real Argo CD as plain processes, and members of regraft beside them.
//!
//! ```text
//! Site ─┬─ ControlPlane
//!       ├─ Controllers   the deployer's programs, with their default settings or tuned
//!       │   └─ Client    a person's requests to the deployer, and the webhook of a forge
//!       └─ GitServer     any number of repositories behind one password
//! ```
//!
//! Expected flow: [`isolation`] -> [`Site::start`] -> push, [`Client::deploy`] -> [`Site::start_healer`] -> [`forbidden_writes`].

pub mod argocd;
mod client;
mod controllers;
mod delivery;
pub mod flux;
pub mod isolation;
mod member;
mod remote;
mod rights;
mod site;

use std::fmt::{self, Display, Formatter};

pub use self::client::{Client, Folder};
pub use self::controllers::Controllers;
pub use self::member::{
    GIT_PASSWORD, GIT_USER, git_server, healing, policy, start_configured, start_member,
    write_policies,
};
pub use self::remote::Remote;
pub use self::rights::{User, forbidden_writes};
pub use self::site::{Repository, Site, deployment, image};

/// The tool that applies Git to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Deployer {
    /// Flux's source-, kustomize- and helm-controller
    Flux,
    /// Argo CD's repo server, application controller and ApplicationSet controller
    #[value(name = "argocd")]
    ArgoCd,
}

impl Deployer {
    /// The namespace of its objects.
    #[must_use]
    pub fn namespace(self) -> &'static str {
        match self {
            Self::Flux => "flux-system",
            Self::ArgoCd => "argocd",
        }
    }
}

impl Display for Deployer {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Flux => "Flux",
            Self::ArgoCd => "Argo CD",
        })
    }
}
