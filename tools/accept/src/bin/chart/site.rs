//! A cluster of real nodes, and what people do there with kubectl and Helm in regraft's namespace.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use regraft_testbed::realnode::Network;
use regraft_testbed::{ApiClient, Binary, Program, RealCluster, wait};
use serde_json::{Value, json};

use crate::image::Image;

/// The namespace of the release, as in the manual.
pub(crate) const NAMESPACE: &str = "regraft";
/// The chart and the plain manifests.
pub(crate) const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy");
/// Everything that a step waits for takes less than a minute on two idle cores.
const WAIT_BOUND: Duration = Duration::from_secs(150);
/// Most looks start a program, which takes processor time from the members.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// How much of each pod's log, and of the events, a failure shows.
const SHOWN_LINES: usize = 20;

pub(crate) struct Site {
    pub(crate) cluster: RealCluster,
    image: Image,
    dir: PathBuf,
}

/// A pod with one container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pod {
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) node: String,
    pub(crate) address: String,
    pub(crate) image: String,
    /// The id of its container, while that runs.
    pub(crate) container: Option<String>,
    pub(crate) restarts: u64,
    /// Never while it is being deleted.
    pub(crate) is_ready: bool,
}

impl Site {
    pub(crate) fn start(network: &Network, dir: &Path, name: &str, image: &Image) -> Result<Self> {
        let archives = std::slice::from_ref(&image.archive);
        Ok(Self {
            cluster: RealCluster::start(network, name, archives)?,
            image: image.clone(),
            dir: dir.join(name),
        })
    }

    /// Starts nodes that have the image.
    pub(crate) fn add_nodes(&mut self, count: usize) -> Result<()> {
        self.cluster.add_nodes(count)?;
        let mut new = self.cluster.nodes().iter().rev().take(count);
        new.try_for_each(|node| self.image.tag(node))
    }

    pub(crate) fn api(&self) -> &ApiClient {
        self.cluster.plane().api()
    }

    /// Creates regraft's namespace. It refuses pods that do not meet the Pod Security Standard `restricted`.
    pub(crate) fn create_namespace(&self) -> Result<()> {
        let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
        let namespace = json!({"metadata": {"name": NAMESPACE, "labels": labels}});
        self.api().create("/api/v1/namespaces", &namespace)?;
        Ok(())
    }

    /// Creates or replaces a Secret with these keys and texts.
    pub(crate) fn put_secret(&self, name: &str, data: &Value) -> Result<()> {
        let secrets = format!("/api/v1/namespaces/{NAMESPACE}/secrets");
        let secret = json!({"metadata": {"name": name}, "stringData": data});
        let own = format!("{secrets}/{name}");
        match self.api().get(&own) {
            Ok(_) => self.api().merge(&own, &secret)?,
            Err(_) => self.api().create(&secrets, &secret)?,
        };
        Ok(())
    }

    /// Runs kubectl; spaces separate its arguments.
    pub(crate) fn kubectl(&self, arguments: &str) -> Result<String> {
        Ok(self.kubectl_program(arguments).run()?)
    }

    pub(crate) fn kubectl_program(&self, arguments: &str) -> Program {
        let kubectl = self.cluster.plane().kubectl_program().within(WAIT_BOUND);
        let kubectl = kubectl.args(["--namespace", NAMESPACE]);
        kubectl.args(arguments.split(' '))
    }

    /// Runs Helm; spaces separate its arguments.
    pub(crate) fn helm(&self, arguments: &str) -> Result<()> {
        self.helm_program(arguments)?.run()?;
        Ok(())
    }

    /// Runs a command of Helm that takes the chart and its values.
    pub(crate) fn helm_chart(&self, arguments: &str, values: &Value) -> Result<()> {
        let file = self.dir.join("values.json");
        std::fs::write(&file, values.to_string()).context("write the values")?;
        let chart = Path::new(DEPLOY).join("chart");
        let helm = self.helm_program(arguments)?;
        helm.args([chart, "--values".into(), file]).run()?;
        Ok(())
    }

    /// The pods of a namespace, by name.
    pub(crate) fn pods(&self, namespace: &str) -> Result<Vec<Pod>> {
        let list = self
            .api()
            .get(&format!("/api/v1/namespaces/{namespace}/pods"))?;
        let pods = list["items"].as_array().into_iter().flatten();
        Ok(pods.map(Pod::of).collect())
    }

    /// The pod of the member with this ordinal.
    pub(crate) fn member(&self, ordinal: usize) -> Result<Pod> {
        let name = format!("regraft-{ordinal}");
        let found = self
            .pods(NAMESPACE)?
            .into_iter()
            .find(|pod| pod.name == name);
        found.with_context(|| format!("there is no pod {name}"))
    }

    /// The pods of a namespace, if there are exactly `count` and all are ready.
    pub(crate) fn ready_pods(&self, namespace: &str, count: usize) -> Result<Vec<Pod>> {
        let pods = self.pods(namespace)?;
        let are_ready = pods.len() == count && pods.iter().all(|pod| pod.is_ready);
        ensure!(are_ready, "waiting for {count} ready pods: {pods:?}");
        Ok(pods)
    }

    /// Pods, claims, events and the ends of the logs, for a person who looks for the cause of a failure.
    pub(crate) fn describe(&self) -> String {
        let mut commands = vec![
            "get pods --all-namespaces --output=wide".to_owned(),
            "get nodes,pvc".to_owned(),
            "get events --sort-by=.lastTimestamp".to_owned(),
        ];
        for pod in self.pods(NAMESPACE).unwrap_or_default() {
            commands.extend((pod.restarts > 0).then(|| format!("logs {} --previous", pod.name)));
            commands.push(format!("logs {}", pod.name));
        }
        let mut text = String::new();
        for command in commands {
            let output = self.kubectl(&command);
            let output = output.unwrap_or_else(|error| format!("{error:#}"));
            let lines: Vec<_> = output.lines().collect();
            let last = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n");
            let _ = writeln!(text, "\n$ kubectl {command}\n{last}");
        }
        text
    }

    fn helm_program(&self, arguments: &str) -> Result<Program> {
        let helm = Program::new(Binary::Helm.path()?)
            .env("KUBECONFIG", self.cluster.plane().kubeconfig())
            .env("HOME", &self.dir)
            .args(arguments.split(' '));
        let timeout = format!("--timeout={}s", WAIT_BOUND.as_secs());
        Ok(helm.args(["--namespace", NAMESPACE, &timeout]))
    }
}

impl Pod {
    fn of(pod: &Value) -> Self {
        let text = |path| {
            pod.pointer(path)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let status = &pod["status"]["containerStatuses"][0];
        let runs = status["state"]["running"].is_object();
        Self {
            name: text("/metadata/name"),
            uid: text("/metadata/uid"),
            node: text("/spec/nodeName"),
            address: text("/status/podIP"),
            image: text("/spec/containers/0/image"),
            container: runs.then(|| text("/status/containerStatuses/0/containerID")),
            restarts: status["restartCount"].as_u64().unwrap_or_default(),
            is_ready: status["ready"] == true && pod["metadata"]["deletionTimestamp"].is_null(),
        }
    }
}

/// Asks `probe` until it succeeds. Its last error is told when the bound has passed.
pub(crate) fn until<T>(what: &str, mut probe: impl FnMut() -> Result<T>) -> Result<T> {
    let probe = || probe().map_err(|error| format!("{error:#}"));
    Ok(wait::until_every(LOOK_INTERVAL, what, WAIT_BOUND, probe)?)
}
