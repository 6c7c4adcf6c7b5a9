//! Runs Helm on the chart, and reads the objects that it renders.

use regraft_testbed::Binary;
use serde_json::Value;
use std::path::PathBuf;
use std::process::Command;

/// Files of values, by their path in the repository. Together they use every template.
pub(crate) const VARIANTS: [&str; 18] = [
    "deploy/chart/values.yaml",
    "deploy/manifests/values/three-members.yaml",
    "deploy/manifests/values/one-member.yaml",
    AGENT,
    EVERYTHING,
    OPERATORS,
    HUB,
    PEOPLE,
    "crates/node/tests/chart/values/alongside.yaml",
    GATEWAY,
    REGIONS,
    RECIPES[0],
    RECIPES[1],
    RECIPES[2],
    RECIPES[3],
    RECIPES[4],
    RECIPES[5],
    RECIPES[6],
];
/// The values of docs/integrate/cloud.md.
pub(crate) const RECIPES: [&str; 7] = [
    "crates/node/tests/chart/values/cloud/amazon.yaml",
    "crates/node/tests/chart/values/cloud/google.yaml",
    "crates/node/tests/chart/values/cloud/azure.yaml",
    "crates/node/tests/chart/values/cloud/azure-proxy.yaml",
    "crates/node/tests/chart/values/cloud/openshift-metrics.yaml",
    "crates/node/tests/chart/values/cloud/openshift.yaml",
    "crates/node/tests/chart/values/cloud/google-ingress.yaml",
];
pub(crate) const GATEWAY: &str = "crates/node/tests/chart/values/gateway.yaml";
pub(crate) const REGIONS: &str = "deploy/examples/three-regions.yaml";
pub(crate) const AGENT: &str = "deploy/manifests/values/agent.yaml";
pub(crate) const EVERYTHING: &str = "crates/node/tests/chart/values/everything.yaml";
pub(crate) const OPERATORS: &str = "crates/node/tests/chart/values/operators.yaml";
pub(crate) const HUB: &str = "crates/node/tests/chart/values/hub.yaml";
pub(crate) const PEOPLE: &str = "crates/node/tests/chart/values/people.yaml";
pub(crate) const CHART: &str = "deploy/chart";

/// The oldest Kubernetes that regraft supports, as a provider names it.
const OLDEST_KUBERNETES: &str = "--kube-version=v1.26.0-eks-1";

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    regraft_testbed::checkout()
}

/// Runs Helm in the root of the repository. Gives its output, or its complaint.
pub(crate) fn helm(arguments: &[&str]) -> Result<String, String> {
    let home = tempfile::tempdir().unwrap();
    let output = Command::new(Binary::Helm.path().unwrap())
        .env_clear()
        .env("HOME", home.path())
        .current_dir(root())
        .args(arguments)
        .output()
        .unwrap();
    let out = String::from_utf8(output.stdout).unwrap();
    match output.status.success() {
        true => Ok(out),
        false => Err(out + &String::from_utf8_lossy(&output.stderr)),
    }
}

/// The text of the release `regraft` in the namespace `regraft`.
pub(crate) fn template(arguments: &[&str]) -> Result<String, String> {
    let release = ["template", "regraft", CHART, "--namespace=regraft"];
    helm(&[&release, &[OLDEST_KUBERNETES][..], arguments].concat())
}

/// The objects of a release.
pub(crate) struct Release(pub(crate) Vec<Value>);

impl Release {
    pub(crate) fn render(arguments: &[&str]) -> Self {
        let text = template(arguments).unwrap_or_else(|error| panic!("{arguments:?}: {error}"));
        Self::parse(&text)
    }

    pub(crate) fn parse(text: &str) -> Self {
        Self(serde_saphyr::from_multiple(text).unwrap())
    }

    pub(crate) fn all<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    pub(crate) fn named<'a>(&'a self, kind: &'a str, name: &str) -> &'a Value {
        let found = self.all(kind).find(|it| it["metadata"]["name"] == name);
        found.unwrap_or_else(|| panic!("the release has no {kind} {name}"))
    }

    /// The pod template of the members, or of the agent.
    pub(crate) fn pod(&self) -> &Value {
        let mut workloads = self.all("StatefulSet").chain(self.all("Deployment"));
        &workloads.next().unwrap()["spec"]["template"]
    }

    /// A file in `/etc/regraft`.
    pub(crate) fn file(&self, name: &str) -> &str {
        let files = self.all("ConfigMap").next().unwrap();
        files["data"][name].as_str().unwrap()
    }

    /// The file of each member, in the order of their pods.
    pub(crate) fn member_files(&self) -> Vec<&str> {
        let Some(set) = self.all("StatefulSet").next() else {
            return Vec::new();
        };
        let name = set["metadata"]["name"].as_str().unwrap();
        let first = set["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        let pods = first..first + set["spec"]["replicas"].as_u64().unwrap();
        pods.map(|pod| self.file(&format!("{name}-{pod}.yaml")))
            .collect()
    }
}

/// The items of a list; none if it is absent.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

#[test]
fn helm_finds_no_fault_in_any_variant() {
    for values in VARIANTS {
        // `lint` only mentions a template's `fail`; other tests render each variant.
        helm(&["lint", "--strict", CHART, "-f", values]).unwrap();
    }
}

#[test]
fn the_chart_installs_this_version() {
    let release = Release::render(&[]);
    let image = &release.pod()["spec"]["containers"][0]["image"];
    assert_eq!(image, concat!("regraft:", env!("CARGO_PKG_VERSION")));
}
