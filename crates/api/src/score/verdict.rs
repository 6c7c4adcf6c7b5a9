//! Whether the mode `auto` is safe for an application, from the grades of regraft's plans there.

use super::{Reach, ScoreFilter, graded};
use regraft_model::figures::{percent, range};
use regraft_model::id::{ApplicationName, IncidentId};
use regraft_model::incident::{Class, Grade, Incident, OutcomeKind};
use regraft_model::plan::{Answer, Guard};
use regraft_model::{Application, Mode, StepReason, Timestamp, words};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The quantile of the normal distribution for an interval of 95 %.
const Z: f64 = 1.96;
/// `auto` is safe once the precision is at least this for certain. Nine right plans of nine show that.
const SAFE_FROM: f64 = 0.7;
/// It is unsafe once the precision is below this for certain.
const UNSAFE_BELOW: f64 = 0.9;

words! {
    /// Whether to let regraft commit by itself.
    pub enum Trust {
        /// Its plans were wrong too often.
        Unsafe => "unsafe",
        /// Its plans were right often enough.
        Safe => "safe",
        /// More plans need a grade.
        TooFew => "too few to tell",
    }
}

/// The record of one application, without drills.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The application.
    pub application: ApplicationName,
    /// Its mode today.
    pub mode: Mode,
    /// The conclusion.
    pub trust: Trust,
    /// When regraft began to watch it; absent if that is not recorded.
    pub watched_since: Option<Timestamp>,
    /// Its ended incidents.
    pub incidents: u32,
    /// How often regraft planned each action.
    pub plans: BTreeMap<String, u32>,
    /// The plans that helped, or would have.
    pub right: u32,
    /// The incidents of the wrong plans.
    pub wrong: Vec<IncidentId>,
    /// The plans that nobody can judge.
    pub unknown: u32,
    /// The bounds of the share of right plans, as Wilson's interval of 95 %; absent without a judged plan.
    pub interval: Option<(f64, f64)>,
    /// The time from each right plan for a failure to the person's fix or approval, added up.
    pub saved_ms: i64,
    /// Why regraft did not commit, or would not have in the mode `auto` either, with the number of incidents.
    pub held_back: BTreeMap<String, u32>,
    /// The change that turns `auto` on; absent if it is on.
    pub change: Option<ModeChange>,
}

/// An edit of the configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ModeChange {
    /// Where it goes, to follow "in".
    pub place: String,
    /// The YAML to put there.
    pub yaml: String,
}

/// Several applications, judged as one. Together they reach a verdict sooner.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GroupVerdict {
    /// The answer.
    pub trust: Trust,
    /// The applications that have a graded plan. The answer says nothing about the others.
    pub applications: Vec<ApplicationName>,
    /// The plans that were right.
    pub right: u32,
    /// Those that were wrong.
    pub wrong: u32,
}

impl GroupVerdict {
    /// Sums the grades of all.
    #[must_use]
    pub fn of(verdicts: &[Verdict]) -> Self {
        let right = verdicts.iter().map(|verdict| verdict.right).sum();
        let wrong = verdicts
            .iter()
            .flat_map(|verdict| &verdict.wrong)
            .fold(0, |count, _| count + 1);
        let graded = verdicts
            .iter()
            .filter(|verdict| verdict.right > 0 || !verdict.wrong.is_empty());
        Self {
            trust: trust(right, wrong),
            applications: graded.map(|verdict| verdict.application.clone()).collect(),
            right,
            wrong,
        }
    }

    /// As [`Verdict::precision`].
    #[must_use]
    pub fn precision(&self) -> String {
        let judged = self.right + self.wrong;
        precision(self.right, judged as usize, wilson(self.right, judged))
    }
}

