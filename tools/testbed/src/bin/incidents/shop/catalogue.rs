//! The faults of the shop. Each row counts the problems of its kind in SREGym, ITBench and AIOpsLab, in that order.

use anyhow::{Result, bail};

use super::fault::Answer::{NewPodsOrPage, Nothing, Page, Propose, Revert};
use super::fault::Step::{Culprit, DeletePod, Innocent, Loss, PausePod, Redis, Wait};
use super::fault::{Answer, Edit, Fault, Step};

const FRONTEND: &str = "frontend/frontend.yaml";
const API: &str = "api/templates/api.yaml";
const API_VALUES: &str = "api/values.yaml";
const CART: &str = "cart/base/deployment.yaml";
const CART_OVERLAY: &str = "cart/production/kustomization.yaml";
const PAYMENT: &str = "payment/base/deployment.yaml";
const PAYMENT_OVERLAY: &str = "payment/production/kustomization.yaml";
const FLAGS: &str = "flags/configmap.yaml";
const REPORT: &str = "frontend/report.yaml";
const QUOTA: &str = "frontend/quota.yaml";

/// The start of a pod's spec, and a line of its container: an edit adds its fields before them.
const POD: &str = "      containers:\n";
const CONTAINER: &str = "          ports:\n";

const GOOD_API: Step = Innocent((API_VALUES, "\"1.0\"", "\"1.1\""));
const GOOD_FRONTEND: Step = Innocent((FRONTEND, "frontend:1.0", "frontend:1.1"));
const WRONG_PORT: Edit = ("payment/base/service.yaml", "8080", "8081");
const GAP: Step = Wait(15.0);
const RESTORE_USER: &str = "ACL SETUSER cart reset on >only-for-this-test ~* +@all";

