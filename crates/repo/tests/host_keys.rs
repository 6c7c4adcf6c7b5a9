//! A server that has host keys of several types, of which known_hosts has one.
//!
//! A program of its own, without a harness: libgit2 is told of its home before there are threads.

#![expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "a test ends by panicking, and says what it did"
)]

use regraft_repo::{
    Config, Credentials, Error, Fetched, Proxy, Repository, ask_for_known_types, keep_settings,
};
use regraft_testbed::{Author, GitServer, HttpOptions, SshServer, TestDir};
use std::path::Path;

fn main() {
    // The runner asks every program for its tests, as a harness would list them.
    if std::env::args().any(|argument| argument == "--list") {
        return println!("host_keys: test");
    }
    let dir = TestDir::new("host-keys").unwrap();
    let person = dir.path().join("per\"son");
    std::fs::create_dir(&person).unwrap();
    std::fs::write(person.join(".gitconfig"), "[regraft]\n\ttest = kept\n").unwrap();
    temp_env::with_var("HOME", Some(&person), || {
        ask_for_known_types(&dir.path().join("home"));
    });
    keep_settings().unwrap();
    let settings = git2::Config::open_default().unwrap();
    assert_eq!(settings.get_string("regraft.test").unwrap(), "kept");
    println!("test the settings of who runs it hold ... ok");
    let git = GitServer::http(dir.path(), HttpOptions::default()).unwrap();
    let person = git.work_clone(&Author::named("alice")).unwrap();
    person.write("a.yaml", "a: 1\n").unwrap();
    person.commit("Begin").unwrap();
    person.push().unwrap();
    for key_types in [
        ["ed25519", "ecdsa"],
        ["ecdsa", "ed25519"],
        ["rsa", "ed25519"],
    ] {
        let place = dir.path().join(key_types[0]);
        let server = SshServer::start_with(&place, git.repository(), &key_types).unwrap();
        let fetched = fetch(&server, &place).unwrap();
        assert!(matches!(fetched, Fetched::Head { .. }), "{fetched:?}");
        println!(
            "test a host that is known by its {} key only ... ok",
            key_types[0]
        );
    }
    has_no_known_type(&dir, &git);
}

/// The server has a key of another type than the known one: the message names both.
fn has_no_known_type(dir: &TestDir, git: &GitServer) {
    let place = dir.path().join("none");
    let server = SshServer::start_with(&place, git.repository(), &["ed25519"]).unwrap();
    let other = SshServer::start_with(&place.join("other"), git.repository(), &["ecdsa"]).unwrap();
    let host = std::fs::read_to_string(server.known_hosts()).unwrap();
    let key = std::fs::read_to_string(other.known_hosts()).unwrap();
    let line = [
        host.split_once(' ').unwrap().0,
        key.split_once(' ').unwrap().1,
    ]
    .join(" ");
    std::fs::write(server.known_hosts(), line).unwrap();
    let error = fetch(&server, &place).unwrap_err();
    let told = error.chain();
    assert!(
        told.contains("no key of a type that known_hosts lists for it (ecdsa-sha2-nistp256)"),
        "{told}"
    );
}

fn fetch(server: &SshServer, place: &Path) -> Result<Fetched, Error> {
    let mut config = Config::new("fleet", server.url(), "main", place.join("clone"));
    config.proxy = Proxy::Direct;
    config.credentials = Credentials::SshKey {
        private_key: server.private_key(),
        passphrase: None,
        known_hosts: server.known_hosts(),
    };
    Repository::open(config)?.fetch(None)
}
