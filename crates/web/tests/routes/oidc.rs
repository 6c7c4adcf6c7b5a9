//! Signing in at an identity provider.

mod recipes;

use crate::provider::{CLIENT_SECRET, Key, Provider, authority, pairs};
use crate::world::{Reply, Session, World, get};
use data_encoding::BASE64URL_NOPAD;
use jsonwebtoken::{EncodingKey, Header};
use regraft_web::{Oidc, Record, Role, RoleRule, Settings};
use serde_json::{Value, json};
use std::io::{ErrorKind, Read as _};
use std::sync::Arc;

struct Stage {
    world: World,
    provider: Provider,
    key: Key,
}

/// A browser on its way back from the provider.
struct Returning {
    cookie: Session,
    path: String,
    scope: String,
}

fn configure(settings: &mut Settings, issuer: &str) {
    let rule = |role, group: &str, user: &str| RoleRule {
        role,
        groups: vec![group.to_owned()],
        users: vec![user.to_owned()],
    };
    settings.url = "https://regraft.example.com".parse().ok();
    settings.oidc = Some(Oidc {
        issuer: issuer.parse().unwrap(),
        client_id: "regraft".to_owned(),
        client_secret: Some(Arc::new(|| Ok(CLIENT_SECRET.into()))),
        ca: None,
        scopes: vec!["email".to_owned()],
        username_claim: "email".to_owned(),
        display_claim: None,
        groups_claim: "groups".to_owned(),
        roles: vec![
            rule(Role::Viewer, "dev", "vic@example.com"),
            rule(Role::Operator, "sre", "root@example.com"),
        ],
    });
}

impl Stage {
    async fn start() -> Self {
        crate::log::start();
        let key = Key::new("first");
        let provider = Provider::start(&key).await;
        let world = World::new();
        let stage = Self {
            world,
            provider,
            key,
        };
        stage.restarted(|_| {})
    }

    fn restarted(self, edit: impl FnOnce(&mut Oidc)) -> Self {
        let world = self.world.restarted(|settings| {
            configure(settings, &self.provider.issuer);
            let oidc = settings.oidc.as_mut().unwrap();
            oidc.ca = Some(self.provider.ca.path().to_owned());
            edit(oidc);
        });
        Self { world, ..self }
    }

    /// Goes to the provider. It signs good claims with these changes; `null` removes a claim.
    async fn leave(
        &self,
        next: &str,
        changes: Value,
        sign: impl Fn(&Value) -> String,
    ) -> Returning {
        let reply = self
            .world
            .send(get(&format!("/auth/oidc?next={next}")))
            .await;
        let query = pairs(reply.header("location").split_once('?').unwrap().1);
        assert_eq!(query["tenant"], "1");
        let mut claims = json!({
            "iss": self.provider.issuer, "aud": "regraft", "sub": "17", "nonce": query["nonce"],
            "exp": self.world.now().0 / 1000 + 300,
            "email": "ada@example.com", "email_verified": true, "groups": ["dev", "sre", "chess"],
        });
        let fields = claims.as_object_mut().unwrap();
        fields.extend(changes.as_object().unwrap().clone());
        fields.retain(|_, value| !value.is_null());
        self.provider.script().grant = Some((query["code_challenge"].clone(), sign(&claims)));
        Returning {
            cookie: reply.session(),
            path: format!("/auth/callback?code=the-code&state={}", query["state"]),
            scope: query["scope"].clone(),
        }
    }

    async fn come_back(&self, returning: &Returning) -> Reply {
        let call = get(&returning.path).of(&returning.cookie);
        let call = call.with("sec-fetch-site", "cross-site");
        self.world.send(call).await
    }

    /// `NAME ROLE`, or the word of the failure.
    async fn outcome(&self, changes: Value, sign: impl Fn(&Value) -> String) -> String {
        let before = self.world.state().records.len();
        let reply = self.come_back(&self.leave("/", changes, sign).await).await;
        if let Some(word) = reply.header("location").strip_prefix("/sign-in?error=") {
            assert_eq!(reply.header("set-cookie"), "");
            assert_eq!(self.world.state().records.len(), before);
            let told = self.world.send(get(&format!("/api/sign-in?error={word}")));
            assert_eq!(told.await.json()["problem"]["reason"], word);
            return word.to_owned();
        }
        let session = self.world.send(get("/api/session").of(&reply.session()));
        let session = session.await.json();
        format!("{} {}", session["name"], session["role"]).replace('"', "")
    }

