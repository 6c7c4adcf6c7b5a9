//! The runner's way to Git: what a member reads, and how its commits reach the remote or do not.

use crate::faults::Fault;
use crate::git::{Landing, Push, REPOSITORY};
use crate::people::Deed;
use crate::plant::PlantedBug;
use crate::reviews::Takes;
use crate::world::{Occurrence, World};
use regraft_engine::{Effect, Event};
use regraft_model::Application;
use regraft_model::git::{
    CommitOutcome, CommitRequest, History, HistoryError, PROPOSAL_BRANCHES, Relation, Removal,
    RemovalOutcome, Snapshot,
};
use regraft_model::id::{BranchName, Fence, IncidentId, MemberId, RepositoryName};
use regraft_model::source::{FileMode, Revision, SourceTree, TreeId};
use std::collections::BTreeMap;

impl World {
    fn reaches_git(&self, member: usize) -> bool {
        self.members[member].git_down_until <= self.now
    }

    /// Brings everything the branches hold into a member's clone.
    fn fetch_into(&mut self, member: usize) {
        let mut found = Vec::new();
        for tip in self.remote.branches.values() {
            for commit in self.remote.store.line(tip) {
                if self.members[member].fetched.contains(&commit.revision) {
                    break;
                }
                found.push(commit.revision.clone());
            }
        }
        self.members[member].fetched.extend(found);
    }

    /// Whether a member's clone has a commit, after a fetch if it takes one.
    fn obtain(&mut self, member: usize, revision: &Revision) -> Result<(), String> {
        if self.members[member].fetched.contains(revision) {
            return Ok(());
        }
        if !self.reaches_git(member) {
            return Err("the remote does not answer".to_owned());
        }
        self.fetch_into(member);
        match self.members[member].fetched.contains(revision) {
            true => Ok(()),
            false => Err(format!("the remote has no commit {}", revision.short())),
        }
    }

    /// The runner answers an effect that reads Git.
    pub(crate) fn read_git(&mut self, member: usize, life: u64, effect: Effect) {
        let event = match effect {
            Effect::Fetch { repository, known } => {
                let outcome = self.fetch(member, known.as_ref());
                if outcome.is_ok() {
                    self.tell_proposals(member, life, &repository);
                }
                Event::Fetched {
                    repository,
                    outcome,
                }
            }
            Effect::Load {
                repository,
                revision,
                ..
            } => Event::Loaded {
                outcome: self.load(member, &revision),
                repository,
                revision,
            },
            Effect::Read {
                application,
                revision,
            } => Event::SourceRead {
                outcome: self
                    .read_source(member, &revision, &application.path)
                    .map_err(Into::into),
                application: application.name,
                revision,
            },
            Effect::History {
                incident,
                from,
                to,
                application,
                ..
            } => Event::HistoryRead {
                incident,
                outcome: self.read_history(member, &from, &to, &application),
                from,
                to,
            },
            Effect::Try {
                incident,
                mut request,
            } => {
                if self.is_planted(PlantedBug::ReadersUnseen) {
                    request.others.clear();
                }
                Event::Tried {
                    incident,
                    outcome: self.remote.store.trial(&request),
                    request,
                }
            }
            _ => return,
        };
        let delay = match self.mishap(6) {
            true => self.rng.range(500, 4_000),
            false => self.rng.range(5, 150),
        };
        self.deliver_after(delay, member, life, event);
    }

    fn fetch(
        &mut self,
        member: usize,
        known: Option<&Revision>,
    ) -> Result<(Revision, Option<Relation>), String> {
        let mirrored = self.distorted_tip(member).transpose()?;
        let tip = mirrored.or_else(|| self.remote.tip().cloned());
        let (true, Some(tip)) = (self.reaches_git(member), tip) else {
            return Err("the remote does not answer".to_owned());
        };
        self.fetch_into(member);
        let relation = known.map(|known| self.remote.store.relation(&tip, known));
        Ok((tip, relation))
    }

    /// What else the remote has listed; nothing as long as there are no branches for proposals.
    fn tell_proposals(&mut self, member: usize, life: u64, repository: &RepositoryName) {
        let branches = self.remote.branches.iter();
        let tips: BTreeMap<BranchName, Revision> = branches
            .filter(|(name, _)| name.as_str().starts_with(PROPOSAL_BRANCHES))
            .map(|(name, tip)| (name.clone(), tip.clone()))
            .collect();
        let was_told = match tips.is_empty() {
            true => self.reviews.told.remove(&member),
            false => !self.reviews.told.insert(member),
        };
        if was_told || !tips.is_empty() {
            let repository = repository.clone();
            let event = Event::Branches { repository, tips };
            self.deliver_after(1, member, life, event);
        }
    }

