//! Reads Git, and assigns its targets to members.

mod assign;
mod branches;
mod discovered;
mod fitness;
mod lead;
mod neighbours;
mod reading;
mod remote;
mod renderings;
mod source;

pub use lead::SILENT_MS;

pub(crate) use lead::Leader;
pub(crate) use neighbours::Others;
pub(crate) use renderings::TargetBuild;
pub(crate) use source::{InGit, Rendered, TrackedBranch};

use crate::{MemberState, TrackedRepository};
use regraft_diff::health::Rules;
use regraft_model::boundary::Duty;
use regraft_model::config::MetricsSpec;
use regraft_model::git::ReadError;
use regraft_model::proposal::BranchTemplate;
use regraft_model::{
    Application, ApplicationName, BranchName, ClusterName, Fleet, RepositoryName, Revision,
    Seconds, TreeId,
};
use renderings::Renderings;
use source::Effective;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

/// Intervals that a metrics source may lag before its values are stale.
const MAX_LAG_INTERVALS: u64 = 3;
/// Extra time for the query itself.
const QUERY_TIME: Seconds = Seconds(10);

/// What this member has read from Git: heads, configurations and rendered applications.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    repositories: Vec<TrackedRepository>,
    pub(crate) tracked: BTreeMap<RepositoryName, TrackedBranch>,
    pub(crate) effective: BTreeMap<RepositoryName, Effective>,
    pub(crate) rendered: Renderings,
    /// Why an application's files cannot be read, and at which revision. `tracked` has the errors of whole branches.
    pub(crate) unreadable_files: BTreeMap<ApplicationName, (Revision, ReadError)>,
    /// The applications whose reads wait for room. Unreadable ones come last, so that they keep no other from its turn.
    unread: BTreeSet<(bool, ApplicationName)>,
    /// The applications whose reads are under way.
    reading: BTreeSet<ApplicationName>,
    /// The applications whose claims are not fully known. One pass over the targets shares them.
    uncertain: OnceCell<BTreeSet<ApplicationName>>,
    pub(crate) alongside: regraft_alongside::Settings,
    /// The applications of other tools, and whether `effective` still lacks them.
    discovered: Vec<Application>,
    has_new_applications: bool,
    /// Their repositories, without the configured ones.
    found: BTreeMap<RepositoryName, regraft_model::deployer::Remote>,
}

impl Sources {
    pub(crate) fn new(repositories: Vec<TrackedRepository>) -> Self {
        let names = repositories
            .iter()
            .map(|repository| repository.name.clone());
        Self {
            tracked: names.map(|name| (name, TrackedBranch::default())).collect(),
            repositories,
            ..Self::default()
        }
    }

    /// The configured repositories, and those of other tools that this member may read.
    pub(crate) fn repositories(&self) -> &[TrackedRepository] {
        &self.repositories
    }

    /// A former leader polls no more, so only a probe shows that its last poll's error is over.
    pub(crate) fn forget_failed_poll(&mut self, state: &MemberState, repository: &RepositoryName) {
        let is_over = !state.is_leader() && self.at_head(state, repository).is_some();
        if let Some(tracked) = self.tracked.get_mut(repository).filter(|_| is_over) {
            tracked.unreadable = None;
        }
    }

    /// Polls the chosen repositories at the next chance.
    pub(crate) fn poll_now(&mut self, is_chosen: impl Fn(&RepositoryName) -> bool) {
        for (_, tracked) in self.tracked.iter_mut().filter(|(name, _)| is_chosen(name)) {
            tracked.polled_at = None;
        }
    }

    /// Whether the last attempt to read failed for no repository and no application.
    pub(crate) fn are_readable(&self) -> bool {
        let is_read = |tracked: &TrackedBranch| tracked.unreadable.is_none();
        self.unreadable_files.is_empty() && self.tracked.values().all(is_read)
    }

    /// The application's tree at the recorded head, when that is read and the application is built.
    pub(crate) fn head_tree(
        &self,
        state: &MemberState,
        application: &Application,
    ) -> Option<TreeId> {
        self.at_head(state, &application.repository)?
            .tree(application)
            .cloned()
    }

    /// Whether the build of an application has not ended, and is not slow yet.
    pub(crate) fn awaits_quick_build(&self, name: &ApplicationName) -> bool {
        let tracked = |application: &Application| self.tracked.get(&application.repository);
        let tracked = self.application(name).and_then(tracked);
        tracked.is_some_and(|tracked| tracked.slow_at.is_some() && tracked.is_building(name))
    }

    /// The repositories that configure an application. More than one is an error that needs a person.
    pub(crate) fn configured_in(&self, name: &ApplicationName) -> Vec<&RepositoryName> {
        let known = self.effective.iter();
        known
            .filter(|(_, effective)| effective.fleet.applications.contains_key(name))
            .map(|(repository, _)| repository)
            .collect()
    }

