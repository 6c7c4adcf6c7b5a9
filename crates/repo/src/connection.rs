//! One exchange with the remote: who we are, whom we trust, what went wrong in a word.

use crate::address::{self, Address, Transport};
use crate::certificate::{SentChain, Server};
use crate::config::Config;
use crate::credentials::Credentials;
use crate::error::{BEARER_REFUSED, Failure, OTHER_OWNER, PROXY_REFUSES};
use crate::host_keys;
use crate::known_hosts::{self, Offered};
use crate::ls_refs::QuickPoll;
use crate::store;
use crate::watch::{Abandoned, Beat, Wanted, watched};
use git2::cert::Cert;
use git2::{
    AutotagOption, CertificateCheckStatus, Cred, CredentialType, ErrorClass, ErrorCode,
    FetchOptions, Oid, ProxyOptions, PushOptions, RemoteCallbacks, RemoteRedirect,
};
use regraft_model::proposal::BranchTemplate;
use regraft_model::text::SecretValues;
use secrecy::{ExposeSecret, SecretString};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// What a server says beside the protocol (`remote: ...`) is kept up to here.
const MAX_SAID_BYTES: usize = 4096;

/// Branches for proposals that are told of: each waits for a person, or is removed soon.
const MAX_PROPOSALS: usize = 1000;

/// What libssh2 says when both sides know no algorithm in common.
const NO_COMMON_KEY: &str = "Unable to exchange encryption keys";

/// What libgit2 says of a folder that another user owns.
const NOT_OWNED: &str = "is not owned by current user";

/// A refspec that matches nothing: connecting with it lists the branches and downloads nothing.
pub(crate) const NOTHING: &str = "+refs/regraft/nothing:refs/regraft/nothing";

/// Where branches are; an absent one is missing.
pub(crate) type Heads = BTreeMap<String, Oid>;

/// What a remote lists of its branches.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Listed {
    /// Those that were asked for.
    pub(crate) wanted: Heads,
    /// Those for proposals, by whomever; nothing of them is downloaded.
    pub(crate) proposals: Heads,
    /// The branch that its `HEAD` names.
    pub(crate) default_branch: Option<String>,
}

impl Listed {
    /// Keeps a reference if it is a wanted branch or a proposal.
    pub(crate) fn add(
        &mut self,
        reference: &str,
        tip: Oid,
        wanted: &[String],
        template: &BranchTemplate,
    ) {
        let Some(name) = reference.strip_prefix("refs/heads/") else {
            return;
        };
        if wanted.iter().any(|wanted| wanted == name) {
            self.wanted.insert(name.to_owned(), tip);
        }
        if template.plan_of(name).is_some() && self.proposals.len() < MAX_PROPOSALS {
            self.proposals.insert(name.to_owned(), tip);
        }
    }
}

/// A remote with everything needed to talk to it.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) config: Config,
    pub(crate) address: Address,
    pub(crate) abandoned: Abandoned,
    pub(crate) sent_chain: Arc<SentChain>,
    pub(crate) quick_poll: Arc<QuickPoll>,
    /// Counts the reports of arriving objects.
    pub(crate) progress: Arc<AtomicU64>,
}

/// What to bring home.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Download {
    /// Only where the branches are.
    Nothing,
    /// Their commits, unless we have them.
    Branches,
}

/// What is learnt during one exchange, for the words of its failure.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    failure: RefCell<Option<Failure>>,
    said: RefCell<Vec<u8>>,
    asked: Cell<u32>,
}

impl Connection {
    /// Lists branches and, if wanted, fetches them into the clone: one connection, and nothing is downloaded for a
    /// branch whose tip we have.
    pub(crate) fn heads(
        self: &Arc<Self>,
        folder: &Path,
        branches: &[&str],
        download: Download,
    ) -> Result<Listed, Failure> {
        let connection = Arc::clone(self);
        let folder = folder.to_owned();
        let branches: Vec<String> = branches.iter().map(|name| (*name).to_owned()).collect();
        self.run(move |beat| connection.heads_now(beat, &folder, &branches, download))
    }

