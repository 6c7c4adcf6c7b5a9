//! The history of an application, its gate, and the fleet's bad versions.

use super::permit::{Subject, permit};
use super::refusal::Refusal;
use super::{act, read};
use crate::serve::member::Member;
use crate::serve::releases::{self, Commits};
use crate::serve::rights::Rights;
use regraft_api::{Awaited, GateDocument, GateQuery, HistoryDocument, Releases};
use regraft_model::finding::SyncState;
use regraft_model::git::Relation;
use regraft_model::history::ReleaseVerdict;
use regraft_model::version::{BadVersion, Version};
use regraft_model::{ApplicationName, ClusterName, IncidentId, Revision, TargetKey, TreeId};
use regraft_state::command::Command;
use regraft_state::compat::Feature;
use regraft_state::view::View;
use regraft_wire::admin::v1 as wire;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

/// Time for Git in one answer. Argo Rollouts waits ten seconds by default.
const GIT_BOUND: Duration = Duration::from_secs(5);
/// As Git shortens an id.
const MIN_REVISION_CHARS: usize = 7;

/// The part of an application that a person may see.
pub(in crate::serve) struct Visible {
    name: ApplicationName,
    /// The versions that run in each cluster.
    running: BTreeMap<ClusterName, Vec<Version>>,
    /// Without those that Git suspends.
    active: Vec<ClusterName>,
    head: Option<Revision>,
    obstacles: BTreeMap<ClusterName, String>,
    blind_spots: BTreeMap<ClusterName, String>,
    /// The inputs that open incidents suspect.
    suspects: BTreeMap<TreeId, IncidentId>,
    bad_versions: Vec<BadVersion>,
}

impl Visible {
    pub(in crate::serve) fn of(view: &View, name: &ApplicationName) -> Option<Self> {
        let application = view.application(name)?;
        let versions = |cluster| {
            Some(
                view.statuses
                    .get(&TargetKey::new(name, cluster))?
                    .release
                    .as_ref()?
                    .versions
                    .clone(),
            )
        };
        let running = BTreeMap::from_iter(
            application
                .clusters
                .iter()
                .map(|cluster| (cluster.clone(), versions(cluster).unwrap_or_default())),
        );
        let used = BTreeSet::from_iter(running.values().flatten());
        let concerns = |mark: &&BadVersion| {
            mark.origin
                .as_ref()
                .is_some_and(|origin| origin.application == *name)
                || used.iter().any(|version| version.is_related(&mark.version))
        };
        let obstacle = |cluster: &ClusterName| {
            let sync = &view.statuses.get(&TargetKey::new(name, cluster))?.sync;
            (sync.state != SyncState::Synced).then(|| (cluster.clone(), sync.message.clone()))
        };
        let blind_spot = |cluster: &ClusterName| {
            let status = view.statuses.get(&TargetKey::new(name, cluster))?;
            let lost = status.blind_spots.first().map(|spot| spot.message.as_str());
            Some((
                cluster.clone(),
                lost.or(status.missed_failure())?.to_owned(),
            ))
        };
        Some(Self {
            name: name.clone(),
            blind_spots: running.keys().filter_map(blind_spot).collect(),
            obstacles: running.keys().filter_map(obstacle).collect(),
            suspects: view
                .open_incidents(name)
                .flat_map(|incident| {
                    let blamed = incident.blamed().into_iter();
                    blamed.map(|tree| (tree, incident.id.clone()))
                })
                .collect(),
            active: view.active_clusters(application).cloned().collect(),
            head: view
                .heads
                .get(&application.repository)
                .map(|head| head.revision.clone()),
            bad_versions: view
                .bad_versions
                .values()
                .filter(concerns)
                .cloned()
                .collect(),
            running,
        })
    }

    pub(super) async fn read(
        member: &Member,
        rights: &Rights,
        name: &str,
        consistency: i32,
    ) -> Result<Self, Refusal> {
        let view = read::fresh(member, rights, consistency).await?;
        match Self::of(&view, &name.into()) {
            Some(visible) => Ok(visible),
            None => Err(read::no_application(member, &view, name).await),
        }
    }