impl Verdict {
    /// Judges an application by its incidents.
    pub fn of<'a>(
        application: &Application,
        watched_since: Option<Timestamp>,
        incidents: impl Iterator<Item = &'a Incident>,
        filter: &ScoreFilter,
    ) -> Self {
        let mut verdict = Self {
            application: application.name.clone(),
            mode: application.mode,
            trust: Trust::TooFew,
            watched_since,
            incidents: 0,
            plans: BTreeMap::new(),
            right: 0,
            wrong: Vec::new(),
            unknown: 0,
            interval: None,
            saved_ms: 0,
            held_back: BTreeMap::new(),
            change: (application.mode != Mode::Auto).then(|| mode_change(application)),
        };
        let real =
            incidents.filter(|incident| filter.counts(incident) && incident.experiment.is_empty());
        // A person's second try goes on with the same fault, so the tries count as one incident.
        let (earlier, last): (Vec<_>, Vec<_>) = real.partition(|incident| incident.is_retried());
        for incident in last {
            let tries = earlier.iter().filter(|other| {
                other.suspect_tree == incident.suspect_tree && other.opened_at <= incident.opened_at
            });
            verdict.count(
                incident,
                tries
                    .copied()
                    .chain([incident])
                    .filter_map(planned_at)
                    .min(),
            );
        }
        let wrong = u32::try_from(verdict.wrong.len()).unwrap_or(u32::MAX);
        verdict.interval = wilson(verdict.right, verdict.right.saturating_add(wrong));
        verdict.trust = trust(verdict.right, wrong);
        verdict
    }

    /// How often the plans were right, in words.
    #[must_use]
    pub fn precision(&self) -> String {
        precision(
            self.right,
            self.right as usize + self.wrong.len(),
            self.interval,
        )
    }

    fn count(&mut self, incident: &Incident, planned_at: Option<Timestamp>) {
        self.incidents += 1;
        let obstacle = obstacle(incident);
        if let Some(reason) = obstacle {
            *self.held_back.entry(reason.to_owned()).or_default() += 1;
        }
        for plan in graded(incident) {
            *self
                .plans
                .entry(plan.plan.action.as_str().to_owned())
                .or_default() += 1;
            match plan.hindsight.grade {
                Grade::Right => self.right += 1,
                Grade::Wrong => self.wrong.push(incident.id.clone()),
                Grade::Unknown => self.unknown += 1,
            }
            if plan.hindsight.grade == Grade::Right && obstacle.is_none() {
                self.saved_ms += planned_at
                    .and_then(|at| waited_ms(incident, plan.reach, at))
                    .unwrap_or_default();
            }
        }
    }
}

/// When regraft first had a plan for a failure that waited for a person.
fn planned_at(incident: &Incident) -> Option<Timestamp> {
    let mut steps = incident
        .steps
        .iter()
        .filter(|_| matches!(incident.class, Class::Failure(_)));
    let planned =
        steps.find(|step| step.is(StepReason::WouldAct) || step.is(StepReason::Proposed))?;
    Some(planned.at)
}

/// How long a failure went on between that plan and a person's word or commit.
fn waited_ms(incident: &Incident, reach: Reach, planned_at: Timestamp) -> Option<i64> {
    let acted_at = match reach {
        Reach::Committed => incident.committed_at,
        Reach::Uncommitted | Reach::Observed | Reach::Nothing => incident.ended_at,
    };
    Some(acted_at?.millis_since(planned_at).max(0))
}

/// What kept regraft from committing by itself, apart from the mode.
fn obstacle(incident: &Incident) -> Option<&'static str> {
    let guards = incident
        .plan
        .as_ref()
        .map_or(&incident.guards, |plan| &plan.guards);
    let objections = guards
        .iter()
        .filter(|result| result.answer != Answer::Passed && result.guard != Guard::Mode);
    // A refusal ended the incident. Other guards may only have waited.
    let objection = objections.min_by_key(|result| result.answer != Answer::Refused);
    let outcome = incident.outcome.as_ref()?.kind;
    match (objection, outcome) {
        _ if incident.plan.is_none() && outcome == OutcomeKind::Recovered => {
            Some("the symptom passed by itself")
        }
        _ if incident.plan.is_none() && outcome == OutcomeKind::Superseded => {
            Some("a person was quicker")
        }
        (Some(result), _) => Some(in_words(result.guard)),
        _ => (incident.plan.is_none() && incident.attempts.is_empty())
            .then_some("no commit or action fitted the cause"),
    }
}

