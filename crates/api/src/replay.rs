//! The decisions of an incident, made again from their records.

use regraft_model::id::{IncidentId, MemberId};
use regraft_model::incident::{Incident, OutcomeKind};
use regraft_model::plan::Plan;
use regraft_model::text::{one_line, truncate};
use regraft_model::time::Timestamp;
use regraft_model::words;
use regraft_remedy::{Decided, Record, has_same_message};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;

/// The name of the decision that handed an incident to a person. The others have the ids of their plans.
const ESCALATION: &str = "escalation";
/// Most differences of one decision.
const DIFFERENCES_MAX: usize = 20;
/// Longest value in a difference.
const VALUE_BYTES_MAX: usize = 400;

/// The replay of one incident.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplayDocument {
    /// The incident.
    pub incident: IncidentId,
    /// Its decisions, oldest first.
    pub decisions: Vec<Replayed>,
    /// Why members could not be asked for their records.
    pub unreachable: Vec<String>,
}

/// One decision, made again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Replayed {
    /// The id of its plan, or `escalation`.
    pub decision: String,
    /// The action of its plan, or `page`.
    pub action: String,
    /// What the replay showed.
    pub result: ReplayResult,
    /// The member that made it, and has its record.
    pub member: Option<MemberId>,
    /// When it was made.
    pub at: Option<Timestamp>,
    /// Why it was not replayed; else empty.
    pub message: String,
    /// The first fields that differ.
    pub differences: Vec<Difference>,
}

words! {
    /// What a replay showed. One that says more comes later.
    pub enum ReplayResult {
        /// No member that answered has its record.
        NoRecord => "no record",
        /// Its record, its commits or its builds cannot be read.
        Failed => "failed",
        /// The decision is the same in every field but its texts for people.
        Same => "same",
        /// It is not.
        Different => "different",
    }
}

/// One field of a decision that a replay gave another value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Difference {
    /// `plan.edits[0].after`.
    pub field: String,
    /// Its value in the record.
    pub recorded: String,
    /// Its value now.
    pub replayed: String,
}

impl ReplayDocument {
    /// The decisions that an incident shows, each without a record so far.
    #[must_use]
    pub fn of(incident: &Incident) -> Self {
        let missing = |decision: &str, action: &str| Replayed {
            decision: decision.to_owned(),
            action: action.to_owned(),
            result: ReplayResult::NoRecord,
            member: None,
            at: None,
            message: String::new(),
            differences: Vec::new(),
        };
        let planned = plans(incident).map(|it| missing(it.id.as_str(), it.action.as_str()));
        let escalation = is_escalated(incident).then(|| missing(ESCALATION, "page"));
        Self {
            incident: incident.id.clone(),
            decisions: planned.chain(escalation).collect(),
            unreachable: Vec::new(),
        }
    }

    /// Whether another member may know more.
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        let mut all = self.decisions.iter();
        all.any(|decision| {
            matches!(
                decision.result,
                ReplayResult::NoRecord | ReplayResult::Failed
            )
        })
    }

    /// Takes from another member's answer what says more.
    pub fn merge(&mut self, other: Self) {
        for theirs in other.decisions {
            let mut all = self.decisions.iter_mut();
            if let Some(own) =
                all.find(|it| it.decision == theirs.decision && it.result < theirs.result)
            {
                *own = theirs;
            }
        }
    }

    /// Drops an escalation that no member has recorded: a deadline or a failed verification escalates without a decision.
    pub fn finish(&mut self) {
        if self.unreachable.is_empty() {
            let is_none =
                |it: &Replayed| (&*it.decision, it.result) == (ESCALATION, ReplayResult::NoRecord);
            self.decisions.retain(|it| !is_none(it));
        }
    }
}

impl Replayed {
    /// The name that a record's decision has here.
    #[must_use]
    pub fn name_of(record: &Record) -> &str {
        match &record.decided {
            Decided::Plan(plan) => plan.id.as_str(),
            _ => ESCALATION,
        }
    }

    /// Whether a record is of a decision that the incident took. The state may have refused it, or taken a later one of another
    /// member. After a restore, another incident may have had its id.
    #[must_use]
    pub fn is_of(record: &Record, incident: &Incident) -> bool {
        let is_taken = match &record.decided {
            Decided::Plan(plan) => plans(incident).any(|it| {
                (&it.id, &it.parent, &it.diff_hash) == (&plan.id, &plan.parent, &plan.diff_hash)
                    && has_same_message(it, plan)
            }),
            Decided::Escalation { reason, .. } => incident.ended_for(reason),
            Decided::Other(_) => false,
        };
        is_taken && record.incident.opened_at == incident.opened_at
    }

    /// Notes how a replay compares with the recorded decision. Another wording is no difference.
    pub fn compare(&mut self, recorded: &Decided, replayed: &Decided) {
        let [recorded, replayed] =
            [recorded, replayed].map(|decided| decided.clone().without_prose());
        self.result = match recorded == replayed {
            true => ReplayResult::Same,
            false => ReplayResult::Different,
        };
        let [recorded, replayed] = [recorded, replayed].map(|it| serde_json::json!(it));
        differences("", &recorded, &replayed, &mut self.differences);
        self.differences.truncate(DIFFERENCES_MAX);
    }

    /// Notes why there is no replay.
    pub fn fail(&mut self, message: String) {
        (self.result, self.message) = (ReplayResult::Failed, message);
    }
}

fn plans(incident: &Incident) -> impl Iterator<Item = &Plan> {
    let earlier = incident.attempts.iter().map(|it| &it.plan);
    earlier.chain(&incident.plan)
}

fn is_escalated(incident: &Incident) -> bool {
    (incident.outcome.iter()).any(|it| it.kind == OutcomeKind::Escalated)
}

fn differences(field: &str, recorded: &Value, replayed: &Value, found: &mut Vec<Difference>) {
    match (recorded, replayed) {
        _ if recorded == replayed => {}
        (Value::Object(one), Value::Object(other)) => {
            for name in one.keys().chain(other.keys()).collect::<BTreeSet<_>>() {
                let field = format!("{field}.{name}");
                differences(&field, &recorded[name], &replayed[name], found);
            }
        }
        (Value::Array(one), Value::Array(other)) => {
            for index in 0..one.len().max(other.len()) {
                let field = format!("{field}[{index}]");
                differences(&field, &recorded[index], &replayed[index], found);
            }
        }
        // Trailers are compared by their lines.
        (Value::String(one), Value::String(other))
            if one.contains('\n') && one.lines().ne(other.lines()) =>
        {
            let [one, other] = [one, other].map(|it| it.lines().collect::<Value>());
            differences(field, &one, &other, found);
        }
        _ => found.push(Difference {
            field: field.trim_start_matches('.').to_owned(),
            recorded: shown(recorded),
            replayed: shown(replayed),
        }),
    }
}

fn shown(value: &Value) -> String {
    let text = match value {
        Value::Null => "nothing".to_owned(),
        Value::String(text) => one_line(text),
        other => other.to_string(),
    };
    truncate(&text, VALUE_BYTES_MAX)
}
