//! Git over plain HTTP goes past a proxy, and Git over HTTPS goes through it. A failure says which.

#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

use regraft_repo::{Config, Proxy, Repository};
use std::net::TcpListener;
use std::process::Command;

const TEST: &str = "a_failure_says_whether_the_proxy_was_used";
/// Set in the process whose environment names the proxy.
const IS_CHILD: &str = "REGRAFT_TEST_HAS_PROXY";

#[test]
fn a_failure_says_whether_the_proxy_was_used() {
    let folder = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = listener.local_addr().unwrap();
    drop(listener);
    if std::env::var_os(IS_CHILD).is_none() {
        let proxy = format!("http://bot:s3cret@{closed}");
        let child = Command::new(std::env::current_exe().unwrap())
            .arg(TEST)
            .env(IS_CHILD, "1")
            .envs([("HTTP_PROXY", &proxy), ("HTTPS_PROXY", &proxy)])
            .env_remove("NO_PROXY")
            .env_remove("no_proxy")
            .output()
            .unwrap();
        let printed = String::from_utf8_lossy(&child.stdout);
        assert!(printed.contains("ok. 1 passed"), "{printed}");
        return;
    }
    for (scheme, proxy, is_named) in [
        ("http", Proxy::Environment, true),
        ("http", Proxy::Direct, false),
        ("https", Proxy::Environment, false),
    ] {
        // This address also means this machine, but loopback would never use a proxy.
        let url = format!("{scheme}://0.0.0.0:{}/fleet.git", closed.port());
        let clone = folder.path().join(format!("{scheme}-{is_named}"));
        let mut config = Config::new("fleet", url, "main", clone);
        config.proxy = proxy;
        let error = Repository::open(config).unwrap().fetch(None).unwrap_err();
        let (cause, next) = (error.chain(), error.next_action());
        assert_eq!(cause.contains("a proxy is set"), is_named, "{cause}");
        assert_eq!(next.contains("`https://` URL"), is_named, "{next}");
        let is_used = scheme == "https";
        assert_eq!(cause.contains("through the proxy"), is_used, "{cause}");
        assert_eq!(next.contains("Check that the proxy"), is_used, "{next}");
        assert!(!cause.contains("s3cret"), "{cause}");
    }
}
