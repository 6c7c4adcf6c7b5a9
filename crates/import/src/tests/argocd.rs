use super::{Repository, config_map, imported, names, says};
use crate::{Options, Tool, import};
use regraft_process::failure::Exit;

/// A file with an Application for Argo CD's own cluster.
fn application(file: &str, name: &str, path: &str) -> String {
    format!(
        "=== {file}
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: {name}, namespace: argocd}}
spec:
  destination: {{name: in-cluster, namespace: shop}}
  syncPolicy: {{automated: {{selfHeal: true}}}}
  source:
    repoURL: https://git.example/team/fleet
    path: {path}
"
    )
}

/// The same, with a folder of its own.
fn leaf(file: &str, name: &str) -> String {
    let folder = format!("manifests/{name}");
    format!("=== {folder}/a.yaml\n{}", config_map(name)) + &application(file, name, &folder)
}

fn set(file: &str, generator: &str) -> String {
    format!(
        "=== {file}
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: teams, namespace: argocd}}
spec:
  generators: [{generator}]
  template:
    metadata: {{name: '{{{{team}}}}'}}
    spec:
      destination: {{name: in-cluster}}
      source: {{repoURL: 'https://git.example/team/fleet', path: manifests/web}}
"
    )
}

fn family(in_parent: &str) -> String {
    application("root.yaml", "root", "children") + in_parent + &leaf("children/web.yaml", "web")
}

#[test]
fn the_exit_code_and_the_last_line_say_how_much_is_left_out() {
    let plugin = leaf("children/odd.yaml", "odd") + "    plugin: {name: odd}\n";
    for (repository, exit, last) in [
        (family(""), None, "1 Application; nothing was skipped"),
        (
            family("") + &plugin,
            Some(Exit::Failed),
            "1 Application; 1 not imported",
        ),
        (
            plugin,
            Some(Exit::NotFound),
            "0 Applications; 1 not imported",
        ),
    ] {
        let repository = Repository::new(Tool::Argocd, &repository);
        let args = Options {
            dry_run: true,
            ..repository.args()
        };
        for output in [import(&args).unwrap(), repository.import()] {
            assert_eq!(output.exit, exit);
            says(
                (output.stdout + &output.stderr).lines().last().unwrap(),
                last,
            );
        }
    }
}

#[test]
fn no_policy_of_a_parent_holds_back_its_children() {
    for policy in [
        "  ignoreDifferences: [{kind: Secret, jqPathExpressions: ['.data | keys']}]\n",
        "  ignoreDifferences: [{kind: Secret, managedFieldsManagers: [other]}]\n",
        "  newField: 1\n",
    ] {
        assert_eq!(
            names(&imported(Tool::Argocd, &family(policy))),
            ["web in default"]
        );
    }
    let plain = "  ignoreDifferences: [{kind: Service, jqPathExpressions: [.spec.clusterIP]}]\n";
    says(
        &imported(Tool::Argocd, &(family("") + plain)),
        r#"ignoreDifferences: [{"fields":[".spec.clusterIP"],"kind":"Service"}]"#,
    );
}

#[test]
fn the_line_of_a_parent_names_its_other_objects() {
    let found = imported(
        Tool::Argocd,
        &(family("") + "=== children/limits.yaml\n" + &config_map("limits")),
    );
    says(&found, "writes no Application for its ConfigMap `limits`");
    says(&found, "1 not imported");
}

#[test]
fn children_belong_to_the_cluster_that_their_parent_sends_them_to() {
    let found = imported(Tool::Argocd, &family("").replacen("in-cluster", "north", 1));
    assert_eq!(names(&found), ["web in north"]);
}

#[test]
fn an_application_that_is_switched_off_is_named_and_not_imported() {
    let parent = application("live/old.yaml", "old", "more") + &leaf("more/child.yaml", "child");
    let nested = leaf("live/old/app.yaml", "old")
        + "=== live/old/kustomization.yaml\nresources: [app.yaml]\n";
    let library = leaf("stored/old.yaml", "old");
    let excluded = application("root.yaml", "root", "stored") + "    directory: {exclude: 'o*'}\n";
    for (listed, others) in [
        (
            "resources: [../stored/web.yaml]",
            leaf("live/old.yaml", "old"),
        ),
        ("resources: [../stored/web.yaml]", nested),
        ("resources: [../stored/web.yaml]", library.clone()),
        ("resources:\n# - old.yaml", parent),
        ("resources: []", excluded + &library),
    ] {
        let all = format!("=== live/kustomization.yaml\n{listed}\n")
            + &leaf("stored/web.yaml", "web")
            + &others;
        let found = imported(Tool::Argocd, &all);
        assert_eq!(names(&found), ["web in default"], "{found}");
        says(&found, "Application old was not imported");
    }
}

#[test]
fn an_overlay_that_cannot_be_built_counts_only_if_it_patches_no_application() {
    let overlay = |kind: &str| {
        leaf("argo/web.yaml", "web")
            + "=== argo/kustomization.yaml\nresources: [web.yaml, 'https://git.example/install.yaml']\n"
            + &format!("patches: [{{target: {{kind: {kind}}}, patch: '[]'}}]\n")
    };
    assert_eq!(
        names(&imported(Tool::Argocd, &overlay("Deployment"))),
        ["web in default"]
    );
    says(
        &imported(Tool::Argocd, &overlay("Application")),
        "web was not imported: argo/kustomization.yaml may patch this object",
    );
}

