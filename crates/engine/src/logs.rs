//! Asks for the logs that explain a failure, and for those that show whether a new version fails.
//!
//! Expected flow: [`LogReader::follow`] after each assessment of a target, [`Effect::ReadLogs`], [`crate::Event::LogsRead`], and
//! the next reconcile. The cluster's census keeps what the logs have shown.
//! Guarantees: a failure is reported with its logs, or [`WAIT`] later without them. Log text goes only to the member's own log.
//! Assumptions: all of this state can be lost. A member that takes over a release after its old pods are gone compares nothing.

pub use regraft_detect::alerts::is_pod_of;
pub use regraft_detect::logs::{LogPart, LogRead, Tail};

use crate::assess::{errors_since, is_service};
use crate::deployed::Rollout;
use crate::{Effect, Engine, Facts, Feature, Level, Outbox, REQUEST_TIMEOUT_MS, Target};
use regraft_detect::WorkloadView;
use regraft_detect::logs::{Comparison, Logs, MAX_PAUSE, Sample};
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::impact::{ImpactKind, ImpactStage, ServiceStatus};
use regraft_model::text::SecretValues;
use regraft_model::{Incident, ObjectKey, Seconds, TargetKey, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// A status with a confirmed failure waits this long for the first logs of that failure.
const WAIT: Seconds = Seconds(4);
/// Logs are read three times within `confirmFor`, but within these bounds.
const MIN_PERIOD: Seconds = Seconds(2);
const MAX_PERIOD: Seconds = Seconds(15);
/// The pause after a cluster has refused the right to read logs.
const FORBIDDEN_PERIOD: Seconds = Seconds(60);
/// A need that returns within this time is the same one. A crash loop looks well between its crashes.
const SAME_NEED: Seconds = Seconds(30);
/// No comparison begins while the logs of so many workloads of a cluster are read. That leaves room for failures.
const MAX_COMPARED: usize = 32;
/// A worker's lines of so long ago show what is usual. The newest lines of a busy one span only seconds.
const USUAL_WORK: Seconds = Seconds(180);

/// Asks for pieces of the logs of one workload's pods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogRequest {
    /// The target.
    pub target: TargetKey,
    /// Identifies the request.
    pub number: u64,
    /// The workload. Its pods are in its namespace.
    pub workload: ObjectKey,
    /// The pieces.
    pub reads: Vec<LogRead>,
}

/// Why a piece of a log was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogError {
    /// regraft may not get `pods/log`.
    Forbidden,
    /// The container is gone, its node does not answer, or too many logs are being read.
    Unavailable,
}

/// Reads the logs of one target.
#[derive(Debug, Default)]
pub(crate) struct LogReader {
    /// Boxed: a node of the map has room for eleven.
    watches: BTreeMap<ObjectKey, Box<Watch>>,
    /// Whether the cluster refused the last read.
    pub(crate) is_forbidden: bool,
}

#[derive(Debug, Default)]
struct Watch {
    /// When each need last held.
    needs: BTreeMap<Need, Timestamp>,
    comparison: Option<Comparison>,
    /// When the next read is due.
    due: Timestamp,
    /// The request that the status waits for, and until when.
    awaited: Option<(u64, Timestamp)>,
}

/// A reason to read the logs of a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Crash,
    Unready,
    Impact,
    OldPods,
    NewPods,
    Setup,
    Work,
}

