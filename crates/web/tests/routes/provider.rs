//! A small OpenID Connect provider on loopback, behind HTTPS with an authority of its own. Tests script its answers.

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::{Json, Router};
use data_encoding::{BASE64, BASE64URL_NOPAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rustls::ServerConfig;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use tempfile::NamedTempFile;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// A grant of this token is answered without the field `id_token`.
pub(crate) const NO_ID_TOKEN: &str = "no ID token";

pub(crate) const CLIENT_SECRET: &str = "only for:tests";

pub(crate) struct Provider {
    pub(crate) issuer: String,
    pub(crate) ca: NamedTempFile,
    script: Arc<Mutex<Script>>,
    _server: JoinSet<std::io::Result<()>>,
}

#[derive(Default)]
pub(crate) struct Script {
    pub(crate) discovery: Value,
    pub(crate) keys: Vec<Value>,
    /// With `null`, the endpoint fails.
    pub(crate) userinfo: Value,
    /// The token endpoint answers with this error.
    pub(crate) refusal: Option<Value>,
    /// The PKCE challenge and the ID token of the one code that is out.
    pub(crate) grant: Option<(String, String)>,
    /// The client's credentials as the token endpoint takes them: `header ID:SECRET` or `form ID:SECRET`.
    pub(crate) client: &'static str,
}

struct Https(TcpListener, TlsAcceptor);

pub(crate) struct Key {
    pub(crate) public: Value,
    private: EncodingKey,
}

impl Provider {
    pub(crate) async fn start(key: &Key) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("https://{}/realm", listener.local_addr().unwrap());
        let script = Arc::new(Mutex::new(Script {
            discovery: json!({
                "issuer": issuer,
                "authorization_endpoint": format!("{issuer}/authorize?tenant=1"),
                "token_endpoint": format!("{issuer}/token"),
                "jwks_uri": format!("{issuer}/keys"),
                "userinfo_endpoint": format!("{issuer}/userinfo"),
            }),
            keys: vec![json!({"kty": 7}), key.public.clone()],
            userinfo: json!({"sub": "17"}),
            refusal: None,
            grant: None,
            client: "header regraft:only+for%3Atests",
        }));
        let router = Router::new().fallback(answer).with_state(script.clone());
        let mut server = JoinSet::new();
        let (ca, acceptor) = authority();
        server.spawn(axum::serve(Https(listener, acceptor), router).into_future());
        Self {
            issuer,
            ca,
            script,
            _server: server,
        }
    }

    pub(crate) fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap()
    }
}

impl axum::serve::Listener for Https {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (stream, address) = self.0.accept().await.unwrap();
            if let Ok(stream) = self.1.accept(stream).await {
                return (stream, address);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

impl Key {
    pub(crate) fn new(id: &str) -> Self {
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
        let [x, y] = [x, y].map(|it| BASE64URL_NOPAD.encode(it));
        Self {
            public: json!({"kty": "EC", "crv": "P-256", "kid": id, "x": x, "y": y}),
            private: EncodingKey::from_ec_der(pair.to_pkcs8v1().unwrap().as_ref()),
        }
    }

    pub(crate) fn sign(&self, claims: &Value) -> String {
        let mut header = Header::new(Algorithm::ES256);
        header.kid = self.public["kid"].as_str().map(str::to_owned);
        jsonwebtoken::encode(&header, claims, &self.private).unwrap()
    }
}

/// A file for `caFile`, and a server that it vouches for.
pub(crate) fn authority() -> (NamedTempFile, TlsAcceptor) {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, own.cert.pem()).unwrap();
    let key = own.signing_key.serialize_der().try_into().unwrap();
    let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(crypto).with_safe_default_protocol_versions();
    let config = config.unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![own.cert.der().clone()], key);
    (file, Arc::new(config.unwrap()).into())
}

pub(crate) fn pairs(query: &str) -> BTreeMap<String, String> {
    let pairs = url::form_urlencoded::parse(query.as_bytes());
    pairs.into_owned().collect()
}

async fn answer(
    State(script): State<Arc<Mutex<Script>>>,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> Result<(StatusCode, Json<Value>), StatusCode> {
    let mut script = script.lock().unwrap();
    let authorization = headers.get("authorization");
    let is_authorized = |expected: &str| authorization.is_some_and(|it| it == expected);
    let document = match uri.path() {
        "/realm/.well-known/openid-configuration" => script.discovery.clone(),
        "/realm/keys" => json!({"keys": script.keys}),
        "/realm/userinfo" if script.userinfo.is_null() => return Err(StatusCode::BAD_GATEWAY),
        "/realm/userinfo" if is_authorized("Bearer access") => script.userinfo.clone(),
        "/realm/token" => {
            if let Some(refusal) = script.refusal.clone() {
                return Ok((StatusCode::BAD_REQUEST, Json(refusal)));
            }
            let (challenge, token) = script.grant.take().ok_or(StatusCode::BAD_REQUEST)?;
            let form = pairs(&body);
            let verifier = digest(&SHA256, form["code_verifier"].as_bytes());
            let client = match authorization {
                Some(basic) => {
                    let pair = basic.as_bytes().strip_prefix(b"Basic ").unwrap();
                    format!("header {}", BASE64.decode(pair).unwrap().escape_ascii())
                }
                None => format!("form {}:{}", form["client_id"], form["client_secret"]),
            };
            let is_good = client == script.client
                && BASE64URL_NOPAD.encode(verifier.as_ref()) == challenge
                && form["code"] == "the-code"
                && form["redirect_uri"] == "https://regraft.example.com/auth/callback";
            let tokens = match token == NO_ID_TOKEN {
                true => json!({"access_token": "access"}),
                false => json!({"id_token": token, "access_token": "access"}),
            };
            is_good.then_some(tokens).ok_or(StatusCode::UNAUTHORIZED)?
        }
        _ => return Err(StatusCode::NOT_FOUND),
    };
    Ok((StatusCode::OK, Json(document)))
}
