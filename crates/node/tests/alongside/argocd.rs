//! The plays beside Argo CD.

use regraft_model::Timestamp;
use regraft_testbed::alongside::{self, Deployer, Folder, argocd};
use serde_json::{Value, json};

use crate::team::{CRASHING, GOOD, HANGING, MANIFEST, Release, Team};
use crate::world::{self, Play};

const PLAYS: &[Play] = &[
    ("new-child", a_new_child_of_an_application_set_appears),
    ("generator", the_file_of_a_generator_is_reverted),
    ("inline-values", inline_values_are_reverted_in_the_parent),
    ("chart-version", a_chart_version_is_reverted_in_the_parent),
    ("jsonnet", jsonnet_is_reverted_without_a_build),
    (
        "two-repositories",
        values_are_reverted_in_their_own_repository,
    ),
    ("plugin", the_input_of_a_plugin_is_reverted_without_a_build),
    ("hydrator", the_dry_source_is_reverted),
    ("hook", a_sync_is_not_terminated_while_its_hook_runs),
    ("wave", a_sync_that_hangs_in_a_wave_is_terminated),
    ("retry", a_sync_that_retries_the_bad_commit_is_terminated),
    ("manual", manual_sync_gets_a_proposal),
    ("template", one_revert_of_a_template_repairs_two_children),
    (
        "turned",
        one_revert_of_a_chart_repairs_children_that_their_parent_changed_last,
    ),
    ("skipped", a_skipped_application_gets_a_proposal),
    ("no-prune", a_revert_does_not_wait_for_pruning),
    ("override", the_file_of_image_updater_is_reverted),
    ("parameter", a_parameter_of_image_updater_is_paged),
    (
        "edited-set",
        an_edit_of_an_application_set_is_paged_with_its_author,
    ),
    ("signed", required_signatures_get_a_proposal),
    ("window", a_repair_waits_for_the_sync_window),
    ("promoted", a_stage_of_kargo_is_paged),
];
/// The Application in the folder of its parent.
pub(crate) const CHILD: &str = "apps/service.yaml";
const LATER_WAVE: &str = "apiVersion: v1
kind: ConfigMap
metadata:
  name: announcement
  annotations:
    argocd.argoproj.io/sync-wave: \"1\"
";

#[test]
#[ignore = "needs Argo CD"]
fn a_newcomer_imports_and_gets_a_proposal() {
    crate::commands::play(Deployer::ArgoCd);
}

#[test]
#[ignore = "needs Argo CD and a network namespace"]
fn lost_cluster_raises_the_replicas_of_the_other() {
    crate::lost_cluster::play(Deployer::ArgoCd);
}

#[test]
#[ignore = "needs Argo CD and a network namespace"]
fn bad_releases_are_healed() {
    world::play(
        Deployer::ArgoCd,
        &[PLAYS, crate::both::PLAYS, crate::reach::PLAYS].concat(),
    );
}

#[test]
#[ignore = "needs Argo CD and a network namespace"]
fn published_charts_hooks_and_operators_are_healed() {
    use crate::{causes, generators, idle, published};
    world::play(
        Deployer::ArgoCd,
        &[
            causes::PLAYS,
            published::PLAYS,
            published::ARGO_CD,
            generators::ARGO_CD,
            idle::ARGO_CD,
        ]
        .concat(),
    );
}

fn a_new_child_of_an_application_set_appears(team: &Team<'_>) {
    let (url, first) = (&team.repository.url, format!("{}-first", team.name));
    team.write(
        &format!("apps/{first}/deployment.yaml"),
        &alongside::deployment(&first, GOOD),
    );
    let generator =
        json!({"git": {"repoURL": url, "revision": "main", "directories": [{"path": "apps/*"}]}});
    let mut template = application(team, "{{.path.path}}");
    template["metadata"]["name"] = json!("{{.path.basename}}");
    team.install(&[argocd::application_set(team.name, &generator, &template)]);
    team.wait("the first child runs", || {
        team.world.site.runs(team.name, &first, GOOD)
    });
    team.write_deployment(&format!("apps/{}/deployment.yaml", team.name));
    team.repository.publish("Add a second service").unwrap();
    team.expect_verified();
}

