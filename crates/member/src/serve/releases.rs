//! Reads the releases of an application from the state, and their commits from Git.

use super::git::Git;
use super::member::Member;
use regraft_api::{CommitDocument, Releases};
use regraft_model::history::Release;
use regraft_model::{Application, ApplicationName, ClusterName, Revision, TargetKey};
use regraft_state::record::Head;
use regraft_state::store::ReadError;
use regraft_state::{history, view};
use std::collections::BTreeSet;

/// An application with the clone that holds its commits.
pub(super) struct Commits {
    pub(super) application: Application,
    pub(super) git: Git,
    head: Option<Head>,
}

pub(super) fn read(
    member: &Member,
    name: &ApplicationName,
    clusters: &[ClusterName],
) -> Result<Releases, ReadError> {
    let clusters = member.replica.read(|read| {
        let of = |cluster: &ClusterName| {
            Ok((
                cluster.clone(),
                history::releases(read, &TargetKey::new(name, cluster))?,
            ))
        };
        clusters.iter().map(of).collect::<Result<_, ReadError>>()
    })??;
    Ok(Releases {
        clusters,
        ..Releases::default()
    })
}

impl Commits {
    /// None if this member does not read the application's repository.
    pub(super) async fn of(member: &Member, name: &ApplicationName) -> Option<Self> {
        let application = member.engine.applications(vec![name.clone()]).await.pop()?;
        let head = member
            .replica
            .read(|read| view::head(read, &application.repository));
        Some(Self {
            git: member.git.get(&application.repository)?,
            head: head.ok().and_then(Result::ok).flatten(),
            application,
        })
    }

    pub(super) async fn own(&self, at: &Revision) -> Option<CommitDocument> {
        self.git.own_commit(&self.application, at).await.ok()?
    }

    /// Adds what each release changed since the one before it, the newest first. A release that Git cannot explain keeps
    /// the description that the state has.
    pub(super) async fn describe_changes(&self, releases: &mut Releases) {
        let mut pairs = Vec::new();
        for (cluster, own) in &releases.clusters {
            let is_here = |release: &Release| release.repository == self.application.repository;
            for (release, previous) in own.iter().zip(own.iter().skip(1)) {
                if is_here(release) && is_here(previous) {
                    let revisions = [previous.revision.clone(), release.revision.clone()];
                    pairs.push((release.at, (cluster.clone(), release.number), revisions));
                }
            }
        }
        pairs.sort();
        for (_, key, revisions) in pairs.into_iter().rev() {
            if let Ok(changes) = self.git.release_changes(&self.application, revisions).await {
                releases.changes.insert(key, changes);
            }
        }
    }

    /// Adds the commits of releases, the newest first. Returns the first error, after it has tried all.
    pub(super) async fn explain(&self, releases: &mut Releases) -> Result<(), String> {
        let mut outcome = Ok(());
        for own in releases.clusters.values_mut() {
            outcome = outcome.and(self.follow_rewrites(own).await);
        }
        let all = releases
            .clusters
            .values()
            .flatten()
            .filter(|release| release.repository == self.application.repository);
        let all = BTreeSet::from_iter(all.map(|release| (release.at, release.credited().clone())));
        for (_, revision) in all.into_iter().rev() {
            let found = self.git.own_commit(&self.application, &revision).await;
            outcome = outcome.and(found.map(|commit| {
                releases
                    .commits
                    .extend(commit.map(|commit| (revision, commit)))
            }));
        }
        outcome
    }

    /// Gives the releases of one cluster the commits that have their files since a force push, so that their verdicts follow.
    /// A release that no commit has any more keeps its old one.
    async fn follow_rewrites(&self, newest_first: &mut [Release]) -> Result<(), String> {
        let Some(head) = self
            .head
            .as_ref()
            .filter(|head| head.rewritten_at.is_some())
        else {
            return Ok(());
        };
        // A revert has the files of an earlier release, so each search starts at the release after it.
        let mut start = head.revision.clone();
        for release in newest_first {
            if release.repository != self.application.repository {
                continue;
            }
            let recorded = (release.revision.clone(), Some(release.tree.clone()));
            let found = self
                .git
                .on_branch(&self.application, recorded, &head.revision, &start);
            let Some(revision) = found.await? else {
                continue;
            };
            if revision != release.revision
                && let Some(blame) = &mut release.blame
            {
                blame.commit = None;
            }
            start.clone_from(&revision);
            release.revision = revision;
        }
        Ok(())
    }
}
