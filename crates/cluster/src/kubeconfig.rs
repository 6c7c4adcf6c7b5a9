//! What a kubeconfig names.

use crate::connection::KubeconfigSource;
use crate::error::{Error, chain};
use crate::proxy;
use http::Uri;
use kube::config::{
    AuthInfo, Cluster, ExecAuthCluster, Kubeconfig, KubeconfigError, LoadDataError,
};
use regraft_model::text::redact;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// Bytes of a kubeconfig: two thousand clusters with their certificates. The library reads a file of any size; it bounds only
/// what aliases expand to, at 64 MiB.
const MAX_FILE_BYTES: u64 = 16 * 1024 * 1024;

const SERVICE_ACCOUNT_TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

impl KubeconfigSource {
    /// URL of the API server, without asking it anything.
    ///
    /// # Errors
    ///
    /// The file cannot be read, is no kubeconfig, or its context names what it does not have.
    pub fn server(&self) -> Result<String, Error> {
        let kubeconfig = read(&self.path)?;
        let (cluster, _) = self.named(&kubeconfig)?;
        Ok(cluster.server.clone().unwrap_or_default())
    }

    /// The file's `current-context`, and the names of all its contexts.
    ///
    /// # Errors
    ///
    /// The file cannot be read, or is no kubeconfig.
    pub fn contexts(&self) -> Result<(Option<String>, Vec<String>), Error> {
        let kubeconfig = read(&self.path)?;
        let current = kubeconfig.current_context.filter(|it| !it.is_empty());
        let names = kubeconfig.contexts.into_iter().map(|it| it.name);
        Ok((current, names.collect()))
    }

    /// Whether it signs in with the token that Kubernetes mounts into this pod. Only the pod's own cluster accepts that token.
    #[must_use]
    pub fn uses_own_service_account(&self) -> bool {
        self.files()
            .iter()
            .any(|file| file == Path::new(SERVICE_ACCOUNT_TOKEN))
    }

    /// The files that a client of it is made from, the kubeconfig itself first. People and programs replace them in
    /// place.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let mut files = vec![self.path.clone()];
        let Ok(kubeconfig) = read(&self.path) else {
            return files;
        };
        if let Ok((cluster, user)) = self.named(&kubeconfig) {
            let of_user = user
                .into_iter()
                .flat_map(|user| [&user.token_file, &user.client_certificate, &user.client_key]);
            let all = std::iter::once(&cluster.certificate_authority).chain(of_user);
            files.extend(all.flatten().map(PathBuf::from));
        }
        files
    }

    /// The cluster and the user of the context in use.
    fn named<'a>(
        &self,
        kubeconfig: &'a Kubeconfig,
    ) -> Result<(&'a Cluster, Option<&'a AuthInfo>), Error> {
        let Self { path, context, .. } = self;
        let missing = |what: &str, name: &str| Error::Kubeconfig {
            path: path.clone(),
            reason: format!("it has no {what} `{name}`"),
        };
        let context = match (context, &kubeconfig.current_context) {
            (Some(name), _) | (None, Some(name)) if !name.is_empty() => name,
            _ => {
                return Err(Error::Kubeconfig {
                    path: path.clone(),
                    reason: "it has no current-context, and no context is specified".to_owned(),
                });
            }
        };
        let mut contexts = kubeconfig.contexts.iter();
        let context = contexts
            .find(|it| it.name == *context)
            .and_then(|it| it.context.as_ref())
            .ok_or_else(|| missing("context", context))?;
        let mut users = kubeconfig.auth_infos.iter();
        let user = match &context.user {
            None => None,
            Some(name) => {
                let user = users.find(|it| it.name == *name);
                user.ok_or_else(|| missing("user", name))?
                    .auth_info
                    .as_ref()
            }
        };
        let mut clusters = kubeconfig.clusters.iter();
        let cluster = clusters
            .find(|it| it.name == context.cluster)
            .and_then(|it| it.cluster.as_ref())
            .filter(|it| it.server.is_some())
            .ok_or_else(|| missing("cluster with a server", &context.cluster))?;
        match cluster.server.as_deref().and_then(no_server) {
            Some(reason) => Err(Error::Kubeconfig {
                path: path.clone(),
                reason,
            }),
            None => Ok((cluster, user)),
        }
    }
}

