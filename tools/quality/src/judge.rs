//! Who judges a series: one of the detectors that a Policy can name.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use regraft_model::Timestamp;
use regraft_model::config::Detector;
use regraft_signals::metrics::{ForestWatch, Learning, Verdict, Watch};

/// Reads the word for a detector.
pub(crate) fn detector() -> impl TypedValueParser<Value = Detector> {
    let words = Detector::ALL.iter().map(|it| it.as_str());
    PossibleValuesParser::new(words).try_map(|word| {
        let mut all = Detector::ALL.iter().copied();
        all.find(|it| it.as_str() == word).ok_or("no such detector")
    })
}

/// A detector at work.
pub(crate) struct Judge {
    watch: Watch,
    forest: Option<ForestWatch>,
}

impl Judge {
    pub(crate) fn new(detector: Detector, watch: Watch) -> Self {
        let forest = (detector == Detector::Forest).then(ForestWatch::new);
        Self { watch, forest }
    }

    pub(crate) fn observe(&mut self, at: Timestamp, values: &[f64]) -> Verdict {
        let verdict = self.watch.observe(at, values, Learning::On);
        match &mut self.forest {
            Some(forest) => forest.observe(at, values, Learning::On, &self.watch),
            None => verdict,
        }
    }
}
