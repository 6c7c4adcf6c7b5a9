//! Who sends: the token says it, and with it whose metrics they are.

use crate::config::Sender;
use crate::failure::chain;
use axum::http::{HeaderMap, header};
use regraft_model::id::ClusterName;
use regraft_repo::SecretSource;
use secrecy::ExposeSecret as _;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{PoisonError, RwLock};

const SCHEME: &str = "bearer ";

/// All senders.
pub(super) struct Senders {
    configured: Vec<Sender>,
    /// By the digest of their tokens: how long a look takes tells nothing of a token.
    known: RwLock<Known>,
}

type Known = BTreeMap<[u8; 32], usize>;

impl Senders {
    pub(super) fn load(configured: &[Sender]) -> Result<Self, String> {
        Ok(Self {
            configured: configured.to_vec(),
            known: RwLock::new(read(configured)?),
        })
    }

    /// Reads the tokens again; if one cannot be read, all of the old ones stay.
    pub(super) fn reload(&self) -> Result<(), String> {
        let known = read(&self.configured)?;
        *self.known.write().unwrap_or_else(PoisonError::into_inner) = known;
        Ok(())
    }

    /// The files that hold tokens.
    pub(super) fn files(&self) -> impl Iterator<Item = PathBuf> {
        self.configured.iter().filter_map(|it| match &it.token {
            SecretSource::File(file) => Some(file.clone()),
            SecretSource::Env(_) => None,
        })
    }

    /// Who sent a request, and the cluster that it speaks for.
    pub(super) fn find(&self, headers: &HeaderMap) -> Option<(usize, ClusterName)> {
        let given = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
        let (scheme, token) = given.split_at_checked(SCHEME.len())?;
        let digest: [u8; 32] = Sha256::digest(token.trim()).into();
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        let sender = *known.get(&digest)?;
        let is_bearer = scheme.eq_ignore_ascii_case(SCHEME);
        is_bearer.then(|| (sender, self.configured[sender].cluster.clone()))
    }
}

fn read(senders: &[Sender]) -> Result<Known, String> {
    let read = |(index, sender): (usize, &Sender)| {
        let token = sender.token.load().map_err(|error| chain(&error))?;
        Ok((Sha256::digest(token.expose_secret()).into(), index))
    };
    let known = senders.iter().enumerate().map(read);
    let known: Known = known.collect::<Result<_, String>>()?;
    // The metrics of one cluster would count as those of another.
    match known.len() == senders.len() {
        true => Ok(known),
        false => Err("two senders have the same token".to_owned()),
    }
}
