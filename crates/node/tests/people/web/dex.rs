//! People sign in through a real Dex, which shows its form and then asks for their consent.

use super::single::start;
use regraft_testbed::dashboard::{Reply, Visitor};
use regraft_testbed::{Dex, Port, TestDir};
use serde_json::json;
use url::Url;
use url::form_urlencoded::Serializer;

const ACCOUNTS: &[(&str, &[&str])] = &[
    ("alice@example.com", &["developers", "sre"]),
    ("bob@example.com", &["developers"]),
    ("carol@example.com", &["sales"]),
];
/// Dex needs three to reach its form.
const REDIRECTS_MAX: usize = 8;

#[test]
fn people_sign_in_at_a_real_dex_with_the_rights_of_their_group() {
    let (dir, http) = (TestDir::new("web-dex").unwrap(), Port::reserve().unwrap());
    let url = format!("http://127.0.0.1:{}", http.number());
    let dex = Dex::start(dir.path(), &format!("{url}/auth/callback"), ACCOUNTS).unwrap();
    std::fs::write(dir.path().join("oidc.secret"), Dex::CLIENT_SECRET).unwrap();
    let oidc = json!({
        "issuer": dex.issuer(), "clientId": Dex::CLIENT_ID, "clientSecretFile": "oidc.secret",
        "scopes": ["email", "profile", "groups"],
        "roles": {"viewer": {"groups": ["developers"]}, "operator": {"groups": ["sre"]}},
    });
    let section = format!("dashboard: {}\n", json!({"url": url, "oidc": oidc}));
    let (member, _) = start(&dir, &http, &section);

    let (overview, suspend) = (format!("{url}/api/overview"), format!("{url}/api/suspend"));
    for (email, role, suspend_status) in [
        ("bob@example.com", "viewer", 403),
        ("alice@example.com", "operator", 200),
    ] {
        let (mut visitor, landed) = sign_in(&url, email);
        assert_eq!(landed, "/audit", "{}", member.log_tail());
        let session = visitor.get(&format!("{url}/api/session")).unwrap().json();
        assert_eq!(session["name"], format!("oidc/{email}"));
        assert_eq!(session["role"], role);
        assert_eq!(visitor.get(&overview).unwrap().status, 200);
        let reply = visitor
            .post(&suspend, &json!({"reason": "a test"}))
            .unwrap();
        assert_eq!(reply.status, suspend_status, "{email}: {}", reply.text);
    }

    let (mut visitor, landed) = sign_in(&url, "carol@example.com");
    assert_eq!(landed, "/sign-in?error=NoRole", "{}", member.log_tail());
    assert_eq!(visitor.get(&overview).unwrap().status, 401);
    let log = std::fs::read_to_string(member.log()).unwrap();
    assert!(!log.contains(Dex::CLIENT_SECRET), "{log}");
}

/// Gives the path at which the browser ends.
fn sign_in(url: &str, email: &str) -> (Visitor, String) {
    let mut visitor = Visitor::default();
    let begin = Url::parse(&format!("{url}/auth/oidc?next=/audit")).unwrap();
    let login = open(&mut visitor, begin);
    let fields = [("login", email), ("password", Dex::PASSWORD)];
    let consent = submit(&mut visitor, &login, &fields);
    let consent = open(&mut visitor, consent);
    let callback = submit(&mut visitor, &consent, &[("approval", "approve")]);
    let landed = location(&visitor.get(callback.as_str()).unwrap());
    (visitor, landed)
}

/// Follows redirects, and gives the address of the page.
fn open(visitor: &mut Visitor, mut address: Url) -> Url {
    for _ in 0..REDIRECTS_MAX {
        let reply = visitor.get(address.as_str()).unwrap();
        if reply.status == 200 {
            return address;
        }
        address = address.join(&location(&reply)).unwrap();
    }
    panic!("too many redirects, the last to {address}");
}

/// Dex's forms post to the address of their page. Gives the target of the redirect.
fn submit(visitor: &mut Visitor, page: &Url, fields: &[(&str, &str)]) -> Url {
    let form = Serializer::new(String::new()).extend_pairs(fields).finish();
    let reply = visitor.submit(page.as_str(), form).unwrap();
    page.join(&location(&reply)).unwrap()
}

fn location(reply: &Reply) -> String {
    match reply.header("location") {
        Some(location) => location.to_owned(),
        None => panic!("{} {}", reply.status, reply.text),
    }
}