/// Why nothing can be asked at an address. The client takes any, and panics at the first request.
fn no_server(server: &str) -> Option<String> {
    let uri: Option<Uri> = server.parse().ok();
    let scheme = uri.as_ref().and_then(Uri::scheme_str);
    let host = uri.as_ref().and_then(Uri::host);
    let redacted = redact(server);
    match scheme {
        Some("http" | "https") if host.is_some_and(|it| !it.is_empty()) => None,
        None if !server.contains("://") => Some(format!(
            "the server `{redacted}` has no scheme; write https://{redacted}"
        )),
        _ => Some(format!(
            "the server `{redacted}` is not an address such as https://HOST:6443"
        )),
    }
}

/// A file that is named and cannot be read. The client says only what it wanted to do with it.
fn missing_file(cluster: &Cluster, user: Option<&AuthInfo>) -> Option<String> {
    let user = user.cloned().unwrap_or_default();
    let named = [
        (
            "certificate-authority",
            &cluster.certificate_authority,
            cluster.certificate_authority_data.is_some(),
        ),
        (
            "client-certificate",
            &user.client_certificate,
            user.client_certificate_data.is_some(),
        ),
        (
            "client-key",
            &user.client_key,
            user.client_key_data.is_some(),
        ),
    ];
    // Data in the kubeconfig itself wins over a file.
    let files = named.into_iter().filter(|(_, _, has_data)| !has_data);
    files.into_iter().find_map(|(field, path, _)| {
        let path = path.as_ref()?;
        let error = std::fs::File::open(path).err()?;
        Some(format!("its {field} {path} cannot be read: {error}"))
    })
}

/// The configuration of a client for one context; the current one where none is named.
///
/// The library's loader would read `HTTPS_PROXY` and `NO_PROXY` by rules of its own. It fails on a comma at the end.
pub(crate) fn from_file(source: &KubeconfigSource) -> Result<kube::Config, Error> {
    let kubeconfig = read(&source.path)?;
    let (cluster, user) = source.named(&kubeconfig)?;
    let mut config = without_proxy(cluster, user).map_err(|reason| Error::Kubeconfig {
        path: source.path.clone(),
        reason,
    })?;
    let (named, environment) = (cluster.proxy_url.as_deref(), proxy::Environment::own());
    if let Some(tunnel) = proxy::of(&config.cluster_url, named, &environment)? {
        (config.proxy_url, config.cluster_url) = (Some(tunnel.proxy), tunnel.server);
    }
    Ok(config)
}

fn without_proxy(cluster: &Cluster, user: Option<&AuthInfo>) -> Result<kube::Config, String> {
    if let Some(reason) = missing_file(cluster, user) {
        return Err(reason);
    }
    // This conversion loads the authority from its data or its file.
    let loaded = ExecAuthCluster::try_from(cluster).map_err(|error| in_words(&error))?;
    let server = cluster.server.as_deref().unwrap_or_default();
    let mut config = kube::Config::new(server.parse::<Uri>().map_err(|error| chain(&error))?);
    let authority = loaded.certificate_authority_data.as_deref();
    config.root_cert = authority.map(certificates).transpose()?;
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.disable_compression = cluster.disable_compression.unwrap_or_default();
    config.tls_server_name.clone_from(&cluster.tls_server_name);
    config.auth_info = user.cloned().unwrap_or_default();
    if let Some(plugin) = &mut config.auth_info.exec
        && plugin.provide_cluster_info
    {
        plugin.cluster = Some(loaded);
    }
    Ok(config)
}

fn certificates(authority: &[u8]) -> Result<Vec<Vec<u8>>, String> {
    let mut blocks = pem::parse_many(authority)
        .map_err(|error| format!("its CA certificate is not PEM: {error}"))?;
    blocks.retain(|block| block.tag() == "CERTIFICATE");
    Ok(blocks.into_iter().map(pem::Pem::into_contents).collect())
}

fn in_words(error: &KubeconfigError) -> String {
    match error {
        KubeconfigError::LoadCertificateAuthority(LoadDataError::DecodeBase64(_)) => {
            "its `certificate-authority-data` is not base64; encode the PEM file again".to_owned()
        }
        other => chain(other),
    }
}

