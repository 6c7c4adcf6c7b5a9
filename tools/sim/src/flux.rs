//! The smallest deployer: Flux in one cluster, with one Kustomization for each application.
//!
//! regraft has no access to Flux's repository. It verifies releases by their live objects, and can only page for a bad one.

use crate::kube::rfc3339;
use crate::sick::{Defect, Source};
use crate::world::{MEMBERS, World};
use regraft_alongside::{Rule, Settings, kinds};
use regraft_model::apply::{ClusterEvent, KindScope, KindVersion};
use regraft_model::source::Revision;
use regraft_model::{Mode, Object, TargetKey};
use serde_json::{Value, json};

/// The label with which Flux names the Kustomization of an object.
pub(crate) const NAME_LABEL: &str = "kustomize.toolkit.fluxcd.io/name";
const NAMESPACE_LABEL: &str = "kustomize.toolkit.fluxcd.io/namespace";
const KUSTOMIZATIONS: &str = "kustomize.toolkit.fluxcd.io/v1";
/// The cluster in which Flux runs.
const HUB: usize = 0;

/// Flux, in a world in which it deploys instead of regraft.
#[derive(Debug, Default)]
pub(crate) struct Flux {
    /// The commit that it has applied last, and when.
    applied: Option<(Revision, i64)>,
}

impl World {
    /// The section `alongside` of each member's configuration.
    pub(crate) fn alongside_settings(&self) -> Option<Settings> {
        self.flux.as_ref()?;
        Some(Settings {
            hubs: [self.clusters[HUB].name.as_str().into()].into(),
            rules: vec![Rule {
                mode: Some(Mode::Auto),
                ..Rule::default()
            }],
            ..Settings::default()
        })
    }

    /// The folder and the namespace of a target. regraft chooses the name of an application that it discovers.
    pub(crate) fn team_of<'a>(&'a self, target: &'a TargetKey) -> &'a str {
        let application = self.raft.view.application(&target.application);
        let deployer = application.and_then(|application| application.deployer.as_ref());
        deployer.map_or(target.application.as_str(), |it| it.object.name.as_str())
    }

    /// Flux polls Git, and applies a new commit. A stale status is that of a controller that is down.
    pub(crate) fn reconcile_flux(&mut self) {
        let is_down = self.defect_of(Source::Deployer, 0) == Some(Defect::Stale);
        let (Some(flux), Some(tip)) = (&mut self.flux, self.remote.tip()) else {
            return;
        };
        if is_down || flux.applied.as_ref().is_some_and(|(known, _)| known == tip) {
            return;
        }
        flux.applied = Some((tip.clone(), self.now));
        for team in self.application_names() {
            for (_, content) in self.tip_contents(&team) {
                if let Some(manifest) = content.object() {
                    self.apply_as_flux(&team, Object(manifest));
                }
            }
        }
        self.spread_changes(HUB);
        self.wake_controllers(HUB, self.now + 1);
        for member in 0..MEMBERS {
            self.list_flux(member);
        }
    }

    /// Tells a member what its watches show of Flux's objects.
    pub(crate) fn list_flux(&mut self, member: usize) {
        let link = self.links.get(&(member, HUB));
        if !link.is_some_and(|link| link.is_up && link.listed.contains(&KindVersion::deployers())) {
            return;
        }
        let events = match self.defect_of(Source::Deployer, member) {
            Some(Defect::Slow) => Vec::new(),
            Some(Defect::Fails) => {
                let unseen = ClusterEvent::Unseen {
                    kind: KindVersion::new(KUSTOMIZATIONS, "Kustomization"),
                    reason: "forbidden; grant `get`, `list` and `watch`".to_owned(),
                };
                let others = listed_kinds().filter(|kind| kind.kind != "Kustomization");
                others.map(listed).chain([unseen]).collect()
            }
            defect => {
                let teams = self.application_names().into_iter();
                let objects = teams.filter_map(|team| self.kustomization(&team, defect));
                let seen = objects.map(|object| ClusterEvent::Seen(Object(object)));
                seen.chain(listed_kinds().map(listed)).collect()
            }
        };
        for event in events {
            self.tell(member, HUB, None, ClusterEvent::Foreign(Box::new(event)));
        }
    }

    fn apply_as_flux(&mut self, team: &str, manifest: Object) {
        let cluster = &mut self.clusters[HUB];
        let live = cluster.objects.get(&manifest.key());
        let mut object = live.unwrap_or(&manifest).clone();
        object.0["spec"] = manifest.0["spec"].clone();
        object.0["metadata"]["labels"] = json!({NAME_LABEL: team, NAMESPACE_LABEL: team});
        cluster.put(object, self.now);
    }

    fn kustomization(&self, team: &str, defect: Option<Defect>) -> Option<Value> {
        let (commit, at) = self.flux.as_ref()?.applied.as_ref()?;
        let revision = format!("main@sha1:{}", commit.0);
        let mut object = json!({
            "apiVersion": KUSTOMIZATIONS,
            "kind": "Kustomization",
            "metadata": {"name": team, "namespace": team, "generation": 1},
            "spec": {
                "interval": "10m",
                "path": format!("./apps/{team}"),
                "sourceRef": {"kind": "GitRepository", "name": "fleet"},
            },
            "status": {
                "observedGeneration": 1,
                "lastAppliedRevision": revision,
                "lastAttemptedRevision": revision,
                "inventory": {"entries": [{"id": format!("{team}_{team}_apps_Deployment"), "v": "v1"}]},
                "conditions": [{
                    "type": "Ready",
                    "status": "True",
                    "reason": "ReconciliationSucceeded",
                    "observedGeneration": 1,
                    "lastTransitionTime": rfc3339(*at),
                }],
            },
        });
        match defect {
            Some(Defect::Empty) => object["status"] = json!({}),
            // A controller that is down shows only once it has work to do.
            Some(Defect::Stale) => object["metadata"]["generation"] = json!(2),
            Some(Defect::Fails | Defect::Slow) | None => {}
        }
        Some(object)
    }
}

fn listed_kinds() -> impl Iterator<Item = KindVersion> {
    let all = kinds::ALL.iter();
    all.map(|kind| KindVersion::new(&format!("{}/v1", kind.group), kind.kind))
}

fn listed(kind: KindVersion) -> ClusterEvent {
    let scope = KindScope::Namespaced;
    ClusterEvent::Listed { kind, scope }
}
