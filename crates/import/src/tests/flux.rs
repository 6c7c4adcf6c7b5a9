use super::{Repository, config_map, imported, names, says};
use crate::{Options, Tool, import};
use regraft_process::failure::Exit;

/// A Kustomization. More fields of its `spec` may follow.
fn kustomization(name: &str, path: &str) -> String {
    format!(
        "---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec:
  sourceRef: {{kind: GitRepository, name: flux-system}}
  path: {path}
"
    )
}

fn file(path: &str, text: &str) -> String {
    format!("=== {path}\n{text}")
}

const RELEASE: &str = "apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts, namespace: shop}
spec: {url: 'https://charts.example'}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: shop}
spec:
  chart: {spec: {chart: web, sourceRef: {kind: HelmRepository, name: charts}}}
  values:
    tag: one
";

/// A cluster with a Kustomization whose folder has a ConfigMap.
fn cluster(in_kustomization: &str) -> String {
    file("apps/limits.yaml", &config_map("limits"))
        + &file("clusters/east/apps.yaml", &kustomization("apps", "apps"))
        + in_kustomization
}

/// Two installations share their Kustomizations, and a variable leads each to its overlay.
fn stages(folder: &str) -> String {
    let shared = kustomization("flux-system", "unset") + &kustomization("apps", "apps/${REGION}");
    let mut all = file("shared/all.yaml", &shared) + &file("apps/base/web.yaml", RELEASE);
    all += "=== apps/base/kustomization.yaml\nresources: [web.yaml]\n";
    for region in ["eu", "us"] {
        let own = kustomization("flux-system", &format!("{folder}/{region}"))
            + &format!("  postBuild: {{substitute: {{REGION: {region}}}}}\n");
        all += &file(&format!("shared/{region}.yaml"), &own);
        let root = "../".repeat(folder.split('/').count() + 1);
        all += &format!(
            "=== {folder}/{region}/kustomization.yaml
resources: [{root}shared/all.yaml]
patches: [{{path: {root}shared/{region}.yaml}}]
=== apps/{region}/kustomization.yaml
resources: [../base]
patches: [{{target: {{kind: HelmRelease}}, patch: '- {{op: add, path: /spec/values/tag, value: {region}}}'}}]
"
        );
    }
    all
}

#[test]
fn each_installation_gets_the_overlay_that_its_variables_name() {
    for (folder, prefix) in [
        ("clusters", ""),
        ("clusters/live", "live-"),
        ("sites", "sites-"),
    ] {
        let found = imported(Tool::Flux, &stages(folder));
        for region in ["eu", "us"] {
            let helm = format!(r#"{{"releaseName":"web","values":{{"tag":"{region}"}}}}"#);
            says(&found, &format!(" in {prefix}{region}\n  helm: {helm}"));
        }
        assert_eq!(names(&found).len(), 2, "{found}");
        says(&found, "nothing was skipped");
    }
}

#[test]
fn a_base_is_not_imported_when_its_overlays_cannot_be_followed() {
    let found = imported(
        Tool::Flux,
        &stages("clusters").replace("postBuild", "newField"),
    );
    assert!(names(&found).is_empty(), "{found}");
    says(&found, "HelmRelease web was not imported");
    let nested = cluster("")
        + "=== apps/kustomization.yaml\nresources: [web.yaml]\n"
        + &file(
            "apps/web.yaml",
            &(kustomization("web", "apps/web") + "  newField: 1\n"),
        )
        + &file("apps/web/release.yaml", RELEASE);
    says(
        &imported(Tool::Flux, &nested),
        "HelmRelease web was not imported: the import found no Kustomization that applies it",
    );
    let alone = file("web.yaml", &RELEASE.replace("one", "${TAG}"));
    says(
        &imported(Tool::Flux, &alone),
        "web was not imported: it uses `${...}`",
    );
}

#[test]
fn roots_with_different_versions_of_an_object_are_left_out() {
    let both = file("one/apps.yaml", &kustomization("apps", "apps/one"))
        + &file(
            "two/apps.yaml",
            &(kustomization("apps", "apps/two") + &kustomization("more", "apps/one")),
        )
        + &file("apps/one/a.yaml", &config_map("a"))
        + &file("apps/two/a.yaml", &config_map("a"));
    let found = imported(Tool::Flux, &both);
    assert!(names(&found).is_empty(), "{found}");
    says(
        &found,
        "more was not imported: two different Kustomizations named flux-system/apps",
    );
}

#[test]
fn a_secret_that_no_kustomization_applies_gives_no_variables() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: ids, namespace: flux-system}, stringData: {ID: todo}}\n";
    let with_secret = |path: &str| {
        let all = cluster("  postBuild: {substituteFrom: [{kind: Secret, name: ids}]}\n");
        imported(Tool::Flux, &(all + &file(path, secret)))
    };
    says(
        &with_secret("install/ids.yaml"),
        "apps was not imported: no Kustomization applies its Secret `ids`",
    );
    says(
        &with_secret("apps/ids.yaml"),
        "copied Secret `ids` from apps/ids.yaml",
    );
    says(
        &with_secret("clusters/east/ids.yaml"),
        "1 Application; nothing was skipped",
    );
}

#[test]
fn plain_objects_beside_flux_itself_are_named() {
    let installed = file(
        "clusters/east/flux-system/sync.yaml",
        &kustomization("flux-system", "clusters/east"),
    );
    let plain = file("clusters/east/quota.yaml", &config_map("quota"));
    says(
        &imported(Tool::Flux, &(cluster("") + &installed)),
        "nothing was skipped",
    );
    says(
        &imported(Tool::Flux, &(cluster("") + &plain)),
        "ConfigMap quota was not imported",
    );
    says(
        &imported(Tool::Flux, &(cluster("") + &installed + &plain)),
        "no Application for its ConfigMap `quota`",
    );
}

