//! regraft keeps its hands off what another controller works on.

use crate::SECOND;
use crate::desk::{file, target};
use crate::load::{commit, learned, minutes, scaled};
use crate::shop::{GOOD, Shop, manifest};
use crate::yard::{Yard, foreign, node, says, with};
use regraft_engine::{Effect, Event};
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::git::{CommitOutcome, History};
use regraft_model::source::{Commit, SourceTree, TreeId};
use regraft_model::time::Timestamp;
use regraft_model::{Incident, Phase, Remedy};
use serde_json::{Value, json};

const DISK: &str = "DiskPressure";

fn other(version: &str, kind: &str, field: &str, more: Value) -> Value {
    let named = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "web", "namespace": "shop"},
        "spec": {(field): named}});
    with(object, more)
}

fn canary(phase: &str) -> Value {
    other(
        "flagger.app/v1beta1",
        "Canary",
        "targetRef",
        json!({"status": {"phase": phase}}),
    )
}

fn rollout(phase: &str) -> Value {
    other(
        "argoproj.io/v1alpha1",
        "Rollout",
        "workloadRef",
        json!({"status": {"phase": phase}}),
    )
}

pub(crate) fn vpa(mode: &str) -> Value {
    let policy = json!({"spec": {"updatePolicy": {"updateMode": mode}}});
    other(
        "autoscaling.k8s.io/v1",
        "VerticalPodAutoscaler",
        "targetRef",
        policy,
    )
}

fn kured(lock: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "kured", "namespace": "kube-system",
        "annotations": {"weave.works/kured-node-lock": lock.to_string()}}})
}

/// A shop whose second release crashes.
struct Release {
    shop: Shop,
    /// The keys of the commits that were asked for.
    commits: Vec<String>,
}

impl Release {
    fn beside(events: Vec<ClusterEvent>) -> Self {
        let mut release = Self {
            shop: Shop::verified_with(", mode: auto"),
            commits: Vec::new(),
        };
        release.shop.push(SECOND, "two", &manifest(2, 1));
        events.into_iter().for_each(|it| release.tell(it));
        release.shop.crash("2");
        release.wait(10);
        release
    }

    fn tell(&mut self, event: ClusterEvent) {
        let cluster = "eu".into();
        let asked = self.shop.desk.tell(Event::Cluster { cluster, event });
        self.answer(asked);
    }

    fn wait(&mut self, seconds: i64) {
        for _ in 0..seconds {
            let asked = self.shop.wait(1);
            self.answer(asked);
        }
    }

    fn answer(&mut self, asked: Vec<Effect>) {
        for effect in asked {
            match effect {
                Effect::Commit { request, .. } => self.commits.push(request.key),
                Effect::History {
                    incident, from, to, ..
                } => {
                    let outcome = Ok(history());
                    let asked = self.shop.desk.tell(Event::HistoryRead {
                        incident,
                        from,
                        to,
                        outcome,
                    });
                    self.answer(asked);
                }
                _ => {}
            }
        }
    }

    fn incident(&self) -> Incident {
        self.shop
            .desk
            .view()
            .incidents
            .values()
            .next()
            .unwrap()
            .clone()
    }
}

fn history() -> History {
    let tree = |revision: &str, id: &str, image| SourceTree {
        revision: revision.into(),
        id: TreeId(id.to_owned()),
        files: [("apps/web/web.yaml".to_owned(), file(&manifest(image, 1)))].into(),
        ..SourceTree::default()
    };
    let mut tip = tree(SECOND, "two", 2);
    tip.files.values_mut().for_each(|it| it.blob.0.push('b'));
    History {
        from: GOOD.into(),
        to: SECOND.into(),
        base: tree(GOOD, "s", 1),
        commits: vec![Commit {
            revision: SECOND.into(),
            parent: None,
            author: "A Developer <developer@example.com>".to_owned(),
            committed_at: Timestamp(0),
            message: "Release 2\n".to_owned(),
            trailers: vec![],
            tree: tip.clone(),
        }],
        tip,
    }
}

