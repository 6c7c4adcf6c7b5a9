//! A real Gitea: a forge with pull requests and commit statuses, and an OIDC provider.
//!
//! Expected flow: `start` -> `user` -> `repository`, `call` -> drop. It listens on 127.0.0.1, keeps its data in SQLite,
//! and calls nobody.

use std::path::{Path, PathBuf};
use std::time::Duration;

use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::binaries::Binary;
use crate::error::Error;
use crate::git::{Author, WorkClone};
use crate::ports::Port;
use crate::process::{Process, Program};
use crate::wait;

/// A second on an idle machine.
const READY_BOUND: Duration = Duration::from_secs(60);
/// A merge runs several Git commands before Gitea answers.
const CALL_BOUND: Duration = Duration::from_secs(60);
const ADMIN: &str = "root";

/// A running Gitea. Dropping it ends it.
#[derive(Debug)]
pub struct Gitea {
    process: Process,
    port: Port,
    agent: ureq::Agent,
    home: PathBuf,
    admin: User,
}

/// An account.
#[derive(Clone, Debug)]
pub struct User {
    /// Its login. Its address is `NAME@example.com`.
    pub name: String,
    /// For the sign-in page.
    pub password: String,
    /// An access token with every scope, for the API and for Git.
    pub token: String,
}

impl Gitea {
    /// Starts one in a folder below `dir`.
    ///
    /// # Errors
    /// `MissingBinary` before the bootstrap; `Ended` or `TimedOut` when it does not get ready.
    pub fn start(dir: &Path) -> Result<Self, Error> {
        let binary = Binary::Gitea.path()?;
        let binary = binary.canonicalize().map_err(Error::file("find", binary))?;
        let (home, port) = (dir.join("gitea"), Port::reserve()?);
        std::fs::create_dir_all(&home).map_err(Error::file("create", &home))?;
        write_signing_key(&home)?;
        let config = home.join("app.ini");
        let programs = binary.parent().unwrap_or(&home);
        std::fs::write(&config, configuration(&home, programs, port.number()))
            .map_err(Error::file("write", &config))?;
        let gitea = |arguments: &[&str]| {
            Program::new(&binary)
                .env("HOME", &home)
                .env("GITEA_I_AM_BEING_UNSAFE_RUNNING_AS_ROOT", "true")
                .args([Path::new("--config"), &config])
                .args(arguments.iter().copied())
        };
        gitea(&["migrate"]).run()?;
        let (password, mail) = (password(ADMIN), format!("{ADMIN}@example.com"));
        gitea(&["admin", "user", "create", "--admin", "--username", ADMIN])
            .args(["--password", &password, "--email", &mail])
            .args(["--must-change-password=false"])
            .run()?;
        let process = Process::start("gitea", &gitea(&["web"]), &home.join("log.txt"))?;
        let agent = ureq::Agent::config_builder()
            .proxy(None)
            .http_status_as_error(false)
            .timeout_global(Some(CALL_BOUND));
        let mut started = Self {
            process,
            port,
            agent: agent.build().into(),
            home,
            admin: User {
                name: ADMIN.to_owned(),
                password,
                token: String::new(),
            },
        };
        started.wait_ready()?;
        started.admin.token = started.token(&started.admin, &["all"])?;
        Ok(started)
    }

