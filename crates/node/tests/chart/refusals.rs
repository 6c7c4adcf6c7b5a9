//! Wrong values fail at the install, and the message names the value.

use crate::helm::{root, template};
use serde_json::Value;

/// Values, and a part of the message.
const TYPOS: [(&str, &str); 21] = [
    ("caBundle: {configMap: a}", "'configMap'"),
    ("extraContainers: [{name: a}]", "image"),
    ("grafanaDashboard: {enabled: true, labels: null}", "labels"),
    ("dashboard: {url: 'https://h/regraft'}", "url"),
    ("dashboard: {oidc: {clientSecret: s}}", "'clientSecret'"),
    (
        "repositories: [{name: a, url: b, forge: {kind: github, token: t}}]",
        "'token'",
    ),
    ("replica: 3", "'replica'"),
    ("replicas: 2", "replicas"),
    ("role: hub", "role"),
    ("image: {repository: 'regraft:1'}", "repository"),
    ("image: {digest: abc}", "digest"),
    ("image: {architecture: x86_64}", "architecture"),
    ("rbac: {apply: {preset: admin}}", "preset"),
    ("rbac: {impersonate: [deployer]}", "impersonate"),
    ("repositories: [{name: a}]", "url"),
    (
        "repositories: [{name: a, url: b, commitMessage: OPS-1}]",
        "commitMessage",
    ),
    (
        "repositories: [{name: a, url: b, proposalBranch: 'fix/{plan}'}]",
        "proposalBranch",
    ),
    (
        "repositories: [{name: a, url: b, credentials: {secretName: c, password: d}}]",
        "'password'",
    ),
    ("extraConfig: {dataDir: /tmp}", "'dataDir'"),
    (
        "networkPolicy: {from: {admin: [{podSelecter: {}}]}}",
        "'podSelecter'",
    ),
    (
        "{role: agent, agent: {addresses: ['https://hub']}}",
        "addresses",
    ),
];

