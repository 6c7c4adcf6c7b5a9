//! The times of the last whole run on this machine. The next run starts its longest jobs first.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};

use crate::costs::Cost;
use crate::workspace::Workspace;

/// By the name of the step.
pub(super) type Record = BTreeMap<String, Times>;

#[derive(Deserialize, Serialize)]
pub(super) struct Times {
    pub(super) wall_ms: u128,
    processor_ms: u128,
}

pub(super) fn path(workspace: &Workspace) -> PathBuf {
    workspace.cache.join("times.json")
}

/// Empty if there is none, or it cannot be read: it only decides an order.
pub(super) fn read(workspace: &Workspace) -> Record {
    let bytes = std::fs::read(path(workspace)).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// Steps that did not run this time keep their times. Of two costs with one name, the first counts.
pub(super) fn update(workspace: &Workspace, costs: &[Cost]) -> Result<()> {
    let mut record = read(workspace);
    for cost in costs.iter().rev() {
        let (wall_ms, processor_ms) = (cost.wall.as_millis(), cost.processor.as_millis());
        record.insert(
            cost.name.clone(),
            Times {
                wall_ms,
                processor_ms,
            },
        );
    }
    let path = path(workspace);
    std::fs::write(&path, serde_json::to_vec_pretty(&record)?)
        .with_context(|| format!("write {}", path.display()))
}
