//! The files and arguments that the chart gives to `regraft`.

use crate::helm::{AGENT, EVERYTHING, HUB, Release, VARIANTS, items, template};
use serde_json::{Value, json};
use std::process::{Command, Output};

/// The exit code when no member answers. A wrong file gives 2.
const NOBODY_ANSWERS: i32 = 4;

/// The real `regraft`, without this machine's environment.
pub(crate) fn regraft(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_regraft"));
    command.env_clear().args(arguments).output().unwrap()
}

#[test]
fn regraft_accepts_every_member_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("member.yaml");
    // The command must ask a socket that nobody has, and no real member on this machine.
    let socket = folder.path().join("admin.sock");
    let address = format!("--address=unix:{}", socket.display());
    let ask = |file: &str| {
        std::fs::write(&path, file).unwrap();
        regraft(&["status", "--config", path.to_str().unwrap(), &address])
    };
    assert_eq!(ask("member: {id: 1}").status.code(), Some(2));
    for values in VARIANTS {
        let release = Release::render(&["-f", values]);
        for file in release.member_files() {
            if file.contains("policyFile") {
                std::fs::write(
                    path.with_file_name("policies.yaml"),
                    release.file("policies.yaml"),
                )
                .unwrap();
            }
            let answer = ask(file);
            let complaint = String::from_utf8_lossy(&answer.stderr);
            let code = answer.status.code();
            assert_eq!(code, Some(NOBODY_ANSWERS), "{values}: {complaint}");
        }
    }
}

#[test]
fn regraft_knows_every_argument() {
    for values in [EVERYTHING, AGENT] {
        let release = Release::render(&["-f", values]);
        let container = &release.pod()["spec"]["containers"][0];
        let mut commands = vec![items(&container["args"])];
        let stop = items(&container["lifecycle"]["preStop"]["exec"]["command"]);
        commands.extend(stop.get(1..));
        for command in commands {
            let words = command.iter().map(|word| word.as_str().unwrap());
            // The parser stops at the first word that it does not know, before it reaches `--help`.
            let words: Vec<&str> = words.chain(["--help"]).collect();
            assert!(regraft(&words).status.success(), "{words:?}");
        }
    }
}

#[test]
fn the_pod_mounts_every_path_that_its_files_and_arguments_name() {
    for values in VARIANTS {
        let release = Release::render(&["-f", values]);
        let container = &release.pod()["spec"]["containers"][0];
        let mounts = items(&container["volumeMounts"]);
        assert!(mounts.iter().all(|it| it["subPath"].is_null()), "{values}");
        let arguments = items(&container["args"]).iter();
        let mut texts = release.member_files();
        texts.extend(arguments.map(|it| it.as_str().unwrap()));
        let words = texts.iter().flat_map(|text| text.split([' ', '\n', '=']));
        for path in words.filter(|word| word.starts_with('/')) {
            let holds = |mount: &Value| {
                std::path::Path::new(path).starts_with(mount["mountPath"].as_str().unwrap())
            };
            let is_mounted_by_kubelet = path
                .starts_with("/var/run/secrets/kubernetes.io/serviceaccount/")
                && release.pod()["spec"]["automountServiceAccountToken"] == true;
            assert!(
                is_mounted_by_kubelet || mounts.iter().any(holds),
                "{values}: {path}"
            );
        }
    }
}

#[test]
fn credentials_have_the_keys_of_flux() {
    let release = Release::render(&["-f", EVERYTHING]);
    let file: Value = serde_saphyr::from_str(release.member_files()[0]).unwrap();
    let all = items(&file["repositories"]).iter();
    let credentials: Value = all.map(|it| it["credentials"].clone()).collect();
    let (key, hosts) = ("/secrets/c/identity", "/secrets/c/known_hosts");
    let expected = json!([
        {"username": "bot", "passwordFile": "/secrets/a/password", "caFile": "/secrets/a/ca.crt"},
        {"tokenFile": "/secrets/b/bearerToken"},
        {"sshKeyFile": key, "knownHostsFile": hosts, "passphraseFile": "/secrets/c/password"},
        {"sshKeyFile": key, "knownHostsFile": hosts},
        null,
    ]);
    assert_eq!(credentials, expected);
}

#[test]
fn extra_configuration_replaces_only_the_fields_that_it_names() {
    let release = Release::render(&["-f", HUB]);
    let file: Value = serde_saphyr::from_str(release.member_files()[0]).unwrap();
    let receive = &file["receive"];
    assert_eq!(receive["tls"]["cert"], "/secrets/public-tls/tls.crt");
    assert_eq!(receive["senders"][0]["tokenFile"], "/secrets/east/token");
    assert_eq!(file["tls"]["cert"], "/secrets/own-tls/tls.crt");
}

/// Renders the chart with a file of values.
fn with_values(values: &str) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), values).unwrap();
    template(&["-f", file.path().to_str().unwrap()])
}

#[test]
fn a_list_of_permissions_that_is_commented_out_never_means_all() {
    let member_file = |values: &str| -> Value {
        let release = Release::parse(&with_values(values).unwrap());
        serde_saphyr::from_str(release.member_files()[0]).unwrap()
    };
    let hubs = |values: &str| member_file(values)["alongside"].get("clusters").cloned();
    assert_eq!(hubs("alongside: {enabled: true}"), None);
    assert_eq!(hubs("alongside: {enabled: true, clusters: []}"), None);
    assert_eq!(
        hubs("alongside: {enabled: true, clusters: null}"),
        Some(json!([]))
    );

    // The member reads these keys as empty lists, so the chart must not drop them.
    let team = "extraConfig: {teams: [{name: a, role: operator, groups: [a], applications: null}]}";
    assert_eq!(
        member_file(team)["teams"][0].get("applications"),
        Some(&Value::Null)
    );
    let boundary = "alongside: {enabled: true, policies: [{kind: Boundary, metadata: {name: a}, spec: {allow: null}}]}";
    let release = Release::parse(&with_values(boundary).unwrap());
    assert!(release.file("policies.yaml").contains("allow: null"));

    for values in [
        "rbac: {apply: {namespaces: null}}",
        "alongside: {enabled: true, rules: [{namespaces: null, mode: auto}]}",
    ] {
        assert!(
            with_values(values).unwrap_err().contains("namespaces"),
            "{values}"
        );
    }
}
