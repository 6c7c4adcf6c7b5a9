//! Asks one Alertmanager again and again.
//!
//! Guarantees: alerts and silences of one answer come from one instance. A poll fails only if every instance fails. Credentials
//! are read for each poll, and go only to the configured URLs.

use super::answer;
use data_encoding::BASE64;
use regraft_config::AlertmanagerAccess;
use regraft_engine::alerts::{Alertmanager, Answer, Reach};
use regraft_outbound::{Client, Error, Method, Request};
use regraft_process::clock;
use regraft_process::failure;
use regraft_repo::SecretSource;
use secrecy::{ExposeSecret as _, SecretString};
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use url::Url;

/// Time for one request; half of it for the connection, and half for the head of the answer.
const REQUEST_BOUND: Duration = Duration::from_secs(8);
/// Largest answer: some ten thousand alerts.
const ANSWER_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// Blocks until `stop`, and publishes what it knows after each poll.
pub(super) fn run(
    access: &AlertmanagerAccess,
    mut known: Alertmanager,
    stop: &CancellationToken,
    publish: impl Fn(&Alertmanager),
) {
    let mut preferred = 0;
    while !stop.is_cancelled() {
        let result = poll(access, &mut preferred);
        log(access, known.reach(), &result);
        known.polled(result);
        publish(&known);
        clock::pause_thread(Duration::from_secs(access.interval.0));
    }
}

/// Logs each change once.
fn log(access: &AlertmanagerAccess, before: &Reach, result: &Result<Answer, String>) {
    let alertmanager = &access.name;
    match (before, result) {
        (Reach::Failed(known), Err(error)) if known == error => {}
        (_, Err(error)) => {
            let when_unreachable = access.coverage.when_unreachable.as_str();
            tracing::warn!(
                alertmanager,
                error,
                when_unreachable,
                "Alertmanager's silences cannot be read"
            );
        }
        (Reach::Failed(_), Ok(_)) => {
            tracing::info!(alertmanager, "Alertmanager's silences can be read again");
        }
        (_, Ok(_)) => {}
    }
}

/// Begins with the instance that answered last.
fn poll(access: &AlertmanagerAccess, preferred: &mut usize) -> Result<Answer, String> {
    let authorization = authorization(access)?;
    let instances = access.urls.iter().enumerate().cycle();
    let mut failures = Vec::new();
    for (place, url) in instances.skip(*preferred).take(access.urls.len()) {
        match ask(access, url, authorization.as_ref()) {
            Ok(answer) => {
                *preferred = place;
                return Ok(answer);
            }
            Err(why) => failures.push(why),
        }
    }
    // Incidents quote this, and record each change of it.
    failures.sort();
    Err(failures.join("; "))
}

fn authorization(access: &AlertmanagerAccess) -> Result<Option<SecretString>, String> {
    let load = |secret: &SecretSource| secret.load().map_err(|error| failure::chain(&error));
    let header = match (&access.user, &access.token) {
        (Some((user, password)), _) => {
            let pair = format!("{user}:{}", load(password)?.expose_secret());
            format!("Basic {}", BASE64.encode(pair.as_bytes()))
        }
        (None, Some(token)) => format!("Bearer {}", load(token)?.expose_secret()),
        (None, None) => return Ok(None),
    };
    Ok(Some(header.into()))
}

fn ask(
    access: &AlertmanagerAccess,
    instance: &Url,
    authorization: Option<&SecretString>,
) -> Result<Answer, String> {
    let request = |what: &str| {
        let mut url = instance.clone();
        let base = instance.path().trim_end_matches('/');
        url.set_path(&format!("{base}/api/v2/{what}"));
        let headers = access.headers.iter().map(|(name, it)| (name.as_str(), it));
        let headers = headers.chain(authorization.map(|it| ("authorization", it)));
        headers.fold(Request::new(Method::GET, url), |request, (name, value)| {
            request.header(name, value.expose_secret())
        })
    };
    let client = Client {
        ca: access.authority.clone(),
        timeout: REQUEST_BOUND,
        limit_bytes: ANSWER_BYTES_MAX,
    };
    let at = clock::now();
    let alerts = get(&client, &request("alerts"))?;
    // Last, so that they are the fresher half.
    let silences = get(&client, &request("silences"))?;
    answer::read(at, alerts, silences, &access.coverage.cluster_label)
}