    /// Runs an operation under the configured patience.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        operation: impl FnOnce(&Beat) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        watched(self.config.patience, &self.abandoned, operation).map_err(|failure| {
            match self.configured_proxy() {
                Some(_) if self.is_plain() => failure.with_unused_proxy(),
                Some(_) => failure.with_used_proxy(),
                None => failure,
            }
        })
    }

    fn heads_now(
        &self,
        beat: &Beat,
        folder: &Path,
        branches: &[String],
        download: Download,
    ) -> Result<Listed, Failure> {
        let notes = Notes::default();
        let git = store::open_bare(folder).map_err(|error| Failure::Local(said(&error)))?;
        let is_fetched = |(name, tip): (&String, &Oid)| {
            git.refname_to_id(&store::tracking(name)).ok() == Some(*tip)
        };
        if download == Download::Branches
            && let Some(listed) = self.quick_poll.list(self, beat, branches)
            && listed.wanted.iter().all(is_fetched)
        {
            return Ok(listed);
        }
        beat.mark();
        let mut remote = git
            .remote_anonymous(self.address.url())
            .map_err(|error| Failure::Local(said(&error)))?;
        let refspecs: Vec<String> = match download {
            Download::Nothing => vec![NOTHING.to_owned()],
            Download::Branches => branches
                .iter()
                .map(|name| format!("+refs/heads/{name}:{}", store::tracking(name)))
                .collect(),
        };
        let mut options = self.fetch_options(self.callbacks(beat, &notes));
        remote
            .fetch(&refspecs, Some(&mut options), None)
            .map_err(|error| self.failure(&error, &notes))?;
        // The list outlives the connection it came with.
        let list = remote
            .list()
            .map_err(|error| self.failure(&error, &notes))?;
        self.quick_poll.note_full_list(list.len());
        let mut listed = Listed::default();
        for head in list {
            if head.name() == "HEAD" {
                let target = head.symref_target();
                let branch = target.and_then(|it| it.strip_prefix("refs/heads/"));
                listed.default_branch = branch.map(str::to_owned);
            }
            let template = &self.config.branch_template;
            listed.add(head.name(), head.oid(), branches, template);
        }
        Ok(listed)
    }

    /// Options of a fetch without tags.
    pub(crate) fn fetch_options<'a>(&'a self, callbacks: RemoteCallbacks<'a>) -> FetchOptions<'a> {
        let mut options = FetchOptions::new();
        options
            .remote_callbacks(callbacks)
            .proxy_options(self.proxy())
            .follow_redirects(self.redirects())
            .download_tags(AutotagOption::None)
            .update_fetchhead(false);
        if let Some(header) = self.bearer() {
            options.custom_headers(&[header.expose_secret()]);
        }
        options
    }

    /// Options of a push, with callbacks that the caller completed.
    pub(crate) fn push_options<'a>(&'a self, callbacks: RemoteCallbacks<'a>) -> PushOptions<'a> {
        let mut options = PushOptions::new();
        options
            .remote_callbacks(callbacks)
            .proxy_options(self.proxy())
            .follow_redirects(self.redirects());
        if let Some(header) = self.bearer() {
            options.custom_headers(&[header.expose_secret()]);
        }
        options
    }

    /// Callbacks every exchange needs.
    pub(crate) fn callbacks<'a>(&'a self, beat: &'a Beat, notes: &'a Notes) -> RemoteCallbacks<'a> {
        if let (Address::Ssh { host, port, .. }, Credentials::SshKey { known_hosts, .. }) =
            (&self.address, &self.config.credentials)
        {
            host_keys::note(known_hosts, host, *port);
        }
        if let (
            Address::Http {
                transport: Transport::Tls,
                host,
                ..
            },
            Some(_),
        ) = (&self.address, &self.config.certificate_authority)
        {
            self.sent_chain.prefetch(self.server(host));
        }
        let mut callbacks = RemoteCallbacks::new();
        callbacks
            .credentials(move |url, user, allowed| {
                beat.mark();
                self.credentials(url, user, allowed, notes)
                    .map_err(|failure| notes.stop(failure))
            })
            .certificate_check(move |shown, host| {
                beat.mark();
                self.trust(shown, host)
                    .map_err(|failure| notes.stop(failure))
            })
            .transfer_progress(move |_| {
                self.progress.fetch_add(1, Ordering::Relaxed);
                beat.mark() == Wanted::Yes
            })
            .sideband_progress(move |text| {
                notes.hear(text);
                beat.mark() == Wanted::Yes
            })
            .pack_progress(move |_, _, _| {
                beat.mark();
            })
            .push_transfer_progress(move |_, _, _| {
                beat.mark();
            });
        callbacks
    }

    fn credentials(
        &self,
        url: &str,
        user: Option<&str>,
        allowed: CredentialType,
        notes: &Notes,
    ) -> Result<Cred, Failure> {
        let no = |text: &str| Failure::Authentication(text.to_owned());
        let made = |cred: Result<Cred, git2::Error>| cred.map_err(|error| no(&said(&error)));
        if allowed.contains(CredentialType::USERNAME) {
            return made(Cred::username(self.ssh_user(user)));
        }
        // Asked once more after an answer means that the answer was refused.
        if notes.asked.replace(notes.asked.get() + 1) > 0 {
            return Err(no("the server refuses the credentials"));
        }
        match &self.config.credentials {
            Credentials::None => Err(no(
                "the server asks for credentials and none are configured",
            )),
            Credentials::Bearer { .. } => Err(no(BEARER_REFUSED)),
            Credentials::Basic { .. } if !self.is_home(url) => Err(no(
                "the server redirects to another host, and regraft does not send the credentials there",
            )),
            Credentials::Basic { user, password }
                if allowed.contains(CredentialType::USER_PASS_PLAINTEXT) =>
            {
                made(Cred::userpass_plaintext(user, password.expose_secret()))
            }
            Credentials::SshKey {
                private_key,
                passphrase,
                ..
            } if allowed.contains(CredentialType::SSH_KEY) => made(Cred::ssh_key(
                self.ssh_user(user),
                None,
                private_key,
                passphrase.as_ref().map(ExposeSecret::expose_secret),
            )),
            _ => Err(no(
                "the server does not accept the configured kind of credentials",
            )),
        }
    }

    fn trust(&self, shown: &Cert<'_>, host: &str) -> Result<CertificateCheckStatus, Failure> {
        if let Some(key) = shown.as_hostkey() {
            let raw = key.hostkey().unwrap_or_default();
            let offered = Offered {
                key_type: key_type(raw),
                key: raw,
            };
            return self
                .trust_host_key(offered, host)
                .map(|()| CertificateCheckStatus::CertificateOk);
        }
        let (Some(authority), Some(certificate)) =
            (&self.config.certificate_authority, shown.as_x509())
        else {
            // The system's authorities decide, as libgit2 checked already.
            return Ok(CertificateCheckStatus::CertificatePassthrough);
        };
        self.sent_chain
            .check(authority, certificate.data(), self.server(host))
            .map(|()| CertificateCheckStatus::CertificateOk)
            .map_err(Failure::Certificate)
    }

    /// libgit2 names only the host. After a redirect to another one, the port is a guess.
    fn server<'a>(&'a self, host: &'a str) -> Server<'a> {
        let port = match address::place(self.address.url()) {
            Some((Transport::Tls, home, port)) if home.eq_ignore_ascii_case(host) => port,
            _ => 443,
        };
        let proxy = &self.config.proxy;
        Server { host, port, proxy }
    }

    fn trust_host_key(&self, offered: Offered<'_>, host: &str) -> Result<(), Failure> {
        let Address::Ssh { port, .. } = &self.address else {
            return Err(Failure::Authentication(
                "the server sent a host key on a connection that is not SSH".to_owned(),
            ));
        };
        let Credentials::SshKey { known_hosts, .. } = &self.config.credentials else {
            return Err(Failure::Authentication(
                "ssh needs a private key and known_hosts, and none are configured".to_owned(),
            ));
        };
        known_hosts::check(known_hosts, host, *port, offered)
    }

    fn ssh_user<'a>(&'a self, asked: Option<&'a str>) -> &'a str {
        match &self.address {
            Address::Ssh { user, .. } => user,
            _ => asked.unwrap_or_default(),
        }
    }

    /// Whether a URL (after redirects) still is the configured host, and not less protected.
    fn is_home(&self, url: &str) -> bool {
        match (address::place(url), address::place(self.address.url())) {
            (Some(there), Some(home)) if there == home => true,
            // From http to https of the same host, as many servers redirect.
            (Some((Transport::Tls, there, 443)), Some((Transport::Plain, home, 80))) => {
                there == home
            }
            _ => false,
        }
    }

    fn redirects(&self) -> RemoteRedirect {
        match self.config.credentials {
            // The header would follow to any host.
            Credentials::Bearer { .. } => RemoteRedirect::None,
            _ => RemoteRedirect::Initial,
        }
    }

    fn is_plain(&self) -> bool {
        let place = address::place(self.address.url());
        matches!(place, Some((Transport::Plain, ..)))
    }

    fn configured_proxy(&self) -> Option<String> {
        let proxy = self.config.proxy.for_server(self.address.url());
        proxy.filter(|_| matches!(self.address, Address::Http { .. }))
    }

    /// libgit2 would read `NO_PROXY` by rules of its own. For `http://`, it would send the server what is meant for the proxy.
    fn proxy(&self) -> ProxyOptions<'_> {
        let mut options = ProxyOptions::new();
        if !self.is_plain()
            && let Some(proxy) = self.configured_proxy()
        {
            options.url(&regraft_outbound::escaped_proxy(&proxy));
        }
        options
    }

    fn bearer(&self) -> Option<SecretString> {
        match &self.config.credentials {
            Credentials::Bearer { token } => Some(SecretString::from(format!(
                "Authorization: Bearer {}",
                token.expose_secret()
            ))),
            _ => None,
        }
    }

    /// The failure of an exchange: what a callback found out, else what libgit2 says.
    pub(crate) fn failure(&self, error: &git2::Error, notes: &Notes) -> Failure {
        // A callback's words are our own. A gap in them would give a short secret away.
        if let Some(failure) = notes.failure.take() {
            return failure;
        }
        match classify(error, &notes.said()) {
            Failure::Local(text) if text.contains(NOT_OWNED) => {
                Failure::Unreachable(self.of_another_user().unwrap_or(text))
            }
            Failure::Unreachable(text) if text.contains(NO_COMMON_KEY) => self.no_known_type(text),
            Failure::Authentication(text) => Failure::Authentication(self.scrub(text)),
            Failure::Unreachable(text) => Failure::Unreachable(self.scrub(text)),
            Failure::NotFound(text) => Failure::NotFound(self.scrub(text)),
            Failure::Rejected(text) => Failure::Rejected(self.scrub(text)),
            Failure::Local(text) => Failure::Local(self.scrub(text)),
            other => other,
        }
    }

    /// Whose the folder is that libgit2 does not open.
    fn of_another_user(&self) -> Option<String> {
        let Address::File { path, .. } = &self.address else {
            return None;
        };
        let owner = std::fs::metadata(path).ok()?.uid();
        Some(format!("{} {OTHER_OWNER} {owner}", path.display()))
    }

    /// The server was asked for host keys of the known types only.
    fn no_known_type(&self, text: String) -> Failure {
        let (Address::Ssh { host, port, .. }, Credentials::SshKey { known_hosts, .. }) =
            (&self.address, &self.config.credentials)
        else {
            return Failure::Unreachable(text);
        };
        let lines = known_hosts::lines_of(known_hosts, host, *port);
        let types = lines.lines().filter_map(|line| line.split(' ').nth(1));
        let types: Vec<&str> = types.collect();
        match types.is_empty() {
            true => Failure::Unreachable(text),
            false => Failure::HostKeyUnknown {
                host: host.clone(),
                offered: format!(
                    "no key of a type that known_hosts lists for it ({})",
                    types.join(", ")
                ),
                known: String::new(),
            },
        }
    }

    /// A server may repeat what it was sent; our secrets go no further.
    pub(crate) fn scrub(&self, text: String) -> String {
        let secret = match &self.config.credentials {
            Credentials::Basic { password, .. } => Some(password),
            Credentials::Bearer { token } => Some(token),
            Credentials::SshKey { passphrase, .. } => passphrase.as_ref(),
            Credentials::None => None,
        };
        match secret.map(ExposeSecret::expose_secret) {
            Some(secret) => SecretValues::from_values([secret]).redact(&text),
            None => text,
        }
    }
}

