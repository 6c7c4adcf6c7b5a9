//! A member that has no repository of its own, only the section `alongside`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::error::Error;
use crate::git::{Credentials, GitServer, HttpOptions};
use crate::installation::{Installation, InstallationOptions};

/// The user of every [`git_server`].
pub const GIT_USER: &str = "deploy";
/// That user's password.
pub const GIT_PASSWORD: &str = "only-for-tests-on-this-machine";
pub(super) const POLICY_FILE: &str = "policies.yaml";

/// Starts a Git server whose password the deployers and the members know.
///
/// # Errors
/// See [`GitServer::http`].
pub fn git_server(dir: &Path) -> Result<GitServer, Error> {
    let credentials = Some(credentials());
    GitServer::http(dir, HttpOptions { credentials })
}

/// The section `alongside` of a member that repairs all repositories of a server. It needs [`write_policies`].
#[must_use]
pub fn healing(git: &GitServer, rules: &Value) -> Value {
    let credentials = json!({"username": GIT_USER, "passwordFile": "password"});
    json!({
        "git": [{"url": git.origin(), "credentials": credentials}],
        "policyFile": POLICY_FILE,
        "rules": rules,
        "allow": ["refresh", "terminate"],
    })
}

/// A Policy with short times, whose limits let many applications fail and heal at once.
#[must_use]
pub fn policy(name: &str, confirm_for_s: u32) -> String {
    format!(
        "---
apiVersion: regraft.dev/v1alpha1
kind: Policy
metadata:
  name: {name}
spec:
  confirmFor: {confirm_for_s}s
  verifyFor: 5s
  cooldown: 5s
  maxActionsPerHour: 100
  maxSameActionPerDay: 100
  maxConcurrentRepairs: 100
  stormWorkloads: 100
"
    )
}

/// Writes the policy file of the member in `dir`, for its next start.
///
/// # Errors
/// When the file cannot be written.
pub fn write_policies(dir: &Path, text: &str) -> Result<(), Error> {
    let path = dir.join(POLICY_FILE);
    let written = std::fs::create_dir_all(dir).and_then(|()| std::fs::write(&path, text));
    written.map_err(Error::file("write", &path))
}

/// Starts one member in `dir`, with the kubeconfig of each cluster.
///
/// # Errors
/// See [`Installation::start`].
pub fn start_member(
    dir: &Path,
    clusters: BTreeMap<String, PathBuf>,
    alongside: &Value,
    sources: &[String],
) -> Result<Installation, Error> {
    let sources = Vec::from_iter(sources.iter().map(|url| json!({"url": url})));
    start_configured(
        dir,
        clusters,
        &json!({"alongside": alongside, "sources": sources}),
    )
}

/// The same with any sections of `regraft.yaml`.
///
/// # Errors
/// If the member does not start.
pub fn start_configured(
    dir: &Path,
    clusters: BTreeMap<String, PathBuf>,
    sections: &Value,
) -> Result<Installation, Error> {
    let options = InstallationOptions {
        members: 1,
        repository: String::new(),
        credentials: sections["alongside"].get("git").map(|_| credentials()),
        poll_interval_s: 0,
        clusters,
        log_level: "info".to_owned(),
    };
    Installation::start_edited(dir, &options, &|_, config| {
        let mut config: Value = serde_json::from_str(&config).expect("the testbed wrote JSON");
        config["repositories"] = json!([]);
        for (name, section) in sections.as_object().into_iter().flatten() {
            config[name] = section.clone();
        }
        if let Some(listeners) = config["listen"].as_object_mut() {
            listeners.remove("webhook");
        }
        format!("{config:#}\n")
    })
}

fn credentials() -> Credentials {
    Credentials {
        user: GIT_USER.to_owned(),
        password: GIT_PASSWORD.to_owned(),
    }
}