#[test]
fn a_rollback_waits_until_a_canary_or_a_rollout_has_ended() {
    for (busy, ended, words) in [
        (
            canary("Progressing"),
            canary("Failed"),
            "Flagger is at work on Deployment.apps shop/web in eu",
        ),
        (
            rollout("Paused"),
            rollout("Degraded"),
            "Rollout web is Paused",
        ),
    ] {
        let mut release = Release::beside(vec![foreign(busy)]);
        says(&release.incident().waits_for, words);
        assert!(release.commits.is_empty());
        release.tell(foreign(ended));
        release.wait(2);
        assert_eq!(release.commits.len(), 1, "{:?}", release.incident().steps);
    }
}

#[test]
fn a_canary_that_never_ends_gets_a_page() {
    let mut release = Release::beside(vec![foreign(canary("WaitingPromotion"))]);
    release.wait(600);
    says(
        &release.incident().outcome.unwrap().message,
        "HandsOff: Flagger is at work",
    );
    assert!(release.commits.is_empty());
}

fn canaries_unseen() -> ClusterEvent {
    ClusterEvent::Foreign(Box::new(ClusterEvent::Unseen {
        kind: KindVersion::new("flagger.app/v1beta1", "Canary"),
        reason: "forbidden".to_owned(),
    }))
}

#[test]
fn a_canary_under_way_holds_a_rollback_up_while_its_watch_fails() {
    let release = Release::beside(vec![foreign(canary("Progressing")), canaries_unseen()]);
    says(&release.incident().waits_for, "Flagger is at work");
    assert!(release.commits.is_empty());
}

#[test]
fn other_workloads_lasting_claims_and_kinds_never_seen_hold_up_no_rollback() {
    let of_cart = with(
        canary("Progressing"),
        json!({"spec": {"targetRef": {"name": "cart"}}}),
    );
    let elsewhere = with(
        canary("Progressing"),
        json!({"metadata": {"namespace": "shop2"}}),
    );
    for events in [
        vec![foreign(of_cart), foreign(elsewhere)],
        vec![foreign(canary("Succeeded")), foreign(vpa("Auto"))],
        vec![canaries_unseen()],
    ] {
        let release = Release::beside(events);
        assert_eq!(release.commits.len(), 1, "{:?}", release.incident().steps);
    }
}

#[test]
fn a_claim_that_comes_after_the_plan_stops_the_commit() {
    let mut release = Release::beside(vec![]);
    let (incident, key) = (release.incident().id, release.commits.remove(0));
    release.tell(foreign(canary("Progressing")));
    let outcome = CommitOutcome::Failed {
        reason: "timed out".to_owned(),
    };
    release.shop.desk.tell(Event::Committed {
        incident,
        key,
        outcome,
    });
    release.wait(20);
    assert_eq!(
        (release.incident().phase, release.commits.len()),
        (Phase::Open, 0)
    );
}

#[test]
fn vpa_and_flagger_bar_only_the_values_that_they_own() {
    let barred = |object| {
        let release = Release::beside(vec![foreign(object)]);
        let claims = release.shop.desk.view().statuses[&target()].claims.clone();
        assert!(claims.iter().all(|it| it.is_lasting));
        claims
            .into_iter()
            .flat_map(|it| it.bars)
            .collect::<Vec<_>>()
    };
    let resources = [
        Remedy::IncreaseMemoryLimit,
        Remedy::IncreaseCpuLimit,
        Remedy::SetResources,
    ];
    assert_eq!(barred(vpa("InPlaceOrRecreate")), resources);
    assert_eq!(barred(vpa("Off")), []);
    assert_eq!(
        barred(canary("Succeeded")),
        [Remedy::ScaleHorizontal, Remedy::EnableCircuitBreaker]
    );
}

#[test]
fn a_lasting_claim_refuses_its_rule_at_once() {
    let mut shop = learned(", mode: auto");
    let (cluster, event) = ("eu".into(), foreign(canary("Succeeded")));
    shop.desk.tell(Event::Cluster { cluster, event });
    minutes(&mut shop, 3, 40.0, 2.0);
    minutes(&mut shop, 3, 160.0, 2.0);
    assert_eq!(commit(&mut shop, &scaled(2)), None);
    let incident = shop.desk.view().incidents.values().next().unwrap();
    assert_eq!(incident.phase, Phase::Ended);
    assert_eq!(incident.rejected[0].alternative, "scale_horizontal");
    says(
        &incident.rejected[0].message,
        "Canary web owns its replicas",
    );
}

