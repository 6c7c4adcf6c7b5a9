//! The plays beside Flux.

use regraft_testbed::Program;
use regraft_testbed::alongside::{Deployer, Folder, flux};
use regraft_testbed::fleet::list;
use serde_json::{Value, json};

use crate::team::{CRASHING, GOOD, HANGING, MANIFEST, Release, Team};
use crate::world::{self, Play};

const PLAYS: &[Play] = &[
    (
        "same-version",
        an_edit_that_flux_would_ignore_gets_a_proposal,
    ),
    (
        "health-wait",
        a_release_that_fails_its_health_check_is_reverted,
    ),
    ("inline-values", values_are_reverted_in_the_parent),
    ("values-from", values_are_reverted_in_their_config_map),
    ("chart-version", a_chart_version_is_reverted_in_the_parent),
    ("rolled-back", a_release_that_helm_rolled_back_is_reverted),
    (
        "rolled-back-early",
        a_rollback_by_helm_before_the_first_verification_gets_a_proposal,
    ),
    (
        "two-repositories",
        a_chart_is_reverted_in_its_own_repository,
    ),
    (
        "other-side",
        values_are_reverted_although_the_chart_is_elsewhere,
    ),
    ("siblings", a_good_update_in_the_same_commit_and_file_stays),
    ("suspended", a_suspended_kustomization_gets_a_proposal),
    ("source-suspended", a_suspended_source_gets_a_proposal),
    (
        "retries",
        a_release_that_helm_rolls_back_and_retries_is_reverted,
    ),
    (
        "retry-on-failure",
        a_release_that_helm_never_rolls_back_is_reverted,
    ),
    ("artifact", an_artifact_is_reverted_in_its_source),
    ("signed", required_signatures_get_a_proposal),
    ("depends-on", a_repair_waits_for_a_dependency),
];
/// The HelmRelease in the folder of its parent.
pub(crate) const CHILD: &str = "releases/service.yaml";
/// A repair queues behind Flux's wait for the bad release. The defaults are five minutes and more.
const TIMEOUT: &str = "30s";

#[test]
#[ignore = "needs Flux"]
fn a_newcomer_imports_and_gets_a_proposal() {
    crate::commands::play(Deployer::Flux);
}

#[test]
#[ignore = "needs Flux"]
fn lost_cluster_raises_the_replicas_of_the_other() {
    crate::lost_cluster::play(Deployer::Flux);
}

#[test]
#[ignore = "needs Flux"]
fn bad_releases_are_healed() {
    world::play(Deployer::Flux, &[PLAYS, crate::both::PLAYS].concat());
}

#[test]
#[ignore = "needs Flux"]
fn published_charts_hooks_and_operators_are_healed() {
    use crate::{causes, generators, published};
    world::play(
        Deployer::Flux,
        &[
            causes::PLAYS,
            causes::FLUX,
            published::PLAYS,
            published::FLUX,
            generators::FLUX,
        ]
        .concat(),
    );
}

/// `lastAppliedRevision` names the good commit all the time.
fn a_release_that_fails_its_health_check_is_reverted(team: &Team<'_>) {
    let mut kustomization = kustomization(team);
    kustomization["spec"]["wait"] = json!(true);
    kustomization["spec"]["timeout"] = json!(TIMEOUT);
    team.install(&[source(team), kustomization]);
    team.expect_revert(&team.release(MANIFEST, CRASHING));
}

fn values_are_reverted_in_the_parent(team: &Team<'_>) {
    revert_values(team, json!({}));
}

fn a_release_that_helm_rolls_back_and_retries_is_reverted(team: &Team<'_>) {
    let mut child = helm_release(team);
    child["spec"]["upgrade"] = json!({"remediation": {"retries": 3}});
    child["spec"]["values"] = json!({"tag": GOOD});
    install_with_parent(team, child);
    let release = team.release_before(CHILD, CRASHING, || {
        team.wait_for_object("HelmRelease", team.name, |release| {
            release["status"]["upgradeFailures"].as_u64() > Some(1)
        });
    });
    team.expect_revert(&release);
}

fn a_release_that_helm_never_rolls_back_is_reverted(team: &Team<'_>) {
    revert_values(team, json!({"strategy": {"name": "RetryOnFailure"}}));
}

