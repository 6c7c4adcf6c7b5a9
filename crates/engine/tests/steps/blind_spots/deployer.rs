//! Flux deploys `web`, and its status stops being evidence.

use super::pages;
use crate::world::World;
use crate::world::objects::{deployment_status, listed};
use regraft_alongside::{Rule, Settings, kinds};
use regraft_engine::Effect;
use regraft_model::apply::{ClusterEvent, KindVersion};
use regraft_model::sight::{EvidenceSource, SourceFault};
use regraft_model::{Mode, Object};
use serde_json::{Value, json};

const KUSTOMIZATIONS: &str = "kustomize.toolkit.fluxcd.io/v1";

/// A world without Git, and the kinds that its member watches.
struct BesideFlux {
    world: World,
    watched: Vec<KindVersion>,
}

fn kustomization() -> Value {
    let revision = format!("main@sha1:{}", "a".repeat(40));
    json!({"apiVersion": KUSTOMIZATIONS, "kind": "Kustomization",
        "metadata": {"name": "web", "namespace": "shop", "generation": 1},
        "spec": {"interval": "10m", "path": "./", "sourceRef": {"kind": "GitRepository", "name": "web"}},
        "status": {"lastAppliedRevision": revision, "lastAttemptedRevision": revision,
            "inventory": {"entries": [{"id": "shop_web_apps_Deployment", "v": "v1"}]},
            "conditions": [{"type": "Ready", "status": "True", "reason": "ReconciliationSucceeded", "observedGeneration": 1}]}})
}

impl BesideFlux {
    fn new() -> Self {
        let mut world = World::tracking(&[]);
        world.members = 1;
        world.engine.enable_alongside(Settings {
            hubs: ["eu".into()].into(),
            rules: vec![Rule {
                mode: Some(Mode::Auto),
                ..Rule::default()
            }],
            ..Settings::default()
        });
        let mut effects = world.raise_format();
        effects.extend(world.wait(10));
        let watched = effects.into_iter().flat_map(|effect| match effect {
            Effect::Watch { kinds, .. } => Vec::from_iter(kinds),
            _ => Vec::new(),
        });
        let watched = watched.filter(|kind| *kind != KindVersion::deployers());
        let mut flux = Self {
            world,
            watched: watched.collect(),
        };
        let labels = json!({"kustomize.toolkit.fluxcd.io/name": "web", "kustomize.toolkit.fluxcd.io/namespace": "shop"});
        flux.world.put(json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "shop", "uid": "web", "labels": labels},
            "spec": {"replicas": 2, "template": {"spec": {"containers": [{"name": "main", "image": "web:1"}]}}},
            "status": deployment_status(2, 2, "NewReplicaSetAvailable")}));
        flux.connect();
        flux.list_flux();
        flux.world.wait(60);
        assert_eq!(flux.blind_spots(), []);
        flux
    }

    /// A new connection lists everything but the objects of Flux.
    fn connect(&mut self) {
        self.world.connect();
        for kind in &self.watched {
            self.world
                .cluster_event(listed(&kind.api_version, &kind.kind));
        }
    }

    fn list_flux(&mut self) {
        self.send(ClusterEvent::Seen(Object(kustomization())));
        for kind in kinds::ALL {
            self.send(listed(&format!("{}/v1", kind.group), kind.kind));
        }
    }

    fn send(&mut self, event: ClusterEvent) {
        self.world
            .cluster_event(ClusterEvent::Foreign(Box::new(event)));
    }

    #[track_caller]
    fn blind_spots(&self) -> Vec<(EvidenceSource, SourceFault)> {
        let status = self.world.view().statuses.values().next().unwrap();
        let spots = status.blind_spots.iter();
        spots.map(|spot| (spot.source, spot.fault)).collect()
    }

    /// The fault becomes a blind spot and one page, and ends with Flux's next report.
    #[track_caller]
    fn check(mut self, fault: SourceFault) {
        self.world.wait(900);
        assert_eq!(self.blind_spots(), [(EvidenceSource::Deployer, fault)]);
        assert_eq!(pages(&self.world), ["deployer/eu"]);
        self.list_flux();
        self.world.wait(60);
        assert_eq!(self.blind_spots(), []);
    }
}

#[test]
fn a_deployer_whose_objects_regraft_may_no_longer_watch_is_a_blind_spot() {
    let mut flux = BesideFlux::new();
    flux.send(ClusterEvent::Unseen {
        kind: KindVersion::new(KUSTOMIZATIONS, "Kustomization"),
        reason: "not permitted".to_owned(),
    });
    flux.check(SourceFault::Failing);
}

#[test]
fn a_deployer_whose_objects_are_never_listed_again_is_a_blind_spot() {
    let mut flux = BesideFlux::new();
    flux.connect();
    flux.check(SourceFault::Failing);
}

#[test]
fn the_wait_for_a_slow_deployer_counts_towards_its_page() {
    let mut flux = BesideFlux::new();
    flux.connect();
    flux.world.wait(330);
    assert_eq!(pages(&flux.world), ["deployer/eu"]);
}

#[test]
fn a_deployer_that_reports_no_status_any_more_is_a_blind_spot() {
    let (mut flux, mut object) = (BesideFlux::new(), kustomization());
    object["status"] = json!({});
    flux.send(ClusterEvent::Seen(Object(object)));
    flux.check(SourceFault::Empty);
}

#[test]
fn a_deployer_that_never_observes_a_new_generation_is_a_blind_spot() {
    let (mut flux, mut object) = (BesideFlux::new(), kustomization());
    object["metadata"]["generation"] = json!(2);
    flux.send(ClusterEvent::Seen(Object(object)));
    flux.check(SourceFault::Stale);
}