    /// The runner removes a proposal's branch.
    pub(crate) fn remove_branch(&mut self, member: usize, life: u64, removal: Removal) {
        let failed = |reason: &str| RemovalOutcome::Failed {
            reason: reason.to_owned(),
        };
        let outcome = if !self.reaches_git(member) {
            failed("the remote does not answer")
        } else if self.reviews.takes == Takes::None {
            let reason = "this key may only read".to_owned();
            RemovalOutcome::Refused { reason }
        } else {
            let was_there = self.remote.branches.contains_key(&removal.branch);
            let outcome = self.remote.remove(&removal, self.plant);
            if was_there && outcome == RemovalOutcome::Removed {
                self.checks.tally.removals += 1;
                self.branch_goes(&removal.branch, &removal.tip);
            }
            outcome
        };
        self.note(format!(
            "member {} removes {}: {outcome:?}",
            member + 1,
            removal.branch
        ));
        let event = Event::Removed {
            repository: REPOSITORY.into(),
            removal,
            outcome,
        };
        self.deliver_after(30, member, life, event);
    }

    fn load(&mut self, member: usize, revision: &Revision) -> Result<Snapshot, String> {
        self.obtain(member, revision)?;
        let missing = || "no such commit".to_owned();
        self.remote.store.snapshot(revision).ok_or_else(missing)
    }

    fn read_source(
        &mut self,
        member: usize,
        revision: &Revision,
        path: &str,
    ) -> Result<(TreeId, SourceTree), String> {
        self.obtain(member, revision)?;
        let missing = || format!("no directory {path}");
        let (id, mut tree) = self.remote.store.read(revision, path).ok_or_else(missing)?;
        if self.is_planted(PlantedBug::LinksUnread) {
            tree.files.retain(|_, file| file.mode != FileMode::Link);
        }
        match tree.built.as_ref().and_then(|it| it.problems.first()) {
            Some(problem) => Err(problem.to_string()),
            None => Ok((id, tree)),
        }
    }

    fn read_history(
        &mut self,
        member: usize,
        from: &Revision,
        to: &Revision,
        application: &Application,
    ) -> Result<History, HistoryError> {
        self.obtain(member, from)
            .and_then(|()| self.obtain(member, to))
            .map_err(HistoryError::Unreadable)?;
        let mut history = self.remote.store.history_of(from, to, application)?;
        if self.is_planted(PlantedBug::NoTrailerCheck) {
            for commit in &mut history.commits {
                commit.trailers.clear();
            }
        }
        Ok(history)
    }

    /// The runner's first step of a commit: is the lock still ours?
    pub(crate) fn start_commit(
        &mut self,
        member: usize,
        life: u64,
        incident: IncidentId,
        lock: Option<Fence>,
        request: CommitRequest,
    ) {
        let holds = lock.is_none_or(|fence| self.lock_holds(&incident, fence));
        let fence_was_live = lock.is_none_or(|fence| self.is_lock_live(&incident, fence));
        let may = lock.is_none() || (self.is_connected(member) && holds);
        if !may && !self.is_planted(PlantedBug::StaleFence) {
            let reason = "the lock could not be shown to hold".to_owned();
            self.answer_commit(
                member,
                life,
                &incident,
                &request,
                CommitOutcome::Failed { reason },
            );
            return;
        }
        let push = Push {
            member: MemberId(u64::try_from(member).unwrap_or(0) + 1),
            life,
            incident,
            lock,
            advertised: self.remote.branches.get(&request.push_to).cloned(),
            request,
            fence_was_live,
            sent_at: self.now,
        };
        let delay = self.rng.range(5, 120);
        self.after(
            delay,
            Occurrence::PushLeaves {
                push: Box::new(push),
            },
        );
    }

    /// The second step: search, compare the tip, build, send. From here on the push may land whatever happens here.
    pub(crate) fn push_leaves(&mut self, mut push: Push) {
        let Some(member) = self.member_of(&push) else {
            return;
        };
        let life = push.life;
        if self.members[member].life != life || self.members[member].engine.is_none() {
            return;
        }
        let incident = push.incident.clone();
        if !self.reaches_git(member) {
            let reason = "the remote does not answer".to_owned();
            self.answer_commit(
                member,
                life,
                &incident,
                &push.request,
                CommitOutcome::Failed { reason },
            );
            return;
        }
        self.fetch_into(member);
        if let Some(outcome) = self.remote.before_push(&push.request, self.plant) {
            self.answer_commit(member, life, &incident, &push.request, outcome);
            return;
        }
        push.advertised = self.remote.branches.get(&push.request.push_to).cloned();
        let is_tracked = push.request.push_to == push.request.branch;
        let mut delay = self.rng.range(10, 200);
        if is_tracked && self.mishap(self.scenario.spite) {
            delay = self.spite_push(&push);
        }
        self.after(
            delay,
            Occurrence::PushLands {
                push: Box::new(push),
            },
        );
    }

