//! Fields that the plays with real controllers do not reach.

use super::*;
use regraft_model::apply::ClusterEvent;
use regraft_model::deployer::{ObstacleKind, Side};
use regraft_model::{Seconds, Timestamp};

const A: &str = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const B: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";
const URL: &str = "https://git.example.com/team/fleet";

/// Its status has only the fields that the watch keeps.
fn object(kind: &kinds::Kind, name: &str, spec: Value, mut status: Value) -> Object {
    let version = format!("{}/v1", kind.group);
    trim(&mut status, "status", kind);
    Object(
        json!({"apiVersion": version, "kind": kind.kind, "metadata": {"namespace": "ops", "name": name}, "spec": spec, "status": status}),
    )
}

fn trim(value: &mut Value, path: &str, kind: &kinds::Kind) {
    match value {
        _ if kind.fields.contains(&path) => {}
        Value::Array(items) => items.iter_mut().for_each(|item| trim(item, path, kind)),
        Value::Object(fields) => fields.retain(|name, field| {
            let path = format!("{path}.{name}");
            trim(field, &path, kind);
            let is_kept = |kept: &&str| format!("{kept}.").starts_with(&format!("{path}."));
            kind.fields.iter().any(is_kept)
        }),
        _ => {}
    }
}

/// A hub, and the unit of its first object.
fn hub(objects: &[Object]) -> (Hub, Unit) {
    let mut hub = Hub::default();
    for object in objects {
        hub.observe(ClusterEvent::Seen(object.clone()));
    }
    (hub, Unit::of(&objects[0]).unwrap())
}

fn place(objects: &[Object], side: Side) -> Option<Place> {
    let (hub, unit) = hub(objects);
    hub.places(&unit).remove(&side)
}

fn repository(name: &str, reference: Value) -> Object {
    let status = json!({"artifact": {"revision": format!("main@sha1:{B}")}});
    object(
        &kinds::GIT_REPOSITORY,
        name,
        json!({"url": URL, "ref": reference}),
        status,
    )
}

fn kustomization(name: &str, source: &str, (status, reason): (&str, &str)) -> Object {
    let status = json!({"lastAppliedRevision": format!("main@sha1:{A}"), "lastAttemptedRevision": format!("main@sha1:{B}"),
        "conditions": [{"type": "Ready", "status": status, "reason": reason}]});
    object(
        &kinds::KUSTOMIZATION,
        name,
        json!({"path": format!("./{name}"), "sourceRef": {"kind": source, "name": name}}),
        status,
    )
}

#[test]
fn flux_runs_the_attempted_revision_only_if_it_has_written() {
    for (reason, running) in [
        ("HealthCheckFailed", Running::At(B.into())),
        ("PruneFailed", Running::At(B.into())),
        ("BuildFailed", Running::AsBefore(Some(A.into()))),
        ("DependencyNotReady", Running::AsBefore(Some(A.into()))),
    ] {
        let objects = [
            kustomization("web", "GitRepository", ("False", reason)),
            repository("web", json!({"branch": "main"})),
        ];
        assert_eq!(
            place(&objects, Side::Source).unwrap().running,
            running,
            "{reason}"
        );
    }
}

#[test]
fn a_pinned_tag_is_reverted_in_the_parent() {
    let mut parent = kustomization("root", "GitRepository", ("True", ""));
    parent.0["status"]["inventory"] =
        json!({"entries": [{"id": "ops_web_kustomize.toolkit.fluxcd.io_Kustomization"}]});
    let objects = [
        kustomization("web", "GitRepository", ("True", "")),
        repository("web", json!({"branch": "main", "tag": "v1"})),
        parent,
        repository("root", json!({})),
    ];
    assert_eq!(place(&objects, Side::Source), None);
    let found = place(&objects, Side::Definition).unwrap();
    assert_eq!(found.origin.reference, "master");
    assert_eq!(found.recipe.parent.paths, ["root"]);
    let (hub, unit) = hub(&objects);
    let recipe = hub.recipe(&unit, Side::Definition).unwrap();
    assert!(recipe.is_defined_in_git());
    let definition = crate::definition::Definition::live(&recipe.lineage[0], &recipe.origin);
    assert_eq!(definition.references(), [objects[1].key()]);
}

