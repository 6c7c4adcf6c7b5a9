//! Alerts and silences of the applications in the replicated state. [`regraft_detect::alerts`] has the rules.

pub use regraft_detect::alerts::{
    Alert, Alertmanager, Answer, Coverage, Hold, HoldKind, Matcher, Operator, Reach, Silence,
    WhenUnreachable, event,
};
pub use regraft_model::alerts::{ApplicationAlerts, ShownAlert, ShownAlertmanager, ShownSilence};

#[doc(hidden)]
pub use regraft_model::waiting::{deadline, is_silenced};

use event::SentAlert;
use regraft_detect::alerts::{Subject, Tie};
use regraft_model::{
    ApplicationName, ClusterName, Finding, Incident, ObjectKey, Plan, TargetKey, Timestamp,
};
use regraft_state::memo::Memo;
use regraft_state::table::prefix;
use regraft_state::view::View;
use std::collections::{BTreeMap, BTreeSet};

/// Most alerts, and most silences, that are shown for one application.
const SHOWN_MAX: usize = 50;
/// Most pods of a workload that a silence's regex is tried on.
const PODS_MAX: usize = 16;

/// The replicated alerts that arrived as events, by cluster and digest.
#[derive(Debug, Default)]
pub(crate) struct SentAlerts(BTreeMap<ClusterName, BTreeMap<String, (SentAlert, Alert)>>);

impl SentAlerts {
    /// Follows one write of the state; `value` is none for a deletion. Returns whether the write was about an alert.
    pub(crate) fn follow(&mut self, key: &[u8], value: Option<&[u8]>) -> bool {
        let key = key.strip_prefix(prefix::MEMOS.as_bytes());
        let key =
            key.and_then(|key| str::from_utf8(key.strip_prefix(SentAlert::KEYS.as_bytes())?).ok());
        let Some((cluster, digest)) = key.and_then(|key| key.rsplit_once('/')) else {
            return false;
        };
        let read = |bytes| {
            let memo: Memo = serde_json::from_slice(bytes).ok()?;
            let sent: SentAlert = serde_json::from_str(&memo.text).ok()?;
            sent.alert().map(|alert| (sent, alert))
        };
        let alerts = self.0.entry(cluster.into()).or_default();
        match value.and_then(read) {
            Some(alert) => alerts.insert(digest.to_owned(), alert),
            None => alerts.remove(digest),
        };
        true
    }

    pub(crate) fn of(&self, cluster: &ClusterName) -> impl Iterator<Item = &(SentAlert, Alert)> {
        self.0.get(cluster).into_iter().flat_map(BTreeMap::values)
    }
}

/// Whether the Policy of an application in a cluster names a sent alert. One whose label names another cluster is not about it.
#[must_use]
pub fn is_named(view: &View, cluster: &ClusterName, sent: &SentAlert) -> bool {
    let Some(alert) = sent.alert() else {
        return false;
    };
    let fleets = || view.fleets();
    let labelled = ClusterName::from(alert.label("cluster"));
    let is_known = view.clusters.contains_key(&labelled)
        || fleets().any(|fleet| fleet.clusters.contains_key(&labelled));
    if labelled != *cluster && is_known {
        return false;
    }
    let applications = fleets().flat_map(|fleet| fleet.applications.values());
    let here = applications.filter(|application| application.clusters.contains(cluster));
    let rules = BTreeSet::from_iter(here.flat_map(|application| &application.policy.alerts));
    rules.into_iter().any(|rule| alert.is_named_by(rule))
}

/// Why the Alertmanagers hold the repair of an incident. Silences of other applications that the plan changes count too. Nothing
/// holds a plan that a person has approved, or the take-back of a harmful repair.
#[must_use]
pub fn repair_hold(
    alertmanagers: &[Alertmanager],
    now: Timestamp,
    view: &View,
    incident: &Incident,
    plan: Option<&Plan>,
) -> Option<Hold> {
    let approval = incident.approval.as_ref();
    let is_approved = match plan {
        Some(plan) => approval.is_some_and(|approval| {
            approval.diff_hash == plan.diff_hash && approval.is_by_person()
        }),
        None => incident.is_approved(),
    };
    if is_approved || incident.was_made_worse() {
        return None;
    }
    hold(alertmanagers, now, view, &incident.application).or_else(|| {
        let mut others = plan?.undoes().also_restores.keys();
        let mut held = others.find_map(|name| hold(alertmanagers, now, view, name))?;
        if held.kind == HoldKind::Silenced {
            held.kind = HoldKind::PartlySilenced;
        }
        held.message += "; the repair changes that application too";
        Some(held)
    })
}

/// Why the Alertmanagers would hold a repair of an application now.
#[must_use]
pub fn hold(
    alertmanagers: &[Alertmanager],
    now: Timestamp,
    view: &View,
    application: &ApplicationName,
) -> Option<Hold> {
    if alertmanagers.is_empty() {
        return None;
    }
    let mut subject = subject(view, application);
    let held = regraft_detect::alerts::hold(alertmanagers, now, &subject)?;
    // A cluster that is away takes its own Alertmanager with it. Its known silences still hold.
    subject.clusters.retain(|cluster| {
        let status = view.statuses.get(&TargetKey::new(application, cluster));
        !status.is_some_and(|status| status.is_away(now))
    });
    if held.kind == HoldKind::Unknown && !subject.clusters.is_empty() {
        return regraft_detect::alerts::hold(alertmanagers, now, &subject);
    }
    Some(held)
}

