//! `dependsOn`, `rollout` and `syncWindows` of an Application, and the hooks among its manifests.

mod dependencies;
mod hooks;
mod rollout;
mod windows;

pub(crate) use dependencies::check_dependencies;
pub(crate) use hooks::{check_marks, name_hook, split_namesakes};
pub use windows::{Closed, closed};

use crate::closest::did_you_mean;
use crate::fields::{Fields, Reader, excerpt};
use globset::Glob;
use regraft_model::ClusterName;
use regraft_model::order::Order;
use std::collections::BTreeSet;

/// Most entries of each list: a waiting cluster checks all of them at every reconcile.
const MAX_ENTRIES: usize = 64;

/// Reads them for an application that runs in `clusters`.
pub(crate) fn order(reader: &mut Reader<'_>, spec: Fields<'_>, clusters: &[ClusterName]) -> Order {
    Order {
        depends_on: dependencies::read(reader, spec),
        partitions: rollout::read(reader, spec, clusters).unwrap_or_default(),
        windows: windows::read(reader, spec, clusters),
    }
}

/// The clusters among `all` that the names and patterns in the field `clusters` select, in the order of these.
fn selected(reader: &mut Reader<'_>, fields: Fields<'_>, all: &[ClusterName]) -> Vec<ClusterName> {
    let (mut selected, mut seen) = (Vec::new(), BTreeSet::new());
    for (pattern, at) in reader.texts(fields, "clusters").unwrap_or_default() {
        let glob = pattern.contains(['*', '?']).then(|| Glob::new(pattern));
        let glob = glob.and_then(Result::ok).map(|glob| glob.compile_matcher());
        let fits = |name: &&ClusterName| match &glob {
            Some(glob) => glob.is_match(name.as_str()),
            None => name.as_str() == pattern,
        };
        let mut found = all.iter().filter(fits).peekable();
        if found.peek().is_none() {
            let meant = did_you_mean(pattern, all.iter().map(ClusterName::as_str));
            reader.fail(
                at,
                "UnknownReference",
                format!("`{}` is not in `spec.clusters`{meant}", excerpt(pattern)),
                "write a cluster of this application, or a pattern such as `eu-*`",
            );
        }
        selected.extend(found.filter(|name| seen.insert(*name)).cloned());
    }
    selected
}