    /// If Git is too slow, a release has no author, and only the changes that the state records.
    pub(super) async fn history(self, member: &Member) -> Result<HistoryDocument, Refusal> {
        let mut releases = releases::read(
            member,
            &self.name,
            &Vec::from_iter(self.running.into_keys()),
        )?;
        releases.blind_spots = self.blind_spots;
        if let Some(commits) = Commits::of(member, &self.name).await {
            let from_git = async {
                let _ = commits.explain(&mut releases).await;
                commits.describe_changes(&mut releases).await;
            };
            let _ = timeout(GIT_BOUND, from_git).await;
        }
        Ok(HistoryDocument {
            application: self.name,
            releases: releases.documents(),
            bad_versions: self.bad_versions,
        })
    }

    pub(super) async fn gate(
        mut self,
        member: &Member,
        query: &GateQuery,
    ) -> Result<GateDocument, Refusal> {
        act::require(member, Feature::History)?;
        self.check(query)?;
        let clusters = if query.clusters.is_empty() {
            &self.active
        } else {
            &query.clusters
        };
        let mut releases = releases::read(member, &self.name, clusters)?;
        releases.obstacles = std::mem::take(&mut self.obstacles);
        releases.blind_spots = std::mem::take(&mut self.blind_spots);
        for (cluster, own) in &mut releases.clusters {
            if let Some((newest, versions)) = own.first_mut().zip(self.running.remove(cluster)) {
                if let Some(id) = self.suspects.get(&newest.tree) {
                    releases.suspicions.insert(cluster.clone(), id.clone());
                    newest.result = ReleaseVerdict::Pending;
                }
                // The status is a moment older, and may be that of the release before.
                let is_current = newest
                    .changes
                    .iter()
                    .all(|change| versions.contains(&change.to));
                newest
                    .versions
                    .extend(versions.into_iter().filter(|_| is_current));
            }
        }
        let awaited = if query.revision.is_empty() {
            Awaited::Version
        } else {
            let found = timeout(
                GIT_BOUND,
                self.find_commit(member, &query.revision, &mut releases),
            )
            .await;
            found
                .unwrap_or_else(
                    |_| Err("regraft is still looking for the commit in Git".to_owned()),
                )
                .unwrap_or_else(Awaited::Unknown)
        };
        let answer = query.answer(&awaited, &releases);
        let has_arrived = answer.clusters.iter().all(|gate| gate.verdict.is_some());
        if has_arrived || query.version.is_empty() {
            return Ok(answer);
        }
        // Without an answer from Git the gate is pending all the same, and only its reason is less exact.
        let hides = timeout(GIT_BOUND, self.has_hidden_versions(member)).await;
        releases.has_hidden_versions = hides.is_ok_and(|hides| hides == Some(true));
        Ok(query.answer(&awaited, &releases))
    }

    /// None if this member cannot read the application's files.
    async fn has_hidden_versions(&self, member: &Member) -> Option<bool> {
        let head = self.head.clone()?;
        let commits = Commits::of(member, &self.name).await?;
        let files = commits
            .git
            .files(head, commits.application.clone())
            .await
            .ok()?;
        Some(!files.secret_references.is_empty())
    }

    fn check(&self, query: &GateQuery) -> Result<(), Refusal> {
        if let Some(unknown) = query
            .clusters
            .iter()
            .find(|cluster| !self.running.contains_key(cluster))
        {
            let known = self.running.keys().map(ClusterName::as_str);
            return Err(Refusal::unknown(
                "cluster",
                unknown.as_str(),
                known,
                format!("choose one of the clusters of {}", self.name),
            ));
        }
        // A name such as HEAD may still mean the commit before a push, and would pass on its verdict.
        let is_id = query.revision.len() >= MIN_REVISION_CHARS
            && query.revision.bytes().all(|byte| byte.is_ascii_hexdigit());
        match (query.revision.is_empty(), query.version.is_empty()) {
            (true, false) if query.version.contains(':') => Ok(()),
            // Another image may already run with that tag.
            (true, false) => Err(Refusal::invalid(
                "the version does not include the name of an image or chart",
                "write it as NAME:TAG, such as web:1.4.2",
            )),
            (false, true) if is_id => Ok(()),
            (false, true) => Err(Refusal::invalid(
                "the revision is not a commit hash",
                "pass the output of `git rev-parse HEAD`",
            )),
            _ => Err(Refusal::invalid(
                "a gate waits for either a revision or a version",
                "specify exactly one of them",
            )),
        }
    }

