//! The writes that bring a repair to its cluster sooner. None of them changes a spec.

use crate::kinds::HELM_RELEASE;
use crate::lineage::file_generators;
use crate::{Hub, Unit};
use regraft_model::deployer::{Nudge, Obstacle, Tool};
use regraft_model::{ObjectKey, Timestamp};
use serde_json::{Value, json};

impl Hub {
    /// Asks the controllers of a unit and of its parents to look at Git now, the parents first.
    #[must_use]
    pub fn refresh(&self, unit: &Unit, now: Timestamp) -> Vec<Nudge> {
        let mut nudges = Vec::new();
        let mut annotate = |object: ObjectKey, annotations: Value| {
            let nudge = Nudge {
                object,
                expected: Vec::new(),
                patch: json!({"metadata": {"annotations": annotations}}),
            };
            if !nudges.contains(&nudge) {
                nudges.push(nudge);
            }
        };
        for unit in self.chain(unit).into_iter().rev() {
            if unit.tool == Tool::Flux {
                // A HelmRelease does not watch the objects that hold its values.
                let release = HELM_RELEASE.has(&unit.key).then(|| unit.key.clone());
                for key in self
                    .fetcher(unit)
                    .map(|source| source.key())
                    .into_iter()
                    .chain(release)
                {
                    annotate(
                        key,
                        json!({"reconcile.fluxcd.io/requestedAt": now.0.to_string()}),
                    );
                }
                continue;
            }
            if let Some(set) = self
                .set_of(unit)
                .filter(|set| unit.spec.has_values || file_generators(set).next().is_some())
            {
                annotate(
                    set.key(),
                    json!({"argocd.argoproj.io/application-set-refresh": "true"}),
                );
            }
            let mut annotations = json!({"argocd.argoproj.io/refresh": "normal"});
            if unit.spec.is_hydrated {
                annotations["argocd.argoproj.io/hydrate"] = "normal".into();
            }
            annotate(unit.key.clone(), annotations);
        }
        nudges
    }
}

impl Unit {
    /// Whether [`Self::terminate`] removes an obstacle.
    #[must_use]
    pub fn can_terminate(&self, obstacle: &Obstacle) -> bool {
        self.terminate().is_some() && self.status.delay.as_ref() == Some(obstacle)
    }

    /// Ends exactly the sync that runs now; none if there is none, or if it runs a hook.
    #[must_use]
    pub fn terminate(&self) -> Option<Nudge> {
        self.terminate_with_hook()
            .filter(|_| self.hook().is_none_or(|hook| hook.failure.is_some()))
    }

    /// The same, but Argo CD deletes a running hook.
    #[must_use]
    pub fn terminate_with_hook(&self) -> Option<Nudge> {
        Some(Nudge {
            object: self.key.clone(),
            expected: vec![
                (
                    "/status/operationState/startedAt",
                    self.status.terminable.clone()?,
                ),
                ("/status/operationState/phase", "Running".to_owned()),
            ],
            patch: json!({"status": {"operationState": {"phase": "Terminating"}}}),
        })
    }
}
