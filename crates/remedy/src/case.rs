//! The inputs and the result of a decision.

use crate::admission::Admissions;
use crate::git_host::GitHost;
use crate::history::{changed_paths, same_file};
use crate::ladder::owed;
use crate::message::{ACTION_TRAILER, INSTALLATION_TRAILER, REVERTS_TRAILER};
use crate::storm::{Storm, storm_ended_at};
use crate::trial::Trials;
use regraft_model::finding::TargetStatus;
use regraft_model::git::History;
use regraft_model::plan::Rejected;
use regraft_model::{
    Application, ApplicationName, Commit, Edit, Fleet, GuardResult, Incident, IncidentId, Plan,
    PlanId, Revision, SourceFile, SourceTree, StepReason, TargetKey, Timestamp, TreeId,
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
    /// The commits below the application's path, from the last revision that was verified in every target of the incident to the
    /// head.
    pub history: &'a History,
    /// The kind of revision at which `history` starts.
    pub basis: Basis,
    /// Whether every member reports troubles, and supports edits that assemble a file from parts.
    pub knows_troubles: bool,
    /// Whether every member keeps a plan's edits for a bot.
    pub knows_bots: bool,
    /// The file of the Application at the head, if the repair may scale single clusters in it. Every member must know such a plan.
    pub definition: Option<&'a SourceFile>,
    /// The status of every target in the fleet.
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
    /// The results of [`Decision::Try`] on this tip; absent if no tool builds an application of the repository.
    pub trials: Option<&'a Trials>,
    /// The results of the dry runs of plans on this tip.
    pub admissions: &'a Admissions,
    /// The web pages of the repository, for the links in a commit message. No decision depends on it.
    pub git_host: Option<&'a GitHost>,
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
        let intent_over = self.incident.newest_step(StepReason::IntentOver);
        let released = intent_over.map_or(released, |step| step.at.max(released));
        began.max(released).plus(policy.rollout_wait)
    }

    /// The history for a decision. A signal and a take-back keep all of it, because they look for regraft's own adjustments.
    /// So does a person's rollback, which names its revision.
    pub(crate) fn decision_history(&self) -> Cow<'_, History> {
        if !matches!(self.incident.class, regraft_model::Class::Failure(_))
            || owed(self.incident).is_some()
        {
            Cow::Borrowed(self.history)
        } else {
            self.without_adjustments()
        }
    }

    /// The history without its leading adjustments by regraft and their reverts. They are no suspects, and a rollback keeps them.
    pub(crate) fn without_adjustments(&self) -> Cow<'_, History> {
        let commits = &self.history.commits;
        let leading = (0..commits.len())
            .take_while(|&index| self.is_adjustment(&commits[index]) || self.takes_back(index));
        let Some(last) = leading.last() else {
            return Cow::Borrowed(self.history);
        };
        // A rollback must not restore a value that somebody has reverted since.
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

    /// Whether this installation committed it to change a value.
    fn is_adjustment(&self, commit: &Commit) -> bool {
        let action = commit.trailer(ACTION_TRAILER);
        // A rollback and its take-back name the commits that they revert.
        commit.trailer(INSTALLATION_TRAILER) == Some(self.installation)
            && action.is_some_and(|action| action != "rollback")
            && commit.trailer(REVERTS_TRAILER).is_none()
    }

    /// Whether a commit reverts an adjustment: it has the message of `git revert`, or restores one of the adjusted files.
    fn takes_back(&self, index: usize) -> bool {
        let (before, commit) = self.history.commits[..=index].split_at(index);
        let [commit] = commit else {
            return false;
        };
        let mut trees: Vec<&SourceTree> = vec![&self.history.base];
        trees.extend(before.iter().map(|earlier| &earlier.tree));
        let adjustments = before.iter().enumerate();
        let mut adjustments = adjustments.filter(|(_, earlier)| self.is_adjustment(earlier));
        adjustments.any(|(at, adjustment)| {
            let says_so = commit
                .message
                .contains(&format!("This reverts commit {}", adjustment.revision));
            let mut changed = changed_paths(trees[at], &adjustment.tree).into_iter();
            says_so
                || changed.any(|path| {
                    !same_file(trees[index], &commit.tree, path)
                        && same_file(trees[at], &commit.tree, path)
                })
        })
    }
}

/// The kind of revision at which a history starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Basis {
    /// The last revision that was verified.
    #[default]
    Verified,
    /// The verified revision before the current one, which was verified too but fails now. The commits in between are only likely
    /// causes.
    Earlier,
}

/// The next step for an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    /// Carry out the plan, according to its delivery.
    Act(Box<Plan>),
    /// Build the tip with these edits, add the result to [`Case::trials`], and decide again.
    Try(Vec<Edit>),
    /// Decide again at a given time, or when the state changes.
    Wait {
        /// The time.
        until: Timestamp,
        /// The reason for the wait.
        message: String,
        /// The results of the guards.
        guards: Vec<GuardResult>,
    },
    /// The repair's commit is already on the branch, but nobody recorded it (I11).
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
        /// For people: the known facts, and the next action.
        message: String,
        /// The results of the guards.
        guards: Vec<GuardResult>,
        /// The rejected alternatives, with their reasons.
        rejected: Vec<Rejected>,
        /// The incident that has paged for the same failure, so that this one does not.
        paged_in: Option<IncidentId>,
    },
}

/// Why no plan can be drafted. It becomes a [`Decision`] once the guards' results are added.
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
    /// Somebody else's commit at the head has made the repair unnecessary.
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
