//! Keeps one writer for each cluster that this member mirrors.

use super::obstacles::Obstacles;
use super::picture::Picture;
use super::writer::Writer;
use regraft_cluster::Agents;
use regraft_config::ClusterAccess;
use regraft_model::id::ClusterName;
use regraft_model::time::Timestamp;
use regraft_process::clock;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Counts a request to a cluster by its result, `done` or `failed`.
pub type Count = Arc<dyn Fn(&ClusterName, &str) + Send + Sync>;

/// The writers of one member. They end when this is dropped.
pub struct Writers {
    clusters: Vec<ClusterAccess>,
    agents: Agents,
    count: Count,
    /// By the name of the credentials. A writer ends when its sender is dropped.
    pictures: BTreeMap<ClusterName, watch::Sender<Arc<Picture>>>,
    tasks: JoinSet<()>,
    /// They outlive a writer, so that a duty that comes back repeats no warning.
    obstacles: BTreeMap<ClusterName, Arc<Obstacles>>,
    proof: watch::Sender<Option<Timestamp>>,
}

/// Whether a proof of the majority still allows writes.
pub fn is_fresh(proof: Option<Timestamp>) -> bool {
    proof.is_some_and(|at| clock::now().millis_since(at) <= regraft_state::CONFIRMED_MS)
}

impl Writers {
    /// No writer runs until it gets a picture.
    pub fn new(clusters: Vec<ClusterAccess>, agents: Agents, count: Count) -> Self {
        Self {
            clusters,
            agents,
            count,
            pictures: BTreeMap::new(),
            tasks: JoinSet::new(),
            obstacles: BTreeMap::new(),
            proof: watch::Sender::new(None),
        }
    }

    /// Sets the time of the proof that the published pictures rest on.
    pub fn set_proof(&self, proof: Option<Timestamp>) {
        self.proof.send_replace(proof);
    }

    /// Whether the same state would give another picture now.
    pub fn has_expired_picture(&self, now: Timestamp) -> bool {
        let mut pictures = self.pictures.values();
        pictures.any(|picture| picture.borrow().expires_at.is_some_and(|at| at <= now))
    }

    /// Gives each cluster's writer its picture, and ends the writers that get none.
    pub fn publish(&mut self, pictures: BTreeMap<ClusterName, Picture>) {
        while self.tasks.try_join_next().is_some() {}
        self.pictures
            .retain(|name, writer| pictures.contains_key(name) && !writer.is_closed());
        for (name, picture) in pictures {
            match self.pictures.get(&name) {
                Some(writer) if **writer.borrow() == picture => {}
                Some(writer) => drop(writer.send_replace(Arc::new(picture))),
                None => self.start(name, picture),
            }
        }
    }

    fn start(&mut self, name: ClusterName, picture: Picture) {
        let Some(access) = self.clusters.iter().find(|access| access.name == name) else {
            return;
        };
        let (sender, pictures) = watch::channel(Arc::new(picture));
        let writer = Writer {
            access: access.clone(),
            agents: self.agents.clone(),
            count: Arc::clone(&self.count),
            pictures,
            proof: self.proof.subscribe(),
            obstacles: Arc::clone(self.obstacles.entry(name.clone()).or_default()),
        };
        self.tasks.spawn(writer.run());
        self.pictures.insert(name, sender);
    }
}
