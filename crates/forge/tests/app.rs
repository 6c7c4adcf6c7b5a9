//! A GitHub App against a server that checks its JWT as GitHub documents it.
#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use openssl::hash::MessageDigest;
use openssl::pkey::{PKey, Private};
use openssl::rsa::Rsa;
use openssl::sign::Verifier;
use regraft_forge::{AppTokens, GitHubApp};
use regraft_model::Timestamp;
use regraft_testbed::{Inbox, Letter, Reply};
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const START_S: i64 = 1_800_000_000;

struct Scene {
    app: GitHubApp,
    tokens: AppTokens,
    is_down: Arc<AtomicBool>,
    _held: (Inbox, tempfile::TempDir),
}

impl Scene {
    fn new() -> Self {
        let (folder, rsa) = (tempfile::tempdir().unwrap(), Rsa::generate(2048).unwrap());
        let key_file = folder.path().join("app.pem");
        // GitHub hands out PKCS #1.
        std::fs::write(&key_file, rsa.private_key_to_pem().unwrap()).unwrap();
        let (key, is_down) = (
            PKey::from_rsa(rsa).unwrap(),
            Arc::new(AtomicBool::new(false)),
        );
        let down = Arc::clone(&is_down);
        let github = Inbox::start(move |letter| {
            let (status, body) = if down.load(Ordering::SeqCst) {
                (503, json!({}))
            } else {
                answer(letter, &key)
            };
            Reply::Status(status, body.to_string())
        })
        .unwrap();
        let app = GitHubApp {
            api: github.url("/api/v3").parse().unwrap(),
            id: "123".to_owned(),
            key_file,
            owner: "acme".to_owned(),
            installation: None,
            client: regraft_outbound::Client::default(),
        };
        Self {
            app,
            tokens: AppTokens::default(),
            is_down,
            _held: (github, folder),
        }
    }

    /// A token names the minute of its issue.
    fn token_at(&mut self, minute: i64) -> Result<String, String> {
        let token = self
            .tokens
            .get(&self.app, Timestamp((START_S + minute * 60) * 1000))?;
        Ok(token.expose_secret().to_owned())
    }
}

fn answer(letter: &Letter, key: &PKey<Private>) -> (u16, Value) {
    let decode = |text: &str| {
        let padding = "=".repeat((4 - text.len() % 4) % 4);
        openssl::base64::decode_block(&(text.replace('-', "+").replace('_', "/") + &padding))
            .unwrap()
    };
    let jwt = letter
        .header("authorization")
        .unwrap()
        .strip_prefix("Bearer ")
        .unwrap();
    let (signed, signature) = jwt.rsplit_once('.').unwrap();
    let claims: Value = serde_json::from_slice(&decode(signed.split_once('.').unwrap().1)).unwrap();
    let mut verifier = Verifier::new(MessageDigest::sha256(), key).unwrap();
    let is_signed = verifier
        .verify_oneshot(&decode(signature), signed.as_bytes())
        .unwrap_or(false);
    let [issued, expires] = ["iat", "exp"].map(|name| claims[name].as_i64().unwrap());
    match letter.path() {
        _ if !is_signed || claims["iss"] != 123 || expires - issued > 600 => (401, json!({})),
        "/api/v3/app/installations" => (
            200,
            json!([{"id": 1, "account": {"login": "other"}}, {"id": 7, "account": {"login": "Acme"}}]),
        ),
        "/api/v3/app/installations/7/access_tokens" => (
            201,
            json!({"token": format!("minute {}", (issued + 60 - START_S) / 60)}),
        ),
        _ => (404, json!({"message": "Not Found"})),
    }
}

#[test]
fn a_token_is_reused_and_then_renewed() {
    let mut scene = Scene::new();
    let tokens = [0, 14, 15, 200].map(|minute| scene.token_at(minute).unwrap());
    assert_eq!(tokens, ["minute 0", "minute 0", "minute 15", "minute 200"]);
}

#[test]
fn a_refused_token_is_renewed_at_most_once_a_minute() {
    let mut scene = Scene::new();
    let tokens = [0, 0, 1].map(|minute| {
        let token = scene.token_at(minute).unwrap();
        scene.tokens.note_refusal();
        token
    });
    assert_eq!(tokens, ["minute 0", "minute 0", "minute 1"]);
}

#[test]
fn a_token_outlasts_a_short_outage_of_the_api() {
    let mut scene = Scene::new();
    scene.token_at(0).unwrap();
    scene.is_down.store(true, Ordering::SeqCst);
    assert_eq!(scene.token_at(50).unwrap(), "minute 0");
    assert!(scene.token_at(56).unwrap_err().ends_with("answers 503"));
    scene.is_down.store(false, Ordering::SeqCst);
    assert_eq!(scene.token_at(56).unwrap(), "minute 56");
}

#[test]
fn a_refusal_quotes_github_and_names_the_settings() {
    let mut scene = Scene::new();
    scene.app.installation = Some(8);
    let error = scene.token_at(0).unwrap_err();
    let end = "answers 404 (Not Found); check `apiUrl` and `installationId`";
    assert!(error.ends_with(end), "{error}");
}

#[test]
fn a_wrong_owner_key_or_file_is_named() {
    let mut scene = Scene::new();
    scene.app.owner = "nobody".to_owned();
    assert!(
        scene
            .token_at(0)
            .unwrap_err()
            .contains("not installed for `nobody`")
    );
    let other = Rsa::generate(2048).unwrap().private_key_to_pem().unwrap();
    std::fs::write(&scene.app.key_file, other).unwrap();
    assert!(
        scene
            .token_at(0)
            .unwrap_err()
            .contains("the id or the key is wrong")
    );
    std::fs::write(&scene.app.key_file, "ghp_personal").unwrap();
    assert!(
        scene
            .app
            .check_key()
            .unwrap_err()
            .ends_with("RSA private key in PEM")
    );
}