fn the_file_of_a_generator_is_reverted(team: &Team<'_>) {
    let file = "environments/production.yaml";
    team.write_chart(&team.repository, "latest");
    team.write_yaml(file, &json!({"service": team.name, "version": GOOD}));
    let files = json!([{"path": "environments/*.yaml"}]);
    let generator =
        json!({"git": {"repoURL": team.repository.url, "revision": "main", "files": files}});
    let mut template = application(team, "chart");
    template["metadata"]["name"] = json!("{{.service}}");
    template["spec"]["source"]["helm"] =
        json!({"parameters": [{"name": "tag", "value": "{{.version}}"}]});
    team.install(&[argocd::application_set(team.name, &generator, &template)]);
    team.expect_revert(&team.release(file, CRASHING));
}

fn inline_values_are_reverted_in_the_parent(team: &Team<'_>) {
    team.write_chart(&team.repository, "latest");
    let mut child = application(team, "chart");
    child["spec"]["source"]["helm"] = json!({"valuesObject": {"tag": GOOD}});
    install_with_parent(team, &child);
    team.expect_revert(&team.release(CHILD, CRASHING));
}

fn a_chart_version_is_reverted_in_the_parent(team: &Team<'_>) {
    let mut child = application(team, "");
    child["spec"]["source"] =
        json!({"repoURL": team.publish_charts(), "chart": team.name, "targetRevision": GOOD});
    install_with_parent(team, &child);
    team.expect_verified();
    let release = Release::push(&team.repository, CHILD, "2.0.0");
    team.wait_until_applied(CRASHING);
    team.expect_revert(&release);
}

fn jsonnet_is_reverted_without_a_build(team: &Team<'_>) {
    let program = "local service = import 'service.libsonnet';
local labels = { app: service.name };
{
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: service.name },
  spec: {
    selector: { matchLabels: labels },
    template: {
      metadata: { labels: labels },
      spec: { containers: [{ name: 'main', image: 'registry.example.com/%(name)s:%(tag)s' % service }] },
    },
  },
}
";
    team.write("app/main.jsonnet", program);
    let file = "app/service.libsonnet";
    team.write(
        file,
        &format!("{{\n  name: '{}',\n  tag: '{GOOD}',\n}}\n", team.name),
    );
    team.install_folder("app");
    team.expect_revert(&team.release(file, CRASHING));
    let messages = team.repository.bare.log("%B").unwrap().concat();
    assert!(!messages.contains("Rendered difference"), "{messages}");
}

fn the_input_of_a_plugin_is_reverted_without_a_build(team: &Team<'_>) {
    team.write("app/template", &alongside::deployment(team.name, "TAG"));
    team.write("app/tag", &format!("{GOOD}\n"));
    let mut application = application(team, "app");
    application["spec"]["source"]["plugin"] = json!({"name": argocd::PLUGIN});
    team.install(&[application]);
    team.expect_revert(&team.release("app/tag", CRASHING));
}

/// The Application syncs commits of Argo CD's own, on another branch.
fn the_dry_source_is_reverted(team: &Team<'_>) {
    team.write_chart(&team.repository, GOOD);
    let mut application = application(team, "chart");
    let spec = application["spec"].as_object_mut().unwrap();
    let dry = spec.remove("source").unwrap();
    application["spec"]["sourceHydrator"] =
        json!({"drySource": dry, "syncSource": {"targetBranch": "production", "path": "service"}});
    team.install(&[application]);
    team.expect_revert(&team.release("chart/values.yaml", CRASHING));
}

fn values_are_reverted_in_their_own_repository(team: &Team<'_>) {
    let (values, file) = (
        team.world.site.add_repository("values").unwrap(),
        "production.yaml",
    );
    values
        .person
        .write(file, &format!("tag: {GOOD}\n"))
        .unwrap();
    values.publish("Add the values").unwrap();
    team.write_chart(&team.repository, "latest");
    let mut application = application(team, "chart");
    let mut chart = application["spec"]
        .as_object_mut()
        .unwrap()
        .remove("source")
        .unwrap();
    chart["helm"] = json!({"valueFiles": [format!("$values/{file}")]});
    application["spec"]["sources"] =
        json!([chart, {"repoURL": values.url, "targetRevision": "main", "ref": "values"}]);
    team.install(&[application]);
    team.expect_verified();
    let release = Release::push(&values, file, CRASHING);
    team.wait_until_applied(CRASHING);
    team.expect_revert(&release);
}

