//! Certificates that change while members run: in their files, and by the authority in a Secret.

use crate::support::{READY_BOUND, Trio, make_certificates, regraft, wait_logged};
use data_encoding::BASE64;
use regraft_testbed::{ControlPlane, StartOptions, TestDir, wait};
use serde_json::{Value, json};
use std::path::Path;

const SECRETS: &str = "/api/v1/namespaces/kube-system/secrets";
const SECRET: &str = "/api/v1/namespaces/kube-system/secrets/authority";

impl Trio {
    /// Until each member takes the certificate that `alice` has now, and has a majority.
    #[track_caller]
    fn wait_trusted(&self) {
        for id in 1..=3 {
            let trusted = wait::until("the member trusts the client", READY_BOUND, || {
                let answer = self.regraft(id, &["get", "members"]);
                (answer.code == 0).then_some(()).ok_or(answer.err)
            });
            trusted.unwrap();
        }
    }
}

#[test]
fn replaced_files_count_without_a_signal() {
    let mut trio = Trio::start();
    // As a kubelet does it: the new files appear at once, behind another link.
    let at = trio.folder.path().to_owned();
    make_certificates(&at.join("next"));
    std::fs::rename(at.join("certs"), at.join("old")).unwrap();
    std::os::unix::fs::symlink("next", at.join("certs")).unwrap();
    trio.wait_trusted();
    trio.members[2].kill();
    trio.members[2].restart().unwrap();
    trio.wait_ready(3);
}

#[test]
fn members_agree_on_one_authority_in_a_secret_and_follow_it() {
    let folder = TestDir::new("authority").unwrap();
    let options = StartOptions {
        name: "own".to_owned(),
        nodes: 0,
    };
    let mut plane = ControlPlane::start(folder.path(), &options).unwrap();
    let empty = json!({"metadata": {"name": "authority"}});
    plane.api().create(SECRETS, &empty).unwrap();
    let kubeconfig = plane.regraft_kubeconfig();
    let mut trio = Trio::start_edited(|id, config| {
        let (config, _) = config.split_once("tls: ").unwrap();
        format!(
            "{config}certificates: {{secret: kube-system/authority, kubeconfig: {kubeconfig:?}, dir: made-{id}}}\n"
        )
    });
    let certs = trio.folder.path().join("certs");
    let stored = || plane.api().get(SECRET).unwrap()["data"].clone();
    let first = stored();
    for (name, text) in first.as_object().unwrap() {
        let text = BASE64.decode(text.as_str().unwrap().as_bytes()).unwrap();
        std::fs::write(certs.join(name), text).unwrap();
    }
    let made = regraft(&[
        "certs",
        "client",
        "alice",
        "--force",
        "--dir",
        certs.to_str().unwrap(),
    ]);
    assert_eq!(made.code, 0, "{}", made.err);
    trio.wait_trusted();

    let store = |data: Value| plane.api().merge(SECRET, &json!({"data": data})).unwrap();
    store(Value::Null);
    let refilled = wait::until(
        "an emptied Secret gets its authority back",
        READY_BOUND,
        || (stored() == first).then_some(()).ok_or_else(String::new),
    );
    refilled.unwrap();

    let next = trio.folder.path().join("next");
    make_certificates(&next);
    let encoded = |file: &Path| BASE64.encode(&std::fs::read(file).unwrap());
    store(json!({"ca.pem": encoded(&next.join("ca.pem"))}));
    wait_logged(trio.members[0].log(), "ca-key.pem is not the key");
    trio.wait_trusted();
    store(json!({"ca-key.pem": encoded(&next.join("ca-key.pem"))}));
    std::fs::remove_dir_all(&certs).unwrap();
    std::fs::rename(&next, &certs).unwrap();
    trio.wait_trusted();

    plane.kill();
    trio.members[1].kill();
    trio.members[1].restart().unwrap();
    trio.wait_ready(2);
}
