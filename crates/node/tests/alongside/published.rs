//! Applications whose chart or base regraft has to download, and the options that change a build.

use regraft_testbed::alongside::{self, flux};
use regraft_testbed::charts::ChartServer;
use regraft_testbed::fleet::list;
use serde_json::{Value, json};

use crate::answers::is_proved;
use crate::argocd::application;
use crate::team::{CRASHING, GOOD, MANIFEST, Team};
use crate::world::Play;

pub(crate) const PLAYS: &[Play] = &[
    (
        "scaled-chart",
        a_published_chart_is_scaled_and_its_bad_setting_reverted,
    ),
    (
        "registry",
        renovate_skips_the_bad_version_of_a_chart_in_a_registry,
    ),
    ("umbrella", a_locked_dependency_is_reverted_in_both_files),
    ("scaled-base", a_remote_base_is_scaled_and_reverted),
    ("git-base", the_tag_of_a_base_in_git_is_reverted),
    ("inline-secret", a_value_outside_git_stays_in_the_member),
    (
        "not-allowed",
        a_chart_from_elsewhere_is_not_downloaded_and_its_bot_gets_a_skip,
    ),
    ("range", a_new_chart_in_a_range_is_paged),
    (
        "moved-range",
        a_harmless_commit_beside_a_new_chart_is_no_suspect,
    ),
    (
        "scaled-unread",
        a_schedule_without_git_names_the_missing_access,
    ),
    ("options", the_options_of_kustomize_give_what_runs),
];
pub(crate) const ARGO_CD: &[Play] = &[
    (
        "scaled-file",
        a_values_file_is_scaled_and_renovate_skips_its_anchored_tag,
    ),
    ("scaled-text", values_in_a_text_are_scaled_beside_parameters),
];
pub(crate) const FLUX: &[Play] = &[
    (
        "scaled-from",
        values_in_a_config_map_are_scaled_despite_a_secret_and_a_post_renderer,
    ),
    ("scaled-secret", a_count_in_a_secret_is_not_overridden),
    (
        "secret-values",
        the_revert_of_a_secret_with_values_is_proposed,
    ),
    (
        "overridden",
        a_build_that_differs_from_the_cluster_proves_nothing,
    ),
];
const RENOVATE: &str = "renovate[bot]";
const RENOVATE_FILE: &str = ".forgejo/renovate.jsonc";