impl LogReader {
    /// Asks for the logs that are due. Returns whether the status has to wait for them.
    pub(crate) fn follow(
        &mut self,
        target: Target<'_>,
        status: &TargetStatus,
        rollout: Rollout<'_>,
        out: &mut Outbox,
    ) -> bool {
        let is_seen = status.is_judged() && status.sync.state != SyncState::Suspended;
        let (Some(rendered), Some(observed)) =
            (target.rendered(), target.observed.filter(|_| is_seen))
        else {
            return false;
        };
        self.watches.retain(|key, watch| {
            watch.needs.retain(|_, at| target.now < at.plus(SAME_NEED));
            rendered.inputs.contains_key(key)
                && (watch.comparison.is_some() || !watch.needs.is_empty())
        });
        let logs = &observed.census.logs;
        for key in rendered.inputs.keys().filter(|key| !is_service(key)) {
            let is_comparing = self
                .watches
                .get(key)
                .is_some_and(|watch| watch.comparison.is_some());
            let has_room = logs.has(key) || logs.workloads() < MAX_COMPARED;
            let is_changing = is_unverified(target, status, rollout, key)
                && (is_comparing || (has_room && is_sent(target, status, rollout, key)));
            let is_compared = is_changing || awaits_verification(target, key);
            let impact = status
                .traffic
                .service(key)
                .and_then(|service| service.impact.as_ref());
            let may_fail = !observed.census.has_only_ready_pods(key) || !status.troubles.is_empty();
            let may_stall = (logs.has(key) || logs.workloads() < MAX_COMPARED / 2)
                && is_worker_near_change(target, status, key);
            let is_wanted =
                may_stall || is_comparing || is_compared || may_fail || impact.is_some();
            let Some(workload) = is_wanted.then(|| observed.live.get(key)).flatten() else {
                continue;
            };
            let (view, watch) = (
                observed.view_of(workload),
                self.watches.entry(key.clone()).or_default(),
            );
            if is_compared != is_comparing {
                watch.comparison = is_compared.then(|| Comparison {
                    began: target.now,
                    // The older pods after a revert are the suspects, and no baseline.
                    old_pods: if is_changing {
                        pods_before(&view, rollout)
                    } else {
                        BTreeSet::new()
                    },
                });
                watch
                    .needs
                    .retain(|need, _| !matches!(need, Need::OldPods | Need::NewPods | Need::Setup));
            }
            let since = impact.map(|impact| errors_since(target, impact.since));
            let mut reads = watch.reads(&view, logs, since, target.now);
            if may_stall {
                let sample = Sample {
                    view: &view,
                    logs,
                    comparison: None,
                };
                let serving = [sample.serving_earlier(USUAL_WORK), sample.serving()].concat();
                reads.extend((!serving.is_empty()).then_some((Need::Work, serving)));
            }
            watch.ask(target, key, reads, out);
        }
        let awaited = self
            .watches
            .values()
            .filter_map(|watch| Some(watch.awaited?.1));
        let until = awaited
            .filter(|until| target.now < *until && has_failure(status))
            .min();
        until
            .inspect(|until| out.queue.add_at(target.key, *until))
            .is_some()
    }

    /// The cluster went away or came back, and its census with it.
    pub(crate) fn interrupt(&mut self) {
        self.watches.clear();
    }
}

impl Watch {
    /// The reads for each need that holds. `since` is when the errors of an impact began at the earliest.
    fn reads(
        &self,
        view: &WorkloadView<'_>,
        logs: &Logs,
        since: Option<Timestamp>,
        now: Timestamp,
    ) -> Vec<(Need, Vec<LogRead>)> {
        let comparison = self.comparison.as_ref();
        let sample = Sample {
            view,
            logs,
            comparison,
        };
        let mut all = vec![
            (Need::Crash, sample.crashes(now)),
            (Need::Unready, sample.unready()),
        ];
        if let Some(since) = since {
            let ago_s = u64::try_from(now.millis_since(since) / 1000).unwrap_or_default();
            let earlier = sample.serving_earlier(Seconds(ago_s + MAX_PAUSE.0));
            all.push((Need::Impact, [earlier, sample.serving()].concat()));
        }
        if comparison.is_some() {
            all.extend([
                (Need::OldPods, sample.old()),
                (Need::NewPods, sample.serving()),
                (Need::Setup, sample.finished_setups()),
            ]);
        }
        all.retain(|(_, reads)| !reads.is_empty());
        all
    }

