//! The plain manifests in `deploy/manifests`, and the chart's copy of `deploy/monitoring`.

use crate::helm::{root, template};

const NAMES: [&str; 3] = ["three-members", "one-member", "agent"];
const UPDATE: &str = "REGRAFT_UPDATE_MANIFESTS";
const HEADER: &str = "# Rendered from deploy/chart. Replace the example.com addresses first: docs/start/install.md#without-helm\n";

#[test]
fn the_plain_manifests_are_what_the_chart_renders() {
    for name in NAMES {
        let path = root().join(format!("deploy/manifests/{name}.yaml"));
        let rendered = render(name);
        if std::env::var_os(UPDATE).is_some() {
            std::fs::write(&path, &rendered).unwrap();
        }
        assert!(
            std::fs::read_to_string(&path).unwrap() == rendered,
            "deploy/manifests/{name}.yaml is out of date; run `{UPDATE}=1 cargo xtask test chart::manifests`"
        );
        assert!(!rendered.to_lowercase().contains("helm.sh"), "{name}");
        assert!(!rendered.contains("managed-by"), "{name}");
    }
}

#[test]
fn the_manifests_for_monitoring_in_the_chart_are_those_of_deploy_monitoring() {
    for name in ["rules.yaml", "dashboard.json"] {
        let source = std::fs::read(root().join("deploy/monitoring").join(name)).unwrap();
        let copy = root().join("deploy/chart/files/monitoring").join(name);
        if std::env::var_os(UPDATE).is_some() {
            std::fs::write(&copy, &source).unwrap();
        }
        assert!(
            std::fs::read(&copy).unwrap() == source,
            "the chart's {name} is out of date; run `{UPDATE}=1 cargo xtask test chart::manifests`"
        );
    }
}

fn render(name: &str) -> String {
    let own = format!("deploy/manifests/values/{name}.yaml");
    let text = template(&["-f", "deploy/manifests/values/plain.yaml", "-f", &own]).unwrap();
    // Versions of Helm differ in their empty lines.
    let is_kept = |line: &&str| !line.trim().is_empty() && !line.starts_with("# Source: ");
    let lines: Vec<&str> = text.lines().filter(is_kept).collect();
    format!("{HEADER}{}\n", lines.join("\n"))
}
