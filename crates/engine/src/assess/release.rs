//! A target's newest release: what it changed, its figures, and whether it has passed.
//!
//! Guarantees: all of it follows from the last report, so another member can go on. Only an incident calls a release bad.

use super::failing_requests::are_failing;
use super::figures::figures;
use super::untried::NewWork;
use crate::metrics::workloads;
use crate::{Feature, Rendered, Target, planted};
use regraft_model::finding::{AppliedInputs, TargetStatus};
use regraft_model::history::{Comparison, Figures, Release, ReleaseVerdict};
use regraft_model::impact::VerifiedBy;
use regraft_model::sight::Sight;
use regraft_model::sources::is_commit_id;
use regraft_model::{ObjectKey, RepositoryName, Seconds, Timestamp};
use std::collections::BTreeSet;

/// The figures before a release cover this time.
const BEFORE: Seconds = Seconds(600);
const MIN_REQUESTS: u64 = Figures::MIN_REQUESTS;
/// Most workloads with figures, and most objects that a release names.
const MAX_WORKLOADS: usize = 3;
const MAX_OBJECTS: usize = 8;

/// Begins or updates the release of a status. `changed` has the objects that new inputs have changed. Returns when to
/// requeue, if only failing requests keep the release pending.
pub(super) fn follow(
    target: Target<'_>,
    status: &mut TargetStatus,
    changed: &BTreeSet<ObjectKey>,
) -> Option<Timestamp> {
    let running = status.applied.as_ref().zip(target.rendered());
    let (applied, rendered) =
        running.filter(|(applied, rendered)| applied.tree == rendered.tree)?;
    let repository = match &status.deployer {
        Some(deployer) => deployer.repository.clone().unwrap_or_default(),
        None => rendered.application.repository.clone(),
    };
    let mut release = match status.release.take() {
        Some(known) if known.tree == applied.tree => known,
        Some(known) if is_read_anew(target, &known, applied, &repository) => {
            let mut release = Box::new(Release {
                repository,
                tree: applied.tree.clone(),
                revision: commit(target, applied),
                ..*known
            });
            release.versions = target
                .versions()
                .into_iter()
                .take(Release::MAX_VERSIONS)
                .collect();
            release
        }
        known => Box::new(begin(
            target,
            (repository, applied, rendered),
            *known.unwrap_or_default(),
            changed,
        )),
    };
    let is_pending = release.result == ReleaseVerdict::Pending;
    if is_pending && rendered.is_stand_in() && release.changes.is_empty() {
        note_versions(target, &mut release);
    }
    // A verification leaves out the workloads that have never been healthy.
    let mut unverified = rendered
        .inputs
        .keys()
        .filter(|key| status.unsettled.unverified.contains(&key.to_string()));
    // A failure that kept a verified revision from passing vanishes with the metrics that showed it.
    let is_seen = match status.sight_by(planted::needed_sources(target.state), Some(applied.at)) {
        Sight::Well(_) => true,
        Sight::Failing | Sight::NotSeen(_) => false,
    };
    let is_verified = is_pending
        && is_seen
        && status.verified.as_ref() == Some(applied)
        && !unverified.any(|key| may_have_changed(&release, key));
    if is_verified && release.figures.is_empty() {
        let measured =
            workloads(rendered).filter(|key| figures(target, key, applied.at).requests.is_some());
        release
            .figures
            .extend(measured.take(MAX_WORKLOADS).map(|key| Comparison {
                workload: key.qualified_name(),
                ..Comparison::default()
            }));
    }
    if is_pending {
        measure(target, rendered, &mut release);
    }
    let work = if target.state.supports(Feature::Sight) {
        super::untried::follow_release(status, rendered, &mut release, may_have_changed)
    } else if !release.changes.is_empty() && is_scaled_to_zero(rendered) {
        NewWork::IsParked
    } else {
        NewWork::HasRun
    };
    let is_due = is_verified && work != NewWork::IsParked && has_served(&release);
    let is_held = is_due && are_failing(target, status);
    if is_due && !is_held {
        let has_run = work == NewWork::HasRun && !is_scaled_to_zero(rendered);
        let evidence = status.verified_by.filter(|_| has_run);
        (release.result, release.is_withdrawn) = (verdict(target, &release, evidence), false);
    }
    status.release = Some(release);
    is_held.then(|| target.now.plus(target.interval()))
}

/// Whether the same release has new digests, because regraft has just read its repository or built its chart.
fn is_read_anew(
    target: Target<'_>,
    known: &Release,
    applied: &AppliedInputs,
    repository: &RepositoryName,
) -> bool {
    let Some((reported, deployer)) = target
        .reported()
        .and_then(|status| Some((status, status.deployer.as_ref()?)))
    else {
        return false;
    };
    let is_same_commit = reported
        .applied
        .as_ref()
        .is_some_and(|before| before.revision == applied.revision);
    if known.repository.as_str().is_empty() != repository.as_str().is_empty() {
        // Without Git, the version of a chart may stand for the commit.
        let mut others = target
            .versions()
            .into_iter()
            .filter(|version| !known.versions.contains(version));
        is_same_commit
            || (!is_commit_id(&known.revision.0)
                && !others.any(|new| known.versions.iter().any(|old| old.is_related(&new))))
    } else {
        is_same_commit
            && target.rendered().is_some_and(Rendered::is_stand_in) != deployer.not_built.is_some()
    }
}