    /// Sends the reads at once for a new need, and otherwise when they are due.
    fn ask(
        &mut self,
        target: Target<'_>,
        workload: &ObjectKey,
        all: Vec<(Need, Vec<LogRead>)>,
        out: &mut Outbox,
    ) {
        if all.is_empty() {
            return;
        }
        let needs = all.iter().map(|(need, _)| *need);
        let new =
            Vec::from_iter(needs.filter(|need| self.needs.insert(*need, target.now).is_none()));
        if !new.is_empty() || target.now >= self.due {
            let number = out.next_request();
            if new
                .iter()
                .any(|need| matches!(need, Need::Crash | Need::Unready | Need::Impact))
            {
                self.awaited = Some((number, target.now.plus(WAIT)));
            }
            self.due = Timestamp(target.now.0 + REQUEST_TIMEOUT_MS);
            let reads = BTreeSet::from_iter(all.into_iter().flat_map(|(_, reads)| reads));
            out.push(Effect::ReadLogs(Box::new(LogRequest {
                target: target.key.clone(),
                number,
                workload: workload.clone(),
                reads: reads.into_iter().collect(),
            })));
        }
        out.queue.add_at(target.key, self.due);
    }
}

/// Whether no request reaches a workload. It may have a Service for its metrics or its peers.
pub(crate) fn is_worker(target: Target<'_>, service: &ServiceStatus) -> bool {
    let is_uncalled = target.measured.is_some_and(|measured| {
        !measured.called.is_empty() && measured.called.is_disjoint(&service.addresses)
    });
    service.addresses.is_empty()
        || (is_uncalled
            && !service.calls.is_empty()
            && !service.watched.contains(&ImpactKind::Errors))
}

/// Whether a worker calls others, and a change may stop its work. A deployer replaces its pods before
/// regraft knows the commit, so a sync under way counts too.
fn is_worker_near_change(target: Target<'_>, status: &TargetStatus, key: &ObjectKey) -> bool {
    let is_syncing = status.deployer.is_some()
        && status.verified.is_some()
        && status.sync.state == SyncState::OutOfSync;
    let is_near = target
        .measured
        .is_some_and(|measured| measured.counted_closely.contains(&key.namespace));
    let service = status.traffic.service(key);
    (is_syncing || is_near)
        && service.is_some_and(|service| is_worker(target, service) && !service.calls.is_empty())
}

/// Whether Git asks for other inputs of a workload than the verified ones.
fn is_unverified(
    target: Target<'_>,
    status: &TargetStatus,
    rollout: Rollout<'_>,
    key: &ObjectKey,
) -> bool {
    let is_steady = !rollout.is_applying
        && status.verified == status.applied
        && status.sync.state == SyncState::Synced;
    let differs = || {
        let verified = status.verified_inputs.get(&key.to_string());
        let wanted = target
            .rendered()
            .and_then(|rendered| rendered.inputs.get(key));
        verified.is_some() && verified != wanted
    };
    !is_steady
        && key.workload_kind().is_long_running()
        && target.state.supports(Feature::Impact)
        && differs()
}

/// Whether those inputs are in the cluster, or on their way.
fn is_sent(
    target: Target<'_>,
    status: &TargetStatus,
    rollout: Rollout<'_>,
    key: &ObjectKey,
) -> bool {
    let trees = status.applied.as_ref().zip(target.rendered());
    let is_applied = trees.is_some_and(|(applied, rendered)| applied.tree == rendered.tree);
    (rollout.is_applying || is_applied) && !rollout.unsent.contains(key)
}

/// Whether an open incident can end only when a workload's error lines do.
fn awaits_verification(target: Target<'_>, key: &ObjectKey) -> bool {
    let open = target
        .state
        .incidents
        .values()
        .filter(|incident| incident.is_open());
    open.flat_map(Incident::outages).any(|(cluster, blame)| {
        *cluster == target.key.cluster
            && blame.origin == *key
            && matches!(
                blame.impact.kind,
                ImpactKind::ErrorLines | ImpactKind::StalledWork
            )
    })
}

/// The UIDs of the pods that ran before a change.
fn pods_before(view: &WorkloadView<'_>, rollout: Rollout<'_>) -> BTreeSet<String> {
    if rollout.is_applying {
        view.pods.iter().map(|pod| pod.uid().to_owned()).collect()
    } else {
        view.older_pod_uids()
    }
}

