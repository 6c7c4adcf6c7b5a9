//! The pages that are no incident.
//!
//! Most follow from the statuses of targets, so the leader sees them begin and end. The rest are faults that only one member
//! sees.

use crate::message::{Words, plain};
use crate::subject::{About, Kind, Known, Standing, Subject, Turn};
use regraft_api::Severity;
use regraft_model::config::Mode;
use regraft_model::finding::{SyncState, TargetStatus};
use regraft_model::order::Hold;
use regraft_model::text::quoted;
use regraft_model::time::{Seconds, Timestamp};
use regraft_model::{SyncReason, TargetKey};
use regraft_state::view::View;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Longest key of a fault. PagerDuty takes 255 characters for the key and the trio's name.
const KEY_CHARS_MAX: usize = 160;
/// The kinds that follow from statuses.
const OF_TARGETS: [Kind; 5] = [
    Kind::ClusterChanged,
    Kind::HookFailed,
    Kind::HeldFailure,
    Kind::BadVersion,
    Kind::MissedFailure,
];

/// A page of one member, such as a command that is too large.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberFault {
    /// The same for every member that sees it.
    pub key: String,
    /// Its text.
    pub words: Words,
    /// When a member last reported it.
    pub seen_at: Timestamp,
}

impl MemberFault {
    /// Nothing shows the end of a fault, so it is over when no member has reported it for this long.
    pub const QUIET: Seconds = Seconds(3600);

    /// A fault of `subject`, which is the field of that name in the log.
    #[must_use]
    pub fn new(subject: &str, words: &Words, seen_at: Timestamp) -> Self {
        let is_safe = |it: char| it.is_ascii_alphanumeric() || "-/".contains(it);
        let safe = subject.chars().map(|it| if is_safe(it) { it } else { '_' });
        Self {
            key: "member/".chars().chain(safe).take(KEY_CHARS_MAX).collect(),
            words: words.plain(),
            seen_at,
        }
    }

    /// It as a subject.
    #[must_use]
    pub fn subject(&self) -> Subject {
        page(Kind::MemberFault, self.key.clone(), self.words.clone())
    }
}

/// One page for each changed cluster, and one for each application with a failed hook, a held or missed failure, or a bad version.
pub(crate) fn of_targets(view: &View, known: &Known, now: Timestamp) -> Vec<Subject> {
    let mut pages: BTreeMap<String, Subject> = BTreeMap::new();
    for status in view.statuses.values() {
        for kind in OF_TARGETS {
            if let Some(why) = shown(view, status, kind, now) {
                let found = of_target(view, status, kind, &why);
                let page = pages.entry(found.about.key.clone()).or_insert(found);
                page.about.clusters.insert(status.key.cluster.to_string());
            }
        }
    }
    for about in known.0.values().filter(|it| OF_TARGETS.contains(&it.kind)) {
        for status in unsure_targets(view, about) {
            let page = pages.entry(about.key.clone()).or_insert_with(|| Subject {
                standing: Standing::Unsure,
                ..of_target(
                    view,
                    status,
                    about.kind,
                    "regraft cannot tell at the moment whether this problem is resolved.",
                )
            });
            page.about.clusters.insert(status.key.cluster.to_string());
        }
    }
    pages.into_values().collect()
}

/// The targets that showed a page, and that may hide it now. Other targets say nothing of it.
fn unsure_targets<'a>(view: &'a View, about: &About) -> Vec<&'a TargetStatus> {
    let Some(application) = &about.application else {
        let statuses = view.statuses.values();
        let mut statuses = statuses.filter(|it| about.clusters.contains(it.key.cluster.as_str()));
        // regraft applies only to a cluster that it has recognised.
        let applies =
            |it: &TargetStatus| matches!(it.sync.state, SyncState::Synced | SyncState::OutOfSync);
        if statuses.clone().any(applies) {
            return Vec::new();
        }
        return Vec::from_iter(statuses.find(|it| is_unsure(it, about.kind)));
    };
    let statuses = about.clusters.iter().filter_map(|cluster| {
        view.statuses.get(&TargetKey {
            application: application.as_str().into(),
            cluster: cluster.as_str().into(),
        })
    });
    statuses.filter(|it| is_unsure(it, about.kind)).collect()
}