/// The alerts and silences of all workloads of an application, failing or not.
#[must_use]
pub fn of_application(
    alertmanagers: &[Alertmanager],
    now: Timestamp,
    view: &View,
    application: &ApplicationName,
) -> ApplicationAlerts {
    let mut subject = subject(view, application);
    for cluster in &subject.clusters {
        let status = view.statuses.get(&TargetKey::new(application, cluster));
        let verified = status
            .into_iter()
            .flat_map(|status| status.verified_inputs.keys());
        for workload in verified.filter_map(|text| parse_key(text)) {
            subject.workloads.entry(workload).or_default();
        }
    }
    let mut shown = ApplicationAlerts {
        hold: hold(alertmanagers, now, view, application).map(|hold| hold.message),
        ..ApplicationAlerts::default()
    };
    for alertmanager in alertmanagers {
        let mut clusters = subject.clusters.iter();
        if clusters.any(|cluster| alertmanager.speaks_for(cluster)) {
            show(&mut shown, alertmanager, now, &subject);
        }
    }
    shown
}

fn show(
    shown: &mut ApplicationAlerts,
    alertmanager: &Alertmanager,
    now: Timestamp,
    subject: &Subject,
) {
    let name = &alertmanager.name;
    shown.alertmanagers.push(ShownAlertmanager {
        name: name.clone(),
        problem: alertmanager.problem(now).map(str::to_owned),
    });
    for cluster in &subject.clusters {
        let alerts = alertmanager.alerts_of(now, subject, cluster).into_iter();
        let alerts = alerts.map(|(tie, alert)| ShownAlert {
            alertmanager: name.clone(),
            name: alert.name.clone(),
            severity: alert.severity.clone(),
            summary: alert.summary.clone(),
            since: alert.since,
            cluster: alert.names_cluster().then(|| cluster.clone()),
            workload: match tie {
                Tie::Workload(workload) => Some(workload.to_string()),
                Tie::Application | Tie::Namespace => None,
            },
            silenced: !alert.silenced_by.is_empty(),
        });
        add_new(&mut shown.alerts, alerts);
        let silences = alertmanager.silences_of(now, subject, cluster);
        let silences = silences.map(|silence| ShownSilence {
            alertmanager: name.clone(),
            id: silence.id.clone(),
            author: silence.author.clone(),
            comment: silence.comment.clone(),
            until: silence.span.end,
            matchers: silence.matchers(),
        });
        add_new(&mut shown.silences, silences);
    }
}

fn add_new<T: PartialEq>(shown: &mut Vec<T>, more: impl Iterator<Item = T>) {
    for one in more.take(SHOWN_MAX) {
        if shown.len() < SHOWN_MAX && !shown.contains(&one) {
            shown.push(one);
        }
    }
}

/// An application with the workloads that fail, or that an open incident is about.
fn subject(view: &View, name: &ApplicationName) -> Subject {
    let mut subject = Subject {
        application: name.clone(),
        ..Subject::default()
    };
    if let Some(application) = view.application(name) {
        subject.namespace.clone_from(&application.namespace);
        subject
            .clusters
            .extend(view.active_clusters(application).cloned());
    }
    for cluster in &subject.clusters {
        let status = view.statuses.get(&TargetKey::new(name, cluster));
        for finding in status.into_iter().flat_map(|status| &status.findings) {
            subject.failing.insert(cluster.clone());
            add_finding(&mut subject.workloads, finding);
        }
    }
    for incident in view.open_incidents(name) {
        subject.failing.extend(incident.targets.keys().cloned());
        for finding in incident.targets.values().flatten() {
            add_finding(&mut subject.workloads, finding);
        }
        for signal in incident.signals.values().flatten() {
            subject
                .workloads
                .entry(signal.workload.clone())
                .or_default();
        }
    }
    subject.clusters.extend(subject.failing.iter().cloned());
    subject
}

pub(crate) fn add_finding(
    workloads: &mut BTreeMap<ObjectKey, BTreeSet<String>>,
    finding: &Finding,
) {
    let pods = workloads.entry(finding.symptom.workload.clone());
    let pods = pods.or_default();
    let evidence = finding.symptom.evidence.iter();
    let of_pods = evidence.filter(|evidence| evidence.object.kind == "Pod");
    let seen = of_pods.map(|evidence| evidence.object.name.clone());
    let room = PODS_MAX.saturating_sub(pods.len());
    pods.extend(seen.take(room));
}

/// Reads `Deployment.apps shop/web`.
fn parse_key(text: &str) -> Option<ObjectKey> {
    let (kind, place) = text.split_once(' ')?;
    let (kind, group) = kind.split_once('.').unwrap_or((kind, ""));
    let (namespace, name) = place.split_once('/')?;
    Some(ObjectKey {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    })
}
