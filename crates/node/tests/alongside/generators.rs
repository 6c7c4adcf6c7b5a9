//! Applications whose values an ApplicationSet or a ResourceSet fills in.

use regraft_testbed::alongside::{self, argocd};
use serde_json::{Value, json};

use crate::published::{expect_restored, expect_scaled, published};
use crate::team::{CRASHING, GOOD, Team};
use crate::world::Play;

pub(crate) const ARGO_CD: &[Play] = &[
    ("matrix", the_file_behind_a_templated_path_is_reverted),
    (
        "clusters",
        the_file_of_a_cluster_is_found_in_nested_generators,
    ),
];
pub(crate) const FLUX: &[Play] = &[
    (
        "scaled-set",
        a_release_of_a_resource_set_is_scaled_and_reverted,
    ),
    ("direct-set", a_workload_of_a_resource_set_is_reverted),
];

fn files(team: &Team<'_>, path: &str) -> Value {
    json!({"git": {"repoURL": team.repository.url, "revision": "HEAD", "files": [{"path": path}]}})
}

fn the_file_behind_a_templated_path_is_reverted(team: &Team<'_>) {
    let mut template = published(team, &json!({"image": {"tag": "{{ .tag | trim }}"}}));
    let name = json!("matrix{{ if ne .stage \"live\" }}-{{ .stage }}{{ end }}");
    (
        template["metadata"]["name"],
        template["spec"]["destination"]["namespace"],
    ) = (name.clone(), name);
    team.client.create_namespace("matrix-test").unwrap();
    for stage in ["test", "live"] {
        team.write_yaml(&format!("stages/{stage}/web.yaml"), &json!({"tag": GOOD}));
    }
    let stages = json!({"list": {"elements": [{"stage": "test"}, {"stage": "live"}]}});
    let matrix =
        json!({"matrix": {"generators": [stages, files(team, "stages/{{ .stage }}/web.yaml")]}});
    team.install_child(argocd::application_set(team.name, &matrix, &template));
    expect_restored(
        team,
        &Value::Null,
        "alice",
        &["stages/live/web.yaml"],
        (GOOD, CRASHING),
    );
}

/// Only Argo CD's Secrets name its clusters. The set has the older syntax, and is in no repository.
fn the_file_of_a_cluster_is_found_in_nested_generators(team: &Team<'_>) {
    let mut template = published(
        team,
        &json!({"image": {"tag": "{{web.tag}}"}, "store": "{{store}}"}),
    );
    template["spec"]["destination"] = json!({"name": "{{name}}", "namespace": team.name});
    for cluster in ["in-cluster", "retired"] {
        team.write(
            &format!("sites/{cluster}.json"),
            &format!("{:#}\n", json!({"web": {"tag": GOOD}, "store": "broken"})),
        );
    }
    let matrix =
        json!({"matrix": {"generators": [{"clusters": {}}, files(team, "sites/{{name}}.json")]}});
    let overrides = json!({"list": {"elements": [{"name": "in-cluster", "store": "disk"}]}});
    let merge = json!({"merge": {"mergeKeys": ["name"], "generators": [matrix, overrides]}});
    let mut set = argocd::application_set(team.name, &merge, &template);
    set["spec"]["goTemplate"] = json!(false);
    team.install(&[set]);
    expect_restored(
        team,
        &Value::Null,
        "alice",
        &["sites/in-cluster.json"],
        (GOOD, CRASHING),
    );
}

fn install_set(team: &Team<'_>, spec: &Value) -> &'static str {
    let set = json!({"apiVersion": "fluxcd.controlplane.io/v1", "kind": "ResourceSet", "metadata": {"name": team.name}, "spec": spec});
    team.write_yaml(crate::flux::CHILD, &set);
    crate::flux::install_parent(team);
    crate::flux::CHILD
}

fn a_release_of_a_resource_set_is_scaled_and_reverted(team: &Team<'_>) {
    let mut release = published(team, &json!({"store": "<< inputs.store | quote >>"}));
    release["metadata"] =
        json!({"name": "<< inputs.name >>", "namespace": "<< inputs.provider.namespace >>"});
    release["spec"]["upgrade"] = json!({"timeout": "30s"});
    let file = install_set(
        team,
        &json!({"inputs": [{"name": team.name, "store": "disk"}], "resources": [release]}),
    );
    expect_restored(
        team,
        &expect_scaled(team, file),
        "alice",
        &[file],
        ("disk", "broken"),
    );
}

fn a_workload_of_a_resource_set_is_reverted(team: &Team<'_>) {
    let (file, spec) = (
        "releases/provider.yaml",
        json!({"type": "Static", "defaultValues": {"tag": GOOD}}),
    );
    let provider = json!({"apiVersion": "fluxcd.controlplane.io/v1", "kind": "ResourceSetInputProvider", "metadata": {"name": team.name}, "spec": spec});
    team.write_yaml(file, &provider);
    let template = alongside::deployment(team.name, "<< inputs.tag >>").replacen(
        "metadata:",
        &format!("metadata:\n  namespace: {}", team.name),
        1,
    );
    install_set(
        team,
        &json!({"inputsFrom": [{"kind": provider["kind"], "name": team.name}], "resourcesTemplate": template}),
    );
    expect_restored(team, &Value::Null, "alice", &[file], (GOOD, CRASHING));
}
