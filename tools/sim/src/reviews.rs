//! Trouble between our pushes and people: remotes that take none to the tracked branch, or none at all, and people who
//! merge proposals, squash them, or put commits of their own on them. It is drawn apart from everything else, so that a
//! world without it is the same world as ever.

use crate::Options;
use crate::apart::is_drawn;
use crate::git::{Author, BRANCH, Push, REPOSITORY};
use crate::people::Deed;
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::world::{Occurrence, World};
use regraft_model::StepReason;
use regraft_model::git::{CommitOutcome, PROPOSAL_BRANCHES};
use regraft_model::id::{BranchName, IncidentId, MemberId};
use regraft_model::incident::{Incident, OutcomeKind, Phase};
use regraft_model::plan::{Action, Plan};
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use regraft_model::waiting::is_approval_blocked;
use regraft_state::command::{Command, Transition};
use std::collections::{BTreeMap, BTreeSet};

/// Sets its draws apart from those of the world.
const SALT: u64 = 0x7265_7669_6577_7321;
/// Share in percent of worlds that have this trouble.
const SHARE: u32 = 30;
/// Pushes of one incident that a remote refuses for good before the member that asks must have understood: it asks once
/// more when the incident was another's in between.
const MOST_REFUSALS: usize = 2;
/// The same of a hook of its own mind, which is asked three times.
const MOST_DECLINED: usize = 6;
/// When people break something in a world with this trouble, whatever else happens there.
const BREAKS_MS: [i64; 3] = [26_000, 55_000, 80_000];

const PATIENCE: &str = "patience: a remote that takes no push is asked a few times at most";
const MERGES: &str = "merges: a proposal that a person merged is verified, not given up";
const RESPECT: &str = "respect: a branch with a person's commit is never removed";

/// Which pushes the remote takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Takes {
    /// All.
    #[default]
    All,
    /// All but those to the tracked branch, which is protected.
    Proposals,
    /// All but some to the tracked branch, for a hook of its own mind.
    Some,
    /// None: the credentials may only read.
    None,
}

/// What a world has of this trouble, and what became of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reviews {
    pub(crate) takes: Takes,
    /// Whether people look after proposals.
    people: bool,
    /// The incidents after whose take-back a person has fixed the release again.
    fixed_again: BTreeSet<IncidentId>,
    /// Members whose engine was told of branches for proposals.
    pub(crate) told: BTreeSet<usize>,
    /// Pushes to the tracked branch that were refused, by incident, by the approval that they followed, and by the life of
    /// the member that asked.
    refused: BTreeMap<(IncidentId, Option<Timestamp>, MemberId, u64), usize>,
}

impl Reviews {
    /// A planted bug that only this trouble shows has it in every world.
    pub(crate) fn drawn(seed: u64, options: &Options) -> Self {
        let mut rng = Rng::new(seed ^ SALT);
        let is_planted = options.plant.is_some_and(PlantedBug::is_about_reviews);
        if !is_drawn(&mut rng, SHARE, options, is_planted) {
            return Self::default();
        }
        let takes = [
            Takes::All,
            Takes::Proposals,
            Takes::Proposals,
            Takes::Some,
            Takes::None,
        ];
        Self {
            takes: rng.pick(&takes).copied().unwrap_or_default(),
            people: true,
            ..Self::default()
        }
    }
}

impl World {
    /// The remote's refusal of a push, as the runner tells it; none when it is taken.
    pub(crate) fn refusal(&mut self, push: &Push) -> Option<CommitOutcome> {
        let is_tracked = push.request.push_to == push.request.branch;
        let reason = match self.reviews.takes {
            Takes::None => "this key may only read",
            Takes::Proposals if is_tracked => "the branch is protected",
            Takes::Some if is_tracked && self.rng.chance(60) => "the hook declined",
            _ => return None,
        };
        let reason = reason.to_owned();
        let tip = self.remote.tip().cloned().unwrap_or_default();
        if tip != push.request.parent {
            return Some(CommitOutcome::Lost { tip });
        }
        self.checks.tally.refusals += 1;
        self.note(format!("the remote refuses {}: {reason}", push.request.key));
        if is_tracked {
            self.count_refusal(push);
        }
        Some(match self.reviews.takes {
            Takes::Some => CommitOutcome::Declined { reason },
            _ => CommitOutcome::Refused { reason },
        })
    }

