//! What users suffer: which service fails, how, where and since when.

use super::figures::{failed_share, is_lower_bound};
use super::{listed, utc};
use regraft_model::impact::ImpactKind;
use regraft_model::{
    Cause, ClusterName, FailureClass, Finding, Incident, ObjectKey, Signal, SignalClass, Timestamp,
};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The kubelet's word for a container that the kernel killed at its memory limit.
pub const OOM_KILLED: &str = "OOMKilled";
/// Most kinds of failure that one incident describes.
const MAX_FAILURES: usize = 3;

/// Whether a text describes a failure that goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tense {
    /// It goes on: a page.
    Present,
    /// It may be over when somebody reads the text: a commit, or an incident that has ended.
    Past,
}

/// The findings of an incident that fail in the same way, the worst first.
struct Failure<'a>(Vec<(&'a ClusterName, &'a Finding)>);

/// The class of an incident for titles. A crash loop of OOM kills is called by its cause.
#[must_use]
pub fn class_name(incident: &Incident) -> String {
    let mut findings = incident.targets.values().flatten();
    if incident.class == FailureClass::CrashLoopBackOff.into() && findings.any(is_oom_killed) {
        return OOM_KILLED.to_owned();
    }
    incident.class.to_string()
}

/// The worst symptom as one short clause: `35% of requests to payments are failing`. None if an incident has no evidence.
#[must_use]
pub fn symptom(incident: &Incident, subject: Option<&ObjectKey>, tense: Tense) -> Option<String> {
    let failure = failures(incident).first().map(|worst| worst.clause(tense));
    failure.or_else(|| Some(signal_clause(first_signal(incident, subject)?.1, tense)))
}

/// The clusters that show the [`symptom`]. The incident's other clusters may fail in another way.
#[must_use]
pub fn symptom_clusters(incident: &Incident, subject: Option<&ObjectKey>) -> BTreeSet<String> {
    if let Some(worst) = failures(incident).first() {
        return worst.0.iter().map(|(name, _)| name.to_string()).collect();
    }
    let workload = first_signal(incident, subject).map(|(_, signal)| &signal.workload);
    let alike = signals(incident).filter(|(_, signal)| Some(&signal.workload) == workload);
    alike.map(|(name, _)| name.to_string()).collect()
}

/// The impact in a few sentences; empty if an incident has no evidence. Of several signals, it describes that of `subject`.
#[must_use]
pub fn impact(incident: &Incident, subject: Option<&ObjectKey>, tense: Tense) -> String {
    let failures = failures(incident);
    if failures.is_empty() {
        return signal_impact(incident, subject, tense).unwrap_or_default();
    }
    let described = failures.iter().take(MAX_FAILURES);
    let sentences: Vec<_> = described.map(|failure| failure.describe(tense)).collect();
    sentences.join(" ")
}

impl Tense {
    fn is(self) -> &'static str {
        match self {
            Self::Present => "is",
            Self::Past => "was",
        }
    }

    pub(super) fn are(self) -> &'static str {
        match self {
            Self::Present => "are",
            Self::Past => "were",
        }
    }

    fn be(self, subjects: usize) -> &'static str {
        if subjects == 1 { self.is() } else { self.are() }
    }

    pub(super) fn starting(self, at: Timestamp) -> String {
        match self {
            Self::Present => format!("since {}", utc(at)),
            Self::Past => format!("starting at {}", utc(at)),
        }
    }
}

/// Failed requests come first, then workloads without a ready pod.
fn failures(incident: &Incident) -> Vec<Failure<'_>> {
    let mut findings = Vec::new();
    for (cluster, own) in &incident.targets {
        findings.extend(own.iter().map(|finding| (cluster, finding)));
    }
    findings.sort_by_key(|(_, finding)| {
        let impact = finding.outage.as_ref().map(|blame| &blame.impact);
        let is_down = finding.availability.is_down;
        // A size is a share for errors but a multiple for latency, so the kind decides first.
        let rank: u8 = match impact.map(|impact| impact.kind) {
            Some(ImpactKind::Errors) => 4,
            Some(ImpactKind::FailedChecks) => 3,
            _ if is_down => 3,
            Some(ImpactKind::LostTraffic) => 2,
            Some(_) => 1,
            None => 0,
        };
        Reverse((rank, impact.map(|impact| impact.size), is_down))
    });
    let kind = |finding: &Finding| (finding.symptom.class, is_oom_killed(finding));
    let mut failures: Vec<Failure<'_>> = Vec::new();
    for (cluster, finding) in findings {
        let mut known = failures.iter_mut();
        match known.find(|failure| kind(failure.worst()) == kind(finding)) {
            Some(failure) => failure.0.push((cluster, finding)),
            None => failures.push(Failure(vec![(cluster, finding)])),
        }
    }
    failures
}