/// Publishes a good chart and a crashing `2.0.0`. A `store` named `broken` crashes too, and shows only in a ConfigMap.
fn publish(team: &Team<'_>, server: &ChartServer, versions: &[&str]) {
    let annotations = "      annotations:
        checksum: {{ .Values.store | sha256sum }}
        testbed.regraft.dev/fault: {{ ternary \"crash\" \"none\" (eq .Values.store \"broken\") }}
      labels:";
    let deployment = alongside::deployment(team.name, "{{ .Values.image.tag }}")
        .replace(
            "replicas: 1",
            "replicas: {{ .Values.server.instances.replicas }}",
        )
        .replace("      labels:", annotations)
        + "          args: ['--budget={{ .Capabilities.APIVersions.Has \"policy/v1/PodDisruptionBudget\" }}', '--old={{ .Capabilities.APIVersions.Has \"policy/v1beta1\" }}']\n";
    let settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata:\n  store: {{ .Values.store }}\n";
    for version in versions {
        let tag = if *version == GOOD { GOOD } else { CRASHING };
        let values = json!({"image": {"tag": tag}, "store": "memory", "server": {"instances": {"replicas": 1}}}).to_string();
        let files = [
            ("values.yaml", &*values),
            ("templates/deployment.yaml", &deployment),
            ("templates/settings.yaml", settings),
        ];
        server.publish(team.name, version, &files).unwrap();
    }
}

/// The Application or HelmRelease of the chart with the play's name.
pub(crate) fn release_of(team: &Team<'_>, url: &str, version: &str, values: &Value) -> Value {
    if !team.is_flux() {
        let mut child = application(team, "");
        child["spec"]["source"] = json!({"repoURL": url, "chart": team.name, "targetRevision": version, "helm": {"valuesObject": values}});
        return child;
    }
    team.write_yaml(
        "releases/charts.yaml",
        &flux::helm_repository(team.name, url),
    );
    let mut child = flux::helm_release(team.folder(""), team.name);
    let source = json!({"kind": "HelmRepository", "name": team.name});
    child["spec"]["chart"]["spec"] =
        json!({"sourceRef": source, "chart": team.name, "version": version});
    child["spec"]["values"] = values.clone();
    child
}

/// Publishes the good chart, and gives its release.
pub(crate) fn published(team: &Team<'_>, values: &Value) -> Value {
    publish(team, &team.world.charts, &[GOOD]);
    release_of(team, &team.world.charts.http_url(), GOOD, values)
}

/// The schedule's second replica arrives by a commit to this file alone.
#[track_caller]
pub(crate) fn expect_scaled(team: &Team<'_>, file: &str) -> Value {
    let incident = team.expect_proved(&Value::Null);
    let changed = team
        .repository
        .bare
        .git(["show", "--format=", "--name-only", "main"]);
    assert_eq!(changed.unwrap().trim(), file);
    let path = format!("/apis/apps/v1/namespaces/{0}/deployments/{0}", team.name);
    assert_eq!(
        team.world.site.plane.api().get(&path).unwrap()["spec"]["replicas"],
        2
    );
    team.expect_head_verified();
    incident
}

/// A commit replaces a text, and a proved revert restores these files.
#[track_caller]
pub(crate) fn expect_restored(
    team: &Team<'_>,
    previous: &Value,
    author: &str,
    files: &[&str],
    change: (&str, &str),
) {
    team.expect_verified();
    let texts = || Vec::from_iter(files.iter().map(|file| team.read(file)));
    let before = texts();
    let culprit = team.push_as(author, "Update the service", files, change);
    let incident = team.expect_proved(previous);
    assert_eq!(incident["plan"]["suspects"], json!([culprit]));
    assert_eq!(texts(), before);
    team.wait_for_good_pods();
    team.regraft(&["replay", incident["id"].as_str().unwrap()]);
}

#[track_caller]
fn assert_skipped(team: &Team<'_>, name: &str, version: &str) {
    let configuration = team.read(RENOVATE_FILE);
    assert!(
        configuration.contains(&format!("\"{name}\""))
            && configuration.contains(&version.replace('.', "[.]")),
        "{configuration}"
    );
}

/// Argo CD needs this for a repository without TLS.
fn register(team: &Team<'_>, settings: &Value) {
    let metadata =
        json!({"name": team.name, "labels": {"argocd.argoproj.io/secret-type": "repository"}});
    team.client
        .create(&json!({"kind": "Secret", "metadata": metadata, "stringData": settings}))
        .unwrap();
}

fn configure_renovate(team: &Team<'_>) {
    team.write(
        RENOVATE_FILE,
        "{\n  // Ours\n  \"extends\": [\"config:recommended\"]\n}\n",
    );
}

fn a_published_chart_is_scaled_and_its_bad_setting_reverted(team: &Team<'_>) {
    let file = team.install_child(published(team, &json!({"store": "disk"})));
    expect_restored(
        team,
        &expect_scaled(team, file),
        "alice",
        &[file],
        ("disk", "broken"),
    );
}

fn renovate_skips_the_bad_version_of_a_chart_in_a_registry(team: &Team<'_>) {
    publish(team, &team.world.charts, &[GOOD, "2.0.0"]);
    configure_renovate(team);
    let url = format!("{}/{}", team.world.charts.oci_url(), team.name);
    let file = if team.is_flux() {
        let (mut source, mut child) = (
            flux::oci_repository(team.name, &url),
            flux::helm_release(team.folder(""), team.name),
        );
        source["spec"]["ref"] = json!({"tag": GOOD});
        child["spec"].as_object_mut().unwrap().remove("chart");
        child["spec"]["chartRef"] = json!({"kind": "OCIRepository", "name": team.name});
        team.write_yaml("releases/chart.yaml", &source);
        team.install_child(child);
        "releases/chart.yaml"
    } else {
        register(
            team,
            &json!({"type": "oci", "url": url, "insecureOCIForceHttp": "true"}),
        );
        let mut child = application(team, "");
        child["spec"]["source"] = json!({"repoURL": url, "path": ".", "targetRevision": GOOD});
        team.install_child(child)
    };
    expect_restored(team, &Value::Null, RENOVATE, &[file], (GOOD, "2.0.0"));
    assert_skipped(team, url.trim_start_matches("oci://"), "2.0.0");
}

fn a_locked_dependency_is_reverted_in_both_files(team: &Team<'_>) {
    publish(team, &team.world.charts, &[GOOD, "1.1.0", "2.0.0"]);
    let write = |version: &str| {
        let entry = |version: &str| {
            format!(
                r#"{{"name":"{}","version":"{version}","repository":"{}"}}"#,
                team.name,
                team.world.charts.http_url()
            )
        };
        let (wanted, locked) = (entry(&format!("^{version}")), entry(version));
        let digest = regraft_alongside::digest(&format!("[[{wanted}],[{locked}]]"));
        // Argo CD takes a repository without TLS only by its name.
        let wanted = if team.is_flux() {
            wanted
        } else {
            wanted.replace(&team.world.charts.http_url(), "@umbrella")
        };
        team.write(
            "chart/Chart.yaml",
            &format!("apiVersion: v2\nname: umbrella\nversion: 0.1.0\ndependencies: [{wanted}]\n"),
        );
        team.write(
            "chart/Chart.lock",
            &format!("dependencies: [{locked}]\ndigest: sha256:{digest}\n"),
        );
    };
    write(GOOD);
    register(
        team,
        &json!({"type": "helm", "name": team.name, "url": team.world.charts.http_url()}),
    );
    team.install_folder("chart");
    team.limit_helm_wait("30s");
    team.expect_verified();
    write("2.0.0");
    team.repository.publish("Update the dependency").unwrap();
    team.expect_proved(&Value::Null);
    assert_eq!(
        team.repository
            .bare
            .git(["diff", "main~2", "main"])
            .unwrap(),
        ""
    );
}

fn a_remote_base_is_scaled_and_reverted(team: &Team<'_>) {
    for tag in [GOOD, CRASHING] {
        team.world.charts.serve_file(
            &format!("{tag}/base.yaml"),
            &alongside::deployment(team.name, tag),
        );
    }
    let file = "app/kustomization.yaml";
    team.write(
        file,
        &format!(
            "resources:\n  - {}/{GOOD}/base.yaml\n",
            team.world.charts.http_url()
        ),
    );
    team.install_folder("app");
    expect_restored(
        team,
        &expect_scaled(team, file),
        "alice",
        &[file],
        (GOOD, CRASHING),
    );
}

fn a_schedule_without_git_names_the_missing_access(team: &Team<'_>) {
    let server = regraft_testbed::git::GitServer::http(
        &team.world.dir.path().join(team.name),
        Default::default(),
    )
    .unwrap();
    let clone = server
        .work_clone(&regraft_testbed::Author::named("Bob"))
        .unwrap();
    clone
        .write("app/web.yaml", &alongside::deployment(team.name, GOOD))
        .unwrap();
    clone.commit("Add the service").unwrap();
    clone.push().unwrap();
    team.client
        .deploy(team.folder("app"), &server.url(), clone.path())
        .unwrap();
    if team.world.regraft.is_some() {
        let outcome = team.wait_for_incident("an escalation", |_| false)["outcome"].to_string();
        assert!(outcome.contains("add it to `alongside.git`"), "{outcome}");
    }
}

fn the_tag_of_a_base_in_git_is_reverted(team: &Team<'_>) {
    let (server, file) = (&team.world.public_git, "app/kustomization.yaml");
    let base = server
        .work_clone(&regraft_testbed::Author::named("Bob"))
        .unwrap();
    base.write("base/kustomization.yaml", "resources: [web.yaml]\n")
        .unwrap();
    for tag in [GOOD, CRASHING] {
        base.write("base/web.yaml", &alongside::deployment(team.name, tag))
            .unwrap();
        base.commit(tag).unwrap();
        base.push().unwrap();
        server.repository().git(["tag", tag, "main"]).unwrap();
    }
    team.write(
        file,
        &format!("resources:\n  - {}//base?ref={GOOD}\n", server.url()),
    );
    team.install_folder("app");
    expect_restored(team, &Value::Null, "alice", &[file], (GOOD, CRASHING));
}

fn a_value_outside_git_stays_in_the_member(team: &Team<'_>) {
    const VALUE: &str = "only-in-the-cluster";
    team.write_chart(&team.repository, GOOD);
    let values = json!({"licence": VALUE});
    if team.is_flux() {
        let mut release = flux::helm_release(team.folder("chart"), team.name);
        release["spec"]["values"] = values;
        release["spec"]["upgrade"] = json!({"timeout": "30s"});
        team.install(&[
            flux::git_repository(team.name, &team.repository.url),
            release,
        ]);
    } else {
        let mut release = application(team, "chart");
        release["spec"]["source"]["helm"] = json!({"valuesObject": values});
        team.install(&[release]);
    }
    expect_restored(
        team,
        &Value::Null,
        "alice",
        &["chart/values.yaml"],
        (GOOD, CRASHING),
    );
    let (incident, backup) = (
        team.next_incident(&Value::Null),
        team.world.dir.path().join("backup"),
    );
    team.regraft(&["backup", backup.to_str().unwrap()]);
    let member = team
        .world
        .regraft
        .as_ref()
        .unwrap()
        .members()
        .next()
        .unwrap();
    let read = |path: &std::path::Path| {
        String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned()
    };
    for text in [
        read(&backup),
        read(member.log()),
        team.regraft(&["describe", "application", team.name, "-o", "json"]),
        team.regraft(&["replay", incident["id"].as_str().unwrap(), "-o", "json"]),
    ] {
        assert!(
            text.contains(team.name) && !text.contains(VALUE),
            "{text:.2000}"
        );
    }
}

fn a_chart_from_elsewhere_is_not_downloaded_and_its_bot_gets_a_skip(team: &Team<'_>) {
    let server = ChartServer::start().unwrap();
    publish(team, &server, &["0.9.0"]);
    configure_renovate(team);
    let file = team.install_child(release_of(
        team,
        &server.http_url(),
        "0.9.0",
        &json!({"image": {"tag": GOOD}}),
    ));
    team.expect_verified();
    team.expect_listed(team.name, |listed| {
        listed["coverage"]["next"]
            .to_string()
            .contains(&server.http_url())
    });
    team.push_as(RENOVATE, "Update the image", &[file], (GOOD, CRASHING));
    let incident = team.next_incident(&Value::Null);
    assert!(
        incident["outcome"]["kind"] == "Verified" && !is_proved(&incident),
        "{incident}"
    );
    assert_skipped(
        team,
        alongside::image(team.name, "").trim_end_matches(':'),
        CRASHING,
    );
    assert_eq!(server.requests_of_regraft(), [""; 0]);
}

fn a_new_chart_in_a_range_is_paged(team: &Team<'_>) {
    publish(team, &team.world.charts, &[GOOD]);
    team.install_child(release_of(
        team,
        &team.world.charts.http_url(),
        "1.x",
        &json!({}),
    ));
    team.expect_verified();
    // A boundary covers this application.
    team.expect_listed(team.name, |listed| {
        listed["coverage"]["reverts"] == "propose" && listed["coverage"]["adjusts"] == "page"
    });
    publish(team, &team.world.charts, &["1.1.0"]);
    refresh_charts(team);
    team.expect_page("version 1.1.0, from a range");
}

fn a_harmless_commit_beside_a_new_chart_is_no_suspect(team: &Team<'_>) {
    publish(team, &team.world.charts, &[GOOD]);
    let values = json!({"store": "disk"});
    let file = team.install_child(release_of(
        team,
        &team.world.charts.http_url(),
        "1.x",
        &values,
    ));
    team.expect_verified();
    publish(team, &team.world.charts, &["1.1.0"]);
    let harmless = team.push_as("alice", "Use another store", &[file], ("disk", "tape"));
    team.repository.person.pull().unwrap();
    refresh_charts(team);
    team.expect_page("version 1.1.0");
    assert_eq!(team.repository.bare.head().unwrap(), harmless);
    let requests = team.world.charts.requests_of_regraft();
    let downloads = requests
        .iter()
        .filter(|request| request.contains("moved-range-1.1.0.tgz"));
    assert_eq!(downloads.count(), 1, "{requests:?}");
    let incident = team.next_incident(&Value::Null);
    assert!(
        list(&incident["diagnosis"]["suspects"]).next().is_none(),
        "{incident}"
    );
}

fn refresh_charts(team: &Team<'_>) {
    if team.is_flux() {
        team.client.refresh("HelmRepository", team.name).unwrap();
    } else {
        let patch = json!({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "hard"}}});
        team.client.merge("Application", team.name, &patch).unwrap();
    }
}

