use crate::world::{World, chart, fails, server};
use regraft_build::signature::PublicKeys;
use regraft_repo::Verifier;
use regraft_source::{Access, Pins};
use regraft_testbed::charts::Answer;
use regraft_testbed::git::{Author, GitServer, HttpOptions};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

#[derive(Debug)]
struct Trusted([PathBuf; 1]);

impl Verifier for Trusted {
    fn verify(&self, payload: &[u8], signature: &[u8]) -> Result<(), String> {
        PublicKeys::read(&self.0)?
            .verify(payload, signature)
            .map(drop)
    }
}

/// Trusts only a new key for a URL, and gives the file of its private half.
fn trust_new_key(world: &mut World, url: &str, name: &str) -> String {
    let key = world.dir.path().join(name);
    let mut keygen = Command::new("ssh-keygen");
    keygen
        .args(["-q", "-t", "ed25519", "-N", "", "-f"])
        .arg(&key);
    assert!(keygen.status().unwrap().success());
    world.config.access = vec![Access {
        url: url.to_owned(),
        verifier: Some(Arc::new(Trusted([key.with_extension("pub")]))),
        ..Access::default()
    }];
    key.display().to_string()
}

#[test]
fn a_source_needs_a_trusted_signature_even_if_it_is_downloaded_already() {
    let dir = tempfile::tempdir().unwrap();
    let server = GitServer::http(dir.path(), HttpOptions { credentials: None }).unwrap();
    let (url, clone) = (
        server.url(),
        server.work_clone(&Author::named("Ada")).unwrap(),
    );
    clone.write("version", "1").unwrap();
    clone.commit("One").unwrap();
    clone.push().unwrap();
    let mut world = World::new(&format!("source: {{url: '{url}'}}"));
    world.lock(Pins::Keep).unwrap();
    let key = trust_new_key(&mut world, &url, "ada");
    fails(
        world.read("$source/version"),
        &["a.yaml:10:", "it is not signed"],
    );
    clone
        .git(["-c", "gpg.format=ssh", "tag", "-u", &key, "-mOne", "v1"])
        .unwrap();
    clone.git(["push", "--tags", "origin"]).unwrap();
    assert_eq!(world.read("$source/version").unwrap(), "1");
    trust_new_key(&mut world, &url, "bob");
    fails(world.read("$source/version"), &["tag v1", "is not trusted"]);
}

#[test]
fn another_spelling_of_the_path_does_not_skip_the_verification() {
    let dir = tempfile::tempdir().unwrap();
    let server = GitServer::http(dir.path(), HttpOptions { credentials: None }).unwrap();
    let clone = server.work_clone(&Author::named("Ada")).unwrap();
    clone.write("version", "1").unwrap();
    clone.commit("One").unwrap();
    clone.push().unwrap();
    let url = server.url();
    let mut world = World::new(&format!("source: {{url: '{url}'}}"));
    world.lock(Pins::Keep).unwrap();
    for (key, path) in [("ada", "fleet"), ("bob", "Fleet.git")] {
        trust_new_key(&mut world, &url.replace("fleet.git", path), key);
        fails(world.read("$source/version"), &["it is not signed"]);
    }
}

#[test]
fn a_chart_does_not_pass_as_verified() {
    let server = server(&["1.0.0"]);
    let mut world = World::new(&chart(&server.http_url(), "1.0.0"));
    trust_new_key(&mut world, &server.http_url(), "ada");
    fails(world.lock(Pins::Keep), &["can verify only Git sources"]);
}

#[test]
fn a_chart_does_not_pass_as_verified_if_its_index_leads_to_another_server() {
    let (pages, releases) = (server(&[]), server(&["1.0.0"]));
    let index = format!(
        "entries: {{web: [{{version: 1.0.0, urls: ['{}/web-1.0.0.tgz']}}]}}",
        releases.http_url()
    );
    pages.answer(move |_| Some(Answer::Body(index.clone().into_bytes())));
    let mut world = World::new(&chart(&pages.http_url(), "1.0.0"));
    world.lock(Pins::Keep).unwrap();
    let refusal = ["can verify only Git sources"];
    for (key, url) in [("ada", pages.http_url()), ("bob", releases.http_url())] {
        trust_new_key(&mut world, &url, key);
        fails(world.read("$source/web/values.yaml"), &refusal);
        fails(world.lock(Pins::Update), &refusal);
    }
}