impl Failure<'_> {
    fn worst(&self) -> &Finding {
        self.0[0].1
    }

    fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.0.iter().map(|(_, finding)| *finding)
    }

    fn workloads(&self) -> BTreeSet<String> {
        let failing = self.findings().map(Finding::failing);
        failing.map(|workload| workload.name.clone()).collect()
    }

    fn describe(&self, tense: Tense) -> String {
        let clusters: BTreeSet<_> = self.0.iter().map(|(name, _)| name.to_string()).collect();
        let since = self.findings().map(|finding| finding.since).min();
        let mut sentences = vec![format!(
            "{} in {}, {}.",
            self.clause(tense),
            listed(clusters.into_iter()),
            tense.starting(since.unwrap_or_default())
        )];
        sentences.extend(self.downtime(tense));
        let callers = self.callers();
        if !callers.is_empty() {
            let be = tense.be(callers.len());
            sentences.push(format!(
                "{} {be} affected too.",
                listed(callers.into_iter())
            ));
        }
        sentences.join(" ")
    }

    fn clause(&self, tense: Tense) -> String {
        let (worst, workloads) = (self.worst(), self.workloads());
        let (is, are, be) = (tense.is(), tense.are(), tense.be(workloads.len()));
        let names = listed(workloads.into_iter());
        let kind = worst.outage.as_ref().map(|blame| blame.impact.kind);
        match worst.symptom.class {
            _ if is_oom_killed(worst) => {
                format!("The pods of {names} {are} running out of memory ({OOM_KILLED})")
            }
            FailureClass::CrashLoopBackOff => {
                format!("The pods of {names} {are} crashing (CrashLoopBackOff)")
            }
            FailureClass::ImagePull => {
                format!("The pods of {names} {are} unable to pull their image")
            }
            FailureClass::ContainerConfig => {
                format!("The pods of {names} {are} unable to start with their configuration")
            }
            FailureClass::ProgressDeadlineExceeded => format!("The rollout of {names} {is} stuck"),
            FailureClass::NotReady => format!("The pods of {names} {are} not ready"),
            FailureClass::NoEndpoints => format!("{names} {be} without endpoints"),
            FailureClass::HighErrorRate if kind == Some(ImpactKind::ErrorLines) => {
                format!("The new pods of {names} {are} logging errors")
            }
            FailureClass::HighErrorRate => match self.failed_share() {
                Some(share) => format!("{share} of requests to {names} {are} failing"),
                None => format!("Requests to {names} {are} failing"),
            },
            FailureClass::HighLatency => format!("Requests to {names} {are} slow"),
            FailureClass::LostTraffic => format!("Requests {are} no longer reaching {names}"),
            FailureClass::AlertFiring => format!("An alert {is} firing for {names}"),
            FailureClass::CheckFailing => format!("A synthetic check of {names} {is} failing"),
            FailureClass::RunFailed => format!("The runs of {names} {are} failing"),
            FailureClass::RolloutAborted => format!("The rollout of {names} was aborted"),
            // The workload may only be the queue's exporter.
            FailureClass::StalledWork => format!("{names} {be} reporting stalled work"),
        }
    }

    /// `35%`; `Up to 35%` if the clusters differ, and `At least 35%` if the rate was still rising.
    fn failed_share(&self) -> Option<String> {
        fn share(finding: &Finding) -> Option<String> {
            failed_share(&finding.outage.as_ref()?.impact)
        }
        let worst = share(self.worst())?;
        if self
            .findings()
            .any(|finding| share(finding).as_ref() != Some(&worst))
        {
            return Some(format!("Up to {worst}"));
        }
        if is_lower_bound(self.worst(), &worst) {
            return Some(format!("At least {worst}"));
        }
        Some(worst)
    }

    /// Says which workloads have no ready pod, and where if that is not everywhere.
    fn downtime(&self, tense: Tense) -> Option<String> {
        let down = || {
            self.0
                .iter()
                .filter(|(_, finding)| finding.availability.is_down)
        };
        let names: BTreeSet<_> = down()
            .map(|(_, finding)| finding.failing().name.clone())
            .collect();
        if names.is_empty() {
            return None;
        }
        let mut place = String::new();
        if down().count() < self.0.len() {
            let clusters: BTreeSet<_> = down().map(|(name, _)| name.to_string()).collect();
            place = format!(" in {}", listed(clusters.into_iter()));
        }
        let (be, is) = (tense.be(names.len()), tense.is());
        let names = listed(names.into_iter());
        Some(format!("{names} {be} down{place}: no pod {is} ready."))
    }

    /// The other services in the evidence of an outage.
    fn callers(&self) -> BTreeSet<String> {
        let outages = self.findings().filter(|finding| finding.outage.is_some());
        let evidence = outages.flat_map(|finding| &finding.symptom.evidence);
        let workloads = evidence.filter(|item| item.object.workload_kind().is_long_running());
        let names: BTreeSet<_> = workloads.map(|item| item.object.name.clone()).collect();
        &names - &self.workloads()
    }
}