fn begin(
    target: Target<'_>,
    (repository, applied, rendered): (RepositoryName, &AppliedInputs, &Rendered),
    previous: Release,
    changed: &BTreeSet<ObjectKey>,
) -> Release {
    let is_changed = |key: &ObjectKey| changed.contains(key) || changed.contains(&key.scale());
    let changes_workload = workloads(rendered).any(is_changed);
    let compared = workloads(rendered)
        .filter(|key| previous.number > 0 && (is_changed(key) || !changes_workload));
    let compare = |key: &ObjectKey| Comparison {
        workload: key.qualified_name(),
        before: Figures {
            new_error_lines: None,
            ..figures(
                Target {
                    now: applied.at,
                    ..target
                },
                key,
                Timestamp(applied.at.0 - BEFORE.as_millis()),
            )
        },
        after: Figures::default(),
    };
    let mut figures = Vec::from_iter(compared.map(compare));
    figures.sort_by_key(|comparison| std::cmp::Reverse(comparison.before.requests));
    figures.truncate(MAX_WORKLOADS);
    let mut untried = previous.untried;
    if previous.result == ReleaseVerdict::Pending && target.state.supports(Feature::Sight) {
        untried.extend(previous.changes.into_iter().map(|change| change.to));
    }
    let mut release = Release {
        untried,
        number: previous.number + 1,
        repository,
        revision: commit(target, applied),
        tree: applied.tree.clone(),
        at: applied.at,
        objects: named(changed, rendered),
        figures,
        versions: previous.versions,
        ..Release::default()
    };
    note_versions(target, &mut release);
    release
}

/// The digest of a Service also follows the pods beside it, so a deleted workload hides whether the Service has changed.
fn named(changed: &BTreeSet<ObjectKey>, rendered: &Rendered) -> Vec<String> {
    let is_gone = |key: &ObjectKey| !rendered.digests.contains_key(key);
    let loses_workload = changed.iter().any(|key| key.is_scale() && is_gone(key));
    let names = changed.iter().filter_map(|key| {
        if is_gone(key) {
            (!key.is_scale()).then(|| format!("deleted {}", name(key)))
        } else {
            (!loses_workload || !super::is_service(key)).then(|| name(key))
        }
    });
    names.take(MAX_OBJECTS).collect()
}

fn name(key: &ObjectKey) -> String {
    format!(
        "{} {}",
        if key.is_scale() {
            "replicas of"
        } else {
            &key.kind
        },
        key.name
    )
}

fn may_have_changed(release: &Release, key: &ObjectKey) -> bool {
    !(1..MAX_OBJECTS).contains(&release.objects.len()) || release.objects.contains(&name(key))
}

fn commit(target: Target<'_>, applied: &AppliedInputs) -> regraft_model::Revision {
    // A deployer may apply the files only with a later commit.
    let read_at = target.base().map(|base| {
        base.files
            .changed_by
            .as_ref()
            .unwrap_or(&base.files.revision)
    });
    let changed_by = read_at.filter(|revision| !revision.0.is_empty());
    changed_by.unwrap_or(&applied.revision).clone()
}

fn note_versions(target: Target<'_>, release: &mut Release) {
    release.set_versions(&target.versions());
    let mut marks = release
        .changes
        .iter()
        .filter_map(|change| target.state.bad_version(&change.to));
    release.has_bad_version = marks.any(|mark| mark.at <= release.at);
}

fn measure(target: Target<'_>, rendered: &Rendered, release: &mut Release) {
    for Comparison {
        workload, after, ..
    } in &mut release.figures
    {
        if let Some(key) = workloads(rendered).find(|key| key.qualified_name() == *workload) {
            let now = figures(target, key, release.at);
            // A member without metrics, as just after its start, keeps what was measured before.
            let has_metrics = now.requests.is_some() || now.memory_kib.is_some();
            // Pods take their restarts and their logs with them.
            *after = Figures {
                restarts: now.restarts.max(after.restarts),
                new_error_lines: now.new_error_lines.max(after.new_error_lines),
                ..if has_metrics { now } else { *after }
            };
        }
    }
}

/// A verification also passes a revision that has always failed.
fn has_served(release: &Release) -> bool {
    !release.figures.iter().any(|Comparison { after, .. }| {
        after.requests >= Some(MIN_REQUESTS) && after.successes == Some(0)
    })
}

fn is_scaled_to_zero(rendered: &Rendered) -> bool {
    let replicas =
        workloads(rendered).map(|key| rendered.digests.get(&key.scale()).map(String::as_str));
    BTreeSet::from_iter(replicas) == [Some("0")].into()
}

/// A workload without request metrics, such as a database, is judged by its callers.
fn verdict(target: Target<'_>, release: &Release, evidence: Option<VerifiedBy>) -> ReleaseVerdict {
    let requests = release
        .figures
        .iter()
        .filter_map(|comparison| comparison.after.requests)
        .reduce(u64::saturating_add);
    let is_reached = |comparison: &Comparison| {
        // A workload that has stopped counting its own requests has lost them.
        comparison.before.requests.is_none()
            && target
                .measured
                .is_some_and(|measured| measured.reaches(&comparison.workload))
    };
    let has_callers = || release.figures.is_empty() || release.figures.iter().any(is_reached);
    if evidence == Some(VerifiedBy::Requests)
        && requests.map_or_else(has_callers, |requests| requests >= MIN_REQUESTS)
        && !super::checks::explain_traffic(target, release, MIN_REQUESTS)
        && !super::users::include_other_cluster(target)
    {
        ReleaseVerdict::Good
    } else {
        ReleaseVerdict::TooLittleTraffic
    }
}
