//! Alerts as the evidence of incidents.
//!
//! Guarantees: `assess::alerts` opens incidents, and this module never does. An incident takes each alert once for each cluster, by its name,
//! and keeps it, so an alert that flaps or changes its text writes nothing to the log.

use super::Healer;
use crate::alerts::{Alert, Alertmanager, add_finding};
use crate::deployed::Deployed;
use crate::{Facts, Feature, Intent, Outbox};
use regraft_detect::alerts::{Subject, Tie};
use regraft_model::details::{ALERT, alert_names};
use regraft_model::text::truncate;
use regraft_model::{ClusterName, Evidence, Incident, ObjectKey, TargetKey};
use regraft_state::command::{Command, Fault};
use std::collections::BTreeSet;

/// Most alerts that an incident keeps for one cluster. More would be redundant.
const ALERTS_MAX: usize = 5;

impl Healer {
    /// Replaces this member's view of its Alertmanagers.
    pub(crate) fn set_alertmanagers(&mut self, alertmanagers: Vec<Alertmanager>, out: &mut Outbox) {
        self.alertmanagers = alertmanagers;
        for remediation in self.remediations.values_mut() {
            remediation.decisions.last_seen = None;
        }
        (out.queue.alerts, out.queue.incidents) = (true, true);
    }

    /// Adds the alerts that began after an incident opened, in the clusters that this member works in.
    pub(crate) fn add_late_alerts(&mut self, facts: Facts<'_>, out: &mut Outbox) {
        // In a stale state an ended incident seems open, and the command would open another one.
        if !facts.state.is_confirmed(facts.now) {
            return;
        }
        let open = facts
            .state
            .incidents
            .values()
            .filter(|incident| incident.is_open());
        let faults = open.flat_map(|incident| {
            let clusters = incident.targets.keys();
            clusters.filter_map(|cluster| fault_of(facts, incident, cluster))
        });
        for mut fault in faults {
            if self.add_alerts(facts, &mut fault) > 0 {
                let target = TargetKey::new(&fault.application, &fault.cluster);
                let command = Command::OpenIncident(fault);
                out.propose(facts.now, Intent::Open(target), command);
            }
        }
    }

    /// Adds the firing alerts that a fault lacks, and counts them.
    pub(super) fn add_alerts(&self, facts: Facts<'_>, fault: &mut Fault) -> usize {
        let now = facts.now;
        let workloads = fault.signals.iter().map(|signal| &signal.workload);
        let mut subject = Subject {
            application: fault.application.clone(),
            workloads: workloads
                .map(|workload| (workload.clone(), BTreeSet::new()))
                .collect(),
            ..Subject::default()
        };
        for finding in &fault.findings {
            add_finding(&mut subject.workloads, finding);
        }
        let all = self.alertmanagers.iter();
        let firing =
            all.flat_map(|alertmanager| alertmanager.alerts_of(now, &subject, &fault.cluster));
        let firing: Vec<(Tie<'_>, &Alert)> = firing.collect();
        let mut added = 0;
        for (tie, alert) in firing {
            let workload = match tie {
                Tie::Workload(workload) => Some(workload),
                Tie::Application | Tie::Namespace => None,
            };
            added += usize::from(add(facts, fault, workload, alert));
        }
        added
    }
}

/// The incident's fault in one of this member's targets, to resend with more evidence. None unless the target still shows the
/// fault, because the command opens a new incident if this one has just ended.
fn fault_of(facts: Facts<'_>, incident: &Incident, cluster: &ClusterName) -> Option<Fault> {
    let target = TargetKey::new(&incident.application, cluster);
    let assignment = facts.state.assignments.get(&target)?;
    let status = facts.state.statuses.get(&target)?;
    let policy = &facts.sources.application(&incident.application)?.policy;
    let is_shown = match incident.class.signal() {
        Some(class) => status
            .signals_of(class)
            .into_iter()
            .flatten()
            .next()
            .is_some(),
        None => {
            !status.findings.is_empty()
                && Deployed::of(status).inputs?.tree == incident.suspect_tree
        }
    };
    let is_mine = assignment.member == facts.state.member;
    (is_mine && is_shown && incident.committed.is_none()).then(|| Fault {
        application: incident.application.clone(),
        repository: incident.repository.clone(),
        branch: incident.branch.clone(),
        class: incident.class,
        seen_at: incident.seen_at.clone(),
        suspect_tree: incident.suspect_tree.clone(),
        cluster: cluster.clone(),
        findings: incident.targets.get(cluster).cloned().unwrap_or_default(),
        signals: incident.signals.get(cluster).cloned().unwrap_or_default(),
        member: assignment.member,
        fence: assignment.fence,
        // Only a new incident takes it. The old deadline may be over, and would page at once.
        deadline: facts.now.plus(super::open_timeout(policy)),
    })
}

/// Adds an alert to the evidence of its workload, or of the first one. False if the fault has it, or has enough.
fn add(facts: Facts<'_>, fault: &mut Fault, workload: Option<&ObjectKey>, alert: &Alert) -> bool {
    let known = alert_names(&fault.findings, &fault.signals);
    if known.len() >= ALERTS_MAX || known.contains(&alert.name.as_str()) {
        return false;
    }
    let name = facts
        .state
        .supports(Feature::Details)
        .then(|| alert.name.clone());
    let mut text = format!("{} fires since {}", alert.name, alert.since);
    if !alert.severity.is_empty() {
        text += &format!(" ({})", alert.severity);
    }
    let is_subject = |key: &ObjectKey| workload.is_none_or(|workload| workload == key);
    // The evidence of a signal is one sentence, and has no room for summaries.
    let mut signals = fault.signals.iter_mut();
    if let Some(signal) = signals.find(|signal| is_subject(&signal.workload)) {
        signal.evidence += &format!("; {ALERT} {text}");
        signal.alerts.extend(name);
        return true;
    }
    let mut findings = fault.findings.iter_mut();
    let Some(finding) = findings.find(|finding| is_subject(&finding.symptom.workload)) else {
        return false;
    };
    finding.alerts.extend(name);
    let symptom = &mut finding.symptom;
    if !alert.summary.is_empty() {
        text += &format!(": {}", alert.summary);
    }
    symptom.evidence.push(Evidence {
        object: symptom.workload.clone(),
        at: facts.now,
        field: ALERT.to_owned(),
        text: truncate(&text, Evidence::MAX_TEXT_BYTES),
    });
    true
}