fn the_options_of_kustomize_give_what_runs(team: &Team<'_>) {
    let mut options = json!({"namePrefix": "eu-", "nameSuffix": "-a", "components": ["../absent"], "ignoreMissingComponents": true});
    let file = if team.is_flux() {
        let mut child = flux::kustomization(team.folder("app"), team.name);
        let image = alongside::image(team.name, "").replace(':', "");
        team.write(
            MANIFEST,
            &alongside::deployment(team.name, "latest").replace(&image, "web"),
        );
        team.write(
            "app/kustomization.yaml",
            "resources: [deployment.yaml]\nimages: [{name: web, newTag: '${TAG}'}]\n",
        );
        options["images"] = json!([{"name": "web", "newName": image}]);
        options["commonMetadata"] = json!({"labels": {"team": "shop"}});
        options["postBuild"] =
            json!({"substituteFrom": [{"kind": "ConfigMap", "name": team.name}]});
        child["spec"]
            .as_object_mut()
            .unwrap()
            .append(options.as_object_mut().unwrap());
        team.write_yaml(
            "releases/settings.yaml",
            &config_map(team, &json!({"TAG": GOOD})),
        );
        team.write_yaml(crate::flux::CHILD, &child);
        crate::flux::install_parent(team);
        "releases/settings.yaml"
    } else {
        team.write(MANIFEST, &alongside::deployment(team.name, "latest"));
        team.write("app/kustomization.yaml", "resources: [deployment.yaml]\n");
        let mut child = application(team, "app");
        options["commonLabels"] = json!({"application": "$ARGOCD_APP_NAME"});
        options["replicas"] = json!([{"name": team.name, "count": "2"}]);
        options["images"] = json!([alongside::image(team.name, GOOD)]);
        child["spec"]["source"]["kustomize"] = options;
        team.install_child(child)
    };
    expect_restored(team, &Value::Null, "alice", &[file], (GOOD, CRASHING));
}

