//! Reads the ConfigMap in which the cluster-autoscaler reports its node groups.
//!
//! The status is YAML since version 1.30, and plain text before. Both name the same values in the same order.

use serde_json::Value;

/// The only field that regraft keeps. It rarely changes, while the status changes every ten seconds.
pub(crate) const GROWABLE_GROUPS: &str = "growableGroups";

#[derive(Default)]
struct NodeGroup<'a> {
    name: &'a str,
    target_size: u64,
    max_size: u64,
    /// Whether the autoscaler avoids it, as after an error of the cloud.
    is_blocked: bool,
}

/// Adds the names of the groups that are below their maximum size and can scale up. A name loses its path.
pub(crate) fn sift(config_map: &mut Value) {
    let status = config_map["data"]["status"].as_str().unwrap_or_default();
    let growable = node_groups(status)
        .into_iter()
        .filter(|group| group.target_size < group.max_size && !group.is_blocked);
    let names: Value = growable
        .filter_map(|group| group.name.rsplit('/').next())
        .collect();
    config_map[GROWABLE_GROUPS] = names;
}

fn node_groups(status: &str) -> Vec<NodeGroup<'_>> {
    let is_separator = |letter: char| letter.is_whitespace() || "=(),\"".contains(letter);
    let words: Vec<&str> = status
        .split(is_separator)
        .filter(|word| !word.is_empty())
        .collect();
    let mut groups = Vec::new();
    for (key, &value) in words.iter().zip(words.iter().skip(1)) {
        match (key.trim_end_matches(':'), groups.last_mut()) {
            ("name" | "Name", _) if key.ends_with(':') => groups.push(NodeGroup {
                name: value,
                ..NodeGroup::default()
            }),
            ("cloudProviderTarget", Some(group)) => group.target_size = value.parse().unwrap_or(0),
            ("maxSize", Some(group)) => group.max_size = value.parse().unwrap_or(0),
            ("status" | "Health" | "ScaleUp", Some(group)) => {
                group.is_blocked |= matches!(value, "Backoff" | "Unhealthy");
            }
            _ => {}
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_group_can_grow_below_its_maximum_unless_it_backs_off() {
        let groups = [
            ("https://example.com/instanceGroups/roomy", 2, "NoActivity"),
            ("full", 5, "NoActivity"),
            ("out-of-quota", 2, "Backoff"),
        ];
        let yaml = groups.map(|(name, size, scale_up)| {
            format!("- name: {name}\n  health:\n    status: Healthy\n    cloudProviderTarget: {size}\n    minSize: 1\n    maxSize: 5\n  scaleUp:\n    status: {scale_up}\n")
        });
        let text = groups.map(|(name, size, scale_up)| {
            format!("  Name:    {name}\n  Health:  Healthy (ready={size} cloudProviderTarget={size} (minSize=1, maxSize=5))\n  ScaleUp: {scale_up} (ready={size} cloudProviderTarget={size})\n")
        });
        for groups in [yaml, text] {
            let status = format!(
                "clusterWide:\n  scaleUp:\n    status: Backoff\nnodeGroups:\n{}",
                groups.concat()
            );
            let mut config_map = json!({"data": {"status": status}});
            sift(&mut config_map);
            assert_eq!(config_map[GROWABLE_GROUPS], json!(["roomy"]), "{status}");
        }
    }
}