    async fn with_claims(&self, changes: Value) -> String {
        self.outcome(changes, |claims| self.key.sign(claims)).await
    }
}

const ADA: &str = "oidc/ada@example.com operator";

#[tokio::test]
async fn every_claim_of_an_id_token_is_checked() {
    let stage = Stage::start().await;
    let now_s = stage.world.now().0 / 1000;
    for (changes, expected) in [
        (json!({}), ADA),
        (json!({"groups": "dev"}), "oidc/ada@example.com viewer"),
        (
            json!({"email": "vic@example.com", "groups": null}),
            "oidc/vic@example.com viewer",
        ),
        (
            json!({"aud": ["regraft"], "email_verified": "true", "exp": now_s - 59}),
            ADA,
        ),
        (json!({"aud": ["regraft", "other"], "azp": "regraft"}), ADA),
        (json!({"groups": ["chess", "SRE"]}), "NoRole"),
        (json!({"email_verified": false}), "EmailUnverified"),
        (json!({"email_verified": null}), "EmailUnverified"),
        (json!({"iss": "https://other.example"}), "BadIdToken"),
        (json!({"iss": null}), "BadIdToken"),
        (json!({"aud": "other"}), "BadIdToken"),
        (json!({"aud": null}), "BadIdToken"),
        (json!({"aud": ["regraft", "other"]}), "BadIdToken"),
        (json!({"azp": "other"}), "BadIdToken"),
        (json!({"exp": now_s - 60}), "BadIdToken"),
        (json!({"exp": null}), "BadIdToken"),
        (json!({"nbf": now_s + 61}), "BadIdToken"),
        (json!({"nonce": "of another sign-in"}), "BadIdToken"),
        (json!({"nonce": null}), "BadIdToken"),
        (json!({"sub": null}), "BadIdToken"),
        (json!({"email": null}), "BadIdToken"),
        (json!({"email": "ada\nmember/1"}), "BadIdToken"),
    ] {
        assert_eq!(
            stage.with_claims(changes.clone()).await,
            expected,
            "{changes}"
        );
    }
}

#[tokio::test]
async fn a_missing_id_token_is_named() {
    let stage = Stage::start().await;
    let none = |_: &Value| crate::provider::NO_ID_TOKEN.to_owned();
    assert_eq!(stage.outcome(json!({}), none).await, "ProviderFailed");
    let logged = crate::log::take();
    assert!(logged.contains("sent no `id_token`"), "{logged}");
}

