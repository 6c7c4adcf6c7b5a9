//! Applications by clusters, with the versions that run in each.

use super::targets::target_row;
use super::{Board, Page, TargetFilter, TargetRow, Window};
use crate::state::TargetState;
use regraft_model::history::Release;
use regraft_model::id::{ApplicationName, ClusterName, TargetKey};
use regraft_model::source::Revision;
use regraft_model::version::{Artifact, Version};
use regraft_state::view::View;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// Most versions in a cell. An application can have dozens of images, and its own page lists them all.
const MAX_CELL_VERSIONS: usize = 2;

/// A window onto the table of all applications by all clusters.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Grid {
    /// The applications, worst first.
    pub rows: Page<GridRow>,
    /// The clusters of these rows. The worst clusters fill the first page, and each page is sorted by name.
    pub columns: Page<ClusterName>,
}

/// One application in the grid.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GridRow {
    /// Its worst target, which may be in a column that is not shown.
    pub worst: TargetRow,
    /// The number of its targets in that same state.
    pub worst_count: usize,
    /// The number of its targets that match the filter.
    pub target_count: usize,
    /// One for each column; absent where the application is not deployed.
    pub cells: Vec<Option<GridCell>>,
}

/// One application in one cluster.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GridCell {
    /// Its state.
    pub state: TargetState,
    /// The commit that was last applied.
    pub revision: Option<Revision>,
    /// The versions that say most about it: bad ones, then those that differ between the row's clusters.
    pub versions: Vec<GridVersion>,
    /// The number of all its images and charts.
    pub version_count: usize,
}

/// The version of an image or a chart in a cell.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GridVersion {
    /// `web`, or `chart web`.
    pub title: String,
    /// The image's tag or the chart's version.
    pub tag: String,
    /// Whether it is marked as a bad version.
    pub is_bad: bool,
}

impl Board {
    /// The filter selects the rows and the columns. A cell where they meet is filled even if its target does not match, because
    /// an empty cell means "not deployed".
    #[must_use]
    pub fn grid(&self, view: &View, filter: &TargetFilter, rows: Window, columns: Window) -> Grid {
        let matching: Vec<_> = self.matching(filter).collect();
        let rows = rows.page(by_application(&matching), Some);
        let columns = columns_of(&rows.items, columns);
        let states: BTreeMap<&TargetKey, TargetState> = self
            .targets
            .iter()
            .filter(|(_, key)| columns.items.contains(&key.cluster))
            .map(|(state, key)| (key, *state))
            .collect();
        let items = rows.items.iter().filter_map(|targets| {
            let (state, worst) = *targets.first()?;
            Some(GridRow {
                worst: target_row(view, worst)?,
                worst_count: targets.iter().filter(|(other, _)| other == state).count(),
                target_count: targets.len(),
                cells: cells(view, &worst.application, &columns.items, &states),
            })
        });
        Grid {
            rows: Page {
                items: items.collect(),
                total: rows.total,
                offset: rows.offset,
                limit: rows.limit,
            },
            columns,
        }
    }
}

/// The targets of one application, worst first.
type Targets<'a> = Vec<&'a (TargetState, TargetKey)>;

/// Groups targets that come worst first, so the applications come worst first too.
fn by_application<'a>(targets: &[&'a (TargetState, TargetKey)]) -> Vec<Targets<'a>> {
    let mut positions = BTreeMap::new();
    let mut groups: Vec<Targets<'a>> = Vec::new();
    for &target in targets {
        let position = *positions.entry(&target.1.application).or_insert_with(|| {
            groups.push(Vec::new());
            groups.len() - 1
        });
        groups[position].push(target);
    }
    groups
}

fn columns_of(rows: &[Targets<'_>], window: Window) -> Page<ClusterName> {
    let mut worst_states: BTreeMap<&ClusterName, TargetState> = BTreeMap::new();
    for (state, key) in rows.iter().flatten().copied() {
        let worst = worst_states.entry(&key.cluster).or_insert(*state);
        *worst = (*worst).min(*state);
    }
    let mut clusters: Vec<_> = worst_states.into_iter().collect();
    clusters.sort_by_key(|(_, state)| *state);
    let mut page = window.page(clusters, |(cluster, _)| Some(cluster.clone()));
    // In a fleet that fits on one page, a change of health then moves no column.
    page.items.sort();
    page
}

fn cells(
    view: &View,
    application: &ApplicationName,
    clusters: &[ClusterName],
    states: &BTreeMap<&TargetKey, TargetState>,
) -> Vec<Option<GridCell>> {
    let keys: Vec<TargetKey> = clusters
        .iter()
        .map(|cluster| TargetKey::new(application, cluster))
        .collect();
    let releases: Vec<&Release> = keys
        .iter()
        .filter_map(|key| view.statuses.get(key)?.release.as_deref())
        .collect();
    let cell = |key: &TargetKey| {
        let status = view.statuses.get(key);
        let release = status.and_then(|status| status.release.as_deref());
        let applied = status.and_then(|status| status.applied.as_ref());
        let mut versions: Vec<&Version> = release
            .iter()
            .flat_map(|release| &release.versions)
            .collect();
        versions.sort_by_cached_key(|version| rank(view, application, &releases, version));
        let shown = versions.iter().take(MAX_CELL_VERSIONS);
        Some(GridCell {
            state: *states.get(key)?,
            revision: applied.map(|applied| applied.revision.clone()),
            versions: shown
                .map(|version| GridVersion::new(view, version))
                .collect(),
            version_count: versions.len(),
        })
    };
    keys.iter().map(cell).collect()
}

/// Lower is more telling. `releases` are those of the whole row, so that its cells show the same images.
fn rank(
    view: &View,
    application: &ApplicationName,
    releases: &[&Release],
    version: &Version,
) -> [bool; 5] {
    let mut running = releases.iter().flat_map(|release| &release.versions);
    let mut changes = releases.iter().flat_map(|release| &release.changes);
    let is_bad = view.bad_version(version).is_some();
    let differs = running.any(|other| other.is_related(version) && other.tag != version.tag);
    let has_changed = changes.any(|change| change.from.is_some() && change.to.is_related(version));
    let is_namesake = version.title() == application.as_str();
    let is_chart = version.artifact == Artifact::Chart;
    [is_bad, differs, has_changed, is_namesake, is_chart].map(|applies| !applies)
}

impl GridVersion {
    fn new(view: &View, version: &Version) -> Self {
        Self {
            title: version.title(),
            tag: version.tag.clone(),
            is_bad: view.bad_version(version).is_some(),
        }
    }
}
