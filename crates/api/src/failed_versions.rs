//! The versions of releases with the verdict `Bad`. A mark follows only once a revert has helped, which takes minutes in `auto`
//! mode and may never happen in the others. Until then, only the release says that its version has failed.

use regraft_model::history::Release;
use regraft_model::incident::OutcomeKind;
use regraft_model::version::{FailedIn, Version, VersionChange};
use regraft_model::{Incident, TargetKey};
use regraft_state::view::View;
use std::collections::BTreeSet;

/// A version that a bad release brought.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedVersion {
    /// The version.
    pub version: Version,
    /// How the release failed. It names no application and no cluster.
    pub symptom: String,
    /// Where it failed. The caller removes this for readers who may not see that application.
    pub origin: Option<FailedIn>,
    /// Whether it is a suspect for a measured failure that no later release has ended yet. After that, the marks decide.
    pub is_suspect: bool,
}

/// The targets that may have a bad release of one of these images or charts. Only an incident makes a release bad.
#[must_use]
pub fn targets_with_failures(view: &View, names: &BTreeSet<&str>) -> BTreeSet<TargetKey> {
    let targets = view.incidents.values().flat_map(|incident| {
        let clusters = incident.targets.keys();
        clusters.map(|cluster| TargetKey::new(&incident.application, cluster))
    });
    let uses_one = |key: &TargetKey| {
        let release = view
            .statuses
            .get(key)
            .and_then(|status| status.release.as_deref());
        release.is_some_and(|release| {
            let mut versions = release.versions.iter();
            versions.any(|version| names.contains(version.name.as_str()))
        })
    };
    targets.filter(uses_one).collect()
}

/// The versions of a target's bad releases. `releases` are newest first.
#[must_use]
pub fn failed_versions(view: &View, key: &TargetKey, releases: &[Release]) -> Vec<FailedVersion> {
    let (mut failed, mut has_recovered) = (Vec::new(), false);
    for release in releases {
        let Some(blame) = &release.blame else {
            has_recovered |= release.result.is_verified();
            continue;
        };
        let incident = view.incidents.get(&blame.incident);
        let incident = incident.filter(|incident| awaits_cure(incident, has_recovered));
        failed.extend(release.changes.iter().map(|change| FailedVersion {
            version: change.to.clone(),
            symptom: blame.symptom.clone(),
            origin: Some(FailedIn {
                application: key.application.clone(),
                repository: release.repository.clone(),
                cluster: key.cluster.clone(),
                incident: blame.incident.clone(),
            }),
            is_suspect: incident.is_some_and(|incident| suspects(incident, change)),
        }));
    }
    failed
}

fn awaits_cure(incident: &Incident, has_recovered: bool) -> bool {
    match &incident.outcome {
        None => true,
        Some(outcome) => outcome.kind != OutcomeKind::Verified && !has_recovered,
    }
}

/// As with marks, no team can block a version for the others by asking for a rollback, or by a broken first installation.
fn suspects(incident: &Incident, change: &VersionChange) -> bool {
    let mut planned = incident.plan.iter().map(|plan| &plan.undoes().versions);
    incident.request.is_none()
        && change.from.is_some()
        && planned.all(|versions| versions.iter().any(|undone| undone.to == change.to))
}
