//! The life of a release that Helm itself installed: regraft takes it over, upgrades it, rolls it back, and keeps it through a
//! rename.

use crate::{APPLY_BOUND, CLUSTER, REPAIR_BOUND, SETTLE_BOUND, folder_with};
use regraft_testbed::{Author, Binary, Fleet, FleetOptions, wait};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

const CONFIGURATION: &str = ".regraft/fleet.yaml";
const FLEET: &str = "
apiVersion: regraft.dev/v1alpha1
kind: Cluster
metadata: {name: eu-west}
---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: {name: default}
spec: {confirmFor: 2s, verifyFor: 2s, cooldown: 0s}
";
const APPLICATION: &str = "---
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {name: store}
spec: {path: chart, clusters: [eu-west], mode: auto, prune: true, helm: {releaseName: other-name}}
";
const VALUES: &str = "chart/values.yaml";
const WEB: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
      annotations:
        release: "{{ .Release.IsUpgrade }} {{ .Release.Revision }}"
        time: "{{ if ne .Values.tag "1" }}{{ now | unixEpoch }}{{ end }}"
        version: {{ .Capabilities.KubeVersion.Version }}
        apis: {{ .Capabilities.APIVersions | sortAlpha | toJson | sha256sum | quote }}
    spec:
      containers: [{name: main, image: "registry.example/web:{{ .Values.tag }}"}]
"#;
const HOOKS: &str = r#"
{{- range $name, $events := dict "seed" "post-install" "migrate" "pre-upgrade" }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: {{ $name }}, annotations: {helm.sh/hook: {{ $events }}}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: "registry.example/tools:1", args: [{{ quote $.Values.tag }}]}]
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: migrate
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded}
"#;
/// A hook that no build without a cluster has, and that cannot start.
const STUCK_HOOK: &str = r#"
{{- if .Release.IsUpgrade }}
apiVersion: batch/v1
kind: Job
metadata: {name: "check-{{ .Release.Revision }}", annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-weight: "-1"}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: "registry.example/tools:nopull"}]
{{- end }}
"#;

#[test]
fn a_release_of_helm_is_taken_over_upgraded_rolled_back_and_renamed() {
    let chart = "{apiVersion: v2, name: shop, version: 1.0.0}";
    let files = [
        (CONFIGURATION, FLEET),
        ("chart/Chart.yaml", chart),
        ("chart/templates/web.yaml", WEB),
        ("chart/templates/hooks.yaml", HOOKS),
        (VALUES, "tag: '1'\n"),
    ];
    let seed = folder_with("helm-seed", &files);
    let options = FleetOptions {
        clusters: &[CLUSTER],
        members: 1,
        repository: seed.path(),
    };
    let mut fleet = Fleet::start("helm", &options).unwrap();
    let person = fleet.git.work_clone(&Author::named("alice")).unwrap();
    helm(&mut fleet, "install", seed.path());
    helm(&mut fleet, "upgrade", seed.path());
    let of_helm = (pods(&mut fleet), runs(&mut fleet));

    let configuration = format!("{FLEET}{APPLICATION}");
    person.write(CONFIGURATION, &configuration).unwrap();
    person.publish("Take the shop over").unwrap();
    fleet.wait_verified(SETTLE_BOUND).unwrap();
    assert_eq!((pods(&mut fleet), runs(&mut fleet)), of_helm);

    person.write(VALUES, "tag: '2'\n").unwrap();
    person.publish("Release 2").unwrap();
    let upgraded = || match pods(&mut fleet) {
        pods if pods["metadata"]["annotations"]["release"] == "true 3" => Ok(pods),
        pods => Err(pods.to_string()),
    };
    let verified = wait::until("the upgrade arrives", APPLY_BOUND, upgraded).unwrap();
    fleet.wait_verified(SETTLE_BOUND).unwrap();
    let [seeded, migrated] = runs(&mut fleet);
    assert_eq!(seeded, of_helm.1[0]);
    assert_ne!(migrated, of_helm.1[1]);
    let account = "/api/v1/namespaces/default/serviceaccounts/migrate";
    assert!(fleet.cluster(CLUSTER).api().get(account).is_err());
    let released = (verified, [seeded, migrated]);

    person.write(VALUES, "tag: '3'\n").unwrap();
    person
        .write("chart/templates/check.yaml", STUCK_HOOK)
        .unwrap();
    person.publish("Release 3").unwrap();
    let incident = fleet.wait_ended("store", REPAIR_BOUND).unwrap();
    assert_eq!(incident["outcome"]["kind"], "Verified", "{incident:#}");
    assert_eq!((pods(&mut fleet), runs(&mut fleet)), released);

    person.pull().unwrap();
    person.replace(CONFIGURATION, "store", "outlet").unwrap();
    person.publish("Rename the shop").unwrap();
    let renamed = || match get(
        &mut fleet,
        "/apis/apps/v1/namespaces/default/deployments/web",
    ) {
        web if web["metadata"]["labels"].to_string().contains("outlet") => Ok(()),
        web => Err(web.to_string()),
    };
    wait::until("the outlet has the Deployment", APPLY_BOUND, renamed).unwrap();
    assert_eq!((pods(&mut fleet), runs(&mut fleet)), released);
}

fn helm(fleet: &mut Fleet, command: &str, folder: &Path) {
    let output = Command::new(Binary::Helm.path().unwrap())
        .env_clear()
        .env("HOME", fleet.dir())
        .env("KUBECONFIG", fleet.cluster(CLUSTER).kubeconfig())
        .args([command, "shop"])
        .arg(folder.join("chart"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

fn pods(fleet: &mut Fleet) -> Value {
    get(fleet, "/apis/apps/v1/namespaces/default/deployments/web")["spec"]["template"].take()
}

/// The UIDs of the install hook and the upgrade hook.
fn runs(fleet: &mut Fleet) -> [Value; 2] {
    ["seed", "migrate"].map(|name| {
        let path = format!("/apis/batch/v1/namespaces/default/jobs/{name}");
        get(fleet, &path)["metadata"]["uid"].take()
    })
}

fn get(fleet: &mut Fleet, path: &str) -> Value {
    fleet.cluster(CLUSTER).api().get(path).unwrap()
}