/// These texts, like those of [`obstacle`], are keys of `heldBack` in the JSON of a report, so they must not change.
const fn in_words(guard: Guard) -> &'static str {
    match guard {
        Guard::Suspended => "healing was suspended",
        Guard::Frozen => "the configuration was broken, or the history rewritten",
        Guard::Evidence => "the evidence did not prove a cause",
        Guard::Storm => "many workloads failed at once",
        Guard::Mode => "the mode asked for a person",
        Guard::PartialFailure => "the release worked in another cluster",
        Guard::DangerousObjects => "the repair was risky",
        Guard::SharedFiles => "other applications read the same files",
        Guard::OtherInstallation => "another installation repairs there",
        Guard::Veto => "a person had vetoed the repair",
        Guard::Ineffective => "the repair had not helped before",
        Guard::ConcurrentRepairs => "another repair was under way",
        Guard::ActionRate | Guard::SameAction | Guard::Cooldown => {
            "the policy's limit of repairs was reached"
        }
        Guard::Playbook => "no rule of the playbook fitted",
        Guard::Boundaries => "a Boundary forbade it",
        Guard::HandsOff => "another controller was at work",
        Guard::Nodes => "the cluster could not spare the node",
        Guard::Admission => "the cluster would have refused the repair",
        Guard::Deployer => "the deployer needed a person, or no build proved the repair",
    }
}

fn mode_change(application: &Application) -> ModeChange {
    let name = &application.name;
    match &application.deployer {
        Some(deployer) => ModeChange {
            place: "regraft.yaml, as the first entry of `alongside.rules`".to_owned(),
            yaml: format!(
                "- {{ names: [{}], namespaces: [{}], mode: auto, policy: {} }}",
                deployer.object.name, application.namespace, application.policy.name
            ),
        },
        None => ModeChange {
            place: format!("{}, in the Application {name}", application.location.file),
            yaml: "spec:\n  mode: auto".to_owned(),
        },
    }
}

/// Wilson's score interval. Unlike the normal one, it holds for few trials, and for shares near 1.
fn wilson(right: u32, judged: u32) -> Option<(f64, f64)> {
    let (right, judged) = (
        f64::from(right),
        f64::from(Some(judged).filter(|judged| *judged > 0)?),
    );
    let centre = (right + Z * Z / 2.0) / (judged + Z * Z);
    let margin = Z * (right * (judged - right) / judged + Z * Z / 4.0).sqrt() / (judged + Z * Z);
    Some(((centre - margin).max(0.0), (centre + margin).min(1.0)))
}

/// One veto may be a matter of taste.
fn trust(right: u32, wrong: u32) -> Trust {
    match wilson(right, right.saturating_add(wrong)) {
        Some((_, high)) if high < UNSAFE_BELOW && wrong > 1 => Trust::Unsafe,
        Some((low, _)) if low >= SAFE_FROM => Trust::Safe,
        _ => Trust::TooFew,
    }
}

fn precision(right: u32, judged: usize, interval: Option<(f64, f64)>) -> String {
    match interval {
        Some((low, high)) => format!(
            "{right} of {judged} (likely {})",
            range(&percent(low), &percent(high))
        ),
        None => "no repair has been graded yet".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_is_wilsons() {
        let percent = |right, judged| {
            wilson(right, judged)
                .map(|(low, high)| format!("{:.1} {:.1}", low * 100.0, high * 100.0))
        };
        assert_eq!(percent(0, 0), None);
        assert_eq!(percent(9, 9).unwrap(), "70.1 100.0");
        assert_eq!(percent(8, 10).unwrap(), "49.0 94.3");
        assert_eq!(percent(0, 1).unwrap(), "0.0 79.3");
    }

    #[test]
    fn applications_with_too_few_plans_each_are_safe_together() {
        let none = Verdict::of(
            &Application::default(),
            None,
            std::iter::empty(),
            &ScoreFilter::default(),
        );
        assert!(
            GroupVerdict::of(std::slice::from_ref(&none))
                .applications
                .is_empty()
        );
        let three = vec![Verdict { right: 3, ..none }; 3];
        assert_eq!(GroupVerdict::of(&three[..1]).trust, Trust::TooFew);
        assert_eq!(GroupVerdict::of(&three).trust, Trust::Safe);
    }

    #[test]
    fn one_wrong_plan_makes_nothing_unsafe() {
        assert_eq!(
            [trust(0, 1), trust(1, 2), trust(9, 0)],
            [Trust::TooFew, Trust::Unsafe, Trust::Safe]
        );
    }
}

#[cfg(test)]
mod released_keys {
    use super::*;

    #[test]
    fn the_reasons_of_a_report_keep_their_released_words() {
        assert_eq!(in_words(Guard::Mode), "the mode asked for a person");
        assert_eq!(in_words(Guard::Suspended), "healing was suspended");
        assert_eq!(in_words(Guard::Playbook), "no rule of the playbook fitted");
    }
}
