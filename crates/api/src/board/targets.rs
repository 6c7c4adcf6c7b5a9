//! Targets, worst first.

use super::{Board, Page, Search, Window};
use crate::application::{ApplicationDocument, incidents_of, target};
use crate::incident::CommitDocument;
use crate::state::{TargetState, target_state};
use regraft_model::finding::TargetStatus;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use regraft_model::impact::VerifiedBy;
use regraft_model::source::Revision;
use regraft_model::time::Timestamp;
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// One target in a list.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TargetRow {
    /// The target.
    #[serde(flatten)]
    pub target: ApplicationDocument,
    /// How it stands. The JSON has it among the fields of `target`.
    #[serde(skip)]
    pub state: TargetState,
    /// How it fails its users, in a sentence. Its `health` may still be `Healthy`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
}

/// Which targets are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TargetFilter {
    /// In the names of application and cluster.
    pub search: Search,
    /// Only of this application.
    pub application: Option<ApplicationName>,
    /// Only in these clusters; in all if it is empty.
    pub clusters: BTreeSet<ClusterName>,
    /// Only in this state.
    pub state: Option<TargetState>,
}

/// A revision that an application runs, or ran well.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RevisionRow {
    /// The caller reads its author and subject from Git.
    pub commit: CommitDocument,
    /// Clusters that run it.
    pub applied: usize,
    /// Clusters in which it is the last verified one.
    pub verified: usize,
    /// Those of them in which regraft saw only ready pods.
    pub verified_by_pods: usize,
    /// When it was last applied; if no cluster runs it, when it was last verified.
    pub at: Timestamp,
}

impl Board {
    /// A page of targets, worst first.
    #[must_use]
    pub fn targets(&self, view: &View, filter: &TargetFilter, window: Window) -> Page<TargetRow> {
        window.page(self.matching(filter), |(_, key)| target_row(view, key))
    }

    /// The targets that match a filter, worst first.
    pub(super) fn matching<'a>(
        &'a self,
        filter: &'a TargetFilter,
    ) -> impl Iterator<Item = &'a (TargetState, TargetKey)> {
        self.targets.iter().filter(move |(state, key)| {
            filter.state.is_none_or(|it| it == *state)
                && filter.application.iter().all(|it| *it == key.application)
                && (filter.clusters.is_empty() || filter.clusters.contains(&key.cluster))
                && (filter.search).finds(&[key.application.as_str(), key.cluster.as_str()])
        })
    }

    /// The clusters of an application, worst first.
    #[must_use]
    pub fn clusters_of(&self, application: &ApplicationName) -> Vec<ClusterName> {
        let keys = self.targets.iter().map(|(_, key)| key);
        let own = keys.filter(|key| key.application == *application);
        own.map(|key| key.cluster.clone()).collect()
    }
}

pub(super) fn target_row(view: &View, key: &TargetKey) -> Option<TargetRow> {
    let retiring = || Some(&view.retiring.get(&key.application)?.application);
    let application = view.application(&key.application).or_else(retiring)?;
    let incidents = incidents_of(view, &key.application);
    let state = target_state(view, key);
    Some(TargetRow {
        state: state.state,
        harm: state.harm.clone(),
        target: target(view, application, key, &incidents, state),
    })
}

/// The revisions that an application runs and has verified in these clusters, newest first.
#[must_use]
pub fn revisions(
    view: &View,
    application: &ApplicationName,
    clusters: &[ClusterName],
) -> Vec<RevisionRow> {
    let keys = clusters.iter().map(|it| TargetKey::new(application, it));
    let statuses: Vec<&TargetStatus> = keys.filter_map(|key| view.statuses.get(&key)).collect();
    let mut rows: BTreeMap<&Revision, RevisionRow> = BTreeMap::new();
    for applied in statuses.iter().filter_map(|it| it.applied.as_ref()) {
        let row = rows.entry(&applied.revision);
        let row = row.or_insert_with(|| unused(&applied.revision));
        row.applied += 1;
        row.at = row.at.max(applied.at);
    }
    for (verified, by) in statuses
        .iter()
        .filter_map(|status| Some((status.verified.as_ref()?, status.verified_by)))
    {
        let row = rows.entry(&verified.revision);
        let row = row.or_insert_with(|| unused(&verified.revision));
        row.verified += 1;
        row.verified_by_pods += usize::from(by == Some(VerifiedBy::ReadyPods));
        if row.applied == 0 {
            row.at = row.at.max(verified.at);
        }
    }
    let mut rows: Vec<RevisionRow> = rows.into_values().collect();
    rows.sort_by_key(|row| std::cmp::Reverse(row.at));
    rows
}

fn unused(revision: &Revision) -> RevisionRow {
    RevisionRow {
        commit: CommitDocument::unknown(revision.clone()),
        applied: 0,
        verified: 0,
        verified_by_pods: 0,
        at: Timestamp::default(),
    }
}
