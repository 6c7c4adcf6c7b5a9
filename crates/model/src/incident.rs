//! An incident: one fault, its evidence, its repair, its end.

use crate::consent::Consent;
use crate::details::Details;
use crate::diagnosis::Diagnosis;
use crate::finding::{FailureClass, Finding, TargetStatus};
use crate::id::{
    ApplicationName, BranchName, ClusterName, Fence, IncidentId, MemberId, RepositoryName,
};
use crate::impact::Blame;
use crate::plan::{Answer, Delivery, GuardResult, Plan, Rejected};
use crate::playbook::{Issue, Remedy, Rung};
use crate::signal::{Signal, SignalClass};
use crate::source::{Revision, TreeId};
use crate::time::{Seconds, Timestamp};
use crate::timeline::StepReason;
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt;

/// One fault in one application, over all clusters that show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Incident {
    /// Its id.
    pub id: IncidentId,
    /// The application.
    pub application: ApplicationName,
    /// Its repository.
    pub repository: RepositoryName,
    /// The tracked branch.
    pub branch: BranchName,
    /// The kind of fault.
    pub class: Class,
    /// The head at which the failure was seen.
    pub seen_at: Revision,
    /// The application's inputs at that head: a suspect stays the same while these do.
    pub suspect_tree: TreeId,
    /// The affected clusters with their findings, which are empty if metrics are the evidence.
    pub targets: BTreeMap<ClusterName, Vec<Finding>>,
    /// The signals, by cluster; recorded since format 3.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub signals: BTreeMap<ClusterName, Vec<Signal>>,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// The member that handles it.
    pub executor: MemberId,
    /// Fence of that assignment: an older executor changes nothing any more (I2).
    pub executor_fence: Fence,
    /// Its current phase.
    pub phase: Phase,
    /// The start of that phase.
    pub phase_since: Timestamp,
    /// When this phase times out.
    pub deadline: Timestamp,
    /// The human-readable reason for waiting; may be empty.
    pub waits_for: String,
    /// The newest plan.
    pub plan: Option<Plan>,
    /// The guard results of the last decision, at most [`Incident::MAX_GUARDS`].
    pub guards: Vec<GuardResult>,
    /// The alternatives that this decision rejected, at most [`Incident::MAX_REJECTED`].
    pub rejected: Vec<Rejected>,
    /// Fence of the lock its plan holds.
    pub lock: Option<Fence>,
    /// Our commit on the tracked branch.
    pub committed: Option<Revision>,
    /// When the commit was found there, by the leader's clock. Rate limits and cooldowns use this time.
    pub committed_at: Option<Timestamp>,
    /// A person's approval of a proposal.
    pub approval: Option<Approval>,
    /// Its timeline, oldest first, at most [`Incident::MAX_STEPS`].
    pub steps: Vec<Step>,
    /// How it ended.
    pub outcome: Option<Outcome>,
    /// When it ended.
    pub ended_at: Option<Timestamp>,
    /// Its possible causes; known since format 3, as all that follow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<Diagnosis>,
    /// Its earlier commits, oldest first, at most [`Incident::MAX_ATTEMPTS`]. `plan` comes after them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attempts: Vec<Attempt>,
    /// The drill or chaos experiment that ran at the same time; empty if none did.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub experiment: String,
    /// Whether its plan turned out to be right.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hindsight: Option<Hindsight>,
    /// Present in every incident that was opened since format 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Details>,
    /// Present if a person asked for a rollback, and no fault opened it; since format 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Request>,
    /// Present if teams agreed to a diff. It limits `approval` to their applications; since format 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consent: Option<Consent>,
    /// regraft's own commit for the newest proposal; since format 5.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposed: Option<Revision>,
}

/// A person's request for a rollback. The incident's approval names the diff that they read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    /// The person.
    pub actor: String,
    /// The revision to go back to.
    pub to: Revision,
    /// Their reason; may be empty.
    pub reason: String,
}

