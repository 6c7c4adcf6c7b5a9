//! Connects the key files of `regraft.yaml` with Git and the helper. Every use reads the files again, so keys rotate
//! without a restart.

use regraft_build::signature::{PublicKeys, sign};
use regraft_model::time::Timestamp;
use regraft_process::{clock, failure};
use regraft_repo::{SecretSource, Signer, Verifier};
use secrecy::{ExposeSecret as _, SecretString};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// Signatures that are remembered: more than the pinned commits of a large repository.
const ACCEPTED_MAX: usize = 4096;
/// Time for which signatures are remembered. A key expires without a change of its file.
const ACCEPTED_MAX_MS: u64 = 60 * 60 * 1000;
/// Bytes that are read of a private key. A PGP key brings its subkeys and certifications.
const KEY_BYTES_MAX: u64 = 1024 * 1024;

/// The keys that may sign for a repository.
#[derive(Debug)]
pub struct TrustedKeys {
    files: Vec<PathBuf>,
    /// Every poll and every build asks about the same commits. That must not start a process.
    accepted: Mutex<Accepted>,
}

/// Digests of payload and signature that these keys accepted.
#[derive(Debug, Default)]
struct Accepted {
    keys: Option<PublicKeys>,
    signed: BTreeSet<[[u8; 32]; 2]>,
    /// When `signed` was last emptied.
    since: Timestamp,
}

/// The place of regraft's own key. It never holds the key itself.
#[derive(Debug)]
pub struct SigningKey {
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
        accepted.forget_stale(&keys, clock::now());
        if !accepted.signed.contains(&signed) {
            let key = keys.verify(payload, signature)?;
            tracing::debug!(target: "regraft::keys", key, "signature verified");
            accepted.keys = Some(keys);
            accepted.signed.insert(signed);
        }
        Ok(())
    }
}

impl Accepted {
    /// Forgets all signatures if the keys have changed, or if the signatures are too many or too old.
    fn forget_stale(&mut self, keys: &PublicKeys, now: Timestamp) {
        // A clock that was set back must not extend the time.
        let is_old = now.0.abs_diff(self.since.0) >= ACCEPTED_MAX_MS;
        if is_old || self.keys.as_ref() != Some(keys) || self.signed.len() >= ACCEPTED_MAX {
            self.signed.clear();
            self.since = now;
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accepted_signature_is_forgotten_after_an_hour() {
        let keys = PublicKeys::read(&[]).unwrap();
        let mut accepted = Accepted {
            keys: Some(keys.clone()),
            ..Accepted::default()
        };
        for (minute, is_kept) in [
            (59, true),
            (60, false),
            (119, true),
            (120, false),
            (0, false),
        ] {
            accepted.signed.insert([[0; 32]; 2]);
            accepted.forget_stale(&keys, Timestamp(minute * 60_000));
            assert_eq!(accepted.signed.len(), usize::from(is_kept), "{minute}");
        }
    }
}
