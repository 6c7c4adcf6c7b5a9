//! Signatures of the real `git`, `ssh-keygen` and `gpg` against ours, in both directions.

use super::world::{AT, World, always};
use crate::{Hanging, Remote, Repository, Signer, Verifier};
use regraft_build::signature::{PublicKeys, sign};
use regraft_model::Revision;
use regraft_model::git::CommitOutcome;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

const FILE: &str = "apps/web/a.yaml";
const PASSPHRASE: &str = "sesame";

#[derive(Debug)]
struct Trusted(PublicKeys);

impl Verifier for Trusted {
    fn verify(&self, payload: &[u8], signature: &[u8]) -> Result<(), String> {
        self.0.verify(payload, signature).map(drop)
    }
}

#[derive(Clone)]
struct Key {
    /// Values of `gpg.format` and `user.signingKey`.
    format: &'static str,
    id: String,
    public: String,
    /// Locked with [`PASSPHRASE`].
    private: String,
}

impl Signer for Key {
    fn sign(&self, payload: &[u8]) -> Result<String, String> {
        sign(&self.private, PASSPHRASE, payload)
    }
}

/// A world whose folder is also the home of a gpg.
struct Team(World);

impl Drop for Team {
    fn drop(&mut self) {
        // Ends the agent of this home, if gpg started one.
        let mut stop = Command::new("gpgconf");
        let _ = stop
            .arg("--homedir")
            .arg(self.0.folder.path())
            .args(["--kill", "gpg-agent"])
            .status();
    }
}

impl Team {
    fn new() -> Self {
        let team = Self(World::new());
        // The cheapest lock keeps the tests fast.
        team.write("gpg-agent.conf", "s2k-count 65536\ndisable-scdaemon\n");
        let script = format!(
            "#!/bin/sh\nexec gpg --homedir '{}' --batch --pinentry-mode loopback --passphrase {PASSPHRASE} \"$@\"\n",
            team.0.folder.path().display()
        );
        let gpg = team.write("gpg", &script);
        std::fs::set_permissions(&gpg, std::fs::Permissions::from_mode(0o755)).unwrap();
        team.0
            .git(&["config", "gpg.program", gpg.to_str().unwrap()]);
        team.0
            .git(&["config", "gpg.ssh.allowedSignersFile", "../trusted"]);
        team
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        let file = self.0.folder.path().join(name);
        std::fs::write(&file, text).unwrap();
        file
    }