/// An earlier committed plan of an incident. It did not help, or it reverted one that did not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    /// The plan.
    pub plan: Plan,
    /// Its commit.
    pub committed: Revision,
    /// When it was committed.
    pub committed_at: Timestamp,
    /// The approval that it had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,
    /// The human-readable reason why the incident continued.
    pub result: String,
}

/// A committed plan of an incident: an earlier attempt, or the newest plan.
#[derive(Clone, Copy, Debug)]
pub struct Repair<'a> {
    /// The plan.
    pub plan: &'a Plan,
    /// Its commit.
    pub committed: &'a Revision,
    /// When it was committed.
    pub at: Timestamp,
    /// Whether a person approved it.
    pub is_approved: bool,
}

/// A later judgement of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hindsight {
    /// The judgement.
    pub grade: Grade,
    /// A human-readable explanation.
    pub message: String,
}

words! {
    /// How a plan turned out.
    pub enum Grade {
        /// It helped, or would have.
        Right => "right",
        /// It did not help, or was not needed.
        Wrong => "wrong",
        /// The evidence is inconclusive.
        Unknown => "unknown",
    }
}

impl Incident {
    /// The commits that regraft blames now, oldest first. An incident keeps the plan of a proposal that regraft has withdrawn.
    #[must_use]
    pub fn suspects(&self) -> &[Revision] {
        let replanned = self.step_in_force(StepReason::Replanned, StepReason::Proposed);
        let is_withdrawn = replanned.is_some() && !self.had_lock();
        match &self.diagnosis {
            Some(diagnosis) if is_withdrawn && self.phase != Phase::Planned => &diagnosis.suspects,
            _ => self.planned_suspects(),
        }
    }

    /// The commits that its newest plan undoes, oldest first. Without a plan, the diagnosis names them.
    #[must_use]
    pub fn planned_suspects(&self) -> &[Revision] {
        match (&self.plan, &self.diagnosis) {
            (Some(plan), _) => &plan.undoes().suspects,
            (None, Some(diagnosis)) if self.attempts.is_empty() => &diagnosis.suspects,
            (None, _) => &[],
        }
    }

    /// Most steps kept; [`Incident::drop_repeated_step`] makes room.
    pub const MAX_STEPS: usize = 100;
    /// Most guard results kept; there are fewer guards than that.
    pub const MAX_GUARDS: usize = 32;
    /// Most rejected alternatives kept; a decision names a few.
    pub const MAX_REJECTED: usize = 16;

    /// Most earlier commits: three actions, each with its revert.
    pub const MAX_ATTEMPTS: usize = 6;

