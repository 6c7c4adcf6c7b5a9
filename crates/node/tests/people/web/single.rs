//! One member without clusters: its configuration, its bounds, and a real identity provider.

use regraft_testbed::dashboard::{Reply, Visitor};
use regraft_testbed::gitea::{Gitea, User};
use regraft_testbed::{Member, MemberOptions, Port, TestDir, wait};
use serde_json::json;
use std::io::Read as _;
use std::net::TcpStream;
use std::process::{Command, Output};
use std::time::Duration;
use url::form_urlencoded::Serializer;

pub(crate) const READY_BOUND: Duration = Duration::from_secs(30);
const HEAD: &str = "member: {id: 1}\ncluster: alone\ndataDir: data\n";

pub(crate) fn start(dir: &TestDir, http: &Port, more: &str) -> (Member, String) {
    let address = format!("127.0.0.1:{}", http.number());
    let options = MemberOptions {
        name: "alone".to_owned(),
        config: format!("{HEAD}listen: {{http: '{address}'}}\n{more}"),
        environment: Vec::new(),
    };
    let member = Member::start(dir.path(), &options).unwrap();
    let url = format!("http://{address}");
    let ready = wait::until("the member is ready", READY_BOUND, || {
        let reply = Visitor::default().get(&format!("{url}/readyz"));
        let reply = reply.map_err(|error| error.to_string())?;
        (reply.status == 200).then_some(()).ok_or(reply.text)
    });
    ready.unwrap_or_else(|error| panic!("{error}\n{}", member.log_tail()));
    (member, url)
}

fn regraft(dir: &TestDir, words: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_regraft"));
    command.current_dir(dir.path()).env_clear();
    let command = command.args(["--config", "alone.yaml"]).args(words);
    command.output().unwrap()
}

#[test]
fn a_new_user_looks_at_once_and_acts_after_one_command() {
    let (dir, http) = (TestDir::new("web-new").unwrap(), Port::reserve().unwrap());
    let (mut member, url) = start(&dir, &http, "");
    let mut visitor = Visitor::default();
    let (suspend, reason) = (format!("{url}/api/suspend"), json!({"reason": "a test"}));
    let session = visitor.get(&format!("{url}/api/session")).unwrap().json();
    assert_eq!(session["role"], "viewer");
    assert_eq!(visitor.post(&suspend, &reason).unwrap().status, 401);

    let link = String::from_utf8(regraft(&dir, &["dashboard"]).stdout).unwrap();
    assert_eq!(visitor.open_link(&link).unwrap().json()["role"], "admin");
    assert_eq!(visitor.post(&suspend, &reason).unwrap().status, 200);
    let audit = visitor
        .get(&format!("{url}/api/audit?limit=1&bookkeeping=false"))
        .unwrap();
    let name = Command::new("id").arg("-un").output().unwrap().stdout;
    let user = format!("unix/{}", String::from_utf8(name).unwrap().trim());
    assert_eq!(audit.json()["items"][0]["actor"], user);

    let forwarded = regraft(&dir, &["dashboard", "--url", "http://localhost:8/"]).stdout;
    assert!(forwarded.starts_with(b"http://localhost:8/sign-in#link="));
    let without_scheme = regraft(&dir, &["dashboard", "--url", "localhost:8"]);
    assert_eq!(without_scheme.status.code(), Some(2));

    let mut events = visitor.events(&url).unwrap();
    assert_eq!(events.receive().unwrap().0, "beat");
    assert!(member.stop());
    let last = std::iter::from_fn(|| events.receive().ok()).last();
    assert_eq!(last.unwrap().1, json!({"reason": "Stopping"}));
    let log = std::fs::read_to_string(member.log()).unwrap();
    let (_, secret) = link.trim().split_once('=').unwrap();
    assert!(log.contains(&format!("url={url}/")), "{log}");
    assert!(
        !log.contains(secret) && !log.contains("stopping before it has answered"),
        "{log}"
    );
}

#[test]
fn probes_are_answered_while_viewers_and_idle_connections_are_at_their_bounds() {
    let (dir, http) = (TestDir::new("web-full").unwrap(), Port::reserve().unwrap());
    let (_member, url) = start(&dir, &http, "");
    let mut visitor = Visitor::default();
    let open = |_| {
        let mut events = visitor.events(&url).unwrap();
        events.receive().unwrap();
        events
    };
    let mut streams: Vec<_> = (0..regraft_web::STREAMS_MAX).map(open).collect();
    let refused = visitor.get(&format!("{url}/api/stream")).unwrap();
    assert_eq!(refused.json()["reason"], "TooManyViewers");
    let connect = |_| TcpStream::connect(("127.0.0.1", http.number())).unwrap();
    let mut idle: Vec<_> = (0..regraft_web::STREAMS_MAX + 10).map(connect).collect();
    for path in ["healthz", "readyz", "metrics", "api/overview"] {
        assert_eq!(visitor.get(&format!("{url}/{path}")).unwrap().status, 200);
    }
    idle[0].set_read_timeout(Some(READY_BOUND)).unwrap();
    assert_eq!(idle[0].read(&mut [0]).unwrap(), 0, "the oldest is closed");
    assert!(regraft(&dir, &["suspend", "--all"]).status.success());
    while streams[0].receive().unwrap().0 != "changed" {}
}

