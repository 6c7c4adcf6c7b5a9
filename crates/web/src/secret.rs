//! Random secrets, and what is derived from them.

use crate::refusal::Refusal;
use aws_lc_rs::{constant_time, digest, hmac, rand};
use data_encoding::BASE64URL_NOPAD;

/// Random bytes of a secret.
const SECRET_BYTES: usize = 32;

/// What a cookie or a link holds. It has no `Debug`.
#[derive(Clone)]
pub(crate) struct Secret([u8; SECRET_BYTES]);

impl Secret {
    pub(crate) fn random() -> Result<Self, Refusal> {
        let mut bytes = [0; SECRET_BYTES];
        let filled = rand::fill(&mut bytes);
        filled.map_err(|_| {
            Refusal::unavailable("the member cannot get random bytes from the operating system")
        })?;
        Ok(Self(bytes))
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        bytes.try_into().ok().map(Self)
    }

    pub(crate) fn expose(&self) -> String {
        BASE64URL_NOPAD.encode(&self.0)
    }

    /// A value for one purpose. It tells nothing of the secret, or of the values for other purposes.
    pub(crate) fn derive(&self, purpose: &str) -> String {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.0);
        BASE64URL_NOPAD.encode(hmac::sign(&key, purpose.as_bytes()).as_ref())
    }
}

/// SHA-256, fit for URLs and cookies.
pub(crate) fn hash(bytes: &[u8]) -> String {
    BASE64URL_NOPAD.encode(digest::digest(&digest::SHA256, bytes).as_ref())
}

/// Compares in a time that tells neither content nor length.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|it| digest::digest(&digest::SHA256, it.as_bytes()));
    constant_time::verify_slices_are_equal(one.as_ref(), other.as_ref()).is_ok()
}
