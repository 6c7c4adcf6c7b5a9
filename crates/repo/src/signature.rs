//! Decides which commits and tags need a signature, and which repairs get one.
//!
//! Guarantees, with a [`Verifier`]: a fetch reports only a verified tip. regraft commits only on top of a verified tip. It
//! pushes to the tracked branch only a commit that it would accept itself. It never signs a repair that could bring back
//! the content of an unverified commit.
//! Assumptions: the signature of a commit vouches for its whole tree, whoever wrote its ancestors.
//! Errors: [`Error::Unverified`], [`Error::Signing`].

use crate::config::Config;
use crate::error::Error;
use crate::history::MAX_WALKED_COMMITS;
use crate::repository::{Repository, revision};
use crate::view::View;
use git2::{ErrorCode, Oid};
use regraft_model::Revision;
use regraft_model::git::CommitRequest;
use std::path::Path;

/// Largest commit or tag that is verified. Its files do not count, only its message and headers.
const MAX_SIGNED_BYTES: usize = 1024 * 1024;
/// Most commits that are verified for one repair.
const MAX_VERIFIED_COMMITS: usize = 100;

/// First lines of the signature at the end of a tag.
const TAG_ARMORS: [&[u8]; 2] = [
    b"\n-----BEGIN PGP SIGNATURE-----",
    b"\n-----BEGIN SSH SIGNATURE-----",
];

/// Knows the trusted keys.
pub trait Verifier: std::fmt::Debug + Send + Sync {
    /// Checks an armored signature.
    ///
    /// # Errors
    /// For people: why the signature does not count.
    fn verify(&self, payload: &[u8], signature: &[u8]) -> Result<(), String>;
}

/// Has regraft's private key.
pub trait Signer: Send + Sync {
    /// Makes an armored signature.
    ///
    /// # Errors
    /// For people: why there is none.
    fn sign(&self, payload: &[u8]) -> Result<String, String>;
}

/// A repair's commit after signing.
pub(crate) enum Sealed {
    /// It may go to any branch.
    Acceptable(Oid),
    /// It may only be proposed, for this reason: on the tracked branch it would stop all syncing.
    Unacceptable(String),
}

impl Repository {
    /// Checks the signature of a local commit. Without a verifier every commit passes.
    ///
    /// # Errors
    /// [`Error::Unverified`], [`Error::RevisionMissing`], [`Error::Corrupt`].
    pub fn verify(&self, commit: &Revision) -> Result<(), Error> {
        let Some(verifier) = self.config().verifier.as_deref() else {
            return Ok(());
        };
        self.with_view(|view| view.verify_commit(verifier, view.commit(commit)?.id()))
    }
}