#[test]
fn artifacts_lead_to_the_commit_that_they_were_made_from() {
    let metadata = json!({"org.opencontainers.image.source": URL, "org.opencontainers.image.revision": format!("main/{A}")});
    let image = object(
        &kinds::OCI_REPOSITORY,
        "web",
        json!({"ref": {"tag": "latest"}}),
        json!({"artifact": {"metadata": metadata}}),
    );
    let found = place(
        &[kustomization("web", "OCIRepository", ("True", "")), image],
        Side::Source,
    )
    .unwrap();
    assert_eq!(
        (found.origin, found.running),
        (Origin::new(URL, "main"), Running::At(A.into()))
    );

    let generator = json!({"sources": [{"alias": "git", "kind": "GitRepository", "name": "all"}],
        "artifacts": [{"name": "web", "copy": [{"from": "@git/apps/web/**", "to": "@artifact/"}]}]});
    let objects = [
        kustomization("web", "ExternalArtifact", ("True", "")),
        object(
            &kinds::EXTERNAL_ARTIFACT,
            "web",
            json!({"sourceRef": {"name": "split"}}),
            Value::Null,
        ),
        object(&kinds::ARTIFACT_GENERATOR, "split", generator, Value::Null),
        repository("all", json!({"name": "refs/heads/main"})),
    ];
    // The Kustomization builds `./web` of the artifact.
    assert_eq!(
        place(&objects, Side::Source).unwrap().recipe.source.paths,
        ["apps/web/web", "apps/web"]
    );
}

#[test]
fn a_hydrated_application_runs_its_dry_commit() {
    let spec = json!({"sourceHydrator": {"drySource": {"repoURL": URL, "path": "web", "targetRevision": "HEAD"}}});
    let running = |synced: &str| {
        let status = json!({"sync": {"status": "Synced", "revision": synced}, "sourceHydrator": {"lastSuccessfulOperation": {"drySHA": A, "hydratedSHA": B}}});
        place(
            &[object(&kinds::APPLICATION, "web", spec.clone(), status)],
            Side::Source,
        )
        .unwrap()
        .running
    };
    assert_eq!(running(B), Running::At(A.into()));
    assert_eq!(running(&"c".repeat(40)), Running::AsBefore(None));
}

#[test]
fn a_packaged_chart_follows_the_repository_of_its_values() {
    let spec = json!({"sources": [
        {"repoURL": "https://charts.example.com", "chart": "web", "targetRevision": "1.2.0", "helm": {"valueFiles": ["$values/web/prod.yaml"]}},
        {"repoURL": URL, "ref": "values"}]});
    let status = json!({"sync": {"status": "Synced", "revisions": ["1.2.0", A]}});
    let found = place(
        &[object(&kinds::APPLICATION, "web", spec, status)],
        Side::Source,
    )
    .unwrap();
    assert_eq!(found.running, Running::At(A.into()));
    assert_eq!(found.recipe.source.paths, ["web/prod.yaml"]);
}

#[test]
fn the_version_from_a_range_stays_known_while_the_next_sync_begins() {
    let source =
        json!({"repoURL": "https://charts.example.com", "chart": "web", "targetRevision": "1.x"});
    let history = ["1.0.0", "1.1.0"].map(|version| json!({"revision": version, "source": source}));
    let status = json!({"operationState": {"phase": "Running"}, "history": history});
    let (_, unit) = hub(&[object(
        &kinds::APPLICATION,
        "web",
        json!({"source": source}),
        status,
    )]);
    assert_eq!(unit.chosen_version(), Some("1.1.0"));
}

#[test]
fn a_sync_is_terminated_only_with_a_revision_and_without_a_running_hook() {
    let may_end = |result: Value| {
        let status = json!({"operationState": {"phase": "Running", "syncResult": result}});
        hub(&[object(&kinds::APPLICATION, "web", json!({}), status)])
            .1
            .terminate()
            .is_some()
    };
    assert!(may_end(
        json!({"revision": A, "resources": [{"hookPhase": "Running"}]})
    ));
    assert!(!may_end(
        json!({"revision": A, "resources": [{"hookType": "PreSync", "hookPhase": "Running"}]})
    ));
    assert!(!may_end(Value::Null));
}

