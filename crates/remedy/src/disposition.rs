//! Will it revert? [`disposition`] answers that for failing pods, for failing requests and for the backtest.
//!
//! ```text
//! statuses, incidents, history ── explain::assess ──> Assessment ── disposition ──> revert | propose | wait | page | end
//! ```
//!
//! The guards of the change come afterwards. They can hold a revert back, and never bring one about.

use crate::reasons::{Doubt, PageReason, Pending};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::playbook::Playbook;
use regraft_model::{Cause, Diagnosis, IncidentId, Issue, ObjectKey, Ratio, Remedy};
use std::collections::BTreeSet;

/// Decides what to do about a failure. The first arm that matches wins.
#[must_use]
pub fn disposition(assessment: &Assessment, playbook: &Playbook) -> Disposition {
    use Disposition::{Page, Propose, Revert, Superseded, Wait};
    let wait_or_page = |pending: &Pending| {
        if pending.is_overdue {
            Page(PageReason::TimedOut(pending.reason.clone()))
        } else {
            Wait(pending.clone())
        }
    };
    let suspect = match (&assessment.owner, &assessment.culprit) {
        (_, Culprit::Replaced) => return Superseded(None),
        (Owner::TakenOver(other), _) => return Superseded(Some(other.clone())),
        (Owner::AlreadyPaged(other), _) => return Page(PageReason::AlreadyPaged(other.clone())),
        (_, Culprit::Intended(pending)) => return Wait(pending.clone()),
        (Owner::Other(pending), _) | (Owner::This, Culprit::Unclear(pending)) => {
            return wait_or_page(pending);
        }
        (Owner::This, Culprit::NoCommit(reason)) => return Page(reason.clone()),
        (Owner::This, Culprit::Commit(suspect)) => suspect,
    };
    if let Some(pending) = &suspect.missing_evidence {
        return wait_or_page(pending);
    }
    let rule = RevertRule::find(playbook, suspect.issue, &suspect.diagnosis);
    match (suspect.doubts.first(), rule) {
        (Some(doubt), _) if suspect.is_contested => Page(PageReason::Contested(doubt.clone())),
        (_, RevertRule::Missing) => Page(PageReason::NoRule),
        (Some(doubt), _) => Propose(Some(doubt.clone())),
        (None, RevertRule::Unmet(_)) => Propose(None),
        (None, RevertRule::Met(_)) => Revert,
    }
}

/// What regraft does about a failure in the mode `auto`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Disposition {
    /// Push the revert.
    Revert,
    /// Ask a person to approve the revert: for this doubt, or because the playbook asks for more confidence.
    Propose(Option<Doubt>),
    /// Decide again later.
    Wait(Pending),
    /// Hand the failure to a person. Nobody is paged twice for it.
    Page(PageReason),
    /// End the incident, because this other one or a newer commit has taken its place.
    Superseded(Option<IncidentId>),
}

/// Everything that regraft knows about the failure of one incident, at one moment.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// The incident that deals with the failure.
    pub owner: Owner,
    /// Its cause.
    pub culprit: Culprit,
}

/// The incident that deals with a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owner {
    /// The one that is being decided.
    This,
    /// Another one that is open, or about to open. This one goes on if the failure outlasts it.
    Other(Pending),
    /// Another one about the same outage, so that this one is not needed.
    TakenOver(IncidentId),
    /// Another one that has handed the failure to people.
    AlreadyPaged(IncidentId),
}

/// The cause of a failure, as far as a revert is concerned.
#[derive(Clone, Debug)]
pub enum Culprit {
    /// Commits of the incident's application.
    Commit(Suspect),
    /// A commit whose author has marked it as intended, until the mark expires.
    Intended(Pending),
    /// A commit was the suspect, and a newer one has replaced it.
    Replaced,
    /// It is too early to say.
    Unclear(Pending),
    /// Nothing that regraft could revert.
    NoCommit(PageReason),
}

/// The changes that a revert would take back, and the evidence about them.
#[derive(Clone, Debug)]
pub struct Suspect {
    /// The objects to restore.
    pub objects: BTreeSet<ObjectKey>,
    /// The issue whose rules in the playbook apply.
    pub issue: Issue,
    /// The confidence in each cause.
    pub diagnosis: Diagnosis,
    /// The evidence for the revert, for people.
    pub evidence: String,
    /// The reasons to ask a person, the weightiest first.
    pub doubts: Vec<Doubt>,
    /// Whether the first doubt names a cause that fits as well as the commit does.
    pub is_contested: bool,
    /// Fresh evidence that a revert needs, and that has not arrived (I7).
    pub missing_evidence: Option<Pending>,
}

impl Assessment {
    /// The assessment of a failure that no other incident deals with.
    #[must_use]
    pub fn new(culprit: Culprit) -> Self {
        Self {
            owner: Owner::This,
            culprit,
        }
    }
}

impl Suspect {
    /// A suspect of which only the confidence is known, as in a backtest.
    #[must_use]
    pub fn with_confidence(issue: Issue, confidence: Ratio) -> Self {
        let hypothesis = Hypothesis {
            cause: Cause::Change,
            subject: String::new(),
            confidence,
            evidence_for: Vec::new(),
            evidence_against: Vec::new(),
        };
        Self {
            objects: BTreeSet::new(),
            issue,
            diagnosis: Diagnosis {
                cause: Cause::Change,
                hypotheses: vec![hypothesis],
                suspects: Vec::new(),
            },
            evidence: String::new(),
            doubts: Vec::new(),
            is_contested: false,
            missing_evidence: None,
        }
    }
}

/// What a playbook says about a revert, with the confidence that its rule asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RevertRule {
    Met(Ratio),
    Unmet(Ratio),
    /// It has no such rule, or an earlier rule with another action fits.
    Missing,
}

impl RevertRule {
    pub(crate) fn find(playbook: &Playbook, issue: Issue, diagnosis: &Diagnosis) -> Self {
        let mut unmet = Self::Missing;
        for rule in playbook.rules_for(issue) {
            let fits = diagnosis.confidence_in(rule.action) >= rule.confidence;
            match (rule.action, fits) {
                (Remedy::RollbackDeployment, true) => return Self::Met(rule.confidence),
                (Remedy::RollbackDeployment, false) => unmet = Self::Unmet(rule.confidence),
                (_, true) => break,
                (_, false) => {}
            }
        }
        unmet
    }
}

#[cfg(test)]
mod tests;
