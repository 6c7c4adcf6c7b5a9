//! One member on loopback: the small first step of a person.

use crate::support::{READY_BOUND, Single, command, page, plain, regraft};
use regraft_testbed::wait;

#[test]
fn a_single_member_serves_answers_stops_and_comes_back() {
    let mut single = Single::start();
    single.wait_ready();

    assert_eq!(
        single.mode_of("data/admin.sock"),
        0o600,
        "only its owner may open the socket"
    );

    let status = single.regraft(&["status", "-o", "json"]);
    assert_eq!(status.code, 0, "{}", status.err);
    let status = status.json();
    assert_eq!(status["leader"], 1);
    let installation = status["installation"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    assert_eq!(installation.len(), 16, "{status}");

    for kind in ["applications", "clusters", "incidents", "locks"] {
        assert_eq!(
            single.regraft(&["get", kind, "-o", "json"]).json(),
            serde_json::json!([]),
            "{kind}"
        );
    }
    let members = single.regraft(&["get", "members", "-o", "json"]).json();
    assert_eq!(members[0]["role"], "leader", "{members}");
    assert_eq!(members[0]["contact"], "Reachable", "{members}");
    let status = single.regraft(&["status", "--stale", "-o", "json"]).json();
    assert_eq!(status["stale"], false, "it is the majority by itself");

    let suspended = single.regraft(&["suspend", "--all", "--reason", "maintenance"]);
    assert_eq!(
        (suspended.code, suspended.out.as_str()),
        (0, "suspended all applications\n"),
        "{}",
        suspended.err
    );
    let audit = single.regraft(&["audit", "-o", "json"]).json();
    // The member itself says beside it what it reads.
    let mut entries = audit.as_array().unwrap().iter();
    let said = entries.find(|entry| entry["reason"] == "Suspended");
    let actor = said.and_then(|entry| entry["actor"].as_str());
    assert!(
        actor.is_some_and(|actor| actor.starts_with("unix/")),
        "{audit}"
    );
    assert!(
        single
            .regraft(&["status"])
            .out
            .contains(" suspended all applications ")
    );

    let (code, metrics) = page(single.http.number(), "/metrics").unwrap();
    assert_eq!(code, 200);
    for name in [
        "regraft_invariant_prevented_total{invariant=\"I1\"} 0",
        "regraft_raft_leader 1",
        "process_resident_memory_bytes",
    ] {
        assert!(metrics.contains(name), "{name} is missing:\n{metrics}");
    }
    assert!(!metrics.contains("\nprocess_resident_memory_bytes 0\n"));
    assert_eq!(
        page(single.http.number(), "/healthz").unwrap(),
        (200, "ok\n".to_owned())
    );

    assert!(single.member.stop(), "SIGTERM ends it with success");
    let gone = single.regraft(&["status"]);
    assert_eq!(gone.code, 4);
    single.member.restart().unwrap();
    single.wait_ready();
    let status = single.regraft(&["status", "-o", "json"]).json();
    assert_eq!(
        status["installation"],
        installation.as_str(),
        "it is the same installation as before"
    );
    assert_eq!(status["suspensions"][0]["reason"], "maintenance");
}

#[test]
fn what_is_not_there_is_said_with_a_next_action() {
    let mut single = Single::start();
    single.wait_ready();
    let mut shown = String::new();
    for line in [
        &["get", "applications", "shop"][..],
        &["describe", "incident", "shop-1"],
        &["diff", "shop"],
        &["sync", "shop"],
        &["suspend", "shop"],
        &["resume", "--repository", "shop"],
        &["approve", "shop-1", "--diff", "0123456789"],
        &["veto", "shop-1", "--reason", "no"],
        &["confirm-delete", "shop", "--yes"],
        &["forget-cluster", "eu-west"],
        &["members", "remove", "7", "--yes"],
        &["members", "lead", "2"],
    ] {
        let answer = single.regraft(line);
        assert!(answer.out.is_empty(), "{}", answer.out);
        shown.push_str(&format!(
            "$ regraft {}\n{}exit {}\n",
            line.join(" "),
            answer.err,
            answer.code
        ));
    }
    insta::assert_snapshot!(shown);
    let resumed = single.regraft(&["resume", "--all"]);
    assert_eq!(
        (resumed.code, resumed.out.as_str()),
        (
            0,
            "nothing was changed: there is no suspension of all applications\n"
        ),
        "{}",
        resumed.err
    );
    let last = single.regraft(&["members", "remove", "1", "--yes"]);
    assert_eq!(last.code, 5, "{}", last.err);
    insta::assert_snapshot!(last.err, @r"
    error: MembersRefused: member 1 is the last member, and cannot be removed
      next: to shut it down, stop `regraft serve`
    ");
    let nothing = single.regraft(&["get", "applications"]);
    assert_eq!(
        (nothing.code, nothing.out.as_str(), nothing.err.as_str()),
        (0, "", "No applications found.\n")
    );
}

#[test]
fn a_watch_goes_on_after_an_outage_and_says_so_once() {
    let mut single = Single::start();
    single.wait_ready();
    let log = single.folder.path().join("watch.log");
    let both = std::fs::File::create(&log).unwrap();
    let mut watch = command()
        .arg("--config")
        .arg(single.config())
        .args(["get", "members", "--watch", "-o", "name"])
        .stdout(both.try_clone().unwrap())
        .stderr(both)
        .spawn()
        .unwrap();
    let wait_for = |what: &str| {
        wait::until(what, READY_BOUND, || {
            let text = std::fs::read_to_string(&log).map_err(|error| error.to_string())?;
            text.contains(what).then_some(()).ok_or(text)
        })
        .unwrap();
    };
    wait_for("member/1\n");
    assert!(single.member.stop());
    wait_for("  retrying until you press Ctrl-C\n");
    single.member.restart().unwrap();
    wait_for("the member is reachable again\n");
    watch.kill().unwrap();
    watch.wait().unwrap();
    let text = std::fs::read_to_string(&log).unwrap();
    assert!(
        text.contains("error: Unreachable: the member has stopped responding: "),
        "{text}"
    );
    assert_eq!(text.matches("retrying until").count(), 1, "{text}");
    assert!(!text.contains("tonic"), "{text}");
}

#[test]
fn a_second_member_on_the_same_data_is_refused() {
    let mut single = Single::start();
    single.wait_ready();
    let port = regraft_testbed::Port::reserve().unwrap();
    let config = single.folder.path().join("second.yaml");
    let text = format!(
        "member: {{id: 1}}\ncluster: alone\ndataDir: data\nlisten: {{http: '127.0.0.1:{}'}}\n",
        port.number()
    );
    std::fs::write(&config, text).unwrap();
    let answer = regraft(&["serve", "--config", config.to_str().unwrap()]);
    assert_eq!(answer.code, 1, "{}", answer.err);
    assert!(answer.err.contains("error: DataInUse"), "{}", answer.err);
    assert_eq!(
        single.regraft(&["status"]).code,
        0,
        "the first is not disturbed"
    );
}

#[test]
fn data_of_another_member_is_refused() {
    let mut single = Single::start();
    single.wait_ready();
    assert!(single.member.stop());
    let config = std::fs::read_to_string(single.config()).unwrap();
    std::fs::write(single.config(), config.replace("id: 1", "id: 2")).unwrap();
    let answer = single.regraft(&["serve"]);
    assert_eq!(answer.code, 2, "{}", answer.err);
    assert!(answer.err.contains("error: ForeignData"), "{}", answer.err);
}

#[test]
fn nobody_at_the_address_is_told_with_a_next_action() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("admin.sock");
    let answer = regraft(&["status", "--address", socket.to_str().unwrap()]);
    assert_eq!(answer.code, 4);
    insta::assert_snapshot!(plain(&answer.err, folder.path()), @r"
    error: Unreachable: no member answers at FOLDER/admin.sock: No such file or directory (os error 2)
      next: start the member with `regraft up` or `regraft serve`, or choose another member with --address or REGRAFT_ADDRESS
    ");
}

#[test]
fn nothing_is_made_or_written_by_who_asks() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("member.yaml");
    std::fs::write(&config, "member: {id: 1}\ncluster: demo\ndataDir: data\n").unwrap();
    let file = folder.path().join("state.backup");
    for line in [
        &["status"][..],
        &["get", "applications"],
        &["describe", "application", "shop"],
        &["diff", "shop"],
        &["audit"],
        &["audit", "verify"],
        &["sync", "shop"],
        &["suspend", "--all"],
        &["resume", "--all"],
        &["approve", "shop-1", "--diff", "0123456789"],
        &["veto", "shop-1", "--reason", "no"],
        &["confirm-delete", "shop", "--yes"],
        &["forget-cluster", "eu-west", "--yes"],
        &["members", "lead", "1"],
        &["backup", file.to_str().unwrap()],
    ] {
        let answer = regraft(&[line, &["--config", config.to_str().unwrap()]].concat());
        assert_eq!(answer.code, 4, "{line:?}: {}", answer.err);
        let found = std::fs::read_dir(folder.path()).unwrap();
        assert_eq!(found.count(), 1, "{line:?}");
    }
}

#[test]
fn a_bad_configuration_ends_serve_with_code_2() {
    let folder = tempfile::tempdir().unwrap();
    let config = folder.path().join("member.yaml");
    std::fs::write(&config, "member: {id: 1}\ncluster: demo\ndatadir: data\n").unwrap();
    let answer = regraft(&["serve", "--config", config.to_str().unwrap()]);
    assert_eq!(answer.code, 2);
    insta::assert_snapshot!(plain(&answer.err, folder.path()), @r"
    error: UnknownField: FOLDER/member.yaml:3:1: `datadir` is not a known field here
      next: did you mean `dataDir`?
    ");
}

#[test]
fn addresses_and_certificates_are_checked_before_anybody_is_asked() {
    let shown: Vec<String> = [
        &["serve"][..],
        &["status", "--address", "localhost"],
        &["status", "--address", "127.0.0.1:7201"],
        &[
            "status",
            "--address",
            "127.0.0.1:7201",
            "--ca",
            "/nowhere/ca.pem",
            "--cert",
            "/nowhere/a.pem",
            "--key",
            "/nowhere/a-key.pem",
        ],
    ]
    .iter()
    .map(|line| {
        let answer = regraft(line);
        format!("{}exit {}\n", answer.err, answer.code)
    })
    .collect();
    insta::assert_snapshot!(shown.concat());
}

#[test]
fn a_shell_completes_names_that_a_member_knows_and_is_not_kept_without_one() {
    let mut single = Single::start();
    single.wait_ready();
    let config = single.config().display().to_string();
    let complete = |words: &[&str]| -> Vec<String> {
        let output = command()
            .env("REGRAFT_COMPLETE", "bash")
            .env("_CLAP_COMPLETE_INDEX", (words.len() - 1).to_string())
            .env("_CLAP_IFS", "\n")
            .arg("--")
            .args(words)
            .output()
            .unwrap();
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(error, "", "a shell shows it amid the line");
        let found = String::from_utf8_lossy(&output.stdout).into_owned();
        found.lines().map(str::to_owned).collect()
    };
    let of_members = ["regraft", "--config", &config, "get", "members", ""];
    assert!(complete(&of_members).contains(&"1".to_owned()));
    let commands = complete(&["regraft", "des"]);
    assert_eq!(commands, ["describe"]);
    assert!(single.member.stop());
    assert!(!complete(&of_members).contains(&"1".to_owned()));
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let script = regraft(&["completion", shell]);
        assert!(
            script.out.contains("REGRAFT_COMPLETE"),
            "{shell}: {}",
            script.out
        );
    }
}