/// The next wave waits for the Deployment, whose progress deadline is ten minutes away.
fn a_sync_that_hangs_in_a_wave_is_terminated(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.write("app/announcement.yaml", LATER_WAVE);
    team.install_folder("app");
    team.expect_revert_and_termination(&team.release(MANIFEST, CRASHING));
}

/// Each sync makes the Job anew, and it runs until the play resumes it.
fn a_sync_is_not_terminated_while_its_hook_runs(team: &Team<'_>) {
    let containers = json!([{"name": "main", "image": alongside::image("migration", GOOD)}]);
    let hook = json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "migration", "annotations": {"argocd.argoproj.io/hook": "Sync"}},
        "spec": {"suspend": true, "template": {"spec": {"restartPolicy": "Never", "containers": containers}}},
    });
    let finish_hooks = || {
        let job = format!("/apis/batch/v1/namespaces/{}/jobs/migration", team.name);
        team.wait("the good version is synced", || {
            let api = team.world.site.plane.api();
            let resumed = api.merge(&job, &json!({"spec": {"suspend": false}}));
            resumed.map_err(|error| error.to_string())?;
            team.world.site.runs(team.name, team.name, GOOD)?;
            let application = team.client.get("Application", team.name).unwrap();
            let phase = &application["status"]["operationState"]["phase"];
            (phase == "Succeeded")
                .then_some(())
                .ok_or(phase.to_string())
        });
    };
    team.write_deployment(MANIFEST);
    team.write_yaml("app/migration.yaml", &hook);
    team.install_folder("app");
    finish_hooks();
    let release = team.release_before(MANIFEST, CRASHING, || {
        team.wait_for_object("Application", team.name, |application| {
            let message = application["status"]["operationState"]["message"].to_string();
            message.contains("waiting for completion of hook")
        });
    });
    if team.is_by_hand() {
        return;
    }
    team.expect_wait_for("the hook migration");
    team.wait_for_incident("a commit", |incident| incident["committed"].is_string());
    team.wait("regraft asks for a refresh", || {
        let patches = team.patches();
        patches.contains("annotations").then_some(()).ok_or(patches)
    });
    assert!(!team.patches().contains("Terminating"));
    finish_hooks();
    team.expect_revert(&release);
}

/// The progress deadline fails the first attempt.
fn a_sync_that_retries_the_bad_commit_is_terminated(team: &Team<'_>) {
    let manifest = alongside::deployment(team.name, GOOD) + "  progressDeadlineSeconds: 10\n";
    team.write(MANIFEST, &manifest);
    team.write("app/announcement.yaml", LATER_WAVE);
    let mut application = application(team, "app");
    application["spec"]["syncPolicy"]["retry"] = json!({"limit": -1});
    team.install(&[application]);
    let release = team.release_before(MANIFEST, HANGING, || {
        team.wait_for_object("Application", team.name, |application| {
            application["status"]["operationState"]["retryCount"].as_u64() > Some(0)
        });
    });
    team.expect_revert_and_termination(&release);
}

fn manual_sync_gets_a_proposal(team: &Team<'_>) {
    let sync = || {
        team.wait_for_object("Application", team.name, |application| {
            application["operation"].is_null()
                && application["status"]["sync"]["status"] == "OutOfSync"
        });
        let revision = team.repository.bare.head().unwrap();
        let patch = json!({"operation": {"initiatedBy": {"username": "alice"}, "sync": {"revision": revision}}});
        team.client.merge("Application", team.name, &patch).unwrap();
    };
    team.write_deployment(MANIFEST);
    let mut application = application(team, "app");
    application["spec"]["syncPolicy"] = json!({});
    team.install(&[application]);
    sync();
    team.expect_verified();
    let release = Release::push(&team.repository, MANIFEST, CRASHING);
    sync();
    team.wait_until_applied(CRASHING);
    team.expect_proposal(&release);
}