fn revert_values(team: &Team<'_>, upgrade: Value) {
    let mut child = helm_release(team);
    child["spec"]["upgrade"] = upgrade;
    child["spec"]["values"] = json!({"tag": GOOD});
    install_with_parent(team, child);
    team.expect_revert(&team.release(CHILD, CRASHING));
}

/// helm-controller does not watch the ConfigMap, so the release and its repair each need a refresh of the HelmRelease.
fn values_are_reverted_in_their_config_map(team: &Team<'_>) {
    let (file, data) = (
        "releases/values.yaml",
        json!({"values.yaml": format!("tag: {GOOD}\n")}),
    );
    team.write_yaml(file, &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": team.name}, "data": data}));
    let mut child = helm_release(team);
    child["spec"]["valuesFrom"] = json!([{"kind": "ConfigMap", "name": team.name}]);
    install_with_parent(team, child);
    team.expect_verified();
    let release = Release::push(&team.repository, file, CRASHING);
    team.wait_for_object("ConfigMap", team.name, |values| values["data"] != data);
    team.client.refresh("HelmRelease", team.name).unwrap();
    team.wait_until_applied(CRASHING);
    team.expect_revert(&release);
}

fn a_chart_version_is_reverted_in_the_parent(team: &Team<'_>) {
    let charts = flux::helm_repository(team.name, &team.publish_charts());
    team.write_yaml("releases/charts.yaml", &charts);
    let mut child = flux::helm_release(team.folder(""), team.name);
    let source = json!({"kind": "HelmRepository", "name": team.name});
    child["spec"]["chart"]["spec"] =
        json!({"sourceRef": source, "chart": team.name, "version": GOOD});
    install_with_parent(team, child);
    team.expect_verified();
    let release = Release::push(&team.repository, CHILD, "2.0.0");
    team.wait_until_applied(CRASHING);
    team.expect_revert(&release);
}

/// No pod crashes, so only the HelmRelease shows that the commit is bad.
fn a_release_that_helm_rolled_back_is_reverted(team: &Team<'_>) {
    let mut child = helm_release(team);
    child["spec"]["values"] = json!({"tag": GOOD});
    child["spec"]["upgrade"] = json!({"remediation": {"remediateLastFailure": true}});
    install_with_parent(team, child);
    let release = team.release(CHILD, HANGING);
    team.wait("Helm rolls back", || {
        let events = team.client.names("Event", |event| {
            event["involvedObject"]["name"] == team.name && event["reason"] == "RollbackSucceeded"
        });
        events.unwrap().pop().ok_or("no event says so".to_owned())
    });
    team.wait_for_good_pods();
    team.expect_revert(&release);
    team.wait_for_object("HelmRelease", team.name, |release| {
        has(release, "Ready", "True")
    });
}

fn a_rollback_by_helm_before_the_first_verification_gets_a_proposal(team: &Team<'_>) {
    let mut child = helm_release(team);
    child["spec"]["values"] = json!({"tag": GOOD});
    child["spec"]["upgrade"] = json!({"remediation": {"remediateLastFailure": true}});
    install_with_parent(team, child);
    team.wait_for_object("HelmRelease", team.name, |release| {
        has(release, "Ready", "True")
    });
    team.expect_listed(team.name, |listed| {
        listed["health"] == "Healthy" && listed["sync"] == "Synced"
    });
    team.expect_proposed(&Release::push(&team.repository, CHILD, HANGING));
}

/// Returns the repository of the chart.
fn install_from_two_repositories(
    team: &Team<'_>,
    values: Value,
) -> regraft_testbed::alongside::Repository {
    let name = format!("{}-charts", team.name);
    let charts = team.world.site.add_repository(&name).unwrap();
    team.write_chart(&charts, GOOD);
    charts.publish("Add the chart").unwrap();
    team.write_yaml(
        "releases/charts.yaml",
        &flux::git_repository(&name, &charts.url),
    );
    let mut child = flux::helm_release(team.folder("chart"), &name);
    child["spec"]["values"] = values;
    install_with_parent(team, child);
    charts
}

fn values_are_reverted_although_the_chart_is_elsewhere(team: &Team<'_>) {
    install_from_two_repositories(team, json!({"tag": GOOD}));
    team.expect_revert(&team.release(CHILD, CRASHING));
}

fn a_good_update_in_the_same_commit_and_file_stays(team: &Team<'_>) {
    let sibling = format!("{}-other", team.name);
    let write = |tags: [&str; 2]| {
        let releases = [team.name, &sibling]
            .into_iter()
            .zip(tags)
            .map(|(name, tag)| {
                let mut release = helm_release(team);
                release["metadata"]["name"] = json!(name);
                release["spec"]["releaseName"] = json!(name);
                release["spec"]["targetNamespace"] = json!(name);
                release["spec"]["upgrade"] = json!({"timeout": TIMEOUT});
                release["spec"]["values"] = json!({"tag": tag});
                serde_saphyr::to_string(&release).unwrap()
            });
        let text = Vec::from_iter(releases).join("---\n");
        team.write(CHILD, &text);
        text
    };
    team.client.create_namespace(&sibling).unwrap();
    let repaired = write([GOOD, "1.1.0"]);
    write([GOOD, GOOD]);
    install_parent(team);
    team.expect_verified();
    write([CRASHING, "1.1.0"]);
    team.repository.publish("Update all images").unwrap();
    team.wait_until_applied(CRASHING);
    if !team.is_by_hand() {
        let incident = team.wait_for_incident("a repair", |_| false);
        assert_eq!(incident["outcome"]["kind"], "Verified", "{incident}");
        let now = team
            .repository
            .bare
            .git(["show", &format!("main:{CHILD}")])
            .unwrap();
        assert_eq!(now.trim(), repaired.trim());
    }
}

fn a_chart_is_reverted_in_its_own_repository(team: &Team<'_>) {
    let charts = install_from_two_repositories(team, json!({}));
    team.expect_verified();
    let release = Release::push(&charts, "chart/values.yaml", CRASHING);
    team.wait_until_applied(CRASHING);
    team.expect_revert(&release);
}

/// A later commit releases the bad values, so their revert has to raise the version.
fn an_edit_that_flux_would_ignore_gets_a_proposal(team: &Team<'_>) {
    let object = helm_release(team);
    team.write_chart(&team.repository, GOOD);
    team.install(&[source(team), object]);
    team.expect_verified();
    let mut release = Release::push(&team.repository, "chart/values.yaml", CRASHING);
    let person = &team.repository.person;
    person
        .replace("chart/Chart.yaml", "0.1.0", "0.2.0")
        .unwrap();
    release.head = team.repository.publish("Release the chart").unwrap();
    team.wait_until_applied(CRASHING);
    if team.is_by_hand() {
        return team.expect_proposal(&release);
    }
    let incident = team.wait_for_incident("a proposal", |_| false);
    assert_eq!(incident["phase"], "Proposed", "{incident}");
    assert!(
        incident.to_string().contains("reconcileStrategy"),
        "{incident}"
    );
    let [id, hash] =
        [&incident["id"], &incident["plan"]["diffHash"]].map(|text| text.as_str().unwrap());
    let regraft = team.world.regraft.as_ref().unwrap();
    regraft.regraft(&["approve", id, "--diff", hash]).unwrap();
    team.wait_until_applied(GOOD);
    let chart = team
        .repository
        .bare
        .file_at("main", "chart/Chart.yaml")
        .unwrap();
    assert!(chart.contains("0.2.1"), "{chart}");
}

fn a_suspended_kustomization_gets_a_proposal(team: &Team<'_>) {
    suspend_after_release(team, "Kustomization");
}

fn a_suspended_source_gets_a_proposal(team: &Team<'_>) {
    suspend_after_release(team, "GitRepository");
}

fn suspend_after_release(team: &Team<'_>, kind: &str) {
    team.install(&[source(team), kustomization(team)]);
    let release = team.release(MANIFEST, CRASHING);
    let suspend = json!({"spec": {"suspend": true}});
    team.client.merge(kind, team.name, &suspend).unwrap();
    team.expect_proposal(&release);
}

/// Alice signs her commits, and regraft has no key.
fn required_signatures_get_a_proposal(team: &Team<'_>) {
    let key = team.world.dir.path().join("alice").display().to_string();
    let generate = ["-q", "-t", "ed25519", "-N", "", "-f", &key];
    Program::new("ssh-keygen").args(generate).run().unwrap();
    for (setting, value) in [
        ("gpg.format", "ssh"),
        ("user.signingKey", &key),
        ("commit.gpgSign", "true"),
    ] {
        team.repository
            .person
            .git(["config", setting, value])
            .unwrap();
    }
    let keys = json!({"alice.sshpub": std::fs::read_to_string(format!("{key}.pub")).unwrap()});
    let secret = json!({"kind": "Secret", "metadata": {"name": "signers"}, "stringData": keys});
    let mut source = source(team);
    source["spec"]["verify"] = json!({"secretRef": {"name": "signers"}});
    team.install(&[secret, source, kustomization(team)]);
    team.wait_for_object("GitRepository", team.name, |source| {
        has(source, "SourceVerified", "True")
    });
    team.expect_proposal(&team.release(MANIFEST, CRASHING));
}

/// Somebody points the dependency at a folder that does not exist, and later corrects that.
fn a_repair_waits_for_a_dependency(team: &Team<'_>) {
    let name = &format!("{}-database", team.name);
    let move_to = |path: &str, ready: &str| {
        team.client
            .merge("Kustomization", name, &json!({"spec": {"path": path}}))
            .unwrap();
        team.wait_for_object("Kustomization", name, |database| {
            has(database, "Ready", ready)
        });
    };
    let settings =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "database"}});
    team.write_yaml("database/settings.yaml", &settings);
    let database = flux::kustomization(
        Folder {
            name,
            ..team.folder("database")
        },
        team.name,
    );
    let mut kustomization = kustomization(team);
    kustomization["spec"]["dependsOn"] = json!([{"name": name}]);
    team.install(&[source(team), database, kustomization]);
    let release = team.release(MANIFEST, CRASHING);
    move_to("./elsewhere", "False");
    team.expect_wait_for(name);
    move_to("./database", "True");
    team.expect_revert(&release);
}

