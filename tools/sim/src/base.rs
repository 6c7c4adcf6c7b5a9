//! Worlds in which two applications are overlays of one base, and people release good and bad images there.

use crate::Options;
use crate::content::{Content, Flavour, Image, Workload};
use crate::git::{BASE, Push, Tree};
use crate::people::has_arrangements;
use crate::plant::PlantedBug;
use crate::rng::Rng;
use crate::world::{EPOCH_MS, World};
use regraft_model::{Mode, Plan};

/// Promised beside the invariants.
const READERS: &str = "readers: a shared base is reverted without a person only if every reader fails of it and is in mode auto";
/// Sets its draws apart from those of the world.
const SALT: u64 = 0x6f76_6572_6c61_7973;
/// Share in percent of the worlds without metrics and links that have a base.
const SHARE: u32 = 40;
/// Share in percent of an overlay's releases that go to the base.
const RELEASES: u32 = 80;
/// The applications that read the base.
const OVERLAYS: [&str; 2] = ["shop", "cart"];

impl World {
    /// The files of the base and its overlays, in a world that has them.
    pub(crate) fn found_base(&mut self, seed: u64, options: &Options) -> Tree {
        let mut rng = Rng::new(seed ^ SALT);
        let is_drawn = rng.chance(SHARE) && !options.troubles.are_replaced();
        let is_wanted = options
            .plant
            .map_or(is_drawn, |bug| bug == PlantedBug::ReadersUnseen);
        let mut files = Tree::new();
        if !is_wanted || self.traffic.is_measured || has_arrangements(seed, options) {
            return files;
        }
        files.insert(
            BASE.to_owned(),
            self.remote.store.blob(common(1, Flavour::Good)),
        );
        for (name, pins) in OVERLAYS
            .into_iter()
            .zip([false, rng.chance(30) || options.plant.is_some()])
        {
            let blob = self.remote.store.blob(Content::Overlay { pins });
            files.insert(format!("apps/{name}/kustomization.yaml"), blob);
        }
        files
    }

    /// Draws whether an application's next release changes the base.
    pub(crate) fn goes_to_base(&mut self, application: &str) -> bool {
        self.is_overlay(application) && self.rng.chance(RELEASES)
    }

    fn is_overlay(&self, application: &str) -> bool {
        OVERLAYS.contains(&application) && self.remote.tip_files().contains_key(BASE)
    }

    pub(crate) fn release_base(&mut self, flavour: Flavour) {
        if self.remote.tip_files().contains_key(BASE) {
            let version = (self.now - EPOCH_MS).unsigned_abs();
            let blob = self.remote.store.blob(common(version, flavour));
            self.change(
                &format!("Deploy the base ({flavour:?})"),
                [(BASE.to_owned(), Some(blob))],
            );
        }
    }

    pub(crate) fn check_readers(&mut self, push: &Push, plan: &Plan) {
        let incident = self.raft.view.incidents.get(&push.incident);
        let store = &self.remote.store;
        let (Some(incident), Some(parent)) = (incident, store.get(&push.request.parent)) else {
            return;
        };
        let is_exempt = incident.approval.is_some() || incident.was_made_worse();
        if is_exempt || push.request.edits.iter().all(|it| it.path != BASE) {
            return;
        }
        self.checks.tally.bases_reverted += 1;
        let harmed = self.scenario.applications.iter().find(|it| {
            let pins = store.pins(&parent.files, &format!("apps/{}", it.name));
            parent
                .files
                .contains_key(&format!(".regraft/{}.yaml", it.name))
                && pins.is_some_and(|pins| pins || it.mode != Mode::Auto)
        });
        if let Some(reader) = harmed {
            let message = format!("{} reverts the base under {}", plan.id, reader.name);
            self.fail_promise(None, READERS, message);
        }
    }
}

fn common(version: u64, flavour: Flavour) -> Content {
    Content::Deployment(Workload {
        namespace: "base".to_owned(),
        name: "common".to_owned(),
        image: Image { version, flavour },
        replicas: 1,
        note: 0,
        restarted: None,
        strategy: Default::default(),
        calls: None,
    })
}
