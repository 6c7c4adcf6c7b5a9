//! The applications, in the words that the released version knows.

use anyhow::Result;
use regraft_testbed::WorkClone;

pub(crate) const CLUSTER: &str = "east";
/// Its incident stays open through all upgrades.
pub(crate) const BROKEN: &str = "payments";
/// It stays suspended through all upgrades.
pub(crate) const SUSPENDED: &str = "orders";
/// Each member gets three of all nine applications, so each has at least one of these.
pub(crate) const OTHERS: [&str; 7] = [
    "cart",
    "catalog",
    "invoices",
    "mail",
    "reviews",
    "search",
    "storefront",
];
/// The tag of images that work.
pub(crate) const GOOD: &str = "1.0.0";
/// Pods with this tag crash.
pub(crate) const BAD: &str = "crash-1";

/// Short times, and no limit that a few repairs in one minute would reach.
const POLICY: &str = "\
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata: { name: quick }
spec: { confirmFor: 2s, verifyFor: 3s, cooldown: 0s, maxActionsPerHour: 50, maxSameActionPerDay: 50, stormWorkloads: 50 }
";

pub(crate) fn applications() -> impl Iterator<Item = &'static str> {
    [BROKEN, SUSPENDED].into_iter().chain(OTHERS)
}

/// Writes the whole repository.
pub(crate) fn write(clone: &WorkClone) -> Result<()> {
    let cluster = format!(
        "apiVersion: regraft.dev/v1alpha1\nkind: Cluster\nmetadata: {{ name: {CLUSTER} }}\n"
    );
    clone.write(".regraft/cluster.yaml", &cluster)?;
    clone.write(".regraft/policy.yaml", POLICY)?;
    for name in applications() {
        clone.write(&format!(".regraft/{name}.yaml"), &application(name))?;
        let namespace = format!("apiVersion: v1\nkind: Namespace\nmetadata: {{ name: {name} }}\n");
        clone.write(&format!("apps/{name}/namespace.yaml"), &namespace)?;
        write_config_map(clone, name, "settings")?;
        write_deployment(clone, name, GOOD)?;
    }
    Ok(())
}

pub(crate) fn write_deployment(clone: &WorkClone, name: &str, tag: &str) -> Result<()> {
    let deployment = format!(
        "\
apiVersion: apps/v1
kind: Deployment
metadata: {{ name: {name} }}
spec:
  replicas: 1
  selector:
    matchLabels: {{ app: {name} }}
  template:
    metadata:
      labels: {{ app: {name} }}
    spec:
      containers:
        - name: {name}
          image: registry.example.com/shop/{name}:{tag}
          envFrom:
            - configMapRef: {{ name: settings }}
"
    );
    Ok(clone.write(&format!("apps/{name}/deployment.yaml"), &deployment)?)
}

pub(crate) fn write_config_map(clone: &WorkClone, application: &str, name: &str) -> Result<()> {
    let map = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{ name: {name} }}\ndata: {{ THEME: spring }}\n"
    );
    Ok(clone.write(&config_map_file(application, name), &map)?)
}

pub(crate) fn config_map_file(application: &str, name: &str) -> String {
    format!("apps/{application}/{name}.yaml")
}

fn application(name: &str) -> String {
    format!(
        "\
apiVersion: regraft.dev/v1alpha1
kind: Application
metadata: {{ name: {name} }}
spec:
  path: apps/{name}
  namespace: {name}
  clusters: [{CLUSTER}]
  policy: quick
  mode: propose
  prune: true
"
    )
}
