//! Brings a control plane back to the objects that it had after its start.
//!
//! It deletes keys in etcd, so no finalizer and no namespace controller delays it. The servers see ordinary deletions.

use std::collections::BTreeMap;
use std::time::Duration;

use data_encoding::BASE64;
use serde_json::{Value, json};

use super::{ControlPlane, READY_BOUND, logs, services};
use crate::error::Error;
use crate::fleet::list;
use crate::wait;

const ROOT: &str = "/registry/";
/// The servers' own, which they make and change at any time.
const OWN: [&str; 5] = [
    "leases/kube-",
    "masterleases/",
    "ranges/",
    "serviceaccounts/kube-system/",
    "flowschemas/",
];
/// These extend the API server, which may remember them for a while.
const LASTING: [&str; 4] = [
    "apiextensions.k8s.io/",
    "apiregistration.k8s.io/",
    "mutating",
    "validating",
];
/// Longer than a controller takes to answer a deletion.
const SETTLING: Duration = Duration::from_millis(500);

/// The revision of each key of a new control plane.
pub(super) struct Baseline(BTreeMap<String, Value>);

impl Baseline {
    /// Waits until the controllers have made their first objects.
    pub(super) fn read(plane: &ControlPlane) -> Result<Self, Error> {
        let mut last = None;
        wait::until_every(SETTLING, "the control plane settles", READY_BOUND, || {
            let now = revisions(plane).map_err(|error| error.to_string())?;
            let has_accounts = now.contains_key("serviceaccounts/default/default");
            let before = last.replace(now.clone());
            (has_accounts && before.as_ref() == Some(&now))
                .then_some(Self(now))
                .ok_or_else(|| "objects change".to_owned())
        })
    }

    /// Deletes what a test has added. False if the test has changed or deleted an object of the baseline, or extended the API.
    pub(super) fn restore(&self, plane: &ControlPlane) -> Result<bool, Error> {
        let mut was_clean = false;
        let is_restored =
            wait::until_every(SETTLING, "the control plane is wiped", READY_BOUND, || {
                let now = revisions(plane).map_err(|error| error.to_string())?;
                let mut added = Vec::from_iter(now.keys().filter(|key| !self.0.contains_key(*key)));
                let is_lasting = |key: &&String| LASTING.iter().any(|start| key.starts_with(start));
                let is_changed = |(key, revision)| now.get(key) != Some(revision);
                if added.iter().any(is_lasting) || self.0.iter().any(is_changed) {
                    return Ok(false);
                }
                if std::mem::replace(&mut was_clean, added.is_empty()) && added.is_empty() {
                    return Ok(true);
                }
                // Without its namespace, a controller cannot replace a deleted object.
                added.sort_by_key(|key| !key.starts_with("namespaces/"));
                for key in &added {
                    etcd(plane, "deleterange", &json!({"key": encoded(key)}))
                        .map_err(|error| error.to_string())?;
                }
                Err(format!("added: {added:?}"))
            })?;
        for file in logs::FILES.iter().chain(&[services::SOCKET]) {
            // Most tests make none of them.
            let _ = std::fs::remove_file(plane.dir.join(file));
        }
        Ok(is_restored)
    }
}

fn revisions(plane: &ControlPlane) -> Result<BTreeMap<String, Value>, Error> {
    let range = json!({"key": encoded(""), "range_end": encoded("~"), "keys_only": true});
    let answer = etcd(plane, "range", &range)?;
    let revision = |pair: &Value| {
        let key = String::from_utf8(BASE64.decode(pair["key"].as_str()?.as_bytes()).ok()?).ok()?;
        let key = key.strip_prefix(ROOT)?;
        let is_own = OWN.iter().any(|start| key.starts_with(start));
        (!is_own).then(|| (key.to_owned(), pair["mod_revision"].clone()))
    };
    Ok(list(&answer["kvs"]).filter_map(revision).collect())
}

fn encoded(key: &str) -> String {
    BASE64.encode(format!("{ROOT}{key}").as_bytes())
}

fn etcd(plane: &ControlPlane, call: &str, request: &Value) -> Result<Value, Error> {
    let url = format!("http://127.0.0.1:{}/v3/kv/{call}", plane.numbers.etcd);
    let post = ureq::post(&url)
        .config()
        .proxy(None)
        .timeout_global(Some(READY_BOUND))
        .build();
    let text = post
        .send(request.to_string())
        .and_then(|mut answer| answer.body_mut().read_to_string());
    let answer = text
        .map_err(std::io::Error::other)
        .and_then(|text| Ok(serde_json::from_str(&text)?));
    answer.map_err(|source| Error::Request {
        method: "POST".to_owned(),
        path: url,
        source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{StartOptions, TestDir};

    #[test]
    fn added_objects_go_and_a_changed_node_ends_the_control_plane() {
        let dir = TestDir::new("wipe").unwrap();
        let plane = ControlPlane::start(dir.path(), &StartOptions::named("used")).unwrap();
        let kubectl = |line: &str| plane.kubectl(line.split(' ')).unwrap();
        let list = || kubectl("get namespaces,deployments,pods,clusterroles -A -o name");
        let baseline = Baseline::read(&plane).unwrap();
        let new = list();

        kubectl("create namespace shop");
        kubectl("create clusterrole reader --verb=get --resource=pods");
        kubectl("create deployment web --image=web:1 -n shop");
        kubectl(r#"patch deployment web -n shop -p {"metadata":{"finalizers":["a.test/b"]}}"#);
        kubectl("rollout status deployment web -n shop --timeout=120s");
        assert!(list().contains("pod/web-"));
        assert!(baseline.restore(&plane).unwrap());
        assert_eq!(list(), new);

        kubectl("label nodes --all used=yes");
        assert!(!baseline.restore(&plane).unwrap());
    }
}
