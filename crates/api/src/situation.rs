//! What a person on call needs beside the story of an incident: the impact now, the failing path, links, and what they can do.

use crate::live::{Ready, TreeDocument};
use crate::path::calls;
use crate::spread::{is_harm, with_spread};
use crate::unresolved::unresolved;
use regraft_model::diagnosis::Layer;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use regraft_model::impact::{Impact, ImpactKind, ServiceStatus};
use regraft_model::link::Link;
use regraft_model::plan::{Answer, Guard};
use regraft_model::text::counted;
use regraft_model::{Application, Class, Incident, ObjectKey, Phase, Ratio, Seconds, Timestamp};
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Most workloads whose impact is shown; the story has all of them.
const MAX_IMPACTS: usize = 10;
const NORMAL: &str = "The error rate is normal.";
const PAST_VERBS: [&str; 5] = ["failed", "answered", "got", "fired", "logged"];
/// A linked plot shows this much of the time around an incident.
const MARGIN: Seconds = Seconds(1800);

/// The state of an incident's services now.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Situation {
    /// The harm, by workload and cluster.
    pub impact: Vec<ImpactRow>,
    /// The calls that lead to the failing workloads and away from them, in the first cluster.
    pub calls: Vec<Call>,
    /// The team's own pages.
    pub links: Vec<Link>,
    /// Whether regraft would commit its plan on a person's word.
    pub can_do_now: bool,
    /// Whether a new incident can decide again.
    pub can_retry: bool,
    /// Whether a rollback by hand makes sense: none is under way, no Boundary has refused one, and the cause may be in Git.
    pub can_roll_back: bool,
    /// Whether it asks for attention, and nobody has acknowledged it.
    pub can_acknowledge: bool,
}

/// The harm to one workload in one cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ImpactRow {
    /// The workload's application.
    pub application: ApplicationName,
    /// The cluster.
    pub cluster: ClusterName,
    /// The workload.
    pub workload: ObjectKey,
    /// When the harm began.
    pub since: Timestamp,
    /// What its users notice, in a sentence.
    pub requests: String,
    /// The share of its requests that fail, from 0 to 1, if metrics show it.
    pub failed_share: Option<f64>,
    /// Its pods now; absent once the incident is resolved, and while its cluster does not answer.
    pub pods: Option<Ready>,
}

/// One service calls another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Call {
    /// The caller, as `namespace/name`.
    pub from: String,
    /// The callee.
    pub to: String,
    /// Whether the failure travels along it.
    pub is_failing: bool,
}

impl Situation {
    /// All but the pods, which only the member of a cluster knows: see [`ImpactRow::count_pods`].
    #[must_use]
    pub fn of(view: &View, incident: &Incident) -> Self {
        let is_unresolved = unresolved(view, incident).is_some();
        let is_live = incident.is_open() || is_unresolved;
        let impact = impact(view, &with_spread(view, incident.clone()), is_live);
        let first = impact.first();
        let period = [
            first
                .map_or(incident.opened_at, |row| row.since)
                .0
                .saturating_sub(MARGIN.as_millis())
                .to_string(),
            incident
                .ended_at
                .filter(|_| !is_live)
                .map_or_else(|| "now".to_owned(), |at| at.plus(MARGIN).0.to_string()),
        ];
        let application = view.application(&incident.application);
        let can_retry = is_unresolved && incident.can_be_retried();
        Self {
            calls: first
                .filter(|_| is_live)
                .map(|first| {
                    let rows = impact.iter().filter(|row| row.cluster == first.cluster);
                    let origins: Vec<&ObjectKey> = rows.map(|row| &row.workload).collect();
                    calls(view, &first.cluster, &origins)
                })
                .unwrap_or_default(),
            links: application
                .map(|found| filled(found, first, &period))
                .unwrap_or_default(),
            can_do_now: (incident.is_observed() && !incident.is_approved())
                || (can_retry && has_plan_to_retry(incident)),
            can_retry,
            can_roll_back: is_live
                && !is_being_repaired(incident)
                && !is_out_of_bounds(incident)
                && !has_external_cause(incident),
            can_acknowledge: is_live && incident.acknowledgement().is_none(),
            impact,
        }
    }
}

/// Whether a retry would commit a repair that regraft still stands by.
pub(crate) fn has_plan_to_retry(incident: &Incident) -> bool {
    incident.can_be_retried()
        && incident.plans_an_edit()
        && regraft_model::waiting::withdrawal(incident).is_none()
}

fn is_being_repaired(incident: &Incident) -> bool {
    (incident.phase == Phase::Proposed && !incident.is_approved())
        || (incident.is_open() && incident.committed.is_some())
}

/// No revision brings a node or a dependency back.
fn has_external_cause(incident: &Incident) -> bool {
    let diagnosis = incident.diagnosis.as_ref();
    let layer = diagnosis.and_then(|diagnosis| diagnosis.cause.layer());
    matches!(layer, Some(Layer::Node | Layer::Dependency))
}

/// A Boundary binds people's rollbacks too.
fn is_out_of_bounds(incident: &Incident) -> bool {
    let mut guards = incident.guards.iter();
    matches!(incident.class, Class::Failure(_))
        && guards
            .any(|result| result.guard == Guard::Boundaries && result.answer == Answer::Refused)
}

/// The links of an application and of its policy, for the last hour.
#[must_use]
pub fn links(application: &Application) -> Vec<Link> {
    filled(application, None, &["now-1h".to_owned(), "now".to_owned()])
}