const CRON_JOB: &str = "apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
spec:
  schedule: \"* * * * *\"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: report
              image: registry.example.com/frontend:1.0
              command: [/shop, job, \"http://api/products/0\", \"20\"]
";
const MEMORY_QUOTA: &str = "apiVersion: v1
kind: ResourceQuota
metadata:
  name: shop
spec:
  hard: { limits.memory: 2Gi }
";
const DENY_INGRESS: &str = "apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: api
spec:
  podSelector:
    matchLabels: { app: api }
  policyTypes: [Ingress]
";

/// Turns a feature flag on.
macro_rules! flag {
    ($name:literal) => {
        commit((
            FLAGS,
            concat!($name, "\": false"),
            concat!($name, "\": true"),
        ))
    };
}

/// Adds a field to the spec of a pod.
macro_rules! pod {
    ($file:expr, $field:literal) => {
        (
            $file,
            POD,
            concat!("      ", $field, "\n      containers:\n"),
        )
    };
}

/// Adds a field to the container of a pod.
macro_rules! container {
    ($file:expr, $field:literal) => {
        commit((
            $file,
            CONTAINER,
            concat!("          ", $field, "\n          ports:\n"),
        ))
    };
}

/// The faults with these names; without names all.
pub(crate) fn choose(names: &[String]) -> Result<Vec<Fault>> {
    let mut all = [across_applications(), flags(), manifests(), outside_git()].concat();
    let is_known = |name: &String| all.iter().any(|fault| fault.name == name);
    if let Some(unknown) = names.iter().find(|name| !is_known(name)) {
        bail!("the shop has no fault {unknown}; see --shop --list");
    }
    all.retain(|fault| names.is_empty() || names.iter().any(|name| name == fault.name));
    Ok(all)
}

#[rustfmt::skip]
fn across_applications() -> Vec<Fault> {
    let drops_all = vec![
        (API, "  selector:\n    matchLabels", "  strategy:\n    rollingUpdate: { maxUnavailable: 100%, maxSurge: 0 }\n  selector:\n    matchLabels"),
        (API, "PROGRESS_DEADLINE", "600"),
        pod!(API, "initContainers: [{ name: wait, image: \"registry.example.com/pause:1\" }]"),
    ];
    vec![
        row("flag-payment-failure", [1, 3, 1], Revert, "a feature flag makes payment fail", [flag!("paymentFailure")]),
        row("wrong-target-port", [1, 1, 3], Revert, "payment's Service has a wrong targetPort", [commit(WRONG_PORT)]),
        row("release-answers-400", [0, 1, 0], Revert, "payment's release answers 400, so only its callers answer 500", [commit((PAYMENT_OVERLAY, "1.0", "1.2"))]),
        row("release-then-wrong-port", [0, 0, 0], Revert, "a good release of api, and the wrong targetPort 15 s later", [GOOD_API, GAP, commit(WRONG_PORT)]),
        row("redis-password", [1, 1, 0], Page(&["cart", "redis"]), "Redis' password changes outside Git", [Redis("ACL SETUSER cart resetpass >another", RESTORE_USER)]),
        row("scaled-to-zero", [1, 1, 1], Propose, "a commit scales payment to 0", [commit((PAYMENT_OVERLAY, "count: 1", "count: 0"))]),
        row("rollout-drops-all-pods", [2, 0, 0], Revert, "a rollout of api ends all old pods, and the new ones hang", [Culprit(drops_all)]),
        row("cron-job-fails", [1, 0, 0], Revert, "each run of a CronJob fails after a commit", [commit((REPORT, "products/0\", \"20", "product/0\", \"0")), Wait(60.0)])
            .with((REPORT, "", CRON_JOB)),
        row("wrong-address", [3, 2, 0], Revert, "a variable of api has the wrong port of cart", [commit((API_VALUES, "http://cart", "http://cart:8081"))]),
        row("wrong-selector", [4, 1, 0], Revert, "cart's Service selects no pod", [commit(("cart/base/service.yaml", "app: cart", "app: carts"))]),
        row("deleted-service", [3, 1, 0], Revert, "a commit removes payment's Service", [commit(("payment/base/kustomization.yaml", "  - service.yaml\n", ""))]),
        row("wrong-dns-policy", [3, 1, 0], Revert, "api's pods no longer ask the cluster's DNS", [commit(pod!(API, "dnsPolicy: Default"))]),
        row("wrong-query", [2, 0, 0], Revert, "cart's release sends a command that Redis refuses", [commit((CART_OVERLAY, "1.0", "1.2"))]),
        row("quota-too-small", [1, 2, 0], Revert, "a commit to frontend lowers the quota, and payment's pod cannot come back", [commit((QUOTA, "2Gi", "256Mi")), GAP, DeletePod("payment")])
            .with((QUOTA, "", MEMORY_QUOTA)),
        row("network-policy", [1, 1, 0], Propose, "a new NetworkPolicy admits nobody to api", [commit(("api/templates/policy.yaml", "", DENY_INGRESS))]),
        row("wrong-secret", [1, 1, 0], Propose, "cart's Secret gets a wrong password", [commit(("cart/base/secret.yaml", "only-for-this-test", "only-for-that-test"))]),
        row("role-lacks-verb", [1, 0, 0], Propose, "payment's Role no longer lets it read its ConfigMap", [commit(("payment/base/fees.yaml", "[get, list]", "[list]"))])
            .with((PAYMENT, "", "            - { name: FEES_CONFIGMAP, value: fees }\n")),
        row("good-release", [0, 0, 3], Nothing, "two good releases, and no fault", [GOOD_API, GAP, GOOD_FRONTEND, Wait(45.0)]),
    ]
}

#[rustfmt::skip]
fn flags() -> Vec<Fault> {
    vec![
        row("flag-payment-unreachable", [1, 3, 1], Revert, "a flag sends api to an address that does not exist", [flag!("paymentUnreachable")]),
        row("flag-rare-failure", [1, 3, 1], Revert, "a flag fails every tenth request of api", [flag!("adFailure")]),
        row("flag-one-product", [1, 2, 1], Revert, "a flag breaks one product of four", [flag!("catalogFailure")]),
        row("flag-cart-failure", [1, 1, 1], Revert, "a good release of frontend, and 15 s later a flag makes cart fail", [GOOD_FRONTEND, GAP, flag!("cartFailure")]),
        row("flag-slow-images", [1, 1, 1], Revert, "a flag delays frontend's first page by 1.5 s", [flag!("slowImages")]),
        row("flag-gc-pauses", [1, 1, 1], Revert, "a flag stops cart for half of the time", [flag!("manualGc")]),
        row("flag-cache-leak", [0, 1, 1], Revert, "a flag makes api leak until the kernel kills it", [flag!("cacheLeak")]),
    ]
}

/// The old pod goes on serving during most of these, as it does in any rolling update.
#[rustfmt::skip]
fn manifests() -> Vec<Fault> {
    let sidecar = "        - { name: proxy, image: \"registry.example.com/flags:1.0\" }\n";
    vec![
        row("missing-image", [2, 2, 0], Revert, "the registry does not know cart's tag", [commit((CART_OVERLAY, "1.0", "1.10"))]),
        row("wrong-architecture", [0, 3, 0], Revert, "api's image is built for another processor", [commit((API_VALUES, "\"1.0\"", "\"1.2\""))]),
        row("wrong-command", [1, 1, 1], Revert, "payment's command names no program", [container!(PAYMENT, "command: [/payment]")]),
        row("missing-variable", [2, 0, 1], Revert, "frontend loses a variable, and ends at its start", [commit((FRONTEND, "name: API_URL", "name: BACKEND_URL"))]),
        row("unknown-node", [2, 2, 1], Revert, "payment selects a node that does not exist", [commit(pod!(PAYMENT, "nodeSelector: { kubernetes.io/hostname: extra-node }"))]),
        row("wrong-readiness-probe", [3, 1, 0], Revert, "frontend's readiness probe has a wrong path", [commit((FRONTEND, "/healthz", "/health"))]),
        row("wrong-liveness-probe", [3, 0, 0], Revert, "cart's liveness probe has a wrong port", [container!(CART, "livenessProbe: { httpGet: { path: /healthz, port: 8081 }, periodSeconds: 3 }")]),
        row("init-container-hangs", [3, 1, 0], Revert, "payment's init container waits for a service that does not exist",
            [commit(pod!(PAYMENT, "initContainers: [{ name: wait, image: \"registry.example.com/payment:1.0\", command: [/shop, job, \"http://ledger\", \"3600\"] }]"))]),
        row("init-container-crashes", [0, 2, 0], Revert, "api's init container fails",
            [commit(pod!(API, "initContainers: [{ name: migrate, image: \"registry.example.com/api:1.0\", command: [/shop, migrate] }]"))]),
        row("sidecar-port-conflict", [3, 0, 0], Revert, "a sidecar of payment listens on the same port", [commit((PAYMENT, "", sidecar))]),
        row("missing-config-map", [2, 0, 0], Revert, "cart names a ConfigMap that does not exist", [container!(CART, "envFrom: [{ configMapRef: { name: cart-settings } }]")]),
        row("missing-claim", [2, 1, 0], Revert, "Redis names a claim that does not exist",
            [commit(pod!("redis/redis.yaml", "volumes: [{ name: data, persistentVolumeClaim: { claimName: redis-data } }]"))]),
        row("memory-limit-too-small", [1, 1, 0], Revert, "cart's limit is below its needs", [commit((CART, "memory: 96Mi", "memory: 20Mi"))]),
    ]
}

#[rustfmt::skip]
fn outside_git() -> Vec<Fault> {
    vec![
        row("redis-rights-revoked", [2, 0, 2], Page(&["cart", "redis"]), "cart's user may no longer write", [Redis("ACL SETUSER cart -@write", RESTORE_USER)]),
        row("redis-user-deleted", [2, 0, 2], Page(&["cart", "redis"]), "cart's user is gone", [Redis("ACL DELUSER cart", RESTORE_USER)]),
        row("redis-out-of-memory", [1, 1, 0], Page(&["redis"]), "a good release of frontend, and 15 s later Redis refuses writes",
            [GOOD_FRONTEND, GAP, Redis("CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0")]),
        row("network-partition", [0, 5, 0], Page(&["payment"]), "no packet of api reaches payment", [Loss("api", "payment", 100)]),
        row("packet-loss", [0, 1, 1], Page(&["cart"]), "the network loses 40 % of api's packets to cart", [Loss("api", "cart", 40)]),
        row("pod-failure", [0, 1, 1], NewPodsOrPage(&["payment"]), "payment's pod stops serving", [PausePod("payment")]),
    ]
}

fn row<const STEPS: usize>(
    name: &'static str,
    occurrences: [u8; 3],
    answer: Answer,
    about: &'static str,
    steps: [Step; STEPS],
) -> Fault {
    Fault {
        name,
        occurrences,
        about,
        setup: Vec::new(),
        steps: steps.into(),
        answer,
    }
}

fn commit(edit: Edit) -> Step {
    Culprit(vec![edit])
}

impl Fault {
    fn with(mut self, setup: Edit) -> Self {
        self.setup.push(setup);
        self
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::repository::Files;
    use super::*;

    #[test]
    fn there_are_at_least_35_faults_with_different_names() {
        let all = choose(&[]).unwrap();
        let names: BTreeSet<_> = all.iter().map(|fault| fault.name).collect();
        assert!(names.len() == all.len() && all.len() >= 35);
        assert!(choose(&["nonsense".to_owned()]).is_err());
    }

    /// The judge compares whole files, so two commits of one play must not share a file.
    #[test]
    fn each_commit_fits_the_shop_and_changes_files_of_its_own() {
        for fault in choose(&[]).unwrap() {
            let mut files = Files::new(&fault.setup).unwrap();
            let mut changed = BTreeSet::new();
            for step in &fault.steps {
                let edits = match step {
                    Innocent(edit) => std::slice::from_ref(edit),
                    Culprit(edits) => edits,
                    _ => continue,
                };
                files.edit(edits).unwrap();
                let paths: BTreeSet<_> = edits.iter().map(|edit| edit.0).collect();
                assert!(changed.is_disjoint(&paths), "{}", fault.name);
                changed.extend(paths);
            }
            let has_culprit = fault.steps.iter().any(|step| matches!(step, Culprit(_)));
            let reverts = matches!(fault.answer, Revert | Propose);
            assert_eq!(has_culprit, reverts, "{}", fault.name);
        }
    }
}
