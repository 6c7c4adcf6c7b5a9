//! Follows the state for `regraft-mirror`, and adds commits and links to its pictures.

mod commits;
use super::clusters::Configured;
use super::documents;
use super::live::Follower;
use super::member::Member;
use commits::Commits;
use futures::FutureExt as _;
use regraft_config::ClusterAccess;
use regraft_mirror::{Facts, Links, Me, Writers, is_fresh};
use regraft_model::id::{ClusterName, IncidentId};
use regraft_model::incident::Phase;
use regraft_process::clock;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The pause between two looks at the state is this many times as long as a look, within the bounds below. So a large
/// fleet that changes all the time costs a small part of a core.
const REST_FACTOR: u32 = 20;
const REST_MIN: Duration = Duration::from_millis(250);
/// Well below the time for which a proof counts.
const REST_MAX: Duration = Duration::from_secs(1);
/// Pause before the state is read again after a failure.
const AGAIN_PERIOD: Duration = Duration::from_secs(5);

/// The writers of this member, and the inputs of their pictures besides the state.
struct Mirrors {
    member: Arc<Member>,
    writers: Writers,
    commits: Commits,
    /// Open incidents whose proposal may still get a pull request.
    unlinked: Vec<IncidentId>,
    led: bool,
}

/// Runs until it is dropped. It starts over when the clusters with `mirror: true` change.
pub(super) async fn run(member: Arc<Member>) {
    let mut configured = member.clusters.configured();
    loop {
        let clusters = with_mirror(&configured.borrow());
        tokio::select! {
            () = keep(Arc::clone(&member), clusters.clone()), if !clusters.is_empty() => {}
            _ = configured.wait_for(|configured| with_mirror(configured) != clusters) => {}
        }
    }
}

fn with_mirror(configured: &Configured) -> Vec<ClusterAccess> {
    configured
        .values()
        .filter(|access| access.mirror)
        .cloned()
        .collect()
}

async fn keep(member: Arc<Member>, clusters: Vec<ClusterAccess>) {
    let mirrored: BTreeSet<ClusterName> = clusters.iter().map(|it| it.name.clone()).collect();
    let mut follower = follow(&member).await;
    let mut mirrors = Mirrors::new(member, clusters);
    let mut is_behind = true;
    loop {
        let began = clock::instant();
        // Before the look: the state that it sees is then at least as new as the proof.
        let proof = mirrors.member.confirmed_at();
        is_behind |= follower.changed().now_or_never().is_some() || mirrors.has_news();
        if is_behind && is_fresh(proof) {
            mirrors.look(&follower, &mirrored).await;
            is_behind = false;
        }
        mirrors.writers.set_proof(proof.filter(|_| !is_behind));
        clock::pause((began.elapsed() * REST_FACTOR).clamp(REST_MIN, REST_MAX)).await;
    }
}

async fn follow(member: &Member) -> Follower {
    loop {
        match member.follow() {
            Ok(follower) => return follower,
            Err(error) => {
                tracing::error!(%error, "cannot read the replicated state to update the status resources")
            }
        }
        clock::pause(AGAIN_PERIOD).await;
    }
}

impl Mirrors {
    fn new(member: Arc<Member>, clusters: Vec<ClusterAccess>) -> Self {
        let agents = member.clusters.agents();
        let metrics = member.metrics.clone();
        let count = move |cluster: &ClusterName, result: &str| metrics.mirrored(cluster, result);
        Self {
            writers: Writers::new(clusters, agents.clone(), Arc::new(count)),
            member,
            commits: Commits::default(),
            unlinked: Vec::new(),
            led: false,
        }
    }

    /// Whether a picture may have changed although the state's view has not.
    fn has_news(&self) -> bool {
        let mut unlinked = self.unlinked.iter();
        let now = clock::now();
        self.led != self.member.leads()
            || self.writers.has_expired_picture(now)
            || self.commits.is_due(now)
            || unlinked.any(|id| self.pull_request(id).is_some())
    }

    async fn look(&mut self, follower: &Follower, mirrored: &BTreeSet<ClusterName>) {
        self.led = self.member.leads();
        let me = Me {
            id: self.member.config.member,
            leads: self.led,
        };
        // In a large fleet both steps compute for too long to run on the runtime's threads.
        let (follower, mirrored) = (follower.clone(), mirrored.clone());
        let facts = move || follower.read(|view| Facts::of(view, me, &mirrored));
        let Ok(mut facts) = tokio::task::spawn_blocking(facts).await else {
            return;
        };
        self.commits.fill(&self.member, &mut facts.incidents).await;
        let links = self.links(&facts);
        let pictures = move || facts.pictures(&links, clock::now());
        if let Ok(pictures) = tokio::task::spawn_blocking(pictures).await {
            self.writers.publish(pictures);
        }
    }

    fn links(&mut self, facts: &Facts) -> BTreeMap<IncidentId, Links> {
        let mut all = BTreeMap::new();
        self.unlinked.clear();
        for (id, document) in &facts.incidents {
            let links = Links {
                dashboard: self.member.config.dashboard.link(id),
                pull_request: self.pull_request(id),
            };
            let is_proposed = document.incident.phase == Phase::Proposed;
            if is_proposed && links.pull_request.is_none() {
                self.unlinked.push(id.clone());
            }
            all.insert(id.clone(), links);
        }
        all
    }

    fn pull_request(&self, incident: &IncidentId) -> Option<String> {
        Some(documents::pull_request(&self.member, incident)?.url)
    }
}