fn get<T: DeserializeOwned>(client: &Client, request: &Request) -> Result<T, String> {
    let answer = client.send(request).and_then(|it| it.success()?.json());
    answer.map_err(|error| {
        let hint = match error {
            Error::Status {
                status: 401 | 403, ..
            } => " (it rejects the credentials)",
            Error::Status {
                status: 300..=399 | 404,
                ..
            } => " (the URL does not point to its API)",
            _ => "",
        };
        format!("{error}{hint}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use regraft_config::{self as config, Purpose};
    use regraft_engine::alerts::{Coverage, WhenUnreachable};
    use regraft_identity::{Authority, Files, Overwrite};
    use regraft_model::time::Seconds;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::pki_types::{CertificateDer, PrivateKeyDer};
    use rustls::{ServerConfig, ServerConnection, StreamOwned};
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::sync::Arc;
    use std::thread::JoinHandle;

    /// Gives each answer to one request, and returns the heads of the requests.
    fn server(answers: Vec<(u16, String)>) -> (Url, JoinHandle<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/prefix/", listener.local_addr().unwrap());
        let serve = move |(status, body): (u16, String)| {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head: Vec<String> = lines.take_while(|it| !it.is_empty()).collect();
            let length = body.len();
            // A client hangs up on an answer that is too large.
            let _ = write!(
                stream,
                "HTTP/1.1 {status} X\r\ncontent-length: {length}\r\n\r\n{body}"
            );
            head.join("\n") + "\n"
        };
        let serving = std::thread::spawn(move || answers.into_iter().map(serve).collect());
        (url.parse().unwrap(), serving)
    }

    /// Answers some connections with an empty list, and gives its port.
    fn tls_server(files: &Files, connections: usize) -> u16 {
        let chain = vec![CertificateDer::from_pem_file(&files.cert).unwrap()];
        let key = PrivateKeyDer::from_pem_file(&files.key).unwrap();
        let config = ServerConfig::builder_with_provider(regraft_identity::provider());
        let config = config.with_safe_default_protocol_versions().unwrap();
        let config = config.with_no_client_auth().with_single_cert(chain, key);
        let config = Arc::new(config.unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for socket in listener.incoming().take(connections) {
                let connection = ServerConnection::new(Arc::clone(&config)).unwrap();
                let mut stream = StreamOwned::new(connection, socket.unwrap());
                let mut lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
                if lines.any(|it| it.is_empty()) {
                    let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n[]";
                    stream.write_all(answer).unwrap();
                    stream.flush().unwrap();
                }
            }
        });
        port
    }

    fn empty(requests: usize) -> Vec<(u16, String)> {
        vec![(200, "[]".to_owned()); requests]
    }

    fn access(urls: Vec<Url>) -> AlertmanagerAccess {
        AlertmanagerAccess {
            name: "main".to_owned(),
            urls,
            interval: Seconds(1),
            coverage: Coverage {
                clusters: [].into(),
                cluster_label: "cluster".to_owned(),
                cluster_values: [].into(),
                when_unreachable: WhenUnreachable::Wait,
                fresh_for: Seconds(10),
            },
            user: None,
            token: None,
            headers: [("x-scope-orgid".to_owned(), "east".into())].into(),
            authority: None,
        }
    }

    #[test]
    fn a_poll_turns_to_the_next_instance_stays_there_and_reads_its_secret_each_time() {
        let (failing, _) = server(vec![(503, String::new())]);
        let (working, heads) = server(empty(4));
        let folder = tempfile::tempdir().unwrap();
        let secret = folder.path().join("secret");
        let (mut access, mut preferred) = (access(vec![failing, working]), 0);
        std::fs::write(&secret, "first\r\n").unwrap();
        access.token = Some(SecretSource::File(secret.clone()));
        poll(&access, &mut preferred).unwrap();
        assert_eq!(preferred, 1);
        std::fs::write(&secret, "second").unwrap();
        access.user = access.token.take().map(|it| ("ada".to_owned(), it));
        poll(&access, &mut preferred).unwrap();
        let heads = heads.join().unwrap();
        for expected in [
            "GET /prefix/api/v2/alerts ",
            "GET /prefix/api/v2/silences ",
            "authorization: Bearer first\n",
            "authorization: Basic YWRhOnNlY29uZA==\n",
        ] {
            assert_eq!(heads.matches(expected).count(), 2, "{expected}: {heads}");
        }
        assert_eq!(heads.matches("x-scope-orgid: east").count(), 4, "{heads}");
    }

    #[test]
    fn only_the_authority_in_the_ca_file_is_trusted_and_a_new_file_needs_no_restart() {
        let (folder, now_ms) = (tempfile::tempdir().unwrap(), clock::now().0);
        let [right, wrong] = ["right", "wrong"].map(|name| {
            let dir = folder.path().join(name);
            std::fs::create_dir(&dir).unwrap();
            Authority::create(&dir, name, now_ms, Overwrite::Refuse).unwrap()
        });
        let port = tls_server(&right.member(1, &[], now_ms, Overwrite::Refuse).unwrap(), 3);
        let file = folder.path().join("regraft.yaml");
        let text = format!(
            "member: {{id: 1}}\ncluster: home\ndataDir: data\n\
             alertmanagers: [{{name: main, urls: ['https://127.0.0.1:{port}'], caFile: ca.pem}}]\n"
        );
        std::fs::write(&file, text).unwrap();
        let configured = config::read(&file, Purpose::Ask).unwrap().alertmanagers;
        let trusting = |authority: &Authority| {
            std::fs::copy(authority.certificate_file(), folder.path().join("ca.pem")).unwrap();
            poll(&configured[0], &mut 0)
        };
        let told = trusting(&wrong).unwrap_err();
        assert!(told.contains("invalid peer certificate"), "{told}");
        trusting(&right).unwrap();
    }

    #[test]
    fn an_odd_answer_about_silences_fails_the_poll_and_is_not_quoted() {
        let large = format!("[{}]", " ".repeat(17 * 1024 * 1024));
        for (status, body, expected) in [
            (401, "bad token hunter2", "401 (it rejects the credentials)"),
            (302, "", "302 (the URL does not point to its API)"),
            (200, "<html>hunter2</html>", "it is not JSON"),
            (200, "null", "unexpected shape"),
            (200, r#"[{"id": "hunter2"}]"#, "unexpected shape"),
            (200, large.as_str(), "more than 16777216 bytes"),
        ] {
            let (url, _) = server([empty(1), vec![(status, body.to_owned())]].concat());
            let told = poll(&access(vec![url]), &mut 0).unwrap_err();
            assert!(
                told.contains(expected) && !told.contains("hunter2"),
                "{told}"
            );
        }
    }
}
