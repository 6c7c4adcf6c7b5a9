//! Gives the detectors of clues and page-only notices their view of a cluster.

use super::health::{change_of, is_service};
use super::notices::known_since;
use crate::cache::clue_scene;
use crate::{ObservedCluster, Rendered, Target};
use regraft_detect::clues::Suspect;
use regraft_detect::{WorkloadView, notices, selector};
use regraft_diff::scale_target;
use regraft_model::finding::{Change, TargetStatus};
use regraft_model::workload::{KINDS, Owns, Pods, REPLICA_SET};
use regraft_model::{Health, Object, ObjectKey, Signal, SignalClass, Timestamp};

/// What the detectors of notices read.
struct NoticeContext<'a> {
    now: Timestamp,
    status: &'a TargetStatus,
    rendered: &'a Rendered,
    observed: &'a ObservedCluster,
}

/// The notices that no action answers.
pub(super) fn page_only(target: Target<'_>, status: &TargetStatus) -> Vec<Signal> {
    let rendered = target.rendered();
    let Some((rendered, observed)) = rendered.zip(target.observed) else {
        return Vec::new();
    };
    let context = NoticeContext {
        now: target.now,
        status,
        rendered,
        observed,
    };
    let mut all = Vec::new();
    for key in rendered.locations.keys() {
        let live = || observed.live.get(key);
        let kind = key.workload_kind();
        match (key.group.as_str(), key.kind.as_str()) {
            // Most targets are healthy, and their pods need no further check.
            _ if kind.is_healed_service()
                && status.health == Health::Healthy
                && observed.census.has_only_ready_pods(key)
                && !observed.may_have_parts(key) => {}
            _ if kind.is_long_running()
                || (key.may_have_operator() && rendered.inputs.contains_key(key)) =>
            {
                all.extend(
                    live()
                        .into_iter()
                        .flat_map(|workload| context.of_workload(workload)),
                )
            }
            ("", "Service") => all.extend(live().and_then(|service| context.of_service(service))),
            ("", "Secret") | ("cert-manager.io", "Certificate") => {
                all.extend(live().and_then(|live| notices::certificate_expiry(live, target.now)));
            }
            ("autoscaling", "HorizontalPodAutoscaler") => all.extend(context.of_autoscaler(key)),
            ("keda.sh", "ScaledObject") => {
                all.extend(live().and_then(|scaled| context.of_scaled_object(scaled)))
            }
            _ => {}
        }
    }
    if !target.state.supports(crate::Feature::Impact) {
        for notice in &mut all {
            crate::compat::downgrade_clues(&mut notice.clues);
        }
    }
    all.retain(|notice| {
        notice.class != SignalClass::Unavailable || !is_covered(target, status, &notice.workload)
    });
    for notice in all
        .iter_mut()
        .filter(|notice| notice.class != SignalClass::CertificateExpiry)
    {
        // The clocks of nodes differ from this one, so `confirmFor` counts from the first observation.
        notice.since = known_since(target, notice, notice.since).unwrap_or(target.now);
    }
    all
}

/// Whether a finding covers a workload. A notice that came first stays, so that the finding does not page again.
fn is_covered(target: Target<'_>, status: &TargetStatus, workload: &ObjectKey) -> bool {
    let mut reported = target.reported().into_iter().flat_map(|last| &last.notices);
    let came_first = reported
        .any(|notice| notice.class == SignalClass::Unavailable && notice.workload == *workload);
    let open = target.open_incidents();
    let in_incidents = open
        .filter_map(|incident| incident.targets.get(&status.key.cluster))
        .flatten();
    !came_first
        && in_incidents
            .chain(&status.findings)
            .any(|finding| finding.symptom.workload == *workload)
}