impl Notes {
    /// Keeps the typed failure and gives libgit2 an error to stop with.
    fn stop(&self, failure: Failure) -> git2::Error {
        let text = failure.to_string();
        self.failure.replace(Some(failure));
        git2::Error::new(ErrorCode::User, ErrorClass::Callback, text)
    }

    fn hear(&self, text: &[u8]) {
        let mut said = self.said.borrow_mut();
        said.extend_from_slice(text);
        if let Some(excess @ 1..) = said.len().checked_sub(MAX_SAID_BYTES) {
            // A server reports its progress first and its error last, so the oldest whole lines go.
            let line_end = said[excess..]
                .iter()
                .position(|byte| b"\r\n".contains(byte));
            said.drain(..excess + line_end.unwrap_or(0));
        }
    }

    /// What the server said to people, on one line, without its progress reports.
    pub(crate) fn said(&self) -> String {
        let bytes = self.said.borrow();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text
            .split(['\n', '\r'])
            .map(str::trim)
            // Some servers frame what they say, or draw.
            .filter(|line| line.contains(char::is_alphanumeric) && *line != "error:")
            .filter(|line| !is_progress(line))
            .collect();
        lines.join("; ")
    }
}

fn is_progress(line: &str) -> bool {
    [
        "Enumerating objects",
        "Counting objects",
        "Compressing objects",
        "Resolving deltas",
        "Total ",
    ]
    .iter()
    .any(|start| line.starts_with(start))
}

