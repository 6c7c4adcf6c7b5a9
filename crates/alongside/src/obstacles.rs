//! Finds what keeps a commit from a unit's cluster.

use crate::argocd::IN_CLUSTER;
use crate::flux::condition;
use crate::kinds::{APP_PROJECT, GIT_REPOSITORY};
use crate::quote::quoted;
use crate::unit::{named, obstacle};
use crate::{Hub, Unit, first_of, items, matches, text};
use regraft_model::deployer::Obstacle;
use regraft_model::deployer::ObstacleKind::{Delay, HandsOff, NeedsPerson};
use regraft_model::order::{Window, WindowKind};
use regraft_model::{ClusterName, Object, Seconds, Timestamp};
use serde_json::Value;

/// Whether regraft signs its commits in a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signing {
    /// It has a key.
    Signs,
    /// It has none.
    Unsigned,
}

impl Hub {
    /// The gravest obstacle of a unit. Its parents count if it takes values or a version from them.
    #[must_use]
    pub fn obstacle(&self, unit: &Unit, signing: Signing, now: Timestamp) -> Option<Obstacle> {
        let mut chain = self.chain(unit);
        if !unit.spec.has_values && self.source(unit).is_some() {
            chain.truncate(1);
        }
        let all = chain.into_iter().flat_map(|unit| {
            let person = self
                .paused(unit)
                .or_else(|| self.unsigned(unit).filter(|_| signing == Signing::Unsigned));
            let person = person.map(|message| obstacle(NeedsPerson, message));
            [
                self.promoted(unit),
                person,
                self.window(unit, now),
                unit.status.delay.clone(),
                self.unfetched(unit),
            ]
        });
        all.flatten()
            .min_by_key(|obstacle| (obstacle.kind != HandsOff, obstacle.kind != NeedsPerson))
    }

    /// How soon a deployer notices a commit by itself.
    #[must_use]
    pub fn polling(&self, unit: &Unit) -> String {
        let mut chain = self.chain(unit).into_iter();
        match chain.find_map(|unit| self.source(unit).and(self.fetcher(unit))) {
            Some(source) if source.kind() == GIT_REPOSITORY.kind => {
                let is_versioned =
                    unit.spec.folder.needs_new_version && self.source(unit).is_some();
                let condition = if is_versioned {
                    "; an edit of the chart also needs a new `version` in Chart.yaml"
                } else {
                    ""
                };
                format!(
                    "Flux will deploy the commit at its next poll, within {}{condition}",
                    source.text("/spec/interval")
                )
            }
            Some(source) => format!(
                "Flux deploys the commit only after a pipeline publishes the artifact of {}",
                named(&source.key())
            ),
            None => "Argo CD will deploy the commit at its next poll, by default within 3 minutes"
                .to_owned(),
        }
    }

    /// Kargo would verify the bad Freight on the reverted pods, and pass it on.
    fn promoted(&self, unit: &Unit) -> Option<Obstacle> {
        let stage = unit.spec.stage.as_ref()?;
        let earlier = self
            .others
            .get(stage)
            .and_then(|stage| stage.0["status"]["freightHistory"][1]["items"].as_object());
        let freight = earlier.and_then(|items| items.values().next()?["name"].as_str());
        let message = format!(
            "Kargo promotes releases to this application, so regraft commits no repair; to roll it back, promote the previous Freight: \
             `kargo promote --project {} --stage {} --freight {}`",
            stage.namespace,
            stage.name,
            freight.unwrap_or("NAME")
        );
        Some(obstacle(HandsOff, quoted(&message)))
    }

    fn paused(&self, unit: &Unit) -> Option<String> {
        let source = self
            .fetcher(unit)
            .filter(|source| source.0["spec"]["suspend"] == true);
        if let Some(key) = source
            .map(Object::key)
            .or_else(|| unit.spec.is_suspended.then(|| unit.key.clone()))
        {
            return Some(format!(
                "{} is suspended, so a commit waits until you resume it",
                named(&key)
            ));
        }
        let is_rolling = self
            .set_of(unit)
            .is_some_and(|set| set.text("/spec/strategy/type") == "RollingSync");
        (unit.spec.is_manual && !is_rolling).then(|| {
            format!(
                "{} has manual sync, so a commit waits for `argocd app sync`",
                named(&unit.key)
            )
        })
    }

    fn unsigned(&self, unit: &Unit) -> Option<String> {
        let source = self.fetcher(unit).filter(|source| {
            source.kind() == GIT_REPOSITORY.kind && !source.0["spec"]["verify"].is_null()
        });
        let project = self.project(unit).filter(|project| {
            !project.list("/spec/signatureKeys").is_empty()
                || !project.0["spec"]["sourceIntegrity"].is_null()
        });
        Some(format!(
            "{} accepts only signed commits; merge repairs with a signed commit, or give regraft a trusted key with `sign`",
            named(&source.or(project)?.key())
        ))
    }

    fn unfetched(&self, unit: &Unit) -> Option<Obstacle> {
        let source = self.fetcher(unit)?;
        let ready = Some(condition(source, "Ready")).filter(|ready| ready["status"] == "False")?;
        Some(obstacle(
            Delay,
            format!(
                "{}: {}",
                named(&source.key()),
                quoted(text(&ready["message"]))
            ),
        ))
    }

    fn window(&self, unit: &Unit, now: Timestamp) -> Option<Obstacle> {
        let windows = self.project(unit)?.list("/spec/syncWindows").iter();
        let windows = windows
            .filter(|window| applies(window, unit))
            .filter_map(|window| {
                Some(Window {
                    kind: if window["kind"] == "allow" {
                        WindowKind::Allow
                    } else {
                        WindowKind::Deny
                    },
                    schedule: text(&window["schedule"]).to_owned(),
                    duration: Seconds::parse(text(&window["duration"]))?,
                    time_zone: first_of([text(&window["timeZone"]), "UTC"]).to_owned(),
                    clusters: Vec::new(),
                    manual_sync: false,
                })
            });
        let closed =
            regraft_render::closed(&Vec::from_iter(windows), &ClusterName::default(), now)?;
        Some(Obstacle {
            kind: Delay,
            message: format!(
                "a sync window of the project {} blocks new commits",
                unit.spec.project
            ),
            until: closed.until,
        })
    }

    /// An Application may be outside Argo CD's namespace, but its project never is.
    fn project(&self, unit: &Unit) -> Option<&Object> {
        let name = &unit.spec.project;
        let all = self.others.range(APP_PROJECT.key("", "")..);
        let mut all = all
            .take_while(|(key, _)| APP_PROJECT.has(key))
            .map(|(_, project)| project);
        let beside = self.others.get(&APP_PROJECT.key(&unit.key.namespace, name));
        beside.or_else(|| all.find(|project| project.name() == name))
    }
}

fn applies(window: &Value, unit: &Unit) -> bool {
    let clusters = match unit.spec.destination.as_str() {
        "" => IN_CLUSTER.to_vec(),
        other => vec![other],
    };
    let selectors = [
        ("applications", vec![unit.key.name.as_str()]),
        ("namespaces", vec![unit.namespace()]),
        ("clusters", clusters),
    ];
    let given = selectors
        .iter()
        .filter(|(field, _)| !items(&window[field]).is_empty());
    let mut results = given.map(|(field, names)| {
        items(&window[field])
            .iter()
            .any(|pattern| names.iter().any(|name| matches(text(pattern), name)))
    });
    if window["andOperator"] == true {
        results.all(|is_match| is_match)
    } else {
        results.any(|is_match| is_match)
    }
}
