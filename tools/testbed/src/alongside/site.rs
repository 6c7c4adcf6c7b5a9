//! A team's set-up before regraft comes: a cluster of simulated nodes, its deployer, and a Git server.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};

use super::{Client, Controllers, Deployer, Remote, User, argocd, delivery, member};
use crate::controlplane::{ControlPlane, StartOptions};
use crate::error::Error;
use crate::fleet::list;
use crate::git::{Author, BareRepository, GitServer, WorkClone};
use crate::installation::Installation;

/// A member leads itself within a second; the rest is for a busy machine.
const LEADER_BOUND: Duration = Duration::from_secs(60);

/// Dropping it ends all its servers.
#[derive(Debug)]
pub struct Site {
    controllers: Controllers,
    /// The cluster.
    pub plane: ControlPlane,
    /// A second cluster that the deployer deploys to.
    pub remote: Option<Remote>,
    /// The URLs that the next member may download from.
    pub sources: Vec<String>,
    git: GitServer,
    dir: PathBuf,
}

/// A repository on the site's Git server.
#[derive(Debug)]
pub struct Repository {
    /// Its address, without credentials.
    pub url: String,
    /// The server's copy.
    pub bare: BareRepository,
    /// A person's clone.
    pub person: WorkClone,
    client: Client,
}

impl Site {
    /// Starts everything below `dir`.
    ///
    /// # Errors
    /// See [`ControlPlane::start`] and [`Controllers::start`].
    pub fn start(dir: &Path, deployer: Deployer) -> Result<Self, Error> {
        let plane = ControlPlane::start(dir, &StartOptions::named("production"))?;
        Ok(Self {
            controllers: Controllers::start(dir, &plane, deployer)?,
            plane,
            remote: None,
            sources: Vec::new(),
            git: member::git_server(dir)?,
            dir: dir.to_path_buf(),
        })
    }

    /// Starts the deployer's optional parts: the hydrator and a plugin of Argo CD.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` if one does not start.
    pub fn start_extensions(&mut self) -> Result<(), Error> {
        match self.client().deployer() {
            Deployer::ArgoCd => argocd::install_extensions(&mut self.controllers),
            Deployer::Flux => Ok(()),
        }
    }

    /// Starts Argo Rollouts and Flagger. Their logs are beside the deployer's.
    ///
    /// # Errors
    /// `Machine` without a network namespace; `Ended` or `TimedOut` if one does not start.
    pub fn start_progressive_delivery(&mut self) -> Result<(), Error> {
        delivery::install(&mut self.controllers, &self.plane)
    }

    /// Sends a person's requests to the deployer.
    #[must_use]
    pub fn client(&self) -> &Client {
        self.controllers.client()
    }

    /// Adds a repository with a README.
    ///
    /// # Errors
    /// When git fails.
    pub fn add_repository(&self, name: &str) -> Result<Repository, Error> {
        let file = format!("{name}.git");
        let bare = BareRepository::create(&self.git.repository().path().with_file_name(&file))?;
        let person = bare.clone_to(&self.dir.join("clones").join(name), &Author::named("Alice"))?;
        person.write("README.md", &format!("# {name}\n"))?;
        person.commit("Add a README")?;
        person.push()?;
        Ok(Repository {
            url: format!("{}/{file}", self.git.origin()),
            bare,
            person,
            client: self.client().clone(),
        })
    }

    /// Starts a member with `alongside: {}` and read rights, and waits until it answers.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` if it does not.
    pub fn start_observer(&self, policies: &str) -> Result<Installation, Error> {
        member::write_policies(&self.dir.join(User::Observer.name()), policies)?;
        self.start_member(
            User::Observer.name(),
            User::Observer,
            json!({"policyFile": member::POLICY_FILE}),
        )
    }

    /// Starts a member with Git credentials, these `rules` and this policy file, and waits until it answers.
    ///
    /// # Errors
    /// `Ended` or `TimedOut` if it does not.
    pub fn start_healer(&self, rules: &Value, policies: &str) -> Result<Installation, Error> {
        self.start_healer_in(User::Healer.name(), rules, policies)
    }

    /// The same in a folder of this name, for a second installation.
    ///
    /// # Errors
    /// As [`Self::start_healer`].
    pub fn start_healer_in(
        &self,
        folder: &str,
        rules: &Value,
        policies: &str,
    ) -> Result<Installation, Error> {
        member::write_policies(&self.dir.join(folder), policies)?;
        let mut alongside = member::healing(&self.git, rules);
        // A play that needs the right to delete pods grants it.
        alongside["allow"] = json!(["refresh", "terminate", "deletePod"]);
        self.start_member(folder, User::Healer, alongside)
    }

    /// A probe for [`wait`](crate::wait): whether all pods of a [`deployment`] are ready and run this tag.
    ///
    /// # Errors
    /// The pods that run instead.
    pub fn runs(&self, namespace: &str, name: &str, tag: &str) -> Result<(), String> {
        let path = format!("/api/v1/namespaces/{namespace}/pods?labelSelector=app%3D{name}");
        let pods = self
            .plane
            .api()
            .get(&path)
            .map_err(|error| error.to_string())?;
        let containers = list(&pods["items"]).map(|pod| &pod["status"]["containerStatuses"][0]);
        let containers: Vec<&Value> = containers.collect();
        let is_right =
            |status: &&Value| status["ready"] == true && status["image"] == image(name, tag);
        let runs = !containers.is_empty() && containers.iter().all(is_right);
        runs.then_some(())
            .ok_or_else(|| json!(containers).to_string())
    }

    fn start_member(
        &self,
        folder: &str,
        user: User,
        mut alongside: Value,
    ) -> Result<Installation, Error> {
        let access =
            |plane: &ControlPlane| (plane.name().to_owned(), plane.kubeconfig_of(user.name()));
        let mut clusters = BTreeMap::from([access(&self.plane)]);
        if let Some(remote) = &self.remote {
            clusters.extend([access(&remote.plane)]);

            alongside["destinations"][&remote.destination] = json!(remote.plane.name());
        }
        let mut started =
            member::start_member(&self.dir.join(folder), clusters, &alongside, &self.sources)?;
        started.wait_leader(LEADER_BOUND)?;
        Ok(started)
    }
}

impl Repository {
    /// Commits and pushes the person's changes, and announces the push to the deployer. Gives the commit.
    ///
    /// # Errors
    /// When git or the API server fails.
    pub fn publish(&self, message: &str) -> Result<String, Error> {
        let commit = self.person.publish(message)?;
        self.client.announce_push(&self.url)?;
        Ok(commit)
    }
}

/// The image of a [`deployment`]. Simulated pods fail with tags such as `crash` and `slow`.
#[must_use]
pub fn image(name: &str, tag: &str) -> String {
    format!("registry.example.com/{name}:{tag}")
}

/// The manifest of a Deployment with one pod.
#[must_use]
pub fn deployment(name: &str, tag: &str) -> String {
    let image = image(name, tag);
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
spec:
  replicas: 1
  selector:
    matchLabels:
      app: {name}
  template:
    metadata:
      labels:
        app: {name}
    spec:
      containers:
        - name: main
          image: {image}
"
    )
}