fn a_values_file_is_scaled_and_renovate_skips_its_anchored_tag(team: &Team<'_>) {
    let (mut child, file) = (published(team, &json!({})), "values/production.yaml");
    let mut chart = child["spec"]
        .as_object_mut()
        .unwrap()
        .remove("source")
        .unwrap();
    chart["helm"] = json!({"valueFiles": ["$values/values/common.yaml", format!("$values/{file}"), "$values/absent.yaml"], "ignoreMissingValueFiles": true});
    child["spec"]["sources"] =
        json!([chart, {"repoURL": team.repository.url, "targetRevision": "HEAD", "ref": "values"}]);
    team.write(
        file,
        &format!("shared: &image\n  tag: {GOOD}\nimage: *image\n"),
    );
    team.write("values/common.yaml", "server: {instances: {replicas: 1}}\n");
    configure_renovate(team);
    team.install_child(child);
    expect_restored(
        team,
        &expect_scaled(team, file),
        RENOVATE,
        &[file],
        (GOOD, CRASHING),
    );
    assert_skipped(
        team,
        alongside::image(team.name, "").trim_end_matches(':'),
        CRASHING,
    );
}

fn values_in_a_text_are_scaled_beside_parameters(team: &Team<'_>) {
    let mut child = published(team, &json!({}));
    let parameters = json!([{"name": "image.tag", "value": GOOD}, {"name": "hosts[0].a\\.b", "value": "one,two"}]);
    child["spec"]["source"]["helm"] =
        json!({"values": "store: disk\nimage:\n  tag: latest\n", "parameters": parameters});
    expect_scaled(team, team.install_child(child));
}