#[test]
fn an_upgrade_waits_for_its_own_timeout_and_names_the_feature_gate() {
    let began = "2026-01-01T00:00:00Z";
    for (spec, timeout_s) in [
        (json!({}), 300),
        (json!({"timeout": "2m", "install": {"timeout": "10s"}}), 120),
        (json!({"timeout": "2m", "upgrade": {"timeout": "1m"}}), 60),
    ] {
        let ready = json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": began});
        let status = json!({"history": [{}], "conditions": [ready]});
        let (hub, unit) = hub(&[object(&kinds::HELM_RELEASE, "web", spec, status)]);
        let found = hub.obstacle(&unit, Signing::Signs, Timestamp(0)).unwrap();
        let until = Timestamp::parse_rfc3339(began)
            .unwrap()
            .plus(Seconds(timeout_s));
        assert_eq!(found.until, Some(until));
        assert!(found.message.contains("CancelHealthCheckOnNewRevision"));
    }
}

#[test]
fn a_sync_that_ended_without_a_result_asks_for_a_new_one() {
    let spec = json!({"syncPolicy": {"automated": {}}});
    let status = json!({"operationState": {"phase": "Error"}});
    let (hub, unit) = hub(&[object(&kinds::APPLICATION, "web", spec, status)]);
    let found = hub.obstacle(&unit, Signing::Signs, Timestamp(0)).unwrap();
    assert!(found.message.contains("ended without a result"), "{found}");
}

#[test]
fn kargo_outranks_manual_sync_and_names_the_previous_freight() {
    let mut application = object(&kinds::APPLICATION, "web", json!({}), Value::Null);
    application.0["metadata"]["annotations"] =
        json!({"kargo.akuity.io/authorized-stage": "ops:prod"});
    let history = ["bad", "good"].map(|name| json!({"items": {"Warehouse/web": {"name": name}}}));
    let (hub, unit) = hub(&[
        application,
        object(
            &kinds::STAGE,
            "prod",
            Value::Null,
            json!({"freightHistory": history}),
        ),
    ]);
    let found = hub.obstacle(&unit, Signing::Signs, Timestamp(0)).unwrap();
    assert_eq!(found.kind, ObstacleKind::HandsOff);
    assert!(
        found.message.ends_with("--stage prod --freight good`"),
        "{found}"
    );
}

#[test]
fn credentials_stay_below_their_prefix() {
    let check = |url: &str, expected: Option<&str>| {
        assert_eq!(
            url::below("https://git.example.com/team", url).as_deref(),
            expected,
            "{url}"
        )
    };
    check("git@git.example.com:team/fleet", Some(URL));
    check("ssh://git@Git.Example.com:2222/Team/fleet/", Some(URL));
    check(
        "https://bot:secret@git.example.com/team/fleet?token=secret",
        Some(URL),
    );
    check("https://git.example.com/team-b/fleet", None);
    check("https://git.example.com/team/../other/fleet", None);
    check("https://git.example.com/team/%2e%2e/fleet", None);
    check("https://git.example.com@other.example.com/team/fleet", None);
}

#[test]
fn a_taken_or_long_name_gets_a_suffix() {
    let name = |unit: &str, taken: &[&str]| {
        application_name(&kinds::HELM_RELEASE.key("shop", unit), None, |name| {
            taken.contains(&name.as_str())
        })
        .0
    };
    assert_eq!(name("web.v2", &[]), "web-v2");
    assert_eq!(name("web", &["web"]), "web-shop");
    let [one, other] = [70, 71].map(|length| name(&"a".repeat(length), &[]));
    assert!(one != other && one.len() == 63, "{one} {other}");
}

#[test]
fn annotations_count_only_if_the_configuration_allows_them() {
    use regraft_model::Mode;
    let mode = |heeds_annotations, wish: &str| {
        let mut application = object(&kinds::APPLICATION, "shop-web", json!({}), Value::Null);
        application.0["metadata"]["annotations"] = json!({"regraft.dev/mode": wish});
        let rule = |name: &str, mode| Rule {
            names: vec![name.to_owned()],
            mode: Some(mode),
            ..Rule::default()
        };
        let settings = Settings {
            heeds_annotations,
            rules: vec![rule("shop", Mode::Auto), rule("*-web", Mode::Propose)],
            ..Settings::default()
        };
        let unit = Unit::of(&application).unwrap();
        settings
            .healing(&unit, settings.rule(&Hub::default(), &unit, "east"))
            .ok()
            .map(|(mode, _)| mode)
    };
    assert_eq!(mode(false, "auto"), Some(Mode::Propose));
    assert_eq!(mode(true, "auto"), Some(Mode::Auto));
    assert_eq!(mode(true, "automatic"), None);
}

