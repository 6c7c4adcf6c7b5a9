//! Why regraft must leave a target alone: it is misconfigured or suspended, or Git or the cluster is not seen whole.

use super::Look;
use crate::Engine;
use crate::effect::Effect;
use crate::intent::Intent;
use crate::observed::{ObservedCluster, Sight};
use crate::source::Tracked;
use regraft_model::finding::SyncState;
use regraft_model::sources::FETCHING;
use regraft_model::{Application, ClusterName, Revision, TargetKey, Timestamp};
use regraft_state::command::Command;
use regraft_state::record::ClusterIdentity;

/// Reason of what is Blocked because another cluster answers under its name.
pub(super) const CLUSTER_CHANGED: &str = "ClusterChanged";

impl Engine {
    /// Why a target must be left alone now.
    pub(super) fn not_to_be_touched(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        effects: &mut Vec<Effect>,
    ) -> Option<Look> {
        let application = self.application(&target.application)?;
        let misplaced = self.misplaced(target, application);
        if let Some(look) = misplaced.or_else(|| self.suspended(target, application)) {
            return Some(look);
        }
        let stranger = self.not_recognised(now, target, effects);
        let application = self.application(&target.application)?;
        match stranger {
            Some(look) => Some(self.with_missing_folder(look, application)),
            None => self.not_seen_whole(target, application),
        }
    }

    /// The cluster of a target, if its operations may go on. They need none of the application's files.
    pub(super) fn operable(&self, target: &TargetKey) -> Option<&ObservedCluster> {
        let is_paused = match self.application(&target.application) {
            Some(application) => self.suspended(target, application).is_some(),
            None => self.suspension_of(&target.application).is_some(),
        };
        let is_ambiguous = self.configured_in(&target.application).len() > 1
            || self.ambiguous_cluster(&target.cluster).is_some();
        let observed = self.observed.get(&target.cluster)?;
        let known = self.view.clusters.get(&target.cluster)?;
        let is_known = matches!(&observed.sight, Sight::Clear { uid } if *uid == known.uid)
            && self.same_cluster(known).is_none();
        let inventory = observed
            .inventories
            .as_ref()?
            .get(target.application.as_str());
        let installation = self.view.installation.as_ref();
        let is_ours = inventory.is_none_or(|it| Some(&it.installation) == installation);
        (!is_paused && !is_ambiguous && is_known && is_ours).then_some(observed)
    }

    /// What is wrong in Git is told while the cluster is away, too: nobody has to wait for it to correct that.
    fn with_missing_folder(&self, mut look: Look, application: &Application) -> Look {
        let head = self.view.heads.get(&application.repository);
        let tracked = self.tracked.get(&application.repository);
        if let (Some(head), Some(tracked)) = (head, tracked)
            && tracked.revision() == Some(&head.revision)
            && tracked.tree(application).is_none()
        {
            let missing = self.path_missing(tracked, application);
            look.sync.message = format!("{}; {missing}", look.sync.message);
        }
        look
    }

    /// That an application has no folder at the head, and what to do about it: somebody may have moved it as well as
    /// removed it.
    fn path_missing(&self, tracked: &Tracked, application: &Application) -> String {
        let path = &application.path;
        let revision = tracked.revision();
        let missing = || {
            let revision = revision.map_or("the head", Revision::short);
            format!("there is no folder `{path}` at {revision}")
        };
        // Something else may stand there. The reader's own advice is its last sentence.
        let told = self.unreadable_files.get(&application.name);
        let told = told.filter(|(at, _)| Some(at) == revision);
        let told = told.map(|(_, told)| told.rsplit_once(". ").map_or(&**told, |(what, _)| what));
        let what = told.map_or_else(missing, str::to_owned);
        let mut folders = tracked.snapshot.iter().flat_map(|it| it.trees.keys());
        let like = folders.find(|it| it.eq_ignore_ascii_case(path));
        let hint = like.map_or_else(String::new, |like| format!(" (there is `{like}`)"));
        format!(
            "{what}{hint}; nothing is deleted: correct `spec.path` in {}, or remove the Application there",
            application.location
        )
    }

    /// Why the configuration says nothing of a target that could be followed.
    fn misplaced(&self, target: &TargetKey, application: &Application) -> Option<Look> {
        let repositories = self.configured_in(&target.application);
        if repositories.len() > 1 {
            let named: Vec<_> = repositories.iter().map(|name| name.as_str()).collect();
            let message = format!(
                "{} is configured in the repositories {}: give one of them another name",
                target.application,
                named.join(" and ")
            );
            return Some(Look::of(
                SyncState::Blocked,
                "AmbiguousApplication",
                message,
            ));
        }
        if !application.clusters.contains(&target.cluster) {
            let message = format!(
                "{} is not for {} any more",
                target.application, target.cluster
            );
            return Some(Look::of(SyncState::Unknown, "Leaving", message));
        }
        self.ambiguous_cluster(&target.cluster)
            .map(|message| Look::of(SyncState::Blocked, "AmbiguousCluster", message))
    }

    /// Why nobody knows which cluster a name is for.
    pub(super) fn ambiguous_cluster(&self, cluster: &ClusterName) -> Option<String> {
        let named = self.credentials_of(cluster);
        let told =
            |(credentials, repository)| format!("`{credentials}` in the repository {repository}");
        let told: Vec<_> = named.into_iter().map(told).collect();
        (told.len() > 1).then(|| {
            format!(
                "{cluster} has the credentials {}: give one of them another name, or both the same credentials",
                told.join(" and ")
            )
        })
    }