/// Whether regraft may act on a status.
fn has_failure(status: &TargetStatus) -> bool {
    let services = status.traffic.services.iter();
    let mut impacts = services.filter_map(|service| service.impact.as_ref());
    !status.findings.is_empty() || impacts.any(|impact| impact.stage == ImpactStage::Confirmed)
}

impl Engine {
    /// Makes the engine ask for logs. Call it before the first event. Without a call, it neither asks for logs nor waits for any.
    pub fn enable_logs(&mut self) {
        self.cache.reads_logs = true;
    }

    /// Records the answer to a request, which has one result for each read.
    pub(crate) fn logs_read(
        &mut self,
        now: Timestamp,
        request: &LogRequest,
        tails: Vec<Result<Tail, LogError>>,
    ) {
        let LogRequest {
            target, workload, ..
        } = request;
        let is_forbidden = tails
            .iter()
            .any(|tail| matches!(tail, Err(LogError::Forbidden)));
        let watch = self.targets.get_mut(target).and_then(|parts| {
            parts.logs.is_forbidden = is_forbidden;
            parts.logs.watches.get_mut(workload)
        });
        let (Some(watch), Some(observed)) = (watch, self.cache.observed.get_mut(&target.cluster))
        else {
            return;
        };
        watch
            .awaited
            .take_if(|(number, _)| *number == request.number);
        let application = self.sources.application(&target.application);
        let period = application.map_or(MAX_PERIOD, |application| {
            Seconds(application.policy.confirm_for.0 / 3)
        });
        watch.due = now.plus(period.clamp(MIN_PERIOD, MAX_PERIOD));
        if is_forbidden {
            watch.due = now.plus(FORBIDDEN_PERIOD);
            if !std::mem::replace(&mut observed.are_logs_forbidden, true) {
                let message = format!(
                    "regraft may not read logs, and diagnoses without them: grant `get` on `pods/log` in the namespace {}",
                    workload.namespace
                );
                self.out
                    .log(Level::Warning, target.cluster.as_str(), message);
            }
        }
        let census = &mut observed.census;
        census
            .logs
            .set_comparison(workload, watch.comparison.as_ref());
        for (read, tail) in request.reads.iter().zip(tails) {
            let Ok(tail) = tail else {
                continue;
            };
            let pod = observed.live.get(&ObjectKey {
                group: String::new(),
                kind: "Pod".to_owned(),
                namespace: workload.namespace.clone(),
                name: read.pod.clone(),
            });
            census.record_log(workload, pod, (read, tail), now);
        }
        self.out.queue.targets.insert(target.clone());
    }
}

/// Writes the error templates of an incident's workloads to the member's log, next to its page.
pub(crate) fn show_templates(facts: Facts<'_>, incident: &Incident, out: &mut Outbox) {
    let findings = incident.targets.iter().flat_map(|(cluster, all)| {
        all.iter()
            .map(move |finding| (cluster, &finding.symptom.workload))
    });
    let signals = incident
        .signals
        .iter()
        .flat_map(|(cluster, all)| all.iter().map(move |signal| (cluster, &signal.workload)));
    let origins = incident
        .outages()
        .map(|(cluster, blame)| (cluster, &blame.origin));
    for (cluster, key) in BTreeSet::from_iter(findings.chain(signals).chain(origins)) {
        let observed = facts.cache.observed.get(cluster);
        let templates = observed.and_then(|observed| {
            let view = observed.view_of(observed.live.get(key)?);
            Some(observed.census.logs.templates(&view))
        });
        // The origin of an outage may belong to another application.
        let owners = facts
            .sources
            .rendered
            .declaring(key)
            .chain([&incident.application]);
        let sets: Vec<SecretValues> = owners
            .flat_map(|name| {
                crate::secrets::rendered_for(facts.sources, &TargetKey::new(name, cluster))
            })
            .collect();
        let secrets = SecretValues::union(&sets);
        for template in templates.into_iter().flatten() {
            let template = secrets.redact(&template);
            let message = format!("{} in {cluster} logs: {template}", key.qualified_name());
            out.log(Level::Warning, incident.id.as_str(), message);
        }
    }
}
