//! Which format brought which feature. All code that adapts to members of an older version asks this table.
//!
//! During an upgrade, the state keeps the newest format that all members read ([`crate::format`]). An older member would
//! drop or refuse a newer feature, and then hold another state than the rest (I4). So nobody uses the feature until then.

use crate::command::{
    EFFECT_FORMAT, OPERATION_FORMAT, SIGHT_FORMAT, STATUS_FORMAT, TROUBLE_FORMAT,
};
use crate::transaction::Transaction;
use crate::{Halt, table};

/// Something that came with a format of the state.
#[derive(Clone, Copy, Debug)]
pub enum Feature {
    /// Sessions of clients.
    Sessions,
    /// The audit records changes of the members.
    MemberNotes,
    /// Statuses, findings and plans say on which inputs a workload ran.
    Troubles,
    /// Signals, notices, claims, and the ladder of their repairs.
    Signals,
    /// Diagnoses, grades and experiments.
    Notes,
    /// A proposal can be merged, planned again, or time out.
    Reviews,
    /// Playbooks, boundaries, order and build options in the recorded configuration.
    Policies,
    /// Operations in Git, and their progress.
    Operations,
    /// Waves and hooks.
    Waves,
    /// Memos.
    Memos,
    /// An installation can take over another one's objects.
    TakeOver,
    /// The audit names corrected drift and orphaned objects.
    DetailedAudit,
    /// Statuses list unsettled workloads.
    Unsettled,
    /// Policies name bots, and a rollback tells a bot to skip a version.
    Bots,
    /// The outcome `Unverified`.
    Unverified,
    /// The leader records that a pull request is still open.
    ForgeConfirmation,
    /// A full timeline keeps the steps that decisions read. Before, it dropped its second step.
    LastingSteps,
    /// Statuses hold impact, calls and changes, and incidents are about outages.
    Impact,
    /// Applications that Flux or Argo CD deploys.
    Alongside,
    /// People acknowledge incidents, and ask for rollbacks and retries. The configuration has runbooks and links.
    OnCall,
    /// A configuration is recorded in steps.
    Staging,
    /// Statuses say whether applied inputs serve. Policies say whether downgrades are safe.
    Serving,
    /// New incidents have the facts of their messages as fields.
    Details,
    /// Plans name the other applications that they change, and teams approve for their own.
    Consent,
    /// Statuses have routes, dated onsets, stalled work, and the evidence of a verification.
    Onsets,
    /// A report on a deployer has its hooks, its history, and the limits of a build. ResourceSets are applications.
    Coverage,
    /// Releases with their verdicts, and bad versions. The audit names who merged a repair.
    History,
    /// Signals about the backends of routes, the shift of their weights, and the replacement of nodes.
    Rerouting,
    /// The leader records that a pull request is behind its base, and the executor rebuilds the approved repair.
    Rebuilds,
    /// Statuses list the sources that give no evidence, and operators retire sources.
    Sight,
    /// A head has the time of its last rewrite, which notifies people. A revert is linked to the next failure of its release.
    Rewrites,
    /// Failing synthetic checks are an impact, and routes list their hosts and paths.
    Checks,
    /// Findings say whether only pods from before a repair serve, and statuses say when pods logged a migration.
    OldPods,
    /// Statuses say which services are idle.
    Users,
    /// Members report the abilities that they lack.
    Abilities,
    /// Statuses say whether a failure looks like a mistake, such as a dropped port, or like a denial, and incidents wait for a commit that is marked as intended.
    Intent,
    /// Applications set replicas for single clusters, plans change those, and a lost cluster gives the others more pods.
    Failover,
}

impl Feature {
    /// The first format that has it.
    pub const fn since(self) -> u32 {
        use Feature::*;
        match self {
            Sessions | MemberNotes => OPERATION_FORMAT,
            Troubles | Signals | Notes | Reviews | Policies | Operations | Waves | Memos
            | TakeOver | DetailedAudit => TROUBLE_FORMAT,
            Unsettled | Unverified | ForgeConfirmation | LastingSteps | Impact | Alongside
            | Bots | OnCall | Staging => STATUS_FORMAT,
            Serving | Details | Consent | Onsets | Coverage | History | Rerouting => EFFECT_FORMAT,
            Sight | OldPods | Rewrites | Checks | Rebuilds | Users | Abilities | Intent
            | Failover => SIGHT_FORMAT,
        }
    }
}

impl Transaction<'_> {
    /// Whether every member knows a feature.
    pub(crate) fn supports(&self, feature: Feature) -> Result<bool, Halt> {
        Ok(self.get(table::FORMAT)? >= Some(feature.since()))
    }
}
