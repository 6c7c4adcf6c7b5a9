//! The actions that a playbook can name: one trait, and one file for each.
//!
//! An action only drafts. For all of them, [`crate::pipeline`] makes the edits, runs the guards and writes the plan.
//! The engine commits and verifies a plan, and notices its veto, by its [`Footprint`](regraft_model::plan::Footprint) alone.

mod add_nodes;
mod circuit_breaker;
mod cordon;
pub(crate) mod counts;
mod cpu_limit;
mod drain;
mod evict;
mod fields;
mod grow_volume;
pub(crate) mod isolate;
pub(crate) mod leak;
mod memory_limit;
mod page;
pub(crate) mod raised;
mod replace_node;
pub(crate) mod restart;
mod restart_pod;
pub(crate) mod rollback;
pub(crate) mod runbook;
pub(crate) mod scale;
mod set_resources;
pub(crate) mod shift_traffic;
mod stabilize_autoscaler;

pub use restart::is_due;

use crate::case::{Case, Decision, Stop};
use crate::operation;
use crate::pipeline::Change;
use regraft_model::operation::Task;
use regraft_model::plan::{Action, Rejected};
use regraft_model::{ClusterName, GuardResult, Incident, Policy, Remedy, Signal, Timestamp};

/// One action.
pub(crate) trait Repair {
    /// Its wording and its safety properties.
    fn spec(&self) -> Spec;

    /// The change that treats a signal, or why there is none.
    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop>;

    /// The advice for people after it has worked, to follow "Next:".
    fn advice(&self, incident: &Incident) -> String;

    /// A decision to take in place of its own change. The error names the alternative that it rejected, if it weighed one.
    fn better_repair(
        &self,
        _case: &Case<'_>,
        _change: &Change<'_>,
        _results: &[GuardResult],
    ) -> Result<Decision, Option<Rejected>> {
        Err(None)
    }
}

pub(crate) fn repair(remedy: Remedy) -> &'static dyn Repair {
    match remedy {
        Remedy::AddNodeCapacity => &add_nodes::AddNodeCapacity,
        Remedy::CordonNode => &cordon::CordonNode,
        Remedy::DrainAndCordon => &drain::DrainAndCordon,
        Remedy::EnableCircuitBreaker => &circuit_breaker::EnableCircuitBreaker,
        Remedy::EvictLowPriority => &evict::EvictLowPriority,
        Remedy::GrowVolume => &grow_volume::GrowVolume,
        Remedy::IncreaseCpuLimit => &cpu_limit::IncreaseCpuLimit,
        Remedy::IncreaseMemoryLimit => &memory_limit::IncreaseMemoryLimit,
        Remedy::IsolateWorkload => &isolate::IsolateWorkload,
        Remedy::NotifyOncall => &page::NotifyOncall,
        Remedy::ReplaceNode => &replace_node::ReplaceNode,
        Remedy::RestartDeployment => &restart::RestartDeployment,
        Remedy::RestartPod => &restart_pod::RestartPod,
        Remedy::RollbackDeployment => &rollback::RollbackDeployment,
        Remedy::RunRunbook => &runbook::RunRunbook,
        Remedy::ScaleHorizontal => &scale::ScaleHorizontal,
        Remedy::SetResources => &set_resources::SetResources,
        Remedy::ShiftTraffic => &shift_traffic::ShiftTraffic,
        Remedy::StabilizeAutoscaler => &stabilize_autoscaler::StabilizeAutoscaler,
    }
}

/// The words and the properties of an action.
#[must_use]
pub fn spec(remedy: Remedy) -> Spec {
    repair(remedy).spec()
}

/// The advice for people after an action has worked, to follow "Next:".
#[must_use]
pub fn advice(remedy: Remedy, incident: &Incident) -> String {
    repair(remedy).advice(incident)
}

/// The wording and safety properties of an action. No field has a default: a new action has to answer each question.
#[derive(Clone, Copy, Debug)]
pub struct Spec {
    /// How a story names it.
    pub verb: Verb,
    /// How a story names its take-back; none if regraft cannot take it back.
    pub take_back: Option<Verb>,
    /// Whether `onApprovalTimeout: Proceed` may commit it without a person.
    pub timeout_may_approve: bool,
    /// The next step if its signal outlasts `verifyFor`.
    pub if_signal_lasts: IfSignalLasts,
    /// Set if the action silences its detector for a while. Until this time, a missing signal proves nothing.
    pub provable_from: Option<fn(&Incident, &Policy) -> Timestamp>,
}

/// The next step after a repair whose signal lasts. An action that [only contains](Remedy::only_contains) the harm always stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfSignalLasts {
    /// The next rule follows if the signal [has to end](regraft_model::SignalClass::has_to_end). Otherwise the repair stays, unverified.
    Judge,
    /// The next rule follows for every signal.
    NextRule,
    /// As `Judge`, but the effect takes minutes to come: the repair stays unverified only at the incident's deadline.
    Wait,
}

/// The words before the name of an application or a node: "raise" or "raised", then " the CPU limit of".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verb {
    /// To follow "to".
    pub infinitive: &'static str,
    /// To follow "regraft".
    pub past: &'static str,
    /// Empty, or with a space before it.
    pub object: &'static str,
}

impl Verb {
    /// The take-back of changed values.
    pub const TAKE_BACK: Self = Self::new("undo", "undid", " the repair of");
    /// The removal of replicas that regraft added.
    pub const SCALE_DOWN: Self = Self::new("scale down", "scaled down", "");
    const REMOVE_OPERATION: Self = Self::new("remove", "removed", " a finished operation of");

    const fn new(infinitive: &'static str, past: &'static str, object: &'static str) -> Self {
        Self {
            infinitive,
            past,
            object,
        }
    }
}

/// A signal, and the cluster that reports it.
#[derive(Clone, Copy)]
pub(crate) struct Trigger<'a> {
    pub(crate) cluster: &'a ClusterName,
    pub(crate) signal: &'a Signal,
}

impl Trigger<'_> {
    /// The draft of an operation in the cluster that reports the signal.
    pub(crate) fn operation(self, case: &Case<'_>, task: Task) -> Draft {
        Draft::new(operation::new(case, vec![self.cluster.clone()], task))
    }

    /// The refusal of an action that cannot treat this signal.
    fn not_for(self, remedy: Remedy) -> Stop {
        let message = format!(
            "{}; {remedy} does not treat this symptom",
            self.signal.evidence
        );
        Stop::escalate("NotApplicable", message)
    }
}

/// The change that an action asks for.
pub(crate) struct Draft {
    pub(crate) action: Action,
    /// Why a person has to review it.
    pub(crate) risk: Option<String>,
}

impl Draft {
    pub(crate) fn new(action: Action) -> Self {
        Self { action, risk: None }
    }

    fn with_risk(self, risk: Option<String>) -> Self {
        Self { risk, ..self }
    }
}