#[test]
fn two_installations_are_not_put_into_one_cluster() {
    let both = set("one/set.yaml", "{list: {elements: [{team: red}]}}")
        + &set("two/set.yaml", "{list: {elements: [{team: blue}]}}")
        + &leaf("two/web.yaml", "web");
    let found = imported(Tool::Argocd, &both);
    assert!(names(&found).is_empty(), "{found}");
    says(
        &found,
        "two different ApplicationSets named argocd/teams cannot be in one cluster",
    );
    let moved = both
        .replace("=== one", "=== clusters/one")
        .replace("=== two", "=== clusters/two");
    assert_eq!(
        names(&imported(Tool::Argocd, &moved)),
        ["blue in two", "red in one", "web in two"]
    );
    says(
        &imported(
            Tool::Argocd,
            &(leaf("one/a.yaml", "a") + &leaf("two/b.yaml", "b")),
        ),
        "all for the cluster `default`: one, two",
    );
}

#[test]
fn objects_in_the_values_of_a_chart_are_named() {
    let values = "apps: {applications: [{name: web, destination: {name: east}}]}\n";
    let found = imported(Tool::Argocd, &format!("=== setup/values.yaml\n{values}"));
    says(
        &found,
        "setup/values.yaml: not read: its values define Application web",
    );
    says(&found, "found no Application or ApplicationSet");
    let remote = application("root.yaml", "root", "x").replace("path: x", "chart: apps")
        + &format!("    helm: {{valuesObject: {{{}}}}}\n", values.trim());
    says(
        &imported(Tool::Argocd, &remote),
        "root was not imported: its values define Application web",
    );
}

#[test]
fn the_last_of_repeated_keys_wins_in_values_and_in_the_files_of_a_generator() {
    let chart = application("web.yaml", "web", "x").replace("path: x", "chart: web")
        + "    helm:\n      values: |\n        a: {old: 1}\n        'a': {b: 1, b: 2, b: 010}\n        c: on\n";
    says(
        &imported(Tool::Argocd, &chart),
        r#""values":{"a":{"b":8},"c":true}"#,
    );
    let files = set(
        "set.yaml",
        "{git: {repoURL: 'https://git.example/team/fleet', files: [{path: 'teams/*'}]}}",
    ) + "=== manifests/web/a.yaml\n"
        + &config_map("web")
        + "=== teams/a.yaml\nteam: red\nteam: blue\n";
    assert_eq!(names(&imported(Tool::Argocd, &files)), ["blue in default"]);
    says(
        &imported(Tool::Argocd, &(files + "=== teams/b.yaml\nteam: [\n")),
        "teams was not imported: its generator reads teams/b.yaml",
    );
}

#[test]
fn an_application_whose_tags_are_only_in_the_cluster_stays() {
    let annotation = "argocd, annotations: {argocd-image-updater.argoproj.io/image-list: web}}";
    let found = imported(
        Tool::Argocd,
        &leaf("web.yaml", "web").replace("argocd}", annotation),
    );
    says(&found, "web was not imported: Image Updater");
}

#[test]
fn validate_warns_of_a_changed_source_and_not_of_the_steps_of_a_migration() {
    let repository = Repository::new(Tool::Argocd, &family(""));
    repository.imported();
    repository.edit("children/web.yaml", "{automated: {selfHeal: true}}", "{}");
    repository.edit(
        ".regraft/argocd.yaml",
        "  path:",
        "  conflicts: Force\n  path:",
    );
    repository.edit(".regraft/argocd.yaml", "name: web", "name: renamed");
    assert_eq!(repository.warnings(), "");
    repository.edit("children/web.yaml", "namespace: shop", "namespace: other");
    says(
        &repository.warnings(),
        "Application web differs from the imported Application `renamed` (.regraft/argocd.yaml) in `namespace`",
    );
}

#[test]
fn a_folder_with_a_remote_is_imported_unless_it_lists_applications() {
    let folder = |text: &str| {
        application("root.yaml", "shop", "shop") + "=== shop/kustomization.yaml\n" + text
    };
    for remote in [
        "resources: ['https://git.example/team/bases//web?ref=v1']\n",
        "resources: ['https://git.example/install.yaml']\n",
        "helmCharts: [{name: cache, repo: 'https://charts.example', version: 1.0.0}]\n",
    ] {
        let found = imported(Tool::Argocd, &folder(remote));
        assert_eq!(names(&found), ["shop in default"], "{found}");
        says(
            &found,
            "note: the import did not read the kustomization's remote bases",
        );
        says(&found, "nothing was skipped");
    }
    let parent = folder("resources: [web.yaml, 'https://git.example/install.yaml']\n")
        + &leaf("shop/web.yaml", "web");
    says(
        &imported(Tool::Argocd, &parent),
        "shop was not imported: its folder has Application web next to the remote base",
    );
}