    /// All of its commits, oldest first.
    pub fn repairs(&self) -> impl Iterator<Item = Repair<'_>> {
        let earlier = self.attempts.iter().map(|attempt| Repair {
            plan: &attempt.plan,
            committed: &attempt.committed,
            at: attempt.committed_at,
            is_approved: attempt
                .approval
                .as_ref()
                .is_some_and(Approval::is_by_person),
        });
        let newest = self.plan.as_ref().zip(self.committed.as_ref());
        earlier.chain(newest.map(|(plan, committed)| Repair {
            plan,
            committed,
            at: self.committed_at.unwrap_or_default(),
            is_approved: self.is_approved(),
        }))
    }

    /// Whether one of its plans undoes an earlier one, which did not help.
    #[must_use]
    pub fn takes_back_rung(&self, plan: &Plan) -> bool {
        !self.attempts.is_empty() && plan.action.remedy().is_none()
    }

    /// Its rung on the escalation ladder.
    #[must_use]
    pub fn rung(&self) -> Rung {
        let outcome = self.outcome.as_ref().map(|outcome| outcome.kind);
        if outcome == Some(OutcomeKind::Escalated) {
            return Rung::Escalate;
        }
        let earlier = self.attempts.iter().map(|attempt| &attempt.plan);
        let plans = earlier.chain(&self.plan);
        let newest = plans.rev().find_map(|plan| plan.action.remedy());
        newest.map_or(Rung::Observe, Remedy::rung)
    }

    /// Whether a person approved exactly the newest plan.
    pub fn is_approved(&self) -> bool {
        self.approval_of_plan().is_some_and(Approval::is_by_person)
    }

    /// Whether nobody answered the newest plan in time, and the policy lets it proceed.
    pub fn has_timed_out(&self) -> bool {
        self.approval_of_plan()
            .is_some_and(|approval| !approval.is_by_person())
    }

    fn approval_of_plan(&self) -> Option<&Approval> {
        let plan = self.plan.as_ref()?;
        let approval = self.approval.as_ref();
        approval.filter(|approval| approval.diff_hash == plan.diff_hash)
    }

    /// The trees for which healing stops if the incident ends badly. A failure blames its files; a signal does not.
    #[must_use]
    pub fn blamed(&self) -> Vec<TreeId> {
        match self.class {
            Class::Failure(_) if self.has_no_suspect() && !self.plans_an_edit() => vec![],
            Class::Failure(_) => vec![self.suspect_tree.clone()],
            Class::Signal(_) | Class::Request(_) => vec![],
        }
    }

    /// The outages that it is about, each with its cluster; none for an incident about pods or a signal.
    pub fn outages(&self) -> impl Iterator<Item = (&ClusterName, &Blame)> {
        self.targets.iter().flat_map(|(cluster, findings)| {
            let blames = findings
                .iter()
                .filter_map(|finding| finding.outage.as_deref());
            blames.map(move |blame| (cluster, blame))
        })
    }

    /// Whether it is about an outage.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        self.outages().next().is_some()
    }

    /// Whether it is about an outage for which no change of its application is a suspect.
    #[must_use]
    pub fn has_no_suspect(&self) -> bool {
        self.is_outage() && self.outages().all(|(_, blame)| blame.objects.is_empty())
    }

    /// The one that new findings join, of the open incidents with their application and cause. Each outage has its own.
    pub fn joined_by<I: Borrow<Self>>(
        open: impl Iterator<Item = I>,
        findings: &[Finding],
    ) -> Option<I> {
        let is_same_fault = |incident: &I| {
            let mut known = incident.borrow().targets.values().flatten();
            known.any(|known| findings.iter().any(|new| new.continues(known)))
        };
        open.filter(|incident| !Finding::are_outages(findings) || is_same_fault(incident))
            .min_by_key(|incident| !is_same_fault(incident))
    }

    /// Whether its plan only lacks a person's word: regraft made it in the mode `observe`.
    #[must_use]
    pub fn is_observed(&self) -> bool {
        let plan = self.plan.as_ref();
        self.phase == Phase::Open && plan.is_some_and(|plan| plan.delivery == Delivery::Observe)
    }

    /// Whether it has a plan that edits the application's files. An operation has a file of its own, which is new in each incident.
    #[must_use]
    pub fn plans_an_edit(&self) -> bool {
        self.plan
            .as_ref()
            .is_some_and(|plan| plan.action.operation().is_none())
    }

    /// Whether a person asked for its repair. It then pages in every mode.
    #[must_use]
    pub fn is_asked_for(&self) -> bool {
        let mut attempts = self.attempts.iter();
        attempts.any(|attempt| attempt.approval.is_some())
            || self.request.is_some()
            || self.approval.is_some()
            || self.consent.is_some()
    }

    /// Whether the next plan is the rollback that a person asked for, and not its take-back.
    #[must_use]
    pub const fn carries_out_request(&self) -> bool {
        self.request.is_some() && self.attempts.is_empty()
    }

    /// The approved commit that the leader may merge now. The executor permits that, and withdraws it by an ordinary wait.
    #[must_use]
    pub fn commit_to_merge(&self) -> Option<&Revision> {
        use crate::StepReason::{Approved, Merging, Proposed, Waiting};
        let is_permitted = [Approved, Proposed, Waiting]
            .into_iter()
            .all(|ended_by| self.step_in_force(Merging, ended_by).is_some());
        self.proposed
            .as_ref()
            .filter(|_| is_permitted && self.phase == Phase::Proposed && self.is_approved())
    }

    /// Whether nothing but limits keeps its repair from the tracked branch. regraft pushes it once they allow that.
    /// The daily limit of one action is a sign of a loop, so it leaves the repair to a person.
    #[must_use]
    pub fn is_queued(&self) -> bool {
        let mut objections = self
            .guards
            .iter()
            .filter(|result| result.answer != Answer::Passed)
            .peekable();
        matches!(self.phase, Phase::Open | Phase::Proposed)
            && objections.peek().is_some()
            && objections
                .all(|result| result.guard.is_limit() && result.guard != crate::Guard::SameAction)
    }

    /// Whether regraft has gone on with a proposal that nobody approved, because its turn came.
    #[must_use]
    pub fn took_its_turn(&self) -> bool {
        let earlier = self.attempts.iter().map(|attempt| &attempt.approval);
        self.newest_step(crate::StepReason::Proposed).is_some()
            && (self.phase == Phase::Planned || self.had_lock())
            && earlier.chain([&self.approval]).all(Option::is_none)
    }

    /// Whether regraft gave up without a repair in Git, so that a new incident can decide again.
    #[must_use]
    pub fn can_be_retried(&self) -> bool {
        let outcome = self.outcome.as_ref().map(|outcome| outcome.kind);
        matches!(outcome, Some(OutcomeKind::Escalated | OutcomeKind::Expired))
            && self.committed.is_none()
            && self.attempts.is_empty()
            && self.request.is_none()
            && !self.is_vetoed()
            && !self.is_retried()
    }

    /// Whether it does not wait for the target with this status. A target without one was just assigned, or has no member.
    #[must_use]
    pub fn goes_on_without(&self, status: Option<&TargetStatus>, now: Timestamp) -> bool {
        let is_overdue = now >= self.opened_at.plus(TargetStatus::BACK_WITHIN);
        status.map_or(is_overdue, |status| status.is_away(now))
    }

    /// Whether it is the incident of an application, or its plan scales that application too.
    #[must_use]
    pub fn concerns(&self, application: &ApplicationName) -> bool {
        let mut counts = self.plan.iter().flat_map(|plan| plan.action.counts());
        self.application == *application
            || counts.any(|count| count.target.application == *application)
    }

    /// Whether it is about to decide for all applications of a repository with this class of failover. No second one opens meanwhile.
    #[must_use]
    pub fn gathers(&self, repository: &RepositoryName, class: Class, now: Timestamp) -> bool {
        class.is_failover()
            && (self.class, &self.repository) == (class, repository)
            && matches!(self.phase, Phase::Open | Phase::Planned | Phase::Locked)
            && !self.is_observed()
            && now < self.opened_at.plus(Self::MAX_GATHERING)
    }

    /// Longest time for which a failover keeps another from opening. It may wait for something that the other does not need.
    pub const MAX_GATHERING: Seconds = Seconds(45);

    /// Whether it has not ended.
    pub fn is_open(&self) -> bool {
        self.phase != Phase::Ended
    }
}

