//! Keeps a reader of raw counts with one replica of Prometheus.
//!
//! Replicas scrape at different moments, and a Service picks one for each request. Counts that were joined from two would have
//! some scrapes twice, and others not at all. No answer names its replica, but each reading repeats the end of the one before, and
//! only the same replica repeats its values.
//!
//! Assumptions: a store may add late samples to its past, but takes none away.

use crate::range::Range;
use regraft_model::measure::{Count, Counted, STEPS_AN_INTERVAL, Series};
use regraft_model::{Seconds, Timestamp};
use std::collections::BTreeMap;

/// A reading repeats one interval, and a step at each end of it.
const REPEATED_STEPS: i64 = STEPS_AN_INTERVAL as i64 + 2;
/// Sums of fractions may differ in their last digits. A request more or less differs by one.
const ROUNDING: f64 = 0.5;

/// Counts of one query by their controller, their sort and their time.
type Tail = BTreeMap<(String, Count, Timestamp), f64>;

/// The ends of the last answers, by their step, their query and their namespace.
#[derive(Debug, Default)]
pub(crate) struct LastAnswers(BTreeMap<(Seconds, String, String), Tail>);

/// One query of a reading.
#[derive(Clone, Copy)]
pub(crate) struct Question<'a> {
    /// A name that it keeps while the namespaces in its text change.
    pub(crate) name: &'a str,
    /// Its namespaces, with `|` between them; empty if it is about proxies in any namespace.
    pub(crate) namespaces: &'a str,
    pub(crate) range: Range,
}

impl LastAnswers {
    /// Whether an answer has all that the last one had in its range.
    pub(crate) fn are_repeated_by(
        &self,
        question: Question<'_>,
        answer: &[Series<Counted>],
    ) -> bool {
        let range = question.range;
        question.namespaces().all(|namespace| {
            let Some(last) = self.0.get(&question.key(namespace)) else {
                return true;
            };
            let now = question.counts(namespace, answer, range.start);
            let mut repeated = last
                .iter()
                .filter(|((.., at), _)| (range.start..=range.end).contains(at));
            repeated.all(|(key, value)| now.get(key).is_some_and(|now| *now > value - ROUNDING))
        })
    }

    pub(crate) fn remember(&mut self, question: Question<'_>, answer: &[Series<Counted>]) {
        let range = question.range;
        let since = Timestamp(range.end.0 - REPEATED_STEPS * range.step.as_millis());
        for namespace in question.namespaces() {
            let tail = question.counts(namespace, answer, since);
            self.0.insert(question.key(namespace), tail);
        }
    }

    /// Forgets the answers that have nothing after this time. No reading goes back further.
    pub(crate) fn forget_until(&mut self, oldest: Timestamp) {
        self.0
            .retain(|_, tail| tail.keys().any(|(.., at)| *at > oldest));
    }
}

impl Question<'_> {
    /// The services without a namespace come with every answer.
    fn namespaces(&self) -> impl Iterator<Item = &str> {
        let named = self.namespaces.split('|').filter(|name| !name.is_empty());
        named.chain([""])
    }

    fn key(&self, namespace: &str) -> (Seconds, String, String) {
        (self.range.step, self.name.to_owned(), namespace.to_owned())
    }

    fn counts(&self, namespace: &str, answer: &[Series<Counted>], since: Timestamp) -> Tail {
        let own = answer
            .iter()
            .filter(|series| self.namespaces.is_empty() || series.namespace == namespace);
        let mut tail = Tail::new();
        for series in own {
            let controller = format!("{}/{}", series.namespace, series.controller);
            for (at, value) in series.values.iter().filter(|(at, _)| *at >= since) {
                let key = (controller.clone(), series.metric.count, *at);
                *tail.entry(key).or_default() += value;
            }
        }
        tail
    }
}