/// This Argo CD does not enforce the project's keys; the same play beside Flux has real signatures.
fn required_signatures_get_a_proposal(team: &Team<'_>) {
    let mut project = argocd::project(team.name);
    project["spec"]["signatureKeys"] = json!([{"keyID": "0123456789ABCDEF"}]);
    install_in(team, project);
    team.expect_proposal(&team.release(MANIFEST, CRASHING));
}

fn a_repair_waits_for_the_sync_window(team: &Team<'_>) {
    let set_windows = |windows: Value| {
        let patch = json!({"spec": {"syncWindows": windows}});
        team.client.merge("AppProject", team.name, &patch).unwrap();
    };
    install_in(team, argocd::project(team.name));
    team.expect_verified();
    let minute = regraft_testbed::unix_time_s() / 60;
    let schedule = format!("{} {} * * *", minute % 60, minute / 60 % 24);
    let deny =
        json!([{"kind": "deny", "schedule": schedule, "duration": "1h", "applications": ["*"]}]);
    let release = team.release_before(MANIFEST, CRASHING, || set_windows(deny));
    team.expect_wait_for("sync window");
    if !team.is_by_hand() {
        let incident = team.wait_for_incident("its deadline", |incident| {
            incident.to_string().contains("NotInEffect")
        });
        let deadline = Timestamp::parse_rfc3339(incident["deadline"].as_str().unwrap());
        assert!(
            deadline > Some(Timestamp((minute + 60) * 60_000)),
            "the deadline is before the window's end: {incident}"
        );
    }
    set_windows(Value::Null);
    // Otherwise Argo CD notices the open window at its next poll.
    team.client.refresh("Application", team.name).unwrap();
    team.expect_revert(&release);
}

fn a_stage_of_kargo_is_paged(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    let mut application = application(team, "app");
    application["metadata"]["annotations"] =
        json!({"kargo.akuity.io/authorized-stage": "shop:production"});
    team.install(&[application]);
    team.release(MANIFEST, CRASHING);
    team.expect_page("Kargo");
}

fn one_revert_of_a_template_repairs_two_children(team: &Team<'_>) {
    let other = "template-other";
    team.client.create_namespace(other).unwrap();
    team.write_chart(&team.repository, "latest");
    let generator = json!({"list": {"elements": [{"name": team.name}, {"name": other}]}});
    let mut template = application(team, "chart");
    template["metadata"]["name"] = json!("{{.name}}");
    template["spec"]["destination"]["namespace"] = json!("{{.name}}");
    template["spec"]["source"]["helm"] = json!({"valuesObject": {"tag": GOOD}});
    install_with_parent(
        team,
        &argocd::application_set(team.name, &generator, &template),
    );
    team.expect_shared_revert(other, &team.repository, CHILD);
}

fn one_revert_of_a_chart_repairs_children_that_their_parent_changed_last(team: &Team<'_>) {
    let (other, file) = ("turned-other", "apps/other.yaml");
    let charts = team.world.site.add_repository("turned-charts").unwrap();
    team.write_chart(&charts, GOOD);
    let template = alongside::deployment(team.name, "{{ .Values.tag }}")
        + "          args: [{{ .Values.colour }}]\n";
    charts
        .person
        .write("chart/templates/deployment.yaml", &template)
        .unwrap();
    charts.publish("Add the chart").unwrap();
    let child = |name, colour: &str| {
        let folder = Folder {
            name,
            path: "chart",
            namespace: name,
        };
        let mut child = argocd::application(folder, &charts.url);
        child["spec"]["source"]["helm"] = json!({"valuesObject": {"colour": colour}});
        child
    };
    let expect_verified_at = |revision: String| {
        for name in [team.name, other] {
            team.expect_listed(name, |listed| listed["verified"] == revision);
        }
    };
    team.client.create_namespace(other).unwrap();
    team.write_yaml(file, &child(other, "red"));
    install_with_parent(team, &child(team.name, "red"));
    expect_verified_at(charts.bare.head().unwrap());
    team.write_yaml(file, &child(other, "green"));
    team.write_yaml(CHILD, &child(team.name, "green"));
    expect_verified_at(team.repository.publish("Change the colour").unwrap());
    team.expect_shared_revert(other, &charts, "chart/values.yaml");
    if !team.is_by_hand() {
        assert!(team.patches().contains(other), "{other} got no refresh");
    }
}