const COMBINATIONS: [(&str, &str); 43] = [
    (
        "dashboard: {httpRoute: {enabled: true}}",
        "Set dashboard.url",
    ),
    (
        "dashboard: {url: 'https://h', httpRoute: {enabled: true}}",
        "dashboard.httpRoute.parentRefs",
    ),
    (
        "webhook: {httpRoute: {enabled: true, parentRefs: [{name: a}]}}",
        "Give a repository a `webhook`",
    ),
    (
        "{role: agent, agent: {addresses: ['a:1'], secretName: s}, webhook: {httpRoute: {enabled: true}}}",
        "no use for webhook.httpRoute",
    ),
    (
        "dashboard: {ingress: {tls: false, tlsSecretName: s}}",
        "Set dashboard.ingress.tls=true",
    ),
    (
        "extraContainers: [{name: regraft, image: a}]",
        "Two containers have the name regraft",
    ),
    (
        "{caBundle: {configMapName: a}, extraEnv: [{name: SSL_CERT_DIR, value: b}]}",
        "Remove it from extraEnv",
    ),
    (
        "alongside: {allow: [refresh]}",
        "Set alongside.enabled=true",
    ),
    (
        "alongside: {enabled: true, allow: [refresh]}",
        "Before Kubernetes 1.30",
    ),
    (
        "alongside: {enabled: true, git: [{url: 'git@h:a'}]}",
        "alongside.git[0] has an SSH URL",
    ),
    (
        "alongside: {enabled: true, git: [{url: 'https://a:b@h/a'}]}",
        "alongside.git[0] holds credentials",
    ),
    (
        "alongside: {enabled: true, git: [{url: 'https://h/a', sign: {keyFile: /secrets/s/key}}]}",
        "Add s to extraSecrets",
    ),
    (
        "{role: agent, agent: {addresses: ['h:1'], secretName: s}, alongside: {enabled: true, rules: [{mode: auto}]}}",
        "takes only its rights",
    ),
    (
        "repositories: [{name: a, url: 'https://h/a', forge: {kind: gitea}}]",
        "Set forge.secretName",
    ),
    (
        "repositories: [{name: a, url: 'git@h:a', credentials: {secretName: s}, forge: {kind: gitea}}]",
        "Set forge.secretName",
    ),
    ("dashboard: {ingress: {enabled: true}}", "Set dashboard.url"),
    (
        "dashboard: {url: 'https://h'}",
        "Set networkPolicy.from.dashboard",
    ),
    (
        "dashboard: {url: 'https://h', oidc: {clientId: a}}",
        "Set its issuer, clientId and roles",
    ),
    (
        "{role: agent, agent: {addresses: ['a:1'], secretName: s}, dashboard: {url: 'https://h'}}",
        "no use for dashboard",
    ),
    (
        "{mirror: {enabled: true}, inCluster: {enabled: false}}",
        "Set `mirror: true` in `clusters`",
    ),
    (
        "extraConfig: {alertmanagers: [{tokenFile: /secrets/am/token}]}",
        "Add am to extraSecrets",
    ),
    ("role: agent", "Set agent.addresses"),
    (
        "{role: agent, agent: {addresses: ['a:1']}}",
        "Set agent.secretName",
    ),
    (
        "{role: agent, agent: {addresses: ['a:1'], secretName: s}, repositories: [{name: a, url: b}]}",
        "no use for repositories",
    ),
    ("agent: {secretName: s}", "Set role=agent"),
    (
        "repositories: [{name: a, url: 'https://h/a'}, {name: a, url: 'https://h/b'}]",
        "Two repositories have the name a",
    ),
    (
        "repositories: [{name: a, url: 'https://u:p@h/a'}]",
        "holds credentials",
    ),
    (
        "repositories: [{name: a, url: 'git@h:a'}]",
        "Give it credentials of type ssh",
    ),
    (
        "repositories: [{name: a, url: 'https://h/a', credentials: {secretName: s, type: ssh}}]",
        "but no SSH URL",
    ),
    (
        "repositories: [{name: a, url: 'https://h/a', webhook: {secretName: s}}]",
        "Set networkPolicy.from.webhook",
    ),
    ("clusters: [{name: a}]", "Set exactly one"),
    (
        "clusters: [{name: a, agent: true, kubeconfig: {secretName: s}}]",
        "Set exactly one",
    ),
    (
        "clusters: [{name: a, agent: true, context: c}]",
        "Remove its context",
    ),
    (
        "clusters: [{name: in-cluster, agent: true}]",
        "Two clusters have the name in-cluster",
    ),
    (
        "certificates: {mode: existing, existing: {secretNames: [a]}}",
        "Name 3 in certificates.existing.secretNames",
    ),
    (
        "certificates: {existing: {secretNames: [a, b, c]}}",
        "Set certificates.mode=existing",
    ),
    (
        "certificates: {certManager: {issuerRef: {name: a}}}",
        "Set certificates.mode=cert-manager",
    ),
    (
        "extraConfig: {receive: {tls: {cert: a, key: b}}}",
        "Add one to receive.senders",
    ),
    (
        "serviceMonitor: {enabled: true}",
        "Set networkPolicy.from.metrics",
    ),
    (
        "networkPolicy: {egress: {enabled: true}}",
        "Allow them in networkPolicy.egress.rules",
    ),
    ("serviceAccount: {create: false}", "serviceAccount.name"),
    (
        "rbac: {apply: {readOnly: true, namespaces: [a]}}",
        "Remove one of them",
    ),
    ("fullnameOverride: a.b", "Set fullnameOverride"),
];

#[test]
fn the_schema_refuses_typos() {
    for (values, expected) in TYPOS {
        let message = check(values, expected);
        assert!(message.contains("schema"), "{values}: {message}");
    }
}

#[test]
fn the_templates_refuse_values_that_cannot_work_together() {
    for (values, expected) in COMBINATIONS {
        check(values, expected);
    }
}

#[test]
fn a_volume_at_secrets_may_hold_any_file() {
    template(&[
        "--set=extraConfig.decryption[0].keyFile=/secrets/sops/age.agekey",
        "--set=extraVolumeMounts[0].name=vault,extraVolumeMounts[0].mountPath=/secrets",
    ])
    .unwrap();
}

#[test]
fn the_schema_describes_every_value() {
    let schema = std::fs::read_to_string(root().join("deploy/chart/values.schema.json")).unwrap();
    check_described(&serde_json::from_str(&schema).unwrap());
}

fn check(values: &str, expected: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), values).unwrap();
    let Err(message) = template(&["-f", file.path().to_str().unwrap()]) else {
        panic!("the chart accepts {values}");
    };
    assert!(message.contains(expected), "{values}: {message}");
    message
}

/// Each field has a description, and a map with known fields takes no others.
fn check_described(schema: &Value) {
    let Some(keywords) = schema.as_object() else {
        return;
    };
    if let Some(fields) = schema["properties"].as_object() {
        assert_eq!(schema["additionalProperties"], false, "{schema}");
        for (name, field) in fields {
            assert!(field["description"].is_string(), "{name}");
        }
    }
    keywords.values().for_each(check_described);
}
