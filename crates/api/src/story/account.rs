//! Why an incident matters and what caused it, in the order in which an on-call engineer asks.

use super::sentences::is_step_back;
use crate::incident::{CommitDocument, IncidentDocument};
use regraft_model::diagnosis::Hypothesis;
use regraft_model::plan::{Answer, Guard};
use regraft_model::waiting::{has_not_helped, withdrawal};
use regraft_model::{Cause, Incident, SignalClass};
use regraft_remedy::account::{self, Tense, listed, sentence};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An incident in whole sentences. Each part may be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Account {
    /// The worst symptom as a short clause: `35% of requests to payments are failing`.
    pub symptom: String,
    /// What users suffer, where, and since when.
    pub impact: String,
    /// The likely cause.
    pub cause: String,
    /// regraft's confidence in that cause: `99%`.
    pub confidence: String,
    /// Why regraft believes in it.
    pub reasons: Vec<String>,
    /// What speaks against it.
    pub doubts: Vec<String>,
    /// The measurements before and after the failure began.
    pub figures: Vec<Figure>,
    /// What the repair does not undo, and what else it affects.
    pub caveats: Vec<String>,
    /// Why the repair needs an approval or has to wait, if the application's mode is not the reason.
    pub obstacle: String,
}

/// One measurement before and after a failure began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Figure {
    /// `Failed requests to payments in eu`.
    pub name: String,
    /// Its usual value.
    pub before: String,
    /// Its value during the failure.
    pub after: String,
}

impl Account {
    /// `likeliest` is the hypothesis of the incident's diagnosis.
    pub(super) fn of(
        document: &IncidentDocument,
        suspects: &[CommitDocument],
        likeliest: Option<&Hypothesis>,
    ) -> Self {
        let incident = &document.incident;
        let plan = incident.plan.as_ref();
        let caveats = [regraft_remedy::hooks_not_undone, regraft_remedy::notes];
        let caveats = caveats
            .iter()
            .filter_map(|section| section(plan?))
            .collect();
        if let Some(request) = &incident.request {
            let (actor, name, to) = (&request.actor, &incident.application, request.to.short());
            let reason = crate::after_colon(&request.reason);
            return Self {
                cause: sentence(&format!(
                    "{actor} asked to roll back {name} to {to}{reason}"
                )),
                caveats,
                ..Self::default()
            };
        }
        let is_unrepaired = incident.committed.is_none()
            || has_not_helped(incident)
            || (is_step_back(incident) && !incident.was_made_worse());
        let is_ongoing = document.unresolved.is_some() || (incident.is_open() && is_unrepaired);
        let tense = if is_ongoing {
            Tense::Present
        } else {
            Tense::Past
        };
        // A rollback may follow a suspect that is not the likeliest cause.
        let mut hypotheses = incident
            .diagnosis
            .iter()
            .flat_map(|diagnosis| &diagnosis.hypotheses);
        let hypothesis = if suspects.is_empty() || incident.class.signal().is_some() {
            likeliest
        } else {
            hypotheses.find(|hypothesis| hypothesis.cause == Cause::Change)
        };
        let reasons = hypothesis.map(|hypothesis| account::reasons(incident, hypothesis));
        let reasons = reasons.unwrap_or_default();
        let figures = account::figures(incident).into_iter();
        let (mut symptom, mut impact) = impact(incident, tense);
        if let Some(failing) = &document.failing_requests {
            symptom = account::failing_clause(failing, tense);
            impact = format!("{} {impact}", account::failing_sentence(failing, tense));
        }
        Self {
            symptom,
            impact,
            cause: cause(incident, suspects, hypothesis),
            confidence: hypothesis
                .map(|likely| likely.confidence.as_percent())
                .unwrap_or_default(),
            reasons: reasons.supporting,
            doubts: reasons.opposing,
            figures: figures
                .map(|row| Figure {
                    name: row.name,
                    before: row.before,
                    after: row.after,
                })
                .collect(),
            caveats,
            obstacle: obstacle(incident).unwrap_or_default(),
        }
    }

    /// The impact, the cause, and what a reviewer must know, as one paragraph.
    pub(super) fn summary(&self) -> String {
        let parts = [&self.impact, &self.cause]
            .into_iter()
            .chain(&self.caveats)
            .chain([&self.obstacle]);
        let parts = parts.filter(|part| !part.is_empty());
        parts.map(String::as_str).collect::<Vec<_>>().join(" ")
    }
}

/// The symptom and the impact.
fn impact(incident: &Incident, tense: Tense) -> (String, String) {
    // The hook may still be running, so its pods need not fail.
    if incident.ended_for(regraft_remedy::HOOK_FAILED) {
        let be = if tense == Tense::Present { "is" } else { "was" };
        let symptom = format!(
            "A hook {be} blocking the release of {}",
            incident.application
        );
        let clusters = listed(incident.targets.keys().map(ToString::to_string));
        let impact = format!("{symptom} in {clusters}.");
        return (symptom, impact);
    }
    let subject = incident
        .plan
        .as_ref()
        .and_then(|plan| plan.action.subject());
    (
        account::symptom(incident, subject.as_ref(), tense).unwrap_or_default(),
        account::impact(incident, subject.as_ref(), tense),
    )
}

fn cause(
    incident: &Incident,
    suspects: &[CommitDocument],
    hypothesis: Option<&Hypothesis>,
) -> String {
    // These outcomes state the cause themselves.
    let is_explained = crate::advice::is_changed_outside_git(incident);
    let is_hook = incident.ended_for(regraft_remedy::HOOK_FAILED);
    match (suspects, hypothesis) {
        ([_, ..], _) if has_not_helped(incident) => {
            let changes = listed(suspects.iter().map(CommitDocument::in_words));
            format!("regraft suspected {changes}, but the cause is probably another one.")
        }
        ([one], _) => format!("The likely cause is {}.", one.in_words()),
        ([_, ..], _) => {
            let changes = listed(suspects.iter().map(CommitDocument::in_words));
            format!("The likely cause is one of these changes: {changes}.")
        }
        ([], _) if is_explained => String::new(),
        ([], Some(hypothesis)) if hypothesis.cause != Cause::Change => {
            account::likely_cause(hypothesis)
        }
        ([], None) if crate::advice::do_callers_keep_address(incident) => {
            "The callers probably still use the address of a pod that a release has replaced."
                .to_owned()
        }
        ([], None) if withdrawal(incident).is_some() => String::new(),
        ([], None) if incident.diagnosis.is_some() && !is_hook && !is_routine(incident) => {
            "The cause is unknown.".to_owned()
        }
        ([], _) => String::new(),
    }
}

fn is_routine(incident: &Incident) -> bool {
    incident.class.signal().is_some_and(SignalClass::is_routine)
}

fn obstacle(incident: &Incident) -> Option<String> {
    if let Some(step) = withdrawal(incident) {
        return Some(sentence(&step.message));
    }
    let mut guards = incident.plan.as_ref()?.guards.iter();
    let result =
        guards.find(|result| result.guard != Guard::Mode && result.answer == Answer::Propose)?;
    let is_pending = incident.is_open() && incident.committed.is_none();
    let need = match (result.guard.is_limit(), is_pending) {
        (true, true) => "is queued until a limit allows it or someone approves it,",
        (true, false) => "had to wait",
        (false, true) => "needs approval",
        (false, false) => "needed approval",
    };
    Some(sentence(&format!(
        "The repair {need} because {}",
        result.message
    )))
}
