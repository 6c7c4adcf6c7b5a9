//! A plan as it is stored and shown: the fields of every action side by side, in the order they always had.

use super::{
    Action, BotRelease, Choice, Delivery, Edit, GuardResult, MemoryLimit, Plan, Rejected, Rescale,
    Restart, Rollback, Scale, Setting, TakeBack,
};
use crate::config::Mode;
use crate::id::{ApplicationName, BranchName, IncidentId, PlanId, RepositoryName};
use crate::operation::Operation;
use crate::source::Revision;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Stored {
    id: PlanId,
    installation: String,
    incident: IncidentId,
    application: ApplicationName,
    repository: RepositoryName,
    branch: BranchName,
    action: Word,
    parent: Revision,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restores: Option<Revision>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    suspects: Option<Vec<Revision>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    suspect_inputs: Option<BTreeMap<String, String>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    restored_inputs: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    also_restores: BTreeMap<ApplicationName, BTreeMap<String, String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    bot: Option<Box<BotRelease>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    versions: Vec<crate::version::VersionChange>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    scale: Option<Scale>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    restart: Option<Restart>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    memory_limit: Option<MemoryLimit>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    set: Option<Setting>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    operation: Option<Box<Operation>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    take_back: Option<TakeBack>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rescale: Option<Rescale>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    choice: Option<Choice>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    also_changes: BTreeSet<ApplicationName>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    chart_version: Option<Edit>,
    edits: Vec<Edit>,
    message: String,
    diff_hash: String,
    mode: Mode,
    delivery: Delivery,
    guards: Vec<GuardResult>,
    rejected: Vec<Rejected>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Word {
    Rollback,
    Scale,
    Restart,
    MemoryLimit,
    Set,
    Operate,
    TakeBack,
    Rescale,
}

impl From<Plan> for Stored {
    fn from(plan: Plan) -> Self {
        let mut stored = Self {
            id: plan.id,
            installation: plan.installation,
            incident: plan.incident,
            application: plan.application,
            repository: plan.repository,
            branch: plan.branch,
            action: Word::Rollback,
            parent: plan.parent,
            restores: None,
            suspects: None,
            suspect_inputs: None,
            restored_inputs: BTreeMap::new(),
            also_restores: BTreeMap::new(),
            bot: None,
            versions: Vec::new(),
            scale: None,
            restart: None,
            memory_limit: None,
            set: None,
            operation: None,
            take_back: None,
            rescale: None,
            choice: plan.choice,
            also_changes: plan.also_changes,
            chart_version: plan.chart_version,
            edits: plan.edits,
            message: plan.message,
            diff_hash: plan.diff_hash,
            mode: plan.mode,
            delivery: plan.delivery,
            guards: plan.guards,
            rejected: plan.rejected,
        };
        match plan.action {
            Action::Rollback(rollback) => {
                stored.restores = Some(rollback.restores);
                stored.suspects = Some(rollback.suspects);
                stored.suspect_inputs = Some(rollback.suspect_inputs);
                stored.restored_inputs = rollback.restored_inputs;
                stored.also_restores = rollback.also_restores;
                stored.bot = rollback.bot;
                stored.versions = rollback.versions;
            }
            Action::Scale(scale) => (stored.action, stored.scale) = (Word::Scale, Some(scale)),
            Action::Restart(restart) => {
                (stored.action, stored.restart) = (Word::Restart, Some(restart));
            }
            Action::MemoryLimit(limit) => {
                (stored.action, stored.memory_limit) = (Word::MemoryLimit, Some(limit));
            }
            Action::Set(setting) => (stored.action, stored.set) = (Word::Set, Some(setting)),
            Action::Operate(operation) => {
                (stored.action, stored.operation) = (Word::Operate, Some(operation))
            }
            Action::TakeBack(back) => {
                (stored.action, stored.take_back) = (Word::TakeBack, Some(back))
            }
            Action::Rescale(rescale) => {
                (stored.action, stored.rescale) = (Word::Rescale, Some(rescale));
            }
        }
        stored
    }
}

impl TryFrom<Stored> for Plan {
    type Error = &'static str;

    fn try_from(stored: Stored) -> Result<Self, Self::Error> {
        let action = match stored.action {
            Word::Rollback => Action::Rollback(Rollback {
                restores: stored.restores.ok_or("missing field `restores`")?,
                suspects: stored.suspects.ok_or("missing field `suspects`")?,
                suspect_inputs: stored.suspect_inputs.unwrap_or_default(),
                restored_inputs: stored.restored_inputs,
                also_restores: stored.also_restores,
                bot: stored.bot,
                versions: stored.versions,
            }),
            Word::Scale => Action::Scale(stored.scale.ok_or("missing field `scale`")?),
            Word::Restart => Action::Restart(stored.restart.ok_or("missing field `restart`")?),
            Word::MemoryLimit => {
                Action::MemoryLimit(stored.memory_limit.ok_or("missing field `memoryLimit`")?)
            }
            Word::Set => Action::Set(stored.set.ok_or("missing field `set`")?),
            Word::Operate => Action::Operate(stored.operation.ok_or("missing field `operation`")?),
            Word::TakeBack => Action::TakeBack(stored.take_back.ok_or("missing field `takeBack`")?),
            Word::Rescale => Action::Rescale(stored.rescale.ok_or("missing field `rescale`")?),
        };
        Ok(Self {
            id: stored.id,
            installation: stored.installation,
            incident: stored.incident,
            application: stored.application,
            repository: stored.repository,
            branch: stored.branch,
            action,
            parent: stored.parent,
            edits: stored.edits,
            message: stored.message,
            diff_hash: stored.diff_hash,
            mode: stored.mode,
            delivery: stored.delivery,
            guards: stored.guards,
            rejected: stored.rejected,
            choice: stored.choice,
            also_changes: stored.also_changes,
            chart_version: stored.chart_version,
        })
    }
}
