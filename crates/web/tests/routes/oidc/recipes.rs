//! The recipes of the manual, against the claims and refusals of their providers.

use super::{ADA, Stage};
use crate::log;
use crate::world::{Session, get, post};
use regraft_web::{Person, Role, RoleRule, Team};
use serde_json::{Value, json};

const PAGE: &str = include_str!("../../../../../docs/integrate/sign-in.md");
const OBJECT_ID: &str = "00aa00aa-bb11-cc22-dd33-44ee44ee44ee";
const VIEWER: &str = "oidc/ada@example.com viewer";

/// The value of a key in a recipe. `regraft-config` tests that the whole YAML is valid.
fn value<'a>(yaml: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = yaml.split_once(&format!(" {key}: "))?;
    rest.lines().next()
}

fn list(yaml: &str, key: &str) -> Vec<String> {
    let items = value(yaml, key).and_then(|rest| rest.strip_prefix('[')?.split_once(']'));
    let items = items.into_iter().flat_map(|(items, _)| items.split(", "));
    items.map(str::to_owned).collect()
}

/// Follows the recipe below a heading, with the mock's issuer and client. The provider knows only these scopes.
async fn follow(heading: &str, known_scopes: &[&str]) -> Stage {
    follow_with(heading, known_scopes, |_| {}).await
}

async fn follow_with(
    heading: &str,
    known_scopes: &[&str],
    edit: impl FnOnce(&mut regraft_web::Oidc),
) -> Stage {
    let (_, section) = PAGE.split_once(&format!("\n## {heading}\n")).unwrap();
    let yaml = section.split("```").nth(1).unwrap();
    let scopes = list(yaml, "scopes");
    for scope in &scopes {
        assert!(
            known_scopes.contains(&scope.as_str()),
            "{heading} refuses {scope}"
        );
    }
    let rule = |role: Role| {
        let people = value(yaml, role.as_str()).unwrap();
        RoleRule {
            role,
            groups: list(people, "groups"),
            users: list(people, "users"),
        }
    };
    Stage::start().await.restarted(|oidc| {
        oidc.scopes = scopes;
        oidc.username_claim = value(yaml, "usernameClaim").unwrap_or("email").into();
        oidc.display_claim = value(yaml, "displayClaim").map(str::to_owned);
        oidc.groups_claim = value(yaml, "groupsClaim").unwrap_or("groups").into();
        oidc.roles = vec![rule(Role::Viewer), rule(Role::Operator)];
        edit(oidc);
    })
}

async fn entra() -> Stage {
    entra_with(|_| {}).await
}

async fn entra_with(edit: impl FnOnce(&mut regraft_web::Oidc)) -> Stage {
    follow_with("Entra ID", &["email", "profile", "offline_access"], edit).await
}

fn entra_claims(username: &str, role: &str) -> Value {
    json!({
        "ver": "2.0", "oid": OBJECT_ID, "preferred_username": username, "roles": [role],
        "email": null, "email_verified": null, "groups": null,
    })
}

/// The log after the provider has sent the browser back with an error.
async fn denied(stage: &Stage, error: &str, description: &str) -> String {
    let mut returning = stage
        .leave("/", json!({}), |claims| stage.key.sign(claims))
        .await;
    let description: String =
        url::form_urlencoded::byte_serialize(description.as_bytes()).collect();
    let answer = format!("error={error}&error_description={description}");
    returning.path = returning.path.replace("code=the-code", &answer);
    log::take();
    let reply = stage.come_back(&returning).await;
    assert_eq!(reply.header("location"), "/sign-in?error=Denied");
    log::take()
}

#[tokio::test]
async fn entra_id_gives_roles_by_app_role_and_a_readable_name() {
    let stage = entra().await;
    for (username, role, expected) in [
        (
            "ada@example.com",
            "regraft.operator",
            " (ada@example.com) operator",
        ),
        ("a)\n[b]\u{202e}", "regraft.viewer", " (a___b__) viewer"),
        ("", "regraft.viewer", " viewer"),
    ] {
        let outcome = stage.with_claims(entra_claims(username, role)).await;
        assert_eq!(outcome, format!("oidc/{OBJECT_ID}{expected}"));
    }
    let stage = entra_with(|oidc| oidc.roles[1].users = vec!["ada@example.com".to_owned()]).await;
    let claims = entra_claims("ada@example.com", "other");
    assert_eq!(stage.with_claims(claims).await, "NoRole");
}

