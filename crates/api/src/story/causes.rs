//! A diagnosis and a ladder, for people.

use super::actions;
use regraft_model::diagnosis::{Cause, Diagnosis, Hypothesis, Layer};
use regraft_model::id::PlanId;
use regraft_model::incident::Incident;
use regraft_model::playbook::Rung;
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The possible causes, along the way from the workload to the commits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Causes {
    /// The likeliest one, or unknown.
    pub cause: Cause,
    /// The same with its subject and confidence, in a sentence.
    pub summary: String,
    /// Every layer, in order.
    pub layers: Vec<LayerCauses>,
}

/// The possible causes in one layer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LayerCauses {
    /// The layer.
    pub layer: Layer,
    /// The likeliest first; none if it has no evidence.
    pub hypotheses: Vec<Hypothesis>,
}

/// A commit that an incident has left behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EarlierRepair {
    /// Its plan.
    pub plan: PlanId,
    /// Its kind: `scale up`, `take back`.
    pub action: String,
    /// Its rung; none if it takes another one back.
    pub rung: Option<Rung>,
    /// What it changed, to follow "It".
    pub change: String,
    /// The rule that chose it; may be empty.
    pub rule: String,
    /// The commit.
    pub commit: Revision,
    /// When it was found on the tracked branch.
    pub at: Timestamp,
    /// Why the incident went on.
    pub result: String,
}

impl Causes {
    /// Of equally likely causes, the summary names the one with this subject.
    pub(super) fn of(diagnosis: &Diagnosis, subject: Option<&str>) -> Self {
        let likeliest = diagnosis.likeliest().map(|first| {
            let mut equal = diagnosis
                .hypotheses
                .iter()
                .filter(|it| (it.cause, it.confidence) == (first.cause, first.confidence));
            equal
                .find(|it| Some(it.subject.as_str()) == subject)
                .unwrap_or(first)
        });
        let layer = |&layer: &Layer| {
            let all = diagnosis.hypotheses.iter();
            let own = all.filter(|it| it.cause.layer() == Some(layer));
            LayerCauses {
                layer,
                hypotheses: own.cloned().collect(),
            }
        };
        Self {
            cause: diagnosis.cause,
            summary: match likeliest {
                Some(it) => format!("Likeliest cause: {}.", hypothesis(it)),
                None => "The cause is unknown.".to_owned(),
            },
            layers: Layer::ALL.iter().map(layer).collect(),
        }
    }

    /// One line for each layer or cause, and indented ones for its evidence.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for LayerCauses { layer, hypotheses } in &self.layers {
            for it in hypotheses {
                lines.push(format!("{layer}: {}", hypothesis(it)));
                lines.extend(it.evidence_for.iter().map(|it| format!("  for: {it}")));
                lines.extend(
                    it.evidence_against
                        .iter()
                        .map(|it| format!("  against: {it}")),
                );
            }
        }
        lines
    }
}

impl EarlierRepair {
    pub(super) fn all(incident: &Incident) -> Vec<Self> {
        let attempts = incident.attempts.iter();
        let described = attempts.map(|it| Self {
            plan: it.plan.id.clone(),
            action: it.plan.action.as_str().to_owned(),
            rung: it.plan.action.remedy().map(regraft_model::Remedy::rung),
            change: actions::change(&it.plan),
            rule: actions::rule(&it.plan),
            commit: it.committed.clone(),
            at: it.committed_at,
            result: it.result.clone(),
        });
        described.collect()
    }

    /// The plan, its change and its result.
    #[must_use]
    pub fn line(&self) -> String {
        format!("{} {}; {}", self.plan, self.change, self.result)
    }
}

/// `dependency (shop/db), 85% confidence`.
fn hypothesis(it: &Hypothesis) -> String {
    let (cause, confidence) = (it.cause, it.confidence.as_percent());
    match it.subject.as_str() {
        "" => format!("{cause}, {confidence} confidence"),
        subject => format!("{cause} ({subject}), {confidence} confidence"),
    }
}
