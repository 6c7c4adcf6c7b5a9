//! The remote's branches, and what a member's push meets there.

use super::BRANCH;
use super::store::{Author, Store, StoredCommit, Tree};
use crate::plant::PlantedBug;
use regraft_model::git::{
    CommitOutcome, CommitRequest, INSTALLATION_TRAILER, PLAN_TRAILER, Removal, RemovalOutcome,
};
use regraft_model::id::{BranchName, Fence, IncidentId, MemberId};
use regraft_model::source::Revision;
use std::collections::BTreeMap;

/// Name and content of everything the remote has.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remote {
    pub(crate) store: Store,
    pub(crate) branches: BTreeMap<BranchName, Revision>,
    /// Every tip the tracked branch ever had, oldest first.
    pub(crate) tips: Vec<Revision>,
}

/// A push under way: built on what the member saw, and on its way to the remote.
#[derive(Clone, Debug)]
pub(crate) struct Push {
    pub(crate) member: MemberId,
    pub(crate) life: u64,
    pub(crate) incident: IncidentId,
    pub(crate) lock: Option<Fence>,
    pub(crate) request: CommitRequest,
    /// The tip the member saw in the advertisement.
    pub(crate) advertised: Option<Revision>,
    /// Whether the lock was live in the trio's state when the runner began: ground truth for the checker.
    pub(crate) fence_was_live: bool,
    /// When it left the member, which cannot call it back.
    pub(crate) sent_at: i64,
}

/// What became of a push at the remote.
#[derive(Clone, Debug)]
pub(crate) enum Landing {
    Accepted {
        revision: Revision,
        tip_before: Option<Revision>,
    },
    Refused {
        tip: Option<Revision>,
    },
    Broken(String),
}

impl Remote {
    pub(crate) fn tip(&self) -> Option<&Revision> {
        self.branches.get(&BranchName::from(BRANCH))
    }

    /// Moves the tracked branch, as people do.
    pub(crate) fn set_tip(&mut self, revision: Revision) {
        self.tips.push(revision.clone());
        self.branches.insert(BRANCH.into(), revision);
    }

    /// Commits on the tracked branch as a person.
    pub(crate) fn commit_by_person(&mut self, files: Tree, message: &str, at: i64) -> Revision {
        let parent = self.tip().cloned();
        let revision = self
            .store
            .commit(parent, files, Author::Person, message.to_owned(), at);
        self.set_tip(revision.clone());
        revision
    }

    pub(crate) fn tip_files(&self) -> Tree {
        self.tip()
            .and_then(|tip| self.store.get(tip))
            .map(|commit| (*commit.files).clone())
            .unwrap_or_default()
    }

    /// What the runner finds before it pushes: the commit is there already, the parent is not the tip, or neither.
    pub(crate) fn before_push(
        &self,
        request: &CommitRequest,
        plant: Option<PlantedBug>,
    ) -> Option<CommitOutcome> {
        let tip = self.tip()?;
        if plant != Some(PlantedBug::NoTrailerCheck)
            && let Some(found) = self.ours(tip, request)
        {
            return Some(CommitOutcome::AlreadyThere(found.revision.clone()));
        }
        if *tip == request.parent {
            return match request.push_to == request.branch {
                true => self.edited_proposal(request),
                false => self.before_proposal(request),
            };
        }
        // The planted repo leaves the check to libgit2, which only asks for a fast-forward.
        if plant == Some(PlantedBug::TipResetUnnoticed) && self.store.descends(&request.parent, tip)
        {
            return None;
        }
        Some(CommitOutcome::Lost { tip: tip.clone() })
    }

    /// Refuses the push of a proposal that a person has committed to.
    fn edited_proposal(&self, request: &CommitRequest) -> Option<CommitOutcome> {
        let tip = self
            .store
            .get(self.branches.get(request.replaces.as_ref()?)?)?;
        let reason = "a person is editing the proposal".to_owned();
        (tip.author != Author::Regraft).then_some(CommitOutcome::Refused { reason })
    }

    /// What stands on a proposal's branch: the same is there already, or what a person made of it; an older version of ours
    /// is replaced.
    fn before_proposal(&self, request: &CommitRequest) -> Option<CommitOutcome> {
        let tip = self.branches.get(&request.push_to)?;
        let found = self.ours(tip, request)?;
        let files = self.store.edited(&request.parent, &request.edits).ok();
        let is_same = found.parent.as_ref() == Some(&request.parent)
            && files.is_some_and(|files| files == *found.files);
        (is_same || found.revision != *tip)
            .then(|| CommitOutcome::AlreadyThere(found.revision.clone()))
    }

    /// The commit that carries a request's key.
    fn ours(&self, tip: &Revision, request: &CommitRequest) -> Option<&StoredCommit> {
        let mut line = self.store.line(tip);
        let key = (
            Some(request.key.clone()),
            Some(request.installation.clone()),
        );
        line.by_ref()
            .take_while(|commit| commit.revision != request.search_from)
            .find(|commit| {
                let carries = (
                    commit.trailer(PLAN_TRAILER),
                    commit.trailer(INSTALLATION_TRAILER),
                );
                carries == key
            })
    }

    /// Removes a proposal's branch from where it was seen, unless a person committed to it.
    pub(crate) fn remove(
        &mut self,
        removal: &Removal,
        plant: Option<PlantedBug>,
    ) -> RemovalOutcome {
        let Some(tip) = self.branches.get(&removal.branch) else {
            return RemovalOutcome::Removed;
        };
        if *tip != removal.tip {
            let reason = "it moved".to_owned();
            return RemovalOutcome::Failed { reason };
        }
        let is_ours = self.store.get(tip).is_some_and(|commit| {
            commit.author == Author::Regraft
                && commit.trailer(PLAN_TRAILER).as_ref() == Some(&removal.key)
                && commit.trailer(INSTALLATION_TRAILER).as_ref() == Some(&removal.installation)
        });
        if !is_ours && plant != Some(PlantedBug::RemovalUnchecked) {
            let reason = "a person committed to it".to_owned();
            return RemovalOutcome::Kept { reason };
        }
        self.branches.remove(&removal.branch);
        RemovalOutcome::Removed
    }

    /// The push arrives: the ref moves only when it still is what was advertised.
    pub(crate) fn land(&mut self, push: &Push, at: i64, plant: Option<PlantedBug>) -> Landing {
        let request = &push.request;
        let own_branch = request.push_to != request.branch;
        let found = self.branches.get(&request.push_to).cloned();
        let expected = if own_branch {
            push.advertised.clone()
        } else {
            Some(request.parent.clone())
        };
        let fast_forward = plant == Some(PlantedBug::TipResetUnnoticed)
            && found
                .as_ref()
                .is_some_and(|tip| self.store.descends(&request.parent, tip));
        if found != expected && !fast_forward {
            return Landing::Refused { tip: found };
        }
        let received = self.store.receive(&request.edits);
        let edited = received.and_then(|()| self.store.edited(&request.parent, &request.edits));
        let files = match edited {
            Ok(files) => files,
            Err(reason) => return Landing::Broken(reason),
        };
        let revision = self.store.commit(
            Some(request.parent.clone()),
            files,
            Author::Regraft,
            request.message.clone(),
            at,
        );
        if own_branch {
            self.branches
                .insert(request.push_to.clone(), revision.clone());
        } else {
            self.set_tip(revision.clone());
        }
        Landing::Accepted {
            revision,
            tip_before: found,
        }
    }
}
