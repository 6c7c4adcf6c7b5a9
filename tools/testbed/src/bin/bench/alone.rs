//! The requests of regraft, sent without it: the API server's own time.

use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Result, bail, ensure};
use regraft_testbed::ApiClient;
use serde_json::json;

use crate::fleet::{self, NAMESPACE};

/// Requests under way at a time; regraft has as many for each cluster.
const IN_FLIGHT: usize = 32;
/// The ends of an apply's query.
const DRY_RUN: &str = "&dryRun=All";
const WRITE: &str = "";
/// The objects of an application, in the order of its manifests.
pub(crate) const RESOURCES: [(&str, &str); 4] = [
    ("api/v1", "serviceaccounts"),
    ("api/v1", "services"),
    ("apis/apps/v1", "deployments"),
    ("apis/networking.k8s.io/v1", "ingresses"),
];

/// Sends the requests for the application with this name.
pub(crate) type Requests = fn(&ApiClient, &str) -> Result<()>;

/// Sends them for all applications.
pub(crate) fn send(api: &ApiClient, apps: u32, requests: Requests) -> Result<()> {
    for_all(apps, |name| requests(api, name))
}

/// Calls `requests` with the name of each application, several at a time.
pub(crate) fn for_all(apps: u32, requests: impl Fn(&str) -> Result<()> + Sync) -> Result<()> {
    let next = AtomicU32::new(1);
    let work = || {
        let numbers = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        numbers
            .take_while(|number| *number <= apps)
            .try_for_each(|number| requests(&fleet::name(number)))
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..IN_FLIGHT).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .try_for_each(|worker| worker.join().unwrap_or_else(|_| bail!("a worker ended")))
    })
}

/// All objects, and a ConfigMap in the place of the inventory.
pub(crate) fn first_apply(api: &ApiClient, name: &str) -> Result<()> {
    let manifests = fleet::manifests(name, &fleet::image(1));
    apply(api, name, &manifests, &[DRY_RUN, WRITE], |_| true)?;
    let inventory = json!({"metadata": {"name": name}, "data": {"entries": manifests}});
    api.create(
        &format!("/api/v1/namespaces/{NAMESPACE}/configmaps"),
        &inventory,
    )?;
    Ok(())
}

/// The Deployment with another image, after a dry run.
pub(crate) fn new_image(api: &ApiClient, name: &str) -> Result<()> {
    let manifests = fleet::manifests(name, &fleet::image(2));
    apply(api, name, &manifests, &[DRY_RUN, WRITE], is_deployment)
}

/// The same without a dry run, as regraft sends it.
pub(crate) fn new_image_at_once(api: &ApiClient, name: &str) -> Result<()> {
    let manifests = fleet::manifests(name, &fleet::image(3));
    apply(api, name, &manifests, &[WRITE], is_deployment)
}

fn is_deployment(resource: &str) -> bool {
    resource == "deployments"
}

/// Sends the changed objects once for each effect.
fn apply(
    api: &ApiClient,
    name: &str,
    manifests: &str,
    effects: &[&str],
    is_changed: fn(&str) -> bool,
) -> Result<()> {
    let manifests = manifests.replace("\nmetadata:\n", &marked(name));
    for effect in effects {
        let objects = RESOURCES.iter().zip(manifests.split("---\n"));
        for ((group, resource), manifest) in objects.filter(|((_, it), _)| is_changed(it)) {
            let path = format!(
                "/{group}/namespaces/{NAMESPACE}/{resource}/{name}?fieldManager=alone&fieldValidation=Strict{effect}"
            );
            let answer = api.request(
                "PATCH",
                &path,
                Some(("application/apply-patch+yaml", manifest)),
            )?;
            ensure!(
                answer.status < 300,
                "{path}: {} {}",
                answer.status,
                answer.body
            );
        }
    }
    Ok(())
}

/// The start of `metadata` with the marks that regraft sends along.
fn marked(name: &str) -> String {
    format!(
        "
metadata:
  labels: {{regraft.dev/application: {name}}}
  annotations: {{regraft.dev/installation: a{0:015}, regraft.dev/applied-digest: a{0:031}}}
",
        0
    )
}