    fn count_refusal(&mut self, push: &Push) {
        let incident = &push.incident;
        let known = self.raft.view.incidents.get(incident);
        let approved = known.and_then(|known| Some(known.approval.as_ref()?.at));
        let key = (incident.clone(), approved, push.member, push.life);
        let count = self.reviews.refused.entry(key).or_default();
        *count += 1;
        let most = match self.reviews.takes {
            Takes::Some => MOST_DECLINED,
            _ => MOST_REFUSALS,
        };
        if *count > most {
            let message = format!("{incident} was refused {count} times");
            self.fail_promise(None, PATIENCE, message);
        }
    }

    /// Somebody looks at a proposal some time after it came.
    pub(crate) fn proposal_landed(&mut self, branch: &BranchName) {
        if !self.reviews.people || self.is_calm {
            return;
        }
        let delay = self.rng.range(2_000, 25_000);
        let branch = branch.clone();
        if self.rng.chance(25) {
            let improve = Deed::ImproveProposal {
                branch: branch.clone(),
            };
            self.after(delay / 2, Occurrence::Do(improve));
        }
        let application = branch
            .as_str()
            .strip_prefix(PROPOSAL_BRANCHES)
            .and_then(|plan| plan.rsplit_once('-'))
            .map(|(application, _)| application.to_owned());
        if let (true, Some(application)) = (self.rng.chance(40), application) {
            self.after(delay / 3, Occurrence::Do(Deed::TouchConfig { application }));
        }
        if self.rng.chance(70) {
            self.after(delay, Occurrence::Do(Deed::MergeProposal { branch }));
        }
    }

    /// A person merges the proposals that take replicas back. No mended file ends them: they would wait for a day.
    pub(crate) fn merge_fewer_replicas(&mut self) {
        let incidents = self.raft.view.incidents.values();
        let waiting = incidents.filter(|it| {
            it.phase == Phase::Proposed && it.class.signal().is_some_and(|it| it.is_over())
        });
        let plans: Vec<_> = waiting
            .filter_map(|it| Some(it.plan.as_ref()?.id.clone()))
            .collect();
        for plan in plans {
            self.merge_proposal(&format!("{PROPOSAL_BRANCHES}{plan}").as_str().into());
        }
    }

    /// A person refuses the proposals that bring a reverted release back. No mended file ends them either.
    pub(crate) fn refuse_reverted_releases(&mut self) {
        let brings_back =
            |plan: &Plan| matches!(&plan.action, Action::TakeBack(back) if back.files.is_some());
        let incidents = self.raft.view.incidents.values();
        let waiting = incidents
            .filter(|it| it.phase == Phase::Proposed && it.plan.as_ref().is_some_and(brings_back));
        for incident in Vec::from_iter(waiting.map(|it| it.id.clone())) {
            self.forbid(incident);
        }
    }

    /// A person refuses an approved repair that regraft has paged for, because it cannot make the edit any more.
    pub(crate) fn refuse_impossible_repairs(&mut self) {
        let is_impossible = |incident: &&Incident| {
            let blocked = incident.newest_step(StepReason::ApprovalBlocked);
            incident.phase == Phase::Open
                && is_approval_blocked(incident)
                && blocked.is_some_and(|step| step.message.contains("CannotEdit"))
        };
        let impossible = self.raft.view.incidents.values().filter(is_impossible);
        for id in Vec::from_iter(impossible.map(|incident| incident.id.clone())) {
            self.forbid(id);
        }
    }

