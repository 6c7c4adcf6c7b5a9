//! Merges an approved proposal that regraft may not push.
//!
//! Guarantees: regraft merges only its own commit, or one that brings exactly the approved diff. The engine reads a refusal from
//! the record. It then rebuilds the proposal, or pages.

use super::link::{ForgeFailure, Link, Work};
use crate::serve::state;
use regraft_forge::Merge;
use regraft_forge::proposal::Record;
use regraft_model::waiting::CHECKS_WAIT;
use regraft_model::{Incident, Plan, Revision, Timestamp};
use regraft_process::clock;
use regraft_state::compat::Feature;
use std::time::{Duration, Instant};

/// Pause after a refused merge. A review or a check may still allow it.
const REFUSED_PERIOD: Duration = Duration::from_secs(30);

/// What a member remembers of its attempts to merge one proposal.
#[derive(Default)]
pub(super) struct Merging {
    refused_at: Option<Instant>,
    /// A person's commit that brings exactly the approved diff, after the start of the phase in which regraft checked it.
    covered: Option<(Timestamp, Revision)>,
}

/// What an attempt has shown of the tracked branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Base {
    /// It has a commit that the engine may not know.
    Moved,
    Unknown,
}

impl Merging {
    /// Tries once, if the incident permits a merge, and writes a refusal into the record.
    pub(super) async fn attempt(
        &mut self,
        link: &Link,
        incident: &Incident,
        record: &mut Record,
    ) -> Result<Base, ForgeFailure> {
        let (Some(own), Some(plan)) = (incident.commit_to_merge(), &incident.plan) else {
            return Ok(Base::Unknown);
        };
        let since = incident.phase_since;
        let was_refused = record
            .merge_refusal
            .as_ref()
            .is_some_and(|(at, _)| *at == since);
        let is_paused = was_refused
            && self
                .refused_at
                .is_some_and(|at| at.elapsed() < REFUSED_PERIOD);
        if is_paused || !is_current(link, incident).await {
            return Ok(Base::Unknown);
        }
        self.covered.take_if(|(at, _)| *at != since);
        let commit = self.covered.as_ref().map_or(own, |(_, head)| head).clone();
        let mut base = Base::Unknown;
        let replica = &link.member.replica;
        let supports_rebuilds = replica.check_format(Feature::Rebuilds.since()).is_ok();
        let why = match merge(link, incident, record.number, commit).await? {
            Merge::Done => return Ok(Base::Moved),
            Merge::Checking => return Ok(base),
            Merge::AwaitsChecks(_) if clock::now() < since.plus(CHECKS_WAIT) => {
                record.has_checks = supports_rebuilds;
                return Ok(base);
            }
            // A forge compares the branches some time after a push.
            Merge::Behind { tip } if tip == plan.parent && self.covered.is_none() => {
                return Ok(base);
            }
            Merge::Behind { tip } => {
                if tip != plan.parent {
                    base = Base::Moved;
                }
                format!(
                    "its branch is behind {}, which accepts only pull requests that are up to date",
                    incident.branch
                )
            }
            Merge::Changed { head } => {
                if is_covered(link, incident, plan, &head).await? {
                    // The check took time, so the next round looks for a veto again before it merges.
                    self.covered = Some((since, head));
                    return Ok(base);
                }
                "its branch has commits that are not part of the approved repair".to_owned()
            }
            Merge::AwaitsChecks(why) | Merge::Refused(why) => why,
        };
        self.refused_at = Some(clock::instant());
        record.merge_refusal = Some((since, why));
        record.needs_rebuild = base == Base::Moved && supports_rebuilds;
        Ok(base)
    }
}

async fn merge(
    link: &Link,
    incident: &Incident,
    number: u64,
    commit: Revision,
) -> Result<Merge, ForgeFailure> {
    if link.repository.trust.verify.is_some() {
        // An untrusted merge commit would stop every deployment from the branch.
        let why =
            "the repository's `verify` setting requires a trusted signature on the merge commit";
        return Ok(Merge::Refused(why.to_owned()));
    }
    let base = incident.branch.clone();
    link.call(Work::Proposals, move |forge| {
        forge.merge(number, base.as_str(), &commit)
    })
    .await
}

/// Whether the approval covers a person's commit, such as the one that the button "Update branch" makes.
async fn is_covered(
    link: &Link,
    incident: &Incident,
    plan: &Plan,
    head: &Revision,
) -> Result<bool, ForgeFailure> {
    let branch = incident.proposal_branch(&plan.id);
    let action = format!("compare {branch} with the approved repair");
    let head = head.clone();
    let edits = plan.commit_edits();
    link.in_review_clone(action, move |repository| {
        repository.brings_exactly(branch.as_str(), &head, &edits)
    })
    .await
}

/// The last look before a merge: a linearizable read, so that it misses no veto and no suspension.
async fn is_current(link: &Link, incident: &Incident) -> bool {
    link.ready().await;
    let replica = &link.member.replica;
    replica.barrier().await.is_ok()
        && state::standing(replica, &incident.id).is_ok_and(|standing| {
            standing.suspension.is_none() && standing.incident.as_ref() == Some(incident)
        })
}