#[test]
fn a_member_does_not_start_with_a_sign_in_that_cannot_work() {
    let dir = TestDir::new("web-config").unwrap();
    let write = |file: &str, text: &str| std::fs::write(dir.path().join(file), text).unwrap();
    let long = "only-for-tests-0123456789abcdefghij";
    write("short", "hunter2\n");
    write("long", long);
    write("same", &format!("\u{feff}{long}\r\n"));
    let tokens = "  tokens:
    - {name: a, role: viewer, tokenFile: short}
    - {name: b, role: viewer, tokenFile: long}
    - {name: c, role: admin, tokenFile: same}
    - {name: b, role: viewer, tokenEnv: UNSET}
    - {name: d, role: viewer}\n";
    let oidc = "  oidc: {issuer: 'http://login.example', clientId: '', roles: {}}\n";
    let other = "  url: https://example.com/regraft\n  sessionDuration: 0s\n";
    for (section, expected) in [
        (
            tokens,
            &[
                "`a` has fewer than 32 characters",
                "`c` is the same as another token",
                "two tokens have the name `b`",
                "`UNSET` is not set",
                "`d` has neither `tokenFile`",
            ][..],
        ),
        (
            oidc,
            &[
                "`dashboard.url` is missing",
                "without TLS",
                "`clientId` is empty",
                "nobody could sign in",
            ],
        ),
        (
            other,
            &["under a URL path", "0s is not a valid session length"],
        ),
        ("  tokens: [{name: a, role: root}]\n", &["operator"]),
    ] {
        write("alone.yaml", &format!("{HEAD}dashboard:\n{section}"));
        let output = regraft(&dir, &["serve"]);
        let told = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && told.contains("alone.yaml:"));
        assert!(!told.contains("hunter2") && !told.contains(long), "{told}");
        for words in expected {
            assert!(told.contains(words), "{words}: {told}");
        }
    }
}

#[test]
fn people_sign_in_at_a_real_gitea_with_the_role_of_their_group() {
    let (dir, http) = (TestDir::new("web-oidc").unwrap(), Port::reserve().unwrap());
    let gitea = Gitea::start(dir.path()).unwrap();
    let (alice, bob) = (gitea.user("alice").unwrap(), gitea.user("bob").unwrap());
    let create = |user: &User, path: &str, body| gitea.call(user, "POST", path, Some(&body));
    create(&alice, "/orgs", json!({"username": "acme"})).unwrap();
    let url = format!("http://127.0.0.1:{}", http.number());
    let client = json!({"name": "regraft", "confidential_client": true, "redirect_uris": [format!("{url}/auth/callback")]});
    let client = create(gitea.admin(), "/user/applications/oauth2", client).unwrap();
    let secret = client["client_secret"].as_str().unwrap();
    std::fs::write(dir.path().join("secret"), format!("{secret}\n")).unwrap();
    let oidc = json!({
        "issuer": gitea.url(), "clientId": client["client_id"], "clientSecretFile": "secret",
        "scopes": ["email", "profile", "groups"], "roles": {"operator": {"groups": ["acme:owners"]}},
    });
    let section = format!("dashboard: {}\n", json!({"url": url, "oidc": oidc}));
    let (member, _) = start(&dir, &http, &section);

    let (mut visitor, landed) = sign_in(&gitea, &url, &alice);
    assert_eq!(landed, "/audit", "{}", member.log_tail());
    let session = visitor.get(&format!("{url}/api/session")).unwrap().json();
    assert_eq!(session["name"], "oidc/alice@example.com");
    assert_eq!(session["role"], "operator");

    let (mut visitor, landed) = sign_in(&gitea, &url, &bob);
    assert_eq!(landed, "/sign-in?error=NoRole");
    let refused = visitor.get(&format!("{url}/api/overview")).unwrap();
    assert_eq!(refused.status, 401);
    let log = std::fs::read_to_string(member.log()).unwrap();
    assert!(log.contains("bob@example.com") && !log.contains(secret));
}

/// Gives the path at which the browser ends.
fn sign_in(gitea: &Gitea, url: &str, user: &User) -> (Visitor, String) {
    let mut visitor = Visitor::default();
    let location = |reply: Reply| match reply.header("location") {
        Some(location) => location.to_owned(),
        None => panic!("{} {}", reply.status, reply.text),
    };
    let login = format!("{}/user/login", gitea.url());
    let form = hidden_fields(&visitor.get(&login).unwrap().text)
        .append_pair("user_name", &user.name)
        .append_pair("password", &user.password)
        .finish();
    location(visitor.submit(&login, form).unwrap());
    let begun = visitor.get(&format!("{url}/auth/oidc?next=/audit"));
    let consent = visitor.get(&location(begun.unwrap())).unwrap();
    let mut form = hidden_fields(&consent.text);
    let form = form.append_pair("granted", "true").finish();
    let granted = visitor.submit(&format!("{}/login/oauth/grant", gitea.url()), form);
    let landed = location(visitor.get(&location(granted.unwrap())).unwrap());
    (visitor, landed)
}

fn hidden_fields(page: &str) -> Serializer<'static, String> {
    let inputs = page.split(r#"<input type="hidden" name=""#).skip(1);
    let fields = inputs.filter_map(|input| {
        let (name, rest) = input.split_once('"')?;
        Some((name, rest.strip_prefix(r#" value=""#)?.split_once('"')?.0))
    });
    let mut form = Serializer::new(String::new());
    form.extend_pairs(fields);
    form
}