fn an_artifact_is_reverted_in_its_source(team: &Team<'_>) {
    let (file, registry) = ("artifact/deployment.yaml", &team.world.charts);
    let run_pipeline = || {
        let head = team.repository.bare.head().unwrap();
        let text = team
            .repository
            .bare
            .git(["show", &format!("{head}:{file}")])
            .unwrap();
        let annotations = json!({
            "org.opencontainers.image.source": team.repository.url,
            "org.opencontainers.image.revision": format!("main@sha1:{head}"),
        });
        registry
            .push_artifact(team.name, &[("deployment.yaml", &text)], &annotations)
            .unwrap();
        team.client.refresh("OCIRepository", team.name).unwrap();
    };
    team.write_deployment(file);
    let mut kustomization = flux::kustomization(team.folder(team.name), team.name);
    kustomization["spec"]["sourceRef"]["kind"] = json!("OCIRepository");
    let url = format!("{}/{}", registry.oci_url(), team.name);
    team.install(&[flux::oci_repository(team.name, &url), kustomization]);
    run_pipeline();
    team.expect_verified();
    let release = Release::push(&team.repository, file, CRASHING);
    run_pipeline();
    team.wait_until_applied(CRASHING);
    if !team.is_by_hand() {
        team.expect_wait_for("only after a pipeline publishes");
        run_pipeline();
        team.expect_revert(&release);
    }
}

