//! A real mail server, aiosmtpd. It refuses the recipient `nobody@`, and passes no mail on.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;

use crate::binaries::Binary;
use crate::error::Error;
use crate::pki::Authority;
use crate::ports::Port;
use crate::process::{Process, Program};
use crate::wait;

/// A fraction of a second alone.
const READY_BOUND: Duration = Duration::from_secs(60);
/// Debian's packages are made for this one.
const PYTHON: &str = "/usr/bin/python3";

/// A running mail server. Dropping it ends it.
#[derive(Debug)]
pub struct MailServer {
    _process: Process,
    dir: PathBuf,
    /// It takes plain text, from anybody.
    pub plain: Port,
    /// It wants STARTTLS and a login.
    pub starttls: Port,
    /// It wants TLS from the first byte.
    pub implicit: Port,
    /// The certificate of its authority.
    pub ca: PathBuf,
}

impl MailServer {
    /// Its one user.
    pub const USER: &str = "regraft";

    /// Starts one in a folder below `dir`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path, password: &str) -> Result<Self, Error> {
        let module = Binary::Aiosmtpd.path()?;
        let module = module
            .canonicalize()
            .map_err(Error::file("find", &module))?;
        let packages = module.ancestors().nth(2).unwrap_or(&module);
        let dir = dir.join("mail");
        std::fs::create_dir_all(&dir).map_err(Error::file("create", &dir))?;
        let authority = Authority::new("mail")?;
        let server = authority.server("server", &["127.0.0.1"])?;
        for (name, text) in [
            ("ca.pem", authority.certificate_pem.as_str()),
            ("server.pem", &(server.key_pem + &server.certificate_pem)),
            ("server.py", include_str!("mail.py")),
        ] {
            let file = dir.join(name);
            std::fs::write(&file, text).map_err(Error::file("write", &file))?;
        }
        let (plain, starttls, implicit) = (Port::reserve()?, Port::reserve()?, Port::reserve()?);
        let program = Program::new(PYTHON)
            .args(["server.py", Self::USER, password])
            .args([&plain, &starttls, &implicit].map(|port| port.number().to_string()))
            .env("PYTHONPATH", packages)
            .current_dir(&dir);
        let mut process = Process::start("aiosmtpd", &program, &dir.join("log"))?;
        wait::until("the mail server is ready", READY_BOUND, || {
            match process.check() {
                Ok(()) if !dir.join("mails").exists() => Err("it starts".to_owned()),
                ready => Ok(ready),
            }
        })??;
        Ok(Self {
            _process: process,
            ca: dir.join("ca.pem"),
            dir,
            plain,
            starttls,
            implicit,
        })
    }

    /// Each mail as Python reads it, oldest first: `recipients`, `isAuthenticated`, `headers` and `text`.
    #[must_use]
    pub fn mails(&self) -> Vec<Value> {
        let lines = std::fs::read_to_string(self.dir.join("mails")).unwrap_or_default();
        lines
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect()
    }
}
