//! Plays in which a commit is merged, and its pods do not run yet.

use regraft_testbed::alongside;
use serde_json::json;

use crate::argocd::application;
use crate::team::{CRASHING, GOOD, MANIFEST, Release, Team};
use crate::world::Play;

pub(crate) const ARGO_CD: &[Play] = &[
    (
        "parked",
        a_version_without_replicas_is_blamed_when_it_starts,
    ),
    (
        "unrendered",
        a_failed_build_names_its_cause_and_hides_no_crash,
    ),
    ("hydrate-to", a_promoted_commit_leads_to_its_dry_source),
];

fn a_version_without_replicas_is_blamed_when_it_starts(team: &Team<'_>) {
    let push = |message: &str, changes: &[(&str, &str)]| {
        for (old, new) in changes {
            team.repository.person.replace(MANIFEST, old, new).unwrap();
        }
        team.repository.publish(message).unwrap()
    };
    let expect_verified_at = |commit: String| {
        team.expect_listed(team.name, |listed| listed["verified"] == commit);
    };
    team.write_deployment(MANIFEST);
    team.write("app/kustomization.yaml", "resources: [deployment.yaml]\n");
    team.install_folder("app");
    team.expect_verified();
    if team.is_by_hand() {
        return;
    }
    expect_verified_at(push("Stop the service", &[("replicas: 1", "replicas: 0")]));
    expect_verified_at(push("Update the service", &[(GOOD, CRASHING)]));
    let history = team.regraft(&["history", team.name]);
    let update = history.lines().find(|line| line.contains(CRASHING));
    assert!(update.unwrap().contains("Pending"), "{history}");

    let renamed = ("name: main", "name: server");
    push(
        "Start the service",
        &[("replicas: 0", "replicas: 1"), renamed],
    );
    let incident = team.wait_for_incident("a repair", |_| false);
    assert_eq!(incident["outcome"]["kind"], "Verified", "{incident}");
    let good = alongside::deployment(team.name, GOOD);
    assert_eq!(team.read(MANIFEST).trim(), good.trim());
    team.wait_for_good_pods();
}

/// Argo CD passes kustomize a flag for each API of the cluster, and its error repeats them all before the cause.
fn a_failed_build_names_its_cause_and_hides_no_crash(team: &Team<'_>) {
    let (file, missing) = ("app/kustomization.yaml", "1.5.2");
    let options = json!({"data": {"kustomize.buildOptions": "--enable-helm"}});
    team.client
        .merge("ConfigMap", "argocd-cm", &options)
        .unwrap();
    let chart = json!({"name": team.name, "repo": team.publish_charts(), "version": GOOD, "releaseName": team.name,
        "valuesFile": "values.yaml"});
    // kustomize needs a file of values, and this chart has none.
    team.write_yaml("app/values.yaml", &json!({"unused": true}));
    team.write_yaml(file, &json!({"helmCharts": [chart]}));
    team.install_folder("app");
    team.expect_verified();
    Release::push(&team.repository, file, missing);
    team.wait_for_object("Application", team.name, |application| {
        application["status"]["sync"]["status"] == "Unknown"
    });
    if team.is_by_hand() {
        return;
    }
    team.wait("the description names the missing version", || {
        let description = team.regraft(&["describe", "application", team.name]);
        let names_cause = description.contains(missing) && description.contains("found");
        names_cause.then_some(()).ok_or(description)
    });
    let crash = format!(
        "annotate pods --all --namespace={} testbed.regraft.dev/fault=crash",
        team.name
    );
    team.world.site.plane.kubectl(crash.split(' ')).unwrap();
    team.expect_page(team.name);
}

/// Each promotion is a squash merge, so Argo CD syncs no commit that its hydrator has made.
fn a_promoted_commit_leads_to_its_dry_source(team: &Team<'_>) {
    let bare = &team.repository.bare;
    let promote = |tag: &str| {
        team.wait(&format!("Argo CD hydrates {tag}"), || {
            let manifest = bare.file_at("next", "service/manifest.yaml");
            let manifest = manifest.map_err(|error| error.to_string())?;
            let has_tag = manifest.contains(&alongside::image(team.name, tag));
            has_tag.then_some(()).ok_or(manifest)
        });
        let line =
            "-c user.name=Alice -c user.email=alice@example.com commit-tree next^{tree} -m Promote";
        let parent = bare.tip("production").ok();
        let parent = parent.iter().flat_map(|tip| ["-p", tip.as_str()]);
        let commit = bare.git(line.split(' ').chain(parent)).unwrap();
        bare.git(["update-ref", "refs/heads/production", commit.trim()])
            .unwrap();
        team.client.refresh("Application", team.name).unwrap();
    };
    team.write_chart(&team.repository, GOOD);
    let mut application = application(team, "chart");
    let spec = application["spec"].as_object_mut().unwrap();
    let dry = spec.remove("source").unwrap();
    application["spec"]["sourceHydrator"] = json!({"drySource": dry, "hydrateTo": {"targetBranch": "next"},
        "syncSource": {"targetBranch": "production", "path": "service"}});
    team.install(&[application]);
    promote(GOOD);
    team.expect_verified();
    let release = Release::push(&team.repository, "chart/values.yaml", CRASHING);
    promote(CRASHING);
    team.wait_until_applied(CRASHING);
    if team.is_by_hand() {
        return;
    }
    promote(GOOD);
    team.expect_revert(&release);
}