    /// Who suspended a target: Git for the application or the cluster, or a person.
    fn suspended(&self, target: &TargetKey, application: &Application) -> Option<Look> {
        let suspended =
            |reason: &str, message: &str| Some(Look::of(SyncState::Suspended, reason, message));
        if application.suspend {
            return suspended("SuspendedInGit", "spec.suspend is true");
        }
        let cluster_paused = self.fleets().any(|fleet| {
            fleet
                .clusters
                .get(&target.cluster)
                .is_some_and(|spec| spec.suspend)
        });
        if cluster_paused {
            return suspended("ClusterSuspended", "its Cluster has spec.suspend true");
        }
        let suspension = self.suspension_of(&target.application)?;
        suspended("Suspended", &suspension)
    }

    /// Why it is not sure that the cluster registered under this name answers. One seen for the first time is
    /// registered.
    fn not_recognised(
        &mut self,
        now: Timestamp,
        target: &TargetKey,
        effects: &mut Vec<Effect>,
    ) -> Option<Look> {
        let unknown =
            |reason: &str, message: String| Some(Look::of(SyncState::Unknown, reason, message));
        let sight = self
            .observed
            .get(&target.cluster)
            .map(|observed| observed.sight.clone());
        let uid = match sight.unwrap_or_default() {
            Sight::Unknown => {
                return unknown("Connecting", format!("connecting {}", target.cluster));
            }
            Sight::Lost { reason } => {
                return Some(Look::of(SyncState::Unreachable, "Unreachable", reason));
            }
            Sight::Clear { uid } => uid,
        };
        match self.view.clusters.get(&target.cluster) {
            None => {
                let cluster = target.cluster.clone();
                let command = Command::RegisterCluster {
                    cluster: cluster.clone(),
                    uid,
                };
                self.propose(now, Intent::Cluster(cluster.clone()), command, effects);
                unknown(
                    "Registering",
                    format!("{cluster} is seen for the first time"),
                )
            }
            Some(known) if known.uid == uid => {
                let other = self.same_cluster(known)?;
                let message = format!(
                    "{} is the cluster that is registered as {other}: one cluster has one name; if it was renamed, \
                     `regraft forget-cluster {other}`",
                    target.cluster
                );
                Some(Look::of(SyncState::Blocked, "SameCluster", message))
            }
            Some(known) => {
                let message = format!(
                    "{} had kube-system UID {}, now it has {uid}: another cluster answers; if it was made \
                     anew, `regraft forget-cluster {}`",
                    target.cluster, known.uid, target.cluster
                );
                Some(Look::of(SyncState::Blocked, CLUSTER_CHANGED, message))
            }
        }
    }

    /// The name under which a cluster was registered before it was under this one.
    fn same_cluster(&self, known: &ClusterIdentity) -> Option<&ClusterName> {
        let order = |it: &ClusterIdentity| (it.since, it.cluster.clone());
        let mut all = self.view.clusters.values();
        let before = all.find(|it| it.uid == known.uid && order(it) < order(known))?;
        Some(&before.cluster)
    }

    /// Whether what runs in a target, and what should, can be seen now.
    pub(super) fn is_seen(&self, target: &TargetKey) -> bool {
        let Some(application) = self.application(&target.application) else {
            return false;
        };
        let known = self.view.clusters.get(&target.cluster);
        let sight = self
            .observed
            .get(&target.cluster)
            .map(|observed| &observed.sight);
        match (sight, known) {
            (Some(Sight::Clear { uid }), Some(known)) if *uid == known.uid => {
                self.not_seen_whole(target, application).is_none()
            }
            _ => false,
        }
    }

    /// Why what is known of Git or the cluster is not complete. Missing is never empty.
    pub(super) fn not_seen_whole(
        &self,
        target: &TargetKey,
        application: &Application,
    ) -> Option<Look> {
        let unknown =
            |reason: &str, message: String| Some(Look::of(SyncState::Unknown, reason, message));
        let head = self.view.heads.get(&application.repository);
        let tracked = self.tracked.get(&application.repository);
        let (Some(head), Some(tracked)) = (head, tracked) else {
            return unknown(
                "RevisionNotRead",
                "no head of its branch is known".to_owned(),
            );
        };
        if tracked.revision() != Some(&head.revision) {
            let why = tracked
                .unreadable
                .clone()
                .unwrap_or_else(|| "it is being read".to_owned());
            return unknown(
                "RevisionNotRead",
                format!("{}: {why}", head.revision.short()),
            );
        }
        let Some(tree) = tracked.tree(application) else {
            let message = self.path_missing(tracked, application);
            return Some(Look::of(SyncState::Blocked, "PathMissing", message));
        };
        if let Some((revision, reason)) = self.unreadable_files.get(&target.application) {
            let message = format!("{} at {}: {reason}", application.path, revision.short());
            // The reason is the text of the build's problems. A running download needs no person.
            if reason.contains(&format!(": {FETCHING}: ")) {
                return unknown("NotReadYet", message);
            }
            return Some(Look::of(SyncState::Blocked, "SourceUnreadable", message));
        }
        let (Some(rendered), Some(observed)) =
            (self.rendered.of(target), self.observed.get(&target.cluster))
        else {
            return unknown("NotReadYet", "its files are being read".to_owned());
        };
        if rendered.tree != *tree || *rendered.application != *application {
            return unknown("NotReadYet", "its files are being read".to_owned());
        }
        let mut kinds = rendered.kinds.clone();
        kinds.extend(self.inventory_kinds(target));
        let hidden = observed.hidden(&kinds)?;
        unknown(
            hidden.reason,
            format!("{}: {}", target.cluster, hidden.message),
        )
    }
}