    /// Whether an application of this name may still own the objects with its label. Those of a removed repository own none.
    fn holds(&self, state: &MemberState, name: &str) -> bool {
        let name = ApplicationName::from(name);
        let recorded = &state.configurations;
        let all_read = self
            .configured()
            .all(|repository| recorded.contains_key(repository));
        let is_in = |fleet: &Fleet| fleet.applications.contains_key(&name);
        !all_read
            || recorded.values().any(|recorded| is_in(&recorded.fleet))
            || self.fleets().any(is_in)
            || state.retiring.contains_key(&name)
    }

    /// The application as it is configured now, in whichever repository.
    pub(crate) fn application(&self, name: &ApplicationName) -> Option<&Application> {
        self.fleets().find_map(|fleet| fleet.applications.get(name))
    }

    /// The repositories of the member's configuration.
    fn configured(&self) -> impl Iterator<Item = &RepositoryName> {
        self.tracked
            .keys()
            .filter(|name| !self.found.contains_key(*name))
    }

    pub(crate) fn fleets(&self) -> impl Iterator<Item = &Fleet> {
        self.effective.values().map(|effective| &*effective.fleet)
    }

    /// The credentials that repositories name for a cluster, each with the first repository that does.
    pub(crate) fn credentials_of<'a>(
        &'a self,
        cluster: &'a ClusterName,
    ) -> BTreeMap<&'a str, &'a RepositoryName> {
        let mut named = BTreeMap::new();
        for (repository, effective) in &self.effective {
            if let Some(credentials) = source::credentials_of(&effective.fleet, cluster) {
                named.entry(credentials).or_insert(repository);
            }
        }
        named
    }

    /// The template for the branches of a repository's proposals.
    pub(crate) fn branch_template(&self, repository: &RepositoryName) -> BranchTemplate {
        let mut all = self.repositories.iter();
        all.find(|tracked| tracked.name == *repository)
            .map(|tracked| tracked.branch_template.clone())
            .unwrap_or_default()
    }

    /// The web pages of a repository.
    pub(crate) fn git_host(&self, repository: &RepositoryName) -> Option<&regraft_remedy::GitHost> {
        let mut all = self.repositories.iter();
        all.find(|tracked| tracked.name == *repository)?
            .git_host
            .as_ref()
    }

    fn branch_of(&self, repository: &RepositoryName) -> BranchName {
        let known = self
            .repositories
            .iter()
            .find(|tracked| tracked.name == *repository);
        known
            .map(|tracked| tracked.branch.clone())
            .unwrap_or_default()
    }

    pub(crate) fn metrics_of(&self, cluster: &ClusterName) -> MetricsSpec {
        let mut specs = self
            .fleets()
            .filter_map(|fleet| fleet.clusters.get(cluster));
        specs
            .next()
            .map(|spec| spec.metrics.clone())
            .unwrap_or_default()
    }

    /// How old the newest metrics of a cluster may be.
    pub(crate) fn patience(&self, cluster: &ClusterName) -> Seconds {
        let interval = self.metrics_of(cluster).interval;
        Seconds(interval.0.saturating_mul(MAX_LAG_INTERVALS) + QUERY_TIME.0)
    }

    /// The health rules of a repository.
    pub(crate) fn rules(&self, repository: &RepositoryName) -> Rules {
        let effective = self.effective.get(repository);
        effective
            .map(|effective| effective.rules.clone())
            .unwrap_or_default()
    }

    /// The error if repositories give a cluster different credentials.
    pub(crate) fn ambiguous_cluster(&self, cluster: &ClusterName) -> Option<String> {
        let named = self.credentials_of(cluster);
        let described =
            |(credentials, repository)| format!("`{credentials}` in the repository {repository}");
        let described: Vec<_> = named.into_iter().map(described).collect();
        (described.len() > 1).then(|| {
            format!(
                "{cluster} is defined with different credentials ({}); rename one of the Clusters, or give both the same credentials",
                described.join(" and ")
            )
        })
    }

    pub(crate) fn is_configuration_broken(&self, repository: &RepositoryName) -> bool {
        !self
            .tracked
            .get(repository)
            .is_some_and(TrackedBranch::is_valid)
    }

    /// The application that manages the nodes of each cluster. If two have the duty, neither does.
    pub(crate) fn keepers(&self) -> BTreeMap<ClusterName, Option<ApplicationName>> {
        let mut keepers = BTreeMap::new();
        let all = self.fleets().flat_map(|fleet| fleet.applications.values());
        for application in
            all.filter(|application| application.policy.duties.contains(&Duty::Nodes))
        {
            for cluster in &application.clusters {
                let keeper = keepers
                    .entry(cluster.clone())
                    .and_modify(|keeper| *keeper = None);
                keeper.or_insert_with(|| Some(application.name.clone()));
            }
        }
        keepers
    }
}
