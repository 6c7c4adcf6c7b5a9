//! Removes the branches of proposals that nobody waits for any more.
//!
//! Expected flow: with its tip, a remote tells the leader which branches for proposals it has; those whose incident has
//! ended are removed, one at a time.
//! Guarantees: decided from what the remote has now, so that a crash leaves nothing for good; nothing is asked for where
//! there is nothing to remove, and a remote that refuses is asked [`MAX_TRIES`] times as long as nobody moves the branch
//! and the leader stays.
//! Assumptions: the edge removes only what we wrote and nobody changed, and only from where it was seen.

use super::Sources;
use super::lead::Leader;
use crate::{Effect, Level, MemberState, Outbox};
use regraft_model::git::{PROPOSAL_BRANCHES, Removal, RemovalOutcome};
use regraft_model::{BranchName, IncidentId, RepositoryName, Revision, Timestamp};
use regraft_state::record::Subject;
use std::collections::BTreeMap;

/// Times that a remote may refuse to remove a branch; then it is left alone.
const MAX_TRIES: u32 = 3;
/// Pause before it is asked again.
const AGAIN_MS: i64 = 30_000;

/// A branch for a proposal that a remote has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProposalBranch {
    tip: Revision,
    tries: u32,
    again: Timestamp,
}

/// By repository and name.
pub(super) type Branches = BTreeMap<(RepositoryName, BranchName), ProposalBranch>;

impl Leader {
    /// A remote told all branches for proposals that it has.
    pub(crate) fn branches_listed(
        &mut self,
        repository: &RepositoryName,
        mut tips: BTreeMap<BranchName, Revision>,
    ) {
        self.branches.retain(|(held_by, name), seen| {
            // One that was moved begins anew.
            held_by != repository
                || (tips.get(name) == Some(&seen.tip) && tips.remove(name).is_some())
        });
        let new = tips.into_iter().map(|(name, tip)| {
            let (tries, again) = (0, Timestamp::default());
            (
                (repository.clone(), name),
                ProposalBranch { tip, tries, again },
            )
        });
        self.branches.extend(new);
    }

    /// Asks each remote to remove one branch that nobody waits for.
    pub(crate) fn remove_branches(
        &mut self,
        state: &MemberState,
        sources: &Sources,
        now: Timestamp,
        out: &mut Outbox,
    ) {
        let Some(installation) = state.installation.clone() else {
            return;
        };
        if !state.is_confirmed(now) {
            return;
        }
        let repositories: Vec<RepositoryName> = sources.tracked.keys().cloned().collect();
        for repository in repositories {
            let mut seen = self.branches.iter();
            let next = seen.find(|((held_by, name), seen)| {
                *held_by == repository
                    && seen.tries < MAX_TRIES
                    && seen.again <= now
                    && is_over(state, name)
            });
            let Some(((_, branch), seen)) = next else {
                continue;
            };
            let removal = Removal {
                branch: branch.clone(),
                tip: seen.tip.clone(),
                key: plan_of(branch).to_owned(),
                installation: installation.clone(),
            };
            if out.may_request(now, format!("remove/{repository}")) {
                out.push(Effect::Remove {
                    repository,
                    removal,
                });
            }
        }
    }

    pub(crate) fn branch_removed(
        &mut self,
        now: Timestamp,
        repository: &RepositoryName,
        removal: &Removal,
        outcome: RemovalOutcome,
        out: &mut Outbox,
    ) {
        out.asked.remove(&format!("remove/{repository}"));
        let key = (repository.clone(), removal.branch.clone());
        let Some(seen) = self
            .branches
            .get_mut(&key)
            .filter(|seen| seen.tip == removal.tip)
        else {
            return;
        };
        let branch = &removal.branch;
        match outcome {
            RemovalOutcome::Removed => {
                self.branches.remove(&key);
                let message = format!("{branch} is removed: its incident has ended");
                out.log(Level::Info, repository.as_str(), message);
            }
            RemovalOutcome::Kept { reason } => {
                seen.tries = MAX_TRIES;
                let message = format!("{branch} stays: {reason}");
                out.log(Level::Info, repository.as_str(), message);
            }
            RemovalOutcome::Failed { .. } => seen.again = Timestamp(now.0 + AGAIN_MS),
            RemovalOutcome::Refused { reason } => {
                seen.tries += 1;
                seen.again = Timestamp(now.0 + AGAIN_MS);
                if seen.tries == MAX_TRIES {
                    let message = format!(
                        "{branch} cannot be removed, though its incident has ended: delete it by hand: {reason}"
                    );
                    out.log(Level::Warning, repository.as_str(), message);
                }
            }
        }
    }
}

/// Whether nobody waits for a proposal's branch: its incident has ended, and nobody paused healing.
fn is_over(state: &MemberState, branch: &BranchName) -> bool {
    let id = plan_of(branch).rsplit_once('.').map(|(id, _)| id);
    let Some(id) = id.map(IncidentId::from) else {
        return false;
    };
    if state.suspensions.contains_key(&Subject::All) {
        return false;
    }
    match state.incidents.get(&id) {
        Some(incident) => {
            !incident.is_open() && state.suspension_of(&incident.application).is_none()
        }
        // The number in its name is the index of the entry that opened it. One that this member was told of and does
        // not know has ended so long ago that it is not kept.
        None => {
            let number = id.as_str().rsplit_once('-').map(|(_, number)| number);
            let opened_at = number.and_then(|number| number.parse::<u64>().ok());
            opened_at.is_some_and(|index| index <= state.applied)
        }
    }
}

/// The plan that a branch is for.
fn plan_of(branch: &BranchName) -> &str {
    let name = branch.as_str();
    name.strip_prefix(PROPOSAL_BRANCHES).unwrap_or(name)
}