#[test]
fn a_child_is_unchanged_only_once_its_parent_has_applied_the_same_commit() {
    let synced = |name, revision, at| {
        let spec = json!({"source": {"repoURL": URL, "path": name}});
        let status = json!({"sync": {"status": "Synced", "revision": revision}, "operationState": {"finishedAt": at}});
        object(&kinds::APPLICATION, name, spec, status)
    };
    let (early, late) = ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z");
    for (revision, expected) in [(A, None), (B, Timestamp::parse_rfc3339(late))] {
        let mut parent = synced("root", revision, late);
        parent.0["status"]["resources"] = json!([{"group": "argoproj.io", "kind": "Application", "namespace": "ops", "name": "web"}]);
        let (hub, child) = hub(&[synced("web", B, early), parent]);
        assert_eq!(hub.unchanged_since(&child), expected);
    }
}

#[test]
fn the_child_of_a_preview_gets_only_a_rule_for_previews() {
    let settings = Settings {
        rules: vec![
            Rule::default(),
            Rule {
                previews: true,
                ..Rule::default()
            },
        ],
        ..Settings::default()
    };
    for (generator, is_preview) in [("pullRequest", true), ("git", false)] {
        let merge = json!({"merge": {"generators": [{generator: {}}]}});
        let spec = json!({"generators": [{"matrix": {"generators": [merge]}}]});
        let status = json!({"resources": [{"group": "argoproj.io", "kind": "Application", "namespace": "ops", "name": "web"}]});
        let mut parent = object(&kinds::APPLICATION, "root", json!({}), status);
        parent.0["metadata"]["ownerReferences"] =
            json!([{"kind": "ApplicationSet", "name": "all", "uid": "1", "controller": true}]);
        let (hub, unit) = hub(&[
            object(&kinds::APPLICATION, "web", json!({}), Value::Null),
            parent,
            object(&kinds::APPLICATION_SET, "all", spec, Value::Null),
        ]);
        assert_eq!(
            settings.rule(&hub, &unit, "east").unwrap().previews,
            is_preview
        );
    }
}

#[test]
fn a_resource_set_makes_previews_only_from_a_provider_of_pull_requests() {
    let selector = |team: &str| json!({"selector": {"matchLabels": {"team": team}}});
    for (input, kind, expected) in [
        (json!({"name": "open"}), "GitHubPullRequest", true),
        (json!({"name": "open"}), "GitHubBranch", false),
        (selector("shop"), "GitLabMergeRequest", true),
        (selector("cart"), "GitLabMergeRequest", false),
        (
            json!({"selector": {"matchExpressions": [{"key": "team", "operator": "Exists"}]}}),
            "GitHubPullRequest",
            true,
        ),
    ] {
        let mut web = kustomization("web", "GitRepository", ("True", ""));
        web.0["metadata"]["labels"] = json!({"resourceset.fluxcd.controlplane.io/name": "all", "resourceset.fluxcd.controlplane.io/namespace": "ops"});
        let mut provider = object(
            &kinds::INPUT_PROVIDER,
            "open",
            json!({"type": kind}),
            Value::Null,
        );
        provider.0["metadata"]["labels"] = json!({"team": "shop"});
        let set = object(
            &kinds::RESOURCE_SET,
            "all",
            json!({"inputsFrom": [input]}),
            Value::Null,
        );
        let (hub, unit) = hub(&[web, provider, set]);
        assert_eq!(hub.is_preview(&unit), expected, "{input} {kind}");
    }
}

