//! Private keys for SOPS files. They reach the helper only through its input.

use data_encoding::HEXLOWER;
use secrecy::{ExposeSecret as _, SecretString};
use serde::{Serialize, Serializer};
use sha2::{Digest as _, Sha256};

/// The content of a file with age identities or an armored PGP key.
#[derive(Clone, Debug, Serialize)]
pub struct Key {
    /// Names the file in messages.
    pub name: String,
    /// Its content.
    #[serde(serialize_with = "exposed")]
    pub text: SecretString,
}

/// How a build treats encrypted values.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub enum Decryption {
    /// It puts in placeholders. Nobody may apply the result.
    Placeholders,
    /// It decrypts them. A file that no key opens is an error.
    With {
        /// May be empty.
        keys: Vec<Key>,
    },
}

impl Decryption {
    /// Keeps cached results apart: a build never gets what other keys decrypted.
    pub(crate) fn id(&self) -> String {
        // Text and lists always are JSON.
        let text = serde_json::to_vec(self).unwrap_or_default();
        HEXLOWER.encode(&Sha256::digest(text))
    }
}

fn exposed<S: Serializer>(text: &SecretString, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(text.expose_secret())
}
