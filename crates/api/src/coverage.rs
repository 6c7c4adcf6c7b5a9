//! What regraft would notice of an application, what it could do, and the step that would add most.

use regraft_model::deployer::{DeployerStatus, ObstacleKind};
use regraft_model::finding::TargetStatus;
use regraft_model::impact::{ImpactKind, VerifiedBy};
use regraft_model::playbook::{Issue, Remedy};
use regraft_model::{Application, Mode};
use regraft_remedy::account::listed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

const ADJUSTMENTS: [Remedy; 4] = [
    Remedy::ScaleHorizontal,
    Remedy::IncreaseMemoryLimit,
    Remedy::IncreaseCpuLimit,
    Remedy::RestartDeployment,
];

/// The coverage of one application in one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Coverage {
    /// Where regraft would notice a failure: `pods`, `requests` and `logs`.
    pub notices: Vec<String>,
    /// Its answer to a bad commit.
    pub reverts: RepairLevel,
    /// Its answer to a need for replicas, a higher limit or a restart.
    pub adjusts: RepairLevel,
    /// The step that would add most; empty if there is none.
    pub next: String,
}

/// The most that regraft could do.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub enum RepairLevel {
    /// It only records an incident.
    #[default]
    Observe,
    /// It pages a person.
    Page,
    /// It proposes a commit.
    Propose,
    /// It pushes a commit.
    Push,
}

/// The most for reverts and for adjustments, and the step that lifts this limit.
type Limit = (RepairLevel, RepairLevel, String);

impl Coverage {
    /// The coverage that follows from a target's status.
    #[must_use]
    pub fn in_view(
        view: &regraft_state::view::View,
        application: &Application,
        status: &TargetStatus,
    ) -> Self {
        let suspension = crate::waits::suspended(view, application)
            .map(|suspension| format!("resume it with {}", suspension.lifted_by));
        Self::of(application, status, suspension.as_deref())
    }

    fn of(application: &Application, status: &TargetStatus, suspension: Option<&str>) -> Self {
        use RepairLevel::{Observe, Page, Propose, Push};
        let none = DeployerStatus::default();
        let deployer = status.deployer.as_deref().unwrap_or(&none);
        let mut services = status.traffic.services.iter();
        let pods = status.is_seen() && status.workloads > 0;
        let requests = status.is_seen()
            && (status.verified_by == Some(VerifiedBy::Requests)
                || services.any(|service| service.watched.contains(&ImpactKind::Errors)));
        let logs = pods && !status.lacks_logs;
        let limit = |applies: bool, reverts, adjusts, step: &str| {
            applies.then(|| (reverts, adjusts, step.to_owned()))
        };
        let limits: [Option<Limit>; _] = [
            deployer.unseen.clone().map(|why| (Page, Page, why)),
            limit(
                !status.is_seen(),
                Page,
                Page,
                "run `regraft describe application` to find out why regraft cannot see it",
            ),
            limit(!deployer.unread.is_empty(), Page, Page, &deployer.unread),
            suspension.map(|step| (Page, Page, step.to_owned())),
            limit(
                application.mode == Mode::Observe,
                Observe,
                Observe,
                "set its mode to `propose` to get repairs for review",
            ),
            deployer
                .obstacle
                .as_ref()
                .and_then(|obstacle| match obstacle.kind {
                    ObstacleKind::HandsOff => limit(true, Page, Page, &obstacle.message),
                    kind => limit(
                        kind == ObstacleKind::NeedsPerson,
                        Propose,
                        Propose,
                        &obstacle.message,
                    ),
                }),
            deployer.not_built.as_ref().map(|why| {
                (
                    Push,
                    Page,
                    format!("regraft cannot build it, because {why}"),
                )
            }),
            deployer.mismatch.as_ref().map(|how| {
                (
                    Push,
                    Propose,
                    format!("commit all its values to Git, because regraft's build differs from the live objects: {how}"),
                )
            }),
            limit(
                status.verified.is_none(),
                if status.deployer.is_some() {
                    Propose
                } else {
                    Page
                },
                Push,
                "wait: regraft can roll back only once a release has stayed healthy for `verifyFor`",
            ),
            limit(
                pods && !requests,
                Push,
                Push,
                "configure request metrics under `metrics` in regraft.yaml, so that regraft also detects errors while the pods are ready",
            ),
            limit(
                pods && !logs,
                Push,
                Push,
                "grant regraft the permission `get` on `pods/log` in the application's namespace",
            ),
            limit(
                application.mode == Mode::Propose,
                Propose,
                Propose,
                "set its mode to `auto` once `regraft report` shows that it is safe",
            ),
        ];
        let chosen = chosen_limits(application, status);
        let limits = || limits.iter().flatten().chain(&chosen);
        let notices = [("pods", pods), ("requests", requests), ("logs", logs)].into_iter();
        Self {
            notices: notices
                .filter(|(_, is_seen)| *is_seen)
                .map(|(name, _)| name.to_owned())
                .collect(),
            reverts: limits().map(|(reverts, ..)| *reverts).min().unwrap_or(Push),
            adjusts: limits()
                .map(|(_, adjusts, _)| *adjusts)
                .min()
                .unwrap_or(Push),
            next: limits()
                .map(|(.., step)| step.clone())
                .next()
                .unwrap_or_default(),
        }
    }
}

