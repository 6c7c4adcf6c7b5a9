//! The odds that a change has caused an outage. Its place gives the first odds, and each other observation multiplies them.

use crate::reasons::Doubt;
use regraft_model::{Observation, Ratio, observation};

/// No evidence makes a cause certain.
const MAX_CONFIDENCE: f64 = 0.99;

/// The observations about one change, each with its sentence.
#[derive(Clone, Debug)]
pub(super) struct Odds {
    origin: String,
    observations: Vec<(Observation, String)>,
    /// The failed revert that has lowered it, for people.
    pub(super) demotion: Option<String>,
}

impl Odds {
    pub(super) fn of(origin: &str, place: Observation, subject: &str) -> Self {
        let mut odds = Self {
            origin: origin.to_owned(),
            observations: Vec::new(),
            demotion: None,
        };
        odds.add_about(place, subject);
        odds
    }

    pub(super) fn add(&mut self, observation: Observation) {
        self.add_about(observation, "");
    }

    /// An observation counts once: ten clusters that agree are one.
    pub(super) fn add_about(&mut self, observation: Observation, subject: &str) {
        if !self.has(observation) {
            let sentence = observation
                .sentence(subject)
                .replace("{origin}", &self.origin);
            self.observations.push((observation, sentence));
        }
    }

    pub(super) fn remove(&mut self, unwanted: Observation) {
        self.observations
            .retain(|(observation, _)| *observation != unwanted);
    }

    pub(super) fn has(&self, wanted: Observation) -> bool {
        self.observations
            .iter()
            .any(|(observation, _)| *observation == wanted)
    }

    /// Whether the failures began as the change took effect, or just after.
    pub(super) fn is_at_onset(&self) -> bool {
        self.has(Observation::Coincides) || self.has(Observation::JustAfter)
    }

    /// Whether the change is to a service below the origin, and nothing shows that calls to that service fail.
    pub(super) fn is_at_silent_callee(&self) -> bool {
        use Observation::{AtCallee, AtDependency, AtStarvedCallee};
        [AtCallee, AtDependency, AtStarvedCallee]
            .into_iter()
            .any(|place| self.has(place))
    }

    pub(super) fn value(&self) -> Ratio {
        self.rows()
            .map(|(factor, ..)| factor)
            .product::<f64>()
            .into()
    }

    pub(super) fn confidence(&self) -> Ratio {
        let odds = f64::from(self.value());
        (odds / (1.0 + odds)).min(MAX_CONFIDENCE).into()
    }

    /// The place, and all that raises the odds.
    pub(super) fn evidence_for(&self) -> impl Iterator<Item = &str> {
        let raising = self.rows().skip(1).filter(|(factor, ..)| *factor >= 1.0);
        self.rows()
            .take(1)
            .chain(raising)
            .map(|(.., sentence)| sentence)
    }

    pub(super) fn evidence_against(&self) -> impl Iterator<Item = &str> {
        let lowering = self.rows().skip(1).filter(|(factor, ..)| *factor < 1.0);
        lowering.map(|(.., sentence)| sentence)
    }

    /// Why a person has to decide, whatever the confidence.
    pub(super) fn doubts(&self) -> impl Iterator<Item = Doubt> {
        let all = self.observations.iter();
        all.filter(|(observation, _)| matches!(observation.weight(), observation::Weight::Doubt(_)))
            .map(|(observation, sentence)| Doubt::new(*observation, sentence))
    }

    fn rows(&self) -> impl Iterator<Item = (f64, &str)> {
        let all = self.observations.iter();
        all.map(|(observation, sentence)| (observation.factor(), sentence.as_str()))
    }
}