fn values_in_a_config_map_are_scaled_despite_a_secret_and_a_post_renderer(team: &Team<'_>) {
    let (mut child, file) = (published(team, &json!({})), "releases/values.yaml");
    child["spec"].as_object_mut().unwrap().remove("values");
    team.write_yaml(
        file,
        &config_map(team, &json!({"values.yaml": "image:\n  tag: latest\n"})),
    );
    let secret = create_secret(team, "store: disk");
    child["spec"]["valuesFrom"] = json!([{"kind": "ConfigMap", "name": team.name}, secret]);
    let image =
        json!({"name": alongside::image(team.name, "").trim_end_matches(':'), "newTag": GOOD});
    child["spec"]["postRenderers"] = json!([{"kustomize": {"images": [image]}}]);
    team.install_child(child);
    expect_scaled(team, file);
}

/// A Secret outside Git overrides the chart's tag.
fn a_build_that_differs_from_the_cluster_proves_nothing(team: &Team<'_>) {
    publish(team, &team.world.charts, &["0.9.0"]);
    let mut child = release_of(
        team,
        &team.world.charts.http_url(),
        "0.9.0",
        &json!({"store": "disk"}),
    );
    child["spec"]["valuesFrom"] = json!([create_secret(team, &format!("image: {{tag: {GOOD}}}"))]);
    let file = team.install_child(child);
    team.expect_verified();
    team.push_as("alice", "Use another store", &[file], ("disk", "broken"));
    let incident = team.next_incident(&Value::Null);
    let guards = incident["plan"]["guards"].to_string();
    assert!(
        incident["phase"] == "Proposed" && guards.contains("a different `containers/main/image`"),
        "{incident}"
    );
}

