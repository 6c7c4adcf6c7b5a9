//! Lists in `.regraft/` whose entries are all commented out.

use crate::shop::tree;
use regraft_model::Fleet;
use regraft_render::configuration;

const HEAD: &str = "---\napiVersion: regraft.dev/v1alpha1\nkind:";

/// The fleet with one more object, whose `spec` begins in line 10, and its problems.
fn configured(kind: &str, spec: &str) -> (Fleet, Vec<String>) {
    let text = format!(
        "{HEAD} Cluster\nmetadata: {{name: east}}\n{HEAD} {kind}\nmetadata: {{name: shop}}\nspec:\n{spec}"
    );
    let (fleet, problems) = configuration(&"fleet".into(), &tree(&[(".regraft/a.yaml", &text)]));
    (fleet, problems.iter().map(ToString::to_string).collect())
}

#[test]
fn allowed_namespaces_and_kinds_that_are_commented_out_allow_nothing_and_say_so() {
    let spec = "  allowedNamespaces:\n  # - shop\n  allowedKinds:\n  # - Deployment\n  path: a\n  clusters: [east]\n";
    let (fleet, problems) = configured("Application", spec);
    let access = &fleet.applications[&"shop".into()].access;
    assert_eq!(access.namespaces, Some(Vec::new()));
    assert_eq!(access.kinds, Some(Vec::new()));
    insta::assert_snapshot!(problems.join("\n"), @r"
    .regraft/a.yaml:10:3: EmptyList: `spec.allowedNamespaces` has no entries, so it grants nothing (list what it should allow, or remove the key to allow everything)
    .regraft/a.yaml:12:3: EmptyList: `spec.allowedKinds` has no entries, so it grants nothing (list what it should allow, or remove the key to allow everything)
    ");
}

#[test]
fn a_boundary_with_empty_lists_allows_no_action_and_still_covers_everything() {
    let (fleet, problems) = configured(
        "Boundary",
        "  allow:\n  # - restart_pod\n  namespaces: []\n",
    );
    let boundary = &fleet.boundaries["shop"];
    assert_eq!(boundary.allow, Some([].into()));
    assert!(boundary.namespaces.is_empty());
    assert_eq!(problems.len(), 2, "{problems:?}");
    assert!(problems[0].contains("`spec.allow` has no entries, so it grants nothing"));
    assert!(problems[1].contains("`spec.namespaces` has no entries, so it matches everything"));
}

#[test]
fn any_other_list_without_a_value_keeps_its_meaning_and_gets_a_warning() {
    let application = |more: &str| {
        configured(
            "Application",
            &format!("  path: a\n  clusters: [east]\n{more}"),
        )
    };
    let (plain, _) = application("");
    for list in ["dependsOn", "syncWindows", "ignoreDifferences", "exclude"] {
        let (fleet, problems) = application(&format!("  {list}:\n"));
        assert_eq!(fleet, plain);
        assert_eq!(problems.len(), 1, "{list}: {problems:?}");
        assert!(
            problems[0].starts_with(".regraft/a.yaml:12:3: "),
            "{problems:?}"
        );
        assert_eq!(application(&format!("  {list}: []\n")).1, [""; 0]);
    }
    assert_eq!(application("  serviceAccountName:\n").1, [""; 0]);
}