/// The kind of an incident: a workload failure, a signal, or a person's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Class {
    /// A workload fails.
    Failure(FailureClass),
    /// A signal fires.
    Signal(SignalClass),
    /// A person asks for a repair; since format 4.
    Request(RequestClass),
}

words! {
    /// The repairs that a person can ask for.
    pub enum RequestClass {
        /// `regraft rollback`.
        Rollback => "ManualRollback",
    }
}

impl Class {
    /// Whether two incidents of an application have one cause. All its failures count as one fault, which a manual rollback
    /// takes over.
    #[must_use]
    pub fn shares_cause(self, other: Self) -> bool {
        match (self, other) {
            (Self::Failure(_) | Self::Request(_), Self::Failure(_) | Self::Request(_)) => true,
            _ => self == other,
        }
    }

    /// Its issue in the playbook; `None` if no rule can match it.
    #[must_use]
    pub const fn issue(self) -> Option<Issue> {
        match self {
            Self::Failure(FailureClass::CrashLoopBackOff) => Some(Issue::CrashLoop),
            Self::Failure(_) | Self::Request(_) => Some(Issue::BadRelease),
            Self::Signal(class) => class.issue(),
        }
    }

    /// Whether it is about the loss of a cluster.
    #[must_use]
    pub fn is_failover(self) -> bool {
        self.signal().is_some_and(SignalClass::is_failover)
    }

