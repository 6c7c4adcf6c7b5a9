//! Why a target is failing. Kubernetes calls a workload healthy while its pods are ready, even if its requests fail.
//!
//! Guarantees: harm ends when the service is well, even if its incident stays open for the verification. It outlasts an incident
//! that ended without a cure.

use super::Reason;
use crate::situation::in_present_tense;
use crate::unresolved::{Unresolved, unresolved_in};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::impact::{Impact, ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::text::quoted;
use regraft_model::{ApplicationName, Finding, Health, Incident, SignalClass, TargetKey};
use regraft_remedy::account::{OOM_KILLED, is_oom_killed};
use regraft_state::view::View;

/// The symptoms that users notice. The others, such as a leak or a full volume, warn of harm to come.
const HARMFUL_SIGNALS: [SignalClass; 4] = [
    SignalClass::Unavailable,
    SignalClass::FailingBackend,
    SignalClass::Slow,
    SignalClass::Throttled,
];

/// How users suffer from a target now. `incidents` are those that concern its application.
pub(super) fn to_users(
    view: &View,
    incidents: &[&Incident],
    status: &TargetStatus,
) -> Option<Reason> {
    let services = status.traffic.services.iter();
    let worst = services
        .filter_map(|service| Some((service, service.impact.as_ref()?)))
        .filter(|(_, impact)| is_proven(impact))
        .max_by_key(|(_, impact)| (impact.kind == ImpactKind::Errors, impact.size.0));
    if let Some((service, impact)) = worst {
        return Some(describe(service, impact));
    }
    incidents.iter().find_map(|incident| {
        let mut findings = findings_about(incident, &status.key);
        let harm = findings.find_map(|finding| of_finding(view, incident, finding, &status.key));
        let harm = harm.or_else(|| of_signals(incident, status))?;
        (incident.is_open() || still_fails(view, incident, &status.key)).then_some(harm)
    })
}

/// What is broken in a target, whether or not its users notice.
pub(super) fn fault(view: &View, incidents: &[&Incident], status: &TargetStatus) -> Option<Reason> {
    let findings = status.findings.iter();
    if let Some(finding) = findings.min_by_key(|finding| finding.symptom.class.is_measured()) {
        let (workload, class) = (&finding.symptom.workload, finding.symptom.class);
        let text = match finding.symptom.evidence.first() {
            // The evidence of a kill may be only the kubelet's back-off.
            _ if is_oom_killed(finding) => {
                format!("{workload}: {OOM_KILLED}: its pods are running out of memory")
            }
            Some(evidence) => format!("{workload}: {class}: {}", evidence.text),
            None => format!("{workload}: {class}"),
        };
        return Some(Reason::new(quoted(&text), finding.since));
    }
    if status.health == Health::Degraded {
        return Some(Reason::new(
            quoted(&status.health_message),
            status.health_since,
        ));
    }
    let unresolved = own_harmful(incidents, &status.key.application)
        .find(|incident| unresolved_in(view, incident, status) == Some(Unresolved::Failing))?;
    let text = format!(
        "incident {} has ended, but the application is still failing",
        unresolved.id
    );
    Some(Reason::new(text, unresolved.opened_at))
}

/// The application's own incidents, without those that only warn of harm to come.
pub(super) fn own_harmful<'a>(
    incidents: &[&'a Incident],
    application: &ApplicationName,
) -> impl Iterator<Item = &'a Incident> {
    incidents.iter().copied().filter(move |incident| {
        let signal = incident.class.signal();
        incident.application == *application
            && signal.is_none_or(|class| HARMFUL_SIGNALS.contains(&class))
    })
}

/// An outage concerns the application whose service fails, and the one whose commit is suspected, which may have no workloads.
pub(super) fn findings_about<'a>(
    incident: &'a Incident,
    key: &'a TargetKey,
) -> impl Iterator<Item = &'a Finding> {
    let findings = incident.targets.get(&key.cluster).into_iter().flatten();
    findings.filter(move |finding| {
        incident.application == key.application || *owner(incident, finding) == key.application
    })
}

/// The application of the workload that fails.
pub(super) fn owner<'a>(incident: &'a Incident, finding: &'a Finding) -> &'a ApplicationName {
    let blame = finding.outage.as_deref();
    blame.map_or(&incident.application, |blame| &blame.application)
}

/// Whether an impact counts without an incident. Lost traffic is mostly the effect of another service's fault.
fn is_proven(impact: &Impact) -> bool {
    matches!(impact.stage, ImpactStage::Lasting | ImpactStage::Confirmed)
        && impact.kind != ImpactKind::LostTraffic
        && !impact.is_uncertain
}

fn describe(service: &ServiceStatus, impact: &Impact) -> Reason {
    let text = format!("{}: {}", service.workload.name, in_present_tense(impact));
    Reason::new(quoted(&text), impact.since)
}

fn of_finding(
    view: &View,
    incident: &Incident,
    finding: &Finding,
    key: &TargetKey,
) -> Option<Reason> {
    let origin = TargetKey::new(owner(incident, finding), &key.cluster);
    let status = view.statuses.get(&origin)?;
    if status.sync.state == SyncState::Unreachable {
        return None;
    }
    let service = status.traffic.service(finding.failing())?;
    let mut harm = match &service.impact {
        Some(impact) if impact.stage != ImpactStage::Ending => describe(service, impact),
        _ if service.is_unreachable => {
            let text = format!("{} has no ready pod.", service.workload.name);
            Reason::new(quoted(&text), finding.since)
        }
        _ => return None,
    };
    if origin != *key {
        harm.text = format!(
            "a change to this application is a suspect in incident {}; {}",
            incident.id, harm.text
        );
    }
    Some(harm)
}

fn of_signals(incident: &Incident, status: &TargetStatus) -> Option<Reason> {
    let class = incident.class.signal()?;
    let recorded = incident.signals.get(&status.key.cluster)?;
    if incident.application != status.key.application || !HARMFUL_SIGNALS.contains(&class) {
        return None;
    }
    // Kubernetes calls a workload without pods progressing, however long it has none.
    let lacks_pods = class == SignalClass::Unavailable && status.health == Health::Progressing;
    let (text, since) = match status.signals_of(class).and_then(|mut all| all.next()) {
        Some(signal) => (
            format!("{}: {}", signal.workload.name, signal.evidence),
            signal.since,
        ),
        None if lacks_pods => {
            let signal = recorded.first()?;
            (
                format!("{} has too few ready pods.", signal.workload.name),
                signal.since,
            )
        }
        None => return None,
    };
    Some(Reason::new(quoted(&text), since))
}

/// Whether the fault of an ended incident goes on in the cluster of this target.
fn still_fails(view: &View, incident: &Incident, key: &TargetKey) -> bool {
    let own = TargetKey::new(&incident.application, &key.cluster);
    let status = view.statuses.get(&own);
    status.is_some_and(|status| unresolved_in(view, incident, status) == Some(Unresolved::Failing))
}
