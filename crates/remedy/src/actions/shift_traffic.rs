//! Proposes to move the weight of a route's failing backend to the well ones, and moves it back afterwards.

use super::fields::{in_git, set};
use super::{Draft, IfSignalLasts, Repair, Spec, Trigger, Verb};
use crate::case::{Case, Stop};
use crate::guards::{clusters, signals_of, status};
use crate::history::find_object;
use crate::nodes::cannot;
use regraft_model::finding::TargetStatus;
use regraft_model::plan::{Action, Adjustment, TakeBack};
use regraft_model::{Incident, Remedy, Signal, SignalClass, facts};
use regraft_render::{Backend, manifests, splits};

pub(super) struct ShiftTraffic;

impl Repair for ShiftTraffic {
    fn spec(&self) -> Spec {
        Spec {
            verb: Verb::new("shift", "shifted", " the traffic of"),
            take_back: Some(Verb::TAKE_BACK),
            timeout_may_approve: false,
            if_signal_lasts: IfSignalLasts::Judge,
            provable_from: None,
        }
    }

    fn draft(&self, case: &Case<'_>, trigger: Trigger<'_>) -> Result<Draft, Stop> {
        let signal = trigger.signal;
        let mut others = alike(case, signal);
        if others.any(|other| facts::WEIGHTS.of(other) != facts::WEIGHTS.of(signal)) {
            return Err(cannot(
                signal,
                "different backends are failing in another cluster, and one set of traffic weights applies to all clusters",
            ));
        }
        let weights = weights(case, signal)?;
        if let Some(why) = failing_elsewhere(case, trigger, &weights) {
            return Err(cannot(signal, &why));
        }
        let action = set(Remedy::ShiftTraffic, signal, weights);
        Ok(Draft::new(action).with_risk(Some(
            "the other backends have to carry more requests".to_owned(),
        )))
    }

    fn advice(&self, _: &Incident) -> String {
        "someone must repair the backend. regraft moves its weight back once it has been healthy for `scaleBackAfter`.".to_owned()
    }
}

/// The take-backs of the shifts whose backends have recovered.
pub(crate) fn take_backs(case: &Case<'_>) -> Vec<Result<Draft, Stop>> {
    let draft = |signal: &Signal| -> Result<Draft, Stop> {
        let action = Action::TakeBack(TakeBack {
            plan: facts::SHIFTED_BY.of(signal).unwrap_or_default().into(),
            remedy: Remedy::ShiftTraffic,
            subject: signal.workload.clone(),
            values: weights(case, signal)?,
            files: None,
        });
        Ok(Draft::new(action)
            .with_risk(alike(case, signal).find_map(|other| facts::DOUBT.of(other))))
    };
    signals_of(case, SignalClass::BackendRecovered)
        .map(|(_, signal)| draft(signal))
        .collect()
}

/// The signal of the same route in each cluster.
fn alike<'a>(case: &'a Case<'_>, signal: &'a Signal) -> impl Iterator<Item = &'a Signal> {
    let all = signals_of(case, signal.class).map(|(_, other)| other);
    all.filter(move |other| other.workload == signal.workload)
}

/// Names a backend that would get more requests, and fails in another cluster. Without a weight, it raises no signal there.
fn failing_elsewhere(
    case: &Case<'_>,
    trigger: Trigger<'_>,
    weights: &[Adjustment],
) -> Option<String> {
    let rendered = manifests(case.application, &case.history.tip);
    let objects = Vec::from_iter(rendered.objects.iter().map(|found| found.object.clone()));
    let route = find_object(&rendered, &trigger.signal.workload)?;
    let gains = |backend: &Backend| {
        let mut changes = weights.iter();
        changes.any(|change| change.field == backend.field && change.to.as_u64() != Some(0))
    };
    let backends = splits(route, &objects)
        .into_iter()
        .flat_map(|split| split.backends);
    let mut gaining = backends
        .filter(gains)
        .filter_map(|backend| backend.workload);
    gaining.find_map(|workload| {
        let fails = |status: &TargetStatus| {
            let service = status.traffic.service(&workload);
            status.troubles.contains_key(&workload.to_string())
                || service.is_some_and(|service| service.impact.is_some())
        };
        let cluster = clusters(case).find(|cluster| {
            *cluster != trigger.cluster && status(case, cluster).is_some_and(fails)
        })?;
        Some(format!(
            "{} fails in {cluster}, and would get more traffic there too, because all clusters share the weights",
            workload.name
        ))
    })
}

/// The weights that a signal asks for. They name their backends by position, so the cluster has to run the tip.
fn weights(case: &Case<'_>, signal: &Signal) -> Result<Vec<Adjustment>, Stop> {
    let route = in_git(case, signal, &signal.workload)?;
    let weights = facts::WEIGHTS.of(signal).unwrap_or_default();
    if weights.is_empty()
        || weights
            .iter()
            .any(|change| change.value_in(&route) != change.from)
    {
        return Err(Stop::superseded(
            case,
            "someone has changed its weights since",
        ));
    }
    Ok(weights)
}