/// Whether a finding is a crash loop of containers that the kernel kills at their memory limit.
#[must_use]
pub fn is_oom_killed(finding: &Finding) -> bool {
    let mut clues = finding.clues.iter();
    let mut evidence = finding.symptom.evidence.iter();
    finding.symptom.class == FailureClass::CrashLoopBackOff
        && (clues.any(|clue| clue.cause == Cause::MemoryLimit && !clue.against)
            || evidence.any(|item| item.text.contains(OOM_KILLED)))
}

fn signals(incident: &Incident) -> impl Iterator<Item = (&ClusterName, &Signal)> {
    let clusters = incident.signals.iter();
    clusters.flat_map(|(cluster, signals)| signals.iter().map(move |signal| (cluster, signal)))
}

fn first_signal<'a>(
    incident: &'a Incident,
    subject: Option<&ObjectKey>,
) -> Option<(&'a ClusterName, &'a Signal)> {
    signals(incident).min_by_key(|(_, signal)| Some(&signal.workload) != subject)
}

fn signal_impact(incident: &Incident, subject: Option<&ObjectKey>, tense: Tense) -> Option<String> {
    let (cluster, first) = first_signal(incident, subject)?;
    let alike = || signals(incident).filter(|(_, signal)| signal.workload == first.workload);
    let clusters: BTreeSet<_> = alike().map(|(name, _)| name.to_string()).collect();
    let since = alike().map(|(_, signal)| signal.since).min()?;
    let place = match clusters.len() {
        1 => String::new(),
        _ => format!(". In {cluster}"),
    };
    // The evidence of a forecast or a schedule has the times that matter.
    let start = if first.class.is_routine() {
        String::new()
    } else {
        format!(", {}", tense.starting(since))
    };
    let evidence = first.evidence.trim_end_matches('.');
    Some(format!(
        "{} in {}{start}{place}: {evidence}.",
        signal_clause(first, tense),
        listed(clusters.into_iter())
    ))
}

fn signal_clause(signal: &Signal, tense: Tense) -> String {
    use SignalClass as S;
    let (name, is, are) = (&signal.workload.name, tense.is(), tense.are());
    match signal.class {
        S::Surge => format!("{name} {is} overloaded"),
        S::AtMaximum => format!("{name} {is} overloaded at its autoscaler's maximum"),
        S::Failover => format!("{name} {is} expected to get the users of a lost cluster"),
        S::SurgeOver | S::AheadOver | S::FailoverOver => {
            format!("The extra pods of {name} {are} no longer needed")
        }
        S::LoadAhead => format!("{name} {is} expected to get more load"),
        S::Scheduled => format!("{name} {is} scheduled to run more pods"),
        S::Leak => format!("{name} {is} leaking memory"),
        S::OutOfMemory => format!("The pods of {name} {are} running out of memory ({OOM_KILLED})"),
        S::HighMemory => format!("{name} {is} close to its memory limit"),
        S::Slow => format!("Requests to {name} {are} slow"),
        S::Throttled => format!("{name} {is} slow and CPU-throttled"),
        S::MissingResources => format!("{name} {is} missing resource requests or limits"),
        S::VolumeFull => format!("Volume {name} {is} nearly full"),
        S::ClockSkew => format!("The clock of node {name} {is} wrong"),
        S::NodePressure => format!("Node {name} {is} under pressure"),
        S::NodeNotReady => format!("Node {name} {is} not ready"),
        S::BadNode => format!("Pods {are} failing on node {name}"),
        S::NoCapacity => format!("The nodes {are} running out of room for pods"),
        S::Security => format!("A security tool {is} reporting {name}"),
        S::AutoscalerThrash => format!("The autoscaler of {name} {is} flapping"),
        S::MetricsMissing => format!("The autoscaler of {name} {is} getting no metrics"),
        S::Unavailable => format!("{name} {is} short of ready pods"),
        S::Evicted => format!("The pods of {name} {are} being evicted"),
        S::StuckTerminating => format!("A pod of {name} {is} stuck terminating"),
        S::CertificateExpiry => format!("Certificate {name} {is} expired or about to expire"),
        S::OperationOver => format!("An operation on {name} {is} no longer needed"),
        S::FailingBackend => format!("A backend of route {name} {is} failing"),
        S::BackendRecovered => format!("A backend of route {name} {is} healthy again"),
    }
}
