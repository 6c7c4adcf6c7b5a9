use super::{one_line, redact, redact_prose, redact_value, truncate};
use proptest::prelude::*;

#[track_caller]
fn check(text: &str, expected: &str) {
    assert_eq!(redact(text), expected);
}

#[test]
fn values_of_secret_keys_are_redacted() {
    check(
        "password=hunter2 user=shop",
        "password=[redacted] user=shop",
    );
    check("DB_PASSWORD=hunter2", "DB_PASSWORD=[redacted]");
    check(
        "--db-password hunter2 --verbose",
        "--db-password [redacted] --verbose",
    );
    check("--set=db.password=a=b", "--set=db.password=[redacted]");
    check("api_key: abc", "api_key: [redacted]");
    check(
        r#"{"token":"a b c","n":1}"#,
        r#"{"token":"[redacted]","n":1}"#,
    );
    check(
        r#"{"client_secret" : "a b"}"#,
        r#"{"client_secret" : "[redacted]"}"#,
    );
    check(r#"{"pwd":1234}"#, r#"{"pwd":[redacted]}"#);
    check("DB_PASS=abc pw=abc", "DB_PASS=[redacted] pw=[redacted]");
    check("--pass abc", "--pass [redacted]");
    check("bypass=1 pass_rate=2", "bypass=1 pass_rate=2");
    check("secret = abc", "secret = [redacted]");
    check("password='a b' x", "password='[redacted]' x");
}

#[test]
fn passwords_on_command_lines_are_redacted() {
    check("redis --requirepass abc", "redis --requirepass [redacted]");
    check("curl -u admin:abc x", "curl -u admin:[redacted] x");
    check("curl -uadmin:abc", "curl -uadmin:[redacted]");
    check("redis-cli -h db -a abc", "redis-cli -h db -a [redacted]");
    check("mongosh -u root -p abc", "mongosh -u root -p [redacted]");
    check("curl --user=admin:abc", "curl --user=admin:[redacted]");
    check("mysql -uroot -pabc db", "mysql -uroot -p[redacted] db");
    for harmless in ["docker run --user 1000:1000 -p 80:80", "find . -print"] {
        check(harmless, harmless);
    }
}

#[test]
fn credentials_in_headers_and_urls_are_redacted() {
    check(
        "Authorization: Bearer abc.def",
        "Authorization: Bearer [redacted]",
    );
    check(
        "authorization: Basic c2hvcDpodW50ZXIy end",
        "authorization: Basic [redacted] end",
    );
    check("sent bearer abcdef", "sent bearer [redacted]");
    check(
        "postgres://shop:hunter2@db:5432/shop",
        "postgres://[redacted]@db:5432/shop",
    );
    check("amqp://shop:a/b?c@mq/jobs", "amqp://[redacted]@mq/jobs");
    check("https://hub:5000/web@v1", "https://hub:5000/web@v1");
    check(
        "https://ghp_x@github.com/a/b.git",
        "https://[redacted]@github.com/a/b.git",
    );
    check(
        "https://a/b?token=xyz&page=2",
        "https://a/b?token=[redacted]&page=2",
    );
}

#[test]
fn key_like_strings_are_redacted() {
    check(
        "got ghp_16C7e42F292c6912E7710c838347Ae178B4a",
        "got [redacted]",
    );
    check(
        "jwt eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.abc-def_123",
        "jwt [redacted]",
    );
    check("k dGhpc0lzQVNlY3JldEtleTEyMzQ1Njc4OTA=", "k [redacted]");
    check("h 0123456789abcdef0123456789abcdef", "h [redacted]");
    check(
        "a -----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY----- b",
        "a [redacted] b",
    );
    check("a -----BEGIN PRIVATE KEY----- MIIE", "a [redacted]");
}

#[test]
fn kubernetes_messages_are_unchanged() {
    for text in [
        r#"secret "db-credentials" not found"#,
        r#"couldn't find key DB_PASSWORD in Secret shop/db"#,
        r#"MountVolume.SetUp failed for volume "token" : secret "db" not found"#,
        "back-off 5m0s restarting failed container=web pod=web-7d9c5b6c4f-x2x9z_shop(1f0c8a52-3b8e-4a0f-9d67-0c7a5f1e2d3b)",
        "Failed to pull image \"registry.example.com:5000/shop/web@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"",
        r#"password authentication failed for user "shop""#,
        "dial tcp 10.0.0.1:5432: connect: connection refused",
        "2026-01-31T12:00:00.250Z exit code 137 (OOMKilled)",
    ] {
        check(text, text);
    }
}

#[test]
fn redacting_a_url_twice_changes_nothing() {
    let once = redact("://@passwordBearer ://");
    assert_eq!(redact(&once), once);
    let url = "https://me:hunter2@token.example/a ://";
    assert_eq!(redact(url), "https://[redacted]@token.example/a ://");
    assert_eq!(redact(&redact(url)), redact(url));
}

#[test]
fn text_is_cut_at_a_character() {
    assert_eq!(truncate("äöü", 6), "äöü");
    assert_eq!(truncate("äöü€", 8), "äö…");
    assert_eq!(truncate("abcdef", 2), "");
    assert_eq!(one_line(" a\n\tb\u{7}c  d "), "a b c d");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn redacting_twice_changes_nothing(text in "([a-zA-Z0-9 =:\"'&?/@,{}\\[\\]-]|password|token|://|Bearer |\\[redacted\\]|ä|-----BEGIN PRIVATE KEY-----|-----END ){0,40}") {
        let once = redact(&text);
        prop_assert_eq!(redact(&once), once.clone(), "{}", text);
    }

    #[test]
    fn a_password_in_an_assignment_never_survives(
        // The surrounding text cannot contain the marker `zqx` by chance.
        before in "[a-p ]{0,20}", key in "(DB_|db-|my)?(password|PASSWORD|token|apiKey|secret)",
        separator in "(=|: | = |=\"|: \"|:')", secret in "[a-z0-9]{3}zqx[a-z0-9]{0,40}", after in "( [a-p ]{0,10})?",
    ) {
        let text = format!("{before} {key}{separator}{secret}{after}");
        prop_assert!(!redact(&text).contains("zqx"), "{} -> {}", text, redact(&text));
    }

    #[test]
    fn cutting_keeps_the_bound_and_the_beginning(text in ".{0,100}", limit in 3usize..80) {
        let cut = truncate(&text, limit);
        prop_assert!(cut.len() <= limit);
        prop_assert!(text.starts_with(cut.trim_end_matches('…')) || text == cut);
    }
}

#[test]
fn the_start_of_a_password_is_hidden_where_a_parser_quotes_it_as_the_port() {
    for line in [
        "cannot reach redis://:sword/fish@store:6379/0: Port could not be cast to integer value as 'sword'",
        r#"parse "postgres://app:sword?fish@store": invalid port ":sword" after host"#,
    ] {
        let text = redact(line);
        assert!(text.contains("@store") && !text.contains("sword"), "{text}");
        assert_eq!(redact(&text), text);
    }
}

#[test]
fn a_secret_in_a_file_of_settings_is_hidden_whole() {
    let mark = |word: &str| format!("-----{word} PRIVATE KEY-----");
    for secret in [
        "export DB_PASSWORD=one hunter2".to_owned(),
        "token: ghp_0123456789abcdefghij\n  hunter2".to_owned(),
        format!("secret={}\nhunter2\n{}", mark("BEGIN"), mark("END")),
    ] {
        let shown = redact_value("app.conf", &format!("{secret}\nport: 5432\n"));
        assert!(
            !shown.contains("hunter2") && shown.ends_with("port: 5432\n"),
            "{shown}"
        );
    }
}

#[test]
fn the_argument_after_a_secret_flag_is_redacted_in_lists_and_command_lines() {
    for text in [
        "run --password VALUE --port 80",
        "run -password VALUE",
        "run '--password' 'VALUE' next",
        "run --password \\\n  VALUE",
        r#"args: ["--password", "VALUE", "--port"]"#,
        "args: [--password, VALUE]",
        "args:\n  - --password\n  - VALUE\n",
        "args: - --password - VALUE",
    ] {
        let expected = text.replace("VALUE", "[redacted]");
        check(&text.replace("VALUE", "hunter2"), &expected);
        check(&expected, &expected);
    }
    let escaped = redact(r#"{"args":"[\"--password\",\"hunter2\"]"}"#);
    assert!(!escaped.contains("hunter2"), "{escaped}");
}

#[test]
fn an_image_keeps_its_commit_id_and_its_digest() {
    let id = "0123456789abcdef0123456789abcdef01234567";
    let digest = "0123456789abcdef".repeat(4);
    for text in [
        format!("image web:{id} → web:main-{id}."),
        format!("main=r.example.com:5000/shop/web:{id}@sha256:{digest}"),
        format!("pull \"shop/token-service:{id}\""),
        format!("token-service=shop/secrets@sha256:{digest}"),
        format!("the digest is sha256:{digest}."),
    ] {
        check(&text, &text);
        assert_eq!(redact_prose(&text), text);
    }
    for text in [
        "token:ID",
        "key:ID",
        "curl -u bot:ID",
        "bot:ID@host",
        "got ID",
    ] {
        assert!(!redact(&text.replace("ID", id)).contains(id), "{text}");
    }
    assert_eq!(
        redact_prose(&format!("{id} is fine, try --password {id}")),
        "0123456789ab is fine, try --password [redacted]"
    );
}