#[test]
fn without_pruning_a_commit_that_only_deletes_runs_without_a_sync() {
    for (prune, other, runs) in [
        (false, "Synced", B),
        (false, "OutOfSync", A),
        (true, "Synced", A),
    ] {
        let spec = json!({"syncPolicy": {"automated": {"prune": prune}}});
        let status = json!({"sync": {"status": "OutOfSync", "revision": B},
            "operationState": {"phase": "Succeeded", "syncResult": {"revision": A}},
            "resources": [{"status": other}, {"status": "OutOfSync", "requiresPruning": true}]});
        let (_, unit) = hub(&[object(&kinds::APPLICATION, "web", spec, status)]);
        assert_eq!(unit.commit(), Some(runs.into()), "{prune} {other}");
    }
}

#[test]
fn by_default_only_the_files_of_a_chart_need_a_new_version() {
    for (strategy, file, expected) in [
        (None, "chart/values.yaml", true),
        (None, "prod.yaml", true),
        (None, "release.yaml", false),
        (Some("Revision"), "chart/values.yaml", false),
    ] {
        let chart = json!({"chart": "./chart", "valuesFiles": ["prod.yaml"], "reconcileStrategy": strategy,
            "sourceRef": {"kind": "GitRepository", "name": "web"}});
        let release = object(
            &kinds::HELM_RELEASE,
            "web",
            json!({"chart": {"spec": chart}}),
            Value::Null,
        );
        let found = place(&[release, repository("web", json!({}))], Side::Source).unwrap();
        assert_eq!(found.recipe.needs_new_version(file), expected, "{file}");
    }
}

/// The paths of a unit whose artifact is `web-prod`, and its build. The generator found the folder `apps/web/envs/prod`.
fn generated(unit: Object, copies: Value) -> (Vec<String>, Result<definition::Part, String>) {
    let generator = json!({"sources": [{"alias": "git", "kind": "GitRepository", "name": "all"}],
        "pathPattern": "@git/apps/{app}/envs/{env}", "artifacts": [{"name": "{app}-{env}", "copy": copies}]});
    let reference = json!({"sourceRef": {"name": "split"}});
    let mut artifact = object(
        &kinds::EXTERNAL_ARTIFACT,
        "web-prod",
        reference,
        Value::Null,
    );
    assert!(kinds::EXTERNAL_ARTIFACT.fields.contains(&"metadata.labels"));
    artifact.0["metadata"]["labels"] = json!({"app": "web", "env": "prod"});
    let (hub, unit) = hub(&[
        unit,
        artifact,
        object(&kinds::ARTIFACT_GENERATOR, "split", generator, Value::Null),
        repository("all", json!({"branch": "main"})),
    ]);
    let recipe = hub.recipe(&unit, Side::Source).unwrap();
    let parts = definition::Definition::live(&recipe.lineage[0], &recipe.origin).parts(&|_| None);
    (recipe.source.paths, parts.map(|mut parts| parts.remove(0)))
}

#[test]
fn each_form_of_a_copy_leads_to_the_folder_that_flux_builds() {
    for (from, to, path) in [
        ("@git/apps/{app}/envs/{env}/**", "@artifact/", "./"),
        ("@git/apps/{app}/envs/{env}/", "@artifact/", "./prod"),
        ("@git/apps/{app}/envs/{env}/", "@artifact/", "./"),
        ("@git/apps/{app}", "@artifact/all/", "./all/web/envs/prod"),
        (
            "@git/apps/{app}/envs/{env}/*.yaml",
            "@artifact/",
            "./apps/web/envs/prod",
        ),
    ] {
        let spec =
            json!({"path": path, "sourceRef": {"kind": "ExternalArtifact", "name": "web-prod"}});
        let unit = object(&kinds::KUSTOMIZATION, "web", spec, Value::Null);
        let (_, part) = generated(unit, json!([{"from": from, "to": to}]));
        assert_eq!(part.unwrap().path, "apps/web/envs/prod", "{from} {path}");
    }
}