    /// Its signal class, if it is a signal.
    #[must_use]
    pub fn signal(self) -> Option<SignalClass> {
        match self {
            Self::Failure(_) | Self::Request(_) => None,
            Self::Signal(class) => Some(class),
        }
    }
}

impl From<FailureClass> for Class {
    fn from(class: FailureClass) -> Self {
        Self::Failure(class)
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failure(class) => class.fmt(f),
            Self::Signal(class) => class.fmt(f),
            Self::Request(class) => class.fmt(f),
        }
    }
}

words! {
    /// The phase of an incident.
    pub enum Phase {
        /// regraft gathers evidence until it can make a plan.
        Open => "Open",
        /// A plan passed every guard and waits for its lock.
        Planned => "Planned",
        /// The lock is held; the commit is under way.
        Locked => "Locked",
        /// The commit is on the tracked branch; its effect is verified.
        Committed => "Committed",
        /// The commit waits on a branch of its own for a person. Holds no lock.
        Proposed => "Proposed",
        /// The incident is closed.
        Ended => "Ended",
    }
}

/// How an incident ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    /// The kind of outcome.
    pub kind: OutcomeKind,
    /// A human-readable explanation.
    pub message: String,
}

impl Outcome {
    /// Prefixes a message with its reason.
    #[must_use]
    pub fn message_with_reason(reason: &str, text: &str) -> String {
        format!("{reason}: {text}")
    }
}

words! {
    /// The ways an incident ends.
    pub enum OutcomeKind {
        /// The repair was applied, stayed healthy for the verification window, and the symptom ended.
        Verified => "Verified",
        /// It healed by itself.
        Recovered => "Recovered",
        /// A person's commit came first.
        Superseded => "Superseded",
        /// A person undid our commit; it is never committed again.
        Vetoed => "Vetoed",
        /// Handed to a person.
        Escalated => "Escalated",
        /// Its deadline passed without anything to act on.
        Expired => "Expired",
        /// The repair was applied and stays, but regraft did not see the symptom end; since format 4.
        Unverified => "Unverified",
    }
}

/// A person's approval of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Approval {
    /// The approver.
    pub actor: String,
    /// Hash of the approved diff. The approval covers no other diff.
    pub diff_hash: String,
    /// The time of the approval.
    pub at: Timestamp,
}

impl Approval {
    /// The actor of an approval that a policy's timeout gave, and no person.
    pub const TIMEOUT: &str = "timeout";
    /// Prefix of the actor of a merge. The commit follows.
    const MERGE: &str = "commit ";

    /// The approval that a person gives by merging a proposal.
    #[must_use]
    pub fn by_merge(merge: &Revision, diff_hash: String, at: Timestamp) -> Self {
        let actor = format!("{}{merge}", Self::MERGE);
        Self {
            actor,
            diff_hash,
            at,
        }
    }

    /// Whether it comes from [`Approval::by_merge`].
    #[must_use]
    pub fn is_by_merge(&self) -> bool {
        self.actor.starts_with(Self::MERGE)
    }

    /// Whether a person gave it.
    #[must_use]
    pub fn is_by_person(&self) -> bool {
        self.actor != Self::TIMEOUT
    }
}

/// One entry in the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    /// When, stamped by the leader.
    pub at: Timestamp,
    /// The person or component that acted.
    pub actor: String,
    /// The word of a [`crate::StepReason`] or an [`OutcomeKind`].
    pub reason: String,
    /// A human-readable description.
    pub message: String,
}
