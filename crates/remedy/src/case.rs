//! What a decision is made from, and what it can be.

use crate::admission::Admissions;
use crate::line::{changed_paths, same_file};
use crate::message::{ACTION_TRAILER, INSTALLATION_TRAILER};
use crate::storm::{Storm, storm_ended_at};
use crate::trial::Trials;
use regraft_model::finding::TargetStatus;
use regraft_model::git::History;
use regraft_model::plan::Rejected;
use regraft_model::{
    Application, ApplicationName, Commit, Edit, Fleet, GuardResult, Incident, Plan, PlanId,
    Revision, SourceTree, TargetKey, Timestamp, TreeId,
};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Everything a decision about one incident depends on.
#[derive(Clone, Debug)]
pub struct Case<'a> {
    /// Now.
    pub now: Timestamp,
    /// Id of this installation.
    pub installation: &'a str,
    /// The incident.
    pub incident: &'a Incident,
    /// Its application.
    pub application: &'a Application,
    /// The configuration of the application's repository.
    pub fleet: &'a Fleet,
    /// What happened below the application's path from the last revision that was verified in every target of the
    /// incident to the current head.
    pub history: &'a History,
    /// What `history` begins with.
    pub basis: Basis,
    /// Whether every member tells troubles, and knows edits that put a file together from parts of others.
    pub knows_troubles: bool,
    /// Where every target of the whole fleet stands.
    pub statuses: &'a BTreeMap<TargetKey, TargetStatus>,
    /// All incidents that are known, also ended ones.
    pub incidents: &'a [&'a Incident],
    /// Fingerprints of repairs that a person undid or forbade.
    pub vetoes: &'a BTreeSet<String>,
    /// Inputs whose repair did not help; closed until a person commits others.
    pub closed: &'a BTreeSet<(ApplicationName, TreeId)>,
    /// Why healing is paused by a person.
    pub suspended: Option<&'a str>,
    /// Why healing of the repository is frozen: rewritten history, broken configuration.
    pub frozen: Option<&'a str>,
    /// The storm, when there is one.
    pub storm: Option<&'a Storm>,
    /// The answers to [`Decision::Try`] on this tip; absent if no tool builds an application of the repository.
    pub trials: Option<&'a Trials>,
    /// What the clusters said about the dry runs of plans on this tip.
    pub admissions: &'a Admissions,
}

impl Case<'_> {
    /// The id of the incident's next plan, by the number of its attempt. Planning again on another head keeps it.
    pub(crate) fn plan_id(&self) -> PlanId {
        let attempt = self.incident.attempts.len() + 1;
        PlanId(format!("{}.{attempt}", self.incident.id))
    }

    /// When waiting for other clusters ends. Each rung has the same time, and so has the decision after a storm.
    pub(crate) fn rollout_deadline(&self) -> Timestamp {
        let policy = &self.application.policy;
        let began = match self.incident.attempts.last() {
            Some(last) => last
                .committed_at
                .plus(policy.verify_for)
                .plus(policy.verify_deadline),
            None => self.incident.opened_at,
        };
        let released = storm_ended_at(self.incident).unwrap_or_default();
        began.max(released).plus(policy.rollout_wait)
    }

    /// The history that a decision is made from: what metrics say is answered by us, and that is looked for.
    pub(crate) fn after_adjustments(&self) -> Cow<'_, History> {
        match self.incident.class.signal() {
            None => self.without_adjustments(),
            Some(_) => Cow::Borrowed(self.history),
        }
    }

    /// The history from behind the values that we changed before anybody committed anything else than to take them back:
    /// they are no suspects, and a rollback leaves them as they are.
    pub(crate) fn without_adjustments(&self) -> Cow<'_, History> {
        let commits = &self.history.commits;
        let ours = (0..commits.len())
            .take_while(|&index| self.is_adjustment(&commits[index]) || self.takes_back(index));
        let Some(last) = ours.last() else {
            return Cow::Borrowed(self.history);
        };
        // A value that somebody took back since is not to come back with a rollback.
        if (last + 1..commits.len()).any(|index| self.takes_back(index)) {
            return Cow::Borrowed(self.history);
        }
        Cow::Owned(History {
            from: commits[last].revision.clone(),
            base: commits[last].tree.clone(),
            commits: commits[last + 1..].to_vec(),
            to: self.history.to.clone(),
            tip: self.history.tip.clone(),
        })
    }

    /// Whether we committed it to change a value.
    fn is_adjustment(&self, commit: &Commit) -> bool {
        let action = commit.trailer(ACTION_TRAILER);
        commit.trailer(INSTALLATION_TRAILER) == Some(self.installation)
            && action.is_some_and(|action| action != "rollback")
    }

    /// Whether a commit takes back a value that we changed: it says so as `git revert` does, or a file that we changed is as
    /// it was before.
    fn takes_back(&self, index: usize) -> bool {
        let (before, commit) = self.history.commits[..=index].split_at(index);
        let [commit] = commit else {
            return false;
        };
        let mut trees: Vec<&SourceTree> = vec![&self.history.base];
        trees.extend(before.iter().map(|it| &it.tree));
        let ours = before.iter().enumerate();
        let mut ours = ours.filter(|(_, it)| self.is_adjustment(it));
        ours.any(|(at, our)| {
            let says_so = commit
                .message
                .contains(&format!("This reverts commit {}", our.revision));
            let mut changed = changed_paths(trees[at], &our.tree).into_iter();
            says_so
                || changed.any(|path| {
                    !same_file(trees[index], &commit.tree, path)
                        && same_file(trees[at], &commit.tree, path)
                })
        })
    }
}

/// What a history begins with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Basis {
    /// The last revision that was verified.
    #[default]
    Verified,
    /// What the failing workloads were verified with before: what they run on was verified as well, and fails now. The
    /// commits in between are likely causes, no more.
    Earlier,
}

/// What to do about an incident now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Carry out the plan, as far as its delivery says.
    Act(Box<Plan>),
    /// Build the tip with these edits, add the result to [`Case::trials`], and ask again.
    Try(Vec<Edit>),
    /// Ask again at this moment, or when the world changed.
    Wait {
        /// The moment.
        until: Timestamp,
        /// What it waits for.
        message: String,
        /// The guards that were asked.
        guards: Vec<GuardResult>,
    },
    /// Our commit is on the branch already, though nobody recorded it (I11).
    AlreadyCommitted {
        /// The commit.
        revision: Revision,
    },
    /// A commit by somebody else came first.
    Superseded {
        /// That commit.
        by: Revision,
        /// Why it supersedes the incident.
        message: String,
    },
    /// A person must take over.
    Escalate {
        /// Stable word.
        reason: String,
        /// For people: what is known, and the next action.
        message: String,
        /// The guards that were asked.
        guards: Vec<GuardResult>,
        /// What was thought of, and why not.
        rejected: Vec<Rejected>,
    },
}

/// A stop on the way to a plan, before guards are added to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    Try(Vec<Edit>),
    Superseded {
        by: Revision,
        message: String,
    },
    Escalate {
        reason: &'static str,
        message: String,
    },
}

impl Stop {
    /// Somebody else's commit at the head has answered the incident.
    pub(crate) fn superseded(case: &Case<'_>, message: &str) -> Self {
        Stop::Superseded {
            by: case.history.to.clone(),
            message: message.to_owned(),
        }
    }

    pub(crate) fn escalate(reason: &'static str, message: impl Into<String>) -> Self {
        Stop::Escalate {
            reason,
            message: message.into(),
        }
    }
}