fn a_skipped_application_gets_a_proposal(team: &Team<'_>) {
    team.write_deployment(MANIFEST);
    team.install_folder("app");
    let skip = json!({"metadata": {"annotations": {"argocd.argoproj.io/skip-reconcile": "true"}}});
    let release = team.release_before(MANIFEST, CRASHING, || {
        team.wait_for_object("Application", team.name, |application| {
            application["operation"].is_null()
        });
        team.client.merge("Application", team.name, &skip).unwrap();
    });
    team.expect_proposal(&release);
}

/// A ConfigMap has left Git, so the Application stays OutOfSync.
fn a_revert_does_not_wait_for_pruning(team: &Team<'_>) {
    let settings =
        |name| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    team.write_deployment(MANIFEST);
    team.write_yaml("app/settings.yaml", &settings("old"));
    let mut application = application(team, "app");
    application["spec"]["syncPolicy"] = json!({"automated": {}});
    team.install(&[application]);
    team.wait_for_good_pods();
    team.write_yaml("app/settings.yaml", &settings("new"));
    let renamed = team.repository.publish("Rename the settings").unwrap();
    team.expect_listed(team.name, |listed| listed["verified"] == renamed);
    team.expect_revert(&team.release(MANIFEST, CRASHING));
    team.wait_for_object("Application", team.name, |application| {
        application["status"]["sync"]["status"] == "OutOfSync"
    });
}

/// Image Updater's method `git` writes this file.
fn the_file_of_image_updater_is_reverted(team: &Team<'_>) {
    let file = format!("chart/.argocd-source-{}.yaml", team.name);
    team.write_chart(&team.repository, "latest");
    team.write_yaml(&file, &tag_parameter(GOOD));
    team.install_folder("chart");
    team.expect_revert(&team.release(&file, CRASHING));
}

/// Its default method makes no commit.
fn a_parameter_of_image_updater_is_paged(team: &Team<'_>) {
    team.write_chart(&team.repository, GOOD);
    team.install_folder("chart");
    team.expect_verified();
    let (name, patch) = (
        team.name,
        json!({"spec": {"source": tag_parameter(CRASHING)}}),
    );
    let edit = format!(
        "--namespace=argocd patch application {name} --field-manager=argocd-image-updater --type=merge --patch={patch}"
    );
    team.world.site.plane.kubectl(edit.split(' ')).unwrap();
    team.wait_until_applied(CRASHING);
    team.expect_page("argocd-image-updater");
}

fn an_edit_of_an_application_set_is_paged_with_its_author(team: &Team<'_>) {
    team.write_chart(&team.repository, GOOD);
    let generator = json!({"list": {"elements": [{"name": team.name}]}});
    team.install(&[argocd::application_set(
        team.name,
        &generator,
        &application(team, "chart"),
    )]);
    team.expect_verified();
    let (name, patch) = (
        team.name,
        json!({"spec": {"template": {"spec": {"source": tag_parameter(CRASHING)}}}}),
    );
    let edit =
        format!("--namespace=argocd patch applicationset {name} --type=merge --patch={patch}");
    team.world.site.plane.kubectl(edit.split(' ')).unwrap();
    team.wait_until_applied(CRASHING);
    team.expect_page("kubectl-patch, through ApplicationSet");
}

fn tag_parameter(tag: &str) -> Value {
    json!({"helm": {"parameters": [{"name": "tag", "value": tag}]}})
}

pub(crate) fn application(team: &Team<'_>, path: &str) -> Value {
    argocd::application(team.folder(path), &team.repository.url)
}

pub(crate) fn install_with_parent(team: &Team<'_>, child: &Value) {
    team.write_yaml(CHILD, child);
    let parent = Folder {
        name: &format!("{}-parent", team.name),
        path: "apps",
        namespace: Deployer::ArgoCd.namespace(),
    };
    team.install(&[argocd::application(parent, &team.repository.url)]);
}

fn install_in(team: &Team<'_>, project: Value) {
    team.client.create(&project).unwrap();
    team.write_deployment(MANIFEST);
    let mut application = application(team, "app");
    application["spec"]["project"] = project["metadata"]["name"].clone();
    team.install(&[application]);
}