    fn run(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        let output = shell
            .args(["-ec", script])
            .current_dir(self.0.folder.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn ssh_key(&self, name: &str, kind: &str) -> Key {
        let public = self.run(&format!(
            "ssh-keygen -q -t {kind} -N '' -f {name}; cat {name}.pub"
        ));
        let lock = format!(
            "cp {name} locked; ssh-keygen -p -a 1 -N {PASSPHRASE} -f locked >&2; cat locked"
        );
        Key {
            format: "ssh",
            id: format!("../{name}"),
            public: format!("{name}@example.org namespaces=\"git\" {public}"),
            private: self.run(&lock),
        }
    }

    /// A subkey signs, as with a hardware token.
    fn pgp_key(&self, name: &str, kind: &str) -> Key {
        let made = self.run(&format!(
            "./gpg --status-fd 1 --quick-gen-key {name} ed25519 cert 1y | grep KEY_CREATED"
        ));
        let id = made.split_whitespace().nth(3).unwrap().to_owned();
        self.run(&format!("./gpg --quick-add-key {id} {kind} sign"));
        Key {
            format: "openpgp",
            public: self.run(&format!("./gpg --armor --export {id}")),
            private: self.run(&format!("./gpg --armor --export-secret-keys {id}")),
            id,
        }
    }

    fn commit(&self, key: Option<&Key>, text: &str) -> Revision {
        self.0
            .git(&["config", "commit.gpgSign", &key.is_some().to_string()]);
        if let Some(key) = key {
            self.0.git(&["config", "gpg.format", key.format]);
            self.0.git(&["config", "user.signingKey", &key.id]);
        }
        self.0.change(FILE, text.as_bytes())
    }

    fn keys(&self, text: &str) -> PublicKeys {
        PublicKeys::read(&[self.write("trusted", text)]).unwrap()
    }

    fn member(&self, trusted: &str, own: Option<&Key>) -> Repository {
        let mut config = self.0.config();
        config.verifier = Some(Arc::new(Trusted(self.keys(trusted))));
        config.signer = own.map(|key| Arc::new(key.clone()) as _);
        Repository::open(config).unwrap()
    }

    #[track_caller]
    fn refuses(&self, trusted: &str, why: &str) {
        let told = self.member(trusted, None).fetch(None).unwrap_err().chain();
        assert!(
            told.starts_with("Unverified: commit ") && told.contains(why),
            "{told}"
        );
    }
}

#[test]
fn regraft_and_git_accept_each_others_signatures() {
    let team = Team::new();
    for key in [
        team.ssh_key("a", "ed25519"),
        team.ssh_key("b", "ecdsa"),
        team.ssh_key("c", "rsa -b 2048"),
        team.pgp_key("d", "ed25519"),
        team.pgp_key("e", "nistp256/ecdsa"),
        team.pgp_key("f", "rsa2048"),
    ] {
        let (good, bad) = (
            team.commit(Some(&key), "good"),
            team.commit(Some(&key), "bad"),
        );
        let mut member = team.member(&key.public, Some(&key));
        member.fetch(None).unwrap();
        let request = team.0.request(&bad, &good);
        let outcome = member.commit(&request, AT, &always());
        assert_eq!(outcome, CommitOutcome::Committed(team.0.tip("main")));
        let again = member.commit(&request, AT, &always());
        assert_eq!(again, CommitOutcome::AlreadyThere(team.0.tip("main")));
        team.0.git(&["fetch", "-q"]);
        team.0.git(&["verify-commit", "origin/main"]);
    }
    team.0.there(&["fsck", "--strict"]);
}

#[test]
fn an_unsigned_foreign_or_altered_head_is_refused() {
    let team = Team::new();
    for (key, other) in [
        (team.ssh_key("a", "ed25519"), team.ssh_key("b", "ed25519")),
        (team.pgp_key("c", "ed25519"), team.pgp_key("d", "ed25519")),
    ] {
        team.commit(None, "1");
        team.refuses(&key.public, "it is not signed");
        team.commit(Some(&key), "2");
        team.refuses(&other.public, "is not trusted");
        let saved = format!("\u{feff}# team\n{}{}", other.public, key.public.trim_end());
        team.member(&saved.replace('\n', "\r\n"), None)
            .fetch(None)
            .unwrap();
        let signed = team.0.git(&["cat-file", "commit", "HEAD"]) + "\n";
        for (from, to, why) in [
            ("Change apps", "Alter apps", "is invalid"),
            (
                "SIGNATURE-----\n ",
                "SIGNATURE-----\n \n AAAA",
                "is malformed",
            ),
            ("BEGIN ", "BEGIN OTHER ", "neither SSH nor PGP"),
        ] {
            team.write("altered", &signed.replacen(from, to, 1));
            let id = team
                .0
                .git(&["hash-object", "-w", "-t", "commit", "../altered"]);
            team.0
                .git(&["push", "-qf", "origin", &format!("{id}:main")]);
            team.refuses(&key.public, why);
        }
    }
}

#[test]
fn a_pinned_commit_needs_its_own_signature_or_that_of_a_tag() {
    let team = Team::new();
    let (ssh, pgp) = (team.ssh_key("a", "ed25519"), team.pgp_key("b", "ed25519"));
    let download = |commit: &Revision, trusted: &Key| {
        team.0.git(&["push", "-qf", "--tags", "origin"]);
        let (folder, mut config) = (tempfile::tempdir().unwrap(), team.0.config());
        config.folder = folder.path().join("clone");
        config.verifier = Some(Arc::new(Trusted(team.keys(&trusted.public))));
        let remote = Remote::open(config, &Hanging::default()).unwrap();
        remote.download(commit).map_err(|error| error.to_string())
    };
    for (key, other) in [(&ssh, &pgp), (&pgp, &ssh)] {
        assert_eq!(download(&team.commit(Some(key), "1"), key), Ok(()));
        let released = team.commit(None, "2");
        team.0.git(&["tag", "-f", "v1-light"]);
        team.0.git(&["tag", "-fam", "Unsigned", "latest"]);
        assert!(download(&released, key).unwrap_err().contains("not signed"));
        team.0
            .git(&["tag", "-fsm", "Quote\n-----BEGIN PGP SIGNATURE-----", "v1"]);
        assert_eq!(download(&released, key), Ok(()));
        let told = download(&released, other).unwrap_err();
        assert!(told.starts_with("tag v1 is not verified"), "{told}");

        let later = team.commit(None, "3");
        let tag = team.0.git(&["cat-file", "tag", "v1"]) + "\n";
        team.write("moved", &tag.replace(&released.0, &later.0));
        let moved = team.0.git(&["hash-object", "-w", "-t", "tag", "../moved"]);
        team.0.git(&["update-ref", "refs/tags/v1", &moved]);
        assert!(download(&later, key).unwrap_err().contains("is invalid"));
    }
}

#[test]
fn a_revoked_or_expired_key_a_weak_hash_and_a_signature_for_files_do_not_count() {
    let team = Team::new();
    let key = team.pgp_key("a", "rsa2048");
    team.write("gpg.conf", "digest-algo SHA1\n");
    team.commit(Some(&key), "1");
    team.refuses(&key.public, "SHA-1");
    team.write("gpg.conf", "");
    team.commit(Some(&key), "2");
    let revoked = team.run("sed 's/^:-/-/' openpgp-revocs.d/* | ./gpg --import; ./gpg -a --export");
    team.refuses(&revoked, "revoked");
    // People append a new export to the old one.
    team.refuses(&format!("{}{revoked}", key.public), "revoked");
    let primary = team.run(&format!("./gpg -a --export {}!", key.id));
    team.refuses(&format!("{}{primary}", key.public), "revoked");

    team.write("gpg.conf", "faked-system-time 20200101T000000!\n");
    let old = team.pgp_key("b", "ed25519");
    team.commit(Some(&old), "3");
    team.refuses(&old.public, "expired");

    let keys = team.keys(&team.ssh_key("c", "ed25519").public);
    let signature = team.run("printf text | ssh-keygen -Y sign -n file -f c");
    let refusal = keys.verify(b"text", signature.as_bytes()).unwrap_err();
    assert_eq!(refusal, "the SSH signature was not made for Git");
}

#[test]
fn the_clock_of_a_pgp_signer_may_run_a_little_ahead() {
    let team = Team::new();
    let key = team.pgp_key("a", "ed25519");
    team.run("echo faked-system-time $(($(date +%s) + 240)) > gpg.conf");
    team.commit(Some(&key), "1");
    team.member(&key.public, None).fetch(None).unwrap();
    team.run("echo faked-system-time $(($(date +%s) + 86400)) > gpg.conf");
    team.commit(Some(&key), "2");
    team.refuses(&key.public, "is invalid");
}

#[test]
fn the_latest_export_of_a_pgp_key_decides_when_it_expires() {
    let team = Team::new();
    team.write("gpg.conf", "faked-system-time 20200101T000000!\n");
    let key = team.pgp_key("a", "ed25519");
    team.commit(Some(&key), "1");
    team.write("gpg.conf", "");
    let (id, expired) = (&key.id, &key.public);
    let renewed = team.run(&format!(
        "./gpg --quick-set-expire {id} 1y; ./gpg -a --export"
    ));
    for trusted in [format!("{expired}{renewed}"), format!("{renewed}{expired}")] {
        team.member(&trusted, None).fetch(None).unwrap();
    }
}

#[test]
fn unusable_keys_are_named_without_their_content() {
    let team = Team::new();
    let key = team.ssh_key("a", "ed25519");
    let limited = key
        .public
        .replace("namespaces=\"git\"", "valid-before=\"20200101\"");
    for (text, why) in [
        ("# nobody\n", "the file holds no key"),
        (
            &key.private,
            "the file holds a private key instead of a public one",
        ),
        (
            &format!("{}hello\n", key.public),
            "line 2 is not an SSH public key",
        ),
        (
            &limited,
            "line 1 has a certificate or an option; regraft supports only namespaces=\"git\"",
        ),
    ] {
        let told = team.keys(text).check().unwrap_err();
        assert!(told.ends_with(&format!("/trusted: {why}")), "{told}");
    }
    for key in [key, team.pgp_key("b", "ed25519")] {
        for passphrase in ["", "wrong"] {
            let told = sign(&key.private, passphrase, b"text").unwrap_err();
            assert_eq!(told, "the passphrase of the key is missing or wrong");
        }
        assert!(
            sign(&key.public, "", b"text")
                .unwrap_err()
                .contains("private")
        );
    }
    team.run("./gpg --export > binary");
    let files = ["binary", "a.pub"].map(|name| team.0.folder.path().join(name));
    assert_eq!(PublicKeys::read(&files).unwrap().check(), Ok(()));
}

#[test]
fn regraft_commits_nothing_on_top_of_an_unverified_commit() {
    let team = Team::new();
    let key = team.ssh_key("a", "ed25519");
    let (good, bad) = (team.commit(Some(&key), "good"), team.commit(None, "bad"));
    let mut request = team.0.request(&bad, &good);
    for branch in ["main", "regraft/web"] {
        request.push_to = branch.into();
        let outcome = team
            .member(&key.public, Some(&key))
            .commit(&request, AT, &always());
        let reason = format!(
            "Unverified: commit {} is not verified: it is not signed",
            bad.short()
        );
        assert_eq!(outcome, CommitOutcome::Failed { reason });
    }
    assert_eq!(team.0.there(&["rev-parse", "--branches"]), bad.0);
}

#[test]
fn a_repair_that_regraft_cannot_vouch_for_is_only_proposed_and_not_signed() {
    let team = Team::new();
    let (key, other) = (team.ssh_key("a", "ed25519"), team.ssh_key("b", "ed25519"));
    for (between, own, why) in [
        (Some(&key), None, "has no signing key"),
        (Some(&key), Some(&other), "add regraft's public key"),
        (None, Some(&key), "history has unverified commits"),
    ] {
        let good = team.commit(Some(&key), "good");
        let restored = team.commit(between, "between");
        let bad = team.commit(Some(&key), "bad");
        let mut request = team.0.request(&bad, &restored);
        request.search_from = good;
        let mut member = team.member(&key.public, own);
        let outcome = member.commit(&request, AT, &always());
        assert!(
            matches!(&outcome, CommitOutcome::Refused { reason } if reason.contains(why)),
            "{outcome:?}"
        );
        assert_eq!(team.0.tip("main"), bad);
        request.push_to = "regraft/web".into();
        let outcome = member.commit(&request, AT, &always());
        assert_eq!(outcome, CommitOutcome::Committed(team.0.tip("regraft/web")));
        assert!(
            !team
                .0
                .there(&["cat-file", "commit", "regraft/web"])
                .contains("gpgsig")
        );
    }
}
