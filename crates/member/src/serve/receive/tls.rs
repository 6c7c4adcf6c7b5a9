//! The certificate that senders see. They themselves show a token.

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError, RwLock};

const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The configuration of the moment.
pub(super) struct ServerTls {
    files: (PathBuf, PathBuf),
    current: RwLock<Arc<ServerConfig>>,
}

impl ServerTls {
    /// Reads certificate and key.
    pub(super) fn load(files: (PathBuf, PathBuf)) -> Result<Self, String> {
        let current = RwLock::new(read(&files.0, &files.1)?);
        Ok(Self { files, current })
    }

    /// Reads them again; new connections use them.
    pub(super) fn reload(&self) -> Result<(), String> {
        let new = read(&self.files.0, &self.files.1)?;
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = new;
        Ok(())
    }

    pub(super) fn files(&self) -> [PathBuf; 2] {
        self.files.clone().into()
    }

    pub(super) fn current(&self) -> Arc<ServerConfig> {
        let current = self.current.read().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&current)
    }
}

fn read(cert: &Path, key: &Path) -> Result<Arc<ServerConfig>, String> {
    let unusable = |file: &Path, error: String| format!("{}: {error}", file.display());
    let chain = CertificateDer::pem_file_iter(cert).and_then(Iterator::collect);
    let chain: Vec<_> = chain.map_err(|error| unusable(cert, error.to_string()))?;
    let secret = PrivateKeyDer::from_pem_file(key);
    let secret = secret.map_err(|error| unusable(key, error.to_string()))?;
    let config = ServerConfig::builder_with_provider(regraft_identity::provider())
        .with_safe_default_protocol_versions()
        .map(|it| it.with_no_client_auth())
        .and_then(|it| it.with_single_cert(chain, secret));
    let mut config = config.map_err(|error| unusable(cert, error.to_string()))?;
    config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).into();
    Ok(Arc::new(config))
}
