//! A real Dex: an OIDC provider with its own accounts and one client. It keeps its data in memory.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::binaries::Binary;
use crate::error::Error;
use crate::ports::Port;
use crate::process::{Process, Program};

/// It makes a signing key first.
const READY_BOUND: Duration = Duration::from_secs(60);
/// bcrypt of [`Dex::PASSWORD`], at the lowest cost that Dex accepts.
const PASSWORD_HASH: &str = "$2b$10$UpYJ62Q.kfQ6G7TS8M2g5ONslGekbQ4dnG6saMaONkcrQm6JKQaKW";

/// A running Dex. Dropping it ends it.
#[derive(Debug)]
pub struct Dex {
    _process: Process,
    port: Port,
}

impl Dex {
    /// The id of its client.
    pub const CLIENT_ID: &str = "regraft";
    /// That client's secret.
    pub const CLIENT_SECRET: &str = "secret-of-the-client";
    /// The password of every account.
    pub const PASSWORD: &str = "only-for-tests";

    /// Starts one in a folder below `dir`. An account is an email address with its groups.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(
        dir: &Path,
        redirect_uri: &str,
        accounts: &[(&str, &[&str])],
    ) -> Result<Self, Error> {
        let binary = Binary::Dex.path()?;
        let dir = dir.join("dex");
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let port = Port::reserve()?;
        let config = dir.join("config.yaml");
        let text = configuration(&port, redirect_uri, accounts).to_string();
        std::fs::write(&config, text).map_err(Error::file("write", &config))?;
        let program = Program::new(binary).args(["serve"]).args([config]);
        let mut process = Process::start("dex", &program, &dir.join("log"))?;
        process.wait_listening(port.number(), READY_BOUND)?;
        Ok(Self {
            _process: process,
            port,
        })
    }

    /// The issuer of its ID tokens. It has a path, as most installations of Dex do.
    #[must_use]
    pub fn issuer(&self) -> String {
        issuer(&self.port)
    }
}

fn configuration(port: &Port, redirect_uri: &str, accounts: &[(&str, &[&str])]) -> Value {
    let passwords = accounts.iter().map(|(email, groups)| {
        json!({"email": email, "username": email, "userID": email, "hash": PASSWORD_HASH, "groups": groups})
    });
    let passwords: Vec<Value> = passwords.collect();
    json!({
        "issuer": issuer(port),
        "web": {"http": format!("127.0.0.1:{}", port.number())},
        "storage": {"type": "memory"},
        "staticClients": [{
            "id": Dex::CLIENT_ID,
            "name": "regraft",
            "secret": Dex::CLIENT_SECRET,
            "redirectURIs": [redirect_uri],
        }],
        "enablePasswordDB": true,
        "staticPasswords": passwords,
    })
}

fn issuer(port: &Port) -> String {
    format!("http://127.0.0.1:{}/dex", port.number())
}