fn a_count_in_a_secret_is_not_overridden(team: &Team<'_>) {
    let mut child = published(team, &json!({}));
    child["spec"]["valuesFrom"] =
        json!([create_secret(team, "server: {instances: {replicas: 3}}")]);
    team.install_child(child);
    team.expect_verified();
    team.expect_listed(team.name, |listed| {
        listed["coverage"]["adjusts"] == "propose"
    });
    assert_eq!(
        team.repository.bare.head().unwrap(),
        team.repository.person.head().unwrap()
    );
}

fn the_revert_of_a_secret_with_values_is_proposed(team: &Team<'_>) {
    let (mut child, file) = (published(team, &json!({})), "releases/secret.yaml");
    let metadata = config_map(team, &Value::Null)["metadata"].take();
    team.write_yaml(file, &json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"values.yaml": "store: disk"}}));
    child["spec"]["valuesFrom"] = json!([{"kind": "Secret", "name": team.name}]);
    team.install_child(child);
    team.expect_verified();
    team.push_as("alice", "Use another store", &[file], ("disk", "broken"));
    let incident = team.next_incident(&Value::Null);
    let guards = incident["plan"]["guards"].to_string();
    assert!(
        incident["phase"] == "Proposed" && guards.contains("the Secret with the values"),
        "{incident}"
    );
}

/// With this label, Flux follows a change at once.
fn config_map(team: &Team<'_>, data: &Value) -> Value {
    let metadata = json!({"name": team.name, "labels": {"reconcile.fluxcd.io/watch": "Enabled"}});
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
}

/// Gives the entry of `valuesFrom`.
fn create_secret(team: &Team<'_>, values: &str) -> Value {
    let secret = json!({"kind": "Secret", "metadata": {"name": team.name}, "stringData": {"values.yaml": values}});
    team.client.create(&secret).unwrap();
    json!({"kind": "Secret", "name": team.name})
}
