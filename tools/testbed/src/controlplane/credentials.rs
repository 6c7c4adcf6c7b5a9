//! The users of a control plane: a kubeconfig for each, and the testbed's own clients.

use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use serde_json::{Value, json};

use super::REGRAFT_USER;
use crate::error::Error;
use crate::https::ApiClient;
use crate::pki::{Authority, Identity};

const MASTERS: Option<&str> = Some("system:masters");
/// The name of its file, the user, and its group.
const USERS: [(&str, &str, Option<&str>); 10] = [
    ("testbed", "testbed", MASTERS),
    ("admin", "admin", MASTERS),
    ("regraft", REGRAFT_USER, MASTERS),
    ("node", "node", MASTERS),
    ("kwok", "kwok", MASTERS),
    ("deployer", "deployer", MASTERS),
    ("observer", "observer", None),
    ("healer", "healer", None),
    ("controller-manager", "system:kube-controller-manager", None),
    ("scheduler", "system:kube-scheduler", None),
];

pub(super) fn write(dir: &Path, name: &str, port: u16, authority: &Authority) -> Result<(), Error> {
    for (file, user, group) in USERS {
        let identity = authority.client(user, group)?;
        store(dir, file, &kubeconfig(name, port, authority, &identity))?;
    }
    Ok(())
}

/// Gives the cluster and its context another name in every kubeconfig.
pub(super) fn rename(dir: &Path, name: &str) -> Result<(), Error> {
    for (file, ..) in USERS {
        let mut config = load(dir, file)?;
        config["clusters"][0]["name"] = name.into();
        config["contexts"][0]["name"] = name.into();
        config["contexts"][0]["context"]["cluster"] = name.into();
        config["current-context"] = name.into();
        store(dir, file, &config)?;
    }
    Ok(())
}

/// The clients of the users `testbed` and `admin`.
pub(super) fn clients(dir: &Path, port: u16) -> Result<(ApiClient, ApiClient), Error> {
    let client = |file| {
        let config = load(dir, file)?;
        let pem = |data: &Value| {
            let bytes = BASE64.decode(data.as_str().unwrap_or_default().as_bytes());
            String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
        };
        let user = &config["users"][0]["user"];
        let identity = Identity {
            certificate_pem: pem(&user["client-certificate-data"]),
            key_pem: pem(&user["client-key-data"]),
        };
        ApiClient::new(
            port,
            &pem(&config["clusters"][0]["cluster"]["certificate-authority-data"]),
            &identity,
        )
    };
    Ok((client("testbed")?, client("admin")?))
}

fn path(dir: &Path, file: &str) -> PathBuf {
    dir.join(format!("{file}.kubeconfig"))
}

fn load(dir: &Path, file: &str) -> Result<Value, Error> {
    let path = path(dir, file);
    let config = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
    config.map_err(Error::file("read", path))
}

fn store(dir: &Path, file: &str, config: &Value) -> Result<(), Error> {
    let path = path(dir, file);
    std::fs::write(&path, config.to_string()).map_err(Error::file("write", path))
}

/// A kubeconfig that holds its certificates itself, so that it can be copied.
fn kubeconfig(name: &str, port: u16, authority: &Authority, identity: &Identity) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": {
            "server": format!("https://127.0.0.1:{port}"),
            "certificate-authority-data": BASE64.encode(authority.certificate_pem.as_bytes()),
        }}],
        "users": [{"name": "user", "user": {
            "client-certificate-data": BASE64.encode(identity.certificate_pem.as_bytes()),
            "client-key-data": BASE64.encode(identity.key_pem.as_bytes()),
        }}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": "user"}}],
        "current-context": name,
    })
}