fn source(team: &Team<'_>) -> Value {
    flux::git_repository(team.name, &team.repository.url)
}

/// Also writes its folder.
fn kustomization(team: &Team<'_>) -> Value {
    team.write_deployment(MANIFEST);
    flux::kustomization(team.folder("app"), team.name)
}

/// Also writes its chart. With Flux's default strategy, a commit makes no new version of that chart.
fn helm_release(team: &Team<'_>) -> Value {
    team.write_chart(&team.repository, "latest");
    let mut release = flux::helm_release(team.folder("chart"), team.name);
    release["spec"]["chart"]["spec"]["reconcileStrategy"] = json!("ChartVersion");
    release
}

pub(crate) fn install_with_parent(team: &Team<'_>, mut child: Value) {
    child["spec"]["upgrade"]["timeout"] = json!(TIMEOUT);
    team.write_yaml(CHILD, &child);
    install_parent(team);
}

pub(crate) fn install_parent(team: &Team<'_>) {
    let parent = Folder {
        name: &format!("{}-parent", team.name),
        path: "releases",
        namespace: Deployer::Flux.namespace(),
    };
    team.install(&[source(team), flux::kustomization(parent, team.name)]);
}

fn has(object: &Value, condition: &str, status: &str) -> bool {
    let mut conditions = list(&object["status"]["conditions"]);
    conditions.any(|found| found["type"] == condition && found["status"] == status)
}
