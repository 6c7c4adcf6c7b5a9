//! New versions that answer slower, or with more errors, than the ones before: failures that only metrics show.

use super::health::HealthContext;
use super::trouble::{Observation, Workloads};
use crate::metrics::{workloads, worse};
use crate::{Feature, Rendered, Target};
use regraft_detect::{Confirmation, Held};
use regraft_model::finding::{TargetStatus, Template};
use regraft_model::measure::SCRAPES;
use regraft_model::{Evidence, FailureClass, ObjectKey, Policy, Seconds, Symptom, Trouble};
use regraft_signals::monitor::{Monitor, Worse};
use std::collections::BTreeMap;

/// How a workload answers since its newest version came, where that is worse than before.
pub(super) struct Regression<'a> {
    worse: &'a Worse,
    /// Whether that is still seen.
    is_fresh: bool,
    /// The metrics of everything around it.
    monitor: &'a Monitor,
}

/// The workloads of a target that answer worse since their newest versions came.
pub(super) fn regressions<'a>(
    target: Target<'a>,
    rendered: &'a Rendered,
) -> BTreeMap<&'a ObjectKey, Regression<'a>> {
    let keys = workloads(rendered).filter(|_| target.state.supports(Feature::Signals));
    let regression = |key: &'a ObjectKey| {
        let (worse, is_fresh) = worse(target, key)?;
        let regression = Regression {
            worse,
            is_fresh,
            monitor: &target.measured?.monitor,
        };
        Some((key, regression))
    };
    keys.filter_map(regression).collect()
}

/// How long a new version has to run until metrics would have shown that it answers worse; no time where none are read, or
/// no version is new.
pub(super) fn measured_for(
    target: Target<'_>,
    status: &TargetStatus,
    rendered: &Rendered,
    policy: &Policy,
) -> Seconds {
    let is_new = |key: &ObjectKey| {
        let verified = status.verified_inputs.get(&key.to_string());
        verified.is_some_and(|verified| *verified != rendered.inputs[key])
    };
    match status.signals.is_some() && workloads(rendered).any(is_new) {
        true => {
            let interval = target.interval();
            Seconds(policy.confirm_for.0 + SCRAPES * interval.0)
        }
        false => Seconds(0),
    }
}

impl HealthContext<'_> {
    /// Takes down how a workload answers since its newest version came, if that is worse than before. Returns its trouble, which
    /// lasts while nobody can tell.
    pub(super) fn check_regression(
        &self,
        workloads: &Workloads,
        status: &mut TargetStatus,
        seen: &Observation<'_>,
        trouble: Option<Trouble>,
    ) -> Option<Trouble> {
        let Some(regression) = self.worse.get(seen.key) else {
            return trouble;
        };
        let worse = regression.worse;
        let trouble = trouble.unwrap_or_else(|| workloads.began_at(seen, worse.since));
        // What is measured right after a change may still be what was before it.
        let speaks = self.is_settled && regression.is_fresh && trouble.inputs == seen.wanted.inputs;
        let confirm_for = self.application.policy.confirm_for;
        let lasts = match worse.class {
            // Rates still tell of the first slow seconds of a pod when those are long over.
            FailureClass::HighLatency if !worse.is_start_known => {
                Seconds(confirm_for.0 + SCRAPES * self.interval.0)
            }
            // The share of requests that fail falls with each one that does not.
            _ => confirm_for.max(Seconds(2 * self.interval.0)),
        };
        if speaks && worse.at >= worse.since.plus(lasts) {
            let held = Held {
                symptom: symptom(seen.key, regression, self.interval),
                since: worse.since,
                confirmation: Confirmation::Confirmed,
            };
            let finding = self.finding(status, held, seen, Some(&trouble));
            status.findings.extend(finding);
        }
        Some(trouble)
    }
}

fn symptom(workload: &ObjectKey, regression: &Regression<'_>, interval: Seconds) -> Symptom {
    let worse = regression.worse;
    let evidence = |field: &str, text: String| Evidence {
        object: workload.clone(),
        at: worse.at,
        field: field.to_owned(),
        text,
    };
    // What begins with a version is its fault, whatever else moved.
    let is_late = worse.well_for > Seconds(SCRAPES * interval.0);
    let others = is_late.then(|| regression.monitor.cause(worse.since, &[workload].into()));
    let others = others.flatten();
    let others = others.map(|text| evidence(Evidence::ELSEWHERE, text));
    let own = evidence("metrics", worse.evidence.clone());
    Symptom {
        workload: workload.clone(),
        class: worse.class,
        template: Template::Newest,
        newest_template: None,
        evidence: std::iter::once(own).chain(others).collect(),
    }
}