#[tokio::test]
async fn entra_ids_refusals_are_named() {
    let stage = entra().await;
    let scope = "AADSTS650053: The application 'regraft' asked for scope 'groups'.\r\nTrace ID: 1";
    let logged = denied(&stage, "invalid_client", scope).await;
    assert!(
        logged.contains("`invalid_client`: AADSTS650053"),
        "{logged}"
    );

    let stage = entra_with(|oidc| oidc.groups_claim = "groups".into()).await;
    let mut claims = entra_claims("ada@example.com", "other");
    claims["_claim_names"] = json!({"groups": "src1"});
    claims["_claim_sources"] = json!({"src1": {"endpoint": stage.provider.issuer}});
    assert_eq!(stage.with_claims(claims.clone()).await, "GroupOverage");
    stage.provider.script().userinfo = Value::Null;
    log::take();
    assert_eq!(stage.with_claims(claims).await, "GroupOverage");
    let logged = log::take();
    assert!(logged.contains("the userinfo endpoint failed"), "{logged}");

    for (description, is_logged) in [
        ("AADSTS7000222: expired", true),
        ("AADSTS7000215: only for:tests", false),
        ("AADSTS7000215: only+for%3Atests", false),
        ("AADSTS70000: the-code", false),
    ] {
        let refusal = json!({"error": "invalid_client", "error_description": description});
        stage.provider.script().refusal = Some(refusal);
        assert_eq!(stage.with_claims(json!({})).await, "ProviderFailed");
        let logged = log::take();
        assert!(logged.contains("`invalid_client`"), "{logged}");
        assert_eq!(logged.contains(description), is_logged, "{logged}");
    }
}

#[tokio::test]
async fn a_description_is_logged_as_bounded_printable_text() {
    let description = format!("a\u{202e}b\n{}", "c".repeat(2000));
    let logged = denied(&Stage::start().await, "access_denied", &description).await;
    assert!(
        logged.contains("u202eb ccc") && logged.len() < 1000,
        "{logged}"
    );
}

#[tokio::test]
async fn a_new_display_name_is_the_same_person() {
    let stage = entra().await;
    let mut cookies = Vec::new();
    for username in ["ada@example.com", "lovelace@example.com"] {
        let claims = entra_claims(username, "regraft.viewer");
        let returning = stage
            .leave("/", claims, |claims| stage.key.sign(claims))
            .await;
        cookies.push(stage.come_back(&returning).await.session());
    }
    let document = stage
        .world
        .send(get("/api/session").of(&cookies[0]))
        .await
        .json();
    let session = Session {
        cookie: cookies[0].cookie.clone(),
        csrf: document["csrf"].as_str().unwrap().to_owned(),
    };
    let sign_out = post("/api/sign-out", &json!({"everywhere": true}));
    let sign_out = sign_out.with("sec-fetch-site", "same-origin").of(&session);
    assert_eq!(stage.world.send(sign_out).await.verdict(), "200");
    assert!(stage.world.state().records.is_empty());
}

#[test]
fn a_team_knows_a_person_without_the_display_name() {
    let team = Team {
        name: "shop".to_owned(),
        users: vec!["oidc/17".to_owned()],
        groups: Vec::new(),
        role: Role::Operator,
        reads_logs: false,
        applications: None,
        namespaces: None,
        clusters: None,
    };
    let person = |account: Option<&str>| Person {
        name: "oidc/17 (ada)".to_owned(),
        account: account.map(str::to_owned),
        role: Role::Team,
        groups: Vec::new(),
    };
    assert!(team.has(&person(Some("oidc/17"))));
    assert!(!team.has(&person(None)));
}

#[tokio::test]
async fn google_gives_a_role_to_a_workspace_domain_but_not_to_its_addresses() {
    let stage = follow("Google", &["email", "profile"]).await;
    for (email, domain, expected) in [
        ("ada@example.com", Some("example.com"), ADA),
        (
            "bob@example.com",
            Some("example.com"),
            "oidc/bob@example.com viewer",
        ),
        ("bob@example.com", None, "NoRole"),
        ("bob@other.example", Some("other.example"), "NoRole"),
    ] {
        let claims = json!({"azp": "regraft", "email": email, "hd": domain, "groups": null});
        assert_eq!(stage.with_claims(claims).await, expected, "{email}");
    }
}

#[tokio::test]
async fn okta_gives_roles_by_the_groups_of_its_userinfo() {
    let stage = follow("Okta", &["email", "profile", "groups"]).await;
    for (group, expected) in [("sre", ADA), ("developers", VIEWER), ("chess", "NoRole")] {
        stage.provider.script().userinfo = json!({
            "sub": "17", "email": "ada@example.com", "email_verified": true, "groups": ["Everyone", group],
        });
        let thin = json!({"ver": 1, "email_verified": null, "groups": null});
        assert_eq!(stage.with_claims(thin).await, expected, "{group}");
    }
    let description = "User is not assigned to the client application.";
    let logged = denied(&stage, "access_denied", description).await;
    assert!(logged.contains(description), "{logged}");
}

#[tokio::test]
async fn keycloak_gives_roles_by_a_nested_claim() {
    let stage = follow("Keycloak", &["email", "profile", "roles"]).await;
    for (role, expected) in [
        ("regraft-operator", ADA),
        ("regraft-viewer", VIEWER),
        ("chess", "NoRole"),
    ] {
        let claims = json!({"azp": "regraft", "groups": null, "realm_access": {"roles": ["offline_access", role]}});
        assert_eq!(stage.with_claims(claims).await, expected, "{role}");
    }
    // Without the recipe's change to the mapper.
    assert_eq!(stage.with_claims(json!({"groups": null})).await, "NoRole");
    assert!(log::take().contains("sends no claim `realm_access.roles`"));
}
