//! Regressions: new versions with higher latency or more errors. Only metrics show these failures.

use super::health::HealthContext;
use super::trouble::{SeenWorkload, Workloads};
use crate::metrics::{workloads, worse};
use crate::{Feature, Rendered, Target};
use regraft_detect::{Confirmation, Held};
use regraft_model::finding::{TargetStatus, Template};
use regraft_model::impact::{Contrast, Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::measure::SCRAPES;
use regraft_model::{Evidence, FailureClass, ObjectKey, Policy, Seconds, Symptom, Trouble};
use regraft_signals::monitor::{Monitor, Worse};
use std::collections::BTreeMap;

/// The regression of a workload's newest version.
pub(super) struct Regression<'a> {
    worse: &'a Worse,
    /// Whether its samples are fresh.
    is_fresh: bool,
    /// The metrics of everything around it.
    monitor: &'a Monitor,
}

/// The regressions of a target's workloads.
pub(super) fn regressions<'a>(
    target: Target<'a>,
    rendered: &'a Rendered,
) -> BTreeMap<&'a ObjectKey, Regression<'a>> {
    let keys = workloads(rendered).filter(|_| target.state.supports(Feature::Signals));
    let regression = |key: &'a ObjectKey| {
        // A dated onset says better whether the version brought the failures.
        let impact = target
            .reported()
            .and_then(|status| status.traffic.service(key)?.impact.as_ref());
        let (worse, is_fresh) = worse(target, key).filter(|(worse, _)| {
            worse.class == FailureClass::HighLatency
                || !impact.is_some_and(Impact::has_dated_errors)
        })?;
        let regression = Regression {
            worse,
            is_fresh,
            monitor: &target.measured?.monitor,
        };
        Some((key, regression))
    };
    keys.filter_map(regression).collect()
}

/// Reports a regression as the impact of a new version.
pub(super) fn observe(target: Target<'_>, service: &mut ServiceStatus) {
    let (Some((worse, true)), Some(application)) =
        (worse(target, &service.workload), target.application())
    else {
        return;
    };
    let interval = target.interval();
    let kind = match worse.class {
        FailureClass::HighLatency => ImpactKind::Latency,
        _ => ImpactKind::Errors,
    };
    let stage = if outlasts_rates(worse, &application.policy, interval) {
        ImpactStage::Confirmed
    } else {
        ImpactStage::Beginning
    };
    service.add_impact(Impact {
        contrast: if is_late(worse, interval) {
            Contrast::NewPodsLater
        } else {
            Contrast::NewPods
        },
        ..Impact::new(kind, stage, worse.since, worse.evidence.clone())
    });
}

fn is_confirmed(worse: &Worse, policy: &Policy, interval: Seconds) -> bool {
    // Without earlier figures, a blip or the first slow seconds of a pod look like a regression.
    let may_be_blip =
        !worse.is_day_known || (worse.class == FailureClass::HighLatency && !worse.is_start_known);
    if may_be_blip {
        return outlasts_rates(worse, policy, interval);
    }
    // The error rate falls with each successful request.
    let lasts = policy.confirm_for.max(Seconds(2 * interval.0));
    worse.at >= worse.since.plus(lasts)
}

/// Whether a regression has lasted for `confirmFor`, although rates show each failure long after its end.
fn outlasts_rates(worse: &Worse, policy: &Policy, interval: Seconds) -> bool {
    let lasts = Seconds(policy.confirm_for.0 + SCRAPES * interval.0);
    worse.at >= worse.since.plus(lasts)
}

/// Whether the new version served well at first.
fn is_late(worse: &Worse, interval: Seconds) -> bool {
    worse.well_for > Seconds(SCRAPES * interval.0)
}

/// How long a new version must run until metrics would show a regression; zero without metrics, or without a new version.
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
    if status.signals.is_some() && workloads(rendered).any(is_new) {
        let interval = target.interval();
        Seconds(policy.confirm_for.0 + SCRAPES * interval.0)
    } else {
        Seconds(0)
    }
}

impl HealthContext<'_> {
    /// Records the finding for a workload's regression. Returns its trouble, which lasts while metrics are missing.
    pub(super) fn check_regression(
        &self,
        workloads: &Workloads,
        status: &mut TargetStatus,
        seen: &SeenWorkload<'_>,
        trouble: Option<Trouble>,
    ) -> Option<Trouble> {
        let Some(regression) = self.regressions.get(seen.key) else {
            return trouble;
        };
        let worse = regression.worse;
        let trouble = trouble.unwrap_or_else(|| workloads.began_at(seen, worse.since));
        // Samples right after a change may still describe the old version.
        let blames_inputs =
            self.is_settled && regression.is_fresh && trouble.inputs == seen.wanted.inputs;
        if blames_inputs && is_confirmed(worse, &self.application.policy, self.interval) {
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
    // A regression that starts with a version is that version's fault, whatever else changed.
    let others =
        is_late(worse, interval).then(|| regression.monitor.cause(worse.since, &[workload].into()));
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