#[test]
fn files_that_a_generator_copies_over_a_chart_are_among_its_inputs() {
    let values = "apps/web/envs/prod/values.yaml";
    let with = |to: &str, strategy: &str| {
        let spec = json!({"chartRef": {"kind": "ExternalArtifact", "name": "web-prod"}});
        let copies = json!([{"from": "@git/charts/{app}/", "to": "@artifact/"},
            {"from": "@git/apps/{app}/envs/{env}/values.yaml", "to": to, "strategy": strategy}]);
        let unit = object(&kinds::HELM_RELEASE, "web", spec, Value::Null);
        generated(unit, copies)
    };
    for (strategy, replaces_defaults) in [("Merge", false), ("Overwrite", true)] {
        let part = with("@artifact/web/values.yaml", strategy).1.unwrap();
        assert_eq!(part.path, "charts/web");
        assert_eq!(part.options.helm.values_files, [format!("/{values}")]);
        let options = json!(part.options.deployer);
        assert_eq!(options["replacesDefaults"] == true, replaces_defaults);
    }
    // No build has such a file, so a stand-in follows both paths.
    let (paths, part) = with("@artifact/web/files/", "Overwrite");
    assert_eq!(paths, ["charts/web", values]);
    assert!(part.unwrap_err().contains("ArtifactGenerator"));
}

#[test]
fn a_promoted_commit_names_the_file_with_its_dry_commit() {
    let spec = json!({"sourceHydrator": {"drySource": {"repoURL": URL, "path": "web"},
        "syncSource": {"targetBranch": "prod", "path": "out/web"}, "hydrateTo": {"targetBranch": "next"}}});
    let promotion = |synced: &str| {
        let status = json!({"sync": {"status": "Synced", "revision": synced},
            "sourceHydrator": {"lastSuccessfulOperation": {"drySHA": A, "hydratedSHA": B}}});
        let (_, unit) = hub(&[object(&kinds::APPLICATION, "web", spec.clone(), status)]);
        unit.promotion().cloned()
    };
    let merge = "c".repeat(40);
    let expected = Promotion {
        commit: merge.as_str().into(),
        branch: "prod".to_owned(),
        metadata: "out/web/hydrator.metadata".to_owned(),
        is_elsewhere: false,
    };
    assert_eq!((promotion(B), promotion(&merge)), (None, Some(expected)));
    let dry_commit =
        |sha: &str| Promotion::dry_commit(json!({"drySha": sha}).to_string().as_bytes());
    assert_eq!((dry_commit(A), dry_commit("main")), (Some(A.into()), None));
}

#[test]
fn an_application_that_cannot_be_rendered_keeps_its_workloads() {
    let application = |sync: &str, resources: &[(&str, bool)]| {
        let resources = Vec::from_iter(resources.iter().map(|(name, is_pruned)| {
            json!({"group": "apps", "kind": "Deployment", "namespace": "shop", "name": name, "requiresPruning": is_pruned})
        }));
        let status = json!({"sync": {"status": sync}, "resources": resources});
        let spec = json!({"source": {"repoURL": URL}});
        object(&kinds::APPLICATION, "web", spec, status)
    };
    let names = |states: &[Object]| {
        let (hub, unit) = hub(states);
        let inventory = hub.unit(&unit.key).unwrap().inventory();
        Vec::from_iter(inventory.iter().map(|key| key.name.clone()))
    };
    let compared = application("OutOfSync", &[("web", false), ("old", true)]);
    let broken = application("Unknown", &[("web", true), ("old", true)]);
    assert_eq!(names(&[compared.clone(), broken.clone()]), ["web"]);
    assert_eq!(names(&[compared, application("Unknown", &[])]), ["web"]);
    // A member that starts now cannot tell the leftover from the rest.
    assert_eq!(names(&[broken]), ["web", "old"]);
}

#[test]
fn manifests_in_an_oci_artifact_are_a_named_limit_and_no_chart() {
    for (kind, is_chart) in [("Helm", true), ("Directory", false), ("Kustomize", false)] {
        let spec = json!({"sources": [{"repoURL": URL, "path": "web"},
            {"repoURL": "oci://r.example.com/team/web", "targetRevision": "1.0.0", "path": "."}]});
        let status = json!({"sourceTypes": ["Directory", kind]});
        let (hub, unit) = hub(&[object(&kinds::APPLICATION, "web", spec, status)]);
        let recipe = hub.recipe(&unit, Side::Source).unwrap();
        let definition = definition::Definition::live(&recipe.lineage[0], &recipe.origin);
        let refusal = definition.parts(&|_| None).err();
        assert_eq!(refusal.as_deref(), unit.limit(), "{kind}");
        assert_eq!(refusal.is_none(), is_chart, "{kind}");
    }
}
