//! Only the table of workload kinds spells their names. Other product code asks the table.

use anyhow::{Context as _, Result, ensure};

use super::product;
use crate::metadata::Metadata;
use crate::workspace::Workspace;

const TABLE: &str = "crates/model/src/workload.rs";
/// Other places that may spell a kind. A new row needs none of them.
const EXEMPT: [&str; 3] = [
    // The order in which Kubernetes' own kinds are applied.
    "crates/diff/src/order.rs",
    // The API versions of Kubernetes' own kinds.
    "crates/render/src/kubernetes.rs",
    // Examples for the reference of fields.
    "crates/render/src/spec",
];

pub(super) fn problems(workspace: &Workspace, metadata: &Metadata) -> Result<Vec<String>> {
    let root = &workspace.root;
    let table =
        std::fs::read_to_string(root.join(TABLE)).with_context(|| format!("read {TABLE}"))?;
    let names = quoted_names(&table);
    ensure!(!names.is_empty(), "{TABLE} has no rows");
    let mut problems = Vec::new();
    for package in metadata.members() {
        let folder = package.manifest_path.with_file_name("src");
        if !folder.starts_with(root.join("crates")) {
            continue;
        }
        for hit in product::search(&folder, &names)? {
            let mut allowed = EXEMPT.iter().chain([&TABLE]);
            if !allowed.any(|place| hit.path.starts_with(root.join(place))) {
                problems.push(format!(
                    "{}:{} spells the kind {}: branch on a property in {TABLE}",
                    hit.path.display(),
                    hit.line,
                    hit.word
                ));
            }
        }
    }
    Ok(problems)
}

/// The string literals of the rows' field `kind`.
fn quoted_names(table: &str) -> Vec<&str> {
    let values = table
        .lines()
        .filter_map(|line| line.trim().strip_prefix("kind: ")?.strip_suffix(','));
    values
        .filter(|value| value.starts_with('"') && *value != "\"\"")
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_come_from_the_rows() {
        let table = "    kind: \"Widget\",\n    kind: \"\",\n    pub kind: &'static str,\n    kind: self.kind.to_owned(),";
        assert_eq!(quoted_names(table), ["\"Widget\""]);
    }
}