#[test]
fn an_autoscaler_claims_the_replicas_and_holds_up_no_rollback() {
    for (version, kind) in [
        ("autoscaling/v2", "HorizontalPodAutoscaler"),
        ("keda.sh/v1alpha1", "ScaledObject"),
    ] {
        let autoscaler = other(version, kind, "scaleTargetRef", json!({}));
        let release = Release::beside(vec![ClusterEvent::Seen(regraft_model::Object(autoscaler))]);
        let claims = release.shop.status().claims;
        let bars = Vec::from_iter(claims.into_iter().flat_map(|it| it.bars));
        assert_eq!(
            (bars, release.commits.len()),
            (vec![Remedy::ScaleHorizontal], 1)
        );
    }
}

#[test]
fn an_outage_of_nodes_stops_the_repair_of_a_release_for_an_hour() {
    for (age_ms, ready, commits) in [(0, "Unknown", 0), (7_200_000, "Unknown", 1), (0, "True", 1)] {
        let at = Timestamp(1_700_000_000_000 - age_ms).to_rfc3339();
        // Pressure alone stops nothing: the release may be the cause.
        let conditions = [("Ready", ready), (DISK, "True")].map(
            |(kind, status)| json!({"type": kind, "status": status, "lastTransitionTime": at}),
        );
        let down = json!({"status": {"conditions": conditions}});
        let nodes = [
            with(node("n1"), down.clone()),
            with(node("n2"), down),
            node("n3"),
        ];
        let release = Release::beside(
            nodes
                .map(|it| ClusterEvent::Seen(regraft_model::Object(it)))
                .into(),
        );
        assert_eq!(
            release.commits.len(),
            commits,
            "{:?}",
            release.incident().steps
        );
        if commits == 0 {
            says(
                &release.incident().waits_for,
                "half of the nodes in zone a are unhealthy in eu",
            );
        }
    }
}

#[test]
fn a_node_that_somebody_else_works_on_waits_and_then_pages() {
    let taint =
        |key: &str, effect: &str| json!({"spec": {"taints": [{"key": key, "effect": effect}]}});
    let deleted = json!({"metadata": {"deletionTimestamp": "2023-11-14T00:00:00Z", "labels": {"karpenter.sh/nodepool": "a"}}});
    for (more, words) in [
        (
            json!({"metadata": {"annotations": {"weave.works/kured-reboot-in-progress": "2023-11-14T00:00:00Z"}}}),
            "Kured is at work",
        ),
        (
            taint("karpenter.sh/disrupted", "NoSchedule"),
            "Karpenter is at work",
        ),
        (deleted, "Karpenter is at work"),
        (
            taint("ToBeDeletedByClusterAutoscaler", "NoSchedule"),
            "it deletes the node",
        ),
        (
            taint("DeletionCandidateOfClusterAutoscaler", "PreferNoSchedule"),
            "a candidate for deletion",
        ),
        (
            json!({"spec": {"unschedulable": true}}),
            "cordoned, and not by regraft",
        ),
    ] {
        let mut yard = Yard::of(3);
        yard.sees(with(
            node("n4"),
            json!({"metadata": {"labels": {"karpenter.sh/nodepool": "a"}}}),
        ));
        yard.sees(with(yard.ailing("n1", DISK, "True"), more));
        yard.wait(10);
        says(&yard.incident().waits_for, words);
        yard.wait(30);
        says(&yard.page(), words);
    }
}

#[test]
fn no_node_leaves_service_while_kured_holds_its_lock() {
    for (lock, words) in [
        (
            json!({"nodeID": "n1", "metadata": {"unschedulable": false}}),
            "Kured is at work on Node n1",
        ),
        (
            json!({"maxOwners": 2, "locks": [{"nodeID": "n2"}]}),
            "Kured reboots node n2",
        ),
    ] {
        let mut yard = Yard::of(3);
        yard.sees_foreign(kured(&lock));
        yard.press("n1", DISK);
        says(&yard.incident().waits_for, words);
        yard.sees_foreign(kured(&json!({"nodeID": "manual"})));
        yard.wait(2);
        assert_eq!(yard.operation(), "cordon n1");
    }
}
