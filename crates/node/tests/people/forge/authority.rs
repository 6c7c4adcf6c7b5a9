//! A forge with a certificate of a private authority.

use regraft_testbed::TestDir;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;

/// Answers the calls of `regraft forge test`. Gives its address and its certificate.
fn serve() -> (String, String) {
    let own = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let key = own.signing_key.serialize_der().try_into().unwrap();
    let crypto = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(crypto).with_safe_default_protocol_versions();
    let config = config.unwrap().with_no_client_auth();
    let config = Arc::new(
        config
            .with_single_cert(vec![own.cert.der().clone()], key)
            .unwrap(),
    );
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut stream =
                StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), stream);
            let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|it| !it.is_empty()).collect();
            let body = match head.contains("/pulls") {
                true => "[]",
                false => r#"{"id": 1, "login": "regraft"}"#,
            };
            let _ = write!(
                stream,
                "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            let _ = stream.flush();
        }
    });
    (url, own.cert.pem())
}

#[test]
fn only_the_authority_in_the_file_vouches_for_a_forge() {
    let (dir, (url, certificate)) = (TestDir::new("forge-authority").unwrap(), serve());
    let other = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    write("own.pem", &certificate);
    write("other.pem", &other.cert.pem());
    write("token", "open-sesame");
    for (ca, works) in [
        (Some("own.pem"), true),
        (Some("other.pem"), false),
        (None, false),
    ] {
        let forge = json!({"kind": "gitea", "tokenFile": "token", "caFile": ca});
        let repository = json!({"name": "fleet", "url": format!("{url}/acme/fleet.git"), "branch": "main", "forge": forge});
        let config = json!({"member": {"id": 1}, "cluster": "home", "dataDir": "data", "repositories": [repository],
            "alongside": {"git": [{"url": format!("{url}/teams"), "forge": forge}]}, "clusters": [{"name": "home", "kubeconfig": "token"}]});
        write("regraft.yaml", &config.to_string());
        let mut command = Command::new(env!("CARGO_BIN_EXE_regraft"));
        command.args(["forge", "test", "--config", "regraft.yaml", "-o", "json"]);
        let output = command.current_dir(dir.path()).output().unwrap();
        let tested: Value =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        assert_eq!(output.status.success(), works, "{tested}");
        assert_eq!(tested[1]["works"], works, "{tested}");
        assert!(
            works
                || tested[0]["message"]
                    .as_str()
                    .unwrap()
                    .contains("forge.caFile"),
            "{tested}"
        );
    }
}
