//! The edge's side of an operation, and of the dry run before a plan.

use super::manifests::{API, WARD};
use crate::kube::{Cluster, key};
use crate::plant::PlantedBug;
use crate::world::World;
use regraft_engine::Event;
use regraft_model::admission::{AdmissionRequest, Ground, Objection};
use regraft_model::apply::{
    Act, ActOutcome, ActRequest, ApplyFailure, DISRUPTION_BUDGET, NOT_OURS, Retry, Write,
};
use regraft_model::{IncidentId, Object, ObjectKey};

impl World {
    /// Carries out acts. The connection may break after any of them, so the member never learns whether it happened.
    pub(crate) fn act(&mut self, member: usize, life: u64, request: &ActRequest) {
        let Some(cluster) = self.cluster_number(&request.target.cluster) else {
            return;
        };
        let is_up = self
            .links
            .get(&(member, cluster))
            .is_some_and(|it| it.is_up);
        let mut is_cut =
            !is_up || !self.reaches(member, cluster) || self.refuses(member, cluster).is_some();
        let mut failures = Vec::new();
        for act in &request.acts {
            if !is_cut {
                failures.extend(self.carry_out_act(cluster, request, act));
                is_cut = self.mishap(5);
            }
        }
        failures.extend(
            is_cut.then(|| failure(None, Retry::Transient, "Unreachable", "connection reset")),
        );
        self.spread_changes(cluster);
        self.wake_controllers(cluster, self.now + 20);
        let outcome = ActOutcome {
            number: request.number,
            target: request.target.clone(),
            failures,
        };
        let delay = self.rng.range(1, 60);
        self.deliver_after(delay, member, life, Event::Acted(outcome));
    }

    /// Gives the failure, if there is one.
    fn carry_out_act(
        &mut self,
        number: usize,
        request: &ActRequest,
        act: &Act,
    ) -> Option<ApplyFailure> {
        let act = &match (self.plant, act) {
            (Some(PlantedBug::SurgeSkipped), Act::Release(pod)) => Act::Evict(pod.clone()),
            (Some(PlantedBug::BreakerStays), Act::Delete(_)) => return None,
            _ => act.clone(),
        };
        let (key, cluster) = (act.key(), &self.clusters[number]);
        let live = cluster.objects.get(&key);
        let write = match request.write(act, live) {
            Ok(write) => write?,
            Err(why) => return Some(failure(Some(&key), Retry::Stalled, NOT_OURS, &why)),
        };
        let is_refused =
            matches!(write, Write::Evict(_)) && live.is_some_and(|it| is_needed(cluster, it));
        if is_refused && !self.is_planted(PlantedBug::BudgetIgnored) {
            return Some(failure(
                Some(&key),
                Retry::Waiting,
                DISRUPTION_BUDGET,
                "it needs all ready pods",
            ));
        }
        self.note(format!(
            "{} does {} {key} in {}",
            request.operation,
            act.verb(),
            request.target.cluster
        ));
        self.check_act(number, request, act);
        let cluster = &mut self.clusters[number];
        match write {
            Write::Patch(patch) => cluster.patch(&key, &patch, self.now),
            Write::Create(object) => cluster.put(object, self.now),
            Write::Evict(_) | Write::Delete(_) => cluster.remove(&key),
        }
        None
    }

    /// Policies refuse some plans of the ailing application, and webhooks fail now and then.
    pub(crate) fn admit(
        &mut self,
        member: usize,
        life: u64,
        incident: IncidentId,
        request: Box<AdmissionRequest>,
    ) {
        let rehearsal = request.rehearsals.first();
        let own =
            rehearsal.filter(|it| it.application.name.as_str() == WARD && !self.ailments.is_plain);
        let cluster = own.and_then(|it| it.clusters.first());
        let ground = match cluster {
            // A policy always gives the same answer to the same diff.
            Some(_) if is_forbidden(&request.diff_hash) => Some(Ground::Denied),
            Some(_) if self.mishap(10) => Some(Ground::Unanswered),
            _ => None,
        };
        let objection = cluster.zip(ground).map(|(cluster, ground)| Objection {
            ground,
            cluster: cluster.clone(),
            message: "the webhook says no".to_owned(),
        });
        let event = Event::Admitted {
            incident,
            request,
            objections: Vec::from_iter(objection),
        };
        let delay = self.rng.range(5, 150);
        self.deliver_after(delay, member, life, event);
    }
}

/// Whether the policies refuse a diff: one in sixteen.
pub(crate) fn is_forbidden(diff_hash: &str) -> bool {
    diff_hash.starts_with('0')
}

/// Whether the API's budget of one disrupted pod keeps a pod from being evicted.
pub(crate) fn is_needed(cluster: &Cluster, pod: &Object) -> bool {
    let workload = cluster.objects.get(&key("apps", "Deployment", WARD, API));
    let wanted = workload.and_then(|it| usize::try_from(it.number("/spec/replicas")?).ok());
    let ready = cluster.pods_of(WARD, API).filter(|it| cluster.is_ready(it));
    pod.label("app") == Some(API) && cluster.is_ready(pod) && Some(ready.count()) < wanted
}

fn failure(key: Option<&ObjectKey>, retry: Retry, reason: &str, message: &str) -> ApplyFailure {
    ApplyFailure {
        key: key.cloned(),
        retry,
        reason: reason.to_owned(),
        message: message.to_owned(),
    }
}
