//! The harm that users suffer now. Kubernetes calls a workload healthy while its pods are ready, even if its requests fail.
//!
//! Guarantees: it follows from the newest statuses and the incidents, and nothing is stored. The harm ends when the service is
//! well, even if its incident stays open for the verification. A target that regraft cannot see has none.

use crate::situation::in_present_tense;
use crate::unresolved::{Unresolved, unresolved};
use regraft_model::finding::TargetStatus;
use regraft_model::id::TargetKey;
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::{Health, Incident, SignalClass};
use regraft_state::view::View;
use std::collections::BTreeMap;

/// The symptoms that users notice. The others, such as a leak or a full volume, warn of harm to come.
const HARMFUL_SIGNALS: [SignalClass; 4] = [
    SignalClass::Unavailable,
    SignalClass::FailingBackend,
    SignalClass::Slow,
    SignalClass::Throttled,
];

/// The targets that fail their users, each with a sentence that says how. They count as failing whatever their health is.
#[must_use]
pub fn harms(view: &View) -> BTreeMap<TargetKey, String> {
    let mut harms = BTreeMap::new();
    for (key, status) in view.statuses.iter().filter(|(_, status)| status.is_seen()) {
        let services = status.traffic.services.iter();
        let worst = services
            .filter_map(|service| Some((service, service.impact.as_ref()?)))
            .filter(|(_, impact)| is_proven(impact))
            .max_by_key(|(_, impact)| (impact.kind == ImpactKind::Errors, impact.size.0));
        if let Some((service, impact)) = worst {
            harms.insert(key.clone(), describe(service, impact));
        }
    }
    let live = view.incidents.values().filter(|incident| {
        incident.is_open() || unresolved(view, incident) == Some(Unresolved::Failing)
    });
    for incident in live {
        for (key, harm) in of_findings(view, incident).chain(of_signals(view, incident)) {
            harms.entry(key).or_insert(harm);
        }
    }
    harms
}

/// Whether an impact counts without an incident. Lost traffic is mostly the effect of another service's fault.
fn is_proven(impact: &Impact) -> bool {
    matches!(impact.stage, ImpactStage::Lasting | ImpactStage::Confirmed)
        && impact.kind != ImpactKind::LostTraffic
        && !impact.is_uncertain
}

fn describe(service: &ServiceStatus, impact: &Impact) -> String {
    format!("{}: {}", service.workload.name, in_present_tense(impact))
}

/// The harm belongs to the service that fails, which may be of another application than the commit that broke it.
fn of_findings(view: &View, incident: &Incident) -> impl Iterator<Item = (TargetKey, String)> {
    incident
        .targets
        .iter()
        .flat_map(move |(cluster, findings)| {
            findings.iter().filter_map(move |finding| {
                let blame = finding.outage.as_deref();
                let application = blame.map_or(&incident.application, |blame| &blame.application);
                let key = TargetKey::new(application, cluster);
                let service = seen(view, &key)?.traffic.service(finding.failing())?;
                let harm = match &service.impact {
                    Some(impact) if impact.stage != ImpactStage::Ending => {
                        describe(service, impact)
                    }
                    _ if service.is_unreachable => {
                        format!("{} has no ready pod.", service.workload.name)
                    }
                    _ => return None,
                };
                Some((key, harm))
            })
        })
}

fn of_signals(view: &View, incident: &Incident) -> impl Iterator<Item = (TargetKey, String)> {
    incident
        .signals
        .iter()
        .filter_map(move |(cluster, recorded)| {
            let class = incident.class.signal()?;
            if !HARMFUL_SIGNALS.contains(&class) {
                return None;
            }
            let key = TargetKey::new(&incident.application, cluster);
            let status = seen(view, &key)?;
            // Kubernetes calls a workload without pods progressing, however long it has none.
            let lacks_pods =
                class == SignalClass::Unavailable && status.health == Health::Progressing;
            let harm = match status.signals_of(class).and_then(|mut all| all.next()) {
                Some(signal) => format!("{}: {}", signal.workload.name, signal.evidence),
                None if lacks_pods => {
                    format!("{} lacks ready pods.", recorded.first()?.workload.name)
                }
                None => return None,
            };
            Some((key, harm))
        })
}

fn seen<'a>(view: &'a View, key: &TargetKey) -> Option<&'a TargetStatus> {
    view.statuses.get(key).filter(|status| status.is_seen())
}