impl NoticeContext<'_> {
    fn of_workload(&self, workload: &Object) -> impl Iterator<Item = Signal> + use<> {
        let (view, census) = (self.observed.view_of(workload), &self.observed.census);
        let rollout_wait = self.rendered.application.policy.rollout_wait;
        let shortage = view
            .parts()
            .iter()
            .find_map(|part| notices::shortage(part, census, self.now, rollout_wait));
        let all = [
            shortage.and_then(|shortage| self.unavailable(&view, &shortage)),
            notices::evicted(&view, self.now),
            notices::stuck_terminating(&view, census, self.now, rollout_wait),
        ];
        all.into_iter().flatten()
    }

    fn unavailable(&self, view: &WorkloadView<'_>, shortage: &str) -> Option<Signal> {
        let key = view.workload.key();
        let trouble = self.status.troubles.get(&key.to_string());
        let inputs = trouble
            .map(|trouble| &trouble.inputs)
            .or(self.rendered.inputs.get(&key))?;
        let suspect = match change_of(self.status, &key, inputs) {
            Change::Changed => Suspect::Unverified,
            Change::Unchanged | Change::Unknown => Suspect::Nobody,
        };
        let since = trouble.map_or(self.now, |trouble| trouble.since);
        notices::unavailable(
            &clue_scene(
                (self.observed, self.rendered),
                view,
                suspect,
                since,
                self.now,
            ),
            shortage,
        )
    }

    /// A Service in front of pods that the application does not hold, such as an operator's.
    fn of_service(&self, service: &Object) -> Option<Signal> {
        let wanted = selector(service)?;
        let is_nearby_workload =
            |key: &&ObjectKey| !is_service(key) && key.namespace == service.namespace();
        let own = self.rendered.inputs.keys().filter(is_nearby_workload);
        let mut own = own.filter_map(|key| self.observed.live.get(key));
        let is_own = own.any(|workload| {
            let labels = &workload.pod_template()["metadata"]["labels"];
            wanted.iter().all(|(key, value)| labels[*key] == *value)
        });
        // Pods that a commit takes away are not lost.
        let verified = self.status.verified.as_ref();
        let verified =
            verified.filter(|verified| !is_own && verified.tree == self.rendered.tree)?;
        let settled = verified
            .at
            .plus(self.rendered.application.policy.verify_for);
        let lost = notices::lost_endpoints(service, &self.observed.census, settled, self.now)?;
        let (_, callee) = lost.clues.first()?.subject.split_once('/')?;
        (!self.is_scaled_to_zero(service.namespace(), callee)).then_some(lost)
    }

    /// Whether a workload wants no pods. regraft sees the ReplicaSets of all Deployments, but only the StatefulSets in Git.
    fn is_scaled_to_zero(&self, namespace: &str, name: &str) -> bool {
        let live = &self.observed.live;
        let kinds = KINDS.iter().filter(|kind| {
            kind.is_healed_service() && kind.owns == Owns::Pods && kind.pods != Pods::OnePerNode
        });
        let owners = kinds.filter_map(|kind| live.get(&kind.key(namespace, name)));
        let sets = live.keys_like(REPLICA_SET.key(namespace, name));
        let sets = sets.take_while(|set| set.name.starts_with(name));
        let sets = sets.filter(|set| set.name.rsplit_once('-').unzip().0 == Some(name));
        let all = sets.filter_map(|key| live.get(key)).chain(owners);
        all.map(Object::desired_pods).max() == Some(0)
    }

    fn of_autoscaler(&self, key: &ObjectKey) -> Option<Signal> {
        let live = &self.observed.live;
        let autoscaler = live
            .get(key)
            .filter(|_| !self.observed.are_scalers_unseen())?;
        notices::metrics_missing(autoscaler, live.get(&scale_target(autoscaler)?)?, self.now)
    }

    /// KEDA makes a HorizontalPodAutoscaler, and names it in the status.
    fn of_scaled_object(&self, scaled: &Object) -> Option<Signal> {
        self.of_autoscaler(&ObjectKey {
            group: "autoscaling".to_owned(),
            kind: "HorizontalPodAutoscaler".to_owned(),
            namespace: scaled.namespace().to_owned(),
            name: scaled.text("/status/hpaName").to_owned(),
        })
    }
}