/// What a status says of this kind of page. The conditions are those of the engine's log lines.
fn shown(view: &View, status: &TargetStatus, kind: Kind, now: Timestamp) -> Option<String> {
    let sync = &status.sync;
    match kind {
        Kind::ClusterChanged if sync.is(SyncReason::ClusterChanged) => Some(sync.message.clone()),
        Kind::HookFailed if sync.is(SyncReason::HookFailed) => Some(sync.message.clone()),
        Kind::BadVersion if sync.reason == Hold::BadVersion.as_str() => Some(sync.message.clone()),
        Kind::BadVersion => {
            let release = status
                .release
                .as_ref()
                .filter(|release| release.has_bad_version && !release.result.is_verified())?;
            let mark = release
                .changes
                .iter()
                .find_map(|change| view.bad_version(&change.to))?;
            Some(mark.for_anybody().to_string())
        }
        Kind::MissedFailure => Some(format!(
            "{}. The failure is over, and regraft verifies the release an hour after that return.",
            status.missed_failure()?
        )),
        Kind::HeldFailure if !status.troubles.is_empty() => {
            let why = view.why_unattended(status)?;
            let confirm_for = view
                .application(&status.key.application)?
                .policy
                .confirm_for;
            let mut troubles = status.troubles.iter();
            let (workload, _) = troubles.find(|(_, it)| now >= it.since.plus(confirm_for))?;
            let fails = status.well_since.is_none();
            fails.then(|| {
                format!(
                    "{workload} is failing, and regraft does not repair it while {why}: {}",
                    sync.message
                )
            })
        }
        _ => None,
    }
}

fn is_unsure(status: &TargetStatus, kind: Kind) -> bool {
    // A trouble outlasts its failure for a while.
    let is_recovering =
        kind == Kind::HeldFailure && status.is_held() && !status.troubles.is_empty();
    let is_well =
        kind == Kind::HeldFailure && status.well_since.is_some() && status.troubles.is_empty();
    is_recovering
        || status.sync.is(SyncReason::ClusterChanged)
        || matches!(
            status.sync.state,
            SyncState::Unknown | SyncState::Unreachable
        )
        || (status.sync.state == SyncState::Suspended && !is_well)
}

fn of_target(view: &View, status: &TargetStatus, kind: Kind, why: &str) -> Subject {
    let (name, cluster) = (&status.key.application, &status.key.cluster);
    let describe =
        format!("someone must run `regraft describe application {name}`, and commit a fix.");
    let (key, headline, next) = match kind {
        Kind::ClusterChanged => (
            format!("cluster/{cluster}"),
            format!("A different cluster now responds as {cluster}"),
            format!(
                "someone must correct the kubeconfig, or run `regraft forget-cluster {cluster}`."
            ),
        ),
        Kind::BadVersion => (
            format!("version/{name}"),
            format!("A commit gives {name} a version that has failed before"),
            format!(
                "someone should read `regraft history {name}`, and revert the commit unless the cause is fixed."
            ),
        ),
        Kind::MissedFailure => (
            format!("missed/{name}"),
            format!("A release of {name} failed while regraft had no metrics"),
            format!(
                "someone should find the cause, and run `regraft rollback {name}` if it was the release."
            ),
        ),
        Kind::HookFailed => (
            format!("hook/{name}"),
            format!("A hook of {name} failed"),
            describe,
        ),
        _ => (
            format!("held/{name}"),
            format!(
                "{name} fails while {}",
                view.why_unattended(status).unwrap_or("repairs are paused")
            ),
            describe,
        ),
    };
    // The message of a status may cite a hook's log.
    let why = plain(&quoted(why));
    let mut page = page(
        kind,
        key,
        Words {
            headline,
            why,
            next,
            ..Words::default()
        },
    );
    if kind != Kind::ClusterChanged {
        let application = view.application(name);
        page.about.application = Some(name.to_string());
        page.about.namespace = application.map(|it| it.namespace.clone());
        let is_warning = matches!(kind, Kind::BadVersion | Kind::MissedFailure);
        if is_warning || application.is_some_and(|it| it.mode == Mode::Observe) {
            (page.severity, page.peak) = (Severity::Warning, Severity::Warning);
        }
    }
    page
}

impl Subject {
    /// The subject of `regraft notify test`.
    #[must_use]
    pub fn test(severity: Severity, now: Timestamp) -> Self {
        let words = Words {
            headline: "This is a test of regraft's notifications".to_owned(),
            why: "Somebody ran `regraft notify test`. Nothing is broken.".to_owned(),
            next: "nothing.".to_owned(),
            ..Words::default()
        };
        Self {
            turn: Turn::Opened,
            severity,
            peak: severity,
            ..page(Kind::Test, format!("test/{}", now.0), words)
        }
    }
}

pub(crate) fn page(kind: Kind, key: String, words: Words) -> Subject {
    Subject {
        about: About {
            key,
            kind,
            title: words.headline.clone(),
            application: None,
            also_changes: Vec::new(),
            namespace: None,
            clusters: BTreeSet::new(),
            since: None,
        },
        turn: Turn::Escalated,
        mark: String::new(),
        severity: Severity::Critical,
        peak: Severity::Critical,
        standing: Standing::Firing,
        ended_at: None,
        words: Some(words),
    }
}