    /// Something that happens while a push is on its way; returns how long it takes.
    fn spite_push(&mut self, push: &Push) -> i64 {
        let application = push.request.edits.first().map(|edit| edit.path.clone());
        let application = application
            .as_deref()
            .and_then(|path| path.split('/').nth(1))
            .unwrap_or_default()
            .to_owned();
        match self.rng.below(5) {
            0 => {
                self.note("the push is held".to_owned());
                self.rng.range(3_000, 20_000)
            }
            1 => {
                self.after(20, Occurrence::Do(Deed::TouchOther { than: application }));
                400
            }
            2 => {
                self.after(20, Occurrence::Do(Deed::Reset { commits: 1 }));
                400
            }
            3 => {
                self.after(20, Occurrence::Do(Deed::BreakImage { application }));
                400
            }
            _ => {
                self.after(
                    5,
                    Occurrence::Begin(Fault::Crash {
                        member: self.index_of(push),
                    }),
                );
                self.rng.range(50, 3_000)
            }
        }
    }

    /// The push reaches the remote.
    pub(crate) fn push_lands(&mut self, push: Push) {
        if let Some(outcome) = self.refusal(&push) {
            self.answer_push(&push, outcome);
            return;
        }
        let landing = self.remote.land(&push, self.now, self.plant);
        let is_tracked = push.request.push_to == push.request.branch;
        let outcome = match landing {
            Landing::Accepted {
                revision,
                tip_before,
            } => {
                self.note(format!(
                    "the remote takes {} as {} on {} (tip was {})",
                    push.request.key,
                    revision.short(),
                    push.request.push_to,
                    tip_before.as_ref().map_or("-", Revision::short)
                ));
                if is_tracked {
                    self.commit_landed(&push, &revision, tip_before.as_ref());
                    if (self.mishap(self.scenario.spite) || self.aims_at_landings())
                        && self.spite_landing(&push)
                    {
                        return;
                    }
                } else {
                    self.proposal_landed(&push.request.push_to);
                }
                CommitOutcome::Committed(revision)
            }
            Landing::Refused { tip } => {
                self.note(format!("the remote refuses {}", push.request.key));
                match tip {
                    Some(tip) if is_tracked => CommitOutcome::Lost { tip },
                    _ => CommitOutcome::Failed {
                        reason: "the branch moved".to_owned(),
                    },
                }
            }
            Landing::Broken(reason) => CommitOutcome::Failed { reason },
        };
        let outcome = match outcome {
            // The push was taken, the answer got lost.
            CommitOutcome::Committed(_) if self.mishap(15) => CommitOutcome::Failed {
                reason: "the connection broke".to_owned(),
            },
            other => other,
        };
        self.answer_push(&push, outcome);
    }

    fn answer_push(&mut self, push: &Push, outcome: CommitOutcome) {
        if let Some(member) = self.member_of(push) {
            self.answer_commit(member, push.life, &push.incident, &push.request, outcome);
        }
    }

    /// This bug needs a crash right after a push, and then a person's revert. Few worlds have both by chance.
    fn aims_at_landings(&self) -> bool {
        self.plant == Some(PlantedBug::DoubleRevertAfterCrash) && !self.is_calm
    }

    /// Something that happens right after a push landed; true when its answer never comes.
    fn spite_landing(&mut self, push: &Push) -> bool {
        let member = self.index_of(push);
        let incident = push.incident.clone();
        let drawn = self.rng.below(4);
        match if self.aims_at_landings() { 1 } else { drawn } {
            0 => {
                self.begin(Fault::Crash { member });
                true
            }
            1 => {
                self.begin(Fault::Crash { member });
                let delay = self.rng.range(100, 2_500);
                self.after(delay, Occurrence::Do(Deed::UndoOurs { incident }));
                true
            }
            2 => {
                let delay = self.rng.range(100, 8_000);
                self.after(delay, Occurrence::Do(Deed::UndoOurs { incident }));
                false
            }
            _ => {
                // The runner's own bound passes first.
                self.note("the answer to the push is lost".to_owned());
                let delay = self.rng.range(1_000, 3_000);
                let reason = "no answer in time".to_owned();
                let event = Event::Committed {
                    incident,
                    key: push.request.key.clone(),
                    push_to: push.request.push_to.clone(),
                    outcome: CommitOutcome::Failed { reason },
                };
                self.deliver_after(delay, member, push.life, event);
                true
            }
        }
    }

    fn answer_commit(
        &mut self,
        member: usize,
        life: u64,
        incident: &IncidentId,
        request: &CommitRequest,
        outcome: CommitOutcome,
    ) {
        let key = &request.key;
        self.note(format!(
            "member {} learns of {key}: {outcome:?}",
            member + 1
        ));
        let event = Event::Committed {
            incident: incident.clone(),
            key: key.clone(),
            push_to: request.push_to.clone(),
            outcome,
        };
        if self.mishap(5) {
            let delay = self.rng.range(500, 10_000);
            self.deliver_after(delay, member, life, event.clone());
        }
        let delay = self.rng.range(1, 60);
        self.deliver_after(delay, member, life, event);
    }

    fn member_of(&self, push: &Push) -> Option<usize> {
        self.members
            .iter()
            .position(|member| member.id == push.member)
    }

    fn index_of(&self, push: &Push) -> usize {
        self.member_of(push).unwrap_or(0)
    }
}