fn filled(
    application: &Application,
    row: Option<&ImpactRow>,
    [from, to]: &[String; 2],
) -> Vec<Link> {
    let cluster = row.map(|row| &row.cluster).or(application.clusters.first());
    let values = [
        application.name.as_str(),
        cluster.map_or("", |cluster| cluster.as_str()),
        row.map_or(&application.namespace, |row| &row.workload.namespace),
        row.map_or("", |row| &row.workload.name),
        from,
        to,
    ];
    let all = application.links.iter().chain(&application.policy.links);
    all.map(|link| link.filled(values)).collect()
}

impl ImpactRow {
    /// Takes the number of its ready pods from the tree of its target.
    pub fn count_pods(&mut self, tree: &TreeDocument) {
        let node = tree.nodes.iter().find(|node| node.key() == self.workload);
        self.pods = node.and_then(|node| node.ready);
    }

    /// Its requests and its pods, in a sentence or two.
    #[must_use]
    pub fn summary(&self) -> String {
        let pods = self.pods.map(|Ready { ready, wanted }| match ready {
            0 => format!(" No pod is ready ({wanted} desired)."),
            1 => format!(" 1 pod is still ready ({wanted} desired)."),
            _ => format!(
                " {} are still ready ({wanted} desired).",
                counted(ready, "pod")
            ),
        });
        // Without a pod, no request is counted.
        let is_uncounted = self.requests == NORMAL && self.pods.is_some_and(|pods| pods.ready == 0);
        let requests = if is_uncounted { "" } else { &self.requests };
        format!("{requests}{}", pods.unwrap_or_default())
            .trim_start()
            .to_owned()
    }
}

fn impact(view: &View, incident: &Incident, is_live: bool) -> Vec<ImpactRow> {
    let findings = incident.targets.iter().flat_map(|(cluster, findings)| {
        findings.iter().map(move |finding| {
            (
                cluster,
                finding.failing(),
                finding.since,
                finding.outage.as_deref(),
            )
        })
    });
    let signals = incident.signals.iter().flat_map(|(cluster, signals)| {
        signals
            .iter()
            .map(move |signal| (cluster, &signal.workload, signal.since, None))
    });
    let is_harmed = |workload: &ObjectKey| match incident.class {
        Class::Signal(class) => is_harm(class) && workload.workload_kind().is_healed,
        Class::Failure(_) | Class::Request(_) => true,
    };
    let mut known = BTreeSet::new();
    let all = findings.chain(signals).filter(|(cluster, workload, ..)| {
        is_harmed(workload) && known.insert((*cluster, *workload))
    });
    let rows = all
        .take(MAX_IMPACTS)
        .filter_map(|(cluster, workload, since, blame)| {
            let application = blame.map_or(&incident.application, |blame| &blame.application);
            let service =
                service(view, &TargetKey::new(application, cluster), workload).filter(|_| is_live);
            let now = service.and_then(|service| service.impact.as_ref());
            let impact = now.or(blame.map(|blame| &blame.impact));
            let is_verifying = incident.phase == Phase::Committed;
            let requests = match (now, impact, service) {
                // An impact outlasts its cause until metrics confirm the recovery.
                (Some(impact), ..) if is_verifying => format!(
                    "{} regraft has not confirmed a recovery yet.",
                    in_words(impact, impact.size, PAST_VERBS)
                ),
                (Some(impact), ..) => in_present_tense(impact),
                (None, Some(impact), _) => {
                    in_words(impact, impact.peak.max(impact.size), PAST_VERBS)
                }
                _ if !is_live => return None,
                (.., Some(service)) if service.is_idle => {
                    "It gets too few requests to tell whether users are affected.".to_owned()
                }
                (.., Some(service)) if service.watched.contains(&ImpactKind::Errors) => {
                    NORMAL.to_owned()
                }
                _ => "regraft has no request metrics for this service.".to_owned(),
            };
            Some(ImpactRow {
                application: application.clone(),
                cluster: cluster.clone(),
                workload: workload.clone(),
                since: impact.map_or(since, |impact| impact.since.min(since)),
                requests,
                failed_share: impact
                    .filter(|impact| impact.kind == ImpactKind::Errors)
                    .map(|impact| fraction(impact.size)),
                pods: None,
            })
        });
    rows.collect()
}

/// An impact that goes on, in a sentence.
pub(crate) fn in_present_tense(impact: &Impact) -> String {
    in_words(
        impact,
        impact.size,
        ["fail", "answers", "gets", "fires", "logs"],
    )
}

fn in_words(impact: &Impact, size: Ratio, [fail, answers, gets, fires, logs]: [&str; 5]) -> String {
    let percent = regraft_model::figures::percent(fraction(size));
    match impact.kind {
        ImpactKind::Errors => format!("{percent} of its requests {fail}."),
        ImpactKind::Latency => format!(
            "It {answers} {:.1} times slower than usual.",
            fraction(size)
        ),
        ImpactKind::LostTraffic => format!("It {gets} {percent} fewer requests than usual."),
        ImpactKind::Alert => format!("An alert {fires} for it."),
        ImpactKind::ErrorLines => format!("It {logs} new errors."),
        ImpactKind::Pods => format!("Its pods {fail}."),
        ImpactKind::StalledWork => format!("It {gets} less work done than usual."),
        ImpactKind::FailedChecks => format!("Its synthetic checks {fail}."),
    }
}

fn fraction(ratio: Ratio) -> f64 {
    f64::from(ratio.0) / f64::from(Ratio::ONE.0)
}

fn service<'a>(
    view: &'a View,
    target: &TargetKey,
    workload: &ObjectKey,
) -> Option<&'a ServiceStatus> {
    let mut services = view.statuses.get(target)?.traffic.services.iter();
    services.find(|service| service.workload == *workload)
}