    async fn find_commit(
        &self,
        member: &Member,
        revision: &str,
        releases: &mut Releases,
    ) -> Result<Awaited, String> {
        let read = Commits::of(member, &self.name).await.zip(self.head.clone());
        let (commits, head) = read.ok_or("regraft does not read the application's repository; use --version instead of --revision")?;
        let named = commits
            .git
            .resolve(revision.to_lowercase(), head)
            .await?
            .revision;
        let own = commits
            .git
            .own_commit(&commits.application, &named)
            .await?
            .map(|commit| commit.revision);
        // A release without its commit matches nothing, and the gate goes on waiting.
        let _ = commits.explain(releases).await;
        let clone = commits.git.reader();
        let descends = |from: &Revision, to: &Revision| {
            matches!(
                tokio::task::block_in_place(|| clone.relation(from, to)),
                Ok(Relation::Descends)
            )
        };
        let all = || releases.clusters.values().flatten();
        let own = match own {
            Some(own) if all().any(|release| *releases.commit_of(release) == own) => own,
            // A merge commit may have brought its files, or they may be very old.
            own => {
                let tree = commits
                    .git
                    .files(named.clone(), commits.application.clone())
                    .await?
                    .id;
                let same = all().find(|release| {
                    release.tree == tree && (own.is_none() || descends(&named, &release.revision))
                });
                same.map(|release| releases.commit_of(release).clone())
                    .or(own)
                    .unwrap_or(named)
            }
        };
        let ahead = releases.clusters.iter().filter(|(_, all)| {
            all.first()
                .and_then(|newest| releases.commits.get(newest.credited()))
                .is_some_and(|commit| descends(&own, &commit.revision))
        });
        let ahead = ahead.map(|(cluster, _)| cluster.clone()).collect();
        Ok(Awaited::Commit(own, ahead))
    }
}

pub(super) async fn gate(
    member: &Member,
    rights: &Rights,
    request: wire::GateRequest,
) -> Result<wire::Document, Refusal> {
    let visible = Visible::read(
        member,
        rights,
        &request.application,
        wire::Consistency::Linearizable.into(),
    )
    .await?;
    let query = GateQuery {
        application: request.application.into(),
        revision: request.revision,
        version: request.version,
        clusters: request.clusters.into_iter().map(Into::into).collect(),
        requires_traffic: request.requires_traffic,
    };
    read::document(member, &visible.gate(member, &query).await?)
}

/// A mark protects all teams, so only the team in whose application the version failed may clear it.
pub(super) async fn clear_version(
    member: &Member,
    rights: &Rights,
    request: wire::ClearVersionRequest,
) -> Result<wire::Accepted, Refusal> {
    if rights.team_names().is_empty() {
        permit(member, rights, Subject::Fleet)?;
    }
    let view = read::fresh(member, rights, wire::Consistency::Linearizable.into()).await?;
    let mut marks = Vec::from_iter(
        view.bad_versions
            .values()
            .filter(|mark| mark.version.is_meant_by(&request.version)),
    );
    if let Some(&exact) = marks
        .iter()
        .find(|mark| mark.version.to_string() == request.version)
    {
        marks = vec![exact];
    }
    let mark = match marks[..] {
        [mark] => mark,
        [] => {
            return Err(Refusal::not_found(
                format!("`{}` is not marked as bad", request.version),
                "see `regraft bad-versions`",
            ));
        }
        [one, other, ..] => {
            return Err(Refusal::invalid(
                format!(
                    "the version is ambiguous: it matches {} and {}",
                    one.version, other.version
                ),
                "use the full name, as `regraft bad-versions` prints it",
            ));
        }
    };
    let actor = permit(
        member,
        rights,
        mark.origin.as_ref().map_or(Subject::Fleet, |origin| {
            Subject::Application(origin.application.as_str())
        }),
    )?;
    let command = Command::ClearVersion {
        version: mark.version.clone(),
        reason: act::reason(request.reason)?,
    };
    act::propose(
        member,
        &actor,
        &command,
        format!("{} is no longer marked as bad", mark.version),
    )
    .await
}