#[test]
fn files_that_flux_does_not_fetch_are_not_imported() {
    let ignored = "=== .sourceignore\n/*\n!/apps/\n!/clusters/\nold/\n";
    let found = imported(
        Tool::Flux,
        &(cluster("") + ignored + &file("apps/old/web.yaml", RELEASE)),
    );
    assert_eq!(names(&found), ["apps in east"]);
    says(&found, r#"exclude: ["/old"]"#);
    says(&found, "HelmRelease web was not imported");
}

#[test]
fn a_field_that_the_import_does_not_know_is_named() {
    for (old, new, field) in [
        (
            "  values:",
            "  upgrade: {novel: true}\n  values:",
            "spec.upgrade.novel",
        ),
        (
            "  values:",
            "  postRenderers: [{novel: true}]\n  values:",
            "spec.postRenderers[].novel",
        ),
        ("{url:", "{novel: true, url:", "HelmRepository.spec.novel"),
    ] {
        let found = imported(Tool::Flux, &file("web.yaml", &RELEASE.replace(old, new)));
        says(
            &found,
            &format!("web was not imported: regraft does not support `{field}`"),
        );
    }
}

#[test]
fn an_edit_of_an_imported_release_is_reported() {
    let marked = RELEASE.replace("one", r#"one # {"$imagepolicy": "shop:web:tag"}"#);
    let repository = Repository::new(Tool::Flux, &(cluster("") + &file("apps/web.yaml", &marked)));
    says(&repository.imported(), "drops the `$imagepolicy` marker");
    repository.edit("apps/web.yaml", "  values:", "  suspend: true\n  values:");
    assert_eq!(repository.warnings(), "");
    repository.edit("apps/web.yaml", "tag: one", "tag: two");
    says(
        &repository.warnings(),
        "apps/web.yaml: ImportDiffers: HelmRelease shop/web differs",
    );
    says(&repository.import().stderr, "in `helm.values.tag`");
    let again = import(&Options {
        dry_run: true,
        ..repository.args()
    })
    .unwrap();
    says(&again.stdout, "tag: two");
    assert_eq!(again.exit, Some(Exit::Failed));
    repository.edit(
        "apps/web.yaml",
        "  values:",
        "  kubeConfig: {a: b}\n  values:",
    );
    says(
        &repository.warnings(),
        "`web` cannot be compared with HelmRelease shop/web",
    );
}

#[test]
fn validate_names_a_new_kustomization_and_a_second_import_adds_it() {
    let all = cluster("")
        + &file("apps/web.yaml", &kustomization("web", "web"))
        + &file("web/a.yaml", &config_map("web"))
        + &file("mail/a.yaml", &config_map("mail"));
    let repository = Repository::new(Tool::Flux, &all);
    repository.imported();
    let new =
        kustomization("mail", "mail") + &kustomization("far", "mail") + "  kubeConfig: {a: b}\n";
    repository.edit("apps/mail.yaml", "", &new);
    for name in ["mail", "far"] {
        says(
            &repository.warnings(),
            &format!(
                "`apps` drops Kustomization flux-system/{name}, and no imported Application replaces that object"
            ),
        );
    }
    repository.edit("apps/mail.yaml", &new, &kustomization("mail", "mail"));
    says(
        &repository.import().stdout,
        "wrote .regraft/flux-2.yaml: 1 Application; nothing was skipped",
    );
    assert_eq!(repository.warnings(), "");
    repository.edit(
        "clusters/east/news.yaml",
        "",
        &kustomization("news", "mail"),
    );
    says(
        &repository.warnings(),
        "has no Application for Kustomization flux-system/news",
    );
}

#[test]
fn a_folder_with_a_remote_is_imported_unless_its_own_files_need_flux() {
    // Flux generates the kustomization of `apps`.
    let with = |own: &str| {
        let all = cluster("")
            + "=== apps/web/kustomization.yaml\nresources: ['https://git.example/install.yaml', ../../base]\n"
            + "=== base/kustomization.yaml\nresources: [own.yaml]\n"
            + &file("base/own.yaml", own);
        imported(Tool::Flux, &all)
    };
    let found = with(&config_map("own"));
    assert_eq!(names(&found), ["apps in east"], "{found}");
    says(
        &found,
        "note: the import did not read the kustomization's remote bases",
    );
    says(&found, "nothing was skipped");
    says(
        &with(RELEASE),
        "apps was not imported: its folder has HelmRelease shop/web next to the remote base",
    );
    let marked = "annotations: {kustomize.toolkit.fluxcd.io/ssa: Merge}, name:";
    says(
        &with(&config_map("own").replacen("name:", marked, 1)),
        "apps was not imported: regraft does not support `kustomize.toolkit.fluxcd.io/ssa: Merge`",
    );
}

#[test]
fn a_file_that_exceeds_a_limit_is_named_and_the_rest_is_imported() {
    let (text, aliases) = ("x".repeat(10_000), "*a, ".repeat(2_000));
    let data = format!("text: &a {text}\ncopies: [{aliases}]\n");
    let repository = file("a/data.yaml", &data) + &cluster("");
    let repository = Repository::new(Tool::Flux, &repository);
    let output = repository.import();
    let report = output.stdout + &output.stderr;
    says(&report, "a/data.yaml");
    says(&report, "not read: the YAML aliases");
    says(&repository.read(".regraft/flux.yaml"), "kind: Application");
}