/// The limits that people have set with a Playbook and with boundaries.
fn chosen_limits(application: &Application, status: &TargetStatus) -> Vec<Limit> {
    let limit = |name: String, most, allows: &dyn Fn(&Remedy) -> bool| {
        let level = |remedies: &[Remedy]| {
            if remedies.iter().any(allows) {
                most
            } else {
                RepairLevel::Page
            }
        };
        let (reverts, adjusts) = (level(&[Remedy::RollbackDeployment]), level(&ADJUSTMENTS));
        (reverts.min(adjusts) < RepairLevel::Push).then(|| {
            (
                reverts,
                adjusts,
                format!("allow more kinds of repair in the {name}"),
            )
        })
    };
    let playbook = &application.policy.playbook;
    let has_rule = |remedy: &Remedy| {
        Issue::ALL
            .iter()
            .flat_map(|issue| playbook.rules_for(*issue))
            .any(|rule| rule.action == *remedy)
    };
    let of_boundaries = status.boundaries.iter().filter_map(|(name, boundary)| {
        let most = if boundary.critical {
            RepairLevel::Propose
        } else {
            RepairLevel::Push
        };
        limit(format!("Boundary {name}"), most, &|remedy| {
            boundary
                .allow
                .as_ref()
                .is_none_or(|allowed| allowed.contains(remedy))
        })
    });
    of_boundaries
        .chain(limit(
            format!("Playbook {}", playbook.name),
            RepairLevel::Push,
            &has_rule,
        ))
        .collect()
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let response = |level| match level {
            RepairLevel::Observe => "only reports it",
            RepairLevel::Page => "pages you",
            RepairLevel::Propose => "proposes a repair",
            RepairLevel::Push => "pushes a repair",
        };
        if self.notices.is_empty() {
            return write!(f, "regraft cannot see any pods");
        }
        let (seen, reverts) = (listed(self.notices.iter().cloned()), response(self.reverts));
        if self.adjusts == self.reverts {
            return write!(
                f,
                "regraft watches {seen}. If something fails, it {reverts}"
            );
        }
        write!(
            f,
            "regraft watches {seen}. After a bad release, it {reverts}. If pods need scaling or a restart, it {}",
            response(self.adjusts)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_model::Health;
    use regraft_model::finding::{AppliedInputs, SyncState};

    fn check(mode: Mode, change: impl Fn(&mut DeployerStatus), (summary, step): (&str, &str)) {
        let verified = AppliedInputs {
            revision: "a".into(),
            tree: Default::default(),
            at: Default::default(),
        };
        let mut status = TargetStatus {
            health: Health::Healthy,
            workloads: 1,
            verified: Some(verified),
            ..TargetStatus::default()
        };
        status.sync.state = SyncState::Synced;
        change(status.deployer.insert(Box::default()));
        let coverage = Coverage::of(
            &Application {
                mode,
                ..Application::default()
            },
            &status,
            None,
        );
        assert!(
            coverage.to_string().contains(summary) && coverage.next.contains(step),
            "{coverage}: {}",
            coverage.next
        );
    }

    #[test]
    fn the_gravest_limit_gives_the_next_step() {
        check(
            Mode::Auto,
            |_| {},
            (
                "watches pods and logs. If something fails, it pushes",
                "metrics",
            ),
        );
        check(Mode::Observe, |_| {}, ("only reports it", "`propose`"));
        let not_built =
            |status: &mut DeployerStatus| status.not_built = Some("a plugin builds it".to_owned());
        check(
            Mode::Auto,
            not_built,
            (
                "it pushes a repair. If pods need scaling or a restart, it pages",
                "plugin",
            ),
        );
        check(
            Mode::Propose,
            |status| status.unread = "add it".to_owned(),
            ("fails, it pages you", "add it"),
        );
    }
}
