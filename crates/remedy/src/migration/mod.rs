//! The migrations that a revert would cross: containers that ran for a newer version, and may have changed the schema of its data.
//!
//! ```text
//! manifests ── signs ──> Migration ── failures of pods, runs of hooks ──> did it run? ──> a person decides
//! ```
//!
//! Guarantees: a revert that changes no version crosses no migration. In doubt, a migration has run.
//! Assumptions: a program that migrates without any sign in its manifests or its log shows only once its old version cannot start.

mod logged;
mod signs;
#[cfg(test)]
mod tests;

pub(crate) use logged::has_logged_migration;

use crate::hooks::{is_run_once, never_runs, runs_at_upgrade};
use crate::revert::Changes;
use regraft_model::finding::Template;
use regraft_model::{Application, FailureClass, Finding, Object, ObjectKey};
use regraft_render::references;
use serde_json::Value;
use std::fmt;

/// A container of a release that shows signs of migrating data. Its text says why the revert needs a person.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Migration {
    /// The workload that gets an older version.
    downgraded: ObjectKey,
    /// That workload, a Job or a hook.
    pub(crate) runner: ObjectKey,
    /// Whether the order of the release decides when the runner starts.
    pub(crate) is_hook: bool,
    container: String,
    stage: Stage,
    /// The init containers that have to end before it starts.
    waits_for: Vec<String>,
    /// The containers of the release that have its image, each with its object.
    same_image: Vec<(ObjectKey, String)>,
    /// For people. It quotes no value, which might be a secret.
    sign: &'static str,
}

/// When a container runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// In a Job or a hook.
    Task,
    Init,
    Main,
}

/// The migrations of a release that a revert would cross, if they have run.
///
/// `changes` has each object as it is before and after the revert. `release` and `earlier` are all objects of the release, and of
/// the revision that the revert returns to.
#[must_use]
pub fn migrations(
    application: &Application,
    changes: &Changes,
    release: &[&Object],
    earlier: &[&Object],
) -> Vec<Migration> {
    let downgrades: Vec<(&Object, &Object)> = changes
        .values()
        .filter_map(|(running, restored)| running.as_ref().zip(restored.as_ref()))
        .filter(|(running, restored)| {
            running.rolls_out_pods() && !is_task(running) && changes_version(running, restored)
        })
        .collect();
    let Some((first, _)) = downgrades.first() else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for (running, restored) in &downgrades {
        let mut own = migrations_in(running, running, release);
        own.retain(|migration| !keeps_its_program(running, restored, &migration.container));
        found.extend(own);
    }
    for task in release {
        if is_task(task) && starts_at_upgrade(application, task) && is_new(task, release, earlier) {
            let is_hook = is_run_once(task)
                && runs_at_upgrade(task)
                && application.hands_off.waves_and_hooks.are_followed();
            let of_task = migrations_in(task, first, release).into_iter();
            found.extend(of_task.map(|migration| Migration {
                is_hook,
                ..migration
            }));
        }
    }
    found
}

/// Whether `other` runs a version that `workload` does not. The same name and tag in another registry are the same version.
pub(crate) fn changes_version(workload: &Object, other: &Object) -> bool {
    containers(other).any(|wanted| containers(workload).all(|had| version(had) != version(wanted)))
}

impl Migration {
    /// Whether it may have run although the new pods fail in this way, if nothing says which of their containers fails.
    #[must_use]
    pub fn may_have_run_despite(&self, class: FailureClass) -> bool {
        let mut others = self.same_image.iter();
        let has_image_of_workload = others.any(|(key, container)| {
            *key == self.downgraded && (*key != self.runner || *container != self.container)
        });
        match class {
            FailureClass::ImagePull => self.stage != Stage::Main && !has_image_of_workload,
            FailureClass::ContainerConfig => self.stage != Stage::Main,
            _ => true,
        }
    }

    /// Whether the findings of one cluster prove that it has never started there.
    pub(crate) fn never_started(&self, findings: &[&Finding]) -> bool {
        let has_served = findings.iter().any(|finding| {
            finding.symptom.workload == self.runner && finding.availability.has_served
        });
        !has_served && findings.iter().any(|finding| self.is_blocked_by(finding))
    }

    fn is_blocked_by(&self, finding: &Finding) -> bool {
        let symptom = &finding.symptom;
        let lacks_image = symptom.class == FailureClass::ImagePull;
        let is_not_created = lacks_image || symptom.class == FailureClass::ContainerConfig;
        let is_own_pod = symptom.workload == self.runner;
        let blocks = |failing: &str| {
            let mut same_image = self.same_image.iter();
            let shares_image =
                same_image.any(|(key, name)| *key == symptom.workload && name == failing);
            let comes_first = self.waits_for.iter().any(|name| name == failing);
            (lacks_image && shares_image)
                || (is_own_pod && (comes_first || (is_not_created && self.container == failing)))
        };
        let mut evidence = symptom.evidence.iter();
        symptom.template == Template::Newest
            && !finding.availability.has_served
            && evidence.any(|evidence| evidence.container().is_some_and(blocks))
    }
}

