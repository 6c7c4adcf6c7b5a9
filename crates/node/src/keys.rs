//! Connects the key files of `regraft.yaml` with Git and the helper. Every use reads the files again, so keys rotate
//! without a restart.

use crate::failure;
use regraft_build::signature::{PublicKeys, sign};
use regraft_repo::{SecretSource, Signer, Verifier};
use secrecy::ExposeSecret as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// The keys that may sign for a repository.
#[derive(Debug)]
pub(crate) struct TrustedKeys {
    files: Vec<PathBuf>,
    /// Every poll asks about the same tip. That must not start a process.
    last_accepted: Mutex<Option<Question>>,
}

#[derive(Debug, PartialEq, Eq)]
struct Question {
    keys: PublicKeys,
    payload: Vec<u8>,
    signature: Vec<u8>,
}

/// The place of regraft's own key. It never holds the key itself.
#[derive(Debug)]
pub(crate) struct SigningKey {
    pub(crate) key: SecretSource,
    pub(crate) passphrase: Option<SecretSource>,
}

impl TrustedKeys {
    pub(crate) fn new(files: Vec<PathBuf>) -> Self {
        Self {
            files,
            last_accepted: Mutex::default(),
        }
    }
}

impl Verifier for TrustedKeys {
    fn verify(&self, payload: &[u8], signature: &[u8]) -> Result<(), String> {
        let question = Question {
            keys: PublicKeys::read(&self.files)?,
            payload: payload.to_vec(),
            signature: signature.to_vec(),
        };
        let mut last = self
            .last_accepted
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if last.as_ref() != Some(&question) {
            let key = question.keys.verify(payload, signature)?;
            tracing::debug!(key, "signature verified");
            *last = Some(question);
        }
        Ok(())
    }
}

impl Signer for SigningKey {
    fn sign(&self, payload: &[u8]) -> Result<String, String> {
        let load = |source: &SecretSource| source.load().map_err(|error| failure::chain(&error));
        let key = load(&self.key)?;
        let passphrase = self.passphrase.as_ref().map(load).transpose()?;
        let passphrase = passphrase.as_ref().map_or("", |it| it.expose_secret());
        sign(key.expose_secret(), passphrase, payload)
    }
}