impl View<'_> {
    pub(crate) fn verify_commit(&self, verifier: &dyn Verifier, id: Oid) -> Result<(), Error> {
        let verdict = match self.git.extract_signature(&id, None) {
            Ok((signature, payload)) => check(verifier, &payload, &signature),
            Err(error) if error.code() == ErrorCode::NotFound => Err("it is not signed".to_owned()),
            Err(_) => Err("its signature cannot be read".to_owned()),
        };
        verdict.map_err(|problem| Error::Unverified {
            subject: format!("commit {}", revision(&id).short()),
            problem,
        })
    }

    /// Accepts a commit if a trusted key signed it, or a local tag of it.
    pub(crate) fn verify_release(&self, verifier: &dyn Verifier, commit: Oid) -> Result<(), Error> {
        let damaged = |error: git2::Error| self.damaged(&error);
        let objects = self.git.odb().map_err(damaged)?;
        let mut refusal = None;
        for reference in self.git.references_glob("refs/tags/*").map_err(damaged)? {
            let tag = reference.map_err(damaged)?.peel_to_tag().ok();
            let Some(tag) = tag.filter(|it| it.target_id() == commit) else {
                continue;
            };
            let object = objects.read(tag.id()).map_err(damaged)?;
            let Some((payload, signature)) = split_tag(object.data()) else {
                continue;
            };
            let Err(problem) = check(verifier, payload, signature) else {
                return Ok(());
            };
            let subject = format!("tag {}", String::from_utf8_lossy(tag.name_bytes()));
            refusal = Some(Error::Unverified { subject, problem });
        }
        self.verify_commit(verifier, commit)
            .map_err(|error| refusal.unwrap_or(error))
    }

    /// Signs the commit of a repair, if there is a key.
    pub(crate) fn seal(
        &self,
        config: &Config,
        request: &CommitRequest,
        unsigned: Oid,
    ) -> Result<Sealed, Error> {
        let (signer, verifier) = match (config.signer.as_deref(), config.verifier.as_deref()) {
            (None, None) => return Ok(Sealed::Acceptable(unsigned)),
            (Some(signer), None) => return self.sign(signer, unsigned).map(Sealed::Acceptable),
            (None, Some(_)) => {
                let why = "this branch requires signed commits, and regraft has no signing key; set `sign` in regraft.yaml";
                return Ok(Sealed::Unacceptable(why.to_owned()));
            }
            (Some(signer), Some(verifier)) => (signer, verifier),
        };
        match self.verify_edited(verifier, request) {
            Err(error @ (Error::Unverified { .. } | Error::TooLarge { .. })) => {
                let why = format!(
                    "regraft does not sign a repair of files whose history has unverified commits: {error}"
                );
                return Ok(Sealed::Unacceptable(why));
            }
            other => other?,
        }
        let signed = self.sign(signer, unsigned)?;
        Ok(match self.verify_commit(verifier, signed) {
            Ok(()) => Sealed::Acceptable(signed),
            Err(error) => Sealed::Unacceptable(format!(
                "regraft's own {error}; add regraft's public key to `verify.keyFiles`"
            )),
        })
    }

    fn sign(&self, signer: &dyn Signer, unsigned: Oid) -> Result<Oid, Error> {
        let damaged = |error: git2::Error| self.damaged(&error);
        let objects = self.git.odb().map_err(damaged)?;
        let object = objects.read(unsigned).map_err(damaged)?;
        let text = String::from_utf8_lossy(object.data());
        let signature = signer.sign(text.as_bytes());
        let signature = signature.map_err(|problem| Error::Signing { problem })?;
        let signed = self.git.commit_signed(&text, signature.trim_end(), None);
        signed.map_err(damaged)
    }

    /// Verifies the commits that changed the edited files since `search_from`: a repair may restore any of their versions.
    fn verify_edited(&self, verifier: &dyn Verifier, request: &CommitRequest) -> Result<(), Error> {
        let damaged = |error: git2::Error| self.damaged(&error);
        let blobs = |commit: &git2::Commit<'_>| {
            let tree = self.tree(commit.tree_id())?;
            let entries = request
                .edits
                .iter()
                .map(|edit| tree.get_path(Path::new(&edit.path)).ok());
            Ok::<Vec<_>, Error>(entries.map(|entry| entry.map(|it| it.id())).collect())
        };
        let start = self.commit(&request.search_from)?.id();
        let mut walk = self.git.revwalk().map_err(damaged)?;
        walk.simplify_first_parent().map_err(damaged)?;
        walk.push(self.commit(&request.parent)?.id())
            .map_err(damaged)?;
        walk.hide(start).map_err(damaged)?;
        let mut verified = 0;
        for (walked, id) in walk.enumerate() {
            if walked == MAX_WALKED_COMMITS || verified == MAX_VERIFIED_COMMITS {
                return Err(Error::TooLarge {
                    what: "the number of commits to verify".to_owned(),
                    limit: walked.to_string(),
                });
            }
            let commit = self.commit(&revision(&id.map_err(damaged)?))?;
            let before = commit.parents().next().map(|parent| blobs(&parent));
            if before.transpose()? != Some(blobs(&commit)?) {
                self.verify_commit(verifier, commit.id())?;
                verified += 1;
            }
        }
        Ok(())
    }
}

/// The signed part of a tag, and its signature. The last one counts, as in Git: a message may quote others.
fn split_tag(tag: &[u8]) -> Option<(&[u8], &[u8])> {
    let begins = |at: &usize| TAG_ARMORS.iter().any(|it| tag[*at..].starts_with(it));
    (0..tag.len()).rfind(begins).map(|at| tag.split_at(at + 1))
}

fn check(verifier: &dyn Verifier, payload: &[u8], signature: &[u8]) -> Result<(), String> {
    match payload.len() + signature.len() > MAX_SIGNED_BYTES {
        true => Err(format!("it has more than {MAX_SIGNED_BYTES} bytes")),
        false => verifier.verify(payload, signature),
    }
}