/// Reads the token of a user out of its file, if it has one there. Editors end it with a line's end, some begin it with a
/// byte-order mark; neither is part of it.
pub(crate) fn read_token(user: &mut AuthInfo) -> Result<(), Error> {
    let (None, Some(path)) = (&user.token, &user.token_file) else {
        return Ok(());
    };
    let failed = |why: String| Error::Client {
        reason: format!("cannot read token file {path}: {why}"),
    };
    let text = std::fs::read_to_string(path).map_err(|error| failed(error.to_string()))?;
    let token = text.trim_start_matches('\u{feff}').trim();
    if token.is_empty() {
        return Err(failed("it is empty".to_owned()));
    }
    if token.contains(char::is_whitespace) {
        return Err(failed("it contains more than just a token".to_owned()));
    }
    user.token = Some(token.to_owned().into());
    Ok(())
}

fn read(path: &Path) -> Result<Kubeconfig, Error> {
    let failed = |reason: String| Error::Kubeconfig {
        path: path.to_owned(),
        reason,
    };
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes))
        .map_err(|error| failed(error.to_string()))?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        let limit_mib = MAX_FILE_BYTES >> 20;
        return Err(failed(format!("it is larger than {limit_mib} MiB")));
    }
    if matches!(*bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) && !bytes.len().is_multiple_of(2) {
        // The library takes two bytes at a time without looking.
        return Err(failed("it is truncated UTF-16".to_owned()));
    }
    Kubeconfig::read_from(path).map_err(|error| failed(chain(&error)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use secrecy::ExposeSecret as _;

    const TWO: &str = "\
apiVersion: v1
current-context: one
contexts:
  - {name: one, context: {cluster: a, user: me}}
  - {name: two, context: {cluster: b, user: me}}
  - {name: three, context: {cluster: c, user: me}}
  - {name: four, context: {cluster: a, user: you}}
clusters:
  - {name: a, cluster: {server: 'https://a.example:6443'}}
  - {name: b, cluster: {server: 'https://b.example:6443'}}
users:
  - {name: me, user: {token: hunter2}}
";

    fn server(text: &str, context: Option<&str>) -> Result<String, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubeconfig");
        std::fs::write(&path, text).unwrap();
        let context = context.map(str::to_owned);
        let source = KubeconfigSource {
            path,
            context,
            namespace: None,
        };
        source.server().map_err(|error| {
            let text = error.to_string();
            assert!(!text.contains("hunter2"), "{text}");
            text.split_once("kubeconfig: ").unwrap().1.to_owned()
        })
    }

    fn at(path: &Path) -> KubeconfigSource {
        KubeconfigSource {
            path: path.to_owned(),
            context: None,
            namespace: None,
        }
    }

    #[test]
    fn the_server_is_that_of_the_context_in_use() {
        let good = |context| server(TWO, context).unwrap();
        assert_eq!(good(None), "https://a.example:6443");
        assert_eq!(good(Some("two")), "https://b.example:6443");
    }

    #[test]
    fn a_kubeconfig_that_is_huge_or_expands_without_end_is_refused() {
        let padded = format!("{TWO}# {}\n", "x".repeat(17 << 20));
        assert_eq!(
            server(&padded, None).unwrap_err(),
            "it is larger than 16 MiB"
        );
        let with_copies = |count: usize| {
            let (text, copies) = ("x".repeat(1 << 20), "*a, ".repeat(count));
            server(
                &format!("text: &a {text}\ncopies: [{copies}]\n\n\n\n\n{TWO}"),
                None,
            )
        };
        assert_eq!(with_copies(1).unwrap(), "https://a.example:6443");
        assert!(with_copies(90).is_err());
    }

    #[test]
    fn what_a_kubeconfig_lacks_is_named() {
        let bad = |text: &str, context| server(text, context).unwrap_err();
        assert_eq!(
            bad(TWO, Some("three")),
            "it has no cluster with a server `c`"
        );
        assert_eq!(bad(TWO, Some("four")), "it has no user `you`");
        assert_eq!(bad(TWO, Some("five")), "it has no context `five`");
        assert_eq!(
            bad("kind: Config", None),
            "it has no current-context, and no context is specified"
        );
        for (server, told) in [
            (
                "a.example:6443",
                "the server `a.example:6443` has no scheme; write https://a.example:6443",
            ),
            (
                "ftp://a.example",
                "the server `ftp://a.example` is not an address such as https://HOST:6443",
            ),
        ] {
            let text = TWO.replace("https://a.example:6443", server);
            assert_eq!(bad(&text, None), told);
        }
        assert_eq!(
            bad("users: [{name: a, user: {token: hunter2", None),
            "it is not a valid kubeconfig file"
        );
    }

    #[test]
    fn a_kubeconfig_is_read_in_utf_16_as_well() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubeconfig");
        let units = format!("\u{feff}{TWO}");
        let mut bytes: Vec<u8> = units.encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&path, &bytes).unwrap();
        let source = KubeconfigSource {
            path: path.clone(),
            context: None,
            namespace: None,
        };
        assert_eq!(source.server().unwrap(), "https://a.example:6443");
        bytes.pop();
        std::fs::write(&path, bytes).unwrap();
        let error = source.server().unwrap_err().to_string();
        assert!(error.ends_with("truncated UTF-16"), "{error}");
    }

    #[test]
    fn a_token_is_read_without_what_an_editor_adds() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        let read = |text: &str| {
            std::fs::write(&path, text).unwrap();
            let mut user = AuthInfo {
                token_file: Some(path.display().to_string()),
                ..AuthInfo::default()
            };
            let told = |error: Error| {
                let text = error.to_string();
                text.replace(&path.display().to_string(), "FILE")
            };
            read_token(&mut user).map_err(told)?;
            Ok::<_, String>(user.token.unwrap().expose_secret().to_owned())
        };
        for text in ["abc", "abc\n", "\u{feff}abc\r\n"] {
            assert_eq!(read(text).unwrap(), "abc");
        }
        let empty = "cannot build a client: cannot read token file FILE: it is empty";
        assert_eq!(read("\n").unwrap_err(), empty);
        assert!(read("token: abc\n").is_err());
    }

    /// The variables belong to the whole process, so this test starts itself again with them.
    #[test]
    fn no_proxy_may_end_with_a_comma_and_a_malformed_proxy_is_named() {
        const NO_PROXY: &str = "10.0.0.0/8, a.example,";
        if std::env::var("NO_PROXY").as_deref() != Ok(NO_PROXY) {
            let child = std::process::Command::new(std::env::current_exe().unwrap())
                .arg("no_proxy_may_end_with_a_comma")
                .envs([("HTTPS_PROXY", "http://pro xy"), ("NO_PROXY", NO_PROXY)])
                .output();
            let printed = String::from_utf8(child.unwrap().stdout).unwrap();
            return assert!(printed.contains("ok. 1 passed"), "{printed}");
        }
        let file = tempfile::NamedTempFile::new().unwrap();
        let load = |from: &str, to: &str| {
            std::fs::write(&file, TWO.replace(from, to)).unwrap();
            from_file(&at(file.path()))
        };
        assert_eq!(load("", "").unwrap().proxy_url, None);
        let named = load("{server:", "{proxy-url: 'http://near:3128', server:");
        assert_eq!(named.unwrap().proxy_url.unwrap(), "http://near:3128/");
        let error = load("a.example", "c.example").unwrap_err().to_string();
        assert!(
            error.contains("HTTPS_PROXY is not a valid proxy URL"),
            "{error}"
        );
    }

    #[test]
    fn data_that_is_not_base64_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubeconfig");
        let text = TWO.replace(
            "server: 'https://a",
            "certificate-authority-data: 'ä', server: 'https://a",
        );
        std::fs::write(&path, text).unwrap();
        let error = from_file(&at(&path)).unwrap_err().to_string();
        let (_, told) = error.split_once("kubeconfig: ").unwrap();
        insta::assert_snapshot!(told, @"its `certificate-authority-data` is not base64; encode the PEM file again");
    }

    #[test]
    fn a_file_that_a_kubeconfig_names_and_that_is_not_there_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubeconfig");
        let named = "certificate-authority: nowhere.crt, server: 'https://a";
        std::fs::write(&path, TWO.replace("server: 'https://a", named)).unwrap();
        let error = from_file(&at(&path)).unwrap_err().to_string();
        assert!(error.contains("its certificate-authority"), "{error}");
        assert!(error.contains("nowhere.crt cannot be read"), "{error}");
    }

    #[test]
    fn a_kubeconfig_that_is_not_there_is_told() {
        let folder = tempfile::tempdir().unwrap();
        let missing = folder.path().join("none");
        let error = from_file(&at(&missing)).unwrap_err().to_string();
        assert!(error.contains("No such file"), "{error}");
    }
}