impl fmt::Display for Migration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = match self.stage {
            Stage::Task => format!("the {} {}", self.runner.kind, self.runner.name),
            Stage::Init => format!("its init container {}", self.container),
            Stage::Main => format!("its container {}", self.container),
        };
        write!(
            f,
            "the downgrade of {} may be one-way: {place} may have migrated data (see {}), and the old version may not start on that data",
            self.downgraded, self.sign
        )
    }
}

/// The containers of one object that show a sign.
fn migrations_in(runner: &Object, downgraded: &Object, release: &[&Object]) -> Vec<Migration> {
    let init_count = runner.pod_list("initContainers").len();
    let (mut found, mut waits_for) = (Vec::new(), Vec::<String>::new());
    for (index, container) in containers(runner).enumerate() {
        let is_init = index < init_count;
        let stage = if is_task(runner) {
            Stage::Task
        } else if is_init {
            Stage::Init
        } else {
            Stage::Main
        };
        let settings = settings_of(runner, container, release);
        if let Some(sign) = signs::sign(runner, container, stage, &settings) {
            found.push(Migration {
                downgraded: downgraded.key(),
                runner: runner.key(),
                is_hook: false,
                container: name(container).to_owned(),
                stage,
                waits_for: waits_for.clone(),
                same_image: containers_with(image(container), release),
                sign,
            });
        }
        // A sidecar is an init container that never ends.
        if is_init && container["restartPolicy"] != "Always" {
            waits_for.push(name(container).to_owned());
        }
    }
    found
}

/// Whether a container is unchanged, and runs the workload's own program. Then only another one changes its version, such as a proxy.
fn keeps_its_program(running: &Object, restored: &Object, container: &str) -> bool {
    let mut named = containers(running).filter(|found| name(found) == container);
    named.any(|found| {
        let mut programs = restored.pod_list("containers").iter();
        containers(restored).any(|old| old == found)
            && programs.any(|program| image(program) == image(found))
    })
}

fn is_task(object: &Object) -> bool {
    object.workload_kind().runs_once() || is_run_once(object)
}

/// Argo CD runs the install hooks of a chart at every sync.
fn starts_at_upgrade(application: &Application, task: &Object) -> bool {
    let mut deployers = application.deployer.iter();
    let is_argo = deployers.any(|deployer| deployer.object.group == "argoproj.io");
    !is_run_once(task) || runs_at_upgrade(task) || (is_argo && !never_runs(task))
}

/// Whether a task may do more than it did for the earlier revision. A tag that moves may bring new migrations at any run.
fn is_new(task: &Object, release: &[&Object], earlier: &[&Object]) -> bool {
    let has_moving_tag = containers(task)
        .map(version)
        .any(|version| !version.contains(':') || version.ends_with(":latest"));
    let mut settings = containers(task).flat_map(|found| settings_of(task, found, release));
    let has_new_settings = settings.any(|now| {
        !earlier
            .iter()
            .any(|old| old.key() == now.key() && signs::entries(old).eq(signs::entries(now)))
    });
    has_new_settings
        || (has_moving_tag && is_run_once(task))
        || earlier.iter().all(|old| old.pod_spec() != task.pod_spec())
}

/// The ConfigMaps and Secrets in Git that a container gets as variables or files.
fn settings_of<'a>(owner: &Object, container: &Value, release: &[&'a Object]) -> Vec<&'a Object> {
    let is_mounted = |volume: &&Value| {
        let mut mounts = container["volumeMounts"].as_array().into_iter().flatten();
        mounts.any(|mount| mount["name"] == volume["name"])
    };
    let volumes: Vec<&Value> = owner
        .pod_list("volumes")
        .iter()
        .filter(is_mounted)
        .collect();
    let pod = Object(
        serde_json::json!({"kind": "Pod", "spec": {"containers": [container], "volumes": volumes}}),
    );
    let read = references(&pod);
    let mut settings = release.to_vec();
    settings.retain(|object| {
        let mut names = read.iter();
        names.any(|(kind, name)| *kind == object.kind() && *name == object.name())
    });
    settings
}

fn containers_with(wanted: &str, release: &[&Object]) -> Vec<(ObjectKey, String)> {
    let mut found = Vec::new();
    for object in release {
        for container in containers(object).filter(|container| image(container) == wanted) {
            found.push((object.key(), name(container).to_owned()));
        }
    }
    found
}

/// In the order of their start.
fn containers(object: &Object) -> impl Iterator<Item = &Value> {
    let init = object.pod_list("initContainers").iter();
    init.chain(object.pod_list("containers"))
}

fn name(container: &Value) -> &str {
    container["name"].as_str().unwrap_or_default()
}

fn image(container: &Value) -> &str {
    container["image"].as_str().unwrap_or_default()
}

/// The image without its registry and its owner, such as `api:1.4`.
fn version(container: &Value) -> &str {
    image(container).rsplit('/').next().unwrap_or_default()
}
