//! Keys and webhook secrets of repositories.

use super::check::Check;
use super::parse::location;
use super::schema;
use crate::keys::{SigningKey, TrustedKeys};
use crate::spanned::Spanned;
use regraft_build::signature::PublicKeys;
use regraft_model::problem::{Problem, Severity};
use regraft_process::failure;
use regraft_repo::{SecretSource, Signer as _, Verifier as _};
use std::sync::Arc;

/// The member signs this at its start, so that an unusable key does not wait for an incident.
const PROBE: &[u8] = b"regraft checks its signing key\n";

/// Keys and webhook secret of one repository.
#[derive(Clone, Debug)]
pub struct Trust {
    /// The keys of which one must have signed a commit.
    pub verify: Option<Arc<TrustedKeys>>,
    /// The key that signs regraft's commits.
    pub sign: Option<Arc<SigningKey>>,
    /// The secret that a webhook must prove.
    pub webhook: Option<SecretSource>,
}

impl Check<'_> {
    pub(super) fn trust(&mut self, given: &schema::Repository) -> Trust {
        let name = &given.name;
        let before = self.problems();
        let verify = given.verify.as_ref().map(|it| self.verify(name, it));
        let usable = verify.as_deref().filter(|_| self.problems() == before);
        let sign = given.sign.as_ref().map(|it| self.sign(it, usable));
        if verify.is_some() && sign.is_none() {
            self.warnings.push(Problem {
                location: location(self.file, &name.referenced),
                severity: Severity::Warning,
                reason: "NoSigningKey".to_owned(),
                message: format!("`{}` has `verify` without `sign`: regraft can only propose repairs, even with `mode: auto`", name.value),
                action: "set `sign.keyFile`, and add its public key to `verify.keyFiles`".to_owned(),
            });
        }
        let webhook = given.webhook.as_ref().and_then(|it| self.webhook(name, it));
        Trust {
            verify,
            sign,
            webhook,
        }
    }

    pub(super) fn verify(
        &mut self,
        owner: &Spanned<String>,
        given: &schema::Verify,
    ) -> Arc<TrustedKeys> {
        let action = "list files with public SSH keys or exported PGP keys";
        if given.key_files.is_empty() {
            self.wrong(owner, "MissingField", "`verify.keyFiles` is empty", action);
        }
        let mut files = Vec::new();
        for named in &given.key_files {
            let before = self.problems();
            let file = [self.file("file of trusted keys", named)];
            if self.problems() == before
                && self.looks_at_machine()
                && let Err(why) = PublicKeys::read(&file).and_then(|keys| keys.check())
            {
                self.wrong(named, "BadKey", why, action);
            }
            files.extend(file);
        }
        Arc::new(TrustedKeys::new(files))
    }

    fn sign(&mut self, given: &schema::Sign, trusted: Option<&TrustedKeys>) -> Arc<SigningKey> {
        let (before, at) = (self.problems(), &given.key_file);
        let (file, env) = (
            given.passphrase_file.as_ref(),
            given.passphrase_env.as_ref(),
        );
        let key = Arc::new(SigningKey {
            file: self.secret_file("signing key", at),
            passphrase: self.secret("passphrase", file, env),
        });
        if self.problems() > before || !self.looks_at_machine() {
            return key;
        }
        match key.sign(PROBE) {
            Err(why) => self.wrong(at, "BadKey", why, "correct the key or its passphrase"),
            Ok(signature) => {
                if let Some(Err(why)) = trusted.map(|it| it.verify(PROBE, signature.as_bytes())) {
                    let message = format!("regraft would refuse its own commits: {why}");
                    let action = "add the public key to `verify.keyFiles` on every member";
                    self.wrong(at, "OwnKeyNotTrusted", message, action);
                }
            }
        }
        key
    }

    fn webhook(&mut self, name: &Spanned<String>, given: &schema::Webhook) -> Option<SecretSource> {
        let before = self.problems();
        let (file, env) = (given.secret_file.as_ref(), given.secret_env.as_ref());
        let Some(at) = file.or(env) else {
            let action = "write a long random string to a file, and set `secretFile` to it";
            self.wrong(name, "MissingField", "`webhook` has no secret", action);
            return None;
        };
        let secret = self.secret("webhook secret", file, env)?;
        if self.problems() == before
            && self.looks_at_machine()
            && let Err(error) = secret.load()
        {
            self.wrong(
                at,
                error.reason(),
                failure::chain(&error),
                error.next_action(),
            );
        }
        Some(secret)
    }

    /// A webhook needs a listener, and a way to whichever member leads.
    pub(super) fn webhooks_arrive(&mut self, file: &schema::File) {
        let Some(repository) = file.repositories.iter().find(|it| it.webhook.is_some()) else {
            return;
        };
        if file.listen.webhook.is_none() {
            let message =
                "the repository has `webhook`, but the member does not listen for webhooks";
            self.wrong(
                &repository.name,
                "MissingField",
                message,
                "set `listen.webhook`",
            );
        }
        for peer in &file.peers {
            if peer.admin.is_none() && peer.id.value != file.member.id.value {
                let message = "webhooks cannot be forwarded to this peer when it is the leader";
                self.wrong(&peer.id, "MissingField", message, "add its `admin` address");
            }
        }
    }
}