/// libgit2's words as one failure. The server's own words come after them.
fn classify(error: &git2::Error, server: &str) -> Failure {
    let mut text = said(error);
    if !server.is_empty() {
        text = format!("{text}; the server says: {server}");
    }
    let message = text.to_ascii_lowercase();
    let has = |words: &[&str]| words.iter().any(|word| message.contains(word));
    match (error.code(), error.class()) {
        _ if has(&["object format", "unsupported extension name"]) => {
            Failure::UnsupportedFormat(text)
        }
        _ if has(&["proxy authentication required"]) => {
            Failure::Unreachable(PROXY_REFUSES.to_owned())
        }
        (ErrorCode::Auth, _) => Failure::Authentication(text),
        (ErrorCode::Certificate, _) => Failure::Certificate(text),
        (ErrorCode::Owner | ErrorCode::BareRepo, _) => Failure::Rejected(text),
        (ErrorCode::Timeout, _) => Failure::Unreachable(text),
        (_, ErrorClass::Http | ErrorClass::Ssl) if has(&["certificate"]) => {
            Failure::Certificate(text)
        }
        (_, ErrorClass::Http) if has(&["status code: 401", "status code: 403"]) => {
            Failure::Authentication(text)
        }
        (_, ErrorClass::Http) if has(&["status code: 404", "status code: 410"]) => {
            Failure::NotFound(text)
        }
        (_, ErrorClass::Ssh)
            if has(&["authenticat", "private key", "public key", "passphrase"]) =>
        {
            Failure::Authentication(text)
        }
        _ if has(&[
            "not found",
            "does not exist",
            "does not appear to be a git repository",
            "could not find repository",
            "failed to resolve path",
        ]) =>
        {
            Failure::NotFound(text)
        }
        (
            _,
            ErrorClass::Odb
            | ErrorClass::Zlib
            | ErrorClass::Indexer
            | ErrorClass::Object
            | ErrorClass::Reference
            | ErrorClass::Filesystem
            | ErrorClass::Config,
        ) => Failure::Local(text),
        _ => Failure::Unreachable(text),
    }
}

/// The message of an error; its code and class say nothing to people.
pub(crate) fn said(error: &git2::Error) -> String {
    error.message().trim().to_owned()
}

/// The type a key in wire format names itself: a string with its length in four bytes before it. libgit2's own
/// field is wrong for nistp521.
pub(crate) fn key_type(raw: &[u8]) -> &str {
    raw.split_first_chunk::<4>()
        .and_then(|(length, rest)| {
            let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
            std::str::from_utf8(rest.get(..length)?).ok()
        })
        .unwrap_or("unknown")
}
