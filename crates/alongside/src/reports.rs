//! Whether a controller keeps the status of a unit up to date. The status of a controller that is down still says "ready".

use crate::flux::condition;
use crate::kinds::GIT_REPOSITORY;
use crate::unit::Source;
use crate::{Hub, Unit};
use regraft_model::deployer::Tool;
use regraft_model::{Object, Seconds, Timestamp};

/// Argo CD polls this often by default. Its setting is in a ConfigMap that regraft does not read.
const ARGO_CD_POLL: Seconds = Seconds(180);

/// The state of a unit's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusReport {
    /// Nothing in the object waits for the controller.
    Current,
    /// The object has no status.
    Missing,
    /// The controller has not observed the newest spec, or has not answered a refresh.
    Outdated,
}

impl StatusReport {
    pub(crate) fn of(object: &Object, tool: Tool) -> Self {
        let (is_missing, is_outdated) = match tool {
            Tool::Flux => {
                let observed = condition(object, "Ready")["observedGeneration"].as_u64();
                let generation = object.0["metadata"]["generation"].as_u64();
                (
                    object.list("/status/conditions").is_empty(),
                    observed.is_some() && observed < generation,
                )
            }
            // Argo CD has no observed generation. It removes this annotation once it has refreshed.
            Tool::ArgoCd => (
                object.text("/status/sync/status").is_empty(),
                object.annotation("argocd.argoproj.io/refresh").is_some(),
            ),
        };
        match (is_missing, is_outdated) {
            (true, _) => Self::Missing,
            (false, true) => Self::Outdated,
            (false, false) => Self::Current,
        }
    }
}

impl Unit {
    /// The state of its status. A suspended unit owes no report, nor does one whose controller waits for healthy pods.
    #[must_use]
    pub fn status_report(&self, now: Timestamp) -> StatusReport {
        let busy_until = self.status.delay.as_ref().and_then(|delay| delay.until);
        if self.spec.is_suspended || busy_until.is_some_and(|until| now <= until) {
            StatusReport::Current
        } else {
            self.report
        }
    }
}

impl Hub {
    /// How often a unit's controller polls its branch; none unless the unit's own status then names the new commit.
    #[must_use]
    pub fn poll_interval(&self, unit: &Unit) -> Option<Seconds> {
        unit.commit()?;
        match &unit.spec.source {
            Source::Git(_) if !unit.spec.is_hydrated => Some(ARGO_CD_POLL),
            Source::Flux(key) if GIT_REPOSITORY.has(key) => {
                Seconds::parse(self.others.get(key)?.text("/spec/interval"))
            }
            Source::Git(_) | Source::Flux(_) | Source::Pinned => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::StatusReport::{Current, Missing, Outdated};
    use super::*;
    use crate::kinds::{APPLICATION, KUSTOMIZATION, Kind};
    use serde_json::{Value, json};

    fn report(kind: &Kind, mut object: Value) -> StatusReport {
        object["apiVersion"] = format!("{}/v1", kind.group).into();
        object["kind"] = kind.kind.into();
        object["metadata"]["name"] = "web".into();
        let unit = Unit::of(&Object(object)).unwrap();
        unit.status_report(Timestamp(0))
    }

    #[test]
    fn flux_owes_a_report_on_each_generation_unless_it_is_suspended() {
        let ready = json!([{"type": "Ready", "status": "True", "observedGeneration": 2}]);
        for (generation, is_suspended, conditions, expected) in [
            (2, false, &ready, Current),
            (3, false, &ready, Outdated),
            (3, true, &ready, Current),
            (1, false, &json!([]), Missing),
        ] {
            let object = json!({"metadata": {"generation": generation}, "spec": {"suspend": is_suspended},
                "status": {"conditions": conditions}});
            assert_eq!(report(&KUSTOMIZATION, object), expected);
        }
    }

    #[test]
    fn argo_cd_owes_a_comparison_and_an_answer_to_each_refresh() {
        let mut object = json!({"status": {"sync": {"status": "Synced"}}});
        assert_eq!(report(&APPLICATION, object.clone()), Current);
        object["metadata"]["annotations"]["argocd.argoproj.io/refresh"] = "normal".into();
        assert_eq!(report(&APPLICATION, object), Outdated);
        assert_eq!(report(&APPLICATION, json!({})), Missing);
    }
}