    /// Where it listens, without a slash at the end. It is also the issuer of its ID tokens.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port.number())
    }

    /// The site's administrator.
    #[must_use]
    pub fn admin(&self) -> &User {
        &self.admin
    }

    /// Its process, to freeze and to thaw.
    #[must_use]
    pub fn process(&self) -> &Process {
        &self.process
    }

    /// Creates an account.
    ///
    /// # Errors
    /// As [`Gitea::call`].
    pub fn user(&self, name: &str) -> Result<User, Error> {
        let mut user = User {
            name: name.to_owned(),
            password: password(name),
            token: String::new(),
        };
        let account = json!({
            "username": name,
            "email": format!("{name}@example.com"),
            "password": user.password,
            "must_change_password": false,
        });
        self.call(&self.admin, "POST", "/admin/users", Some(&account))?;
        user.token = self.token(&user, &["all"])?;
        Ok(user)
    }

    /// Creates another access token, with scopes such as `write:repository`.
    ///
    /// # Errors
    /// As [`Gitea::call`].
    pub fn token(&self, user: &User, scopes: &[&str]) -> Result<String, Error> {
        let path = format!("/users/{}/tokens", user.name);
        let wanted = json!({"name": scopes.join(" "), "scopes": scopes});
        let basic = BASE64.encode(format!("{}:{}", user.name, user.password).as_bytes());
        let made = self.send(&format!("Basic {basic}"), "POST", &path, Some(&wanted))?;
        let token = made["sha1"].as_str().map(str::to_owned);
        token.ok_or_else(|| Error::Unreadable {
            what: "a new token".to_owned(),
            detail: made.to_string(),
        })
    }

    /// Creates an empty private repository in a new organisation, and gives its URL for Git.
    ///
    /// # Errors
    /// As [`Gitea::call`].
    pub fn repository(&self, organisation: &str, name: &str) -> Result<String, Error> {
        let owner = json!({"username": organisation});
        self.call(&self.admin, "POST", "/orgs", Some(&owner))?;
        let repository = json!({"name": name, "private": true, "default_branch": "main"});
        let path = format!("/orgs/{organisation}/repos");
        self.call(&self.admin, "POST", &path, Some(&repository))?;
        Ok(format!("{}/{organisation}/{name}.git", self.url()))
    }

    /// An empty clone in a new folder. It pulls from the repository `OWNER/NAME` and pushes to it, as `user`.
    ///
    /// # Errors
    /// When git fails.
    pub fn work_clone(&self, user: &User, project: &str, path: &Path) -> Result<WorkClone, Error> {
        let (name, token, port) = (&user.name, &user.token, self.port.number());
        let origin = format!("http://{name}:{token}@127.0.0.1:{port}/{project}.git");
        WorkClone::empty(path, &self.home, &Author::named(name), &origin)
    }

    /// Calls the API as `user`; `path` follows `/api/v1`. An empty answer is `Null`.
    ///
    /// # Errors
    /// `Refused` with the status and the body unless the status is 2xx; `Request`; `Unreadable`.
    pub fn call(
        &self,
        user: &User,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, Error> {
        self.send(&format!("token {}", user.token), method, path, body)
    }

    fn send(
        &self,
        authorization: &str,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, Error> {
        let asking = || -> Result<(u16, String), ureq::Error> {
            let request = ureq::http::Request::builder()
                .method(method)
                .uri(format!("{}/api/v1{path}", self.url()))
                .header("authorization", authorization)
                .header("content-type", "application/json")
                .body(body.map(Value::to_string).unwrap_or_default())?;
            let mut answer = self.agent.run(request)?;
            Ok((
                answer.status().as_u16(),
                answer.body_mut().read_to_string()?,
            ))
        };
        let (status, body) = asking().map_err(|source| Error::Request {
            method: method.to_owned(),
            path: path.to_owned(),
            source: std::io::Error::other(source),
        })?;
        match status {
            200..300 if body.trim().is_empty() => Ok(Value::Null),
            200..300 => serde_json::from_str(&body).map_err(|error| Error::Unreadable {
                what: format!("the answer to {method} {path}"),
                detail: error.to_string(),
            }),
            _ => Err(Error::Refused {
                method: method.to_owned(),
                path: path.to_owned(),
                status,
                body,
            }),
        }
    }

    fn wait_ready(&mut self) -> Result<(), Error> {
        let url = format!("{}/api/v1/version", self.url());
        wait::until("Gitea is ready", READY_BOUND, || {
            if let Err(ended) = self.process.check() {
                return Ok(Err(ended));
            }
            match self.agent.get(&url).call() {
                Ok(answer) if answer.status().is_success() => Ok(Ok(())),
                other => Err(format!("{other:?}")),
            }
        })?
    }
}

fn password(name: &str) -> String {
    format!("{name}-only-for-tests")
}

/// Gitea would spend seconds on a key of 4,096 bits for its ID tokens.
fn write_signing_key(home: &Path) -> Result<(), Error> {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256);
    let key = key.map_err(|source| Error::Certificate {
        name: "of Gitea's ID tokens".to_owned(),
        source,
    })?;
    let file = home.join("signing.pem");
    std::fs::write(&file, key.serialize_pem()).map_err(Error::file("write", &file))
}

fn configuration(home: &Path, programs: &Path, port: u16) -> String {
    let (home, programs) = (home.display(), programs.display());
    format!(
        "RUN_MODE = prod
WORK_PATH = {home}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = http://127.0.0.1:{port}/
STATIC_ROOT_PATH = {programs}
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 20000
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[oauth2]
JWT_SIGNING_PRIVATE_KEY_FILE = {home}/signing.pem
[openid]
ENABLE_OPENID_SIGNIN = false
[indexer]
ISSUE_INDEXER_TYPE = db
[webhook]
ALLOWED_HOST_LIST = loopback
[cron.update_checker]
ENABLED = false
[actions]
ENABLED = false
[packages]
ENABLED = false
[i18n]
LANGS = en-US
NAMES = English
[log]
LEVEL = Warn
"
    )
}
