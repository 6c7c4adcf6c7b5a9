//! Connects the key files of `regraft.yaml` with Git and the helper. Every use reads the files again, so keys rotate
//! without a restart.

use crate::failure;
use regraft_build::signature::{PublicKeys, sign};
use regraft_repo::{SecretSource, Signer, Verifier};
use secrecy::{ExposeSecret as _, SecretString};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// Signatures that are remembered: more than the pinned commits of a large repository.
const ACCEPTED_MAX: usize = 4096;
/// Bytes that are read of a private key. A PGP key brings its subkeys and certifications.
const KEY_BYTES_MAX: u64 = 1024 * 1024;

/// The keys that may sign for a repository.
#[derive(Debug)]
pub(crate) struct TrustedKeys {
    files: Vec<PathBuf>,
    /// Every poll and every build asks about the same commits. That must not start a process.
    accepted: Mutex<Accepted>,
}

/// Digests of payload and signature that these keys accepted.
#[derive(Debug, Default)]
struct Accepted {
    keys: Option<PublicKeys>,
    signed: BTreeSet<[[u8; 32]; 2]>,
}

/// The place of regraft's own key. It never holds the key itself.
#[derive(Debug)]
pub(crate) struct SigningKey {
    pub(crate) file: PathBuf,
    pub(crate) passphrase: Option<SecretSource>,
}

impl TrustedKeys {
    pub(crate) fn new(files: Vec<PathBuf>) -> Self {
        Self {
            files,
            accepted: Mutex::default(),
        }
    }
}

impl Verifier for TrustedKeys {
    fn verify(&self, payload: &[u8], signature: &[u8]) -> Result<(), String> {
        let keys = PublicKeys::read(&self.files)?;
        let signed: [[u8; 32]; 2] = [payload, signature].map(|it| Sha256::digest(it).into());
        let mut accepted = self.accepted.lock().unwrap_or_else(PoisonError::into_inner);
        if accepted.keys.as_ref() != Some(&keys) || accepted.signed.len() >= ACCEPTED_MAX {
            accepted.signed.clear();
        }
        if !accepted.signed.contains(&signed) {
            let key = keys.verify(payload, signature)?;
            tracing::debug!(key, "signature verified");
            accepted.keys = Some(keys);
            accepted.signed.insert(signed);
        }
        Ok(())
    }
}

impl SigningKey {
    fn read(&self) -> std::io::Result<SecretString> {
        let mut bytes = Vec::new();
        let file = std::fs::File::open(&self.file)?;
        file.take(KEY_BYTES_MAX).read_to_end(&mut bytes)?;
        // The helper explains that a binary key needs armor.
        Ok(String::from_utf8_lossy(&bytes).into_owned().into())
    }
}

impl Signer for SigningKey {
    fn sign(&self, payload: &[u8]) -> Result<String, String> {
        let load = |source: &SecretSource| source.load().map_err(|error| failure::chain(&error));
        let key = self
            .read()
            .map_err(|error| format!("cannot read {}: {error}", self.file.display()))?;
        let passphrase = self.passphrase.as_ref().map(load).transpose()?;
        let passphrase = passphrase.as_ref().map_or("", |it| it.expose_secret());
        sign(key.expose_secret(), passphrase, payload)
    }
}