#[tokio::test]
async fn only_a_key_that_the_provider_lists_now_may_sign() {
    let stage = Stage::start().await;
    let (forged, second) = (Key::new("first"), Key::new("second"));
    let shared = json!({"kty": "oct", "k": BASE64URL_NOPAD.encode(CLIENT_SECRET.as_bytes())});
    stage.provider.script().keys.push(shared);
    let by_secret = |claims: &Value| {
        let key = EncodingKey::from_secret(CLIENT_SECRET.as_bytes()).unwrap();
        jsonwebtoken::encode(&Header::default(), claims, &key).unwrap()
    };
    let unsigned = |claims: &Value| {
        let parts = [r#"{"alg":"none"}"#, &claims.to_string(), ""];
        parts
            .map(|it| BASE64URL_NOPAD.encode(it.as_bytes()))
            .join(".")
    };
    let wrong: [&dyn Fn(&Value) -> String; 4] = [
        &|it| forged.sign(it),
        &|it| second.sign(it),
        &by_secret,
        &unsigned,
    ];
    for sign in wrong {
        assert_eq!(stage.outcome(json!({}), sign).await, "BadIdToken");
    }
    assert_eq!(stage.with_claims(json!({})).await, ADA);
    stage.provider.script().keys = vec![second.public.clone()];
    assert_eq!(stage.outcome(json!({}), |it| second.sign(it)).await, ADA);
    assert_eq!(stage.with_claims(json!({})).await, "BadIdToken");
}

#[tokio::test]
async fn userinfo_adds_only_what_it_says_of_the_same_person() {
    let stage = Stage::start().await;
    let thin = json!({"email": null, "email_verified": null, "groups": null});
    let full = |sub| json!({"sub": sub, "email": "ada@example.com", "email_verified": true, "groups": ["sre"]});
    let unproved = json!({"sub": "17", "email": "root@example.com"});
    for (claims, userinfo, expected) in [
        (thin.clone(), full("17"), ADA),
        (thin, full("18"), "BadIdToken"),
        (
            json!({"email": "root@example.com", "email_verified": null}),
            full("17"),
            "EmailUnverified",
        ),
        (json!({"email": null}), unproved, "EmailUnverified"),
    ] {
        stage.provider.script().userinfo = userinfo;
        assert_eq!(
            stage.with_claims(claims.clone()).await,
            expected,
            "{claims}"
        );
    }
}

#[tokio::test]
async fn a_failed_userinfo_call_stops_only_those_who_need_it() {
    let stage = Stage::start().await;
    stage.provider.script().userinfo = Value::Null;
    for (claims, expected) in [
        (
            json!({"email": "vic@example.com", "groups": null}),
            "oidc/vic@example.com viewer",
        ),
        (json!({"groups": null}), "ProviderFailed"),
        (json!({"email_verified": null}), "ProviderFailed"),
    ] {
        assert_eq!(
            stage.with_claims(claims.clone()).await,
            expected,
            "{claims}"
        );
    }
}

#[tokio::test]
async fn dots_reach_nested_claims_unless_a_claim_has_that_name() {
    let mut stage = Stage::start().await;
    stage.provider.script().userinfo = json!({"sub": "17", "access": {"more": ["sre"]}});
    for (claim, claims, expected) in [
        ("a.b.c", json!({"a": {"b": {"c": ["sre"]}}}), ADA),
        ("a.b.c", json!({"a": {"b.c": ["sre"]}}), ADA),
        (
            "https://example.com/groups",
            json!({"https://example.com/groups": ["sre"]}),
            ADA,
        ),
        (
            "https://example.com/app.roles",
            json!({"https://example.com/app": {"roles": "sre"}}),
            ADA,
        ),
        ("access.more", json!({"access": {"own": ["dev"]}}), ADA),
        ("a.b", json!({"a.b": [], "a": {"b": ["sre"]}}), "NoRole"),
        ("a.b", json!({"a": ["sre"]}), "NoRole"),
    ] {
        stage = stage.restarted(|oidc| oidc.groups_claim = claim.into());
        assert_eq!(
            stage.with_claims(claims.clone()).await,
            expected,
            "{claims}"
        );
    }
    let stage = Stage::start()
        .await
        .restarted(|oidc| oidc.username_claim = "account.login".into());
    let claims = json!({"account": {"login": "ada"}});
    assert_eq!(stage.with_claims(claims).await, "oidc/ada operator");
}

#[tokio::test]
async fn a_stored_session_without_a_display_name_opens() {
    let stage = Stage::start().await;
    let returning = stage.leave("/", json!({}), |it| stage.key.sign(it)).await;
    let session = stage.come_back(&returning).await.session();
    let (key, record) = stage.world.state().records.pop_first().unwrap();
    let mut stored = json!(record);
    stored["proof"] = json!({"oidc": {"issuer": stage.provider.issuer, "user": "ada@example.com", "groups": ["sre"]}});
    let record: Record = serde_json::from_value(stored).unwrap();
    stage.world.state().records.insert(key, record);
    let stage = stage.restarted(|oidc| oidc.display_claim = Some("name".to_owned()));
    let reply = stage.world.send(get("/api/session").of(&session)).await;
    assert_eq!(reply.json()["name"], "oidc/ada@example.com");
}

#[tokio::test]
async fn only_the_browser_that_began_can_finish_and_it_stays_on_the_dashboard() {
    let stage = Stage::start().await;
    let leave = |next| stage.leave(next, json!({}), |it| stage.key.sign(it));
    let (other, own) = (leave("/").await, leave("/").await);
    assert_eq!(own.scope, "openid email");
    let denied = own.path.replace("code=the-code", "error=access_denied");
    for (call, expected) in [
        (get(&own.path), "/sign-in?error=SignInExpired"),
        (
            get(&own.path).of(&other.cookie),
            "/sign-in?error=SignInExpired",
        ),
        (get(&denied).of(&own.cookie), "/sign-in?error=Denied"),
        (get(&own.path).of(&own.cookie), "/"),
        (
            get(&own.path).of(&own.cookie),
            "/sign-in?error=ProviderFailed",
        ),
    ] {
        assert_eq!(stage.world.send(call).await.header("location"), expected);
    }
    for (next, expected) in [
        ("/incidents/shop-7%3Fa=b", "/incidents/shop-7?a=b"),
        ("https://other.example", "/"),
        ("//other.example", "/"),
        ("/%5Cother.example", "/"),
        ("/%09/other.example", "/"),
    ] {
        let reply = stage.come_back(&leave(next).await).await;
        assert_eq!(reply.header("location"), expected, "{next}");
    }
}

#[tokio::test]
async fn a_provider_with_another_name_or_without_tls_is_not_used() {
    for (field, value) in [
        ("issuer", "https://other.example"),
        ("authorization_endpoint", "http://other.example/authorize"),
        ("authorization_endpoint", "http://127.0.0.1/authorize"),
        ("authorization_endpoint", "javascript:void(0)"),
    ] {
        let stage = Stage::start().await;
        stage.provider.script().discovery[field] = json!(value);
        let reply = stage.world.send(get("/auth/oidc")).await;
        assert_eq!(reply.header("location"), "/sign-in?error=ProviderFailed");
    }
}

#[tokio::test]
async fn a_provider_is_not_used_unless_the_configured_authority_vouches_for_it() {
    let (other, _) = authority();
    for ca in [None, Some(other.path().to_owned())] {
        let stage = Stage::start().await.restarted(|it| it.ca = ca);
        let reply = stage.world.send(get("/auth/oidc")).await;
        assert_eq!(reply.header("location"), "/sign-in?error=ProviderFailed");
    }
}

#[tokio::test]
async fn the_clients_secret_goes_into_the_header_unless_the_form_is_safer() {
    let both = ["client_secret_post", "client_secret_basic"];
    for (methods, secret, client) in [
        (&both[..], "plain", "header regraft:plain"),
        (&both[..], "a+b", "form regraft:a+b"),
        (&both[..1], "plain", "form regraft:plain"),
        (&both[1..], "a+b", "header regraft:a%2Bb"),
    ] {
        let stage = Stage::start().await;
        let stage =
            stage.restarted(|it| it.client_secret = Some(Arc::new(move || Ok(secret.into()))));
        stage.provider.script().discovery["token_endpoint_auth_methods_supported"] = json!(methods);
        stage.provider.script().client = client;
        assert_eq!(stage.with_claims(json!({})).await, ADA, "{client}");
    }
}

#[tokio::test]
async fn failed_sign_ins_lock_no_right_one_out() {
    let stage = Stage::start().await;
    for word in [&["SignInExpired"; 60][..], &["TooManyAttempts"]].concat() {
        let reply = stage.world.send(get("/auth/callback")).await;
        assert_eq!(reply.header("location"), format!("/sign-in?error={word}"));
    }
    assert_eq!(stage.with_claims(json!({})).await, ADA);
}

#[test]
fn a_member_stops_while_it_waits_for_a_silent_provider() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build().unwrap();
    let mut call = runtime.block_on(async {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", silent.local_addr().unwrap());
        let world = World::with(|it| configure(it, &issuer));
        tokio::select! {
            reply = world.send(get("/auth/oidc")) => panic!("{reply:?}"),
            accepted = silent.accept() => accepted.unwrap().0.into_std().unwrap(),
        }
    });
    drop(runtime);
    let end = call.read_to_end(&mut Vec::new()).map_err(|it| it.kind());
    assert_eq!(end, Err(ErrorKind::WouldBlock), "the call is still open");
}

#[tokio::test]
async fn a_session_follows_the_rules_of_today() {
    let stage = Stage::start().await;
    let returning = stage.leave("/", json!({}), |it| stage.key.sign(it)).await;
    let session = stage.come_back(&returning).await.session();
    assert!(
        !json!(stage.world.state().records)
            .to_string()
            .contains("chess")
    );
    for (issuer, rules, expected) in [
        (stage.provider.issuer.as_str(), 2, json!("operator")),
        (&stage.provider.issuer, 1, json!("viewer")),
        (&stage.provider.issuer, 0, Value::Null),
        ("https://other.example", 2, Value::Null),
    ] {
        let world = stage.world.restarted(|it| {
            configure(it, issuer);
            it.oidc.as_mut().unwrap().roles.truncate(rules);
        });
        let reply = world.send(get("/api/session").of(&session)).await;
        assert_eq!(reply.json()["role"], expected);
    }
}
