//! A person's own machine: a folder of certificates, and the command line that reaches the members with them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result};
use regraft_accept::load::TlsPaths;
use regraft_testbed::{Binary, Program};
use serde_json::{Value, json};

use crate::site::{NAMESPACE, Site, until};

/// The chart's port for the command line.
const ADMIN_PORT: u16 = 7201;
/// The command line gives up by itself long before.
const COMMAND_BOUND: Duration = Duration::from_secs(60);

/// A folder with an authority and a client certificate from it.
#[derive(Clone)]
pub(crate) struct Person {
    dir: PathBuf,
    pub(crate) tls: TlsPaths,
}

impl Person {
    /// Copies the authority that the members made, as the manual says.
    pub(crate) fn with_authority_of(site: &Site, dir: &Path) -> Result<Self> {
        until("the members write their authority", || authority(site))?;
        let person = Self::new(dir)?;
        for file in ["ca.pem", "ca-key.pem"] {
            let template = format!("go-template={{{{index .data \"{file}\" | base64decode}}}}");
            let get = site.kubectl_program("get secret regraft-ca --output");
            get.args([template]).output(dir.join(file)).run()?;
        }
        person.certs("client tester")?;
        Ok(person)
    }

    /// Makes an authority for the members of `cluster`.
    pub(crate) fn with_new_authority(cluster: &str, dir: &Path) -> Result<Self> {
        let person = Self::new(dir)?;
        person.certs(&format!("init --cluster {cluster}"))?;
        person.certs("client tester")?;
        Ok(person)
    }

    /// Runs `regraft certs`; spaces separate its arguments.
    pub(crate) fn certs(&self, arguments: &str) -> Result<()> {
        let certs = Program::new(Binary::Regraft.path()?).args(["certs"]);
        let certs = certs.args(arguments.split(' ')).args(["--force", "--dir"]);
        certs.args([&self.dir]).run()?;
        Ok(())
    }

    /// The certificate `STEM.pem` with its key, as the data of a Secret that cert-manager makes.
    pub(crate) fn secret(&self, stem: &str, authorities: &str) -> Result<Value> {
        Ok(json!({
            "tls.crt": self.read(&format!("{stem}.pem"))?,
            "tls.key": self.read(&format!("{stem}-key.pem"))?,
            "ca.crt": authorities,
        }))
    }

    pub(crate) fn read(&self, file: &str) -> Result<String> {
        std::fs::read_to_string(self.dir.join(file)).with_context(|| format!("read {file}"))
    }

    /// The rows of `regraft get WHAT`, from the member in the pod with this ordinal.
    pub(crate) fn get(&self, ordinal: usize, what: &str) -> Result<Vec<Value>> {
        let rows = Program::new(Binary::Regraft.path()?)
            .within(COMMAND_BOUND)
            .env("REGRAFT_ADDRESS", format!("{}:{ADMIN_PORT}", host(ordinal)))
            .env("REGRAFT_CA", &self.tls.ca)
            .env("REGRAFT_CERT", &self.tls.cert)
            .env("REGRAFT_KEY", &self.tls.key)
            .args(["get", what, "--output=json"])
            .run()?;
        serde_json::from_str(&rows).with_context(|| format!("read the {what}"))
    }

    fn new(dir: &Path) -> Result<Self> {
        std::fs::create_dir_all(dir).with_context(|| format!("create {}", dir.display()))?;
        Ok(Self {
            dir: dir.to_path_buf(),
            tls: TlsPaths {
                ca: dir.join("ca.pem"),
                cert: dir.join("client-tester.pem"),
                key: dir.join("client-tester-key.pem"),
            },
        })
    }
}

/// The name of the member in the pod with this ordinal.
pub(crate) fn host(ordinal: usize) -> String {
    format!("regraft-{ordinal}.regraft-members.{NAMESPACE}.svc.cluster.local")
}

/// The data of the Secret in which the members keep their authority.
pub(crate) fn authority(site: &Site) -> Result<Value> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/secrets/regraft-ca");
    let data = site.api().get(&path)?["data"].take();
    let data = data["ca-key.pem"].is_string().then_some(data);
    data.context("the Secret regraft-ca has no key")
}