    /// A person fixes a bad release that came back with the take-back of a harmful revert, as regraft's page asks.
    pub(crate) fn fix_restored_releases(&mut self) {
        let calm_since = Some(Timestamp(self.calm_since));
        let ended = self
            .raft
            .view
            .incidents
            .values()
            .filter(|incident| incident.was_made_worse() && incident.ended_at >= calm_since);
        let ended = BTreeSet::from_iter(ended.map(|incident| incident.id.clone()));
        if !ended.is_subset(&self.reviews.fixed_again) {
            self.reviews.fixed_again.extend(ended);
            self.carry_out(Deed::MakeAllGood);
        }
    }

    /// There are repairs to refuse and to merge.
    pub(crate) fn schedule_reviews(&mut self) {
        if !self.reviews.people {
            return;
        }
        for delay in BREAKS_MS {
            let names = self.application_names();
            let application = self.rng.pick(&names).cloned().unwrap_or_default();
            self.after(delay, Occurrence::Do(Deed::BreakImage { application }));
        }
    }

    /// Whether an engine gives up what a person merged, as far as it had been told.
    pub(crate) fn check_merged(&mut self, member: usize, command: &Command) {
        let Command::Advance {
            incident,
            transition,
            ..
        } = command
        else {
            return;
        };
        let Transition::End {
            outcome: OutcomeKind::Superseded,
            ..
        } = &**transition
        else {
            return;
        };
        let engine = self.members[member].engine.as_ref();
        let Some(view) = engine.map(|engine| engine.view()) else {
            return;
        };
        let Some(known) = view.incidents.get(incident) else {
            return;
        };
        let head = view.heads.get(&REPOSITORY.into());
        let (Phase::Proposed, Some(plan), Some(head)) = (known.phase, &known.plan, head) else {
            return;
        };
        let configuration = format!(".regraft/{}.yaml", plan.application);
        let files = self.remote.store.get(&head.revision);
        let is_merged = files.is_some_and(|commit| {
            let mut edits = plan.edits.iter();
            // What left Git, and a history that does not lead here, say nothing of a merge.
            commit.files.contains_key(&configuration)
                && self.remote.store.descends(&head.revision, &plan.parent)
                && edits.all(|edit| commit.files.get(&edit.path) == edit.after.as_ref())
        });
        if is_merged {
            let message = format!(
                "{incident} is superseded though {} has its repair",
                head.revision.short()
            );
            self.fail_promise(None, MERGES, message);
        }
    }

    /// A member removes a branch that is at this commit.
    pub(crate) fn branch_goes(&mut self, branch: &BranchName, tip: &Revision) {
        let commit = self.remote.store.get(tip);
        let is_ours = commit.is_some_and(|commit| commit.author == Author::Regraft);
        if !is_ours || branch.as_str() == BRANCH {
            let message = format!("{branch} is removed with {}", tip.short());
            self.fail_promise(None, RESPECT, message);
        }
    }

    /// Branches of proposals that nobody waits for and that hold only what we wrote.
    pub(crate) fn forgotten_branches(&self) -> Vec<String> {
        // With another key in its commits nobody can tell whose a branch is.
        let has_other_keys = self.plant == Some(PlantedBug::DoubleRevertAfterCrash);
        if self.reviews.takes == Takes::None || has_other_keys {
            return Vec::new();
        }
        let branches = self.remote.branches.iter();
        let forgotten = branches.filter(|(name, tip)| {
            let id = name
                .as_str()
                .strip_prefix(PROPOSAL_BRANCHES)
                .and_then(|plan| plan.rsplit_once('.'))
                .map(|(id, _)| IncidentId::from(id));
            let known = id.and_then(|id| self.raft.view.incidents.get(&id));
            let commit = self.remote.store.get(tip);
            known.is_some_and(|incident| !incident.is_open())
                && commit.is_some_and(|commit| commit.author == Author::Regraft)
        });
        forgotten
            .map(|(name, _)| format!("{name} is still there"))
            .collect()
    }
}
